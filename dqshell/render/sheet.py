"""Write the rows of a spreadsheet (.xlsx) as the XML of its sheet. Only files have this format.

Spreadsheets keep only 15 digits of a number, so a longer integer is written as a text. Texts are marked as such, so
that a spreadsheet never takes one for a formula, a number or a date. The row (7, "=1+1") becomes:

    <row r="1"><c r="A1"><v>7</v></c><c r="B1" t="inlineStr"><is><t xml:space="preserve">=1+1</t></is></c></row>

Gnumeric ignores a cell without a reference such as A1. The hooks for values return what follows that reference.

The caller packs this XML into the ZIP archive that an .xlsx file is.
"""

import re
from collections.abc import Sequence
from itertools import islice, product
from string import ascii_uppercase

from ..errors import InterfaceError
from .renderer import Page, Renderer
from .value_text import MIN_ROUNDED_INTEGER, escaped

_MAX_SHEET_ROWS = 1 << 20
_MAX_SHEET_COLUMNS = 1 << 14
_MAX_CELL_CHARACTERS = 32767

_TEXT = ' t="inlineStr"><is><t xml:space="preserve">%s</t></is></c>'
# XML cannot contain these characters. A text that looks like their escapes must be escaped, too.
_ESCAPED = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]|_(?=x[0-9A-Fa-f]{4})")
_SURROGATES = re.compile("[\ud800-\udfff]")
_ENTITIES = (("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("\r", "&#13;"))


class Sheet(Renderer):
    """xlsx: a <row> for each row. Raises InterfaceError for what does not fit into a spreadsheet."""

    _null = "/>"
    _last = "</sheetData></worksheet>"

    def _prepare(self) -> None:
        self._count = int(self._settings.headers)  # the number of the last row
        if len(self._names) > _MAX_SHEET_COLUMNS:
            raise InterfaceError(f"a spreadsheet has at most {_MAX_SHEET_COLUMNS:,} columns", advice="Write csv.")
        letters = ("".join(name) for length in (1, 2, 3) for name in product(ascii_uppercase, repeat=length))
        cells = [f'<c r="{name}{{0}}"{{{place}}}' for place, name in enumerate(islice(letters, len(self._names)), 1)]
        self._row = '<row r="{0}">' + "".join(cells) + "</row>"  # for `format`, with the row's number and its cells

    def _head(self) -> str:
        names = ""
        if self._settings.headers:
            names = self._row.format(1, *self._texts(self._names))
        return (
            '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\n<worksheet '
            f'xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"><sheetData>{names}'
        )

    def _page(self, page: Page) -> str:
        first = self._count + 1
        self._count += len(page)
        if self._count > _MAX_SHEET_ROWS:
            message = f"a spreadsheet has at most {_MAX_SHEET_ROWS:,} rows"
            raise InterfaceError(message, advice="Write csv, or fewer rows.")
        return "".join(map(self._row.format, range(first, self._count + 1), *self._cells(page), strict=False))

    def _integers(self, column: Sequence[int]) -> Sequence[str]:
        return [f"><v>{value}</v></c>" if abs(value) < MIN_ROUNDED_INTEGER else _TEXT % value for value in column]

    def _reals(self, column: Sequence[float]) -> Sequence[str]:
        # A spreadsheet has no infinity, so that becomes a text.
        return [_TEXT % text if text.endswith("e999") else f"><v>{text}</v></c>" for text in super()._reals(column)]

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        together = "".join(column)
        if _SURROGATES.search(together):
            raise InterfaceError("a text is not UTF-8, so it cannot be in a spreadsheet", advice="Write csv.")
        if max(map(len, column)) > _MAX_CELL_CHARACTERS:
            raise InterfaceError(
                f"a text or blob is longer than {_MAX_CELL_CHARACTERS:,} characters, the most in a spreadsheet's cell",
                advice="Write csv.",
            )
        if _ESCAPED.search(together):
            column = [_ESCAPED.sub(lambda match: f"_x{ord(match[0]):04X}_", text) for text in column]
        return [_TEXT % text for text in escaped(column, _ENTITIES)]

    def _marked_texts(self, column: Sequence[str]) -> Sequence[str]:
        self._texts(column)  # refuses one that is too long
        return [_TEXT % f"_x{ord(text[0]):04X}_{text[1:]}" for text in column]
