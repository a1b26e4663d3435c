"""Read which tables a database has, and decode their rows from raw pages.

`history` finds rows as encoded *cells* on the pages in the log (btree.py). Their bytes alone do not give the values.
After `ALTER TABLE users ADD role DEFAULT 'guest'`, an older row has no role in its bytes, and yet SELECT shows 'guest'.

So SQLite does the decoding, and each value is exactly what a SELECT returns. It knows the types, such defaults,
generated columns, and the order of columns in a table WITHOUT ROWID. TableDecoder creates an empty table with the same
definition, in a small temporary database. The cells to decode are written into that file as the table's only page, and
selected.

A large restore fills *staged* tables under temporary names, and then *swaps* them in by renaming them (see
node_data/sqlite_files/unfinished_restore.py). `Schema` hides the staged tables, so that the history shows the restore
as one change.
"""

import re
import sqlite3
from collections.abc import Container, Iterable, Iterator, Sequence

from ...data_directory.header import CHANGE_COUNTER_OFFSET, SCHEMA_VERSION_OFFSET, page_count
from ...errors import Error
from ...sqltext.definition import without_digit_separators
from ...sqltext.quoting import quoted
from ...sqltext.schema import SchemaObject, SchemaReader
from ...sqltext.statement_target import target_of
from ...system.atomic_file import scratch_error
from ...system.interrupts import raise_if_interrupted
from ...wire.values import Value
from ..sqlite_files.page_file import PageFile, is_machine_failure, scratch_database
from ..sqlite_files.soundness import is_damaged_page
from ..sqlite_files.unfinished_restore import own_name, staged_among
from ..sqlite_files.unknown_schema import missing_function
from .btree import Cell, Read, cells, chain, children, leaf, next_page

type Row = tuple[Value, ...]

SCHEMA_ROOT_PAGE = 1
"""The root page of the schema's own tree."""

# A table with the columns of sqlite_schema, whose own name is reserved. It serves to decode the rows of the schema.
OBJECTS = "CREATE TABLE objects(type TEXT, name TEXT, tbl_name TEXT, rootpage INTEGER, sql TEXT)"
OLD_SQLITE = (
    f"The node's SQLite may be newer than the SQLite that dqshell uses on this machine, {sqlite3.sqlite_version}."
)
_CELLS_AT_ONCE = 64  # cells that are offered for one page; `leaf` takes as many of them as fit
_ENCODINGS = "UTF-8", "UTF-16le", "UTF-16be"  # the header of a database numbers them from 1


class UnreadableRows(Error):
    """SQLite cannot decode these rows."""


