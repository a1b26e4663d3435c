"""What is sent around a statement, so that its outcome can be known and the server survives it."""

from __future__ import annotations

import socket
from contextlib import nullcontext, suppress

import pytest

from dqshell import errors
from dqshell.driver.transport.tcp import Tcp
from dqshell.errors.classes import EndangersServer, LeadershipLost, ReadCutOff
from dqshell.sqltext.statement import Statement
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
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
from tests.driver.verdicts.test_failures import INSERT, OTHER_INSERT, SELECT, failure, session_of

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
    ("script", "sql", "once", "has_lock"),
    [
        ([], SELECT, False, False),
        ([], INSERT, False, False),
        ([], "DROP TABLE t", False, False),
        ([], f"{INSERT} RETURNING a", False, True),
        ([], "INSERT INTO t VALUES (?)", True, True),
        ([], INSERT, True, False),
        ([], SELECT, True, False),
        ([], "BEGIN IMMEDIATE", False, True),
        (["BEGIN"], INSERT, False, True),
    ],
)
def test_a_lost_connection_is_said_to_keep_the_lock_only_inside_a_transaction_that_writes(
    sim, script, sql, once, has_lock
):
    sim.kind = V1_18_2
    session = sim.session(OTHER_INSERT, *script, exactly_once=once)
    seen = []
    sim.fail(sql, CRASH.but(then=lambda: seen.append(session.transaction.may_hold_lock)))
    try:
        session.run(sql, [1] * sql.count("?"))
    except errors.Error:
        assert not session.transaction.may_hold_lock
    assert seen == [has_lock]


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


@pytest.mark.parametrize("unsafe", [False, True])
def test_what_crashes_the_server_is_sent_only_if_the_user_insists(sim, unsafe):
    session = sim.session(unsafe=unsafe)
    if unsafe:
        session.run("VACUUM")
    else:
        assert type(failure(session, "VACUUM")) is EndangersServer
    session.run(TEMP)
    assert (sim.count("VACUUM"), sim.count("temp_store")) == (unsafe, not unsafe)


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


@pytest.mark.parametrize("is_repeated", [False, True])
def test_a_repeated_statement_is_prepared_once(sim, is_repeated):
    session = sim.session()
    for value in 1, 2:
        session.run("INSERT INTO t VALUES (?)", [value], is_repeated=is_repeated)
    assert (sim.rows, sim.count("PREPARE")) == ([1, 2], is_repeated)


def test_a_repeated_statement_keeps_what_must_go_before_it(sim):
    sim.kind = NEWEST
    sim.session().run("CREATE TABLE u (a)", is_repeated=True)
    assert (sim.count("BEGIN"), sim.count("PREPARE")) == (1, 0)


def test_only_a_change_of_rows_has_a_number_of_rows(sim):
    result = sim.session(INSERT).run("CREATE TABLE u (a)")
    assert (result.rows_affected, result.last_insert_id) == (None, None)


def test_more_values_than_an_old_server_counts_arrive_also_on_the_second_leader(sim):
    session = sim.session()
    sim.fail("INSERT", NOT_LEADER)
    session.run("INSERT INTO t VALUES " + ", ".join(["(?)"] * 256), list(range(256)), is_repeated=True)
    assert (sim.rows, sim.count("(?)"), sim.count("PREPARE")) == (list(range(256)), 0, 1)


def test_the_most_values_that_an_old_server_counts_stay_parameters(sim):
    sim.session().run("INSERT INTO t VALUES " + ", ".join(["(?)"] * 255), list(range(255)))
    assert sim.count("(?)") == 1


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


def test_a_pragma_without_rows_is_run_although_it_was_sent_as_a_query(sim):
    result = sim.session().run("PRAGMA unknown_to_all")
    assert (result.columns, sim.count("unknown_to_all")) == (None, 2)


def test_a_setting_of_the_connection_is_repeated_on_the_next_one_but_no_write_is(sim):
    session = sim.session("PRAGMA cache_size = 9", "PRAGMA user_version = 7")
    session.reconnect("to test it")
    assert (sim.count("cache_size") > 0, sim.count("user_version")) == (True, 0)


@pytest.mark.parametrize(
    ("fault", "is_missed"), [(None, True), (CRASH, True), (STUCK, True), (Fault(Failure(1, "syntax error")), False)]
)
def test_no_statement_runs_without_a_temporary_table_that_the_cluster_has_cost_us(sim, fault, is_missed):
    session = session_of(sim)
    sim.fail(TEMP, fault)
    if fault is None:
        session.run(TEMP)
        sim.cut_connections()
    else:
        failure(session, TEMP)
    if is_missed:
        assert type(failure(session, INSERT)) is errors.NotApplied
    else:
        session.run(INSERT)
    assert sim.rows == ([] if is_missed else [1])


def test_a_temporary_table_that_was_dropped_is_not_missed(sim):
    session = sim.session(TEMP, "DROP TABLE u")
    sim.cut_connections()
    session.run(INSERT)
    assert sim.rows == [1]
