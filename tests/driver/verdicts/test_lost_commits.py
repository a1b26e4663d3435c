"""Which commits count as large, and what is said and marked when one of them fails."""

import errno

import pytest

from dqshell import errors
from dqshell.driver import SPARE, ServerInfo
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.quirks.restart_marker import RestartMark, split_weight
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
    CRASH,
    CTRL_C,
    DROPPED,
    FROZEN,
    LEADERSHIP_LOST,
    N1,
    NEWEST,
    NOT_LEADER,
    STUCK,
    V1_18_2,
    V1_18_8,
    Fault,
    held_up,
)
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure, session_of
from tests.driver.verdicts.test_interruptions import raising
from tests.facts import Facts

LARGE_INSERT = f"INSERT INTO t {MANY_ROWS}"
LARGE = {
    "rows": [LARGE_INSERT],
    "transaction": ["BEGIN", LARGE_INSERT, "COMMIT"],
    "growth": ["INSERT INTO t VALUES (zeroblob(500000)) RETURNING 1"],
    "shrinking": ["DELETE FROM ballast"],
    "same size": [f"UPDATE ballast SET b = '{'x' * 500_000}'"],
    "index": ["CREATE INDEX i ON ballast (b)"],
    "alter": ["ALTER TABLE ballast ADD c"],
    "reindex": ["REINDEX"],
}


@pytest.fixture(autouse=True)
def large_database(sim):
    sim.kind = NEWEST
    sim.sqlite.execute("CREATE TABLE ballast AS SELECT zeroblob(500000) AS b")


def is_marked(sim):
    return split_weight(sim.weights.get(N1, 0))[1] is RestartMark.LOST_COMMIT


@pytest.mark.parametrize("name", LARGE)
def test_a_commit_that_succeeds_sets_no_weight_and_needs_no_other_connection(sim, name):
    session = sim.session()
    for sql in LARGE[name]:
        session.run(sql)
    assert (sim.weights, sim.count("OPEN"), sim.requests[-1][1], sim.is_locked) == ({}, 0, "COMMIT", False)


@pytest.mark.parametrize("name", LARGE)
def test_a_large_commit_that_loses_its_leader_marks_the_node_and_keeps_its_weight(sim, name):
    *first, last = LARGE[name]
    session = sim.session(*first)
    sim.weights[N1] = 7
    sim.fail("COMMIT", None, LEADERSHIP_LOST)
    assert failure(session, last).outcome is errors.Outcome.UNKNOWN
    assert (split_weight(sim.weights[N1]), sim.told.warnings) == ((7, RestartMark.LOST_COMMIT), [Facts("Restart", N1)])


@pytest.mark.parametrize("is_small", [False, True])
def test_a_vacuum_is_as_large_as_what_it_keeps(sim, is_small):
    session = sim.session()
    sim.sqlite.execute(f"DELETE FROM ballast WHERE {is_small}")
    sim.fail("VACUUM", LEADERSHIP_LOST)
    failure(session, "VACUUM")
    assert is_marked(sim) is not is_small


@pytest.mark.parametrize("before", [[], ["UPDATE t SET a = a WHERE a < 9"] * 2, ["UPDATE t SET a = a"], ["reconnect"]])
@pytest.mark.parametrize("rows", [499, 500])
def test_a_commit_is_large_from_500_rows_on_whatever_came_before(sim, before, rows):
    sim.sqlite.execute(LARGE_INSERT)
    if before == ["reconnect"]:
        session = sim.session("UPDATE t SET a = a", "BEGIN", "ALTER TABLE t ADD b", "DELETE FROM t")
        session.close()
    else:
        session = sim.session(*before)
    session.run(f"DELETE FROM t WHERE a <= {rows}")
    assert sim.count("COMMIT") == 1 + (rows == 500)


