"""Take a node out of service for some time, and bring it back."""

from __future__ import annotations

from collections.abc import Sequence
from time import time

import click

from ...cluster import drains, quorum_check
from ...cluster import plan as plans
from ...cluster.change import wait_until_followed
from ...cluster.drains import DrainRecord
from ...cluster.plan import AssignStep, Plan
from ...cluster.quorum import DRAINED_WEIGHT, Member, Standing
from ...cluster.write_probe import TABLE, has_database, needs_own_database, wait_until_caught_up
from ...driver import ROLE_NAMES, SPARE, VOTER
from ...errors import NOTHING_CHANGED, Cancelled, Error, NoLeader, Refused
from ...system.shell_command import shell_command
from ..framework.call import Call
from ..framework.operator import Operator, member, still_present
from ..framework.options import change_options, format_option
from ..framework.parsing import Command, Kind
from .membership import no_proof_option

_OLD = 86400.0  # seconds after which a record may belong to an earlier drain


@click.command(cls=Command, changes=True)
@click.argument("node", type=Kind("NODE"))
@change_options
@no_proof_option
@format_option
def drain(call: Call, wanted: str, *, no_proof: bool, format: str | None) -> None:
    """Prepare NODE for being down: move the leadership away, and give its vote to a stand-by or spare, if there is one.

    Says "can go down" only after a proof that the other voters can commit without NODE. If NODE keeps its vote, the
    leadership moves through a majority of them; if that fails, the exit code is 7. With --no-proof, or in a script
    without --yes, the result is "not proven". `-f json` has it as the key "proven".

    The changes are recorded on this machine, for `undrain`. NODE is also marked by its weight, which other machines see
    until it is restarted.

    Examples:
      dqshell drain 10.0.0.1:9001
      dqshell drain --yes 10.0.0.1:9001 && ssh 10.0.0.1 reboot
    """
    operator = call.operator()
    view, members = operator.members()
    node = member(view, members, wanted)
    plan = plans.drain(members, node)
    is_proof_a_step = quorum_check.is_needed(plan, node)
    can_ask = plan.steps or operator.dry_run or operator.console.can_confirm
    plan = operator.with_proof(plan, node, "--no-proof" if no_proof else "" if can_ask else "the proof needs --yes")
    operator.show(plan)
    if node.role == VOTER and operator.is_proven and not is_proof_a_step:
        operator.tell(f"these steps prove that the other voters can commit without {node.address}")
    _report_lost_safety(operator, plan, node)
    if operator.dry_run:
        return
    lowers = node.role == VOTER and node.online and operator.console.environment.interactive
    # Without a terminal, a question would be a refusal, so ask only if there is something to do.
    if plan.steps or lowers:
        operator.console.confirm(f"Drain {node.address}")
    earlier = drains.find(node, members)
    with drains.one_at_a_time():
        record = _record(plan, node)  # before anything else, because every change must be reversible
        try:
            _mark(operator, plan, node)
        except BaseException:
            record.replace_with(earlier)
            raise
    try:
        operator.perform(plan)
        _report_drained(operator, plan, node, as_row=format is not None)
    except (Error, Cancelled) as error:
        if isinstance(error, Error) and error.exit_code in NOTHING_CHANGED:
            operator.weigh(node, node.weight or 0)
            record.replace_with(earlier)
        else:
            operator.console.notice(f"{node.address} stays marked as drained: drain it again, or undrain it")
        raise


class Return:
    """The decision how to undrain a node, made before anything is done.

    plan        the roles to restore
    role        the node's role afterwards
    weight      the node's weight afterwards
    was_marked  whether it was marked as drained
    has_it_all  whether it has certainly caught up after the plan, because it leads or gets its vote back
    """

    def __init__(self, members: Sequence[Member], node: Member, record: DrainRecord | None) -> None:
        self.was_marked = node.weight == DRAINED_WEIGHT
        self.node = node = node.changed(drained=False)
        self.members = [node if found.id == node.id else found for found in members]
        roles = record.to_restore(self.members) if record else {}
        self.plan = plans.undrain(self.members, node, roles)
        self.role = roles.get(node.id, node.role)
        self.weight = record.weight if record else 0
        self.has_it_all = node.leads or (self.role == VOTER and node.role != VOTER)


