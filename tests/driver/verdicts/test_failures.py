"""What is reported when a statement fails, whether it is sent again, and what is in the table afterwards."""

from contextlib import suppress

import pytest

from dqshell import errors
from dqshell.driver.sessions.transaction import RUN_AGAIN, TransactionState
from dqshell.errors import Error, Outcome
from dqshell.errors.classes import (
    ANSWERS_NOTHING,
    ConnectionDropped,
    ConnectionLost,
    LeadershipLost,
    NoAnswer,
    NotLeader,
    ReadCutOff,
    ServerFailed,
)
from dqshell.errors.facts import Effect
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
    BUSY,
    CRASH,
    DROPPED,
    ELECTION_SECONDS,
    FROZEN,
    IO_ERROR,
    LEADERSHIP_LOST,
    N1,
    N2,
    NEWEST,
    NOT_LEADER,
    OLDEST,
    STUCK,
    V1_18_2,
    Fault,
)
from tests.facts import Facts

INSERT, SELECT = "INSERT INTO t VALUES (1)", "SELECT a FROM t"
OTHER_INSERT = "INSERT INTO t VALUES (2)"
MANY_ROWS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 700) SELECT i FROM n"

# The request was sent, and nothing tells whether it ran.
UNANSWERED = {
    "leadership lost": (LEADERSHIP_LOST, LeadershipLost),
    "crash": (CRASH, ConnectionLost),
    "dropped": (DROPPED, ConnectionDropped),
    "frozen": (FROZEN, NoAnswer),
    "stuck": (STUCK, NoAnswer),
    "disk error": (IO_ERROR, ServerFailed),
}
FAULTS = {name: fault for name, (fault, _) in UNANSWERED.items()} | {"not leader": NOT_LEADER}


def goes_on(fault):
    return (Effect.MAY_STILL_RUN,) if fault == "stuck" else ()


def failure(session, sql, *params):
    with pytest.raises(Error) as caught:
        session.run(sql, *params).fetchall()
    return caught.value


def session_of(sim, *script, **options):
    session = sim.session(*script, **options)
    session.limits.statement = ELECTION_SECONDS + 2  # a little longer than it takes to notice another leader
    return session


@pytest.mark.parametrize("kind", [OLDEST, NEWEST], ids=str)
@pytest.mark.parametrize("has_run", [False, True])
@pytest.mark.parametrize("name", UNANSWERED)
def test_a_write_without_an_answer_is_unknown_and_is_sent_only_once(sim, name, has_run, kind):
    fault, expected = UNANSWERED[name]
    sim.kind = kind
    session = session_of(sim)
    sim.fail(INSERT, fault.but(runs=has_run))
    error = failure(session, INSERT)
    assert (type(error), error.outcome, error.exit_code, error.effects) == (expected, Outcome.UNKNOWN, 5, goes_on(name))
    assert (error.node, error.statement, session.node) == (N1, INSERT, None)
    session.run(OTHER_INSERT)
    assert (sim.count(INSERT), sim.rows) == (1, [1, 2] if has_run else [2])


@pytest.mark.parametrize(
    "sql",
    [
        "CREATE TABLE u (a)",
        "DROP TABLE t",
        "PRAGMA user_version = 7",
        "VACUUM",
        f"{INSERT} RETURNING a",
        "WITH x AS (SELECT 1) DELETE FROM t",
    ],
)
def test_every_kind_of_write_is_unknown_without_an_answer(sim, sql):
    sim.kind = V1_18_2
    session = sim.session()
    sim.fail("COMMIT" if "RETURNING" in sql else sql, LEADERSHIP_LOST)
    assert (failure(session, sql).outcome, sim.count(sql)) == (Outcome.UNKNOWN, 1)


@pytest.mark.parametrize("answer", [Failure(10250, "not leader"), Failure(7, "not an error"), Failure(12, "closed")])
def test_a_write_that_was_refused_is_run_on_the_next_leader(sim, answer):
    session = sim.session()
    sim.fail(INSERT, Fault(answer, deposes=True))
    result = session.run(INSERT)
    assert (result.node, result.rows_affected, result.last_insert_id, sim.rows) == (N2, 1, 1, [1])
    assert sim.told.notices == [Facts(N2, "not applied")]


