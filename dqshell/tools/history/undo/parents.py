"""Check that the foreign keys of the rows of an undo still refer to the same parent rows.

SQLite only checks that some parent has the key. Here, an undo of entry 10 would make Ann's book one of Eve's:

    entry 10   DELETE FROM books WHERE id = 5               -- its author is 7, Ann
    entry 11   DELETE FROM authors WHERE id = 7
    entry 12   INSERT INTO authors(name) VALUES ('Eve')     -- gets the id 7

So the book *depends* on the author, who gets two checks. The log tells whether author 7 has been the same row up to the
log's end (identity.py). The script then checks that this row has not changed after that end. The parents of the author
are checked in the same way. checks.py names the rows to begin with.

A parent matters even if the undo does not change the foreign key: a transaction that replaces a parent may insert a
child that equals the old one, and then the log shows no change of the child (see `depend_on_parents`).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....wire.values import Value
from ..changes import Fields
from ..clock import time_of
from ..selection import application_of
from .current_schema import CurrentTable, Reference
from .findings import Check
from .plan import UndoPlan
from .rows import UndoneRow
from .terms import exists, is_row, label, values_of

_MAX_COMPARED_VALUE_LENGTH = 1000  # characters or bytes of a value


class ParentChecks:
    """Collects the checks of parent rows. Rows are named by SQL expressions, as `label` returns them.

    A `Reference` is a foreign key: the `columns` of its `child` table refer to the columns `to` of its `parent`.
    """

    def __init__(self, plan: UndoPlan) -> None:
        self._identity = plan.identity
        self._current = plan.current
        self._application = application_of(plan.undone.tables)
        self._required: list[tuple[str, Reference, UndoneRow, int]] = []  # name, reference, parent, since
        self._names: dict[tuple[Reference, Sequence[Value], int], str] = {}  # of the parents; "" if none has the key
        self.needs: list[tuple[str, str]] = []  # (child, parent): if the parent fails a check, so does the child

    def depend_on(self, child: str, reference: Reference, key: Sequence[Value], since: int) -> bool:
        """Note that `child` can be undone only if `key` has meant the same parent row from the entry `since` on.

        Returns whether any row has that key at the end of the log.
        """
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
        """Make a row depend on all its current parents, because a replaced parent may mean a replaced row.

        One transaction may delete user 7 with the setting (7, 'theme', 'dark'), and insert a new user 7 with an equal
        setting. The log shows no change of the setting, so only the check of the user can reveal that it is a new row.
        Each parent is checked from the entry `since` on, or from the last entry that set the foreign key if that is
        later.
        """
        if table.has_autoincrement:  # another row would have another id
            return
        for reference in self._current.references:
            if reference.child == table.name and (key := values_of(row.after, reference.columns)):
                # `moves` are the undone entries that set this foreign key; `moved_later` is the last later one.
                moves = [entry for entry, change in row.changes if values_of(change.before, reference.columns) != key]
                moved_later = self._identity.last_change(row, reference.columns, since, self._identity.end)
                self.depend_on(name, reference, key, max(since, moved_later, *moves))

    def checks(self) -> Iterator[tuple[str, Check]]:
        """Yield the checks of all parent rows that something depends on, each with the name of its row.

        `end` is the index after the last entry of the log. `parent_break` returns why the key may have passed to
        another row between two entries, if there is such a reason.
        """
        end = self._identity.end
        compared = set()
        for name, reference, parent, since in self._required:  # `depend_on_parents` adds to this list
            table = self._current.table(parent.table)
            assert table
            if broken := self._identity.parent_break(reference, parent, since, end):  # it may be another row by now
                yield name, broken
            if name not in compared:
                compared.add(name)
                is_same = exists(table.name, is_row(table, parent, self._steady_values(table.name, parent.after or {})))
                yield name, Check(f"this row was changed after entry {end - 1}, where the log ends", f"NOT {is_same}")
            self.depend_on_parents(name, table, parent, since)

    def _steady_values(self, table: str, fields: Fields) -> Fields:
        """The values that the script compares: no times, which keep changing, no long values, and no secrets."""
        return {
            name: value
            for name, value in fields.items()
            if not time_of(value)
            and not (isinstance(value, (str, bytes)) and len(value) > _MAX_COMPARED_VALUE_LENGTH)
            and not (self._application and self._application.is_secret(table, name, fields))
        }


def _as_row(table: CurrentTable, rowid: int | None, fields: Fields) -> UndoneRow:
    """Wrap a row of the current database in an UndoneRow without changes, as identity.py and terms.py expect."""
    key = tuple([fields[name] for name in table.keys]) or (rowid,)
    return UndoneRow(table.name, key if len(key) > 1 else key[0], rowid, fields, fields, first_entry=0)
