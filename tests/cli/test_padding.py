"""dqshell itself pads a database that may have shrunk, and asks no follower for a copy until it has those pages."""

import json
import shlex
from pathlib import Path

import pytest

from dqshell.driver import VOTER, Connection
from tests.aftermath.client import DUMP, Client
from tests.cli.program import Running
from tests.cli.shop import Shop, counting, shop
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.repl.terminal import Terminal
from tests.screens.commands import command_in

__all__ = ["shop"]

pytestmark = pytest.mark.servers(since="1.18.3")

CHECKPOINT_PAGES = 1000


@pytest.fixture
def dumps(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The nodes that dqshell asks for a copy. One that survives a harmful request may still have damaged memory."""
    asked: list[str] = []
    ask = Connection.dump
    monkeypatch.setattr(Connection, "dump", lambda self, name: asked.append(self.address) or ask(self, name))
    return asked


def thin_out(shop: Shop, rows: int = 10) -> None:
    """Leave only so many rows of 1,500, each in a page of its own."""
    shop.write(f"{counting(1500)} INSERT INTO t SELECT n, zeroblob(4000) FROM c")
    shop.write(f"DELETE FROM t WHERE v > {rows}")


def shrink(shop: Shop) -> None:
    """Another program runs VACUUM, and does not pad."""
    thin_out(shop)
    shop.write("VACUUM")


def is_padded(shop: Shop) -> bool:
    with shop.client() as client:
        assert client.query("SELECT name FROM sqlite_master") == [("t",)]
        [(free,)] = client.query("PRAGMA freelist_count")
    return int(free) >= CHECKPOINT_PAGES


def assert_all_survive_a_copy(shop: Shop) -> None:
    for address in shop.cluster.addresses:
        with Client(shop.cluster, address) as client:
            assert len(client.ask(DUMP, "shop").getvalue()) > CHECKPOINT_PAGES * 4096
    shop.write()
    assert [node.state for node in shop.cluster.status()] == ["running"] * len(shop.cluster.nodes)


def assert_members_are_as_before(shop: Shop) -> None:
    assert shop.roles() == dict.fromkeys(shop.cluster.addresses, VOTER)


# VACUUM.


@pytest.mark.parametrize("nodes", [1, 3])
def test_after_our_vacuum_any_program_may_copy_any_node(nodes: int, fresh_cluster: ClusterFactory) -> None:
    shop = Shop(fresh_cluster(nodes, STEADY_LATENCY_MS))
    thin_out(shop)
    done = shop.run("shop", "VACUUM", "SELECT count(*) FROM t")
    assert (done.code, done.stdout, done.stderr) == (0, "10\n", Facts("notice", "free pages")), done
    assert "warning" not in done.stderr
    assert is_padded(shop)
    assert_all_survive_a_copy(shop)
    assert_members_are_as_before(shop)


def test_a_database_that_stays_large_gets_no_padding(shop: Shop) -> None:
    thin_out(shop, 1100)
    done = shop.run("shop", "VACUUM")
    assert (done.code, done.stderr, is_padded(shop)) == (0, "", False)


def test_the_padding_leaves_the_counters_and_the_settings_alone(shop: Shop) -> None:
    script = "PRAGMA foreign_keys=ON; INSERT INTO t (rowid) VALUES (7); VACUUM; SELECT last_insert_rowid()"
    done = shop.run("--yes", "--exactly-once", "shop", script, "PRAGMA foreign_keys")
    assert (done.code, done.stdout, done.stderr) == (0, "7\n1\n", Facts("free pages")), done


def test_a_failure_of_the_padding_does_not_disown_the_vacuum(shop: Shop) -> None:
    thin_out(shop)
    shop.write("CREATE TABLE dqshell_pad AS SELECT 'mine' AS v")
    done = shop.run("shop", "VACUUM")
    assert (done.code, done.stderr, "not applied" in done.stderr) == (1, Facts("VACUUM has run", "crash"), False), done
    with shop.client() as client:
        assert client.query("PRAGMA freelist_count") == [(0,)]
        assert client.query("SELECT v FROM dqshell_pad") == [("mine",)]


def test_unsafe_leaves_the_padding_out_and_says_so(shop: Shop) -> None:
    thin_out(shop)
    done = shop.run("-q", "--unsafe", "shop", "VACUUM")
    assert (done.code, done.stderr, is_padded(shop)) == (0, Facts("warning", "crash", "--unsafe"), False)


def test_the_warning_about_auto_vacuum_has_a_command_that_ends_the_danger(shop: Shop) -> None:
    thin_out(shop)
    done = shop.run("-q", "shop", "PRAGMA auto_vacuum=FULL; VACUUM")
    assert (done.code, done.stderr, is_padded(shop)) == (0, Facts("warning", "auto_vacuum", "crash"), False)
    done = shop.follow(done.stderr, "auto_vacuum=NONE")
    assert (done.code, "warning" in done.stderr) == (0, False), done
    assert_all_survive_a_copy(shop)


def test_a_vacuum_stays_applied_if_a_follower_does_not_catch_up(shop: Shop) -> None:
    thin_out(shop)
    healthy, lagging = shop.followers
    shop.fill_disk(lagging)
    done = shop.run("-q", "--wait", "1", "--timeout", "1", "shop", "VACUUM", "SELECT 'goes on'")
    assert (done.code, done.stdout, done.stderr) == (0, "goes on\n", Facts("warning", "applied", lagging)), done
    assert (healthy in done.stderr.partition("\n")[0], is_padded(shop)) == (False, True)
    assert_members_are_as_before(shop)
    assert shop.follow(done.stderr, "health --write", "--wait", "1").stdout == Facts(lagging)


@pytest.mark.parametrize("ending", ["catches up", "Ctrl-C"])
def test_the_shell_waits_for_a_follower_that_lags(ending: str, shop: Shop) -> None:
    thin_out(shop)
    shop.fill_disk(shop.followers[0])
    with Running(*shop.servers, "--wait", "60", "shop", "VACUUM", "SELECT 'goes on'") as running:
        wait_until(lambda: len(shop.roles()) > 3 or running.process.poll() is not None, "there is no roll call")
        assert running.process.poll() is None, (running.finish(), shop.cluster.status())
        if ending == "Ctrl-C":
            running.interrupt()
        else:
            shop.restart(shop.followers[0])
        done = running.finish()
    assert_members_are_as_before(shop)
    if ending == "Ctrl-C":
        assert (done.code in (130, -2), done.stdout, done.stderr) == (True, "", Facts("VACUUM was applied")), done
    else:
        assert (done.code, done.stdout) == (0, "goes on\n"), done
        assert "warning" not in done.stderr


# compare, and copies of followers.


def test_a_script_gets_padding_from_compare_only_with_yes(shop: Shop, dumps: list[str]) -> None:
    shrink(shop)
    for options, advice in ([], "--yes"), (["--readonly", "--yes"], "--no-readonly"):
        done = shop.run("compare", "shop", *options)
        assert (done.code, done.stderr, dumps, is_padded(shop)) == (7, Facts("VACUUM", advice), [], False), done
    done = shop.run("compare", "shop", "--yes")
    assert (done.code, done.stderr.count("has added"), is_padded(shop)) == (0, 1, True), done
    assert set(dumps) >= set(shop.followers)
    done = shop.run("compare", "shop")
    assert (done.code, done.stderr) == (0, "")
    assert_all_survive_a_copy(shop)
    assert_members_are_as_before(shop)


@pytest.mark.parametrize(("answer", "code"), [("y", 0), ("n", 7)])
def test_on_a_terminal_compare_asks(answer: str, code: int, shop: Shop, tmp_path: Path) -> None:
    shrink(shop)
    with Terminal(*shop.servers, "compare", "shop", home=tmp_path) as terminal:
        terminal.expect("[y/N]")
        assert (" ".join(terminal.text.split()), is_padded(shop)) == (Facts("free pages", "'shop'"), False)
        terminal.type(f"{answer}\r")
        assert (terminal.wait_for_end(), is_padded(shop)) == (code, answer == "y")


def test_compare_writes_nothing_to_a_database_that_never_shrank(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Connection, "add", lambda *_: pytest.fail("the roll was called"))
    done = shop.run("compare", "shop", "--yes")
    assert (done.code, done.stderr, is_padded(shop)) == (0, "", False)


def test_compare_does_not_pad_in_vain_with_auto_vacuum(shop: Shop, dumps: list[str]) -> None:
    with shop.client() as client:
        client.execute("PRAGMA auto_vacuum=INCREMENTAL")
        client.execute("VACUUM")
    done = shop.run("compare", "shop", "--yes")
    assert (done.code, done.stderr, dumps, is_padded(shop)) == (7, Facts("auto_vacuum"), [], False), done
    assert shop.run(*shlex.split(command_in(done.stderr, "auto_vacuum=NONE"))[1:]).code == 0
    assert shop.run("compare", "shop").code == 0


def test_a_follower_that_lacks_the_padding_is_asked_for_no_copy(shop: Shop, dumps: list[str], tmp_path: Path) -> None:
    shrink(shop)
    healthy, lagging = shop.followers
    shop.fill_disk(lagging)
    briefly = "--wait", "1", "--timeout", "1"
    done = shop.run("compare", "shop", "--yes", "-f", "json", *briefly)
    states = {row["node"]: row["state"] for row in json.loads(done.stdout)}
    assert (done.code, states) == (1, {healthy: "same", lagging: "behind"}), done
    for words in ["backup", f"{tmp_path}/copy.db", "--node"], ["dump", "-o", str(tmp_path)]:
        done = shop.run(*words, lagging, *briefly, DQSHELL_DATABASE="shop")
        assert (done.code, done.stderr) == (7, Facts(lagging, "has not caught up")), done
        done = shop.run(*words, healthy, DQSHELL_DATABASE="shop")
        assert (done.code, "not checked" in done.stderr) == (0, False), done
    assert lagging not in dumps
    assert_members_are_as_before(shop)
