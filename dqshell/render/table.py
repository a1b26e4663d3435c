"""Lay out rows side by side as sqlite3 does, but streaming: column, table, box and markdown.

sqlite3 reads all rows before it knows the widths of the columns. We hold back only a sample: the rows of the first
second, up to SAMPLE_BYTES. A result that ends before that looks exactly like in sqlite3:

    column      table
    id  name    +----+------+
    --  ----    | id | name |
    1   Ada     +----+------+
                | 1  | Ada  |
                +----+------+

If later rows need more room, a terminal gets a new table with a new heading. A program expects only one heading, so in
a file or pipe, a cell that is too wide pushes the following cells to the right. No value is cut, however narrow the
screen is.

In the code, a rule is the horizontal line between two rows, and a negative width means alignment to the right.
"""

import marshal
import re
from collections.abc import Sequence
from io import BufferedRandom, BytesIO
from typing import IO

from ..sqltext.quoting import text_literal
from ..system import clock
from ..system.atomic_file import scratch_file
from .cell_lines import lines
from .format_settings import Settings
from .renderer import Page, Renderer, Write
from .value_text import are_numbers, is_narrow, markdown_cell

type Row = Sequence[str]

SAMPLE_BYTES = 4 << 20
SAMPLE_SECONDS = 1.0

_CHARACTERS_PER_WRITE = 1 << 20  # characters in one write; a single huge cell makes every line huge

_CONTROLS = re.compile("[\x00-\x1f]")


