"""Every cluster there is: of up to seven nodes, in every role, with every combination of dead nodes, whoever leads.

Nodes that are alike are interchangeable, so clusters are counted by how many of each kind they have.
"""

from collections.abc import Iterator
from itertools import combinations_with_replacement

from dqshell.cluster.status.quorum import Member
from dqshell.wire.messages import SPARE, STANDBY, VOTER
from tests.cluster.views import up_if

MOST = 7
ROLES = (VOTER, STANDBY, SPARE)
KINDS = [(role, online) for role in ROLES for online in (True, False)]


def clusters(most: int = MOST) -> Iterator[list[Member]]:
    """All of them, without a leader."""
    for size in range(1, most + 1):
        for kinds in combinations_with_replacement(KINDS, size):
            yield [
                Member(
                    number,
                    f"n{number}.invalid:9001",
                    role,
                    presence=up_if(online),
                    domain=number,
                    latency=float(number),
                )
                for number, (role, online) in enumerate(kinds, 1)
            ]


def led_clusters(most: int = MOST) -> Iterator[list[Member]]:
    """Those that can be changed: a majority of the voters is there, and the first of them leads."""
    for members in clusters(most):
        voters = [member for member in members if member.role == VOTER]
        leader = next((member for member in voters if member.online), None)
        if leader is not None and 2 * sum(member.online for member in voters) > len(voters):
            yield [member.changed(leads=member is leader) for member in members]


def alike(member: Member) -> tuple[int, bool, bool]:
    """What tells a member from those that are interchangeable with it."""
    return member.role, member.online, member.leads


def different(members: list[Member]) -> list[Member]:
    """One member of each kind that there is in a cluster."""
    return list({alike(member): member for member in members}.values())
