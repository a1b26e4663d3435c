"""To watch a cluster costs it next to nothing, and nothing that happens to it ends that."""

from __future__ import annotations

from collections import Counter
from math import inf
from time import monotonic
from typing import TYPE_CHECKING

from dqshell.cluster.status.poller import probe_quickly
from dqshell.cluster.status.target import Target, reusing_connections
from dqshell.driver import Connection, Network
from dqshell.driver.transport.dial import dial
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of, transfer, wait_until
from tests.limits import AT_ONCE

if TYPE_CHECKING:
    from dqshell.driver.transport.stream import Stream
    from dqshell.sandbox.local import Sandbox
    from tests.conftest import ClusterFactory


class Dialled:
    """Counts how often each node was dialled."""

    def __init__(self) -> None:
        self.times: Counter[str] = Counter()

    def __call__(self, address: str, deadline: float) -> Stream:
        self.times[address] += 1
        return dial(address, deadline)


def watching(target: Target):
    return reusing_connections(target, lifetime=inf)


def test_one_connection_to_each_node_is_all(cluster: Sandbox) -> None:
    dialled = Dialled()
    with watching(Target(cluster.addresses[:1], Network(5.0, dialled))) as target:
        views = [probe_quickly(target, 2.0) for _ in range(20)]
    assert dialled.times == dict.fromkeys(cluster.addresses, 1)
    assert {tuple(node.address for node in view.nodes) for view in views} == {tuple(cluster.addresses)}
    assert all(node.is_online for view in views for node in view.nodes)


def test_a_node_that_was_gone_is_dialled_again_and_no_other(fresh_cluster: ClusterFactory) -> None:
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


def test_a_node_that_joins_is_watched_and_one_that_leaves_is_not(fresh_cluster: ClusterFactory) -> None:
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
