"""What happens to the network: between the nodes, and between the client and the nodes."""

from __future__ import annotations

from random import Random

from dqshell.config.sandbox import SandboxNode
from tests.aftermath.client import VOTER
from tests.partitions.sites import CLIENT, PORT, Site, host

from .bare import Seen

AMONG_NODES = (
    *(
        "deaf follower",
        "mute follower",
        "lagging follower",
        "follower deaf to the leader",
        "followers deaf to each other",
    ),
    *("deaf leader", "mute leader", "large packets to a follower"),
)
OF_THE_CLIENT = (
    *("dropped connections", "large requests", "large answers", "all answers", "slow client"),
    *("client cut from the leader", "client cut from a follower", "client cut from all"),
)


def cause(site: Site, kind: str, seen: Seen, random: Random) -> None:
    """Begin a fault, which lasts until the site heals. `seen`: the cluster before it."""
    leader = next(node for node in site.nodes if node.address == seen.leader)
    followers = [node for node in site.nodes if node is not leader and seen.roles.get(node.address) == VOTER]
    followers = followers or [node for node in site.nodes if node is not leader]
    random.shuffle(followers)
    if kind in AMONG_NODES:
        _among_nodes(site, kind, leader, followers)
    else:
        _of_the_client(site, kind, leader, followers[0])


def _among_nodes(site: Site, kind: str, leader: SandboxNode, followers: list[SandboxNode]) -> None:
    node = leader if kind.endswith("leader") and not kind.startswith("follower") else followers[0]
    if kind == "lagging follower":
        site.slow(node)
        site.fill("ballast", 600_000)
    elif kind == "follower deaf to the leader":
        site.deafen(node, leader)
    elif kind == "followers deaf to each other":
        site.deafen(node, followers[1] if followers[1:] else leader)
    elif kind == "large packets to a follower":
        for other in (leader, *followers[1:]):
            site.switch.drop_large(host(other), host(node))
    elif kind.startswith("deaf"):
        site.deafen(node)
    else:
        site.mute(node)


def _of_the_client(site: Site, kind: str, leader: SandboxNode, follower: SandboxNode) -> None:
    if kind == "dropped connections":
        site.drop_connections()
    elif kind == "large requests":
        site.drop_large_requests()
    elif kind == "large answers":
        site.drop_large_answers()
    elif kind == "all answers":
        site.switch.rule(f"ip saddr {host(leader)} ip daddr {CLIENT} tcp sport {PORT} drop")
    elif kind == "slow client":
        site.slow_client()
    else:
        site.cut_client(*{"leader": [leader], "follower": [follower], "all": []}[kind.rsplit(maxsplit=1)[-1]])
