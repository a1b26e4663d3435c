"""Copy the rows of a file into the tables of a database."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice

from ..driver.bulk.batch import MAX_PARAMS, Row
from ..driver.bulk.insert import Bulk
from ..sqltext.statement import Statement
from ..system.progress import Throttle
from .contents import Contents
from .restoring_session import RestoringSession

_WIDE_ROWS = 50  # in a batch, if each has more than MAX_PARAMS values


class Filling:
    """Copies tables: in the open transaction, or else in batches. `encoding` is that of the database.

    It counts the rows that were `read` from the file.
    """

    def __init__(self, session: RestoringSession, contents: Contents, encoding: str, total: int) -> None:
        self.read = 0
        self.total = total
        self._session = session
        self._contents = contents
        self._encoding = encoding
        self._throttle = Throttle()

    def copy(self, table: str, columns: Sequence[str], prefix: str = "") -> None:
        """Add the rows of a table, whose name has this `prefix` in the database. Raises Error."""
        around = self._contents.insert(table, columns, self._encoding, prefix)
        rows = self._rows(table, columns)
        if len(columns) > MAX_PARAMS:
            self._copy_wide(Statement(f"{around[0]}({','.join('?' * len(columns))}){around[1]}"), rows)
            return
        bulk = Bulk(self._session, columns=columns, around=around, careless=True)  # type: ignore[arg-type]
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
        """Insert rows that have too many values for Bulk. A session gets any number of them to any server."""

        def send(batch: Sequence[Row]) -> None:
            for row in batch:
                self._session.run(insert, row)

        while batch := list(islice(rows, _WIDE_ROWS)):
            if self._session.transaction.in_progress:
                send(batch)
            else:
                self._session.commit(partial(send, batch), again=True)

    def _rows(self, table: str, columns: Sequence[str]) -> Iterator[Row]:
        for rows in self._contents.rows(table, columns, self._encoding):
            yield from rows
            self.read += len(rows)
            if not table.startswith("sqlite_") and self._throttle.is_due():
                self._session.progress(f"restoring {table}: {self.read} of {self.total} rows")
