"""The quick run of all_or_nothing.py. `./dev campaign transactions` is the long one."""

import os

import pytest
from hypothesis import seed, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.driver.simulated import NEWEST, OLDEST, sim

from .all_or_nothing import BEGINS, FOREIGN_KEYS, SELECT, AllOrNothing
from .worlds import SimulatedWorld

__all__ = ["sim"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*foreign_keys:RuntimeWarning")
@pytest.mark.parametrize("kind", [OLDEST, NEWEST], ids=["oldest", "newest"])
@pytest.mark.parametrize("number", range(int(os.environ.get("DQSHELL_TEST_SEEDS", "1"))))
def test_each_transaction_is_all_or_nothing_as_reported(sim, kind, number):
    machine = seed(number)(lambda: AllOrNothing(SimulatedWorld(kind, sim.clock)))
    run_state_machine_as_test(machine, settings=settings(max_examples=60, stateful_step_count=25))


@pytest.fixture(params=["deferred", "immediate"])
def user(sim, request):
    machine = AllOrNothing(SimulatedWorld(NEWEST, sim.clock))
    machine.connect(request.param, has_idle_limit=False)
    yield machine
    machine.teardown()


@pytest.mark.parametrize("begin", BEGINS)
@pytest.mark.parametrize(("end", "rows"), [("COMMIT", {1}), ("ROLLBACK", set())])
def test_begin_may_follow_mere_queries_after_a_change_of_foreign_keys(user, begin, end, rows):
    for sql in SELECT, FOREIGN_KEYS, begin, "INSERT INTO t VALUES (1)", end:
        user._execute(sql, None)
        assert not user.has_failed
        user.the_cluster_has_what_was_reported()
    assert user.world.rows() == rows


@pytest.mark.parametrize(
    "statements",
    [
        [SELECT],
        [FOREIGN_KEYS, SELECT],
        ["BEGIN", SELECT, FOREIGN_KEYS],
        [SELECT, "INSERT INTO t VALUES (1)", FOREIGN_KEYS],
        [SELECT, FOREIGN_KEYS, "INSERT INTO t VALUES (1)"],
        [SELECT, FOREIGN_KEYS, "SAVEPOINT a"],
        [SELECT, FOREIGN_KEYS, "BEGIN"],
    ],
    ids="; ".join,
)
@pytest.mark.filterwarnings("ignore:.*foreign_keys:RuntimeWarning")
def test_the_referee_notices_if_any_other_transaction_ends_silently(user, statements):
    for sql in statements:
        user._execute(sql, None)
    user.session.run("ROLLBACK")  # without the referee's knowledge
    with pytest.raises(AssertionError, match="never told"):
        user.begin_or_end("BEGIN", None)
