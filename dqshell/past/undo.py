"""Write the SQL that takes a transaction back.

Each change is taken back only if its row is still as the transaction left it; for any other row, a line says that it
stays. Triggers run again. So tables with triggers come before those that their triggers write to: what a trigger has
taken back by itself is then found as it was before.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import closing
from graphlib import CycleError, TopologicalSorter

from ..driver import Value
from ..driver.statement import fold
from ..errors import InterfaceError
from ..render.literals import expression, identifier
from ..render.values import sanitize, text_literal
from .changes import DELETE, INSERT, SCHEMA, UNKNOWN, UPDATE, Change, Fields, Key, RowChanges, changed_columns, rows_at
from .log import Log
from .moment import Moment
from .schema import Row, Schema, TableDecoder, read_table

_ORDER = INSERT, UPDATE, DELETE  # so that unique values are free again when they are needed
_MOST_ANDS = 100  # in a row; SQLite refuses an expression that is more than 1,000 deep
_SHADOWS = "config content data docsize idx node parent rowid segdir segments stat".split()  # of FTS and R*Tree


def undo(log: Log, index: int, wanted: str | None = None) -> Iterator[str]:
    """Yield the lines that take the transaction in this entry back. `wanted`: the database that it must concern. Raises
    InterfaceError."""
    log.check(index)
    event = next((event for event in log.events if event.index == index), None)
    if event is None or event.frames is None:
        raise InterfaceError(f"entry {index} changed no database")
    database = event.frames.database
    if wanted not in (None, database):
        raise InterfaceError(f"entry {index} changed the database {database!r}, not {wanted!r}")
    with closing(Moment(log, index - 1, database)) as moment, closing(rows_at(moment, database)) as rows:
        old, counters = rows.schema, _counters(rows)
        changes = rows.take(moment.new_pages(event))
        if any(change.change == UNKNOWN for change in changes):
            log.check_snapshots(f"entry {index} cannot be taken back")
            raise InterfaceError(
                f"entry {index} cannot be taken back: the node has removed what its rows were before",
                advice=f"Entries from {moment.known_from + 1} on can.",
            )
        if lost := next(_lost(rows, old, changes), ""):
            raise InterfaceError(
                f"entry {index} cannot be taken back: it has dropped or renamed {lost}",
                advice=f"The old values are there: open the database with --at {index - 1}.",
            )
        yield f"-- takes entry {index} of {sanitize(database)} back"
        yield "BEGIN IMMEDIATE;"
        yield "PRAGMA defer_foreign_keys=ON;"
        yield from _Undo(rows, old).lines(changes, counters)
        yield "COMMIT;"


def _counters(rows: RowChanges) -> list[Row]:
    """The name of each table with AUTOINCREMENT, and the greatest id that it ever had."""
    found = rows.schema.all.get(("table", "sqlite_sequence"))
    if found is None:
        return []
    table = rows.table("counters", "CREATE TABLE counters(name, seq)")
    return read_table(rows.pages.read, found.root, table)[0]


def _lost(rows: RowChanges, old: Schema, changes: Sequence[Change]) -> Iterator[str]:
    """Yield the dropped virtual tables, and the columns that changed rows had, and their tables have no more."""
    yield from [f"the virtual table {name}" for name in sorted(old.virtual - rows.schema.virtual)]
    for name, before in {one.table: one.before for one in changes if one.change != SCHEMA and one.before}.items():
        if now := rows.schema.all.get(("table", name)):
            columns = rows.table(name, now.sql).columns
            yield from [f"the column {one} of {name}" for one in before if one not in columns]


class _Undo:
    """Writes the statements. `old` and `rows.schema`: the schema before and after the transaction."""

    def __init__(self, rows: RowChanges, old: Schema) -> None:
        self._old = old
        self._new = rows.schema
        both = [*old.all.values(), *self._new.all.values()]
        self._tables = {one.name: rows.table(one.name, one.sql) for one in both if one.has_rows}
        self._triggers: dict[str, list[str]] = {}  # their SQL by table, both folded
        for one in self._new.all.values():
            if one.kind == "trigger":
                self._triggers.setdefault(fold(one.table), []).append(fold(one.sql))

    def lines(self, changes: Sequence[Change], counters: Sequence[Row]) -> Iterator[str]:
        by_table: dict[str, list[Change]] = {}
        definitions = [one for one in changes if one.change == SCHEMA]
        virtual = set()
        for one in changes:
            owner, _, part = one.table.rpartition("_")
            if owner in self._new.virtual and part in _SHADOWS:  # to change only some of these rows would damage it
                virtual.add(owner)
            elif one.change != SCHEMA:
                by_table.setdefault(one.table, []).append(one)
        gone = list(map(_dropped, definitions))
        dropped = [one for key, one in self._old.all.items() if one.sql and key in gone]
        yield from [_ended(one.sql) for one in dropped if one.kind == "table"]
        for owned, count in counters:
            if ("table", owned) in gone:
                yield f"INSERT INTO sqlite_sequence VALUES ({expression(owned)}, {expression(count)});"
        for name in self._sorted(by_table):
            made, changed, deleted = ([one for one in by_table[name] if one.change == kind] for kind in _ORDER)
            table = self._tables[name]
            for one in [*_referring_first(table, [*reversed(made), *_without_collisions(changed)]), *deleted]:
                yield from self._row(table, one)
        yield from [_ended(one.sql) for one in dropped if one.kind != "table"]
        for name in sorted(virtual):
            yield f"SELECT {text_literal(f'{name} is a virtual table, and stays unless a trigger changes it')};"
        for one in definitions:
            if one.after is not None:
                what = "changed" if one.before else "new"
                yield f"SELECT {text_literal(f'{one.key!s} is {what}, and stays')};"

    def _sorted(self, names: Collection[str]) -> list[str]:
        """The tables in an order that suits triggers and foreign keys."""
        order: list[str] = []
        seen = set()

        def add(name: str) -> None:
            if name in seen:
                return
            seen.add(name)
            for other in names:
                refers = any(fold(to) == fold(name) for to, *_ in self._tables[other].foreign_keys)
                if refers or self._writes(other, name):
                    add(other)
            order.append(name)

        for name in names:
            add(name)
        return order

    def _writes(self, table: str, other: str) -> bool:
        """Whether a trigger of a table may write to the other one."""
        return table != other and any(fold(other) in sql for sql in self._triggers.get(fold(table), ()))

    def _row(self, table: TableDecoder, change: Change) -> Iterator[str]:
        name = identifier(table.name)
        before, after = change.before, change.after
        key = self._key(table, change)
        policy = " OR ABORT" if "conflict" in fold(table.sql) else ""  # not always: it overrides that of triggers
        kept = [column for column in table.stored if column in (before or ())]  # the others are new, and stay
        if before is None:
            assert after is not None
            yield f"DELETE FROM {name} WHERE {self._is(table, key, after)}{self._is_free(table)};"
            stays = f"EXISTS (SELECT 1 FROM {name} WHERE {key})"
        elif after is None:
            columns = [identifier(column) for column in kept]
            values = [expression(before[column]) for column in kept]
            if table.rowid:  # if it is taken, NULL chooses another one
                taken = f"SELECT 1 FROM {name} WHERE {table.rowid} = {change.rowid}"
                columns.insert(0, table.rowid)
                values.insert(0, f"(SELECT {change.rowid} WHERE NOT EXISTS ({taken}))")
            there = f"NOT EXISTS (SELECT 1 FROM {name} WHERE {key})"
            yield f"INSERT{policy} INTO {name}({', '.join(columns)}) SELECT {', '.join(values)} WHERE {there};"
            stays = f"NOT EXISTS (SELECT 1 FROM {name} WHERE {self._is(table, key, before)})"
        else:
            new = [column for column in changed_columns(before, after) if column in kept]
            if not new:
                return
            changed = ", ".join(f"{identifier(column)} = {expression(before[column])}" for column in new)
            yield f"UPDATE{policy} {name} SET {changed} WHERE {self._is(table, key, after)};"
            stays = (
                f"NOT EXISTS (SELECT 1 FROM {name} WHERE {self._is(table, self._key(table, change, before), before)})"
            )
        what = f"{table.name} {_shown(change.key)} stays as it is: it was changed since"
        yield f"SELECT {text_literal(what)} WHERE changes() = 0 AND {stays};"
        if fold(table.name) in self._triggers:
            what = f"{table.name} {_shown(change.key)} was taken back, and a trigger has changed it again"
            yield f"SELECT {text_literal(what)} WHERE changes() > 0 AND {stays};"

    def _key(self, table: TableDecoder, change: Change, row: Fields | None = None) -> str:
        """The condition for the row with this key."""
        fields = row or change.after or change.before or {}
        keys = {table.columns[at]: fields.get(table.columns[at]) for at in table.keys}
        if keys and not (table.rowid and None in keys.values()):
            return " AND ".join(_equals(column, value) for column, value in keys.items())
        if table.rowid:
            return f"{table.rowid} = {change.rowid}"
        return " AND ".join(_equals(column, value) for column, value in (change.after or change.before or {}).items())

    def _is(self, table: TableDecoder, key: str, row: Fields) -> str:
        """The condition that a row has these values."""
        keys = {table.columns[at] for at in table.keys}
        others = [_equals(column, row[column]) for column in table.stored if column in row and column not in keys]
        if len(others) > _MOST_ANDS:
            others = [f"({' AND '.join(others[at : at + _MOST_ANDS])})" for at in range(0, len(others), _MOST_ANDS)]
        return " AND ".join([key, *others])

    def _is_free(self, table: TableDecoder) -> str:
        """The condition that no other row would be changed, too, because it refers to this one."""
        found, name, alias = "", identifier(table.name), identifier(f"{table.name}_")
        for other in self._tables.values():
            for pairs in _references(other, table):
                same = [f"{name}.{identifier(to)} = {alias}.{identifier(column)}" for column, to in pairs]
                if other is table:  # a row may refer to itself
                    itself = [f"{name}.{identifier(to)} IS {alias}.{identifier(to)}" for _, to in pairs]
                    same.append(f"NOT ({' AND '.join(itself)})")
                found += f" AND NOT EXISTS (SELECT 1 FROM {identifier(other.name)} {alias} WHERE {' AND '.join(same)})"
        return found


def _references(table: TableDecoder, other: TableDecoder) -> Iterator[list[tuple[str, str]]]:
    """Yield the pairs of columns of each foreign key by which a DELETE in the `other` table changes this one."""
    names = {fold(column): column for column in other.columns}
    for to, columns, wanted, action in table.foreign_keys:
        there = [names.get(fold(one), one) for one in wanted] or [other.columns[at] for at in other.keys]
        if fold(to) == fold(other.name) and action in ("CASCADE", "SET NULL", "SET DEFAULT") and there:
            yield list(zip(columns, there, strict=False))


def _referring_first(table: TableDecoder, changes: Sequence[Change]) -> Sequence[Change]:
    """Move each new row behind the rows of the same table that refer to it."""
    order: TopologicalSorter[int] = TopologicalSorter({at: [] for at in range(len(changes))})
    rows = [one.after or {} for one in changes]
    for pairs in _references(table, table):
        new = {tuple([row.get(to) for _, to in pairs]): at for at, row in enumerate(rows) if not changes[at].before}
        for at, row in enumerate(rows):
            if (other := new.get(tuple([row.get(column) for column, _ in pairs]), at)) != at:
                order.add(other, at)
    try:
        return [changes[at] for at in order.static_order()]
    except CycleError:
        return changes


def _without_collisions(changes: Sequence[Change]) -> list[Change]:
    """Order updates so that a value in a unique column is free again when a row gets it back."""
    holders = {(column, repr(value)): one for one in changes for column, value in (one.after or {}).items()}
    order: list[Change] = []
    seen = set()
    for change in changes:
        path = []
        one: Change | None = change
        while one is not None and id(one) not in seen:
            seen.add(id(one))
            path.append(one)
            before, after = one.before or {}, one.after or {}
            wanted = [
                (column, repr(value)) for column, value in before.items() if repr(after.get(column)) != repr(value)
            ]
            one = next((other for each in wanted if (other := holders.get(each)) and id(other) not in seen), None)
        order += reversed(path)
    return order


def _ended(sql: str) -> str:
    """A statement with a semicolon that no comment hides."""
    return f"{sql}\n;" if "--" in sql.rpartition("\n")[2] else f"{sql};"


def _dropped(change: Change) -> tuple[object, Key] | None:
    """The kind and name of what a transaction has dropped."""
    return (change.before["type"], change.key) if change.before and change.after is None else None


def _equals(column: str, value: Value) -> str:
    """The condition that a column has exactly this value, whatever its collation."""
    exact = " COLLATE BINARY" if isinstance(value, str) else ""
    return f"{identifier(column)} IS {expression(value)}{exact}"


def _shown(key: Key) -> str:
    return f"({', '.join(map(_shown, key))})" if isinstance(key, tuple) else expression(key)
