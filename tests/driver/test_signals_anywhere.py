"""Whenever a signal comes, and whatever its handler looks like: the outcome is true, and nothing stays locked."""

import errno
import gc
import signal
import socket
import sys
from contextlib import closing
from functools import partial
from inspect import CO_GENERATOR
from itertools import count
from threading import current_thread, main_thread

import pytest

from dqshell import driver
from dqshell.errors import Outcome
from tests.driver.test_signals import handled_by, raising

pytestmark = pytest.mark.usefixtures("trusting")

MANY = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) SELECT i FROM n"


def run_with_signal(work, moment):
    """Send a signal when `work` has called this many functions. Returns whether it has, and what was raised."""
    calls = count()
    was_sent = False

    def at_call(frame, event, _argument):
        nonlocal was_sent
        is_plain = not frame.f_code.co_flags & CO_GENERATOR  # what a generator raises when it is freed is lost
        if event == "call" and is_plain and next(calls) == moment:
            sys.setprofile(None)
            was_sent = True
            signal.raise_signal(signal.SIGUSR1)

    gc.disable()  # finalizers lose exceptions, too
    try:
        with handled_by(raising(KeyboardInterrupt)):
            sys.setprofile(at_call)
            try:
                work()
            finally:
                sys.setprofile(None)
    except KeyboardInterrupt as raised:
        return was_sent, raised
    finally:
        gc.enable()
    return was_sent, None


INSERT = "INSERT INTO t VALUES (1)"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sql", "settings"),
    [
        pytest.param(INSERT, {"autocommit": True}, id="alone"),
        pytest.param(INSERT, {"autocommit": True, "exactly_once": True}, id="exactly once"),
        pytest.param(INSERT, {}, id="in a transaction"),
        pytest.param(f"{INSERT} RETURNING a", {"autocommit": True}, id="one row returned"),
        pytest.param(f"INSERT INTO t {MANY} RETURNING a", {"autocommit": True}, id="many rows returned"),
    ],
)
def test_a_signal_at_any_call_of_a_write(cluster, database, sql, settings, caplog):
    connect = partial(driver.connect, cluster.addresses, database, create=True)
    with closing(connect(autocommit=True)) as referee, closing(connect(**settings)) as program:
        referee.execute("CREATE TABLE t (a)")
        if "RETURNING" in sql and not program.has_returning:
            pytest.skip("this server cannot return the rows that it changes")
        cursor = program.cursor()

        def write():
            cursor.execute(sql)
            program.commit()

        for moment in count():
            write()  # it works again, and has nothing to prepare next time
            referee.execute("DELETE FROM t")
            was_sent, raised = run_with_signal(write, moment)
            if not was_sent:
                break
            if not program.autocommit:
                program.rollback()
            has_rows = referee.execute("DELETE FROM t").rowcount > 0  # this needs the write lock
            assert raised is not None, moment
            truth = Outcome.APPLIED if has_rows else Outcome.NOT_APPLIED
            assert getattr(raised, "outcome", truth) in (truth, Outcome.UNKNOWN), moment
    assert moment > 50
    assert "restart" not in caplog.text


def removes_itself(number, frame):
    del frame
    signal.signal(number, signal.SIG_IGN)
    raise TimeoutError("too late")


def imitates_the_kernel(_number, _frame):
    raise TimeoutError(errno.ETIMEDOUT, "too late")


@pytest.mark.parametrize("handler", [removes_itself, imitates_the_kernel])
def test_the_timeout_of_a_handler_is_not_taken_for_that_of_a_send(cluster, database, handler, monkeypatch):
    send = socket.socket.send

    def send_and_signal(*arguments):
        if current_thread() is not main_thread():
            return send(*arguments)
        monkeypatch.undo()
        sent = send(*arguments)
        signal.raise_signal(signal.SIGUSR1)
        return sent

    connect = partial(driver.connect, cluster.addresses, database, create=True, autocommit=True)
    with closing(connect()) as referee, closing(connect()) as program:
        program.execute("CREATE TABLE t (a)")
        program.execute("INSERT INTO t VALUES (1)")
        monkeypatch.setattr(socket.socket, "send", send_and_signal)
        with handled_by(handler), pytest.raises(TimeoutError, match="too late") as raised:
            program.execute("INSERT INTO t VALUES (2)")
        assert raised.value.outcome is Outcome.UNKNOWN
        assert referee.execute("DELETE FROM t WHERE a = 2").rowcount <= 1


def test_nor_for_that_of_a_receive(cluster, database, monkeypatch):
    receive = socket.socket.recv_into

    def signal_and_receive(*arguments):
        if current_thread() is main_thread():
            monkeypatch.undo()
            signal.raise_signal(signal.SIGUSR1)
        return receive(*arguments)

    with closing(driver.connect(cluster.addresses, database, create=True, autocommit=True)) as program:
        program.execute("CREATE TABLE t (a)")
        monkeypatch.setattr(socket.socket, "recv_into", signal_and_receive)
        with handled_by(imitates_the_kernel), pytest.raises(TimeoutError, match="too late") as raised:
            program.execute("SELECT a FROM t")
    assert raised.value.errno == errno.ETIMEDOUT