def test_a_connection_that_was_found_dead_is_replaced_without_a_word_about_the_statement(sim):
    session = sim.session()
    sim.cut_connections()
    session.run(INSERT)
    assert (sim.rows, sim.count(INSERT), len(sim.told.notices)) == ([1], 1, 1)
    assert sim.told.notices != [Facts("not applied")]


def test_a_write_that_every_leader_refuses_is_given_up_after_the_wait(sim):
    session = sim.session()
    session.limits.wait = 5
    sim.fail(INSERT, NOT_LEADER, NOT_LEADER.but(then=lambda: sim.clock.sleep(4.9)))
    sim.fail(INSERT, NOT_LEADER.but(then=lambda: sim.clock.sleep(0.1)))
    error = failure(session, INSERT)
    assert (type(error), error.exit_code, sim.count(INSERT), sim.rows) == (NotLeader, 4, 3, [])


@pytest.mark.parametrize("name", ["leadership lost", "dropped", "frozen", "not leader"])
def test_a_read_is_run_again_if_the_cluster_or_the_network_failed(sim, name):
    session = sim.session(INSERT)
    sim.fail(SELECT, FAULTS[name])
    assert (session.run(SELECT).fetchall(), sim.count(SELECT)) == ([(1,)], 2)


@pytest.mark.parametrize(
    ("faults", "expected", "code", "may_have_crashed"),
    [
        ([CRASH], ReadCutOff, 4, True),
        ([FROZEN, FROZEN], ReadCutOff, 4, False),
        ([DROPPED, DROPPED], ReadCutOff, 4, False),
        ([IO_ERROR], errors.OperationalError, 1, False),
        ([STUCK], errors.TimedOut, 124, False),
        ([Fault(Failure(100, "another row available"))], errors.ProgrammingError, 1, False),
    ],
)
def test_a_read_that_may_harm_the_next_leader_is_given_up_and_is_never_unknown(
    sim, faults, expected, code, may_have_crashed
):
    session = session_of(sim)
    sim.fail(SELECT, *faults)
    error = failure(session, SELECT)
    assert (type(error), error.outcome, error.exit_code) == (expected, Outcome.NOT_APPLIED, code)
    assert (error.advice == ReadCutOff.default_advice, sim.count(SELECT)) == (may_have_crashed, len(faults))


def test_after_the_wait_a_read_is_run_again_only_if_the_network_has_lost_it(sim):
    session = sim.session()

    def late():
        sim.clock.sleep(session.limits.wait)

    sim.fail(SELECT, DROPPED.but(then=late))
    assert session.run(SELECT).fetchall() == []
    sim.fail(SELECT, LEADERSHIP_LOST.but(deposes=False, then=late))
    error = failure(session, SELECT)
    assert (type(error), error.advice) == (ReadCutOff, errors.NotApplied.default_advice)


def test_a_begin_is_run_again_even_after_a_crash(sim):
    session = sim.session()
    sim.fail("BEGIN", CRASH)
    session.run("BEGIN IMMEDIATE")
    assert (session.node, session.transaction.is_open) == (N2, True)


def test_only_a_begin_is_run_again_after_the_answer_that_may_also_mean_a_failing_node(sim):
    sim.kind = NEWEST
    session = sim.session()
    failed = Fault(Failure(10, "leader exec failed"))
    for sql, expected in (SELECT, errors.OperationalError), (INSERT, ServerFailed):
        sim.fail(sql, failed)
        assert (type(failure(session, sql)), sim.count(sql)) == (expected, 1)
    sim.fail("BEGIN", failed.but(deposes=True))
    session.run("BEGIN IMMEDIATE")
    assert (session.node, session.transaction.is_open) == (N2, True)


# Transactions.


@pytest.mark.parametrize("sql", [OTHER_INSERT, SELECT, "SAVEPOINT b", "RELEASE a"])
@pytest.mark.parametrize("name", FAULTS)
def test_a_failure_of_the_cluster_inside_a_transaction_loses_all_of_it(sim, name, sql):
    session = session_of(sim, "BEGIN", "SAVEPOINT a", INSERT)
    sim.fail(sql, FAULTS[name])
    error = failure(session, sql)
    assert (type(error), error.outcome, error.exit_code) == (errors.TransactionLost, Outcome.NOT_APPLIED, 4)
    caution = f"{ANSWERS_NOTHING}\n" if name == "stuck" else ""
    assert error.effects == (*goes_on(name), Effect.TRANSACTION_LOST)
    assert error.advice == caution + errors.TransactionLost.default_advice
    assert (session.transaction.is_lost, sim.count(sql), sim.rows) == (True, 1, [])


