"""Let a partial undo set back the updated columns of a row whose other columns have changed since.

The script itself finds these rows, and notes them in undo_merged, because they go on changing after the log's end.

Such a row cannot be recognized by all its values. identity.py finds the entries that have deleted it. But SQLite may
also have given its id to another row within one transaction, or after the log's end. So one of these must hold:

    the key is no number, or has AUTOINCREMENT     SQLite does not give it out by itself
    the row keeps its marks (see `marks_of`)       they name the row as a key does
    a row with a greater id keeps its marks        SQLite reuses only the greatest ids

A program can choose any id. So the last does not count for a row that has lost its unique values or a parent, or that
has lost a text and all of several other values.
"""

from __future__ import annotations

from bisect import bisect
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from ...render.literals import identifier
from ...sqltext.chains import joined
from ..changes import Change, Fields, changed_columns
from ..lines import shown_value
from .current_schema import CurrentTable, Present
from .identity import marks_of
from .later import Later
from .parents import Check, Parents
from .plan import UndoPlan
from .rows import UndoneRow
from .terms import (
    equals,
    exists,
    has_key,
    has_values,
    is_as_left,
    is_row,
    key_of,
    label,
    only,
    values_of,
    without,
)


class Merge(NamedTuple):
    """The columns that a row gets back if others have changed since."""

    columns: set[str]  # all of them must be untouched
    triggered: set[str]  # triggers set these, too, such as a version; each keeps a later value


def is_merged(table: CurrentTable, row: UndoneRow) -> str:
    """The condition that the script has found later changes in this row, but only in other columns."""
    return f"EXISTS (SELECT 1 FROM undo_merged WHERE what = {label(table, row)})"


