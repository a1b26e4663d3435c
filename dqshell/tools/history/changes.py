"""Find the rows that each transaction has changed, with their old and new values.

A transaction in the log consists of whole pages of SQLite's b-trees, and has no SQL. So we compare the rows on all leaf
pages that it has written, before and after, taken together:

    before   page 4: rows 1, 2, 3
    after    page 4: rows 1, 2      page 9: rows 3, 4       the result: row 4 was inserted; row 3 has only moved

The old side also gets the pages that the transaction has removed from their tree, because SQLite does not write a page
that it frees. A long value continues on *overflow* pages, and may change there without a write to its leaf. Before a
node's oldest snapshot, the old content of some pages is unknown, and then the result says so (see `Change`).

history.py calls `RowChanges.take` for each entry of the log in turn.
"""

import marshal
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import zip_longest

from ...data_directory.header import ENCODING_OFFSET, page_count
from ...node_data.replay.btree import (
    LEAVES,
    Cell,
    OffsetPair,
    Read,
    cells,
    chain,
    differing_offsets,
    free_pages,
    type_of,
)
from ...node_data.replay.moment import DatabasePages, Moment, earlier_parents
from ...node_data.replay.page_schema import (
    OBJECTS,
    SCHEMA_ROOT_PAGE,
    Schema,
    TableDecoder,
    TableScan,
    UnreadableRows,
    has_rows,
    version,
)
from ...sqltext.schema import SchemaObject
from ...system.interrupts import raise_if_interrupted
from ...wire.values import Value
from .trees import OverflowOwners, Trees

type Key = Value | tuple[Value, ...]
type Fields = Mapping[str, Value]
type _DecodedRow = tuple[Key, Fields | None, int | None]  # its key, its values and its rowid

INSERT, UPDATE, DELETE, SCHEMA, UNKNOWN = "insert", "update", "delete", "schema", "unknown"
UNREADABLE = "unreadable"

_MAX_DECODERS = 200  # that are kept; each has open files, and a restore can change thousands of tables


def rows_at(moment: Moment, database: str) -> RowChanges:
    """Return a RowChanges that begins with the state of a database at this moment."""
    pages = moment.of(database)
    if moment.is_complete:
        return RowChanges(pages)
    return RowChanges(pages, earlier_parents(moment, database))


@dataclass(frozen=True)
class Change:
    """One row that a transaction has inserted, updated or deleted, or one changed definition in the schema.

    Two kinds of change stand for something that the log does not tell:

    UNKNOWN: the row was found only before or only after the transaction, but may be on an unknown page of the other
    side. An UNKNOWN without a key means that further rows of the table may have changed. One without a table means that
    rows of any table may have changed.

    UNREADABLE: the changes of this table cannot be read; without a table, those of the whole entry.
    """

    table: str
    change: str  # its kind, such as INSERT
    key: Key  # the value of the primary key, or a tuple of them, or else the rowid
    before: Fields | None  # the whole row, by column; None if it did not exist
    after: Fields | None
    rowid: int | None = None  # None in a table WITHOUT ROWID
    why: str = ""  # the reason for UNREADABLE


type Sift = Callable[["RowChanges", "TouchedRows", Read], list[Change] | None]


