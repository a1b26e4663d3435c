"""Read an SQLite file on this machine, in order to restore it.

SqliteFile is the `source` of every restore. It checks the file when it opens it, so a damaged one is refused before the
cluster is changed. Then it lists what must be created, and yields the rows.

Not everything in the file is restored. SQLite makes its internal objects again by itself. dqshell's own tables are left
out, too: that of the commit tokens, and the "staged" ones of a restore that was running when the backup was made (see
node_data/sqlite_files/unfinished_restore.py). A virtual table, such as a full-text index, has no rows of its own. They
are in ordinary "shadow" tables, which are copied.
"""

import os
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

from ...data_directory.header import HEADER_SIZE, JOURNAL_MODE_OFFSET, MAGIC, WITH_WAL, page_count, page_size
from ...driver.sessions.exactly_once.token import TABLE
from ...errors import Error
from ...node_data.sqlite_files.companions import (
    beside,
    check_logs_are_found,
    check_logs_are_readable,
    logs_of,
    reading_options,
)
from ...node_data.sqlite_files.page_file import open_database
from ...node_data.sqlite_files.soundness import check, how_to_save_rows
from ...node_data.sqlite_files.unfinished_restore import staged_among
from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import SchemaObject, SchemaReader, Table
from ...system.atomic_file import explained
from ...system.progress import ReportProgress
from ...wire.values import Value

_SIZE = ("page_count", "freelist_count", "page_size")
_SETTINGS = ("user_version", "application_id")
_MIN_SQLITE_VERSION = (3, 37, 0)  # the first version with PRAGMA table_list


class EditRejected(Error):
    """A constraint or a trigger has refused a row in a private copy of the file or of one of its tables."""


class FileTable:
    """A table of the file, with what is needed to restore it."""

    def __init__(self, definition: SchemaObject, is_shadow: bool, columns: Sequence[str] = (), count: int = 0) -> None:
        self.definition = definition
        self.name = definition.name
        self.sql = definition.sql  # the statement that creates it
        self.is_shadow = is_shadow  # it belongs to a virtual table, which creates it
        self.is_virtual = definition.is_virtual  # it has no data of its own
        self.columns = list(columns)  # quoted for SQL; see `_restored_columns`
        self.count = count  # of its rows


class RowOrder(NamedTuple):
    """Each `strip` of so many rows is sorted by `key`, and committed in batches of `batch` rows (see row_order.py).

    `key` is the SQL after ORDER BY. It names the table's restored columns by their numbers.
    """

    key: str
    strip: int
    batch: int


