"""Run the transactions of a restore, with settings under which the server stores the file's rows unchanged.

A backup must come back as it was, even if a row breaks a CHECK, or is inserted before the row that it refers to. So
each transaction runs with foreign keys and CHECK constraints turned off. These settings belong to the connection, and
the session opens a new one after a failover. So `atomic` checks them after BEGIN, and begins again if they are gone.

The other modules of a restore send their statements through this wrapper of a Session.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any

from ...driver import Result, Session
from ...driver.node.crashes import with_one_more_leader
from ...driver.quirks.declared_types import UntypedQuery
from ...driver.quirks.shrinking import keeping_copies_safe
from ...driver.sessions.atomic import Atomic
from ...driver.sessions.exactly_once.token import TABLE
from ...driver.sessions.retry_rule import Attempts
from ...driver.sessions.transaction import Transaction
from ...errors import TransactionLost
from ...node_data.sqlite_files.unfinished_restore import staged_among
from ...sql.loads import ask
from ...sqltext.quoting import quoted
from ...sqltext.schema import SchemaObject, SchemaReader
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ...system.progress import ReportProgress, ignore
from ...wire.values import Value

_log = ModuleLog(__name__)

# The order matters: `atomic` checks only foreign_keys. A connection with that setting has got the later one, too.
_SETTINGS = ("PRAGMA foreign_keys=OFF", "PRAGMA ignore_check_constraints=ON")
# Some builds of SQLite overwrite each freed page, which would make a commit as large as the old data.
_KEEP_FREED_PAGES = "PRAGMA secure_delete=FAST"


class RestoringSession:
    """A session whose transactions enforce neither foreign keys nor CHECK constraints, and accept any value.

    The settings belong to the connection, and that of foreign keys cannot be changed inside a transaction.
    """

    def __init__(self, session: Session) -> None:
        self.progress: ReportProgress = ignore
        self.database = session.database
        self.schema = SchemaReader(self.query)
        self.retry_rule, self.load = session.retry_rule, session.load
        self._session = session
        session.declared.unguarded = True  # do not check values against the declared types of their columns

    @property
    def exactly_once(self) -> bool:
        return self._session.exactly_once

    @property
    def transaction(self) -> Transaction:
        return self._session.transaction

    def run(self, sql: str | Statement, params: Sequence[Value] = (), **options: Any) -> Result:
        return self._session.run(sql, params, **options)

    def set(self, pragma: str) -> None:
        """Run a PRAGMA that only one transaction needs. A reconnect neither repeats it nor reports its loss."""
        setting = Statement(pragma)
        setting.is_local = False  # otherwise, the session would keep it, and set it again on later connections
        self._session.run(setting)

    def hurry(self, seconds: float) -> None:
        """From now on, wait no longer than this for a leader, a lock or an answer."""
        limits = self._session.limits
        limits.wait = limits.busy = limits.statement = seconds

    @contextmanager
    def atomic(self, **options: Any) -> Iterator[Atomic]:
        """Run a block in a transaction, on a connection that has the _SETTINGS. `options` go to Session.atomic.

        `with_one_more_leader` repeats a request once if the leader fails.
        """
        while True:
            for setting in _SETTINGS:
                with_one_more_leader(partial(self.set, setting))
            with self._session.atomic(**options) as block:
                if not self.value("PRAGMA foreign_keys"):
                    yield block
                    return
                block.discard()  # foreign keys are on, so the connection is new and lacks the settings

    def commit(self, work: Callable[[], None], again: bool) -> None:
        """Do the work in a transaction. If that is certainly lost, repeat it once if `again` allows it.

        `attempts.failed` raises the error if no attempt is left. Changes of the schema can make a database look
        vacuumed, and some releases may crash when they copy a vacuumed database. `keeping_copies_safe` prevents that
        false sign.
        """
        # A restore runs no query of the user's and no trigger, and sizes its own statements so that none takes long.
        attempts = Attempts(self.retry_rule, most=2 if again else 1, is_short=True)
        while True:
            try:
                with self.atomic(write=True):
                    with keeping_copies_safe(self._session):
                        work()
                    self.progress("waiting for a majority to confirm it")
            except TransactionLost as error:
                attempts.failed(error)
                _log.info("a transaction of the restore was lost, and is repeated")
                self.progress(f"starting the transaction again: {error.message}")
            else:
                return

    def query(self, sql: str, params: Sequence[str]) -> Sequence[Sequence[Any]]:
        """Return all rows of one of dqshell's own queries. No column may have a declared type that servers convert."""
        return ask(self._session, UntypedQuery(sql), params)

    def value(self, sql: str) -> Value:
        """The first value in the first row."""
        rows = ask(self._session, sql)
        return rows[0][0] if rows else None

    def objects(self) -> list[SchemaObject]:
        """The tables and views of the database, except SQLite's own and that of the commit tokens."""
        return [item for item in self.schema.objects("table", "view") if not item.is_internal and item.name != TABLE]

    def content(self) -> list[str]:
        """The names of the user's tables and views, without the temporary ones of a restore in batches."""
        names = [item.name for item in self.objects()]
        staged = set(staged_among(names))
        return [name for name in names if name not in staged]

    def empty(self, table: str, triggers: Sequence[SchemaObject]) -> None:
        """Drop the triggers of a table, and then delete its rows."""
        self.value(_KEEP_FREED_PAGES)
        for trigger in triggers:
            self.run(f"DROP TRIGGER {quoted(trigger.name)}")
        self.run(f"DELETE FROM {quoted(table)}")

    def drop(self, objects: Sequence[SchemaObject]) -> None:
        _log.info("dropping %d tables and views", len(objects))
        self.value(_KEEP_FREED_PAGES)
        # A virtual table cannot be dropped after its shadow tables, or after the table that it indexes.
        for item in sorted(objects, key=lambda item: not item.is_virtual):
            self.run(f"DROP {item.kind} IF EXISTS {quoted(item.name)}")
