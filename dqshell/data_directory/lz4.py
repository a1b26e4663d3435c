"""Decompress snapshots, each of which is one LZ4 frame, with the system's liblz4.

libdqlite, apt and systemd need that library, too, so dqshell needs no compiled Python package for it. pages.py calls
`decompress` for each compressed snapshot.
"""

import ctypes
from collections.abc import Iterator
from ctypes import POINTER, byref, c_char_p, c_size_t, c_uint, c_void_p
from functools import cache

from ..system.atomic_file import MachineError
from .damage import Damaged
from .source import ByteSource

LIBRARY = "liblz4.so.1"
MAGIC = b"\x04\x22\x4d\x18"

_LZ4F_VERSION = 100
_SHORTEST_HEADER_BYTES = 7
_BUFFER_BYTES = 1 << 18


def decompress(source: ByteSource) -> Iterator[bytes]:
    """Yield the content of a file with one frame, in pieces. Raises Damaged, and MachineError if liblz4 is missing."""
    library = load(LIBRARY)
    context = c_void_p()
    if library.LZ4F_isError(library.LZ4F_createDecompressionContext(byref(context), _LZ4F_VERSION)):
        raise MemoryError
    buffer = ctypes.create_string_buffer(_BUFFER_BYTES)
    offset = 0
    wanted = _SHORTEST_HEADER_BYTES
    try:
        while wanted:
            # The call replaces both sizes by what it has written and read. It returns an error code, or the number of
            # bytes that it wants next: the rest of one block, and 0 at the end of the frame.
            written, taken = c_size_t(len(buffer)), c_size_t(wanted)
            data = source.read(offset, wanted)
            wanted = library.LZ4F_decompress(context, buffer, byref(written), data, byref(taken), None)
            if library.LZ4F_isError(wanted):
                raise _failure(library.LZ4F_getErrorName(wanted).decode(), offset)
            offset += taken.value
            if written.value:
                yield ctypes.string_at(buffer, written.value)
    finally:
        library.LZ4F_freeDecompressionContext(context)
    if offset != source.size:
        raise Damaged(f"{source.size - offset} bytes follow the end of the snapshot", offset)


def _failure(name: str, offset: int) -> Exception:
    """The exception for the error of liblz4 that has this name."""
    if name == "ERROR_allocation_failed":
        return MemoryError()
    if name == "ERROR_contentChecksum_invalid":  # it covers the whole file, so the place of the damage is unknown
        return Damaged("the checksum is wrong, so some of the file's content has changed", 0)
    return Damaged(f"the file cannot be decompressed: {name}", offset)


@cache
def load(name: str) -> ctypes.CDLL:
    """Load liblz4, and declare its functions. Raises MachineError."""
    try:
        library = ctypes.CDLL(name)
    except OSError:
        raise MachineError(
            f"dqshell cannot read a compressed snapshot, because this machine lacks the library {name}",
            advice="Install the package liblz4-1, which some distributions call lz4-libs.",
        ) from None
    library.LZ4F_createDecompressionContext.argtypes = [POINTER(c_void_p), c_uint]
    library.LZ4F_createDecompressionContext.restype = c_size_t
    library.LZ4F_freeDecompressionContext.argtypes = [c_void_p]
    library.LZ4F_decompress.argtypes = [c_void_p, c_void_p, POINTER(c_size_t), c_char_p, POINTER(c_size_t), c_void_p]
    library.LZ4F_decompress.restype = c_size_t
    library.LZ4F_isError.argtypes = [c_size_t]
    library.LZ4F_getErrorName.argtypes = [c_size_t]
    library.LZ4F_getErrorName.restype = c_char_p
    return library