@click.command(cls=Command, changes=True)
@click.argument("node", type=Kind("NODE"))
@click.argument("database", type=Kind("DATABASE"), required=False)
@change_options
def undrain(call: Call, wanted: str, database: str | None = None) -> None:
    """Wait until NODE is back, restore the roles that `drain` has changed, and wait until it has caught up. Run it on
    the machine where `drain` was run.

    If NODE kept its vote, only a database shows whether it has caught up: an empty table dqshell_undrain_... is created
    in DATABASE (by default the configured one), looked for in copies that NODE makes, and dropped. Without a database,
    this check is skipped, with a notice. From dqlite 1.18.3 on, the table gets a database of its own for that time.

    Examples:
      dqshell undrain --yes --wait 600 10.0.0.1:9001
      dqshell undrain --yes 10.0.0.1:9001 library
    """
    if database is None and not call.readonly and call.has_database():
        database = call.database
    operator = call.operator()
    view, members = operator.members(patient=not operator.dry_run)
    node = member(view, members, wanted)
    record = drains.find(node, members)
    if record is None and node.role != VOTER:
        raise Error(
            f"this machine has no record of a drain of {node.address}; it is a {ROLE_NAMES[node.role]}",
            advice="Undrain it on the machine where it was drained; or, if it was a voter, say "
            f"{shell_command('weight', node.address, '0')}, which takes the mark away, and then "
            f"{shell_command('assign', node.address, 'voter')}.",
        )
    if not operator.dry_run:
        wait_until_followed(node.address, operator.target, operator.console)
        _, members = operator.members()
        node = still_present(members, node.id, node.address)
    back = Return(members, node, record)
    if record is not None:
        _report_changed_roles(operator, record, back.plan)
    shown = "" if back.has_it_all or back.role == SPARE else _way_to_see(operator, back, database)
    if back.plan.steps or operator.dry_run:
        operator.show(back.plan)
    if shown:
        operator.tell(shown)
    if operator.dry_run:
        return
    if back.plan.steps or shown:
        operator.console.confirm(f"Undrain {node.address}")
    if back.plan.steps:
        _give_back(operator, back)
        with operator.reporting_changes():
            wait_until_followed(node.address, operator.target, operator.console)
    if shown and database:
        with operator.reporting_changes():
            wait_until_caught_up(node.address, database, operator.target, operator.console, call.readonly)
        back.has_it_all = True
    if back.was_marked and not back.plan.steps:
        operator.weigh(back.node, back.weight)
    if record is not None:
        _report_unknown(operator, record, back)
        record.forget()
    state = "" if back.role == SPARE else " and has caught up" if back.has_it_all else " and follows"
    operator.conclude(f"{node.address} is a {ROLE_NAMES[back.role]}{state}")


def _give_back(operator: Operator, back: Return) -> None:
    """Restore the roles. Remove the node's mark first, because no plan relies on a drained node."""
    if back.was_marked:
        operator.weigh(back.node, back.weight)
    try:
        operator.perform(back.plan)
    except Error as error:
        if back.was_marked and error.exit_code in NOTHING_CHANGED:
            operator.weigh(back.node, DRAINED_WEIGHT)
        raise


def _report_unknown(operator: Operator, record: DrainRecord, back: Return) -> None:
    node, role = back.node, back.role
    before = record.roles.get(node.id)  # None in a record of an earlier version, if the node kept its role
    if role == VOTER and before in (None, (VOTER, VOTER)) and not back.has_it_all:
        operator.console.notice(
            f"{node.address} kept its vote. Cannot tell whether it has caught up: to check, name a database after it"
        )
    # After a long time, another machine may have drained it, too.
    if role != VOTER and (before is None or time() - record.when > _OLD):
        operator.console.notice(
            f"{node.address} stays a {ROLE_NAMES[role]}. If it voted before it was drained: "
            + shell_command("assign", node.address, "voter")
        )


def _way_to_see(operator: Operator, back: Return, database: str | None) -> str:
    """How to check whether the node has caught up; "" if that is impossible. Raises Error if the database does not
    exist."""
    if database is None:
        return ""
    node = back.node
    asked = [one.address for one in (node, *back.members) if one.online and (one is node or one.leads)]
    if not has_database(database, asked, operator.target.network):
        raise Error(f"the cluster has no database {database!r}, or nothing in it")
    where = "a database of its own" if needs_own_database(node.address, operator.target) else repr(database)
    return (
        f"to see that {node.address} has caught up, an empty table {TABLE}... is created in {where}, looked for "
        "in copies that the node makes, and dropped"
    )


