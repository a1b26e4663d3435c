"""Estimate what an import writes beside its rows: the pages of the table's indexes, and of the rows that it updates.

From dqlite 1.18.2 on, a leader can crash if much is written while a read is open, so dqshell warns of large loads (see
driver/sessions/large_loads.py). The size of the file is not enough to tell one. Unless the file is sorted by an index,
each batch of rows changes pages all over that index, and each changed page is written whole. In a large index, a row of
50 bytes may thus cost a page, so a file of a few megabytes can be a large load. With one index, an import is
large from about 90,000 rows on, or from 8,000 rows on if the table already has a million.

loading.py adds this estimate to the size of the load as the rows arrive.
"""

from __future__ import annotations

from functools import partial

from ....driver.bulk.insert import MAX_BATCH_ROWS
from ....driver.sessions.large_loads import CHANGED_PAGE_BYTES
from ....sql.cost.table_sizes import table_rows
from ....sqltext.schema import SchemaReader
from .table import TargetTable, ask

_MIN_ROWS_FOR_ESTIMATE = 2000  # fewer rows are not worth the queries about the table
_ENTRIES_PER_PAGE = 60  # in a page of an index; with UUIDs as keys, 110,000 rows have crashed a leader


class IndexPages:
    """Counts the rows that go into one table. `updates`: a record may also change an existing row."""

    def __init__(self, table: TargetTable, updates: bool = False) -> None:
        self._updates = updates
        self._old_pages = 0  # the most pages that can have rows to update
        self._table = table
        self._rows = 0  # the rows in the table; until `_indexes` is known, only the imported ones
        self._indexes: int | None = None  # the number of indexes; None until the table has been inspected

    def size_for(self, rows: int) -> float:
        """The bytes that so many more rows add to the load. Raises Error."""
        self._rows += rows
        if self._indexes is None:
            if self._rows < _MIN_ROWS_FOR_ESTIMATE:
                return 0
            rows = self._rows  # the earlier calls have returned 0, so their rows count now
            self._indexes = self._inspect_table()
        # The rows of a batch share the pages of a small index. In a large one, each has a page to itself.
        pages_for_a_row = min(self._rows / _ENTRIES_PER_PAGE / MAX_BATCH_ROWS, 1.0)
        updated_pages_for_a_row = min(self._old_pages / MAX_BATCH_ROWS, 1.0)
        return rows * (self._indexes * pages_for_a_row + updated_pages_for_a_row) * CHANGED_PAGE_BYTES

    def _inspect_table(self) -> int:
        """Return the number of indexes. Also add the table's existing rows to `_rows`, and set `_old_pages`."""
        session, name = self._table.session, self._table.name
        query = partial(ask, session)
        with session.own_reads():
            indexes = len(SchemaReader(query).indexes(name))
            old_rows = table_rows(query, name) if indexes or self._updates else 0
            if self._updates:
                [(pages,)] = query("PRAGMA page_count")
                self._old_pages = min(int(str(pages)), old_rows)
        self._rows += old_rows
        return indexes
