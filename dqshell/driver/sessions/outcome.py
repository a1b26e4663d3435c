"""Decide what an error means for the statement that caused it, by rules that need no connection.

The connection knows only what happened to a request: it was refused, or its answer never came. Whether data may have
changed also depends on the statement, and on the transaction around it:

    the request was                 refused, or never sent      sent, and not answered
    inside a transaction            TransactionLost             TransactionLost
    the COMMIT of a transaction     TransactionLost             OutcomeUnknown
    a write on its own              NotApplied                  OutcomeUnknown
    a read on its own               NotApplied                  ReadCutOff

Errors that the connection survives, such as those in the SQL, stay as they are.
"""

from ...errors.classes import (
    Busy,
    BusySnapshot,
    ConnectionDropped,
    ConnectionLost,
    DatabaseError,
    LeadershipLost,
    NoAnswer,
    NotApplied,
    OperationalError,
    OutcomeUnknown,
    ProgrammingError,
    ReadCutOff,
    RowsYielded,
    ServerFailed,
    TimedOut,
    TransactionLost,
)
from ...errors.facts import Effect
from ...sqltext.statement import BEGIN, Statement
from ...system import clock
from ...system.module_log import ModuleLog
from ..node.crashes import may_ask_another
from ..node.limits import Limits
from .transaction import RUN_AGAIN, Transaction

_log = ModuleLog(__name__)

_FIRST_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.005, 0.1  # seconds between two attempts
_LOCKED_PAUSE_SECONDS = 0.01  # short, because among busy writers the lock is free only for moments

# From 1.18.3 on, a node answers this if it loses the leadership between two statements of one request, such as a BEGIN
# and our check behind it (leader.c, RAFT_CANCELED). A node that runs out of memory or disk may say the same.
_EXEC_FAILED = "leader exec failed"


def judge(error: DatabaseError, statement: Statement, transaction: Transaction, commits: bool) -> DatabaseError:
    """The error to report for `statement`. Its `outcome` says what became of the statement.

    `transaction`: its state when the statement was sent. `commits`: whether the statement would have made changes
    permanent.

    An error `survives` if the connection can still be used. `converted` gives an error another class, and `amended`
    adds facts to it. RowsYielded means that the server found rows in a statement that it ran without expecting any.
    """
    if isinstance(error, RowsYielded) and statement.reads:
        why = "this server can explain only statements that read" if statement.verb == "EXPLAIN" else ""
        return error.converted(ProgrammingError).amended(detail=why)
    if error.survives and not isinstance(error, TimedOut):
        return error

    is_unanswered = isinstance(error, (OutcomeUnknown, TimedOut))
    if commits and is_unanswered:
        unknown = error.converted(NoAnswer) if isinstance(error, TimedOut) else error
        return unknown.amended(Effect.TRANSACTION_IN_DOUBT) if transaction.is_open else unknown
    if transaction.is_open and commits:
        return error.converted(TransactionLost, RUN_AGAIN).amended(Effect.TRANSACTION_NOT_APPLIED)
    if transaction.is_open:
        # After a COMMIT, here of a transaction that has only read, the user need not roll back.
        advice = RUN_AGAIN if transaction.would_commit(statement) else None
        return error.converted(TransactionLost, advice).amended(Effect.TRANSACTION_LOST)
    if isinstance(error, OutcomeUnknown):
        return _read_without_answer(error)
    return error


def _read_without_answer(error: OutcomeUnknown) -> DatabaseError:
    if isinstance(error, ServerFailed):
        return error.converted(OperationalError)  # nothing was cut off, and a read leaves no outcome in doubt
    # The usual advice of ReadCutOff warns that the statement may have crashed the node. Here the cause is known.
    if isinstance(error, (LeadershipLost, ConnectionDropped)):
        return error.converted(ReadCutOff, NotApplied.default_advice)
    if isinstance(error, NoAnswer):
        return error.converted(
            ReadCutOff, "Run the statement again, unless it is so slow that it may have blocked the node."
        )
    return error.converted(ReadCutOff)


