"""Make sure that a follower has caught up before it is asked for a copy.

The leader tells whether DUMP is safe now (see driver/quirks/shrinking.py). A follower that lags may still be at a
moment when it was not. Only a write shows how far a follower is: a mark, in a database of its own that is deleted
again.
"""

from __future__ import annotations

from ..cluster.target import Target
from ..cluster.write_probe import wait_until_caught_up
from ..driver import Listener

_HEARTBEATS = 1.0  # seconds; a follower that does not lag learns of a commit with the next heartbeat


class Followers:
    """Waits for the followers of a cluster to catch up, and remembers for one command which ones have."""

    def __init__(self, cluster: Target, listener: Listener, readonly: bool) -> None:
        self.readonly = readonly  # no mark may be written
        self._cluster = cluster
        self._listener = listener
        self._reached: set[tuple[str, str, int]] = set()  # follower, database and version of its schema

    def wait_for(self, follower: str, leader: str, database: str, schema_version: int) -> None:
        """Wait until the follower has this version of the schema, which each VACUUM counts up, or a later one.

        Raises as `wait_until_caught_up` does.
        """
        if (follower, database, schema_version) in self._reached:
            return
        target = self._cluster.reached_through([leader])
        target.wait = max(target.wait, _HEARTBEATS)
        self._listener.notice(f"to see that {follower} has caught up, an empty database is created and deleted")
        wait_until_caught_up(follower, database, target, self._listener, self.readonly)
        self._reached.add((follower, database, schema_version))
