"""Notice a first record that looks like a row, when it is about to name the columns. This is a guess, for a warning.

An import that creates its table takes the first record for the header. If the file has none, and begins with `1,Ada`,
that row would be lost without notice.

So each field of the first record is compared with those below it. The first line of this table that fits any field
decides what the record is:

    words above numbers, dates or the like       names
    several years or dates above numbers         names
    a number, a date or the like                 a row
    a text that its column has again             a row
"""

from __future__ import annotations

import re
from collections.abc import Sequence

_SAMPLE_ROWS = 200
_MAX_SHOWN_CHARACTERS = 60
_WORDS, _YEAR, _DATE, _NUMBER = "words", "year", "date", "number"
_KINDS = {
    _YEAR: r"(19|20)\d\d",
    _DATE: r"\d{1,4}[-/.]\d\d?[-/.]\d{1,4}([ T]\d.*)?|(19|20)\d\d-\d\d|\d\d?:\d\d\b.*",
    _NUMBER: r"[-+$€£]?\.?\d[\d.,' ]*([eE][-+]?\d+)?%?",
    "address": r"[^@\s]+@[^@\s]+\.\w+|\w+://\S+|/\S+/\S+",
    "code": r"(?i)\\\\?x[0-9a-f]*|[0-9a-f]{8}[0-9a-f-]{8,}|[\[{].*[:,].*[\]}]",
}


def header_warning(records: Sequence[tuple[int, Sequence[object]]]) -> str:
    """A warning if the first record looks like the others; otherwise "". Each record comes with its line."""
    rows = [field_texts(fields) for _, fields in records[:_SAMPLE_ROWS]]
    if not rows or not _is_like_a_row(rows[0], rows[1:]):
        return ""
    shown = ", ".join(rows[0])
    if len(shown) > _MAX_SHOWN_CHARACTERS:
        shown = f"{shown[:_MAX_SHOWN_CHARACTERS]}..."
    return f"line {records[0][0]} was taken as the header and not imported, but it looks like a row: {shown}"


def field_texts(fields: Sequence[object]) -> list[str]:
    """Return the fields as texts without blanks around them, as they would name columns. NULL becomes ""."""
    return ["" if field is None else str(field).strip() for field in fields]


def _is_like_a_row(first: Sequence[str], rows: Sequence[Sequence[str]]) -> bool:
    periods = 0  # years or dates above numbers, as in a table with a column for each year
    values = 0  # fields that look like data
    for place, field in enumerate(first):
        if not _has_content(field):
            continue
        below = [row[place] for row in rows if len(row) > place and _has_content(row[place])]
        kind, kinds_below = _kind(field), set(map(_kind, below))
        if kind == _WORDS and below and _WORDS not in kinds_below:
            return False
        if kind in (_YEAR, _DATE) and kinds_below - {kind} == {_NUMBER}:
            periods += 1
        if kind != _WORDS or field in below:
            values += 1
    return values > 0 and periods < 2


def _has_content(field: str) -> bool:
    """Whether a field has a letter or a digit, and is not a notation for NULL."""
    return field not in (r"\N", "NULL") and any(map(str.isalnum, field))


def _kind(text: str) -> str:
    return next((kind for kind, pattern in _KINDS.items() if re.fullmatch(pattern, text)), _WORDS)
