"""Take a node out of service for some time, and bring it back.

This module has the commands `drain` and `undrain`: their questions, warnings and results. The package
dqshell/cluster/maintenance does the work. With the voters A (the leader), B and C, and the stand-by D:

    drain A     moves the leadership to another voter, and makes D a voter in place of A
    undrain A   waits until A is back, restores the roles of A and D, and checks that A has caught up

A drain leaves two traces. The drain marker is on the node, so that other machines see that it may go down. The drain
record is a file on this machine with the former roles, which `undrain` needs.

A drain is "proven" if the other voters are known to commit without the node. A roll call shows that, and `undrain`
uses one to see that the node has caught up (see cluster/readiness/roll_call.py).

The decisions depend on these attributes:

    node.is_managed      its application chooses the roles
    plan.meanwhile       the members while the node is down
    record.roles         each member's role before and after the drain, as a pair, by id
    admin.conditions     what a dry run must assume, because only a real run checks it
    undraining.is_early  the node has not restarted since it was drained
    undraining.may_lag   only a check can show that the node has caught up
"""

from collections.abc import Sequence

import click

from ...cluster.maintenance import drain as draining
from ...cluster.maintenance import reboot_gate
from ...cluster.maintenance.catch_up_check import not_checked
from ...cluster.maintenance.rolling.restart_record import RunState, TurnPhase
from ...cluster.maintenance.rolling.resume import give_up, stopped_at
from ...cluster.maintenance.undrain import Undrain, wait_until_back
from ...cluster.membership.cluster_admin import still_present
from ...cluster.membership.quorum_check import with_elections
from ...cluster.planning import drain_records
from ...cluster.planning import plan as plans
from ...cluster.planning.approval import Assumptions, NotDone
from ...cluster.planning.drain_records import DrainRecord
from ...cluster.planning.plan import AssignStep, Members, Plan, about_roll_call
from ...cluster.readiness import roll_call
from ...cluster.readiness.half_upgraded import MemberVersions
from ...cluster.status.drain_marker import DrainMarker
from ...cluster.status.quorum import Member, QuorumState
from ...errors import ConfigurationError, Error, Refused
from ...shell_command import shell_command
from ...wire.messages import ROLE_NAMES, SPARE, VOTER
from ..framework.call import Call
from ..framework.interactive_admin import InteractiveAdmin, database_option, member, no_proof_option, unsafe_option
from ..framework.options import change_options
from ..framework.parsing import Command, ValueKind
from ..framework.result import CommandResult


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"))
@change_options
@click.option(
    "--strict",
    is_flag=True,
    help="also require that all other members are in service, and that the other voters can elect each other",
)
@no_proof_option
@database_option
@unsafe_option
def drain(call: Call, wanted: str, *, strict: bool, no_proof: bool) -> CommandResult:
    """Prepare NODE for maintenance. If NODE leads, the leadership moves away. A stand-by or spare takes its vote, if
    there is one. The exit code is 0 only if NODE can go down, or if you have waived the check for that.

    When NODE is back, run `undrain` on this machine. To restart several nodes, use `rolling-restart`.

    Examples:
      dqshell drain 10.0.0.1:9001
      dqshell drain --yes 10.0.0.1:9001 && ssh -t 10.0.0.1 sudo reboot
      dqshell drain --strict --yes self && reboot

    In LXD, MicroK8s and similar applications, `drain` changes no roles, because these applications manage the roles
    themselves.

    Before a voter may go down, dqshell makes a quorum check. It adds a temporary spare, removes it again, and sees
    whether enough of the other voters store both changes. If they do not, the exit code is 7. A voter may fail the
    check because it is still catching up after a restart. To give it time, use a long wait, such as `--wait 300`.

    Only --no-proof skips the check, and --force does not. The result then says "not proven", and with `-f json`, the
    key "proven" is false.

    If NODE leads, dqshell holds the write lock during the handover, as `transfer` does. If it knows no database of the
    cluster, name your application's database with --database.

    Before an unattended reboot, use --strict. The drain is then refused if any other member does not answer or is
    drained. In LXD and Incus, it is also refused if the application counts another member as offline or evacuated. If
    several machines run `drain --strict` at the same time, at most one of them succeeds. --strict also makes other
    voters the leader in turn. Only that finds a link which has begun to lose the answers of a running follower.

    dqshell records the changes of a drain on the machine where you run it, so run `undrain` on the same machine. NODE
    counts as drained until it has restarted. If the drain has changed roles, this machine counts NODE as drained until
    it has its role back.
    """
    admin = call.admin()
    if strict and admin.force:
        raise ConfigurationError("--strict and --force exclude each other")
    node, members = _probe_before_drain(admin, wanted)
    admin.use_database(call.values["database"], call.which_databases)
    if strict:
        reboot_gate.check_the_others(admin, node)
    plan = admin.with_quorum_check(plans.drain(members, node), node, no_proof)
    if strict and not (no_proof or plan.dangers):
        plan = with_elections(plan, node, admin.target.network)
    admin.show_plan(plan)
    if plan.has_check:
        admin.check_handovers(plan.former_leaders, is_optional=True)
    _report_lost_tolerance(admin, plan, node)
    _check_certain(admin, plan, is_waived=no_proof or admin.force)
    _warn_of_offline_members(admin, node)
    MemberVersions(admin.view, admin.target, admin.console).warn_if_half_done([node.address])
    # The marker of a node that is down cannot be read, so its drain record counts instead.
    is_marked = node.marker is not None or (node.drained and not node.answers)
    marking = [] if is_marked else [f"mark {node.address} as drained"]
    if admin.dry_run:
        planned = [one.changed(drained=True) if one.id == node.id else one for one in plan.after]
        if strict:
            admin.conditions.append("the other members stay in service")
        foreseen = _drain_result(admin, node, [*marking, *plan.steps], members, planned, is_proven=False)
        if strict and not node.answers:  # it could not get the marker, which --strict requires
            return foreseen.real_run_is_refused(node.absence)
        return foreseen
    admin.approve(plan, _question(admin, plan, node), admin.summary(plan, None if node.answers else node))
    result = draining.drain(admin, plan, node, DrainMarker.new(), reboot_gate.check_once_marked if strict else None)
    admin.console.detail(f"right now: {result.quorum_state}")
    text = (
        f"{node.address} is drained, {_verdict(result)}. When it is back, run:\n"
        f"  {shell_command('dqshell', 'undrain', node.address)}"
    )
    steps = [*marking, *admin.taken]
    return _drain_result(admin, node, steps, members, result.members, text, is_proven=result.is_proven)


