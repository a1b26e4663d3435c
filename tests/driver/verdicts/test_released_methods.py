"""Methods that only programs of earlier releases call."""

from __future__ import annotations

from dqshell.driver import DatabaseConnection
from dqshell.sqltext.statement import Statement
from tests.driver.simulated import NEWEST
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS


def test_prepared_begins_the_transaction(sim):
    connection = DatabaseConnection(sim.session())
    with connection.prepared(Statement(INSERT)):
        connection.session.run(INSERT)
    assert sim.rows == []
    connection.commit()
    assert sim.rows == [1]


def test_discard_ends_the_query(sim, threads):
    sim.kind = NEWEST
    connection = DatabaseConnection(sim.session(), autocommit=True)
    _result, rows = connection.run(Statement(MANY_ROWS))
    assert connection.session.keeper.is_reading
    connection.discard(rows)
    assert not connection.session.keeper.is_reading
