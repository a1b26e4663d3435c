"""Drain a node: record what will change, mark the node, carry out the plan, and judge whether it can go down.

To drain a node is to prepare the cluster for its absence, as before a reboot. The plan (see planning/plan.py) moves the
leadership away from it, and may give its vote to another member. Two notes are left:

    the record  a file on this machine with the former roles, which lets `undrain` reverse the drain
    the marker  a special weight on the node, which keeps dqshell on other machines from relying on it

Suppose that two operators drain two of three voters at the same moment. Each drain sets its marker first, and then
looks for those of others. So at least one finds the other, and stops.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from time import time

from ...driver import VOTER
from ...driver.routing.kept_connections import forget_connections
from ...errors import Error, NoLeader, Refused
from ...errors.classes import Cancelled
from ...errors.facts import NOTHING_CHANGED
from ...shell_command import shell_command
from ...system.module_log import ModuleLog
from ...wording import ago, listed
from ..membership.cluster_admin import ClusterAdmin
from ..planning import drain_records
from ..planning.approval import ApprovalLapsed, NotDone
from ..planning.drain_records import DrainRecord
from ..planning.member_differences import REACHABILITY_CHANGES, DifferenceKind
from ..planning.plan import AssignStep, Members, Plan
from ..status.drain_marker import DrainMarker
from ..status.quorum import Member, QuorumState, without

_log = ModuleLog(__name__)

_MAX_SHUTDOWN_SECONDS = 900.0  # seconds that a machine may take to stop its workloads, after it was told to reboot


@dataclass(frozen=True)
class DrainResult:
    """The result of a drain. `is_proven`: the other voters can commit without the node.

    Among the `members` afterwards, a voter that has missed the roll call does not count as online.
    """

    is_proven: bool
    members: Members

    @property
    def quorum_state(self) -> QuorumState:
        return QuorumState(self.members)


def drain(
    admin: ClusterAdmin,
    plan: Plan,
    node: Member,
    marker: DrainMarker,
    gate: Callable[[ClusterAdmin, Member], None] | None = None,
) -> DrainResult:
    """Carry out a plan of `plan.drain`. A node that has a marker already keeps that one.

    `gate` checks the further conditions of `drain --strict`, and may raise Refused. It is called when the node is
    marked, and the cluster was probed again.

    After an error whose exit code says that nothing was changed, marker and record are as before. Raises as
    `change.carry_out` does; ConfigurationError if the record cannot be written; Error if the node must not go down.

    `take_back` restores them. It resets the weight only if the marker on the node is ours, or is gone: a marker that
    the node had before, or has got from another drain, stays. `forget_early_undrain` removes the note that the node was
    once undrained without a restart (see `perhaps_shutting_down`).
    """
    _log.info("draining %s", node.address)
    earlier_record = drain_records.find(node, plan.before)

    def take_back() -> None:
        _log.info("the drain of %s has failed; restoring its weight and the record of drains", node.address)
        if node.marker is None and admin.marker_of(node) in (marker, None):
            admin.set_weight(node, node.weight or 0)
        record.replace_with(earlier_record)

    with drain_records.one_at_a_time():
        record = _record(plan, node, marker)  # before anything else, because every change must be reversible
        try:
            _mark(admin, node, marker)
            record.reopen()
            admin.probe_with_leader()
            if gate is not None:
                gate(admin, node)
            admin.approval_of(plan).check(admin.view)  # raises if the cluster is no longer as it was approved
        except BaseException:
            take_back()
            raise
    try:
        admin.perform(plan)
        result = _judge(admin, plan, node)
    except (Error, Cancelled) as error:
        if isinstance(error, Error) and error.exit_code in NOTHING_CHANGED:
            take_back()
        else:
            admin.listener.notice(
                f"the drain did not succeed, but {node.address} keeps its drain marker. From the machine where you ran "
                f"this command, repeat the drain, or cancel it with "
                f"`{shell_command('dqshell', 'undrain', node.address)}`"
            )
        raise
    record.reopen()  # another command may have asked the node just before it got its marker
    drain_records.forget_early_undrain(node, plan.before)
    _log.info("%s is drained: %s", node.address, result.quorum_state)
    return result


def _record(plan: Plan, node: Member, marker: DrainMarker) -> DrainRecord:
    """Record the roles before they change. Raises ConfigurationError."""
    before = {member.id: member.role for member in plan.before}
    record = drain_records.find(node, plan.before)
    if record is None:
        record = drain_records.new(node, plan.before)
        record.marker = marker.weight
    elif node.marker is None and (node.answers or not node.drained):  # a new drain, which keeps what is to give back
        record.marker, record.when, record.weight = marker.weight, time(), node.weight or record.weight
    record.note(node.id, node.role, node.role)  # even if its role stays, because others may change it before `undrain`
    for step in plan.steps:
        if isinstance(step, AssignStep) and step.role is not None:
            record.note(step.id, before[step.id], step.role)
    record.save()
    return record


def _mark(admin: ClusterAdmin, node: Member, marker: DrainMarker) -> None:
    """Set the marker, unless the node has one.

    A rolling restart sees that a node has restarted by the loss of the marker that it has set. So if `marker` is of a
    rolling restart, and the node has another one, this raises Refused.
    """
    present = admin.marker_of(node)
    if present is None:
        admin.set_weight(node, marker.weight)
    elif marker.is_rolling and present != marker:
        raise Refused(
            f"not done: another maintenance is under way, because {node.address} was {present}",
            advice=f"Try again when {node.address} is back and undrained.",
        )


def _judge(admin: ClusterAdmin, plan: Plan, node: Member) -> DrainResult:
    """Judge the finished drain. Raises if the node must not go down, unless `admin.force` is set.

    The error is Refused if no role was changed, so that the drain is taken back.

    The members are probed again, because somebody who had not seen the marker may have changed them. To find the
    dangers, a Plan without steps is made, in which the node goes down (`plan.leaves` is the id of that node).

    In that Plan, only the other nodes that were drained before ours count as drained. A drain that has marked its node
    later will see our marker, and stop.
    """
    kind = Error if any(isinstance(step, AssignStep) for step in plan.steps) else Refused
    forget_connections(admin.target.network)  # a node that accepts no new connections must not count as online
    try:
        _, members = admin.members()
    except (NoLeader, Refused) as error:
        message = f"{node.address} must not go down: {error.message}"
        raise kind(message, advice=_keep_running(node)) from None
    drained_before = {one.id for one in plan.before if one.drained and one.id != plan.leaves}
    dangers = Plan([one.changed(drained=one.id in drained_before) for one in members], [], node.id).dangers
    dangers += _changes_since_last_step(admin, plan)
    if dangers and not admin.force:
        raise kind(
            f"{node.address} must not go down. The cluster has changed during the drain: {'; '.join(dangers)}",
            advice=_keep_running(node),
        )
    return DrainResult(admin.is_proven and not dangers, without(members, admin.policy.lagging))


def _keep_running(node: Member) -> str:
    health = shell_command("dqshell", "health")
    return f"Keep {node.address} running. When `{health}` shows that the other nodes are healthy, repeat the drain."


def _changes_since_last_step(admin: ClusterAdmin, plan: Plan) -> list[str]:
    """The changes that make the drain unsafe: a quorum check holds only for its voters, and the node must not lead.

    `approval.check` compares the cluster with what the approved plan expects, and lists the differences in `lapsed_by`.
    Nodes that are down or drained are ignored here, because `_judge` has already decided whether they are a danger.
    """
    approval = admin.approval_of(plan)
    try:
        approval.check(admin.view, ignored=(*REACHABILITY_CHANGES, DifferenceKind.DRAINED))
    except ApprovalLapsed as error:
        return list(map(str, approval.lapsed_by)) or [error.reason]
    return []


def perhaps_shutting_down(members: Members) -> dict[str, float]:
    """The nodes that were undrained a short while ago without having restarted, each with the seconds since then.

    The undrain has removed the drain marker, whose loss would have shown the restart. So such a node may have restarted
    since, or may be about to go down, or may not restart at all.
    """
    found = {}
    for member in members:
        when = drain_records.early_undrain(member, members)
        if when is not None and time() - when < _MAX_SHUTDOWN_SECONDS and member.online and not member.drained:
            found[member.address] = time() - when
    return found


def about_shutting_down(nodes: Mapping[str, float]) -> str:
    """One sentence about these nodes of `perhaps_shutting_down`."""
    names, when = listed(list(nodes)), ago(min(nodes.values()))
    if len(nodes) == 1:
        return f"{names} had not restarted when it was undrained {when}, so it may still be shutting down"
    return f"{names} had not restarted when they were undrained, the last {when}, so they may still be shutting down"


def check_certain(plan: Plan, doubts: Mapping[str, float]) -> None:
    """Raise NotDone if the quorum without the drained node depends on voters that are `perhaps_shutting_down`."""
    voters = [one.address for one in plan.meanwhile if one.role == VOTER and one.online]
    uncertain = {address: doubts[address] for address in voters if address in doubts}
    if len(uncertain) > max(QuorumState(plan.meanwhile).tolerates, 0):
        leaving = next(one.address for one in plan.before if one.id == plan.leaves)
        commands = "".join(f"\n  {shell_command('dqshell', 'undrain', address)}" for address in uncertain)
        raise NotDone(
            f"without {leaving}, the quorum may be lost, because {about_shutting_down(uncertain)}",
            advice="dqshell cannot tell whether a machine is about to restart. When you know that none is, say so with "
            f"another `undrain`, and then try again:{commands}",
        )
