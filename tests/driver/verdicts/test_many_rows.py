"""What an import and `executemany` report about their rows, held against the rows that are in the table."""

import pytest

from dqshell import errors
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.pep249.executemany import ManyRows, after_changes
from dqshell.driver.sessions.counters import Counters
from dqshell.driver.sessions.transaction import TransactionState
from dqshell.errors import Error, Outcome
from dqshell.errors.classes import Cancelled, LeadershipLost, NotLeader, PartlyDone
from dqshell.errors.facts import Effect, Partial
from dqshell.sqltext.statement import Statement
from dqshell.system import interrupts
from dqshell.wire.messages import Failure
from tests.driver.simulated import BUSY, CRASH, CTRL_C, LEADERSHIP_LOST, NOT_LEADER, Fault
from tests.facts import Facts

INSERT = "INSERT INTO t"
FULL = Fault(Failure(13, "database or disk is full"))


def load(bulk, values):
    for line, value in enumerate(values, 1):
        bulk.add([value], line)
    bulk.flush()


def failed_load(bulk, values):
    with pytest.raises(Error) as caught:
        load(bulk, values)
    return caught.value


def counts(bulk):
    return bulk.applied, bulk.settled, bulk.doubtful, bulk.pending


def bulk_of(session, **options):
    return Bulk(session, "t", width=1, **{"rows": 3, **options})


@pytest.mark.parametrize("during", ["BEGIN", INSERT, "COMMIT"])
def test_a_batch_that_the_leader_refuses_is_sent_to_the_next_one(sim, during):
    bulk = bulk_of(sim.session())
    sim.fail(during, None, NOT_LEADER)
    load(bulk, range(7))
    assert (sim.rows, counts(bulk)) == (list(range(7)), (7, 7, 0, 0))


@pytest.mark.parametrize(
    ("faults", "is_applied"),
    [
        ([LEADERSHIP_LOST] * 5, True),
        ([LEADERSHIP_LOST] * 6, False),
        ([NOT_LEADER, CRASH, NOT_LEADER], True),
        ([CRASH, NOT_LEADER, CRASH], False),
    ],
)
def test_a_batch_is_given_up_after_six_leaders_or_two_crashes(sim, faults, is_applied):
    session = sim.session()
    bulk = bulk_of(session)
    sim.fail(INSERT, *faults)
    if is_applied:
        load(bulk, [1])
        assert sim.clock.pauses == pytest.approx([0.02, 0.04, 0.06, 0.08, 0.1][: len(faults)])
    else:
        assert type(failed_load(bulk, [1])) is errors.TransactionLost
    assert (sim.rows, counts(bulk)) == (([1], (1, 1, 0, 0)) if is_applied else ([], (0, 0, 0, 0)))
    assert (session.transaction.is_lost, sim.count(INSERT)) == (False, len(faults) + is_applied)


@pytest.mark.parametrize("fault", [LEADERSHIP_LOST, CRASH.but(runs=True), CTRL_C])
def test_the_rows_of_an_unanswered_commit_are_doubtful_and_not_sent_again(sim, fault):
    bulk = bulk_of(sim.session())
    sim.fail("COMMIT", None, fault)
    assert failed_load(bulk, range(5)).outcome is Outcome.UNKNOWN
    assert (counts(bulk), sim.count(INSERT)) == ((3, 3, 2, 0), 2)


@pytest.mark.parametrize("skips", [False, True])
def test_bad_rows_of_a_doubtful_batch_are_reported_and_counted(sim, skips):
    rejected = []
    bulk = bulk_of(sim.session(), reject=rejected.append if skips else None)
    sim.fail("COMMIT", LEADERSHIP_LOST)
    assert failed_load(bulk, [1, 1, 2]).outcome is Outcome.UNKNOWN
    assert (counts(bulk), [one.origin for one in rejected]) == (((0, 0, 3, 0), [2]) if skips else ((0, 0, 1, 0), []))


