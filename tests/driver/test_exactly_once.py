"""With commit tokens, an unknown outcome is settled, on real nodes; what is said to be applied is, and nothing else."""

import stat
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from dqshell.cluster.planning.known_databases import has_database
from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.driver import Limits, Network, Result, Session, connect
from dqshell.driver.node.connection import Connection
from dqshell.driver.routing.link import Link
from dqshell.driver.sessions.exactly_once.in_doubt import Doubts, settle_later
from dqshell.driver.sessions.exactly_once.journal import Doubt, Journal
from dqshell.driver.sessions.exactly_once.token import CREATE, TABLE, CommitToken, Fate, begin_session
from dqshell.errors import Error, IntegrityError, Outcome, ProgrammingError, Refused, TransactionLost
from dqshell.errors.classes import EndangersServer, LocalProtocolError
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from dqshell.wire import messages
from dqshell.wire.values import Value
from tests.conftest import UNHURRIED_MS, running_sandbox

from .nodes import Notices, leader_of, mend, rows_by_number, wait_until
from .test_leadership_lost import survive, vanish

WAIT = 20.0

# What is run before the trouble, and what is in doubt after it.
AUTOCOMMIT: tuple[list[str], str] = ([], "INSERT INTO t VALUES (2)")
COMMIT = (["BEGIN", "INSERT INTO t VALUES (2)"], "COMMIT")
RELEASE = (["SAVEPOINT a", "SAVEPOINT b", "INSERT INTO t VALUES (2)"], "RELEASE a")


@pytest.fixture(scope="module")
def three_nodes(launcher: list[str]) -> Iterator[Sandbox]:
    with running_sandbox(3, UNHURRIED_MS, launcher) as cluster:
        yield cluster


@pytest.fixture
def nodes(three_nodes: Sandbox) -> Sandbox:
    mend(three_nodes)
    return three_nodes


class Running:
    """A statement under way in a thread."""

    def __init__(self, session: Session, sql: str) -> None:
        self.result: Result | None = None
        self.error: Error | None = None
        self._session = session
        self._sql = sql
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        try:
            self.result = self._session.run(self._sql)
        except Error as error:
            self.error = error

    def has_lost_its_connection(self) -> bool:
        return self._session.node is None

    def finish(self) -> None:
        self._thread.join(WAIT * 2)
        assert not self._thread.is_alive()


def begun(
    cluster: Sandbox, database: str, notices: Notices, before: list[str], limits: Limits | None = None
) -> Session:
    session = Session(
        cluster.addresses,
        database,
        create=True,
        limits=limits or Limits(wait=WAIT),
        listener=notices,
        exactly_once=True,
    )
    for statement in ["CREATE TABLE t (n INTEGER)", *before]:
        session.run(statement)
    return session


@pytest.mark.slow
@pytest.mark.timing
def test_executemany_has_no_count_if_one_answer_was_lost(nodes: Sandbox, database: str) -> None:
    options = {"autocommit": True, "exactly_once": True, "create": True}
    with closing(connect(",".join(nodes.addresses), database, **options)) as connection, ThreadPoolExecutor() as pool:
        connection.executescript("CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (0)")
        leader = leader_of(nodes)
        followers = [node.number for node in nodes.nodes if node.number != leader]
        for number in followers:
            nodes.pause(number)
        running = pool.submit(connection.executemany, "UPDATE t SET n = n + ?", [(1,), (10,)])
        wait_until(lambda: connection.session.node is None, "the leader has not stepped down")
        survive(nodes, leader, followers)
        assert running.result().rowcount == -1
        assert connection.execute("SELECT n FROM t").fetchall() == [(11,)]


@pytest.mark.timing
@pytest.mark.sampled(1)
@pytest.mark.parametrize("way", [AUTOCOMMIT, COMMIT, RELEASE], ids=["autocommit", "commit", "release"])
@pytest.mark.parametrize("fate", [survive, vanish])
def test_a_lost_leadership_is_settled(
    nodes: Sandbox,
    database: str,
    notices: Notices,
    fate: Callable[[Sandbox, int, list[int]], None],
    way: tuple[list[str], str],
) -> None:
    before, sql = way
    with begun(nodes, database, notices, before) as session:
        leader = leader_of(nodes)
        followers = [node.number for node in nodes.nodes if node.number != leader]
        for number in followers:
            nodes.pause(number)
        running = Running(session, sql)
        wait_until(running.has_lost_its_connection, "the leader has not stepped down")
        fate(nodes, leader, followers)
        running.finish()

        if fate is survive:
            assert running.error is None
            assert "has settled" in notices.heard[-1]
            assert ": it was applied" in notices.heard[-1]
            assert ("number of changed rows is not known" in notices.heard[-1]) == (way is AUTOCOMMIT)
        elif way is AUTOCOMMIT:
            assert running.error is None
            assert "it was not applied, so dqshell runs it again" in notices.heard[-1]
        else:
            assert isinstance(running.error, TransactionLost)
            assert running.error.exit_code == ExitCode.NOT_APPLIED
            assert "never will be" in running.error.message
        session.run("INSERT INTO t VALUES (3)")
    applied = fate is survive or way is AUTOCOMMIT
    assert rows_by_number(nodes, database) == {3: 1} | ({2: 1} if applied else {})


