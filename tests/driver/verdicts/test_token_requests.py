"""What exactly_once sends and tells besides the commit token, and how long it waits for it."""

from __future__ import annotations

import pytest

from dqshell import errors
from dqshell.driver import Limits
from dqshell.driver.routing import named_servers
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.sessions.counters import Counters
from dqshell.driver.sessions.exactly_once.in_doubt import settle_later
from dqshell.driver.sessions.exactly_once.journal import Doubt
from dqshell.driver.sessions.exactly_once.token import TABLE, CommitToken
from dqshell.errors import Outcome
from dqshell.errors.classes import LeadershipLost
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
    BUG,
    BUSY,
    CRASH,
    CTRL_C,
    LEADERSHIP_LOST,
    N1,
    N2,
    N4,
    N5,
    NEWEST,
    STUCK,
    SYNTAX,
    Fault,
)
from tests.driver.verdicts.test_failures import INSERT, OTHER_INSERT, SELECT, failure
from tests.driver.verdicts.test_interruptions import raising
from tests.driver.verdicts.test_requests import HAS_ROWS
from tests.driver.verdicts.test_tokens import APPLIED_UNANSWERED, CLAIM, doubt, journal, members, once, stored
from tests.facts import Facts

__all__ = ["doubt", "journal", "once"]


@pytest.mark.parametrize(
    ("script", "sql"), [(["BEGIN", INSERT], OTHER_INSERT), (["ATTACH ':memory:' AS other"], "DETACH other")]
)
def test_what_commits_nothing_is_sent_without_a_token(sim, once, script, sql):
    sim.kind = NEWEST
    once(*script).run(sql)
    assert (sim.count(sql), sim.count(TABLE)) == (1, 0)


def test_nothing_is_added_to_a_statement_that_ends_inside_a_comment(sim, once):
    once().run("CREATE INDEX i ON t (a) /* open")
    assert (N1, "CREATE INDEX i ON t (a) /* open") in sim.requests


def test_a_counter_that_the_token_would_falsify_is_refused(sim):
    assert type(failure(sim.session(exactly_once=True), "INSERT INTO t VALUES (total_changes())")) is errors.Refused


def test_an_error_in_the_sql_is_that_of_the_statement_without_our_additions(sim, once):
    session = once()
    sim.fail("(?", Fault(Failure(1, 'near ";": syntax error')), Fault(Failure(1, "incomplete input")))
    assert failure(session, "INSERT INTO t VALUES (?", [1]).reason == "incomplete input"


def test_an_error_in_the_sql_is_not_tried_on_a_new_connection_if_its_rollback_fails(sim, once):
    session = once()
    sim.fail("ROLLBACK", None, BUSY)
    assert (type(failure(session, "DELETE FROM u")), sim.count("OPEN")) == (errors.ProgrammingError, 0)


def test_a_conflict_that_has_rolled_back_costs_neither_the_connection_nor_a_question(sim, once):
    session = once(INSERT)
    failure(session, "INSERT OR ROLLBACK INTO t VALUES (1)")
    assert (session.node, sim.requests[-1]) == (N1, (N1, "ROLLBACK"))


def test_a_connection_that_may_still_apply_a_write_gets_no_further_request(sim, once):
    session = once()
    sim.fail(INSERT, HAS_ROWS)
    session.run(INSERT)
    assert (sim.rows, sim.count("ROLLBACK"), sim.count(CLAIM)) == ([1], 0, 1)


def test_a_bug_while_the_session_gets_its_row_is_reported_as_not_applied(sim):
    session = sim.session(exactly_once=True)
    sim.fail("CREATE TABLE IF", BUG)
    assert failure(session, INSERT).outcome is Outcome.NOT_APPLIED


def test_a_bug_after_begin_leaves_nothing_unknown(once, monkeypatch):
    session = once()
    monkeypatch.setattr(Counters, "succeeded", raising(ZeroDivisionError()))
    assert failure(session, "BEGIN").outcome is Outcome.NOT_APPLIED


# A transaction that creates its database, which therefore has no row for the session at its BEGIN.


@pytest.fixture
def creating(sim, tmp_path, journal):
    known = Databases(str(tmp_path / "known"))
    with sim.session(create=None, databases=known, journal=lambda: journal).elsewhere("missing") as session:
        session.connect()
        session.exactly_once = True
        session.run("BEGIN")
        session.run("CREATE TABLE u (a)")
        yield session


@pytest.mark.parametrize("fault", [None, APPLIED_UNANSWERED])
def test_a_transaction_can_create_its_database(sim, creating, fault):
    sim.fail("COMMIT", fault)
    creating.run("COMMIT")
    assert (creating.run("SELECT * FROM u").fetchall(), sim.count(CLAIM)) == ([], fault is not None)


