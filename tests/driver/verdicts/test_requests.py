"""What is sent around a statement, so that its outcome can be known and the server survives it."""

import socket
from contextlib import nullcontext, suppress

import pytest

from dqshell import errors
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.bulk.pack import OneRequest
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.sessions.state import State
from dqshell.driver.transport.tcp import Tcp
from dqshell.errors.classes import EndangersServer, LeadershipLost, ReadCutOff
from dqshell.sqltext.statement import Statement
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
    BUG,
    BUSY,
    CRASH,
    CTRL_C,
    DROPPED,
    LEADERSHIP_LOST,
    N1,
    N2,
    NEWEST,
    NOT_LEADER,
    OLDEST,
    STUCK,
    V1_18_2,
    Fault,
    held_up,
)
from tests.driver.verdicts.test_failures import INSERT, SELECT, failure
from tests.driver.verdicts.test_many_rows import failed_load
from tests.facts import Facts

TEMP = "CREATE TEMP TABLE u (a)"


@pytest.mark.parametrize("fault", [LEADERSHIP_LOST, DROPPED, STUCK])
def test_a_write_is_run_on_the_next_connection_if_only_our_question_before_it_failed(sim, fault):
    session = sim.session()
    sim.fail("temp_store", fault)
    session.run(TEMP)
    assert sim.count(TEMP) == 1


def test_a_write_is_not_applied_if_our_question_before_it_crashes_two_nodes(sim):
    session = sim.session()
    sim.fail("temp_store", CRASH, CRASH)
    error = failure(session, TEMP)
    assert (type(error), sim.count("temp_store"), sim.count(TEMP)) == (ReadCutOff, 2, 0)


@pytest.mark.parametrize(
    ("script", "sql", "commits"),
    [([], INSERT, True), ([], SELECT, False), (["BEGIN"], INSERT, False), (["BEGIN", INSERT], "COMMIT", True)],
)
def test_after_ctrl_c_only_a_commit_waits_a_moment_for_its_answer(sim, script, sql, commits):
    session = sim.session(*script)
    sim.fail(sql, held_up(CTRL_C.answer))
    with nullcontext() if commits else pytest.raises(errors.Interrupted):
        session.run(sql)
    assert sim.rows == [1] * commits


@pytest.mark.parametrize(
    ("script", "sql", "may_arrive_late"),
    [([], INSERT, False), ([], SELECT, False), (["BEGIN"], INSERT, True), (["BEGIN", INSERT], "COMMIT", False)],
)
def test_no_commit_arrives_after_its_process_was_killed(sim, script, sql, may_arrive_late):
    """The kernel is the referee: a real socket has the options of the simulated one, and data that has not left."""
    session = sim.session()
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as ours:
        node, _ = server.accept()
        sim.streams[0].tcp = Tcp(ours)
        for one in script:
            session.run(one)
        sim.fail(sql, held_up().but(then=lambda: setattr(sim.streams[0], "tcp", None)))  # killed before the answer
        session.run(sql)
        ours.setblocking(False)
        missing = ours.send(bytes(1 << 23))
    with node, suppress(ConnectionResetError):
        while data := node.recv(1 << 20):
            missing -= len(data)
    assert (missing == 0) == may_arrive_late


@pytest.mark.parametrize(
    ("kind", "options", "sql", "is_wrapped"),
    [
        (OLDEST, {}, INSERT, False),
        (V1_18_2, {}, INSERT, True),
        (NEWEST, {"unsafe": True}, INSERT, False),
        (V1_18_2, {}, "DROP TABLE t", False),
        (NEWEST, {}, "DROP TABLE t", True),
        (NEWEST, {}, "CREATE INDEX i ON t (a)", True),
        (NEWEST, {}, "ALTER TABLE t ADD b", True),
        (NEWEST, {}, "REINDEX", True),
        (NEWEST, {}, TEMP, False),
        (NEWEST, {}, "ANALYZE", False),
    ],
)
def test_a_statement_gets_its_own_transaction_only_where_the_server_needs_it(sim, kind, options, sql, is_wrapped):
    sim.kind = kind
    sim.session(**options).run(sql)
    assert (sim.count("BEGIN"), sim.count("COMMIT"), sim.is_locked) == (is_wrapped, is_wrapped, False)


@pytest.mark.parametrize(
    ("kind", "sql"), [(OLDEST, f"{INSERT} RETURNING a"), (NEWEST, "DELETE FROM sqlite_master"), (NEWEST, "VACUUM")]
)
def test_what_the_leader_or_a_silent_member_may_not_survive_is_not_sent(sim, kind, sql):
    sim.kind, sim.down = kind, {N2}
    assert (type(failure(sim.session(), sql)), sim.count(sql)) == (EndangersServer, 0)


@pytest.mark.parametrize("once", [False, True])
def test_a_database_is_deleted_in_one_request_whose_loss_leaves_it_unknown(sim, once):
    sim.kind = NEWEST
    session = sim.session(exactly_once=once)
    sim.fail("delete_database", None, LEADERSHIP_LOST)
    with pytest.raises(LeadershipLost):
        session.delete_database()
    assert (session.delete_database().node, session.node, (sim.directory / "db").exists()) == (N2, None, False)
    assert "page_count" not in sim.requests[-1][1], "nothing may read the database after that"
    sim.told.notices.clear()
    session.connect()
    assert sim.told.notices == []


