"""What a client costs the nodes while it waits for a leader, and how soon it finds the new one."""

import pytest

from dqshell.driver import SPARE, Connection, Network, ServerInfo
from dqshell.driver.routing.leader import Search
from dqshell.errors import NoLeader
from tests.driver.simulated import N1, N2, N3, N4


@pytest.fixture
def dials(sim):
    """The connections to each node of a cluster with a spare, whose nodes still name their dead leader."""
    sim.members.append(ServerInfo(4, N4, SPARE))
    sim.down.add(N1)
    dialled, dial = [], sim.network.dial
    sim.network = Network(5.0, lambda address, deadline: dialled.append(address) or dial(address, deadline))
    return dialled


def test_a_search_keeps_its_connections_and_asks_only_live_voters_often(sim, dials, monkeypatch):
    asked, leader = [], Connection.leader
    monkeypatch.setattr(Connection, "leader", lambda one: asked.append(one.address) or leader(one))
    with pytest.raises(NoLeader):
        Search([N2], sim.network).run(15)
    sim.clock.finish_threads()
    assert [dials.count(node) for node in (N2, N3, N4)] == [1, 1, 1]
    assert dials.count(N1) <= 32
    assert asked.count(N4) <= 32
    assert not any(stream.is_quiet() for stream in sim.streams)  # all are closed


@pytest.mark.parametrize("winner", [N3, N4], ids=["a voter", "a spare that was promoted"])
def test_the_winner_of_a_long_election_is_found_at_once(sim, dials, winner):
    def elect(seconds, _verdicts):
        if seconds >= 10:
            sim.leader = winner

    with Search([N2], sim.network, progress=elect).run(15) as leader:
        assert leader.address == winner
    assert sim.clock.elapsed < 10.15


def test_a_kept_connection_that_has_ended_is_replaced(sim, dials):
    def restart(seconds, _verdicts):
        if seconds >= 1 and sim.leader == N1:
            sim.clock.finish_threads()
            sim.cut_connections()
            sim.leader = N2

    with Search([N2], sim.network, progress=restart).run(15) as leader:
        assert (leader.address, dials.count(N2)) == (N2, 2)
