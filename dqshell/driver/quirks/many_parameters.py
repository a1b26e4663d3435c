"""Write the values of parameters into a statement, for servers that count no more than 255 (COUNTS_IN_A_BYTE).

Mappers look for 500 keys at a time. The statement must keep its meaning:

    a literal could become                      so
    the name of a table                         the server first compiles the statement with its parameters
    a part of the next word or number           it has parentheses
    the number of a column, in ORDER BY 1       an integer there is a sum
    another number, as servers round decimals   the server reads each back; if it differs, it is computed
    the name of a column of the result          the column is given the name that it had
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import copysign, isfinite, isinf, isnan

from ...errors import LocalProtocolError
from ...sqltext.parameters import parameters
from ...sqltext.quoting import quoted
from ...sqltext.tokens import read_tokens
from ...wire.rows import Page
from ...wire.values import Value
from .result_columns import result_columns

_STEP = 1 << 62  # the greatest power of two that is an integer in SQL


def with_values(sql: str, values: Sequence[Value], ask: Callable[[str], Page] | None) -> str:
    """The statement without parameters. It must be one that compiles. `ask` runs a query on the server, if it can.

    Raises LocalProtocolError.
    """
    floats = [*{value for value in values if type(value) is float and value and isfinite(value)}]
    read = ask("VALUES " + ",".join(f"({value!r})" for value in floats)) if ask and floats else []
    exact = {value for value, (back,) in zip(floats, read, strict=False) if back == value}
    words = read_tokens(sql)
    first_by = next((word.begin for word in words if word.upper() == "BY"), len(sql))
    edits = [
        (found.start(), found.end(), f"({_expression(values[number - 1], found.start() > first_by, exact)})")
        for found, number in parameters(sql)
    ]
    for at, word in enumerate(words):
        if word.upper() in ("SELECT", "RETURNING"):
            for column in result_columns(sql, words, at):
                if not column.has_alias and any(each[0] in "?:@$#" for each in column.words):
                    end = column.words[-1].end
                    edits.append((end, end, f" AS {quoted(column.text)} "))
    pieces: list[str] = []
    done = 0
    for begin, end, text in sorted(edits):
        pieces += sql[done:begin], text
        done = end
    return "".join(pieces) + sql[done:]


def _expression(value: Value, may_be_column: bool, exact: set[float]) -> str:
    if value is None:
        return "NULL"
    if type(value) is str:
        return "'" + value.replace("'", "''") + "'"
    if type(value) is bytes:
        return f"X'{value.hex()}'"
    if type(value) is float:
        return repr(value) if value in exact else _computed(value)
    if not isinstance(value, int):
        raise LocalProtocolError(f"a {type(value).__name__} is not an SQL value")
    if not -(1 << 63) <= value < 1 << 63:
        raise LocalProtocolError("a parameter is an integer of more than 64 bits")
    # SQLite drops the other side of `AND 0` when it parses that, even an aggregate.
    return f"{value:d}+0" if may_be_column or value == 0 else f"{value:d}"


def _computed(value: float) -> str:
    """An expression for exactly this float. Compiling thousands of them takes seconds."""
    if isnan(value):
        return "NULL"
    if isinf(value) or value == 0:
        return f"{'-' if copysign(1, value) < 0 else ''}{'9e999' if value else '0.0'}*1"
    over, under = value.as_integer_ratio()
    steps = ""
    while abs(over) > _STEP:  # the bits that go are zeros
        factor = min(over & -over, _STEP)
        over, steps = over // factor, f"{steps}*{factor}"
    while under > 1:
        factor = min(under, _STEP)
        under, steps = under // factor, f"{steps}/{factor}"
    return f"{over}*1.0{steps}"
