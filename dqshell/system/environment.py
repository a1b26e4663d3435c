"""Hold the standard streams and the environment variables of one run in one object, which a test can replace.

Commands read and write through an `Environment`, so a test runs the whole program as a function call. The real streams
differ from Python's in two ways:

- Ctrl-C ends a wait for a pipe or a terminal, because all waits go through interrupts.py.
- Output need not wait for a slow reader. With `dqshell db < reads.sql | less`, such a wait could keep a read
  transaction open, which crashes some releases of dqlite. While that danger exists, the stream is called "pressed"
  (`is_pressed`), and puts what the reader does not take into a temporary file, the backlog.

`bool` is the default for `is_pressed`, because `bool()` is False.
"""

import errno
import os
import stat
from collections.abc import Callable, Mapping
from functools import cached_property
from io import BufferedReader, BufferedWriter, FileIO, TextIOWrapper
from select import POLLIN, POLLOUT, poll
from typing import Any, BinaryIO, TextIO
lazy import fcntl
lazy import termios

from ..errors import Error, Interrupted
from ..shell_command import UserChoices
from . import clock
from .backlog import Backlog
from .interrupts import wait
lazy from .keyboard import Keyboard

_PIPE_BUF_BYTES = 4096  # bytes that a pipe accepts without blocking, if it accepts any (PIPE_BUF)
_BUFFER_BYTES = 1 << 16  # the usual size of a pipe


class OutputFailed(OSError):
    """Standard output cannot be written, as on a full disk. A reader that has left is a BrokenPipeError instead."""


class Environment:
    """The standard streams and environment variables of one run, and the state that decides how the run ends.

    `stdin` yields bytes, because scripts may contain anything. `stdout` and `stderr` accept text, and write UTF-8.
    Invalid UTF-8 is kept in text as lone surrogates, and written unchanged.
    """

    def __init__(
        self,
        stdin: BinaryIO | None = None,
        stdout: TextIO | None = None,
        stderr: TextIO | None = None,
        variables: Mapping[str, str] | None = None,
    ) -> None:
        # This comes first: if stdin is closed, a file that we open for another stream would get its descriptor 0.
        own = _Input(_descriptor_or_null(0))
        self.stdin = stdin or BufferedReader(own)
        # Returns whether waiting for the program that reads our output would endanger a node.
        self.is_pressed: Callable[[], bool] = bool
        # The lambda looks `is_pressed` up each time, because it is replaced later.
        self.stdout = stdout or _Output(1, lambda: self.is_pressed())  # noqa: PLW0108
        own.environment = self
        self.stderr = stderr or _Output(2)
        self.is_ending = False  # a signal asked the program to end
        self.has_failed = False  # something besides the actual work has failed, such as the log, and was reported
        self.has_lost_output = False  # an OutputFailed was reported, and need not be reported again
        # Returns the outcome of the running statement if the program ends now.
        self.in_flight: Callable[[], Error] = lambda: Interrupted("interrupted")
        self.is_yes_implied = False  # --yes comes from the name `dqlite`, and not from the user
        self.choices = UserChoices()  # how the user has chosen the cluster, which suggested commands repeat
        self.variables = os.environ if variables is None else variables
        self.stdin_is_terminal = self.stdin.isatty()
        self.stdout_is_terminal = self.stdout.isatty()
        self.stderr_is_terminal = self.stderr.isatty()
        self._has_own_terminal = stdin is None and self.stdin_is_terminal

    @cached_property
    def keyboard(self) -> Keyboard:
        return Keyboard(0 if self._has_own_terminal else None, self.stdin)

    @property
    def has_keyboard(self) -> bool:
        """Whether anything has used `keyboard`. If not, no input was collected."""
        return "keyboard" in vars(self)

    def deliver(self) -> None:
        """Flush stdout, and wait for its reader even if the stream is pressed. Raises OSError, Cancelled."""
        is_pressed, self.is_pressed = self.is_pressed, bool
        try:
            self.stdout.flush()
        finally:
            self.is_pressed = is_pressed

    @property
    def interactive(self) -> bool:
        """Whether a user can be asked questions."""
        return self.stdin_is_terminal and self.stderr_is_terminal

    @property
    def is_dumb(self) -> bool:
        """Whether the terminal can only show text, according to TERM."""
        return self.variables.get("TERM", "") in ("", "dumb", "unknown")

    @property
    def allows_colours(self) -> bool:
        """Whether a terminal may get colours (https://no-color.org)."""
        return not self.is_dumb and not self.variables.get("NO_COLOR")

    @property
    def size(self) -> tuple[int, int]:
        """The terminal's columns and lines."""
        try:
            columns, lines = os.get_terminal_size(self.stdout.fileno())
        except OSError, ValueError:
            return 80, 24
        return columns or 80, lines or 24

    @property
    def width(self) -> int:
        return self.size[0]


class InputFile(FileIO):
    """A file to read. Interrupts end a wait for a pipe or a terminal.

    A pipe is opened without waiting for its writer.
    """

    def __init__(self, target: int | str, closefd: bool = True) -> None:
        super().__init__(target, closefd=closefd, opener=lambda path, flags: os.open(path, flags | os.O_NONBLOCK))
        self._may_wait = not stat.S_ISREG(os.fstat(self.fileno()).st_mode)

    def readinto(self, buffer: Any, /) -> int | None:
        """Wait for some bytes, and read them. Raises Cancelled."""
        while True:
            if self._may_wait:
                wait(self.fileno(), POLLIN)
            read = super().readinto(buffer)
            if read is not None:
                return read


