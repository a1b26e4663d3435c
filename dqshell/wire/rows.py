"""Read a result set: `Rows` iterates over its pages, and `RowDecoder` decodes them.

The body of a ROWS response contains the number of columns (u64), their names (texts), and the rows. The last word says
whether the result set is complete (DONE) or another response follows (PART). A row has a header with 4 bits for the
type of each column, padded to whole words, and then the values; a NULL also takes a word (dqlite src/query.c,
src/tuple.c). A word has 8 bytes. `SELECT 7 AS id, 'Ada' AS name` is answered with these seven words:

    2   "id"   "name"   0x31 (INTEGER is 1, TEXT is 3)   7   "Ada"   DONE

The rows of one response are called a page. driver/node/connection.py receives the responses, and returns a `Rows`.

If the compiled module `_rows` was built, it decodes the rows, or turns them into text directly without creating objects
(see Form). The code here is the reference, and reports what is wrong with a malformed row.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import cache
from typing import Any

from ..errors.classes import LocalProtocolError, RemoteProtocolError
from .values import BOOLEAN, ISO8601, UNIXTIME, Value, decode_text, decode_values

Row = tuple[Value, ...]
Page = list[Row]

# Tells the compiled module how to write rows as text. Its parts are the name of the format, the bytes around the cells,
# between rows and for a NULL, the separator of CSV, and a function for special values. See the beginning of _rows.c.
Form = tuple[str, tuple[bytes, ...], bytes, bytes, int, Callable[[Any], str] | None]


@cache
def compiled() -> Any:
    """The module `_rows`, or None if it was not built. Short results do not load it."""
    try:
        from . import _rows  # type: ignore[attr-defined]
    except ImportError:
        return None
    return _rows


DONE = b"\xff" * 8
PART = b"\xee" * 8

_CONVERTED = frozenset((UNIXTIME, ISO8601, BOOLEAN))
_MAX_CACHED_HEADERS = 1000


def header_width(count: int) -> int:
    """The size of a row's header in bytes."""
    return (count + 15) // 16 * 8


def header_types(header: bytes, count: int) -> list[int]:
    """The types in a header."""
    codes: list[int] = []
    for byte in header:
        codes += byte & 15, byte >> 4
    return codes[:count]


def decode_columns(body: bytes, end: int) -> tuple[list[str], int]:
    """The names of the columns, and the offset of the first row. Raises RemoteProtocolError."""
    count = int.from_bytes(body[:8], "little")
    if count > end // 8:
        raise RemoteProtocolError(f"{count} columns do not fit into {end} bytes")
    names = []
    at = 8
    for _ in range(count):
        name, at = decode_text(body, at, end)
        names.append(name)
    return names, at


def decode_row(body: bytes, at: int, end: int, count: int) -> tuple[Row, int]:
    """The row of `count` columns at offset `at`, and the offset after it. Raises RemoteProtocolError."""
    start = at + header_width(count)
    if start == at:
        raise RemoteProtocolError("a row without columns")
    row, at = decode_values(body, start, end, header_types(body[at:start], count))
    return tuple(row), at


