"""When a round of elections passes, whom it gives the leadership, and where it leaves it."""

from functools import partial
from itertools import permutations

import pytest

from dqshell import errors
from dqshell.cluster.leadership.old_leader import TransferWithheld
from dqshell.cluster.planning.approval import Approval, ApprovalLapsed
from dqshell.cluster.planning.plan import Plan
from dqshell.cluster.status.elections_result import CHECK_THE_NETWORK, likely_causes
from dqshell.driver.quirks.restart_marker import RestartMark
from dqshell.errors.classes import AdministrationFailed, LeaderElsewhere
from tests.cluster.verdicts.voters import Voters, address
from tests.driver.simulated import N1, N2, N3, N4, N5, V1_18_2
from tests.facts import Facts

DOES_NOT_TAKE_OVER = AdministrationFailed("leadership transfer failed")


@pytest.fixture
def cluster_of(sim, monkeypatch):
    return partial(Voters, sim, monkeypatch)


@pytest.mark.parametrize(("count", "asked"), [(3, [2]), (5, [3, 2]), (7, [4, 3, 2])])
def test_a_sound_cluster_passes_with_the_transfers_that_the_plan_announces(sim, cluster_of, count, asked):
    cluster = cluster_of(count)
    step = cluster.step(count)
    assert (cluster.run(step), cluster.asked, step.next_leaders) == (None, asked, list(map(address, asked)))
    assert (sim.clock.pauses, sim.told.notices, sim.told.waits[-1]) == ([0.25] * (len(asked) - 1), [], "")
    assert cluster.said == Facts(*map(address, {*asked, 1}))


