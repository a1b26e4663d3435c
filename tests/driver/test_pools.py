"""`begin="sqlite3"` keeps a pool of connections from crashing the leader, and so every example has it."""

from __future__ import annotations

import re
import textwrap
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest
import sqlalchemy

from dqshell import driver
from dqshell import sqlalchemy as dialect
from dqshell.driver.pep249 import connection, overlapping
from dqshell.errors import OperationalError
from tests.aftermath.check import PAGES, cluster_in_memory, last_words

ROOT = Path(__file__).parents[2]
ROWS = 500  # of a page each
FILL = f"""CREATE TABLE t AS WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {ROWS})
    SELECT 2 AS n, zeroblob(4000) AS pad FROM s"""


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
def test_overlapping_requests_crash_the_leader_only_without_the_keyword(launcher, monkeypatch):
    monkeypatch.setattr(connection, "OVERLAPS", overlapping.Overlaps())  # a process warns only once
    with cluster_in_memory(1, launcher) as cluster:
        assert serve_requests(cluster.addresses[0], begin="sqlite3") == [(2 + PAGES // ROWS,)]
    with cluster_in_memory(1, launcher) as cluster:
        with suppress(OperationalError):
            serve_requests(cluster.addresses[0])
        assert "vfsMainFileShmMap" in cluster.nodes[0].log.read_text(), last_words(cluster.nodes[0])


@pytest.mark.parametrize(
    "file", ["README.md", "docs/reference/library.md", "dqshell/driver/__init__.py", "dqshell/sqlalchemy.py"]
)
def test_every_example_has_the_keyword(file):
    examples = re.findall(r"""\bconnect\(["\[][^)]*|dqlite://\w[^"`]*""", (ROOT / file).read_text("utf-8"))
    assert examples
    assert [example for example in examples if not re.search('begin="?sqlite3', example)] == []


def test_the_examples_in_docstrings_and_sentences_run(cluster, database, tmp_path, monkeypatch):
    """test_readme.py runs the blocks of the pages."""

    def on_cluster(text):
        text = re.sub(r"[\w.]+:\d+", cluster.addresses[0], text)  # whichever address an example has
        return re.sub("mydb|library", database, text)

    config = tmp_path / "config.toml"
    config.write_text(f'[clusters.prod]\nservers = "{cluster.addresses[0]}"\ndatabase = "{database}"\n')
    monkeypatch.setenv("DQSHELL_CONFIG", str(config))
    page = (ROOT / "docs/reference/library.md").read_text("utf-8")
    names = {"connect": driver.connect}

    [call] = re.findall(r'`(connect\("prod".*?)`', page)
    with closing(eval(call, names)) as by_name:
        by_name.execute("CREATE TABLE people(id, name)")

    exec(on_cluster(textwrap.dedent("".join(re.findall(r"(?m)^    .*\n", driver.__doc__)))), names)
    names["connection"].close()

    for url in re.findall(r'dqlite://\w[^"`]*', dialect.__doc__ + page):
        engine = sqlalchemy.create_engine(on_cluster(url), poolclass=sqlalchemy.NullPool)
        with engine.connect() as pooled:
            assert pooled.exec_driver_sql("SELECT name FROM people").all() == [("Ada",)]
            assert not pooled.connection.in_transaction, url
