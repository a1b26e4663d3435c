"""Carry out a plan, step by step. If a step fails, the error tells which ones were done.

A plan (see planning/plan.py) has steps that move the leadership, or change one member, and roll calls between them.
They are no transaction, so a failure leaves the earlier ones in effect. For example:

    1. move the leadership to 10.0.0.2:9001     done
    2. make 10.0.0.4:9001 a voter               the answer is lost, and there is no leader to ask: unknown
    3. make 10.0.0.1:9001 a spare               left

The error then carries these three parts. Before each step, the nodes are asked again, and the plan stops if the cluster
is no longer as the user has approved it (see planning/approval.py). Commands call `carry_out` through ClusterAdmin.
"""

from collections.abc import Callable, Sequence
from copy import copy
from functools import partial

from ...driver import VOTER, Listener
from ...errors import Error, Outcome, Refused
from ...errors.classes import Cancelled, LeaderElsewhere, partly_done
from ...errors.facts import Partial
from ...system import clock
from ...system.module_log import ModuleLog
from ...wording import joined, listed
from ..leadership import transfer
from ..leadership.old_leader import TransferWithheld
from ..planning.approval import TRY_AGAIN, Approval, ApprovalLapsed
from ..planning.choice import best_leader
from ..planning.plan import AddStep, AssignStep, ElectionsStep, Plan, RollCallCheck, TransferStep
from ..planning.policy import Policy
from ..planning.recheck import probe_again, under_approval
from ..readiness.roll_call import remove_leftover
from ..status.cluster_view import View
from ..status.elections_result import CHECK_THE_NETWORK, IF_NOT_ELECTED
from ..status.poller import ClusterPoller
from ..status.target import Target
from .member_change import MemberChange
from .quorum_check import NotProven, check_by_elections, check_by_roll_call

_log = ModuleLog(__name__)


def carry_out(
    plan: Plan,
    target: Target,
    listener: Listener,
    *,
    force: bool = False,
    policy: Policy | None = None,
    approval: Approval | None = None,
    note: Callable[[str, str], object] = lambda *_: None,
) -> None:
    """Do all steps and roll calls. `force` accepts dangerous steps, but no failed roll call.

    Each step may take `target.patience` seconds, or longer if nodes that were asked in time take longer to answer. The
    listener hears about each step.
    `note` gets each step as it was really done, because another node than the planned one may take the leadership. It
    gets it in the words of a plan, and in the past tense.

    The `approval` "lapses" if the cluster is no longer as the plan assumes. That raises Refused before the first step,
    and PartlyDone before a later one. Also raises OperationalError if the leader rejected a request, TimedOut,
    NoLeader, and OutcomeUnknown if the result of a step cannot be found out.
    """
    everyone = target.reached_through([*(member.address for member in plan.before), *target.addresses])
    policy = policy or Policy()
    approval = approval or Approval(plan, force=force)
    runner = _StepRunner(everyone, listener, policy, approval, force)
    done: list[str] = []
    for number in range(len(plan.steps) + 1):
        step = plan.steps[number] if number < len(plan.steps) else None
        begun = clock.monotonic()
        try:
            with under_approval(approval, everyone, listener, policy):
                if number in plan.roll_calls:
                    runner.call_roll(plan.roll_calls[number])
                if step is None:
                    break
                _log.info("step %d of %d: %s", number + 1, len(plan.steps), step)
                instead = runner.run(step, is_first=number == 0)
        except (Error, Cancelled) as error:
            _log.info("step %d has failed: %s", number + 1, type(error).__name__)
            raise _after_steps(error, plan, done) from None
        result = instead or str(step)
        _log.info("step %d is done: %s", number + 1, result)
        done.append(instead or step.words.done)
        approval.advance_to(number + 1)
        note(result, done[-1])
        listener.detail(f"done after {clock.monotonic() - begun:.2f} s: {result}")


def _after_steps(error: Error | Cancelled, plan: Plan, done: Sequence[str]) -> Error | Cancelled:
    """The error of a plan whose first steps are `done`.

    A check that fails after mere handovers stays a refusal, because nothing is left to undo.
    """
    if not done:
        return error
    if isinstance(error, NotProven) and all(isinstance(step, TransferStep) for step in plan.steps[: len(done)]):
        return error.amended(detail="the leadership has moved, but the members are as they were")
    return with_progress(error, done, [step.words.left for step in plan.steps[len(done) :]])


def with_progress(error: Error | Cancelled, done: Sequence[str], left: Sequence[str] = ()) -> Error:
    """Add to an error which steps are `done`, which one has an unknown outcome, and which are `left`.

    The error belongs to the first step of `left`, and may itself say that a part of that step was done.
    """
    inner = Partial("")
    if isinstance(error, Error) and error.partial is not None:
        inner = error.partial
    if left and isinstance(error, Error) and error.outcome is Outcome.UNKNOWN:
        in_doubt, *left = left
        inner = inner._replace(unknown=joined(inner.unknown, in_doubt))
    return partly_done(
        error, Partial(done=joined(*done, inner.done), unknown=inner.unknown, left=joined(inner.left, *left))
    )


