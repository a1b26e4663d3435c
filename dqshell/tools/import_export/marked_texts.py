r"""Keep apart the values that a format would write alike, so that an import gives each its type again.

A text that looks like a blob or a number is marked by a needless quote or escape, which means the same to any reader:

            the blob x'41'   the text '\x41'   the number 7   the text '7'
    csv     \x41             "\x41"            7              "7"
    tsv     \\x41            \134x41           7              7, or \067 if the column has numbers, too
    JSON    "\\x41"          "\u005cx41"       7              "7"
    xlsx    \x41             _x005C_x41        a number       a text

Many programs read tsv without its escapes, so it gets as few as possible. A spreadsheet has long numbers as texts, so
the rule of tsv applies to these. The types that each column has are noted on the file (see marks.py).
"""

import re
from collections.abc import Callable, Collection, Sequence
from typing import Any

from ...render.format_settings import Settings
from ...render.renderer import Page
from ...render.value_text import MarkedText, is_utf_8

IMPORTED_MODES = ("csv", "tsv", "json", "jsonl", "xlsx")

_BLOB = r"\\x[0-9a-fA-F]*+"
_LOOKALIKE = rf"(?:{_BLOB}|[-+]?+(?:[0-9]++\.?+[0-9]*+|\.[0-9]++)(?:[eE][-+]?[0-9]+)?+)"
is_like_a_blob = re.compile(_BLOB).fullmatch
is_lookalike = re.compile(_LOOKALIKE).fullmatch  # of a blob or a number
_has_lookalike = re.compile(rf"\n{_LOOKALIKE}\n").search


class ExportedColumns:
    """Looks at the values of an export, page by page. `mixed` has the positions of the columns with 7 and '7'.

    types      for each column, the types of its values so far
    not_utf_8  the positions of the columns that have texts which are not UTF-8
    """

    def __init__(self, settings: Settings, width: int, mixed: Collection[int] = ()) -> None:
        self.types: list[set[type]] = [set() for _ in range(width)]
        self.not_utf_8: set[int] = set()
        self._marks = settings.mode in IMPORTED_MODES and not settings.for_terminal
        self._marks_numbers = range(width) if settings.mode == "csv" else mixed

    def marked(self, page: Page) -> Page:
        """The rows, with a MarkedText for each text that needs a mark."""
        columns: list[Sequence[Any]] = list(zip(*page, strict=True))
        has_marks = False
        for place, column in enumerate(columns):
            types = set(map(type, column))
            self.types[place] |= types
            if str not in types:
                continue
            texts = column if len(types) == 1 else [cell for cell in column if type(cell) is str]
            lines = "\n" + "\n".join(texts) + "\n"
            if not (lines.isascii() or is_utf_8(lines)):
                self.not_utf_8.add(place)
            marks_numbers = place in self._marks_numbers
            if self._marks and (_has_lookalike(lines) if marks_numbers else "\\" in lines and "\n\\x" in lines):
                needs_mark = is_lookalike if marks_numbers else is_like_a_blob
                columns[place] = _with_marks(column, needs_mark, len(types) == 1 and marks_numbers)
                has_marks = True
        return list(zip(*columns, strict=True)) if has_marks else page


def _with_marks(column: Sequence[Any], needs_mark: Callable[[str], object], may_be_codes: bool) -> list[Any]:
    if may_be_codes and all(column) and (digits := "".join(column)).isascii() and digits.isdigit():  # a common case
        return list(map(MarkedText, column))
    return [MarkedText(cell) if type(cell) is str and needs_mark(cell) else cell for cell in column]
