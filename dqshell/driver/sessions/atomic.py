"""Make a block of our own statements all or nothing, whatever the state of the user's transaction is.

Imports and `executemany` run several statements that belong together, in `with session.atomic(write=True):`. The user
may or may not have begun a transaction before. That may also be "lost": it has ended without the user, as in a
failover, and statements are refused until the user rolls back (see transaction.py).

    the user has      the block                      after an exception
    no transaction    gets one, and commits it       it is rolled back; even if it was lost, the user need not roll back
    an open one       gets a savepoint in it         only the block is undone
    a lost one        raises TransactionLost         it stays lost, until the user ends it
"""

from collections.abc import Callable
from typing import Protocol

from ...errors import Error
from ...sqltext.statement import BEGIN, COMMIT, ROLLBACK
from ..node.signals import is_interrupt, without_statement
from .counters import Counters
from .transaction import Transaction


class _Session(Protocol):
    transaction: Transaction
    counters: Counters

    def run(self, sql: str, *, meanwhile: Callable[[], bool] | None = None) -> object: ...

    def disconnect(self, reason: str) -> None: ...


class Atomic:
    """The context manager that `Session.atomic` returns."""

    def __init__(self, session: _Session, write: bool, meanwhile: Callable[[], bool] | None) -> None:
        self._session = session
        self._writes = write
        self._meanwhile = meanwhile
        self._is_discarded = False
        self._savepoint = ""  # the name of the block's savepoint; "" if the block has a transaction of its own

    def discard(self) -> None:
        """Let the end of the block undo its work."""
        self._is_discarded = True

    def __enter__(self) -> Atomic:
        session = self._session
        if session.transaction.in_progress:
            self._savepoint = f"dqshell_{len(session.transaction.openers)}"
            session.run(f"SAVEPOINT {self._savepoint}")
            return self
        try:
            # A transaction that reads before it has the write lock may be unable to get it.
            session.run("BEGIN IMMEDIATE" if self._writes else BEGIN)
        except BaseException:
            self._undo()
            raise
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if self._writes:
            self._session.counters.committed()
        if kind is not None or self._is_discarded or not self._writes:
            self._undo()
            return
        try:
            self._session.run(f"RELEASE {self._savepoint}" if self._savepoint else COMMIT, meanwhile=self._meanwhile)
        except BaseException:
            self._undo()
            raise

    def _undo(self) -> None:
        """Roll the block back. If the rollback fails, close the connection, which ends the whole transaction.

        The connection stays if the block has only read, inside the user's transaction. After an interrupt, the rollback
        is repeated, and only then is the interrupt raised. No other Error is raised.
        """
        session = self._session
        try:
            self._send_rollback()
        except BaseException as error:
            if is_interrupt(error):
                self._undo()
                raise without_statement(error) from None
            if not isinstance(error, Error):
                raise
            if self._savepoint and not self._writes:
                return
            # The work of the block may still be there, and nobody must commit it.
            session.disconnect("a part of the transaction could not be undone")
            if not self._savepoint:
                session.transaction.ended()

    def _send_rollback(self) -> None:
        session = self._session
        if not self._savepoint:
            if session.transaction.in_progress:
                session.run(ROLLBACK)
        elif session.transaction.is_open:
            if self._writes:
                session.run(f"ROLLBACK TO {self._savepoint}")
            session.run(f"RELEASE {self._savepoint}")