@pytest.mark.parametrize("value", ["x", b"x"])
@pytest.mark.parametrize("kind", [list, tuple])
@pytest.mark.parametrize(("size", "is_large"), [(400_000, False), (410_000, True)])
def test_the_size_of_parameters_counts(sim, value, kind, size, is_large):
    sim.session().run("UPDATE ballast SET b = ? WHERE ?", kind([value * size, 1]))
    assert sim.count("COMMIT") == 1 + is_large


@pytest.mark.parametrize(
    ("kind", "voters", "unsafe", "marks"),
    [(NEWEST, 2, False, True), (NEWEST, 1, False, False), (NEWEST, 3, True, False), (V1_18_2, 3, False, False)],
)
def test_only_a_node_that_can_keep_a_lost_commit_is_asked_for_sizes_and_marked(sim, kind, voters, unsafe, marks):
    sim.kind = kind
    sim.members[voters:] = [ServerInfo(one.id, one.address, SPARE) for one in sim.members[voters:]]
    with sim.session(unsafe=unsafe).elsewhere("db") as session:
        session.run(LARGE_INSERT)
        sim.fail("VACUUM", LEADERSHIP_LOST)
        failure(session, "VACUUM")
    assert (sim.count("freelist_count") > 0, is_marked(sim)) == (marks, marks)


@pytest.mark.parametrize("exactly_once", [False, True])
@pytest.mark.parametrize("value", ["'refused'", f"'refused {'x' * 500_000}'"], ids=["small", "large"])
def test_a_write_that_is_refused_for_its_column_is_not_taken_for_the_check(sim, exactly_once, value):
    sim.kind = V1_18_8
    error = failure(sim.session(exactly_once=exactly_once), f"INSERT INTO t VALUES ({value})")
    assert (error.outcome, error.exit_code, sim.is_locked, sim.rows) == (errors.Outcome.NOT_APPLIED, 1, False, [])


@pytest.mark.parametrize(("sql", "passing"), [(LARGE_INSERT, [None]), (f"{INSERT} RETURNING a", [])])
def test_after_ctrl_c_our_own_commit_waits_for_its_answer(sim, sql, passing):
    session = sim.session()
    sim.fail("COMMIT", *passing, held_up(CTRL_C.answer))
    session.run(sql)
    assert (sim.rows[0], sim.told.warnings) == (1, [])


@pytest.mark.parametrize("is_down", [False, True])
def test_behind_a_tunnel_the_node_may_have_outlived_its_connection(sim, is_down):
    session = sim.session()
    sim.streams[0].is_relayed, sim.down = True, {N1} if is_down else set()
    sim.fail("COMMIT", None, CRASH)
    failure(session, LARGE_INSERT)
    [warning] = sim.told.warnings
    assert (warning, is_marked(sim), "not be marked" in warning) == (Facts("failed or lost"), not is_down, is_down)


def test_a_node_that_has_lost_the_leadership_before_the_commit_is_not_marked(sim):
    session = sim.session("BEGIN", LARGE_INSERT)
    sim.depose(0)
    assert (type(failure(session, "COMMIT")), sim.weights, sim.told.warnings) == (errors.TransactionLost, {}, [])


@pytest.mark.parametrize(
    ("fault", "marks", "warning"),
    [
        (CRASH, False, ""),
        (CTRL_C, False, "goes on"),
        (DROPPED, False, "goes on"),
        (STUCK, False, "goes on"),
        (FROZEN, True, "may keep"),
        (LEADERSHIP_LOST.but(deposes=False), True, "may keep"),
    ],
)
def test_without_an_answer_only_a_node_that_was_deposed_is_marked(sim, fault, marks, warning):
    session = session_of(sim)
    sim.fail("COMMIT", None, fault)
    failure(session, LARGE_INSERT)
    assert (is_marked(sim), sim.told.warnings) == (marks, [Facts(warning)] if warning else [])


