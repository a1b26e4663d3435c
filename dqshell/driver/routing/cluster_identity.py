"""Tell whether two lists of members describe the same cluster. The protocol has no id for a cluster."""

from __future__ import annotations

from collections.abc import Sequence

from ...wire.messages import ServerInfo


def shared(before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> set[tuple[int, str]]:
    """The members that are in both lists, with the same id and address."""
    return {(member.id, member.address) for member in before} & {(member.id, member.address) for member in now}


def is_same(servers: Sequence[str], before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> bool:
    """Whether half of the members are still there, among them the named servers."""
    kept = shared(before, now)
    named = {(member.id, member.address) for member in before if member.address in servers}
    return 2 * len(kept) >= len(before) and named <= kept


def another_cluster(before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> str:
    """A message that the leader's members show another cluster."""
    then, since = _list_members(before), _list_members(now)
    return f"the leader that answers now belongs to ANOTHER cluster: the members were {then}, and are {since}"


def _list_members(members: Sequence[ServerInfo]) -> str:
    return ", ".join(f"{member.id:x} at {member.address}" for member in members)
