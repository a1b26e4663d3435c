"""Copy a database from the leader with queries instead of DUMP: page by page, or row by row.

DUMP is the request of dqlite's protocol for the files of a database. It crashes some releases if the database has just
shrunk, so dump.py falls back on this module.

Pages give the same file as DUMP, but only servers whose SQLite has the table sqlite_dbpage can send them. Rows give the
same content in a new file, as VACUUM does. Each copy shows one moment. dump.py chooses among them.

A node sends a result of less than 4 KB only after its query has ended. With a larger result, the query stays open while
the node sends. If dqshell is killed or cut off meanwhile, that query never ends
(releases.HANGS_ON_CUT_RESULTS). So the pages of the database are read in pieces below that size.

A long read transaction is dangerous, too: on dqlite 1.18.2 to 1.18.7, a leader crashes if a read stays open while
others write a lot. The argument `with_lock` avoids it. One request then takes the write lock, and runs for each query:

    CREATE TABLE temp.dqshell_stored_0 AS SELECT ...

Nobody can write meanwhile, so the WAL cannot grow, and the node finishes the request without waiting for us. The pages
or rows are then read from these temporary tables, which locks nothing. The tables end with the connection.
"""

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from itertools import batched
from typing import Any, BinaryIO

from ...driver import Connection
from ...driver.quirks.expressions import select_split
from ...driver.quirks.write_lock import take_write_lock, when_unlocked
from ...errors import Busy, DatabaseError, Error, ProgrammingError
from ...sqltext.quoting import quoted, texts_as_hex
from ...sqltext.schema import SchemaObject, SchemaReader, Table
from ...sqltext.subquery import Subquery
from ...system.interrupts import raise_if_interrupted
from ...system.progress import ReportProgress
from ...wire.messages import QuerySql
from ...wire.rows import Rows, join_rows
from ...wire.values import Params

_PIECE_BYTES = 4000  # bytes of the file in one result
_PIECES_PER_ROUND_TRIP = 256
# {0} is the table of pages. A piece may reach into the next page. ?1 is the number of the page, and ?2 the position at
# which the piece begins there, counted from 1. ?3 and ?4 are the numbers of bytes to take from that page and the next.
_READ_PIECE = """SELECT (SELECT substr(data, ?2, ?3) FROM {0} WHERE pgno = ?1) AS _,
    (SELECT substr(data, 1, ?4) FROM {0} WHERE pgno = ?1 + 1) AS _"""
_ALL_PAGES = Subquery("SELECT data FROM sqlite_dbpage", 1)
_SIZE = Subquery("SELECT page_count, page_size FROM pragma_page_count, pragma_page_size", 2)
_DATA_VERSION = "SELECT data_version FROM pragma_data_version"  # it changes when another connection commits

_LOCK_WAIT_SECONDS = 30.0
_FILE_ERROR_CODES = (sqlite3.SQLITE_IOERR, sqlite3.SQLITE_FULL, sqlite3.SQLITE_CANTOPEN)

_SETTINGS = ("encoding", "page_size", "auto_vacuum", "user_version", "application_id", "schema_version")
_ALL_SETTINGS = select_split(_SETTINGS, ", ".join(f"pragma_{name}" for name in _SETTINGS))

# Texts travel as hex digits, because the protocol ends them at a NUL. An expression has no declared type, so the server
# does not convert its value, or crash on it.
_SELECTED = texts_as_hex("t.{0}")
_INSERTED = "CASE typeof(?{0}) WHEN 'text' THEN CAST(from_hex(?{0}) AS TEXT) ELSE ?{0} END"

type Copied = Callable[[int, int], object]
"""Is called with the bytes that were copied so far, and with their total."""


def _query(leader: Connection, sql: str, params: Params = ()) -> Rows:
    return when_unlocked(leader, lambda: leader.query(sql, params))


def _fetch_all(leader: Connection, sql: str, params: Params = ()) -> list[Any]:
    return _query(leader, sql, params).fetchall()


def sends_pages(leader: Connection) -> bool:
    """Whether `copy_pages` works with this server. Raises DatabaseError."""
    try:
        _fetch_all(leader, "SELECT 1 FROM sqlite_dbpage WHERE pgno = 0")
    except ProgrammingError:
        return False
    return True


@contextmanager
def _transaction(leader: Connection) -> Iterator[None]:
    """A read transaction. After a failure, the caller must close the connection."""
    leader.exec("BEGIN")
    yield
    leader.exec("ROLLBACK")


