"""Find the columns that are declared as DATETIME, DATE, TIMESTAMP or BOOLEAN: the typed columns.

Servers convert the values of such a column, and crash when they send one that does not fit, such as 'yes' as a BOOLEAN.
declared_types.py works around that, and decides when the schema is read. This module reads it, and answers two
questions. After `CREATE TABLE loans(id INTEGER, due DATE)`:

    may a query return a typed column?    yes for `SELECT due FROM loans` and `SELECT * FROM loans`; no for only `id`
    must a write's values be checked?     yes for an INSERT into loans, and for an UPDATE of `due`

A name is *folded* if its ASCII letters are in one case, because SQLite ignores their case when it compares names.
"""

from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise

from ...errors import ProgrammingError
from ...sqltext.quoting import fold, folded_name, quoted, text_literal
from ...sqltext.result_size import is_recursive
from ...sqltext.tokens import tokens
from .releases import OUR_NAME_PREFIX
from .wide_tables import WideTables, views_and_wide_tables
lazy from ...sqltext.schema import Ask
lazy from ...sqltext.side_effects import RowChange

type Column = tuple[str, str, bool]
"""The name of a typed column, its declared type in capitals, and whether it is generated."""

_IS_STORED = "s.rootpage > 0"  # the table is not virtual


def _columns_query(schema: str, condition: str = "1") -> str:
    """A query for the typed columns of those tables `s` that meet a condition. `hidden > 1` marks a generated one."""
    # Searching the SQL of the tables first is much faster than looking at every column. LIKE would depend on PRAGMA
    # case_sensitive_like.
    return f"""SELECT s.name, c.name, upper(c.type), c.hidden > 1, {_IS_STORED}
        FROM {quoted(schema)}.sqlite_master AS s, pragma_table_xinfo(s.name, {text_literal(schema)}) AS c
        WHERE {condition} AND s.type = 'table'
        AND (instr(upper(s.sql), 'DATE') OR instr(upper(s.sql), 'TIMESTAMP') OR instr(upper(s.sql), 'BOOLEAN'))
        AND upper(c.type) IN ('DATETIME', 'DATE', 'TIMESTAMP', 'BOOLEAN')"""


def _features_query(schema: str) -> str:
    """A query with the row "virtual" if there is such a table, and "effects" if a write may reach other tables.

    Its other rows have the SQL of the views that may be recursive.
    """
    objects = f"SELECT 1 FROM {quoted(schema)}.sqlite_master"
    has_action = "instr(upper(sql), 'REFERENCES') AND (instr(upper(sql), 'CASCADE') OR instr(upper(sql), 'SET'))"
    is_trigger = f"type = 'trigger' AND name NOT GLOB '{OUR_NAME_PREFIX}*'"
    return f"""SELECT 'virtual' WHERE EXISTS ({objects} WHERE type = 'table' AND NOT ifnull(rootpage, 0))
        UNION ALL SELECT 'effects' WHERE EXISTS ({objects} WHERE {is_trigger} OR type = 'table' AND {has_action})
        UNION ALL SELECT sql FROM {quoted(schema)}.sqlite_master
        WHERE type = 'view' AND instr(upper(sql), 'WITH') AND instr(upper(sql), 'UNION')"""


def queries_for(schema: str) -> tuple[str, str, str]:
    """What `TypedColumns.read_all` asks about one schema."""
    return _features_query(schema), views_and_wide_tables(schema), _columns_query(schema)


class TypedColumns:
    """The typed columns in the `schemas` of one connection. It is empty until one of the `read` methods is called.

    `guarded` has the tables whose writes must be checked, by their folded names: the stored tables of main. No other
    client can read temporary tables, and virtual ones cannot have triggers.

    `read_all` also finds out `has_virtual_tables`, and `has_side_effects`: whether there may be a trigger, or a foreign
    key with an action. `recursive_views` has all views if one is recursive, because each may read that one.
    """

    def __init__(self, schemas: Sequence[str]) -> None:
        self.guarded: dict[str, GuardedTable] = {}
        self.schemas = schemas
        self.has_virtual_tables = self.has_side_effects = False
        self.recursive_views: Collection[str] = ()  # folded names
        self._columns: dict[str, set[str]] = {}  # folded names, by table
        self._tables_read: set[str] = set()  # by `read_tables`
        self.wide = WideTables(schemas)  # the views, and the tables with very wide rows; one query finds both

    @property
    def are_none(self) -> bool:
        """Whether no table has a typed column."""
        return not self._columns

    @property
    def has_temporary_schema(self) -> bool:
        return "temp" in self.schemas

    def read_all(self, ask: Ask) -> None:
        for schema in self.schemas:
            features, views, columns = queries_for(schema)
            found = ask(features)
            self.has_virtual_tables |= ("virtual",) in found
            self.has_side_effects |= ("effects",) in found
            if any(is_recursive(str(sql)) for (sql,) in found):
                self.recursive_views = self.wide.views
            for name, is_view, has_long_names in ask(views):
                self.wide.add(fold(str(name)), bool(is_view), bool(has_long_names))
            try:
                rows = ask(columns)
            except ProgrammingError:  # the server does not support some virtual table
                rows = ask(_columns_query(schema, _IS_STORED))
            self._add(rows, schema)

    def read_tables(self, ask: Ask, tables: Collection[str]) -> None:
        """Read only the tables with these folded names, instead of `read_all`."""
        if unread := set(tables) - self._tables_read:
            names = ", ".join(map(text_literal, sorted(unread)))
            self._add(ask(_columns_query("main", f"s.name COLLATE NOCASE IN ({names}) AND {_IS_STORED}")), "main")
            self._tables_read |= unread

    def _add(self, rows: Iterable[Sequence[object]], schema: str) -> None:
        for name, column, kind, is_generated, is_stored in rows:
            table = fold(str(name))
            self._columns.setdefault(table, set()).add(fold(str(column)))
            if schema == "main" and is_stored:
                guarded = self.guarded.setdefault(table, GuardedTable(str(name)))
                guarded.columns.append((str(column), str(kind), bool(is_generated)))

    def written_by(self, changes: Iterable[RowChange]) -> list[GuardedTable]:
        """The guarded tables in which one of these changes may put a new value into a typed column.

        A change without a `column`, such as an INSERT, may write all columns.
        """
        tables = set()
        for change in changes:
            table = self.guarded.get(change.table)
            if table is None or change.event == "DELETE":
                continue
            if not change.column or change.column in self._columns[change.table] or table.has_generated_columns:
                tables.add(change.table)
        return [self.guarded[name] for name in sorted(tables)]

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

    def __init__(self, name: str) -> None:
        self.name = name  # as the schema spells it
        self.folded_name = fold(name)
        self.columns: list[Column] = []

    @property
    def has_generated_columns(self) -> bool:
        """Whether a typed column is generated, so that it may change with any other column."""
        return any(is_generated for _, _, is_generated in self.columns)
