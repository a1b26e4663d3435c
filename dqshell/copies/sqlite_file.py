"""Read an SQLite file on this machine, and check whether everything in it can be restored."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from typing import TypeVar

from ..datadir.page_file import check, check_integrity, open_database
from ..driver import Value
from ..driver.bulk.batch import MAX_PARAMS
from ..driver.quirks.typed_values import Fitted, needs_fitting
from ..driver.sessions.exactly_once.token import TABLE
from ..errors import DataError, Error
from ..sqltext.quoting import fold, quoted
from ..storage.header import JOURNAL_MODE, MAGIC
from ..system.atomic_file import explained
from ..system.progress import ReportProgress

Result = TypeVar("Result")

_ROWIDS = ("_rowid_", "rowid", "oid")
_VIRTUAL, _SHADOW = "virtual", "shadow"
_OLDEST = (3, 37, 0)  # the first version with PRAGMA table_list


class StoredTable:
    """A table: its `name`, the SQL that creates it, and its number of rows.

    `columns`: those with their own data, in SQL, preceded by the rowid if no column represents it. `is_virtual`: it has
    no data of its own. `is_shadow`: it belongs to a virtual table, which creates it.
    """

    def __init__(self, name: str, sql: str, kind: str, columns: Sequence[str], count: int) -> None:
        self.name = name
        self.sql = sql
        self.is_shadow = kind == _SHADOW
        self.is_virtual = kind == _VIRTUAL
        self.columns = list(columns)
        self.count = count


class SqliteFile:
    """An open file.

        size       bytes of the pages in use
        tables     all except SQLite's own and that of the commit tokens, virtual ones first
        indexes    the SQL of each, in the order of creation, after the number of rows in its table
        views      the SQL of each, in the order of creation
        triggers   the same
        settings   PRAGMAs that belong to the database, with their values

    It is read as of one moment, and never written. Use it as a context manager. Raises Error.
    """

    def __init__(self, path: str, progress: ReportProgress) -> None:
        self.path = path
        self._connection = _open(path)
        self.size = 0
        self._fitted: dict[str, dict[int, Fitted]] = {}  # by table, and position of the column
        try:
            self._read("BEGIN")
            if os.path.lexists(path + "-wal"):
                _ask_sqlite(lambda: check_integrity(self._connection, path, progress), path)
            else:
                check(path, progress)
            self._describe()
            if not self.tables and _lacks_wal(path):
                raise Error(
                    f"{path} is empty, and {path}-wal is not there, to which SQLite writes first",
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
        """Yield all rows of a table as they will be restored, `most` at a time."""
        fitted = self._fitted.get(table)
        cursor = self._read(f"SELECT {', '.join(columns)} FROM {quoted(table)}")
        while rows := _ask_sqlite(lambda: cursor.fetchmany(most), self.path):
            if fitted:
                rows = [
                    tuple(fitted[at][value] if at in fitted else value for at, value in enumerate(row)) for row in rows
                ]
            yield rows

    def check_values(self, progress: ReportProgress) -> None:
        """Raise DataError, which names the row, for a value that cannot be restored.

        The protocol cannot transfer a text with a NUL, and some columns accept only some values (see typed_values.py).
        """
        for table in self.tables:
            if table.is_virtual:
                continue
            progress(f"looking at {table.name}")
            for column in table.columns:
                where = f"typeof({column}) = 'text' AND instr({column}, char(0))"
                key = table.columns[0]
                found = self._read(f"SELECT {key} FROM {quoted(table.name)} WHERE {where} LIMIT 1").fetchone()
                if found:
                    raise DataError(
                        f"{self.path}: table {table.name}, the row with {key} = {found[0]!r}: the text in {column} "
                        "has a NUL character, where the protocol would cut it off",
                        advice="Change it, or store it as a BLOB. Nothing was restored.",
                    )
            for place, fitted in self._fitted[table.name].items():
                self._check_column(table, table.columns[place], fitted)

    def _check_column(self, table: StoredTable, column: str, fitted: Fitted) -> None:
        key = table.columns[0]
        where = f"typeof({column}) NOT IN ('integer', 'null')"
        for found, value in self._read(f"SELECT {key}, {column} FROM {quoted(table.name)} WHERE {where}"):
            try:
                fitted[value]
            except DataError as error:
                raise DataError(
                    f"{self.path}: table {table.name}, the row with {key} = {found!r}: {error.message}",
                    advice="Servers crash when a client selects it. Change it in a copy of the file, and restore that.",
                ) from None

    def _describe(self) -> None:
        pages, free, length = (self._read(f"PRAGMA {name}").fetchone()[0] for name in _SIZE)
        self.size = int(pages - free) * int(length)
        self.settings = {name: int(self._read(f"PRAGMA {name}").fetchone()[0]) for name in _SETTINGS}
        kinds = {str(row[1]): (str(row[2]), bool(row[4])) for row in self._read("PRAGMA main.table_list")}
        made = self._read("SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL ORDER BY rowid")
        objects = [tuple(map(str, row)) for row in made.fetchall() if not row[1].startswith("sqlite_")]
        objects = [row for row in objects if row[2] != TABLE]
        tables = [self._table(name, sql, *kinds[name]) for kind, name, _, sql in objects if kind == "table"]
        self.tables = sorted(tables, key=lambda table: (table.is_shadow, table.is_virtual))
        counts = {fold(table.name): table.count for table in tables}
        self.indexes = [(counts[fold(table)], sql) for kind, _, table, sql in objects if kind == "index"]
        self.views = [sql for kind, _, _, sql in objects if kind == "view"]
        self.triggers = [sql for kind, _, _, sql in objects if kind == "trigger"]
        own = {str(row[0]) for row in self._read("SELECT name FROM sqlite_schema WHERE name GLOB 'sqlite_*'")}
        self.has_sequence = "sqlite_sequence" in own
        self.has_statistics = "sqlite_stat1" in own

    def _table(self, name: str, sql: str, kind: str, without_rowid: bool) -> StoredTable:
        if kind == _VIRTUAL:
            return StoredTable(name, sql, kind, [], 0)
        found = self._read(f"PRAGMA table_xinfo({quoted(name)})").fetchall()
        columns = [quoted(str(row[1])) for row in found if row[6] == 0]  # skips generated columns
        own = len(columns)
        if not without_rowid and not self._has_rowid_column(name, found):
            names = {str(row[1]).lower() for row in found}
            columns[:0] = [free for free in _ROWIDS if free not in names][:1]
        if len(columns) > MAX_PARAMS:
            what = f"{own} columns" + ", and a rowid" * (own < len(columns))
            raise DataError(f"table {name} has {what}; no more than {MAX_PARAMS} can be restored")
        kinds = {quoted(str(row[1])): str(row[2]).upper() for row in found}
        self._fitted[name] = {
            place: Fitted(column, kinds[column])
            for place, column in enumerate(columns)
            if needs_fitting(kinds.get(column, ""))
        }
        count = self._read(f"SELECT count(*) FROM {quoted(name)}").fetchone()[0]
        return StoredTable(name, sql, kind, columns, int(count))

    def _has_rowid_column(self, name: str, columns: Sequence[Sequence[object]]) -> bool:
        """Whether a column represents the rowid: INTEGER PRIMARY KEY without an index of its own (as DESC would
        create)."""
        keys = [str(row[2]).upper() for row in columns if row[5]]
        if keys != ["INTEGER"]:
            return False
        return all(row[3] != "pk" for row in self._read(f"PRAGMA index_list({quoted(name)})"))

    def _read(self, sql: str) -> sqlite3.Cursor:
        return _ask_sqlite(lambda: self._connection.execute(sql), self.path)


_SIZE = ("page_count", "freelist_count", "page_size")
_SETTINGS = ("user_version", "application_id")


def _lacks_wal(path: str) -> bool:
    """Whether the file needs a WAL beside it while it is open, and has none."""
    with open(path, "rb") as file:
        return os.pread(file.fileno(), 2, JOURNAL_MODE) == b"\2\2" and not os.path.lexists(path + "-wal")


def _open(path: str) -> sqlite3.Connection:
    if sqlite3.sqlite_version_info < _OLDEST:
        raise Error(f"Python's SQLite is {sqlite3.sqlite_version}, and this takes 3.37 or newer")
    with explained("read", path), open(path, "rb") as file:
        if file.read(len(MAGIC)) != MAGIC:
            raise Error(f"{path} is not an SQLite database")
    # An existing log belongs to the file. If there is none, none must be created.
    alone = not any(os.path.lexists(path + end) for end in ("-wal", "-journal"))
    return _ask_sqlite(lambda: open_database(path, "mode=ro&immutable=1" if alone else "mode=ro"), path)


def _ask_sqlite(read: Callable[[], Result], path: str) -> Result:
    """Call SQLite, and turn its errors into ours."""
    try:
        return read()
    except sqlite3.Error as error:
        raise Error(f"{path} cannot be read: {error}") from None
    except UnicodeEncodeError:
        raise Error(f"{path} holds a name that is not UTF-8") from None
