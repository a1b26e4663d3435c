"""Compare the upper bound of statements with the limit, and explain why they may run for long if it is above.

This is the entry to the package. After a leader has stopped answering, sessions/retry_rule.py asks here whether the
statement that it was running could hang the next leader, too. work.py bounds the rows that the statement examines, and
the limit is MAX_ROWS. If the table t has 2,000 rows, `why_long` answers:

    SELECT * FROM t                      "", so it may be retried
    SELECT * FROM t AS a, t AS b         "may examine about 4.3 million rows of 't'"
    a recursive query                    "may run for a long time, because it is recursive"
"""

from __future__ import annotations

from collections.abc import Sequence
from math import isfinite

from ...sqltext.schema import Query
from ...sqltext.statement import Statement
from ...wire.values import Value
from ...wording import listed, millions
from .program import Unbounded
from .tables import MAX_ROWS
from .work import Work

Parts = Sequence[tuple[str, int]]
"""The SQL of statements, each with how often it runs."""


class Verdicts:
    """Tells whether statements may run for long. `query` runs SQL on the leader that would get them.

    `changes` are the earlier writes of their transaction, and `are_all` is False if that list is incomplete.
    Raises DatabaseError if the schema cannot be read, and the errors that `query` does not survive.
    """

    def __init__(self, query: Query, changes: Parts = (), are_all: bool = True) -> None:
        self._work = Work(query)
        if not are_all:
            self._work.after_unknown_changes()
        for sql, times in changes:
            self._work.after(Statement(sql), times)

    def why_long(self, parts: Parts, params: Sequence[Value] = ()) -> str:
        """Why these statements together may run for long, as words to follow "the statement"; "" if they cannot."""
        rows = 0.0
        for sql, times in parts:
            try:
                rows += self._work.rows_examined(Statement(sql), params, times)
            except Unbounded as reason:
                return f"may run for a long time, because {reason}"
            if not rows <= MAX_ROWS:
                tables = self._work.tables
                amount = millions(rows) if isfinite(rows) else f"more than {MAX_ROWS:,}"
                return f"may examine {amount} rows" + (f" of {listed([*map(repr, tables)], 4)}" if tables else "")
        return ""
