"""Copy a node's database into a temporary file without a name, and query it with SQLite on this machine.

A long read endangers the leader from dqlite 1.18.2 on. So a command that reads whole tables as of one moment, such as
`export`, can take a copy of the database instead. CopyReader has the `run` method of a session, so the caller need not
know the difference:

    with scratch_copy(node, "shop", progress, options) as copy:
        result = copy.run("SELECT * FROM books")
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from io import FileIO
from typing import Any

from ...data_directory.damage import Damaged
from ...data_directory.header import JOURNAL_MODE_OFFSET, WITH_JOURNAL
from ...data_directory.pages import read_wal
from ...data_directory.source import ByteSource
from ...driver import Connection, Result
from ...errors import Error
from ...system.atomic_file import scratch_file, scratch_space
from ...system.interrupts import raise_if_interrupted
from ...system.progress import ReportProgress
from ...wire.rows import Page
from ..sqlite_files.page_file import PageFile, scratch_database
from ..sqlite_files.unknown_schema import THIS_SQLITE, skip_unknown
from .copy_rows import as_a_server_sends_it, next_page
from .dump import CopyOptions, fetch

_RESULT_PAGE_BYTES = 1 << 16


class UnreadableCopy(Error):
    """SQLite on this machine cannot read the copy. It may be older than the server's, or lack a module."""


class ScratchWriter(FileIO):
    """An open temporary file whose `write` writes all bytes, or raises MachineError.

    A plain FileIO may write only a part without an error, as when the disk fills up.
    """

    def __init__(self, descriptor: int) -> None:
        super().__init__(descriptor, "r+", closefd=False)

    def write(self, data: Any) -> int:
        rest = memoryview(data)
        with scratch_space():
            while rest:
                rest = rest[super().write(rest) :]
        return len(data)


@contextmanager
def scratch_copy(
    node: Connection, database: str, progress: ReportProgress, options: CopyOptions
) -> Iterator[CopyReader]:
    """Copy the database, and yield a reader for the copy. Closes `node`, which makes the node free its own copy.

    The node sends a main file and a write-ahead log (WAL), which are merged into one file. `skip_unknown` lets an older
    SQLite pass over definitions that it cannot read. Raises UnreadableCopy, MachineError, and the errors of `fetch`.
    """
    file, connection = scratch_database()
    with file, closing(connection):
        with scratch_space():
            wal = scratch_file()
        with node, wal, ScratchWriter(file.fileno()) as to_main, ScratchWriter(wal.fileno()) as to_wal:
            fetch(node, database, to_main, to_wal, progress, options=options)
            _merge(ByteSource(wal), PageFile(file))
        with _reading():
            skip_unknown(connection)
        yield CopyReader(connection)


def _merge(wal: ByteSource, main: PageFile) -> None:
    """Write the pages of the WAL into the main file. Raises Error."""
    try:
        for number, page in read_wal(wal.pieces(0, wal.size), wal.size):
            main.write(number, page)
    except Damaged as error:
        raise Error(f"the copy of the database cannot be read: {error.what}") from None
    main.flush()
    main.put(WITH_JOURNAL, JOURNAL_MODE_OFFSET)  # because the WAL is merged


class CopyReader:
    """Answers queries with the same values as a session would. Raises UnreadableCopy."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        connection.text_factory = as_a_server_sends_it

    def run(self, sql: str, params: Any = ()) -> Result:
        with _reading():
            cursor = self._connection.execute(sql, params)
        result = Result(None)
        result.pages = _pages(cursor)
        result.columns = [name for name, *_ in cursor.description or ()]
        return result


def _pages(cursor: sqlite3.Cursor) -> Iterator[Page]:
    with _reading():
        while page := next_page(cursor, _RESULT_PAGE_BYTES):
            raise_if_interrupted()
            yield page


@contextmanager
def _reading() -> Iterator[None]:
    try:
        yield
    except (sqlite3.Error, UnicodeError) as error:  # the latter for a name that is not UTF-8
        raise UnreadableCopy(f"{THIS_SQLITE} cannot read the copy of the database: {error}") from None
