"""Before a table is exported or dumped, it is searched for texts with a NUL. That must miss none."""

import json
import re
import signal

import pytest

from dqshell.driver import Connection
from tests.cli.program import Running, within
from tests.driver.nodes import wait_until
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

NUMBERS = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT {})"


def exported(cluster, database: str, fill: str) -> list[list[object]]:
    where = "-s", ",".join(cluster.addresses)
    assert within(*where, database, fill).code == 0
    done = within(*where, "export", "-q", database, "t", "-f", "json")
    assert (done.code, done.stderr) == (0, "")
    return [list(row.values()) for row in json.loads(done.stdout)]


@pytest.mark.parametrize("encoding", ["UTF-8", "UTF-16le", "UTF-16be"])
def test_a_single_nul_is_found_in_any_row(encoding, cluster, database) -> None:
    places = 1, 5000, 10_000  # of the NUL in each column
    texts = ", ".join(f"iif(i = {place}, char(0) || 'é', 'plain')" for place in places)
    fill = f"""PRAGMA encoding='{encoding}'; CREATE TABLE t (a, b INTEGER, c TEXT COLLATE NOCASE);
        {NUMBERS.format(10_000)} INSERT INTO t SELECT {texts} FROM s"""
    expected = [["\0é" if row == place else "plain" for place in places] for row in range(1, 10_001)]
    assert exported(cluster, database, fill) == expected


def test_nearly_as_many_columns_as_a_server_can_send(cluster, database) -> None:
    columns = ", ".join(f"c{number}" for number in range(500))
    fill = f"CREATE TABLE t ({columns}, last); INSERT INTO t (last) VALUES ('x' || char(0) || 'y')"
    assert exported(cluster, database, fill) == [[*[None] * 500, "x\0y"]]


@pytest.mark.servers(before="1.18.2")
def test_others_can_write_during_the_search(fresh_cluster, tmp_path) -> None:
    [address] = fresh_cluster(1).addresses
    fill = f"CREATE TABLE t (a); CREATE VIEW endless AS {NUMBERS.format(-1)} SELECT 'row ' || i AS a FROM s"
    assert within("-s", address, "db", fill).code == 0
    trace = tmp_path / "trace"
    with Running("-s", address, "--trace", str(trace), "export", "db", "endless") as running:
        wait_until(lambda: trace.exists() and "instr(c0" in trace.read_text(), "the search has not begun")
        with Connection.connect(address, timeout=LIMIT) as writer:
            writer.open("db")
            writer.exec("INSERT INTO t VALUES (1)")
        running.process.send_signal(signal.SIGINT)
        done = running.finish()
    assert (done.code, done.stdout) == (130, "")
    assert within("-s", address, "db", "SELECT a FROM t").stdout == "1\n"


@pytest.mark.servers(since="1.18.2")
def test_the_answer_is_too_short_to_leave_a_reader(cluster, database, tmp_path) -> None:
    where = "-s", ",".join(cluster.addresses)
    fill = f"CREATE TABLE t AS {NUMBERS.format(20_000)} SELECT i || char(i % 2) AS a FROM s"
    assert within(*where, database, fill).code == 0
    trace = tmp_path / "trace"
    assert within(*where, "--trace", str(trace), "export", database, "t", "-f", "json").code == 0
    answer = re.search(r"(?s)instr\(c0.*? ROWS [^:]*: ([^\n]*)", trace.read_text())
    assert answer[1] == "1 row"
