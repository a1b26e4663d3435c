"""A program that reads slowly, drops a result or ends does not keep a query open on its node."""

import errno
from threading import Event, Thread
from time import sleep
from weakref import ref

import pytest

from dqshell.driver import Limits, Session
from dqshell.driver.node.open_reads import finish_all, readers
from dqshell.errors import Error, Interrupted, TransactionLost
from dqshell.errors.facts import Effect
from dqshell.sqltext.statement import Statement
from dqshell.system import interrupts
from dqshell.system.backlog import Backlog
from tests.driver.simulated import END, N1, NEWEST, held_up
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure
from tests.driver.verdicts.test_unwanted_results import CTRL_C, FINITE
from tests.facts import Facts

ALL_ROWS = [(number,) for number in range(1, 701)]


@pytest.fixture
def session(sim, threads):
    sim.kind = NEWEST
    return sim.session(limits=Limits(wait=1, idle=0))


def is_sending(sim):
    stream = sim.streams[0]
    return stream.database is not None and stream.has_news()


def test_the_rest_is_stored_after_a_head_start_and_no_thread_stays(sim, session, threads):
    for _ in range(2):
        result = session.run(MANY_ROWS)
        threads.run_for(0.09)
        assert (is_sending(sim), readers(), len(threads.asleep)) == (True, [session.keeper], 1)
        threads.run_for(0.3)
        assert (is_sending(sim), readers(), threads.asleep) == (False, [], {})
        assert result.fetchall() == ALL_ROWS


def test_an_interrupt_is_noticed_while_stored_rows_are_read(sim, session, threads, hears):
    result = session.run(MANY_ROWS)
    threads.run_for(0.4)
    assert not is_sending(sim)
    interrupts.note()
    with pytest.raises(Interrupted):
        result.fetchall()


def test_a_session_that_is_in_use_is_left_alone(sim, session, threads):
    _kept = session.run(MANY_ROWS)
    with session.keeper:
        threads.run_for(0.2)
        assert is_sending(sim)
    threads.run_for(0.1)
    assert not is_sending(sim)


@pytest.mark.parametrize("most", [0, 1])
def test_a_lack_of_threads_costs_no_row(sim, session, threads, most):
    threads.most = most
    result = session.run(MANY_ROWS)
    threads.run_for(0.2)
    assert result.fetchall() == ALL_ROWS


@pytest.mark.parametrize("is_suspended", [False, True])
def test_a_failure_while_storing_is_met_after_the_rows_that_have_arrived(sim, session, threads, is_suspended):
    sim.fail(MANY_ROWS, held_up(END, pages=2))
    pages = session.run(MANY_ROWS).pages
    if is_suspended:
        assert session.keeper.store_result()
    threads.run_for(0.3)
    assert len(threads.asleep) == 1  # only the watcher is left
    assert (threads.started, next(pages)[-1][0] + 1) == (2, next(pages)[0][0])
    with pytest.raises(Error) as caught:
        next(pages)
    assert Effect.INCOMPLETE_RESULT in caught.value.effects


def test_a_full_disk_costs_no_row_and_one_warning_for_each_result(sim, session, threads, monkeypatch):
    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(Backlog, "append", full)
    monkeypatch.setattr("dqshell.driver.node.spool._BATCH_BYTES", 1)  # so that this small result needs the file
    for count in 1, 2:
        result = session.run(MANY_ROWS)
        threads.run_for(0.3)
        assert (result.fetchall(), sim.told.warnings) == (ALL_ROWS, [Facts("no space", N1, "crash")] * count)


def test_a_dropped_result_is_read_at_once_and_its_transaction_goes_on(sim, session, threads):
    session.run("BEGIN")
    session.run(INSERT)
    session.run(MANY_ROWS)
    session.run(MANY_ROWS)
    assert (is_sending(sim), threads.started) == (False, 1)
    session.run("COMMIT")
    threads.run_for(0.1)
    assert (sim.rows, threads.asleep) == ([1], {})


