"""Copy and read an SQLite file of a member, such as LXD's local.db.

Beside dqlite's data, an application may keep an ordinary SQLite file on each member. `dqshell archive` saves it while
the application may be writing to it, so the copy is made by SQLite, between two transactions. The archive also checks
the copy.

The file may have secrets, so every copy is in memory, or in a temporary file that is unlinked at once.
"""

import sqlite3
from contextlib import closing

from ...data_directory.header import JOURNAL_MODE_OFFSET, WITH_JOURNAL, WITH_WAL
from ...node_data.sqlite_files.page_file import PageFile, open_database, scratch_database
from ...node_data.sqlite_files.soundness import check
from ...system.atomic_file import scratch_error
from ...system.progress import ignore

_BUSY_SECONDS = 5.0  # to wait while the application writes to the database
_COUNT_TABLES = "SELECT count(*) FROM sqlite_master WHERE type = 'table' AND rootpage > 0"


def copy_database(path: str) -> bytes:
    """The content of an SQLite file between two transactions, without the remains of deleted rows.

    A file that is not sound is returned as it is. Raises OSError, MachineError.

    The query before `backup` takes the read lock, and gives up after _BUSY_SECONDS.
    """
    with closing(sqlite3.connect(":memory:")) as memory:
        try:
            with closing(open_database(path, timeout=_BUSY_SECONDS)) as source:
                source.executescript("BEGIN; SELECT count(*) FROM sqlite_master")  # `backup` would wait without a limit
                source.backup(memory)
            if _is_sound(memory):
                memory.executescript("PRAGMA temp_store=MEMORY; VACUUM")
                return _content_of(memory)
        except sqlite3.OperationalError as error:  # it is locked, or may not be read
            if error.sqlite_errorcode == sqlite3.SQLITE_READONLY_ROLLBACK:
                raise OSError("it has an unfinished write, which the application undoes at its next start") from None
            raise OSError(str(error)) from None
        except sqlite3.DatabaseError, UnicodeError:
            pass
    with open(path, "rb") as file:
        return file.read()


def is_sound_database(content: bytes) -> bool:
    """Whether this is an SQLite file that has tables, and passes SQLite's check. Raises MachineError."""
    if content.startswith(WITH_WAL, JOURNAL_MODE_OFFSET):  # SQLite would create a WAL file that is not unlinked
        content = content[:JOURNAL_MODE_OFFSET] + WITH_JOURNAL + content[JOURNAL_MODE_OFFSET + 2 :]
    file, database = scratch_database()
    with file, closing(database):
        PageFile(file).put(content, 0)
        return _is_sound(database)


def _is_sound(database: sqlite3.Connection) -> bool:
    integrity = check(database, "a database of the member", ignore)
    return not integrity.flaws and database.execute(_COUNT_TABLES).fetchone()[0] > 0


def _content_of(database: sqlite3.Connection) -> bytes:
    file, copy = scratch_database("mode=rw")
    with file, closing(copy):
        try:
            copy.executescript("PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF")
            database.backup(copy)
        except sqlite3.Error as error:
            raise scratch_error(error) from None
        return file.read()
