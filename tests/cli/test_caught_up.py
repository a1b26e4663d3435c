"""On a node's own machine, its log shows whether it has caught up: for undrain, rolling-restart and health --write."""

from __future__ import annotations

import json
import shlex
import shutil
from contextlib import suppress
from pathlib import Path

import pytest

from dqshell.cluster.maintenance import catch_up_check
from dqshell.cluster.readiness import catch_up
from dqshell.cluster.status.probe import probe_nodes
from dqshell.cluster.status.target import Target
from dqshell.data_directory.tail import LogTail, StoredTransaction
from dqshell.driver import Connection, Listener, Network, Session
from dqshell.errors import Error
from dqshell.tools.recovery import running_directory as finding
from dqshell.tools.recovery.running_directory import running_directory
from tests import snapshots
from tests.cli.program import on_terminal, within
from tests.cluster.known import allowing_checks
from tests.cluster.reboots import Machines, restart
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.driver.nodes import leader_of, wait_until
from tests.facts import Facts
from tests.limits import LIMIT
from tests.screens.commands import command_in

PATIENT = "--wait", f"{LIMIT:g}"


class Scene:
    """A cluster whose database has had a migration, and one of its followers."""

    def __init__(self, cluster):
        self.cluster = cluster
        for statement in "CREATE TABLE t (a)", "ALTER TABLE t ADD b":
            self.sql(statement)
        self.choose(leader_of(cluster, [1, 2, 3]) % 3 + 1)

    def choose(self, number):
        self.number = number
        self.address, self.home = self.cluster.addresses[number - 1], self.cluster.nodes[number - 1].home

    def sql(self, statement):
        with Session(self.cluster.addresses, "shop", create=True) as session:
            return session.run(statement).fetchall()

    def run(self, *words):
        return within("-s", ",".join(self.cluster.addresses), *words)

    def follow(self, message):
        return within(*shlex.split(command_in(message))[1:], *PATIENT, "--yes")

    def health(self, *words):
        done = self.run("health", "--write", "shop", "--directory", self.home, "-f", "json", *words)
        return json.loads(done.stdout)[0]

    def has_stored(self, wait):
        target = Target(self.cluster.addresses, Network(), wait)
        return catch_up.has_stored_test_write(self.address, "shop", self.home, target, Listener())

    def name_in(self, directory):
        """Write go-dqlite's files for this node. Returns the servers."""
        nodes = [f"- ID: {node.id}\n  Address: {node.address}\n  Role: 0\n" for node in self.cluster.nodes]
        Path(directory, "cluster.yaml").write_text("".join(nodes))
        Path(directory, "info.yaml").write_text(nodes[self.number - 1].replace("- ", "  "))
        return f"file://{directory}/cluster.yaml"


@pytest.fixture
def scene(fresh_cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return Scene(allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS)))


def make_copies_unsafe(monkeypatch, is_unsafe=True):
    """As from dqlite 1.18.3 on."""
    monkeypatch.setattr(catch_up_check, "why_unsafe", lambda *_: "a copy may crash it" if is_unsafe else "")
    monkeypatch.setattr(catch_up_check, "may_crash_on_copy", lambda *_: is_unsafe)


def be_on_another_machine(monkeypatch):
    monkeypatch.setattr(finding, "is_on_this_machine", lambda _: False)


def test_undrain_reads_the_log_of_a_restarted_node_and_asks_for_no_copy(scene, monkeypatch):
    assert scene.run("health", "--write", "shop").code == 0  # from now on, the database is known to exist
    assert scene.run("drain", "--no-proof", scene.address).code == 0
    restart(scene.cluster, scene.address)
    monkeypatch.delattr(Connection, "dump")
    done = scene.run("undrain", "--yes", *PATIENT, "-f", "json", scene.address, "shop")
    assert (done.code, "not checked" in done.stderr) == (0, False), done
    assert json.loads(done.stdout)[0]["caught_up"] is True


@pytest.mark.parametrize("is_unsafe", [False, True])
def test_a_node_that_lags_stays_drained_only_where_a_copy_would_show_it_too(scene, monkeypatch, is_unsafe):
    def while_frozen(*arguments, **options):
        scene.cluster.pause(scene.number)
        try:
            return catch_up.has_stored_test_write(*arguments, **options)
        finally:
            scene.cluster.resume(scene.number)

    make_copies_unsafe(monkeypatch, is_unsafe)
    monkeypatch.setattr(catch_up_check, "has_stored_test_write", while_frozen)
    assert scene.run("drain", "--no-proof", scene.address).code == 0
    done = scene.run("undrain", "--yes", "--wait", "4", "-f", "json", scene.address, "shop")
    assert done.stderr == Facts(f"{scene.address} has not caught up", "its log"), done
    if is_unsafe:
        assert (done.code, json.loads(done.stdout)[0]["caught_up"]) == (0, False)
        assert scene.follow(done.stderr).stdout == Facts(f"{scene.address}, stored it")
    else:
        assert done.code == 124
    assert scene.health(*PATIENT)["drained"] == ([] if is_unsafe else [scene.address])


