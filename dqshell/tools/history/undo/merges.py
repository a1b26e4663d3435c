"""Let a partial undo set back the updated columns of a row whose other columns have changed since.

    entry 10   UPDATE users SET role = 'guest' WHERE id = 7     -- it was 'admin'
    entry 11   UPDATE users SET logins = 1 WHERE id = 7

A whole undo of entry 10 refuses, because the row has changed. With --partial, the row is *merged*: it gets the role
'admin' back, and keeps logins = 1. This module finds the candidates. The script decides which of them are merged, and
notes those in its temporary table undo_merged, because rows go on changing after the log's end.

A merged row cannot be recognized by all its values. identity.py finds the entries that have deleted it. But SQLite may
also have given its id to another row within one transaction, or after the log's end. So one of these must hold:

    the key is no number, or has AUTOINCREMENT      SQLite does not reuse such a key by itself
    a natural key, such as the name, is unchanged   it identifies the row as well as the id does (see `natural_keys`)

A value that another row has or had, such as a status, does not count as a natural key. Nor does a row with a greater id
prove anything: many programs save a list by deleting and inserting all its rows, which then get each other's ids.

A replacement still goes unnoticed if the new row has the values that the undone update set, and the old row's natural
key.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator
from typing import NamedTuple

from ....render.literals import identifier
from ....wording import counted
from ..change_lines import masked, shown_value
from ..changes import UPDATE, Change, changed_columns
from ..selection import application_of
from .current_schema import CurrentTable
from .findings import Check
from .identity import natural_keys
from .net_changes import UndoneRow
from .terms import exists, has_key, has_values, is_as_left, is_row, key_of, label, only, values_of
from .undo_plan import UndoPlan

_MAX_SHOWN_VALUES = 4  # of the columns that would be set back, and again of the others


class MergedColumns(NamedTuple):
    """The columns of a row that are set back if the row is merged."""

    columns: set[str]  # these are set back; none of them may have changed since
    triggered: set[str]  # triggers also set these, such as a version; each is set back only if it is unchanged since


def is_merged(table: CurrentTable, row: UndoneRow) -> str:
    """The condition that the script has found later changes in this row, but only in other columns."""
    return f"EXISTS (SELECT 1 FROM undo_merged WHERE what = {label(table, row)})"


class MergeFinder:
    """Finds the `rows` of a plan that may be merged with later changes, and writes the SQL conditions for that.

    Unless `is_on`, it finds none. A row's `before` has its values before the undone transactions, and `after` its
    values after them.
    """

    def __init__(self, plan: UndoPlan, *, is_on: bool) -> None:
        self._application = application_of(plan.undone.tables)  # its secrets are hidden in messages
        self._current = plan.current
        self._later = plan.later
        self._shared: dict[tuple[str, tuple[str, ...]], set[Hashable]] = {}  # by table and columns
        self.rows: dict[UndoneRow, MergedColumns] = {}
        if is_on:
            for table_plan in plan.changed:
                for row in table_plan.rows:
                    if merge := self._merge_of(table_plan.table, row):
                        self.rows[row] = merge

    def _merge_of(self, table: CurrentTable, row: UndoneRow) -> MergedColumns | None:
        """The columns that a row gets back if it is merged; None if it cannot be.

        Only a row that was merely updated can be merged, and only if the log shows no later change of the `columns`
        that are set back. These are the columns that the undone transactions have updated, with two exceptions:

        - Columns like updated_at, which triggers set to the time, are left out.
        - Other columns that triggers set, such as a version, go into `triggered`, so a later change of them does not
          prevent a merge. But if the transactions have updated nothing else, they are the `columns`.
        """
        ours = [change for _, change in row.changes]
        if not all(change.before and change.after for change in ours):
            return None
        by_triggers = self._later.trigger_columns[table.name]
        changed = _updated_by(ours).intersection(row.changed, table.columns).difference(by_triggers.update_times)
        columns = changed.difference(by_triggers.others) or changed
        later = self._later_changes(row)
        if table.rowid in key_of(table, row) and any(entry in self._later.schema_changes for entry in later):
            return None  # a copy of the table may have moved another row here
        touched = _updated_by(later.values())
        can_change_elsewhere = bool(table.columns.keys() - columns - set(table.keys))  # if not, nothing is to be merged
        if not columns or not can_change_elsewhere or columns & touched:
            return None
        return MergedColumns(columns, changed - columns - touched)

    def _later_changes(self, row: UndoneRow) -> dict[int, Change]:
        return dict(self._later.table(row.table).of(row, row.first_entry, self._later.last + 1))

    def condition(self, table: CurrentTable, row: UndoneRow) -> str:
        """The condition that one of the `rows` has changed since, but only in other columns.

        The row must still have the values that the undone transactions gave to the merged columns. `companions` are the
        columns that share a unique index or a foreign key with a merged column, and must be unchanged, too.

        A row that is still as those transactions left it needs no merge. The exception is a row with a `conflict`:
        another entry has changed it between two of the undone ones, and only a merge keeps that change.
        """
        columns = self.rows[row].columns
        # To set back a part of a unique value or of a foreign key could make one that never existed.
        keys: list[Collection[str]] = [*table.uniques, *self._foreign_keys(table)]
        companions = {name for key in keys if columns.intersection(key) for name in key}
        expected = {**only(row.before, companions), **only(row.after, columns)}
        untouched = exists(table.name, is_row(table, row, expected))
        if row.conflict:
            return untouched
        return f"{untouched} AND NOT {exists(table.name, is_as_left(table, row))}"

    def _foreign_keys(self, table: CurrentTable) -> list[tuple[str, ...]]:
        return [reference.columns for reference in self._current.references if reference.child == table.name]

    def checks(self, table: CurrentTable, row: UndoneRow) -> Iterator[Check]:
        """Check that one of the `rows`, if it is merged, is not another row with the same id.

        Each Check has a message, and the SQL condition under which the script reports it. Checks are needed only if the
        key is a single integer that SQLite may reuse. If the log has later changes of the row, the check of its values
        is uncertain, and shows the old values so that the user can decide. Otherwise, the row can only have changed
        after the end of the log, and the check is an ordinary one.
        """
        (column, id), *more = key_of(table, row).items()
        if table.has_autoincrement or more or not isinstance(id, int):
            return
        columns = self.rows[row].columns
        if any(columns.intersection(unique) and values_of(row.after, unique) for unique in table.uniques):
            return  # a merged column has a unique value, which `condition` demands, and which identifies the row
        merged = is_merged(table, row)
        too_late = (
            f"this row was changed after entry {self._later.last}, where the log ends, so another row may have taken "
            "its id"
        )
        if column == table.rowid:  # VACUUM changes rowids that are no column; the schema version reveals it
            yield Check(too_late, f"{merged} AND (SELECT * FROM pragma_schema_version) != {self._current.version}")
        signs = " OR ".join(self._signs_of_identity(table, row, column)) or "0"
        may_be_another = f"{merged} AND NOT {exists(table.name, f'{has_key(table, row)} AND ({signs})')}"
        if self._later_changes(row):
            values = self._old_values_in_words(table, row)
            why = (
                "the log cannot tell whether this is the original row or another row with the same id. The original "
                f"row had {values}"
            )
            yield Check(why, may_be_another, is_uncertain=True)
        else:
            yield Check(too_late, may_be_another)

    def _old_values_in_words(self, table: CurrentTable, row: UndoneRow) -> str:
        """The old values by which a person can tell whether a row is still the same, without secrets."""
        change = Change(row.table, UPDATE, row.key, row.before, row.after)
        if self._application:
            change = masked(change, self._application)
        old = only(change.before, table.columns.keys() - set(table.keys))
        set_back = [name for name in old if name in self.rows[row].columns]
        others = [name for name in old if name not in set_back]
        # Only a few values are shown. Those that have changed come first, because they tell two rows apart.
        changed = _updated_by(self._later_changes(row).values())
        keys = {name for key in natural_keys(table, old) for name in key}
        others.sort(key=lambda name: (name not in changed, name not in keys))
        shown = only(old, others[:_MAX_SHOWN_VALUES] + set_back[:_MAX_SHOWN_VALUES])
        text = ", ".join(f"{identifier(name)} {shown_value(value)}" for name, value in shown.items())
        if left_out := len(old) - len(shown):
            text += f" and {counted(left_out, 'more value')}"
        return text

    def _signs_of_identity(self, table: CurrentTable, row: UndoneRow, column: str) -> Iterator[str]:
        """Yield conditions on a row, each of which shows that it is still the same one.

        Each natural key that no other row shares is such a sign. If there is none, all other values must be unchanged.
        """
        ignored = {column, *self.rows[row].columns, *self._later.trigger_columns[table.name].update_times}
        others = only(row.before, table.columns.keys() - ignored)
        if not others:
            return
        keys = [tuple(sorted(key)) for key in natural_keys(table, others)]
        own_keys = [key for key in keys if values_of(others, key) not in self._shared_values(table, key)]
        for key in own_keys or [tuple(others)]:
            yield has_values(table, only(others, key))

    def _shared_values(self, table: CurrentTable, columns: tuple[str, ...]) -> set[Hashable]:
        """The values of these columns that identify no row: several rows have them, or a row had them earlier."""
        if (table.name, columns) not in self._shared:
            names = ", ".join(f"{identifier(name)} COLLATE BINARY" for name in columns)
            sql = f"SELECT {names} FROM {identifier(table.name)} GROUP BY {names} HAVING count(*) > 1"
            shared: set[Hashable] = set(map(tuple, self._current.rows(sql)))
            for steps in filter(None, self._later.table(table.name).rows.values()):
                _, last = steps[-1]
                shared |= {values_of(change.before, columns) for _, change in steps} - {values_of(last.after, columns)}
            self._shared[table.name, columns] = shared
        return self._shared[table.name, columns]


def _updated_by(changes: Iterable[Change]) -> set[str]:
    return {name for change in changes for name in changed_columns(change.before or {}, change.after or {})}
