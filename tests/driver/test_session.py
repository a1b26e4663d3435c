"""What a session does between the statement and the outcome, where no node has to break for it."""

import threading
from collections.abc import Iterator

import pytest

from dqshell.driver import VOTER, Limits, ServerInfo, Session
from dqshell.driver.node.connection import Connection
from dqshell.errors import (
    Abandoned,
    Busy,
    Error,
    Interrupted,
    NodeUnreachable,
    NotApplied,
    OperationalError,
    Outcome,
    Refused,
    TimedOut,
    TransactionLost,
)
from dqshell.errors.classes import ReadCutOff
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.conftest import ClusterFactory

from .nodes import Notices, leader_of, transfer
from .proxy import Cut, through

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT sum(i) FROM n"
MANY_ROWS = (
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) SELECT i, zeroblob(100) FROM n"
)


@pytest.fixture
def session(cluster: Sandbox, database: str, notices: Notices) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True, limits=Limits(busy=0.3), listener=notices) as session:
        session.run("CREATE TABLE t (n INTEGER)")
        notices.heard.clear()  # some servers bring a warning
        yield session


def numbers(session: Session, table: str = "t") -> list[object]:
    return [row[0] for row in session.run(f"SELECT n FROM {table} ORDER BY n").fetchall()]


def test_rows_that_nobody_reads_are_given_up_silently(session: Session, notices: Notices) -> None:
    result = session.run(MANY_ROWS)
    pages = iter(result.pages)
    assert next(pages)[0][0] == 1
    session.run("INSERT INTO t VALUES (1)")
    assert numbers(session) == [1]
    assert notices.heard == []
    with pytest.raises(ReadCutOff, match="given up"):
        list(pages)


def test_rows_that_nobody_reads_take_the_transaction_along_and_that_is_said(session: Session) -> None:
    session.run("BEGIN")
    session.run("INSERT INTO t VALUES (1)")
    _kept = session.run(MANY_ROWS)  # a dropped result may be read to its end
    with pytest.raises(TransactionLost, match="result was given up"):
        session.run("INSERT INTO t VALUES (2)")
    session.run("ROLLBACK")
    assert numbers(session) == []


def test_closing_an_old_result_does_not_touch_what_came_after_it(session: Session) -> None:
    old = session.run(MANY_ROWS)
    session.run("BEGIN")
    session.run("INSERT INTO t VALUES (1)")
    old.close()
    session.run("COMMIT")
    assert numbers(session) == [1]


def test_a_pragma_that_says_nothing_is_no_error(session: Session) -> None:
    assert list(session.run("PRAGMA no_such_pragma").pages) == []


def test_what_was_set_on_the_connection_is_set_on_the_next_too(session: Session, notices: Notices) -> None:
    """SQLite's recipe to rebuild a table begins with it. Without it, DROP TABLE would empty those that refer to it."""
    for sql in ("PRAGMA foreign_keys = off", "PRAGMA foreign_keys=ON", "PRAGMA foreign_keys = off"):
        session.run(sql)
    session.run("/* a=b */ PRAGMA cache_size=7")
    session.run("/* a=b */ PRAGMA recursive_triggers=ON")  # the comment is not the name of the setting
    session.run("PRAGMA defer_foreign_keys=ON")  # until the next COMMIT
    session.run("BEGIN")
    session.run("PRAGMA foreign_keys=ON")  # which is not heeded here
    session.run("COMMIT")
    session.reconnect("somebody tripped over the cable")
    assert session.run("PRAGMA foreign_keys").fetchall() == [(0,)]
    assert session.run("SELECT * FROM pragma_cache_size, pragma_recursive_triggers").fetchall() == [(7, 1)]
    assert session.run("PRAGMA defer_foreign_keys").fetchall() == [(0,)]
    assert notices.heard == [
        "PRAGMA foreign_keys=ON has no effect inside a transaction: foreign keys stay off",
        f"somebody tripped over the cable. dqshell has reconnected to {session.node}",
    ]


def cut(session: Session) -> None:
    """The connection is gone, as with a leader."""
    assert session._state.link.connection is not None
    session._state.link.connection.close()


