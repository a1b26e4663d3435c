"""Which roles a drain and an undrain change under an application that chooses them itself."""

from pathlib import Path

import pytest

from dqshell.cluster.maintenance.undrain import Undrain
from dqshell.cluster.planning import plan as plans
from dqshell.cluster.planning.drain_records import DrainRecord
from dqshell.cluster.status.quorum import Member
from tests.cluster.views import up_if

ROLES = "vbs"  # voter, stand-by, spare


def members_of(letters, keeps_role):
    """A capital is a member that is down. The first voter leads."""
    facts = {"is_managed": True, "keeps_role": keeps_role}
    return [
        Member(
            id,
            f"n{id}",
            ROLES.index(one.lower()),
            presence=up_if(one.islower()),
            leads=id == letters.index("v"),
            **facts,
        )
        for id, one in enumerate(letters)
    ]


def roles_after(plan):
    return "".join(ROLES[member.role] for member in plan.after)


@pytest.mark.parametrize(
    ("before", "with_copy", "without_copy"),
    [("vvvb", "vvvb", "vvvb"), ("vvvv", "vvvv", "vvvv"), ("vb", "sv", "sv"), ("vbb", "vbb", "svb")],
)
def test_a_drain_steps_in_only_where_the_cluster_would_stop(before, with_copy, without_copy):
    for keeps_role, expected in (True, with_copy), (False, without_copy):
        members = members_of(before, keeps_role)
        assert roles_after(plans.drain(members, members[0])) == expected


@pytest.mark.parametrize(
    ("before", "drained", "now", "keeps_role", "expected", "unaware"),
    [
        ("vvvb", "vvvb", "bvvv", False, "bvvv", []),
        ("vvvb", "vvvb", "bvvv", True, "bvvv", []),
        ("vvvb", "svvv", "bvvv", False, "vvvb", []),
        ("vvvb", "svvv", "bvvv", True, "bvvb", []),
        ("vvvb", "svvv", "bvVv", True, "bvvv", ["n3"]),
        ("vb", "sv", "sv", True, "vb", []),
    ],
)
def test_an_undrain_reverses_only_what_the_drain_has_changed(before, drained, now, keeps_role, expected, unaware):
    roles = {id: (ROLES.index(before[id]), ROLES.index(drained[id])) for id in range(len(now))}
    members = members_of(now, keeps_role)
    record = DrainRecord(Path(), 0, {}, roles, 0, 0.0)
    back = Undrain(members, members[0], record, {id: pair[0] for id, pair in roles.items()})
    assert (roles_after(back.plan), back.unaware) == (expected, unaware)
