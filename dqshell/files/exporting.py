"""Write a table, or the result of a query, to a file for `dqshell export`.

The file gets its name only when it is complete.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import suppress
from io import BufferedWriter, TextIOWrapper
from typing import IO

from ..driver import Session
from ..driver.sessions.snapshot_reads import SnapshotQuery
from ..errors import Cancelled, InterfaceError, Interrupted
from ..output.output_file import packer
from ..render.renderer import Page, Write, open_renderer
from ..render.settings import Settings
from ..sql.schema import schema_of
from ..sqltext.quoting import quoted
from ..sqltext.statement import Statement
from ..sqltext.tokens import tokens
from ..system.atomic_file import AtomicFile, explained
from ..system.environment import Writer
from ..system.interrupts import look
from .importing.table import TargetTable
from .nul_texts import WholeTexts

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

_OWN_STREAMS = ("/dev/std", "/dev/fd/", "/proc/self/fd/")  # paths of open files, which other programs may write to, too


def format_of(path: str) -> str:
    """The mode for a file name's ending; csv by default."""
    return _BY_ENDING.get(path.rpartition(".")[2].lower(), "csv")


def all_rows(session: Session, table: str) -> str:
    """The query for a whole table. Raises InterfaceError if it does not exist."""
    columns = TargetTable(session, table).ordinary_columns()
    if columns is None:
        advice = "A query needs --query before it." if next(tokens(table), "") in ("SELECT", "WITH") else None
        raise InterfaceError(f"there is no table {table}", advice=advice)
    return f"SELECT {', '.join(quoted(name) for name, _ in columns)} FROM {quoted(table)}"


def export(
    session: Session,
    sql: str,
    settings: Settings,
    write: Write,
    tell: Callable[[str], object] = str,
    is_table: bool = False,
    may_freeze: bool = False,
) -> None:
    """Write the result of a query. Raises Error.

    tell        is called with a notice about each thing that the format cannot hold
    is_table    first look for texts with a NUL, which servers cut off; this reads all rows once more
    may_freeze  writers may be held up for the query; not for a view, which may take any time
    """
    statement = Statement(sql)
    if not (statement.reads and statement.yields_rows):
        raise InterfaceError("only a query that changes nothing can be exported")
    names: list[str] = []
    if is_table:
        names = session.run(f"SELECT * FROM ({statement.sql}\n) LIMIT 0").columns or []  # a comment may end it
    frozen = None
    if may_freeze:
        frozen = session.freeze(lambda: [SnapshotQuery(statement.sql, len(names))])
    if frozen:
        with frozen:
            _write_rows(WholeTexts(frozen, frozen.queries[0], names), settings, write, tell)
    else:
        _write_rows(WholeTexts(session, statement.sql, names), settings, write, tell)


def is_view(session: Session, table: str) -> bool:
    return schema_of(session).find(table, "view") is not None


def _write_rows(whole: WholeTexts, settings: Settings, write: Write, tell: Callable[[str], object]) -> None:
    settings.lossless = True
    renderer = open_renderer(settings, write)
    names = whole.names
    if whole.cut and not renderer.keeps_nul:
        cut = ", ".join(names[place] for place in whole.cut)
        tell(f"texts are cut off at a NUL in {cut}; the formats json, jsonl and insert write them completely")
        whole.cut = []
    result = whole.run()
    is_utf_8 = True
    is_unambiguous = True
    columns = names or result.columns or []
    try:
        renderer.columns(columns)
        for page in whole.pages(result, renderer.form):
            look()
            is_utf_8 = is_utf_8 and _is_utf_8(page)
            if settings.mode == "list":  # it has neither quotes nor escapes
                is_unambiguous = is_unambiguous and _is_unambiguous(page, settings.separator, len(columns))
            if isinstance(page, str):
                renderer.text(page)
            else:
                renderer.rows(page)
    except Cancelled:
        raise Interrupted("interrupted") from None
    finally:
        result.close()
    renderer.finish()
    if not is_utf_8 and settings.mode != "insert":
        tell("some texts are not UTF-8; only the format insert writes them so that they can be read back")
    if settings.mode in ("json", "jsonl") and len(set(columns)) < len(columns):
        tell("some columns have the same name, and readers of JSON keep only the last one; rename them with AS")
    if not is_unambiguous:
        tell("some texts contain a separator, a line end or a quote; to read them back, use -f csv instead of list")


def _is_unambiguous(page: str | Page, separator: str, columns: int) -> bool:
    """Whether the cells of these rows can be told apart without quotes."""
    if isinstance(page, str):  # rows that the compiled module has joined already
        return '"' not in page and page.count(separator) == page.count("\n") * (columns - 1)
    texts = "".join(_texts(page))
    return not any(mark in texts for mark in (separator, "\n", '"'))


def _is_utf_8(page: str | Page) -> bool:
    try:
        return all(text.isascii() or text.encode() for text in _texts(page))
    except UnicodeEncodeError:
        return False


def _texts(page: str | Page) -> list[str]:
    if isinstance(page, str):
        return [page]
    return [cell for row in page for cell in row if isinstance(cell, str)]


def export_to_file(
    export: Callable[[Write], object], settings: Settings, path: str, check: Callable[[], object], private: bool = False
) -> int | None:
    """Let `export` write into a file, which is replaced if it exists, and return the file's size.

    `check` is called after everything was read, and may raise Error. If `private`, only the owner can read the file.
    Devices, pipes and our own streams are written directly, and have no size. Raises Error; then a file is unchanged.
    """
    if os.path.exists(path) and (path.startswith(_OWN_STREAMS) or not os.path.isfile(path)):
        with explained("write", path):
            with BufferedWriter(Writer(path, "a"), 1 << 16) as device:
                settings.for_terminal = device.isatty()
                _fill(device, export, path)
            check()
        return None
    with AtomicFile(os.path.realpath(path), replace=True) as atomic:
        with explained("write", path):
            _fill(atomic.file, export, path)
        check()
        size = atomic.file.tell()
        atomic.publish(private)
    return size


def _fill(target: IO[bytes], export: Callable[[Write], object], path: str) -> None:
    """Export into an open file, packed as its name says. Raises Error, OSError."""
    packed = packer(path, target)
    file = TextIOWrapper(packed, "utf-8", "surrogateescape", newline="")
    ignored: tuple[type[Exception], ...] = (OSError, ValueError)  # after a failure, nothing that is written matters
    try:
        export(file.write)
        file.flush()
        ignored = ()
    finally:
        with suppress(OSError):
            file.detach()  # leaves the file open for its owner
        if packed is not target:
            with suppress(*ignored):
                packed.close()
