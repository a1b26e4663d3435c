"""`nodes` is read by grep, awk, cut and read, and the ids that it prints are given to other commands."""

import json
import subprocess

import pytest

from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.driver import Connection
from dqshell.monitoring import node_table
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.cluster.views import voters
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.memory import console, said


def through(command, text):
    return subprocess.run(["sh", "-c", command], input=text, capture_output=True, text=True, check=True).stdout.split()


def fields(text):
    """The fields of each line, about which cut and awk must agree."""
    rows = [line.split("\t") for line in text.splitlines()]
    assert rows == [line.split() for line in text.splitlines()]
    assert {len(row) for row in rows} == {5}
    return rows


def test_the_usual_tools_find_what_a_terminal_shows(fresh_cluster):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    number = leader_of(cluster)
    leader, dead = cluster.addresses[number - 1], cluster.addresses[number % 3]
    healthy = within("-s", leader, "nodes")
    assert (len(fields(healthy.stdout)), healthy.stderr) == (3, "")
    cluster.kill(number % 3 + 1)
    done = within("-s", f"{leader},{NOBODY}", "nodes")
    assert (done.code, done.stderr) == (0, Facts(dead, "connection refused"))
    assert fields(done.stdout)[3] == ["-", NOBODY, "-", "non-member", "-"]
    assert through("grep leader | cut -f2", done.stdout) == [leader]
    assert through("grep -c voter", done.stdout) == ["3"]
    assert through(f"grep -F {dead} | awk '{{print $4}}'", done.stdout) == ["DOWN"]
    loop = 'while read id address role state name; do echo "$address=$name"; done'
    assert through(loop, done.stdout) == [f"{address}=-" for address in [*cluster.addresses, NOBODY]]

    cluster.kill(number)
    done = within("-s", ",".join(cluster.addresses), "nodes")
    assert (done.code, sorted(row[3] for row in fields(done.stdout))) == (3, ["DOWN", "DOWN", "online"])


def test_no_state_or_name_makes_another_field():
    cluster = voters(3)
    cluster.nodes[0].weight = DRAINED_WEIGHT
    cluster.nodes[2].named_leader = ""
    view = cluster.view
    view.names = lambda: {"n1.invalid:1": "m1", "n2.invalid:1": "two\twords\n"}
    pipe = console()
    node_table._show_in_a_pipe(pipe, view)
    rows = fields(said(pipe.environment.stdout))
    assert [row[3:] for row in rows] == [["leader,DRAINED", "m1"], ["follower", "two_words"], ["CUT-OFF", "-"]]


def test_only_a_chosen_format_has_all_fields(cluster, database, tmp_path):
    def run(*words, **more):
        return within("-s", cluster.addresses[0], *words, **more).stdout

    config = tmp_path / "config.toml"
    config.write_text('[shell]\nmode = "csv"\n')  # it is only for a terminal
    assert fields(run("nodes", "-H"))[0] == ["id", "address", "role", "state", "name"]
    for text in run(database, ".nodes"), run(database, stdin=".nodes\n"), run("nodes", DQSHELL_CONFIG=str(config)):
        assert [row[1] for row in fields(text)] == cluster.addresses
    for words in ["-f", "list", "nodes"], ["-f", "list", database, ".nodes"], [database, ".mode list", ".nodes"]:
        assert run("-H", *words).splitlines()[0].replace("|", ",").endswith(",drained,needs_restart,name")


@pytest.mark.parametrize("id", [10, 16, 4711, 0x1234567890123456, 0xFEDCBA9876543210])
def test_an_id_is_copied_from_each_output(fresh_cluster, id):
    [address] = fresh_cluster(1).addresses

    def run(*words):
        done = within("-s", address, *words)
        assert done.code == 0, done
        return done.stdout

    def listed():
        with Connection.connect(address) as connection:
            return {member.id for member in connection.cluster()}

    add = "add", "--yes", "--force", NOBODY, "--id"
    run(*add, str(id))
    assert "is a spare already" in run("assign", run("shop", ".cluster").split()[1].split("|")[0], "spare")
    assert "is a spare already" in run(*add, run("shop", ".cluster").split()[1].split("|")[0])
    for copied in fields(run("nodes"))[1][0], json.loads(run("nodes", "-f", "json"))[1]["id"]:
        run("remove", "--yes", copied)
        assert id not in listed()
        run(*add, copied)
        assert id in listed()


def test_the_ids_10_and_16_are_never_confused(fresh_cluster, free_port):
    servers = "-s", fresh_cluster(1).addresses[0]
    for id in 10, 16:
        assert within(*servers, "add", "--yes", "--force", f"127.0.0.{id}:{free_port}", "--id", str(id)).code == 0
    for id, address, *_ in fields(within(*servers, "nodes").stdout)[1:]:
        assert within(*servers, "assign", id, "spare").stdout == Facts(f"{address} is a spare already")
    done = within(*servers, "remove", "--yes", "10")  # JSON writes the one like that, and `.cluster` the other
    assert (done.code, done.stderr) == (2, Facts("more than one", "(id a)", "(id 0x10)"))
