"""A write that was given up may still run. No advice may then make its node stop answering."""

import json
import shlex
from functools import partial

import pytest

from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.driver.nodes import wait_until
from tests.facts import Facts

pytestmark = pytest.mark.servers(since="1.18.3")


def long_write(rows: int) -> str:
    counting = f"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {rows})"
    return f"INSERT INTO t {counting} SELECT count(*) FROM c"


@pytest.mark.slow
def test_the_steps_after_a_time_limit_find_the_outcome_and_block_no_node(fresh_cluster: ClusterFactory) -> None:
    run = partial(within, "-s", ",".join(fresh_cluster(3, STEADY_LATENCY_MS).addresses))
    assert run("db", "CREATE TABLE t (a)").code == 0
    done = run("db", "--statement-timeout", "0.2", long_write(30_000_000))
    first, *others = [shlex.split(line)[1:] for line in done.stderr.splitlines() if line.startswith("  dqshell ")]
    assert (done.code, first[:3]) == (5, ["health", "--write", "db"]), done
    wait_until(lambda: json.loads(within(*first, "-f", "json").stdout)[0]["write_succeeded"], "the write has not ended")
    for words in others:
        done = within(*words, "--yes")
        assert (done.code, "has not answered" in done.stderr) == (0, False), done
    assert run("db", "SELECT * FROM t").stdout in ("", "30000000\n")


@pytest.mark.slow
def test_those_who_meet_its_lock_are_warned_of_a_transfer(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, STEADY_LATENCY_MS)
    run = partial(within, "-s", ",".join(cluster.addresses))
    assert run("db", "CREATE TABLE t (a)").code == 0
    assert run("db", "--statement-timeout", "0.2", long_write(3_000_000_000)).code == 5
    locked, said = run("db", "--busy-timeout", "0", "DELETE FROM t").stderr, run("health", "--write", "db").stdout
    for number in (1, 2, 3):
        cluster.kill(number)
    assert ("transfer" in locked, "health --write db" in locked) == (False, True)
    assert said == Facts("Do not move the leadership", "long statement")
    assert said.index("Do not move") < said.index("transfer"), "the warning comes first"
