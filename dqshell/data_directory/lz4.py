"""Decompress LZ4 frames, the format of snapshots, block by block. Specification: https://github.com/lz4/lz4

    frame   u32 magic, u8 flags, u8 size of blocks, u64 size of the content if flagged, u8 checksum of the header;
            blocks; u32 0; u32 XXH32 of the content if flagged
    block   u32 length, whose highest bit means "not compressed"; the data; u32 XXH32 of the data if flagged

Blocks are linked: a match can refer up to 64 KiB back, into earlier blocks.

liblz4 decompresses the blocks if it is installed, which is likely, because libdqlite and systemd depend on it.
Otherwise, the slower decoder in plain Python is used, with the checksum XXH32 at the end of this file. pages.py calls
`decompress` for each compressed snapshot.
"""

from __future__ import annotations

import ctypes
from collections.abc import Callable, Iterator
from functools import cache
from itertools import repeat
from struct import Struct
from typing import Any, Literal
from weakref import finalize

from .damage import CutOff, Damaged
from .source import ByteSource

# Takes a piece of a frame that begins and ends between blocks. Returns its content. Raises ValueError.
Decode = Callable[[bytes], bytes]

LIBRARY = "liblz4.so.1"
MAGIC = b"\x04\x22\x4d\x18"

_LZ4F_VERSION = 100
_WINDOW_BYTES = 1 << 16  # how far back matches can refer
_INDEPENDENT, _BLOCK_CHECKSUM, _CONTENT_SIZE, _CONTENT_CHECKSUM, _RESERVED, _DICTIONARY = 32, 16, 8, 4, 2, 1


class FrameHeader:
    """The header of the only frame in a file. Raises Damaged."""

    def __init__(self, source: ByteSource) -> None:
        flags, size = source.read(4, 2)
        self.flags = flags
        self.blocks_at = 15 if flags & _CONTENT_SIZE else 7  # the offset of the first block
        self.header = source.read(0, self.blocks_at)
        self.content_size: int | None = None
        if flags & _CONTENT_SIZE:
            self.content_size = int.from_bytes(self.header[6:14], "little")
        # The format has version 1, and blocks of 64 KiB (code 4) to 4 MiB (code 7). The other bits are reserved.
        has_known_flags = flags >> 6 == 1 and not flags & (_RESERVED | _DICTIONARY)
        has_known_size = 4 <= size >> 4 <= 7 and not size & 0x8F
        if not (has_known_flags and has_known_size):
            raise Damaged("this is not the header of a compressed snapshot", 4)
        # The checksum of the header is the second byte of its XXH32.
        if (digest(self.header[4:-1]) >> 8 & 0xFF) != self.header[-1]:
            raise Damaged("the checksum of the header is wrong", 4)
        self.block_size = 1 << 8 + 2 * (size >> 4)  # 2 to the power of (8 + 2 * code)


def decompress(source: ByteSource) -> Iterator[bytes]:
    """Yield the content of a file with one frame, block by block. Raises Damaged."""
    frame = FrameHeader(source)
    library = _load(LIBRARY)
    if library:
        decode = _library_decoder(library, frame)
    else:
        decode = _plain_decoder(frame)
    checksum_size = 4 if frame.flags & _BLOCK_CHECKSUM else 0
    size = 0
    offset = frame.blocks_at
    while length := int.from_bytes(source.read(offset, 4), "little") & 0x7FFFFFFF:
        if length > frame.block_size:
            raise Damaged(f"a block has the impossible size of {length} bytes", offset)
        try:
            content = decode(source.read(offset, 4 + length + checksum_size))
        except ValueError as error:
            raise Damaged(f"a block of the file cannot be decompressed: {error}", offset) from None
        yield content
        size += len(content)
        offset += 4 + length + checksum_size
    end = offset + 4  # after the length 0, which ends the blocks
    if frame.flags & _CONTENT_CHECKSUM:
        end += 4
    if frame.content_size not in (None, size):
        raise CutOff(f"the file has {size} bytes of content instead of {frame.content_size}", offset)
    try:
        decode(source.read(offset, end - offset))
    except ValueError:
        raise Damaged("the checksum is wrong, so some of the file's content has changed", frame.blocks_at) from None
    if end != source.size:
        raise Damaged(f"{source.size - end} bytes follow the end of the snapshot", end)