def _probe_before_drain(admin: InteractiveAdmin, wanted: str) -> tuple[Member, Members]:
    """The node, and all members.

    If the drain would be dangerous, voters that do not follow the leader first get time to catch up.
    """
    view, members = admin.members()
    node = member(view, members, wanted)
    if plans.drain(members, node).dangers and not (admin.force or admin.dry_run):
        admin.wait_while_cut_off([one.address for one in view.cut_off if one.id != node.id], admin.target.wait)
        members = admin.known_members()
    return still_present(members, node.id, node.address), members


def _question(admin: InteractiveAdmin, plan: Plan, node: Member) -> str | None:
    """The question before a drain; None if there is none.

    A drain that has steps always has a question. Any other drain only sets the marker.
    For such a drain of an online voter, a person is still asked, because the cluster may tolerate one failure less. A
    script is not asked, because without --yes, a question would end it with a refusal.
    """
    lowers_tolerance = node.role == VOTER and node.online
    if plan.steps or (lowers_tolerance and admin.console.environment.interactive):
        return f"Drain {node.address}"
    return None


def _drain_result(
    admin: InteractiveAdmin,
    node: Member,
    steps: Sequence[object],
    before: Members,
    after: Members,
    *text: str,
    is_proven: bool,
) -> CommandResult:
    fields = {"node": node.address, "proven": is_proven, **QuorumState(after).numbers}
    return admin.result(*text, steps=steps, before=before, after=after, **fields).wrapped()


def _report_lost_tolerance(admin: InteractiveAdmin, plan: Plan, node: Member) -> None:
    """If the cluster tolerates fewer failures while this voter is down, say why no other node takes its vote."""
    before = QuorumState(plan.before)
    meanwhile = QuorumState(plan.meanwhile)
    has_substitute = any(isinstance(step, AssignStep) and step.role == VOTER for step in plan.steps)
    if node.role != VOTER or meanwhile.tolerates >= before.tolerates or has_substitute:
        return
    application = admin.target.network.application
    if application is not None and any(one.role != VOTER and one.online for one in plan.before):
        admin.explain(f"{node.address} keeps its vote until {application.title} gives it to another member.")
    else:
        admin.explain(f"No other node can become a voter in place of {node.address}.")


def _warn_of_offline_members(admin: InteractiveAdmin, node: Member) -> None:
    """Warn of members that the application counts as offline. The quorum does not depend on that, but workloads may."""
    application = admin.target.network.application
    for other in admin.view.nodes:
        is_offline = other.application_state is not None and other.application_state.is_offline
        if application is not None and is_offline and other.is_online and other.id != node.id:
            admin.console.warning(f"{application.title} counts {other.address} as offline. Wait until it is back")


