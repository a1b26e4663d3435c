"""An archive loses nothing, and mixes nothing, whatever happens to the node, the disk or the program."""

import gc
import json
import os
import shutil
import signal
import subprocess
import sys
from datetime import datetime
from pathlib import Path
from random import Random
from typing import Any

import pytest

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from dqshell.errors.classes import Cancelled
from dqshell.node_data.places.packed import PackedFolder
from dqshell.tools.archive.store import ArchiveStore
from tests.cli.program import within
from tests.conftest import ROOT
from tests.data_directory.build import flip
from tests.facts import Facts
from tests.limits import LIMIT
from tests.tools.archive.recorded_node import RecordedNode, rows_at


def copy(node: RecordedNode, to: Path, *options: str) -> Any:
    return within("archive", str(node.path), str(to), *options)


def copy_more(node: RecordedNode, to: Path, count: int, first: int = 1) -> Any:
    """Add `count` entries, remove those before `first` from the node, and copy it."""
    node.fill(count)
    node.save(first)
    return copy(node, to)


def grow(node: RecordedNode, to: Path, when: float | None = None, keeps: int = 99) -> None:
    """Add ten entries, and copy them."""
    node.fill(10)
    node.save(max(node.last - keeps, 1))
    for path in node.path.iterdir() if when else ():
        os.utime(path, (when, when))
    assert copy(node, to).code == 0


def check(node: RecordedNode, to: Path, first: int = 2, count: int = 12) -> None:
    """Random moments are as they were, and the last one, too."""
    for index in [*Random(1).sample(range(first, node.last), min(count, node.last - first)), node.last]:
        assert rows_at(to, index) == node.states[index], index


def test_every_moment_stays_after_the_node_has_removed_it(node: RecordedNode, to: Path) -> None:
    for begin in range(1, 80, 13):
        assert copy_more(node, to, 13, first=begin).code == 0
    node.save(70)
    done = copy(node, to)
    assert (done.code, "0 new" in done.stdout) == (0, True)
    check(node, to)
    done = within("archive", "--verify", str(to))
    assert (done.code, f"entries 1 to {node.last}," in done.stdout) == (0, True)


def test_a_gap_is_reported_and_both_sides_are_whole(node: RecordedNode, to: Path) -> None:
    assert copy_more(node, to, 20).code == 0
    done = copy_more(node, to, 40, first=31)
    assert (done.code, done.stderr) == (1, Facts("removed entries 23 to 30"))
    assert rows_at(to, 22) == node.states[22]
    assert rows_at(to, 15) == node.states[15]
    check(node, to, first=50)
    done = copy_more(node, to, 3, first=31)
    assert (done.code, done.stderr, done.stdout) == (1, Facts("gap", "23 to 30"), Facts("1 gap", "3 new"))
    assert "--until 22" in within("history", "--directory", str(to)).stderr
    assert "\n22  " in within("history", "--directory", str(to), "--until", "22").stdout
    done = within("archive", "--verify", str(to))
    assert (done.code, "entries 23 to 30 are missing" in done.stderr) == (1, True)


def test_what_no_majority_confirmed_is_taken_back(node: RecordedNode, to: Path) -> None:
    assert copy_more(node, to, 20).code == 0
    node.fill(2)
    node.write_unconfirmed()
    node.save()
    assert copy(node, to).code == 0
    node.take_back()
    done = copy_more(node, to, 5)
    assert (done.code, "entry 25" in done.stderr) == (0, True)
    check(node, to)
    assert within("archive", "--verify", str(to)).code == 0


@pytest.mark.parametrize("committed", [0, 3])
def test_nothing_is_added_to_an_unconfirmed_entry_after_a_gap(node, to: Path, committed: int) -> None:
    assert copy_more(node, to, 20, first=11).code == 0
    node.fill(8 + committed)
    node.write_unconfirmed()
    node.save(first=31)
    flip(node.path / "snapshot-1-30-77", 50)
    assert copy(node, to).stderr == Facts("snapshot-1-30-77", "another node")
    node.take_back()
    done = copy_more(node, to, 2, first=31)
    assert rows_at(to, 21) == node.states[21]
    if committed:
        assert done.stderr == Facts("removed entry 34")
        assert rows_at(to, node.last) == node.states[node.last]
    else:  # no common entry shows that it is the same cluster
        assert (done.code, done.stdout) == (1, "")


