"""Leadership moves where it is told to, or nothing is done and the reason is said."""

import threading
from collections.abc import Callable
from time import monotonic

import pytest

from dqshell.cluster.leadership import transfer_guards
from dqshell.cluster.leadership.handover import TransferPlan, hand_over
from dqshell.cluster.leadership.transfer import consequences, move, plan
from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.cluster.status.target import Target
from dqshell.driver import Connection, Listener, Network, Session
from dqshell.driver.quirks.releases import KEEPS_TRANSACTIONS, KINDS, MIXES_PAGES, Releases
from dqshell.errors import Abandoned, Error, InterfaceError, NodeUnreachable, NoLeader, Outcome, Refused
from dqshell.errors.classes import AdministrationFailed, Cancelled, LeaderElsewhere, NotLeader
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from dqshell.wire.messages import SPARE, STANDBY, VOTER
from tests.addresses import NOBODY
from tests.cluster.known import allowing_handovers
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import Notices, leader_of, leads, named_leader, wait_until
from tests.facts import Facts
from tests.limits import AT_ONCE, LIMIT


def carry_out(planned: TransferPlan, wait: float = 15.0) -> float | None:
    """One attempt; the milliseconds without a leader."""
    nodes = [node.address for node in planned.view.nodes]
    return hand_over(planned, Target(nodes, Network(), wait), Listener(), allowing_handovers())


def carry_out_somewhere(planned: TransferPlan, target: Target, heard: Notices) -> tuple[str, float | None]:
    return move(planned, target, heard, anywhere=True, policy=allowing_handovers())


def carry_out_there(planned: TransferPlan, target: Target, heard: Notices) -> tuple[str, float | None]:
    return move(planned, target, heard, anywhere=False, policy=allowing_handovers())


def another(cluster: Sandbox, number: int) -> int:
    """The number of the node that follows this one."""
    return number % len(cluster.nodes) + 1


def transfer(cluster: Sandbox, target: str | None) -> TransferPlan:
    """TransferPlan it and do it; the plan."""
    planned = plan(probe_nodes(cluster.addresses), target)
    assert carry_out(planned)
    return planned


def hexadecimal(cluster: Sandbox, number: int) -> str:
    return f"{cluster.nodes[number - 1].id:x}"


NAMES: dict[str, Callable[[Sandbox, int], str]] = {
    "its address": lambda cluster, number: cluster.addresses[number - 1],
    "its id": lambda cluster, number: str(cluster.nodes[number - 1].id),
    "its id in hex": hexadecimal,
    "the beginning of its id in hex": lambda cluster, number: hexadecimal(cluster, number)[:9],
}


@pytest.mark.parametrize("kind", NAMES)
def test_leadership_moves_to_the_node_that_is_named_by(kind: str, cluster: Sandbox) -> None:
    old = leader_of(cluster)
    new = another(cluster, old)
    planned = plan(probe_nodes(cluster.addresses), NAMES[kind](cluster, new))
    assert (planned.leader.address, planned.next_leader.address) == (
        cluster.addresses[old - 1],
        cluster.addresses[new - 1],
    )
    assert str(planned) == (f"leadership moves from {cluster.addresses[old - 1]} to {cluster.addresses[new - 1]}")
    gap = carry_out(planned)
    # The target itself says so, and so does a majority, as soon as it is over.
    says = [named_leader(address) for address in cluster.addresses]
    assert says[new - 1] == cluster.addresses[new - 1]
    assert says.count(cluster.addresses[new - 1]) >= 2
    assert gap


@pytest.mark.parametrize("kind", KINDS)
def test_the_plan_tells_what_the_server_does_with_open_transactions(
    kind: Releases, cluster: Sandbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transfer_guards, "identify", lambda _: kind)
    told = consequences(cluster.addresses[:1], Network())
    assert ("rolled back" in told) != kind.may(KEEPS_TRANSACTIONS)
    assert ("first waits" in told) == kind.may(MIXES_PAGES)


