"""Count the rows that a loop can visit: those that the leader has, and those that the lost transaction had added.

A statement whose leader has hung is retried only if it cannot examine too many rows. program.py finds the loops in its
plan, and asks this module how many rounds each can have. The answers come from queries on the next leader, which lacks
the writes of the lost transaction. If `books` has 900 rows there, and the transaction had inserted 100:

    a scan of books                                             1,000 rows
    a lookup in an index whose most frequent key has 7 rows     107, because all new rows may have that key

Each of these queries only reads, has a bound itself, and is sent only once.
"""

from collections import Counter
from collections.abc import Sequence
from math import inf
from typing import Any

from ...errors import ProgrammingError
from ...sqltext.quoting import fold, folded_name, quoted
from ...sqltext.schema import Query, SchemaObject, SchemaReader
from ...sqltext.statement_target import tables_read
from ...sqltext.tokens import tokens
from ..quirks.result_columns import MAX_COLUMNS
from .program import Unbounded

MAX_ROWS = 3_000_000
"""The most rows that a node can examine before the other nodes notice its silence (see `./dev bench bound`).
Counting the rows of a table stops there."""

SLOW_PRAGMAS = frozenset("foreign_key_check incremental_vacuum integrity_check optimize quick_check".split())
"""The PRAGMAs that read all tables."""

_MAX_QUESTIONS = 2000  # different queries that `ask` may send
_MAX_MEASURED_BYTES = 100 << 20  # in a larger database, `widest_value` does not measure the values
_MAX_PRAGMA_ROWS = 2000  # the rows of a pragma_ function, such as one for each column of a table
_SCHEMA_TABLE = SchemaObject("table", "sqlite_master", "sqlite_master", 1, "")
_JSON_TABLES = frozenset(("json_each", "json_tree", "jsonb_each", "jsonb_tree"))
_TABLES_OF_PAGES = ("_data", "_segments", "_segdir")  # suffixes of a full-text index's tables with many entries a row
_ENTRIES_PER_PAGE = 2000  # the entries that one row of those tables counts as
_SEARCH_MODULES = frozenset(("fts3", "fts4", "fts5", "rtree", "rtree_i32"))