def test_a_shorter_log_is_no_news_until_it_has_other_entries(node: RecordedNode, to: Path) -> None:
    node.fill(20)
    node.write_unconfirmed()
    node.save()
    copy(node, to)
    before = sorted(os.listdir(to))
    node.take_back()
    node.save()
    done = copy(node, to)
    assert (done.code, "ends with entry 22" in done.stderr) == (0, True)
    assert sorted(os.listdir(to)) == before
    assert copy_more(node, to, 1).code == 0
    check(node, to)


def test_a_node_that_was_cut_off_changes_nothing(node: RecordedNode, to: Path) -> None:
    node.fill(20)
    node.term = 3
    copy_more(node, to, 1)
    right = node.entries.pop()
    node.term = 2
    node.write_unconfirmed()
    node.save()
    done = copy(node, to)
    assert (done.code, "lags behind" in done.stderr) == (0, True)
    node.entries[-1] = right
    check(node, to)


@pytest.mark.parametrize(("first", "has_log"), [(1, True), (71, True), (41, False)])
def test_another_cluster_is_refused(tmp_path: Path, node: RecordedNode, to: Path, first: int, has_log: bool) -> None:
    """Whether its log has entries of the same numbers, or only later ones, or begins where a snapshot ends."""
    node.fill(40)
    node.save(1 if has_log else 31, log=has_log)
    copy(node, to)
    before = {path.name: path.read_bytes() for path in to.iterdir()}
    members = tuple(StoredMember(number, f"other{number}.invalid:9001", 0) for number in (4, 5, 6))
    other = RecordedNode(tmp_path / "other", RaftConfiguration(members, 1))
    other.fill(80)
    other.save(first)
    done = copy(other, to)
    assert (done.code, "another cluster" in done.stderr) == (1, True)
    assert {path.name: path.read_bytes() for path in to.iterdir()} == before


def test_a_cluster_that_was_restored_is_refused(node: RecordedNode, to: Path) -> None:
    copy_more(node, to, 20)
    node.entries[12:] = [(2, kind, data) for _, kind, data in node.entries[12:]]
    done = copy_more(node, to, 20)
    assert (done.code, "was restored" in done.stderr) == (1, True)
    assert rows_at(to, 22) == node.states[22]


def test_a_wiped_node_continues_when_it_has_joined_again(node: RecordedNode, to: Path) -> None:
    copy_more(node, to, 20)
    for path in node.path.iterdir():
        path.unlink()
    (node.path / "open-1").write_bytes(bytes(8192))
    done = copy(node, to)
    assert (done.code, "no entries" in done.stderr) == (1, True)
    node.fill(8)
    node.save(31, log=False)  # it has received a snapshot
    done = copy(node, to)
    assert (done.code, "entries 23 to 30 never reached this node" in done.stderr) == (1, True)
    assert rows_at(to, 22) == node.states[22]
    assert copy_more(node, to, 10, first=31).stdout == Facts("1 gap", "10 new")
    check(node, to, first=31)
    assert rows_at(to, 22) == node.states[22]


def test_two_runs_do_not_write_at_once(node: RecordedNode, to: Path) -> None:
    node.fill(3)
    node.save()
    with ArchiveStore(str(to)):
        done = copy(node, to)
    assert (done.code, "in use" in done.stderr) == (1, True)


def copy_and_die(node: RecordedNode, to: Path, steps: int) -> bool:
    """Copy in a process that is killed after so many changes of a name. Returns whether it was."""
    pid = os.fork()
    if pid:
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) != 0
    left = steps

    def dying(call: Any) -> Any:
        def wrapped(*arguments: Any, **options: Any) -> Any:
            nonlocal left
            if str(arguments[0]).startswith(str(to)):
                left -= 1
                if left < 0:
                    os.kill(os.getpid(), signal.SIGKILL)
            return call(*arguments, **options)

        return wrapped

    try:
        os.rename, os.unlink = dying(os.rename), dying(os.unlink)
        os._exit(copy(node, to).code)
    finally:
        os._exit(99)


