"""Voters that pass the leadership on, and of which some cannot reach others, are slow, or fail to take over.

Only the look at the cluster and the request for a transfer are simulated. tests/partitions has the same on real nodes.
"""

import pytest

from dqshell.cluster.leadership import elections, transfer
from dqshell.cluster.leadership.handover import TransferPlan
from dqshell.cluster.membership.quorum_check import check_by_elections, with_elections
from dqshell.cluster.planning.plan import ElectionsStep, Plan
from dqshell.cluster.planning.policy import Policy
from dqshell.cluster.status.cluster_view import View
from dqshell.cluster.status.elections_result import ElectionsResult
from dqshell.cluster.status.poller import ClusterPoller
from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.cluster.status.target import Target
from dqshell.driver.quirks.restart_marker import RestartMark
from dqshell.errors import Error, Refused
from tests.cluster.views import voters
from tests.driver.simulated import V1_18_2, SimulatedCluster


def address(number: int) -> str:
    return f"n{number}.invalid:1"


def number_of(address: str) -> int:
    return int(address[1])


class Voters:
    """The voters 1 to `count`, of which 1 leads.

    broken    pairs of a leader and a voter that does not hear it
    errors    with what a transfer to each of these nodes fails
    instead   who leads after the next transfers to each of these nodes; 0 for nobody
    slow      nodes that answer only if they are awaited
    dying     nodes that stop answering at the first transfer
    asked     the nodes that were to get the leadership, in turn
    """

    def __init__(self, sim: SimulatedCluster, monkeypatch: pytest.MonkeyPatch, count: int) -> None:
        self.sim = sim
        self.count = count
        self.leader = 1
        self.broken: set[tuple[int, int]] = set()
        self.errors: dict[int, Error] = {}
        self.instead: dict[int, list[int]] = {}
        self.latencies: dict[int, float] = {}
        self.marks: dict[int, RestartMark] = {}
        self.drained: set[int] = set()
        self.slow: set[int] = set()
        self.dying: set[int] = set()
        self.asked: list[int] = []
        self.policy = Policy()
        self.target = Target([address(1)], sim.network)
        monkeypatch.setattr(ClusterPoller, "probe", lambda poller: self.view(poller._target.awaited))
        monkeypatch.setattr(transfer, "hand_over", self.hand_over)
        monkeypatch.setattr(transfer, "is_stuck", lambda *_: False)

    def view(self, awaited: object = ()) -> View:
        cluster = voters(self.count)
        for number, node in enumerate(cluster.nodes, 1):
            hears = self.leader and (self.leader, number) not in self.broken
            node.is_leader = number == self.leader
            node.named_leader = address(self.leader) if hears else ""
            node.latency = self.latencies.get(number, 1.0)
            node.restart_mark = self.marks.get(number)
            node.weight = DRAINED_WEIGHT if number in self.drained else 0
            if (number in self.slow and node.address not in awaited) or (number in self.dying and self.asked):
                cluster.kill(number)
        return cluster.view

    def hand_over(self, plan: TransferPlan, target: Target, listener: object, policy: Policy) -> float:
        old, new = self.leader, number_of(plan.next_leader.address)
        assert len(self.asked) < 200, "it never gives up"
        self.asked.append(new)
        self.sim.clock.elapsed += 0.01
        if self.instead.get(new):
            self.leader = self.instead[new].pop(0)
        elif new not in self.errors:
            self.leader = new
        if new in self.errors:
            raise self.errors[new]
        if self.sim.kind is V1_18_2:
            policy.former_leaders.add(address(old))
        return 1.0

    def prefer(self, *numbers: int) -> None:
        self.policy.preferred = [address(number) for number in numbers]

    def step(self, without: int) -> ElectionsStep:
        """The elections of `drain --strict` for a follower."""
        members = self.policy.members(self.view(self.target.awaited))
        [step] = with_elections(Plan(members, [], leaves=without), members[without - 1], self.sim.network).steps
        assert isinstance(step, ElectionsStep)
        return step

    def run(self, step: ElectionsStep) -> Refused | None:
        """Returns the refusal, or None if the check passes."""
        try:
            self.said = check_by_elections(step, self.target, self.sim.told, self.policy)
        except Refused as refusal:
            return refusal
        return None

    def check(self, without: int) -> Refused | None:
        return self.run(self.step(without))

    def check_all(self, *numbers: int) -> ElectionsResult:
        return elections.lead_in_turn([address(number) for number in numbers], self.target, self.sim.told, self.policy)
