"""Run the transactions of a restore, in which a server stores rows as the file has them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ..driver import Result, Session, Value
from ..driver.sessions.atomic import Atomic
from ..driver.sessions.schema_changes import keeping_copies_safe
from ..driver.sessions.transaction import Transaction
from ..errors import ReadCutOff, TransactionLost
from ..sqltext.statement import Statement
from ..system.log import Logger
from ..system.progress import ReportProgress

_log = Logger(__name__)


class RestoringSession:
    """A session whose transactions enforce neither foreign keys nor CHECK constraints, and accept any value.

    The settings belong to the connection, and that of foreign keys cannot be changed inside a transaction.
    """

    def __init__(self, session: Session) -> None:
        self.progress: ReportProgress = str
        self._session = session
        session.declared.unguarded = True
        # Foreign keys come first: if they are still off after BEGIN, the connection has both settings.
        self._settings = [Statement("PRAGMA foreign_keys=OFF"), Statement("PRAGMA ignore_check_constraints=ON")]
        for setting in self._settings:
            setting.is_local = False  # we set it for every transaction, so it is not lost with the connection

    @property
    def exactly_once(self) -> bool:
        return self._session.exactly_once

    @property
    def transaction(self) -> Transaction:
        return self._session.transaction

    def run(self, sql: str | Statement, params: Sequence[Value] = (), **options: Any) -> Result:
        return self._session.run(sql, params, **options)

    @contextmanager
    def atomic(self, **options: Any) -> Iterator[Atomic]:
        """As Session.atomic, on a connection that has the settings."""
        while True:
            for setting in self._settings:
                try:
                    self._session.run(setting)
                except ReadCutOff:
                    self._session.run(setting)  # for the next leader
            with self._session.atomic(**options) as block:
                if not self.value("PRAGMA foreign_keys"):
                    yield block
                    return
                block.discard()  # it was begun on a new connection

    def commit(self, work: Callable[[], None], again: bool) -> None:
        """Do the work in a transaction. If that is certainly lost, repeat it if `again` allows it."""
        while True:
            try:
                with self.atomic(write=True):
                    with keeping_copies_safe(self._session):
                        work()
                    self.progress("waiting for a majority to confirm it")
            except TransactionLost as error:
                if not again:
                    raise
                again = False
                _log.info("a transaction of the restore was lost, and is repeated")
                self.progress(f"starting the transaction again: {error.message}")
            else:
                return

    def value(self, sql: str) -> Value:
        """The first value in the first row."""
        rows = self._session.run(sql).fetchall()
        return rows[0][0] if rows else None