def test_a_repeated_statement_keeps_what_must_go_before_it(sim):
    sim.kind = NEWEST
    sim.session().run("CREATE TABLE u (a)", is_repeated=True)
    assert (sim.count("BEGIN"), sim.count("PREPARE")) == (1, 0)


def test_more_values_than_an_old_server_counts_arrive_also_on_the_second_leader(sim):
    session = sim.session()
    sim.fail("INSERT", NOT_LEADER)
    session.run("INSERT INTO t VALUES " + ", ".join(["(?)"] * 256), list(range(256)), is_repeated=True)
    assert (sim.rows, sim.count("(?)"), sim.count("PREPARE")) == (list(range(256)), 0, 1)


@pytest.mark.parametrize(
    ("kind", "script", "sent_along"), [(OLDEST, ["BEGIN"], 1), (NEWEST, [], 1), (NEWEST, ["BEGIN"], 0)]
)
def test_a_query_that_was_sent_along_is_not_sent_again(sim, kind, script, sent_along):
    sim.kind = kind
    session = sim.session(INSERT, *script)
    following = Statement("SELECT a + 1 FROM t")
    session.run(SELECT, behind=[following])
    assert sim.count(following.sql) == sent_along
    assert (session.run(following).fetchall(), sim.count(following.sql)) == ([(2,)], 1)
    assert session.reads.is_open, "no majority has confirmed it"


def test_a_query_that_was_sent_along_and_failed_is_run_on_the_next_leader(sim):
    session = sim.session(INSERT)
    following = Statement("SELECT a + 1 FROM t")
    sim.fail(following.sql, LEADERSHIP_LOST)
    session.run(SELECT, behind=[following])
    result = session.run(following)
    assert (result.node, result.columns, result.fetchall()) == (N2, ["a + 1"], [(2,)])


NOT_ALLOWED = Fault(Failure(23, "not authorized"))
HAS_ROWS = Fault(Failure(100, "another row available"))


@pytest.mark.parametrize(
    ("sql", "fault", "expected"),
    [
        ("PRAGMA journal_mode = WAL", NOT_ALLOWED, [("wal",)]),
        ("PRAGMA synchronous = NORMAL", NOT_ALLOWED, None),
        ("PRAGMA journal_mode = DELETE", NOT_ALLOWED, errors.NotSupportedError),
        (INSERT, NOT_ALLOWED, errors.NotSupportedError),
        ("PRAGMA journal_mode = WAL", HAS_ROWS, [("wal",)]),
        ("EXPLAIN PRAGMA journal_mode", HAS_ROWS, errors.ProgrammingError),
        ("PRAGMA user_version", HAS_ROWS, errors.ProgrammingError),
        (f"{INSERT} RETURNING a", Fault(Failure(1, "nonempty statement tail")), errors.Busy),
        (SELECT, Fault(Failure(1, "no such table")), errors.ProgrammingError),
    ],
)
def test_a_refusal_counts_as_a_success_only_for_a_setting_that_holds_anyway(sim, sql, fault, expected):
    sim.kind = NEWEST
    session = sim.session()
    session.limits.busy = 0
    sim.fail(sql, fault)
    if isinstance(expected, type):
        error = failure(session, sql)
        assert (type(error), error.node, error.code) == (
            expected,
            N1,
            5 if expected is errors.Busy else fault.answer.code,
        )
    else:
        result = session.run(sql)
        assert (result.fetchall() if result.columns else None) == expected


# What is asked and refused before a statement.


MANY_VALUES = "VALUES " + ", ".join(["(?)"] * 256)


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


def test_foreign_keys_are_deferred_for_the_next_write_although_a_read_comes_first(sim):
    sim.session("PRAGMA defer_foreign_keys = ON", SELECT).run(INSERT)
    assert sim.requests[-2:] == [(N1, "PRAGMA defer_foreign_keys=ON"), (N1, INSERT)]


@pytest.mark.parametrize("is_sent_along", [False, True])
def test_a_vote_confirms_its_own_query_but_none_that_was_sent_along(sim, monkeypatch, is_sent_along):
    monkeypatch.setattr(State, "confirm_leader", lambda *_: True)
    session = sim.session()
    following = Statement("SELECT a + 1 FROM t")
    session.run(SELECT, behind=[following] * is_sent_along)
    session.run(following)
    assert session.reads.is_open == is_sent_along


def test_a_query_that_was_sent_along_is_checked_again_before_it_goes_to_the_next_leader(sim):
    session = sim.session(INSERT)
    following = Statement("SELECT last_insert_rowid()")
    sim.fail(following.sql, LEADERSHIP_LOST)
    session.run(SELECT, behind=[following])
    assert type(failure(session, following)) is errors.Refused


def test_a_bug_during_statements_in_one_request_loses_their_transaction(sim):
    session = sim.session("BEGIN")
    sim.fail(INSERT, BUG)
    assert failure(session, INSERT, OneRequest([INSERT])).has_lost_transaction


# What a session knows after a failure.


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


@pytest.mark.parametrize(("fault", "is_refused"), [(CRASH, True), (BUG, True), (NOT_LEADER, False)])
def test_the_last_rowid_is_refused_only_if_an_insert_may_have_set_it_on_a_lost_connection(sim, fault, is_refused):
    session = sim.session()
    sim.fail(INSERT, fault.but(then=lambda: sim.clock.sleep(session.limits.wait)))
    failure(session, INSERT)
    if is_refused:
        assert type(failure(session, "SELECT last_insert_rowid()")) is errors.Refused
    else:
        assert session.run("SELECT last_insert_rowid()").fetchall() == [(0,)]
