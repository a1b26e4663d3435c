"""A process of dqshell, or of a program with the library, whose output is read only while somebody waits for it."""

import fcntl
import os
import select
import struct
import subprocess
import termios
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from tests.limits import LIMIT

_LEAVE = b"ROLLBACK;\r.quit\r"


class Hangs(AssertionError):
    """The process does not get on."""


class Process:
    """As a context manager, it is killed at the end.

    Its results come through a pipe. At the prompt, a pager stands between: it stalls if the pipe does, and ends if the
    pipe is closed. `said` is the rest: stderr, or what the terminal has received.
    """

    def __init__(self, words: list[str], variables: dict[str, str], home: Path, input: str, *, on_terminal: bool):
        self.said = b""
        self.is_read = True
        self._on_terminal = on_terminal
        self._results: int | None
        self._results, self._their_results = os.pipe()
        if on_terminal:
            self._messages, theirs = os.openpty()
            fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, 500, 0, 0))
            os.write(self._messages, input.replace("\n", "\r").encode())
            pager = f"sh -c 'exec cat >/proc/{os.getpid()}/fd/{self._their_results}'"
            variables = {**variables, "PAGER": pager, "TERM": "xterm", "PROMPT_TOOLKIT_NO_CPR": "1"}
            stdin, stdout = os.dup(theirs), theirs
        else:
            self._messages, theirs = os.pipe()
            (home / "input").write_text(input)
            stdin, stdout = os.open(home / "input", os.O_RDONLY), self._their_results
        self._theirs = theirs
        self._child = subprocess.Popen(
            words, stdin=stdin, stdout=stdout, stderr=theirs, env=variables, cwd=home, start_new_session=True
        )
        os.close(stdin)

    def __enter__(self) -> Process:
        return self

    def __exit__(self, *_: object) -> None:
        self._child.kill()
        self._child.wait()
        self.close_pipe()
        for descriptor in self._their_results, self._messages, self._theirs:
            os.close(descriptor)

    @property
    def code(self) -> int | None:
        """The exit code, negative for a signal; None while it runs."""
        return self._child.poll()

    def has_socket(self) -> bool:
        with suppress(OSError):  # a file was closed meanwhile
            return any(
                os.readlink(file).startswith("socket:") for file in Path(f"/proc/{self._child.pid}/fd").iterdir()
            )
        return False

    def has_unread_output(self) -> bool:
        poll = select.poll()
        if self._results is not None:
            poll.register(self._results, select.POLLIN)
        return bool(poll.poll(0))

    def signal(self, number: int) -> None:
        self._child.send_signal(number)

    def close_pipe(self) -> None:
        if self._results is not None:
            os.close(self._results)
            self._results = None

    def wait(self, seconds: float, until: Callable[[], bool] = lambda: False, poll: float = 0.02) -> bool:
        """Take its output until a condition holds or it has ended. Returns False if the time is over first."""
        deadline = time.monotonic() + seconds
        while self.code is None and not until():
            if time.monotonic() > deadline:
                return False
            self._take(poll)
        return True

    def finish(self) -> None:
        """Take its output until it has ended. Raises Hangs."""
        self.is_read = True
        deadline = time.monotonic() + LIMIT
        while not self.wait(0.5):
            if time.monotonic() > deadline:
                raise Hangs(f"it has not ended within {LIMIT:g} s")
            if self._on_terminal:  # again and again, because an interrupt discards what was typed ahead
                os.write(self._messages, _LEAVE)
        while self._take(0):
            pass

    def _take(self, seconds: float) -> bool:
        poll = select.poll()
        poll.register(self._messages, select.POLLIN)
        if self.is_read and self._results is not None:
            poll.register(self._results, select.POLLIN)
        ready = poll.poll(seconds * 1000)
        for descriptor, _ in ready:
            data = os.read(descriptor, 1 << 16)
            if descriptor == self._messages:
                self.said += data
        return bool(ready)
