"""The cluster as a bare client sees it: one connection to each node, and nothing of a session's cleverness."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from dqshell.driver import VOTER, Connection
from dqshell.errors import Error
from tests.cli.campaign import Seen
from tests.driver.workload import DATABASE

if TYPE_CHECKING:
    from dqshell.sandbox.local import Sandbox

_BACK = 90.0  # seconds in which a cluster is led again once all its nodes run
_BEHIND = 3.0  # seconds in which voters learn of a change


class ClusterLost(Exception):
    """Nobody leads, though the nodes run."""


class Deadlock(ClusterLost):
    """The second voter was never told that it is one (docs/guides/recovery.md). `members`: addresses."""

    def __init__(self, members: list[str]) -> None:
        super().__init__(f"one of two voters does not vote, among {members}")
        self.members = members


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
            try:
                with Connection.connect(seen.leader, 2.0) as connection:
                    connection.open(DATABASE)
                    connection.exec("UPDATE marker SET at = at + 1")
                    roles = {member.address: member.role for member in connection.cluster()}
                    if connection.leader().address == seen.leader and roles == seen.roles:
                        seen.was_moved = was_moved
                        return seen
            except Error:
                pass  # another writer, or another leader
        time.sleep(0.05)
    lists = Seen(cluster).lists
    for address, roles in lists.items():
        voters = [other for other, role in roles.items() if role == VOTER]
        if len(voters) == 2 and address in voters and any(lists.get(one, roles).get(one) != VOTER for one in voters):
            raise Deadlock(list(roles))
    raise ClusterLost(f"for {_BACK:g} s, no leader has committed anything; the nodes list {lists}")


def move_leadership(cluster: Sandbox) -> None:
    """To any other voter: the leader forgets what it was ordered and has not begun."""
    leader = Seen(cluster).leader
    try:
        if leader:
            with Connection.connect(leader, 2.0) as connection:
                connection.transfer(0)
    except Error:
        pass  # it has moved, or nobody else can take it


def rows(cluster: Sandbox, sql: str) -> list[tuple[object, ...]]:
    """What a query finds on the leader."""
    while True:
        leader = settled(cluster).leader
        try:
            with Connection.connect(leader, 10.0) as connection:
                connection.open(DATABASE)
                return connection.query(sql).fetchall()  # type: ignore[return-value]
        except Error:
            continue
