"""Which plans are refused, which need a quorum check, and which voters that check relies on.

A cluster is written as one word for each member. Its letter is the role: V voter, S stand-by, P spare. Then come facts:
* leads, - is down, c is cut off, x was replaced, d was drained, r needs a restart, a should not lead.
"""

import pytest

from dqshell.cluster.leadership.elections import candidates, in_turn
from dqshell.cluster.membership.quorum_check import with_elections, with_roll_calls
from dqshell.cluster.planning.plan import (
    AddStep,
    AssignStep,
    ElectionsStep,
    Plan,
    TransferStep,
    add,
    assign,
    drain,
    remove,
    undrain,
)
from dqshell.cluster.status.quorum import Member
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.driver.routing.advice.absent import Presence
from dqshell.errors import Refused
from tests.cluster.verdicts.voters import address, number_of
from tests.driver.simulated import NEWEST, V1_18_2
from tests.facts import Facts

ROLES = {"V": VOTER, "S": STANDBY, "P": SPARE}
PRESENCES = {"-": Presence.DOWN, "c": Presence.CUT_OFF, "x": Presence.REPLACED}
LETTERS = {role: letter for letter, role in ROLES.items()} | {None: "out"}


def members_of(words):
    return [
        Member(
            number,
            address(number),
            ROLES[word[0]],
            leads="*" in word,
            presence=next((PRESENCES[sign] for sign in word if sign in PRESENCES), Presence.ONLINE),
            drained="d" in word,
            needs_restart="r" in word,
            avoided="is evacuated" if "a" in word else "",
        )
        for number, word in enumerate(words.split(), 1)
    ]


def plan_of(words, command):
    """`command` is like "drain 2", or "S 2" to assign a role."""
    members = members_of(words)
    verb, number = command.split()
    node = members[int(number) - 1]
    if verb in ROLES:
        return assign(members, node, ROLES[verb]), node
    return {"drain": drain, "remove": remove}[verb](members, node), node


def brief(plan):
    """Its steps and roll calls, like "roll 2 of 1 2 4, lead 3, 3 P"."""

    def words(step):
        if isinstance(step, TransferStep):
            verb = "elect" if isinstance(step, ElectionsStep) else "lead"
            return " ".join([verb, *(str(number_of(one)) for one in step.next_leaders)])
        return f"add {step.id}" if isinstance(step, AddStep) else f"{step.id} {LETTERS[step.role]}"

    texts = list(map(words, plan.steps))
    for at, check in sorted(plan.roll_calls.items(), reverse=True):
        texts.insert(at, f"roll {check.needed} of {' '.join(str(number_of(one)) for one in check.voters)}")
    return ", ".join(texts)


@pytest.mark.parametrize(
    ("words", "command", "steps"),
    [
        ("V* V V", "drain 3", "roll 2 of 1 2"),
        ("V* V V", "drain 1", "roll 2 of 2 3, lead 2, roll 2 of 2 3"),
        ("V* V V", "remove 1", "roll 2 of 2 3, lead 2, roll 2 of 2 3, 1 out"),
        ("V* V V", "S 1", "roll 2 of 2 3, lead 2, roll 2 of 2 3, 1 S"),
        ("V* V V", "remove 3", "roll 2 of 1 2, 3 out"),
        ("V* V V-", "remove 3", "roll 2 of 1 2, 3 out"),
        ("V* V V V", "drain 4", "roll 2 of 1 2 3, 4 P"),
        ("V* V V V V", "drain 5", "roll 3 of 1 2 3 4"),
        ("V* V V P", "drain 3", "4 V, roll 2 of 1 2 4, 3 P"),
        ("V* V V V", "remove 4", "4 out"),
        ("V* V V V V", "S 5", "roll 3 of 1 2 3 4, 5 S"),
        ("V* V V S", "drain 3", "4 V, roll 2 of 1 2 4, 3 P"),
        # The promotion is yet to come, so one voter is enough before the handover.
        ("V* V V P", "drain 1", "roll 1 of 2 3, lead 2, 4 V, roll 2 of 2 3 4, 1 P"),
        ("V* V V S", "drain 1", "roll 1 of 2 3, lead 2, 4 V, roll 2 of 2 3 4, 1 P"),
        ("V* V V- S", "drain 3", "roll 2 of 1 2, 3 P, 4 V"),
        # A drained voter may go down, so it counts only if there is no quorum without it.
        ("V* Vd V V V", "drain 5", "roll 3 of 1 3 4"),
        ("V* Vd V", "drain 3", "roll 2 of 1 2"),
        ("V* Vd V V V", "remove 5", "roll 3 of 1 3 4, 5 out"),
        ("V* Vd Vd", "remove 3", "roll 2 of 1 2, 3 out"),
        # No follower has to answer.
        ("V* V V S", "remove 4", "4 out"),
        ("V* V V S", "drain 4", ""),
        ("V* V V P", "remove 4", "4 out"),
        ("V* V P", "remove 2", "2 out"),
        ("V* V P", "remove 1", "roll 1 of 2, lead 2, 1 out"),
        # With two members, the temporary spare would be a third.
        ("V* V", "remove 1", "lead 2, 1 out"),
    ],
)
def test_the_roll_is_called_before_the_vote_goes_and_needs_a_majority_of_the_voters_that_stay(words, command, steps):
    plan, node = plan_of(words, command)
    checked = with_roll_calls(plan, node)
    assert (brief(checked), checked.leaves) == (steps, plan.leaves)
    assert sum("temporary spare" in line for line in checked.lines()) == bool(checked.roll_calls)


