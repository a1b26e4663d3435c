r"""Write one value per line.

The modes are line (as in sqlite3) and vertical (like \x in psql and \G in mysql). They suit rows that are too wide for
a table:

    line            vertical
       id = 1       ************************** 1. row **************************
     name = Ada       id: 1
                    name: Ada
"""

from collections.abc import Sequence

from .renderer import Page, Renderer


def _aligned(names: Sequence[str], sizes: Sequence[int], width: int) -> list[str]:
    """The names, which have these sizes, aligned to the right in `width`."""
    return [" " * (width - size) + name for name, size in zip(names, sizes, strict=True)]


class Line(Renderer):
    """line: `name = value`, with right-aligned names and an empty line between rows."""

    def _prepare(self) -> None:
        end = self._between = self._settings.row_separator
        # sqlite3 pads names by their number of bytes, to at least 5.
        sizes = [len(name.encode("utf-8", "surrogateescape")) for name in self._names]
        labels = [f"{name} = " for name in _aligned(self._names, sizes, max([5, *sizes]))]
        self._lay_out_row("".join(labels[:1]), [end + label for label in labels[1:]], end)


class Vertical(Renderer):
    """vertical: a numbered block for each row, with `name: value`. Further lines of a value are indented."""

    _cuts_at_nul = False
    _count = 0  # of the rows so far
    _new_line = "\n"  # with the blanks that begin a further line

    def _prepare(self) -> None:
        self._count = 0
        sizes = [self._settings.cell_width(name) for name in self._names]
        width = max(sizes, default=0)
        self._new_line = "\n" + " " * (width + 2)
        labels = [f"\n{name}: " for name in _aligned(self._names, sizes, width)]
        self._lay_out_row("".join(labels[:1]), labels[1:], "\n")

    def _page(self, page: Page) -> str:
        pieces = []
        for row in page:
            self._count += 1
            pieces.append(f"{f' {self._count}. row ':*^60}")
            pieces.append(super()._page([row]))
        return "".join(pieces)

    def _text(self, text: str) -> str:
        return super()._text(text.replace("\n", self._new_line))