def _check_certain(admin: InteractiveAdmin, plan: Plan, is_waived: bool) -> None:
    """Refuse if the drain relies on voters that may be shutting down. If the check `is_waived`, only warn."""
    try:
        draining.check_certain(plan, draining.perhaps_shutting_down(plan.before))
    except NotDone as error:
        if not is_waived:
            raise
        admin.console.warning(error.why)
        admin.is_proven = False


def _verdict(result: draining.DrainResult) -> str:
    if not result.is_proven:
        return "but it is not proven that the others can commit without it, so stopping the node might stop the cluster"
    return "and can go down"


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"))
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@change_options
@unsafe_option
def undrain(call: Call, wanted: str, database: str | None = None) -> CommandResult:
    """Put NODE back into service after maintenance. Run this command on the machine where you ran `drain`.

    dqshell waits until the node and its application are back, and restores the roles that `drain` has changed. It also
    checks that the node has caught up, and exits with 124 if that takes longer than --wait seconds.

    Examples:
      dqshell undrain --yes --wait 600 10.0.0.1:9001
      dqshell undrain --yes 10.0.0.1:9001 library

    Run `undrain` only after NODE has restarted, because the command does not wait for a restart to begin. If NODE has
    not restarted since it was drained, you get a warning, because its machine may still be shutting down. If that drain
    was made by somebody else, or on another machine, `undrain` refuses unless you give --force.

    If a rolling restart has stopped at NODE, `undrain` cancels that rolling restart. The next `rolling-restart` then
    starts from the beginning.

    To see whether NODE has caught up, dqshell adds a temporary spare and removes it again, and waits until NODE has
    stored both changes. A cluster of two members gets no such check. There, dqshell makes a test write in DATABASE, or
    in the configured database, and looks for it in NODE's log, which is possible only on NODE's machine.

    If the roles can be restored only after a handover, dqshell holds the write lock of DATABASE, as `transfer` does.
    """
    admin = call.admin()
    view, members = admin.members(patient=not admin.dry_run)
    node = member(view, members, wanted)
    stopped = stopped_at(node, members)
    undraining = _decide_undrain(admin, node, members, stopped)
    admin.use_database(database, call.which_databases)
    _show_undrain(admin, undraining)
    if stopped is not None and not stopped.is_given_up:
        admin.tell(
            f"this undrain cancels the rolling restart that has stopped at {node.address}. The next rolling restart "
            "starts over"
        )
    was_drained = undraining.marker is not None or undraining.record is not None or stopped is not None
    unmarking = [f"take {node.address} back into service"] if was_drained else []
    if admin.dry_run:
        steps = [*undraining.plan.steps, *unmarking]
        return admin.result(steps=steps, before=members, after=undraining.plan.after, node=node.address, caught_up=None)
    if undraining.plan.steps:
        summary = admin.summary(undraining.plan)
        admin.approve(undraining.while_marked, f"Undrain {node.address}", summary, Assumptions(needed=[node.address]))
    undraining.carry_out(admin, awaits_application=not undraining.is_early and not admin.force)
    if stopped is not None:
        give_up(stopped, undraining.is_early)
    planned = None if node.is_managed else undraining.plan.after  # an application is free to choose other roles
    text, caught_up = _result_of(admin, undraining)
    if was_drained:
        text += ", so it is back in service"
    if undraining.may_lag and not caught_up and not roll_call.is_possible(members):
        admin.console.notice(not_checked([node.address], admin.policy.database))
    return admin.conclude(text, members, *unmarking, planned=planned, node=node.address, caught_up=caught_up or None)


def _result_of(admin: InteractiveAdmin, undraining: Undrain) -> tuple[str, bool]:
    """The text of the result, and whether the node is known to have caught up."""
    node, role, caught_up = undraining.node, undraining.role, undraining.has_caught_up
    if node.is_managed:  # the application may have changed the role meanwhile
        role = still_present(admin.probe_with_leader().members(), node.id, node.address).role
        if role == VOTER and node.role != VOTER:  # a promotion waits until the node has everything
            caught_up = True
    result = f"{node.address} is a {ROLE_NAMES[role]}"
    if role != SPARE:
        result += " and has caught up" if caught_up else " and follows the leader"
    return result, caught_up


