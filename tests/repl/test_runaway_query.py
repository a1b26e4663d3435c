"""Ctrl-C during a query without rows gets one short message, whose advice ends the query."""

import re

import pytest

from tests.cli.test_silent_nodes import ENDLESS
from tests.conftest import server_version
from tests.facts import Facts
from tests.repl.terminal import CTRL_C, ENTER, Terminal


def test_a_statement_that_was_never_sent_is_not_said_to_run(fresh_cluster, tmp_path) -> None:
    node = fresh_cluster(1)
    with Terminal("-s", node.addresses[0], "--timeout", "2", "d", "-f", "list", home=tmp_path) as terminal:
        terminal.run("CREATE TABLE t (n); INSERT INTO t VALUES (1);")
        node.pause(1)
        terminal.type(f"DELETE FROM t;{ENTER}")
        terminal.expect("(Ctrl-C stops waiting)")
        terminal.type(CTRL_C)
        terminal.expect("this statement was not run")
        node.resume(1)
        terminal.prompt()
        assert not re.search(r"runs? it", terminal.text)
        assert terminal.run(".last 1")[-1] == Facts("not applied", "DELETE FROM t")


@pytest.mark.slow
def test_the_message_fits_the_release(fresh_cluster, tmp_path) -> None:
    node = fresh_cluster(1)
    with Terminal("-s", node.addresses[0], "--timeout", "2", "--yes", "d", home=tmp_path, columns=80) as terminal:
        terminal.run("CREATE TABLE t (n);")
        terminal.type(f"{ENDLESS};{ENTER}")
        terminal.expect("(Ctrl-C stops waiting)")
        terminal.type(CTRL_C)
        advice = "Wait" if server_version() >= (1, 18, 2) else "Do not repeat"
        terminal.expect(advice)
        terminal.prompt()
        lines = terminal.text[terminal.text.index("error:") : terminal.text.index(advice)].splitlines()
        message = " ".join(" ".join(lines).split())
        assert (len(lines) <= 4, message, "kill" in terminal.text) == (True, Facts("cannot cancel"), False)
        assert (terminal.text.count("cannot cancel"), "transfer" in terminal.text) == (1, False)
        assert ("nothing meanwhile" in message) == (server_version() < (1, 18, 3))
        node.kill(1)
        node.start(1)
        terminal.run("SELECT 'it works ' || 'again';")
        terminal.expect("it works again")
