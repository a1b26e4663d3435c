"""Tell the user that the open transaction holds the write lock, for how long, and what that does to others.

The line below each result and the toolbar show `WriteLock.text`. If the transaction is still open after
`_WARNING_SECONDS`, the prompt shows `take_warning` once.
"""

from collections.abc import Callable, Collection

from ..driver.quirks.releases import QUEUES_LATER_WRITES
from ..driver.sessions.transaction import Lock
from ..output.progress_line import short_duration
from ..system import clock
lazy from .. import applications
lazy from ..driver import Session

_WARNING_SECONDS = 4.0  # long enough to type COMMIT, and well before LXD counts its members as offline


class WriteLock:
    """The write lock of the prompt's `session`. `tables` returns the names by which an application is recognised."""

    def __init__(self) -> None:
        self.session: Session | None = None
        self.tables: Callable[[], Collection[str]] = list
        self._holder: float | None = None  # `began` of the last transaction that was seen with the lock
        self._taken = 0.0  # when it took the lock
        self._is_warned = False

    def follow(self, seconds: float = 0.0) -> float | None:
        """For how many seconds the lock has been held; None if it is not held.

        Call this after each statement, which may have taken the lock, with the `seconds` for which it has run.
        """
        if self.session is None or not _is_held(self.session):
            return None
        if self._holder != self.session.transaction.began:
            self._holder = self.session.transaction.began
            self._taken = clock.monotonic() - seconds
            self._is_warned = False
        return clock.monotonic() - self._taken

    @property
    def text(self) -> str:
        """Such as "write lock held for 12 s"; "" if it is not held."""
        seconds = self.follow()
        if self.session is None or seconds is None:
            return ""
        return f"write lock {'held' if _is_sure(self.session) else 'perhaps held'} for {short_duration(seconds)}"

    def take_warning(self) -> str:
        """The warning, once in each transaction that keeps the lock for long; otherwise ""."""
        seconds = self.follow()
        if self.session is None or seconds is None or seconds < _WARNING_SECONDS or self._is_warned:
            return ""
        self._is_warned = True
        warning = f"{self.text}: until you run COMMIT or ROLLBACK, all other writers wait or fail"
        known = self.session.network.application
        application = applications.by_tables(self.tables(), known)
        if application is None and known is not None and known.uses(self.session.database):
            application = known
        return f"{warning}. {application.lock_effect}" if application else warning


def _is_held(session: Session) -> bool:
    """Whether the transaction keeps other writers out. On some releases, even a change of a temporary table does."""
    transaction = session.transaction
    if session.temporary.are_there and session.kind.may(QUEUES_LATER_WRITES):
        return transaction.is_open and not transaction.only_reads
    return transaction.is_open and transaction.blocks_others


def _is_sure(session: Session) -> bool:
    """False if the transaction may have changed only temporary tables, on a release where that takes no lock."""
    is_known = session.transaction.lock is Lock.WRITE
    return is_known or not session.temporary.are_there or session.kind.may(QUEUES_LATER_WRITES)
