"""Maintenance beside an application whose work would harm a leader that hands over."""

from __future__ import annotations

from contextlib import contextmanager

import pytest

from dqshell.driver import Connection
from dqshell.wire.messages import QuerySql
from tests.cli.test_maintenance import run, state
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of
from tests.facts import Facts

__all__ = ["state"]

pytestmark = [pytest.mark.slow, pytest.mark.servers(since="1.18.2")]
only_1_18_2 = pytest.mark.servers(before="1.18.3")

ENDLESS = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s) SELECT count(*) FROM s"


@contextmanager
def application(address):
    with Connection.connect(address) as connection:
        connection.open("app")
        connection.exec("CREATE TABLE IF NOT EXISTS t (a)")
        yield connection


@pytest.fixture
def three(fresh_cluster):
    """The cluster, its leader, and one follower."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster, [1, 2, 3])
    return cluster, cluster.addresses[leader - 1], cluster.addresses[leader % 3]


def restart(cluster, address):
    number = cluster.addresses.index(address) + 1
    cluster.kill(number)
    cluster.start(number)
    assert run(cluster, "undrain", "--yes", "--wait", "60", address).code == 0


@only_1_18_2
def test_a_check_waits_for_a_database_and_for_the_end_of_a_transaction(three):
    cluster, leader, follower = three
    drain = "-q", "drain", "--strict", "--yes", follower
    with application(leader) as connection:
        connection.exec("BEGIN; INSERT INTO t VALUES (1)")
        done = run(cluster, *drain)
        assert (done.code, done.stderr) == (7, Facts("not proven", "DQSHELL_DATABASE"))
        done = run(cluster, *drain, DQSHELL_DATABASE="app")
        assert (done.code, done.stderr) == (7, Facts("not proven", "when the transaction has ended"))
        connection.exec("COMMIT")
        done = run(cluster, *drain, DQSHELL_DATABASE="app")
        assert (done.stdout, done.stderr) == (Facts("can go down"), "")
    assert run(cluster, "health", "--write", "app").code == 0


@only_1_18_2
def test_a_node_that_keeps_a_transaction_is_marked_until_its_restart(three):
    cluster, leader, follower = three
    with application(leader) as connection:
        connection.exec("BEGIN; INSERT INTO t VALUES (1)")
        done = run(cluster, "-q", "transfer", "--yes", follower, DQSHELL_DATABASE="app")
        assert (done.code, done.stderr) == (0, Facts("may crash", f"restart {leader}"))
        assert (run(cluster, "health").code, run(cluster, "transfer", "--yes", leader).code) == (6, 7)
        restart(cluster, leader)
    assert run(cluster, "health", "--write", "app").code == 0


@only_1_18_2
def test_a_lock_is_ended_by_a_restart_as_advised(three):
    cluster, leader, _ = three
    with application(leader) as connection:
        connection.exec("BEGIN; INSERT INTO t VALUES (1)")
        assert run(cluster, "health", "--write", "app").stdout == Facts(f"restart {leader}", "Do not transfer")
        restart(cluster, leader)
        assert run(cluster, "health", "--write", "app").code == 0


@pytest.mark.timing
@pytest.mark.servers(since="1.18.3")
def test_a_leader_with_an_endless_write_is_spared_by_a_check_and_reported_after_a_transfer(three):
    cluster, leader, follower = three
    with application(leader) as connection:
        connection.exec("BEGIN IMMEDIATE")
        connection.foresee((QuerySql(0, ENDLESS), 0))
        try:
            done = run(cluster, "drain", "--yes", follower, DQSHELL_DATABASE="app")
            assert (done.code, done.stderr) == (0, Facts("not proven", "a long write"))
            assert run(cluster, "undrain", "--yes", follower).code == 0
            assert run(cluster, "leader").stdout == Facts(leader)
            done = run(cluster, "-q", "transfer", "--yes", "--wait", "2", "--timeout", "2", follower)
            assert done.stderr == Facts(f"{leader} has not answered", "kill -9")
        finally:
            restart(cluster, leader)
