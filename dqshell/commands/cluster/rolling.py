"""Restart the nodes of a cluster, one at a time.

For each node in turn, `rolling-restart` drains it (moves the leadership and, if possible, its vote to other nodes), has
it restarted, and undrains it when it is back. `RollingRestart` in dqshell/cluster/maintenance/ plans and does that, and
keeps the state from which an interrupted run continues. This module turns the options into `RollingOptions`, shows the
schedule, asks once for the whole run, and reports what became of each node.

Before a restart, a roll call shows that the other voters can commit without the node. After the restart, another one
shows that the node has caught up. The nodes for which that could not be checked are `untested`.

`schedule.drains` has the plan for each node that is still to be restarted, by address. `admin.tell` shows a line in
every run, and `admin.explain` only in a dry run or with -v.
"""

from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial

import click

from ...cluster.leadership.transfer import consequences
from ...cluster.maintenance.catch_up_check import not_checked
from ...cluster.maintenance.rolling.how_far import NodeReport, NodeState
from ...cluster.maintenance.rolling.planner import await_members
from ...cluster.maintenance.rolling.restart_options import RollingOptions
from ...cluster.maintenance.rolling.restart_record import only_run
from ...cluster.maintenance.rolling.rolling_restart import RollingRestart
from ...cluster.planning.plan import Members, Plan
from ...cluster.readiness import roll_call
from ...config.setting_keys import SECONDS
from ...errors import Error
from ...errors.classes import Cancelled
from ...output.wrapping import wrapped
from ...wire.messages import ROLE_NAMES
from ...wording import counted, listed, plural
from ..framework.call import Call
from ..framework.interactive_admin import (
    CHECK_SUCCEEDS,
    InteractiveAdmin,
    database_option,
    member,
    no_proof_option,
    others_may_fail,
    unsafe_option,
)
from ..framework.options import connection_options, dry_run_option, format_option, yes_option
from ..framework.parsing import Command, ValueKind
from ..framework.result import CommandResult

_REBOOT_WAIT_SECONDS = 900.0  # seconds for a node to restart, unless --wait is given
_DEFAULT_STABLE_SECONDS = 5.0


def _command(text: str) -> str:
    if not text.strip():  # as from an unset variable
        raise ValueError("a shell command")
    return text


@click.command(cls=Command, changes=True)
@click.argument("node", type=ValueKind("NODE"), nargs=-1)
@click.option(
    "--exec",
    type=ValueKind("SHELL", _command),
    help="run this shell command to restart a node or its machine. The variables $NODE, $NODE_HOST and "
    "$NODE_NAME name the node",
)
@click.option(
    "--ready",
    type=ValueKind("SHELL", _command),
    help="after each restart, repeat this shell command until it succeeds, before going on",
)
@database_option
@click.option(
    "--stable",
    type=ValueKind("SECONDS", SECONDS.parse),
    help=f"require each node to stay up this long after its restart  [default: {_DEFAULT_STABLE_SECONDS:g}]",
)
@click.option("--start-over", is_flag=True, help="start from the first node, instead of resuming an interrupted run")
@no_proof_option
@unsafe_option
@yes_option
@click.option(
    "--force", is_flag=True, help="skip nodes that are down or drained, provided that the cluster keeps its quorum"
)
@dry_run_option
@format_option
@connection_options
def rolling_restart(call: Call, *wanted: str, no_proof: bool) -> CommandResult:
    """Restart the nodes one at a time, with as few elections as possible. Without NODE, all nodes are restarted.

    dqshell drains each node, runs the command of --exec, and undrains the node when it is back. Without --exec, you
    restart each node yourself. To resume a run that has stopped, repeat it on this machine.

    Examples:
      dqshell rolling-restart --exec 'ssh -t "$NODE_HOST" sudo reboot'
      dqshell rolling-restart --exec ./upgrade.sh --ready ./smoke-test.sh
      dqshell rolling-restart --dry-run
      dqshell rolling-restart 10.0.0.1:9001 10.0.0.2:9001

    The commands of --exec and --ready learn from environment variables which node is meant. $NODE is the node's
    address, and $NODE_HOST is its host. $NODE_NAME is the application's name for the node, or the host if the node has
    no name.

    dqshell undrains a node when the node has restarted, it has stayed up for --stable seconds, it has caught up, and
    its application is back. To add a check of your own, give --ready. dqshell repeats that command until it succeeds.

    The leader comes last, so the leadership moves once, and then perhaps to a preferred leader. For a handover, dqshell
    holds the write lock, as `transfer` does. If it knows no database of the cluster, name one with --database.

    dqshell finds out from the node itself whether it has restarted. If the --exec command fails, the run stops, even
    if the node has restarted. Only on a terminal, and without --yes, can you choose to continue.

    Each node gets 900 seconds to restart, another 900 seconds to become ready, and 900 more to catch up. To change
    these three limits, give --wait with a value above 0.

    A rolling restart stops at the first problem, and shows the state of each node. To continue from there, run the same
    command again on the same machine. This also works after Ctrl-C, and after the rolling restart has rebooted the
    machine on which you run it. The node on that machine normally comes last.

    Under sudo, the commands of --exec and --ready run as root. If they need a key from your ssh agent, use `sudo
    --preserve-env=SSH_AUTH_SOCK`.

    To log in to each node as yourself instead of as root, use runuser:
      sudo dqshell -C lxd rolling-restart --exec 'runuser -u "$SUDO_USER" -- ssh -t "$NODE_HOST" sudo reboot'
    """
    admin = call.admin()
    admin.force = False  # here, --force only leaves nodes out
    members = await_members(admin)
    named = list(dict.fromkeys(member(admin.view, members, one).address for one in wanted))
    admin.use_database(call.values["database"], call.which_databases)
    with ExitStack() as stack:
        if not admin.dry_run:
            stack.enter_context(only_run(members))
        options = _options(call, checks=not no_proof)
        rolling = RollingRestart(admin, members, named, options)
        if not (admin.dry_run and call.has_format):
            _show_schedule(admin, rolling, no_proof)
        plans = rolling.schedule.drains.values()
        admin.check_handovers([address for plan in plans for address in plan.leaders_that_must_go])
        rolling.versions.warn_if_half_done(named or [one.address for one in members])
        if admin.dry_run:
            if any(plan.roll_calls for plan in plans):
                admin.conditions.append(CHECK_SUCCEEDS)
            rows = _node_rows(admin, rolling, members, _planned_members(rolling, members), text=[])
            return rows.real_run_would(admin.forecast)
        _run(call, admin, rolling, members)
    if rolling.untested:
        admin.console.notice(not_checked(rolling.untested, admin.policy.database))
    if call.has_format:
        return _node_rows(admin, rolling, members, admin.members_afterwards())
    return admin.conclude(_summary(rolling), members)


