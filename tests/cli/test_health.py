"""Health, for a person, for a program, and for a probe that only looks at the exit code."""

import json
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import dqshell, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, wait_until
from tests.facts import Facts

pytestmark = pytest.mark.slow

KEYS = [
    "state",
    "leader",
    "voters",
    "online",
    "quorum",
    "tolerates",
    "problems",
    "warnings",
    "unchecked",
    "drained",
    "needs_restart",
]
WELL = "green: 3 voters, 3 online, quorum 2: works, tolerates 1 more failure"
IN_SHORT = "not checked: links between voters (--prove), writes (--write)"
UNCHECKED = [
    "whether the voters reach each other (--prove, moves the leadership)",
    "whether a database accepts writes, and the voters keep up (--write)",
]


def health(cluster: Sandbox, *arguments: str) -> tuple[str, int]:
    done = within("-s", ",".join(cluster.addresses), "--timeout", "2", "health", *arguments)
    assert done.stderr == ""
    return done.stdout, done.code


def test_a_cluster_that_is_well_exits_with_0(cluster: Sandbox) -> None:
    leader = cluster.addresses[leader_of(cluster) - 1]
    unchecked = "".join(f"not checked: {text}\n" for text in UNCHECKED)
    assert health(cluster) == (f"{WELL}\nleader: {leader}\n{IN_SHORT}\n", 0)
    assert within("-s", cluster.addresses[0], "health", "-v").stdout == f"{WELL}\nleader: {leader}\n{unchecked}"
    assert health(cluster, "-q", "--require-leader", "--max-latency", "5000") == (f"{WELL}\n", 0)
    stdout, code = health(cluster, "-q", "-f", "json")
    assert code == 0
    assert json.loads(stdout) == [
        dict(zip(KEYS, ["green", leader, 3, 3, 2, 1, [], [], UNCHECKED, [], []], strict=True))
        | {"write_succeeded": None, "local_write": None, "caught_up": None}
    ]
    assert health(cluster, "-f", "csv", "-H")[0].splitlines() == [
        ",".join([*KEYS, "write_succeeded"]),
        Facts(f'green,{leader},3,3,2,1,"",""', *UNCHECKED),
    ]


def test_a_voter_that_is_too_slow_is_not_well(cluster: Sandbox) -> None:
    stdout, code = health(cluster, "--max-latency", "0")
    assert code == 6
    assert stdout.startswith("degraded: 3 voters, 3 online")
    assert stdout.splitlines()[1] == f"leader: {cluster.addresses[leader_of(cluster) - 1]}"


def test_a_wait_that_was_not_for_green_names_the_option_that_is(cluster: Sandbox, database: str) -> None:
    words = "-s", ",".join(cluster.addresses), "health", "--max-latency", "0", "--wait", "1"
    done = within(*words)
    assert (done.code, done.stderr) == (6, Facts("--until-green"))
    assert within(*words, "-q").stderr == ""
    assert within(*words[:2], database, "CREATE TABLE t (a)").code == 0
    assert within(*words, database).stderr == Facts("--until-green --wait 1 --max-latency 0", database)


@pytest.mark.parametrize("limit", ["nan", "inf", "-1", "", "200ms"])
def test_a_latency_that_no_voter_can_exceed_or_keep_is_no_limit(limit: str) -> None:
    done = dqshell("-s", NOBODY, "health", "--max-latency", limit)
    assert done.code == 2
    assert done.stderr.endswith(f"expected a number of milliseconds, not {limit!r}\n")


