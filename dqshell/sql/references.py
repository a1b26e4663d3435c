"""Count the rows that refer to a row, by following the foreign keys."""

from __future__ import annotations

import re
from collections import Counter, defaultdict, deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ..driver import Session
from ..errors import InterfaceError, ProgrammingError
from ..sqltext.quoting import fold, quoted, text_literal
from .reading import one_moment

_AT_ONCE = 400  # rows whose references are looked for in one query
_SURVIVES = ("SET NULL", "SET DEFAULT")

_TABLES = "(SELECT name FROM main.sqlite_master WHERE type = 'table' AND rootpage) AS t"
_COLUMNS = f"""SELECT t.name, c.name, c.pk, EXISTS (SELECT 1 FROM pragma_index_info(t.name, 'main'))
    FROM {_TABLES}, pragma_table_xinfo(t.name, 'main') AS c"""
_KEYS = f"""SELECT t.name, k.id, k."table", k."from", k."to", k.on_delete
    FROM {_TABLES}, pragma_foreign_key_list(t.name, 'main') AS k"""
_COLLATIONS = f"""SELECT t.name, c.name, c.coll FROM {_TABLES}, pragma_index_list(t.name, 'main') AS i,
    pragma_index_xinfo(i.name, 'main') AS c WHERE i."unique" AND c."key" AND c.name NOT NULL AND c.coll <> 'BINARY'"""


@dataclass(frozen=True)
class _Table:
    """`key`: the columns of the primary key. `identity`: those that tell its rows apart, as SQL."""

    name: str
    columns: tuple[str, ...]
    key: tuple[str, ...]
    identity: tuple[str, ...]

    @property
    def sql(self) -> str:
        return f"main.{quoted(self.name)}"


@dataclass(frozen=True)
class ForeignKey:
    """The `columns` of `table` refer to the `keys` of `parent`."""

    table: str
    columns: tuple[str, ...]
    parent: str
    keys: tuple[str, ...]
    on_delete: str


@dataclass(frozen=True)
class ReferringRows:
    """So many `rows` use this foreign key to refer to the row itself, or else to rows that refer to it."""

    key: ForeignKey
    is_direct: bool
    rows: int


def references(session: Session, table: str, key: Sequence[str]) -> list[ReferringRows]:
    """Count the references to the row with this `key`: the values of its primary key, or words like COLUMN=VALUE.

    References to a referring row are followed, too, unless that row would outlive a DELETE. Raises Error.
    """
    with one_moment(session):
        return _Search(session).run(table, key)


class _Search:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._tables = self._read_tables()
        self._to = self._read_keys()
        self._collations = {(table, fold(column)): name for table, column, name in self._ask(_COLLATIONS)}

    def _read_tables(self) -> dict[str, _Table]:
        found = defaultdict(list)
        for table, *column in self._ask(_COLUMNS):
            found[table].append(column)
        tables = {}
        for table, columns in found.items():
            names = tuple(name for name, _, _ in columns)
            key = tuple(name for name, place, _ in sorted(columns, key=lambda column: column[1]) if place)
            rowids = [word for word in ("rowid", "_rowid_", "oid") if word not in map(fold, names)]
            identity = tuple(map(quoted, key or names)) if columns[0][2] or not rowids else (rowids[0],)
            tables[fold(table)] = _Table(table, names, key, identity)
        return tables

    def _read_keys(self) -> dict[str, list[ForeignKey]]:
        """The foreign keys, by the table that they refer to."""
        found = defaultdict(list)
        for table, number, name, column, key, action in self._ask(_KEYS):
            found[table, number, name, action].append((column, key))
        keys = defaultdict(list)
        for (table, _, name, action), pairs in found.items():
            parent = self._tables.get(fold(name))
            columns, named = zip(*pairs, strict=True)
            if parent is not None and len(to := parent.key if None in named else named) == len(columns):
                keys[parent.name].append(ForeignKey(table, columns, parent.name, to, action))
        return keys

    def run(self, name: str, key: Sequence[str]) -> list[ReferringRows]:
        table = self._tables.get(fold(name.removeprefix("main.")))
        if table is None:
            raise ProgrammingError(f"there is no table {name}")
        first = self._identities(table, _condition(table, key))
        if not first:
            raise ProgrammingError(f"{table.name} has no row with {' '.join(key)}")
        counts: Counter[tuple[ForeignKey, bool]] = Counter()
        seen = defaultdict(set, {table.name: set(first)})
        waiting = deque([(table, first, True)])
        while waiting:
            parent, rows, is_direct = waiting.popleft()
            for foreign in self._to[parent.name]:
                child = self._tables[fold(foreign.table)]
                count, found = self._referring(foreign, parent, child, rows)
                counts[foreign, is_direct] += count
                if new := [row for row in found if row not in seen[child.name]]:
                    seen[child.name].update(new)
                    waiting.append((child, new, False))
        return [ReferringRows(foreign, is_direct, rows) for (foreign, is_direct), rows in counts.items() if rows]

    def _referring(self, key: ForeignKey, parent: _Table, child: _Table, rows: list[str]) -> tuple[int, list[str]]:
        """How many rows refer to these, and which, if they are to be followed."""
        columns = ", ".join(
            f"{quoted(column)} COLLATE {quoted(self._collations.get((parent.name, fold(to)), 'BINARY'))}"
            for column, to in zip(key.columns, key.keys, strict=True)
        )
        keys = f"SELECT {', '.join(f'p.{quoted(to)}' for to in key.keys)} FROM {parent.sql} AS p"
        is_followed = bool(self._to[child.name]) and key.on_delete not in _SURVIVES
        count, found = 0, []
        for begin in range(0, len(rows), _AT_ONCE):
            some = ",".join(f"({row})" for row in rows[begin : begin + _AT_ONCE])
            where = f"({columns}) IN ({keys} WHERE ({', '.join(parent.identity)}) IN (VALUES {some}))"
            if is_followed:
                found += self._identities(child, where)
            else:
                count += self._ask(f"SELECT count(*) FROM {child.sql} WHERE {where}")[0][0]
        return count + len(found), found

    def _identities(self, table: _Table, where: str) -> list[str]:
        """The identity of each row that matches, as SQL."""
        literals = " || ',' || ".join(f"quote({column})" for column in table.identity)
        return [row for (row,) in self._ask(f"SELECT {literals} AS _ FROM {table.sql} WHERE {where}")]

    def _ask(self, sql: str) -> list[Any]:
        return self._session.run(sql).fetchall()


def _condition(table: _Table, words: Sequence[str]) -> str:
    """The SQL that finds the row. Raises InterfaceError."""
    known = {fold(column) for column in table.columns}
    pairs = [word.split("=", 1) for word in words]
    if pairs and all(len(pair) == 2 and fold(pair[0]) in known for pair in pairs):
        return " AND ".join(_equals(quoted(column), value) for column, value in pairs)
    key = tuple(map(quoted, table.key)) or table.identity
    if len(words) != len(key):
        raise InterfaceError(
            f"the key of {table.name} is ({', '.join(table.key or key)})",
            advice="Give a value for each of these columns, or find the row by others: COLUMN=VALUE.",
        )
    return " AND ".join(map(_equals, key, words))


def _equals(column: str, word: str) -> str:
    """A word has no type. It is a text; or else a number or a blob, if it is spelled like one."""
    is_literal = re.fullmatch(r"-?[0-9]+(\.[0-9]+)?|[xX]'([0-9a-fA-F]{2})*'", word)
    other = f" OR (typeof({column}) <> 'text' AND {column} = {word})" if is_literal else ""
    return f"({column} = {text_literal(word)}{other})"
