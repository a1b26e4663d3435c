"""What is reported when Ctrl-C, a signal handler or a bug stops a statement."""

import pytest

from dqshell import errors
from dqshell.driver.sessions.counters import Counters
from dqshell.driver.sessions.transaction import TransactionState
from dqshell.errors.classes import Cancelled
from dqshell.errors.facts import Effect, Outcome
from dqshell.system import interrupts
from tests.driver.simulated import BUG, BUSY, CRASH, CTRL_C, N1, NEWEST, NOT_LEADER, OLDEST, Fault
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, OTHER_INSERT, SELECT, failure
from tests.facts import Facts

IDLE, OPEN, LOST = TransactionState.IDLE, TransactionState.OPEN, TransactionState.LOST
DISCONNECTED = TransactionState.DISCONNECTED

# What was run before, the statement that is stopped while its answer is awaited, its outcome, and the state afterwards.
WAITING = [
    ([], INSERT, Outcome.UNKNOWN, DISCONNECTED),
    ([], SELECT, Outcome.NOT_APPLIED, DISCONNECTED),
    ([], "BEGIN IMMEDIATE", Outcome.NOT_APPLIED, LOST),
    (["BEGIN"], INSERT, Outcome.NOT_APPLIED, LOST),
    (["BEGIN", INSERT], "COMMIT", Outcome.UNKNOWN, DISCONNECTED),
    (["BEGIN", SELECT], "COMMIT", Outcome.NOT_APPLIED, LOST),
]


def raising(error):
    def stop(*_arguments, **_options):
        raise error

    return stop


@pytest.mark.parametrize(("script", "sql", "outcome", "state"), WAITING)
def test_ctrl_c_leaves_only_a_commit_unknown(sim, script, sql, outcome, state):
    session = sim.session(*script)
    sim.fail(sql, CTRL_C.but(runs=True))
    error = failure(session, sql)
    expected = (errors.Abandoned, 5) if outcome is Outcome.UNKNOWN else (errors.Interrupted, 130)
    assert (type(error), error.exit_code, error.outcome) == (*expected, outcome)
    assert (error.node, error.statement, session.node, session.transaction.state) == (N1, sql, None, state)
    assert error.has_lost_transaction == (bool(script) and state is LOST)
    assert (Effect.MAY_STILL_RUN in error.effects) == (outcome is Outcome.NOT_APPLIED)
    assert sim.rows == ([1] if outcome is Outcome.UNKNOWN else [])
    session.connect()
    assert sim.told.notices == [], "we have closed the connection ourselves"


@pytest.mark.parametrize("fault", [BUG, Fault(MemoryError())], ids=["bug", "memory"])
@pytest.mark.parametrize(("script", "sql", "outcome", "state"), WAITING)
@pytest.mark.usefixtures("records_bugs")
def test_an_unexpected_exception_leaves_only_a_commit_unknown(sim, script, sql, outcome, state, fault):
    session = sim.session(*script)
    sim.fail(sql, fault.but(runs=True))
    error = failure(session, sql)
    assert (error.outcome, error.exit_code) == (outcome, 5 if outcome is Outcome.UNKNOWN else 1)
    assert (error.node, error.statement, session.node, session.transaction.state) == (N1, sql, None, state)
    assert (Effect.TRANSACTION_LOST in error.effects) == (bool(script) and state is LOST)
    assert error.message == Facts("ZeroDivisionError" if fault is BUG else "memory")
    assert type(error.__cause__) is type(fault.answer)


@pytest.mark.parametrize(("script", "sql", "outcome", "state"), WAITING)
def test_a_program_that_must_end_at_once_can_ask_for_the_outcome(sim, script, sql, outcome, state):
    session = sim.session(*script)
    seen = []
    sim.fail(sql, CTRL_C.but(then=lambda: seen.append(session.in_flight())))
    failure(session, sql)
    assert [(one.outcome, one.node) for one in seen] == [(outcome, N1 if outcome is Outcome.UNKNOWN else None)]
    assert session.in_flight().outcome is Outcome.NOT_APPLIED, "nothing is running now"


@pytest.mark.parametrize("raised", [KeyboardInterrupt(), SystemExit(3)], ids=repr)
def test_a_program_gets_its_own_exception_with_the_outcome(sim, raised):
    session = sim.session()
    sim.fail(INSERT, Fault(raised))
    with pytest.raises(type(raised)) as caught:
        session.run(INSERT)
    assert caught.value.outcome is Outcome.UNKNOWN


@pytest.mark.parametrize("kind", [LookupError, TimeoutError])
@pytest.mark.parametrize(("script", "sql", "outcome", "state"), WAITING)
def test_the_ordinary_exception_of_a_program_is_not_taken_for_a_bug(sim, script, sql, outcome, state, kind):
    session = sim.session(*script)
    sim.fail(sql, Fault(kind("too late")).but(runs=True))
    with pytest.raises(kind, match="too late") as caught:
        session.run(sql)
    assert (caught.value.outcome, session.node, session.transaction.state) == (outcome, None, state)


