"""A voter that is down loses its vote only if the others can commit. tests/cli/test_membership.py has real nodes."""

from __future__ import annotations

import pytest

from dqshell.cluster.status.node import Node
from dqshell.driver import SPARE, VOTER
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
def test_a_test_write_or_else_the_quorum_check_comes_first(simulated, stop, line, has_database):
    stop(has_database=has_database)
    transfers, writes = note_transfers(simulated), simulated.sim.count("user_version =")
    planned = answer_yes(simulated, f"{line} --dry-run").said
    assert ("test write in 'db'" in planned, "1. check that" in planned) == (has_database, not has_database), planned
    assert ("DQSHELL_DATABASE" in planned) != has_database, planned
    assert answer_yes(simulated, line).code == 0
    assert (simulated.sim.count("user_version =") - writes, len(transfers)) == ((1, 0) if has_database else (0, 1))


@pytest.mark.parametrize("line", LINES)
@pytest.mark.parametrize("refuses_connections", [False, True])
def test_it_keeps_its_vote_if_the_database_stays_locked(simulated, stop, line, refuses_connections):
    stop(refuses_connections=refuses_connections, locked_seconds=100)
    talk = answer_yes(simulated, line)
    assert (talk.code, talk.said, simulated.state().roles["C"]) == (7, Facts("stays locked", "--force"), VOTER)
    assert answer_yes(simulated, f"{line} --force").code == 0
    assert simulated.state().roles.get("C") in (None, SPARE)


@pytest.mark.parametrize(("option", "seconds"), [("", 12), ("--wait 60", 50), ("--no-proof", 100)])
def test_a_long_transaction_is_waited_for(simulated, stop, option, seconds):
    stop(locked_seconds=seconds)
    talk = answer_yes(simulated, f"remove C {option}")
    assert talk.code == 0, talk


@pytest.mark.parametrize(("loses_leader", "code"), [(False, 7), (True, 3)])
def test_a_failed_quorum_check_says_to_start_the_voter(simulated, stop, monkeypatch, loses_leader, code):
    def fail(*_):
        if loses_leader:
            simulated.sim.depose(1000)
        return Failure(1, "leadership transfer failed")

    stop(has_database=False)
    monkeypatch.setattr(worlds._Administered, "_administer", fail)
    monkeypatch.setattr("dqshell.cluster.leadership.handover._POLL_SECONDS", 0.5)
    talk = answer_yes(simulated, "remove C")
    assert (talk.code, talk.said) == (code, Facts("quorum check", "Start <C>"))
