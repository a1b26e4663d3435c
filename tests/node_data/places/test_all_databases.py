"""dqshell lists the databases from the data directory of a real node, and a handover locks them."""

import json
import os
import shutil
from pathlib import Path

import pytest

from dqshell.data_directory import pages
from dqshell.data_directory.listing import ListingReader
from dqshell.driver import SPARE, STANDBY, Connection
from tests.aftermath.client import Client
from tests.cli.program import within
from tests.cluster.test_write_locks import note_locks
from tests.cluster.verdicts.scene import Scene
from tests.conftest import LATENCY_MS, running_sandbox
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.limits import LIMIT
from tests.snapshots import launcher as with_snapshots

since_1_18_3 = pytest.mark.servers(since="1.18.3")


@pytest.fixture
def operator(tmp_path):
    """Runs dqshell with -C prod, as a user who has never opened a database."""

    def run(cluster, directory, *words):
        file = tmp_path / "config.toml"
        file.write_text(f'[clusters.prod]\nservers = {json.dumps(cluster.addresses)}\ndirectory = "{directory}"\n')
        state = str(tmp_path / "state")
        return within("-C", "prod", *words, DQSHELL_CONFIG=str(file), XDG_STATE_HOME=state, DQSHELL_CREATE="")

    return run


@pytest.fixture
def scene(fresh_cluster, monkeypatch):
    scene = Scene(fresh_cluster, monkeypatch)
    scene.execute("stock", "CREATE TABLE t (a)")
    homes = [node.home for node in scene.cluster.nodes]
    wait_until(lambda: all("stock" in ListingReader().read(home).databases for home in homes), "a node lags")
    return scene


@pytest.fixture
def opened(monkeypatch):
    """Gets the name of each database that dqshell opens."""
    names, open_database = [], Connection.open
    monkeypatch.setattr(Connection, "open", lambda self, name: names.append(name) or open_database(self, name))
    return names


def assign(scene, node, role):
    with Connection.connect(scene.first.address) as connection:
        connection.assign(node.id, role, LIMIT)


def test_the_directory_of_a_voter_serves_every_command(scene, operator, tmp_path):
    def run(*words):
        return operator(scene.cluster, scene.second.home, *words)

    for words in ["databases"], ["app", "\\l"]:
        done = run(*words)
        assert (done.code, done.stdout, done.stderr) == (0, "app\nstock\n", "")
    assert json.loads(run("databases", "-f", "json").stdout) == [{"name": "app"}, {"name": "stock"}]
    assert run("history", "stock").stdout == Facts("CREATE TABLE t")
    assert run("inspect").stdout == Facts(scene.second.address, "stock")
    assert run("report").stdout == Facts("database stock")
    assert run("archive", str(tmp_path / "archive")).code == 0
    assert within("history", "--directory", str(tmp_path / "archive")).stdout == Facts("stock.t")

    # A node of go-dqlite needs no setting.
    Path(scene.third.home, "info.yaml").write_text(f"ID: {scene.third.id}\nAddress: {scene.third.address}\nRole: 0\n")
    servers = Path(scene.third.home, "cluster.yaml")
    servers.write_text(
        "".join(f"- {{ID: {one.id}, Address: '{one.address}', Role: 0}}\n" for one in scene.cluster.nodes)
    )
    done = within("-s", f"file://{servers}", "databases")
    assert (done.stdout, done.stderr) == ("app\nstock\n", "")

    scene.cluster.kill(scene.second.number)
    os.truncate(Path(scene.second.home, "open-1"), 40)
    assert run("health").stdout == Facts("open-1")


def test_a_machine_without_a_node_can_use_the_same_configuration(cluster, operator, tmp_path):
    def run(*words):
        return operator(cluster, tmp_path / "missing", *words)

    for words in ["health"], ["health", "-f", "prometheus"], ["config", "check", "-q"], ["report"]:
        done = run(*words)
        assert (done.code, done.stderr) == (0, ""), done
    assert "missing" not in run("health").stdout
    done = run("history")
    assert (done.code, done.stderr) == (1, Facts("has no node", tmp_path / "missing"))
    done = run("databases")
    assert (done.code, done.stdout, done.stderr) == (0, "", Facts("may be incomplete"))


