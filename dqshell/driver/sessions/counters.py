"""Refuse statements that would read a wrong value from last_insert_rowid(), changes() or total_changes().

SQLite keeps these counters for each connection. A session replaces its connection when the leader changes, after an
interrupt, and when a result is given up. The counters are 0 there, and a script would store that without an error.

    INSERT INTO authors(name) VALUES ('Ada');                -- then the leader changes
    INSERT INTO books(author) VALUES (last_insert_rowid());  -- would store 0, so it is refused

    counter               is lost if the old connection has   is right again after
    last_insert_rowid()   inserted a row that has a rowid     the next such row
    changes()             changed rows with its last write    the next INSERT, UPDATE or DELETE
    total_changes()       run any INSERT, UPDATE or DELETE    `forget`, which accepts the count of the new connection

A counter is "disturbed" if our own statements have changed it on a connection that lives: the extra row that
exactly_once writes with each commit (its commit token), or a batch that is run again. Reading it is refused, too.

A virtual table, such as a full-text index, may overwrite changes() in a COMMIT or RELEASE that we add to the user's
statement. The counter is then lost, too.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING

from ...errors import Error, IntegrityError, Outcome, Refused
from ...sqltext.counters import CHANGES, COUNTERS, LAST_INSERT_ROWID, TOTAL_CHANGES, counters_called
from ...sqltext.statement import BEGIN, SAVEPOINT, Statement
from ...wire.rows import Page
from ..node.connection import Connection
from ..node.exchange import Patience
from ..quirks.declared_types import DeclaredTypes
from ..routing.reply import Result
from .temporary import TemporaryObjects

if TYPE_CHECKING:
    from .counter_uses import CounterUses

_log = logging.getLogger(__name__)

_INSERTS = ("INSERT", "REPLACE")

_WITH_CONNECTION = "its value was lost with the last connection"
_WITH_PROCESS = "its value comes from a statement that was skipped"
_BY_VIRTUAL_TABLE = "a virtual table, such as a full-text index, has overwritten it"
_BY_TOKEN = "it also counts the rows that dqshell writes for exactly_once"
_COUNT_OF_BATCH = "after an earlier error, it may also count rows that were rolled back"
_ROWID_OF_BATCH = "after an earlier foreign key error, it may return the id of a row that was rolled back"

_SQLITE_CONSTRAINT_FOREIGNKEY = 787

_ADVICE = {
    LAST_INSERT_ROWID: "Look the row up with SELECT, and use its id. "
    "To avoid this, run the INSERT and the statements that need its id in one transaction.",
    CHANGES: "Use the count that the change itself has returned. Or run a single change, and the statement that counts "
    "its rows, in one transaction.",
    TOTAL_CHANGES: "Add up changes() after each write instead. To start again with all counters at 0, run .reconnect",
}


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
        self._nonzero: set[str] = set()  # counters that the connection may have set
        self._last_changes: int | None = 0  # what changes() should return; None if the server has not told us
        self._lost: dict[str, str] = {}  # the lost counters, each with the reason
        self._disturbed: dict[str, str] = {}  # the disturbed counters, each with the reason
        # The counters that the running statement may have set when its connection ended. They are lost unless it turns
        # out that the statement was not applied.
        self._in_doubt: Collection[str] = ()

    # The course of a statement.

    def prepare(self, connection: Connection, statement: Statement, behind: Sequence[str]) -> Sequence[str]:
        """Raise Refused if the statement would read a wrong value. Raises DatabaseError if the connection fails.

        `behind` has the queries that will be run next, and that the caller wants to send in advance. The result
        is that list, cut off before the first query that would read a wrong value.
        """
        if self._in_doubt:
            # A statement is sent again only if it was not applied.
            self._end_doubt(may_be_applied=statement is not self._running)
        self._running = None
        if self._lost or self._disturbed:
            if refusal := self._refusal(connection, statement):
                raise refusal
            behind = list(takewhile(lambda sql: self._refusal(connection, Statement(sql)) is None, behind))
        self._running = statement
        return behind

    def before_token(self, statement: Statement) -> None:
        """Note that exactly_once writes a row before this statement, which disturbs the counters.

        Raises Refused if the statement reads a disturbed counter.
        """
        if statement.control in (BEGIN, SAVEPOINT) and TOTAL_CHANGES in self._disturbed:
            return  # only the first transaction begins with a write, which adds the session's row
        self._disturbed[TOTAL_CHANGES] = _BY_TOKEN
        if self._last_changes != 1:  # the token's row sets changes() to 1
            self._disturbed[CHANGES] = _BY_TOKEN
        if refusal := self._refusal_of_disturbed(statement):
            raise refusal

    def succeeded(self, statement: Statement, result: Result) -> None:
        self._running = None
        if self._in_doubt:  # exactly_once has found out that the statement was applied on the old connection
            self._end_doubt(may_be_applied=True)
        elif statement.changes_rows:
            self._count(result.rows_affected)
            self._note_rowid(statement, result)

    def _note_rowid(self, statement: Statement, result: Result) -> None:
        """Note whether a change of rows has set last_insert_rowid().

        `result.last_insert_id` is None after RETURNING, and after a batch. With RETURNING, only an INSERT can have set
        the counter. A batch always may have, because `statement` is only its first one, and an INSERT may follow.
        """
        inserts = statement.verb in _INSERTS
        if result.last_insert_id:  # on a new connection, it is 0 until a row is inserted
            self._nonzero.add(LAST_INSERT_ROWID)
            self._lost.pop(LAST_INSERT_ROWID, None)
        elif result.last_insert_id is None and (inserts or not statement.returning):
            self._nonzero.add(LAST_INSERT_ROWID)
        if inserts and result.rows_affected != 0:
            self._disturbed.pop(LAST_INSERT_ROWID, None)

    def failed(self, error: Error) -> None:
        """Note what a failed change of rows may have set. An error that `stays` has left a part of the work done."""
        statement, self._running = self._running, None
        if statement is None or not statement.changes_rows:
            return
        may_be_applied = error.outcome is not Outcome.NOT_APPLIED or error.stays
        if self._in_doubt:
            self._end_doubt(may_be_applied)
        elif may_be_applied:  # as with OR FAIL, which keeps the rows before the bad one
            self._count(None)
            self._nonzero.update(set_by(statement))
        elif isinstance(error, IntegrityError):
            self._count(0)

    def _count(self, changes: int | None) -> None:
        """A change of rows has set changes() on this connection."""
        self._last_changes = changes
        self._lost.pop(CHANGES, None)
        self._disturbed.pop(CHANGES, None)
        self._nonzero.add(TOTAL_CHANGES)  # it also counts the work of triggers, which `changes` does not
        if changes == 0:
            self._nonzero.discard(CHANGES)
        else:
            self._nonzero.add(CHANGES)

    # Losses.

    def disconnected(self) -> None:
        """The connection ended."""
        self._lose(self._nonzero, _WITH_CONNECTION)
        self._nonzero.clear()
        self._disturbed.clear()
        self._last_changes = 0
        self._uses = None
        if self._running is not None:
            self._in_doubt = set_by(self._running)

    def committed(self) -> None:
        """Our own COMMIT or RELEASE has followed the user's statement, and may have changed changes()."""
        if self._declared.has_virtual_tables:
            self._lose([CHANGES], _BY_VIRTUAL_TABLE)

    def skipped(self, counters: Iterable[str]) -> None:
        """A script is resumed after statements that have set these counters in another process."""
        self._lose(counters, _WITH_PROCESS)

    def batch_failed(self, error: Error) -> None:
        """Statements that were sent together were rolled back, and are run again. A rollback restores no counter."""
        self._disturbed[TOTAL_CHANGES] = _COUNT_OF_BATCH
        # INSERTs that we have joined into one add all their rows, and so set the rowid, before a foreign key fails.
        if error.code == _SQLITE_CONSTRAINT_FOREIGNKEY:
            self._disturbed[LAST_INSERT_ROWID] = _ROWID_OF_BATCH

    def _end_doubt(self, may_be_applied: bool) -> None:
        """Count the counters in `_in_doubt` as lost if their statement may have been applied on the old connection."""
        if may_be_applied:
            self._lose(self._in_doubt, _WITH_CONNECTION)
        self._in_doubt = ()

    def _lose(self, counters: Iterable[str], reason: str) -> None:
        for counter in counters:
            if counter not in self._lost:
                _log.debug("%s() is refused from now on: %s", counter, reason)
            self._lost[counter] = reason

    # Refusals.

    def _refusal(self, connection: Connection, statement: Statement) -> Refused | None:
        if self._lost:
            for counter, caller in sorted(self._read_by(connection, statement).items()):
                if counter in self._lost and not self._is_right_again(connection, counter):
                    return _refusal(counter, self._lost[counter], caller)
        return self._refusal_of_disturbed(statement)

    def _refusal_of_disturbed(self, statement: Statement) -> Refused | None:
        """The error if the statement's own text reads a disturbed counter; otherwise None.

        Views and triggers are not searched. That would cost requests, and commit tokens disturb counters all the time.
        """
        if not self._disturbed or not counters_called(statement.sql):
            return None
        from .counter_uses import called_by

        called = called_by(statement)
        for counter, reason in self._disturbed.items():
            if counter in called:
                return _refusal(counter, reason, "")
        return None

    def _read_by(self, connection: Connection, statement: Statement) -> dict[str, str]:
        """The counters that the statement reads, each with the object that calls it; "" if the statement does."""
        from ...sqltext.schema import MAIN_AND_TEMP, SchemaReader
        from .counter_uses import CounterUses, evaluates_expressions

        # The schema is read even for a BEGIN, because a read inside the transaction could make its first write fail.
        if statement.control not in (BEGIN, SAVEPOINT) and not evaluates_expressions(statement):
            return {}
        uses = self._uses
        if uses is None or self._uses_generation != self._declared.generation:
            schema = MAIN_AND_TEMP if self._temporary.are_there else "main"
            uses = CounterUses(SchemaReader(partial(self._ask, connection), schema))
            self._uses, self._uses_generation = uses, self._declared.generation
        return uses.of(statement)

    def _is_right_again(self, connection: Connection, counter: str) -> bool:
        """Whether a lost last_insert_rowid() was set again. The answer to an INSERT does not always tell, so ask."""
        if counter != LAST_INSERT_ROWID or self._ask(connection, "SELECT last_insert_rowid()") == [(0,)]:
            return False
        del self._lost[counter]
        self._nonzero.add(counter)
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
