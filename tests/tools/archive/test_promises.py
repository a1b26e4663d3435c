"""An archive says what it has, mends what it can, and is not misled by a clock."""

import json
import os
import shlex
from datetime import datetime
from pathlib import Path
from time import time

import pytest

from dqshell.data_directory.folders import Folder
from dqshell.node_data.places.file_times import plausible
from dqshell.tools.archive.retention import why_too_seldom
from tests.cli.program import within
from tests.data_directory.build import flip
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode, rows_at
from tests.tools.archive.test_archive import check, copy, grow

HOUR, DAY = 3600, 86400


@pytest.mark.sampled(1)
@pytest.mark.parametrize("which", [0, 2])
@pytest.mark.parametrize("options", [(), ("--keep", "30d")])
def test_a_lost_file_is_copied_again(node: RecordedNode, to: Path, which: int, options: tuple[str, ...]) -> None:
    for _ in range(3):
        grow(node, to)
    sorted(to.glob("0*"))[which].unlink()
    done = within("backup", "library", str(to.parent / "copy.db"), "--directory", str(to))
    assert (done.code, done.stderr) == (1, Facts("gap", "dqshell archive"))
    assert within("archive", "--status", str(to)).code == 1
    done = copy(node, to, *options)
    assert (done.code, done.stderr) == (0, Facts("lacked"))
    assert within("archive", "--verify", str(to)).code == 0
    check(node, to, count=3)
    grow(node, to)


def test_a_gap_is_accepted_with_the_command_that_is_named_but_the_next_one_is_not(node: RecordedNode, to: Path) -> None:
    grow(node, to)
    for count in 1, 2:
        node.fill(30)
        node.save(node.last - 10)
        for done in copy(node, to), copy(node, to), within("archive", "--verify", str(to)):
            assert (done.code, done.stderr) == (1, Facts("--accept-gaps")), done
        assert within(*shlex.split(done.stderr.rpartition("dqshell ")[2])).code == 0
        grow(node, to, keeps=15)
        assert within("archive", "--verify", str(to)).code == 0
        done = within("archive", "--status", str(to), "-f", "json")
        assert (done.code, done.stderr, json.loads(done.stdout)["accepted_gaps"]) == (0, "", count)


def test_metrics_tell_age_span_and_gaps(node: RecordedNode, to: Path) -> None:
    grow(node, to, time() - 3 * HOUR)
    grow(node, to, time() - HOUR)
    figures = json.loads(within("archive", "--status", str(to), "-f", "json").stdout)
    assert [round(figures[name] / HOUR) for name in ("age_seconds", "span_seconds")] == [1, 2]
    assert (figures["gaps"], figures["last_entry"], time() - figures["last_run_timestamp_seconds"] < HOUR) == (
        0,
        22,
        True,
    )
    node.fill(30)
    node.save(31)
    done = copy(node, to, "-f", "prometheus")
    assert done.code == 1
    for line in f'dqlite_archive_gaps{{archive="{to}"}} 1', f'dqlite_archive_missing_entries{{archive="{to}"}} 8':
        assert line in done.stdout.splitlines()


@pytest.mark.parametrize(("age", "is_kept"), [("1mo", True), ("4d", True), ("1m", False), ("2 days", False)])
def test_what_is_removed_is_said(node: RecordedNode, to: Path, age: str, is_kept: bool) -> None:
    for _ in range(4):
        grow(node, to, time() - 3 * DAY, keeps=25)
    done = copy(node, to, "--keep", "1M")
    assert (done.code, done.stderr) == (2, Facts("1mo", "1m"))
    done = copy(node, to, "--keep", age)
    assert (done.code, done.stderr) == (0, "" if is_kept else Facts("removed", "kept", 42))
    assert (within("--directory", str(to), "--at", "5", "library", "SELECT 1").code == 0) == is_kept


@pytest.mark.sampled(1)
@pytest.mark.parametrize("wrong", [400 * DAY, 2 * HOUR, -400 * DAY])
def test_one_wrong_clock_spoils_no_other_time(node: RecordedNode, to: Path, wrong: float) -> None:
    begin = round(time()) - 5 * HOUR
    for turn in range(5):
        grow(node, to, begin + 600 * turn + wrong * (turn == 2), keeps=25)
    changes = json.loads(within("history", "--directory", str(to), "-f", "json").stdout)
    times = {one["entry"]: datetime.fromisoformat(one["time"]).timestamp() - begin for one in changes}
    assert [times[entry] for entry in (12, 22, 32, 42, 52)] == [0, 600, 1800, 1800, 2400]
    for moment, entry in ("now", 52), (f"@{begin + 1900}", 42):
        assert within("--directory", str(to), "--at", moment, "library", "SELECT 1").stderr == Facts(f"entry {entry}")
    assert copy(node, to, "--keep", "30d").code == 0
    assert rows_at(to, 5) == node.states[5]


