"""Import files as `.import` does in sqlite3, so that scripts for sqlite3 get the same rows and messages.

Unlike `dqshell import` (see file_import.py), this detects nothing: the separators come from the output mode or an
option. All fields are text. A short record is padded with NULL, with a warning, and a row that cannot be inserted is
left out. A missing table is created from the first record.

There are four differences from sqlite3. A file in another format is refused. A record that would lose something,
because it has too many fields or a stray quote, is left out as well. The apostrophe that an export puts before a
formula is taken off. And the rows are committed in batches, unless a transaction is open, because one transaction for
everything would block all other writers.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ....driver import Session
from ....driver.bulk.batch import RejectedRow
from ....driver.quirks.typed_values import needs_fitting
from ....errors import DataError, Error, InterfaceError, Interrupted
from ....errors.classes import Cancelled, interrupted_behind
from ....output.console import Console
from ....render.delimited import c_literal
from ....render.format_settings import Settings
from ....render.formulas import unmarked
from ....sqltext.quoting import quoted
from ....system.compression import ending_of, is_compressed
from ....wire.values import Value
from ....wording import counted
from .delimited_records import ASCII, CSV, DelimitedRecords, Field, Separators
from .file_loader import FileLoader
from .file_records import Readable, Record, Records, as_lines
from .import_plan import FileForm
from .import_source import ImportSource
from .row_maker import RowMaker
from .survey import JSON_RECORDS
from .target_table import TargetColumn, TargetTable, column_names, create_table


def _separators_of_mode(settings: Settings) -> Separators:
    """Return the separators of the output mode, which `.import` uses by default. Raises InterfaceError."""
    settings.end_rows_with_newline()
    for separator, kind in ((settings.separator, "column"), (settings.row_separator, "row")):
        if len(separator) != 1 or not separator.isascii():
            raise InterfaceError(f"the {kind} separator must be one character for .import, and is {separator!r}")
    if settings.separator in "\r\n" or settings.separator == settings.row_separator:
        raise InterfaceError(
            f"the column separator cannot be {settings.separator!r} for .import, because it must differ from the row "
            "separator and from a line end. Choose another one with .separator"
        )
    has_quotes = settings.mode != "ascii" and '"' not in (settings.separator, settings.row_separator)
    quote = '"' if has_quotes else ""
    return Separators(settings.separator, settings.row_separator, quote)


class DotImport:
    """One run of `.import`. `run` raises Error if rows were left out, or if the import ended early.

    `_loader` (file_loader.py) inserts the rows. Its `read` counts all records so far, including the `skipped` ones,
    which --skip or the header take. It `is_complete` once every record is inserted or rejected.
    """

    def __init__(self, session: Session, console: Console, path: str, table: str, options: Mapping[str, Any]) -> None:
        self._session = session
        self._console = console
        self._path = path
        self._table = TargetTable(session, table, options.get("schema", ""))
        self._verbose = options.get("v", 0)
        self._skip = options.get("skip", 0)
        named = [{"csv": CSV, "ascii": ASCII}[option] for option in options if option in ("csv", "ascii")]
        self._is_by_mode = not named  # the separators come from the output mode, not from an option
        if named:
            self._separators = named[-1]  # the last option wins
        else:
            self._separators = _separators_of_mode(console.settings)
        self._failed = 0  # the number of rows that could not be inserted
        self._loader = FileLoader(self._table, self._skip, self._reject)
        self._file = ""  # its name in messages
        self._is_in_transaction = session.transaction.in_progress

    def run(self) -> None:
        try:
            with ImportSource.open(self._path) as source:
                self._run(source)
        except Cancelled:
            raise self.interrupted() from None
        except Interrupted as error:
            raise self.interrupted(error) from None
        except Error as error:
            raise self._with_progress(error, self._loader.is_complete) from None

    def _run(self, source: ImportSource) -> None:
        self._file = source.name
        if self._verbose >= 2 or (self._verbose and self._is_by_mode):
            row, column = c_literal(self._separators.row.encode()), c_literal(self._separators.column.encode())
            self._console.line(f"Column separator {column}, row separator {row}")
        # Quotes need Python's csv, whose records must end with a newline. Without quotes, any row separator works.
        if self._separators.row == "\n" or not self._separators.quote:
            records = DelimitedRecords(source, self._separators)
        else:
            records = _RecordsWithOtherEnd(source, self._separators)
        records.keeps_empty = True
        for _ in range(self._skip):
            next(records, None)
        columns = None if self._session.is_missing() else self._table.columns()
        self._check_format(source.beginning(), columns)
        if columns is None:
            _, header = next(records, (0, None))
            columns = self._create(header and [unmarked(name or "") for name in header])
        if columns:
            kinds = {column.name: column.kind for column in self._table.ordinary_columns() or ()}
            # sqlite3 inserts texts into every column. So do we, unless the declared type would make servers crash.
            as_texts = [
                TargetColumn(name, kinds[name] if needs_fitting(kinds.get(name, "")) else "TEXT") for name in columns
            ]
            self._load(_TextRowMaker(records, as_texts, self._warn), source)

    def _check_format(self, head: bytes, columns: list[str] | None) -> None:
        """Refuse a file whose records would not become rows. `columns` are those of the table, if it exists."""
        separator = self._separators.column
        first_line = head.partition(b"\n")[0].decode(errors="replace")
        is_unsplit = separator not in first_line and any(other in first_line for other in ",;\t")
        # Scripts load whole lines into one column on purpose, to take them apart with SQL.
        wants_lines = columns is not None and len(columns) == 1
        if is_compressed(head):
            problem = "is compressed or a spreadsheet, and would be read as plain text"
        elif JSON_RECORDS.match(head) and (head.startswith(b"[") or not wants_lines):
            problem = "is JSON, and would be read as plain text"
        elif columns is None and is_unsplit and ending_of(self._path) in ("csv", "tsv"):
            problem = f"would become a single column, because the separator is {c_literal(separator.encode())}"
        else:
            return
        raise InterfaceError(f"{self._file} {problem}", advice="Use `.import -H`, which detects the format.")

    def _create(self, fields: list[Field] | None) -> list[str]:
        """Create the table with the columns that the first record names, and return their names."""
        if fields is None:
            raise InterfaceError(f"{self._file}: empty file")
        names, changed = column_names([field and field.partition("\0")[0] for field in fields])
        if changed:
            renames = ",\n".join(f"{quoted(before)} to {quoted(after)}" for before, after in changed)
            self._tell(f"Columns renamed during .import {self._file} due to duplicates:\n{renames}")
        statement = create_table(self._table.sql, names)
        if self._verbose:
            self._console.line(statement.replace(f"{quoted('main')}.", "", 1) + "\n")
        self._loader.create_table(statement)
        return names

    def _load(self, rows: RowMaker, source: ImportSource) -> None:
        if self._verbose >= 2:
            values = ",".join("?" * rows.width)
            self._console.line(f"Insert using: INSERT INTO {quoted(self._table.name)} VALUES({values})")
        loader = self._loader
        loader.run(rows, source, self._console, width=rows.width)
        loader.settle()
        inserted, failed = loader.read - loader.skipped - self._failed, self._failed
        if self._verbose:
            self._console.line(f"Added {inserted} rows with {failed} errors using {loader.last_line} lines of input")
        if failed:
            raise Error(
                f"{counted(failed, 'row')} of {self._file} could not be inserted, as the warnings above explain. The "
                f"import inserted {counted(inserted, 'row')}"
            )

    def interrupted(self, error: Interrupted | None = None) -> Interrupted:
        """The error for an interrupt, also for one outside of a statement, or after the end.

        `interrupted_behind` makes the error for an interrupt that came after the work was done.
        """
        if self._loader.is_complete and not (self._is_in_transaction or self._failed):
            return interrupted_behind(".import")
        return self._with_progress(error or Interrupted("interrupted"), is_over=False)

    def _with_progress[AnyError: Error](self, error: AnyError, is_over: bool) -> AnyError:
        """The error, with how far the import came if it has committed a part by itself.

        `loader.bulk` inserts the rows, and is None until the loading begins. Creating the table is progress, too. It
        shows in `loader.skipped`, which then also counts the header.
        """
        loader = self._loader
        has_begun = loader.bulk is not None or loader.skipped != self._skip
        if self._is_in_transaction or not has_begun or is_over:
            return error
        return loader.with_progress(error)

    def _reject(self, rejected: RejectedRow) -> None:
        self._failed += 1
        self._warn(rejected.line, f"INSERT failed: {rejected.error}")

    def _warn(self, line: int, problem: str) -> None:
        self._tell(f"{self._file}:{line}: {problem}")

    def _tell(self, text: str) -> None:
        self._console.tell("warning", text, shown=True)


class _RecordsWithOtherEnd(DelimitedRecords):
    """Reads records that end with another character than a newline.

    Python's csv cannot do that. So the two characters change places in its input, and change back in the fields.
    """

    def __init__(self, file: Readable, separators: Separators) -> None:
        self._file = file
        self._swapped = bytes.maketrans(f"\n{separators.row}".encode(), f"{separators.row}\n".encode())
        self._back = {ord("\n"): separators.row, ord(separators.row): "\n"}
        super().__init__(self, Separators(separators.column, quote=separators.quote))

    def read(self, size: int) -> bytes:
        return self._file.read(size).translate(self._swapped)

    def __next__(self) -> tuple[int, list[Field]]:
        line, fields = super().__next__()
        fields[:] = [field and field.translate(self._back) for field in fields]
        return line, fields

    def take(self, most: int, width: int) -> None:
        """Always read records one by one."""


class _TextRowMaker(RowMaker):
    """Makes rows as sqlite3 does: records are padded to the table's width, and texts end at a NUL."""

    def __init__(self, records: Records, columns: Sequence[TargetColumn], warn: Callable[[int, str], object]) -> None:
        super().__init__(records, columns, FileForm("csv"))
        self._warn = warn
        self._line = 0  # of the last record

    def fields(self, record: Record) -> Sequence[str | None]:
        line, fields, width = record[0], self.records.fields(record), self.width
        if len(fields) != width:
            problem = f"expected {width} columns but found {len(fields)}"
            if any(fields[width:]):
                raise DataError(problem)
            if line > self._line:  # a record may be converted twice, but is warned about only once
                self._line = line
                self._warn(line, f"{problem} - {'extras ignored' if fields[width:] else 'filling the rest with NULL'}")
        return [*fields, *[None] * width][:width]

    def _values(self, fields: Sequence[Any]) -> Sequence[Value]:
        if "\0" in as_lines(fields):
            fields = [field and field.partition("\0")[0] for field in fields]
        return super()._values(fields)