@pytest.mark.slow
@pytest.mark.parametrize("way", [AUTOCOMMIT, COMMIT], ids=["autocommit", "commit"])
def test_what_reaches_a_deposed_leader_late_is_not_applied_twice(
    nodes: Sandbox, database: str, notices: Notices, way: tuple[list[str], str]
) -> None:
    before, sql = way
    with begun(nodes, database, notices, before, Limits(step=0.3, wait=WAIT)) as session:
        leader = leader_of(nodes)
        nodes.pause(leader)
        running = Running(session, sql)
        running.finish()  # another node leads now
        if way is AUTOCOMMIT:
            assert running.error is None
        else:
            assert isinstance(running.error, TransactionLost)
        nodes.resume(leader)
        session.run("INSERT INTO t VALUES (3)")
    assert rows_by_number(nodes, database) == {3: 1} | ({2: 1} if way is AUTOCOMMIT else {})


@pytest.mark.timing
@pytest.mark.parametrize("way", [AUTOCOMMIT, COMMIT], ids=["autocommit", "commit"])
@pytest.mark.usefixtures("trusting")
def test_what_reaches_the_same_leader_late_is_applied_once(
    cluster: Sandbox, database: str, notices: Notices, way: tuple[list[str], str]
) -> None:
    """The leader sleeps for less than it takes to elect another one. It then finds the statement in its socket."""
    before, sql = way
    with begun(cluster, database, notices, before) as session:
        leader = leader_of(cluster)
        session.limits.statement = 0.2
        cluster.pause(leader)
        try:
            running = Running(session, sql)
            wait_until(running.has_lost_its_connection, "the statement was not given up")
        finally:
            cluster.resume(leader)
            session.limits.statement = None
        running.finish()
        assert running.error is None
        assert any("settled" in notice for notice in notices.heard)
    assert rows_by_number(cluster, database) == {2: 1}


@pytest.mark.usefixtures("trusting")
def test_what_is_in_doubt_now_is_not_taken_for_what_an_earlier_session_has_left(
    cluster: Sandbox, database: str, notices: Notices, tmp_path: Path
) -> None:
    link = Link(cluster.addresses, database, Limits(), Network(), notices)
    connection = link.get()
    doubts = Doubts(database, link, Journal(str(tmp_path)))
    members = [(member.id, member.address) for member in link.members]
    now, earlier = (
        Doubt(CommitToken("ab", number), "COMMIT", database, cluster.addresses, members) for number in (1, 2)
    )
    Journal(str(tmp_path)).add(earlier)
    doubts.keep(now)
    doubts.settle_earlier(connection, now)
    assert len(notices.heard) == 1
    assert [doubt.token.number for doubt in Journal(str(tmp_path)).doubts()[0]] == [1]
    assert doubts.settle(now, lambda: connection) is Fate.UNTOLD
    connection.close()


def test_what_was_left_in_doubt_is_settled_though_the_server_is_just_ending_it(
    cluster: Sandbox, database: str, notices: Notices
) -> None:
    link = Link(cluster.addresses, database, Limits(), Network(), notices)
    with closing(link.get()) as connection, Session(cluster.addresses, database) as other:
        doubts = Doubts(database, link)
        members = [(member.id, member.address) for member in link.members]
        doubts.keep(Doubt(CommitToken("ab", 1), "COMMIT", database, cluster.addresses, members))
        other.run("BEGIN IMMEDIATE")
        ending = threading.Timer(0.1, other.run, ["ROLLBACK"])
        ending.start()
        doubts.settle_earlier(connection, None)
        ending.join()
    assert len(notices.heard) == 1


