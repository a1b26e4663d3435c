"""Find contradictions between the nodes of a cluster, about the leader and about the members."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ...driver import SPARE, VOTER, ServerInfo, role_name
from ...driver.routing.cluster_identity import keys
from ...system.shell_command import remote_command, shell_command
from .node import Node, View, leads_its_own


class Remark(NamedTuple):
    """A sentence about the cluster. `subject`: the address of the node that it is about, or ""."""

    text: str
    subject: str = ""


def about(node: Node, predicate: str) -> Remark:
    """The sentence that begins with the node's address, and goes on with `predicate`."""
    return Remark(f"{node.address} {predicate}", node.address)


def leaders(view: View) -> list[Node]:
    """The nodes that lead, each confirmed by a majority of the voters that it lists itself.

    If there are several, each leads its own cluster: a node names only one leader, and any two majorities of one
    cluster have a node in common. So a deposed leader that does not know it yet is not included.
    """
    return [node for node in view.nodes if leads_its_own(node, view.nodes)]


def several_clusters(view: View) -> str:
    """A sentence saying that the nodes belong to several clusters; "" unless a second one has a leader."""
    leading = leaders(view)
    if len(leading) < 2:
        return ""
    return f"{' and '.join(node.address for node in leading)} each lead a separate cluster"


def disagreements(view: View) -> list[str]:
    """The `contradictions` as plain sentences."""
    return [remark.text for remark in contradictions(view)]


def contradictions(view: View) -> Iterator[Remark]:
    """Contradictions between the nodes that answer. A change in progress may cause some for less than a second."""
    claims = [node.address for node in view.nodes if node.claims_to_lead]
    if len(claims) > 1:
        yield Remark(several_clusters(view) or f"{' and '.join(claims)} claim to lead", claims[0])
    for node in view.nodes:
        if node.listed_as:
            yield about(node, _has_a_new_address(node, node.listed_as))
    for node in view.nodes:
        if not node.is_online or node.role == SPARE or node.awaits_data:
            continue  # leaders do not update spares, so their lists may be old
        names_another = view.leader is not None and node.named_leader != view.leader.address
        if node.role == VOTER and names_another and not node.claims_to_lead:  # only voters know the leader
            yield about(node, node.said)
        if view.authority is not None and node is not view.authority:
            difference = _why_it_is_no_member(node, view.authority, view) or _has_other_members(node, view.authority)
            if difference:
                yield about(node, difference)


def outdated(members: Sequence[ServerInfo], listed: Mapping[int, str]) -> list[str]:
    """Differences between `listed`, the addresses by id in a cluster.yaml, and the members, as sentences."""
    if not members:
        return []
    addresses = {member.id: member.address for member in members}
    ids = {member.address: member.id for member in members}
    found = []
    for id, address in listed.items():
        if id in addresses:
            if addresses[id] != address:
                found.append(f"cluster.yaml says that node {id:x} is at {address}, the cluster {addresses[id]}")
        elif address in ids:
            found.append(f"cluster.yaml says that {address} has the id {id:x}, the cluster {ids[address]:x}")
        else:
            found.append(f"cluster.yaml lists node {id:x} at {address}, which is not a member of the cluster")
    return found


# The functions below return the part of a sentence after the node's address, or "" if there is nothing to say.


def _has_a_new_address(node: Node, old: str) -> str:
    # No request changes an address. But if other nodes exist, the node can be removed and added.
    text = f"is listed under its old address {old}"
    if len(node.members) == 1:
        recover = remote_command("dqshell", "recover", "DIR", "--keep", old, "--move", f"{old}={node.address}")
        return f"{text}. Stop it, run `{recover}` on its machine, and start it again"
    remove = shell_command("dqshell", "remove", old)
    add = shell_command("dqshell", "add", node.address, "--id", hex(node.id or 0))
    return f"{text}. Run `{remove}`, then `{add}`"


def _why_it_is_no_member(node: Node, authority: Node, view: View) -> str:
    if node.role is not None:
        return ""
    if not node.members:
        return "belongs to no cluster"
    # Without a leader, it may be a removed node whose list is very old.
    has_no_common_member = keys(node.members).isdisjoint(keys(authority.members))
    if has_no_common_member or (node.is_stranger and node.named_leader):
        others = ", ".join(member.address for member in node.members)
        return f"belongs to another cluster: {others}"
    if not any(member.address == node.address for member in node.members):
        return _is_not_listed(node, view)
    if view.application is None or not view.application.takes_in_again:
        return "thinks it is a member, but was removed: stop it, and delete its data"
    remove = view.application.how_to_remove(view.names().get(node.address, ""), node.address, is_lost=False)
    return f"was removed, but {view.application.title} will add it again. To remove it permanently, {remove}"


def _is_not_listed(node: Node, view: View) -> str:
    # If the node was started with a new address, the member at its old address does not answer.
    answers = {other.id: other.is_online for other in view.nodes if other.role is not None}
    missing = [member for member in node.members if not answers.get(member.id)]
    if not missing:
        return ""
    text = "has data of this cluster, but is not listed"
    if len(missing) > 1:
        return text
    [old] = missing
    steps = f"`{shell_command('dqshell', 'add', node.address, '--id', str(old.id))}`"
    if old.id in answers:
        steps = f"`{shell_command('dqshell', 'remove', old.address)}`, then {steps}"
    return f"{text}. If it is {old.address} with a new address, run {steps}"


def _has_other_members(node: Node, authority: Node) -> str:
    own = {member.address: f"a {role_name(member.role)}" for member in node.members}
    listed = {member.address: f"a {role_name(member.role)}" for member in authority.members}
    differing = [
        f"{address} as {own.get(address, 'no member')} instead of {listed.get(address, 'no member')}"
        for address in {**listed, **own}
        if own.get(address) != listed.get(address)
    ]
    if not differing:
        return ""
    return f"has another list of members: {', '.join(differing)}"