class _StepRunner:
    """Carries out the steps of one plan."""

    def __init__(self, target: Target, listener: Listener, policy: Policy, approval: Approval, force: bool) -> None:
        self._target = target
        self._listener = listener
        self._policy = policy
        self._approval = approval
        self._force = force

    def run(self, step: AssignStep | AddStep | TransferStep, is_first: bool) -> str:
        """Carry out one step, and return what has happened if that is not what the step says; otherwise "".

        A node that this command has restarted has its own time limit for catching up, in `policy.restarted`.
        """
        if isinstance(step, ElectionsStep):
            return check_by_elections(step, self._target, self._listener, self._policy)
        if isinstance(step, TransferStep):
            leader = self._move_leadership(step)
            if leader == step.address:
                return ""
            self._listener.notice(f"{leader} leads, not {step.address} as planned; dqshell goes on with that leader")
            return f"{leader} leads"
        if isinstance(step, AssignStep) and step.role != VOTER:
            self._free_from_leadership(step)
        if isinstance(step, AssignStep) and step.role is None:
            remove_leftover(self._target, self._listener)  # the application would count it in place of that member
        check = partial(self._check_before_request, step)
        target = copy(self._target)
        if isinstance(step, AssignStep) and step.role == VOTER:  # a promotion ends only when the node has caught up
            target.wait = self._policy.restarted.get(step.address, target.wait)
        MemberChange(step, target, self._listener, check, is_first=is_first).carry_out()
        return ""

    def _check_before_request(self, step: AssignStep | AddStep, view: View) -> None:
        """Raise ApprovalLapsed if the approval has lapsed, or, without --force, if the step takes the leader's vote."""
        self._approval.check(view)
        assert view.leader is not None
        if isinstance(step, AssignStep) and step.role != VOTER and view.leader.id == step.id and not self._force:
            raise ApprovalLapsed(
                f"the plan to {step} was cancelled, because {joined(*step.dangers(view.members()))}",
                advice=TRY_AGAIN,
            )

    def call_roll(self, check: RollCallCheck) -> None:
        """Raises NotProven if the check fails."""
        self._probe_again()
        check_by_roll_call(check, self._target, self._listener, self._policy)
        self._approval.spared |= self._policy.lagging

    def _free_from_leadership(self, step: AssignStep) -> None:
        """Move the leadership away from a node that is about to lose its vote.

        The plan contains a step for that, unless the node became the leader after the plan was made.
        """
        view = self._probe_again()
        next_leader = best_leader(self._policy.members(view), {step.id})
        if view.leader is not None and view.leader.id == step.id and next_leader is not None:
            first = TransferStep(next_leader.id, next_leader.address, step.id)
            what_then = transfer.consequences([step.address], self._target.network)
            self._listener.notice(f"{step.address} leads now, so dqshell will first {first}. {what_then}")
            self._move_leadership(first)
            self._approval.end_transfers()

    def _move_leadership(self, step: TransferStep) -> str:
        """Move the leadership if the step's `source` still has it. Returns the address of the leader afterwards.

        `begin_transfers` makes the approval ignore the changes of leader that this causes. A step that `is_optional` is
        given up with a warning if the handover might harm the leader.
        """
        view = self._probe_again()
        assert view.leader is not None
        if view.leader.id != step.source:
            return view.leader.address
        self._approval.begin_transfers()
        # If the planned node has failed since, or lags, any other voter will do.
        able = [one.address for one in view.members() if one.id == step.id and one.role == VOTER and one.online]
        is_fit = bool(able) and step.address not in self._policy.lagging
        planned = transfer.plan(view, step.address if is_fit else None, policy=self._policy)
        planned.is_optional = step.is_optional
        try:
            leader, _ = transfer.move(
                planned, self._target, self._listener, anywhere=True, policy=self._policy, few_elections=True
            )
        except TransferWithheld as error:
            if not step.is_optional:
                raise
            self._listener.warning(error.message)
            return view.leader.address
        except LeaderElsewhere as error:
            if error.leader != view.leader.address:
                raise
            raise Refused(
                f"not done: {planned.next_leader.address} did not get enough votes, so {error.leader} leads again",
                advice=f"{IF_NOT_ELECTED} A handover is also more likely to succeed at a time with fewer writes.",
            ) from None
        if self._approval.plan.roll_calls or not self._force:
            self._check_that_it_is_heard(leader, view)
        return leader

    def _check_that_it_is_heard(self, leader: str, before: View) -> None:
        """Undo a transfer and raise Refused if it has cut off so many voters that the old leader's vote is needed.

        A voter is `deaf` if it followed the old leader, but does not name the new one. The transfer is accepted if no
        voter is deaf, or if the new leader has a majority even without the old leader.

        The leadership is not given back to one of the `policy.former_leaders`, because those run dqlite 1.18.2, and
        must not lead again. The error then says that the leadership has moved.
        """
        assert before.leader is not None
        old = before.leader.address
        view = ClusterPoller(self._target, self._listener).probe_with_leader()
        followed = {member.address for member in before.members() if member.online}
        deaf = [node.address for node in view.cut_off if node.address in followed]
        following = [node for node in view.voters if node.named_leader == leader and node.address != old]
        if not deaf or len(following) >= view.quorum:
            return
        error = Refused(
            f"not done: {listed(deaf)} got no messages from the new leader {leader}", advice=CHECK_THE_NETWORK
        )
        has_moved = error.amended(detail=f"the leadership has moved to {leader}")
        if old in self._policy.former_leaders:
            raise has_moved
        try:
            transfer.move(transfer.plan(view, old), self._target, self._listener, anywhere=False, policy=self._policy)
        except Refused:  # for example, because the old leader was marked for a restart
            raise has_moved from None
        raise error.amended(detail=f"{old} leads again")

    def _probe_again(self) -> View:
        return probe_again(self._target, self._listener, self._policy)
