"""Decide whether a stopped node with sound files may simply be started. Its files must belong to the present cluster.

Otherwise its vote can bring a second cluster to life, or that cluster's leader overwrites its data.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ..cluster.status.node import Node, View
from ..data_directory.description import NOTHING
from ..data_directory.directory import read_directory
from ..driver import VOTER
from ..driver.routing.absent import run_health_on
from ..driver.routing.cluster_identity import keys
from ..system.shell_command import shell_command
from ..wording import listed, plural
from .inspect import Inspection
from .packed import is_packed
from .recover_directory import copies_before
from .two_clusters import is_only_voter

Ask = Callable[[Sequence[str]], Sequence[Node]]
"""Asks the nodes at these addresses."""


def doubt_about_start(inspection: Inspection, view: View, ask: Ask) -> str:
    """Why the node must not be started yet, and what to do, to follow "is stopped, "; "" if nothing speaks against."""
    if inspection.directory.last == NOTHING:
        return _about_an_empty_log(inspection, view)
    if view.leader_is_confirmed:
        return _about_other_voters(inspection, view)
    if is_only_voter(inspection):
        return _about_an_old_majority(inspection, view) or _about_former_members(inspection, view, ask)
    return _about_a_leader_without_it(inspection, view, ask)


def beside_other_voters(inspection: Inspection, start_command: str) -> str:
    """What to do with the only voter by its files, if nodes without a leader list others; to follow "is stopped, ".

    Nothing that we can see from here tells which side is newer.
    """
    start = f"start this node with `{start_command}`" if start_command else "start this node"
    if copies_before(inspection.place.path):
        cause = "This node was recovered, so there may be two clusters."
        otherwise = (
            f"To go on with this node's data instead, stop the others, move their data directories away, and {start}."
        )
    else:
        cause = (
            "Their list may only be out of date. But after a recovery, a new setup or a return to an old copy, there "
            "may be two clusters."
        )
        otherwise = f"If they get no leader, and this node has the data that you want to keep, {start}."
    return (
        "and is the only voter by its files, so it would lead alone. The nodes that answer list other voters, so "
        f"ignore the advice above. {cause} Starting this node could then destroy the writes of either, and which is "
        "newer was not checked. So keep it stopped, and copy its data directory. Then start the other voters, and run "
        f"this check here again. {otherwise}"
    )


def _about_an_empty_log(inspection: Inspection, view: View) -> str:
    metadata = inspection.directory.metadata
    has_voted = bool(metadata and metadata.term)
    if not has_voted or view.leader_is_confirmed or len(view.voters) < 2:  # a leader sends it the data
        return ""
    return (
        "and its log is empty, although it has taken part in elections. Do not start it yet: its vote could elect a "
        "node that lacks committed writes. When the others have a leader, run this check here again."
    )


def _about_other_voters(inspection: Inspection, view: View) -> str:
    """The cluster that has a leader may have none of the other voters that the files of a voter list."""
    voters = [member for member in inspection.directory.members if member.role == VOTER]
    others = [member for member in voters if member != inspection.member]
    if inspection.member not in voters or not others or not keys(others).isdisjoint(keys(view.members())):
        return ""
    return (
        "and its files list voters that this cluster does not have, so there may be two clusters. Before you start "
        f"it, {run_health_on([member.address for member in others])}."
    )


def _about_an_old_majority(inspection: Inspection, view: View) -> str:
    """The former members of a recovered node may be about to elect a leader."""
    assert inspection.member is not None
    down = [inspection.member.address, *view.absent(view.voters).down]
    running = [node.address for node in view.voters if node.address not in down and _may_vote(node)]
    if not running or len(running) < view.quorum:
        return ""
    return (
        f"and is the only voter by its files. But {listed(running)} may elect a leader of their own, so there may be "
        "two clusters. Keep this node stopped, because that leader would crash it or overwrite its data. When they "
        "have a leader, or are stopped, run this check here again."
    )


def _may_vote(node: Node) -> bool:
    """A node votes only if its own list has it as a voter. If it has not told its list, we must assume so."""
    return not node.members or any(member.id == node.id and member.role == VOTER for member in node.members)


def _about_former_members(inspection: Inspection, view: View, ask: Ask) -> str:
    """After a recovery, the servers may name only this node. The data that was kept beside it names the others."""
    own, kept = inspection.member, copies_before(inspection.place.path)
    if own is None or not kept or is_packed(kept[0]):
        return ""
    known = {*(member.address for member in inspection.directory.members), *(node.address for node in view.nodes)}
    unasked = [member.address for member in read_directory(kept[0]).members if member.address not in known]
    running = [node.address for node in (ask(unasked) if unasked else ()) if keys([own]) <= keys(node.members)]
    if not running:
        return ""
    health = shell_command("dqshell", "health", "-s", ",".join(running), "--directory", inspection.place.shown)
    return (
        f"and is the only voter by its files. But {listed(running)}, which the recovery has left out, "
        f"{plural(len(running), 'is running, and lists', 'are running, and list')} this node as a member. So there may "
        f"be two clusters. Keep this node stopped, and run `{health}` here."
    )


def _about_a_leader_without_it(inspection: Inspection, view: View, ask: Ask) -> str:
    """One of the members in its files may have been recovered, or have removed it, although the servers omit that."""
    own = inspection.member
    if own is None:
        return ""
    members = [member for member in inspection.directory.members if member != own]
    asked = {node.address for node in view.nodes}
    unasked = [member.address for member in members if member.address not in asked]
    for node in [*view.nodes, *(ask(unasked) if unasked else ())]:
        its_members = keys(node.members)
        if node.claims_to_lead and its_members & keys(members) and not its_members & keys([own]):
            return (
                f"and is not a member any more: {node.address} leads a cluster without it, as after a recovery. Ignore "
                "the advice above. Do not start it with this data, because it could form a second cluster with other "
                "former members. Let it join as a new one."
            )
    return ""
