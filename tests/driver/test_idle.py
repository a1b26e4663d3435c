"""An idle transaction is ended, and a program never sees two different states in one transaction."""

import gc
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import closing

import pytest

from dqshell import driver
from dqshell.driver import Limits, Session
from dqshell.driver.sessions import idle_timeout
from dqshell.errors import BusySnapshot, ProgrammingError, TransactionLost
from dqshell.sandbox.local import Sandbox
from tests.aftermath.check import write_pages
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.limits import LIMIT

from .nodes import Notices, wait_until

SOON = 1.0  # seconds; longer than a busy machine pauses between two statements of a test


@pytest.fixture
def other(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n)")
        session.run("INSERT INTO t VALUES (1)")
        yield session


@pytest.fixture
def session(other: Session, notices: Notices) -> Iterator[Session]:
    with Session(other.addresses, other.database, limits=Limits(idle=SOON), listener=notices) as session:
        yield session


def wait_for_rollback(notices: Notices, times: int = 1) -> None:
    wait_until(lambda: notices.heard.count(Facts("was rolled back")) >= times, "it was not rolled back")


@pytest.mark.timing
def test_a_reader_notices_nothing_if_nobody_has_written(session: Session, other: Session, notices: Notices) -> None:
    session.run("BEGIN")
    session.run('SAVEPOINT "a ""b"')
    session.run("SELECT n FROM t")
    wait_for_rollback(notices)
    assert notices.heard[0] == Facts("idle", "COMMIT", f"{SOON:g} s", "idle_timeout")
    session.run("INSERT INTO t VALUES (2)")
    session.run('ROLLBACK TO "a ""b"')
    session.run("INSERT INTO t VALUES (3)")
    assert other.run("SELECT n FROM t").fetchall() == [(1,)]
    session.run("COMMIT")
    assert other.run("SELECT n FROM t").fetchall() == [(1,), (3,)]


@pytest.mark.timing
@pytest.mark.sampled(1)
@pytest.mark.parametrize("when", ["before the limit", "after it"])
@pytest.mark.parametrize(("sql", "error"), [("SELECT n FROM t", TransactionLost), ("UPDATE t SET n = 9", BusySnapshot)])
def test_a_reader_cannot_go_on_if_somebody_has_written(
    session: Session, other: Session, notices: Notices, when: str, sql: str, error: type[Exception]
) -> None:
    session.run("BEGIN")
    session.run("SELECT n FROM t")
    if when == "after it":
        wait_for_rollback(notices)
    other.run("UPDATE t SET n = 2")
    wait_for_rollback(notices)
    with pytest.raises(error):
        session.run(sql)
    with pytest.raises(TransactionLost, match="idle"):
        session.run("UPDATE t SET n = 9")
    session.run("ROLLBACK")
    assert session.run("SELECT n FROM t").fetchall() == [(2,)]


@pytest.mark.timing
def test_a_reader_can_commit_although_somebody_has_written(session: Session, other: Session, notices: Notices) -> None:
    session.run("BEGIN")
    session.run("SELECT n FROM t")
    wait_for_rollback(notices)
    other.run("UPDATE t SET n = 2")
    session.run("COMMIT")
    session.run("BEGIN")
    assert session.run("SELECT n FROM t").fetchall() == [(2,)]


@pytest.mark.timing
def test_a_writer_is_rolled_back_and_others_can_write(session: Session, other: Session, notices: Notices) -> None:
    session.run("BEGIN")
    session.run("UPDATE t SET n = 9")
    wait_for_rollback(notices)
    other.run("UPDATE t SET n = n + 1")
    with pytest.raises(TransactionLost, match="idle"):
        session.run("COMMIT")
    assert session.run("SELECT n FROM t").fetchall() == [(2,)]


def test_by_default_a_writer_has_no_limit_and_zero_means_none(session: Session) -> None:
    session.limits.idle = None
    session.run("BEGIN")
    session.run("SELECT n FROM t")
    session.run("CREATE TEMP TABLE mine (n)")
    assert session.keeper.idle.limit is None
    session.run("ROLLBACK")
    session.limits.idle = 0
    session.run("BEGIN")
    session.run("SELECT n FROM t")
    assert session.keeper.idle.limit is None


def test_the_limit_is_a_setting_of_connect(other: Session) -> None:
    with closing(driver.connect(other.addresses, other.database, idle_timeout=SOON)) as connection:
        connection.execute("UPDATE t SET n = 9")
        wait_until(lambda: connection.session.transaction.is_lost, "it was not rolled back")
    assert other.run("SELECT n FROM t").fetchall() == [(1,)]


@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.8")
@pytest.mark.parametrize("then", ["DELETE FROM t", "SELEC 1"])
def test_a_forgotten_prompt_with_unread_rows_ends_no_node(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch, then: str
) -> None:
    monkeypatch.setattr(idle_timeout, "USUAL_IDLE_SECONDS", SOON)
    cluster, notices = fresh_cluster(1), Notices()
    with Session(cluster.addresses, "d", create=True) as other:
        other.run("CREATE TABLE t (n, b)")
        numbers = "WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 3000)"
        other.run(f"{numbers} INSERT INTO t SELECT n, zeroblob(3000) FROM c")
        with Session(cluster.addresses, "d", listener=notices) as session:
            session.keeper.idle.is_attended = True
            session.run("BEGIN")
            session.run("SELECT count(*) FROM t")
            other.run("DELETE FROM t WHERE n = 1")
            with pytest.raises((BusySnapshot, ProgrammingError)):
                session.run(then)
            result = session.run("SELECT n, b FROM t")
            wait_for_rollback(notices)
            write_pages(cluster, "d")
            assert result.fetchall() == [(n, bytes(3000)) for n in range(1, 3001)]
            session.run("COMMIT")


