"""A voter that is down loses its vote unless a check fails. tests/cli/test_membership.py has real nodes."""

from __future__ import annotations

import pytest

from dqshell.cluster.status.node import Node
from dqshell.driver import SPARE
from dqshell.errors import NoAnswer
from dqshell.wire.messages import Failure
from tests.cluster.approval import worlds
from tests.cluster.approval.conftest import own_state, simulated
from tests.cluster.approval.person import answer_yes
from tests.cluster.verdicts.test_elections import note_transfers
from tests.driver.simulated import BUSY
from tests.facts import Facts

__all__ = ["own_state", "simulated"]

LINES = ["remove C", "assign C spare", "drain C"]


@pytest.fixture
def stop(simulated, monkeypatch):
    def stop(*, has_database=True, refuses_connections=True, locked_seconds=0):
        sim = simulated.sim
        if has_database:
            sim.connect("db").execute("CREATE TABLE IF NOT EXISTS t (a)")
            assert answer_yes(simulated, "health --write db").code == 0
        simulated.kill("C")
        monkeypatch.setattr(
            Node, "refuses_connections", property(lambda node: refuses_connections and bool(node.error))
        )
        sim.fail("BEGIN IMMEDIATE", *[BUSY.but(then=lambda: sim.clock.sleep(1))] * locked_seconds)

    return stop


@pytest.mark.parametrize("line", LINES)
@pytest.mark.parametrize("has_database", [False, True])
def test_the_leader_stays_with_or_without_a_test_write(simulated, stop, line, has_database):
    stop(has_database=has_database)
    transfers, writes = note_transfers(simulated), simulated.sim.count("user_version =")
    expected = Facts("test write in 'db'") if has_database else Facts("not checked", "no database")
    assert answer_yes(simulated, f"{line} --dry-run").said == expected
    talk = answer_yes(simulated, line)
    assert (talk.code, talk.shown) == (0, expected)
    assert (simulated.sim.count("user_version =") - writes, len(transfers)) == (int(has_database), 0)


@pytest.mark.parametrize("line", LINES)
@pytest.mark.parametrize(("refuses_connections", "why"), [(False, "a long write"), (True, "stays locked")])
def test_it_loses_its_vote_although_the_database_stays_locked(simulated, stop, line, refuses_connections, why):
    stop(refuses_connections=refuses_connections, locked_seconds=100)
    talk = answer_yes(simulated, line)
    assert (talk.code, talk.said, simulated.leader()) == (0, Facts(why), "A")
    assert simulated.state().roles.get("C") in (None, SPARE)


def test_a_short_transaction_is_waited_for(simulated, stop):
    stop(locked_seconds=2)
    writes = simulated.sim.count("user_version =")
    assert answer_yes(simulated, "remove C").code == 0
    assert simulated.sim.count("user_version =") == writes + 1


@pytest.mark.parametrize(("option", "leader"), [("", "B"), ("--no-proof", "A")])
def test_a_silent_voter_gets_the_quorum_check(simulated, stop, option, leader):
    stop(refuses_connections=False)
    assert (answer_yes(simulated, f"remove C {option}").code, simulated.leader()) == (0, leader)


@pytest.mark.parametrize("line", LINES)
@pytest.mark.parametrize("loses_leader", [False, True])
def test_a_change_that_hangs_names_the_disks_of_the_others(simulated, stop, monkeypatch, line, loses_leader):
    def hang(*_):
        simulated.sim.clock.sleep(15)
        if loses_leader:
            simulated.sim.depose(1000)
        raise NoAnswer("no answer within 15 s")

    stop(has_database=False)
    monkeypatch.setattr("dqshell.cluster.membership.member_change._send", hang)
    talk = answer_yes(simulated, line)
    assert (talk.code, talk.said) == (5, Facts("disks of <A> and <B>"))


@pytest.mark.parametrize(("loses_leader", "code"), [(False, 7), (True, 3)])
def test_a_failed_quorum_check_says_to_start_the_voter(simulated, stop, monkeypatch, loses_leader, code):
    def fail(*_):
        if loses_leader:
            simulated.sim.depose(1000)
        return Failure(1, "leadership transfer failed")

    stop(has_database=False, refuses_connections=False)
    monkeypatch.setattr(worlds._Administered, "_administer", fail)
    monkeypatch.setattr("dqshell.cluster.leadership.handover._POLL_SECONDS", 0.5)
    talk = answer_yes(simulated, "remove C")
    assert (talk.code, talk.said) == (code, Facts("quorum check", "Start <C>"))
