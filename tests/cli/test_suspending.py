"""Ctrl-Z in a real shell: the node survives what others write meanwhile, and `fg` goes on."""

import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.aftermath.check import on_leader, write_pages
from tests.cli.program import command
from tests.cli.test_readers import fill, lasting
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.repl.terminal import CTRL_C, ENTER, Terminal

pytestmark = pytest.mark.servers(since="1.18.2")

CTRL_Z = "\x1a"
DQSHELL = shlex.join(command("d", "-f", "list"))


@pytest.fixture
def node(fresh_cluster: ClusterFactory) -> Sandbox:
    return fill(fresh_cluster(1))


@pytest.fixture
def shell(node: Sandbox, tmp_path: Path) -> Iterator[Terminal]:
    variables = {"DQSHELL_SERVERS": node.addresses[0], "HISTFILE": "", "PS1": "$ "}
    with Terminal(home=tmp_path, program=["bash", "--norc"], columns=400, **variables) as terminal:
        yield terminal
        node.kill(1)  # otherwise dqshell would go on discarding after its terminal was closed


def suspend(shell: Terminal) -> None:
    before = shell.received.count("Stopped")
    shell.type(CTRL_Z)
    shell.wait_for(lambda: shell.received.count("Stopped") > before, "a stopped job")


@pytest.mark.servers(before="1.18.8")
def test_a_transaction_that_has_read_goes_on_only_if_nobody_has_written(node: Sandbox, shell: Terminal) -> None:
    shell.type(DQSHELL + ENTER)
    shell.run("BEGIN; SELECT min(n) FROM t;")
    suspend(shell)
    shell.type("fg" + ENTER)
    assert shell.run("SELECT min(n) FROM t;") == ["1"]
    suspend(shell)
    write_pages(node, "d")
    shell.type("fg" + ENTER)
    assert " ".join(shell.run("SELECT min(n) FROM t;")) == Facts("suspended", "ROLLBACK")


@pytest.mark.servers(since="1.18.8")
def test_a_node_that_survives_readers_keeps_the_transaction_and_the_result(node: Sandbox, shell: Terminal) -> None:
    shell.type(DQSHELL + ENTER)
    shell.run("BEGIN; SELECT min(n) FROM t;")
    shell.type(lasting(1.5) + ENTER)
    shell.expect("4800")
    suspend(shell)
    on_leader(node, "d", lambda client: client.execute("UPDATE t SET n = -n;" * 3), "write 48 MB")
    shell.type("fg" + ENTER)
    shell.wait_for(lambda: shell.lines[-1] == ":", "the pager")
    shell.type("q")
    shell.clear()
    assert shell.run("SELECT min(n) FROM t;") == ["1"]
    shell.run("COMMIT;")
    write_pages(node, "d")


def test_a_transaction_that_has_written_stays(shell: Terminal) -> None:
    shell.type(DQSHELL + ENTER)
    shell.run("BEGIN; SELECT min(n) FROM t; INSERT INTO t VALUES (0, '');")
    suspend(shell)
    shell.type("fg" + ENTER)
    assert shell.run("COMMIT; SELECT min(n) FROM t;") == ["0"]


@pytest.mark.servers(before="1.18.8")
def test_in_the_pager(node: Sandbox, shell: Terminal) -> None:
    shell.type(DQSHELL + ENTER)
    shell.run("BEGIN;")
    shell.type(lasting(1.5) + ENTER)
    shell.expect("4800")
    suspend(shell)
    write_pages(node, "d")
    shell.type("fg" + ENTER)
    shell.wait_for(lambda: shell.lines[-1] == ":", "the pager")
    shell.type("q")
    shell.clear()
    assert shell.run("COMMIT; SELECT min(n) FROM t;") == ["1"]


def test_a_script_shows_every_row_afterwards(node: Sandbox, shell: Terminal, tmp_path: Path) -> None:
    rows = tmp_path / "rows"
    shell.type(f"{DQSHELL} {shlex.quote(lasting(1.5))} >rows{ENTER}")
    shell.wait_for(lambda: rows.exists() and rows.stat().st_size > 0, "a row")
    suspend(shell)
    write_pages(node, "d")
    shell.type("fg; echo code $?" + ENTER)
    shell.expect("code 0")
    assert all(int(line) == number for number, line in enumerate(rows.read_text().split(), 4711))


def test_an_endless_result_is_never_suspended(shell: Terminal) -> None:
    shell.type(DQSHELL + ENTER)
    shell.prompt()
    shell.type(lasting(600) + ENTER)
    shell.expect("4800")
    shell.type(CTRL_Z)
    shell.expect("will be suspended")
    shell.type(CTRL_C)
    shell.wait_for(lambda: "not suspended" in shell.received and shell.lines[-1] == ":", "the pager")
    shell.type("q")
    shell.expect("in the background")
    shell.clear()
    shell.type(CTRL_Z)
    shell.expect("still being discarded")
    assert shell.run("SELECT 6 * 7;") == ["42"]


def test_a_script_that_discards_is_not_suspended(shell: Terminal) -> None:
    shell.type(f"{DQSHELL} {shlex.quote(lasting(600))} | head -n 1{ENTER}")
    shell.expect("discarding rows")
    shell.type(CTRL_Z)
    shell.expect("not suspended")
