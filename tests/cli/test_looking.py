"""The commands that look at a cluster give a short answer, and name only its members."""

import json

import pytest

from dqshell.cluster.status.events import ClusterWatch
from dqshell.cluster.status.health import Health
from dqshell.commands.framework.words import split_words
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.driver.routing.advice.absent import NotAwaited, Replaced
from dqshell.repl.dot_writer import PromptWriter
from tests.cli.program import within
from tests.cluster.views import voters
from tests.conftest import STEADY_LATENCY_MS
from tests.facts import Facts
from tests.memory import console
from tests.repl.terminal import ENTER, Terminal


def test_the_leader_is_known_by_its_whole_names_and_a_typo_is_not_a_no(fresh_cluster):
    [address] = fresh_cluster(1).addresses
    for name in address, "self", "127.0.0.1", "1", "0x1":
        done = within("-s", address, "leader", "--is", name)
        assert (done.code, done.stdout, done.stderr) == (0, "", "")
    for name in address[:-1], "slef", "":
        done = within("-s", address, "leader", "--is", name)
        assert (done.code, done.stderr) == (2, Facts("not a node", address))


@pytest.mark.slow
def test_a_removed_node_is_not_listed_because_a_spare_still_names_it(fresh_cluster):
    cluster = fresh_cluster(5, latency_ms=STEADY_LATENCY_MS)
    first, *_, spare, removed = cluster.addresses
    assert within("-s", first, "assign", "--yes", spare, "spare").code == 0
    cluster.kill(5)
    assert within("-s", first, "remove", "--yes", removed).code == 0
    rows = json.loads(within("-s", first, "nodes", "-f", "json").stdout)
    assert removed in rows[3]["says_members"]
    assert [row["address"] for row in rows] == list(cluster.addresses[:4])
    assert within("-s", f"{first},{removed}", "leader", "--is", removed).code == 2


@pytest.mark.slow
def test_the_hint_of_health_at_the_prompt_can_be_typed_there(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    first, _, dead = cluster.addresses
    assert within("-s", first, "shop", "CREATE TABLE t (a)").code == 0
    with Terminal("-s", first, "shop", home=tmp_path, columns=80) as terminal:
        terminal.prompt()
        cluster.kill(3)
        lines = terminal.run(".health")
        terminal.run(f"{lines[-1].strip()} --yes")
        assert dead not in within("-s", first, "nodes").stdout
        terminal.clear()
        terminal.type(f".health{ENTER}DROP TABLE t;{ENTER}")  # two voters are a problem, too
        terminal.expect("1 later statement was not run")


@pytest.mark.slow
def test_csv_has_all_columns_even_on_a_terminal(cluster, tmp_path):
    with Terminal("-s", cluster.addresses[0], "nodes", "-f", "csv", "-H", home=tmp_path, columns=80) as terminal:
        terminal.expect("id,address,role,leader,online,latency_ms,failure_domain")


def test_a_dot_command_is_suggested_only_if_it_means_the_same():
    words = ["--exec", "ssh {host} 'echo a\\b'", "n1.invalid:1"]
    with Session(["n1.invalid:1"], "shop") as session:
        writer = PromptWriter(Interpreter(session, console()))
        assert split_words(writer.dqshell_command(("rolling-restart", *words)), "") == [".rolling-restart", *words]
        for needs_a_shell in ("health", "-s", "n1.invalid:1"), ("drain", "--help"), ("backup", "shop", "FILE"):
            assert writer.dqshell_command(needs_a_shell) == " ".join(["dqshell", *needs_a_shell])


def test_a_person_is_not_told_that_a_replaced_node_does_not_answer():
    cluster = voters(3)
    cluster.nodes[2].error = Replaced("it leads a cluster of its own")
    text = "n3.invalid:1 is lost to this cluster: it leads a cluster of its own"
    assert ("problem", text) in Health(cluster.view, {}, None).remarks(on_terminal=True)
    assert text in map(str, ClusterWatch().see(cluster.view, 0.0))


def test_a_machine_that_is_switched_off_takes_at_most_60_words():
    cluster = voters(3)
    cluster.kill(3)
    cluster.nodes[2].error = NotAwaited("no answer within 2.0 s")
    health = Health(cluster.view, {}, None)
    assert len(" ".join([health.summary, *map(": ".join, health.remarks())]).split()) <= 60


def test_a_script_gets_the_answer_of_a_dry_run_only_on_request(cluster):
    words = "-s", ",".join(cluster.addresses), "weight", "--dry-run", cluster.addresses[0], "77"
    plain, verbose = within(*words), within(*words, "-v")
    assert (plain.code, plain.stderr, plain.stdout) == (0, "", verbose.stdout)
    assert "Nothing was changed. A real run would go ahead." in verbose.stderr