def test_only_a_current_directory_gives_a_complete_list(scene, cluster, operator, tmp_path):
    def listed(directory, of=scene.cluster):
        done = operator(of, directory, "-q", "databases")
        assert done.code == 0, done
        return done.stdout.split(), done.stderr

    home, both = scene.third.home, ["app", "stock"]
    assert listed(home, of=cluster) == ([], Facts("may be incomplete", "members of this cluster"))
    copy = shutil.copytree(home, tmp_path / "copy", ignore=shutil.ignore_patterns("open-[2-9]"))
    assert listed(copy) == (both, Facts("may be incomplete", "running"))

    assign(scene, scene.third, STANDBY)
    wait_until(lambda: listed(home) == (both, ""), "the node lags")
    assign(scene, scene.third, SPARE)
    assert listed(home) == (both, Facts("may be incomplete", "spare"))
    with Connection.connect(scene.first.address) as connection:
        connection.remove(scene.third.id)
    assert listed(home) == (both, Facts("may be incomplete", "no longer a member"))
    scene.cluster.kill(scene.second.number)
    assert listed(scene.second.home) == (both, Facts("may be incomplete"))


def test_an_unreadable_directory_is_named_and_stops_nothing(scene, operator, monkeypatch):
    def refuse(_self, path):
        raise PermissionError(13, "Permission denied", path)

    monkeypatch.setattr(ListingReader, "read", refuse)  # root may read any directory
    done = operator(scene.cluster, scene.second.home, "databases")
    assert (done.code, done.stderr) == (0, Facts("may be incomplete", "permission denied", "sudo"))
    assert operator(scene.cluster, scene.second.home, "transfer", "--yes", "--database", "app").code == 0


def test_a_handover_locks_databases_that_the_user_has_never_opened(scene, operator, opened):
    locked = note_locks(scene, "app", "stock")
    done = operator(scene.cluster, scene.third.home, "transfer", "--yes")
    assert (done.code, done.stderr, set(opened)) == (0, "", {"app", "stock"})
    assert locked == ["app", "stock"]


@since_1_18_3
def test_a_handover_opens_no_deleted_database(scene, operator, opened):
    """The spare's directory still has the database, and so does the user's cache in the end."""
    scene.execute("gone", "CREATE TABLE t (a)")
    assign(scene, scene.third, SPARE)
    delete(scene, "stock")
    for words in ["--dry-run"], ["--yes"]:
        done = operator(scene.cluster, scene.third.home, "transfer", "--database", "app", *words)
        said = " ".join((done.stdout + done.stderr).split())
        assert (done.code, said.count("not protected"), said) == (0, 1, Facts("locks only 'app'"))
    assert set(opened) == {"app"}
    assert operator(scene.cluster, scene.first.home, "transfer", "--yes", scene.first.address).code == 0

    assert operator(scene.cluster, scene.first.home, "gone", "SELECT * FROM t").code == 0
    delete(scene, "gone")
    opened.clear()
    assert operator(scene.cluster, scene.first.home, "databases").stdout == "app\n"
    done = operator(scene.cluster, scene.first.home, "transfer", "--yes", "--database", "gone")
    assert (done.code, done.stderr) == (1, Facts("no database 'gone'"))
    done = operator(scene.cluster, scene.first.home, "transfer", "--yes")
    assert (done.code, done.stderr, set(opened)) == (0, "", {"app"})


def delete(scene, database):
    with scene.client(database, scene.first) as client:
        for sql in "BEGIN IMMEDIATE", "PRAGMA delete_database", "COMMIT":
            client.execute(sql)


def test_a_snapshot_is_read_only_up_to_its_last_header(launcher, monkeypatch):
    with running_sandbox(1, LATENCY_MS, with_snapshots(launcher, 10, 10)) as sandbox:
        [node] = sandbox.nodes
        with Client(sandbox, node.address, "idle") as client:
            client.execute("CREATE TABLE t AS SELECT randomblob(100000)")
        with Client(sandbox, node.address, "typo") as client:
            client.query("SELECT * FROM sqlite_master")
        with Client(sandbox, node.address, "large") as client:
            client.execute("CREATE TABLE t AS SELECT randomblob(3000000) AS a")
            for _ in range(60):
                client.execute("INSERT INTO t VALUES (1)")
        sandbox.stop(1)
        for segment in Path(node.home).glob("0*-0*"):
            segment.unlink()
        sizes = []
        decompress = pages.lz4.decompress
        monkeypatch.setattr(
            pages.lz4, "decompress", lambda source: (sizes.append(len(one)) or one for one in decompress(source))
        )
        assert ListingReader().read(node.home).databases == {"idle", "large"}
        assert 0 < sum(sizes) < 1_000_000
