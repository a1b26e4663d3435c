"""Copy a database from the leader with queries instead of DUMP: page by page, or row by row.

DUMP is the request of dqlite's protocol for the files of a database. It crashes some releases if the database has just
shrunk, so dump.py falls back on this module.

Pages give the same file as DUMP, but only servers whose SQLite has the table sqlite_dbpage can send them. Rows give the
same content in a new file, as VACUUM does. Each copy shows one moment. dump.py chooses among them.

A node sends a result of less than 4 KB only after its query has ended. With a larger result, the query stays open while
the node sends. If dqshell is killed or cut off meanwhile, that query never ends, and crashes the node later
(releases.DIES_OF_READERS). So the pages of the database are read in pieces below that size.

A long read transaction is dangerous, too. The argument `with_lock` avoids it: the server first copies everything into
temporary tables while we hold the write lock (`store` in locked_copy.py), and we then read these tables. The pages or
rows in these tables are called "stored". `store` takes queries, each a `Subquery` with the columns c0, c1, ..., and
returns one table's name for each.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any, BinaryIO

from ...driver import Connection
from ...driver.quirks.expressions import select_split
from ...driver.quirks.write_lock import when_unlocked
from ...errors import Error, ProgrammingError
from ...sqltext.quoting import quoted
from ...sqltext.schema import SchemaObject, SchemaReader, Table
from ...sqltext.subquery import Subquery
from ...system.interrupts import raise_if_interrupted
from ...wire.messages import QuerySql
from ...wire.rows import Rows, join_rows
from ...wire.values import Params
from .locked_copy import store

_PIECE_BYTES = 4000  # bytes of the file in one result
_PIECES_PER_ROUND_TRIP = 256
# A piece may reach into the next page. ?1 is the number of the page, and ?2 the position at which the piece begins
# there, counted from 1. ?3 and ?4 are the numbers of bytes to take from that page and from the next one.
_READ_PIECE = """SELECT (SELECT substr(data, ?2, ?3) FROM sqlite_dbpage WHERE pgno = ?1) AS _,
    (SELECT substr(data, 1, ?4) FROM sqlite_dbpage WHERE pgno = ?1 + 1) AS _"""

# Stored pages are sent many to a row, because a server sends each row by itself, which costs more than a page does.
_PAGES_PER_ROW = 250
_PAGES_PER_RESULT = 8 * _PAGES_PER_ROW  # stored pages in a result; an interrupt waits for its end
# Each row of this query has {0} pages, beginning with page n. {1} has a _STORED_PAGE for each, and n runs from ?1 to
# ?2.
_PAGES = "WITH RECURSIVE s(n) AS (SELECT ?1 UNION ALL SELECT n + {0} FROM s WHERE n + {0} <= ?2) SELECT {1} FROM s"
_STORED_PAGE = "(SELECT c0 FROM {table} WHERE rowid = n + {number}) AS _"
_ALL_PAGES = Subquery("SELECT data FROM sqlite_dbpage", 1)
_SIZE = Subquery("SELECT page_count, page_size FROM pragma_page_count, pragma_page_size", 2)
_SIZE_AND_VERSION = """SELECT page_count, page_size, data_version
    FROM pragma_page_count, pragma_page_size, pragma_data_version"""

_SETTINGS = ("encoding", "page_size", "auto_vacuum", "user_version", "application_id", "schema_version")
_ALL_SETTINGS = select_split(_SETTINGS, ", ".join(f"pragma_{name}" for name in _SETTINGS))

# Texts travel as hex digits, because the protocol ends them at a NUL. An expression has no declared type, so the server
# does not convert its value, or crash on it.
_SELECTED = "CASE typeof(t.{0}) WHEN 'text' THEN hex(t.{0}) ELSE t.{0} END"
_INSERTED = "CASE typeof(?{0}) WHEN 'text' THEN CAST(from_hex(?{0}) AS TEXT) ELSE ?{0} END"

Copied = Callable[[int, int], object]
"""Is called with the bytes that were copied so far, and with their total."""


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
    """A read transaction. After a failure, the caller must close the connection."""
    leader.exec("BEGIN")
    yield
    leader.exec("ROLLBACK")


def copy_pages(leader: Connection, file: BinaryIO, copied: Copied, *, with_lock: bool) -> None:
    """Write all pages to the file, in a read transaction, or `with_lock` from stored pages. Raises Error, OSError."""
    if with_lock:
        _copy_stored_pages(leader, file, copied)
        return
    with _transaction(leader):
        [(pages, page_size)] = _fetch_all(leader, _SIZE.sql)
        for pieces in _read_pieces(leader, pages, page_size):
            _write_pages(file, pieces)
            copied(file.tell(), pages * page_size)
    _check_size(leader, file, pages, page_size)


def copy_pages_if_idle(leader: Connection, file: BinaryIO, copied: Copied) -> bool:
    """Copy the pages without a transaction or a lock. If somebody commits, empty the file, and return False."""
    [(pages, page_size, version)] = _fetch_all(leader, _SIZE_AND_VERSION)
    for pieces in _read_pieces(leader, pages, page_size):
        if _fetch_all(leader, "SELECT data_version FROM pragma_data_version") != [(version,)]:
            file.seek(0)
            file.truncate()
            return False
        _write_pages(file, pieces)
        copied(file.tell(), pages * page_size)
    _check_size(leader, file, pages, page_size)
    return True


def _read_pieces(leader: Connection, pages: int, page_size: int) -> Iterator[list[object]]:
    """The content of the database, as the pieces that each round trip brings."""
    length = min(_PIECE_BYTES, page_size)

    def request_for(offset: int) -> QuerySql:
        page, place = divmod(offset, page_size)
        in_this_page = min(length, page_size - place)
        # 0 is the id of the connection's database. SQLite counts pages and bytes from 1.
        return QuerySql(0, _READ_PIECE, (page + 1, place + 1, in_this_page, length - in_this_page))

    offsets = range(0, pages * page_size, length)
    for first in range(0, len(offsets), _PIECES_PER_ROUND_TRIP):
        requests = [request_for(offset) for offset in offsets[first : first + _PIECES_PER_ROUND_TRIP]]
        # `foresee` sends all requests at once, so the loop only reads the answers. 0 is the version of their format.
        leader.foresee(*[(request, 0) for request in requests])
        pieces: list[object] = []
        for request in requests:
            [row] = _query(leader, request.sql, request.params).fetchall()
            pieces.extend(row)
        yield pieces


def _copy_stored_pages(leader: Connection, file: BinaryIO, copied: Copied) -> None:
    """Store all pages in a temporary table under the write lock, and read them from there.

    These results may be large, because a query of a temporary table is no reader of the database.
    """
    size_table, page_table = store(leader, [_SIZE, _ALL_PAGES])
    [(pages, page_size)] = _fetch_all(leader, f"SELECT c0, c1 FROM {size_table}")
    wide = min(_PAGES_PER_ROW, pages)
    sql = _PAGES.format(wide, ",".join(_STORED_PAGE.format(table=page_table, number=number) for number in range(wide)))
    for first in range(1, pages + 1, _PAGES_PER_RESULT):
        for rows in _query(leader, sql, (first, min(first + _PAGES_PER_RESULT - 1, pages))):
            for row in rows:
                _write_pages(file, row)
            copied(file.tell(), pages * page_size)
    _check_size(leader, file, pages, page_size)


def _write_pages(file: BinaryIO, parts: Sequence[object]) -> None:
    file.write(b"".join([part for part in parts if isinstance(part, bytes)]))  # beyond the last page, they are NULL


def _check_size(leader: Connection, file: BinaryIO, pages: int, page_size: int) -> None:
    if file.tell() != pages * page_size:
        raise Error(
            f"the copy failed: {leader.address} sent {file.tell():,} bytes for {pages:,} pages, which is the wrong size"
        )


def copy_rows(leader: Connection, path: str, progress: Callable[[str], object], *, with_lock: bool) -> None:
    """Make the same database in the empty file `path`. Raises DatabaseError, Error."""
    try:
        with closing(sqlite3.connect(path, isolation_level=None)) as copy:
            _RowCopy(leader, copy, progress).run(with_lock)
    except (sqlite3.Error, UnicodeEncodeError) as error:
        raise Error(
            f"the database must be copied row by row, and SQLite {sqlite3.sqlite_version} on this machine failed: "
            f"{error}",
            advice="Make the backup from a node's files instead: run `backup --directory DIR` on the node's machine.",
        ) from None


class _RowCopy:
    """Rebuilds the leader's database in a new SQLite file, from its schema and its rows."""

    def __init__(self, leader: Connection, copy: sqlite3.Connection, progress: Callable[[str], object]) -> None:
        self._leader = leader
        self._copy = copy
        self._progress = progress

    def run(self, with_lock: bool) -> None:
        leader = self._leader
        if not with_lock:
            with _transaction(leader):
                objects, columns, queries = self._plan()
                self._build(objects, columns, [query.sql for query in queries])
            return
        settings = _fetch_all(leader, _ALL_SETTINGS.sql)
        objects, columns, queries = self._plan()
        tables = zip(queries, store(leader, queries), strict=True)
        stored = [f"SELECT {', '.join(query.columns)} FROM {table}" for query, table in tables]
        if _fetch_all(leader, stored[0]) != settings:  # the settings include schema_version
            raise Error(
                "no copy was made, because the schema was changed just as the copy began",
                advice="Run the command again.",
            )
        self._build(objects, columns, stored)

    def _plan(self) -> tuple[list[SchemaObject], dict[str, list[str]], list[Subquery]]:
        """Return the objects of the schema, the columns to copy by table, and the queries that read the data.

        The first query reads the settings. One query for each table follows, in the order of the dictionary of columns.
        """
        schema = SchemaReader(lambda sql, params: _fetch_all(self._leader, sql, *params))
        objects = schema.objects()
        # sqlite_sequence comes last, because other INSERTs change it.
        tables = sorted(schema.stored_tables(), key=lambda table: table.name == "sqlite_sequence")
        columns = {table.name: _copied_columns(table) for table in tables}
        queries = [
            select_split(list(map(_SELECTED.format, table_columns)), f"main.{quoted(name)} AS t")
            for name, table_columns in columns.items()
        ]
        return objects, columns, [_ALL_SETTINGS, *queries]

    def _build(self, objects: list[SchemaObject], columns: dict[str, list[str]], queries: list[str]) -> None:
        """Write the settings, the tables with their rows, and the other objects into the copy.

        The first of the `queries` returns the settings. The others return the rows of the tables in `columns`.
        """
        copy = self._copy
        copy.create_function("from_hex", 1, bytes.fromhex)
        [(*settings, version)] = _fetch_all(self._leader, queries[0])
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
            copy.execute(f"DELETE FROM {quoted(name)}")  # the INSERTs so far have put rows into sqlite_sequence
            self._fill(name, columns[name], _stream_rows(self._leader, select, len(columns[name])))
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


def _stream_rows(source: Connection, sql: str, width: int) -> Iterator[Any]:
    """Yield rows of `width` values. `select_split` splits rows with too many columns, and `join_rows` joins them."""
    result = _query(source, sql)
    join_rows(result, width)
    for rows in result:
        raise_if_interrupted()
        yield from rows
