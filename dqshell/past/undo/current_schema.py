"""Ask SQLite about a database as it is at the end of the log: its keys, references, and what its triggers reach."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby
from typing import Any

from ...driver import Value
from ...errors import Error
from ...sqltext.quoting import fold, quoted
from ..changes import Fields
from ..log import Log, open_rest
from ..opened import open_moment

_ROWIDS = "rowid", "_rowid_", "oid"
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

    @property
    def counts_ids(self) -> bool:
        """Whether SQLite never gives the id of a deleted row to another."""
        return self.is_keyed_by_rowid and "autoincrement" in fold(self.sql)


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
        self._tables: dict[str, Table | None] = {}

    def rows(self, sql: str, *values: Value) -> list[Any]:
        return self._connection.execute(sql, values).fetchall()

    def definition(self, kind: object, name: object) -> str | None:
        """The SQL of a table, index, view or trigger, if it exists."""
        found = self.rows("SELECT sql FROM sqlite_master WHERE type = ? AND name = ?", str(kind), str(name))
        return str(found[0][0]) if found else None

    def change(self, sql: str) -> None:
        """Create or drop something in the copy, as the script will."""
        self.rows("PRAGMA foreign_keys=OFF")
        self.rows(sql)
        self.rows("PRAGMA foreign_keys=ON")
        self._tables.clear()
        self.__dict__.pop("references", None)

    @cached_property
    def virtual(self) -> set[str]:
        return {name for (name,) in self.rows("SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage = 0")}

    def names(self) -> list[str]:
        """The names of all ordinary tables."""
        sql = "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0"
        return [name for (name,) in self.rows(sql) if not name.startswith("sqlite_")]

    def table(self, name: str) -> Table | None:
        if name not in self._tables:
            sql = self.definition("table", name)
            self._tables[name] = None if sql is None or name in self.virtual else self._read(name, sql)
        return self._tables[name]

    def _read(self, name: str, sql: str) -> Table:
        found = self.rows(f"PRAGMA table_xinfo({quoted(name)})")
        columns = {row[1]: Column(row[1], row[4] or "NULL", _affinity(row[2])) for row in found if not row[6]}
        keys = tuple([row[1] for row in sorted(found, key=lambda row: row[5]) if row[5]])
        uniques, has_key_index, has_rowid = [], False, True
        for _, index, is_unique, origin, is_partial in self.rows(f"PRAGMA index_list({quoted(name)})"):
            parts = self.rows(f"PRAGMA index_xinfo({quoted(index)})")
            if origin == "pk":
                has_key_index, has_rowid = True, any(part[1] == -1 for part in parts)
            unique = {part[2]: part[4] for part in parts if part[5]}
            if is_unique and not is_partial and None not in unique:  # None: an expression
                uniques.append(unique)
        is_keyed_by_rowid = bool(keys) and not has_key_index
        taken = {fold(row[1]) for row in found}
        rowid = next((one for one in _ROWIDS if one not in taken), "") if has_rowid and not is_keyed_by_rowid else ""
        return Table(name, sql, columns, keys, is_keyed_by_rowid, rowid, tuple(uniques))

    @cached_property
    def references(self) -> list[Reference]:
        """All foreign keys whose table exists."""
        found = []
        names = {fold(name): name for name in self.names()}
        for child in names.values():
            for _, same in groupby(self.rows(f"PRAGMA foreign_key_list({quoted(child)})"), lambda row: row[0]):
                parts = list(same)
                if parent := self.table(names.get(fold(parts[0][2]), "")):
                    spelled = {fold(one): one for one in parent.columns}
                    to = tuple([spelled.get(fold(part[4]), part[4]) for part in parts if part[4]]) or parent.keys
                    if len(to) == len(parts):
                        found.append(Reference(child, tuple([part[3] for part in parts]), parent.name, to))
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
                (by_triggers if trigger else others).add(table)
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
