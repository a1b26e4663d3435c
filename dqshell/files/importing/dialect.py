"""Detect the separator and quotes of a file from its first lines, and where its table begins.

Only certain results are used. If a file can be read in two ways, it is refused before the first row, and the message
names the option that decides.
"""

from __future__ import annotations

import csv
import re
from collections import Counter
from collections.abc import Sequence

from ...errors import InterfaceError
from .delimited import Separators
from .first_record import doubt_about_names
from .records import Tell

Numbered = tuple[int, Sequence[object]]  # the line of a record, and its fields

_DELIMITERS = ",;\t|"
_NAMES = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "vertical bars"}
_TYPED = {"\\t": "\t", "tab": "\t", "comma": ",", "semicolon": ";", "pipe": "|", "space": " "}
_LINES = 200  # lines that are examined
_SEPARATING_COMMA = re.compile(r"(?<![0-9]),(?! )|,(?![0-9 ])")  # unlike those in "1,5" and "Doe, Jane"
_NUMBER = re.compile(r"\s*[-+]?[0-9][0-9.,' ]*%?\s*")


class Form:
    """What the user has said about a file. The rest is detected.

    format      csv, tsv, jsonl, json or xlsx
    is_guessed  the format comes from the file's name
    has_nulls   an empty field is NULL, unless it is quoted
    doubt       why the first record, which names the columns, may be a row instead
    skip_lines  lines above the table
    margin      blank columns left of it
    sheet       its name or number; in JSON, the key of the records
    """

    def __init__(
        self,
        format: str,
        *,
        is_guessed: bool = False,
        delimiter: str | None = None,
        quote: str | None = None,
        encoding: str = "",
        skip_lines: int = 0,
        sheet: str = "",
    ) -> None:
        self.format = format
        self.is_guessed = is_guessed
        self.delimiter = typed("--delimiter", delimiter)
        self.quote = typed("--quote", quote)
        self.encoding = encoding
        self.has_nulls = True
        self.doubt = ""
        self.skip_lines = skip_lines
        self.margin = 0
        self.sheet = sheet

    @property
    def is_json(self) -> bool:
        return self.format in ("jsonl", "json")

    @property
    def has_only_texts(self) -> bool:
        """Whether all fields are texts. Those of JSON and of spreadsheets have types."""
        return self.format in ("csv", "tsv")


def typed(option: str, text: str | None) -> str | None:
    """The single character given in an option. Raises InterfaceError."""
    if text is None:
        return None
    if option == "--delimiter" and len(text) > 1 and text[-1] == " ":
        return typed(option, text[:-1]) + " "  # type: ignore[operator]  # with blanks behind each
    character = _TYPED.get(text.lower(), text)
    if option == "--quote" and text.lower() in ("", "none"):
        return ""
    if len(character) != 1 or not character.isascii() or character in "\r\n\0":
        raise InterfaceError(f"{option} {text!r}: expected one character, such as ';' or '\\t'")
    return character


def find(text: bytes, form: Form, delimiter: str | None, width: int, names_columns: bool, tell: Tell) -> Separators:
    """How to separate the fields of a file that begins with `text`. Adds a line to `form.skip_lines` if it tells that.

    `width`: the expected number of fields, 0 if unknown. `names_columns`: the first record is a header. Raises
    InterfaceError if the result is not certain.
    """
    head = text.decode("utf-8", "replace")
    lines = head.split("\n")
    lines = lines[:-1] or lines  # the last line may be incomplete
    lines = [line.removesuffix("\r") for line in lines[form.skip_lines : form.skip_lines + _LINES]]
    first = lines[0].strip('"') if lines else ""
    if first.lower().startswith("sep=") and len(first) == len("sep=;"):  # Excel's way to name the separator
        delimiter = delimiter or first[-1]
        form.skip_lines += 1
        lines = lines[1:]
    quoting = '"' if form.quote is None else form.quote
    has_blanks = delimiter is not None and len(delimiter) > 1  # as in --delimiter ', '
    delimiter = delimiter[0] if delimiter else _delimiter(lines, quoting, width, tell)
    separators = Separators(delimiter, quote=quoting, has_blanks=has_blanks)
    records = _records(lines, separators, form.skip_lines)
    if not has_blanks and (_have_blanks(lines, delimiter) or _have_quotes(records, quoting)):
        shown = "\\t" if delimiter == "\t" else delimiter
        tell(f"fields begin with a blank; to remove it, use --delimiter '{shown} '")
    if names_columns:
        check_header(_without_margins(records, form, tell), form, tell)
    return separators


def _without_margins(records: list[Numbered], form: Form, tell: Tell) -> list[Numbered]:
    """Note in `form` the blank cells above and left of a table, which spreadsheets save as empty fields."""
    if len(records) < 2:
        return records
    form.skip_lines = records[0][0] - 1
    form.margin = min(next(place for place, field in enumerate(fields) if field) for _, fields in records)
    if form.margin:
        tell(f"the table begins in column {form.margin + 1}")
    return [(line, fields[form.margin :]) for line, fields in records]


def is_table(head: bytes) -> bool:
    """Whether a file without tabs has several columns."""
    lines = head.decode("utf-8", "replace").splitlines()[:_LINES]
    return any(_Shape(_records(lines, Separators(one))).is_table for one in ",;|")


def _records(lines: Sequence[str], separators: Separators, above: int = 0) -> list[Numbered]:
    """The first records that are not empty, each with its line."""
    reader = csv.reader([f"{line}\n" for line in lines], **separators.options)
    found: list[Numbered] = []
    line = above + 1
    try:
        for record in reader:
            if any(map(str.strip, record)):
                found.append((line, record))
            line = above + reader.line_num + 1
    except csv.Error:  # a field is too long for csv
        pass
    return found


