"""Read any imported file as text in UTF-8: unpack and convert it, or say what it is instead.

The first bytes of a file, its `head`, decide. A file packed with gzip, bzip2, xz or zip is unpacked. A known other
kind, such as a PDF or an SQLite database, is refused with advice.

The text is decoded strictly (see system/decoding.py). A wrong encoding is a fault of the whole file and not of a
record, so it is found before the import changes anything. Only a pipe cannot be checked in advance.
"""

from __future__ import annotations

from codecs import BOM_UTF8, lookup
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from io import BytesIO

from ....errors import InterfaceError
from ....output.console import Console
from ....output.progress import ProgressLine
from ....shell_command import shell_command
from ....system import compression
from ....system.decoding import WrongEncoding, encoding_of, recoded
from .records import Readable
from .source import ImportSource

# The first bytes of files that are not text, and their names.
_KINDS = {
    b"PAR1": "a Parquet file",
    b"ARROW1": "an Arrow file",
    b"\xd0\xcf\x11\xe0": "an old spreadsheet (.xls), or one with a password",
    b"%PDF": "a PDF",
    b"{\\rtf": "a text document (RTF)",
    b"PGDMP": "an archive of pg_dump",
    b"\x28\xb5\x2f\xfd": "compressed with zstd",
    b"\x04\x22\x4d\x18": "compressed with lz4",
    b"7z\xbc\xaf\x27\x1c": "an archive of 7-Zip",
    b"Rar!": "an archive of RAR",
}
_WEB_PAGES = (b"<!doctype html", b"<html", b"<?xml", b"<table")
_READ_BYTES = 1 << 18


class PeekedFile:
    """A file that consists of these pieces. Its first bytes, `head`, are read in advance, until they are `enough`."""

    def __init__(self, pieces: Iterator[bytes], enough: Callable[[bytes], bool] = lambda head: len(head) >= 16) -> None:
        self._pieces = pieces
        self.head = b""
        while not enough(self.head) and (more := next(pieces, b"")):
            self.head += more
        self.is_all = not enough(self.head)  # the file ends with its head
        self._rest = self.head  # what was taken from the pieces, but `read` has not returned yet

    def read(self, size: int) -> bytes:
        piece = self._rest or next(self._pieces, b"")
        self._rest = piece[size:]
        return piece[:size]


def _pieces_of(file: Readable) -> Iterator[bytes]:
    return iter(partial(file.read, _READ_BYTES), b"")


def utf8_pieces(source: ImportSource, encoding: str = "") -> Iterator[bytes]:
    """The text of a file, which may be packed with gzip, bzip2, xz, or zip with one member.

    `encoding` is the one that the user has named, or "". Raises InterfaceError, such as WrongEncoding.
    """
    file = PeekedFile(_pieces_of(source))
    check_kind(source.name, file.head)
    if compression.is_compressed(file.head):
        file = PeekedFile(_unpacked(source, file))
    return recoded(_pieces_of(file), encoding_of(file.head, _codec_name(encoding)), source.name)


def _unpacked(source: ImportSource, peeked: PeekedFile) -> Iterator[bytes]:
    """Yield the content of a compressed file, whose first bytes were `peeked` from `source`. Raises InterfaceError."""
    name = source.name
    is_zip = peeked.head.startswith(compression.ZIP)  # its directory is at its end, so the library must seek
    if is_zip and not source.path:
        raise InterfaceError(
            f"{name} is a zip archive, which cannot be read from a pipe", advice="Unpack it:\n  unzip -p FILE | ..."
        )
    try:
        content = compression.unpacking(source.again() if is_zip else peeked, peeked.head, name)
        yield from iter(partial(content.read1, _READ_BYTES), b"")
    except InterfaceError:
        raise
    except Exception as reason:  # each library has its own errors
        raise InterfaceError(f"{name} cannot be unpacked, and may be damaged: {reason}") from None