def test_a_dropped_finite_result_has_no_time_limit(sim, session):
    sim.fail(FINITE, held_up(11, pages=1))
    session.run(FINITE)
    assert not is_sending(sim)


def test_a_finalizer_in_the_middle_of_a_request_does_not_use_the_connection(sim, session):
    result = session.run(MANY_ROWS)
    with session.keeper:
        del result
    assert is_sending(sim)


def test_a_failure_during_a_dropped_result_loses_the_transaction(sim, session):
    session.run("BEGIN")
    sim.fail(MANY_ROWS, held_up(END, pages=1))
    session.run(MANY_ROWS)
    assert (type(failure(session, INSERT)), sim.told.warnings) == (TransactionLost, [])


def test_our_own_ctrl_c_during_a_dropped_result_is_kept_for_whatever_waits_next(sim, session, hears):
    sim.fail(MANY_ROWS, held_up(CTRL_C, pages=1))
    session.run(MANY_ROWS)
    assert (interrupts.forget(), sim.was_cut, sim.told.warnings) == (True, False, [])


def test_the_end_of_the_program_reads_the_rest(sim, session, threads):
    _kept = session.run(MANY_ROWS)
    finish_all()
    assert (is_sending(sim), sim.was_cut) == (False, False)
    threads.run_for(0.1)
    session.run(SELECT)  # as a later exit handler may
    assert (threads.asleep, sim.told.notices) == ({}, [])


def test_a_session_is_not_collected_before_its_results_are_read(sim, threads):
    sim.kind = NEWEST
    session = Session([N1], "db", network=sim.network, create=True)
    assert sim.rows == []
    session.run("SELECT 1", behind=[Statement(SELECT)])
    keeper = ref(session.keeper)
    del session
    threads.run_for(0.3)
    assert (is_sending(sim), keeper()) == (False, None)


def test_an_idle_transaction_is_rolled_back_behind_its_result(sim, session, threads):
    session.limits.idle = 0.5
    session.run("BEGIN IMMEDIATE")
    result = session.run(MANY_ROWS)
    threads.run_for(0.4)
    assert (sim.is_locked, threads.started) == (True, 3)  # to watch, to store, and to warn
    threads.run_for(0.4)
    assert (sim.is_locked, threads.asleep, result.fetchall()) == (False, {}, ALL_ROWS)


@pytest.mark.parametrize("has_written", [False, True])
def test_before_ctrl_z_the_result_is_stored_and_then_a_reader_gives_up_its_snapshot(sim, session, has_written):
    keeper = session.keeper
    session.run("BEGIN")
    session.run(INSERT if has_written else SELECT)
    sim.fail(MANY_ROWS, held_up(0.08, pages=1))
    result = session.run(MANY_ROWS)
    assert (keeper.store_result(), keeper.release_snapshot("Ctrl-Z"), keeper.store_result()) == (False, False, True)
    assert (keeper.is_reading, keeper.release_snapshot("Ctrl-Z")) == (not has_written, not has_written)
    is_busy, *_ = sim.sqlite.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
    assert (is_busy, result.fetchall()) == (has_written, ALL_ROWS)


def test_ctrl_z_in_the_middle_of_a_request_is_obeyed_once_and_after_it(sim, session):
    seen = []
    session.keeper.when_free = lambda: seen.append(sim.rows)
    with session.keeper:
        session.run(SELECT)
        session.run(INSERT)
    session.run(SELECT)
    assert seen == [[1]]


def test_the_exit_waits_for_another_thread_as_long_as_that_gets_rows(sim, session, monkeypatch):
    def fetch():
        with session.keeper:
            has_begun.set()
            for _ in result.pages:
                sim.clock.elapsed += 1
                sleep(0.02)

    monkeypatch.setattr(Limits, "discard", 0.25)
    result, has_begun = session.run(f"{FINITE} UNION ALL " * 7 + FINITE), Event()
    Thread(target=fetch).start()
    has_begun.wait()
    finish_all()
    assert not is_sending(sim)
