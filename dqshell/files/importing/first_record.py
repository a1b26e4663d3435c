"""Tell whether the first record of a file names the columns, if the user has not said so.

Each field is compared with those below it:

    a word above numbers or dates                   a name
    a number, a date or an address above its like   a value; but years above other numbers are names
    a text that its column has again                a value
    other texts                                     a name only if it is spelled like one, unlike the others
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ...errors import InterfaceError

_ROWS = 200
_SHOWN = 60  # characters
_NULLS = frozenset(("", "\\n", "null", "none", "na", "n/a", "nan", "-"))
_KINDS = {
    "year": r"(19|20)\d\d",
    "date": r"\d{1,4}[-/.]\d\d?[-/.]\d{1,4}([ T]\d.*)?|\d\d?:\d\d\b.*",
    "number": r"[-+$€£]?\.?\d[\d.,' ]*([eE][-+]?\d+)?%?",
    "truth": r"(?i)true|false",
    "address": r"[^@\s]+@[^@\s]+\.\w+|\w+://\S+|/\S+/\S+",
    "code": r"(?i)\\\\?x[0-9a-f]*|[0-9a-f]{8}[0-9a-f-]{8,}|[\[{].*[:,].*[\]}]",
}

# Words of which most headers have one, and few values do.
_USUAL = frozenset(
    """account action active address age album amount answer artist author balance body brand category city class code
    col color colour column comment company content cost count country created currency customer data date datum day
    department description detail domain duration email end event field file first gender genre group header host id
    index info item job key kind label land lang language last level line link location login mail message model month
    name no nom nombre nome note nr number order ort owner parent password path person phone place position price
    product qty quantity question rank rating reason region remark result role score sex size sku source stadt start
    state status street subject summary tag target task team term text time timestamp titel title total town type unit
    updated url user username uuid val value version vorname weight word year zip""".split()
)
_LAST = ("code", "date", "description", "id", "name", "number", "status", "title", "type")  # as in "Book Title"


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
    kinds = [(_kind(field), set(map(_kind, below))) for field, below in columns]
    if any(not kind and below and "" not in below for kind, below in kinds):
        return True
    if any(kind and (kind != "year" or not below - {"year"}) for kind, below in kinds):
        return False
    unusual = [(field, below) for field, below in columns if not _has_usual_word(field)]
    if any(field in below for field, below in unusual):
        return False
    if not rows or (len(columns) > 1 and not unusual) or any(kind == "year" for kind, _ in kinds):
        return True
    return any(_is_spelled_as_name(field, below) for field, below in columns)


def _kind(text: str) -> str:
    """What the text is, if it is not just words."""
    return next((kind for kind, pattern in _KINDS.items() if re.fullmatch(pattern, text)), "")


def _has_usual_word(text: str) -> bool:
    words = [word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", text)]
    if not 0 < len(words) <= 3:
        return False
    return words[-1] in _LAST or all(word in _USUAL or word.removesuffix("s") in _USUAL for word in words)


def _is_spelled_as_name(field: str, below: Sequence[str]) -> bool:
    if _has_usual_word(field) and not (below and all(map(_has_usual_word, below))):
        return True
    if re.fullmatch(r"[a-zA-Z]\d?", field):
        return len(field) == 1 or not any(text[0] == field[0] for text in below)
    spelling = _spelling(field)
    return spelling != "" and spelling not in map(_spelling, below)


def _spelling(text: str) -> str:
    """The way in which programs spell names, if the text is one of those."""
    ways = {"snake": r"[^\W\d]\w*_\w+", "camel": r"[a-z]+[A-Z]\w*", "lower": r"[^\W\d_]+"}
    way = next((way for way, pattern in ways.items() if re.fullmatch(pattern, text)), "")
    return "" if way == "lower" and not text.islower() else way
