"""The quorum check: prove that voters can commit together, by passing the leadership from one to the next.

A voter that names the leader may still be useless: it may lag behind, or be unable to connect to the others. No request
shows that. But two things can be seen from outside:

    a node leads               it has every committed change, or it would not have been elected
    another node names it      the leader's connection to that node works; each direction has its own connection

So voters that have led in turn, and have all named each other, are up to date and connected in both directions. A
majority of them can commit alone. That takes one transfer with three voters, and two with five.

For example, before `drain` lets c go down, the leadership moves from a to b. If b has named a, and a then names b, the
two can commit without c. `with_check` adds that step to a plan, and `check_without` carries it out. `health --prove`
uses `check_all`, which makes every voter lead.

Voters go on naming a leader for some seconds after it has fallen mute. So the first leader counts only if it hands over
promptly. After a slow transfer, it may have been replaced by an election instead, so it has to lead once more. On
dqlite 1.18.2, leading again would endanger the data (see releases.MIXES_PAGES). There, the first leader gets more time
to hand over, and fails the check if it is still too slow.

The check must not cost a voter. A leader that stays in service keeps the leadership if handing it over might harm it
(see old_leader.py). Then the check neither passes nor fails.

Not every plan needs the check: see `is_needed` and `write_suffices`.

`findings.heard` has each node that has led, with the voters that named it as their leader. A voter is "better" if it
suits more as the leader, by the user's preferences and its distance (see `leader_class`). `plan.states[n]` has the
members as they are before step n.

If the user skips the check with --no-proof, and another voter lags behind, writes stall while the drained node is down.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from itertools import combinations

from ...driver import VOTER, Listener
from ...errors import NoLeader, Refused
from ...wording import joined, listed
from ..planning.approval import ApprovalLapsed
from ..planning.choice import leader_class, possible_leaders
from ..planning.plan import AssignStep, Members, Plan, TransferStep
from ..planning.policy import Policy
from ..status.quorum import Member, absences, majority
from ..status.quorum_check_result import CHECK_THE_NETWORK, QuorumCheckResult, WithheldCheck
from ..status.target import Target
from .leadership_round import LONG_REST_SECONDS, SHORT_REST_SECONDS, LeadershipRound
from .old_leader import TransferWithheld

_log = logging.getLogger(__name__)


class QuorumCheckStep(TransferStep):
    """Check that `needed` of the `candidates` can commit without `node`. They lead in turn, so `node` does not lead
    afterwards. Those beyond the needed ones stand in if one fails.

    earlier    `findings.heard` of the earlier checks in a series, as in a rolling restart; None for a single check.
               Those nodes need not lead again. A check in a series has no `return_to`, because the rolling restart
               moves the leadership to the best voter only once, at its end
    return_to  the better voter that gets the leadership back in the end, if there is one
    findings   what the check has shown, once it has run
    failure    why it failed or was withheld, if so
    """

    is_check = True

    def __init__(
        self,
        node: Member,
        candidates: Members,
        needed: int,
        earlier: Mapping[str, set[str]] | None = None,
        return_to: Member | None = None,
    ) -> None:
        self.node = node
        self.candidates = list(candidates)
        self.needed = needed
        self.earlier = earlier
        self.findings = QuorumCheckResult(dict(earlier or {}))
        self.failure = ""
        group = self.candidates[:needed]
        self._in_turn = [one for one in group if not one.leads and one.address not in self.findings.heard]
        if return_to is not None:
            self._in_turn.append(return_to)
        last = self._in_turn[-1] if self._in_turn else group[0]
        super().__init__(last.id, last.address, node.id)

    def __str__(self) -> str:
        names = listed([one.address for one in self.candidates[: self.needed]])
        text = f"check that {names} can commit without {self.node.address}"
        if not self.next_leaders:
            return f"{text}: they have led in earlier steps"
        return f"{text}: move the leadership to {', then to '.join(self.next_leaders)}"

    @property
    def next_leaders(self) -> list[str]:
        return [one.address for one in self._in_turn]


def is_needed(plan: Plan, node: Member) -> bool:
    """Whether a plan that removes, demotes or drains `node` needs proof that the other voters can commit.

    Only a plan about a voter can need it. If the node keeps its vote, the proof is always needed. If the plan takes the
    vote, the proof is needed except in two cases:

        the voters are even in number   The majority becomes smaller by one, so the others who made the old majority
                                        make the new one. They also have to commit the change without the node.
        the node is stopped             The change of its role is a write that the others commit without it.

    Neither exception holds while another voter is drained but running (see `_counts_on_drained`). A node is "stopped"
    if its machine refuses connections. One that we merely cannot reach may still be voting.
    """
    if node.role != VOTER:
        return False
    at = _loses_vote(plan, node)
    keeps_vote = at == len(plan.steps)
    voters = [one for one in plan.states[at] if one.role == VOTER]
    return keeps_vote or (len(voters) % 2 == 1 and not node.is_stopped) or _counts_on_drained(voters, node)


def write_suffices(members: Members, node: Member) -> bool:
    """Whether any write that commits shows that the others can do without `node`.

    For a stopped node, a test write can thus replace the check, whose elections might stop the cluster.
    """
    return node.is_stopped and not _counts_on_drained(members, node)


def _counts_on_drained(members: Members, node: Member) -> bool:
    """Whether another voter is drained but still runs. It may help with a commit, and go down afterwards."""
    return any(one.role == VOTER and one.drained and not one.is_stopped for one in members if one.id != node.id)


def with_check(
    plan: Plan,
    node: Member,
    *,
    may_return: bool = True,
    earlier: Mapping[str, set[str]] | None = None,
    order: Sequence[str] = (),
) -> Plan | None:
    """The plan with a quorum check added; None if too few voters can take part in one.

    The check comes just before the step that takes the vote of `node`. If there is no such step, it comes last. In a
    drain, it also comes last if too few voters can take part at the earlier position.

    `may_return`: the check may end by giving the leadership back to a better voter that has already led. It is false on
    dqlite 1.18.2, where a former leader must be restarted before it leads again. `earlier`: see QuorumCheckStep.
    `order`: the addresses of the voters that the check should rely on, the first ones most; by default, the best
    leaders.
    """
    vote_lost = _loses_vote(plan, node)
    places = [vote_lost]  # the indexes in `plan.steps` at which the check could be inserted, the preferred one first
    if plan.leaves is not None:  # the node goes down after the last step, so the check may also come then
        places.append(len(plan.steps))
    for at in places:
        steps_before = plan.steps[:at]
        if at == vote_lost:  # drop the plan's transfers, because the check moves the leadership itself
            steps_before = [step for step in steps_before if not isinstance(step, TransferStep)]
        members = Plan(plan.before, steps_before).after
        # The group must be a majority of the voters as they are after the step that follows the check, if any.
        members_then = plan.states[min(at + 1, len(plan.steps))]
        needed = majority(sum(one.role == VOTER for one in members_then))
        candidates = _candidates(members, node, needed, earlier or {}, order)
        if len(candidates) < needed:
            continue
        return_to = None
        if may_return and earlier is None:
            return_to = _better_than_last(candidates[:needed], members)
        check = QuorumCheckStep(node, candidates, needed, earlier, return_to)
        return Plan(plan.before, [*steps_before, check, *plan.steps[at:]], plan.leaves, plan.again)
    return None


def why_impossible(members: Members, node: Member) -> str:
    """Why too few voters can take part in a check without `node`.

    A member's `avoided` says why it should not lead, such as "is evacuated". It is "" if the member may lead.
    """
    others = [one for one in members if one.role == VOTER and one.id != node.id and not one.leads]
    if avoided := [one for one in others if one.avoided]:
        names = " or ".join(one.address for one in avoided)
        objections = listed([f"{one.address} {one.avoided}" for one in avoided])
        return f"the check would have to make {names} the leader, but {objections}"
    voters = [one for one in members if one.role == VOTER and one.id != node.id]
    unfit = [*absences(one for one in voters if not one.online), *(_why_unfit(one) for one in voters if one.online)]
    reasons = ", and ".join(filter(None, unfit))
    return f"too few voters can take part in the check: {reasons}" if reasons else "the check needs more voters"


def _why_unfit(voter: Member) -> str:
    """Why this online voter cannot take part in a check; "" if it can."""
    if voter.drained:
        return f"{voter.address} is drained"
    if voter.needs_restart and not voter.leads:
        return f"{voter.address} is marked for a restart, and must not lead until you restart it"
    return ""


def not_proven(node: Member, why: str, goes_on: bool = False) -> str:
    """The notice of a skipped check. `goes_on`: the command has begun its change, and continues without the check."""
    lead = "dqshell goes on, although it is" if goes_on else "It is therefore"
    return (
        f"the quorum check is skipped, because {why}. {lead} not proven that the other voters can commit without "
        f"{node.address}"
    )


def _loses_vote(plan: Plan, node: Member) -> int:
    """The index of the step that takes the node's vote; the number of steps if it keeps it."""
    found = (at for at, step in enumerate(plan.steps) if isinstance(step, AssignStep) and step.id == node.id)
    return next(found, len(plan.steps))


