"""What a change of a role waits for, and what it advises if it fails. tests/cli/test_membership.py has real nodes."""

import re

import pytest

from dqshell.driver import SPARE, VOTER
from dqshell.errors.classes import NoAnswer
from tests.cluster.approval.conftest import own_state, simulated
from tests.cluster.approval.person import answer_yes
from tests.cluster.verdicts.test_elections import note_transfers
from tests.facts import Facts

__all__ = ["own_state", "simulated"]

ADD = "add F --id ID --role voter"


@pytest.mark.parametrize(("line", "letter"), [(ADD, "F"), ("assign D voter", "D")])
def test_a_timeout_names_the_step_and_the_way_on_once(simulated, monkeypatch, line, letter):
    def hang(*_):
        simulated.sim.clock.sleep(15)
        raise NoAnswer("no answer within 15 s")

    with monkeypatch.context() as patch:
        patch.setattr("dqshell.driver.Connection.assign", hang)
        talk = answer_yes(simulated, line)
    error = talk.said.partition("error: ")[2]
    assert (talk.code, error) == (5, Facts("same command again", "--wait 90", "wrong id", "remove --wait 90"))
    assert (len(re.findall(f"mak(?:e|ing) <{letter}> a voter", error)), error.count("15 s")) == (1, 1)
    assert answer_yes(simulated, f"{line} --wait 90").code == 0
    assert simulated.state().roles[letter] == VOTER


@pytest.mark.parametrize("line", [ADD, "assign D voter", "drain B"])
def test_a_dead_voter_is_removed_first_as_the_hint_says(simulated, line):
    simulated.kill("C")
    talk = answer_yes(simulated, line)
    assert (talk.code, talk.said) == (7, Facts("gone for good", "remove <C>", "--force"))
    assert answer_yes(simulated, "remove C").code == 0
    assert answer_yes(simulated, line).code == 0


def test_no_removal_is_advised_that_would_not_help(simulated):
    simulated.kill("C")
    simulated.kill("D")
    talk = answer_yes(simulated, "assign D voter")
    assert (talk.code, "remove" in talk.said) == (7, False)


# A voter that is down is given up.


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