class TableDecoder:
    """Decodes the rows of the table that the CREATE statement `sql` describes. Raises UnreadableRows, MachineError."""

    def __init__(self, name: str, sql: str, page_size: int, encoding: int = 1) -> None:
        self.name = name
        self.page_size = page_size
        file, self._connection = scratch_database("mode=rw")
        self._pages = PageFile(file)
        self._counter = 1 << 31  # the change counter that `decode` writes into the file's header
        self._last_page = 0  # of the file, with the overflow pages of the present cells
        self._missing_functions: list[str] = []
        try:
            self._run(f"PRAGMA page_size={page_size}")
            self._run(f"PRAGMA encoding='{_ENCODINGS[encoding - 1]}'")
            self._run("PRAGMA synchronous=OFF")
            self._run("PRAGMA journal_mode=MEMORY")
            self._create(without_digit_separators(sql))
            schema = SchemaReader(self._run)
            table = schema.table(name)
            if table is None:
                raise UnreadableRows(f"the stored definition of the table {name!r} describes another table")
            self._root = min(entry.root for entry in schema.objects() if entry.root)  # the table's; its indexes follow
            self._own_pages = int(self._run("PRAGMA page_count")[0][0])  # type: ignore[arg-type]
        except BaseException:
            self.close()
            raise
        self.columns = [column.name for column in table.columns]  # the names of all columns
        self.keys = [self.columns.index(column) for column in table.primary_key]  # positions of the primary key
        self.is_rowid = table.is_keyed_by_rowid  # whether the only column of the key represents the rowid
        self.has_generated = any(column.is_generated for column in table.columns)
        # Only the table's page is filled, so SQLite must not answer from one of its indexes, which are empty.
        self._select = f"SELECT * FROM {quoted(name)} NOT INDEXED"

    def _create(self, sql: str) -> None:
        """Create the table, with a stand-in for each function and collation that this SQLite lacks.

        The node's SQLite may have functions and collations that ours lacks. Reading rows never calls a collation, or a
        function in a CHECK or in a stored column, so these only need to exist. A stand-in function fails if it is
        called.
        """
        try:
            self._connection.execute(sql)
        except sqlite3.Error as error:
            if collation := re.fullmatch("no such collation sequence: (.+)", str(error)):
                self._connection.create_collation(collation[1], lambda *_: 0)
                self._create(sql)
                return
            missing = re.match(r"(?:no such function:|wrong number of arguments to function) (\w+)", str(error))
            if not missing or missing[1] in self._missing_functions:
                raise self._unreadable(error) from None
            self._missing_functions.append(missing[1])
            self._connection.create_function(missing[1], -1, missing_function, deterministic=True)
            self._create(sql)

    def close(self) -> None:
        self._connection.close()
        self._pages.file.close()

    def _run(self, sql: str, params: Sequence[str] = ()) -> list[Row]:
        try:
            return self._connection.execute(sql, params).fetchall()
        except sqlite3.Error as error:
            raise self._unreadable(error) from None

    def _unreadable(self, error: sqlite3.Error) -> Error:
        if is_machine_failure(error):
            return scratch_error(error)
        if is_damaged_page(error):
            return UnreadableRows(f"the table {self.name!r} is damaged: {error}")
        needed = ", ".join(self._missing_functions)
        why = str(error).replace("user-defined function raised exception", f"it needs {needed}")
        return UnreadableRows(f"SQLite on this machine cannot read the table {self.name!r}: {why}", advice=OLD_SQLITE)

    def decode(self, cells: Sequence[Cell], read: Read) -> Iterator[Row]:
        """Yield the row in each cell. `read` returns the overflow pages. Raises UnreadableRows."""
        done = 0
        while done < len(cells):
            raise_if_interrupted()
            self._last_page = self._own_pages
            batch = [self._copy_overflow(cell, read) for cell in cells[done : done + _CELLS_AT_ONCE]]
            page, count = leaf(batch, self.page_size)
            self._write(self._root, page)
            # SQLite drops its cache of pages only if the file's change counter is new.
            self._counter = (self._counter + 1) % (1 << 32)
            self._pages.put(self._counter.to_bytes(4, "big"), CHANGE_COUNTER_OFFSET)
            rows = self._run(self._select)
            if len(rows) != count:
                raise UnreadableRows(
                    f"SQLite has read {len(rows)} rows instead of {count} from a page of the table {self.name!r}"
                )
            yield from rows
            done += count

    def key(self, cell: Cell, row: Row) -> Value | Row:
        """The primary key of a row, or else its rowid."""
        if self.is_rowid or not self.keys:
            return cell.rowid
        if len(self.keys) == 1:
            return row[self.keys[0]]
        return tuple([row[position] for position in self.keys])

    def _copy_overflow(self, cell: Cell, read: Read) -> Cell:
        """Copy the overflow pages of a cell into the file. Returns the cell with the new number of the first one."""
        number = cell.overflow
        if not number:
            return cell
        first = self._last_page + 1
        while number:
            page = read(number)
            if page is None:
                raise UnreadableRows(f"a part of a long value in the table {self.name!r} is unknown")
            self._last_page += 1
            number = next_page(page)
            link = self._last_page + 1 if number else 0  # in our file, the pages of a chain are consecutive
            self._write(self._last_page, link.to_bytes(4, "big") + page[4:])
        return Cell(cell.rowid, cell.data[:-4] + first.to_bytes(4, "big"), first)

    def _write(self, number: int, page: bytes) -> None:
        self._pages.put(page, (number - 1) * self.page_size)