@pytest.mark.parametrize(("begin", "commit"), [("BEGIN", "COMMIT"), ("SAVEPOINT a", "RELEASE a")])
@pytest.mark.parametrize("name", UNANSWERED)
def test_a_commit_without_an_answer_is_unknown_and_ends_the_transaction(sim, name, begin, commit):
    fault, expected = UNANSWERED[name]
    session = session_of(sim, begin, INSERT)
    sim.fail(commit, fault.but(runs=True))
    error = failure(session, commit)
    assert (type(error), error.exit_code, error.effects) == (expected, 5, (*goes_on(name), Effect.TRANSACTION_IN_DOUBT))
    assert (session.transaction.state, sim.count(commit), sim.rows) == (TransactionState.DISCONNECTED, 1, [1])


@pytest.mark.parametrize(
    ("script", "fault", "effect"),
    [
        (["BEGIN", INSERT], NOT_LEADER, Effect.TRANSACTION_NOT_APPLIED),
        (["BEGIN", SELECT], CRASH, Effect.TRANSACTION_LOST),
        (["BEGIN", "SAVEPOINT a"], LEADERSHIP_LOST, Effect.TRANSACTION_LOST),
    ],
)
def test_a_commit_that_was_refused_or_had_nothing_to_commit_is_not_applied(sim, script, fault, effect):
    session = sim.session(*script)
    sim.fail("COMMIT", fault)
    error = failure(session, "COMMIT")
    assert (type(error), error.effects, error.advice) == (errors.TransactionLost, (effect,), RUN_AGAIN)
    assert (session.transaction.state, sim.count("COMMIT"), sim.rows) == (TransactionState.DISCONNECTED, 1, [])


@pytest.mark.parametrize(
    "script",
    [
        ["BEGIN IMMEDIATE"],
        ["BEGIN", "INSERT OR FAIL INTO t VALUES (1), (1)"],
        ["BEGIN", INSERT, SELECT],
        ["BEGIN", INSERT, "PRAGMA cache_size = 9"],
        ["BEGIN", INSERT, "SAVEPOINT a", "ROLLBACK TO a"],
    ],
)
def test_a_commit_is_in_doubt_if_anything_before_it_may_have_written(sim, script):
    session = sim.session()
    for sql in script:
        with suppress(errors.IntegrityError):
            session.run(sql)
    sim.fail("COMMIT", CRASH)
    assert failure(session, "COMMIT").outcome is Outcome.UNKNOWN


def test_the_writes_of_an_earlier_transaction_put_no_later_commit_in_doubt(sim):
    session = sim.session("BEGIN", INSERT, "COMMIT", "BEGIN", SELECT)
    sim.fail("COMMIT", CRASH)
    assert failure(session, "COMMIT").outcome is Outcome.NOT_APPLIED


@pytest.mark.parametrize("sql", [OTHER_INSERT, SELECT, "BEGIN", "SAVEPOINT a", "ROLLBACK TO a", "RELEASE a"])
def test_nothing_is_sent_in_a_lost_transaction(sim, sql):
    session = sim.session("SAVEPOINT a", INSERT)
    sim.cut_connections()
    error = failure(session, sql)
    assert (type(error), error.effects) == (errors.TransactionLost, (Effect.NOTHING_OF_IT_APPLIED, Effect.NOT_RUN))
    assert (error.message, session.transaction.is_lost, sim.requests) == (Facts(N1), True, [])


def test_the_commit_of_a_lost_transaction_fails_and_ends_it(sim):
    session = sim.session("BEGIN", INSERT)
    sim.cut_connections()
    error = failure(session, "COMMIT")
    assert (error.effects, error.advice) == ((Effect.NOTHING_OF_IT_APPLIED,), RUN_AGAIN)
    assert (session.transaction.state, sim.requests) == (TransactionState.DISCONNECTED, [])
    session.run(OTHER_INSERT)
    assert sim.rows == [2]
    assert sim.told.notices != [Facts("closed")], "the error has told the cause"


