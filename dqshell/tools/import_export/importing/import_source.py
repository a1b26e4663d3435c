"""Open the source of an import, and read it as text in UTF-8: unpack and convert it, or say what it is instead.

The source is a file, standard input, or a command. ImportSource yields its raw bytes, and counts them for the progress
line. Only a regular file has a `path`, by which it can be read a second time, as spreadsheets and zip archives need. A
source that ends too early is an error: a file that became shorter, or a command that failed.

The first bytes of a file, its `head`, show what it is. A file packed with gzip, zstd, bzip2, xz or zip is unpacked. A
known other kind, such as a PDF or an SQLite database, is refused with advice.

The text is decoded strictly (see system/decoding.py). A wrong encoding is a fault of the whole file and not of a
record, so it is found before the import changes anything. Only a pipe cannot be checked in advance.
"""

import os
import select
from codecs import BOM_UTF8, lookup
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from io import BufferedReader, BytesIO, FileIO
from subprocess import PIPE, Popen
from tempfile import TemporaryFile
from typing import BinaryIO

from ....data_directory.header import MAGIC
from ....errors import Error, InterfaceError
from ....errors.classes import reason_of
from ....output.console import Console
from ....output.progress_line import ProgressLine, size_of
from ....shell_command import shell_command
from ....system import compression
from ....system.atomic_file import close, scratch_directory, scratch_space
from ....system.decoding import WrongEncoding, encoding_of, recoded
from ....system.environment import InputFile
from ....system.interrupts import raise_if_interrupted, wait_for_end
from .file_records import Readable

_BEGINNING_BYTES = 1000
_PAUSE_SECONDS = 0.2

# The first bytes of files that are not text, and their names.
_KINDS = {
    b"PAR1": "a Parquet file",
    b"ARROW1": "an Arrow file",
    b"\xd0\xcf\x11\xe0": "an old spreadsheet (.xls), or one with a password",
    b"%PDF": "a PDF",
    b"{\\rtf": "a text document (RTF)",
    b"PGDMP": "an archive of pg_dump",
    b"\x04\x22\x4d\x18": "compressed with lz4",
    b"7z\xbc\xaf\x27\x1c": "an archive of 7-Zip",
    b"Rar!": "an archive of RAR",
}
_WEB_PAGES = (b"<!doctype html", b"<html", b"<?xml", b"<table")
_READ_BYTES = 1 << 18


class ImportSource:
    """A file that is read from its beginning to its end. It is a context manager.

    Raises InterfaceError if there is nothing to read.
    """

    def __init__(self, name: str, file: BinaryIO, process: Popen[bytes] | None = None, path: str = "") -> None:
        self.name = name  # for messages
        self.path = path  # where it can be opened again, or ""
        self.offset = 0  # the bytes that were read so far
        self.is_ahead = False  # True while the caller reads ahead; `read` then leaves interrupts to the caller
        self.total = size_of(file)  # the bytes of the whole file; 0 if unknown
        self.is_regular = self.total > 0  # it is a regular file, and not a pipe or the copy of one
        self._start = file.tell() if self.total else 0  # not 0 if another program has read a part of stdin
        self._file = file
        self._others = ExitStack()  # the files from `again` and `temporary_file`
        self._process = process

    @classmethod
    def open(cls, path: str) -> ImportSource:
        """Open a file, or the output of a command after "|"."""
        if path.startswith("|"):
            process = Popen(path[1:], shell=True, stdout=PIPE)  # the user who names the command also runs this program
            assert process.stdout is not None
            return cls("<pipe>", BufferedReader(InputFile(process.stdout.fileno(), closefd=False)), process)
        try:
            file = BufferedReader(InputFile(path))  # closed by `__exit__`
            if os.path.isfile(path):
                return cls(path, file, path=path)
            return cls(path, file)  # opening a pipe a second time would lose data
        except OSError as error:
            raise InterfaceError(f"cannot open {path}: {reason_of(error)}") from None

    def __enter__(self) -> ImportSource:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._file.close()
        self._others.close()
        if self._process is None:
            return
        assert self._process.stdout is not None
        self._process.stdout.close()  # ends a command that is still writing
        if wait_for_end(self._process) and kind is None:  # the command has failed, and no other exception is on its way
            raise Error(
                f"the command whose output was imported ended with exit code {self._process.returncode}, so the "
                "imported data may be incomplete. Check the table"
            )

    def keep(self, console: Console) -> None:
        """Copy a pipe into a temporary file, from which it is read instead. Raises InterfaceError and MachineError."""
        progress = ProgressLine(console, self.name.rpartition("/")[2], "bytes")
        copy = self.temporary_file()
        try:
            with scratch_space():
                while piece := self.read(_READ_BYTES):
                    copy.write(piece)
                    progress.update(self.offset, self.offset)
                copy.seek(0)
        finally:
            progress.finish()
        self._file.close()
        self._file, self.total, self.offset = copy, self.offset, 0
        if self._process is not None and wait_for_end(self._process):
            raise Error(f"the command has ended with exit code {self._process.returncode}, so nothing was imported")

    def pauses(self) -> bool:
        """Whether a pipe has nothing more to read for a moment."""
        with suppress(OSError, ValueError):  # it has no descriptor
            return not select.select([self._file], [], [], _PAUSE_SECONDS)[0]
        return False

    def beginning(self) -> bytes:
        """The first bytes of a file, which tell its kind; none of a pipe. `read` still returns them."""
        try:
            return os.pread(self._file.fileno(), _BEGINNING_BYTES, 0)
        except OSError:
            return b""

    def rewind(self) -> None:
        """Go back to where the reading began. That is possible only in a regular file, which has a `total`."""
        self._file.seek(self._start)
        self.offset = 0

    def again(self) -> BinaryIO:
        """Open the same file again, for a library that needs to seek. It is closed with this one. Raises OSError."""
        return self._others.enter_context(_InterruptibleReader(FileIO(self.path)))

    def temporary_file(self) -> BinaryIO:
        """An empty file for a copy of the content. It is closed with this one. Raises MachineError."""
        with scratch_space():
            file = TemporaryFile(dir=scratch_directory())  # noqa: SIM115
        self._others.callback(close, file)
        return file

    def read(self, size: int) -> bytes:
        if not self.is_ahead:
            raise_if_interrupted()
        try:
            data: bytes = self._file.read1(size)  # type: ignore[attr-defined]  # what there is by now
        except OSError as error:
            raise InterfaceError(f"cannot read {self.name}: {reason_of(error)}") from None
        self.offset += len(data)
        # An early end must not pass for the end of the data.
        if not data and self._start + self.offset < self.total and size_of(self._file) < self.total:
            raise InterfaceError(
                f"{self.name} became shorter while it was read: it had {self.total:,} bytes, and ended after "
                f"{self._start + self.offset:,}"
            )
        return data


