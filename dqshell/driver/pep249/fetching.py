"""Hold the rows of a result until a cursor fetches them, and give them the form that the program has chosen.

Rows normally arrive from the node as the cursor fetches them. But a node sends one result at a time, so before another
statement, connection.py calls `receive`, which reads the rest into memory. `row_maker` applies sqlite3's `row_factory`
and `text_factory`.
"""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import lru_cache, partial
from itertools import chain
from typing import Any, NoReturn
lazy import sqlite3

from ...errors import Abandoned, Error, Interrupted
from ...errors.classes import ReadCutOff
from ...sqltext.quoting import quoted
from ...wire.rows import Page
from ...wire.values import Value
from ..sessions.background import Pages

type Values = tuple[Value, ...]


class Unfetched:
    """The rows of a result that were not fetched yet. `left` iterates over them.

    `is_wanted` turns false when the cursor gives the rows up. `receive` then reads them without keeping them.
    """

    __slots__ = ("_pages", "is_wanted", "left")

    def __init__(self, pages: Iterator[Page]) -> None:
        self._pages = pages
        self.left: Iterator[Values] = chain.from_iterable(pages)
        self.is_wanted = True

    def discard(self, in_finalizer: bool = False) -> None:
        """Give the rows up. If an open query endangers this node, they are read to their end now.

        `in_finalizer` means that the garbage collector calls this for a dropped cursor. Python only prints an exception
        that leaves a finalizer. So if an interrupt or a signal handler's exception comes while the rows are read, it is
        kept, and raised at the connection's next use.
        """
        self.is_wanted = False
        if isinstance(self._pages, Pages):  # the result comes from a node, and may still be arriving
            self._pages.close(in_finalizer)

    def receive(self) -> None:
        """Read all rows into memory, so that the node can answer something else.

        A failure of the query belongs to its cursor, so it is raised only when a fetch reaches it. An interrupt is
        raised at once, and the cursor later gets ReadCutOff.
        """
        rows: list[Values] = []
        try:
            if self.is_wanted:
                rows.extend(self.left)
            else:
                deque(self.left, maxlen=0)
            self.left = iter(rows)
        except BaseException as error:
            is_failure = isinstance(error, Error) and not isinstance(error, (Interrupted, Abandoned))
            later = error if is_failure else ReadCutOff("interrupted; the result is incomplete")
            # The program gets the rows that have arrived, and then the error.
            self.left = chain(rows, map(_raise, (later,)))
            if not is_failure:
                raise


def _raise(error: BaseException) -> NoReturn:
    raise error


def row_maker(cursor: Any) -> Callable[[Values], Any] | None:
    """The function that applies the factories of a cursor and its connection to a row; None if there are none."""
    make_row, make_text = cursor.row_factory, cursor.connection.text_factory
    if make_row is None and make_text is str:
        return None
    if isinstance(make_row, type) and issubclass(make_row, sqlite3.Row):
        cursor = _cursor_of_sqlite(tuple([column[0] for column in cursor.description]))
    finish = tuple if make_row is None else partial(make_row, cursor)
    if make_text is str:
        return finish
    return lambda row: finish(
        tuple([make_text(value.encode("utf-8", "surrogateescape")) if type(value) is str else value for value in row])
    )


@lru_cache(maxsize=256)
def _cursor_of_sqlite(names: tuple[str, ...]) -> Any:
    """A real sqlite3 cursor with these column names, because sqlite3.Row accepts no other kind of cursor."""
    with closing(sqlite3.connect(":memory:")) as connection:
        return connection.execute(f"SELECT {', '.join(f'0 AS {quoted(name)}' for name in names)} WHERE 0")
