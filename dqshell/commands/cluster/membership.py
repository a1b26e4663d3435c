"""Add and remove members, and change their roles and weights.

`add`, `remove` and `assign` each make a plan of steps from the present members. They give it to an InteractiveAdmin
(framework/interactive_admin.py), which shows it, refuses it if it is dangerous, asks, and carries it out.

`add` needs more care, because its node is no member yet. A node does not tell its own id, so without --id, that is
taken from the cluster's list of members, or, for a member that has moved, from the node's own. A node that has the data
of another cluster is refused.
"""

import json
from collections.abc import Sequence

import click

from ... import temporary_spare
from ...cluster.planning import drain_records
from ...cluster.planning import plan as plans
from ...cluster.readiness.roll_call import confirm_removal
from ...cluster.status.agreement import possible_former_selves
from ...cluster.status.cluster_probe import probe_nodes
from ...cluster.status.cluster_view import Node, View
from ...cluster.status.lookup import find_node
from ...cluster.status.naming import id_text
from ...cluster.status.quorum import DRAINED_WEIGHT, Member
from ...cluster.status.waiting import must_be_replaced
from ...driver.routing.advice.absent import Presence
from ...driver.routing.cluster_identity import keys
from ...driver.transport.dial import check_address
from ...errors import ConfigurationError, InterfaceError, Refused
from ...shell_command import shell_command
from ...wire.messages import ROLE_NAMES, SPARE
from ..framework.call import Call
from ..framework.catalog import plannable
from ..framework.interactive_admin import InteractiveAdmin, member, no_proof_option, unsafe_option
from ..framework.options import change_options, dry_run_option, show_options, yes_option
from ..framework.parsing import Command, ValueKind
from ..framework.result import CommandResult

ROLES = {name.replace("-", ""): role for role, name in enumerate(ROLE_NAMES)}


def _role(text: str) -> int:
    """The number of a role, by its name. Raises InterfaceError."""
    try:
        return ROLES[text.lower().replace("-", "").replace("_", "")]
    except KeyError:
        raise InterfaceError(f"{text!r} is not a role. The roles are: {', '.join(ROLES)}") from None


def identity(text: str) -> int:
    """The id in any form that commands and files show: decimal, or hexadecimal as in tables. Raises InterfaceError."""
    digits = text.strip().lower().removeprefix("0x")
    is_decimal = digits.isdecimal() and digits == text.strip()
    try:
        number = int(digits) if is_decimal else int(digits, 16)
    except ValueError:
        number = 0
    if not 0 < number < 1 << 64 or not digits.isascii() or not digits.isalnum():
        raise InterfaceError(f"{text!r} is not an id", advice="An id is a number, as `nodes` or info.yaml shows it.")
    return number


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"))
@click.argument("role", type=ValueKind("voter|standby|spare"))
@change_options
@no_proof_option
@unsafe_option
def assign(call: Call, node: str, role: str, *, no_proof: bool) -> CommandResult:
    """Make NODE a voter, a stand-by or a spare. If you demote the leader, the leadership moves to another node first.

    Before dqshell demotes a voter, it checks that the remaining voters can commit. For that, it adds a temporary
    spare, and removes it again. If the check fails, the exit code is 7, even with --force. Only --no-proof
    skips the check.

    Examples:
      dqshell assign 10.0.0.3:9001 standby
    """
    new = _role(role)
    admin = call.admin()
    view, members = admin.members()
    return _assign(admin, members, member(view, members, node), new, no_proof)


def _assign(
    admin: InteractiveAdmin, members: Sequence[Member], node: Member, new: int, no_proof: bool = False
) -> CommandResult:
    """Plan and make the change to the role `new`.

    `admin.carry_out` shows the plan, asks, and performs it, or returns False in a dry run. `admin.planned` makes the
    result if nothing was changed, and `admin.conclude` if something was.
    """
    is_promotion = new < node.role  # the roles are numbered from the voter down
    if is_promotion:
        node, members = admin.wait_for_answer(node)
    plan = plans.assign(members, node, new)
    if not plan.steps:
        if node.presence is Presence.REPLACED and new != SPARE:
            raise must_be_replaced(node.address, admin.view)
        return admin.planned(plan, f"{node.address} is a {ROLE_NAMES[new]} already", node=node.address)
    admin.check_new_role(node, new)
    plan = admin.with_quorum_check(plan, node, no_proof)
    question = f"Make {node.address} a {ROLE_NAMES[new]} (it is a {ROLE_NAMES[node.role]} now)"
    if not admin.carry_out(plan, question, node):
        return admin.planned(plan, node=node.address)
    return admin.conclude(f"{node.address} is a {ROLE_NAMES[new]}", members, planned=plan.after, node=node.address)


