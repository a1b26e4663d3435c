"""Offer a session through Python's database API (PEP 249), as the module sqlite3 does.

connecting.py has `connect`, which returns the connection of connection.py, where the cursors are, too. They use
adapting.py for parameters, fetching.py for rows, and executemany.py for many rows at once. transactions.py repeats a
transaction after a failover. first_query.py keeps a write from losing an update that came after the program's query.
"""

from .connecting import connect
from .connection import Connection as DatabaseConnection
from .connection import Cursor, InternalError, Warning
from .transactions import run_transaction
from .types import (
    BINARY,
    DATETIME,
    NUMBER,
    ROWID,
    STRING,
    Binary,
    Date,
    DateFromTicks,
    Time,
    TimeFromTicks,
    Timestamp,
    TimestampFromTicks,
)

__all__ = [
    "BINARY",
    "DATETIME",
    "NUMBER",
    "ROWID",
    "STRING",
    "Binary",
    "Cursor",
    "DatabaseConnection",
    "Date",
    "DateFromTicks",
    "InternalError",
    "Time",
    "TimeFromTicks",
    "Timestamp",
    "TimestampFromTicks",
    "Warning",
    "connect",
    "run_transaction",
]