class SqliteFile:
    """An open file.

        name       what messages call it
        origin     the argument with which `restore` reads it again, from any directory
        size       bytes of the pages in use
        tables     all except SQLite's own, that of the commit tokens, and the `staged` ones of an unfinished restore
        content    the names of the `tables`, and of the views
        indexes    those from CREATE INDEX, in the order of creation
        views      the SQL of each, in the order of creation
        triggers   the SQL of each, in the order of creation
        schema     answers other questions about the file's schema
        settings   PRAGMAs that belong to the database, with their values
        unchecked  notices about what this machine's SQLite could not check

    If the data came from a pipe or a compressed file, `path` is a temporary copy, and `is_temporary` is true. The
    caller then gives the `name` of that pipe or file, and the `origin` of a file.

    The file is read as of one moment, and never written. Use it as a context manager. Raises Error.
    """

    def __init__(self, path: str, progress: ReportProgress, name: str = "", origin: str = "-") -> None:
        self.name = name = name or path
        self.is_temporary = name != path
        self.origin = origin if self.is_temporary else os.path.realpath(path)
        self._connection = _open(path, name)
        self.size = 0
        # The file's WAL may lie where we cannot look: beside the original of a piped file, or beside another hard link.
        self.may_miss_its_wal = _lacks_wal(path) and (self.is_temporary or os.stat(path).st_nlink > 1)
        try:
            self._read("BEGIN")
            integrity = check(self._connection, name, progress)
            integrity.refuse_damage(name, f"Use another backup or copy of the data. {how_to_save_rows(name)}")
            self.unchecked = integrity.notices(name)
            self._read_schema()
            if not self.tables and _lacks_wal(path):
                wal = "a WAL" if self.is_temporary else beside(path, "-wal")
                raise Error(
                    f"{name} is empty; its data may be in {wal}, which is missing",
                    advice="Copy the database file together with its WAL. Or close the program that has the database "
                    "open, and copy the file again.",
                )
        except BaseException:
            self._connection.close()
            raise

    def __enter__(self) -> SqliteFile:
        return self

    def __exit__(self, *_: object) -> None:
        self._connection.close()

    @property
    def stored_tables(self) -> list[FileTable]:
        return [table for table in self.tables if not table.is_virtual]

    @property
    def definitions(self) -> list[str]:
        """The SQL of the tables and views. Virtual tables come last, because they may look at the others."""
        stored = [table.sql for table in self.stored_tables if not table.is_shadow]
        return stored + self.views + [table.sql for table in self.tables if table.is_virtual]

    def count(self, table: str) -> int:
        """The rows of a table that are restored."""
        return self._counts.get(fold(table), 0)

    def rows(
        self, table: str, columns: Sequence[str], most: int, order: RowOrder | None = None
    ) -> Iterator[list[tuple[Value, ...]]]:
        """Yield all rows of a table, up to `most` at a time. The `columns` are SQL."""
        queries = [f"SELECT {', '.join(columns)} FROM {quoted(table)}"]
        if order:
            queries = [
                f"SELECT * FROM ({queries[0]} NOT INDEXED LIMIT {order.strip} OFFSET {first}) ORDER BY {order.key}"
                for first in range(0, self.count(table), order.strip)
            ]
        for cursor in map(self._read, queries):
            while rows := _ask_sqlite(partial(cursor.fetchmany, most), self.name):
                yield rows

    def query(self, sql: str, params: Sequence[str] = ()) -> list[tuple[Value, ...]]:
        return _ask_sqlite(self._read(sql, params).fetchall, self.name)

    def amend(self, statements: Sequence[tuple[str, Sequence[Value]]]) -> None:
        """Run these statements on a private copy, and read from that from now on. The file stays as it is."""
        original, self._connection = self._connection, sqlite3.connect("", isolation_level=None)
        self._connection.text_factory = original.text_factory
        try:
            original.backup(self._connection)
            for sql, params in statements:
                self._connection.execute(sql, params)
        except sqlite3.IntegrityError as error:
            raise EditRejected(str(error)) from None
        except sqlite3.Error as error:
            problem = f"cannot change a temporary copy of {self.name}: {error}"
            raise Error(problem, advice="Nothing was restored.") from None
        finally:
            original.close()
        self._read_schema()

    def narrow(self, tables: Sequence[FileTable], objects: Sequence[SchemaObject], size: int) -> None:
        """From now on, restore only these tables of `size` bytes, with the indexes and triggers among `objects`."""
        self.tables = list(tables)
        self.content = [table.name for table in tables]
        self.indexes = [item for item in objects if item.kind == "index"]
        self.triggers = [item.sql for item in objects if item.kind == "trigger"]
        self.views: list[str] = []
        self.size = size

    def setting(self, name: str) -> Any:
        """The value of a PRAGMA."""
        return self.query(f"PRAGMA {name}")[0][0]

    def bytes_in_use(self, schema: str) -> int:
        pages, free, length = (int(self.setting(f"{schema}.{name}")) for name in _SIZE)
        return (pages - free) * length

    def _read_schema(self) -> None:
        """Read the size, the settings and the schema into the attributes."""
        self.size = self.bytes_in_use("main")
        self.settings = {name: int(self.setting(name)) for name in _SETTINGS}
        self.schema = schema = SchemaReader(self.query)
        everything = schema.objects()
        self.staged = staged_among([item.name for item in everything if item.kind == "table"])
        ours = {TABLE, *self.staged}
        # SQLite makes its own objects again.
        objects = [item for item in everything if item.sql and not item.is_internal and item.table not in ours]
        tables = self._read_tables([item for item in objects if item.kind == "table"], schema)
        self.tables = sorted(tables, key=lambda table: (table.is_shadow, table.is_virtual))
        self._counts = {fold(table.name): table.count for table in tables}
        self.indexes = [item for item in objects if item.kind == "index"]
        self.content = [item.name for item in objects if item.kind in ("table", "view")]
        self.views = [item.sql for item in objects if item.kind == "view"]
        self.triggers = [item.sql for item in objects if item.kind == "trigger"]
        names = {item.name for item in everything}
        self.has_sequence = "sqlite_sequence" in names
        self.has_statistics = "sqlite_stat1" in names

    def _read_tables(self, objects: Sequence[SchemaObject], schema: SchemaReader) -> list[FileTable]:
        shadows = {name for _, name, kind, *_ in self._read("PRAGMA main.table_list") if kind == "shadow"}
        stored = {table.name: table for table in schema.stored_tables()}
        tables = []
        for definition in objects:
            if definition.is_virtual:
                tables.append(FileTable(definition, is_shadow=False))
                continue
            columns = _restored_columns(stored[definition.name])
            [(count,)] = self._read(f"SELECT count(*) FROM {quoted(definition.name)}").fetchall()
            tables.append(FileTable(definition, definition.name in shadows, columns, count))
        return tables

    def _read(self, sql: str, params: Sequence[str] = ()) -> sqlite3.Cursor:
        return _ask_sqlite(lambda: self._connection.execute(sql, params), self.name)


