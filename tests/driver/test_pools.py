"""With default settings, a pool of busy connections leaves the leader alive, and loses no update."""

import os
import re
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path

import pytest
import sqlalchemy

from dqshell import driver
from dqshell import sqlalchemy as dialect
from dqshell.errors import Busy, OperationalError
from tests.aftermath.check import PAGES, cluster_in_memory, last_words
from tests.aftermath.client import Client

ROOT = Path(__file__).parents[2]
ROWS = 500  # of a page each
FILL = f"""CREATE TABLE t AS WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {ROWS})
    SELECT 2 AS n, zeroblob(4000) AS pad FROM s"""
THREADS = 20
INCREMENTS = int(os.environ.get("DQSHELL_TEST_SEEDS", "2"))  # of each thread; ./dev campaign pools has more


def serve_requests(address, **settings):
    """Write past the crash threshold while each reader begins before the last one ends, and then connect anew.

    Busy threads overlap like that by chance. Taking turns makes it certain.
    """
    with ExitStack() as stack:

        def connect():
            return stack.enter_context(closing(driver.connect(address, "shop", wait=0, timeout=60, **settings)))

        writer, reader, last_reader = connect(), connect(), connect()
        with writer:
            writer.execute(FILL)
        for _ in range(PAGES // ROWS):
            reader.execute("SELECT n FROM t LIMIT 1").fetchall()
            last_reader.commit()
            with writer:
                writer.execute("UPDATE t SET n = n + 1")
            reader, last_reader = last_reader, reader
        return connect().execute("SELECT DISTINCT n FROM t").fetchall()


@pytest.mark.slow
@pytest.mark.servers(since="1.18.2")
def test_overlapping_requests_leave_the_leader_alive(launcher):
    with cluster_in_memory(1, launcher) as cluster:
        assert serve_requests(cluster.addresses[0]) == [(2 + PAGES // ROWS,)]


@pytest.mark.slow
@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.8")
def test_overlapping_requests_crash_the_leader_if_queries_begin_transactions(launcher):
    with cluster_in_memory(1, launcher) as cluster:
        with suppress(OperationalError):
            serve_requests(cluster.addresses[0], begin="deferred")
        assert "vfsMainFileShmMap" in cluster.nodes[0].log.read_text(), last_words(cluster.nodes[0])


def connections(address, stack):
    """Returns a function that opens a transaction, as a context manager which yields a function to run SQL."""

    @contextmanager
    def transaction():
        with closing(driver.connect(address, "shop")) as connection, connection:
            yield connection.execute

    return transaction


def pool(address, stack):
    """As `connections`, with a pool of SQLAlchemy."""
    engine = sqlalchemy.create_engine(f"dqlite://{address}/shop", pool_size=THREADS + 1)
    stack.callback(engine.dispose)

    @contextmanager
    def transaction():
        try:
            with engine.begin() as connection:
                yield connection.exec_driver_sql
        except sqlalchemy.exc.DBAPIError as error:
            raise error.orig from None

    return transaction


def increment(transaction):
    """Read the counter, and write the next number and a share of the pages that would crash the leader."""
    while True:
        with suppress(Busy), transaction() as execute:
            [(n,)] = execute("SELECT n FROM counter")
            execute("UPDATE counter SET n = ?", (n + 1,))
            execute("UPDATE t SET n = n + 1 WHERE rowid % 2 = ?", (n % 2,))
            return


@pytest.mark.parametrize("way", [connections, pool])
def test_busy_threads_leave_the_leader_alive_and_lose_no_update(launcher, way):
    def work(_):
        for _ in range(INCREMENTS):
            increment(transaction)

    assert THREADS * INCREMENTS * ROWS // 2 >= PAGES
    with cluster_in_memory(1, launcher) as cluster, ExitStack() as stack:
        [address] = cluster.addresses
        with Client(cluster, address, "shop") as client:
            client.execute(f"{FILL}; CREATE TABLE counter AS SELECT 0 AS n")
        transaction = way(address, stack)
        with transaction() as execute, ThreadPoolExecutor(THREADS) as threads:
            execute("SELECT n FROM counter").fetchall()  # a request that takes its time
            list(threads.map(work, range(THREADS)))
        with Client(cluster, address, "shop") as client:
            assert client.query("SELECT n FROM counter") == [(THREADS * INCREMENTS,)]


def test_a_table_that_another_client_has_dropped_can_be_created_again(cluster, database):
    """The DROP leaves remains of the temporary triggers with which the first connection guards the column."""
    connect = partial(driver.connect, cluster.addresses, database, create=True, autocommit=True)
    with closing(connect()) as first, closing(connect()) as second:
        for _ in range(2):
            first.executescript("BEGIN; CREATE TABLE t (day DATE); INSERT INTO t VALUES (NULL); COMMIT")
            with pytest.raises(driver.Error, match="could crash"):
                first.execute("INSERT INTO t VALUES (1.5)")
            second.execute("DROP TABLE t")
            first.execute("SELECT * FROM sqlite_master").fetchall()


@pytest.mark.parametrize("autocommit", [False, True])
@pytest.mark.parametrize("change", ["ALTER TABLE t DROP COLUMN day", "DROP TABLE t; CREATE TABLE t (n, day REAL)"])
def test_a_connection_goes_on_after_another_client_has_removed_a_date_column(cluster, database, change, autocommit):
    connect = partial(driver.connect, cluster.addresses, database, create=True)
    with closing(connect(autocommit=autocommit)) as first, closing(connect()) as second:
        first.executescript("CREATE TABLE t (n, day DATE); INSERT INTO t VALUES (1, NULL)")
        first.commit()
        second.executescript(change)
        second.commit()
        time.sleep(1.1)  # the schema is checked once a second
        first.execute("INSERT INTO t (n) VALUES (1.5)")
        first.rollback()
        assert first.execute(f"INSERT INTO t ({'day' if 'REAL' in change else 'n'}) VALUES (1.5)").rowcount == 1


def test_the_examples_in_docstrings_and_sentences_run(cluster, database, tmp_path, monkeypatch):
    """test_readme.py runs the blocks of the pages."""

    def on_cluster(text):
        text = re.sub(r"[\w.]+:\d+", cluster.addresses[0], text)  # whichever address an example has
        return re.sub("mydb|library", database, text)

    config = tmp_path / "config.toml"
    config.write_text(f'[clusters.prod]\nservers = "{cluster.addresses[0]}"\ndatabase = "{database}"\ncreate = true\n')
    monkeypatch.setenv("DQSHELL_CONFIG", str(config))
    page = (ROOT / "docs/reference/library.md").read_text("utf-8")
    names = {"connect": driver.connect}

    [call] = re.findall(r'`(connect\("prod".*?)`', page)
    with closing(eval(call, names)) as by_name, by_name:
        by_name.execute("CREATE TABLE people(id, name)")

    exec(on_cluster(textwrap.dedent("".join(re.findall(r"(?m)^    .*\n", driver.__doc__)))), names)
    names["connection"].close()

    for url in re.findall(r'dqlite://\w[^"`]*', dialect.__doc__ + page):
        engine = sqlalchemy.create_engine(on_cluster(url), poolclass=sqlalchemy.NullPool)
        with engine.connect() as pooled:
            assert pooled.exec_driver_sql("SELECT name FROM people").all() == [("Ada",)]
            assert not pooled.connection.in_transaction, url
