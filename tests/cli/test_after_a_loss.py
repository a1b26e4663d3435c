"""Follow what `health` and `recover` advise when members are lost, or come back, on real nodes."""

from __future__ import annotations

import re
import shlex
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.data_directory.configuration import Configuration
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.data_directory import build
from tests.driver.nodes import leader_of, named_leader, wait_until
from tests.driver.strangers import nobody
from tests.facts import Facts
from tests.recovery.described import THREE

SPARE_ID = 0xABCDEF


def run(cluster: Sandbox, *words: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), *words)


def type_in(text: str, name: str, *more: str) -> None:
    """Run each command of this name that the text has."""
    commands = re.findall(f"`dqshell ({name} .*?)`", text)
    assert commands, text
    for command in commands:
        done = within(*shlex.split(command), *more)
        assert done.code == 0, done


def write(addresses: list[str], value: str) -> None:
    with Session(addresses, "shop", create=True) as session:
        session.run("CREATE TABLE IF NOT EXISTS t(a)")
        session.run("INSERT INTO t VALUES (?)", [value])


def wait_for_row(cluster: Sandbox, number: int) -> None:
    words = ["shop", "SELECT a FROM t", "--directory", cluster.nodes[number - 1].home]
    wait_until(lambda: within(*words).stdout == "old\n", "the node does not get the row")


def rows(address: str) -> list[str]:
    with Session([address], "shop") as session:
        return [str(value) for (value,) in session.run("SELECT a FROM t").fetchall()]


def join_anew(cluster: Sandbox, number: int, through: str) -> None:
    cluster.wipe(number)
    cluster.start(number)
    node = cluster.nodes[number - 1]
    done = within("-s", through, "add", "--yes", node.address, "--id", str(node.id), "--role", "voter")
    assert done.code == 0, done


@pytest.fixture
def split(fresh_cluster: ClusterFactory, tmp_path: Path) -> Sandbox:
    """The third node was recovered alone, and is stopped. The other two are back, and each side has a write."""
    home = str(tmp_path)  # for a machine that remembers nothing
    cluster = fresh_cluster(3, UNHURRIED_MS)
    write(cluster.addresses, "old")
    for node in cluster.nodes:
        wait_for_row(cluster, node.number)
    for node in cluster.nodes:
        cluster.kill(node.number)
    own = cluster.nodes[2]
    assert within("recover", own.home, "--keep", own.address, "--yes").code == 0
    cluster.start(3)
    write([own.address], "recovered")
    with nobody() as spare:  # the count of its transactions must not begin anew with this member
        assert (
            within("-s", own.address, "add", "--id", str(SPARE_ID), "--role", "spare", "--yes", "--force", spare).code
            == 0
        )
    for servers in cluster.addresses[:1], cluster.addresses:
        lost = within("-s", ",".join(servers), "health", "--wait", "0", "--directory", cluster.nodes[0].home, HOME=home)
        assert ("not a member any more" in lost.stdout, "Start it" in lost.stdout) == (True, False), lost
    cluster.kill(3)
    cluster.start(1)
    alone = within("-s", cluster.addresses[0], "health", "--directory", own.home).stdout
    assert alone == Facts("was recovered, so there may be two clusters", "keep it stopped", "start the other voters")
    assert "out of date" not in alone
    cluster.start(2)
    electing = run(cluster, "health", "--wait", "0", "--directory", own.home).stdout
    assert ("two clusters" in electing, "Start it" in electing) == (True, False)
    assert "start the other voters" not in electing, "that is the advice while they are too few to elect a leader"
    write(cluster.addresses[:2], "returned")
    return cluster


def advice_for(cluster: Sandbox) -> list[str]:
    first, second, own = cluster.addresses
    done = within("-s", first, "health", "--directory", cluster.nodes[2].home)
    assert (done.code, "Start it" in done.stdout) == (6, False), done
    finding, *ways = [line for line in done.stdout.splitlines() if re.match("problem: (there are two|to keep)", line)]
    assert finding == Facts(own, "was recovered", f"{first} and {second}", "1 transaction in shop")
    return [finding, *ways]


