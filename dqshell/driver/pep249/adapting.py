"""Turn the objects that a program gives as parameters into SQL values, as Python's sqlite3 does."""

import sys
from collections.abc import Iterable, Mapping
from datetime import date, datetime, time
from functools import lru_cache
from itertools import islice
from operator import index
from typing import Any
lazy import sqlite3

from ...errors import ProgrammingError
from ...wire.values import Value
from ..sessions.binding import bound

_PLAIN: frozenset[type] = frozenset((int, float, str, bytes, bool, type(None)))


def sql_parameters(sql: str, given: Any) -> list[Value]:
    """Return the value of each parameter of a statement. Raises ProgrammingError.

    The values are copied, so later changes of `given` do not affect them.
    """
    if type(given) not in (tuple, list):
        if isinstance(given, Mapping):
            given = bound(sql, given)
        elif is_sequence(type(given)):
            given = islice(given, len(given))
        else:
            raise ProgrammingError(f"parameters must be a sequence or a mapping, not {type(given).__name__}")
    return sql_values(given)


def is_sequence(kind: type) -> bool:
    return hasattr(kind, "__getitem__") and hasattr(kind, "__len__") and not issubclass(kind, Mapping)


def sql_values(objects: Iterable[Any]) -> list[Value]:
    """The value that is stored for each object. Raises ProgrammingError, and whatever an adapter raises."""
    values = list(objects)
    if not values:
        return values
    plain = plain_types()
    if plain.issuperset(map(type, values)):
        return values
    adapters = _adapters()
    return [value if type(value) in plain else _to_sql_value(_apply_adapter(value, adapters)) for value in values]


def plain_types() -> frozenset[type]:
    """The types whose objects are SQL values as they are: those of _PLAIN, unless sqlite3 has an adapter for them."""
    return _without_adapted(*getattr(sys.modules.get("sqlite3"), "adapters", ()))


@lru_cache(maxsize=1)
def _without_adapted(*registered: tuple[type, object]) -> frozenset[type]:
    return _PLAIN.difference(kind for kind, _protocol in registered)


def _adapters() -> Mapping[type, Any]:
    """The adapters that the program has given to sqlite3.register_adapter, by type.

    Those that sqlite3 itself has for dates are left out: they do the same as `_to_sql_value`, and are deprecated.
    """
    sqlite3 = sys.modules.get("sqlite3")  # a program that has registered an adapter has imported it
    registered = getattr(sqlite3, "adapters", {}).copy()  # another thread may add one
    return {
        kind: adapter
        for (kind, _), adapter in registered.items()
        if getattr(adapter, "__module__", "") != "sqlite3.dbapi2"
    }


def _apply_adapter(value: Any, adapters: Mapping[type, Any]) -> Any:
    """Apply the adapter for the value's type, or the value's own `__conform__`, if there is one."""
    if type(value) in adapters:
        return adapters[type(value)](value)
    if not hasattr(value, "__conform__"):
        return value
    return sqlite3.adapt(value, sqlite3.PrepareProtocol, value)


def _to_sql_value(value: Any) -> Value:
    if type(value) in _PLAIN:
        return value  # type: ignore[no-any-return]
    if isinstance(value, datetime):
        return value.isoformat(" ") if value == value else None  # pandas.NaT is a datetime that differs from itself
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, str):
        return str.__str__(value)  # str() of an Enum is its name
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)
    if isinstance(value, float):
        return float(value)
    if isinstance(value, int):
        return index(value)
    if hasattr(value, "dtype") and not getattr(value, "ndim", 0):
        return _from_numpy(value)
    try:
        return memoryview(value).tobytes()  # any buffer is a blob, such as an array
    except TypeError, ValueError:
        raise _no_value(value) from None


def _from_numpy(scalar: Any) -> Value:
    """The number in a scalar of numpy. sqlite3 would store its bytes as a blob, which nobody wants."""
    kind = getattr(scalar.dtype, "kind", "")
    if kind == "f":
        return float(scalar)
    if kind in ("i", "u", "b"):
        return int(scalar)
    raise _no_value(scalar)


def _no_value(value: object) -> ProgrammingError:
    return ProgrammingError(f"an object of type {type(value).__name__} is not an SQL value")
