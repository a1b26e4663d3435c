"""The order of a rolling restart keeps the quorum, and needs few elections, in every sound cluster."""

from __future__ import annotations

from itertools import combinations

import pytest

from dqshell.cluster.leadership.quorum_check import QuorumCheckStep, is_needed
from dqshell.cluster.maintenance.rolling.schedule import Schedule, foresee, order_nodes
from dqshell.cluster.status.quorum import Member, QuorumState
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.errors import Refused
from tests.facts import Facts

SHAPES = [(voters, others) for voters in range(2, 8) for others in ((), (SPARE,), (STANDBY, STANDBY))]


def cluster(voters: int, others: tuple[int, ...] = ()) -> list[Member]:
    roles = [*[VOTER] * voters, *others]
    return [Member(id, f"n{id}", role, leads=id == 1, latency=1.0) for id, role in enumerate(roles, 1)]


def schedule(members: list[Member], named: tuple[str, ...] = (), checks: bool = True, **more: str) -> Schedule:
    """On dqlite 1.18.2, which allows least."""
    everyone = [one.address for one in members]
    order = order_nodes(members, named or everyone, checks, **more)
    return foresee(members, order, [], {} if checks else None, everyone)


def leaders(found: Schedule) -> list[str]:
    last = [] if found.last_transfer is None else [found.last_transfer.address]
    return [*(address for plan in found.drains.values() for address in plan.next_leaders), *last]


def check(members: list[Member], found: Schedule) -> None:
    """Each check relies only on nodes that have led since their restart, and none of those leads again."""
    have_led = {"n1"}
    for address, plan in found.drains.items():
        node = next(one for one in plan.before if one.address == address)
        assert [(one.id, one.role) for one in plan.before] == [(one.id, one.role) for one in members]
        assert (plan.dangers, QuorumState(plan.meanwhile).works) == ([], True)
        assert not any(one.leads for one in plan.after if one.address == address)
        assert have_led.isdisjoint(plan.next_leaders)
        have_led.update(plan.next_leaders)
        if is_needed(plan, node):
            [step] = [step for step in plan.steps if isinstance(step, QuorumCheckStep)]
            group = {one.address for one in step.candidates[: step.needed]}
            assert (len(group), group <= have_led - {address}) == (QuorumState(members).quorum, True)
        have_led.discard(address)
    assert found.last_transfer is None or found.last_transfer.address not in have_led


@pytest.mark.parametrize(("voters", "others"), SHAPES)
def test_any_nodes_are_restarted_with_at_most_one_election_for_each_voter(voters: int, others: tuple[int, ...]) -> None:
    members = cluster(voters, others)
    addresses = [one.address for one in members]
    for named in [*combinations(addresses, 1), *combinations(addresses, 2), tuple(addresses)]:
        found = schedule(members, named)
        assert sorted(found.drains) == sorted(named)
        check(members, found)
        assert found.elections <= voters


@pytest.mark.parametrize(("voters", "others"), SHAPES)
def test_the_leadership_moves_once_without_checks(voters: int, others: tuple[int, ...]) -> None:
    members = cluster(voters, others)
    assert schedule(members, checks=False).elections == 1
    if others or voters % 2 == 0:
        assert schedule(members).elections == 1, "the change of roles is the check"


@pytest.mark.parametrize("voters", [3, 5, 7])
@pytest.mark.parametrize("preferred", [1, 2, 3])
def test_the_preferred_voter_leads_in_the_end(voters: int, preferred: int) -> None:
    members = [one.changed(preference=0) if one.id == preferred else one for one in cluster(voters)]
    found = schedule(members)
    check(members, found)
    assert (leaders(found)[-1], found.elections <= voters + 1) == (f"n{preferred}", True)


def test_a_voter_that_must_never_lead_never_does() -> None:
    members = [one.changed(avoided="is evacuated") if one.id == 2 else one for one in cluster(5)]
    found = schedule(members)
    check(members, found)
    assert ("n2" in leaders(found), found.elections) == (False, 5)
    with pytest.raises(Refused) as caught:
        schedule(members[:3])
    assert (caught.value.message, caught.value.advice) == (Facts("n2 is evacuated"), Facts("--no-proof"))
    assert leaders(schedule(members[:3], checks=False)) == ["n3"]


def test_a_voter_that_must_be_restarted_is_the_first_voter() -> None:
    members = [one.changed(needs_restart=one.id == 2) for one in cluster(3)]
    found = schedule(members)
    check(members, found)
    assert next(iter(found.drains)) == "n2"


@pytest.mark.parametrize("own", ["n1", "n2", "n3"])
def test_the_node_of_this_machine_comes_last_and_costs_no_election(own: str) -> None:
    for checks, elections in (True, 3), (False, 1):
        found = schedule(cluster(3), checks=checks, own=own)
        assert (list(found.drains)[-1], found.elections) == (own, elections)


@pytest.mark.parametrize(("voters", "others"), SHAPES)
def test_the_leader_comes_last_on_its_own_machine_whichever_nodes_are_named(voters, others) -> None:
    members = cluster(voters, others)
    rest = [one.address for one in members[1:]]
    for named in [*combinations(rest, 1), *combinations(rest, 2), rest]:
        found = schedule(members, ("n1", *named), own="n1")
        check(members, found)
        assert (list(found.drains)[-1], found.elections <= voters) == ("n1", True)


@pytest.mark.parametrize("own", ["n1", "n2"])
def test_the_node_of_this_machine_comes_earlier_if_the_checks_need_its_restart(own: str) -> None:
    members = [one.changed(needs_restart=one.address == own) for one in cluster(3)]
    check(members, schedule(members, own=own))


def test_the_only_voter_cannot_go_down() -> None:
    with pytest.raises(Refused) as caught:
        schedule(cluster(1))
    assert caught.value.message == Facts("n1 cannot go down", "quorum is lost")
