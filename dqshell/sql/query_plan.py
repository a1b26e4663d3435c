"""Show how the server will find rows: EXPLAIN QUERY PLAN as a tree, with a mark on slow scans."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from ..driver import Session, Value
from ..sqltext.quoting import quoted
from .reading import ask

_LARGE = 100_000  # rows; while an old server scans them, it answers nobody, and may lose the leadership


def tree(rows: Sequence[Sequence[Value]]) -> Iterator[str]:
    """The lines of a plan, drawn as in sqlite3."""
    yield "QUERY PLAN"
    yield from _subtree_lines(0, "", rows)


def _subtree_lines(parent: Value, indent: str, rows: Sequence[Sequence[Value]]) -> Iterator[str]:
    """Draw the steps below `parent`. Each row of a plan has an id, that of its parent, an unused column, and a text."""
    children = [row for row in rows if row[1] == parent]
    for place, (id, _, _, detail) in enumerate(children):
        is_last = place == len(children) - 1
        branch, below_branch = ("`--", "   ") if is_last else ("|--", "|  ")
        yield f"{indent}{branch}{detail!s}"
        if id != parent:
            yield from _subtree_lines(id, indent + below_branch, rows)


def explained(session: Session, sql: str, params: Sequence[Value]) -> Iterator[str]:
    """The plan of a statement; nothing if it has none. Newer servers explain only statements that read."""
    rows = ask(session, f"EXPLAIN QUERY PLAN {sql}", params)
    if not rows:
        return
    for line in tree(rows):
        size = _rows_scanned(session, line)
        if size >= _LARGE:
            yield f"{line}  <-- all of {size:,} rows"
        else:
            yield line


def _rows_scanned(session: Session, line: str) -> int:
    """A fast guess at the size of the table that a line of a plan scans; 0 if it scans none, or there is no guess."""
    scan = re.match(r"\W*SCAN (?:TABLE )?(\S+)$", line)  # the line is longer if the scan uses an index
    if scan is None:
        return 0
    rows = ask(session, f"SELECT max(rowid) FROM {quoted(scan[1])}")  # fails for an alias, a view or WITHOUT ROWID
    if rows and isinstance(rows[0][0], int):
        return rows[0][0]
    return 0