@cache
def _load(name: str) -> ctypes.CDLL | None:
    """Load liblz4, and declare its functions. Returns None if it is missing, or lacks one of them."""
    size, pointer, text = ctypes.c_size_t, ctypes.c_void_p, ctypes.c_char_p
    signatures: dict[str, tuple[Any, list[Any]]] = {
        "LZ4F_createDecompressionContext": (size, [ctypes.POINTER(pointer), ctypes.c_uint]),
        "LZ4F_freeDecompressionContext": (size, [pointer]),
        "LZ4F_decompress": (size, [pointer, pointer, ctypes.POINTER(size), text, ctypes.POINTER(size), pointer]),
        "LZ4F_isError": (ctypes.c_uint, [size]),
        "LZ4F_getErrorName": (text, [size]),
    }
    try:
        library = ctypes.CDLL(name)
        for symbol, signature in signatures.items():
            function = getattr(library, symbol)
            function.restype, function.argtypes = signature
    except (OSError, AttributeError):
        return None
    return library


def _library_decoder(library: ctypes.CDLL, frame: FrameHeader) -> Decode:
    """Make a decoder for one frame that uses liblz4."""
    context = ctypes.c_void_p()
    if library.LZ4F_isError(library.LZ4F_createDecompressionContext(ctypes.byref(context), _LZ4F_VERSION)):
        raise MemoryError
    buffer = ctypes.create_string_buffer(frame.block_size)

    def decode(piece: bytes) -> bytes:
        content = b""
        # One call may take only a part of the piece. It replaces both sizes by what it has written and read.
        while piece:
            room, taken = ctypes.c_size_t(len(buffer)), ctypes.c_size_t(len(piece))
            result = library.LZ4F_decompress(context, buffer, ctypes.byref(room), piece, ctypes.byref(taken), None)
            if library.LZ4F_isError(result):
                name = library.LZ4F_getErrorName(result).decode()
                raise MemoryError if name == "ERROR_allocation_failed" else ValueError(name)
            if not room.value and not taken.value:
                raise ValueError("it does not go on")
            content += ctypes.string_at(buffer, room.value)
            piece = piece[taken.value :]
        return content

    finalize(decode, library.LZ4F_freeDecompressionContext, context)
    decode(frame.header)
    return decode


def _plain_decoder(frame: FrameHeader) -> Decode:
    """Make a decoder for one frame in plain Python."""
    window = bytearray()
    hasher = XXH32()

    def decode(piece: bytes) -> bytes:
        length = int.from_bytes(piece[:4], "little")
        if not length:  # the end of the frame
            if len(piece) > 4 and int.from_bytes(piece[4:], "little") != hasher.digest():
                raise ValueError("wrong checksum")
            return b""
        end = 4 + (length & 0x7FFFFFFF)
        data = piece[4:end]
        if frame.flags & _BLOCK_CHECKSUM and int.from_bytes(piece[end:], "little") != digest(data):
            raise ValueError("wrong checksum")
        del window[:-_WINDOW_BYTES]
        before = len(window)
        if length >> 31:  # the block is not compressed
            window.extend(data)
        else:
            try:
                decompress_block(data, window, before + frame.block_size)
            except IndexError:
                raise ValueError("it is cut off") from None
        content = bytes(window[before:])
        if frame.flags & _CONTENT_CHECKSUM:
            hasher.update(content)
        return content

    return decode


def decompress_block(data: bytes, window: bytearray, most: int) -> None:
    """Append the content of a block to `window`, which contains the data before it and may grow to `most` bytes.

    Raises ValueError or IndexError.
    """
    if _append_sequences(data, window, most) > len(data) or len(window) > most:
        raise ValueError("lengths are wrong")


