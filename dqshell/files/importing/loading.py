"""Load records into a table, batch by batch, and keep track of how far that came.

`dqshell import` and `.import` share this. They differ in how they read a file, handle bad records, and report. Records
are read in advance while the servers are busy.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Any, TypeVar

from ...driver import Value
from ...driver.bulk.batch import MAX_PARAMS, Rejected, most_rows
from ...driver.bulk.insert import ROWS, SIZE, Bulk
from ...driver.sessions.schema_changes import change_schema
from ...errors import DataError, Error, LocalProtocolError, Outcome, Partial
from ...output.console import Console
from ...output.progress import ProgressLine
from ...sqltext.quoting import fold, quoted
from ...wording import counted
from .json_records import UnknownKeys
from .records import Record
from .rows import Chunk, RowMaker
from .source import ImportSource
from .stray_records import StrayRecords
from .table import TargetTable

AnyError = TypeVar("AnyError", bound=Error)

# Takes a number of records, and returns them as a chunk. None: there are no more, or we would have to wait, unless
# it `may_wait`.
Take = Callable[[int, bool], Chunk | None]

Widen = Callable[[Sequence[str]], None]  # adds columns with these names


class Loading:
    """The loading of one file.

    --skip counts records, but Bulk counts rows, and never sees a record that could not be converted to one. `done`
    translates between the two. Such a record is reported only when all rows before it are settled, because until then,
    a resumed import would come to it again.

    skipped    records before the first row: left out, or used as names of columns
    reject     called for each bad record, in order; without it, the first one is an error
    read       number of records so far
    last_line  line of the last one
    added      called for each column that is added for a new key of JSON; without it, such a key makes a bad record
    """

    def __init__(self, table: TargetTable, skipped: int, reject: Callable[[Rejected], object] | None) -> None:
        self._table = table
        self.skipped = skipped
        self.read = 0
        self.last_line = 0
        self.stray_records = StrayRecords()
        self.bulk: Bulk | None = None
        self.added: Callable[[str], object] | None = None
        self._reject = reject
        self._bad: list[int] = []  # numbers of records that were not rows
        # Rejected records, each with the number of rows that must be settled before it is reported.
        self._waiting: deque[tuple[int, Rejected]] = deque()
        self._has_read_all = False

    def create_table(self, statement: str) -> None:
        """Create a table whose columns are named by the first record. Raises Error with advice for resuming.

        The next run must also skip that record if the table exists, because it no longer names columns.
        """
        try:
            self._table.session.run(statement)
        except Error as error:
            table = self._table.name
            advice = f"run the import with --skip {self.skipped + 1}"
            if error.outcome is Outcome.APPLIED:  # an interrupt came after the statement
                created = Partial(done=f"the table {table} was created")
                raise error.amended(reason="interrupted", partial=created, advice=f"To resume, {advice}.") from None
            if error.outcome is Outcome.UNKNOWN:
                in_doubt = Partial(done="", unknown=f"the creation of the table {table}")
                advice += f" if there is a table {table}, with --skip {self.skipped} if not"
                raise error.amended(partial=in_doubt, advice=f"{error.advice} Then {advice}.") from None
            raise
        self.skipped += 1

    def run(self, rows: RowMaker, source: ImportSource, console: Console, batch: int = ROWS, **more: Any) -> None:
        """Load everything. `more`: arguments of Bulk.

        Raises Error; `bulk` says how far the load came, and `done` where to resume.
        """
        table = self._table
        chunks = Ahead(rows.take, most_rows(rows.width), batch, source)
        make = partial(
            Bulk, table.session, table.sql, rows=batch, reject=self._reject, meanwhile=chunks.read_on, **more
        )
        bulk = make()
        bulk.check()
        self.bulk = bulk
        columns = list(more.get("columns", ()))

        def widen(names: Sequence[str]) -> None:
            self._add_columns(names, rows)
            columns.extend(map(quoted, names))
            chunks.limit(most_rows(rows.width))
            self._go_on_with(make(columns=columns))

        progress = ProgressLine(console, source.name.rpartition("/")[2], "rows", source.total)
        self.read = self.skipped
        try:
            for chunk in chunks:
                self.stray_records.see(chunk)
                if chunk.pack is None or chunk.pack.width != rows.width:  # it was read before a column was added
                    self._add_one_by_one(map(chunk.record, range(chunk.count)), rows, widen)
                else:
                    self.read += chunk.count
                    self.last_line = chunk.record(chunk.count - 1)[0]
                    self.bulk.extend(chunk.pack)
                self.settle()
                progress.update(chunk.size, self.read - self.skipped)
            self._has_read_all = True
            self.bulk.flush()
        finally:
            progress.finish()

    def _add_columns(self, names: Sequence[str], rows: RowMaker) -> None:
        assert self.bulk is not None
        assert self.added is not None
        self.bulk.flush()
        for name in names:
            change_schema(self._table.session, f"ALTER TABLE {self._table.sql} ADD COLUMN {quoted(name)}")
            rows.add_column(name)
            self.added(name)

    def _go_on_with(self, bulk: Bulk) -> None:
        """Replace the Bulk by one for more columns, and keep its counters."""
        assert self.bulk is not None
        bulk.applied, bulk.settled = self.bulk.applied, self.bulk.settled
        self.bulk = bulk

    def _row(self, record: Record, rows: RowMaker, widen: Widen) -> Sequence[Value] | DataError:
        """The row for a record, or why it is bad. Raises Error if a column cannot be added."""
        while True:
            try:
                return rows.row(record)
            except UnknownKeys as error:
                names = list({fold(key): key or "?" for key in error.keys}.values())
                if self.added is None or rows.width + len(names) > MAX_PARAMS or "\0" in "".join(names):
                    return error
            except DataError as error:
                return error
            widen(names)

    def _add_one_by_one(self, records: Iterable[Record], rows: RowMaker, widen: Widen) -> None:
        """Add records of which some are bad, or need more columns."""
        for record in records:
            row = self._row(record, rows, widen)
            bulk = self.bulk  # adding a column has replaced it
            assert bulk is not None
            self.read += 1
            self.last_line = record[0]
            if isinstance(row, DataError):
                if self._reject is None:
                    bulk.flush()
                    bulk.stopped_at = Rejected(record, (), row)
                    raise row
                rows_before = self.read - 1 - self.skipped - len(self._bad)
                # Before the next step, because reporting it twice is better than never.
                self._waiting.append((rows_before, Rejected(record, (), row)))
                self._bad.append(self.read)
                if len(self._waiting) >= ROWS:
                    bulk.flush()
                self.settle()
            else:
                bulk.add(row, record)

    def settle(self) -> None:
        """Report bad records that the next run may skip."""
        assert self.bulk is not None
        while self._reject and self._waiting and self._waiting[0][0] <= self.bulk.settled + self.bulk.doubtful:
            self._reject(self._waiting[0][1])
            self._waiting.popleft()  # only now, for the same reason

    @property
    def is_complete(self) -> bool:
        """Whether an interrupt now would be too late."""
        return self._has_read_all and self.bulk is not None and self.done(self.bulk.settled) == self.read

    def done(self, settled: int) -> int:
        """How many records the next run can skip after this many settled rows."""
        place = self.skipped
        for bad in self._bad:
            rows = bad - place - 1
            if rows > settled:
                break
            settled -= rows
            place = bad
        return place + settled

    def with_progress(self, error: AnyError) -> AnyError:
        """A copy of the error that says how far the loading came, and how to resume it."""
        applied = settled = doubtful = 0
        if self.bulk is not None:
            applied, settled, doubtful = self.bulk.applied, self.bulk.settled, self.bulk.doubtful
        advice = self._how_to_resume(error, settled, doubtful)
        imported = f"{counted(applied, 'row')} certainly imported into {self._table.name}"
        # Records that were skipped count as progress, too: the first one may have created the table.
        if self.done(settled) + doubtful == 0:
            return error.amended(detail=imported, advice=advice, stays=False)
        unknown = ""
        if error.outcome is Outcome.UNKNOWN:
            unknown = f"the next {counted(doubtful, 'row')}"
        return error.amended(partial=Partial(imported, unknown), advice=advice)

    def _how_to_resume(self, error: Error, settled: int, doubtful: int) -> str:
        done = self.done(settled)
        advice = error.advice
        if error.outcome is Outcome.UNKNOWN:
            advice += (
                f" Then run the import with --skip {self.done(settled + doubtful)} if those rows were imported, with "
                f"--skip {done} if not."
            )
        elif done:
            advice = f"To resume, run the import with --skip {done}."
        if self.bulk is not None and self.bulk.stopped_at is not None:
            advice += f" To also skip line {self.bulk.stopped_at.line}: --skip {done + 1}."
        return advice.lstrip()


class Ahead:
    """Yields all records in chunks. `some`: the number of records in a chunk, unless they are large, or the chunk ends
    a `batch`."""

    def __init__(self, take: Take, some: int, batch: int, source: ImportSource) -> None:
        self._take = take
        self._some = self._number = min(some, batch)
        self._batch = self._left = batch  # records in a batch, and those still missing
        self._source = source
        self._waiting: deque[Chunk] = deque()
        self._ahead = 0  # number of waiting records
        self._taken = self._read = 0  # bytes in the chunks that were taken, and that were read
        self._error: Exception | None = None

    def __iter__(self) -> Iterator[Chunk]:
        while True:
            if self._waiting:
                chunk = self._waiting.popleft()
                self._ahead -= chunk.count
            elif self._error is not None:
                raise self._error
            elif (following := self._next(may_wait=True)) is not None:
                chunk = following
            else:
                return
            self._taken = chunk.size
            yield chunk

    def limit(self, some: int) -> None:
        """Take at most so many records in each further chunk."""
        self._some = min(self._some, some)
        self._number = min(self._number, some)

    def read_on(self) -> bool:
        """Read one more chunk, unless the batch is complete. Returns whether there may be more.

        Never waits, and never raises: errors are raised when their record is reached.
        """
        if self._error is not None or self._ahead >= min(self._batch, ROWS) or self._read - self._taken > SIZE:
            return False
        self._source.is_ahead = True
        try:
            chunk = self._next(may_wait=self._source.total > 0)
        except Exception as error:
            self._error = error
            return False
        finally:
            self._source.is_ahead = False
        if chunk is None:
            return False
        if chunk.pack is not None:
            try:
                chunk.pack.encode()
            except LocalProtocolError:  # it is raised again when the pack is sent
                pass
        self._waiting.append(chunk)
        self._ahead += chunk.count
        return True

    def _next(self, may_wait: bool) -> Chunk | None:
        chunk = self._take(min(self._number, self._left), may_wait)
        if chunk is not None:
            self._left = self._left - chunk.count or self._batch
            chunk.size = self._source.size
            # After a chunk of large records, take them singly, so that a statement stays small.
            self._number = self._some if chunk.size - self._read < SIZE else 1
            self._read = chunk.size
        return chunk
