"""Append the lines of a trace to a private file. A failure to write that file never makes a statement fail.

A trace has a line for each request to a node, and for each answer; traced_stream.py makes these lines. The command line
opens the file itself. A program that uses the library gets one by setting DQSHELL_TRACE.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import cache
from itertools import count

from ... import __version__
from ...errors.classes import reason_of
from .listener import Listener


class TraceFile:
    """The file at `path`. `with_values`: nothing is masked. `warn` is called once if it cannot be written.

    Threads and processes can share it without a lock, because each line is appended by one system call.
    """

    def __init__(self, path: str, with_values: bool, warn: Callable[[str], None]) -> None:
        self.with_values = with_values
        self.is_open = False
        self.connections = count(1)  # gives each traced connection its number
        self._path = path
        self._warn = warn
        self._descriptor = -1

    def __del__(self, close: Callable[[int], None] = os.close) -> None:  # `os` may be gone when Python ends
        if self._descriptor >= 0:  # it is closed only here, because another thread may be about to write
            close(self._descriptor)

    def open(self) -> None:
        """Raises OSError."""
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NONBLOCK  # a pipe without a reader is an error
        self._descriptor = os.open(self._path, flags, 0o600)
        os.set_blocking(self._descriptor, True)
        status = os.fstat(self._descriptor)
        if stat.S_ISREG(status.st_mode) and status.st_mode & (stat.S_IRWXG | stat.S_IRWXO):
            with suppress(PermissionError):  # it belongs to somebody else, who has chosen its readers
                os.fchmod(self._descriptor, 0o600)
        self.is_open = True
        values = "WITH VALUES" if self.with_values else "values are masked"
        self.write(f"dqshell {__version__}, process {os.getpid()}, {values}")

    def write(self, text: str) -> None:
        """Append one line, with the time."""
        if not self.is_open:
            return
        if not text.isprintable():
            text = text.translate({ord(char): ascii(char)[1:-1] for char in set(text) if not char.isprintable()})
        data = f"{datetime.now().astimezone().isoformat(timespec='microseconds')} {text}\n".encode()
        try:
            while data:
                data = data[os.write(self._descriptor, data) :]
        except OSError as error:
            if error.errno is None:  # not from the file, but from the program, such as a TimeoutError of its alarm
                raise
            self.give_up(error)

    def give_up(self, error: OSError) -> None:
        """Write nothing more, because a trace with a gap would mislead."""
        self.is_open = False
        self._warn(f"cannot write {self._path}: {reason_of(error)}; the work goes on, but is not traced")


@cache
def for_library(path: str) -> TraceFile:
    """The trace of a program that uses the library. It never has values."""
    file = TraceFile(path, with_values=False, warn=Listener().warning)
    try:
        file.open()
    except OSError as error:
        file.give_up(error)
    return file
