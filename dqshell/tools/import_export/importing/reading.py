"""Open a file for an import, and return its records: unpack it, convert it to UTF-8, and choose its reader.

`form_of` takes the format from -f, or guesses it from the file's name. A name may be wrong, so `open_records` checks a
guess against the beginning of the file, its `head`, and tells the user what it has detected. For example, a data.txt
that begins with {"id": 1} is read as JSON. A `FileForm` says how a file is to be read. It begins as what the user has
said, and what is detected is written into it. It `is_guessed` if its format comes from the name.

    xlsx           SheetRecords
    json, jsonl    JsonValues, JsonRecords
    tsv            EscapedRecords, unless the file has csv's quotes, or backslashes that are data (see backslashes.py)
    csv            DelimitedRecords, with the separators that dialect.py finds
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Any

from ....driver import Listener
from ....errors import InterfaceError
from ....shell_command import shell_command
from ....sqltext.quoting import fold
from ..exporting import format_of
from . import dialect
from .backslashes import is_like_csv, open_delimited
from .dialect import FileForm
from .escaped import WITHOUT_ESCAPES, EscapedRecords
from .json_records import JsonRecords, JsonValues
from .records import BehindMargin, Records
from .sheet import SheetRecords, is_workbook
from .source import ImportSource
from .text import DecodedText

FORMATS = ("csv", "tsv", "jsonl", "json", "xlsx")
JSON_RECORDS = re.compile(rb'\s*(?:\[\s*\{|\{\s*")')  # the beginning of an object, or of an array of objects
_PACKED = (".gz", ".bz2", ".xz", ".zip")


def form_of(file: str, format: str = "", **known: Any) -> FileForm:
    """A FileForm with the `known` attributes. Without `format`, the file's name tells it. Raises InterfaceError."""
    if format:
        return FileForm(format, **known)
    name = file.lower()
    for ending in _PACKED:
        name = name.removesuffix(ending)
    ending = name.rpartition(".")[2]
    if ending == "sql":
        advice = f"Type:\n  {shell_command('dqshell', 'DATABASE', '--read', 'FILE')}"
        raise InterfaceError("a script must be run, not imported", advice=advice)
    guessed = "xlsx" if ending == "xlsm" else format_of(name)
    if guessed not in FORMATS:  # an export in another format
        raise InterfaceError(
            f"a .{ending} file cannot be imported",
            advice="Export it as csv, tsv, json or xlsx, or name its format with -f.",
        )
    return FileForm(guessed, is_guessed=True, **known)


def open_records(
    source: ImportSource,
    form: FileForm,
    width: int,
    names_columns: bool,
    listener: Listener,
    columns: Collection[str] = (),
) -> Records:
    """Return the records of a file. Sets `form.format` to the detected format.

    width          the number of fields, 0 if unknown
    names_columns  the first record is a header
    listener       is told what was detected
    columns        the names of the table's columns; none if there is no table

    Raises InterfaceError if the file cannot be read, or can be read in several ways.
    """
    if is_sheet(source, form):
        form.format = "xlsx"
        return SheetRecords(source, form, width, names_columns, listener)
    text = DecodedText(source, form.encoding)
    _detect_json(text.head, source, form, listener)
    if form.format == "json":
        return JsonValues(text, set(map(fold, columns)), listener, form.sheet)
    if form.format == "jsonl":
        return JsonRecords(text)
    if _is_drawn(text.head):
        raise InterfaceError(
            f"{source.name} cannot be imported, because it is a table drawn with lines, as for a terminal",
            advice="Export the data again as csv or tsv, for example with `psql --csv`, `mysql --batch` or "
            "`sqlite3 -csv`.",
        )
    delimiter = form.delimiter
    if _is_tsv(text.head, form, width):
        if delimiter or not is_like_csv(text.head, form):
            return _open_tsv(text, form, names_columns, delimiter or "\t", listener)
        listener.caveat(
            "the file looks like a spreadsheet's export, so quotes around fields are removed, and backslashes are kept"
        )
        delimiter = "\t"
    form.format = "csv"
    separators = dialect.find(text.head, form, delimiter, width, names_columns, listener)
    records = open_delimited(text, separators, form, source.name, listener)
    form.is_like_list = separators.column == "|"  # as from `-f list`, which writes NULL and an empty text alike
    form.has_gaps = _quotes_needlessly(text.head, separators.column)  # then "" may stand for a missing value
    records.skip_lines(form.skip_lines)
    if form.margin:  # the number of blank columns left of the table
        return BehindMargin(records, form.margin)
    return records


def is_sheet(source: ImportSource, form: FileForm) -> bool:
    """Whether the file is to be read as a spreadsheet, and not as text."""
    return form.format == "xlsx" or (form.is_guessed and is_workbook(source.path))


