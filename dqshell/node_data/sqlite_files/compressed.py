"""Compress a backup, and unpack one for SQLite.

The name of a new backup decides whether it is compressed: shop.db.gz is, and shop.db is not. When a file is read, only
its first bytes decide, because a plain backup may have any name. SQLite cannot open a compressed file, so `unpacked`
provides a temporary plain one.

Nothing is read from a damaged compressed file. The user can unpack as much as the format's own tool manages, and open
the result.
"""

import os
import stat
from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager
from itertools import islice
from shutil import copyfileobj
from tempfile import TemporaryFile

from ...data_directory.header import MAGIC
from ...data_directory.source import PIECE_BYTES
from ...errors import Error, InterfaceError
from ...system import compression
from ...system.atomic_file import AtomicFile, explained, scratch_space
from ...system.interrupts import raise_if_interrupted
from ...system.progress import ReportProgress
from ...system.scratch_folder import scratch_folder, write_leaving_room

_BEGINNING_BYTES = 1 << 14  # what `beginning_of` returns at most
_SECTOR_BYTES = 512
_USE_ANOTHER = "dqshell cannot read this file. Use another copy of it, or another backup."
# How our backups begin: plain, and as gz, zst, bz2, xz and zip.
_SIGNATURES = (MAGIC, b"\x1f\x8b\x08", compression.ZSTD, b"BZh91AY&SY", b"\xfd7zXZ\0", compression.ZIP)


def compress(backup: AtomicFile, progress: ReportProgress) -> None:
    """If the name of a finished backup asks for compression, compress it in place. Raises Error.

    `backup.partial` is the temporary file that has the content until the backup gets its final name.
    """
    if compression.ending_of(backup.path) not in compression.ENDINGS:
        return
    with explained("write", backup.path), TemporaryFile(dir=os.path.dirname(backup.path) or ".") as packed:
        with open(backup.partial, "rb") as plain, compression.compressing(backup.path, packed) as packer:
            while piece := plain.read(PIECE_BYTES):
                raise_if_interrupted()
                packer.write(piece)
                progress(f"compressing {backup.path}: {plain.tell() >> 20} MiB")
        packed.seek(0)
        with open(backup.partial, "wb") as file:
            copyfileobj(packed, file)


def is_sqlite_file(path: str) -> bool:
    """Whether this is an SQLite database with any content, plain or compressed."""
    return not why_not_sqlite_file(path)


def why_not_sqlite_file(path: str) -> str:
    """What the path is instead, or why it cannot be read; "" for an SQLite database."""
    try:
        with explained("read", path):
            if not stat.S_ISREG(os.stat(path).st_mode):
                return f"{path} is not a file"
        head = check_head(path, path)
    except Error as error:
        return error.message
    if not head:
        return f"{path} is empty"
    return "" if head == MAGIC else f"{path} is not an SQLite database"


def check_head(path: str, name: str) -> bytes:
    """Return the first bytes of a file's content, unpacked if necessary. `name`: what messages call it. Raises Error.

    A backup whose first bytes are damaged would be mistaken for another kind of file. So this also raises Error if they
    are zeros, or differ from a known signature in a single bit.
    """
    head = _head_of(path, _SECTOR_BYTES)
    if compression.is_compressed(head):
        with closing(_content_of(path, name)) as pieces:
            head = next(pieces)
    if head == bytes(_SECTOR_BYTES):
        raise Error(f"{name} is damaged: it begins with zeros", advice=_USE_ANOTHER)
    for signature in _SIGNATURES:
        difference = int.from_bytes(head[: len(signature)], "big") ^ int.from_bytes(signature, "big")
        if difference.bit_count() == 1:
            raise Error(f"{name} is damaged: a bit in its first bytes is wrong", advice=_USE_ANOTHER)
    return head[: len(MAGIC)]


@contextmanager
def scratch_path() -> Iterator[str]:
    """The path for a new file, which is removed with all that lies beside it. Raises MachineError."""
    with scratch_folder() as folder:
        yield os.path.join(folder, "backup.db")


@contextmanager
def unpacked(path: str, progress: ReportProgress, name: str = "") -> Iterator[str]:
    """Yield the path of a temporary file with the database, or `path` itself if that is not compressed.

    `name`: what messages call it, if not by its path. Raises Error.
    """
    name = name or path
    check_head(path, name)
    if not compression.is_compressed(_head_of(path)):
        yield path
        return
    with scratch_path() as plain:
        with closing(_content_of(path, name)) as pieces, scratch_space(), open(plain, "xb") as file:
            if next(pieces) != MAGIC:
                raise Error(f"{name} is compressed, but what it contains is not an SQLite database")
            file.write(MAGIC)
            for piece in pieces:
                raise_if_interrupted()
                write_leaving_room(file, piece)
                progress(f"unpacking {name}: {file.tell() >> 20} MiB")
        yield plain


def beginning_of(path: str, name: str) -> bytes:
    """The first part of what a file contains, compressed or not. `name`: what messages call it. Raises Error."""
    if not compression.is_compressed(_head_of(path)):
        return _head_of(path, _BEGINNING_BYTES)
    with closing(_content_of(path, name)) as pieces:
        return b"".join(islice(pieces, 2))[:_BEGINNING_BYTES]


def _head_of(path: str, size: int = len(MAGIC)) -> bytes:
    """The first bytes of a file; empty if the path is no file, which is reported when it is opened. Raises Error."""
    if not os.path.isfile(path):
        return b""
    with explained("read", path, sudo=True), open(path, "rb") as file:
        return file.read(size)


def _content_of(path: str, name: str) -> Generator[bytes]:
    """Unpack a compressed file: yield as many bytes as MAGIC has, and then the rest in pieces. Raises Error.

    The library compares the file's checksum only at the end.
    """
    head = _head_of(path)
    try:
        with open(path, "rb") as file, compression.unpacking(file, head, name) as content:
            yield content.read(len(MAGIC))
            while piece := content.read(PIECE_BYTES):
                yield piece
    except InterfaceError as error:  # like any other backup that cannot be read, it is a failure, and not bad usage
        raise error.converted(Error, error.advice) from None
    except Exception as reason:  # each library has its own errors
        raise Error(f"{name} cannot be unpacked, and may be damaged: {reason}") from None
