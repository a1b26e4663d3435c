"""The network between the client and the cluster loses packets: nothing hangs, arrives late, or is cut off wrongly."""

import shlex
import signal
import time
from collections.abc import Callable, Iterator
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from dqshell.driver import Limits, Network, Session, connect
from dqshell.driver.quirks.declared_types import DeclaredTypes
from dqshell.driver.sessions import state
from dqshell.driver.sessions.counters import Counters
from dqshell.errors.classes import Busy, ConnectionDropped, NotApplied, ReadCutOff, TimedOut, TransactionLost
from dqshell.errors.facts import ExitCode, Outcome
from tests.cli.program import COUNTING, Running, dqshell
from tests.driver.nodes import Notices
from tests.facts import Facts
from tests.partitions.sites import CLIENT, Site, host, until
from tests.screens.commands import command_in

pytestmark = pytest.mark.slow

DB = "library"
STEP = 0.5
SOON = 30.0  # seconds; on a quiet machine, 3 to 7 are enough. The limit without evidence is 600
QUICKLY = ("--timeout", str(STEP))
ENDED_BY_A_TRANSFER = pytest.mark.servers(before="1.18.2", since="1.18.3")  # on 1.18.2, only a restart helps

type NewSite = Callable[..., Site]


def session_on(site: Site, told: Notices | None = None) -> Session:
    limits = Limits(step=STEP, busy=0.2, statement=SOON)
    network = Network(STEP, site.network.dial)
    return Session(site.addresses, DB, limits=limits, network=network, listener=told, create=True)


def judged(site: Site, sql: str) -> list[tuple[object, ...]]:
    """What a machine with a sound network gets."""
    with site.as_referee(), Session(site.addresses, DB, network=site.network, create=True) as session:
        return list(session.run(sql).fetchall())


def prepared(site: Site) -> Site:
    judged(site, "CREATE TABLE t (n)")
    return site


@pytest.fixture
def one(new_site: NewSite) -> Site:
    """A single node with the table t."""
    return prepared(new_site(1))


@pytest.fixture
def trusting(monkeypatch: pytest.MonkeyPatch) -> None:
    """Sessions send statements without a question first, however long it takes to begin a fault."""
    monkeypatch.setattr(state, "_CHECK_AFTER_IDLE_SECONDS", SOON)
    monkeypatch.setattr(DeclaredTypes, "prepare", lambda _self, _connection, _statement, behind, _is_open: behind)
    monkeypatch.setattr(Counters, "prepare", lambda _self, _connection, _statement, behind: behind)


def undelivered() -> int:
    """How many bytes the client's kernel still has to deliver, also for sockets that were closed."""
    rows = [line.split() for line in Path("/proc/thread-self/net/tcp").read_text("ascii").splitlines()[1:]]
    return sum(size for row in rows if (size := int(row[4].partition(":")[0], 16)) > 1)  # 1 is a SYN or a FIN


@contextmanager
def soon() -> Iterator[None]:
    begun = time.monotonic()
    yield
    assert time.monotonic() - begun < SOON


# Nothing arrives late.


@pytest.mark.parametrize("end", [signal.SIGTERM, signal.SIGKILL, "--statement-timeout"])
def test_a_write_of_unknown_outcome_is_not_delivered_afterwards(one: Site, end: int | str) -> None:
    with Running("-s", one.servers, DB, *([end, "1"] if isinstance(end, str) else [])) as run:
        run.begin("INSERT INTO t VALUES (0);")
        one.cut_client()
        run.say("INSERT INTO t VALUES (1);\n")
        until(undelivered, "the write")
        if not isinstance(end, str):
            run.interrupt(end)
        done = run.finish()
    assert undelivered() == 0
    one.heal()
    if done.code == ExitCode.UNKNOWN:
        assert done.stderr == Facts("may still take effect", "restart", "dqshell health --write")
    else:  # killed; or so late that the connection was checked first
        assert end == signal.SIGKILL or "not applied" in done.stderr, done
    judged(one, "INSERT INTO t VALUES (1)")
    assert judged(one, "SELECT n FROM t") == [(0,), (1,)]


@pytest.mark.usefixtures("trusting")
def test_a_query_that_its_node_never_acknowledged_goes_on_although_it_has_no_bound(site: Site) -> None:
    leader = prepared(site).by_role()[0]
    limits = Limits(step=5.0, statement=SOON)  # so that another node leads before the connection is given up
    with Session(site.addresses, DB, limits=limits, network=site.network, create=True) as session:
        session.run("SELECT 1").fetchall()
        site.deafen(leader)
        site.cut_client(leader)
        recursive = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 9) SELECT max(n) FROM c"
        assert session.run(recursive).fetchall() == [(9,)]


