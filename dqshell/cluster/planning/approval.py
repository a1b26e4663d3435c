"""Check that a plan is still valid for the cluster as it is now. The user has approved only the plan as shown.

Suppose that the user is asked whether to remove the voter 10.0.0.3:9001, and 10.0.0.2:9001 dies before they answer. The
plan was safe when it was shown, but would now lose the quorum. So `Approval.check` runs after the answer and before
each step, and raises ApprovalLapsed. A plan "gives up" a member if it removes it, takes its vote, or drains it, which
means that it prepares the cluster for that member going down.

The members are compared with those that the plan expects at this step, so our own steps are no difference. Whether a
difference matters depends on what the plan does with that member:

    any plan                    it is another cluster, or a step has become dangerous
    a step names the member     it has left, was replaced, or has got or lost a vote. If it is removed: any other role
    it gets a vote, or leads    it has stopped answering, or was drained
    the plan gives up a voter   any voter has come or gone, has stopped answering, or was drained
    the plan drains a node      any other member was drained; or that node leads now, and no step changes that

An application may give a dead voter's vote to another member by itself. That only makes it safer to remove or demote
the dead node, so this difference does not matter.

If a person was asked, two more differences matter: the member that is given up answers again, or it leads now. The plan
would then have had steps or warnings that this person has not seen. --force with --yes approves any danger in advance,
so changes of the other voters then matter only if the plan has a round of elections.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ...driver import SPARE, VOTER
from ...driver.routing.advice.absent import Presence
from ...errors import Error, Refused
from ...shell_command import shell_command
from ...wording import joined
from ..status.cluster_view import View
from ..status.quorum import Member, QuorumState
from .member_differences import (
    MEMBERSHIP_CHANGES,
    REACHABILITY_CHANGES,
    DifferenceKind,
    MemberDifference,
    differences,
    signs_of_another_cluster,
)
from .plan import AssignStep, Members, Plan, TransferStep

_CHANGED = "The cluster has changed while this command was running"
TRY_AGAIN = f"{_CHANGED}. Check the nodes, and try again if that is still needed."

# The changes after which a member cannot be relied on.
_UNFIT = (DifferenceKind.DOWN, DifferenceKind.CUT_OFF, DifferenceKind.DRAINED)


class NotDone(Refused):
    """A change of the cluster is refused. A caller that goes on, or fails in another way, can quote `why`."""

    def __init__(self, why: str, advice: str | None = None) -> None:
        super().__init__(f"not done: {why}", advice=advice)
        self.why = why


class ApprovalLapsed(NotDone):
    """The cluster is no longer as the plan has assumed."""


@dataclass(frozen=True)
class Assumptions:
    """What a command assumes about the cluster, beyond what the steps of its plan show.

    named      the addresses of the members that the command is about
    needed     the addresses of members that must also stay in service
    on_voters  the command depends on who the voters are, and on whether a `named` member leads
    ignored    the kinds of changes that the command deals with itself
    """

    named: Collection[str] = ()
    needed: Collection[str] = ()
    on_voters: bool = False
    ignored: Collection[DifferenceKind] = ()


class Approval:
    """A plan that may be carried out, and how far that has come.

    was_asked  a person has seen the plan, and has answered
    scope      what the command assumes beyond the steps
    lapsed_by  the differences that have ended the approval; empty while it holds
    spared     the addresses of voters that a roll call has done without, so that their state does not matter

    If the plan is a drain, `plan.leaves` is the id of the drained member, and `_leaving` is that member. A step whose
    `role` is None removes its member. `next_leaders` are the nodes that get the leadership in the steps of a plan.
    """

    def __init__(
        self, plan: Plan, *, force: bool = False, was_asked: bool = False, scope: Assumptions | None = None
    ) -> None:
        self.plan = plan
        self.lapsed_by: list[MemberDifference] = []
        self.spared: set[str] = set()
        self._force = force
        self._was_asked = was_asked
        self._scope = scope or Assumptions()
        self._leaving = next((one for one in plan.before if one.id == plan.leaves), None)
        self._states = plan.states
        self._position = 0  # the number of steps that are done
        self._is_moving_leadership = False

    def advance_to(self, position: int) -> None:
        """This many steps are done."""
        self._position = position
        self.end_transfers()

    def begin_transfers(self) -> None:
        """Ignore changes of who leads, answers and follows: the step may cause them, and judges them itself."""
        self._is_moving_leadership = True

    def end_transfers(self) -> None:
        self._is_moving_leadership = False

    def check(self, view: View, ignored: Collection[DifferenceKind] = ()) -> None:
        """Raise ApprovalLapsed if the cluster differs in a way that matters.

        If no difference matters by itself, but together they make a step dangerous, then all of them matter, except for
        a change of the leader.
        """
        members = view.members()
        check_same_cluster(self._expected, members)
        found = [one for one in self._differences(members) if one.change not in ignored]
        dangers = self._new_dangers(members) if found else []
        mattering = [one for one in found if self._matters(one, members)]
        if dangers and not mattering:
            mattering = [one for one in found if one.change is not DifferenceKind.LEADS]
        if mattering:
            self.lapsed_by = mattering
            message = f"the cluster has changed while this command was running. {_sentences(mattering)}"
            if dangers:
                message += f". Going on would be dangerous: {joined(*dangers)}"
            raise ApprovalLapsed(message, advice=f"{_check_the_nodes()} before you try again.")

    def meets_another_drain(self, view: View) -> bool:
        """Whether this is a drain, and another node has got a drain marker since it was planned."""
        if self._leaving is None:
            return False
        found = self._differences(view.members())
        return any(one.change is DifferenceKind.DRAINED and one.address != self._leaving.address for one in found)

    def explained(self, error: Error, view: View) -> Error:
        """Add to the error of a failed step how the members have changed, in place of advice that guesses the cause.

        Only unplanned changes of voters and of the members that the plan is about are named. If there are none, the
        error is returned as it is.
        """
        failed_part = Plan(self._expected, self._steps_left.steps[:1])
        if view.authority is None or failed_part.has_check:  # no authority: no node lists our members
            return error  # a round of elections tells what it has seen of each voter
        found = [
            one
            for one in differences(self._expected, view.members())
            if one.change in (*MEMBERSHIP_CHANGES, DifferenceKind.DOWN)
            and (one.was_voter or one.address in self._subjects)
            and not self._is_planned(one)
        ]
        if not found:
            return error
        if any(one.address == view.authority.address and one.presence is Presence.REPLACED for one in found):
            found = [one for one in found if one.change is not DifferenceKind.LEFT]  # a stranger's list proves nothing
        advice = f"{_check_the_nodes()} before you change anything else."
        if all(one.presence is Presence.SILENT for one in found):  # our own request may keep them busy
            advice = error.advice
        return error.amended(advice=f"{_CHANGED}. {_sentences(found)}. {advice}".rstrip())

    @property
    def _expected(self) -> Members:
        """The members as the plan expects them to be after the steps that are done."""
        return self._states[self._position]

    @property
    def _steps_left(self) -> Plan:
        return Plan(self._expected, self.plan.steps[self._position :], self.plan.leaves)

    @property
    def _subjects(self) -> set[str]:
        """The addresses of the members that the rest of the plan is about."""
        left = self._steps_left
        in_steps = {*left.next_leaders, *(step.address for step in left.steps)}
        return {*self._scope.named, *self._scope.needed, *in_steps, *self._given_up}

    @property
    def _given_up(self) -> set[str]:
        """The addresses of the members that are yet to lose their vote, to be removed, or to go down."""
        voters = {one.address for one in self._expected if one.role == VOTER}
        steps = [step for step in self._steps_left.steps if isinstance(step, AssignStep) and step.role != VOTER]
        found = {step.address for step in steps if step.role is None or step.address in voters}
        return found if self._leaving is None else {*found, self._leaving.address}

    @property
    def _ignores_dangers(self) -> bool:
        return self._force and not self._was_asked

    @property
    def _rests_on_voters(self) -> bool:
        """Whether the rest of the plan is safe only with the voters that it has assumed."""
        if self._scope.on_voters or self._steps_left.has_check:
            return True
        voters = {one.address for one in self.plan.before if one.role == VOTER}
        return bool(voters & self._given_up) and not self._ignores_dangers

    def _differences(self, members: Members) -> list[MemberDifference]:
        ignored = set(self._scope.ignored)
        if self._is_moving_leadership:
            ignored |= {*REACHABILITY_CHANGES, DifferenceKind.LEADS}
        found = differences(self._expected, members)
        return [one for one in found if one.change not in ignored and not self._is_planned(one)]

    def _is_planned(self, difference: MemberDifference) -> bool:
        """Whether a difference is one that the plan wants. Our own earlier request or somebody else may have made it.

        `states` has the list of members before the remaining steps, and after each of them. Normally, the result of any
        remaining step counts as planned. But if the plan drains a node or still moves the leadership, only the result
        of the next step does. A later step that somebody has done early could make a planned transfer needless, or
        would be missing from the record by which a drain is undone.
        """
        left = self._steps_left
        if difference.change not in (DifferenceKind.JOINED, DifferenceKind.LEFT, DifferenceKind.ROLE):
            return False
        now = None if difference.now is None else (difference.now.id, difference.now.role)
        states = left.states[:2] if left.next_leaders or self._leaving is not None else left.states
        planned = [{one.address: (one.id, one.role) for one in state}.get(difference.address) for state in states]
        return now in planned

    def _matters(self, difference: MemberDifference, members: Members) -> bool:
        if difference.change in _UNFIT:
            return self._needs_in_service(difference)
        if difference.change is DifferenceKind.BACK:
            return self._was_asked and difference.address in self._given_up
        if difference.change is DifferenceKind.LEADS:
            return self._needs_another_transfer(difference.address)
        return self._changes_the_plan(difference, members)

    def _needs_another_transfer(self, leader: str) -> bool:
        """Whether the new leader would have to hand over, although the plan has no step for that."""
        if self._scope.on_voters:
            return leader in self._scope.named
        if leader not in self._given_up or self._steps_left.next_leaders:
            return False
        # The step that takes a node's vote first moves the leadership away. --yes approves that, but a person who was
        # asked has not seen it. A drained node that keeps its vote has no such step, and would go down as the leader.
        keeps_vote = any(one.address == leader and one.role == VOTER for one in self.plan.after)
        return self._was_asked or keeps_vote

    def _needs_in_service(self, difference: MemberDifference) -> bool:
        """Whether it matters that this member has stopped answering, is cut off, or was drained.

        It always matters for a member that the command has declared as `needed`. It does not matter for a member that
        the plan gives up or has `spared`, or under --force with --yes.
        Otherwise it matters in three cases: the member is to get a vote or the leadership, it was drained during our
        own drain, or it is a voter and the plan rests on the voters.
        """
        address = difference.address
        if address in self._scope.needed:
            return True
        if address in self._given_up or address in self.spared or self._ignores_dangers:
            return False
        if difference.change is DifferenceKind.DRAINED and all(one.address != address for one in self.plan.before):
            return False  # a node that we have added may still have the marker from when it was removed
        left = self._steps_left
        if (address, VOTER) in left.new_roles or address in left.next_leaders:
            return True
        if difference.change is DifferenceKind.DRAINED and self._leaving is not None:
            return True
        return difference.is_voter and self._rests_on_voters

    def _changes_the_plan(self, difference: MemberDifference, members: Members) -> bool:
        """Whether it matters to the plan that a member has come, has gone, or has another role.

        It does not matter if the application has only moved the vote of a drained or dead member. For a member that the
        plan is about, every change matters, except one between stand-by and spare if the member stays in the cluster.
        For any other member, a change matters only if it concerns a voter, and the plan rests on the voters.
        """
        changes_vote = difference.was_voter != difference.is_voter
        if changes_vote and self._is_handed_over(difference, members):
            return False
        if self._replaces_dead_member(difference, members):
            return False
        # A request names a member by its id, which may belong to one at another address by now.
        elsewhere = [step.id for step in self._steps_left.steps if step.address != difference.address]
        if difference.now is not None and difference.now.id in elsewhere:
            return True
        if difference.address in self._subjects:
            is_removed = all(one.address != difference.address for one in self.plan.after)
            return difference.change is not DifferenceKind.ROLE or changes_vote or is_removed
        return (difference.was_voter or difference.is_voter) and self._rests_on_voters

    def _is_handed_over(self, difference: MemberDifference, members: Members) -> bool:
        """Whether an application has given the vote of the drained node to another member, as the plan expects it to.

        A member `is_managed` if its application chooses the roles. The new voter must not raise the quorum.
        """
        leaving = self._leaving
        if leaving is None or not leaving.is_managed or difference.change is not DifferenceKind.ROLE:
            return False
        if difference.address == leaving.address:
            return difference.was_voter
        return difference.is_voter and QuorumState(members).quorum <= QuorumState(self._expected).quorum

    def _replaces_dead_member(self, difference: MemberDifference, members: Members) -> bool:
        """Whether the difference only makes it safer to remove or demote a dead member.

        That is so if the dead member itself was demoted. It is also so if another member has become a voter, and the
        cluster without the dead member tolerates at least as many failures as the plan expects in the end. This does
        not apply to a drain.
        """
        dead = [one for one in members if one.address in self._given_up and not one.answers]
        if not dead or self._leaving is not None or difference.change is not DifferenceKind.ROLE:
            return False
        assert difference.now is not None
        if difference.now in dead:
            return difference.was_voter or difference.now.role == SPARE
        remaining = QuorumState(one for one in members if one not in dead)
        return difference.is_voter and remaining.tolerates >= QuorumState(self.plan.after).tolerates

    def _new_dangers(self, members: Members) -> list[str]:
        """The dangers of the remaining steps with these members, if there are more than with the expected ones."""
        if self._ignores_dangers or self._is_moving_leadership:
            return []
        # A member that was drained when the plan was made still counts as drained, even if a restart has removed its
        # marker. So does any member that has a marker now, except for the node that this plan drains.
        drained = {one.id for one in self._expected if one.drained}
        drained |= {one.id for one in members if one.drained and one.id != self.plan.leaves}
        now = self._dangers([one.changed(drained=one.id in drained) for one in members])
        shown = self._dangers(self._expected)
        return now if len(now) > len(shown) else []

    def _dangers(self, members: Members) -> list[str]:
        """The dangers of the remaining steps. Who leads is ignored, because each step deals with that when it runs."""
        roles = {one.id: one.role for one in members}
        changes = [step for step in self._steps_left.steps if not isinstance(step, TransferStep)]
        steps = [step for step in changes if not step.is_done(roles)]
        return Plan([one.changed(leads=False) for one in members], steps, self.plan.leaves).dangers


def check_same_cluster(then: Sequence[Member], now: Sequence[Member]) -> None:
    """Raise ApprovalLapsed if so many members are gone that these belong to another cluster."""
    if signs := signs_of_another_cluster(then, now):
        raise ApprovalLapsed(
            "most members were replaced or removed while this command was running, so the cluster may have "
            f"been rebuilt. {_sentences(signs)}",
            advice=f"{_check_the_nodes()}. Go on only if they are the members of the right cluster.",
        )


def _check_the_nodes() -> str:
    return f"Check the nodes with `{shell_command('dqshell', 'nodes')}`"


def _sentences(found: Sequence[MemberDifference]) -> str:
    """One sentence for each difference, without the last full stop. Each begins with an address."""
    return ". ".join(map(str, found))
