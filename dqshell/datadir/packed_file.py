"""Read and write one file of an archive: a file of a data directory, compressed.

NAME.packed begins with lines of text, up to an empty one:

    dqshell archive 2 SIZE       the format, and the bytes of NAME
    ENTRY TIME TERM SINCE SUM    for each Mark
    outline BASE64               of a segment: what its entries write, so that a reader need not unpack it
    crc32 HEX                    of the lines before this one

Format 1 has neither of the last two. Then the content follows, compressed as by xz, which has checksums of its own.
Without dqshell, `sed '1,/^$/d' NAME.packed | xz -d` unpacks it.

Each transaction writes whole pages, which hardly differ from those before. gzip looks back 32 KB, and rarely finds
them: its files are up to 20 times larger.
"""

from __future__ import annotations

import lzma
from base64 import b64decode, b64encode
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from io import BytesIO
from typing import BinaryIO
from zlib import crc32

from ..draft import scratch_file
from ..interrupts import look

VERSION = 2

_FORMAT = b"dqshell archive "
_OUTLINE = b"outline "
_LONGEST_LINE = 1 << 26
_METHOD = {
    "id": lzma.FILTER_LZMA2,
    "preset": 0,
    "dict_size": 1 << 22,
    "mode": lzma.MODE_FAST,
    "mf": lzma.MF_HC4,
    "nice_len": 273,
    "depth": 1,  # pages are equal for long parts
}
_PIECE = 1 << 18
_IN_MEMORY = 1 << 20  # bytes; larger files are unpacked to the disk


@dataclass(frozen=True)
class Mark:
    """Up to `entry`, all was on the node's disk at this `time`, in seconds since 1970.

    `term`: of this entry. `sum`: a checksum of the data of all entries from `since` to it, the first of which has
    changed a database. With these, an archive recognises the log that it continues.
    """

    entry: int
    time: float
    term: int
    since: int
    sum: int


@dataclass(frozen=True)
class Head:
    """The first lines of a file. `size`: the bytes of its content. `outline` is empty if it has none."""

    version: int
    size: int
    marks: list[Mark]
    outline: bytes


def pack(file: BinaryIO, size: int, pieces: Iterable[bytes], marks: Sequence[Mark], outline: bytes = b"") -> None:
    """Compress `pieces`, which have `size` bytes, into a file. Raises OSError."""
    head = b"%b%d %d\n" % (_FORMAT, VERSION, size)
    head += "".join(f"{one.entry} {one.time:.3f} {one.term} {one.since} {one.sum}\n" for one in marks).encode()
    if outline:
        head += _OUTLINE + b64encode(outline) + b"\n"
    file.write(head + _checksum_line(head) + b"\n")
    compressor = lzma.LZMACompressor(check=lzma.CHECK_CRC32, filters=[_METHOD])
    for piece in pieces:
        look()
        file.write(compressor.compress(piece))
    file.write(compressor.flush())


def _checksum_line(lines: bytes) -> bytes:
    return b"crc32 %08x\n" % crc32(lines)


def unpack(file: BinaryIO) -> BinaryIO:
    """The content of a compressed file, in memory or on the disk. Raises OSError, also if it is damaged."""
    size = read_head(file).size
    content = scratch_file() if size > _IN_MEMORY else BytesIO()
    decompressor = lzma.LZMADecompressor()
    try:
        while not decompressor.eof:
            look()
            piece = file.read(_PIECE) if decompressor.needs_input else b""
            if not piece and decompressor.needs_input:
                raise OSError("it is damaged: the file ends too early")
            data = decompressor.decompress(piece, _IN_MEMORY)
            while data:
                data = data[content.write(data) :]
        if content.tell() != size:
            raise OSError(f"it is damaged: {content.tell()} bytes instead of {size}")
    except lzma.LZMAError as error:
        content.close()
        raise OSError(f"it is damaged: {error}") from None
    except BaseException:
        content.close()
        raise
    content.seek(0)
    return content


def read_head(file: BinaryIO) -> Head:
    """Read the first lines. Raises OSError, also if they are damaged."""
    first = file.readline(100)
    try:
        version, size = map(int, first.removeprefix(_FORMAT).split())
        if not first.startswith(_FORMAT) or not 1 <= version <= VERSION:
            raise OSError("it is damaged, or has a newer format")
        lines = list(iter(lambda: file.readline(_LONGEST_LINE) or b"\n", b"\n"))
        if version > 1 and (not lines or lines.pop() != _checksum_line(b"".join([first, *lines]))):
            raise OSError("it is damaged: the checksum of its first lines is wrong")
        outline = b64decode(lines.pop()[len(_OUTLINE) :]) if lines and lines[-1].startswith(_OUTLINE) else b""
        marks = [Mark(int(entry), float(time), *map(int, rest)) for entry, time, *rest in map(bytes.split, lines)]
    except (ValueError, TypeError):
        raise OSError("it is damaged: its first lines are wrong") from None
    return Head(version, size, marks, outline)