def _decide_undrain(
    admin: InteractiveAdmin, node: Member, members: Sequence[Member], stopped: RunState | None
) -> Undrain:
    """Wait until the node is back, unless this is a dry run. Raises Error if its former role is unknown.

    `stopped`: the state of a rolling restart that has stopped at this node, if there is one.
    """
    record = drain_records.find(node, members)
    is_known = record is not None or stopped is not None or drain_records.early_undrain(node, members) is not None
    if node.marker is not None and node.marker.is_rolling:  # it will restore the role, too
        _check_whose_drain(admin, node, stopped)
    if not is_known and node.role != VOTER and not node.is_managed:
        raise Error(
            f"this user has no record of a drain of {node.address} on this machine, so its former role is unknown. "
            f"The node is a {ROLE_NAMES[node.role]} now",
            advice="Run `undrain` on the machine where you ran `drain`, as the same user, and with sudo if you used "
            f"sudo then. {_how_to_undrain_by_hand(node, members)}",
        )
    if admin.dry_run and node.role != VOTER:  # it may get its role back
        node, members = admin.wait_for_answer(node)
    if not admin.dry_run:
        admin.target.awaited.add(node.address)
        wait_until_back(admin, node)
        _, members = admin.members()
        node = still_present(members, node.id, node.address)
    elif not node.online:
        admin.conditions.append(f"{node.address} comes back with its data")
        # This is said now, because the plan may be refused for the node's absence.
        admin.tell(f"{node.absence}, so a real run would first wait for it")
    _check_whose_drain(admin, node, stopped)  # only now, because the marker of a silent node cannot be read
    has_restarted = stopped is not None and stopped.turn is not None and stopped.turn.phase is TurnPhase.RETURNING
    return Undrain(members, node, record, has_restarted=has_restarted)


def _check_whose_drain(admin: InteractiveAdmin, node: Member, stopped: RunState | None) -> None:
    """Raise Refused if the node still has the marker of somebody else's drain, unless --force is given.

    Only the machine that has started a rolling restart can tell that it has `stopped`.
    """
    if node.marker is None or not node.drained_by_others or admin.force:
        return
    if not node.marker.is_rolling:
        advice = (
            "Its machine may be about to go down. Wait until it has restarted, or let whoever has drained it run "
            "`undrain`, as the same user and on the same machine."
        )
    elif stopped is None:
        advice = (
            "Wait until the rolling restart undrains the node. If the rolling restart has stopped, run it again on "
            "the machine where it was started."
        )
    else:
        return
    raise Refused(f"not done: {node.maintenance}", advice=f"{advice} --force undrains the node anyway.")


def _how_to_undrain_by_hand(node: Member, members: Sequence[Member]) -> str:
    """Advice for a node whose former role is unknown.

    It becomes a voter only if the number of voters is even. Otherwise one more would only make the quorum larger.
    """
    role = "voter" if QuorumState(members).voters % 2 == 0 else "standby"
    commands = [shell_command("dqshell", "assign", node.address, role)]
    if node.marker is not None:
        commands.insert(0, shell_command("dqshell", "weight", node.address, "0"))
    return f"To take the node back into service by hand, run `{'`, and then `'.join(commands)}`."


def _show_undrain(admin: InteractiveAdmin, undraining: Undrain) -> None:
    """Show the plan and its warnings. Raises Refused if the plan is dangerous."""
    if undraining.record is not None and not undraining.node.is_managed:
        _report_changed_roles(admin, undraining.record, undraining.plan)
    if undraining.plan.steps or admin.dry_run:
        admin.show_plan(undraining.plan)
    # `may_lend_vote` is false if the application keeps its own copy of the roles, and would not notice a returned vote.
    if undraining.plan.steps and not plans.may_lend_vote(undraining.node, undraining.members):
        admin.tell(
            "the application does not know of the roles that the drain has changed, so dqshell lets the "
            "application choose the next voter"
        )
    for address in undraining.unaware:  # voters whose application may not know that they vote
        admin.warn_of_unknown_vote(address)
    if undraining.may_lag and roll_call.is_possible(undraining.members):
        admin.explain(about_roll_call(f"that {undraining.node.address} has caught up"))
        admin.conditions.append("the node catches up")
    if reason := admin.view.find(undraining.node.address).restart_reason:
        admin.console.warning(f"{undraining.node.address} must still be restarted: {reason}")
    if undraining.is_early:
        admin.console.warning(
            f"{undraining.node.address} has not restarted since it was {undraining.marker}. If its machine is "
            f"still shutting down, take no other node down until {undraining.node.address} is back"
        )


def _report_changed_roles(admin: InteractiveAdmin, record: DrainRecord, plan: Plan) -> None:
    """Name the members that do not get back the role which they had before the drain.

    Either somebody else has changed their role since the drain, or the cluster has come to need their vote.
    """
    for found in plan.after:
        before, _ = record.roles.get(found.id, (found.role, found.role))
        if found.id != record.id and found.role != before:
            admin.console.notice(
                f"{found.address} stays a {ROLE_NAMES[found.role]}, because the cluster has changed since the drain"
            )