def _detect_json(head: bytes, source: ImportSource, form: FileForm, listener: Listener) -> None:
    """Correct `form.format` if the file is JSON, or another kind of JSON than its name or the user has said.

    `source.size` is the number of bytes that were read so far, and `source.total` is the size of the file.
    """
    if form.is_guessed and form.format == "csv" and JSON_RECORDS.match(head):
        # A single line is read as json if it is the whole file, or has records under a key, as from a web service.
        may_be_all = source.size == source.total or re.search(rb'"\s*:\s*\[\s*\{', head)
        is_one_line = b"\n" not in head.strip()
        form.format = "json" if may_be_all and is_one_line else "jsonl"
        listener.notice(f"the file is read as JSON, as with `-f {form.format}`")
    if form.format == "jsonl" and _is_one_value(head):
        form.format = "json"


def _is_tsv(head: bytes, form: FileForm, width: int) -> bool:
    """Whether the file is to be taken for tsv, which has escapes instead of quotes.

    If only the file's name says tsv, the user must have given no --delimiter, and one of these must hold: a single
    column is expected, the file has tabs, or no other separator makes a table of it.
    """
    if form.format != "tsv" or form.quote is not None:  # --quote asks for the rules of csv, without escapes
        return False
    if not form.is_guessed:
        return True
    # Only the ending of its name says so, and that may be wrong.
    return form.delimiter is None and (width == 1 or _has_tabs(head) or not dialect.is_table(head))


def _open_tsv(text: DecodedText, form: FileForm, names_columns: bool, column: str, listener: Listener) -> Records:
    """Return the records of a tsv file whose fields are separated by `column`.

    Notices tell the user about empty fields, quotes and backslashes, which the file may mean in another way than they
    are read.
    """
    if names_columns:
        first_lines = text.head.decode("utf-8", "replace").split("\n")[form.skip_lines :][:20]
        numbered = enumerate([line.rstrip("\r").split(column) for line in first_lines], form.skip_lines + 1)
        not_blank = [(line, fields) for line, fields in numbered if any(map(str.strip, fields))]
        dialect.check_header(not_blank, form, listener)
    form.has_gaps = True  # an empty field may stand for a missing value
    empty_field = rb"(?m)\t\t|^\t|\t\r?$"
    if form.has_nulls and rb"\N" not in text.head and re.search(empty_field, text.head):
        listener.notice(
            "an empty field becomes NULL in a numeric column, but an empty text in other columns. For NULL in all "
            "columns, use `--null ''`"
        )
    if re.search(rb'(?m)(?:^|\t)"[^"\t\n]*"(?:\t|\r?$)', text.head):
        listener.notice("quotes around fields are imported as part of the text; to remove them, use `--quote '\"'`")
    # Do not refuse this: `export` writes the same bytes for a text that begins with \section and a line end.
    if path := re.search(rb"(?m)(?:^|\t)(\\\\[\w.-]+\\[bfnrtv])", text.head):
        listener.caveat(
            f"the backslashes in {path[1].decode()} are read as escapes, which changes the text. If the text is a "
            f"network path, remove the imported rows, and import again with {WITHOUT_ESCAPES}"
        )
    # MySQL escapes a separator or line end by a backslash before it, and a zero byte by `\0` before any character.
    only_mysql = rb"(?<!\\)(?:\\\\)*\\(?:%b|\n|0[0-7]?[^0-7])" % re.escape(column.encode())
    records = EscapedRecords(text, column, is_mysql=re.search(only_mysql, text.head) is not None)
    records.skip_lines(form.skip_lines)
    return records


def _quotes_needlessly(head: bytes, column: str) -> bool:
    """Whether a plain word or number is in quotes. Programs that quote everything write a missing value as "", too."""
    separator = re.escape(column.encode())
    return re.search(rb'(?m)(?:^|%b)"[A-Za-z0-9]+"(?:%b|\r?$)' % (separator, separator), head) is not None


def _has_tabs(head: bytes) -> bool:
    """Whether the file has tabs, or looks like tsv with one column: a backslash stands before its first , ; or |."""
    return b"\t" in head or re.match(rb"[^,;|]*\\[,;|]", head) is not None


def _is_drawn(head: bytes) -> bool:
    """Whether one of the first lines consists of the borders of several columns."""
    lines = [line.replace(b" ", b"") for line in head.split(b"\n", 3)[:3]]
    border = rb"[+|]?:?--+:?(?:[+|]:?--+:?)*[+|]?\r?"
    return any(re.fullmatch(border, line) and re.search(rb"[+|]", line) for line in lines)


def _is_one_value(head: bytes) -> bool:
    """Whether JSON begins with an array of objects, or with a value that continues on the next line."""
    text = head.lstrip()
    if text[:1] == b"[" and text[1:].lstrip()[:1] == b"{":
        return True
    first = text.split(b"\n", 1)[0].strip()
    return first in (b"[", b"{")
