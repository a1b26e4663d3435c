"""A node that may have stalled is to be restarted, if that cannot cost the quorum. ../test_stall.py has real nodes."""

from dataclasses import replace

import pytest

from dqshell.applications.lxd import INCUS
from dqshell.cluster.maintenance.catch_up_check import check_caught_up
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.membership.member_change import MemberChange
from dqshell.cluster.planning.plan import AssignStep
from dqshell.cluster.planning.policy import Policy
from dqshell.cluster.readiness.roll_call import RollCall
from dqshell.cluster.status.agreement import disagreements
from dqshell.cluster.status.health import Health
from dqshell.cluster.status.health_findings import HealthFindings
from dqshell.cluster.status.poller import ClusterPoller
from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.cluster.status.target import Target
from dqshell.cluster.status.waiting import wait_until_followed
from dqshell.driver import STANDBY, VOTER, Connection
from dqshell.driver.routing.advice.finding import Finding
from dqshell.errors import OutcomeUnknown, TimedOut
from dqshell.errors.classes import NoAnswer
from dqshell.monitoring.caught_up import who_has_caught_up
from tests.cli.conftest import on_sim
from tests.cluster.views import Cluster, leaderless, voters
from tests.driver.simulated import N1, N2, N3, NEWEST, V1_18_2
from tests.facts import Facts

__all__ = ["on_sim"]

N4 = "n4.invalid:1"
STALLED = "may have stalled"


def cure(address):
    return Facts(address, STALLED, "restart it on its machine")


def stalled(cluster, number):
    cluster.nodes[number - 1].named_leader = ""
    return cluster


def said_by_health(view, gathered=None):
    return "\n".join(text for _, text in Health(view, {}, None, gathered=gathered).remarks())


@pytest.fixture
def probes(sim, monkeypatch, tmp_path):
    """Makes each probe find this cluster, in which the node `absent` misses each roll call. Returns the target."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def find(cluster, absent=N2):
        roll = RollCall([], {absent: "has not stored the latest changes"})
        monkeypatch.setattr(ClusterPoller, "probe", lambda _: cluster.view)
        monkeypatch.setattr("dqshell.cluster.readiness.roll_call.call_roll", lambda *_: roll)
        monkeypatch.setattr("dqshell.monitoring.caught_up.call_roll", lambda *_: roll)
        return Target([N1], sim.network)

    return find


@pytest.mark.parametrize(("release", "is_advised"), [(None, True), (NEWEST, True), (V1_18_2, False)])
def test_health_and_nodes_name_the_cure_once_unless_the_release_rules_it_out(release, is_advised):
    cluster = stalled(voters(3), 2)
    cluster.nodes[1].release = release
    said = said_by_health(cluster.view)
    assert (said.count(STALLED), said) == (is_advised, Facts("knows no leader", "network"))
    assert (disagreements(cluster.view) == [cure(N2)]) == is_advised


def test_a_voter_that_names_a_leader_has_not_stalled():
    cluster = voters(3)
    cluster.nodes[1].named_leader = N3
    assert "restart" not in said_by_health(cluster.view)


def test_no_restart_is_advised_unless_the_others_keep_the_quorum():
    one_down, one_drained = stalled(voters(3), 2), stalled(voters(3), 2)
    one_down.kill(3)
    one_drained.nodes[2].weight = DRAINED_WEIGHT
    for cluster in one_down, one_drained, stalled(voters(2), 2), leaderless(3):
        assert STALLED not in said_by_health(cluster.view)
    assert said_by_health(one_drained.view) == Facts("keep it running", f"bring {N3} back")

    five = stalled(voters(5), 2)
    five.kill(3)
    assert said_by_health(five.view) == cure(N2)


def test_a_fault_on_its_machine_comes_before_the_restart():
    gathered = HealthFindings([Finding("the disk is full", "Free some space", N2)])
    assert STALLED not in said_by_health(stalled(voters(3), 2).view, gathered)


def test_the_cure_ends_with_the_command_of_the_application(tmp_path):
    view = stalled(voters(3), 2).view
    view.application = replace(INCUS, home=str(tmp_path))
    [hint] = [text for label, text in Health(view, {}, None).remarks(on_terminal=True) if label == "hint"]
    assert (hint, hint.splitlines()[-1]) == (cure(N2), Facts("systemctl", "incus"))


def test_a_stand_by_with_an_old_list_of_members_may_have_stalled():
    cluster = stalled(Cluster(VOTER, VOTER, VOTER, STANDBY), 4)
    assert STALLED not in said_by_health(cluster.view)  # no stand-by names the leader
    cluster.nodes[3].members = voters(4).members
    assert said_by_health(cluster.view) == cure(N4)


@pytest.mark.parametrize(("number", "address"), [(2, N2), (4, N4)])
@pytest.mark.parametrize("stalls", [True, False])
def test_a_node_that_misses_the_roll_call_is_looked_at_again(sim, probes, number, address, stalls):
    """A node names the leader for a moment before it stalls."""
    before, after = (Cluster(VOTER, VOTER, VOTER, STANDBY) for _ in range(2))
    target = probes(stalled(after, number) if stalls else after, absent=address)
    findings = HealthFindings()
    who_has_caught_up(before.view, target, sim.told, 1.0, findings)
    admin = ClusterAdmin(target, sim.told, Policy())
    admin.view = before.view
    with pytest.raises(TimedOut) as raised:
        check_caught_up(admin, address)
    for advice in said_by_health(before.view, findings), raised.value.advice:
        assert (advice == cure(address)) == stalls


@pytest.mark.parametrize(
    ("words", "code"), [(["undrain", N2], 124), (["rolling-restart", "--yes", "--exec", "true"], 7)]
)
def test_maintenance_names_the_cure(on_sim, probes, words, code):
    probes(stalled(voters(3), 2))
    done = on_sim(*words)
    assert (done.code, done.stderr) == (code, cure(N2)), done


@pytest.mark.parametrize(("wait", "warnings"), [(50, 0), (200, 1)])
def test_a_long_wait_names_the_cure_once_after_a_minute(sim, probes, monkeypatch, wait, warnings):
    target, told = probes(stalled(voters(3), 2)), []
    target.wait = wait
    monkeypatch.setattr(sim.told, "warning", told.append)
    with pytest.raises(TimedOut):
        wait_until_followed(N2, target, sim.told)
    assert told == [cure(N2)] * warnings


@pytest.mark.parametrize("has_data", [True, False])
def test_a_promotion_names_the_cure_before_a_removal(sim, probes, monkeypatch, has_data):
    cluster = stalled(Cluster(VOTER, VOTER, STANDBY), 3)
    if not has_data:  # a new node has nothing to stall on
        cluster.nodes[2].members = []

    def never_confirm(*_):
        raise NoAnswer("no answer")

    monkeypatch.setattr(Connection, "cluster", lambda _: cluster.members)
    monkeypatch.setattr(Connection, "assign", never_confirm)
    with pytest.raises(OutcomeUnknown) as raised:
        MemberChange(AssignStep(3, N3, VOTER), probes(cluster), sim.told, lambda _: None).carry_out()
    before_removal, _, _ = raised.value.advice.partition("remove")
    assert (before_removal == cure(N3)) == has_data
