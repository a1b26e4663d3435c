"""Insert many rows into one table, each exactly once.

Rows are bound to a prepared INSERT, as many as 255 parameters allow. A batch is sent only when it is complete, so other
writers wait no longer than necessary. It is kept until its COMMIT is confirmed. If the leadership moves before that,
the batch is sent again to the next leader.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, groupby
from typing import Any, Protocol

from ...errors import (
    Abandoned,
    DataError,
    Error,
    IntegrityError,
    Interrupted,
    LocalProtocolError,
    Outcome,
    OutcomeUnknown,
    ProgrammingError,
    ReadCutOff,
    TransactionLost,
)
from ...sqltext.statement import COMMIT, Statement
from ...system.interrupts import sleep
from ...wire.values import Value
from ..node.connection import Connection
from ..node.exchange import Patience
from ..sessions.run import BulkWork
from ..sessions.session import Session
from .pack import Pack, size_of

Row = Sequence[Value]


class Marker(Protocol):
    """Commits with a batch, and can tell afterwards whether the batch was applied."""

    def advance(self) -> None:
        """Called inside the transaction, before its COMMIT."""

    def was_applied(self) -> bool:
        """Whether the transaction was applied, if its COMMIT had no answer. If not, it never will be."""


MAX_PARAMS = 255  # all servers count up to here correctly
ROWS, SIZE = 10_000, 1 << 20  # limits of a batch, far below the size at which old servers lose the leadership
CAREFUL_ROWS = 500  # limit of a batch with bad rows, which may be tried one by one while other writers wait

_ATTEMPTS = 6  # for one batch, if the leadership keeps moving
_DEATHS = 2  # connections that may die during one batch, because the batch may have crashed the server

# Errors that concern one row only.
_ROW_ERRORS = (ProgrammingError, IntegrityError, DataError, LocalProtocolError)

_ROWS_YIELDED = 100

_SAVEPOINT = "dqshell_row"


def most_rows(width: int) -> int:
    """How many rows of `width` values fit into one statement."""
    return max(MAX_PARAMS // width, 1)


@dataclass(eq=False)
class Rejected:
    """A row that could not be inserted: its origin as given to `Bulk.add`, its values, and the reason."""

    origin: Any
    row: Row
    error: Error

    @property
    def line(self) -> int:
        """Its line, if it comes from a file."""
        return self.origin[0]  # type: ignore[no-any-return]


class Bulk:
    """Inserts rows into one table. Call `add` for each row and `flush` at the end; rows are applied only when flushed.

    `table` and `columns` are SQL, quoted if necessary. Without `columns`, each row has `width` values, one for each
    column. `around`: the SQL before and after the rows, instead of `table` and `columns`.

    `rows` and `size` (in bytes) limit a batch. A batch with bad rows is applied in several transactions. `reject` is
    called for each row that cannot be inserted, after its transaction is applied. Without `reject`, the first such row
    raises an error: the rows before it are applied, the rows after it are not. `marker` finds out whether a COMMIT
    without an answer was applied; without it, a missing answer is an error.

    Counters:

        applied     rows that are certainly in the table, or went through the view if it `is_view`
        settled     applied rows, rejected rows, and rows ignored by a conflict clause or a trigger
        pending     rows that wait to be sent
        doubtful    rows after the settled ones whose COMMIT had no answer
        stopped_at  the bad row that raised the error

    While the server works, the next rows are encoded and `meanwhile` is called. It may do a little other work, must not
    raise or wait, and returns whether more work is left.

    If a transaction is open, the rows become part of it, and the caller commits it. `careless`: the caller gives up the
    whole transaction if a row fails, so no savepoints are needed, which saves time.
    """

    def __init__(
        self,
        session: Session,
        table: str = "",
        *,
        columns: Sequence[str] = (),
        width: int = 0,
        around: tuple[str, str] | None = None,
        rows: int = ROWS,
        size: int = SIZE,
        reject: Callable[[Rejected], object] | None = None,
        marker: Marker | None = None,
        careless: bool = False,
        is_view: bool = False,
        meanwhile: Callable[[], bool] | None = None,
    ) -> None:
        self.applied = self.settled = self.pending = self.doubtful = 0
        self.stopped_at: Rejected | None = None
        self._table = table
        self._careless = careless
        self._is_view = is_view
        self._session = session
        around = around or (f"INSERT INTO {table}{'(' + ','.join(columns) + ')' if columns else ''} VALUES", "")
        self._insert = _Insert(session, around, len(columns) or width, meanwhile)
        self._meanwhile = meanwhile
        self._most_rows = max(rows, 1)
        self._most_bytes = size
        self._reject = reject
        self._marker = marker
        self._packs: list[Pack] = []
        self._rows: list[Row] = []  # that are not in a pack yet
        self._origins: list[object] = []
        self._size = 0  # of the pending rows, in bytes

    def check(self) -> None:
        """Compile the statement without running it, to find errors that affect all rows. Raises Error."""
        sql, params = f"EXPLAIN {self._insert.sql(1)}", [None] * self._insert.width
        for _ in range(_ATTEMPTS):
            try:
                for _ in self._session.run(sql, params).pages:
                    pass
                return
            except ReadCutOff:  # EXPLAIN runs nothing, so it was not the cause
                pass
            except ProgrammingError as error:
                if error.code != _ROWS_YIELDED:  # 1.18.1 answers every EXPLAIN of a write like this, after compiling it
                    raise
                return

    def add(self, row: Row, origin: object = None) -> None:
        """Add a row. Raises as `flush` does if this completes a batch."""
        self._rows.append(row)
        self._origins.append(origin)
        self.pending += 1
        self._size += size_of(row)
        if len(self._rows) == self._insert.most:
            self._pack()
        self._flush_if_full()

    def extend(self, pack: Pack) -> None:
        """Add a pack of rows, at most as many as fit into one statement. Raises as `add` does."""
        if self.pending + pack.count > self._most_rows:
            self.flush()
        self._pack()
        self._packs.append(pack)
        self.pending += pack.count
        self._size += pack.size
        self._flush_if_full()

    def _pack(self) -> None:
        if self._rows:
            values = list(chain.from_iterable(self._rows))
            self._packs.append(Pack(values, self._insert.width, self._origins.__getitem__))
            self._rows, self._origins = [], []

    def _flush_if_full(self) -> None:
        if self.pending >= self._most_rows or self._size >= self._most_bytes:
            self.flush()

    def flush(self) -> None:
        """Send and commit all pending rows. Raises Error; `applied` says how many rows were applied."""
        self._pack()
        packs, self._packs = self._packs, []
        self.pending = self._size = 0
        if not packs:
            return
        is_part_of_more = self._session.transaction.is_open
        if is_part_of_more:
            batch = self._batch(packs)
            try:
                batch.insert(careful=not self._careless)
            except _BadRow as bad:
                if not self._session.transaction.is_open:
                    bad.error.message += "; this ended the transaction, and all of it was rolled back"
                raise bad.error from None
            self._account_for(batch)
            return
        try:
            self._commit(packs)
        except _BadRow:
            few = max(CAREFUL_ROWS // self._insert.most, 1)
            for begin in range(0, len(packs), few):
                self._commit(packs[begin : begin + few], careful=True)

    def _batch(self, packs: Sequence[Pack]) -> _Batch:
        return _Batch(self._insert, packs, stops=self._reject is None)

    def _commit(self, packs: Sequence[Pack], careful: bool = False) -> None:
        """Commit these packs in one transaction: all rows, or with `careful` all except the bad ones. Raises Error,
        _BadRow."""
        batch = self._batch(packs)
        try:
            self._apply(batch, careful)
        except OutcomeUnknown:
            self.doubtful = self._settled_rows(batch)
            if self._reject is not None:  # a row is better reported twice than never
                for rejected in batch.rejected():
                    self._reject(rejected)
            raise
        except Interrupted as error:
            if error.outcome is not Outcome.APPLIED:
                raise
            self._account_for(batch)
            raise _only_interrupted(error) from None
        except _BadRow as bad:
            if not careful:
                raise
            self._commit_halves(packs, bad.error)

    def _commit_halves(self, packs: Sequence[Pack], error: Error) -> None:
        """Find the bad rows by halves if they end the transaction, or fail its COMMIT, as deferred foreign keys do."""
        if len(packs) > 1:
            middle = len(packs) // 2
            halves = packs[:middle], packs[middle:]
        elif packs[0].count > 1:
            middle = packs[0].count // 2
            halves = [packs[0].part(0, middle)], [packs[0].part(middle, packs[0].count - middle)]
        else:
            batch = self._batch(packs)
            batch.bad[0, 0] = error
            self._account_for(batch)
            return
        for half in halves:
            self._commit(half, careful=True)

    def _settled_rows(self, batch: _Batch) -> int:
        return batch.sent + (0 if self._reject is None else len(batch.bad))

    def _account_for(self, batch: _Batch) -> None:
        """Count the rows of an applied batch, and report the bad ones. Raises the first error if the import stops
        there."""
        self.applied += batch.sent if self._is_view else batch.inserted
        self.settled += self._settled_rows(batch)
        for rejected in batch.rejected():
            if self._reject is None:
                self.stopped_at = rejected
                raise rejected.error
            self._reject(rejected)

    def _apply(self, batch: _Batch, careful: bool) -> None:
        """Try until the batch is applied and counted, or cannot be."""
        attempts = deaths = 0
        while True:
            try:
                return self._attempt(batch, careful)
            except TransactionLost as error:
                attempts += 1
                deaths += error.code is None
                if attempts == _ATTEMPTS or deaths == _DEATHS:
                    raise
                sleep(0.02 * attempts)

    def _attempt(self, batch: _Batch, careful: bool) -> None:
        session = self._session
        try:
            session.run("BEGIN IMMEDIATE")
            batch.insert(careful)
            if self._marker is not None:
                self._marker.advance()
            if batch.sent:
                if self._table and not careful:
                    session.transaction.only_adds_to = self._table
                try:
                    session.run(COMMIT, meanwhile=self._meanwhile)
                except IntegrityError as error:
                    raise _BadRow(error) from None
            self._account_for(batch)
        except OutcomeUnknown as error:
            if self._marker is None or isinstance(error, Abandoned):  # after an interrupt, do not wait again
                raise
            if not self._marker.was_applied():
                raise TransactionLost(error.message, code=error.code, node=error.node) from None
            self._account_for(batch)
        finally:
            if session.transaction.is_open or session.transaction.is_lost:
                _roll_back(session)


class _BadRow(Exception):
    """A row cannot be inserted, and the transaction is not applied."""

    def __init__(self, error: Error) -> None:
        self.error = error


class _Insert(BulkWork):
    """The INSERT statement for any number of rows, up to `most`."""

    def __init__(
        self, session: Session, around: tuple[str, str], width: int, meanwhile: Callable[[], bool] | None
    ) -> None:
        self.session = session
        self._meanwhile = meanwhile
        self._coming: deque[Pack] = deque()  # to be encoded
        self._left: deque[Pack] = deque()  # to be sent with the running statement; all have the same size
        self.width = width
        self.most = most_rows(width)
        self._usual = {rows for half in range(8) for rows in (self.most >> half, -(-self.most >> half))}
        self._before, self._behind = around
        self._row = "(" + ",".join("?" * width) + ")"
        self.is_bad = False  # whether many of the last rows were bad, so that searching by halves takes longer
        self.changed = 0  # rows changed by the last run
        self._statements: dict[int, Statement] = {}

    def sql(self, rows: int) -> str:
        """The statement for this many rows."""
        return self._before + ",".join([self._row] * rows) + self._behind

    def run(self, packs: Sequence[Pack]) -> None:
        """Insert these rows."""
        self._coming = deque(pack for pack in packs if not pack.is_encoded)
        self.changed = 0
        for count, some in groupby(packs, lambda pack: pack.count):
            if count not in self._statements:
                self._statements[count] = Statement(self.sql(count))
            self._left = deque(some)
            self.session.run(self._statements[count], self)

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        """Run the statement for each pack. After Busy, the next call goes on with the pack that was refused."""
        # The last few rows of a batch can be any number, so preparing a statement for them does not pay.
        execute = connection.exec_again if self._left[0].count in self._usual else connection.exec
        while self._left:
            answer = execute(statement.sql, self._left[0].encode(), self._work_while_waiting, reply_timeout())
            self.changed += answer.rows_affected
            self._left.popleft()

    def _work_while_waiting(self) -> bool:
        while self._coming:
            pack = self._coming.popleft()
            if not pack.is_encoded:
                try:
                    pack.encode()
                except LocalProtocolError:  # reported when these rows are inserted
                    pass
                return True
        return self._meanwhile is not None and self._meanwhile()


class _Batch:
    """Rows that are committed together. `bad` has the errors of rows that cannot be inserted, by pack and position.

    `sent` counts the good rows, `inserted` those of them that are in the table afterwards. `stops`: stop at the first
    bad row.
    """

    def __init__(self, insert: _Insert, packs: Sequence[Pack], stops: bool) -> None:
        self._insert = insert
        self._packs = packs
        self._stops = stops
        self.sent = self.inserted = 0
        self.bad: dict[tuple[int, int], Error] = {}
        self._is_saved = False  # whether there is a savepoint before the current rows

    def rejected(self) -> Iterator[Rejected]:
        """The bad rows, in order."""
        for (number, place), error in sorted(self.bad.items()):
            pack = self._packs[number]
            yield Rejected(pack.origin(place), pack.row(place), error)

    def insert(self, careful: bool) -> None:
        """Insert all rows, or with `careful` all except the bad ones. Raises _BadRow."""
        self.sent = self.inserted = 0
        self.bad = {}
        self._is_saved = False
        if not careful:
            try:
                self._insert.run(self._packs)
            except _ROW_ERRORS as error:
                raise _BadRow(error) from None
            self.sent = sum([pack.count for pack in self._packs])
            self.inserted = self._insert.changed
            return
        for number, pack in enumerate(self._packs):
            before = len(self.bad)
            step = 1 if self._insert.is_bad else pack.count
            for first in range(0, pack.count, step):
                self._insert_carefully(number, first, step)
            self._insert.is_bad = len(self.bad) - before > pack.count // 4
        self._release()

    def _insert_carefully(self, number: int, first: int, count: int) -> None:
        """Insert some rows of a pack. If that fails, try each half separately."""
        if self.bad and self._stops:
            return
        error = self._attempt(self._packs[number].part(first, count))
        if error is None:
            self.sent += count
            self.inserted += self._insert.changed
        elif count == 1:
            self.bad[number, first] = error
        else:
            half = count // 2
            self._insert_carefully(number, first, half)
            self._insert_carefully(number, first + half, count - half)

    def _attempt(self, pack: Pack) -> Error | None:
        """Insert all of these rows or none, regardless of conflict clauses and triggers. Returns the error, if any."""
        session = self._insert.session
        try:
            pack.encode()
            if not self._is_saved:
                session.run(f"SAVEPOINT {_SAVEPOINT}")
                self._is_saved = True
            self._insert.run([pack])
        except _ROW_ERRORS as error:
            if not session.transaction.is_open:
                raise _BadRow(error) from None
            if self._is_saved:
                session.run(f"ROLLBACK TO {_SAVEPOINT}")
            return error.with_traceback(None)  # which would keep all these rows in memory
        self._release()
        return None

    def _release(self) -> None:
        if self._is_saved:
            self._insert.session.run(f"RELEASE {_SAVEPOINT}")
        self._is_saved = False


def _only_interrupted(error: Interrupted) -> Interrupted:
    """Make the error say nothing about a statement of our own. It stays the one that a signal handler has raised."""
    error.message, error.outcome, error.advice = "interrupted", Outcome.NOT_APPLIED, ""
    error.node = error.statement = None
    vars(error).pop("__notes__", None)
    return error


def _roll_back(session: Session) -> None:
    try:
        session.run("ROLLBACK")
    except Interrupted as error:
        if session.transaction.is_open or session.transaction.is_lost:
            _roll_back(session)
        raise _only_interrupted(error) from None  # the batch is not applied, whether or not the ROLLBACK worked
    except Error:
        pass  # it ended with the connection