def _store(leader: Connection, queries: Sequence[Subquery]) -> list[str]:
    """Store the result of each query in a temporary table under the write lock, and return their names. Raises Error.

    Each table has the columns c0, c1, ..., and rowids from 1 on.
    """
    tables = [f"temp.dqshell_stored_{number}" for number in range(len(queries))]
    # Never in memory, because a node's allocator keeps what is freed.
    leader.exec("PRAGMA temp_store=FILE")
    try:
        take_write_lock(
            leader, _LOCK_WAIT_SECONDS, then=[*map(_statement_to_store, tables, queries, strict=False), "COMMIT"]
        )
    except Busy as error:
        advice = (
            f"No copy was made, because other clients have kept the write lock for {_LOCK_WAIT_SECONDS:g} s. Run the "
            "command again."
        )
        raise error.amended(advice=advice, statement=None) from None
    except DatabaseError as error:
        # The lowest byte of an extended result code is SQLite's primary code.
        if (error.code or 0) & 0xFF not in _FILE_ERROR_CODES:
            raise
        raise Error(
            f"{leader.address} cannot store a copy of the database in its temporary directory: {error.reason}",
            advice="Free some space in that directory, and try again. Or run `backup --directory DIR` on a node's "
            "machine, which reads the node's files instead.",
        ) from None
    return tables


def _statement_to_store(table: str, query: Subquery) -> str:
    """The CREATE TABLE for one result. The plus leaves each column without a type, so no value is converted."""
    selected = ", ".join(f"+{name} AS {name}" for name in query.columns)
    return f"CREATE TABLE {table} AS {query.select(selected)}"


def copy_pages(leader: Connection, file: BinaryIO, copied: Copied, *, with_lock: bool) -> None:
    """Write all pages to the file, in a read transaction or `with_lock`. Raises Error, OSError."""
    if with_lock:
        size, pages = _store(leader, [_SIZE, _ALL_PAGES])
        table = f"(SELECT rowid AS pgno, c0 AS data FROM {pages})"
        for progress in _write_pages(leader, file, table, f"SELECT c0, c1 FROM {size}"):
            copied(*progress)
    else:
        with _transaction(leader):
            copy_pages_if_idle(leader, file, copied)  # a transaction sees no commit of others


def copy_pages_if_idle(leader: Connection, file: BinaryIO, copied: Copied) -> bool:
    """Copy the pages without a transaction or a lock. If somebody commits, empty the file, and return False."""
    version = _fetch_all(leader, _DATA_VERSION)
    for progress in _write_pages(leader, file, "sqlite_dbpage", _SIZE.sql):
        if _fetch_all(leader, _DATA_VERSION) != version:
            file.seek(0)
            file.truncate()
            return False
        copied(*progress)
    return True


def _write_pages(leader: Connection, file: BinaryIO, table: str, size_query: str) -> Iterator[tuple[int, int]]:
    """Write the pages in `table` to the file. After each round trip, yield the bytes so far, and their total.

    `table` has the columns pgno and data. `size_query` returns the number of pages, and the size of one.
    """
    [(pages, page_size)] = _fetch_all(leader, size_query)
    length, sql = min(_PIECE_BYTES, page_size), _READ_PIECE.format(table)

    def request_for(offset: int) -> QuerySql:
        page, place = divmod(offset, page_size)
        in_this_page = min(length, page_size - place)
        # 0 is the id of the connection's database. SQLite counts pages and bytes from 1.
        return QuerySql(0, sql, (page + 1, place + 1, in_this_page, length - in_this_page))

    offsets = range(0, pages * page_size, length)
    for requests in batched(map(request_for, offsets), _PIECES_PER_ROUND_TRIP, strict=False):
        # `foresee` sends all requests at once, so the loop only reads the answers. 0 is the version of their format.
        leader.foresee(*[(request, 0) for request in requests])
        parts: list[object] = []
        for request in requests:
            [row] = _fetch_all(leader, sql, request.params)
            parts.extend(row)
        file.write(b"".join([part for part in parts if isinstance(part, bytes)]))  # beyond the last page, they are NULL
        yield file.tell(), pages * page_size
    if file.tell() != pages * page_size:
        raise Error(
            f"the copy failed: {leader.address} sent {file.tell():,} bytes for {pages:,} pages, which is the wrong size"
        )


def copy_rows(leader: Connection, path: str, progress: ReportProgress, *, with_lock: bool) -> None:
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

    def __init__(self, leader: Connection, copy: sqlite3.Connection, progress: ReportProgress) -> None:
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
        tables = zip(queries, _store(leader, queries), strict=True)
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
        schema = SchemaReader(partial(_fetch_all, self._leader))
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
