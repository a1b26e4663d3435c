"""Write the part of an undo script that checks, after the changes, that each row really has its old values.

A statement can succeed and yet miss its aim. The undo sets the role of user 7 back to 'admin', and the version to 4.
But a trigger of the application then raises the version to 5. So the script looks at the row again:

    if     NOT EXISTS (SELECT 1 FROM users WHERE id IS 7 AND role IS 'admin' AND version IS 4)
    then   report "users 7: a trigger, a constraint or a column's type keeps this row from getting its old values"

Such a report is a *finding* (findings.py). One kind of difference is allowed, and gets only a notice: that of an
*update time*, a column like updated_at that a trigger sets to the current time (timestamps.py).

Each method returns SQL, and script.py puts it in its place. All rows other than the undone ones are left to
side_effects.py.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import product

from ....render.literals import expression, identifier
from .current_schema import CurrentTable
from .findings import make_finding, record, with_reason
from .merges import MergedColumns, is_merged
from .plan import UndoPlan
from .rows import UndoneRow
from .side_effects import SideEffectWatch, column_name, counted_rows
from .terms import equals, exists, has_key, has_values, is_back, is_row, label, only, without


class ResultCheck:
    """Compares the rows of a plan with their values from before the undone transactions, which are `row.before`.

    `merges` has the rows of a partial undo that may keep later changes, each with the only columns that it must then
    get back (merges.py). Whether such a row `is_merged` is decided when the script runs.
    """

    def __init__(self, plan: UndoPlan, merges: Mapping[UndoneRow, MergedColumns]) -> None:
        self._plan = plan
        self._merges = merges
        self._set_by_triggers = plan.later.trigger_columns  # by table

    def findings(self) -> Iterator[str]:
        """Yield a finding for each row and each definition, which is reported if that is not as it was before."""
        for one in self._plan.changed:
            for row in one.rows:
                yield from self._row_findings(one.table, row)
        for one in self._plan.shadows:  # the tables in which a virtual table stores its data
            for row in one.rows:
                why = "the triggers of the virtual table do not undo the change of this row"
                yield with_reason(label(one.table, row), why, f"NOT ({is_back(one.table, row)})")
        for sql in self._plan.schema_last:  # a program that goes on after errors would not stop at a failed CREATE
            missing = f"NOT EXISTS (SELECT 1 FROM sqlite_master WHERE sql = {expression(sql)})"
            yield with_reason(expression(" ".join(sql.split())), "this statement failed", missing)

    def _row_findings(self, table: CurrentTable, row: UndoneRow) -> Iterator[str]:
        """Yield the findings of a row. Only the first that applies is reported, so the general one comes last."""
        if self._plan.is_partial and row.after is None:  # a deleted row may have come back with another rowid
            old_values = without(row.before, self._set_by_triggers[table.name].update_times)
            restored = exists(table.name, has_values(table, old_values) or "1")
        else:
            restored = self._is_restored(table, row)
            yield from self._column_findings(table, row)
        why = "a trigger, a constraint or a column's type keeps this row from getting its old values"
        yield with_reason(label(table, row), why, f"NOT ({restored})")

    def _column_findings(self, table: CurrentTable, row: UndoneRow) -> Iterator[str]:
        """Yield a finding that names the column, for each one that triggers set, such as a version."""
        for column in self._set_by_triggers[table.name].others:
            if row.before and column in row.before:
                why = f"a trigger keeps the column {identifier(column)} from getting its old value"
                differs = _lacks_old_value(table, row, column)
                if row in self._merges and column not in row.changed:  # a later change of this column is to stay
                    differs += f" AND NOT {is_merged(table, row)}"
                yield with_reason(label(table, row), why, differs)

    def _is_restored(self, table: CurrentTable, row: UndoneRow) -> str:
        """The condition that a row has the old values that it was to get, whatever its update times are."""
        back = is_back(table, row, apart_from=self._set_by_triggers[table.name].update_times)
        if merge := self._merges.get(row):
            has_old_values = exists(table.name, is_row(table, row, only(row.before, merge.columns)))
            return f"{back} OR {is_merged(table, row)} AND {has_old_values}"
        return back

    def notices(self, side_effects: SideEffectWatch) -> Iterator[str]:
        """Print what differs from before, although the undo has succeeded. This comes after the verdict.

        If the verdict has rolled back, the table undo_stays is gone. So a statement that mentions it prints nothing,
        even in a program that goes on after errors.
        """
        for name in self._plan.kept_audits:
            notice = f"notice: the new rows of {identifier(name)} stay: a trigger forbids deleting them"
            yield f"SELECT {expression(notice)} AS notice FROM (SELECT count(*) FROM undo_stays);"
        yield from side_effects.tell_added_rows()
        names = [*self._plan.watched, *(one.table.name for one in self._plan.changed)]
        if any(self._set_by_triggers[name].update_times for name in names):
            # undo_stamped gets the row in `what`, and the column in `why`, of each update time that has changed.
            yield "CREATE TEMP TABLE undo_stamped AS SELECT * FROM undo_stays LIMIT 0;"
            yield from record("undo_stamped", self._time_findings())
            if self._plan.watched:
                yield f"INSERT INTO undo_stamped {side_effects.changed_times()};"
            rows = counted_rows("count(*)")
            notice = f"'notice: ' || why || ' differs from before in ' || {rows} || ': a trigger sets it'"
            yield f"SELECT {notice} AS notice FROM undo_stamped GROUP BY why;"
            yield "DROP TABLE temp.undo_stamped;"

    def _time_findings(self) -> Iterator[str]:
        """Yield a finding for each update time of each row. It applies if the row is restored, but that time is not."""
        for one in self._plan.changed:
            table = one.table
            for column, row in product(self._set_by_triggers[table.name].update_times, one.rows):
                if row.before and column in row.before:
                    differs = f"{_lacks_old_value(table, row, column)} AND ({self._is_restored(table, row)})"
                    yield make_finding(label(table, row), column_name(table, column), differs)


def _lacks_old_value(table: CurrentTable, row: UndoneRow, column: str) -> str:
    """The condition that a row exists, and does not have its old value in this column."""
    assert row.before
    return exists(table.name, f"{has_key(table, row)} AND NOT ({equals(table, column, row.before[column])})")
