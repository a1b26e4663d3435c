"""What a quorum check says if a voter dies, its approval lapses, or a transfer is withheld."""

from functools import partial

import pytest
from dqshell.cluster.leadership.leadership_round import LeadershipRound

from dqshell.cluster.leadership.old_leader import TransferWithheld
from dqshell.cluster.planning.approval import Approval, ApprovalLapsed
from dqshell.cluster.planning.plan import Plan
from dqshell.cluster.status.elections_result import ElectionsResult, NotAnswering, StoppedAnswering, WithheldCheck
from dqshell.errors.classes import AdministrationFailed
from tests.cluster.verdicts.voters import Voters
from tests.driver.simulated import N1, N2, N3
from tests.facts import Facts

DOES_NOT_TAKE_OVER = AdministrationFailed("leadership transfer failed")


@pytest.fixture
def cluster_of(sim, monkeypatch):
    return partial(Voters, sim, monkeypatch)


def approve(cluster, step):
    cluster.policy.approval = Approval(Plan(cluster.policy.members(cluster.view()), [step]))
    return cluster.policy.approval


def test_a_voter_that_dies_during_the_check_is_named_as_dead(cluster_of):
    cluster = cluster_of(3)
    cluster.dying, cluster.errors = {2}, {2: DOES_NOT_TAKE_OVER}
    assert cluster.check(3).reason == Facts(f"{N2} does not answer any more")


def test_a_leader_that_dies_after_its_turn_is_not_blamed_on_the_network(cluster_of):
    cluster = cluster_of(3)
    cluster.dying, cluster.broken = {1}, {(1, 3)}
    assert cluster.check_all(1, 2, 3).problems == [Facts(f"{N1} does not answer any more")]


@pytest.mark.parametrize(
    ("heard", "failure", "expected"),
    [
        ({N1: {N1, N2, N3}}, None, type(None)),  # it has done all that was asked of it
        ({N1: {N1, N2, N3}}, DOES_NOT_TAKE_OVER, NotAnswering),
        ({N1: {N1, N2, N3}, N2: {N1, N2}}, None, NotAnswering),
        ({N1: {N1, N2}}, StoppedAnswering("silent"), StoppedAnswering),
    ],
)
def test_the_death_of_a_voter_replaces_only_a_vaguer_finding(sim, cluster_of, heard, failure, expected):
    cluster = cluster_of(3)
    cluster.slow = {3}
    findings = ElectionsResult()
    leadership = LeadershipRound(findings, cluster.target, sim.told, cluster.policy)
    leadership.pass_around(list)
    findings.heard, findings.failed = heard, {N3: failure} if failure else {}
    leadership.note_dead_voters([N1, N2, N3])
    assert type(findings.failed.get(N3)) is expected


def test_an_approval_does_not_lapse_by_what_the_check_itself_finds(cluster_of):
    cluster = cluster_of(3)
    step = cluster.step(3)
    approval = approve(cluster, step)
    cluster.dying, cluster.errors = {2}, {2: DOES_NOT_TAKE_OVER}
    refusal = cluster.run(step)
    assert (refusal.reason, approval.lapsed_by) == (Facts("The quorum check failed"), [])
    assert approval.explained(refusal, cluster.view()) is refusal


def test_an_approval_that_has_lapsed_before_the_check_moves_nothing(cluster_of):
    cluster = cluster_of(3)
    step = cluster.step(3)
    approve(cluster, step)
    cluster.drained = {2}
    refusal = cluster.run(step)
    assert (type(refusal), refusal.details, cluster.asked) == (ApprovalLapsed, (), [])


def test_an_approval_that_lapses_during_the_check_says_that_another_node_may_lead(cluster_of):
    cluster = cluster_of(3)
    cluster.errors = {2: ApprovalLapsed("the members have changed")}
    refusal = cluster.check(1)
    assert (type(refusal), refusal.reason) == (ApprovalLapsed, Facts("may have moved the leadership"))


@pytest.mark.parametrize("has_failed", [False, True])
def test_a_withheld_transfer_hides_no_failure(cluster_of, has_failed):
    cluster = cluster_of(5)
    cluster.errors = {
        3: DOES_NOT_TAKE_OVER if has_failed else TransferWithheld("unsafe"),
        2: TransferWithheld("unsafe"),
    }
    cluster.instead = {2: [1]}
    refusal = cluster.check(5)
    assert (isinstance(refusal, TransferWithheld), "check failed" in refusal.reason) == (not has_failed, has_failed)


def test_a_withheld_check_of_all_voters_keeps_what_it_has_found(cluster_of):
    cluster = cluster_of(3)
    cluster.errors = {2: DOES_NOT_TAKE_OVER, 3: TransferWithheld("unsafe")}
    findings = cluster.check_all(1, 2, 3)
    assert (type(findings), findings.leader, list(findings.failed)) == (WithheldCheck, N1, [N2])


def test_a_node_that_fell_silent_by_a_transfer_is_told_from_one_that_died():
    findings = ElectionsResult(failed={N1: StoppedAnswering("silent"), N2: NotAnswering("refused")})
    assert [findings.failure(N1), findings.failure(N2)] == [
        Facts("since the check took the leadership from it"),
        Facts("any more"),
    ]
