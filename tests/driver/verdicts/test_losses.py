"""Only the user ends the loss of a transaction, and our own blocks of statements are all or nothing."""

from contextlib import suppress

import pytest

from dqshell import errors
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import DatabaseConnection
from dqshell.errors import Outcome, TransactionLost
from dqshell.errors.facts import Effect, ExitCode
from dqshell.wire.messages import Failure
from tests.driver.simulated import BUSY, CTRL_C, LEADERSHIP_LOST, NEWEST, NOT_LEADER, SYNTAX, Fault
from tests.driver.verdicts.test_failures import INSERT, OTHER_INSERT, SELECT, failure
from tests.facts import Facts
from tests.memory import console


def expire(session):
    session.keeper.idle.release("it was idle")


@pytest.mark.parametrize("first", ["SAVEPOINT s", "BEGIN", ".dump", ".import FILE t", ".import FILE new", ".tables"])
def test_the_second_half_of_a_script_is_not_applied_after_an_idle_rollback(sim, tmp_path, first):
    (tmp_path / "rows").write_text("7\n8\n")
    script = Interpreter(sim.session("BEGIN", INSERT), console(), keep_going=True, in_script=True)
    expire(script.session)
    for line in first.replace("FILE", str(tmp_path / "rows")), "SAVEPOINT s", OTHER_INSERT, "RELEASE s", "COMMIT":
        script.run(line)
    assert (script.failures.count, script.finish(), sim.rows) == (5, ExitCode.NOT_APPLIED, [])


def test_a_script_that_ends_after_an_idle_rollback_has_failed(sim):
    script = Interpreter(sim.session("BEGIN", INSERT), console(), in_script=True)
    expire(script.session)
    assert (script.finish(), script.console.environment.stderr.getvalue()) == (ExitCode.FAILED, Facts("not applied"))


def test_one_transaction_around_a_script_outlasts_or_rollback(sim):
    script = Interpreter(sim.session(), console(), one_transaction=True, in_script=True)
    script.run(f".bail off\n{INSERT}; INSERT OR ROLLBACK INTO t VALUES (1); {OTHER_INSERT};")
    assert (script.finish(), sim.rows) == (ExitCode.FAILED, [])


def test_a_write_whose_transaction_expires_while_its_rows_are_shown_is_not_listed_as_applied(sim, monkeypatch):
    sim.kind = NEWEST
    shell = Interpreter(sim.session("BEGIN"), console())
    monkeypatch.setattr(shell.console, "shown", lambda: expire(shell.session))
    shell.run(f"{INSERT} RETURNING a")
    assert shell.recent.last(1, shell.session.transaction)[0].outcome is Outcome.NOT_APPLIED


@pytest.mark.parametrize("told_by", ["the prompt", SELECT, "BEGIN"])
def test_a_user_who_was_told_may_begin_again(sim, told_by):
    session = sim.session("BEGIN", INSERT)
    session.keeper.idle.is_attended = told_by == "the prompt"
    expire(session)
    if told_by != "the prompt":
        assert failure(session, told_by).message == Facts("idle", "nothing of it was applied")
    for sql in "BEGIN", OTHER_INSERT, "COMMIT":
        session.run(sql)
    assert sim.rows == [2]


@pytest.mark.parametrize(
    ("script", "begins"),
    [
        (["SAVEPOINT a", "SAVEPOINT a"], True),
        (["SAVEPOINT a", SELECT, "SAVEPOINT a"], True),
        (["SAVEPOINT a", INSERT, "SAVEPOINT a"], False),
        (["SAVEPOINT a", "SAVEPOINT b"], False),
        (["SAVEPOINT a", "RELEASE a", "SAVEPOINT b"], False),
        (["BEGIN", 'SAVEPOINT ""'], False),
    ],
)
def test_a_savepoint_ends_a_loss_only_as_the_retry_of_itself(sim, script, begins):
    session = sim.session()
    session.limits.busy = 0
    sim.fail(script[0], BUSY)
    for sql in script:
        with suppress(errors.Busy, TransactionLost):
            session.run(sql)
    assert (session.transaction.is_open, session.transaction.is_lost) == (begins, not begins)


@pytest.mark.parametrize("sql", ["INSERT INTO t VALUES (?)", "INSERT INTO t SELECT ?"], ids=["joined", "one by one"])
@pytest.mark.parametrize("end", ["idle", "or rollback"])
def test_executemany_applies_nothing_if_its_transaction_ends_between_two_rows(sim, sql, end):
    connection = DatabaseConnection(sim.session())

    def rows():
        yield from [(1,), (2,)]
        if end == "idle":
            expire(connection.session)
        else:
            with suppress(errors.IntegrityError):
                connection.execute("INSERT OR ROLLBACK INTO t VALUES (1)")
        yield (3,)

    with pytest.raises(errors.OperationalError, match="rolled back"):
        connection.executemany(sql, rows())
    assert (sim.rows, connection.session.transaction.is_lost) == ([], end == "idle")


def lost_session(sim, how):
    """Its transaction began with SAVEPOINT a. An earlier one of that name had to be tried twice."""
    session = sim.session()
    session.limits.busy = 0
    sim.fail("SAVEPOINT", BUSY)
    failure(session, "SAVEPOINT a")
    if how == "locked":
        return session
    session.run("SAVEPOINT a")
    session.run(INSERT)
    if how == "idle":
        expire(session)
    elif how == "forked":
        session.transaction.forked()
        session.disconnect(how)
    elif how == "cut":
        session.disconnect(how)
    elif how == "full":
        sim.fail(OTHER_INSERT, Fault(Failure(13, "disk is full"), then=sim.streams[-1].database.rollback))
        failure(session, OTHER_INSERT)
    else:  # as --transaction does it
        session.run("ROLLBACK")
        session.transaction.was_undone(how)
    return session


