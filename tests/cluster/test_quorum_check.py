"""Every plan that gives up a voter has a quorum check. What the checks find is tested in tests/partitions."""

import json
import resource
from pathlib import Path

import pytest

from dqshell.cluster.membership.quorum_check import with_roll_calls
from dqshell.cluster.planning.plan import assign, drain, remove
from dqshell.cluster.status.events import ClusterWatch
from dqshell.cluster.status.health import Health
from dqshell.driver import STANDBY, VOTER
from dqshell.repl.appearance import toolbar
from tests.cli.program import within
from tests.cluster.known import allowing_checks
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of
from tests.facts import Facts

from .every import different, led_clusters
from .views import voters


def test_each_safe_drain_of_a_voter_ends_with_a_roll_call_of_a_majority_that_stays() -> None:
    count = 0
    for members in led_clusters():
        for node in different(members):
            plan = drain(members, node)
            if plan.dangers or node.role != VOTER:
                continue
            checked = with_roll_calls(plan, node)
            assert checked.steps == plan.steps
            if len(members) < 3 or not checked.roll_calls:
                assert not checked.roll_calls
                assert len(members) < 3 or sum(one.role == VOTER for one in members) <= 2, (members, node)
                continue
            at, check = max(checked.roll_calls.items())
            voters_then = [one for one in plan.states[at] if one.role == VOTER]
            assert node.id in {one.id for one in voters_then}, "it comes before the vote goes"
            assert set(check.voters) == {one.address for one in voters_then} - {node.address}
            assert 2 * check.needed > len(voters_then) - plan.takes_vote_of(node)
            assert check.needed <= sum(one.online and one.id != node.id for one in voters_then)
            count += 1
    assert count > 50


def demote(members, node):
    return assign(members, node, STANDBY)


def test_in_every_cluster_the_last_roll_call_asks_for_a_majority_of_the_voters_that_are_left() -> None:
    count = 0
    for members in led_clusters(6):
        for node in different(members):
            for make in (drain, remove, demote):
                plain = make(members, node)
                if plain.dangers or node.role != VOTER or not node.online or len(members) < 3:
                    continue
                plan = with_roll_calls(plain, node)
                assert (plan.steps, plan.leaves) == (plain.steps, plain.leaves)
                voters = {one.address for one in plan.after if one.role == VOTER}
                if make is not drain and not node.leads and len(voters) % 2:
                    assert not plan.roll_calls, "the quorum shrinks with the voters, so whoever can commit now will"
                elif len(voters) > 1:
                    last = plan.roll_calls[max(plan.roll_calls)]
                    assert (last.needed, set(last.voters)) == (len(voters) // 2 + 1, voters - {node.address}), members
                    count += 1
                for at, check in plan.roll_calls.items():
                    online = {one.address for one in plan.states[at] if one.role == VOTER and one.online}
                    assert len(online.intersection(check.voters)) >= check.needed, "healthy voters can pass it"
    assert count > 350


@pytest.mark.servers(since="1.18.3")
def test_a_dead_voter_can_be_removed_from_four_that_cannot_commit(fresh_cluster: ClusterFactory) -> None:
    """The spare of a roll call would never be committed, and would block the removal that brings the writes back."""
    cluster = fresh_cluster(4, latency_ms=STEADY_LATENCY_MS)
    full, dead, _ = [node for node in cluster.status() if node.number != leader_of(cluster)]
    servers = "-s", ",".join(cluster.addresses)
    resource.prlimit(full.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    assert within(*servers, "shop", "CREATE TABLE t (a)").code == 0
    cluster.kill(dead.number)
    done = within(*servers, "remove", "--yes", "--force", dead.address)
    assert done.code == 0, done
    assert within(*servers, "shop", "INSERT INTO t VALUES (1)").code == 0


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


def test_a_sound_cluster_passes_both_checks(
    fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS))
    servers = "-s", ",".join(cluster.addresses)
    assert within(*servers, "health", "--prove", "--yes", "--readonly").code == 7
    done = within(*servers, "health", "--prove", "--yes")
    assert (done.code, done.stdout, "--prove" in done.stdout) == (0, Facts("green", "3 voters have led"), False), done
    node = cluster.addresses[leader_of(cluster) % 3]
    assert within(*servers, "plan", "drain", node).stdout == Facts("roll call", "temporary spare")
    [result] = json.loads(within(*servers, "drain", "--yes", node, "-f", "json").stdout)
    first_fields = dict(list(result.items())[:6])
    assert first_fields == {"node": node, "proven": True, "voters": 3, "online": 3, "quorum": 2, "tolerates": 1}
    drained = within(*servers, "health", "--prove", "--yes")
    assert (drained.code, drained.stdout) == (0, Facts(f"not checked: whether {node} can commit")), drained
    cluster.kill(cluster.addresses.index(node) + 1)
    [result] = json.loads(within(*servers, "remove", "--yes", node, "-f", "json").stdout)
    assert result["steps"] == [f"remove {node} from the cluster"], "a roll call is no step"