@pytest.mark.parametrize("after", [INSERT, "COMMIT"])
def test_an_interrupted_batch_is_counted_only_if_it_was_committed(sim, monkeypatch, after):
    def interrupt(_counters, statement, _result):
        if statement.sql.startswith(after):
            raise Cancelled

    bulk = bulk_of(sim.session())
    monkeypatch.setattr(Counters, "succeeded", interrupt)
    error = failed_load(bulk, [1, 2])
    assert (type(error), error.outcome) == (errors.Interrupted, Outcome.NOT_APPLIED), "about the rest"
    assert (sim.rows, counts(bulk)) == (([1, 2], (2, 2, 0, 0)) if after == "COMMIT" else ([], (0, 0, 0, 0)))


def test_a_committed_batch_is_also_counted_after_system_exit(sim, monkeypatch):
    def leave(_counters, statement, _result):
        if statement.sql == "COMMIT":
            raise SystemExit

    work = many(sim.session())
    monkeypatch.setattr(Counters, "succeeded", leave)
    error = failed_many(work, rows_of(*range(9)), SystemExit)
    assert (error.outcome, error.partial.done, work.changed) == (Outcome.APPLIED, Facts(9), 9)
    assert sim.rows == list(range(9))


def test_ctrl_c_during_the_rollback_of_a_batch_leaves_no_transaction(sim):
    session = sim.session()
    sim.fail(INSERT, FULL)
    sim.fail("ROLLBACK", CTRL_C)
    error = failed_load(bulk_of(session), [1])
    assert (type(error), error.statement, error.effects) == (errors.Interrupted, None, ())
    assert session.transaction.state is TransactionState.DISCONNECTED


def test_a_rollback_that_fails_does_not_hide_why_the_batch_failed(sim):
    sim.fail(INSERT, FULL)
    sim.fail("ROLLBACK", Fault(Failure(1, "cannot rollback")))
    assert failed_load(bulk_of(sim.session()), [1]).code == 13


@pytest.mark.parametrize("is_careful", [False, True])
def test_a_full_disk_is_not_blamed_on_a_row(sim, is_careful):
    rejected = []
    bulk = bulk_of(sim.session(), reject=rejected.append)
    sim.fail(INSERT, *[None] * is_careful, FULL)
    assert failed_load(bulk, [1, 1]).code == 13
    assert (rejected, sim.rows, counts(bulk), sim.is_locked) == ([], [], (0, 0, 0, 0), False)


def test_a_batch_that_meets_another_writer_goes_on_with_the_rows_that_were_refused(sim):
    bulk = bulk_of(sim.session("BEGIN"), rows=600, careless=True)
    sim.fail(INSERT, None, BUSY)
    load(bulk, range(520))
    assert (counts(bulk), sim.count(INSERT), sim.rows) == ((520, 520, 0, 0), 4, [])


# Each table refuses negative numbers in its own way.
REFUSALS = {
    "check": "CREATE TABLE u (a CHECK (a >= 0))",
    "fail": "CREATE TABLE u (a); "
    "CREATE TRIGGER g AFTER INSERT ON u WHEN new.a < 0 BEGIN SELECT RAISE(FAIL, 'CHECK'); END",
    "rollback": "CREATE TABLE u (a); "
    "CREATE TRIGGER g AFTER INSERT ON u WHEN new.a < 0 BEGIN SELECT RAISE(ROLLBACK, 'CHECK'); END",
    "at the commit": "CREATE TABLE u (a REFERENCES t (a) DEFERRABLE INITIALLY DEFERRED); "
    "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 600) INSERT INTO t SELECT i FROM n",
}


def in_u(sim):
    return [value for (value,) in sim.sqlite.execute("SELECT a FROM u ORDER BY rowid")]


