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
from collections.abc import Collection

from ...render.format_settings import Settings
from ...render.value_text import MarkedText, is_utf_8
from ...wire.rows import Page, Row
from ...wire.values import Value

IMPORTED_MODES = ("csv", "tsv", "json", "jsonl", "xlsx")

_BLOB = r"\\x[0-9a-fA-F]*+"
_LOOKALIKE = rf"(?:{_BLOB}|[-+]?+(?:[0-9]++\.?+[0-9]*+|\.[0-9]++)(?:[eE][-+]?[0-9]+)?+)"
is_like_a_blob = re.compile(_BLOB).fullmatch
is_lookalike = re.compile(_LOOKALIKE).fullmatch  # of a blob or a number


class ExportedColumns:
    """Looks at the values of an export, page by page. `mixed` has the positions of the columns with 7 and '7'.

    types      for each column, the types of its values so far
    not_utf_8  the positions of the columns that have texts which are not UTF-8
    """

    def __init__(self, settings: Settings, width: int, mixed: Collection[int] = ()) -> None:
        self.types: list[set[type]] = [set() for _ in range(width)]
        self.not_utf_8: set[int] = set()
        self._marks = settings.mode in IMPORTED_MODES and not settings.for_terminal
        self._marks_numbers = [settings.mode == "csv" or place in mixed for place in range(width)]

    def marked(self, page: Page) -> Page:
        """The rows, with a MarkedText for each text that needs a mark."""
        return [self._marked_row(row) for row in page]

    def _marked_row(self, row: Row) -> Row:
        cells: list[Value] | None = None  # a copy of the row, once it needs a mark
        for place, value in enumerate(row):
            self.types[place].add(type(value))
            if not isinstance(value, str):
                continue
            if not (value.isascii() or is_utf_8(value)):
                self.not_utf_8.add(place)
            elif self._marks and self._needs_mark(value, place):
                cells = cells or list(row)
                cells[place] = MarkedText(value)
        return tuple(cells) if cells else row

    def _needs_mark(self, text: str, place: int) -> bool:
        if text[:1].isalpha():  # as in most texts; this is much quicker than the patterns
            return False
        return bool(is_lookalike(text) if self._marks_numbers[place] else is_like_a_blob(text))
