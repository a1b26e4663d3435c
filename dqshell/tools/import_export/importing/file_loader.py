"""Load records into a table, batch by batch, and keep track of how far that came.

Each batch is committed by itself, unless the user has a transaction. So an import that fails has written a part of its
file, and must tell the user the value of --skip with which to resume. `dqshell import` and `.import` share this module.
They differ in how they read a file, handle bad records, and report.

A record is an item of the file, and becomes a row once it is converted. Records are read in chunks, each for one
INSERT, and in advance while the servers are busy. The rows of a chunk are its `pack`, and a batch consists of one or
more chunks. Bulk (driver/bulk/insert.py) sends the rows and counts them. A row is settled once it is known to be
committed, left out or rejected. It is doubtful if its COMMIT had no answer.

For example, if record 3 has too few fields, it never becomes a row. Then 4 settled rows are the records 1, 2, 4 and 5,
and the import resumes with `--skip 5`.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Any, NoReturn

from ....driver.bulk.batch import RejectedRow, most_rows
from ....driver.bulk.insert import MAX_BATCH_BYTES, MAX_BATCH_ROWS, Bulk
from ....driver.bulk.pack import Pack
from ....driver.bulk.self_references import SelfReference
from ....driver.sessions.large_loads import LoadStopped
from ....errors import DataError, Error, IntegrityError, Outcome
from ....errors.facts import ExitCode, Partial
from ....manual import man_command
from ....output.console import Console
from ....output.progress_line import ProgressLine
from ....shell_command import shell_command
from ....system.decoding import WrongEncoding
from ....wording import counted, plural
from .batch_sizes import BatchSizes
from .delimited_records import Misquoted
from .file_records import Record
from .import_source import ImportSource, encoding_advice
from .row_maker import Chunk, NoNumber, RowMaker
from .target_table import TargetTable, has_orphan, restart_warning

# Returns the next records as a chunk, given their number and whether it may wait for the file. It returns None if there
# are no more, or if it would have to wait and may not.
type Take = Callable[[int, bool], Chunk | None]

ORDER_ADVICE = (
    f"If the order of the rows is the cause, put the parent rows first, or see `{man_command('dqshell-data')}`."
)


def without_rollback[AnyError: Error](error: AnyError) -> AnyError:
    """The error for a user who has no transaction. If one was lost, it was the import's own, and has ended."""
    return error.amended(advice="Run the import again.") if error.asks_for_rollback else error


