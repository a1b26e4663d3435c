"""Hold the settings for results: `.mode`, `.headers`, `.separator`, `.nullvalue` and `.width`.

A mode is a format of results, such as csv or table. Dot-commands and options change a `Settings`, and `open_renderer`
(renderer.py) picks the renderer for it. The settings affect each other as in sqlite3, so that its scripts give the same
output. For example, `.mode csv` also sets the separators, and `.mode column` turns the headers on, unless the user has
chosen with `.headers`.
"""

from collections.abc import Callable, Mapping
from typing import Any

from ..errors import InterfaceError
lazy from .value_text import cell_width

# For each mode, what makes its renderer, and the column and row separators that it sets (None leaves them unchanged).
# In the order in which sqlite3 tries them: an abbreviation selects the first match. The modes after json are our own.
MODES: dict[str, tuple[str, str | None, str | None]] = {
    "line": ("lines.Line", None, "\n"),
    "column": ("table.ColumnRenderer", None, "\n"),
    "list": ("delimited.List", "|", "\n"),
    "html": ("delimited.Html", None, None),
    "tcl": ("delimited.Tcl", " ", "\n"),
    "csv": ("delimited.Csv", ",", "\r\n"),
    "tabs": ("delimited.List", "\t", None),
    "insert": ("literals.Insert", None, None),
    "quote": ("literals.Quote", ",", "\n"),
    "ascii": ("delimited.List", "\x1f", "\x1e"),
    "markdown": ("table.MarkdownRenderer", None, None),
    "table": ("table.TableRenderer", None, None),
    "box": ("table.BoxRenderer", None, None),
    "qbox": ("table.BoxRenderer", None, None),
    "json": ("json_text.Json", None, None),
    "jsonl": ("json_text.JsonLines", None, None),
    "tsv": ("delimited.Tsv", None, None),
    "vertical": ("lines.Vertical", None, None),
    "auto": ("auto.open_auto", None, None),
}
MODE_NAMES = list(MODES)
_TABLES = ("column", "table", "box", "markdown", "auto")
_BASE_MODES = {"qbox": "box", "tabs": "list"}  # modes that differ from another one only in their settings

# Formats of the package tabulate. They are for small results, because tabulate needs all rows at once. Names that both
# have, such as html and tsv, select ours.
TABULATE_MODES = (
    "asciidoc colon_grid double_grid double_outline fancy_grid fancy_outline github grid heavy_grid heavy_outline jira "
    "latex latex_booktabs latex_longtable latex_raw mediawiki mixed_grid mixed_outline moinmoin orgtbl outline pipe "
    "plain presto pretty psql rounded_grid rounded_outline rst simple simple_grid simple_outline textile unsafehtml "
    "youtrack"
).split()