@pytest.mark.parametrize(
    ("words", "command", "steps"),
    [
        ("V* V V", "drain 3", "roll 2 of 1 2, elect 2"),
        ("V* V V", "drain 1", "roll 2 of 2 3, lead 2, roll 2 of 2 3, elect 3"),
        ("V* V V V V", "drain 5", "roll 3 of 1 2 3 4, elect 3 2"),
        ("V* Vr V V V", "drain 5", "roll 3 of 1 2 3 4, elect 4 3"),
        ("V* Va V V V", "drain 5", "roll 3 of 1 2 3 4, elect 4 3"),
        ("V* V V S", "drain 3", "4 V, roll 2 of 1 2 4, 3 P"),
        ("V* V V S", "drain 4", ""),
    ],
)
def test_a_strict_drain_lets_a_majority_lead_unless_the_node_loses_its_vote(sim, words, command, steps):
    plan, node = plan_of(words, command)
    strict = with_elections(with_roll_calls(plan, node), node, sim.network)
    assert (brief(strict), strict.leaders_that_must_go) == (steps, [node.address] if node.leads else [])


@pytest.mark.parametrize(
    ("words", "kind", "leaders"), [("V* V V", NEWEST, [2, 1]), ("V*r V V", NEWEST, [2]), ("V* V V", V1_18_2, [2])]
)
def test_a_strict_drain_gives_the_leadership_back_to_a_preferred_voter_if_that_is_safe(sim, words, kind, leaders):
    sim.kind = kind
    members = members_of(words)
    members[0] = members[0].changed(preference=0)
    plan = with_elections(drain(members, members[2]), members[2], sim.network)
    assert plan.next_leaders == list(map(address, leaders))


@pytest.mark.parametrize(("word", "why"), [("Va", "is evacuated"), ("Vr", "must be restarted")])
def test_a_strict_drain_is_refused_if_too_few_voters_may_lead(sim, word, why):
    with pytest.raises(Refused) as caught:
        with_elections(*plan_of(f"V* {word} V", "drain 3"), sim.network)
    assert (caught.value.reason, caught.value.advice) == (
        Facts(f"{address(2)} {why}"),
        Facts("without --strict", "--no-proof"),
    )


def test_a_vote_that_goes_down_with_its_node_still_counts_for_the_size_of_the_majority():
    members = members_of("V* V V V")
    assert brief(with_roll_calls(Plan(members, [], leaves=4), members[3])) == "roll 3 of 1 2 3"


def test_a_check_of_all_voters_leaves_out_those_that_must_not_lead_and_ends_on_the_best(sim):
    members = members_of("V* V Vd Va Vr V- S V")
    assert [one.id for one in in_turn(candidates(members), members, sim.network)] == [8, 2]


