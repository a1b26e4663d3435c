"""Restore a large file: load it in batches beside the old tables, and then swap both in one transaction.

A large file does not fit into one transaction (see restore.py), but programs must never see half of it. So its tables
are "staged": they are created under temporary names (see staging.py). For a table books:

    first transaction    create the empty table dqshell_restore_1a2b3c4d_books
    many transactions    insert the rows into it, and create its indexes
    last transaction     the "swap": drop the old books, and rename the staged table to books

Until the swap, programs use the old content, and a restore that stops has changed nothing of it. If there is no room
for both, or the user wants it so, the caller saves the old content, and the first transaction drops it. The rows are
staged even then, so a program finds no table at all rather than a half-filled one.

The session needs commit tokens: a number that each transaction writes into a small table. If a COMMIT gets no answer,
that number tells whether it was applied. So each batch is applied exactly once.
"""

from collections.abc import Sequence
from functools import partial

from ...driver.sessions.large_loads import LoadStopped
from ...errors import Abandoned, Error, Interrupted, Outcome
from ...errors.classes import Cancelled
from ...errors.facts import ExitCode
from ...node_data.sqlite_files.unfinished_restore import UNFINISHED_TABLE, clean_up_command, restore_command
from ...sqltext.quoting import fold
from ...system.module_log import ModuleLog
from .loading import BackupLoader, SharedBatch
from .row_order import early_indexes, row_order
from .staging import Staging

_log = ModuleLog(__name__)

_INTERRUPT_CLEANUP_SECONDS = 2.0  # seconds for the cleanup; the user does not want to wait for a leader


