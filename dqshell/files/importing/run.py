"""Import a file into a table for `dqshell import`, batch by batch, even if the leader changes."""

from __future__ import annotations

import gc
import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from copy import copy
from itertools import islice
from json import dumps

from ...driver import Session
from ...driver.bulk.batch import Rejected
from ...driver.bulk.insert import ROWS
from ...errors import (
    Cancelled,
    DataError,
    Error,
    ExitCode,
    InterfaceError,
    Interrupted,
    LocalProtocolError,
    Outcome,
    reason_of,
)
from ...output.console import Console
from ...output.progress import ProgressLine
from ...sqltext.quoting import fold, quoted
from ...sqltext.statement import ROLLBACK
from ...wording import counted
from ..header_mark import is_headerless
from .delimited import OpenFields
from .dialect import Form
from .json_records import UnknownKeys, json_text, parse
from .loading import Loading
from .reading import form_of, open_records
from .records import Record, Records
from .rows import RowMaker
from .source import ImportSource
from .table import TargetTable, check_number, column_names, column_types, create_table, drop_if_empty

Columns = list[tuple[str, str]]  # names and declared types
Chosen = tuple[Columns | None, list[Record]]

DETECTED = "detected"
_IF_IT_IS_A_ROW = "If it is one, drop the table, and import again with --columns NAME,... If it is not, add -H."
_SHOWN = 5  # bad records that are shown if no file collects them
_SAMPLE = 1000  # objects whose keys become the first columns
_FEW = 20  # columns that are listed individually
_GARBAGE = 200_000  # objects before Python searches for reference cycles, which rows do not have


class ImportPlan:
    """What to import, and how.

    form     what is known about the file; by default, its name decides
    columns  the columns for the fields; by default, all columns
    header   the first record names them
    skip     records to skip after the header
    null     the text that means NULL
    batch    rows that are committed together
    stops    a bad record ends the import
    reject   a file for bad records; with `skip`, they are appended to it
    types    of the columns of a new table, if the file has none: text, numeric, or detected
    """

    def __init__(
        self,
        file: str,
        table: str,
        *,
        form: Form | None = None,
        columns: Sequence[str] = (),
        header: bool = False,
        skip: int = 0,
        null: str | None = None,
        batch: int = ROWS,
        stops: bool = True,
        reject: str = "",
        types: str = DETECTED,
    ) -> None:
        self.file = file
        self.table = table
        self.form = form or form_of(file)
        self.columns = list(columns)
        self.header = header
        self.skip = skip
        self.null = null
        self.form.has_nulls = null is None
        self.batch = batch
        self.stops = stops
        self.reject = reject
        self.types = types
        if not table:
            raise InterfaceError("the table has no name")
        if header and columns:
            raise InterfaceError("the header and --columns both name the columns", advice="Use one of the two.")
        if null is not None and self.form.format in ("jsonl", "json"):
            raise InterfaceError("--null is for csv and tsv, because JSON has null")
        if reject and stops:
            raise InterfaceError("--reject needs skipped records, but --on-error stop skips none")
        if os.path.exists(reject) and os.path.exists(file) and os.path.samefile(reject, file):
            raise InterfaceError("--reject would overwrite the imported file", advice="Name another one.")


