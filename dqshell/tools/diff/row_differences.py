"""Compare the rows of one table in two databases, which one connection has as the schemas "main" and "new".

SQLite does the work, so memory does not grow with the table. Rows are paired by their primary key, if both sides have
the same one, and it has no NULLs. Otherwise they are compared as a multiset: a row is added as often as the new side
has it more often. Rowids then play no part, because a VACUUM or a restore may change them.

Only the columns that both sides have are compared. Two values are equal if they have the same type and the same bytes.
SQLite's `=` is more lenient: it converts types, follows collations, and takes 1 for 1.0, and 0.0 for -0.0.

In the queries, `o` is the old row, and `n` the new one. All methods raise sqlite3.Error.
"""

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from itertools import repeat
from typing import NamedTuple

from ...sqltext.chains import joined
from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import Column, SchemaObject, SchemaReader
from ...wire.values import Value
lazy from ..history.changes import DELETE, INSERT, UPDATE, Change, Key

_KNOWN_COLLATIONS = ("BINARY", "NOCASE", "RTRIM")
# Under these declared types, SQLite stores equal numbers alike, so that their types need no comparison.
_CONVERTING_TYPES = ("INT", "CHAR", "CLOB", "TEXT", "REAL", "FLOA", "DOUB")


class RowCounts(NamedTuple):
    """The rows in which a table differs."""

    added: int = 0
    deleted: int = 0
    changed: int = 0


class TableSide:
    """A table in one of the two databases.

    columns  by their folded names
    key      the SQL of each column that identifies a row, with the collation of its index; empty if there is none
    rowid    the SQL for its rowid; "" if it has none
    """

    def __init__(self, connection: sqlite3.Connection, schema: str, item: SchemaObject) -> None:
        reader = SchemaReader(lambda sql, params: connection.execute(sql, params).fetchall(), schema)
        table = reader.table(item.name)
        if table is None:
            raise sqlite3.OperationalError("its definition cannot be read")
        self.name = item.name
        self.is_virtual = item.is_virtual
        self.sql = f"{schema}.{quoted(item.name)}"
        self.columns = {fold(column.name): column for column in table.columns}
        self.rowid = next(iter(table.rowid_names), "")
        self.key = {quoted(fold(name)): "BINARY" for name in table.primary_key}
        for index in reader.indexes(item.name) if table.has_key_index else ():
            if index.origin == "pk":
                self.key = {quoted(fold(name or "")): _known(collation) for name, collation in index.columns}
        if item.is_virtual:  # the module keeps its rowids
            self.key = {self.rowid: "BINARY"} if self.rowid else {}
        elif item.name == "sqlite_sequence":
            has_twins = f"SELECT 1 FROM {self.sql} GROUP BY name HAVING count(*) > 1"  # as after loading a dump
            self.key = {} if connection.execute(has_twins).fetchall() else {"name": "BINARY"}
        elif table.has_key_index and not table.is_without_rowid:
            has_null = " OR ".join(f"{name} IS NULL" for name in self.key)
            if connection.execute(f"SELECT 1 FROM {self.sql} WHERE {has_null} LIMIT 1").fetchall():
                self.key = {}


def _known(collation: str) -> str:
    return collation if collation.upper() in _KNOWN_COLLATIONS else "BINARY"


class RowComparison:
    """The differences in the rows of a table. `old` or `new` is None if that database lacks the table."""

    def __init__(self, connection: sqlite3.Connection, old: TableSide | None, new: TableSide | None) -> None:
        self._execute = connection.execute
        self._old, self._new = old, new

    def counts(self) -> RowCounts:
        old, new = self._old, self._new
        if not (old and new):
            return RowCounts(added=self._count(new), deleted=self._count(old))
        if not _have_same_key(old, new):
            sums = "ifnull(sum(max(surplus, 0)), 0), ifnull(sum(max(-surplus, 0)), 0)"
            return RowCounts(*self._execute(f"SELECT {sums} FROM ({_surplus(old, new)})").fetchone())
        paired, changed = self._execute(
            f"""SELECT count(*), count(*) FILTER (WHERE {_differ(old, new)})
            FROM {old.sql} AS o CROSS JOIN {new.sql} AS n ON {_is_paired("n", new, "o")}"""
        ).fetchone()
        return RowCounts(self._count(new) - paired, self._count(old) - paired, changed)

    def _count(self, side: TableSide | None) -> int:
        return self._execute(f"SELECT count(*) FROM {side.sql}").fetchone()[0] if side else 0

    def changes(self) -> Iterator[Change]:
        """The deleted rows, the changed ones, and then the added ones."""
        old, new = self._old, self._new
        if old and new and not _have_same_key(old, new):
            yield from self._surplus_rows(old, new)
            return
        if old:
            yield from self._unpaired(old, new, DELETE)
        if old and new:
            yield from self._changed(old, new)
        if new:
            yield from self._unpaired(new, old, INSERT)

    def _unpaired(self, side: TableSide, other: TableSide | None, kind: str) -> Iterator[Change]:
        names = [column.name for column in side.columns.values()]
        sql = f"SELECT {_selected('a', [*side.key, *map(quoted, names)])} FROM {side.sql} AS a"
        if other:
            sql += f" WHERE NOT EXISTS (SELECT 1 FROM {other.sql} AS b WHERE {_is_paired('b', other, 'a')})"
        size = len(side.key)
        for row in self._execute(sql):
            yield _one_sided(side.name, kind, _key(row[:size]), dict(zip(names, row[size:], strict=True)))

    def _changed(self, old: TableSide, new: TableSide) -> Iterator[Change]:
        names = [column.name for _, column in _shared(old, new)]
        columns = list(map(quoted, names))
        rows = self._execute(
            f"""SELECT {_selected("n", [*new.key, *columns])}, {_selected("o", columns)}
            FROM {old.sql} AS o CROSS JOIN {new.sql} AS n ON {_is_paired("n", new, "o")} WHERE {_differ(old, new)}"""
        )
        size = len(new.key)
        for row in rows:
            after = dict(zip(names, row[size : size + len(names)], strict=True))
            before = dict(zip(names, row[size + len(names) :], strict=True))
            yield Change(new.name, UPDATE, _key(row[:size]), before, after)

    def _surplus_rows(self, old: TableSide, new: TableSide) -> Iterator[Change]:
        names = [column.name for _, column in _shared(old, new)]
        for surplus, *values in self._execute(f"{_surplus(old, new)} ORDER BY surplus > 0"):
            row = dict(zip(names, values, strict=True))
            yield from repeat(_one_sided(new.name, INSERT if surplus > 0 else DELETE, None, row), abs(surplus))


