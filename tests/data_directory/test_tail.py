"""The end of a log is followed while a node fills, renames and replaces its segments."""

from contextlib import closing

import pytest

from dqshell.data_directory.names import closed_name
from dqshell.data_directory.segments import BARRIER, COMMAND, FIRST_BATCH_OFFSET, encode_frames, encode_segment
from dqshell.data_directory.source import ByteSource
from dqshell.data_directory.tail import LogTail
from tests.data_directory.build import first_page, page

FORMAT = encode_segment([])[:FIRST_BATCH_OFFSET]


def batch(*numbers, database="db"):
    frames = encode_frames(database, {number: page(7) if number > 1 else first_page(9) for number in numbers})
    return encode_segment([(1, BARRIER, bytes(8)), (1, COMMAND, frames)])[FIRST_BATCH_OFFSET:]


def fill(path, *batches):
    """Write into the same file, which was allocated in advance."""
    path.touch()
    with path.open("r+b") as file:
        file.write(b"".join([FORMAT, *batches]).ljust(1 << 16, b"\0"))


def news(tail):
    return [transaction.pages for transaction in tail.read()], tail.has_gap


@pytest.fixture
def tail(tmp_path):
    fill(tmp_path / closed_name(1, 2), batch(1))
    fill(tmp_path / "open-1", batch(1))
    (tmp_path / "open-2").write_bytes(bytes(1 << 16))
    with closing(LogTail(str(tmp_path), "db")) as tail:
        yield tail


def test_only_new_transactions_of_the_database_are_read_and_only_once(tail, tmp_path):
    assert news(tail) == ([], False)
    fill(tmp_path / "open-1", batch(1), batch(1, database="other"), batch(1, 2), batch(3))
    assert tail.read() == [({1, 2}, first_page(9)[:100]), ({3}, b"")]
    assert news(tail) == ([], False)


@pytest.mark.parametrize("written", [10, 30, 200])
def test_a_batch_that_is_being_written_is_read_when_it_is_whole(tail, tmp_path, written):
    fill(tmp_path / "open-1", batch(1), batch(2)[:written])
    assert news(tail) == ([], False)
    fill(tmp_path / "open-1", batch(1), batch(2))
    assert news(tail) == ([{2}], False)


def test_segments_are_followed_when_they_are_closed_and_their_names_are_used_again(tail, tmp_path):
    fill(tmp_path / "open-1", batch(1), batch(2))
    fill(tmp_path / "open-2", batch(3))
    (tmp_path / "open-1").rename(tmp_path / closed_name(3, 6))
    (tmp_path / "open-2").rename(tmp_path / closed_name(7, 8))
    fill(tmp_path / "open-1", batch(4))
    assert news(tail) == ([{2}, {3}, {4}], False)


def test_another_closed_segment_is_a_gap_because_its_entries_may_be_old(tail, tmp_path):
    fill(tmp_path / closed_name(3, 4), batch(1))
    assert [news(tail), news(tail)] == [([], True), ([], False)]


def test_a_snapshot_is_a_gap_once_it_is_complete(tail, tmp_path):
    (tmp_path / "snapshot-2-900-1.meta").touch()
    assert news(tail) == ([], False)
    (tmp_path / "snapshot-2-900-1").touch()
    assert [news(tail), news(tail)] == [([], True), ([], False)]


def test_a_large_transaction_from_before_is_not_read(tmp_path, monkeypatch):
    fill(tmp_path / "open-1", batch(*range(1, 3000)))
    sizes = []
    fetch = ByteSource._fetch
    monkeypatch.setattr(ByteSource, "_fetch", lambda self, at, size: sizes.append(size) or fetch(self, at, size))
    with closing(LogTail(str(tmp_path), "db")) as tail:
        assert news(tail) == ([], False)
    assert sum(sizes) < 200_000
