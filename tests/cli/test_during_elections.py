"""Commands with their default options, during an election that takes as long as a real one."""

import json
import threading

import pytest

from dqshell.cluster.status.target import Target
from dqshell.driver import Network
from dqshell.errors import NodeUnreachable
from dqshell.monitoring.watch import _Watcher
from dqshell.wire import messages
from tests.driver import simulated
from tests.driver.simulated import BUSY, CRASH, LEADERSHIP_LOST, N1, N2, N3, NEWEST, NOT_LEADER, OLDEST, STUCK
from tests.facts import Facts

ROWS_OF_T = 'SELECT t."a"'


def test_an_import_waits_for_the_leader_and_then_for_another_writer(on_sim, sim, tmp_path):
    (file := tmp_path / "t.jsonl").write_text('{"a": 1}\n')
    sim.fail("BEGIN IMMEDIATE", NOT_LEADER.but(deposes=False, then=sim.depose), BUSY)
    assert (on_sim("import", "db", str(file), "--table", "t").code, sim.rows) == (0, [1])


@pytest.mark.parametrize("kind", [OLDEST, NEWEST])
@pytest.mark.parametrize(
    ("fault", "options", "expected"),
    [
        (NOT_LEADER, [], (0, "1\n")),
        (LEADERSHIP_LOST, [], (0, "1\n")),
        (CRASH, [], (4, "")),
        (STUCK, ["--statement-timeout", "1"], (4, "")),
    ],
)
def test_an_export_begins_again_if_only_the_leadership_was_lost(on_sim, sim, kind, fault, options, expected):
    sim.kind = kind
    sim.sqlite.execute("INSERT INTO t VALUES (1)")
    sim.fail(ROWS_OF_T, fault)
    done = on_sim("export", "db", "t", *options)
    assert (done.code, done.stdout) == expected, done.stderr


@pytest.mark.parametrize(("kind", "code"), [(OLDEST, 4), (NEWEST, 0)])
def test_an_export_writes_no_row_twice(on_sim, sim, kind, code):
    sim.kind = kind
    sim.sqlite.executemany("INSERT INTO t VALUES (?)", [(number,) for number in range(700)])
    sim.fail(ROWS_OF_T, None, LEADERSHIP_LOST.but(pages=1))
    done = on_sim("export", "db", "t")
    assert (done.code, done.stdout.split().count("1")) == (code, 1)


def test_nodes_names_the_leader_that_was_elected_while_it_waited(on_sim, sim, monkeypatch):
    def dial(address, deadline):
        if address != N3:
            return sim.network.dial(address, deadline)
        sim.clock.elapsed += 1
        sim.leader = N1  # which has answered already: N3 is known only from its list
        raise NodeUnreachable("cannot connect: timed out", node=address)

    sim.leader = N3
    monkeypatch.setattr("dqshell.driver.routing.network.dial", dial)
    done = on_sim("nodes", "-f", "json")
    assert (done.code, [row["leader"] for row in json.loads(done.stdout)]) == (0, [True, False, False])


def test_nodes_blames_no_firewall_for_a_leader_that_has_stopped(on_sim, sim):
    sim.leader = N2
    sim.down.add(N2)
    done = on_sim("nodes")
    assert (done.code, done.stderr, "firewall" in done.stderr) == (3, Facts(N2, "stopped", "elect"), False)


def test_a_timeout_that_was_given_is_not_cut(on_sim, sim, monkeypatch):
    serve = simulated._Stream._serve

    def slowly(stream, frame):
        if frame.type == messages.Cluster.type:
            stream._coming.append(3)
        serve(stream, frame)

    sim.members = sim.members[:1]
    monkeypatch.setattr(simulated._Stream, "_serve", slowly)
    done = on_sim("leader", "--timeout", "4", "--wait", "0")
    assert done.code == 0, done.stderr


@pytest.fixture
def frozen_n3(on_sim, sim, monkeypatch):
    """Whoever connects to N3 in a thread waits for all of the timeout, while the time passes for the others."""
    is_over = threading.Event()

    def dial(address, deadline):
        if address != N3:
            return sim.network.dial(address, deadline)
        sim.clock.background.add(threading.current_thread())
        while sim.clock.monotonic() < deadline and not is_over.wait(0.001):
            pass
        raise NodeUnreachable("cannot connect: timed out", node=address)

    monkeypatch.setattr("dqshell.driver.routing.network.dial", dial)
    yield
    is_over.set()


@pytest.mark.usefixtures("frozen_n3")
@pytest.mark.parametrize(
    ("words", "waits"),
    [
        (["leader"], False),
        (["leader", "--fresh"], False),
        (["db", ".cluster"], False),
        (["new", "CREATE TABLE t (a)"], False),
        (["nodes"], True),
    ],
    ids=str,
)
def test_only_a_command_that_needs_a_frozen_node_waits_for_it(on_sim, sim, words, waits):
    sim.kind, sim.leader = NEWEST, N3
    sim.depose()
    done = on_sim(*words, "--timeout", "30", DQSHELL_CREATE="")
    assert (done.code, sim.clock.elapsed >= 20) == (0, waits), done.stderr


@pytest.mark.parametrize(("silence", "is_online"), [(3, True), (20, False)])
def test_a_watch_with_a_long_timeout_bears_a_slow_node_and_shows_a_silent_one(sim, silence, is_online):
    def dial(address, deadline):
        stream = sim.network.dial(address, deadline)
        stream._coming.append(silence)
        return stream

    sim.members = sim.members[:1]
    network = Network(30.0, dial)
    network.is_timeout_given = True
    [node] = _Watcher(Target([N1], network), print).probe_quickly(1.0).nodes
    sim.clock.finish_threads()
    assert node.is_online is is_online
