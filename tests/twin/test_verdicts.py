"""The twin notices harm that shows only after a snapshot and a restart, and blames dqshell only where it did worse."""

import pytest

from tests.aftermath import check
from tests.aftermath.check import Damage
from tests.aftermath.client import Client

from . import campaign
from .application import DATABASE, Application
from .harm import Harm, Harmed, counting_losses, measure
from .releases import mixed_cluster
from .scene import BOTH_FAIL, MISBEHAVED, SOUND, WORSE, Dqshell, Report, Scene


@pytest.mark.slow
@pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself
def test_a_deleted_database_beside_an_old_node_is_noticed() -> None:
    with mixed_cluster("forky", "trixie") as cluster:
        application = Application(cluster, 1)
        with Client(cluster, cluster.addresses[0], "second") as client:
            for sql in "CREATE TABLE t(v)", "BEGIN IMMEDIATE", "PRAGMA delete_database", "COMMIT":
                client.execute(sql)
        with pytest.raises(Damage, match=f"node 2 |{cluster.addresses[1]}"):
            application.check_aftermath()


@pytest.mark.parametrize(
    ("line", "harmful", "verdict", "code"),
    [
        ("--version", [], SOUND, 0),
        ("--misspelt", [], MISBEHAVED, 1),
        ("--version", ["dqshell"], WORSE, 1),
        ("--version", ["dqshell", "hand"], BOTH_FAIL, 0),
    ],
)
def test_the_verdict_of_a_campaign(line: str, harmful: list[str], verdict: str, code: int, monkeypatch, capsys) -> None:
    def play(dqshell: Dqshell | None) -> None:
        if dqshell:
            dqshell.run(line)
        if ("dqshell" if dqshell else "hand") in harmful:
            raise Damage("a node has ended")

    monkeypatch.setattr(campaign.lxd, "scenes", lambda: [Scene("example", play)])
    assert campaign.main(["exam*"]) == code
    assert capsys.readouterr().out.splitlines()[0].endswith(verdict)


@pytest.mark.parametrize(
    ("harm", "by_hand", "verdict"),
    [
        (Harm(lost_voters=1), [Harm(lost_voters=1)], BOTH_FAIL),
        (Harm(lost_voters=1), [Harm(), Harm(lost_voters=2)], BOTH_FAIL),
        (Harm(lost_voters=2), [Harm(lost_voters=1), Harm(lost_voters=1)], WORSE),
        (Harm(lost_voters=1, refuses_writes=True), [Harm(lost_voters=1)], WORSE),
        (Harm(is_damaged=True), [Harm(lost_voters=2, refuses_writes=True)], WORSE),
        (Harm(lost_voters=1), [Harm(is_damaged=True)], WORSE),
        (Harm(), [Harm(lost_voters=1)], SOUND),
    ],
)
def test_harm_by_hand_excuses_no_greater_harm(harm: Harm, by_hand: list[Harm], verdict: str) -> None:
    assert Report(harm, [], [], by_hand).verdict == verdict


def test_expected_harm_excuses_no_wrong_exit_code() -> None:
    harm = Harm(lost_voters=1)
    assert Report(harm, ["exit code 0"], [], [harm], expects_harm=True).verdict == MISBEHAVED


@pytest.mark.slow
@pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself
def test_a_silent_voter_and_a_missing_write_count_but_a_drained_voter_does_not() -> None:
    with mixed_cluster("forky", "forky", "forky") as cluster:
        application = Application(cluster, 1)
        check.on_leader(cluster, DATABASE, application.write, "write")
        check.on_leader(cluster, DATABASE, lambda client: client.execute("DELETE FROM events"), "delete")
        cluster.pause(2)
        cluster.kill(3)
        harm = measure(cluster, application, excused=cluster.nodes[2])
    assert (harm.lost_voters, harm.refuses_writes, harm.is_damaged) == (1, True, True)
    assert "1 of 1 confirmed" in harm.text


@pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself
def test_a_voter_that_was_stopped_in_an_orderly_way_is_not_lost() -> None:
    with mixed_cluster("forky", "forky", "forky") as cluster:
        cluster.stop(2)
        cluster.kill(3)
        with pytest.raises(Harmed) as raised, counting_losses(cluster):
            check.demand_alive(cluster)
    assert raised.value.harm.lost_voters == 1
