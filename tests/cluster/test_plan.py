"""No plan ever loses a quorum without saying so: tried on every cluster there is."""

from collections.abc import Iterator

import pytest

from dqshell.cluster.planning.choice import best_leader, substitute
from dqshell.cluster.planning.plan import AddStep, AssignStep, Plan, TransferStep, add, assign, drain, remove, undrain
from dqshell.cluster.planning.remedy import remedy
from dqshell.cluster.status.quorum import Member, QuorumState
from dqshell.driver.routing.advice.absent import Presence
from dqshell.wire.messages import SPARE, STANDBY, VOTER
from tests.cluster.views import up_if
from tests.facts import Facts

from .every import ROLES, alike, clusters, different, led_clusters


def plans(members: list[Member]) -> Iterator[tuple[str, Member, Plan]]:
    """Every plan that can be made for a cluster, and the member that it is about."""
    for node in different(members):
        yield "remove", node, remove(members, node)
        yield "drain", node, drain(members, node)
        for role in ROLES:
            yield "assign", node, assign(members, node, role)
    newcomer = Member(99, "n99.invalid:9001", SPARE)
    for role in ROLES:
        for online in (True, False):
            yield "add", newcomer, add(members, newcomer.id, newcomer.address, role, up_if(online))


def works(members: list[Member]) -> bool:
    voters = [member for member in members if member.role == VOTER]
    return 2 * sum(member.online for member in voters) > len(voters)


@pytest.mark.slow
def test_a_plan_that_nothing_is_said_against_keeps_the_quorum_and_a_leader_at_every_step() -> None:
    count = 0
    for members in led_clusters():
        for what, node, plan in plans(members):
            if plan.dangers:
                continue
            count += 1
            for state in plan.states:
                assert works(state), (what, node, members)
                leaders = [member for member in state if member.leads]
                assert [(leader.role, leader.online) for leader in leaders] == [(VOTER, True)], (what, node, members)
            if what == "drain":
                assert works(plan.meanwhile), (node, members)
                assert not any(member.leads for member in plan.meanwhile if member.id == node.id)
    assert count > 5000


@pytest.mark.slow
def test_what_loses_the_quorum_is_refused_and_so_is_what_the_rules_forbid() -> None:
    refused = 0
    for members in led_clusters():
        for what, node, plan in plans(members):
            lost = any(not works(state) for state in plan.states) or (what == "drain" and not works(plan.meanwhile))
            voters_down = [member for member in members if member.role == VOTER and not member.online]
            grows = what in ("assign", "add") and any(
                isinstance(step, AssignStep) and step.role == VOTER for step in plan.steps
            )
            last = what in ("remove", "assign") and not any(member.role == VOTER for member in plan.after)
            if lost or last or (grows and voters_down):
                assert plan.dangers, (what, node, members)
                refused += 1
    assert refused > 1000


@pytest.mark.slow
def test_a_plan_ends_where_it_was_meant_to() -> None:
    for members in led_clusters():
        for node in different(members):
            for role in ROLES:
                plan = assign(members, node, role)
                assert next(member.role for member in plan.after if member.id == node.id) == role
                assert len(plan.after) == len(members)
                assert (plan.steps == []) == (node.role == role), "nothing is done where nothing is to be done"
            left = remove(members, node).after
            assert [member.id for member in left] == [member.id for member in members if member.id != node.id]
            assert all(member.role == other.role for member, other in zip(left, _without(members, node), strict=True))


def _without(members: list[Member], node: Member) -> list[Member]:
    return [member for member in members if member.id != node.id]


@pytest.mark.slow
def test_who_leads_hands_over_before_it_goes_if_anybody_can_take_over() -> None:
    for members in led_clusters():
        leader = next(member for member in members if member.leads)
        others = [member for member in members if member.role == VOTER and member.online and member is not leader]
        for plan in (remove(members, leader), assign(members, leader, SPARE)):
            assert isinstance(plan.steps[0], TransferStep) == bool(others)
            assert bool(others) or plan.dangers, "a leader that nobody replaces does not go without --force"


