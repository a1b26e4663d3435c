"""Follow what `health` and `recover` advise when members are lost, or come back, on real nodes."""

import os
import re
import shlex
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.data_directory.configuration import RaftConfiguration
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.data_directory import build
from tests.driver.nodes import leader_of, named_leader, wait_until
from tests.driver.strangers import nobody
from tests.facts import Facts
from tests.tools.recovery.described import THREE

SPARE_ID = 0xABCDEF
NO_SIDE = Facts(
    "two clusters", "Do not start any stopped node", "copy the data directory of every node", "dqshell inspect"
)


def run(cluster: Sandbox, *words: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), *words)


def type_in(text: str, name: str, *more: str) -> None:
    """Run each command of this name that the text has."""
    commands = re.findall(f"(?:`|\n  |: )dqshell ({name} .*?)[`\n]", text)
    assert commands, text
    for command in commands:
        done = within(*shlex.split(command), *more)
        assert done.code == 0, done


def assert_no_side(said: str) -> None:
    assert said == NO_SIDE
    assert not re.search(r"(?i)start (it|127|the)|dqshell (recover|remove)|was removed|delete", said), said


def write(addresses: list[str], value: str) -> None:
    with Session(addresses, "shop", create=True) as session:
        session.run("CREATE TABLE IF NOT EXISTS t(a)")
        session.run("INSERT INTO t VALUES (?)", [value])


def wait_for_row(cluster: Sandbox, number: int, value: str = "old") -> None:
    words = ["shop", "SELECT a FROM t", "--directory", cluster.nodes[number - 1].home]
    wait_until(lambda: value in within(*words).stdout, "the node does not get the row")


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
    for options in (), ("-q",), ("-f", "json"):
        said = within("-s", cluster.addresses[0], "health", "--directory", own.home, *options).stdout
        assert_no_side(said)
    cluster.start(2)
    assert_no_side(run(cluster, "health", "--wait", "0", "--directory", own.home).stdout)
    write(cluster.addresses[:2], "returned")
    return cluster


def assert_two_clusters(cluster: Sandbox) -> None:
    first, _, own = cluster.addresses
    done = within("-s", first, "health", "--directory", cluster.nodes[2].home)
    assert (done.code, done.stdout) == (6, Facts("there are two clusters", own, "keep this node stopped")), done
    assert_no_side(done.stdout)


def inspect_copies(cluster: Sandbox, folder: Path) -> str:
    """Follow the advice for a conflict."""
    copies = [shutil.copytree(node.home, folder / f"copy{node.number}") for node in cluster.nodes]
    return within("inspect", *map(str, copies)).stdout


def test_of_two_clusters_both_are_saved_and_the_recovered_one_is_kept(split: Sandbox, tmp_path: Path) -> None:
    own = split.addresses[2]
    assert_two_clusters(split)
    wait_for_row(split, 1, "returned")
    assert inspect_copies(split, tmp_path) == Facts("diverged", "shop")
    for copy, value in ("copy3", "recovered"), ("copy1", "returned"):
        file = str(tmp_path / f"{copy}.db")
        assert within("backup", "shop", file, "--directory", str(tmp_path / copy)).code == 0
        with closing(sqlite3.connect(file)) as saved:
            assert saved.execute("SELECT a FROM t").fetchall() == [("old",), (value,)]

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
    assert within("-s", first, "remove", "--yes", split.addresses[2]).code == 0
    join_anew(split, 3, first)
    write(split.addresses, "one cluster")
    assert rows(first) == ["old", "returned", "one cluster"]
    assert run(split, "health", "-q").stdout == Facts("green: 3 voters")


def test_two_clusters_are_recognised_if_only_the_recovered_node_is_named(split: Sandbox, tmp_path: Path) -> None:
    own, home = split.nodes[2], str(tmp_path / "new home")
    said = within("-s", own.address, "health", "--directory", own.home, HOME=home).stdout
    assert_no_side(said)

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
    assert_two_clusters(split)
    assert "two clusters" not in within("-s", first, "health", "--directory", split.nodes[0].home).stdout


