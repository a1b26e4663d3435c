"""Maintenance exits with 0 only if the next step is safe, as in `drain NODE && reboot`, and it stops no cluster."""

import json

import pytest

from tests.aftermath.client import EXEC_SQL, QUERY_SQL, VOTER
from tests.cli.shop import BRIEFLY, ENDLESS, Shop, shop
from tests.cluster.reboots import term_of
from tests.conftest import STEADY_LATENCY_MS
from tests.facts import Facts

__all__ = ["shop"]


def test_a_script_needs_no_option_for_a_drain_that_is_checked_without_an_election(shop):
    node, term, roles = shop.followers[0], term_of(shop.cluster), shop.roles()
    assert shop.run("drain", "--dry-run", node).stdout == Facts("temporary spare")
    done = shop.run("drain", "-f", "json", node)
    [result] = json.loads(done.stdout)
    assert (done.code, result["proven"], result["steps"]) == (0, True, [f"mark {node} as drained"]), done
    assert (term_of(shop.cluster), shop.roles()) == (term, roles)


def test_beside_a_full_disk_a_drain_is_refused_unless_the_check_is_waived(shop):
    full, node = shop.followers
    shop.fill_disk(full)
    roles = shop.roles()
    for force in [], ["--force"]:
        refused = shop.run("drain", *BRIEFLY, *force, node)
        assert (refused.code, refused.stderr) == (7, Facts("not done", full, "add --no-proof")), refused
        assert (shop.is_marked(node), shop.roles()) == (False, roles)
    done = shop.run("drain", *BRIEFLY, "--no-proof", node)
    assert (done.code, done.stdout, "can go down" in done.stdout) == (0, Facts("not proven"), False), done
    shop.restart(full)
    done = shop.run("drain", node)
    assert (done.code, done.stdout) == (0, Facts("can go down")), done
    shop.kill(node)
    shop.write()


@pytest.mark.parametrize("words", [["drain"], ["rolling-restart", "--dry-run"]])
def test_no_node_goes_down_beside_one_that_may_be_shutting_down_until_the_hint_is_followed(shop, words):
    early, node = shop.followers
    assert shop.run("drain", early).code == 0
    back = shop.run("undrain", "-q", early)
    assert (back.code, back.stderr) == (0, Facts("warning", f"{early} has not restarted")), back
    refused = shop.run(*words, "--yes", node)
    assert (refused.code, refused.stderr) == (7, Facts("not done", early, "shutting down")), refused
    assert not shop.is_marked(node)
    assert shop.follow(refused.stderr, "undrain " + early).code == 0
    done = shop.run(*words, "--yes", node)
    assert (done.code, "shutting down" in done.stderr) == (0, False), done


