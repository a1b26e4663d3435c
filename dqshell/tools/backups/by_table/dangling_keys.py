"""Find the foreign keys that would newly dangle if only some tables got a file's rows.

Suppose that `restore --table authors` uses a file that was made before the author 9 was added. A row of books with
author_id = 9 would then refer to nothing, so the restore is refused.

The table with a foreign key is the child, and the table that it refers to is the parent. A value of the child dangles
if no row of the parent has that value. A dangling value is tolerated if it dangles in the database already, or if it
comes from the file and dangles there. PRAGMA foreign_key_check would not do: it names rows and not values, it cannot
compare two databases, and one key without a unique index makes it fail for the whole table.

While the restore is planned, `would_dangle` reads the children's values from the file and looks them up in the
database, or the reverse. That needs no lock. Since programs go on writing, `dangle_now` checks again, in the
transaction that replaces the rows.
"""

from collections.abc import Collection, Iterator
from itertools import batched
from typing import NamedTuple

from ....sqltext.quoting import fold, quoted
from ....sqltext.schema import Query, SchemaReader

VALUES_PER_QUERY = 1000
_MAX_PARENT_ROWS_PER_VALUE = 10  # rows of the parent that are read at once, for each value that is wanted
# Writes a text in hexadecimal: quote() would end it at a NUL, and invalid UTF-8 cannot be a part of SQL.
_EXACT_LITERAL = "CASE typeof({0}) WHEN 'text' THEN 'CAST(x''' || hex({0}) || ''' AS TEXT)' ELSE quote({0}) END"

type Values = set[tuple[str, ...]]
"""Values of a key, with an SQL literal for each column."""


class FoldedReference(NamedTuple):
    """A foreign key. All names are folded to one case, so that the same key of two databases compares equal."""

    child: str
    columns: tuple[str, ...]
    parent: str
    parent_columns: tuple[str, ...]  # empty if the key refers to the parent's primary key


