"""Warn once if the transactions that queries begin overlap without a gap, as those of a thread pool do.

By default, even a query begins a transaction, which lasts until the program commits or rolls back. From dqlite 1.18.2
on, a node makes no checkpoint while any transaction reads, and crashes if about 33 MB are written meanwhile
(releases.DIES_OF_READERS). If thread B begins before A ends, and C before B ends, the node sees one long reader. None
of these transactions is idle, so the idle timeout does not end them.

connection.py reports each such transaction here. The warning comes when 20 in a row have overlapped another one.
"""

from __future__ import annotations

import os
from threading import Lock
from weakref import WeakSet

from ..quirks.releases import DIES_OF_READERS
from ..sessions.session import Session
from ..sessions.transaction import Transaction

# Transactions in a row that have begun while another was open; a few do that in many harmless programs.
_OVERLAPS_FOR_WARNING = 20


class Overlaps:
    """Tracks the transactions of this process that a query has begun implicitly.

    For each node and database, `_series` has the number of overlaps in a row, and the transactions seen there.
    """

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = Lock()
        self._has_warned = False
        self._series: dict[tuple[str | None, str], tuple[int, WeakSet[Transaction]]] = {}

    def began(self, session: Session) -> None:
        """Count the transaction that the session has just begun, if the leader's release may have the flaw."""
        if not session.kind.may(DIES_OF_READERS):
            return
        if not self._lock.acquire(blocking=False):  # a signal handler must not wait for the code that it interrupts
            return
        try:
            if not self._has_warned and self._count(session) >= _OVERLAPS_FOR_WARNING:
                self._has_warned = True
                session._state.link.listener.warning(
                    f"the transactions of this process overlap without a gap. If that goes on while 33 MB are written, "
                    f"the leader {session.node} can crash. By default, even a query begins a transaction. To avoid "
                    'that, connect with begin="sqlite3", or add begin=sqlite3 to the URL'
                )
        finally:
            self._lock.release()

    def _count(self, session: Session) -> int:
        """Add the session's new transaction. Returns how many in a row have overlapped an earlier one."""
        place = session.node, session.database
        count, known = self._series.get(place) or (0, WeakSet())
        overlaps = any(other.is_open and other is not session.transaction for other in known)
        count = count + 1 if overlaps else 0
        known.add(session.transaction)
        self._series[place] = count, known
        return count


OVERLAPS = Overlaps()
os.register_at_fork(after_in_child=OVERLAPS.reset)
