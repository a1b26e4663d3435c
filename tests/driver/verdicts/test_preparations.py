"""What is asked, refused and noted before a statement is sent, and what is left out where it is not needed."""

from __future__ import annotations

import pytest

from dqshell import errors
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver.bulk.pack import OneRequest
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.routing.stale_reads import Voters
from dqshell.driver.sessions.state import State
from dqshell.errors import Outcome
from dqshell.errors.classes import GOES_ON, ReadCutOff
from dqshell.sqltext.statement import Statement
from dqshell.wire.values import ManyParams
from tests.driver.simulated import BUG, CTRL_C, LEADERSHIP_LOST, N1, NEWEST, STUCK, V1_18_2
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure
from tests.facts import Facts
from tests.memory import console

MANY_VALUES = "VALUES " + ", ".join(["(?)"] * 256)
WITH_CHILD = (
    "PRAGMA foreign_keys = ON",
    "CREATE TABLE child (a REFERENCES t (a) ON DELETE CASCADE)",
    INSERT,
    "INSERT INTO child VALUES (1)",
)


@pytest.mark.parametrize("form", [list, ManyParams])
def test_many_values_stay_parameters_on_a_server_that_counts_them(sim, form):
    sim.kind = NEWEST
    sim.session().run(f"INSERT INTO t {MANY_VALUES}", form(list(range(256))))
    assert (sim.rows, sim.count("(?)")) == (list(range(256)), 1)


def test_a_statement_with_many_values_can_create_its_database(sim, tmp_path):
    with sim.session(create=None, databases=Databases(str(tmp_path / "known"))).elsewhere("missing") as session:
        session.run(f"CREATE TABLE u AS {MANY_VALUES}", [0.5, *range(255)])
        assert session.run("SELECT sum(column1) FROM u").fetchall() == [(sum(range(255)) + 0.5,)]


@pytest.mark.parametrize(
    ("once", "sql", "faults"),
    [
        (False, f"INSERT INTO t {MANY_VALUES}", ["VALUES (0.5)", STUCK]),
        (False, "PRAGMA unknown_to_all", ["unknown_to_all", None, STUCK]),
        (True, INSERT, ["name = 'dqshell_sessions'", STUCK]),
        (True, INSERT, ["CREATE TABLE IF", STUCK]),
    ],
    ids=["floats", "pragma", "question for the tokens", "table of tokens"],
)
def test_the_time_limit_of_a_statement_also_ends_our_own_requests(sim, once, sql, faults):
    session = sim.session(exactly_once=once)
    session.limits.statement = 1
    sim.fail(*faults)
    error = failure(session, sql, [0.5] * sql.count("?"))
    assert (type(error), sim.clock.elapsed) == (errors.TimedOut, pytest.approx(1, abs=0.01))


def test_no_statement_is_sent_without_a_database_even_if_any_may_be_created(sim):
    with sim.session().elsewhere(None) as session:
        assert (failure(session, INSERT).message, sim.requests) == (Facts("no database"), [])


def test_a_new_database_is_not_filled_if_that_is_forbidden(sim):
    with sim.session(create=False).elsewhere("new") as session:
        assert (type(failure(session, "CREATE TABLE u (a)")), sim.count("CREATE")) == (errors.Refused, 0)


@pytest.mark.parametrize("create", [True, None])
def test_a_value_that_would_crash_later_readers_is_refused(sim, create):
    sim.sqlite.execute("CREATE TABLE u (a BOOLEAN)")
    session = sim.session(create=create)
    assert failure(session, "INSERT INTO u VALUES ('maybe')").outcome is Outcome.NOT_APPLIED
    assert sim.sqlite.execute("SELECT * FROM u").fetchall() == []


def test_an_idle_transaction_never_sees_what_was_written_after_it_gave_up_its_snapshot(sim):
    session = sim.session("BEGIN", SELECT)
    session.limits.idle = 1
    sim.clock.sleep(1)
    session.keeper.idle.act()  # warns
    session.keeper.idle.act()
    sim.sqlite.execute(INSERT)
    assert type(failure(session, SELECT)) is errors.TransactionLost


# Foreign keys.


def test_the_user_is_told_that_drop_table_has_deleted_rows_of_another_table(sim):
    sim.session(*WITH_CHILD).run("DROP TABLE t")
    assert sim.told.notices == [Facts("t", "child")]