def _restored_columns(table: Table) -> list[str]:
    """The columns of a table that are restored, quoted for SQL. Generated columns are left out.

    If the table has a rowid that no column shows (`hidden_rowid`), that comes first.
    """
    own = [quoted(column.name) for column in table.writable_columns]
    rowid = table.hidden_rowid
    if rowid and "_rowid_" in table.rowid_names:
        rowid = "_rowid_"  # in a message, nobody takes this name for that of a column
    return [rowid, *own] if rowid else own


def _lacks_wal(path: str) -> bool:
    """Whether the file's header says that it is in WAL mode, but there is no WAL beside it."""
    with open(path, "rb") as file:
        return os.pread(file.fileno(), 2, JOURNAL_MODE_OFFSET) == WITH_WAL and not os.path.lexists(beside(path, "-wal"))


def _open(path: str, name: str) -> sqlite3.Connection:
    """Open an SQLite file for reading, without creating any file beside it if it has no log. Raises Error.

    Its logs are the WAL and the rollback journal. With one of them, a file that seems cut off may still be complete.
    """
    if sqlite3.sqlite_version_info < _MIN_SQLITE_VERSION:
        raise Error(f"Python's SQLite is {sqlite3.sqlite_version}, but dqshell needs 3.37 or newer to read this file")
    with explained("read", path), open(path, "rb") as file:
        header = file.read(HEADER_SIZE)
        size = os.fstat(file.fileno()).st_size
    if not header.startswith(MAGIC):
        raise Error(f"{name} is not an SQLite database")
    check_logs_are_found(path)
    check_logs_are_readable(path)
    # Detect a file that ends in the middle of a page. SQLite would fill the rest of that page with zeros, and its check
    # cannot tell those from a value.
    expected = page_count(header) * page_size(header)
    if size < expected and size % page_size(header) and not logs_of(path):
        raise Error(f"{name} is damaged: it ends after {size} of {expected} bytes", advice=how_to_save_rows(name))
    return _ask_sqlite(lambda: open_database(path, reading_options(path)), name)


def _ask_sqlite[Result](read: Callable[[], Result], path: str) -> Result:
    """Call SQLite, and turn its errors into ours."""
    try:
        return read()
    except sqlite3.IntegrityError as error:
        raise EditRejected(str(error)) from None
    except sqlite3.Error as error:
        raise Error(f"{path} cannot be read: {error}") from None
    except UnicodeEncodeError:
        raise Error(f"{path} holds a name that is not UTF-8") from None