def _run(call: Call, admin: InteractiveAdmin, rolling: RollingRestart, before: Members) -> None:
    """Ask for approval, and run. If the run stops, show the state of each node.

    If the schedule `is_binding`, a change of roles while the user is being asked voids the approval. It is not binding
    for an application's cluster, where roles move at any time, nor with --yes, which approves whatever steps it takes.
    """
    is_binding = admin.console.will_ask and admin.target.network.application is None
    admin.approve(Plan(before, []), _question(rolling), _short_schedule(admin, rolling), rolling.scope(is_binding))
    try:
        rolling.run()
    except Error, Cancelled:
        admin.console.waiting("")
        call.show(_node_rows(admin, rolling, before, after=None))
        raise


def _question(rolling: RollingRestart) -> str:
    """The question for the user. It does not count a node whose restart an earlier run has already requested."""
    if count := len(rolling.schedule.drains):
        return f"Restart {counted(count, 'node')}"
    return "Finish the rolling restart, without another restart"


def _options(call: Call, checks: bool) -> RollingOptions:
    values = call.values
    wait = values["wait"]
    if not wait:  # no --wait, or --wait 0, which can only be meant for elections, because every restart takes some time
        wait = max(call.target.wait, _REBOOT_WAIT_SECONDS)  # the default --wait is too short for a reboot
    return RollingOptions(
        command=values["exec"] or "",
        ready=values["ready"] or "",
        variables=call.environment.variables,
        has_terminal=call.environment.interactive,
        may_ask=call.console.will_ask and not values["dry_run"],
        words=list(_words_to_continue(call)),
        checks=checks,
        wait=wait,
        stable=_DEFAULT_STABLE_SECONDS if values["stable"] is None else values["stable"],
        skips_absent=bool(values["force"]),
        start_over=bool(values["start_over"]),
        is_dry_run=bool(values["dry_run"]),
        narrate=call.console.narrate,
        instruct=partial(call.console.narrate, is_needed=True),
        confirm=call.console.confirm,
    )


def _words_to_continue(call: Call) -> Iterator[str]:
    """The options for the command that continues this run. As in every suggestion, --yes and --force are left out."""
    for option in "exec", "ready", "database", "stable", "wait":
        value = call.values[option]
        if value is not None:
            yield f"--{option}"
            yield value if isinstance(value, str) else f"{value:g}"
    if call.values["no_proof"]:
        yield "--no-proof"


def _show_schedule(admin: InteractiveAdmin, rolling: RollingRestart, no_proof: bool) -> None:
    for number, report in enumerate(rolling.reports.values(), 1):
        role = "leader" if report.node.leads else ROLE_NAMES[report.node.role]
        heading = f"{number}. {report.called} ({role})"
        if report.state is not NodeState.PENDING:
            heading += f": {report.state.value}"
        admin.explain(heading)
        for step in _steps(rolling, report):
            lines = wrapped(step, admin.console.environment.width, "   ", "     ")
            admin.explain("\n".join(lines) if admin.console.on_terminal else f"   {step}")
    if rolling.schedule.last_transfer is not None:
        admin.explain(f"in the end, {rolling.schedule.last_transfer}")
    if not rolling.schedule.drains:
        return
    restart = "the command of --exec restarts it" if rolling.options.command else "you restart it"
    back = "back, and the command of --ready succeeds" if rolling.options.ready else "back"
    admin.explain(f"each node is drained, {restart}, and it is undrained when it is {back}")
    if application := admin.target.network.application:
        admin.explain(f"{application.title} chooses the voters itself, so the later steps may change")
    if admin.dry_run:  # a real run shows these lines with its question
        for line in _about_the_cost(admin, rolling):
            admin.tell(line)
    _show_the_limits(admin, rolling, no_proof)


