"""Copy the rows of a file into the tables of a database.

This is the innermost step of a restore. A small restore has one open transaction, into which `copy` inserts everything.
A large one is committed in batches of limited size, and `stage` fills tables that have a temporary prefix in their
names (see batches.py).

A commit for each table would be slow if there are hundreds of small ones. So a table that fills a batch gets batches of
its own, and the smaller ones are collected in a SharedBatch, and committed together.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain, islice

from ...driver.bulk.batch import Row
from ...driver.bulk.insert import MAX_BATCH_BYTES, MAX_BATCH_ROWS, Bulk
from ...driver.bulk.pack import size_of
from ...driver.sessions.large_loads import PAGE_BYTES
from ...sqltext.statement import Statement
from ...system.progress import Throttle
from ...wire.values import MAX_PARAMS
from .contents import FileValues
from .restoring_session import RestoringSession
from .row_order import MAX_SORTED_BATCH_BYTES
from .sqlite_file import FileTable, RowOrder

_WIDE_ROWS_PER_BATCH = 50  # rows in one batch, if each row has more than MAX_PARAMS values


class SharedBatch:
    """Collects small pieces of work, and commits as many together as fit into a batch. Methods raise Error.

    With `again=True`, the session repeats a transaction once if it was certainly lost.
    """

    def __init__(self, session: RestoringSession) -> None:
        self._session = session
        self._pieces: list[Callable[[], None]] = []
        self._size = 0

    def add(self, piece: Callable[[], None], size: int) -> None:
        """Add work that writes about so many bytes. It is repeated if its transaction is lost."""
        if self._size + size > MAX_BATCH_BYTES:
            self.flush()
        self._pieces.append(piece)
        self._size += size

    def flush(self) -> None:
        if self._pieces:
            self._session.commit(self._run, again=True)
        self._pieces, self._size = [], 0

    def _run(self) -> None:
        for piece in self._pieces:
            piece()


class TableFiller:
    """Copies the rows of tables: in the open transaction if there is one, and otherwise in batches.

    `contents` reads the rows from the file, and `encoding` is the text encoding of the database that gets them. `read`
    counts the rows that were read so far, and `total` is the expected number, for the progress line.
    """

    def __init__(self, session: RestoringSession, contents: FileValues, encoding: str, total: int) -> None:
        self.read = 0
        self.total = total
        self._session = session
        self._contents = contents
        self._encoding = encoding
        self._throttle = Throttle()

    def copy(self, table: str, columns: Sequence[str]) -> None:
        """Add the rows of a table. Raises Error."""
        self._insert(table, columns, "", self._rows(table, columns))

    def stage(self, table: FileTable, prefix: str, shared: SharedBatch, order: RowOrder | None) -> int:
        """Copy the rows of a table into the table whose name has `prefix` before it. Raises Error.

        Rows are collected in `first` until they fill a batch. If they do, the whole table is inserted now, in batches
        of its own. If not, its insertion is added to the `shared` batch. Returns the estimated bytes of the table, but
        at most MAX_BATCH_BYTES.
        """
        insert = partial(self._insert, table.name, table.columns, prefix, order=order)
        rows = self._rows(table.name, table.columns, order)
        first, size = [], PAGE_BYTES  # even the smallest table or index adds a page to a commit
        for row in rows:
            first.append(row)
            size += max(size_of(row), MAX_BATCH_BYTES // MAX_BATCH_ROWS)  # the minimum limits the number of rows
            if size >= MAX_BATCH_BYTES:
                insert(chain(first, rows))
                return MAX_BATCH_BYTES
        if first:
            shared.add(partial(insert, first), size)
        return size

    def _insert(
        self, table: str, columns: Sequence[str], prefix: str, rows: Iterable[Row], order: RowOrder | None = None
    ) -> None:
        """Insert rows into the table whose name is `prefix` and `table`.

        `around` is the SQL before and after the rows. Bulk sends many rows in one INSERT. With `careless`, it sets no
        savepoints. It needs them only to leave out a bad row, and here a bad row ends the whole transaction.
        """
        around = self._contents.insert(table, columns, self._encoding, prefix)
        if len(columns) > MAX_PARAMS:
            self._copy_wide(Statement(f"{around[0]}({','.join('?' * len(columns))}){around[1]}"), iter(rows))
            return
        bulk = Bulk(self._session, columns=columns, around=around, careless=True)  # type: ignore[arg-type]
        if order:
            bulk.most_rows, bulk.most_bytes = order.batch, MAX_SORTED_BATCH_BYTES
        for row in rows:
            bulk.add(row)
        bulk.flush()

    def replace(self, table: str, columns: Sequence[str]) -> None:
        """Replace the content of one of SQLite's own tables. Raises Error."""
        # These rows are not part of the total, so they must not show in the count.
        before = self.read
        try:
            self._session.run(f"DELETE FROM {table}")
            self.copy(table, columns)
        finally:
            self.read = before

    def _copy_wide(self, insert: Statement, rows: Iterator[Row]) -> None:
        """Insert rows of more than MAX_PARAMS values, one by one.

        Unlike Bulk, `Session.run` can send that many parameters to any server.
        """

        def send(batch: Sequence[Row]) -> None:
            for row in batch:
                self._session.run(insert, row)

        while batch := list(islice(rows, _WIDE_ROWS_PER_BATCH)):
            if self._session.transaction.in_progress:
                send(batch)
            else:
                self._session.commit(partial(send, batch), again=True)

    def _rows(self, table: str, columns: Sequence[str], order: RowOrder | None = None) -> Iterator[Row]:
        for rows in self._contents.rows(table, columns, self._encoding, order):
            yield from rows
            self.read += len(rows)
            if not table.startswith("sqlite_") and self._throttle.is_due():
                self._session.progress(f"restoring {table}: {self.read} of {self.total} rows")
