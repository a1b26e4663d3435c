"""Open the source of an import: a file, standard input, or a command.

This is the first stage of every import. It yields raw bytes, which text.py unpacks and decodes, and counts them for the
progress line. Only a regular file has a `path`, by which it can be read a second time, as spreadsheets, zip archives
and the detection of column types need. A source that ends too early is an error: a file that became shorter, or a
command that failed.
"""

from __future__ import annotations

import os
from io import BufferedReader, FileIO
from subprocess import PIPE, Popen
from tempfile import TemporaryFile
from typing import BinaryIO

from ....errors import Error, InterfaceError
from ....errors.classes import reason_of
from ....output.progress import size_of
from ....system.atomic_file import close, scratch_directory, scratch_space
from ....system.environment import InputFile
from ....system.interrupts import raise_if_interrupted, wait_for_end

_BEGINNING_BYTES = 1000


class ImportSource:
    """A file that is read from its beginning to its end. It is a context manager.

    Raises InterfaceError if there is nothing to read.
    """

    def __init__(self, name: str, file: BinaryIO, process: Popen[bytes] | None = None, path: str = "") -> None:
        self.name = name  # for messages
        self.path = path  # where it can be opened again, or ""
        self.size = 0  # bytes that were read so far
        self.is_ahead = False  # True while the caller reads ahead; `read` then leaves interrupts to the caller
        self.total = size_of(file)  # the bytes of the whole file; 0 if unknown
        self._start = file.tell() if self.total else 0  # not 0 if another program has read a part of stdin
        self._file = file
        self._again: BinaryIO | None = None  # the file that `again` or `replacement` has opened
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
        if self._again is not None:
            close(self._again)
        if self._process is None:
            return
        assert self._process.stdout is not None
        self._process.stdout.close()  # ends a command that is still writing
        if wait_for_end(self._process) and kind is None:  # the command has failed, and no other exception is on its way
            raise Error(
                f"the command whose output was imported ended with exit code {self._process.returncode}, so the "
                "imported data may be incomplete. Check the table"
            )

    def beginning(self) -> bytes:
        """The first bytes of a file, which tell its kind; none of a pipe. `read` still returns them."""
        try:
            return os.pread(self._file.fileno(), _BEGINNING_BYTES, 0)
        except OSError:
            return b""

    def rewind(self) -> None:
        """Go back to where the reading began. That is possible only in a regular file, which has a `total`."""
        self._file.seek(self._start)
        self.size = 0
        if self._again is not None:
            close(self._again)

    def again(self) -> BinaryIO:
        """Open the same file again, for a library that needs to seek. It is closed with this one. Raises OSError."""
        self._again = _InterruptibleReader(FileIO(self.path))
        return self._again

    def replacement(self) -> BinaryIO:
        """Instead of `again`: an empty temporary file, for the content in another form. Raises MachineError."""
        with scratch_space():
            self._again = TemporaryFile(dir=scratch_directory())  # noqa: SIM115
        return self._again

    def read(self, size: int) -> bytes:
        if not self.is_ahead:
            raise_if_interrupted()
        try:
            data: bytes = self._file.read1(size)  # type: ignore[attr-defined]  # what there is by now
        except OSError as error:
            raise InterfaceError(f"cannot read {self.name}: {reason_of(error)}") from None
        self.size += len(data)
        # An early end must not pass for the end of the data.
        if not data and self._start + self.size < self.total and size_of(self._file) < self.total:
            raise InterfaceError(
                f"{self.name} became shorter while it was read: it had {self.total:,} bytes, and ended after "
                f"{self._start + self.size:,}"
            )
        return data


class _InterruptibleReader(BufferedReader):
    """A file for a library that works for a long time. Each read checks for an interrupt, which ends that work."""

    def read(self, size: int | None = -1, /) -> bytes:
        raise_if_interrupted()
        return super().read(size)
