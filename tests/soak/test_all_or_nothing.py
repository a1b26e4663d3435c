"""The quick run of all_or_nothing.py. DQSHELL_TEST_SEEDS=30 makes it a long one."""

from __future__ import annotations

import os

import pytest
from hypothesis import seed, settings
from hypothesis.stateful import run_state_machine_as_test

from dqshell.driver.sessions import background, idle_timeout
from tests.driver.simulated import NEWEST, OLDEST, sim

from .all_or_nothing import AllOrNothing
from .worlds import SimulatedWorld

__all__ = ["sim"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*foreign_keys:RuntimeWarning")
@pytest.mark.parametrize("kind", [OLDEST, NEWEST], ids=["oldest", "newest"])
@pytest.mark.parametrize("number", range(int(os.environ.get("DQSHELL_TEST_SEEDS", "1"))))
def test_each_transaction_is_all_or_nothing_as_reported(sim, monkeypatch, kind, number):
    monkeypatch.setattr(idle_timeout, "monotonic", sim.clock.monotonic)
    monkeypatch.setattr(background._watcher, "add", lambda *_, **__: None)
    machine = seed(number)(lambda: AllOrNothing(SimulatedWorld(kind, sim.clock)))
    run_state_machine_as_test(machine, settings=settings(max_examples=60, stateful_step_count=25))