class RowDecoder:
    """Decodes the responses of one result set, one after another.

    Call `begin` before the next result set. If that has the same columns, their names are not decoded again.

    `columns` has the names from the first response. Later responses repeat them. Their number must stay the same, but
    the names may differ: if the table was altered after the statement was prepared, SQLite prepares it again on the
    first step, after the names in the first response were written.

    `form` is a function that `Rows.made_by` sets. It is called once, before the next response is decoded. If it returns
    a Form, the compiled module turns the further rows into text.

    `is_converted` says that the server has sent a value of the first response as a time or a boolean. A server does
    that if the column is declared with such a type, and even for a NULL.
    """

    def __init__(self) -> None:
        self.columns: list[str] = []
        self._width = 0  # the size of a row's header in bytes
        self._prefix = b""  # everything before the rows of the first response
        self._types: dict[bytes, list[int]] = {}  # a cache of the decoded types for each header of a row
        self.is_converted = False
        self.begin()

    def begin(self) -> None:
        """Another result set follows."""
        if self.is_converted:
            self._types.clear()  # `_plainly` sets `is_converted` only for headers that are not cached
        self.is_converted = False
        self.form: Callable[[], Form | None] | None = None  # is called once; `_form` keeps its result
        self._form: Form | None = None
        self._has_begun = False

    def decode(self, body: bytes) -> tuple[Page | str, bool]:
        """Decode the body of a ROWS response. Returns its rows, or their text if there is a `form`, and whether they
        are the last.

        Raises RemoteProtocolError for a malformed body, and LocalProtocolError if the query can never succeed.

        A server sends rows until they fill a page of 4096 bytes, and checks that before each row. If the names of the
        columns alone fill it, the server sends responses without rows forever. That is an error, too.

        Integers become int, floats float, texts str, blobs bytes, and NULL None. A Unix time or a boolean is the int
        that was sent, an ISO 8601 time its text.
        """
        end = len(body) - 8
        done = body.endswith(DONE)
        try:
            if end < 8 or len(body) % 8 or not (done or body.endswith(PART)):
                raise RemoteProtocolError("there is no end marker")
            # The first response is always decoded in Python, which also sets `is_converted`.
            module = compiled() if self._has_begun and self.columns else None
            if module is not None and self.form is not None:
                self._form, self.form = self.form(), None
            at = self._first_row(body, end)
            if at == end:
                if not done:
                    raise LocalProtocolError(
                        "the server would send responses without rows forever: the names of the columns fill a whole "
                        "page",
                        advice="List the columns in place of *, or give them shorter names (AS). The command `export` "
                        "reads any whole table.",
                    )
                return [], True
            made: Page | str | None = None  # the compiled module returns None for rows that it leaves to Python
            if module is not None:
                count = len(self.columns)
                made = module.write(body, at, count, self._form) if self._form else module.decode(body, at, count)
            return self._plainly(body, at, end) if made is None else made, done
        except RemoteProtocolError as error:
            raise RemoteProtocolError(f"malformed Rows: {error}") from None

    def _first_row(self, body: bytes, end: int) -> int:
        """The offset of the first row in a response. The first response of a result also sets `columns`."""
        has_begun, self._has_begun = self._has_begun, True
        if self._prefix and body.startswith(self._prefix):
            return len(self._prefix)
        columns, at = decode_columns(body, end)
        if not has_begun:
            self.columns = columns
            self._width = header_width(len(columns))
            self._prefix = body[:at]
            self._types.clear()
        elif len(columns) != len(self.columns):
            raise RemoteProtocolError(
                f"{len(columns)} columns after {len(self.columns)} "
                "(was the table altered after the statement was prepared?)"
            )
        return at

    def _plainly(self, body: bytes, at: int, end: int) -> Page:
        """Decode the rows from `at` to `end` in Python, without the compiled module."""
        rows: Page = []
        width, known = self._width, self._types
        while at < end:
            header = body[at : at + width]
            types = known.get(header)
            if types is None:
                if not header:
                    raise RemoteProtocolError("a row without columns")
                if len(known) >= _MAX_CACHED_HEADERS:
                    known.clear()
                types = known[header] = header_types(header, len(self.columns))
                self.is_converted = self.is_converted or not _CONVERTED.isdisjoint(types)
            row, at = decode_values(body, at + width, end, types)
            rows.append(tuple(row))
        if at > end:
            raise RemoteProtocolError("a value reaches into the end marker")
        return rows


class Rows:
    """Iterates over pages, each a list of tuples.

    An iteration that ends without an exception was `complete`. Until then the connection can serve no other request.
    `close` discards the rest together with the connection, because there is no other way to stop the server.
    """

    __slots__ = ("_close", "_decoder", "_first", "_more", "columns", "complete", "is_converted")

    def __init__(
        self,
        decoder: RowDecoder,
        first: Page | str,
        complete: bool,
        more: Callable[[], tuple[Page | str, bool]],
        close: Callable[[], None],
    ) -> None:
        """`first` is the first page. `more` returns the next page, and whether it is the last. `close` ends the
        connection."""
        self.columns: list[str] = decoder.columns.copy()
        self.complete = complete
        self.is_converted = decoder.is_converted
        self._decoder = decoder
        self._first = first
        self._more = more
        self._close = close

    def __iter__(self) -> Iterator[Page]:
        page: Any  # the first page is always a list of rows, never text
        page, self._first = self._first, []
        if self.complete:
            return iter((page,) if page else ())
        return self._pages(page)

    def _pages(self, page: Any) -> Iterator[Page]:
        while True:
            if page != []:
                yield page
            if self.complete:
                return
            page, self.complete = self._more()

    def fetchall(self) -> Page:
        """All rows as one list."""
        return [row for page in self for row in page]

    def made_by(self, form: Callable[[], Form | None]) -> None:
        """Let the compiled module turn further pages into text, if it is available and `form` returns a Form."""
        self._decoder.form = form

    def close(self) -> None:
        if not self.complete:
            self._close()


def join_rows(result: Rows, width: int) -> None:
    """Make `result` join consecutive short rows into rows of `width` columns. Call it before any row is read.

    If a row has more columns than a server can send, driver/quirks/expressions.py queries it as several shorter rows.
    For the width 3, the rows (a, b) and (c, NULL) are joined to (a, b, c).
    """
    if width <= len(result.columns):
        return
    values: list[Value] = []  # of a row whose other parts are still to come
    read_page = result._more

    def joined(page: Page | str) -> Page:
        rows = []
        for part in page:
            values.extend(part)
            if len(values) >= width:
                rows.append(tuple(values[:width]))
                values.clear()
        return rows

    def more() -> tuple[Page, bool]:
        page, complete = read_page()
        return joined(page), complete

    result._first, result._more = joined(result._first), more
    result._decoder = RowDecoder()  # so that `made_by` cannot turn the parts into text
