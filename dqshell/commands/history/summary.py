"""Show which tables and rows are written most, for `history --summary`.

For each, it counts the entries of the log that have changed it, the changes of rows, and the bytes of these entries. An
entry holds whole pages, so the bytes are an estimate: an entry of 8192 bytes that changes two rows of a table counts as
8192 bytes for the table, and 4096 for each row.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from heapq import nlargest

from ...output.console import Cell, Console
from ...tools.history.changes import DELETE, INSERT, UPDATE, Key
from ...tools.history.history import HistoryEntry
from ...tools.history.lines import shown_value

_MAX_SHOWN_ROWS = 10  # by entries, and as many by bytes

_TableName = tuple[str, str]  # the database and the table


@dataclass(slots=True)
class _Writes:
    """How much was written to one table, or to one row."""

    entries: int = 0
    changes: int = 0  # of rows
    bytes: float = 0.0  # of the pages in these entries; the changed rows of a table share them

    def add(self, changes: int, size: float) -> None:
        self.entries += 1
        self.changes += changes
        self.bytes += size


def show_summary(console: Console, entries: Iterable[HistoryEntry], *, with_database: bool) -> None:
    """Show a line for each table, and then a line for each of the busiest rows. Only the latter fill the column key."""
    tables: defaultdict[_TableName, _Writes] = defaultdict(_Writes)
    rows: defaultdict[tuple[_TableName, Key], _Writes] = defaultdict(_Writes)
    for entry in entries:
        if frames := entry.event.frames:
            size = len(frames.numbers) * frames.page_size
            changes = [change for change in entry.changes if change.change in (INSERT, UPDATE, DELETE)]
            counts = Counter(change.table for change in changes)
            for name in dict.fromkeys(change.table for change in entry.changes if change.table):
                tables[entry.database, name].add(counts[name], size)
            for change in changes:
                rows[(entry.database, change.table), change.key].add(1, size / counts[change.table])

    def cells(table: _TableName, key: str | None, writes: _Writes) -> list[Cell]:
        names = table if with_database else table[1:]
        return [*names, key, writes.entries, writes.changes, round(writes.bytes)]

    busiest = nlargest(_MAX_SHOWN_ROWS, rows, key=lambda row: (rows[row].entries, rows[row].bytes))
    largest = nlargest(_MAX_SHOWN_ROWS, rows, key=lambda row: rows[row].bytes)
    by_entries = sorted(tables, key=lambda table: -tables[table].entries)
    result = [cells(table, None, tables[table]) for table in by_entries]
    result += [cells(table, shown_value(key), rows[table, key]) for table, key in dict.fromkeys(busiest + largest)]
    columns = ["table", "key", "entries", "changes", "bytes"]
    if with_database:
        columns.insert(0, "database")
    console.show(columns, result)
