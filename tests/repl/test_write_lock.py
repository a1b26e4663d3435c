"""The prompt shows the write lock exactly while other writers must wait, and says once what that means."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from dqshell.applications import by_name
from dqshell.driver import Limits, Session
from dqshell.errors import Busy, DatabaseError
from dqshell.repl.lock_warnings import WriteLock
from dqshell.sandbox.local import Sandbox
from tests.facts import Facts
from tests.repl.terminal import CTRL_D, ENTER, Terminal

pytestmark = pytest.mark.slow


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE nodes (a UNIQUE)")
        session.run("CREATE TABLE nodes_roles (a)")
        session.run("INSERT INTO nodes VALUES (1)")
        yield session


@pytest.fixture
def lock(session: Session) -> WriteLock:
    lock = WriteLock()
    lock.session = session
    return lock


def test_it_is_shown_if_another_writer_is_kept_out(session: Session, lock: WriteLock) -> None:
    with Session(session.addresses, session.database, limits=Limits(busy=0)) as other:
        for script in (
            "BEGIN; SELECT * FROM nodes; UPDATE nodes SET a = 2 WHERE a = 9; SELECT 1; COMMIT",
            "BEGIN IMMEDIATE; ROLLBACK",
            "SAVEPOINT s; DELETE FROM nodes; ROLLBACK TO s; RELEASE s",
            "BEGIN; DELETE FROM missing; INSERT INTO nodes VALUES (1); ROLLBACK",
            "BEGIN; CREATE TABLE t (a); ROLLBACK",
            "BEGIN; CREATE TEMP TABLE t AS SELECT * FROM nodes; ROLLBACK",
            "CREATE TEMP TABLE t (a); BEGIN; SELECT * FROM t; INSERT INTO t VALUES (1); ROLLBACK",
        ):
            for sql in script.split("; "):
                with suppress(DatabaseError):
                    session.run(sql).fetchall()
                is_kept_out = False
                try:
                    other.run("DELETE FROM nodes_roles WHERE a")
                except Busy:
                    is_kept_out = True
                assert lock.text.startswith("write lock held for ") == is_kept_out, f"{sql} in {script}"
        session.run("BEGIN")
        session.run("DELETE FROM nodes")  # for all that the session knows, this table may be temporary
        assert "held for " in lock.text


def test_the_time_counts_from_the_first_write_and_each_transaction_is_warned_once(
    session: Session, lock: WriteLock
) -> None:
    for seconds, shown in (1, "1 s"), (5, "5 s"), (200, "3 minutes"), (9000, "2 hours"):
        session.run("BEGIN")
        assert (lock.follow(600), lock.take_warning()) == (None, "")
        session.run("DELETE FROM nodes")
        lock.follow(seconds)
        lock.follow(0)
        assert lock.text == f"write lock held for {shown}"
        assert ("all other writers wait" in lock.take_warning()) == (seconds >= 5)
        assert lock.take_warning() == ""
        session.run("ROLLBACK")


@pytest.mark.parametrize(
    ("tables", "chosen", "ending"),
    [
        ({"books"}, None, "wait or fail"),
        ({"books"}, "lxd", "wait or fail"),  # it is not LXD's database
        ({"nodes", "nodes_roles"}, "incus", "Incus cannot record its heartbeats"),
        ({"kine"}, None, "Kubernetes' writes fail"),
        ({"controller_node"}, None, "Juju cannot save"),
    ],
)
def test_the_warning_names_the_application(session, lock, tables, chosen, ending) -> None:
    session.run("BEGIN IMMEDIATE")
    session.network.application = by_name(chosen)
    lock.tables = lambda: tables
    lock.follow(5)
    assert ending in lock.take_warning().split(". ")[-1]


def test_a_terminal_shows_it_at_once_and_warns_without_disturbing(session: Session, tmp_path: Path) -> None:
    with Terminal("-s", session.addresses[0], session.database, home=tmp_path) as terminal:
        assert "lock" not in " ".join(terminal.run("BEGIN; SELECT 1;")) + terminal.toolbar
        assert terminal.run("UPDATE nodes SET a = 2 WHERE a = 1;")[0] == Facts("not committed", "write lock held for")
        terminal.type("COM")
        terminal.wait_for(lambda: "write lock held for 2 s" in terminal.toolbar, "the running time")
        terminal.expect("warning: ")
        assert " ".join(terminal.text.split()) == Facts("all other writers wait", "LXD", "OFFLINE")
        terminal.type(f"MIT;{ENTER}")
        terminal.expect("committed (")
        terminal.prompt()
        assert (terminal.text.count("warning: "), "lock" in terminal.toolbar) == (1, False)


def test_a_question_on_a_dumb_terminal_is_repeated_below_the_warning(session: Session, tmp_path: Path) -> None:
    with Terminal("-s", session.addresses[0], session.database, home=tmp_path, TERM="dumb") as terminal:
        terminal.run("BEGIN IMMEDIATE;")
        terminal.type(CTRL_D)
        terminal.expect("\nwarning: write lock held")
        terminal.wait_for(lambda: terminal.lines[-1].endswith("[c/r/S]"), "the question")
        terminal.type(f"r{ENTER}")
        assert terminal.wait_for_end() == 0
