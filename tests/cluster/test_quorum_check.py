"""Every plan that gives up a voter has a proof, or is one. What proofs find is tested in tests/partitions."""

from __future__ import annotations

import json
from errno import ECONNREFUSED, EHOSTUNREACH
from typing import TYPE_CHECKING

import pytest
from dqshell.cluster.leadership.quorum_check import QuorumCheckStep, is_needed, with_check

from dqshell.cluster.planning.plan import AssignStep, drain, remove
from dqshell.cluster.status.elections_result import ElectionsResult
from dqshell.cluster.status.events import ClusterWatch
from dqshell.cluster.status.health import Health
from dqshell.cluster.status.quorum import Member, QuorumState
from dqshell.driver import VOTER
from dqshell.driver.transport.dial import NotAccepted, NotConnected
from dqshell.driver.transport.via import Via
from dqshell.repl.appearance import toolbar
from tests.cli.program import within
from tests.cluster.known import allowing_checks
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of
from tests.facts import Facts

from .every import different, led_clusters
from .views import voters

if TYPE_CHECKING:
    from pathlib import Path

    from tests.conftest import ClusterFactory


def test_each_safe_drain_is_proven_by_a_majority_that_stays_and_no_node_leads_twice() -> None:
    count = 0
    for members in led_clusters():
        for node in different(members):
            plan = drain(members, node)
            if plan.dangers or node.role != VOTER:
                continue
            if not is_needed(plan, node):
                [at] = [at for at, step in enumerate(plan.steps) if isinstance(step, AssignStep) and step.id == node.id]
                assert QuorumState(plan.states[at + 1]).quorum < QuorumState(plan.states[at]).quorum
                continue
            proven = with_check(plan, node)
            assert proven is not None, (members, node)
            [step] = [step for step in proven.steps if isinstance(step, QuorumCheckStep)]
            assert step.needed >= QuorumState(plan.meanwhile).quorum
            assert all(one.online and one.role == VOTER and one.id != node.id for one in step.candidates)
            leaders = [*(one.address for one in members if one.leads), *step.next_leaders]
            assert len(set(leaders)) == len(leaders)
            assert [(one.id, one.role) for one in proven.after] == [(one.id, one.role) for one in plan.after]
            assert not proven.dangers
            count += 1
    assert count > 50


def test_the_proof_comes_before_the_vote_goes_and_leaves_out_drained_voters() -> None:
    members = [
        Member(number, f"n{number}.invalid:1", VOTER, leads=number == 1, drained=number == 2) for number in range(1, 6)
    ]
    proven = with_check(remove(members, members[0]), members[0])
    assert proven is not None
    assert [str(step) for step in proven.steps] == [
        "check that n5.invalid:1, n4.invalid:1 and n3.invalid:1 can commit without n1.invalid:1: "
        "move the leadership to n5.invalid:1, then to n4.invalid:1, then to n3.invalid:1",
        "remove n1.invalid:1 from the cluster",
    ]


@pytest.mark.parametrize(
    ("cause", "tunnels", "is_checked"),
    [
        (NotConnected(ECONNREFUSED, ""), {}, False),
        (NotConnected(ECONNREFUSED, ""), {"n1.invalid:1": "jump.invalid:1"}, True),
        (NotConnected(EHOSTUNREACH, ""), {}, True),
        (NotAccepted(), {}, True),
        (TimeoutError(), {}, True),
    ],
)
def test_only_a_voter_that_is_known_to_be_stopped_is_removed_without_a_check(cause, tunnels, is_checked):
    cluster = voters(3)
    cluster.kill(3)
    cluster.nodes[2].error.__cause__ = cause
    view = cluster.view
    view.via = Via(tunnels)
    members = view.members()
    assert is_needed(remove(members, members[2]), members[2]) == is_checked


def test_voters_fit_only_if_each_has_heard_each() -> None:
    proof = ElectionsResult(heard={"a": {"a", "b", "c"}, "b": {"a", "b", "c"}, "c": {"b", "c"}})
    assert (proof.are_connected("ab"), proof.are_connected("bc"), proof.are_connected("abc")) == (True, True, False)
    assert proof.problems == [Facts("a got no messages from the leader c")]


