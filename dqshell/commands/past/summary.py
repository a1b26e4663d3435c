"""Show which tables and rows are written most."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from heapq import nlargest

from ...output.console import Cell, Console
from ...past.changes import DELETE, INSERT, UPDATE, Key
from ...past.history import HistoryEntry
from ...past.lines import shown_value

_MOST_ROWS = 10  # by entries, and as many by bytes

_Table = tuple[str, str]  # with its database


@dataclass(slots=True)
class _Writes:
    """`bytes`: those of the pages in these entries. The rows of a table share them."""

    entries: int = 0
    changes: int = 0
    bytes: float = 0.0

    def add(self, changes: int, size: float) -> None:
        self.entries += 1
        self.changes += changes
        self.bytes += size


def show_summary(console: Console, steps: Iterable[HistoryEntry], *, with_database: bool) -> None:
    """Show a row for each table, and then those of the busiest rows, which have a key."""
    tables: defaultdict[_Table, _Writes] = defaultdict(_Writes)
    rows: defaultdict[tuple[_Table, Key], _Writes] = defaultdict(_Writes)
    for step in steps:
        if frames := step.event.frames:
            size = len(frames.numbers) * frames.page_size
            changes = [one for one in step.changes if one.change in (INSERT, UPDATE, DELETE)]
            counts = Counter(one.table for one in changes)
            for name in dict.fromkeys(one.table for one in step.changes if one.table):
                tables[step.database, name].add(counts[name], size)
            for one in changes:
                rows[(step.database, one.table), one.key].add(1, size / counts[one.table])

    def cells(table: _Table, key: str | None, writes: _Writes) -> list[Cell]:
        return [*table[not with_database :], key, writes.entries, writes.changes, round(writes.bytes)]

    busiest = nlargest(_MOST_ROWS, rows, key=lambda row: (rows[row].entries, rows[row].bytes))
    largest = nlargest(_MOST_ROWS, rows, key=lambda row: rows[row].bytes)
    found = [cells(one, None, tables[one]) for one in sorted(tables, key=lambda one: -tables[one].entries)]
    found += [cells(table, shown_value(key), rows[table, key]) for table, key in dict.fromkeys(busiest + largest)]
    console.show(["database"] * with_database + ["table", "key", "entries", "changes", "bytes"], found)
