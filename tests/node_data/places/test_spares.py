"""A node that its application has made a spare. Its log still calls it a voter."""

import json
import os
import shutil
import sqlite3
import time
from contextlib import closing

import pytest

from dqshell.data_directory.configuration import RaftConfiguration
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.errors.classes import Cancelled
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.archive.recorded_node import THREE, RecordedNode, rows_at

pytestmark = pytest.mark.usefixtures("no_route_out")

OWN = THREE.members[1]
LONG_AGO = 1_700_000_000


def as_go_dqlite(path, role, id=OWN.id):
    (path / "info.yaml").write_text(f"Address: {OWN.address}\nID: {id}\nRole: 0\n")
    roles = {1: VOTER} if role is None else {1: VOTER, id: role}
    lines = [f"- Address: n{number}.invalid:9001\n  ID: {number}\n  Role: {one}\n" for number, one in roles.items()]
    (path / "cluster.yaml").write_text("".join(lines))
    return path / "cluster.yaml"


def as_lxd(path, role):
    local = path.parent / "local.db"
    local.unlink(missing_ok=True)
    with closing(sqlite3.connect(local)) as database:
        database.executescript(
            "CREATE TABLE config(key, value); CREATE TABLE raft_nodes(id, address, role, name);"
            f"INSERT INTO config VALUES ('cluster.https_address', '{OWN.address}');"
            f"INSERT INTO raft_nodes VALUES (1, 'n1.invalid:9001', 0, 'm1'), (2, '{OWN.address}', {role}, 'm2')"
        )
    return local


BOTH = pytest.mark.parametrize("give_role", [as_go_dqlite, as_lxd])


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    made = RecordedNode(tmp_path / "member")
    made.fill(3)
    made.save()
    return made


def archive(node, *options):
    return within("-q", "archive", str(node.path), "to", *options)


def last_run():
    return json.loads(within("archive", "--status", "to", "-f", "json").stdout)["last_run_timestamp_seconds"]


def inspected(path):
    return json.loads(within("inspect", str(path), "-f", "json").stdout)[0]


@BOTH
def test_the_archive_takes_what_there_is_and_then_fails(node, give_role):
    name = give_role(node.path, SPARE).name
    done = archive(node)
    assert (done.code, done.stderr) == (0, Facts("spare", name))
    assert rows_at("to", node.last) == node.states[-1]
    os.utime("to", (LONG_AGO, LONG_AGO))
    (node.path / "failure-domain").write_text("1")  # saving this must not silence the alert
    done = archive(node)
    assert (done.code, done.stderr, last_run()) == (1, Facts("spare"), LONG_AGO)


def test_the_archive_of_a_removed_node_fails(node):
    as_go_dqlite(node.path, None)
    archive(node)
    done = archive(node)
    assert (done.code, done.stderr) == (1, Facts("no longer a member"))


@BOTH
@pytest.mark.parametrize("role", [VOTER, STANDBY])
def test_an_idle_node_that_gets_changes_passes(node, give_role, role):
    give_role(node.path, role)
    archive(node)
    os.utime("to", (LONG_AGO, LONG_AGO))
    done = archive(node)
    assert (done.code, done.stderr, last_run() > LONG_AGO) == (0, "", True)


def test_every_goes_on_and_raises_the_alert_until_the_node_is_promoted(node, monkeypatch):
    roles = [SPARE, None, None, VOTER]
    renewed = []

    def between_runs(_seconds):
        renewed.append(os.stat("to").st_mtime > LONG_AGO)
        os.utime("to", (LONG_AGO, LONG_AGO))
        if not roles:
            raise Cancelled("interrupted")
        if (role := roles.pop(0)) is not None:
            as_go_dqlite(node.path, role)

    as_go_dqlite(node.path, VOTER)
    monkeypatch.setattr("dqshell.system.clock.sleep", between_runs)
    monkeypatch.setattr("dqshell.tools.archive.commands.time", lambda: time.time() + 1)  # the files are at rest
    assert archive(node, "--every", "5").stderr == Facts("spare")
    assert renewed == [True, False, False, False, True]


@BOTH
def test_a_list_from_before_the_last_entry_does_not_count(node, give_role):
    for path in give_role(node.path, SPARE), *node.path.iterdir():
        if path.name != "open-1":
            os.utime(path, (LONG_AGO, LONG_AGO))
    assert [archive(node).code, archive(node).code, inspected(node.path)["role"]] == [0, 0, "voter"]


def test_the_times_of_a_careless_copy_do_not_make_a_voter(node):
    as_go_dqlite(node.path, SPARE)
    (node.path / "open-2").write_bytes(bytes(4096))
    for seconds, path in enumerate(sorted(node.path.iterdir()), LONG_AGO):
        os.utime(path, (seconds, seconds))
    assert inspected(node.path)["role"] == "spare"


def test_the_only_voter_is_no_spare(tmp_path):
    alone = RecordedNode(tmp_path, RaftConfiguration((OWN,), 1))
    alone.save()
    as_go_dqlite(alone.path, SPARE)
    assert inspected(alone.path)["role"] == "voter"


@pytest.mark.parametrize("text", ["", "[", "7", "- a", "- {ID: 2, Role: []}", "- {ID: 0, Address: a, Role: 0}"])
def test_a_list_without_roles_says_nothing(node, text):
    as_go_dqlite(node.path, SPARE).write_text(text)
    done = within("-q", "library", "SELECT 1", "--directory", str(node.path))
    assert (done.code, done.stderr) == (0, "")


@BOTH
@pytest.mark.parametrize(
    "words",
    [
        ("history",),
        ("history", "--undo", "5"),
        ("backup", "library", "copy.db"),
        ("backup", "library", "copy.db", "--at", "now"),
        ("library", "SELECT 1"),
        ("compare", "--directory", "other"),
    ],
)
def test_each_reader_says_that_the_data_may_be_old(node, give_role, words):
    shutil.copytree(node.path, "other")
    give_role(node.path, SPARE)
    done = within("-q", *words, "--directory", shutil.make_archive("packed", "gztar", "member"))
    assert (done.code, done.stderr) == (0, Facts("far behind", "spare"))


@BOTH
def test_inspect_and_recover_know_the_role(node, give_role):
    give_role(node.path, SPARE)
    assert within("inspect", str(node.path)).stdout == Facts(f"{OWN.address}, spare")
    plan = within("recover", str(node.path), "--keep", "2", "--dry-run").stdout
    assert (plan, "last committed" in plan) == (Facts("spare", f"all changes after entry {node.last}"), False)


def test_recover_knows_the_archive_of_a_spare(node):
    as_go_dqlite(node.path, SPARE)
    archive(node)
    assert within("recover", "to", "--keep", "2", "--dry-run").stdout == Facts("spare", "all changes after")


def test_nothing_is_lost_if_a_majority_has_no_more(node, tmp_path):
    shutil.copytree(node.path, "other")
    as_go_dqlite(tmp_path / "other", VOTER, id=1)
    as_go_dqlite(node.path, SPARE)
    assert within("recover", str(node.path), "other", "--keep", "2", "--dry-run").stdout == Facts("lost: nothing")
