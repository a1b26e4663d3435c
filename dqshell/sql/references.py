"""Count the rows that refer to a row, by following the foreign keys.

`.references people 7` uses this to show what a DELETE of that row would affect. If 3 orders refer to the person, and 8
items refer to those orders, the result has two entries: 3 rows of `orders`, which are direct, and 8 rows of `items`.

The row that is referred to is called the parent, and a row that refers to it a child. The search takes the children of
each round as the parents of the next one, and runs in one read transaction.
"""

import re
from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import batched
from typing import Any

from ..driver import Session
from ..errors import InterfaceError, ProgrammingError
from ..sqltext.quoting import fold, quoted, text_literal
from ..sqltext.schema import ForeignKey, Table
from .listings import schema_of

_ROWS_PER_QUERY = 400  # rows whose references are looked for in one query
_MAX_SCANS = 16  # so many scans of a table take about as long as fetching all its references once
_ACTIONS_THAT_KEEP_THE_ROW = ("SET NULL", "SET DEFAULT")
_SCAN = r"SCAN (?:TABLE .* AS )?(?:child|parent)\b"  # in a query plan

type Identity = str
"""The values that identify a row in its table, as SQL literals: 7 for a rowid, or 'de',7 for a key of two columns."""


@dataclass(frozen=True)
class ReferringRows:
    """The rows that lead to the searched row through one foreign key."""

    key: ForeignKey
    is_direct: bool  # they refer to the row itself, and not to a row that refers to it
    rows: int  # their number


def references(session: Session, table: str, key: Sequence[str]) -> list[ReferringRows]:
    """Count the references to the row with this `key`: the values of its primary key, or words like COLUMN=VALUE.

    The children of each child are counted, too. That is not done for a child that would outlive the DELETE of its
    parent, because of ON DELETE SET NULL or SET DEFAULT. Raises Error.
    """
    with session.atomic(write=False):
        return _Search(session).run(table, key)


class _Search:
    """A breadth-first search from one row, along the foreign keys that refer to its table."""

    def __init__(self, session: Session) -> None:
        self._session = session
        schema = schema_of(session)
        self._tables = {fold(table.name): table for table in schema.stored_tables()}
        self._keys_to: dict[str, list[ForeignKey]] = defaultdict(list)
        for key in schema.foreign_keys():
            parent = self._tables.get(fold(key.parent))
            if parent is not None and key.fits_parent:  # the key has as many columns as it refers to
                self._keys_to[parent.name].append(key._replace(parent=parent.name))
        # A foreign key compares as the unique index of its parent does.
        self._collations = {
            (index.table, fold(column)): collation
            for index in schema.indexes()
            for column, collation in index.columns
            if index.is_unique and column is not None and collation != "BINARY"
        }
        self._finders: dict[ForeignKey, _ChildFinder] = {}

    def run(self, name: str, key: Sequence[str]) -> list[ReferringRows]:
        table = self._tables.get(fold(name.removeprefix("main.")))
        if table is None:
            raise ProgrammingError(f"there is no table {name}")
        sql = f"SELECT {_identity(table, 'start')} FROM {_table_as(table, 'start')} WHERE {_condition(table, key)}"
        first = [str(row) for (row,) in self._session.run(sql).fetchall()]
        if not first:
            raise ProgrammingError(f"{table.name} has no row that matches {' '.join(key)!r}")
        counts: Counter[tuple[ForeignKey, bool]] = Counter()
        seen = defaultdict(set, {table.name: set(first)})  # references may form a cycle
        waiting = deque([(table.name, first, True)])
        while waiting:
            parent, rows, is_direct = waiting.popleft()
            for foreign in self._keys_to[parent]:
                count, children = self._finder(foreign).find(rows)
                counts[foreign, is_direct] += count
                if new := [row for row in children if row not in seen[foreign.table]]:
                    seen[foreign.table].update(new)
                    waiting.append((foreign.table, new, False))
        return [ReferringRows(foreign, is_direct, rows) for (foreign, is_direct), rows in counts.items() if rows]

    def _finder(self, key: ForeignKey) -> _ChildFinder:
        """The finder for a key.

        The rows that it finds are *followed*, as the parents of the next round, if some key refers to their table, and
        they would not outlive a DELETE.
        """
        if key not in self._finders:
            collations = [self._collations.get((key.parent, fold(to)), "BINARY") for to in key.parent_columns]
            is_followed = bool(self._keys_to[key.table]) and key.on_delete not in _ACTIONS_THAT_KEEP_THE_ROW
            parent, child = self._tables[fold(key.parent)], self._tables[fold(key.table)]
            self._finders[key] = _ChildFinder(self._session, key, parent, child, collations, is_followed)
        return self._finders[key]


