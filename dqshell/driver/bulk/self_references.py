"""Insert a batch into a table that refers to itself, although a row may come before the one that it refers to.

A file may list the employee (id 1, boss 2) before that boss (id 2), and inserting the child before its parent violates
the foreign key. So if the order of the file fails, `Bulk` (insert.py) uses this module to insert the parents first.
Rows that refer to each other in a cycle go into one statement, because SQLite checks foreign keys at its end.

PRAGMA defer_foreign_keys would be simpler. But while one parent is missing, SQLite searches for the children of each
new row. Without an index, one orphan then makes a batch hold the write lock for minutes, and its COMMIT names no row.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from ...system.ordering import sort_topologically
from ..sessions.session import Session
from .batch import DEFAULT, MAX_CAREFUL_BATCH_ROWS, BadRow, Batch, InsertStatement, Row
from .pack import Pack

# Limits of the statement for a cycle.
_MAX_CYCLE_ROWS = 2000
_MAX_CYCLE_VALUES = 16_000


class SelfReference(NamedTuple):
    """A foreign key, as positions of columns: a row's values in `child` equal its parent row's values in `parent`."""

    child: Sequence[int]
    parent: Sequence[int]


class ParentsFirstBatch(Batch):
    """A batch that inserts parents first if the order of the file fails. A row is known by its index in the batch.

    The rows come in `packs`, each of which has the rows for one INSERT. `_positions` has, for each row, the number of
    its pack and its place in that pack.

    A row is "bad" if the server rejects it. With `careful`, a Batch searches for the bad rows, and records them in
    `bad`. Without `careful`, the first bad row raises BadRow. Reordered rows are an exception: they are searched even
    without `careful`, and BadRow is then raised only after MAX_CAREFUL_BATCH_ROWS bad rows. `stops` means that the load
    ends at the first bad row.

    These attributes are those of Batch:

    check       Bulk sets it when a deferred foreign key has failed the COMMIT, to test each statement for orphans
    fell_short  tells Bulk that the load has stopped without the good rows before the bad one
    """

    def __init__(
        self,
        session: Session,
        insert: InsertStatement,
        packs: Sequence[Pack],
        stops: bool,
        references: Sequence[SelfReference],
    ) -> None:
        super().__init__(session, insert, packs, stops)
        self._references = references
        self._positions = [(number, place) for number, pack in enumerate(packs) for place in range(pack.count)]

    def insert(self, careful: bool) -> None:
        self.fell_short = False
        if self.check:  # this is the second attempt: the order of the file has failed at the COMMIT
            self._insert_reordered(careful)
            return
        try:
            with self._session.atomic(write=True):
                super().insert(careful=False)
        except BadRow:
            if not self._session.transaction.is_open:  # the error has ended it, so no other order can be tried
                raise
            if any(parent > row for row, parents in enumerate(self._parents) for parent in parents):
                self._insert_reordered(careful)
            elif careful:  # no row comes before its parent, so another order would not help
                super().insert(careful)
            else:
                raise

    def _insert_reordered(self, careful: bool) -> None:
        """Insert all rows, parents first. If a bad row stops the load, insert only the rows before it in the file.

        Those earlier rows can fail, too, as when one of them refers to a later row. Then no row is inserted, and
        `fell_short` is set.
        """
        if self._insert_first(len(self._positions), careful):
            return
        # The load stops at a bad row, and all rows were rolled back. It can be resumed only if the table has exactly
        # the rows up to some line of the file. So insert the rows that come before the first bad one.
        bad = self.bad
        self.fell_short = not self._insert_first(self._positions.index(min(bad)), careful)
        self.bad = bad

    def _insert_first(self, count: int, careful: bool) -> bool:
        """Insert the first `count` rows of the batch, with parents before their children. Raises BadRow.

        If a bad row stops the load, all of these rows are rolled back, and False is returned.
        """
        self.sent = self.inserted = 0
        self.bad = {}
        parents = [[parent for parent in of_row if parent < count] for of_row in self._parents[:count]]
        with self._session.atomic(write=True) as block:
            for rows in _statements(parents, self._insert):
                self._insert.is_bad = False  # if set, Batch would try the rows one by one, and split a cycle
                part = Batch(self._session, self._insert, [self._pack_of(rows)], self._stops)
                part.check = self.check
                part.insert(careful=True)
                self.sent += part.sent
                self.inserted += part.inserted
                self.bad.update((self._positions[rows[place]], error) for (_, place), error in part.bad.items())
                if self.bad and self._stops:
                    block.discard()
                    self.sent = self.inserted = 0
                    return False
                if len(self.bad) > MAX_CAREFUL_BATCH_ROWS and not careful:  # other writers have waited long enough
                    raise BadRow(self.bad[min(self.bad)])
        return True

    def _pack_of(self, rows: Sequence[int]) -> Pack:
        positions = [self._positions[row] for row in rows]
        return Pack.together([self._packs[number].part(place, 1) for number, place in positions])

    @cached_property
    def _parents(self) -> list[list[int]]:
        """For each row, the indexes of the rows of this batch that it refers to."""
        rows = [self._packs[number].row(place) for number, place in self._positions]
        parents: list[list[int]] = [[] for _ in rows]
        for reference in self._references:
            first_with: dict[tuple[str, ...], int] = {}
            for index, row in enumerate(rows):
                for key in _keys(row, reference.parent):
                    first_with.setdefault(key, index)
            for index, row in enumerate(rows):
                found = [first_with[key] for key in _keys(row, reference.child) if key in first_with]
                parents[index] += found[:1]
        return parents


def _keys(row: Row, places: Sequence[int]) -> list[tuple[str, ...]]:
    """The keys by which a row finds its parent: these values as texts, and again in lower case, in case of NOCASE.

    A wrong match does no harm to the data, because the keys decide only the order of the rows.
    """
    values = [row[place] for place in places]
    if None in values or DEFAULT in values:
        return []
    key = tuple(str(value).strip().removesuffix(".0") for value in values)  # 7, '7' and 7.0 are the same id
    return [key, ("in any case", *map(str.lower, key))]


def _statements(parents: Sequence[Sequence[int]], insert: InsertStatement) -> Iterator[list[int]]:
    """The rows for each statement. A cycle gets one of its own, so that the search for a bad row does not split it."""
    largest_cycle = min(_MAX_CYCLE_ROWS, _MAX_CYCLE_VALUES // insert.width)
    singles: list[int] = []
    for group in _groups(parents, largest_cycle):
        if singles and (len(group) > 1 or len(singles) == insert.most):
            yield singles
            singles = []
        if len(group) > 1:
            yield group
        else:
            singles += group
    if singles:
        yield singles


def _groups(parents: Sequence[Sequence[int]], largest: int) -> Iterator[list[int]]:
    """Split the rows into the smallest groups that need no parent from a later group.

    Only a cycle makes a group of several rows. It is cut off at `largest` rows.

    A row's rank is its position in the order that has parents first. `needed` is the highest rank of any parent of the
    rows so far, so a group can end as soon as it has reached that rank.
    """
    order, _ = sort_topologically(dict(enumerate(parents)))
    ranks = {row: rank for rank, row in enumerate(order)}
    begin = needed = 0
    for rank, row in enumerate(order):
        needed = max([needed, *(ranks[parent] for parent in parents[row])])
        if rank >= needed or rank + 1 - begin == largest:
            yield order[begin : rank + 1]
            begin = rank + 1
