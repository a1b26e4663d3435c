"""Connect to dqlite: one node, the leader of a cluster, or a session that survives failover.

    from dqshell.driver import Session

    with Session(["10.0.0.1:9001", "10.0.0.2:9001"], "mydb") as session:
        for page in session.run("SELECT id, name FROM people").pages:
            for row in page:
                print(row)

For programs and libraries that expect PEP 249, this module also has what it demands:

    connection = connect("10.0.0.1:9001,10.0.0.2:9001", "mydb")
    with connection:
        connection.execute("INSERT INTO people(name) VALUES (?)", ["Ada"])

To reach nodes by anything other than plain TCP, pass a `Network`; see `dqshell.driver.transport`.

Every error is a class of `dqshell.errors`. Its `outcome` says what became of the statement.
"""

from typing import TYPE_CHECKING

from ..errors import (
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InterfaceError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
)
from ..wire.messages import ROLE_NAMES, SPARE, STANDBY, VOTER, Metadata, Server, ServerInfo
from ..wire.rows import Rows
from ..wire.values import Value
from .connection import Connection
from .dbapi import (
    BINARY,
    DATETIME,
    NUMBER,
    ROWID,
    STRING,
    Binary,
    Cursor,
    Date,
    DateFromTicks,
    InternalError,
    Time,
    TimeFromTicks,
    Timestamp,
    TimestampFromTicks,
    Warning,
    connect,
)
from .dbapi import Connection as DatabaseConnection
from .leader import Search, Verdict
from .network import Limits, Listener, Network
from .reply import Result
from .session import Session
from .transactions import run_transaction

if TYPE_CHECKING:
    from sqlite3 import Row
else:

    def __getattr__(name: str) -> object:
        """`Row` is that of sqlite3, which takes long to import."""
        if name != "Row":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from sqlite3 import Row

        return Row


# `Connection` is one to a node. Programs for sqlite3 also test what `connect` returns against that name.
Connection.register(DatabaseConnection)

apilevel, threadsafety, paramstyle = "2.0", 1, "qmark"

__all__ = ["Connection", "Limits", "Listener", "Network", "Result", "Rows", "Search", "Session", "Value", "Verdict"]
__all__ += ["ROLE_NAMES", "SPARE", "STANDBY", "VOTER", "Metadata", "Server", "ServerInfo"]
# PEP 249
__all__ += ["apilevel", "connect", "paramstyle", "run_transaction", "threadsafety"]
__all__ += ["Cursor", "DatabaseConnection", "Row"]
__all__ += ["BINARY", "DATETIME", "NUMBER", "ROWID", "STRING", "Binary", "Date", "DateFromTicks"]
__all__ += ["Time", "TimeFromTicks", "Timestamp", "TimestampFromTicks"]
__all__ += ["DataError", "DatabaseError", "Error", "IntegrityError", "InterfaceError", "InternalError"]
__all__ += ["NotSupportedError", "OperationalError", "ProgrammingError", "Warning"]