@ENDED_BY_A_TRANSFER
def test_after_the_advised_transfer_a_write_in_a_proxy_is_refused(site: Site) -> None:
    leader = prepared(site).by_role()[0]
    with site.as_referee(), site.network.connect(leader.address) as proxy:
        proxy.open(DB)
        assert dqshell("-s", site.servers, "transfer", "--yes", "--database", DB).code == 0
        assert dqshell("-s", site.servers, "transfer", "--yes", "--database", DB, leader.address).code == 0
        with pytest.raises(NotApplied):
            proxy.exec("INSERT INTO t VALUES (1)")
    assert judged(site, "SELECT n FROM t") == []


# Nothing hangs. The scenes of one fault run at the same time, because each has to wait for some seconds.


def at_once(*scenes: Callable[[], object]) -> None:
    with ThreadPoolExecutor() as pool:
        for future in [pool.submit(scene) for scene in scenes]:
            future.result()


@pytest.mark.usefixtures("trusting")
def test_dropped_connections_are_noticed(one: Site) -> None:
    told = Notices()

    def read_is_repeated() -> None:
        assert reader.run("SELECT n FROM t WHERE n = 0").fetchall() == [(0,)]
        assert told.heard == [Facts("network", "reconnected")]

    def write_is_not() -> None:
        with pytest.raises(ConnectionDropped, match="network") as caught:
            writer.execute("INSERT INTO t VALUES (1)")
        assert caught.value.outcome is Outcome.UNKNOWN

    def acknowledged_write_is_not() -> None:  # only probes can tell
        assert isinstance(waiting.exception(SOON), ConnectionDropped)

    with (
        session_on(one, told) as reader,
        session_on(one) as waiter,
        closing(connect(one.servers, DB, autocommit=True, timeout=STEP)) as writer,
        ThreadPoolExecutor() as pool,
    ):
        for session in (reader, waiter, writer.session):
            session.run("INSERT INTO t SELECT 0 WHERE NOT EXISTS (SELECT 1 FROM t)")
        one.pause(1)
        requests = waiter._state.link.connection.requests
        waiting = pool.submit(waiter.run, "INSERT INTO t VALUES (2)")
        until(lambda: waiter._state.link.connection.requests > requests and not undelivered(), "the request")
        one.drop_connections()
        one.resume(1)
        with soon():
            at_once(read_is_repeated, write_is_not, acknowledged_write_is_not)
    one.heal()
    assert (1,) not in judged(one, "SELECT n FROM t")


def test_lost_large_answers_are_blamed_on_the_network(one: Site, tmp_path: Path) -> None:
    def read() -> None:
        with session_on(one) as session, pytest.raises(ReadCutOff, match="network loses large packets") as caught:
            session.run("SELECT zeroblob(1000)").fetchall()
        assert "crash" not in caught.value.advice

    def backup() -> None:
        done = dqshell("-s", one.servers, *QUICKLY, "backup", DB, str(tmp_path / "copy.db"))
        assert (done.code, done.stderr) == (ExitCode.NOT_APPLIED, Facts("network"))
        assert "memory" not in done.stderr
        assert list(tmp_path.iterdir()) == []

    one.drop_large_answers()
    with soon():
        at_once(read, backup)


@pytest.mark.usefixtures("trusting")
@pytest.mark.servers(since="1.18.2")
@pytest.mark.parametrize("lost", ["requests", "answers"])
def test_a_signal_ends_a_query_whose_large_packets_are_lost(one: Site, lost: str) -> None:
    """Its result is read to the end, which never comes, although the node answers small requests."""
    with Running("-s", one.servers, "--timeout", "3", DB) as running:
        running.begin("SELECT count(*) FROM t WHERE 0 GROUP BY n;")
        getattr(one, f"drop_large_{lost}")()
        running.say(f"SELECT zeroblob(3000), '{'x' * 3000}' FROM sqlite_schema;\n")
        time.sleep(1.0)
        running.interrupt(signal.SIGTERM)
        done = running.finish(SOON)
    assert (done.code, done.stderr) == (-signal.SIGTERM, Facts("interrupted"))


def test_lost_large_answers_are_noticed_although_tls_cannot_connect(new_site: NewSite) -> None:
    site = new_site(1, tls=True)
    with session_on(site) as session:
        session.run("BEGIN")
        site.drop_large_answers()
        with pytest.raises(TransactionLost, match="network loses large packets"):
            session.run("SELECT zeroblob(1000)")


@pytest.mark.servers(before="1.18.3")
def test_an_answer_that_only_this_connection_loses(one: Site) -> None:
    with session_on(one) as session:
        session.run("SELECT 1")
        port = session._state.link.connection._stream._socket.getsockname()[1]
        one.switch.rule(f"ip daddr {CLIENT} ip saddr {host(one.nodes[0])} tcp dport {port} ip length > 600 drop")
        assert session.run("SELECT zeroblob(1000)").fetchall() == [(bytes(1000),)]


