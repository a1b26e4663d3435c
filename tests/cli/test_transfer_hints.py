"""On dqlite 1.18.2, a transfer crashes a leader that has a write transaction, so no hint advises one.

On later releases, a transfer that is to end a transaction needs --unsafe, because it would wait for that transaction.
"""

import pytest

from dqshell.driver.quirks.restart_marker import RestartMark, set_mark
from dqshell.errors import Busy, OutcomeUnknown
from tests.driver.simulated import CTRL_C, N1, NEWEST, V1_18_1, V1_18_2
from tests.facts import Facts

pytestmark = pytest.mark.parametrize("kind", [V1_18_1, V1_18_2, NEWEST], ids=str)


def check(advice, kind, ends_a_transaction=True):
    assert ("--unsafe" in advice) == (kind is NEWEST and ends_a_transaction), advice
    assert ("transfer" in advice) == (kind is not V1_18_2), advice
    assert kind is not V1_18_2 or f"restart {N1}" in advice.lower()


def test_for_a_lock_that_we_have_lost(sim, kind):
    sim.kind = kind
    session = sim.session()
    sim.sqlite.execute("BEGIN IMMEDIATE")
    sim.network.lost_locks.note(N1, "db")
    with pytest.raises(Busy) as caught:
        session.run("INSERT INTO t VALUES (1)")
    check(caught.value.advice, kind)


def test_the_lock_of_another_client_is_left_to_health(sim, kind):
    sim.kind = kind
    session = sim.session()
    sim.sqlite.execute("BEGIN IMMEDIATE")
    with pytest.raises(Busy) as caught:
        session.run("INSERT INTO t VALUES (1)")
    advice = caught.value.advice
    assert (advice, "transfer" in advice, "restart" in advice) == (Facts("--busy-timeout", "health --write db"), 0, 0)


def test_for_a_commit_that_may_still_arrive(sim, kind):
    sim.kind = kind
    session = sim.session("BEGIN", "INSERT INTO t VALUES (1)")
    sim.fail("COMMIT", CTRL_C)
    with pytest.raises(OutcomeUnknown) as caught:
        session.run("COMMIT")
    check(caught.value.advice, kind)


def test_for_a_leader_that_must_be_restarted(sim, on_sim, kind):
    sim.kind = kind
    with sim.network.connect(N1) as connection:
        set_mark(connection, RestartMark.CUT_RESULT)
    check(on_sim("health").stdout, kind, ends_a_transaction=False)
