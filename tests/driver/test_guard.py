"""What kills servers is not sent, and the node stays well. tests/flaws shows that such statements do kill them."""

from collections.abc import Iterator
from typing import NamedTuple

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.driver.quirks.refusals import check_database
from dqshell.driver.quirks.releases import KINDS, Releases, identify
from dqshell.errors import Error, NodeUnreachable, Outcome
from dqshell.errors.classes import EndangersServer, SandboxError
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.conftest import running_sandbox
from tests.driver.kinds import kind_of

from .nodes import wait_until

OLD, MIDDLE, OF_1_18_2 = map(kind_of, ["1.11.1", "1.18.1", "1.18.2"])

PATIENT = Limits(busy=0.1)
# For a node that dies.
LIMITS = Limits(step=1.0, wait=0.5, busy=0.1, statement=5.0)
ROWS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 4000)"
FILL = f"{ROWS} INSERT INTO {{}} SELECT zeroblob(1000) FROM n"
WRITE = "INSERT INTO t VALUES (1)"


class Killer(NamedTuple):
    """Statements of which `fatal` is the one that should not be sent.

    `refused`: the servers for which the guard refuses it. For the others it must be harmless, with or without an error.
    """

    fatal: str
    before: tuple[str, ...] = ()
    refused: tuple[Releases, ...] = (OLD, MIDDLE)


KILLERS = [
    Killer("PRAGMA journal_mode=DELETE"),
    Killer("PRAGMA main.journal_mode = 'memory'"),
    Killer('PRAGMA "journal_mode"(off)'),
    Killer("EXPLAIN PRAGMA journal_mode=DELETE"),
    Killer("PRAGMA synchronous=FULL", refused=(OLD, MIDDLE, OF_1_18_2)),
    Killer("PRAGMA synchronous=2", refused=(OLD, MIDDLE, OF_1_18_2)),
    Killer("PRAGMA synchronous=EXTRA", refused=(OLD, MIDDLE, OF_1_18_2)),
    Killer("EXPLAIN PRAGMA synchronous=FULL", refused=(OLD, MIDDLE, OF_1_18_2)),
    Killer("PRAGMA wal_checkpoint"),
    Killer("PRAGMA wal_checkpoint(PASSIVE)"),
    Killer("PRAGMA wal_autocheckpoint=1"),
    Killer("PRAGMA page_size=1024"),
    Killer("PRAGMA count_changes=1", refused=KINDS),
    Killer("PRAGMA hard_heap_limit=10000", refused=KINDS),
    Killer(
        "PRAGMA incremental_vacuum(3)",
        before=("PRAGMA auto_vacuum=INCREMENTAL", "VACUUM", FILL.format("t"), "DELETE FROM t"),
        refused=KINDS,
    ),
    Killer(
        "PRAGMA optimize",
        before=("CREATE INDEX i ON t (n)", FILL.format("t"), "SELECT * FROM t WHERE n = 1"),
        refused=KINDS,
    ),
    Killer(
        "SELECT optimize(f) FROM f LIMIT 1",
        before=("CREATE VIRTUAL TABLE f USING fts4(x)", "INSERT INTO f VALUES ('a')", "INSERT INTO f VALUES ('b')"),
        refused=KINDS,
    ),
    Killer(f"{WRITE} RETURNING n"),
    Killer("DELETE FROM t RETURNING n", before=(WRITE,)),
    Killer("ATTACH '{database}' AS same"),
    Killer("VACUUM INTO 'copy'", before=(FILL.format("t"),)),
    Killer("VACUUM", before=(FILL.format("t"),)),
    Killer("PRAGMA temp_store=FILE"),
    Killer(
        "UPDATE sqlite_schema SET sql = 'nonsense' WHERE name = 't'",
        before=("PRAGMA writable_schema=ON",),
        refused=KINDS,
    ),
    Killer(
        """insert or ignore into "main".[sqlite_master] values ('table', 'v', 'v', 0, 'nonsense')""",
        before=("PRAGMA writable_schema=ON",),
        refused=KINDS,
    ),
]

# The session makes these tables harmless beforehand.
MADE_SAFE = ["CREATE TEMP TABLE u (a)", f"-- {'a remark ' * 20}\nCREATE TEMP TABLE u (a)", "CREATE TABLE temp.u (a)"]

