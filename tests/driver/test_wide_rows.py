"""A wide row that starts at the end of a page crashes a node, unless its connection has had a large answer."""

from __future__ import annotations

from contextlib import closing

import pytest

from dqshell.driver import Connection, Session, connect
from dqshell.errors import ConnectionLost
from tests.cli.program import within

COLUMNS = [f"c{number}" for number in range(40)]
TEXT = "x" * 3415  # with it, the second row starts 8 bytes before the end of the page
ROWS = [(TEXT, *[None] * 39), ("second", *[None] * 39)]


@pytest.fixture
def node(fresh_cluster):
    [address] = fresh_cluster(1).addresses
    with Session([address], "wide") as session:
        session.run(f"CREATE TABLE t({', '.join(COLUMNS)})")
        session.run("INSERT INTO t(c0) VALUES (?), ('second')", [TEXT])
    return address


@pytest.mark.servers(before="1.18.8")
def test_the_query_of_a_bare_connection_crashes_the_node(node):
    with Connection.connect(node) as connection:
        connection.open("wide")
        with pytest.raises(ConnectionLost):
            connection.query("SELECT * FROM t").fetchall()


def test_the_library_and_the_commands_read_such_rows(node):
    for sql in (
        "SELECT * FROM t",
        f"SELECT {', '.join(COLUMNS)} FROM t",
        "WITH u AS (SELECT * FROM t) SELECT u.* FROM u",
    ):
        with closing(connect(node, "wide")) as connection:
            assert connection.execute(sql).fetchall() == ROWS
    with Session([node], "wide") as session:
        assert session.run(f"SELECT {', '.join('1' * 500)}").fetchall() == [(1,) * 500]
    for words in ["wide", "SELECT 1; SELECT 2; SELECT * FROM t"], ["wide", ".dump"], ["export", "wide", "t"]:
        done = within("-s", node, *words)
        assert (done.code, TEXT in done.stdout, "second" in done.stdout) == (0, True, True), done


def test_each_new_connection_gets_room_and_a_transaction_goes_on(node):
    with Session([node], "wide") as session:
        assert session.run("SELECT * FROM t").fetchall() == ROWS
        session.close()
        session.run("BEGIN")
        session.run("INSERT INTO t(c0) VALUES ('third')")
        assert session.run("SELECT * FROM t").fetchall()[:2] == ROWS
        session.run("COMMIT")
        assert session.run("SELECT count(*) FROM t").fetchall() == [(3,)]


@pytest.mark.servers(since="1.18.2")
def test_returning_has_room_too(node):
    with Session([node], "wide") as session:
        assert session.run("DELETE FROM t RETURNING *").fetchall() == ROWS
