"""Both decoders of LZ4 frames, on what liblz4 makes and on what no library would."""

from __future__ import annotations

from contextlib import suppress
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.data_directory import lz4
from dqshell.data_directory.damage import Damaged
from dqshell.data_directory.lz4 import MAGIC, XXH32, decompress, decompress_block, digest
from tests.data_directory.build import compress, source_of

LIBRARIES = [lz4.LIBRARY, "none"]

# Text that repeats itself, near and far, as databases do.
CONTENT = st.lists(
    st.one_of(
        st.binary(max_size=30),
        st.tuples(st.binary(min_size=1, max_size=5), st.integers(1, 70_000)).map(lambda pair: pair[0] * pair[1]),
    ),
    max_size=6,
).map(b"".join)


@pytest.mark.parametrize("library", LIBRARIES)
@given(data=CONTENT, block_size=st.integers(4, 7), block_checksum=st.integers(0, 1))
def test_what_was_compressed_comes_back(library: str, data: bytes, block_size: int, block_checksum: int) -> None:
    frame = compress(data, block_size, block_checksum)
    with patch.object(lz4, "LIBRARY", library):
        assert b"".join(decompress(source_of(frame))) == data


@pytest.mark.parametrize("library", LIBRARIES)
@given(data=CONTENT, draw=st.data())
def test_a_changed_or_missing_byte_is_found(library: str, data: bytes, draw: st.DataObject) -> None:
    frame = compress(data)
    at = draw.draw(st.integers(4, len(frame) - 1))
    changed = bytearray(frame)
    changed[at] ^= draw.draw(st.integers(1, 255))
    for damaged in (bytes(changed), frame[:at], frame + b"x"):
        with patch.object(lz4, "LIBRARY", library), pytest.raises(Damaged):
            list(decompress(source_of(damaged)))


@given(data=st.binary(max_size=300))
def test_any_bytes_are_decompressed_or_refused(data: bytes) -> None:
    with patch.object(lz4, "LIBRARY", "none"), suppress(Damaged):
        list(decompress(source_of(MAGIC + data)))
    window = bytearray(b"before")
    with suppress(ValueError, IndexError):
        decompress_block(data, window, 65_536)
    assert len(window) <= 65_536 + len(data)


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"", 0x02CC5D05),
        (b"a", 0x550D7456),
        (b"abc", 0x32D153FF),
        (b"Nobody inspects the spammish repetition", 0xE2293B2F),
    ],
)
def test_known_hashes(data: bytes, expected: int) -> None:
    assert digest(data) == expected


@given(pieces=st.lists(st.binary(max_size=100)))
def test_the_hash_does_not_depend_on_the_pieces(pieces: list[bytes]) -> None:
    hasher = XXH32()
    for piece in pieces:
        hasher.update(piece)
    assert hasher.digest() == digest(b"".join(pieces))
