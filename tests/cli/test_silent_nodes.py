"""A node that is busy or frozen is called so. Nobody is told to start it, or to recover without it."""

import re
import socket
from contextlib import closing

import pytest

from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.wire.messages import QuerySql
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.driver.nodes import leader_of, named_leader, wait_until
from tests.driver.proxy import Proxy
from tests.facts import Facts

ENDLESS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c"


def said(cluster: Sandbox, *words: str) -> str:
    done = within("-s", ",".join(cluster.addresses), "--timeout", "0.4", "--wait", "0.6", *words)
    return done.stdout + done.stderr


def assert_called_busy(text: str, *facts: str) -> None:
    assert text == Facts("busy", "frozen", "restart", "kill -9", *facts), text
    assert not re.search(r"\b(start|recover)\b", text, re.IGNORECASE), text


def restart_and_write(cluster: Sandbox, *numbers: int) -> None:
    for number in numbers:
        cluster.kill(number)
        cluster.start(number)
    done = within("-s", ",".join(cluster.addresses), "d", "CREATE TABLE afterwards (n)")
    assert done.code == 0, done


@pytest.mark.timing
@pytest.mark.slow
def test_frozen_voters_come_back_by_the_advised_restart(fresh_cluster) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    leader = leader_of(cluster)
    first, second = {1, 2, 3} - {leader}
    frozen = cluster.addresses[first - 1]
    cluster.pause(first)
    assert_called_busy(said(cluster, "health"), frozen)
    cluster.pause(second)
    wait_until(lambda: named_leader(cluster.addresses[leader - 1]) == "", "the leader does not step down")
    for line in "health", "nodes", "doctor", "report", "d .tables", "d .tables --timeout 5":
        assert_called_busy(said(cluster, *line.split()), frozen)
    with closing(Proxy(frozen)) as tunnel:
        assert_called_busy(said(cluster, "nodes", "--via", f"{frozen}={tunnel.address}"), "tunnel", tunnel.address)

    cluster.kill(second)
    text = said(cluster, "nodes", "--timeout", "2")
    assert (text, "recover" in text) == (Facts(f"Start {cluster.addresses[second - 1]}.", f"{frozen} accepts"), False)
    restart_and_write(cluster, first)


@pytest.mark.timing
@pytest.mark.servers(before="1.18.3")
def test_a_node_with_a_runaway_query_comes_back_by_the_advised_restart(fresh_cluster) -> None:
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "d", create=True) as session:
        session.run("CREATE TABLE t (n)")
    with cluster.network.connect(cluster.addresses[0]) as connection:
        connection.open("d")
        connection.foresee((QuerySql(0, ENDLESS), 0))
        wait_until(lambda: not probe_nodes(cluster.addresses, timeout=0.2).nodes[0].is_online, "the node still answers")
        for line in "health", "nodes", "d .tables":
            assert_called_busy(said(cluster, *line.split()))
        restart_and_write(cluster, 1)


@pytest.mark.timing
def test_a_frozen_node_is_recognised_through_tls(launcher) -> None:
    with running_sandbox(1, UNHURRIED_MS, launcher, tls=True) as cluster:
        cluster.pause(1)
        view = probe_nodes(cluster.addresses, cluster.network, 0.3)
        assert_called_busy(view.absent(view.nodes).how_to_get_back([]))


def test_a_node_whose_queue_of_connections_is_full_is_not_simply_called_down() -> None:
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server, socket.create_connection(server.getsockname()):
        view = probe_nodes(["{}:{}".format(*server.getsockname())], timeout=0.2)
        assert view.absent(view.nodes).how_to_get_back([]) == Facts("busy or frozen", "restart")
