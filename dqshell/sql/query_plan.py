"""Show how the server will find rows: EXPLAIN QUERY PLAN as a tree, with a mark on slow scans."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from ..driver import Session, Value
from ..sqltext.quoting import quoted
from .schema import ask

_LARGE = 100_000  # rows; while an old server scans them, it answers nobody, and may lose the leadership


def tree(rows: Sequence[Sequence[Value]]) -> Iterator[str]:
    """The lines of a plan, drawn as in sqlite3."""
    yield "QUERY PLAN"
    yield from _below(0, "", rows)


def _below(parent: Value, before: str, rows: Sequence[Sequence[Value]]) -> Iterator[str]:
    children = [row for row in rows if row[1] == parent]
    for place, (id, _, _, detail) in enumerate(children):
        is_last = place == len(children) - 1
        yield f"{before}{'`' if is_last else '|'}--{detail!s}"
        if id != parent:
            yield from _below(id, before + ("   " if is_last else "|  "), rows)


def explained(session: Session, sql: str, params: Sequence[Value]) -> Iterator[str]:
    """The plan of a statement; nothing if it has none. Newer servers explain only statements that read."""
    rows = ask(session, f"EXPLAIN QUERY PLAN {sql}", params)
    for line in tree(rows) if rows else ():
        scan = re.match(r"\W*SCAN (?:TABLE )?(\S+)$", line)  # the line is longer if the scan uses an index
        # A fast guess at the number of rows. An alias or a view has none, nor has a table without a rowid.
        found = ask(session, f"SELECT max(rowid) FROM {quoted(scan[1])}") if scan else None
        size = found[0][0] if found else 0
        yield f"{line}  <-- all of {size:,} rows" if isinstance(size, int) and size >= _LARGE else line
