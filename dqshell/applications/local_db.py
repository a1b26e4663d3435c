"""Read and change local.db, the SQLite file in which LXD or Incus keeps what concerns only one machine.

It lies beside dqlite's data directory: database/local.db beside database/global. Its table `raft_nodes` is this
machine's copy of the list of members. lxd.py reads that table to find the servers, and rewrites it after a recovery.

Every `health` imports this module, so the functions import the slow modules that only they need.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any
lazy import shutil
lazy import sqlite3
lazy from urllib.parse import quote

from ..data_directory.folders import Folder, neighbour
from ..temporary_spare import is_temporary
lazy from ..system.scratch_folder import scratch_folder

NAME = "local.db"


def path_of(directory: str) -> str:
    """The local.db of a data directory."""
    return neighbour(directory, NAME)


@contextmanager
def opened(files: Folder) -> Iterator[str]:
    """The path of a data directory's local.db, or of a copy if that is in an archive. Raises OSError."""
    if files.path:
        yield path_of(files.path)
        return
    with files.open(f"../{NAME}") as packed, scratch_folder() as folder:
        path = os.path.join(folder, NAME)
        with open(path, "wb") as copy:
            shutil.copyfileobj(packed, copy)
        yield path


def raft_nodes(path: str) -> list[tuple[int, str, int, str]]:
    """Id, address, role and name of each member in a local.db, voters first. Raises OSError.

    The application copies the temporary spare of a roll call into this table, too. That is left out.
    """
    rows = query(path, "SELECT id, address, role, name FROM raft_nodes ORDER BY role, id")
    return [
        (id, str(address), role, str(name or "")) for id, address, role, name in rows if not is_temporary(address, role)
    ]


def replace_raft_nodes(path: str, rows: Sequence[tuple[int, str, int, str]]) -> None:
    with _connect(path, "rw") as local, local:
        local.execute("DELETE FROM raft_nodes")
        local.executemany("INSERT INTO raft_nodes (id, address, role, name) VALUES (?, ?, ?, ?)", rows)


def keep_copy(path: str, suffix: str) -> None:
    """Copy the file to its name with `suffix` at the end. Raises OSError."""
    if os.path.exists(_journal_of(path)):
        with _connect(path, "rw") as local:
            local.execute("SELECT count(*) FROM sqlite_master")  # rolls back what a killed application has left
    shutil.copy2(path, path + suffix)
    status = os.stat(path)
    os.chown(path + suffix, status.st_uid, status.st_gid)  # `copy2` does not copy the owner


def query(path: str, sql: str) -> list[Any]:
    """Read an SQLite file without changing it. Raises OSError."""
    try:
        with _connect(path, "ro") as local:
            return local.execute(sql).fetchall()
    except OSError as error:
        if "readonly database" not in str(error) or not os.path.exists(_journal_of(path)):
            raise
    # The application was killed during a write. SQLite must roll that back before it can read, so it gets a copy.
    with scratch_folder() as folder:
        copy = shutil.copyfile(path, os.path.join(folder, NAME))
        shutil.copyfile(_journal_of(path), _journal_of(copy))
        with _connect(copy, "rw") as local:
            return local.execute(sql).fetchall()


def _journal_of(path: str) -> str:
    return f"{os.path.realpath(path)}-journal"


@contextmanager
def _connect(path: str, mode: str) -> Iterator[sqlite3.Connection]:
    """Open an SQLite file that exists. Turns SQLite's errors into OSError."""
    try:
        uri = f"file:{quote(os.fsencode(os.path.realpath(path)))}?mode={mode}"
        with closing(sqlite3.connect(uri, uri=True, timeout=1.0)) as local:
            yield local
    except sqlite3.Error as error:
        raise OSError(str(error)) from None
