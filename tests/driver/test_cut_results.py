"""A result that is given up inside a write transaction leaves the database unlocked (releases.HANGS_ON_CUT_RESULTS)."""

import gc
from collections.abc import Iterator
from itertools import chain
from threading import Thread
from time import monotonic, sleep

import pytest

from dqshell import driver
from dqshell.driver import Limits, Session
from dqshell.driver.pep249.connection import DatabaseConnection
from dqshell.driver.quirks.cut_results import _Rest
from dqshell.errors.classes import Cancelled, Interrupted, TimedOut, TransactionLost
from dqshell.sandbox.local import Sandbox
from tests.conftest import ClusterFactory
from tests.facts import Facts

from .nodes import Notices

ROWS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {}) SELECT i, zeroblob(500) FROM n"
MANY = ROWS.format(30_000)  # more than the system's buffers hold


@pytest.fixture
def writer(cluster: Sandbox, database: str) -> Iterator[DatabaseConnection]:
    """A connection in a write transaction. After the test, somebody else must be able to write."""
    connection = driver.connect(cluster.addresses, database, create=True, wait=60)
    with connection:
        connection.execute("CREATE TABLE t (n)")
    connection.execute("INSERT INTO t VALUES (1)")
    yield connection
    connection.close()
    with Session(cluster.addresses, database) as other:
        other.run("INSERT INTO t VALUES (2)")
        assert other.run("SELECT n FROM t").fetchall() == [(2,)]


@pytest.mark.parametrize("end", ["rollback", "close"])
def test_a_transaction_ends_with_unread_rows(writer: DatabaseConnection, end: str) -> None:
    cursor = writer.execute(MANY)
    cursor.fetchone()
    getattr(writer, end)()


