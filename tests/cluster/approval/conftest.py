"""What becomes of a command if the cluster is changed while its question waits."""

from contextlib import closing

import pytest

from tests.cluster.approval.worlds import RealWorld, SimulatedWorld
from tests.driver.simulated import sim
from tests.driver.verdicts.conftest import no_search_for_lost_packets

__all__ = ["no_search_for_lost_packets", "sim"]


@pytest.fixture(autouse=True)
def own_state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@pytest.fixture
def simulated(sim, monkeypatch):
    world = SimulatedWorld(sim)
    monkeypatch.setattr("dqshell.driver.routing.network.dial", world.dial)
    monkeypatch.setattr("socket.getaddrinfo", lambda *_, **__: [])  # the nodes have no other names
    return world


@pytest.fixture
def real(free_port, launcher):
    with closing(RealWorld(free_port, launcher)) as world:
        yield world
