"""add, assign, remove, weight, describe and plan, from a script's point of view."""

import json
import resource
import shutil
import subprocess
from pathlib import Path
from threading import Timer
from unittest.mock import patch

import pytest

from dqshell.cluster.readiness.catch_up import has_stored_test_write
from dqshell.cluster.status.target import Target
from dqshell.commands.cluster.membership import identity
from dqshell.driver import Connection, Listener, Network, Session
from dqshell.driver.quirks.write_lock import take_write_lock
from dqshell.errors.classes import Abandoned, InterfaceError, NoAnswer
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import Finished, dqshell, within
from tests.cluster.known import allowing_checks
from tests.conftest import UNHURRIED_MS, ClusterFactory, server_version
from tests.driver.nodes import leader_of, wait_until
from tests.facts import Facts
from tests.limits import LIMIT

FOUR = "4 voters, 4 online, quorum 3: works, tolerates 1 more failure"
THREE = "3 voters, 3 online, quorum 2: works, tolerates 1 more failure"
TWO = "2 voters, 2 online, quorum 2: works, tolerates 0 more failures"
STOCK_SHELL = shutil.which("dqlite")


def run(cluster: Sandbox, *arguments: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), *arguments)


def roles(cluster: Sandbox) -> dict[str, str]:
    rows = json.loads(run(cluster, "nodes", "-f", "json").stdout)
    return {row["address"]: row["role"] for row in rows}


def test_the_life_of_a_member(fresh_cluster: ClusterFactory) -> None:
    """It is promoted, and removed while it leads; it still takes itself for a member, and is taken back."""
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS, spares=1))
    node = cluster.addresses[3]

    shown = run(cluster, "plan", "assign", node, "voter")
    assert (shown.code, shown.stderr) == (0, "")
    assert shown.stdout == f"1. make {node} a voter\nbefore: {THREE}\nafter:  {FOUR}\n"
    assert roles(cluster)[node] == "spare", "a plan is only shown"

    asked = run(cluster, "assign", node, "voter")
    assert asked.code == 7, "nobody is there to say yes"

    done = run(cluster, "assign", "-v", "--yes", node, "voter")
    assert (done.code, done.stdout) == (0, f"{node} is a voter.\n")
    assert done.stderr == Facts(f"right now: {FOUR}")
    again = run(cluster, "assign", node, "voter")
    assert (again.code, again.stdout, again.stderr) == (0, f"{node} is a voter already\n", "")
    again = run(cluster, "add", "--yes", node)
    assert (again.code, again.stdout) == (0, f"{node} is a voter already\n"), "nobody said that it shall be a spare"

    assert run(cluster, "transfer", "--yes", node).code == 0
    removed = run(cluster, "remove", "-v", "--yes", node)
    assert (removed.code, removed.stdout) == (0, Facts(f"{node} is no longer", "member"))
    assert removed.stderr == Facts(f"right now: {THREE}")
    assert "move the leadership to " in removed.stderr
    assert node not in [cluster.addresses[leader_of(cluster, [1, 2, 3]) - 1]]

    again = run(cluster, "remove", node)
    assert (again.code, again.stdout, again.stderr) == (0, f"{node} is not a member\n", "")

    seen = run(cluster, "nodes")
    assert seen.stderr == Facts(f"notice: {node}", "was removed", "move its data aside")
    id = str(cluster.nodes[3].id)
    asked = run(cluster, "add", "--yes", node, "--role", "standby")
    assert (asked.code, asked.stderr) == (2, Facts("never lost its data", f"--id {id}"))
    back = run(cluster, "add", "-v", "--yes", node, "--role", "standby", "--id", id)
    assert (back.code, back.stdout) == (0, f"{node} is a stand-by.\n")
    assert back.stderr == Facts(f"right now: {THREE}")
    assert roles(cluster)[node] == "stand-by"
    wait_until(lambda: run(cluster, "nodes").stderr == "", "a stand-by contradicts somebody")


