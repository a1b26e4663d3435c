"""The recipes that look up the entry of a mistake must not take an election for it."""

import json
import re

import pytest

from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.guides.reader import Reader
from tests.hosts.pages import block

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def nodes(launcher):
    with running_sandbox(3, STEADY_LATENCY_MS, launcher) as sandbox:
        yield sandbox


def succeed(nodes, *words):
    done = within("-s", ",".join(nodes.addresses), *words)
    assert done.code == 0, done
    return done.stdout


def elect(nodes):
    """Afterwards, node 1 leads again, so its directory is up to date."""
    for address in nodes.addresses[1], nodes.addresses[0]:
        succeed(nodes, "transfer", "--yes", "--database", "library", address)


@pytest.fixture
def reader(nodes, tmp_path):
    """The only book was deleted between two elections."""
    succeed(nodes, "library", "DROP TABLE IF EXISTS books; CREATE TABLE books(title)")
    succeed(nodes, "library", "INSERT INTO books VALUES ('Solaris')")
    elect(nodes)
    succeed(nodes, "library", "DELETE FROM books")
    elect(nodes)
    # An election may have no entry of its own, and then shows only with the next one. This one changes no row.
    succeed(nodes, "health", "--write", "library")
    (tmp_path / "node1").symlink_to(nodes.nodes[0].home)
    return Reader(tmp_path, DQSHELL_SERVERS=",".join(nodes.addresses), DQSHELL_DATABASE="library")


def typed(console):
    return re.findall(r"(?m)^\$ (.*\n)", console)


def test_the_state_before_a_mistake_is_shown_and_the_mistake_undone(reader):
    commands = typed(block("history", "entry=") + block("history", "--undo $entry"))
    assert reader.run("".join(commands)).stdout == "Solaris\nSolaris\n"


def test_the_state_before_a_mistake_is_restored_from_an_archive(reader):
    _mistake, *commands = typed(block("archive", "entry="))
    assert reader.run("".join(commands)).stdout.endswith("\nSolaris\n")


def test_an_election_does_not_count_as_one_of_the_last_transactions(reader):
    history = ["history", "library", "--directory", str(reader.home / "node1"), "--last", "2", "-f", "json"]
    for options in [], ["--without", "authors"], ["--since", "2 hours ago"]:
        changes = json.loads(within(*history, *options).stdout)
        assert [change["change"] for change in changes if change["table"]] == ["insert", "delete"], options
        assert "election" in [change["change"] for change in changes]