def has_rows(definition: SchemaObject) -> bool:
    """Whether this is a table with its own rows, and not one of SQLite's."""
    return definition.is_stored_table and not definition.is_internal


class Schema:
    """The tables, indexes, views and triggers of a database, from the `rows` of its sqlite_schema.

    The tables that a large restore has `staged` are not yet content, so only `by_root` and `roots` include them.

    `all` has the other objects, by kind and name. `by_root` has each table and index by its root page.
    """

    def __init__(self, rows: Iterable[Row] = (), is_whole: bool = True) -> None:
        definitions = [
            SchemaObject(str(kind), str(name), str(table), int(root or 0), str(sql or ""))
            for kind, name, table, root, sql in rows
        ]
        self.is_whole = is_whole  # false if some definitions are on unknown pages
        self.staged = set(staged_among([entry.name for entry in definitions if entry.kind == "table"]))
        self.all = {(entry.kind, entry.name): entry for entry in definitions if entry.table not in self.staged}
        self.by_root = {entry.root: entry for entry in definitions if entry.root}
        self.staged_roots = {root for root, entry in self.by_root.items() if entry.table in self.staged}
        self.roots = {SCHEMA_ROOT_PAGE, *self.by_root}
        self.with_rows = {entry.root: entry for entry in self.all.values() if has_rows(entry)}  # tables, by root
        self.tables = frozenset(entry.name for entry in self.all.values() if entry.kind == "table")

    def swapped(self, new: Schema, written: Container[int]) -> dict[str, SchemaObject]:
        """Return the tables of `new` that were staged in this schema, and have been swapped in, by name.

        They are matched by name, because auto_vacuum moves root pages. `written` has the numbers of the pages that the
        transaction from this schema to `new` has written.
        """
        names = set(map(own_name, self.staged - new.staged))
        return {
            table.name: table
            for root, table in new.with_rows.items()
            # A staged table also disappears if it is only dropped. Then the old table is still in its place.
            if table.name in names and (root in written or table != self.with_rows.get(root))
        }

    def renamed(self, new: Schema, written: Container[int]) -> dict[str, str]:
        """Map the old name of each renamed table to its new name.

        A renamed table keeps its root page. But a new table may also get the root of a dropped table, which looks the
        same. In that case, the root is among the `written` pages. So a table whose root was written counts as renamed
        only if its SQL is exactly what ALTER TABLE makes of the old SQL.
        """
        names = {}
        for root, old in self.by_root.items():
            now = new.by_root.get(root)
            if now is None or not old.kind == now.kind == "table" or old.name in self.staged or now.name in new.staged:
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
    """Return the bytes that change with each change of the schema; None if the database is empty or unknown."""
    if first_page and page_count(first_page):
        return first_page[SCHEMA_VERSION_OFFSET : SCHEMA_VERSION_OFFSET + 4]
    return None


class TableScan:
    """Yields each row of the table with this root, with its cell, as far as its pages are known.

    Afterwards, `is_whole` says whether all were known. Raises UnreadableRows, and ValueError for a damaged tree.
    """

    def __init__(self, decoder: TableDecoder, root: int, read: Read) -> None:
        self.is_whole = True
        self.decoder = decoder
        self._root = root
        self._read = read

    def __iter__(self) -> Iterator[tuple[Cell, Row]]:
        waiting, seen = [self._root], set()
        while waiting:
            number = waiting.pop()
            if number in seen:
                raise ValueError(f"page {number} is in its tree twice")
            seen.add(number)
            page = self._read(number)
            if page is None:
                self.is_whole = False
                continue
            waiting += reversed(children(page, number))
            found = cells(page, number)
            known = [cell for cell in found if not cell.overflow or all(map(self._read, chain(cell, self._read)))]
            self.is_whole &= len(known) == len(found)
            yield from zip(known, self.decoder.decode(known, self._read), strict=True)