@pytest.mark.slow
def test_a_drain_costs_no_tolerance_where_somebody_can_take_the_vote() -> None:
    """While the node is still up, and while it is down."""
    for members in led_clusters():
        before = QuorumState(members).tolerates
        for node in different(members):
            plan = drain(members, node)
            if node.role != VOTER:
                assert all(isinstance(step, TransferStep) for step in plan.steps)
                assert QuorumState(plan.meanwhile).tolerates == before
            elif substitute(members, node) is not None:
                assert min(QuorumState(state).tolerates for state in plan.states) >= before, (node, members)
                assert QuorumState(plan.meanwhile).tolerates >= before, (node, members)


@pytest.mark.slow
def test_a_drain_without_a_substitute_does_the_best_that_can_be_done() -> None:
    for members in led_clusters():
        for node in different(members):
            if node.role != VOTER or substitute(members, node) is not None:
                continue
            plan = drain(members, node)
            down = [member.changed(presence=up_if(member.online and member is not node)) for member in members]
            without = [member.changed(role=SPARE) if member.id == node.id else member for member in down]
            best = max(QuorumState(state).tolerates for state in (down, without))
            if not plan.dangers:
                assert QuorumState(plan.meanwhile).tolerates == best, (node, members)


@pytest.mark.slow
def test_nodes_that_are_drained_one_after_the_other_may_all_be_down_at_once() -> None:
    count = refused = 0
    for members in led_clusters():
        for first in different(members):
            if first.role != VOTER or (before := drain(members, first)).dangers:
                continue
            for second in different(_without(before.after, first)):
                plan = drain(marked(before.after, first.id), second)
                down = [m.changed(presence=up_if(m.online and m.id not in (first.id, second.id))) for m in plan.after]
                assert plan.dangers or works(down), (members, first, second)
                count += 1
                refused += bool(plan.dangers)
    assert count > refused > 300


@pytest.mark.slow
def test_whatever_is_changed_the_quorum_survives_that_a_drained_node_goes_down() -> None:
    count = 0
    for members in led_clusters(5):
        for first in different(members):
            known = marked(members, first.id)
            if first.role != VOTER or not works(down(known)):
                continue
            for what, node, plan in plans(known):
                assert plan.dangers or works(down(plan.after)), (what, node, known)
                count += not plan.dangers
    assert count > 300


@pytest.mark.slow
def test_nothing_speaks_against_the_steps_of_a_drain_because_the_node_is_marked_by_then() -> None:
    for members in led_clusters():
        for node in different(members):
            plan = drain(members, node)
            again = Plan(marked(members, node.id), plan.steps, node.id)
            assert bool(again.dangers) == bool(plan.dangers), (node, members)


def down(members: list[Member]) -> list[Member]:
    return [member.changed(presence=up_if(member.online and not member.drained)) for member in members]


@pytest.mark.slow
def test_undrain_gives_back_what_drain_took() -> None:
    for members in led_clusters():
        for node in different(members):
            if not node.online:
                continue
            plan = drain(members, node)
            if plan.dangers:
                continue
            roles = {member.id: member.role for member in members}
            back = undrain(plan.after, next(m for m in plan.after if m.id == node.id), roles)
            assert {member.id: member.role for member in back.after} == roles
            voters_down = any(member.role == VOTER and not member.online for member in members)
            assert not back.dangers or voters_down, (node, members, back.dangers)
            tolerated = [QuorumState(state).tolerates for state in back.states]
            assert min(tolerated) >= min(tolerated[0], tolerated[-1]), "the vote is given before one is taken"


@pytest.mark.slow
def test_whoever_is_chosen_to_lead_or_to_vote_is_able_to() -> None:
    for members in clusters():
        heir = best_leader(members)
        assert (heir is None) == (not any(m.role == VOTER and m.online for m in members))
        assert heir is None or alike(heir) == (VOTER, True, False)
        for node in different(members):
            successor = substitute(members, node)
            able = [m for m in members if m.role != VOTER and m.online and m is not node]
            assert (successor is None) == (not able)
            assert successor is None or successor in able


