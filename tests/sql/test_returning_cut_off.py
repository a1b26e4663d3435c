"""A write with RETURNING is applied before its rows are shown. A failure to show them must say so."""

import json
import signal
from pathlib import Path

import pytest

from tests.cli.program import Running, within
from tests.driver.nodes import wait_until
from tests.facts import Facts

pytestmark = pytest.mark.servers(since="1.18.2")

WRITE = "WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT {}) INSERT INTO t SELECT {} FROM c RETURNING a;\n"


@pytest.fixture
def words(cluster, database):
    words = ["-s", ",".join(cluster.addresses), "--errors", "json", database]
    assert within(*words, "CREATE TABLE t (a)").code == 0
    return words


@pytest.mark.sampled(1)
@pytest.mark.parametrize("rest", ["", "SELECT 1;\n"], ids=["last", "more follows"])
@pytest.mark.parametrize("mode", ["list", "table --exact-widths"])
def test_an_interrupt_resumes_after_it(words, rest, mode):
    with Running("-f", mode, *words) as running:
        running.say(WRITE.format(3000, "hex(zeroblob(400))") + rest)
        assert running.stdout.read(10)  # the pipe cannot hold the rest
        state = Path(f"/proc/{running.process.pid}/stat")
        wait_until(lambda: state.read_text().rpartition(")")[2].split()[0] == "S", "it does not wait for its reader")
        running.interrupt(signal.SIGINT)
        done = running.finish()
    error = json.loads(done.first)
    assert (done.code, error["outcome"], error["resume_from"]) == (130, "applied", 2)
    assert error["message"] == Facts("incomplete")
    assert within(*words, "SELECT count(*) FROM t").stdout == "3000\n"


@pytest.mark.parametrize(("begin", "outcome", "rows"), [("", "applied", 3), ("BEGIN;\n", None, 0)])
def test_a_format_that_refuses_the_rows(words, monkeypatch, begin, outcome, rows):
    monkeypatch.setattr("dqshell.render.tabulated.MAX_RESULT_ROWS", 2)
    done = within("-f", "psql", *words, stdin=begin + WRITE.format(3, "i"))
    error = json.loads(done.first)
    assert (done.code, error["outcome"]) == (1, outcome)
    assert error["message"] == Facts("open transaction") if begin else error["sql"] == Facts("RETURNING")
    assert within(*words, "SELECT count(*) FROM t").stdout == f"{rows}\n"