def test_a_node_that_may_have_kept_a_refused_commit_gets_no_write_before_its_restart(sim):
    session = sim.session("BEGIN", LARGE_INSERT)
    sim.fail("COMMIT", None, NOT_LEADER.but(deposes=False))
    failure(session, "COMMIT")
    assert (session.run(SELECT).fetchall(), type(failure(session, INSERT))) == ([], errors.Refused)
    marked = sim.weights.pop(N1)
    session.run(INSERT)
    sim.weights[N1] = marked  # by somebody else
    assert session.run("DELETE FROM t").rows_affected == 1


def batch_of_an_import(sim, fault):
    bulk = Bulk(sim.session(exactly_once=True), "t", width=1)
    for number in range(600):
        bulk.add([number])
    sim.fail("COMMIT", None, fault)
    return bulk


@pytest.mark.parametrize("is_applied", [False, True])
def test_an_import_marks_the_node_only_if_the_cluster_lacks_the_batch(sim, is_applied):
    bulk = batch_of_an_import(sim, LEADERSHIP_LOST.but(runs=is_applied))
    bulk.flush()
    assert (bulk.applied, len(sim.rows), is_marked(sim)) == (600, 600, not is_applied)


def test_a_node_that_leads_again_and_lacks_the_token_has_kept_nothing(sim):
    batch_of_an_import(sim, LEADERSHIP_LOST.but(deposes=False)).flush()
    assert (len(sim.rows), sim.weights, sim.told.warnings) == (600, {}, [])


def test_a_token_is_not_believed_on_a_node_that_may_be_alone_in_having_it(sim):
    bulk = batch_of_an_import(sim, Fault(Failure(9, "interrupted"), runs=True))
    with pytest.raises(errors.OutcomeUnknown):
        bulk.flush()
    assert (bulk.applied, bulk.doubtful, is_marked(sim)) == (0, 600, True)


def test_a_commit_whose_token_was_not_looked_for_may_still_be_running(sim):
    bulk = batch_of_an_import(sim, DROPPED.but(then=lambda: sim.fail("OPEN", CTRL_C)))
    with pytest.raises(errors.OutcomeUnknown):
        bulk.flush()
    assert (is_marked(sim), sim.told.warnings) == (False, [Facts("goes on")])


def test_a_large_write_with_a_token_keeps_its_values(sim):
    session = sim.session(exactly_once=True)
    session.run("INSERT INTO t VALUES (length(?)) /* open", [bytes(500_000)])
    assert sim.rows == [500_000]


def test_a_large_commit_that_could_not_be_sent_marks_nobody(sim):
    session = sim.session("BEGIN", LARGE_INSERT)
    breaks = held_up().but(
        then=lambda: setattr(sim.streams[0], "send", raising(BrokenPipeError(errno.EPIPE, "Broken pipe")))
    )
    sim.fail("COMMIT", breaks)
    assert (type(failure(session, "COMMIT")), sim.weights, sim.told.warnings) == (errors.TransactionLost, {}, [])


def test_a_program_that_ends_during_a_large_commit_is_warned(sim):
    session = sim.session()
    sim.fail("COMMIT", None, Fault(SystemExit()))
    with pytest.raises(SystemExit):
        session.run(LARGE_INSERT)
    assert sim.told.warnings == [Facts("goes on")]


def test_a_node_whose_commit_the_cluster_lacks_gets_no_write_when_it_leads_again(sim):
    session = sim.session(exactly_once=True)
    sim.fail("COMMIT", None, LEADERSHIP_LOST)
    session.run(LARGE_INSERT)
    sim.leader = N1
    assert (type(failure(session, "DELETE FROM t")), len(sim.rows)) == (errors.Refused, 700)


@pytest.mark.parametrize("is_in_checkpoint", [False, True])
def test_a_transaction_begins_once_although_its_check_is_repeated(sim, is_in_checkpoint):
    session = sim.session()
    if is_in_checkpoint:
        sim.fail("dqshell_measured", Fault(Failure(5, "checkpoint in progress")))
    for sql in "SAVEPOINT a", INSERT, "RELEASE a":
        session.run(sql)
    assert (sim.rows, sim.is_locked, sim.count("SAVEPOINT")) == ([1], False, 1 + is_in_checkpoint)
