"""Ask SQLite about a database as it is at the end of the log: its keys, references, and what its triggers reach."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from ...driver import Value
from ...errors import Error
from ...sqltext.definition import Definition
from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import SchemaReader
from ..changes import Fields
from ..log import Log, open_rest
from ..opened import open_moment

_WRITES = sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_DELETE


@dataclass(frozen=True)
class Column:
    """`default` is SQL. `affinity`: the type to which it converts values, if they allow it."""

    name: str
    default: str
    affinity: type | None


@dataclass(frozen=True)
class Table:
    """An ordinary table.

    columns  those that can be written, by name
    keys     the columns of the primary key
    rowid    a name of the rowid, if the table has one that no column represents, or ""
    uniques  the columns of each unique index that covers all rows, with their collations
    """

    name: str
    sql: str
    columns: dict[str, Column]
    keys: tuple[str, ...]
    is_keyed_by_rowid: bool
    rowid: str
    uniques: tuple[dict[str, str], ...]

    @cached_property
    def counts_ids(self) -> bool:
        """Whether SQLite never gives the id of a deleted row to another."""
        return self.is_keyed_by_rowid and Definition(self.sql).has_autoincrement

    @property
    def has_conflict_clause(self) -> bool:
        """Whether one of its constraints says ON CONFLICT."""
        return bool(Definition(self.sql).conflict_actions)


@dataclass(frozen=True)
class Reference:
    """A foreign key: `columns` of the table `child` refer to `to` of the table `parent`."""

    child: str
    columns: tuple[str, ...]
    parent: str
    to: tuple[str, ...]


@contextmanager
def open_present(log: Log, database: str) -> Iterator[Present]:
    """Open a private copy of the database. Raises Error."""
    with open_rest(log) as end, open_moment(end, database, end.last, "present") as node:
        node.connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
        try:
            yield Present(node.connection)
        except sqlite3.Error as error:
            advice = f"The node's SQLite may be newer than that of this Python, {sqlite3.sqlite_version}."
            raise Error(f"cannot read the tables of {database}: {error}", advice=advice) from None


class Present:
    """The private copy in `connection`. Raises sqlite3.Error."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self.schema = SchemaReader(lambda sql, params: self.rows(sql, *params))
        self._tables: dict[str, Table | None] = {}

    def rows(self, sql: str, *values: Value) -> list[Any]:
        return self._connection.execute(sql, values).fetchall()

    def definition(self, kind: object, name: object) -> str | None:
        """The SQL of a table, index, view or trigger, if it exists."""
        found = self.schema.find(str(name), str(kind))
        # The rows of the log are known by the exact name, so a table that differs in case is another one.
        if found is not None and found.name == name:
            return found.sql
        return None

    def change(self, sql: str) -> None:
        """Create or drop something in the copy, as the script will."""
        self.rows("PRAGMA foreign_keys=OFF")
        self.rows(sql)
        self.rows("PRAGMA foreign_keys=ON")
        self._tables.clear()
        self.__dict__.pop("references", None)

    @cached_property
    def virtual(self) -> set[str]:
        return {one.name for one in self.schema.objects("table") if one.is_virtual}

    def names(self) -> list[str]:
        """The names of all ordinary tables."""
        return [one.name for one in self.schema.objects("table") if one.is_stored_table and not one.is_internal]

    def table(self, name: str) -> Table | None:
        if name not in self._tables:
            sql = self.definition("table", name)
            if sql is None or name in self.virtual:
                self._tables[name] = None
            else:
                self._tables[name] = self._read(name, sql)
        return self._tables[name]

    def _read(self, name: str, sql: str) -> Table:
        table = self.schema.table(name)
        assert table is not None
        columns = {
            one.name: Column(one.name, one.default or "NULL", _affinity(one.type)) for one in table.writable_columns
        }
        uniques = []
        for index in reversed(self.schema.indexes(name)):
            has_expression = any(column is None for column, _ in index.columns)
            if index.is_unique and not index.is_partial and not has_expression:
                uniques.append({str(column): collation for column, collation in index.columns})
        return Table(name, sql, columns, table.primary_key, table.is_keyed_by_rowid, table.hidden_rowid, tuple(uniques))

    @cached_property
    def references(self) -> list[Reference]:
        """All foreign keys whose table exists."""
        found = []
        names = {fold(name): name for name in self.names()}
        for key in self.schema.foreign_keys():
            parent = self.table(names.get(fold(key.parent), ""))
            if parent is not None and key.fits_parent:
                spelled = {fold(column): column for column in parent.columns}
                to = tuple(spelled.get(fold(column), column) for column in key.parent_columns)
                found.append(Reference(key.table, key.columns, parent.name, to))
        return found

    def find(self, table: str, columns: Sequence[str], values: Sequence[Value]) -> Fields | None:
        """The row with these values."""
        where = " AND ".join(f"{quoted(one)} = ?" for one in columns)
        try:
            cursor = self._connection.execute(f"SELECT * FROM {quoted(table)} WHERE {where} LIMIT 1", values)
        except UnicodeEncodeError:  # the text is not UTF-8
            return None
        row = cursor.fetchone()
        return row and dict(zip([one[0] for one in cursor.description], row, strict=True))

    def reached(self, statement: str) -> tuple[set[str], set[str]]:
        """The tables that a statement may write to: by its triggers, and by itself or its foreign keys."""
        by_triggers: set[str] = set()
        others: set[str] = set()

        def note(action: int, table: str | None, _column: object, _database: object, trigger: str | None) -> int:
            if action in _WRITES and table and not table.startswith("sqlite_"):
                written = by_triggers if trigger else others
                written.add(table)
            return sqlite3.SQLITE_OK

        self._connection.set_authorizer(note)
        try:
            self.rows(f"EXPLAIN {statement}")
        except sqlite3.OperationalError:  # a trigger needs a function that only the node has
            by_triggers.update(self.names())
        finally:
            self._connection.set_authorizer(lambda *_: sqlite3.SQLITE_OK)
        return by_triggers, others


def _affinity(declared: str) -> type | None:
    """By SQLite's rules (https://sqlite.org/datatype3.html). NUMERIC converts as INTEGER does."""
    words = {
        "int": int,
        "char": str,
        "clob": str,
        "text": str,
        "blob": None,
        "real": float,
        "floa": float,
        "doub": float,
    }
    otherwise = None if fold(declared) in ("", "any") else int
    return next((kind for word, kind in words.items() if word in fold(declared)), otherwise)
