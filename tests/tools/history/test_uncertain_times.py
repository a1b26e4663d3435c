"""`--at TIME` gives the state at that time, or refuses and offers the entries."""

import os
import re
import time

import pytest

from dqshell.data_directory.segments import COMMAND
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS
from tests.data_directory.build import Home, segment
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode
from tests.tools.backups.test_every_backup import commands_in
from tests.tools.history.recorded import Recorded

COUNT = "SELECT count(*) FROM users"
BEGIN, HOUR = 1_790_000_000, 3600


@pytest.fixture
def node(fresh_cluster):
    cluster = fresh_cluster(1)
    write(cluster, "CREATE TABLE users (name); CREATE TABLE visits (at); INSERT INTO users VALUES ('Ada')")
    return cluster


def write(node, sql):
    assert within("-s", node.addresses[0], "--yes", "shop", sql).code == 0


def time_before_a_mistake(node):
    """A row after the mistake holds an earlier time, so the estimate is wrong however slow the machine is."""
    moment = time.time()
    time.sleep(0.1)  # the clock of files is coarse
    write(node, f"DELETE FROM users; INSERT INTO visits VALUES ({moment - 0.001})")
    return f"@{moment}"


def test_the_advised_entry_is_before_the_mistake(node, tmp_path):
    node.stop(1)  # this closes the segment, whose file then has a time
    node.start(1)
    write(node, COUNT)
    moment = time_before_a_mistake(node)
    options = "-q", "--directory", node.directory, "--at"
    for words in ("shop", COUNT), ("backup", "shop", str(tmp_path / "then.db")):
        done = within(*words, *options, moment)
        assert (done.code, done.stdout, list(tmp_path.glob("*then.db*"))) == (7, "", []), done
        [entry] = re.findall(r"--at (\d+)", done.stderr)
        assert within("shop", COUNT, *options, entry).stdout == "1\n"
        [listing] = commands_in(done.stderr)
        assert within(*listing).stdout == Facts("delete users")
    done = within("shop", COUNT, *options, f"@{time.time()}")
    assert (done.code, done.stdout, done.stderr) == (0, "0\n", "")

    archive = str(tmp_path / "archive")
    assert within("archive", node.directory, archive).code == 0
    done = within("shop", COUNT, "-q", "--directory", archive, "--at", moment)
    assert (done.code, done.stdout, done.stderr) == (0, "1\n", "")


def test_an_entry_from_before_the_database_is_not_advised(node):
    done = within("shop", COUNT, "--directory", node.directory, "--at", time_before_a_mistake(node))
    assert (done.code, done.stderr, re.findall(r"--at \d+", done.stderr)) == (7, Facts("dqshell history"), [])


def test_the_writes_to_another_database_leave_a_time_certain(node):
    node.stop(1)
    node.start(1)
    moment = f"@{time.time()}"
    time.sleep(0.1)
    assert within("-s", node.addresses[0], "sql", "other", "CREATE TABLE t (a); INSERT INTO t VALUES (1)").code == 0
    done = within("shop", COUNT, "-q", "--directory", node.directory, "--at", moment)
    assert (done.code, done.stdout, done.stderr) == (0, "1\n", "")


@pytest.mark.parametrize(
    ("source", "seconds", "entry"),
    [
        ("node", 60, None),  # an estimate would give entry 7, and lose what was written in that minute
        ("node", HOUR + 1800, 14),  # the open segment has one entry, and so tells its time
        ("node", 2 * HOUR, 15),
        ("archive", 60, 7),
        ("archive", 1800, None),
        ("archive", HOUR + 1800, 14),
    ],
)
def test_a_state_is_not_too_early_either(tmp_path, source, seconds, entry):
    """The entries 7, 14 and 15 end their segments, an hour after each other."""
    node = RecordedNode(tmp_path)
    node.fill(13)
    node.save()
    for hours, path in enumerate([*sorted(node.path.glob("0*")), node.path / "open-1"]):
        os.utime(path, (BEGIN + hours * HOUR,) * 2)
    assert within("archive", str(node.path), str(tmp_path / "archive")).code == 0
    done = within("library", "SELECT 1", "--directory", str(tmp_path / source), "--at", f"@{BEGIN + seconds}")
    expected = (0, Facts(f"after entry {entry}")) if entry else (7, Facts("entries 8 to 14", "--at 7"))
    assert (done.code, done.stderr) == expected


@pytest.mark.parametrize(
    ("elected", "seconds", "code", "says"),
    [
        (BEGIN, 60, 7, Facts("uncertain", "entries 3 to 4", "--at 2")),
        (BEGIN, -60, 7, Facts("uncertain", "entries 1 to 4")),
        (BEGIN, 2 * HOUR, 0, Facts("after entry 4")),
        (5, 60, 7, Facts("uncertain", "entries 1 to 4")),  # the machine had no clock yet
    ],
)
def test_an_election_tells_a_time_within_the_only_segment(tmp_path, elected, seconds, code, says):
    home, database = Home(tmp_path / "node", term=2), Recorded(tmp_path / "library")
    entries = [(term, COMMAND, database.run(f"CREATE TABLE t{n} (a)")) for n, term in enumerate([1, 1, 2, 2])]
    (home.path / "open-1").write_bytes(segment(entries) + bytes(4096))
    os.utime(home.path / "open-1", (BEGIN + HOUR,) * 2)
    os.utime(home.path / "metadata1", (elected,) * 2)
    done = within("library", "SELECT 1", "--directory", str(home), "--at", f"@{BEGIN + seconds}")
    assert (done.code, done.stderr) == (code, says)


def test_a_node_that_has_joined_answers_after_an_election(fresh_cluster):
    cluster = fresh_cluster(3, latency_ms=UNHURRIED_MS)
    servers = "-s", ",".join(cluster.addresses)
    assert within(*servers, "shop", "CREATE TABLE users (name); INSERT INTO users VALUES ('Ada')").code == 0
    assert within(*servers, "transfer", "--yes", "--database", "shop", cluster.addresses[1]).code == 0
    assert within(*servers, "shop", COUNT).code == 0
    moment = f"@{time.time()}"
    time.sleep(0.1)
    assert within(*servers, "sql", "other", "CREATE TABLE t (a); INSERT INTO t VALUES (1)").code == 0
    done = within("shop", COUNT, "-q", "--directory", cluster.nodes[1].home, "--at", moment)
    assert (done.code, done.stdout, done.stderr) == (0, "1\n", "")
