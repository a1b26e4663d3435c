"""Find where the table of an imported file begins, and whether its first record is a header or a row.

Each field of a record is compared with those below it. The first line of this table that fits any field decides:

    words above numbers, dates or the like       the record has names
    several years or dates above numbers         it has names
    a number, a date or the like                 it is a row
    a text that its column has again             it is a row

If none fits, as in a table of words, the record may be either.
"""

import re
import reprlib
from collections import Counter, defaultdict
from collections.abc import Sequence
from enum import Enum, auto
from itertools import takewhile
from typing import NamedTuple

from ....errors import InterfaceError
from ....render.value_text import MarkedText
from ....shell_command import shell_command
from ....sqltext.quoting import fold
from .separators import Widths

_COMPARED_ROWS = 200
_WORDS, _YEAR, _DATE, _NUMBER = "words", "year", "date", "number"
_KINDS = {
    _YEAR: r"(19|20)\d\d",
    _DATE: r"\d{1,4}[-/.]\d\d?[-/.]\d{1,4}([ T]\d.*)?|(19|20)\d\d-\d\d|\d\d?:\d\d\b.*",
    _NUMBER: r"[-+$€£]?\.?\d[\d.,' ]*([eE][-+]?\d+)?%?",
    "address": r"[^@\s]+@[^@\s]+\.\w+|\w+://\S+|/\S+/\S+",
    "code": r"(?i)\\\\?x[0-9a-f]*|[0-9a-f]{8}[0-9a-f-]{8,}|[\[{].*[:,].*[\]}]",
}


class Sampled(NamedTuple):
    """One of the first records that are not blank. Its fields have no blanks around them, and NULL is ""."""

    line: int
    fields: list[str]

    @classmethod
    def of(cls, line: int, fields: Sequence[object]) -> Sampled:
        texts = ["" if field is None else field for field in fields]
        return cls(line, [text if isinstance(text, MarkedText) else str(text).strip() for text in texts])

    @property
    def names(self) -> list[str]:
        """Its fields, without the empty ones at the end, which a separator behind each line makes."""
        count = max((place for place, field in enumerate(self.fields, 1) if field), default=1)
        return self.fields[:count]

    @property
    def widths(self) -> range:
        """The numbers of columns that it can fill."""
        return range(len(self.names), len(self.fields) + 1)


class _Look(Enum):
    NAMES = auto()
    ROW = auto()
    EITHER = auto()


def count_above_table(sample: Sequence[Sampled], columns: Sequence[str], has_header: bool) -> int:
    """How many of the first records are comments or a title. `columns` are those of the table, if it exists.

    A comment begins with #, and has not the width of the table. A title fills at most half of the columns. A title, or
    a comment of that width, is skipped only above a record that is certainly the header. Raises InterfaceError if a
    header is needed, and is not certain.
    """
    comments = len(list(takewhile(lambda record: record.fields[0].startswith("#"), sample)))
    if comments == len(sample):
        return 0
    width = _usual_width(sample[comments:])
    first = max((place for place in range(1, comments + 1) if width not in sample[place - 1].widths), default=0)
    filled = [place for place in range(comments, len(sample)) if _names_most(sample[place].fields, width)]
    if not filled or (filled[0] == first and columns_named(sample[first].names, columns)):
        return first
    if filled[0] == first:  # it has enough names, but may still be a title if a blank line and other names follow
        if len(filled) < 2 or sample[first + 1].line <= _last_line(sample[first]) + 1:
            return first
        if not _names_numbers(sample[filled[1] :]) or not has_header:
            return first
        raise _not_the_header(sample[first], sample[filled[1]], "because a blank line and other names follow it")
    below = sample[filled[0] :]
    is_title = all(2 * sum(map(bool, above.fields)) <= max(width, 2) for above in sample[comments : filled[0]])
    if columns_named(below[0].names, columns) or (has_header and is_title and _look_of(below) is _Look.NAMES):
        return filled[0]
    if has_header and not columns_named(sample[first].names, columns):
        _check_header(sample[first], below, width)
    return first


def _check_header(first: Sampled, below: Sequence[Sampled], width: int) -> None:
    """Raise InterfaceError if the `first` record is no likelier to be the header than the first one `below` it."""
    if first.fields[0].startswith("# ") and _look_of(below) is _Look.EITHER:
        names = ",".join(first.names).removeprefix("#").strip()
        options = shell_command("--skip-lines", str(below[0].line - 1), "--columns", names)
        raise InterfaceError(
            f"dqshell cannot tell whether line {first.line} is a comment or the header",
            advice=f"If it is a comment, use `--skip-lines {below[0].line - 1}`. If it is the header, leave out -H, "
            f"and use:\n  {options}",
        )
    if not _names_most(first.fields, width):
        raise _not_the_header(first, below[0], f"because it does not have names for the file's {width} columns")


def _not_the_header(first: Sampled, later: Sampled, reason: str) -> InterfaceError:
    return InterfaceError(
        f"line {first.line} cannot be the header, {reason}",
        advice=f"If line {later.line} is the header, use `--skip-lines {later.line - 1}`. If the file has no header, "
        "name the columns with `--columns NAME,...`.",
    )