@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.8")
def test_a_report_keeps_its_snapshot_although_a_row_is_added(other: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(idle_timeout, "USUAL_IDLE_SECONDS", 0.1)
    with closing(driver.connect(other.addresses, other.database, begin="deferred")) as report:
        report.execute("SELECT n FROM t").fetchall()
        wait_until(is_watching, "other writers are not watched")
        other.run("INSERT INTO t VALUES (2)")
        time.sleep(0.5)
        assert report.execute("SELECT n FROM t").fetchall() == [(1,)]
    wait_until(lambda: not is_watching(), "the second connection outlives the session")


def is_watching() -> bool:
    return any("_keep_looking" in thread.name for thread in threading.enumerate())


@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.8")
@pytest.mark.parametrize(
    ("write", "usual_limit"), [("UPDATE t SET b = randomblob(1e6)", 0.1), ("INSERT INTO t VALUES (zeroblob(1e6))", 600)]
)
def test_a_program_that_forgets_its_transaction_after_a_typo_ends_no_node(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch, write: str, usual_limit: float
) -> None:
    monkeypatch.setattr(idle_timeout, "USUAL_IDLE_SECONDS", usual_limit)
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "d", create=True) as other, Session(cluster.addresses, "d") as session:
        other.run("CREATE TABLE t AS SELECT zeroblob(1e6) AS b")
        session.run("BEGIN")
        session.run("SELECT count(*) FROM t")
        with pytest.raises(ProgrammingError):
            session.run("SELEC 1")
        wait_until(lambda: getattr(session.keeper.idle._others, "_last_look", None), "other writers are not watched")
        for _ in range(31):  # 7,600 pages
            other.run(write)
            time.sleep(0.1 * is_watching())
        wait_until(lambda: not session.keeper.idle.holds_snapshot, "it keeps its snapshot")
        write_pages(cluster, "d")
        with pytest.raises(TransactionLost, match="other clients"):
            session.run("SELECT count(*) FROM t")


@pytest.mark.servers(since="1.18.2")
def test_a_job_keeps_its_reader_while_it_writes_24_megabytes(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "d", create=True) as writer, Session(cluster.addresses, "d") as reader:
        writer.run("CREATE TABLE t (b)")
        reader.run("BEGIN")
        for _ in range(3):
            reader.run("SELECT count(*) FROM t")
            time.sleep(0.4)
            writer.run("INSERT INTO t VALUES (zeroblob(8e6))")
        time.sleep(0.4)
        assert reader.run("SELECT count(*) FROM t").fetchall() == [(0,)]


_MANY_READERS = """
import os, sys, threading, time
from dqshell.driver import connect
from dqshell.driver.sessions import idle_timeout

def readers(database):
    connections = [connect(sys.argv[1], database, begin="deferred") for _ in range(5)]
    for connection in connections:
        connection.execute("SELECT * FROM t").fetchall()
    while not all(one.session.keeper.idle._others for one in connections):
        time.sleep(0.02)
    print(sum("_keep_looking" in thread.name for thread in threading.enumerate()), flush=True)
    return connections

first, second = readers("a"), readers("b")
if not os.fork():
    readers("a")
    os._exit(0)
os.wait()
first.pop(0).close()
idle_timeout.USUAL_IDLE_SECONDS = 0
writer = connect(sys.argv[1], "a", autocommit=True)
while any(one.session.keeper.idle.holds_snapshot for one in first):
    writer.execute("UPDATE t SET n = n + 1")
    time.sleep(0.05)
print(all(one.session.keeper.idle.holds_snapshot for one in second))
"""


@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.8")
def test_each_process_has_one_watch_for_each_database(fresh_cluster: ClusterFactory) -> None:
    [node] = fresh_cluster(1).addresses
    for name in "ab":
        with Session([node], name, create=True) as session:
            session.run("CREATE TABLE t AS SELECT 2 AS n")
            session.run("CREATE TABLE ballast AS SELECT zeroblob(2e6)")
    printed = subprocess.check_output([sys.executable, "-c", _MANY_READERS, node], text=True, timeout=LIMIT)
    assert printed.split() == ["1", "2", "1", "True"]


@pytest.mark.timing
def test_a_reader_begins_again_while_another_has_the_lock(session: Session, other: Session, notices: Notices) -> None:
    other.run("BEGIN IMMEDIATE")
    session.run("BEGIN")
    session.run("SELECT n FROM t")
    wait_for_rollback(notices)
    assert session.run("SELECT n FROM t").fetchall() == [(1,)]


@pytest.mark.parametrize("sql", ["SELECT n FROM t", "UPDATE t SET n = 2"])
def test_a_dropped_connection_ends_its_transaction_before_any_garbage_collection(other: Session, sql: str) -> None:
    gc.disable()
    try:
        program = driver.connect(other.addresses, other.database, begin="deferred")
        program.execute(sql)
        assert program.in_transaction
        connection = program.session._state.link.connection
        del program
        wait_until(lambda: connection.closed, "the transaction is still open")
        other.run("UPDATE t SET n = n + 10")
    finally:
        gc.enable()
    assert other.run("SELECT n FROM t").fetchall() == [(11,)]
