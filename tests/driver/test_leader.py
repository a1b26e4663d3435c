"""Finding the leader, on real nodes that are well, dead, frozen, or no nodes at all."""

import threading
import time
from collections.abc import Iterator
from unittest.mock import Mock

import pytest

from dqshell.driver import Connection, Limits, Network, ServerInfo, Session
from dqshell.driver.routing.known_cluster import believed
from dqshell.driver.routing.leader import Search
from dqshell.errors import NodeUnreachable, NoLeader
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from dqshell.wire.messages import SPARE, STANDBY, VOTER
from tests.conftest import LATENCY_MS, running_sandbox
from tests.limits import AT_ONCE, LIMIT

from .nodes import leader_of, leads, mend, transfer, wait_until
from .strangers import answers, hangs_up, listener, nobody, stays_silent

pytestmark = pytest.mark.slow

WEB_SERVER = answers(b"HTTP/1.1 400 Bad Request\r\n\r\n")


@pytest.fixture(scope="module")
def nodes(launcher: list[str]) -> Iterator[Sandbox]:
    with running_sandbox(3, LATENCY_MS, launcher) as cluster:
        yield cluster


@pytest.fixture
def three_nodes(nodes: Sandbox) -> Sandbox:
    """Three nodes that are well, of which the first one leads."""
    mend(nodes)
    leader = leader_of(nodes)
    if leader != 1:
        transfer(nodes, leader, 1)
        leader_of(nodes)
    return nodes


def find(addresses: list[str], timeout: float = 100.0, wait: float = 100.0) -> str:
    """The address of the leader that a search finds."""
    with Search(addresses, Network(timeout)).run(wait) as connection:
        assert connection.server is not None
        assert connection.server.address == connection.address
        return connection.address


def test_a_search_ends_in_time_though_answers_come_just_before_it_wakes_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Search, "_next_wakeup", lambda *_: 1e-6)  # once, a search waited forever after such an answer
    network = Network(dial_=Mock(side_effect=NodeUnreachable("gone")))
    for _ in range(20):
        with pytest.raises(NoLeader, match="no leader within"):
            Search(["a.invalid:1", "b.invalid:1", "c.invalid:1"], network).run(0.05, patient=True)


def test_the_list_of_a_spare_may_be_old_so_that_of_a_voter_is_believed() -> None:
    now = [ServerInfo(number, f"n{number}.invalid:1", VOTER if number < 4 else SPARE) for number in (1, 2, 3, 4)]
    old = [ServerInfo(number, f"n{number}.invalid:1", VOTER if number > 1 else SPARE) for number in (1, 2, 3, 4)]
    assert believed({"n4.invalid:1": old, "n3.invalid:1": now}) == "n3.invalid:1"
    assert believed({"n4.invalid:1": old}) == "n4.invalid:1"
    assert believed({}) is None


def test_any_node_leads_to_the_leader(three_nodes: Sandbox) -> None:
    for address in three_nodes.addresses:
        assert find([address]) == three_nodes.addresses[0]
        assert find([address.replace("127.0.0.1", "localhost")]) == three_nodes.addresses[0]  # under its own address


@pytest.mark.parametrize("role", [STANDBY, SPARE])
def test_a_node_that_knows_no_leader_leads_to_the_members_which_do(three_nodes: Sandbox, role: int) -> None:
    leader, other = three_nodes.nodes[:2]
    with Connection.connect(leader.address) as connection:
        connection.assign(other.id, role, 10.0)
        try:
            assert find([other.address]) == leader.address
        finally:
            connection.assign(other.id, VOTER, 10.0)


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_dead_or_frozen_node_costs_nothing(three_nodes: Sandbox, fault: str) -> None:
    getattr(three_nodes, fault)(3)
    begun = time.monotonic()
    assert find(three_nodes.addresses[::-1]) == three_nodes.addresses[0]
    assert time.monotonic() - begun < AT_ONCE


def test_strangers_among_the_addresses_cost_nothing(three_nodes: Sandbox) -> None:
    with listener(WEB_SERVER) as web, listener(stays_silent) as silent, nobody() as closed:
        begun = time.monotonic()
        assert find([silent, web, closed, three_nodes.addresses[1]]) == three_nodes.addresses[0]
        assert time.monotonic() - begun < AT_ONCE


def test_when_nobody_answers_each_address_has_its_own_cause() -> None:
    with listener(WEB_SERVER) as web, listener(stays_silent) as silent, listener(hangs_up) as mute, nobody() as closed:
        addresses = [silent, web, mute, closed, "no-such-host.invalid:9001"]
        begun = time.monotonic()
        with pytest.raises(NoLeader) as caught:
            find(addresses, timeout=3.0)
        assert time.monotonic() - begun < 3.0 + AT_ONCE
    report = dict(line.split(": ", 1) for line in caught.value.report)
    assert list(report) == addresses
    assert "no answer within 3 s" in report[silent]
    assert "dqlite" in report[web]
    assert "closed the connection" in report[mute]
    assert "connection refused" in report[closed]
    assert "cannot resolve" in report["no-such-host.invalid:9001"]
    assert "0 of 5" in caught.value.message
    assert caught.value.exit_code == ExitCode.NO_LEADER


def test_when_all_nodes_are_dead_that_is_said_at_once(three_nodes: Sandbox) -> None:
    for number in (1, 2, 3):
        three_nodes.kill(number)
    begun = time.monotonic()
    limits = Limits(step=100.0, wait=100.0)
    with Session(three_nodes.addresses, "a", limits=limits) as session, pytest.raises(NoLeader) as caught:
        session.run("SELECT 1")
    assert time.monotonic() - begun < AT_ONCE
    assert [line.split(": ")[0] for line in caught.value.report] == three_nodes.addresses
    assert all("connection refused" in line for line in caught.value.report)


def test_a_lost_majority_is_counted(three_nodes: Sandbox) -> None:
    three_nodes.kill(2)
    three_nodes.kill(3)
    survivor = three_nodes.addresses[0]
    wait_until(lambda: not leads(survivor), "a leader without a majority steps down")
    with pytest.raises(NoLeader) as caught:
        find([survivor], wait=2.0)
    assert "no leader within 2 s" in caught.value.message
    assert "2 of 3 voters unreachable: no majority" in caught.value.message
    report = dict(line.split(": ", 1) for line in caught.value.report)
    assert report.keys() == set(three_nodes.addresses)
    assert "knows no leader" in report[survivor]
    assert "connection refused" in report[three_nodes.addresses[1]]


def test_a_session_waits_for_the_majority_to_come_back(three_nodes: Sandbox, database: str) -> None:
    with Session(three_nodes.addresses, database, create=True, limits=Limits(wait=LIMIT)) as session:
        session.run("CREATE TABLE t (n)")
        for number in (1, 2, 3):
            three_nodes.kill(number)
        back = threading.Timer(0.7, mend, [three_nodes])
        back.start()
        try:
            session.run("INSERT INTO t VALUES (1)")
            assert [row for page in session.run("SELECT n FROM t").pages for row in page] == [(1,)]
        finally:
            back.join()
