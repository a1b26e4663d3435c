"""Ctrl-C belongs to the pager, editor or command that has the terminal, and never costs the transaction."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.repl.terminal import CTRL_C, ENTER, Terminal

pytestmark = pytest.mark.slow

F4 = "\x1bOS"
MANY = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 30000) SELECT 'row ' || n AS n FROM c;"
# It survives Ctrl-C, and waits for a line. Then it writes a query as an editor, or shows the end of a result.
PATIENT = """#!/bin/bash
trap 'echo survived' INT
[ -t 0 ] || read -r
echo started
until read -r -t 0.1 line </dev/tty; do :; done
echo "got $line"
if [ -n "$1" ]; then echo "SELECT 'edi' || 'ted';" >"$1"; elif [ ! -t 0 ]; then tail -n 3; fi
"""


@pytest.fixture
def writing(cluster: Sandbox, database: str, tmp_path: Path) -> Iterator[Terminal]:
    """A prompt in a transaction that has written. It must still be able to commit after the test."""
    (tmp_path / "patient").write_text(PATIENT)
    (tmp_path / "patient").chmod(0o755)
    with Session(cluster.addresses, database, create=True) as other:
        other.run("CREATE TABLE t (a)")
        with Terminal("-s", cluster.addresses[0], database, home=tmp_path, VISUAL="./patient") as terminal:
            terminal.run("BEGIN; INSERT INTO t VALUES (1);")
            yield terminal
            terminal.prompt()
            terminal.type(f"COMMIT;{ENTER}")
            terminal.expect("committed (")
        assert other.run("SELECT a FROM t").fetchall() == [(1,)]


def test_ctrl_c_cancels_a_search_in_less(writing: Terminal) -> None:
    writing.type(MANY + ENTER)
    writing.expect("| row 200 ")
    assert "other writers wait while you read" in writing.text
    writing.type("/")
    writing.wait_for(lambda: writing.lines[-1] == "/", "the search")
    writing.type(CTRL_C)
    writing.wait_for(lambda: writing.lines[-1] == ":", "the end of the search")
    writing.type("q")
    writing.prompt()
    assert "error" not in writing.text


@pytest.mark.parametrize(
    ("keys", "then"),
    [
        (f".set pager ./patient\r{MANY}\r", "30,000 rows"),
        (f".once |./patient\r{MANY}\r", "row 30000"),
        (".edit SELECT 1\r", "| edited "),
        (f"SELECT 1{F4}", "SELECT 'edi' || 'ted';"),
        ("\\! ./patient\r", "got it"),
    ],
    ids=["pager", "once", "edit", "F4", "shell"],
)
def test_a_program_that_survives_ctrl_c_keeps_the_terminal(writing: Terminal, keys: str, then: str) -> None:
    writing.type(keys)
    writing.expect("started")
    for times in 1, 2:
        writing.type(CTRL_C)
        writing.wait_for(lambda times=times: writing.text.count("survived") == times, "the signal")
    writing.type(f"it{ENTER}")
    writing.expect("got it")
    writing.expect(then)
    if F4 in keys:
        writing.type(ENTER)
        writing.expect("| edited ")


@pytest.mark.parametrize("choice", [".set pager '{}'", ".output |{}"])
def test_a_program_that_ctrl_c_ends_takes_only_its_result_along(writing: Terminal, choice: str) -> None:
    choice = choice.format("read line; echo STARTED | tr A-Z a-z; sleep 600")
    writing.type(f"{choice}\r{MANY}\rDELETE FROM t WHERE a = 1;\r")
    writing.expect("started")
    writing.type(CTRL_C)
    writing.expect("1 later statement was not run")
    writing.type(f"SELECT 'on the ' || 'screen';{ENTER}")
    writing.expect("| on the screen ")
