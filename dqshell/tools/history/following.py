"""Follow one table or one row through many entries, and read only those that write one of its pages.

This makes `history --table` and `--key` fast. No row changes unless its transaction writes a page that leads to it or
holds a part of it, or changes the schema. And the log lists the page numbers of each entry apart from the pages.

If row 7 is on leaf page 31 below the root page 2, then only pages 2 and 31 are *watched*. An entry that writes pages 5
and 40 is skipped unread. After one that writes page 2, the row is looked up again, because it may have moved.
"""

import re
from collections.abc import Iterable
from contextlib import suppress

from ...node_data.replay.btree import Cell, cells, chain, child_with, differing_offsets, is_inner
from ...node_data.replay.moment import Moment
from ...node_data.replay.page_schema import SCHEMA_ROOT_PAGE, Schema, UnreadableRows, has_rows, version
from ...node_data.replay.timed_log import LogEvent
from ...sqltext.quoting import fold
from ...sqltext.schema import SchemaObject
from .changes import Change, RowChanges
from .trees import Trees

_MAX_TREE_DEPTH = 64  # pages from a root to a leaf; a damaged tree may have no end


class TableTracker:
    """Finds the changes of the table `name`, or of its row with this `key`. Other changes may be among them.

    It begins with the state in `rows`, all of whose pages must be known.

    `rows` holds the pages and the schema as of the last transaction, and decodes rows (see changes.py). `moment` reads
    the pages that a transaction has written from the log.
    """

    def __init__(self, moment: Moment, rows: RowChanges, name: str, key: str | None) -> None:
        self._moment = moment
        self._rows = rows
        self._pages = rows.pages
        self._name = fold(name)
        self._key = key
        self._choose_target()

    @property
    def schema(self) -> Schema:
        return self._rows.schema

    def close(self) -> None:
        self._rows.close()

    def _choose_target(self) -> None:
        """Decide which pages to watch: those of one row, those of the table, or none if there is no such table."""
        self._version = int.from_bytes(version(self._pages.read(SCHEMA_ROOT_PAGE)) or b"", "big")
        self._target: _WatchedTable | _WatchedRow | None = None
        table = next(filter(has_rows, self._definitions_in(self.schema)), None)
        if table is None:
            return
        # A single row can be looked up only by its rowid. For any other key, the whole table is watched.
        if self._key is not None and re.fullmatch("-?[0-9]{1,19}", self._key):
            with suppress(UnreadableRows):
                decoder = self._rows.table(table.name, table.sql)
                if decoder.is_rowid or not decoder.keys:  # the primary key is the rowid, or there is none
                    self._target = _WatchedRow(self._rows, table, int(self._key))
                    return
        self._target = _WatchedTable(self._rows, table)

    def _definitions_in(self, schema: Schema) -> list[SchemaObject]:
        """Return the definitions of the followed table, and of its indexes and triggers."""
        return [definition for definition in schema.all.values() if fold(definition.table) == self._name]

    def take(self, event: LogEvent) -> list[Change]:
        """Return the changes of the next transaction. Its pages are read only if they may matter.

        `event.version` is the version of the schema, or None if the transaction has not written the page that has it.
        A table is *swapped* if a large restore has put another one in its place (see node_data/replay/page_schema.py).
        """
        assert event.frames
        if event.version not in (None, self._version):  # the transaction has changed the schema
            written = self._moment.new_pages(event)
            schema = self._rows.read_schema(self._pages.after(written))
            is_swapped = self._name in map(fold, self.schema.swapped(schema, written))
            if is_swapped or self._definitions_in(schema) != self._definitions_in(self.schema):
                # Our table was redefined. The old RowChanges has missed the skipped entries, so it is replaced.
                self._rows.close()
                self._rows = RowChanges(self._pages)
                changes = self._rows.take(written)
                self._choose_target()
                return changes
            self._rows.schema = schema
            self._version = event.version or 0
        if self._target is None or self._target.watched.keys().isdisjoint(event.frames.numbers):
            self._pages.defer(event, self._moment.new_page)  # a page is fetched from the log only if it is read
            return []
        return self._target.take(self._moment.new_pages(event))


