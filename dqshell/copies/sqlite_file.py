"""Read an SQLite file on this machine, in order to restore it."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from typing import TypeVar

from ..datadir.page_file import open_database
from ..datadir.soundness import check
from ..driver import Value
from ..driver.sessions.exactly_once.token import TABLE
from ..errors import Error
from ..sqltext.quoting import fold, quoted
from ..sqltext.schema import SchemaObject, SchemaReader, Table
from ..storage.header import JOURNAL_MODE, MAGIC
from ..system.atomic_file import explained
from ..system.progress import ReportProgress

Result = TypeVar("Result")

_SIZE = ("page_count", "freelist_count", "page_size")
_SETTINGS = ("user_version", "application_id")
_OLDEST = (3, 37, 0)  # the first version with PRAGMA table_list


class StoredTable:
    """A table of the file, with what is needed to restore it."""

    def __init__(self, definition: SchemaObject, is_shadow: bool, columns: Sequence[str] = (), count: int = 0) -> None:
        self.name = definition.name
        self.sql = definition.sql  # the statement that creates it
        self.is_shadow = is_shadow  # it belongs to a virtual table, which creates it
        self.is_virtual = definition.is_virtual  # it has no data of its own
        self.columns = list(columns)  # in SQL: those with their own data, after the rowid if no column represents it
        self.count = count  # of its rows


class SqliteFile:
    """An open file.

        size       bytes of the pages in use
        tables     all except SQLite's own and that of the commit tokens, virtual ones first
        indexes    the SQL of each, in the order of creation, after the number of rows in its table
        views      the SQL of each, in the order of creation
        triggers   the same
        schema     answers other questions about it
        settings   PRAGMAs that belong to the database, with their values
        unchecked  notices about what this machine's SQLite could not check

    It is read as of one moment, and never written. Use it as a context manager. Raises Error.
    """

    def __init__(self, path: str, progress: ReportProgress) -> None:
        self.path = path
        self._connection = _open(path)
        self.size = 0
        try:
            self._read("BEGIN")
            verdict = check(self._connection, path, progress)
            verdict.refuse_damage(path)
            self.unchecked = verdict.notices(path)
            self._read_schema()
            if not self.tables and _lacks_wal(path):
                raise Error(
                    f"{path} is empty; its data may be in {path}-wal, which is missing",
                    advice="Copy both files, or close the program that has it open, and copy it again.",
                )
        except BaseException:
            self._connection.close()
            raise

    def __enter__(self) -> SqliteFile:
        return self

    def __exit__(self, *_: object) -> None:
        self._connection.close()

    def rows(self, table: str, columns: Sequence[str], most: int) -> Iterator[list[tuple[Value, ...]]]:
        """Yield all rows of a table `most` at a time. The `columns` are SQL."""
        cursor = self._read(f"SELECT {', '.join(columns)} FROM {quoted(table)}")
        while rows := _ask_sqlite(lambda: cursor.fetchmany(most), self.path):
            yield rows

    def _read_schema(self) -> None:
        """Read the size, the settings and the schema into the attributes."""
        pages, free, length = (self._read(f"PRAGMA {name}").fetchone()[0] for name in _SIZE)
        self.size = int(pages - free) * int(length)
        self.settings = {name: int(self._read(f"PRAGMA {name}").fetchone()[0]) for name in _SETTINGS}
        self.schema = schema = SchemaReader(
            lambda sql, params: _ask_sqlite(self._read(sql, params).fetchall, self.path)
        )
        everything = schema.objects()
        # SQLite makes its own objects again. The table of commit tokens is ours, and no part of the user's data.
        objects = [item for item in everything if item.sql and not item.is_internal and item.table != TABLE]
        tables = self._read_tables([item for item in objects if item.kind == "table"], schema)
        self.tables = sorted(tables, key=lambda table: (table.is_shadow, table.is_virtual))
        counts = {fold(table.name): table.count for table in tables}
        self.indexes = [(counts[fold(item.table)], item.sql) for item in objects if item.kind == "index"]
        self.views = [item.sql for item in objects if item.kind == "view"]
        self.triggers = [item.sql for item in objects if item.kind == "trigger"]
        names = {item.name for item in everything}
        self.has_sequence = "sqlite_sequence" in names
        self.has_statistics = "sqlite_stat1" in names

    def _read_tables(self, objects: Sequence[SchemaObject], schema: SchemaReader) -> list[StoredTable]:
        shadows = {name for _, name, kind, *_ in self._read("PRAGMA main.table_list") if kind == "shadow"}
        stored = {table.name: table for table in schema.stored_tables()}
        tables = []
        for definition in objects:
            if definition.is_virtual:
                tables.append(StoredTable(definition, is_shadow=False))
                continue
            columns = _restored_columns(stored[definition.name])
            [(count,)] = self._read(f"SELECT count(*) FROM {quoted(definition.name)}").fetchall()
            tables.append(StoredTable(definition, definition.name in shadows, columns, count))
        return tables

    def _read(self, sql: str, params: Sequence[str] = ()) -> sqlite3.Cursor:
        return _ask_sqlite(lambda: self._connection.execute(sql, params), self.path)


def _restored_columns(table: Table) -> list[str]:
    """The columns of a table that are restored, in SQL, with its rowid."""
    own = [quoted(column.name) for column in table.writable_columns]
    rowid = table.hidden_rowid
    if rowid and "_rowid_" in table.rowid_names:
        rowid = "_rowid_"  # in a message, nobody takes this name for that of a column
    return [rowid, *own] if rowid else own


def _lacks_wal(path: str) -> bool:
    """Whether the file needs a WAL beside it while it is open, and has none."""
    with open(path, "rb") as file:
        return os.pread(file.fileno(), 2, JOURNAL_MODE) == b"\2\2" and not os.path.lexists(path + "-wal")


def _open(path: str) -> sqlite3.Connection:
    """Open an SQLite file for reading, without creating any file beside it if it has no log. Raises Error."""
    if sqlite3.sqlite_version_info < _OLDEST:
        raise Error(f"Python's SQLite is {sqlite3.sqlite_version}, and this needs 3.37 or newer")
    with explained("read", path), open(path, "rb") as file:
        if file.read(len(MAGIC)) != MAGIC:
            raise Error(f"{path} is not an SQLite database")
    # An existing log belongs to the file. If there is none, none must be created.
    alone = not any(os.path.lexists(path + end) for end in ("-wal", "-journal"))
    options = "mode=ro&immutable=1" if alone else "mode=ro"
    return _ask_sqlite(lambda: open_database(path, options), path)


def _ask_sqlite(read: Callable[[], Result], path: str) -> Result:
    """Call SQLite, and turn its errors into ours."""
    try:
        return read()
    except sqlite3.Error as error:
        raise Error(f"{path} cannot be read: {error}") from None
    except UnicodeEncodeError:
        raise Error(f"{path} holds a name that is not UTF-8") from None
