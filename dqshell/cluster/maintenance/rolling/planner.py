"""Decide whose turn it is in a rolling restart, and whether the cluster allows it now.

A rolling restart drains, restarts and undrains one node after the other; that is the node's "turn". To drain a node is
to prepare the cluster for its absence.

Each election pauses the writes, so the leader comes last, and the leadership moves once. The best voter restarts first
among the followers, because it is to take over in the end. A node notices that another has restarted only when it sends
to it, and loses that message. In this order, no vote for the next leader is sent over such a dead connection. The node
of this machine comes last even if it does not lead, because its reboot ends the run.

`order_nodes` and `foresee` compute the order and the plans from a list of members. But the run takes minutes, in which
the cluster can change. So before each turn, the Planner probes the nodes again, and reacts to what it finds:

    another node is down or drained         the run stops
    a pending node has left the cluster     the run stops
    the leadership has moved by itself      the remaining nodes get a new order
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ....driver import VOTER
from ....driver.routing.advice.absent import Presence
from ....errors import Refused, TimedOut
from ....system.deadline import Deadline
from ....wording import joined
from ...leadership.transfer_guards import must_not_lead_again
from ...membership.cluster_admin import ClusterAdmin
from ...membership.quorum_check import with_roll_calls
from ...planning import drain_records
from ...planning import plan as plans
from ...planning.approval import Approval, Assumptions
from ...planning.choice import best_leader, leader_class, possible_leaders
from ...planning.member_differences import DifferenceKind
from ...planning.plan import Members, Plan, TransferStep
from ...planning.policy import FORMER_LEADER
from ...planning.remedy import remedy
from ...readiness.application_return import wait_until_online
from ...status.absences import how_a_vote_returns
from ...status.elections_result import IF_CUT_OFF
from ...status.quorum import Member, QuorumState
from ...status.stall import probe_for_cure
from ..drain import check_certain, perhaps_shutting_down
from ..undrain import Undrain, has_lent_vote
from .restart_record import RunState, TurnPhase

# Seconds for a new stand-by to get its first data; until then, it looks like a wiped node.
_FIRST_DATA_WAIT_SECONDS = 3.0


def await_members(admin: ClusterAdmin, absent: Collection[str] = ()) -> list[Member]:
    """Probe the members, and give those that are slow or not ready some time. Returns the members.

    All but the `absent` ones are needed. So they are added to `target.awaited`, the nodes that get the whole --timeout
    to answer. If a member has not answered before it was added, the probe is repeated. A new stand-by looks replaced
    by another node until it has data, so a member that looks replaced is given a few seconds, too.
    """
    _, members = admin.members()
    addresses = {one.address for one in members}.difference(absent)
    not_awaited = addresses - admin.target.awaited
    admin.target.awaited |= addresses
    if any(not one.answers and one.address in not_awaited for one in members):
        _, members = admin.members()
    deadline = Deadline(_FIRST_DATA_WAIT_SECONDS)
    while any(one.presence is Presence.REPLACED and one.address in addresses for one in members):
        if not deadline.pause(0.1):
            break
        _, members = admin.members()
    return await_restarted(admin, absent)


def await_restarted(admin: ClusterAdmin, absent: Collection[str] = ()) -> list[Member]:
    """The members, once the restarted voters follow the leader, or their time is up."""
    for address, seconds in admin.policy.restarted.items():
        if address not in absent:
            admin.wait_while_cut_off([address], seconds)
    return admin.known_members()


class Planner:
    """Keeps the order and the leader in `state` up to date. Its methods raise Refused.

    A node goes down only while all others are up and undrained. That is more than the quorum needs. But a node that is
    down may be in its turn of another rolling restart, which we could not notice in any other way.

    absent     the nodes that were down or drained at the start, if the user has chosen to do without them
    lead_once  the nodes on dqlite 1.18.2, which must restart before they lead a second time
    own        the address of the node on this machine, or ""
    """

    def __init__(
        self, admin: ClusterAdmin, members: Members, state: RunState, checks: bool, skips_absent: bool
    ) -> None:
        self._admin = admin
        self._at_start = Plan(members, [])
        self._state = state
        self._checks = checks
        self._skips_absent = skips_absent
        others = self._others(members)
        if not skips_absent:
            _demand_all_up(others, admin, "--force skips nodes that are down or drained, as long as the quorum holds.")
        self._doubts = perhaps_shutting_down(others) if checks and not skips_absent else {}
        self.absent = {one.address for one in others if not one.online or one.drained}
        online = [one.address for one in members if one.online]
        self.lead_once = {address for address in online if must_not_lead_again(address, admin.target.network)}
        local = [one.address for one in admin.view.on_this_machine()]
        self.own = local[0] if len(local) == 1 else ""  # several nodes on one machine are a sandbox
        admin.target.awaited -= self.absent
        admin.policy.former_leaders = state.former_leaders  # the same set, so that each transfer adds to the state

    def foresee(self) -> Schedule:
        """Put the nodes in order, and plan all drains.

        An interrupted run may have left a turn unfinished. If that turn was still DRAINING, its drain is planned again.
        If it had come further, the plans assume that its node has restarted and is undrained.
        """
        state, turn = self._state, self._state.turn
        self._notice_other_leader()
        members = self._admin.known_members()
        done = list(state.restarted)
        if turn is not None and turn.phase is not TurnPhase.DRAINING:
            members = _after_return(turn.address, members)
            if turn.counts:  # otherwise it is left from an earlier rolling restart
                done.append(turn.address)
        wanted = set(state.named or [one.address for one in members])
        self._put_in_order(members, wanted.difference(done, self.absent))
        try:
            schedule = foresee(members, state.order, self._checks, self.lead_once)
        except Refused as error:
            lacks_a_voter = sum(one.role == VOTER for one in members) < 3  # LXD 6 demotes an evacuated member
            if lacks_a_voter and (way_back := how_a_vote_returns(self._admin.view)):
                raise error.amended(advice=way_back.step) from None
            raise
        for address, plan in schedule.drains.items():
            self._doubts.pop(address, None)  # its restart ends the doubt
            check_certain(plan, self._doubts)
        return schedule

    def next_drain(self) -> tuple[Member, Plan]:
        """The node whose turn it is, and the plan to drain it as the cluster is now."""
        state = self._state
        if state.turn is None:
            self._wait_for_application()
        members = await_members(self._admin, self.absent)
        pending = set(state.order)
        # Roles may have changed since the start, because each drain has a plan of its own.
        assumptions = Assumptions(named=pending, ignored=[DifferenceKind.ROLE])
        Approval(self._at_start, scope=assumptions).check(self._admin.view)
        _demand_all_up([one for one in self._others(members) if one.address not in self.absent], self._admin)
        self._notice_other_leader()
        members = self._admin.known_members()
        by_address = {one.address: one for one in members}
        self._put_in_order(members, pending)
        node = by_address[state.order[0]]
        if not node.online:
            raise Refused(f"not done: {node.absence}", advice=node.how_to_get_back)
        return node, _plan_drain(members, state.order, self._checks)

    def _wait_for_application(self) -> None:
        """A node goes down only while the application counts all others as online."""
        if self._skips_absent:
            return
        admin = self._admin
        others = [one.address for one in admin.view.members() if one.address != self._state.order[0]]
        try:
            wait_until_online(others, admin.target, admin.listener)
        except TimedOut as error:
            raise error.amended(advice=f"{error.advice} --force does not wait for other members.") from None

    def note_leader(self) -> None:
        """Remember who leads after a drain, even a failed one, so that a later change of the leader is noticed."""
        if (leader := self._admin.view.leader) is not None:
            self._state.leader = leader.address

    def check_before_restart(self, node: Member) -> None:
        """Check the other members once more, between the node's drain and its restart.

        Another rolling restart may have taken a node down meanwhile.

        An application's new leader may also be late with its heartbeats, so this waits until the application counts the
        others as online. It does not wait if the drain has given the node's vote to another member without the
        application's knowledge. That member sends no heartbeats when it leads, so the wait would be in vain.
        """
        address = node.address
        if node.is_managed and not has_lent_vote(node, self._admin.view.members()):
            self._wait_for_application()
            self._admin.probe_with_leader()
        for member in await_restarted(self._admin, self.absent):
            if not member.online and member.address not in self.absent:
                advice = f"Wait until {member.address} is back."
                if member.answers:
                    advice = probe_for_cure(member.address, self._admin.target, self._admin.listener, advice)
                raise Refused(f"{member.absence}, so {address} must not go down", advice=advice)

    def _others(self, members: Members) -> list[Member]:
        """The members but for the one whose turn it is."""
        turn = self._state.turn
        return [one for one in members if turn is None or one.address != turn.address]

    def _put_in_order(self, members: Members, pending: set[str]) -> None:
        """Set `state.order` for the `pending` nodes. A node whose drain is unfinished comes first."""
        state, turn = self._state, self._state.turn
        first = []
        if turn is not None and turn.phase is TurnPhase.DRAINING:
            first = [turn.address]
        pending = pending.difference(first)
        order = [address for address in state.order if address in pending]  # as the user has seen it
        if set(order) != pending:
            order = order_nodes(members, pending, self.own)
        state.order = [*first, *order]

    def _notice_other_leader(self) -> None:
        """If the leadership has moved without us, the order no longer holds."""
        state, leader = self._state, self._admin.view.leader
        assert leader is not None
        expected = state.leader
        state.leader = leader.address
        if expected in ("", leader.address):
            return
        self._admin.listener.notice(
            f"{leader.address} leads now instead of {expected}, so the remaining restarts are planned again"
        )
        if must_not_lead_again(expected, self._admin.target.network):  # it may have been upgraded since the start
            state.former_leaders.add(expected)
        state.order = []


def _demand_all_up(members: Members, admin: ClusterAdmin, last_resort: str = "") -> None:
    end = " "
    for member in members:
        if member.drained_by_others:
            problem = f"another maintenance is under way: {member.maintenance}"
            advice = f"Try again when {member.address} is back and undrained."
            if member.marker is not None and member.marker.is_rolling:
                advice += " If that rolling restart has stopped, continue it on the machine where it was started."
        elif not member.online:
            problem = member.absence
            advice = member.how_to_get_back
            if member.answers:
                advice = probe_for_cure(member.address, admin.target, admin.listener, IF_CUT_OFF)
                end = "\n"  # the cure may end with a command
        elif member.drained:
            problem = f"{member.address} is drained"
            advice = f"When {member.address} has restarted, undrain it on this machine."
        else:
            continue
        raise Refused(f"not done: {problem}", advice=f"{advice}{end}{last_resort}".rstrip())


def _after_return(address: str, members: Members) -> list[Member]:
    """The members as they will be when this node has restarted, and is undrained."""
    members = [_as_restarted(one) if one.address == address else one for one in members]
    node = next(one for one in members if one.address == address)
    return Undrain(members, node, drain_records.find(node, members)).plan.after


# The order and the plans, as pure functions over plain data.


@dataclass(frozen=True)
class Schedule:
    """What a rolling restart expects to do: the `drains` by address, in their order, and perhaps a `last_transfer`."""

    drains: dict[str, Plan]
    last_transfer: TransferStep | None

    @property
    def elections(self) -> int:
        count = sum(len(plan.next_leaders) for plan in self.drains.values())
        return count if self.last_transfer is None else count + 1

    @property
    def at_worst(self) -> QuorumState:
        """The votes during the restart that leaves the smallest reserve."""
        return min((QuorumState(plan.meanwhile) for plan in self.drains.values()), key=lambda one: one.tolerates)


def order_nodes(members: Members, pending: Collection[str], own: str = "") -> list[str]:
    """The order in which the `pending` nodes restart. `own` is the node on this machine, or "".

    Nodes without a vote come first, so that a command which ruins its node meets one of them. Then come the voters that
    must not lead before their restart.
    """
    ranked = [one for one in members if one.role != VOTER]
    ranked += [one for one in members if not one.leads and (one.needs_restart or one.avoided == FORMER_LEADER)]
    ranked += [*possible_leaders(members), *(one for one in members if one.leads)]
    order = dict.fromkeys(one.address for one in ranked if one.address in pending)
    return sorted(order, key=lambda address: address == own)


def _plan_drain(members: Members, order: Sequence[str], checks: bool) -> Plan:
    """The drain of the first node in `order`, with a quorum check if `checks`. Raises Refused if it is dangerous."""
    node = next(one for one in members if one.address == order[0])
    plan = plans.drain(members, node, later=[one.id for one in members if one.address in order])
    if plan.dangers:
        raise Refused(f"not done: {node.address} cannot go down: {joined(*plan.dangers)}", advice=remedy(plan))
    return with_roll_calls(plan, node) if checks else plan


def foresee(members: Members, order: Sequence[str], checks: bool, lead_once: Collection[str]) -> Schedule:
    """Plan the drains of the nodes in `order`, assuming that each goes as planned. Raises Refused.

    `lead_once` has the nodes on dqlite 1.18.2, which must restart before they lead a second time.
    """
    drains = {}
    for done, address in enumerate(order):
        plan = drains[address] = _plan_drain(members, order[done:], checks)
        members = _after_restart(plan, former_leaders=set(plan.former_leaders).intersection(lead_once))
    moves = any(plan.next_leaders for plan in drains.values())
    return Schedule(drains, transfer_to_best(members) if moves else None)


def _after_restart(plan: Plan, former_leaders: Collection[str]) -> list[Member]:
    """The members when the node that the plan drains has restarted, and is undrained."""
    members = []
    for member in plan.after:
        if member.id == plan.leaves:
            members.append(_as_restarted(member))
        elif member.address in former_leaders:
            members.append(member.changed(avoided=FORMER_LEADER))
        else:
            members.append(member)
    node = next(one for one in members if one.id == plan.leaves)
    return plans.undrain(members, node, {one.id: one.role for one in plan.before}).after


def _as_restarted(member: Member) -> Member:
    """The member as it will be after a restart, which also removes its drain marker."""
    avoided = "" if member.avoided == FORMER_LEADER else member.avoided
    return member.changed(presence=Presence.ONLINE, drained=False, marker=None, needs_restart=False, avoided=avoided)


def transfer_to_best(members: Members) -> TransferStep | None:
    """The transfer to a voter that may lead, and is clearly better than the leader; None if there is none.

    `leader_class` ranks a voter by whether it should not lead, by its place among the preferred leaders, and by whether
    it is far away. A lower class is better.
    """
    leader = next(one for one in members if one.leads)
    best = best_leader(members)
    if best is None or best.avoided or best.drained or leader_class(best, members) >= leader_class(leader, members):
        return None
    return TransferStep(best.id, best.address, leader.id, is_optional=True)
