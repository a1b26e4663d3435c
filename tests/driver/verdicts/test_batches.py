"""How an import and `executemany` divide their rows into transactions and requests."""

from __future__ import annotations

import pytest

from dqshell import errors
from dqshell.driver.bulk.batch import DEFAULT
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.bulk.pack import Pack
from dqshell.driver.pep249.executemany import ManyRows
from dqshell.driver.sessions.counters import Counters
from dqshell.errors import Outcome
from dqshell.errors.classes import Cancelled, LeadershipLost
from dqshell.sqltext.statement import Statement
from dqshell.system import interrupts
from tests.driver.simulated import LEADERSHIP_LOST, Fault
from tests.driver.verdicts.test_many_rows import (
    FULL,
    INSERT,
    REFUSALS,
    bulk_of,
    failed_load,
    failed_many,
    in_u,
    load,
    many,
    rows_of,
)


@pytest.mark.parametrize(("limit", "count"), [({}, 10_000), ({"rows": 1}, 1), ({"size": 9}, 2)])
def test_a_batch_is_committed_with_the_row_that_reaches_its_limit(sim, limit, count):
    bulk = Bulk(sim.session(), "t", width=1, **limit)
    for value in range(1, count):
        bulk.add([value])
    assert bulk.applied == 0
    bulk.add([-1])
    assert bulk.applied == count


def test_good_rows_cost_one_transaction_without_savepoints_and_no_rows_cost_none(sim):
    bulk = bulk_of(sim.session())
    load(bulk, [1, 2, 3])
    assert [sql.split()[0] for _, sql in sim.requests if "PRAGMA" not in sql] == [
        "BEGIN",
        "PREPARE",
        "INSERT",
        "COMMIT",
    ]


def test_a_statement_is_not_prepared_for_an_unusual_number_of_rows(sim):
    load(bulk_of(sim.session(), rows=9), range(5))
    assert (sim.count("PREPARE"), sim.count(INSERT)) == (0, 1)


def test_values_go_into_the_named_columns(sim):
    bulk = Bulk(sim.session("CREATE TABLE u (a, b)"), "u", columns=["b", "a"])
    bulk.add([1, 2])
    bulk.flush()
    assert in_u(sim) == [2]


def test_the_caller_can_work_while_the_rows_and_their_commit_are_awaited(sim):
    awaited = []
    load(bulk_of(sim.session(), meanwhile=lambda: awaited.append(sim.requests[-1][1].split()[0])), [1])
    assert awaited == ["INSERT", "COMMIT"]


# Bad rows.


def load_wide(sim, refusal, width, values):
    """The values of each row after the first are dropped on the way, but fewer rows fit into a statement."""
    sim.sqlite.executescript(REFUSALS[refusal])
    bulk = Bulk(sim.session(), around=("INSERT INTO u SELECT column1 FROM (VALUES", ")"), width=width, reject=bool)
    for value in values:
        bulk.add([value] * width)
    bulk.flush()


@pytest.mark.parametrize(("width", "commits"), [(1, 3), (5, 2)])
def test_bad_rows_are_looked_for_in_transactions_of_at_most_500_rows(sim, width, commits):
    load_wide(sim, "check", width, range(-1, 519))
    assert (in_u(sim), sim.count("COMMIT")) == (list(range(519)), commits)


def test_a_row_that_ends_a_transaction_of_several_statements_costs_no_other_row(sim):
    load_wide(sim, "rollback", 85, range(-1, 5))
    assert in_u(sim) == list(range(5))


def test_the_rows_before_a_bad_one_stay_in_the_callers_transaction_and_it_is_named(sim):
    bulk = bulk_of(sim.session("BEGIN"))
    failed_load(bulk, [1, 1])
    assert (bulk.applied, bulk.stopped_at.origin) == (1, 2)


@pytest.mark.parametrize(("bad", "whole_statements"), [(5, 3), (6, 1)])
def test_rows_are_sent_singly_after_a_statement_of_which_more_than_a_quarter_was_bad(sim, bad, whole_statements):
    sim.sqlite.executescript(REFUSALS["check"])
    bulk = Bulk(sim.session("BEGIN"), "u", width=1, reject=bool)
    for _ in range(3):
        bulk.extend(Pack(range(-bad, 20 - bad), 1, int))
    bulk.flush()
    assert (bulk.applied, sim.count(",".join(["(?)"] * 20))) == (60 - 3 * bad, whole_statements)


