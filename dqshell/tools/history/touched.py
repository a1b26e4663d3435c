"""Collect the rows on the pages that a transaction has written or freed, before and after it, without decoding them.

An UPDATE of one row writes a whole page, which may hold a hundred. To decode them all would be slow. So changes.py
first collects the encoded rows (*cells*) of both sides here, and then decodes only those that are not `unchanged`:

    before   rowid 6: bytes A    rowid 7: bytes B
    after    rowid 6: bytes A    rowid 7: bytes C     only row 7 is decoded

A long row *continues* on overflow pages. If one of those was written, the row may have changed although its cell has
the same bytes. A table is known by its *root* page. It is *swapped* if a large restore has put another table in its
place. A page can be *unknown* because the oldest part of a log has no snapshot before it.
"""

from __future__ import annotations

import marshal
from collections.abc import Callable, Container, Iterable, Mapping
from dataclasses import dataclass, field
from itertools import zip_longest

from ...sqltext.schema import SchemaObject
from ...system.interrupts import raise_if_interrupted
from .btree import Cell, OffsetPair, Read, cells, chain
from .schema import Schema, TableDecoder, TableScan, has_rows


@dataclass
class Side:
    """The rows of a table on the pages before or after a transaction, by rowid.

    In a table WITHOUT ROWID, the encoded row itself is the key.
    """

    definition: SchemaObject
    cells: dict[int | bytes, Cell] = field(default_factory=dict)


class TouchedRows:
    """The rows on the pages that a transaction concerns, by table. A renamed table has its new name.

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
        side.cells[cell_key(cell)] = cell


def cell_key(cell: Cell) -> int | bytes:
    """Return what tells a cell from the others in its tree, without decoding it."""
    return cell.data if cell.rowid is None else cell.rowid
