"""Write a table, or the result of a query, to a file for `dqshell export`.

The ending of the file's name tells the format, as in books.csv or books.jsonl, and a renderer of render/ writes it.
`TableExport` and `Export` produce the text. `export_to_file` puts it into a file, which gets its name only when
it is complete.

Not every format can hold every value. A text that would be cut off or changed is an error (see nul_texts.py). Values
that a format would write alike are marked (see marked_texts.py), or else the user is told (see lossy_values.py).
"""

import os
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from io import BufferedWriter, TextIOWrapper
from typing import IO

from ...driver import Session
from ...errors import Error, InterfaceError, Interrupted
from ...errors.classes import Cancelled
from ...output.console import Console
from ...output.output_file import is_regular_file, kind_of, packer
from ...output.progress_line import FileProgress, with_progress
from ...render.format_settings import Settings
from ...render.renderer import Write, open_renderer
from ...sqltext.quoting import quoted
from ...sqltext.statement import Statement
from ...sqltext.subquery import Subquery
from ...sqltext.tokens import tokens
from ...system.atomic_file import AtomicFile, explained
from ...system.environment import OutputStream
from ...system.interrupts import raise_if_interrupted
from .column_kinds import converts_nothing
from .consistent_read import Queryable, read_consistently
from .importing.target_table import TargetTable
from .lossy_values import lossy_values, named_columns, report
from .marked_texts import ExportedColumns
from .nul_texts import ColumnFindings, WholeTexts, check_query

_BY_ENDING = {
    "csv": "csv",
    "tsv": "tsv",
    "tab": "tsv",
    "json": "json",
    "jsonl": "jsonl",
    "ndjson": "jsonl",
    "sql": "insert",
    "md": "markdown",
    "markdown": "markdown",
    "html": "html",
    "htm": "html",
    "xlsx": "xlsx",
}

OWN_STREAMS = ("/dev/std", "/dev/fd/", "/proc/self/fd/")  # paths of open files, which other programs may write to, too


def format_of(ending: str) -> str:
    """The mode for a file name's ending, such as "ndjson"; csv by default."""
    return _BY_ENDING.get(ending, "csv")


def is_file_name(word: str) -> bool:
    """Whether this ends like the name of an exported file."""
    return kind_of(word)[0] in _BY_ENDING


class Export:
    """Writes the result of a query. After `run`, `types` has the types of the values in each column."""

    def __init__(self, session: Session, console: Console, sql: str, settings: Settings) -> None:
        self._session = session
        self._console = console
        self._sql = sql
        self._settings = settings
        self.types: Sequence[set[type]] = ()

    def run(self, write: Write) -> None:
        """Write the rows. The search for NULs comes last, so that the first rows do not wait. Raises Error."""
        statement = Statement(self._sql)
        if not (statement.reads and statement.yields_rows):
            raise InterfaceError("only a query that changes nothing can be exported")
        self._write_rows(WholeTexts(self._session, statement.sql, []), write)
        check_query(self._session, self._sql)

    def _write_rows(self, whole: WholeTexts, write: Write, mixed: Collection[int] = ()) -> None:
        """Run the query, write its rows, and tell the user what the format cannot keep. Raises Error."""
        settings = self._settings
        settings.lossless = True
        renderer = open_renderer(settings, write)
        if not renderer.keeps_nul:
            whole.check_no_nul("Export to .sql or .json, which keeps these texts whole.")
        result = whole.run()
        names = whole.names or result.columns or []
        columns = ExportedColumns(settings, len(names), mixed)

        def not_utf_8() -> str:
            return f"some texts in the {named_columns({names[place] for place in columns.not_utf_8})} are not UTF-8"

        try:
            renderer.columns(names)
            for page in map(columns.marked, whole.pages(result)):
                raise_if_interrupted()
                if columns.not_utf_8 and settings.mode in ("json", "jsonl"):
                    raise Error(f"{not_utf_8()}, so JSON cannot hold them", advice="For an exact copy, export to .sql.")
                renderer.rows(page)
        except Cancelled:
            raise Interrupted("interrupted") from None
        finally:
            result.close()
        renderer.finish()
        self.types = columns.types
        if columns.not_utf_8 and settings.mode != "insert":
            self._console.caveat(
                f"{not_utf_8()}, so this export cannot be imported again exactly. For an exact copy, export to .sql"
            )


