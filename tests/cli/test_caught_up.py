"""Whether a node has caught up. A roll call shows it; with two members, only the log on the node's own machine."""

import json
import shlex
import shutil
from contextlib import suppress
from pathlib import Path

import pytest

from dqshell.cluster.maintenance import catch_up_check
from dqshell.cluster.readiness import catch_up
from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.cluster.status.target import Target
from dqshell.data_directory.tail import LogTail, StoredTransaction
from dqshell.driver import Connection, Listener, Network, Session
from dqshell.errors import Error
from dqshell.node_data.places import running_directory as finding
from dqshell.node_data.places.running_directory import running_directory
from tests import snapshots
from tests.aftermath import check
from tests.aftermath.client import STANDBY, VOTER, Client
from tests.cli.program import within
from tests.cli.shop import BRIEFLY, Shop
from tests.cluster.reboots import restart, term_of
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS, running_sandbox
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
        self.choose(check.leader(cluster).number % min(len(cluster.nodes), 3) + 1)

    def choose(self, number):
        self.number = number
        self.address, self.home = self.cluster.addresses[number - 1], self.cluster.nodes[number - 1].home

    def sql(self, statement):
        with Session(self.cluster.addresses, "shop", create=True) as session:
            return session.run(statement).fetchall()

    def run(self, *words):
        return within("-s", ",".join(self.cluster.addresses), *words)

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


