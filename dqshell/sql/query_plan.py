"""Show how the server will find rows: EXPLAIN QUERY PLAN as a tree, with a note on scans of large tables.

The executor draws the result of an EXPLAIN QUERY PLAN with `tree`. After `.eqp on`, it prints `explained` before a
statement runs:

    QUERY PLAN
    `--SCAN books  <-- the table books has at least 100,000 rows
"""

import re
from collections.abc import Iterator, Sequence

from ..driver import Session
from ..sqltext.quoting import quoted
from ..sqltext.schema import MAIN_AND_TEMP
from ..wire.values import Value
from .listings import schema_if_readable
from .reading import ask

_LARGE_TABLE_ROWS = 100_000  # while an old server scans them, it answers nobody, and may lose the leadership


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
        scan = re.match(r"\W*SCAN (?:TABLE )?(\S+)$", line)  # the line is longer if the scan uses an index
        if scan and _is_large_table(session, scan[1]):
            yield f"{line}  <-- the table {scan[1]} has at least {_LARGE_TABLE_ROWS:,} rows"
        else:
            yield line


def _is_large_table(session: Session, name: str) -> bool:
    """Whether a stored table has that many rows. To count all of them would be the very scan that we warn of."""
    table = schema_if_readable(session, MAIN_AND_TEMP).find(name, "table", "view")
    if table is None or not table.is_stored_table:
        return False
    return bool(ask(session, f"SELECT 1 FROM {quoted(name)} LIMIT 1 OFFSET {_LARGE_TABLE_ROWS - 1}"))
