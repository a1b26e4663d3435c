"""What a directory has, as a node would find it, and what is wrong with it."""

import ctypes
import gzip
import os
import platform
import shutil
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember, encode_configuration
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.directory_content import DataDirectory, LogPosition
from dqshell.data_directory.metadata import RaftMetadata, encode_metadata
from dqshell.data_directory.names import ClosedSegment
from dqshell.data_directory.node_start import PredictedStart, predict_start, sort_as_a_node
from dqshell.data_directory.pages import Collector
from dqshell.data_directory.recovered_log import find_flaw, recover_log
from dqshell.data_directory.segments import COMMAND, CONFIGURATION, encode_segment
from tests.data_directory.build import ONE, Home, command, first_page, flip, page, segment
from tests.data_directory.test_recovery import MEMBERS, recovered, written

TWO = RaftConfiguration((StoredMember(1, "a.invalid:1", 0), StoredMember(2, "a.invalid:2", 1)), 5)


class Numbers(Collector):
    """Collects the numbers of pages, in order: those of the entries that wrote them."""

    def __init__(self) -> None:
        self.found: list[int] = []

    def restart(self) -> None:
        self.found.clear()

    def wants(self, _database: str, number: int) -> bool:
        self.found.append(number)
        return False


@pytest.fixture
def home(tmp_path: Path) -> Home:
    return Home(tmp_path / "node")


def read(home: Home) -> DataDirectory:
    return read_directory(str(home))


def pages(home: Home) -> list[int]:
    numbers = Numbers()
    read_directory(str(home), numbers)
    return numbers.found


def damage(found: DataDirectory) -> list[tuple[str, str, int, int]]:
    return [(one.file, one.kind, one.first, one.last) for one in found.damage]


def test_a_log_without_a_snapshot(home: Home) -> None:
    (home.path / "metadata1").write_bytes(encode_metadata(RaftMetadata(3, 4, 1)))
    (home.path / "metadata2").write_bytes(encode_metadata(RaftMetadata(2, 2, 2)))
    configuration = encode_segment([(1, CONFIGURATION, encode_configuration(ONE))])
    (home.path / f"{1:016}-{1:016}").write_bytes(configuration)
    home.closed(2, 9, term=2)
    home.opened(1, 10, 11, term=2)
    home.opened(2, 12, 12, term=4)
    (home.path / "open-3").write_bytes(bytes(4096))
    found = read(home)
    assert found.metadata == RaftMetadata(3, 4, 1)
    assert found.configuration == ONE
    assert (found.first, found.last) == (1, LogPosition(4, 12))
    assert found.terms == [LogPosition(1, 1), LogPosition(2, 2), LogPosition(4, 12)]
    assert [found.term_at(index) for index in (0, 1, 2, 11, 12, 13)] == [None, 1, 2, 2, 4, None]
    assert not found.damage
    assert pages(home) == list(range(2, 13))


def test_entries_follow_a_snapshot(home: Home) -> None:
    home.snapshot(10)
    home.snapshot(20, 2, TWO)
    home.closed(1, 5)
    home.closed(15, 22, term=2)
    home.opened(1, 23, 25, term=2)
    found = read(home)
    assert found.snapshot
    assert (found.snapshot.term, found.snapshot.index) == (2, 20)
    assert found.configuration == TWO
    assert (found.first, found.last) == (15, LogPosition(2, 25))
    assert not found.damage
    assert pages(home) == list(range(1, 26))


def test_segments_older_than_the_snapshot_are_left_out(home: Home) -> None:
    home.snapshot(10)
    home.closed(1, 8)
    found = read(home)
    assert (found.first, found.last, found.damage) == (11, LogPosition(1, 10), [])


def test_a_log_that_ends_before_the_snapshot_is_damaged(home: Home) -> None:
    home.snapshot(10)
    home.closed(1, 6)
    home.opened(1, 7, 8)
    assert damage(read(home)) == [("open-1", "behind", 0, 0)]
    assert [one.described() for one in read(home).dropped] == ["up to 2 transactions"]


@pytest.mark.parametrize("covered", [0, 3])
def test_a_gap_ends_the_log(home: Home, covered: int) -> None:
    if covered:
        home.snapshot(covered)
    home.closed(1, 5)
    later = home.closed(8, 9)
    home.opened(1, 10, 12)
    found = read(home)
    assert damage(found) == [(later.name, "gap", 6, 7)]
    assert found.last == LogPosition(1, 5)