@click.command(cls=Command, changes=True)
@click.argument("address", type=ValueKind("ADDRESS"))
@click.option(
    "--id",
    type=ValueKind("ID"),
    help="give the id of the new node. An application made with go-dqlite keeps it in the file info.yaml of its "
    "data directory",
)
@click.option("--role", type=ValueKind("voter|standby|spare"), help="give the new node this role  [default: spare]")
@change_options
def add(call: Call, address: str, *, id: str | None, role: str | None) -> CommandResult:
    """Add the node that runs at ADDRESS to the cluster. The node becomes a spare, unless you choose another role with
    --role.

    Examples:
      dqshell add 10.0.0.4:9001 --id 4711 --role voter
    """
    new = SPARE if role is None else _role(role)
    node_id = None if id is None else identity(id)
    check_address(address)
    if address == temporary_spare.ADDRESS:
        raise Refused(f"not done: dqshell reserves the address {address} for the temporary spare of its quorum check")
    admin = call.admin()
    admin.check_addition()
    view, members = admin.members()
    newcomer = _probe(address, admin)
    if node_id is None:
        node_id = _known_identity(newcomer, admin)
    else:  # `.cluster` shows a hexadecimal id without 0x, even if it has only digits
        listed = keys(members) | keys(newcomer.members)
        node_id = next((known for known, at in listed if at == address and f"{known:x}" == id), node_id)
    existing = next((found for found in members if address == found.address or node_id == found.id), None)
    if existing is not None and (existing.address, existing.id) != (address, node_id):
        raise Refused(
            f"{existing.address} is already a member, with the id {id_text(existing.id)}",
            advice=f"If that node is gone for good, remove {existing.address} first.",
        )
    if existing is not None:  # an earlier run may have added the node, and ended before giving it its role
        return _assign(admin, members, existing, existing.role if role is None else new)
    _check_in_no_other_cluster(newcomer, view)
    plan = plans.add(members, node_id, address, new, newcomer.presence)
    admin.show_plan(plan)
    if admin.dry_run:
        return admin.planned(plan, node=address)
    admin.approve(plan, f"Add {address} as a {ROLE_NAMES[new]}, with the id {id_text(node_id)}", admin.summary(plan))
    if newcomer.is_online:
        newcomer = _probe_newcomer_again(address, admin)
    admin.perform(plan)
    _forget_drain(admin, Member(node_id, address, new, weight=newcomer.weight, presence=newcomer.presence))
    return admin.conclude(f"{address} is a {ROLE_NAMES[new]}", members, planned=plan.after, node=address)


def _probe(address: str, admin: InteractiveAdmin) -> Node:
    """Ask the node at this address for its state.

    The members that it lists may be long gone. So once the node has answered, the probe waits 0 more seconds for them.
    """

    view = probe_nodes([address], admin.target.network, until=lambda _, waiting: None if address in waiting else 0.0)
    return view.find(address)


def _probe_newcomer_again(address: str, admin: InteractiveAdmin) -> Node:
    """Check the new node again after the user's answer, because `approve` probes only members. Raises Refused."""
    newcomer = _probe(address, admin)
    if not newcomer.is_online:
        raise Refused(f"not done: {address} does not answer any more", advice="Start it, then try again.")
    _check_in_no_other_cluster(newcomer, admin.view)
    return newcomer


def _known_identity(newcomer: Node, admin: InteractiveAdmin) -> int:
    """The id for the node's address: from the cluster's list of members, or from its own if the node has moved.

    Raises InterfaceError if the id cannot be found, or the node's error if the node does not answer.
    """
    for present in admin.view.members():
        if present.address == newcomer.address:
            return present.id
    for former in newcomer.members:
        if former.address == newcomer.address:
            # A leader may send its log to any node at a member's address. That node then answers just like the member,
            # but under the member's id it would never catch up, because the leader ignores its answers.
            raise _unknown_id(
                newcomer,
                "it may be the former member at that address, or a new node that got that member's data from a leader",
                f"If the node has never lost its data, use --id {former.id}.",
            )
    if newcomer.error is not None:
        raise newcomer.error
    if not newcomer.members:
        raise _unknown_id(newcomer, "the node is new, and a new node does not report its id")
    return _identity_before_move(newcomer, admin)


