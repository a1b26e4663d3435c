"""A voter that may be catching up after a restart gets time, and a few tries."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from dqshell import errors
from dqshell.cluster.maintenance.rolling import state
from dqshell.cluster.maintenance.rolling.run import RollingRestart
from dqshell.cluster.membership import change
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.planning.plan import AssignStep, Plan
from dqshell.driver import VOTER
from dqshell.errors.classes import AdministrationFailed
from tests.cli.conftest import on_sim
from tests.cluster.verdicts.voters import Voters, address
from tests.driver.simulated import N1, N2, N3, V1_18_2
from tests.facts import Facts

__all__ = ["on_sim"]


class Lagging(Voters):
    """The voter `late` cannot take over for some `seconds`. From `deaf_after` until then, it names no leader."""

    def __init__(self, sim, monkeypatch, count=3, late=2, seconds=40, deaf_after=9999):
        super().__init__(sim, monkeypatch, count)
        self.late, self.seconds, self.deaf_after = late, seconds, deaf_after

    def view(self, awaited=()):
        now = self.sim.clock.elapsed
        self.errors = {self.late: AdministrationFailed("transfer failed")} if now < self.seconds else {}
        self.broken = {(self.leader, self.late)} if self.deaf_after <= now < self.seconds else set()
        return super().view(awaited)


@pytest.mark.parametrize(
    ("count", "without", "late", "asked"), [(3, 3, 2, [2, 2, 2]), (3, 1, 2, [3, 2, 2, 2]), (5, 5, 3, [3, 3, 3, 2])]
)
def test_the_check_waits_for_a_restarted_voter_without_more_elections(sim, monkeypatch, count, without, late, asked):
    cluster = Lagging(sim, monkeypatch, count, late)
    cluster.policy.restarted = {address(late): 900}
    assert (cluster.check(without), cluster.asked) == (None, asked)
    assert sim.told.notices == [Facts(address(late), "catching up", pause) for pause in ("15 s", "30 s")]


def test_no_try_stops_the_writes_while_the_voter_names_no_leader(sim, monkeypatch):
    cluster = Lagging(sim, monkeypatch, deaf_after=0.005)
    cluster.policy.restarted = {N2: 900}
    assert (cluster.check(1), cluster.asked) == (None, [3, 2])


@pytest.mark.parametrize(("wait", "tries", "seconds"), [(0, 1, 0), (15, 1, 0), (100, 4, 100), (900, 7, 900)])
def test_any_other_voter_gets_as_many_tries_as_the_wait_allows(sim, monkeypatch, wait, tries, seconds):
    cluster = Lagging(sim, monkeypatch, seconds=9999)
    cluster.target.wait, cluster.policy.restarted = wait, {N1: 900}
    assert cluster.check(3).advice == Facts(N2, "restarted", "catching up")
    assert (len(cluster.asked), round(sim.clock.elapsed)) == (tries, seconds)


def test_any_other_voter_is_not_waited_for_if_one_can_stand_in(sim, monkeypatch):
    cluster = Lagging(sim, monkeypatch, count=5, late=3)
    cluster.target.wait = 900
    assert (cluster.check(5), cluster.asked) == (None, [3, 2, 4])


def test_a_restarted_voter_that_dies_is_not_waited_for(sim, monkeypatch):
    cluster = Lagging(sim, monkeypatch)
    cluster.policy.restarted, cluster.dying = {N2: 900}, {2}
    assert (cluster.check(3).reason, cluster.asked, sim.told.notices) == (Facts("does not answer"), [2], [])


def test_a_node_that_has_just_led_gets_no_other_try(sim, monkeypatch):
    sim.kind = V1_18_2
    cluster = Voters(sim, monkeypatch, 3)
    cluster.policy.restarted, cluster.delays, cluster.broken = {N1: 900}, {1: None}, {(2, 1)}
    assert (cluster.check(3).reason, cluster.asked) == (Facts("must not lead again"), [2])


def test_a_restarted_node_has_its_time_to_become_a_voter(sim, monkeypatch):
    cluster, waits = Voters(sim, monkeypatch, 3), []
    cluster.policy.restarted = {N2: 900}
    monkeypatch.setattr(change.MemberChange, "carry_out", lambda one: waits.append(one._target.patience))
    plan = Plan(cluster.view().members(), [AssignStep(2, N2, VOTER), AssignStep(3, N3, VOTER)])
    change.carry_out(plan, cluster.target, sim.told, policy=cluster.policy)
    assert waits == [900, 15]


@pytest.mark.parametrize(("wait", "is_dry_run", "seconds"), [(900, False, 40), (20, False, 20), (900, True, 0)])
def test_a_resumed_run_waits_until_its_restarted_voter_follows(sim, monkeypatch, tmp_path, wait, is_dry_run, seconds):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster = Lagging(sim, monkeypatch, deaf_after=0)
    admin = ClusterAdmin(cluster.target, sim.told, cluster.policy)
    _, members = admin.members()
    earlier = state.new(members, [])
    earlier.restarted = [N2]
    monkeypatch.setattr("dqshell.cluster.maintenance.rolling.run.resume", lambda *_: earlier)
    options = SimpleNamespace(wait=wait, is_dry_run=is_dry_run, checks=True, skips_absent=False)
    if seconds == cluster.seconds:
        assert set(RollingRestart(admin, members, [], options).schedule.drains) == {N1, N3}
    else:
        with pytest.raises(errors.Refused, match="does not follow"):
            RollingRestart(admin, members, [], options)
    assert sim.clock.elapsed == pytest.approx(seconds, abs=3)


@pytest.mark.parametrize(
    ("words", "code", "seconds"),
    [([N3, "--wait", "300"], 0, 40), ([N3], 7, 15), ([N3, "--dry-run"], 7, 0), ([N2], 0, 0)],
)
def test_a_drain_waits_until_a_needed_voter_follows(sim, on_sim, monkeypatch, tmp_path, words, code, seconds):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    Lagging(sim, monkeypatch, deaf_after=0)
    done = on_sim("drain", "--yes", *words)
    assert (done.code, "catching up" in done.stderr) == (code, N3 in words), done
    assert sim.clock.elapsed == pytest.approx(seconds, abs=4)
