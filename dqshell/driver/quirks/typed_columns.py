"""Find the columns that are declared as DATETIME, DATE, TIMESTAMP or BOOLEAN: the typed columns.

declared_types.py explains why they need care, and decides when to look.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import pairwise

from ...errors import ProgrammingError
from ...sqltext.quoting import fold, folded_name, quoted, text_literal
from ...sqltext.tokens import tokens
from ...wire.rows import Page
from .releases import OUR_NAME_PREFIX
from .wide_tables import WideTables, views_and_wide_tables

Ask = Callable[[str], Page]
"""Runs a query, and returns all its rows. Raises DatabaseError."""

Column = tuple[str, str, bool]
"""The name of a typed column, its declared type in capitals, and whether it is generated."""

_MAIN_OBJECTS = "main.sqlite_master"
_ALL_OBJECTS = "(SELECT * FROM main.sqlite_master UNION ALL SELECT * FROM temp.sqlite_master)"

# Whether one of the `triggers` may write to the table `s`. It errs towards yes, which only costs a needless guard. SQL
# may double a quote in a name, so a name with a quote is not searched.
_IS_REACHED = """(triggers.sql IS NOT NULL AND (instr(triggers.sql, upper(s.name)) OR s.name GLOB '*["''`]*'))"""
_IS_STORED = "s.rootpage > 0"  # and not virtual


def _columns_query(schema: str, objects: str, condition: str = "1") -> str:
    """A query for the typed columns of those tables `s` that meet a condition. `objects`: where the triggers are."""
    triggers = (
        f"SELECT group_concat(upper(sql)) AS sql FROM {objects} "
        f"WHERE type = 'trigger' AND name NOT GLOB '{OUR_NAME_PREFIX}*'"
    )
    # Searching the SQL of the tables first is much faster than looking at every column. LIKE would depend on PRAGMA
    # case_sensitive_like.
    return f"""SELECT s.name, c.name, upper(c.type), c.hidden > 1, {_IS_STORED}, {_IS_REACHED}
        FROM ({triggers}) AS triggers CROSS JOIN {quoted(schema)}.sqlite_master AS s,
            pragma_table_xinfo(s.name, {text_literal(schema)}) AS c
        WHERE {condition} AND s.type = 'table'
        AND (instr(upper(s.sql), 'DATE') OR instr(upper(s.sql), 'TIMESTAMP') OR instr(upper(s.sql), 'BOOLEAN'))
        AND upper(c.type) IN ('DATETIME', 'DATE', 'TIMESTAMP', 'BOOLEAN')"""


QUERIES_FOR_MAIN = (_columns_query("main", _MAIN_OBJECTS), views_and_wide_tables("main"))
"""What `TypedColumns.read_all` asks on a connection that has only the schema main."""


class TypedColumns:
    """The typed columns in the `schemas` of one connection. It is empty until one of the `read` methods is called.

    `guarded` has the tables whose writes must be checked, by their folded names: the stored tables of main. No other
    client can read temporary tables, and virtual ones cannot have triggers.
    """

    def __init__(self, schemas: Sequence[str]) -> None:
        self.guarded: dict[str, GuardedTable] = {}
        self.schemas = schemas
        self._reached: set[str] = set()  # guarded tables that a trigger may write to
        self._columns: dict[str, set[str]] = {}  # folded names, by table
        self.wide = WideTables(schemas)  # they come with the views, which saves a request

    @property
    def are_none(self) -> bool:
        return not self._columns

    @property
    def has_temporary_schema(self) -> bool:
        return "temp" in self.schemas

    @property
    def _objects(self) -> str:
        # A query of the temporary schema would create it.
        return _ALL_OBJECTS if self.has_temporary_schema else _MAIN_OBJECTS

    def read_all(self, ask: Ask) -> None:
        for schema in self.schemas:
            try:
                rows = ask(_columns_query(schema, self._objects))
            except ProgrammingError:  # the server does not support some virtual table
                rows = ask(_columns_query(schema, self._objects, _IS_STORED))
            self._add(rows, schema)
        for schema in self.schemas:
            for name, is_view, has_long_names in ask(views_and_wide_tables(schema)):
                self.wide.add(fold(str(name)), bool(is_view), bool(has_long_names))

    def read_for_write(self, ask: Ask, table: str) -> None:
        """Read only what `written_with` needs for this table."""
        condition = f"(s.name = {text_literal(table)} COLLATE NOCASE OR {_IS_REACHED}) AND {_IS_STORED}"
        self._add(ask(_columns_query("main", self._objects, condition)), "main")

    def _add(self, rows: Page, schema: str) -> None:
        for name, column, kind, is_generated, is_stored, is_reached in rows:
            table = fold(str(name))
            self._columns.setdefault(table, set()).add(fold(str(column)))
            if schema != "main" or not is_stored:
                continue
            guarded = self.guarded.setdefault(table, GuardedTable(str(name), bool(is_reached)))
            guarded.columns.append((str(column), str(kind), bool(is_generated)))
            if is_reached:
                self._reached.add(table)

    def written_with(self, table: str) -> list[GuardedTable]:
        """The guarded tables that may change with a write to `table`, which is folded: itself, and through triggers."""
        names = self._reached
        if table in self.guarded:
            names = names | {table}
        return [self.guarded[name] for name in names]

    def may_be_in(self, table: str) -> bool:
        """Whether the table or view with this folded name may have a typed column."""
        return table in self._columns or table in self.wide.views

    def may_be_returned_by(self, sql: str) -> bool:
        """Whether a statement may return a typed column: it names the column, or uses a view or `*`."""
        words = list(tokens(sql))
        names = set(map(folded_name, words))
        if names & self.wide.views:
            return True
        tables = names & self._columns.keys()
        if not tables:
            return False
        has_star = any(word == "*" and before != "(" for before, word in pairwise(words))  # not that of count(*)
        return has_star or any(names & self._columns[table] for table in tables)


class GuardedTable:
    """A table with typed columns, whose writes must be checked."""

    def __init__(self, name: str, is_reached: bool) -> None:
        self.name = name  # as the schema spells it
        self.is_reached = is_reached  # whether a trigger may write to it
        self.folded_name = fold(name)
        self.columns: list[Column] = []
