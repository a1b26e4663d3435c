"""While the cluster tolerates no failure, no running voter is restarted on a guess."""

from dataclasses import replace

import pytest

from dqshell.applications.lxd import INCUS
from dqshell.applications.member_facts import Heartbeat, ListedMember, MemberState
from dqshell.cluster.status.application_health import judge
from dqshell.cluster.status.application_members import Membership
from dqshell.cluster.status.health import Health
from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.cluster.status.restart_advice import advise_restart
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.driver.quirks.restart_marker import RestartMark
from tests.cluster.views import Cluster, voters
from tests.config import machines
from tests.driver.simulated import NEWEST, V1_18_2
from tests.facts import Facts

ADVICE = "Restart it."


def advice(cluster, number, is_fault_seen=False):
    node = cluster.nodes[number - 1] if number else None
    return advise_restart(cluster.view, node, ADVICE, is_fault_seen=is_fault_seen)


@pytest.mark.parametrize("number", [1, 2, None])
def test_a_guess_is_enough_only_while_a_failure_is_tolerated(number):
    cluster = voters(5)
    cluster.kill(5)
    assert advice(cluster, number) == ADVICE
    cluster.kill(4)
    assert advice(cluster, number) == Facts("dqshell health", "other machines", "n4.invalid:1", "n5.invalid:1")
    assert ADVICE not in advice(cluster, number)


def test_a_drained_voter_may_go_down():
    cluster = voters(3)
    cluster.nodes[2].weight = DRAINED_WEIGHT
    assert (ADVICE in advice(cluster, 1), advice(cluster, 3)) == (False, ADVICE)


def test_a_needed_voter_keeps_running_even_if_its_fault_was_seen():
    cluster = Cluster(VOTER, VOTER, VOTER, STANDBY)
    cluster.kill(3)
    said = advice(cluster, 2, is_fault_seen=True)
    assert (said, "estart" in said) == (Facts("keep it running", "n3.invalid:1"), False)
    assert advice(voters(2), 2, is_fault_seen=True) == Facts("down during the restart", ADVICE)
    assert [advice(cluster, 3), advice(cluster, 4)] == [ADVICE, ADVICE]


def test_an_absent_member_that_has_lost_its_vote_comes_back_before_a_restart():
    cluster = Cluster(VOTER, VOTER, SPARE)
    cluster.kill(3)
    for is_fault_seen in False, True:
        said = advice(cluster, 1, is_fault_seen)
        assert (said, ADVICE in said) == (Facts("n3.invalid:1"), False)


def test_one_of_two_voters_is_drained_before_its_restart():
    cluster = voters(2)
    cluster.nodes[1].restart_mark = RestartMark.CUT_RESULT
    before, _, _ = Health(cluster.view, {}, None).problems[-1].rpartition("Restart n2")
    assert before == Facts("dqshell drain n2.invalid:1")


@pytest.mark.parametrize(("release", "is_drained"), [(NEWEST, True), (V1_18_2, False)])
def test_a_leader_of_two_is_drained_unless_the_handover_may_crash_it(release, is_drained):
    cluster = voters(2)
    cluster.nodes[0].restart_mark, cluster.nodes[0].release = RestartMark.CUT_RESULT, release
    said = Health(cluster.view, {}, None).problems[-1]
    assert ("dqshell drain" in said, "transfer" in said) == (is_drained, False)


def test_a_cluster_that_never_tolerates_a_failure_is_left_a_way_out():
    for cluster in voters(2), Cluster(VOTER, STANDBY):
        first, _, rest = advice(cluster, 1).partition(ADVICE)
        assert (first, rest) == (Facts("dqshell health", "only if it finds nothing"), "")
    assert advice(voters(1), 1) == Facts(ADVICE)
    assert "other machines" not in advice(voters(1), 1)


def test_no_finding_about_heartbeats_restarts_a_voter_beside_a_lost_one(tmp_path):
    """A follower's full disk stops all writes. So heartbeats look old, and this machine's list is not updated."""
    cluster = voters(3)
    machines.lxd(tmp_path, "", ["n1.invalid:1", "n3.invalid:1"])
    application = replace(INCUS, home=str(tmp_path))
    state = MemberState(heartbeat=Heartbeat(23.0, 20.0))
    members = [ListedMember(f"n{node.id}", node.address, silence=23.0, state=state) for node in cluster.nodes]

    def problems():
        view = cluster.view
        view.application = application
        view.on_this_machine = lambda: cluster.nodes[:1]
        return list(map(str, judge(view, Membership(application, members=members)).problems))

    assert problems() == [Facts("local.db", "Restart one member"), Facts("offline", "restart Incus on n1")]
    cluster.kill(3)
    stale_list, _, silent_leader = problems()
    for problem in stale_list, silent_leader:
        assert problem == Facts("dqshell health -C incus", "other machines")
        assert ("restart" in problem.lower(), "likely" in problem) == (False, False)