def _one_sided(table: str, kind: str, key: Key, row: dict[str, Value]) -> Change:
    return Change(table, kind, key, None, row) if kind == INSERT else Change(table, kind, key, row, None)


def _key(values: Sequence[Value]) -> Key:
    return tuple(values) if len(values) > 1 else next(iter(values), None)


def _selected(alias: str, columns: Iterable[str]) -> str:
    return ", ".join(f"{alias}.{column}" for column in columns)


def _have_same_key(old: TableSide, new: TableSide) -> bool:
    return bool(old.key) and old.key.keys() == new.key.keys()


def _shared(old: TableSide, new: TableSide) -> list[tuple[Column, Column]]:
    """The old and the new definition of each column that is compared. A generated one follows from the others."""
    pairs = [(old.columns[name], column) for name, column in new.columns.items() if name in old.columns]
    return [(before, after) for before, after in pairs if not (before.is_generated and after.is_generated)]


def _is_paired(alias: str, side: TableSide, other: str) -> str:
    """Whether a row of `side` has exactly the key of the `other` row. The first condition lets SQLite use the index."""
    return " AND ".join(
        f"{alias}.{name} = +{other}.{name} COLLATE {collation} AND +{alias}.{name} = +{other}.{name} COLLATE BINARY"
        for name, collation in side.key.items()
    )


def _differ(old: TableSide, new: TableSide) -> str:
    """Whether the rows `o` and `n` differ. A unary plus keeps SQLite from converting a value."""
    terms = ["0"]
    for before, after in _shared(old, new):
        o, n = f"o.{quoted(before.name)}", f"n.{quoted(after.name)}"
        terms.append(f"+{o} IS NOT +{n} COLLATE BINARY")
        declared = after.type.upper()
        is_converted = before.type.upper() == declared and any(word in declared for word in _CONVERTING_TYPES)
        if old.is_virtual or not is_converted:
            is_number = f"+{o} < '' COLLATE BINARY"  # which is quicker than asking for the type
            terms.append(f"({is_number} AND {_exact_type(o)} IS NOT {_exact_type(n)})")
    return joined(" OR ", terms)


def _exact_type(value: str) -> str:
    """What tells values apart that SQLite takes for equal. The angle is another one for -0.0 than for 0.0."""
    return f"CASE typeof({value}) WHEN 'real' THEN atan2({value}, -1) END"


def _surplus(old: TableSide, new: TableSide) -> str:
    """A query for each row that the two sides do not have equally often, with how much more often the new one has it.

    Grouping needs a sort. So the rows that both sides have under the same rowid are left out first.
    """
    columns = [quoted(column.name) for _, column in _shared(old, new)]
    values = [f"v{number}" for number in range(len(columns))]
    cells = [f"+{column} COLLATE BINARY AS {value}" for column, value in zip(columns, values, strict=True)]
    of_old = f"SELECT {', '.join(['-1 AS sign', *cells])} FROM {old.sql} AS o"
    of_new = f"SELECT {', '.join(['1 AS sign', *cells])} FROM {new.sql} AS n"
    rows = f"{of_old} UNION ALL {of_new}"
    if old.rowid and new.rowid:
        o, n = f"o.{old.rowid}", f"n.{new.rowid}"
        rows = f"""WITH unmatched AS MATERIALIZED (
                SELECT {o} FROM {old.sql} AS o LEFT JOIN {new.sql} AS n ON {o} = {n}
                WHERE {n} IS NULL OR {_differ(old, new)})
            {of_old} WHERE {o} IN unmatched
            UNION ALL {of_new} WHERE {n} IN unmatched
            UNION ALL {of_new} WHERE {n} NOT IN (SELECT {old.rowid} FROM {old.sql})"""
    groups = ", ".join([*values, *map(_exact_type, values)] or ["NULL"])
    return f"SELECT {', '.join(['sum(sign) AS surplus', *values])} FROM ({rows}) GROUP BY {groups} HAVING surplus <> 0"