class Import:
    """One run of a plan. Raises Error, which says how many rows are in the table, and how to resume."""

    def __init__(self, session: Session, console: Console, plan: ImportPlan) -> None:
        self._session = session
        self._console = console
        self._plan = plan
        self._table = TargetTable(session, plan.table)
        self._loading = Loading(self._table, plan.skip, None if plan.stops else self._reject)
        self._rows: RowMaker | None = None
        self._has_found_names = False
        self._is_ours = False  # whether this import has created the table
        self._is_part_of_more = session.transaction.is_open
        self._form = copy(plan.form)  # before anything is detected
        self._rejected = 0
        self._rejects = _Rejects(plan.reject, adds=plan.skip > 0)

    def run(self, source: ImportSource) -> ExitCode:
        """Import everything. Returns FAILED if records were rejected."""
        begun = self._console.clock()
        often = gc.get_threshold()
        gc.set_threshold(_GARBAGE)
        with self._rejects:
            try:
                self._run(source)
                self._conclude(self._console.clock() - begun)
            except (Error, Cancelled) as error:
                if not (self._loading.is_complete and isinstance(error, (Cancelled, Interrupted))):
                    raise self._with_progress(
                        Interrupted("interrupted") if isinstance(error, Cancelled) else error
                    ) from None
                self._conclude(self._console.clock() - begun)
            finally:
                gc.set_threshold(*often)
        return ExitCode.FAILED if self._rejected else ExitCode.OK

    def _conclude(self, seconds: float) -> None:
        bulk, made = self._loading.bulk, self._rows
        if bulk is None or made is None:
            self._console.notice(f"{self._plan.file} has no records: nothing was imported")
            return
        self._loading.settle()
        rows = bulk.applied
        speed = f"in {seconds:.1f} s ({rows / max(seconds, 0.001):,.0f} a second)"
        for line in self._loading.stray_records.found(made.records):
            self._console.notice(f"line {line} is unlike its neighbours: does it belong to the table?")
        rejected = f", {self._rejected:,} rejected" if self._rejected else ""
        if self._rejected > _SHOWN and not self._plan.reject:
            rejected += " (--reject FILE saves all of them, with reasons)"
        if made.odd:
            count = "1 text is" if made.odd == 1 else f"{made.odd:,} texts are"
            self._console.notice(f"{count} in a numeric column, but not a number: {made.example}")
        if made.rounded:
            self._console.notice(
                f"{made.rounded:,} integers of more than 64 bits were rounded: a TEXT column keeps them"
            )
        self._console.notice(f"{counted(rows, 'row')} imported into {self._plan.table} {speed}{rejected}")

    def _run(self, source: ImportSource) -> None:
        plan = self._plan
        known = None if self._session.is_missing() else self._table.ordinary_columns()
        names_columns = plan.header or (known is None and not plan.columns)
        if names_columns and not plan.header and is_headerless(source.path):
            raise InterfaceError(
                f"line 1 is a row: {source.name} was exported without a header",
                advice="Name the columns: --columns NAME,... Or export it again with -H.",
            )
        width = len(plan.columns) or (0 if names_columns else len(known or ()))
        names = [name for name, _ in known or ()]
        records = open_records(source, plan.form, width, names_columns, self._console.notice, names)
        records.keeps_empty = width == 1 and plan.form.format in ("csv", "tsv")  # then every line is a value
        choose = self._named_by_record if names_columns else self._unnamed
        columns, again = choose(records, known, source)
        if columns is None:
            return
        required = self._table.required if plan.form.format == "csv" and plan.null is None else ()
        rows = self._rows = RowMaker(records, columns, plan.form.format, plan.null, required, again)
        to_skip = max(plan.skip - self._has_found_names, 0)
        self._loading.skipped += rows.skip(to_skip) - plan.skip + self._has_found_names  # there may be fewer records
        selected = [quoted(name) for name, _ in columns]
        self._loading.run(rows, source, self._console, plan.batch, columns=selected, is_view=self._table.is_view)

    # The table. Each of the first two returns the names and types of the columns for the records, and records that were
    # already read but are rows. The columns are None if there is nothing to import.

    def _named_by_record(self, records: Records, known: Columns | None, source: ImportSource) -> Chosen:
        """The first record names the columns, or in JSON the first objects do."""
        first = next(records, None)
        if first is None:
            return None, []
        if self._plan.form.format in ("jsonl", "json"):
            if known is not None:
                return known, [first]
            others = iter(records) if source.total > 0 else _at_hand(records)  # do not wait for more
            sample = [first, *islice(others, _SAMPLE)]
            return self._create_for_objects(sample, source), sample
        names = _names(records.fields(first))
        while len(names) > 1 and not names[-1]:  # each line ends with a separator
            names.pop()
        if self._plan.header:
            return self._chosen(known, names, source), []
        columns = self._create(names, source, by_record=True)
        if self._plan.form.doubt:
            self._console.tell("warning", self._plan.form.doubt, shown=True)
            self._console.tell("hint", _IF_IT_IS_A_ROW, shown=True)
        return columns, []

    def _unnamed(self, records: Records, known: Columns | None, source: ImportSource) -> Chosen:
        """The plan names the columns, or there are as many as in the table. But the first record may name them, too."""
        if known is None or self._plan.columns or self._plan.form.format in ("jsonl", "json"):
            return self._chosen(known, self._plan.columns, source), []
        first = next(records, None)
        if first is None:
            return known, []
        names = [] if isinstance(first[1], OpenFields) else _names(records.fields(first))
        if not _are_columns(names, known) or is_headerless(source.path):
            return known, [first]
        self._console.notice("the first record names the columns, and is not imported (-H)")
        self._has_found_names = True  # without -H, it is one of the records to skip
        return self._chosen(known, names, source), []

    def _chosen(self, known: Columns | None, names: Sequence[str], source: ImportSource) -> Columns:
        if known is None:
            return self._create(names, source)
        check_number(len(names or known))
        if not names:
            return known
        by_name = {fold(name): (name, kind) for name, kind in known}
        missing = [name for name in names if fold(name) not in by_name]
        if missing:
            raise InterfaceError(
                f"the table {self._plan.table} has no column {', '.join(map(repr, missing))}",
                advice=f"It has {', '.join(name for name, _ in known)}.",
            )
        folded = [fold(name) for name in names]
        if twice := next((name for name in folded if folded.count(name) > 1), None):
            raise InterfaceError(f"the column {by_name[twice][0]!r} is named more than once")
        return [by_name[name] for name in folded]

    def _create(self, names: Sequence[str], source: ImportSource, by_record: bool = False) -> Columns:
        """Create the table. `by_record`: the names come from a record, which the next run must skip."""
        check_number(len(names))
        names, _ = column_names(names)
        types = self._types(len(names), source, by_record or self._plan.header)
        statement = create_table(self._table.sql, names, types)
        if by_record:
            self._loading.create_table(statement)
        else:
            self._session.run(statement)
        self._is_ours = True
        columns = f"the columns {_listed(names, types)}" if len(names) <= _FEW else f"{len(names)} columns"
        if self._plan.types == DETECTED and "TEXT" in types and not source.path:
            columns += ", all TEXT (--types)"
        self._console.notice(f"the table {self._plan.table} was created, with {columns}")
        return list(zip(names, types, strict=True))

    def _types(self, width: int, source: ImportSource, has_names: bool) -> list[str]:
        """The types of the columns of a new table."""
        if self._plan.form.format not in ("csv", "tsv"):
            return [""] * width  # without a type, numbers stay numbers
        if self._plan.types != DETECTED or not source.path:  # a pipe can be read only once
            return ["NUMERIC" if self._plan.types == "numeric" else "TEXT"] * width
        with ImportSource.open(source.path) as again:
            records = open_records(again, self._form, 0 if has_names else width, has_names, lambda _: None)
            for _ in range(self._plan.skip + has_names):
                next(records, None)
            progress = ProgressLine(self._console, f"{again.name.rpartition('/')[2]} (types)", "rows", again.total)
            try:
                return column_types(records, width, self._plan.null, lambda count: progress.update(again.size, count))
            finally:
                progress.finish()

    def _create_for_objects(self, sample: Sequence[Record], source: ImportSource) -> Columns:
        """Create the table with columns named by the first objects."""
        names: dict[str, str] = {}
        for _, content in sample:
            try:
                value = parse(content) if isinstance(content, str) else content
            except DataError:  # reported when the record is reached
                continue
            if isinstance(value, dict):
                names.update((fold(name), name) for name in value if fold(name) not in names)
            elif not names:
                raise InterfaceError(f"there is no table {self._plan.table}, and arrays do not name columns")
        if not names:
            raise InterfaceError(f"there is no table {self._plan.table}, and the first object names no columns")
        self._loading.added = lambda name: self._console.notice(f"the column {name} was added to {self._plan.table}")
        return self._create(list(names.values()), source)

    # Problems.

    def _reject(self, rejected: Rejected) -> None:
        """Handle a row that could not be inserted."""
        self._rejected += 1
        if self._rejected <= _SHOWN and not self._plan.reject:
            self._console.notice(f"line {rejected.line} is skipped: {rejected.error.message}")
        self._rejects.add(rejected)

    def _without_table(self, error: Error) -> Error:
        """Drop a table that was created in vain. The next run creates it again."""
        try:
            if self._session.transaction.is_open or self._session.transaction.is_lost:
                self._session.run(ROLLBACK)
            if drop_if_empty(self._session, self._table.sql):
                error.message += f"; nothing was imported, and the table {self._plan.table} was dropped again"
                return error
        except Error as failure:
            if failure.outcome is Outcome.UNKNOWN:
                error.message += f"; nothing was imported, and the table {self._plan.table} may still exist"
                error.advice = "If it exists, drop it. Then run the import again from the beginning."
                return error
        self._loading.tell(error)
        return error

    def _with_progress(self, error: Error) -> Error:
        """Add to the error how far the import came."""
        bulk = self._loading.bulk
        if bulk is not None:
            with suppress(Error):  # there may be a transaction already
                self._loading.settle()
            if type(error) is Interrupted:  # the number of rows already says what it meant for the batch
                error = Interrupted("interrupted")
            if isinstance(error, LocalProtocolError):  # the problem is in the file, not in the command
                error = DataError(error.message, statement=error.statement)
            if bulk.stopped_at is not None:
                error.message = f"line {bulk.stopped_at.line}: {error.message}"
        if self._is_part_of_more:
            if bulk is not None and self._session.transaction.is_open:
                error.message += f"; the {bulk.applied:,} rows before it belong to the open transaction"
            return error
        if self._is_ours and (bulk is None or not bulk.applied) and error.outcome is not Outcome.UNKNOWN:
            return self._without_table(error)
        if bulk is not None:
            self._loading.tell(error)
        if isinstance(error, UnknownKeys) and not (self._plan.columns or self._table.is_view):
            adding = "; ".join(f"ALTER TABLE {self._table.sql} ADD COLUMN {quoted(key)}" for key in error.keys)
            error.advice = f"{error.advice or ''} To import that line, first run:\n{adding}".lstrip()
        if self._rejects.missing:
            error.message += (
                f"; records rejected from line {self._rejects.missing} on are missing in {self._plan.reject}"
            )
        return error


