"""Take a node out of service for some time, and bring it back.

This module has the commands `drain` and `undrain`: their questions, warnings and results. The package
dqshell/cluster/maintenance does the work. With the voters A (the leader), B and C, and the stand-by D:

    drain A     moves the leadership to another voter, and makes D a voter in place of A
    undrain A   waits until A is back, restores the roles of A and D, and checks that A has caught up

A drain leaves two traces. The drain marker is on the node, so that other machines see that it may go down. The drain
record is a file on this machine with the former roles, which `undrain` needs.

A drain is "proven" if the other voters are known to commit without the node. If the steps do not show that by
themselves, a quorum check does, by moving the leadership through these voters. If the node is stopped already, a test
write, which changes no row, takes the place of that check. `undrain` also uses a test write, to see that a node has
caught up.

The decisions depend on these attributes:

    node.is_managed      its application chooses the roles
    plan.meanwhile       the members while the node is down
    record.roles         each member's role before and after the drain, as a pair, by id
    admin.conditions     what a dry run must assume, because only a real run checks it
    undraining.is_early  the node has not restarted since it was drained
    undraining.may_lag   only a test write can show that the node has caught up
"""

from __future__ import annotations

from collections.abc import Sequence
from time import time

import click

from ...cluster.maintenance import drain as draining
from ...cluster.maintenance import reboot_gate
from ...cluster.maintenance.catch_up_check import (
    CatchUpCheck,
    choose_check,
    how_to_check,
    needs_only_database,
    not_checked,
)
from ...cluster.maintenance.rolling.resume import give_up, stopped_at
from ...cluster.maintenance.rolling.state import RunState, TurnPhase, is_running
from ...cluster.maintenance.undrain import Undrain, wait_until_back
from ...cluster.membership.cluster_admin import still_present
from ...cluster.planning import drain_records
from ...cluster.planning import plan as plans
from ...cluster.planning.approval import Assumptions
from ...cluster.planning.drain_records import DrainRecord
from ...cluster.planning.known_databases import is_there
from ...cluster.planning.plan import AssignStep, Members, Plan
from ...cluster.readiness.catch_up import about_test_write
from ...cluster.readiness.upgrade import MemberVersions
from ...cluster.status.drain_marker import DrainMarker
from ...cluster.status.quorum import Member, QuorumState
from ...driver.routing.database_names import names_at, which_databases
from ...errors import ConfigurationError, Error, Refused
from ...shell_command import shell_command
from ...wire.messages import ROLE_NAMES, SPARE, VOTER
from ...wording import counted, listed, plural
from ..framework.call import Call
from ..framework.interactive_admin import InteractiveAdmin, member, no_proof_option
from ..framework.options import change_options
from ..framework.parsing import Command, ValueKind
from ..framework.result import CommandResult

