"""Offer a session through Python's database API (PEP 249), as the module sqlite3 does."""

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
