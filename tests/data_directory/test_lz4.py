"""Reading LZ4 frames, sound and damaged."""

from __future__ import annotations

import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.data_directory.damage import Damaged
from dqshell.data_directory.lz4 import MAGIC, decompress
from tests.data_directory.build import compress, source_of

# Text that repeats itself, near and far, as databases do.
CONTENT = st.lists(
    st.one_of(
        st.binary(max_size=30),
        st.tuples(st.binary(min_size=1, max_size=5), st.integers(1, 70_000)).map(lambda pair: pair[0] * pair[1]),
    ),
    max_size=6,
).map(b"".join)


@given(data=CONTENT, block_size=st.integers(4, 7), block_checksum=st.integers(0, 1))
def test_what_was_compressed_comes_back(data: bytes, block_size: int, block_checksum: int) -> None:
    frame = compress(data, block_size, block_checksum)
    assert b"".join(decompress(source_of(frame))) == data


@given(data=CONTENT, draw=st.data())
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