def test_of_two_clusters_both_are_saved_and_the_recovered_one_is_kept(
    split: Sandbox, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second, own = split.addresses
    finding, keep_this, _ = advice_for(split)
    monkeypatch.chdir(tmp_path)
    type_in(finding, "backup")
    for file, value in ("this-node.db", "recovered"), ("other-nodes.db", "returned"):
        with closing(sqlite3.connect(file)) as saved:
            assert saved.execute("SELECT a FROM t").fetchall() == [("old",), (value,)]

    assert keep_this == Facts(f"stop {first} and {second}", "move the data directory away", "start this node")
    split.wipe(1)
    split.wipe(2)
    split.start(3)
    join_anew(split, 1, own)
    join_anew(split, 2, own)
    assert within("-s", own, "remove", "--yes", f"{SPARE_ID:x}").code == 0
    write(split.addresses, "one cluster")
    assert rows(own) == ["old", "recovered", "one cluster"]
    assert run(split, "health", "-q").stdout == Facts("green: 3 voters")


def test_of_two_clusters_the_old_one_is_kept(split: Sandbox) -> None:
    first = split.addresses[0]
    *_, keep_the_others = advice_for(split)
    assert keep_the_others == Facts(f"move {split.nodes[2].home} away", "join as a new member")
    type_in(keep_the_others, "remove", "--yes")
    join_anew(split, 3, first)
    write(split.addresses, "one cluster")
    assert rows(first) == ["old", "returned", "one cluster"]
    assert run(split, "health", "-q").stdout == Facts("green: 3 voters")


def test_two_clusters_are_recognised_if_only_the_recovered_node_is_named(split: Sandbox, tmp_path: Path) -> None:
    own, home = split.nodes[2], str(tmp_path / "new home")
    said = within("-s", own.address, "health", "--directory", own.home, HOME=home).stdout
    assert ("two clusters" in said, "Start it" in said) == (True, False), said
    [command] = re.findall("`dqshell (health .*?)`", said)
    assert within(*shlex.split(command), HOME=home).stdout == Facts("there are two clusters", "to keep the cluster of")

    split.kill(1)
    split.kill(2)
    home = str(tmp_path / "another home")
    assert within("-s", own.address, "health", "--directory", own.home, HOME=home).stdout == Facts("Start it")


def test_two_clusters_are_recognised_while_the_recovered_node_runs(split: Sandbox) -> None:
    first, _, own = split.addresses
    # A leader sends nothing to a spare, so the node survives. As a voter, it does so only by chance.
    assert within("-s", first, "assign", own, "spare", "--yes", "--force").code == 0
    split.start(3)
    wait_until(lambda: named_leader(own) == own, "the recovered node does not lead")
    assert advice_for(split)[0] == Facts("keep this node stopped")
    assert "two clusters" not in within("-s", first, "health", "--directory", split.nodes[0].home).stdout


def test_the_only_voter_is_to_be_started_beside_a_member_with_an_old_list(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    stale, stand_by, voter = cluster.addresses
    write(cluster.addresses, "old")
    wait_for_row(cluster, 1)
    if leader_of(cluster) != 3:
        assert run(cluster, "transfer", "--yes", voter).code == 0
    cluster.kill(1)
    for address, role in (stale, "spare"), (stand_by, "stand-by"):
        assert within("-s", voter, "assign", address, role, "--yes", "--force").code == 0
    write([voter], "alone")
    words = ["shop", "SELECT a FROM t", "--directory", cluster.nodes[1].home]
    wait_until(lambda: "alone" in within(*words).stdout, "the stand-by does not learn its role")
    cluster.kill(3)
    cluster.start(1)
    wait_until(lambda: named_leader(stand_by) == "", "it names a leader")

    said = run(cluster, "health", "--wait", "0", "--directory", cluster.nodes[2].home).stdout
    assert said == Facts("only voter by its files", "may only be out of date", "If they get no leader")
    cluster.start(3)
    write(cluster.addresses, "back")
    assert run(cluster, "assign", stale, "voter", "--yes", "--force").code == 0
    assert run(cluster, "transfer", "--yes", stale).code == 0
    assert rows(stale) == ["old", "alone", "back"]


def test_an_old_copy_of_the_only_voter_waits_for_the_others(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    own, *others = cluster.addresses
    home = cluster.nodes[0].home
    write(cluster.addresses, "old")
    if leader_of(cluster) != 1:
        assert run(cluster, "transfer", "--yes", own).code == 0
    for address in others:
        assert run(cluster, "assign", address, "stand-by", "--yes", "--force").code == 0
    cluster.stop(1)
    shutil.copytree(home, tmp_path / "copy")
    cluster.start(1)
    for address in others:
        assert run(cluster, "assign", address, "voter", "--yes", "--force").code == 0
    write(cluster.addresses, "new")
    for node in cluster.nodes[1:]:
        words = ["shop", "SELECT a FROM t", "--directory", node.home]
        wait_until(lambda words=words: "new" in within(*words).stdout, "the node does not get the row")
    cluster.kill(1)
    cluster.kill(3)
    shutil.rmtree(home)
    shutil.copytree(tmp_path / "copy", home)
    wait_until(lambda: named_leader(others[0]) == "", "it names a leader")

    said = run(cluster, "health", "--wait", "0", "--directory", home).stdout
    assert said == Facts("an old copy", "two clusters", "copy its data directory", "start the other voters")
    cluster.start(3)
    write(others, "back")
    assert run(cluster, "health", "--directory", home).stdout == Facts(
        "there are two clusters", "keep this node stopped"
    )
    assert rows(others[0]) == ["old", "new", "back"]


def test_a_drained_voter_that_stays_off_is_named_and_removed(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    node = cluster.nodes[leader_of(cluster) % 3]
    assert run(cluster, "drain", "--yes", node.address).code == 0
    cluster.kill(node.number)
    said = run(cluster, "health", "--directory", node.home).stdout
    assert said == Facts(f"{node.address} was drained on this machine", "is not back", "gone for good", "Start it")
    assert "two clusters" not in said
    type_in(said, "remove", "--yes")
    assert run(cluster, "health", "-q").stdout == Facts("2 voters, 2 online")


def test_a_voter_with_an_emptied_log_is_not_to_be_started_without_a_leader(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    write(cluster.addresses, "old")
    wait_for_row(cluster, 2)
    wait_for_row(cluster, 3)
    cluster.kill(1)
    cluster.kill(3)
    home = Path(cluster.nodes[2].home)
    for file in [*home.glob("0*"), *home.glob("open-*"), *home.glob("snapshot-*")]:
        file.unlink()
    wait_until(lambda: named_leader(cluster.addresses[1]) == "", "it names a leader")
    said = run(cluster, "health", "--wait", "0", "--directory", str(home)).stdout
    assert ("its log is empty" in said, "Start it" in said) == (True, False), said


def test_a_copy_for_a_drill_is_no_second_cluster(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    write(cluster.addresses, "old")
    node = cluster.nodes[leader_of(cluster) % 3]
    wait_for_row(cluster, node.number)
    cluster.kill(node.number)
    copy = str(shutil.copytree(node.home, tmp_path / "copy"))
    with nobody() as unused:
        moved = ("--keep", node.address, "--move", f"{node.address}={unused}")
        # Old nodes leave no lock file, so only --force tells that the nodes on this machine do not use the copy.
        assert within("recover", copy, *moved, "--yes", "--force").code == 0
        assert "two clusters" not in run(cluster, "health", "--directory", copy).stdout


def test_a_damaged_node_beside_a_sound_one_prints_one_recovery(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    write(cluster.addresses, "old")
    wait_for_row(cluster, 1)
    wait_for_row(cluster, 2)
    cluster.stop(2)
    cluster.kill(1)
    cluster.kill(3)
    sound, damaged, _ = cluster.nodes
    segment = max(Path(damaged.home).glob("0*"))
    segment.write_bytes(segment.read_bytes()[:-100])

    def advised_recoveries() -> list[str]:
        said = run(cluster, "health", "--directory", damaged.home).stdout
        return re.findall(r"dqshell recover .*?--keep ([\d.:]+)", said)

    assert advised_recoveries() == [damaged.address]  # it may be the only one that is left
    cluster.start(1)
    wait_until(lambda: named_leader(sound.address) == "", "it names a leader")
    assert advised_recoveries() == [sound.address]


@pytest.mark.usefixtures("no_route_out")
@pytest.mark.parametrize(
    ("servers", "is_outdated"), [("n2.invalid:9", True), ("n1.invalid:9,n2.invalid:9", False), ("x.invalid:9", False)]
)
def test_recover_says_when_the_servers_must_change(tmp_path: Path, servers: str, is_outdated: bool) -> None:
    home = tmp_path / "data"
    home.mkdir()
    build.Home(home).snapshot(3, members=Configuration(THREE, 1))
    config = tmp_path / "config.toml"
    config.write_text(f"[clusters.prod]\nservers = '{servers}'\n")
    done = within("recover", str(home), "--keep", "1", "--yes", DQSHELL_CONFIG=str(config), DQSHELL_SERVERS=servers)
    assert done.code == 0, done
    steps = [line for line in done.stdout.splitlines() if "no remaining node" in line]
    expected = [Facts("Add n1.invalid:9", "DQSHELL_SERVERS"), Facts("Add n1.invalid:9", "servers", "prod", config)]
    assert steps == (expected if is_outdated else [])