def _report_lost_safety(operator: Operator, plan: Plan, node: Member) -> None:
    before, meanwhile = Standing(plan.before).tolerates, Standing(plan.meanwhile)
    given = any(isinstance(step, AssignStep) and step.role == VOTER for step in plan.steps)
    if node.role != VOTER or meanwhile.tolerates >= before or given:
        return
    others = [one.address for one in plan.before if one.role != VOTER and one.online and one.drained]
    passed = f" ({' and '.join(others)}, which was drained, is skipped)" if others else ""
    then = f"tolerates {meanwhile.tolerates} instead of {before} failures" if meanwhile.works else "does not work"
    operator.console.notice(
        f"no stand-by or spare answers that could take the vote of {node.address}{passed}: while it is down, the "
        f"cluster {then}"
    )


def _mark(operator: Operator, plan: Plan, node: Member) -> None:
    """Mark the node as drained, then check again that it may go down.

    If two drains run at the same time, on any machines, at least one finds the other's mark. Raises Refused.
    """
    operator.weigh(node, DRAINED_WEIGHT)
    try:
        _, members = operator.members()
        now = plans.drain(members, still_present(members, node.id, node.address))
        if not operator.force and (_others_drained(now) != _others_drained(plan) or _is_worse(now, plan)):
            raise Refused(
                f"not done: drain {node.address}: another node was drained or undrained in the meantime, or the "
                "cluster tolerates less",
                advice="The cluster has changed since this was planned. Check the nodes, then try again.",
            )
    except BaseException:
        operator.weigh(node, node.weight or 0)
        raise


def _report_drained(operator: Operator, plan: Plan, node: Member, as_row: bool) -> None:
    """Say whether the node can go down. Raises Error if it must not, unless forced.

    Checks the members again, because somebody who had not seen the mark may have changed them. A node that was marked
    later does not matter: that drain has seen our mark, and stops.
    """
    try:
        _, members = operator.members()
    except (NoLeader, Refused) as error:
        message = f"{node.address} is drained, but must not go down: {error.message}"
        raise Error(message, advice="Check the nodes.") from None
    before = _others_drained(plan)
    dangers = Plan([one.changed(drained=one.id in before) for one in members], [], node.id).dangers
    if dangers and not operator.force:
        raise Error(
            f"{node.address} is drained, but must not go down: somebody has changed the cluster in the meantime: "
            f"{'; '.join(dangers)}",
            advice="Check the nodes.",
        )
    is_proven, now = operator.is_proven and not dangers, Standing(members)
    if as_row:
        columns = ("node", "proven", "voters", "online", "quorum", "tolerates")
        operator.console.show(columns, [(node.address, is_proven, now.voters, now.online, now.quorum, now.tolerates)])
    else:
        verdict = "and can go down" if is_proven else "but it is not proven that the others can commit without it"
        operator.console.line(f"{node.address} is drained, {verdict}; {now}")


def _others_drained(plan: Plan) -> list[int]:
    return [member.id for member in plan.before if member.drained and member.id != plan.leaves]


def _is_worse(plan: Plan, planned: Plan) -> bool:
    return len(plan.dangers) > len(planned.dangers) or (
        Standing(plan.meanwhile).tolerates < Standing(planned.meanwhile).tolerates
    )


def _report_changed_roles(operator: Operator, record: DrainRecord, plan: Plan) -> None:
    roles = record.to_restore(plan.before)
    for found in plan.after:
        if found.id != record.id and found.role not in record.roles.get(found.id, (found.role,)):
            operator.console.notice(
                f"{found.address} stays a {ROLE_NAMES[found.role]}: its role was changed after the drain"
            )
        elif found.role != roles.get(found.id, found.role):
            operator.console.notice(
                f"{found.address} stays a voter: the cluster was changed after the drain, and needs its vote"
            )


def _record(plan: Plan, node: Member) -> DrainRecord:
    """Record the roles before they change. Raises ConfigurationError."""
    before = {member.id: member.role for member in plan.before}
    record = drains.find(node, plan.before) or drains.new(node, plan.before)
    record.note(node.id, node.role, node.role)  # even if its role stays, because others may change it before `undrain`
    for step in plan.steps:
        if isinstance(step, AssignStep) and step.role is not None:
            record.note(step.id, before[step.id], step.role)
    record.save()
    return record
