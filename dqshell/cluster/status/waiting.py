"""Wait for a confirmed leader before a change, or for a node to be back after its restart.

A leader that is cut off still claims to lead for some seconds, and its list of members may be old. So a change is
planned only once the leader is "confirmed": a majority of the voters names it. With three voters:

    two name the same leader            the View, which holds the answers of all nodes, is returned
    two answer, but name no leader      an election may be in progress, so wait for up to --wait
    only one answers                    no election can succeed, so fail without waiting for one

`wait_until_followed` is for `undrain` and the rolling restart. It also notices a node that is back without its data.
"""

from collections.abc import Iterable

from ...driver import SPARE, VOTER, Listener, ServerInfo
from ...errors import Refused, TimedOut
from ...shell_command import shell_command
from ...system.deadline import Deadline
from .agreement import leaders, several_clusters
from .cluster_probe import all_heard, probe
from .cluster_view import Node, View
from .lookup import missing_majority
from .poller import ClusterPoller
from .stall import StallWarning, probe_for_cure
from .target import Target

_REFILL_WAIT_SECONDS = 5.0  # seconds in which a leader may fill an empty node that has kept its id


def wait_for_confirmed_leader(target: Target, listener: Listener, patient: bool = False) -> View:
    """The cluster, with a leader that a majority of the voters names. Waits for an election that may be in progress.

    Raises NoLeader. If no majority answers, it does so at once, unless it is `patient` and waits for the voters to come
    back. Raises Refused if the addresses belong to several clusters.

    `settled` probes again for a moment while a voter does not name the leader. `out_of_reach` returns an error if the
    voters name a leader that does not answer us.
    """
    poller = ClusterPoller(target, listener, wait=target.wait)
    # A separate poller, so that even with --wait 0 the last voter gets a moment to hear of our own transfer.
    view = ClusterPoller(target, listener).probe_settled()
    if missing_majority(view):
        view = probe(target, listener, until=all_heard)  # now give slow nodes their full time
    if patient:
        view = poller.until(poller.probe_settled, missing_majority, view)
    # A leader that has just failed seems to be out of reach, too, until an election.
    view = poller.until(poller.probe_settled, _about_unreached_leader, view)
    if error := view.out_of_reach():
        raise error
    if missing_majority(view):
        if not view.voters:
            raise view.no_leader(view.no_members)
        lead = "Nothing can be changed without a majority of the voters"
        # If there may be two clusters, no node must be started. So the headline does not ask for one to come back.
        headline = f"{view.votes.counts}: NO QUORUM" if view.outage().conflicts() else str(view.votes)
        raise view.no_leader(headline, lead)
    if not view.leader_is_confirmed:
        view = poller.probe_with_leader()
    _check_that_one_is_meant(view, target)
    return view


def _about_unreached_leader(view: View) -> str:
    error = view.out_of_reach()
    return f"waiting for a leader with a majority: {error.message}" if error else ""


def _check_that_one_is_meant(view: View, target: Target) -> None:
    """Raise Refused if the user has named nodes of two clusters.

    The view may have a second leader, such as a node that was recovered alone. That is a reason to refuse only if a
    node that the user has named follows that leader, or is that leader.

    A named node is ignored if it lists another cluster (`is_stranger`) and has taken over the address of a member
    (`is_replaced`), because the user may have meant that member.
    """
    named = [node for node in view.nodes if node.address in target.cluster.servers]
    meant = {node.named_leader for node in named if not (node.is_stranger and node.is_replaced)}
    leading = leaders(view)
    if any(node.address in meant and not node.is_leader for node in leading):
        choices = " or ".join(f"`{shell_command('-s', node.address)}`" for node in leading)
        raise Refused(
            f"not done: {several_clusters(view)}, and you have named nodes of both",
            advice=f"Name nodes of only one cluster: {choices}.",
        )


def wait_until_followed(address: str, target: Target, listener: Listener, had_data: bool = False) -> None:
    """Wait until the node at `address` answers, follows the leader that a majority has, and lists the same members.

    Raises TimedOut, NoLeader, Refused (it is no longer a member; or it `had_data`, and has come back without).

    A node "looks wiped" if it `had_data`, and now has no list of members, or is not the member that is listed at its
    address. It is refused only after _REFILL_WAIT_SECONDS, because the leader may still send it the data.

    A node that is down gets `target.wait` seconds. One that answers gets `target.patience`, which is long enough for a
    healthy cluster even if --wait is short. A long wait names the cure for a stall as soon as that is due.
    """
    target.awaited.add(address)
    poller = ClusterPoller(target, listener)
    refill = Deadline(_REFILL_WAIT_SECONDS)  # begins anew at each probe in which the node does not look wiped
    stall = StallWarning(target, listener)
    while True:
        view = poller.probe_with_leader()
        node = next((found for found in view.nodes if found.address == address), None)
        if node is None or node.role is None:
            raise Refused(f"{address} is no longer a member of this cluster")
        problem = _why_not_back(node, view)
        is_wiped = had_data and (node.is_replaced or (node.is_online and not node.members))
        if not is_wiped:
            refill = Deadline(_REFILL_WAIT_SECONDS)
            if not problem:
                return
        elif refill.has_passed or poller.has_passed:
            raise must_be_replaced(address, view)
        problem = problem or "it has no data"
        waited = poller.elapsed
        limit = target.patience if node.is_online else target.wait
        if not poller.keep_waiting(f"waiting until {address} is back: {problem}") or waited >= limit:
            advice = "To wait longer for the node, use --wait. To wait longer for each of its answers, use --timeout."
            if node.refuses_connections:
                advice = "Start the node, unless it is starting already. To wait longer for it, use --wait."
            elif node.is_online:
                advice = probe_for_cure(address, target, listener, advice)
            raise TimedOut(f"after {limit:g} s {address} is not back: {problem}", advice=advice)
        stall.warn_if_due(node, problem)


def must_be_replaced(address: str, view: View) -> Refused:
    """The refusal to treat the node at this address as the member that the cluster lists there."""
    remove = shell_command("dqshell", "remove", address)
    if view.application is not None:
        name = view.names().get(address, "")
        remove = view.application.remove_command(name, address, is_lost=True) or remove
    return Refused(
        f"{address} has come back without its data, so it is no longer the same member",
        advice="Check whether the node's disk is mounted. If it is not, mount it, and restart the node. If the data is "
        f"really lost, run `{remove}` on another member, and then add the node as a new member.",
    )


def _why_not_back(node: Node, view: View) -> str:
    """Why a node does not take part yet; "" if it does. Only voters learn who leads, and spares learn nothing."""
    leader = view.leader
    assert leader is not None
    if node.error is not None:
        return str(node.error)
    if node.role == VOTER and node.named_leader != leader.address:
        return "it does not follow the leader yet"
    if node.role != SPARE and roles_of(node.members) != roles_of(leader.members):
        return "it does not list the leader's members yet"
    return ""


def roles_of(members: Iterable[ServerInfo]) -> dict[int, int]:
    """The roles in a node's list of members, by id."""
    return {member.id: member.role for member in members}
