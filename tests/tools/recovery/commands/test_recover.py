"""A cluster out of what is left of another one, on real nodes."""

import errno
import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from dqshell.driver import STANDBY, VOTER, Connection
from dqshell.errors.classes import LeadershipLost
from dqshell.sandbox.local import Sandbox
from tests.cli.program import dqshell, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.data_directory.build import Home
from tests.facts import Facts
from tests.sandbox.conftest import eventually

pytestmark = pytest.mark.slow


def rows(address: str) -> str:
    return within("-s", address, "demo", "SELECT a FROM t ORDER BY a").stdout


def members(address: str) -> set[tuple[str, str]]:
    lines = within("-s", address, "-f", "csv", "nodes").stdout.splitlines()
    return {(line.split(",")[1], line.split(",")[2]) for line in lines}


def own_role(address: str) -> int | None:
    with Connection.connect(address, 30.0) as connection:
        return {member.address: member.role for member in connection.cluster()}.get(address)


@pytest.fixture
def broken(fresh_cluster: ClusterFactory) -> Sandbox:
    """Five voters that were killed at once, of which the last three have lost their disks."""
    cluster = fresh_cluster(5, latency_ms=UNHURRIED_MS)
    done = within("-s", ",".join(cluster.addresses), "demo", "CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)")
    assert done.code == 0
    for node in cluster.nodes:
        cluster.kill(node.number)
    for node in cluster.nodes[2:]:
        cluster.wipe(node.number)
    return cluster


def homes(cluster: Sandbox) -> list[str]:
    return [node.home for node in cluster.nodes[:2]]


@pytest.mark.slow
def test_two_of_five_go_on(broken: Sandbox) -> None:
    first, second, *lost = broken.addresses
    keep = ["--keep", f"{first},{second}"]
    planned = within("recover", *homes(broken), "--keep", first, "--keep", second, "--dry-run")
    assert planned.code == 0
    assert f"no longer members: {', '.join(lost)}\n" in planned.stdout
    assert planned.stdout == Facts("perhaps lost", "2 of 5 voters")
    refused = within("recover", *homes(broken), *keep)
    assert refused.code == 7
    assert os.listdir(broken.directory).count("node1") == 1

    done = within("recover", *homes(broken), *keep, "--yes")
    assert done.code == 0, done
    leader = first if ". Start " + first in done.stdout else second
    for number in (1, 2):
        broken.start(number)
    assert rows(leader) == "1\n2\n"
    other = second if leader == first else first
    assert eventually(lambda: members(leader) == {(leader, "voter"), (other, "stand-by")})
    assert f"dqshell -s {leader} assign {other} voter\n" in done.stdout
    assert within("-s", leader, "assign", "--yes", other, "voter").code == 0
    assert within("-s", leader, "demo", "INSERT INTO t VALUES (3)").code == 0


def test_without_a_majority_the_advised_recovery_works(broken: Sandbox) -> None:
    first = broken.addresses[0]
    recover = f"recover --keep {first} DATA_DIR"
    broken.start(1)
    servers = ",".join(broken.addresses)
    for words in (["nodes"], ["--wait", "0", "demo", "INSERT INTO t VALUES (3)"]):
        said = within("-s", servers, *words).stderr
        assert (said, "dqshell recover" in said) == (Facts(f"`dqshell health -s {servers}`"), False)
    assert within("-s", servers, "health").stdout == Facts("lost for good", f"stop {first}", f"`dqshell {recover}`")
    broken.stop(1)
    done = within(*recover.replace("DATA_DIR", broken.nodes[0].home).split(), "--yes")
    assert done.code == 0, done
    broken.start(1)
    assert within("-s", first, "demo", "CREATE TABLE afterwards (a)").code == 0


@pytest.mark.slow
def test_a_voter_that_was_never_told_so_is_named_and_recovery_loses_nothing(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1, latency_ms=UNHURRIED_MS, spares=1)
    first, second = cluster.addresses
    assert within("-s", first, "demo", "CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)").code == 0
    with Connection.connect(first, 30.0) as connection:
        connection.assign(cluster.nodes[1].id, STANDBY)
        assert eventually(lambda: own_role(second) == STANDBY)
        time.sleep(1.0)  # for its confirmation: the leader promotes only a node that has all entries
        cluster.kill(2)
        with pytest.raises(LeadershipLost):
            connection.assign(cluster.nodes[1].id, VOTER)
    cluster.kill(1)  # with the messages that it has not sent
    for number in (1, 2):
        cluster.start(number)

    with ThreadPoolExecutor() as pool:
        health, query = pool.map(lambda words: dqshell("-s", first, *words), (["health"], ["demo", "SELECT 1"]))
    told = Facts(f"vote of {second}", "dqshell recover")
    assert (health.code, health.stdout) == (3, told)
    assert (query.code, query.stderr) == (3, Facts("dqshell health"))

    for number in (1, 2):
        cluster.stop(number)
    done = within("recover", *homes(cluster), "--keep", f"{first},{second}", "--yes")
    assert (done.code, done.stderr) == (0, Facts("lost: nothing"))
    for number in (1, 2):
        cluster.start(number)
    assert rows(first) == "1\n2\n"
    assert within("-s", first, "assign", "--yes", second, "voter").code == 0


