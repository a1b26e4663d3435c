"""nodes, leader and transfer, from a script's point of view."""

import json
import re
from pathlib import Path
from time import monotonic

import pytest

from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import Running, dqshell, on_terminal, within
from tests.cluster.known import allowing_checks
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of, leads, wait_until
from tests.facts import Facts
from tests.limits import AT_ONCE

pytestmark = pytest.mark.slow

KEYS = [
    "id",
    "address",
    "role",
    "leader",
    "online",
    "latency_ms",
    "failure_domain",
    "weight",
    "says_leader",
    "says_members",
    "error",
    "release",
    "drained",
    "needs_restart",
    "name",
]


def wait_for_an_attempt(trace: Path, address: str) -> None:
    """The socket of a refused connection is gone so soon that a busy machine may never see it."""
    wait_until(lambda: trace.exists() and address in trace.read_text(), "it does not ask")


def test_nodes_in_json_has_a_fixed_set_of_keys_for_every_node(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=600)  # a leader without a majority leads on for 9 s
    leader = leader_of(cluster)
    dead, frozen = (number for number in (1, 2, 3) if number != leader)
    cluster.kill(dead)
    cluster.pause(frozen)
    begun = monotonic()
    done = dqshell("-s", cluster.addresses[leader - 1], "--timeout", "2", "nodes", "-f", "json")
    assert monotonic() - begun < AT_ONCE
    rows = json.loads(done.stdout)
    assert [list(row) for row in rows] == [KEYS] * 3
    assert [row["id"] for row in rows] == [str(node.id) for node in cluster.nodes], "ids are texts: jq rounds numbers"
    assert [row["address"] for row in rows] == cluster.addresses
    assert [row["role"] for row in rows] == ["voter"] * 3
    assert [row["leader"] for row in rows] == [node.number == leader for node in cluster.nodes]
    assert [row["online"] for row in rows] == [node.number == leader for node in cluster.nodes]
    assert rows[dead - 1]["error"] == "cannot connect: connection refused"
    assert rows[frozen - 1]["error"] == "handshake: no answer within 2 s"
    assert rows[leader - 1]["error"] is None
    assert isinstance(rows[leader - 1]["latency_ms"], float)
    assert rows[dead - 1]["latency_ms"] is None


