"""Let SQLAlchemy work on a cluster: create_engine("dqlite://10.0.0.1:9001/library").

This is SQLAlchemy's own dialect for SQLite over `dqshell.driver`. What differs is listed in docs/reference/library.md.
"""

from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from types import ModuleType
from typing import Any

from sqlalchemy import URL, Boolean, event, util
from sqlalchemy.dialects.sqlite.base import SQLiteDDLCompiler, SQLiteDialect, SQLiteExecutionContext
from sqlalchemy.engine.interfaces import IsolationLevel
from sqlalchemy.exc import ArgumentError

from . import __version__, driver
from .driver.pep249.executemany import after_changes, applied_rows
from .driver.sessions.exactly_once.token import TABLE
from .errors import Error, Refused

# Maps the quoted texts that may be the default of a Boolean column, such as 'yes', to SQL's true and false.
_TRUTHS = {
    **{f"'{word}'": "true" for word in ("true", "t", "yes", "y", "on")},
    **{f"'{word}'": "false" for word in ("false", "f", "no", "n", "off")},
}


class _Context(SQLiteExecutionContext):
    """One execution. SQLAlchemy may send an INSERT of many rows as several statements, which share it."""

    applied = 0  # rows that its earlier statements have committed


class _DDLCompiler(SQLiteDDLCompiler):
    def get_column_default_string(self, column: Any) -> str | None:
        """Write the default of a Boolean column as SQL's true or false, and not as a text such as 'false'.

        Servers crash when they send a text from such a column.
        """
        default = super().get_column_default_string(column)
        is_boolean = isinstance(getattr(column.type, "impl", column.type), Boolean)
        if default and is_boolean:
            return _TRUTHS.get(default.lower(), default)
        return default


def _keep_what_a_handler_raised(context: Any) -> BaseException | None:
    """Return the exception of a signal handler, so that SQLAlchemy does not wrap it; None for other errors.

    The driver gives such an exception a class that also inherits from our Error (see driver/node/signals.py). That
    class keeps the module of the original exception, so it is the only kind of Error whose module is outside dqshell.
    """
    error: BaseException = context.original_exception
    if isinstance(error, Error) and not type(error).__module__.startswith(f"{__package__}."):
        return error
    return None


class Dialect(SQLiteDialect):
    """SQLite's dialect, with the connections, versions and errors of a dqlite cluster."""

    driver = "dqlite"
    ddl_compiler = _DDLCompiler
    execution_ctx_cls = _Context
    supports_statement_cache = True
    returns_native_bytes = True

    def __init__(self, dbapi: ModuleType | None = None, **options: Any) -> None:
        # Given a dbapi, SQLite's dialect would look for the version of SQLite there, and not on the server.
        super().__init__(**options)
        self.dbapi = dbapi
        with suppress(ImportError):  # Alembic is not installed
            import_module(".alembic", __package__)

    @classmethod
    def engine_created(cls, engine: Any) -> None:
        event.listen(engine, "handle_error", _keep_what_a_handler_raised, retval=True)

    @classmethod
    def import_dbapi(cls) -> ModuleType:
        return driver

    def retrieve_dbapi_version(self, dbapi: object) -> util.VersionInfo:
        """The version of dqshell, for `dbapi_version`."""
        return util.parse_version_string(__version__)

    def create_connect_args(self, url: URL) -> tuple[list[Any], dict[str, Any]]:
        """Turn a URL into the arguments for `connect`.

        A host without a port is the name of a cluster. `host` in the query adds more servers.
        """
        if url.username or url.password:
            raise ArgumentError("dqlite has neither users nor passwords, so a URL cannot have any")
        settings = {name.replace("-", "_"): value for name, value in url.query.items()}
        more = settings.pop("host", ())
        servers = [more] if isinstance(more, str) else list(more)
        if url.host:
            host = f"[{url.host}]" if ":" in url.host else url.host  # an IPv6 address needs brackets
            if url.port is not None:
                host = f"{host}:{url.port}"
            servers.insert(0, host)
        return [",".join(servers), url.database], settings

    def on_connect(self) -> Callable[[Any], None]:
        """Keep CREATE and RELEASE inside the transaction, so that a migration or a `begin()` block is atomic."""

        def keep_in_transaction(dbapi_connection: Any) -> None:
            dbapi_connection.beginning.commits_early = False

        return keep_in_transaction

    def initialize(self, connection: Any) -> None:
        super().initialize(connection)
        version = connection.exec_driver_sql("SELECT sqlite_version()").scalar()
        self.server_version_info = tuple(map(int, version.split(".")))
        returns = connection.connection.dbapi_connection.has_returning
        self.insert_returning = self.update_returning = self.delete_returning = returns

    def get_table_names(
        self, connection: Any, schema: str | None = None, sqlite_include_internal: bool = False, **options: Any
    ) -> list[str]:
        """The names of the tables. The table of commit tokens counts as internal, like SQLite's own tables."""
        names = super().get_table_names(connection, schema, sqlite_include_internal, **options)  # type: ignore[no-untyped-call]
        return [name for name in names if name != TABLE or sqlite_include_internal]

    def do_execute(self, cursor: Any, statement: str, parameters: Any, context: Any = None) -> None:
        """Run a statement. If it is one of several for an INSERT of many rows, its error says what was committed.

        `applied_rows` describes the rows that are committed, or returns "". `after_changes` adds that to the error.
        """
        is_one_of_many = context is not None and context.executemany
        try:
            cursor.execute(statement, parameters)
        except BaseException as error:
            applied = applied_rows(error, context.applied) if is_one_of_many else ""
            if not applied:
                raise
            raise after_changes(error, applied) from None
        # Outside a transaction, these rows are committed, so the error of a later statement must report them.
        if is_one_of_many and not cursor.connection.in_transaction:
            context.applied += cursor.rowcount

    def do_commit(self, dbapi_connection: Any) -> None:
        """Commit, and roll back whatever is left if that fails.

        After a failed commit, SQLAlchemy puts the connection into its pool as it is. After a successful one, the
        rollback does nothing.
        """
        try:
            dbapi_connection.commit()
        finally:
            dbapi_connection.rollback()

    def is_disconnect(self, e: Any, connection: Any, cursor: object) -> bool:
        """Whether SQLAlchemy must discard the connection. `e.survives` says that the connection outlasts the error."""
        if isinstance(e, Refused) and connection is not None and connection.session.was_cut_off:
            return True  # its cluster is gone, and only a new connection goes to the one that has taken its place
        return isinstance(e, Error) and not e.survives

    def do_ping(self, dbapi_connection: Any) -> bool:
        dbapi_connection.session.connect()  # to the next leader, if the last one is gone
        return True

    # Every transaction that writes is serializable. SQLite's dialect asks a PRAGMA that some servers refuse.

    def get_isolation_level_values(self, dbapi_connection: object) -> list[IsolationLevel]:
        return ["SERIALIZABLE", "AUTOCOMMIT"]

    def get_isolation_level(self, dbapi_connection: Any) -> IsolationLevel:
        return "AUTOCOMMIT" if dbapi_connection.autocommit else "SERIALIZABLE"

    def set_isolation_level(self, dbapi_connection: Any, level: IsolationLevel) -> None:
        dbapi_connection.autocommit = level == "AUTOCOMMIT"

    def detect_autocommit_setting(self, dbapi_conn: Any) -> bool:
        return bool(dbapi_conn.autocommit)
