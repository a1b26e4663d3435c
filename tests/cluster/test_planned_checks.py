"""Where a plan has its roll calls, who must answer them, and whom `drain --strict` makes the leader."""

from __future__ import annotations

import pytest

from dqshell.cluster.leadership import elections
from dqshell.cluster.membership.quorum_check import with_elections, with_roll_calls
from dqshell.cluster.planning.plan import Plan, assign, drain, remove
from dqshell.cluster.status.quorum import Member
from dqshell.driver import SPARE, STANDBY, VOTER, Network
from dqshell.errors import Refused
from tests.facts import Facts

from .every import different, led_clusters
from .test_schedule import cluster


def demote(members: list[Member], node: Member) -> Plan:
    return assign(members, node, STANDBY)


def course(plan: Plan) -> list[str]:
    """The steps, with the roll calls between them."""
    lines = [str(step) for step in plan.steps]
    for at, check in sorted(plan.roll_calls.items(), reverse=True):
        lines.insert(at, f"{check.needed} of {' '.join(check.voters)}")
    return lines


TO_N2 = "move the leadership to n2"
DRAINED = {"drained": True}


@pytest.mark.parametrize(
    ("members", "make", "number", "expected"),
    [
        (cluster(3), drain, 2, ["2 of n1 n3"]),
        (cluster(3), drain, 1, ["2 of n2 n3", TO_N2, "2 of n2 n3"]),
        (cluster(3), remove, 2, ["2 of n1 n3", "remove n2 from the cluster"]),
        (cluster(3), demote, 1, ["2 of n2 n3", TO_N2, "2 of n2 n3", "make n1 a stand-by"]),
        (cluster(4), drain, 2, ["2 of n1 n3 n4", "make n2 a spare"]),
        (cluster(5), drain, 2, ["3 of n1 n3 n4 n5"]),
        (cluster(3, (SPARE,)), drain, 2, ["make n4 a voter", "2 of n1 n3 n4", "make n2 a spare"]),
        # The spare's promotion is yet to come, so one voter is enough before the handover.
        (cluster(3, (SPARE,)), drain, 1, ["1 of n2 n3", TO_N2, "make n4 a voter", "2 of n2 n3 n4", "make n1 a spare"]),
        # A drained voter counts only if the quorum cannot do without it.
        (cluster(5, n5=DRAINED), remove, 2, ["3 of n1 n3 n4", "remove n2 from the cluster"]),
        (cluster(3, n2=DRAINED, n3=DRAINED), remove, 2, ["2 of n1 n3", "remove n2 from the cluster"]),
        # No follower has to answer.
        (cluster(2, (SPARE,)), remove, 2, ["remove n2 from the cluster"]),
        (cluster(2, (SPARE,)), remove, 1, ["1 of n2", TO_N2, "remove n1 from the cluster"]),
        (cluster(3, (STANDBY,)), remove, 4, ["remove n4 from the cluster"]),
        # A third member would change who votes.
        (cluster(2), remove, 1, [TO_N2, "remove n1 from the cluster"]),
    ],
)
def test_where_the_roll_is_called(members, make, number, expected) -> None:
    node = members[number - 1]
    plan = with_roll_calls(make(members, node), node)
    assert course(plan) == expected
    assert sum("temporary spare" in line for line in plan.lines()) == bool(plan.roll_calls)


def test_in_every_cluster_the_last_roll_call_asks_for_a_majority_of_the_voters_that_are_left() -> None:
    count = 0
    for members in led_clusters(6):
        for node in different(members):
            for make in (drain, remove, demote):
                plain = make(members, node)
                if plain.dangers or node.role != VOTER or not node.online or len(members) < 3:
                    continue
                plan = with_roll_calls(plain, node)
                assert (plan.steps, plan.leaves) == (plain.steps, plain.leaves)
                voters = {one.address for one in plan.after if one.role == VOTER}
                if len(voters) > 1:
                    last = plan.roll_calls[max(plan.roll_calls)]
                    assert (last.needed, set(last.voters)) == (len(voters) // 2 + 1, voters - {node.address}), members
                    count += 1
                for at, check in plan.roll_calls.items():
                    online = {one.address for one in plan.states[at] if one.role == VOTER and one.online}
                    assert len(online.intersection(check.voters)) >= check.needed, "healthy voters can pass it"
    assert count > 400


@pytest.fixture
def strict(monkeypatch):
    """The plan of `drain --strict`. The nodes in `lead_once` run dqlite 1.18.2."""

    def plan(members: list[Member], number: int, lead_once: tuple[str, ...] = ()) -> Plan:
        monkeypatch.setattr(elections, "must_not_lead_again", lambda address, _: address in lead_once)
        node = members[number - 1]
        return with_elections(with_roll_calls(drain(members, node), node), node, Network())

    return plan


@pytest.mark.parametrize(
    ("members", "number", "expected"),
    [
        (cluster(3), 2, ["n3"]),
        (cluster(3), 1, ["n2", "n3"]),
        (cluster(5), 2, ["n4", "n3"]),  # a majority with n1, and the best one last
        (cluster(5, n3={"avoided": "is evacuated"}), 2, ["n5", "n4"]),
        (cluster(3, n1={"preference": 0}), 2, ["n3", "n1"]),
        (cluster(3, n1={"preference": 0, "needs_restart": True}), 2, ["n3"]),
        (cluster(3, (SPARE,)), 2, []),  # the others commit its demotion without it
        (cluster(3, (SPARE,)), 4, []),
    ],
)
def test_who_leads_in_the_round_of_a_strict_drain(strict, members, number, expected) -> None:
    plan = strict(members, number)
    assert plan.next_leaders == expected
    assert plan.leaders_that_must_go == (["n1"] if number == 1 else [])
    assert bool(plan.roll_calls) == (members[number - 1].role == VOTER)


def test_a_preferred_leader_on_1_18_2_does_not_get_the_leadership_back(strict) -> None:
    assert strict(cluster(3, n1={"preference": 0}), 2, lead_once=("n1",)).next_leaders == ["n3"]


@pytest.mark.parametrize(
    ("reason", "fact"), [({"avoided": "is evacuated"}, "n3 is evacuated"), ({"needs_restart": True}, "restarted")]
)
def test_a_strict_drain_is_refused_if_too_few_voters_may_lead(strict, reason, fact) -> None:
    with pytest.raises(Refused) as caught:
        strict(cluster(3, n3=reason), 2)
    assert (caught.value.message, caught.value.advice) == (Facts(fact), Facts("without --strict", "--no-proof"))
