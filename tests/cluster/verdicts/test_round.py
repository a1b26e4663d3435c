"""When the quorum check passes, whom it gives the leadership, and where it leaves it."""

from __future__ import annotations

from functools import partial
from itertools import combinations, permutations

import pytest
from dqshell.cluster.leadership.leadership_round import LONG_REST_SECONDS, SHORT_REST_SECONDS
from dqshell.cluster.leadership.quorum_check import check_all

from dqshell import errors
from dqshell.cluster.status.elections_result import CHECK_THE_NETWORK, likely_causes
from dqshell.driver.node.restart_marker import RestartMark
from dqshell.errors.classes import AdministrationFailed, LeaderElsewhere
from tests.cluster.verdicts.voters import Voters, address, number_of
from tests.driver.simulated import N1, N2, N3, N4, N5, NEWEST, V1_18_2
from tests.facts import Facts

DOES_NOT_TAKE_OVER = AdministrationFailed("leadership transfer failed")


@pytest.fixture
def cluster_of(sim, monkeypatch):
    return partial(Voters, sim, monkeypatch)


@pytest.mark.parametrize(
    ("count", "without", "asked"),
    [(3, 3, [2]), (3, 1, [3, 2]), (5, 5, [3, 2]), (5, 1, [4, 3, 2]), (7, 7, [4, 3, 2])],
)
def test_a_sound_cluster_passes_with_the_transfers_that_the_plan_announces(sim, cluster_of, count, without, asked):
    cluster = cluster_of(count)
    step = cluster.step(without)
    assert cluster.run(step) is None
    assert (cluster.asked, step.next_leaders, step.failure) == (asked, list(map(address, asked)), "")
    assert (sim.clock.pauses, sim.told.notices, sim.told.waits[-1]) == ([SHORT_REST_SECONDS] * (len(asked) - 1), [], "")
    assert cluster.said == Facts(*map(address, {*asked, 1, without}))


