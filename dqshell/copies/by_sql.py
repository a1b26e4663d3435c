"""Copy a database from the leader with queries instead of DUMP: page by page, or row by row.

Pages give the same file as DUMP, but only servers whose SQLite has the table sqlite_dbpage can send them. Rows give the
same content in a new file, as VACUUM does. Both are frozen first (see snapshot_reads.py), so they show one moment.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any, BinaryIO

from ..driver import Connection
from ..driver.quirks.shrinking import when_unlocked
from ..driver.sessions.snapshot_reads import Frozen, SnapshotQuery
from ..errors import Error, ProgrammingError
from ..sqltext.quoting import quoted
from ..sqltext.schema import SchemaObject, SchemaReader, Table
from ..system.interrupts import look
from ..wire.rows import Rows
from ..wire.values import Params

_WIDE = 250  # pages in a row of the result; a server sends each row by itself, which costs more than a page
_AT_ONCE = 8 * _WIDE  # pages in a result; an interrupt waits for its end
_PAGES = "WITH RECURSIVE s(n) AS (SELECT ?1 UNION ALL SELECT n + {0} FROM s WHERE n + {0} <= ?2) SELECT {1} FROM s"
_PAGE = "(SELECT data FROM sqlite_dbpage WHERE pgno = n + {number}) AS _"
_FROZEN_PAGE = "(SELECT c0 FROM {table} WHERE rowid = n + {number}) AS _"
_ALL_PAGES = SnapshotQuery("SELECT data FROM sqlite_dbpage", 1)
_SIZE = SnapshotQuery("SELECT * FROM pragma_page_count, pragma_page_size", 2)

_SETTINGS = ("encoding", "page_size", "auto_vacuum", "user_version", "application_id", "schema_version")
_ALL_SETTINGS = SnapshotQuery("SELECT * FROM " + ", ".join(f"pragma_{name}" for name in _SETTINGS), len(_SETTINGS))

# Texts travel as hex digits, because the protocol ends them at a NUL. An expression has no declared type, so the server
# does not convert its value, or crash on it.
_SELECTED = "CASE typeof({0}) WHEN 'text' THEN hex({0}) ELSE {0} END AS _"
_INSERTED = "CASE typeof(?{0}) WHEN 'text' THEN CAST(from_hex(?{0}) AS TEXT) ELSE ?{0} END"

Freeze = Callable[[Sequence[SnapshotQuery], object], Frozen | None]
"""`driver.sessions.snapshot_reads.freeze` for the leader and the database at hand."""


def _query(leader: Connection, sql: str, params: Params = ()) -> Rows:
    return when_unlocked(leader, lambda: leader.query(sql, params))


def _fetch_all(leader: Connection, sql: str, *params: str) -> list[Any]:
    return _query(leader, sql, params).fetchall()


def sends_pages(leader: Connection) -> bool:
    """Whether `copy_pages` works with this server. Raises DatabaseError."""
    try:
        _query(leader, "SELECT 1 FROM sqlite_dbpage WHERE pgno = 0").fetchall()
    except ProgrammingError:
        return False
    return True


@contextmanager
def _transaction(leader: Connection) -> Iterator[None]:
    """A read transaction, for what cannot be frozen. After a failure, the caller must close the connection."""
    when_unlocked(leader, lambda: leader.exec("BEGIN"))
    yield
    when_unlocked(leader, lambda: leader.exec("ROLLBACK"))


def copy_pages(
    leader: Connection,
    freeze: Freeze,
    file: BinaryIO,
    begun: Callable[[Connection], object],
    copied: Callable[[int, int], object],
) -> None:
    """Write all pages into the file. Raises DatabaseError, OSError.

    When the moment of the copy is fixed, `begun` is called with the connection that will carry it. `copied` is called
    with the bytes so far and in all.
    """

    def copy(source: Connection, size_sql: str, page_sql: str, table: str = "") -> None:
        [(pages, page_size)] = _fetch_all(source, size_sql)
        begun(source)
        wide = min(_WIDE, pages)
        sql = _PAGES.format(wide, ",".join(page_sql.format(table=table, number=number) for number in range(wide)))
        size = 0
        for first in range(1, pages + 1, _AT_ONCE):
            for rows in _query(source, sql, (first, min(first + _AT_ONCE - 1, pages))):
                for row in rows:  # the last one ends with NULLs
                    size += file.write(b"".join([page for page in row if isinstance(page, bytes)]))
                copied(size, pages * page_size)
        if size != pages * page_size:
            raise Error(f"{leader.address} sent {size:,} bytes for {pages:,} pages")

    if frozen := freeze([_SIZE, _ALL_PAGES], None):
        with frozen.connection:
            copy(frozen.connection, frozen.queries[0], _FROZEN_PAGE, frozen.tables[1])
    else:
        with _transaction(leader):
            copy(leader, _SIZE.sql, _PAGE)


def copy_rows(leader: Connection, freeze: Freeze, path: str, progress: Callable[[str], object]) -> None:
    """Make the same database in the empty file `path`. Raises DatabaseError, Error."""
    try:
        with closing(sqlite3.connect(path, isolation_level=None)) as copy:
            _RowCopy(leader, copy, progress).run(freeze)
    except (sqlite3.Error, UnicodeEncodeError) as error:
        raise Error(
            f"the database must be copied row by row, and SQLite {sqlite3.sqlite_version} on this machine failed: "
            f"{error}",
            advice="On a node's machine, backup --directory needs no SQL.",
        ) from None


class _RowCopy:
    """Rebuilds the leader's database in a new SQLite file, from its schema and its rows."""

    def __init__(self, leader: Connection, copy: sqlite3.Connection, progress: Callable[[str], object]) -> None:
        self._leader = leader
        self._copy = copy
        self._progress = progress

    def run(self, freeze: Freeze) -> None:
        leader = self._leader
        [(version,)] = _fetch_all(leader, "PRAGMA schema_version")
        objects, columns, queries = self._plan()
        if frozen := freeze(queries, version):
            with frozen.connection:
                self._build(frozen.connection, objects, columns, frozen.queries)
        else:
            with _transaction(leader):
                objects, columns, queries = self._plan()  # again, because the schema may have changed since
                self._build(leader, objects, columns, [query.sql for query in queries])

    def _plan(self) -> tuple[list[SchemaObject], dict[str, list[str]], list[SnapshotQuery]]:
        """The rows of the schema, the columns of each table, and the queries: for the settings, and for each table."""
        schema = SchemaReader(lambda sql, params: _fetch_all(self._leader, sql, *params))
        objects = schema.objects()
        # sqlite_sequence comes last, because other INSERTs change it.
        tables = sorted(schema.stored_tables(), key=lambda table: table.name == "sqlite_sequence")
        columns = {table.name: _copied_columns(table) for table in tables}
        queries = [
            SnapshotQuery(
                f"SELECT {', '.join(map(_SELECTED.format, table_columns))} FROM main.{quoted(name)}", len(table_columns)
            )
            for name, table_columns in columns.items()
        ]
        return objects, columns, [_ALL_SETTINGS, *queries]

    def _build(
        self, source: Connection, objects: list[SchemaObject], columns: dict[str, list[str]], queries: list[str]
    ) -> None:
        """Write the settings, the tables with their rows, and the other objects into the copy."""
        copy = self._copy
        copy.create_function("from_hex", 1, bytes.fromhex)
        [(*settings, version)] = _fetch_all(source, queries[0])
        for name, value in zip(_SETTINGS[:-1], settings, strict=True):
            copy.execute(f"PRAGMA {name}={value!r}")
        # With writable_schema, SQLite's own tables can be created like others.
        for setting in ("journal_mode=OFF", "synchronous=OFF", "ignore_check_constraints=ON", "writable_schema=ON"):
            copy.execute(f"PRAGMA {setting}")
        copy.execute("BEGIN")
        creating = {table.name: table.sql for table in objects if table.kind == "table"}
        for name, select in zip(columns, queries[1:], strict=True):
            # SQLite has made sqlite_sequence by itself, with the first table that needs it.
            if not copy.execute("SELECT 1 FROM sqlite_master WHERE name = ?", [name]).fetchall():
                copy.execute(creating[name])
            copy.execute(f"DELETE FROM {quoted(name)}")
            self._fill(name, columns[name], _stream_rows(source, select))
        # An index without SQL belongs to a constraint, and was made with its table.
        for index in objects:
            if index.kind == "index" and index.sql:
                copy.execute(index.sql)
        # Views, triggers and virtual tables have no pages. So this SQLite need not know their functions and modules.
        without_pages = [(item.kind, item.name, item.table, item.sql) for item in objects if not item.root]
        copy.executemany("INSERT INTO sqlite_master VALUES (?, ?, ?, 0, ?)", without_pages)
        copy.execute(f"PRAGMA schema_version={version}")  # last, because each CREATE has counted it up
        copy.execute("COMMIT")

    def _fill(self, table: str, columns: list[str], rows: Iterator[Any]) -> None:
        """Insert these rows into a table of the copy."""
        self._progress(f"copying the rows of {table} from {self._leader.address}")
        values = ", ".join(map(_INSERTED.format, range(1, len(columns) + 1)))
        # ABORT overrides the table's own rule, which might drop a row without an error.
        insert = f"INSERT OR ABORT INTO {quoted(table)} ({', '.join(columns)}) VALUES ({values})"
        self._copy.executemany(insert, rows)


def _copied_columns(table: Table) -> list[str]:
    """The columns that hold the data of a table, as SQL, with its rowid."""
    columns = [quoted(column.name) for column in table.writable_columns]
    if table.hidden_rowid:
        columns.append(table.hidden_rowid)
    return columns


def _stream_rows(source: Connection, sql: str) -> Iterator[Any]:
    for rows in _query(source, sql):
        look()
        yield from rows
