"""A voter that may be catching up after a restart gets time."""

from types import SimpleNamespace

import pytest

from dqshell import errors
from dqshell.cluster.maintenance.rolling import restart_record
from dqshell.cluster.maintenance.rolling.rolling_restart import RollingRestart
from dqshell.cluster.membership import change
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.planning.plan import AssignStep, Plan
from dqshell.driver import VOTER
from tests.cli.conftest import on_sim
from tests.cluster.verdicts.voters import Voters
from tests.driver.simulated import N1, N2, N3

__all__ = ["on_sim"]


class Lagging(Voters):
    """The second of three voters names no leader for some seconds."""

    seconds = 40

    def __init__(self, sim, monkeypatch):
        super().__init__(sim, monkeypatch, 3)

    def view(self, awaited=()):
        self.broken = {(self.leader, 2)} if self.sim.clock.elapsed < self.seconds else set()
        return super().view(awaited)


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
    cluster = Lagging(sim, monkeypatch)
    admin = ClusterAdmin(cluster.target, sim.told, cluster.policy)
    _, members = admin.members()
    earlier = restart_record.new(members, [])
    earlier.restarted = [N2]
    monkeypatch.setattr("dqshell.cluster.maintenance.rolling.rolling_restart.resume", lambda *_: earlier)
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
    Lagging(sim, monkeypatch)
    done = on_sim("drain", "--yes", "--no-proof", *words)
    assert (done.code, "catching up" in done.stderr) == (code, N3 in words), done
    assert sim.clock.elapsed == pytest.approx(seconds, abs=4)