@pytest.mark.slow
def test_it_may_be_killed_at_any_moment(node: RecordedNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Before each change of a name in turn, in an archive that takes entries back, merges and removes segments."""
    monkeypatch.setattr("dqshell.tools.archive.store._SEGMENTS_PER_MERGE", 3)
    monkeypatch.setattr("dqshell.tools.archive.store._KEEP_MERGED_SECONDS", -1.0)
    node.fill(15)
    node.save()
    first = tmp_path / "first"
    copy(node, first)
    node.fill(2)
    node.write_unconfirmed()
    node.save()
    copy(node, first)
    node.take_back()
    node.fill(30)
    node.save(11)
    for steps in range(4):
        copy_and_die(node, tmp_path / "new", steps)
    assert copy(node, tmp_path / "new").code == 0
    check(node, tmp_path / "new", first=30)
    steps = 0
    while copy_and_die(node, to := Path(shutil.copytree(first, tmp_path / f"to{steps}")), steps):
        for index in 12, 19:
            assert rows_at(to, index) == node.states[index]
        assert copy(node, to).code == 0
        check(node, to, count=2)
        steps += 1
    check(node, to)
    assert steps > 10


def test_a_full_disk_leaves_a_whole_archive(node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    copy_more(node, to, 20)
    node.fill(20)
    node.save()

    def full(_: int) -> None:
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", full)
        done = copy(node, to)
    assert (done.code, "no space left" in done.stderr) == (1, True)
    assert within("archive", "--verify", str(to)).code == 0
    assert copy(node, to).code == 0
    check(node, to)


def test_what_is_older_is_removed_but_not_what_kept_moments_need(
    node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for _ in range(6):
        grow(node, to, keeps=25)
    files = PackedFolder(str(to))
    snapshots = files.snapshots()
    assert len(snapshots) > 2
    time = files.modified(snapshots[1].file)
    monkeypatch.setattr("dqshell.tools.archive.commands.time", lambda: time + 3600.0)
    assert copy(node, to, "--keep", "1h").code == 0
    assert files.snapshots() == snapshots[1:]
    check(node, to, first=snapshots[1].index)
    assert within("archive", "--verify", str(to)).code == 0


@pytest.mark.slow
def test_the_last_transactions_need_only_the_end_of_an_archive(node: RecordedNode, to: Path) -> None:
    for _ in range(9):
        grow(node, to, keeps=25)
    for path in sorted(to.glob("0*"))[:3]:
        path.write_bytes(b"damaged")
    for options in ([], ["--table", "books"], ["--until", str(node.last - 2)]):
        done = within("history", "--directory", str(to), "--last", "2", *options, "-f", "json")
        assert done.code == 0, done
        end = node.last - 2 * ("--until" in options)
        assert {one["entry"] for one in json.loads(done.stdout)} == {end - 1, end}


def test_half_a_snapshot_of_a_killed_run_is_removed(node: RecordedNode, to: Path) -> None:
    for _ in range(6):
        grow(node, to, keeps=25)
    first, second = PackedFolder(str(to)).snapshots()[:2]
    (to / f"{first.file}.packed").unlink()
    (to / f"{second.file}.meta.packed").unlink()
    assert copy(node, to).code == 0
    assert not [*to.glob(f"{first.file}*"), *to.glob(f"{second.file}*")]
    check(node, to)


def test_other_files_are_left_alone(node: RecordedNode, tmp_path: Path) -> None:
    node.fill(2)
    node.save()
    for target in node.path, tmp_path:
        before = sorted(os.listdir(target))
        assert copy(node, target).code == 1
        assert sorted(os.listdir(target)) == before
    assert copy(node, tmp_path / "not" / "there").code == 1


def test_an_archive_does_not_lie_in_what_it_protects(node: RecordedNode) -> None:
    node.fill(2)
    node.save()
    assert copy(node, node.path / "inside").code == 2
    assert not (node.path / "inside").exists()


def test_every_does_not_hoard_its_earlier_runs(node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    kept: list[int] = []

    def between_runs(_seconds: float) -> None:
        kept.append(sum(type(one) is ArchiveStore for one in gc.get_objects()))
        if len(kept) == 4:
            raise Cancelled("interrupted")
        node.fill(1)
        node.save()

    node.fill(5)
    node.save()
    monkeypatch.setattr("dqshell.system.clock.sleep", between_runs)
    copy(node, to, "--every", "5")
    assert kept == [kept[0]] * 4


def test_every_goes_on_after_errors(node: RecordedNode, to: Path) -> None:
    node.fill(5)
    node.save()
    program = [sys.executable, "-m", "dqshell", "archive", str(node.path), str(to), "--every", "1"]
    with subprocess.Popen(program, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert process.stdout
        assert process.stderr
        assert "entry 7, " in process.stdout.readline()
        node.path.rename(node.path.with_name("away"))
        assert "cannot read" in process.stderr.readline()
        node.fill(5)
        node.save()
        assert "entry 12, " in process.stdout.readline()
        process.terminate()
        assert process.wait(LIMIT) == -signal.SIGTERM
    check(node, to)


@pytest.mark.parametrize("first_id", [1, 3297041220608546238])
@pytest.mark.parametrize("size", [1, 3])
def test_the_id_that_every_first_node_has_does_not_make_it_the_same_cluster(
    tmp_path: Path, to: Path, first_id: int, size: int
) -> None:
    def cluster(number: int) -> RecordedNode:
        ids = first_id, number + 2, number + 3
        addresses = [f"n{at}.c{number if size == 1 else 0}.invalid:9001" for at in range(size)]
        members = tuple(StoredMember(id, address, 0) for id, address in zip(ids, addresses, strict=False))
        node = RecordedNode(tmp_path / str(number), RaftConfiguration(members, 1))
        node.fill(number + 8)
        node.save(number - 9)
        return node

    assert copy(cluster(10), to).code == 0
    done = copy(cluster(40), to)
    assert (done.code, done.stderr) == (1, Facts("another cluster"))


def test_an_archive_tells_all_that_it_has_and_lacks(node: RecordedNode, to: Path) -> None:
    copy_more(node, to, 20)
    copy_more(node, to, 40, first=31)
    for moment in "25", "99", "2001-01-01":
        done = within("--directory", str(to), "--at", moment, "library", "SELECT 1")
        assert (done.code, done.stderr) == (2, Facts("1 to 22", "31 to 62"))
    for options in ["--since", "10"], ["--last", "99"]:
        done = within("history", "--directory", str(to), *options)
        assert (done.code, done.stderr) == (0, Facts("gap", "--until 22"))
    assert "gap" not in within("history", "--directory", str(to), "--last", "2").stderr


def test_a_time_before_the_log_of_a_node_is_said(node: RecordedNode) -> None:
    node.fill(40)
    node.save(21)
    done = within("history", "--directory", str(node.path), "--since", "2 days ago")
    assert (done.code, done.stderr) == (0, Facts("begins with entry 21"))


def test_the_oldest_kept_moment_opens_if_a_segment_ends_with_it(
    node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node.fill(19)
    node.save(14)
    monkeypatch.setattr("dqshell.tools.archive.commands.time", lambda: 1e11)
    assert copy(node, to, "--keep", "1h").code == 0
    assert rows_at(to, 20) == node.states[20]


def test_what_is_before_a_nodes_damage_can_be_rebuilt(node: RecordedNode, to: Path) -> None:
    node.fill(40)
    node.save(21)
    path = node.path / f"{35:016}-{41:016}"
    path.write_bytes(path.read_bytes().replace(b"t38", b"X38"))
    done = copy(node, to)
    assert (done.code, done.stderr) == (1, Facts("damaged", "entries before the damage were copied"))
    assert rows_at(to, 33) == node.states[33]


def test_an_entry_before_an_archive_that_begins_with_a_snapshot_gets_the_range(node: RecordedNode, to: Path) -> None:
    copy_more(node, to, 40, first=31)
    done = within("--directory", str(to), "--at", "5", "library", "SELECT 1")
    assert (done.code, done.stderr) == (2, Facts("entry 5", "31 to 42"))


def test_what_is_written_after_a_quiet_night_does_not_belong_to_the_night(node: RecordedNode, to: Path) -> None:
    evening, morning = 1_790_000_000, 1_790_036_000
    for time in evening, morning:
        node.fill(10)
        node.save()
        for path in node.path.iterdir():
            os.utime(path, (time, time))
        assert copy(node, to).code == 0
    done = within("--directory", str(to), "--at", f"@{morning - 3600}", "library", "SELECT 1")
    assert (done.code, done.stderr) == (7, Facts("uncertain", "--at 12"))
    changes = json.loads(within("history", "--directory", str(to), "--since", "13", "-f", "json").stdout)
    assert {datetime.fromisoformat(one["time"]).timestamp() for one in changes} == {morning}


@pytest.mark.sampled(1)
@pytest.mark.parametrize("ending", ["", ".meta"])
def test_a_damaged_snapshot_does_not_replace_a_sound_one(
    node: RecordedNode, to: Path, monkeypatch: pytest.MonkeyPatch, ending: str
) -> None:
    assert copy_more(node, to, 20, first=11).code == 0
    node.fill(20)
    node.save(21)
    path = node.path / f"{max(node.path.glob('snapshot*meta')).stem}{ending}"
    flip(path, path.stat().st_size // 2)
    monkeypatch.setattr("dqshell.tools.archive.commands.time", lambda: 1e11)
    done = copy(node, to, "--keep", "1h")
    assert (done.code, done.stderr) == (1, Facts("damaged", path.name))
    check(node, to, first=20)


def test_a_file_with_a_damaged_first_line_is_named_and_costs_only_its_moments(node: RecordedNode, to: Path) -> None:
    for _ in range(5):
        grow(node, to, keeps=25)
    first, *_, last = sorted(to.glob("0*"))
    flip(first, 3)
    assert within("--directory", str(to), "--at", "now", "library", "SELECT 1").code == 0
    flip(last, 3)
    done = copy(node, to)
    assert (done.code, done.stderr) == (1, Facts("damaged", last.name))


def test_an_archive_begins_with_the_first_moment_that_opens(node: RecordedNode, to: Path) -> None:
    node.fill(40)
    node.save(11)
    for path in node.path.glob("0*"):
        os.utime(path, (1e9, 1e9))
    assert "from 2001" not in copy(node, to).stdout


def test_a_damaged_snapshot_is_named_with_the_way_around_it(node: RecordedNode, to: Path) -> None:
    node.run("CREATE TABLE quiet(a)")
    for turn in range(4):
        node.fill(10)
        if turn == 3:
            node.run("INSERT INTO quiet VALUES (1)")
        node.save(max(node.last - 25, 1))
        copy(node, to)
    name = PackedFolder(str(to)).snapshots()[-1].file
    flip(to / f"{name}.packed", 200)
    for words in ("history", "--last", "1"), ("history", "--undo", str(node.last)), ("library", "SELECT 1"):
        done = within(*words, "--directory", str(to))
        assert (done.code > 0, done.stderr) == (True, Facts(name, "out of the archive")), words
    (to / f"{name}.packed").unlink()
    check(node, to, first=40, count=1)


def test_the_log_names_the_copied_entries_and_a_gap(
    node: RecordedNode, to: Path, caplog: pytest.LogCaptureFixture
) -> None:
    node.fill(20)
    node.save()
    with caplog.at_level("DEBUG", "dqshell.tools.archive"):
        copy(node, to)
        copy_more(node, to, 40, first=31)
    assert Facts("copied", 22) in caplog.messages
    assert Facts("gap", 23, 30) in caplog.messages
