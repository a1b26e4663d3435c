"""Decide what an undo creates, drops and changes, in which order, and which tables it has to watch.

The plan is made from the net changes of the undone transactions (net_changes.py), and undo_script.py turns it into SQL.
For an undo of `DROP TABLE tags`, it has:

    schema_first   CREATE TABLE tags(name)
    changed        the rows of tags, to be inserted
    schema_last    CREATE INDEX by_name ON tags(name)

What cannot be undone at all, such as a change of a table that was dropped since, goes into `conflicts`.

The statements of an undo fire triggers and foreign key actions like any others. The tables that these may write to are
*watched*: the script checks that none of their other rows change. An *audit table* is one that triggers write to,
and in which the transactions have only added rows. An *update time* is a column like updated_at, which a trigger keeps
up to date (current_schema.py).
"""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain

from ....render.literals import expression, identifier
from ....sqltext.quoting import fold
from ....sqltext.schema import SchemaObject
from ....system.ordering import sort_topologically
from ....wire.values import Value
from .current_schema import CurrentDatabase, CurrentTable, Reference
from .identity import RowIdentity
from .later import LaterEntries
from .net_changes import UndoneChanges, UndoneRow, identity_of
from .terms import key_of, loosely, values_of

# FTS and R*Tree keep their data in ordinary "shadow" tables, whose names are that of the virtual table and a suffix.
_SHADOW_SUFFIXES = "config content data docsize idx node parent rowid segdir segments stat".split()
_COMPARED_SUFFIXES = "content", "docsize"  # the other shadow tables may differ even for the same indexed rows


@dataclass
class TablePlan:
    """The rows of one table that are undone."""

    table: CurrentTable
    rows: list[UndoneRow]  # in the order of their statements
    aside: list[UndoneRow] = field(default_factory=list)  # rows whose unique values must first be freed for other rows
    is_audit: bool = False  # whether triggers of other tables write to it, and all these rows are new


@dataclass
class UndoPlan:
    """Everything that an undo script changes and checks. undo_script.py turns it into statements."""

    undone: UndoneChanges
    current: CurrentDatabase  # a private copy of the database at the end of the log
    later: LaterEntries  # the changes by the entries that are not undone
    identity: RowIdentity  # tells whether a key has meant the same row throughout
    is_partial: bool  # whether the undo skips what cannot be undone, instead of changing nothing
    definitions: list[SchemaObject]  # the tables and triggers at the end of the log
    is_signed: bool = False  # whether future undos can recognize this one as an undo (see later.py)
    conflicts: list[tuple[str, str]] = field(default_factory=list)  # what cannot be undone, and why
    schema_first: list[str] = field(default_factory=list)  # changes of the schema before the rows are undone
    schema_last: list[str] = field(default_factory=list)  # changes of the schema after that
    changed: list[TablePlan] = field(default_factory=list)  # tables whose rows are undone, in order
    dropped: list[TablePlan] = field(default_factory=list)  # new tables, which must have just these rows
    created: set[str] = field(default_factory=set)  # tables that come back
    shadows: list[TablePlan] = field(default_factory=list)  # behind virtual tables; only triggers may change them
    watched: dict[str, CurrentTable] = field(default_factory=dict)  # those that triggers or foreign keys may write to
    may_gain_rows: set[str] = field(default_factory=set)  # watched tables to which triggers may add rows
    kept_audits: list[str] = field(default_factory=list)  # audit tables whose new rows stay, as a trigger demands

    @cached_property
    def tables(self) -> dict[str, TablePlan]:
        """The changed and the dropped tables, by name. Use it only when the plan is complete."""
        return {one.table.name: one for one in [*self.changed, *self.dropped]}


