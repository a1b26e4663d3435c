"""What was read is confirmed where it was current, and never where it was not."""

import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.driver.quirks.releases import identify
from dqshell.driver.routing.network import Network
from dqshell.driver.routing.probe import ask_all
from dqshell.driver.routing.stale_reads import ReadCheck, Vote, Voters
from dqshell.errors import DatabaseError, Error, NotApplied, Outdated
from dqshell.sandbox.local import Sandbox
from dqshell.wire.messages import Server
from tests.conftest import LATENCY_MS, UNHURRIED_MS, running_sandbox
from tests.driver.islands import Islands, can_be_had, running
from tests.limits import AT_ONCE, LIMIT

pytestmark = pytest.mark.slow


def limits() -> Limits:
    return Limits(step=1.0, wait=20.0)


TRIES = 8


@pytest.fixture(scope="module")
def unhurried() -> Iterator[Sandbox]:
    with running_sandbox(3, UNHURRIED_MS) as cluster:
        yield cluster


@pytest.fixture
def session(unhurried: Sandbox) -> Iterator[Session]:
    with Session(unhurried.addresses, "demo", create=True, limits=limits()) as session:
        session.run("CREATE TABLE IF NOT EXISTS t (n)")
        yield session


@contextmanager
def frozen(cluster: Sandbox, *addresses: str) -> Iterator[None]:
    with ExitStack() as afterwards:
        for address in addresses:
            number = cluster.addresses.index(address) + 1
            cluster.pause(number)
            afterwards.callback(cluster.resume, number)
        yield


def test_a_majority_confirms_what_was_read(session: Session) -> None:
    assert session.run("SELECT count(*) FROM t").fetchall()
    assert session.reads.unconfirmed
    assert session.doubt() == ""
    session.confirm()


def test_nobody_is_asked_where_nothing_was_read(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Vote, "__init__", lambda *_: pytest.fail("asked"))
    session.run("INSERT INTO t VALUES (1)")
    assert session.doubt() == ""


def test_one_node_alone_confirms_itself() -> None:
    with running_sandbox(1, LATENCY_MS) as cluster, Session(cluster.addresses, "demo", create=True) as session:
        session.run("CREATE TABLE t (n)")
        session.run("SELECT * FROM t").fetchall()
        assert session.doubt() == ""


@pytest.mark.usefixtures("session")  # for its table
def test_with_one_follower_frozen_the_other_one_does(unhurried: Sandbox) -> None:
    with Session(unhurried.addresses, "demo", limits=Limits(step=LIMIT)) as session:
        session.run("SELECT * FROM t").fetchall()
        follower = next(address for address in unhurried.addresses if address != session.node)
        with frozen(unhurried, follower):
            begun = time.monotonic()
            assert session.doubt(LIMIT) == ""
            assert time.monotonic() - begun < AT_ONCE


def test_the_connection_to_a_voter_that_was_restarted_is_closed() -> None:
    with running_sandbox(1, LATENCY_MS) as cluster, closing(Voters(Server(0, ""), [], Network())) as voters:
        list(ask_all(cluster.addresses, voters.network, LIMIT))
        [kept] = voters.network._expiry
        cluster.kill(1)
        cluster.start(1)
        [reply] = ask_all(cluster.addresses, voters.network, LIMIT)
        assert (reply.is_online, kept.closed) == (True, True)


@pytest.mark.timing
def test_with_all_followers_frozen_nobody_does(unhurried: Sandbox, session: Session) -> None:
    session.run("SELECT * FROM t").fetchall()
    node = session.node
    with frozen(unhurried, *(address for address in unhurried.addresses if address != node)):
        session.run("SELECT * FROM t").fetchall()
        assert session.doubt(0.5) == f"only 1 of 3 voters confirms that {node} is the leader"
        session.run("SELECT * FROM t").fetchall()
        session.limits.wait = 0.1
        with pytest.raises(Outdated, match="may be out of date"):
            session.confirm()


def test_what_was_read_before_the_leadership_moved_is_in_doubt(session: Session, unhurried: Sandbox) -> None:
    session.run("SELECT * FROM t").fetchall()
    assert session.node is not None
    with Connection.connect(session.node) as connection:
        connection.transfer(0)
    session.run("INSERT INTO t VALUES (1)")
    assert session.doubt() != ""
    assert session.doubt() == ""  # it is said once
    session.run("SELECT * FROM t").fetchall()
    assert session.doubt() == ""


def old_reads_of_a_leader_that_returns(cluster: Sandbox) -> int:
    """Ask a frozen leader while another one writes, let it answer, and make it lead again before anybody asks the
    voters. Returns how often it answered with an old value. Each time that has to be in doubt."""
    old = 0
    with Session(cluster.addresses, "demo", create=True, limits=limits()) as writer:
        writer.run("CREATE TABLE IF NOT EXISTS counter (n)")
        writer.run("INSERT INTO counter VALUES (0)")
        for count in range(1, TRIES + 1):
            with Session(cluster.addresses, "demo", limits=Limits(step=LIMIT)) as reader:  # it waits for the old leader
                assert reader.run("SELECT n FROM counter").fetchall() == [(count - 1,)]
                assert reader.doubt() == ""
                leader = reader.node
                assert leader is not None
                found: list[object] = []
                query = threading.Thread(target=read, args=(reader, found))
                with frozen(cluster, leader):
                    if is_early := count % 2 == 0:
                        query.start()
                    writer.reconnect("its leader is frozen")
                    writer.run("UPDATE counter SET n = n + 1")
                    if not is_early:
                        query.start()
                query.join()
                lead(cluster, leader)
                if found == [(count - 1,)]:
                    old += 1
                    assert reader.doubt(), "an old value, without a word"
    return old


