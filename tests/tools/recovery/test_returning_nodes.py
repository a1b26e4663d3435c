"""Lost nodes return with their data after a recovery. All nodes are real."""

import re
import shlex
import time
from pathlib import Path

import pytest

from dqshell.data_directory.metadata import decode_metadata
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS
from tests.facts import Facts
from tests.sandbox.conftest import eventually

WATCH_SECONDS = 2.0


def sql(nodes, text):
    done = within("-s", ",".join(node.address for node in nodes), "--wait", "60", "--yes", "shop", text)
    assert done.code == 0, done
    return done.stdout


def stored(node):
    query = "SELECT DISTINCT a FROM t NOT INDEXED; PRAGMA integrity_check"
    return within("sql", "--directory", node.home, "shop", query).stdout.split()


def term(node):
    return max(decode_metadata(path.read_bytes()).term for path in Path(node.home).glob("metadata?"))


@pytest.fixture
def stopped(fresh_cluster):
    """Three stopped nodes. The first was the leader, and the others have gone on without it in the next term."""
    cluster = fresh_cluster(3, latency_ms=UNHURRIED_MS)
    sql(cluster.nodes, "CREATE TABLE t (a); INSERT INTO t VALUES ('base')")
    assert eventually(lambda: all(stored(node) == ["base", "ok"] for node in cluster.nodes))
    cluster.kill(1)
    sql(cluster.nodes[1:], "INSERT INTO t VALUES ('old');" * 20)
    cluster.kill(2)
    cluster.kill(3)
    return cluster


def recover(node, *options):
    done = within("recover", node.home, "--keep", node.address, "--yes", *options)
    assert done.code == 0, done
    return done.stdout


@pytest.mark.slow
def test_the_entries_of_a_returning_majority_are_not_appended_to_the_recovered_log(stopped):
    survivor, *lost = stopped.nodes
    recover(survivor)
    stopped.start(1)
    sql([survivor], "INSERT INTO t VALUES ('new'); CREATE INDEX i ON t (a)")
    recovered_term = term(survivor)
    stopped.start(2)
    stopped.start(3)
    assert eventually(lambda: term(survivor) > recovered_term, 60)
    time.sleep(WATCH_SECONDS)
    for node in stopped.nodes:
        stopped.kill(node.number)
    # No term keeps a majority from replacing the log as a whole, but the two must never be mixed.
    assert stored(survivor) in (["base", "new", "ok"], ["base", "old", "ok"])
    assert "has different contents for entry" not in " ".join(
        within("inspect", survivor.home, lost[0].home).stdout.split()
    )


@pytest.mark.slow
def test_a_returning_minority_does_not_disturb_the_recovered_cluster(fresh_cluster):
    cluster = fresh_cluster(3, latency_ms=UNHURRIED_MS)
    survivor, second, lost = cluster.nodes
    sql(cluster.nodes, "CREATE TABLE t (a); INSERT INTO t VALUES ('base')")
    assert eventually(lambda: all(stored(node) == ["base", "ok"] for node in cluster.nodes))
    cluster.kill(1)
    sql([second, lost], "INSERT INTO t VALUES ('old')")
    for node in (second, lost, second, lost):  # each change of the leader begins a term
        assert within("-s", node.address, "transfer", "--yes", "--database", "shop", node.address).code == 0
    cluster.kill(2)
    cluster.pause(3)  # it returns as a leader
    recover(survivor, "--force")
    cluster.start(1)
    sql([survivor], "INSERT INTO t VALUES ('new')")
    recovered_term = term(survivor)
    cluster.resume(3)
    time.sleep(WATCH_SECONDS)
    assert term(survivor) == recovered_term
    sql([survivor], "INSERT INTO t VALUES ('later')")
    assert stored(survivor) == ["base", "new", "later", "ok"]


@pytest.mark.slow
def test_the_advised_move_protects_from_a_returning_majority(stopped):
    survivor, *lost = stopped.nodes
    step = re.search(r"^1\. .*", recover(survivor), re.MULTILINE)[0]
    undo, move = re.findall("`(.*?)`", step)
    host, port = survivor.address.split(":")
    moved = f"{host}:{int(port) + 5}"
    assert within(*shlex.split(undo)[1:], "--yes").code == 0
    assert "--move" not in recover(survivor, *shlex.split(move.replace("NEW_ADDRESS", moved)))
    stopped.start(1, moved)
    stopped.start(2)
    stopped.start(3)
    sql(lost, "INSERT INTO t VALUES ('old')")
    assert within("-s", moved, "shop", "INSERT INTO t VALUES ('new')").code == 0
    assert stored(survivor) == ["base", "new", "ok"]
    compared = within("inspect", *(node.home for node in stopped.nodes))
    assert compared.stdout == Facts(
        "diverged at an earlier recovery", "1 transaction in shop", "21 transactions in shop"
    )