def _short_schedule(admin: InteractiveAdmin, rolling: RollingRestart) -> list[str]:
    schedule = rolling.schedule
    if not schedule.drains:
        return []
    names = listed([rolling.reports[address].called for address in schedule.drains])
    who = "This will" if rolling.options.command else "You will be asked to"
    lines = [f"{who} restart {names}{', in this order' if len(schedule.drains) > 1 else ''}."]
    if left_out := [one.called for one in rolling.reports.values() if one.state is NodeState.LEFT_OUT]:
        lines.append(f"It leaves out {listed(left_out)}.")
    return [*lines, *_about_the_cost(admin, rolling)]


def _about_the_cost(admin: InteractiveAdmin, rolling: RollingRestart) -> Iterator[str]:
    schedule = rolling.schedule
    if schedule.elections:
        leaders = [address for plan in schedule.drains.values() for address in plan.former_leaders]
        times = plural(schedule.elections, "once", f"{schedule.elections} times")
        yield f"The leadership moves {times}. {consequences(leaders, admin.target.network)}"
    if any(plan.takes_vote_of(rolling.reports[address].node) for address, plan in schedule.drains.items()):
        yield "A voter may be made a spare for its restart. It becomes a voter again afterwards."
    if roll_call.is_possible(admin.view.members()):
        yield "dqshell checks that the nodes have caught up, by adding and removing a temporary spare."
    yield f"While a node is down, {others_may_fail(schedule.at_worst)}."


def _steps(rolling: RollingRestart, report: NodeReport) -> list[str]:
    """The steps of a node's drain."""
    plan = rolling.schedule.drains.get(report.node.address)
    if plan is None:
        return []
    return [str(step) for step in plan.steps]


def _show_the_limits(admin: InteractiveAdmin, rolling: RollingRestart, no_proof: bool) -> None:
    """Say if the run skips its checks, or restarts the node of this machine."""
    if no_proof and roll_call.is_possible(admin.view.members()):
        admin.tell(
            "the quorum checks are skipped, because you gave --no-proof. So it is not proven that the other voters "
            "can commit while a node is down"
        )
    if rolling.planner.own in rolling.schedule.drains:
        admin.tell(
            f"{rolling.planner.own} is on this machine. If this machine reboots, run the rolling restart here again "
            "to finish it"
        )


def _planned_members(rolling: RollingRestart, members: Members) -> Members:
    """The members as they will be after the run: all have their roles again, and only the leader may be another one."""
    last = [members, *(plan.after for plan in rolling.schedule.drains.values())][-1]
    if rolling.schedule.last_transfer is not None:
        last = rolling.schedule.last_transfer.applied(last)
    leaders = {one.id for one in last if one.leads}
    return [one.changed(leads=one.id in leaders) for one in members]


def _node_rows(
    admin: InteractiveAdmin,
    rolling: RollingRestart,
    before: Members,
    after: Members | None,
    text: list[str] | None = None,
) -> CommandResult:
    """A result with a row for each node.

    `before` and `after` are the members at the start and at the end of the whole run; `after` is None if it has
    stopped. Without -f, the lines of `text` are shown instead of the rows, so an empty list shows nothing.
    """
    columns = ["node", "name", "role", "state", "exit_code", "seconds", "steps"]
    untouched = (NodeState.PENDING, NodeState.LEFT_OUT, NodeState.DONE_EARLIER)
    rows = []
    for address, report in rolling.reports.items():
        role, steps = ROLE_NAMES[report.node.role], _steps(rolling, report)
        cells = address, report.name or None, role, report.state.value, report.command_exit, report.seconds, steps
        [change] = admin.result(steps=steps, before=before, after=after).rows
        is_changed = not admin.dry_run and report.state not in untouched  # a restart may need no steps
        rows.append({**dict(zip(columns, cells, strict=True)), **change, "changed": is_changed})
    return CommandResult(rows, columns if admin.has_format else columns[:-1], text)


def _summary(rolling: RollingRestart) -> str:
    states = [report.state for report in rolling.reports.values()]
    text = f"Restarted {counted(states.count(NodeState.DONE), 'node')}"
    if NodeState.DONE_EARLIER in states:
        text += f", and {states.count(NodeState.DONE_EARLIER)} in an earlier run"
    if NodeState.LEFT_OUT in states:
        text += f", and left out {states.count(NodeState.LEFT_OUT)}"
    return text