@pytest.mark.parametrize(
    ("words", "command", "dangers"),
    [
        ("V* V V", "remove 3", []),
        ("V* V V-", "remove 3", []),
        ("V* V V-", "remove 2", [Facts("quorum")]),
        ("V* V Vc", "remove 2", [Facts("quorum")]),
        ("V* V Vx", "remove 2", [Facts("quorum")]),
        ("V* Vd V-", "remove 2", [Facts("quorum")]),  # also if the quorum already depends on a drained voter
        ("V* V V-", "S 2", [Facts("quorum")]),
        ("V* V- V-", "remove 3", []),
        ("V* V Vd", "remove 2", [Facts(address(3))]),
        ("V* Vd Vd V", "remove 4", []),
        ("V* V V Sd", "remove 3", []),
        ("V* S", "S 1", [Facts(address(1)), Facts(address(1))]),
        ("V* Vr Vr", "remove 1", [Facts(address(1), "no other voter")]),
        ("V* V V S", "V 4", []),
        ("V* V V S S-", "V 4", []),
        ("V* V V S-", "V 4", [Facts(address(4))]),
        ("V* V V- S", "V 4", [Facts(address(3))]),
        ("V* V Vd- S", "V 4", [Facts(address(3))]),
        ("V* V Vc S", "V 4", [Facts(address(3), "does not follow")]),
        ("V* V Vx S", "V 4", [Facts(address(3))]),
        ("V* S-", "V 2", [Facts("quorum"), Facts(address(2))]),
        ("V* Sd", "V 2", [Facts(address(2))]),
        ("V* V V- P-", "S 4", []),
        ("V* V", "drain 2", []),
        ("V* V V", "drain 3", []),
        ("V* V V- P", "drain 3", []),
        ("V* V V-", "drain 2", [Facts("quorum")]),
        ("V* V Vd", "drain 2", [Facts(address(3))]),
        ("V* V Vd S", "drain 4", []),
        ("V* Vd Vd S", "drain 4", [Facts(address(2), address(3))]),
        ("V* V- V-", "drain 3", []),
        ("V*", "drain 1", [Facts("quorum")]),
        # If the leader goes down without a transfer, any voter may be elected.
        ("V* Vr Vr", "drain 1", [Facts(address(2)), Facts(address(3))]),
        ("V*r Vr Vr", "drain 1", [Facts(address(2)), Facts(address(3))]),
        ("V* Vr Vr", "drain 2", []),
        ("V* Vr V", "drain 1", []),
    ],
)
def test_a_plan_is_refused_for_each_of_its_dangers_and_for_nothing_else(words, command, dangers):
    assert plan_of(words, command)[0].dangers == dangers


@pytest.mark.parametrize(
    ("words", "step", "is_refused"),
    [
        ("V* V Vr", TransferStep(2, address(2), 1), False),
        ("V* Vr V", TransferStep(2, address(2), 1), True),
        ("V* V- V", TransferStep(2, address(2), 1), True),
        ("V* Vc V", TransferStep(2, address(2), 1), True),
        ("V* S V", TransferStep(2, address(2), 1), True),
        ("V*", TransferStep(2, address(2), 1), True),
        ("V* V V", AssignStep(1, address(1), SPARE), True),
        ("V* V V", AssignStep(1, address(1), None), True),
        ("V* V V", AssignStep(1, address(1), VOTER), False),
        ("V*", AddStep(2, address(2)), False),
        ("V*", AddStep(2, address(2), presence=Presence.DOWN), True),
    ],
)
def test_a_step_is_refused_if_the_cluster_has_changed_since_the_plan(words, step, is_refused):
    assert step.dangers(members_of(words)) == [Facts(step.address)] * is_refused


def test_a_new_node_that_does_not_answer_is_refused_as_a_member_and_as_a_voter():
    plan = add(members_of("V* V V"), 4, address(4), VOTER, presence=Presence.DOWN)
    assert (brief(plan), plan.dangers) == ("add 4, 4 V", [Facts(address(4), "does not answer", "cannot catch up")])


