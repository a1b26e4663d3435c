"""A plan that is refused comes with the step that makes it safe."""

from collections.abc import Callable

import pytest

from dqshell.cluster.planning import plan as plans
from dqshell.cluster.planning.plan import Plan
from dqshell.cluster.planning.remedy import remedy
from dqshell.cluster.status.quorum import Member
from dqshell.driver import SPARE, VOTER
from dqshell.driver.routing.advice.absent import Presence

from ...cluster.every import led_clusters


def cluster(*roles: int) -> list[Member]:
    return [Member(number, f"n{number}.invalid:1", role, leads=number == 1) for number, role in enumerate(roles, 1)]


def test_a_dead_voter_is_started_first() -> None:
    members = cluster(VOTER, VOTER, VOTER)
    members[2] = members[2].changed(presence=Presence.DOWN)
    assert remedy(plans.drain(members, members[1])) == "Start n3.invalid:1 first."
    assert remedy(plans.remove(members, members[1])) == "Start n3.invalid:1 first."


def test_a_drained_voter_is_undrained_and_one_that_is_down_as_well_is_started_first() -> None:
    members = cluster(VOTER, VOTER, VOTER)
    members[2] = members[2].changed(drained=True)
    assert remedy(plans.drain(members, members[1])) == "Undrain n3.invalid:1 first."
    members[2] = members[2].changed(presence=Presence.DOWN)
    assert remedy(plans.drain(members, members[1])) == "Start n3.invalid:1 first."


def test_a_member_that_another_node_has_replaced_is_removed() -> None:
    members = cluster(VOTER, VOTER, VOTER)
    members[2] = members[2].changed(presence=Presence.REPLACED)
    assert remedy(plans.drain(members, members[1])) == "Remove n3.invalid:1 from the cluster first."


def test_the_last_voter_goes_when_there_is_another_one() -> None:
    members = cluster(VOTER)
    assert remedy(plans.remove(members, members[0])) == "Add another voter first."


def test_a_node_that_is_to_vote_is_started() -> None:
    members = cluster(VOTER, SPARE)
    members[1] = members[1].changed(presence=Presence.DOWN)
    assert remedy(plans.assign(members, members[1], VOTER)) == "Start n2.invalid:1 first."
    assert (
        remedy(plans.add(cluster(VOTER), 7, "n7.invalid:1", SPARE, presence=Presence.DOWN))
        == "Start n7.invalid:1 first."
    )


@pytest.mark.parametrize("change", [plans.drain, plans.remove])
def test_following_each_remedy_in_turn_makes_the_plan_safe(change: Callable[[list[Member], Member], Plan]) -> None:
    for members in led_clusters(4):
        for at in range(len(members)):
            now = members
            for _ in range(3):
                plan = change(now, now[at])
                if not plan.dangers:
                    break
                advice = remedy(plan)
                if advice == "Add another voter first.":
                    now = [*now, Member(len(now) + 1, f"n{len(now) + 1}.invalid:1", VOTER)]
                else:
                    assert advice.startswith("Start ")
                    now = [one.changed(presence=Presence.ONLINE) if one.address in advice else one for one in now]
            assert not change(now, now[at]).dangers, (members, at)