def test_the_leadership_goes_to_another_failure_domain_first_and_then_to_the_fastest() -> None:
    leader = Member(1, "a.invalid:1", VOTER, leads=True, domain=7)
    near = Member(2, "b.invalid:1", VOTER, domain=7, latency=0.1)
    far = Member(3, "c.invalid:1", VOTER, domain=8, latency=9.0)
    faster = Member(4, "d.invalid:1", VOTER, domain=9, latency=3.0)
    assert best_leader([leader, near, far, faster]) is faster
    assert best_leader([leader, near, far, faster], {4}) is far
    assert best_leader([leader, near]) is near


def test_the_vote_goes_where_there_are_fewest_then_to_a_standby_then_to_a_light_one() -> None:
    leaving = Member(1, "a.invalid:1", VOTER, domain=1)
    members = [leaving, Member(2, "b.invalid:1", VOTER, domain=2), Member(3, "c.invalid:1", VOTER, domain=3)]
    crowded = Member(4, "d.invalid:1", STANDBY, domain=2)
    spare = Member(5, "e.invalid:1", SPARE, domain=1, weight=0)
    heavy = Member(6, "f.invalid:1", STANDBY, domain=1, weight=9)
    light = Member(7, "g.invalid:1", STANDBY, domain=1, weight=1)
    assert substitute([*members, crowded], leaving) is crowded
    assert substitute([*members, crowded, spare], leaving) is spare
    assert substitute([*members, crowded, spare], leaving.changed()) is spare, "whose vote goes counts nowhere"
    assert substitute([*members, crowded, spare, heavy], leaving) is heavy
    assert substitute([*members, crowded, spare, heavy, light], leaving) is light


def three(dead: int | None = None, spares: int = 0) -> list[Member]:
    voters = [
        Member(
            number,
            f"n{number}.invalid:1",
            VOTER,
            presence=up_if(number != dead),
            leads=number == 1,
            latency=float(number),
        )
        for number in (1, 2, 3)
    ]
    return voters + [Member(number, f"n{number}.invalid:1", SPARE) for number in range(4, 4 + spares)]


def test_a_plan_is_told_step_by_step_with_the_arithmetic() -> None:
    members = three(spares=1)
    assert drain(members, members[0]).lines() == [
        "1. move the leadership to n2.invalid:1",
        "2. make n4.invalid:1 a voter",
        "3. make n1.invalid:1 a spare",
        "while n1.invalid:1 is down: 3 voters, 3 online, quorum 2: works, tolerates 1 more failure",
    ]


def test_absent_nodes_are_named_together_and_their_absence_is_told_once() -> None:
    members = [
        Member(number, f"n{number}", VOTER, presence=up_if(number < 4), leads=number == 1) for number in range(1, 6)
    ]
    members.append(Member(6, "n6", SPARE, presence=Presence.DOWN))
    plan = assign(members, members[-1], VOTER)
    assert plan.dangers == [
        Facts("quorum", "lost", "n4, n5 and n6 do not answer"),
        Facts("n6 cannot catch up"),
        Facts("unsafe to add a voter"),
    ]
    assert (str(plan.dangers).count("answer"), remedy(plan)) == (1, "Start n4, n5 and n6 first.")
    assert drain(members, members[1]).dangers == [Facts("n4 and n5 do not answer")]


def marked(members: list[Member], *ids: int) -> list[Member]:
    return [member.changed(drained=member.id in ids) for member in members]


