"""The times of entries, which have none of their own."""

import os
from datetime import UTC, datetime
from pathlib import Path

import pytest

from dqshell.tools.history.history import history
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