def test_a_check_that_only_warns_needs_no_yes_and_survives_a_locked_database(scene, monkeypatch):
    make_copies_unsafe(monkeypatch)
    done = scene.run("undrain", *PATIENT, scene.address, "shop")
    assert (done.code, done.stdout) == (0, Facts("has caught up")), done
    with Session(scene.cluster.addresses, "shop") as session:
        session.run("BEGIN IMMEDIATE")
        done = scene.run("undrain", "--wait", "2", scene.address, "shop")
    assert (done.code, done.stderr) == (0, Facts("warning: not checked", "no test write")), done


def test_elsewhere_undrain_names_the_command_that_checks(scene, monkeypatch):
    make_copies_unsafe(monkeypatch)
    be_on_another_machine(monkeypatch)
    done = scene.run("undrain", *PATIENT, scene.address, "shop")
    assert (done.code, done.stderr) == (0, Facts(f"not checked: whether {scene.address} has caught up")), done
    assert scene.follow(done.stderr).stdout == Facts("quorum check: 3 voters")


def test_a_stand_by_is_checked_on_its_machine_and_a_spare_not_at_all(fresh_cluster, monkeypatch):
    scene = Scene(fresh_cluster(latency_ms=UNHURRIED_MS, spares=1))
    scene.choose(4)
    assert scene.health()["local_write"] is None
    assert scene.run("assign", "--yes", scene.address, "standby").code == 0
    with monkeypatch.context() as patch:
        make_copies_unsafe(patch)
        be_on_another_machine(patch)
        assert scene.run("drain", "--yes", *PATIENT, scene.address).code == 0
        done = scene.run("undrain", "--yes", *PATIENT, scene.address, "shop")
    assert "--prove" not in done.stderr
    words = shlex.split(command_in(done.stderr))[1:]
    there = within(*words, *PATIENT, DQSHELL_SERVERS=scene.name_in(scene.home))
    assert there.stdout == Facts(f"{scene.address}, stored it"), there


def test_a_rolling_restart_checks_the_nodes_of_this_machine(scene, tmp_path):
    machines = Machines(tmp_path / "state", lambda address, _: restart(scene.cluster, address))
    done = machines.rolling_restart("-s", ",".join(scene.cluster.addresses), "--database", "shop")
    assert (done.code, done.stderr.count("is back in service"), "caught up" in done.stderr) == (0, 3, False), done


@pytest.mark.parametrize("words", [[], ["--database", "shop"]])
def test_a_rolling_restart_says_once_what_it_could_not_check(scene, monkeypatch, words):
    make_copies_unsafe(monkeypatch)
    be_on_another_machine(monkeypatch)
    monkeypatch.setattr(
        "dqshell.cluster.maintenance.rolling.restart.Restart.run_command",
        lambda self, *_: restart(scene.cluster, self._turn.address),
    )
    done = scene.run("rolling-restart", "--yes", "--exec", "true", "--stable", "0", *words)
    assert (done.code, done.stderr.count("caught up"), "With --database" in done.stderr) == (0, 1, False), done
    assert done.stderr == Facts("not checked: whether", "health --prove")
    assert "catching up" not in done.stderr


@pytest.mark.parametrize("command", ["rolling-restart", "undrain"])
def test_on_a_terminal_the_result_ends_with_the_check_that_is_left(scene, monkeypatch, command):
    make_copies_unsafe(monkeypatch)
    be_on_another_machine(monkeypatch)
    monkeypatch.setattr(
        "dqshell.cluster.maintenance.rolling.restart.Restart.run_command",
        lambda self, *_: restart(scene.cluster, self._turn.address),
    )
    words = [scene.address, "shop"] if command == "undrain" else ["--exec", "true", "--stable", "0", scene.address]
    done = on_terminal("-s", ",".join(scene.cluster.addresses), command, "--yes", *PATIENT, *words)
    screen = " ".join(done.stdout.split())
    assert (done.code, screen.count("caught up"), "not checked" in screen) == (0, 1, False), done
    assert done.stdout.splitlines()[-1].strip() == command_in(done.stdout, "health --prove")
    assert scene.follow(done.stdout.splitlines()[-1]).stdout == Facts("quorum check: 3 voters")