@pytest.mark.parametrize(
    ("plan", "dangers"),
    [
        (remove(three(dead=3), three()[1]), [Facts("quorum", "lost", "n3.invalid:1 does not answer")]),
        (
            assign(three(dead=3, spares=1), three(spares=1)[3], VOTER),
            [Facts("n3.invalid:1 does not answer", "unsafe to add a voter")],
        ),
        (
            remove(three()[:1], three()[0]),
            [Facts("n1.invalid:1 leads", "no other voter"), "n1.invalid:1 is the last voter"],
        ),
        (
            add(three(), 9, "n9.invalid:1", VOTER, presence=Presence.DOWN),
            [Facts("n9.invalid:1 does not answer", "cannot catch up")],
        ),
        (drain(three(dead=3), three()[1]), [Facts("quorum", "lost", "n3.invalid:1 does not answer")]),
        (
            drain(marked(three(), 3), three()[1]),
            [Facts("n3.invalid:1", "drained", "quorum", "lost")],
        ),
        (remove(three(dead=3), three(dead=3)[2]), []),
        (
            remove(marked(three(), 3), three()[1]),
            [Facts("n3.invalid:1", "drained", "quorum", "lost")],
        ),
        (remove(marked(three(), 3), three()[2]), []),
        (assign(marked(three(), 2, 3), three()[2], STANDBY), []),
    ],
)
def test_what_is_dangerous_is_said_in_words(plan: Plan, dangers: list[str]) -> None:
    assert plan.dangers == dangers


def test_undrain_takes_the_vote_from_a_substitute_that_died_before_it_gives_it_back() -> None:
    members = three(spares=1)
    after = [one.changed(presence=up_if(one.id != 4)) for one in drain(members, members[2]).after]
    plan = undrain(after, after[2], {3: VOTER, 4: SPARE})
    assert [str(step) for step in plan.steps] == ["make n4.invalid:1 a spare", "make n3.invalid:1 a voter"]
    assert plan.dangers == []


def test_undrain_leaves_a_substitute_the_vote_that_is_needed_by_now() -> None:
    """n4 took the vote of n1; n1 was restarted, and took that of n2 when somebody on another machine drained it."""
    members = [Member(number, f"n{number}.invalid:1", SPARE if number == 2 else VOTER) for number in (1, 2, 3, 4)]
    assert undrain(members, members[0], {4: SPARE}).steps == []
    assert [str(step) for step in undrain(members, members[1], {2: VOTER, 1: SPARE}).steps] == [
        "make n2.invalid:1 a voter",
        "make n1.invalid:1 a spare",
    ]


def test_who_is_to_go_down_itself_does_not_vote_instead() -> None:
    members = three(spares=2)
    assert str(drain(marked(members, 4), members[1]).steps[0]) == "make n5.invalid:1 a voter"
    assert drain(marked(members, 4, 5), members[1]).steps == []
    assert str(drain(members, members[0]).steps[0]) == "move the leadership to n2.invalid:1"
    assert str(drain(marked(members, 2), members[0]).steps[0]) == "move the leadership to n3.invalid:1"
    assert str(drain(marked(members, 2, 3), members[0]).steps[0]) == "move the leadership to n2.invalid:1", (
        "else nobody leads"
    )


def test_a_drain_that_was_stopped_half_way_promotes_nobody_else() -> None:
    members = three(spares=2)
    halfway = drain(members, members[1]).states[1]
    assert [str(step) for step in drain(halfway, halfway[1]).steps] == ["make n2.invalid:1 a spare"]


def test_what_is_done_is_recognised_in_a_list_of_members() -> None:
    roles = {1: VOTER, 2: SPARE}
    assert AssignStep(2, "b.invalid:1", SPARE).is_done(roles)
    assert not AssignStep(2, "b.invalid:1", VOTER).is_done(roles)
    assert not AssignStep(3, "c.invalid:1", SPARE).is_done(roles)
    assert AddStep(2, "b.invalid:1").is_done(roles)
    assert not AddStep(3, "c.invalid:1").is_done(roles)
    assert AssignStep(3, "c.invalid:1", None).is_done(roles)
    assert not AssignStep(2, "b.invalid:1", None).is_done(roles)
