"""Remember the outcome of the last statements: applied, not applied, unknown, or still pending.

The prompt lists them on request, and repeats or edits the latest one. Inside a transaction, a statement that has
succeeded has no outcome yet. It gets that of the transaction when this ends, or is not applied if the transaction
returns to an earlier savepoint:

    BEGIN; INSERT INTO t VALUES (1);         pending
    SAVEPOINT a; INSERT INTO t VALUES (2);   pending
    ROLLBACK TO a;                           the second INSERT is not applied
    COMMIT;                                  the first INSERT gets the outcome of this COMMIT
"""

from collections import deque
from collections.abc import Callable, Sequence
from time import time

from ..driver.sessions.transaction import Transaction
from ..errors import Error, Outcome
from ..sqltext.statement import COMMIT, RELEASE, ROLLBACK_TO, SAVEPOINT, Statement
from ..system import clock
from ..wire.values import Value

MAX_KEPT_STATEMENTS = 50
_SLOW_RESULT_SECONDS = 0.1  # a result is slow if its end comes this much later than its first rows


class RecentStatement:
    """A statement that the user gave, with its outcome, its time, and the size of its result."""

    def __init__(self, statement: Statement, read_time: Callable[[], float] | None = None) -> None:
        self.statement = statement
        self.sql = statement.sql
        self.values: Sequence[Value] | None = None  # parameter values that came with it, rather than from .parameter
        self.outcome: Outcome | None = None  # None while it depends on the transaction
        self.node: str | None = None
        self.began = time()  # the time of day
        self.seconds = 0.0  # until the answer, or its first rows
        self.rows: int | None = None  # the number of rows in its result; None if not counted, or if it has no result
        self.changed: int | None = None  # the number of changed rows
        self.was_run = True  # False if it was never sent; see `add_unsent`
        self.went_on = False  # whether the rest of the result took much longer than the first rows
        self._read_time = read_time or clock.monotonic
        self._begun = self._read_time()

    def lasted(self) -> float:
        """The seconds since it began."""
        return self._read_time() - self._begun

    def answered(self, node: str | None) -> None:
        self.seconds = self.lasted()
        self.node = node

    def ended(self) -> None:
        self.went_on = self.lasted() - self.seconds > _SLOW_RESULT_SECONDS

    def failed(self, error: Error) -> None:
        if not self.seconds:
            self.answered(error.node)
        # `stays` means that a part of the statement was done, and is not undone. The outcome of that part depends on
        # the transaction, so `RecentStatements.add` decides it.
        if not error.stays:
            self.outcome = error.outcome


class RecentStatements:
    """The last statements of a session, oldest first, whether they ran, failed or were declined."""

    def __init__(self) -> None:
        self._done: deque[RecentStatement] = deque(maxlen=MAX_KEPT_STATEMENTS)
        self._undecided = False  # whether some statements still wait for the outcome of their transaction

    def add(self, done: RecentStatement, transaction: Transaction) -> None:
        """Add a finished statement. `transaction`: its state now."""
        if not transaction.is_open:
            # The transaction may have been lost while the rows of this statement were shown.
            done.outcome = done.outcome or (Outcome.NOT_APPLIED if transaction.is_lost else Outcome.APPLIED)
            if self._undecided:
                # Only a COMMIT or RELEASE can have applied the transaction. Any other end has rolled it back.
                self._settle(done.outcome if done.statement.control in (COMMIT, RELEASE) else Outcome.NOT_APPLIED)
        elif done.outcome is None:
            # Everything since the newest savepoint of this name is undone.
            if done.statement.control == ROLLBACK_TO:
                for undone in reversed(self._done):
                    if undone.statement.control == SAVEPOINT and undone.statement.savepoint == done.statement.savepoint:
                        break
                    undone.outcome = undone.outcome or Outcome.NOT_APPLIED
            self._undecided = True
        self._done.append(done)

    def add_unsent(self, sql: str, outcome: Outcome = Outcome.NOT_APPLIED) -> None:
        """Add a statement that was never sent to a node. Its text need not be valid SQL."""
        done = RecentStatement(Statement(""))
        done.sql, done.outcome, done.was_run = sql, outcome, False
        self._done.append(done)

    @property
    def latest(self) -> RecentStatement | None:
        """The last statement, for all commands that repeat, edit or save it."""
        return self._done[-1] if self._done else None

    def replace(self, unsent: RecentStatement | None) -> None:
        """Remove an entry that `add_unsent` has made, if a command has since run its statement and added it again."""
        if unsent and unsent is not self.latest and unsent in self._done:
            self._done.remove(unsent)

    def forget(self, sql: str) -> None:
        """Remove the latest statement if it is `sql`. This is for SQL that dqshell has generated, or will add again."""
        if self._done and self._done[-1].sql == sql:
            self._done.pop()

    def last(self, count: int, transaction: Transaction) -> list[RecentStatement]:
        """The latest statements, oldest first. Their transaction may have been lost in the meantime."""
        if not transaction.is_open:
            self._settle(Outcome.NOT_APPLIED)
        return list(self._done)[-count:] if count else []

    def _settle(self, outcome: Outcome) -> None:
        """Give the outcome of a transaction that has ended to those of its statements that have none yet."""
        if self._undecided:
            self._undecided = False
            for done in self._done:
                done.outcome = done.outcome or outcome
