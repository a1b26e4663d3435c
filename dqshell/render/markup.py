r"""Escape a text for the cell of a table in a markup language, so that it is shown as it is.

A value must not end its cell or its row, nor become bold, a link, a tag or a macro. The text `*a|b*` is written as:

    Markdown, rst      \*a\|b\*
    AsciiDoc, wikis    &#42;a&#124;b&#42;
"""

from __future__ import annotations

import re
from collections.abc import Callable

from .values import markdown_cell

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
ESCAPES: dict[str, Callable[[str], str]] = {
    **dict.fromkeys(("github", "pipe"), markdown_cell),
    **dict.fromkeys(("asciidoc", "jira", "mediawiki", "moinmoin", "textile", "youtrack"), _with_entities),
    **dict.fromkeys(("latex", "latex_booktabs", "latex_longtable"), _on_one_line),
    "orgtbl": _org_cell,
    "rst": _rst_cell,
}
