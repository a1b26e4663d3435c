"""The cluster as a bare client sees it: one connection to each node, and nothing of a session's cleverness."""

import time
from contextlib import suppress

from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import TRANSFER, VOTER, Client, Failure, Row
from tests.driver.workload import DATABASE

_BACK = 90.0  # seconds in which a cluster is led again once all its nodes run
_BEHIND = 3.0  # seconds in which voters learn of a change


class ClusterLost(Exception):
    """Nobody leads, though the nodes run."""


class Deadlock(ClusterLost):
    """The second voter was never told that it is one (docs/guides/recovery.md). `members`: addresses."""

    def __init__(self, members: list[str]) -> None:
        super().__init__(f"one of two voters does not vote, among {members}")
        self.members = members


class Seen:
    """What the nodes say at one moment.

    leader     the one that a majority of its voters names, or ""
    roles      the members of that leader, by their addresses
    lists      the members as each node has them
    was_moved  the leadership had to be moved in order to learn this
    """

    def __init__(self, cluster: Sandbox) -> None:
        named: dict[str, str] = {}
        self.lists: dict[str, dict[str, int]] = {}
        self.weights: dict[str, int] = {}
        for address in cluster.addresses:
            with suppress(Failure, OSError), Client(cluster, address, timeout=0.5) as client:
                named[address] = client.leader()
                self.lists[address] = _roles(client)
                self.weights[address] = client.weight()
        self.online = set(named)
        self.leader = ""
        self.roles: dict[str, int] = {}
        self.was_moved = False
        for address, roles in self.lists.items():
            voters = [other for other, role in roles.items() if role == VOTER]
            if named[address] == address and 2 * sum(named.get(voter) == address for voter in voters) > len(voters):
                self.leader, self.roles = address, roles

    def works_without(self, address: str) -> bool:
        voters = {voter for voter, role in self.roles.items() if role == VOTER}
        return 2 * len(voters & self.online - {address}) > len(voters)


def _roles(client: Client) -> dict[str, int]:
    return {address: role for _, address, role in client.members()}


def settled(cluster: Sandbox) -> Seen:
    """What a leader says that has just committed something: what earlier ones were told has happened by then, or never
    will. A majority of the voters has to say the same. A leader may lack the last change for good (libraft before
    0.18): then another one is asked. Raises ClusterLost."""
    deadline = time.monotonic() + _BACK
    outdated_since, was_moved = None, False
    while time.monotonic() < deadline:
        seen = Seen(cluster)
        voters = [address for address, role in seen.roles.items() if role == VOTER]
        if 2 * sum(seen.lists.get(address) == seen.roles for address in voters) <= len(voters):
            outdated_since = outdated_since or time.monotonic()
            if seen.leader and time.monotonic() - outdated_since > _BEHIND:
                move_leadership(cluster)
                outdated_since, was_moved = None, True
        elif seen.leader:
            outdated_since = None
            # It fails if there is another writer, or another leader.
            with suppress(Failure, OSError), Client(cluster, seen.leader, DATABASE, 2.0) as client:
                client.execute("UPDATE marker SET at = at + 1")
                if _roles(client) == seen.roles and client.leader() == seen.leader:
                    seen.was_moved = was_moved
                    return seen
        time.sleep(0.05)
    lists = Seen(cluster).lists
    for address, roles in lists.items():
        voters = [other for other, role in roles.items() if role == VOTER]
        if len(voters) == 2 and address in voters and any(lists.get(one, roles).get(one) != VOTER for one in voters):
            raise Deadlock(list(roles))
    raise ClusterLost(f"for {_BACK:g} s, no leader has committed anything; the nodes list {lists}")


def move_leadership(cluster: Sandbox) -> None:
    """To any other voter: the leader forgets what it was ordered and has not begun."""
    if leader := Seen(cluster).leader:
        # It fails if the leadership has moved, or if nobody else can take it.
        with suppress(Failure, OSError), Client(cluster, leader, timeout=2.0) as client:
            client.ask(TRANSFER, 0)


def rows(cluster: Sandbox, sql: str) -> list[Row]:
    """What a query finds on the leader."""
    while True:
        with suppress(Failure, OSError), Client(cluster, settled(cluster).leader, DATABASE) as client:
            return client.query(sql)
