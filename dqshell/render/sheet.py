"""Write the rows of a spreadsheet (.xlsx) as the XML of its sheet. Only files have this format.

Spreadsheets keep only 15 digits of a number, so a longer integer is written as a text. Texts are marked as such, so
that a spreadsheet never takes one for a formula, a number or a date. The row (7, "=1+1") becomes:

    <row><c><v>7</v></c><c t="inlineStr"><is><t xml:space="preserve">=1+1</t></is></c></row>

The caller packs this XML into the ZIP archive that an .xlsx file is.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ..errors import InterfaceError
from .renderer import Page, Renderer
from .values import MIN_ROUNDED_INTEGER, escaped

_MAX_SHEET_ROWS = 1 << 20
_MAX_SHEET_COLUMNS = 1 << 14
_MAX_CELL_CHARACTERS = 32767

_TEXT = '<c t="inlineStr"><is><t xml:space="preserve">%s</t></is></c>'
# XML cannot contain these characters. A text that looks like their escapes must be escaped, too.
_ESCAPED = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]|_(?=x[0-9A-Fa-f]{4})")
_SURROGATES = re.compile("[\ud800-\udfff]")
_ENTITIES = (("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("\r", "&#13;"))


class Sheet(Renderer):
    """xlsx: a <row> for each row. Raises InterfaceError for what does not fit into a spreadsheet."""

    _null = "<c/>"
    _last = "</sheetData></worksheet>"

    def _prepare(self) -> None:
        self._room = _MAX_SHEET_ROWS  # the number of rows that still fit
        if self._settings.headers:
            self._room -= 1
        if len(self._names) > _MAX_SHEET_COLUMNS:
            raise InterfaceError(f"a spreadsheet has at most {_MAX_SHEET_COLUMNS:,} columns", advice="Write csv.")

    def _head(self) -> str:
        names = ""
        if self._settings.headers:
            names = f"<row>{''.join(self._texts(self._names))}</row>"
        return (
            '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\n<worksheet '
            f'xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"><sheetData>{names}'
        )

    def _page(self, page: Page) -> str:
        self._room -= len(page)
        if self._room < 0:
            message = f"a spreadsheet has at most {_MAX_SHEET_ROWS:,} rows"
            raise InterfaceError(message, advice="Write csv, or fewer rows.")
        rows = "</row><row>".join(map("".join, zip(*self._cells(page), strict=True)))
        return f"<row>{rows}</row>"

    def _integers(self, column: Sequence[int]) -> Sequence[str]:
        return [f"<c><v>{value}</v></c>" if abs(value) < MIN_ROUNDED_INTEGER else _TEXT % value for value in column]

    def _reals(self, column: Sequence[float]) -> Sequence[str]:
        # A spreadsheet has no infinity, so that becomes a text.
        return [_TEXT % text if text.endswith("e999") else f"<c><v>{text}</v></c>" for text in super()._reals(column)]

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