class TableExport(Export):
    """Writes all rows of a table or a view. Raises InterfaceError if it does not exist."""

    def __init__(self, session: Session, console: Console, name: str, settings: Settings) -> None:
        table = TargetTable(session, name)
        columns = table.ordinary_columns()
        if columns is None:
            advice = "A query needs --query before it." if next(tokens(name), "") in ("SELECT", "WITH") else None
            raise InterfaceError(f"there is no table {table.shown}", advice=advice)
        self._is_view = table.is_view
        self._names = [column.name for column in columns]
        self._kinds = [column.kind for column in columns]
        # Without "t.", SQLite would take the quoted name of a column that was dropped meanwhile for a text.
        selected = ", ".join(f"t.{quoted(column)}" for column in self._names)
        super().__init__(session, console, f"SELECT {selected} FROM {quoted(name)} AS t", settings)

    def run(self, write: Write) -> None:
        """Write the rows. Raises Error.

        `read_consistently` chooses whether a table is read through the session or from a local copy of the database,
        and calls `_write` with that reader. A view is always read through the session.
        """
        if self._is_view:  # its values are computed, and another version of SQLite may compute others
            self._write_rows(WholeTexts(self._session, self._sql, self._names), write)
        else:
            query = Subquery(self._sql, len(self._names))
            read_consistently(self._session, self._console, lambda _: [query], self._write, write)

    def _write(self, reader: Queryable, write: Write) -> None:
        lossy = [lossy_values(kind, self._settings) for kind in self._kinds]
        whole = WholeTexts(reader, self._sql, self._names, lossy)
        self._write_rows(whole, write, self._mixed(reader, whole.found))
        report(whole, self._settings, self._console)

    def _mixed(self, reader: Queryable, found: Sequence[set[ColumnFindings]]) -> list[int]:
        """The positions of the columns without a type that have both numbers and texts which look like numbers."""
        return [
            place
            for place, (name, kind) in enumerate(zip(self._names, self._kinds, strict=True))
            if converts_nothing(kind)
            and ColumnFindings.TEXT in found[place]
            and reader.run(f"SELECT 1 FROM ({self._sql}) WHERE {quoted(name)} < '' LIMIT 1").fetchall()
        ]


def export_to_file(
    console: Console,
    export: Callable[[Write], object],
    settings: Settings,
    path: str,
    check: Callable[[], object],
    private: bool = False,
) -> int | None:
    """Let `export` write into a file, which is replaced if it exists, and return the file's size.

    `check` is called after everything was read, and may raise Error. Only the owner can read a new file, and with
    `private` also a replaced one.

    Devices, pipes and our own streams are written directly, and have no size. Raises Error; then a file is unchanged.
    """
    if os.path.exists(path) and (path.startswith(OWN_STREAMS) or not os.path.isfile(path)):
        with explained("write", path):
            with BufferedWriter(OutputStream(path, "a"), 1 << 16) as device:
                settings.for_terminal = device.isatty()
                settings.mark_formulas(is_regular_file(device))
                _fill(console, device, export, path)
            check()
        return None
    settings.mark_formulas()
    with AtomicFile(os.path.realpath(path), replace=True) as atomic:
        with explained("write", path):
            _fill(console, atomic.file, export, path)
        check()
        size = atomic.file.tell()
        atomic.publish(private)
    return size


def _fill(console: Console, target: IO[bytes], export: Callable[[Write], object], path: str) -> None:
    """Export into an open file, packed as its name says. Raises Error, OSError."""
    packed = packer(path, target)
    file = TextIOWrapper(packed, "utf-8", "surrogateescape", newline="")
    # If the export fails, errors from closing must not hide that failure.
    ignored: tuple[type[Exception], ...] = (OSError, ValueError)
    try:
        with with_progress(file.write, FileProgress.of(console, target, path)) as write:
            export(write)
        file.flush()
        ignored = ()
    finally:
        with suppress(OSError):
            file.detach()  # leaves the file open for its owner
        if packed is not target:
            with suppress(*ignored):
                packed.close()
