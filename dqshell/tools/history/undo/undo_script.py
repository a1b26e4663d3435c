"""Write the SQL script for an undo plan: checks, changes, checks of the result, and the commit or rollback.

`history --undo` only prints the script, and the user runs it later. So the script must find out by itself whether it is
still safe, in plain SQL. Much shortened, it looks like this:

    BEGIN IMMEDIATE;
    INSERT INTO undo_stays ...;     -- 'users 7', if that row has changed since
    UPDATE users SET role = 'admin' WHERE id IS 7 AND NOT EXISTS (SELECT 1 FROM undo_stays);
    INSERT INTO undo_differs ...;   -- 'users 7', if that row does not have its old values now
    DELETE FROM undo_stays ...;     -- the *verdict*: a temporary trigger rolls back if anything was found
    COMMIT;

A *whole* undo changes all rows or none. In a *partial* undo, a row that fails a check *stays* as it is, and the others
are undone. A check is *uncertain* if the log cannot tell whether an id still means the same row. The *watched* tables
are those that triggers or foreign keys may write to. An *update time* is a column like updated_at that a trigger
sets. The script keeps its findings in temporary tables:

    undo_stays    what cannot be undone, found before anything is changed
    undo_merged   the rows of a partial undo in which only other columns have changed since
    undo_differs  what is not as before the transactions, found afterwards
    undo_written  the rows that were written in the watched tables (result_checks.py)
    undo_stamped  the update times that do not have their old values in the end (result_checks.py)

Only the verdict, just before COMMIT, rolls back. So a program that goes on after errors commits nothing either. If a
trigger rolls back earlier, these tables are gone, and each later change of a row fails, because it mentions them.

In a plan, a row whose `before` is None was inserted by the transactions, so the undo deletes it. One whose `after` is
None was deleted, and comes back. A *finding* is the SQL for a row of these tables, with the condition for adding it.
"""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from itertools import product

from ....node_data.replay.timed_log import Log, open_rest
from ....render.literals import expression, identifier
from ....render.value_text import sanitize
from ....sqltext.quoting import fold
from ....system.module_log import ModuleLog
from .checks import Checks
from .current_schema import CurrentDatabase, CurrentTable, open_copy
from .findings import THE_SCHEMA, Check, make_finding, record, verdict, with_reason
from .identity import may_be_another
from .later import LaterEntries, Signatures, signature
from .merges import MergeFinder, is_merged
from .net_changes import UndoneChanges, UndoneRow
from .result_checks import ResultCheck, SideEffectWatch
from .terms import equals, exists, has_key, is_back, is_row, key_of, label, without
from .undo_plan import TablePlan, UndoPlan, make_plan

IN_DOUBT = "in doubt"  # the manual tells users to look for this comment

_log = ModuleLog(__name__)


@dataclass(frozen=True)
class UndoScript:
    """The lines of a script, in parts, so that it can be put together with any advice, or without its doubts."""

    checks: list[str]  # BEGIN, and the checks that are certain
    doubts: list[str]  # the checks that are uncertain
    changes: list[str]  # the changes, and the checks of their result
    ending: list[str]  # what follows the verdict, up to COMMIT
    has_restored: str | None  # in a partial undo, the SQL condition that it has restored anything
    may_merge: bool  # whether it has rows that it may merge with later changes

    def lines(self, advice: str = "") -> list[str]:
        """Return the whole script. If it fails because of its rows, its error ends with the `advice`."""
        return [*self.checks, *self.doubts, *self.changes, *verdict(self.has_restored, advice), *self.ending]


def write_script(log: Log, undone: UndoneChanges, *, partial: bool = False, may_merge: bool = True) -> UndoScript:
    """Write the script. A `partial` one merges rows where it can, unless `may_merge` is false. Raises Error.

    `log` may be only a part of an archive, so the later entries are read from `rest`, which goes up to its real end.
    """
    _log.debug(
        "undoing %d entries, which changed %d rows and %d definitions",
        len(undone.entries),
        len(undone.rows),
        len(undone.definitions),
    )
    with (
        open_rest(log, undone.entries[0]) as rest,
        open_copy(rest, undone.database, rest.last) as copy,
        closing(Signatures(rest, undone.database, undone.entries[0])) as signed,
    ):
        current = CurrentDatabase(copy.connection)
        plan = make_plan(undone, current, LaterEntries(rest, undone, current, signed), partial=partial)
        _log.debug(
            "read the log up to entry %d; the plan changes %d tables, and has %d conflicts",
            rest.last,
            len(plan.changed),
            len(plan.conflicts),
        )
        return _ScriptWriter(plan, MergeFinder(plan, is_on=partial and may_merge)).write()


