"""Estimate how much others write while a transaction of ours holds a snapshot.

From dqlite 1.18.2 on, a node crashes if about 8,000 pages are written while a transaction keeps reading an older state
(see releases.DIES_OF_READERS). That state is the transaction's snapshot, in SQLite's sense and not in Raft's.
idle_timeout.py ends our transaction before the crash, and asks here how near the danger is.

No request shows how many pages were written. So a second connection polls the size of the database, and whether anybody
has committed since the last poll (or "look"). Growth by 7,000 pages counts as writing "much". Growth by 4,000 pages, or
frequent commits, count as writing "steadily". All sessions of a process share that connection, but each transaction
counts for itself.
"""

from __future__ import annotations

import logging
import os
from collections import deque
from contextlib import suppress
from threading import Lock
from typing import NamedTuple
from weakref import WeakSet

from ...errors import Busy, Error
from ...system import clock
from ...system.threads import start_thread
from ..node.connection import Connection
from ..node.limits import SILENCE
from ..routing.link import Link
from ..routing.network import Network

_log = logging.getLogger(__name__)

_VERSION_AND_SIZE_QUERY = """SELECT data_version, page_count - freelist_count
    FROM pragma_data_version, pragma_page_count, pragma_freelist_count"""
_POLL_SECONDS = 0.05  # seconds between two polls; a quick writer needs ten of them to crash the node

_MAX_GROWTH_PAGES = 7000  # less than 8,000, because 1,000 pages may have been in the write-ahead log before
_STEADY_WRITING_PAGES = 4000  # half of what crashes the node
_STEADY_WRITING_LOOKS = 50  # polls that have found a commit
# An UPDATE can write the whole database without changing its size. So a burst counts as steady writing, too: this many
# polls find a commit within this many seconds, and one rewrite of the database for each would make this many pages.
_BURST_LOOKS, _BURST_SECONDS, _BURST_PAGES = 3, 10.0, 2500
# A slower series of commits counts once it may have written _STEADY_WRITING_PAGES. A pause of this many seconds ends a
# series, so that a client which commits only every 10 s never makes one.
_SERIES_GAP_SECONDS = 9.5


class _Place(NamedTuple):
    """A database on a node. Behind tunnels, the nodes of different clusters may have the same address."""

    node: str
    database: str
    member_ids: frozenset[int]
    tunnels: str


class OtherWriters:
    """What the polls have shown of other writers during one transaction.

    write_much      the database has grown by so much that the node is certainly in danger
    write_steadily  they commit so often, or have added so much, that the node may be in danger
    wrote_after     a time after which one of them has certainly committed
    is_blind        the second connection has failed, so nothing more will be seen
    """

    def __init__(self) -> None:
        self.write_much = self.write_steadily = self.is_blind = False
        self.wrote_after = 0.0
        self._last_look: tuple[float, int, int] | None = None  # the arguments of the last call of `see`
        self._growth = 0  # pages by which the database has grown, without subtracting any that were freed
        self._series = 0  # polls that have found a commit since the last pause of _SERIES_GAP_SECONDS
        self._commits: deque[float] = deque(maxlen=_STEADY_WRITING_LOOKS)  # the times of polls that found a commit

    def watch(self, link: Link, node: str) -> None:
        """Poll from a thread, for as long as anybody keeps this object."""
        ids = frozenset(member.id for member in link.members)
        _watches.add(self, _Place(node, link.database, ids, repr(link.network.via.routes)), link.network)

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
        self.write_much = self._growth >= _MAX_GROWTH_PAGES
        if self._commits and now - self._commits[-1] >= _SERIES_GAP_SECONDS:
            self._series = 0
        self._series += 1
        self._commits.append(now)
        recent = sum(now - seen <= _BURST_SECONDS for seen in self._commits)
        is_burst = recent >= _BURST_LOOKS and recent * pages >= _BURST_PAGES
        is_series = self._series >= _BURST_LOOKS and self._series * pages >= _STEADY_WRITING_PAGES
        if (
            len(self._commits) == _STEADY_WRITING_LOOKS
            or self._growth >= _STEADY_WRITING_PAGES
            or is_burst
            or is_series
        ):
            self.write_steadily = True


class _Watches:
    """The threads that poll, one for each database. Each ends when nobody keeps one of its OtherWriters any more."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = Lock()
        self._served: dict[_Place, WeakSet[OtherWriters]] = {}

    def add(self, writers: OtherWriters, place: _Place, network: Network) -> None:
        with self._lock:
            is_new = place not in self._served
            self._served.setdefault(place, WeakSet()).add(writers)
        if is_new:  # start the thread outside the lock: gevent may not have patched that lock
            try:
                start_thread(self._keep_looking, (place, network))
            except Error as error:
                self._give_up(place, error)

    def _give_up(self, place: _Place, error: Error) -> None:
        _log.info("the other writers on %s cannot be watched: %s", place.node, error.for_log)
        with self._lock:
            for writers in self._served.pop(place):
                writers.is_blind = True

    def _keep_looking(self, place: _Place, network: Network) -> None:
        """Poll until nobody needs it. The timeout is long (SILENCE), as a node may answer nobody during a statement."""
        try:
            with network.connect(place.node, SILENCE) as connection:
                connection.open(place.database)
                while self._look(place, connection):
                    clock.sleep_uninterrupted(_POLL_SECONDS)
        except Error as error:
            self._give_up(place, error)

    def _look(self, place: _Place, connection: Connection) -> bool:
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