@pytest.mark.timing
def test_where_one_node_answers_the_way_to_them_is_not_doubted(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(2)
    survivor = leader_of(cluster)
    cluster.pause(3 - survivor)
    wait_until(lambda: not leads(cluster.addresses[survivor - 1]), "it leads without a majority")
    done = within("-s", cluster.addresses[survivor - 1], "--timeout", "0.5", "nodes")
    assert done.code == 3
    assert "no answer within 0.5 s" in done.stderr
    assert "TLS" not in done.stderr


def test_nodes_in_other_formats_shows_the_same(cluster: Sandbox) -> None:
    leader = leader_of(cluster)
    as_list = within("-s", cluster.addresses[0], "nodes", "-f", "list").stdout.splitlines()
    assert len(as_list) == 3
    for node, line in zip(cluster.nodes, as_list, strict=True):
        cells = line.split("|")
        assert cells[:5] == [str(node.id), node.address, "voter", "yes" if node.number == leader else "no", "yes"]
        assert len(cells) == len(KEYS)
    csv = within("-s", cluster.addresses[0], "nodes", "-f", "csv", "-H").stdout.splitlines()
    assert csv[0] == ",".join(KEYS)
    assert len(csv) == 4
    table = within("-s", cluster.addresses[0], "-f", "table", "nodes").stdout.splitlines()
    assert [cell.strip() for cell in table[1].split("|")[1:-1]] == KEYS


def test_leader_prints_its_address_and_nothing_else(cluster: Sandbox) -> None:
    leader = cluster.addresses[leader_of(cluster) - 1]
    for arguments in (["-s", cluster.addresses[0], "leader"], ["leader", "-s", ",".join(cluster.addresses)]):
        done = dqshell(*arguments)
        assert (done.stdout, done.stderr, done.code) == (f"{leader}\n", "", 0)


def test_verbose_says_who_was_asked(cluster: Sandbox) -> None:
    leader = cluster.addresses[leader_of(cluster) - 1]
    for words in ["nodes"], ["health"], ["leader"], ["transfer", leader], ["describe", leader]:
        done = within("-s", ",".join(cluster.addresses), "-v", *words)
        assert done.code == 0
        assert done.first.startswith(("detail: asked all nodes: 127", "detail: looked for the leader: 127"))
        assert f"{leader}: leads" in done.first


def test_leader_follows_from_whichever_node_is_asked(cluster: Sandbox) -> None:
    leader = leader_of(cluster)
    port = cluster.addresses[leader % 3].rpartition(":")[2]
    assert dqshell("-s", f"localhost:{port}", "leader").stdout == f"{cluster.addresses[leader - 1]}\n"


def test_transfer_moves_it_once_and_says_how_long_nobody_led(cluster: Sandbox, database: str) -> None:
    assert within("-s", cluster.addresses[0], database, "CREATE TABLE t (n)").code == 0  # to check the new leader with
    old = leader_of(cluster)
    target = cluster.addresses[old % 3]
    done = dqshell("-s", ",".join(cluster.addresses), "transfer", "-v", "--yes", target, DQSHELL_DATABASE=database)
    assert done.code == 0
    assert done.stdout == f"{target} leads now, instead of {cluster.addresses[old - 1]}.\n"
    assert re.search(rf"{cluster.addresses[old - 1]} -> {target}, no leader for \d+ ms", done.stderr)
    assert "warning" not in done.stderr
    assert dqshell("-s", cluster.addresses[0], "leader").stdout == f"{target}\n"
    again = dqshell("-s", ",".join(cluster.addresses), "transfer", target)
    assert (again.code, again.stdout) == (0, f"{target} leads already\n"), "nothing to confirm where nothing is done"


def test_a_transfer_can_be_tied_to_who_leads_and_only_be_shown(cluster: Sandbox) -> None:
    leader = leader_of(allowing_checks(cluster))
    here, there = cluster.addresses[leader - 1], cluster.addresses[leader % 3]
    servers = ("-s", ",".join(cluster.addresses))
    shown = within(*servers, "transfer", "--dry-run", there)
    assert shown.stdout.startswith(f"leadership would move from {here} to {there}\n")
    assert within(*servers, "plan", "transfer", there).stdout == shown.stdout
    other = within(*servers, "transfer", "--yes", "--expect-leader", there, there)
    assert (other.code, other.first) == (7, f"error: {here} leads, not {there}, so the leadership was not moved")
    idle = within(*servers, "transfer", "--away-from", there)
    assert (idle.code, idle.stdout) == (0, f"{here} leads already\n"), "nothing to confirm where nothing is done"
    assert leader_of(cluster) == leader, "nothing has happened so far"
    moved = within(*servers, "transfer", "--yes", "--away-from", here, "--expect-leader", here)
    assert (moved.code, moved.stdout) == (0, Facts(f"leads now, instead of {here}"))
    assert leader_of(cluster) != leader


@pytest.mark.timing
def test_a_leader_without_a_majority_is_doubted_and_with_fresh_refused(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3)
    leader = leader_of(cluster)
    address = cluster.addresses[leader - 1]
    assert within("-s", address, "leader", "--fresh").stdout == f"{address}\n"
    for number in {1, 2, 3} - {leader}:
        cluster.kill(number)
    done, fresh = within("-s", address, "leader"), within("-s", address, "leader", "--fresh")
    assert (done.code, done.stdout, "no majority" in done.stderr) == (0, f"{address}\n", True)
    assert (fresh.code, fresh.stdout) == (3, "")


def test_leader_is_waited_for_or_is_not(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(1)
    address, id = cluster.addresses[0], str(cluster.nodes[0].id)
    assert within("-s", address, "leader", "--id").stdout == f"{id}\n"
    assert within("-s", address, "leader", "--wait", "0").stdout == f"{address}\n", "each is asked once"
    cluster.kill(1)
    for options in ([], ["--wait", "0"], ["--wait", "0.3"]):
        assert within("-s", address, "leader", *options).code == 3
    with Running("-s", address, "leader", "--wait", "100", "--trace", str(tmp_path / "trace")) as waiting:
        wait_for_an_attempt(tmp_path / "trace", address)
        cluster.start(1)
        assert waiting.finish().stdout == f"{address}\n", "also for a node that is not there yet"


def test_a_whole_cluster_that_is_known_is_waited_for(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(3)
    address = cluster.addresses[0]
    assert within("-s", address, "leader").code == 0
    for number in 1, 2, 3:
        cluster.kill(number)
    assert within("-s", address, "leader").code == 3
    with Running("-s", address, "leader", "--wait", "100", "--trace", str(tmp_path / "trace")) as waiting:
        wait_for_an_attempt(tmp_path / "trace", address)
        for number in 1, 2, 3:
            cluster.start(number)
        assert waiting.finish().stdout.strip() in cluster.addresses


def test_a_transfer_waits_for_an_election_that_is_under_way(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    leader = leader_of(cluster)
    dead, (one, other) = (
        cluster.addresses[leader - 1],
        (a for a in cluster.addresses if a != cluster.addresses[leader - 1]),
    )
    cluster.kill(leader)
    done = within("-s", ",".join(cluster.addresses), "transfer", "--yes", "--away-from", dead)
    assert (done.code, done.stdout) in [(0, f"{one} leads already\n"), (0, f"{other} leads already\n")]
    cluster.kill(leader % 3 + 1)
    done = within("-s", ",".join(cluster.addresses), "transfer", "--yes")
    assert (done.code, done.first) == (3, "error: 3 voters, 1 online, quorum 2: NO QUORUM, 1 more must come back")


def test_the_dot_commands_do_the_same_as_the_commands(cluster: Sandbox, database: str) -> None:
    servers = ",".join(cluster.addresses)
    leader = leader_of(cluster)
    target = cluster.addresses[leader % 3]
    done = dqshell(
        *("-s", servers, "--yes", database),
        *("SELECT 'here'", ".leader", f".transfer {target}", ".leader", f".transfer {target}", "SELECT 'still here'"),
        *(".mode json", ".nodes"),
    )
    assert done.code == 0, done
    lines = done.stdout.splitlines()
    assert lines[:2] == ["here", cluster.addresses[leader - 1]]
    assert lines[2] == f"{target} leads now, instead of {cluster.addresses[leader - 1]}."
    assert lines[3:6] == [target, f"{target} leads already", "still here"]
    assert [list(row) for row in json.loads("\n".join(lines[6:]))] == [KEYS] * 3
    assert f"notice: leadership was transferred. dqshell has reconnected to {target}" in done.stderr


def test_a_piped_transfer_needs_yes(cluster: Sandbox, database: str) -> None:
    leader = leader_of(cluster)
    done = dqshell("-s", cluster.addresses[0], database, stdin="CREATE TABLE t (a);\n.transfer\nSELECT 1;\n")
    assert (done.code, done.stdout) == (7, "")
    assert "error: line 2: not done without confirmation. The question is: " in done.stderr
    assert leader_of(cluster) == leader


def test_cluster_prints_what_programs_parse(cluster: Sandbox, database: str) -> None:
    done = within("-s", cluster.addresses[0], database, ".cluster")
    assert done.stdout == "".join(f"{node.id:x}|{node.address}|voter\n" for node in cluster.nodes)
    done = within("-s", cluster.addresses[0], database, "-f", "json", ".cluster")
    assert json.loads(done.stdout) == [{"ID": node.id, "Address": node.address, "Role": 0} for node in cluster.nodes]
    done = within("-s", cluster.addresses[0], database, "-f", "jsonl", ".cluster")
    assert [json.loads(line)["address"] for line in done.stdout.splitlines()] == cluster.addresses


@pytest.mark.parametrize("command", ["nodes", "leader", "transfer"])
def test_options_stand_before_or_behind_the_command(command: str, cluster: Sandbox) -> None:
    options = ["-s", ",".join(cluster.addresses), "--timeout", "4", "--wait=5"]
    words = [command] + (["--yes"] if command == "transfer" else [])
    for arguments in ([*options, *words], [*words, *options], [*options[:2], *words, *options[2:]]):
        assert within(*arguments).code == 0


def test_numbers_are_aligned_to_the_right_only_on_a_terminal(cluster: Sandbox) -> None:
    nodes = ("-s", ",".join([*cluster.addresses, NOBODY]), "nodes")  # NOBODY has no latency
    assert len(re.findall(r"\|  +\d+\.\d+ \|", on_terminal(*nodes).stdout)) == len(cluster.addresses)
    assert len(re.findall(r"\| \d+\.\d+  +\|", within(*nodes, "-f", "table").stdout)) == len(cluster.addresses)
