"""`health`, the metrics, `report`, `doctor` and `nodes --watch` agree about each kind of finding."""

import json
import shlex
from unittest.mock import Mock

import pytest

from dqshell.cluster.status.health_findings import HealthFindings
from dqshell.commands.framework.call import PromptCall
from dqshell.driver import Connection, Network, Session
from dqshell.driver.routing.advice.finding import Finding
from dqshell.monitoring import watch
from dqshell.monitoring.context import CheckScope
from dqshell.monitoring.examination import ExtraFindings
from dqshell.render.value_text import markdown_cell
from tests.cli.program import command, surroundings
from tests.cli.test_metrics import samples
from tests.cluster.views import voters
from tests.config.machines import cluster_yaml, write
from tests.conftest import server_version
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.screen import Screen

RESTORE = "CREATE TABLE dqshell_restore_0123abcd AS SELECT 'b.db' AS file"


def with_incus(sql):
    def scene(machine):
        machine.install("incus")
        machine.sql(sql)

    return scene


def stopped_voter(machine):
    machine.sql("CREATE TABLE books (title)")
    assert machine.health()["state"] == "green"
    machine.cluster.kill(leader_of(machine.cluster) % 3 + 1)


def failed_join(machine):
    """The files of go-dqlite's app after a reinstallation: a new id at the old address."""
    machine.sql("CREATE TABLE books (title)")
    addresses, ids = machine.cluster.addresses, [node.id for node in machine.cluster.nodes]
    write(machine.home, "app/cluster.yaml", cluster_yaml(addresses, ids))
    write(machine.home, "app/info.yaml", f"ID: 77\nAddress: {addresses[0]}\n")
    machine.words = ["-s", f"file://{machine.home}/app/cluster.yaml"]
    write(machine.home, "app/join")


def emptied_file(machine):
    machine.install("incus")
    write(machine.directory, "database/global/cluster.yaml", "")


def replaced_certificate(machine):
    machine.install("incus")
    machine.replace_certificate()


def overdue_compaction(machine):
    machine.sql(
        "CREATE TABLE kine (id INTEGER PRIMARY KEY, name, created, deleted, prev_revision, lease, value, old_value)",
        "INSERT INTO kine (id, name) VALUES (50000, '/registry/health')",
    )


def forgotten_drain(machine):
    machine.sql("CREATE TABLE books (title)")
    number = leader_of(machine.cluster) % 3 + 1
    address = machine.cluster.addresses[number - 1]
    assert machine.dqshell("weight", address, "5").code == 0
    assert machine.dqshell("drain", "--yes", "--no-proof", address).code == 0
    machine.cluster.stop(number)
    machine.cluster.start(number)


# For each kind of finding: how to cause it, the list in which `health` has it, and some of its words.
SCENES = {
    "voter": (stopped_voter, "problems", "does not answer"),
    "configured database": (lambda machine: machine.sql(RESTORE), "problems", "unfinished restore"),
    "missing database": (lambda machine: None, "unchecked", "may not exist"),
    "kubernetes": (overdue_compaction, "problems", "compaction"),
    "local node": (failed_join, "problems", "cannot join"),
    "files of the local node": (emptied_file, "warnings", "cluster.yaml is empty"),
    "certificate": (replaced_certificate, "problems", "server.crt"),
    "members": (with_incus("UPDATE nodes SET schema = 69 WHERE id = 2"), "problems", "upgrade is half done"),
    "evacuation": (with_incus("UPDATE nodes SET state = 3 WHERE id = 2"), "warnings", "is being evacuated"),
    "unknown state": (with_incus("UPDATE nodes SET state = 9 WHERE id = 2"), "unchecked", "does not know"),
    "maintenance": (forgotten_drain, "warnings", "was drained on this machine"),
}


def line_of_the_watch(machine):
    words = command(*machine.words, "nodes", "--watch")
    with Screen(words, surroundings(TERM="xterm", **machine.variables), machine.home, columns=1200) as screen:
        screen.wait_for(lambda: "latency" in screen.received, "the table")
        return "".join(cell.data for cell in screen.cells(1))


@pytest.mark.parametrize("kind", SCENES)
def test_all_five_agree(machine, kind):
    cause, key, words = SCENES[kind]
    cause(machine)
    found = machine.health()
    assert Facts(words) in found[key]
    assert found["state"] == ("degraded" if key == "problems" else "green")

    label = '{cluster="incus"}' if "-C" in machine.words else ""
    metrics = samples(machine.dqshell("health", "-f", "prometheus").stdout)
    assert metrics[f"dqlite_healthy{label}"] == (found["state"] == "green")

    sections = json.loads(machine.dqshell("report", "-f", "json").stdout)
    summary, *remarks = next(section["lines"] for section in sections if section["section"] == "Health")
    assert summary.startswith(f"**{found['state']}:")
    labels = {"problems": "problem", "warnings": "warning", "unchecked": "not checked"}
    if found["problems"]:  # as on a terminal, the tests that need an option are then left out
        found["unchecked"] = [text for text in found["unchecked"] if "(--prove" not in text and "(--write" not in text]
    remarks = [line.replace("(health --", "(--") for line in remarks]
    expected = [f"- {labels[key]}: {markdown_cell(' '.join(text.split()))}" for key in labels for text in found[key]]
    expected = [line.replace("\\|", "|") for line in expected]  # a command with `||` must stay as it is
    assert [line for line in remarks if not line.startswith("- hint:")] == expected

    *_, of_doctor = json.loads(machine.dqshell("doctor", "-f", "json").stdout)
    assert of_doctor["state"] == ("ok" if found["state"] == "green" else "warning")
    assert machine.dqshell("health", "-q").stdout == f"{of_doctor['found']}\n"
    assert of_doctor["found"] == Facts(words)
    assert line_of_the_watch(machine).replace("`", "") == of_doctor["found"].replace("`", "")


