"""Tell whether the first record of a file names the columns, if the user has not said so.

Each field is compared with those below it:

    a usual name above numbers or dates      a name
    a number, a date or an address           a value; but several years or dates above numbers are names
    another word above numbers or dates      a name, unless it stands for a missing value
    a text that its column has again         a value
    other texts                              names if one is usual or like_this, or all are spelled as programs do

The first line of this table that fits a field decides.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ...errors import InterfaceError
from .usual_names import is_usual_name

_ROWS = 200
_SHOWN = 60  # characters
_NULLS = frozenset(("", *r"\n null none nil na n/a n.a. #n/a nan inf -inf - -- ? unknown missing pending tbd".split()))
_KINDS = {
    "year": r"(19|20)\d\d",
    "date": r"\d{1,4}[-/.]\d\d?[-/.]\d{1,4}([ T]\d.*)?|(19|20)\d\d-\d\d|\d\d?:\d\d\b.*",
    "number": r"[-+$€£]?\.?\d[\d.,' ]*([eE][-+]?\d+)?%?",
    "truth": r"(?i)true|false",
    "address": r"[^@\s]+@[^@\s]+\.\w+|\w+://\S+|/\S+/\S+",
    "code": r"(?i)\\\\?x[0-9a-f]*|[0-9a-f]{8}[0-9a-f-]{8,}|[\[{].*[:,].*[\]}]",
}


def check_names(records: Sequence[tuple[int, Sequence[object]]]) -> None:
    """Refuse a first record that looks like the others. Each comes with its line. Raises InterfaceError."""
    rows = [["" if field is None else str(field).strip() for field in fields] for _, fields in records[:_ROWS]]
    if rows and not _are_names(rows[0], rows[1:]):
        shown = ", ".join(rows[0])
        shown = shown if len(shown) <= _SHOWN else f"{shown[:_SHOWN]}..."
        raise InterfaceError(
            f"line {records[0][0]} looks like a row, not like the names of columns: {shown}",
            advice="If it is a row, name the columns: --columns NAME,... If it names them, add -H.",
        )


def _are_names(first: Sequence[str], rows: Sequence[Sequence[str]]) -> bool:
    columns = [
        (field, [row[place] for row in rows if len(row) > place and row[place].lower() not in _NULLS])
        for place, field in enumerate(first)
        if field.lower() not in _NULLS
    ]
    kinds = [(field, _kind(field), set(map(_kind, below))) for field, below in columns]
    above_values = [field for field, kind, below in kinds if not kind and below and "" not in below]
    if any(map(is_usual_name, above_values)):
        return True
    periods = [field for field, kind, below in kinds if kind in ("year", "date") and below - {kind} == {"number"}]
    is_series = len(periods) > 1 or any(is_usual_name(field) for field, _ in columns)
    if any(kind and not (is_series and field in periods) for field, kind, _ in kinds):
        return False
    return bool(above_values or periods) or _are_texts_names(columns)


def _are_texts_names(columns: Sequence[tuple[str, Sequence[str]]]) -> bool:
    """Decide for texts above texts. Each comes with those below it."""
    unusual = [(field, below) for field, below in columns if not is_usual_name(field)]
    if any(field in below for field, below in unusual):
        return False
    if len(columns) > 1 and not unusual:
        return True
    if any(is_usual_name(field) and not (below and all(map(is_usual_name, below))) for field, below in columns):
        return True
    spelled = [_is_spelled_as_name(field, below) for field, below in columns]
    if any(is_name and "_" in field for is_name, (field, _) in zip(spelled, columns, strict=True)):
        return True
    if any(len(field) == 1 for field, _ in columns):  # as in a list of grades
        return all(spelled)
    return any(spelled) and all(_spelling(field.rstrip("0123456789")) or _is_numbered(field) for field, _ in columns)


def _kind(text: str) -> str:
    """What the text is, if it is not just words."""
    return next((kind for kind, pattern in _KINDS.items() if re.fullmatch(pattern, text)), "")


def _is_numbered(text: str) -> bool:
    """Whether it is like "a" or "Q12"."""
    return re.fullmatch(r"[a-zA-Z]\d*", text) is not None


def _is_spelled_as_name(field: str, below: Sequence[str]) -> bool:
    if _is_numbered(field):
        return len(field) == 1 or not any(text[0] == field[0] for text in below)
    spelling = _spelling(field)
    return spelling != "" and spelling not in map(_spelling, below)


def _spelling(text: str) -> str:
    """The way in which programs spell names, if the text is one of those."""
    ways = {"snake": r"[^\W\d]\w*_\w+", "camel": r"[a-z]+[A-Z]\w*", "lower": r"[^\W\d_]+"}
    way = next((way for way, pattern in ways.items() if re.fullmatch(pattern, text)), "")
    return "" if way == "lower" and not text.islower() else way