def _delimiter(lines: Sequence[str], quote: str, width: int, tell: Tell) -> str:
    """The character that separates the fields; a comma unless there is evidence for another one."""
    likely = _likely_delimiters(lines, quote, width)
    if not likely and lines and re.fullmatch(r'"[^"]*"( "[^"]*")+', lines[0]):
        raise InterfaceError("the fields may be separated by blanks", advice="Then use --delimiter space.")
    if not likely or likely == [","] or ("," in likely and any(map(_SEPARATING_COMMA.search, lines))):
        return ","
    if len(likely) > 1:
        names = " or ".join(_NAMES[one] for one in likely)
        raise InterfaceError(f"the fields may be separated by {names}", advice="Name the separator with --delimiter.")
    tell(f"the fields are separated by {_NAMES[likely[0]]} (--delimiter)")
    return likely[0]


def _likely_delimiters(lines: Sequence[str], quote: str, width: int) -> list[str]:
    """The characters that make the most regular table of the lines, preferably one of the expected `width`."""
    shapes = {one: _Shape(_records(lines, Separators(one, quote=quote))) for one in _DELIMITERS}
    likely = [one for one in _DELIMITERS if shapes[one].is_table]
    likely = [one for one in likely if shapes[one].width == width] or likely
    fewest_others = min((shapes[one].others for one in likely), default=0)
    likely = [one for one in likely if shapes[one].others == fewest_others]
    if fewest_others:  # a title or a number may contain commas
        widest = max(shapes[one].width for one in likely)
        likely = [one for one in likely if shapes[one].width == widest]
    return likely


class _Shape:
    """What records look like, by their numbers of fields: lines of text, or a table with perhaps a title above.

    width     of the table: what most of its records have
    others    records of another width
    is_table  whether there is a table of several columns
    """

    def __init__(self, records: Sequence[Numbered]) -> None:
        widths = [len(record) for _, record in records]
        [(self.width, count)] = Counter(width for width in widths if width > 1).most_common(1) or [(1, 0)]
        self.others = len(widths) - count
        title = widths.index(self.width) if count else 0  # the number of records above the table
        below_title = len(widths) - title
        # A table that is perfectly regular may have a title of any length, unless it is so small that it may be chance.
        is_regular = count == below_title and count > 1 and count * self.width > 4
        # Otherwise it must be the larger part of the file; and below a title, fewer records may differ.
        is_steady = count >= (0.75 if title else 0.5) * below_title
        is_most = count > self.others or (count == self.others and count > 1)
        self.is_table = is_regular or (is_steady and is_most)


def _have_blanks(lines: Sequence[str], delimiter: str) -> bool:
    """Whether a blank or a quote follows each delimiter, as in text typed by people."""
    text = "\n".join([*lines, ""]).replace(f"{delimiter}\n", "\n")
    blanks = text.count(f"{delimiter} ")
    return delimiter not in " \t" and blanks > 1 and text.count(delimiter) == blanks + text.count(f'{delimiter}"')


def _have_quotes(records: Sequence[Numbered], quote: str) -> bool:
    """Whether a quote follows a blank, so that it belongs to the text."""
    fields = [str(field) for _, record in records for field in record]
    return quote != "" and any(field[:1] == " " and field.lstrip(" ").startswith(quote) for field in fields)


def check_header(records: Sequence[Numbered], form: Form, tell: Tell) -> None:
    """Refuse a title above the table, and note in `form` if the header looks like a row. Raises InterfaceError."""
    _check_title(records, tell)
    form.doubt = doubt_about_names(records)


def _check_title(records: Sequence[Numbered], tell: Tell) -> None:
    """Refuse a title above the table."""
    few = records[:20]
    if len(few) < 2:
        return
    shape = _Shape(few)
    width = shape.width
    if not shape.is_table:
        [(width, _)] = Counter(len(record) for _, record in few[1:]).most_common(1)
    if _names_most(few[0][1], width):
        if not _names_most(few[1][1], width) or not _names_numbers(few[1:]):
            return
        last = few[0][0] + "".join(map(str, few[0][1])).count("\n")
        if few[1][0] == last + 1:  # no blank line between them
            tell(f"line {few[1][0]} looks like a header, too: do both lines belong to the table? (--skip-lines)")
            return
    for line, record in few[1:]:
        if _names_most(record, width):
            raise InterfaceError(
                f"line {few[0][0]} does not name the {width} columns",
                advice=f"If line {line} does, skip the lines above it: --skip-lines {line - 1}. If none does, name "
                "the columns: --columns NAME,...",
            )


def _names_most(record: Sequence[object], width: int) -> bool:
    """Whether more than half of the columns are not empty, or all but the first, which may have numbers of rows."""
    filled = [field is not None and str(field).strip() != "" for field in record]
    return len(record) >= width and (2 * sum(filled) > width or all(filled[1:width]))


def _names_numbers(records: Sequence[Numbered]) -> bool:
    """Whether the first record has only texts, and a column has only numbers below it."""
    (_, names), *below = records
    if not below or any(map(is_number, names)):
        return False
    for place, name in enumerate(names):
        has_only_numbers = all(len(fields) > place and is_number(fields[place]) for _, fields in below)
        if name not in (None, "") and has_only_numbers:
            return True
    return False


def is_number(field: object) -> bool:
    """Whether a person would call it a number, with whatever signs between its digits."""
    return isinstance(field, (int, float)) or (isinstance(field, str) and _NUMBER.fullmatch(field) is not None)
