"""A command needs few connections, and an old one tells the same as a new one would. Proxies are the referees."""

from collections import Counter
from math import inf
from time import monotonic, sleep

import pytest

from dqshell.cluster.leadership.handover import hand_over
from dqshell.cluster.leadership.transfer import plan
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.planning.policy import Policy
from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.cluster.status.poller import probe_quickly
from dqshell.cluster.status.target import Target, reusing_connections
from dqshell.cluster.status.waiting import wait_for_confirmed_leader
from dqshell.driver import Connection, Listener, Network
from dqshell.driver.quirks.releases import identify
from dqshell.driver.routing import kept_connections
from dqshell.driver.routing.kept_connections import borrow
from dqshell.driver.transport.dial import dial
from dqshell.errors import NodeUnreachable, OutcomeUnknown
from dqshell.system.deadline import Deadline
from dqshell.wire.messages import Describe
from tests.aftermath.client import Client
from tests.cli.program import within
from tests.cluster.known import allowing_handovers
from tests.cluster.test_change import pause_and_wait
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of, transfer, wait_until
from tests.driver.proxy import Cut, Wire, through
from tests.driver.simulated import Told
from tests.facts import Facts
from tests.limits import AT_ONCE


@pytest.fixture
def proxies(cluster):
    with through(cluster.addresses) as proxies:
        yield proxies


@pytest.fixture
def wires(proxies, monkeypatch):
    """All connections that the proxies have accepted."""
    accepted, start = [], Wire.start
    monkeypatch.setattr(Wire, "start", lambda wire: accepted.append(wire) or start(wire))
    return accepted


@pytest.fixture
def target(cluster, wires):
    with reusing_connections(Target(cluster.addresses, Network()), lifetime=inf) as target:
        yield target


@pytest.fixture
def leader(cluster):
    return cluster.addresses[leader_of(cluster) - 1]


def weight_of(address, network, timeout=None):
    with borrow(network, address, Connection.describe, timeout) as (_, metadata):
        return metadata.weight


def die_unnoticed(wires, way="rst"):
    """As after a reboot, whose kernel resets a connection only when something arrives on it."""
    for wire in wires:
        wire.arm(Cut("client", 0, way))


@pytest.mark.slow
def test_a_drain_of_the_leader_takes_few_connections_and_closes_them(
    cluster, leader, database, wires, monkeypatch, tmp_path
):
    # A busy machine must not add any.
    monkeypatch.setattr(kept_connections, "Deadline", lambda _: Deadline(inf))
    monkeypatch.setattr(kept_connections, "_RETURN_WAIT_SECONDS", AT_ONCE)
    with Client(cluster, leader, database) as client:
        client.execute("CREATE TABLE t (n)")
    words, state = ("-s", leader, "--yes", leader), str(tmp_path)
    done = within("drain", *words, XDG_STATE_HOME=state, DQSHELL_DATABASE=database)
    of_the_drain = len(wires)
    assert within("undrain", *words, XDG_STATE_HOME=state).code == 0
    assert done.stdout == Facts("can go down"), done
    assert of_the_drain <= 13
    assert len(wires) - of_the_drain == 3
    assert all(wire.is_closed.wait(AT_ONCE) for wire in wires)


@pytest.mark.slow
def test_a_drain_does_not_count_on_a_voter_that_takes_no_new_connections(
    cluster, leader, proxies, free_port, monkeypatch, tmp_path
):
    drained, other = (address for address in cluster.addresses if address != leader)
    # In place of the plan, which has no steps.
    monkeypatch.setattr(ClusterAdmin, "perform", lambda *_: setattr(proxies[other], "node", f"127.0.0.1:{free_port}"))
    done = within("-s", leader, "drain", "--no-proof", drained, XDG_STATE_HOME=str(tmp_path))
    assert (done.code, done.stderr, weight_of(drained, cluster.network)) == (7, Facts("must not go down"), 0), done


def test_an_old_connection_does_not_hide_that_new_ones_fail(leader, proxies, free_port):
    with reusing_connections(Target([leader], Network()), lifetime=0.05) as target:
        weight_of(leader, target.network)
        proxies[leader].node = f"127.0.0.1:{free_port}"
        sleep(0.06)
        with pytest.raises(NodeUnreachable):
            weight_of(leader, target.network)


@pytest.mark.parametrize("way", ["rst", "fin", "silence"])
def test_a_dead_connection_does_not_make_its_node_look_down(target, wires, way):
    probe_nodes(target.addresses, target.network)
    die_unnoticed(wires, way)
    assert [node.error for node in probe_nodes(target.addresses, target.network, 1.5).nodes] == [None] * 3
    assert len(wires) == 6


def test_a_dead_connection_leaves_no_change_in_doubt(cluster, target, wires):
    told = Told()
    admin = ClusterAdmin(target, told, Policy())
    _, (node, *_) = admin.members()
    for weight in 7, 0:
        die_unnoticed(wires)
        admin.set_weight(node, weight)
        assert weight_of(node.address, cluster.network) == weight
    assert told.notices == []
    planned = plan(wait_for_confirmed_leader(target, Listener()), None)
    die_unnoticed(wires)
    assert hand_over(planned, target, Listener(), allowing_handovers()) is not None  # so the request was answered