def test_a_transaction_that_is_lost_together_with_the_sessions_row_stays_unknown(sim, creating):
    sim.fail("COMMIT", LEADERSHIP_LOST)
    assert failure(creating, "COMMIT").outcome is Outcome.UNKNOWN


def test_no_earlier_doubt_is_claimed_inside_a_transaction(sim, creating, journal):
    journal.add(Doubt(CommitToken("ff", 1), INSERT, "missing", [N1], [(1, N1)]))
    creating.run("COMMIT")
    assert (sim.count(CLAIM), stored(journal)) == (0, [INSERT])


def test_a_doubt_that_the_session_has_stored_is_reported_once(sim, creating):
    sim.fail("COMMIT", CTRL_C.but(runs=True))
    failure(creating, "COMMIT")
    creating.connect()
    assert (sim.told.notices, sim.count(CLAIM)) == ([Facts("COMMIT", "applied")], 1)


# Settling.


@pytest.mark.parametrize(
    ("sql", "lacks_count"), [(INSERT, True), (f"{INSERT} RETURNING a", False), ("CREATE TABLE u (a)", False)]
)
def test_a_settled_write_says_so_if_its_number_of_rows_is_lost(sim, once, sql, lacks_count):
    sim.kind = NEWEST
    session = once()
    sim.fail("COMMIT", APPLIED_UNANSWERED)
    session.run(sql)
    assert (sim.told.notices[-1] == Facts("number of changed rows")) == lacks_count


@pytest.mark.parametrize("during", [CLAIM, "SELECT sequence"])
def test_a_claim_without_an_answer_is_awaited_until_the_end_of_the_wait_and_settled_once_later(sim, once, during):
    session = once()
    sim.fail(INSERT, APPLIED_UNANSWERED)
    sim.fail(during, STUCK)
    assert failure(session, INSERT).outcome is Outcome.UNKNOWN
    assert sim.clock.elapsed - sim.elected_at == pytest.approx(session.limits.wait, abs=1)
    session.connect()
    assert sim.count(CLAIM) == 2


def test_a_row_that_goes_right_after_the_claim_leaves_the_outcome_unknown(sim, once, journal):
    session = once()
    sim.sqlite.execute(f"CREATE TRIGGER g AFTER UPDATE OF claims ON {TABLE} BEGIN DELETE FROM {TABLE}; END")
    sim.fail(INSERT, APPLIED_UNANSWERED)
    assert (type(failure(session, INSERT)), stored(journal)) == (LeadershipLost, [])


def test_a_claim_that_the_server_refuses_is_not_blamed_on_our_lost_connection(sim, once):
    session = once()
    sim.network.lost_locks.note(N2, "db")
    sim.fail(INSERT, LEADERSHIP_LOST)
    sim.fail(CLAIM, SYNTAX)
    error = failure(session, INSERT)
    assert (error.outcome, N2 in error.advice) == (Outcome.UNKNOWN, False)


def test_without_a_journal_the_advice_has_the_steps_to_find_out_by_hand(sim, once):
    session = once(journal=None)
    sim.fail(INSERT, CTRL_C)
    assert failure(session, INSERT).advice == Facts("dqshell transfer", "dqshell health --write db")


def test_a_later_claim_is_not_repeated_on_another_cluster(sim, doubt):
    def replace_most():
        sim.members = members(N2, N4, N5)

    sim.fail(CLAIM, CRASH.but(then=replace_most))
    with pytest.raises(errors.Refused):
        settle_later(doubt, [], Limits(), sim.network, sim.told)
    assert sim.count(CLAIM) == 1


def test_a_doubt_is_not_settled_on_a_member_that_was_recovered_alone(sim, doubt, monkeypatch):
    sim.members = members(N1)
    monkeypatch.setattr(named_servers, "_ask", lambda *given: named_servers.Answer(given[-1], N2, members(N1, N2)))
    with pytest.raises(errors.Refused, match="two clusters"):
        settle_later(doubt, [N1], Limits(), sim.network, sim.told, are_named=True)
    assert sim.count(CLAIM) == 0


# The end of a session.


def test_a_session_that_has_only_read_ends_without_a_write(sim):
    sim.session(SELECT, exactly_once=True).close()
    assert sim.requests == []


def test_a_session_ends_soon_and_shows_no_wait_if_its_rollback_gets_no_answer(sim, once):
    session = once("BEGIN", INSERT)
    sim.told.pausing = lambda: pytest.fail("the wait is shown")
    sim.fail("ROLLBACK", STUCK)
    session.close()
    assert sim.clock.elapsed < 1.1
