"""A change of the members that has not shown in the list is called undone only if no request can still take effect."""

from unittest.mock import Mock

import pytest

from dqshell.cluster.membership import member_change
from dqshell.cluster.membership.member_change import MemberChange
from dqshell.cluster.planning.plan import AddStep
from dqshell.cluster.status.poller import ClusterPoller
from dqshell.cluster.status.target import Target
from dqshell.driver.routing.countdown import Countdown
from dqshell.errors.classes import (
    Abandoned,
    AdministrationFailed,
    Cancelled,
    ConnectionLost,
    Interrupted,
    NodeUnreachable,
    NoLeader,
    OperationalError,
    OutcomeUnknown,
)
from tests.cluster.views import voters
from tests.driver.simulated import N1, N4, sim
from tests.facts import Facts

__all__ = ["sim"]

VIEW = voters(3).view
LOST = ConnectionLost("the connection was lost")
REJECTED = AdministrationFailed("server ID already in use")


@pytest.mark.parametrize(
    ("answers", "looks", "kind", "fact"),
    [
        ([], [NoLeader("no leader")], NoLeader, "no leader"),
        ([], [Cancelled()], Interrupted, "was not sent"),
        ([NodeUnreachable("refused")], [VIEW, Cancelled()], Interrupted, "was not done"),
        ([REJECTED], [VIEW, VIEW], OperationalError, "did not take effect"),
        ([Cancelled()], [VIEW], Abandoned, "after dqshell had asked"),
        ([None], [VIEW, NoLeader("no leader")], OutcomeUnknown, "had accepted the request"),
        ([LOST], [VIEW, NoLeader("no leader")], ConnectionLost, "may still happen"),
        ([LOST, REJECTED], [VIEW, VIEW, VIEW], ConnectionLost, "may still happen"),
    ],
)
def test_the_error_says_whether_it_may_still_happen(sim, monkeypatch, answers, looks, kind, fact) -> None:
    monkeypatch.setattr(member_change, "_send", Mock(side_effect=answers))
    monkeypatch.setattr(ClusterPoller, "probe_with_leader", Mock(side_effect=looks))
    monkeypatch.setattr(Countdown, "keep_waiting", lambda *_: True)
    with pytest.raises(kind) as caught:
        MemberChange(AddStep(4, N4), Target([N1], sim.network), sim.told, lambda _: None).carry_out()
    assert (type(caught.value), caught.value.message) == (kind, Facts(fact))
