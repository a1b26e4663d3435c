"""Restore an SQLite file into a database of a running cluster: in one transaction if it fits, otherwise in batches.

The leader keeps everything that a transaction has written in memory until its COMMIT, which becomes one entry in the
log of every node. If that is too large, the leader loses the leadership. So large files are restored in batches, but
only into a database without tables. Until the end, a table marks the database as unfinished.

If the session has commit tokens (exactly_once), they settle a COMMIT without an answer, and a transaction that was lost
with its leader is repeated. Batches need them. The table of tokens is never restored or dropped, because old tokens
would give wrong answers.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from time import monotonic
from typing import Any

from ..driver import Result, Session, Value
from ..driver.bulk.batch import most_rows
from ..driver.bulk.insert import Bulk
from ..driver.quirks.releases import COMPARES_BEGINNINGS, MIXES_DATABASES
from ..driver.routing.databases import exists, find
from ..driver.sessions.exactly_once.token import TABLE
from ..driver.sessions.schema_changes import change_schema, keeping_copies_safe
from ..driver.sessions.transaction import Transaction
from ..errors import (
    Abandoned,
    Cancelled,
    Error,
    ExitCode,
    Interrupted,
    NoLeader,
    Outcome,
    OutcomeUnknown,
    Partial,
    ProgrammingError,
    ReadCutOff,
    Refused,
    TransactionLost,
)
from ..sqltext.quoting import quoted
from ..sqltext.statement import Statement
from ..system.progress import ReportProgress
from ..wording import counted, listed, plural, readable_size
from .sqlite_file import SqliteFile, StoredTable
from .trial import not_made, try_schema

LARGEST = 16 << 20
"""The largest size in bytes that is restored in one transaction."""

UNFINISHED = "dqshell_restore_unfinished"

_QUICK_TO_INDEX = 1_000_000  # rows of a table whose index is created quickly enough not to cost the leadership
_NAMED = 10  # tables that a message names
_PROGRESS_INTERVAL = 0.1  # seconds between two progress messages


def plan(session: Session, source: SqliteFile, force: bool) -> Restore:
    """Compare the file with the database. Raises Refused if something must not be replaced."""
    if any(table.name == UNFINISHED for table in source.tables):
        raise Refused(f"{source.path} holds only part of an earlier restore: it has a table {UNFINISHED}")
    present = []
    if not session.is_missing():
        present = _tables_and_views(session)
    restore = Restore(source, session, present)
    if session.kind.may(COMPARES_BEGINNINGS):
        _check_name(session)
    if not restore.replaces:
        return restore
    not_empty = f"database {session.database!r} is not empty: it has {listed(restore.replaces, _NAMED)}"
    if restore.in_batches:
        size = readable_size(source.size)
        raise Refused(
            f"{not_empty}; and {source.path} is too large ({size}) to replace that in one transaction",
            advice="Restore it into a database that does not exist yet.",
        )
    if not force:
        raise Refused(not_empty, advice="Restore into another name; --force replaces all that is there.")
    return restore


def _check_name(session: Session) -> None:
    """Refuse a name for which the server has opened another database."""
    opened = find(session.database, session.node or session.addresses[0], session.members, session.network)
    if opened not in ("", session.database):
        raise Refused(
            f"this server would confuse a database {session.database!r} with {opened!r}",
            advice="Choose another name. Servers since 1.15.0 compare whole names.",
        )


class _WithoutForeignKeys:
    """A session whose transactions do not enforce foreign keys, although servers do by default.

    The setting belongs to the connection, and cannot be changed inside a transaction.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._off = Statement("PRAGMA foreign_keys=OFF")
        self._off.is_local = False  # we set it for every transaction, so it is not lost with the connection

    @property
    def exactly_once(self) -> bool:
        return self._session.exactly_once

    @property
    def transaction(self) -> Transaction:
        return self._session.transaction

    def run(self, sql: str | Statement, params: Sequence[Value] = (), **options: Any) -> Result:
        if sql != "BEGIN IMMEDIATE":
            return self._session.run(sql, params, **options)
        while True:
            try:
                self._session.run(self._off)
            except ReadCutOff:
                self._session.run(self._off)  # for the next leader
            result = self._session.run("BEGIN IMMEDIATE")
            if not self.value("PRAGMA foreign_keys"):
                return result
            self._session.run("ROLLBACK")  # it was begun on a new connection

    def value(self, sql: str) -> Value:
        """The first value in the first row."""
        rows = self._session.run(sql).fetchall()
        return rows[0][0] if rows else None


