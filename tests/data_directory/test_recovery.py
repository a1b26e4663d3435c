"""The log with the entry that makes another cluster."""

import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.directory_content import DataDirectory, LogPosition
from dqshell.data_directory.metadata import RaftMetadata, encode_metadata
from dqshell.data_directory.recovered_log import RecoveredLog, find_flaw, recover_log
from tests.data_directory.build import Home, flip

MEMBERS = (StoredMember(7, "n1.invalid:9001", 0), StoredMember(8, "n2.invalid:9002", 1))


def written(log: RecoveredLog, source: Path, target: Path) -> DataDirectory:
    """The new directory, read again."""
    for kept in log.kept:
        data = (source / kept.source).read_bytes()
        (target / kept.name).write_bytes(data[: kept.size])
    for name, content in log.written.items():
        (target / name).write_bytes(content)
    return read_directory(str(target))


def recovered(home: Path) -> DataDirectory:
    target = home.with_name(f"{home.name}-new")
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir()
    log = recover_log(read_directory(str(home)), MEMBERS)
    new = written(log, home, target)
    assert find_flaw(log, new) == ""
    return new


def test_the_entry_is_newer_than_all_entries_and_votes(tmp_path: Path) -> None:
    home = Home(tmp_path)
    home.closed(1, 5, term=2)
    home.opened(1, 6, 8, term=3)
    (tmp_path / "metadata2").write_bytes(encode_metadata(RaftMetadata(4, 9, 1)))
    found = recovered(tmp_path)
    assert not found.damage
    assert found.last == LogPosition(1_000_009, 9)
    assert found.configuration == RaftConfiguration(MEMBERS, 9)
    assert found.metadata == RaftMetadata(5, 1_000_009, 0)
    assert [one.closed for one in found.segments] == [True] * 3


def test_too_many_members_are_refused(tmp_path: Path) -> None:
    many = [StoredMember(number, f"host-{number}.invalid:9001", 1) for number in range(1, 200)]
    with pytest.raises(ValueError, match="199 members"):
        recover_log(read_directory(str(tmp_path)), many)


@pytest.mark.slow
@settings(max_examples=2 * settings().max_examples)
@given(
    closed=st.lists(st.integers(1, 4), max_size=4),
    still_open=st.lists(st.integers(1, 3), max_size=2),
    covered=st.integers(0, 6),
    hit=st.none() | st.integers(0, 100_000),
)
def test_what_could_be_read_is_kept_and_sound(
    closed: list[int], still_open: list[int], covered: int, hit: int | None
) -> None:
    """Whatever byte of the log is damaged."""
    with TemporaryDirectory() as temporary:
        path = Path(temporary, "old")
        home = Home(path)
        next_one = 1
        for count in closed:
            home.closed(next_one, next_one + count - 1)
            next_one += count
        for number, count in enumerate(still_open, 1):
            home.opened(number, next_one, next_one + count - 1)
            next_one += count
        if covered:
            home.snapshot(covered)
        segments = sorted(one for one in path.iterdir() if one.name[0] in "0o")
        if hit is not None and segments:
            victim = segments[hit % len(segments)]
            flip(victim, hit % victim.stat().st_size)
        before = read_directory(str(path))
        after = recovered(path)
        assert not after.damage
        assert after.last.index == before.last.index + 1
        assert after.last.term > before.last.term
        assert after.configuration is not None
        assert after.configuration.members == MEMBERS