class ColumnRenderer(Renderer):
    """column: blanks between columns, dashes under the names; also the base of the other three formats.

    At first, rows are measured and wait in `_sample` for `_write_sample`. Later ones are written at once. With exact
    widths, the sample is a temporary file, and takes all rows.

    Calling `rows` with an empty page only checks the clock, so that a caller who waits for rows can have the sample
    written. The base class provides the column `_names`, and turns values into texts (`_cells`).

    A row with long cells takes several lines of the screen. After `_break_into_lines`, a `Row` is one such line, and
    `ends` says for each line whether it is the last one of its row.
    """

    _cuts_at_nul = False  # `lines` ends a cell at its first NUL
    _shortens_blobs = False
    _start = ""
    _separator = "  "
    _end = "\n"

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._width = settings.cell_width  # a function that measures a text; `_widths` are those of the columns
        self._has_literals = settings.quote
        self._since: float | None = None  # time of the sample's first row
        self._sample: IO[bytes] = BytesIO()
        self._is_sampling = True
        self._kinds: list[set[type]] = []  # the types of the values in each column; only with `numbers_right`
        self._ruled = False  # whether rules separate the rows, because some have several lines
        self._rule_due = False  # whether the last line that was written ended a row

    def rows(self, page: Page) -> None:
        if self._settings.numbers_right and self._is_sampling and page:
            self._kinds = self._kinds or [set() for _ in self._names]
            for kinds, column in zip(self._kinds, zip(*page, strict=True), strict=True):
                kinds.update(map(type, column))
        rows: Sequence[Row] = self._cells(page)
        if rows and self._is_sampling:
            if self._since is None:
                self._since = clock.monotonic()
            self._add_to_sample(rows)
        elif rows:
            self._stream(rows)
        if self._is_sampling and self._since is not None and self._has_sampled_enough(clock.monotonic() - self._since):
            self._write_sample()

    def finish(self) -> None:
        """Write what is left. A result without rows prints nothing, unless it is to be read back (`lossless`)."""
        if self._is_sampling and (self._since is not None or self._settings.lossless):
            self._write_sample()
        if not self._is_sampling and (tail := self._tail()):
            self._write(tail)

    def _prepare(self) -> None:
        widths = self._settings.widths[: len(self._names)]
        widths += [0] * (len(self._names) - len(widths))
        self._widths = widths
        self._wraps = [abs(width) or self._settings.wrap for width in widths]  # where cells are wrapped; 0 for never
        self._heading = [
            lines(name, wrap, self._settings.word_wrap)[0] for name, wrap in zip(self._names, self._wraps, strict=True)
        ]

    def _measure(self, rows: Sequence[Row]) -> tuple[Sequence[Row], list[bool]]:
        """Break rows into lines as `_break_into_lines` does, and widen the columns for them."""
        rows, ends = self._break_into_lines(rows)
        self._ruled = self._ruled or not all(ends)
        self._widths = self._widths_for([self._heading, *rows])
        return rows, ends

    def _add_to_sample(self, rows: Sequence[Row]) -> None:
        if self._settings.exact_widths and not self._sample.tell():
            self._sample = BufferedRandom(scratch_file())  # type: ignore[arg-type]  # it disappears with this object
        data = marshal.dumps(self._measure(rows))  # type: ignore[arg-type]  # lists of tuples
        marshal.dump(data, self._sample)  # a second time, as one bytes object, which is faster to read from a file

    def _has_sampled_enough(self, seconds: float) -> bool:
        if self._settings.exact_widths:
            return False
        return self._sample.tell() >= SAMPLE_BYTES or seconds >= SAMPLE_SECONDS

    def _write_sample(self) -> None:
        """Fix the widths, and write the sample."""
        self._widths = self._widths_for([self._heading])  # there may be no rows
        self._lay_out()
        self._write(self._head())
        with self._sample as sample:
            size = sample.tell()
            sample.seek(0)
            while sample.tell() < size:
                self._write_lines(*marshal.loads(marshal.load(sample)))

    def _stream(self, rows: Sequence[Row]) -> None:
        """Write rows that came after the sample."""
        if not self._settings.for_terminal:
            self._write_lines(*self._break_into_lines(rows))
            return
        widths, tail = self._widths, self._tail()
        rows, ends = self._measure(rows)
        if self._widths != widths:
            self._lay_out()
            self._write(f"{tail}\n{self._head()}")
            self._rule_due = False
        self._write_lines(rows, ends)

    def _write_lines(self, rows: Sequence[Row], ends: list[bool]) -> None:
        count = _CHARACTERS_PER_WRITE // (sum(map(abs, self._widths)) + 1) + 1  # lines in one write
        for start in range(0, len(rows), count):
            self._write(self._lines(rows[start : start + count], ends[start : start + count]))

    def _widths_for(self, rows: Sequence[Row]) -> list[int]:
        """The column widths needed for all rows so far, including these; negative for right-aligned columns."""
        return [
            # The sign of a width is its alignment, and must survive.
            max(abs(width), self._widest(column)) * (-1 if width < 0 else 1)
            for width, column in zip(self._widths, zip(*rows, strict=True), strict=True)
        ]

    def _widest(self, column: Sequence[str]) -> int:
        return max(map(len if is_narrow("".join(column)) else self._width, column))

    def _lay_out(self) -> None:
        """End the sampling: fix the widths, and make the template for a line."""
        self._is_sampling = False
        for place, kinds in enumerate(self._kinds):
            if are_numbers(kinds):
                self._widths[place] = -abs(self._widths[place])
        # For %, a negative width aligns to the left. For us, it aligns to the right.
        cells = [f"%{-width}s" for width in self._widths]
        self._template = self._start + self._separator.join(cells) + self._end

    def _break_into_lines(self, rows: Sequence[Row]) -> tuple[Sequence[Row], list[bool]]:
        """Return the rows as lines of the screen, and for each line whether it is the last of its row."""
        if not self._must_break(rows):
            return rows, [True] * len(rows)
        broken: list[Row] = []
        ends: list[bool] = []
        for row in rows:
            cells = self._lines_of_cells(row)
            height = max(map(len, cells))
            for cell in cells:
                cell.extend([""] * (height - len(cell)))
            broken.extend(zip(*cells, strict=True))
            ends.extend([False] * (height - 1) + [True])
        return broken, ends

    def _lines_of_cells(self, row: Row) -> list[list[str]]:
        return [lines(cell, wrap, self._settings.word_wrap) for cell, wrap in zip(row, self._wraps, strict=True)]

    def _must_break(self, rows: Sequence[Row]) -> bool:
        """Whether a cell may need several lines. Usually none does, so the cheapest tests come first."""
        whole_rows = list(map("".join, rows))
        together = "".join(whole_rows)
        if not together.isprintable() and _CONTROLS.search(together):
            return True
        narrowest = min([wrap for wrap in self._wraps if wrap], default=0)
        if not narrowest or max(map(len, whole_rows), default=0) < narrowest:
            return False
        columns = zip(*rows, strict=True)
        return any(wrap and max(map(len, column)) >= wrap for wrap, column in zip(self._wraps, columns, strict=True))

    def _lines(self, rows: Sequence[Row], ends: list[bool]) -> str:
        """The lines of the screen as text, with the rules between rows."""
        texts = self._format_lines(rows)
        if self._ruled:
            rule = self._rule()
            for place, end in enumerate(ends):
                if self._rule_due:
                    texts[place] = rule + texts[place]
                self._rule_due = end
        else:
            self._rule_due = True  # if a later row has several lines, it needs a rule above it
        return "".join(texts)

    def _format_lines(self, rows: Sequence[Row]) -> list[str]:
        """Return the text of each line. The template is much faster than `_line`, and is used wherever it is right."""
        text = "".join(map("".join, rows))
        if not is_narrow(text):  # the template pads by characters, not by cells of the screen
            return [self._line(row) for row in rows]
        return list(map(self._template.__mod__, map(tuple, rows)))

    def _line(self, row: Row) -> str:
        return self._start + self._separator.join(map(self._pad, row, self._widths, strict=False)) + self._end

    def _pad(self, cell: str, width: int) -> str:
        missing = abs(width) - self._width(cell)
        if width < 0:
            return " " * missing + cell
        return cell + " " * missing

    def _head(self) -> str:
        if not self._settings.headers:
            return ""
        names = self._separator.join(map(self._pad, self._heading, self._widths, strict=False))
        return f"{names}\n{'  '.join(['-' * abs(width) for width in self._widths])}\n"

    def _rule(self) -> str:
        """The line between two rows."""
        return "\n"

    # A column of literals, for .mode --quote.

    def _text(self, text: str) -> str:
        return text_literal(text.partition("\0")[0]) if self._has_literals else super()._text(text)

    def _blob(self, blob: bytes) -> str:
        return f"x'{blob.hex()}'" if self._has_literals else super()._blob(blob)

    def _null(self) -> str:
        return "NULL" if self._has_literals else super()._null()


