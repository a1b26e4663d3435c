"""A read-only session sends nothing that may write."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.driver import DatabaseConnection, Limits, Session, connect, run_transaction
from dqshell.driver.sessions.exactly_once.journal import Doubt, Journal
from dqshell.driver.sessions.exactly_once.token import CommitToken
from dqshell.errors import Refused
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as writer:
        writer.run("CREATE TABLE t (a)")
    with Session(cluster.addresses, database, readonly=True) as session:
        yield session


@pytest.mark.parametrize(
    "sql",
    [
        "INSERT INTO t VALUES (1)",
        "WITH x AS (SELECT 1) INSERT INTO t SELECT * FROM x",
        "DELETE FROM t RETURNING a",
        "CREATE TEMP TABLE u (a)",
        "DROP TABLE t",
        "PRAGMA user_version = 1",
        "VACUUM",
        "SELECT optimize(t) FROM t",
        "what is this",
    ],
)
def test_what_may_write_is_refused_and_not_sent(sql: str, session: Session) -> None:
    with pytest.raises(Refused, match="read-only") as caught:
        session.run(sql)
    assert caught.value.exit_code is ExitCode.REFUSED
    assert session.node is None, "it did not even connect"


def test_what_an_earlier_session_has_left_in_doubt_is_not_settled_by_a_write(
    cluster: Sandbox, database: str, session: Session, tmp_path: Path
) -> None:
    session.connect()
    members = [(member.id, member.address) for member in session.members]
    journal = Journal(str(tmp_path))
    journal.add(Doubt(CommitToken("ab", 1), "COMMIT", database, cluster.addresses, members))
    options = {"readonly": True, "exactly_once": True, "journal": lambda: journal}
    with Session(cluster.addresses, database, **options) as reader:  # type: ignore[arg-type]
        assert reader.run("SELECT name FROM sqlite_schema").fetchall() == [("t",)]
    assert len(journal.doubts()[0]) == 1


def test_reading_goes_on_in_transactions_too(session: Session) -> None:
    for sql in ("BEGIN", "SAVEPOINT s", "EXPLAIN SELECT a FROM t", "PRAGMA table_info(t)", "RELEASE s", "COMMIT"):
        session.run(sql).close()
    assert list(session.run("SELECT count(*) FROM t").pages) == [[(0,)]]


@pytest.mark.servers(before="1.12", since="1.18.2")  # the others only explain what reads
def test_a_write_is_explained(session: Session) -> None:
    assert session.run("EXPLAIN DELETE FROM t").fetchall()


@pytest.mark.parametrize("begin", ["BEGIN IMMEDIATE", "/* EXCLUSIVE */ begin--\nexclusive transaction;"])
def test_begin_takes_no_write_lock(begin: str, session: Session, cluster: Sandbox, database: str) -> None:
    session.run(begin)
    assert session.run("SELECT count(*) FROM t").fetchall() == [(0,)]
    write_at_once(cluster, database)
    assert session.run("SELECT count(*) FROM t").fetchall() == [(0,)], "it is a transaction all the same"
    session.run("COMMIT")


def test_the_library_takes_no_write_lock(session: Session, cluster: Sandbox, database: str) -> None:
    def read(connection: DatabaseConnection) -> None:
        connection.execute("SELECT * FROM t").fetchall()
        write_at_once(cluster, database)

    with closing(connect(cluster.addresses, database, read_only=True, begin="immediate")) as reader:
        run_transaction(reader, read)
        read(reader)


def write_at_once(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, limits=Limits(busy=0.0)) as writer:
        writer.run("INSERT INTO t VALUES (1)")