def test_the_leader_of_five_can_go_down_beside_one_full_disk_which_does_not_count(fresh_cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    shop = Shop(fresh_cluster(5, STEADY_LATENCY_MS))
    shop.fill_disk(shop.followers[0])
    done = shop.run("drain", "-v", "--yes", "--database", "shop", shop.leader)
    assert (done.code, done.stdout, done.stderr) == (0, Facts("can go down"), Facts("now: 5 voters, 4 online")), done
    shop.kill(shop.leader)
    shop.write()


def test_a_node_that_lags_fails_its_undrain_and_the_next_drain(shop):
    node, other = shop.followers
    assert shop.run("drain", node).code == 0
    shop.restart(node)
    shop.fill_disk(node)
    lagging = shop.run("undrain", *BRIEFLY, node)
    assert (lagging.code, lagging.stderr) == (124, Facts(f"{node} has not caught up", "no other node")), lagging
    refused = shop.run("drain", *BRIEFLY, other)
    assert (refused.code, refused.stderr) == (7, Facts("not done", node)), refused
    shop.restart(node)
    done = shop.run("undrain", "-f", "json", node)
    assert (done.code, json.loads(done.stdout)[0]["caught_up"], shop.is_marked(node)) == (0, True, False), done
    shop.kill(other)
    shop.write()


def test_a_rolling_restart_stops_no_voter_beside_one_that_lags_even_without_the_quorum_check(shop, monkeypatch):
    restarted = []

    def reboot(restart, *_):
        restarted.append(restart._turn.address)
        shop.restart(restarted[-1])
        if len(restarted) == 1:
            shop.fill_disk(restarted[0])

    monkeypatch.setattr("dqshell.cluster.maintenance.rolling.restart.Restart.run_command", reboot)
    words = "rolling-restart", "--yes", "--no-proof", "--stable", "0", "--exec", "true", *shop.followers
    for _ in range(2):
        done = shop.run(*words, *BRIEFLY)
        assert (done.code, done.stderr, len(restarted)) == (124, Facts("has not caught up"), 1), done
    shop.restart(restarted[0])
    done = shop.run(*words)
    assert (done.code, sorted(restarted)) == (0, sorted(shop.followers)), done


def test_a_rolling_restart_stops_no_voter_after_its_command_has_failed(shop, tmp_path, monkeypatch):
    monkeypatch.setattr("dqshell.cluster.maintenance.rolling.restart._FAILURE_GRACE_SECONDS", 0.2)
    asked = tmp_path / "asked"
    command = f'echo "$NODE" >> {asked}; exit 1'
    for _ in range(2):
        done = shop.run("rolling-restart", "--yes", "--no-proof", "--force", "--exec", command, *shop.followers)
        assert (done.code, done.stderr) == (1, Facts("exit code 1", "has not restarted")), done
    assert len(set(asked.read_text().split())) == 1


@pytest.mark.parametrize("does_a_commit_hang", [False, True])
def test_a_stopped_voter_is_not_removed_beside_a_full_disk_so_that_it_can_bring_the_writes_back(
    shop, does_a_commit_hang, monkeypatch
):
    monkeypatch.setattr("dqshell.cluster.readiness.roll_call._REMOVAL_SECONDS", 1.0)
    full, stopped = shop.followers
    roles = shop.roles()
    shop.fill_disk(full)
    shop.kill(stopped)
    with shop.client() as application:
        if does_a_commit_hang:
            application.send(EXEC_SQL, 0, "INSERT INTO t (v) VALUES (2)")
        refused = shop.run("remove", "--yes", *BRIEFLY, stopped)
        assert (refused.code, refused.stderr) == (7, Facts("not done", "unable to commit")), refused
        shop.start(stopped)
        shop.write()
    if "temporary spare" in refused.stderr:
        assert shop.follow(refused.stderr, "remove").code == 0
    assert shop.roles() == roles


def test_a_running_voter_is_removed_beside_a_full_disk_only_without_the_check(shop):
    full, node = shop.followers
    roles = shop.roles()
    shop.fill_disk(full)
    for words in ["remove", node], ["remove", "--force", node], ["assign", "--force", node, "spare"]:
        refused = shop.run(*words, "--yes", *BRIEFLY)
        assert (refused.code, refused.stderr) == (7, Facts("not done", full, "add --no-proof")), refused
    assert shop.roles() == roles
    shop.write()
    waived = shop.run("remove", "--dry-run", "--no-proof", node)
    assert (waived.code, waived.stdout) == (0, Facts("quorum check is skipped", "--no-proof")), waived


def test_a_change_that_loses_the_quorum_needs_both_options_and_is_told_so(shop):
    dead, node = shop.followers
    shop.kill(dead)
    for options, lacking in (
        ([], "--force together with --no-proof"),
        (["--force"], "add --no-proof"),
        (["--no-proof"], "--force overrides"),
    ):
        for command in "remove", "drain":
            refused = shop.run(command, "--yes", *options, node)
            assert (refused.code, refused.stderr) == (7, Facts("not done", f"Start {dead}", lacking)), refused
    done = shop.run("drain", "--yes", "--force", "--no-proof", node)
    assert (done.code, done.stdout) == (0, Facts("not proven")), done
    assert shop.run("undrain", node).code == 0
    done = shop.run("remove", "--yes", "--force", dead)
    assert (done.code, "not proven" in done.stderr, len(shop.roles())) == (0, False, 2), done


@pytest.mark.servers(since="1.18.3")
def test_a_frozen_voter_is_removed_beside_an_endless_query_without_an_election(shop):
    frozen, other = shop.followers
    term = term_of(shop.cluster)
    shop.cluster.pause(shop.number(frozen))
    with shop.client() as reader:
        reader.send(QUERY_SQL, 0, ENDLESS)
        done = shop.run("remove", "--yes", "--timeout", "2", frozen, DQSHELL_DATABASE="shop")
        assert done.code == 0, done
        shop.write()
        assert (shop.roles(), term_of(shop.cluster)) == ({shop.leader: VOTER, other: VOTER}, term)
        shop.kill(shop.leader)