def test_health_tells_a_frozen_follower_from_a_thawed_one(scene):
    scene.cluster.pause(scene.number)
    frozen = scene.health("--wait", "4")
    assert list(frozen)[-2:] == ["write_succeeded", "local_write"]
    assert frozen["local_write"] == {"node": scene.address, "stored": False, "ms": None}
    assert " ".join(frozen["warnings"]) == Facts(scene.address, "has not stored the test write")
    scene.cluster.resume(scene.number)
    thawed = scene.health(*PATIENT)
    assert (thawed["local_write"]["stored"], thawed["local_write"]["ms"] > 0) == (True, True)
    among_several = scene.run("health", "--write", "shop", "-f", "json")
    assert json.loads(among_several.stdout)[0]["local_write"] is None


def test_health_changes_nothing_if_its_write_arrives_alone(scene, monkeypatch):
    monkeypatch.setattr("dqshell.monitoring.local_write._PROMPT_ARRIVAL_SECONDS", LIMIT)
    assert scene.has_stored(LIMIT)
    version = scene.sql("PRAGMA schema_version")
    assert scene.health()["local_write"]["stored"] is True
    assert scene.sql("PRAGMA schema_version") == version


def test_health_does_not_take_earlier_test_writes_for_its_own(scene, monkeypatch):
    earlier = StoredTransaction({1}, bytes(100))
    monkeypatch.setattr(LogTail, "read", lambda _: [earlier, earlier])
    done = scene.run("health", "--write", "shop", "--directory", scene.home, "--wait", "4")
    assert (done.code, done.stdout) == (0, Facts("warning", "has not stored the test write")), done


def test_health_says_if_it_cannot_read_the_log(fresh_cluster, monkeypatch):
    cluster = fresh_cluster(1)
    assert within("-s", cluster.addresses[0], "shop", "CREATE TABLE t (a)").code == 0
    monkeypatch.setattr(finding, "_open_files", lambda _: {})  # as for another user
    done = within("-s", cluster.addresses[0], "health", "--write", "shop")
    assert (done.code, done.stdout) == (0, Facts("not checked: whether the node of this machine", "directory")), done


def test_neither_a_copy_nor_another_members_directory_counts(scene, tmp_path, monkeypatch):
    assert scene.has_stored(LIMIT)  # an old release now has files open
    view = probe_nodes(scene.cluster.addresses)
    copy = shutil.copytree(scene.home, tmp_path / "copy")
    other = scene.cluster.nodes[scene.number % 3].home
    with monkeypatch.context() as patch:
        patch.setattr(finding, "_process_at", lambda _: "")  # as in a container
        assert running_directory(view, scene.address, scene.name_in(copy)) == ""
        assert running_directory(view, scene.address, "", other) == ""
        assert running_directory(view, scene.address, scene.name_in(scene.home)) == scene.home
    for directory in copy, other:
        assert running_directory(view, scene.address, scene.name_in(directory)) == scene.home


def test_the_uncommitted_write_of_a_former_leader_does_not_count(fresh_cluster):
    cluster = fresh_cluster(latency_ms=300)  # a leader without followers steps down after 4.5 s
    scene = Scene(cluster)
    scene.choose(leader_of(cluster))
    others = {1, 2, 3} - {scene.number}
    [(version,)] = scene.sql("PRAGMA schema_version")
    with Session(cluster.addresses, "shop") as session:
        session.run("BEGIN IMMEDIATE")
        session.limits.wait = 0
        session.run(f"PRAGMA schema_version = {version + 1}")
        for number in others:
            cluster.kill(number)
        with suppress(Error):
            session.run("COMMIT")
    cluster.pause(scene.number)
    for number in others:
        cluster.start(number)
    leader_of(cluster, sorted(others))
    assert not scene.has_stored(4)
    cluster.resume(scene.number)
    assert scene.has_stored(LIMIT)


def test_a_write_that_arrives_in_a_snapshot_is_repeated(launcher, monkeypatch):
    with running_sandbox(3, UNHURRIED_MS, snapshots.launcher(launcher, 32, 32)) as cluster:
        scene = Scene(cluster)
        leader = cluster.nodes[leader_of(cluster) - 1].home
        cluster.kill(scene.number)
        make_test_write = catch_up._make_test_write

        def write_and_move_on(*arguments):
            monkeypatch.undo()
            written = make_test_write(*arguments)
            with Session(cluster.addresses, "shop") as session:
                for number in range(200):
                    with suppress(Error):  # a busy machine loses leaders
                        session.run("INSERT INTO t VALUES (?, 0)", (number,))
            wait_until(lambda: len(list(Path(leader).glob("snapshot-*.meta"))) > 1, "the leader takes no snapshots")
            cluster.start(scene.number)
            return written

        monkeypatch.setattr(catch_up, "_make_test_write", write_and_move_on)
        assert scene.has_stored(LIMIT)
