"""Find the rows in which a table differs from the one that a large restore has put in its place.

A large restore fills a table under a temporary name. Then one transaction, the *swap*, drops `users`, and renames the
new table to `users`. If only 3 of a million rows differ, `history` should show those 3. But the swap writes none of
their pages, so touched.py cannot find them as it does for other transactions.

So both tables are read whole, side by side in the order of their keys, and a row is forgotten as soon as it was seen in
both. Memory thus grows with the difference, and not with the tables.
"""

from __future__ import annotations

import marshal
from collections.abc import Iterator
from itertools import zip_longest

from .btree import Cell, Read, cells, chain, children
from .schema import TableDecoder


class TableScan:
    """Yields each row of the table with this root: bytes that only an equal row has, and its cell.

    Afterwards, `is_whole` says whether all of its pages were known. Raises UnreadableRows.
    """

    def __init__(self, decoder: TableDecoder, root: int, read: Read) -> None:
        self.is_whole = True
        self._decoder = decoder
        self._root = root
        self._read = read

    def __iter__(self) -> Iterator[tuple[bytes, Cell]]:
        # Values are compared, not records: a restore fills in the columns that were added after a row was written.
        for known in self._cells_by_page():
            for cell, row in zip(known, self._decoder.decode(known, self._read), strict=True):
                # Unlike ==, marshal tells 5 from 5.0. Its format 2 is used, because the bytes of later formats also
                # depend on the identity of the objects.
                yield marshal.dumps((cell.rowid, self._decoder.columns, row), 2), cell

    def _cells_by_page(self) -> Iterator[list[Cell]]:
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
            yield known


def differing_cells(old: TableScan | None, new: TableScan) -> tuple[list[Cell], list[Cell]]:
    """The rows that only the old table has, if there is one, and those that only the new one has."""
    only_old: dict[bytes, Cell] = {}
    only_new: dict[bytes, Cell] = {}
    for old_row, new_row in zip_longest(old or (), new):
        # A row waits in the dict of its own table, until the other table yields an equal row.
        for row, own, other in (old_row, only_old, only_new), (new_row, only_new, only_old):
            if row is not None:
                values, cell = row
                if other.pop(values, None) is None:
                    own[values] = cell
    return list(only_old.values()), list(only_new.values())
