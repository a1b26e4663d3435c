"""Work around columns declared as DATETIME, DATE, TIMESTAMP or BOOLEAN, whose values servers convert.

The server returns NULL from such a column as "" or 0. If a value does not fit the type, the server crashes on a failed
assertion (dqlite src/query.c). So:

- a query that may return such a column is sent as one that returns expressions (expressions.py);
- writes of values that do not fit are refused (value_triggers.py, typed_values.py).

Other clients may change the schema at any time. An answer tells whether the server has converted a column of it, so a
query whose values were converted is run again. But a plain query of a table that we have not seen may already crash the
server, and nothing tells which values were written. So we look at the schema again before a statement with a new name,
and otherwise once a second.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from itertools import pairwise, takewhile
from time import monotonic
from typing import TYPE_CHECKING

from ...errors import DatabaseError, ProgrammingError
from ...sqltext.patterns import STRING_RUN
from ...sqltext.quoting import fold, quoted, unquoted
from ...sqltext.statement import BEGIN, ROLLBACK_TO, SAVEPOINT, Statement
from ...sqltext.tokens import tokens
from ...wire.rows import Page, Rows
from ...wire.values import Params
from ..node.connection import Connection
from ..node.exchange import Patience
from .releases import OURS
from .result_columns import long_names

if TYPE_CHECKING:
    from .value_triggers import Column, ValueTriggers


# For each column: table, name, type, whether it is generated, whether the table is virtual, and whether a trigger may
# write to it. Searching the SQL of the tables first is much faster than looking at every column.
_COLUMNS = f"""
    SELECT s.name, c.name, upper(c.type), c.hidden > 1, s.sql LIKE 'CREATE VIRTUAL%', EXISTS (
        SELECT 1 FROM ({{triggers}}) AS t
        WHERE t.type = 'trigger' AND t.name NOT GLOB '{OURS}*' AND instr(lower(t.sql), lower(s.name)))
    FROM {{schema}}.sqlite_master AS s, pragma_table_xinfo(s.name, {{text}}) AS c
    WHERE s.type = 'table' AND (s.sql LIKE '%DATE%' OR s.sql LIKE '%TIME%' OR s.sql LIKE '%BOOL%')
    AND upper(c.type) IN ('DATETIME', 'DATE', 'TIMESTAMP', 'BOOLEAN')
