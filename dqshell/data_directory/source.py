"""Read parts of a file that may be larger than memory, and compute the CRC with which nodes protect their files.

All decoders of this package read through a ByteSource. A damaged file may claim any offset and any length, so a read
beyond the end raises CutOff before any memory is allocated. Each read from the disk also checks for Ctrl-C.
"""

from collections.abc import Iterator
from typing import BinaryIO
from zlib import crc32

from ..system.interrupts import raise_if_interrupted
from .damage import CutOff

PIECE_BYTES = 1 << 20
"""The size of pieces, in bytes."""

_ZEROS = bytes(PIECE_BYTES)
_WINDOW_BYTES = 1 << 16  # bytes that are read at once for small reads
_MIRRORED = bytes([int(f"{byte:08b}"[::-1], 2) for byte in range(256)])
_MASK_32_BITS = 0xFFFFFFFF


def checksum(data: bytes, before: int = 0) -> int:
    """The CRC of segments and snapshot metadata. `before`: the CRC of the data before this.

    Its polynomial is 0x04C11DB7, with the highest bit first, and without inversion. zlib has the lowest bit first, and
    inverts the register before and after. So we mirror the data, call zlib, and mirror and invert its result. That is
    about 100 times faster than a loop.
    """
    register = _mirror(before) if before else 0
    return _mirror(crc32(data.translate(_MIRRORED), register ^ _MASK_32_BITS) ^ _MASK_32_BITS)


def _mirror(register: int) -> int:
    return int.from_bytes(register.to_bytes(4, "little").translate(_MIRRORED), "big")


class ByteSource:
    """Reads parts of a seekable binary file. Small reads come from a window that is kept in memory."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        self._window = b""
        self._start = 0  # offset of the window
        self.size = file.seek(0, 2)  # in bytes, when it was opened

    def read(self, offset: int, size: int) -> bytes:
        """Read exactly `size` bytes from this offset on. Raises CutOff. Never allocates more than the file contains."""
        if offset + size > self.size:
            raise CutOff(
                f"the file is cut off, and has only {max(self.size - offset, 0)} of the next {size} bytes", offset
            )
        if size >= _WINDOW_BYTES:
            data = self._fetch(offset, size)
        else:
            if not self._start <= offset <= self._start + len(self._window) - size:
                self._window = self._fetch(offset, min(_WINDOW_BYTES, self.size - offset))
                self._start = offset
            data = self._window[offset - self._start : offset - self._start + size]
        if len(data) != size:  # the file has shrunk
            raise CutOff(f"the file is cut off, and has only {len(data)} of the next {size} bytes", offset)
        return data

    def forget(self) -> None:
        """Read everything from the file again, because it is being written."""
        self._window = b""

    def _fetch(self, offset: int, size: int) -> bytes:
        raise_if_interrupted()  # whatever reads much calls this often
        self._file.seek(offset)
        return self._file.read(size)

    def pieces(self, offset: int, end: int) -> Iterator[bytes]:
        """Yield the bytes from `offset` to `end` in pieces."""
        while offset < end:
            piece = self.read(offset, min(PIECE_BYTES, end - offset))
            yield piece
            offset += len(piece)

    def checksum(self, offset: int, end: int) -> int:
        """The CRC of the bytes from `offset` to `end`."""
        crc = 0
        for piece in self.pieces(offset, end):
            crc = checksum(piece, crc)
        return crc

    def quick_sum(self, offset: int, end: int, crc: int = 0) -> int:
        """A fast checksum of these bytes, unrelated to those that nodes write. `crc`: that of the bytes before them."""
        for piece in self.pieces(offset, end):
            crc = crc32(piece, crc)
        return crc

    def only_zeros(self, offset: int) -> bool:
        """Whether only zeros follow from this offset on."""
        return all(piece == _ZEROS[: len(piece)] for piece in self.pieces(offset, self.size))
