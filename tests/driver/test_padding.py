"""After a VACUUM by the library, any program may ask any node for a copy."""

from contextlib import closing

import pytest

from dqshell import driver
from dqshell.driver import Connection, Session
from dqshell.driver.quirks import shrinking
from dqshell.errors import Error, NotApplied, Outcome
from dqshell.errors.classes import ConnectionLost
from tests.aftermath.check import cluster_in_memory, on_leader
from tests.aftermath.client import DUMP, Client
from tests.conftest import STEADY_LATENCY_MS
from tests.driver.nodes import leader_of
from tests.driver.test_counters import cut_off
from tests.facts import Facts
from tests.limits import LIMIT

pytestmark = pytest.mark.servers(since="1.18.3")

FILL = """CREATE TABLE t (b);
    WITH s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 2000) INSERT INTO t SELECT zeroblob(4000) FROM s;
    DELETE FROM t WHERE rowid > {}"""
SHAPE = "SELECT page_count >= 1000, (SELECT group_concat(name) FROM sqlite_master) FROM pragma_page_count"
PADDED, SMALL = [(1, "t")], [(0, "t")]


def bare(cluster, database, sql):
    """The rows of a query; or None after a script."""
    run = Client.query if sql.startswith("SELECT") else Client.execute
    return on_leader(cluster, database, lambda client: run(client, sql), "run a statement")


def survivors(cluster):
    """How many nodes answer after a request for a copy."""
    count = 0
    for address in cluster.addresses:
        try:
            with Client(cluster, address) as client:
                for _ in range(2):
                    client.ask(DUMP, "shop")
                client.leader()
            count += 1
        except OSError:
            pass
    return count


def test_without_the_padding_a_copy_ends_the_node(launcher):
    with cluster_in_memory(1, launcher) as cluster:
        bare(cluster, "shop", FILL.format(10))
        with Session(cluster.addresses, "shop", unsafe=True) as session:
            session.run("VACUUM")
        assert bare(cluster, "shop", SHAPE) == SMALL
        assert survivors(cluster) == 0


@pytest.mark.parametrize("exactly_once", [False, True])
def test_each_node_survives_a_copy_and_no_roll_is_called(launcher, monkeypatch, exactly_once):
    with cluster_in_memory(3, launcher, latency_ms=STEADY_LATENCY_MS) as cluster:
        for request in "add", "assign", "remove", "transfer":
            monkeypatch.setattr(Connection, request, lambda *_: pytest.fail("the library has changed the cluster"))
        bare(cluster, "shop", FILL.format(10))
        with closing(driver.connect(cluster.addresses, "shop", exactly_once=exactly_once)) as program:
            program.execute("VACUUM")
            assert not program.in_transaction
        for _ in range(20):  # the followers apply the padding meanwhile
            bare(cluster, "shop", "UPDATE t SET b = randomblob(1) WHERE rowid = 1")
        assert survivors(cluster) == 3
        assert bare(cluster, "shop", "SELECT count(*) FROM t") == [(10,)]


@pytest.fixture
def session(cluster, database):
    bare(cluster, database, FILL.format(10))
    with Session(cluster.addresses, database) as session:
        yield session


def test_the_padding_leaves_no_table_and_spares_the_counters(cluster, database, session):
    session.run("INSERT INTO t VALUES (1), (2)")
    session.run("VACUUM")
    assert (session.was_padded, bare(cluster, database, SHAPE)) == (True, PADDED)
    assert session.run("SELECT last_insert_rowid(), changes(), total_changes()").fetchall() == [(12, 2, 2)]


def test_a_large_database_is_not_padded(cluster, database):
    bare(cluster, database, FILL.format(1100))
    with Session(cluster.addresses, database) as session:
        session.run("VACUUM")
    assert not session.was_padded
    assert bare(cluster, database, "SELECT * FROM pragma_freelist_count") == [(0,)]


def test_a_table_with_the_name_of_the_padding_keeps_its_rows(cluster, database, session):
    session.run("CREATE TABLE dqshell_pad AS SELECT 1")
    with pytest.raises(Error) as caught:
        session.run("VACUUM")
    assert caught.value.outcome is Outcome.APPLIED
    assert bare(cluster, database, "SELECT * FROM dqshell_pad") == [(1,)]


def test_if_the_padding_fails_the_vacuum_is_reported_as_applied(cluster, database, session, monkeypatch):
    pad = shrinking.pad
    with Client(cluster, cluster.addresses[leader_of(cluster) - 1], database) as other:
        monkeypatch.setattr(shrinking, "pad", lambda session: other.execute("BEGIN IMMEDIATE") or pad(session))
        session.limits.busy = session.limits.wait = 0.1
        with pytest.raises(Error) as caught:
            session.run("VACUUM")
    error = caught.value
    assert (error.outcome, error.exit_code, isinstance(error, NotApplied)) == (Outcome.APPLIED, 1, False)
    assert (error.message, error.advice) == (Facts("VACUUM has run", "locked"), Facts("VACUUM again"))
    assert bare(cluster, database, SHAPE) == SMALL
    monkeypatch.undo()
    session.limits.busy = LIMIT
    session.run("VACUUM")
    assert bare(cluster, database, SHAPE) == PADDED


@pytest.mark.parametrize("is_applied", [False, True])
def test_padding_whose_commit_gets_no_answer_is_made_up_for(cluster, database, session, monkeypatch, is_applied):
    cut_off(monkeypatch, "COMMIT", ConnectionLost("the connection was lost"), is_applied)
    session.run("VACUUM")
    assert bare(cluster, database, SHAPE) == PADDED
