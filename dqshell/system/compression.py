"""Compress a file as its name says, and unpack one by its content. Each library is imported only when it is used.

A file that is written through `compressing` gets gzip if its name is rows.csv.gz. `unpacking` goes by the first bytes,
so a compressed backup can be read whatever its name is.
"""

import os
from collections.abc import Mapping
from contextlib import ExitStack
from importlib import import_module
from io import BufferedIOBase, BufferedWriter
from typing import IO, Any
lazy from bz2 import BZ2File
lazy from compression.zstd import CompressionParameter, ZstdFile
lazy from gzip import GzipFile
lazy from lzma import LZMAFile
lazy from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

from ..errors import InterfaceError

ENDINGS = ("gz", "zst", "bz2", "xz", "zip")

# The first bytes of compressed files, and the modules that open them.
ZSTD = b"\x28\xb5\x2f\xfd"
_STREAMS = (
    (b"\x1f\x8b", "gzip"),
    (ZSTD, "compression.zstd"),
    (b"\x50\x2a\x4d\x18", "compression.zstd"),  # as pzstd writes it
    (b"BZh", "bz2"),
    (b"\xfd7zXZ\0", "lzma"),
)
ZIP = b"PK\x03\x04"

_BUFFER_BYTES = 1 << 16


def ending_of(path: str) -> str:
    return os.path.splitext(path)[1][1:].lower()


def compressing(path: str, file: IO[bytes]) -> IO[bytes]:
    """A file whose content is packed into `file` as the name says, or `file` itself. Closing it leaves `file` open."""
    ending = ending_of(path)
    if ending == "gz":
        return GzipFile(filename="", mode="wb", compresslevel=6, fileobj=file, mtime=0)  # type: ignore[return-value]
    if ending == "zst":
        packed = ZstdFile(file, "wb", options={CompressionParameter.checksum_flag: True})  # or damage goes unnoticed
        packed.write(b"")  # without any write, it would leave an empty file, which zstd calls cut off
        return packed  # type: ignore[return-value]
    if ending == "bz2":
        return BZ2File(file, "wb")
    if ending == "xz":
        return LZMAFile(file, "wb")
    if ending == "zip":
        name = os.fsencode(os.path.basename(path)[:-4]).decode("utf-8", "replace")  # zipfile writes only UTF-8
        return new_zip_member(file, name, {})
    return file


def new_zip_member(file: IO[bytes], name: str, others: Mapping[str, str]) -> IO[bytes]:
    """A member of a new zip archive with `others`, which is complete when the member is closed."""
    archive = ZipFile(file, "w", ZIP_DEFLATED)
    member = ZipInfo(name)
    member.compress_type = ZIP_DEFLATED
    member.external_attr = 0o644 << 16  # the upper half holds the permissions of Unix
    # An archive that stays open after a failure writes again when it is collected, and prints a traceback.
    with ExitStack() as on_failure:
        on_failure.callback(archive.close)
        for other, text in others.items():
            archive.writestr(other, text)
        opened = archive.open(member, "w", force_zip64=True)  # its size is not known yet
        on_failure.pop_all()

    class ZipMember(BufferedWriter):
        def close(self) -> None:
            with archive:
                super().close()

    return ZipMember(opened, _BUFFER_BYTES)


def is_compressed(head: bytes) -> bool:
    """Whether a file that begins with these bytes is for `unpacking`."""
    return head.startswith(ZIP) or any(head.startswith(beginning) for beginning, _ in _STREAMS)


def unpacking(file: Any, head: bytes, name: str) -> BufferedIOBase:
    """The content of a compressed file that begins with `head`, or of the only member of a zip archive.

    `file` needs only the method `read`, so it may be a pipe, unless it is a zip archive. `name` is what messages call
    it. Raises InterfaceError if an archive has no single file that can be read. Each library raises its own errors.
    """
    for beginning, module in _STREAMS:
        if head.startswith(beginning):
            content: BufferedIOBase = import_module(module).open(file)
            return content
    archive = ZipFile(file)
    # macOS adds a folder with the attributes of the files.
    members = [path for path in archive.namelist() if not (path.endswith("/") or path.startswith("__MACOSX/"))]
    if len(members) != 1:
        raise InterfaceError(
            f"{name} is a zip archive with {len(members)} files in it, but must have exactly one",
            advice="Unpack the archive, and use one of its files. If it is a spreadsheet, save it as .xlsx or csv.",
        )
    if archive.getinfo(members[0]).flag_bits & 1:  # this bit marks an encrypted file
        advice = "Unpack the archive with its password, and use the file in it."
        raise InterfaceError(f"{name} cannot be unpacked: it is encrypted with a password", advice=advice)
    return archive.open(members[0])  # type: ignore[return-value]
