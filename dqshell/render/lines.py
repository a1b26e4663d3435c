r"""Write one value per line.

The modes are line (as in sqlite3) and vertical (like \x in psql and \G in mysql). They suit rows that are too wide for
a table:

    line            vertical
       id = 1       ************************** 1. row **************************
     name = Ada       id: 1
                    name: Ada

Both build `_row`, a template with %s for each value, which is then filled for each row (see renderer.py).
"""

from collections.abc import Sequence

from .renderer import Page, Renderer


def _template(names: Sequence[str], sizes: Sequence[int], width: int, rest: str) -> str:
    """Return a row's template for the % operator. Each line has a name, right-aligned in `width`, and `rest`."""
    lines = [" " * (width - size) + name.replace("%", "%%") + rest for name, size in zip(names, sizes, strict=True)]
    return "".join(lines)


class Line(Renderer):
    """line: `name = value`, with right-aligned names and an empty line between rows."""

    def _prepare(self) -> None:
        self._between = self._settings.row_separator
        # sqlite3 pads names by their number of bytes, to at least 5.
        sizes = [len(name.encode("utf-8", "surrogateescape")) for name in self._names]
        self._row = _template(self._names, sizes, max([5, *sizes]), " = %s" + self._between.replace("%", "%%"))


class Vertical(Renderer):
    """vertical: a numbered block for each row, with `name: value`. Further lines of a value are indented."""

    _nul = ""  # a text is not cut at a NUL

    def _prepare(self) -> None:
        self._count = 0
        sizes = [self._settings.cell_width(name) for name in self._names]
        width = max(sizes, default=0)
        self._indent = "\n" + " " * (width + 2)
        self._row = _template(self._names, sizes, width, ": %s\n")

    def _page(self, page: Page) -> str:
        blocks = []
        for number, row in enumerate(zip(*self._cells(page), strict=True), self._count + 1):
            blocks.append(f"{f' {number}. row ':*^60}\n{self._row % row}")
        self._count += len(page)
        return "".join(blocks)

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        if "\n" in "".join(column):
            column = [cell.replace("\n", self._indent) for cell in column]
        return super()._texts(column)
