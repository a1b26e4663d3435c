"""What a directory has, as a node would find it, and what is wrong with it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember, encode_configuration
from dqshell.data_directory.description import LogPosition
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.metadata import RaftMetadata, encode_metadata
from dqshell.data_directory.pages import Collector
from dqshell.data_directory.segments import COMMAND, CONFIGURATION, encode_segment
from tests.data_directory.build import ONE, Home, command, first_page, flip, page, segment

if TYPE_CHECKING:
    from pathlib import Path

    from dqshell.data_directory.description import DataDirectory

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
    return Home(tmp_path)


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