class OutputStream(FileIO):
    """A file to write. Interrupts end only a wait for its reader, so that they do not cut off an error message.

    While `is_pressed` says so, it does not wait. What the reader does not take goes into a temporary file, as long as
    there is room, and follows later.
    """

    def __init__(
        self, target: int | str, mode: str = "w", closefd: bool = True, is_pressed: Callable[[], bool] = bool
    ) -> None:
        self._backlog = Backlog()  # first, because `close` is called even if opening fails
        super().__init__(target, mode, closefd=closefd, opener=_open_to_write)
        self._is_pressed = is_pressed
        kind = os.fstat(self.fileno()).st_mode
        self._may_wait = not stat.S_ISREG(kind)  # a pipe or a terminal can make us wait, and a regular file cannot
        self._is_pipe = stat.S_ISFIFO(kind)
        self._room = poll()  # `_room.poll(0)` tells whether something can be written without waiting
        self._room.register(self, POLLOUT)

    def write(self, data: Any, /) -> int:
        """Write a part of the data, or all. Returns how many bytes that was. Raises Cancelled."""
        if not self._may_wait:
            return super().write(data) or 0
        self.flush()
        would_wait = bool(self._backlog) or not self._room.poll(0)  # what is in the backlog must go first
        if would_wait and self._is_pressed():
            try:
                self._backlog.append(data)
                return len(data)
            except OSError:  # the backlog is full, so there is no choice but to wait
                self._catch_up()
        return self._write_some(data)

    def flush(self) -> None:
        """Write out the backlog. While pressed, write only what the reader takes without a wait. Raises Cancelled."""
        while self._backlog and self._room.poll(0):
            self._backlog.remove(self._write_some(self._backlog.peek(_BUFFER_BYTES)))
        if self._backlog and not self._is_pressed():
            self._catch_up()

    def close(self) -> None:
        """Wait until the reader has everything, and close. Raises OSError, Cancelled."""
        self._is_pressed = bool
        try:
            super().close()  # flushes first
        finally:
            self._backlog = Backlog()

    def _catch_up(self) -> None:
        """Wait until the reader has taken the whole backlog."""
        while self._backlog:
            self._backlog.remove(self._write_some(self._backlog.peek(_BUFFER_BYTES)))

    def _write_some(self, data: Any) -> int:
        """Wait for room, and write no more than fits without blocking. Returns how many bytes that was."""
        while True:
            if not self._room.poll(0):
                wait(self.fileno(), POLLOUT)
            size = _PIPE_BUF_BYTES
            if self._is_pipe and len(data) > size:
                size = _room_in_pipe(self.fileno())  # fewer writes wake the reader less often
            written = super().write(memoryview(data)[:size])
            if written is not None:
                return written


def _room_in_pipe(descriptor: int) -> int:
    """The bytes that a pipe accepts without blocking, if it accepts any. Only for an empty one is that exact."""
    unread = fcntl.ioctl(descriptor, termios.FIONREAD, bytes(4))
    if any(unread):  # these four bytes hold the number of unread bytes, so the pipe is not empty
        return _PIPE_BUF_BYTES
    return fcntl.fcntl(descriptor, fcntl.F_GETPIPE_SZ)


def _open_to_write(path: str, flags: int) -> int:
    """Open, and wait until a pipe has a reader. Only its owner can read a new file. Raises OSError, Cancelled."""
    while True:
        try:
            return os.open(path, flags | os.O_NONBLOCK, 0o600)
        except OSError as error:
            if error.errno != errno.ENXIO or not stat.S_ISFIFO(os.stat(path).st_mode):
                raise
        clock.sleep(0.02)


class _Input(InputFile):
    """Standard input, which flushes our output before it waits.

    The program that feeds us may wait for that output before it writes more.
    """

    environment: Environment

    def __init__(self, target: int | str) -> None:
        super().__init__(target, closefd=target is os.devnull)

    def readinto(self, buffer: Any, /) -> int | None:
        # Input that was collected before a question comes first.
        if self.environment.has_keyboard and (waiting := self.environment.keyboard.take(len(buffer))):
            buffer[: len(waiting)] = waiting
            return len(waiting)
        self.environment.stdout.flush()
        if not wait(self.fileno(), POLLIN, 0.0):  # no input is ready, so even the backlog must go out before we wait
            self.environment.deliver()
        return super().readinto(buffer)


class _Output(TextIOWrapper):
    """A standard stream with its own buffer, regardless of Python's settings.

    Its errors name the stream, so they are not mistaken for those of another file. The name is added here, above the
    buffer, and not in OutputStream. There, an interrupt between the write and the buffer's update would write the bytes
    twice.
    """

    def __init__(self, descriptor: int, is_pressed: Callable[[], bool] = bool) -> None:
        target = _descriptor_or_null(descriptor)
        self._raw = OutputStream(target, closefd=target is os.devnull, is_pressed=is_pressed)
        super().__init__(BufferedWriter(self._raw, _BUFFER_BYTES), "utf-8", "surrogateescape", "\n")
        self._is_stdout = descriptor == 1

    def write(self, text: str, /) -> int:
        try:
            return super().write(text)
        except OSError as error:
            raise self._with_stream_name(error) from None

    def flush(self) -> None:
        try:
            super().flush()
            self._raw.flush()
        except OSError as error:
            raise self._with_stream_name(error) from None

    def _with_stream_name(self, error: OSError) -> OSError:
        """The same error with the name of this stream. A reader that has left is no failure, and keeps its error."""
        if isinstance(error, BrokenPipeError):
            return error
        if self._is_stdout:
            return OutputFailed(error.errno, error.strerror, "standard output")
        return OSError(error.errno, error.strerror, "standard error")


def _descriptor_or_null(descriptor: int) -> int | str:
    """The descriptor, or a replacement if it is closed."""
    try:
        os.fstat(descriptor)
        return descriptor
    except OSError:
        return os.devnull
