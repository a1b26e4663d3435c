"""A second database crashes nodes of dqlite 1.17.0 to 1.18.1, so the library opens no name that it has not found."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from threading import Barrier, Timer

import pandas
import pytest
import sqlalchemy
from alembic.migration import MigrationContext
from alembic.operations import Operations

from dqshell import driver
from dqshell.driver.routing import databases
from dqshell.errors import Outcome, ProgrammingError, Refused, TransactionLost
from tests import snapshots
from tests.aftermath.check import cluster_in_memory
from tests.aftermath.client import DUMP, Client
from tests.facts import Facts
from tests.twin.releases import launcher_of

pytestmark = pytest.mark.servers(since="1.18.3")  # they choose their own release, and need to run only once

SNAPSHOT_AFTER = 16  # changes


@pytest.fixture
def node(tmp_path, monkeypatch):
    """A node of 1.18.1 that has the database shop, and makes snapshots often."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))  # an earlier test may have had a node at the same address
    with cluster_in_memory(1, snapshots.launcher(launcher_of("trixie"), SNAPSHOT_AFTER, SNAPSHOT_AFTER)) as node:
        with Client(node, node.addresses[0], "shop") as application:
            application.execute("CREATE TABLE t (x)")
        yield node


def survives(node):
    try:
        with Client(node, node.addresses[0], "shop") as application:
            for _ in range(20 * SNAPSHOT_AFTER):
                application.execute("INSERT INTO t VALUES (zeroblob(4000))")
    except OSError:
        return False
    return True


def has(node, name):
    with Client(node, node.addresses[0]) as client:
        answer = client.ask(DUMP, name)
    answer.number(), answer.text()  # the count of files, and the name of the first
    return answer.number() > 0


@contextmanager
def session(address, name, **settings):
    with driver.Session([address], name, **settings) as session:
        yield session.run


@contextmanager
def connection(address, name, **settings):
    with closing(driver.connect(address, name, **settings)) as connection, connection:
        yield connection.execute


@contextmanager
def engine(address, name, create=False):
    url = f"dqlite://{address}/{name}{'?create=true' if create else ''}"
    try:
        with sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool).begin() as connection:
            yield connection.exec_driver_sql
    except sqlalchemy.exc.DBAPIError as error:
        raise error.orig from None


WAYS = [session, connection, engine]


def test_a_bare_client_that_mistypes_the_name_adds_a_database(node):
    """Whether the node then crashes is a matter of chance, so the other tests also ask it for its databases."""
    with Client(node, node.addresses[0], "shpo"):
        assert has(node, "shpo")


@pytest.mark.parametrize("way", WAYS)
def test_a_mistyped_name_is_refused_and_the_node_survives(node, way):
    [address] = node.addresses
    for name in "shpo", "k8s", "db.bin":
        for sql in "SELECT * FROM t", "INSERT INTO t VALUES (1)", "CREATE TABLE IF NOT EXISTS t (x)":
            with pytest.raises((ProgrammingError, Refused)) as caught, way(address, name) as run:
                run(sql)
            assert (caught.value.message, caught.value.outcome) == (Facts("no database", name), Outcome.NOT_APPLIED)
            assert "create=true" in f"{caught.value} {caught.value.advice}".lower()
        assert not has(node, name)
    with way(address, "shop") as run:
        run("CREATE TABLE u (x)")
        assert run("SELECT count(*) FROM t").fetchall() == [(0,)]
    assert survives(node)


@pytest.mark.parametrize("way", WAYS)
def test_the_program_may_insist(node, way):
    with way(node.addresses[0], "second", create=True) as run:
        run("CREATE TABLE t (x)")
    assert has(node, "second")


