"""Nodes with the same problem are named together, so that a verdict on 50 members stays on the screen."""

from types import SimpleNamespace

import pytest

from dqshell.applications import by_name
from dqshell.cluster.status.cluster_view import View
from dqshell.cluster.status.health import Health
from dqshell.cluster.status.health_findings import HealthFindings
from dqshell.cluster.status.lookup import why_no_leader
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.driver.routing.advice.finding import Fact, Finding
from dqshell.errors import NodeUnreachable
from dqshell.monitoring import health_check, node_table
from dqshell.output.error_text import explain
from dqshell.output.wrapping import rows_needed
from tests.cluster.views import Cluster
from tests.facts import Facts
from tests.memory import console, said

LEADER, STAND_BY, VOTER_49, VOTER_50 = (f"n{number}.invalid:1" for number in (1, 48, 49, 50))


def fifty(*down: int) -> Cluster:
    """The stand-by and two of the voters are listed last, after 46 spares."""
    cluster = Cluster(VOTER, *[SPARE] * 46, STANDBY, VOTER, VOTER)
    for number in down:
        cluster.kill(number)
    if {49, 50} <= set(down):
        cluster.nodes[0].is_leader = False
        for node in cluster.nodes:
            node.named_leader = "" if node.is_online else None
    return cluster


def shown(health: Health, *, on_terminal: bool = True, verbose: bool = False) -> list[str]:
    examination = SimpleNamespace(remarks=health.remarks, optional_tests=lambda in_short: [])
    checked = SimpleNamespace(health=health, examination=examination, proof=None, write=health_check.WriteTest())
    return health_check.in_words(checked, console(on_terminal=on_terminal), verbose)


def health_of(view: View, **options) -> Health:
    return Health(view, {}, None, **options)


@pytest.mark.parametrize("down", [range(2, 50), range(2, 51), (49, 50)], ids=["degraded", "no quorum", "spares run"])
def test_the_verdict_and_the_lost_voter_stay_on_the_screen(down) -> None:
    health = health_of(fifty(*down).view)
    lines = shown(health)
    assert rows_needed("\n".join(lines), 80) < 24
    assert (lines[0], lines.count(health.summary), str(lines).count("connection refused")) == (health.summary, 1, 1)
    assert lines[2 if health.leader else 1] == Facts(f"{len(down)} nodes", VOTER_49)


def test_voters_come_first_and_different_errors_share_their_hint() -> None:
    cluster = fifty(*range(2, 50))
    for node in cluster.nodes[1:4]:
        node.error = NodeUnreachable("cannot connect: no route to host")
    _, leader, refused, unrouted, hint = shown(health_of(cluster.view))
    assert (leader, hint, "dqshell health" in hint) == (f"leader: {LEADER}", Facts("dqshell inspect"), False)
    assert refused.index(f"the voter {VOTER_49}") < refused.index(f"the stand-by {STAND_BY}") < refused.index("spares")
    assert (unrouted, hint) == (Facts("3 nodes", "no route"), Facts("gone for good", f"dqshell remove {VOTER_49}"))


def test_the_command_of_an_application_keeps_its_caution() -> None:
    view = fifty(2, 3, 49).view
    view.application, names = by_name("lxd"), {f"n{number}.invalid:1": f"m{number}" for number in range(1, 51)}
    view.names = lambda: names
    _, _, problem, hint = shown(health_of(view))
    assert problem == Facts(f"m49 at {VOTER_49}", "m2", "m3")
    assert hint == Facts(view.application.removal_effect, "lxc cluster remove", "m49", "dqshell health")


def test_any_finding_is_merged_unless_its_step_differs() -> None:
    cluster = fifty()
    for node in cluster.nodes:
        node.certificate_days = 9
    _, _, warning = shown(health_of(cluster.view))
    assert warning == Facts(f"{LEADER} expires in 9 days", VOTER_49, VOTER_50, "40 more")
    steps = {VOTER_49: "Wait", VOTER_50: "Stop it"}
    found = HealthFindings([Finding(f"{node} is odd", step, node) for node, step in steps.items()])
    assert str(shown(health_of(fifty().view, gathered=found))) == Facts(*steps.values())


def test_a_drained_node_is_not_named_among_those_that_may_be_removed() -> None:
    drain = Finding(f"{VOTER_49} was drained, and is not back", "Undrain it", VOTER_49, Fact.DRAINED)
    lines = shown(health_of(fifty(2, 3, 49).view, gathered=HealthFindings(warnings=[drain])))
    assert [line for line in lines if VOTER_49 in line] == [f"problem: {drain.text}"]


def test_scripts_and_v_get_each_node_and_a_long_screen_ends_with_the_verdict() -> None:
    health = health_of(fifty(*range(2, 50)).view)
    piped, verbose = shown(health, on_terminal=False), shown(health, verbose=True)
    assert len(health.problems) == str(piped).count("problem: ") == str(verbose).count("problem: ") == 48
    assert (piped.count(health.summary), verbose[-1]) == (1, health.summary)


def test_the_error_without_a_leader_has_a_line_for_each_role_and_answer() -> None:
    view = fifty(*range(3, 51)).view
    error = view.no_leader(why_no_leader(view))
    _, up, down, stand_by, spare, spares, _ = explain(error, in_short=True)
    assert (up, down) == (Facts(LEADER, "knows no leader"), Facts(f"the voters {VOTER_49} and {VOTER_50}", "refused"))
    assert (stand_by, spare) == (Facts("the stand-by n48", "refused"), Facts("the spare n2", "knows no leader"))
    assert spares == Facts("the spares n3", "n47", "refused")
    screen = console(on_terminal=True)
    screen.environment.stderr_is_terminal = True
    screen.error(error)
    assert len(said(screen.environment.stderr).splitlines()) <= 14
    assert len(error.report) == len(explain(error)) - 2 == 50


def test_below_the_table_of_nodes_each_error_is_said_once(monkeypatch) -> None:
    monkeypatch.setattr(node_table, "_probe_past_a_failover", lambda *_: fifty(*range(2, 50)).view)
    screen = console(on_terminal=True, mode="table")
    node_table.show_nodes(screen, SimpleNamespace(listed={}))
    below = " ".join(said(screen.environment.stdout).rpartition("-+")[2].split())
    assert (below.count("refused"), below.startswith(f"the voter {VOTER_49}")) == (1, True)