class Merges:
    """Finds the `rows` of a plan that may be merged with later changes, and writes the conditions for that."""

    def __init__(self, plan: UndoPlan, present: Present, later: Later, parents: Parents, *, is_on: bool) -> None:
        self._present = present
        self._later = later
        self._parents = parents
        self._steady_ids: dict[str, list[int]] = {}
        self.rows: dict[UndoneRow, Merge] = {}
        if is_on:
            for table_plan in plan.changed:
                for row in table_plan.rows:
                    if merge := self._merge_of(table_plan.table, row):
                        self.rows[row] = merge

    def _merge_of(self, table: CurrentTable, row: UndoneRow) -> Merge | None:
        ours = [change for _, change in row.changes]
        if not all(change.before and change.after for change in ours):
            return None
        timestamps = self._later.timestamps[table.name]
        changed = _updated_by(ours).intersection(row.changed, table.columns).difference(timestamps.moving)
        columns = changed.difference(timestamps.others) or changed
        later = self._later_changes(row)
        if table.rowid in key_of(table, row) and any(entry in self._later.schema_changes for entry in later):
            return None  # a copy of the table may have moved another row here
        touched = _updated_by(later.values())
        has_others = bool(table.columns.keys() - columns - set(table.keys))
        if not columns or not has_others or columns & touched:
            return None
        return Merge(columns, changed - columns - touched)

    def _later_changes(self, row: UndoneRow) -> dict[int, Change]:
        return dict(self._later.table(row.table).of(row, row.entry, self._later.last + 1))

    def condition(self, table: CurrentTable, row: UndoneRow) -> str:
        """The condition that one of the `rows` has changed since, but only in other columns."""
        columns = self.rows[row].columns
        # To set back a part of a unique value or of a foreign key could make one that never existed.
        keys: list[Collection[str]] = [*table.uniques, *self._foreign_keys(table)]
        companions = {name for key in keys if columns.intersection(key) for name in key}
        expected = {**only(row.before, companions), **only(row.after, columns)}
        untouched = exists(table.name, is_row(table, row, expected))
        if row.conflict:  # it was changed between the entries that are undone
            return untouched
        return f"{untouched} AND NOT {exists(table.name, is_as_left(table, row))}"

    def _foreign_keys(self, table: CurrentTable) -> list[tuple[str, ...]]:
        return [reference.columns for reference in self._present.references if reference.child == table.name]

    def checks(self, table: CurrentTable, row: UndoneRow) -> Iterator[Check]:
        """Check that one of the `rows`, if it is merged, is not another row with the same id."""
        (column, id), *more = key_of(table, row).items()
        if table.counts_ids or more or not isinstance(id, int):
            return
        columns = self.rows[row].columns
        if any(columns.intersection(unique) and values_of(row.after, unique) for unique in table.uniques):
            return  # `condition` demands this unique value
        merged = is_merged(table, row)
        too_late = f"it was changed after entry {self._later.last}, where the log ends, and may be another row"
        if column == table.rowid:  # VACUUM changes such rowids, and the version
            yield Check(too_late, f"{merged} AND (SELECT * FROM pragma_schema_version) != {self._present.version}")
        signs = " OR ".join(self._signs_of_identity(table, row, column, id)) or "0"
        may_be_another = f"{merged} AND NOT {exists(table.name, f'{has_key(table, row)} AND ({signs})')}"
        if self._later_changes(row):
            old = only(row.before, columns)
            values = ", ".join(f"{identifier(name)} {shown_value(value)}" for name, value in old.items())
            why = f"the log cannot tell whether it is still the row that had {values}, or another with its id"
            yield Check(why, may_be_another, is_doubt=True)
        else:
            yield Check(too_late, may_be_another)

    def _signs_of_identity(self, table: CurrentTable, row: UndoneRow, column: str, id: int) -> Iterator[str]:
        """Yield conditions on a row, each of which shows that it is still the same one."""
        ignored = {column, *self.rows[row].columns, *self._later.timestamps[table.name].moving}
        others = only(row.before, table.columns.keys() - ignored)
        if not others:
            return
        marks = marks_of(table, others)
        greater = self._has_greater_row(table, column, id)
        if not greater and self._is_steady(table, id):  # the last row; a text such as a status does not name it
            marks = [mark for mark in marks if not self._is_shared(table, only(others, mark))]
        for mark in marks or [set(others)]:
            yield has_values(table, only(others, mark))
        has_unique_value = any(set(unique) in marks for unique in table.uniques)
        if has_unique_value or not greater:
            return
        referring = {name for key in self._foreign_keys(table) for name in key}
        kept = {name: equals(table, name, value) for name, value in others.items()}
        conditions = [greater, *[kept[name] for name in kept if name in referring and others[name] is not None]]
        if marks and len(kept) > 1:
            conditions.append(f"({joined(' OR ', list(kept.values()))})")
        yield " AND ".join(conditions)

    def _is_shared(self, table: CurrentTable, fields: Fields) -> bool:
        sql = f"SELECT 1 FROM {identifier(table.name)} WHERE {has_values(table, fields)} LIMIT 2"
        return len(self._present.rows(sql)) > 1

    def _has_greater_row(self, table: CurrentTable, column: str, id: int) -> str:
        """The condition that the next row that has kept its marks in the log still has them; "" if there is none."""
        if table.keys and column == table.rowid:  # the log knows the other rows by their keys
            return ""
        if table.name not in self._steady_ids:
            ids = [other for [other] in self._present.distinct(table.name, [column]) if isinstance(other, int)]
            self._steady_ids[table.name] = sorted(other for other in ids if self._is_steady(table, other))
        ids = self._steady_ids[table.name]
        place = bisect(ids, id)
        found = self._present.find(table, [column], [ids[place]]) if place < len(ids) else None
        if found is None:
            return ""
        fields = self._parents.steady_values(table.name, found[1])
        values = {column: ids[place], **only(fields, self._marked(table, fields))}
        return exists(table.name, " AND ".join(equals(table, name, value) for name, value in values.items()))

    def _is_steady(self, table: CurrentTable, id: int) -> bool:
        """Whether no later entry has inserted or deleted the row with this id, or changed its marks."""
        return all(
            change.before and change.after and _updated_by([change]).isdisjoint(self._marked(table, change.before))
            for _, change in self._later.table(table.name).rows.get((table.name, id), ())
        )

    def _marked(self, table: CurrentTable, fields: Fields) -> set[str]:
        marks = marks_of(table, without(fields, self._later.timestamps[table.name].moving))
        return {name for mark in marks for name in mark}


def _updated_by(changes: Iterable[Change]) -> set[str]:
    return {name for change in changes for name in changed_columns(change.before or {}, change.after or {})}