def test_a_time_that_several_copies_share_means_the_last_of_them(
    node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.tools.archive.store._LARGE_SEGMENT_BYTES", 1)  # nothing is merged
    begin = round(time()) - HOUR
    for later in 0, 600, 600, 600, 600, 1200:
        grow(node, to, begin + later, keeps=15)
    moment = f"@{begin + 600}"
    done = within("--directory", str(to), "--at", moment, "library", "SELECT 1")
    assert (done.code, done.stderr) == (0, Facts("entry 52"))
    changes = json.loads(within("history", "--directory", str(to), "--until", moment, "-f", "json").stdout)
    assert changes[-1]["entry"] == 52


def test_a_wrong_clock_does_not_hide_that_entries_were_removed(node: RecordedNode, to: Path) -> None:
    node.fill(20)
    node.write_unconfirmed()
    node.save()
    assert copy(node, to).code == 0
    node.take_back()
    node.fill(25)
    node.save()
    for path in node.path.iterdir():
        os.utime(path, (time() + DAY, time() + DAY))
    done = copy(node, to)
    assert (done.code, done.stderr) == (0, Facts("removed entry 23", "clock"))
    assert done.stderr.count("clock") == 1


def test_times_that_are_in_order_stay_as_they_are() -> None:
    times = [time() - ago for ago in (900, 900, 500, 3)]
    assert plausible(times) == times
    assert plausible([*times, 5.0]) == [*times, times[-1]]
    assert times[-1] < plausible([*times, time() + DAY])[-1] <= time()


def test_an_archive_begins_with_its_first_entry_and_not_with_the_end_of_a_segment(node: RecordedNode, to: Path) -> None:
    node.fill(3)
    node.save()
    os.utime(node.path / "metadata1", (time() - 360, time() - 360))
    assert round(json.loads(copy(node, to, "-f", "json").stdout)["span_seconds"] / 60) == 6


def test_a_new_disk_is_empty_enough(node: RecordedNode, to: Path) -> None:
    (to / "lost+found").mkdir(parents=True)
    (to / "notes").touch()
    node.save()
    assert copy(node, to).stderr == Facts("'notes'")
    (to / "notes").unlink()
    grow(node, to)


def test_an_interval_that_is_too_long_for_the_node_is_warned_of(node: RecordedNode, to: Path) -> None:
    grow(node, to)
    node.fill(20)
    node.save(11)
    os.utime(min(node.path.glob("0*")), (time() - 300, time() - 300))
    files = Folder(str(node.path))
    assert why_too_seldom(files, 60, node.last, node.last - 2) == ""
    assert why_too_seldom(files, 600, node.last, None) == Facts("more often", "minutes")
    done = copy(node, to)
    assert (done.code, done.stderr) == (0, Facts("more often", 22))


def test_the_last_change_of_a_row_is_found_far_back(node: RecordedNode, to: Path) -> None:
    node.run("CREATE TABLE quiet(id INTEGER PRIMARY KEY, n)", "INSERT INTO quiet VALUES (1, 0)")
    node.run("UPDATE quiet SET n = 42")
    for _ in range(6):
        grow(node, to, keeps=25)
    for table in ("--table", "quiet", "--key", "1"), ("--grep", "42", "--without", "books"):
        done = within("history", "library", "--directory", str(to), *table, "--last", "1")
        assert (done.stdout.count("\n"), done.stdout, "may be missing" in done.stderr) == (1, Facts("n 0 -> 42"), False)


def test_history_names_a_damaged_file_and_goes_on_after_the_next_snapshot(
    node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.tools.archive.store._LARGE_SEGMENT_BYTES", 1)  # nothing is merged
    for _ in range(6):
        grow(node, to, keeps=25)
    path = sorted(to.glob("0*"))[2]
    flip(path, path.stat().st_size - 200)
    done = within("history", "--directory", str(to), "-f", "json")
    changes = json.loads(done.stdout)
    assert (done.code, done.stderr) == (1, Facts(path.stem, "damaged"))
    assert ([one["change"] for one in changes].count("unreadable"), changes[-1]["entry"]) == (1, node.last)


def test_merged_files_have_the_same_history(node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.tools.archive.store._SEGMENTS_PER_MERGE", 3)
    begin = round(time()) - HOUR
    copies = {12: begin, 22: begin + 600, 32: begin + 1200}  # the time of each, by its last entry
    for when in copies.values():
        grow(node, to, when)
    assert list(to.glob(f"{1:016}-{12:016}*")) + list(to.glob(f"{1:016}-{22:016}*"))
    ours, theirs = (
        json.loads(within("history", "--directory", str(path), "-f", "json").stdout) for path in (to, node.path)
    )
    # The node's files were all written anew before the last copy, so only the archive knows the earlier times.
    no_times = dict.fromkeys(["time", "earliest", "latest"])
    assert [one | no_times for one in ours] == [one | no_times for one in theirs]
    for one in ours:
        copied = min(when for last, when in copies.items() if last >= one["entry"])
        assert datetime.fromisoformat(one["latest"]).timestamp() == copied, one
