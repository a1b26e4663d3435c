"""Which entries count if files overlap, are renamed, or come from elsewhere."""

from __future__ import annotations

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

from dqshell.data_directory.description import DataDirectory
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.names import ClosedSegment
from dqshell.data_directory.recovery import find_flaw, recover_log
from dqshell.data_directory.segments import COMMAND, encode_segment
from dqshell.data_directory.start import PredictedStart, predict_start, sort_as_a_node
from tests.data_directory.build import Home, command, first_page, flip, page, segment
from tests.data_directory.test_directory import pages
from tests.data_directory.test_recovery import MEMBERS, recovered, written

OTHER = command("library", [99], [page(7)])


@pytest.fixture
def home(tmp_path: Path) -> Home:
    (tmp_path / "node").mkdir()
    return Home(tmp_path / "node")


def read(home: Home) -> DataDirectory:
    return read_directory(str(home))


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
    assert predict_start(found, 1) == PredictedStart(last=20)
    assert recovered(home.path).last.index == 21


def test_a_node_prefers_the_shorter_of_two_segments_that_begin_alike(home: Home) -> None:
    home.snapshot(4)
    home.closed(5, 20)
    short = home.closed(5, 11)
    found = read(home)
    assert (found.last.index, found.left_out) == (20, [])
    assert predict_start(found, 1) == PredictedStart(last=11)
    assert predict_start(found, 1, [short.name]) == PredictedStart(last=20)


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
    assert predict_start(found, 1).fails_at == "20260101-20260102"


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
    assert predict_start(read(home), 1).fails_at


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
