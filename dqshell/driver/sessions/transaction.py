"""Track the transaction of a session. The protocol does not tell whether one is open, so we follow the statements."""

from __future__ import annotations

from enum import Enum
from time import monotonic

from ...errors import Effect, TransactionLost
from ...sqltext.quoting import quoted
from ...sqltext.statement import BEGIN, COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO, SAVEPOINT, Statement

RUN_AGAIN = "It is safe to run the whole transaction again."


class TransactionState(Enum):
    DISCONNECTED = "disconnected"
    IDLE = "idle"
    OPEN = "in transaction"
    LOST = "transaction lost"


class Transaction:
    """The transaction of one session, tracked by what the server is known to have done.

            connected             began                    lost
        DISCONNECTED ----> IDLE ----------> OPEN ------------------> LOST
             ^              |  <----------   |  committed, rolled      |
             |              |                |  back, or found closed  |  ended by the user
             +-- lost ------+                +------------------------ IDLE/DISCONNECTED

    In the state LOST, the transaction is gone, but the user has not acknowledged it yet. Until then no statement is
    run, because the rest of the transaction would be applied on its own.

    What is known about the open transaction:

        began             when it was opened
        may_have_written  it has sent a statement that may change the database, even one that failed
        may_hold_lock     it may have the write lock; true already while the answer to BEGIN IMMEDIATE is awaited
        blocks_others     such a statement has succeeded, so no other connection can write
        only_reads        it has done nothing that a rollback would undo, and holds no lock
        has_read          it has run a query, so it may hold a snapshot

    A transaction can be lost although its leader is not. Then one of these says why:

        unbegun           the error for which its BEGIN failed
        undone            the reason for which it was rolled back
        is_inherited      it is lost only to this process, which was forked while it was open
    """

    def __init__(self) -> None:
        self.state = TransactionState.DISCONNECTED
        self.began = 0.0
        self.may_have_written = False
        self.may_hold_lock = False
        self.blocks_others = False
        self.only_reads = False
        self.has_read = False
        self.only_adds_to: str | None = None
        self.unbegun = ""
        self.undone = ""
        self.is_inherited = False
        # Names of the open savepoints, folded, oldest first. None stands for BEGIN, which no RELEASE can end.
        self._savepoints: list[str | None] = []

    @property
    def is_open(self) -> bool:
        return self.state is TransactionState.OPEN

    @property
    def is_lost(self) -> bool:
        return self.state is TransactionState.LOST

    @property
    def loss(self) -> str:
        """What was lost, in words; "" if nothing."""
        return Effect.TRANSACTION_LOST.value if self.is_lost else ""

    @property
    def openers(self) -> list[str]:
        """The statements that begin a transaction with the same savepoints."""
        return [BEGIN if name is None else f"{SAVEPOINT} {quoted(name)}" for name in self._savepoints]

    def connected(self) -> None:
        """There is a new connection. A lost transaction stays lost."""
        if self.state is TransactionState.DISCONNECTED:
            self.state = TransactionState.IDLE

    def disconnected(self) -> None:
        """The connection ended, and an open transaction with it."""
        self._savepoints.clear()
        self.may_hold_lock = False
        if self.is_open:
            self.state = TransactionState.LOST
        elif not self.is_lost:
            self.state = TransactionState.DISCONNECTED

    def ended(self, connected: bool = True) -> None:
        """The transaction ended, in one way or another, and the user knows."""
        self._savepoints.clear()
        self.unbegun = self.undone = ""
        self.is_inherited = False
        self.may_hold_lock = False
        self.state = TransactionState.IDLE if connected else TransactionState.DISCONNECTED

    def did_not_begin(self, reason: str) -> None:
        """Treat a transaction that could not begin as lost, so that its statements do not run on their own."""
        if not self.is_open and not self.is_lost:
            self.state = TransactionState.LOST
            self.unbegun = reason

    def was_undone(self, reason: str) -> None:
        """The server rolled the transaction back after an error, for example on a full disk. What follows in it must
        not run on its own."""
        self._savepoints.clear()
        self.state = TransactionState.LOST
        self.undone = reason

    def refusal(self, statement: Statement, reason: str) -> TransactionLost:
        """The error for a statement after the loss, which had this `reason`."""
        if self.is_inherited:
            return TransactionLost(
                "the open transaction belongs to the process that forked this one; this statement was not run",
                advice="Run ROLLBACK, which leaves that transaction alone. Better, commit before you fork.",
            )
        advice = "Run BEGIN again, or ROLLBACK to continue without a transaction."
        if self.unbegun:
            error = TransactionLost(f"the transaction did not begin ({self.unbegun})", advice=advice)
        elif self.undone:
            error = TransactionLost(f"the transaction was rolled back ({self.undone})", advice=advice)
        else:
            error = TransactionLost(f"the transaction was lost ({reason})")
        if statement.control == COMMIT:
            return error.amended(Effect.NOTHING_OF_IT_APPLIED, advice=RUN_AGAIN)
        return error.amended(Effect.NOTHING_OF_IT_APPLIED, Effect.NOT_RUN)

    def would_commit(self, statement: Statement) -> bool:
        """Whether this statement makes changes permanent if it succeeds now."""
        if self.is_open:
            return statement.control == COMMIT or self._is_outermost_release(statement)
        return statement.writes

    def sent(self, statement: Statement) -> None:
        """The statement was sent. Even if it fails, it may leave changes."""
        if not self.is_open:
            # The statement may begin a transaction, so forget what was known about the last one.
            self.may_have_written = statement.control == BEGIN and statement.takes_write_lock
            self.only_reads = not self.may_have_written
            self.has_read = False
        elif statement.reads:
            self.has_read = True
        elif not statement.control:
            self.only_reads = False
            self.may_have_written = self.may_have_written or statement.lasts
        self.may_hold_lock = self.may_have_written

    def succeeded(self, statement: Statement) -> None:
        """The server has run the statement."""
        control = statement.control
        if not self.is_open:
            self.began = monotonic()
            self.blocks_others = self.may_hold_lock = self.may_have_written
        elif statement.lasts and not control:
            self.blocks_others = True
        if control:
            self._follow_control(statement)

    def _follow_control(self, statement: Statement) -> None:
        control = statement.control
        if control in (BEGIN, SAVEPOINT):
            self._savepoints.append(statement.savepoint if control == SAVEPOINT else None)
            self.state = TransactionState.OPEN
        elif control in (COMMIT, ROLLBACK) or self._is_outermost_release(statement):
            self.ended()
        elif statement.savepoint in self._savepoints:
            first_ended = self._position(statement.savepoint)
            if control == ROLLBACK_TO:  # unlike RELEASE, it keeps the savepoint itself
                first_ended += 1
            del self._savepoints[first_ended:]

    def _position(self, name: str) -> int:
        """Where a savepoint is among the open ones. If several have this name, SQLite takes the newest."""
        return len(self._savepoints) - 1 - self._savepoints[::-1].index(name)

    def _is_outermost_release(self, statement: Statement) -> bool:
        name = statement.savepoint
        return statement.control == RELEASE and name in self._savepoints and self._position(name) == 0
