"""A voter that is down is given up. tests/cli/test_membership.py has real nodes."""

from __future__ import annotations

import pytest

from dqshell.driver import SPARE
from dqshell.errors.classes import NoAnswer
from tests.cluster.approval.conftest import own_state, simulated
from tests.cluster.approval.person import answer_yes
from tests.cluster.verdicts.test_elections import note_transfers
from tests.facts import Facts

__all__ = ["own_state", "simulated"]

LINES = ["remove C", "assign C spare", "drain C"]


@pytest.mark.parametrize("line", LINES)
def test_it_loses_its_vote_without_an_election_or_a_database(simulated, line):
    simulated.kill("C")
    transfers = note_transfers(simulated)
    talk = answer_yes(simulated, line)
    assert (talk.code, transfers, simulated.sim.count("BEGIN")) == (0, [], 0), talk
    assert simulated.state().roles.get("C") in (None, SPARE)


@pytest.mark.parametrize("line", LINES)
@pytest.mark.parametrize("loses_leader", [False, True])
def test_a_change_that_hangs_names_the_disks_of_the_others(simulated, monkeypatch, line, loses_leader):
    def hang(*_):
        simulated.sim.clock.sleep(15)
        if loses_leader:
            simulated.sim.depose(1000)
        raise NoAnswer("no answer within 15 s")

    simulated.kill("C")
    monkeypatch.setattr("dqshell.cluster.membership.member_change._send", hang)
    talk = answer_yes(simulated, line)
    assert (talk.code, talk.said) == (5, Facts("disks of <A> and <B>"))