class FileLoader:
    """The loading of one file.

    --skip counts records, but Bulk counts rows, and never sees a record that could not be converted to one. `done`
    translates between the two. Such a record is reported only when all rows before it are settled, because until then,
    a resumed import would come to it again.

    `reject` is called for each bad record, in order. Without it, the first one is an error.
    """

    def __init__(self, table: TargetTable, skipped: int, reject: Callable[[RejectedRow], object] | None) -> None:
        self._table = table
        self.skipped = skipped  # records before the first row: left out, or used as names of columns
        self.read = 0  # records so far
        self._last: Chunk | None = None  # with the last of them
        self.bulk: Bulk | None = None
        self.missing_options: Sequence[str] = ()  # what a resumed import needs in addition, apart from --skip
        self.updates = False  # whether a record that is not new changes its row
        self._reject = reject
        self._bad: list[int] = []  # the numbers of the records that could not be converted to rows, counted from 1
        # Rejected records, each with the number of rows that must be settled before it is reported.
        self._waiting: deque[tuple[int, RejectedRow]] = deque()
        self._has_read_all = False
        self._references: Sequence[SelfReference] = ()  # the table's foreign keys to itself

    def create_table(self, statement: str) -> None:
        """Create a table whose columns are named by the first record. Raises Error with advice for resuming.

        The next run must also skip that record if the table exists, because it no longer names columns.
        """
        try:
            self._table.session.run(statement)
        except Error as error:
            table = self._table.shown
            advice = f"run the import with {self._skipping(self.skipped + 1)}"
            if error.outcome is Outcome.APPLIED:  # an interrupt came after the statement
                created = Partial(done=f"the table {table} was created")
                raise error.amended(reason="interrupted", partial=created, advice=f"To resume, {advice}.") from None
            if error.outcome is Outcome.UNKNOWN:
                in_doubt = Partial(done="", unknown=f"the creation of the table {table}")
                advice += (
                    f" if the table {table} exists (that skips the header), or with `--skip {self.skipped}` if it "
                    "does not"
                )
                raise error.amended(partial=in_doubt, advice=f"{error.advice} Then {advice}.") from None
            raise
        self.skipped += 1

    def run(
        self, rows: RowMaker, source: ImportSource, console: Console, batch: int | None = None, **bulk_options: Any
    ) -> None:
        """Load all records.

        Raises Error; `bulk` says how far the load came, and `done` where to resume.

        `batch` is the user's limit for the rows of a batch.
        """
        table = self._table
        sizes = BatchSizes(table, batch, self.updates)
        batch = batch or MAX_BATCH_ROWS
        # With --on-conflict, a trigger does the work for each row, so the statements stay small.
        chunk_size = most_rows(rows.width) if bulk_options.get("merge") else table.rows_in_statement(rows.width)
        chunks = ReadAhead(rows.take, chunk_size, batch, source)
        self._references = table.self_references(rows.names)
        bulk_options |= {"references": self._references, "has_orphan": partial(has_orphan, table, rows.names)}
        bulk = Bulk(table.session, table.sql, rows=batch, reject=self._reject, meanwhile=chunks.read_on, **bulk_options)
        bulk.check()
        warning = restart_warning(table)
        self.bulk = bulk
        progress = ProgressLine(console, source.name.rpartition("/")[2], "rows", source.total)
        self.read = self.skipped
        try:
            with table.session.load.running(source.total - source.offset):
                for chunk in chunks:
                    sizes.adjust(self.bulk, chunk.count)
                    if chunk.pack is None:
                        self._add_one_by_one(map(chunk.record, range(chunk.count)), rows, bulk)
                    else:
                        self.read += chunk.count
                        bulk.extend(chunk.pack)
                    self._last = chunk
                    self.settle()
                    progress.update(chunk.end, self.read - self.skipped)
                self._has_read_all = True
                self.bulk.flush()
        finally:
            progress.finish()
            if warning and (self.imported or self.bulk.doubtful):
                console.warning(warning)

    def _row(self, record: Record, rows: RowMaker) -> Pack | DataError:
        """Return a Pack with the one row for a record, or the error that makes the record bad."""
        try:
            return rows.pack_records([record])
        except NoNumber as error:
            if error.column.own_texts is not None:
                return error
            error.column.own_texts = self._table.texts_in(error.column.name)
            return self._row(record, rows)
        except DataError as error:
            return error

    def _add_one_by_one(self, records: Iterable[Record], rows: RowMaker, bulk: Bulk) -> None:
        """Add records of which some are bad.

        A lookalike is a second value that a field may stand for, such as the number 1 for the text '1' (see
        lookalikes.py). `bulk.add` takes only plain values, so a row with lookalikes is passed on as its Pack.
        """
        for record in records:
            row = self._row(record, rows)
            self.read += 1
            if isinstance(row, DataError):
                if self._reject is None:
                    self._stop_at(RejectedRow(record, (), row), bulk)
                rows_before = self.read - 1 - self.skipped - len(self._bad)
                # Queue its report before it counts as done, because reporting it twice is better than never.
                self._waiting.append((rows_before, RejectedRow(record, (), row)))
                self._bad.append(self.read)
                if len(self._waiting) >= MAX_BATCH_ROWS:
                    bulk.flush()  # settles the rows that these reports wait for, so that they do not pile up
                self.settle()
            elif row.lookalikes:
                bulk.extend(row)
            else:
                bulk.add(row.values, record)

    def _stop_at(self, bad: RejectedRow, bulk: Bulk) -> NoReturn:
        """Commit the rows before a record that is no row, and raise its error.

        `bulk.stopped_at` is set to the bad record. The rows before it may fail, too, because one of them refers to a
        row that comes later. Then `bulk.fell_short` is set, which says that good rows before the bad record were not
        applied.
        """
        try:
            bulk.flush()
        except IntegrityError as error:
            # A row whose parent may come after the bad record is not to blame, so that record is reported instead.
            if not self.may_be_out_of_order(error):
                raise
            bulk.fell_short = True
        bulk.stopped_at = bad
        raise bad.error

    def may_be_out_of_order(self, error: Error) -> bool:
        """Whether a row may have failed only because it refers to one that comes later in the file."""
        return bool(self._references) and error.reason.startswith("FOREIGN KEY")

    def settle(self) -> None:
        """Report each queued bad record once all rows before it are settled or doubtful.

        From then on, a resumed import may skip that record, and would not report it.
        """
        assert self.bulk is not None
        while self._reject and self._waiting and self._waiting[0][0] <= self.bulk.settled + self.bulk.doubtful:
            self._reject(self._waiting[0][1])
            self._waiting.popleft()  # only after the report, so that an interrupt cannot lose it

    @property
    def last_line(self) -> int:
        """The line in which the last record so far begins, or 0."""
        return self._last.record(self._last.count - 1)[0] if self._last else 0

    @property
    def imported(self) -> int:
        """How many records have certainly become a row, or have updated one."""
        assert self.bulk is not None
        # `applied` counts the inserted rows, and `not_new` the records whose row existed, with --on-conflict.
        return self.bulk.applied + (self.bulk.not_new if self.updates else 0)

    @property
    def is_complete(self) -> bool:
        """Whether the whole file was read and all its records are done, so that an interrupt has nothing to stop."""
        return self._has_read_all and self.bulk is not None and self.done(self.bulk.settled) == self.read

    def done(self, settled: int) -> int:
        """How many records the next run can skip after this many settled rows."""
        # Walk from one bad record to the next, and use up the settled rows that lie between them.
        position = self.skipped
        for bad in self._bad:
            rows = bad - position - 1
            if rows > settled:
                break
            settled -= rows
            position = bad
        return position + settled

    def with_progress[AnyError: Error](self, error: AnyError) -> AnyError:
        """A copy of the error that says how far the loading came, and how to resume it."""
        applied = settled = doubtful = 0
        if self.bulk is not None:
            applied, settled, doubtful = self.imported, self.bulk.settled, self.bulk.doubtful
        advice = self._how_to_resume(error, settled, doubtful)
        if isinstance(error, WrongEncoding):  # in a pipe. It is too late to call this bad usage
            error = error.amended(exit_code=ExitCode.FAILED)
            advice = f"{encoding_advice(error)} {advice}".rstrip()
        imported = f"{counted(applied, 'row')} {plural(applied, 'was', 'were')} imported into {self._table.shown}"
        # Records that were skipped count as progress, too: the first one may have created the table.
        if self.done(settled) + doubtful == 0:
            return error.amended(detail=imported, advice=advice, stays=False)  # no part of the work remains
        unknown = ""
        if error.outcome is Outcome.UNKNOWN:
            unknown = f"the next {counted(doubtful, 'row')}"
        return error.amended(partial=Partial(imported, unknown), advice=advice)

    def _how_to_resume(self, error: Error, settled: int, doubtful: int) -> str:
        """The advice for resuming. If a bad record has stopped the load, it begins with what to do about that record.

        LoadStopped means that dqshell itself has stopped a large load (see driver/sessions/large_loads.py).

        The advice also offers to skip the bad record, except in two cases. If good rows before it were not applied
        (`bulk.fell_short`), `done + 1` would skip a good record instead. And if the record spans lines, a stray quote
        may have merged good records into it.
        """
        done = self.done(settled)
        advice = without_rollback(error).advice
        if error.outcome is Outcome.UNKNOWN:
            advice += (
                f" Then run the import with {self._skipping(self.done(settled + doubtful))} if those rows were "
                f"imported, or with {self._skipping(done)} if they were not."
            )
        elif isinstance(error, LoadStopped):
            advice += f" To resume, run the import with {self._skipping(done)}."
        elif done or self.missing_options:
            when = " when the cluster has a leader again" if error.exit_code is ExitCode.NO_LEADER else ""
            advice = f"To resume{when}, run the import with {self._skipping(done)}."
        if self.bulk is not None and self.bulk.stopped_at is not None:
            line = self.bulk.stopped_at.line
            first_step = f"Correct line {line} of the file{'' if advice else ', and run the import again'}. "
            if self.may_be_out_of_order(error):
                first_step = (
                    f"A foreign key in line {line} refers to a parent row that is missing, or that comes in a later "
                    f"batch. {ORDER_ADVICE} "
                )
            advice = f"{first_step}{advice}".rstrip()
            if not (self.bulk.fell_short or _may_span_lines(self.bulk.stopped_at.origin)):
                unit = "" if done + 1 == line else " (--skip counts records, not lines)"
                advice += f" To leave out line {line} instead, use {self._skipping(done + 1)}{unit}."
        return advice.lstrip()

    def _skipping(self, records: int) -> str:
        """The options with which an import into the existing table goes on after so many records."""
        return f"`{shell_command(*self.missing_options, '--skip', str(records))}`"


