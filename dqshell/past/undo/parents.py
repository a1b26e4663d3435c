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
from .current_schema import CurrentTable, Present, Reference
from .rows import Undone
from .terms import loosely, values_of


@dataclass(frozen=True)
class Parent:
    """The row that a foreign key once referred to, and what has become of it."""

    values: Fields  # a row with its key is the same one if it has these
    was_lost: bool = False  # whether it was deleted or renamed
    is_known: bool = True  # whether the log tells what has happened to it


@dataclass
class _LaterChanges:
    """The changes of a referenced table since the first entry that is taken back."""

    changes: dict[tuple[object, ...], list[tuple[int, Change]]]  # by the referenced values; each with its entry
    last_unknown: int = 0  # the last entry with changes that the log does not tell

    def between(self, key: Sequence[Value], since: int, until: int | None) -> list[Change]:
        """Return the changes of rows with this key, from the entry `since` to before `until`, or to the end."""
        changes = self.changes.get(loosely(key), ())
        return [change for index, change in changes if since <= index and (not until or index < until)]


class Parents:
    """Follows referenced rows through the log. Reads it only when asked. Raises Error."""

    def __init__(self, log: Log, undone: Undone, present: Present) -> None:
        self._log = log
        self._undone = undone
        self._present = present
        self._later: dict[tuple[str, tuple[str, ...]], _LaterChanges] = {}

    def meant(self, reference: Reference, key: Sequence[Value], since: int, until: int | None = None) -> Parent:
        """The row that had this key before the entry `since`, followed up to the entry `until` or to the end."""
        table = self._present.table(reference.parent)
        assert table
        if table.counts_ids and reference.to == table.keys:  # with AUTOINCREMENT, no other row gets this id
            return Parent({})
        later = self._later_changes(reference)
        changes = later.between(key, since, until)
        is_known = later.last_unknown < since
        if not changes:
            now = None if until else self._present.find(table.name, reference.to, key)
            return Parent(name_of(table, now or {}), is_known=is_known)

        def with_key(fields: Fields | None) -> Fields | None:
            if fields and loosely([fields.get(column) for column in reference.to]) == loosely(key):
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
        if is_lost:  # only a row with all the old values is the same one again
            return Parent(row, was_lost=True, is_known=is_known)
        return Parent(name_of(table, row), is_known=is_known)

    def _later_changes(self, reference: Reference) -> _LaterChanges:
        """Return the changes of the table that a foreign key refers to. The log is read once for each."""
        later = self._later.get((reference.parent, reference.to))
        if later is not None:
            return later
        later = self._later[reference.parent, reference.to] = _LaterChanges({})
        first = self._undone.entries[0]
        with open_rest(self._log, first) as log:
            for step in history(log, first, log.last, self._undone.database, table=reference.parent):
                for change in step.changes:
                    if change.change in (UNKNOWN, UNREADABLE):
                        later.last_unknown = step.event.index
                    elif step.database and change.change != SCHEMA:
                        keys = {values_of(row, reference.to) for row in (change.before, change.after)}
                        for key in {loosely(values) for values in keys if values}:
                            later.changes.setdefault(key, []).append((step.event.index, change))
        return later


def _has_all(row: Fields | None, values: Fields) -> bool:
    return row is not None and all(row.get(name) == value for name, value in values.items())


def name_of(table: CurrentTable, row: Fields) -> Fields:
    """Return the values that tell a row from another that got its id: its unique columns and its first text."""
    if not table.is_keyed_by_rowid:
        return {}
    # A time changes while the row stays the same, so it is no part of its name.
    texts = [name for name, value in row.items() if isinstance(value, str) and not time_of(value)]
    names = {*texts[:1], *(name for unique in table.uniques for name in unique)}
    return {name: value for name, value in row.items() if name in names}