def test_an_import_whose_requests_are_lost(one: Site) -> None:
    one.switch.rule(f"ip saddr {CLIENT} ip length > 1480 drop")  # opening the database still works
    records = "".join(f"{number}\n" for number in range(2000))
    with soon():
        done = dqshell("-s", one.servers, *QUICKLY, "import", DB, "-", "--table", "t", stdin=records)
    assert (done.code, done.stderr) == (ExitCode.NOT_APPLIED, Facts("network")), done
    assert "--statement-timeout" not in done.stderr
    judged(one, "INSERT INTO t VALUES (-1)")  # no lock stays


# Nothing is cut off that works.


def test_a_slow_link_works(one: Site) -> None:
    one.slow_client()
    value = bytes(range(256)) * 200
    with session_on(one) as session:
        session.run("INSERT INTO t VALUES (0)")
        session.limits.statement, session.limits.silence = None, 2.0  # less than it takes to send the value
        session.run("UPDATE t SET n = ?", [value])
        assert session.run("SELECT substr(n, 1, 20000) FROM t").fetchall() == [(value[:20000],)]


def test_the_first_look_at_a_database_does_not_copy_it_over_a_slow_link(one: Site, tmp_path: Path) -> None:
    judged(one, "INSERT INTO t VALUES (randomblob(2000000))")
    one.slow_client()
    with soon():
        done = dqshell("-s", one.servers, DB, "SELECT count(*) FROM t", DQSHELL_CREATE="", XDG_STATE_HOME=str(tmp_path))
    assert done.stdout == "1\n", done


@pytest.mark.usefixtures("trusting")
@pytest.mark.parametrize("tls", [False, True])
def test_a_node_that_is_frozen_is_waited_for(new_site: NewSite, tls: bool) -> None:
    """To the network, it looks like a long statement. A request that fills its socket is no fault either."""
    site = prepared(new_site(1, tls=tls))
    told = Notices()
    with session_on(site, told) as reader, session_on(site, told) as writer, ThreadPoolExecutor() as pool:
        reader.run("SELECT 1")
        writer.run("SELECT 1")
        site.pause(1)
        reading = pool.submit(reader.run, "SELECT 7")
        writing = pool.submit(writer.run, "INSERT INTO t VALUES (length(?))", [bytes(8_000_000)])
        assert not wait([reading, writing], 6.0 if tls else 4.5, FIRST_COMPLETED).done
        site.resume(1)
        assert reading.result().fetchall() == [(7,)]
        assert writing.result().rows_affected == 1
    assert told.heard == []


@pytest.mark.servers(since="1.18.3")
def test_a_long_read_on_a_node_that_answers_others_is_waited_for(one: Site) -> None:
    told = Notices()
    with session_on(one, told) as session:
        session.limits.statement = 6.0
        with pytest.raises(TimedOut):
            session.run(f"{COUNTING} SELECT count(*) FROM c")
    one.kill(1)
    assert told.heard == [Facts("may still be running", "Until the query ends")]  # and nothing about the network


# Our own lock.


@ENDED_BY_A_TRANSFER
def test_our_own_lost_connection_is_named_and_a_transfer_ends_it(site: Site, tmp_path: Path) -> None:
    state = {"XDG_STATE_HOME": str(tmp_path)}
    write = ("-s", prepared(site).servers, "--busy-timeout", "0.1", DB, "INSERT INTO t VALUES (2)")
    with Running("-s", site.servers, *QUICKLY, DB, **state) as run:
        run.begin("BEGIN; INSERT INTO t VALUES (0);")
        site.drop_connections()
        run.say("INSERT INTO t VALUES (1);\n")
        done = run.finish()
    assert (done.code, done.stderr) == (ExitCode.NOT_APPLIED, Facts("locked", "dqshell transfer"))
    hint = dqshell(*write, **state).stderr
    assert hint == Facts("our own connection", "dqshell transfer")
    moved = dqshell(*shlex.split(command_in(hint, "transfer"))[1:], "--yes", **state)
    assert moved.code == 0, moved
    assert dqshell(*write, **state).code == 0
    assert judged(site, "SELECT n FROM t") == [(2,)]


def test_a_lost_connection_is_blamed_only_until_a_write_has_succeeded(one: Site) -> None:
    with session_on(one) as session, session_on(one) as other:
        session.run("BEGIN IMMEDIATE")
        one.drop_connections()
        with pytest.raises(TransactionLost):
            session.run("INSERT INTO t VALUES (1)")
        session.run("ROLLBACK")
        with pytest.raises(Busy, match="our own connection"):
            session.run("INSERT INTO t VALUES (2)")
        one.heal()
        session.limits.busy = SOON
        session.run("INSERT INTO t VALUES (2)")  # the end of the old connection has arrived
        session.limits.busy = 0.0
        other.run("BEGIN IMMEDIATE")
        with pytest.raises(Busy) as caught:
            session.run("INSERT INTO t VALUES (3)")
    assert "our own" not in caught.value.message