@pytest.mark.parametrize(
    "made",
    [
        ["CREATE TEMP TABLE t AS SELECT * FROM main.t"],
        ["create table if not exists Temp.T (n)"],
        ['CREATE TABLE "temp".t (n)'],
        ["CREATE TEMPORARY VIEW t AS SELECT 1"],
        ["CREATE TEMP TRIGGER a BEFORE DELETE ON t BEGIN SELECT RAISE(IGNORE); END"],
        ["CREATE TEMP TABLE t (n)", "BEGIN", "DROP TABLE t", "ROLLBACK"],
        ["CREATE TEMP TABLE t (n)", "SAVEPOINT a", "DROP TABLE t", "ROLLBACK TO a", "RELEASE a"],
        ["CREATE TEMP TABLE t (n)", "CREATE TEMP TABLE other (n)", "DROP TABLE other"],
    ],
)
def test_nothing_is_run_without_what_is_gone_with_its_connection_until_the_user_knows(
    session: Session, made: list[str]
) -> None:
    """What is said of a temporary table would be done to the lasting one."""
    session.run("INSERT INTO t VALUES (1)")
    for sql in made:
        session.run(sql)
    cut(session)
    for sql in ("DELETE FROM t", "CREATE TEMP TABLE another (n)", "DELETE FROM main.t"):
        with pytest.raises(
            NotApplied, match=r"^temporary objects .*`(?i:create temp|create table).* lost with their connection"
        ) as caught:
            session.run(sql)
        assert caught.value.exit_code is ExitCode.NOT_APPLIED
    session.temporary.forget()
    assert numbers(session) == [1]


def test_a_statement_whose_leader_goes_is_not_run_again_without_its_temporary_table(
    fresh_cluster: ClusterFactory, trusting: None
) -> None:
    cluster = fresh_cluster()
    with Session(cluster.addresses, "db", create=True) as session:
        session.run("CREATE TABLE t (n)")
        session.run("INSERT INTO t VALUES (1)")
        session.run("CREATE TEMP TABLE t (n)")
        leader = leader_of(cluster)
        transfer(cluster, leader, leader % 3 + 1)
        with pytest.raises(NotApplied, match=r"CREATE TEMP TABLE t \(n\).* was not run"):
            session.run("DELETE FROM t")
        session.temporary.forget()
        assert numbers(session) == [1]


@pytest.mark.timing
def test_a_temporary_table_that_was_lost_while_it_was_made_is_missed_too(
    fresh_cluster: ClusterFactory, trusting: None
) -> None:
    cluster = fresh_cluster()
    with Session(cluster.addresses, "db", create=True, limits=Limits(wait=0.1)) as session:
        session.run("CREATE TABLE t (n)")
        killing = threading.Timer(0.3, cluster.kill, (leader_of(cluster),))
        killing.start()
        with pytest.raises(Error):
            session.run(f"CREATE TEMP TABLE t AS {ENDLESS}")
        killing.join()
        with pytest.raises(NotApplied, match=r"CREATE TEMP TABLE t.* lost with their connection"):
            session.run("INSERT INTO t VALUES (1)")


def test_what_is_made_again_in_the_same_words_is_not_missed_any_more(session: Session) -> None:
    made = ["CREATE TEMP TABLE t (n)", "CREATE TEMP VIEW other AS SELECT 1"]
    for sql in made:
        session.run(sql)
    cut(session)
    session.run("BEGIN")
    for sql in made:
        for other in ("INSERT INTO t VALUES (1)", "CREATE TEMP TABLE another (n)"):
            with pytest.raises(NotApplied):
                session.run(other)
        session.run(sql)
    session.run("CREATE TEMP TABLE another (n)")
    session.run("INSERT INTO t VALUES (1)")
    session.run("COMMIT")
    assert (numbers(session, "main.t"), numbers(session, "temp.t")) == ([], [1])


def test_a_notice_does_not_repeat_the_loss_that_an_error_has_told(session: Session, notices: Notices) -> None:
    made = "CREATE TEMP TABLE mine (n)"
    session.run(made)
    cut(session)
    with pytest.raises(NotApplied, match="mine"):
        session.run("SELECT 1")
    session.run(made)
    assert not [notice for notice in notices.heard if "mine" in notice]
    cut(session)
    session.run("BEGIN")
    with pytest.raises(NotApplied, match="mine"):
        session.run("SELECT 1")


