"""Match values to the parameters of a statement.

Servers do not check the number of values: missing ones become NULL, and some servers ignore extra ones. So we compare
the numbers before anything is sent.
"""

from __future__ import annotations

from collections.abc import Mapping

from ...errors import ProgrammingError
from ...sqltext.parameters import parameter_names
from ...sqltext.statement import Statement
from ...wire.values import Encoded, Params, Value
from ...wording import counted, plural


def bound(sql: str, params: Params | Mapping[str, Value]) -> Params:
    """The value for each parameter, from a sequence, or by name from a mapping.

    Raises ProgrammingError if there are too few or too many.
    """
    wanted = parameter_names(sql)
    if not isinstance(params, (list, tuple, Encoded)):  # the usual types skip the slower test for a Mapping
        if isinstance(params, Mapping):
            return [_named(name, params) for name in wanted]
        if not (hasattr(params, "__getitem__") and hasattr(params, "__len__")):
            raise ProgrammingError(f"parameters are a sequence or a mapping, not a {type(params).__name__}")
    if len(params) != len(wanted):
        if not params and Statement(sql).verb == "CREATE":
            raise ProgrammingError("the definition contains a parameter, such as ?, which has no value")
        given = f"{counted(len(params), 'value')} {plural(len(params), 'was', 'were')} given"
        raise ProgrammingError(f"the statement has {counted(len(wanted), 'parameter')}, and {given}")
    return params


def _named(name: str, values: Mapping[str, Value]) -> Value:
    if name in ("", "?"):
        raise ProgrammingError("a parameter has no name, so the values must be a sequence")
    try:
        return values[name[1:]]  # without its sign, as in sqlite3
    except KeyError:
        raise ProgrammingError(f"the parameter {name} has no value") from None
