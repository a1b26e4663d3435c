"""For a postponed PRAGMA, the library ends a transaction. The outcome of that is not the one of the user's write."""

from __future__ import annotations

import pytest

from dqshell.driver import DatabaseConnection
from dqshell.errors import Error, Outcome
from tests.driver.simulated import CRASH, CTRL_C, LEADERSHIP_LOST


def after_the_pragma(sim, begin: str, **settings: bool) -> DatabaseConnection:
    connection = DatabaseConnection(sim.session("PRAGMA foreign_keys=ON", **settings), begin=begin)
    connection.execute("SELECT * FROM t")
    connection.execute("PRAGMA foreign_keys=OFF")
    return connection


@pytest.mark.parametrize("fault", [LEADERSHIP_LOST, CRASH, CTRL_C], ids=["leadership lost", "crash", "Ctrl-C"])
@pytest.mark.parametrize("runs", [False, True])
@pytest.mark.parametrize("exactly_once", [False, True])
@pytest.mark.parametrize("begin", ["deferred", "immediate"])
def test_a_write_that_was_never_sent_is_not_applied(sim, begin, exactly_once, runs, fault):
    connection = after_the_pragma(sim, begin, exactly_once=exactly_once)
    for end in "COMMIT", "ROLLBACK":
        sim.fail(end, fault.but(runs=runs))
    with pytest.raises(Error) as caught:
        connection.execute("INSERT INTO t VALUES (1)")
    assert (caught.value.outcome, sim.count("INSERT INTO t")) == (Outcome.NOT_APPLIED, 0)


def test_a_write_through_the_session_is_not_rolled_back(sim):
    connection = after_the_pragma(sim, "deferred")
    connection.session.run("INSERT INTO t VALUES (1)")
    connection.execute("INSERT INTO t VALUES (2)")
    connection.commit()
    assert sim.rows == [1, 2]
