"""The judgement on a cluster: what makes it green, degraded, or no cluster at all, and what is worth a warning."""

import errno

import pytest

from dqshell.applications import by_name
from dqshell.cluster.status.cluster_view import View, why_replaced
from dqshell.cluster.status.health import Health
from dqshell.cluster.status.health_findings import HealthFindings
from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.driver import SPARE, STANDBY, VOTER, ServerInfo
from dqshell.driver.quirks.restart_marker import RestartMark
from dqshell.driver.routing.advice.absent import NotAwaited
from dqshell.driver.routing.advice.finding import Finding
from dqshell.driver.transport.dial import NotAccepted, NotConnected
from dqshell.errors import NodeUnreachable
from tests.facts import Facts

from .views import Cluster, leaderless, voters

NO_STANDBY = "there is no stand-by that could replace a voter immediately"


def judge(cluster: Cluster, listed: dict[int, str] | None = None, max_latency: float | None = None) -> Health:
    return Health(cluster.view, listed or {}, max_latency)


def after_a_write(cluster: Cluster, problem: str) -> Health:
    found = HealthFindings([Finding(problem, is_caveat=True)] if problem else [])
    return Health(cluster.view, {}, None, gathered=found)


def test_all_is_well() -> None:
    health = judge(Cluster(VOTER, VOTER, VOTER, STANDBY))
    assert (health.state, health.problems, health.warnings) == ("green", [], [])
    assert (health.leader, health.is_confirmed) == ("n1.invalid:1", True)
    assert str(health) == "green: 3 voters, 3 online, quorum 2: works, tolerates 1 more failure"


@pytest.mark.parametrize(("count", "first_id", "warns"), [(1, 1, True), (1, 4711, False), (3, 1, False)])
def test_a_named_server_that_is_down_matters_only_beside_a_lone_first_node(count, first_id, warns) -> None:
    cluster = voters(count)
    cluster.nodes[0].members[0] = ServerInfo(first_id, "n1.invalid:1", VOTER)
    assert judge(cluster).warnings == []
    cluster.stranger("n9.invalid:1")
    cluster.kill(count + 1)
    health = judge(cluster)
    assert (health.state, health.warnings) == ("green", [Facts("n9.invalid:1", "lost its data")] if warns else [])


@pytest.mark.parametrize("write_problem", ["", "a write failed"])
def test_the_one_line_never_hides_a_lone_first_node(write_problem: str) -> None:
    cluster = voters(1)
    cluster.nodes[0].members[0] = ServerInfo(1, "n1.invalid:1", VOTER)
    cluster.stranger("n9.invalid:1")
    cluster.kill(2)
    line = str(after_a_write(cluster, write_problem))
    assert line == Facts(
        write_problem or "green", "warning", "n9.invalid:1", "stop it before you start the other nodes"
    )


def test_the_one_line_has_a_warning_unless_a_problem_is_more_urgent() -> None:
    cluster = voters(4)
    assert str(judge(cluster)).endswith(
        "1 more failure; warning: 4 voters tolerate no more failures than 3 would, so an odd number of voters is better"
    )
    cluster.kill(2)
    assert str(judge(cluster)).endswith("n2.invalid:1 does not answer: cannot connect: connection refused")


def test_the_one_line_does_not_hide_a_failed_write_behind_an_absent_node() -> None:
    cluster = voters(3)
    cluster.kill(2)
    line = str(after_a_write(cluster, "a write failed"))
    assert line == Facts("works", "n2.invalid:1 does not answer", "a write failed")


def test_a_dead_voter_is_a_problem_and_so_is_a_dead_spare() -> None:
    cluster = Cluster(VOTER, VOTER, VOTER, SPARE)
    cluster.kill(2)
    cluster.kill(4)
    health = judge(cluster)
    assert health.state == "degraded"
    assert health.problems == [
        f"n{number}.invalid:1 does not answer: cannot connect: connection refused" for number in (2, 4)
    ]
    assert str(health) == (
        "degraded: 3 voters, 2 online, quorum 2: works, tolerates 0 more failures; "
        "n2.invalid:1 does not answer: cannot connect: connection refused (and 1 more problem)"
    )


def test_a_majority_that_is_gone_leaves_no_quorum_even_while_a_leader_claims_to_lead() -> None:
    cluster = voters(3)
    cluster.kill(2)
    cluster.kill(3)
    health = judge(cluster)
    assert (health.state, health.leader, health.is_confirmed) == ("no quorum", "n1.invalid:1", False)
    assert health.problems[0] == Facts(
        "n1.invalid:1 says that it leads", "no majority", "start n2.invalid:1", "dqshell recover"
    )


