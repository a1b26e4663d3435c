"""What a program's signal handler raises reaches the program, with the outcome of the statement."""

import pickle
import signal
from contextlib import ExitStack, closing, contextmanager
from itertools import count
from threading import Lock, Thread, current_thread, main_thread

import pytest
import sqlalchemy as sa

from dqshell import driver
from dqshell.driver.node.signals import with_outcome
from dqshell.driver.sessions.ignored_pragmas import without_effect
from dqshell.driver.sessions.state import State
from dqshell.driver.transport import stream
from dqshell.errors import Abandoned, Interrupted, Outcome
from dqshell.errors.classes import ReadCutOff
from dqshell.sqltext.statement import Statement
from dqshell.system.threads import start_thread

NUMBERS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) SELECT i FROM n"


class TooLate(Exception):
    def __init__(self, *, seconds=3):
        super().__init__("too late")
        self.seconds = seconds


KINDS = [KeyboardInterrupt, TimeoutError, ConnectionResetError, TooLate, SystemExit]


@contextmanager
def handled_by(handler):
    before = signal.signal(signal.SIGUSR1, handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGUSR1, before)


def raising(kind):
    def handler(*_):
        raise kind

    return handler


@contextmanager
def signalled(kind, method="receive_into"):
    """A real signal arrives when the driver next calls this method of its stream."""
    original = getattr(stream.Stream, method)

    def first(*arguments):
        patch.undo()
        signal.raise_signal(signal.SIGUSR1)
        return original(*arguments)

    with handled_by(raising(kind)), pytest.MonkeyPatch.context() as patch, pytest.raises(kind) as raised:  # noqa: PT012
        patch.setattr(stream.Stream, method, first)
        yield raised


@contextmanager
def signalled_before_call(kind, owner, method, calls):
    """A real signal arrives at this method, after this many calls of it. Yields a list that gets the exception."""
    original = getattr(owner, method)
    numbers = count()

    def call(*arguments):
        if current_thread() is main_thread() and next(numbers) == calls:
            signal.raise_signal(signal.SIGUSR1)
        return original(*arguments)

    caught = []
    try:
        with handled_by(raising(kind)), pytest.MonkeyPatch.context() as patch:
            patch.setattr(owner, method, call)
            yield caught
    except kind as error:
        caught.append(error)


@pytest.fixture
def program(cluster, database, trusting):
    with closing(driver.connect(cluster.addresses, database, create=True)) as connection:
        with connection:
            connection.execute("CREATE TABLE t (a)")
        yield connection


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("method", ["send", "receive_into"])
def test_a_query_is_not_applied(program, kind, method):
    with signalled(kind, method) as raised:
        program.execute("SELECT 1")
    assert raised.value.outcome is Outcome.NOT_APPLIED
    assert isinstance(raised.value, Interrupted) == (kind is not SystemExit)
    program.rollback()
    assert program.execute("SELECT 2").fetchall() == [(2,)]


@pytest.mark.parametrize("kind", KINDS)
def test_a_commit_is_unknown(program, kind):
    program.execute("INSERT INTO t VALUES (1)")
    with signalled(kind) as raised:
        program.commit()
    assert not program.in_transaction
    assert raised.value.outcome is Outcome.UNKNOWN
    assert isinstance(raised.value, Abandoned) == (kind is not SystemExit)
    assert "unknown" in raised.value.__notes__[-1]


def test_a_clause_for_exceptions_does_not_swallow_ctrl_c(program):
    with signalled(KeyboardInterrupt) as raised:
        try:
            program.execute("SELECT 1")
        except Exception:
            pytest.fail("swallowed")
    copy = pickle.loads(pickle.dumps(raised.value))
    assert isinstance(copy, KeyboardInterrupt)
    assert isinstance(copy, driver.Error)


def test_the_exception_keeps_its_own_facts(program):
    with signalled(TooLate) as raised:
        program.execute("SELECT 1")
    assert (str(raised.value), raised.value.seconds) == ("too late", 3)


@pytest.mark.parametrize("kind", [KeyboardInterrupt, TimeoutError])
def test_rows_that_an_interrupt_has_cut_off_do_not_end_in_silence(program, kind):
    rows = program.execute(NUMBERS)
    with signalled(kind):
        program.execute("INSERT INTO t VALUES (1)")
    with pytest.raises(ReadCutOff):
        rows.fetchall()


@pytest.mark.parametrize("kind", [KeyboardInterrupt, TimeoutError])
def test_sqlalchemy_does_not_wrap_it(cluster, database, kind):
    engine = sa.create_engine(f"dqlite://{cluster.addresses[0]}/{database}?create=true")
    with engine.connect() as connection, signalled(kind) as raised:
        connection.exec_driver_sql("SELECT 1")
    engine.dispose()
    assert raised.value.outcome is Outcome.NOT_APPLIED


@pytest.mark.parametrize("kind", KINDS)
def test_the_check_of_a_pragma_neither_hides_it_nor_calls_the_pragma_not_applied(program, kind):
    pragma = Statement("PRAGMA user_version = 7")
    program.session.run(pragma)
    with signalled(kind) as raised:
        without_effect(program.session, pragma)
    assert type(raised.value) is kind
    assert not hasattr(raised.value, "outcome")
    assert not getattr(raised.value, "__notes__", None)
    assert program.execute("PRAGMA user_version").fetchall() == [(7,)]


def insert_by_script(program):
    program.executescript("INSERT INTO t VALUES (1); SELECT 2; INSERT INTO t VALUES (3);")


def insert_one_by_one(program):
    program.executemany("INSERT INTO t VALUES (?)", [(1,), (2,), (3,)])


def insert_in_batches(program):
    def rows():
        yield from [(1,), (2,)]
        program.execute("SELECT 1")  # this commits the rows so far
        yield (3,)

    program.executemany("INSERT INTO t VALUES (?)", rows())


