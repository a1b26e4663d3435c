"""From dqlite 1.18.2 on, a handover during a write can damage the leader's data, so it needs the write lock."""

import sys
import threading
from contextlib import suppress

import pytest

from dqshell.config.sandbox_file import default_directory
from dqshell.output.console import Console
from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import EXEC_SQL, Failure
from tests.cli.program import within
from tests.cli.shop import BRIEFLY, Shop, counting, shop
from tests.cluster.reboots import term_of
from tests.conftest import STEADY_LATENCY_MS, running_sandbox, server_version
from tests.driver.nodes import wait_until
from tests.facts import Facts

__all__ = ["shop"]

pytestmark = pytest.mark.servers(since="1.18.2")
since_1_18_3 = pytest.mark.servers(since="1.18.3")

FILL = f"{counting(1500)} INSERT INTO t SELECT 1, zeroblob(4000) FROM c"  # a former leader keeps a commit of 6 MB

# A launcher for nodes that let a write wait for the lock, as those of LXD and Juju do.
QUEUEING = """
import os, sys
at = next(at for at, word in enumerate(sys.argv) if word.endswith("node.py"))
sys.path.append(os.path.dirname(sys.argv[at]))
import node
library = node.load()
set_timeout = library.dqlite_node_set_busy_timeout
library.dqlite_node_set_busy_timeout = lambda handle, _: set_timeout(handle, 5000)
node.load = lambda: library
sys.exit(node.main(sys.argv[at + 1 :]))
"""


def slow_update(steps):
    return f"UPDATE t SET v = v + 1 WHERE ({counting(steps)} SELECT count(*) FROM c)"


def handovers(leader):
    """The commands that take the leadership from a node."""
    return [
        ["transfer"],
        ["drain", leader],
        ["remove", leader],
        ["assign", leader, "spare"],
        ["rolling-restart", "--exec", "false", leader],
    ]


def state_of(shop):
    return term_of(shop.cluster), shop.roles(), [shop.is_marked(address) for address in shop.cluster.addresses]


@pytest.fixture(autouse=True)
def _unsafe_waits_briefly(monkeypatch):
    monkeypatch.setattr("dqshell.cluster.leadership.old_leader._BRIEF_WAIT_SECONDS", 0.2)


@since_1_18_3
@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    "line",
    [
        "drain {follower}",
        "drain {leader} --database shop",
        "drain {follower} --strict --database shop",
        "transfer --database shop",
    ],
)
def test_a_large_write_that_is_running_is_committed_on_all_nodes(shop, line):
    shop.write(FILL)
    with shop.client() as application:
        application.execute("BEGIN IMMEDIATE")
        application.send(EXEC_SQL, 0, f"{slow_update(5_000_000)}; COMMIT")
        done = shop.run(*line.format(leader=shop.leader, follower=shop.followers[0]).split(), "--yes", "--wait", "90")
        application.receive()
    assert (done.code, "restart" in done.stderr) == (0, False), done
    assert shop.agreed("SELECT DISTINCT v FROM t") == [(2,)]


@since_1_18_3
def test_a_large_write_that_waits_behind_our_lock_does_not_fork_the_data(launcher):
    def update():
        with shop.client() as application, suppress(Failure):
            while not ended.is_set():
                application.execute(slow_update(500_000))
                committed.append(True)

    with running_sandbox(3, STEADY_LATENCY_MS, [*launcher, sys.executable, "-IS", "-c", QUEUEING]) as cluster:
        shop, ended, committed = Shop(cluster), threading.Event(), []
        shop.write(FILL)
        writer = threading.Thread(target=update)
        writer.start()
        try:
            wait_until(lambda: bool(committed), "nothing is written")
            done = shop.run("transfer", "--yes", "--database", "shop", "--wait", "90", shop.followers[0])
        finally:
            ended.set()
            writer.join()
        assert (done.code, shop.leader_now()) == (0, shop.followers[0]), done
        assert shop.agreed("SELECT DISTINCT v FROM t") == [(1 + len(committed),)]


