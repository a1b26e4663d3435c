"""Refuse values that would crash a server when a client reads them (see declared_types.py), with temporary triggers.

If `done` is declared BOOLEAN, `INSERT INTO tasks(done) VALUES ('yes')` would succeed, and a later SELECT would crash
the leader. So before a write, each table with BOOLEAN, DATETIME, DATE or TIMESTAMP columns (a "guarded" table) gets two
triggers that abort the statement at such a value.

The triggers belong to the connection, and check everything that is written through it: literals, parameters, INSERT ...
SELECT, other triggers. Creating one takes 0.1 ms, so a table gets them only when a statement may write to it.

We are not told whether a transaction was committed or rolled back. So triggers that were created inside a transaction
count as gone after its end. They are created again just before the next transaction begins, so that no rollback can
remove them.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress

from ...errors import Busy, DatabaseError, ProgrammingError
from ...sqltext.quoting import fold, quoted, text_literal
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ..node.connection import Connection, roll_back
from ..node.exchange import Patience
from .releases import CRASHES_ON_FILES, OUR_NAME_PREFIX, QUEUES_LATER_WRITES, identify
from .typed_columns import GuardedTable, TypedColumns
lazy from ...sqltext.schema import Ask

_log = ModuleLog(__name__)

_MAX_TABLES_WITH_TRIGGERS = 32  # if more tables have triggers, `_thin_out` drops them all
# If another client has dropped a table, DROP TRIGGER finds our triggers on it only in a reloaded schema.
_RELOAD = "PRAGMA writable_schema=RESET"
_TABLES = "SELECT name FROM main.sqlite_master WHERE type = 'table'"
# Takes the write lock, and leaves nothing behind. Our DROP TRIGGER IF EXISTS takes no lock if there is no trigger.
_TAKE_LOCK = f"CREATE TEMP VIEW {OUR_NAME_PREFIX}lock AS SELECT 1;DROP VIEW temp.{OUR_NAME_PREFIX}lock"


class ValueTriggers:
    """The triggers of one connection. `reply_timeout` creates a timeout for each request. Raises DatabaseError."""

    def __init__(self, connection: Connection, reply_timeout: Callable[[], Patience], has_temporary: bool) -> None:
        self._connection = connection
        self._reply_timeout = reply_timeout
        self._has_temporary = has_temporary  # whether the connection has a schema for temporary objects
        # Tables are known by their folded names.
        self._ever_guarded: set[str] = set()  # tables that may have triggers: a rollback brings dropped ones back
        self._outdated: set[str] = set()  # those that are no longer guarded, so that their triggers would fail writes
        self._dropped: set[str] = set()  # outdated ones whose triggers were dropped in the open transaction
        self._checked: dict[str, GuardedTable] = {}  # tables that certainly have triggers, with the checked columns
        self._uncommitted: set[str] = set()  # tables that got their triggers in the open transaction
        self._to_renew: set[str] = set()  # tables that got their triggers in an earlier transaction
        self._made_again: set[str] = set()  # guarded tables that this connection has created since

    def distrust(self) -> None:
        """Any table may have changed, so create its triggers anew before the next write to it."""
        self._checked.clear()

    def compare_with(self, typed: TypedColumns, ask: Ask) -> None:
        """Take note of the schema, which was just read. The triggers of a missing table cannot be dropped."""
        self.distrust()
        self._outdated = self._ever_guarded - typed.guarded.keys()
        if self._outdated:
            self._outdated &= {fold(str(name)) for (name,) in ask(_TABLES)}

    def drop_outdated(self, in_transaction: bool) -> None:
        if not in_transaction:
            self._dropped.clear()
        if tables := self._outdated - self._dropped:
            self._drop(tables, in_transaction, [_RELOAD])
            self._dropped |= tables
            if not in_transaction:
                self._ever_guarded -= tables
                self._outdated.clear()

    def rolled_back(self) -> None:
        """Triggers created in the transaction may be gone."""
        for table in self._uncommitted:
            self._checked.pop(table, None)
        self._to_renew |= self._uncommitted
        self._uncommitted.clear()
        self._dropped.clear()

    def before_transaction(self, typed: TypedColumns) -> None:
        """Create the triggers that earlier transactions needed, so that a rollback cannot take them away."""
        self.rolled_back()
        self._to_renew &= typed.guarded.keys()
        try:
            self.drop_outdated(in_transaction=False)
            if tables := [typed.guarded[table] for table in self._to_renew]:
                self._create(tables, in_transaction=False)
        except Busy:
            # On newer servers, creating triggers needs the write lock. A transaction that will only read must not wait
            # for that lock. If the transaction does write, `before_write` creates the triggers.
            pass

    def before_write(self, tables: Sequence[GuardedTable], in_transaction: bool) -> None:
        """Create the triggers that these tables lack."""
        if self._uncommitted and not in_transaction:
            self.rolled_back()
        missing = [table for table in tables if not self._is_checked(table)]
        if missing:
            self._create(missing, in_transaction)

    def _is_checked(self, table: GuardedTable) -> bool:
        checked = self._checked.get(table.folded_name)
        return checked is not None and checked.columns == table.columns

    def before_change(self, statement: Statement, in_transaction: bool) -> None:
        """Prepare for a statement that may change the schema.

        Before ALTER, we drop all our triggers. A statement that creates or drops a table affects only the triggers of
        that table. Any other CREATE affects none. After any other statement, all triggers are created anew when needed.
        """
        target = statement.target
        if statement.verb == "ALTER":  # dropping a column fails if a trigger names it
            self.distrust()
            self._drop(self._ever_guarded, in_transaction)
        elif target is not None and target.kind == "table":  # triggers end with their table
            self._checked.pop(fold(target.name), None)
            if statement.verb == "CREATE" and fold(target.name) in self._ever_guarded:
                self._made_again.add(fold(target.name))
            if statement.writes:
                self._thin_out(in_transaction)
        elif statement.verb != "CREATE":
            self.distrust()

    def _thin_out(self, in_transaction: bool) -> None:
        """Drop all triggers if many tables have them, as when a dump is loaded. The next write creates them again.

        SQLite goes through all temporary triggers for each write and each CREATE, which would take quadratic time.
        """
        if len(self._checked) > _MAX_TABLES_WITH_TRIGGERS:
            tables = set(self._checked)
            self._checked.clear()
            self._uncommitted -= tables
            self._drop(tables, in_transaction)

    def _create(self, tables: Sequence[GuardedTable], in_transaction: bool) -> None:
        """Create the triggers of these tables. Raises only for a locked database or a lost connection.

        Any other error comes from a connection that must not write, or from a table that has just changed. The tables
        then stay unchecked, and the next write tries again.
        """
        try:
            if not self._has_temporary:
                self._keep_temporary_objects_in_memory()
                self._has_temporary = True
            _log.debug("creating temporary triggers that refuse values which would crash the server")
            self._run_together(self._statements(tables), in_transaction)
        except DatabaseError as error:
            if isinstance(error, Busy) or not error.survives:  # `survives`: the connection can still be used
                raise
            _log.info("the temporary triggers could not be created (code %s)", error.code)
            return
        for table in tables:
            self._checked[table.folded_name] = table
            self._to_renew.discard(table.folded_name)
            if in_transaction:
                self._uncommitted.add(table.folded_name)

    def _statements(self, tables: Sequence[GuardedTable]) -> Iterator[str]:
        for table in tables:
            if table.folded_name in self._made_again:
                self._made_again.remove(table.folded_name)
                yield _RELOAD
            if table.folded_name in self._ever_guarded:
                yield from _drop_statements(table.folded_name)
            self._ever_guarded.add(table.folded_name)
            self._outdated.discard(table.folded_name)
            yield from _create_statements(table)

    def _keep_temporary_objects_in_memory(self) -> None:
        """Set temp_store=MEMORY before the first trigger, on releases that crash on temporary files.

        The user's later CREATE TEMP TABLE needs this setting (see refusals.spills). Once a trigger exists, it cannot
        be changed inside a transaction any more. If SQLite already refuses the change now, the triggers are created
        anyway.
        """
        if identify(self._connection).may(CRASHES_ON_FILES):
            with suppress(ProgrammingError):
                _log.debug("setting temp_store=MEMORY for the temporary triggers")
                self._exec("PRAGMA temp_store=MEMORY")

    def _drop(self, tables: Collection[str], in_transaction: bool, first: Sequence[str] = ()) -> None:
        if tables:
            drops = [sql for table in tables for sql in _drop_statements(table)]
            self._run_together([*first, *drops], in_transaction)

    def _run_together(self, statements: Iterable[str], in_transaction: bool) -> None:
        """Send the statements in one request.

        From dqlite 1.18.2 on (QUEUES_LATER_WRITES), only the first statement of a request can fail with Busy. A later
        statement would wait for the write lock without a limit. So on those releases, the request begins with a
        statement that takes the lock.
        """
        script = ";".join(statements)
        if not identify(self._connection).may(QUEUES_LATER_WRITES):
            self._exec(script)
        elif in_transaction:
            self._exec(f"{_TAKE_LOCK};{script}")
        else:
            try:
                self._exec(f"BEGIN IMMEDIATE;{script};COMMIT")
            except DatabaseError as error:
                if not isinstance(error, Busy):
                    roll_back(self._connection)
                raise

    def _exec(self, sql: str) -> None:
        self._connection.exec(sql, reply_timeout=self._reply_timeout())


def _trigger_name(event: str, table: str) -> str:
    return quoted(f"{OUR_NAME_PREFIX}{event}_{table}")


def _drop_statements(table: str) -> list[str]:
    return [f"DROP TRIGGER IF EXISTS temp.{_trigger_name(event, table)}" for event in ("insert", "update")]


def _create_statements(table: GuardedTable) -> list[str]:
    on_insert = []
    on_update = []
    for column, kind, _ in table.columns:
        new = f"NEW.{quoted(column)}"
        if kind == "BOOLEAN":
            is_harmful = f"typeof({new}) <> 'integer' AND {new} IS NOT NULL"
            takes, harmful = "1, 0 or NULL", "text, a floating-point number or a blob"
        else:
            is_harmful = f"(typeof({new}) = 'real' OR typeof({new}) = 'blob')"  # IN would take five times as long
            takes, harmful = "text, an integer or NULL", "a floating-point number or a blob"
        message = (
            f"the column {table.name}.{column} is {kind} and takes {takes}. This write or one of its triggers would "
            f"store {harmful} there. It was refused, because reading such a value could crash the node"
        )
        refuse = f"THEN RAISE(ABORT, {text_literal(message)})"
        on_insert.append(f"WHEN {is_harmful} {refuse}")
        # Lets UPDATE repair a row that already has such a value.
        on_update.append(f"WHEN {is_harmful} AND {new} IS NOT OLD.{quoted(column)} {refuse}")
    # Do not slow down an UPDATE of other columns. But a generated column may change with any of them.
    update = "UPDATE"
    if not table.has_generated_columns:
        update += " OF " + ", ".join(quoted(column) for column, _, _ in table.columns)
    on_table = f"ON main.{quoted(table.name)}"
    return [
        f"CREATE TEMP TRIGGER {_trigger_name('insert', table.name)} AFTER INSERT {on_table} "
        f"BEGIN SELECT CASE {' '.join(on_insert)} END; END",
        f"CREATE TEMP TRIGGER {_trigger_name('update', table.name)} AFTER {update} {on_table} "
        f"BEGIN SELECT CASE {' '.join(on_update)} END; END",
    ]
