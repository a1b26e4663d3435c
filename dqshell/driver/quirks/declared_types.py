"""Work around columns declared as DATETIME, DATE, TIMESTAMP or BOOLEAN, whose values servers convert.

We call these "typed columns". The server returns their NULL as "" or 0. If a value does not fit the type, such as 'yes'
in a BOOLEAN column, reading it crashes the server on a failed assertion (dqlite src/query.c). So a session calls this
module before each statement, and:

- a query that may return such a column is sent as one that returns expressions (expressions.py);
- writes of values that do not fit are refused (value_triggers.py, typed_values.py).

Other clients may add typed columns at any time. A result shows whether the server has converted one of its columns, and
such a query is run again. That is not enough: the first attempt may already crash the server, and a write gives no such
sign. So we also check the version of the schema before each statement that has a name which we have not seen yet, and
before any other statement if the last check is more than a second old.

After a change, the whole schema is read again when a statement needs it (typed_columns.py). A dump would need that for
each of its tables, which takes quadratic time. So a DROP TABLE, and a write to a table that this session has just
created, read only the part of the schema that they can reach (sqltext/side_effects.py).

A "guarded" table is one whose writes are checked for such values.

The same rewriting avoids another limit of servers, so it is done here, too: a result whose column names are too long
for one page gets short ones, and we put the real names back. `wide` knows which tables may have such names, or very
wide rows.
"""

import re
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from itertools import islice, takewhile

from ...errors.classes import DatabaseError, LocalProtocolError, ProgrammingError
from ...sqltext.patterns import STRING_RUN
from ...sqltext.quoting import fold
from ...sqltext.result_size import names_any
from ...sqltext.statement import ROLLBACK_TO, Statement
from ...sqltext.tokens import tokens
from ...system import clock
from ...system.module_log import ModuleLog
from ...wire.messages import QuerySql
from ...wire.rows import Page, Rows, join_rows
from ...wire.values import Params
from ..node.connection import SCHEMA_VERSION, Connection, make_room
from ..node.crashes import suspecting
from ..node.exchange import Patience
from ..node.wide_rows import LARGEST_PAGE_BYTES
from .releases import OUR_NAME_PREFIX
from .result_columns import MAX_COLUMNS, fill_a_page, long_names, may_list_long_names
from .typed_columns import GuardedTable, TypedColumns, queries_for
lazy from ...sqltext.schema import SchemaReader
lazy from ...sqltext.side_effects import RowChange, SideEffects, direct_changes
lazy from .expressions import as_expressions, names_of, returning_expressions, returning_short_names
lazy from .typed_values import check_default, check_generated
lazy from .value_triggers import ValueTriggers

_log = ModuleLog(__name__)

FIRST_LOOK = (SCHEMA_VERSION, *queries_for("main"))
"""The queries about the schema that each new connection begins with."""

_NAMES = re.compile(rf"{STRING_RUN}|([^\W\d]\w*)").findall  # finds names, and an empty string for each text literal
_MAX_SEARCHED_CHARACTERS = 2000  # characters of a write that are searched for new names
_MAX_CACHE_ENTRIES = 1000  # number of words or statements
_MAX_RECENT_WRITES = 16  # beginnings of writes whose table is remembered
_SCHEMA_CHECK_INTERVAL_SECONDS = 1.0


class UntypedQuery(Statement):
    """A query of our own that needs no preparation, because it cannot return a typed column.

    It returns only facts of the schema, or expressions that it lists one by one.
    """