@pytest.mark.slow
@pytest.mark.parametrize("has_rows", [False, True])
def test_a_query_is_interrupted(writer: DatabaseConnection, has_rows: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> int:
        monkeypatch.undo()
        raise Cancelled("interrupted")

    cursor = writer.execute(MANY)
    if not has_rows:
        cursor.fetchall()
    connection = writer.session._state.link.connection
    assert connection is not None
    monkeypatch.setattr(connection._stream, "receive_into", interrupt)
    with pytest.raises(Interrupted):
        cursor.fetchall() if has_rows else cursor.execute(MANY)


def interrupt_the_send(connection: DatabaseConnection, monkeypatch: pytest.MonkeyPatch, missing: int) -> list[bytes]:
    """A handler raises when the system call has just sent the next request, except for its last `missing` bytes.

    Returns a list that gets this request, and all that is sent after it.
    """
    node = connection.session._state.link.connection
    assert node is not None
    send = node._stream.send
    sent: list[bytes] = []

    def interrupted(data: memoryview, timeout: float) -> int:
        sent.append(bytes(data))
        if len(sent) > 1:
            return send(data, timeout)
        send(data[: len(data) - missing], timeout)
        raise KeyboardInterrupt

    monkeypatch.setattr(node._stream, "send", interrupted)
    return sent


@pytest.mark.parametrize("count", [2000, 30_000])
def test_a_signal_comes_when_the_query_was_just_sent(
    writer: DatabaseConnection, count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    query = ROWS.format(count)
    # So that no query of our own precedes the second one, however long the first takes.
    monkeypatch.setattr("dqshell.driver.quirks.declared_types._SCHEMA_CHECK_INTERVAL_SECONDS", 600)
    writer.execute(query).fetchall()
    sent = interrupt_the_send(writer, monkeypatch, missing=0)
    with pytest.raises(Interrupted):
        writer.execute(query)
    assert query.encode() in sent[0]


def test_nothing_completes_a_request_that_a_signal_has_cut_off(
    writer: DatabaseConnection, monkeypatch: pytest.MonkeyPatch
) -> None:
    writer.execute("SELECT ?", [1]).fetchall()
    writer.session.limits.wait = 1
    sent = interrupt_the_send(writer, monkeypatch, missing=8)  # the node would take any 8 bytes for the value
    with pytest.raises(Interrupted):
        writer.execute("SELECT ?", [2])
    [request] = sent
    assert b"SELECT ?" in request


def test_no_answer_is_awaited_for_the_beginning_of_a_large_request(
    writer: DatabaseConnection, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    writer.execute("SELECT ?", [b""]).fetchall()
    writer.session.limits.wait = 1
    interrupt_the_send(writer, monkeypatch, missing=8)
    with pytest.raises(Interrupted):
        writer.execute("SELECT ?", [bytes(1_000_000)])
    assert "restart" not in caplog.text


@pytest.mark.servers(since="1.18.2")
@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit])
@pytest.mark.parametrize("step", ["_clean_up", "_discard_some"])
def test_a_programs_first_signal_waits_until_the_rest_is_discarded(
    writer: DatabaseConnection, kind: type[BaseException], step: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(*_: object) -> bool:
        monkeypatch.undo()
        raise kind

    cursor = writer.execute(MANY)
    cursor.fetchone()
    monkeypatch.setattr(_Rest, step, interrupt)
    with pytest.raises(kind):
        writer.close()


@pytest.mark.servers(since="1.18.2")
@pytest.mark.parametrize("closed", ["cursor", "connection"])
def test_a_finite_result_is_read_to_its_end_over_a_slow_line(
    writer: DatabaseConnection, closed: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def slow_line(buffer: memoryview, *limits: float) -> int:
        if monotonic() > slow_until:
            return receive(buffer, *limits)
        sleep(0.01)
        return receive(buffer[:1000], *limits)

    cursor = writer.execute("SELECT zeroblob(500) FROM json_each(?)", [str([0] * 30_000)])
    connection = writer.session._state.link.connection
    assert connection is not None
    receive, slow_until = connection._stream.receive_into, monotonic() + 1.2
    monkeypatch.setattr(connection._stream, "receive_into", slow_line)
    monkeypatch.setattr(Limits, "discard", 0.4)
    (cursor if closed == "cursor" else writer).close()
    writer.close()
    assert "cut off" not in caplog.text


@pytest.mark.servers(since="1.18.2")
def test_a_finite_query_that_has_timed_out_is_awaited_beyond_the_wait(
    writer: DatabaseConnection, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    slow = "SELECT count(*) FROM json_each(?1), json_each(?1)"
    monkeypatch.setattr(Limits, "patience", 0.1)
    writer.session.limits.statement = 0.2
    with pytest.raises((TimedOut, TransactionLost)):
        writer.execute(f"SELECT zeroblob(500) FROM json_each(?1) WHERE ({slow})", [str([0] * 4000)])
    # On a busy machine, the discarding lasts long enough for the notice of what a second Ctrl-C would cost.
    assert [message for message in caplog.messages if "restart" in message and "second Ctrl-C" not in message] == []


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.servers(since="1.18.2")
def test_a_result_without_an_end_is_cut_off_with_a_notice(fresh_cluster: ClusterFactory) -> None:
    notices = Notices()
    with Session(fresh_cluster(1).addresses, "d", create=True, listener=notices) as session:
        session.run("CREATE TABLE t (n)")
        session.run("BEGIN IMMEDIATE")
        session.limits.wait, node = 0.2, session.node
        begun = monotonic()
        session.run(ROWS.format(-1))
        dropped = monotonic()
    assert notices.heard[-1] == Facts(f"{node}", "locked", "restart")
    assert dropped - begun >= 5 > monotonic() - dropped  # the close does not wait for the limit again


@pytest.mark.servers(since="1.18.2")
def test_a_node_that_falls_silent_during_a_result_is_to_be_restarted(fresh_cluster: ClusterFactory) -> None:
    cluster, notices = fresh_cluster(), Notices()
    with Session(cluster.addresses, "d", create=True, limits=Limits(step=0.5), listener=notices) as session:
        session.run("CREATE TABLE t (n)")
        session.run("BEGIN IMMEDIATE")
        node, result = session.node, session.run(ROWS.format(-1))
        cluster.pause(cluster.addresses.index(node) + 1)
        with pytest.raises(TransactionLost):
            result.fetchall()
    assert Facts(f"{node}", "locked", "restart") in notices.heard


@pytest.mark.slow
@pytest.mark.parametrize("has_cursors", [False, True])
def test_a_dropped_result_takes_no_row_of_a_newer_one(writer: DatabaseConnection, has_cursors: bool) -> None:
    def query() -> Iterator[tuple[object, ...]]:
        """Only the iterator is kept, not the cursor or the result."""
        sql = ROWS.format(3000)
        return iter(writer.execute(sql)) if has_cursors else chain.from_iterable(writer.session.run(sql).pages)

    writer.rollback()
    in_this_thread, in_another, in_a_cycle = [query()], [query()], [query()]
    in_a_cycle.append(in_a_cycle)
    newer = query()
    thread = Thread(target=in_another.clear)
    thread.start()
    del in_this_thread, in_a_cycle
    gc.collect()
    assert [row[0] for row in newer] == list(range(1, 3001))
    thread.join()