def test_an_address_that_cluster_yaml_has_otherwise_is_a_warning(cluster: Sandbox, tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    nodes = [(cluster.nodes[0].id, "gone.invalid:1"), *((node.id, node.address) for node in cluster.nodes[1:])]
    path.write_text("".join(f"- {{ID: {id}, Address: '{address}', Role: 0}}\n" for id, address in nodes))
    done = within("-s", f"file://{path}", "--timeout", "2", "health")
    here = cluster.nodes[0]
    assert done.stdout == Facts(f"warning: cluster.yaml lists node {here.id:x} at gone.invalid:1", "may be outdated")
    assert done.code == 0


def test_servers_of_two_clusters_are_a_problem_and_are_not_changed(
    cluster: Sandbox, fresh_cluster: ClusterFactory
) -> None:
    other = fresh_cluster(1).addresses[0]
    leader = cluster.addresses[leader_of(cluster) - 1]
    servers = ",".join([*cluster.addresses, other])
    both = " and ".join(sorted([leader, other]))
    done = within("-s", servers, "health", "-q", "--require-leader")
    assert (done.stdout, done.code) == (
        f"{WELL.replace('green', 'degraded')}; {both} each lead a separate cluster\n",
        6,
    )
    for words in ["transfer"], ["drain", leader], ["undrain", leader], ["remove", other]:
        done = within("-s", servers, *words, "--yes")
        assert (done.stdout, done.code) == ("", 7)
        assert f"not done: {both} each lead a separate cluster" in done.stderr


@pytest.mark.timing
def test_failures_are_told_one_after_the_other(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    first, second = (number for number in (1, 2, 3) if number != leader)
    cluster.kill(first)
    down = f"{cluster.addresses[first - 1]} does not answer: cannot connect: connection refused"
    assert health(cluster, "-q") == (
        f"degraded: 3 voters, 2 online, quorum 2: works, tolerates 0 more failures; {down}\n",
        6,
    )
    assert health(cluster)[0] == Facts(f"leader: {cluster.addresses[leader - 1]}", "dqshell inspect DATA_DIR")
    assert within("inspect", cluster.nodes[first - 1].home).stdout == Facts(cluster.addresses[first - 1])
    cluster.pause(second)
    assert health(cluster, "--require-leader", "-q")[1] == 3, "it may claim to lead, but no majority says so"
    wait_until(lambda: health(cluster)[1] == 3, "a leader without a majority does not step down")
    stdout, _ = health(cluster)
    stopped, frozen = cluster.addresses[first - 1], cluster.addresses[second - 1]
    assert stdout.splitlines()[:2] == [
        "no quorum: 3 voters, 1 online, quorum 2: NO QUORUM, 1 more must come back",
        Facts("problem", "no leader", f"start {stopped}.", f"{frozen} accepts connections", "busy or frozen"),
    ]
    assert f"problem: {cluster.addresses[second - 1]} does not answer: handshake: no answer within 2 s" in stdout
    script = dqshell("-s", cluster.addresses[leader - 1], "--timeout", "1", "demo", ".health", ".print never")
    assert (script.code, "never" in script.stdout) == (3, False), "a script stops at it"
    cluster.kill(leader)
    cluster.kill(second)
    stdout, code = health(cluster)
    assert (stdout.splitlines()[0], code) == ("unknown: no node answers", 3)


def test_a_write_is_proved_and_leaves_nothing_behind(cluster: Sandbox, database: str) -> None:
    servers = ",".join(cluster.addresses)
    missing = within("-s", servers, "health", "--write", database)
    assert (missing.code, missing.stdout) == (7, "")
    assert f"there is no database '{database}'" in missing.stderr
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (x)")
        session.run("PRAGMA user_version = 7")
        before = [session.run(f"PRAGMA {name}").fetchall() for name in ("user_version", "schema_version", "page_count")]
        well = within("-s", servers, "health", "--write", database)
        assert (well.code, well.stdout.splitlines()[-1].startswith(f"a write to {database} took ")) == (0, True), well
        after = [session.run(f"PRAGMA {name}").fetchall() for name in ("user_version", "schema_version", "page_count")]
        assert after == before == [[(7,)], [(1,)], [(2,)]]

        session.run("BEGIN IMMEDIATE")
        assert within("-s", servers, "health", "-q").code == 0, "who does not write, does not notice"
        blocked = within("-s", servers, "health", "-q", "--write", database)
        assert blocked.code == 6
        assert blocked.stdout == Facts("transaction has blocked", f"'{database}'")


@pytest.mark.parametrize("arguments", [["--write"], ["--cluster-label", "x"]])
def test_an_option_without_what_it_needs_is_bad_usage(arguments: list[str]) -> None:
    assert dqshell("-s", NOBODY, "health", *arguments).code == 2
