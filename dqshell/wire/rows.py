"""Read a result set: `Rows` iterates over its pages, and `RowDecoder` decodes them.

The body of a ROWS response contains the number of columns (u64), their names (texts), and the rows. The last word says
whether the result set is complete (DONE) or another response follows (PART). A row has a header with 4 bits for the
type of each column, padded to whole words, and then the values; a NULL also takes a word (dqlite src/query.c,
src/tuple.c). A word has 8 bytes. `SELECT 7 AS id, 'Ada' AS name` is answered with these seven words:

    2   "id"   "name"   0x31 (INTEGER is 1, TEXT is 3)   7   "Ada"   DONE

A page has the rows of one response, or of a few that arrived together. driver/node/connection.py receives the
responses, and returns a `Rows`. row_values.py decodes the rows themselves.
"""

from collections.abc import Callable, Iterator

from ..errors.classes import LocalProtocolError, RemoteProtocolError
from .row_values import RowReader
from .values import Value, decode_text

type Row = tuple[Value, ...]
type Page = list[Row]

DONE = b"\xff" * 8
PART = b"\xee" * 8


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
    (row,), at = RowReader(count).read(body, at, at + 8, end)
    return row, at


class RowDecoder:
    """Decodes the responses of one result set, one after another.

    Call `begin` before the next result set. If that has the same columns, their names are not decoded again.

    `columns` has the names from the first response. Later responses repeat them. Their number must stay the same, but
    the names may differ: if the table was altered after the statement was prepared, SQLite prepares it again on the
    first step, after the names in the first response were written.

    `is_converted` says that the server has sent a value as a time or a boolean. A server does that if the column is
    declared with such a type, and even for a NULL.
    """

    def __init__(self) -> None:
        self.columns: list[str] = []
        self.decoded_bytes = 0  # the size of all responses so far
        self._prefix = b""  # everything before the rows of the first response
        self._reader = RowReader(0)
        self._has_begun = False

    @property
    def is_converted(self) -> bool:
        return self._reader.has_converted

    def begin(self) -> None:
        """Another result set follows."""
        self._reader.has_converted = False
        self._has_begun = False

    def decode(self, body: bytes) -> tuple[Page, bool]:
        """Decode the body of a ROWS response. Returns its rows, and whether they are the last.

        Raises RemoteProtocolError for a malformed body, and LocalProtocolError if the query can never succeed.

        A server sends rows until they fill a page of 4096 bytes, and checks that before each row. If the names of the
        columns alone fill it, the server sends responses without rows forever. That is an error, too.

        Integers become int, floats float, texts str, blobs bytes, and NULL None. A Unix time or a boolean is the int
        that was sent, an ISO 8601 time its text.
        """
        self.decoded_bytes += len(body)
        end = len(body) - 8
        done = body.endswith(DONE)
        try:
            if end < 8 or len(body) % 8 or not (done or body.endswith(PART)):
                raise RemoteProtocolError("there is no end marker")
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
            rows, _ = self._reader.read(body, at, end, end)
            return rows, done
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
            self._prefix = body[:at]
            self._reader = RowReader(len(columns))
        elif len(columns) != len(self.columns):
            raise RemoteProtocolError(
                f"{len(columns)} columns after {len(self.columns)} "
                "(was the table altered after the statement was prepared?)"
            )
        return at


class Rows:
    """Iterates over pages, each a list of tuples.

    An iteration that ends without an exception was `complete`. Until then the connection can serve no other request.
    `close` discards the rest together with the connection, because there is no other way to stop the server.
    """

    __slots__ = ("_close", "_first", "_more", "columns", "complete", "is_converted")

    def __init__(
        self,
        decoder: RowDecoder,
        first: Page,
        complete: bool,
        more: Callable[[], tuple[Page, bool]],
        close: Callable[[], None],
    ) -> None:
        """`first` is the first page. `more` returns the next page, and whether it is the last. `close` ends the
        connection."""
        self.columns: list[str] = decoder.columns.copy()
        self.complete = complete
        self.is_converted = decoder.is_converted
        self._first = first
        self._more = more
        self._close = close

    def __iter__(self) -> Iterator[Page]:
        page, self._first = self._first, []
        if self.complete:
            return iter((page,) if page else ())
        return self._pages(page)

    def _pages(self, page: Page) -> Iterator[Page]:
        while True:
            if page:
                yield page
            if self.complete:
                return
            page, self.complete = self._more()

    def fetchall(self) -> Page:
        """All rows as one list."""
        return [row for page in self for row in page]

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

    def joined(page: Page) -> Page:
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
