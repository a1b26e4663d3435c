"""Every way of retrying leaves behind what may have stopped a node, and goes on with what cannot have."""

import pytest

from dqshell.driver import run_transaction
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.pep249.connection import Connection
from dqshell.errors import NotApplied, Outcome, ReadCutOff, TransactionLost
from dqshell.sqltext.statement import Statement
from dqshell.wire.messages import Failure
from tests.cli.conftest import on_sim
from tests.driver.simulated import CRASH, DROPPED, FROZEN, N1, N2, NOT_LEADER, Fault
from tests.facts import Facts

__all__ = ["on_sim"]

# SQLite runs it in a moment, so a test that fails does not hang.
LONG = "SELECT count(*) FROM wide a, wide b"
UNJUDGED = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 9) SELECT count(*) FROM c"
LOOKUP = "SELECT n FROM wide WHERE rowid = 7"
STOPPED = Fault(Failure(9, "interrupted"), deposes=True)


@pytest.fixture(autouse=True)
def _wide(sim):
    sim.sqlite.execute(f"CREATE TABLE wide AS {UNJUDGED.replace('< 9', '< 2000').replace('count(*)', 'n')}")


def nodes_that_got(sim, sql):
    return [node for node, request in sim.requests if sql in request]


@pytest.mark.parametrize("fault", [FROZEN, STOPPED])
@pytest.mark.parametrize(("sql", "why"), [(LONG, "wide"), (UNJUDGED, "cannot be estimated")])
def test_a_long_query_reaches_one_node(sim, sql, why, fault):
    session = sim.session()
    sim.fail(sql, fault)
    with pytest.raises(ReadCutOff) as raised:
        session.run(sql)
    assert raised.value.advice == Facts("not retried", N1, why)
    assert (nodes_that_got(sim, sql), sim.told.notices) == ([N1], [])


@pytest.mark.parametrize(("sql", "fault"), [(LOOKUP, FROZEN), (LOOKUP, STOPPED), (LONG, NOT_LEADER), (LONG, DROPPED)])
def test_what_cannot_be_the_cause_goes_on(sim, sql, fault):
    session = sim.session()
    sim.fail(sql, fault)
    assert session.run(sql).fetchall() == sim.sqlite.execute(sql).fetchall()
    assert len(nodes_that_got(sim, sql)) == 2


def test_nothing_is_estimated_without_a_failure(sim):
    sim.session().run(LONG).fetchall()
    assert sim.count("EXPLAIN") == 0


def test_an_earlier_suspect_does_not_stop_other_work(sim):
    session = sim.session()
    sim.fail(LONG, FROZEN)
    with pytest.raises(ReadCutOff):
        session.run(LONG)
    sim.fail(LOOKUP, NOT_LEADER)
    assert session.run(LOOKUP).fetchall() == [(7,)]


def test_a_long_query_behind_a_lookup_is_not_sent_along_again(sim):
    session = sim.session()
    sim.fail(LOOKUP, FROZEN)
    with pytest.raises(ReadCutOff) as raised:
        session.run(LOOKUP, behind=[Statement(LONG)])
    assert raised.value.advice == Facts("later query", "wide")
    assert N2 not in nodes_that_got(sim, LONG)


def test_a_long_write_with_a_token_is_settled_and_not_repeated(sim):
    session = sim.session(exactly_once=True)
    sim.fail(LONG, FROZEN)
    with pytest.raises(NotApplied) as raised:
        session.run(f"INSERT INTO t {LONG}")
    assert (raised.value.outcome, raised.value.advice) == (Outcome.NOT_APPLIED, Facts("wide"))
    assert (nodes_that_got(sim, LONG), sim.rows) == ([N1], [])


def test_the_user_is_not_told_to_repeat_such_a_transaction(sim):
    session = sim.session("BEGIN")
    sim.fail(LONG, FROZEN)
    with pytest.raises(TransactionLost) as raised:
        session.run(LONG)
    assert raised.value.advice == Facts("check it", "wide")