class _InterruptibleReader(BufferedReader):
    """A file for a library that works for a long time. Each read checks for an interrupt, which ends that work."""

    def read(self, size: int | None = -1, /) -> bytes:
        raise_if_interrupted()
        return super().read(size)


# The source as text.


class _PeekedFile:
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


def _utf8_pieces(source: ImportSource, encoding: str = "") -> Iterator[bytes]:
    """The text of a file, which may be packed with gzip, zstd, bzip2, xz, or zip with one member.

    `encoding` is the one that the user has named, or "". Raises InterfaceError, such as WrongEncoding.
    """
    file = _PeekedFile(_pieces_of(source))
    check_kind(source.name, file.head)
    if compression.is_compressed(file.head):
        file = _PeekedFile(_unpacked(source, file))
    return recoded(_pieces_of(file), encoding_of(file.head, _codec_name(encoding)), source.name)


def _unpacked(source: ImportSource, peeked: _PeekedFile) -> Iterator[bytes]:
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
    if head.startswith(MAGIC):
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
        self._first = _PeekedFile(_utf8_pieces(source, encoding), self._is_enough)
        head = self._first.head.removeprefix(BOM_UTF8)
        if b"\r" in head and b"\n" not in head:
            self._has_only_returns = True
            head = head.replace(b"\r", b"\n")
        self.is_all = self._first.is_all  # the file ends with its head
        self.head = head if self.is_all else head[: head.rfind(b"\n") + 1] or head

    def _is_enough(self, head: bytes) -> bool:
        """The records of a slow pipe are imported as they come, so its head ends when it pauses."""
        return len(head) >= _READ_BYTES or (b"\n" in head and self._source.pauses())

    def whole(self, progress: ProgressLine | None = None) -> Readable:
        """The text from its beginning."""
        pieces = _pieces_of(self._first)
        if self._source.total:
            self._source.rewind()
            pieces = _utf8_pieces(self._source, self._encoding)
        return _PeekedFile(self._with_newlines(pieces, progress), lambda _: True)

    def _with_newlines(self, pieces: Iterator[bytes], progress: ProgressLine | None) -> Iterator[bytes]:
        for piece in pieces:
            if progress:
                progress.update(self._source.offset, self._source.offset)
            yield piece.replace(b"\r", b"\n") if self._has_only_returns else piece

    @contextmanager
    def surveyed(self, purpose: str) -> Iterator[Readable]:
        """As much of the text as can be read in advance. `purpose` is a word for the progress line."""
        source = self._source
        if self.is_all or not source.total:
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
