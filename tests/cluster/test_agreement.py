"""Nodes that contradict each other are shown; those that cannot know better are not blamed."""

from dqshell.cluster.status.agreement import disagreements, several_clusters
from dqshell.driver import SPARE, STANDBY, VOTER, ServerInfo
from tests.facts import Facts

from .views import Cluster, voters


def test_where_all_say_the_same_there_is_nothing_to_show() -> None:
    assert disagreements(voters(3).view) == []


def test_two_that_claim_to_lead() -> None:
    cluster = voters(3)
    cluster.nodes[2].named_leader = "n3.invalid:1"
    assert disagreements(cluster.view) == ["n1.invalid:1 and n3.invalid:1 claim to lead"]


def test_a_deposed_leader_is_no_second_cluster() -> None:
    cluster = voters(3)
    cluster.nodes[2].named_leader = "n3.invalid:1"
    cluster.nodes[2].members = [
        *cluster.members[:2],
        ServerInfo(3, "n3.invalid:1", SPARE),
        ServerInfo(4, "n4.invalid:1", VOTER),
    ]
    assert several_clusters(cluster.view) == ""


def test_a_member_that_was_recovered_alone_is_a_second_cluster() -> None:
    cluster = voters(3)
    cluster.recover_alone(3)
    assert disagreements(cluster.view) == [
        Facts("n1.invalid:1 and n3.invalid:1 each lead a separate cluster", "Do not start any stopped node"),
        Facts(
            "n3.invalid:1 disagrees with",
            "n1.invalid:1 as no member instead of a voter",
            "n2.invalid:1 as no member instead of a voter",
        ),
    ]


def test_one_that_follows_nobody_or_somebody_else() -> None:
    cluster = voters(3)
    cluster.nodes[1].named_leader = ""
    cluster.nodes[2].named_leader = "n9.invalid:1"
    assert disagreements(cluster.view) == ["n2.invalid:1 knows no leader", "n3.invalid:1 says that n9.invalid:1 leads"]


def test_an_older_list_of_members() -> None:
    cluster = Cluster(VOTER, VOTER, VOTER, STANDBY)
    cluster.nodes[1].members = [*cluster.members[:3], ServerInfo(5, "n5.invalid:1", SPARE)]
    assert disagreements(cluster.view) == [
        Facts(
            "n2.invalid:1 disagrees with",
            "n4.invalid:1 as no member instead of a stand-by",
            "n5.invalid:1 as a spare instead of no member",
        )
    ]


def test_a_removed_node_that_thinks_it_belongs() -> None:
    cluster = voters(3)
    removed = cluster.stranger("n4.invalid:1")
    removed.members = [*cluster.members, ServerInfo(4, "n4.invalid:1", VOTER)]
    removed.named_leader = "n1.invalid:1"
    assert disagreements(cluster.view) == [Facts("n4.invalid:1 thinks", "was removed", "move its data aside")]


def test_strangers_among_the_addresses() -> None:
    cluster = voters(3)
    cluster.stranger("n4.invalid:1")
    other = cluster.stranger("n5.invalid:1")
    other.members = [ServerInfo(77, "n5.invalid:1", VOTER), ServerInfo(78, "n6.invalid:1", VOTER)]
    other.named_leader = "n6.invalid:1"
    assert disagreements(cluster.view) == [
        "n4.invalid:1 belongs to no cluster",
        "n5.invalid:1 belongs to another cluster, which consists of n5.invalid:1, n6.invalid:1",
    ]


def test_a_stranger_with_the_id_of_a_member_is_a_stranger() -> None:
    cluster = voters(3)
    other = cluster.stranger("n4.invalid:1")
    other.members = [ServerInfo(1, "n4.invalid:1", VOTER)]
    assert disagreements(cluster.view) == ["n4.invalid:1 belongs to another cluster, which consists of n4.invalid:1"]


def test_a_spare_is_told_nothing_and_so_it_may_be_behind() -> None:
    cluster = Cluster(VOTER, SPARE)
    cluster.nodes[1].members, cluster.nodes[1].named_leader = [], ""
    assert disagreements(cluster.view) == []


def test_a_standby_knows_the_members_and_not_who_leads() -> None:
    cluster = Cluster(VOTER, STANDBY)
    cluster.nodes[1].named_leader = ""
    assert disagreements(cluster.view) == []
    cluster.nodes[1].members = cluster.members[:1]
    assert disagreements(cluster.view) == [
        Facts("n2.invalid:1 disagrees with", "itself as no member instead of a stand-by")
    ]


def test_a_dead_node_contradicts_nobody() -> None:
    cluster = voters(3)
    cluster.kill(2)
    assert disagreements(cluster.view) == []
