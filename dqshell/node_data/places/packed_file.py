"""Read and write one file of an archive: a file of a data directory, compressed.

`dqshell archive` stores each segment and snapshot NAME as NAME.packed, and packed.py reads them. A file also records
what the node's own file does not, above all when its entries were written. So it begins with lines of text, up to an
empty one:

    dqshell archive 2 SIZE       the format, and the bytes of NAME
    ENTRY TIME TERM SINCE SUM    for each TimeMark
    outline BASE64               of a segment: what its entries write, so that a reader need not unpack it
    parts HEX...                 of a long segment: the CRC-32 of each 128 KiB, so that a reader can stop early
    crc32 HEX                    of the lines before this one

Format 1 lacks the lines outline, parts and crc32. After the empty line, the content follows, compressed as by xz, which
has checksums of its own. Without dqshell, `sed '1,/^$/d' NAME.packed | xz -d` unpacks it.

xz is used because each transaction writes whole pages, which hardly differ from their earlier versions. gzip looks back
only 32 KB, so it rarely finds those versions, and its files are up to 20 times larger.
"""

import lzma
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from io import SEEK_END, BufferedReader, BytesIO
from typing import Any, BinaryIO
from zlib import crc32

from ...data_directory.folders import VirtualFile
from ...system.atomic_file import scratch_file, scratch_space
from ...system.interrupts import raise_if_interrupted

FORMAT_VERSION = 2

_FORMAT = b"dqshell archive "
_CHECKSUM_PART_BYTES = 1 << 17
_MAX_LINE_BYTES = 1 << 26
_METHOD = {
    "id": lzma.FILTER_LZMA2,
    "preset": 0,
    "dict_size": 1 << 22,
    "mode": lzma.MODE_FAST,
    "mf": lzma.MF_HC4,
    "nice_len": 273,
    "depth": 1,  # pages are equal for long parts
}
_PIECE_BYTES = 1 << 18
_MAX_IN_MEMORY_BYTES = 1 << 20  # larger files are unpacked to the disk


@dataclass(frozen=True)
class TimeMark:
    """The record that the log was on the node's disk up to a certain entry at a certain time.

    By `term`, `since` and `sum`, an archive recognises the log that it continues.
    """

    entry: int  # its index
    time: float  # in seconds since 1970
    term: int  # of this entry
    since: int  # the first entry that `sum` covers: normally the last one up to `entry` that changed a database
    sum: int  # a checksum of the data of all entries from `since` to `entry`


@dataclass(frozen=True)
class FileHeader:
    """The first lines of a packed file."""

    version: int  # of the format
    size: int  # of the unpacked content, in bytes
    marks: list[TimeMark]
    outline: bytes  # what the entries of a segment write; may be empty
    parts: list[int]  # the CRC-32 of each part of the content; may be empty


