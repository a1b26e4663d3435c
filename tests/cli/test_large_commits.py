"""A large commit that loses its leader does not come back, or its node is known to need a restart.

The referee is the node itself: it gets the leadership again, and must show what the other nodes have shown.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.sessions import large_commits
from dqshell.errors import Error, IntegrityError, ProgrammingError
from tests.aftermath.check import check, newest_snapshot, on_leader
from tests.aftermath.client import TRANSFER, Client
from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS
from tests.driver.nodes import Notices, leader_of, transfer
from tests.facts import Facts

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from dqshell.sandbox.local import Sandbox
    from tests.conftest import ClusterFactory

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

    def lose(self, statements: list[str], accident: Callable[[], None] | None = None, **options: object) -> None:
        """Run the statements. The accident happens just before the request that really commits, or vacuums."""
        send = large_commits.LargeCommits._send

        def send_after_accident(commits: large_commits.LargeCommits, *arguments: object) -> object:
            (accident or self.kill_followers)()
            return send(commits, *arguments)

        limits = Limits(step=1.0, wait=0.5)
        with Session(self.cluster.addresses, "d", limits=limits, listener=self.notices, **options) as session:
            for sql in statements[:-1]:
                session.run(sql)
            with self._patch.context() as patch, pytest.raises(Error):  # noqa: PT012
                patch.setattr(large_commits.LargeCommits, "_send", send_after_accident)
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


def test_a_bare_client_damages_the_node(accident: Accident) -> None:
    with Connection.connect(accident.node, 30) as connection:
        connection.open("d")
        connection.exec("BEGIN; UPDATE t SET v = 2")
        accident.kill_followers()
        with pytest.raises(Error):
            connection.exec("COMMIT")
    accident.go_on_without_it()
    assert accident.content() == accident.before
    assert accident.content_when_it_leads() != accident.before


@pytest.mark.parametrize(
    "statements",
    [
        ["BEGIN", "UPDATE t SET v = 2", "SELECT 1", "COMMIT"],
        ["UPDATE t SET v = 2"],
        ["INSERT INTO t VALUES (1, zeroblob(5000000)) RETURNING v"],
        ["CREATE INDEX i ON t (b)"],
        ["SAVEPOINT s", "ALTER TABLE t DROP COLUMN b", "RELEASE s"],
    ],
    ids=["transaction", "alone", "one large row", "index", "savepoint"],
)
def test_the_commit_does_not_come_back(accident: Accident, statements: list[str]) -> None:
    accident.lose(statements)
    accident.go_on_without_it()
    assert accident.notices.heard.count(Facts("Restart")) == 0
    assert accident.health()[0] == 0
    assert accident.content_when_it_leads() == accident.before


def test_nor_does_it_with_a_commit_token(accident: Accident) -> None:
    accident.lose(["UPDATE t SET v = 0 WHERE 0", "UPDATE t SET v = 2"], exactly_once=True)
    accident.go_on_without_it()
    before = accident.content()
    assert accident.content_when_it_leads() == before


@pytest.mark.parametrize("sql", ["UPDATE t SET v = 2", "VACUUM"])
def test_a_node_that_could_not_be_protected_does_not_lead_before_its_restart(
    accident: Accident, monkeypatch: pytest.MonkeyPatch, sql: str
) -> None:
    monkeypatch.setattr(large_commits, "LARGEST_PROTECTED", 1000)
    node, servers = accident.node, accident.servers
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


@pytest.mark.parametrize(
    ("table", "is_protected"),
    [("(id INTEGER PRIMARY KEY, b)", True), ("(id UNIQUE, b)", False), ("(id PRIMARY KEY, b) WITHOUT ROWID", False)],
)
@pytest.mark.parametrize("first", [10_000, -10_000], ids=["at the end", "at the beginning"])
def test_in_a_large_database_a_batch_is_protected_only_if_it_is_appended(
    cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch, table: str, is_protected: bool, first: int
) -> None:
    monkeypatch.setattr(large_commits, "LARGEST_PROTECTED", 200)
    readers, send = [], large_commits.LargeCommits._send

    def note_reader(commits: large_commits.LargeCommits, *arguments: object) -> object:
        readers.append(commits._is_reading)
        return send(commits, *arguments)

    with Session(cluster.addresses, database, create=True) as session:
        session.run(f"CREATE TABLE t {table}")
        session.run("INSERT INTO t VALUES (0, zeroblob(1000000))")
        monkeypatch.setattr(large_commits.LargeCommits, "_send", note_reader)
        bulk = Bulk(session, '"t"', width=2)
        for number in range(600):
            bulk.add((first + number, "x"))
        bulk.flush()
    assert readers == [is_protected and first > 0]


def test_a_node_that_may_have_kept_a_vacuum_is_not_asked_for_a_copy(accident: Accident, tmp_path: Path) -> None:
    accident.lose(["DELETE FROM t WHERE rowid > 1100", "VACUUM"])
    accident.go_on_without_it()
    dumped = within("-s", accident.servers, "dump", accident.node, "d", "-o", str(tmp_path))
    assert (dumped.code, dumped.stderr) == (7, Facts(accident.node, "Restart"))
    assert within("-s", accident.servers, "--wait", "2", "compare", "d").code != 0
    assert accident.health() == (6, Facts(accident.node, "must be restarted"))  # so it lives
    accident.restart()
    assert within("-s", accident.servers, "compare", "d").code == 0


def test_after_a_snapshot_compare_shows_that_a_restart_was_not_enough(
    accident: Accident, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(large_commits, "LARGEST_PROTECTED", 1000)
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
    monkeypatch.setattr(large_commits, "LARGEST_PROTECTED", 1000)
    cluster, send = accident.cluster, large_commits.LargeCommits._send
    cluster.kill(accident.others[0])

    def send_during_a_transfer(commits: large_commits.LargeCommits, *arguments: object) -> object:
        with Client(cluster, accident.node) as client:
            client.send(TRANSFER, cluster.nodes[accident.others[0] - 1].id)
            with Client(cluster, accident.node) as later:
                later.leader()  # by its answer, the transfer has begun
            return send(commits, *arguments)

    monkeypatch.setattr(large_commits.LargeCommits, "_send", send_during_a_transfer)
    done = within("-s", accident.servers, "d", "UPDATE t SET v = v + 2")
    assert (done.code, done.stderr) == (7, Facts("not applied", "dqshell transfer", f"Restart {accident.node}"))
    cluster.start(accident.others[0])
    assert within("-s", accident.servers, "transfer", "--yes").code == 0
    accident.restart()
    assert accident.content_when_it_leads() == accident.before


def test_a_node_that_freezes_during_the_commit_is_marked_all_the_same(accident: Accident) -> None:
    accident.lose(["UPDATE t SET v = 2"], lambda: accident.cluster.pause(accident.number))
    assert Facts(f"Restart {accident.node}") in accident.notices.heard
    accident.cluster.resume(accident.number)
    leader_of(accident.cluster)
    assert accident.health() == (6, Facts(accident.node, "must be restarted"))
    accident.restart()
    assert accident.health()[0] == 0


def test_a_node_that_dies_during_the_commit_needs_nothing(accident: Accident) -> None:
    accident.lose(["UPDATE t SET v = 2"], lambda: accident.cluster.kill(accident.number))
    assert accident.notices.heard.count(Facts("Restart")) == 0


def test_protected_commits_leave_no_wal_and_no_mark(fresh_cluster: ClusterFactory) -> None:
    """Each one's reader prevents a checkpoint. Together, they have more pages than a node survives without one."""
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    with Session(cluster.addresses, "d", create=True) as session:
        session.run("CREATE TABLE t (v, b)")
        session.run("PRAGMA user_version=5")
        assert session.run(FILL.format(1200)).rows_affected == 1200
        for _ in range(8):
            assert session.run("UPDATE t SET v = v + 2").rows_affected == 1200
        node = session.node
    with Client(cluster, node, "d") as client:
        assert client.query("SELECT sum(v), user_version FROM t, pragma_user_version") == [(1200 * 16, 5)]
    with Connection.connect(node) as connection:
        assert connection.describe().weight == 0