def test_of_two_segments_that_begin_alike_the_longer_one_counts(home: Home) -> None:
    home.closed(1, 9)
    half = home.closed(1, 5)
    half.write_bytes(half.read_bytes()[:40])
    found = read(home)
    assert damage(found) == [(half.name, "overlap", 0, 0)]
    assert found.last == LogPosition(1, 9)


def test_a_damaged_segment_ends_the_log_but_not_the_search_for_damage(home: Home) -> None:
    home.closed(1, 3)
    first, second = home.closed(4, 6), home.closed(7, 9)
    flip(first, -1)
    flip(second, 100)
    found = read(home)
    assert damage(found) == [(first.name, "corrupt", 6, 6), (second.name, "corrupt", 7, 7)]
    assert found.last == LogPosition(1, 5)
    assert pages(home) == [1, 2, 3, 4, 5]


def test_damage_before_the_snapshot_keeps_nothing_from_being_read(home: Home) -> None:
    home.snapshot(8)
    flip(home.closed(1, 9), 100)
    found = read(home)
    assert damage(found) == [(f"{1:016}-{9:016}", "corrupt", 1, 1)]
    assert found.last == LogPosition(1, 9)


def test_an_older_snapshot_and_the_log_replace_a_damaged_one(home: Home) -> None:
    home.snapshot(4)
    newest = home.snapshot(8)
    flip(newest, newest.stat().st_size // 2)
    home.closed(3, 9)
    found = read(home)
    assert damage(found) == [(newest.name, "corrupt", 0, 0)]
    assert found.snapshot
    assert found.snapshot.index == 4
    assert found.last == LogPosition(1, 9)
    assert pages(home) == list(range(1, 10))


def test_a_part_of_the_only_snapshot_is_better_than_nothing(home: Home) -> None:
    newest = home.snapshot(40)
    newest.write_bytes(newest.read_bytes()[:-9])
    home.closed(39, 42)
    assert damage(read(home)) == [(newest.name, "cut-off", 0, 0)]
    assert pages(home)[:3] == [1, 2, 3]
    assert pages(home)[-2:] == [41, 42]


def test_a_segment_that_was_copied_while_open_and_again_when_closed(home: Home) -> None:
    home.closed(1, 5)
    home.opened(1, 1, 3)
    home.opened(2, 6, 7)
    found = read(home)
    assert damage(found) == [("open-1", "overlap", 0, 0)]
    assert found.last == LogPosition(1, 7)


def test_an_open_segment_that_repeats_the_transactions_of_a_closed_one(home: Home) -> None:
    on, off = (command("library", [1, 2], [first_page(2), page(fill)]) for fill in (0, 1))
    home.write(1, [on, off, on, off])
    (home.path / "open-2").write_bytes(segment([(1, COMMAND, on), (1, COMMAND, off)]) + bytes(4096))
    found = read(home)
    assert (found.damage, found.last) == ([], LogPosition(1, 6))


def test_empty_files_of_a_full_disk(home: Home) -> None:
    home.closed(1, 5)
    empty = home.closed(6, 9)
    empty.write_bytes(b"")
    home.snapshot(3).write_bytes(b"")
    (home.path / "metadata2").write_bytes(b"")
    found = read(home)
    assert damage(found) == [(empty.name, "empty", 6, 9)]
    assert {one.file for one in found.notes} == {"metadata2", "snapshot-1-3-77"}


FILES = ("metadata1", f"{3:016}-{9:016}", "open-1", "snapshot-1-4-77", "snapshot-1-4-77.meta", "snapshot-1-8-77")


@given(file=st.sampled_from(FILES), data=st.data())
def test_any_changed_byte_or_cut_is_named(
    tmp_path_factory: pytest.TempPathFactory, file: str, data: st.DataObject
) -> None:
    home = Home(tmp_path_factory.mktemp("home"))
    home.snapshot(4)
    home.snapshot(8)
    home.closed(3, 9)
    path = home.opened(1, 10, 11)
    path.write_bytes(path.read_bytes().rstrip(b"\0"))
    path = home.path / file
    size = path.stat().st_size
    at = data.draw(st.integers(0, size - 1))
    if data.draw(st.booleans()) or file == "metadata1":
        if file == "metadata1":
            # No checksum protects them: of the version and the term, only what is beyond all reason is seen.
            at = data.draw(st.sampled_from([*range(8), 13, 14, 15, 21, 22, 23]))
        flip(path, at)
    else:
        path.write_bytes(path.read_bytes()[:at])
    found = read(home)
    if not (path.stat().st_size == 0 and file.startswith(("open", "snap"))):
        assert file in {one.file for one in found.damage}


# Which entries count if files overlap, are renamed, or come from elsewhere.

OTHER = command("library", [99], [page(7)])


def kinds(found: DataDirectory) -> dict[str, str]:
    return {one.file: one.kind for one in found.damage}


def dropped(found: DataDirectory) -> dict[str, str]:
    return {one.file: one.described() for one in found.dropped}


def test_a_stray_segment_inside_a_whole_one_is_left_out(home: Home) -> None:
    home.snapshot(4)
    home.closed(5, 20)
    stray = home.write(12, [OTHER], term=2)
    found = read(home)
    assert (kinds(found), dropped(found)) == ({stray.name: "overlap"}, {stray.name: "1 transaction"})
    assert pages(home) == list(range(1, 21))
    assert predict_start(found, is_first_node=True) == PredictedStart(last=20)
    assert recovered(home.path).last.index == 21


def test_a_node_prefers_the_shorter_of_two_segments_that_begin_alike(home: Home) -> None:
    home.snapshot(4)
    home.closed(5, 20)
    short = home.closed(5, 11)
    found = read(home)
    assert (found.last.index, found.left_out) == (20, [])
    assert predict_start(found, is_first_node=True) == PredictedStart(last=11)
    assert predict_start(found, [short.name], is_first_node=True) == PredictedStart(last=20)


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="the prediction is for glibc")
def test_segments_are_sorted_as_qsort_does_it_with_the_comparison_of_nodes() -> None:
    chance = Random(1)
    number = ctypes.POINTER(ctypes.c_int)
    for _ in range(200):
        firsts = sorted(chance.choices(range(1, 30), k=chance.randrange(2, 10)))
        closed = [ClosedSegment(first, first + chance.randrange(9), f"{at}") for at, first in enumerate(firsts)]
        order = (ctypes.c_int * (len(closed) + 3))(*range(len(closed) + 3))  # the last three are open

        def compare(one: Any, other: Any, closed: list[ClosedSegment] = closed) -> int:
            if max(one[0], other[0]) >= len(closed):
                return one[0] - other[0]
            return -1 if closed[other[0]].first > closed[one[0]].last else 1

        callback = ctypes.CFUNCTYPE(ctypes.c_int, number, number)(compare)
        ctypes.CDLL(None).qsort(order, ctypes.c_size_t(len(order)), ctypes.c_size_t(4), callback)
        assert sort_as_a_node(closed, 3) == [closed[at] for at in order[:-3]]