def _candidates(
    members: Members, node: Member, needed: int, earlier: Mapping[str, set[str]], order: Sequence[str]
) -> list[Member]:
    """The voters that can take part in a check without `node`, in the order in which the check uses them.

    First come those that lead or have led, then those that must lead in turn to make up `needed`, and then those that
    stand in if one fails.
    """

    def stays(member: Member) -> bool:
        return member.id != node.id and not member.drained

    followers = [one for one in possible_leaders(members) if stays(one)]
    if order:
        followers.sort(key=lambda one: order.index(one.address))
    have_led = [one for one in members if one.leads and stays(one)]
    have_led += [one for one in followers if one.address in earlier]
    others = [one for one in followers if one.address not in earlier and not one.avoided]
    lacking = max(needed - len(have_led), 0)
    # The best one leads last, so that it can keep the leadership.
    return [*have_led, *reversed(others[:lacking]), *others[lacking:]]


def _better_than_last(group: Members, members: Members) -> Member | None:
    """The best voter of the group, if it is better than the one that leads last; otherwise None."""
    best = min(group, key=lambda one: leader_class(one, members))
    if leader_class(best, members) < leader_class(group[-1], members):
        return best
    return None


def check_without(step: QuorumCheckStep, target: Target, listener: Listener, policy: Policy) -> str:
    """Carry out the step, and say what it has proven.

    Raises Refused if the check fails; TransferWithheld, ApprovalLapsed, NoLeader.

    Two errors are extended if the check has already begun, which shows in `findings.leaders`. ApprovalLapsed then says
    that the leadership may have moved. NoLeader is extended only if `step.node` does not answer, because starting that
    node may bring the quorum back.
    """
    try:
        return _check_without(step, target, listener, policy)
    except ApprovalLapsed as error:
        if not step.findings.leaders:
            raise
        message = f"{error.reason}. The quorum check had already begun, and may have moved the leadership"
        raise ApprovalLapsed(message, advice=error.advice) from None
    except NoLeader as error:
        if step.node.answers or not step.findings.leaders:
            raise
        way_on = error.advice or f"Start {step.node.address} if it is down, because the cluster may need its vote."
        raise error.amended(
            detail=f"the quorum check has failed, so dqshell has stopped, and {step.node.address} is still a voter",
            advice=f"Another voter may have a full disk, or be running a long query. {way_on}",
        ) from None