def _last_line(record: Sampled) -> int:
    return record.line + "".join(record.fields).count("\n")


def _usual_width(records: Sequence[Sampled]) -> int:
    filled = max(len(record.names) for record in records)  # a separator may end each line
    widths = [min(len(record.fields), filled) for record in records]
    shape = Widths(widths)
    return shape.width if shape.is_table else Counter(widths[1:] or widths).most_common(1)[0][0]


def _names_most(fields: Sequence[str], width: int) -> bool:
    """Whether a record has enough filled fields to be the header of a table of this width.

    More than half of the fields must be filled, or all but the first: a column of row numbers often has no name.
    """
    return len(fields) >= width and (2 * sum(map(bool, fields)) > width or all(fields[1:width]))


def _names_numbers(records: Sequence[Sampled]) -> bool:
    return _look_of(records) is _Look.NAMES and all(_kind(name) == _WORDS for name in records[0].fields)


def refuse_row_as_header(sample: Sequence[Sampled]) -> None:
    """Raise InterfaceError if the first record, which is to name the columns of a new table, looks like a row."""
    if _look_of(sample) is _Look.ROW:
        raise InterfaceError(
            f"line {sample[0].line} would name the columns of the new table, but it looks like a row: "
            f"{reprlib.repr(', '.join(sample[0].fields))}",
            advice="If it is a row, name the columns with `--columns NAME,...`. If it is the header, give -H.",
        )


def _look_of(records: Sequence[Sampled]) -> _Look:
    """What the first of these records seems to be, by the table at the top of this file."""
    rows = [record.fields for record in records[1:_COMPARED_ROWS]]
    periods = 0  # years or dates above numbers, as in a table with a column for each year
    values = 0  # fields that look like data
    for place, field in enumerate(records[0].fields):
        if not _has_content(field):
            continue
        below = [row[place] for row in rows if len(row) > place and _has_content(row[place])]
        kind, kinds_below = _kind(field), set(map(_kind, below))
        if kind == _WORDS and below and _WORDS not in kinds_below:
            return _Look.NAMES
        if kind in (_YEAR, _DATE) and kinds_below - {kind} == {_NUMBER}:
            periods += 1
        if kind != _WORDS or field in below:
            values += 1
    if periods > 1:
        return _Look.NAMES
    return _Look.ROW if values else _Look.EITHER


def _has_content(field: str) -> bool:
    """Whether a field has a letter or a digit, and is not a notation for NULL."""
    return field not in (r"\N", "NULL") and any(map(str.isalnum, field))


def _kind(text: str) -> str:
    return next((kind for kind, pattern in _KINDS.items() if re.fullmatch(pattern, text)), _WORDS)


# The names of an existing table.


def columns_like(names: Sequence[str], columns: Sequence[str]) -> list[str | None]:
    """For each name, the column that has it, or else the only one that has its letters and digits; or else None."""
    exact = {fold(column): column for column in columns}
    similar = defaultdict(list)
    for column in columns:
        similar[_bare(column)].append(column)
    only = {bare: like[0] for bare, like in similar.items() if len(like) == 1}
    return [exact.get(fold(name)) or only.get(_bare(name)) for name in names]


def _bare(name: str) -> str:
    """Only the letters and digits of a name, so that a spreadsheet's "Last Name" equals last_name."""
    return "".join(filter(str.isalnum, fold(name))) or name


def columns_named(names: Sequence[str], columns: Sequence[str]) -> list[str]:
    """The distinct columns that these fields name, so that they are a header; none if they are not.

    They need not name all columns, because a record with too few fields cannot be a row anyway. But a single name
    counts only for a table with one column, because a line with one word may be the title of the file.
    """
    named = [column for column in columns_like(names, columns) if column is not None]
    is_header = len(set(named)) == len(names) and (len(names) > 1 or len(columns) == 1)
    return named if is_header else []


def refuse_header_as_row(first: Sampled, columns: Sequence[str], table: str, updates: bool) -> None:
    """Raise InterfaceError if the first record, which is to be a row, names half of the columns.

    If the import `updates` rows, one name is enough. The advice suggests a value for --columns. For a field that names
    no column, it has the only column that is left over, or else a placeholder.
    """
    meant = columns_like(first.names, columns)
    count = len(set(meant) - {None})
    if not count or (2 * count < len(meant) and not updates) or len(meant) == 1:
        return
    unnamed = [column for column in columns if column not in meant]
    other = unnamed[0] if len(unnamed) == 1 and len(meant) == len(columns) else "COLUMN"
    problem = f"line {first.line} looks like a header, but does not match the columns of {table}"
    if None in meant:
        problem += f" (there is no column {reprlib.repr(first.names[meant.index(None)])})"
    options = shell_command("--skip", "1", "--columns", ",".join(column or other for column in meant))
    raise InterfaceError(
        f"{problem}, so nothing was imported",
        advice=f"If line {first.line} is data, name the columns with --columns. If it is a header, add these options, "
        f"which skip it and name the column for each field:\n  {options}",
    )