def test_a_later_term_replaces_an_entry_that_was_not_committed(home: Home) -> None:
    old = home.closed(1, 9)
    home.closed(1, 8)
    home.write(9, [OTHER], term=2)
    assert pages(home) == [*range(1, 9), 99]
    assert dropped(read(home)) == {old.name: "1 transaction"}


def test_a_later_term_does_not_replace_committed_entries(home: Home) -> None:
    home.closed(1, 20)
    home.closed(1, 8)
    home.write(9, [OTHER], term=2)
    assert pages(home) == list(range(1, 21))


def test_segments_of_two_nodes_complete_each_other(home: Home) -> None:
    home.closed(1, 6)
    flip(home.closed(7, 12), -5000)
    batch = [(1, COMMAND, command("library", [index], [page(index)])) for index in range(9, 16)]
    (home.path / f"{9:016}-{15:016}").write_bytes(encode_segment(batch))
    found = read(home)
    assert (pages(home), found.lost, found.left_out) == (list(range(1, 16)), None, [])
    assert recovered(home.path).last.index == 16


def test_a_shorter_copy_mends_a_damaged_segment(home: Home) -> None:
    flip(home.closed(1, 12), 10_000)
    home.closed(1, 6)
    home.opened(1, 13, 14)
    assert (pages(home), read(home).lost) == (list(range(1, 15)), None)
    assert recovered(home.path).last.index == 15


def test_an_open_segment_does_not_follow_the_shorter_copy_of_a_segment_that_was_cut_off(home: Home) -> None:
    os.truncate(home.closed(1, 12), 10_000)
    home.closed(1, 6)
    home.opened(1, 13, 14)
    lost = read(home).lost
    assert pages(home) == list(range(1, 7))
    assert lost
    assert lost.described() == "entries 7 to 14 (up to 8 transactions)"
    assert recovered(home.path).last.index == 7


def test_names_without_zeros_are_read(home: Home) -> None:
    home.closed(1, 8)
    home.closed(9, 12).rename(home.path / "9-12")
    home.closed(13, 14).rename(home.path / "13-14")
    assert (pages(home), read(home).damage) == (list(range(1, 15)), [])


