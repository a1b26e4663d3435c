"""Tell whether a key that an old row refers to still means the same row.

SQLite gives the id of a deleted row to the next new one. A foreign key is content with that other row, so the later
entries of the log must tell. A row is the same unless it was deleted; it is so again if it comes back unchanged. One
transaction that deletes a row and reuses its id looks like an update. So a row whose name changes counts as another,
too. Its name: its unique columns and its first text.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ...driver import Value
from ..changes import SCHEMA, UNKNOWN, UNREADABLE, Change, Fields
from ..clock import time_of
from ..history import history
from ..log import Log, open_rest
from .current_schema import Present, Reference, Table
from .rows import Undone
from .terms import loosely, values_of


@dataclass(frozen=True)
class Parent:
    """The row that a key meant. It is the same if it has these `values`.

    `was_lost`: it was deleted or renamed. `is_known`: the log tells what has happened to it.
    """

    values: Fields
    was_lost: bool = False
    is_known: bool = True


@dataclass
class _Later:
    """The changes of a table since the first entry that is taken back, with their entries, by the referenced values.

    `unknown`: the last entry with changes that the log does not tell.
    """

    changes: dict[tuple[object, ...], list[tuple[int, Change]]]
    unknown: int = 0


class Parents:
    """Follows referenced rows through the log. Reads it only when asked. Raises Error."""

    def __init__(self, log: Log, undone: Undone, present: Present) -> None:
        self._log = log
        self._undone = undone
        self._present = present
        self._later: dict[tuple[str, tuple[str, ...]], _Later] = {}

    def meant(self, reference: Reference, key: Sequence[Value], since: int, until: int | None = None) -> Parent:
        """The row that had this key before the entry `since`, followed up to the entry `until` or to the end."""
        table = self._present.table(reference.parent)
        assert table
        if table.counts_ids and reference.to == table.keys:
            return Parent({})
        later = self._read(reference)
        changes = [one for at, one in later.changes.get(loosely(key), ()) if since <= at and (not until or at < until)]
        if not changes:
            now = None if until else self._present.find(table.name, reference.to, key)
            return Parent(name_of(table, now or {}), is_known=later.unknown < since)

        def with_key(fields: Fields | None) -> Fields | None:
            if fields and loosely([fields.get(one) for one in reference.to]) == loosely(key):
                return fields
            return None

        row = with_key(changes[0].before)
        if row is None:  # nothing had this key
            return Parent({}, is_known=False)
        is_lost = False
        for change in changes:
            after = with_key(change.after)
            if is_lost:
                is_lost = not _has_all(after, row)  # it may have come back unchanged
            elif after is None or not _has_all(after, name_of(table, row)):
                is_lost = True
            else:
                row = after
        values = row if is_lost else name_of(table, row)
        return Parent(values, was_lost=is_lost, is_known=later.unknown < since)

    def _read(self, reference: Reference) -> _Later:
        found = self._later.get((reference.parent, reference.to))
        if found is not None:
            return found
        found = self._later[reference.parent, reference.to] = _Later({})
        first = self._undone.entries[0]
        with open_rest(self._log, first) as log:
            for step in history(log, first, log.last, self._undone.database, table=reference.parent):
                for change in step.changes:
                    if change.change in (UNKNOWN, UNREADABLE):
                        found.unknown = step.event.index
                    elif step.database and change.change != SCHEMA:
                        keys = {values_of(one, reference.to) for one in (change.before, change.after)}
                        for key in {loosely(one) for one in keys if one}:
                            found.changes.setdefault(key, []).append((step.event.index, change))
        return found


def _has_all(row: Fields | None, values: Fields) -> bool:
    return row is not None and all(row.get(name) == value for name, value in values.items())


def name_of(table: Table, row: Fields) -> Fields:
    """The values that tell a row from another that got its id."""
    if not table.is_keyed_by_rowid:
        return {}
    texts = [name for name, value in row.items() if isinstance(value, str) and not time_of(value)]
    names = {*texts[:1], *(name for unique in table.uniques for name in unique)}
    return {name: value for name, value in row.items() if name in names}