@pytest.mark.parametrize("how", ["locked", "idle", "forked", "cut", "full", "ended"])
def test_after_rollback_a_write_commits_by_itself_again(sim, how):
    session = lost_session(sim, how)
    session.run("ROLLBACK")
    assert not session.transaction.in_progress
    session.run(OTHER_INSERT)
    assert sim.rows == [2]


@pytest.mark.parametrize(
    ("how", "refused", "begin"),
    [
        ("locked", [], "BEGIN"),
        ("locked", [], "SAVEPOINT a"),
        ("locked", [INSERT], "BEGIN"),
        ("idle", [SELECT, "SAVEPOINT a"], "BEGIN"),
        ("idle", [INSERT, "SAVEPOINT a"], "BEGIN"),
        ("full", ["SAVEPOINT a"], "BEGIN"),
        ("ended", ["SAVEPOINT a"], "BEGIN"),
        ("cut", ["BEGIN", "BEGIN", "COMMIT"], "BEGIN"),
    ],
)
def test_each_refusal_names_its_own_loss_until_another_transaction_begins(sim, how, refused, begin):
    session = lost_session(sim, how)
    for sql in refused:
        error = failure(session, sql)
        effects = (Effect.NOTHING_OF_IT_APPLIED, Effect.NOT_RUN)[: 1 if sql == "COMMIT" else 2]
        assert (type(error), error.message, error.effects) == (TransactionLost, Facts(how), effects)
    session.run(begin)
    session.disconnect("another reason")
    assert (failure(session, "COMMIT").message, sim.rows) == (Facts("another reason"), [])


# Session.atomic


def insert_atomically(session, then=SELECT):
    with session.atomic(write=True):
        session.run(OTHER_INSERT)
        session.run(then)


@pytest.mark.parametrize("write", [False, True])
@pytest.mark.parametrize("before", [[], ["BEGIN"]])
def test_a_block_leaves_the_transaction_as_it_found_it(sim, before, write):
    session = sim.session(*before)
    with session.atomic(write=write):
        assert session.transaction.blocks_others == (write and not before)
        session.run(INSERT if write else SELECT)
    assert (session.transaction.openers, session.run(SELECT).fetchall()) == (before, [(1,)] * write)


def test_a_failed_block_is_undone_alone(sim):
    session = sim.session("BEGIN", INSERT)
    with pytest.raises(errors.ProgrammingError):
        insert_atomically(session, "SELEC")
    assert (session.transaction.openers, session.run(SELECT).fetchall()) == (["BEGIN"], [(1,)])


@pytest.mark.parametrize(
    ("text", "fault"),
    [("BEGIN", BUSY), ("BEGIN", CTRL_C), (SELECT, NOT_LEADER), ("COMMIT", BUSY), ("COMMIT", LEADERSHIP_LOST)],
)
def test_the_loss_of_our_own_transaction_is_not_left_to_the_user(sim, text, fault):
    session = sim.session()
    session.limits.busy = 0
    sim.fail(text, fault)
    with pytest.raises(errors.OperationalError):
        insert_atomically(session)
    session.run(INSERT)
    assert sim.rows == [1]


@pytest.mark.parametrize("before", [[], ["BEGIN"]])
@pytest.mark.parametrize(("fault", "raised"), [(SYNTAX, errors.IntegrityError), (CTRL_C, errors.Interrupted)])
def test_a_block_that_cannot_be_undone_cannot_be_committed(sim, before, fault, raised):
    session = sim.session(*before)
    sim.fail("ROLLBACK", fault)
    with pytest.raises(raised):
        insert_atomically(session, OTHER_INSERT)
    assert (session.transaction.is_lost, sim.is_locked, sim.rows) == (bool(before), False, [])


def test_a_block_that_has_only_read_does_not_cost_the_transaction_if_its_end_fails(sim):
    session = sim.session("BEGIN", INSERT)
    sim.fail("RELEASE", SYNTAX)
    with session.atomic(write=False):
        session.run(SELECT)
    assert (session.transaction.is_open, sim.count("ROLLBACK")) == (True, 0)


def test_a_block_that_has_only_read_leaves_no_transaction_of_its_own_if_its_end_fails(sim):
    session = sim.session()
    sim.fail("ROLLBACK", SYNTAX)
    with session.atomic(write=False):
        session.run(SELECT)
    session.run(INSERT)
    assert sim.rows == [1]


def test_a_discarded_block_leaves_nothing(sim):
    session = sim.session()
    with session.atomic(write=True) as block:
        session.run(INSERT)
        block.discard()
    assert (sim.rows, sim.is_locked) == ([], False)


@pytest.mark.parametrize("before", [[], ["BEGIN"]])
def test_a_block_whose_transaction_has_ended_does_not_cost_the_temporary_tables(sim, before):
    session = sim.session("CREATE TEMP TABLE u (a)", *before)
    with pytest.raises(errors.IntegrityError):
        insert_atomically(session, "INSERT OR ROLLBACK INTO t VALUES (2)")
    assert session.run("SELECT a FROM u").fetchall() == []


def test_with_tokens_only_a_commit_ends_a_transaction_that_loses_its_leader(sim):
    session = sim.session("BEGIN", INSERT, exactly_once=True)
    sim.fail("CREATE TABLE u", LEADERSHIP_LOST)
    failure(session, "CREATE TABLE u (a)")
    assert (type(failure(session, OTHER_INSERT)), sim.rows) == (TransactionLost, [])
