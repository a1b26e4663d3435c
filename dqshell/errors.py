"""Everything that can go wrong, and what it means for the statement that was under way.

Each class owns four facts: its *outcome* (what became of the statement), whether the connection *survives* it, the
*advice* for the user, and the *exit code* of a program that ends with it. The names of PEP 249 are at the top.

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

Codes and their meaning are those of dqlite's src/gateway.c, src/leader.c and src/translate.c, and of SQLite.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, IntEnum

from .wording import counted as counted  # noqa: PLC0414  # programs import it from here


def reason_of(error: OSError) -> str:
    """The system's reason for an error, for the middle of a sentence."""
    return (error.strerror or str(error)).lower()


class Outcome(Enum):
    """What became of a statement."""

    APPLIED = "applied"
    NOT_APPLIED = "not applied"
    UNKNOWN = "unknown"


class ExitCode(IntEnum):
    """The exit codes of the program. Scripts depend on them, so they never change."""

    OK = 0
    FAILED = 1
    USAGE = 2
    NO_LEADER = 3
    NOT_APPLIED = 4
    UNKNOWN = 5
    NOT_HEALTHY = 6
    REFUSED = 7
    TIMED_OUT = 124
    INTERRUPTED = 130


EXIT_CODE_MEANINGS = {
    ExitCode.OK: "all applied",
    ExitCode.FAILED: "a statement or command failed",
    ExitCode.USAGE: "bad usage",
    ExitCode.NO_LEADER: "no node can be reached, or the cluster has no leader",
    ExitCode.NOT_APPLIED: "leadership or the connection was lost; the statement (or the whole "
    "transaction) was not applied, and running it again is safe",
    ExitCode.UNKNOWN: "the outcome is unknown: it may or may not have been applied",
    ExitCode.NOT_HEALTHY: "a health check is not green",
    ExitCode.REFUSED: "refused by a safety check or by the user",
    ExitCode.TIMED_OUT: "a wait timed out",
    ExitCode.INTERRUPTED: "interrupted, and nothing is unknown",
}


_CODE_NAMES = (
    "OK ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND FULL CANTOPEN PROTOCOL "
    "EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB"
).split()
_DETAIL_NAMES = {
    "ERROR": "MISSING_COLLSEQ RETRY SNAPSHOT",
    "BUSY": "RECOVERY SNAPSHOT TIMEOUT",
    "CONSTRAINT": "CHECK COMMITHOOK FOREIGNKEY FUNCTION NOTNULL PRIMARYKEY TRIGGER UNIQUE VTAB ROWID PINNED DATATYPE",
}


