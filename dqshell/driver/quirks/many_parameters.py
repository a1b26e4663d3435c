"""Write the values of parameters into a statement, for servers that count no more than 255 (COUNTS_IN_A_BYTE).

Such a server binds NULLs if there are more, and an ORM may look up 500 keys at a time. So `WHERE id IN (?, ?, ...)`
with 7, 8, ... is sent as `WHERE id IN ((7), (8), ...)`. The statement must keep its meaning:

    a literal could become                      what prevents that
    the name of a table                         the server first compiles the statement with its parameters
    a part of the next word or number           it has parentheses
    the number of a column, in ORDER BY 1       an integer there is written as a sum, such as 1+0
    another number, as servers round decimals   the server reads each back; if it differs, it is computed
    the name of a column of the result          the column is given the name that it had
"""

from collections.abc import Iterator, Sequence
from math import copysign, isfinite, isinf, isnan

from ...errors.classes import LocalProtocolError
from ...sqltext.placeholders import parameters
from ...sqltext.quoting import quoted, text_literal
from ...sqltext.tokens import Token, read_tokens
from ...system.module_log import ModuleLog
from ...wire.values import Value
from .result_columns import result_columns
lazy from ...sqltext.schema import Ask

_log = ModuleLog(__name__)

type Edit = tuple[int, int, str]  # replaces the SQL from one offset to another with a text

_MAX_POWER_OF_TWO = 1 << 62  # the greatest power of two that is an integer in SQL


def with_values(sql: str, values: Sequence[Value], ask: Ask | None) -> str:
    """The statement with these values in place of its parameters. The caller must have checked that it compiles.

    `ask` runs a query on the server, and is None if there is no server to ask. Raises LocalProtocolError.
    """
    _log.debug("writing %d parameters into the statement, because this server counts only 255", len(values))
    exact = _exact_floats(values, ask)
    words = read_tokens(sql)
    # After ORDER BY or GROUP BY, an integer may be taken for the number of a column.
    first_by = next((word.begin for word in words if word.upper() == "BY"), len(sql))
    edits = list(_aliases(sql, words))
    for match, number in parameters(sql):
        expression = _expression(values[number - 1], may_be_column=match.start() > first_by, exact=exact)
        edits.append((match.start(), match.end(), f"({expression})"))
    pieces: list[str] = []
    done = 0
    for begin, end, text in sorted(edits):
        pieces += sql[done:begin], text
        done = end
    return "".join(pieces) + sql[done:]


def _exact_floats(values: Sequence[Value], ask: Ask | None) -> set[float]:
    """The floats among these values that the server reads from their decimal digits without rounding them."""
    floats = list({value for value in values if type(value) is float and value and isfinite(value)})
    if ask is None or not floats:
        return set()
    rows = ask("VALUES " + ",".join(f"({value!r})" for value in floats))
    return {value for value, (read,) in zip(floats, rows, strict=False) if read == value}


def _aliases(sql: str, words: Sequence[Token]) -> Iterator[Edit]:
    """Keep the names of result columns that contain a parameter: `SELECT ? + 1` gets the alias "? + 1"."""
    for place, word in enumerate(words):
        if word.upper() not in ("SELECT", "RETURNING"):
            continue
        for column in result_columns(sql, words, place):
            if not column.has_alias and any(token[0] in "?:@$#" for token in column.words):
                end = column.words[-1].end
                yield end, end, f" AS {quoted(column.text)} "


def _expression(value: Value, may_be_column: bool, exact: set[float]) -> str:
    if value is None:
        return "NULL"
    if type(value) is str:
        return text_literal(value)
    if type(value) is bytes:
        return f"X'{value.hex()}'"
    if type(value) is float:
        if value in exact:
            return repr(value)
        return _exact_float_expression(value)
    if not isinstance(value, int):
        raise LocalProtocolError(f"an object of type {type(value).__name__} is not an SQL value")
    if not -(1 << 63) <= value < 1 << 63:
        raise LocalProtocolError("a parameter is an integer of more than 64 bits")
    # Zero is a sum everywhere: SQLite drops the other side of `AND 0` when it parses that, even an aggregate.
    if may_be_column or value == 0:
        return f"{value:d}+0"
    return f"{value:d}"


def _exact_float_expression(value: float) -> str:
    """An expression for exactly this float. Compiling thousands of them takes seconds.

    Each finite float is an integer of at most 53 bits times a power of two, and multiplying by those does not round.
    """
    if isnan(value):
        return "NULL"  # as SQLite binds it
    sign = "-" if copysign(1, value) < 0 else ""
    if isinf(value):
        return f"{sign}9e999*1"
    if value == 0:
        return f"{sign}0.0*1"
    numerator, denominator = value.as_integer_ratio()
    steps = ""
    while abs(numerator) > _MAX_POWER_OF_TWO:
        lowest_bit = numerator & -numerator
        factor = min(lowest_bit, _MAX_POWER_OF_TWO)
        numerator //= factor
        steps += f"*{factor}"
    while denominator > 1:
        factor = min(denominator, _MAX_POWER_OF_TWO)
        denominator //= factor
        steps += f"/{factor}"
    return f"{numerator}*1.0{steps}"
