"""A change ends where it was meant to, or says what became of it, whatever happens to the cluster meanwhile."""

import threading
from collections.abc import Callable
from functools import partial
from time import sleep
from typing import Any

import pytest

from dqshell.cluster.membership import member_change
from dqshell.cluster.membership.change import carry_out
from dqshell.cluster.planning import plan as plans
from dqshell.cluster.planning.plan import AssignStep, Plan, TransferStep
from dqshell.cluster.status import waiting
from dqshell.cluster.status.quorum import DRAINED_WEIGHT, Member
from dqshell.cluster.status.target import Target
from dqshell.cluster.status.waiting import wait_for_confirmed_leader, wait_until_followed
from dqshell.config.sandbox_file import SandboxNode
from dqshell.driver import SPARE, STANDBY, VOTER, Connection, Network
from dqshell.driver.quirks.releases import KINDS, REFUSES_LARGE_MESSAGES, Releases
from dqshell.driver.routing.countdown import Countdown
from dqshell.errors import Abandoned, Error, NoLeader, OperationalError, Outcome, OutcomeUnknown, Refused, TimedOut
from dqshell.errors.classes import AdministrationFailed, Cancelled, LeadershipLost, NoAnswer, NotLeader, PartlyDone
from dqshell.errors.facts import ExitCode
from dqshell.sandbox import processes
from dqshell.sandbox.local import Sandbox
from dqshell.wire.messages import ROLE_NAMES
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import Notices, leader_of, leads, named_leader, transfer, wait_until
from tests.facts import Facts
from tests.limits import LIMIT

from .known import allowing_handovers
from .views import voters

pytestmark = pytest.mark.slow

STEP = 2.0  # seconds for a step with one node


def target_of(cluster: Sandbox, network: Network | None = None, wait: float = LIMIT) -> Target:
    return Target(cluster.addresses, network or Network(STEP), wait)


def members(cluster: Sandbox) -> list[Member]:
    return wait_for_confirmed_leader(target_of(cluster), Notices()).members()


def roles(cluster: Sandbox) -> list[str]:
    """What the members are, in the order of the nodes' numbers; "-" for what is none."""
    found = {member.id: ROLE_NAMES[member.role] for member in members(cluster)}
    return [found.get(node.id, "-") for node in cluster.nodes]


def as_member(cluster: Sandbox, node: SandboxNode) -> Member:
    return next(member for member in members(cluster) if member.id == node.id)


def spare_becomes(cluster: Sandbox, role: int) -> Plan:
    """The plan to give the last node of the cluster a role."""
    return plans.assign(members(cluster), as_member(cluster, cluster.nodes[-1]), role)


class Sabotage(Network):
    """A way to the nodes on which something happens just before the first order is given, and nothing before that:
    behind the last look that precedes an order, or `early`, before that.

    Looks at all nodes name a time limit of their own; orders do not.
    """

    def __init__(self, happens: Callable[[], object], early: bool = False) -> None:
        super().__init__(STEP)
        self._happens: Callable[[], object] | None = happens
        self._early = early

    def connect(self, address: str, timeout: float | None = None) -> Connection:
        connection = super().connect(address, timeout)
        if timeout is None and self._happens is not None:
            happens, self._happens = self._happens, None
            if self._early:
                happens()
            else:
                change = connection._change
                connection._change = lambda *order: (happens(), change(*order))[1]  # type: ignore[method-assign]
        return connection


def pause_and_wait(cluster: Sandbox, numbers: list[int]) -> None:
    for number in numbers:
        cluster.pause(number)
    pids = processes.find(cluster.directory)
    for number in numbers:
        pid = pids[cluster.nodes[number - 1].home]
        wait_until(lambda pid=pid: processes.is_paused(pid), "not frozen")  # type: ignore[misc]


