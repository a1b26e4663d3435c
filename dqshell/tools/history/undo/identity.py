"""Tell from the log whether a key still means the same row, so that an undo does not change the wrong one.

SQLite reuses ids. Here, an undo of entry 10 must not give Ann's old role to Eve:

    entry 10   UPDATE users SET role = 'guest' WHERE id = 7     -- Ann
    entry 11   DELETE FROM users WHERE id = 7
    entry 12   INSERT INTO users(name) VALUES ('eve')           -- gets the id 7

A key means the same row if no entry in between has deleted the row, changed its key, or replaced its table. Otherwise
there is a *break*. A deletion that an earlier undo has reversed does not count (see later.py). If entry 12 had
inserted a row with exactly Ann's values, the break would be *uncertain*: the log cannot tell whether that row is Ann.

The log has only the result of each transaction. If 11 and 12 were one transaction, it would look like an UPDATE of
row 7. So for a row that others refer to, an update is an uncertain break, too, unless one of these holds:

    the key is no number, or has AUTOINCREMENT       SQLite does not reuse such a key by itself
    a natural key, such as the name, is unchanged    it identifies the row as well as the id does (see `natural_keys`)
    it has no natural key, and a greater id stayed   SQLite reuses only the greatest ids
    a row of an unchanged table refers to it         that foreign key would not have allowed the deletion

A break is returned as a `Check` without a condition. checks.py puts it into the undo script.

These four conditions only suggest an update, so a replacement that meets one of them goes unnoticed. The last one does
not count if the entry is recognized as an undo. A row that is itself being undone also counts as the same if it has all
the values that the undo expects, and the same parents.
"""

from collections.abc import Iterable, Sequence

from ....render.literals import identifier
from ....wire.values import Value
from ..changes import Change, Fields
from ..entry_times import time_of
from .current_schema import CurrentDatabase, CurrentTable, Reference
from .findings import Check
from .later import LaterEntries, LaterTable
from .net_changes import UndoneRow
from .terms import key_of, loosely, values_of, without


class RowIdentity:
    """Follows rows through the entries that are not undone. Methods raise Error.

    `since` and `until` are numbers of entries, and only the entries strictly between them count. `end` is the number
    after the log's last entry. A `Change` has no `before` if it inserts a row, and no `after` if it deletes one.
    """

    def __init__(self, later: LaterEntries, current: CurrentDatabase) -> None:
        self._later = later
        self._current = current
        self.end = later.last + 1

    def row_break(self, table: CurrentTable, row: UndoneRow, since: int, until: int) -> Check | None:
        """Return why the key may not have meant the same row throughout, or None. Updates do not count.

        `later` has what the entries that are not undone did to the table, and `steps` are their changes of this key.
        The first of these reasons that applies is returned:

        - A step has deleted the row, or inserted one with its key. This is skipped if the row has come back with all
          its values; `returns` then has the entries that may have put it back.
        - An entry gave the table's name to another table (`later.new`).
        - The row is known only by its rowid, and an entry has moved rowids, as VACUUM does (`later.renumbered`).
        - There are `returns`. This break is uncertain.
        - An entry may have changed more than the log tells (`later.unknown`). This break is uncertain, too. It does not
          apply under AUTOINCREMENT, because SQLite then gives the id to no other row.
        """
        later = self._later.table(table.name)
        steps = later.of(row, since, until)
        returns = _seeming_returns(later, steps)
        for entry, change in () if returns else steps:
            if change.after is None:
                return Check(f"entry {entry} deleted the row or changed its key")
            if change.before is None:
                return Check(f"entry {entry} inserted another row with the same key")
        if entry := _first_between(sorted(set(later.new) - set(returns)), since, until):
            return Check(f"entry {entry} replaced the row's table")
        if table.rowid in key_of(table, row):
            renumbering = [entry for entry, rowid in later.renumbered.items() if rowid <= (row.rowid or 0)]
            if entry := _first_between(renumbering, since, until):
                return Check(f"entry {entry} gave other rowids to the rows of the table")
        if returns:
            why = (
                f"the log cannot tell whether entry {returns[-1]} put the deleted row back, or inserted a new row "
                "with the same values"
            )
            return Check(why, is_uncertain=True)
        if not table.has_autoincrement and (entry := _first_between(later.unknown, since, until)):
            return Check(f"the log cannot tell what entry {entry} did to the row", is_uncertain=True)
        return None

    def is_gone(self, row: UndoneRow) -> bool:
        """Whether a later entry has deleted this row, after the last undone transaction that changed it."""
        steps = self._later.table(row.table).of(row, row.last_entry, self.end)
        return any(change.after is None for _, change in steps)

    def parent_break(self, reference: Reference, parent: UndoneRow, since: int, until: int) -> Check | None:
        """Return why a foreign key may not have referred to this parent row throughout, or None.

        Beyond the reasons of `row_break`, there are three. A change of the referenced columns is a certain break. If
        that change was reversed later, the break is uncertain. An update that may hide a reused id is uncertain, too. A
        certain break is returned in preference to an uncertain one.
        """
        table = self._current.table(reference.parent)
        assert table
        found = self.row_break(table, parent, since, until)
        if found and not found.is_uncertain:
            return found

        def moves(change: Change) -> bool:
            return values_of(change.before, reference.to) != values_of(change.after, reference.to)

        later, columns = self._later.table(table.name), ", ".join(reference.to)
        steps = later.of(parent, since, until)
        if lasting := later.lasting(steps, moves):  # the changes that no later one has reversed
            return Check(f"entry {lasting[-1][0]} changed the row's key ({columns})")
        if found:
            return found
        if entry := self.last_change(parent, reference.to, since, until):
            why = (
                f"the log cannot tell whether entry {entry} gave the key ({columns}) back to the original row, or to "
                "another row"
            )
            return Check(why, is_uncertain=True)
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

    def may_replace(self, table: CurrentTable, update: Change) -> bool:
        """Whether what looks like an update may have been a DELETE, and an INSERT that reused the id.

        That needs a table without AUTOINCREMENT, and values that allow it (`may_be_another`). Update times such as
        updated_at are left out of the comparison. Then, for a row with natural keys, the answer is yes, because all of
        them have changed. For a row without any, the answer is yes unless a row with a greater id has been there all
        the time.
        """
        before = without(update.before, self._later.trigger_columns[table.name].update_times)
        if table.has_autoincrement or not may_be_another(table, before, update.after):
            return False
        return bool(natural_keys(table, before)) or not self._is_below_another(table, before[table.keys[0]])

    def _is_below_another(self, table: CurrentTable, id: Value) -> bool:
        """Whether a row with a greater id has been there all the time, so that SQLite cannot have reused `id`.

        That is a present row which neither an undone nor a later entry has changed. Only the next 10 ids are tried.
        """
        column = identifier(table.keys[0])
        sql = f"SELECT {column} FROM {identifier(table.name)} WHERE {column} > ? ORDER BY 1 LIMIT 10"
        changed = self._later.table(table.name).rows
        return any(
            not self._later.is_undone(table.name, key) and (table.name, key) not in changed
            for [key] in self._current.rows(sql, id)
        )

    def has_untouched_child(self, table: CurrentTable, entry: int, update: Change) -> bool:
        """Whether a row that this entry has not changed refers to the updated row, which rules out its deletion.

        `untouched` has the values of each foreign key at that entry, for the tables that the entry has not written to.
        `loosely` makes values equal that SQLite may find equal, such as 5 and '5'.
        """
        return any(
            reference.parent == table.name and loosely(key) in keys
            for reference, keys in self._later.untouched(entry).items()
            if (key := values_of(update.before, reference.to))
        )


