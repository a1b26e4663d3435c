"""Let Alembic's migrations do on a cluster what they do on SQLite, which enforces no foreign keys by default.

A batch operation copies a table and drops the old one. With foreign keys on, the DROP TABLE deletes the rows that refer
to the old table. So foreign keys are turned off on a connection that migrates. That has three consequences:

- A program must commit its earlier writes before it migrates. Foreign keys cannot be turned off in a transaction that
  has written, and the driver then refuses the DROP TABLE.
- A DELETE does not cascade. So each commit of such a connection looks for rows without a parent, and warns of them.
- The connection is discarded afterwards, because the pool must not hand it out with its foreign keys off.
"""

import logging
from collections import Counter
from typing import Any
from weakref import WeakSet

from alembic.ddl.impl import DefaultImpl
from sqlalchemy import Connection, event
from sqlalchemy.dialects.sqlite.base import SQLiteDialect

from .driver.sessions.foreign_keys import turns_on
from .errors import ProgrammingError
from .sqltext.quoting import quoted
from .sqltext.schema import SchemaReader
from .sqltext.statement import Statement
from .wording import counted

_MIGRATED = "dqshell_migrated"  # the key in a connection's `info` that tells `_discard` to close it
_ORPHANS = (
    "after this migration, %s has %s without a parent in %s. Migrations run without foreign keys, so a DELETE does not "
    "cascade. PRAGMA foreign_key_check lists these rows; delete or update them."
)
# The connections and pools with our listeners. `event.contains` uses id(), so it mistakes a new object for a freed one.
_listened_to: WeakSet[object] = WeakSet()
_log = logging.getLogger("alembic.ddl.dqlite")
_ForSQLite: Any = DefaultImpl.get_by_dialect(SQLiteDialect())  # Alembic's own class, unless the program has another


class Migrations(_ForSQLite):  # type: ignore[misc]
    """Alembic's operations for SQLite, with foreign keys turned off on connections to dqlite.

    Our dialect has the name "sqlite", by which Alembic chooses this class. So it is also used for real SQLite
    databases, for which it changes nothing.
    """

    __dialect__ = "sqlite"

    def start_migrations(self) -> None:
        super().start_migrations()
        _stop_enforcing(self.connection)

    def prep_table_for_batch(self, batch_impl: Any, table: Any) -> None:
        super().prep_table_for_batch(batch_impl, table)
        _stop_enforcing(self.connection)


def _stop_enforcing(connection: object) -> None:
    """Turn foreign keys off on a connection that migrates, and keep them off until it is discarded."""
    if not isinstance(connection, Connection) or connection.dialect.driver != "dqlite":
        return  # Alembic only writes a script of SQL, or the database is not dqlite
    cursor: Any = connection.connection.cursor()
    if _is_too_late(cursor):
        return
    cursor.execute("PRAGMA foreign_keys=OFF")
    connection.info[_MIGRATED] = True
    if connection not in _listened_to:
        event.listen(connection, "before_cursor_execute", _keep_off, retval=True)
        orphans = _Orphans()
        event.listen(connection, "before_cursor_execute", orphans.note)
        event.listen(connection, "commit", orphans.warn)
    if connection.engine.pool not in _listened_to:
        event.listen(connection.engine.pool, "checkin", _discard)
    _listened_to.update((connection, connection.engine.pool))


class _Orphans:
    """Warns of rows that refer to a missing row, when a connection commits what it has migrated."""

    def __init__(self) -> None:
        self._has_written = False
        self._reported: set[tuple[str, str, int]] = set()

    def note(self, _: Connection, _cursor: Any, sql: str, *_rest: Any) -> None:
        self._has_written = self._has_written or Statement(sql).lasts  # `lasts`: it may change the database

    def warn(self, connection: Connection) -> None:
        if not self._has_written or connection.invalidated:
            return
        self._has_written = False
        cursor: Any = connection.connection.cursor()
        if cursor.connection.session.transaction.is_lost:
            return  # the commit reports that
        schema = SchemaReader(lambda sql, params: cursor.execute(sql, params).fetchall())
        for table in dict.fromkeys(key.table for key in schema.foreign_keys()):
            try:
                # Each row of the check is one violation, and its third column names the parent table.
                parents = Counter(row[2] for row in cursor.execute(f"PRAGMA foreign_key_check({quoted(table)})"))
            except ProgrammingError:  # a foreign key does not fit its parent yet
                continue
            for parent, count in parents.items():
                if (table, parent, count) not in self._reported:
                    self._reported.add((table, parent, count))
                    _log.warning(_ORPHANS, table, counted(count, "row"), parent)


def _is_too_late(cursor: Any) -> bool:
    """Whether PRAGMA foreign_keys would have no effect, because the transaction has done more than read."""
    return bool(cursor.connection.in_transaction and not cursor.connection.beginning.has_only_read)


def _discard(_: object, record: Any) -> None:
    """Close a connection that has migrated, so that the pool does not hand it to the application."""
    if record.info.pop(_MIGRATED, False):
        record.invalidate()


def _keep_off(_: Connection, cursor: Any, sql: str, parameters: Any, *_rest: Any) -> tuple[str, Any]:
    """Replace a PRAGMA foreign_keys=ON that comes too late by an empty statement, and warn in Alembic's log.

    Many migrations end with this PRAGMA, although it has no effect once their transaction has written.
    """
    if "foreign_keys" in sql.lower() and _is_too_late(cursor):
        name, argument = Statement(sql).pragma or ("", None)
        if name == "foreign_keys" and turns_on(argument or ""):
            _log.warning("%s has no effect inside a transaction; other connections enforce foreign keys", sql)
            return "", ()
    return sql, parameters