class _WatchedTable:
    """Watches all pages of a table, including the overflow pages of its rows."""

    def __init__(self, rows: RowChanges, table: SchemaObject) -> None:
        self._rows = rows
        self._table = table
        self._trees = Trees()
        self._trees.add([table.root], rows.pages.read)
        self.watched: dict[int, int] = {}  # for each page, the page of the tree that has its rows
        self._chains: dict[int, list[int]] = {}  # for each page of the tree, the overflow pages of its rows
        for number in self._trees.pages():
            self._watch(number)

    def _watch(self, number: int, offsets: Iterable[int] | None = None) -> None:
        """Watch a page of the tree. Also watch the overflow pages of its cells, or only of those at `offsets`."""
        read = self._rows.pages.read
        page_cells = cells(read(number) or b"", number, offsets)
        self._chains[number] = [overflow for cell in page_cells if cell.overflow for overflow in chain(cell, read)]
        self.watched.update(dict.fromkeys([number, *self._chains[number]], number))

    def take(self, written: dict[int, bytes]) -> list[Change]:
        """Return the changes that these written pages make to the table, and update which pages are watched.

        `old_pages` are the pages of the tree that the transaction has touched or removed, and `new_pages` the touched
        pages that are in the tree afterwards. Their rows are compared. For a page without overflow pages, `differing`
        narrows that to the cells whose bytes differ: it has their offsets in the old page, and in the new one.
        """
        pages = self._rows.pages
        roots = {self._table.root}
        old_pages = {self.watched[number] for number in written if number in self.watched}
        old_pages.update(self._trees.change(written, roots, roots, pages.read))
        new_pages = [number for number in {*old_pages, *written} if self._trees.root_of(number)]
        # On a page without overflow pages, a row that keeps its bytes has not changed.
        differing = {
            number: differing_offsets(pages.read(number), written[number], number)
            for number in new_pages
            if number in written and self._chains.get(number) == []
        }
        changes = self._rows.compare(self._table, old_pages, new_pages, written, differing)
        pages.keep(written)
        for number in old_pages:
            for gone in [number, *self._chains.pop(number, ())]:
                self.watched.pop(gone, None)
        for number in new_pages:
            _, offsets = differing.get(number) or (None, None)
            self._watch(number, offsets)
        return changes


class _WatchedRow:
    """Watches the pages on the way from the root to one rowid, and the overflow pages of that row."""

    def __init__(self, rows: RowChanges, table: SchemaObject, rowid: int) -> None:
        self._rows = rows
        self._table = table
        self._rowid = rowid
        self._leaf, self._cell, self.watched = self._find({})

    def _find(self, written: dict[int, bytes]) -> tuple[int, Cell | None, dict[int, bool]]:
        """Look the row up as it is after these pages were written.

        Returns its leaf, its cell if it exists, and for each page to watch whether it is an overflow page.
        """
        read = self._rows.pages.after(written)
        number, watched = self._table.root, {}
        for _ in range(_MAX_TREE_DEPTH):
            watched[number] = False
            page = read(number) or b""
            if not is_inner(page, number):
                break
            number = child_with(page, number, self._rowid)
        cell = next((row for row in cells(page, number) if row.rowid == self._rowid), None)
        if cell:
            watched.update(dict.fromkeys(chain(cell, read), True))
        return number, cell, watched

    def take(self, written: dict[int, bytes]) -> list[Change]:
        """Return the changes of the row. It is decoded only if its cell differs, or an overflow page was written."""
        leaf, cell, watched = self._find(written)
        changes = []
        if cell != self._cell or any(watched.get(number) for number in written):
            changes = self._rows.compare(self._table, [self._leaf], [leaf], written)
        self._rows.pages.keep(written)
        self._leaf, self._cell, self.watched = leaf, cell, watched
        # A change with `why` says that the table is unreadable, which concerns this row, too.
        return [change for change in changes if change.rowid == self._rowid or change.why]
