"""Restore an SQLite file into a database of a running cluster: in one transaction if it fits, otherwise in batches.

The leader keeps everything that a transaction has written in memory until its COMMIT, which becomes one entry in the
log of every node. If that is too large, the leader loses the leadership. So large files are restored in batches. The
first transaction drops what was there, and from then until the end, a table marks the database as unfinished.

If the session has commit tokens (exactly_once), they settle a COMMIT without an answer, and a transaction that was lost
with its leader is repeated. Batches need them. The table of tokens is never restored or dropped, because old tokens
would give wrong answers.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from ..driver import Session
from ..driver.quirks.releases import COMPARES_BEGINNINGS
from ..driver.routing.databases import find, may_confuse
from ..driver.routing.member_releases import risk_of_another_database
from ..driver.sessions.exactly_once.token import TABLE
from ..driver.sessions.schema_changes import change_schema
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
    Refused,
    TransactionLost,
)
from ..sqltext.definition import Definition
from ..sqltext.quoting import quoted
from ..sqltext.schema import SchemaObject, SchemaReader
from ..system.log import Logger
from ..system.progress import ReportProgress
from ..system.shell_command import shell_command
from ..wording import counted, listed, plural
from .contents import UTF8, Contents
from .differences import differences
from .filling import Filling
from .obstacles import UNFINISHED
from .restoring_session import RestoringSession
from .sqlite_file import SqliteFile, StoredTable
from .trial import not_made, try_schema

_log = Logger(__name__)

LARGEST = 16 << 20
"""The largest size in bytes that is restored in one transaction."""

_QUICK_TO_INDEX = 1_000_000  # rows of a table whose index is created quickly enough not to cost the leadership
_NAMED = 10  # tables that a message names


def plan(
    session: Session, source: SqliteFile, force: bool, is_backup: bool = False, progress: ReportProgress = str
) -> Restore:
    """Compare the file with the database. Raises Refused if something must not be replaced.

    For `is_backup`, see Contents.
    """
    present = []
    if not session.is_missing():
        present = _tables_and_views(session)
    if session.kind.may(COMPARES_BEGINNINGS):
        _check_name(session)
    if present and not force:
        # No other name is suggested, because some servers do not survive a second database.
        look = shell_command("dqshell", "--directory", source.path)
        raise Refused(
            f"database {session.database!r} is not empty: it has {listed(present, _NAMED)}",
            advice=f"--force replaces its whole content. To look into the file without restoring it, run:\n  {look}",
        )
    return Restore(source, Contents(source, is_backup, progress), session, present)


def _check_name(session: Session) -> None:
    """Refuse a name for which the server has opened another database."""
    leader = session.node or session.addresses[0]
    if not may_confuse(session.database, leader, session.network):
        return
    opened = find(session.database, leader, session.members, session.network)
    if opened not in ("", session.database):
        raise Refused(
            f"this server would confuse a database {session.database!r} with {opened!r}",
            advice="Choose another name. Servers since 1.15.0 compare whole names.",
        )


class Restore:
    """A planned restore of the file `source` into the database of a session."""

    def __init__(self, source: SqliteFile, contents: Contents, session: Session, replaces: Sequence[str]) -> None:
        self.source = source
        self.contents = contents
        self.database = session.database
        self.replaces = list(replaces)  # the tables and views that are dropped first
        self.in_batches = source.size > LARGEST
        self.changed: list[str] = []  # afterwards: the columns in which the server has stored texts as numbers
        self._plain = session
        self._session = RestoringSession(session)
        self._encoding, self._auto_vacuum = contents.encoding, 0  # of the database
        if not session.is_missing() and not session.is_new():
            [row] = session.run("SELECT * FROM pragma_encoding, pragma_auto_vacuum").fetchall()
            self._encoding, self._auto_vacuum = str(row[0]), int(str(row[1]))
        self._filling = Filling(self._session, contents, self._encoding, sum(table.count for table in source.tables))

    def __str__(self) -> str:
        tables = [table for table in self.source.tables if not table.is_shadow]
        # The total includes the rows of shadow tables, because those are the rows of a virtual table.
        total = self._filling.total
        content = f"{counted(len(tables), 'table')}, {total} {plural(total, 'row')}"
        manner = "in batches" if self.in_batches else "in one transaction"
        text = f"{self.source.path} ({content}) will be restored into {self.database}, {manner}"
        if self.replaces:
            text += f"; everything in {self.database} will be dropped: {listed(self.replaces, _NAMED)}"
        return text

    def warnings(self) -> Iterator[str]:
        """What the user risks with it."""
        if self.contents.harmful:
            yield (
                f"some values in {listed(self.contents.harmful, _NAMED)} do not fit the declared type. They are "
                "restored as they are, and dqshell can read them. But a server crashes when another client selects "
                "them: BOOLEAN takes only integers, and DATE, DATETIME and TIMESTAMP only integers and text"
            )
        if self.in_batches and self.replaces:
            yield (
                f"{self.source.path} is too large for one transaction, so {self.database} is emptied first. If the "
                "restore stops after that, the old content is gone. No program may use the database until the end"
            )

    def notices(self) -> Iterator[str]:
        """In what the database will differ from the file. Raises Error."""
        return differences(self.contents, self.database, self._encoding, self._auto_vacuum)

    def try_out(self) -> str:
        """Find out whether the server can make the tables, views and indexes. Changes nothing. Raises Error.

        Any open database will do for that. Returns what was not checked, and why; or "".
        """
        plain = self._plain
        database: str | None = self.database
        if plain.is_missing() and (
            plain.readonly or risk_of_another_database(plain.kind, plain.members, plain.network)
        ):
            known = plain.databases.surely_there(plain.members) if plain.databases else []
            database = next(iter(known), None)
        if database is None:
            return "the tables, because that would create the database"
        statements = self._definitions() + [sql for _, sql in self.source.indexes]
        with plain.network.connect(plain.node or plain.addresses[0]) as leader:
            leader.open(database)
            leader.timeout = max(leader.timeout, plain.limits.busy)
            if try_schema(leader, statements, self.source.path, self.database, plain.readonly):
                return ""
        return "the virtual tables and the indexes with expressions, because this session is read-only"

    def _definitions(self) -> list[str]:
        """The SQL of the tables and views. Virtual tables come last, because they may look at the others."""
        tables = [table for table in self.source.tables if not table.is_shadow]
        stored = [table.sql for table in tables if not table.is_virtual]
        virtual = [table.sql for table in tables if table.is_virtual]
        return stored + self.source.views + virtual

    def carry_out(self, progress: ReportProgress) -> int:
        """Restore the file, and return the number of rows.

        Raises Error. For a single transaction, its outcome is that of the whole restore.
        """
        manner = "in batches" if self.in_batches else "in one transaction"
        _log.info("restoring %d rows into %s %s", self._filling.total, self.database, manner)
        self._session.progress = progress
        if self._plain.is_new():
            self._plain.creation.create()
            if self._encoding != UTF8:  # it can be chosen only before the first table is created
                self._plain.run(f"PRAGMA encoding='{self._encoding}'")
        if self.in_batches:
            self.try_out()  # a failure would leave a part behind
            self._restore_in_batches()
        else:
            self._restore_at_once()
        _log.info("restored %d rows into %s", self._filling.read, self.database)
        return self._filling.read

    def _restore_at_once(self) -> None:
        try:
            self._session.commit(self._restore_everything, again=self._session.exactly_once)
        except TransactionLost as error:
            advice = f"{self.database} is as it was. It is safe to run the restore again."
            raise error.amended(advice=advice) from None
        except OutcomeUnknown as error:
            if self._session.exactly_once:
                raise  # its own advice says how to settle the transaction
            advice = (
                f"Either the whole file was restored, or nothing was. Wait until another write to {self.database} has "
                "succeeded, and then check its tables before you run the restore again."
            )
            raise error.amended(advice=advice) from None

    def _restore_in_batches(self) -> None:
        begun = False
        try:
            self._session.commit(self._begin_batches, again=True)
            begun = True
            _log.info("committed the empty tables; %s is marked as unfinished", self.database)
            self._fill()
            for rows, sql in self.source.indexes:
                if rows <= _QUICK_TO_INDEX:
                    self._session.commit(partial(self._make, [sql]), again=True)
            self._session.commit(self._finish_batches, again=True)
        except (Error, Cancelled) as error:
            if not begun and (isinstance(error, Cancelled) or error.outcome is Outcome.NOT_APPLIED):
                raise
            raise self._stopped_by(error, begun) from None

    def _stopped_by(self, cause: Error | Cancelled, begun: bool) -> Error:
        """The error for a restore in batches that may have left a part behind.

        It takes only the reason from its cause, whose class and effects concern just one of many statements.
        `begun`: the first transaction is known to be committed.
        """
        if isinstance(cause, Cancelled):
            cause = Interrupted("interrupted")
        exit_code = ExitCode.FAILED
        if isinstance(cause, (Abandoned, Interrupted)):
            exit_code = ExitCode.INTERRUPTED
        elif isinstance(cause, NoLeader):
            exit_code = ExitCode.NO_LEADER
        unknown = ""
        filling = self._filling
        if filling.doubtful:
            unknown = f"the next {counted(filling.doubtful, 'row')}"
        detail = f"{self.database} may be partly restored, in which case it has a table {UNFINISHED}"
        if self.replaces:
            dropped = "was dropped" if begun else "may have been dropped"
            detail += f"; its old content {dropped}: {listed(self.replaces, _NAMED)}"
        again = shell_command("dqshell", "restore", "--force", "--", self.source.path, self.database)
        advice = f"Do not let programs use it. To start again, run:\n  {again}"
        error = Error(cause.reason, advice=advice).amended(context=cause.context)
        return error.amended(
            context="the restore stopped",
            detail=detail,
            partial=Partial(f"{filling.applied} of {filling.total} rows", unknown),
            exit_code=exit_code,
        )

    def _restore_everything(self) -> None:
        self._filling.read = 0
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
        # A trigger that the server rejects must show while the old content can still be kept.
        self._session.run("SAVEPOINT trial")
        self._make(self.source.triggers)
        self._session.run("ROLLBACK TO trial")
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
        _log.info("dropping %d tables and views", len(self.replaces))
        # Some builds of SQLite overwrite each freed page, which would make the commit as large as the old data.
        self._session.value("PRAGMA secure_delete=FAST")
        # A virtual table cannot be dropped after its shadow tables, or after the table that it indexes.
        for item in sorted(_objects(self._session), key=lambda item: not item.is_virtual):
            self._session.run(f"DROP {item.kind} IF EXISTS {quoted(item.name)}")

    def _make_tables(self) -> None:
        if self._session.value("PRAGMA encoding") != self._encoding:
            raise Refused(f"the encoding of {self.database} has changed in the meantime", advice="Try again.")
        self._make(self._definitions())
        for table in self.source.tables:
            if table.is_shadow:  # its virtual table has created it, unless that happens on first use
                self._session.run(table.sql.replace("CREATE TABLE", "CREATE TABLE IF NOT EXISTS", 1))
        if self.source.has_sequence and not any(Definition(one.sql).has_autoincrement for one in self.source.tables):
            # sqlite_sequence has outlived the tables that used it, and only such a table creates it.
            self._session.run("CREATE TABLE dqshell_sequence (id INTEGER PRIMARY KEY AUTOINCREMENT)")
            self._session.run("DROP TABLE dqshell_sequence")

    def _make(self, statements: Sequence[str]) -> None:
        for sql in statements:
            self._session.progress(f"creating {' '.join(sql.split())[:60]}")
            try:
                self._session.run(sql)
            except ProgrammingError as error:
                raise not_made(error, sql, self.source.path, self.database) from None

    def _fill(self) -> None:
        for number, table in enumerate(self.source.tables, 1):
            if not table.is_virtual:
                _log.debug("filling table %d of %d with %d rows", number, len(self.source.tables), table.count)
                self._filling.copy(table.name, table.columns)
        if self.source.has_statistics:
            change_schema(self._plain, "ANALYZE sqlite_schema")  # creates the table
            self._filling.replace("sqlite_stat1", ["rowid", "tbl", "idx", "stat"])
        if self.source.has_sequence:
            # This comes last, because each INSERT into a table with AUTOINCREMENT changes its counter.
            self._filling.replace("sqlite_sequence", ["rowid", "name", "seq"])

    def _finish(self) -> None:
        """Check the number of rows in each table, and then restore the triggers and settings."""
        _log.debug("checking the row counts, then creating %d triggers", len(self.source.triggers))
        self.changed = []
        for table in self.source.tables:
            if not table.is_virtual:
                self._compare(table)
                self.changed += self.contents.changed_columns(table.name, self._session.value)
        # Triggers come after the rows, or they would fire for each restored row.
        self._make(self.source.triggers)
        for name, value in self.source.settings.items():
            self._session.run(f"PRAGMA {name}={value}")

    def _compare(self, table: StoredTable) -> None:
        self._session.progress(f"counting the rows of {table.name}")
        count = self._session.value(f"SELECT count(*) FROM {quoted(table.name)}")
        if count != table.count:
            raise Error(f"table {table.name} would have {count!r} rows, and has {table.count} in {self.source.path}")


def _objects(session: Session | RestoringSession) -> list[SchemaObject]:
    """The tables and views of a database, except SQLite's own and that of the commit tokens."""
    objects = SchemaReader(lambda sql, params: session.run(sql, params).fetchall()).objects("table", "view")
    return [item for item in objects if not item.is_internal and item.name != TABLE]


def _tables_and_views(session: Session | RestoringSession) -> list[str]:
    return [item.name for item in _objects(session)]
