"""Find the rows that each transaction has changed, with their old and new values.

A transaction in the log consists of whole pages. Its rows are those on the leaves that it has written, before and
after, taken together: a row that only moved to another page is on both sides. To these belong the pages that it has
removed from their tree, because SQLite does not write a page that it frees.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from ..driver import Value
from ..sqltext.schema import SchemaObject
from ..storage.header import ENCODING, page_count
from ..system.interrupts import look
from .btree import LEAVES, Cell, Read, cells, chain, free_pages, type_of
from .moment import Moment, Pages, earlier_places
from .schema import OBJECTS, ROOT, Schema, TableDecoder, Unreadable, has_rows, read_table, version
from .trees import OverflowOwners, Trees

Key = Value | tuple[Value, ...]
Fields = Mapping[str, Value]
_DecodedRow = tuple[Key, Fields | None, int | None]  # its key, its values and its rowid

INSERT, UPDATE, DELETE, SCHEMA, UNKNOWN = "insert", "update", "delete", "schema", "unknown"
UNREADABLE = "unreadable"


def rows_at(moment: Moment, database: str) -> RowChanges:
    """Return a RowChanges that begins with the state of a database at this moment."""
    pages = moment.of(database)
    if moment.is_complete:
        return RowChanges(pages)
    return RowChanges(pages, earlier_places(moment, database))


@dataclass(frozen=True)
class Change:
    """One row that a transaction has inserted, updated or deleted, or one changed definition in the schema.

    Two kinds say what the log does not tell:

    UNKNOWN: the row is there now, but the log does not tell whether it was before, and with which values. Without a
    key, it means that other rows may have been deleted; without a table as well, from unknown tables.

    UNREADABLE: the changes of this table cannot be read; without a table, those of the whole entry.
    """

    table: str
    change: str  # its kind, such as INSERT
    key: Key  # the value of the primary key, or a tuple of them, or else the rowid
    before: Fields | None  # the whole row, by column; None if it did not exist
    after: Fields | None
    rowid: int | None = None  # None in a table WITHOUT ROWID
    why: str = ""  # the reason for UNREADABLE


class RowChanges:
    """Finds the changed rows of one database, transaction by transaction, beginning with the state in `pages`.

    `places` is given if some pages are unknown. It has the parents that were found in another way (`earlier_places`).
    """

    def __init__(self, pages: Pages, places: Mapping[int, int] | None = None) -> None:
        self.pages = pages
        self.tables: dict[str, TableDecoder] = {}  # by their SQL
        self.is_complete = places is None
        self._format = pages.page_size, 1  # the size of pages, and the number of the encoding
        self.schema = self.read_schema(pages.read)
        self.trees = Trees(places)
        self.trees.add(self.schema.roots, pages.read)
        self.overflow_owners = OverflowOwners(self.trees)

    def close(self) -> None:
        for table in self.tables.values():
            table.close()
        self.tables.clear()

    def read_schema(self, read: Read) -> Schema:
        """Read the definitions of tables, indexes, views and triggers."""
        first_page = read(ROOT)
        if first_page is None or version(first_page) is None:
            return Schema()
        page_format = len(first_page), first_page[ENCODING] or 1
        if page_format != self._format:
            self.close()
            self._format = page_format
        return Schema(*read_table(read, ROOT, self.table("objects", OBJECTS)))

    def take(self, written: dict[int, bytes]) -> list[Change]:
        """Return the rows that a transaction changes by writing these pages, and move `pages` to the state after it."""
        before = self.pages.read

        def after(number: int) -> bytes | None:
            return written.get(number) or before(number)

        touched = self._begin_transaction(written, after)
        self._collect_rows(touched, written, after)
        old, new = touched.old, touched.new
        changes = list(_changed_definitions(old, new, touched.renamed))
        if old is not new and not old.is_whole:  # what seems new may only have been unknown
            changes = [change for change in changes if change.before]
            touched.unknown.update(touched.after.keys() - touched.before.keys())
            touched.has_unknown_table = True
            self.trees.add(new.roots - old.roots, after)
        for name in dict.fromkeys([*touched.before, *touched.after, *touched.unknown]):
            changes += self._changes_of(name, touched, before, after)
        if touched.has_unknown_table:
            changes.append(Change("", UNKNOWN, None, None, None))
        # This comes last, because `before` reads these pages.
        for number, page in written.items():
            self.pages.write(number, page)
        self.schema = new
        return changes

    def _begin_transaction(self, written: Mapping[int, bytes], after: Read) -> _TouchedRows:
        """Return an empty collection for the rows of a transaction, with the schemas before and after it."""
        before = self.pages.read
        # SQLite counts the version in the first page up whenever the schema changes.
        if ROOT not in written or version(written[ROOT]) == version(before(ROOT)):
            return _TouchedRows(self.schema, self.schema, written)
        new = self.read_schema(after)
        if self.is_complete or before(ROOT) is not None:
            return _TouchedRows(self.schema, new, written)
        # The first page appears in the log for the first time. The schema is not new, only unknown so far.
        self.trees.add(new.roots, before)
        touched = _TouchedRows(new, new, written)
        touched.has_unknown_table = True
        return touched

    def _collect_rows(self, touched: _TouchedRows, written: Mapping[int, bytes], after: Read) -> None:
        """Add the rows of all pages that a transaction concerns to `touched`, and update `trees`."""
        before = self.pages.read
        reassigned = self._pages_under(touched.exchanged())
        # The former owner of each page must be noted before the trees change.
        old_roots = {number: self.trees.root_of(number) for number in [*written, *reassigned]}
        removed = self.trees.change(written, touched.old.roots, touched.new.roots, before)

        for number, root in {**old_roots, **removed}.items():
            touched.add_before(root, before(number), number)

        # These pages have the same content as before, but belong to another table now.
        for number in set(reassigned).difference(written):
            if page := before(number):
                touched.add_after(self.trees.root_of(number), page, number)
            else:
                touched.has_unknown_table = True

        loose = {}  # in no tree: overflow pages, and free ones
        first = before(ROOT)
        size = page_count(first) if first else 1 << 32  # a page behind the end is new
        for number, page in written.items():
            root = self.trees.root_of(number)
            touched.add_after(root, page, number)
            if not root:
                loose[number] = page
            elif not (self.is_complete or old_roots[number] or self.pages.knows(number) or number > size):
                touched.add_before(root, None, number)  # new in this table, or unknown so far
        if loose:
            self.overflow_owners.wrote(loose)
            self._find_continued(touched, loose, {*written, *reassigned}, after)

    def _pages_under(self, roots: set[int]) -> list[int]:
        """All pages of the trees with these roots."""
        if not roots:  # the usual case, in which the whole database need not be searched
            return []
        return [number for number in self.trees.pages() if self.trees.root_of(number) in roots]

    def compare(
        self, table: SchemaObject, old: Iterable[int], new: Iterable[int], written: Mapping[int, bytes]
    ) -> list[Change]:
        """Return the changed rows of one table, which were on the pages `old`, and are on the pages `new`.

        Unlike `take`, this leaves `pages` and `trees` as they are.
        """
        before = self.pages.read

        def after(number: int) -> bytes | None:
            return written.get(number) or before(number)

        touched = _TouchedRows(self.schema, self.schema, written)
        for number in old:
            touched.add_before(table.root, before(number), number)
        for number in new:
            touched.add_after(table.root, after(number) or b"", number)
        if touched.after:
            for key, cell in touched.after[table.name].cells.items():
                if cell.overflow and not written.keys().isdisjoint(chain(cell, after)):
                    touched.continued.add((table.name, key))
        return self._changes_of(table.name, touched, before, after)

    def _find_continued(
        self, touched: _TouchedRows, loose: Mapping[int, bytes], seen: Container[int], after: Read
    ) -> None:
        """Find the rows of which only overflow pages were written.

        `loose` are the written pages that are in no tree. `seen` are the pages that `touched` has already; only any
        other has the same content and the same owner as before.
        """
        # Most belong to rows on the written leaves, or are free. Only for the rest do we search the whole database.
        unexplained = touched.note_continued(loose, after)
        if unexplained:
            unexplained.difference_update(free_pages(after))
            first_page = after(ROOT)
            unexplained = {number for number in unexplained if not first_page or number <= page_count(first_page)}
        # A leaf that is in no known tree belongs to a table whose inner pages are unknown.
        if not self.is_complete and any(type_of(loose[number], number) in LEAVES for number in unexplained):
            touched.has_unknown_table = True
        while unexplained:
            leaf = self.overflow_owners.find(unexplained.pop(), after, self.pages.last)
            page = after(leaf) if leaf else None
            if leaf is None or page is None:
                touched.has_unknown_table = True
                continue
            root = self.trees.root_of(leaf)
            if leaf not in seen:
                touched.add_before(root, page, leaf)
            name = touched.add_after(root, page, leaf)
            for cell in cells(page, leaf):
                if cell.overflow and (pages := loose.keys() & set(chain(cell, after))):
                    unexplained -= pages
                    touched.continued.add((name, _identity(cell)))

    def _changes_of(self, name: str, touched: _TouchedRows, before: Read, after: Read) -> list[Change]:
        """Return the changed rows of a table, or one UNREADABLE change if SQLite cannot decode them."""
        try:
            return list(self._compare_table(name, touched, before, after))
        except Unreadable as error:
            return [Change(name, UNREADABLE, None, None, None, why=f"{error.message}. {error.advice}".strip())]

    def _compare_table(self, name: str, touched: _TouchedRows, before: Read, after: Read) -> Iterator[Change]:
        """Yield the changed rows of a table. Raises Unreadable."""
        old, new = touched.before.get(name), touched.after.get(name)
        unchanged = touched.unchanged(name)  # these need not be decoded
        old_rows, has_all_before = self._decode_rows(old, unchanged, before)
        new_rows, has_all_after = self._decode_rows(new, unchanged, after)
        has_all_before = has_all_before and name not in touched.unknown
        for identity in _in_key_order({**old_rows, **new_rows}):
            look()
            key, row, rowid = old_rows.get(identity, _ABSENT)
            later_key, later, later_rowid = new_rows.get(identity, _ABSENT)
            if row and later and not changed_columns(row, later):
                continue
            # A row that is missing on one side may be on a page of that side which is unknown.
            if row is None:
                key = later_key
                change = INSERT if has_all_before else UNKNOWN
            elif later is None:
                change = DELETE if has_all_after else UNKNOWN
            else:
                change = UPDATE
            if later_rowid is not None:
                rowid = later_rowid
            yield Change(name, change, key, row, later, rowid)
        if not (has_all_before and has_all_after):
            yield Change(name, UNKNOWN, None, None, None)

    def table(self, name: str, sql: str) -> TableDecoder:
        """The decoder for a table with this CREATE statement."""
        if sql not in self.tables:
            self.tables[sql] = TableDecoder(name, sql, *self._format)
        return self.tables[sql]

    def _decode_rows(
        self, side: _Side | None, unchanged: set[int | bytes], read: Read
    ) -> tuple[dict[Key, _DecodedRow], bool]:
        """Decode the rows of a table, except the unchanged ones.

        Returns them by what tells them apart, and whether these are all: a part of a long value may be unknown.
        """
        if side is None:
            return {}, True
        table = self.table(side.definition.name, side.definition.sql)
        wanted = [cell for key, cell in side.cells.items() if key not in unchanged]
        known = wanted
        if not self.is_complete:
            known = [cell for cell in wanted if None not in map(read, chain(cell, read))]
        rows: dict[Key, _DecodedRow] = {}
        for cell, row in zip(known, table.decode(known, read), strict=True):
            key = table.key(cell, row)
            has_null = key is None or (isinstance(key, tuple) and None in key)  # then other rows may have it, too
            identity = (None, cell.rowid) if has_null else key
            rows[identity] = key, dict(zip(table.columns, row, strict=True)), cell.rowid
        return rows, len(known) == len(wanted)


_ABSENT: _DecodedRow = None, None, None


@dataclass
class _Side:
    """The rows of a table on the pages before or after a transaction, by rowid or else by their data."""

    definition: SchemaObject
    cells: dict[int | bytes, Cell] = field(default_factory=dict)


class _TouchedRows:
    """The rows on the pages that a transaction concerns, by table. A renamed table has its new name."""

    def __init__(self, old: Schema, new: Schema, written: Container[int]) -> None:
        self.old = old  # the schema before the transaction
        self.new = new  # the schema after it; the same object unless it has changed
        self.renamed = old.renamed(new, written) if old is not new else {}
        self.before: dict[str, _Side] = {}
        self.after: dict[str, _Side] = {}
        self.continued: set[tuple[str, int | bytes]] = set()  # rows that continue on a written overflow page
        self.unknown: set[str] = set()  # tables with pages whose earlier content is unknown
        self.has_unknown_table = False  # whether a page belongs to an unknown table

    def exchanged(self) -> set[int]:
        """The roots that belong to another table than before. All their rows count, whether written or not."""
        if self.old is self.new:
            return set()
        pairs = [(table, self.new.by_root.get(table.root)) for table in self.old.all.values() if has_rows(table)]
        return {was.root for was, now in pairs if now and now.name != self.renamed.get(was.name, was.name)}

    def add_before(self, root: int, page: bytes | None, number: int) -> None:
        """Add the rows that a page of the tree with this root had before. `page` is None if that is unknown."""
        definition = self.old.by_root.get(root)
        if definition is None or not has_rows(definition):
            return
        name = self.renamed.get(definition.name, definition.name)
        if page is None:
            self.unknown.add(name)
        else:
            _add_cells(self.before, name, definition, page, number)

    def add_after(self, root: int, page: bytes, number: int) -> str:
        """Add the rows that a page has afterwards. Returns the name of its table, or "" if it belongs to none."""
        definition = self.new.by_root.get(root)
        if definition is None or not has_rows(definition):
            return ""
        _add_cells(self.after, definition.name, definition, page, number)
        return definition.name

    def unchanged(self, name: str) -> set[int | bytes]:
        """The rows of a table that have the same bytes on both sides, and do not continue on a written page."""
        old, new = self.before.get(name), self.after.get(name)
        if not old or not new:
            return set()
        if old.definition.root != new.definition.root and old.definition.sql != new.definition.sql:
            return set()  # it is another table of the same name, in which the same bytes may mean something else
        same = {key for key, cell in old.cells.items() if key in new.cells and new.cells[key].data == cell.data}
        return same - {key for table, key in self.continued if table == name}

    def note_continued(self, overflow: Iterable[int], after: Read) -> set[int]:
        """Note which of the rows continue on these pages. Returns the pages that belong to none of them."""
        rest = set(overflow)
        for name, side in self.after.items():
            for key, cell in side.cells.items():
                if rest and cell.overflow and (pages := rest.intersection(chain(cell, after))):
                    self.continued.add((name, key))
                    rest -= pages
        return rest


def _add_cells(sides: dict[str, _Side], name: str, definition: SchemaObject, page: bytes, number: int) -> None:
    look()
    side = sides.setdefault(name, _Side(definition))
    for cell in cells(page, number):
        side.cells[_identity(cell)] = cell


def _identity(cell: Cell) -> int | bytes:
    """Return what tells a cell from the others in its tree, without decoding it."""
    return cell.data if cell.rowid is None else cell.rowid


def _in_key_order(keys: Iterable[Key]) -> Iterable[Key]:
    """Sort keys as a table does. If they cannot be compared, they stay in the order of their pages."""
    try:
        return sorted(keys)  # type: ignore[type-var]
    except TypeError:  # of several types
        return keys


def changed_columns(before: Fields, after: Fields) -> list[str]:
    """The columns whose values differ, also in their types: 5 is not 5.0. A column that a row lacks is NULL."""
    pairs = [(name, before.get(name), after.get(name)) for name in {**before, **after}]
    return [name for name, old, new in pairs if old != new or repr(old) != repr(new)]


def _changed_definitions(old: Schema, new: Schema, renamed: Mapping[str, str]) -> Iterator[Change]:
    """Yield what a transaction has created, changed, renamed and dropped, except SQLite's own objects."""
    if old is new:
        return
    kept = set()
    for (kind, name), was in old.all.items():
        new_name = renamed.get(name, name) if kind == "table" else name
        now = new.all.get((kind, new_name))
        if now:
            kept.add((kind, now.name))
        if was.is_internal:
            continue
        if now is None:
            yield Change(was.table, SCHEMA, name, _schema_row(was), None)
        elif now.sql != was.sql:
            yield Change(now.table, SCHEMA, name, _schema_row(was), _schema_row(now))
    for key, now in new.all.items():
        if key not in kept and not now.is_internal:
            yield Change(now.table, SCHEMA, now.name, None, _schema_row(now))


def _schema_row(definition: SchemaObject) -> Fields:
    """Return a definition as the row that it has in sqlite_schema."""
    return {
        "type": definition.kind,
        "name": definition.name,
        "tbl_name": definition.table,
        "rootpage": definition.root,
        "sql": definition.sql,
    }
