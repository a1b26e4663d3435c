"""Show the line of a syntax error, with a caret below its place. error_text.py adds these two lines to the message:

    SELECT name FROM books WHER id = 1
                                ^

A line that is too long for the terminal is cut on both sides of the caret.
"""

import re
from collections.abc import Callable

from ..errors import Error
from ..render.value_text import cell_width, sanitize
from ..sqltext.syntax_errors import error_offset

_MORE = "..."
_CELLS_AFTER_ERROR = 20  # cells that a long line keeps from the place of the error on


def pointed_out(error: Error, first_line: int, width: int, hide: Callable[[str], str]) -> list[str]:
    """The line of the statement and that of the caret, narrower than `width`; none if the place is not certain.

    `first_line` is the number of the statement's first line. `hide` removes from SQL what no message may show.
    """
    sql = error.statement or ""
    offset = error_offset(sql, error.reason)
    if offset is None:
        return []
    before, behind = hide(sql[:offset]), hide(sql[offset:])
    if before + behind != hide(sql):  # the place is inside something hidden
        return []
    margin = "  "
    if "\n" in sql.strip():
        number = first_line + sql.count("\n", 0, offset)
        margin += f"line {number}: "
    before = _visible(before.rpartition("\n")[2]).lstrip()
    behind = _visible(behind.partition("\n")[0]).rstrip()

    room = width - 1 - len(margin)
    before = _end_of(before, room - max(min(cell_width(behind), _CELLS_AFTER_ERROR), 1))
    behind = _beginning_of(behind, room - cell_width(before))
    return [margin + before + behind, " " * cell_width(margin + before) + "^"]


def _visible(text: str) -> str:
    """The text as a terminal gets it, so that its width is known. Tabs and runs of blanks become one blank."""
    return sanitize(re.sub(r"[ \t\r]+", " ", text))


def _end_of(text: str, width: int) -> str:
    if cell_width(text) <= width:
        return text
    text = text[-max(width, 1) :]
    while text and cell_width(_MORE + text) > width:
        text = text[1:]
    return _MORE + text


def _beginning_of(text: str, width: int) -> str:
    if cell_width(text) <= width:
        return text
    text = text[: max(width, 1)]
    while text and cell_width(text + _MORE) > width:
        text = text[:-1]
    return text + _MORE
