"""Everything that can go wrong, and what it means for the statement that was under way.

Each class owns four facts: its *outcome* (what became of the statement), whether the connection *survives* it, the
*advice* for the user, and the *exit code* of a program that ends with it. Each line below has a class and its
subclasses. The classes at the top of this tree have the names that PEP 249 prescribes.

    Error             InterfaceError, DatabaseError
    InterfaceError    ConfigurationError, LocalProtocolError, NoValue, Refused, SandboxError
    Refused           EndangersServer
    DatabaseError     ProgrammingError, IntegrityError, DataError, NotSupportedError, OperationalError
    ProgrammingError  RowsExpected
    OperationalError  Busy, Interrupted, TimedOut, NotHealthy, PartlyDone, LeaderElsewhere, Unavailable, NotApplied,
                      OutcomeUnknown
    Busy              BusySnapshot, MembershipChanging
    Unavailable       NodeUnreachable, NoLeader
    NotApplied        NotLeader, LeadershipMoving, DatabaseClosed, NotSent, ReadCutOff, Outdated, TransactionLost
    OutcomeUnknown    LeadershipLost, ConnectionLost, NoAnswer, Abandoned, ServerFailed, RowsYielded,
                      AdministrationFailed, RemoteProtocolError
    LeadershipLost    StoppedByServer
    NoAnswer          ConnectionDropped
"""

from ..wording import counted
from .base import Error
from .bugs import unforeseen
from .classes import (
    GOES_ON,
    MAY_STILL_ARRIVE,
    Abandoned,
    AdministrationFailed,
    Busy,
    BusySnapshot,
    Cancelled,
    ConfigurationError,
    ConnectionDropped,
    ConnectionLost,
    DatabaseClosed,
    DatabaseError,
    DataError,
    EndangersServer,
    IntegrityError,
    InterfaceError,
    Interrupted,
    LeaderElsewhere,
    LeadershipLost,
    LeadershipMoving,
    LocalProtocolError,
    MembershipChanging,
    NoAnswer,
    NodeUnreachable,
    NoLeader,
    NotApplied,
    NotHealthy,
    NotLeader,
    NotSent,
    NotSupportedError,
    NoValue,
    OperationalError,
    OutcomeUnknown,
    Outdated,
    PartlyDone,
    ProgrammingError,
    ReadCutOff,
    Refused,
    RemoteProtocolError,
    RowsExpected,
    RowsYielded,
    SandboxError,
    ServerFailed,
    StoppedByServer,
    TimedOut,
    TransactionLost,
    Unavailable,
    how_to_find_out,
    interrupted,
    interrupted_behind,
    interrupted_too,
    partly_done,
    reason_of,
)
from .facts import EXIT_CODE_MEANINGS, NOTHING_CHANGED, Effect, ExitCode, Outcome, Partial
from .server_codes import failure_class, from_failure, known_codes, meanings_of

__all__ = [
    "EXIT_CODE_MEANINGS",
    "GOES_ON",
    "MAY_STILL_ARRIVE",
    "NOTHING_CHANGED",
    "Abandoned",
    "AdministrationFailed",
    "Busy",
    "BusySnapshot",
    "Cancelled",
    "ConfigurationError",
    "ConnectionDropped",
    "ConnectionLost",
    "DataError",
    "DatabaseClosed",
    "DatabaseError",
    "Effect",
    "EndangersServer",
    "Error",
    "ExitCode",
    "IntegrityError",
    "InterfaceError",
    "Interrupted",
    "LeaderElsewhere",
    "LeadershipLost",
    "LeadershipMoving",
    "LocalProtocolError",
    "MembershipChanging",
    "NoAnswer",
    "NoLeader",
    "NoValue",
    "NodeUnreachable",
    "NotApplied",
    "NotHealthy",
    "NotLeader",
    "NotSent",
    "NotSupportedError",
    "OperationalError",
    "Outcome",
    "OutcomeUnknown",
    "Outdated",
    "Partial",
    "PartlyDone",
    "ProgrammingError",
    "ReadCutOff",
    "Refused",
    "RemoteProtocolError",
    "RowsExpected",
    "RowsYielded",
    "SandboxError",
    "ServerFailed",
    "StoppedByServer",
    "TimedOut",
    "TransactionLost",
    "Unavailable",
    "counted",
    "failure_class",
    "from_failure",
    "how_to_find_out",
    "interrupted",
    "interrupted_behind",
    "interrupted_too",
    "known_codes",
    "meanings_of",
    "partly_done",
    "reason_of",
    "unforeseen",
]

# Tracebacks and pickles name each class as programs import it.
for _name in __all__:
    if isinstance(globals()[_name], type):
        globals()[_name].__module__ = __name__