@pytest.mark.parametrize("skips", [False, True])
@pytest.mark.parametrize(("count", "bad"), [(1, [0]), (7, [2, 3, 6]), (530, [259, 529])])
@pytest.mark.parametrize("refusal", REFUSALS)
def test_each_row_is_either_in_the_table_or_reported_as_bad(sim, refusal, count, bad, skips):
    sim.sqlite.executescript(REFUSALS[refusal])
    values = [-1 if at in bad else at for at in range(count)]
    rejected = []
    bulk = Bulk(sim.session("PRAGMA foreign_keys = ON"), "u", width=1, reject=rejected.append if skips else None)
    if skips:
        load(bulk, values)
        good, lines = [value for value in values if value >= 0], [at + 1 for at in bad]
    else:
        assert failed_load(bulk, values) is bulk.stopped_at.error
        good, lines, rejected = values[: bad[0]], [bad[0] + 1], [bulk.stopped_at]
    assert (in_u(sim), [(one.origin, list(one.row)) for one in rejected]) == (good, [(line, [-1]) for line in lines])
    assert (counts(bulk), sim.is_locked, sim.told.notices) == ((len(good), count if skips else bad[0], 0, 0), False, [])


@pytest.mark.parametrize("fault", [Fault(Failure(1, "malformed JSON")), Fault(Failure(20, "datatype mismatch")), None])
def test_a_value_that_the_server_or_the_protocol_refuses_is_a_bad_row(sim, fault):
    rejected = []
    bulk = bulk_of(sim.session(), reject=rejected.append)
    sim.fail(INSERT, fault, fault)
    load(bulk, [1 if fault else 1 << 70])
    assert (len(rejected), counts(bulk), sim.count("COMMIT")) == (1, (0, 1, 0, 0), 0)
    assert (sim.count("SAVEPOINT") > 0) == (fault is not None), "only a row that can be sent needs one"


@pytest.mark.parametrize("faults", [["COMMIT", NOT_LEADER], [INSERT, None, NOT_LEADER]], ids=["commit", "insert"])
def test_a_careful_batch_that_is_sent_again_counts_no_row_twice(sim, faults):
    rejected = []
    bulk = bulk_of(sim.session(), reject=rejected.append)
    sim.fail(*faults)
    load(bulk, [1, 1, 2])
    assert (sim.rows, len(rejected), counts(bulk)) == ([1, 2], 1, (2, 3, 0, 0))


def test_a_row_that_was_bad_only_for_the_former_leader_is_not_reported(sim):
    sim.sqlite.execute("INSERT INTO t VALUES (2)")
    bulk = bulk_of(sim.session())
    sim.fail("COMMIT", NOT_LEADER.but(then=lambda: sim.sqlite.execute("DELETE FROM t")))
    load(bulk, [1, 2])
    assert (sim.rows, counts(bulk)) == ([1, 2], (2, 2, 0, 0))


@pytest.mark.parametrize("is_careful", [False, True])
def test_rows_that_a_conflict_clause_ignores_are_settled_but_not_applied(sim, is_careful):
    bulk = Bulk(sim.session(*["BEGIN"] * is_careful), around=("INSERT OR IGNORE INTO t VALUES", ""), width=1)
    load(bulk, [1, 1, 2])
    assert counts(bulk) == (2, 3, 0, 0)


def test_rows_that_go_through_a_view_count_as_applied(sim):
    sim.sqlite.executescript(
        "CREATE VIEW v AS SELECT a FROM t; "
        "CREATE TRIGGER g INSTEAD OF INSERT ON v BEGIN INSERT INTO t VALUES (new.a); END"
    )
    bulk = Bulk(sim.session(), "v", width=1, is_view=True)
    load(bulk, [1, 2])
    assert (sim.rows, bulk.applied) == ([1, 2], 2)


