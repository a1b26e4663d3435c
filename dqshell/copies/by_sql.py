"""Copy a database from the leader with queries instead of DUMP: page by page, or row by row.

Pages give the same file as DUMP, but only servers whose SQLite has the table sqlite_dbpage can send them. Rows give the
same content in a new file, as VACUUM does. The caller keeps a read transaction open, so both show one moment.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any, BinaryIO

from ..driver import Connection
from ..driver.servers.shrinking import Shape, when_unlocked
from ..driver.statement import fold, quoted
from ..errors import Error, ProgrammingError
from ..interrupts import look
from ..wire.rows import Rows
from ..wire.values import Params

_WIDE = 250  # pages in a row of the result; a server sends each row by itself, which costs more than a page
_AT_ONCE = 8 * _WIDE  # pages in a result; an interrupt waits for its end
_PAGES = "WITH RECURSIVE s(n) AS (SELECT ?1 UNION ALL SELECT n + {0} FROM s WHERE n + {0} <= ?2) SELECT {1} FROM s"
_PAGE = "(SELECT data FROM sqlite_dbpage WHERE pgno = n + {}) AS _"

_SETTINGS = ("encoding", "page_size", "auto_vacuum", "user_version", "application_id")
_ROWIDS = ("_rowid_", "rowid", "oid")

# Texts travel as hex digits, because the protocol ends them at a NUL. An expression has no declared type, so the server
# does not convert its value, or crash on it.
_SELECTED = "CASE typeof({0}) WHEN 'text' THEN hex({0}) ELSE {0} END AS _"
_INSERTED = "CASE typeof(?{0}) WHEN 'text' THEN CAST(from_hex(?{0}) AS TEXT) ELSE ?{0} END"


def _query(leader: Connection, sql: str, params: Params = ()) -> Rows:
    return when_unlocked(leader, lambda: leader.query(sql, params))


def sends_pages(leader: Connection) -> bool:
    """Whether `copy_pages` works with this server. Raises DatabaseError."""
    try:
        _query(leader, "SELECT 1 FROM sqlite_dbpage WHERE pgno = 0").fetchall()
    except ProgrammingError:
        return False
    return True


def copy_pages(leader: Connection, shape: Shape, file: BinaryIO, copied: Callable[[int], object]) -> None:
    """Write all pages into the file. `copied` is called with the bytes so far. Raises DatabaseError, OSError."""
    wide = min(_WIDE, shape.pages)
    sql = _PAGES.format(wide, ",".join(map(_PAGE.format, range(wide))))
    size = 0
    for first in range(1, shape.pages + 1, _AT_ONCE):
        for rows in _query(leader, sql, (first, min(first + _AT_ONCE - 1, shape.pages))):
            for row in rows:
                size += file.write(b"".join([page for page in row if isinstance(page, bytes)]))  # NULL after the last
            copied(size)
    if size != shape.pages * shape.page_size:
        raise Error(f"{leader.address} sent {size:,} bytes for {shape.pages:,} pages")


def copy_rows(leader: Connection, path: str, progress: Callable[[str], object]) -> None:
    """Make the same database in the empty file `path`. Raises DatabaseError, Error."""
    try:
        with closing(sqlite3.connect(path, isolation_level=None)) as copy:
            _RowCopy(leader, copy, progress).run()
    except (sqlite3.Error, UnicodeEncodeError) as error:
        raise Error(
            f"the database must be copied row by row, and SQLite {sqlite3.sqlite_version} on this machine failed: "
            f"{error}",
            advice="On a node's machine, backup --directory needs no SQL.",
        ) from None


class _RowCopy:
    """One run of `copy_rows`."""

    def __init__(self, leader: Connection, copy: sqlite3.Connection, progress: Callable[[str], object]) -> None:
        self._leader = leader
        self._copy = copy
        self._progress = progress

    def run(self) -> None:
        copy = self._copy
        copy.create_function("from_hex", 1, bytes.fromhex)
        for name in _SETTINGS:
            [(value,)] = self._ask(f"PRAGMA {name}")
            copy.execute(f"PRAGMA {name}={value!r}")
        # With writable_schema, SQLite's own tables can be created like others.
        for setting in ("journal_mode=OFF", "synchronous=OFF", "ignore_check_constraints=ON", "writable_schema=ON"):
            copy.execute(f"PRAGMA {setting}")
        copy.execute("BEGIN")
        objects = self._ask("SELECT type, name, tbl_name, rootpage, sql FROM sqlite_master ORDER BY rowid")
        tables = [(name, sql) for kind, name, _, root, sql in objects if kind == "table" and root]
        for name, sql in sorted(tables, key=lambda table: table[0] == "sqlite_sequence"):  # other INSERTs change it
            if not copy.execute("SELECT 1 FROM sqlite_master WHERE name = ?", [name]).fetchall():
                copy.execute(sql)
            copy.execute(f"DELETE FROM {quoted(name)}")
            self._fill(name)
        for kind, _, _, _, sql in objects:
            if kind == "index" and sql is not None:
                copy.execute(sql)
        # Views, triggers and virtual tables have no pages. So this SQLite need not know their functions and modules.
        copy.executemany("INSERT INTO sqlite_master VALUES (?, ?, ?, ?, ?)", [one for one in objects if not one[3]])
        [(version,)] = self._ask("PRAGMA schema_version")
        copy.execute(f"PRAGMA schema_version={version}")
        copy.execute("COMMIT")

    def _fill(self, table: str) -> None:
        self._progress(f"copying the rows of {table} from {self._leader.address}")
        found = self._ask("SELECT name, hidden FROM pragma_table_xinfo(?, 'main')", table)
        columns = [quoted(name) for name, is_generated in found if not is_generated]
        if not self._ask("SELECT 1 FROM pragma_index_info(?, 'main')", table):  # it has rows for WITHOUT ROWID
            taken = {fold(name) for name, _ in found}
            columns += [name for name in _ROWIDS if name not in taken][:1]
        select = f"SELECT {', '.join(map(_SELECTED.format, columns))} FROM main.{quoted(table)}"
        values = ", ".join(map(_INSERTED.format, range(1, len(columns) + 1)))
        # ABORT overrides the table's own rule, which might drop a row without an error.
        insert = f"INSERT OR ABORT INTO {quoted(table)} ({', '.join(columns)}) VALUES ({values})"
        self._copy.executemany(insert, self._rows(select))

    def _rows(self, sql: str) -> Iterator[Any]:
        for rows in _query(self._leader, sql):
            look()
            yield from rows

    def _ask(self, sql: str, *params: str) -> list[Any]:
        return _query(self._leader, sql, params).fetchall()
