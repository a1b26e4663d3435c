"""Copy the databases of a data directory into temporary files, and let SQLite check them.

The checksums of a log show only that its files are as the node wrote them. Whether the pages form a valid database,
only SQLite can tell, and it needs a file. So `inspect` and `recover` pass a DatabaseCopies to `read_directory`, which
gives it every page:

    with closing(DatabaseCopies()) as copies:
        read_directory(path, copies)
        results = copies.check(progress)    # by the name of the database
"""

import sqlite3
from typing import Any

from ...data_directory.pages import SizeCollector
from ...system.atomic_file import MachineError, free_space, scratch_directory
from ...system.progress import ReportProgress
from .page_file import PageFile, scratch_database
from .soundness import IntegrityResult, check

_MAX_OPEN_COPIES = 200  # each copy keeps files open, of which a process may have only so many


class DatabaseCopies(SizeCollector):
    """Collects all databases in temporary files.

    It uses at most half of the free disk space. If it cannot copy them all, it goes on with the sizes alone, and
    `failure` says why.

    `read_directory` calls `take` with each page that this object `wants`, and `restart` if it begins again with another
    snapshot. The base class reads each database's size from page 1.
    """

    def __init__(self) -> None:
        super().__init__()
        self.budget = -1  # bytes that may still be written; -1: not known yet
        self.files: dict[str, PageFile] = {}
        self.connections: dict[str, sqlite3.Connection] = {}
        self.failure: MachineError | None = None

    def restart(self) -> None:
        super().restart()
        for copy in self.files.values():
            copy.clear()

    def wants(self, _database: str, number: int) -> bool:
        return self.failure is None or number == 1

    def take(self, database: str, number: int, page: bytes) -> None:
        super().take(database, number, page)
        if self.failure:
            return
        try:
            self._write(database, number, page)
        except MachineError as error:
            self.failure = error
            self.close()  # the reader of the directory may need the space, or the descriptors

    def _write(self, database: str, number: int, page: bytes) -> None:
        copy = self.files.get(database)
        if copy is None:
            if len(self.files) == _MAX_OPEN_COPIES:
                raise MachineError(f"there are more than {_MAX_OPEN_COPIES} databases")
            file, self.connections[database] = scratch_database()
            copy = self.files[database] = PageFile(file)
            if self.budget < 0:
                self.budget = free_space(file) // 2
        before = copy.end
        copy.write(number, page)
        self.budget -= copy.end - before  # a page that replaces another one needs no space
        if self.budget < 0:
            problem = f"the temporary folder {scratch_directory()} has too little free space to copy the databases"
            raise MachineError(problem, advice="Set TMPDIR to a folder with more free space, and try again.")

    def check(self, progress: ReportProgress) -> dict[str, IntegrityResult]:
        """The result of SQLite's check for each database, unless a `failure` prevents it. Raises Interrupted."""
        results = {}
        for database, copy in self.files.items():
            if not copy.size:
                continue
            try:
                copy.finish()
                connection = self.connections[database]
                results[database] = check(connection, database, progress, is_quick=True, written_by=copy.written_by)
            except MachineError as error:
                self.failure = error
        return results

    def rows(self, database: str, sql: str) -> list[tuple[Any, ...]]:
        """Query a database after `check`. Returns nothing if that is impossible."""
        try:
            return self.connections[database].execute(sql).fetchall()
        except KeyError, sqlite3.Error:
            return []

    def close(self) -> None:
        while self.connections:
            self.connections.popitem()[1].close()
        while self.files:
            self.files.popitem()[1].file.close()
