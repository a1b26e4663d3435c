"""Check the parent rows that an undo's rows refer to by foreign keys, and the parents of those in turn.

The log tells whether they are the same up to its end (identity.py). The script then checks that they are still as the
log has left them. A row counts even if the foreign key to it is not taken back: a transaction that replaces a parent
may insert a child that equals the old one, and then the log shows no change of the child.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ....applications import Application
from ....driver import Value
from ..changes import Fields
from ..clock import time_of
from .current_schema import CurrentDatabase, CurrentTable, Reference
from .identity import RowIdentity
from .rows import UndoneRow
from .terms import exists, is_row, label, values_of

_MAX_COMPARED_VALUE_LENGTH = 1000  # characters or bytes of a value


class Check(NamedTuple):
    """A reason against an undo, and the SQL condition under which it holds."""

    why: str
    condition: str = "1"
    is_uncertain: bool = False  # whether it only says that the log cannot tell


class ParentChecks:
    """Collects the checks of parent rows. Rows are named by SQL expressions, as `label` returns them."""

    def __init__(self, identity: RowIdentity, current: CurrentDatabase, application: Application | None) -> None:
        self._identity = identity
        self._current = current
        self._application = application
        self._required: list[tuple[str, Reference, UndoneRow, int]] = []  # each with its name, and from which entry
        self._names: dict[tuple[Reference, Sequence[Value], int], str] = {}
        self.needs: list[tuple[str, str]] = []  # the first row of a pair fails if the second does

    def depend_on(self, child: str, reference: Reference, key: Sequence[Value], since: int) -> bool:
        """Let a row depend on the one that has had this key since an entry. Returns whether a row has it at all."""
        if (reference, key, since) not in self._names:
            table = self._current.table(reference.parent)
            assert table
            name = ""
            if found := self._current.find(table, reference.to, key):
                parent = _as_row(table, *found)
                name = f"'the parent row ' || {label(table, parent)}"
                self._required.append((name, reference, parent, since))
            self._names[reference, key, since] = name
        if name := self._names[reference, key, since]:
            self.needs.append((child, name))
        return bool(name)

    def depend_on_parents(self, name: str, table: CurrentTable, row: UndoneRow, since: int) -> None:
        """Let a row depend on the parents that it has now, as far as its own identity does."""
        if table.has_autoincrement:  # another row would have another id
            return
        for reference in self._current.references:
            if reference.child == table.name and (key := values_of(row.after, reference.columns)):
                moves = [entry for entry, change in row.changes if values_of(change.before, reference.columns) != key]
                moved_later = self._identity.last_change(row, reference.columns, since, self._identity.end)
                self.depend_on(name, reference, key, max(since, moved_later, *moves))

    def checks(self) -> Iterator[tuple[str, Check]]:
        """Yield the checks of all rows that are followed, each with the name of its row."""
        end = self._identity.end
        compared = set()
        for name, reference, parent, since in self._required:  # the list grows meanwhile
            table = self._current.table(parent.table)
            assert table
            if lost := self._identity.parent_break(reference, parent, since, end):
                yield name, Check(lost.why, is_uncertain=lost.is_uncertain)
            if name not in compared:
                compared.add(name)
                is_same = exists(table.name, is_row(table, parent, self._steady_values(table.name, parent.after or {})))
                yield name, Check(f"it was changed after entry {end - 1}, where the log ends", f"NOT {is_same}")
            self.depend_on_parents(name, table, parent, since)

    def _steady_values(self, table: str, fields: Fields) -> Fields:
        """The values that the script compares. Times change all the time, and secrets must not get into it."""
        return {
            name: value
            for name, value in fields.items()
            if not time_of(value)
            and not (isinstance(value, (str, bytes)) and len(value) > _MAX_COMPARED_VALUE_LENGTH)
            and not (self._application and self._application.is_secret(table, name, fields))
        }


def _as_row(table: CurrentTable, rowid: int | None, fields: Fields) -> UndoneRow:
    """Return a row of the present in the form that the log gives it."""
    key = tuple([fields[name] for name in table.keys]) or (rowid,)
    return UndoneRow(table.name, key if len(key) > 1 else key[0], rowid, fields, fields, entry=0)