def test_the_only_voter_is_to_be_started_beside_a_member_with_an_old_list(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    stale, stand_by, voter = cluster.addresses
    write(cluster.addresses, "old")
    wait_for_row(cluster, 1)
    if leader_of(cluster) != 3:
        assert run(cluster, "transfer", "--yes", "--database", "shop", voter).code == 0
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
    assert (said, "two clusters" in said) == (Facts(f"get {voter} running", "enough voters", "Start it"), False)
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
    assert_no_side(said)
    assert inspect_copies(cluster, tmp_path) == Facts("copy1 has nothing that the newest lacks")
    cluster.start(3)
    write(others, "back")
    assert run(cluster, "health", "--directory", home).stdout == Facts(
        "there are two clusters", "keep this node stopped"
    )
    assert rows(others[0]) == ["old", "new", "back"]


def test_a_replaced_voter_that_runs_again_condemns_nobody(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS, spares=1)
    first, _, replaced, new = cluster.addresses
    assert run(cluster, "remove", "--yes", new).code == 0
    write(cluster.addresses, "old")
    wait_for_row(cluster, 3)
    cluster.kill(3)
    assert within("-s", first, "remove", "--yes", "--force", replaced).code == 0
    join_anew(cluster, 4, first)
    write([first], "new")
    wait_for_row(cluster, 4, "new")
    for number in 1, 2, 4:
        cluster.kill(number)
    cluster.start(3)
    cluster.start(4)

    looks = ["health"], ["health", "-q"], ["nodes"], ["leader"], ["transfer", "--yes"], ["shop", "SELECT 1"]
    for words in looks:
        advice = set()
        for servers in cluster.addresses, cluster.addresses[::-1]:
            done = within("-s", ",".join(servers), "--wait", "0", *words)
            assert done.code == 3, done
            assert_no_side(done.stdout + done.stderr)
            advice.update(re.findall("lists of members.*", done.stdout + done.stderr))
        assert len(advice) == 1

    assert inspect_copies(cluster, tmp_path) == Facts("copy3 has nothing that the newest lacks")
    cluster.kill(3)
    assert run(cluster, "health").stdout == Facts(f"start {first}", f"--keep {new}")
    cluster.start(1)
    write([new], "back")
    assert rows(new) == ["old", "new", "back"]


def test_a_voter_with_a_damaged_log_is_a_voter_again_after_the_repair(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    write(cluster.addresses, "old")
    node = cluster.nodes[leader_of(cluster) % 3]
    wait_for_row(cluster, node.number)
    cluster.stop(node.number)
    os.truncate(max(Path(node.home).glob("0*"), key=os.path.getsize), 600)
    said = run(cluster, "health", "--directory", node.home).stdout
    assert "gone for good" not in said
    [commands] = re.findall(" Run on this machine: `(.*?)`", said)
    subprocess.run(f'dqshell() {{ "{sys.executable}" -m dqshell "$@"; }}; {commands}', shell=True, check=True)
    cluster.start(node.number)
    type_in(said, "assign", "--yes")
    assert run(cluster, "transfer", "--yes", "--database", "shop", node.address).code == 0
    write([node.address], "new")
    assert rows(node.address) == ["old", "new"]


def test_a_drained_voter_that_stays_off_is_named_and_removed(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    node = cluster.nodes[leader_of(cluster) % 3]
    assert run(cluster, "drain", "--yes", node.address).code == 0
    cluster.kill(node.number)
    drained = f"{node.address} was drained on this machine"
    for options, step in ((), f"dqshell undrain {node.address}"), (("--directory", node.home), "Start it"):
        said = run(cluster, "health", *options).stdout
        assert (said, "remove" in said) == (Facts(drained, step), False)
    assert run(cluster, "health", "-f", "list").stdout.splitlines() == [Facts(drained, "undrain")]
    monkeypatch.setattr("dqshell.cluster.maintenance.rolling.unfinished._MAX_REBOOT_SECONDS", 0)
    said = run(cluster, "health").stdout
    assert said == Facts(drained, "gone for good")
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
    assert said == Facts(f"start {cluster.addresses[0]}. If it is lost")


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
    build.Home(home).snapshot(3, members=RaftConfiguration(THREE, 1))
    config = tmp_path / "config.toml"
    config.write_text(f"[clusters.prod]\nservers = '{servers}'\n")
    done = within("recover", str(home), "--keep", "1", "--yes", DQSHELL_CONFIG=str(config), DQSHELL_SERVERS=servers)
    assert done.code == 0, done
    steps = [line for line in done.stdout.splitlines() if "no remaining node" in line]
    expected = [Facts("Add n1.invalid:9", "DQSHELL_SERVERS"), Facts("Add n1.invalid:9", "servers", "prod", config)]
    assert steps == (expected if is_outdated else [])


def test_a_database_that_a_lone_first_node_lacks_may_be_lost(fresh_cluster: ClusterFactory) -> None:
    [first] = fresh_cluster(1).addresses
    with nobody() as second:
        done = within("-s", f"{first},{second}", "health", "--write", "shop")
        [line] = within("-s", f"{first},{second}", "health", "-q").stdout.splitlines()
    assert line == Facts("green", "lists only itself", second, "lost its data")
    assert (done.code, done.stderr) == (7, Facts("no database 'shop'", "lists only itself", "lost its data"))
