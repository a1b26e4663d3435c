"""Use commit tokens during an import, so that no row is lost or inserted twice if a COMMIT has no answer."""

from __future__ import annotations

from contextlib import suppress

from ...driver import Session
from ...driver.sessions.exactly_once.token import TABLE, TABLE_EXISTS
from ...errors import Cancelled, Error, Interrupted, NodeUnreachable, NoLeader, Outcome
from .table import ask, drop_if_empty

_AT_MOST = 0.5  # seconds for each cleanup step after an interrupt


class Tokens:
    """A context manager that turns commit tokens on for the session.

    Afterwards it turns them off and removes their table, unless an outcome is still unknown.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._are_ours = False  # we have turned them on, not the user
        self._table_is_ours = False  # their table did not exist before

    def __enter__(self) -> None:
        if not self._session.exactly_once:
            self._table_is_ours = self._session.is_missing() or not ask(self._session, TABLE_EXISTS)
            self._session.exactly_once = self._are_ours = True

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        is_unknown = isinstance(error, Error) and error.outcome is Outcome.UNKNOWN
        if not self._are_ours or is_unknown or isinstance(error, (NoLeader, NodeUnreachable)):
            return  # at worst, a row and its table remain, which `dqshell sessions` can remove
        if isinstance(error, Interrupted):  # a user who interrupts does not want to wait for a leader
            limits = self._session.limits
            limits.wait = limits.busy = limits.statement = _AT_MOST
        with suppress(Error, Cancelled):  # the progress of the import must still be reported
            self._session.connect()
            self._session.exactly_once = False
            if self._table_is_ours and ask(self._session, TABLE_EXISTS):
                drop_if_empty(self._session, f"main.{TABLE}")  # if it has rows, another session uses it
