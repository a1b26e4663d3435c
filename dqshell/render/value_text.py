r"""Make a text safe for a terminal or for Markdown, and measure how wide it is.

A database may contain anything, including escape sequences that would clear the screen or hide a row. `sanitize`
therefore replaces such characters with visible ones: ESC becomes the four characters \x1b. Bytes that are not UTF-8
arrive here as lone surrogates (PEP 383), and are shown in the same way.
"""

import re
from collections.abc import Callable

lazy from wcwidth import wcswidth, wcwidth

type Value = int | float | str | bytes | None

MIN_ROUNDED_INTEGER = 10**15  # integers from here on have more digits than a spreadsheet keeps


class MarkedText(str):
    """A text that looks like a blob or a number, and is written in a way that shows it to be a text."""

    __slots__ = ()


def are_numbers(kinds: set[type]) -> bool:
    """Whether a column with values of these types has numbers, and otherwise only NULL."""
    present = kinds - {type(None)}
    return bool(present) and present <= {int, float}


def is_utf_8(text: str) -> bool:
    """Whether the text has no lone surrogates, which stand for invalid UTF-8."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def markdown_cell(text: str) -> str:
    """Escape a text for a cell of a Markdown table, so that it is shown as it is, and does not end the cell."""
    return re.sub(_MARKDOWN, _escape_for_markdown, text)


# The pattern begins with all characters that may need an escape, because `re` then skips the others quickly. It goes
# on to look back at which one it has found.
_MARKDOWN = r"""(?x)
    [|\[*`~$\\_<&:.\x00-\x1f]
    (?: (?<=[|\[*`~$])
      | (?<=\\)(?![^\W_])                       # before a letter or a digit, a backslash escapes nothing
      | (?<=_)(?: (?<![^\W_]_) | (?![^\W_]) )   # nor does an underscore within a word mean anything
      | (?<=<)(?=\S) | (?<=&)(?=\#?\w+;)
      | (?<=:)(?=//) | (?<=[Ww]{3}\.)           # GitHub makes links of bare addresses
      | (?<=\r)\n | (?<=[\x00-\x1f])
    )"""


def _escape_for_markdown(match: re.Match[str]) -> str:
    text = match.group()
    if text.isprintable():
        return f"\\{text}"
    if text[0] in "\r\n":
        return "<br>"
    if text == "\t":
        return " "
    return f"\\x{ord(text):02x}"


# Ranges for a regular expression: DEL and the C1 controls; the marks, overrides, embeddings and isolates of
# bidirectional text; line separators; and format characters that show as nothing, such as a zero-width space or a tag.
# The joiners U+200C and U+200D are not among them, because some scripts and emoji are written with those.
INVISIBLE = (
    "\x7f-\x9f\u061c\u180e\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb"
    "\U0001bca0-\U0001bca3\U0001d173-\U0001d17a\U000e0000-\U000e007f"
)
# What could control a terminal, change the order of what it shows, or hide in it. Surrogates stand for invalid UTF-8.
_UNSAFE = f"[\x00-\x1f{INVISIBLE}\ud800-\udfff]"


def sanitize(text: str, keep: str = "", escape: Callable[[str], str] | None = None) -> str:
    """Replace unsafe characters, except those in `keep`, by a visible form.

    `escape` makes that form of a character. By default, each gets its shortest escape.
    """
    if text.isprintable():
        return text

    def visible(match: re.Match[str]) -> str:
        char = match.group()
        if char in keep:
            return char
        if escape:
            return escape(char)
        code = ord(char)
        if 0xDC80 <= code <= 0xDCFF:  # it stands for a byte that is not UTF-8 (PEP 383), so show that byte
            code -= 0xDC00
        return f"\\x{code:02x}" if code < 0x100 else unicode_escape(char)

    return re.sub(_UNSAFE, visible, text)


def unicode_escape(char: str) -> str:
    """A character as Python and YAML escape it."""
    code = ord(char)
    return f"\\u{code:04x}" if code < 0x10000 else f"\\U{code:08x}"


def json_escape(char: str) -> str:
    """A character as JSON escapes it: one beyond U+FFFF as a pair of surrogates."""
    units = char.encode("utf-16-be", "surrogatepass").hex(" ", 2).split()
    return "".join(f"\\u{unit}" for unit in units)


def is_narrow(text: str) -> bool:
    """Whether each character takes one cell of the screen. That is certain below U+0300, where combining ones begin."""
    return text.isascii() or not re.search("[^\0-\u02ff]", text)


def cell_width(text: str) -> int:
    """The cells that a printable text takes."""
    if is_narrow(text):
        return len(text)
    width = wcswidth(text)
    if width >= 0:
        return width
    return sum([max(wcwidth(char), 0) for char in text])  # wcswidth gives up at a control character
