"""Define the colours of the prompt, the menu, the toolbar and the input, and highlight the input."""

import re
from bisect import bisect_right
from collections.abc import Callable
from functools import lru_cache

from prompt_toolkit.document import Document
from prompt_toolkit.formatted_text import StyleAndTextTuples
from prompt_toolkit.lexers import Lexer
from prompt_toolkit.styles import BaseStyle, Style, merge_styles, pygments_token_to_classname, style_from_pygments_cls
lazy from pygments.styles import get_all_styles, get_style_by_name
lazy from pygments.util import ClassNotFound

from .cursor_context import scanner
lazy from .lexer import SqliteLexer

DEFAULT = "default"

# None of a terminal's sixteen colours is readable in every scheme: "bright black" is the background of Solarized Dark.
# So text has the terminal's own colour, or a background that we set, or one of the colours below. These are among the
# 256 fixed colours, and their medium brightness stands out from dark and light backgrounds alike.
_GREY, _RED, _ORANGE, _GREEN = "#808080", "#d75f5f", "#d75f00", "#5f875f"
_TEAL, _BLUE, _PURPLE = "#0087af", "#0087d7", "#af5fd7"
_PANEL = "noreverse bg:#444444 #ffffff"
_CHOSEN = "noreverse bg:#005faf #ffffff"
_OF_CLUSTERS = {  # by the setting `prompt_color`, with which a user tells clusters apart
    "red": "bg:#af0000 #ffffff",
    "green": "bg:#005f00 #ffffff",
    "yellow": "bg:#ffd700 #000000",
    "blue": "bg:#005faf #ffffff",
    "magenta": "bg:#870087 #ffffff",
    "cyan": "bg:#00d7d7 #000000",
}
_PARTS_OF_PROMPT = ("prompt.text", "prompt.database", "prompt.node", "prompt.mark")

_AROUND = {  # the styles that stay the same in every theme
    "prompt.database": "bold",
    "prompt.node": _TEAL,
    "prompt.mark": f"{_RED} bold",
    "auto-suggestion": f"{_GREY} italic",  # italic, because in Solarized the typed text is grey, too
    "bottom-toolbar": _PANEL,
    "bottom-toolbar.leader": "bold",
    "bottom-toolbar.bad": _OF_CLUSTERS["red"],
    "completion-menu": _PANEL,
    "completion-menu.completion.current": _CHOSEN,
    "completion-menu.meta.completion": f"{_PANEL} #d0d0d0",
    "completion-menu.meta.completion.current": _CHOSEN,
    "scrollbar.background": "bg:#444444",
    "scrollbar.button": "bg:#a8a8a8",
    "command": f"{_PURPLE} bold",
    # prompt_toolkit's own styles for these use the sixteen colours of the terminal.
    "search": _OF_CLUSTERS["yellow"],
    "control-character": _BLUE,
    "nbsp": _ORANGE,
}
# The default theme for SQL. It uses the class names of Pygments, so that any style of Pygments can replace it.
_INPUT = {
    "pygments.keyword": _BLUE,
    "pygments.name.builtin": _RED,
    "pygments.name.function": _PURPLE,
    "pygments.name.variable": _GREEN,
    "pygments.literal.string": _ORANGE,
    "pygments.literal.number": _GREEN,
    "pygments.comment": _GREY,
}


def without_colour(prompt_color: str) -> BaseStyle:
    """The style for NO_COLOR. The prompt of a cluster that has a colour is shown in reverse."""
    rules = {"bottom-toolbar": "reverse", "prompt.database": "bold", "auto-suggestion": "italic"}
    if prompt_color != "none":
        rules |= dict.fromkeys(_PARTS_OF_PROMPT, "reverse bold")
    return Style.from_dict(rules)


def style(theme: str = DEFAULT, prompt_color: str = "none") -> BaseStyle:
    """The colours of a theme: ours, or for the input those of a Pygments style. Raises ValueError.

    `prompt_color` is the colour of the cluster, which becomes the background of the prompt.
    """
    around = dict(_AROUND)
    if prompt_color != "none":
        around |= dict.fromkeys(_PARTS_OF_PROMPT, f"{_OF_CLUSTERS[prompt_color]} bold")
    if theme == DEFAULT:
        return Style.from_dict({**around, **_INPUT})
    try:
        chosen = style_from_pygments_cls(get_style_by_name(theme))
    except ClassNotFound:
        raise ValueError(f"there is no theme {theme!r}; Pygments has: {', '.join(sorted(get_all_styles()))}") from None
    return merge_styles([Style.from_dict(around), chosen])


_BIDI_CONTROLS = re.compile("[\u202a-\u202e\u2066-\u2069]")  # prompt_toolkit handles control characters itself


class InputLexer(Lexer):
    """Highlights the lines that are shown, with Pygments.

    Pygments gets one line at a time. The `scanner`, which has the tokens of the whole input, tells whether a line is a
    dot-command, and which quote or comment is open at its beginning.
    """

    def lex_document(self, document: Document) -> Callable[[int], StyleAndTextTuples]:
        tokens = scanner.tokens(document.text)

        def line(number: int) -> StyleAndTextTuples:
            if number >= document.line_count:
                return []
            text = document.lines[number]
            begin = document.translate_row_col_to_index(number, 0)
            # Find the first token that reaches into this line. A blank line may have none.
            index = bisect_right(tokens, begin, key=lambda token: token.end)
            if index == len(tokens) or tokens[index].begin >= begin + len(text):
                return [("", text)]
            first = tokens[index]
            if first.is_command:
                return [("class:command", _visible(text))]
            if first.begin >= begin:
                return _highlight_line("", text)
            # The line begins inside a token of an earlier line: a comment, or something in quotes.
            opening = first.text[:2] if first.is_comment else first.text[0]
            return _highlight_line(opening, text)

        return line


@lru_cache(maxsize=5000)
def _highlight_line(opening: str, line: str) -> StyleAndTextTuples:
    """The styled parts of a line. `opening` is the quote, or the beginning of the comment, that is open before it."""
    # Pygments sees only this line. So `opening` is put in front of the line, and is cut off the result again.
    before = f"{opening} " if opening else ""
    parts: StyleAndTextTuples = []
    for begin, token, text in SqliteLexer().get_tokens_unprocessed(before + line):
        kind = "" if token[0] == "Text" else f"class:{pygments_token_to_classname(token)}"
        parts.append((kind, _visible(text[max(len(before) - begin, 0) :])))
    return parts


def _visible(text: str) -> str:
    """Replace the characters that reverse the direction of text, with which pasted SQL could hide what it does."""
    return _BIDI_CONTROLS.sub("�", text)
