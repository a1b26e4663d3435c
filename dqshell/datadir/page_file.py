"""Write database pages into files of this machine, and let SQLite check them."""

from __future__ import annotations

import os
import sqlite3
from contextlib import closing
from tempfile import mkstemp
from typing import Any, BinaryIO
from urllib.parse import quote

from ..errors import Error, Interrupted
from ..storage.header import JOURNAL_MODE, database_size
from ..storage.pages import SizeCollector
from ..system.atomic_file import free_space, scratch_directory
from ..system.interrupts import forget
from ..system.progress import ReportProgress

_MOST_PAGES = 0xFFFFFFFE
_MOST_FILES = 200
_TOGETHER = 64  # pages written in one call
_STEPS = 1_000_000  # steps of SQLite's virtual machine between two checks for an interrupt


class PageFile:
    """Writes the pages of a database into a file. Consecutive pages are written together, which is faster."""

    def __init__(self, file: BinaryIO) -> None:
        self.file = file
        self.size = 0  # in bytes, according to the first page
        self.end = 0  # the offset after the last byte that was written
        self.waiting: list[bytes] = []  # consecutive pages that are not written yet
        self.next = 1  # the number after the waiting pages

    def clear(self) -> None:
        self.waiting.clear()
        self.file.truncate(0)
        self.size = self.end = 0

    def write(self, number: int, page: bytes) -> None:
        """Write a page. Raises OSError."""
        if number > _MOST_PAGES:
            return  # SQLite has no such page
        if number != self.next or len(self.waiting) == _TOGETHER:
            self.flush()
        if number == 1:
            self.size = database_size(page)
        self.waiting.append(page)
        self.next = number + 1

    def flush(self) -> None:
        """Write the waiting pages. Raises OSError."""
        if self.waiting:
            data = b"".join(self.waiting)
            offset = (self.next - 1 - len(self.waiting)) * len(self.waiting[0])
            self.waiting.clear()
            self.put(data, offset)

    def put(self, data: bytes, offset: int) -> None:
        """Write to this offset. Raises OSError."""
        while data:  # a disk that fills up accepts only a part
            written = os.pwrite(self.file.fileno(), data, offset)
            offset += written
            data = data[written:]
        self.end = max(self.end, offset)

    def finish(self) -> None:
        """Truncate the file to the database's size, and leave WAL mode, because there is no WAL. Raises OSError."""
        self.flush()
        self.file.truncate(min(self.size, self.end))
        os.pwrite(self.file.fileno(), b"\1\1", JOURNAL_MODE)


class Copies(SizeCollector):
    """Collects all databases in temporary files, so that SQLite can check them.

    It uses at most half of the free disk space. If that is too little, it goes on with the sizes alone.
    """

    def __init__(self) -> None:
        super().__init__()
        self.budget = -1  # bytes that may still be written; -1: not known yet
        self.files: dict[str, PageFile] = {}
        self.connections: dict[str, sqlite3.Connection] = {}
        self.complete = True  # there was room for all pages so far

    def restart(self) -> None:
        super().restart()
        for copy in self.files.values():
            copy.clear()

    def wants(self, _database: str, number: int) -> bool:
        return self.complete or number == 1

    def take(self, database: str, number: int, page: bytes) -> None:
        super().take(database, number, page)
        if not self.complete:
            return
        copy = self.files.get(database)
        try:
            if copy is None:
                file, self.connections[database] = scratch_database()
                copy = self.files[database] = PageFile(file)
                if self.budget < 0:
                    self.budget = free_space(file) // 2
                # Each copy keeps files open, of which a process may have only so many.
                self.complete = len(self.files) <= _MOST_FILES
            before = copy.end
            copy.write(number, page)
        except (OSError, sqlite3.Error):
            self.complete = False
            return
        if copy.end > before:  # a page that replaces another one needs no space
            self.budget -= copy.end - before
            self.complete = self.budget > 0

    def find_flaws(self, progress: ReportProgress) -> dict[str, str]:
        """SQLite's first finding for each damaged database. Raises Interrupted."""
        first_flaws = {}
        for database, copy in self.files.items():
            if self.complete and copy.size:
                try:
                    copy.finish()
                    flaws = find_flaws(self.connections[database], progress, "quick_check(1)")
                except (OSError, sqlite3.Error) as error:
                    flaws = [str(error)]
                if flaws:
                    first_flaws[database] = " ".join(flaws[0].removeprefix("*** in database main ***").split())
        return first_flaws

    def rows(self, database: str, sql: str) -> list[tuple[Any, ...]]:
        """Query a database after `find_flaws`. Returns nothing if that is impossible."""
        try:
            return self.connections[database].execute(sql).fetchall()
        except (KeyError, sqlite3.Error):
            return []

    def close(self) -> None:
        for connection in self.connections.values():
            connection.close()
        for copy in self.files.values():
            copy.file.close()


def check(path: str, progress: ReportProgress) -> None:
    """Let SQLite check a file that nothing writes to. Raises Error."""
    try:
        with closing(open_database(path, "mode=ro&immutable=1")) as connection:
            check_integrity(connection, path, progress)
    except sqlite3.Error as error:
        raise Error(f"{path}: {error}") from None


def check_integrity(connection: sqlite3.Connection, path: str, progress: ReportProgress) -> None:
    """Let SQLite check the file. Raises Error with its findings, Interrupted, sqlite3.Error."""
    if flaws := find_flaws(connection, progress, "integrity_check(10)"):
        raise Error(f"{path} fails SQLite's integrity check: {'; '.join(flaws)}")


def find_flaws(connection: sqlite3.Connection, progress: ReportProgress, check: str) -> list[str]:
    """SQLite's findings. `check`: the PRAGMA that does the check. Raises Interrupted, sqlite3.Error."""

    def report() -> bool:
        """Report progress. Returns whether SQLite must stop."""
        progress("checking it")
        return forget()

    connection.set_progress_handler(report, _STEPS)
    try:
        flaws = [str(row[0]) for row in connection.execute(f"PRAGMA {check}")]
    except sqlite3.OperationalError as error:
        if str(error) == "interrupted":
            raise Interrupted("interrupted") from None
        raise
    if flaws == ["ok"]:
        return []
    return flaws


def open_database(path: str, options: str = "mode=ro", timeout: float = 5.0) -> sqlite3.Connection:
    """Open an SQLite file that exists. Texts that are not UTF-8 are kept. Raises sqlite3.Error."""
    uri = f"file:{quote(os.path.abspath(path))}?{options}"
    connection = sqlite3.connect(uri, timeout=timeout, uri=True, isolation_level=None, check_same_thread=False)
    connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
    return connection


def scratch_database(options: str = "mode=ro") -> tuple[BinaryIO, sqlite3.Connection]:
    """A new file without a name, and a connection that uses it as a database once it is written. Raises OSError,
    sqlite3.Error.

    SQLite can open a file only by its name, so it has one for a moment.
    """
    descriptor, path = mkstemp(prefix="dqshell-", dir=scratch_directory())
    file = open(descriptor, "r+b", buffering=0)  # noqa: SIM115
    try:
        return file, open_database(path, options)
    except BaseException:
        file.close()
        raise
    finally:
        os.unlink(path)