class Settings:
    """The settings of a result's format. All can be assigned; `set_mode` is what `.mode` does."""

    def __init__(self, mode: str = "list") -> None:
        self.mode = "list"  # one of MODES or TABULATE_MODES
        self.is_mode_chosen = False
        self.unexpanded = ""  # the mode to which psql's \x off returns
        self.before_tuples_only = ""  # while psql's \t is on: the mode to which \t off returns
        self._headers = False
        self._headers_chosen = False
        self.separator = "|"  # between two columns
        self.row_separator = "\n"
        self.nullvalue = ""  # stands for NULL, in the modes that have no form of their own for it
        self.table = "table"  # the table's name in insert mode
        # For tables:
        self.widths: list[int] = []  # of the columns, in characters; 0: as needed, negative: right-aligned
        self.wrap = 0  # characters after which a cell is continued on the next line; 0: never
        self.word_wrap = False  # prefer to wrap between words
        self.quote = False  # the cells are SQL literals
        self.exact_widths = False  # columns are as wide as all cells need, not only those of the first rows
        self.numbers = ""  # "right" or "left" for columns that have only numbers, or "" for the mode's own way
        self.max_width: int | None = None  # the width of the screen, into which the mode auto fits a result
        self.cell_width: Callable[[str], int] = cell_width  # how wide a text is on a terminal
        # For values that readers may misunderstand:
        self.blobs = ""  # "hex", "base64", "text", or "" for the mode's own way (see conversions.blob_text)
        self.big_integers_as_text = False  # quote integers that many readers round; csv and tsv put ' before them
        # "text": csv and tsv put ' before what a spreadsheet would run. "pipe": only before what looks marked already.
        self.formulas = ""  # or "formula", for no marks; "" if nothing was chosen
        # The output is meant to be read back, as from `export`. So texts are not cut at a NUL if the mode can write
        # one, blobs can be told from texts, and a result without rows has its headers.
        self.lossless = False
        self.always_json = False  # a result without rows is an empty array in json, where sqlite3 writes nothing
        self.for_terminal = False  # data cannot steer the terminal: what is not printable appears in a visible form
        if mode != "list":
            self.set_mode(mode)

    @property
    def headers(self) -> bool:
        """Whether column names are shown. Once this was assigned, a change of the mode leaves it alone."""
        return self._headers

    @headers.setter
    def headers(self, shown: bool) -> None:
        self._headers = shown
        self._headers_chosen = True

    @property
    def is_table(self) -> bool:
        """Whether the mode aligns columns, so that its lines must not be folded.

        The mode auto does not count, because it fits its output to the screen by itself.
        """
        return self.mode != "auto" and (self.mode in _TABLES or self.mode in TABULATE_MODES)

    @property
    def numbers_right(self) -> bool:
        """Whether columns that have only numbers are aligned to the right. By default, only auto on a terminal does."""
        if self.numbers:
            return self.numbers == "right"
        return self.mode == "auto" and self.for_terminal

    def mark_formulas(self, is_file: bool = True) -> None:
        """Mark the texts of csv and tsv as an export does (see formulas.py), unless the user has chosen otherwise."""
        if self.mode in ("csv", "tsv") or (self.mode == "list" and self.separator == "\t"):
            self.formulas = self.formulas or ("text" if is_file else "pipe")

    def end_rows_with_newline(self) -> None:
        """Change the row separator of the mode csv from CR LF to the newline of most files, as `.import` does."""
        if self.mode == "csv" and self.row_separator == "\r\n":
            self.row_separator = "\n"

    def set_mode(self, name: str, table: str = "table", options: Mapping[str, Any] = {}) -> None:
        """Change the mode, and the settings that depend on it, as `.mode` does in sqlite3.

        The name may be abbreviated. `table` is the table's name for the mode insert. `options` has the options of
        `.mode` by name, in the order in which they were typed; if two contradict each other, the later one wins. Raises
        InterfaceError without changing anything.
        """
        name = mode_named(name)
        blobs = options.get("blobs", "")
        if name in ("insert", "quote") and blobs in ("base64", "text"):
            raise InterfaceError(f"{name} writes blobs as SQL, so it has no --blobs {blobs}")
        self.mode = _BASE_MODES.get(name, name)
        self.is_mode_chosen = True
        self._set_separators(name)
        if name == "column" and not self._headers_chosen:
            self._headers = True
        if name == "insert":
            self.table = table
        self.quote = False
        if self.mode in _TABLES:
            self._set_table_options(options, quote=name == "qbox")
        # These options last only until the next `.mode`, and only in the modes that have a use for them.
        self.big_integers_as_text = options.get("big_ints") == "text" and self.mode in ("json", "jsonl", "csv", "tsv")
        self.blobs = "" if self.mode in ("insert", "quote") else blobs  # these write them as SQL
        self.formulas = options.get("formulas", "") if name in ("csv", "tsv", "tabs") else ""
        if "lf" in options:
            self.row_separator = "\n"
        self.nullvalue = options.get("null", self.nullvalue)

    def _set_separators(self, name: str) -> None:
        if name not in MODES:  # one of tabulate's
            return
        _, column, row = MODES[name]
        if column is not None:
            self.separator = column
        if row is not None:
            self.row_separator = row

    def _set_table_options(self, options: Mapping[str, Any], quote: bool) -> None:
        self.quote = quote
        self.word_wrap = False
        for option, value in options.items():  # in their order, because they may contradict each other
            if option in ("quote", "noquote"):
                self.quote = option == "quote"
            elif option in ("wordwrap", "ww"):
                self.word_wrap = value != "off"
        self.wrap = options.get("wrap", 60)
        self.exact_widths = "exact_widths" in options
        self.numbers = options.get("numbers", "")

    def __str__(self) -> str:
        """The mode, the options that sqlite3's `.mode` shows, and other options that differ from their defaults."""
        words = [self.mode]
        if self.mode in _TABLES:
            word_wrap = "on" if self.word_wrap else "off"
            quoting = "--quote" if self.quote else "--noquote"
            words += ["--wrap", str(self.wrap), "--wordwrap", word_wrap, quoting]
            if self.exact_widths:
                words += ["--exact-widths"]
            # The alignment of numbers is shown only if it is the opposite of the default.
            if self.numbers == ("left" if self.mode == "auto" and self.for_terminal else "right"):
                words += ["--numbers", self.numbers]
        if self.big_integers_as_text:
            words += ["--big-ints", "text"]
        if self.blobs:
            words += ["--blobs", self.blobs]
        if self.formulas == "text":
            words += ["--formulas", "text"]
        if self.mode == "csv" and self.row_separator == "\n":
            words += ["--lf"]
        return " ".join(words)


def mode_named(name: str) -> str:
    """The full name of a mode, which may be abbreviated. Raises InterfaceError if it does not exist."""
    if name in MODES or name in TABULATE_MODES:
        return name
    for mode in MODES:
        # As in sqlite3, "lines" and "columns" are accepted, too, and qbox cannot be abbreviated.
        known = mode + "s" if mode in ("line", "column") else mode
        if name and known.startswith(name) and mode != "qbox":
            return mode
    names = " ".join(sorted(MODES))
    raise InterfaceError(
        f"there is no mode {name!r} (output format). Choose one of these: {names}. The manual lists more table styles"
    )
