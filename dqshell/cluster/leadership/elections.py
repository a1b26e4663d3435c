"""One round of elections: pass the leadership from voter to voter, for `drain --strict` and `health --prove`.

The roll call shows that a voter has the leader's changes, but not always that its answers get through. Elections do:

    a node leads               it has every committed change, or it would not have been elected
    another node names it      the leader's connection to that node works; each direction has its own connection

So voters that have led in turn, and have all named each other, are up to date and connected in both directions. After
each transfer, the nodes are probed, and the result goes into an ElectionsResult. With the voters a, b and c:

    at the start, a leads   heard[a] = {a, b, c}
    transfer to b           heard[b] = {a, b}      c gets no messages from b
    transfer to c fails     failed[c] = the error

Each of these handovers is optional, so the round ends if one might damage the leader (see old_leader.py).
"""

from collections.abc import Sequence

from ...driver import Listener, Network
from ...errors import Abandoned, Error, Interrupted, NoLeader, Refused, TimedOut
from ...errors.classes import LeaderElsewhere
from ...system import clock
from ...system.module_log import ModuleLog
from ..planning.approval import ApprovalLapsed
from ..planning.choice import leader_class, possible_leaders
from ..planning.plan import Members
from ..planning.policy import Policy
from ..planning.recheck import probe_again
from ..status.cluster_view import View
from ..status.elections_result import ElectionsResult, NotAnswering
from ..status.quorum import Member
from ..status.target import Target
from . import transfer
from .old_leader import TransferWithheld
from .transfer_guards import must_not_lead_again

_log = ModuleLog(__name__)

_REST_SECONDS = 0.25  # between two transfers, so that waiting writers get their turn


def candidates(members: Members) -> list[Member]:
    """The followers that a round may give the leadership, the best one first."""
    return [one for one in possible_leaders(members) if not one.drained and not one.avoided]


def in_turn(followers: Members, members: Members, network: Network) -> list[Member]:
    """The order in which these `candidates` get the leadership. The best one comes last, so that it can keep it.

    If the present leader is better still, it gets the leadership back, unless it runs dqlite 1.18.2.
    """
    leader = next(one for one in members if one.leads)
    turns = list(reversed(followers))
    is_better = bool(turns) and leader_class(leader, members) < leader_class(turns[-1], members)
    if is_better and not (leader.drained or leader.needs_restart or must_not_lead_again(leader.address, network)):
        turns.append(leader)
    return turns


def lead_in_turn(voters: Sequence[str], target: Target, listener: Listener, policy: Policy) -> ElectionsResult:
    """Move the leadership to each of these voters. Raises NoLeader, ApprovalLapsed."""
    return _Round(target, listener, policy).run(voters)


class _Round:
    """`_is_given_up`: a transfer was withheld, or its election was lost. Each further one might stop the writes."""

    def __init__(self, target: Target, listener: Listener, policy: Policy) -> None:
        self._target = target
        self._listener = listener
        self._policy = policy
        self._found = ElectionsResult()
        self._view = View([])
        self._is_given_up = False

    def run(self, voters: Sequence[str]) -> ElectionsResult:
        found = self._found
        self._probe_and_record()
        if self._policy.approval is not None:
            self._policy.approval.begin_transfers()
        try:
            for address in voters:
                self._move_to(address)
        except ApprovalLapsed as error:
            raise error.amended(detail="the leadership may have moved") from None
        # Do not leave the cluster with a leader that reaches fewer voters than the first one.
        first = found.leaders[0]
        may_return = any(one.address == first for one in candidates(self._policy.members(self._view)))
        if may_return and len(found.heard[found.leader]) < len(found.heard[first]):
            self._move_to(first)
        # A dead voter neither takes the leadership nor names a leader, which would otherwise be blamed on the network.
        for node in self._view.voters:
            if node.address in (first, *voters) and node.error is not None:
                found.failed[node.address] = NotAnswering(node.error.message)
        return found

    def _move_to(self, address: str) -> None:
        """Move the leadership, or note why that fails. Then probe the nodes again."""
        found = self._found
        if self._is_given_up or address == found.leader or address in self._policy.former_leaders:
            return
        if found.has_moved:
            clock.sleep(_REST_SECONDS)
        self._listener.waiting(f"moving the leadership to {address}")
        try:
            plan = transfer.plan(self._view, address)
            plan.is_optional = True
            transfer.move(plan, self._target, self._listener, anywhere=False, policy=self._policy, few_elections=True)
        except Abandoned, Interrupted, NoLeader, ApprovalLapsed:
            raise
        except TransferWithheld as error:
            found.withheld = error
            self._is_given_up = True
        except Error as error:
            _log.info("%s could not take the leadership: %s", address, error.for_log)
            found.failed[address] = error
            self._is_given_up = isinstance(error, (LeaderElsewhere, TimedOut))
        finally:
            self._listener.waiting("")
        try:
            self._probe_and_record()
        except NoLeader as error:
            if address not in found.failed:
                raise
            raise error.amended(detail=f"{address} was not elected", advice=found.advice(address)) from None
        if found.leader != address and found.withheld is None:
            found.failed.setdefault(address, Refused("somebody else has moved the leadership", advice="Try again."))

    def _probe_and_record(self) -> None:
        """Ask the nodes again, and record the leader and the voters that follow it."""
        found = self._found
        view = self._view = probe_again(self._target, self._listener, self._policy)
        assert view.leader is not None
        leader = view.leader.address
        found.leaders.append(leader)
        if not view.leader.restart_reason:  # a leader that must be restarted keeps its failure
            found.failed.pop(leader, None)  # it has led after all
        found.heard[leader] = {node.address for node in view.voters if node.named_leader == leader}
        _log.info("%s leads, and is followed by %s", leader, sorted(found.heard[leader] - {leader}))
