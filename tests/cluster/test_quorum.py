"""The arithmetic of majorities, for every cluster there is."""

from itertools import combinations

import pytest

from dqshell.cluster.status.quorum import Member, QuorumState, majority
from dqshell.wire.messages import SPARE, VOTER
from tests.cluster.views import up_if

from .every import MOST, clusters


def works(members: list[Member]) -> bool:
    """Whether more than half of the voters are online, counted one by one."""
    balance = 0
    for member in members:
        if member.role == VOTER:
            balance += 1 if member.online else -1
    return balance > 0


@pytest.mark.slow
def test_what_is_tolerated_is_what_may_still_fail_whichever_nodes_it_hits() -> None:
    count = 0
    for members in clusters():
        quorum_state = QuorumState(members)
        assert quorum_state.works == works(members)
        alive = [member for member in members if member.role == VOTER and member.online]
        for failures in range(len(alive) + 1):
            for victims in combinations(alive, failures):
                left = [member.changed(presence=up_if(member.online and member not in victims)) for member in members]
                assert works(left) == (failures <= quorum_state.tolerates), (members, victims)
        count += 1
    assert count == 1715, "clusters of 1 to 7 nodes of six kinds: (7 + 6 over 6) - 1"


def test_two_majorities_always_share_a_node_and_a_smaller_one_would_not() -> None:
    for voters in range(1, MOST + 1):
        assert 2 * majority(voters) > voters
        assert 2 * (majority(voters) - 1) <= voters


@pytest.mark.parametrize(
    ("voters", "online", "text"),
    [
        (3, 3, "3 voters, 3 online, quorum 2: works, tolerates 1 more failure"),
        (3, 2, "3 voters, 2 online, quorum 2: works, tolerates 0 more failures"),
        (3, 1, "3 voters, 1 online, quorum 2: NO QUORUM, 1 more must come back"),
        (5, 5, "5 voters, 5 online, quorum 3: works, tolerates 2 more failures"),
        (5, 1, "5 voters, 1 online, quorum 3: NO QUORUM, 2 more must come back"),
        (0, 0, "0 voters, 0 online, quorum 1: NO QUORUM, no member is a voter"),
        (1, 1, "1 voter, 1 online, quorum 1: works, tolerates 0 more failures"),
    ],
)
def test_it_is_said_in_one_line(voters: int, online: int, text: str) -> None:
    members = [
        Member(number, f"n{number}.invalid:1", VOTER, presence=up_if(number < online)) for number in range(voters)
    ]
    assert str(QuorumState([*members, Member(99, "spare.invalid:1", SPARE)])) == text
