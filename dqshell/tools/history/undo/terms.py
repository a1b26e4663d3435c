"""Write the pieces of SQL that an undo script needs for one row: its name, and conditions on its key and values.

If the undone transaction has changed the score of user 7 from 10 (`row.before`) to 0 (`row.after`):

    label        'users 7'
    has_key      id IS 7
    is_as_left   id IS 7 AND score IS 0
    is_back      EXISTS (SELECT 1 FROM users WHERE id IS 7 AND score IS 10)

The comparisons are exact: unlike SQL's `=`, they tell 5 from 5.0, and 'ann' from 'Ann' in a NOCASE column.
"""

from collections.abc import Container, Iterable, Sequence

from ....render.literals import expression, identifier
from ....sqltext.chains import joined
from ....sqltext.quoting import text_literal
from ....wire.values import Value
from ..changes import Fields
from .current_schema import CurrentTable
from .net_changes import UndoneRow

_TYPES: dict[type, str] = {int: "integer", float: "real", str: "text"}  # as SQL's typeof() names them


def exists(table: str, condition: str) -> str:
    return f"EXISTS (SELECT 1 FROM {identifier(table)} WHERE {condition})"


def equals(table: CurrentTable, name: str, value: Value) -> str:
    """The condition that a column has exactly this value, whatever its collation and its declared type are by now.

    A column's `affinity` is the type to which it converts values; None if it converts none. If the value has that type,
    or is a text in a column that converts nothing, IS is exact enough.
    """
    condition = f"{identifier(name)} IS {expression(value)}"
    if isinstance(value, str):
        condition += " COLLATE BINARY"
    column = table.columns.get(name)
    if column is None or type(value) not in _TYPES or type(value) is (column.affinity or str):
        return condition
    # IS converts the value by the column's affinity, and finds 5 equal to 5.0. So the type must be compared, too.
    return f"{condition} AND typeof({identifier(name)}) = '{_TYPES[type(value)]}'"


def matches(columns: Iterable[str], values: Iterable[Value]) -> str:
    """The condition that these columns have these values, as a foreign key compares them."""
    return " AND ".join(
        f"{identifier(column)} = {expression(value)}" for column, value in zip(columns, values, strict=True)
    )


def has_values(table: CurrentTable, fields: Fields) -> str:
    """The condition that a row has all these values."""
    return joined(" AND ", [equals(table, name, value) for name, value in fields.items() if name in table.columns])


def key_of(table: CurrentTable, row: UndoneRow) -> Fields:
    """The columns that identify a row, with their values: its primary key, or else its rowid, or else all columns.

    `table.rowid` is the name under which SQL finds the rowid, if the table has one.
    """
    fields = row.after or row.before or {}
    key = {name: fields.get(name) for name in table.keys}
    # In a table with rowids, SQLite allows NULL in the primary key, and in any number of rows.
    is_ambiguous = table.rowid and None in key.values()
    if key and not is_ambiguous:
        return key
    if table.rowid:
        return {table.rowid: row.rowid}
    return fields


def has_key(table: CurrentTable, row: UndoneRow) -> str:
    """The condition that finds this row by its key, whatever its other values are."""
    return " AND ".join(equals(table, name, value) for name, value in key_of(table, row).items())


def is_row(table: CurrentTable, row: UndoneRow, fields: Fields) -> str:
    """The condition for this row with these values."""
    key = key_of(table, row)
    others = has_values(table, {name: value for name, value in fields.items() if name not in key})
    if not others:
        return has_key(table, row)
    return f"{has_key(table, row)} AND {others}"


def is_as_left(table: CurrentTable, row: UndoneRow) -> str:
    """The condition that a row is as the transactions left it.

    If it is to be deleted, columns that were added since must still have their default, or their values would be lost.
    """
    after = row.after or {}
    conditions = [is_row(table, row, after)]
    if row.before is None:
        added_since = [column for column in table.columns.values() if column.name not in after]
        conditions += [f"{identifier(column.name)} IS ({column.default})" for column in added_since]
    return " AND ".join(conditions)


def is_back(table: CurrentTable, row: UndoneRow, apart_from: Container[str] = ()) -> str:
    """The condition that a row is as it was before the transactions, `apart_from` these columns."""
    if row.before is None:
        return f"NOT {exists(table.name, has_key(table, row))}"
    return exists(table.name, is_row(table, row, without(row.before, apart_from)))


def without(fields: Fields | None, columns: Container[str]) -> Fields:
    return {name: value for name, value in (fields or {}).items() if name not in columns}


def only(fields: Fields | None, columns: Container[str]) -> Fields:
    return {name: value for name, value in (fields or {}).items() if name in columns}


def label(table: CurrentTable, row: UndoneRow) -> str:
    """The name of a row, such as 'users 2', as an expression. `label_in_trigger` gives the same text for this row."""
    values = list(key_of(table, row).values())
    literals = []
    for value in values:
        if isinstance(value, int):
            literals.append(str(value))
        elif isinstance(value, str) and value.isprintable():
            literals.append(text_literal(value))
        else:  # leave it to SQLite's quote(), so that the text is the same as in a trigger
            return _label_expression(table, list(map(expression, values)))
    key = ", ".join(literals)
    if len(values) != 1:
        key = f"({key})"
    return expression(f"{identifier(table.name)} {key}")


def label_in_trigger(table: CurrentTable, side: str) -> str:
    """The name of the row that a trigger calls `side`, "old" or "new", as an expression."""
    without_key = [table.rowid] if table.rowid else table.columns
    keys = [f"{side}.{identifier(column)}" for column in table.keys or without_key]
    if not (table.keys and table.rowid):
        return _label_expression(table, keys)
    # Several rows may have NULL in their primary key. Then the rowid tells them apart, as in `key_of`.
    has_null = " OR ".join(f"{key} IS NULL" for key in keys)
    by_rowid = _label_expression(table, [f"{side}.{table.rowid}"])
    return f"CASE WHEN {has_null} THEN {by_rowid} ELSE {_label_expression(table, keys)} END"


def _label_expression(table: CurrentTable, values: Sequence[str]) -> str:
    """The expression for a row's name, from the expressions for the values of its key."""
    key = " || ', ' || ".join(f"quote({value})" for value in values)
    name = identifier(table.name)
    if len(values) == 1:
        return f"{expression(name + ' ')} || {key}"
    return f"{expression(name + ' (')} || {key} || ')'"


def loosely(values: Iterable[Value]) -> tuple[object, ...]:
    """Normalize values so that they are equal wherever SQLite could find them equal, as 5.0 and '5' or 'A' and 'a'."""
    return tuple(map(_loosely, values))


def _loosely(value: Value) -> object:
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    return str(value).casefold().rstrip()  # as for the collations NOCASE and RTRIM


def values_of(fields: Fields | None, columns: Iterable[str]) -> tuple[Value, ...] | None:
    """The values of these columns; None if there is no row, or if a value is NULL, which refers to no other row."""
    values = tuple([(fields or {}).get(column) for column in columns])
    if None in values:
        return None
    return values
