"""A finding has one text, which is true wherever it is shown, and each step is advised once."""

from dataclasses import replace

import pytest

from dqshell.applications import by_name
from dqshell.applications.member_facts import MemberPhase, MemberState
from dqshell.cluster.leadership import transfer
from dqshell.cluster.planning import plan
from dqshell.cluster.planning.member_differences import differences
from dqshell.cluster.status.absences import how_to_end_evacuation
from dqshell.cluster.status.cluster_view import ALONE, BLANK, LoneVoter
from dqshell.cluster.status.events import ClusterWatch
from dqshell.cluster.status.health import Health
from dqshell.cluster.status.health_findings import HealthFindings
from dqshell.cluster.status.lookup import why_no_leader
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.driver.routing.advice.absent import Replaced
from dqshell.driver.routing.advice.finding import Fact, Finding
from dqshell.driver.transport.dial import Answered, Rejected
from dqshell.errors import NodeUnreachable, Refused

from .views import Cluster, leaderless, voters


@pytest.mark.parametrize("answer", [BLANK, ALONE, "it leads a cluster of its own", Answered(), Rejected()])
def test_nothing_says_that_a_node_which_answers_does_not(answer):
    cluster = Cluster(VOTER, VOTER, STANDBY)
    before = cluster.view.members()
    for node in cluster.nodes[1:]:
        node.error = {ALONE: LoneVoter}.get(answer, Replaced if isinstance(answer, str) else NodeUnreachable)(
            str(answer)
        )
        node.error.__cause__ = None if node.is_replaced else answer
    view = cluster.view
    members, health = view.members(), Health(view, {}, None)
    said = [health, *health.problems, *health.remarks(on_terminal=True), why_no_leader(view), members[1].absence]
    said += [*ClusterWatch().see(view, 0.0), *differences(before, members)]
    said += [*plan.assign(members, members[2], VOTER).dangers, *plan.remove(members, members[0]).dangers]
    for wanted in None, members[1].address:
        with pytest.raises(Refused) as refusal:
            transfer.plan(view, wanted)
        said.append(refusal.value)
    for lie in "not answer", "unreachable", "no other voter answers":
        assert [text for text in map(str, said) if lie in text] == []


def test_a_terminal_and_a_program_get_the_same_problems():
    cluster = voters(5)
    cluster.kill(2)
    cluster.nodes[2].error = Replaced(BLANK)
    health = Health(cluster.view, {}, None)
    down, _, replaced, step = (text for _, text in health.remarks(on_terminal=True))
    assert health.problems == [down, f"{replaced}. {step}"]


@pytest.mark.parametrize("roles", [(VOTER, VOTER), (VOTER, SPARE), (SPARE, SPARE)])
def test_the_way_back_for_an_evacuated_member_is_given_once(roles):
    cluster = Cluster(VOTER, *roles)
    cluster.nodes[2].application_state = MemberState(MemberPhase.EVACUATED)
    view = cluster.view
    view.application, view.names = by_name("lxd"), lambda: {"n3.invalid:1": "m3"}
    step = how_to_end_evacuation(view.application, "m3")
    found = HealthFindings(warnings=[Finding("m3 is evacuated", step, "n3.invalid:1", Fact.IN_MAINTENANCE)])
    assert str(list(Health(view, {}, None, gathered=found).remarks())).count("lxc cluster restore m3") == 1


def test_the_end_of_a_command_can_be_told_on_one_line():
    found = HealthFindings([Finding("it is stuck", "First run:\n  microceph status\nThen run:\n  snap restart x")])
    health = Health(voters(3).view, {}, None, gathered=found)
    assert health.problems == ["it is stuck. First run: `microceph status`. Then run: snap restart x"]
    assert health.line(may_wrap=True).endswith("Then run: `snap restart x`")


@pytest.mark.parametrize(("count", "is_enough"), [(3, True), (5, False)])
def test_a_sound_voter_is_started_once_and_not_left_out_by_a_recovery(count, is_enough):
    view = leaderless(count, *range(2, count + 1)).view
    view.application = replace(by_name("microk8s"), home="/var/snap/microk8s/current")
    found = HealthFindings([Finding("it is stopped", "Start it.", "n2.invalid:1", Fact.STOPPED)])
    remarks = Health(view, {}, None, gathered=found).remarks(on_terminal=True)
    first, then = (text for label, text in remarks if label == "hint")
    assert first == "Start it."
    enough = "Get n2.invalid:1 running, which gives the cluster enough voters."
    assert then.startswith(enough if is_enough else "Start n3.invalid:1, n4.invalid:1 and n5.invalid:1.")
    assert "dqshell recover" not in then
