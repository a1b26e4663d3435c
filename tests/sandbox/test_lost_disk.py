"""A node whose disk is lost, and one that moves: for drills."""

import os

import pytest

from dqshell.driver.node.connection import Connection
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.facts import Facts
from tests.sandbox.conftest import eventually, leader_of


def members(address: str) -> set[int]:
    with Connection.connect(address) as connection:
        return {server.id for server in connection.cluster()}


@pytest.mark.slow
def test_a_wiped_node_belongs_to_no_cluster_and_can_be_added_again(fresh_cluster: ClusterFactory) -> None:
    """Node 1 is the one that would make a cluster of its own, had it kept its id."""
    sandbox = fresh_cluster(latency_ms=UNHURRIED_MS)
    old = sandbox.nodes[0].id
    sandbox.wipe(1)
    assert [node.state for node in sandbox.status()] == ["killed", "running", "running"]
    assert os.listdir(sandbox.nodes[0].home) == []
    new = sandbox.nodes[0].id
    assert new != old
    assert [node.id for node in Sandbox.open(sandbox.directory).nodes] == [node.id for node in sandbox.nodes]

    leader = sandbox.addresses[leader_of(sandbox) - 1]
    sandbox.start(1)
    assert members(sandbox.addresses[0]) == set()
    with Connection.connect(leader) as connection:
        connection.remove(old)
        connection.add(new, sandbox.addresses[0])
        connection.assign(new, 0)
    assert eventually(lambda: members(sandbox.addresses[0]) == {node.id for node in sandbox.nodes})


def test_a_node_starts_on_another_port_and_can_be_wiped_when_it_has_ended(single: Sandbox) -> None:
    port = int(single.addresses[0].rpartition(":")[2]) + 1
    single.stop(1)
    single.start(1, f"127.0.0.1:{port}")
    assert single.addresses == [f"127.0.0.1:{port}"]
    assert Sandbox.open(single.directory).addresses == single.addresses
    assert members(single.addresses[0]) == {1}
    single.stop(1)
    single.wipe(1)
    assert os.listdir(single.nodes[0].home) == []


def test_a_node_whose_data_was_moved_aside_starts_anew_as_advised(single: Sandbox) -> None:
    home, here = single.nodes[0].home, ("--dir", single.directory)
    single.stop(1)
    os.rename(home, f"{home}.old")
    refused = within("sandbox", "start", "1", *here)
    assert (refused.code, refused.stderr) == (1, Facts(home, "sandbox wipe"))
    assert within("sandbox", "wipe", "1", *here).code == 0
    assert within("sandbox", "start", "1", *here).code == 0
    assert (members(single.addresses[0]), bool(os.listdir(f"{home}.old"))) == (set(), True)
