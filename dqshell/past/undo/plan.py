"""Decide what an undo creates, drops and changes, in which order, and which tables it has to watch."""

from __future__ import annotations

from collections.abc import Container, Iterator
from dataclasses import dataclass, field

from ...render.literals import expression, identifier
from ...sqltext.quoting import fold
from ...sqltext.schema import SchemaObject
from .current_schema import Present, Table
from .order import order_rows, order_tables
from .rows import Undone, UndoneRow

_SHADOWS = "config content data docsize idx node parent rowid segdir segments stat".split()  # of FTS and R*Tree
_COMPARED = "content", "docsize"  # the others differ even if the same is indexed


@dataclass
class TablePlan:
    """The `rows` of a table, in order. `aside`: those whose unique values another row needs first."""

    table: Table
    rows: list[UndoneRow]
    aside: list[UndoneRow] = field(default_factory=list)


@dataclass
class UndoPlan:
    """What to do.

    definitions  the tables and triggers at the end of the log
    conflicts    names of what cannot be taken back, with the reason
    first, last  statements that change the schema before and after the rows
    changed      the tables whose rows are taken back, in order
    dropped      new tables, which must have just these rows
    created      tables that come back
    shadows      rows behind virtual tables, which only triggers may take back
    watched      tables that triggers or foreign keys may write to
    """

    undone: Undone
    definitions: list[SchemaObject]
    conflicts: list[tuple[str, str]] = field(default_factory=list)
    first: list[str] = field(default_factory=list)
    last: list[str] = field(default_factory=list)
    changed: list[TablePlan] = field(default_factory=list)
    dropped: list[TablePlan] = field(default_factory=list)
    created: set[str] = field(default_factory=set)
    shadows: list[TablePlan] = field(default_factory=list)
    watched: list[Table] = field(default_factory=list)


def make_plan(undone: Undone, present: Present, *, partial: bool) -> UndoPlan:
    """Make the plan, and change the schema of `present` as it will."""
    plan = UndoPlan(undone, present.schema.objects("table", "trigger"))
    rows: dict[str, list[UndoneRow]] = {}
    for row in undone.rows:
        rows.setdefault(row.table, []).append(row)
    _plan_schema(plan, present, rows, partial)
    tables, virtual = _sort_out(plan, present, rows)
    by_triggers = {}
    reached: set[str] = set()
    for name, table in tables.items():
        by_triggers[name], by_foreign_keys = _side_effects(table, rows[name], present)
        reached |= by_triggers[name] | by_foreign_keys
    for name in order_tables({name: rows[name] for name in tables}, by_triggers, present.references):
        plan.changed.append(TablePlan(tables[name], *order_rows(tables[name], rows[name], present.references)))
    for name in sorted(virtual - reached):
        plan.conflicts.append((name, "it is a virtual table, and no trigger takes its changes back"))
    for name in sorted((reached & present.virtual) - virtual):
        plan.conflicts.append((name, "it is a virtual table that a trigger would change"))
    watched = [present.table(name) for name in sorted(reached) if not _owner(name, present)]
    plan.watched = [one for one in watched if one]
    return plan


def _side_effects(table: Table, rows: list[UndoneRow], present: Present) -> tuple[set[str], set[str]]:
    """The tables that may be written to when these rows are taken back: by triggers, and by foreign keys."""
    by_triggers: set[str] = set()
    by_foreign_keys: set[str] = set()
    for statement in _statements(table, rows):
        triggered, others = present.reached(statement)
        by_triggers |= triggered
        by_foreign_keys |= others
    # SQLite also names the table of the statement itself, which counts only if it refers to itself.
    if not any(one.child == one.parent == table.name for one in present.references):
        by_foreign_keys.discard(table.name)
    return by_triggers, by_foreign_keys


def _plan_schema(plan: UndoPlan, present: Present, rows: dict[str, list[UndoneRow]], partial: bool) -> None:
    """Plan to drop what is new, and to create what was dropped. Removes the rows of tables that go, or cannot come."""
    definitions = plan.undone.definitions
    new_names = {one.key for one in definitions if one.before is None}
    # Tables come last: a new one counts as used until its new indexes and triggers are dropped.
    for one in sorted(definitions, key=lambda one: _kind(one) == "table"):
        name = str(one.key)
        if _owner(name, present):  # it comes and goes with its virtual table
            continue
        if why := _why_irreversible(one, present, partial):
            plan.conflicts.append((name, why))
        elif why := _why_outdated(one, present, new_names):
            plan.conflicts.append((name, why))
            if _kind(one) == "table":
                rows.pop(name, None)
        else:
            if one.after:
                _plan_drop(plan, present, one, rows)
            if one.before:
                _plan_creation(plan, present, one, str(one.before["sql"]))


