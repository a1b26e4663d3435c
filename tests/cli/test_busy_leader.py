"""The manual's advice for maintenance while another client's statement keeps a real leader busy."""

from __future__ import annotations

import pytest

from tests.aftermath import check
from tests.aftermath.client import QUERY_SQL, Client
from tests.cli.program import dqshell
from tests.cluster.reboots import Machines, term_of
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of, transfer
from tests.facts import Facts

pytestmark = [pytest.mark.slow, pytest.mark.timing, pytest.mark.servers(since="1.18.3")]

ENDLESS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c"


def write(cluster):
    check.on_leader(cluster, "app", lambda client: client.execute("INSERT INTO t VALUES (1)"), "write")


def restart(cluster, address):
    """A node with a runaway statement does not stop in an orderly way."""
    number = cluster.addresses.index(address) + 1
    cluster.kill(number)
    cluster.start(number)


def assert_each_voter_has(cluster, rows):
    for node in cluster.nodes:
        if (leader := leader_of(cluster)) != node.number:
            transfer(cluster, leader, node.number)
        found = check.on_leader(cluster, "app", lambda client: client.query("SELECT count(*) FROM t"), "read")
        assert found == [(rows,)]


@pytest.fixture
def busy(fresh_cluster):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    check.on_leader(cluster, "app", lambda client: client.execute("CREATE TABLE t (n)"), "write")
    with Client(cluster, check.leader(cluster).address, "app") as client:
        client.send(QUERY_SQL, 0, ENDLESS)
        write(cluster)
        yield cluster


def test_a_follower_goes_down_without_the_quorum_check(busy):
    leader, term = check.leader(busy), term_of(busy)
    follower = next(node for node in busy.nodes if node is not leader)
    servers = "-s", ",".join(busy.addresses)
    done = dqshell(*servers, "drain", "--yes", "--no-proof", follower.address, DQSHELL_DATABASE="app")
    assert done.code == 0, done
    busy.stop(follower.number)
    write(busy)
    assert term_of(busy) == term

    busy.start(follower.number)
    assert dqshell(*servers, "undrain", "--yes", follower.address).code == 0
    restart(busy, leader.address)
    assert_each_voter_has(busy, 2)


def test_a_rolling_restart_stops_only_at_the_leader_and_goes_on_after_the_advised_restart(busy, tmp_path):
    leader = check.leader(busy).address
    machines = Machines(tmp_path, lambda address, _: restart(busy, address))
    words = "-s", ",".join(busy.addresses), "--no-proof", "--database", "app"
    done = machines.rolling_restart(*words, "--wait", "8")
    assert (done.code, done.stderr) == (1, Facts(f"{leader} has not answered", "kill -9", "again")), done
    assert set(machines.asked) == set(busy.addresses) - {leader}
    write(busy)

    restart(busy, leader)
    done = machines.rolling_restart(*words)
    assert (done.code, sorted(machines.asked)) == (0, sorted(busy.addresses)), done
    assert_each_voter_has(busy, 2)