@pytest.mark.parametrize("count", [3, 5])
def test_it_passes_only_if_the_voters_that_lead_in_turn_all_reach_each_other(cluster_of, count):
    for link in permutations(range(1, count + 1), 2):
        cluster = cluster_of(count)
        step = cluster.step(count)
        cluster.broken = {link}
        assert (cluster.run(step) is None) == (max(link) > count // 2 + 1), link


def test_a_voter_that_does_not_hear_the_next_leader_fails_the_check(cluster_of):
    cluster = cluster_of(3)
    cluster.broken = {(2, 1)}
    refusal = cluster.check(3)
    assert (refusal.exit_code, refusal.advice) == (7, Facts(CHECK_THE_NETWORK.rstrip(".")))
    assert refusal.reason == Facts(f"{N1} got no messages from the leader {N2}", N3)
    assert (cluster.leader, refusal.details) == (2, (Facts("moved", N2),)), "1 hears no leader, so it is not asked"


def test_a_voter_that_still_names_the_former_leader_has_not_heard_the_next_one(cluster_of, monkeypatch):
    def view_with_stale_name(awaited):
        view = Voters.view(cluster, awaited)
        if cluster.leader == 2:
            view.nodes[0].named_leader = N3
        return view

    cluster = cluster_of(5)
    monkeypatch.setattr(cluster, "view", view_with_stale_name)
    assert cluster.check_all(3, 2).problems == [Facts(N1, N2)]


def test_the_leadership_goes_back_if_more_voters_hear_the_first_leader(cluster_of):
    cluster = cluster_of(5)
    cluster.broken = {(2, 3)}
    assert (cluster.check(5).details, cluster.asked) == ((), [3, 2, 1])


def test_a_voter_that_cannot_take_over_fails_the_check_and_no_other_is_asked_in_its_place(cluster_of):
    cluster = cluster_of(3)
    cluster.errors[2] = DOES_NOT_TAKE_OVER
    refusal = cluster.check(3)
    assert (refusal.reason, refusal.advice) == (Facts(N2), Facts(likely_causes(N2).rstrip(".")))
    assert (cluster.asked, refusal.details, DOES_NOT_TAKE_OVER.reason in refusal.reason) == ([2], (), False)


@pytest.mark.parametrize(
    ("error", "asked"),
    [(errors.TimedOut("no majority"), [3]), (LeaderElsewhere("taken back", N1, 4000), [3, 3])],
)
def test_no_other_voter_is_tried_after_one_has_stopped_the_writes(cluster_of, error, asked):
    cluster = cluster_of(5)
    cluster.errors[3] = error
    assert (cluster.check(5).advice, cluster.asked) == (Facts("check the network"), asked)


@pytest.mark.parametrize("run", [lambda cluster: cluster.check(5), lambda cluster: cluster.check_all(3, 2, 4)])
def test_the_leadership_is_not_even_moved_back_after_that(cluster_of, run):
    cluster = cluster_of(5)
    cluster.prefer(1)
    cluster.errors[2] = errors.TimedOut("no majority")
    run(cluster)
    assert cluster.asked == [3, 2]


@pytest.mark.parametrize("error", [errors.Abandoned("ctrl-c"), errors.Interrupted("ctrl-c"), errors.NoLeader("none")])
def test_an_interrupt_or_a_missing_leader_ends_the_check_without_a_verdict(sim, cluster_of, monkeypatch, error):
    def move(*_arguments, **_options):
        raise error

    cluster = cluster_of(5)
    monkeypatch.setattr("dqshell.cluster.leadership.transfer.move", move)
    with pytest.raises(type(error)):
        cluster.check(5)
    assert sim.told.waits[-1] == ""


@pytest.mark.parametrize("is_the_cause", [False, True])
def test_a_cluster_that_is_left_without_a_leader_names_the_node_that_was_not_elected(cluster_of, is_the_cause):
    cluster = cluster_of(3)
    cluster.instead[2] = [0]
    if is_the_cause:
        cluster.errors[2] = errors.TimedOut("no majority")
    with pytest.raises(errors.NoLeader) as caught:
        cluster.check(3)
    assert (caught.value.details, caught.value.advice) == (
        ((Facts(N2),), Facts("check the network")) if is_the_cause else ((), "")
    )


# Somebody else moves the leadership, too.


def test_a_voter_that_is_never_seen_to_lead_fails_the_check(cluster_of):
    cluster = cluster_of(3)
    cluster.instead[2] = [1] * 99
    assert cluster.check(3).reason == Facts(N2)


def test_the_check_fails_if_the_node_that_is_to_go_leads_in_the_end(cluster_of):
    cluster = cluster_of(3)
    cluster.prefer(1)
    cluster.instead[1] = [3]
    refusal = cluster.check(3)
    assert (refusal is not None, cluster.asked[:2]) == (True, [2, 1])


def test_a_voter_that_failed_counts_if_it_leads_after_all(cluster_of):
    cluster = cluster_of(3)
    cluster.errors[2], cluster.instead[2] = DOES_NOT_TAKE_OVER, [2]
    findings = cluster.check_all(2)
    assert (findings.failed, N2 in findings.heard) == ({}, True)


def test_a_leader_that_serves_nobody_does_not_count(cluster_of, monkeypatch):
    def lead_and_hang(*_arguments, **_options):
        cluster.leader, cluster.marks[2] = 2, RestartMark.CUT_RESULT
        raise errors.Refused("it served no client")

    cluster = cluster_of(3)
    monkeypatch.setattr("dqshell.cluster.leadership.transfer.move", lead_and_hang)
    assert set(cluster.check_all(2).failed) == {N2}


@pytest.mark.parametrize("leads_and_hangs", [False, True])
def test_a_voter_that_has_led_no_longer_counts_if_it_fails_on_its_return(cluster_of, monkeypatch, leads_and_hangs):
    def hand_over(*arguments):
        if cluster.leader == 2 and leads_and_hangs:
            cluster.leader, cluster.marks[1] = 1, RestartMark.CUT_RESULT
        return cluster.hand_over(*arguments)

    cluster = cluster_of(3)
    cluster.prefer(1)
    cluster.errors[1] = DOES_NOT_TAKE_OVER
    monkeypatch.setattr("dqshell.cluster.leadership.transfer.hand_over", hand_over)
    assert cluster.check(3).reason == Facts(N1)


# Where the leadership stays.


def test_the_leadership_returns_to_a_preferred_voter(cluster_of):
    cluster = cluster_of(5)
    cluster.prefer(5, 1, 3)
    step = cluster.step(5)
    assert (cluster.run(step), cluster.asked, step.next_leaders) == (None, [2, 3, 1], [N2, N3, N1])
    assert (step.id, step.source) == (1, 1)


def test_the_leadership_does_not_stay_at_a_distant_site(cluster_of):
    cluster = cluster_of(3)
    cluster.latencies[2] = 50.0
    assert (cluster.check(3), cluster.asked) == (None, [2, 1])


@pytest.mark.parametrize(("preferred", "broken"), [([1], set()), ([], {(2, 3)})])
def test_on_1_18_2_the_leadership_does_not_return(sim, cluster_of, preferred, broken):
    sim.kind = V1_18_2
    cluster = cluster_of(3)
    cluster.prefer(*preferred)
    cluster.broken = broken
    assert (cluster.check(3), cluster.asked) == (None, [2])


def test_a_slow_voter_takes_part_if_the_command_waits_for_it(cluster_of):
    cluster = cluster_of(3)
    cluster.slow, cluster.target.awaited = {2}, {N2}
    assert cluster.check(3) is None


def test_the_leadership_does_not_return_to_a_node_that_should_never_lead_even_if_more_voters_hear_it(cluster_of):
    cluster = cluster_of(3)
    cluster.policy.never, cluster.broken = [N1], {(2, 3)}
    assert (cluster.check(3), cluster.asked) == (None, [2])


def test_the_leadership_does_not_return_to_a_node_that_needs_a_restart(cluster_of):
    cluster = cluster_of(3)
    cluster.prefer(1)
    cluster.marks[1] = RestartMark.LOST_COMMIT
    assert (cluster.check(3), cluster.asked) == (None, [2])


def test_a_check_of_all_voters_reports_each_broken_connection_and_each_failure(cluster_of):
    cluster = cluster_of(5)
    cluster.broken, cluster.errors[5], cluster.slow = {(2, 1)}, DOES_NOT_TAKE_OVER, {3}
    findings = cluster.check_all(5, 2, 4)
    assert findings.problems == [Facts(N5), Facts(N1, N2)]
    assert findings.heard[N2] == {N2, N4, N5}


# A voter dies, the approval lapses, or a transfer is withheld.


def approve(cluster, step):
    cluster.policy.approval = Approval(Plan(cluster.policy.members(cluster.view()), [step]))
    return cluster.policy.approval


def test_a_voter_that_dies_during_the_check_is_named_as_dead(cluster_of):
    cluster = cluster_of(3)
    cluster.dying, cluster.errors = {2}, {2: DOES_NOT_TAKE_OVER}
    assert cluster.check(3).reason == Facts(f"{N2} does not answer any more")


def test_an_approval_does_not_lapse_by_what_the_check_itself_finds(cluster_of):
    cluster = cluster_of(3)
    step = cluster.step(3)
    approval = approve(cluster, step)
    cluster.dying, cluster.errors = {2}, {2: DOES_NOT_TAKE_OVER}
    refusal = cluster.run(step)
    assert (refusal.reason, approval.lapsed_by) == (Facts(N2), [])
    assert approval.explained(refusal, cluster.view()) is refusal


@pytest.mark.parametrize("has_failed", [False, True])
def test_a_withheld_transfer_hides_no_failure(cluster_of, has_failed):
    cluster = cluster_of(5)
    cluster.errors = {
        3: DOES_NOT_TAKE_OVER if has_failed else TransferWithheld("unsafe"),
        2: TransferWithheld("unsafe"),
    }
    cluster.instead = {2: [1]}
    refusal = cluster.check(5)
    assert ("unsafe" in refusal.reason, N3 in refusal.reason) == (not has_failed, has_failed)


def test_a_withheld_check_of_all_voters_keeps_what_it_has_found(cluster_of):
    cluster = cluster_of(3)
    cluster.errors = {2: DOES_NOT_TAKE_OVER, 3: TransferWithheld("unsafe")}
    findings = cluster.check_all(1, 2, 3)
    assert (findings.withheld.reason, findings.leader, list(findings.failed)) == ("unsafe", N1, [N2])


def test_an_approval_that_has_lapsed_before_the_check_moves_nothing(cluster_of):
    cluster = cluster_of(3)
    step = cluster.step(3)
    approve(cluster, step)
    cluster.drained = {2}
    assert (type(cluster.run(step)), cluster.asked) == (ApprovalLapsed, [])
