"""The times of entries, which have none of their own."""

import json
import os
from datetime import UTC, datetime
from pathlib import Path

import pytest

from dqshell.tools.history.entry_times import EntryTime
from dqshell.tools.history.history import history
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.driver.nodes import wait_until
from tests.tools.history.recorded import log_of, recorded_home

BEGIN = datetime(2026, 12, 24, 2, 0, tzinfo=UTC).timestamp()
MINUTE = 60.0


@pytest.fixture
def times(tmp_path: Path) -> list[float]:
    """Minutes after BEGIN for two segments. An entry is written each minute; every third one says when."""
    home, database = recorded_home(tmp_path)
    commands = [database.run("CREATE TABLE t(id INTEGER PRIMARY KEY, made TEXT, expires INTEGER)") or b""]
    for number in range(1, 40):
        now = BEGIN + number * MINUTE
        made = f"'{datetime.fromtimestamp(now, UTC)}'" if number % 3 == 0 else "NULL"
        commands.append(database.run(f"INSERT INTO t VALUES ({number}, {made}, {int(now + 5 * MINUTE)})") or b"")
    for first, count in (1, 20), (21, 20):
        path = home.write(first, commands[first - 1 : first - 1 + count])
        written = BEGIN + (first + count - 2) * MINUTE
        os.utime(path, (written, written))
    with log_of(home) as log:
        return [(step.time - BEGIN) / MINUTE for step in history(log, 1, log.last)]


def test_a_time_in_a_row_is_that_of_its_entry(times: list[float]) -> None:
    assert [round(time) for time in times[3::3]] == list(range(3, 40, 3))


def test_the_other_times_are_near_and_do_not_run_backwards(times: list[float]) -> None:
    assert times[3:] == sorted(times[3:])
    assert all(abs(time - number) < 3 for number, time in list(enumerate(times))[3:])


def test_an_estimate_is_not_later_than_the_next_known_time(tmp_path: Path) -> None:
    """The segment was written to for a day, but its first entries within a minute."""
    home, database = recorded_home(tmp_path)
    statements = f"CREATE TABLE t AS SELECT {BEGIN} at", "CREATE TABLE u(a)", f"UPDATE t SET at = {BEGIN + MINUTE}"
    os.utime(home.write(1, [database.run(one) or b"" for one in statements]), (BEGIN + 86400, BEGIN + 86400))
    os.utime(home.path / "metadata1", (BEGIN, BEGIN))
    with log_of(home) as log:
        assert [step.time - BEGIN for step in history(log, 1, 3)] == [0, MINUTE, MINUTE]


def test_no_time_is_later_than_the_next_known_one_however_many_entries_lie_between(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    statements = ["CREATE TABLE t(at)", *["INSERT INTO t VALUES (1)"] * 50, f"INSERT INTO t VALUES ({BEGIN})"]
    os.utime(home.write(1, [database.run(one) or b"" for one in statements]), (BEGIN + 86400, BEGIN + 86400))
    os.utime(home.path / "metadata1", (BEGIN, BEGIN))
    with log_of(home) as log:
        times = [step.when for step in history(log, 1, log.last)]
    assert times == [EntryTime(BEGIN, None, BEGIN)] * 51 + [EntryTime(BEGIN, BEGIN, BEGIN, is_exact=True)]


@pytest.mark.parametrize(
    ("earliest", "shown"),
    [
        (None, "<24 02:00:00"),
        (BEGIN - 10, "~24 01:59:55"),
        (BEGIN - 600, "24 01:50:00..02:00:00"),
        (BEGIN - 86400, "23 02:00:00..24 02:00:00"),
    ],
)
def test_a_time_is_shown_only_as_exactly_as_it_is_known(earliest: float | None, shown: str) -> None:
    when = EntryTime(BEGIN - 5, earliest, BEGIN)
    assert when.shown(lambda time: f"{datetime.fromtimestamp(time, UTC):%d %H:%M:%S}") == shown


def test_a_node_that_has_come_late_does_not_date_old_changes_by_its_own_files(fresh_cluster: ClusterFactory) -> None:
    """The node gets an election and three writes when it returns. Its files then get the times of an hour ago."""
    cluster = fresh_cluster(3)
    first, second, third = cluster.nodes
    cluster.kill(3)
    servers = "-s", f"{first.address},{second.address}"
    assert within(*servers, "d", "CREATE TABLE t(a)").code == 0
    assert within(*servers, "transfer", "--yes", "--database", "d").code == 0
    assert within(*servers, "d", "INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)").code == 0
    cluster.start(3)
    wait_until(lambda: "t 2" in within("history", "--directory", third.home).stdout, "the node lags")
    cluster.kill(3)
    for file in Path(third.home).iterdir():  # but it has gone on writing for a minute
        earlier = file.stat().st_mtime - 3600 + 60 * file.name.startswith("open-")
        os.utime(file, (earlier, earlier))

    rows = json.loads(within("history", "--directory", third.home, "-f", "json").stdout)
    assert {"election", "insert"} <= {row["change"] for row in rows}
    assert [row["time"] for row in rows] == sorted(row["time"] for row in rows)
    assert [row["earliest"] for row in rows] == [None] * len(rows)
    assert all(" <" in line for line in within("history", "--directory", third.home).stdout.splitlines())
