"""Connect to dqlite: one node, the leader of a cluster, or a session that survives failover.

    from dqshell.driver import Session

    with Session(["10.0.0.1:9001", "10.0.0.2:9001"], "mydb") as session:
        for page in session.run("SELECT id, name FROM people").pages:
            for row in page:
                print(row)

For programs and libraries that expect PEP 249, this module also has what it demands:

    connection = connect("10.0.0.1:9001,10.0.0.2:9001", "mydb", begin="sqlite3")
    with connection:
        connection.execute("INSERT INTO people(name) VALUES (?)", ["Ada"])

To reach nodes by anything other than plain TCP, pass a `Network`; see `dqshell.driver.transport`.

Every error is a class of `dqshell.errors`. Its `outcome` says what became of the statement.

docs/reference/api.md lists the supported names. `connect` returns a `DatabaseConnection`; a `Connection` is the
low-level one to a single node.
"""

from importlib import import_module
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
from ..wire.messages import SPARE, STANDBY, VOTER, Server, ServerInfo
from .node.connection import Connection
from .routing.network import Limits, Listener, Network

# Any other name that is not imported above comes from pep249/interface.py.
_IMPORTED_WHEN_USED = {"Result": ".routing.reply", "Row": "sqlite3", "Session": ".sessions.session"}
_IMPORTED_WHEN_USED |= dict.fromkeys(("Cursor", "DatabaseConnection", "InternalError", "Warning"), ".pep249.connection")

if TYPE_CHECKING:
    from sqlite3 import Row

    from .pep249.connection import Cursor, DatabaseConnection, InternalError, Warning
    from .pep249.interface import (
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
        connect,
        run_transaction,
    )
    from .routing.reply import Result
    from .sessions.session import Session
else:

    def __getattr__(name: str) -> object:
        """Import sessions, and the interface of PEP 249, when they are used. Many commands do without them."""
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(_IMPORTED_WHEN_USED.get(name, ".pep249.interface"), __name__), name)

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})


apilevel, threadsafety, paramstyle = "2.0", 1, "qmark"

__all__ = ["Connection", "Limits", "Listener", "Network", "Result", "Session"]
__all__ += ["SPARE", "STANDBY", "VOTER", "Server", "ServerInfo"]
# PEP 249
__all__ += ["apilevel", "connect", "paramstyle", "run_transaction", "threadsafety"]
__all__ += ["Cursor", "DatabaseConnection", "Row"]
__all__ += ["BINARY", "DATETIME", "NUMBER", "ROWID", "STRING", "Binary", "Date", "DateFromTicks"]
__all__ += ["Time", "TimeFromTicks", "Timestamp", "TimestampFromTicks"]
__all__ += ["DataError", "DatabaseError", "Error", "IntegrityError", "InterfaceError", "InternalError"]
__all__ += ["NotSupportedError", "OperationalError", "ProgrammingError", "Warning"]
