"""Write the part of an undo script that checks the result: each row has its old values, and no other has changed.

A statement can succeed and yet miss its aim. The undo sets the role of user 7 back to 'admin', and the version to 4.
But a trigger of the application then raises the version to 5. So the script looks at the row again:

    if     NOT EXISTS (SELECT 1 FROM users WHERE id IS 7 AND role IS 'admin' AND version IS 4)
    then   report "users 7: a trigger, a constraint or a column's type keeps this row from getting its old values"

Such a report is a *finding* (findings.py). One kind of difference is allowed, and gets only a notice: that of an
*update time*, a column like updated_at that a trigger sets to the current time (current_schema.py).

Each method returns SQL, and undo_script.py puts it in its place. All rows other than the undone ones are left to
SideEffectWatch.
"""

from collections.abc import Iterator, Mapping
from itertools import product

from ....render.literals import expression, identifier
from ....sqltext.chains import joined
from .current_schema import CurrentTable
from .findings import make_finding, record, with_reason
from .merges import MergedColumns, is_merged
from .net_changes import UndoneRow
from .terms import equals, exists, has_key, has_values, is_back, is_row, label, label_in_trigger, only, without
from .undo_plan import UndoPlan

# For each event, the versions of a row that its trigger notes, with their counts.
_EVENTS = {"INSERT": [("new", 1)], "DELETE": [("old", -1)], "UPDATE": [("old", -1), ("new", 1)]}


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
            rows = _counted_rows("count(*)")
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
                    yield make_finding(label(table, row), _column_name(table, column), differs)


def _lacks_old_value(table: CurrentTable, row: UndoneRow, column: str) -> str:
    """The condition that a row exists, and does not have its old value in this column."""
    assert row.before
    return exists(table.name, f"{has_key(table, row)} AND NOT ({equals(table, column, row.before[column])})")


# What triggers and foreign keys do besides the undo's own statements.
#
# Suppose that the undo deletes a user, and a trigger of the application counts that in the row 1 of the table `stats`.
# SQL cannot ask afterwards which rows have changed. So the script first puts temporary triggers on the tables that may
# be written to, which are `plan.watched`. They note each version of a row that goes or comes in the table undo_written:
#
#     name     what       stamp               version        count
#     stats    stats 1    NULL                1,41           -1       the row had these values
#     stats    stats 1    NULL                1,42           +1       and has got these
#     stats    stats 1    stats.updated_at    '2026-01-01'   -1       a column like updated_at is noted apart from the
#     stats    stats 1    stats.updated_at    '2026-12-24'   +1       others, because it is allowed to change
#
# If the counts of each version add up to 0, the row is as it was. Otherwise, the script reports "stats 1: a trigger or
# a foreign key would change this row, too".
#
# A REPLACE deletes rows without firing a trigger. So undo_written also has the number of rows with which a table began,
# as a `count` without a version. If the table has fewer rows in the end than all its counts add up to, some were
# replaced.


