"""Run the steps that every restore takes: create the objects of a file, copy its rows, and check the result.

restore.py plans a restore, and BackupLoader runs its SQL. A small file needs only `replace_at_once`. A large one is
first loaded into "staged" tables with temporary names (see batches.py), and `swap` then puts those in place of the old
ones.

Both end with `finish`, before the COMMIT. If books has 1,000 rows in the file and 999 in the database, that raises
Error, and the transaction is rolled back.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence

from ...errors import Error, ProgrammingError, Refused
from ...sqltext.quoting import quoted
from .contents import FileValues
from .filling import TableFiller
from .restoring_session import RestoringSession
from .sqlite_file import FileTable, SqliteFile
from .staging import Staging
from .trial import not_made
from .unfinished import restore_command

_log = logging.getLogger(__name__)


class BackupLoader:
    """Loads `source` into a database with this `encoding`. Each method needs a transaction, and raises Error.

    `contents` has what was found out about the file's values, and `filling` copies its rows.
    """

    def __init__(self, session: RestoringSession, source: SqliteFile, contents: FileValues, encoding: str) -> None:
        self.session = session
        self.source = source
        self.filling = TableFiller(session, contents, encoding, sum(table.count for table in source.tables))
        self.changed: list[str] = []  # set by `finish`: the columns in which the server has stored texts as numbers
        self.contents = contents
        self.encoding = encoding

    def command(self) -> str:
        """The command that starts this restore again."""
        return restore_command(self.source.origin, self.session.database)

    def check_unchanged(self, planned: Sequence[str]) -> None:
        """Check that the database still has the tables and views of the plan, now that nobody else can write."""
        if not self._has_planned_tables(planned) or self.session.value("PRAGMA encoding") != self.encoding:
            raise Refused(
                f"the schema of {self.session.database} has changed in the meantime",
                advice="Nothing was restored. Check the database's tables, and then run the restore again.",
            )

    def _has_planned_tables(self, planned: Sequence[str]) -> bool:
        return self.session.content() == planned

    def replace_at_once(self) -> None:
        """Drop the old content, and load the new one."""
        self.session.drop(self.session.objects())
        self.filling.read = 0  # the count of copied rows, for the progress
        self.make_all(self.source.definitions)
        for table in self.source.stored_tables:
            if table.is_shadow:  # it stores the data of a virtual table, which creates it now or on first use
                self.session.run(table.sql.replace("CREATE TABLE", "CREATE TABLE IF NOT EXISTS", 1))
            self.filling.copy(table.name, table.columns)
        self.make_all(index.sql for index in self.source.indexes)
        self.finish()

    def swap(self, staging: Staging) -> None:
        """Drop the old content, and put the staged tables in its place."""
        self.session.drop([item for item in self.session.objects() if not staging.owns(item.name)])
        staging.rename([table.definition for table in self.source.tables] + self.source.indexes)
        self.make_all(self.source.views)
        self.finish()

    def make_all(self, statements: Iterable[str]) -> None:
        for sql in statements:
            self.make(sql)

    def make(self, sql: str, staged: str = "") -> None:
        """Run the CREATE statement `sql` of the file. If given, `staged` runs instead: it has the temporary names."""
        self.session.progress(f"creating {' '.join(sql.split())[:60]}")
        try:
            self.session.run(staged or sql)
        except ProgrammingError as error:
            raise not_made(error, sql, self.source.name, self.session.database) from None

    def finish(self) -> None:
        """Check the number of rows in each table, and then restore the counters, triggers and settings."""
        _log.debug("checking the row counts, then creating %d triggers", len(self.source.triggers))
        self._check_rows()
        self._fill_internal_tables()
        # Triggers come after the rows, or they would fire for each restored row.
        self.make_all(self.source.triggers)
        for name, value in self.source.settings.items():
            self.session.run(f"PRAGMA {name}={value}")

    def _check_rows(self) -> None:
        self.changed = []
        for table in self.source.stored_tables:
            self._compare(table)
            self.changed += self.contents.changed_columns(table.name, self.session.value)

    def _compare(self, table: FileTable) -> None:
        self.session.progress(f"counting the rows of {table.name}")
        count = self.session.value(f"SELECT count(*) FROM {quoted(table.name)}")
        if count != table.count:
            raise Error(
                f"the table {table.name!r} would have {count!r} rows after the restore, but has {table.count} in "
                f"{self.source.name}",
                advice="dqshell has not committed the restored tables, and does not know why the numbers differ. Run "
                "the restore again, and report a bug if this error returns.",
            )

    def _fill_internal_tables(self) -> None:
        """Restore the statistics in sqlite_stat1, and the counters of AUTOINCREMENT in sqlite_sequence."""
        run = self.session.run
        if self.source.has_statistics:
            run("ANALYZE sqlite_schema")  # creates sqlite_stat1
            self.filling.replace("sqlite_stat1", ["rowid", "tbl", "idx", "stat"])
        if not self.source.has_sequence:
            return
        if self.session.schema.find("sqlite_sequence", "table") is None:
            # Only a table with AUTOINCREMENT creates sqlite_sequence, and the file no longer has such a table.
            run("CREATE TABLE dqshell_sequence (id INTEGER PRIMARY KEY AUTOINCREMENT)")
            run("DROP TABLE dqshell_sequence")
        self.filling.replace("sqlite_sequence", ["rowid", "name", "seq"])
        for name in self.source.staged:  # tables that an unfinished restore left in the file; they are not restored
            run("DELETE FROM sqlite_sequence WHERE name = ?", [name])