def _identity_before_move(newcomer: Node, admin: InteractiveAdmin) -> int:
    """The id of a node that has data, but does not list its present address. Raises InterfaceError.

    The node may have been moved to a new address, so its own list of members may have it under the old one. The
    `candidates` are the entries of that list whose address does not answer, or was removed from the cluster. The id is
    used only if there is exactly one candidate, and that candidate is no longer a member.
    """
    members = keys(admin.view.members())
    candidates = possible_former_selves(newcomer, admin.view)
    if len(candidates) != 1 or members.isdisjoint(keys(newcomer.members)):
        raise _unknown_id(newcomer, "its own list of members does not show which one it is")
    [old] = candidates
    if any(id == old.id for id, _ in members):
        raise InterfaceError(
            f"{newcomer.address} was not added, because its data suggests that it is the member {old.address} (id "
            f"{old.id}) at a new address",
            advice="If you have moved that node, remove its old address with this command, and then add the node "
            f"again:\n  {shell_command('dqshell', 'remove', old.address)}",
        )
    admin.tell(
        f"the data of {newcomer.address} suggests that it is the former member {old.address} with a new address, so "
        "dqshell uses that member's id. If it is a different node, add it with --id and its own id"
    )
    return old.id


def _unknown_id(newcomer: Node, why: str, *more_advice: str) -> InterfaceError:
    advice = [
        "If the node belongs to LXD, MicroK8s or the like, add it with that application's own command.",
        "Otherwise, use --id ID. Look for the line `ID:` in info.yaml in the node's data directory. A program without "
        "that file passes the id to dqlite_node_create.",
        *more_advice,
    ]
    return InterfaceError(f"cannot tell the id of {newcomer.address}: {why}", advice="\n".join(advice))


def _check_in_no_other_cluster(newcomer: Node, view: View) -> None:
    """Refuse a node that has another cluster's log, because it would have to discard it.

    A former member of this cluster may be added again. It is recognized because its own list of members has at least
    one present member.
    """
    own = {(found.id, found.address) for found in newcomer.members if found.address != newcomer.address}
    if own and not own & {(found.id, found.address) for found in view.members()}:
        others = ", ".join(found.address for found in newcomer.members)
        raise Refused(
            f"{newcomer.address} belongs to another cluster, with the members {others}",
            advice="Check the address. If you do want to move this node here, first remove it from the other cluster. "
            f"Then stop {newcomer.address}, move its data aside, and start it with an empty data directory.",
        )
    if [found.address for found in newcomer.members] == [newcomer.address]:
        raise Refused(
            f"{newcomer.address} has already formed its own cluster",
            advice=f"Stop {newcomer.address}, move its data aside, and start it with an empty data directory and an id "
            "that is not 1.",
        )


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"))
@change_options
@no_proof_option
@unsafe_option
def remove(call: Call, node: str, *, no_proof: bool) -> CommandResult:
    """Remove NODE from the cluster. If NODE is the leader, the leadership moves to another node first.

    Before dqshell removes a voter, it checks that the remaining voters can commit. For that, it adds a temporary
    spare, and removes it again. If the check fails, the exit code is 7, even with --force. Only --no-proof
    skips the check.

    Examples:
      dqshell remove 10.0.0.3:9001
    """
    admin = call.admin()
    view, members = admin.members()
    if node == temporary_spare.ADDRESS:
        return _remove_temporary_spare(admin, members)
    found = view.find(node)
    if found.role is None:
        return admin.planned(plans.Plan(members, []), f"{found.address} is not a member", node=found.address)
    leaving = member(view, members, node)
    admin.check_removal(leaving)
    question = f"Remove {leaving.address} (a {ROLE_NAMES[leaving.role]}) permanently"
    plan = admin.with_quorum_check(plans.remove(members, leaving), leaving, no_proof)
    if not admin.carry_out(plan, question, leaving):
        return admin.planned(plan, node=leaving.address)
    _forget_drain(admin, leaving)
    return admin.conclude(f"{leaving.address} is no longer a member", members, planned=plan.after, node=leaving.address)