class Error(Exception):
    """Any error that dqshell reports.

        message    what happened
        code       the (extended) code of SQLite or dqlite, if a server sent one
        node       the address of the node
        statement  the SQL
        stays      part of the statement was done, and is not undone

    `may_have_crashed`: the node went away during the request, which may be the cause (see driver.node.crashes).

    If a class has a `meaning`, its errors show that instead of the server's text, which may be as misleading as "disk
    I/O error".
    """

    outcome = Outcome.NOT_APPLIED
    exit_code = ExitCode.FAILED
    survives = True
    stays = False
    may_have_crashed = False
    advice = ""
    meaning = ""

    def __init__(
        self,
        message: str,
        *,
        code: int | None = None,
        node: str | None = None,
        statement: str | None = None,
        advice: str | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.node = node
        self.statement = statement
        if advice is not None:
            self.advice = advice

    def __str__(self) -> str:
        return self.message

    @property
    def sqlite_errorcode(self) -> int | None:
        """`code`, by the name that it has in Python's sqlite3."""
        return self.code

    @property
    def sqlite_errorname(self) -> str | None:
        """The name of the code, like "SQLITE_CONSTRAINT_UNIQUE"; of its low byte if dqlite has added the code."""
        if self.code is None or not 0 < self.code & 0xFF < len(_CODE_NAMES):
            return None
        name = _CODE_NAMES[self.code & 0xFF]
        details = _DETAIL_NAMES.get(name, "").split()
        return "_".join(["SQLITE", name, *details[(self.code >> 8) - 1 : self.code >> 8]])


class InterfaceError(Error):
    """The request cannot work; nothing was sent."""

    exit_code = ExitCode.USAGE


class ConfigurationError(InterfaceError):
    """An address, a file or an option is unusable."""


class LocalProtocolError(InterfaceError):
    """The protocol has no way to say this: text with a NUL inside, too many parameters, an integer over 64 bits."""


class NoValue(InterfaceError):
    """A parameter of the statement has no value."""


class Refused(InterfaceError):
    """A safety check refused it, or the user said no."""

    exit_code = ExitCode.REFUSED


class EndangersServer(Refused):
    """This is known to crash or block the server that runs it."""

    advice = "dqshell sql --unsafe sends it all the same."


class SandboxError(InterfaceError):
    """The throw-away cluster on this machine cannot do that."""

    exit_code = ExitCode.FAILED


class Cancelled(KeyboardInterrupt):
    """Ctrl-C, SIGTERM or SIGHUP arrived during a wait (see system/interrupts.py).

    It is not an Error, so that code which handles or ignores failures does not catch it. A session turns it into
    Interrupted or Abandoned, which say what became of the statement.
    """

    @property
    def doubt(self) -> Error | None:
        """The error of unknown outcome that was being handled when this was raised, or None. Report it instead."""
        error = self.__context__
        return error if isinstance(error, Error) and error.outcome is Outcome.UNKNOWN else None


class DatabaseError(Error):
    """A server failed, or the connection to it."""


class ProgrammingError(DatabaseError):
    """The SQL is wrong: syntax, unknown names, misuse."""


class RowsExpected(ProgrammingError):
    """A statement that returns no rows was sent as a query; servers before 1.18 do not run it."""

    meaning = "the server says that it returns no rows, but it was sent as a query"


class IntegrityError(DatabaseError):
    """A constraint was violated."""


class DataError(DatabaseError):
    """A value is too large or of the wrong type, or there are more parameters than places for them."""


class NotSupportedError(DatabaseError):
    """The server does not know the request, or does not allow it."""


class OperationalError(DatabaseError):
    """Something failed that is not the statement's fault."""


class Busy(OperationalError):
    """Another writer holds the database. Servers wait only if their program has configured that."""

    advice = (
        "Another connection has an open transaction; it must end first (see dqshell sql --busy-timeout). "
        "If the network has lost that connection, dqshell transfer ends it."
    )


class BusySnapshot(Busy):
    """This transaction has read, then another connection wrote: it can never be upgraded to write."""

    advice = "ROLLBACK and begin again, with BEGIN IMMEDIATE if the transaction is going to write."


class MembershipChanging(Busy):
    """The cluster changes its membership one step at a time, and another step is under way."""

    advice = "Wait until the other change is done, then try again."


class Interrupted(OperationalError):
    """Stopped by the user; nothing was changed."""

    exit_code = ExitCode.INTERRUPTED
    survives = False


# A server cannot be told to stop a statement before its first row. Up to 1.18.2, it does nothing else in the meantime.
# If the user tries again, the next leader is blocked, too.
GOES_ON = "the node may continue with it, and answer nothing until it has finished or is restarted"


def interrupted(
    loss: str, *, but: str = "", node: str | None = None, statement: str | None = None, runs: bool = False
) -> Interrupted:
    """The error for an interrupt. `loss` describes the transaction that ended with it; `runs`: the server is still
    working."""
    message = "; ".join(filter(None, ("interrupted", but, GOES_ON if runs else "", loss)))
    advice = TransactionLost.advice if loss else None
    return Interrupted(message, node=node, statement=statement, advice=advice)


def interrupted_behind(statement: str) -> Interrupted:
    """The error for an interrupt that came after the statement was applied."""
    error = Interrupted("interrupted after this statement", statement=statement)
    error.outcome = Outcome.APPLIED
    return error


class TimedOut(OperationalError):
    """A wait reached its limit; nothing is unknown."""

    exit_code = ExitCode.TIMED_OUT


class NotHealthy(OperationalError):
    """The cluster is not healthy."""

    exit_code = ExitCode.NOT_HEALTHY


class PartlyDone(OperationalError):
    """Some steps of a change were done. The next one was refused, or not applied."""

    stays = True


class LeaderElsewhere(OperationalError):
    """The leadership was handed to one node, but another one took it, at the address `leader`.

    This happens during many writes: the target lacks the newest entries, and loses the election. `gap`: milliseconds
    without a leader.
    """

    advice = "Try again, preferably during fewer writes."

    def __init__(self, message: str, leader: str, gap: float) -> None:
        super().__init__(message)
        self.leader = leader
        self.gap = gap


class Unavailable(OperationalError):
    """No node could be asked."""

    exit_code = ExitCode.NO_LEADER
    survives = False


class NodeUnreachable(Unavailable):
    """One node could not be reached, or does not speak dqlite."""


class NoLeader(Unavailable):
    """No node that could be reached leads the cluster. `report` has a line for every node that was asked."""

    def __init__(self, message: str, report: Sequence[str] = (), advice: str | None = None) -> None:
        super().__init__(message, advice=advice)
        self.report = list(report)


class NotApplied(OperationalError):
    """Leadership or the connection was lost, and the statement is certain not to have been applied."""

    exit_code = ExitCode.NOT_APPLIED
    survives = False
    advice = "It is safe to run it again."


class NotLeader(NotApplied):
    """The node does not lead the cluster (code 10250, 8202 from servers before 1.0): checked before anything ran."""

    meaning = "the node does not lead the cluster any more"


class LeadershipMoving(NotApplied):
    """Leadership was being transferred when the write arrived; servers up to 1.18.1 leak Raft's code 7."""

    meaning = "the node was handing its leadership over"


class DatabaseClosed(NotApplied):
    """The node lost leadership, regained it, and closed our database meanwhile (code 12)."""

    meaning = "the node lost the leadership for a while, and closed the database"


class NotSent(NotApplied):
    """The connection was found dead before the first byte of the statement was sent."""


class ReadCutOff(NotApplied):
    """A read was under way when the connection was lost: nothing was changed, and the result is incomplete."""

    advice = (
        "Nothing was changed. It was not retried, because some statements crash the server. If this is not one of "
        "them, run it again."
    )


class Outdated(NotApplied):
    """The rows may be out of date: no majority confirmed that the node which answered was the leader."""

    advice = "Run it again."


class TransactionLost(NotApplied):
    """The open transaction died with its connection: none of its statements was applied."""

    advice = "Run ROLLBACK, then begin the transaction again."


# While the same node leads, a request may still be in the network, in a proxy, or unread in the node's socket. A node
# that has given the leadership up refuses it.
MAY_STILL_ARRIVE = (
    "It may or may not have been applied, and was not repeated. It may still arrive or be running, so looking is not "
    "enough yet. Run dqshell transfer (with a single voter, restart the node). Then check its effect with a SELECT "
    "after another write has succeeded. dqshell sql --exactly-once settles such cases by itself."
)


class OutcomeUnknown(OperationalError):
    """The statement was sent, but nothing tells whether it was applied. It must never be repeated blindly."""

    outcome = Outcome.UNKNOWN
    exit_code = ExitCode.UNKNOWN
    survives = False
    advice = (
        "It may or may not have been applied, and was not repeated. It cannot arrive any more, so looking is enough: "
        "check its effect with a SELECT after another write has succeeded. Before that, a new leader may not show it."
    )


class LeadershipLost(OutcomeUnknown):
    """The leader wrote it to its log and then lost the leadership (code 10506; 8458 from servers before 1.0).

    The next leader may have the entry or not; the answer is the same in both cases.
    """

    meaning = "the node lost the leadership before a majority had confirmed the change"


class StoppedByServer(LeadershipLost):
    """The node lost the leadership while it ran the statement, and stopped it (code 9, servers from 1.18.3 on).

    SQLite calls this "interrupted", although no user did it.
    """

    meaning = "the node lost the leadership, and stopped the statement"


class ConnectionLost(OutcomeUnknown):
    """The connection ended (end of file, reset, broken pipe) after sending had begun, before the answer was in."""

    may_have_crashed = True


class NoAnswer(OutcomeUnknown):
    """The node stopped answering while it ran the statement. Closing the connection does not stop it."""

    advice = MAY_STILL_ARRIVE


class ConnectionDropped(NoAnswer, ConnectionLost):
    """The network has lost the request or its answer. The node may be sound."""

    may_have_crashed = False


class Abandoned(OutcomeUnknown):
    """The user stopped waiting for the answer. The server continues with what it has begun."""

    advice = MAY_STILL_ARRIVE


def interrupted_too(error: Error) -> Error:
    """Combine an answer that is an error with an interrupt that came before it. Kept for programs that import it."""
    kind = Abandoned if error.outcome is Outcome.UNKNOWN else Interrupted
    both = kind(f"{error.message}; interrupted", code=error.code, node=error.node, advice=error.advice)
    both.outcome, both.survives, both.stays = error.outcome, error.survives, error.stays
    return both


def unforeseen(error: Exception) -> Error:
    """The error for an unexpected exception: a bug in dqshell, or an answer that no server should send."""
    if isinstance(error, MemoryError):
        return Error("out of memory")
    return Error(f"unexpected {type(error).__name__}: {error}", advice="The server's answer may be damaged.")


class ServerFailed(OutcomeUnknown):
    """The server failed, and did not say whether the change survives."""


class RowsYielded(OutcomeUnknown):
    """A statement that returns rows was executed without reading them (code 100; later servers: code 1).

    Harmless for a SELECT. A writing statement with RETURNING may be applied later, and the next write may crash the
    leader (gateway.c, handle_exec).
    """

    meaning = "a statement that returns rows was run without reading them"

    survives = True


class AdministrationFailed(OutcomeUnknown):
    """A change of the cluster failed. Only the list of members tells how far it went."""

    survives = True
    advice = "Check the cluster's nodes before you try again."


class RemoteProtocolError(OutcomeUnknown):
    """The answer is not in dqlite's protocol."""


# SQLite's texts for codes that are not errors. If a server sends one of them with an error code, the code is really one
# of Raft's, which have other meanings (leader.c, leaderApplyFrames).
_TEXTS_OF_SUCCESS = {"not an error", "no more rows available", "another row available"}

# Other texts that `failure_class` looks for.
_ROWS_YIELDED, _NO_STATEMENT, _ALREADY_OPEN = "rows yielded", "no statement", "already open"
_TELLING_TEXTS = ("no more rows available", "not an error", _ROWS_YIELDED, _NO_STATEMENT, _ALREADY_OPEN)

# The whole (extended) code is looked up first, then its low byte. Any other code leaves the outcome unknown.
_WHOLE_CODES: dict[type[DatabaseError], tuple[int, ...]] = {
    ProgrammingError: (0, 1002),
    NotSupportedError: (1001, 1005),
    OperationalError: (267,),
    BusySnapshot: (517,),
    NotLeader: (8202, 10250),
    LeadershipLost: (8458, 10506),
    StoppedByServer: (9,),
    RowsYielded: (100,),
}
_PRIMARY_CODES: dict[type[DatabaseError], tuple[int, ...]] = {
    ProgrammingError: (1, 21),
    Busy: (5, 6),
    OperationalError: (8, 13),
    DatabaseClosed: (12,),
    DataError: (18, 20, 25),
    IntegrityError: (19,),
    NotSupportedError: (23,),
}
_BY_CODE = {code: kind for kind, codes in _WHOLE_CODES.items() for code in codes}
_BY_PRIMARY_CODE = {code: kind for kind, codes in _PRIMARY_CODES.items() for code in codes}


def failure_class(code: int, message: str, request: str) -> type[DatabaseError]:
    """The error class for a FAILURE response to `request` ("exec", "query", "prepare", "membership", ...).

    The text matters only where a code has two meanings: codes of Raft, an unknown statement id, a second database on
    one connection, and the generic code 1.
    """
    if request == "membership":
        return MembershipChanging if code == 5 else _BY_CODE.get(code, AdministrationFailed)
    if code == 1 and message == "not an error" and request == "query":
        return RowsExpected
    if code == 1 and message.startswith(_ROWS_YIELDED):
        return RowsYielded
    if 0 < code < 100 and message in _TEXTS_OF_SUCCESS:
        return LeadershipMoving if code == 7 else ServerFailed
    if (code == 12 and _NO_STATEMENT in message) or (code == 5 and _ALREADY_OPEN in message):
        return ProgrammingError
    if code in _BY_CODE:
        return _BY_CODE[code]
    return _BY_PRIMARY_CODE.get(code & 0xFF, ServerFailed) if code < 1 << 16 else ServerFailed


def known_codes() -> list[int]:
    """All failure codes with a meaning of their own, in order."""
    return sorted(_BY_CODE.keys() | _BY_PRIMARY_CODE.keys() | {7})


def meanings_of(code: int) -> dict[type[DatabaseError], str]:
    """The classes that a failure with this code can have, most likely first, and the condition for each."""
    cases = [("", "exec", "")]
    cases += [(f'with a text like "{text}"', "query", text) for text in _TELLING_TEXTS]
    cases.append(("in answer to a change of the membership", "membership", ""))
    found: dict[type[DatabaseError], str] = {}
    for condition, request, text in cases:
        found.setdefault(failure_class(code, text, request), condition)
    return found


def from_failure(code: int, message: str, *, request: str, node: str, statement: str | None = None) -> DatabaseError:
    """The exception for a FAILURE response of `node`; see `failure_class`."""
    kind = failure_class(code, message, request)
    return kind(kind.meaning or message, code=code, node=node, statement=statement)
