"""Fit a result to the terminal without cutting anything: the mode auto.

The result is a table whose long cells continue on further lines. If the columns do not fit side by side even then, the
result is vertical: one value per line (see lines.py). If later rows need other widths than the first ones, the table
continues with the new widths below a horizontal line, which the code calls a rule. On a screen of 26 columns:

    +----+-------------------+
    | id |       title       |
    +----+-------------------+
    |  1 | The Art of        |
    |    | Computer          |
    |    | Programming       |
    +----+-------------------+

As in the base class (table.py), the first rows are held back as a sample, until `_write_sample` chooses the form and
the widths. A negative width means that the column is aligned to the right.
"""

from collections.abc import Sequence

from .cell_lines import lines, wrapped
from .format_settings import Settings
from .lines import Vertical
from .renderer import Page, Renderer, Write
from .table import Row, TableRenderer
from .value_text import are_numbers

# The sample, which decides the form, ends after this many rows, or after this many seconds.
_SAMPLE_ROWS = 1000
_SAMPLE_SECONDS = 0.1

_MIN_COLUMN_CHARACTERS = 4  # of a column, if late rows leave no room for readable ones
_MIN_WRAP_CHARACTERS = 10  # the least width in which texts are wrapped
_LONG_NAME_CHARACTERS = 20  # a longer name of a column is usually an expression, and may be wrapped
_LONGEST_NUMBER = len("-1.2345678901234567e+300")


def open_auto(settings: Settings, write: Write) -> Renderer:
    if settings.max_width is None or settings.exact_widths:
        return TableRenderer(settings, write)
    return FittedTable(settings, write, settings.max_width)


class FittedTable(TableRenderer):
    """A table that is at most `screen` characters wide, or else the vertical form."""

    _shortens_blobs = True  # which a plain table does not do

    def __init__(self, settings: Settings, write: Write, screen: int) -> None:
        super().__init__(settings, write)
        self._screen = screen
        self._vertical: Vertical | None = None
        self._pages: list[Page] = []  # until the form is chosen
        self._first_rows: list[Row] = []  # the rows of `_pages`, with each value as text

    def _prepare(self) -> None:
        super()._prepare()
        self._needed = self._widths  # the width of the longest line in each column so far; negative if right-aligned
        self._types: list[set[type]] = [set() for _ in self._names]
        self._measure_lines([self._names])

    def rows(self, page: Page) -> None:
        if self._vertical is not None:
            self._vertical.rows(page)
            return
        if self._is_sampling:
            self._pages.append(page)
        for types, column in zip(self._types, zip(*page, strict=True), strict=False):  # an empty page has no columns
            types.update(map(type, column))
        super().rows(page)

    def finish(self) -> None:
        if self._vertical is None:
            super().finish()
        if self._vertical is not None:  # finishing the table may have chosen this form just now
            self._vertical.finish()

    def _add_to_sample(self, rows: Sequence[Row]) -> None:
        self._first_rows += rows  # they can be broken into lines only when the widths are known

    def _has_sampled_enough(self, seconds: float) -> bool:
        return len(self._first_rows) >= _SAMPLE_ROWS or seconds >= _SAMPLE_SECONDS

    def _write_sample(self) -> None:
        sample, self._first_rows = self._first_rows, []
        pages, self._pages = self._pages, []
        self._measure_lines(sample)
        if sample and not self._fits(self._least_widths()):
            self._vertical = Vertical(self._settings, self._write)
            self._vertical.columns(self._names)
            for page in pages:
                self._vertical.rows(page)
            return
        self._widths = self._fit_to_screen(self._needed)
        self._lay_out()
        self._write(self._head() + self._wrapped_rows(sample))

    def _stream(self, rows: Sequence[Row]) -> None:
        """Write rows that come after the sample. If they change the widths, a rule comes first."""
        needed, widths = self._needed, self._widths
        self._measure_lines(rows)
        if self._needed != needed:
            self._widths = self._fit_to_screen(self._needed)
            self._lay_out()
        if self._widths != widths:
            self._write(self._rule())
            self._rule_due = False  # the next row needs no second rule above it
        self._write(self._wrapped_rows(rows))

    # The widths.

    def _measure_lines(self, rows: Sequence[Row]) -> None:
        """Note how wide the columns would have to be for these rows, but not wider than --wrap or .width allow."""
        needed = list(self._needed)
        for place, column in enumerate(zip(*rows, strict=True)):
            texts = column
            if not "".join(column).isprintable():
                texts = tuple(line for cell in column for line in lines(cell, 0, word_wrap=False))
            width = min(self._widest(texts), self._wraps[place] or self._screen)
            if width > abs(needed[place]):
                needed[place] = -width if needed[place] < 0 else width
        self._needed = needed

    def _least_widths(self) -> list[int]:
        """The narrowest columns that can still be read. Numbers and ordinary names stay on one line."""
        least = []
        for name, needed, types in zip(self._names, self._needed, self._types, strict=True):
            width = max(_MIN_WRAP_CHARACTERS, min(self._width(name), _LONG_NAME_CHARACTERS))
            if are_numbers(types):
                width = max(width, _LONGEST_NUMBER)
            least.append(min(abs(needed), width))
        return least

    @property
    def _borders(self) -> int:
        """The width that a line takes besides its cells: the frame and the separators, without the line end."""
        return len(self._start + self._separator * (len(self._names) - 1) + self._end) - 1

    def _fits(self, widths: Sequence[int]) -> bool:
        return sum(widths) + self._borders <= self._screen

    def _fit_to_screen(self, widths: list[int]) -> list[int]:
        """Divide the screen among the columns, which would like to have these `widths`.

        Each begins with its least width. The rest goes, character by character, to the narrowest column that needs
        more.
        """
        shares = self._least_widths()
        if not self._fits(shares):  # rows after the sample need more room, and it is too late for the vertical form
            shares = [min(share, _MIN_COLUMN_CHARACTERS) for share in shares]
        for _ in range(self._screen - self._borders - sum(shares)):
            cramped = [place for place, share in enumerate(shares) if share < abs(widths[place])]
            if not cramped:
                break
            shares[min(cramped, key=shares.__getitem__)] += 1
        return [-share if width < 0 else share for share, width in zip(shares, widths, strict=True)]

    # The lines.

    def _wrapped_rows(self, rows: Sequence[Row]) -> str:
        rows, ends = self._break_into_lines(rows)
        self._ruled = self._ruled or not all(ends)  # once a row takes several lines, rules separate the rows
        return self._lines(rows, ends)

    def _must_break(self, rows: Sequence[Row]) -> bool:
        """Whether a cell needs several lines, because it is wider than its column, or has a control character."""
        return any(
            not "".join(column).isprintable() or self._widest(column) > abs(width)
            for width, column in zip(self._widths, zip(*rows, strict=True), strict=False)  # there may be no rows
        )

    def _lines_of_cells(self, row: Row) -> list[list[str]]:
        return [
            [piece for line in lines(cell, 0, word_wrap=False) for piece in wrapped(line, abs(width), self._width)]
            for cell, width in zip(row, self._widths, strict=True)
        ]

    def _head(self) -> str:
        heading, _ = self._break_into_lines([self._names])
        names = [self._separator.join(map(self._centre, line, self._widths, strict=False)) for line in heading]
        return self._rule() + "".join(self._start + line + self._end for line in names) + self._rule()