class Restore:
    """A planned restore of the file `source` into the database of a session."""

    def __init__(self, source: SqliteFile, session: Session, replaces: Sequence[str]) -> None:
        self.source = source
        self.database = session.database
        self.replaces = list(replaces)  # the tables and views that are dropped first
        self.in_batches = source.size > LARGEST
        self._plain = session
        self._session = _WithoutForeignKeys(session)
        self._progress: ReportProgress = str
        self._reported_at = 0.0
        self._rows_read = 0
        self._applied = self._doubtful = 0  # rows in batches: committed, and possibly committed
        self._total = sum(table.count for table in source.tables)

    def __str__(self) -> str:
        tables = [table for table in self.source.tables if not table.is_shadow]
        # The total includes the rows of shadow tables, because those are the rows of a virtual table.
        content = f"{counted(len(tables), 'table')}, {self._total} {plural(self._total, 'row')}"
        manner = "in batches" if self.in_batches else "in one transaction"
        text = f"{self.source.path} ({content}) is restored into {self.database}, {manner}"
        if self.replaces:
            text += f"; all that {self.database} has now is dropped: {listed(self.replaces, _NAMED)}"
        return text

    def try_out(self) -> bool:
        """Find out whether the server can make the tables and indexes. Changes nothing. Raises Error.

        Any open database will do for that. Returns False if we know none, and opening a new one may harm the server.
        """
        tables = [table.sql for table in self.source.tables if not table.is_shadow]
        plain = self._plain
        database: str | None = self.database
        if plain.is_missing() and plain.kind.may(MIXES_DATABASES):
            known = (
                name for name in plain.known_databases if exists(name, plain.node or "", plain.members, plain.network)
            )
            database = next(known, None)
        if database is None:
            return False
        with plain.network.connect(plain.node or plain.addresses[0]) as leader:
            leader.open(database)
            try_schema(leader, tables + [sql for _, sql in self.source.indexes], self.source.path, self.database)
        return True

    def carry_out(self, progress: ReportProgress) -> int:
        """Restore the file, and return the number of rows.

        Raises Error. For a single transaction, its outcome is that of the whole restore.
        """
        self._progress = progress
        if self._plain.is_new():
            self._plain.creation.create()
        if self.in_batches:
            self.try_out()  # a failure would leave a part behind
            self._restore_in_batches()
        else:
            self._restore_at_once()
        return self._rows_read

    def _restore_at_once(self) -> None:
        try:
            self._commit(self._restore_everything, again=self._session.exactly_once)
        except TransactionLost as error:
            advice = f"{self.database} is as it was. It is safe to run the restore again."
            raise error.amended(advice=advice) from None
        except OutcomeUnknown as error:
            if self._session.exactly_once:
                raise  # its own advice says how to settle the transaction
            advice = (
                f"All of it was applied, or nothing. Look at the tables of {self.database}, once a write to it has "
                "succeeded, before you run it again."
            )
            raise error.amended(advice=advice) from None

    def _restore_in_batches(self) -> None:
        begun = False
        try:
            self._commit(self._begin_batches, again=True)
            begun = True
            self._fill()
            for rows, sql in self.source.indexes:
                if rows <= _QUICK_TO_INDEX:
                    self._commit(partial(self._make_index, sql), again=True)
            self._commit(self._finish_batches, again=True)
        except (Error, Cancelled) as error:
            if not begun and (isinstance(error, Cancelled) or error.outcome is Outcome.NOT_APPLIED):
                raise
            raise self._stopped_by(error) from None

    def _stopped_by(self, cause: Error | Cancelled) -> Error:
        """The error for a restore in batches that may have left a part behind.

        It takes only the reason from its cause, whose class and effects concern just one of many statements.
        """
        if isinstance(cause, Cancelled):
            cause = Interrupted("interrupted")
        exit_code = ExitCode.FAILED
        if isinstance(cause, (Abandoned, Interrupted)):
            exit_code = ExitCode.INTERRUPTED
        elif isinstance(cause, NoLeader):
            exit_code = ExitCode.NO_LEADER
        unknown = ""
        if self._doubtful:
            unknown = f"the next {counted(self._doubtful, 'row')}"
        error = Error(cause.reason, advice="Restore it into another name.").amended(context=cause.context)
        return error.amended(
            context="the restore stopped",
            detail=f"{self.database} may hold a part of it, and then a table {UNFINISHED}",
            partial=Partial(f"{self._applied} of {self._total} rows", unknown),
            exit_code=exit_code,
        )

    def _commit(self, work: Callable[[], None], again: bool) -> None:
        """Do the work in a transaction. If that is certainly lost, repeat it if `again` allows it."""
        session = self._session
        while True:
            try:
                session.run("BEGIN IMMEDIATE")
                with keeping_copies_safe(self._plain):
                    work()
                self._progress("waiting for a majority to confirm it")
                session.run("COMMIT")
            except TransactionLost as error:
                if not again:
                    raise
                again = False
                if session.transaction.is_lost:
                    session.run("ROLLBACK")
                self._progress(f"once more, from the beginning: {error.message}")
            else:
                return

    def _restore_everything(self) -> None:
        self._rows_read = 0
        self._check_and_drop()
        self._make_tables()
        self._fill()
        self._make([sql for _, sql in self.source.indexes])
        self._finish()

    def _begin_batches(self) -> None:
        self._check_and_drop()
        self._session.run(f"CREATE TABLE {UNFINISHED} (file TEXT)")
        self._session.run(f"INSERT INTO {UNFINISHED} VALUES (?)", [self.source.path])
        self._make_tables()
        # Create the indexes of large tables now. Updating them is slow, but creating them later would take too long.
        self._make([sql for rows, sql in self.source.indexes if rows > _QUICK_TO_INDEX])

    def _finish_batches(self) -> None:
        self._finish()
        self._session.run(f"DROP TABLE {UNFINISHED}")

    def _check_and_drop(self) -> None:
        """Check that nothing has changed since the plan was made, now that nobody else can write."""
        if _tables_and_views(self._session) != self.replaces:
            raise Refused(
                f"the tables of {self.database} have changed in the meantime",
                advice="Look at them, then try again.",
            )
        objects = _objects(self._session)
        for kind in ("trigger", "view", "table"):
            for object_kind, name in objects:
                if object_kind == kind:
                    self._session.run(f"DROP {kind} IF EXISTS {quoted(name)}")

    def _make_tables(self) -> None:
        for table in self.source.tables:  # virtual tables come first, because they create their shadow tables
            if table.is_shadow:
                self._session.run(table.sql.replace("CREATE TABLE", "CREATE TABLE IF NOT EXISTS", 1))
                self._session.run(f"DELETE FROM {quoted(table.name)}")
            else:
                self._make([table.sql])

    def _make_index(self, sql: str) -> None:
        self._make([sql])
        # A new index only adds pages, which lets the driver protect this large commit (see large_commits.py).
        self._session.transaction.only_adds_to = ""

    def _make(self, statements: Sequence[str]) -> None:
        for sql in statements:
            self._progress(f"making {' '.join(sql.split())[:60]}")
            try:
                self._session.run(sql)
            except ProgrammingError as error:
                raise not_made(error, sql, self.source.path, self.database) from None

    def _fill(self) -> None:
        for table in self.source.tables:
            if not table.is_virtual:
                self._copy(table.name, table.columns)
        if self.source.has_statistics:
            change_schema(self._plain, "ANALYZE sqlite_schema")  # creates the table
            self._replace("sqlite_stat1", ["tbl", "idx", "stat"])
        if self.source.has_sequence:
            # This comes last, because each INSERT into a table with AUTOINCREMENT changes its counter.
            self._replace("sqlite_sequence", ["name", "seq"])

    def _replace(self, table: str, columns: Sequence[str]) -> None:
        """Replace the content of one of SQLite's own tables."""
        # These rows are not part of the total, so they must not show in the counts.
        before = self._rows_read, self._applied, self._doubtful
        self._session.run(f"DELETE FROM {table}")
        self._copy(table, columns)
        self._rows_read, self._applied, self._doubtful = before

    def _copy(self, table: str, columns: Sequence[str]) -> None:
        bulk = Bulk(self._session, quoted(table), columns=columns, careless=True)  # type: ignore[arg-type]
        try:
            for rows in self.source.rows(table, columns, most_rows(len(columns))):
                for row in rows:
                    bulk.add(row)
                self._rows_read += len(rows)
                # The rows of SQLite's own tables are not part of the total.
                if monotonic() - self._reported_at > _PROGRESS_INTERVAL and not table.startswith("sqlite_"):
                    self._reported_at = monotonic()
                    self._progress(f"restoring {table}: {self._rows_read} of {self._total} rows")
            bulk.flush()
        finally:
            self._applied += bulk.applied
            self._doubtful = bulk.doubtful

    def _finish(self) -> None:
        """Check the number of rows in each table, and then restore the views, triggers and settings."""
        for table in self.source.tables:
            if not table.is_virtual:
                self._compare(table)
        self._make(self.source.views)
        # Triggers come after the rows, or they would fire for each restored row.
        self._make(self.source.triggers)
        for name, value in self.source.settings.items():
            self._session.run(f"PRAGMA {name}={value}")

    def _compare(self, table: StoredTable) -> None:
        self._progress(f"counting the rows of {table.name}")
        count = self._session.value(f"SELECT count(*) FROM {quoted(table.name)}")
        if count != table.count:
            raise Error(f"table {table.name} would have {count!r} rows, and has {table.count} in {self.source.path}")


def _objects(session: Session | _WithoutForeignKeys) -> list[tuple[str, str]]:
    """Type and name of everything in a database, except SQLite's own tables and that of the commit tokens."""
    result = session.run("SELECT type, name FROM sqlite_schema WHERE name NOT LIKE 'sqlite\\_%' ESCAPE '\\'")
    return [(str(kind), str(name)) for kind, name in result.fetchall() if name != TABLE]


def _tables_and_views(session: Session | _WithoutForeignKeys) -> list[str]:
    return [name for kind, name in _objects(session) if kind in ("table", "view")]