def test_a_spare_becomes_a_voter_and_a_standby_and_a_spare_again(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    for role in (VOTER, STANDBY, SPARE):
        notices, done = Notices(), {}
        carry_out(spare_becomes(cluster, role), target_of(cluster), notices, note=done.__setitem__)
        assert roles(cluster)[3] == ROLE_NAMES[role]
        change = f"{cluster.addresses[3]} a {ROLE_NAMES[role]}"
        assert (done, notices.heard) == ({f"make {change}": f"made {change}"}, [])


def test_an_answer_that_was_lost_is_looked_for_in_the_cluster_and_found(fresh_cluster: ClusterFactory) -> None:
    """The leader is cut off from the others with the change in its hands, and says that it lost the leadership."""
    cluster = fresh_cluster(spares=1)
    leader = leader_of(cluster, [1, 2, 3])
    followers = [number for number in (1, 2, 3) if number != leader]
    plan = spare_becomes(cluster, STANDBY)

    def cut_off() -> None:
        pause_and_wait(cluster, followers)
        threading.Thread(target=come_back).start()

    def come_back() -> None:
        wait_until(lambda: not named_leader(cluster.addresses[leader - 1]), "it does not step down")
        for number in followers:
            cluster.resume(number)

    notices = Notices()
    carry_out(plan, target_of(cluster, Sabotage(cut_off)), notices)
    assert roles(cluster)[3] == "stand-by"
    assert notices.heard[0] == Facts("lost the leadership", "checking whether")
    assert notices.heard[1] == f"the request to make {cluster.addresses[3]} a stand-by took effect after all"


@pytest.mark.timing
def test_a_change_that_was_lost_for_good_is_found_missing_and_ordered_again(fresh_cluster: ClusterFactory) -> None:
    """As above; but the followers die with what they have not read, and elect one of themselves."""
    cluster = fresh_cluster(spares=1)
    leader = leader_of(cluster, [1, 2, 3])
    followers = [number for number in (1, 2, 3) if number != leader]
    plan = spare_becomes(cluster, STANDBY)
    restarted = threading.Event()

    def cut_off() -> None:
        pause_and_wait(cluster, followers)
        threading.Thread(target=begin_again).start()

    def begin_again() -> None:
        wait_until(lambda: not named_leader(cluster.addresses[leader - 1]), "it does not step down")
        cluster.pause(leader)
        for number in followers:
            cluster.kill(number)
            cluster.start(number)
        leader_of(cluster, followers)
        cluster.resume(leader)
        restarted.set()

    notices = Notices()
    carry_out(plan, target_of(cluster, Sabotage(cut_off)), notices)
    assert restarted.is_set()
    assert roles(cluster)[3] == "stand-by"
    assert "checking whether" in notices.heard[0]
    assert notices.heard[1] == Facts("no effect", "retrying")


def test_a_leader_that_dies_with_the_order_is_followed_by_the_next(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1)
    leader = leader_of(cluster, [1, 2, 3])
    plan = spare_becomes(cluster, STANDBY)
    carry_out(plan, target_of(cluster, Sabotage(lambda: cluster.kill(leader))), Notices())
    assert roles(cluster)[3] == "stand-by"


def test_a_leader_that_was_replaced_meanwhile_costs_nothing(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1)
    leader = leader_of(cluster, [1, 2, 3])
    heir = cluster.nodes[leader % 3]
    plan = spare_becomes(cluster, STANDBY)

    def replace() -> None:
        with Connection.connect(cluster.addresses[leader - 1]) as connection:
            connection.transfer(heir.id)
        wait_until(lambda: leads(heir.address), "nobody leads")

    carry_out(plan, target_of(cluster, Sabotage(replace)), Notices())
    assert roles(cluster)[3] == "stand-by"


def test_a_step_that_has_become_dangerous_is_not_done(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    plan = spare_becomes(cluster, VOTER)
    victim = leader_of(cluster, [1, 2, 3]) % 3 + 1
    cluster.kill(victim)
    with pytest.raises(Refused) as caught:
        carry_out(plan, target_of(cluster), Notices())
    assert caught.value.message == Facts(
        "not done: the cluster has changed",
        f"{cluster.addresses[victim - 1]} does not answer",
    )
    assert roles(cluster)[3] == "spare"
    carry_out(plan, target_of(cluster), Notices(), force=True)
    assert roles(cluster)[3] == "voter"


def test_an_order_without_an_answer_may_still_be_followed_though_it_is_too_dangerous_to_be_given_again(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    victim = leader_of(cluster, [1, 2, 3]) % 3 + 1

    def falls_silent() -> None:
        cluster.kill(victim)
        raise NoAnswer("no answer within 9 s")

    with pytest.raises(NoAnswer) as caught:
        carry_out(spare_becomes(cluster, VOTER), target_of(cluster, Sabotage(falls_silent)), Notices())
    assert caught.value.outcome is Outcome.UNKNOWN
    assert caught.value.message == Facts("no answer within 9 s", "may still happen", "not retried")


@pytest.mark.slow
@pytest.mark.parametrize("first", ["lost", "accepted"])
def test_a_later_answer_does_not_settle_what_an_earlier_one_left_open(
    first: str, fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Until another change succeeds, the next leader may still have the first request in its log."""
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    voters = [number for number in (1, 2, 3) if number != leader_of(cluster, [1, 2, 3])]
    sent: list[object] = []

    def send(*_: object) -> None:
        sent.append(_)
        if len(sent) == 1 and first == "lost":
            raise LeadershipLost("the answer was lost")
        for number in voters:
            cluster.kill(number)
        if first == "lost":
            raise NotLeader("not the leader")

    monkeypatch.setattr(member_change, "_send", send)
    with pytest.raises(OutcomeUnknown) as caught:
        carry_out(spare_becomes(cluster, STANDBY), target_of(cluster, wait=4), Notices())
    assert len(sent) == 1 + (first == "lost")
    assert caught.value.exit_code is ExitCode.UNKNOWN
    assert {"lost": "has not confirmed the request", "accepted": "had accepted the request"}[
        first
    ] in caught.value.message


def test_what_somebody_else_did_a_moment_ago_is_seen_before_the_order_is_given(fresh_cluster: ClusterFactory) -> None:
    """Each of two votes may be given up, but not both."""
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    carry_out(spare_becomes(cluster, VOTER), target_of(cluster), Notices())
    leader = leader_of(cluster)
    first, second, _ = (as_member(cluster, node) for node in cluster.nodes if node.number != leader)

    def somebody_else() -> None:
        with Network(STEP).connect(cluster.addresses[leader - 1]) as connection:
            connection.assign(second.id, SPARE)

    plan = plans.assign(members(cluster), first, SPARE)
    with pytest.raises(Refused) as caught:
        carry_out(plan, target_of(cluster, Sabotage(somebody_else, early=True)), Notices())
    assert caught.value.message == Facts(f"{second.address} was changed from a voter to a spare")
    assert roles(cluster).count("voter") == 3


def test_a_voter_stays_while_another_one_is_drained_meanwhile(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    leader = leader_of(cluster)
    first, second = (as_member(cluster, node) for node in cluster.nodes if node.number != leader)
    plan = plans.remove(members(cluster), first)
    assert plan.dangers == []
    with Network(STEP).connect(second.address) as connection:
        connection.weight(DRAINED_WEIGHT)
    with pytest.raises(Refused) as caught:
        carry_out(plan, target_of(cluster), Notices())
    assert caught.value.message == Facts(second.address, "drained", "quorum", "lost")
    assert roles(cluster) == ["voter"] * 3


def test_a_node_that_is_none_any_more_is_not_taken_for_one_whose_id_begins_alike(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster()
    if leader_of(cluster) == 1:
        transfer(cluster, 1, 2)
    leader = cluster.nodes[leader_of(cluster) - 1]
    begins_alike = int(str(leader.id)[:8])
    plan = Plan(members(cluster), [TransferStep(begins_alike, "gone.invalid:1", leader.id)])
    carry_out(plan, target_of(cluster), Notices(), policy=allowing_handovers())
    assert cluster.nodes[leader_of(cluster) - 1] != leader, "somebody else leads"


def test_what_a_server_refuses_is_not_tried_again_and_is_said_to_have_had_no_effect(cluster: Sandbox) -> None:
    stranger = Plan(members(cluster), [AssignStep(4711, "gone.invalid:1", STANDBY)])
    with pytest.raises(OperationalError) as caught:
        carry_out(stranger, target_of(cluster), Notices())
    assert type(caught.value) is OperationalError
    assert caught.value.message.endswith("did not take effect")
    assert caught.value.exit_code is ExitCode.FAILED


@pytest.mark.parametrize("message", ["I/O error", "Not enough disk space", "operation canceled"])
def test_a_request_that_failed_in_the_leaders_log_may_still_happen(
    message: str, fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The leader steps down, and the next one may have it. So it is not a refusal, and is sent again."""
    cluster = fresh_cluster(1, spares=1)
    send, failures = member_change._send, [AdministrationFailed(message)]

    def fail_once(*arguments: Any) -> None:
        if failures:
            raise failures.pop()
        send(*arguments)

    monkeypatch.setattr(member_change, "_send", fail_once)
    notices = Notices()
    carry_out(spare_becomes(cluster, STANDBY), target_of(cluster), notices)
    assert roles(cluster)[1] == "stand-by"
    assert notices.heard[1] == Facts("no effect", "retrying")


def test_of_two_operators_at_the_same_time_both_get_what_they_want(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=2, latency_ms=UNHURRIED_MS)
    wanted = [
        plans.assign(members(cluster), as_member(cluster, node), role)
        for node, role in zip(cluster.nodes[3:], (VOTER, STANDBY), strict=True)
    ]
    failures: list[Error] = []

    def run(plan: Plan) -> None:
        try:
            carry_out(plan, target_of(cluster), Notices())
        except Error as error:
            failures.append(error)

    threads = [threading.Thread(target=run, args=(plan,)) for plan in wanted]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(LIMIT)
    assert failures == []
    assert roles(cluster)[3:] == ["voter", "stand-by"]


@pytest.mark.timing
@pytest.mark.slow
def test_a_voter_that_hangs_is_given_up_in_time_and_may_still_catch_up(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    plan = spare_becomes(cluster, VOTER)
    target = target_of(cluster, Sabotage(lambda: cluster.pause(4)), wait=1.0)
    with pytest.raises(Error) as caught:
        carry_out(plan, target, Notices())
    step = f"make {cluster.addresses[3]} a voter"
    if caught.value.exit_code is ExitCode.UNKNOWN:
        assert caught.value.message == Facts(step, "unconfirmed")
        assert caught.value.message.endswith("may still happen")
    else:  # the leader was the first to give up
        assert (caught.value.exit_code, f"refused to {step}" in caught.value.message) == (ExitCode.FAILED, True)
    assert roles(cluster)[3] == "spare"


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    "failure", [AdministrationFailed("no connection to remote server available"), NoAnswer("no answer within 9 s")]
)
def test_who_cannot_get_the_data_may_have_a_limit(
    kind: Releases, failure: Error, cluster: Sandbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With more than 500 MiB, the leader of a real node says the first after 50 s, and until then nothing."""

    def fail(*_: object) -> None:
        raise failure

    monkeypatch.setattr(member_change, "_send", fail)
    monkeypatch.setattr(member_change, "identify", lambda _: kind)
    spare = AssignStep(4711, cluster.addresses[0], VOTER)
    with pytest.raises(Error) as caught:
        carry_out(Plan(members(cluster), [spare]), target_of(cluster, wait=0.1), Notices(), force=True)
    has_given_up = isinstance(failure, AdministrationFailed)
    assert ("500 MiB" in caught.value.advice) == (has_given_up and kind.may(REFUSES_LARGE_MESSAGES))


@pytest.mark.timing
def test_a_change_that_took_longer_than_allowed_is_not_denied(fresh_cluster: ClusterFactory) -> None:
    """As that of a spare that had much to catch up with: the leader says so when the time is over."""
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    carry_out(spare_becomes(cluster, VOTER), target_of(cluster, Sabotage(lambda: sleep(0.6)), wait=0.5), Notices())
    assert roles(cluster)[3] == "voter"


def test_without_a_majority_nothing_is_begun(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1)
    leader = leader_of(cluster, [1, 2, 3])
    for number in {1, 2, 3} - {leader}:
        cluster.kill(number)
    with pytest.raises(NoLeader) as caught:
        wait_for_confirmed_leader(target_of(cluster), Notices())
    assert caught.value.message == "3 voters, 1 online, quorum 2: NO QUORUM, 1 more must come back"
    assert len(caught.value.report) == 4


def test_nothing_is_changed_where_nodes_of_two_clusters_are_named(
    cluster: Sandbox, fresh_cluster: ClusterFactory
) -> None:
    other = fresh_cluster(1)
    leader = cluster.addresses[leader_of(cluster) - 1]
    with pytest.raises(Refused) as caught:
        wait_for_confirmed_leader(Target([*cluster.addresses, *other.addresses], Network(STEP)), Notices())
    assert caught.value.message == Facts("not done", leader, other.addresses[0], "a separate cluster")
    assert caught.value.advice == Facts(f"-s {leader}", f"-s {other.addresses[0]}")


def test_a_member_that_was_recovered_alone_is_in_the_way_only_if_it_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    """Or else nobody could remove it."""
    cluster = voters(3)
    cluster.recover_alone(3)
    monkeypatch.setattr(waiting, "probe", lambda *_, **__: cluster.view)
    assert (
        wait_for_confirmed_leader(Target(["n1.invalid:1", "n2.invalid:1"], Network(STEP)), Notices()).leader
        is cluster.nodes[0]
    )
    with pytest.raises(Refused):
        wait_for_confirmed_leader(Target(["n2.invalid:1", "n3.invalid:1"], Network(STEP)), Notices())


def test_an_election_is_waited_for(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    leader = leader_of(cluster)
    cluster.kill(leader)
    view = wait_for_confirmed_leader(target_of(cluster), Notices())
    assert view.leader is not None
    assert view.leader.address != cluster.addresses[leader - 1]


def test_a_standby_is_back_too_though_it_never_learns_who_leads(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    address = cluster.addresses[3]
    for role in (STANDBY, SPARE):
        carry_out(spare_becomes(cluster, role), target_of(cluster), Notices())
        cluster.kill(4)
        cluster.start(4)
        wait_until_followed(address, target_of(cluster), Notices())
    assert named_leader(address) == ""


def test_a_node_that_somebody_removes_meanwhile_is_not_waited_for(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    node = as_member(cluster, cluster.nodes[3])
    carry_out(plans.remove(members(cluster), node), target_of(cluster), Notices())
    for addresses in (cluster.addresses, cluster.addresses[:3]):
        with pytest.raises(Refused, match=f"{node.address} is no longer"):
            wait_until_followed(node.address, Target(addresses, Network(STEP), LIMIT), Notices())


@pytest.mark.timing
def test_a_change_that_the_next_leader_lacks_is_ordered_once_more(fresh_cluster: ClusterFactory) -> None:
    """Somebody moves the leadership as soon as the change is confirmed, to a node that has not stored it yet."""
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster, [1, 2, 3])
    heir = cluster.nodes[leader % 3]
    waking = threading.Timer(0.3, cluster.resume, (heir.number,))
    orders = []

    class Hurried(Network):
        def connect(self, address: str, timeout: float | None = None) -> Connection:
            connection = super().connect(address, timeout)
            if timeout is None:
                connection.assign = partial(assign, connection)  # type: ignore[method-assign]
            return connection

    def assign(connection: Connection, server_id: int, role: int, timeout: float | None = None) -> None:
        orders.append(connection.address)
        if len(orders) == 1:
            cluster.pause(heir.number)
        Connection.assign(connection, server_id, role, timeout)
        if len(orders) == 1:
            waking.start()
            connection.transfer(heir.id)

    carry_out(spare_becomes(cluster, VOTER), target_of(cluster, Hurried(STEP)), Notices())
    waking.join()
    assert roles(cluster)[3] == "voter"
    assert orders in ([cluster.addresses[leader - 1], heir.address], [cluster.addresses[leader - 1]])


def led_by_one_that_lacks_a_voter(cluster: Sandbox) -> str:
    """Node 4 becomes one, and a leader takes over that had not stored that, and whom nobody tells. The address of the
    former leader."""
    leader = leader_of(cluster, [1, 2, 3])
    heir = cluster.nodes[leader % 3]
    cluster.pause(heir.number)
    with Network(STEP).connect(cluster.addresses[leader - 1]) as connection:
        connection.assign(cluster.nodes[3].id, VOTER)
        waking = threading.Timer(0.3, cluster.resume, (heir.number,))
        waking.start()
        connection.transfer(heir.id)
    waking.join()
    if roles(cluster)[3] == "voter":
        pytest.skip("libraft 0.18 or newer: the leader has stored it")
    return cluster.addresses[leader - 1]


@pytest.mark.timing
def test_a_leader_that_lacks_a_change_gets_no_other_one(fresh_cluster: ClusterFactory) -> None:
    """It would undo the first for all nodes."""
    cluster = fresh_cluster(spares=2, latency_ms=UNHURRIED_MS)
    led_by_one_that_lacks_a_voter(cluster)
    with pytest.raises(TimedOut, match="not sent, because most voters disagree with the leader"):
        carry_out(spare_becomes(cluster, STANDBY), target_of(cluster, wait=1.0), Notices())
    once_more = plans.assign(members(cluster), as_member(cluster, cluster.nodes[3]), VOTER)
    carry_out(once_more, target_of(cluster), Notices())
    carry_out(spare_becomes(cluster, STANDBY), target_of(cluster), Notices())
    assert roles(cluster)[3:] == ["voter", "stand-by"]


@pytest.mark.timing
def test_a_node_that_lists_other_members_than_its_leader_is_not_back(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    address = led_by_one_that_lacks_a_voter(cluster)
    with pytest.raises(TimedOut) as caught:
        wait_until_followed(address, target_of(cluster, wait=1.0), Notices())
    assert caught.value.message == Facts(f"after 1 s {address} is not back", "does not list", "members")
    carry_out(spare_becomes(cluster, VOTER), target_of(cluster), Notices())
    wait_until_followed(address, target_of(cluster), Notices())


def test_an_interrupt_after_the_leader_took_the_order_leaves_the_outcome_unknown(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = fresh_cluster(1, spares=1)

    def interrupt(*_: object) -> bool:
        raise Cancelled("interrupted")

    monkeypatch.setattr(Countdown, "keep_waiting", interrupt)
    with pytest.raises(Abandoned) as caught:
        carry_out(spare_becomes(cluster, STANDBY), target_of(cluster), Notices())
    assert caught.value.exit_code is ExitCode.UNKNOWN
    assert roles(cluster)[1] == "stand-by"


def test_a_node_is_back_when_it_follows(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    number = leader_of(cluster) % 3 + 1
    address = cluster.addresses[number - 1]
    wait_until_followed(address, target_of(cluster), Notices())
    cluster.kill(number)
    with pytest.raises(TimedOut) as caught:
        wait_until_followed(address, target_of(cluster, wait=0.3), Notices())
    assert caught.value.message == f"after 0.3 s {address} is not back: cannot connect: connection refused"
    starting = threading.Timer(0.3, cluster.start, (number,))
    starting.start()
    wait_until_followed(address, target_of(cluster, wait=LIMIT), Notices())
    starting.join()
    assert named_leader(address, LIMIT)


def test_a_refusal_after_a_step_that_was_done_does_not_say_that_nothing_was_changed(
    fresh_cluster: ClusterFactory,
) -> None:
    """Exit code 7 means for scripts that all is as it was."""
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster, [1, 2, 3])
    first, second = (number for number in (1, 2, 3) if number != leader)
    spare, leaving = cluster.addresses[3], cluster.nodes[first - 1]

    class Killer(Notices):
        def detail(self, message: str) -> None:
            if message.startswith("done after"):
                cluster.kill(second)

    steps = [AssignStep(cluster.nodes[3].id, spare, STANDBY), AssignStep(leaving.id, leaving.address, SPARE)]
    with pytest.raises(PartlyDone) as caught:
        carry_out(Plan(members(cluster), steps), target_of(cluster), Killer())
    assert caught.value.exit_code is ExitCode.FAILED
    assert caught.value.message.endswith(
        f". Work done before: made {spare} a stand-by. Work not done: making {leaving.address} a spare"
    )
    assert roles(cluster) == ["voter", "voter", "voter", "stand-by"]


def test_a_node_that_got_the_leadership_meanwhile_loses_it_before_its_vote(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    old = leader_of(cluster)
    new = old % 3 + 1
    plan = plans.assign(members(cluster), as_member(cluster, cluster.nodes[new - 1]), SPARE)
    transfer(cluster, old, new)
    notices = Notices()
    carry_out(plan, target_of(cluster), notices, policy=allowing_handovers())
    assert notices.heard[0] == Facts(f"{cluster.addresses[new - 1]} leads now", "move the leadership")
    assert roles(cluster)[new - 1] == "spare"
    assert leader_of(cluster) != new
