"""Break the cells of a table into lines, as sqlite3 does.

A control character ends a line (CR LF counts as one), a tab advances to the next multiple of 8, and a line has at most
as many characters as the column is wide. sqlite3 counts the bytes that begin a character, valid or not. This module
does the same, so it works on bytes. For the text "one two three" and a width of 10, `lines` returns:

    ["one two th", "ree"]    without `word_wrap`
    ["one two ", "three"]    with it

table.py uses `lines`, so that its tables equal those of sqlite3. The mode auto (auto.py) also uses `wrapped`.
"""

import re
from collections.abc import Callable, Iterator
from itertools import islice

from .value_text import is_narrow

# The width that sqlite3 uses for a column without a limit.
_UNLIMITED_WIDTH_CHARACTERS = 1_000_000

_RUN = re.compile(rb"[\x20-\xff]+")  # printable bytes, up to the next control character
_CHARACTER = re.compile(rb"[\x20-\xff][\x80-\xbf]*")
_CONTINUATION_BYTES = bytes(range(0x80, 0xC0))  # in UTF-8, they begin no character
_SPACES = b"\t\n\v\f\r "

# An emoji may consist of several characters (Unicode's UTS #51). A line break within it would show other emoji.
_FLAG = "[\U0001f1e6-\U0001f1ff]{2}"  # two letters of a country's code
_MODIFIERS = "[\U0001f3fb-\U0001f3ff]?[\ufe0e\ufe0f\u20e3\U000e0020-\U000e007f]*"  # skin tone; selectors, keycap, tags
_JOINED_PICTURE = "\u200d[\u2190-\u2bff\U0001f000-\U0001faff]"
_SIGN = f"(?s){_FLAG}|.{_MODIFIERS}(?:{_JOINED_PICTURE}{_MODIFIERS})*"


def lines(text: str, width: int, word_wrap: bool) -> list[str]:
    """All lines of a cell: at least one. A width of 0 sets no limit."""
    width = width or _UNLIMITED_WIDTH_CHARACTERS
    if len(text) < width and text.isprintable():
        return [text]
    data = text.partition("\0")[0].encode("utf-8", "surrogateescape")
    result = []
    start = 0
    while start >= 0:
        line, start = _line(data, start, width, word_wrap)
        result.append(line)
    return result


def wrapped(line: str, width: int, cell_width: Callable[[str], int]) -> Iterator[str]:
    """Break a printable line into pieces that are at most `width` wide on the screen.

    A piece ends after a blank if its second half has one. Unlike `lines`, this is not sqlite3's way: it knows wide
    characters, and the pieces together are the whole line.
    """
    start = 0
    while (end := end_of_piece(line, start, width, cell_width)) < len(line):
        blank = line.rfind(" ", (start + end) // 2, end)
        if blank >= 0 and line[end] != " ":
            end = blank + 1
        yield line[start:end]
        start = end
    yield line[start:]


def end_of_piece(line: str, start: int, width: int, cell_width: Callable[[str], int]) -> int:
    """The end of the longest piece from `start` that fits into `width` cells of the screen.

    A *sign* is a character or a whole emoji (_SIGN). The piece has at least one sign, and never ends inside a sign or
    before its accent.
    """
    if is_narrow(line[start : start + width + 1]):
        return start + max(width, 1)
    ends: list[int] = []
    used = 0
    for sign in re.compile(_SIGN).finditer(line, start):
        cells = cell_width(sign[0])
        used += cells
        if ends and not cells:  # a combining mark
            ends.pop()
        elif ends and used > width:
            break
        ends.append(sign.end())
    # In some scripts, letters together are wider than each on its own.
    while len(ends) > 1 and cell_width(line[start : ends[-1]]) > width:
        ends.pop()
    return ends[-1]


def _line(data: bytes, start: int, width: int, word_wrap: bool) -> tuple[str, int]:
    """Return the line that begins at `start`, and the start of the next one, or -1 at the end."""
    end, is_full = _fill(data, start, width)
    next_start = end
    if is_full and word_wrap and (place := _word_end(data, start, end)):
        end = next_start = place
        while data[next_start : next_start + 1] == b" ":
            next_start += 1
    follows = data[next_start : next_start + 3]
    if is_full and follows and follows[0] >= 0x20:  # bytes below 0x20 are control characters
        pass  # the line ends only because it is full, so there is no control character to skip
    elif follows[:2] == b"\r\n":
        next_start = next_start + 2 if len(follows) > 2 else -1
    elif len(follows) < 2:  # a control character at the very end begins no further line
        next_start = -1
    else:
        next_start += 1
    return _expand_tabs(data[start:end], width).decode("utf-8", "surrogateescape"), next_start


def _fill(data: bytes, start: int, width: int) -> tuple[int, bool]:
    """Return the end of a line that may break anywhere, and whether the line is full."""
    # It advances by whole runs of printable bytes, which is much faster than byte by byte.
    end, column = start, 0
    while column < width:
        room = width - column
        run = _RUN.match(data, end, end + 4 * (room + 1))  # a character has at most 4 bytes in UTF-8
        if run and _length(run.group()) <= room:
            run = _RUN.match(data, end)  # invalid UTF-8 can have longer characters, so match without the limit
        if run:
            characters = _length(run.group())
            if characters > room:
                for character in islice(_CHARACTER.finditer(data, end), room):
                    end = character.end()
                return end, True
            column += characters
            end = run.end()
        elif data[end : end + 1] == b"\t":
            column = min(column // 8 * 8 + 8, width)
            end += 1
        else:
            return end, False
    return end, True


def _length(run: bytes) -> int:
    """The number of characters in printable text. The first byte always begins one."""
    return 1 + len(run[1:].translate(None, _CONTINUATION_BYTES))


def _word_end(data: bytes, start: int, end: int) -> int:
    """The last good position in the second half of a line to break it; 0 if there is none.

    A position after a blank is preferred to one at which a word begins or ends.
    """
    half = start + (end - start) // 2
    for place in range(end, half, -1):
        if data[place - 1] in _SPACES:
            return place
    for place in range(end, half, -1):
        next_byte = data[place : place + 1]
        # A word begins or ends here, and this is not the middle of a character in UTF-8.
        if data[place - 1 : place].isalnum() != next_byte.isalnum() and (not next_byte or next_byte[0] & 0xC0 != 0x80):
            return place
    return 0


def _expand_tabs(line: bytes, width: int) -> bytes:
    """The line with tabs expanded to blanks."""
    first, *pieces = line.split(b"\t")
    expanded = [first]
    column = _length(first) if first else 0
    for piece in pieces:
        blanks = min(8 - column % 8, width - column)
        expanded.append(b" " * blanks + piece)
        column += blanks + (_length(piece) if piece else 0)
    return b"".join(expanded)