def test_the_write_that_changes_nothing_disturbs_neither_history_nor_undo(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(2, latency_ms=STEADY_LATENCY_MS)
    servers, home = ",".join(cluster.addresses), cluster.nodes[0].home
    numbers = "WITH s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 600)"
    script = f"CREATE TABLE t (n INTEGER PRIMARY KEY); {numbers} INSERT INTO t SELECT i FROM s; DELETE FROM t WHERE n"
    assert within("-s", servers, "d", script).code == 0
    last = within("history", "d", "--directory", home, "--last", "1", "-f", "list").stdout.splitlines()
    assert (len(last), last[0]) == (600, Facts("delete"))
    entry = int(last[0].partition("|")[0])
    undo = within("history", "d", "--directory", home, "--undo", f"{entry}..{entry + 1}")
    assert within("-s", servers, "d", stdin=undo.stdout).code == 0
    assert within("-s", servers, "d", "SELECT count(*) FROM t").stdout == "600\n"


def test_a_commit_too_large_for_a_reader_gets_none(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(2, latency_ms=STEADY_LATENCY_MS)
    with Session(cluster.addresses, "d", create=True, limits=Limits(step=30)) as session:
        session.run("CREATE TABLE t (v, b)")
        commits = session._state.commits
        commits.finish = lambda connection: None  # what another client finds right after the commit
        session.run(FILL.format(8300))
        with Client(cluster, session.node, "d") as client:
            assert client.query("SELECT count(*) FROM t") == [(8300,)]


def test_small_commits_take_one_request(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (v, b)")
        session.run(FILL.format(400))
        session.reconnect("test")
        for _ in range(5):
            assert session.run("UPDATE t SET v = v + 1").rows_affected == 400
        assert session._state.commits._second is None


def test_a_large_value_that_replaces_one_of_its_size_is_noticed(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t AS SELECT zeroblob(1000000) AS b")
        session.reconnect("test")
        session.run("UPDATE t SET b = ?", [b"x" * 1_000_000])
        assert session._state.commits._second is not None


def test_large_statements_fail_as_small_ones_do(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (v PRIMARY KEY, b REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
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