def make_plan(undone: UndoneChanges, current: CurrentDatabase, later: LaterEntries, *, partial: bool) -> UndoPlan:
    """Make the plan, and change the schema of `current` as the undo will.

    In each row, `before` is None if the transactions have inserted it, and `after` is None if they have deleted it.
    """
    definitions = current.schema.objects("table", "trigger")
    plan = UndoPlan(undone, current, later, RowIdentity(later, current), partial, definitions)
    rows: dict[str, list[UndoneRow]] = {}
    is_only_time = all(row.changes_only(later.trigger_columns[row.table].update_times) for row in undone.rows)
    for row in undone.rows:
        rows.setdefault(row.table, []).append(_with_current_timestamps(row, later, is_only_time))
    _plan_schema(plan, rows)
    tables, virtual = _classify_tables(plan, rows)
    audits = _plan_audits(plan, tables, rows)
    _check_unchanged(plan)
    by_triggers = {}
    reached: set[str] = set()
    for name, table in tables.items():
        by_triggers[name], by_foreign_keys = _side_effects(table, rows[name], current)
        reached |= by_triggers[name] | by_foreign_keys
    for name in _order_tables({name: rows[name] for name in tables}, by_triggers, current.references):
        ordered, aside = _order_rows(tables[name], rows[name], current.references)
        plan.changed.append(TablePlan(tables[name], ordered, aside, is_audit=name in audits))
    # Only triggers can undo the changes of a virtual table. So the virtual tables that the transactions have changed
    # (`virtual`) must be exactly those that the undo may write to as a side effect (`reached`).
    for name in sorted(virtual - reached):
        plan.conflicts.append((name, "this is a virtual table, and no trigger undoes its changes"))
    for name in sorted((reached & current.virtual) - virtual):
        plan.conflicts.append((name, "the undo would fire a trigger that changes this virtual table"))
    watched = [current.table(name) for name in sorted(reached) if not _virtual_owner(name, current)]
    plan.watched = {table.name: table for table in watched if table}
    # Triggers may not add rows to a table that gets old rows back, because an added row might duplicate one of them.
    restored = {name for name in tables if any(row.before for row in rows[name])}
    plan.may_gain_rows = {other for name in tables for other in by_triggers[name] - {name}} - restored
    plan.is_signed = all(_may_sign(plan, table, row) for table in tables.values() for row in rows[table.name])
    return plan


def _with_current_timestamps(row: UndoneRow, later: LaterEntries, is_only_time: bool) -> UndoneRow:
    """Return the row with its latest timestamps in `after`, if later entries have changed nothing else in it.

    So a newer updated_at alone does not prevent the undo. The timestamps that a later entry has set are listed in
    `later_times`, and are not set back.

    `is_only_time` says that the undone transactions have changed nothing but timestamps. To keep the later ones would
    then leave nothing to undo, so such a row is returned as it is.

    `row.changes` and `table.newest` have pairs of an entry and its change. `is_same` ignores the update times.
    """
    times = later.trigger_columns[row.table].update_times
    if not (times and row.after):
        return row
    table = later.table(row.table)
    entry, newest = table.newest.get(identity_of(row), row.changes[-1])
    if entry <= row.last_entry or not newest.after or not table.is_same(row.after, newest.after):
        return row
    after = {name: newest.after.get(name, value) for name, value in row.after.items()}
    is_set_since = bool(table.of(row, row.last_entry, later.last + 1))  # by a later entry that is no undo
    if is_set_since and is_only_time:
        return row
    kept = tuple(name for name in times if is_set_since and after.get(name) != row.after.get(name))
    return replace(row, after=after, later_times=kept)


def _may_sign(plan: UndoPlan, table: CurrentTable, row: UndoneRow) -> bool:
    """Whether this row allows the undo to be recognized as one by future undos (see later.py).

    A row prevents that in two cases:

    - Only its rowid identifies it, and a partial undo may bring it back with another rowid.
    - A future undo could match our change with the wrong earlier change of the row.
    """
    may_get_another_rowid = plan.is_partial and row.after is None and table.rowid in key_of(table, row)
    return not may_get_another_rowid and plan.later.is_unmistakable(row)


def _plan_audits(plan: UndoPlan, tables: dict[str, CurrentTable], rows: dict[str, list[UndoneRow]]) -> set[str]:
    """Return the audit tables: those that triggers of other tables write to, and that have only got new rows.

    If a trigger forbids deleting from one, that table is removed from `tables`. For any other, the rows that a later
    entry has deleted are removed from `rows`.
    """
    triggered: set[str] = set()
    for table in tables.values():
        triggered |= plan.current.triggered_tables(table)
    audits = {name for name in tables if name in triggered and not any(row.before for row in rows[name])}
    for name in sorted(audits):
        if plan.current.forbids_deleting(name):
            plan.kept_audits.append(name)
            del tables[name]
        else:  # programs often prune such tables, so a row that is already gone is no conflict
            rows[name] = [row for row in rows[name] if not plan.identity.is_gone(row)]
    return audits


def _check_unchanged(plan: UndoPlan) -> None:
    """Add a conflict for each row that looks as it did before the transactions, but may be another row.

    `row_break` finds a reason for that doubt, such as an entry that gave the same key to a new row.
    """
    for row in plan.undone.unchanged:
        table = plan.current.table(row.table)
        if table and (found := plan.identity.row_break(table, row, row.first_entry, row.last_entry)):
            plan.conflicts.append((row.table, f"a row of this table seems to be as it was, but {found.why}"))


def _side_effects(table: CurrentTable, rows: list[UndoneRow], current: CurrentDatabase) -> tuple[set[str], set[str]]:
    """The tables that may be written to when these rows are undone: by triggers, and by foreign keys."""
    writes = current.writes(
        table,
        deletes=any(row.before is None for row in rows),
        inserts=any(row.after is None for row in rows),
        updates={column for row in rows if row.after for column in row.changed if column in table.columns},
    )
    by_triggers = {write.table for write in writes if write.is_triggered}
    by_foreign_keys = {write.table for write in writes if not write.is_triggered}
    # SQLite also names the table of the statement itself, which counts only if it refers to itself.
    if not any(reference.child == reference.parent == table.name for reference in current.references):
        by_foreign_keys.discard(table.name)
    return by_triggers, by_foreign_keys


