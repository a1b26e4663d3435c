"""Order the nodes of a rolling restart, and plan the drain of each, with pure functions over plain data.

To drain a node is to prepare the cluster for its absence. Each election pauses the writes, so the leader comes last,
and the leadership moves once. The best voter restarts first among the followers, because it is to take over in the end.
A node notices that another has restarted only when it sends to it, and loses that message. In this order, no vote for
the next leader is sent over such a dead connection.

The node of this machine comes last even if it does not lead, because its reboot ends the run.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ....driver import VOTER
from ....driver.routing.advice.absent import Presence
from ....errors import Refused
from ....wording import joined
from ...membership.quorum_check import with_roll_calls
from ...planning import plan as plans
from ...planning.choice import best_leader, leader_class, possible_leaders
from ...planning.plan import Members, Plan, TransferStep
from ...planning.policy import FORMER_LEADER
from ...planning.remedy import remedy
from ...status.quorum import Member, QuorumState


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


def plan_drain(members: Members, order: Sequence[str], checks: bool) -> Plan:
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
        plan = drains[address] = plan_drain(members, order[done:], checks)
        members = _after_restart(plan, former_leaders=set(plan.former_leaders).intersection(lead_once))
    moves = any(plan.next_leaders for plan in drains.values())
    return Schedule(drains, transfer_to_best(members) if moves else None)


def _after_restart(plan: Plan, former_leaders: Collection[str]) -> list[Member]:
    """The members when the node that the plan drains has restarted, and is undrained."""
    members = []
    for member in plan.after:
        if member.id == plan.leaves:
            members.append(as_restarted(member))
        elif member.address in former_leaders:
            members.append(member.changed(avoided=FORMER_LEADER))
        else:
            members.append(member)
    node = next(one for one in members if one.id == plan.leaves)
    return plans.undrain(members, node, {one.id: one.role for one in plan.before}).after


def as_restarted(member: Member) -> Member:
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
