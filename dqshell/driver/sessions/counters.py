"""Refuse statements that would read a wrong value from last_insert_rowid(), changes() or total_changes().

SQLite keeps these counters for each connection. A session replaces its connection when the leader changes, after an
interrupt, and when a result is given up. The counters are 0 there, and a script would store that without an error.

    INSERT INTO authors(name) VALUES ('Ada');                -- then the leader changes
    INSERT INTO books(author) VALUES (last_insert_rowid());  -- would store 0, so it is refused

    counter               is lost if the old connection has   is right again after
    last_insert_rowid()   inserted a row that has a rowid     the next such row
    changes()             changed rows with its last write    the next INSERT, UPDATE or DELETE
    total_changes()       run any INSERT, UPDATE or DELETE    `forget`, which accepts the count of the new connection

Our own statements can also spoil a counter on a connection that lives: the extra row that exactly_once writes with each
commit (its commit token), a batch that is run again, or a COMMIT in which a virtual table writes. `CounterState` has
all cases.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from enum import StrEnum
from functools import partial
from itertools import takewhile

from ...errors import Error, IntegrityError, Outcome, Refused
from ...sqltext.counter_calls import (
    CHANGES,
    COUNTERS,
    LAST_INSERT_ROWID,
    TOTAL_CHANGES,
    called_by,
    evaluates_expressions,
)
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ...wire.rows import Page
from ..node.connection import Connection
from ..node.exchange import Patience
from ..quirks.declared_types import DeclaredTypes
from ..quirks.partial_effects import SQLITE_CONSTRAINT_FOREIGNKEY
from ..routing.reply import Result
from .temporary import TemporaryObjects
lazy from ...sqltext.schema import MAIN_AND_TEMP, SchemaReader
lazy from .counter_uses import CounterUses

_log = ModuleLog(__name__)

_INSERTS = ("INSERT", "REPLACE")

_ADVICE = {
    LAST_INSERT_ROWID: "Look the row up with SELECT, and use its id. "
    "To avoid this, run the INSERT and the statements that need its id in one transaction.",
    CHANGES: "Use the count that the change itself has returned. Or run a single change, and the statement that counts "
    "its rows, in one transaction.",
    TOTAL_CHANGES: "Add up changes() after each write instead. To start again with all counters at 0, run .reconnect",
}


class CounterState(StrEnum):
    """What is known about one counter. If it is wrong, the value is the reason."""

    ZERO = "it is right, and would be so on a new connection"
    SET = "it is right on this connection"
    LOST = "its value was lost with the last connection"
    SKIPPED = "its value comes from a statement that was skipped"
    OVERWRITTEN = "a virtual table, such as a full-text index, has overwritten it"
    COUNTS_TOKENS = "it also counts the rows that dqshell writes for exactly_once"
    COUNTS_UNDONE_ROWS = "after an earlier error, it may also count rows that were rolled back"
    NAMES_UNDONE_ROW = "after an earlier foreign key error, it may return the id of a row that was rolled back"


_RIGHT = frozenset((CounterState.ZERO, CounterState.SET))
# Only while a counter is in one of these states are views, triggers and defaults searched for calls. The search costs
# requests, and commit tokens spoil counters all the time.
_GONE = frozenset((CounterState.LOST, CounterState.SKIPPED, CounterState.OVERWRITTEN))


class Counters:
    """Knows which counters of a session are wrong. Call `prepare` before each attempt to send a statement, and then
    `succeeded` or `failed`.

    `reply_timeout` creates a timeout for our own queries. A statement can also read a counter through the schema, as in
    a trigger. `_uses` finds those reads. It is read anew when `declared.generation` changes, which means that the
    schema may have changed, and it includes the temporary schema if there are `temporary` objects.
    """

    def __init__(
        self, reply_timeout: Callable[[], Patience], declared: DeclaredTypes, temporary: TemporaryObjects
    ) -> None:
        self._reply_timeout = reply_timeout
        self._declared = declared
        self._temporary = temporary
        self._uses: CounterUses | None = None
        self._uses_generation = 0  # of the schema that `_uses` was read from
        self._running: Statement | None = None  # from `prepare` until `succeeded` or `failed`
        self.forget()

    def forget(self) -> None:
        """Accept the values that the connection has."""
        self._states = dict.fromkeys(COUNTERS, CounterState.ZERO)
        self._last_changes: int | None = 0  # what changes() should return; None if the server has not told us
        self._has_token = False  # whether exactly_once has written on this connection
        self._is_cut_off = False  # whether the connection of the running statement has ended

    # The course of a statement.

    def prepare(self, connection: Connection, statement: Statement, behind: Sequence[str]) -> Sequence[str]:
        """Raise Refused if the statement would read a wrong value. Raises DatabaseError if the connection fails.

        `behind` has the queries that will be run next, and that the caller wants to send in advance. The result
        is that list, cut off before the first query that would read a wrong value.
        """
        # A statement is sent again only if it was not applied.
        self._finish(may_be_applied=statement is not self._running)
        if not _RIGHT.issuperset(self._states.values()):
            if refusal := self._refusal(connection, statement):
                raise refusal
            behind = list(takewhile(lambda sql: self._refusal(connection, Statement(sql)) is None, behind))
        self._running = statement
        return behind

    def before_token(self, statement: Statement) -> None:
        """Note that exactly_once writes a row before this statement. Raises Refused if it would count that row."""
        if statement.may_begin and self._has_token:
            return  # only the first transaction begins with a write, which adds the session's row
        self._has_token = True
        self._spoil(TOTAL_CHANGES, CounterState.COUNTS_TOKENS)
        if self._last_changes != 1:  # the token's row sets changes() to 1
            self._spoil(CHANGES, CounterState.COUNTS_TOKENS)
        for counter in sorted(called_by(statement)):
            if self._states[counter] is CounterState.COUNTS_TOKENS:
                raise _refusal(counter, CounterState.COUNTS_TOKENS, caller="")

    def succeeded(self, statement: Statement, result: Result) -> None:
        """The statement was applied; perhaps on an earlier connection, as exactly_once has found out since."""
        if statement.changes_rows and not self._is_cut_off:
            self._count(result.rows_affected)
            self._note_rowid(statement, result)
        self._finish(may_be_applied=True)

    def _note_rowid(self, statement: Statement, result: Result) -> None:
        """Note whether a change of rows has set last_insert_rowid().

        `result.last_insert_id` is None after RETURNING, and after a batch. With RETURNING, only an INSERT can have set
        the counter. A batch always may have, because `statement` is only its first one, and an INSERT may follow.
        """
        inserts = statement.verb in _INSERTS
        if self._states[LAST_INSERT_ROWID] is CounterState.NAMES_UNDONE_ROW:
            if not inserts or result.rows_affected == 0:
                return
            self._states[LAST_INSERT_ROWID] = CounterState.LOST  # until an answer shows the id of the new row
        if result.last_insert_id:  # on a new connection, it is 0 until a row is inserted
            self._states[LAST_INSERT_ROWID] = CounterState.SET
        elif result.last_insert_id is None and (inserts or not statement.returning):
            self._may_have_set(LAST_INSERT_ROWID)

    def failed(self, error: Error) -> None:
        """Note what a failed change of rows may have set. An error that `stays` has left a part of the work done."""
        statement = self._running
        may_be_applied = error.outcome is not Outcome.NOT_APPLIED or error.stays
        if statement is not None and statement.changes_rows and not self._is_cut_off:
            if may_be_applied:  # as with OR FAIL, which keeps the rows before the bad one
                self._count(None)
                self._may_have_set(*set_by(statement))
            elif isinstance(error, IntegrityError):
                self._count(0)
        self._finish(may_be_applied)

    def _finish(self, may_be_applied: bool) -> None:
        """No statement is running any more. If one was cut off and may have been applied, its counters are lost."""
        if self._is_cut_off and may_be_applied and self._running is not None:
            self._lose(set_by(self._running), CounterState.LOST)
        self._running, self._is_cut_off = None, False

    def _count(self, changes: int | None) -> None:
        """A change of rows has set changes() on this connection."""
        self._last_changes = changes
        self._states[CHANGES] = CounterState.ZERO if changes == 0 else CounterState.SET
        self._may_have_set(TOTAL_CHANGES)  # it also counts the work of triggers, which `changes` does not

    def _may_have_set(self, *counters: str) -> None:
        for counter in counters:
            if self._states[counter] is CounterState.ZERO:
                self._states[counter] = CounterState.SET

    # Losses.

    def disconnected(self) -> None:
        """The connection ended."""
        kept = {CounterState.ZERO, *_GONE}
        self._lose([counter for counter, state in self._states.items() if state not in kept], CounterState.LOST)
        self._last_changes, self._has_token, self._uses = 0, False, None
        self._is_cut_off = self._running is not None

    def committed(self) -> None:
        """Our own COMMIT or RELEASE has followed the user's statement, and may have changed changes()."""
        if self._declared.has_virtual_tables:
            self._lose([CHANGES], CounterState.OVERWRITTEN)

    def skipped(self, counters: Iterable[str]) -> None:
        """A script is resumed after statements that have set these counters in another process."""
        self._lose(counters, CounterState.SKIPPED)

    def batch_failed(self, error: Error) -> None:
        """Statements that were sent together were rolled back, and are run again. A rollback restores no counter."""
        self._spoil(TOTAL_CHANGES, CounterState.COUNTS_UNDONE_ROWS)
        # INSERTs that we have joined into one add all their rows, and so set the rowid, before a foreign key fails.
        if error.code == SQLITE_CONSTRAINT_FOREIGNKEY:
            self._lose([LAST_INSERT_ROWID], CounterState.NAMES_UNDONE_ROW)

    def _spoil(self, counter: str, state: CounterState) -> None:
        """Our own statement has changed the counter. If its value is gone already, that remains the reason."""
        if self._states[counter] not in _GONE:
            self._states[counter] = state

    def _lose(self, counters: Iterable[str], state: CounterState) -> None:
        for counter in counters:
            _log.debug("%s() is refused from now on: %s", counter, state)
            self._states[counter] = state

    # Refusals.

    def _refusal(self, connection: Connection, statement: Statement) -> Refused | None:
        for counter, caller in sorted(self._read_by(connection, statement).items()):
            state = self._states[counter]
            is_tolerated = caller and state is CounterState.COUNTS_TOKENS  # as when no other counter is gone
            if not (state in _RIGHT or is_tolerated or self._is_right_again(connection, counter)):
                return _refusal(counter, state, caller)
        return None

    def _read_by(self, connection: Connection, statement: Statement) -> dict[str, str]:
        """The counters that the statement reads, each with the object that calls it; "" if the statement does."""
        if _GONE.isdisjoint(self._states.values()):
            return dict.fromkeys(called_by(statement), "")
        # The schema is read even for a BEGIN, because a read inside the transaction could make its first write fail.
        if not statement.may_begin and not evaluates_expressions(statement):
            return {}
        uses = self._uses
        if uses is None or self._uses_generation != self._declared.generation:
            schema = MAIN_AND_TEMP if self._temporary.are_there else "main"
            uses = CounterUses(SchemaReader(partial(self._ask, connection), schema))
            self._uses, self._uses_generation = uses, self._declared.generation
        return uses.of(statement)

    def _is_right_again(self, connection: Connection, counter: str) -> bool:
        """Whether a lost last_insert_rowid() was set again. The answer to an INSERT does not always tell, so ask."""
        if counter != LAST_INSERT_ROWID or self._states[counter] not in _GONE:
            return False
        if self._ask(connection, "SELECT last_insert_rowid()") == [(0,)]:
            return False
        self._states[counter] = CounterState.SET
        return True

    def _ask(self, connection: Connection, sql: str, params: Sequence[str] = ()) -> Page:
        return connection.query(sql, params, reply_timeout=self._reply_timeout()).fetchall()


def set_by(statement: Statement) -> Collection[str]:
    """The counters that a statement may set."""
    if statement.verb in _INSERTS:
        return COUNTERS
    if statement.changes_rows:
        return CHANGES, TOTAL_CHANGES
    return ()


def _refusal(counter: str, reason: str, caller: str) -> Refused:
    """The error for a statement that would read a wrong counter.

    It is not a NotApplied, because that class says that the statement can safely be run again. Here, a new process
    would read 0 without an error.
    """
    _log.info("%s() would be wrong, so the statement is not sent: %s", counter, reason)
    function = f"{counter}(), which {caller} calls," if caller else f"{counter}()"
    return Refused(f"{function} would be wrong here: {reason}", advice=_ADVICE[counter])
