"""Take rows from Python's sqlite3 in the form in which a session gets them from a server."""

from collections.abc import Iterator
from typing import Final

from ...wire.rows import Page, Row
from ...wire.values import text_of

_WORD_BYTES: Final = 8


def as_a_server_sends_it(text: bytes) -> str:
    """Decode a text only up to its first NUL, because that is where a text ends in dqlite's protocol."""
    return text_of(text.partition(b"\0")[0] if 0 in text else text)


def next_page(rows: Iterator[Row], most_bytes: int) -> Page:
    """Take rows until they have about this size. The page is empty if there are no more."""
    page: Page = []
    size = 0
    for row in rows:
        page.append(row)
        for value in row:
            size += _WORD_BYTES
            if isinstance(value, (str, bytes)):
                size += len(value)
        if size >= most_bytes:
            break
    return page