class BatchedRestore:
    """One restore in batches.

    loading   runs the statements that copy the file's objects and rows
    replaces  the tables and views that the database had when the restore was planned
    force     whether the swap also drops those that programs create meanwhile; without it, they stop the restore
    empties   whether to drop the old content first
    saved     the path of a backup of the old content; or ""
    """

    def __init__(self, loading: BackupLoader, replaces: Sequence[str], force: bool, empties: bool, saved: str) -> None:
        self._loading = loading
        self._session = loading.session
        self._source = loading.source
        self._staging = Staging(self._session)
        self._replaces = replaces
        self._force = force
        self._empties = empties
        self._saved = saved
        self._most_pages = self._session.load.most_commit_pages
        self._early = early_indexes(self._source, self._most_pages)  # the others are created after the rows

    def run(self, old_size: int, made_tokens: bool) -> None:
        """Load the staged tables, and swap them. Raises Error, whose outcome is that of the swap.

        `old_size` is the size of the old content, and `made_tokens` says that the table of commit tokens was created
        for this restore. Both are stored in the database, so that a later run can clean up if this one stops. With
        `again=True`, `commit` repeats a transaction once if it was certainly lost.
        """
        try:
            self._session.commit(partial(self._begin, old_size, made_tokens), again=True)
        except (Error, Cancelled) as error:
            if _outcome(error) is Outcome.NOT_APPLIED:  # nothing was staged, so there is nothing to clean up
                raise
            raise self._stopped_by(error) from None
        is_loaded = False
        try:
            with self._session.load.running(self._source.size):
                self._load()
                is_loaded = True
                self._session.commit(self._swap, again=True)
        except (Error, Cancelled) as error:
            if is_loaded and _outcome(error) is not Outcome.NOT_APPLIED:  # the swap may have been applied
                raise
            raise self._stopped_by(error) from None

    def _begin(self, old_size: int, made_tokens: bool) -> None:
        """Do the work of the first transaction: create this restore's marker table, and the empty staged tables."""
        self._loading.check_unchanged(self._replaces)
        if self._empties:
            self._empty_the_database()
        self._staging.mark(self._source.origin, 0 if self._empties else old_size, made_tokens)
        indexes = [index for index in self._source.indexes if index.name in self._early]
        for item in [table.definition for table in self._source.stored_tables] + indexes:
            self._loading.make(item.sql, self._staging.definition(item))

    def _empty_the_database(self) -> None:
        """Drop the old content, and record that in UNFINISHED_TABLE, with the paths of the file and of `saved`."""
        run = self._session.run
        self._session.drop(self._session.objects())
        run(f"CREATE TABLE {UNFINISHED_TABLE} (file TEXT, saved TEXT)")
        run(f"INSERT INTO {UNFINISHED_TABLE} VALUES (?, ?)", [self._source.origin, self._saved])
        # Try all definitions now. If the server rejects one, this transaction fails, and the old content stays.
        run("SAVEPOINT trial")
        self._loading.make_all(self._source.definitions + self._source.triggers)
        run("ROLLBACK TO trial")

    def _load(self) -> None:
        _log.info("committed the empty tables, whose names begin with %s", self._staging.prefix)
        # Small tables share transactions, because each commit of an index makes all connections reread the schema.
        shared = SharedBatch(self._session)
        sizes = {}
        for table in self._source.stored_tables:
            order = row_order(self._source, table, self._early, self._most_pages)
            sizes[fold(table.name)] = self._loading.stage(table, self._staging.prefix, shared, order)
        for index in self._source.indexes:
            if index.name not in self._early:
                create = partial(self._loading.make, index.sql, self._staging.definition(index))
                shared.add(create, sizes[fold(index.table)])
        shared.flush()

    def _swap(self) -> None:
        self._session.progress("swapping the old tables for the new ones")
        if not self._force:
            self._loading.check_unchanged(self._replaces)
        self._loading.swap(self._staging)

    def _stopped_by(self, cause: Error | Cancelled) -> Error:
        """Drop the staged tables if possible, and return the error for a restore that has not swapped them.

        The error is a new one, because the class and the outcome of `cause` describe just one of many statements.
        `stays` tells the caller that the restore has left a lasting change: the database was emptied.
        """
        if isinstance(cause, Cancelled):
            cause = Interrupted("interrupted")
        exit_code = self._exit_code(cause)
        if exit_code in (ExitCode.INTERRUPTED, ExitCode.NO_LEADER):
            self._session.hurry(_INTERRUPT_CLEANUP_SECONDS)
        database = self._session.database
        advice = [cause.advice] if cause.advice and cause.exit_code in (ExitCode.FAILED, ExitCode.REFUSED) else []
        try:
            # After an unknown outcome, the staged tables may be missing because they were never created.
            if not self._drop_staged() and cause.exit_code is not ExitCode.UNKNOWN:
                return Error(
                    f"the restore stopped: the tables that it was loading into {database} were dropped, probably by "
                    "another restore",
                    advice=f"Nothing of {self._source.name} was restored. Find out who else works on {database}.",
                )
        except Error, Cancelled:
            advice.append(
                f"To drop the temporary tables that this restore has left, run:\n  {clean_up_command(database)}"
            )
        detail = f"nothing was restored, and {database} has its old content"
        again = f"To start again, run:\n  {self._loading.command()}"
        if self._empties:
            detail = (
                f"{database} may be empty, because the old content is dropped first, and the new one is not in place"
            )
            advice = [again]  # the new restore also drops any staged tables that are left
        if isinstance(cause, LoadStopped):  # a node has failed under the load (see large_loads.py)
            advice = [f"{cause.advice} {again}"]
        elif not self._empties and cause.exit_code in (ExitCode.NO_LEADER, ExitCode.NOT_APPLIED, ExitCode.UNKNOWN):
            advice.append(again)
        if self._saved:
            advice.append(f"To bring the old content back instead, run:\n  {restore_command(self._saved, database)}")
        error = Error(cause.reason, advice="\n".join(advice)).amended(context=cause.context)
        return error.amended(context="the restore stopped", detail=detail, exit_code=exit_code, stays=self._empties)

    def _exit_code(self, cause: Error) -> ExitCode:
        if isinstance(cause, (Abandoned, Interrupted)):
            return ExitCode.INTERRUPTED
        if cause.exit_code in (ExitCode.UNKNOWN, ExitCode.NOT_APPLIED):
            return ExitCode.FAILED  # whatever became of one batch, the restore has failed
        return cause.exit_code

    def _drop_staged(self) -> bool:
        """Drop the staged tables of this restore. Returns whether there were any. Raises Error."""
        self._session.progress("dropping what was loaded")
        staged = [item for item in self._session.objects() if self._staging.owns(item.name)]
        self._session.commit(partial(self._session.drop, staged), again=True)
        return bool(staged)


def _outcome(error: Error | Cancelled) -> Outcome:
    """Whether the transaction that this error has stopped was applied.

    Cancelled means that the user has interrupted. That leaves the transaction not applied, unless the interrupt came
    while an error of unknown outcome was being handled. Its attribute `doubt` is set in that case.
    """
    if isinstance(error, Cancelled):
        return Outcome.UNKNOWN if error.doubt else Outcome.NOT_APPLIED
    return error.outcome