# Failures.


@pytest.mark.usefixtures("hears")
@pytest.mark.parametrize("is_before", [True, False])
def test_a_failed_batch_is_rolled_back_once_although_ctrl_c_comes_just_before_or_after(sim, monkeypatch, is_before):
    def interrupt(_counters, statement, _result):
        if statement.sql == "ROLLBACK":
            raise Cancelled

    bulk = bulk_of(sim.session())
    sim.fail(INSERT, FULL)
    if is_before:
        monkeypatch.setattr(Counters, "failed", lambda _counters, error: error.code == 13 and interrupts.note())
    else:
        monkeypatch.setattr(Counters, "succeeded", interrupt)
    assert (type(failed_load(bulk, [1])), sim.count("ROLLBACK"), sim.is_locked) == (errors.Interrupted, 1, False)


def test_an_interrupted_batch_is_not_counted(sim):
    bulk = Bulk(sim.session(), "t", width=1)
    sim.fail(INSERT, None, Fault(Cancelled()))
    error = failed_load(bulk, range(600))
    assert (type(error), bulk.applied, bulk.settled, sim.rows) == (errors.Interrupted, 0, 0, [])


def test_a_batch_that_is_interrupted_in_the_search_for_bad_rows_is_not_counted(sim):
    rejected = []
    bulk = Bulk(sim.session(), "t", width=1, reject=rejected.append)
    sim.fail("RELEASE", None, Fault(Cancelled()))
    error = failed_load(bulk, [1, 1, 2, 3])
    assert (type(error), bulk.applied, bulk.settled, rejected, sim.rows) == (errors.Interrupted, 0, 0, [], [])


def test_a_missing_value_gets_the_default_of_its_column(sim):
    bulk = Bulk(sim.session(), "t", width=1, defaults={0: "6 * 7"})
    bulk.add([DEFAULT])
    bulk.flush()
    assert sim.rows == [42]


# executemany


@pytest.mark.parametrize(("padding", "commits"), [("", 1), ("€" * 1500, 2)], ids=["short", "long"])
def test_executemany_commits_its_rows_together_up_to_a_megabyte(sim, padding, commits):
    many(sim.session()).run([(f"{number}{padding}",) for number in range(300)])
    assert (len(sim.rows), sim.count("COMMIT")) == (300, commits)


def test_executemany_prepares_its_statement_once(sim):
    many(sim.session()).run(rows_of(1, 2))
    assert (sim.rows, sim.count("PREPARE")) == ([1, 2], 1)


def test_executemany_goes_on_after_a_row_that_was_settled_as_applied(sim):
    work = many(sim.session(exactly_once=True))
    sim.fail("COMMIT", LEADERSHIP_LOST.but(runs=True))
    work.run(rows_of(1, 2))
    assert sim.rows == [1, 2]


@pytest.mark.parametrize("sql", ["DELETE FROM t WHERE a = ?", "INSERT INTO t VALUES (?)"])
def test_executemany_sends_nothing_before_a_result_that_its_iterator_has_opened_is_read(sim, sql):
    def rows():
        sim.requests.append(("", "opened"))
        yield (1,)

    ManyRows(sim.session(), Statement(sql), lambda: sim.requests.append(("", "read"))).run(rows())
    assert sim.requests[sim.requests.index(("", "opened")) + 1] == ("", "read")


def test_an_iterator_that_has_met_the_failure_of_its_rows_can_raise_its_own_exception(sim):
    work = many(sim.session())

    def rows():
        yield (1,)
        sim.fail("COMMIT", LEADERSHIP_LOST)
        try:
            work.flush()
        except LeadershipLost as error:
            raise LookupError from error

    assert (failed_many(work, rows(), LookupError).__cause__.outcome, sim.count(INSERT)) == (Outcome.UNKNOWN, 1)
