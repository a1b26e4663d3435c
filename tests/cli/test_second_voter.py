"""What may have stopped one real node does not reach the next, and the advice for it works."""

import re
import shlex
import sqlite3
from contextlib import closing

import pytest

from tests.aftermath import check
from tests.cli.program import Running, dqshell
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of, transfer, wait_until
from tests.facts import Facts

pytestmark = pytest.mark.slow

NUMBERS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 5000)"


def execute(cluster, sql):
    check.on_leader(cluster, "app", lambda client: client.execute(sql), "write")


def query(cluster, sql):
    return check.on_leader(cluster, "app", lambda client: client.query(sql), "read")


def check_each_voter(cluster, sql, row):
    for node in cluster.nodes:
        if (leader := leader_of(cluster)) != node.number:
            transfer(cluster, leader, node.number)
        execute(cluster, f"CREATE TABLE IF NOT EXISTS led_{node.number} (n)")
        assert query(cluster, sql) == [row]


@pytest.mark.timing
@pytest.mark.servers(before="1.18.3")
@pytest.mark.parametrize(
    "sql",
    [
        "SELECT count(*) FROM t a, t b, t c",
        "SELECT count(*) FROM parent, json_each(ids) a, json_each(ids) b, json_each(ids) c",
        "DELETE FROM parent WHERE id = 1",
    ],
)
def test_a_runaway_statement_blocks_one_voter(fresh_cluster, sql):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    execute(cluster, f"CREATE TABLE t AS {NUMBERS} SELECT n FROM c")
    execute(cluster, "CREATE TABLE parent (id INTEGER PRIMARY KEY, ids)")
    execute(cluster, "CREATE TABLE child (id INTEGER PRIMARY KEY, parent REFERENCES parent ON DELETE CASCADE)")
    execute(cluster, "CREATE TABLE grandchild (child REFERENCES child ON DELETE CASCADE)")
    execute(cluster, "INSERT INTO parent SELECT 1, json_group_array(n) FROM t")
    execute(cluster, "INSERT INTO child (parent) SELECT 1 FROM t a, t b WHERE b.n <= 12")
    execute(cluster, "INSERT INTO grandchild SELECT id FROM child")
    servers = "-s", ",".join(cluster.addresses)
    done = dqshell(*servers, "--timeout", "2", "--yes", "--exactly-once", "app", sql)
    [blocked] = [node for node in cluster.nodes if done.stderr == Facts(f"may have stopped {node.address}", "kill")]
    assert done.code == 4, done
    assert dqshell(*servers, "app", "INSERT INTO t VALUES (0)").code == 0

    cluster.kill(blocked.number)
    cluster.start(blocked.number)
    check_each_voter(cluster, "SELECT count(*) FROM t", (5001,))


@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.8")
@pytest.mark.parametrize("command", ["import", "restore"])
def test_a_large_load_stops_with_the_command_that_finishes_it(fresh_cluster, tmp_path, command):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    execute(cluster, "CREATE TABLE t (n INTEGER, v TEXT)")
    file = tmp_path / "the rows"
    if command == "import":
        file.write_text("v;n\n" + "".join(f"{'x' * 6000};{number}\n" for number in range(1, 5001)))
        words = "import", "app", str(file), "--table", "t", "-H", "--delimiter", ";"
    else:
        with closing(sqlite3.connect(file)) as source:
            source.execute(f"CREATE TABLE t AS {NUMBERS} SELECT n, hex(zeroblob(3000)) AS v FROM c")
        words = "restore", "--force", "--yes", str(file), "app"
    leader = leader_of(cluster)
    with Running("-s", ",".join(cluster.addresses), "-q", "--wait", "8", *words) as running:
        wait_until(lambda: query(cluster, "PRAGMA page_count") > [(300,)], "the first batch")
        cluster.kill(leader)
        done = running.finish()
    assert (done.code, done.first) == (124, Facts("warning", "crash")), done
    assert done.stderr == Facts(f"bring {cluster.addresses[leader - 1]} back")

    cluster.start(leader)
    if command == "import":
        again = ["-s", ",".join(cluster.addresses), *words, *re.findall(r"`(--skip) (\d+)`", done.stderr)[0]]
    else:
        again = [*shlex.split(done.stderr.splitlines()[-1])[1:], "--yes"]
    assert dqshell(*again).code == 0
    check_each_voter(cluster, "SELECT count(*), count(DISTINCT n), min(length(v)) FROM t", (5000, 5000, 6000))
