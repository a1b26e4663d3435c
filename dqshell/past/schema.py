"""Read which tables a database has, and decode their rows.

SQLite does it, so that each value is exactly what a SELECT returns. It knows the types, the defaults of columns that
were added later, generated columns, and the order of columns in a table WITHOUT ROWID. So it gets an empty table with
the same definition, in a small file of its own. The rows to decode are written into that file as the table's only page,
and selected.
"""

from __future__ import annotations

import os
import re
import sqlite3
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from ..datadir.page_file import scratch_database
from ..driver import Value
from ..errors import Error
from ..sqltext.quoting import quoted
from ..sqltext.schema import SchemaReader
from ..sqltext.target import target_of
from ..storage.header import COUNTER, SCHEMA_VERSION, page_count
from ..system.interrupts import look
from .btree import Cell, Read, cells, chain, leaf, next_page
from .trees import Trees

Row = tuple[Value, ...]

ROOT = 1
"""The root page of the schema's own tree."""

OBJECTS = "CREATE TABLE objects(type TEXT, name TEXT, tbl_name TEXT, rootpage INTEGER, sql TEXT)"
_TOGETHER = 64  # cells that are tried on one page


class Unreadable(Error):
    """SQLite cannot decode these rows."""


class TableDecoder:
    """A table of a database, as its CREATE statement `sql` describes it.

        columns  the names of all columns
        keys     the positions of the columns of the primary key, if it has one
        is_rowid whether the only column of the key represents the rowid

    Raises Unreadable.
    """

    def __init__(self, name: str, sql: str, page_size: int, encoding: int = 1) -> None:
        self.name = name
        self.sql = sql
        self.page_size = page_size
        self._file, self._connection = scratch_database("mode=rw")
        self._counter = 1 << 31
        self._end = 0  # the last page with overflow
        self._lacks: list[str] = []  # functions
        try:
            self._run(f"PRAGMA page_size={page_size}")
            self._run(f"PRAGMA encoding='{('UTF-8', 'UTF-16le', 'UTF-16be')[encoding - 1]}'")
            self._run("PRAGMA synchronous=OFF")
            self._run("PRAGMA journal_mode=MEMORY")
            self._create(sql)
            schema = SchemaReader(self._run)
            table = schema.table(name)
            if table is None:
                raise Unreadable(f"{name}: its definition is that of another table")
            self._root = min(one.root for one in schema.objects() if one.root)
            self._pages = int(self._run("PRAGMA page_count")[0][0])  # type: ignore[arg-type]
        except BaseException:
            self.close()
            raise
        self.columns = [column.name for column in table.columns]
        self.keys = [self.columns.index(column) for column in table.primary_key]
        self.is_rowid = table.is_keyed_by_rowid
        self._select = f"SELECT * FROM {quoted(name)} NOT INDEXED"

    def _create(self, sql: str) -> None:
        """The node's SQLite may have more functions. Those in checks and stored columns only need to exist."""
        try:
            self._connection.execute(sql)
        except sqlite3.Error as error:
            found = re.match(r"(?:no such function:|wrong number of arguments to function) (\w+)", str(error))
            if not found or found[1] in self._lacks:
                raise self._unreadable(error) from None
            self._lacks.append(found[1])
            self._connection.create_function(found[1], -1, _missing_function, deterministic=True)
            self._create(sql)

    def close(self) -> None:
        self._connection.close()
        self._file.close()

    def _run(self, sql: str, params: Sequence[str] = ()) -> list[Row]:
        try:
            return self._connection.execute(sql, params).fetchall()
        except sqlite3.Error as error:
            raise self._unreadable(error) from None

    def _unreadable(self, error: sqlite3.Error) -> Unreadable:
        why = str(error).replace("user-defined function raised exception", f"it needs {', '.join(self._lacks)}")
        advice = f"The node's SQLite may be newer than that of this Python, {sqlite3.sqlite_version}."
        return Unreadable(f"{self.name}: {why}", advice=advice)

    def decode(self, cells: Sequence[Cell], read: Read) -> Iterator[Row]:
        """Yield the row in each cell. `read` returns the overflow pages. Raises Unreadable."""
        at = 0
        while at < len(cells):
            look()
            self._end = self._pages
            page, count = leaf([self._complete(cell, read) for cell in cells[at : at + _TOGETHER]], self.page_size)
            self._write(self._root, page)
            # SQLite drops its cache of pages only if the file's change counter is new.
            self._counter = (self._counter + 1) % (1 << 32)
            os.pwrite(self._file.fileno(), self._counter.to_bytes(4, "big"), COUNTER)
            rows = self._run(self._select)
            if len(rows) != count:
                raise Unreadable(f"{self.name}: {len(rows)} rows instead of {count}")
            yield from rows
            at += count

    def key(self, cell: Cell, row: Row) -> Value | Row:
        """The primary key of a row, or else its rowid."""
        if self.is_rowid or not self.keys:
            return cell.rowid
        return row[self.keys[0]] if len(self.keys) == 1 else tuple([row[at] for at in self.keys])

    def _complete(self, cell: Cell, read: Read) -> Cell:
        """Copy the overflow pages of a cell into the file. Returns the cell with the new number of the first one."""
        number = cell.overflow
        if not number:
            return cell
        first = self._end + 1
        while number:
            page = read(number)
            if page is None:
                raise Unreadable(f"{self.name}: a part of a long value is unknown")
            self._end += 1
            number = next_page(page)
            self._write(self._end, (self._end + 1 if number else 0).to_bytes(4, "big") + page[4:])
        return Cell(cell.rowid, cell.data[:-4] + first.to_bytes(4, "big"), first)

    def _write(self, number: int, page: bytes) -> None:
        os.pwrite(self._file.fileno(), page, (number - 1) * self.page_size)


