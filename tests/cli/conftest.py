"""The clusters that the program runs on: the shared one, or a simulated one."""

from collections.abc import Callable

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, within
from tests.driver.simulated import N1, SimulatedCluster, sim

__all__ = ["sim"]

type Program = Callable[..., Finished]


@pytest.fixture
def servers(cluster: Sandbox) -> str:
    """The addresses of the shared cluster, as a value for -s."""
    return ",".join(cluster.addresses)


@pytest.fixture
def on_sim(sim: SimulatedCluster, monkeypatch: pytest.MonkeyPatch) -> Program:
    """Runs dqshell in this process. All its connections go to `sim`."""
    assert sim.sqlite
    monkeypatch.setattr("dqshell.driver.routing.network.dial", sim.network.dial)
    return lambda *words, **options: within("-s", N1, *words, **options)
