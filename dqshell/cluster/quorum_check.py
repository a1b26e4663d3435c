"""Prove that voters can commit together, by passing the leadership from one to the next.

A voter that names the leader may still be useless: it may lag behind, or be unable to connect to the others. No request
shows that. But two things can be seen from outside:

    a node leads               it has every committed change, or it would not have been elected
    another node names it      the leader's connection to that node works; each direction has its own connection

So voters that have led in turn, and have all named each other, are up to date and connected in both directions. A
majority of them can commit alone. That takes one transfer with three voters, and two with five.

Voters go on naming a leader for some seconds after it has fallen mute. So the first leader counts only if it hands over
promptly. If not, an election may have done that, and the node has to lead again. On dqlite 1.18.2, that would endanger
the data (see releases.MIXES_PAGES), so there it does not count.

A node that gives up one of an even number of votes needs no such proof. The majority becomes smaller by one, so the
others who made the old majority make the new one. And they have to commit the change without that node.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import combinations, permutations
from math import inf

from ..driver import VOTER, Listener
from ..driver.quirks.releases import MIXES_PAGES, identify
from ..errors import Abandoned, AdministrationFailed, Error, InterfaceError, Interrupted, NoLeader, Refused
from ..system.interrupts import sleep
from . import transfer
from .plan import AssignStep, Members, Plan, TransferStep, best_leader
from .probe import Poller
from .quorum import Member, majority
from .target import Target
from .transfer import TransferPlan

_REST = 0.25  # seconds between two transfers, in which waiting writers get their turn
_PROMPT = 50.0  # milliseconds; a transfer takes a few, and an election comes after thousands


class ProofStep(TransferStep):
    """Prove that `needed` of the `witnesses` can commit without `node`. They lead in turn, so `node` does not lead
    afterwards. Those beyond the needed ones stand in if one fails."""

    def __init__(self, node: Member, witnesses: Members, needed: int) -> None:
        last = witnesses[needed - 1]
        super().__init__(last.id, last.address, node.id)
        self.node = node
        self.witnesses = list(witnesses)
        self.needed = needed

    def __str__(self) -> str:
        names = _listed([one.address for one in self.witnesses[: self.needed]])
        moves = f": move the leadership to {', then to '.join(self.heirs)}" if self.heirs else ""
        return f"prove that {names} can commit without {self.node.address}{moves}"

    @property
    def heirs(self) -> list[str]:
        return [one.address for one in self.witnesses[: self.needed] if not one.leads]


def is_needed(plan: Plan, node: Member) -> bool:
    """Whether a plan that gives up `node` relies on voters that nothing has proven."""
    if node.role != VOTER:
        return False
    at = _loses_vote(plan, node)
    voters = [one for one in plan.states[at] if one.role == VOTER]
    # A drained voter may help to commit the change, and go down afterwards.
    return at == len(plan.steps) or len(voters) % 2 == 1 or any(one.drained for one in voters if one.id != node.id)


def with_proof(plan: Plan, node: Member) -> Plan | None:
    """The plan with a proof before `node` loses its vote, or else before it goes down; None if too few can give it."""
    vote = _loses_vote(plan, node)
    for at in (vote, len(plan.steps)) if plan.leaves is not None else (vote,):
        begin = at - 1 if at and isinstance(plan.steps[at - 1], TransferStep) else at  # the proof moves the leadership
        members = plan.states[begin]
        then = plan.states[min(at + 1, len(plan.steps))]
        needed = majority(sum(one.role == VOTER for one in then))
        witnesses = _witnesses(members, node)
        if len(witnesses) >= needed:
            steps = [*plan.steps[:begin], ProofStep(node, witnesses, needed), *plan.steps[at:]]
            return Plan(plan.before, steps, plan.leaves, plan.again)
    return None


def _loses_vote(plan: Plan, node: Member) -> int:
    """The index of the step that takes the node's vote; the number of steps if it keeps it."""
    found = (at for at, step in enumerate(plan.steps) if isinstance(step, AssignStep) and step.id == node.id)
    return next(found, len(plan.steps))


def _witnesses(members: Members, node: Member) -> list[Member]:
    """The voters that stay, in the order in which they would lead."""
    excluded = [one.id for one in members if one.drained or one.id == node.id]
    found = [one for one in members if one.leads and one.id not in excluded]
    while (heir := best_leader(members, [*excluded, *(one.id for one in found)])) is not None:
        found.append(heir)
    return found


@dataclass
class Proof:
    """What passing the leadership around has shown, by address.

    heard    for each node that has led, the voters that named it
    failed   why each of these nodes did not take the leadership
    leaders  who led at each look
    """

    heard: dict[str, set[str]] = field(default_factory=dict)
    failed: dict[str, Error] = field(default_factory=dict)
    leaders: list[str] = field(default_factory=list)

    @property
    def has_moved(self) -> bool:
        return len(set(self.leaders)) > 1

    @property
    def problems(self) -> list[str]:
        """The findings, with their likely causes."""
        found = []
        for address, error in self.failed.items():
            causes = f". {transfer.likely_causes(address)}" if isinstance(error, AdministrationFailed) else ""
            found.append(f"{_failure(address, error)}{causes}")
        return [*found, *self.unheard()]

    def unheard(self) -> list[str]:
        """A sentence for each connection between two leaders that does not work."""
        pairs = permutations(self.heard, 2)
        return [f"{other} did not hear {one} while that led" for one, other in pairs if other not in self.heard[one]]

    def fit(self, group: Sequence[str]) -> bool:
        """Whether each of these that has led was named by all the others."""
        return all(self.heard[one].issuperset(group) for one in group if one in self.heard)