@pytest.mark.parametrize("careless", [False, True])
@pytest.mark.parametrize("refusal", ["check", "fail", "rollback"])
def test_a_bad_row_says_whether_it_has_ended_the_callers_transaction(sim, refusal, careless):
    sim.sqlite.executescript(REFUSALS[refusal])
    session = sim.session("BEGIN")
    error = failed_load(Bulk(session, "u", width=1, careless=careless), [1, -1, 2])
    has_ended = refusal == "rollback"
    assert (type(error), error.outcome, error.stays) == (errors.IntegrityError, Outcome.NOT_APPLIED, False)
    assert (error.effects == (Effect.TRANSACTION_ROLLED_BACK,), session.transaction.is_open) == (
        has_ended,
        not has_ended,
    )
    assert (in_u(sim), sim.count("SAVEPOINT") == 0) == ([], careless)
    if not (has_ended or careless):
        assert session.transaction.openers == ["BEGIN"]
        session.run("COMMIT")
        assert in_u(sim) == [1]


def load_wide(sim, refusal, width, values):
    """The values of each row after the first are dropped on the way, but fewer rows fit into a statement."""
    sim.sqlite.executescript(REFUSALS[refusal])
    bulk = Bulk(sim.session(), around=("INSERT INTO u SELECT column1 FROM (VALUES", ")"), width=width, reject=bool)
    for value in values:
        bulk.add([value] * width)
    bulk.flush()


def test_a_row_that_ends_a_transaction_of_several_statements_costs_no_other_row(sim):
    load_wide(sim, "rollback", 85, range(-1, 5))
    assert in_u(sim) == list(range(5))


def test_the_rows_before_a_bad_one_stay_in_the_callers_transaction_and_it_is_named(sim):
    bulk = bulk_of(sim.session("BEGIN"))
    failed_load(bulk, [1, 1])
    assert (bulk.applied, bulk.stopped_at.origin) == (1, 2)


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


# executemany


@pytest.mark.parametrize(
    ("error", "expected", "outcome", "code"),
    [
        (LeadershipLost("x"), LeadershipLost, Outcome.UNKNOWN, 5),
        (errors.Abandoned("x"), errors.Abandoned, Outcome.UNKNOWN, 5),
        (errors.IntegrityError("x").amended(Effect.PART_IN_DOUBT), errors.IntegrityError, Outcome.UNKNOWN, 5),
        (NotLeader("x"), PartlyDone, Outcome.APPLIED, 1),
        (errors.TransactionLost("x"), PartlyDone, Outcome.APPLIED, 1),
        (errors.IntegrityError("x"), errors.IntegrityError, Outcome.APPLIED, 1),
        (errors.Interrupted("x"), errors.Interrupted, Outcome.APPLIED, 130),
    ],
)
def test_an_error_after_some_changes_never_advises_to_repeat_what_may_be_applied(error, expected, outcome, code):
    after = after_changes(error, "3 rows")
    assert (type(after), after.outcome, after.exit_code, after.survives) == (expected, outcome, code, error.survives)
    assert (after.partial, after.stays) == (Partial("3 rows"), True)
    is_unknown = outcome is Outcome.UNKNOWN
    assert (after.advice == error.advice, Effect.APPLIED in after.effects) == (is_unknown, not is_unknown)


def many(session, sql="INSERT INTO t VALUES (?)"):
    return ManyRows(session, Statement(sql), lambda: None)


def failed_many(work, rows, expected=Error):
    with pytest.raises(expected) as caught:
        work.run(rows)
    return caught.value


def rows_of(*values):
    return [(value,) for value in values]


@pytest.mark.parametrize("count", [3, 9], ids=["one by one", "in a batch"])
@pytest.mark.parametrize("shape", [list, iter])
def test_executemany_tells_how_many_rows_stay_before_a_bad_one(sim, count, shape):
    work = many(sim.session())
    error = failed_many(work, shape(rows_of(*range(count), 0)))
    assert (error.outcome, error.partial.done, work.changed) == (Outcome.APPLIED, Facts(count), count)
    assert sim.rows == list(range(count))