def _may_span_lines(record: Record) -> bool:
    """Whether a record has a line break in its text or in one of its fields."""
    content = record[1].text if isinstance(record[1], Misquoted) else record[1]
    texts = content if isinstance(content, list) else [content]
    return any(isinstance(text, str) and ("\n" in text or "\r" in text) for text in texts)


class ReadAhead:
    """Yields all records in chunks, and can read some in advance while the servers work.

    A chunk has `chunk_size` records, unless they are large or unusual, or it is the last one of a batch.
    """

    def __init__(self, take: Take, chunk_size: int, batch: int, source: ImportSource) -> None:
        self._take = take
        self._usual_count = min(chunk_size, batch)  # records in a chunk
        self._next_count = self._usual_count  # records in the next one
        self._batch = batch  # records in a batch
        self._left = batch  # records that the present batch still lacks
        self._source = source
        self._waiting: deque[Chunk] = deque()  # read in advance
        self._ahead = 0  # the number of records in them
        self._taken = 0  # bytes of the file up to the end of the last chunk that was yielded
        self._read = 0  # the same for the last chunk that was read
        self._error: Exception | None = None  # from reading ahead; raised once the waiting chunks have been yielded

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
            self._taken = chunk.end
            yield chunk

    def read_on(self) -> bool:
        """Read one more chunk, unless the batch is complete. Returns whether there may be more.

        Never waits, and never raises: errors are raised when their record is reached.
        """
        has_enough = self._ahead >= min(self._batch, MAX_BATCH_ROWS) or self._read - self._taken > MAX_BATCH_BYTES
        if self._error is not None or has_enough:
            return False
        self._source.is_ahead = True
        try:
            chunk = self._next(may_wait=self._source.total > 0)  # only a pipe, whose size is unknown, can stall
        except Exception as error:
            self._error = error
            return False
        finally:
            self._source.is_ahead = False
        if chunk is None:
            return False
        self._waiting.append(chunk)
        self._ahead += chunk.count
        return True

    def _next(self, may_wait: bool) -> Chunk | None:
        chunk = self._take(min(self._next_count, self._left), may_wait)
        if chunk is not None:
            self._left -= chunk.count
            if self._left == 0:
                self._left = self._batch
            chunk.end = self._source.offset
            # After a chunk of large records, take them singly, so that a statement stays small.
            self._next_count = self._usual_count if chunk.end - self._read < MAX_BATCH_BYTES else 1
            self._read = chunk.end
        return chunk