class Tables:
    """The tables of the main database, read with `query`. Names are folded to lower case. The methods raise Unbounded,
    and what `query` raises.

    work.py records here what the statements so far have done, because the leader does not have their effects:

        inserted   the most rows that were added to each table
        rewritten  the tables with updated or deleted rows, each with the columns that were set
        altered    the tables and views whose definition, or whose indexes, may be different
        is_known   false after a write whose effects are unknown

    `scanned` has the names of the tables whose size has gone into the bound.
    """

    def __init__(self, query: Query) -> None:
        self.inserted: Counter[str] = Counter()
        self.rewritten: dict[str, frozenset[str]] = {}
        self.altered: set[str] = set()
        self.is_known = True
        self.scanned: dict[str, None] = {}
        self.schema = SchemaReader(self.ask)
        self._query = query
        self._answers: dict[tuple[str, ...], Sequence[Sequence[Any]]] = {}
        objects = [_SCHEMA_TABLE, *self.schema.objects()]
        self._by_root = {one.root: one for one in objects if one.root}
        self._by_name = {fold(one.name): one for one in objects if one.kind != "trigger"}
        self._by_name["sqlite_schema"] = _SCHEMA_TABLE
        self._triggers = [one for one in objects if one.kind == "trigger"]
        self._virtual: list[str] = []  # the names in the present query that may be virtual tables

    def ask(self, sql: str, params: Sequence[str] = ()) -> Sequence[Sequence[Any]]:
        key = sql, *params
        if key not in self._answers:
            if len(self._answers) == _MAX_QUESTIONS:
                raise Unbounded("it has too many parts to check")
            self._answers[key] = self._query(sql, params)
        return self._answers[key]

    def find(self, name: str) -> SchemaObject | None:
        """A table, a view or an index."""
        return self._by_name.get(name)

    def has(self, kind: str, name: str) -> bool:
        """Whether the leader has such an object, and the transaction has not dropped it."""
        candidates = self._triggers if kind == "trigger" else filter(None, [self.find(name)])
        return any(fold(one.name) == name and not {name, fold(one.table)} & self.altered for one in candidates)

    def triggers(self, table: str) -> list[SchemaObject]:
        return [one for one in self._triggers if fold(one.table) == table]

    def is_changed(self, table: str) -> bool:
        """Whether the transaction may have changed rows of this table."""
        return not self.is_known or table in self.inserted or table in self.rewritten

    @property
    def database_bytes(self) -> float:
        [(pages,)], [(page_size,)] = self.ask("PRAGMA page_count"), self.ask("PRAGMA page_size")
        return float(pages * page_size)

    def rows(self, table: str) -> float:
        """The most rows of a stored table; infinity if there may be more than MAX_ROWS."""
        if not self.is_known:
            raise Unbounded("its transaction may have filled the tables that it reads")
        self.scanned[self._by_name[table].name] = None
        return self._counted(table) + self.inserted[table]

    def _counted(self, table: str) -> float:
        [(rows,)] = self.ask(f"SELECT count(*) FROM (SELECT 1 FROM main.{quoted(table)} LIMIT {MAX_ROWS + 1})")
        return inf if rows > MAX_ROWS else float(rows)

    # For one query at a time. See `Sizes` in program.py.

    def begin_query(self, sql: str) -> str:
        """Find the tables of a query, also through views. Returns its SQL, joined with their definitions."""
        texts, names = [sql], {}
        for text in texts:  # it grows with each view
            for _, name in tables_read(tokens(text)):
                if name in self.altered:
                    raise Unbounded("its transaction has changed the schema")
                if name not in names:
                    names[name] = found = self.find(name)
                    texts.append(found.sql if found else "")
        self._virtual = [name for name, found in names.items() if found is None or found.is_virtual]
        return "\n;".join(texts)

    def stored_rows(self, root: int, equal_columns: int) -> float:
        """The most rounds of a loop over the table or index with this root page.

        `equal_columns`: how many leading columns of the index have the same value in all rounds; 0 for a scan.
        """
        stored = self._by_root[root]
        table = fold(stored.table)
        rows = self.rows(table)
        if not equal_columns or rows == inf:
            return rows
        return min(rows, self._most_duplicates(stored, equal_columns) + self.inserted[table])

    def _most_duplicates(self, stored: SchemaObject, equal_columns: int) -> float:
        """The most rows that are the same in the first columns of an index, or of a table without a rowid.

        Returns infinity if such a column is an expression, is generated, or was set by the transaction.
        """
        table = fold(stored.table)
        for index in self.schema.indexes(table):
            if index.name != stored.name and not (stored.kind == "table" and index.origin == "pk"):
                continue
            # An UPDATE may have given all rows the same value.
            kept = {fold(column.name) for column in self.schema.columns(table) if not column.is_generated}
            kept -= self.rewritten.get(table, frozenset())
            columns = [(fold(name or ""), collation) for name, collation in index.columns[:equal_columns]]
            if all(name in kept for name, _ in columns):
                key = ", ".join(f"{quoted(name)} COLLATE {quoted(collation)}" for name, collation in columns)
                groups = f"SELECT count(*) AS n FROM main.{quoted(table)} GROUP BY {key}"
                return float(self.ask(f"SELECT ifnull(max(n), 0) FROM ({groups})")[0][0])
        return inf

    def widest_value(self, root: int) -> float:
        """The bytes of the longest value in the table of this root page; infinity if that cannot be measured."""
        table = fold(self._by_root[root].table)
        columns = self.schema.columns(table)
        is_fixed = not self.is_changed(table) and not any(column.is_generated for column in columns)
        if not is_fixed or self._counted(table) == inf or self.database_bytes > _MAX_MEASURED_BYTES:
            return inf
        if len(columns) > MAX_COLUMNS:  # the query below would have more columns than a result may have
            return inf
        widths = ", ".join(f"ifnull(max(length(CAST({quoted(column.name)} AS BLOB))), 0) AS _" for column in columns)
        return float(max(self.ask(f"SELECT {widths} FROM main.{quoted(table)}")[0]))

    def virtual_rows(self, argument_bytes: float) -> float:
        """The most rounds of a loop over a virtual table. `argument_bytes`: the size of its first argument.

        The bytecode does not name a virtual table, so we assume the largest virtual table of the query.
        """
        names = [name for name in self._virtual if self._exists(name)]
        if not names:
            raise Unbounded("dqshell does not understand its query plan")
        return max(self._rows_of_virtual(name, argument_bytes) for name in names)

    def _exists(self, name: str) -> bool:
        """False for a name that only its query defines, as that of a common table expression."""
        try:
            self.ask(f"EXPLAIN SELECT 1 FROM {quoted(name)}")
        except ProgrammingError as error:
            return not error.reason.startswith("no such table")
        return True

    def _rows_of_virtual(self, name: str, argument_bytes: float) -> float:
        found = self.find(name)
        rows = inf
        if found is not None:
            if self.is_search_index(found) and not self.is_changed(name):
                rows = self._rows_of_search_index(found)
        elif name in _JSON_TABLES:
            rows = argument_bytes + 1  # each row takes at least a byte of the JSON
        elif name.startswith("pragma_") and name.removeprefix("pragma_") not in SLOW_PRAGMAS:
            rows = _MAX_PRAGMA_ROWS + len(self._by_name)
        if rows > MAX_ROWS:
            raise Unbounded(f"nothing limits the rows of {name!r}")
        return rows

    def _rows_of_search_index(self, virtual: SchemaObject) -> float:
        """The most rows of a full-text table or an R-tree, judged by the ordinary tables behind it.

        These are its shadow tables, whose names begin with its own, and any table that its definition names. A row of
        one of the _TABLES_OF_PAGES counts as many entries.
        """
        prefix, named = f"{fold(virtual.name)}_", set(map(folded_name, tokens(virtual.sql)))
        rows = 0.0
        for name, table in self._by_name.items():
            if table.is_stored_table and (name.startswith(prefix) or name in named):
                rows += self.rows(name) * (_ENTRIES_PER_PAGE if name.endswith(_TABLES_OF_PAGES) else 1)
        return rows

    def is_search_index(self, virtual: SchemaObject) -> bool:
        """Whether it is a full-text table or an R-tree whose definition names no view, and no other virtual table."""
        words = [folded_name(word) for word in tokens(virtual.sql)]
        module, *arguments = words[words.index("using") + 1 :]
        sources = [found for name in arguments if (found := self.find(name)) and found.kind != "index"]
        return module in _SEARCH_MODULES and all(source.is_stored_table or source is virtual for source in sources)