@pytest.mark.parametrize("named", ["", "n2.invalid:1"])
def test_a_voter_that_names_no_leader_or_another_one_is_in_no_sum(named: str) -> None:
    cluster = voters(3)
    watch = ClusterWatch()
    watch.see(cluster.view, 0.0)
    cluster.nodes[2].named_leader = named
    health = Health(cluster.view, {}, None)
    assert (health.state, health.quorum_state.online, health.quorum_state.tolerates) == ("degraded", 2, 0)
    assert (health.problems, health.warnings) == ([Facts("n3.invalid:1 answers", "does not count")], [])
    assert "".join(part[1] for part in toolbar(cluster.view, 80)) == Facts("n3.invalid voter is cut off")
    events = [[(event.kind, str(event)) for event in watch.see(cluster.view, now)] for now in (1.0, 3.0, 4.0)]
    assert events == [[], [("node_lost", Facts("n3.invalid:1 answers, but"))], []], "one look may fall into an election"
    cluster.nodes[2].named_leader = "n1.invalid:1"
    assert [event.kind for event in watch.see(cluster.view, 5.0)] == ["node_back"]


def test_a_restarted_voter_is_back_once_when_it_follows() -> None:
    cluster = voters(3)
    watch = ClusterWatch()
    cluster.kill(3)
    watch.see(cluster.view, 0.0)
    cluster.nodes[2].error, cluster.nodes[2].named_leader = None, ""
    assert watch.see(cluster.view, 1.0) == watch.see(cluster.view, 9.0) == []
    cluster.nodes[2].named_leader = cluster.nodes[0].address
    assert [event.kind for event in watch.see(cluster.view, 10.0)] == ["node_back"]


def test_the_toolbar_and_the_watch_name_a_leader_that_is_out_of_reach() -> None:
    cluster = voters(3)
    watch = ClusterWatch()
    watch.see(cluster.view, 0.0)
    cluster.kill(1)
    cluster.nodes[0].is_leader = False
    assert toolbar(cluster.view, 80)[0][1] == Facts("cannot reach leader n1.invalid:1")
    assert str(watch.see(cluster.view, 1.0)[-1]) == Facts("n1.invalid:1 leads according to 2 of 3 voters")
    health = Health(cluster.view, {}, None, leaderless=15.0)
    assert (health.state, health.leader, health.named_leader) == ("degraded", None, "n1.invalid:1")
    assert "restart" not in str(health.problems)


def test_a_sound_cluster_passes_both_proofs(
    fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS))
    servers = "-s", ",".join(cluster.addresses)
    assert within(*servers, "health", "--prove", "--yes", "--readonly").code == 7
    done = within(*servers, "health", "--prove", "--yes")
    assert (done.code, done.stdout, "--prove" in done.stdout) == (0, Facts("green", "3 voters have led"), False), done
    node = cluster.addresses[leader_of(cluster) % 3]
    assert within(*servers, "plan", "drain", node).stdout == Facts("1. check that", f"without {node}")
    [result] = json.loads(within(*servers, "drain", "--yes", node, "-f", "json").stdout)
    first_fields = dict(list(result.items())[:6])
    assert first_fields == {"node": node, "proven": True, "voters": 3, "online": 3, "quorum": 2, "tolerates": 1}
    drained = within(*servers, "health", "--prove", "--yes")
    assert (drained.code, drained.stdout) == (0, Facts(f"not checked: whether {node} can commit")), drained
    assert within(*servers, "--yes", "known", "CREATE TABLE IF NOT EXISTS t (a)", DQSHELL_CREATE="").code == 0
    cluster.kill(cluster.addresses.index(node) + 1)
    [result] = json.loads(within(*servers, "remove", "--yes", node, "-f", "json").stdout)
    assert result["steps"] == [f"remove {node} from the cluster"], "a test write is enough"
