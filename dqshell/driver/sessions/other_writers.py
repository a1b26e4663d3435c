"""Estimate how much others write while a transaction of ours holds a snapshot.

The node crashes once they have written about 8,200 pages (releases.DIES_OF_READERS). No request shows that number. A
second connection sees only how the size of the database changes, and whether anybody has committed since its last look.
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from time import monotonic, sleep
from weakref import ref

from ...errors import Busy, Error
from ...system.log import Logger
from ...system.threads import start_thread
from ..node.limits import SILENCE
from ..routing.network import Network

_log = Logger(__name__)

_LOOK = """SELECT data_version, page_count - freelist_count
    FROM pragma_data_version, pragma_page_count, pragma_freelist_count"""
_PAUSE = 0.05  # seconds between two looks; a quick writer needs ten of them to end the node

_MUCH = 4000  # pages of growth; half of what ends the node
_STEADY = 50  # looks that have found a commit
# An UPDATE can write the whole database without changing its size. So a few commits in a short time count as steady
# writing, too, if the database is large enough for them to have written this many pages.
_BURST_LOOKS, _BURST_SECONDS, _BURST_PAGES = 3, 10.0, 2500


class OtherWriters:
    """What was seen of other writers.

    write_much      the database has grown by so much that the node is certainly in danger
    write_steadily  they commit so often that it may be
    wrote_after     a time after which one of them has certainly committed
    is_blind        the second connection has failed, so nothing more will be seen
    """

    def __init__(self) -> None:
        self.write_much = self.write_steadily = self.is_blind = False
        self.wrote_after = 0.0
        self._last_look: tuple[float, int, int] | None = None
        self._growth = 0
        self._commits: deque[float] = deque(maxlen=_STEADY)  # when they were seen

    def watch(self, network: Network, node: str, database: str) -> None:
        """Look from a thread, for as long as anybody keeps this object."""
        try:
            start_thread(_keep_looking, (ref(self), network, node, database))
        except Error:
            self.is_blind = True

    def see(self, now: float, version: int, pages: int) -> None:
        """Take note of a look that began at the time `now`."""
        then, old_version, old_pages = self._last_look or (now, version, pages)
        self._last_look = now, version, pages
        if version == old_version:
            return
        self.wrote_after = then
        self._growth += max(pages - old_pages, 0)
        self.write_much = self._growth >= _MUCH
        self._commits.append(now)
        recent = sum(now - seen <= _BURST_SECONDS for seen in self._commits)
        if len(self._commits) == _STEADY or (recent >= _BURST_LOOKS and recent * pages >= _BURST_PAGES):
            self.write_steadily = True


def _keep_looking(wanted: ref[OtherWriters], network: Network, node: str, database: str) -> None:
    try:
        with network.connect(node, SILENCE) as connection:  # 1.18.2 answers nobody while it runs a statement
            connection.open(database)
            while writers := wanted():
                with suppress(Busy):
                    now = monotonic()
                    [(version, pages)] = connection.query(_LOOK).fetchall()
                    writers.see(now, int(str(version)), int(str(pages)))
                del writers
                sleep(_PAUSE)
    except Error as error:
        _log.info("the other writers on %s cannot be watched: %s", node, error.for_log)
        if writers := wanted():
            writers.is_blind = True