@pytest.mark.parametrize("script", [[], ["BEGIN"]])
def test_executemany_is_not_applied_if_nothing_is_committed(sim, script):
    sim.sqlite.execute("INSERT INTO t VALUES (1)")
    error = failed_many(many(sim.session(*script)), rows_of(*[2] * len(script), 1))
    assert (error.outcome, error.partial, error.stays) == (Outcome.NOT_APPLIED, None, False)


def test_executemany_is_unknown_if_a_later_row_is(sim):
    work = many(sim.session())
    sim.fail(INSERT, None, LEADERSHIP_LOST)
    error = failed_many(work, rows_of(1, 2, 3))
    assert (error.outcome, error.partial.done, Effect.APPLIED in error.effects) == (Outcome.UNKNOWN, Facts(1), False)
    assert (work.changed, sim.count(INSERT)) == (1, 2)


@pytest.mark.parametrize("script", [[], ["BEGIN IMMEDIATE"]])
def test_the_rows_before_a_failure_of_the_iterator_are_sent_only_outside_a_transaction(sim, script):
    def rows():
        yield from rows_of(1, 2)
        raise LookupError

    work = many(sim.session(*script))
    failed_many(work, rows(), LookupError)
    assert (sim.rows, work.changed) == (([], 0) if script else ([1, 2], 2))


@pytest.mark.parametrize("shape", [list, iter])
@pytest.mark.parametrize("bad", [(1, 2), (object(),), (1 << 70,)], ids=["wide", "object", "huge"])
def test_the_rows_before_one_that_cannot_be_sent_are_applied(sim, shape, bad):
    error = failed_many(many(sim.session()), shape([*rows_of(*range(300)), bad, (999,)]))
    assert (error.outcome, error.partial.done, sim.rows) == (Outcome.APPLIED, Facts(300), list(range(300)))


@pytest.mark.parametrize("goes_on", [False, True])
def test_an_iterator_cannot_hide_that_its_rows_have_failed(sim, goes_on):
    work = many(sim.session())
    taken = []

    def rows():
        yield from rows_of(1, 2)
        sim.fail("COMMIT", LEADERSHIP_LOST)
        with pytest.raises(LeadershipLost):
            work.flush()  # as before a statement of its own
        for value in [3, 4] * goes_on:
            taken.append(value)
            yield (value,)

    assert (failed_many(work, rows()).outcome, sim.rows, taken) == (Outcome.UNKNOWN, [], [3] * goes_on)


def test_executemany_goes_on_after_a_row_that_was_settled_as_applied(sim):
    work = many(sim.session(exactly_once=True))
    sim.fail("COMMIT", LEADERSHIP_LOST.but(runs=True))
    work.run(rows_of(1, 2))
    assert sim.rows == [1, 2]


UPDATE = "UPDATE t SET a = a + ?"


def test_updates_that_meet_another_writer_go_on_with_the_row_that_was_refused(sim):
    session = sim.session("INSERT INTO t VALUES (0)", "BEGIN")
    work = many(session, UPDATE)
    sim.fail(UPDATE, *[None] * 5, BUSY)
    work.run(rows_of(*range(10)))
    session.run("COMMIT")
    assert (sim.rows, work.changed) == ([sum(range(10))], 10)


@pytest.mark.parametrize("fault", [LEADERSHIP_LOST, NOT_LEADER, CRASH.but(runs=True), CTRL_C])
def test_no_update_follows_one_whose_transaction_was_lost(sim, fault):
    session = sim.session("INSERT INTO t VALUES (0)", "BEGIN")
    sim.fail(UPDATE, *[None] * 5, fault)
    error = failed_many(many(session, UPDATE), rows_of(*range(10)))
    assert (error.outcome, session.transaction.is_lost, sim.rows) == (Outcome.NOT_APPLIED, True, [0])
    assert sim.count(UPDATE) == 6