def test_who_comes_back_may_know_members_that_are_gone_meanwhile(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=2)
    back, gone = cluster.addresses[3:]
    assert run(cluster, "assign", "--yes", back, "voter").code == 0
    assert run(cluster, "remove", "--yes", back).code == run(cluster, "remove", "--yes", gone).code == 0
    done = run(cluster, "add", "-v", "--yes", back, "--id", f"{cluster.nodes[3].id:x}")
    assert (done.code, done.stdout) == (0, f"{back} is a spare.\n")
    assert done.stderr == Facts(f"right now: {THREE}")


def test_an_id_is_taken_in_every_form_in_which_it_is_shown() -> None:
    for text in ("7b0865e2e08e8ed6", "0x7b0865e2e08e8ed6", "7B0865E2E08E8ED6", " 8865447891583274710\n"):
        assert identity(text) == 0x7B0865E2E08E8ED6
    assert identity("4711") == 4711
    for text in ("", "0", "-1", "1_0", "0x", "m1", "\u0663", "1" * 30, "n1.invalid:9001"):
        with pytest.raises(InterfaceError):
            identity(text)


def test_what_would_lose_the_quorum_is_refused_and_force_is_not_yes(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    leader = leader_of(cluster, [1, 2, 3])
    dead, other = (cluster.addresses[number - 1] for number in (1, 2, 3) if number != leader)
    cluster.kill(cluster.addresses.index(dead) + 1)
    for words in (["remove", other], ["assign", other, "spare"], ["plan", "remove", other]):
        refused = run(cluster, *words, *(["--yes"] if words[0] != "plan" else []))
        assert refused.code == 7
        assert refused.stderr == Facts("error: not done", "would be lost", "does not answer")
    grown = run(cluster, "assign", "--yes", cluster.addresses[3], "voter")
    assert (grown.code, f"another voter is missing ({dead} does not answer)" in grown.stderr) == (7, True)
    assert list(roles(cluster).values()) == ["voter", "voter", "voter", "spare"], "nothing was done"

    assert run(cluster, "assign", cluster.addresses[3], "voter", "--force").code == 7, "--force is not --yes"
    forced = run(cluster, "assign", cluster.addresses[3], "voter", "--force", "--yes")
    assert (forced.code, forced.stderr) == (
        0,
        Facts("notice: --force overrides a safety check", f"{dead} does not answer"),
    )
    gone = run(cluster, "remove", "-v", "--yes", dead)
    assert (gone.code, gone.stdout) == (0, Facts(f"{dead} is no longer", "member"))
    assert gone.stderr == Facts(f"right now: {THREE}")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "pauses_after_plan"),
    [
        ("assign {3} voter", False),
        ("add {3} --role voter", False),
        ("assign {3} voter", True),
        ("drain {2}", True),
    ],
)
def test_a_busy_node_gets_the_whole_timeout_for_its_promotion(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch, line: str, pauses_after_plan: bool
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    resume = Timer(2, cluster.resume, [4])

    def pause(*_: object) -> None:
        cluster.pause(4)
        resume.start()

    if pauses_after_plan:
        monkeypatch.setattr("dqshell.commands.framework.interactive_admin.InteractiveAdmin.show_plan", pause)
    else:
        pause()
    done = run(cluster, *line.format(*cluster.addresses).split(), "--yes", "--timeout", "30")
    resume.join()
    assert (done.code, roles(cluster)[cluster.addresses[3]]) == (0, "voter"), done


def test_the_last_voter_stays(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    done = run(cluster, "remove", "--yes", cluster.addresses[0])
    assert done.code == 7
    assert f"{cluster.addresses[0]} is the last voter" in done.stderr


def test_a_new_node_has_to_say_who_it_is(fresh_cluster: ClusterFactory, cluster: Sandbox) -> None:
    lonely = fresh_cluster(1)
    grown = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    other = run(cluster, "add", "--yes", grown.addresses[0], "--id", "4711")
    assert (other.code, other.stderr) == (7, Facts(grown.addresses[0], "another cluster"))
    own = run(cluster, "add", "--yes", lonely.addresses[0], "--id", "4711")
    assert (own.code, own.stderr) == (7, Facts(lonely.addresses[0], "own cluster"))
    nobody = run(cluster, "add", "--yes", NOBODY)
    assert (nobody.code, nobody.first) == (3, f"error: cannot connect: connection refused (node {NOBODY})")
    dead = run(cluster, "add", "--yes", NOBODY, "--id", "4711")
    assert (dead.code, f"{NOBODY} does not answer" in dead.stderr) == (7, True)
    there = run(cluster, "add", "--yes", cluster.addresses[0], "--id", "4711")
    assert (there.code, there.stderr) == (7, Facts("already a member", f"id {cluster.nodes[0].id:x}"))


def test_a_node_that_was_in_no_cluster_before_keeps_its_id_to_itself(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    node = cluster.nodes[3]
    assert run(cluster, "remove", "--yes", node.address).code == 0
    cluster.kill(4)
    for entry in Path(node.home).iterdir():
        entry.unlink()
    cluster.start(4)
    for words in ["nodes"], ["transfer"], ["remove", node.address]:
        alone = within("-s", node.address, *words)
        assert (alone.code, alone.first) == (3, Facts("error", "without data", "no list of members"))
    asked = run(cluster, "add", "--yes", node.address)
    assert asked.code == 2
    assert asked.first == Facts("error: cannot tell", "id", node.address)
    assert "info.yaml" in asked.stderr
    told = run(cluster, "add", "--yes", node.address, "--id", str(node.id), "--role", "voter")
    assert (told.code, roles(cluster)[node.address]) == (0, "voter"), told


@pytest.mark.timing
@pytest.mark.slow
def test_no_transfer_is_advised_on_the_release_that_it_may_crash(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.cluster.membership.member_change.must_not_lead_again", lambda *_: True)
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    assert run(cluster, "add", "--yes", "--force", "--id", "77", NOBODY).code == 0
    promoted = run(cluster, "assign", "--yes", "--force", "--wait", "1", "--timeout", "1", NOBODY, "voter")
    assert "--wait 90" in promoted.stderr
    early = run(cluster, "remove", "--yes", "--wait", "0.5", NOBODY)
    assert "transfer" not in promoted.stderr + early.stderr
    assert NoAnswer("").advice == Facts("1.18.2", "restart the leader")


@pytest.mark.timing
def test_a_member_that_never_catches_up_is_removed_after_a_transfer_as_the_hint_says(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS))
    assert run(cluster, "add", "--yes", "--force", "--id", "77", NOBODY).code == 0
    promoted = run(cluster, "assign", "--yes", "--force", "--wait", "1", "--timeout", "1", NOBODY, "voter")
    assert (promoted.code, promoted.stderr) == (5, Facts("wrong id", "remove the node"))
    early = run(cluster, "remove", "--yes", "--wait", "0.5", NOBODY)
    if server_version() == (1, 18, 2):
        assert (early.code, "transfer" in early.stderr) == (124, False)
        return
    assert (early.code, "transfer the leadership" in early.stderr) == (124, True)
    assert run(cluster, "transfer", "--yes").code == 0
    assert run(cluster, "remove", "--yes", NOBODY).code == 0


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["assign", "gone.invalid:1", "voter"], Facts("'gone.invalid:1' is not a node")),
        (["transfer", "--yes", "gone.invalid:1"], Facts("error: 'gone.invalid:1' is not a node")),
        (["plan", "nodes"], Facts("plan needs", "commands")),
        (["weight", "127", "1"], Facts("'127' matches more than one")),
        (["add", "host"], Facts("'host' is not an address", "host:port")),
        (["add", "host.invalid:9001", "--role", "king"], Facts("'king' is not a role", "voter, standby, spare")),
    ],
)
def test_mistakes_are_bad_usage(words: list[str], message: str, cluster: Sandbox) -> None:
    done = run(cluster, *words)
    assert (done.code, done.first) == (2, message)