def test_without_a_name_it_moves_to_a_voter_that_answers(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    old = leader_of(cluster)
    dead = another(cluster, old)
    cluster.kill(dead)
    planned = transfer(cluster, None)
    assert planned.next_leader.address == cluster.addresses[6 - old - dead - 1]
    assert leader_of(cluster, [old, 6 - old - dead]) == 6 - old - dead


def test_a_node_that_leads_already_is_left_alone(cluster: Sandbox) -> None:
    leader = leader_of(cluster)
    planned = plan(probe_nodes(cluster.addresses), cluster.addresses[leader - 1])
    assert planned.is_done
    assert carry_out(planned) == 0
    assert leader_of(cluster) == leader


def test_one_node_of_the_cluster_is_enough_to_ask(cluster: Sandbox) -> None:
    old = leader_of(cluster)
    new = another(cluster, old)
    carry_out(plan(probe_nodes(cluster.addresses[another(cluster, new) - 1 :][:1]), cluster.addresses[new - 1]))
    assert leader_of(cluster) == new


@pytest.mark.sampled(1)
@pytest.mark.parametrize("state", ["killed", "paused"])
def test_a_target_that_does_not_answer_is_refused(state: str, fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    target = another(cluster, leader)
    cluster.kill(target) if state == "killed" else cluster.pause(target)
    with pytest.raises(Refused) as caught:
        plan(probe_nodes(cluster.addresses, Network(3.0)), cluster.addresses[target - 1])
    reason = "cannot connect: connection refused" if state == "killed" else "handshake: no answer within 3 s"
    assert caught.value.message == f"{cluster.addresses[target - 1]} does not answer ({reason}), so it cannot lead"
    assert caught.value.exit_code is ExitCode.REFUSED


def test_only_a_voter_can_be_the_target(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    standby, spare = (node for node in cluster.nodes if node.number != leader)
    with Connection.connect(cluster.addresses[leader - 1]) as connection:
        connection.assign(standby.id, STANDBY)
        connection.assign(spare.id, SPARE)
    for node, role in ((standby, "a stand-by"), (spare, "a spare")):
        with pytest.raises(Refused) as caught:
            plan(probe_nodes(cluster.addresses), node.address)
        assert caught.value.message == Facts(f"{node.address} is {role}", "only a voter")
    with pytest.raises(Refused) as caught:
        plan(probe_nodes(cluster.addresses), None)
    assert caught.value.message == Facts("no other voter", "cannot move")


def test_a_node_that_is_no_member_is_refused(cluster: Sandbox) -> None:
    with pytest.raises(InterfaceError) as caught:
        plan(probe_nodes(cluster.addresses), "gone.invalid:9001")
    assert caught.value.message == Facts("'gone.invalid:9001' is not a node")
    with pytest.raises(Refused) as refused:
        plan(probe_nodes([*cluster.addresses, NOBODY]), NOBODY)
    assert refused.value.message == Facts(f"{NOBODY} is not a member", "only a voter")


def test_where_nobody_leads_nothing_can_be_transferred(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    leader = leader_of(cluster)
    for number in {1, 2, 3} - {leader}:
        cluster.kill(number)
    survivor = cluster.addresses[leader - 1]
    wait_until(lambda: probe_nodes([survivor]).leader is None, "a leader without a majority does not step down")
    with pytest.raises(NoLeader) as caught:
        plan(probe_nodes(cluster.addresses), survivor)
    assert caught.value.report == [
        f"{node.address}: " + ("knows no leader" if node.number == leader else "cannot connect: connection refused")
        for node in cluster.nodes
    ]


def test_of_two_transfers_at_the_same_time_both_end_and_one_leader_is_left(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    old = leader_of(cluster)
    plans = [
        plan(probe_nodes(cluster.addresses), cluster.addresses[another(cluster, old) - 1]),
        plan(probe_nodes(cluster.addresses), cluster.addresses[another(cluster, another(cluster, old)) - 1]),
    ]
    ends: list[str] = []

    def run(planned: TransferPlan) -> None:
        try:
            carry_out(planned, wait=3.0)
            ends.append(planned.next_leader.address)
        except Error as error:
            ends.append(type(error).__name__)

    threads = [threading.Thread(target=run, args=(planned,)) for planned in plans]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(LIMIT)
    assert len(ends) == 2, "a transfer hangs"
    leader = cluster.addresses[leader_of(cluster) - 1]
    assert {leader, *ends} <= {leader, "NotLeader", "AdministrationFailed", "LeaderElsewhere", "TimedOut"} | {
        planned.next_leader.address for planned in plans
    }
    assert leader in {planned.next_leader.address for planned in plans}


def test_the_old_leader_gone_before_the_order_means_that_nothing_was_done(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    old = leader_of(cluster)
    planned = plan(probe_nodes(cluster.addresses), None)
    cluster.kill(old)
    with pytest.raises(NodeUnreachable) as caught:
        carry_out(planned)
    assert caught.value.outcome is Outcome.NOT_APPLIED


def test_an_order_to_a_node_that_does_not_lead_any_more_is_not_carried_out(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    old = leader_of(cluster)
    first, second = (number for number in (1, 2, 3) if number != old)
    late = plan(probe_nodes(cluster.addresses), cluster.addresses[second - 1])
    transfer(cluster, cluster.addresses[first - 1])
    with pytest.raises(Error) as caught:
        carry_out(late)
    assert caught.value.exit_code is ExitCode.NOT_APPLIED
    assert leader_of(cluster) == first


def test_where_somebody_else_was_faster_the_leadership_still_gets_to_where_it_was_wanted(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster()
    target = Target(cluster.addresses, Network())
    old = leader_of(cluster)
    first, second = (cluster.addresses[number - 1] for number in (1, 2, 3) if number != old)
    view = probe_nodes(cluster.addresses)
    anywhere, there, here = (
        plan(view, None, away_from=cluster.addresses[old - 1]),
        plan(view, second),
        plan(view, first),
    )
    guarded = plan(view, second, expected=cluster.addresses[old - 1])
    carry_out(here)
    assert carry_out_somewhere(anywhere, target, Notices()) == (first, None)
    assert carry_out_there(here, target, Notices()) == (first, None)
    for carry in (carry_out_somewhere, carry_out_there):
        with pytest.raises(NotLeader):
            carry(guarded, target, Notices())
    assert leads(first)
    assert carry_out_there(there, target, Notices()) == (second, None)  # nobody knows how long the other one took
    assert leads(second)


@pytest.mark.slow
def test_a_target_that_freezes_at_the_last_moment_may_still_take_over_when_it_wakes(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    target = another(cluster, leader_of(cluster))
    planned = plan(probe_nodes(cluster.addresses), cluster.addresses[target - 1])
    cluster.pause(target)
    with pytest.raises(AdministrationFailed) as caught:
        carry_out(planned, wait=LIMIT)
    assert caught.value.message.startswith(f"{planned.leader.address} did not transfer the leadership: ")
    assert caught.value.outcome is Outcome.UNKNOWN


def test_an_interrupt_behind_the_order_leaves_it_unknown(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    planned = plan(probe_nodes(cluster.addresses), None)
    order = Connection.transfer

    def interrupted(connection: Connection, id: int, timeout: float | None = None) -> None:
        order(connection, id, timeout)
        raise Cancelled("interrupted")

    monkeypatch.setattr(Connection, "transfer", interrupted)
    with pytest.raises(Abandoned) as caught:
        carry_out(planned)
    assert caught.value.exit_code is ExitCode.UNKNOWN
    assert caught.value.message == Facts(
        f"interrupted after dqshell had asked {planned.leader.address}",
        f"the leadership to {planned.next_leader.address}",
    )
    wait_until(lambda: leads(planned.next_leader.address), "it did not take the leadership")


def misled(cluster: Sandbox) -> TransferPlan:
    """A plan whose order names one node, while another one is waited for."""
    planned = plan(probe_nodes(cluster.addresses), None)
    expected = next(node for node in planned.view.nodes if node not in (planned.leader, planned.next_leader))
    expected.id = planned.next_leader.id
    return TransferPlan(planned.view, planned.leader, expected)


@pytest.mark.slow
def test_a_target_that_was_demoted_meanwhile_is_refused_and_somebody_else_does_where_nobody_was_named(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    target = Target(cluster.addresses, Network())
    planned = plan(probe_nodes(cluster.addresses), None)
    assert planned.next_leader.id is not None
    with Connection.connect(planned.leader.address) as connection:
        connection.assign(planned.next_leader.id, SPARE)
    with pytest.raises(Refused) as caught:
        carry_out_there(planned, target, Notices())
    assert caught.value.message == Facts(planned.next_leader.address, "no longer among the voters")
    assert leads(planned.leader.address)
    leader, _ = carry_out_somewhere(planned, target, Notices())
    assert leader not in (planned.leader.address, planned.next_leader.address)
    assert leads(leader)


@pytest.mark.timing
def test_a_target_that_is_behind_learns_who_the_members_are_before_it_leads(fresh_cluster: ClusterFactory) -> None:
    """Or else (libraft before 0.18) it may lead without the last change, and nobody ever tells it."""
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster, [1, 2, 3])
    target = leader % 3 + 1
    planned = plan(probe_nodes(cluster.addresses), cluster.addresses[target - 1])
    cluster.pause(target)
    with Connection.connect(cluster.addresses[leader - 1]) as connection:
        connection.assign(cluster.nodes[3].id, VOTER)  # the other three are a majority
    waking = threading.Timer(0.5, cluster.resume, (target,))
    waking.start()
    carry_out(planned)
    waking.join()
    assert leader_of(cluster) == target
    for address in cluster.addresses:
        with Connection.connect(address) as connection:
            assert {member.role for member in connection.cluster()} == {VOTER}, address


def test_leadership_that_goes_elsewhere_is_noticed_at_once(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    planned = misled(cluster)
    begun = monotonic()
    with pytest.raises(LeaderElsewhere) as caught:
        carry_out(planned, wait=100.0)
    assert monotonic() - begun < AT_ONCE
    assert leads(caught.value.leader)
    assert caught.value.message == Facts(
        f"{planned.leader.address} gave up",
        f"{caught.value.leader} was elected",
        f"instead of {planned.next_leader.address}",
    )


def test_it_is_moved_on_to_the_node_that_was_asked_for_and_else_is_left_where_it_is(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    target = Target(cluster.addresses, Network())
    planned, heard = misled(cluster), Notices()
    leader, _ = carry_out_somewhere(planned, target, heard)
    assert leads(leader)
    assert leader not in (planned.leader.address, planned.next_leader.address)
    assert heard.heard == []
    planned = misled(cluster)
    carry_out_there(planned, target, heard)
    assert leads(planned.next_leader.address)
    assert [line.rpartition("; ")[2] for line in heard.heard] == ["trying again"]


@pytest.mark.parametrize("carry", [carry_out_somewhere, carry_out_there])
def test_the_time_without_a_leader_is_that_of_all_attempts(
    cluster: Sandbox,
    monkeypatch: pytest.MonkeyPatch,
    carry: Callable[[TransferPlan, Target, Notices], tuple[str, float | None]],
) -> None:
    planned, heard = plan(probe_nodes(cluster.addresses), None), Notices()

    def taken_back(*_: object) -> float:
        monkeypatch.undo()
        raise LeaderElsewhere("it was taken back", planned.leader.address, 2000.0)

    monkeypatch.setattr("dqshell.cluster.leadership.transfer.hand_over", taken_back)
    _, gap = carry(planned, Target(cluster.addresses, Network()), heard)
    assert len(heard.heard) == 1
    assert gap is not None
    assert gap > 2000


def test_where_the_leader_dies_before_the_order_it_is_named_and_nobody_counts_the_time(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster()
    planned, heard = plan(probe_nodes(cluster.addresses), None), Notices()
    cluster.kill(leader_of(cluster))
    assert carry_out_there(planned, Target(cluster.addresses, Network()), heard) == (planned.next_leader.address, None)
    assert heard.heard[0] == f"{planned.leader.address}: cannot connect: connection refused; trying again"


@pytest.mark.timing
def test_a_leader_that_freezes_with_the_order_does_not_keep_the_leadership_from_its_target(
    fresh_cluster: ClusterFactory,
) -> None:
    """The others elect one of themselves; if it is the wrong one, it passes the leadership on."""
    cluster = fresh_cluster()
    old = leader_of(cluster)
    orders: list[str] = []

    class Freezing(Network):
        def connect(self, address: str, timeout: float | None = None) -> Connection:
            connection = super().connect(address, timeout)
            order = connection.transfer

            def transfer(server_id: int, timeout: float | None = None) -> None:
                orders.append(address)
                if len(orders) == 1:
                    cluster.pause(old)
                    timeout = 1.0
                order(server_id, timeout)

            connection.transfer = transfer  # type: ignore[method-assign]
            return connection

    network = Freezing(1.0)
    target = cluster.addresses[another(cluster, old) - 1]
    leader, _ = carry_out_there(
        plan(probe_nodes(cluster.addresses), target), Target(cluster.addresses, network, 20.0), Notices()
    )
    assert leader == target
    assert leads(target)
    assert orders[0] == cluster.addresses[old - 1]


def test_voters_that_come_to_no_end_are_given_up(fresh_cluster: ClusterFactory) -> None:
    """tests/cluster/verdicts/test_elections.py has the other ways in which a transfer can fail."""
    cluster = fresh_cluster(latency_ms=1000)  # without followers, the leader leads on for 15 s
    planned = plan(probe_nodes(cluster.addresses), None)
    followers = [node.address for node in planned.view.nodes if node is not planned.leader]
    numbers = [cluster.addresses.index(address) + 1 for address in followers]
    with Connection.connect(planned.leader.address) as connection:
        connection.leader()
        for number in numbers:
            cluster.pause(number)
    with pytest.raises(Error) as caught:
        carry_out(planned, wait=0.5)
    assert caught.value.exit_code is ExitCode.UNKNOWN
    assert caught.value.message == Facts(planned.leader.address, "did not confirm that it would transfer")


def test_away_from_a_node_that_leads_is_anywhere_else_and_otherwise_there_is_nothing_to_do(cluster: Sandbox) -> None:
    leader = leader_of(cluster)
    here, there = cluster.addresses[leader - 1], cluster.addresses[another(cluster, leader) - 1]
    away = plan(probe_nodes(cluster.addresses), None, away_from=here)
    assert (away.leader.address, away.is_done) == (here, False)
    assert plan(probe_nodes(cluster.addresses), None, away_from=there).is_done
    assert plan(probe_nodes(cluster.addresses), there, away_from=here).next_leader.address == there
    with pytest.raises(InterfaceError):
        plan(probe_nodes(cluster.addresses), here, away_from=here)


@pytest.mark.timing
@pytest.mark.slow
def test_where_the_transfer_fails_the_next_voter_is_tried(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    planned = plan(probe_nodes(cluster.addresses), None)
    target = cluster.addresses.index(planned.next_leader.address) + 1
    cluster.pause(target)
    heard = Notices()
    leader, _ = carry_out_somewhere(planned, Target(cluster.addresses, Network(1.0), LIMIT), heard)
    other = next(node for node in planned.view.nodes if node not in (planned.leader, planned.next_leader))
    assert leader == other.address
    assert leads(other.address)
    assert heard.heard[0].startswith(f"{planned.leader.address} did not transfer the leadership: ")
    assert heard.heard[0].endswith(f"; trying {other.address}")


def test_an_open_transaction_on_the_old_leader_is_lost_and_says_so(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        session.run("BEGIN")
        session.run("INSERT INTO t VALUES (1)")
        carry_out(plan(probe_nodes(cluster.addresses), None))
        with pytest.raises(Error) as caught:
            session.run("COMMIT")
        assert caught.value.outcome is Outcome.NOT_APPLIED
        assert [row for page in session.run("SELECT * FROM t").pages for row in page] == []