def danger_of_retry(error: DatabaseError, statement: Statement, transaction: Transaction, commits: bool) -> str:
    """Why the statement must not be run on the next leader; "" if it may.

    A statement that only controls the transaction, such as BEGIN, has a `control`, and is not suspected of a crash.
    """
    if commits and isinstance(error, (OutcomeUnknown, TimedOut)):
        return "it may have been applied"
    if not _may_be_failover(error, statement):
        return "another leader would not help"
    if transaction.is_open:
        return "the earlier statements of its transaction are lost"
    if not (statement.control or may_ask_another(error)):
        return "it may have crashed the node"
    return ""


def _may_be_failover(error: DatabaseError, statement: Statement) -> bool:
    """Whether the error may come from the loss of the leader, so that the next leader could run the statement."""
    if isinstance(error, ServerFailed):
        return statement.control == BEGIN and error.reason == _EXEC_FAILED
    return isinstance(error, (NotApplied, ConnectionLost, LeadershipLost, NoAnswer))


def kind_of(statement: Statement) -> str:
    """A word for the log. Even the first word of the SQL is not logged, because a mistyped one may be anything."""
    return statement.control or ("read" if statement.reads else "write")


class Retries:
    """Limits the attempts of one statement, and the pauses between them. `begun`: when the first one began.

    The wait for a leader and the wait for another writer each have their own limit, and neither uses up the other.
    """

    def __init__(self, limits: Limits, begun: float) -> None:
        self._limits = limits
        self._begun = begun
        self._locked_since: float | None = None  # since when all attempts have failed with Busy
        self._pause = _FIRST_PAUSE_SECONDS
        self._has_met_silence = False

    def count(self, error: DatabaseError, sent: float) -> None:
        """Note that the attempt which began at the time `sent` has failed.

        The wait for the lock counts from `sent`, because a server may itself wait before it answers Busy. When that
        wait ends, `_begun` moves forward by its length, so that it does not shorten the wait for a leader.
        """
        if self._locked_since is None:
            if isinstance(error, Busy):
                self._locked_since = sent
        elif not isinstance(error, Busy):
            self._begun += sent - self._locked_since
            self._locked_since = None
        if isinstance(error, Busy):  # keep the pause short, unless the attempt itself took long
            self._pause = min(self._pause, max(_LOCKED_PAUSE_SECONDS, clock.monotonic() - sent))

    def allow(self, error: DatabaseError, statement: Statement, transaction: Transaction, commits: bool) -> bool:
        """Whether another attempt is safe after this error, which was counted, and there is time for it."""
        kind, cause = kind_of(statement), error.for_log
        if obstacle := self._obstacle(error, statement, transaction, commits):
            _log.info("not retrying the %s after %s: %s", kind, cause, obstacle)
            return False
        why = "it was refused or never sent" if isinstance(error, (Busy, NotApplied)) else "it cannot have committed"
        _log.info("retrying the %s after %s from %s, which is safe: %s", kind, cause, error.node, why)
        return True

    def _obstacle(self, error: DatabaseError, statement: Statement, transaction: Transaction, commits: bool) -> str:
        """Why there is no further attempt; "" if there is one."""
        if isinstance(error, BusySnapshot):
            return "another connection has written since its transaction read, so waiting cannot help"
        if self._locked_since is not None:
            spent = clock.monotonic() - self._locked_since
            return "" if spent + self._pause < self._limits.busy else "the busy timeout is over"
        if danger := danger_of_retry(error, statement, transaction, commits):
            return danger
        if isinstance(error, NoAnswer):
            if self._has_met_silence:
                return "a second leader fell silent, so the statement is the likely cause, and would block them all"
            self._has_met_silence = True
            return ""  # no time limit here: noticing the silence may have used it up, though a leader existed
        if clock.monotonic() - self._begun >= self._limits.patience:
            return "the time to wait for a leader is over"
        return ""

    def pause(self) -> None:
        """Wait before the next attempt. Raises Cancelled."""
        clock.sleep(self._pause)
        self._pause = min(self._pause * 2, _MAX_PAUSE_SECONDS)