@pytest.fixture(autouse=True)
def _own_records(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


@pytest.fixture
def scene(fresh_cluster):
    return Scene(fresh_cluster(latency_ms=STEADY_LATENCY_MS))


@pytest.fixture
def pair(fresh_cluster):
    """A voter and a stand-by, which is the chosen node."""
    scene = Scene(fresh_cluster(1, STEADY_LATENCY_MS, spares=1))
    promote(scene.cluster, scene.address, "standby")
    return scene


def promote(cluster, address, role):
    def has_data():
        with Client(cluster, address) as client:
            return client.roles().get(cluster.nodes[cluster.addresses.index(address)].id) in (VOTER, STANDBY)

    assert within("-s", cluster.addresses[0], "assign", "--yes", address, role).code == 0
    wait_until(has_data, f"{address} gets no data")


def be_on_another_machine(monkeypatch):
    monkeypatch.setattr(finding, "is_on_this_machine", lambda _: False)


def test_with_two_members_undrain_reads_the_log_of_the_node(pair):
    assert pair.run("drain", pair.address).code == 0
    restart(pair.cluster, pair.address)
    done = pair.run("undrain", *PATIENT, "-f", "json", pair.address, "shop")
    assert (done.code, "not checked" in done.stderr) == (0, False), done
    assert json.loads(done.stdout)[0]["caught_up"] is True


def test_with_two_members_a_node_whose_log_lacks_the_test_write_stays_drained(pair, monkeypatch):
    def while_frozen(*arguments, **options):
        pair.cluster.pause(pair.number)
        try:
            return catch_up.has_stored_test_write(*arguments, **options)
        finally:
            pair.cluster.resume(pair.number)

    monkeypatch.setattr(catch_up_check, "has_stored_test_write", while_frozen)
    assert pair.run("drain", pair.address).code == 0
    done = pair.run("undrain", *BRIEFLY, pair.address, "shop")
    assert (done.code, done.stderr) == (124, Facts(f"{pair.address} has not caught up", "test write")), done
    assert pair.health(*PATIENT)["drained"] == [pair.address]


def test_with_two_members_a_locked_database_leaves_the_node_unchecked(pair):
    assert pair.run("drain", pair.address).code == 0
    with Session(pair.cluster.addresses, "shop") as session:
        session.run("BEGIN IMMEDIATE")
        done = pair.run("undrain", *BRIEFLY, pair.address, "shop")
    assert (done.code, done.stderr) == (0, Facts("no test write", "not checked")), done


@pytest.mark.parametrize("command", ["undrain", "rolling-restart"])
def test_with_two_members_another_machine_names_the_command_that_checks(pair, monkeypatch, command):
    monkeypatch.setattr(
        "dqshell.cluster.maintenance.rolling.restart.Restart.run_command",
        lambda *_: restart(pair.cluster, pair.address),
    )
    if command == "undrain":
        assert pair.run("drain", pair.address).code == 0
    words = ["shop"] if command == "undrain" else ["--database", "shop", "--exec", "true", "--stable", "0"]
    with monkeypatch.context() as patch:
        be_on_another_machine(patch)
        done = pair.run(command, "--yes", *PATIENT, pair.address, *words)
    assert (done.code, done.stderr.count(f"not checked: whether {pair.address} has caught up")) == (0, 1), done
    there = within(*shlex.split(command_in(done.stderr))[1:], *PATIENT, DQSHELL_SERVERS=pair.name_in(pair.home))
    assert there.stdout == Facts(f"{pair.address}, stored it"), there


def test_a_stand_by_is_checked_from_any_machine_and_a_spare_not_at_all(fresh_cluster, monkeypatch):
    scene = Scene(fresh_cluster(latency_ms=UNHURRIED_MS, spares=1))
    scene.choose(4)
    found = scene.health()
    assert (found["local_write"], found["caught_up"]) == (None, dict.fromkeys(scene.cluster.addresses[:3], True))
    assert scene.run("assign", "--yes", scene.address, "standby").code == 0
    be_on_another_machine(monkeypatch)
    assert scene.run("drain", scene.address).code == 0
    done = scene.run("undrain", *PATIENT, scene.address)
    assert (done.code, done.stdout) == (0, Facts("is a stand-by and has caught up")), done


@pytest.mark.parametrize(("role", "code", "kind"), [("voter", 6, "problems"), ("standby", 0, "warnings")])
def test_health_names_the_node_that_lags_until_it_has_caught_up(fresh_cluster, role, code, kind):
    shop = Shop(fresh_cluster(latency_ms=STEADY_LATENCY_MS, spares=1))
    node = shop.cluster.addresses[3]
    promote(shop.cluster, node, role)
    roles, term = shop.roles(), term_of(shop.cluster)
    shop.fill_disk(node)
    done = shop.run("health", "--write", "shop", "--wait", "1", "--directory", shop.cluster.nodes[3].home, "-f", "json")
    [found] = json.loads(done.stdout)
    assert (done.code, found["caught_up"]) == (code, {address: address != node for address in roles}), done
    assert (found["write_succeeded"], found["local_write"]) == (True, {"node": node, "stored": False, "ms": None})
    assert " ".join(found[kind]) == Facts(f"{node} has not caught up")
    shop.restart(node)
    done = shop.run("health", "--write", "shop", *PATIENT)
    assert (done.code, done.stdout.splitlines()[-1]) == (0, Facts(*roles, "have caught up")), done
    assert (shop.roles(), term_of(shop.cluster)) == (roles, term)


def test_health_calls_the_roll_only_after_a_commit_and_if_somebody_would_see_a_leftover(scene, monkeypatch):
    added, add = [], Connection.add
    monkeypatch.setattr(Connection, "add", lambda *arguments: (added.append(arguments[2]), add(*arguments)))
    for words in ["-q"], ["-f", "prometheus"]:
        assert scene.run("health", "--write", "shop", *words).code == 0
    assert scene.health("-q")["caught_up"] is None
    with Session(scene.cluster.addresses, "shop") as session:
        session.run("BEGIN IMMEDIATE")
        assert scene.health(*BRIEFLY)["caught_up"] is None
    assert (scene.run("health").code, added) == (0, [])
    scene.cluster.kill(scene.number)
    caught_up = {address: True if address != scene.address else None for address in scene.cluster.addresses}
    assert (scene.health()["caught_up"], set(added)) == (caught_up, {"127.0.0.1:1"})


def test_with_two_members_health_tells_a_frozen_follower_from_a_thawed_one(pair):
    pair.cluster.pause(pair.number)
    frozen = pair.health(*BRIEFLY)
    assert (frozen["local_write"], frozen["caught_up"]) == ({"node": pair.address, "stored": False, "ms": None}, None)
    assert " ".join(frozen["warnings"]) == Facts(pair.address, "has not stored the test write")
    pair.cluster.resume(pair.number)
    thawed = pair.health(*PATIENT)
    assert (thawed["local_write"]["stored"], thawed["local_write"]["ms"] > 0) == (True, True)
    among_several = pair.run("health", "--write", "shop", "-f", "json")
    assert json.loads(among_several.stdout)[0]["local_write"] is None


def test_health_changes_nothing_if_its_write_arrives_alone(pair, monkeypatch):
    monkeypatch.setattr("dqshell.monitoring.caught_up._PROMPT_ARRIVAL_SECONDS", LIMIT)
    assert pair.has_stored(LIMIT)
    version = pair.sql("PRAGMA schema_version")
    assert pair.health()["local_write"]["stored"] is True
    assert pair.sql("PRAGMA schema_version") == version


def test_health_does_not_take_earlier_test_writes_for_its_own(pair, monkeypatch):
    earlier = StoredTransaction({1}, bytes(100))
    monkeypatch.setattr(LogTail, "read", lambda _: [earlier, earlier])
    done = pair.run("health", "--write", "shop", "--directory", pair.home, *BRIEFLY)
    assert (done.code, done.stdout) == (0, Facts("warning", "has not stored the test write")), done


def test_health_says_if_it_cannot_read_the_log(fresh_cluster, monkeypatch):
    cluster = fresh_cluster(1)
    assert within("-s", cluster.addresses[0], "shop", "CREATE TABLE t (a)").code == 0
    monkeypatch.setattr(finding, "open_files", lambda _: {})  # as for another user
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

        def write_and_move_on(*arguments, **options):
            monkeypatch.undo()
            written = make_test_write(*arguments, **options)
            with Session(cluster.addresses, "shop") as session:
                for number in range(200):
                    with suppress(Error):  # a busy machine loses leaders
                        session.run("INSERT INTO t VALUES (?, 0)", (number,))
            wait_until(lambda: len(list(Path(leader).glob("snapshot-*.meta"))) > 1, "the leader takes no snapshots")
            cluster.start(scene.number)
            return written

        monkeypatch.setattr(catch_up, "_make_test_write", write_and_move_on)
        assert scene.has_stored(LIMIT)