class _ChildFinder:
    """Finds the rows that refer to others by one foreign key. Unless they are followed, it only counts them.

    It asks for the children of a few parents at a time. Without an index, each such query scans a whole table, and the
    time would grow with the square of its size. So if the queries become many and are scans, it fetches all references
    of this key once, and answers from memory.
    """

    def __init__(
        self, session: Session, key: ForeignKey, parent: Table, child: Table, collations: list[str], is_followed: bool
    ) -> None:
        self._session = session
        self._parent = parent
        self._child = child
        self._is_followed = is_followed
        self._parent_columns = [f"parent.{quoted(column)}" for column in key.parent_columns]
        self._child_columns = [
            f"child.{quoted(column)} COLLATE {quoted(collation)}"
            for column, collation in zip(key.columns, collations, strict=True)
        ]
        self._queries = 0
        self._fetched: dict[Identity, list[Identity]] | None = None  # the children of each parent

    def find(self, parents: Sequence[Identity]) -> tuple[int, list[Identity]]:
        """How many rows refer to these, and which, if they are to be followed."""
        count = 0
        children: list[Identity] = []
        for chunk in batched(parents, _ROWS_PER_QUERY, strict=False):
            self._queries += 1
            if self._queries == _MAX_SCANS and self._would_scan(chunk):
                self._fetched = self._fetch_all()
            if self._fetched is not None:
                children += [child for parent in chunk for child in self._fetched.get(parent, ())]
            elif self._is_followed:
                children += [child for (child,) in self._rows(self._query(_identity(self._child, "child"), chunk))]
            else:
                count += sum(number for (number,) in self._rows(self._query("count(*)", chunk)))
        count += len(children)
        if not self._is_followed:  # `_fetch_all` has then read only an empty text for each child, to count it
            return count, []
        return count, children

    def _query(self, selected: str, parents: Sequence[Identity]) -> str:
        """The query for `selected` of the rows that refer to these parents."""
        values = ",".join(f"({parent})" for parent in parents)
        identity = ", ".join(f"parent.{quoted(name)}" for name in _identifying_columns(self._parent))
        is_one_of_them = f"({identity}) IN (VALUES {values})"
        parent_table = _table_as(self._parent, "parent")
        keys = f"SELECT {', '.join(self._parent_columns)} FROM {parent_table} WHERE {is_one_of_them}"
        refers = f"({', '.join(self._child_columns)}) IN ({keys})"
        return f"SELECT {selected} FROM {_table_as(self._child, 'child')} WHERE {refers}"

    def _would_scan(self, parents: Sequence[Identity]) -> bool:
        """Whether the query for these parents would scan a whole table.

        Only the server can tell, because types and collations also decide whether an index is used.
        """
        plan = list(self._rows(f"EXPLAIN QUERY PLAN {self._query('1', parents)}"))
        return any(re.match(_SCAN, step) for *_, step in plan)

    def _fetch_all(self) -> dict[Identity, list[Identity]]:
        """Read all references of this key with one query, and return the children of each parent.

        Each pair of columns is compared twice. `child = parent` matches the same rows as `_query` does. In `parent =
        +child`, the plus makes SQLite convert the value to the type of the parent's column, as the foreign key itself
        does, so the parent's index can always be used. CROSS JOIN makes the child table the outer loop.
        """
        pairs = zip(self._child_columns, self._parent_columns, strict=True)
        refers = " AND ".join(f"{child} = {parent} AND {parent} = +{child}" for child, parent in pairs)
        parent_identity = _identity(self._parent, "parent")
        child_identity = _identity(self._child, "child") if self._is_followed else "'' AS _"
        tables = f"{_table_as(self._child, 'child')} CROSS JOIN {_table_as(self._parent, 'parent')}"
        children = defaultdict(list)
        sql = f"SELECT {parent_identity}, {child_identity} FROM {tables} ON {refers}"
        for parent, child in self._rows(sql):
            children[parent].append(child)
        return children

    def _rows(self, sql: str) -> Iterator[Any]:
        for page in self._session.run(sql).pages:
            yield from page


def _table_as(table: Table, alias: str) -> str:
    return f"main.{quoted(table.name)} AS {alias}"


def _identifying_columns(table: Table) -> Sequence[str]:
    """The columns that tell the rows of a table apart."""
    return table.rowid_names[:1] or table.primary_key or [column.name for column in table.columns]


def _identity(table: Table, alias: str) -> str:
    """A result column with the Identity."""
    return " || ',' || ".join(f"quote({alias}.{quoted(name)})" for name in _identifying_columns(table)) + " AS _"


def _condition(table: Table, words: Sequence[str]) -> str:
    """The SQL that finds the row. Raises InterfaceError."""
    known = {fold(column.name) for column in table.columns}
    pairs = [word.split("=", 1) for word in words]
    if pairs and all(len(pair) == 2 and fold(pair[0]) in known for pair in pairs):
        return " AND ".join(_equals(quoted(column), value) for column, value in pairs)
    key = table.primary_key or _identifying_columns(table)
    if len(words) != len(key):
        raise InterfaceError(
            f"the number of values is wrong: the key of {table.name} is ({', '.join(key)})",
            advice="Give a value for each of these columns, or find the row by other columns, with COLUMN=VALUE.",
        )
    return " AND ".join(map(_equals, map(quoted, key), words, strict=False))


def _equals(column: str, word: str) -> str:
    """The condition that a column has the value which the user has typed.

    A word has no type. It is a text; or else a number or a blob, if it is spelled like one.
    """
    is_literal = re.fullmatch(r"-?[0-9]+(\.[0-9]+)?|[xX]'([0-9a-fA-F]{2})*'", word)
    as_text = f"{column} = {text_literal(word)}"
    if is_literal:
        return f"({as_text} OR (typeof({column}) <> 'text' AND {column} = {word}))"
    return as_text