def test_the_first_probe_of_a_degraded_cluster_reads_the_database(machine):
    machine.sql(RESTORE)
    machine.words, machine.variables["DQSHELL_SERVERS"] = [], ",".join(machine.cluster.addresses)
    machine.cluster.kill(leader_of(machine.cluster) % 3 + 1)
    assert Facts("unfinished restore") in machine.health()["problems"]
    assert "dqlite_database_size_bytes{" in machine.dqshell("health", "-f", "prometheus").stdout


def test_the_prompt_does_not_doubt_the_database_in_use(machine, copies, monkeypatch):
    machine.variables["DQSHELL_CREATE"] = "true"  # as in the sandbox, whose names are not remembered
    machine.cluster.kill(leader_of(machine.cluster) % 3 + 1)
    begin = PromptCall.__init__  # up to dqlite 1.18.2, the session has checked its name by then
    monkeypatch.setattr(PromptCall, "__init__", lambda *arguments: copies.clear() or begin(*arguments))
    done = machine.dqshell("-e", "CREATE TABLE books (title)", "-e", ".health")
    assert ("degraded" in done.stdout, "'shop'" in done.stdout, copies) == (True, False, []), done


def test_a_restore_may_block_writes_and_the_advised_command_tells(machine):
    machine.sql("CREATE TABLE books (title)", RESTORE)
    machine.variables.update(DQSHELL_READONLY="true", DQSHELL_BUSY_TIMEOUT="0.1")
    [doubt] = [text for text in machine.health()["unchecked"] if "restore blocks" in text]
    words = shlex.split(doubt.partition("run: dqshell")[2])
    machine.words = []
    with Session(machine.cluster.addresses, machine.database) as session:
        session.run("BEGIN IMMEDIATE")
        done = machine.dqshell(*words)
    assert (done.code, done.stdout) == (6, Facts("has blocked all writes", "unfinished restore")), done
    assert "whether the restore blocks" not in done.stdout
    option = " --unsafe" if server_version() >= (1, 18, 3) else ""
    assert f"`dqshell transfer{option} --away-from " in done.stdout or "Do not transfer" in done.stdout


@pytest.fixture
def copies(monkeypatch):
    """The names of the databases that nodes were asked to copy."""
    names = []
    dump = Connection.dump
    monkeypatch.setattr(Connection, "dump", lambda self, name: names.append(name) or dump(self, name))
    return names


def test_the_name_of_the_configured_database_is_checked_only_once(machine, copies):
    machine.sql("CREATE TABLE books (title)")
    assert machine.health()["unchecked"] == [Facts("--prove"), Facts("--write")]
    copies.clear()
    assert (machine.health()["state"], copies) == ("green", [])


def test_no_copy_is_made_unasked_if_the_answer_cannot_be_remembered(machine, copies, monkeypatch):
    machine.sql(RESTORE)
    monkeypatch.setattr("dqshell.config.settings.databases", lambda: "/proc/databases")
    needs_copy = server_version() < (1, 18, 3)
    assert (Facts("shop", "cannot save the answer") in machine.health()["unchecked"]) == needs_copy
    assert ("database_size_bytes{" in machine.dqshell("health", "-f", "prometheus").stdout) != needs_copy
    assert (machine.dqshell("report").code, copies) == (0, [])
    assert machine.dqshell("health", "shop").stdout == Facts("unfinished restore")


def test_a_watch_gathers_again_only_after_some_time_or_a_change(monkeypatch):
    members = Mock(members=[], names={})
    gather = Mock(return_value=ExtraFindings(CheckScope(), HealthFindings(), members))
    monkeypatch.setattr(watch, "gather", gather)
    examiner = watch._Examiner(Mock(target=Mock(listed={}, network=Network())))
    cluster = voters(3)
    for _ in range(5):
        examiner.examine(cluster.view, 0.0)
    assert gather.call_count == 1
    monkeypatch.setattr(watch, "_GATHER_EVERY_SECONDS", 0.0)
    cluster.kill(3)
    assert examiner.examine(cluster.view, 0.0).health.state == "degraded"
    examiner.examine(cluster.view, 0.0)
    assert gather.call_count == 3


def test_a_report_does_not_repeat_the_commands_of_a_rolling_restart(machine, monkeypatch):
    advice = "To continue it on this machine, run: dqshell rolling-restart --exec 'sshpass -p hunter2 ssh {host}'"
    monkeypatch.setattr("dqshell.monitoring.examination.unfinished_maintenance", lambda _: [Finding("x", advice)])
    assert "hunter2" in machine.dqshell("health").stdout
    report = machine.dqshell("report").stdout
    assert ("rolling-restart" in report, "hunter2" in report) == (True, False)


def test_an_anonymous_report_hides_the_directory_and_the_members_in_findings(machine, monkeypatch):
    replaced_certificate(machine)
    monkeypatch.chdir(machine.home)
    node = machine.cluster.nodes[0]
    write(machine.home, "ann acme/info.yaml", f"ID: {node.id}\nAddress: {node.address}\n")
    write(machine.home, "ann acme/cluster.yaml", "")
    report = machine.dqshell("report", "--anonymous", "--directory", "ann acme").stdout
    assert report == Facts("is empty", "is not one that")
    hidden = "acme", "m1", "127.0.0.1", machine.home.name
    assert [line for line in report.splitlines() if any(word in line for word in hidden)] == []
