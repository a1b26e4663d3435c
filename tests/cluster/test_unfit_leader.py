"""Where the leadership ends if the node that got it serves no client, or must be restarted."""

from __future__ import annotations

import pytest

from dqshell.cluster.leadership import transfer
from dqshell.driver.node.restart_marker import RestartMark
from dqshell.errors.classes import PartlyDone, Refused
from tests.cluster.verdicts.voters import Voters, address
from tests.driver.simulated import sim
from tests.facts import Facts

__all__ = ["sim"]


@pytest.fixture
def three(sim, monkeypatch: pytest.MonkeyPatch) -> Voters:
    """Three voters, of which the second serves no client as a leader."""
    voters = Voters(sim, monkeypatch, 3)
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
