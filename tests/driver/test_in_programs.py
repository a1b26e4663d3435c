"""The library inside programs that use threads or gevent, or that forget to close their connections."""

import gc
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from threading import Event, Timer

import pytest

from dqshell import driver
from dqshell.errors import Error

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("trusting")]

INSERT = "INSERT INTO t VALUES (?)"
NUMBERS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) SELECT i FROM n"
ROWS = [(number,) for number in range(300)]


@pytest.fixture
def connect(cluster, database):
    return partial(driver.connect, cluster.addresses, database, create=True, begin="sqlite3")


@pytest.fixture
def referee(connect):
    with closing(connect(autocommit=True)) as connection:
        connection.execute("CREATE TABLE t (a UNIQUE)")
        yield connection


def fail_in_a_block(connection):
    with suppress(TimeoutError), connection:
        raise TimeoutError


ENDS = [
    (driver.DatabaseConnection.commit, 1),
    (driver.DatabaseConnection.rollback, 0),
    (driver.DatabaseConnection.close, 0),
    (fail_in_a_block, 0),
]


@pytest.mark.parametrize(("end", "rows"), ENDS)
@pytest.mark.parametrize(("method", "before"), [("execute", ""), ("executescript", "BEGIN IMMEDIATE;")])
def test_the_end_of_a_transaction_waits_for_another_threads_statement(connect, referee, method, before, end, rows):
    is_waiting = Event()
    with closing(connect(busy_timeout=30)) as program, ThreadPoolExecutor() as threads:
        program.session._state.link.listener.waiting = lambda text: "writer" in text and is_waiting.set()
        referee.execute("BEGIN IMMEDIATE")
        threads.submit(getattr(program, method), f"{before} INSERT INTO t VALUES (1)")
        assert is_waiting.wait(10)
        release = Timer(0.1, referee.rollback)
        release.start()
        end(program)
        release.join()
        threads.shutdown()
        assert referee.execute("DELETE FROM t").rowcount == rows  # this needs the write lock


USES = {
    "a list": lambda program: program.executemany(INSERT, ROWS),
    "an iterator": lambda program: program.executemany(INSERT, iter(ROWS)),
    "updates": lambda program: program.executemany("UPDATE t SET a = ?", ROWS[:9]),
    "a script": lambda program: program.executescript("BEGIN; INSERT INTO t VALUES (1)"),
    "all rows": lambda program: program.execute(NUMBERS).fetchall(),
    "one row": lambda program: program.execute(NUMBERS).fetchone(),
    "a pragma": lambda program: program.execute("PRAGMA user_version = 1"),
    "a conflict": lambda program: program.execute(INSERT, [-1]),
    "a conflict in a list": lambda program: program.executemany(INSERT, [*ROWS, (-1,)]),
    "a conflict in few rows": lambda program: program.executemany(INSERT, [(1,), (-1,)]),
    "a row that is too long": lambda program: program.executemany(INSERT, [*ROWS, (1, 2)]),
    "wrong SQL": lambda program: program.execute("SELECT nothing_here"),
}


@pytest.mark.parametrize("exactly_once", [False, True])
@pytest.mark.parametrize("use", USES)
def test_a_dropped_connection_releases_its_lock_without_a_garbage_collection(connect, referee, use, exactly_once):
    gc.disable()
    try:
        program = connect(exactly_once=exactly_once)
        program.execute(INSERT, [-1])
        with suppress(Error):
            USES[use](program)
        assert program.in_transaction
        del program
        assert referee.execute("DELETE FROM t WHERE a >= 0").rowcount == 0
    finally:
        gc.enable()


# The order of `gunicorn --preload -k gevent`: import, connect, fork, and only then patch.
PRELOADED = """
import os, signal, sys
import gevent.monkey
from dqshell.driver import connect

servers, database, numbers = sys.argv[1:]
inherited = connect(servers, database)
if os.fork():
    os._exit(os.waitstatus_to_exitcode(os.wait()[1]))
gevent.monkey.patch_all(ssl=False)
signal.alarm(30)

def read(connection):
    rows = connection.execute(numbers)
    gevent.sleep(0.4)  # the threads that watch open reads begin their work
    print(len(rows.fetchall()))
    connection.rollback()

new = connect(servers, database)
gevent.joinall([gevent.spawn(read, inherited), gevent.spawn(read, new)], raise_error=True)
new.execute("INSERT INTO t VALUES (1)")
try:
    with gevent.Timeout(0.2, TimeoutError):
        inherited.execute("INSERT INTO t VALUES (2)")
except TimeoutError as error:
    print(error.outcome.name)
new.commit()
"""


def test_gevent_may_patch_a_worker_after_the_import(cluster, database, referee):
    command = [sys.executable, "-c", PRELOADED, ",".join(cluster.addresses), database, NUMBERS]
    assert subprocess.check_output(command, text=True, timeout=60).split() == ["1000", "1000", "NOT_APPLIED"]
    assert referee.execute("SELECT a FROM t").fetchall() == [(1,)]
