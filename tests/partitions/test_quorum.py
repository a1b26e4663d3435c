"""What is said about the cluster is true on a network that loses packets.

L leads, B and C follow. After each "can go down", the node is killed, and a write must succeed.
"""

from __future__ import annotations

import json
from itertools import combinations
from typing import TYPE_CHECKING

import pytest

from tests.cli.program import within
from tests.conftest import server_version
from tests.facts import Facts
from tests.partitions.sites import until

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from dqshell.config.sandbox import SandboxNode
    from tests.cli.program import Finished
    from tests.partitions.sites import Site

SOON = ("--wait", "2.5", "--timeout", "1")  # a transfer fails after 1.5 s


@pytest.fixture(autouse=True)
def _own_records(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


def run(site: Site, *arguments: str) -> Finished:
    return within("-s", site.servers, *arguments)


def roles(site: Site) -> list[str]:
    return [row["role"] for row in json.loads(run(site, "nodes", "-f", "json").stdout)]


def check_that_it_can_go(site: Site, node: SandboxNode) -> None:
    done = run(site, "drain", "--yes", node.address)
    assert (done.code, done.stdout) == (0, Facts(node.address, "can go down")), done
    site.kill(node.number)
    assert site.can_write()


def check_refusal(site: Site, *words: str) -> Finished:
    before = roles(site)
    done = run(site, *words, "--yes", *SOON)
    assert (done.code, done.stdout) == (7, ""), done
    assert roles(site) == before
    assert "drained" not in run(site, "health", "--wait", "0").stdout
    assert site.can_write()
    return done


def check_that_all_hear_the_leader(site: Site, done: Finished) -> None:
    """After a failed transfer, the leadership returns. On dqlite 1.18.2 it must not, and the message says so."""
    leader = site.by_role()[0].address
    if server_version() == (1, 18, 2):
        assert done.stderr == Facts(f"to {leader}")
    else:
        until(lambda: {site.named_leader(node) for node in site.nodes[:3]} == {leader}, "all to hear the leader")


@pytest.mark.slow
def test_a_deaf_voter_counts_nowhere(site: Site) -> None:
    leader, b, c = site.by_role()
    site.deafen(c)
    until(lambda: not site.named_leader(c), "C to miss the leader")
    health = run(site, "health", "--wait", "0")
    assert (health.code, health.stdout) == (6, Facts("2 online", "tolerates 0", c.address, "knows no leader"))
    metrics = run(site, "health", "--wait", "0", "-f", "prometheus").stdout
    assert metrics == Facts("dqlite_voters_online 2", "dqlite_failures_tolerated 0")
    for words in ["drain", b.address], ["drain", leader.address], ["remove", b.address], ["assign", b.address, "spare"]:
        done = run(site, *words, "--yes", "--wait", "0.1")
        assert (done.code, done.stderr) == (7, Facts("quorum", "lost", "Fix the network", c.address)), done
        assert "Start" not in done.stderr
    assert run(site, "transfer", "--yes", "--wait", "0.1", c.address).code == 7
    check_that_it_can_go(site, c)


@pytest.mark.slow
def test_a_leader_that_has_just_fallen_mute_proves_nothing(site: Site) -> None:
    """The others still name it, and then elect one of them, which looks like a transfer."""
    leader, b, _ = site.by_role()
    site.mute(leader)
    done = run(site, "drain", "--yes", b.address, "--timeout", "1")
    assert (done.code, done.stdout) == (7, ""), done


@pytest.mark.parametrize("words", [["drain"], pytest.param(["remove"], marks=pytest.mark.slow)])
def test_a_mute_voter_is_found_before_another_one_goes(site: Site, words: list[str]) -> None:
    _, b, c = site.by_role()
    site.mute(c)
    done = check_refusal(site, *words, b.address)
    assert done.stderr == Facts("not proven", f"{c.address} could not take the leadership", "firewalls", "lags")


@pytest.mark.slow
def test_a_lagging_voter_is_found_until_it_has_caught_up(site: Site) -> None:
    leader, b, c = site.by_role()
    site.slow(c)
    site.fill("library")
    check_refusal(site, "assign", b.address, "standby")
    site.heal()
    until(lambda: run(site, "health", "--prove", "--yes").code == 0, "C to catch up")
    check_that_it_can_go(site, leader)


@pytest.mark.slow
def test_the_leader_stays_if_the_others_cannot_reach_each_other(site: Site) -> None:
    """All looks well, and each of them could take over, with the vote of the node that is to go."""
    leader, b, c = site.by_role()
    site.deafen(b, c)
    assert run(site, "health").code == 0
    done = run(site, "drain", "--yes", leader.address)
    assert (done.code, done.stdout, done.stderr) == (7, "", Facts("not proven", "gets no messages from")), done
    check_that_all_hear_the_leader(site, done)
    assert site.can_write()


@pytest.mark.slow
def test_the_leadership_returns_if_a_follower_cannot_hear_the_next_leader(new_site: Callable[..., Site]) -> None:
    """With a spare to take the vote, the drain has a plain transfer, and no quorum check."""
    site = new_site(spares=1)
    leader, b, c, _ = site.by_role()
    site.deafen(b, c)
    done = run(site, "drain", "--yes", leader.address)
    assert (done.code in (1, 7), done.stdout, done.stderr) == (True, "", Facts("got no messages from", "network")), done
    check_that_all_hear_the_leader(site, done)
    assert roles(site) == ["voter", "voter", "voter", "spare"]


@pytest.mark.slow
@pytest.mark.parametrize("voters", [4, 5])
def test_a_drain_stops_after_two_lost_elections(new_site: Callable[..., Site], voters: int) -> None:
    """Only the leader reaches the others, so none of them can be elected. Each attempt stops all writes."""
    site = new_site(voters)
    leader, *followers = site.by_role()
    for one, other in combinations(followers, 2):
        site.deafen(one, other)
    done = run(site, "drain", "--yes", leader.address)
    # Old servers may need longer than --wait to elect the leader again.
    assert (done.code in (3, 7, 124), done.stderr) == (True, Facts("the voters must reach each other")), done
    assert done.stderr.count("trying") <= 1, done
    assert done.stderr.count("could not take") <= 1
    if done.code == 7:
        assert site.by_role()[0] is leader
        assert "drained" not in run(site, "health", "--wait", "0").stdout


@pytest.mark.sampled(1)
@pytest.mark.parametrize("place", [0, 1])
def test_a_sound_cluster_is_proven(site: Site, place: int) -> None:
    check_that_it_can_go(site, site.by_role()[place])


@pytest.mark.slow
def test_of_five_voters_one_may_be_mute_but_not_two(new_site: Callable[..., Site]) -> None:
    site = new_site(5)
    _, mute, other, _, node = site.by_role()
    site.mute(mute)
    site.mute(other)
    check_refusal(site, "drain", node.address)
    site.heal()
    until(lambda: run(site, "health").code == 0, "all to follow")
    site.mute(mute)
    check_that_it_can_go(site, other)  # its connections may need some more seconds to recover


def test_a_spare_that_takes_the_vote_makes_up_for_a_mute_voter(new_site: Callable[..., Site]) -> None:
    site = new_site(spares=1)
    _, b, c, _ = site.by_role()
    site.mute(c)
    check_that_it_can_go(site, b)


def test_a_declined_proof_is_no_promise(site: Site) -> None:
    leader, b, c = site.by_role()
    site.mute(c)
    for words in [], ["--yes", "--no-proof"]:
        done = run(site, "drain", b.address, *words)
        assert (done.code, done.stdout, "can go down" in done.stdout) == (0, Facts("drained", "not proven"), False)
        assert json.loads(run(site, "drain", b.address, *words, "-f", "json").stdout)[0]["proven"] is False
    assert site.by_role()[0] is leader


@pytest.mark.slow
def test_a_forced_drain_is_no_promise(site: Site) -> None:
    leader, _, c = site.by_role()
    site.mute(c)
    done = run(site, "drain", "--yes", "--force", leader.address)
    assert (done.code, done.stdout, "can go down" in done.stdout) == (0, Facts("drained", "not proven"), False), done
    assert site.by_role()[0] is not leader


@pytest.mark.slow
def test_health_says_what_it_has_not_checked_and_checks_it_on_request(site: Site) -> None:
    _, _, c = site.by_role()
    site.mute(c)
    assert run(site, "health").stdout == Facts("green", "not checked", "(--prove)")
    assert run(site, "health", "--prove").code == 7, "it needs --yes"
    done = run(site, "health", "--prove", "--yes", *SOON)
    assert (done.code, done.stdout) == (6, Facts("2 online", "tolerates 0", f"{c.address} could not take")), done


@pytest.mark.slow
def test_a_failed_transfer_names_the_likely_causes(site: Site) -> None:
    _, _, c = site.by_role()
    site.mute(c)
    done = run(site, "transfer", "--yes", c.address, *SOON)
    assert (done.code, done.stderr) == (5, Facts("firewalls", f"{c.address} lags behind")), done


@pytest.mark.slow
def test_a_leader_that_only_the_client_cannot_reach_still_leads(site: Site) -> None:
    leader, b, c = site.by_role()
    site.cut_client(leader)
    commands = [["library", "SELECT 1"], ["nodes"], ["leader"], ["health"], ["drain", "--yes", b.address]]
    for words in commands:
        done = run(site, "--wait", "0.5", "--timeout", "0.3", *words)
        said = done.stdout + done.stderr
        assert (done.code, said) == (3, Facts(f"{leader.address} leads according to 2 of 3 voters", "cannot reach")), (
            done
        )
        assert not any(wrong in said.lower() for wrong in ("restart", "start ", "no leader", "no quorum")), done
    site.cut_client(c)
    done = run(site, "--wait", "0.5", "--timeout", "0.3", "health")
    assert (done.code, done.stdout) == (3, Facts("degraded", f"{leader.address} leads according to 1 of 3 voters"))
    assert site.can_write()
