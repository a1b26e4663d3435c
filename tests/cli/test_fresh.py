"""Where no majority confirms what was read, that is said; with --fresh, it is a failure."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

from tests.cli.program import dqshell
from tests.conftest import running_sandbox
from tests.driver.nodes import leader_of
from tests.repl.terminal import Terminal

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from dqshell.sandbox.local import Sandbox

DOUBT = "results may be out of date: only 1 of 3 voters confirms that "


@pytest.fixture(scope="module")
def lonely() -> Iterator[str]:
    """The address of a leader without followers, who leads on for 15 s."""
    with running_sandbox(3, 1000) as cluster:
        leader = leader_of(cluster)
        address = cluster.addresses[leader - 1]
        assert dqshell("-s", address, "db", "CREATE TABLE t (a); INSERT INTO t VALUES (1)").code == 0
        for other in {1, 2, 3} - {leader}:
            cluster.pause(other)
        yield address


@pytest.mark.timing
@pytest.mark.slow
def test_a_script_says_so_once(lonely: str) -> None:
    done = dqshell("-s", lonely, "db", stdin="SELECT * FROM t;\nSELECT 2;\n")
    assert (done.code, done.stdout) == (0, "1\n2\n")
    assert done.stderr == f"notice: {DOUBT}{lonely} is the leader. To be sure, read the data again\n"


@pytest.mark.timing
def test_with_fresh_it_is_a_failure(lonely: str) -> None:
    done = dqshell("-s", lonely, "--wait", "0.5", "--fresh", "db", "SELECT * FROM t")
    assert (done.code, done.stdout) == (4, "1\n")
    error, hint = done.stderr.splitlines()
    assert error == f"error: {DOUBT}{lonely} is the leader"
    assert hint.startswith("hint: Do not rely on these results. Run the query again")
    assert f"dqshell health -s {lonely}" in hint


@pytest.mark.timing
def test_an_export_leaves_the_file_as_it_was(lonely: str, tmp_path: Path) -> None:
    path = tmp_path / "t.csv"
    path.write_text("as it was\n")
    done = dqshell("-s", lonely, "--wait", "0.5", "export", "--fresh", "db", "t", "-o", str(path))
    assert done.code == 4
    assert path.read_text() == "as it was\n"
    done = dqshell("-s", lonely, "export", "db", "t", "-o", str(path))
    assert done.code == 0
    assert DOUBT in done.stderr
    assert path.read_text() == "1\n"


@pytest.mark.timing
@pytest.mark.slow
def test_the_prompt_says_it_below_the_result_and_does_not_wait(lonely: str, tmp_path: Path) -> None:
    with Terminal("-s", lonely, "db", home=tmp_path) as terminal:
        terminal.run(".print ready")
        begun = time.monotonic()
        terminal.run("SELECT a + 41 FROM t;")
        assert time.monotonic() - begun < 1.5
        terminal.wait_for(lambda: DOUBT in " ".join(terminal.lines), "the notice")


def test_a_whole_cluster_confirms_it_without_a_word(cluster: Sandbox, database: str) -> None:
    done = dqshell(
        "-s", cluster.addresses[0], "--fresh", database, stdin="CREATE TABLE t (a);\nSELECT count(*) FROM t;\n"
    )
    assert (done.code, done.stdout, done.stderr) == (0, "0\n", "")