_OLD_RECORD_SECONDS = 86400.0  # seconds after which a record may belong to an earlier drain


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"))
@change_options
@click.option(
    "--strict",
    is_flag=True,
    help="refuse with exit code 7, unless the cluster can commit without NODE and all other members are in service",
)
@no_proof_option
def drain(call: Call, wanted: str, *, strict: bool, no_proof: bool) -> CommandResult:
    """Prepare NODE for maintenance. If NODE leads, the leadership moves away. A stand-by or spare takes its vote, if
    there is one. The result says "can go down" only if dqshell has checked that the other voters can commit without
    NODE.

    When NODE is back, run `undrain` on this machine. To restart several nodes, use `rolling-restart`.

    Examples:
      dqshell drain 10.0.0.1:9001
      dqshell drain --yes 10.0.0.1:9001 && ssh -t 10.0.0.1 sudo reboot
      dqshell drain --strict --yes self && reboot

    In LXD, MicroK8s and similar applications, `drain` changes no roles, because these applications manage the roles
    themselves.

    If NODE stays a voter, dqshell makes a quorum check: it makes the other voters the leader in turn, until enough of
    them have led. If the check fails, the exit code is 7. A voter may fail the check because it is still catching up
    after a restart. To let dqshell try such a voter again, give a long wait, such as `--wait 300`.

    If dqshell skips the quorum check, the result says "not proven", which means that the cluster might lose its quorum
    without NODE. With `-f json`, the key "proven" tells you whether NODE can go down. The check is skipped in three
    cases:
    - You have given --no-proof.
    - The command runs in a script, and you have not given --yes.
    - Moving the leadership might harm the leader.

    If NODE has already stopped, dqshell makes a test write instead of the quorum check, so the leadership does not
    move. The test write needs a database whose name dqshell knows, and whose write lock is free.

    Before an unattended reboot, use --strict. The drain is then refused if any other member does not answer or is
    drained, or if the quorum check is not possible. In LXD and Incus, the drain is also refused if the application
    counts another member as offline or evacuated. If several machines run `drain --strict` at the same time, at most
    one of them succeeds.

    dqshell records the changes of a drain on the machine where you run it, so run `undrain` on the same machine. On
    other machines, dqshell shows NODE as drained only until NODE restarts.
    """
    admin = call.admin()
    if strict and admin.force:
        raise ConfigurationError("--strict and --force exclude each other")
    admin.policy.needs_proof = strict
    node, members = _probe_before_drain(admin, wanted)
    if strict:
        reboot_gate.check_the_others(admin, node)
    plan = _show_drain(admin, plans.drain(members, node), node, no_proof)
    if strict and not no_proof:
        reboot_gate.check_that_it_is_proven(admin, node)
    _warn_of_offline_members(admin, node)
    MemberVersions(admin.view, admin.target, admin.console).warn_if_half_done([node.address])
    condition = _warn_of_uncertain_voters(admin, plan)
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
    plan = admin.approve_loss(plan, _question(admin, plan, node), node, no_proof)
    result = draining.drain(admin, plan, node, DrainMarker.new(), reboot_gate.check_once_marked if strict else None)
    text = f"{node.address} is drained, {_verdict(result, condition)}"
    if admin.console.on_terminal:
        admin.console.detail(f"right now: {result.quorum_state}")
        text += f". When it is back, run:\n  {shell_command('dqshell', 'undrain', node.address)}"
    else:
        text += f"; right now: {result.quorum_state}"
    steps = [*marking, *admin.taken]
    return _drain_result(admin, node, steps, members, admin.known_members(), text, is_proven=result.is_proven)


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

    A drain that has steps, or that relies on a test write, always has a question. Any other drain only sets the marker.
    For such a drain of an online voter, a person is still asked, because the cluster may tolerate one failure less. A
    script is not asked, because without --yes, a question would end it with a refusal.
    """
    lowers_tolerance = node.role == VOTER and node.online
    if plan.steps or admin.relies_on_test_write or (lowers_tolerance and admin.console.environment.interactive):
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


def _show_drain(admin: InteractiveAdmin, plan: Plan, node: Member, no_proof: bool) -> Plan:
    """Add the quorum check to the plan, show it, and return it. Raises Refused if it is dangerous."""
    declined = ""
    if no_proof:
        declined = "you gave --no-proof"
    elif not (plan.steps or admin.dry_run or admin.console.can_confirm):
        # A script may drain without --yes if the plan has no steps. A quorum check would add steps that need it.
        declined = "it would move the leadership, which you must allow with --yes"
    plan = admin.with_quorum_check(plan, node, declined)
    admin.show_plan(plan)
    if node.role == VOTER and admin.is_proven and not (plan.has_check or admin.relies_on_test_write):
        demoted = ". The drained node is a spare by then, and not counted above" if plan.takes_vote_of(node) else ""
        admin.explain(
            "no separate quorum check is needed, because the steps of the drain already show that the other voters "
            f"can commit without {node.address}{demoted}"
        )
    _report_lost_tolerance(admin, plan, node)
    return plan


def _report_lost_tolerance(admin: InteractiveAdmin, plan: Plan, node: Member) -> None:
    """If the cluster tolerates fewer failures while this voter is down, say why no other node takes its vote."""
    before = QuorumState(plan.before)
    meanwhile = QuorumState(plan.meanwhile)
    has_substitute = any(isinstance(step, AssignStep) and step.role == VOTER for step in plan.steps)
    if node.role != VOTER or meanwhile.tolerates >= before.tolerates or has_substitute:
        return
    text = f"no other node can become a voter in place of {node.address}"
    skipped = [one.address for one in plan.before if one.role != VOTER and one.online and one.drained]
    application = admin.target.network.application
    if application is not None and any(one.role != VOTER and one.online for one in plan.before):
        text = f"{node.address} keeps its vote until {application.title} gives it to another member"
    elif skipped:
        text += f" ({listed(skipped)}, which was drained, is skipped)"
    if admin.console.on_terminal:  # the plan has the numbers
        admin.explain(f"{text}." if text.startswith(node.address) else f"{text[0].upper()}{text[1:]}.")
        return
    if meanwhile.works:
        failures = f"{counted(meanwhile.tolerates, 'failure')} instead of {before.tolerates}"
        text += f". While {node.address} is down, the cluster tolerates {failures}"
    else:
        text += f". While {node.address} is down, the cluster does not work"
    tell = admin.console.notice if admin.dry_run else admin.console.detail
    tell(text)


def _warn_of_offline_members(admin: InteractiveAdmin, node: Member) -> None:
    """Warn of members that the application counts as offline. The quorum does not depend on that, but workloads may."""
    application = admin.target.network.application
    for other in admin.view.nodes:
        is_offline = other.application_state is not None and other.application_state.is_offline
        if application is not None and is_offline and other.is_online and other.id != node.id:
            admin.console.warning(f"{application.title} counts {other.address} as offline. Wait until it is back")


def _warn_of_uncertain_voters(admin: InteractiveAdmin, plan: Plan) -> str:
    """Warn of voters that may be shutting down, and return the condition under which the drained node can go down.

    Such voters were undrained a short while ago without having restarted. They matter only if the quorum depends on
    them while the drained node is down; otherwise the condition is "".
    """
    doubts = draining.perhaps_shutting_down(plan.before)
    uncertain = [one.address for one in plan.meanwhile if one.role == VOTER and one.online and one.address in doubts]
    tolerated = max(QuorumState(plan.meanwhile).tolerates, 0)
    if len(uncertain) <= tolerated:
        return ""
    warning = draining.warning_of_shutdown({address: doubts[address] for address in uncertain})
    admin.console.warning(f"{warning}, or the cluster {'may' if tolerated else 'will'} lose its quorum")
    if tolerated:
        return f"at most {tolerated} of {listed(uncertain)} {plural(tolerated, 'is', 'are')} about to restart"
    if len(uncertain) == 1:
        return f"{uncertain[0]} is not about to restart"
    return f"neither {' nor '.join(uncertain)} is about to restart"


def _verdict(result: draining.DrainResult, condition: str) -> str:
    if not result.is_proven:
        return "but it is not proven that the others can commit without it, so stopping the node might stop the cluster"
    if condition:
        return f"and can go down only if {condition} (check that first, because dqshell cannot tell)"
    return "and can go down"


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"))
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@change_options
def undrain(call: Call, wanted: str, database: str | None = None) -> CommandResult:
    """Put NODE back into service after maintenance. Run this command on the machine where you ran `drain`.

    dqshell waits until the node and its application are back, and restores the roles that `drain` has changed. Where
    possible, it also checks that the node has caught up, with a test write in DATABASE.

    Examples:
      dqshell undrain --yes --wait 600 10.0.0.1:9001
      dqshell undrain --yes 10.0.0.1:9001 library

    Run `undrain` only after NODE has restarted, because the command does not wait for a restart to begin. If NODE has
    not restarted since it was drained, you get a warning, because its machine may still be shutting down.

    If a rolling restart has stopped at NODE, `undrain` cancels that rolling restart. The next `rolling-restart` then
    starts from the beginning.

    If NODE stayed a voter during the drain, dqshell uses a test write to check that NODE has caught up. The test write
    raises the schema version of DATABASE, or of the configured database. On NODE's machine, dqshell then waits until
    the write is in NODE's log. On any other machine, dqshell looks for the write in a copy of the database that it
    requests from NODE.

    dqshell skips the test write if no database is named or configured, or if the request for a copy might crash NODE.
    It then tells you another way to check that NODE has caught up.
    """
    if database is None and not call.readonly and call.has_database():  # the database is only for a test write
        database = call.database
    admin = call.admin()
    view, members = admin.members(patient=not admin.dry_run)
    node = member(view, members, wanted)
    stopped = stopped_at(node, members)
    undraining = _decide_undrain(admin, node, members, stopped)
    directory = admin.running_directory(node.address) if undraining.may_lag else ""
    check = _choose_check(admin, undraining, database, directory)
    _show_undrain(admin, undraining, check)
    if stopped is not None:
        admin.tell(
            f"this undrain cancels the rolling restart that has stopped at {node.address}. The next rolling restart "
            "starts over"
        )
    was_drained = undraining.marker is not None or undraining.record is not None or stopped is not None
    unmarking = [f"take {node.address} back into service"] if was_drained else []
    if admin.dry_run:
        steps = [*undraining.plan.steps, *unmarking]
        return admin.result(steps=steps, before=members, after=undraining.plan.after, node=node.address, caught_up=None)
    _approve_undrain(admin, undraining, check)
    undraining.carry_out(admin, check, awaits_application=not undraining.is_early and not admin.force)
    if stopped is not None:
        give_up(stopped, undraining.is_early)
    if undraining.record is not None:
        _report_lost_vote(admin, undraining.record, undraining)
    planned = None if node.is_managed else undraining.plan.after  # an application is free to choose other roles
    text, caught_up = _result_of(admin, undraining)
    if was_drained and caught_up is not False and admin.console.on_terminal:
        text += ", so it is back in service"
    result = admin.conclude(text, members, *unmarking, planned=planned, node=node.address, caught_up=caught_up)
    if check is None and not caught_up and (notice := _about_untested(admin, undraining, database, directory)):
        step = how_to_check([undraining.node.changed(role=undraining.role)], database or "", says_what=True)
        return admin.with_next_step(result, notice, step)
    return result


def _approve_undrain(admin: InteractiveAdmin, undraining: Undrain, check: CatchUpCheck | None) -> None:
    """Ask before the changes. A check that can only warn is just announced, so a script needs no --yes for it."""
    address = undraining.node.address
    if undraining.plan.steps or (check is not None and check.is_required):
        summary = admin.summary(undraining.plan)
        if check is not None:
            summary.append(
                f"A test write in {check.database!r} checks that {address} has caught up. It changes no row."
            )
        admin.approve(undraining.while_marked, f"Undrain {address}", summary, Assumptions(needed=[address]))
    elif check is not None:
        admin.tell(f"a test write in {check.database!r} checks that {address} has caught up; it changes no row")


def _result_of(admin: InteractiveAdmin, undraining: Undrain) -> tuple[str, bool | None]:
    """The text of the result, and whether the node has caught up: True, False if it lags, or None if unknown."""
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
    if node.marker is not None and node.marker.is_rolling and stopped is None and not admin.force:
        _refuse_during_rolling_restart(node, members, record)
    if record is None and node.role != VOTER and not node.is_managed and stopped is None:
        raise Error(
            f"this user has no record of a drain of {node.address} on this machine, so its former role is unknown. "
            f"The node is a {ROLE_NAMES[node.role]} now",
            advice="Run `undrain` on the machine where you ran `drain`, as the same user, and with sudo if you used "
            f"sudo then. {_how_to_undrain_by_hand(node, members)}",
        )
    if admin.dry_run and node.role != VOTER:  # it may get its role back
        node, members = admin.wait_for_answer(node)
    if not admin.dry_run:
        admin.policy.awaited.add(node.address)
        wait_until_back(admin, node)
        _, members = admin.members()
        node = still_present(members, node.id, node.address)
    elif not node.online:
        admin.conditions.append(f"{node.address} comes back with its data")
        if admin.console.on_terminal:  # said now, because the plan may be refused for the node's absence
            admin.tell(f"{node.absence}, so a real run would first wait for it")
    has_restarted = stopped is not None and stopped.turn is not None and stopped.turn.phase is TurnPhase.RETURNING
    return Undrain(members, node, record, has_restarted=has_restarted)


def _how_to_undrain_by_hand(node: Member, members: Sequence[Member]) -> str:
    """Advice for a node whose former role is unknown.

    It becomes a voter only if the number of voters is even. Otherwise one more would only make the quorum larger.
    """
    voters = QuorumState(members).voters
    commands = []
    if node.marker is not None:
        commands.append(shell_command("dqshell", "weight", node.address, "0"))
    if voters % 2 == 0:
        role = f"a voter, so the cluster tolerates one more failure than with its present {counted(voters, 'voter')}"
        commands.append(shell_command("dqshell", "assign", node.address, "voter"))
    else:
        role = f"a stand-by, which is enough, because the cluster has {counted(voters, 'voter')} already"
        if node.role == SPARE:
            commands.append(shell_command("dqshell", "assign", node.address, "standby"))
    if not commands:
        return f"The node can stay {role}."
    return (
        f"To take the node back into service by hand, run `{'`, and then `'.join(commands)}`. The node is then {role}."
    )


def _refuse_during_rolling_restart(node: Member, members: Sequence[Member], record: DrainRecord | None) -> None:
    """Raise Refused if the rolling restart that has drained this node may still be running.

    Only the machine that started the rolling restart can tell that it has stopped. Without a `record`, this is taken to
    be another machine.
    """
    if record is None or is_running(members):
        raise Refused(
            f"not done: {node.maintenance}",
            advice="Wait until the rolling restart undrains the node. If the rolling restart has stopped, run it "
            "again on the machine where it was started. --force undrains the node anyway.",
        )


def _show_undrain(admin: InteractiveAdmin, undraining: Undrain, check: CatchUpCheck | None) -> None:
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
    if check is not None:
        admin.explain(f"to check that {check.address} has caught up, {about_test_write(check.database)}")
        if check.is_required:
            admin.conditions.append("the test write succeeds")
    if undraining.is_early:
        admin.console.warning(
            f"{undraining.node.address} has not restarted since it was {undraining.marker}. If its machine is "
            f"still shutting down, take no other node down until {undraining.node.address} is back"
        )


def _choose_check(
    admin: InteractiveAdmin, undraining: Undrain, database: str | None, directory: str
) -> CatchUpCheck | None:
    """The test write that shows whether the node has caught up, or None. Raises Error for a missing database."""
    if database is None or not undraining.may_lag:
        return None
    if not is_there(database, admin.view, admin.target.network, admin.policy):
        advice = which_databases(names_at(admin.target.addresses), database)
        raise Error(f"the cluster has no database {database!r}, or nothing in it", advice=advice)
    check = choose_check(undraining.node.address, database, directory, admin.target, admin.console)
    if check is None and admin.dry_run:  # a real run gives this notice at its end
        admin.tell(not_checked([undraining.node.changed(role=undraining.role)], database))
    return check


def _report_changed_roles(admin: InteractiveAdmin, record: DrainRecord, plan: Plan) -> None:
    """Name the members that do not get back the role which they had before the drain, and say why.

    There are two reasons. If a member's role is not one of its two recorded roles, somebody else has changed it since
    the drain. Otherwise, the plan leaves the member a voter, because the cluster needs its vote.
    """
    roles = record.to_restore(plan.before)
    for found in plan.after:
        if found.id != record.id and found.role not in record.roles.get(found.id, (found.role,)):
            admin.console.notice(
                f"{found.address} stays a {ROLE_NAMES[found.role]}, because its role was changed after the drain"
            )
        elif found.role != roles.get(found.id, found.role):
            admin.console.notice(
                f"{found.address} stays a voter, because the cluster has changed since the drain and needs that vote"
            )


def _about_untested(admin: InteractiveAdmin, undraining: Undrain, database: str | None, directory: str) -> str:
    """The notice about a node that had no test write; "" if it needs none.

    If no database is named, there is a notice only for a node that this machine has drained, and that stayed a voter.
    """
    node, record = undraining.node.changed(role=undraining.role), undraining.record
    if not undraining.may_lag:
        return ""
    if database is not None:
        return not_checked([node], database)
    if record is None or node.role != VOTER:
        return ""
    has_kept_vote = record.roles.get(node.id) in (None, (VOTER, VOTER))  # older records omit a role that has stayed
    if not has_kept_vote:
        return ""
    text = f"dqshell cannot tell whether the voter {node.address} has caught up"
    if needs_only_database(node.address, directory, admin.target):
        text += ", because no database is named for a test write"
    return f"{text}. {how_to_check([node], '')}"


def _report_lost_vote(admin: InteractiveAdmin, record: DrainRecord, undraining: Undrain) -> None:
    """Tell the user if the node stays without a vote, but may have had one before a drain that `record` lacks."""
    node, role = undraining.node, undraining.role
    before = record.roles.get(node.id)  # older releases of dqshell did not record a role that stayed the same
    # If the record is old, another machine may have drained the node since, and taken its vote.
    if role != VOTER and not node.is_managed and (before is None or time() - record.when > _OLD_RECORD_SECONDS):
        by_hand = _how_to_undrain_by_hand(node, undraining.plan.after)
        admin.console.notice(
            f"{node.address} stays a {ROLE_NAMES[role]}, but may have been a voter before it was drained. {by_hand}"
        )