@pytest.mark.parametrize("way", WAYS)
def test_a_program_that_may_create_reads_a_missing_database_as_an_empty_one(node, way):
    [address] = node.addresses
    for sql in "SELECT * FROM t", "INSERT INTO t VALUES (1)":
        with pytest.raises(ProgrammingError, match="no such table: t"), way(address, "shpo", create=True) as run:
            run(sql)
    with way(address, "shpo", create=True) as run:
        assert run("SELECT count(*), ? FROM sqlite_master", ("a",)).fetchall() == [(0, "a")]
        assert run("PRAGMA table_info(t)").fetchall() == []
        assert run("PRAGMA journal_mode=WAL").fetchall() == [("wal",)]
    assert (has(node, "shpo"), survives(node)) == (False, True)


def test_tools_that_look_before_they_create_begin_a_database(node):
    def new(name):
        url = f"dqlite://{node.addresses[0]}/{name}?create=true"
        return sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool)

    column = sqlalchemy.Column
    sqlalchemy.Table("t", tables := sqlalchemy.MetaData(), column("a", sqlalchemy.Integer))
    tables.create_all(new("orm"))
    with new("alembic").begin() as link:
        context = MigrationContext.configure(link)
        assert context.get_current_revision() is None
        Operations(context).create_table("t", column("a", sqlalchemy.Integer))
    pandas.DataFrame({"a": [1]}).to_sql("t", new("pandas"))
    for name in "orm", "alembic", "pandas":
        with Client(node, node.addresses[0], name) as client:
            client.execute("INSERT INTO t (a) VALUES (2)")


def test_a_transaction_that_has_seen_no_database_does_not_write_into_that_of_another(node):
    with driver.Session(node.addresses, "new", create=True) as late:
        late.run("BEGIN IMMEDIATE")
        assert late.run("PRAGMA user_version").fetchall() == [(0,)]
        with session(node.addresses[0], "new", create=True) as run:
            run("CREATE TABLE t (x)")
        with pytest.raises(TransactionLost):
            late.run("CREATE TABLE u (x)")
        late.run("ROLLBACK")
        assert late.run("SELECT name FROM sqlite_master").fetchall() == [("t",)]


def test_a_transaction_that_began_without_a_database_waits_for_the_lock(node):
    with (
        driver.Session(node.addresses, "new", create=True) as late,
        session(node.addresses[0], "new", create=True) as run,
    ):
        late.run("BEGIN IMMEDIATE")
        for sql in "CREATE TABLE t (x)", "BEGIN IMMEDIATE":
            run(sql)
        commit = Timer(0.2, run, ["COMMIT"])
        commit.start()
        late.run("INSERT INTO t VALUES (1)")
        commit.join()
        late.run("ROLLBACK")
        assert run("SELECT * FROM t").fetchall() == []


def test_the_variable_does_not_vouch_for_a_name(node, monkeypatch):
    monkeypatch.setenv("DQSHELL_DATABASE", "shpo")
    with pytest.raises(ProgrammingError, match="no database"), connection(node.addresses[0], None) as run:
        run("SELECT * FROM t")
    assert not has(node, "shpo")


def test_a_connection_finds_a_database_that_was_created_after_it(node):
    [address] = node.addresses
    with connection(address, "late") as run:
        with pytest.raises(ProgrammingError):
            run("SELECT * FROM t")
        with Client(node, address, "late") as application:
            application.execute("CREATE TABLE t AS SELECT 1")
        assert run("SELECT * FROM t").fetchall() == [(1,)]
        run("DELETE FROM t")


@pytest.mark.parametrize("has_cache", [True, False], ids=["cache", "no home"])
def test_many_threads_cost_the_node_one_copy(node, monkeypatch, has_cache):
    if not has_cache:
        monkeypatch.setattr("dqshell.config.settings.databases", lambda: "/dev/null/databases")
    searches, find, start = [], databases.find, Barrier(10)
    monkeypatch.setattr(databases, "find", lambda *arguments: searches.append(arguments[0]) or find(*arguments))

    def count(_):
        start.wait()
        with connection(node.addresses[0], "shop") as run:
            return run("SELECT count(*) FROM t").fetchall()

    with ThreadPoolExecutor(start.parties) as threads:
        assert list(threads.map(count, range(start.parties))) == [[(0,)]] * start.parties
    assert searches == ["shop"]
