"""Tell whether two lists of members describe the same cluster. The protocol has no id for a cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ...wire.messages import ServerInfo


def keys(members: Iterable[ServerInfo]) -> set[tuple[int, str]]:
    """What identifies each member: its id and its address."""
    return {(member.id, member.address) for member in members}


def shared(before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> set[tuple[int, str]]:
    """The members that are in both lists."""
    return keys(before) & keys(now)


def half_remain(before: Collection[tuple[int, str]], now: set[tuple[int, str]]) -> bool:
    """Whether at least half of the members, given by their `keys`, are still there. If not, it is another cluster."""
    return 2 * len(now.intersection(before)) >= len(before)


def is_same(servers: Sequence[str], before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> bool:
    """Whether half of the members are still there, among them the named servers."""
    named = keys(member for member in before if member.address in servers)
    return half_remain(keys(before), keys(now)) and named <= keys(now)


def another_cluster(before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> str:
    """A message that the leader's members show another cluster."""
    then, since = _list_members(before), _list_members(now)
    return f"the leader that answers now belongs to ANOTHER cluster: the members were {then}, and are {since}"


def _list_members(members: Sequence[ServerInfo]) -> str:
    return ", ".join(f"{member.id:x} at {member.address}" for member in members)