def test_a_rollback_succeeds_although_its_connection_fails(sim):
    session = sim.session("BEGIN", INSERT)
    sim.fail("ROLLBACK", CRASH)
    session.run("ROLLBACK")
    assert session.transaction.state is TransactionState.DISCONNECTED
    session.run(OTHER_INSERT)
    assert (sim.rows, sim.told.notices) == ([2], [Facts(N2)])


@pytest.mark.parametrize("begin", ["BEGIN IMMEDIATE", "SAVEPOINT a"])
@pytest.mark.parametrize("way_out", ["ROLLBACK", "BEGIN"])
def test_statements_do_not_run_on_their_own_after_a_begin_has_failed(sim, begin, way_out):
    session = sim.session()
    session.limits.busy = 0
    sim.fail(begin, BUSY)
    assert type(failure(session, begin)) is errors.Busy
    error = failure(session, INSERT)
    assert (type(error), error.message, sim.count(INSERT)) == (errors.TransactionLost, Facts("is locked"), 0)
    session.run(way_out)
    assert session.transaction.state is (TransactionState.IDLE if way_out == "ROLLBACK" else TransactionState.OPEN)
    session.run(INSERT)
    assert sim.rows == ([1] if way_out == "ROLLBACK" else [])


def test_a_mistyped_begin_stops_nothing(sim):
    session = sim.session()
    assert type(failure(session, "BEGIN IMMEDIATELY")) is errors.ProgrammingError
    session.run(INSERT)
    assert sim.rows == [1]


@pytest.mark.parametrize("sql", ["SELEC", "BEGIN", INSERT])
def test_an_error_in_the_sql_leaves_the_transaction_open(sim, sql):
    session = sim.session("BEGIN", INSERT)
    error = failure(session, sql)
    assert (error.outcome, error.exit_code, error.effects, error.stays) == (Outcome.NOT_APPLIED, 1, (), False)
    session.run("COMMIT")
    assert (sim.rows, sim.told.notices) == ([1], [])


def test_a_savepoint_that_fails_leaves_the_transaction_open(sim):
    session = sim.session("BEGIN", INSERT)
    sim.fail("SAVEPOINT", Fault(Failure(8, "attempt to write a readonly database")))
    failure(session, "SAVEPOINT a")
    assert session.transaction.is_open


def test_or_rollback_ends_the_transaction_and_the_user_is_told(sim):
    session = sim.session("BEGIN", INSERT)
    assert type(failure(session, "INSERT OR ROLLBACK INTO t VALUES (1)")) is errors.IntegrityError
    assert (session.transaction.state, len(sim.told.notices)) == (TransactionState.IDLE, 1)
    session.run(OTHER_INSERT)
    assert sim.rows == [2]


@pytest.mark.parametrize("way_out", ["ROLLBACK", "BEGIN"])
def test_statements_do_not_run_on_their_own_after_a_full_disk_has_ended_the_transaction(sim, way_out):
    session = sim.session("BEGIN", INSERT, "PRAGMA max_page_count = 4")
    assert failure(session, "INSERT INTO t VALUES (zeroblob(99999))").code == 13
    error = failure(session, OTHER_INSERT)
    assert (type(error), error.message, sim.count(OTHER_INSERT)) == (errors.TransactionLost, Facts("is full"), 0)
    session.run(way_out)
    session.run(OTHER_INSERT)
    assert sim.rows == ([2] if way_out == "ROLLBACK" else [])


def test_a_commit_that_a_full_disk_rolls_back_needs_no_rollback(sim):
    session = sim.session("BEGIN", INSERT)
    sim.fail("COMMIT", Fault(Failure(13, "database or disk is full"), then=sim.streams[0].database.rollback))
    assert failure(session, "COMMIT").outcome is Outcome.NOT_APPLIED
    assert (session.transaction.state, sim.rows) == (TransactionState.IDLE, [])


def test_a_commit_that_a_foreign_key_refuses_leaves_the_transaction_open(sim):
    sim.sqlite.execute("CREATE TABLE child (a REFERENCES t (a) DEFERRABLE INITIALLY DEFERRED)")
    session = sim.session("PRAGMA foreign_keys = ON", "BEGIN", "INSERT INTO child VALUES (1)")
    error = failure(session, "COMMIT")
    assert (type(error), error.stays, session.transaction.is_open) == (errors.IntegrityError, False, True)