def set_a_pragma(program):
    program.execute("PRAGMA user_version = 7")


@pytest.mark.parametrize("kind", [KeyboardInterrupt, TooLate, SystemExit])
@pytest.mark.parametrize("work", [insert_by_script, insert_one_by_one, insert_in_batches, set_a_pragma])
def test_a_call_of_several_statements_has_the_outcome_of_the_whole_call(program, work, kind):
    program.autocommit = True
    changes = "SELECT (SELECT count(*) FROM t) + user_version FROM pragma_user_version"
    with closing(driver.connect(program.session.addresses, program.session.database, autocommit=True)) as referee:
        for moment in count():
            before = referee.execute(changes).fetchall()
            with signalled_before_call(kind, stream.Stream, "send", moment) as caught:
                work(program)
            if not caught:
                break
            [error] = caught
            assert not program.in_transaction, moment
            if hasattr(error, "outcome"):
                has_changed = referee.execute(changes).fetchall() != before
                truth = Outcome.APPLIED if has_changed else Outcome.NOT_APPLIED
                assert error.outcome in (truth, Outcome.UNKNOWN), moment
                [note] = error.__notes__
                assert note.startswith(f"outcome of the statement: {error.outcome.value}"), moment
                assert ("done before" in note) == (has_changed and error.stays), moment
    assert moment > 1


def signalled_after_statement(kind, statements):
    """A real signal arrives when the next statement after this many has just succeeded."""
    return signalled_before_call(kind, State, "follow_members", statements)


@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit])
@pytest.mark.parametrize(
    ("work", "statements", "done", "rows"),
    [
        (insert_by_script, 0, "the first 1 statement of the script", [(1,)]),
        (insert_by_script, 1, "the first 1 statement of the script", [(1,)]),
        (insert_by_script, 2, "the first 3 statements of the script", [(1,), (3,)]),
        (insert_one_by_one, 0, "the rows of this statement", [(1,)]),
        (insert_one_by_one, 1, "1 row changed, and the rows of this statement", [(1,), (2,)]),
    ],
)
def test_a_signal_just_after_a_commit_names_the_applied_part(program, work, statements, done, rows, kind):
    program.autocommit = True
    with signalled_after_statement(kind, statements) as caught:
        work(program)
    [error] = caught
    assert program.execute("SELECT a FROM t").fetchall() == rows
    assert (error.outcome, error.stays) == (Outcome.APPLIED, True)
    assert f"done before: {done})" in error.__notes__[-1]


@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit])
def test_the_commit_before_a_script_is_not_taken_for_the_script(program, kind):
    program.execute("INSERT INTO t VALUES (0)")
    with signalled_after_statement(kind, 0) as caught:
        insert_by_script(program)
    [error] = caught
    assert program.execute("SELECT a FROM t").fetchall() == [(0,)]
    assert "done before: only the commit that precedes the script" in error.__notes__[-1]


@pytest.mark.parametrize(("values", "rows"), [([1], [(1,)]), ([1, 2, 3], [(1,), (2,)])])
def test_sqlalchemy_does_not_take_its_first_batch_for_all_rows(program, values, rows):
    if not program.has_returning:
        pytest.skip("this server cannot return the rows that it changes")
    url = f"dqlite://{program.session.addresses[0]}/{program.session.database}"
    engine = sa.create_engine(url, isolation_level="AUTOCOMMIT", insertmanyvalues_page_size=2)
    table = sa.Table("t", sa.MetaData(), sa.Column("a", sa.Integer))
    with engine.connect() as connection, signalled_after_statement(KeyboardInterrupt, 0) as caught:
        connection.execute(table.insert().returning(table.c.a), [{"a": value} for value in values])
    engine.dispose()
    [error] = caught
    assert program.execute("SELECT a FROM t").fetchall() == rows
    assert (error.outcome, error.stays) == (Outcome.APPLIED, len(rows) < len(values))


@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit])
def test_an_interrupted_rollback_of_a_block_leaves_no_lost_transaction(program, kind):
    session = program.session
    with ExitStack() as stack:
        block = stack.enter_context(session.atomic(write=True))
        session.run("INSERT INTO t VALUES (1)")
        block.discard()
        with signalled(kind) as raised:
            stack.close()
    assert raised.value.outcome is Outcome.NOT_APPLIED
    assert session.run("SELECT a FROM t").fetchall() == []


def test_an_exception_that_is_raised_again_gets_the_new_outcome():
    leave = SystemExit(3)
    with_outcome(leave, Interrupted("interrupted"))
    assert with_outcome(leave, Abandoned("interrupted")) is leave
    copy = pickle.loads(pickle.dumps(leave))
    assert (copy.code, copy.outcome, len(copy.__notes__)) == (3, Outcome.UNKNOWN, 1)


@pytest.mark.parametrize("kind", [TooLate, ValueError])
def test_executemany_does_not_take_it_for_a_bad_row(program, kind):
    class Row(tuple):
        def __len__(self):
            if not signals:
                signals.append(signal.SIGUSR1)
                signal.raise_signal(signal.SIGUSR1)
            return 1

    signals = []
    program.autocommit = True
    with signalled(kind, "close"):
        program.executemany("INSERT INTO t VALUES (?)", [Row([1])] * 9)
    assert program.execute("SELECT a FROM t").fetchall() == []


def test_it_is_not_taken_for_a_lack_of_threads(monkeypatch):
    def start(_thread):
        """As if the signal came just when Condition.wait has released its lock."""
        lock = Lock()
        with lock:
            lock.release()
            raise TooLate

    monkeypatch.setattr(Thread, "start", start)
    with pytest.raises(TooLate):
        start_thread(print, ())
