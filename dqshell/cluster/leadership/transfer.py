"""Move the leadership to another voter, and make sure that it arrived.

One request is not always enough: another voter may win the election, or the chosen one may fail to take over. `plan`
chooses the next leader, and `move` makes up to five attempts (see handover.py). If b was chosen, and c wins:

    the user has asked for b     the leadership is moved on from c to b
    any voter will do            c stays the leader

A node can also win an election and yet serve no client (see `is_stuck` in transfer_guards.py). Then `move` passes the
leadership on to another voter. The command `transfer`, the steps of a plan and a round of elections all use `move`.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from ...driver import Listener, Network
from ...driver.quirks.releases import WAITS_FOR_STATEMENTS, needs_lock_for_handover
from ...errors import Error, InterfaceError, NoLeader, Refused
from ...errors.classes import (
    AdministrationFailed,
    LeaderElsewhere,
    MembershipChanging,
    NotLeader,
    Unavailable,
    partly_done,
)
from ...errors.facts import Partial
from ...shell_command import shell_command
from ...system.module_log import ModuleLog
from ...wording import listed
from ..planning.choice import best_leader
from ..planning.known_databases import databases_to_lock, listed_or_known
from ..planning.plan import Plan, TransferStep
from ..planning.policy import Policy
from ..planning.recheck import probe_again
from ..status.cluster_view import Node, View
from ..status.quorum import QuorumState
from ..status.target import Target
from .handover import TransferPlan, hand_over
from .old_leader import TransferWithheld
from .transfer_guards import is_stuck, must_not_lead_again, release_of

_log = ModuleLog(__name__)

_NAME_ANOTHER = "Name another voter, or name no node to let dqshell choose."
_MAX_ATTEMPTS = 5
# Seconds that a new leader may keep all writers waiting, even with a --wait that is meant for a reboot.
_MAX_LOCKED_SECONDS = 15.0

# Why an attempt may fail, apart from LeaderElsewhere.
_NODE_UNFIT = (AdministrationFailed, Refused)  # the chosen node cannot take over
_LEADER_CHANGED_ERRORS = (NotLeader, MembershipChanging, Unavailable)  # something else has happened to the leader first


def plan(
    view: View,
    wanted: str | None,
    *,
    expected: str | None = None,
    away_from: str | None = None,
    policy: Policy | None = None,
) -> TransferPlan:
    """Choose the new leader: `wanted` (as `View.find_abbreviated` takes it), or else the best voter that answers.

    `expected`: the node that must lead now. `away_from`: the node that must not lead afterwards; if it does not lead
    now, there is nothing to do. Raises NoLeader, Refused (the node cannot lead, or another leader was expected),
    InterfaceError (no such node).
    """
    policy = policy or Policy()
    leader = view.leader
    if leader is None:
        message = "no node leads the cluster, so the leadership cannot be transferred"
        raise view.out_of_reach() or NoLeader(message, view.answers())
    if expected is not None and view.find_abbreviated(expected) is not leader:
        instead = view.find_abbreviated(expected).address
        raise Refused(f"{leader.address} leads, not {instead}, so the leadership was not moved")
    unwanted = leader if away_from is None else view.find_abbreviated(away_from)
    if wanted is not None:
        next_leader = view.find_abbreviated(wanted)
        if away_from is not None and next_leader is unwanted:
            raise InterfaceError(f"{next_leader.address} cannot both take and lose the leadership")
        _check_that_it_can_lead(next_leader, view)
    elif unwanted is leader:
        next_leader = _best(view, policy)
    else:
        next_leader = leader
    return TransferPlan(view, leader, next_leader, expected is not None, _objection(next_leader, view, policy))


def _objection(node: Node, view: View, policy: Policy) -> str:
    """Why the node should not lead, such as "is evacuated"; "" if nothing speaks against it."""
    member = next(member for member in policy.members(view) if member.id == node.id)
    return "was drained and may go down" if member.drained else member.avoided


def _best(view: View, policy: Policy) -> Node:
    """The best next leader. Raises Refused, which says why there is none."""
    best = best_leader(policy.members(view))
    if best is not None:
        return view.find(best.address)
    for node in view.voters:
        if node.restart_reason and node.is_online and not node.is_leader:
            raise _needs_restart(node)
    if len(view.voters) == 1:
        raise Refused("there is no other voter, so the leadership cannot move", advice="Add another voter first.")
    advice = f"To see what is wrong with the voters, run `{shell_command('dqshell', 'health')}`."
    raise Refused("no other voter follows the leader, so the leadership cannot move", advice=advice)


def _check_that_it_can_lead(node: Node, view: View) -> None:
    """Raise Refused if the node cannot take over.

    A node `is_replaced` if another node answers at its address, and `cut_off` if it answers, but does not follow the
    leader. `node.said` is its answer in words.
    """
    if node not in view.voters:
        role = f"a {node.role_name}" if node.role_name else "not a member"
        raise Refused(f"{node.address} is {role}, and only a voter can lead", advice=_NAME_ANOTHER)
    if node.is_replaced or node in view.cut_off:
        raise Refused(f"{node.address} cannot lead: {node.said}", advice=_NAME_ANOTHER)
    if not node.is_online:
        raise Refused(f"{node.address} {node.absence} ({node.error}), so it cannot lead", advice=_NAME_ANOTHER)
    if node.restart_reason and not node.is_leader:
        raise _needs_restart(node)


def _needs_restart(node: Node) -> Refused:
    return Refused(
        f"{node.address} must not lead before it is restarted: {node.restart_reason}",
        advice=f"Restart {node.address} first.",
    )


def consequences(leaders: Sequence[str], network: Network) -> str:
    """What it means for transactions if these nodes lose the leadership, in whole sentences; "" if there are none."""
    keeping = [leader for leader in dict.fromkeys(leaders) if must_not_lead_again(leader, network)]
    sentences = []
    if set(leaders).difference(keeping):
        sentences.append("Open transactions may be rolled back.")
    if keeping:
        sentences.append(
            f"Transactions on {listed(keeping)} stay open after the handover (a bug of dqlite 1.18.2), so dqshell "
            "first waits until none of them writes."
        )
    return " ".join(sentences)


def needing_lock(leaders: Sequence[str], view: View, network: Network) -> list[str]:
    """Those of these nodes that hand over only under a write lock."""
    releases = {leader: release_of(leader, network) for leader in leaders if not view.find(leader).restart_reason}
    return [leader for leader, release in releases.items() if release and needs_lock_for_handover(release)]


def without_database(leaders: Sequence[str], view: View, network: Network, policy: Policy) -> list[str]:
    """Those of these nodes that need a write lock for their handover, if no database is known in which to take it."""
    needing = needing_lock(leaders, view, network)
    return needing if needing and databases_to_lock(view, network, policy) is None else []


def risk_to_quorum(change: Plan, network: Network) -> str:
    """A warning if a handover in this plan may stop the cluster; otherwise "".

    On some releases, a leader that hands over falls silent until its running query ends. That stops the cluster if the
    quorum cannot spare its vote. `change.states` has the members before each step.
    """
    for step, members in zip(change.steps, change.states, strict=False):
        if isinstance(step, TransferStep) and step.next_leaders and QuorumState(members).tolerates <= 0:
            leader = next(member.address for member in members if member.leads)
            release = release_of(leader, network)
            if release is not None and release.may(WAITS_FOR_STATEMENTS):
                return (
                    f"If {leader} is running a long query during the handover, the cluster stops until the query "
                    f"ends, because there is no quorum without {leader}."
                )
    return ""


def move(
    plan: TransferPlan,
    target: Target,
    listener: Listener,
    *,
    anywhere: bool,
    policy: Policy | None = None,
    few_elections: bool = False,
) -> tuple[str, float | None]:
    """Carry out a plan, and try again if it fails.

    anywhere       True if no node was requested: any new leader is fine, and the next voter is tried if one cannot take
                   over. If False, and another node takes the leadership, it is moved on to the requested one
    few_elections  give up when the old leader has won the election twice, if there are more than three voters

    Returns the address of the new leader, and for how many milliseconds there was none; None if that was not seen.
    Raises as `hand_over` does, and Refused if the requested node serves nobody.
    """
    target = target.reached_through(node.address for node in plan.view.nodes)
    return _Move(plan, target, listener, policy or Policy(), anywhere, few_elections).run()


@dataclass(eq=False)
class _Move:
    """The attempts of one `move`, with its arguments. `first` is the plan for the first attempt."""

    first: TransferPlan
    target: Target
    listener: Listener
    policy: Policy
    anywhere: bool
    few_elections: bool
    _times_taken_back: int = 0  # how often the leader that had just handed over has won the election again
    _unfit: set[int] = field(default_factory=set)  # the ids of nodes that could not take over
    _gaps: list[float | None] = field(default_factory=list)  # ms without a leader in each attempt; None if unknown

    def run(self) -> tuple[str, float | None]:
        network = self.target.network
        databases = listed_or_known(self.first.view, network, self.policy)
        leader = self._try_until_moved()
        if is_stuck(leader, databases, network, self.listener, min(self.target.wait, _MAX_LOCKED_SECONDS)):
            return self._move_on_from(leader), None
        known = [gap for gap in self._gaps if gap is not None]
        if len(known) < len(self._gaps):
            return leader, None
        return leader, sum(known)

    def _try_until_moved(self) -> str:
        plan = self.first
        problem: Error | None = None
        for attempt in range(1, _MAX_ATTEMPTS + 1):
            problem = self._attempt(plan, earlier=problem)
            if problem is None:
                return plan.next_leader.address
            _log.info(
                "attempt %d to make %s the leader has failed: %s",
                attempt,
                plan.next_leader.address,
                type(problem).__name__,
            )
            if self._is_final(problem, plan):
                break
            view = probe_again(self.target, self.listener, self.policy)
            assert view.leader is not None
            if self.anywhere and view.leader.address != plan.leader.address:
                return view.leader.address
            next_leader = self._next_to_try(view)
            if next_leader is None or attempt == _MAX_ATTEMPTS:
                break
            self._report_retry(problem, next_leader)
            plan = TransferPlan(view, view.leader, next_leader, is_optional=plan.is_optional)
            if plan.is_done:
                self._gaps.append(None)
                return next_leader.address
            if next_leader.restart_reason:
                raise _needs_restart(next_leader)
        assert problem is not None
        raise self._after_moving_to(plan.leader.address, problem)

    def _attempt(self, plan: TransferPlan, earlier: Error | None) -> Error | None:
        """Hand over once. Returns None on success, or an error after which another attempt may help.

        If the lock is refused after an `earlier` handover has failed, it may still be our own (see
        busy_locks.py). So that failure is then raised as the cause.
        """
        try:
            self._gaps.append(hand_over(plan, self.target, self.listener, self.policy))
        except TransferWithheld as error:
            cause = earlier if isinstance(earlier, (LeaderElsewhere, AdministrationFailed)) else error
            raise self._after_moving_to(plan.leader.address, cause) from None
        except LeaderElsewhere as error:
            self._gaps.append(error.gap or None)
            self._times_taken_back += error.leader == plan.leader.address
            return error
        except _NODE_UNFIT as error:
            self._gaps.append(None)
            self._unfit.add(plan.next_leader.id or 0)
            return error
        except _LEADER_CHANGED_ERRORS as error:
            self._gaps.append(None)
            return error
        return None

    def _is_final(self, problem: Error, plan: TransferPlan) -> bool:
        """Whether to give up after this problem.

        another node was elected           only with `few_elections`, and only if the old leader keeps winning
        the chosen node cannot take over   yes, unless any other voter will do
        the leader has changed or is busy  only if the user expects this leader (`is_guarded`, from --expect-leader)

        If the old leader keeps winning, the other voters may be unable to reach each other, and each further attempt
        would stop all writes for seconds. That cannot be the cause with a quorum of 2, where the old leader's vote is
        enough for the candidate.

        The old leader may win once in a sound cluster, too, so only its second win counts. Followers do not talk to
        each other. So they send their votes over connections from before the candidate's last restart, and only then
        notice that these connections are dead.
        """
        if isinstance(problem, LeaderElsewhere):
            return self.few_elections and self._times_taken_back > 1 and plan.view.quorum > 2
        if isinstance(problem, _NODE_UNFIT):
            return not self.anywhere
        return plan.is_guarded

    def _next_to_try(self, view: View) -> Node | None:
        """The node for the next attempt; None if there is none.

        A drained node is tried only if the original plan chose it, because the user has not been told about any other.
        """
        if not self.anywhere:
            return next((node for node in view.voters if node.address == self.first.next_leader.address), None)
        best = best_leader(self.policy.members(view), self._unfit)
        if best is None or (best.drained and best.id != self.first.next_leader.id):
            return None
        return view.find(best.address)

    def _report_retry(self, problem: Error, next_leader: Node) -> None:
        what = problem.message
        if problem.node and isinstance(problem, _LEADER_CHANGED_ERRORS):
            what = f"{problem.node}: {what}"
        next_step = f"trying {next_leader.address}" if self.anywhere else "trying again"
        self.listener.notice(f"{what}; {next_step}")

    def _move_on_from(self, stuck: str) -> str:
        """Take the leadership from a node that serves nobody, and return the new leader.

        Raises Error even after that, if the stuck node was the requested one, or if the original leader leads again.
        """
        _log.info("the new leader %s serves no client, so the leadership moves on", stuck)
        problem = Refused(
            f"{stuck} became the leader, but served no client",
            advice=f"Restart {stuck}, with `kill -9` if necessary. The likely cause is a client that died while it "
            "read a result from that node.",
        )
        self.listener.warning(f"{problem.message}, so another voter takes over. {problem.advice}")
        view = probe_again(self.target, self.listener, self.policy)
        # The original leader was to give the leadership up, so other voters are preferred.
        best = best_leader(self.policy.members(view), later=[self.first.leader.id or 0])
        if best is None:
            raise self._after_moving_to(stuck, problem)
        onward = plan(view, best.address)
        leader, _ = move(onward, self.target, self.listener, anywhere=True, policy=self.policy)
        if self.anywhere and leader != self.first.leader.address:
            return leader
        raise self._after_moving_to(leader, problem)

    def _after_moving_to(self, leader: str, error: Error) -> Error:
        """The error, which must not say that nothing was changed if another node leads by now."""
        if leader == self.first.leader.address:
            return error
        return partly_done(error, Partial(f"moved the leadership to {leader}"))