def _append_sequences(data: bytes, window: bytearray, most: int) -> int:
    """Append the sequences of a block. Returns the offset after the last one.

    A block is a series of sequences. Each has literals, and then a match, which repeats data from `back` bytes earlier.
    A token holds both lengths in 4 bits each. If that is too little, more bytes are added to the length, up to one that
    is not 255. The last sequence has only literals. Raises ValueError or IndexError.
    """
    offset, end = 0, len(data)
    while True:
        token = data[offset]
        offset += 1
        if literals := token >> 4:
            if literals == 15:
                more = 255
                while more == 255:
                    more = data[offset]
                    offset += 1
                    literals += more
            stop = offset + literals
            window += data[offset:stop]
            offset = stop
        if offset >= end:
            return offset
        back = data[offset] | data[offset + 1] << 8
        offset += 2
        length = token & 15
        if length == 15:
            more = 255
            while more == 255:
                more = data[offset]
                offset += 1
                length += more
        length += 4  # no match is shorter
        start = len(window) - back
        if start < 0 or not back or start + length > most:
            raise ValueError("a match points nowhere")
        if back >= length:
            window += window[start : start + length]
        else:  # the match overlaps itself
            window += (window[start:] * (length // back + 1))[:length]


# XXH32, the checksum of blocks and contents. Specification: https://github.com/Cyan4973/xxHash
#
# One integer holds all four 32-bit registers, with 64 bits for each. So a stripe of 16 bytes takes six operations,
# instead of six for each register.

_P1, _P2, _P3, _P4, _P5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
_MASK_32_BITS = 0xFFFFFFFF

_STRIPE_BYTES = 16
_CHUNK_BYTES = 1 << 16  # bytes that are prepared together
_SPREAD_STRIPE = "32s"  # the format of a stripe after each of its four u32 has become a u64
_SPLIT = Struct(_SPREAD_STRIPE * (_CHUNK_BYTES // _STRIPE_BYTES))
_LANES = sum(_MASK_32_BITS << 64 * lane for lane in range(4))
_EVERY_LANE = int.from_bytes(b"\xff\xff\xff\xff\0\0\0\0" * (_CHUNK_BYTES // 4), "little")
_DUPLICATING_FACTOR = 1 << 32 | 1  # multiply by this and shift by 19 to rotate by 13
_INVERSE = pow(_P1, -1, 1 << 32)  # the registers are stored before their multiplication by _P1
_START = sum((start * _INVERSE & _MASK_32_BITS) << 64 * lane for lane, start in enumerate([_P1 + _P2, _P2, 0, -_P1]))


class XXH32:
    """The hash with seed 0 of all that `update` was given.

    XXH32 reads *stripes* of 16 bytes, and has one register, or *lane*, for each of a stripe's four u32 words. For each
    word, it computes `lane = rotate_left(lane + word * _P2, 13) * _P1`. Here, the last multiplication is put off until
    the next stripe, or until `digest`.
    """

    def __init__(self) -> None:
        self._length = 0
        self._registers = _START
        self._rest = b""  # less than a stripe

    def update(self, data: bytes) -> None:
        self._length += len(data)
        data = self._rest + data
        whole = len(data) - len(data) % _STRIPE_BYTES
        for offset in range(0, whole, _CHUNK_BYTES):
            self._add_stripes(data[offset : min(offset + _CHUNK_BYTES, whole)])
        self._rest = data[whole:]

    def _add_stripes(self, data: bytes) -> None:
        spread = bytearray(2 * len(data))  # each u32 becomes a u64
        for byte in range(4):
            spread[byte::8] = data[byte::4]
        products = int.from_bytes(spread, "little") * _P2 & _EVERY_LANE
        split = _SPLIT if len(data) == _CHUNK_BYTES else Struct(_SPREAD_STRIPE * (len(data) // _STRIPE_BYTES))
        registers = self._registers
        p1, lanes, twice = _P1, _LANES, _DUPLICATING_FACTOR
        order: Iterator[Literal["little"]] = repeat("little")
        for words in map(int.from_bytes, split.unpack(products.to_bytes(len(spread), "little")), order):
            # In each lane: do the multiplication that was put off, add the word times _P2, and rotate left by 13 bits.
            registers = (registers * p1 + words & lanes) * twice >> 19 & lanes
        self._registers = registers

    def digest(self) -> int:
        if self._length < _STRIPE_BYTES:
            result = _P5
        else:
            lanes = [(self._registers >> 64 * lane) * _P1 & _MASK_32_BITS for lane in range(4)]
            result = sum(_rotate_left(lane, by) for lane, by in zip(lanes, (1, 7, 12, 18), strict=True))
        result += self._length
        rest = self._rest
        words = len(rest) - len(rest) % 4
        for offset in range(0, words, 4):
            word = int.from_bytes(rest[offset : offset + 4], "little")
            result = _rotate_left(result + word * _P3 & _MASK_32_BITS, 17) * _P4
        for byte in rest[words:]:
            result = _rotate_left(result + byte * _P5 & _MASK_32_BITS, 11) * _P1
        result &= _MASK_32_BITS
        result = (result ^ result >> 15) * _P2 & _MASK_32_BITS
        result = (result ^ result >> 13) * _P3 & _MASK_32_BITS
        return result ^ result >> 16


def _rotate_left(word: int, by: int) -> int:
    return (word << by | word >> 32 - by) & _MASK_32_BITS


def digest(data: bytes) -> int:
    """The XXH32 of these bytes."""
    hasher = XXH32()
    hasher.update(data)
    return hasher.digest()
