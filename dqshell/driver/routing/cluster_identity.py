"""Tell whether two lists of members describe the same cluster. This is the only rule for that.

The protocol has no id for a cluster, and a node tells its own id only while it leads. So a cluster is known by its
members, each with its id and its address. Neither is enough alone: addresses go to other machines, the first node of
every cluster has the same id, and LXD and many operators count their nodes from 1.

The driver and the cluster commands ask this whenever a node answers, so that they do not take another cluster for the
one that the user means. If the known members are A, B and C, and a node lists:

    A, B, C, D    it is the same cluster, because no member is missing
    A, B, D       it is the same cluster, because at least half remain
    B             it is not, but it descends from that cluster, as after a recovery
    A             if A is the first node, nothing tells it from a new cluster at that address

So a rebuilt cluster passes for the old one if the old one had a single node, or if the new one has the same ids at half
of the old addresses. It can also pass if it has the first node's address, the user has named that address, and the
other named servers have no quorum.
"""

from collections.abc import Collection, Iterable
from typing import Protocol

type MemberKey = tuple[int, str]

GO_FIRST_ID = 0x2DC171858C3155BE
FIRST_IDS = (1, GO_FIRST_ID)  # in libdqlite, and in go-dqlite
MIN_GENERATED_ID = 1 << 32  # a generated id has 64 random bits, so a smaller one was chosen by hand


class Identified(Protocol):
    """A member, as a node lists it or as a plan has it."""

    @property
    def id(self) -> int: ...

    @property
    def address(self) -> str: ...


def keys(members: Iterable[Identified]) -> set[MemberKey]:
    """What identifies each member: its id and its address."""
    return {(member.id, member.address) for member in members}


def same_cluster(known: Iterable[Identified], listed: Iterable[Identified]) -> bool:
    """Whether `listed` are the members of the cluster that had the `known` ones.

    They are if no member is missing. Otherwise at least half must remain. If that is only one member, it may be a
    coincidence, so the list must also descend from the known one (see `descends_from`).
    """
    before, now = keys(known), keys(listed)
    remaining = before & now
    if remaining == before:
        return bool(before)
    return 2 * len(remaining) >= len(before) and (len(remaining) > 1 or _descends_from(before, now))


def descends_from(known: Iterable[Identified], listed: Iterable[Identified]) -> bool:
    """Whether `listed` members have belonged to the `known` cluster, however few they are.

    That is so in two cases:

    - Both lists share a member with a generated, random id.
    - All listed members are known ones, and at least one of them is not a first node.

    This can hold where `same_cluster` does not: after most members were replaced, or for a recovered part of the
    cluster. The members that are no longer listed may then still be running.
    """
    return _descends_from(keys(known), keys(listed))


def _descends_from(before: set[MemberKey], now: set[MemberKey]) -> bool:
    has_only_shrunk = now <= before and not all(map(_is_first_node, now))
    return has_only_shrunk or any(map(_is_generated, before & now))


def share_generated_id(known: Iterable[Identified], listed: Iterable[Identified]) -> bool:
    """Whether both have a member with the same random id, at whatever address. That is no coincidence."""
    ids = {member.id for member in listed}
    return any(id in ids for id, _ in filter(_is_generated, keys(known)))


def means_another_node(members: Collection[Identified], address: str, listed: Collection[Identified]) -> bool:
    """Whether `members` mean another node at `address` than the one that answers there.

    `listed` is the list of members of the node that answers. It is another node if both lists have that address, but
    with different ids, and have no other address in common.
    """
    common_addresses = {member.address for member in members} & {member.address for member in listed}
    return common_addresses == {address} and keys(members).isdisjoint(keys(listed))


def distinctive(members: Collection[MemberKey]) -> bool:
    """Whether this list identifies its cluster. A lone first node does not: any new cluster there has the same list."""
    return len(members) > 1 or not all(map(_is_first_node, members))


def _is_first_node(member: MemberKey) -> bool:
    """Whether the member has one of the ids that the founder of a cluster gets."""
    id, _ = member
    return id in FIRST_IDS


def _is_generated(member: MemberKey) -> bool:
    id, _ = member
    return id >= MIN_GENERATED_ID and id not in FIRST_IDS


def another_cluster(node: str, before: Iterable[Identified], now: Iterable[Identified]) -> str:
    """A message that the members which this node lists show another cluster."""
    return f"{node} belongs to ANOTHER cluster: the members were {_list_members(before)}, and are {_list_members(now)}"


def going_on_with(node: str, before: Collection[Identified], now: Collection[Identified]) -> str:
    """The notice of a session or a watch that follows this node, although it lists other members."""
    if not keys(now) <= keys(before):
        return another_cluster(node, before, now)
    members = f"the members were {_list_members(before)}, and are {_list_members(now)}"
    return f"going on with {node}, whose cluster has shrunk, was recovered, or is ANOTHER cluster: {members}"


def about_stranger(members: Iterable[Identified], has_leader: bool) -> str:
    """What to say of a node that lists these members in place of ours. Without a leader, it may only be out of date."""
    if has_leader:
        return f"belongs to another cluster, with the members {_list_members(members)}"
    return f"lists other members than this cluster has: {_list_members(members)}"


def _list_members(members: Iterable[Identified]) -> str:
    return ", ".join(f"{member.id:x} at {member.address}" for member in members)