def test_a_change_whose_answer_is_lost_is_not_sent_again(target, leader, wires):
    weight_of(leader, target.network)

    def change():
        with borrow(target.network, leader, Connection.leader) as (connection, _):
            wires[0].arm(Cut("server", 0, "rst"))
            connection.weight(0)

    with pytest.raises(OutcomeUnknown):
        change()
    assert len(wires) == 1


def test_a_frozen_or_dead_node_is_down_and_a_restarted_one_is_up(fresh_cluster):
    cluster = fresh_cluster(1)
    [address] = cluster.addresses
    with reusing_connections(Target([address], Network()), lifetime=inf) as target:
        weight_of(address, target.network)
        pause_and_wait(cluster, [1])
        with pytest.raises(NodeUnreachable):
            weight_of(address, target.network, 0.1)
        cluster.resume(1)  # now it sends the answers that nobody waits for
        with borrow(target.network, address, Connection.leader) as (connection, _):
            connection.weight(7)
        assert weight_of(address, target.network) == 7
        cluster.kill(1)
        cluster.start(1)
        assert weight_of(address, target.network) == 0
        cluster.kill(1)
        with pytest.raises(NodeUnreachable):
            weight_of(address, target.network)


def test_a_connection_that_has_opened_a_database_is_closed(target, leader, database, wires):
    with borrow(target.network, leader, Connection.leader) as (connection, _):
        connection.open(database)
    assert wires[0].is_closed.wait(AT_ONCE)


def test_a_connection_with_an_unread_answer_is_not_lent_again(target, leader, wires):
    with borrow(target.network, leader, Connection.leader) as (connection, _):
        connection.foresee((Describe(), 0))
    weight_of(leader, target.network)
    assert (len(wires), wires[0].is_closed.wait(AT_ONCE)) == (2, True)


def test_a_connection_in_use_is_not_lent_again(target, leader, wires):
    with borrow(target.network, leader, Connection.leader):
        weight_of(leader, target.network)
    assert len(wires) == 2


def test_the_release_is_asked_for_once_on_a_connection(target, leader, wires):
    with target.network.connect(leader) as connection:
        release = identify(connection)
        wires[0].arm()
        assert identify(connection) is release
        assert wires[0].passed["client"] == 0


# To watch a cluster costs it next to nothing, and nothing that happens to it ends that.


class Dialled:
    """Counts how often each node was dialled."""

    def __init__(self) -> None:
        self.times: Counter[str] = Counter()

    def __call__(self, address: str, deadline: float):
        self.times[address] += 1
        return dial(address, deadline)


def watching(target: Target):
    return reusing_connections(target, lifetime=inf)


def test_one_connection_to_each_node_is_all(cluster):
    dialled = Dialled()
    with watching(Target(cluster.addresses[:1], Network(5.0, dialled))) as target:
        views = [probe_quickly(target, 2.0) for _ in range(20)]
    assert dialled.times == dict.fromkeys(cluster.addresses, 1)
    assert {tuple(node.address for node in view.nodes) for view in views} == {tuple(cluster.addresses)}
    assert all(node.is_online for view in views for node in view.nodes)


def test_a_node_that_was_gone_is_dialled_again_and_no_other(fresh_cluster):
    cluster = fresh_cluster(latency_ms=100)
    dialled = Dialled()
    victim = leader_of(cluster) % 3 + 1
    address = cluster.addresses[victim - 1]
    with watching(Target(cluster.addresses, Network(100.0, dialled))) as target:
        probe_quickly(target, 2.0)
        cluster.kill(victim)
        view = probe_quickly(target, 2.0)
        assert [node.address for node in view.nodes if not node.is_online] == [address]
        cluster.start(victim)
        assert all(node.is_online for node in probe_quickly(target, 2.0).nodes)
        cluster.pause(victim)
        begun = monotonic()
        view = probe_quickly(target, 2.0)
        assert 1.9 < monotonic() - begun < AT_ONCE
        assert [node.address for node in view.nodes if not node.is_online] == [address]
        cluster.resume(victim)
        assert all(node.is_online for node in probe_quickly(target, 2.0).nodes)
        transfer(cluster, leader_of(cluster), victim)
        leader = probe_quickly(target, 2.0).leader
        assert leader is not None
        assert leader.address == address
    assert [dialled.times[other] for other in cluster.addresses if other != address] == [1, 1]


def test_a_node_that_joins_is_watched_and_one_that_leaves_is_not(fresh_cluster):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    other = cluster.nodes[leader % 3]
    with watching(Target([cluster.addresses[leader - 1]], Network())) as target:

        def watches_it() -> bool:
            return other.address in [node.address for node in probe_quickly(target, 2.0).nodes]

        assert watches_it()
        with Connection.connect(cluster.addresses[leader - 1]) as connection:
            connection.remove(other.id)
            # The other followers hear of it a little later.
            wait_until(lambda: not watches_it(), "it is watched all the same")
            connection.add(other.id, other.address)
            wait_until(watches_it, "it is not watched")