class RowChanges:
    """Finds the changed rows of one database, transaction by transaction, beginning with the state in `pages`.

    `parents` is given if some pages are unknown. It has the parent pages that `earlier_parents` has found.

    `is_complete` says that all pages are known. A tree is known by its root page, and `trees` tells to which one each
    page belongs.
    """

    def __init__(self, pages: DatabasePages, parents: Mapping[int, int] | None = None) -> None:
        self.pages = pages
        self.tables: dict[str, TableDecoder] = {}  # by their SQL
        self.is_complete = parents is None
        self._format = pages.page_size, 1  # the size of pages, and SQLite's number of the encoding; 1 is UTF-8
        self.schema = self.read_schema(pages.read)
        self.trees = Trees(parents)
        self.trees.add(self.schema.roots, pages.read)
        self.overflow_owners = OverflowOwners(self.trees)

    @property
    def is_utf_8(self) -> bool:
        """Whether the database stores its texts in this encoding."""
        return self._format[1] == 1

    def close(self) -> None:
        for table in self.tables.values():
            table.close()
        self.tables.clear()

    def read_schema(self, read: Read) -> Schema:
        """Read the definitions of tables, indexes, views and triggers."""
        first_page = read(SCHEMA_ROOT_PAGE)
        if first_page is None or version(first_page) is None:
            return Schema()
        page_format = len(first_page), first_page[ENCODING_OFFSET] or 1
        if page_format != self._format:
            self.close()
            self._format = page_format
        scan = TableScan(self.table("objects", OBJECTS), SCHEMA_ROOT_PAGE, read)
        rows = [row for _, row in scan]
        return Schema(rows, scan.is_whole)

    def take(self, written: dict[int, bytes], sift: Sift | None = None) -> list[Change]:
        """Return the rows that a transaction changes by writing these pages, and move `pages` to the state after it.

        `sift` is a shortcut from sieve.py. If it returns a list, that list is used, and the rows are not decoded here.
        """
        before, after = self.pages.read, self.pages.after(written)
        touched = self._begin_transaction(written, after)
        self._collect_rows(touched, written, after)
        old, new = touched.old, touched.new
        changes = list(_changed_definitions(old, new, touched.renamed))
        # If a part of the old schema is on unknown pages, a table that seems new may have existed before. So its
        # definition is not reported as created, and its earlier rows count as unknown.
        if old is not new and not old.is_whole:
            changes = [change for change in changes if change.before]
            touched.unknown.update(touched.after.keys() - touched.before.keys())
            touched.has_unknown_table = True
            self.trees.add(new.roots - old.roots, after)
        sifted = sift(self, touched, after) if sift else None
        if sifted is not None:
            changes += sifted
        else:
            for name in dict.fromkeys([*touched.before, *touched.after, *touched.unknown, *touched.swapped]):
                changes += self._changes_of(name, touched, before, after)
                if len(self.tables) > _MAX_DECODERS:
                    self.close()
        if touched.has_unknown_table:
            changes.append(Change(table="", change=UNKNOWN, key=None, before=None, after=None))
        # This comes last, because `before` reads these pages.
        self.pages.keep(written)
        self.schema = new
        return changes

    def _begin_transaction(self, written: Mapping[int, bytes], after: Read) -> TouchedRows:
        """Return an empty collection for the rows of a transaction, with the schemas before and after it."""
        before = self.pages.read
        # SQLite counts the version in the first page up whenever the schema changes.
        if SCHEMA_ROOT_PAGE not in written or version(written[SCHEMA_ROOT_PAGE]) == version(before(SCHEMA_ROOT_PAGE)):
            return TouchedRows(self.schema, self.schema, written)
        new = self.read_schema(after)
        if self.is_complete or before(SCHEMA_ROOT_PAGE) is not None:
            return TouchedRows(self.schema, new, written)
        # The first page appears in the log for the first time. The schema is not new, only unknown so far.
        self.trees.add(new.roots, before)
        touched = TouchedRows(new, new, written)
        touched.has_unknown_table = True
        return touched

    def _collect_rows(self, touched: TouchedRows, written: Mapping[int, bytes], after: Read) -> None:
        """Add the rows of all pages that a transaction concerns to `touched`, and update `trees`.

        Pages are `reassigned` if their root now belongs to another table. `with_rows` has the roots of the tables whose
        rows are shown. It lacks the `staged` ones, which a large restore is filling under temporary names.
        """
        before = self.pages.read
        reassigned = self._pages_under(touched.exchanged())
        # The former owner of each page must be noted before the trees change.
        old_roots = {number: self.trees.root_of(number) for number in [*written, *reassigned]}
        removed = self.trees.change(written, touched.old.roots, touched.new.roots, before)
        new_roots = {number: self.trees.root_of(number) for number in written}
        # These are in no tree: overflow pages, and free ones.
        loose = {number: written[number] for number, root in new_roots.items() if not root}
        in_tables = [number for number, root in new_roots.items() if root in touched.new.with_rows]

        # As a shortcut, compare only the cells whose bytes differ. That is not enough if an overflow page was written,
        # or if the schema has changed, because a row can then keep its bytes and yet change.
        if not loose and touched.old is touched.new:
            touched.differing = {
                number: differing_offsets(before(number), written[number], number)
                for number in in_tables
                if new_roots[number] == old_roots[number]
            }

        for number, root in {**old_roots, **removed}.items():
            if root in touched.old.with_rows:
                touched.add_before(root, before(number), number)

        self._collect_reassigned(touched, set(reassigned).difference(written))

        for number in in_tables:
            touched.add_after(new_roots[number], written[number], number)
            if not (self.is_complete or old_roots[number] or self._is_known_or_new(number)):
                # Both the former tree and the former content of this page are unknown. It may be new in this table, or
                # may have had rows that the log never showed.
                touched.add_before(new_roots[number], page=None, number=number)
        if loose:
            self.overflow_owners.wrote(loose)
            staged = [number for number, root in new_roots.items() if root in touched.new.staged_roots]
            # The rows of staged tables are not shown, so `_find_continued` need not explain their overflow pages.
            for number in _overflow_pages(staged, after):
                loose.pop(number, None)
            self._find_continued(touched, loose, {*written, *reassigned}, after)

    def _collect_reassigned(self, touched: TouchedRows, numbers: Iterable[int]) -> None:
        """Add the rows of pages that have the same content as before, but belong to another table now."""
        for number in numbers:
            if page := self.pages.read(number):
                touched.add_after(self.trees.root_of(number), page, number)
            else:
                touched.has_unknown_table = True

    def _is_known_or_new(self, number: int) -> bool:
        """Whether the content of a page is known, or the database ends before it."""
        first = self.pages.read(SCHEMA_ROOT_PAGE)
        return self.pages.knows(number) or (first is not None and number > page_count(first))

    def _pages_under(self, roots: set[int]) -> list[int]:
        """All pages of the trees with these roots."""
        if not roots:  # the usual case, in which the whole database need not be searched
            return []
        return [number for number in self.trees.pages() if self.trees.root_of(number) in roots]

    def compare(
        self,
        table: SchemaObject,
        old: Iterable[int],
        new: Iterable[int],
        written: Mapping[int, bytes],
        differing: Mapping[int, OffsetPair | None] | None = None,
    ) -> list[Change]:
        """Return the changed rows of one table, which were on the pages `old`, and are on the pages `new`.

        Of the pages in `differing`, only those cells count. Unlike `take`, this leaves `pages` and `trees` as they are.
        """
        before, after = self.pages.read, self.pages.after(written)
        touched = TouchedRows(self.schema, self.schema, written)
        touched.differing = differing or {}
        for number in old:
            touched.add_before(table.root, before(number), number)
        for number in new:
            touched.add_after(table.root, after(number) or b"", number)
        touched.note_continued(written, after)
        return self._changes_of(table.name, touched, before, after)

    def _find_continued(
        self, touched: TouchedRows, loose: Mapping[int, bytes], seen: Container[int], after: Read
    ) -> None:
        """Find the rows of which only overflow pages were written.

        `loose` are the written pages that are in no tree. `seen` are the pages whose old rows `touched` has already.
        Any other leaf has the same content and the same table as before, so it also supplies the old rows.
        """
        # Most loose pages continue rows of written leaves, or are free. Only the rest need a search of the database.
        unexplained = touched.note_continued(loose, after)
        if unexplained:
            for number in free_pages(after):  # the list may be long, and mostly changes at its beginning
                unexplained.discard(number)
                if not unexplained:
                    return
            first_page = after(SCHEMA_ROOT_PAGE)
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
                    touched.continued.add((name, _cell_key(cell)))

    def _changes_of(self, name: str, touched: TouchedRows, before: Read, after: Read) -> list[Change]:
        """Return the changed rows of a table, or one UNREADABLE change if SQLite cannot decode them."""
        try:
            if name in touched.swapped:
                touched.add_swapped(name, self.table, before, after)
            return list(self._compare_table(name, touched, before, after))
        except UnreadableRows as error:
            return [Change(name, UNREADABLE, None, None, None, why=f"{error.message}. {error.advice}".strip())]

    def _compare_table(self, name: str, touched: TouchedRows, before: Read, after: Read) -> Iterator[Change]:
        """Yield the changed rows of a table. Raises UnreadableRows."""
        old, new = touched.before.get(name), touched.after.get(name)
        unchanged = touched.unchanged(name)  # these need not be decoded
        old_rows, has_all_before = self._decode_rows(old, unchanged, before)
        new_rows, has_all_after = self._decode_rows(new, unchanged, after)
        has_all_before = has_all_before and name not in touched.unknown
        has_all_after = has_all_after and name not in touched.unknown_after
        for identity in _in_key_order({**old_rows, **new_rows}):
            raise_if_interrupted()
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
            yield Change(name, UNKNOWN, key=None, before=None, after=None)

    def table(self, name: str, sql: str) -> TableDecoder:
        """The decoder for a table with this CREATE statement."""
        if sql not in self.tables:
            self.tables[sql] = TableDecoder(name, sql, *self._format)
        return self.tables[sql]

    def _decode_rows(
        self, side: Side | None, unchanged: set[int | bytes], read: Read
    ) -> tuple[dict[Key, _DecodedRow], bool]:
        """Decode the rows of a table, except the unchanged ones.

        Returns the rows by key, or by rowid if the key has a NULL. Also returns whether all rows were decoded: a row is
        left out if one of its overflow pages is unknown.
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


def _overflow_pages(numbers: Iterable[int], read: Read) -> Iterator[int]:
    """The pages on which the rows of these pages continue."""
    for number in numbers:
        for cell in cells(read(number) or b"", number):
            yield from chain(cell, read)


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


@dataclass
class Side:
    """The rows of a table on the pages before or after a transaction, by rowid.

    In a table WITHOUT ROWID, the encoded row itself is the key.
    """

    definition: SchemaObject
    cells: dict[int | bytes, Cell] = field(default_factory=dict)


class TouchedRows:
    """The rows on the pages that a transaction has written or freed, by table, and not yet decoded.

    An UPDATE of one row writes a whole page, which may hold a hundred. To decode them all would be slow. So the encoded
    rows (*cells*) of both sides are first collected here, and only those that are not `unchanged` are decoded:

        before   rowid 6: bytes A    rowid 7: bytes B
        after    rowid 6: bytes A    rowid 7: bytes C     only row 7 is decoded

    If an overflow page on which a row *continues* was written, the row may have changed although its cell has the same
    bytes. A table is *swapped* if a large restore has put another table in its place. A renamed table has its new name.

    `written` has the numbers of the pages that the transaction has written.
    """

    def __init__(self, old: Schema, new: Schema, written: Container[int]) -> None:
        self.old = old  # the schema before the transaction
        self.new = new  # the schema after it; the same object unless it has changed
        self.renamed = old.renamed(new, written) if old is not new else {}
        self.swapped = old.swapped(new, written) if old is not new else {}  # their rows are not collected by page
        self.before: dict[str, Side] = {}
        self.after: dict[str, Side] = {}
        self.continued: set[tuple[str, int | bytes]] = set()  # rows that continue on a written overflow page
        self.unknown: set[str] = set()  # tables with pages whose earlier content is unknown
        self.unknown_after: set[str] = set()  # swapped tables with pages whose new content is unknown
        self.has_unknown_table = False  # whether a page belongs to an unknown table
        # By page, the offsets of the cells that may have changed, before and after. On other pages, all cells count.
        self.differing: Mapping[int, OffsetPair | None] = {}

    def exchanged(self) -> set[int]:
        """The roots that belong to another table than before. All their rows count, whether written or not."""
        if self.old is self.new:
            return set()
        pairs = [(table, self.new.by_root.get(table.root)) for table in self.old.all.values() if has_rows(table)]
        return {was.root for was, now in pairs if now and now.name != self.renamed.get(was.name, was.name)}

    def add_before(self, root: int, page: bytes | None, number: int) -> None:
        """Add the rows that a page of the tree with this root had before. `page` is None if that is unknown."""
        definition = self.old.with_rows.get(root)
        if definition is None or definition.name in self.swapped:
            return
        name = self.renamed.get(definition.name, definition.name)
        if page is None:
            self.unknown.add(name)
        else:
            offsets, _ = self.differing.get(number) or (None, None)
            _add_cells(self.before, name, definition, cells(page, number, offsets))

    def add_after(self, root: int, page: bytes, number: int) -> str:
        """Add the rows that a page has afterwards. Returns the name of its table, or "" if it belongs to none."""
        definition = self.new.with_rows.get(root)
        if definition is None or definition.name in self.swapped:
            return ""
        _, offsets = self.differing.get(number) or (None, None)
        _add_cells(self.after, definition.name, definition, cells(page, number, offsets))
        return definition.name

    def add_swapped(self, name: str, decoder: Callable[[str, str], TableDecoder], before: Read, after: Read) -> None:
        """Add the rows in which a swapped table differs from the one that had its name. Raises UnreadableRows.

        A large restore fills a table under a temporary name. Then one transaction, the *swap*, drops `users`, and
        renames the new table to `users`. If only 3 of a million rows differ, `history` should show those 3. But the
        swap writes none of their pages, so both tables are read whole.

        `decoder` makes the decoder for a table from its name and its SQL. A scan or a schema `is_whole` if none of its
        pages is unknown.
        """
        was, now = self.old.all.get(("table", name)), self.swapped[name]
        old = TableScan(decoder(name, was.sql), was.root, before) if was and has_rows(was) else None
        new = TableScan(decoder(name, now.sql), now.root, after)
        only_old, only_new = _differing_cells(old, new)
        if was and old:
            _add_cells(self.before, name, was, only_old)
            if not old.is_whole:
                self.unknown.add(name)
        elif not self.old.is_whole:
            self.unknown.add(name)
        _add_cells(self.after, name, now, only_new)
        if not new.is_whole:
            self.unknown_after.add(name)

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
        """Note which of the rows continue on these pages. Returns the pages on which no row continues."""
        rest = set(overflow)
        for name, side in self.after.items():
            for key, cell in side.cells.items():
                if rest and cell.overflow and (pages := rest.intersection(chain(cell, after))):
                    self.continued.add((name, key))
                    rest -= pages
        return rest


def _differing_cells(old: TableScan | None, new: TableScan) -> tuple[list[Cell], list[Cell]]:
    """The rows that only the old table has, if there is one, and those that only the new one has.

    The tables are read side by side in the order of their keys, and a row is forgotten as soon as it was seen in both.
    Memory thus grows with the difference, and not with the tables.
    """
    only_old: dict[bytes, Cell] = {}
    only_new: dict[bytes, Cell] = {}
    for old_row, new_row in zip_longest(old or (), new):
        # A row waits in the dict of its own table, until the other table yields an equal row.
        for scan, found, own, other in (old, old_row, only_old, only_new), (new, new_row, only_new, only_old):
            if scan and found:
                cell, row = found
                # Values are compared, not records: a restore fills in the columns that were added after a row was
                # written. Unlike ==, marshal tells 5 from 5.0. Its format 2 is used, because the bytes of later formats
                # also depend on the identity of the objects.
                values = marshal.dumps((cell.rowid, scan.decoder.columns, row), 2)
                if other.pop(values, None) is None:
                    own[values] = cell
    return list(only_old.values()), list(only_new.values())


def _add_cells(sides: dict[str, Side], name: str, definition: SchemaObject, rows: Iterable[Cell]) -> None:
    raise_if_interrupted()
    side = sides.setdefault(name, Side(definition))
    for cell in rows:
        side.cells[_cell_key(cell)] = cell


def _cell_key(cell: Cell) -> int | bytes:
    """Return what tells a cell from the others in its tree, without decoding it."""
    return cell.data if cell.rowid is None else cell.rowid