def _kind(definition: UndoneRow) -> str:
    """Whether this is a "table", an "index", a "view" or a "trigger"."""
    return str((definition.after or definition.before or {})["type"])


def _why_irreversible(definition: UndoneRow, present: Present, partial: bool) -> str:
    """Why an undo does not drop what the transactions have created or altered; "" if it may."""
    if not definition.after:
        return ""
    what = "it is new" if definition.before is None else "its definition was changed"
    if partial:
        return what
    is_altered_table = _kind(definition) == "table" and definition.before
    if is_altered_table or str(definition.key) in present.virtual:
        return f"{what}, which an undo cannot take back"
    return ""


def _why_outdated(definition: UndoneRow, present: Present, new_names: Container[object]) -> str:
    """How later transactions have changed this part of the schema; "" if it is as ours left it."""
    kind, name, after = _kind(definition), str(definition.key), definition.after
    if not after:
        if present.definition(kind, name) is None:
            return ""
        return f"the {kind} exists again"
    if present.definition(kind, after["name"]) != after["sql"] or _is_used(name, present, new_names):
        return f"the {kind} was changed since"
    return ""


def _plan_drop(plan: UndoPlan, present: Present, definition: UndoneRow, rows: dict[str, list[UndoneRow]]) -> None:
    kind, name = _kind(definition), str(definition.key)
    if kind == "table" and (table := present.table(name)):
        plan.dropped.append(TablePlan(table, rows.pop(name, [])))
    sql = f"DROP {kind.upper()} {identifier(name)}"
    plan.first.append(sql)
    present.change(sql)


def _plan_creation(plan: UndoPlan, present: Present, definition: UndoneRow, sql: str) -> None:
    if _kind(definition) != "table":
        plan.last.append(sql)  # after the rows, so that no trigger runs for them
        return
    name = str(definition.key)
    plan.created.add(name)
    plan.first.append(sql)
    present.change(sql)
    if count := plan.undone.counters.get(name):
        plan.first.append(f"INSERT INTO sqlite_sequence VALUES ({expression(name)}, {count})")


def _is_used(name: str, present: Present, new_names: Container[object]) -> bool:
    """Whether a later index, trigger or foreign key belongs to this table."""
    if any(one.sql for one in present.schema.objects("index", "trigger", table=name)):
        return True
    return any(one.parent == name and one.child not in new_names for one in present.references)


def _sort_out(plan: UndoPlan, present: Present, rows: dict[str, list[UndoneRow]]) -> tuple[dict[str, Table], set[str]]:
    """The tables whose rows statements can take back, and the virtual tables that were changed."""
    tables = {}
    virtual = set()
    for name, some in rows.items():
        table = present.table(name)
        if owner := _owner(name, present):  # to change only some of these rows would damage it
            virtual.add(owner)
            if table and name.endswith(_COMPARED):
                plan.shadows.append(TablePlan(table, some))
        elif table is None:
            plan.conflicts.append((name, "the table was dropped or renamed since"))
        elif gone := _lacking(table, some, present):
            plan.conflicts.append((name, f"the table has no column {gone} any more"))
        else:
            tables[name] = table
    return tables, virtual


def _lacking(table: Table, rows: list[UndoneRow], present: Present) -> str:
    """A column that these rows have, and the table has not, or ""."""
    there = {column.name for column in present.schema.columns(table.name)}
    return next((name for row in rows for name in (*(row.before or ()), *(row.after or ())) if name not in there), "")


def _owner(name: str, present: Present) -> str:
    """The virtual table whose data is in this one, or ""."""
    owner, _, part = name.rpartition("_")
    if owner in present.virtual and fold(part) in _SHADOWS:
        return owner
    return ""


def _statements(table: Table, rows: list[UndoneRow]) -> Iterator[str]:
    """Yield a statement of each kind that these rows need."""
    name = identifier(table.name)
    if any(row.before is None for row in rows):
        yield f"DELETE FROM {name} WHERE random()"
    if any(row.after is None for row in rows):
        yield f"INSERT INTO {name} DEFAULT VALUES"
    if columns := sorted({one for row in rows if row.after for one in row.changed if one in table.columns}):
        yield f"UPDATE {name} SET {', '.join(f'{identifier(one)} = random()' for one in columns)}"
