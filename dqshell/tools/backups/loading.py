"""Run the steps that every restore takes: create the objects of a file, copy its rows, and check the result.

restore.py plans a restore, and BackupLoader runs its SQL. A small file needs only `replace_at_once`. A large one is
first loaded into "staged" tables with temporary names (see batched_restore.py), and `swap` then puts those in place of
the old ones.

Both end with `finish`, before the COMMIT. If books has 1,000 rows in the file and 999 in the database, that raises
Error, and the transaction is rolled back.

A commit for each table would be slow if a large file has hundreds of small ones. So a table that fills a batch gets
batches of its own, and the smaller ones are collected in a SharedBatch, and committed together.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import batched, chain

from ...driver.bulk.batch import Row
from ...driver.bulk.insert import MAX_BATCH_BYTES, MAX_BATCH_ROWS, Bulk
from ...driver.bulk.pack import size_of
from ...driver.sessions.large_loads import PAGE_BYTES
from ...errors import Error, ProgrammingError, Refused
from ...node_data.sqlite_files.unfinished_restore import restore_command
from ...sqltext.quoting import quoted
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ...system.progress import Throttle
from ...wire.values import MAX_PARAMS
from .contents import FileValues
from .restoring_session import RestoringSession
from .row_order import MAX_SORTED_BATCH_BYTES
from .sqlite_file import FileTable, RowOrder, SqliteFile
from .staging import Staging
from .trial import not_made

_log = ModuleLog(__name__)

_WIDE_ROWS_PER_BATCH = 50  # rows in one batch, if each row has more than MAX_PARAMS values


class BackupLoader:
    """Loads `source` into a database with this `encoding`. Each method but `stage` needs a transaction. Raises Error.

    `contents` reads the rows from the file, and has what was found out about their values.
    """

    def __init__(self, session: RestoringSession, source: SqliteFile, contents: FileValues, encoding: str) -> None:
        self.session = session
        self.source = source
        self.total = sum(table.count for table in source.tables)  # the rows to restore
        self.read = 0  # the rows that were read so far, for the progress line
        self._throttle = Throttle()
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
        self.read = 0  # the transaction may be a repetition
        self.make_all(self.source.definitions)
        for table in self.source.stored_tables:
            if table.is_shadow:  # it stores the data of a virtual table, which creates it now or on first use
                self.session.run(table.sql.replace("CREATE TABLE", "CREATE TABLE IF NOT EXISTS", 1))
            self.copy(table.name, table.columns)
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
        [(count,)] = self.session.query(f"SELECT count(*) FROM {quoted(table.name)}", ())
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
            self._replace("sqlite_stat1", ["rowid", "tbl", "idx", "stat"])
        if not self.source.has_sequence:
            return
        if self.session.schema.find("sqlite_sequence", "table") is None:
            # Only a table with AUTOINCREMENT creates sqlite_sequence, and the file no longer has such a table.
            run("CREATE TABLE dqshell_sequence (id INTEGER PRIMARY KEY AUTOINCREMENT)")
            run("DROP TABLE dqshell_sequence")
        self._replace("sqlite_sequence", ["rowid", "name", "seq"])
        for name in self.source.staged:  # tables that an unfinished restore left in the file; they are not restored
            run("DELETE FROM sqlite_sequence WHERE name = ?", [name])

    # Copying the rows: in the open transaction if there is one, and otherwise in batches.

    def copy(self, table: str, columns: Sequence[str]) -> None:
        """Add the rows of a table. Raises Error."""
        self._insert(table, columns, "", self._rows(table, columns))

    def stage(self, table: FileTable, prefix: str, shared: SharedBatch, order: RowOrder | None) -> int:
        """Copy the rows of a table into the table whose name has `prefix` before it. Raises Error.

        Rows are collected in `first` until they fill a batch. If they do, the whole table is inserted now, in batches
        of its own. If not, its insertion is added to the `shared` batch. Returns the estimated bytes of the table, but
        at most MAX_BATCH_BYTES.
        """
        insert = partial(self._insert, table.name, table.columns, prefix, order=order)
        rows = self._rows(table.name, table.columns, order)
        first, size = [], PAGE_BYTES  # even the smallest table or index adds a page to a commit
        for row in rows:
            first.append(row)
            size += max(size_of(row), MAX_BATCH_BYTES // MAX_BATCH_ROWS)  # the minimum limits the number of rows
            if size >= MAX_BATCH_BYTES:
                insert(chain(first, rows))
                return MAX_BATCH_BYTES
        if first:
            shared.add(partial(insert, first), size)
        return size

    def _insert(
        self, table: str, columns: Sequence[str], prefix: str, rows: Iterable[Row], order: RowOrder | None = None
    ) -> None:
        """Insert rows into the table whose name is `prefix` and `table`.

        `around` is the SQL before and after the rows. Bulk sends many rows in one INSERT. With `careless`, it sets no
        savepoints. It needs them only to leave out a bad row, and here a bad row ends the whole transaction.
        """
        around = self.contents.insert(table, columns, self.encoding, prefix)
        if len(columns) > MAX_PARAMS:
            self._copy_wide(Statement(f"{around[0]}({','.join('?' * len(columns))}){around[1]}"), rows)
            return
        bulk = Bulk(self.session, columns=columns, around=around, careless=True)  # type: ignore[arg-type]
        if order:
            bulk.most_rows, bulk.most_bytes = order.batch, MAX_SORTED_BATCH_BYTES
        for row in rows:
            bulk.add(row)
        bulk.flush()

    def _replace(self, table: str, columns: Sequence[str]) -> None:
        """Replace the content of one of SQLite's own tables. Raises Error."""
        self.session.run(f"DELETE FROM {table}")
        self.copy(table, columns)

    def _copy_wide(self, insert: Statement, rows: Iterable[Row]) -> None:
        """Insert rows of more than MAX_PARAMS values, one by one.

        Unlike Bulk, `Session.run` can send that many parameters to any server.
        """

        def send(batch: Sequence[Row]) -> None:
            for row in batch:
                self.session.run(insert, row)

        for batch in batched(rows, _WIDE_ROWS_PER_BATCH, strict=False):
            if self.session.transaction.in_progress:
                send(batch)
            else:
                self.session.commit(partial(send, batch), again=True)

    def _rows(self, table: str, columns: Sequence[str], order: RowOrder | None = None) -> Iterator[Row]:
        for rows in self.contents.rows(table, columns, self.encoding, order):
            yield from rows
            if table.startswith("sqlite_"):  # these rows are not part of the total
                continue
            self.read += len(rows)
            if self._throttle.is_due():
                self.session.progress(f"restoring {table}: {self.read} of {self.total} rows")


class SharedBatch:
    """Collects small pieces of work, and commits as many together as fit into a batch. Methods raise Error.

    With `again=True`, the session repeats a transaction once if it was certainly lost.
    """

    def __init__(self, session: RestoringSession) -> None:
        self._session = session
        self._pieces: list[Callable[[], None]] = []
        self._size = 0

    def add(self, piece: Callable[[], None], size: int) -> None:
        """Add work that writes about so many bytes. It is repeated if its transaction is lost."""
        if self._size + size > MAX_BATCH_BYTES:
            self.flush()
        self._pieces.append(piece)
        self._size += size

    def flush(self) -> None:
        if self._pieces:
            self._session.commit(self._run, again=True)
        self._pieces, self._size = [], 0

    def _run(self) -> None:
        for piece in self._pieces:
            piece()
