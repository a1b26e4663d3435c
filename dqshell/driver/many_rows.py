"""Run a statement for many rows of parameters. An INSERT takes many rows at a time, as imports do."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, datetime
from itertools import chain, islice
from operator import index
from typing import Any

from ..errors import ProgrammingError, counted
from ..wire.values import Value
from .bulk import Bulk, most_rows
from .pack import Pack
from .session import Session
from .statement import Statement

_NAME = r"(?: \"(?:[^\"]|\"\")*\" | `[^`]*` | \[[^]]*\] | [^\W\d][\w$]* )"
# An INSERT of one row that consists of parameters. With several rows, it does the same as when run for each of them.
_INSERT = rf"""(?xis)
    ( \s* (?: INSERT (?:\s+OR\s+\w+)? | REPLACE ) \s+ INTO \s* {_NAME} (?: \s*\.\s* {_NAME} )? (?: \s+AS\s+ {_NAME} )?
      \s* (?: \( \s* {_NAME} (?: \s*,\s* {_NAME} )* \s* \) )? \s* VALUES \s* )
    ( \( \s* \? (?: \s*,\s* \? )* \s* \) )
    ( \s* (?: ON\s+CONFLICT\b [^?:@$\#]* )? )"""


class ManyRows:
    """Runs `statement` for each of `rows`. `changed` counts the rows of the table that were changed.

    Inside a transaction, an error leaves some rows behind, which the caller rolls back. Outside, rows are applied in
    batches, or one by one if it is no INSERT; an error leaves those before it.
    """

    def __init__(self, session: Session, statement: Statement) -> None:
        if not statement.changes_rows or statement.returning:
            raise ProgrammingError("executemany runs INSERT, REPLACE, UPDATE and DELETE, without RETURNING")
        self.changed = 0
        self._session = session
        self.statement = statement

    def run(self, rows: Iterable[Any]) -> None:
        """Raises Error."""
        insert = re.compile(_INSERT).fullmatch(self.statement.sql)
        if insert is None:
            for row in rows:
                result = self._session.run(self.statement, sql_parameters(row), is_repeated=True)
                self.changed += result.rows_affected or 0
            return
        before, places, behind = insert.groups()
        width = places.count("?")
        bulk = Bulk(self._session, around=(before, behind), width=width, careless=True)
        try:
            for pack in _packs(iter(rows), width):
                bulk.extend(pack)
            bulk.flush()
        finally:
            self.changed = bulk.applied


def sql_parameters(given: Any) -> Any:
    """The parameters of a statement as SQL values, which later changes of `given` do not affect. Raises
    ProgrammingError."""
    if type(given) is tuple and _PLAIN.issuperset(map(type, given)):
        return given
    if isinstance(given, Mapping):
        return dict(zip(given, sql_values(given.values()), strict=True))
    if not _is_sequence(type(given)):
        raise ProgrammingError(f"parameters must be a sequence or a mapping, not {type(given).__name__}")
    return sql_values(given)


def _is_sequence(kind: type) -> bool:
    return hasattr(kind, "__getitem__") and hasattr(kind, "__len__") and not issubclass(kind, Mapping)


def _packs(rows: Iterator[Sequence[object]], width: int) -> Iterator[Pack]:
    while some := list(islice(rows, most_rows(width))):
        if not all(map(_is_sequence, {*map(type, some)})) or {*map(len, some)} != {width}:
            raise ProgrammingError(f"each row must be a sequence of {counted(width, 'value')}")
        pack = Pack(sql_values(chain.from_iterable(some)), width, int)
        pack.encode()  # that is needed anyway, and tells the size
        yield pack


_PLAIN = frozenset((int, float, str, bytes, bool, type(None)))


def sql_values(objects: Iterable[Any]) -> list[Value]:
    """The value that is stored for each object. Raises ProgrammingError."""
    values = list(objects)
    return values if _PLAIN.issuperset(map(type, values)) else list(map(_sql_value, values))


def _sql_value(value: Any) -> Value:
    if type(value) in _PLAIN:
        return value  # type: ignore[no-any-return]
    if isinstance(value, datetime):
        return value.isoformat(" ") if value == value else None  # pandas.NaT is a datetime that differs from itself
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, str):
        return str.__str__(value)  # str() of an Enum is its name
    if isinstance(value, (bytearray, memoryview)):
        return bytes(value)
    kind = getattr(getattr(value, "dtype", None), "kind", "")  # of a numpy scalar, which sqlite3 may store as a blob
    if isinstance(value, float) or kind == "f":
        return float(value)
    if isinstance(value, int) or kind in ("i", "u", "b"):
        return index(value) if kind != "b" else int(value)
    import sqlite3

    try:
        return sqlite3.adapt(value, sqlite3.PrepareProtocol)  # type: ignore[no-any-return]  # the program may have registered an adapter
    except sqlite3.ProgrammingError:
        raise ProgrammingError(f"a {type(value).__name__} is not an SQL value") from None