@pytest.mark.parametrize(("count", "without"), [(3, 1), (3, 3), (5, 1), (5, 5)])
def test_whichever_connections_are_broken_it_passes_only_if_a_majority_can_commit_alone(cluster_of, count, without):
    stay = [number for number in range(1, count + 1) if number != without]
    pairs = list(permutations(stay, 2))
    passed = 0
    for broken in [*combinations(pairs, 1), *combinations(pairs, 2)]:
        cluster = cluster_of(count)
        step = cluster.step(without)
        cluster.broken = set(broken)
        refusal = cluster.run(step)
        groups = [set(one) for one in combinations(stay, count // 2 + 1) if not set(permutations(one, 2)) & set(broken)]
        if refusal is None:
            assert any(cluster.leader in group for group in groups), broken
            passed += 1
        else:
            assert len(broken) > 1 or count == 3, "another voter can stand in"
            assert step.failure == Facts(address(without))
    assert (passed > 40) == (count == 5)


def test_a_voter_that_does_not_hear_the_next_leader_fails_the_check_and_the_leadership_returns(cluster_of):
    cluster = cluster_of(3)
    cluster.broken = {(2, 1)}
    step = cluster.step(3)
    refusal = cluster.run(step)
    assert (refusal.exit_code, refusal.advice) == (7, Facts(CHECK_THE_NETWORK.rstrip("."), N3, "--force"))
    assert (step.failure, refusal.reason) == (Facts(N1, N2), Facts(step.failure))
    assert step.failure.count(N1) == step.failure.count(N2) == 1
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


def test_after_a_failed_check_the_leadership_goes_back_to_the_node_that_most_voters_hear(cluster_of):
    cluster = cluster_of(3)
    cluster.broken = {(3, 2)}
    refusal = cluster.check(1)
    assert (cluster.asked, refusal.details) == ([3, 1], (Facts(N1, "again"),))


def test_a_voter_that_cannot_take_over_fails_the_check_and_no_other_is_asked_in_its_place(cluster_of):
    cluster = cluster_of(3)
    cluster.errors[2] = DOES_NOT_TAKE_OVER
    refusal = cluster.check(3)
    assert (refusal.reason, refusal.advice) == (Facts(N2), Facts(likely_causes(N2).rstrip(".")))
    assert (cluster.asked, refusal.details, DOES_NOT_TAKE_OVER.reason in refusal.reason) == ([2], (), False)


def test_a_voter_that_cannot_take_over_is_not_also_listed_as_deaf(cluster_of):
    cluster = cluster_of(5)
    cluster.errors[3], cluster.broken = DOES_NOT_TAKE_OVER, {(2, 3), (2, 4)}
    reason = cluster.check(5).reason
    assert (reason, reason.count(N3)) == (Facts(f"{N4} gets no messages from {N2}"), 1)


def test_another_voter_stands_in_for_one_that_cannot_take_over_and_the_user_is_told(sim, cluster_of):
    cluster = cluster_of(5)
    cluster.errors[3] = DOES_NOT_TAKE_OVER
    assert (cluster.check(5), cluster.asked) == (None, [3, 2, 4])
    assert (sim.told.notices, cluster.said == Facts(N3)) == ([Facts(N3)], False)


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


def test_a_voter_is_asked_again_if_it_was_not_seen_to_lead(cluster_of):
    cluster = cluster_of(3)
    cluster.instead[2] = [1, 1]
    assert (cluster.check(3), cluster.asked) == (None, [2, 2, 2])


def test_a_voter_that_is_never_seen_to_lead_fails_after_the_wait(sim, cluster_of):
    cluster = cluster_of(3)
    cluster.target.wait = 1
    cluster.instead[2] = [3] * 99
    assert cluster.check(3).reason == Facts(N2)
    assert 1 < sim.clock.elapsed < 1.6


def test_a_voter_gets_no_second_try_after_the_wait(cluster_of):
    cluster = cluster_of(3)
    cluster.target.wait = 0.001
    cluster.instead[2] = [1]
    assert (cluster.check(3).reason, cluster.asked) == (Facts(N2, "somebody else"), [2])


def test_each_voter_gets_one_try_even_after_the_wait(cluster_of):
    cluster = cluster_of(5)
    cluster.target.wait = 0.001
    assert (cluster.check(1), cluster.asked) == (None, [4, 3, 2])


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


def test_the_check_fails_if_a_drained_voter_leads_in_the_end(cluster_of):
    cluster = cluster_of(5)
    cluster.drained = {4}
    step = cluster.step(5, earlier={one: {N1, N2, N3, N4, N5} for one in (N1, N2, N3)})
    cluster.leader = 4
    assert cluster.run(step) is not None


def test_a_voter_that_has_taken_the_leadership_since_the_plan_is_part_of_the_proven_group(cluster_of):
    cluster = cluster_of(5)
    step = cluster.step(5, earlier={one: {N1, N2, N3, N4, N5} for one in (N1, N2, N3)})
    cluster.leader = 4
    assert (cluster.run(step), cluster.asked) == (None, [])


def test_no_transfer_is_added_if_somebody_has_given_the_leadership_to_the_node_that_is_to_go(cluster_of):
    cluster = cluster_of(5)
    step = cluster.step(5, earlier={one: {N1, N2, N3, N4, N5} for one in (N1, N2, N3)})
    cluster.leader = 5
    assert (cluster.run(step).reason, cluster.asked) == (Facts("somebody else"), [])


def test_a_group_without_the_present_leader_passes_if_one_of_it_has_yet_to_lead(cluster_of):
    cluster = cluster_of(5)
    assert cluster.check(5, earlier={one: {N2, N3, N4, N5} for one in (N2, N3)}) is None
    assert (cluster.asked, cluster.said, N1 in cluster.said) == ([4], Facts(N2, N3, N4), False)


def test_a_leader_that_does_not_fit_hands_over_to_a_group_that_does(cluster_of):
    cluster = cluster_of(5)
    step = cluster.step(5)
    cluster.broken = {(3, 1), (2, 1)}
    assert (cluster.run(step), cluster.asked) == (None, [3, 2, 4])


# The first leader.


@pytest.mark.parametrize(
    ("delay", "latency", "counts"),
    [
        (49, 0.0, True),
        (50, 0.0, False),
        (None, 0.0, False),
        (4000, 1.0, False),
        (349, 100.0, True),
        (350, 100.0, False),
    ],
)
def test_the_first_leader_must_lead_again_unless_it_hands_over_promptly(sim, cluster_of, delay, latency, counts):
    cluster = cluster_of(3)
    cluster.delays[1] = delay
    cluster.latencies = dict.fromkeys([1, 2, 3], latency)
    assert (cluster.check(3), cluster.asked) == (None, [2] if counts else [2, 1])
    assert sim.told.notices == ([] if counts else [Facts(N1)])


def test_only_the_first_leader_must_hand_over_promptly(cluster_of):
    cluster = cluster_of(5)
    cluster.delays[3] = 4000
    assert (cluster.check(5), cluster.asked) == (None, [3, 2])


def test_a_first_leader_that_has_fallen_mute_fails_the_check(cluster_of):
    cluster = cluster_of(3)
    cluster.delays[1], cluster.errors[1] = 4000, DOES_NOT_TAKE_OVER
    assert cluster.check(3).reason == Facts(N1)


def test_a_first_leader_that_never_handed_over_fails_the_check_if_it_cannot_be_asked_again(cluster_of):
    cluster = cluster_of(3)
    cluster.errors[2], cluster.instead[2] = errors.TimedOut("no majority"), [2]
    assert (cluster.check(3) is not None, cluster.asked) == (True, [2])


def test_a_first_leader_that_is_gone_fails_the_check_and_is_not_asked(sim, cluster_of):
    cluster = cluster_of(3)
    cluster.delays[1], sim.down = 4000, {N1}
    assert (cluster.check(3).reason, cluster.asked) == (Facts(N1), [2])


def test_a_failed_transfer_is_no_reason_to_doubt_the_first_leader(sim, cluster_of):
    cluster = cluster_of(3)
    cluster.errors[2] = DOES_NOT_TAKE_OVER
    assert set(cluster.check_all(2, 3).heard) == {N1, N3}


def test_a_first_leader_that_an_election_has_deposed_gets_no_credit_for_an_earlier_transfer(cluster_of, monkeypatch):
    cluster = cluster_of(3)
    cluster.instead[2] = [1]  # promptly, but 1 is elected again

    def refuse_the_next(*arguments):
        monkeypatch.setattr("dqshell.cluster.leadership.transfer.plan", depose)
        return cluster.hand_over(*arguments)

    def depose(*_arguments):
        cluster.leader = 3
        raise errors.Refused("cannot lead")

    monkeypatch.setattr("dqshell.cluster.leadership.transfer.hand_over", refuse_the_next)
    assert set(cluster.check_all(2).heard) == {N3}


@pytest.mark.parametrize(("delay", "passes"), [(499, True), (500, False)])
def test_on_1_18_2_a_slow_first_leader_gets_more_time_but_never_leads_again(sim, cluster_of, delay, passes):
    sim.kind = V1_18_2
    cluster = cluster_of(3)
    cluster.delays[1], cluster.latencies[1] = delay, 0.0
    assert (cluster.check(3) is None, cluster.asked) == (passes, [2])


@pytest.mark.parametrize(
    ("delay", "have_passed", "counts"), [(499, [N1], True), (500, [N1], False), (499, [], False), (499, [N3], False)]
)
def test_a_first_leader_that_has_just_passed_a_check_gets_more_time(sim, cluster_of, delay, have_passed, counts):
    sim.kind = NEWEST
    cluster = cluster_of(3)
    cluster.delays[1], cluster.latencies[1] = delay, 0.0
    earlier = {one: {N1, N2, N3} for one in have_passed}
    assert (cluster.check(3, earlier=earlier), cluster.asked) == (None, [2] if counts else [2, 1])


# A series of checks, as in a rolling restart.


def test_in_a_series_nobody_leads_twice_and_transfers_are_further_apart(sim, cluster_of):
    cluster = cluster_of(5)
    cluster.prefer(1)
    first = cluster.step(5, earlier={})
    assert (cluster.run(first), cluster.asked, sim.clock.pauses) == (None, [3, 2], [LONG_REST_SECONDS])
    second = cluster.step(4, earlier=first.findings.heard)
    assert (second.next_leaders, cluster.run(second), cluster.asked) == ([], None, [3, 2])


def test_what_an_earlier_check_has_found_broken_stays_broken(cluster_of):
    cluster = cluster_of(3)
    assert cluster.check(3, earlier={N2: {N2, N3}}) is not None


def test_the_present_leader_is_judged_by_who_hears_it_now(cluster_of):
    cluster = cluster_of(3)
    step = cluster.step(3, earlier={N1: {N1, N2, N3}, N2: {N1, N2, N3}})
    cluster.broken = {(1, 2)}
    assert cluster.run(step) is not None


# Where the leadership stays.


def test_the_leadership_returns_to_a_preferred_voter(cluster_of):
    cluster = cluster_of(5)
    cluster.prefer(5, 1, 3)
    step = cluster.step(5)
    assert (cluster.run(step), cluster.asked, step.next_leaders) == (None, [2, 3, 1], [N2, N3, N1])
    assert (step.id, step.source, cluster.step(5, may_return=False).next_leaders) == (1, 5, [N2, N3])


def test_the_leadership_does_not_stay_at_a_distant_site(cluster_of):
    cluster = cluster_of(3)
    cluster.latencies[2] = 50.0
    assert (cluster.check(3), cluster.asked) == (None, [2, 1])


def test_one_late_answer_does_not_make_a_node_distant(cluster_of, monkeypatch):
    cluster = cluster_of(3)

    def then_late(*arguments):
        cluster.latencies[2] = 50.0
        return cluster.hand_over(*arguments)

    monkeypatch.setattr("dqshell.cluster.leadership.transfer.hand_over", then_late)
    assert (cluster.check(3), cluster.asked) == (None, [2])


def test_on_1_18_2_the_leadership_does_not_return_and_the_user_is_told(sim, cluster_of):
    sim.kind = V1_18_2
    cluster = cluster_of(3)
    cluster.prefer(1)
    assert (cluster.check(3), cluster.asked, sim.told.notices) == (None, [2], [Facts(N1, N2)])


def test_a_slow_voter_takes_part_if_the_command_waits_for_it(cluster_of):
    cluster = cluster_of(3)
    cluster.slow, cluster.policy.awaited = {2}, {N2}
    assert cluster.check(3) is None


@pytest.mark.parametrize(
    ("preferred", "facts", "leader"),
    [
        ([], {}, 4),
        ([3, 2], {}, 3),
        ([1], {}, 4),
        ([5], {"errors": {5: DOES_NOT_TAKE_OVER}}, 4),
        ([3], {"broken": {(3, 1)}}, 4),
        ([4, 3], {"broken": {(4, 1)}}, 3),
        ([4, 3], {"drained": {4}}, 3),
        ([3], {"drained": {3}}, 4),
    ],
)
def test_a_check_of_all_voters_ends_on_the_best_of_them_that_has_led(cluster_of, preferred, facts, leader):
    cluster = cluster_of(5)
    cluster.prefer(*preferred)
    vars(cluster).update(facts)
    findings = cluster.check_all(5, 2, 3, 4)
    assert (cluster.asked, number_of(findings.leader)) == ([5, 2, 3, 4, *{leader} - {4}], leader)


def test_the_leadership_leaves_a_node_that_should_never_lead(cluster_of):
    cluster = cluster_of(3)
    cluster.policy.never = [N2]
    assert cluster.check_all(3, 2).leader == N3


def test_the_leadership_does_not_return_to_a_node_that_should_never_lead_even_if_more_voters_hear_it(cluster_of):
    cluster = cluster_of(3)
    cluster.policy.never, cluster.broken = [N1], {(2, 3)}
    assert (cluster.check(3), cluster.asked) == (None, [2])


def test_the_leadership_does_not_return_to_a_node_that_needs_a_restart(sim, cluster_of, monkeypatch):
    cluster = cluster_of(3)
    cluster.prefer(1)

    def then_marked(*arguments):
        cluster.marks[1] = RestartMark.LOST_COMMIT
        return cluster.hand_over(*arguments)

    monkeypatch.setattr("dqshell.cluster.leadership.transfer.hand_over", then_marked)
    assert (cluster.check(3), cluster.asked, sim.told.notices) == (None, [2], [])


def test_a_check_of_all_voters_reports_each_broken_connection_and_each_failure(sim, cluster_of):
    cluster = cluster_of(5)
    cluster.broken, cluster.errors[5], cluster.slow = {(2, 1)}, DOES_NOT_TAKE_OVER, {3}
    findings = check_all([N5, N2, N4], cluster.target, sim.told)
    assert findings.problems == [Facts(N5), Facts(N1, N2)]
    assert findings.heard[N2] == {N2, N4, N5}


def test_a_check_of_all_voters_does_not_move_back_after_a_transfer_has_stopped_the_writes(cluster_of):
    cluster = cluster_of(5)
    cluster.prefer(3)
    cluster.errors[4] = errors.TimedOut("no majority")
    cluster.check_all(3, 2, 4, 5)
    assert cluster.asked == [3, 2, 4]


def test_in_a_series_the_leadership_goes_to_the_voter_that_most_others_hear(cluster_of):
    cluster = cluster_of(5)
    cluster.broken = {(2, 4)}
    assert (cluster.check(5, earlier={}), cluster.leader != 2) == (None, True)


def test_the_plan_announces_no_return_if_the_best_voter_leads_last(cluster_of):
    cluster = cluster_of(5)
    cluster.prefer(3, 1)
    assert cluster.step(5).next_leaders == [N2, N3]


def test_a_failure_keeps_its_reason_and_gets_advice_if_it_has_none(cluster_of):
    cluster = cluster_of(3)
    cluster.errors[2] = errors.Refused("of its own")
    refusal = cluster.check(3)
    assert (refusal.reason, refusal.advice) == (Facts("of its own"), Facts(likely_causes(N2).rstrip(".")))
