"""`--at TIME` warns if it may have picked a later entry, and names one that is certainly earlier."""

import re
import time

import pytest

from tests.cli.program import within
from tests.facts import Facts

COUNT = "SELECT count(*) FROM users"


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
    archive = str(tmp_path / "archive")
    assert within("archive", node.directory, archive).code == 0
    for number, directory in enumerate([node.directory, archive]):
        options = "-q", "--directory", directory, "--at"
        for words in ("shop", COUNT), ("backup", "shop", str(tmp_path / f"{number}.db")):
            done = within(*words, *options, moment)
            assert (done.code, done.stderr) == (0, Facts("warning", "may be later")), done
            [entry] = re.findall(r"--at (\d+)", done.stderr)
            done = within("shop", COUNT, *options, entry)
            assert (done.stdout, done.stderr) == ("1\n", "")
        assert "warning" not in within("shop", COUNT, *options, f"@{time.time()}").stderr


def test_an_entry_from_before_the_database_is_not_advised(node):
    done = within("shop", COUNT, "--directory", node.directory, "--at", time_before_a_mistake(node))
    assert (done.stderr, "--at" in done.stderr) == (Facts("may be later", "dqshell history"), False)
