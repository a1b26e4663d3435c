"""A query that was given up still runs, and from dqlite 1.18.3 on, a transfer would silence its node."""

from __future__ import annotations

import pytest

from dqshell.driver import Limits
from tests.driver.simulated import NEWEST, V1_18_2, held_up
from tests.driver.verdicts.test_failures import MANY_ROWS, failure
from tests.driver.verdicts.test_unwanted_results import COUNT, CTRL_C, quick_search

__all__ = ["quick_search"]


@pytest.mark.parametrize("kind", [NEWEST, V1_18_2])
@pytest.mark.parametrize("sql", [COUNT, MANY_ROWS])
@pytest.mark.parametrize("at_prompt", [False, True])
@pytest.mark.parametrize("keys", [[], [CTRL_C]])
def test_a_time_limit_and_ctrl_c_say_not_to_move_the_leadership(sim, threads, kind, sql, at_prompt, keys):
    sim.kind, sim.told.works_on = kind, at_prompt
    sim.fail(sql, held_up(*keys, 20, pages=0))
    failure(sim.session(limits=Limits(wait=3, idle=0, statement=1)), sql)
    threads.run_for(1)
    said = " ".join([*sim.told.notices, *sim.told.warnings])
    assert ("Do not move the leadership yet" in said) == (kind is NEWEST), said
