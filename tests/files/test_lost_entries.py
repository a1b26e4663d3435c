"""If damage has destroyed entries of a log, each command saves what it can, and none reports success."""

import json
import os
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.cli.program import within
from tests.data_directory.build import flip
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode

IDS = "SELECT id FROM books ORDER BY id"
LAST_CLOSED = f"{15:016}-{21:016}"


def flip_a_bit(node):
    flip(node / LAST_CLOSED, 3000)


def delete_a_segment(node):
    (node / f"{8:016}-{14:016}").unlink()


def rename_the_end(node):
    (node / "open-1").unlink()
    (node / LAST_CLOSED).rename(node / f"{LAST_CLOSED}.bak")


def leave_half_a_snapshot(node):
    (node / "snapshot-1-90-1.meta").write_bytes(b"")


@pytest.fixture(params=[flip_a_bit, delete_a_segment, rename_the_end, leave_half_a_snapshot])
def node(request, tmp_path, monkeypatch):
    """Makes the directories `good` and `bad`, of which the latter has lost entries after the seventh."""
    monkeypatch.chdir(tmp_path)
    node = RecordedNode(tmp_path)
    node.fill(22)
    node.save()
    shutil.copytree(node.path, "good")
    request.param(node.path.rename(tmp_path / "bad"))
    return node


@pytest.mark.parametrize(
    ("words", "saved"),
    [
        (["library", IDS], "3"),
        (["library", ".dump"], "INSERT INTO books"),
        (["size", "library"], "books"),
        (["compare", "--directory", "good"], "the same data"),
    ],
)
@pytest.mark.usefixtures("node")
def test_what_is_left_is_shown_with_the_exit_code_1(words, saved):
    done = within("-q", *words, "--directory", "bad")
    assert (done.code, done.stdout, done.stdout + done.stderr) == (1, Facts(saved), Facts("damaged", "lacks"))


def test_an_entry_before_the_damage_is_a_success_and_a_time_after_it_is_not(node):
    done = within("-q", "library", IDS, "--directory", "bad", "--at", "7")
    assert (done.code, len(done.stdout.split())) == (0, len(node.states[7]["books"]))
    done = within("-q", "library", IDS, "--directory", "bad", "--at", "now")
    assert (done.code, done.stdout, done.stderr) == (2, "", Facts("damaged"))


@pytest.mark.usefixtures("node")
def test_a_backup_remembers_what_it_lacks():
    assert within("backup", "library", "part.db", "--directory", "bad").code == 1
    for words in ["backup", "--verify", "part.db"], ["part.db", IDS], ["size", "--directory", "part.db"]:
        done = within("-q", *words)
        assert (done.code, done.stderr) == (1, Facts("part.db", "lacks", "damaged"))
    done = within("library", ".backup copy.db", "--directory", "bad")
    assert (done.code, done.stderr, os.path.exists("copy.db")) == (1, Facts("subcommand `backup`"), False)

    assert within("backup", "library", "whole.db", "--directory", "good").code == 0
    assert "lacks" not in json.loads(Path("whole.db.json").read_text())  # which older releases would reject


@pytest.mark.parametrize("node", [flip_a_bit], indirect=True)
@pytest.mark.usefixtures("node")
def test_an_incomplete_backup_is_restored_only_on_purpose(cluster, database):
    within("backup", "library", "part.db", "--directory", "bad")
    restore = "-s", cluster.addresses[0], "restore", "--yes", "part.db", database
    done = within(*restore)
    assert (done.code, done.stderr) == (1, Facts("incomplete", "mv part.db.json part.db.json.old"))
    os.rename("part.db.json", "part.db.json.old")
    assert within(*restore).code == 0


def test_a_large_file_is_checked_too(tmp_path):
    path = tmp_path / "large.db"
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript("CREATE TABLE t AS SELECT 1; CREATE TABLE u AS SELECT zeroblob(20000000)")
    os.truncate(path, path.stat().st_size - 8192)
    for words in ["-e", "SELECT * FROM t"], ["size"]:
        done = within("-q", *words, "--directory", str(path))
        assert (done.code, done.stderr) == (1, Facts("damaged"))


@pytest.mark.usefixtures("node")
def test_an_incomplete_backup_pushes_no_good_one_out():
    os.mkdir("nightly")
    keep = "backup", "library", "nightly", "-f", "json", "--keep"
    good = json.loads(within(*keep, "1", "--directory", "good").stdout)[0]["file"]
    done = within(*keep, "1", "--directory", "bad")
    assert (done.code, done.stderr, os.path.exists(good)) == (1, Facts("no old backup"), True)
    assert (within(*keep, "2", "--directory", "good").code, os.path.exists(good)) == (0, True)
