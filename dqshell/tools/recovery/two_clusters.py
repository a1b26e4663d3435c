"""Check whether the files of this machine's node belong to the cluster that answers.

If they do not, its vote can bring a second cluster to life, and a leader of either can overwrite the other's data. This
happens after a recovery, if the members that it left out come back:

    the files of this node, node1     after its recovery, node1 is the only voter
    the leader that answers, node2    node1, node2 and node3 are the members

Here causes.py tells the user of `health` to keep node1 stopped. If no leader is confirmed, the lists of members of all
nodes that answer are compared with the one in the files.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...applications.services import Service
from ...cluster.status.agreement import leaders
from ...cluster.status.node import Node, View
from ...data_directory.directory import read_directory
from ...driver import VOTER, ServerInfo
from ...driver.routing.advice.conflicts import conflict, conflicts_in
from ...driver.routing.advice.finding import Fact, Finding
from ...driver.routing.cluster_identity import keys
from .inspect import Inspection
from .packed import is_packed
from .recover_directory import copies_before

Ask = Callable[[Sequence[str]], Sequence[Node]]
"""Asks the nodes at these addresses."""


def two_clusters(inspection: Inspection, service: Service, view: View, ask: Ask | None) -> list[Finding]:
    """Return a finding if there are two clusters, or may be. `ask` reaches members that only the node's files name.

    If `view` has no confirmed leader, those members are asked, too, and may reveal a leader. Such a leader either lists
    this node, or has removed it, or has no member in common with it and is ignored. `keys` gives the set of the
    members' ids and addresses.
    """
    own = inspection.member
    if own is None or any(diagnosis.is_loss for diagnosis in inspection.damage):
        return []  # a damaged log may end with an old list of members
    members = [ServerInfo(member.id, member.address, member.role) for member in inspection.directory.members]
    if view.leader is not None and view.leader_is_confirmed:
        return _beside_a_leader(own.address, members, view.leader, service)
    unasked = sorted(_named_in_files(inspection) - {node.address for node in view.nodes})
    nodes = [*view.nodes, *(ask(unasked) if ask and unasked else ())]
    for leader in leaders(View(nodes)):
        if keys([own]) <= keys(leader.members):
            return _beside_a_leader(own.address, members, leader, service)
        if not keys(members).isdisjoint(keys(leader.members)):
            text = f"{own.address} is not a member any more of the cluster that {leader.address} leads"
            step = (
                "Do not start any former member with its old data. Move the old data aside, and let the node join as a "
                "new member."
            )
            return [Finding(text, step, fact=Fact.CONFLICT)]
    return conflicts_in({node.address: node.members for node in nodes} | {own.address: members})


def _named_in_files(inspection: Inspection) -> set[str]:
    """The addresses of the members. The data that `recover` has kept beside the directory names the former ones."""
    members = list(inspection.directory.members)
    kept = copies_before(inspection.place.path)
    if kept and not is_packed(kept[0]):
        members += read_directory(kept[0]).members
    return {member.address for member in members}


def _beside_a_leader(address: str, members: Sequence[ServerInfo], leader: Node, service: Service) -> list[Finding]:
    """Return a finding if the node at `address`, whose files list these `members`, is not in the leader's cluster.

    That takes three things: the node is a voter by its own files, the leader still lists the node, and the leader lists
    none of the other voters in those files.
    """
    voters = [member for member in members if member.role == VOTER]
    others = [voter for voter in voters if voter.address != address]
    is_listed = leader.address != address and any(member.address == address for member in leader.members)
    if not is_listed or others == voters or not keys(others).isdisjoint(keys(leader.members)):
        return []
    there_are = "there may be" if others else "there are"  # nobody can replace the only voter without its knowledge
    how_to_stop = f", with `{service.stop}`" if service.stop else ""
    text = (
        f"{there_are} two clusters: the node of this machine, {address}, has the files of a cluster of its own, but "
        f"{leader.address} leads another cluster that still lists this node"
    )
    first = (
        f"That leader could overwrite this node's data, so keep this node stopped{how_to_stop}. {service.stop_effect}"
    )
    return [conflict(text, first.rstrip())]
