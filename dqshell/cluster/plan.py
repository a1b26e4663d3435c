"""Plan changes of the membership before anything is done, with pure functions over plain data.

A plan is a list of steps. Each step knows how it changes the members, and what would be dangerous about it in a given
state. So the plan can be checked at each step in advance, and again before each step while it is carried out.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, combinations
from typing import TYPE_CHECKING

from ..driver import ROLE_NAMES, SPARE, STANDBY, VOTER
from ..errors import NOTHING_CHANGED, Cancelled, Error, Interrupted, PartlyDone
from .quorum import Member, Standing

Members = Sequence[Member]

_NEAR = 5.0  # milliseconds that make no difference


@dataclass(eq=False)
class AssignStep:
    """Give the member `id` another role, or remove it (None)."""

    id: int
    address: str
    role: int | None

    def __str__(self) -> str:
        if self.role is None:
            return f"remove {self.address} from the cluster"
        return f"make {self.address} a {ROLE_NAMES[self.role]}"

    def is_done(self, roles: Mapping[int, int]) -> bool:
        """Whether a list of members (roles by id) shows that the step was done."""
        return roles.get(self.id) == self.role

    def applied(self, members: Members) -> list[Member]:
        """The members after the step."""
        if self.role is None:
            return [member for member in members if member.id != self.id]
        return [member.changed(role=self.role) if member.id == self.id else member for member in members]

    def dangers(self, members: Members) -> list[str]:
        """Reasons not to do the step now; empty if there are none."""
        now = self.applied(members)
        found = []
        if self.role != VOTER and any(member.id == self.id and member.leads for member in members):
            has_heir = best_leader(members, {self.id}) is not None
            why = ": the leadership has to move first" if has_heir else ", and no other voter answers to take over"
            found.append(f"{self.address} leads{why}")
        if not Standing(now).voters:
            found.append(f"{self.address} is the last voter")
        elif Standing(members).works and not Standing(now).works:
            found.append(f"the quorum would be lost: {Standing(now)}")
        elif Standing(_without_drained(members)).works and not (then := Standing(_without_drained(now))).works:
            found.append(f"{_while_down(now)}, the quorum would be lost: {then}")
        if self.role != VOTER:
            return found
        if any(member.id == self.id and not member.online for member in members):
            found.append(f"{self.address} does not answer, so it cannot catch up")
        down = [member.absence for member in members if member.role == VOTER and not member.online]
        if down:
            found.append(f"{', '.join(down)}: a voter is not added while another one is down")
        return found


@dataclass(eq=False)
class AddStep:
    """Add a node as a spare, which takes part in nothing."""

    id: int
    address: str
    online: bool = True

    def __str__(self) -> str:
        return f"add {self.address} as a spare, with the id {self.id:x}"

    def is_done(self, roles: Mapping[int, int]) -> bool:
        return self.id in roles

    def applied(self, members: Members) -> list[Member]:
        return [*members, Member(self.id, self.address, SPARE, online=self.online)]

    def dangers(self, members: Members) -> list[str]:
        return [] if self.online else [f"{self.address} does not answer"]


@dataclass(eq=False)
class TransferStep:
    """Move the leadership from the member `source` to another voter."""

    id: int
    address: str
    source: int

    def __str__(self) -> str:
        return f"move the leadership to {self.address}"

    @property
    def heirs(self) -> list[str]:
        """The addresses of the nodes that get the leadership, in turn."""
        return [self.address]

    def applied(self, members: Members) -> list[Member]:
        return [member.changed(leads=member.id == self.id) for member in members]

    def dangers(self, members: Members) -> list[str]:
        if any(member.id == self.id and member.needs_restart for member in members):
            return [f"{self.address} must be restarted before it leads again"]
        able = any(member.id == self.id and member.role == VOTER and member.online for member in members)
        return [] if able else [f"{self.address} is not a voter that answers, so it cannot lead"]


if TYPE_CHECKING:
    Step = AssignStep | AddStep | TransferStep


class Plan:
    """Steps that start from the present members, `before`. `leaves`: the id of a member that is about to go down.
    `again`: makes the same plan for other members."""

    def __init__(
        self,
        before: Members,
        steps: Sequence[Step],
        leaves: int | None = None,
        again: Callable[[Members], Plan] | None = None,
    ) -> None:
        self.before = list(before)
        self.steps = list(steps)
        self.leaves = leaves
        self.again = again or (lambda members: Plan(members, steps, leaves))

    @property
    def states(self) -> list[list[Member]]:
        """The members before the first step, and after each step."""
        states = [self.before]
        for step in self.steps:
            states.append(step.applied(states[-1]))
        return states

    @property
    def after(self) -> list[Member]:
        """The members after all steps."""
        return self.states[-1]

    @property
    def meanwhile(self) -> list[Member]:
        """The members after that, while the leaving node and the drained ones are down."""
        return _without_drained(self.after, self.leaves)

    @property
    def dangers(self) -> list[str]:
        """Reasons not to carry out the plan, as known now, without duplicates."""
        found: list[str] = []
        for step, members in zip(self.steps, self.states, strict=False):
            found += step.dangers(members)
        if self.leaves is not None and Standing(self.before).works and not Standing(self.meanwhile).works:
            found.append(f"{_while_down(self.after, self.leaves)}, the quorum is lost: {Standing(self.meanwhile)}")
        if any(member.id == self.leaves and member.leads for member in self.after):  # an election would follow
            unfit = [member.address for member in self.after if member.needs_restart and member.id != self.leaves]
            found += [f"{address} must be restarted before it leads again" for address in unfit]
        return list(dict.fromkeys(found))

    @property
    def new_roles(self) -> list[tuple[str, int]]:
        """The members that get another role or the leadership, by address, with their roles."""
        roles = [
            (step.address, step.role) for step in self.steps if isinstance(step, AssignStep) and step.role is not None
        ]
        return [*roles, *((step.address, VOTER) for step in self.steps if isinstance(step, TransferStep))]

    def lines(self) -> list[str]:
        """The plan as text: each step, and the numbers before and after."""
        lines = [f"{number}. {step}" for number, step in enumerate(self.steps, 1)]
        lines += [f"before: {Standing(self.before)}", f"after:  {Standing(self.after)}"]
        if when := _while_down(self.after, self.leaves):
            lines.append(f"{when}: {Standing(self.meanwhile)}")
        return lines


def assign(members: Members, node: Member, role: int) -> Plan:
    """Give `node` a role. If it leads and will not be a voter, move the leadership first."""
    if node.role == role:
        return Plan(members, [])
    first = [] if role == VOTER else _hand_over(members, node)
    steps = [*first, AssignStep(node.id, node.address, role)]
    return Plan(members, steps, again=lambda now: assign(now, _still_present(now, node), role))


def add(members: Members, id: int, address: str, role: int, online: bool) -> Plan:
    """Add a node, then give it its role."""
    steps: list[Step] = [AddStep(id, address, online)]
    if role != SPARE:
        steps.append(AssignStep(id, address, role))
    return Plan(members, steps)


def remove(members: Members, node: Member) -> Plan:
    """Remove `node`. If it leads, move the leadership first."""
    steps = [*_hand_over(members, node), AssignStep(node.id, node.address, None)]
    return Plan(members, steps, again=lambda now: remove(now, _still_present(now, node)))


def drain(members: Members, node: Member) -> Plan:
    """Take from `node` everything that the cluster would miss while it is down: the leadership, and its vote.

        its vote is not needed               give it up (one of an even number of votes)
        a stand-by or spare can take it      promote that one first, then demote the node, so the tolerance never drops
        the node is already down             demote it first, because a dead voter only makes a majority harder to reach
        nobody can take the vote             give it up only if that is better than keeping it

    Other drained nodes may go down, too. So they take over nothing, and their votes are not counted on.
    """

    def plan(*steps: Step) -> Plan:
        return Plan(members, steps, node.id, again=lambda now: drain(now, _still_present(now, node)))

    leading = _hand_over(members, node)
    kept = plan(*leading)
    if node.role != VOTER:
        return kept
    retire = AssignStep(node.id, node.address, SPARE)
    given_up = plan(*leading, retire)
    successor = substitute(members, node)
    needed = not node.online or Standing(given_up.meanwhile).tolerates < Standing(members).tolerates
    if successor is not None and needed:
        promote = AssignStep(successor.id, successor.address, VOTER)
        if not node.online:
            return plan(retire, promote)
        leading = leading or ([TransferStep(successor.id, successor.address, node.id)] if node.leads else [])
        return plan(promote, *leading, retire)
    better = Standing(given_up.meanwhile).tolerates > Standing(kept.meanwhile).tolerates
    return given_up if better and not given_up.dangers else kept


def undrain(members: Members, node: Member, roles: Mapping[int, int]) -> Plan:
    """Give back the `roles` (by id) that members had before `node` was drained.

    Voters come first, but after dead ones that lose their vote, as in `drain`. Another member keeps its vote if the
    cluster would otherwise tolerate fewer failures than now: somebody has changed it since the drain, and relies on
    that vote.
    """
    changes = [member for member in members if roles.get(member.id, member.role) != member.role]

    def turn(member: Member) -> tuple[bool, bool, bool]:
        return member.role != VOTER or member.online, roles[member.id] != VOTER, member.id != node.id

    changes.sort(key=turn)
    steps: list[Step] = []
    now: list[Member] = list(members)
    for member in changes:
        found = next(other for other in now if other.id == member.id)
        change = assign(now, found, roles[member.id])
        if member.id == node.id or Standing(change.after).tolerates >= Standing(members).tolerates:
            steps += change.steps
            now = change.after
    return Plan(members, steps)


def best_leader(members: Members, excluded: Collection[int] = ()) -> Member | None:
    """The best new leader among the voters that answer and need no restart; None if there is none.

    Prefer one that is not drained, then one in another failure domain than the leader, then the fastest.
    """
    leader = next((member for member in members if member.leads), None)
    able = [m for m in members if m.role == VOTER and m.online and not m.leads and m.id not in excluded]
    able = [member for member in able if not member.needs_restart]
    here = leader.domain if leader else None
    return min(able, key=lambda m: (m.drained, m.domain == here, *_distance(m)), default=None)


def substitute(members: Members, leaving: Member) -> Member | None:
    """The best node to take the vote of `leaving`, among those that answer and are not drained.

    Prefer the failure domain with the fewest voters, then a stand-by, which already has the data, then the lighter and
    the faster one.
    """
    others = [member for member in members if member.id != leaving.id]
    domains = [member.domain for member in others if member.role == VOTER]
    return min(
        (member for member in others if member.role != VOTER and member.online and not member.drained),
        key=lambda m: (domains.count(m.domain), m.role != STANDBY, m.weight or 0, *_distance(m)),
        default=None,
    )


# What may help if a plan is refused: the text, the members that it concerns, and the members after it.
_REMEDIES: Sequence[tuple[str, Callable[[Member], bool], Callable[[Members], Members]]] = (
    (
        "start {}",
        lambda one: not one.answers and not one.replaced,
        lambda members: [one if one.replaced or one.cut_off else one.changed(online=True) for one in members],
    ),
    (
        "mend the network between the leader and {}",
        lambda one: one.cut_off,
        lambda members: [one.changed(online=True, cut_off=False) if one.cut_off else one for one in members],
    ),
    (
        "restart {}",
        lambda one: one.needs_restart,
        lambda members: [one.changed(needs_restart=False) for one in members],
    ),
    (
        "undrain {}",
        lambda one: one.drained,
        lambda members: [one.changed(drained=False) for one in members],
    ),
    (
        "remove {} (another node runs there)",
        lambda one: one.replaced,
        lambda members: [one for one in members if not one.replaced],
    ),
)


def remedy(plan: Plan) -> str:
    """The fewest steps after which the plan would be safe, found by trying them, as a sentence; "" if none helps."""
    absent = [step.address for step in plan.steps if isinstance(step, AddStep) and not step.online]
    if absent:
        return f"Start {' and '.join(absent)} first."
    voting = {member.id for member in plan.before if member.role == VOTER}
    voting |= {step.id for step in plan.steps if isinstance(step, AssignStep) and step.role == VOTER}
    steps = []
    for text, is_concerned, change in _REMEDIES:
        concerned = [one for one in plan.before if one.id in voting and one.id != plan.leaves and is_concerned(one)]
        if concerned:
            steps.append((text.format(" and ".join(member.address for member in concerned)), change))
    another = "add another voter", lambda members: [*members, Member(0, "", VOTER)]
    for possible in (steps, [*steps, another]):
        for chosen in chain.from_iterable(combinations(possible, count) for count in range(len(possible) + 1)):
            members: Members = plan.before
            for _, change in chosen:
                members = change(members)
            if not plan.again(members).dangers:
                text = " and ".join(text for text, _ in chosen)
                return f"{text[:1].upper()}{text[1:]} first." if text else ""
    return ""


def _still_present(members: Members, node: Member) -> Member:
    return next((member for member in members if member.id == node.id), node)


def _hand_over(members: Members, node: Member) -> list[Step]:
    """The steps before `node` can stop leading; none if it does not lead, or if nobody can take over."""
    heir = best_leader(members, {node.id}) if node.leads else None
    return [] if heir is None else [TransferStep(heir.id, heir.address, node.id)]


def _without_drained(members: Members, leaves: int | None = None) -> list[Member]:
    """The members while the node `leaves` is down, and the drained ones, which may go down at any time."""
    return [one.changed(online=False) if one.drained or one.id == leaves else one for one in members]


def _while_down(members: Members, leaves: int | None = None) -> str:
    """When there may be fewer voters than now, because the node `leaves` and the drained ones are down; "" if never."""
    drained = [one.address for one in members if one.role == VOTER and one.drained and one.id != leaves]
    were, are = ("were", "are") if len(drained) > 1 else ("was", "is")
    names = f"{' and '.join(drained)}, which {were} drained"
    if leaves is None:
        return f"while {names}, {are} down" if drained else ""
    return f"while it is down, and so {are} {names}" if drained else "while it is down"


def after_steps(error: Error | Cancelled, done: Sequence[str], left: Sequence[str] = ()) -> Error | Cancelled:
    """Add to the error which steps were `done` before it, and which are `left`.

    If its exit code says that nothing was changed, it becomes PartlyDone.
    """
    if not done or isinstance(error, PartlyDone):
        return error
    if isinstance(error, Cancelled):
        error = Interrupted("interrupted")
    message = f"{error.message}. Done before: {'; '.join(done)}" + (f". Not done: {'; '.join(left)}" if left else "")
    if error.exit_code not in NOTHING_CHANGED:
        error.message = message
        return error
    return PartlyDone(message, code=error.code, node=error.node, advice=error.advice)


def _distance(member: Member) -> tuple[float, int]:
    """Nodes at almost the same distance keep a fixed order, so that the next plan chooses the same one."""
    return (member.latency or 0.0) // _NEAR, member.id
