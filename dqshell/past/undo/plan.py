"""Decide what an undo creates, drops and changes, in which order, and which tables it has to watch."""

from __future__ import annotations

from collections.abc import Container, Iterator
from dataclasses import dataclass, field

from ...render.literals import expression, identifier
from ...sqltext.quoting import fold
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

    definitions  the length of the SQL of each table and trigger at the end of the log, with its name and table
    conflicts    names of what cannot be taken back, with the reason
    first, last  statements that change the schema before and after the rows
    changed      the tables whose rows are taken back, in order
    dropped      new tables, which must have just these rows
    created      tables that come back
    shadows      rows behind virtual tables, which only triggers may take back
    watched      tables that triggers or foreign keys may write to
    """

    undone: Undone
    definitions: list[tuple[str, str, int]]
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
    sql = "SELECT name, tbl_name, length(sql) FROM sqlite_master WHERE type IN ('table', 'trigger') ORDER BY name, type"
    plan = UndoPlan(undone, present.rows(sql))
    rows: dict[str, list[UndoneRow]] = {}
    for row in undone.rows:
        rows.setdefault(row.table, []).append(row)
    _plan_schema(plan, present, rows, partial)
    tables, virtual = _sort_out(plan, present, rows)
    by_triggers: dict[str, set[str]] = {name: set() for name in tables}
    reached: set[str] = set()
    for name, table in tables.items():
        for statement in _statements(table, rows[name]):
            triggered, others = present.reached(statement)
            by_triggers[name] |= triggered
            is_own_parent = any(one.child == one.parent == name for one in present.references)
            reached |= triggered | (others if is_own_parent else others - {name})
    for name in order_tables({name: rows[name] for name in tables}, by_triggers, present.references):
        plan.changed.append(TablePlan(tables[name], *order_rows(tables[name], rows[name], present.references)))
    for name in sorted(virtual - reached):
        plan.conflicts.append((name, "it is a virtual table, and no trigger takes its changes back"))
    for name in sorted((reached & present.virtual) - virtual):
        plan.conflicts.append((name, "it is a virtual table that a trigger would change"))
    watched = [present.table(name) for name in sorted(reached) if not _owner(name, present)]
    plan.watched = [one for one in watched if one]
    return plan


def _plan_schema(plan: UndoPlan, present: Present, rows: dict[str, list[UndoneRow]], partial: bool) -> None:
    """Plan to drop what is new, and to create what was dropped. Removes the rows of tables that go, or cannot come."""
    definitions = plan.undone.definitions
    new_names = {one.key for one in definitions if one.before is None}
    for one in sorted(definitions, key=lambda one: (one.after or one.before or {})["type"] == "table"):
        kind, name = str((one.after or one.before or {})["type"]), str(one.key)
        now = present.definition(kind, one.after["name"] if one.after else name)
        if _owner(name, present):
            continue
        if one.after and (partial or name in present.virtual or (kind == "table" and one.before)):
            what = "it is new" if one.before is None else "its definition was changed"
            plan.conflicts.append((name, what if partial else f"{what}, which an undo cannot take back"))
            continue
        if now != (one.after["sql"] if one.after else None) or (one.after and _is_used(name, present, new_names)):
            plan.conflicts.append((name, f"the {kind} was changed since" if one.after else f"the {kind} exists again"))
            rows.pop(name if kind == "table" else "", None)
            continue
        if one.after:
            if kind == "table" and (table := present.table(name)):
                plan.dropped.append(TablePlan(table, rows.pop(name, [])))
            plan.first.append(f"DROP {kind.upper()} {identifier(name)}")
            present.change(plan.first[-1])
        if one.before and kind == "table":
            plan.created.add(name)
            plan.first.append(str(one.before["sql"]))
            present.change(plan.first[-1])
            if count := plan.undone.counters.get(name):
                plan.first.append(f"INSERT INTO sqlite_sequence VALUES ({expression(name)}, {count})")
        elif one.before:
            plan.last.append(str(one.before["sql"]))


def _is_used(name: str, present: Present, new_names: Container[object]) -> bool:
    """Whether a later index, trigger or foreign key belongs to this table."""
    later = present.rows("SELECT 1 FROM sqlite_master WHERE tbl_name = ? AND name != tbl_name AND sql NOT NULL", name)
    return bool(later) or any(one.parent == name and one.child not in new_names for one in present.references)


def _sort_out(plan: UndoPlan, present: Present, rows: dict[str, list[UndoneRow]]) -> tuple[dict[str, Table], set[str]]:
    """The tables whose rows statements can take back, and the virtual tables that were changed."""
    tables, virtual = {}, set()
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
    there = {name for (name,) in present.rows("SELECT name FROM pragma_table_xinfo(?)", table.name)}
    return next((name for row in rows for name in (*(row.before or ()), *(row.after or ())) if name not in there), "")


def _owner(name: str, present: Present) -> str:
    """The virtual table whose data is in this one, or ""."""
    owner, _, part = name.rpartition("_")
    return owner if owner in present.virtual and fold(part) in _SHADOWS else ""


def _statements(table: Table, rows: list[UndoneRow]) -> Iterator[str]:
    """Yield a statement of each kind that these rows need."""
    name = identifier(table.name)
    if any(row.before is None for row in rows):
        yield f"DELETE FROM {name} WHERE random()"
    if any(row.after is None for row in rows):
        yield f"INSERT INTO {name} DEFAULT VALUES"
    if columns := sorted({one for row in rows if row.after for one in row.changed if one in table.columns}):
        yield f"UPDATE {name} SET {', '.join(f'{identifier(one)} = random()' for one in columns)}"