"""
_VIEWS = "SELECT name FROM {schema}.sqlite_master WHERE type = 'view'"
_VERSION = "PRAGMA schema_version"


def _of_schema(sql: str, schema: str, triggers: str = "SELECT * FROM main.sqlite_master") -> str:
    """One of these queries for a schema."""
    text = "'" + schema.replace("'", "''") + "'"
    return sql.format(schema=quoted(schema), text=text, triggers=triggers)


FIRST_LOOK = (_VERSION, _of_schema(_COLUMNS, "main"), _of_schema(_VIEWS, "main"))
"""What is asked on each new connection."""

_NAMES = re.compile(rf"{STRING_RUN}|([^\W\d]\w*)").findall  # finds names, and an empty string for each text literal
_BEGINNING = 2000  # characters of a write that are searched for names
_REMEMBERED = 1000  # number of words or statements
_OLD = 1.0  # seconds after which the schema is looked at again


class DeclaredTypes:
    """Knows these columns of a session's database. Call `prepare` before each statement, and `query` to run queries.

    `reply_timeout` creates a timeout for our own queries. `unguarded`: do not check writes.
    """

    def __init__(self, reply_timeout: Callable[[], Patience], unguarded: bool) -> None:
        self._reply_timeout = reply_timeout
        self._unguarded = unguarded
        self._triggers: ValueTriggers | None = None  # of this connection
        self._is_passing = False  # whether the open transaction changed the schema, which a rollback may undo
        self._is_fresh = False  # whether nothing was run since the last look
        self._looked = 0.0  # when that was
        self._forget()

    def _forget(self) -> None:
        """Forget everything that depends on the schema."""
        self._version: object = None
        self._met: set[str] = set()  # words in statements for which the schema was checked
        self._tables: dict[str, set[str] | None] = {}  # columns by table; None for a view
        self._columns: dict[str, list[str] | None] = {}  # names of its columns, by query
        self._returning: dict[str, str] = {}  # the SQL that replaces a statement with RETURNING

    def connected(self, connection: Connection, is_open: bool) -> None:
        """Look at the schema on a new connection, if a database is open there. If that fails, the next statement tries
        again."""
        self._triggers = None
        self._is_passing = False
        self._forget()
        if is_open:
            try:
                self._look(connection, ["main"], self._reply_timeout())
            except DatabaseError:
                self._forget()

    def look(self, connection: Connection) -> None:
        """Look whether the schema has changed. This fails if the node does not lead. Raises DatabaseError."""
        self._look(connection, None, None)

    def prepare(
        self, connection: Connection, statement: Statement, behind: Sequence[str], is_open: bool
    ) -> Sequence[str]:
        """Prepare for a statement. Returns the queries of `behind` that can be sent along with it.

        `is_open`: a transaction is open. Raises DatabaseError, also for an invalid query.
        """
        if self._is_passing and not is_open:
            self._is_passing = False
            self._forget()
        if statement.verb in ("SELECT", "VALUES"):
            return self._prepare_query(connection, [statement.sql, *behind])
        if statement.changes_rows or statement.control in (BEGIN, SAVEPOINT):
            self._prepare_write(connection, statement, is_open)
        elif statement.control == ROLLBACK_TO:
            self._rolled_back()
        elif not (statement.reads or statement.control):
            self._prepare_change(connection, statement, is_open)
        return behind

    # Queries.

    def _prepare_query(self, connection: Connection, queries: Sequence[str]) -> Sequence[str]:
        self._know(connection, queries[0] if len(queries) == 1 else "\n".join(queries))
        sql, behind = queries[0], queries[1:]
        if behind:
            behind = list(takewhile(lambda query: long_names(query) is None, behind))
        if not self._tables:
            return behind
        if sql not in self._columns and long_names(sql) is None:
            if len(self._columns) == _REMEMBERED:
                self._columns.clear()
            self._columns[sql] = self._ask_for_names(connection, sql) if self._may_return_one(sql) else None
        return list(takewhile(lambda query: not self._may_return_one(query), behind))

    def _may_return_one(self, sql: str) -> bool:
        """Whether a query may return such a column: it names the column, or uses a view or `*`."""
        words = list(tokens(sql))
        names = {fold(unquoted(word)) for word in words}
        tables = names & self._tables.keys()
        if not tables:
            return False
        has_star = any(word == "*" and before != "(" for before, word in pairwise(words))  # ignore count(*)
        return any(columns is None or has_star or names & columns for columns in map(self._tables.get, tables))

    def _ask_for_names(self, connection: Connection, sql: str) -> list[str]:
        from .expressions import names_of

        try:
            rows = self._query(connection, names_of(sql))
            rows.fetchall()
        except ProgrammingError:
            _compile(connection, sql)
            raise
        return rows.columns

    def _query(self, connection: Connection, sql: str) -> Rows:
        """Ask something for ourselves."""
        return connection.query(sql, reply_timeout=self._reply_timeout())

    def query(
        self, connection: Connection, statement: Statement, params: Params, behind: Sequence[str], limit: Patience
    ) -> Rows:
        """Run a statement that returns rows, after `prepare`. Raises as Connection.query does."""
        sql = statement.sql
        names = self._columns.get(sql) or (long_names(sql) if statement.verb == "SELECT" else None)
        if names is None:
            rows = connection.query(self._returning.get(sql, sql), params, behind, limit)
            if not (rows.is_converted and statement.reads):
                return rows
            for _ in rows:
                pass
            self._forget()
        else:
            from .expressions import ROWS, as_expressions

            try:
                rows = connection.query(as_expressions(sql, len(names)), params, behind, limit)
                rows.columns = names.copy()
                return rows
            except ProgrammingError as error:
                _compile(connection, sql)
                if ROWS not in error.message:
                    raise
        self._columns[sql] = self._ask_for_names(connection, sql)  # another client has changed the table
        return self.query(connection, statement, params, (), limit)

    # Writes.

    def _prepare_write(self, connection: Connection, statement: Statement, is_open: bool) -> None:
        """Prepare for a change of rows, or for the beginning of a transaction.

        Do not check the schema again inside a transaction: reading first can make it impossible to write later.
        """
        sql = statement.sql
        if (not is_open or self._version is None) and not (self._unguarded and not statement.returning):
            self._know(connection, sql[:_BEGINNING], is_sure=statement.returning)
        if not self._tables:
            return
        if self._triggers is not None and not self._unguarded:
            write = sql if statement.changes_rows else ""
            self._triggers.prepare(connection, write, is_open, self._reply_timeout())
        if statement.returning and sql not in self._returning:
            from .expressions import returning_expressions, target_of

            target = target_of(sql)
            *_, name = tokens(target)
            if fold(unquoted(name)) in self._tables:
                rows = self._query(connection, f"SELECT * FROM {target} LIMIT 0")
                rows.fetchall()
                if len(self._returning) == _REMEMBERED:
                    self._returning.clear()
                self._returning[sql] = returning_expressions(sql, rows.columns)

    def _prepare_change(self, connection: Connection, statement: Statement, is_open: bool) -> None:
        """Prepare for a statement that may change the schema or the connection."""
        if statement.verb == "ALTER":
            if not self._unguarded:
                from .typed_values import check_default

                check_default(statement.sql)
            if self._triggers is not None:
                self._triggers.remove(connection, self._reply_timeout())
        self._forget()
        self._is_passing = is_open

    def _rolled_back(self) -> None:
        """The transaction returned to a savepoint."""
        if self._triggers is not None:
            self._triggers.rolled_back()
        if self._is_passing:
            self._forget()

    # The schema.

    def _know(self, connection: Connection, sql: str, is_sure: bool = False) -> None:
        """Make sure that we know the tables in `sql`. `is_sure`: look at the schema in any case."""
        is_old = monotonic() - self._looked > _OLD
        words = [word for word in sql.split() if word not in self._met]
        names = set(_NAMES(" ".join(words))) if words else set[str]()
        is_known = self._is_fresh or (self._met.issuperset(names) and not is_sure)
        if self._version is None or is_old or not is_known:
            self._look(connection, None, self._reply_timeout())
        self._is_fresh = False
        if len(self._met) > _REMEMBERED:
            self._met.clear()
        self._met.update(words, names)

    def _look(self, connection: Connection, schemas: list[str] | None, limit: Patience | None) -> None:
        """Read the schema if its version is new. `schemas`: None for all of the connection."""
        version = connection.query(_VERSION, reply_timeout=limit).fetchall()
        if version != self._version:
            self._forget()
            self._load(connection, schemas)
        self._version, self._is_fresh, self._looked = version, True, monotonic()

    def _load(self, connection: Connection, schemas: list[str] | None) -> None:
        """Read everything anew."""
        if schemas is None:
            schemas = [
                str(name) for (name,) in self._query(connection, "SELECT name FROM pragma_database_list").fetchall()
            ]
        triggers = "SELECT * FROM main.sqlite_master"
        if "temp" in schemas:  # otherwise, the query would create it
            triggers += " UNION ALL SELECT * FROM temp.sqlite_master"

        def rows(sql: str, schema: str) -> Page:
            return self._query(connection, _of_schema(sql, schema, triggers)).fetchall()

        watched: dict[str, list[Column]] = {}
        reached = set()
        for schema in schemas:
            try:
                found = rows(_COLUMNS, schema)
            except ProgrammingError:  # the server does not support some virtual table
                found = rows(f"{_COLUMNS} AND s.sql NOT LIKE 'CREATE VIRTUAL%'", schema)
            for table, name, kind, is_generated, is_virtual, is_reached in found:
                columns = self._tables.setdefault(fold(str(table)), set())
                assert columns is not None
                columns.add(fold(str(name)))
                if schema == "main" and not is_virtual:
                    watched.setdefault(str(table), []).append((str(name), str(kind), bool(is_generated)))
                    if is_reached:
                        reached.add(str(table))
        views = [fold(str(name)) for schema in schemas for (name,) in rows(_VIEWS, schema)]
        if self._tables:
            self._tables.update(dict.fromkeys(views))
        if self._triggers is None and watched:
            from .value_triggers import ValueTriggers

            self._triggers = ValueTriggers("temp" in schemas)
        if self._triggers is not None:
            self._triggers.watch(watched, reached)


def _compile(connection: Connection, sql: str) -> None:
    """Raise the error that the original statement causes."""
    connection.finalize(connection.prepare(sql))
