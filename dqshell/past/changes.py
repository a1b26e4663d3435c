"""Find the rows that each transaction has changed, with their old and new values.

A transaction in the log consists of whole pages. Its rows are those on the leaves that it has written, before and
after, taken together: a row that only moved to another page is on both sides. To these belong the pages that it has
removed from their tree, because SQLite does not write a page that it frees.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from ..driver import Value
from ..storage.header import ENCODING, page_count
from ..system.interrupts import look
from .btree import LEAVES, Cell, Read, cells, chain, free_pages, type_of
from .moment import Moment, Pages, earlier_places
from .schema import OBJECTS, ROOT, Definition, Schema, TableDecoder, Unreadable, read_table, version
from .trees import Holders, Trees

Key = Value | tuple[Value, ...]
Fields = Mapping[str, Value]
_Row = tuple[Key, Fields | None, int | None]  # with its key and its rowid

INSERT, UPDATE, DELETE, SCHEMA, UNKNOWN = "insert", "update", "delete", "schema", "unknown"
UNREADABLE = "unreadable"


def rows_at(moment: Moment, database: str) -> RowChanges:
    """The rows of a database at this moment, which can be followed from there on."""
    return RowChanges(moment.of(database), None if moment.is_complete else earlier_places(moment, database))


@dataclass(frozen=True)
class Change:
    """A changed row: the whole row `before` and `after`, as a mapping from columns to values, or None.

    `key`: the value of the primary key, or a tuple of them, or else the rowid. `rowid` is None in a table without.

    UNKNOWN: the row is there now, but the log does not tell whether it was before, and with which values. Without a
    key: other rows may have been deleted; without a table, too: from unknown tables.

    UNREADABLE: the changes of this table, or without one of the whole entry, cannot be read; `why` has the reason.
    """

    table: str
    change: str
    key: Key
    before: Fields | None
    after: Fields | None
    rowid: int | None = None
    why: str = ""


class RowChanges:
    """The rows of one database, from one transaction to the next. Begins with the state in `pages`.

    `places`: if some pages are unknown, the page above others in their tree. `is_complete`: none is.
    """

    def __init__(self, pages: Pages, places: Mapping[int, int] | None = None) -> None:
        self.pages = pages
        self.tables: dict[str, TableDecoder] = {}  # by their SQL
        self.is_complete = places is None
        self.form = pages.page_size, 1  # the size of pages, and the number of the encoding
        self.schema = self.read_schema(pages.read)
        self.trees = Trees(places)
        self.trees.add(self.schema.roots, pages.read)
        self.holders = Holders(self.trees)

    def close(self) -> None:
        for table in self.tables.values():
            table.close()
        self.tables.clear()

    def read_schema(self, read: Read) -> Schema:
        """Read the definitions of tables, indexes, views and triggers."""
        first = read(ROOT)
        if first is None or version(first) is None:
            return Schema()
        form = len(first), first[ENCODING] or 1
        if form != self.form:
            self.close()
            self.form = form
        return Schema(*read_table(read, ROOT, self.table("objects", OBJECTS)))

    def take(self, written: dict[int, bytes]) -> list[Change]:
        """The rows that a transaction has changed by writing these pages. Moves `pages` to the state after it."""
        before = self.pages.read

        def after(number: int) -> bytes | None:
            return written.get(number) or before(number)

        found = self._begin(written, after)
        self._collect_rows(found, written, after)
        old, new = found.old, found.new
        changes = list(_changed_definitions(old, new, found.renamed))
        if old is not new and not old.is_whole:  # what seems new may only have been unknown
            changes = [one for one in changes if one.before]
            found.unknown.update(found.after.keys() - found.before.keys())
            found.has_unknown_table = True
            self.trees.add(new.roots - old.roots, after)
        for name in dict.fromkeys([*found.before, *found.after, *found.unknown]):
            changes += self._changes_of(name, found, before, after)
        if found.has_unknown_table:
            changes.append(Change("", UNKNOWN, None, None, None))
        # This comes last, because `before` reads these pages.
        for number, page in written.items():
            self.pages.write(number, page)
        self.schema = new
        return changes

    def _begin(self, written: Mapping[int, bytes], after: Read) -> _TouchedRows:
        """An empty collection for the rows of a transaction, with the schemas before and after it."""
        before = self.pages.read
        # SQLite counts the version in the first page up whenever the schema changes.
        if ROOT not in written or version(written[ROOT]) == version(before(ROOT)):
            return _TouchedRows(self.schema, self.schema, written)
        new = self.read_schema(after)
        if self.is_complete or before(ROOT) is not None:
            return _TouchedRows(self.schema, new, written)
        # The first page appears in the log for the first time. The schema is not new, only unknown so far.
        self.trees.add(new.roots, before)
        found = _TouchedRows(new, new, written)
        found.has_unknown_table = True
        return found

    def _collect_rows(self, found: _TouchedRows, written: Mapping[int, bytes], after: Read) -> None:
        """Add the rows of all pages that a transaction concerns to `found`. Moves `trees` to the state after it."""
        before = self.pages.read
        reassigned = self._pages_under(found.exchanged())
        old_roots = {number: self.trees.root_of(number) for number in [*written, *reassigned]}
        removed = self.trees.change(written, found.old.roots, found.new.roots, before)

        for number, root in {**old_roots, **removed}.items():
            found.add_before(root, before(number), number)

        for number in set(reassigned).difference(written):
            if page := before(number):
                found.add_after(self.trees.root_of(number), page, number)
            else:
                found.has_unknown_table = True

        loose = {}  # in no tree: overflow pages, and free ones
        first = before(ROOT)
        size = page_count(first) if first else 1 << 32  # a page behind the end is new
        for number, page in written.items():
            root = self.trees.root_of(number)
            found.add_after(root, page, number)
            if not root:
                loose[number] = page
            elif not (self.is_complete or old_roots[number] or self.pages.knows(number) or number > size):
                found.add_before(root, None, number)  # new in this table, or unknown so far
        if loose:
            self.holders.wrote(loose)
            self._find_continued(found, loose, {*written, *reassigned}, after)

    def _pages_under(self, roots: set[int]) -> list[int]:
        """All pages of the trees with these roots."""
        if not roots:  # the usual case, in which the whole database need not be searched
            return []
        return [number for number in self.trees.pages() if self.trees.root_of(number) in roots]

    def compare(
        self, table: Definition, old: Iterable[int], new: Iterable[int], written: Mapping[int, bytes]
    ) -> list[Change]:
        """The changed rows of one table, which were on the pages `old`, and are on the pages `new`. Moves nothing."""
        before = self.pages.read

        def after(number: int) -> bytes | None:
            return written.get(number) or before(number)

        found = _TouchedRows(self.schema, self.schema, written)
        for number in old:
            found.add_before(table.root, before(number), number)
        for number in new:
            found.add_after(table.root, after(number) or b"", number)
        for key, cell in found.after[table.name].cells.items() if found.after else ():
            if cell.overflow and not written.keys().isdisjoint(chain(cell, after)):
                found.continued.add((table.name, key))
        return self._changes_of(table.name, found, before, after)

    def _find_continued(
        self, found: _TouchedRows, loose: Mapping[int, bytes], seen: Container[int], after: Read
    ) -> None:
        """Find the rows of which only overflow pages were written.

        `loose`: the written pages that are in no tree. `seen`: the pages that `found` has already. Only any other has
        the same content and the same owner as before.
        """
        # Most belong to rows on the written leaves, or are free. Only for the rest do we search the whole database.
        rest = found.note_continued(loose, after)
        if rest:
            rest.difference_update(free_pages(after))
            first = after(ROOT)
            rest = {number for number in rest if not first or number <= page_count(first)}
        # A leaf that is in no known tree belongs to a table whose inner pages are unknown.
        if not self.is_complete and any(type_of(loose[number], number) in LEAVES for number in rest):
            found.has_unknown_table = True
        while rest:
            leaf = self.holders.find(rest.pop(), after, self.pages.last)
            page = after(leaf) if leaf else None
            if leaf is None or page is None:
                found.has_unknown_table = True
                continue
            root = self.trees.root_of(leaf)
            if leaf not in seen:
                found.add_before(root, page, leaf)
            name = found.add_after(root, page, leaf)
            for cell in cells(page, leaf):
                if cell.overflow and (pages := loose.keys() & set(chain(cell, after))):
                    rest -= pages
                    found.continued.add((name, _identity(cell)))

    def _changes_of(self, name: str, found: _TouchedRows, before: Read, after: Read) -> list[Change]:
        try:
            return list(self._compare(name, found, before, after))
        except Unreadable as error:
            return [Change(name, UNREADABLE, None, None, None, why=f"{error.message}. {error.advice}".strip())]

    def _compare(self, name: str, found: _TouchedRows, before: Read, after: Read) -> Iterator[Change]:
        """The changed rows of a table."""
        old, new = found.before.get(name), found.after.get(name)
        same = found.unchanged(name)  # these need not be decoded
        was, has_all_before = self._decoded(old, same, before) if old else ({}, True)
        now, has_all_after = self._decoded(new, same, after) if new else ({}, True)
        has_all_before = has_all_before and name not in found.unknown
        for identity in _sorted({**was, **now}):
            look()
            key, row, rowid = was.get(identity, _ABSENT)
            later_key, later, later_rowid = now.get(identity, _ABSENT)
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
            yield Change(name, change, key, row, later, rowid if later_rowid is None else later_rowid)
        if not (has_all_before and has_all_after):
            yield Change(name, UNKNOWN, None, None, None)

    def table(self, name: str, sql: str) -> TableDecoder:
        """The decoder for a table with this CREATE statement."""
        if sql not in self.tables:
            self.tables[sql] = TableDecoder(name, sql, *self.form)
        return self.tables[sql]

    def _decoded(self, side: _Side, same: set[int | bytes], read: Read) -> tuple[dict[Key, _Row], bool]:
        """The rows of a table, except those that stayed the `same`, by what tells them apart. Also returns whether
        these are all: a part of a long value may be unknown."""
        table = self.table(side.definition.name, side.definition.sql)
        wanted = [cell for key, cell in side.cells.items() if key not in same]
        known = wanted if self.is_complete else [cell for cell in wanted if None not in map(read, chain(cell, read))]
        rows: dict[Key, _Row] = {}
        for cell, row in zip(known, table.decode(known, read), strict=True):
            key = table.key(cell, row)
            has_null = key is None or (isinstance(key, tuple) and None in key)  # then other rows may have it, too
            identity = (None, cell.rowid) if has_null else key
            rows[identity] = key, dict(zip(table.columns, row, strict=True)), cell.rowid
        return rows, len(known) == len(wanted)


_ABSENT: _Row = None, None, None


@dataclass
class _Side:
    """The rows of a table on the pages before or after a transaction, by rowid or else by their data."""

    definition: Definition
    cells: dict[int | bytes, Cell] = field(default_factory=dict)


class _TouchedRows:
    """The rows on the pages of a transaction, by table. A renamed table has its new name.

    old, new           the schemas before and after it
    continued          rows that continue on an overflow page which was written
    unknown            tables with pages whose content before is unknown
    has_unknown_table  a page belongs to an unknown table
    """

    def __init__(self, old: Schema, new: Schema, written: Container[int]) -> None:
        self.old = old
        self.new = new
        self.renamed = old.renamed(new, written) if old is not new else {}
        self.before: dict[str, _Side] = {}
        self.after: dict[str, _Side] = {}
        self.continued: set[tuple[str, int | bytes]] = set()
        self.unknown: set[str] = set()
        self.has_unknown_table = False

    def exchanged(self) -> set[int]:
        """The roots that belong to another table than before. All their rows count, whether written or not."""
        if self.old is self.new:
            return set()
        pairs = [(one, self.new.by_root.get(one.root)) for one in self.old.all.values() if one.has_rows]
        return {was.root for was, now in pairs if now and now.name != self.renamed.get(was.name, was.name)}

    def add_before(self, root: int, page: bytes | None, number: int) -> None:
        definition = self.old.by_root.get(root)
        if definition is None or not definition.has_rows:
            return
        name = self.renamed.get(definition.name, definition.name)
        if page is None:
            self.unknown.add(name)
        else:
            _add(self.before, name, definition, page, number)

    def add_after(self, root: int, page: bytes, number: int) -> str:
        """Returns the name of the table, or "" if it is none."""
        definition = self.new.by_root.get(root)
        if definition is None or not definition.has_rows:
            return ""
        _add(self.after, definition.name, definition, page, number)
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


def _add(sides: dict[str, _Side], name: str, definition: Definition, page: bytes, number: int) -> None:
    look()
    side = sides.setdefault(name, _Side(definition))
    for cell in cells(page, number):
        side.cells[_identity(cell)] = cell


def _identity(cell: Cell) -> int | bytes:
    return cell.data if cell.rowid is None else cell.rowid


def _sorted(keys: Iterable[Key]) -> Iterable[Key]:
    """In the order of the table, or else of its pages."""
    try:
        return sorted(keys)  # type: ignore[type-var]
    except TypeError:  # of several types
        return keys


def changed_columns(before: Fields, after: Fields) -> list[str]:
    """The columns whose values differ, also in their types: 5 is not 5.0. A column that a row lacks is NULL."""
    pairs = [(name, before.get(name), after.get(name)) for name in {**before, **after}]
    return [name for name, old, new in pairs if old != new or repr(old) != repr(new)]


def _changed_definitions(old: Schema, new: Schema, renamed: Mapping[str, str]) -> Iterator[Change]:
    """What a transaction has created, changed, renamed and dropped, except SQLite's own objects."""
    if old is new:
        return
    kept = set()
    for (kind, name), was in old.all.items():
        now = new.all.get((kind, renamed.get(name, name) if kind == "table" else name))
        if now:
            kept.add((kind, now.name))
        if not was.is_internal and (now is None or now.sql != was.sql):
            yield Change((now or was).table, SCHEMA, name, was.fields(), now.fields() if now else None)
    for key, now in new.all.items():
        if key not in kept and not now.is_internal:
            yield Change(now.table, SCHEMA, now.name, None, now.fields())
