"""Write the rows of a spreadsheet (.xlsx) as the XML of its sheet. Only files have this format.

Spreadsheets keep only 15 digits of a number, so a longer integer is written as a text. Texts are marked as such, so
that a spreadsheet never takes one for a formula, a number or a date. The row (7, "=1+1") becomes:

    <row r="1"><c r="A1"><v>7</v></c><c r="B1" t="inlineStr"><is><t xml:space="preserve">=1+1</t></is></c></row>

Gnumeric ignores a cell without a reference such as A1. The methods for values return what follows that reference.

The caller packs this XML into the ZIP archive that an .xlsx file is.
"""

import re
from string import ascii_uppercase

from ..errors import InterfaceError
from .delimited import xml_text
from .renderer import Page, Renderer
from .value_text import MIN_ROUNDED_INTEGER

_MAX_SHEET_ROWS = 1 << 20
_MAX_SHEET_COLUMNS = 1 << 14
_MAX_CELL_CHARACTERS = 32767

_TEXT = ' t="inlineStr"><is><t xml:space="preserve">%s</t></is></c>'
# XML cannot contain these characters. A text that looks like their escapes must be escaped, too.
_ESCAPED = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]|_(?=x[0-9A-Fa-f]{4})")
_SURROGATES = re.compile(r"[\ud800-\udfff]")


class Sheet(Renderer):
    """xlsx: a <row> for each row. Raises InterfaceError for what does not fit into a spreadsheet."""

    _cuts_at_nul = False
    _last = "</sheetData></worksheet>"
    _count = 0  # the number of the last row
    _row = ""  # for `format`, with the row's number and its cells

    def _prepare(self) -> None:
        self._count = int(self._settings.headers)
        if len(self._names) > _MAX_SHEET_COLUMNS:
            raise InterfaceError(f"a spreadsheet has at most {_MAX_SHEET_COLUMNS:,} columns", advice="Write csv.")
        cells = [f'<c r="{_letters(place)}{{0}}"{{{place}}}' for place in range(1, len(self._names) + 1)]
        self._row = '<row r="{0}">' + "".join(cells) + "</row>"

    def _head(self) -> str:
        names = ""
        if self._settings.headers:
            names = self._row.format(1, *map(self._text, self._names))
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
        return "".join([self._row.format(number, *row) for number, row in enumerate(self._cells(page), first)])

    def _integer(self, number: int) -> str:
        return f"><v>{number}</v></c>" if abs(number) < MIN_ROUNDED_INTEGER else _TEXT % number

    def _real(self, number: float) -> str:
        """A spreadsheet has no infinity, so that becomes a text."""
        text = super()._real(number)
        return _TEXT % text if text.endswith("e999") else f"><v>{text}</v></c>"

    def _text(self, text: str) -> str:
        if len(text) > _MAX_CELL_CHARACTERS:
            raise InterfaceError(
                f"a text or blob is longer than {_MAX_CELL_CHARACTERS:,} characters, the most in a spreadsheet's cell",
                advice="Write csv.",
            )
        if not text.isprintable() or "_x" in text:  # rare, and quicker to find than by the patterns
            if _SURROGATES.search(text):
                raise InterfaceError("a text is not UTF-8, so it cannot be in a spreadsheet", advice="Write csv.")
            text = _ESCAPED.sub(lambda match: f"_x{ord(match[0]):04X}_", text)
        return _TEXT % xml_text(text).replace("\r", "&#13;")

    def _marked_text(self, text: str) -> str:
        self._text(text)  # refuses one that is too long
        return _TEXT % f"_x{ord(text[0]):04X}_{text[1:]}"

    def _null(self) -> str:
        return "/>"


def _letters(place: int) -> str:
    """The name of a column: A for the first, Z for the 26th, and then AA."""
    before, last = divmod(place - 1, len(ascii_uppercase))
    return (_letters(before) if before else "") + ascii_uppercase[last]
