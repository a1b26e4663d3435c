"""Write database pages into files of this machine, and open them with SQLite.

A data directory has pages, but no file that SQLite could open. PageFile makes one for a backup, a check or a query:
page N goes to the offset (N - 1) * page size, and a later version of a page overwrites the earlier one.
`scratch_database` provides a temporary file for that, which is unlinked as soon as SQLite has opened it.

MachineError means that this machine has failed, as with a full disk. It says nothing about the database.
"""

import os
import sqlite3
from tempfile import mkstemp
from typing import BinaryIO
from urllib.parse import quote

from ...data_directory.header import (
    HEADER_SIZE,
    JOURNAL_MODE_OFFSET,
    WITH_JOURNAL,
    database_size,
    page_count,
    page_size,
    written_by,
)
from ...errors.classes import reason_of
from ...system.atomic_file import MachineError, scratch_directory, scratch_error, scratch_space
from ...system.interrupts import forget, note

_SQLITE_MAX_PAGES = 0xFFFFFFFE
_PAGES_PER_WRITE = 64
_STEPS_PER_INTERRUPT_CHECK = 20_000  # of SQLite's virtual machine
_MACHINE_FAILURES = (
    sqlite3.SQLITE_BUSY,
    sqlite3.SQLITE_CANTOPEN,
    sqlite3.SQLITE_FULL,
    sqlite3.SQLITE_IOERR,
    sqlite3.SQLITE_PERM,
    sqlite3.SQLITE_PROTOCOL,
    sqlite3.SQLITE_READONLY,
)


class PageFile:
    """Writes the pages of a database into a file. Consecutive pages are written together, which is faster.

    Its methods raise MachineError.
    """

    def __init__(self, file: BinaryIO) -> None:
        self.file = file
        self.size = 0  # in bytes, according to the first page
        self.written_by = 0  # the version of the SQLite that wrote the first page, such as 3040001
        self.end = 0  # the offset after the last byte that was written
        self.waiting: list[bytes] = []  # consecutive pages that are not written yet
        self.next = 1  # the number after the waiting pages

    def clear(self) -> None:
        self.waiting.clear()
        self.file.truncate(0)
        self.size = self.end = 0

    def write(self, number: int, page: bytes) -> None:
        """Write a page."""
        if number > _SQLITE_MAX_PAGES:
            return  # SQLite has no such page
        if number != self.next or len(self.waiting) == _PAGES_PER_WRITE:
            self.flush()
        if number == 1:
            self.size = database_size(page)
            self.written_by = written_by(page)
        self.waiting.append(page)
        self.next = number + 1

    def flush(self) -> None:
        """Write the waiting pages."""
        if self.waiting:
            data = b"".join(self.waiting)
            offset = (self.next - 1 - len(self.waiting)) * len(self.waiting[0])
            self.waiting.clear()
            self.put(data, offset)

    def put(self, data: bytes, offset: int) -> None:
        """Write to this offset."""
        while data:  # a disk that fills up accepts only a part
            try:
                written = os.pwrite(self.file.fileno(), data, offset)
            except OSError as error:
                if isinstance(self.file.name, str):  # the name of a temporary file is only its descriptor, a number
                    raise MachineError(f"cannot write {self.file.name}: {reason_of(error)}") from None
                raise scratch_error(error) from None
            offset += written
            data = data[written:]
        self.end = max(self.end, offset)

    def finish(self) -> None:
        """Truncate the file to the database's size, and set its header to rollback mode, because there is no WAL."""
        self.flush()
        self.file.truncate(min(self.size, self.end))
        self.put(WITH_JOURNAL, JOURNAL_MODE_OFFSET)


def is_cut_off(file: BinaryIO) -> bool:
    """Whether an SQLite file is shorter than its header says."""
    header = os.pread(file.fileno(), HEADER_SIZE, 0)
    return os.fstat(file.fileno()).st_size < page_count(header) * page_size(header)


def primary_code(error: sqlite3.Error) -> int:
    """SQLite's code for an error, without its extension; 0 if the error does not come from SQLite itself."""
    return getattr(error, "sqlite_errorcode", 0) & 0xFF


def is_machine_failure(error: sqlite3.Error) -> bool:
    """Whether an error of SQLite is about this machine's files, and not about their content."""
    return primary_code(error) in _MACHINE_FAILURES


def uri_of(path: str, options: str) -> str:
    return f"file:{quote(os.fsencode(os.path.realpath(path)))}?{options}"


def open_database(path: str, options: str = "mode=ro", timeout: float = 5.0) -> sqlite3.Connection:
    """Open an SQLite file that exists. Texts that are not UTF-8 are kept. Raises sqlite3.Error."""
    uri = uri_of(path, options)
    connection = sqlite3.connect(uri, timeout=timeout, uri=True, isolation_level=None, check_same_thread=False)
    connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
    return connection


def make_interruptible(connection: sqlite3.Connection) -> None:
    """Let Ctrl-C end the connection's statements with an sqlite3.Error. Call `raise_if_interrupted` after any."""
    connection.set_progress_handler(_is_interrupted, _STEPS_PER_INTERRUPT_CHECK)


def _is_interrupted() -> bool:
    """Tell SQLite whether to abort its statement. The interrupt stays noted, so that it can be raised."""
    if forget():  # this tests for an interrupt, but also discards it
        note()
        return True
    return False


def scratch_database(options: str = "mode=ro") -> tuple[BinaryIO, sqlite3.Connection]:
    """A new file without a name, and a connection that uses it as a database once it is written. Raises MachineError.

    SQLite can open a file only by its name, so it has one for a moment.
    """
    with scratch_space():
        descriptor, path = mkstemp(prefix="dqshell-", dir=scratch_directory())
    file = open(descriptor, "r+b", buffering=0)  # noqa: SIM115
    try:
        return file, open_database(path, options)
    except sqlite3.Error as error:
        file.close()
        raise scratch_error(error) from None
    except BaseException:
        file.close()
        raise
    finally:
        os.unlink(path)
