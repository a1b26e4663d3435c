"""Write the statements that check what an undo has really changed, and that commit it or roll it back.

Triggers and foreign keys can make an undo do more or less than its statements say. Suppose that the undo deletes a
user, and a trigger counts each deletion in the table `stats`. Then the database is not as it was before, and the script
lists "stats 1: a trigger or a foreign key would change this row, too". Such a line is a *finding*. A whole undo rolls
back if there is any finding. A partial undo, which skips the rows that cannot be undone, lists its findings, too. It
rolls back only if it has restored nothing, or if the schema is not the expected one.

To notice side effects, temporary triggers record each change of the *watched* tables, which are those that triggers or
foreign keys may write to. An UPDATE adds two rows to undo_written: the old version with the count -1, and the new one
with +1. If the counts of each version add up to 0, the row is as it was.

Two side effects get only a notice. Triggers may add rows to tables such as an audit table. And update times, such as
updated_at, may get a new time. Each of these has its own rows in undo_written, with the column's name in `stamp`.

In those tables, `what` names a row, and `why` is the finding about it. undo_stays has the findings from before the
changes, and undo_differs those from after them. `plan.changed` has the tables whose rows are undone, and `plan.shadows`
those in which virtual tables store their data. `plan.schema_first` and `plan.schema_last` change the schema
before and after the rows.

Helpers such as `label`, `exists` and `is_back` (terms.py) return SQL. `with_reason` makes a finding from a row's name,
a reason, and the SQL condition under which it holds. A *merged* row has later changes in other columns, which stay, so
only its `merge.columns` get their old values (merges.py).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import product

from ....render.literals import expression, identifier
from ....sqltext.chains import joined
from .current_schema import CurrentTable
from .findings import make_finding, record, with_reason
from .merges import MergedColumns, is_merged
from .plan import UndoPlan
from .rows import UndoneRow
from .terms import equals, exists, has_key, has_values, is_back, is_row, label, label_in_trigger, only, without

# For each event, the versions of a row that a trigger notes: -1 for one that went, +1 for one that came.
_EVENTS = {"INSERT": [("new", 1)], "DELETE": [("old", -1)], "UPDATE": [("old", -1), ("new", 1)]}


class ResultCheck:
    """Writes these parts of a script: `watch_tables` before the changes, and `check` and `clean_up` after them."""

    def __init__(self, plan: UndoPlan, merges: Mapping[UndoneRow, MergedColumns]) -> None:
        self._merges = merges
        self._plan = plan
        self._noted = list(plan.watched.values())  # the tables in undo_written
        if plan.is_partial:  # `has_restored` must see the writes to all undone tables
            self._noted += [one.table for one in plan.changed if one.table.name not in self._plan.watched]

    def watch_tables(self) -> Iterator[str]:
        """Create the triggers that note in undo_written each row that comes or goes in a watched table.

        The columns of undo_written are:

            name     the table
            what     the row, such as 'users 7'
            stamp    the name of an update time, or NULL for all other columns of the row together
            version  the value of that timestamp, or the values of those columns, as text
            count    +1 if this version came, and -1 if it went

        A table that `_is_counted` also gets a row without a version, whose `count` is its number of rows at the start.
        """
        if not (self._noted or self._plan.is_partial):
            return
        yield "-- The table undo_written notes each row that the undo writes, so that step 3 can find side effects."
        yield "CREATE TEMP TABLE undo_written(name, what, stamp, version, count);"
        for number, table in enumerate(self._noted):
            name = expression(table.name)
            for event, sides in _EVENTS.items():
                rows = [
                    f"({name}, {label_in_trigger(table, side)}, {version}, {count})"
                    for side, count in sides
                    for version in _versions(table, side, self._plan.later.trigger_columns[table.name].update_times)
                ]
                trigger = f"undo_{event.lower()}_{number} AFTER {event} ON main.{identifier(table.name)}"
                yield f"CREATE TEMP TRIGGER {trigger} BEGIN INSERT INTO undo_written VALUES {', '.join(rows)}; END;"
            if self._is_counted(table):
                yield f"INSERT INTO undo_written(name, count) SELECT {name}, count(*) FROM {identifier(table.name)};"

    def _is_counted(self, table: CurrentTable) -> bool:
        """Whether the script counts the rows of this table before and after the changes.

        That is needed where REPLACE may delete a row, because such a deletion fires no trigger.
        """
        return bool(table.uniques) or table.name in self._plan.may_gain_rows

    def check(self) -> Iterator[str]:
        yield from record("undo_differs", self._check_result())
        yield from self._check_others()

    def _check_result(self) -> Iterator[str]:
        """Yield the findings that tell, after the changes, what is not as it was before the transactions."""
        plan = self._plan
        for table_plan in plan.changed:
            table = table_plan.table
            why = "a trigger, a constraint or a column's type keeps this row from getting its old values"
            times = plan.later.trigger_columns[table.name].update_times
            for row in table_plan.rows:
                back = self._is_restored(table, row)
                if self._plan.is_partial and row.after is None:  # a deleted row may have come back with another rowid
                    back = exists(table.name, has_values(table, without(row.before, times)) or "1")
                else:
                    yield from self._check_triggered_columns(table, row)
                yield with_reason(label(table, row), why, f"NOT ({back})")
        for table_plan in plan.shadows:
            for row in table_plan.rows:
                why = "the triggers of the virtual table do not undo the change of this row"
                yield with_reason(label(table_plan.table, row), why, f"NOT ({is_back(table_plan.table, row)})")
        for sql in plan.schema_last:
            missing = f"NOT EXISTS (SELECT 1 FROM sqlite_master WHERE sql = {expression(sql)})"
            yield with_reason(expression(" ".join(sql.split())), "this statement failed", missing)
        for table in plan.watched.values():
            if self._is_counted(table):
                yield with_reason(
                    expression(table.name),
                    "the undo fires a trigger that replaces a row of this table",
                    _replaced_rows(table),
                )

    def _is_restored(self, table: CurrentTable, row: UndoneRow) -> str:
        """The condition that a row has the old values that it was to get."""
        back = is_back(table, row, apart_from=self._plan.later.trigger_columns[table.name].update_times)
        if merge := self._merges.get(row):
            has_old_values = exists(table.name, is_row(table, row, only(row.before, merge.columns)))
            return f"{back} OR {is_merged(table, row)} AND {has_old_values}"
        return back

    def _check_triggered_columns(self, table: CurrentTable, row: UndoneRow) -> Iterator[str]:
        """Yield a finding for each column of a row that a trigger may keep from getting its old value.

        That concerns each column that triggers set, such as a version, unless it is an update time.
        """
        for column in self._plan.later.trigger_columns[table.name].others:
            if row.before and column in row.before:
                why = f"a trigger keeps the column {identifier(column)} from getting its old value"
                differs = _is_not_reset(table, row, column)
                if row in self._merges and column not in row.changed:  # a later change of this column is to stay
                    differs += f" AND NOT {is_merged(table, row)}"
                yield with_reason(label(table, row), why, differs)

    def _check_others(self) -> Iterator[str]:
        """Yield the statement that finds rows which have changed, although they are no part of the undo."""
        if not self._plan.watched:
            return
        # A update time may change, but not from or to NULL: a NULL in deleted_at says that a row is not deleted.
        kind = "(stamp IS NULL OR version = 'NULL')"
        # A version that went (`net` < 0) is always a finding. A version that came is allowed in a growing table.
        yield (
            "INSERT OR IGNORE INTO undo_differs SELECT what, ': a trigger or a foreign key would change this row, too' "
            f"FROM ({self._other_rows(kind)}) WHERE net < 0 OR name NOT IN ({self._growing()});"
        )

    def _other_rows(self, kind: str = "stamp IS NULL") -> str:
        """The query for the versions of rows that have come (`net` > 0) or gone, except the rows that the undo is for.

        `kind` is a condition on undo_written. By default, it leaves out the update times.
        """
        watched = [table_plan for table_plan in self._plan.changed if table_plan.table.name in self._plan.watched]
        ours = [label(table_plan.table, row) for table_plan in watched for row in table_plan.rows]
        names = ", ".join(map(expression, sorted(self._plan.watched)))
        return _net_versions(f"{kind} AND name IN ({names}) AND what NOT IN ({', '.join(ours)})")

    def _growing(self) -> str:
        """The names of the growing tables, as a list for SQL's IN; "" if there are none."""
        return ", ".join(map(expression, sorted(self._plan.may_gain_rows.intersection(self._plan.watched))))

    def _notices(self) -> Iterator[str]:
        """Name the tables that have more rows than before the transactions, because triggers keep a log in them."""
        for name in self._plan.kept_audits:
            notice = f"notice: the new rows of {identifier(name)} stay: a trigger forbids deleting them"
            # The FROM clause makes the statement fail after a rollback, so that the notice is not shown then.
            yield f"SELECT {expression(notice)} AS notice FROM (SELECT count(*) FROM undo_stays);"
        if self._growing():
            # The gain of an updated row is 0. A row that REPLACE has written seems new, so those are subtracted.
            gains = f"SELECT name, sum(net) gain FROM ({self._other_rows()}) GROUP BY name, what"
            tables = [table for table in self._plan.watched.values() if table.name in self._plan.may_gain_rows]
            replaced = " ".join(f"WHEN {expression(table.name)} THEN {_replaced_rows(table)}" for table in tables)
            added = f"SELECT name, sum(gain) - CASE name {replaced} END n FROM ({gains}) WHERE gain > 0 GROUP BY name"
            notice = f"'notice: triggers have added ' || {_rows('n')} || ' to ' || name"
            yield f"SELECT {notice} AS notice FROM ({added}) WHERE n > 0;"

    def _timestamp_notices(self) -> Iterator[str]:
        """Name the timestamps that do not have their old values, in any row."""
        timestamps = self._plan.later.trigger_columns
        names = [*self._plan.watched, *(one.table.name for one in self._plan.changed)]
        if not any(timestamps[name].update_times for name in names):
            return
        findings = []
        for plan in self._plan.changed:
            table = plan.table
            times = timestamps[table.name].update_times
            for column, row in product(times, plan.rows):
                if row.before and column in row.before:
                    differs = f"{_is_not_reset(table, row, column)} AND ({self._is_restored(table, row)})"
                    findings.append(make_finding(label(table, row), _column_name(table, column), differs))
        yield "CREATE TEMP TABLE undo_stamped AS SELECT * FROM undo_stays LIMIT 0;"  # fails after a rollback
        yield from record("undo_stamped", findings)
        if self._plan.watched:
            others = self._other_rows("stamp NOT NULL")
            yield f"INSERT INTO undo_stamped SELECT what, stamp FROM ({others}) WHERE net < 0;"
        notice = f"'notice: ' || why || ' differs from before in ' || {_rows('count(*)')} || ': a trigger sets it'"
        yield f"SELECT {notice} AS notice FROM undo_stamped GROUP BY why;"
        yield "DROP TABLE temp.undo_stamped;"

    def has_restored(self) -> str:
        """The condition that a partial undo has changed more than the logs and timestamps that triggers keep."""
        plan = self._plan
        if plan.schema_first or plan.schema_last:  # it undoes a change of the schema, which counts even without rows
            return "1"
        names = [
            expression(one.table.name)
            for one in plan.changed
            if not one.is_audit
            and not all(row.changes_only(plan.later.trigger_columns[row.table].update_times) for row in one.rows)
        ]
        # If the transactions have changed nothing but logs and timestamps, then those count.
        where = f"stamp IS NULL AND name IN ({', '.join(names)})" if names else "1"
        return f"EXISTS ({_net_versions(where)})"

    def clean_up(self) -> Iterator[str]:
        """Yield what follows the verdict: the notices, and the removal of the temporary objects."""
        yield from self._notices()
        yield from self._timestamp_notices()
        for number in range(len(self._noted)):
            yield from [f"DROP TRIGGER temp.undo_{event.lower()}_{number};" for event in _EVENTS]
        yield "DROP TABLE temp.undo_stays;"
        yield "DROP TABLE temp.undo_differs;"
        if self._merges:
            yield "DROP TABLE temp.undo_merged;"
        if self._noted or self._plan.is_partial:
            yield "DROP TABLE temp.undo_written;"


