"""Everything that can go wrong, and what it means for the statement that was under way.

Each class owns four facts: its *outcome* (what became of the statement), what is left of the *contact* with the node,
the *advice* for the user, and the *exit code* of a program that ends with it. Each line below has a class and its
subclasses. The classes at the top of this tree have the names that PEP 249 prescribes.

    Error             InterfaceError, DatabaseError
    InterfaceError    ConfigurationError, LocalProtocolError, NoValue, Refused, SandboxError
    Refused           EndangersServer
    DatabaseError     ProgrammingError, IntegrityError, DataError, NotSupportedError, OperationalError
    ProgrammingError  RowsExpected
    OperationalError  Busy, Interrupted, TimedOut, PartlyDone, LeaderElsewhere, Unavailable, NotApplied, OutcomeUnknown
    Busy              BusySnapshot, MembershipChanging
    Unavailable       NodeUnreachable, NoLeader
    NotApplied        NotLeader, LeadershipMoving, DatabaseClosed, NotSent, ReadCutOff, Outdated, TransactionLost
    OutcomeUnknown    LeadershipLost, ConnectionLost, NoAnswer, Abandoned, ServerFailed, RowsYielded,
                      AdministrationFailed, RemoteProtocolError
    LeadershipLost    StoppedByServer
    NoAnswer          ConnectionDropped

This module exports the names that docs/reference/api.md lists. Import all others from the modules that define them.
"""

from .base import Error
from .classes import (
    Abandoned,
    Busy,
    BusySnapshot,
    ConfigurationError,
    DatabaseError,
    DataError,
    IntegrityError,
    InterfaceError,
    Interrupted,
    NodeUnreachable,
    NoLeader,
    NotApplied,
    NotSupportedError,
    OperationalError,
    OutcomeUnknown,
    Outdated,
    ProgrammingError,
    Refused,
    TimedOut,
    TransactionLost,
)
from .facts import Outcome

__all__ = [
    "Abandoned",
    "Busy",
    "BusySnapshot",
    "ConfigurationError",
    "DataError",
    "DatabaseError",
    "Error",
    "IntegrityError",
    "InterfaceError",
    "Interrupted",
    "NoLeader",
    "NodeUnreachable",
    "NotApplied",
    "NotSupportedError",
    "OperationalError",
    "Outcome",
    "OutcomeUnknown",
    "Outdated",
    "ProgrammingError",
    "Refused",
    "TimedOut",
    "TransactionLost",
]

# Tracebacks name each class as programs import it.
for _name in __all__:
    globals()[_name].__module__ = __name__