@pytest.mark.slow
def test_a_weight_is_set_and_told(cluster: Sandbox) -> None:
    node = cluster.addresses[1]
    assert run(cluster, "plan", "weight", node, "7").stdout == f"the weight of {node} would change from 0 to 7\n"
    assert run(cluster, "weight", node, "7").stdout == f"{node} has the weight 7; it was 0\n"
    assert run(cluster, "weight", node, "7").stdout == f"{node} already has the weight 7\n"
    assert run(cluster, "describe", node).stdout == f"{node}|2|7\n"
    described = run(cluster, "describe", node, "-f", "jsonl").stdout
    assert json.loads(described) == {"address": node, "failure_domain": 2, "weight": 7}
    assert run(cluster, "weight", node, "0").code == 0


def test_the_stock_shell_s_commands_work_in_its_own_form(fresh_cluster: ClusterFactory, database: str) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    removed = cluster.addresses[leader % 3]
    for command in (".cluster", ".leader", f".describe {removed}", f".weight {removed} 3", f".describe {removed}"):
        for shape in ([], ["-f", "json"]):
            ours = run(cluster, *shape, database, command).stdout
            if ".weight" not in command and STOCK_SHELL is not None:
                words = [STOCK_SHELL, "-s", ",".join(cluster.addresses), *shape, database, command]
                stock = subprocess.run(words, capture_output=True, text=True, check=True, timeout=LIMIT).stdout
                assert ours == stock, command
    done = dqshell("-s", ",".join(cluster.addresses), "-y", "-v", database, f".remove {removed}", ".plan remove 127")
    assert (done.code, done.stdout) == (1, Facts(f"{removed} is no longer", "member"))
    assert done.stderr == Facts(f"right now: {TWO}")
    assert "'127' matches more than one" in done.stderr
    wait_until(lambda: len(roles(cluster)) == 3, "the removed node is shown, too")


