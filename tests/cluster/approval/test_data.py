"""An answer about a database holds while the members change, but not for a cluster that was rebuilt."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.driver import Session
from tests.cluster.approval.person import answer_yes
from tests.facts import Facts
from tests.tools.kube.conftest import Running
from tests.tools.kube.table import thing


def run_sql(world, *statements):
    with world.connect(world.leader()) as connection:
        connection.open("db")
        for sql in statements:
            connection.exec(sql)
        return connection.query("SELECT x FROM t").fetchall()


def fill(world, value):
    run_sql(world, "CREATE TABLE t (x)", f"INSERT INTO t VALUES ('{value}')")


@pytest.fixture
def restore(real, tmp_path):
    fill(real, "old")
    with closing(sqlite3.connect(tmp_path / "file.db")) as file:
        file.executescript("CREATE TABLE t (x); INSERT INTO t VALUES ('file')")
    return f"restore {tmp_path / 'file.db'} db --force"


def test_a_restore_does_not_replace_the_data_of_a_rebuilt_cluster(real, restore):
    talk = answer_yes(real, restore, lambda: (real.rebuild(), fill(real, "new")))
    assert (talk.code, talk.said) == (7, Facts("rebuilt"))
    assert run_sql(real) == [("new",)]


def test_a_restore_goes_on_after_the_leader_was_replaced(real, restore):
    talk = answer_yes(real, restore, lambda: real.replace("A"))
    assert talk.code == 0, talk
    assert run_sql(real) == [("file",)]


def test_kube_deletes_nothing_in_a_rebuilt_cluster_that_has_the_same_object(real):
    def session():
        return Session([real.addresses["A"]], "db", create=True)

    def create():
        with session() as opened:
            Running(opened).put(thing("ConfigMap", "shop/settings"))

    create()
    talk = answer_yes(real, "kube delete cm settings -n shop --database db", lambda: (real.rebuild(), create()))
    assert (talk.code, talk.said) == (7, Facts("rebuilt"))
    with session() as opened:
        assert opened.run("SELECT count(*) FROM kine WHERE deleted").fetchall() == [(0,)]
