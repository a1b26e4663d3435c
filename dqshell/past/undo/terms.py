"""Write the SQL for one row: its name in messages, the condition for its key, and that for its values."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ...driver import Value
from ...render.literals import expression, identifier
from ...sqltext.quoting import text_literal
from ..changes import Fields
from .current_schema import Table
from .rows import UndoneRow

_TYPES: dict[type, str] = {int: "integer", float: "real", str: "text"}
_MOST_IN_A_ROW = 100  # operators; SQLite refuses an expression that is more than 1,000 deep


def joined(operator: str, terms: Sequence[str]) -> str:
    if len(terms) > _MOST_IN_A_ROW:
        terms = [f"({operator.join(terms[at : at + _MOST_IN_A_ROW])})" for at in range(0, len(terms), _MOST_IN_A_ROW)]
    return operator.join(terms)


def exists(table: str, condition: str) -> str:
    return f"EXISTS (SELECT 1 FROM {identifier(table)} WHERE {condition})"


def equals(table: Table, name: str, value: Value) -> str:
    """The condition that a column has exactly this value, whatever its collation and its declared type are by now."""
    condition = f"{identifier(name)} IS {expression(value)}"
    if isinstance(value, str):
        condition += " COLLATE BINARY"
    column = table.columns.get(name)
    if column is None or type(value) not in _TYPES or type(value) is (column.affinity or str):
        return condition
    return f"{condition} AND typeof({identifier(name)}) = '{_TYPES[type(value)]}'"  # IS converts the value, too


def matches(columns: Iterable[str], values: Iterable[Value]) -> str:
    """The condition that these columns have these values, as a foreign key compares them."""
    return " AND ".join(f"{identifier(one)} = {expression(value)}" for one, value in zip(columns, values, strict=True))


def has_values(table: Table, fields: Fields) -> str:
    """The condition that a row has all these values."""
    return joined(" AND ", [equals(table, name, value) for name, value in fields.items() if name in table.columns])


def key_of(table: Table, row: UndoneRow) -> Fields:
    """The columns that identify a row. If its primary key cannot, that is the rowid."""
    fields = row.after or row.before or {}
    key = {name: fields.get(name) for name in table.keys}
    if key and not (table.rowid and None in key.values()):
        return key
    return {table.rowid: row.rowid} if table.rowid else fields


def has_key(table: Table, row: UndoneRow) -> str:
    return " AND ".join(equals(table, name, value) for name, value in key_of(table, row).items())


def is_row(table: Table, row: UndoneRow, fields: Fields) -> str:
    """The condition for this row with these values."""
    key = key_of(table, row)
    others = has_values(table, {name: value for name, value in fields.items() if name not in key})
    return f"{has_key(table, row)} AND {others}" if others else has_key(table, row)


def is_as_left(table: Table, row: UndoneRow) -> str:
    """The condition for a row as the transactions left it. If it is to go, later columns must be unused."""
    after = row.after or {}
    later = [one for one in table.columns.values() if one.name not in after and row.before is None]
    return " AND ".join([is_row(table, row, after), *(f"{identifier(one.name)} IS ({one.default})" for one in later)])


def is_back(table: Table, row: UndoneRow) -> str:
    """The condition that a row is as it was before the transactions."""
    if row.before is None:
        return f"NOT {exists(table.name, has_key(table, row))}"
    return exists(table.name, is_row(table, row, row.before))


def label(table: Table, row: UndoneRow) -> str:
    """The name of a row, such as 'users 2', as an expression. It equals `label_in_trigger`."""
    values = list(key_of(table, row).values())
    if not all(isinstance(one, int) or (isinstance(one, str) and one.isprintable()) for one in values):
        return _label(table, [expression(one) for one in values])
    key = ", ".join(text_literal(one) if isinstance(one, str) else str(one) for one in values)
    if len(values) != 1:
        key = f"({key})"
    return expression(f"{identifier(table.name)} {key}")


def label_in_trigger(table: Table, side: str) -> str:
    """The name of the row `side`, which is "old" or "new"."""
    without_key = [table.rowid] if table.rowid else table.columns
    keys = [f"{side}.{identifier(one)}" for one in table.keys or without_key]
    if not (table.keys and table.rowid):
        return _label(table, keys)
    # Several rows may have NULL in their primary key. Then the rowid tells them apart, as in `key_of`.
    has_null = " OR ".join(f"{one} IS NULL" for one in keys)
    return f"CASE WHEN {has_null} THEN {_label(table, [f'{side}.{table.rowid}'])} ELSE {_label(table, keys)} END"


def _label(table: Table, values: Sequence[str]) -> str:
    key = " || ', ' || ".join(f"quote({one})" for one in values)
    name = identifier(table.name)
    if len(values) == 1:
        return f"{expression(name + ' ')} || {key}"
    return f"{expression(name + ' (')} || {key} || ')'"


def loosely(values: Iterable[Value]) -> tuple[object, ...]:
    """These values in a form that is equal if a type or a collation could make SQLite find them equal."""
    return tuple(map(_loosely, values))


def _loosely(value: Value) -> object:
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    return str(value).casefold().rstrip()  # as for the collations NOCASE and RTRIM


def values_of(fields: Fields | None, columns: Iterable[str]) -> tuple[Value, ...] | None:
    """The values of these columns; None if there is no row or one is NULL, because then it refers to nothing."""
    values = tuple([(fields or {}).get(one) for one in columns])
    return None if None in values else values