HARMLESS = [
    *("PRAGMA journal_mode", "PRAGMA journal_mode=WAL", "PRAGMA synchronous", "PRAGMA synchronous=OFF"),
    *("PRAGMA synchronous=NORMAL", "PRAGMA page_size", "PRAGMA page_size=4096", "PRAGMA wal_autocheckpoint"),
    *("PRAGMA locking_mode=EXCLUSIVE", "PRAGMA mmap_size=1000000", "PRAGMA cache_size=1", "PRAGMA cache_spill=ON"),
    *("PRAGMA temp_store=MEMORY", "PRAGMA count_changes=0", "PRAGMA hard_heap_limit", "PRAGMA soft_heap_limit=1"),
    *("PRAGMA auto_vacuum=FULL", "PRAGMA secure_delete=ON", "PRAGMA max_page_count=1000", "PRAGMA encoding='UTF-16'"),
    *("PRAGMA foreign_keys=OFF", "PRAGMA analysis_limit=9", "PRAGMA integrity_check", "PRAGMA recursive_triggers=ON"),
    *("PRAGMA no_such_pragma", "PRAGMA no_such_pragma=1", "EXPLAIN VACUUM", "SELECT * FROM sqlite_schema"),
    *("INSERT INTO t SELECT 1 FROM sqlite_master", "INSERT INTO t VALUES ('UPDATE sqlite_master SET sql=1')"),
    *("SELECT 'pragma_optimize', 1 AS optimize", "WITH optimize(a) AS (SELECT 1) SELECT * FROM optimize"),
    *("SELECT 'RETURNING'", "EXPLAIN INSERT INTO t VALUES (1) RETURNING n", "ATTACH ':memory:' AS m", "REINDEX"),
    *("SELECT abs(-9223372036854775808)", "SELECT zeroblob(10000000)", "SELECT 'aaaaaaaaaa' LIKE '%a%a%a%a%b'"),
    *(f"SELECT {'(' * 2000}1{')' * 2000}", f"SELECT {'+'.join('1' * 20000)}", f"SELECT {','.join('1' * 2001)}"),
    *(f"{ROWS} SELECT count(*) FROM (SELECT zeroblob(1000) AS b FROM n ORDER BY i % 7)", "SELECT load_extension('x')"),
]


class Victim:
    """A cluster of one node, made anew when it cannot be started again."""

    def __init__(self, launcher: list[str]) -> None:
        self._launcher = launcher
        self._running = running_sandbox(1, 0, launcher)
        self.cluster: Sandbox = self._running.__enter__()
        with Connection.connect(self.cluster.addresses[0]) as connection:
            self.kind = identify(connection)

    def close(self) -> None:
        self._running.__exit__(None, None, None)

    @property
    def pid(self) -> int | None:
        return self.cluster.status()[0].pid

    @property
    def is_well(self) -> bool:
        """Whether the node runs, and somebody who comes now can use it."""
        try:
            with Session(
                self.cluster.addresses, "other", create=True, limits=Limits(step=1.0, wait=1.0, statement=1.0)
            ) as session:
                session.run("CREATE TABLE IF NOT EXISTS t (n)")
                session.run(WRITE)
        except Error:
            return False
        return True

    def assert_well(self) -> None:
        wait_until(lambda: self.is_well, "the node is not well")

    def revive(self) -> None:
        try:
            if self.pid is not None:
                self.cluster.kill(1)
            self.cluster.start(1)
            wait_until(lambda: self.is_well, "the node is well again", limit=3.0)
        except SandboxError, AssertionError:
            self.close()
            self.__init__(self._launcher)  # type: ignore[misc]

    def run(self, session: Session, statements: tuple[str, ...]) -> list[Error]:
        """The errors that the statements meet; it ends when the node is gone."""
        errors = []
        for sql in statements:
            try:
                for _ in session.run(sql).pages:
                    pass
            except Error as error:
                errors.append(error)
                if self.pid is None:
                    break
        return errors


@pytest.fixture(scope="module")
def shared_victim(launcher: list[str]) -> Iterator[Victim]:
    victim = Victim(launcher)
    yield victim
    victim.close()


@pytest.fixture
def victim(shared_victim: Victim) -> Victim:
    if not shared_victim.is_well:
        shared_victim.revive()
    return shared_victim


@pytest.mark.sampled(4)
@pytest.mark.parametrize("killer", KILLERS, ids=lambda killer: killer.fatal)
def test_what_kills_the_server_is_refused_with_a_reason(victim: Victim, killer: Killer, database: str) -> None:
    fatal = killer.fatal.format(database=database)
    pid = victim.pid
    with Session(victim.cluster.addresses, database, create=True, limits=PATIENT) as session:
        victim.run(session, ("CREATE TABLE t (n)", *killer.before))
        if victim.kind in killer.refused:
            with pytest.raises(EndangersServer, match="refused: ") as caught:
                session.run(fatal)
            assert caught.value.outcome is Outcome.NOT_APPLIED
            assert caught.value.exit_code == ExitCode.REFUSED
            assert caught.value.statement == fatal
            assert caught.value.advice.endswith("use `dqshell sql --unsafe`.")
            assert len(caught.value.advice) > len("To send it anyway, use `dqshell sql --unsafe`.")
        else:
            victim.run(session, (fatal,))
        assert victim.run(session, (WRITE, WRITE)) == []
    victim.assert_well()
    assert victim.pid == pid


