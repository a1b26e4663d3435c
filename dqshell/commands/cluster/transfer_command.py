"""Move the leadership to another voter.

The command `transfer` plans the move, asks, and lets dqshell/cluster/leadership/transfer.py carry it out. The leader
may change while the question waits for its answer, so the move is planned again afterwards. Suppose that the user has
agreed to a move from A to B, and C leads by then:

    transfer B                     moves the leadership from C to B
    transfer                       does nothing, because any voter but A was good enough
    transfer B --expect-leader A   is refused
"""

from functools import partial

import click

from ...cluster.leadership import transfer as moving
from ...cluster.leadership.handover import TransferPlan
from ...cluster.planning.approval import TRY_AGAIN
from ...cluster.planning.plan import Plan, TransferStep
from ...cluster.planning.recheck import under_approval
from ...driver import VOTER
from ...errors import Refused
from ..framework.call import Call
from ..framework.interactive_admin import InteractiveAdmin, database_option, unsafe_option
from ..framework.options import dry_run_option, show_options, yes_option
from ..framework.parsing import Command, ValueKind
from ..framework.result import CommandResult

_NOTICEABLE_GAP_MS = 1000.0


@click.command(cls=Command, changes=True)
@click.argument("voter", type=ValueKind("VOTER"), required=False)
@click.option(
    "--expect-leader",
    type=ValueKind("NODE"),
    help="move the leadership only if NODE is the leader now; otherwise exit with 7",
)
@click.option(
    "--away-from",
    type=ValueKind("NODE"),
    help="move the leadership only if NODE is the leader now; otherwise do nothing, and succeed",
)
@database_option
@unsafe_option
@yes_option
@dry_run_option
@show_options
def transfer(
    call: Call, voter: str | None = None, *, expect_leader: str | None, away_from: str | None
) -> CommandResult | None:
    """Move the leadership to VOTER, which you name by its address, host, name or id, or as `self`. Without VOTER,
    dqshell chooses the next leader. Open transactions may be rolled back.

    Examples:
      dqshell transfer
      dqshell transfer --yes 10.0.0.2:9001
      dqshell transfer --yes --away-from self

    You may shorten VOTER to the beginning of an address or id, if only one node matches. A complete IP address is never
    taken as an abbreviation, so 10.0.0.2 does not select 10.0.0.21.

    To influence which voter dqshell chooses, use the settings preferred_leaders and never_lead, which dqshell-config(5)
    describes. Otherwise, dqshell prefers a voter that answers quickly, and that is in another failure domain than the
    leader. If the chosen voter cannot take over, dqshell tries the next one.

    From dqlite 1.18.2 on, a handover during a write can damage the leader's data. So dqshell holds the write lock while
    the leadership moves, and exits with 7 if it does not get the lock within --wait seconds. It locks every
    database that `dqshell databases` lists from a current data directory. Without such a directory, it locks the
    databases that you have used, and says so. If it knows none, name your application's database with --database.

    The command waits until the new leader and a majority of the voters have confirmed the transfer, but for at most
    --wait seconds.
    """
    admin = call.admin()
    console, target = admin.console, admin.target
    view = admin.probe_with_leader()
    admin.use_database(call.values["database"], call.which_databases)
    plan = moving.plan(view, voter, expected=expect_leader, away_from=away_from, policy=admin.policy)
    before, chosen = admin.known_members(), plan.next_leader.address
    result = partial(admin.result, before=before, leader=chosen, leaderless_ms=None)
    if plan.is_done:  # there is nothing to move
        return result(f"{chosen} leads already", steps=[], after=before)
    admin.warn_if_taken_back([(chosen, VOTER)])  # warns if the application would demote that voter
    step = TransferStep(plan.next_leader.id or 0, chosen, plan.leader.id or 0)
    costs = [moving.consequences([plan.leader.address], target.network)]
    if risk := moving.risk_to_quorum(Plan(before, [step]), target.network):
        costs.append(risk)
    if admin.dry_run and not admin.has_format and (line := admin.unprotected([plan.leader.address])):
        costs.append(line)  # so that the first line stays the plan
    admin.check_handovers([plan.leader.address])
    if admin.dry_run:
        return result(plan.in_words("would move"), *costs, steps=[step], after=step.applied(before)).wrapped()
    # The transfer is bound to the chosen voter if the user has named it, or is asked. With only --yes, any will do.
    is_bound = voter is not None or console.will_ask
    summary = [admin.with_names(f"The {plan}."), *costs]  # this reads the names while their source still leads
    approval = admin.approve(Plan(before, [step] if is_bound else []), str(plan), summary if console.will_ask else [])
    plan = _from_present_leader(plan, admin, is_named=voter is not None, is_bound=is_bound)
    if plan.is_done:
        now = plan.leader.address
        return result(f"{now} leads already", steps=[], after=admin.known_members(), leader=now)
    approval.begin_transfers()  # from here on, a change of the leader does not cancel the approval
    with under_approval(approval, target, console, admin.policy):
        leader, gap = moving.move(plan, target, console, anywhere=voter is None, policy=admin.policy)
    if gap is not None:  # the milliseconds without a leader
        console.detail(f"{plan.leader.address} -> {leader}, no leader for {gap:.0f} ms")
        if gap >= _NOTICEABLE_GAP_MS:
            console.notice(f"the cluster had no leader for {gap / 1000:.0f} s")
    moved = result(
        f"{leader} leads now, instead of {plan.leader.address}.",
        steps=[f"move the leadership to {leader}"],
        after=admin.members_afterwards(),
        leader=leader,
        leaderless_ms=None if gap is None else round(gap),
    )
    call.show(moved.wrapped())  # shown now, because the prompt's session reconnects next, which may fail
    call.leadership_moved()
    return None


def _from_present_leader(shown: TransferPlan, admin: InteractiveAdmin, is_named: bool, is_bound: bool) -> TransferPlan:
    """Plan the `shown` transfer again, from the probe that followed the user's answer.

    `is_named`: the user has named the next leader. `is_bound`: the user has named it, or has agreed to that very node.
    Raises Refused if --expect-leader no longer holds.
    """
    view = admin.view
    assert view.leader is not None
    leader = view.leader.address
    wanted = shown.next_leader.address if is_bound else None
    if leader != shown.leader.address:
        if shown.is_guarded:  # by --expect-leader
            raise Refused(
                f"{leader} leads, not {shown.leader.address}, so the leadership was not moved", advice=TRY_AGAIN
            )
        if not is_named:
            wanted = leader  # any voter but the former leader was good enough, so there is nothing to move
        admin.console.notice(f"{leader} leads now instead of {shown.leader.address}")
    return moving.plan(view, wanted, expected=leader if shown.is_guarded else None, policy=admin.policy)
