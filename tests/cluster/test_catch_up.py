"""A node has caught up when its own copy shows what was written last."""

from __future__ import annotations

import pytest

from dqshell.cluster.planning.known_databases import has_database
from dqshell.cluster.readiness.catch_up import has_version, wait_until_caught_up
from dqshell.cluster.status.probe import probe_nodes
from dqshell.cluster.status.target import Target
from dqshell.driver import Listener, Network, Session
from dqshell.driver.quirks.shrinking import SHAPE, Shape
from dqshell.errors import TimedOut
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of

LEAP = 1 << 20


@pytest.mark.parametrize(
    ("found", "written", "expected"),
    [(6, 7, False), (7, 7, True), (LEAP, 7, True), (2047 * LEAP, LEAP, False), (LEAP, 2047 * LEAP, True)],
)
def test_a_later_version_counts_also_when_the_numbers_begin_anew(found, written, expected):
    header = bytes(40) + found.to_bytes(4, "big") + bytes([255] * 56)
    assert has_version(header, written) is expected
    assert not has_version(header[:-1], written)


def test_a_node_is_waited_for_until_the_time_is_up_and_nothing_is_left_behind(fresh_cluster):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    with Session(cluster.addresses, "x") as session:
        session.run("CREATE TABLE t (n)")
    number = leader_of(cluster) % 3 + 1
    node = cluster.addresses[number - 1]
    wait_until_caught_up(node, "x", Target(cluster.addresses, Network()), Listener())

    cluster.kill(number)
    with pytest.raises(
        TimedOut, match=f"{node} has not caught up after [0-9.]+ s: cannot connect: connection refused"
    ) as caught:
        wait_until_caught_up(node, "x", Target(cluster.addresses, Network(), 2.0), Listener())
    assert "--wait" in caught.value.advice
    with Session(cluster.addresses, "x") as session:
        assert session.run("SELECT name FROM sqlite_master").fetchall() == [("t",)]
        assert Shape.from_row(session.run(SHAPE).fetchall()[0]).was_never_vacuumed


def test_a_database_that_is_not_there_is_not_made_by_looking(cluster, database):
    view = probe_nodes(cluster.addresses)
    assert [has_database(database, view, Network()) for _ in range(2)] == [False, False]
    with Session(cluster.addresses, database) as session:
        session.run("CREATE TABLE t (n)")
    assert has_database(database, view, Network())