@pytest.mark.parametrize(
    "line", [".remove --force", ".assign --force x", ".transfer a b", ".drain x --what", ".plan sql"]
)
def test_dot_commands_that_make_no_sense_are_refused_before_anything_is_asked(line: str, database: str) -> None:
    done = within("-s", NOBODY, database, line)
    assert (done.code, done.stdout) == (1, "")
    assert "cannot connect" not in done.stderr


def remove_the_third(cluster: Sandbox, *options: str) -> Finished:
    return within("-s", cluster.addresses[0], "remove", "--yes", *options, cluster.addresses[2])


@pytest.fixture
def shop(fresh_cluster: ClusterFactory) -> Sandbox:
    """A cluster whose database `shop` is known to this user."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    assert within("-s", cluster.addresses[0], "--yes", "shop", "CREATE TABLE t (a)", DQSHELL_CREATE="").code == 0
    return cluster


def test_a_long_transaction_survives_the_drain_undrain_and_removal_of_a_follower(shop: Sandbox) -> None:
    node = shop.addresses[2]
    with Session(shop.addresses, "shop") as writer:
        writer.run("BEGIN")
        writer.run("INSERT INTO t VALUES (1)")
        assert run(shop, "drain", node).stdout == Facts("can go down")
        assert run(shop, "undrain", node, "shop").stdout == Facts("has caught up")
        shop.kill(3)
        done = remove_the_third(shop)
        assert (done.code, "not proven" in done.stderr) == (0, False), done
        writer.run("COMMIT")


def test_nobody_is_told_to_look_for_the_change_of_an_interrupted_test_write(shop: Sandbox, monkeypatch) -> None:
    def interrupted(*_: object) -> None:
        raise Abandoned("interrupted while waiting for the answer")

    monkeypatch.setattr("dqshell.cluster.readiness.catch_up.next_version", interrupted)
    with pytest.raises(Abandoned) as raised:
        has_stored_test_write(
            shop.addresses[1], "shop", shop.nodes[1].home, Target(shop.addresses, Network(), 1), Listener()
        )
    assert raised.value.advice == Facts("only a test write")
    assert "transfer" not in raised.value.advice


def test_the_drain_of_a_stopped_voter_is_proven_without_an_election(shop: Sandbox) -> None:
    shop.kill(3)
    done = run(shop, "drain", "--yes", "-f", "json", shop.addresses[2])
    [result] = json.loads(done.stdout)
    assert (result["proven"], result["steps"], leader_of(shop, [1, 2])) == (True, [Facts("mark", "drained")], 1)


def test_a_transfer_spares_a_transaction_although_another_database_was_found_later(shop: Sandbox) -> None:
    assert within("-s", shop.addresses[0], "--yes", "scratch", "CREATE TABLE t (a)", DQSHELL_CREATE="").code == 0
    with Session(shop.addresses, "shop") as writer:
        writer.run("BEGIN IMMEDIATE")
        writer.run("INSERT INTO t VALUES (1)")

        def commit_first(connection: Connection, seconds: float) -> None:
            if connection.database == "shop" and writer.transaction.is_open:
                writer.run("COMMIT")
            take_write_lock(connection, seconds)

        with patch("dqshell.cluster.leadership.write_locks.take_write_lock", commit_first):
            assert run(shop, "transfer", "--yes").code == 0
    assert run(shop, "shop", "SELECT a FROM t").stdout == "1\n"


@pytest.mark.slow
@pytest.mark.timing
@pytest.mark.servers(since="1.18.3")
def test_the_hint_of_an_unchecked_removal_that_hangs_brings_the_writes_back(shop: Sandbox) -> None:
    resource.prlimit(shop.status()[1].pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    assert run(shop, "shop", "INSERT INTO t VALUES (1)").code == 0
    shop.kill(3)
    done = remove_the_third(shop, "--no-proof", "--wait", "2", "--timeout", "2")
    assert (done.code, done.stderr) == (5, Facts("not proven", "disks of", shop.addresses[1], "restart"))
    shop.kill(2)
    shop.start(2)
    wait_until(lambda: run(shop, "shop", "INSERT INTO t VALUES (2)").code == 0, "writes do not come back")
    assert run(shop, "shop", "SELECT DISTINCT a FROM t ORDER BY a").stdout == "1\n2\n"


# A voter has come back with an empty data directory.


def test_a_wiped_voter_is_not_called_a_voter_and_its_id_is_not_trusted(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    first, second, third = cluster.addresses
    assert run(cluster, "db", "CREATE TABLE t (a)").code == 0
    assert run(cluster, "transfer", second, "--yes", "--database", "db").code == 0
    cluster.wipe(3)
    down = run(cluster, "undrain", third, "--yes", "--wait", "0")
    assert down.stderr == Facts("is not back", "Start the node", "--wait")
    cluster.start(3)
    for words in (["assign", third, "voter"], ["add", third, "--yes", "--role", "voter"]):
        done = run(cluster, *words)
        assert (done.code, done.stdout, done.stderr) == (7, "", Facts("without its data", "disk is mounted"))
    assert run(cluster, "health").stdout == Facts("disk is mounted", "really lost, remove this member")

    # A new leader sends the log to the empty node, which then lists the old member at its own address.
    assert run(cluster, "transfer", first, "--yes").code == 0
    hint = Facts("knows no leader", "lost its data directory")
    wait_until(lambda: run(cluster, "health").stdout == hint, "health does not name the lost data")
    assert run(cluster, "remove", third, "--yes").code == 0
    add = "add", third, "--role", "voter"
    for how in "--yes", "--dry-run":
        done = run(cluster, *add, how)
        assert (done.code, done.stderr) == (2, Facts("cannot tell the id", "former member", "--id", "info.yaml"))
    assert roles(cluster)[third] is None
    assert run(cluster, *add, "--yes", "--id", str(cluster.nodes[2].id)).code == 0
    assert roles(cluster)[third] == "voter"


def test_a_recovery_works_once_the_named_nodes_are_stopped(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    first, second, third = cluster.addresses
    assert run(cluster, "db", "CREATE TABLE t (a)").code == 0
    for number in (2, 3):
        cluster.wipe(number)
    cluster.stop(1)
    for number in (2, 3, 1):
        cluster.start(number)
    empty = " and ".join(sorted([second, third]))
    advice = Facts("last changes may be lost", f"stop {empty}", f"stop {first}", f"recover --keep {first}")
    assert run(cluster, "health", "--wait", "0").stdout == advice
    compared = run(cluster, "compare", "db", "--wait", "0").stderr
    assert compared == Facts("2 of 3 voters not online", "dqshell health")
    for number in (1, 2, 3):
        cluster.stop(number)
    assert within("recover", "--keep", first, f"{cluster.directory}/node1", "--yes").code == 0
