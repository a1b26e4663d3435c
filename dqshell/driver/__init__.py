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

lazy from sqlite3 import Row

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
lazy from ..wire.messages import SPARE, STANDBY, VOTER, Server, ServerInfo
lazy from .node.connection import Connection
lazy from .pep249.connection import Cursor, DatabaseConnection, InternalError, Warning
lazy from .pep249.interface import (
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
lazy from .routing.network import Limits, Listener, Network
lazy from .routing.reply import Result
lazy from .sessions.session import Session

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