@pytest.mark.parametrize(
    ("words", "command", "steps"),
    [
        ("V* V V", "V 1", ""),
        ("V* V V", "S 1", "lead 2, 1 S"),
        ("S* V V", "V 1", "1 V"),  # a leader that gets a vote keeps the leadership
        ("V* V", "drain 2", "2 P"),
        ("V* V V", "drain 2", ""),  # of three voters, none gives its vote up for nothing
        ("V* V V", "drain 1", "lead 2"),
        ("V* V V- P", "drain 3", "3 P, 4 V"),
        ("V* V V S", "drain 4", ""),
        ("V* V V S", "drain 3", "4 V, 3 P"),
        ("V* V V S", "drain 1", "lead 2, 4 V, 1 P"),
        ("V* Va Va S", "drain 1", "4 V, lead 4, 1 P"),
        ("V* Va Va Sa", "drain 1", "lead 2, 4 V, 1 P"),
        ("V* Va Va S", "drain 3", "4 V, 3 P"),
        ("V* S", "drain 1", "2 V, lead 2, 1 P"),
        ("V* V V- S", "drain 3", "3 P, 4 V"),
        ("V* V Vc S", "drain 3", "3 P, 4 V"),
        ("V* V V V S", "drain 4", "4 P"),
        ("V* V V V", "drain 1", "lead 2, 1 P"),
        ("V* Vr", "drain 1", ""),
    ],
)
def test_the_steps_come_in_the_order_that_never_leaves_the_cluster_weaker(words, command, steps):
    assert brief(plan_of(words, command)[0]) == steps


@pytest.mark.parametrize("words", ["V* V V", "V* V V S"])
def test_a_drain_keeps_the_leadership_from_a_node_that_is_drained_next(words):
    members = members_of(words)
    plan = drain(members, members[0], later=[2])
    assert plan.next_leaders == [address(3)]


@pytest.mark.parametrize(
    ("words", "roles", "steps"),
    [
        ("V* V V P", {3: STANDBY, 4: VOTER}, "4 V, 3 S"),
        ("V* V V- P", {3: STANDBY, 4: VOTER}, "3 S, 4 V"),
        ("V* V Vc P", {3: STANDBY, 4: VOTER}, "3 S, 4 V"),
        ("V V V V* P", {1: STANDBY, 4: SPARE, 5: VOTER}, "5 V, lead 1, 4 P, lead 2, 1 S"),
        ("V* V P- P V", {3: STANDBY, 4: VOTER}, "4 V, 3 S"),
        ("V* V P P", {3: VOTER, 4: VOTER}, "4 V, 3 V"),
        ("V* V P P", {3: VOTER, 4: STANDBY}, "3 V, 4 S"),
        ("V* V V V", {4: VOTER}, ""),
        ("V* S V P", {3: STANDBY, 4: VOTER}, "4 V"),
        ("V* V V P V", {3: STANDBY, 4: VOTER}, "4 V"),
        ("V* V V P V V", {3: STANDBY, 4: VOTER}, "4 V, 3 S"),
        ("V* V S V", {4: SPARE}, "4 P"),
    ],
)
def test_undrain_gives_votes_before_it_takes_them_except_from_dead_nodes(words, roles, steps):
    members = members_of(words)
    assert brief(undrain(members, members[3], roles)) == steps


@pytest.mark.parametrize(
    ("others", "steps"),
    [
        ({}, "lead 2, 1 V, 4 P"),
        ({"drained": True}, "1 V, lead 1, 4 P"),
        ({"avoided": "is in never_lead"}, "1 V, lead 1, 4 P"),
        ({"preference": 1}, "lead 2, 1 V, 4 P, lead 1"),
    ],
)
def test_a_substitute_hands_over_among_three_voters_unless_the_others_should_not_lead(others, steps):
    """Among four, the node that has just restarted may get too few votes, and nobody leads for seconds."""
    members = [one.changed(preference=0) for one in members_of("P V V V*")]
    members[1:3] = [one.changed(**others) for one in members[1:3]]
    assert brief(undrain(members, members[0], {1: VOTER, 4: SPARE})) == steps


def test_among_five_voters_undrain_risks_no_election_for_a_preferred_node():
    members = members_of("P V V V V V*")
    members[0] = members[0].changed(preference=0)
    assert brief(undrain(members, members[0], {1: VOTER, 6: SPARE})) == "lead 2, 1 V, 6 P"


@pytest.mark.parametrize("words", ["V* V Vr", "V* V Vrd V V", "V* V Vrc V V"])
def test_only_nodes_that_need_a_restart_speak_against_an_election(words):
    assert Plan(members_of(words), [], leaves=1).dangers == [Facts(address(3))]
