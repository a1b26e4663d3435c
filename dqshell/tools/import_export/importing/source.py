"""Open the source of an import: a file, standard input, or a command.

This is the first stage of every import. It yields raw bytes, which text.py unpacks and decodes, and counts them for the
progress line. Only a regular file has a `path`, by which it can be read a second time, as spreadsheets and zip archives
need. A source that ends too early is an error: a file that became shorter, or a command that failed.
"""

from __future__ import annotations

import os
import select
from contextlib import suppress
from io import BufferedReader, FileIO
from subprocess import PIPE, Popen
from tempfile import TemporaryFile
from typing import BinaryIO

from ....errors import Error, InterfaceError
from ....errors.classes import reason_of
from ....output.console import Console
from ....output.progress import ProgressLine, size_of
from ....system.atomic_file import close, scratch_directory, scratch_space
from ....system.environment import InputFile
from ....system.interrupts import raise_if_interrupted, wait_for_end

_BEGINNING_BYTES = 1000
_PIECE_BYTES = 1 << 18
_PAUSE_SECONDS = 0.2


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
        self.has_marks = self.total > 0  # an export marks formulas only in a regular file (see formula_marks.py)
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

    def keep(self, console: Console) -> None:
        """Copy a pipe into a temporary file, from which it is read instead. Raises InterfaceError and MachineError."""
        progress = ProgressLine(console, self.name.rpartition("/")[2], "bytes")
        with scratch_space():
            copy = TemporaryFile(dir=scratch_directory())  # noqa: SIM115, because `__exit__` closes it
            try:
                while piece := self.read(_PIECE_BYTES):
                    copy.write(piece)
                    progress.update(self.size, self.size)
                copy.seek(0)
            except BaseException:
                close(copy)
                raise
            finally:
                progress.finish()
        self._file.close()
        self._file, self.total, self.size = copy, self.size, 0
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
