"""The program on a simulated cluster."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.cli.program import Finished, within
from tests.driver.simulated import N1, SimulatedCluster, sim

__all__ = ["sim"]

Program = Callable[..., Finished]


@pytest.fixture
def on_sim(sim: SimulatedCluster, monkeypatch: pytest.MonkeyPatch) -> Program:
    """Runs dqshell in this process. All its connections go to `sim`."""
    assert sim.sqlite
    monkeypatch.setattr("dqshell.driver.routing.network.dial", sim.network.dial)
    return lambda *words, **options: within("-s", N1, *words, **options)
