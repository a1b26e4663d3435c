"""Keep a result with many columns from crashing the server.

All releases clear the header of a row before they make room for it (dqlite src/tuple.c, tuple_encoder__init). The
buffer for a connection's answers begins with one page, and a row may start in its last 8 bytes. Those hold the header
for 16 columns. A longer header overruns the heap.

The buffer never shrinks, and no row starts after its first page. So one large answer makes a connection safe. It is an
error message, because that comes in one piece, and reads nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress

from ...errors import ProgrammingError
from ...sqltext.statement import Statement
from ...sqltext.tokens import tokens
from ..node.connection import Connection
from ..node.exchange import Patience

_MAX_SAFE_COLUMNS = 16
_PAGE_BYTES = 4096
_LONG_SYNTAX_ERROR = f"SELECT (1 '{'dqshell makes room for wide rows':{_PAGE_BYTES}}')"  # the server quotes the text


class WideRows:
    """Call `prepare` before each statement. `reply_timeout` creates a timeout for our own request."""

    def __init__(self, reply_timeout: Callable[[], Patience]) -> None:
        self._reply_timeout = reply_timeout
        self._has_room = False

    def connected(self) -> None:
        self._has_room = False

    def prepare(self, connection: Connection, statement: Statement, behind: Sequence[str]) -> None:
        """Enlarge the buffer if this statement, or a query that is sent along, may need it. Raises DatabaseError."""
        if self._has_room or not (statement.reads or statement.returning) or connection.database is None:
            return
        if any(map(_may_be_wide, [statement.sql, *behind])):
            with suppress(ProgrammingError):
                connection.query(_LONG_SYNTAX_ERROR, reply_timeout=self._reply_timeout())
            self._has_room = True


def _may_be_wide(sql: str) -> bool:
    """This errs towards yes, which costs one request. Most queries need not be split into tokens."""
    if not _has_star_or_many_commas(sql):
        return False
    return _has_star_or_many_commas("".join(word for word in tokens(sql) if not word.startswith("'")))


def _has_star_or_many_commas(text: str) -> bool:
    """The star of count(*) stands for no columns."""
    return "*" in text.replace("(*", "") or text.count(",") >= _MAX_SAFE_COLUMNS
