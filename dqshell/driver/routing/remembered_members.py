"""Reach a cluster through the members that were seen last time, if none of the named servers answers.

Suppose that a script always runs with `-s 10.0.0.1:9001`, and that node is down, while the other two voters work. An
earlier run has stored the members (cluster_cache.py). So if the named servers give no answer within a second, leader.py
searches among those members. Their leader is accepted only if it still lists the named server, because the user may
otherwise mean a new cluster at that address.
"""

from collections.abc import Sequence

from ...wire.messages import ServerInfo
from ..transport.dial import is_same_endpoint
from .cluster_identity import keys
from .known_cluster import Census, KnownCluster
from .network import Network


def remember(
    network: Network, servers: Sequence[str], leader: str, members: Sequence[ServerInfo], census: Census | None = None
) -> None:
    """Store the leader's list of members, so that a later run with the same `servers` finds it.

    If none of these servers is a member, the list is stored under the leader's address instead. That is because a
    removed node still points to its former cluster while it runs, but its address may soon belong to another cluster. A
    server also counts as a member if the search has seen it follow this leader, which the `census` records.
    """
    if network.remembered is None:
        return
    followers = census.followers(members) if census else []
    is_member = any(server in followers for server in servers) or bool(_members_at(servers, members))
    network.remembered.note(servers if is_member else [leader], members)


def remembered_cluster(network: Network, cluster: KnownCluster) -> KnownCluster | None:
    """The cluster to which the named servers belonged last.

    Returns None if no other members are remembered, or if this run has learned the present members already.
    """
    if network.remembered is None or cluster.members:
        return None
    others = network.remembered.others(cluster.servers)
    return KnownCluster((), others, same_cluster_only=True) if others else None


def still_belong(servers: Sequence[str], before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> bool:
    """Whether the named servers, which were among the members `before`, are still among the members `now`.

    If no member had the address of a named server, as with a tunnel, we cannot tell which member was meant. Then all
    members from `before` must still be there.
    """
    return keys(_members_at(servers, before) or before) <= keys(now)


def _members_at(servers: Sequence[str], members: Sequence[ServerInfo]) -> list[ServerInfo]:
    """The members that have these addresses, or else those to which these names resolve."""
    named = [member for member in members if member.address in servers]
    return named or [member for member in members if any(is_same_endpoint(member.address, one) for one in servers)]
