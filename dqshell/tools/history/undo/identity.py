"""Tell from the log whether a key still means the same row.

It does if the row has lived without a break: no entry has deleted it, changed its key, or replaced its table. A row
that comes afterwards is another one, unless an undo has put it back (see later.py). If it only has all the same values,
that leaves a doubt.

The log has only the result of each transaction. If one deletes a row and SQLite gives the id to a new one, that looks
like an update. So an update leaves a doubt, unless one of these holds:

    the key is no number, or has AUTOINCREMENT     SQLite does not give it out by itself
    the row keeps its marks (see `natural_keys`)       they name the row as a key does
    it has no marks, and a greater id lives on     SQLite reuses only the greatest ids
    an untouched table refers to the row           its foreign key would not have let the row go
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ....driver import Value
from ....render.literals import identifier
from ..changes import Change, Fields
from ..clock import time_of
from .current_schema import CurrentDatabase, CurrentTable, Reference
from .later import LaterChildren, LaterEntries, LaterTable
from .rows import UndoneRow
from .terms import key_of, loosely, values_of, without


class IdentityBreak(NamedTuple):
    """Why a key may not mean the same row any more."""

    why: str
    is_uncertain: bool = False  # whether the log cannot tell


class RowIdentity:
    """Follows rows through the entries that are not taken back. Methods raise Error."""

    def __init__(self, later: LaterEntries, current: CurrentDatabase) -> None:
        self._later = later
        self._current = current
        self.end = later.last + 1

    def row_break(self, table: CurrentTable, row: UndoneRow, since: int, until: int) -> IdentityBreak | None:
        """Tell whether the row has lived from one entry to another. Its values do not count."""
        later = self._later.table(table.name)
        steps = later.of(row, since, until)
        returns = _seeming_returns(later, steps)
        for entry, change in () if returns else steps:
            if change.after is None:
                return IdentityBreak(f"entry {entry} deleted it or changed its key")
            if change.before is None:
                return IdentityBreak(f"it is another row with the same key, inserted by entry {entry}")
        if entry := _first_between(sorted(set(later.new) - set(returns)), since, until):
            return IdentityBreak(f"entry {entry} replaced its table")
        if table.rowid in key_of(table, row):
            renumbering = [entry for entry, rowid in later.renumbered.items() if rowid <= (row.rowid or 0)]
            if entry := _first_between(renumbering, since, until):
                return IdentityBreak(f"entry {entry} gave other rowids to the rows of its table")
        if returns:
            why = f"the log cannot tell whether entry {returns[-1]} put it back, or added another with the same values"
            return IdentityBreak(why, is_uncertain=True)
        if not table.has_autoincrement and (entry := _first_between(later.unknown, since, until)):
            return IdentityBreak(f"the log cannot tell what entry {entry} did to it", is_uncertain=True)
        return None

    def is_gone(self, row: UndoneRow) -> bool:
        """Whether a later entry has deleted the row that the transactions have left."""
        steps = self._later.table(row.table).of(row, row.changes[-1][0], self.end)
        return any(change.after is None for _, change in steps)

    def parent_break(self, reference: Reference, parent: UndoneRow, since: int, until: int) -> IdentityBreak | None:
        """Tell whether a foreign key has meant this row from one entry to another."""
        table = self._current.table(reference.parent)
        assert table
        found = self.row_break(table, parent, since, until)
        if found and not found.is_uncertain:
            return found

        def moves(change: Change) -> bool:
            return values_of(change.before, reference.to) != values_of(change.after, reference.to)

        later, columns = self._later.table(table.name), ", ".join(reference.to)
        steps = later.of(parent, since, until)
        if lasting := later.lasting(steps, moves):
            return IdentityBreak(f"entry {lasting[-1][0]} changed its {columns}")
        if found:
            return found
        if entry := self.last_change(parent, reference.to, since, until):
            why = f"the log cannot tell whether entry {entry} gave the same row its {columns} back"
            return IdentityBreak(why, is_uncertain=True)
        for entry, change in steps:
            if self.may_replace(table, change) and not self.has_untouched_child(table, entry, change):
                return possible_id_reuse(entry)
        return None

    def last_change(self, row: UndoneRow, columns: tuple[str, ...], since: int, until: int) -> int:
        """The last entry between two others that has updated these columns of a row; 0 if none has."""
        for entry, change in reversed(self._later.table(row.table).of(row, since, until)):
            if not _comes_or_goes(change) and values_of(change.before, columns) != values_of(change.after, columns):
                return entry
        return 0

    def children(self, reference: Reference, key: Sequence[Value]) -> LaterChildren:
        return self._later.children(reference, key)

    def may_replace(self, table: CurrentTable, update: Change) -> bool:
        """Whether an update may have been the end of one row and the beginning of another, to judge by its table."""
        before = without(update.before, self._later.timestamps[table.name].moving)
        if table.has_autoincrement or not may_be_another(table, before, update.after):
            return False
        return bool(natural_keys(table, before)) or not self._is_below_another(table, before[table.keys[0]])

    def _is_below_another(self, table: CurrentTable, id: Value) -> bool:
        """Whether a row with a greater id has been there all the time. Only the next few are looked at."""
        column = identifier(table.keys[0])
        sql = f"SELECT {column} FROM {identifier(table.name)} WHERE {column} > ? ORDER BY 1 LIMIT 10"
        changed = self._later.table(table.name).rows
        return any(
            not self._later.is_undone(table.name, key) and (table.name, key) not in changed
            for [key] in self._current.rows(sql, id)
        )

    def has_untouched_child(self, table: CurrentTable, entry: int, update: Change) -> bool:
        """Whether a row that this entry has certainly not touched refers to the updated one."""
        return any(
            reference.parent == table.name and loosely(key) in keys
            for reference, keys in self._later.untouched(entry).items()
            if (key := values_of(update.before, reference.to))
        )


def _seeming_returns(later: LaterTable, steps: Sequence[tuple[int, Change]]) -> list[int]:
    """The entries that have inserted a deleted row's key again, if in the end it came back with all its values."""
    if steps and steps[0][1].before and not later.lasting(steps, _comes_or_goes):
        return [entry for entry, change in steps if change.before is None]
    return []


def _comes_or_goes(change: Change) -> bool:
    return change.before is None or change.after is None


def _first_between(entries: Iterable[int], since: int, until: int) -> int:
    return next((entry for entry in entries if since < entry < until), 0)


def possible_id_reuse(entry: int) -> IdentityBreak:
    why = f"the log cannot tell whether entry {entry} updated it, or gave its id to another row"
    return IdentityBreak(why, is_uncertain=True)


def may_be_another(table: CurrentTable, before: Fields | None, after: Fields | None) -> bool:
    """Whether two versions with the same key may be two rows, to judge by their values alone."""
    if not before or not after or len(table.keys) != 1 or not isinstance(before.get(table.keys[0]), int):
        return False
    # A column that one of them lacks was added, dropped or renamed.
    changed = {name for name, value in before.items() if after.get(name, value) != value}
    return bool(changed) and all(changed & names for names in natural_keys(table, before))


def natural_keys(table: CurrentTable, row: Fields) -> list[set[str]]:
    """The sets of columns by which a row is known beside its id: each unique value, or else all texts but times."""
    uniques = [set(unique) for unique in table.uniques if tuple(unique) != table.keys and values_of(row, unique)]
    texts = {name for name, value in row.items() if isinstance(value, (str, bytes)) and not time_of(value)}
    if uniques or not texts:
        return uniques
    return [texts]