def pack(file: BinaryIO, size: int, pieces: Iterable[bytes], marks: Sequence[TimeMark], outline: bytes = b"") -> None:
    """Compress `pieces`, which have `size` bytes, into a file. Raises OSError."""
    head = b"%b%d %d\n" % (_FORMAT, FORMAT_VERSION, size)
    head += "".join(f"{mark.entry} {mark.time:.3f} {mark.term} {mark.since} {mark.sum}\n" for mark in marks).encode()
    if outline:
        head += b"outline %b\n" % b64encode(outline)
    parts: list[int] = []
    if outline and size > _CHECKSUM_PART_BYTES:
        parts = [0] * -(-size // _CHECKSUM_PART_BYTES)  # the division rounds up
    # The checksums of the parts are known only at the end. Zeros take the same room, and are overwritten then.
    file.write(_complete_header(head, parts))
    compressor = lzma.LZMACompressor(check=lzma.CHECK_CRC32, filters=[_METHOD])
    offset = 0
    for piece in pieces:
        raise_if_interrupted()
        file.write(compressor.compress(piece))
        rest = memoryview(piece)
        while parts and rest:
            room = _CHECKSUM_PART_BYTES - offset % _CHECKSUM_PART_BYTES  # in the present part
            chunk, rest = rest[:room], rest[room:]
            parts[offset // _CHECKSUM_PART_BYTES] = crc32(chunk, parts[offset // _CHECKSUM_PART_BYTES])
            offset += len(chunk)
    file.write(compressor.flush())
    file.seek(0)
    file.write(_complete_header(head, parts))


def _complete_header(head: bytes, parts: Sequence[int]) -> bytes:
    """Add the checksums of the parts, the checksum of the header itself, and the empty line that ends it."""
    if parts:
        head += b"parts %b\n" % b" ".join([b"%08x" % crc for crc in parts])
    return head + _checksum_line(head) + b"\n"


def _checksum_line(lines: bytes) -> bytes:
    return b"crc32 %08x\n" % crc32(lines)


def unpack(file: BinaryIO) -> BinaryIO:
    """The content of a compressed file, in memory or on the disk.

    Raises OSError, also if it is damaged, and MachineError if there is no room for it.
    """
    return _unpack_all(file, read_head(file).size)


def unpack_as_needed(file: BinaryIO) -> BinaryIO:
    """The content of a compressed file, which is unpacked only as far as it is read.

    `file` must stay open, and reading raises OSError if it is damaged. If the header has no checksums of the parts, the
    whole file is unpacked at once instead.
    """
    head = read_head(file)
    if not head.parts:  # without these checksums, damage shows only at the end of the content
        return _unpack_all(file, head.size)
    return BufferedReader(_Unpacking(file, head, _buffer_for(head.size)))


def _buffer_for(size: int) -> BinaryIO:
    """An empty file for content of this size: in memory if it is small, otherwise on the disk."""
    with scratch_space():
        return scratch_file() if size > _MAX_IN_MEMORY_BYTES else BytesIO()


def _unpack_all(file: BinaryIO, size: int) -> BinaryIO:
    content = _buffer_for(size)
    try:
        for piece in _decompress_parts(file):
            _append(content, piece)
        if content.tell() != size:
            raise OSError(f"the file is damaged: {content.tell()} bytes instead of {size}")
    except BaseException:
        content.close()
        raise
    content.seek(0)
    return content


def _append(content: BinaryIO, data: bytes) -> None:
    content.seek(0, SEEK_END)
    with scratch_space():
        while data:
            data = data[content.write(data) :]


def _decompress_parts(file: BinaryIO) -> Iterator[bytes]:
    """Yield the content in parts of the same size, and then its rest. Raises OSError."""
    decompressor = lzma.LZMADecompressor()
    part = b""
    while not decompressor.eof:
        raise_if_interrupted()
        piece = b""
        if decompressor.needs_input:
            piece = file.read(_PIECE_BYTES)
            if not piece:
                raise OSError("the file is damaged: it ends too early")
        try:
            part += decompressor.decompress(piece, _CHECKSUM_PART_BYTES - len(part))
        except lzma.LZMAError as error:
            raise OSError(f"the file is damaged: {error}") from None
        if len(part) == _CHECKSUM_PART_BYTES or decompressor.eof:
            yield part
            part = b""


class _Unpacking(VirtualFile):
    """The content of a packed file, which is unpacked part by part as far as it is read.

    Each part is compared with its checksum in the header, and is then appended to `content`.
    """

    def __init__(self, file: BinaryIO, head: FileHeader, content: BinaryIO) -> None:
        self._head = head
        self._parts = _decompress_parts(file)
        self._content = content  # empty at first
        self._size = head.size
        self._end = 0  # of what is unpacked and checked

    def close(self) -> None:
        self._content.close()
        super().close()

    def readinto(self, buffer: Any) -> int:
        while self._end < min(self._position + len(buffer), self._size):
            part = next(self._parts, b"")
            if not part or crc32(part) != self._head.parts[self._end // _CHECKSUM_PART_BYTES]:
                raise OSError("the file is damaged: a checksum is wrong")
            _append(self._content, part)
            self._end += len(part)
        self._content.seek(self._position)
        data = self._content.read(len(buffer))
        buffer[: len(data)] = data
        self._position += len(data)
        return len(data)


def read_head(file: BinaryIO) -> FileHeader:
    """Read the first lines. Raises OSError, also if they are damaged."""
    first = file.readline(100)
    try:
        version, size = map(int, first.removeprefix(_FORMAT).split())
        if not first.startswith(_FORMAT) or not 1 <= version <= FORMAT_VERSION:
            raise OSError("the file is damaged, or has a newer format")
        # The header ends with an empty line, or with the file.
        lines = list(iter(lambda: file.readline(_MAX_LINE_BYTES) or b"\n", b"\n"))
        if version > 1 and (not lines or lines.pop() != _checksum_line(b"".join([first, *lines]))):
            raise OSError("the file is damaged: the checksum of its header is wrong")
        # The optional lines are taken from the end, so that only the marks remain.
        parts = [int(crc, 16) for crc in _pop_line(lines, b"parts ").split()]
        outline = b64decode(_pop_line(lines, b"outline "))
        marks = [TimeMark(int(entry), float(time), *map(int, rest)) for entry, time, *rest in map(bytes.split, lines)]
    except ValueError, TypeError:
        raise OSError("the file is damaged: its header is invalid") from None
    return FileHeader(version, size, marks, outline, parts)


def _pop_line(lines: list[bytes], word: bytes) -> bytes:
    """Remove the last line if it begins with this word, and return its rest."""
    if lines and lines[-1].startswith(word):
        return lines.pop()[len(word) :]
    return b""