def _check_without(step: QuorumCheckStep, target: Target, listener: Listener, policy: Policy) -> str:
    """Do the work of `check_without`.

    `pass_around` moves the leadership until each voter that `wanted` returns has led or failed. Voters that may only be
    `lagging` get time and another try. `end_on_best` finally leaves the leadership with the most suitable voter that
    has led. No more transfers are made once the round `is_given_up`, as after one that left no leader.

    In a series, the leadership is not moved just because another voter is better (`by_class`). The rolling restart
    does that once, at its end.
    """
    findings = step.findings
    is_in_series = step.earlier is not None
    rest = LONG_REST_SECONDS if is_in_series else SHORT_REST_SECONDS  # the pause between two transfers
    leadership = LeadershipRound(findings, target, listener, policy, rest=rest, leaving=step.node.address)
    candidates = [one.address for one in step.candidates]

    def wanted() -> Sequence[str]:
        # If a voter that we have restarted lags, wait for it, and let no other stand in: later checks need it.
        return () if policy.restarted.keys() & leadership.lagging(candidates) else _best_group(step)

    leadership.pass_around(wanted)
    while not _has_succeeded(step) and (lagging := leadership.lagging(candidates)):
        leadership.wait_for(lagging)
        leadership.pass_around(wanted)
    if _has_succeeded(step):
        leadership.end_on_best(_best_group(step), by_class=not is_in_series)
    leadership.note_dead_voters(candidates)
    if _has_succeeded(step):  # asked again, because `end_on_best` may have changed the findings
        _log.info("the quorum check without %s has passed", step.node.address)
        for address in findings.failed:
            listener.notice(f"{findings.failure(address)}. {findings.advice(address)}")
        group = listed(_best_group(step))
        return f"quorum check passed: {group} can commit without {step.node.address}; {findings.leader} leads"
    # Note the problems now, because `end_on_best` below may move the leadership, and change the findings.
    problems = _problems(step)
    if leadership.withheld is not None and not problems:
        step.failure = not_proven(step.node, leadership.withheld.against_check, goes_on=not policy.needs_proof)
        message = (
            f"not done: it is not proven that the other voters can commit without {step.node.address}. The quorum "
            f"check has to wait, because {leadership.withheld.against_check}"
        )
        raise _with_leader(TransferWithheld(message, advice=leadership.withheld.advice), findings)
    _log.info("the quorum check without %s has failed", step.node.address)
    if not leadership.is_given_up:
        leadership.end_on_best(findings.heard)
    step.failure = (
        f"it is not proven that the other voters can commit without {step.node.address}. The quorum check failed, "
        f"because {problems or 'somebody else moved the leadership'}"
    )
    meanwhile = f"Keep {step.node.address} running until the check passes"
    if not step.node.answers:
        meanwhile = (
            f"Start {step.node.address} if you can, because the cluster may need its vote until the check passes"
        )
    error = Refused(
        f"not done: {step.failure}",
        advice=f"{_advice(findings)}\n{meanwhile}.\nTo go on despite a failed check, use --force.",
    )
    raise _with_leader(error, findings)