def test_a_lost_node_that_is_back_with_its_old_data_is_named(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, latency_ms=UNHURRIED_MS)
    for node in cluster.nodes:
        cluster.kill(node.number)
    first, _, back = cluster.addresses
    assert within("recover", cluster.nodes[0].home, "--keep", first, "--yes").code == 0
    cluster.start(1)
    cluster.start(3)
    done = within("-s", ",".join(cluster.addresses), "health")
    assert done.stdout.startswith("green: 1 voter, 1 online"), done
    assert done.stdout == Facts(f"{back} thinks", "does not list it", "was removed. But", "move its data aside")


def test_it_refuses_while_a_node_runs(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    address, home = cluster.addresses[0], cluster.nodes[0].home
    done = within("recover", home, "--keep", address, "--yes")
    assert done.code == 7
    assert done.stderr == Facts("not done", "a node is running")
    assert [path.name for path in Path(cluster.directory).glob("node1*")] == ["node1"]


def test_a_node_keeps_its_data_under_a_new_address_and_gets_the_old_one_back(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    address, home = cluster.addresses[0], cluster.nodes[0].home
    port = int(address.rpartition(":")[2])
    moved = f"127.0.0.1:{port + 5}"
    assert within("-s", address, "demo", "CREATE TABLE t (a); INSERT INTO t VALUES (1)").code == 0
    cluster.stop(1)
    done = within("recover", home, "--keep", "1", "--move", f"1={moved}", "--yes")
    assert done.code == 0, done
    assert "new nodes" not in done.stdout, "none was lost"
    cluster.start(1, moved)
    assert rows(moved) == "1\n"
    assert members(moved) == {(moved, "voter")}

    assert within("recover", "--undo", home, "--yes").code == 7
    cluster.stop(1)
    assert within("recover", "--undo", home, "--yes").code == 0
    cluster.start(1, address)
    assert rows(address) == "1\n"
    assert members(address) == {(address, "voter")}


@pytest.mark.parametrize(
    ("words", "code", "says"),
    [
        (["nowhere", "--keep", "1"], 1, "cannot read nowhere: no such file"),
        (["DIR"], 2, "--keep"),
        (["DIR", "--keep", "9"], 2, "'9' is not a node"),
        (["DIR", "--keep", "1", "--move", "1"], 2, "NODE=ADDRESS"),
        (["--undo", "DIR"], 2, "there is no recovery of"),
        (["EMPTY", "--keep", "1"], 1, "contains no dqlite data"),
    ],
)
@pytest.mark.usefixtures("no_route_out")
def test_mistakes(words: list[str], code: int, says: str, single_home: str, tmp_path: Path) -> None:
    done = within("recover", *(word.replace("DIR", single_home).replace("EMPTY", str(tmp_path)) for word in words))
    assert done.code == code, done
    assert says in done.stderr


@pytest.fixture(scope="module")
def single_home(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The data of a cluster with one member."""
    home = Home(tmp_path_factory.mktemp("single") / "data")
    home.snapshot(4)
    return str(home)


@pytest.mark.usefixtures("no_route_out")
def test_an_undo_that_fails_after_the_exchange_says_so_and_restores_the_files_of_the_application(
    single_home: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: str) -> None:
        raise OSError(errno.EIO, "input/output error")

    home = str(shutil.copytree(single_home, tmp_path / "data"))
    assert within("recover", home, "--keep", "1", "--force", "--yes").code == 0
    restored = []
    monkeypatch.setattr(
        "dqshell.applications.Application.restore_files", lambda _self, path, _mark: restored.append(path)
    )
    monkeypatch.setattr("os.rename", fail)
    done = within("recover", "--undo", home, "--yes")
    assert done.code == 1
    assert f"has already put the old data back into {home}" in done.stderr
    assert restored == [home]


def test_a_dry_run_of_undo_renames_nothing(tmp_path: Path) -> None:
    # A recovery leaves this if it was killed while it exchanged names.
    aside = tmp_path / "node.before-20260101-000000.aside"
    aside.mkdir()
    assert within("recover", "--undo", "--dry-run", str(tmp_path / "node")).code != 0
    assert list(tmp_path.iterdir()) == [aside]