def read(session: Session, found: list[object]) -> None:
    with suppress(DatabaseError):
        found += session.run("SELECT n FROM counter").fetchall()


def lead(cluster: Sandbox, address: str) -> None:
    """Hand the leadership to this node."""
    while True:
        with Connection.connect(next_leader(cluster, "")) as connection:
            if connection.address == address:
                return
            [wanted] = [member.id for member in connection.cluster() if member.address == address]
            with suppress(DatabaseError):
                connection.transfer(wanted)


def test_no_old_value_is_confirmed_because_its_node_leads_again() -> None:
    with running_sandbox(3, LATENCY_MS) as cluster:
        old_reads_of_a_leader_that_returns(cluster)


def test_rows_that_an_open_transaction_hides_are_in_doubt() -> None:
    """On 1.18.2, it outlives the leadership. On others, nothing is hidden."""
    with running_sandbox(3, LATENCY_MS) as cluster, Session(cluster.addresses, "demo", create=True) as first:
        first.run("CREATE TABLE t (n)")
        leader = first.node
        assert leader is not None
        first.run("BEGIN IMMEDIATE")
        first.run("INSERT INTO t VALUES (1)")
        lead(cluster, next(address for address in cluster.addresses if address != leader))
        with Session(cluster.addresses, "demo", limits=limits()) as second:
            second.run("INSERT INTO t VALUES (2)")
        lead(cluster, leader)
        with Session(cluster.addresses, "demo", limits=limits()) as second:
            found = second.run("SELECT n FROM t").fetchall()
            assert second.doubt() or found == [(2,)]


def stale_reads(cluster: Islands, tries: int) -> int:
    """Cut the leader off, and read from it while another one writes; how often it answered with an old value. Each time
    that has to be in doubt."""
    old = 0
    with Session(cluster.addresses, "demo", create=True, limits=limits()) as writer:
        writer.run("CREATE TABLE IF NOT EXISTS counter (n)")
        writer.run("DELETE FROM counter")
        writer.run("INSERT INTO counter VALUES (0)")
        for count in range(1, tries + 1):
            writer.run("SELECT 1").fetchall()
            assert writer.node is not None
            with Connection.connect(writer.node) as reader:
                reader.server = reader.leader()
                reader.open("demo")
                assert reader.query("SELECT n FROM counter").fetchall() == [(count - 1,)]
                cluster.cut(writer.node)
                try:
                    with Session([next_leader(cluster, writer.node)], "demo", limits=limits()) as another:
                        another.run("UPDATE counter SET n = n + 1")
                    while reader.query("SELECT n FROM counter").fetchall() == [(count - 1,)]:
                        old += 1
                        with closing(Voters(reader.server, reader.cluster(), writer.network)) as voters:
                            look = ReadCheck(reader, identify(reader), voters)
                            look.ask(1.0)
                        assert look.doubt(), "an old value, without a word"
                except NotApplied:
                    pass  # it has noticed
                finally:
                    cluster.join(writer.node)
            writer.reconnect("it was cut off")
    return old


def next_leader(cluster: Islands | Sandbox, leader: str) -> str:
    while True:
        for address in cluster.addresses:
            with Connection.connect(address) as connection:
                if address != leader and connection.leader().address == address:
                    return address


@pytest.mark.skipif(not can_be_had(), reason="needs network namespaces")
def test_no_old_value_of_a_leader_that_was_cut_off_is_confirmed(tmp_path: Path) -> None:
    with running(tmp_path, LATENCY_MS) as cluster:
        # On a busy machine, the old leader may notice each time before another one has written.
        assert any(stale_reads(cluster, TRIES) for _ in range(10))


def test_no_old_value_is_confirmed_while_the_leadership_moves() -> None:
    with running_sandbox(3, LATENCY_MS) as cluster:
        stop = threading.Event()
        written = [0]  # what was applied for certain
        with Session(cluster.addresses, "demo", create=True, limits=limits()) as writer:
            writer.run("CREATE TABLE counter (n)")
            writer.run("INSERT INTO counter VALUES (0)")

            def write() -> None:
                while not stop.is_set():
                    with suppress(Error):  # then perhaps one more is there
                        writer.run("UPDATE counter SET n = n + 1")
                        written[0] += 1

            def move() -> None:
                while not stop.wait(0.03):
                    with suppress(Error):
                        for address in cluster.addresses:
                            with Connection.connect(address, 1.0) as connection:
                                if connection.leader().address == address:
                                    connection.transfer(0)

            threads = [threading.Thread(target=write), threading.Thread(target=move)]
            for thread in threads:
                thread.start()
            confirmed = 0
            end = time.monotonic() + 3.0
            try:
                while time.monotonic() < end:
                    with Session(cluster.addresses, "demo", limits=limits()) as reader:
                        at_least = written[0]
                        try:
                            [(found,)] = reader.run("SELECT n FROM counter").fetchall()
                        except DatabaseError:
                            continue
                        if not reader.doubt():
                            confirmed += 1
                            assert isinstance(found, int)
                            assert found >= at_least
            finally:
                stop.set()
                for thread in threads:
                    thread.join()
        assert confirmed