def transact(sim, *script, **options):
    run_transaction(Connection(sim.session(**options)), lambda connection: [*map(connection.execute, script)])


@pytest.mark.parametrize("is_killed", [False, True])
def test_run_transaction_does_not_repeat_a_long_statement(sim, is_killed):
    sim.fail(LONG, CRASH.but(then=lambda: sim.clock.sleep(3)) if is_killed else FROZEN)
    with pytest.raises(TransactionLost):
        transact(sim, f"INSERT INTO t {LONG}")
    assert (nodes_that_got(sim, LONG), sim.rows) == ([N1], [])


@pytest.mark.parametrize("fault", [FROZEN, CRASH, NOT_LEADER])
def test_run_transaction_repeats_a_short_one(sim, fault):
    sim.fail("VALUES (2)", fault)
    transact(sim, "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)")
    assert sim.rows == [1, 2]


def test_rows_that_were_lost_with_the_transaction_count(sim):
    sim.fail("FROM t x, t y", FROZEN)
    with pytest.raises(TransactionLost):
        transact(sim, "INSERT INTO t SELECT n FROM wide", "SELECT count(*) FROM t x, t y")
    assert nodes_that_got(sim, "FROM t x, t y") == [N1]


def test_an_unguarded_statement_crashes_only_one_node(sim):
    sim.fail(LOOKUP, CRASH)
    with pytest.raises(TransactionLost):
        transact(sim, LOOKUP, unsafe=True)
    assert nodes_that_got(sim, LOOKUP) == [N1]


@pytest.mark.parametrize("has_trigger", [False, True])
def test_a_batch_goes_on_unless_a_trigger_may_have_blocked_the_node(sim, has_trigger):
    if has_trigger:
        sim.sqlite.execute(f"CREATE TRIGGER slow AFTER INSERT ON t BEGIN {LONG}; END")
    bulk = Bulk(sim.session(), "t", width=1)
    bulk.add([1])
    sim.fail("INSERT INTO t", FROZEN)
    if has_trigger:
        with pytest.raises(TransactionLost):
            bulk.flush()
    else:
        bulk.flush()
    assert sim.rows == ([] if has_trigger else [1])


@pytest.mark.parametrize(
    ("words", "fault"),
    [
        ([f".watch 0.1 {LONG}"], FROZEN),
        ([f".watch 0.1 {LONG}"], CRASH),
        (["--yes", "--exactly-once", "--transaction", f"INSERT INTO t {LONG}"], FROZEN),
    ],
)
def test_the_program_does_not_repeat_it(sim, on_sim, words, fault):
    sim.fail(LONG, fault)
    done = on_sim("db", *words)
    assert (done.code, done.stderr, nodes_that_got(sim, LONG)) == (4, Facts("not retried"), [N1]), done


@pytest.mark.parametrize("fault", [FROZEN, CRASH])
def test_a_watched_lookup_outlasts_its_leader(sim, on_sim, fault):
    def end_later():
        sim.fail(LOOKUP, None, None, Fault(Failure(1, "the end")))

    sim.fail(LOOKUP, None, fault.but(then=end_later))
    done = on_sim("db", f".watch 0.1 {LOOKUP}")
    assert (done.stderr, done.stdout.splitlines().count("7") > 1) == (Facts("the end"), True), done


@pytest.mark.parametrize("is_back", [False, True])
def test_keep_going_sends_no_second_long_query_while_the_node_is_missing(sim, on_sim, is_back):
    sim.fail(LONG, FROZEN if is_back else FROZEN.but(then=lambda: sim.down.add(N1)))
    done = on_sim("db", "--keep-going", f"{LONG}; {LONG} WHERE a.n > 0; {LOOKUP}")
    assert (done.code, done.stdout) == (4, "4000000\n7\n" if is_back else "7\n"), done