def _plan_schema(plan: UndoPlan, rows: dict[str, list[UndoneRow]]) -> None:
    """Plan to drop what is new, and to create what was dropped.

    Removes from `rows` the tables that the undo drops, and those that later entries have altered or created again.

    Each of the `definitions` is a changed row of sqlite_master, whose `key` is the name of the object.
    """
    current, definitions = plan.current, plan.undone.definitions
    new_names = {definition.key for definition in definitions if definition.before is None}
    # Tables come last: a new one counts as used until its new indexes and triggers are dropped.
    for definition in sorted(definitions, key=lambda definition: _kind(definition) == "table"):
        name = str(definition.key)
        if _virtual_owner(name, current):  # it comes and goes with its virtual table
            continue
        if why := _why_irreversible(definition, current, plan.is_partial):
            plan.conflicts.append((name, why))
        elif why := _why_outdated(definition, current, new_names):
            plan.conflicts.append((name, why))
            if _kind(definition) == "table":
                rows.pop(name, None)
        else:
            if definition.after:
                _plan_drop(plan, definition, rows)
            if definition.before:
                _plan_creation(plan, definition, str(definition.before["sql"]))


def _kind(definition: UndoneRow) -> str:
    """Return the kind of a definition: "table", "index", "view" or "trigger"."""
    return str((definition.after or definition.before or {})["type"])


def _why_irreversible(definition: UndoneRow, current: CurrentDatabase, partial: bool) -> str:
    """Why an undo does not drop what the transactions have created or altered; "" if it may.

    A partial undo leaves all such objects as they are. A whole one drops them, except for a virtual or altered table.
    """
    if not definition.after:
        return ""
    reason = "these entries created it" if definition.before is None else "its definition was changed"
    if partial:
        return reason
    is_altered_table = _kind(definition) == "table" and definition.before
    if is_altered_table or str(definition.key) in current.virtual:
        return f"{reason}, which cannot be undone"
    return ""


def _why_outdated(definition: UndoneRow, current: CurrentDatabase, new_names: Container[object]) -> str:
    """How later transactions have changed this part of the schema; "" if it is as the undone ones left it."""
    kind, name, after = _kind(definition), str(definition.key), definition.after
    if not after:
        if current.definition(kind, name) is None:
            return ""
        return f"the dropped {kind} exists again"
    is_used = kind == "table" and _is_used(name, current, new_names)  # a trigger may have the name of a table
    if current.definition(kind, after["name"]) != after["sql"] or is_used:
        return f"a later transaction changed the {kind}"
    return ""


def _plan_drop(plan: UndoPlan, definition: UndoneRow, rows: dict[str, list[UndoneRow]]) -> None:
    kind, name = _kind(definition), str(definition.key)
    if kind == "table" and (table := plan.current.table(name)):
        plan.dropped.append(TablePlan(table, rows.pop(name, [])))
    sql = f"DROP {kind.upper()} {identifier(name)}"
    plan.schema_first.append(sql)
    plan.current.change(sql)


def _plan_creation(plan: UndoPlan, definition: UndoneRow, sql: str) -> None:
    if _kind(definition) != "table":
        plan.schema_last.append(sql)  # after the rows, so that no trigger runs for them
        return
    name = str(definition.key)
    plan.created.add(name)
    plan.schema_first.append(sql)
    plan.current.change(sql)
    # The table comes back with its counter, so that AUTOINCREMENT does not give out an old id again.
    if count := plan.undone.counters.get(name):
        plan.schema_first.append(f"INSERT INTO sqlite_sequence VALUES ({expression(name)}, {count})")


def _is_used(name: str, current: CurrentDatabase, new_names: Container[object]) -> bool:
    """Whether a later index, trigger or foreign key belongs to this table."""
    # The index behind a constraint has no SQL, and is a part of the table itself.
    if any(entry.sql for entry in current.schema.objects("index", "trigger", table=name)):
        return True
    return any(reference.parent == name and reference.child not in new_names for reference in current.references)


