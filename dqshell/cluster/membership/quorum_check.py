"""The quorum check: make sure that the other voters can commit, before a voter loses its vote or goes down.

A voter that names the leader may still be useless, because it lags behind or its disk is full. So a majority of the
voters that remain must answer a roll call (see readiness/roll_call.py), which moves no leadership. If the node leads,
the roll is called before its handover, and again after it, because the next leader has other connections.

Only --no-proof waives the check. --force does not, because some applications demand it for each change of the members.
`drain --strict` adds one round of elections (see leadership/elections.py).

`with_roll_calls` and `with_elections` add the checks to a plan, and change.py runs them with `check_by_roll_call` and
`check_by_elections`. `plan.states[n]` has the members as they are before step n.
"""

from ...driver import VOTER, Listener, Network
from ...driver.routing.advice.absent import run_health_on
from ...errors import Refused
from ...shell_command import writer
from ...wording import joined, listed
from ..leadership import elections
from ..planning.approval import NotDone
from ..planning.plan import AssignStep, ElectionsStep, Members, Plan, RollCallCheck, TransferStep
from ..planning.policy import Policy
from ..planning.remedy import remedy
from ..readiness import roll_call
from ..status.elections_result import CHECK_THE_NETWORK
from ..status.quorum import Member, QuorumState, absences
from ..status.target import Target


class NotProven(NotDone):
    """A quorum check has failed, or could not be made."""


def with_roll_calls(plan: Plan, node: Member) -> Plan:
    """The plan that removes, demotes or drains `node`, with the roll calls that it needs."""
    if node.role != VOTER or not roll_call.is_possible(plan.before) or _only_lowers_quorum(plan):
        return plan
    steps = plan.steps
    # The last roll call comes before the step that takes the node's vote, or else after all steps.
    last = next(
        (at for at, step in enumerate(steps) if isinstance(step, AssignStep) and step.id == node.id), len(steps)
    )
    quorum = QuorumState(plan.states[min(last + 1, len(steps))]).quorum
    checks = {}
    for at in [*(at for at in range(last) if isinstance(steps[at], TransferStep)), last]:
        # A node that is yet to get a vote need not answer. The leader promotes it only when it has caught up.
        promotions = sum(isinstance(step, AssignStep) and step.role == VOTER for step in steps[at:last])
        needed = quorum - promotions
        voters = _voters_to_rely_on(plan.states[at], node, needed)
        if needed > sum(one.leads for one in voters):  # a follower has to answer
            checks[at] = RollCallCheck(node, [one.address for one in voters], needed)
    return Plan(plan.before, steps, plan.leaves, checks)


def _only_lowers_quorum(plan: Plan) -> bool:
    """Whether the plan does nothing but take the vote of a follower, out of an even number of voters.

    The quorum then shrinks by one, so any voters that can commit now can also commit afterwards. And if they cannot,
    this change may be the cure, which the uncommitted spare of a roll call would block.
    """
    is_one_step = plan.leaves is None and len(plan.steps) == 1
    return is_one_step and QuorumState(plan.after).quorum < QuorumState(plan.before).quorum


def certain_failure(plan: Plan) -> NotProven | None:
    """The error of the first roll call for which too few voters even answer; None if there is none."""
    for check in plan.roll_calls.values():
        absent = [one for one in plan.before if one.address in check.voters and not one.answers]
        if len(check.voters) - len(absent) < check.needed:
            why = joined(*absences(absent)) or "too few voters would remain"
            return _not_proven(check.node, why, remedy(plan))
    return None


def _voters_to_rely_on(members: Members, node: Member, needed: int) -> list[Member]:
    """The other voters. Drained ones may go down, so they count only if the quorum depends on them already."""
    others = [one for one in members if one.role == VOTER and one.id != node.id]
    in_service = [one for one in others if not one.drained]
    return in_service if len(in_service) >= needed else others