class _ScriptWriter:
    """Writes the SQL script for a plan, line by line.

    `merges.rows` are the rows that may be *merged*, because later transactions have changed only other columns.
    """

    def __init__(self, plan: UndoPlan, merges: MergeFinder) -> None:
        self._plan = plan
        self._current = plan.current
        self._checks = Checks(plan, merges)
        self._merges = merges
        self._uncertain: list[str] = []  # the findings of uncertain checks
        self._result = ResultCheck(plan, merges.rows)
        self._side_effects = SideEffectWatch(plan)

    def write(self) -> UndoScript:
        checks = list(self._checks_before())  # this fills `_uncertain`
        return UndoScript(
            checks,
            list(self._doubts()),
            list(self._changes()),
            list(self._ending()),
            self._side_effects.has_restored() if self._plan.is_partial else None,
            may_merge=bool(self._merges.rows),
        )

    def _checks_before(self) -> Iterator[str]:
        plan = self._plan
        entries = plan.undone.entries
        subject = f"entry {entries[0]}"
        if len(entries) > 1:
            subject = f"{len(entries)} entries from {entries[0]} to {entries[-1]}"
        extent = "skipping rows that cannot be undone" if plan.is_partial else "all or nothing"
        yield f"-- This undoes {subject} of {sanitize(plan.undone.database)}, {extent}."
        yield f"-- The log ends with entry {plan.later.last}. Only the current values can reveal later changes."
        yield "BEGIN IMMEDIATE;"
        # While the rows come back one by one, a child may be there before its parent.
        yield "PRAGMA defer_foreign_keys=ON;"
        yield "CREATE TEMP TABLE undo_stays(what PRIMARY KEY, why);"
        yield "CREATE TEMP TABLE undo_differs(what PRIMARY KEY, why);"
        yield "-- 1. Check that no later transaction has changed the rows or their tables."
        yield "-- A check reports its message only if its condition (column1) is true when this SQL runs."
        yield "-- Each report is an obstacle to the undo. The table undo_stays collects them, and step 4 lists them."
        yield from self._check_schema()
        yield from self._sign()
        yield from self._find_merged()
        yield from record("undo_stays", self._check_rows())

    def _doubts(self) -> Iterator[str]:
        if self._uncertain:
            yield f'-- Each line that ends with "{IN_DOUBT}" names a row (table and key) that may have been replaced.'
            yield "-- Look at the row's current values. If you know that it is the original row, remove its line."
        for finding in self._uncertain:
            query = f"SELECT column2, column3 FROM (VALUES {finding}) WHERE column1"
            yield f"INSERT OR IGNORE INTO undo_stays {query}; -- {IN_DOUBT}"

    def _changes(self) -> Iterator[str]:
        plan = self._plan
        yield from self._hold_dependents()
        yield from map(_with_semicolon, plan.schema_first)
        yield from self._side_effects.start()
        yield "-- 2. Undo the changes, unless an obstacle prevents it."
        for table_plan in plan.changed:
            yield from self._change_rows(table_plan)
        for table_plan in plan.changed:
            yield from self._reset_timestamps(table_plan)
        yield from map(_with_semicolon, plan.schema_last)
        yield "-- 3. Check that the rows have their old values, and that no other rows have changed."
        yield from record("undo_differs", self._result.findings())
        yield from self._side_effects.check()
        yield "-- 4. List the obstacles, and commit or roll back."

    def _ending(self) -> Iterator[str]:
        yield from self._result.notices(self._side_effects)
        yield from self._side_effects.stop()
        yield "DROP TABLE temp.undo_stays;"
        yield "DROP TABLE temp.undo_differs;"
        if self._merges.rows:
            yield "DROP TABLE temp.undo_merged;"
        yield "COMMIT;"

    def _stays(self, subject: str, why: str, condition: str = "1") -> str:
        """Return the finding that `subject` cannot be undone if the condition holds."""
        if self._plan.is_partial:
            return make_finding(subject, f" stays as it is: {why}", condition)
        return with_reason(subject, why, condition)

    def _sign(self) -> Iterator[str]:
        """Yield the PRAGMA by which future undos recognize this one in the log (see later.py).

        It comes before any trigger can roll back, so that it never runs outside the transaction.
        """
        if self._plan.is_signed:
            [[known]] = self._current.rows("PRAGMA application_id")
            differs = f"(SELECT * FROM pragma_application_id) != {known}"
            yield "-- The next check stops the undo if it would overwrite a newer value of PRAGMA application_id."
            yield from record(
                "undo_stays", [with_reason(THE_SCHEMA, "the value of PRAGMA application_id has changed", differs)]
            )
            yield signature(known)

    def _check_schema(self) -> Iterator[str]:
        """Check that the tables, triggers and foreign keys are those for which the plan was made."""
        plan = self._plan
        names = {fold(name) for name in [*plan.tables, *plan.watched]}
        # A new foreign key to a table that loses or changes rows could cascade. So check the referring tables, too.
        losing = set(plan.watched)
        for table_plan in plan.changed:
            if any(row.after for row in table_plan.rows):
                losing.add(table_plan.table.name)
        referring = {reference.child for reference in self._current.references if reference.parent in losing}
        if not names:
            return
        known = [
            expression(entry.sql)
            for entry in plan.definitions
            if fold(entry.table) in names or (entry.kind == "table" and entry.name in referring)
        ]
        where = f"tbl_name COLLATE NOCASE IN ({', '.join(map(expression, sorted(names)))})"
        if losing:
            parents = f'"table" COLLATE NOCASE IN ({", ".join(map(expression, sorted(losing)))})'
            where += f" OR type = 'table' AND EXISTS (SELECT 1 FROM pragma_foreign_key_list(name) WHERE {parents})"
        objects = f"sqlite_master WHERE type IN ('table', 'trigger') AND ({where})"
        # No two objects have the same SQL, so these two counts show that the sets are equal.
        are_same = f"count(*) = {len(known)} AND total(sql IN ({', '.join(known)})) = {len(known)}"
        differs = f"NOT (SELECT {are_same} FROM {objects})"
        yield "-- The next check stops the undo if the affected tables or triggers are not defined as in the log."
        finding = make_finding(THE_SCHEMA, " differs from the schema in the data directory", differs)
        yield from record("undo_stays", [finding])

    def _find_merged(self) -> Iterator[str]:
        findings = []
        for row in self._merges.rows:
            table = self._plan.tables[row.table].table
            findings.append(make_finding(label(table, row), "", self._merges.condition(table, row)))
        if findings:
            yield "-- The table undo_merged notes the rows in which later transactions changed only other columns."
            yield "CREATE TEMP TABLE undo_merged(what PRIMARY KEY, why);"
            yield from record("undo_merged", findings)

    def _check_rows(self) -> Iterator[str]:
        """Yield the findings that keep rows from being undone. They are tested before anything is changed."""
        plan = self._plan
        for name, why in plan.conflicts:
            yield self._stays(expression(name), why)
        for table_plan in [*plan.dropped, *plan.changed]:
            for row in table_plan.rows:
                for check in self._checks.for_row(table_plan.table, row):
                    finding = self._stays(label(table_plan.table, row), check.why, check.condition)
                    yield from self._unless_uncertain(check, finding)
        for name, check in self._checks.for_related_rows():
            yield from self._unless_uncertain(check, with_reason(name, check.why, check.condition))
        for table_plan in plan.dropped:
            has_more = f"(SELECT count(*) FROM {identifier(table_plan.table.name)}) > {len(table_plan.rows)}"
            yield self._stays(
                expression(table_plan.table.name),
                "the undo would drop this table, but a later transaction added rows to it",
                has_more,
            )

    def _unless_uncertain(self, check: Check, finding: str) -> Iterator[str]:
        """Yield a finding, or keep it for a statement of its own, which a user who knows better can remove."""
        if check.is_uncertain:
            self._uncertain.append(finding)
        else:
            yield finding

    def _hold_dependents(self) -> Iterator[str]:
        """In a partial undo, also skip each row that depends on a skipped one, such as the books of an author."""
        if self._plan.is_partial and (needs := self._checks.needs()):
            pairs = ", ".join(f"({row}, {other})" for row, other in needs)
            yield "-- The next statement also skips the rows that depend on a skipped row, such as its child rows."
            yield (
                f"INSERT OR IGNORE INTO undo_stays WITH RECURSIVE needs(what, other) AS (VALUES {pairs}), "
                "held(what, other) AS (SELECT what, NULL FROM undo_stays "
                "UNION SELECT needs.what, needs.other FROM needs JOIN held ON needs.other = held.what) "
                "SELECT what, ' stays as it is: it depends on ' || other FROM held WHERE other NOT NULL;"
            )

    def _change_rows(self, plan: TablePlan) -> Iterator[str]:
        """Yield the statements that undo the rows of one table.

        In a merged row, the old and the later values together may fail a CHECK. A partial undo then skips that row by
        OR IGNORE, except in two cases:

        - The UPDATE may fire a trigger that writes to other tables. OR IGNORE would also act inside that trigger.
        - The row `is_needed`: children rely on it, and its key may now belong to another row.
        """
        table = plan.table
        policy = self._conflict_policy(table)
        # A partial undo commits even if the result differs, and so might keep a random value.
        if not self._plan.is_partial:
            yield from self._put_aside(plan, policy)
        is_parent = any(reference.parent == table.name for reference in self._current.references)
        may_skip = self._plan.is_partial and not self._current.triggered_tables(table, only_updates=True)
        # The checks have compared the values of each row. Triggers may have changed them since, so only its key counts.
        for row in plan.rows:
            if row.before is None:
                where = f"{has_key(table, row)} AND {self._may_change(table, row)}"
                yield f"DELETE FROM {identifier(table.name)} WHERE {where};"
            elif row.after is None:
                yield self._insert(table, row, policy, is_parent)
            elif row in self._merges.rows and may_skip:
                is_needed = is_parent and may_be_another(table, row.before, row.after)
                yield from self._update(table, row, policy if is_needed else " OR IGNORE")
            else:
                yield from self._update(table, row, policy)

    def _conflict_policy(self, table: CurrentTable) -> str:
        """Return the OR clause that follows INSERT and UPDATE.

        A whole undo uses OR IGNORE, so that a row which violates a constraint is named by the check of the result. But
        any OR clause overrides the clauses inside triggers. That matters in a partial undo, which commits even if the
        result differs. So a partial undo gets a clause only where the table's own ON CONFLICT must be overridden.
        """
        if not self._plan.is_partial:
            return " OR IGNORE"
        if table.has_conflict_clause:
            return " OR ABORT"
        return ""

    def _put_aside(self, plan: TablePlan, policy: str) -> Iterator[str]:
        """Give random values to the unique columns of the rows in `plan.aside`, whose values other rows need first."""
        table = plan.table
        unique = {column for index in table.uniques for column in index if column in table.columns}
        for row in plan.aside:
            aside = [f"{identifier(column)} = abs(random())" for column in row.changed if column in unique]
            if aside:
                where = f"{has_key(table, row)} AND {self._may_change(table, row)}"
                yield f"UPDATE{policy} {identifier(table.name)} SET {', '.join(aside)} WHERE {where};"

    def _insert(self, table: CurrentTable, row: UndoneRow, policy: str, is_parent: bool) -> str:
        """Return the statement that brings a deleted row back. `is_parent`: foreign keys refer to the table.

        The statement does nothing if a row with that key is there already. A partial undo has two exceptions:

        - In a parent table, the statement is skipped only if the row that is there also has the old values. If it were
          skipped for any row with that key, the children that come back would refer to a different row.
        - A row that only its rowid identifies comes back with another rowid, if a new row has taken the old one. This
          exception does not apply in a watched table, because a trigger may have brought that very row back.
        """
        condition = self._may_change(table, row)
        may_get_another_rowid = self._plan.is_partial and table.rowid in key_of(table, row)
        if self._plan.is_partial and is_parent:  # if a trigger has taken its key, fail rather than use that row
            condition += f" AND NOT {is_back(table, row)}"
        elif not may_get_another_rowid or table.name in self._plan.watched:
            condition += f" AND NOT {exists(table.name, has_key(table, row))}"
        values = _old_values(table, row)
        if table.rowid:  # if the old rowid is taken, the subquery gives NULL, and SQLite chooses a new rowid
            is_taken = exists(table.name, f"{table.rowid} = {row.rowid}")
            values = {table.rowid: f"(SELECT {row.rowid} WHERE NOT {is_taken})", **values}
        into = f"{identifier(table.name)}({', '.join(map(identifier, values))})"
        return f"INSERT{policy} INTO {into} SELECT {', '.join(values.values())} WHERE {condition};"

    def _update(self, table: CurrentTable, row: UndoneRow, policy: str) -> Iterator[str]:
        """Yield the statement that gives a row its old values, unless only generated columns differ.

        If the script finds the row to be merged (see merges.py), only `merge.columns` get their old values for certain.
        A column in `merge.triggered` gets it if it has not changed since, and all others keep their present values.
        """
        values = _old_values(table, row)
        if not values:
            return
        condition = self._may_change(table, row)
        # A trigger or an earlier undo may have set the row back.
        if table.name in self._plan.watched or self._plan.is_partial:
            condition += f" AND NOT {is_back(table, row)}"
        if merge := self._merges.rows.get(row):
            for column in values.keys() - merge.columns:
                stays = is_merged(table, row)
                if row.after and column in merge.triggered:
                    stays += f" AND NOT ({equals(table, column, row.after[column])})"
                values[column] = f"iif({stays}, {identifier(column)}, {values[column]})"
        changed = ", ".join(f"{identifier(column)} = {value}" for column, value in values.items())
        yield f"UPDATE{policy} {identifier(table.name)} SET {changed} WHERE {has_key(table, row)} AND {condition};"

    def _reset_timestamps(self, plan: TablePlan) -> Iterator[str]:
        """Set back the timestamps that triggers have just overwritten, if that does not fire them again.

        A column in `row.later_times` was set by a later entry, and gets that later time.
        """
        table = plan.table
        times, resettable, _ = self._plan.later.trigger_columns[table.name]
        if table.name not in self._plan.watched:
            return
        for column, row in product(resettable, plan.rows):
            if row.before and column in row.before:
                old = row.after[column] if row.after and column in row.later_times else row.before[column]
                found = is_row(table, row, without(row.before, times + resettable))
                where = f"{found} AND NOT ({equals(table, column, old)}) AND {self._may_change(table, row)}"
                if column in row.later_times:  # a row that somebody has put back since has a newer time than the log
                    where += f" AND EXISTS (SELECT 1 FROM undo_written WHERE what = {label(table, row)})"
                if row in self._merges.rows:  # a merged row keeps later changes, so its old time would be wrong
                    where += f" AND NOT {is_merged(table, row)}"
                update = f"UPDATE{self._conflict_policy(table)} {identifier(table.name)}"
                yield f"{update} SET {identifier(column)} = {expression(old)} WHERE {where};"

    def _may_change(self, table: CurrentTable, row: UndoneRow) -> str:
        """The condition that the checks allow a row to be changed."""
        if self._plan.is_partial:
            return f"NOT EXISTS (SELECT 1 FROM undo_stays WHERE what = {label(table, row)})"
        return "NOT EXISTS (SELECT 1 FROM undo_stays)"


def _old_values(table: CurrentTable, row: UndoneRow) -> dict[str, str]:
    """The SQL for the value that each column gets back."""
    before = row.before or {}
    return {column: expression(before[column]) for column in row.changed if column in table.columns}


def _with_semicolon(sql: str) -> str:
    """End a statement with a semicolon that no comment hides."""
    if "--" in sql.rpartition("\n")[2]:
        return f"{sql}\n;"
    return f"{sql};"