class DeclaredTypes:
    """Knows the typed columns of a database. Call `prepare` before each statement, and `query` to run queries.

    `reply_timeout` creates a timeout for our own queries. `unguarded`: do not check writes. `generation` grows whenever
    the schema may have changed, so that others who keep facts about it need no checks of their own.

    `has_virtual_tables`: this connection has seen or created one.
    """

    def __init__(self, reply_timeout: Callable[[], Patience], unguarded: bool) -> None:
        self.generation = 0
        self.has_virtual_tables = False
        self._reply_timeout = reply_timeout
        self.unguarded = unguarded
        self._triggers: ValueTriggers | None = None  # of this connection
        self._defined: set[str] = set()  # tables that we have created or dropped since the whole schema was read
        self._has_temporary = False  # whether this connection has created a temporary object
        self._may_be_undone = False  # whether the open transaction has changed the schema, which a rollback would undo
        self._was_just_checked = False  # whether no statement has relied on the last check of the version yet
        self._checked_at = 0.0
        self._recent_writes: deque[tuple[str, str]] = deque(maxlen=_MAX_RECENT_WRITES)  # see _table_of
        self._forget()

    def _forget(self) -> None:
        """Forget everything that depends on the schema."""
        self.generation += 1
        self._version: object = None  # the answer to PRAGMA schema_version; None until it is checked
        self._known_words: set[str] = set()  # the words of statements for which the version was checked
        self._whole: TypedColumns | None = None  # what we know of the whole schema; None until it is read
        self._part: TypedColumns | None = None  # the tables that writes have reached, while the whole is not read
        self._side_effects: SideEffects | None = None
        self._written: dict[tuple[RowChange, ...], list[GuardedTable]] = {}  # see _tables_written
        # For each query, the names of its columns if it must be rewritten, and None if it is sent as it is.
        self._result_names: dict[str, list[str] | None] = {}
        self._returning: dict[str, tuple[str, list[str]]] = {}  # see _rewrite_returning

    def connected(self, connection: Connection, has_database: bool) -> None:
        """Read the schema on a new connection. If that fails, the next statement tries again."""
        self._triggers = None
        self._may_be_undone = self._has_temporary = self.has_virtual_tables = False
        self._forget()
        if has_database:
            try:
                self._check_version(connection, self._reply_timeout())
                self._read_whole(connection, ["main"])
            except DatabaseError:
                self._forget()

    def look(self, connection: Connection) -> None:
        """Read the schema if it has changed. This fails if the node does not lead. Raises DatabaseError."""
        self._check_version(connection, None)
        self._whole_schema(connection)

    def schemas(self, connection: Connection) -> Sequence[str]:
        """The names of the connection's schemas. Raises DatabaseError."""
        if self._version is None:
            self._check_version(connection, self._reply_timeout())
        return self._whole_schema(connection).schemas

    @property
    def may_have_side_effects(self) -> bool:
        """False if it is known that there is no trigger, and no foreign key with an action."""
        return self._whole is None or self._whole.has_side_effects

    def is_view(self, name: str) -> bool:
        """Whether this is the name of a view. Ask only after `prepare` of a query, or of a write with RETURNING."""
        return self._whole is not None and fold(name) in self._whole.wide.views

    def prepare(
        self, connection: Connection, statement: Statement, behind: Sequence[str], in_transaction: bool
    ) -> Sequence[str]:
        """Prepare for a statement. Returns the queries of `behind` that can be sent along with it.

        `behind`: the queries that will be run next.
        Raises DatabaseError, also for an invalid query.
        """
        if self._may_be_undone and not in_transaction:
            self._may_be_undone = False
            self._forget()
        if isinstance(statement, UntypedQuery):
            return behind
        if statement.verb in ("SELECT", "VALUES"):
            behind = self._prepare_query(connection, statement.sql, behind)
        elif statement.changes_rows:
            self._prepare_write(connection, statement, in_transaction)
        elif statement.may_begin and not in_transaction:
            self._prepare_transaction(connection, statement)
        elif statement.control == ROLLBACK_TO:
            self.rolled_back()
        elif not (statement.reads or statement.control):
            self._prepare_change(connection, statement, in_transaction)
        if statement.reads or statement.returning:
            self._make_room(connection, [statement.sql, *behind])
        return behind

    def prepare_update(self, connection: Connection, insert: Statement, in_transaction: bool) -> None:
        """After `prepare`: the work that this INSERT stands for may also update its table. Raises DatabaseError."""
        assert insert.target is not None
        self._prepare_write(connection, Statement(f"UPDATE {insert.target.sql}"), in_transaction)

    def _make_room(self, connection: Connection, queries: Sequence[str]) -> None:
        """Enlarge the node's buffer for wide rows (see node/wide_rows.py).

        The connection would do that, too, but it does not know which tables are wide. Also, if it fails here, the
        statement has certainly not been sent.
        """
        is_wide = self._whole is not None and any(map(self._whole.wide.may_give_wide_rows, queries))
        make_room(connection, queries, self._reply_timeout(), LARGEST_PAGE_BYTES if is_wide else 0)

    # Queries.

    def _prepare_query(self, connection: Connection, sql: str, behind: Sequence[str]) -> Sequence[str]:
        """Decide whether a query must be rewritten, and if so, note the names of its columns in `_result_names`.

        Returns the leading queries of `behind` that need no rewriting. `long_names` returns the names of a query's
        columns if its text shows that they are too long, and otherwise None. If the node goes away during the block of
        `suspecting`, the error names that request as a possible cause.
        """
        self._check_if_due(connection, "\n".join([sql, *behind]))
        typed = self._whole_schema(connection)
        # Queries that are sent along cannot be rewritten, so they end before the first one that needs it.
        if behind:
            behind = list(takewhile(lambda sql: not (long_names(sql) or typed.wide.may_give_long_names(sql)), behind))
            behind = list(takewhile(lambda sql: not names_any(sql, typed.recursive_views), behind))  # it may never end
        if typed.are_none and not typed.wide.may_give_long_names(sql):  # `are_none`: there is no typed column
            return behind
        if sql not in self._result_names and long_names(sql) is None:
            if len(self._result_names) == _MAX_CACHE_ENTRIES:
                self._result_names.clear()
            with suspecting("a query that dqshell sent to look up the statement's columns"):
                names = self._long_names_of_star(connection, sql)
                if names is None and typed.may_be_returned_by(sql):
                    names = self._ask_for_names(connection, sql)
            self._result_names[sql] = names
        return list(takewhile(lambda query: not typed.may_be_returned_by(query), behind))

    def _long_names_of_star(self, connection: Connection, sql: str) -> list[str] | None:
        """The names of the columns of a query with `*`, if they are too long for the server; otherwise None."""
        return self._whole_schema(connection).wide.long_names(sql, partial(self._ask, connection))

    def _ask_for_names(self, connection: Connection, sql: str) -> list[str]:
        """Ask the server for the names of a query's columns, without running the query."""
        try:
            rows = connection.query(names_of(sql), reply_timeout=self._reply_timeout())
            rows.fetchall()
        except ProgrammingError:
            _compile(connection, sql)
            raise
        return rows.columns

    def query(
        self, connection: Connection, statement: Statement, params: Params, behind: Sequence[str], limit: Patience
    ) -> Rows:
        """Run a statement that returns rows, after `prepare`. Raises as Connection.query does.

        The queries `behind` are sent along with it. `limit` is the timeout for the answer.
        """
        sql = statement.sql
        names = self._result_names.get(sql)
        if names is None and statement.verb == "SELECT":
            names = long_names(sql)
        if names is not None:
            return self._query_expressions(connection, sql, names, params, behind, limit)
        sent, names = self._returning.get(sql, (sql, None))
        rows = connection.query(sent, params, behind, limit)
        if names:
            rows.columns = names.copy()
        if not (rows.is_converted and statement.reads):
            return rows
        # Another client has added a typed column. The rows are useless, but must be read so that the query ends.
        _log.debug("running the query again, because the server has converted a column that is new to us")
        for _ in rows:
            pass
        self._forget()
        names = self._result_names[sql] = self._ask_for_names(connection, sql)
        return self._query_expressions(connection, sql, names, params, (), limit)

    def _query_expressions(
        self, connection: Connection, sql: str, names: list[str], params: Params, behind: Sequence[str], limit: Patience
    ) -> Rows:
        """Run the query in the form that returns expressions, and give its columns these `names`.

        If that form fails, `_compile` raises any error in the user's own SQL. Otherwise the names may be out of date.
        They are read again, and the query is repeated if their number has changed.
        """
        _log.debug("rewriting the query to return expressions: it may have DATETIME or BOOLEAN columns, or long names")
        try:
            rows = connection.query(as_expressions(sql, len(names)), params, behind, limit)
        except ProgrammingError:
            _compile(connection, sql)
            if not self._result_names.get(sql):  # the names come from the query's text, so they are not out of date
                raise
            # Another client may have changed the number of columns that `*` stands for.
            self._forget()
            new_names = self._long_names_of_star(connection, sql) or self._ask_for_names(connection, sql)
            self._result_names[sql] = new_names
            if len(new_names) == len(names):
                raise
            return self._query_expressions(connection, sql, new_names, params, (), limit)
        join_rows(rows, len(names))
        rows.columns = names.copy()
        return rows

    # Writes. A transaction that reads before it writes may be unable to write. So the schema is checked before a
    # transaction begins, and inside it only after it has changed the schema itself.

    def _prepare_transaction(self, connection: Connection, statement: Statement) -> None:
        if self.unguarded:
            return
        self._check_if_due(connection, statement.sql)
        typed = self._whole_schema(connection)
        if typed.guarded and typed.has_side_effects:
            self._side_effects_in(connection, typed)  # reads them now, so that no write in the transaction has to
        if self._triggers is not None:
            self._triggers.before_transaction(typed)

    def _prepare_write(self, connection: Connection, statement: Statement, in_transaction: bool) -> None:
        if self.unguarded and not statement.returning:
            return
        if not in_transaction or self._version is None:
            # Unlike a query, a write with RETURNING cannot be run again if the schema has changed, so it is risky.
            self._check_if_due(connection, statement.sql[:_MAX_SEARCHED_CHARACTERS], is_risky=statement.returning)
        if statement.returning:
            self._rewrite_returning(connection, statement)
        if not self.unguarded and (self._whole is None or self._whole.guarded):
            self._guard(connection, statement, in_transaction)
        if self._triggers is not None:
            self._triggers.drop_outdated(in_transaction)

    def _table_of(self, statement: Statement) -> str:
        """The folded name of the table that a write changes.

        Parsing the name takes a tenth of the time of a whole INSERT. Most writes begin like a recent one, so the
        beginnings of recent writes are remembered with their tables.
        """
        for beginning, table in self._recent_writes:
            if statement.sql.startswith(beginning):
                return table
        target = statement.target
        if target is None:
            return ""
        table = fold(target.name)
        # Only a parenthesis or a keyword shows that the name has ended, and is not that of a schema.
        if after_name := re.match(r" ?\(| [A-Za-z]", statement.sql[target.end : target.end + 2]):
            self._recent_writes.appendleft((statement.sql[: target.end] + after_name[0], table))
        return table

    def _guard(self, connection: Connection, statement: Statement, in_transaction: bool) -> None:
        """Before a write, give each guarded table that it can reach the triggers that check its values."""
        table = self._table_of(statement)
        typed = self._schema_for_write(connection, table)
        if self.may_have_side_effects:
            written = self._tables_written(connection, typed, statement, table)
        else:
            written = [typed.guarded[table]] if table in typed.guarded and statement.verb != "DELETE" else []
        if not written:
            return
        if self._triggers is None:
            self._triggers = ValueTriggers(connection, self._reply_timeout, typed.has_temporary_schema)
        self._triggers.before_write(written, in_transaction)

    def _tables_written(
        self, connection: Connection, typed: TypedColumns, statement: Statement, table: str
    ) -> list[GuardedTable]:
        """The guarded tables that a write to `table` can reach, also through views, triggers and foreign keys."""
        changes = direct_changes(statement, table)
        if changes not in self._written:
            ask = partial(self._ask, connection)
            reached = self._side_effects_in(connection, typed).reached_by(changes, ask)
            if typed is not self._whole:
                typed.read_tables(ask, {change.table for change in reached})
            self._written[changes] = typed.written_by(reached)
        return self._written[changes]

    def _rewrite_returning(self, connection: Connection, statement: Statement) -> None:
        """Note in `_returning` the SQL that is sent instead of a write with RETURNING, if it needs rewriting.

        Typed columns become expressions. If the names of the result would fill a page, they are also shortened, and the
        real names are noted with the SQL.
        """
        sql = statement.sql
        typed = self._whole_schema(connection)
        # Only the RETURNING clause is measured, because a long INSERT usually returns only its keys.
        may_be_long = typed.wide.may_give_long_names(sql) or may_list_long_names(sql[sql.upper().find("RETURNING") :])
        if (typed.are_none and not may_be_long) or sql in self._returning:
            return
        target = statement.target
        if target is None:
            return
        columns = {}
        if may_be_long or typed.may_be_in(fold(target.name)):
            table = SchemaReader(partial(self._ask, connection), target.schema).table(target.name)
            if table is not None:
                columns = {column.name: column.type for column in table.columns}
        elif not typed.may_be_returned_by(sql):  # a subquery may return a typed column of another table
            return
        if len(self._returning) == _MAX_CACHE_ENTRIES:
            self._returning.clear()
        _log.debug("rewriting RETURNING to return expressions: it may have DATETIME or BOOLEAN columns")
        rewritten = returning_expressions(sql, columns)
        short, names = returning_short_names(rewritten, list(columns)) if may_be_long else (rewritten, [])
        if len(names) > MAX_COLUMNS:
            raise LocalProtocolError(
                f"RETURNING has {len(names)} columns, but dqlite can send only {MAX_COLUMNS}",
                advice="Return only the key, and then read the rows with SELECT.",
            )
        self._returning[sql] = (short, names) if fill_a_page(names) else (rewritten, [])

    # Changes of the schema.

    def _prepare_change(self, connection: Connection, statement: Statement, in_transaction: bool) -> None:
        """Prepare for a statement that may change the schema or the connection."""
        if statement.verb == "ALTER" and not self.unguarded:
            check_default(statement.sql)
            check_generated(statement, partial(self._ask, connection))
        if self._triggers is not None:
            self._triggers.before_change(statement, in_transaction)
        target = statement.target
        if target is not None and statement.verb != "ALTER":
            self._defined.add(fold(target.name))
            self._has_temporary |= statement.makes_temporary
            self.has_virtual_tables |= "VIRTUAL" in islice(tokens(statement.sql), 2)
            if statement.verb == "DROP" and target.kind == "table" and self._may_cascade(connection, target.name):
                # SQLite deletes the rows before it drops the table, which runs the actions of foreign keys.
                self._prepare_write(connection, Statement(f"DELETE FROM {target.sql}"), in_transaction)
        self._forget()
        self._may_be_undone = in_transaction

    def _may_cascade(self, connection: Connection, table: str) -> bool:
        """Whether the DROP of this table may need a guard. It takes at most one query, because a dump has many."""
        if self.unguarded:
            return False
        if self._whole is not None:
            return True  # `_prepare_write` can tell without reading the schema
        keys = SideEffects(["main", "temp"] if self._has_temporary else ["main"], OUR_NAME_PREFIX)
        return keys.is_parent(fold(table), partial(self._ask, connection))

    def rolled_back(self) -> None:
        """The transaction returns to a savepoint, or to its beginning."""
        if self._triggers is not None:
            self._triggers.rolled_back()
        if self._may_be_undone:
            self._forget()

    # Reading the schema.

    def _check_if_due(self, connection: Connection, sql: str, is_risky: bool = False) -> None:
        """Check the version of the schema if the last check is old, or if `sql` has a new name or `is_risky`.

        A check that was just made, and that no statement has relied on yet, is not repeated. `_known_words` has both
        the names and the whole words between blanks, so that most statements need not be searched for names.
        """
        words = sql.split()
        is_old = self._version is None or clock.monotonic() - self._checked_at > _SCHEMA_CHECK_INTERVAL_SECONDS
        if not (is_old or is_risky) and self._known_words.issuperset(words):
            self._was_just_checked = False
            return
        new_words = set(words) - self._known_words
        names = _NAMES(" ".join(new_words))
        is_wanted = is_risky or not self._known_words.issuperset(names)
        if is_old or (is_wanted and not self._was_just_checked):
            self._check_version(connection, self._reply_timeout())
        self._was_just_checked = False
        if len(self._known_words) > _MAX_CACHE_ENTRIES:
            self._known_words.clear()
        self._known_words.update(new_words, names)

    def _check_version(self, connection: Connection, limit: Patience | None) -> None:
        """Forget the schema if it has changed. Our own changes have already reset `_version` to None."""
        version = connection.query(SCHEMA_VERSION, reply_timeout=limit).fetchall()
        if version != self._version:
            if self._version is not None:  # another client has changed it, so nothing that we know can be kept
                self._defined.clear()
            self._forget()
        self._version = version
        self._was_just_checked = True
        self._checked_at = clock.monotonic()

    def _whole_schema(self, connection: Connection) -> TypedColumns:
        if self._whole is not None:
            return self._whole
        return self._read_whole(connection, self._schemas(connection))

    def _read_whole(self, connection: Connection, schemas: Sequence[str]) -> TypedColumns:
        _log.debug("reading the schema, to find the columns whose values the server converts")
        typed = TypedColumns(schemas)
        connection.foresee(*[(QuerySql(0, sql), 0) for schema in schemas for sql in queries_for(schema)])
        typed.read_all(partial(self._ask, connection))
        self._whole = typed
        self._written.clear()
        self.has_virtual_tables |= typed.has_virtual_tables
        connection.recursive_views = typed.recursive_views
        self._defined.clear()
        if self._triggers is not None:
            self._triggers.compare_with(typed, partial(self._ask, connection))
        return typed

    def _schema_for_write(self, connection: Connection, table: str) -> TypedColumns:
        """The whole schema, or `_part` if the whole is not read yet and the table is among the `_defined` ones."""
        if self._whole is not None or table not in self._defined:
            return self._whole_schema(connection)
        if self._part is None:
            self._part = TypedColumns(self._schemas(connection))
        return self._part

    def _side_effects_in(self, connection: Connection, typed: TypedColumns) -> SideEffects:
        """The triggers and foreign keys: all at once if `typed` is the whole schema, and otherwise table by table."""
        if self._side_effects is None:
            # Triggers in an attached database cannot write to main.
            self._side_effects = SideEffects([one for one in typed.schemas if one in ("main", "temp")], OUR_NAME_PREFIX)
        if typed is self._whole and not self._side_effects.is_complete:
            _log.debug("reading the triggers and foreign keys, to find the tables that a write can reach")
            self._side_effects.read_all(partial(self._ask, connection))
        return self._side_effects

    def _schemas(self, connection: Connection) -> list[str]:
        return [str(name) for (name,) in self._ask(connection, "SELECT name FROM pragma_database_list")]

    def _ask(self, connection: Connection, sql: str, params: Sequence[str] = ()) -> Page:
        return connection.query(sql, params, reply_timeout=self._reply_timeout()).fetchall()


def _compile(connection: Connection, sql: str) -> None:
    """Raise the error that the original statement causes, so that no message shows our rewriting."""
    connection.finalize(connection.prepare(sql))