def test_where_nobody_knows_of_a_cluster_nothing_is_reckoned() -> None:
    silent = Cluster(VOTER)
    silent.kill(1)
    silent.nodes[0].id = silent.nodes[0].role = None
    assert str(Health(View(silent.nodes), {}, None)) == (
        "unknown: no node answers; n1.invalid:1 does not answer: cannot connect: connection refused"
    )
    new = voters(1).stranger("n9.invalid:1")
    assert str(Health(View([new]), {}, None)) == Facts("unknown", "without data", "no list of members")


def test_an_election_is_a_problem() -> None:
    health = judge(leaderless(3))
    assert (health.state, health.leader) == ("degraded", None)
    assert health.problems == [Facts("no leader", "election")]


def test_voters_that_answer_and_elect_nobody_for_long_are_no_election() -> None:
    health = Health(leaderless(3).view, {}, None, leaderless=15.2)
    assert health.summary == Facts("degraded: 3 voters, 0 online, quorum 2: a majority answers", "no leader")
    [problem] = health.problems
    assert problem == Facts("no leader for 15 s", "3 of 3 voters answer")


def test_a_voter_that_was_never_told_so_is_no_reason_for_a_recovery_if_another_can_be_started() -> None:
    cluster = leaderless(3, 2)
    cluster.nodes[2].members = cluster.nodes[2].members[:2]
    problem = Health(cluster.view, {}, None, leaderless=15.2).problems[0]
    assert problem == Facts("vote of n3.invalid:1", "start n2.invalid:1")
    assert "recover" not in problem


def test_where_voters_are_missing_they_are_to_be_started() -> None:
    cluster = leaderless(3, 2, 3)
    assert judge(cluster).problems[0] == Facts("no leader", "too few voters", "start n2.invalid:1 and n3.invalid:1")


def test_a_leader_that_does_not_vote_is_a_problem() -> None:
    cluster = Cluster(SPARE, VOTER, VOTER)
    assert judge(cluster).problems == [Facts("n1.invalid:1 leads", "spare", "transfer the leadership")]


def test_a_voter_that_follows_nobody_is_a_problem() -> None:
    cluster = voters(3)
    cluster.nodes[2].named_leader = ""
    assert judge(cluster).problems == [Facts("n3.invalid:1", "knows no leader")]


def test_a_slow_voter_is_a_problem_only_where_a_limit_is_given() -> None:
    cluster = voters(3)
    cluster.nodes[1].latency = 120.0
    assert judge(cluster).state == "green"
    assert judge(cluster, max_latency=50).problems == [Facts("n2.invalid:1 took 120.0 ms", "limit of 50")]


def test_a_stranger_that_does_not_answer_is_not_the_cluster_s_problem() -> None:
    cluster = voters(3)
    cluster.stranger("n9.invalid:1")
    cluster.kill(4)
    assert judge(cluster).state == "green"


@pytest.mark.parametrize(
    ("roles", "warning"),
    [
        ((VOTER,) * 4 + (STANDBY,), Facts("4 voters tolerate no more", "than 3")),
        ((VOTER, VOTER, VOTER, SPARE), NO_STANDBY),
    ],
)
def test_what_is_wrong_with_the_roles_is_a_warning(roles: tuple[int, ...], warning: str) -> None:
    health = judge(Cluster(*roles))
    assert (health.state, health.warnings) == ("green", [warning])


@pytest.mark.parametrize(
    ("others", "advice"),
    [([STANDBY], "Add another node"), ([STANDBY, STANDBY], "Make voters of n2.invalid:1 and n3.invalid:1")],
)
def test_an_only_voter_is_a_warning(others: list[int], advice: str) -> None:
    """As after a recovery."""
    health = judge(Cluster(VOTER, *others))
    assert health.state == "green"
    assert health.warnings == [Facts("n1.invalid:1", "the only voter", advice)]


@pytest.mark.parametrize(("domain", "warnings"), [(0, []), (7, [Facts("all voters", "same failure domain, 7")])])
def test_only_a_failure_domain_that_was_set_is_warned_of(domain, warnings):
    cluster = voters(3)
    for node in cluster.nodes:
        node.failure_domain = domain
    assert judge(cluster).warnings == warnings


def test_an_address_that_a_file_has_otherwise_is_a_warning() -> None:
    warnings = judge(voters(3), listed={1: "n1.invalid:1", 2: "old.invalid:1", 9: "gone.invalid:1"}).warnings
    assert warnings == [Facts("node 2 at old.invalid:1", "no member"), Facts("node 9 at gone.invalid:1", "no member")]


def test_certificates_that_end_soon_are_a_warning_and_expired_ones_a_problem() -> None:
    cluster = voters(3)
    for node, days in zip(cluster.nodes, (400.0, 12.3, -3.0), strict=True):
        node.certificate_days = days
    assert judge(cluster).warnings == ["the certificate of n2.invalid:1 expires in 12 days"]
    assert (judge(cluster).state, judge(cluster).problems) == (
        "degraded",
        [Facts("the certificate of n3.invalid:1 expired 3 days ago", "Renew")],
    )


