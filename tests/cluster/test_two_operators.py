"""Two operators, each with a state directory of their own, drain and undrain the nodes of one real cluster."""

import pytest

from dqshell.cluster.planning.drain_records import with_recorded_drains
from dqshell.cluster.status.cluster_probe import probe_nodes
from tests.cluster.verdicts.scene import Scene
from tests.driver.nodes import wait_until
from tests.facts import Facts


@pytest.fixture
def scene(fresh_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "mine"))
    return Scene(fresh_cluster, monkeypatch)


@pytest.fixture
def colleague(scene, tmp_path):
    """Runs dqshell under the same name, as two people with sudo on two machines may."""
    return lambda *words: scene.run(*words, XDG_STATE_HOME=str(tmp_path / "theirs"))


def state(run, node):
    return next(line.split("\t")[3] for line in run("nodes").stdout.splitlines() if node.address in line)


def restart(scene, node):
    scene.cluster.kill(node.number)
    scene.cluster.start(node.number)

    def follows():
        with scene.client(node=node) as client:
            return client.leader() == scene.first.address

    wait_until(follows, "the node does not come back")


def weight(scene, node):
    with scene.client(node=node) as client:
        return client.weight()


def test_a_drain_that_changed_no_role_ends_with_its_marker_and_is_not_blamed_for_a_later_failure(scene, colleague):
    node = scene.third
    assert scene.run("drain", node).code == 0
    restart(scene, node)
    assert colleague("undrain", node).code == 0
    calls = scene.on("add")
    assert (state(scene.run, node), calls) == ("follower", [])
    assert scene.run("rolling-restart", "--dry-run").code == 0
    scene.cluster.kill(node.number)
    assert state(scene.run, node) == "DOWN"
    assert "drain" not in scene.run("health").stdout
    assert scene.run("drain", node).code == 0
    assert (state(scene.run, node), state(colleague, node)) == ("DOWN,DRAINED", "DOWN")


def test_an_answer_from_before_the_drain_does_not_end_it(scene):
    """`health` asks the nodes first, and reads the records seconds later."""
    earlier = probe_nodes(scene.cluster.addresses).members()
    assert scene.run("drain", scene.third).code == 0
    assert [one.address for one in with_recorded_drains(earlier) if one.drained] == [scene.third.address]
    assert (scene.run("undrain", scene.third).code, scene.marked) == (0, [])


def test_the_weight_can_be_given_back_after_a_colleague_has_undrained_the_node(scene, colleague):
    node = scene.third
    assert (scene.run("weight", node, "7").code, scene.run("drain", node).code) == (0, 0)
    restart(scene, node)
    assert colleague("undrain", node).code == 0
    assert scene.run("health").stdout == Facts("green", "weight of 7", f"undrain {node.address}")
    assert (scene.run("drain", node).code, scene.run("undrain", node).code, weight(scene, node)) == (0, 0, 7)


def test_a_new_drain_restores_the_newer_weight(scene):
    node = scene.third
    assert (scene.run("weight", node, "7").code, scene.run("drain", node).code) == (0, 0)
    restart(scene, node)
    for words in ["weight", node, "9"], ["drain", node], ["undrain", node]:
        assert scene.run(*words).code == 0
    assert weight(scene, node) == 9


def test_a_drain_that_changed_roles_counts_until_they_are_restored(fresh_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    scene = Scene(fresh_cluster, monkeypatch, voters=2)
    before, node = scene.roles, scene.second
    assert scene.run("drain", "--yes", node).code == 0
    scene.cluster.kill(node.number)
    scene.cluster.start(node.number)
    assert state(scene.run, node) == "DRAINED"
    assert (scene.run("undrain", "--yes", node).code, scene.roles) == (0, before)


@pytest.mark.parametrize("has_old_record", [False, True])
def test_the_drain_of_a_colleague_is_ended_before_the_restart_only_by_force(
    scene, colleague, monkeypatch, has_old_record
):
    node = scene.third
    if has_old_record:
        with monkeypatch.context() as earlier:
            earlier.setattr("dqshell.cluster.status.drain_marker._this_minute", lambda: 0)
            assert scene.run("drain", node).code == 0
        restart(scene, node)
    assert colleague("drain", node).code == 0
    for option in "--yes", "--dry-run":
        done = scene.run("undrain", option, node)
        assert (done.code, done.stderr, scene.marked) == (7, Facts("has not restarted", "--force"), [node]), done
    assert (scene.run("undrain", "--force", node).code, scene.marked) == (0, [])
    assert state(colleague, node) == "follower"
