"""`nodes`, `health` and the metrics show drains, needed restarts and releases."""

import json
import re

import pytest

from dqshell.cluster.status.health import Health
from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.cluster.status.target import Target
from dqshell.driver import Connection, Network
from dqshell.driver.quirks.restart_marker import RestartMark, set_mark
from dqshell.monitoring.node_table import show_nodes
from dqshell.system.environment import Environment
from tests.cli.program import within
from tests.cli.test_metrics import samples
from tests.cluster.views import voters
from tests.conftest import STEADY_LATENCY_MS
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.memory import console, said
from tests.twin.releases import mixed_cluster, upgrade


def run(cluster, *words):
    return within("-s", cluster.addresses[0], *words)


def column(cluster, key):
    return [node[key] for node in json.loads(run(cluster, "nodes", "-f", "json").stdout)]


def on_a_terminal(cluster, monkeypatch, width):
    monkeypatch.setattr(Environment, "size", (width, 40))
    screen = console(on_terminal=True, mode="table")
    show_nodes(screen, Target(cluster.addresses, Network()))
    text = re.sub(r"\x1b\[[\d;]*m", "", said(screen.environment.stdout))  # without its colours
    assert max(map(len, text.splitlines())) <= width
    return text


def test_a_needed_restart_and_a_drain_are_shown_until_the_restart(fresh_cluster, monkeypatch):
    def state():
        return run(cluster, "nodes").stdout.splitlines()[2].split("\t")[3]

    monkeypatch.setenv("SUDO_USER", "alice")
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    node = cluster.addresses[2]
    assert run(cluster, "drain", "--yes", "--no-proof", node).code == 0
    done = run(cluster, "health", "-q")
    assert (done.code, done.stdout) == (0, Facts("green", f"{node} is drained", "alice"))
    assert column(cluster, "needs_restart") == [False] * 3

    with Connection.connect(node) as connection:
        set_mark(connection, RestartMark.CUT_RESULT)
    [health] = json.loads(run(cluster, "health", "-f", "json").stdout)
    metrics = samples(run(cluster, "health", "-f", "prometheus").stdout)
    for key in "drained", "needs_restart":
        assert column(cluster, key) == [False, False, True]
        assert health[key] == [node]
        assert [metrics[f'dqlite_node_{key}{{node="{one}"}}'] for one in cluster.addresses] == [0, 0, 1]
    shown = on_a_terminal(cluster, monkeypatch, 80)
    assert shown == Facts(f"{node}: drained by alice", f"{node}: must be restarted", "all nodes: dqlite")

    cluster.stop(3)
    assert state() == "DOWN,DRAINED"
    assert on_a_terminal(cluster, monkeypatch, 140) == Facts("DRAINED", f"{node}: drained on this machine")
    assert [column(cluster, key)[2] for key in ("release", "drained", "needs_restart")] == [None] * 3
    cluster.start(3)
    assert column(cluster, "drained") == column(cluster, "needs_restart") == [False] * 3
    wait_until(lambda: state() == "follower", "the node stays drained")
    assert "drain" not in run(cluster, "health").stdout


def test_two_drained_voters_of_three_are_not_both_told_to_go_down():
    cluster = voters(3)
    for node in cluster.nodes[1:]:
        node.weight = DRAINED_WEIGHT
    assert Health(cluster.view, {}, None).warnings == [Facts("must not go down")] * 2


@pytest.mark.parametrize("count", [1, 3])
def test_only_a_leader_with_other_voters_is_told_to_hand_over_before_its_restart(count):
    cluster = voters(count)
    cluster.nodes[0].restart_mark = RestartMark.CUT_RESULT
    [problem] = Health(cluster.view, {}, None).problems
    assert ("transfer" in problem) is (count > 1)


@pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself
def test_a_mix_of_releases_is_shown_until_all_are_upgraded(monkeypatch):
    old, new = "1.12.0 to 1.18.1", "from 1.18.3 on"
    with mixed_cluster("forky", "forky", "trixie") as cluster:
        last = cluster.addresses[2]
        assert column(cluster, "release") == [new, new, old]
        assert f"\n{last}: dqlite {old}\n" in on_a_terminal(cluster, monkeypatch, 80)
        assert f"| {old} |" in on_a_terminal(cluster, monkeypatch, 140)
        done = run(cluster, "health")
        assert (done.code, done.stdout) == (0, Facts("different releases", f"{last} ({old})"))
        metrics = run(cluster, "health", "-f", "prometheus").stdout
        assert f'dqlite_node_release_info{{node="{last}",release="{old}"}} 1\n' in metrics
        upgrade(cluster, 3, "forky")
        assert "releases" not in run(cluster, "health").stdout