def _classify_tables(plan: UndoPlan, rows: dict[str, list[UndoneRow]]) -> tuple[dict[str, CurrentTable], set[str]]:
    """Return the tables whose rows statements can undo, and the names of the virtual tables that were changed.

    Any other table becomes a conflict in the plan.
    """
    tables = {}
    virtual = set()
    for name, table_rows in rows.items():
        table = plan.current.table(name)
        if owner := _virtual_owner(name, plan.current):  # to change only some of these rows would damage it
            virtual.add(owner)
            if table and name.endswith(_COMPARED_SUFFIXES):
                plan.shadows.append(TablePlan(table, table_rows))
        elif table is None:
            plan.conflicts.append((name, "a later transaction dropped or renamed the table"))
        elif gone := _missing_column(table, table_rows, plan.current):
            plan.conflicts.append((name, f"the table has no column {gone} any more"))
        else:
            tables[name] = table
    return tables, virtual


def _missing_column(table: CurrentTable, rows: list[UndoneRow], current: CurrentDatabase) -> str:
    """Name a column that these rows have, and the table no longer has; "" if there is none."""
    existing = {column.name for column in current.schema.columns(table.name)}
    for row in rows:
        for name in chain(row.before or (), row.after or ()):
            if name not in existing:
                return name
    return ""


def _virtual_owner(name: str, current: CurrentDatabase) -> str:
    """Name the virtual table of which this is a shadow table; "" if it is none."""
    owner, _, part = name.rpartition("_")
    if owner in current.virtual and fold(part) in _SHADOW_SUFFIXES:
        return owner
    return ""


# The order of the statements, in which triggers, foreign keys and unique values must not be in the way.
#
# Suppose that a transaction deleted user 6, 'bob', and renamed user 7 from 'ann' to 'bob'. If names are unique, the
# undo must rename user 7 before it inserts user 6. If two rows have exchanged their names, no order works. Then one of
# them is *put aside*: the script first gives it a random value.


def _order_tables(
    rows: Mapping[str, Sequence[UndoneRow]], by_triggers: Mapping[str, set[str]], references: Sequence[Reference]
) -> list[str]:
    """The tables in the order in which to change them. If two rules conflict, the earlier one wins.

    1. A table comes before those that its triggers write to. A trigger may already restore rows there, and
       the statements for those rows then have nothing left to do.
    2. If a table loses or changes rows, those that refer to it come first, so that nothing cascades.
    3. Otherwise a parent table comes before its children, because their triggers may look for the parent row.
    """
    relevant = [reference for reference in references if reference.child in rows and reference.parent in rows]
    losing = {name for name in rows if any(row.after for row in rows[name])}
    pairs = [(name, other) for name in rows for other in sorted(by_triggers[name]) if other in rows]
    pairs += [(reference.child, reference.parent) for reference in relevant if reference.parent in losing]
    pairs += [(reference.parent, reference.child) for reference in relevant]
    earlier: dict[str, set[str]] = {name: set() for name in rows}  # the tables before each, also indirectly
    for first, second in pairs:
        if first != second and second not in earlier[first]:  # otherwise, an earlier pair says the opposite
            for name in rows:
                if name == second or second in earlier[name]:
                    earlier[name] |= {first, *earlier[first]}
    # A table has more predecessors than any of its predecessors has, so their number gives the order.
    return sorted(rows, key=lambda name: len(earlier[name]))


def _order_rows(
    table: CurrentTable, rows: Sequence[UndoneRow], references: Sequence[Reference]
) -> tuple[list[UndoneRow], list[UndoneRow]]:
    """The rows of a table in order, and those of them whose unique values must be put aside first.

    A row gives up a unique value before another gets it. A new row is deleted after those that refer to it.
    """
    rows = sorted(rows, key=_phase)
    graph: dict[UndoneRow, list[UndoneRow]] = {row: [] for row in rows}  # for each row, those that come before it
    for unique in table.uniques:
        wanted = {row: values_of(row.before, unique) for row in rows}
        for row, holder in _with_holders(wanted, rows, unique):
            graph[row].append(holder)
    new_rows = [row for row in rows if row.before is None]
    for reference in references:
        if reference.child == reference.parent == table.name:
            keys = {row: values_of(row.after, reference.columns) for row in rows}
            for child, parent in _with_holders(keys, new_rows, reference.to):
                graph[parent].append(child)
    order, in_circles = sort_topologically(graph)
    return order, [row for row in in_circles if row.before]


def _phase(row: UndoneRow) -> int:
    """Rank a row by the statement that undoes it: DELETE, then UPDATE, then INSERT.

    In this order, unique values are free when they are needed.
    """
    if row.before is None:
        return 0
    if row.after is not None:
        return 1
    return 2


def _with_holders(
    sought: Mapping[UndoneRow, tuple[Value, ...] | None], others: Iterable[UndoneRow], columns: Iterable[str]
) -> Iterator[tuple[UndoneRow, UndoneRow]]:
    """Pair each row with the holder of its `sought` values: another of the `others`, which has them in `columns`."""
    holders = {loosely(values): other for other in others if (values := values_of(other.after, columns))}
    for row, values in sought.items():
        holder = holders.get(loosely(values)) if values else None
        if holder is not None and holder is not row:
            yield row, holder
