"""The roll call on real nodes: when it is called, and that its temporary spare neither stays nor shows.

tests/partitions has the followers whose answers are lost.
"""

import json
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from dqshell import applications
from dqshell.cluster.readiness.roll_call import call_roll
from dqshell.cluster.status.target import Target
from dqshell.data_directory.folders import Folder
from dqshell.driver import SPARE, Connection, Network, connect
from dqshell.errors import OperationalError
from dqshell.errors.classes import LeadershipLost
from tests.aftermath.client import ADD, REMOVE, TRANSFER
from tests.cli.program import Running, within
from tests.cluster.reboots import term_of
from tests.cluster.verdicts.scene import Scene
from tests.config.machines import lxd
from tests.driver.nodes import Notices, wait_until
from tests.facts import Facts

ADDRESS = "127.0.0.1:1"
IN_A_LOG = f"{ADDRESS}\0".encode()
LEFTOVER = 4711
CURE = f"dqshell remove {ADDRESS}"


@pytest.fixture
def scene(fresh_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return Scene(fresh_cluster, monkeypatch)


@pytest.fixture
def impatient(monkeypatch):
    """A temporary spare counts as a leftover at once."""
    monkeypatch.setattr("dqshell.cluster.status.leftover._LEFTOVER_SECONDS", 0.05)


def ask(scene, *request):
    with scene.client() as client:
        client.ask(*request)


def leave_a_spare(scene):
    ask(scene, ADD, LEFTOVER, ADDRESS)

    def is_listed_by(node):
        with scene.client(node=node) as client:
            return LEFTOVER in client.roles()

    wait_until(lambda: all(map(is_listed_by, scene.cluster.nodes)), "a node does not list the spare")


def names_the_spare(text):
    return bool(re.search(rf"{re.escape(ADDRESS)}\b", text))


def once(action):
    actions = [action]
    return lambda: actions and actions.pop()()


# When the roll is called.


def test_the_drain_of_a_follower_calls_the_roll_and_needs_no_election_database_or_consent(scene):
    before = scene.roles, term_of(scene.cluster)
    with scene.client("app") as writer:
        writer.execute("BEGIN IMMEDIATE")
        done = scene.run("drain", scene.third, DQSHELL_DATABASE="")
        writer.execute("COMMIT")
    assert (done.code, done.stdout) == (0, Facts("can go down")), done
    assert (scene.has_logged(IN_A_LOG), scene.roles, term_of(scene.cluster)) == (True, *before)


def test_the_drain_of_the_leader_calls_the_roll_before_and_after_the_handover(scene):
    callers = scene.on("add")
    done = scene.run("drain", "--yes", scene.first)
    assert (done.code, scene.leader is scene.first) == (0, False), done
    assert list(dict.fromkeys(callers)) == [scene.first.address, scene.leader.address]


def test_a_leader_keeps_the_leadership_if_a_follower_misses_the_call(scene):
    before = scene.roles
    scene.on("add", before=once(lambda: scene.cluster.pause(scene.third.number)))
    done = scene.run("drain", "--yes", "--wait", "1", "--timeout", "1", scene.first)
    scene.cluster.resume(scene.third.number)
    assert (done.code, done.stderr) == (7, Facts("not done", scene.third.address))
    assert (scene.leader, scene.roles, scene.marked) == (scene.first, before, [])


def test_two_members_get_no_roll_call(fresh_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    scene = Scene(fresh_cluster, monkeypatch, voters=2)
    assert scene.run("health", "--write").stdout == Facts("a write to app took")
    for words in ["drain", scene.first], ["undrain", scene.first], ["remove", scene.second]:
        done = scene.run(*words, "--yes")
        assert done.code == 0, done
    assert (scene.has_logged(scene.second.address.encode()), scene.has_logged(IN_A_LOG)) == (True, False)


def test_the_library_and_commands_that_only_look_do_not_call_the_roll(scene):
    with closing(connect(scene.cluster.addresses, "app")) as connection:
        connection.execute("INSERT INTO t VALUES (1)")
    for line in (
        *("health", "nodes", "leader", "report", "size", "compare --yes"),
        *("-q health --write", "health --write -f prometheus"),
        *(f"{verb} --dry-run {scene.third.address}" for verb in ("drain", "undrain", "remove", "rolling-restart")),
    ):
        done = scene.run(*line.split())
        assert (done.code, scene.has_logged(IN_A_LOG)) == (0, False), (line, done)
    assert (scene.run("health", "--write").code, scene.has_logged(IN_A_LOG)) == (0, True)


def test_the_address_of_the_temporary_spare_cannot_be_added(scene):
    done = scene.run("add", "--yes", "--force", "--id", "5", ADDRESS)
    assert (done.code, done.stderr, scene.has_logged(IN_A_LOG)) == (7, Facts("reserves", ADDRESS), False)


# A call that is disturbed.


@pytest.mark.parametrize("how", ["transfer", "crash"])
def test_the_spare_is_removed_through_whoever_leads_by_then(scene, how):
    def depose():
        if how == "crash":
            scene.cluster.kill(scene.first.number)
        else:
            ask(scene, TRANSFER, scene.second.id)

    before = scene.roles
    scene.on("add", after=once(depose))
    done = scene.run("undrain", "--yes", "--wait", "30", scene.third)
    assert (done.code, scene.leader is scene.first, scene.roles) == (0, False, before), done


def test_a_spare_that_somebody_else_has_removed_counts_as_removed(scene):
    before = scene.roles
    scene.on("remove", before=once(lambda: ask(scene, REMOVE, *scene.roles.keys() - before)))
    assert (scene.run("drain", scene.third).code, scene.roles) == (0, before)


def test_a_spare_that_cannot_be_removed_is_reported_with_its_cure(scene, monkeypatch, impatient):
    monkeypatch.setattr("dqshell.cluster.readiness.roll_call._REMOVAL_SECONDS", 0.5)
    before, followers = scene.roles, (scene.second.number, scene.third.number)
    scene.on("remove", before=once(lambda: list(map(scene.cluster.pause, followers))))
    done = scene.run("drain", "--wait", "0.5", "--timeout", "1", scene.third)
    for number in followers:
        scene.cluster.resume(number)
    assert (done.code, done.stderr) == (7, Facts("still listed", CURE))
    assert (scene.run(*CURE.split()[1:]).code, scene.roles) == (0, before)


def test_a_removal_that_is_only_stored_is_not_taken_for_done(scene, monkeypatch, impatient):
    """The leader no longer lists the spare, but its followers do, and one of them leads next."""
    monkeypatch.setattr("dqshell.cluster.readiness.roll_call._REMOVAL_SECONDS", 3)
    before, followers = scene.roles, (scene.second.number, scene.third.number)
    scene.on("remove", before=once(lambda: list(map(scene.cluster.kill, followers))))
    done = scene.run("undrain", "--wait", "0.5", "--timeout", "1", scene.third)
    assert (done.code, done.stderr) == (7, Facts("may come back", CURE)), done
    with scene.client(node=scene.first) as client:
        assert client.roles() == before
    scene.cluster.kill(scene.first.number)
    for number in followers:
        scene.cluster.start(number)
    assert len(scene.roles) == 4
    assert (scene.run(*CURE.split()[1:]).code, scene.roles) == (0, before)


def test_health_looks_again_after_the_voters_have_failed_during_its_call(scene, monkeypatch, impatient):
    monkeypatch.setattr("dqshell.cluster.readiness.roll_call._REMOVAL_SECONDS", 3)
    followers = scene.second.number, scene.third.number
    scene.on("remove", before=once(lambda: list(map(scene.cluster.kill, followers))))
    done = scene.run("health", "--write", "app", "--timeout", "1")
    assert (done.code in (3, 6), done.stdout) == (True, Facts("1 online")), done


def test_an_addition_with_an_unknown_outcome_is_reported_unless_a_later_one_commits(scene):
    def lose_the_answer():
        if failures:
            raise failures.pop()

    scene.on("add", before=lose_the_answer)
    for count, code in (1, 0), (1000, 7):
        failures = [LeadershipLost("leadership lost") for _ in range(count)]
        done = scene.run("undrain", "--wait", "1", scene.third)
        assert (done.code, CURE in done.stderr) == (code, bool(code)), done


@pytest.mark.parametrize("moment", ["after add", "before remove"])
def test_ctrl_c_during_a_call_leaves_no_spare(scene, hears, moment):
    before = scene.roles
    when, request = moment.split()
    scene.on(request, **{when: once(lambda: signal.raise_signal(signal.SIGINT))})
    done = scene.run("drain", scene.third)
    assert (done.code, scene.roles) == (130, before), done


def test_the_spare_of_another_call_is_waited_for(scene):
    def end_the_other_call():
        time.sleep(1)
        ask(scene, REMOVE, LEFTOVER)  # fails if the spare is gone

    before = scene.roles
    with ThreadPoolExecutor() as pool:
        others = []
        scene.on("add", before=once(lambda: (leave_a_spare(scene), others.append(pool.submit(end_the_other_call)))))
        done = scene.run("drain", scene.third)
        others[0].result()
    assert (done.code, "left behind" in done.stderr, scene.roles) == (0, False, before), done


def test_calls_side_by_side_all_succeed(scene):
    before, addresses, listener = scene.roles, scene.cluster.addresses, Notices()

    def call(_):
        return call_roll(addresses, 3, Target(addresses, Network(5.0), 60.0), listener, 60.0)

    with ThreadPoolExecutor(3) as pool:
        rolls = list(pool.map(call, range(15)))
    assert [(sorted(roll.present), roll.absent) for roll in rolls] == [(sorted(addresses), {})] * 15
    assert (scene.roles, listener.heard) == (before, [])


# A leftover.


def test_each_change_of_the_leader_or_a_member_removes_a_leftover_but_no_dry_run_does(scene, impatient):
    for words in (
        ["transfer", scene.second],
        ["drain", "--no-proof", scene.third],
        ["undrain", scene.third],
        ["assign", scene.third, "voter"],
        ["remove", "--no-proof", scene.third],
    ):
        leave_a_spare(scene)
        planned = scene.run(*words, "--dry-run")
        assert (planned.code, names_the_spare(planned.stdout), LEFTOVER in scene.roles) == (0, False, True), planned
        done = scene.run(*words, "--yes")
        assert (done.code, done.stderr) == (0, Facts("has removed", ADDRESS)), done
        with scene.client(node=scene.second) as client:
            assert LEFTOVER not in client.roles()


def test_no_member_is_removed_while_a_leftover_is_listed(scene, monkeypatch, impatient):
    remove = Connection.remove

    def remove_only_members(connection, server_id):
        if server_id == LEFTOVER:
            raise OperationalError("a configuration change is already in progress")
        remove(connection, server_id)

    leave_a_spare(scene)
    before = scene.roles
    monkeypatch.setattr(Connection, "remove", remove_only_members)
    done = scene.run("remove", "--yes", "--force", "--no-proof", "--wait", "0.5", scene.third)
    assert (done.code, done.stderr, scene.roles) == (7, Facts(CURE), before)


def test_health_names_a_leftover_with_a_cure_that_works(scene, impatient):
    before = scene.roles
    leave_a_spare(scene)
    done = scene.run("health")
    assert (done.code, done.stdout, scene.roles[LEFTOVER]) == (6, Facts("temporary spare", CURE), SPARE)
    assert (scene.run(*CURE.split()[1:], "--dry-run").code, LEFTOVER in scene.roles) == (0, True)
    assert (scene.run(*CURE.split()[1:]).code, scene.roles) == (0, before)
    assert (scene.run(*CURE.split()[1:]).code, scene.run("health").code) == (0, 0)


def test_health_names_a_leftover_before_the_two_voters_that_it_may_have_caused(scene, impatient):
    leave_a_spare(scene)
    ask(scene, REMOVE, scene.third.id)
    done = scene.run("-q", "health")
    assert (done.code, done.stdout) == (6, Facts("temporary spare", CURE, "1 more problem")), done


def test_health_does_not_name_the_spare_of_a_running_call(scene):
    leave_a_spare(scene)
    with ThreadPoolExecutor() as pool:
        removal = pool.submit(lambda: (time.sleep(1), ask(scene, REMOVE, LEFTOVER)))
        done = scene.run("health")
        removal.result()
    assert (done.code, names_the_spare(done.stdout)) == (0, False), done


def test_a_leftover_is_no_node_and_no_event(scene):
    with Running("-s", scene.first.address, "nodes", "--watch", "0.1") as watch:
        lines = [watch.stdout.readline().decode()]
        leave_a_spare(scene)
        time.sleep(0.5)  # for some probes
        listed = json.loads(scene.run("nodes", "-f", "json").stdout)
        ask(scene, TRANSFER, scene.second.id)
        while json.loads(lines[-1])["after"] != scene.second.address:
            lines.append(watch.stdout.readline().decode())
    assert sorted(node["address"] for node in listed) == sorted(scene.cluster.addresses)
    assert not names_the_spare("".join(lines))


def test_a_leftover_in_a_cluster_yaml_is_not_asked(scene, tmp_path):
    file = tmp_path / "cluster.yaml"
    members = [*((node.id, node.address, 0) for node in scene.cluster.nodes), (LEFTOVER, ADDRESS, SPARE)]
    file.write_text("".join(f"- ID: {id}\n  Address: {address}\n  Role: {role}\n" for id, address, role in members))
    done = within("-s", f"file://{file}", "nodes", "-f", "json")
    assert sorted(node["address"] for node in json.loads(done.stdout)) == sorted(scene.cluster.addresses)


def test_a_leftover_in_the_local_db_of_lxd_is_neither_a_server_nor_a_member(tmp_path):
    lxd(tmp_path, "", [ADDRESS, "n1.invalid:8443"])  # the first is a spare
    application = next(one for one in applications.ALL if one.name == "lxd")
    assert application.find_settings(str(tmp_path))["servers"] == "n1.invalid:8443"
    members = application.local_members(Folder(application.data_directory(str(tmp_path))))
    assert [member.address for member in members] == ["n1.invalid:8443"]


def test_the_readers_of_a_data_directory_show_neither_a_call_nor_a_leftover(scene):
    def history():
        """Without the times, which are estimated."""
        return re.sub(r"[~<]?\d{4}-\S+ \S+", "", within("history", "--directory", scene.first.home).stdout)

    scene.execute("app", "INSERT INTO t VALUES (1)")
    before = history()
    assert scene.run("drain", scene.third).code == 0
    leave_a_spare(scene)
    for node in scene.cluster.nodes:
        scene.cluster.kill(node.number)
    assert history() == before == Facts(scene.third.address)
    for words in ["inspect"], ["recover", "--dry-run", "--keep", scene.first.address]:
        done = within(*words, scene.first.home)
        said = done.stdout + done.stderr
        assert (done.code, said, names_the_spare(said)) == (0, Facts(scene.third.address), False), done
