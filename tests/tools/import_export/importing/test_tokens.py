"""The table of commit tokens goes with the last load that uses it, and never while a session needs it."""

from contextlib import ExitStack, suppress
from time import monotonic
from unittest.mock import Mock

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.driver.sessions.exactly_once.token import TABLE, TABLE_EXISTS
from dqshell.driver.sessions.exactly_once.writes import ExactlyOnce
from dqshell.errors import Busy, Interrupted, NoLeader
from dqshell.errors.classes import Cancelled
from dqshell.sql.loads import UsingTokens
from tests.limits import AT_ONCE, LIMIT

INSERT = "INSERT INTO t VALUES (1)"


@pytest.fixture
def other(cluster, database):
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t(a)")
        yield session


@pytest.fixture
def load(cluster, database, other):
    """A load that has written, and ends with `close`."""
    with ExitStack() as stack:
        session = stack.enter_context(Session(cluster.addresses, database, create=True))
        stack.enter_context(UsingTokens(session))
        session.run(INSERT)
        yield stack


def has_table(session: Session) -> bool:
    return bool(session.run(TABLE_EXISTS).fetchall())


def lock_until_one_is_refused(writer: Session, monkeypatch) -> None:
    execute = Connection.exec

    def unlocking(*arguments, **options):
        try:
            return execute(*arguments, **options)
        except Busy:
            writer.run("ROLLBACK")
            raise

    writer.run("BEGIN IMMEDIATE")
    monkeypatch.setattr(Connection, "exec", unlocking)


def test_a_load_waits_for_a_writer_to_drop_the_table(load, other, monkeypatch):
    lock_until_one_is_refused(other, monkeypatch)
    load.close()
    assert not has_table(other)


def test_a_session_that_ends_beside_a_writer_does_not_keep_the_table(cluster, database, load, other, monkeypatch):
    monkeypatch.setattr("dqshell.driver.sessions.exactly_once.writes._CLOSING_STATEMENT_SECONDS", 60)
    with Session(cluster.addresses, database, exactly_once=True, create=True) as session:
        session.run(INSERT)
        lock_until_one_is_refused(other, monkeypatch)
    load.close()
    assert not has_table(other)


def test_the_last_of_two_loads_drops_the_table(load, other):
    with UsingTokens(other):
        other.run(INSERT)
        load.close()
        other.run(INSERT)
        assert other.run(f"SELECT sequence FROM {TABLE}").fetchall() == [(2,)]
    assert not has_table(other)


def test_a_table_that_the_user_has_agreed_to_stays(other):
    other.exactly_once = True
    other.run(INSERT)
    other.exactly_once = False
    with UsingTokens(other):
        other.run(INSERT)
    assert other.run(f"SELECT * FROM {TABLE}").fetchall() == []


def test_a_session_begins_even_if_the_table_goes_just_after_it_has_looked(load, other, monkeypatch):
    ensure = ExactlyOnce._ensure_table
    monkeypatch.setattr(ExactlyOnce, "_ensure_table", lambda *arguments: (ensure(*arguments), load.close()))
    other.exactly_once = True
    other.run(INSERT)
    assert other.run("SELECT count(*) FROM t").fetchall() == [(2,)]


def test_a_load_that_is_interrupted_leaves_no_row_among_the_tokens_of_others(cluster, database, other):
    with Session(cluster.addresses, database, exactly_once=True, create=True) as session:
        session.run(INSERT)
        with suppress(Interrupted), UsingTokens(other):
            other.run(INSERT)
            other.reconnect("interrupted")
            raise Interrupted("interrupted")
        assert other.run(f"SELECT count(*) FROM {TABLE}").fetchall() == [(1,)]


def test_the_table_goes_even_if_the_connection_has_gone(other):
    with UsingTokens(other):
        other.run(INSERT)
        other._state.drop("interrupted")
    assert other.run("SELECT name FROM sqlite_schema").fetchall() == [("t",)]


def test_a_load_that_is_interrupted_does_not_wait_for_a_leader_to_clean_up(fresh_cluster):
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "db", limits=Limits(wait=LIMIT), create=True) as session:
        with suppress(Interrupted), UsingTokens(session):
            session.run("CREATE TABLE t (a)")
            cluster.pause(1)
            session._state.drop("interrupted")
            begun = monotonic()
            raise Interrupted("interrupted")
        assert monotonic() - begun < AT_ONCE


def test_no_leader_is_looked_for_again_only_to_clean_up(other):
    with suppress(NoLeader), UsingTokens(other):
        other._state.drop("lost")
        raise NoLeader("no leader")
    assert other.node is None


def test_a_second_interrupt_does_not_hide_what_the_first_one_has_done(other, monkeypatch):
    monkeypatch.setattr(other, "connect", Mock(side_effect=Cancelled("interrupted")))
    with pytest.raises(Interrupted, match="so many rows"), UsingTokens(other):
        raise Interrupted("so many rows were imported")