def check_kind(name: str, head: bytes) -> None:
    """Raise InterfaceError if a file that begins with these bytes is of a kind that cannot be imported."""
    if head.startswith(b"SQLite format 3\0"):
        advice = f"`{shell_command('dqshell', 'restore', 'FILE', 'DATABASE')}` copies it into the cluster."
        raise InterfaceError(f"{name} is an SQLite database, which cannot be imported", advice=advice)
    for beginning, kind in _KINDS.items():
        if head.startswith(beginning):
            raise InterfaceError(f"{name} is {kind}, which cannot be imported", advice="Convert it to plain csv first.")
    if head[:1000].lstrip(b"\xef\xbb\xbf \t\r\n").lower().startswith(_WEB_PAGES):
        raise InterfaceError(f"{name} is a web page or XML, not a table", advice="Export the table as csv.")


class Text:
    """A file that reads as UTF-8 with newlines, whatever its compression, its encoding and its line ends are.

    `head` has its first lines. A regular file can be read several times. Raises InterfaceError and Cancelled.
    """

    def __init__(self, source: ImportSource, encoding: str, console: Console) -> None:
        self._source = source
        self._encoding = encoding
        self._console = console
        self._has_only_returns = False  # then a return alone ends each line
        self._first = PeekedFile(utf8_pieces(source, encoding), self._is_enough)
        head = self._first.head.removeprefix(BOM_UTF8)
        if b"\r" in head and b"\n" not in head:
            self._has_only_returns = True
            head = head.replace(b"\r", b"\n")
        self.head = head if self._first.is_all else head[: head.rfind(b"\n") + 1] or head

    def _is_enough(self, head: bytes) -> bool:
        """The records of a slow pipe are imported as they come, so its head ends when it pauses."""
        return len(head) >= _READ_BYTES or (b"\n" in head and self._source.pauses())

    def whole(self, progress: ProgressLine | None = None) -> Readable:
        """The text from its beginning."""
        pieces = _pieces_of(self._first)
        if self._source.total:
            self._source.rewind()
            pieces = utf8_pieces(self._source, self._encoding)
        return PeekedFile(self._with_newlines(pieces, progress), lambda _: True)

    def _with_newlines(self, pieces: Iterator[bytes], progress: ProgressLine | None) -> Iterator[bytes]:
        for piece in pieces:
            if progress:
                progress.update(self._source.size, self._source.size)
            yield piece.replace(b"\r", b"\n") if self._has_only_returns else piece

    @contextmanager
    def surveyed(self, purpose: str) -> Iterator[Readable]:
        """As much of the text as can be read in advance. `purpose` is a word for the progress line."""
        source = self._source
        if self._first.is_all or not source.total:
            yield BytesIO(self.head)
            return
        progress = ProgressLine(self._console, f"{source.name.rpartition('/')[2]} ({purpose})", "bytes", source.total)
        try:
            yield self.whole(progress)
        finally:
            progress.finish()

    def check(self) -> int:
        """Read it in advance, so that any fault in its encoding shows now. Returns its size in bytes."""
        with self.surveyed("encoding") as file:
            return sum(map(len, _pieces_of(file)))


def encoding_advice(error: WrongEncoding) -> str:
    if error.is_mixed:
        return "Correct that line. Other lines are in UTF-8, so --encoding cp1252 would garble them."
    # Windows-1252 is the likely one only if neither the user nor a byte order mark has chosen another encoding.
    likely = "cp1252" if error.encoding == "utf-8" else "NAME"
    return f"If the whole file is in another encoding, name it to the import subcommand, as in `--encoding {likely}`."


def _codec_name(encoding: str) -> str:
    """Python's name for the encoding. Raises InterfaceError."""
    if not encoding:
        return ""
    try:
        codec = lookup(encoding)
        "".encode(encoding)  # some codecs convert only bytes or only texts
    except LookupError:
        raise InterfaceError(
            f"--encoding {encoding}: unknown encoding", advice="Common ones are utf-8, utf-16 and cp1252."
        ) from None
    return "utf-8" if codec.name in ("utf-8-sig", "ascii") else codec.name  # UTF-8 reads these, too