def test_a_temporary_table_that_took_too_long_is_missed_and_may_be_tried_again(
    fresh_cluster: ClusterFactory, trusting: None
) -> None:
    cluster = fresh_cluster()  # whose leader goes on with it
    with Session(cluster.addresses, "db", create=True, limits=Limits(wait=0.1)) as session:
        session.run("CREATE TABLE t (n)")
        session.limits.statement = 0.2
        slow = f"CREATE TEMP TABLE t AS {ENDLESS}"
        for sql, error in ((slow, TimedOut), ("INSERT INTO t VALUES (1)", NotApplied), (slow, Error)):
            with pytest.raises(error):
                session.run(sql)


@pytest.mark.parametrize(
    "statements",
    [
        ["CREATE TEMP TABLE IF NOT EXISTS temp.t (n)", "DROP TABLE IF EXISTS T"],
        pytest.param(["ATTACH ':memory:' AS t", "DETACH DATABASE t"], marks=pytest.mark.servers(before="1.12")),
        ["BEGIN", "CREATE TEMP TABLE t (n)", "ROLLBACK"],
        ["BEGIN", "CREATE TEMP TABLE t (n)", "DROP TABLE t", "COMMIT"],
        ["CREATE TEMP TRIGGER a AFTER INSERT ON t BEGIN SELECT 1; END", "DROP TRIGGER a"],
        ["CREATE TEMP TABLE t (n INTEGER PRIMARY KEY AUTOINCREMENT)", "DROP TABLE t"],
    ],
)
def test_what_was_gone_before_the_connection_is_not_missed(session: Session, statements: list[str]) -> None:
    for sql in statements:
        session.run(sql)
    cut(session)
    session.run("INSERT INTO t VALUES (1)")


@pytest.mark.timing
@pytest.mark.usefixtures("trusting")
def test_a_node_that_falls_silent_behind_its_answer_keeps_nobody_waiting(cluster: Sandbox, database: str) -> None:
    with (
        through(cluster.addresses) as proxies,
        Session(cluster.addresses, database, create=True, limits=Limits(step=0.2)) as session,
    ):
        session.run("CREATE TEMP TABLE t (n)")
        session.run("BEGIN")
        assert session._state.link.connection is not None
        port = session._state.link.connection._stream._socket.getsockname()[1]
        wire = next(wire for wire in proxies[str(session.node)].wires if wire.client_port == port)
        wire.arm(Cut("server", 24, "silence"))  # the length of the answer
        session.run("COMMIT")  # behind which the server is asked whether the table is still there


def test_where_no_number_is_left_nothing_is_unknown(session: Session) -> None:
    session.run("CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT)")
    session.run("INSERT INTO counted VALUES (9223372036854775807)")
    with pytest.raises(OperationalError, match="full") as caught:
        session.run("INSERT INTO counted VALUES (NULL)")
    assert (caught.value.outcome, caught.value.exit_code) == (Outcome.NOT_APPLIED, ExitCode.FAILED)


@pytest.mark.parametrize("begin", ["BEGIN IMMEDIATE", "BEGIN EXCLUSIVE"])
def test_what_was_meant_for_a_transaction_does_not_run_without_it(
    cluster: Sandbox, session: Session, database: str, begin: str
) -> None:
    with Session(cluster.addresses, database) as other:
        other.run("BEGIN IMMEDIATE")
        with pytest.raises(Busy):
            session.run(begin)
    for sql in ("INSERT INTO t VALUES (1)", "SELECT 1"):
        with pytest.raises(TransactionLost, match="did not begin \\(database is locked\\)") as caught:
            session.run(sql)
        assert caught.value.outcome is Outcome.NOT_APPLIED
        assert "Run BEGIN again" in caught.value.advice
    with pytest.raises(TransactionLost, match="did not begin"):
        session.run("COMMIT")
    session.run("INSERT INTO t VALUES (2)")
    assert numbers(session) == [2]