def _listed(names: Sequence[str], types: Sequence[str]) -> str:
    """The names, with the types if there are numbers."""
    if set(types) <= {"TEXT", ""}:
        return ", ".join(names)
    return ", ".join([f"{name} {type}" for name, type in zip(names, types, strict=True)])


def _names(fields: Sequence[object]) -> list[str]:
    """The names of columns in a record."""
    return [str("" if field is None else field).strip() for field in fields]


def _are_columns(names: Sequence[str], columns: Columns) -> bool:
    """Whether each name is that of another column, in any order.

    Some columns may be missing, because such a record cannot be a row. But a single word may be a title.
    """
    named = set(map(fold, names))
    known = {fold(name) for name, _ in columns}
    return len(named) == len(names) and (named == known or (len(named) > 1 and named < known))


def _at_hand(records: Records) -> Iterator[Record]:
    """The records that are in memory."""
    while records.at_hand() > 0:
        yield from islice(records, 1)


class _Rejects:
    """A JSON Lines file with the line, reason and original of each bad record; none if the path is "".

    `missing`: the line of the first record that could not be written. The ones after it are missing, too.
    """

    def __init__(self, path: str, adds: bool) -> None:
        self.missing = 0
        self._path = path
        self._mode = "ab" if adds else "wb"

    def __enter__(self) -> None:
        try:
            self._file = open(self._path, self._mode, 0) if self._path else None
        except OSError as error:
            raise InterfaceError(f"cannot write {self._path}: {reason_of(error)}") from None

    def __exit__(self, *_: object) -> None:
        if self._file is not None:
            with suppress(OSError):
                self._file.close()

    def add(self, rejected: Rejected) -> None:
        if self._file is None or self.missing:
            return
        line, content = rejected.origin
        text = json_text({"line": line, "reason": rejected.error.message, "record": content}, dumps).encode() + b"\n"
        size = os.fstat(self._file.fileno()).st_size
        try:
            while text:
                text = text[self._file.write(text) :]
        except OSError as failed:
            self.missing = line
            with suppress(OSError):  # remove an incomplete line
                self._file.truncate(size)
            raise Error(f"cannot write {self._path}: {reason_of(failed)}") from None
