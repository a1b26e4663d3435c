"""Tell a node that has other data from one that only lags behind.

Copies alone cannot always tell: a changed row looks the same whether the node has lost the change or still waits for
it, perhaps behind megabytes for another database. But nodes apply the log in order. So a node that has something which
was written after our first look has everything that we saw then.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import zip_longest

from ..cluster.probe import Poller
from ..cluster.target import Target
from ..cluster.write_probe import needs_own_database, wait_until_caught_up
from ..driver import Listener
from ..errors import Refused, TimedOut

Hashes = Sequence[int]  # of the pages of a copy


class Signs:
    """What copies that are made one after another show. `node` and `leader` are the first ones.

    fresh          how many looks found the node with a page that the leader wrote since, and never had before
    is_current     whether the last look found it with any page that the leader wrote since
    is_catching_up whether it has just written a page that the leader had from the beginning
    """

    def __init__(self, node: Hashes, leader: Hashes) -> None:
        self._first = leader
        self._last = node
        self._seen: set[tuple[int, int | None]] = set()
        self.fresh = 0
        self.is_current = self.is_catching_up = False

    def see(self, node: Hashes, leader: Hashes) -> None:
        """Add a look."""
        self.is_current = self.is_catching_up = is_fresh = False
        for number, (page, last, other, first) in enumerate(zip_longest(node, self._last, leader, self._first)):
            if other == first:
                self.is_catching_up |= page != last
                continue
            self.is_current |= page == other
            # A page that alternates between two contents matches by chance.
            is_fresh |= page == other != last and (number, other) not in self._seen
            self._seen.add((number, other))
        self._last = node
        self.fresh += is_fresh


def wait_for_mark(
    address: str, database: str, cluster: Target, listener: Listener, schema_version: Callable[[], int] | None
) -> None:
    """Write a mark that changes no row and no table, and give the node `--timeout` seconds to apply it.

    Servers that can delete a database get an empty one for a moment. On others, the mark is a higher schema version,
    which changes only the first page. `schema_version`: reads it from the node; None if that page differs, because then
    the mark would overwrite the evidence.

    Raises TimedOut if the node lags, and another Error if no mark can be written.
    """
    target = cluster.reached_through(cluster.addresses)
    target.wait = cluster.network.timeout
    why = f"to tell whether {address} differs or only lags,"
    if needs_own_database(address, target):
        listener.notice(f"{why} an empty database is created and deleted")
        wait_until_caught_up(address, database, target, listener, readonly=False)
        return
    if schema_version is None:
        raise Refused("a mark would overwrite the first page, which differs")
    listener.notice(f"{why} the schema version of {database!r} is counted up; no row and no table changes")
    with target.session(database, listener, create=False) as session:
        session.limits.statement = cluster.wait + target.wait
        session.run("BEGIN IMMEDIATE")
        [(before,)] = session.run("PRAGMA schema_version").fetchall()
        mark = int(str(before)) + 1
        session.run(f"PRAGMA schema_version = {mark}")
        session.run("COMMIT")
    clock = Poller(target, listener)
    while schema_version() < mark:
        if not clock.keep_waiting(f"{address} catches up"):
            raise TimedOut(f"{address} has not caught up")
    listener.waiting("")