def with_elections(plan: Plan, node: Member, network: Network) -> Plan:
    """The plan of a drain, with a round of elections at its end. Raises Refused if too few voters may lead.

    If the node loses its vote, no elections are needed, because the other voters commit that change without it.
    """
    members = plan.after
    if node.role != VOTER or plan.takes_vote_of(node):
        return plan
    lacking = QuorumState(members).quorum - 1  # beside the leader
    followers = [one for one in elections.candidates(members) if one.id != node.id][:lacking]
    if len(followers) < lacking:
        others = [one for one in members if one.role == VOTER and one.id != node.id and not one.leads]
        reasons = [f"{one.address} {one.avoided}" for one in others if one.avoided]
        reasons += [f"{one.address} must be restarted before it leads" for one in others if one.needs_restart]
        raise Refused(
            f"not done: --strict makes other voters the leader in turn, but {joined(*reasons) or 'too few can lead'}",
            advice="Drain the node without --strict, or skip the quorum check with --no-proof.",
        )
    if not followers:
        return plan  # the leader is a majority by itself
    leader = next(one for one in members if one.leads)
    step = ElectionsStep(node, leader, elections.in_turn(followers, members, network))
    return Plan(plan.before, [*plan.steps, step], plan.leaves, plan.roll_calls)


def check_by_roll_call(check: RollCallCheck, target: Target, listener: Listener, policy: Policy) -> None:
    """Call the roll, and note the absent voters in `policy.lagging`. Raises NotProven, NoLeader.

    A node that this command has restarted has its own time limit for catching up, in `policy.restarted`.
    """
    seconds = max(target.patience, *(policy.restarted.get(address, 0.0) for address in check.voters))
    try:
        roll = roll_call.call_roll(check.voters, check.needed, target, listener, seconds)
    except Refused as error:
        # An uncommitted spare would block the change, too, so --no-proof is no way out.
        raise _not_proven(check.node, error.reason, error.advice, names_waiver=False) from None
    is_news = not policy.lagging.issuperset(roll.absent)
    policy.lagging = set(roll.absent)
    problems = joined(*(f"{address} {why}" for address, why in roll.absent.items()))
    if len(roll.present) < check.needed:
        advice = (
            "A voter that has just restarted may still be catching up, and a longer --wait gives it time. Otherwise, "
            f"{run_health_on(list(roll.absent) or check.voters)}, which also checks its disk. Check the "
            "firewalls between the voters, too."
        )
        raise _not_proven(check.node, problems or "the voters have changed", advice)
    if is_news:
        listener.notice(f"{problems}, but {listed(roll.present)} can commit without {check.node.address}")


def check_by_elections(step: ElectionsStep, target: Target, listener: Listener, policy: Policy) -> str:
    """Carry out the step, and say what it has shown. Raises NotProven, ApprovalLapsed, NoLeader."""
    found = elections.lead_in_turn([step.first_leader, *step.next_leaders], target, listener, policy)
    if found.problems:
        advice = next((problem.step for problem in found.problems if problem.step), CHECK_THE_NETWORK)
        error = _not_proven(step.node, joined(*(problem.text for problem in found.problems)), advice)
    elif found.withheld is not None:
        error = NotProven(f"--strict needs elections, but {found.withheld.reason}", advice=found.withheld.advice)
    else:
        return f"made {listed(list(found.heard))} the leader in turn; {found.leader} leads"
    if found.leader != found.leaders[0]:
        error = error.amended(detail=f"the leadership has moved to {found.leader}")
    raise error


def _not_proven(node: Member, why: str, advice: str, names_waiver: bool = True) -> NotProven:
    if names_waiver:  # `add` can demote a member, too, but has no --no-proof
        how = "use `assign` with --no-proof" if writer().choices.command == "add" else "add --no-proof"
        advice += f"\nTo go on without the quorum check, {how}. The cluster may then stop."
    return NotProven(f"the other voters may be unable to commit without {node.address}, because {why}", advice=advice)
