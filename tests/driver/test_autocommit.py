"""Single statements that need a transaction around them: failures under FAIL, and PRAGMA delete_database."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.driver.quirks.releases import KEEPS_LOCK_AFTER_FAIL, KEEPS_TRANSACTIONS, identify
from dqshell.errors import Busy, Error, IntegrityError, NotSupportedError, Outcome, ProgrammingError, Refused
from dqshell.errors.classes import EndangersServer, ReadCutOff
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.conftest import ClusterFactory
from tests.facts import Facts

from .nodes import leader_of, transfer

SCHEMA = (
    "CREATE TABLE t (a INTEGER PRIMARY KEY, b)",
    "CREATE TABLE clause (a PRIMARY KEY ON CONFLICT FAIL, b)",
    "CREATE TABLE filled (a, b)",
    "CREATE TRIGGER refusing BEFORE INSERT ON filled WHEN new.a = 3 BEGIN SELECT RAISE(FAIL, 'not 3'); END",
    "CREATE TABLE child (a REFERENCES t DEFERRABLE INITIALLY DEFERRED, b UNIQUE)",
    "INSERT INTO t VALUES (3, 'there')",
    "INSERT INTO clause VALUES (3, 'there')",
)
FAILURES = (
    "INSERT OR FAIL INTO t VALUES (1, 1), (2, 2), (3, 3), (4, 4)",
    "INSERT OR FAIL INTO t VALUES (1, 1), (3, 3) /* open",
    "INSERT OR FAIL INTO t VALUES (1, 1), (3, 3) -- a line",
    "UPDATE OR FAIL t SET a = a + 1",
    "INSERT INTO clause VALUES (1, 1), (2, 2), (3, 3), (4, 4)",
    "INSERT INTO filled VALUES (1, 1), (2, 2), (3, 3), (4, 4)",
    "INSERT INTO t VALUES (1, 1), (3, 3)",
    "INSERT OR ROLLBACK INTO t VALUES (1, 1), (3, 3)",
    "INSERT INTO child VALUES (77, 1)",
    "INSERT OR FAIL INTO child VALUES (77, 1), (3, 1)",
    "INSERT INTO t VALUES (1, 1",
    "INSERT INTO t VALUES (1, 'open",
    "INSERT INTO nowhere VALUES (1)",
)
TABLES = ("t", "clause", "filled", "child")


@pytest.mark.parametrize("sql", FAILURES)
def test_a_failure_outside_a_transaction_leaves_what_sqlite_leaves(sql: str, cluster: Sandbox, database: str) -> None:
    with (
        closing(sqlite3.connect(":memory:", isolation_level=None)) as model,
        Session(cluster.addresses, database, create=True) as session,
        Session(cluster.addresses, database, limits=Limits(busy=0.1)) as other,
    ):
        for statement in ("PRAGMA foreign_keys=ON", *SCHEMA):
            model.execute(statement)
            session.run(statement)
        if "UPDATE" in sql:
            for each in (model.execute, session.run):
                each("INSERT INTO t VALUES (1, 1), (4, 4), (5, 5)")
        with pytest.raises(sqlite3.Error) as expected:
            model.execute(sql)
        with pytest.raises(Error) as caught:
            session.run(sql)
        assert caught.value.message.partition(";")[0] == str(expected.value)
        for table in TABLES:
            rows = model.execute(f"SELECT * FROM {table}").fetchall()
            assert other.run(f"SELECT * FROM {table}").fetchall() == rows
        assert (caught.value.outcome is Outcome.APPLIED) is caught.value.stays
        other.run("INSERT INTO t VALUES (100, 'not locked')")
        session.run("INSERT INTO t VALUES (101, 'not locked')")
        assert not session.transaction.is_open


def test_rows_that_are_returned_are_applied_and_a_failure_leaves_what_sqlite_leaves(
    cluster: Sandbox, database: str
) -> None:
    with Session(cluster.addresses, database, create=True) as session, Session(cluster.addresses, database) as other:
        session.run("CREATE TABLE t (a INTEGER PRIMARY KEY)")
        try:
            assert session.run("INSERT INTO t VALUES (1), (3) RETURNING a").fetchall() == [(1,), (3,)]
        except EndangersServer:  # servers before 1.18.2
            return
        with pytest.raises(IntegrityError):
            session.run("INSERT OR FAIL INTO t VALUES (2), (3) RETURNING a")
        assert other.run("SELECT * FROM t").fetchall() == [(1,), (2,), (3,)]
        other.run("INSERT INTO t VALUES (4)")


def test_a_change_that_succeeds_has_its_numbers_and_rows(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
        added = session.run("INSERT INTO t (b) VALUES (?), (:name) -- both", [1, "2"])
        assert (added.rows_affected, added.last_insert_id) == (2, 2)
        assert session.run("DELETE FROM t WHERE a > ?", [1]).rows_affected == 1
        assert session.run("SELECT * FROM t").fetchall() == [(1, 1)]


def test_another_writer_is_told_and_not_waited_for_without_an_end(cluster: Sandbox, database: str) -> None:
    with (
        Session(cluster.addresses, database, create=True) as session,
        Session(cluster.addresses, database, limits=Limits(busy=0.1)) as other,
    ):
        session.run("CREATE TABLE t (a)")
        session.run("BEGIN IMMEDIATE")
        with pytest.raises(Busy):
            other.run("INSERT INTO t VALUES (1)")
        session.run("ROLLBACK")
        other.run("INSERT INTO t VALUES (2)")
        assert session.run("SELECT * FROM t").fetchall() == [(2,)]


# PRAGMA delete_database


def test_a_database_is_only_deleted_by_a_program_that_means_it(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        for sql in ("PRAGMA delete_database", "pragma main.'DELETE_database'", "EXPLAIN PRAGMA delete_database"):
            with pytest.raises(Refused) as caught:
                session.run(sql)
            assert caught.value.exit_code is ExitCode.REFUSED
        session.run("BEGIN IMMEDIATE")
        with pytest.raises(Refused, match="inside a transaction"):
            session.run("PRAGMA delete_database")
        with pytest.raises(Refused, match="inside a transaction"):
            session.delete_database()
        session.run("ROLLBACK")
        assert session.run("SELECT * FROM t").fetchall() == []
    with Session(cluster.addresses, database, readonly=True) as session:
        for sql in ("PRAGMA delete_database", "EXPLAIN PRAGMA delete_database"):
            with pytest.raises(Refused, match="read-only"):
                session.run(sql)
        with pytest.raises(Refused, match="read-only"):
            session.delete_database()
        assert session.run("SELECT * FROM t").fetchall() == []


def test_a_database_is_deleted_where_servers_can_and_none_of_them_dies(
    fresh_cluster: ClusterFactory, database: str
) -> None:
    cluster = fresh_cluster()
    with (
        Session(cluster.addresses, database, create=True) as session,
        Session(cluster.addresses, database) as other,
        Session(cluster.addresses, f"other-{database}", create=True) as neighbour,
    ):
        neighbour.run("CREATE TABLE t (a)")
        session.run("CREATE TABLE t (a)")
        session.run("INSERT INTO t VALUES (1)")
        assert other.run("SELECT * FROM t").fetchall() == [(1,)]
        try:
            session.delete_database()
        except NotSupportedError:
            assert session.run("SELECT * FROM t").fetchall() == [(1,)]
            return
        for each in (session, other):
            with pytest.raises(ProgrammingError, match="no such table"):
                each.run("SELECT * FROM t").fetchall()
        other.run("CREATE TABLE u (a)")
        session.run("INSERT INTO u VALUES (2)")
        session.delete_database()
        assert neighbour.run("SELECT * FROM t").fetchall() == []
    leader_of(cluster)
    assert [node.state for node in cluster.status()] == ["running"] * 3


def test_a_result_that_ends_since_the_leadership_moved_says_so(fresh_cluster: ClusterFactory, database: str) -> None:
    cluster = fresh_cluster()
    with Connection.connect(cluster.addresses[0]) as connection:
        kind = identify(connection)
        if kind.may(KEEPS_TRANSACTIONS) or not kind.may(KEEPS_LOCK_AFTER_FAIL):
            pytest.skip("servers before 1.18.3 crash, fall silent, or go on then")
    source = leader_of(cluster)
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        pages = session.run(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300000) SELECT zeroblob(100) FROM n"
        ).pages
        next(pages)
        transfer(cluster, source, source % 3 + 1)
        with pytest.raises(ReadCutOff) as caught:
            list(pages)
    assert caught.value.message == Facts("lost the leadership", "result is incomplete")
    assert caught.value.advice == Facts("It is safe")
