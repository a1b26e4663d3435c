"""A database that nobody meant is noticed before it is created."""

from contextlib import nullcontext
from pathlib import Path

import pytest

from dqshell.driver import Listener, Session
from dqshell.driver.quirks.releases import KINDS, MIXES_DATABASES, Releases
from dqshell.driver.routing import link, member_releases
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.sessions import creation
from dqshell.driver.sessions.creation import is_new
from dqshell.errors import Outcome, ProgrammingError, Refused
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.driver.conftest import Connector
from tests.driver.nodes import Notices, leader_of, transfer

# On the releases between these, the library looks each name up first; see test_mistyped_database.py.
OPENS_ANY_NAME = pytest.mark.servers(before="1.12", since="1.18.2")


class Doorkeeper(Listener):
    """Remembers what was to be created, and lets it pass or not."""

    def __init__(self, lets_pass: bool = True) -> None:
        self.seen: list[tuple[str, bool]] = []
        self._lets_pass = lets_pass

    def creates(self, database: str, allowed: bool) -> None:
        self.seen.append((database, allowed))
        if not self._lets_pass:
            raise Refused("not here")

    def creates_at_risk(self, database: str, risk: str) -> None:
        self.creates(database, True)


def count(session: Session) -> object:
    [[(number,)]] = session.run("SELECT count(*) FROM sqlite_schema").pages
    return number


def test_opening_and_reading_creates_nothing_and_dropping_all_does_not_undo_it(
    connect: Connector, database: str
) -> None:
    first, second = connect(database), connect(database)
    for connection in (first, second):
        assert connection.query("SELECT 1").fetchall() == [(1,)]
        assert is_new(connection)
    first.exec("CREATE TABLE t (a)")
    first.exec("DROP TABLE t")
    assert not is_new(first)
    assert not is_new(second)


@OPENS_ANY_NAME
@pytest.mark.parametrize(
    ("sql", "creates"),
    [
        ("CREATE VIEW v AS SELECT 1", True),
        ("CREATE TEMP TABLE t (a)", False),
        ("ANALYZE", False),
        ("PRAGMA user_version = 3", False),
        ("PRAGMA user_version", False),
        ("PRAGMA cache_size = 100", False),
        ("REINDEX", False),
        ("DROP TABLE IF EXISTS t", False),
    ],
)
def test_only_a_create_in_an_empty_database_is_announced(
    sql: str, creates: bool, cluster: Sandbox, database: str
) -> None:
    listener = Doorkeeper()
    with Session(cluster.addresses, database, listener=listener) as session:
        assert not list(session.run(sql).pages) or not creates
        assert listener.seen == ([(database, True)] if creates else [])


@pytest.mark.parametrize("server", KINDS)
def test_a_database_is_created_unasked_only_where_servers_survive_a_second_one(
    server: Releases, cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module, function in (link, "identify"), (link, "narrow"), (member_releases, "identify"):
        monkeypatch.setattr(module, function, lambda connection: server)
    refusal = pytest.raises(Refused, match="could crash") if server.may(MIXES_DATABASES) else nullcontext()
    monkeypatch.setattr(creation, "look_up", lambda *_: "")  # the nodes are of another kind, and would answer otherwise
    with Session(cluster.addresses, database) as session, refusal:
        session.run("CREATE TABLE t (a)")


@OPENS_ANY_NAME
def test_the_first_create_is_announced_once_and_nothing_else_is(cluster: Sandbox, database: str) -> None:
    listener = Doorkeeper()
    with Session(cluster.addresses, database, listener=listener) as session:
        session.run("CREATE TEMP TABLE mine (a)")
        with pytest.raises(ProgrammingError, match="no such table"):
            session.run("INSERT INTO t VALUES (1)")
        assert listener.seen == []
        session.run("CREATE TABLE t (a)")
        session.run("CREATE TABLE u (a)")
    assert listener.seen == [(database, True)]
    with Session(cluster.addresses, database, listener=listener) as session:
        session.run("CREATE TABLE v (a)")
    assert listener.seen == [(database, True)]


@OPENS_ANY_NAME
def test_what_is_refused_was_not_sent_and_is_announced_again(cluster: Sandbox, database: str) -> None:
    listener = Doorkeeper(lets_pass=False)
    with Session(cluster.addresses, database, listener=listener) as session:
        for _ in range(2):
            with pytest.raises(Refused, match="not here") as caught:
                session.run("CREATE TABLE t (a)")
            assert caught.value.outcome is Outcome.NOT_APPLIED
        assert listener.seen == [(database, True)] * 2
        assert count(session) == 0


def test_where_it_is_not_allowed_nothing_runs_at_all(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=False) as session:
        for sql in ("SELECT 1", "CREATE TABLE t (a)", "BEGIN"):
            with pytest.raises(Refused, match=f"there is no database '{database}'"):
                session.run(sql)
        session.run("ROLLBACK")  # what stands behind a BEGIN does not run without it
        with Session(cluster.addresses, database, create=True) as another:
            another.run("CREATE TABLE t (a)")
        assert count(session) == 1


def test_a_word_in_a_name_creates_no_database(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    with Session(
        cluster.addresses, database, listener=Doorkeeper(), databases=Databases(str(tmp_path / "databases"))
    ) as session:
        with pytest.raises(ProgrammingError, match="there is no database"):
            session.run("CREATE INDEX i ON role_bindings (a)")
        session.run("CREATE TABLE t AS SELECT ? AS a", [1])
        assert count(session) == 1


def test_inside_a_transaction_a_refusal_leaves_it_open(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, listener=Doorkeeper(lets_pass=False)) as session:
        session.run("BEGIN")
        with pytest.raises(Refused):
            session.run("CREATE TABLE t (a)")
        assert session.transaction.is_open
        session.run("COMMIT")


@OPENS_ANY_NAME
def test_a_look_that_finds_the_leader_gone_is_taken_at_the_next_one(cluster: Sandbox, database: str) -> None:
    leader = leader_of(cluster)
    notices = Notices()
    with Session(cluster.addresses, database, listener=notices) as session:
        session.run("SELECT 1")
        transfer(cluster, leader, leader % 3 + 1)
        session.run("CREATE TABLE t (a)")
        assert session.node == cluster.addresses[leader % 3]
        assert count(session) == 1


@pytest.mark.parametrize("module", ["fts5(a, b, c)", "rtree(a, b, c)"])
def test_a_dump_that_begins_with_a_virtual_table_creates_its_database(cluster, database, module, tmp_path):
    servers = "-s", ",".join(cluster.addresses)
    within(*servers, f"{database}old", f"CREATE VIRTUAL TABLE t USING {module}; INSERT INTO t VALUES (1, 2, 3)")
    dump = within(*servers, f"{database}old", ".dump").stdout
    with Session(
        cluster.addresses, f"{database}new", listener=Doorkeeper(), databases=Databases(str(tmp_path / "known"))
    ) as session:
        for line in dump.splitlines():  # as from a slow pipe, so that no later statement is known
            session.run(line)
    assert within(*servers, f"{database}new", "SELECT a FROM t").stdout == "1\n"
