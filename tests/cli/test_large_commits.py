"""A large commit that loses its leader may come back, so its node is known to need a restart.

The referee is the node itself: it gets the leadership again, and must show what the other nodes have shown.
"""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.driver.quirks import lost_commits
from dqshell.driver.quirks.releases import REFUSES_CHECKING_ALTER
from dqshell.errors import Busy, Error, IntegrityError, ProgrammingError
from dqshell.sandbox.local import Sandbox
from tests.aftermath.check import check, newest_snapshot, on_leader
from tests.aftermath.client import TRANSFER, Client
from tests.cli.program import within
from tests.cluster.known import allowing_checks
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import Notices, leader_of, transfer
from tests.facts import Facts

pytestmark = pytest.mark.servers(since="1.18.3")

FILL = "WITH s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT {}) INSERT INTO t SELECT 0, zeroblob(4000) FROM s"
CONTENT = "SELECT count(*), total(v), (SELECT group_concat(sql) FROM sqlite_master) FROM t"


class Accident:
    """A cluster with a table of 1,200 pages, whose leader loses both followers and then the leadership."""

    def __init__(self, cluster: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
        self.cluster, self.notices, self._patch = cluster, Notices(), monkeypatch
        self.servers = ",".join(cluster.addresses)
        on_leader(cluster, "d", lambda client: client.execute("CREATE TABLE t (v, b); CREATE TABLE other (n)"), "begin")
        on_leader(cluster, "d", lambda client: client.execute(FILL.format(1200)), "fill")
        self.before = self.content()
        self.number = leader_of(cluster)
        self.node = cluster.addresses[self.number - 1]
        self.others = [number for number in (1, 2, 3) if number != self.number]

    def content(self) -> object:
        return on_leader(self.cluster, "d", lambda client: client.query(CONTENT), "read")

    def kill_followers(self) -> None:
        for number in self.others:
            self.cluster.kill(number)

    @contextmanager
    def before_the_commit(self, accident: Callable[[], None]) -> Iterator[None]:
        """The accident happens just before the request that really commits, or vacuums."""
        send = lost_commits.LargeCommits._send

        def send_after_accident(commits: lost_commits.LargeCommits, *arguments: object) -> object:
            accident()
            return send(commits, *arguments)

        with self._patch.context() as patch:
            patch.setattr(lost_commits.LargeCommits, "_send", send_after_accident)
            yield

    def lose(self, statements: list[str], accident: Callable[[], None] | None = None) -> None:
        limits = Limits(step=1.0, wait=0.5)
        with Session(self.cluster.addresses, "d", limits=limits, listener=self.notices) as session:
            for sql in statements[:-1]:
                session.run(sql)
            with self.before_the_commit(accident or self.kill_followers), pytest.raises(Error):
                session.run(statements[-1])

    def go_on_without_it(self) -> None:
        """The followers elect a leader, which lacks the commit. Then the old one follows again."""
        self.cluster.pause(self.number)
        for number in self.others:
            self.cluster.start(number)
        with Client(self.cluster, self.cluster.addresses[leader_of(self.cluster, self.others) - 1], "d") as client:
            client.execute("INSERT INTO other VALUES (1)")
        self.cluster.resume(self.number)
        leader_of(self.cluster)

    def content_when_it_leads(self) -> object:
        transfer(self.cluster, leader_of(self.cluster), self.number)
        return self.content()

    def health(self) -> tuple[int, str]:
        done = within("-s", self.servers, "health")
        return done.code, done.stdout + done.stderr

    def restart(self) -> None:
        self.cluster.stop(self.number)
        self.cluster.start(self.number)
        leader_of(self.cluster)


@pytest.fixture
def accident(fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch) -> Accident:
    return Accident(fresh_cluster(latency_ms=UNHURRIED_MS), monkeypatch)


@pytest.mark.slow
def test_a_commit_that_its_token_shows_as_applied_leaves_a_sound_node_without_a_mark(accident: Accident) -> None:
    """One follower comes back. Only the old leader can win its vote, and so commits the entry after all."""
    cluster = accident.cluster

    class Restarts(Notices):
        def waiting(self, message: str) -> None:
            if message.startswith("no leader") and len(accident.others) == 2:
                cluster.start(accident.others.pop())

    notices = Restarts()
    with Session(cluster.addresses, "d", exactly_once=True, listener=notices, limits=Limits(wait=60)) as session:
        session.run("BEGIN")
        session.run("UPDATE t SET v = 2")
        with accident.before_the_commit(accident.kill_followers):
            session.run("COMMIT")
    assert (Facts("it was applied") in notices.heard, Facts("Restart") in notices.heard) == (True, False)
    cluster.start(accident.others[0])
    check(cluster, "d")
    assert accident.health()[0] == 0


@pytest.mark.sampled(1)
@pytest.mark.parametrize("sql", ["UPDATE t SET v = 2", "VACUUM"])
def test_the_node_does_not_lead_before_its_restart(accident: Accident, sql: str) -> None:
    node, servers = accident.node, accident.servers
    allowing_checks(accident.cluster)
    assert within("-s", servers, "weight", node, "7").code == 0
    accident.lose([sql])
    assert Facts(f"Restart {node}", "compare") in accident.notices.heard
    accident.go_on_without_it()
    assert accident.health() == (6, Facts(node, "must be restarted"))
    assert within("-s", servers, "describe", node).stdout.endswith("|7\n")
    refused = within("-s", servers, "transfer", "--yes", node)
    assert (refused.code, refused.stderr) == (7, Facts(f"Restart {node}"))
    for words in ("transfer", "--yes"), ("health", "--prove", "--yes"), ("drain", "--yes", node):
        within("-s", servers, *words)
        assert leader_of(accident.cluster) != accident.number
    for _ in range(2):  # the second one says that the node is not about to restart
        assert within("-s", servers, "undrain", "--yes", node).code == 0
    leader = accident.cluster.addresses[leader_of(accident.cluster) - 1]
    assert within("-s", servers, "drain", "--yes", leader).code == 0
    assert leader_of(accident.cluster) != accident.number
    assert within("-s", servers, "undrain", "--yes", leader).code == 0
    assert accident.health()[0] == 6

    accident.restart()
    assert accident.health()[0] == 0
    assert accident.content_when_it_leads() == accident.before
    check(accident.cluster, "d")


def test_an_alter_that_goes_as_a_query_is_a_large_commit_too(
    accident: Accident, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(REFUSES_CHECKING_ALTER, "first", "1.18.3")
    accident.lose(["ALTER TABLE t ADD stock DEFAULT 0 CHECK (stock >= 0)"])
    assert Facts(f"Restart {accident.node}", "compare") in accident.notices.heard


def test_a_node_that_may_have_kept_a_vacuum_is_not_asked_for_a_copy(accident: Accident, tmp_path: Path) -> None:
    accident.lose(["DELETE FROM t WHERE rowid > 1100", "VACUUM"])
    accident.go_on_without_it()
    dumped = within("-s", accident.servers, "dump", accident.node, "d", "-o", str(tmp_path))
    assert (dumped.code, dumped.stderr) == (7, Facts(accident.node, "Restart"))
    assert within("-s", accident.servers, "--wait", "2", "compare", "d").code != 0
    assert accident.health() == (6, Facts(accident.node, "must be restarted"))  # so it lives
    accident.restart()
    assert within("-s", accident.servers, "compare", "d").code == 0


@pytest.mark.slow
def test_after_a_snapshot_compare_shows_that_a_restart_was_not_enough(accident: Accident) -> None:
    cluster, node, servers = accident.cluster, accident.node, accident.servers
    accident.lose(["UPDATE t SET v = 2"])
    accident.go_on_without_it()
    while not newest_snapshot(cluster.nodes[accident.number - 1]):
        on_leader(cluster, "d", lambda client: client.execute("INSERT INTO other VALUES (1);" * 100), "write")
    accident.restart()
    compared = within("-s", servers, "--wait", "4", "compare", "d")
    assert (compared.code, compared.stdout + compared.stderr) == (6, Facts(node))

    assert within("-s", servers, "remove", "--yes", node).code == 0
    cluster.wipe(accident.number)
    cluster.start(accident.number)
    id = str(cluster.nodes[accident.number - 1].id)
    assert within("-s", servers, "--wait", "60", "add", "--yes", node, "--id", id, "--role", "voter").code == 0
    assert accident.content_when_it_leads() == accident.before


def test_a_commit_that_a_failed_transfer_refuses_is_not_repeated_on_that_node(
    accident: Accident, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster, send = accident.cluster, lost_commits.LargeCommits._send
    cluster.kill(accident.others[0])

    def send_during_a_transfer(commits: lost_commits.LargeCommits, *arguments: object) -> object:
        with Client(cluster, accident.node) as client:
            client.send(TRANSFER, cluster.nodes[accident.others[0] - 1].id)
            with Client(cluster, accident.node) as later:
                later.leader()  # by its answer, the transfer has begun
            return send(commits, *arguments)

    monkeypatch.setattr(lost_commits.LargeCommits, "_send", send_during_a_transfer)
    done = within("-s", accident.servers, "d", "UPDATE t SET v = v + 2")
    assert (done.code, done.stderr) == (7, Facts("not applied", "dqshell transfer", f"Restart {accident.node}"))
    cluster.start(accident.others[0])
    assert within("-s", accident.servers, "transfer", "--yes").code == 0
    accident.restart()
    assert accident.content_when_it_leads() == accident.before


def test_a_node_that_freezes_during_the_commit_is_named_as_unmarked(accident: Accident) -> None:
    accident.lose(["UPDATE t SET v = 2"], lambda: accident.cluster.pause(accident.number))
    assert Facts("could not be marked", f"Restart {accident.node}") in accident.notices.heard


def test_a_node_that_dies_during_the_commit_needs_nothing(accident: Accident) -> None:
    accident.lose(["UPDATE t SET v = 2"], lambda: accident.cluster.kill(accident.number))
    assert accident.notices.heard.count(Facts("Restart")) == 0


def test_the_large_commits_of_several_clients_do_not_add_up(fresh_cluster: ClusterFactory) -> None:
    """Together, they have more pages than a node survives without a checkpoint."""
    cluster = fresh_cluster(2, latency_ms=STEADY_LATENCY_MS)
    on_leader(cluster, "d", lambda client: client.execute(f"CREATE TABLE t (v, b); {FILL.format(4200)}"), "fill")

    def update(_: int) -> None:
        with Session(cluster.addresses, "d", limits=Limits(step=30, busy=60)) as session:
            session.run("UPDATE t SET v = v + 2")

    with ThreadPoolExecutor() as pool:
        list(pool.map(update, range(3)))
    assert on_leader(cluster, "d", lambda client: client.query("SELECT sum(v) FROM t"), "read") == [(4200 * 6,)]


def test_large_statements_fail_as_small_ones_do(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (v PRIMARY KEY, b REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
        session.run("CREATE TABLE ballast AS SELECT zeroblob(500000)")
        rows = "WITH s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 900) INSERT {} INTO t SELECT {} FROM s"
        with pytest.raises(IntegrityError):
            session.run(rows.format("", "i, -1"))
        with pytest.raises(IntegrityError) as failed:
            session.run(rows.format("OR FAIL", "min(i, 800), NULL"))
        assert (failed.value.stays, session.run("SELECT count(*) FROM t").fetchall()) == (True, [(800,)])
        with pytest.raises(ProgrammingError) as wrong:
            session.run("INSERT INTO t VALUES ('open")
        assert wrong.value.message == 'unrecognized token: "\'open"'
        session.run("CREATE INDEX i ON t (b)")
        assert session.run("SELECT sql FROM sqlite_master WHERE name = 'i'").fetchall() == [
            ("CREATE INDEX i ON t (b)",)
        ]
        with Connection.connect(session.node) as connection:
            assert connection.describe().weight == 0


@pytest.mark.parametrize("exactly_once", [False, True])
def test_only_the_transaction_itself_makes_its_commit_large(
    cluster: Sandbox, database: str, caplog: pytest.LogCaptureFixture, exactly_once: bool
) -> None:
    insert = "INSERT INTO t VALUES (zeroblob(?))"
    scripts = [
        [insert],
        [f"{insert} RETURNING 1"],
        ["BEGIN IMMEDIATE", insert, "COMMIT"],
        ["BEGIN", "SELECT count(*) FROM t", insert, "COMMIT"],
        ["SAVEPOINT a", insert, "RELEASE a"],
    ]
    caplog.set_level("DEBUG", lost_commits.__name__)
    with (
        Session(cluster.addresses, database, create=True) as other,
        Session(cluster.addresses, database, exactly_once=exactly_once) as session,
    ):
        other.run("CREATE TABLE t (b)")
        session.connect()
        for script in scripts:
            # The second change of the other session would hide ours from a size that is out of date.
            for change, size in ("INSERT INTO t VALUES (zeroblob(500000))", 1), ("DELETE FROM t", 500_000):
                other.run(change)
                [(before,)] = other.run("SELECT count(*) FROM t").fetchall()
                caplog.clear()
                for sql in script:
                    session.run(sql, [size] * sql.count("?"))
                assert ("may be large" in caplog.text) == (size > 1), script
                assert other.run("SELECT count(*) - 1 FROM t").fetchall() == [(before,)]
            session.run("DELETE FROM t")


@pytest.mark.parametrize("exactly_once", [False, True])
def test_no_way_to_begin_waits_for_a_writer_beyond_the_limit(
    cluster: Sandbox, database: str, exactly_once: bool
) -> None:
    insert = "INSERT INTO t VALUES (1)"
    with (
        Session(cluster.addresses, database, create=True) as other,
        Session(cluster.addresses, database, exactly_once=exactly_once, limits=Limits(busy=0, statement=30)) as session,
    ):
        other.run("CREATE TABLE t (b)")
        session.run(insert)
        other.run("BEGIN IMMEDIATE")
        for *first, last in ["BEGIN IMMEDIATE"], [insert], ["DROP TABLE t"], ["BEGIN", insert], ["SAVEPOINT a", insert]:
            for sql in first:
                session.run(sql)
            with pytest.raises(Busy):
                session.run(last)
            if session.transaction.in_progress:
                session.run("ROLLBACK")
        other.run("ROLLBACK")
        for begin in "begin exclusive; -- a", "BEGIN IMMEDIATE /* open":
            session.run(begin)
            session.run("COMMIT")
