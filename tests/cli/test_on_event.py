"""nodes --watch --exec: one command for one event, also if the watch is killed and started again."""

import time
from pathlib import Path

import pytest

from tests.addresses import NOBODY
from tests.cli.program import Running, dqshell, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, wait_until
from tests.limits import AT_ONCE, LIMIT
from tests.repl.terminal import Terminal


@pytest.mark.slow
def test_each_event_has_one_command_and_a_slow_one_holds_nothing_up(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    other = leader % 3 + 1
    address = cluster.addresses[other - 1]
    heard = tmp_path / "heard"
    heard.touch()
    released = tmp_path / "released"
    held_up = f"for _ in $(seq {LIMIT * 10:.0f}); do [ -e {released} ] || sleep 0.1; done"
    command = f'echo "$EVENT $EVENT_NODE" >>{heard}; {held_up}; exec sleep 5'
    words = ["-s", ",".join(cluster.addresses), "nodes", "--watch", "0.2", "--exec", command]
    state = {"XDG_STATE_HOME": str(tmp_path)}

    def wait_for(*events: str) -> None:
        wait_until(lambda: len(heard.read_text().splitlines()) >= len(events), f"{events} were not heard")
        assert heard.read_text().splitlines() == list(events)

    lost, back = f"node_lost {address}", f"node_back {address}"
    with Running(*words, **state) as running:
        assert b"node_joined" in running.stdout.readline()
        cluster.kill(other)
        wait_for(lost)
        begun = time.monotonic()
        cluster.start(other)
        wait_for(lost, back)
        assert time.monotonic() - begun < AT_ONCE
        released.touch()
        second = dqshell(*words, **state)
        assert (second.code, "another dqshell" in second.stderr) == (7, True)
    # It was killed. The node is lost meanwhile, and that is told once, by the next two together.
    cluster.kill(other)
    for _ in range(2):
        with Running(*words, **state) as running:
            for _ in range(4):
                assert running.stdout.readline()
            wait_for(lost, back, lost)
            time.sleep(0.5)
    assert heard.read_text().splitlines() == [lost, back, lost]


def test_a_command_that_fails_is_reported(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    other = leader_of(cluster) % 3 + 1
    cluster.kill(other)
    words = ["-s", ",".join(cluster.addresses), "nodes", "--watch", "0.1", "--exec", "echo to stdout; exit 3"]
    with Running(*words, XDG_STATE_HOME=str(tmp_path)) as running:
        said = [running.process.stderr.readline().decode()]
        while said[-1] and "failed with exit code" not in said[-1]:
            said.append(running.process.stderr.readline().decode())
        running.interrupt()
        done = running.finish()
    assert "failed with exit code 3" in said[-1]
    assert "to stdout\n" in said
    assert "to stdout" not in done.stdout


def test_the_live_screen_shows_that_a_command_failed(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    cluster.kill(leader_of(cluster) % 3 + 1)
    words = ["-s", ",".join(cluster.addresses), "nodes", "--watch", "0.1", "--exec", "exit 3"]
    with Terminal(*words, home=tmp_path, columns=80) as terminal:
        terminal.wait_for(lambda: "failed with exit code 3" in terminal.text + terminal.below, "the failure")


def test_it_needs_a_watch() -> None:
    done = within("-s", NOBODY, "nodes", "--exec", "true")
    assert (done.code, done.first) == (2, "error: --exec needs --watch")
