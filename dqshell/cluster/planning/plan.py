"""Plan changes of the membership before anything is done, with pure functions over plain data.

A plan is a list of steps. Each step knows how it changes the members, and what would be dangerous about it in a given
state. So the plan can be checked at each step in advance, and again while it is carried out (see approval.py).

To "drain" a node is to prepare the cluster for its going down. For the leader 10.0.0.1:9001 of three voters, with one
stand-by, `drain` makes this plan:

    1. move the leadership to 10.0.0.2:9001
    2. make 10.0.0.4:9001 a voter
    3. make 10.0.0.1:9001 a spare

`assign`, `add`, `remove` and `undrain` make the plans for the commands of those names. A command refuses a plan that
has `dangers`, unless it is forced. membership/change.py carries a plan out.

A member is `avoided` if it should not lead, and `is_managed` if its application chooses the roles. `leader_class` ranks
possible leaders, and less is better. `QuorumState.tolerates` is the number of further voters that may fail.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ...driver.routing.advice.absent import Presence
from ...wire.messages import ROLE_NAMES, SPARE, VOTER
from ...wording import counted, listed, plural
from ..status.naming import id_text
from ..status.quorum import Member, QuorumState, absences, without_drained
from .choice import best_leader, leader_class, substitute

type Members = Sequence[Member]


class StepWords(NamedTuple):
    """A step as a plan shows it, and in the forms for an error, which must not read as orders."""

    planned: str
    done: str
    left: str


def _words(verbs: tuple[str, str, str], rest: str) -> StepWords:
    return StepWords(*(f"{verb} {rest}" for verb in verbs))


@dataclass(eq=False)
class AssignStep:
    """Give the member `id` another role, or remove it (None)."""

    id: int
    address: str
    role: int | None

    def __str__(self) -> str:
        return self.words.planned

    @property
    def words(self) -> StepWords:
        if self.role is None:
            return _words(("remove", "removed", "removing"), f"{self.address} from the cluster")
        return _words(("make", "made", "making"), f"{self.address} a {ROLE_NAMES[self.role]}")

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
        if self.role == VOTER:
            to_quorum = self._dangers_to_quorum(members)
            return [*to_quorum, *self._dangers_of_promotion(members, are_named=bool(to_quorum))]
        return [*self._dangers_to_leader(members), *self._dangers_to_quorum(members)]

    def _dangers_to_leader(self, members: Members) -> list[str]:
        if not any(member.id == self.id and member.leads for member in members):
            return []
        if best_leader(members, {self.id}) is None:
            return [f"{self.address} leads, and no other voter can take over"]
        return [f"{self.address} is the leader, and has to hand over first"]

    def _dangers_to_quorum(self, members: Members) -> list[str]:
        after = self.applied(members)
        if not QuorumState(after).voters:
            return [f"{self.address} is the last voter"]
        is_lost = QuorumState(members).works and not QuorumState(after).works
        # Drained nodes may go down at any time, so the quorum must not come to depend on them.
        may_be_lost = QuorumState(without_drained(members)).works and not QuorumState(without_drained(after)).works
        if is_lost or may_be_lost:
            return [f"the quorum would be lost, because {_why_no_quorum(after)}"]
        return []

    def _dangers_of_promotion(self, members: Members, are_named: bool) -> list[str]:
        """`are_named`: another danger says already which members are absent, and why."""
        found = [
            f"{one.address} cannot catch up" if are_named else f"{one.absence}, so it cannot catch up"
            for one in members
            if one.id == self.id and not one.online
        ]
        if down := absences(member for member in members if member.role == VOTER and not member.online):
            which = "" if are_named else f" ({', and '.join(down)})"
            found.append(f"it is unsafe to add a voter while another voter is missing{which}")
        return found


@dataclass(eq=False)
class AddStep:
    """Add a node as a spare, which takes part in nothing."""

    id: int
    address: str
    presence: Presence = Presence.ONLINE

    def __str__(self) -> str:
        return self.words.planned

    @property
    def words(self) -> StepWords:
        return _words(("add", "added", "adding"), f"{self.address} as a spare, with the id {id_text(self.id)}")

    def is_done(self, roles: Mapping[int, int]) -> bool:
        return self.id in roles

    def applied(self, members: Members) -> list[Member]:
        return [*members, self.newcomer]

    @property
    def newcomer(self) -> Member:
        return Member(self.id, self.address, SPARE, presence=self.presence)

    def dangers(self, members: Members) -> list[str]:
        return [] if self.newcomer.online else [self.newcomer.absence]


@dataclass(eq=False)
class TransferStep:
    """Move the leadership from the member `source` to the voter `id`.

    `is_optional`: `source` stays in service, so the step is left out if handing over might harm it.
    """

    id: int
    address: str
    source: int
    is_optional: bool = False

    def __str__(self) -> str:
        return self.words.planned

    @property
    def words(self) -> StepWords:
        return _words(("move", "moved", "moving"), f"the leadership to {self.address}")

    @property
    def next_leaders(self) -> list[str]:
        """The addresses of the nodes that get the leadership, in turn."""
        return [self.address]

    def applied(self, members: Members) -> list[Member]:
        return [member.changed(leads=member.id == self.id) for member in members]

    def dangers(self, members: Members) -> list[str]:
        if any(member.id == self.id and member.needs_restart for member in members):
            return [f"{self.address} must be restarted before it leads again"]
        if not any(member.id == self.id and member.role == VOTER and member.online for member in members):
            return [f"{self.address} is not a voter that answers, so it cannot lead"]
        return []


class ElectionsStep(TransferStep):
    """Make the `turns` the leader, one after the other, to show that they can commit without `node`."""

    def __init__(self, node: Member, leader: Member, turns: Members) -> None:
        last = [leader, *turns][-1]
        super().__init__(last.id, last.address, leader.id, is_optional=True)
        self.node = node
        self.first_leader = leader.address
        self._turns = [one.address for one in turns]

    def __str__(self) -> str:
        return f"{self.words.planned}: move the leadership to {', then to '.join(self._turns)}"

    @property
    def words(self) -> StepWords:
        return _words(
            ("check", "checked", "checking"), f"that the voters can elect each other without {self.node.address}"
        )

    @property
    def next_leaders(self) -> list[str]:
        return self._turns


@dataclass(frozen=True)
class RollCallCheck:
    """Of the `voters` (addresses), `needed` must answer a roll call, to show that they can commit without `node`."""

    node: Member
    voters: Sequence[str]
    needed: int


type Step = AssignStep | AddStep | TransferStep


class Plan:
    """The steps of one change.

    before  the present members
    leaves  the id of a member that goes down after the steps

    `roll_calls` has each check with the number of steps that come before it. A roll call is no step, because it leaves
    the cluster as it was, and needs no consent.
    """

    def __init__(
        self,
        before: Members,
        steps: Sequence[Step],
        leaves: int | None = None,
        roll_calls: Mapping[int, RollCallCheck] | None = None,
    ) -> None:
        self.before = list(before)
        self.steps = list(steps)
        self.leaves = leaves
        self.roll_calls = roll_calls or {}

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
        """The members after all steps, for the time in which the node `leaves` and the drained nodes are down."""
        return without_drained(self.after, self.leaves)

    @property
    def those_down(self) -> str:
        """Words to follow "while", for the node `leaves` and the drained voters; "" if there are no such nodes."""
        away = [one.address for one in self.after if one.id == self.leaves or (one.drained and one.role == VOTER)]
        return f"{listed(away)} {plural(len(away), 'is', 'are')} down" if away else ""

    @property
    def dangers(self) -> list[str]:
        """Reasons not to carry out the plan, as known now, without duplicates.

        If an absent node is added and promoted, only the promotion reports its absence.
        """
        found: list[str] = []
        if (self.steps or self.leaves is not None) and _relies_on_replaced(self.before):
            found.append(f"too few voters count for a quorum, because {_why_no_quorum(self.before)}")
        for step, members in zip(self.steps, self.states, strict=False):
            found += step.dangers(members)
        if self.leaves is not None and QuorumState(self.before).works and not QuorumState(self.meanwhile).works:
            address = next((member.address for member in self.before if member.id == self.leaves), "it")
            why = _why_no_quorum(self.after, self.leaves)
            found.append(f"the quorum would be lost without {address}, because {why}")
        if any(member.id == self.leaves and member.leads for member in self.after):  # any voter may win the election
            unfit = [member.address for member in self.after if member.needs_restart and member.id != self.leaves]
            found += [f"{address} must be restarted before it leads again" for address in unfit]
        explained = {member.absence for member in self.new_voters}
        return [danger for danger in dict.fromkeys(found) if danger not in explained]

    @property
    def new_voters(self) -> list[Member]:
        """The members that get a vote."""
        promoted = {step.id for step in self.steps if isinstance(step, AssignStep) and step.role == VOTER}
        return [member for member in self.after if member.id in promoted]

    @property
    def new_roles(self) -> list[tuple[str, int]]:
        """The members that get another role or the leadership, by address, with their roles."""
        roles = [
            (step.address, step.role) for step in self.steps if isinstance(step, AssignStep) and step.role is not None
        ]
        return [*roles, *((step.address, VOTER) for step in self.steps if isinstance(step, TransferStep))]

    @property
    def next_leaders(self) -> list[str]:
        """The addresses of the nodes that get the leadership, in turn. Each one costs an election."""
        return [address for step in self.steps if isinstance(step, TransferStep) for address in step.next_leaders]

    @property
    def former_leaders(self) -> list[str]:
        """The addresses of the nodes that hand the leadership over, in turn."""
        leaders = [member.address for member in self.before if member.leads] + self.next_leaders
        return leaders[:-1]

    @property
    def leaders_that_must_go(self) -> list[str]:
        """The addresses of those `former_leaders` whose handover is not optional."""
        sources = {step.source for step in self.steps if isinstance(step, TransferStep) and not step.is_optional}
        return [member.address for member in self.before if member.id in sources]

    @property
    def has_check(self) -> bool:
        return any(isinstance(step, ElectionsStep) for step in self.steps)

    def takes_vote_of(self, node: Member) -> bool:
        return node.role == VOTER and not any(one.id == node.id and one.role == VOTER for one in self.after)

    def lines(self) -> list[str]:
        """The plan as text: each step, and then the state of the quorum.

        That state is given before the steps, after them, and while the leaving and the drained nodes are down. A line
        that would only repeat the numbers of its neighbour is left out.
        """
        lines = [f"{number}. {step}" for number, step in enumerate(self.steps, 1)]
        if self.roll_calls:
            lines.insert(0, f"first, {about_roll_call('that the other voters can commit')}")
        before, after, meanwhile = (str(QuorumState(members)) for members in (self.before, self.after, self.meanwhile))
        if before != after:
            lines.append(f"before: {before}")
            if not (self.those_down and after == meanwhile):
                lines.append(f"after:  {after}")
        elif not self.those_down:
            lines.append(f"unchanged: {after}")
        if self.those_down:
            lines.append(f"while {self.those_down}: {meanwhile}")
        return lines


def assign(members: Members, node: Member, role: int) -> Plan:
    """Give `node` a role. If it leads and will not be a voter, move the leadership first."""
    if node.role == role:
        return Plan(members, [])
    steps: list[Step] = [AssignStep(node.id, node.address, role)]
    if role != VOTER:
        steps = [*_hand_over(members, node), *steps]
    return Plan(members, steps)


def add(members: Members, id: int, address: str, role: int, presence: Presence) -> Plan:
    """Add a node, then give it its role."""
    steps: list[Step] = [AddStep(id, address, presence)]
    if role != SPARE:
        steps.append(AssignStep(id, address, role))
    return Plan(members, steps)


def remove(members: Members, node: Member) -> Plan:
    """Remove `node`. If it leads, move the leadership first."""
    steps = [*_hand_over(members, node), AssignStep(node.id, node.address, None)]
    return Plan(members, steps)


def drain(members: Members, node: Member, later: Collection[int] = ()) -> Plan:
    """Take from `node` everything that the cluster would miss while it is down: the leadership, and its vote.

        its application chooses the roles    leave them to it (see `_leaves_roles_alone`)
        its vote is not needed               give it up, as with four voters, where three tolerate as many failures
        a stand-by or spare can take it      promote that one first, then demote the node, so the tolerance never drops
        the node is already down             demote it first, because a dead voter only makes a majority harder to reach
        nobody can take the vote             give it up only if that is better than keeping it

    Other drained nodes may go down, too. So they take over nothing, and their votes are not counted on. `later`: the
    ids of nodes that will be drained after this one. If one of them took over, the leadership would have to move again.
    """

    def plan(*steps: Step) -> Plan:
        return Plan(members, steps, leaves=node.id)

    handover = _hand_over(members, node, later)
    vote_kept = plan(*handover)
    if node.role != VOTER or _leaves_roles_alone(node, vote_kept):
        return vote_kept
    demote = AssignStep(node.id, node.address, SPARE)
    vote_given_up = plan(*handover, demote)
    # `meanwhile` has the members as they are while the node is down.
    tolerated = QuorumState(vote_given_up.meanwhile).tolerates
    successor = substitute(members, node)
    if successor is not None and not node.online:
        return plan(demote, AssignStep(successor.id, successor.address, VOTER))
    if successor is not None and tolerated < QuorumState(members).tolerates:
        return plan(*_promote_and_hand_over(members, node, successor, later), demote)
    if tolerated > QuorumState(vote_kept.meanwhile).tolerates and not vote_given_up.dangers:
        return vote_given_up
    return vote_kept


def _leaves_roles_alone(node: Member, vote_kept: Plan) -> bool:
    """Whether a drain leaves the roles to the application.

    An application gives the vote to another node by itself, when the node shuts down or no longer answers. So we change
    roles only if the cluster would lose its quorum with the plan `vote_kept`, and if `may_lend_vote` allows it.
    """
    if not node.is_managed:
        return False
    return QuorumState(vote_kept.meanwhile).works or not may_lend_vote(node, vote_kept.before)


def may_lend_vote(node: Member, members: Members) -> bool:
    """Whether another member may hold the vote of `node` for a while, and give it back, without the application.

    That is safe unless the application keeps its own copy of each role (`keeps_role`). With its next heartbeat, such an
    application notices that a member has lost its vote, but it never notices that the vote has come back.

    Even then, a cluster of two members is safe, because only one of them votes. The member that borrows this single
    vote becomes the leader. Its application does not know that, and so sends no heartbeat that would reveal the change.
    """
    return not node.keeps_role or len(members) == 2


def _promote_and_hand_over(members: Members, node: Member, successor: Member, later: Collection[int]) -> list[Step]:
    """The steps that give `successor` a vote, and take the leadership from `node`.

    The transfer comes before the promotion, unless `successor` itself must take over. The reason is that among three
    voters, the next leader needs only the vote of the old leader. Among four, it also needs the vote of a third node.
    The request for that vote is lost if it goes over a connection from before a restart, and then nobody leads for
    seconds.
    """
    promote = AssignStep(successor.id, successor.address, VOTER)
    if not node.leads:
        return [promote]
    voter = best_leader(members, {node.id})
    if voter is None or (voter.avoided and not successor.avoided):
        return [promote, TransferStep(successor.id, successor.address, node.id)]
    return [*_hand_over(members, node, later), promote]


def undrain(members: Members, node: Member, roles: Mapping[int, int]) -> Plan:
    """Give back the `roles` (by id) that members had before `node` was drained.

    As in `drain`, voters that are down lose their votes first. Then come the members that get a vote, and then the
    rest. A member other than `node` keeps its present role if the change would make the cluster tolerate fewer
    failures. That happens if somebody has changed the cluster since the drain, so that it now relies on that vote.
    """
    changes = [member for member in members if roles.get(member.id, member.role) != member.role]

    def turn(member: Member) -> tuple[bool, bool, bool]:
        is_dead_voter = member.role == VOTER and not member.online
        gets_vote = roles[member.id] == VOTER
        return not is_dead_voter, not gets_vote, member.id != node.id

    changes.sort(key=turn)
    steps: list[Step] = []
    now: list[Member] = list(members)
    for member in changes:
        change = assign(now, next(one for one in now if one.id == member.id), roles[member.id])
        if member.id == node.id or QuorumState(change.after).tolerates >= QuorumState(now).tolerates:
            steps += change.steps
            now = change.after
    return Plan(members, _with_transfer_first(members, steps))


def _with_transfer_first(members: Members, steps: list[Step]) -> list[Step]:
    """Reorder the steps "promote, transfer, demote", so that the leadership moves before a voter is added.

    `_promote_and_hand_over` explains why a transfer is risky with the additional voter. So a present voter takes over
    first, if there is one that may lead. If the `planned` leader is the better choice, a second transfer gives it the
    leadership at the end. That is safe only among three voters, where the old leader's vote is enough to elect it.
    """
    match steps:
        case [AssignStep() as promote, TransferStep() as transfer, demote] if promote.role == VOTER:
            planned = next(member for member in members if member.id == transfer.id)
            voter = best_leader(members)
            if voter is None or voter.drained or (voter.avoided and not planned.avoided):
                return steps
            steps = [TransferStep(voter.id, voter.address, transfer.source), promote, demote]
            is_better = not planned.avoided and leader_class(planned, members) < leader_class(voter, members)
            if is_better and QuorumState(members).voters <= 3:
                steps.append(TransferStep(planned.id, planned.address, voter.id, is_optional=True))
    return steps


def _hand_over(members: Members, node: Member, later: Collection[int] = ()) -> list[Step]:
    """The steps before `node` can stop leading; none if it does not lead, or if nobody can take over."""
    next_leader = best_leader(members, {node.id}, later)
    if not node.leads or next_leader is None:
        return []
    return [TransferStep(next_leader.id, next_leader.address, node.id)]


def _relies_on_replaced(members: Members) -> bool:
    """Whether too few voters are online for a quorum, and a voter is replaced: another node runs at its address.

    That may be a first node that has lost its data. It can follow the leader, and so keep the cluster working, although
    we do not count its vote.
    """
    voters = [member for member in members if member.role == VOTER]
    return not QuorumState(members).works and any(voter.presence is Presence.REPLACED for voter in voters)


def about_roll_call(what: str) -> str:
    return f"a roll call checks {what}: dqshell adds a temporary spare, and removes it again"


def _why_no_quorum(members: Members, leaves: int | None = None) -> str:
    """Which voters are missing, apart from the node `leaves`."""
    voters = [one for one in members if one.role == VOTER and one.id != leaves]
    reasons = absences(one for one in voters if not one.online)
    reasons += [one.maintenance for one in voters if one.online and one.drained_by_others]
    if drained := [one.address for one in voters if one.online and one.drained and not one.drained_by_others]:
        reasons.append(f"{listed(drained)} {plural(len(drained), 'was', 'were')} drained and may go down")
    return ", and ".join(reasons) or f"the cluster has only {counted(QuorumState(members).voters, 'voter')}"
