"""LEADERSHIP_LOST is the same answer whether the change survives or not: so it is called unknown, in both cases.

Both cases can be had for certain. The leader appends the write to its log while its followers are stopped, and steps
down. Either the followers go on, and find the entry in their sockets; or they are killed, and restart without it.
"""

import threading
import time
from collections.abc import Callable, Iterator

import pytest

from dqshell.driver import Limits, Session
from dqshell.driver.sessions.transaction import TransactionState
from dqshell.errors.classes import LeadershipLost
from dqshell.errors.facts import ExitCode, Outcome
from dqshell.sandbox.local import Sandbox
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.twin.application import in_background

from .nodes import Notices, leader_of, mend, rows_by_number, transfer

# The ways to commit: what is run before the followers stop, and what is run while they are.
WRITES = {
    "insert": ([], "INSERT INTO t VALUES (2)"),
    "commit": (["BEGIN", "INSERT INTO t VALUES (2)"], "COMMIT"),
    "release": (["SAVEPOINT a", "SAVEPOINT b", "INSERT INTO t VALUES (2)"], "RELEASE a"),
}


@pytest.fixture(scope="module")
def three_nodes(launcher: list[str]) -> Iterator[Sandbox]:
    with running_sandbox(3, UNHURRIED_MS, launcher) as cluster:
        yield cluster


def survive(cluster: Sandbox, leader: int, followers: list[int]) -> None:
    for number in followers:
        cluster.resume(number)


def vanish(cluster: Sandbox, leader: int, followers: list[int]) -> None:
    cluster.pause(leader)
    for number in followers:
        cluster.kill(number)
    for number in followers:
        cluster.start(number)
    leader_of(cluster, followers)
    cluster.resume(leader)


@pytest.mark.timing
@pytest.mark.sampled(1)
@pytest.mark.parametrize("name", WRITES)
@pytest.mark.parametrize(("fate", "rows"), [(survive, 1), (vanish, 0)])
def test_a_lost_leadership_is_an_unknown_outcome(
    three_nodes: Sandbox,
    database: str,
    fate: Callable[[Sandbox, int, list[int]], None],
    rows: int,
    name: str,
) -> None:
    cluster = three_nodes
    mend(cluster)
    notices = Notices()
    before, sql = WRITES[name]
    with Session(cluster.addresses, database, create=True, limits=Limits(wait=20.0), listener=notices) as session:
        for statement in ["CREATE TABLE t (n INTEGER)", *before]:
            session.run(statement)
        leader = leader_of(cluster)
        followers = [node.number for node in cluster.nodes if node.number != leader]
        for number in followers:
            cluster.pause(number)

        with pytest.raises(LeadershipLost) as caught:
            session.run(sql)
        fate(cluster, leader, followers)

        assert caught.value.outcome is Outcome.UNKNOWN
        assert caught.value.exit_code == ExitCode.UNKNOWN
        assert caught.value.node == cluster.addresses[leader - 1]
        assert caught.value.statement == sql
        assert "did not retry" in caught.value.advice
        assert session.transaction.state is TransactionState.DISCONNECTED

        session.run("INSERT INTO t VALUES (3)")
        assert "reconnected to" in notices.heard[-1]
    assert rows_by_number(cluster, database) == {3: 1} | ({2: 1} if rows else {})


@pytest.mark.slow
@pytest.mark.timing
@pytest.mark.servers(since="1.18.3")
def test_a_begin_outlasts_transfers(three_nodes: Sandbox, database: str) -> None:
    """About one transfer in ten comes between the BEGIN and the check in the same request."""
    cluster = three_nodes
    mend(cluster)
    leaders = set()
    with Session(cluster.addresses, database, create=True, limits=Limits(wait=20.0)) as session:
        session.run("CREATE TABLE t (n INTEGER)")

        def begin_again_and_again(ended: threading.Event) -> None:
            while not ended.is_set():
                leaders.add(session.run("BEGIN IMMEDIATE").node)
                session.run("ROLLBACK")

        with in_background(begin_again_and_again):
            for _ in range(60):
                leader = leader_of(cluster)
                transfer(cluster, leader, leader % 3 + 1)
                time.sleep(0.1)  # the session finds the new leader
    assert leaders == set(cluster.addresses)
