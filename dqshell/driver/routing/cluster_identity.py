"""Tell whether two lists of members describe the same cluster. This is the only rule for that.

The protocol has no id for a cluster, and a node tells its own id only while it leads. So a cluster is known by its
members, each with its id and its address. Neither is enough alone: addresses go to other machines, the first node of
every cluster has the same id, and LXD and many operators count their nodes from 1.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ...wire.messages import ServerInfo

MemberKey = tuple[int, str]

_FIRST_ID_OF_GO_DQLITE = 0x2DC171858C3155BE
_MIN_GENERATED_ID = 1 << 32  # a generated id has 64 random bits, so a smaller one was chosen by hand


def keys(members: Iterable[ServerInfo]) -> set[MemberKey]:
    """What identifies each member: its id and its address."""
    return {(member.id, member.address) for member in members}


def same_cluster(known: Iterable[ServerInfo], listed: Iterable[ServerInfo]) -> bool:
    """Whether `listed` are the members of the cluster that had the `known` ones.

    They are if no member is missing. Otherwise, at least half must remain, and be `distinctive`.
    """
    before = keys(known)
    remaining = before & keys(listed)
    if remaining == before:
        return bool(before)
    return 2 * len(remaining) >= len(before) and distinctive(remaining)


def distinctive(members: Collection[MemberKey]) -> bool:
    """Whether these members tell their cluster from a new one, whose first node has one of their addresses."""
    return len(members) > 1 or any(map(_is_generated, members))


def descends_from(known: Iterable[ServerInfo], listed: Iterable[ServerInfo]) -> bool:
    """Whether a `listed` member has certainly belonged to the `known` cluster.

    If it is not the same cluster, most members were replaced, or it is a recovered part. The rest may still be running.
    """
    return any(map(_is_generated, keys(known) & keys(listed)))


def _is_generated(member: MemberKey) -> bool:
    id, _ = member
    return id >= _MIN_GENERATED_ID and id != _FIRST_ID_OF_GO_DQLITE


def another_cluster(node: str, before: Iterable[ServerInfo], now: Iterable[ServerInfo]) -> str:
    """A message that the members which this node lists show another cluster."""
    return f"{node} belongs to ANOTHER cluster: the members were {_list_members(before)}, and are {_list_members(now)}"


def about_stranger(members: Iterable[ServerInfo], has_leader: bool) -> str:
    """What to say of a node that lists these members in place of ours. Without a leader, it may only be out of date."""
    if has_leader:
        return f"belongs to another cluster, with the members {_list_members(members)}"
    return f"lists other members than this cluster has: {_list_members(members)}"


def _list_members(members: Iterable[ServerInfo]) -> str:
    return ", ".join(f"{member.id:x} at {member.address}" for member in members)
