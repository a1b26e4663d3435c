"""Decide whether a machine may reboot unattended: the conditions of `drain --strict`.

A script on each machine runs `dqshell drain --strict --yes self && reboot`. A plain drain refuses only what would lose
the quorum, and warns of other risks. Nobody reads those warnings here, so each risk is a refusal, and only one
member may be away at a time: with five voters, one that is down is enough to refuse.

A single check cannot ensure that, because two machines may check at the same moment. So the others are checked again
once the node has its drain marker, a special weight that all machines can see. Of two machines, the later one then
finds the other drained or down.

LXD and Incus can "evacuate" a member, which moves its workloads away, and later "restore" it. A member that is in the
middle of that, or in an unknown state, also counts as away, although its node answers. dqshell does not see such states
in other applications.
"""

from collections.abc import Iterator

from ...errors import Refused
from ...shell_command import shell_command
from ...system import clock
from ...system.deadline import Deadline
from ...wording import listed
from ..membership.cluster_admin import ClusterAdmin, still_present
from ..readiness.application_return import APPLICATION_WAIT_SECONDS
from ..status import application_members
from ..status.quorum import Member
from .drain import about_shutting_down, perhaps_shutting_down

_POLL_SECONDS = 0.5


def check_the_others(admin: ClusterAdmin, node: Member) -> None:
    """Raise Refused unless all other members are in service, by the latest probe."""
    if objections := list(_objections(admin, node)):
        advice = f"Try again later. If this lasts, run `{shell_command('dqshell', 'health')}`."
        raise _refusal(node, "; ".join(objections), advice)


def check_once_marked(admin: ClusterAdmin, node: Member) -> None:
    """Raise Refused unless the latest probe shows this node with its drain marker, and all others in service.

    If the application has heartbeats of its own, as LXD does, the others are checked once more after the next one.
    """
    check_the_others(admin, node)
    # Even a node that is down needs the marker: it may be back before its machine goes down, and be counted on.
    if still_present(admin.known_members(), node.id, node.address).marker is None:
        cause = "" if node.answers else ", because the node does not answer"
        raise Refused(
            f"not done: dqshell could not mark {node.address} as drained{cause}. --strict requires the drain marker, "
            "which keeps other machines from rebooting at the same time",
            advice=f"{node.how_to_get_back} Or drain it without --strict.",
        )
    if not any(one.application_state and one.application_state.heartbeat for one in admin.view.nodes):
        return  # the application has no heartbeats to wait for
    _wait_for_heartbeats(admin, node)
    application_members.read_anew(admin.target)
    admin.probe_with_leader()
    check_the_others(admin, node)


def _wait_for_heartbeats(admin: ClusterAdmin, node: Member) -> None:
    """Wait until each other member has answered a new heartbeat. Raises Refused.

    Right after a quick reboot, the application may still count a member as online because of a heartbeat from before
    the reboot. A few seconds later, that heartbeat may be too old, and the member counts as offline.

    A member's `silence` is the seconds since its last answer. If that is less than we have waited, the answer is new.
    """
    deadline = Deadline(max(admin.target.wait, APPLICATION_WAIT_SECONDS))
    unheard = {member.address for member in admin.view.members() if member.id != node.id}
    admin.listener.notice("waiting until the other members have answered the application's next heartbeat")
    while unheard:
        clock.sleep(_POLL_SECONDS)
        waited = deadline.elapsed
        if deadline.has_passed:
            why = f"no heartbeat of {listed(sorted(unheard))} was seen within {waited:.0f} s"
            raise _refusal(node, why, "Try again later. --wait allows more time.")
        members = application_members.ask(admin.view, admin.target.network).members
        unheard -= {member.address for member in members if member.silence is not None and member.silence < waited}


def _objections(admin: ClusterAdmin, node: Member) -> Iterator[str]:
    """Yield a reason for each member other than `node` that is not in service, for dqlite or for the application."""
    members = admin.known_members()
    shutting_down = perhaps_shutting_down(members)
    states = {one.address: one.application_state for one in admin.view.nodes}
    application = admin.view.application
    if application is not None and application.has_member_states and not any(states.values()):
        yield f"dqshell cannot read the members' states in {application.title}"
    for other in members:
        if other.id == node.id:
            continue
        state = states[other.address]
        if not other.online:
            yield other.absence
        elif other.drained:
            yield f"{other.address} was {other.marker or 'drained on this machine, and not undrained'}"
        elif other.address in shutting_down:
            yield about_shutting_down({other.address: shutting_down[other.address]})
        elif state is not None and state.is_offline:
            yield f"the application counts {other.address} as offline"
        elif state is not None and state.absence:
            yield f"{other.address} {state.absence}"


def _refusal(node: Member, why: str, advice: str) -> Refused:
    return Refused(f"not done: {node.address} must not go down now, because {why}", advice=advice)
