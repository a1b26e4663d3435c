"""Run a statement for many rows of parameters. An INSERT takes many rows at a time if that means the same.

This is the work behind `Cursor.executemany`. For 300 rows, `INSERT INTO t VALUES (?, ?)` is sent as `INSERT INTO t
VALUES (?, ?), (?, ?), ...` with up to 127 rows each, through bulk/insert.py. Named parameters get numbers for that.
bulk/joining.py decides whether rows may be joined. The last row goes alone, so that changes() then returns what it
would in sqlite3. Other statements, such as UPDATE and DELETE, take a request for each row.

Outside a transaction, an error can come after some rows were committed. `after_changes` adds that to the error, so that
the program does not repeat all rows.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import batched, chain, islice
from typing import Any

from ...errors import Error, NotApplied, OperationalError, Outcome, ProgrammingError, Refused
from ...errors.classes import LocalProtocolError, PartlyDone
from ...errors.facts import Effect, Partial
from ...sqltext.counter_calls import counters_called
from ...sqltext.inserts import ParameterRow, parameter_row
from ...sqltext.placeholders import parameter_names
from ...sqltext.statement import Statement
from ...sqltext.tokens import tokens
from ...system.module_log import ModuleLog
from ...wire.values import MAX_PARAMS, Value
from ...wording import counted
from ..bulk.batch import most_rows
from ..bulk.insert import Bulk
from ..bulk.pack import EachRow, Pack
from ..node.signals import came_after_commit, verdict_of, with_other_outcome
from ..sessions.binding import bound
from ..sessions.session import Session
from ..sessions.transaction import Lock
from .adapting import is_sequence, plain_types, sql_parameters, sql_values
lazy from ..bulk.joining import can_join

_SUBQUERY = frozenset(("SELECT", "IN"))  # a joined INSERT would evaluate a subquery only once for all its rows

_log = ModuleLog(__name__)

_MAX_UNJOINED_ROWS = 4  # sending so few rows one by one is faster than finding out whether they can be joined
_MAX_ROWS_CHECKED_ONCE = 100  # more would save no time, and the retry rule judges their work as a whole


class ManyRows:
    """Runs `statement` for each of some rows. `changed` counts the rows of the table that were changed.

    Inside a transaction, the caller must roll back the rows that were written before an error. Outside a transaction,
    the rows of an INSERT are committed in batches, and those of other statements one by one. After an error, the
    earlier rows then stay applied, and the error says so.

    The iterator of the rows is the program's own code, and may run statements on the same connection. So `receive`,
    which reads the rest of an open result, is called before anything is sent.
    """

    def __init__(self, session: Session, statement: Statement, receive: Callable[[], None]) -> None:
        if not statement.changes_rows or statement.returning:
            raise ProgrammingError("executemany runs INSERT, REPLACE, UPDATE and DELETE, without RETURNING")
        self.statement = statement
        self._session = session
        self._receive = receive
        self._is_part = False  # whether the rows are part of a transaction that was begun before
        self._changed_singly = 0  # rows of the table that single statements changed
        self._has_lost_a_count = False  # with an answer, which `exactly_once` has shown to be that of a success
        self._bulk: Bulk | None = None
        names = parameter_names(statement.sql)
        self._width = len(names)  # values in a row
        self._keys = [name[1:] for name in names if name[1:]]  # in a row that is a mapping; too few if one has no name
        self._most = 0  # rows in a statement
        self._taken: list[Value] = []  # the values of the rows that are not passed to `_bulk` yet
        self._failure: BaseException | None = None  # from `_send`; raised again, as the iterator may have caught it

    @property
    def changed(self) -> int:
        return self._changed_singly + (self._bulk.applied if self._bulk else 0)

    @property
    def rowcount(self) -> int:
        """The same as `changed`, or -1 if that is too low."""
        return -1 if self._has_lost_a_count else self.changed

    def run(self, rows: Iterable[Any]) -> None:
        """Run the statement for all rows. Raises Error, and whatever the iterator raises."""
        is_part = self._is_part = self._session.transaction.in_progress
        try:
            if is_part:
                self._run(rows, is_part)
                self.flush()
            else:
                self._load(rows)
        except BaseException as error:
            applied = applied_rows(error, self.changed)
            if is_part or not applied:
                raise
            raise after_changes(error, applied) from None
        finally:
            self._failure = None  # a reference cycle through its traceback would keep a dropped session's locks

    def _load(self, rows: Iterable[Any]) -> None:
        """Apply the rows outside of a transaction, on whichever node leads."""
        with self._session.load.running():  # a large load gets a warning, and pauses if its leader fails
            try:
                self._run(rows, is_part=False)
            except Exception:
                if self._failure is None:
                    self.flush()  # apply the rows before the one that has failed
                raise
            self.flush()

    def _run(self, rows: Iterable[Any], is_part: bool) -> None:
        """Run the rows one by one, or pass them to a Bulk, which inserts many with one statement.

        `insert` is the statement split around its row of parameters; None if it has no such row. The Bulk is
        `careless`: it sets no savepoints inside a transaction, because the caller rolls that back after an error.
        """
        left = iter(rows)
        listed = rows if isinstance(rows, (list, tuple)) else None
        if self._width > MAX_PARAMS or (listed is not None and len(listed) <= _MAX_UNJOINED_ROWS):
            self._one_by_one(left)
            return
        insert = parameter_row(self.statement)
        if insert is None:
            # An iterator gets its next turn only after its row has run. And while foreign keys should be off, the
            # session must see the values of each DELETE.
            if is_part and listed and not self._session.foreign_keys.should_be_off:
                self._each_row(listed)
            else:
                self._one_by_one(left)
            return
        # `_may_join` reads the schema, and a transaction that reads first may be unable to write (BusySnapshot). So the
        # first row is inserted alone, which takes the write lock.
        if is_part and self._session.transaction.lock is not Lock.WRITE:
            self._one_by_one(islice(left, 1))
        self._receive()
        self._most = most_rows(self._width) if self._may_join(insert) else 1
        _log.debug("executemany inserts up to %d rows with one statement", self._most)
        around = insert.before, insert.behind
        self._bulk = Bulk(self._session, around=around, row=insert.repeated, width=self._width, careless=True)
        if listed:
            self._take_list(left)
        else:
            self._take(left)

    def _each_row(self, rows: Sequence[Any]) -> None:
        """Do the same as `_one_by_one` inside a transaction, with less CPU time.

        The first row takes the write lock, and the last one tells the session what changes() returns.
        """
        first, *others, last = rows
        sql = self.statement.sql
        self._one_by_one([first])
        for chunk in batched(others, _MAX_ROWS_CHECKED_ONCE, strict=False):
            try:
                work = EachRow([bound(sql, sql_parameters(sql, row)) for row in chunk])
            except Error:
                self._one_by_one(chunk)  # an earlier row may fail first
            else:
                self._run_statement(work)
        self._one_by_one([last])

    def _one_by_one(self, rows: Iterable[Any]) -> None:
        for row in rows:
            self._run_statement(sql_parameters(self.statement.sql, row))

    def _run_statement(self, values: list[Value] | EachRow) -> None:
        self._check_transaction()
        self._receive()
        changed = self._session.run(self.statement, values, is_repeated=True).rows_affected
        self._changed_singly += changed or 0
        self._has_lost_a_count |= changed is None

    def _check_transaction(self) -> None:
        """Raise if the caller's transaction has ended, so that the remaining rows are not applied outside of it.

        That happens if the iterator runs a statement that fails with OR ROLLBACK, and catches its error.
        """
        if self._is_part and not self._session.transaction.in_progress:
            error = OperationalError("a statement has failed while executemany was running")
            raise error.amended(Effect.TRANSACTION_ROLLED_BACK)

    def _may_join(self, insert: ParameterRow) -> bool:
        """Whether one INSERT of several rows certainly does the same as one for each of them."""
        target = self.statement.target
        upsert = set(tokens(insert.behind))
        if target is None or upsert & _SUBQUERY or counters_called(insert.behind):
            return False
        with self._session.own_reads():
            return can_join(self._session, target, updates="UPDATE" in upsert)

    # Rows stay in `_taken` until one more comes, because the last row of all must be sent alone (see `flush`).

    def _take_list(self, rows: Iterator[Any]) -> None:
        """Convert the rows of a whole statement at a time, which is faster.

        If that fails, `_take` converts the same rows one by one. It keeps those before a bad row, and raises that row's
        error. If `_take` finds no bad row, the first exception decides what happens:

        - After an Error, the work goes on. The rows only had a form that `_values` cannot convert, such as mixed kinds.
        - Any other exception had another cause, such as a time limit of the program. It is raised, and these rows are
          not sent.
        """
        while chunk := list(islice(rows, self._most)):
            self._send()
            try:
                self._taken = self._values(chunk)
            except Error:
                self._take(iter(chunk))  # up to the bad one
            except Exception:
                self._take(iter(chunk))  # if an adapter of the program has failed, it fails again here
                self._taken = []
                raise

    def _values(self, rows: list[Any]) -> list[Value]:
        kinds = {*map(type, rows)}
        if len(self._keys) == self._width and all(issubclass(kind, Mapping) for kind in kinds):
            return sql_values([row[key] for row in rows for key in self._keys])
        if not all(map(is_sequence, kinds)) or {*map(len, rows)} != {self._width}:
            raise ProgrammingError(f"each row must be a sequence of {counted(self._width, 'value')}")
        return sql_values(chain.from_iterable(rows))

    def _take(self, rows: Iterator[Any]) -> None:
        """Copy each row when it is given, because an iterator may reuse it."""
        sql = self.statement.sql
        full = self._most * self._width
        are_plain = plain_types().issuperset
        for row in rows:
            values: Any = tuple([row[key] for key in self._keys if key in row]) if type(row) is dict else row
            if not (type(values) is tuple and len(values) == self._width and are_plain(map(type, values))):
                values = bound(sql, sql_parameters(sql, row))
            if len(self._taken) == full or self._failure is not None:
                self._send()
            self._taken += values

    def flush(self) -> None:
        """Send all rows that were given so far, so that the next statement sees them. Raises Error."""
        # As in sqlite3, changes() must then count only the last row.
        last_row = self._taken[-self._width :]
        del self._taken[-self._width :]
        self._send()
        self._taken = last_row
        self._send(is_all=True)

    def _send(self, is_all: bool = False) -> None:
        """Pass the rows in `_taken` to the Bulk, which sends them when its batch is full, or at once with `is_all`."""
        if self._failure is not None:
            raise self._failure
        self._check_transaction()
        if self._bulk is None:
            return
        try:
            self._receive()
            if self._taken:
                pack = Pack(self._taken, self._width, origin=int)  # int: a row's origin is its position
                self._taken = []
                with suppress(LocalProtocolError):  # reported when the row is inserted
                    pack.encode()  # that is needed anyway, and tells the size
                self._bulk.extend(pack)
            if is_all:
                self._bulk.flush()
        except BaseException as error:
            self._failure = error
            raise


def applied_rows(error: BaseException, changed: int) -> str:
    """Describe what a call of several statements had applied when `error` stopped it, such as "3 rows changed".

    `changed` counts the rows of the earlier statements. Returns "" if nothing was applied, or if the error carries no
    outcome.
    """
    if verdict_of(error) is None:
        return ""
    parts = [f"{counted(changed, 'row')} changed"] if changed else []
    if came_after_commit(error):  # its result was not returned, so its rows are not counted
        parts.append("the rows of this statement")
    return ", and ".join(parts)


def after_changes(error: BaseException, applied: str) -> BaseException:
    """The exception of a call whose earlier part is applied. `applied` describes that part."""
    return with_other_outcome(error, lambda verdict: _partly_applied(verdict, applied))


def _partly_applied(error: Error, applied: str) -> Error:
    if isinstance(error, NotApplied):  # a program would react to NotApplied by running all rows again
        error = error.converted(PartlyDone).amended(contact=error.contact)
    if error.outcome is Outcome.UNKNOWN:  # its advice says how to find out
        return error.amended(partial=Partial(applied))
    way_on = f"{error.advice} " if isinstance(error, Refused) and error.advice else ""
    advice = f"{way_on}Repeat only the part that was not applied."
    return error.amended(Effect.APPLIED, partial=Partial(applied), advice=advice)
