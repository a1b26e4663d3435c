"""What `inspect` and `recover` say after a database was deleted beside older nodes. libdqlite is the referee."""

import json
import re
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import Sandbox
from tests import snapshots
from tests.aftermath import check
from tests.aftermath.client import Client
from tests.cli.program import within
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.twin.releases import launcher_of

from ...tools.recovery.real_directories import DATABASE, ROWS, start_a_copy

pytestmark = pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself

SNAPSHOT_AFTER = 30
KIND = "deleted-database"


@pytest.fixture(autouse=True)
def machine(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The version of libdqlite that the commands find. This process cannot load that of other releases of Debian."""
    machine = {"version": ""}
    for module in "inspect_command", "recover_command":
        monkeypatch.setattr(f"dqshell.tools.recovery.commands.{module}.installed_version", lambda: machine["version"])
    return machine


def launcher(release: str) -> list[str]:
    return snapshots.launcher(launcher_of(release), SNAPSHOT_AFTER, 1024)


def run(cluster: Sandbox, sql: str, database: str = DATABASE) -> None:
    check.on_leader(cluster, database, lambda client: client.execute(sql), "write")


@contextmanager
def after_a_deletion(nodes: int = 1) -> Iterator[Sandbox]:
    with check.cluster_in_memory(nodes, launcher("forky"), latency_ms=100) as cluster:
        run(cluster, "CREATE TABLE t(id, data); INSERT INTO t VALUES (1, x'01'); CREATE TABLE more(n)")
        with Client(cluster, check.leader(cluster).address, "second") as client:
            delete(client)
        yield cluster


def delete(client: Client) -> None:
    for sql in "CREATE TABLE t(v)", "BEGIN IMMEDIATE", "PRAGMA delete_database", "COMMIT":
        client.execute(sql)


def start(cluster: Sandbox, release: str) -> None:
    """Start the last node, which is the one that the tests are about."""
    cluster.launcher = launcher(release)
    cluster.start(len(cluster.nodes))


def stop_after_snapshot(cluster: Sandbox) -> Path:
    node = cluster.nodes[-1]
    before = check.newest_snapshot(node)
    with Client(cluster, check.leader(cluster).address, DATABASE) as client:
        for _ in range(SNAPSHOT_AFTER):
            client.execute("INSERT INTO more VALUES (1)")
    wait_until(lambda: check.newest_snapshot(node) > before, "it takes no snapshot")
    with suppress(SandboxError):  # 1.18.1 may have crashed after it
        cluster.stop(node.number)
    return Path(node.home)


def snapshot_by(cluster: Sandbox, release: str) -> Path:
    """Let a release apply the log and take a snapshot, as it would as a follower."""
    cluster.stop(len(cluster.nodes))
    start(cluster, release)
    return stop_after_snapshot(cluster)


def forget_the_beginning(home: Path) -> None:
    """As a node does after some thousand changes."""
    min(home.glob("0*-0*")).unlink()


def starts_with(cluster: Sandbox) -> list[str]:
    home, address = Path(cluster.nodes[0].home), cluster.addresses[0]
    return [one for one in ("trixie", "forky") if start_a_copy(home, launcher_of(one), address).rows == [(1, b"\1")]]


def inspect(home: Path | str) -> dict[str, Any]:
    done = within("inspect", "-f", "json", str(home))
    [found] = json.loads(done.stdout)
    assert done.code == bool(found["damage"])
    found["notes"] = [note for note in found["notes"] if note["kind"] == KIND]
    return found


def assert_cured_by_the_new_release(cluster: Sandbox) -> None:
    start(cluster, "forky")
    found = inspect(stop_after_snapshot(cluster))
    assert (found["damage"], found["notes"], starts_with(cluster)) == ([], [], ["trixie", "forky"])


def test_a_deletion_in_the_log_gets_a_note_unless_the_release_is_new(machine: dict[str, str]) -> None:
    with after_a_deletion() as cluster:
        found = inspect(cluster.nodes[0].home)
        assert (found["starts"], found["damage"]) == (True, [])
        assert str(found["notes"]) == Facts("second", "1.18.3", "upgrade")
        machine["version"] = "1.18.7"
        assert inspect(cluster.nodes[0].home)["notes"] == []
        machine["version"] = ""
        cluster.stop(1)
        assert_cured_by_the_new_release(cluster)


def test_a_ruined_snapshot_is_moved_away() -> None:
    with after_a_deletion() as cluster:
        home = snapshot_by(cluster, "trixie")
        found = inspect(home)
        assert (found["starts"], starts_with(cluster)) == (False, [])
        [damage] = found["damage"]
        assert str(damage) == Facts(KIND, "second", "does not start", "1.18.3 or later")
        for name in re.findall(r"snapshot-\S+", damage["advice"]):
            (home / name).unlink()
        assert_cured_by_the_new_release(cluster)


def test_recover_leaves_a_ruined_snapshot_out() -> None:
    with after_a_deletion() as cluster:
        words = "recover", str(snapshot_by(cluster, "trixie")), "--keep", cluster.addresses[0], "--yes"
        assert within(*words).code == 7
        done = within(*words, "--force")
        assert (done.code, done.stdout + done.stderr) == (0, Facts("second", "1.18.3"))
        assert_cured_by_the_new_release(cluster)


def test_the_data_can_be_extracted_if_nothing_else_has_it(tmp_path: Path) -> None:
    with after_a_deletion() as cluster:
        home = snapshot_by(cluster, "trixie")
        forget_the_beginning(home)
        assert inspect(home)["damage"][0]["advice"] == Facts("keep its data", "dqshell backup")
        done = within("recover", str(home), "--keep", cluster.addresses[0], "--yes", "--force")
        assert (done.code, done.stderr) == (1, Facts("no node can start", "dqshell backup"))
        assert within("backup", DATABASE, str(tmp_path / "copy.db"), "--directory", str(home)).code == 0
    with closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
        assert copy.execute(ROWS).fetchall() == [(1, b"\1")]


def test_a_ruined_member_is_replaced_and_is_no_source_for_recover(tmp_path: Path) -> None:
    with after_a_deletion(3) as cluster:
        node, way = cluster.nodes[2], ("-s", ",".join(cluster.addresses))
        home = snapshot_by(cluster, "trixie")
        forget_the_beginning(home)
        assert inspect(home)["damage"][0]["advice"] == Facts(
            "remove this node", "add it as a new node", "1.18.3 or later"
        )

        sound = shutil.copytree(cluster.nodes[0].home, tmp_path / "sound")
        keep = "--keep", node.address, "--keep", cluster.addresses[0]
        done = within("recover", str(home), str(sound), *keep, "--dry-run", "--force")
        assert f"newest data: {sound}" in done.stdout, done

        assert within(*way, "remove", "--yes", node.address).code == 0
        cluster.wipe(3)
        start(cluster, "forky")
        assert within(*way, "add", "--yes", node.address, "--id", str(node.id), "--role", "voter").code == 0
        assert inspect(stop_after_snapshot(cluster))["damage"] == []
        start(cluster, "forky")


def test_a_deletion_in_the_wal_of_a_snapshot_stops_only_new_releases(machine: dict[str, str]) -> None:
    with after_a_deletion() as cluster:
        home = snapshot_by(cluster, "system")
        found = inspect(home)
        if not found["snapshots"][0]["wal"]:
            pytest.skip("this machine's libdqlite writes no WAL into snapshots")
        assert (found["starts"], found["damage"], starts_with(cluster)) == (True, [], ["trixie"])
        assert str(found["notes"]) == Facts("second", "up to 1.18.2")
        machine["version"] = "1.18.7"
        found = inspect(home)
        assert (found["starts"], found["damage"][0]["kind"]) == (False, KIND)


def test_a_deleted_database_that_was_still_open_is_no_damage() -> None:
    with after_a_deletion() as cluster, Client(cluster, cluster.addresses[0], "third") as client:
        delete(client)
        found = inspect(stop_after_snapshot(cluster))
        assert (found["starts"], found["damage"], starts_with(cluster)) == (True, [], ["forky"])
        assert str(found["notes"]) == Facts("third", "only with dqlite 1.18.3")


def test_a_database_that_was_made_again_is_no_damage() -> None:
    with after_a_deletion() as cluster:
        run(cluster, "CREATE TABLE again(v)", "second")
        assert inspect(cluster.nodes[0].home)["notes"] == []
        found = inspect(snapshot_by(cluster, "system"))
        assert (found["damage"], found["notes"], starts_with(cluster)) == ([], [], ["trixie", "forky"])
