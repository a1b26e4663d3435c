"""The order of a rolling restart keeps the quorum, and moves the leadership once, in every sound cluster."""

from itertools import combinations

import pytest

from dqshell.cluster.maintenance.rolling.planner import Schedule, foresee, order_nodes
from dqshell.cluster.planning.policy import FORMER_LEADER
from dqshell.cluster.status.quorum import Member, QuorumState
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.errors import Refused
from tests.facts import Facts

SHAPES = [(voters, others) for voters in range(2, 8) for others in ((), (SPARE,), (STANDBY, STANDBY))]


def cluster(voters: int, others: tuple[int, ...] = (), **changes: dict[str, object]) -> list[Member]:
    """n1 leads. `changes` has further facts, by address."""
    roles = [*[VOTER] * voters, *others]
    members = [Member(id, f"n{id}", role, leads=id == 1, latency=1.0) for id, role in enumerate(roles, 1)]
    return [one.changed(**changes.get(one.address, {})) for one in members]


def schedule(members: list[Member], named: tuple[str, ...] = (), own: str = "", checks: bool = True) -> Schedule:
    """On dqlite 1.18.2, where no node may lead twice between two restarts. Asserts that each restart is safe."""
    everyone = [one.address for one in members]
    found = foresee(members, order_nodes(members, named or everyone, own), checks, everyone)
    assert sorted(found.drains) == sorted(named or everyone)
    have_led = {"n1"}
    for address, plan in found.drains.items():
        assert [(one.id, one.role) for one in plan.before] == [(one.id, one.role) for one in members]
        assert (plan.dangers, QuorumState(plan.meanwhile).works) == ([], True)
        assert not any(one.leads for one in plan.after if one.address == address)
        assert have_led.isdisjoint(plan.next_leaders)
        have_led = have_led.union(plan.next_leaders) - {address}
    assert found.last_transfer is None or found.last_transfer.address not in have_led
    return found


def leaders(found: Schedule) -> list[str]:
    last = [] if found.last_transfer is None else [found.last_transfer.address]
    return [*(address for plan in found.drains.values() for address in plan.next_leaders), *last]


@pytest.mark.parametrize(("voters", "others"), SHAPES)
def test_only_the_restart_of_the_leader_costs_an_election_and_it_comes_last(voters, others) -> None:
    members = cluster(voters, others)
    addresses = [one.address for one in members]
    for named in [*combinations(addresses, 1), *combinations(addresses, 2), tuple(addresses)]:
        found = schedule(members, named)
        assert found.elections == len(leaders(found)) == ("n1" in named)
        assert "n1" not in list(found.drains)[:-1]


def test_nodes_without_a_vote_come_first_and_then_the_voter_that_takes_over() -> None:
    found = schedule(cluster(3, (STANDBY, SPARE), n2={"latency": 9.0}))
    assert (list(found.drains), leaders(found)) == (["n4", "n5", "n3", "n2", "n1"], ["n3"])


@pytest.mark.parametrize("reason", [{"needs_restart": True}, {"avoided": FORMER_LEADER}], ids=["marked", "has led"])
def test_a_voter_that_must_be_restarted_is_the_first_voter(reason) -> None:
    assert list(schedule(cluster(3, (SPARE,), n3=reason)).drains) == ["n4", "n3", "n2", "n1"]


@pytest.mark.parametrize("voters", [3, 4, 5])
@pytest.mark.parametrize(("preferred", "expected"), [("n1", ["n2", "n1"]), ("n2", ["n2"]), ("n3", ["n3"])])
def test_the_preferred_voter_leads_in_the_end(voters: int, preferred: str, expected: list[str]) -> None:
    found = schedule(cluster(voters, **{preferred: {"preference": 0}}))
    assert (leaders(found), found.elections) == (expected, len(expected))
    assert found.last_transfer is None or found.last_transfer.is_optional


def test_a_restart_of_followers_moves_no_leadership_to_a_preferred_one() -> None:
    assert leaders(schedule(cluster(3, n2={"preference": 0}), ("n2", "n3"))) == []


def test_a_voter_that_must_never_lead_never_does() -> None:
    assert leaders(schedule(cluster(3, n2={"avoided": "is evacuated", "preference": 0}))) == ["n3"]


@pytest.mark.parametrize("own", ["n1", "n2", "n3", "n4"])
def test_the_node_of_this_machine_comes_last_and_costs_no_election(own: str) -> None:
    found = schedule(cluster(3, (SPARE,)), own=own)
    assert (list(found.drains)[-1], found.elections) == (own, 1)


def test_the_voters_get_roll_calls_unless_those_are_waived() -> None:
    def calls(checks: bool) -> dict[str, int]:
        found = schedule(cluster(3, (STANDBY,)), checks=checks)
        return {address: len(plan.roll_calls) for address, plan in found.drains.items()}

    assert calls(True) == {"n4": 0, "n2": 1, "n3": 1, "n1": 2}
    assert set(calls(False).values()) == {0}


def test_the_only_voter_cannot_go_down() -> None:
    with pytest.raises(Refused) as caught:
        schedule(cluster(1))
    assert caught.value.message == Facts("n1 cannot go down", "quorum would be lost")