def test_a_file_that_is_named_after_dates_loses_nothing(home: Home) -> None:
    home.closed(1, 8)
    (home.path / "20260101-20260102").write_text("notes of those days")
    found = read(home)
    assert (kinds(found), found.lost) == ({"20260101-20260102": "overlap"}, None)
    assert predict_start(found, is_first_node=True).fails_at == "20260101-20260102"


def test_a_renamed_last_segment_is_missed(home: Home) -> None:
    home.closed(1, 8)
    last = home.closed(9, 12)
    shutil.copy(last, f"{last}.bak")
    assert (read(home).damage, read(home).foreign) == ([], [f"{last.name}.bak"])
    last.unlink()
    assert dropped(read(home)) == {f"{last.name}.bak": "4 transactions"}
    assert recovered(home.path).last.index == 9


def test_the_rest_of_a_snapshot_shows_how_far_the_log_went(home: Home) -> None:
    home.closed(1, 8)
    home.snapshot(20).unlink()
    found = read(home)
    assert kinds(found) == {"snapshot-1-20-77.meta": "missing"}
    assert found.lost
    assert (found.lost.first, found.lost.last) == (9, 20)


def test_the_only_snapshot_is_read_without_its_members(home: Home) -> None:
    Path(f"{home.snapshot(8)}.meta").unlink()
    home.closed(7, 10)
    assert pages(home) == list(range(1, 11))
    assert predict_start(read(home), is_first_node=True).fails_at


@pytest.mark.parametrize(("first", "is_adrift"), [(7, False), (11, True)])
def test_an_open_segment_must_lead_to_the_snapshot(home: Home, first: int, is_adrift: bool) -> None:
    home.snapshot(10)
    home.closed(1, 6)
    commands = [command("library", [5], [page(5 if index <= 10 else index)]) for index in range(first, first + 6)]
    (home.path / "open-1").write_bytes(segment([(1, COMMAND, data) for data in commands]) + bytes(4096))
    assert dropped(read(home)) == ({"open-1": "up to 6 transactions"} if is_adrift else {})


@pytest.mark.parametrize(("first", "last", "end"), [(3, 9, 12), (8, 15, 15)])
def test_an_open_segment_of_another_node_is_not_applied_twice(home: Home, first: int, last: int, end: int) -> None:
    home.closed(1, 12)
    home.opened(1, first, last)
    assert (pages(home), kinds(read(home))) == (list(range(1, end + 1)), {"open-1": "overlap"})
    assert recovered(home.path).last.index == end + 1


def test_a_cycle_of_transactions_is_no_copy(home: Home) -> None:
    cycle = [command("library", [2], [page(fill)]) for fill in range(10)]
    home.write(1, [OTHER, *cycle, *cycle[:3]])
    (home.path / "open-1").write_bytes(segment([(1, COMMAND, data) for data in cycle[3:]]) + bytes(4096))
    assert (read(home).damage, read(home).last.index) == ([], 21)


def test_an_open_segment_of_an_earlier_term_is_left_out(home: Home) -> None:
    home.snapshot(10, term=3)
    home.opened(1, 4, 6, term=2)
    assert (pages(home), kinds(read(home))) == (list(range(1, 11)), {"open-1": "misplaced"})


def test_an_open_segment_with_a_smaller_database_is_left_out(home: Home) -> None:
    home.snapshot(10)
    older = [OTHER, command("library", [1], [first_page(4)])]
    (home.path / "open-1").write_bytes(segment([(1, COMMAND, data) for data in older]) + bytes(4096))
    assert (pages(home), kinds(read(home))) == (list(range(1, 11)), {"open-1": "misplaced"})


def test_a_compressed_segment_counts_as_lost_until_it_is_unpacked(home: Home) -> None:
    home.closed(1, 8)
    last = home.closed(9, 12)
    packed = last.with_suffix(".gz")
    packed.write_bytes(gzip.compress(last.read_bytes()))
    assert read(home).damage == []
    last.unlink()
    found = read(home)
    assert kinds(found) == {packed.name: "packed"}
    assert found.lost
    assert found.lost.described() == "entries 9 to 12 (up to 4 transactions)"


def test_a_recovery_that_loses_more_than_it_announced_is_noticed(home: Home, tmp_path: Path) -> None:
    home.closed(1, 8)
    log = recover_log(read(home), MEMBERS)
    (tmp_path / "new").mkdir()
    new = written(log, home.path, tmp_path / "new")
    assert find_flaw(log, new) == ""
    assert find_flaw(log, replace(new, entries={**new.entries, 5: new.entries[4]})) == "entry 5 differs"
    late = home.closed(9, 12)
    assert find_flaw(log, new) == f"it lacks 4 transactions of {late.name}, which was not announced"
