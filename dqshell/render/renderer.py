"""Define the base of all formats, which takes a result in pages and writes it as text.

A result may be larger than the memory, so it is written while it arrives. A page is the list of rows that came at once:

    renderer = open_renderer(Settings("csv"), sys.stdout.write)
    renderer.columns(["id", "name"])
    renderer.rows([(1, "Ada"), (2, "Grace")])    # for each page
    renderer.finish()
"""

from collections.abc import Callable, Sequence
from functools import cache
from importlib import import_module

from .conversions import blob_text, real_text
from .format_settings import MODES, Settings
from .value_text import MarkedText, sanitize

type Page = Sequence[tuple[object, ...]]  # values of SQL; JSON also takes nested objects and lists
type Write = Callable[[str], object]

_SHOWN_BLOB_BYTES = 32


class Renderer:
    """Renders one result set. Call `columns` once, `rows` for every page, and `finish` at the end.

    As in sqlite3, a result without rows produces no output, unless it must be `lossless`. Texts may contain lone
    surrogates for invalid UTF-8 (PEP 383), which are passed on.

    A format says two things. How a value looks: it overrides the method for that type, such as `_integer` or `_text`.
    And what stands around the values: `_prepare` passes that to `_lay_out_row`, and `_head` and `_tail` return what
    comes before and after all rows. A format also sets these attributes:

    _cuts_at_nul             a text ends at its first NUL, as in sqlite3
    keeps_nul                but not if `lossless` is set
    is_reusable              `columns` can begin another result after `finish`
    _sanitizes               control characters in cells must be made visible for a terminal
    _has_blob_literals       a terminal shows a blob as x'00ff'
    _shortens_blobs          and only the beginning of a long one
    _first, _between, _last  the text before the first row, between two rows, and after the last one

    `settings.lossless` asks for output from which the data can be read back exactly, as for an export.
    """

    _cuts_at_nul = True
    keeps_nul = False
    is_reusable = False
    _sanitizes = True
    _has_blob_literals = True
    _shortens_blobs = True
    _first = ""
    _between = ""
    _last = ""

    def __init__(self, settings: Settings, write: Write) -> None:
        self._settings = settings
        self._write = write
        self._names: tuple[str, ...] = ()
        self._started = False
        self._row_start = ""
        self._after_cells: list[str] = []
        # What the settings mean for each value.
        self._is_lossless = settings.lossless
        self._must_cut = self._cuts_at_nul and not (settings.lossless and self.keeps_nul)
        self._must_sanitize = self._sanitizes and settings.for_terminal
        has_blob_form = bool(settings.blobs or settings.quote)
        self._shows_literals = self._must_sanitize and self._has_blob_literals and not has_blob_form
        self._blob_form = settings.blobs or ("exact" if self._must_sanitize or settings.lossless else "")
        self._null_text = settings.nullvalue
        self._shows_null = settings.for_terminal and settings.nullvalue == "NULL"

    @property
    def is_seamless(self) -> bool:
        """Whether two results with the same columns look like one with all their rows."""
        return False

    def columns(self, names: Sequence[str]) -> None:
        """Set the names of the columns, before the first rows."""
        self._started = False
        if self._names and tuple(names) == self._names:  # the last result had the same columns, so it is prepared
            return
        if self._must_sanitize:
            names = [sanitize(name) for name in names]
        self._names = tuple([name.partition("\0")[0] for name in names])
        self._prepare()

    def rows(self, page: Page) -> None:
        """Add rows, each with one value per column."""
        if not page:
            return
        text = self._page(page)
        if self._started:
            self._write(self._between + text)
        else:
            self._write(self._head() + text)
        self._started = True

    def finish(self) -> None:
        """The result is complete."""
        if not self._started and self._is_lossless and (head := self._head()):
            self._started = True
            self._write(head)
        if self._started and (tail := self._tail()):
            self._write(tail)

    # What stands around the values.

    def _prepare(self) -> None:
        """Called when the column names are known."""

    def _lay_out_row(self, start: str, gaps: list[str], end: str) -> None:
        """Set the texts before the first cell of a row, between each two cells, and after the last one."""
        self._row_start = start
        self._after_cells = [*gaps, end]

    def _head(self) -> str:
        return self._first

    def _page(self, page: Page) -> str:
        """The text of some rows."""
        pieces: list[str] = []
        start, later_start = self._row_start, self._between + self._row_start
        for row in page:
            assert len(row) == len(self._after_cells)
            if start:
                pieces.append(start)
            for place, after in enumerate(self._after_cells):
                pieces.append(self._cell(row[place]))
                pieces.append(after)
            start = later_start
        return "".join(pieces)

    def _tail(self) -> str:
        return self._last

    # The values.

    def _cells(self, page: Page) -> list[tuple[str, ...]]:
        """The rows with each value as text."""
        return [tuple([self._cell(value) for value in row]) for row in page]

    def _cell(self, value: object) -> str:
        """A value as text. Only `lossless` output has marked texts."""
        if isinstance(value, int):
            return self._integer(value)
        if isinstance(value, str):
            if self._is_lossless and type(value) is MarkedText:
                return self._marked_text(value)
            return self._text(self._shown(value))
        if isinstance(value, float):
            return self._real(value)
        if value is None:
            return self._null()
        if isinstance(value, bytes):
            return self._text(self._literal(value)) if self._shows_literals else self._blob(value)
        return self._nested(value)

    def _shown(self, text: str) -> str:
        """The text with its control characters made visible for a terminal, or else up to where it is cut."""
        if self._must_sanitize:
            return text if text.isprintable() else sanitize(text.replace("\r\n", "\n"), keep="\n\t")
        if self._must_cut and "\0" in text:
            return text.partition("\0")[0]
        return text

    def _literal(self, blob: bytes) -> str:
        if self._shortens_blobs and len(blob) > _SHOWN_BLOB_BYTES:
            return f"x'{blob[:_SHOWN_BLOB_BYTES].hex()}…' ({len(blob)} bytes)"
        return f"x'{blob.hex()}'"

    def _integer(self, number: int) -> str:
        return str(number)

    def _real(self, number: float) -> str:
        return real_text(number)

    def _text(self, text: str) -> str:
        """On a terminal, the text NULL must not look like the value."""
        return "'NULL'" if self._shows_null and text == "NULL" else text

    def _marked_text(self, text: str) -> str:
        """A text that an import must not take for a blob or a number. None of its characters needs an escape."""
        return self._text(text)

    def _blob(self, blob: bytes) -> str:
        """A blob in the notation of `settings.blobs`.

        For a terminal and for lossless output, the default is the notation "exact": a backslash, an x, and hex digits.
        """
        text = blob_text(blob, self._blob_form)
        return self._text(sanitize(text, keep="\n\t") if self._must_sanitize else text)

    def _null(self) -> str:
        return self._null_text

    def _nested(self, value: object) -> str:
        raise TypeError(f"this format cannot write a {type(value).__name__}")


def open_renderer(settings: Settings, write: Write) -> Renderer:
    """Return a renderer for one result set in the selected mode. It passes its text to `write`."""
    return _renderer_of(settings.mode)(settings, write)


@cache
def _renderer_of(mode: str) -> Callable[[Settings, Write], Renderer]:
    """The module of a mode is imported on first use, so that a short run does not pay for all of them."""
    if mode in MODES:
        module, name = MODES[mode][0].split(".")
    elif mode == "xlsx":
        module, name = "sheet", "Sheet"
    else:
        module, name = "tabulated", "Tabulated"
    renderer: Callable[[Settings, Write], Renderer] = getattr(import_module(f"dqshell.render.{module}"), name)
    return renderer