def test_disagreements_are_warnings() -> None:
    cluster = voters(3)
    cluster.nodes[1].members = cluster.members[:2]
    assert judge(cluster).warnings == [
        Facts("n2.invalid:1 disagrees with", "n3.invalid:1 as no member instead of a voter")
    ]


def test_a_second_cluster_is_a_problem_and_told_once() -> None:
    cluster = voters(3)
    cluster.recover_alone(3)
    health = judge(cluster)
    assert (health.state, health.problems) == (
        "degraded",
        [Facts("n1.invalid:1 and n3.invalid:1 each lead a separate cluster", "Do not start any stopped node")],
    )
    assert Facts("separate cluster") not in health.warnings


def test_two_voters_are_not_well() -> None:
    """Whichever fails, nobody can write."""
    health = judge(voters(2))
    assert health.state == "degraded"
    assert "if one of them fails, nobody can write" in health.problems[0]
    assert judge(Cluster(VOTER, VOTER, SPARE)).problems == [Facts("dqshell assign n3.invalid:1 voter")]


@pytest.mark.parametrize("mark", [RestartMark.CUT_RESULT, RestartMark.LOST_COMMIT], ids=["cut result", "lost commit"])
@pytest.mark.parametrize("number", [1, 2])
def test_a_marked_node_is_to_be_restarted_and_only_a_lost_commit_casts_doubt_on_data(mark, number: int) -> None:
    cluster = voters(3)
    cluster.nodes[number - 1].restart_mark = mark
    [problem] = judge(cluster).problems
    assert problem == Facts("must be restarted", f"Restart n{number}.invalid:1")
    assert ("dqshell transfer" in problem) == (number == 1)
    assert ("dqshell compare" in problem) == (mark is RestartMark.LOST_COMMIT)
    assert ("integrity_check" in problem) == (number == 1 and mark is RestartMark.LOST_COMMIT)


@pytest.mark.parametrize("count", [2, 3])
def test_without_a_known_cause_a_restart_is_advised_only_if_a_majority_remains(count: int) -> None:
    cluster = leaderless(3, 3) if count == 2 else leaderless(3)
    problem = Health(cluster.view, {}, None, leaderless=15.2).problems[0]
    assert problem == Facts("no cause", "`dqshell health` on the machines of n1.invalid:1")
    assert ("restart" in problem, "start n3.invalid:1" in problem) == (count == 3, count == 2)


def test_the_restart_of_a_marked_voter_waits_for_one_that_is_down() -> None:
    cluster = voters(3)
    cluster.nodes[1].restart_mark = RestartMark.CUT_RESULT
    cluster.kill(3)
    assert judge(cluster).problems[-1] == Facts("must be restarted", "keep it running", "First bring n3.invalid:1 back")


def test_a_new_stand_by_is_not_called_another_node() -> None:
    cluster = Cluster(VOTER, VOTER, VOTER, STANDBY)
    new = cluster.nodes[3]
    new.members, new.named_leader = [], ""
    assert why_replaced(new, cluster.members[3], cluster.nodes[0], cluster.nodes) is None
    health = judge(cluster)
    assert (health.problems, health.warnings) == ([Facts("n4.invalid:1", "has not received", "data yet")], [])


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        (NodeUnreachable("cannot connect: timed out"), NotAccepted()),
        (NodeUnreachable("cannot connect: no route to host"), NotConnected(errno.EHOSTUNREACH, "")),
        (NotAwaited("no answer within 2.0 s"), None),
    ],
    ids=["timeout", "no route", "not awaited"],
)
def test_the_removal_of_a_voter_that_may_be_gone_is_named(error: NodeUnreachable, cause: OSError | None) -> None:
    error.__cause__ = cause
    cluster = voters(3)
    cluster.kill(3)
    cluster.nodes[2].error = error
    assert judge(cluster).hint == Facts("gone for good", "dqshell remove n3.invalid:1")
    view = cluster.view
    view.application, view.names = by_name("incus"), lambda: {"n3.invalid:1": "n3"}
    assert Health(view, {}, None).hint == Facts("other members", "incus cluster remove --force --yes n3")
    cluster.kill(2)
    assert "remove" not in judge(cluster).hint  # that needs a majority


def test_a_first_node_that_leads_alone_may_be_the_one_without_the_data() -> None:
    cluster = voters(1)
    cluster.stranger("n2.invalid:1").members = voters(3).members
    assert judge(cluster).warnings == [Facts("n1.invalid:1 may instead have lost its data", "dqshell inspect")]


def test_without_a_majority_no_drained_node_may_go_down() -> None:
    cluster = Cluster(VOTER, VOTER, VOTER, SPARE)
    cluster.nodes[3].weight = DRAINED_WEIGHT
    assert "may go down" in str(judge(cluster))
    cluster.kill(2)
    cluster.kill(3)
    assert "may go down" not in str(judge(cluster))
