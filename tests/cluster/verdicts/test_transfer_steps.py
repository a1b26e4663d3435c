"""What a change says if the leadership does not go where its plan has announced."""

import pytest

from dqshell.cluster.leadership import transfer
from dqshell.cluster.leadership.old_leader import TransferWithheld
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.planning.plan import Plan, TransferStep
from dqshell.driver.quirks.restart_marker import RestartMark
from dqshell.errors.classes import LeaderElsewhere, PartlyDone, Refused, TimedOut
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


# The node that got the leadership serves no client, or must be restarted.


@pytest.fixture
def three(voters: Voters, monkeypatch: pytest.MonkeyPatch) -> Voters:
    """Three voters, of which the second serves no client as a leader."""
    monkeypatch.setattr(transfer, "is_stuck", lambda leader, *_: leader == address(2))
    return voters


def move_to_second(voters: Voters, anywhere: bool) -> str:
    plan = transfer.plan(voters.view(), address(2))
    return transfer.move(plan, voters.target, voters.sim.told, anywhere=anywhere)[0]


def test_the_leadership_moves_on_from_a_node_that_serves_nobody(three: Voters) -> None:
    assert (move_to_second(three, anywhere=True), three.leader) == (address(3), 3)
    assert three.sim.told.warnings == [Facts(f"Restart {address(2)}")]


def test_it_is_partly_done_if_another_node_leads_than_the_requested_one(three: Voters) -> None:
    with pytest.raises(PartlyDone) as caught:
        move_to_second(three, anywhere=False)
    assert (str(caught.value), three.leader) == (Facts("served no client", f"leadership to {address(3)}"), 3)


def test_it_is_refused_if_the_leadership_had_to_go_back(three: Voters) -> None:
    three.drained = {3}
    with pytest.raises(Refused, match="served no client"):
        move_to_second(three, anywhere=True)
    assert three.asked == [2, 1]


@pytest.mark.parametrize("requested", [address(2), None])
def test_a_node_that_must_be_restarted_does_not_get_the_leadership(three: Voters, requested: str | None) -> None:
    three.marks = dict.fromkeys([2, 3], RestartMark.LOST_COMMIT)
    with pytest.raises(Refused, match=f"{address(2)} must not lead before it is restarted"):
        transfer.plan(three.view(), requested)
