"""Provide the formats of the package tabulate that we do not have ourselves.

tabulate takes the whole result at once, and much memory for it, so larger results are refused.
"""

import re
from collections.abc import Callable

import tabulate

from ..errors import InterfaceError
from .format_settings import Settings
from .renderer import Page, Renderer, Write
from .value_text import are_numbers, markdown_cell

MAX_RESULT_ROWS = 10_000
MAX_RESULT_CHARACTERS = 4_000_000


class Tabulated(Renderer):
    """Collects the whole result. Columns of numbers are right-aligned; texts are never treated as numbers."""

    _shortens_blobs = False

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._rows: list[tuple[str, ...]] = []
        self._kinds: list[set[type]] = []  # types of the values, by column
        self._escaped: Callable[[str], str] = _ESCAPES.get(settings.mode, str)
        self._room = MAX_RESULT_CHARACTERS  # the number of characters that may still be added

    def rows(self, page: Page) -> None:
        """Add rows. Raises InterfaceError if there are too many; then nothing is written."""
        if not page:
            return
        self._kinds = self._kinds or [set() for _ in self._names]
        for kinds, column in zip(self._kinds, zip(*page, strict=True), strict=True):
            kinds.update(map(type, column))
        rows = self._cells(page)
        self._rows += rows
        self._room -= sum(map(len, map("".join, rows)))
        if len(self._rows) > MAX_RESULT_ROWS or self._room < 0:
            self._rows.clear()
            raise InterfaceError(
                f"mode {self._settings.mode} is for results of at most {MAX_RESULT_ROWS:,} rows or "
                f"{MAX_RESULT_CHARACTERS:,} characters. This result is larger, and is not shown",
                advice="Choose a mode for large results, like box, table or markdown. Or select fewer rows with LIMIT.",
            )

    def finish(self) -> None:
        if not self._rows:
            return
        alignments = ["right" if are_numbers(kinds) else "left" for kinds in self._kinds]
        text = tabulate.tabulate(
            self._rows,
            headers=list(map(self._escaped, self._names)),
            tablefmt=self._settings.mode,
            disable_numparse=True,
            colalign=alignments,
            preserve_whitespace=True,
        )
        if self._settings.mode.startswith("latex"):  # a [ or * that begins a row would belong to the \\ before it
            text = re.sub(r"(?m)^ (?=[\[*])", " {}", text)
        self._write(text + "\n")

    def _text(self, text: str) -> str:
        return self._escaped(super()._text(text))

    def _null(self) -> str:
        return self._escaped(super()._null())


# The cell of a table in a markup language is escaped, so that its text is shown as it is.
#
# A value must not end its cell or its row, nor become bold, a link, a tag or a macro. The text `*a|b*` is written as:
#
#     Markdown, rst      \*a\|b\*
#     AsciiDoc, wikis    &#42;a&#124;b&#42;

# These languages give a meaning to nearly every sign of ASCII. A comma has none, nor has - . : or / within a word.
_SIGN = r"[!-+;-@\[-`{-~]|(?<![^\W_])[-.:/]|[-.:/](?![^\W_])"
_LINE_END = r"\r\n?|[\x00-\x1f\x85\u2028\u2029]"  # or another control character


def _on_one_line(text: str) -> str:
    return re.sub(_LINE_END, " ", text)


def _with_entities(text: str) -> str:
    return re.sub(_SIGN, lambda sign: f"&#{ord(sign[0])};", _on_one_line(text))


def _rst_cell(text: str) -> str:
    return re.sub(_SIGN, r"\\\g<0>", _on_one_line(text))


def _org_cell(text: str) -> str:
    """Org has no escapes. Its manual advises a zero-width space beside a sign that would begin markup."""
    signs = r"[\[<{@\\$^_~=*+]|(?<![^\W_])/|:(?=\D)"
    return re.sub(signs, "\u200b\\g<0>\u200b", _on_one_line(text)).replace("|", "\\vert{}")


# By the format of tabulate, which escapes the signs of LaTeX itself. latex_raw and unsafehtml are meant for markup.
_ESCAPES: dict[str, Callable[[str], str]] = {
    **dict.fromkeys(("github", "pipe"), markdown_cell),
    **dict.fromkeys(("asciidoc", "jira", "mediawiki", "moinmoin", "textile", "youtrack"), _with_entities),
    **dict.fromkeys(("latex", "latex_booktabs", "latex_longtable"), _on_one_line),
    "orgtbl": _org_cell,
    "rst": _rst_cell,
}