@pytest.mark.parametrize(
    ("script", "sql", "is_applied"),
    [
        ([], INSERT, True),
        (["BEGIN", INSERT], "COMMIT", True),
        (["BEGIN"], INSERT, False),
        ([], SELECT, False),
    ],
)
def test_an_interrupt_after_the_answer_says_that_a_committed_statement_was_applied(
    sim, monkeypatch, script, sql, is_applied
):
    session = sim.session(*script)
    monkeypatch.setattr(Counters, "succeeded", raising(Cancelled()))
    error = failure(session, sql)
    assert (type(error), error.statement) == (errors.Interrupted, sql)
    assert (error.outcome, sim.rows) == ((Outcome.APPLIED, [1]) if is_applied else (Outcome.NOT_APPLIED, []))
    assert (session.transaction.is_open, sim.is_locked) == (False, False), "no later COMMIT may apply it"


@pytest.mark.usefixtures("hears")
@pytest.mark.parametrize(("script", "sql", "state"), [([], INSERT, IDLE), (["BEGIN", INSERT], "COMMIT", OPEN)])
def test_an_interrupt_before_the_statement_sends_nothing_and_keeps_the_connection(sim, script, sql, state):
    session = sim.session(*script)
    interrupts.note()
    error = failure(session, sql)
    assert (type(error), error.outcome, error.effects, error.details) == (
        errors.Interrupted,
        Outcome.NOT_APPLIED,
        (),
        (),
    )
    assert (session.transaction.state, sim.requests) == (state, [])


@pytest.mark.usefixtures("hears")
@pytest.mark.parametrize("fault", [BUSY, NOT_LEADER], ids=["busy", "not leader"])
def test_an_interrupt_between_two_attempts_leaves_nothing_unknown(sim, fault):
    session = sim.session()
    sim.fail(INSERT, fault.but(then=interrupts.note))
    error = failure(session, INSERT)
    assert (type(error), error.outcome, sim.count(INSERT)) == (errors.Interrupted, Outcome.NOT_APPLIED, 1)
    assert (Effect.MAY_STILL_RUN in error.effects, session.node) == (False, N1 if fault is BUSY else None)


def test_an_interrupt_during_our_own_question_loses_the_transaction_but_leaves_nothing_unknown(sim):
    session = sim.session("BEGIN", INSERT)
    sim.fail("temp_store", CTRL_C)
    error = failure(session, "CREATE TEMP TABLE u (a)")
    assert (error.outcome, error.effects, error.details) == (Outcome.NOT_APPLIED, (Effect.TRANSACTION_LOST,), ())
    assert (session.transaction.state, session.node) == (LOST, None)


@pytest.mark.parametrize("kind", [OLDEST, NEWEST], ids=str)
@pytest.mark.usefixtures("records_bugs")
def test_a_bug_before_the_first_byte_of_a_write_leaves_nothing_unknown(sim, monkeypatch, kind):
    sim.kind = kind
    session = sim.session(OTHER_INSERT)
    monkeypatch.setattr(session._state.link.connection, "_send", raising(ZeroDivisionError()))
    error = failure(session, INSERT)
    assert (error.outcome, error.exit_code, error.effects, session.node) == (Outcome.NOT_APPLIED, 1, (), N1)


def test_too_little_memory_before_a_statement_is_an_error_with_an_outcome(sim, monkeypatch):
    session = sim.session()
    monkeypatch.setattr(Counters, "prepare", raising(MemoryError()))
    assert failure(session, INSERT).outcome is Outcome.NOT_APPLIED


@pytest.mark.usefixtures("records_bugs")
def test_a_failure_of_the_terminal_gets_an_outcome_only_during_a_commit(sim, monkeypatch):
    session = sim.session()
    monkeypatch.setattr(Counters, "succeeded", raising(BrokenPipeError()))
    with pytest.raises(BrokenPipeError):
        session.run(SELECT)
    assert failure(session, INSERT).outcome is not Outcome.NOT_APPLIED


@pytest.mark.parametrize("raised", [ZeroDivisionError(), BrokenPipeError()], ids=repr)
@pytest.mark.usefixtures("records_bugs")
def test_an_exception_while_a_failure_is_reported_does_not_hide_an_unknown_outcome(sim, raised):
    session = sim.session()
    sim.fail(INSERT, CRASH)
    sim.told.waiting = raising(raised)
    error = failure(session, INSERT)
    assert (error.outcome, error.statement, error.__cause__) == (Outcome.UNKNOWN, INSERT, raised)


@pytest.mark.parametrize("script", [[], ["BEGIN"]])
def test_ctrl_c_in_a_long_result_closes_the_connection_and_leaves_nothing_unknown(sim, script):
    session = sim.session(*script)
    sim.fail(MANY_ROWS, CTRL_C.but(pages=1))
    error = failure(session, MANY_ROWS)
    assert (type(error), error.has_lost_transaction, session.node) == (errors.Interrupted, bool(script), None)
    assert Effect.MAY_STILL_RUN not in error.effects, "it has begun to answer"


@pytest.mark.usefixtures("records_bugs")
def test_a_bug_in_a_long_result_is_not_taken_for_an_interrupt(sim):
    session = sim.session()
    sim.fail(MANY_ROWS, BUG.but(pages=1))
    with pytest.raises(Exception) as caught:  # noqa: PT011
        session.run(MANY_ROWS).fetchall()
    assert not isinstance(caught.value, errors.Interrupted)
