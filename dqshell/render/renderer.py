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
from typing import Any

from .format_settings import MODES, Settings
from .value_text import MarkedText, Value, blob_text, reals, safe_rows, sanitize, without_nul

type Page = Sequence[tuple[Value, ...]]
type Write = Callable[[str], object]
type Texts = Callable[[Sequence[Any]], Sequence[str]]


class Renderer:
    """Renders one result set. Call `columns` once, `rows` for every page, and `finish` at the end.

    As in sqlite3, a result without rows produces no output, unless it must be `lossless`. Texts may contain lone
    surrogates for invalid UTF-8 (PEP 383), which are passed on.

    A format overrides the hooks `_prepare`, `_head`, `_page` and `_tail`. `_page` gets all rows of a page, so that it
    can work column by column: a decision for the whole page costs nothing per cell. `_cells` converts them to
    texts with a hook for each type, such as `_integers`. If all values of a column have the same type, which is common,
    one call converts them. A format also sets these attributes:

    _nul                     how a NUL appears in the format's output. If it is found there, each text of the page is
                             cut at its first NUL, as sqlite3 does. With "", this class cuts nothing
    keeps_nul                texts are not cut at a NUL if `lossless` is set
    is_reusable              `columns` can begin another result after `finish`
    _sanitizes               control characters in cells must be made visible for a terminal
    _has_blob_literals       a terminal shows a blob as x'00ff'
    _blob_shown              how many bytes of such a blob are shown; None for all
    _first, _between, _last  the text before the first row, between two rows, and after the last one
    _row                     the text of a row with %s for each cell, unless the format has its own `_page`
    _null                    the text for NULL; None for the one in the settings

    `settings.lossless` asks for output from which the data can be read back exactly, as for an export.
    """

    _nul = "\0"
    keeps_nul = False
    is_reusable = False
    _sanitizes = True
    _has_blob_literals = True
    _blob_shown: int | None = 32
    _first = _between = _last = ""
    _row: str
    _null: str | None = None

    def __init__(self, settings: Settings, write: Write) -> None:
        self._settings = settings
        self._write = write
        self._names: tuple[str, ...] = ()
        self._started = False
        self._convert: dict[type, Texts] = {
            int: self._integers,
            float: self._reals,
            str: self._texts,
            MarkedText: self._marked_texts,
            bytes: self._blobs,
            type(None): self._nulls,
        }

    @property
    def is_seamless(self) -> bool:
        """Whether two results with the same columns look like one with all their rows."""
        return False

    def columns(self, names: Sequence[str]) -> None:
        """Set the names of the columns, before the first rows."""
        self._started = False
        if self._names and tuple(names) == self._names:  # the last result had the same columns, so it is prepared
            return
        if self._settings.for_terminal and self._sanitizes:
            names = [sanitize(name) for name in names]
        self._names = tuple([name.partition("\0")[0] for name in names])
        self._prepare()

    def rows(self, page: Page) -> None:
        """Add rows, each with one value per column."""
        if not page:
            return
        page = self._safe(page)
        text = self._page(page)
        # A NUL is rare, so one search in the finished text is cheaper than one in each cell.
        if self._nul and self._nul in text and not (self._settings.lossless and self.keeps_nul):
            text = self._page(without_nul(page))
        if self._started:
            self._write(self._between + text)
        else:
            self._write(self._head() + text)
        self._started = True

    def finish(self) -> None:
        """The result is complete."""
        if not self._started and self._settings.lossless and (head := self._head()):
            self._started = True
            self._write(head)
        if self._started and (tail := self._tail()):
            self._write(tail)

    def _safe(self, page: Page) -> Page:
        """Return the rows with their control characters made visible, if the output goes to a terminal.

        Blobs become literals such as x'00ff' there, unless the format or the settings have another notation for them.
        """
        settings = self._settings
        if not (settings.for_terminal and self._sanitizes):
            return page
        return safe_rows(page, self._has_blob_literals and not (settings.blobs or settings.quote), self._blob_shown)

    def _prepare(self) -> None:
        """Called when the column names are known."""

    def _head(self) -> str:
        return self._first

    def _page(self, page: Page) -> str:
        """The text of some rows."""
        return self._between.join(map(self._row.__mod__, zip(*self._cells(page), strict=True)))

    def _tail(self) -> str:
        return self._last

    # Values as texts.

    def _cells(self, page: Page) -> list[Sequence[str]]:
        """Convert the values of a page to texts. Returns a list of columns, not of rows."""
        if len(page) == 1:  # a single row gains nothing from being sorted into columns
            convert = self._convert
            return [convert[type(cell)]((cell,)) for cell in page[0]]
        return [self._column(column) for column in zip(*page, strict=True)]

    def _column(self, column: Sequence[Value]) -> Sequence[str]:
        kinds = set(map(type, column))
        if len(kinds) == 1:
            return self._convert[kinds.pop()](column)
        # Convert the values of each type together, and then put the texts back into the order of the rows.
        converted = {kind: iter(self._convert[kind]([cell for cell in column if type(cell) is kind])) for kind in kinds}
        return [next(converted[type(value)]) for value in column]

    def _integers(self, column: Sequence[int]) -> Sequence[str]:
        return list(map(repr, column))

    def _reals(self, column: Sequence[float]) -> Sequence[str]:
        return reals(column)

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        # On a terminal, the text NULL must not look like the value.
        if self._settings.for_terminal and self._settings.nullvalue == "NULL" and "NULL" in column:
            return ["'NULL'" if text == "NULL" else text for text in column]
        return column

    def _marked_texts(self, column: Sequence[str]) -> Sequence[str]:
        """Texts that an import must not take for blobs or numbers. None of their characters needs an escape."""
        return self._texts(column)

    def _blobs(self, column: Sequence[bytes]) -> Sequence[str]:
        return self._texts(self._blobs_as_texts(column))

    def _blobs_as_texts(self, column: Sequence[bytes]) -> Sequence[str]:
        """Blobs as texts, in the notation of `settings.blobs`.

        For a terminal and for lossless output, the default is the notation "exact": a backslash, an x, and hex digits.
        """
        settings = self._settings
        needs_sanitizing = settings.for_terminal and self._sanitizes
        form = settings.blobs
        if not form and (needs_sanitizing or settings.lossless):
            form = "exact"
        texts = [blob_text(blob, form) for blob in column]
        if needs_sanitizing:
            return [sanitize(text, keep="\n\t") for text in texts]
        return texts

    def _nulls(self, column: Sequence[None]) -> Sequence[str]:
        null = self._settings.nullvalue if self._null is None else self._null
        return [null] * len(column)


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
    renderer: Callable[[Settings, Write], Renderer] = getattr(import_module(f"{__package__}.{module}"), name)
    return renderer
