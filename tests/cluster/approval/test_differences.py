"""Which differences end an approval, for clusters that the catalog does not have."""

import pytest

from dqshell.cluster.membership.quorum_check import with_roll_calls
from dqshell.cluster.planning.approval import Approval, ApprovalLapsed
from dqshell.cluster.planning.member_differences import signs_of_another_cluster
from dqshell.cluster.planning.plan import drain
from dqshell.cluster.status.quorum import Member
from dqshell.driver import SPARE, STANDBY, VOTER
from tests.cluster.views import Cluster


def drain_in_an_application() -> Approval:
    """Node 3 keeps its vote in the plan, and the voters 1 and 2 are checked."""
    members = [one.changed(is_managed=True) for one in Cluster(VOTER, VOTER, VOTER, STANDBY, SPARE).view.members()]
    return Approval(with_roll_calls(drain(members, members[2]), members[2]))


@pytest.mark.parametrize(
    "roles",
    [
        (VOTER, VOTER, SPARE, VOTER, STANDBY),
        (VOTER, VOTER, STANDBY, STANDBY, SPARE),
        (VOTER, VOTER, VOTER, SPARE, STANDBY),
    ],
)
def test_an_application_may_hand_over_the_vote_of_the_node_that_is_being_drained(roles):
    approval = drain_in_an_application()
    approval.check(Cluster(*roles).view)
    assert approval.lapsed_by == []


@pytest.mark.parametrize(
    ("roles", "changed"), [((VOTER, STANDBY, VOTER, VOTER, SPARE), "n2"), ((VOTER, VOTER, VOTER, VOTER, VOTER), "n4")]
)
def test_a_drain_stops_if_the_application_changes_the_majority_that_was_to_be_checked(roles, changed):
    with pytest.raises(ApprovalLapsed, match=changed):
        drain_in_an_application().check(Cluster(*roles).view)


def members(ids: str, voters: int) -> list[Member]:
    """A digit is the id at that place; a dash is no member."""
    listed = [(place, int(id)) for place, id in enumerate(ids) if id != "-"]
    return [Member(id, f"n{place}.invalid:1", VOTER if place < voters else SPARE) for place, id in listed]


@pytest.mark.parametrize(
    ("then", "now", "voters", "is_another"),
    [
        ("123", "178", 3, True),
        ("123", "1--", 3, True),
        ("12", "17", 1, True),
        ("1", "7", 1, True),
        ("123", "127", 3, False),
        ("12", "1-", 2, True),
        ("12", "-2", 2, False),
        ("1", "178", 3, False),
        ("12345", "1----", 1, False),
    ],
)
def test_a_cluster_is_another_one_if_too_few_members_remain(then, now, voters, is_another):
    assert bool(signs_of_another_cluster(members(then, voters), members(now, voters))) is is_another