def test_without_a_database_a_script_is_refused_before_the_first_step(shop):
    before = state_of(shop)
    for words in handovers(shop.leader):
        way = "DQSHELL_DATABASE" if words[0] in ("remove", "assign") else "--database"
        for option in "--yes", "--dry-run":
            done = shop.run(*words, option)
            assert (done.code, done.stderr) == (7, Facts("knows no database", way, "--unsafe")), done
        assert shop.run(*words, "--dry-run", "--unsafe").stderr == Facts("may damage", shop.leader)
    assert shop.run("drain", "--yes", "--force", "--no-proof", shop.leader).code == 7
    misspelt = shop.run("transfer", "--yes", DQSHELL_DATABASE="shopp")
    assert (misspelt.code, misspelt.stderr) == (7, Facts("not found", "'shopp'")), misspelt
    for words in ["transfer"], ["drain", shop.leader]:
        misspelt = shop.run(*words, "--yes", "--database", "shopp")
        assert (misspelt.code, misspelt.stderr) == (1, Facts("no database 'shopp'")), misspelt
    assert state_of(shop) == before


def test_a_database_that_was_named_once_is_remembered(shop):
    first, second = shop.followers
    assert shop.run("transfer", "--yes", "--database", "shop", first).code == 0
    done = shop.run("transfer", "--yes", second)
    assert (done.code, shop.leader_now(), shop.is_marked(first)) == (0, second, False), done


def test_the_elections_of_a_check_are_never_made_without_the_lock(shop):
    before = state_of(shop)
    strict = "drain", "--yes", "--strict", "--unsafe", *BRIEFLY, shop.followers[0]
    done = shop.run(*strict)
    assert (done.code, done.stderr) == (7, Facts("knows no database", "--database")), done
    with shop.transaction() as application:
        done = shop.run(*strict, "--database", "shop")
        assert (done.code, done.stderr) == (7, Facts("--strict needs elections", "write lock of 'shop'")), done
        assert shop.run("health", "--prove", "--yes", *BRIEFLY).code == 7
        application.execute("COMMIT")
    assert state_of(shop) == before
    assert shop.run(*strict[:4], shop.followers[0]).stdout == Facts("can go down")
    assert term_of(shop.cluster) > before[0]


@pytest.mark.sampled(2)
@pytest.mark.parametrize("which", range(5), ids=[words[0] for words in handovers("")])
def test_a_transaction_that_outlasts_the_wait_is_spared_and_nothing_changes(shop, which):
    before = state_of(shop)
    with shop.transaction() as application:
        done = shop.run(*handovers(shop.leader)[which], "--yes", *BRIEFLY, DQSHELL_DATABASE="shop")
        application.execute("COMMIT")
    assert (done.code, done.stderr) == (7, Facts("write lock of 'shop'", "--wait", "--unsafe")), done
    assert state_of(shop) == before


@pytest.mark.parametrize("answer", ["no", "yes"])
@pytest.mark.parametrize("words", [["transfer", "--away-from"], ["drain"]])
def test_a_person_is_told_the_risk_and_may_take_it(shop, monkeypatch, words, answer):
    monkeypatch.setattr("dqshell.system.environment.Environment.interactive", True)
    monkeypatch.setattr(Console, "ask", lambda *_: answer)
    before = state_of(shop)
    done = shop.run(*words, shop.leader)
    assert done.stderr == Facts("cannot hold back running writes", f"may damage the data on {shop.leader}"), done
    if answer == "no":
        assert (done.code != 0, state_of(shop)) == (True, before)
    else:
        assert (done.code, shop.leader_now() in shop.followers) == (0, True), done
        assert shop.health()["needs_restart"] == [shop.leader]


def test_the_prompt_does_not_hand_over_during_its_own_write_transaction(shop):
    before = state_of(shop)
    done = shop.run("shop", "BEGIN", "INSERT INTO t (v) VALUES (1)", ".transfer")  # refused before its question
    assert (done.code, done.stderr, state_of(shop)) == (7, Facts("your own transaction", "COMMIT"), before), done


