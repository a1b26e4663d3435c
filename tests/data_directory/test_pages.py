"""Databases, page by page, out of snapshots, their LZ4 frames, and commands."""

import random
from contextlib import suppress
from struct import pack

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.data_directory.damage import Damaged
from dqshell.data_directory.header import database_size
from dqshell.data_directory.lz4 import MAGIC, decompress
from dqshell.data_directory.pages import Collector, SizeCollector, read_content, read_snapshot
from dqshell.data_directory.segments import COMMAND, Entry, Frames, read_command
from tests.data_directory.build import SIZE, command, compress, first_page, page, snapshot_data, source_of, text, wal
from tests.wire.strategies import chunks

CONTENT = snapshot_data(
    one=(first_page(2) + page(7), wal((2, 0, page(8)), (1, 3, first_page(3)), (3, 3, page(9)))),
    empty=(b"", b""),
    two=(first_page(1), b""),
)


class Everything(Collector):
    """Records what it gets."""

    def __init__(self) -> None:
        self.seen: list[tuple[str, int, bytes]] = []

    def begin(self, database: str) -> None:
        self.seen.append((database, 0, b""))

    def wants(self, _database: str, _number: int) -> bool:
        return True

    def take(self, database: str, number: int, page: bytes) -> None:
        self.seen.append((database, number, page))


@given(data=st.data())
def test_a_snapshot_is_read_in_any_pieces(data: st.DataObject) -> None:
    everything = Everything()
    assert read_content(iter([piece for piece in data.draw(chunks(CONTENT)) if piece]), everything)
    assert everything.seen == [
        *(("one", 0, b""), ("one", 1, first_page(2)), ("one", 2, page(7))),
        *(("one", 2, page(8)), ("one", 1, first_page(3)), ("one", 3, page(9))),
        *(("empty", 0, b""), ("two", 0, b""), ("two", 1, first_page(1))),
    ]


@pytest.mark.parametrize("content", [CONTENT, compress(CONTENT)])
def test_sizes_are_those_that_the_databases_say(content: bytes) -> None:
    sizes = SizeCollector()
    read_snapshot(source_of(content), sizes)
    assert sizes.bytes == {"one": 3 * SIZE, "empty": 0, "two": SIZE}


@given(data=st.data())
def test_a_snapshot_that_is_cut_off_is_refused(data: st.DataObject) -> None:
    with pytest.raises(Damaged):
        read_snapshot(source_of(CONTENT[: data.draw(st.integers(0, len(CONTENT) - 1))]), SizeCollector())


@given(data=st.binary(max_size=200))
def test_any_bytes_are_a_snapshot_or_refused(data: bytes) -> None:
    for content in (data, pack("<QQ", 1, 3) + data, CONTENT[:40] + data):
        with suppress(Damaged):
            read_snapshot(source_of(content), SizeCollector())


def test_damage_in_compressed_data_is_that_of_the_compression() -> None:
    frame = bytearray(compress(CONTENT))
    frame[frame.index(b"SQLite")] ^= 1
    with pytest.raises(Damaged, match="checksum"):
        read_snapshot(source_of(bytes(frame)), SizeCollector())


def read(data: bytes) -> tuple[object, Frames | None]:
    """The command in an entry that is not at the beginning of its file."""
    source = source_of(bytes(16) + data)
    return source, read_command(source, Entry(9, 1, COMMAND, 16, len(data)))


@pytest.mark.parametrize("name", ["library", "a/b", "n" * 510])
def test_the_pages_of_a_transaction(name: str) -> None:
    source, frames = read(command(name, [3, 1], [page(3), first_page(5)]))
    assert frames
    assert (frames.database, frames.page_size, list(frames.numbers)) == (name, SIZE, [3, 1])
    assert database_size(source.read(frames.at + SIZE, SIZE)) == 5 * SIZE


def test_other_commands_change_nothing() -> None:
    assert read(b"\1\4" + bytes(6) + text("library"))[1] is None


@given(data=st.binary(max_size=100), cut=st.integers(0, 60))
def test_any_bytes_are_a_command_or_refused(data: bytes, cut: int) -> None:
    for content in (data, b"\1\2" + data, command("x", [1], [b"y" * 512])[:cut] + data):
        with suppress(Damaged):
            read(content)


def test_a_part_of_a_transaction_is_refused() -> None:
    with pytest.raises(Damaged, match="a part of"):
        read(command("library", [1], [first_page(1)], commit=0))


# Text that repeats itself, near and far, as databases do.
REPETITIVE = st.lists(
    st.one_of(
        st.binary(max_size=30),
        st.tuples(st.binary(min_size=1, max_size=5), st.integers(1, 70_000)).map(lambda pair: pair[0] * pair[1]),
    ),
    max_size=6,
).map(b"".join)


@given(data=REPETITIVE, block_size=st.integers(4, 7), block_checksum=st.integers(0, 1))
def test_what_was_compressed_comes_back(data: bytes, block_size: int, block_checksum: int) -> None:
    frame = compress(data, block_size, block_checksum)
    assert b"".join(decompress(source_of(frame))) == data


@given(data=REPETITIVE, draw=st.data())
def test_a_changed_or_missing_byte_is_found(data: bytes, draw: st.DataObject) -> None:
    frame = compress(data)
    at = draw.draw(st.integers(4, len(frame) - 1))
    changed = bytearray(frame)
    changed[at] ^= draw.draw(st.integers(1, 255))
    for damaged in (bytes(changed), frame[:at], frame + b"x"):
        with pytest.raises(Damaged):
            list(decompress(source_of(damaged)))


@given(data=st.binary(max_size=300))
def test_any_bytes_are_refused(data: bytes) -> None:
    with pytest.raises(Damaged):
        list(decompress(source_of(MAGIC + data)))


@pytest.mark.parametrize("block_size", [4, 7])
def test_blocks_larger_than_the_buffer_come_back(block_size: int) -> None:
    data = random.Random(1).randbytes(5 << 20) + bytes(5 << 20)  # some blocks are stored as they are
    assert b"".join(decompress(source_of(compress(data, block_size)))) == data