@pytest.mark.timing
def test_without_a_leader_it_stays_unknown_until_a_later_session_settles_it(
    nodes: Sandbox, database: str, notices: Notices, tmp_path: Path
) -> None:
    journal = Journal(str(tmp_path / "doubts"))
    limits = Limits(step=0.5, wait=WAIT)
    leader = leader_of(nodes)
    session = Session(
        nodes.addresses,
        database,
        create=True,
        limits=limits,
        listener=notices,
        exactly_once=True,
        journal=lambda: journal,
    )
    session.run("CREATE TABLE t (n INTEGER)")
    followers = [node.number for node in nodes.nodes if node.number != leader]
    for number in followers:
        nodes.pause(number)
    limits.wait = 0.5
    with pytest.raises(Error, match="could not settle the transaction yet") as caught:
        session.run("INSERT INTO t VALUES (2)")
    assert caught.value.outcome is Outcome.UNKNOWN
    assert caught.value.exit_code == ExitCode.UNKNOWN
    assert "dqshell settle" in caught.value.advice
    session.close()

    (file,) = Path(journal.directory).iterdir()
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    (doubt,), _ = journal.doubts()
    assert (doubt.statement, doubt.database) == ("INSERT INTO t VALUES (2)", database)

    survive(nodes, leader, followers)
    leader_of(nodes)
    with Session(nodes.addresses, database, listener=notices, exactly_once=True, journal=lambda: journal) as later:
        later.connect()
        assert notices.heard[-1].startswith("INSERT INTO t VALUES (2) (database ")
        assert notices.heard[-1].endswith(" settled: applied")
    assert journal.doubts() == ([], [])
    assert rows_by_number(nodes, database) == {2: 1}