class ReferenceCheck:
    """The foreign keys from and to the `chosen` tables.

    `saved` queries the file, and `live` the database. A chosen table is *missing* if only the file has it, so that the
    restore creates it. The methods raise what the queries raise. `is_all_utf8`: both store their texts in UTF-8, so
    these can be compared as bytes.
    """

    def __init__(self, saved: Query, live: Query, chosen: Collection[str], is_all_utf8: bool) -> None:
        self._saved = saved
        self._live = live
        self._chosen = set(map(fold, chosen))
        self._missing = self._chosen - {fold(table.name) for table in SchemaReader(live).objects("table")}
        self._is_all_utf8 = is_all_utf8
        self.keys: list[FoldedReference] = []  # all that the restore concerns; `would_dangle` finds them
        self._tolerated: dict[FoldedReference, Values] = {}  # the values that dangle even without the restore

    def would_dangle(self) -> list[FoldedReference]:
        """The keys that the restore would break. Call this first: it also notes the values that are tolerated."""
        in_file, in_database = self._keys(self._saved), self._keys(self._live)
        self.keys = in_database + [key for key in in_file if key.child in self._missing]
        broken = []
        for key in self.keys:
            tolerated = self._tolerated[key] = set()
            if key in in_database:
                tolerated |= self._dangling(self._live, key)
            if key in in_file and key.child in self._chosen:
                tolerated |= self._dangling(self._saved, key)
            if any(values - tolerated for values in self._dangling_afterwards(key)):
                broken.append(key)
        return broken

    def dangle_now(self) -> list[FoldedReference]:
        """The keys that are broken. Call this in the restore's transaction, once the tables have their new rows."""
        keys = self._keys(self._live)
        return [key for key in keys if self._dangling(self._live, key) - self._tolerated.get(key, set())]

    def _keys(self, query: Query) -> list[FoldedReference]:
        """The foreign keys from and to the chosen tables."""
        keys = []
        for key in SchemaReader(query).foreign_keys():
            child, parent = fold(key.table), fold(key.parent)
            # A key matters if its child is chosen, or if its parent is chosen and exists in the database.
            if child not in self._chosen and (parent not in self._chosen or parent in self._missing):
                continue  # whatever refers to a missing table dangles already
            parent_columns = () if key.is_implicit else tuple(map(fold, key.parent_columns))
            keys.append(FoldedReference(child, tuple(map(fold, key.columns)), parent, parent_columns))
        return keys

    def _dangling_afterwards(self, key: FoldedReference) -> Iterator[Values]:
        """Yield, in portions, values that would dangle after the restore. Tolerated ones may be among them.

        A chosen table then has the rows of the file, and any other keeps those of the database.
        """
        children = self._saved if key.child in self._chosen else self._live
        parents = self._saved if key.parent in self._chosen else self._live
        if children is parents:
            yield self._dangling(children, key)
            return
        wanted = self._select(children, key, quoted(key.child), ())
        parent_columns = _parent_columns(parents, key)
        if not parent_columns:
            yield wanted
            return
        # Most values occur in the parent byte for byte, and reading its rows costs far less than looking each one up.
        literals = ", ".join(literal(quoted(name), self._is_all_utf8) for name in parent_columns)
        limit = _MAX_PARENT_ROWS_PER_VALUE * len(wanted)
        present = parents(f"SELECT {literals} FROM {quoted(key.parent)} LIMIT {limit}", [])
        values = wanted.difference(map(tuple, present), self._tolerated[key])
        names = ", ".join(f"column{place} AS {quoted(name)}" for place, name in enumerate(key.columns, 1))
        for portion in batched(values, VALUES_PER_QUERY, strict=False):
            rows = ", ".join(f"({', '.join(row)})" for row in portion)
            yield self._select(parents, key, f"(SELECT {names} FROM (VALUES {rows}))", parent_columns)

    def _dangling(self, query: Query, key: FoldedReference) -> Values:
        """The values of the key that dangle at present, in the file or the database that `query` reads."""
        return self._select(query, key, quoted(key.child), _parent_columns(query, key))

    def _select(self, query: Query, key: FoldedReference, rows: str, parent_columns: tuple[str, ...]) -> Values:
        """The values of the key among these `rows` that the parent table lacks. `rows` is a table or a subquery.

        If `parent_columns` is empty, nothing is looked up, and all values without a NULL are returned.
        """
        columns = [f"child.{quoted(name)}" for name in key.columns]
        conditions = [f"{column} IS NOT NULL" for column in columns]
        if parent_columns:
            # Only the parent's affinity and collation count for a foreign key. ifnull() just drops those of the child.
            values = ", ".join(f"ifnull({column}, 0)" for column in columns)
            parents = f"SELECT {', '.join(map(quoted, parent_columns))} FROM {quoted(key.parent)}"
            # IN always uses an index. NOT IN, and a join with outdated statistics, may read all parents for each row.
            conditions.append(f"CASE WHEN ({values}) IN ({parents}) THEN 0 ELSE 1 END")
        literals = ", ".join(literal(column, self._is_all_utf8) for column in columns)
        sql = f"SELECT DISTINCT {literals} FROM {rows} AS child WHERE {' AND '.join(conditions)}"
        return set(map(tuple, query(sql, [])))


def literal(column: str, is_all_utf8: bool) -> str:
    """An expression that writes the value of a column as SQL, which another database can read."""
    return _EXACT_LITERAL.format(column) if is_all_utf8 else f"quote({column})"


def _parent_columns(query: Query, key: FoldedReference) -> tuple[str, ...]:
    """The columns to which the key refers in this database; none if they do not exist there."""
    parent = SchemaReader(query).table(key.parent)
    if parent is None or parent.is_view:
        return ()
    columns = key.parent_columns or tuple(map(fold, parent.primary_key))
    exist = {fold(column.name) for column in parent.columns}.issuperset(columns)
    return columns if exist and len(columns) == len(key.columns) else ()