def prove_without(step: ProofStep, target: Target, listener: Listener) -> str:
    """Carry out the step, and say what it has proven. Raises Refused if it fails; NoLeader."""
    candidates = [one.address for one in step.witnesses]

    def best_group(proof: Proof) -> Sequence[str]:
        """Of the groups that may still give the proof and include the leader if it can, the one that lacks least."""
        able = [address for address in candidates if address not in proof.failed]
        groups = [group for group in combinations(able, step.needed) if proof.fit(group)]
        if proof.leaders[-1] in able:
            groups = [group for group in groups if proof.leaders[-1] in group or not proof.heard.keys() >= {*group}]
        return min(groups, key=lambda group: len({*group} - proof.heard.keys()), default=())

    proof = _pass_around(best_group, target, listener)
    group = best_group(proof)
    if group and proof.leaders[-1] in group:
        for address, error in proof.failed.items():
            listener.notice(f"{_failure(address, error)}. {transfer.likely_causes(address)}")
        return f"proven: {_listed(group)} can commit without {step.node.address}; {proof.leaders[-1]} leads"
    findings = [_failure(address, error) for address, error in proof.failed.items()]
    able = [address for address in candidates if address not in proof.failed]
    for leader in [address for address in able if address in proof.heard]:
        findings += [f"{one} does not hear {leader}" for one in able if one not in proof.heard[leader]]
    moved = f". The leadership has moved to {proof.leaders[-1]}" if proof.has_moved else ""
    causes = [transfer.likely_causes(address) for address in proof.failed] or [transfer.CHECK_THE_NETWORK]
    raise Refused(
        f"not done: it is not proven that the other voters can commit without {step.node.address}: "
        f"{'; '.join(findings) or 'somebody else moved the leadership'}{moved}",
        advice=f"{causes[0]} Keep {step.node.address} running until that is mended. --force does it anyway.",
    )


def prove_all(voters: Sequence[str], target: Target, listener: Listener) -> Proof:
    """Pass the leadership to each of these voters. Raises NoLeader."""
    return _pass_around(lambda proof: voters, target, listener)


def _pass_around(wanted: Callable[[Proof], Sequence[str]], target: Target, listener: Listener) -> Proof:
    """Move the leadership until each voter that is `wanted` has led or failed. That may depend on the findings."""
    proof = Proof()
    handover = None  # the last one
    while True:
        view = Poller(target, listener).look_with_leader()
        assert view.leader is not None
        leader = view.leader.address
        if proof.leaders and not proof.has_moved and leader != proof.leaders[0]:
            _judge_first(proof, handover, target)
            if (first := proof.leaders[0]) not in proof.heard:
                listener.notice(f"{first} did not hand over promptly, so it counts only if it leads again")
        proof.leaders.append(leader)
        proof.failed.pop(leader, None)
        proof.heard[leader] = {node.address for node in view.voters if node.named_leader == leader}
        heir = next((one for one in wanted(proof) if one not in proof.heard and one not in proof.failed), None)
        if heir is None:
            return proof
        if proof.has_moved:
            sleep(_REST)
        try:
            handover = transfer.plan(view, heir)
        except InterfaceError as refusal:
            handover, proof.failed[heir] = None, refusal
            continue
        if error := _hand_over(handover, target, listener):
            proof.failed[heir] = error


def _judge_first(proof: Proof, handover: TransferPlan | None, target: Target) -> None:
    """Forget that the first leader has led, unless its `handover` was prompt."""
    first, delay = proof.leaders[0], inf
    if handover and handover.took is not None:
        delay = handover.took - 3 * (handover.leader.latency or 0.0)
    if delay < _PROMPT:
        return
    try:
        with target.network.connect(first) as connection:
            must_not_return = identify(connection).may(MIXES_PAGES)
        if must_not_return and delay < 10 * _PROMPT:
            return
        if must_not_return:
            raise Error("it did not hand over promptly, and on dqlite 1.18.2 must not lead again so soon")
    except Error as error:
        proof.failed[first] = error
    del proof.heard[first]


def _hand_over(handover: TransferPlan, target: Target, listener: Listener) -> Error | None:
    """Move the leadership. Returns the error if that fails."""
    listener.waiting(f"moving the leadership to {handover.heir.address}")
    try:
        transfer.move(handover, target, listener, anywhere=False)
    except (Abandoned, Interrupted, NoLeader):
        raise
    except Error as error:
        return error
    finally:
        listener.waiting("")
    return None


def _failure(address: str, error: Error) -> str:
    reason = "" if isinstance(error, AdministrationFailed) else f" ({error.message})"
    return f"{address} could not take the leadership{reason}"


def _listed(addresses: Sequence[str]) -> str:
    return " and ".join(filter(None, [", ".join(addresses[:-1]), addresses[-1]]))
