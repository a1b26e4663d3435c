"""What a change says if the leadership does not go where its plan has announced."""

import pytest

from dqshell.cluster.leadership.old_leader import TransferWithheld
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.planning.plan import Plan, TransferStep
from dqshell.errors.classes import LeaderElsewhere, TimedOut
from tests.cluster.verdicts.voters import Voters, address
from tests.facts import Facts


@pytest.fixture
def voters(sim, monkeypatch):
    return Voters(sim, monkeypatch, 3)


def move_to_2(voters, **options):
    members = voters.view().members()
    admin = ClusterAdmin(voters.target, voters.sim.told, voters.policy)
    admin.perform(Plan(members, [TransferStep(members[1].id, address(2), members[0].id, **options)]))
    return admin


def test_another_leader_than_the_planned_one_is_named(voters):
    voters.instead[2] = [3]
    voters.errors[2] = LeaderElsewhere("it lost the election", address(3), 4000.0)
    admin = move_to_2(voters)
    assert voters.sim.told.notices == [Facts(f"{address(3)} leads", f"not {address(2)}")]
    with pytest.raises(TimedOut) as caught, admin.reporting_changes():
        raise TimedOut("a later wait took too long")
    assert caught.value.partial.done == f"{address(3)} leads"


def test_an_optional_transfer_that_might_harm_the_leader_fails_no_change(voters):
    voters.errors[2] = TransferWithheld("a long write may still be running")
    admin = move_to_2(voters, is_optional=True)
    assert admin.taken == [f"{address(1)} leads"]
    assert voters.sim.told.warnings == [Facts("long write")]
