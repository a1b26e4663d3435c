"""A voter that is down is given up unless a check fails. tests/cli/test_membership.py has real nodes."""

from __future__ import annotations

import pytest

from dqshell.cluster.status.node import Node
from dqshell.driver import SPARE, VOTER
from dqshell.errors.classes import NoAnswer
from dqshell.wire.messages import Failure
from tests.cluster.approval import worlds
from tests.cluster.approval.conftest import own_state, simulated
from tests.cluster.approval.person import answer_yes
from tests.cluster.verdicts.test_elections import note_transfers
from tests.driver.simulated import BUSY, STUCK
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
@pytest.mark.parametrize(("refuses_connections", "why"), [(False, "a long write"), (True, "holding the write lock")])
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


@pytest.fixture
def without_spares(simulated):
    """Nobody can take the vote of C, so a drain only marks it."""
    simulated.remove("D")
    simulated.remove("E")


@pytest.mark.usefixtures("without_spares")
@pytest.mark.parametrize("option", ["", "--force"])
def test_a_test_write_proves_the_drain_of_a_voter_that_keeps_its_vote(simulated, stop, option):
    stop()
    transfers, writes = note_transfers(simulated), simulated.sim.count("user_version =")
    planned = answer_yes(simulated, f"drain C --dry-run {option}").said
    assert (planned, "leadership" in planned) == (Facts("test write in 'db'"), False)
    talk = answer_yes(simulated, f"drain C {option}")
    assert (talk.code, talk.summary, talk.said) == (0, Facts("test write"), Facts("can go down"))
    assert (simulated.sim.count("user_version =") - writes, transfers) == (1, [])


@pytest.mark.usefixtures("without_spares")
@pytest.mark.parametrize("obstacle", [{"has_database": False}, {"refuses_connections": False}, {"locked_seconds": 6}])
def test_without_a_test_write_the_drain_shows_and_makes_the_quorum_check(simulated, stop, obstacle):
    stop(**obstacle)
    talk = answer_yes(simulated, "drain C --yes")
    assert (talk.code, talk.said, simulated.leader()) == (
        0,
        Facts("will move the leadership to <B>", "can go down"),
        "B",
    )


@pytest.mark.usefixtures("without_spares")
def test_a_test_write_proves_nothing_if_the_voter_is_back(simulated, stop):
    stop()
    simulated.sim.fail("BEGIN IMMEDIATE", BUSY.but(then=lambda: simulated.start("C")))
    talk = answer_yes(simulated, "drain C --yes")
    assert (talk.code, talk.said, simulated.leader()) == (0, Facts("is running now", "can go down"), "B")


@pytest.mark.usefixtures("without_spares")
@pytest.mark.parametrize(("option", "code"), [("", 7), ("--force", 0)])
def test_a_drain_whose_test_write_fails_moves_nothing(simulated, stop, option, code):
    stop()
    simulated.sim.fail("COMMIT", STUCK)
    talk = answer_yes(simulated, f"drain C {option}")
    assert (talk.code, talk.said, simulated.leader()) == (code, Facts("not proven", "test write has failed"), "A")
    assert "can go down" not in talk.said


@pytest.mark.parametrize("line", ["drain C", "remove C"])
@pytest.mark.parametrize("is_running", [False, True])
def test_another_drained_voter_needs_the_quorum_check_only_while_it_runs(simulated, stop, line, is_running):
    simulated.assign("D", VOTER)
    simulated.assign("E", VOTER)
    stop()
    simulated.kill("E")
    assert answer_yes(simulated, "drain E --no-proof --yes").code == 0
    if is_running:
        simulated.start("E")
    transfers = note_transfers(simulated)
    assert (answer_yes(simulated, line).code, bool(transfers)) == (0, is_running)


def leave_a_write_hanging(simulated, line="remove C"):
    sim = simulated.sim
    sim.fail("COMMIT", STUCK)
    assert answer_yes(simulated, line).code in (6, 7)
    sim.fail("BEGIN IMMEDIATE", *[BUSY.but(then=lambda: sim.clock.sleep(1))] * 100)


@pytest.mark.parametrize("first", ["remove C", "health --write db"])
@pytest.mark.parametrize("line", LINES)
def test_the_lock_of_our_own_hanging_write_is_no_reason_to_go_on(simulated, stop, first, line):
    stop()
    leave_a_write_hanging(simulated, first)
    talk = answer_yes(simulated, line)
    assert (talk.code, talk.said, simulated.state().roles["C"]) == (
        7,
        Facts("test write of an earlier dqshell command"),
        VOTER,
    )
    assert answer_yes(simulated, f"{line} --force").code == 0


@pytest.mark.parametrize("since", ["another leader", "a day", "a damaged note"])
def test_a_later_lock_is_not_taken_for_ours(simulated, stop, monkeypatch, tmp_path, since):
    stop()
    leave_a_write_hanging(simulated)
    [note] = tmp_path.glob("state/dqshell/hanging/*")
    if since == "another leader":
        simulated.lead("B")
    elif since == "a day":
        monkeypatch.setattr("dqshell.cluster.readiness.hanging_write.time", lambda: note.stat().st_mtime + 86401)
    else:
        note.write_text("[]")
    talk = answer_yes(simulated, "remove C")
    assert (talk.code, talk.said) == (0, Facts("holding the write lock"))


def test_a_test_write_that_commits_removes_the_note(simulated, stop, tmp_path):
    stop()
    simulated.sim.fail("COMMIT", STUCK)
    assert [answer_yes(simulated, "remove C").code for _ in range(2)] == [7, 0]
    assert list((tmp_path / "state/dqshell/hanging").iterdir()) == []
