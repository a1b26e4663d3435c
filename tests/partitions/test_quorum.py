"""What is said about the cluster is true on a network that loses packets.

L leads, B and C follow. After each "can go down", the node is killed, and a write must succeed.

A mute node gets the leader's messages, but its answers are lost. The roll call finds that from the node's restart or
the next election on, by the rhythm of dqlite's default heartbeats. Before that, only elections find it.
"""

import json
from collections.abc import Callable
from itertools import combinations
from pathlib import Path

import pytest

from dqshell.config.sandbox_file import SandboxNode
from tests.cli.program import Finished, within
from tests.cluster.known import allowing_checks
from tests.cluster.reboots import restart, term_of
from tests.conftest import server_version
from tests.facts import Facts
from tests.partitions.sites import DEFAULT_TIMING, Site, host, until

SOON = ("--wait", "2.5", "--timeout", "1")  # a transfer fails after 1.5 s


@pytest.fixture(autouse=True)
def _own_records(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


@pytest.fixture
def new_site(new_site: Callable[..., Site]) -> Callable[..., Site]:
    """Sites on which the leadership may be moved."""

    def start(*arguments: int, **options: int) -> Site:
        site = new_site(*arguments, **options)
        allowing_checks(site)
        return site

    return start


def restart_mute(site: Site, node: SandboxNode) -> None:
    site.mute(node)
    restart(site, node.address)
    until(lambda: site.named_leader(node), "it to hear the leader")


def run(site: Site, *arguments: str) -> Finished:
    return within("-s", site.servers, *arguments)


def roles(site: Site) -> list[str]:
    return [row["role"] for row in json.loads(run(site, "nodes", "-f", "json").stdout)]


def check_that_it_can_go(site: Site, node: SandboxNode, *options: str) -> None:
    done = run(site, "drain", "--yes", node.address, *options)
    assert (done.code, done.stdout) == (0, Facts(node.address, "can go down")), done
    site.kill(node.number)
    assert site.can_write()


def check_refusal(site: Site, *words: str) -> Finished:
    before = roles(site)
    done = run(site, *words, "--yes", *SOON)
    assert (done.code, done.stdout) == (7, ""), done
    assert roles(site) == before
    assert "drained" not in run(site, "health", "--wait", "0").stdout
    with site.as_referee(), site.network.connect(site.by_role()[0].address) as connection:
        assert sorted(server.address for server in connection.all_servers()) == site.addresses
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
        assert (done.code, done.stderr) == (7, Facts("quorum", "lost", "dqshell health", f"wrong with {c.address}")), (
            done
        )
        assert "Start" not in done.stderr
    assert run(site, "transfer", "--yes", "--wait", "0.1", c.address).code == 7
    check_that_it_can_go(site, c)


@pytest.mark.slow
@pytest.mark.timing
def test_a_leader_that_has_just_fallen_mute_proves_nothing(site: Site) -> None:
    """The others still name it, and then elect one of them, which looks like a transfer."""
    leader, b, _ = site.by_role()
    site.mute(leader)
    done = run(site, "drain", "--yes", b.address, "--timeout", "1")
    assert (done.code, done.stdout) == (7, ""), done


@pytest.mark.timing
@pytest.mark.parametrize("since", ["restart", pytest.param("election", marks=pytest.mark.slow)])
def test_the_roll_call_finds_a_voter_that_has_been_mute_since(new_site: Callable[..., Site], since: str) -> None:
    site = new_site(latency_ms=DEFAULT_TIMING)
    leader, b, c = site.by_role()
    if since == "restart":
        restart_mute(site, c)
    else:
        site.mute(c)
        assert run(site, "transfer", "--yes", b.address).code == 0
        leader, b = b, leader
    term = term_of(site)
    done = check_refusal(site, "drain" if since == "restart" else "remove", b.address)
    assert done.stderr == Facts(f"without {b.address}", f"{c.address} gets the leader's", "are lost", "firewalls")
    assert term_of(site) == term


@pytest.mark.slow
@pytest.mark.timing
def test_a_voter_on_a_slow_line_is_not_taken_for_mute(new_site: Callable[..., Site]) -> None:
    site = new_site(latency_ms=DEFAULT_TIMING)
    leader, b, c = site.by_role()
    with site.switch.congested(host(leader), host(c)):
        for _ in range(2):  # without --wait 0, a false alarm would only repeat the call
            assert run(site, "drain", "--yes", b.address, "--wait", "0").code == 0
        check_that_it_can_go(site, b, "--wait", "0")


def test_a_strict_drain_finds_a_running_voter_that_has_fallen_mute(site: Site) -> None:
    _, b, c = site.by_role()
    site.mute(c)
    done = check_refusal(site, "drain", "--strict", b.address)
    assert done.stderr == Facts(f"without {b.address}", f"{c.address} could not take the leadership", "firewalls")


@pytest.mark.slow
def test_a_lagging_voter_is_found_until_it_has_caught_up(site: Site) -> None:
    leader, b, c = site.by_role()
    site.slow(c)
    site.fill("library")
    term = term_of(site)
    for words in ["assign", b.address, "standby"], ["drain", leader.address]:
        assert check_refusal(site, *words).stderr == Facts(f"{c.address} has not stored")
    done = run(site, "health", "--write", "library", "-f", "json", *SOON)
    caught_up = {leader.address: True, b.address: True, c.address: False}
    assert (done.code, json.loads(done.stdout)[0]["caught_up"], term_of(site)) == (6, caught_up, term), done
    site.heal()
    check_that_it_can_go(site, leader, "--wait", "60")


@pytest.mark.slow
def test_the_leader_stays_if_the_others_cannot_reach_each_other(site: Site) -> None:
    """All looks well, and each of them could take over, with the vote of the node that is to go."""
    leader, b, c = site.by_role()
    site.deafen(b, c)
    assert run(site, "health").code == 0
    done = run(site, "drain", "--yes", leader.address)
    assert (done.code, done.stdout, done.stderr) == (7, "", Facts("got no messages from")), done
    check_that_all_hear_the_leader(site, done)
    assert site.can_write()


@pytest.mark.slow
def test_the_leadership_returns_if_a_follower_cannot_hear_the_next_leader(new_site: Callable[..., Site]) -> None:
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
def test_a_sound_cluster_passes_a_strict_drain(site: Site, place: int) -> None:
    check_that_it_can_go(site, site.by_role()[place], "--strict")


@pytest.mark.slow
@pytest.mark.timing
def test_of_five_voters_one_may_be_mute_but_not_two(new_site: Callable[..., Site]) -> None:
    site = new_site(5, latency_ms=DEFAULT_TIMING)
    _, mute, other, _, node = site.by_role()
    restart_mute(site, mute)
    assert run(site, "drain", "--yes", node.address).stderr == Facts(mute.address, "are lost", "can commit without")
    assert run(site, "undrain", "--yes", node.address).code == 0
    restart(site, node.address)
    restart_mute(site, other)
    assert check_refusal(site, "drain", node.address).stderr == Facts(mute.address, other.address, "are lost")


def test_a_spare_that_takes_the_vote_makes_up_for_a_mute_voter(new_site: Callable[..., Site]) -> None:
    site = new_site(spares=1)
    _, b, c, _ = site.by_role()
    site.mute(c)
    check_that_it_can_go(site, b)


@pytest.mark.slow
def test_a_waived_check_is_no_promise(site: Site) -> None:
    leader, b, c = site.by_role()
    site.slow(c)
    site.fill("library")
    done = run(site, "drain", "--yes", "--no-proof", b.address, *SOON)
    assert (done.code, done.stdout, "can go down" in done.stdout) == (0, Facts("drained", "not proven"), False), done
    assert site.by_role()[0] is leader


@pytest.mark.slow
def test_health_says_what_it_has_not_checked_and_checks_it_on_request(site: Site) -> None:
    _, _, c = site.by_role()
    site.mute(c)
    assert run(site, "health").stdout == Facts("green", "not checked", "--prove")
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