@pytest.mark.parametrize("same", [2, 1, 0])
def test_a_cluster_is_recognised_after_most_members_were_replaced(same: int, cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run(CREATE)
        sql, values = begin_session("abc", "test")
        session.run(sql, values)
        members = [(node.id, node.address) for node in session.members[:same]]
    members += [(number, f"127.0.0.1:{number}") for number in range(1, 4 - same)]

    def settle(token: CommitToken, database: str) -> Fate:
        doubt = Doubt(token, "COMMIT", database, cluster.addresses, members)
        return settle_later(doubt, cluster.addresses, Limits(), Network(), Notices(), are_named=True)

    if same == 0:
        with pytest.raises(Refused, match=f"ANOTHER cluster.*:\n  dqshell sessions {database}"):
            settle(CommitToken("abc", 1), database)
        with pytest.raises(Refused):
            settle(CommitToken("abc", 1), f"{database}_elsewhere")
        assert not has_database(
            f"{database}_elsewhere", probe_nodes(cluster.addresses, cluster.network), cluster.network
        )
        return
    assert settle(CommitToken("abc", 1), database) is Fate.NOT_APPLIED
    if same == 1:
        with pytest.raises(Refused, match="ANOTHER cluster"):
            settle(CommitToken("def", 1), database)
        with pytest.raises(Refused, match="ANOTHER cluster"):
            settle(CommitToken("def", 1), f"{database}_elsewhere")


# Where nothing breaks.


@pytest.fixture
def session(cluster: Sandbox, database: str, notices: Notices) -> Iterator[Session]:
    with begun(cluster, database, notices, [], Limits(busy=0.3)) as session:
        yield session


def test_a_write_looks_as_if_it_were_not_wrapped(session: Session) -> None:
    session.run("CREATE TABLE u (id INTEGER PRIMARY KEY, n)")
    result = session.run("INSERT INTO u(n) VALUES (5), (6) -- two of them")
    assert (result.rows_affected, result.last_insert_id) == (2, 2)
    result = session.run("INSERT INTO u(n) VALUES (?), (?), (?)", [7, 8, 9])
    assert (result.rows_affected, result.last_insert_id) == (3, 5)
    result = session.run("INSERT INTO u(n) VALUES (?), (?)", [0.1, 1e300])  # sent apart
    assert (result.rows_affected, result.last_insert_id) == (2, 7)
    session.run("DELETE FROM u WHERE typeof(n) = ?", ["real"])
    result = session.run("UPDATE u SET n = n + 1 /* without an end")
    assert result.rows_affected == 5
    assert session.run("SELECT changes(), last_insert_rowid(), sum(n) FROM u").fetchall() == [(5, 7, 40)]
    assert session.run(f"SELECT sequence, applied, claims FROM {TABLE}").fetchall() == [(7, 1, 0)]


@pytest.mark.slow
def test_what_is_written_out_arrives_as_what_is_bound(cluster: Sandbox, database: str) -> None:
    values: list[Value] = [
        None,
        True,
        -(1 << 63),
        0.1,
        1e-310,
        1.7976931348623157e308,
        float("inf"),
        -0.0,
        float("nan"),
    ]
    values += ["", "'?", "\N{GREEK SMALL LETTER ALPHA}", "\udcff\udc80'", b"", b"\0\xff", "x" * 70_000, b"x" * 70_000]
    with (
        Session(cluster.addresses, database, create=True) as plain,
        Session(cluster.addresses, database, exactly_once=True) as once,
    ):
        for table, session in (("a", plain), ("b", once)):
            session.run(f"CREATE TABLE {table} (n INTEGER PRIMARY KEY, x)")
            for value in values:
                session.run(f"INSERT INTO {table}(x) VALUES (?)", [value])
                session.run(
                    f"INSERT INTO {table}(x) SELECT ? WHERE 1 NOT IN (SELECT x FROM {table} WHERE x = ?)", [value, 5]
                )
        a, b = (plain.run(f"SELECT n, typeof(x), x FROM {table}").fetchall() for table in "ab")
        assert repr(a) == repr(b)
        assert len(a) == 2 * len(values)
        for sql in (
            "INSERT INTO b VALUES (1, ?)",
            "DELETE FROM b WHERE n IN ?",
            "DELETE FROM b WHERE nothing = ?",
            "DELETE FROM b WHERE n = 'no end",
            "INSERT INTO b VALUES (1",
        ):
            said = []
            for session in (plain, once):
                with pytest.raises(Error) as caught:
                    session.run(sql, [1] * sql.count("?"))
                said.append(caught.value.message)
            assert said[0] == said[1]
        with pytest.raises(LocalProtocolError):
            once.run("INSERT INTO b(x) VALUES (?)", ["a\0b"])


@pytest.mark.parametrize(
    ("sql", "params", "requests"),
    [
        ("INSERT INTO t VALUES (1) /* a comment */", [], 1),
        ("INSERT INTO t VALUES (1) /* no end", [], 3),
        ("INSERT INTO t VALUES (?)", [b"x" * 20_000], 2),
    ],
)
def test_a_write_takes_as_few_requests_as_can_be(
    session: Session, monkeypatch: pytest.MonkeyPatch, sql: str, params: list[Value], requests: int
) -> None:
    session.run("INSERT INTO t VALUES (7)")
    sent: list[str] = []
    execute = Connection.exec

    def count(connection: Connection, sql: str, *more: Any, **options: Any) -> messages.Result:
        sent.append(sql)
        return execute(connection, sql, *more, **options)

    monkeypatch.setattr(Connection, "exec", count)
    session.run(sql, params)
    assert len(sent) == requests


def test_what_fails_leaves_nothing_behind(session: Session) -> None:
    session.run("CREATE TABLE u (n INTEGER NOT NULL UNIQUE)")
    for sql, params in [
        ("INSERT INTO u VALUES (1), (1)", ()),
        ("INSERT OR FAIL INTO u VALUES (2), (2)", ()),
        ("INSERT INTO u VALUES (NULL)", ()),
        ("INSERT INTO u VALUES (?)", (None,)),
        ("INSERT INTO u SELECT ?", (None,)),
        ("INSERT INTO u VALUES (1", ()),
        ("INSERT INTO u VALUES (1) WHERE ?", (1,)),
        ("INSERT INTO u VALUES (1) /* no end */ x", ()),
        ("INSERT INTO nowhere VALUES (?)", (1,)),
        ("INSERT INTO nowhere VALUES (?)", (1e300,)),
    ]:
        with pytest.raises(Error) as caught:
            session.run(sql, params)
        assert caught.value.outcome is Outcome.NOT_APPLIED
    assert session.run("SELECT * FROM u").fetchall() == []
    session.run("INSERT INTO u VALUES (1)")
    session.run("BEGIN")
    session.run("ROLLBACK")


def test_a_commit_that_is_misspelled_does_not_end_the_transaction(session: Session) -> None:
    session.run("BEGIN")
    session.run("INSERT INTO t VALUES (1)")
    with pytest.raises(ProgrammingError, match="syntax error"):
        session.run("COMMIT WORK")
    session.run("COMMIT")
    assert session.run("SELECT n FROM t").fetchall() == [(1,)]


@pytest.mark.parametrize(
    "statement",
    [
        pytest.param(
            "CREATE TEMP TABLE copy AS SELECT * FROM t",
            marks=pytest.mark.servers(before="1.18.2"),  # later ones wait all the same
        ),
        "CREATE TABLE IF NOT EXISTS t (n)",
    ],
)
def test_a_transaction_that_wrote_nothing_lasting_waits_for_no_other_writer(session: Session, statement: str) -> None:
    session.run("BEGIN")
    session.run("SELECT * FROM t")
    session.run(statement)
    with Session([session.node or ""], session.database) as other:
        other.run("INSERT INTO t VALUES (1)")
    session.run("COMMIT")


def test_what_cannot_be_wrapped_is_sent_by_itself(session: Session, notices: Notices) -> None:
    notices.heard.clear()
    session.run("PRAGMA foreign_keys = ON")
    assert session.run("PRAGMA foreign_keys").fetchall() == [(1,)]
    session.run("CREATE TEMP TABLE v (a)")
    session.run("PRAGMA user_version = 7")
    assert session.run("PRAGMA user_version").fetchall() == [(7,)]
    assert notices.heard == []
    try:
        session.run("VACUUM")
        assert "does not cover it" in notices.heard[0]
    except EndangersServer:
        pass  # it is refused before 1.18.2


@pytest.mark.slow
def test_a_row_that_was_removed_or_changed_is_replaced(session: Session) -> None:
    session.run("INSERT INTO t VALUES (1)")
    other = Session([session.node or ""], session.database)
    for sql, params in (("INSERT INTO t VALUES (2)", ()), ("INSERT INTO t SELECT ?", (3,))):
        for removal in (f"DELETE FROM {TABLE}", f"DROP TABLE {TABLE}", f"UPDATE {TABLE} SET sequence = 1000"):
            other.run(removal)
            session.run(sql, params)
            session.run("DELETE FROM t WHERE rowid = last_insert_rowid()")
        session.run(sql, params)
    other.close()
    assert session.run("SELECT n FROM t").fetchall() == [(1,), (2,), (3,)]
    session.run("BEGIN")
    session.run("INSERT INTO t VALUES (4)")
    session.run(f"DELETE FROM {TABLE}")
    with pytest.raises(TransactionLost, match="row was removed or changed"):
        session.run("COMMIT")
    assert session.run("SELECT n FROM t").fetchall() == [(1,), (2,), (3,)]


def test_without_the_table_it_is_final_that_nothing_can_tell(session: Session) -> None:
    session.run("INSERT INTO t VALUES (1)")
    token = CommitToken("ab" * 16, 3)
    other = Session([session.node or ""], session.database)
    other.run(f"DROP TABLE {TABLE}")
    other.close()
    connection = Link([session.node or ""], session.database, Limits(), Network(), Notices()).get()
    assert token.settle(connection) is Fate.UNTOLD
    with pytest.raises(IntegrityError):
        connection.exec(f"BEGIN IMMEDIATE; {token.advance}; COMMIT")
    connection.close()


def test_the_table_is_made_with_consent_only(cluster: Sandbox, database: str) -> None:
    def no(question: str) -> None:
        assert TABLE in question
        raise Refused("not done")

    with Session(cluster.addresses, database, create=True, exactly_once=True, consent=no) as session:
        with pytest.raises(Refused):
            session.run("CREATE TABLE t (n INTEGER)")
        assert session.run("SELECT name FROM sqlite_master").fetchall() == []


def test_it_is_not_switched_within_a_transaction_and_a_session_leaves_no_row(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n INTEGER)")
        session.run("BEGIN")
        with pytest.raises(Refused):
            session.exactly_once = True
        session.run("COMMIT")
        session.exactly_once = True
        session.run("INSERT INTO t VALUES (1)")
        assert len(session.run(f"SELECT * FROM {TABLE}").fetchall()) == 1
        session.exactly_once = False
        assert session.run(f"SELECT * FROM {TABLE}").fetchall() == []


@pytest.mark.slow
def test_a_session_that_ends_inside_a_transaction_leaves_no_row(cluster: Sandbox, database: str) -> None:
    for script in (["BEGIN", "INSERT INTO t VALUES (1)"], ["SAVEPOINT a", "INSERT INTO t VALUES (1)"], ["BEGIN"]):
        with begun(cluster, database, Notices(), ["DROP TABLE t", "CREATE TABLE t (n INTEGER)", *script]):
            pass
        with Session(cluster.addresses, database) as other:
            assert other.run(f"SELECT * FROM {TABLE}").fetchall() == []
            assert other.run("SELECT * FROM t").fetchall() == []
            other.run("DROP TABLE t")
