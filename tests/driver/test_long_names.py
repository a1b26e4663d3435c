"""Results whose names fill a page, which a server cannot send as they are. SQLite is the referee."""

import json
import sqlite3
from contextlib import closing

import pytest

from dqshell.driver import Connection, Session
from dqshell.driver.bound.tables import Tables
from dqshell.errors.classes import LocalProtocolError, ProgrammingError
from dqshell.node_data.copying.by_sql import copy_rows
from dqshell.tools.import_export import consistent_read
from tests.cli.program import within

QUESTION = '"Question {}: how much do you agree that the service, which you received this year, met your needs?"'
VALUES = ["{}", "'text {}'", "x'00ff'", "{}.0", "NULL"]


@pytest.fixture
def session(cluster, database):
    with Session(cluster.addresses, database, create=True) as session:
        yield session


@pytest.fixture
def referee():
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as referee:
        yield referee


def fill(session, referee, width, name=QUESTION, last="last"):
    statements = [f"CREATE TABLE t(id, {', '.join(map(name.format, range(width - 2)))}, {last})"]
    for row in 2, 3, 1:
        values = ", ".join(VALUES[(place + row) % 5].format(place) for place in range(width - 2))
        statements.append(f"INSERT INTO t VALUES ({row}, {values}, NULL)")
    for sql in statements:
        session.run(sql)
        referee.execute(sql)


def check(session, referee, sql, params=()):
    result, wanted = session.run(sql, params), referee.execute(sql, params)
    assert result.columns == (wanted.description and [name for name, *_ in wanted.description])
    assert list(map(repr, result.fetchall())) == list(map(repr, wanted))


@pytest.mark.parametrize(
    ("width", "name", "last"),
    [(45, QUESTION, "last"), (45, QUESTION, "last DATE"), (25, QUESTION, "last"), (509, "c{}", "last DATE")],
    ids=["sentences", "typed", "only in a join", "most columns"],
)
def test_a_star_gives_the_names_and_rows_of_sqlite(session, referee, width, name, last):
    fill(session, referee, width, name, last)
    for sql in (
        "BEGIN",
        "CREATE VIEW v AS SELECT * FROM t",
        "SELECT * FROM t",
        "SELECT * FROM v LIMIT 0",
        "SELECT rowid, * FROM main.T ORDER BY id DESC LIMIT 2 -- the last ones",
        "SELECT * FROM t JOIN v USING (id) ORDER BY id",
        "SELECT t.*, j.value FROM t, json_each('[1]') AS j",
        "WITH u AS (SELECT * FROM t) SELECT *, 1 FROM u UNION ALL SELECT *, 2 FROM t",
        "SELECT id FROM (SELECT * FROM t)",
        "COMMIT",
    ):
        check(session, referee, sql)
    check(session, referee, "SELECT :id + 1, * FROM t WHERE id = :id", {"id": 2})
    with pytest.raises(ProgrammingError, match="no such column: typo"):
        session.run("SELECT * FROM t WHERE typo")


def test_a_star_follows_the_change_of_another_client(cluster, database, session, referee):
    fill(session, referee, 45)
    check(session, referee, "SELECT * FROM t")
    with Session(cluster.addresses, database) as other:
        check(other, referee, "ALTER TABLE t ADD more")
    check(session, referee, "SELECT * FROM t")


@pytest.mark.servers(since="1.18.2")
def test_returning_has_long_names_but_not_too_many(session, referee):
    fill(session, referee, 300, last="last DATE")
    check(session, referee, "UPDATE t SET id = id + 10 RETURNING *, id + 1, id AS key")
    with pytest.raises(LocalProtocolError, match=r"600 columns.*509"):
        session.run("DELETE FROM t RETURNING *, *")
    check(session, referee, "DELETE FROM t RETURNING id")


@pytest.mark.parametrize("width", [510, pytest.param(2000, marks=pytest.mark.slow)])
def test_commands_read_as_many_columns_as_sqlite_allows(
    cluster, database, session, referee, width, tmp_path, monkeypatch
):
    def run(*words):
        done = within("-s", ",".join(cluster.addresses), *words)
        assert done.code == 0, done.stderr
        return done.stdout

    def rows(connection):
        return list(map(repr, connection.execute("SELECT * FROM t")))

    monkeypatch.setattr(consistent_read, "ALWAYS_SMALL_BYTES", 0)  # so that the table is measured
    fill(session, referee, width, "c{}")
    session.run("CREATE TABLE large AS SELECT zeroblob(1000000)")  # so that it is read from the node all the same
    lines = run(database, "SELECT 1; SELECT * FROM t").splitlines()
    assert [line.count("|") + 1 for line in lines] == [1, width, width, width]
    check(session, referee, "UPDATE t SET last = 'a' || char(0) || 'b'")
    assert [row["last"] for row in json.loads(run("export", database, "t", "-f", "json"))] == ["a\0b"] * 3
    with closing(sqlite3.connect(":memory:")) as loaded:
        loaded.executescript(run(database, ".dump t"))
        assert rows(loaded) == rows(referee)
    with Connection.connect(session.node) as leader:
        leader.open(database)
        copy_rows(leader, str(tmp_path / "copy.db"), str, with_lock=False)
    with closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
        assert rows(copy) == rows(referee)


def test_the_check_before_a_retry_measures_a_wide_table(session, referee, database):
    fill(session, referee, 45)
    with Connection.connect(session.node) as leader:
        leader.open(database)
        tables = Tables(lambda sql, params: leader.query(sql, params).fetchall())
        assert tables.widest_value(tables.find("t").root) == len("text 40")