def test_a_transaction_is_lost_if_the_node_cannot_say_whether_an_error_has_ended_it(sim):
    session = sim.session("BEGIN", INSERT)
    sim.fail("BEGIN", CRASH)
    error = failure(session, INSERT)
    assert (type(error), error.outcome) == (errors.IntegrityError, Outcome.NOT_APPLIED)
    assert (session.transaction.is_lost, session.node, sim.told.notices) == (True, None, [])


# Rows that stay after an error.

FAILS_HALFWAY = "INSERT OR FAIL INTO t VALUES (1), (2), (1)"


@pytest.mark.parametrize("kind", [OLDEST, NEWEST], ids=str)
def test_rows_that_stay_under_fail_are_reported_as_applied(sim, kind):
    sim.kind = kind
    error = failure(sim.session(), FAILS_HALFWAY)
    assert (error.outcome, error.stays, error.message, sim.rows) == (Outcome.APPLIED, True, Facts(2), [1, 2])


def test_rows_that_stay_in_a_transaction_are_not_applied_yet(sim):
    error = failure(sim.session("BEGIN"), FAILS_HALFWAY)
    assert (error.outcome, error.stays, sim.rows) == (Outcome.NOT_APPLIED, True, [])


@pytest.mark.parametrize(("script", "outcome", "code"), [([], Outcome.UNKNOWN, 5), (["BEGIN"], Outcome.NOT_APPLIED, 1)])
def test_if_the_node_cannot_be_asked_rows_may_stay_or_the_transaction_is_lost(sim, script, outcome, code):
    session = sim.session(*script)
    sim.fail("SELECT changes()", CRASH)
    error = failure(session, FAILS_HALFWAY)
    assert (type(error), error.outcome, error.exit_code) == (errors.IntegrityError, outcome, code)
    assert (session.node, session.transaction.is_lost) == (None, bool(script))


@pytest.mark.parametrize("sql", ["CREATE UNIQUE INDEX i ON t (a > 0)", "INSERT INTO nowhere VALUES (1)"])
def test_the_rows_of_an_earlier_statement_are_not_taken_for_the_remains_of_a_failed_one(sim, sql):
    error = failure(sim.session(INSERT, OTHER_INSERT), sql)
    assert (error.outcome, error.stays) == (Outcome.NOT_APPLIED, False)


# Another writer.


@pytest.mark.parametrize("was_locked_before", [False, True])
def test_the_busy_timeout_begins_anew_after_an_election(sim, was_locked_before):
    session = sim.session()
    four_seconds = [BUSY] * 400
    sim.fail(INSERT, *four_seconds * was_locked_before, NOT_LEADER.but(deposes=False, then=sim.depose), *four_seconds)
    session.run(INSERT)
    assert sim.rows == [1]


def test_the_wait_for_a_writer_does_not_use_up_the_wait_for_a_leader(sim):
    session = sim.session()
    session.limits.busy = 60
    sim.fail(INSERT, BUSY, BUSY.but(then=lambda: sim.clock.sleep(30)), NOT_LEADER)
    assert (session.run(INSERT).node, sim.rows) == (N2, [1])


def test_a_long_timeout_does_not_use_up_the_wait_for_a_leader(sim):
    session = sim.session()
    session.limits.step = 30
    sim.fail(SELECT, FROZEN)
    assert session.run(SELECT).node == N2


def test_a_write_waits_no_longer_than_the_busy_timeout(sim):
    session = sim.session("BEGIN", SELECT)
    session.limits.busy = 0.5
    sim.sqlite.execute("BEGIN IMMEDIATE")
    error = failure(session, INSERT)
    assert (type(error), error.outcome, error.advice) == (
        errors.Busy,
        Outcome.NOT_APPLIED,
        Facts("Another connection", "--busy-timeout", "health --write"),
    )
    assert 0.4 <= sim.clock.elapsed <= 0.5
    assert (session.transaction.is_open, session.transaction.only_reads) == (True, True)