def _remove_temporary_spare(admin: InteractiveAdmin, members: Sequence[Member]) -> CommandResult:
    """Finish the removal that the first probe has tried, if it has found the spare. Raises Refused.

    Even if the leader does not list the spare, its removal may be uncommitted.
    """
    assert admin.view.leader is not None
    address = temporary_spare.ADDRESS
    is_listed = admin.view.leader.temporary_spare is not None
    if not admin.dry_run:
        confirm_removal(admin.target, admin.console)
    if not is_listed:
        return admin.planned(plans.Plan(members, []), f"{address} is not a member", node=address)
    step = f"remove the temporary spare {address}"
    if admin.dry_run:
        return admin.result(f"dqshell would {step}", steps=[step], before=members, after=members, node=address)
    return admin.conclude(f"{address} is no longer a member", members, step, node=address)


def _forget_drain(admin: InteractiveAdmin, node: Member) -> None:
    """Forget that the node was drained, so that it counts normally if it is added again."""
    if node.weight == DRAINED_WEIGHT:
        admin.set_weight(node, 0)
    drain_records.forget(node)


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"))
@click.argument("n", type=ValueKind("N"))
@yes_option
@dry_run_option
@show_options
def weight(call: Call, node: str, n: str, *, dry_run: bool) -> CommandResult:
    """Set the weight of NODE to N. When a new voter is needed, nodes with a lower weight are preferred. A node forgets
    its weight when it restarts.

    dqshell also uses a node's weight to mark the node as drained, or as needing a restart. If you set the weight, you
    erase such a marker.

    Examples:
      dqshell weight 10.0.0.4:9001 10
    """
    if not (n.isascii() and n.isdigit() and int(n) < 1 << 64):
        raise InterfaceError(f"N: expected a whole number from 0 to {(1 << 64) - 1}, not {n!r}")
    console = call.console
    found = _answering(call, node)
    number = int(n)
    if found.restart_reason:
        console.caveat(f"this also clears the warning that {found.address} must be restarted: {found.restart_reason}")
    steps = [f"set the weight of {found.address} to {number}"]
    if found.weight == number and not found.restart_reason:
        text, steps = f"{found.address} already has the weight {number}", []
    elif dry_run:
        text = f"the weight of {found.address} would change from {found.weight} to {number}"
    else:
        with call.target.network.connect(found.address) as connection:
            connection.weight(number)
            number = connection.describe().weight
        text = f"{found.address} has the weight {number}; it was {found.weight}"
    before, after = {"weight": found.weight}, {"weight": number}
    return CommandResult.change(text, steps=steps, dry_run=dry_run, before=before, after=after, node=found.address)


@click.command(cls=Command)
@click.argument("node", type=ValueKind("NODE"))
@show_options
def describe(call: Call, node: str) -> None:
    """Show the failure domain and the weight of NODE. dqshell cannot change the failure domain, because only the
    application that runs the node can set it.

    Examples:
      dqshell describe 10.0.0.4:9001
    """
    console = call.console
    found = _answering(call, node, lenient=True)
    facts = found.address, found.failure_domain, found.weight
    # As go-dqlite does, in the formats that its shell has.
    if console.settings.mode == "json":
        console.line(json.dumps({"FailureDomain": found.failure_domain, "Weight": found.weight}, indent="\t"))
    elif console.settings.mode == "list" and not console.on_terminal:
        console.line("|".join(map(str, facts)))
    else:
        console.show(("address", "failure_domain", "weight"), [facts])


def _answering(call: Call, wanted: str, lenient: bool = False) -> Node:
    node = find_node(call.console, call.target, wanted, lenient=lenient)
    if node.error is not None:
        raise node.error
    return node


@click.command(cls=Command)
@click.argument("command", type=ValueKind("COMMAND"))
@click.argument("argument", type=ValueKind("ARGUMENT"), nargs=-1)
@show_options
def plan(call: Call, *words: str) -> None:
    """Show the steps that COMMAND would take, and how many failures the cluster would tolerate before and after them.
    Nothing is changed. The exit code is 7 if COMMAND would be refused.

    Examples:
      dqshell plan drain 10.0.0.1:9001
      dqshell plan remove 10.0.0.3:9001
    """
    raise ConfigurationError(f"plan needs one of these commands after it: {', '.join(plannable())}")
