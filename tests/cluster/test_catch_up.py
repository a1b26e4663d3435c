"""A test write needs a database that exists, and is recognised by its schema version."""

import pytest

from dqshell.cluster.planning.known_databases import has_database
from dqshell.cluster.readiness.catch_up import has_version
from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.driver import Network, Session

LEAP = 1 << 20


@pytest.mark.parametrize(
    ("found", "written", "expected"),
    [(6, 7, False), (7, 7, True), (LEAP, 7, True), (2047 * LEAP, LEAP, False), (LEAP, 2047 * LEAP, True)],
)
def test_a_later_version_counts_also_when_the_numbers_begin_anew(found, written, expected):
    header = bytes(40) + found.to_bytes(4, "big") + bytes([255] * 56)
    assert has_version(header, written) is expected
    assert not has_version(header[:-1], written)


def test_a_database_that_is_not_there_is_not_made_by_looking(cluster, database):
    view = probe_nodes(cluster.addresses)
    assert [has_database(database, view, Network()) for _ in range(2)] == [False, False]
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n)")
    assert has_database(database, view, Network())