class SideEffectWatch:
    """The statements that fill the table undo_written, and those that draw conclusions from it."""

    def __init__(self, plan: UndoPlan) -> None:
        self._plan = plan
        self._tables = dict(plan.watched)  # those that get our triggers, by name
        if plan.is_partial:  # `has_restored` must see the writes to all undone tables
            self._tables |= {one.table.name: one.table for one in plan.changed}

    def start(self) -> Iterator[str]:
        """Create undo_written and its triggers. This comes before the first change of a row."""
        if not (self._tables or self._plan.is_partial):
            return
        yield "-- The table undo_written notes each row that the undo writes, so that step 3 can find side effects."
        yield "CREATE TEMP TABLE undo_written(name, what, stamp, version, count);"
        for number, table in enumerate(self._tables.values()):
            for event, sides in _EVENTS.items():
                rows = ", ".join(row for side, count in sides for row in self._rows_to_note(table, side, count))
                trigger = f"undo_{event.lower()}_{number} AFTER {event} ON main.{identifier(table.name)}"
                yield f"CREATE TEMP TRIGGER {trigger} BEGIN INSERT INTO undo_written VALUES {rows}; END;"
            if self._may_lose_by_replace(table):
                counting = f"SELECT {expression(table.name)}, count(*) FROM {identifier(table.name)}"
                yield f"INSERT INTO undo_written(name, count) {counting};"

    def _rows_to_note(self, table: CurrentTable, side: str, count: int) -> Iterator[str]:
        """Yield the rows of undo_written for what a trigger calls its "old" or "new" row."""
        name_and_what = f"{expression(table.name)}, {label_in_trigger(table, side)}"
        values = {column: f"quote({side}.{identifier(column)})" for column in table.columns}
        for column in self._plan.later.trigger_columns[table.name].update_times:
            yield f"({name_and_what}, {expression(_column_name(table, column))}, {values.pop(column)}, {count})"
        version = joined(" || ',' || ", list(values.values()) or ["''"])
        yield f"({name_and_what}, NULL, {version}, {count})"

    def _may_lose_by_replace(self, table: CurrentTable) -> bool:
        return bool(table.uniques) or table.name in self._plan.may_gain_rows

    def stop(self) -> Iterator[str]:
        """Drop what `start` has created."""
        for number in range(len(self._tables)):
            yield from [f"DROP TRIGGER temp.undo_{event.lower()}_{number};" for event in _EVENTS]
        if self._tables or self._plan.is_partial:
            yield "DROP TABLE temp.undo_written;"

    def check(self) -> Iterator[str]:
        """Add a finding for each row that has changed or gone, although it is no part of the undo."""
        if not self._plan.watched:
            return
        why = "the undo fires a trigger that replaces a row of this table"
        tables = filter(self._may_lose_by_replace, self._plan.watched.values())
        yield from record("undo_differs", [with_reason(expression(one.name), why, _replaced(one)) for one in tables])
        # An update time may change, but not from or to NULL: a NULL in deleted_at says that a row is not deleted.
        versions = self._other_rows("(stamp IS NULL OR version = 'NULL')")
        may_gain = ", ".join(expression(table.name) for table in self._gaining_tables())
        # A version that went (`net` < 0) is always a finding. One that came is allowed in an audit table and its like.
        yield (
            "INSERT OR IGNORE INTO undo_differs SELECT what, ': a trigger or a foreign key would change this row, too' "
            f"FROM ({versions}) WHERE net < 0 OR name NOT IN ({may_gain});"
        )

    def tell_added_rows(self) -> Iterator[str]:
        """Print a notice for each table to which triggers have added rows, with their number."""
        if tables := self._gaining_tables():
            # The gain of an updated row is 0. A row that REPLACE has written seems new, so those are subtracted.
            gains = f"SELECT name, sum(net) gain FROM ({self._other_rows('stamp IS NULL')}) GROUP BY name, what"
            replaced = " ".join(f"WHEN {expression(table.name)} THEN {_replaced(table)}" for table in tables)
            added = f"SELECT name, sum(gain) - CASE name {replaced} END n FROM ({gains}) WHERE gain > 0 GROUP BY name"
            notice = f"'notice: triggers have added ' || {_counted_rows('n')} || ' to ' || name"
            yield f"SELECT {notice} AS notice FROM ({added}) WHERE n > 0;"

    def _gaining_tables(self) -> list[CurrentTable]:
        return [table for name, table in self._plan.watched.items() if name in self._plan.may_gain_rows]

    def changed_times(self) -> str:
        """The query for the update times that have changed in rows which are no part of the undo: row and column."""
        return f"SELECT what, stamp FROM ({self._other_rows('stamp NOT NULL')}) WHERE net < 0"

    def has_restored(self) -> str:
        """The condition that a partial undo has changed more than audit tables and update times."""
        plan = self._plan
        if plan.schema_first or plan.schema_last:  # it undoes a change of the schema, which counts even without rows
            return "1"
        names = []
        for one in plan.changed:
            times = plan.later.trigger_columns[one.table.name].update_times
            if not one.is_audit and not all(row.changes_only(times) for row in one.rows):
                names.append(expression(one.table.name))
        # If the transactions have changed nothing but audit tables and update times, then those count.
        where = f"stamp IS NULL AND name IN ({', '.join(names)})" if names else "1"
        return f"EXISTS ({_net_versions(where)})"

    def _other_rows(self, condition: str) -> str:
        """Like `_net_versions`, but only in the watched tables, and without the rows that the undo is for."""
        plan = self._plan
        names = ", ".join(map(expression, plan.watched))
        undone = [label(one.table, row) for one in plan.changed if one.table.name in plan.watched for row in one.rows]
        return _net_versions(f"{condition} AND name IN ({names}) AND what NOT IN ({', '.join(undone)})")


def _net_versions(condition: str) -> str:
    """The query for the versions in undo_written that meet the condition, and have come (`net` > 0) or gone (< 0)."""
    return (
        f"SELECT name, what, stamp, sum(count) net FROM undo_written WHERE version NOT NULL AND {condition} "
        "GROUP BY name, what, stamp, version HAVING net != 0"
    )


def _replaced(table: CurrentTable) -> str:
    """The expression for how many rows REPLACE has deleted: the number that our triggers expect, less the real one."""
    expected = f"SELECT ifnull(sum(count), 0) FROM undo_written WHERE stamp IS NULL AND name = {expression(table.name)}"
    return f"(({expected}) - (SELECT count(*) FROM {identifier(table.name)}))"


def _counted_rows(count: str) -> str:
    """The expression for "1 row" or "2 rows", from that for the number."""
    return f"{count} || iif({count} = 1, ' row', ' rows')"


def _column_name(table: CurrentTable, column: str) -> str:
    return f"{identifier(table.name)}.{identifier(column)}"