@pytest.mark.parametrize("create", MADE_SAFE)
def test_what_would_spill_to_a_file_is_kept_in_memory(victim: Victim, create: str, database: str) -> None:
    pid = victim.pid
    with Session(victim.cluster.addresses, database, create=True, limits=PATIENT) as session:
        session.run("CREATE TABLE t (n)")
        assert victim.run(session, (create, FILL.format("u"), "DROP TABLE u")) == []
    victim.assert_well()
    assert victim.pid == pid


@pytest.mark.slow
def test_what_is_harmless_is_not_refused(victim: Victim, database: str) -> None:
    pid = victim.pid
    for number, sql in enumerate(HARMLESS):
        with Session(victim.cluster.addresses, f"{database}_{number}", create=True, limits=PATIENT) as session:
            session.run("CREATE TABLE t (n)")
            errors = victim.run(session, (sql, WRITE, WRITE))
            assert [error for error in errors if isinstance(error, EndangersServer)] == [], sql
        assert victim.pid == pid, sql
    victim.assert_well()


def test_a_virtual_table_is_restored_from_a_dump(victim: Victim, database: str) -> None:
    with Session(victim.cluster.addresses, database, create=True, limits=PATIENT) as session:
        session.run("PRAGMA writable_schema=ON")
        session.run(
            "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)"
            "VALUES('table','f','f',0,'CREATE VIRTUAL TABLE f USING fts5(x)')"
        )
        session.run("PRAGMA writable_schema=OFF")
    victim.assert_well()


@pytest.mark.parametrize("name", ["", ":memory:", "file:x?mode=memory"])
def test_names_of_databases_that_are_no_files_are_refused(victim: Victim, name: str) -> None:
    with pytest.raises(EndangersServer, match=r"first write to .* crashes the server"):
        Session(victim.cluster.addresses, name)
    victim.assert_well()


@pytest.mark.parametrize("name", ["a-wal", "a-journal"])
def test_names_of_databases_that_mean_the_log_of_another_are_refused(victim: Victim, name: str) -> None:
    with pytest.raises(EndangersServer, match="ends in -wal or -journal") as caught:
        Session(victim.cluster.addresses, name)
    assert "Choose another name" in caught.value.advice
    victim.assert_well()


def test_names_of_databases_have_a_length_that_servers_survive(victim: Victim) -> None:
    check_database("x" * 500)
    with Session(victim.cluster.addresses, "x" * 500, create=True, limits=PATIENT) as session:
        session.run("CREATE TABLE t (n)")
    for name in ("x" * 501, "é" * 251):
        with pytest.raises(EndangersServer, match="more than 500 bytes") as caught:
            check_database(name)
        assert "Choose a shorter one" in caught.value.advice
    victim.assert_well()


@pytest.mark.slow
@pytest.mark.servers(since="1.17")
@pytest.mark.servers(before="1.18.2")
@pytest.mark.parametrize("name", ["a-wal", "a-journal"])
def test_a_node_that_crashes_when_it_opens_a_database_is_reported_as_such(victim: Victim, name: str) -> None:
    with Session(victim.cluster.addresses, name, create=True, limits=LIMITS, unsafe=True) as session:
        errors = victim.run(session, ("CREATE TABLE t (n)",))
    assert isinstance(errors[0], NodeUnreachable)
    assert "when the database" in errors[0].message
    wait_until(lambda: victim.pid is None, "the node has not crashed")  # its connections end before its process does


def test_more_parameters_than_fit_into_a_byte_do_not_become_null(victim: Victim, database: str) -> None:
    sql = f"SELECT {'+'.join('?' * 256)}"
    with Session(victim.cluster.addresses, database, create=True, limits=PATIENT) as session:
        rows = [row for page in session.run(sql[:-2], [1] * 255).pages for row in page]
        assert rows == [(255,)]
        assert session.run(sql, [1] * 256).fetchall() == [(256,)]
        assert list(session.run("SELECT 1").pages) == [[(1,)]]


def test_the_probe_does_no_harm_and_needs_no_database(victim: Victim, database: str) -> None:
    with Connection.connect(victim.cluster.addresses[0]) as connection:
        assert identify(connection) == victim.kind
        connection.open(database)
        connection.exec("CREATE TABLE t (n)")
        connection.exec("BEGIN")
        connection.exec(WRITE)
        assert identify(connection) == victim.kind
        connection.exec("COMMIT")
        assert [row for page in connection.query("SELECT count(*) FROM t") for row in page] == [(1,)]
