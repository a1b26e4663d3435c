"""Order the nodes of a rolling restart, and plan the drain of each, with pure functions over plain data.

To drain a node is to prepare the cluster for its absence. Before a voter goes down, a quorum check may have to show
that the others can commit without it, by making them lead in turn (see leadership/quorum_check.py). A node that gets
elected has all committed changes, and it reaches each voter that then names it as the leader. Each election pauses the
writes, so the order is chosen to need few of them. Where no quorum checks are needed, the leader comes last, so the
leadership moves once.

A check needs a majority of voters that have led, and have not restarted since. To save elections, each check reuses
this group from the check before. If a member of the group goes down next, a node that has already restarted takes its
place, and only that node has to lead. With five voters, of which a leads:

    restart  group    the leadership moves
    e        a b c    a -> b -> c
    d        a b c
    a        b c e    c -> e
    b        c e d    e -> d
    c        e d a    d -> a

That is one election for each voter, and no node leads twice without a restart in between, as dqlite 1.18.2 demands.
The member that has led longest ago always leaves the group first, so what is known about the group stays recent.

The node of this machine comes last even if it leads, because its reboot ends the run. With three voters, it then has to
lead again in the second check, except on 1.18.2 (see `plan_drain`).

The order also avoids dead connections. A node notices that another has restarted only when it sends to it, and loses
that message. If the lost message is a vote, nobody leads for seconds. In this order, each next leader can be elected by
a majority that has no dead connection to it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from ....driver import VOTER
from ....errors import Refused
from ....wording import joined
from ...leadership import quorum_check
from ...planning import plan as plans
from ...planning.choice import best_leader, leader_class, possible_leaders, substitute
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


def order_nodes(members: Members, pending: Collection[str], checks: bool, own: str = "") -> list[str]:
    """The order in which the `pending` nodes restart. `checks` is whether quorum checks are made.

    `own` is the node on this machine, whose restart may end the run. It comes last, unless it is marked
    for a restart (`needs_restart`) and checks are needed, because the checks cannot use it until it has restarted.
    """
    leader = next(one for one in members if one.leads)
    needs_checks = checks and quorum_check.is_needed(plans.drain(members, leader), leader)
    # These come first, because no quorum check can use them as they are. Besides, a command that ruins its node should
    # meet one that has no vote.
    unusable = [one.address for one in members if one.role != VOTER]
    unusable += [one.address for one in members if one.role == VOTER and not one.leads and _must_not_lead(one)]
    followers = [one.address for one in possible_leaders(members) if one.address not in unusable]
    followers = [address for address in followers if address in pending]
    if not needs_checks:
        order = _with_last([*unusable, *followers, leader.address], own)
    else:
        # The best leaders form the first group. They restart last, so even on 1.18.2 they may lead in the end.
        followers = _with_last(followers[::-1], own)
        # The first group is the leader and the last `quorum - 1` followers. The other followers restart before it.
        outside_group = max(len(followers) - (QuorumState(members).quorum - 1), 0)
        order = [*unusable, *followers[:outside_group], leader.address, *followers[outside_group:]]
        if not any(one.needs_restart and one.address == own for one in members):
            order = _with_last(order, own)
    return [address for address in order if address in pending]


def _must_not_lead(member: Member) -> bool:
    return member.needs_restart or member.avoided == FORMER_LEADER


def _with_last(addresses: Sequence[str], last: str) -> list[str]:
    return sorted(addresses, key=lambda address: address == last)


def plan_drain(
    members: Members, order: Sequence[str], restarted: Sequence[str], heard: Mapping[str, set[str]] | None
) -> Plan:
    """The drain of the first node in `order`. `heard`: what earlier quorum checks have shown; None to make no check.

    Raises Refused if it is dangerous, or if a check is impossible.

    `heard` maps each node that has led in a check to the voters that named it as their leader. A node in `heard` need
    not lead again, so removing it from there makes it lead if the check needs it. A member is `avoided` if it should
    not lead (again), and `is_managed` if its application chooses the roles.
    """
    node = next(one for one in members if one.address == order[0])
    plan = plans.drain(members, node, later=[one.id for one in members if one.address in order])
    if plan.dangers:
        raise Refused(f"not done: {node.address} cannot go down: {joined(*plan.dangers)}", advice=remedy(plan))
    if heard is None or not quorum_check.is_needed(plan, node):
        return plan
    if node.leads:
        # The leader goes down, and it is the only node that is known to reach the node that restarted last. So forget
        # the earlier results, which makes the other voters lead again. Only the results of `avoided` voters stay.
        heard = {one.address: heard[one.address] for one in members if one.avoided and one.address in heard}
    # Choose for the check the voters that will stay up longest: first the restarted ones, then those that are not to
    # restart (`untouched`), and then those whose turn comes last. Among the restarted ones, the earliest comes first.
    # The others have started after it, so none has a dead connection to it, on which a vote would be lost.
    untouched = [one.address for one in possible_leaders(members) if one.address not in (*restarted, *order)]
    checked = quorum_check.with_check(plan, node, earlier=heard, order=[*restarted, *untouched, *reversed(order)])
    if checked is None and node.is_managed and substitute(members, node) is not None:
        return plan  # the application can give the vote to another member, as it does without us
    if checked is None:
        raise Refused(
            f"not done: dqshell cannot check that the other voters can commit without {node.address}, because "
            + quorum_check.why_impossible(members, node),
            advice="--no-proof restarts the nodes without the quorum checks.",
        )
    return checked


def foresee(
    members: Members,
    order: Sequence[str],
    restarted: Sequence[str],
    heard: Mapping[str, set[str]] | None,
    lead_once: Collection[str],
) -> Schedule:
    """Plan all drains, assuming that each goes as planned. Raises Refused.

    `order` has the nodes that are still to restart, and `restarted` those that are done. `heard` is explained in
    `plan_drain`. `lead_once` has the nodes on dqlite 1.18.2, which must restart before they lead a second time.
    """
    everyone = {one.address for one in members}
    known = None if heard is None else dict(heard)
    drains = {}
    for done, address in enumerate(order):
        plan = drains[address] = plan_drain(members, order[done:], [*restarted, *order[:done]], known)
        leaders = [one.address for one in members if one.leads] + plan.next_leaders
        if known is not None:
            if plan.has_check:
                # Assume that the check passes, so that all nodes name each of its leaders.
                known.update(dict.fromkeys(leaders, everyone))
            known.pop(address, None)
        members = _after_restart(plan, former_leaders=set(leaders[:-1]).intersection(lead_once))
    moves = any(plan.next_leaders for plan in drains.values())
    if heard is None or not moves:
        return Schedule(drains, None)
    return Schedule(drains, transfer_to_best(members))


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
    return member.changed(online=True, cut_off=False, drained=False, marker=None, needs_restart=False, avoided=avoided)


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