def _seeming_returns(later: LaterTable, steps: Sequence[tuple[int, Change]]) -> list[int]:
    """The entries that may have put a deleted row back: those among `steps` that insert a row with its key.

    The list is empty unless the row existed at first, and has come back with all its values in the end. `later.lasting`
    returns the insertions and deletions that no later step has reversed.
    """
    if steps and steps[0][1].before and not later.lasting(steps, _comes_or_goes):  # a step is (entry, change)
        return [entry for entry, change in steps if change.before is None]
    return []


def _comes_or_goes(change: Change) -> bool:
    return change.before is None or change.after is None


def _first_between(entries: Iterable[int], since: int, until: int) -> int:
    return next((entry for entry in entries if since < entry < until), 0)


def possible_id_reuse(entry: int) -> Check:
    why = f"the log cannot tell whether entry {entry} updated the row, or replaced it by another row with the same id"
    return Check(why, is_uncertain=True)


def may_be_another(table: CurrentTable, before: Fields | None, after: Fields | None) -> bool:
    """Whether two versions with the same key may be two rows, to judge by their values alone.

    They may if the key is a single integer, some value has changed, and none of the natural keys has stayed the same.
    """
    if not before or not after or len(table.keys) != 1 or not isinstance(before.get(table.keys[0]), int):
        return False
    # A column that one of them lacks was added, dropped or renamed.
    changed = {name for name, value in before.items() if after.get(name, value) != value}
    return bool(changed) and all(changed & names for names in natural_keys(table, before))


def natural_keys(table: CurrentTable, row: Fields) -> list[set[str]]:
    """Return the sets of columns that identify a row apart from its id, such as [{"name"}, {"email"}].

    These are its unique indexes in which it has no NULL. Without any, all its texts and blobs together serve as one
    natural key, except those that are times.
    """
    uniques = [set(unique) for unique in table.uniques if tuple(unique) != table.keys and values_of(row, unique)]
    texts = {name for name, value in row.items() if isinstance(value, (str, bytes)) and not time_of(value)}
    if uniques or not texts:
        return uniques
    return [texts]
