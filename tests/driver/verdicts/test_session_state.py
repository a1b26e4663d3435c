"""What a session does before a statement, and what it knows after one."""

from __future__ import annotations

from contextlib import nullcontext

import pytest

from dqshell import errors
from dqshell.driver import VOTER, ServerInfo
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.routing import named_servers
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.routing.stale_reads import Voters
from dqshell.driver.sessions.transaction import TransactionState
from dqshell.errors.classes import ReadCutOff
from dqshell.sqltext.statement import Statement
from dqshell.wire.rows import compiled
from tests.driver.simulated import BUG, BUSY, CRASH, IO_ERROR, LEADERSHIP_LOST, N1, N2, N4, NOT_LEADER, Fault
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure
from tests.driver.verdicts.test_many_rows import failed_load


def test_a_write_that_has_failed_still_holds_the_lock(sim):
    session = sim.session(INSERT, "BEGIN")
    failure(session, INSERT)
    assert not session.transaction.only_reads


def test_a_batch_that_is_refused_halfway_has_done_more_than_read(sim):
    session = sim.session("BEGIN")
    session.limits.busy = 0
    sim.fail("INSERT", None, BUSY)
    assert type(failed_load(Bulk(session, "t", width=1, careless=True), range(510))) is errors.Busy
    assert not session.transaction.only_reads


def test_an_error_in_a_transaction_on_a_missing_database_leaves_it_open_and_sends_no_sql(sim, tmp_path):
    with sim.session(create=None, databases=Databases(str(tmp_path / "known"))).elsewhere("missing") as session:
        session.run("BEGIN")
        assert type(failure(session, SELECT)) is errors.ProgrammingError
        assert (session.transaction.is_open, sim.count("BEGIN"), sim.count("OPEN")) == (True, 0, 0)


def test_a_session_does_not_seem_connected_while_it_connects_for_a_second_begin(sim):
    session = sim.session()
    sim.fail("BEGIN", IO_ERROR)
    failure(session, "BEGIN")
    seen = []
    sim.told.notice = lambda _message: seen.append(session.transaction.state)
    session.run("BEGIN")
    assert (seen, session.transaction.is_open) == ([TransactionState.DISCONNECTED], True)


@pytest.mark.parametrize(("fault", "is_refused"), [(CRASH, True), (BUG, True), (NOT_LEADER, False)])
def test_the_last_rowid_is_refused_only_if_an_insert_may_have_set_it_on_a_lost_connection(sim, fault, is_refused):
    session = sim.session()
    sim.fail(INSERT, fault.but(then=lambda: sim.clock.sleep(session.limits.wait)))
    failure(session, INSERT)
    if is_refused:
        assert type(failure(session, "SELECT last_insert_rowid()")) is errors.Refused
    else:
        assert session.run("SELECT last_insert_rowid()").fetchall() == [(0,)]


@pytest.mark.parametrize(("sql", "votes"), [(SELECT, 1), (INSERT, 0)])
def test_the_voters_are_asked_along_with_a_new_connection_only_for_a_read(sim, monkeypatch, sql, votes):
    session = sim.session()
    sim.cut_connections()
    asked = []
    monkeypatch.setattr(Voters, "ask", lambda voters, **_options: asked.append(voters))
    session.run(sql)
    assert len(asked) == votes


@pytest.mark.parametrize("second", [N2, N4])
def test_a_named_server_of_another_cluster_stops_a_read_and_a_write(sim, monkeypatch, second):
    def alone(_network, _seconds, node):
        return named_servers.Answer(node, node, [ServerInfo(9, node, VOTER)])

    monkeypatch.setattr(named_servers, "_ask", alone)
    with sim.session().elsewhere("db", [N1, second]) as session:
        for sql in SELECT, INSERT:
            with pytest.raises(errors.Refused) if second == N4 else nullcontext():
                session.run(sql)
    assert sim.rows == ([] if second == N4 else [1])


def test_a_query_that_was_sent_along_costs_no_request_even_after_a_pause(sim):
    session = sim.session(INSERT)
    following = Statement("SELECT a + 1 FROM t")
    session.run(SELECT, behind=[following])
    sim.requests.clear()
    sim.clock.sleep(60)
    assert (session.run(following).fetchall(), sim.requests) == ([(2,)], [])


def test_a_query_that_was_sent_along_takes_no_values_afterwards(sim):
    session = sim.session()
    following = Statement("SELECT a + 1 FROM t")
    session.run(SELECT, behind=[following])
    assert type(failure(session, following, [1])) is errors.ProgrammingError


@pytest.mark.skipif(compiled() is None, reason="the compiled module is not built")
def test_the_later_pages_of_a_long_result_can_be_turned_into_text(sim):
    one_a_line = ("list", (b"", b"\n"), b"", b"", 0, None)
    first, *later = sim.session().run(MANY_ROWS).pages_made_by(lambda: one_a_line)
    assert "".join(later).split() == [str(number) for number in range(len(first) + 1, 701)]


@pytest.mark.parametrize("fault", [CRASH, LEADERSHIP_LOST])
def test_the_error_of_a_later_page_names_its_query_and_its_node(sim, fault):
    session = sim.session()
    sim.fail(MANY_ROWS, fault.but(pages=1))
    error = failure(session, MANY_ROWS)
    assert (type(error), error.statement, error.node) == (ReadCutOff, MANY_ROWS, N1)


@pytest.mark.parametrize("fault", [BUG, Fault(SystemExit())])
def test_an_insert_that_an_exception_has_certainly_stopped_leaves_the_last_rowid(sim, fault):
    session = sim.session("BEGIN")
    sim.fail(INSERT, fault)
    with pytest.raises((errors.Error, SystemExit)):
        session.run(INSERT)
    session.run("ROLLBACK")
    assert session.run("SELECT last_insert_rowid()").fetchall() == [(0,)]
