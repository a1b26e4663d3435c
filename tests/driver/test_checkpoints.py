"""A leader refuses all SQL and all copies while it makes a checkpoint. Nobody who uses dqshell notices that."""

import threading
from collections.abc import Iterator
from time import monotonic

import pytest

from dqshell.driver import Connection, Session
from dqshell.wire.messages import Failure, QuerySql
from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.twin.application import in_background

# Older servers answer nothing until the checkpoint is over.
pytestmark = pytest.mark.servers(since="1.18.7")

ROWS = 5000  # of a page each, so that each UPDATE brings a long checkpoint about
FILL = f"""CREATE TABLE t (b);
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {ROWS})
INSERT INTO t SELECT zeroblob(4000) FROM s"""


@pytest.fixture
def leader(launcher: list[str]) -> Iterator[str]:
    """The address of a node that makes one checkpoint after another in the database `busy`."""

    def write(ended: threading.Event) -> None:
        while not ended.wait(0.01):
            writer.run("UPDATE t SET b = randomblob(4000)")

    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as sandbox:
        assert within("-s", sandbox.addresses[0], "busy", FILL).code == 0
        with Session(sandbox.addresses, "busy", create=True) as writer, in_background(write):
            yield sandbox.addresses[0]


def until_refused(connection: Connection) -> Iterator[int]:
    """Count, with one call for each number, until the connection has sent more requests than that."""
    begun, before, calls = monotonic(), connection.requests, 0
    while connection.requests - before <= calls:
        assert monotonic() - begun < 30, "no request has met a checkpoint"
        calls += 1
        yield calls


def test_a_refused_request_is_sent_again_and_runs_once(leader) -> None:
    with Connection.connect(leader, 30) as connection:
        connection.open("busy")
        for number in until_refused(connection):
            connection.exec("BEGIN" if number % 2 else "ROLLBACK")  # each fails unless the other has run just before
        if number % 2:
            connection.exec("ROLLBACK")

        for number in until_refused(connection):
            assert connection.query("SELECT ?", [number]).fetchall() == [(number,)]

        for _ in until_refused(connection):
            assert not isinstance(connection.ask(QuerySql(0, "SELECT 1")), Failure)

        queries = [f"SELECT {number}" for number in range(5)]
        for _ in until_refused(connection):
            for number, sql in enumerate(queries):
                assert connection.query(sql, behind=queries[number + 1 :]).fetchall() == [(number,)]


def test_our_own_queries_leave_an_empty_transaction_open(leader) -> None:
    with Session([leader], "busy", create=True) as session:
        for sql in "BEGIN", "SAVEPOINT a":
            session.run(sql)
        connection = session._state.link.connection
        for number in until_refused(connection):
            assert session.own_queries.run([f"SELECT {number}", "SELECT 0"]) == [[(number,)], [(0,)]]
        for sql in "RELEASE a", "COMMIT":  # the server refuses each if it has nothing to end
            session.run(sql)