def test_the_hint_of_a_prompt_on_another_database_leads_to_the_handover(shop):
    refused = shop.run("--yes", "library", ".transfer")
    assert (refused.code, refused.stderr) == (7, Facts("not found", "'library'", ".use DATABASE")), refused
    done = shop.run("--yes", "library", ".use shop", ".transfer")
    assert (done.code, shop.leader_now() in shop.followers, shop.is_marked(shop.leader)) == (0, True, False), done


@pytest.mark.sampled(2)
@pytest.mark.parametrize("words", [["transfer", "--away-from"], ["drain"], ["assign", "{}", "standby"]])
def test_unsafe_ends_a_transaction_and_marks_the_former_leader_until_its_restart(shop, words):
    words = [word.format(shop.leader) for word in words] if "{}" in words else [*words, shop.leader]
    with shop.transaction():
        done = shop.run(*words, "-q", "--yes", "--unsafe", DQSHELL_DATABASE="shop")
        assert (done.code, done.stderr) == (0, Facts("may have damaged", f"Restart {shop.leader} now")), done
        assert shop.health()["needs_restart"] == [shop.leader]
        assert shop.run("transfer", "--yes", shop.leader).code == 7
        if words[0] == "drain":
            assert shop.run("undrain", shop.leader).stderr == Facts("must still be restarted")
        shop.restart(shop.leader)
    shop.write()
    assert (shop.health()["needs_restart"], shop.agreed()) == ([], [(1,)])


@since_1_18_3
def test_the_hint_of_unsafe_heals_a_node_that_has_kept_a_large_write(shop):
    shop.write(FILL)
    with shop.client() as application:
        application.send(EXEC_SQL, 0, slow_update(10_000_000))
        wait_until(shop.is_locked, "the write does not begin")
        done = shop.run("transfer", "--yes", "--unsafe", "--wait", "90")
        with suppress(Failure):
            application.receive()
    assert (done.code, done.stderr) == (0, Facts(f"Restart {shop.leader} now")), done
    shop.restart(shop.leader)
    shop.write("UPDATE t SET v = v + 10")
    assert shop.agreed("SELECT DISTINCT v FROM t") in ([(11,)], [(12,)])
    compared = shop.follow(done.stderr, "compare", "shop")
    assert compared.code == 0, compared


@pytest.mark.parametrize("words", [["shop", "--busy-timeout", "0", "DELETE FROM t"], ["health", "--write", "shop"]])
def test_the_hint_about_a_lock_ends_a_transaction_whose_client_is_gone(shop, words):
    with shop.transaction():
        blocked = shop.run(*words)
        hint = blocked.stdout or shop.follow(blocked.stderr, "health").stdout
        assert hint == Facts(f"restart {shop.leader}")
        if server_version() >= (1, 18, 3):
            moved = shop.follow(hint, "transfer", "--yes")
            assert (moved.code, shop.leader_now() in shop.followers) == (0, True), moved
            assert not shop.is_locked()
        shop.restart(shop.leader)
    shop.write()
    assert shop.agreed() == [(1,)]
    assert shop.run("health", "--write", "shop").code == 0


def test_a_sandbox_needs_no_database(launcher, free_port, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with Sandbox.create(default_directory(), port=free_port, latency_ms=STEADY_LATENCY_MS, launcher=launcher) as box:
        empty = within("-s", ",".join(box.addresses), "transfer", "--yes")
        assert (empty.code, "restart" in empty.stderr.lower()) == (0, False), empty
        shop = Shop(box)
        with shop.transaction() as application:
            refused = shop.run("transfer", "--yes", *BRIEFLY)
            application.execute("COMMIT")
        assert (refused.code, refused.stderr) == (7, Facts("write lock of 'shop'")), refused
        done = shop.run("transfer", "--yes")
        assert (done.code, shop.leader_now() in shop.followers, shop.is_marked(shop.leader)) == (0, True, False), done
