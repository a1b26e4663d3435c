"""Reach a cluster through the members that were seen last time, if none of the named servers answers.

Suppose that a script always runs with `-s 10.0.0.1:9001`, and that node is down, while the other two voters work. An
earlier run has stored the members (cluster_cache.py). So if the named servers give no answer within a second, link.py
searches among those members. Their leader is accepted only if it still lists the named server, because the user may
otherwise mean a new cluster at that address.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence

from ...errors import NoLeader, Refused
from ...system import clock
from ...wire.messages import ServerInfo
from ...wording import plural
from ..node.connection import Connection
from ..transport.dial import is_same_endpoint
from .cluster_identity import keys
from .known_cluster import Census, KnownCluster
from .leader import Search
from .network import Network

_log = logging.getLogger(__name__)

_SILENCE_SECONDS = 1.0  # how long to wait for the named servers. A machine that is off gives no answer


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


def search_with_others(
    search: Callable[[KnownCluster], Search],
    cluster: KnownCluster,
    network: Network,
    wait: float,
    tell: Callable[[str], object],
) -> Connection | None:
    """Look for the leader through the named servers, and through the remembered members if none of them answers.

    `tell` gets a notice if the remembered members were needed. Returns None if the caller should go on with an ordinary
    search: no members are remembered, or a named server answers or may still answer. Raises NoLeader if all named
    servers have failed, or if remembered members answer, but have no leader.

    The `verdicts` of a search have the last answer or error of each node, and none for a node that is still silent.
    """
    remembered = remembered_cluster(network, cluster)
    if remembered is None:
        return None
    servers = cluster.servers
    named = search(cluster)
    begun = clock.monotonic()
    brief = min(max(wait, 0.0), _SILENCE_SECONDS)
    try:
        return named.run(brief, at_most=_SILENCE_SECONDS)
    except NoLeader as error:
        if any(verdict.answered for verdict in named.verdicts):
            return None  # they are there, and the cluster only lacks a leader
        failure = error
    _log.info("none of the given servers answers, so the members that were seen last time are asked")
    wider = search(remembered)
    try:
        connection = wider.run(max(wait - clock.monotonic() + begun, brief))
        if still_belong(servers, remembered.members, wider.members):
            verb = plural(len(servers), "does", "do")
            tell(
                f"{', '.join(servers)} {verb} not answer, so dqshell has reached the cluster through the members "
                "seen last time"
            )
            return connection
        connection.close()
    except NoLeader:
        if wider.census.answering:
            raise
    except Refused:
        pass  # their addresses belong to another cluster by now
    if len(named.verdicts) == len(servers):  # all have failed, so waiting longer for them makes no sense
        raise failure
    return None