def test_where_begin_is_refused_nothing_runs_without_it(cluster: Sandbox, session: Session, database: str) -> None:
    """A script that goes on after errors would have run the rest of the transaction by itself."""
    with Session(cluster.addresses, database, same_cluster_only=True) as strict:
        strict.connect()
        members = strict.members
        strict._state.drop("a test")
        strict.cluster.members = [ServerInfo(member.id ^ 2, member.address, VOTER) for member in members]
        with pytest.raises(Refused, match="belongs to ANOTHER cluster"):
            strict.run("BEGIN")
        strict.cluster.members = members  # as if they had been added again
        with pytest.raises(TransactionLost, match="did not begin"):
            strict.run("INSERT INTO t VALUES (1)")
    assert numbers(session) == []


def test_what_follows_in_a_transaction_that_the_server_rolled_back_does_not_run_without_it(session: Session) -> None:
    session.run("PRAGMA max_page_count=20")
    session.run("BEGIN")
    session.run("INSERT INTO t VALUES (1)")
    with pytest.raises(OperationalError, match="full"):
        session.run("INSERT INTO t VALUES (zeroblob(200000))")
    for sql in ("INSERT INTO t VALUES (2)", "COMMIT"):
        with pytest.raises(TransactionLost, match="was rolled back") as caught:
            session.run(sql)
        assert caught.value.outcome is Outcome.NOT_APPLIED
    session.run("INSERT INTO t VALUES (3)")
    assert numbers(session) == [3]


class Impatient(Notices):
    """Presses Ctrl-C as soon as there is something to wait for, but only `if_asked`."""

    if_asked = False

    def waiting(self, message: str) -> None:
        if message and self.if_asked:
            raise KeyboardInterrupt


@pytest.mark.usefixtures("trusting")
def test_ctrl_c_on_a_write_leaves_its_outcome_unknown(fresh_cluster: ClusterFactory, database: str) -> None:
    cluster = fresh_cluster(1)
    user = Impatient()
    with Session(cluster.addresses, database, create=True, listener=user) as session:
        session.run("CREATE TABLE t (n INTEGER)")
        session.run("DELETE FROM t")  # before the first change, the server is asked for its version
        session.limits.step = 0.1
        cluster.pause(1)
        user.if_asked = True
        with pytest.raises(Abandoned) as caught:
            session.run("INSERT INTO t VALUES (1)")
        user.if_asked = False
        assert caught.value.outcome is Outcome.UNKNOWN
        cluster.resume(1)
        assert numbers(session) in ([], [1])


def interrupted_while_locked(session: Session, sql: str) -> Interrupted:
    """Press Ctrl-C while the statement waits for another writer, which then ends its transaction."""
    user = session._state.link.listener = Impatient()
    session.limits.busy = Limits().busy
    with Session(session.addresses, session.database) as other:
        other.run("BEGIN IMMEDIATE")
        user.if_asked = True
        with pytest.raises(Interrupted) as caught:
            session.run(sql)
        user.if_asked = False
        other.run("ROLLBACK")
    return caught.value


def test_ctrl_c_while_waiting_for_another_writer_costs_only_the_statement(session: Session) -> None:
    session.run("BEGIN")
    assert interrupted_while_locked(session, "INSERT INTO t VALUES (1)").outcome is Outcome.NOT_APPLIED
    assert session.transaction.is_open
    session.run("INSERT INTO t VALUES (2)")
    session.run("COMMIT")
    assert numbers(session) == [2]


def test_what_was_meant_for_a_transaction_does_not_run_when_ctrl_c_ends_its_beginning(session: Session) -> None:
    interrupted_while_locked(session, "BEGIN IMMEDIATE")
    with pytest.raises(TransactionLost, match=r"did not begin \(interrupted\)"):
        session.run("INSERT INTO t VALUES (1)")
    session.run("ROLLBACK")
    assert numbers(session) == []


def test_a_leader_that_goes_before_it_has_named_the_members_is_looked_for_again(
    cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    ask = Connection.cluster
    asked = []

    def falls_silent_once(connection: Connection) -> list[ServerInfo]:
        asked.append(connection)
        if len(asked) == 1:
            raise NodeUnreachable("CLUSTER: no answer within 0.5 s", node=connection.address)
        return ask(connection)

    monkeypatch.setattr(Connection, "cluster", falls_silent_once)
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n)")
    assert len(asked) > 1


def test_a_session_elsewhere_is_of_the_kind_that_this_one_is_now(session: Session, database: str) -> None:
    session.exactly_once = True
    assert session.elsewhere(f"{database}-other").exactly_once
