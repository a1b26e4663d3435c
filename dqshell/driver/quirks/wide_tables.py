"""Find out what `*` stands for in a query of a table that has many columns, or long names.

Two flaws of the servers depend on that: a row of more than 16 columns can crash them (node/wide_rows.py), and a result
whose column names fill a page of 4 KB never ends (result_columns.py). The text of `SELECT * FROM t` shows neither. So
declared_types.py keeps a list of the views and the wide tables, and asks here before it sends such a query.

The server cannot be asked for names that fill a page, because that answer would never end either. So SQLite on this
machine names the columns, from empty tables with the same columns.
"""

from collections.abc import Collection, Sequence
from contextlib import closing
from itertools import pairwise
lazy import sqlite3

from ...errors import ProgrammingError
from ...sqltext.placeholders import parameters
from ...sqltext.quoting import folded_name, quoted, text_literal
from ...sqltext.tokens import tokens
from ..node.wide_rows import BEFORE_STAR, MAX_SAFE_COLUMNS
from .result_columns import fill_a_page
lazy from ...sqltext.schema import Ask
lazy from ...sqltext.statement_target import tables_read
lazy from .expressions import names_of
lazy from .many_parameters import with_values

_LONG_NAMES_BYTES = 2000  # half a page, because a query may join two tables


def views_and_wide_tables(schema: str) -> str:
    """A query for the views and the wide tables: the name, whether it is a view, and whether it may have long names.

    It looks only at their SQL, which is quick, and errs towards yes.

    The commas stand for the number of columns. Each name is padded in a result, so 8 bytes are added for each.
    """
    commas = "length(sql) - length(replace(sql, ',', ''))"
    return (
        f"SELECT name, type = 'view', length(CAST(sql AS BLOB)) + 8 * ({commas}) > {_LONG_NAMES_BYTES} AS is_long "
        f"FROM {quoted(schema)}.sqlite_master "
        f"WHERE type = 'view' OR type = 'table' AND (is_long OR {commas} >= {MAX_SAFE_COLUMNS})"
    )


class WideTables:
    """The views and the wide tables in the `schemas` of one connection. Names are folded to lower case.

    `add` is called with each row of `views_and_wide_tables`. A table is "wide" if it may have too many columns, or long
    names. A view counts as wide only if its own SQL is long, but any view may read a wide table.
    """

    def __init__(self, schemas: Sequence[str]) -> None:
        self.views: set[str] = set()
        self._schemas = schemas
        self._wide: set[str] = set()
        self._with_long_names: set[str] = set()
        self._columns: dict[tuple[str, str], list[str]] = {}  # by schema and table; empty if there is no such table

    def add(self, name: str, is_view: bool, has_long_names: bool) -> None:
        if is_view:
            self.views.add(name)
        if has_long_names or not is_view:
            self._wide.add(name)
        if has_long_names:
            self._with_long_names.add(name)

    def may_give_wide_rows(self, sql: str) -> bool:
        return self._has_star_for(self._wide, sql)

    def may_give_long_names(self, sql: str) -> bool:
        return self._has_star_for(self._with_long_names, sql)

    def _has_star_for(self, tables: Collection[str], sql: str) -> bool:
        """Whether a statement has a `*`, and names one of these tables, or a view that may read it."""
        if not tables or "*" not in sql:
            return False
        words = list(tokens(sql))
        if not any(word == "*" and before in BEFORE_STAR for before, word in pairwise(words)):
            return False
        return any(name in tables or name in self.views for name in map(folded_name, words))

    def long_names(self, sql: str, ask: Ask) -> list[str] | None:
        """The names of the columns of a query, if they fill a page and can be found. Raises DatabaseError.

        `ask` runs a query on the server, to get the columns of the tables that `sql` reads.
        """
        if not self.may_give_long_names(sql):
            return None
        wanted = {(schema, name) for _, name in tables_read(tokens(sql)) for schema in self._schemas}
        for schema, name in wanted - self._columns.keys():
            source = f"pragma_table_xinfo({text_literal(name)}, {text_literal(schema)})"
            # Functions such as json_each have columns, too, but this machine's SQLite has its own.
            exists = f"{text_literal(name)} COLLATE NOCASE IN (SELECT name FROM {quoted(schema)}.sqlite_master)"
            try:
                rows = ask(f"SELECT name FROM {source} WHERE hidden != 1 AND {exists}")
            except ProgrammingError:  # a broken view, which the query itself will report
                return None
            self._columns[schema, name] = [str(column) for (column,) in rows]
        names = _names_on_this_machine(sql, {table: self._columns[table] for table in wanted if self._columns[table]})
        return names if fill_a_page(names) else None


def _names_on_this_machine(sql: str, tables: dict[tuple[str, str], list[str]]) -> list[str]:
    """The names of a query's columns, as the local SQLite gives them with empty versions of these `tables`.

    Returns no names if the query is wrong, or needs more than these tables.
    """
    if count := max((number for _, number in parameters(sql)), default=0):
        sql = with_values(sql, [None] * count, ask=None)
    try:
        with closing(sqlite3.connect(":memory:")) as trial:
            for (schema, name), columns in tables.items():
                trial.execute(f"CREATE TABLE {quoted(schema)}.{quoted(name)}({','.join(map(quoted, columns))})")
            return [name for name, *_ in trial.execute(names_of(sql)).description]
    except sqlite3.Error, ValueError:
        return []