def _with_leader(error: Refused, findings: QuorumCheckResult) -> Refused:
    if findings.leader != findings.leaders[0]:
        return error.amended(detail=f"the leadership has moved to {findings.leader}")
    if findings.has_moved:
        return error.amended(detail=f"{findings.leader} leads again")
    return error


def _best_group(step: QuorumCheckStep) -> Sequence[str]:
    """Of the groups that may still pass the check, the one that needs the fewest transfers; () if none is left.

    A group is `step.needed` candidates, none of which has failed, or has missed the messages of another as its leader.
    """
    findings = step.findings
    able = [one.address for one in step.candidates if one.address not in findings.failed]

    def lacking(group: Sequence[str]) -> int:
        return sum(address not in findings.heard for address in group)

    groups = [group for group in combinations(able, step.needed) if findings.are_connected(group)]
    if findings.leader in able:
        # The leader must be in the group in the end, which it will be if one of the group has yet to lead.
        groups = [group for group in groups if findings.leader in group or lacking(group)]
    return min(groups, key=lacking, default=())


def _has_succeeded(step: QuorumCheckStep) -> bool:
    group = _best_group(step)
    return step.findings.leader in group and all(address in step.findings.heard for address in group)


def _problems(step: QuorumCheckStep) -> str:
    findings = step.findings
    found = [findings.failure(address) for address in findings.failed]
    able = [one.address for one in step.candidates if one.address not in findings.failed]
    for leader in able:
        if leader in findings.heard:
            found += [f"{one} gets no messages from {leader}" for one in able if one not in findings.heard[leader]]
    return joined(*found)


def _advice(findings: QuorumCheckResult) -> str:
    return next((findings.advice(address) for address in findings.failed), CHECK_THE_NETWORK)


def in_turn(members: Members) -> list[str]:
    """The addresses of all followers that a check may give the leadership, the best one last."""
    return [one.address for one in reversed(possible_leaders(members)) if not one.drained and not one.avoided]


def check_all(
    voters: Sequence[str], target: Target, listener: Listener, policy: Policy | None = None
) -> QuorumCheckResult:
    """Pass the leadership to each of these voters, and leave it with the best one. Raises NoLeader, ApprovalLapsed.

    If the check could not be made, this says why, and returns `WithheldCheck`.
    """
    leadership = LeadershipRound(QuorumCheckResult(), target, listener, policy or Policy())
    leadership.pass_around(lambda: voters)
    if withheld := leadership.withheld:
        listener.caveat(
            "it is not proven that all voters can commit. dqshell has left the quorum check unfinished, because "
            f"{withheld.against_check}. {withheld.advice}"
        )
    if not leadership.is_given_up:
        leadership.end_on_best(voters)
    leadership.note_dead_voters(voters)
    if withheld:
        return WithheldCheck(**vars(leadership.findings))
    return leadership.findings