def _missing_function(*_: object) -> None:
    """Stands for a function of the node. If a value depends on it, the query must fail rather than invent one."""
    raise NotImplementedError


@dataclass(frozen=True)
class Definition:
    """A table, index, view or trigger. `root` is its first page, or 0."""

    kind: str
    name: str
    table: str
    root: int
    sql: str

    @property
    def has_rows(self) -> bool:
        """Whether it is a table with its own rows, and not one of SQLite's."""
        return self.kind == "table" and self.root > 0 and not self.is_internal

    @property
    def is_internal(self) -> bool:
        """Whether SQLite has made it by itself, such as the index of a primary key."""
        return self.name.startswith("sqlite_")

    def fields(self) -> Mapping[str, Value]:
        """The row of the table sqlite_schema."""
        return {"type": self.kind, "name": self.name, "tbl_name": self.table, "rootpage": self.root, "sql": self.sql}


class Schema:
    """The definitions in `rows` of sqlite_schema, by kind and name, and by root. `is_whole`: none is unknown."""

    def __init__(self, rows: Iterable[Row] = (), is_whole: bool = True) -> None:
        definitions = [
            Definition(str(kind), str(name), str(table), int(root or 0), str(sql or ""))
            for kind, name, table, root, sql in rows
        ]
        self.is_whole = is_whole
        self.all = {(one.kind, one.name): one for one in definitions}
        self.by_root = {one.root: one for one in self.all.values() if one.root}
        self.roots = {ROOT, *self.by_root}
        self.tables = frozenset(one.name for one in self.all.values() if one.kind == "table")

    def renamed(self, new: Schema, written: Container[int]) -> dict[str, str]:
        """The new names of renamed tables. They keep their root.

        A new table may get the root of a dropped one. Then that page is `written`, and only the SQL can tell: ALTER
        TABLE quotes the name, and keeps the rest.
        """
        names = {}
        for root, old in self.by_root.items():
            now = new.by_root.get(root)
            if now is None or not old.kind == now.kind == "table":
                continue
            has_moved = ("table", old.name) not in new.all and ("table", now.name) not in self.all
            if has_moved and (root not in written or now.sql == _renamed_sql(old.sql, now.name)):
                names[old.name] = now.name
        return names


def _renamed_sql(sql: str, name: str) -> str:
    """What ALTER TABLE ... RENAME TO makes of a CREATE TABLE."""
    target = target_of(sql, "CREATE")
    if target is None:
        return sql
    return f"{sql[: target.begin]}{quoted(name)}{sql[target.end :]}"


def version(first_page: bytes | None) -> bytes | None:
    """Changes with each change of the schema."""
    if first_page and page_count(first_page):
        return first_page[SCHEMA_VERSION : SCHEMA_VERSION + 4]
    return None


def read_table(read: Read, root: int, table: TableDecoder) -> tuple[list[Row], bool]:
    """The known rows of a small table, and whether these are all."""
    tree = Trees()
    tree.add([root], read)
    pages = {number: read(number) for number in tree.pages()}
    found = [cell for number, page in pages.items() if page for cell in cells(page, number)]
    known = [cell for cell in found if None not in map(read, chain(cell, read))]
    return list(table.decode(known, read)), all(pages.values()) and len(known) == len(found)