@pytest.mark.parametrize(
    ("sql", "params"), [("DELETE FROM t WHERE a = ?", [1]), ("DELETE FROM t", OneRequest(["DELETE FROM t"]))]
)
def test_a_delete_that_cascades_is_refused_after_an_ignored_pragma(sim, sql, params):
    session = sim.session(*WITH_CHILD, "BEGIN", "PRAGMA foreign_keys = OFF")
    assert type(failure(session, sql, params)) is errors.Refused


def test_a_script_that_goes_on_to_rebuild_a_table_is_stopped_before_the_children_are_lost(sim):
    script = Interpreter(sim.session(*WITH_CHILD), console(), in_script=True)
    script.run("CREATE TABLE copy AS SELECT * FROM t; DROP TABLE t; ALTER TABLE copy RENAME TO t;")
    assert (script.finish(), sim.sqlite.execute("SELECT a FROM child").fetchall()) == (7, [(1,)])


def test_foreign_keys_are_deferred_for_the_next_write_although_a_read_comes_first(sim):
    sim.session("PRAGMA defer_foreign_keys = ON", SELECT).run(INSERT)
    assert sim.requests[-2:] == [(N1, "PRAGMA defer_foreign_keys=ON"), (N1, INSERT)]


# Reads.


@pytest.mark.parametrize("is_sent_along", [False, True])
def test_a_vote_confirms_its_own_query_but_none_that_was_sent_along(sim, monkeypatch, is_sent_along):
    monkeypatch.setattr(State, "confirm_leader", lambda *_: True)
    session = sim.session()
    following = Statement("SELECT a + 1 FROM t")
    session.run(SELECT, behind=[following] * is_sent_along)
    session.run(following)
    assert session.reads.is_open == is_sent_along


def test_a_write_does_not_wait_for_a_vote(sim, monkeypatch):
    sim.kind = V1_18_2
    session = sim.session()
    monkeypatch.setattr(Voters, "ask", lambda *_: pytest.fail("the voters are asked"))
    assert session.run(INSERT).rows_affected == 1


def test_a_query_that_was_sent_along_is_checked_again_before_it_goes_to_the_next_leader(sim):
    session = sim.session(INSERT)
    following = Statement("SELECT last_insert_rowid()")
    sim.fail(following.sql, LEADERSHIP_LOST)
    session.run(SELECT, behind=[following])
    assert type(failure(session, following)) is errors.Refused


def test_ctrl_c_says_that_a_query_that_was_sent_along_goes_on(sim):
    session = sim.session()
    following = Statement("SELECT a + 1 FROM t")
    sim.fail(following.sql, CTRL_C)
    session.run(SELECT, behind=[following])
    assert GOES_ON in failure(session, following).details


def test_the_rest_of_a_result_is_not_read_from_an_old_server_that_has_lost_the_leadership(sim):
    result = sim.session().run(MANY_ROWS)
    sim.clock.sleep(1)
    sim.depose()
    with pytest.raises(ReadCutOff):
        result.fetchall()


# The request.


@pytest.mark.parametrize(("script", "sql"), [(["BEGIN", SELECT], "COMMIT"), (["BEGIN"], INSERT)])
def test_the_size_of_a_transaction_is_not_checked_where_nothing_is_committed(sim, script, sql):
    sim.kind = NEWEST
    sim.session(*script).run(sql)
    assert sim.requests == [(N1, sql)]


def test_two_settings_with_the_same_value_are_both_repeated_on_the_next_connection(sim):
    sim.session("PRAGMA foreign_keys = ON", "PRAGMA recursive_triggers = ON").reconnect("to test it")
    assert (sim.count("foreign_keys = ON") > 0, sim.count("recursive_triggers") > 0) == (True, True)


def test_statements_in_one_request_are_never_sent_outside_a_transaction(sim):
    session = sim.session()
    with pytest.raises(AssertionError):
        session.run(INSERT, OneRequest([INSERT]))
    assert sim.rows == []


def test_a_bug_during_statements_in_one_request_loses_their_transaction(sim):
    session = sim.session("BEGIN")
    sim.fail(INSERT, BUG)
    assert failure(session, INSERT, OneRequest([INSERT])).has_lost_transaction
