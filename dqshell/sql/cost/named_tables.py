"""Look up the tables and views that a statement names, with one round trip for each level of views.

The estimate of a statement's work needs the columns and the key of each table, and the SQL of each view. Suppose that
`recent` is a view of `books`. For `SELECT * FROM recent, authors`, the first round trip finds the view and `authors`,
and the second finds `books`. No name is asked for twice.

A stored table is an ordinary one, as opposed to a view or a virtual table. A folded name has its ASCII letters in lower
case, because SQLite compares names that way.
"""

from collections.abc import Callable, Iterable, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from ...sqltext.quoting import fold, quoted, text_literal
from ...sqltext.schema import ROWID_NAMES, Query
from ...sqltext.statement_target import tables_read
from ...sqltext.tokens import tokens

# Runs queries in one round trip, and returns the rows of each.
type Queries = Callable[[Sequence[str]], Sequence[Sequence[Sequence[Any]]]]

_SCHEMA_TABLES = ("sqlite_master", "sqlite_schema")


class StoredTable(NamedTuple):
    """A table with pages of its own. The names of columns are folded.

    columns  except those that are computed when they are read, which may cost any amount of work
    order    for a table WITHOUT ROWID: the name and collation of each column of its key, and whether it descends
    """

    schema: str
    name: str
    columns: tuple[str, ...]
    key: tuple[str, ...] = ()
    order: tuple[tuple[str, str, int], ...] = ()

    @property
    def sql(self) -> str:
        return f"{quoted(self.schema)}.{quoted(self.name)}"

    @property
    def rowid(self) -> str:
        """A name for its rowid that no column has; "" if there is none, or the table is WITHOUT ROWID."""
        return next((name for name in ROWID_NAMES if not self.order and name not in self.columns), "")

    def has(self, column: str) -> bool:
        return column in self.columns or column == self.rowid


class Catalog:
    """What has been read of these schemas for one estimate. It takes folded names, and "" for any schema."""

    def __init__(self, queries: Queries, schemas: Iterable[str]) -> None:
        self._queries = queries
        self._asked = set(_SCHEMA_TABLES)
        self._schemas = sorted(map(fold, schemas), key=lambda name: name != "temp")  # as SQLite searches them
        self._objects: dict[tuple[str, str], StoredTable | str] = {}  # for a view, its SQL

    def table(self, schema: str, name: str) -> StoredTable | None:
        if name in _SCHEMA_TABLES:
            return StoredTable(schema or "main", name, ("type", "name", "tbl_name", "rootpage", "sql"))
        found = self._find(schema, name)
        return found if isinstance(found, StoredTable) else None

    def view(self, schema: str, name: str) -> str:
        """The CREATE statement of a view; "" if there is none."""
        found = self._find(schema, name)
        return found if isinstance(found, str) else ""

    def load_tables_of(self, sql: str) -> None:
        """Look up all that this SQL reads, also through views."""
        texts = [sql]
        while names := {name for text in texts for _, name in tables_read(tokens(text))} - self._asked:
            self._load(names)
            texts = [found for found in self._objects.values() if isinstance(found, str)]

    def _find(self, schema: str, name: str) -> StoredTable | str | None:
        self._load([name])
        places = [(each, name) for each in self._schemas if schema in ("", each)]
        return next((self._objects[place] for place in places if place in self._objects), None)

    def _load(self, names: Iterable[str]) -> None:
        new = sorted(set(names) - self._asked)
        self._asked.update(new)
        if new:
            answers = self._queries([_listing(schema, new) for schema in self._schemas])
            for schema, rows in zip(self._schemas, answers, strict=True):
                self._keep(schema, rows)

    def _keep(self, schema: str, rows: Sequence[Sequence[Any]]) -> None:
        for (kind, name, sql), group in groupby(rows, lambda row: tuple(row[:3])):
            if kind == "view":
                self._objects[schema, fold(name)] = sql
            elif columns := [row[3:] for row in group if row[3] is not None]:
                self._objects[schema, fold(name)] = _stored_table(schema, name, columns)


def _stored_table(schema: str, name: str, columns: Sequence[Sequence[Any]]) -> StoredTable:
    """Build a table from a row for each column: its name, its place in the primary key or 0, collation and direction.

    The collation and the direction are None, except for the key columns of a table WITHOUT ROWID.
    """
    names = tuple(fold(column) for column, *_ in columns)
    key = sorted((place, fold(column), collation, descends) for column, place, collation, descends in columns if place)
    order = tuple((column, collation, descends) for _, column, collation, descends in key if collation)
    return StoredTable(schema, name, names, tuple(column for _, column, *_ in key), order)


def one_by_one(query: Query) -> Queries:
    """Adapt a function that runs a single query, at the price of a round trip for each."""
    return lambda queries: [query(sql, []) for sql in queries]


def _listing(schema: str, names: Sequence[str]) -> str:
    """A query for what a schema has under these names, with a row for each column of a table.

    The columns are looked up only for stored tables. `hidden` is 2 for a column that is computed when it is read.
    pragma_index_xinfo has rows for a table only if that is WITHOUT ROWID, so only then is there a collation.
    """
    arguments = f"CASE WHEN s.rootpage > 0 THEN s.name END, {text_literal(schema)}"
    return f"""SELECT s.type, s.tbl_name, CASE WHEN s.type <> 'table' THEN s.sql END, c.name, c.pk, k.coll, k."desc"
        FROM {quoted(schema)}.sqlite_master AS s
        LEFT JOIN pragma_table_xinfo({arguments}) AS c ON c.hidden <> 2
        LEFT JOIN pragma_index_xinfo({arguments}) AS k ON c.pk AND k.seqno = c.pk - 1
        WHERE s.type IN ('table', 'view') AND s.tbl_name COLLATE NOCASE IN ({", ".join(map(text_literal, names))})"""
