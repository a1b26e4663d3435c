"""Estimate how much others write while a transaction of ours holds a snapshot.

On dqlite 1.18.2 to 1.18.7, a node crashes if about 8,000 pages are written while a transaction keeps reading an older
state (see releases.DIES_OF_READERS). That state is the transaction's snapshot, in SQLite's sense and not in Raft's.
sessions/idle_timeout.py ends our transaction before the crash, and asks here how near the danger is.

No request shows how many pages were written. So a second connection polls the size of the database, and whether anybody
has committed since the last poll (or "look"). These are the signs of danger:

    the database has grown by 7,000 pages                            CERTAIN
    it has grown by 4,000 pages                                      POSSIBLE
    others commit steadily: 50 polls have found a commit             POSSIBLE
    a series of commits may have rewritten 2,500 pages               POSSIBLE
    the second connection has failed, so nothing more will be seen   POSSIBLE

All sessions of a process share that connection, but each transaction counts for itself.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from enum import IntEnum
from threading import Lock
from typing import NamedTuple
from weakref import WeakSet

from ...errors import Busy, Error
from ...system import clock
from ...system.module_log import ModuleLog
from ...system.threads import start_thread
from ..node.connection import Connection
from ..node.limits import SILENCE

_log = ModuleLog(__name__)

_VERSION_AND_SIZE_QUERY = """SELECT data_version, page_count - freelist_count
    FROM pragma_data_version, pragma_page_count, pragma_freelist_count"""
_POLL_SECONDS = 0.05  # seconds between two polls; a quick writer needs ten of them to crash the node

_MAX_GROWTH_PAGES = 7000  # less than 8,000, because 1,000 pages may have been in the write-ahead log before
_STEADY_WRITING_PAGES = 4000  # half of what crashes the node
_STEADY_WRITING_LOOKS = 50  # polls that have found a commit
# An UPDATE can write the whole database without changing its size. So a series of at least this many commits counts,
# too, if one rewrite of the database for each would make this many pages.
_SERIES_LOOKS, _SERIES_PAGES = 3, 2500
# A pause of this many seconds ends a series, so that a client which commits only every 10 s never makes one.
_SERIES_GAP_SECONDS = 9.5

type _Connect = Callable[[str, float], Connection]  # takes an address and a timeout


class CrashRisk(IntEnum):
    """Whether others have written so much that an open read endangers the node."""

    NONE = 0
    POSSIBLE = 1
    CERTAIN = 2


class WatchedPlace(NamedTuple):
    """A database on a node. Behind tunnels, the nodes of different clusters may have the same address."""

    node: str
    database: str
    member_ids: frozenset[int]
    tunnels: str


class OtherWriters:
    """What the polls have shown of other writers during one transaction.

    danger       the highest that was seen
    wrote_after  a time after which one of them has certainly committed
    """

    def __init__(self) -> None:
        self.danger = CrashRisk.NONE
        self.wrote_after = 0.0
        self._last_look: tuple[float, int, int] | None = None  # the arguments of the last call of `see`
        self._growth = 0  # pages by which the database has grown, without subtracting any that were freed
        self._commits = 0  # polls that have found a commit
        self._series = 0  # those of them since the last pause of _SERIES_GAP_SECONDS
        self._last_commit = 0.0  # the time of the last one

    def watch(self, place: WatchedPlace, connect: _Connect) -> None:
        """Poll from a thread, for as long as anybody keeps this object."""
        _watches.add(self, place, connect)

    def see(self, now: float, version: int, pages: int) -> None:
        """Take note of a poll that began at the time `now`, and found this PRAGMA data_version and so many `pages`.

        The version changes with each commit of others. Each poll that finds a commit is assumed to stand for a rewrite
        of all pages.
        """
        then, old_version, old_pages = self._last_look or (now, version, pages)
        self._last_look = now, version, pages
        if version == old_version:
            return
        self.wrote_after = then
        self._growth += max(pages - old_pages, 0)
        if now - self._last_commit >= _SERIES_GAP_SECONDS:
            self._series = 0
        self._last_commit = now
        self._series += 1
        self._commits += 1
        is_series = self._series >= _SERIES_LOOKS and self._series * pages >= _SERIES_PAGES
        if self._growth >= _MAX_GROWTH_PAGES:
            self.danger = CrashRisk.CERTAIN
        elif is_series or self._commits >= _STEADY_WRITING_LOOKS or self._growth >= _STEADY_WRITING_PAGES:
            self.danger = CrashRisk.POSSIBLE

    def lose_sight(self) -> None:
        """The second connection has failed, so others may write any amount unseen."""
        self.danger = max(self.danger, CrashRisk.POSSIBLE)


class _Watches:
    """The threads that poll, one for each database. Each ends when nobody keeps one of its OtherWriters any more."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = Lock()
        self._served: dict[WatchedPlace, WeakSet[OtherWriters]] = {}

    def add(self, writers: OtherWriters, place: WatchedPlace, connect: _Connect) -> None:
        with self._lock:
            is_new = place not in self._served
            self._served.setdefault(place, WeakSet()).add(writers)
        if is_new:  # start the thread outside the lock: gevent may not have patched that lock
            try:
                start_thread(self._keep_looking, (place, connect))
            except Error as error:
                self._give_up(place, error)

    def _give_up(self, place: WatchedPlace, error: Error) -> None:
        _log.info("the other writers on %s cannot be watched: %s", place.node, error.for_log)
        with self._lock:
            for writers in self._served.pop(place):
                writers.lose_sight()

    def _keep_looking(self, place: WatchedPlace, connect: _Connect) -> None:
        """Poll until nobody needs it. The timeout is long (SILENCE), as a node may answer nobody during a statement."""
        try:
            with connect(place.node, SILENCE) as connection:
                connection.open(place.database)
                while self._look(place, connection):
                    clock.sleep_uninterrupted(_POLL_SECONDS)
        except Error as error:
            self._give_up(place, error)

    def _look(self, place: WatchedPlace, connection: Connection) -> bool:
        """Poll once. Returns False, without a poll, if no OtherWriters is left for this place."""
        with self._lock:
            served = list(self._served[place])
            if not served:
                del self._served[place]
                return False
        with suppress(Busy):
            now = clock.monotonic()
            [(version, pages)] = connection.query(_VERSION_AND_SIZE_QUERY).fetchall()
            for writers in served:
                writers.see(now, int(str(version)), int(str(pages)))
        return True


_watches = _Watches()
os.register_at_fork(after_in_child=_watches.reset)