class TableRenderer(ColumnRenderer):
    """table: a frame of ASCII characters."""

    _start = "| "
    _separator = " | "
    _end = " |\n"
    # The signs of each horizontal line: at its beginning, along the cells, between them, and at its end.
    _top = "+-++"
    _middle = "+-++"
    _bottom = "+-++"

    def _head(self) -> str:
        names = self._separator.join(map(self._centre, self._heading, self._widths, strict=False))
        return self._horizontal_line(self._top) + self._start + names + self._end + self._horizontal_line(self._middle)

    def _centre(self, cell: str, width: int) -> str:
        missing = abs(width) - self._width(cell)
        return " " * (missing // 2) + cell + " " * (missing - missing // 2)

    def _horizontal_line(self, signs: str) -> str:
        """Return a horizontal line that is drawn with these four signs, or "" without signs."""
        if not signs:
            return ""
        lines = [signs[1] * (abs(width) + 2) for width in self._widths]
        return signs[0] + signs[2].join(lines) + signs[3] + "\n"

    def _rule(self) -> str:
        return self._horizontal_line(self._middle)

    def _tail(self) -> str:
        return self._horizontal_line(self._bottom)


class BoxRenderer(TableRenderer):
    """box: a frame of Unicode characters."""

    _start = "│ "
    _separator = " │ "
    _end = " │\n"
    _top = "┌─┬┐"
    _middle = "├─┼┤"
    _bottom = "└─┴┘"


class MarkdownRenderer(TableRenderer):
    """markdown: a GitHub Markdown table, in which each row takes exactly one line."""

    _has_blob_literals = False
    _top = ""
    _middle = "|-||"
    _bottom = ""

    def _prepare(self) -> None:
        super()._prepare()
        self._wraps = [0] * len(self._names)
        self._heading = [markdown_cell(name) for name in self._names]

    def _text(self, text: str) -> str:
        return markdown_cell(super()._text(text))

    def _null(self) -> str:
        return markdown_cell(super()._null())
