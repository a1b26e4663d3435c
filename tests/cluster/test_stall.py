"""Follow the advice for a former leader that has stalled. verdicts/test_stall_advice.py has it on simulated nodes."""

import re

import pytest

from dqshell.output.console import Console
from tests.aftermath import check
from tests.aftermath.client import ASSIGN, STANDBY, VOTER
from tests.aftermath.stall import has_stalled, stop_with_lost_write
from tests.cluster.verdicts.scene import Scene
from tests.facts import Facts

pytestmark = pytest.mark.servers(since="1.18.8")

CURE = re.compile(r"(127\.0\.0\.1:\d+) (?:still does not catch up, it )?may have stalled, so restart it")


@pytest.fixture
def scene(fresh_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return Scene(fresh_cluster, monkeypatch)


def to_restart(done):
    """The addresses of the nodes that a command says to restart."""
    return CURE.findall(done.stdout + done.stderr)


def follow(scene, said):
    [address] = CURE.findall(said)
    [node] = [node for node in scene.cluster.nodes if node.address == address]
    scene.cluster.stop(node.number)
    scene.cluster.start(node.number)


def demand_cured(scene, node):
    """Write more, let the node lead, and compare the data of all three."""
    cluster = scene.cluster
    assert list(scene.roles.values()) == [VOTER] * 3
    check.write_pages(cluster, "app")
    check.compare_voters(cluster, "app")

    def read():
        check.transfer(cluster, node)
        with scene.client("app", node) as client:
            return client.query("SELECT DISTINCT value FROM stall WHERE typeof(value) = 'text'")

    assert check.persist(cluster, read, "read on the cured node") == [("kept",)]
    assert scene.run("health", "--until-green", "--wait", "30").code == 0


def test_the_commands_name_the_cure_and_an_undrain_succeeds_after_it(scene):
    node = stop_with_lost_write(scene.cluster, "app")
    assert scene.run("drain", "--yes", node).code == 0
    scene.cluster.start(node.number)
    undrain = scene.run("undrain", "--wait", "8", node)  # at once, while the node still names the leader
    assert (undrain.code, to_restart(undrain)) == (124, [node.address]), undrain
    assert has_stalled(scene.cluster, node)

    for code, *words in [
        (6, "health"),
        (6, "health", "-q"),
        (6, "health", "--write", "--wait", "1"),
        (6, "health", "--until-green", "--wait", "1"),
        (0, "nodes"),
        (124, "undrain", "--wait", "1", node),
        (7, "rolling-restart", "--yes", "--exec", "true"),
    ]:
        done = scene.run(*words)
        assert (done.code, to_restart(done)) == (code, [node.address]), done
    other = next(one for one in scene.cluster.nodes if one not in (node, check.leader(scene.cluster)))
    refused = scene.run("drain", "--yes", "--wait", "1", other)
    assert (refused.code, to_restart(refused)) == (7, []), refused

    follow(scene, undrain.stderr)
    done = scene.run("undrain", "--wait", "60", node)
    assert (done.code, done.stdout) == (0, Facts("has caught up", "back in service")), done
    demand_cured(scene, node)


@pytest.mark.parametrize("is_still_waiting", [False, True])
def test_a_rolling_restart_goes_on_after_the_cure_and_never_repeats_its_command(
    scene, tmp_path, monkeypatch, is_still_waiting
):
    cluster, node, calls = scene.cluster, scene.third, tmp_path / "calls"

    def rolling_restart(wait):
        command = f"echo called >> {calls}"  # the test restarts the node
        return scene.run("rolling-restart", "--yes", "--stable", "1", "--wait", wait, "--exec", command, node)

    assert rolling_restart("1").code == 124
    check.persist(cluster, lambda: check.transfer(cluster, node), "make the drained node the leader")
    assert stop_with_lost_write(cluster, "app") is node
    cluster.start(node.number)
    stopped = rolling_restart("8")
    assert (stopped.code, stopped.stderr) == (124, Facts("still drained", "run it again")), stopped
    assert has_stalled(cluster, node)

    if is_still_waiting:
        monkeypatch.setattr("dqshell.cluster.status.stall._STALL_SECONDS", 5.0)
        monkeypatch.setattr(Console, "warning", lambda _, said: follow(scene, said))
    else:
        follow(scene, stopped.stderr)
    done = rolling_restart("60")
    assert (done.code, calls.read_text(), scene.marked) == (0, "called\n", []), done
    demand_cured(scene, node)


def test_a_node_that_has_lost_its_vote_meanwhile_stalls_as_a_stand_by(scene):
    node = stop_with_lost_write(scene.cluster, "app")
    check.on_leader(scene.cluster, "", lambda client: client.ask(ASSIGN, node.id, STANDBY), "demote the node")
    scene.cluster.start(node.number)
    for words in ["health", "--write", "--wait", "8"], ["health"], ["assign", "--yes", "--wait", "1", node, "voter"]:
        done = scene.run(*words)
        assert to_restart(done) == [node.address], done

    follow(scene, done.stderr)
    done = scene.run("assign", "--yes", "--wait", "90", node, "voter")
    assert done.code == 0, done
    demand_cured(scene, node)