def _net_versions(condition: str) -> str:
    """The query for the versions in undo_written that meet the condition, and whose counts do not add up to 0."""
    return (
        f"SELECT name, what, stamp, sum(count) net FROM undo_written WHERE version NOT NULL AND {condition} "
        "GROUP BY name, what, stamp, version HAVING net != 0"
    )


def _is_not_reset(table: CurrentTable, row: UndoneRow, column: str) -> str:
    """The condition that a row exists, and does not have its old value in this column."""
    assert row.before
    return exists(table.name, f"{has_key(table, row)} AND NOT ({equals(table, column, row.before[column])})")


def _rows(count: str) -> str:
    return f"{count} || iif({count} = 1, ' row', ' rows')"


def _replaced_rows(table: CurrentTable) -> str:
    """The expression for how many rows REPLACE has deleted: the number that our triggers expect, less the real one.

    `watch_tables` has noted the number at the beginning, in a row without a version.
    """
    expected = f"SELECT ifnull(sum(count), 0) FROM undo_written WHERE stamp IS NULL AND name = {expression(table.name)}"
    return f"(({expected}) - (SELECT count(*) FROM {identifier(table.name)}))"


def _versions(table: CurrentTable, side: str, times: Sequence[str]) -> Iterator[str]:
    """Yield `stamp` and `version` for a row in a trigger: for each update time, and for all other values."""
    values = {column: f"quote({side}.{identifier(column)})" for column in table.columns}
    for column in times:
        yield f"{expression(_column_name(table, column))}, {values.pop(column)}"
    yield "NULL, " + joined(" || ',' || ", list(values.values()) or ["''"])


def _column_name(table: CurrentTable, column: str) -> str:
    return f"{identifier(table.name)}.{identifier(column)}"
