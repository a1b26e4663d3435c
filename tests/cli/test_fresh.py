"""Where no majority confirms what was read, that is said; with --fresh, it is a failure."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import Running, dqshell, within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory, running_sandbox
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.repl.terminal import Terminal

pytestmark = pytest.mark.slow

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


@pytest.mark.timing
@pytest.mark.parametrize(
    ("before", "code"),
    [("INSERT INTO t VALUES (2);", 1), ("BEGIN; INSERT INTO t VALUES (2); ROLLBACK;", 4), ("SELECT 1 WHERE 0;", 4)],
    ids=["written", "rolled back", "only read"],
)
def test_a_script_is_safe_to_run_again_only_if_it_has_not_written(
    before: str, code: int, fresh_cluster: ClusterFactory
) -> None:
    cluster = fresh_cluster(3, STEADY_LATENCY_MS)
    leader = leader_of(cluster)
    words = "-s", cluster.addresses[leader - 1], "db"
    assert within(*words, "CREATE TABLE t AS SELECT 1 AS a").code == 0
    with Running(*words, "--fresh", "--wait", "0.2") as script:
        script.begin(before)
        for other in {1, 2, 3} - {leader}:
            cluster.kill(other)
        script.say("SELECT min(a) FROM t;\n")
        done = script.finish()
    assert (done.code, done.stdout, done.first) == (code, "1\n", Facts("error", "out of date")), done
    assert ("Run the query again" in done.stderr) == (code == 4)


def test_a_whole_cluster_confirms_it_without_a_word(cluster: Sandbox, database: str) -> None:
    done = dqshell(
        "-s", cluster.addresses[0], "--fresh", database, stdin="CREATE TABLE t (a);\nSELECT count(*) FROM t;\n"
    )
    assert (done.code, done.stdout, done.stderr) == (0, "0\n", "")