@pytest.mark.parametrize(("code", "is_blamed"), [(5, True), (517, False)])
def test_our_own_lost_connection_is_blamed_for_a_lock_but_not_for_an_old_snapshot(sim, code, is_blamed):
    session = sim.session()
    session.limits.busy = 0
    sim.network.lost_locks.note(N1, "db")
    sim.fail(INSERT, Fault(Failure(code, "database is locked")))
    assert (failure(session, INSERT).advice == Facts(N1)) == is_blamed


def test_a_transaction_with_an_old_snapshot_does_not_wait(sim):
    session = sim.session("BEGIN", SELECT)
    sim.fail(INSERT, Fault(Failure(517, "database is locked")))
    assert (type(failure(session, INSERT)), sim.count(INSERT)) == (errors.BusySnapshot, 1)


# Long results.


@pytest.mark.parametrize(
    ("script", "expected", "effects"),
    [
        ([], ReadCutOff, (Effect.INCOMPLETE_RESULT,)),
        (["BEGIN"], errors.TransactionLost, (Effect.TRANSACTION_LOST, Effect.INCOMPLETE_RESULT)),
    ],
)
def test_a_result_that_breaks_off_is_incomplete_and_is_not_run_again(sim, script, expected, effects):
    session = sim.session(*script)
    sim.fail(MANY_ROWS, LEADERSHIP_LOST.but(pages=1))
    pages = session.run(MANY_ROWS).pages
    assert next(pages)[0] == (1,)
    sim.told.waits.clear()
    with pytest.raises(expected) as caught:
        next(pages)
    assert (caught.value.effects, caught.value.statement, sim.count(MANY_ROWS)) == (effects, MANY_ROWS, 1)
    assert (session.node, session.transaction.is_lost, sim.told.waits) == (None, bool(script), [""])


def test_an_error_in_a_late_row_leaves_the_transaction_open(sim):
    session = sim.session("BEGIN", INSERT)
    sim.fail(MANY_ROWS, Fault(Failure(1, "integer overflow"), pages=1))
    assert failure(session, MANY_ROWS).effects == (Effect.INCOMPLETE_RESULT,)
    session.run("COMMIT")
    assert sim.rows == [1]


def test_a_result_that_a_later_statement_has_cut_off_does_not_seem_complete(sim):
    session = sim.session()
    result = session.run(MANY_ROWS)
    session.run("BEGIN")
    with pytest.raises(ReadCutOff) as caught:
        result.fetchall()
    assert (caught.value.node, caught.value.statement, caught.value.effects) == (N1, MANY_ROWS, ())
    assert session.transaction.is_open


RETURNS_MANY = f"INSERT INTO t {MANY_ROWS} RETURNING a"


@pytest.mark.parametrize(("fault", "expected"), [(LEADERSHIP_LOST, LeadershipLost), (CRASH, ConnectionLost)])
def test_a_write_that_returns_rows_has_not_succeeded_before_the_last_one(sim, fault, expected):
    sim.kind = V1_18_2
    session = sim.session(unsafe=True)
    sim.fail(RETURNS_MANY, fault.but(pages=1))
    with pytest.raises(expected) as caught:
        session.run(RETURNS_MANY)
    assert (caught.value.outcome, caught.value.exit_code) == (Outcome.UNKNOWN, 5)


def test_all_rows_of_a_write_have_arrived_before_any_is_shown(sim):
    sim.kind = V1_18_2
    session = sim.session(unsafe=True)
    result = session.run(RETURNS_MANY)
    result.close()  # as a pager does that is closed early
    assert (session.node, len(result.fetchall())) == (N1, 700)


def test_a_write_whose_rows_nobody_has_read_is_unknown(sim):
    session = sim.session()
    sim.fail(INSERT, Fault(Failure(100, "another row available")))
    assert failure(session, INSERT).outcome is Outcome.UNKNOWN


IN_CHECKPOINT = Fault(Failure(5, "checkpoint in progress"))


def test_a_checkpoint_that_does_not_end_is_reported_as_busy(sim):
    with sim.network.connect(N1, 0.1) as connection:
        connection.open("db")
        sim.fail(INSERT, *[IN_CHECKPOINT] * 100)
        with pytest.raises(errors.Busy, match="checkpoint"):
            connection.exec(INSERT)
    assert sim.rows == []
