"""A terminal with a program on it: keys go in, and what stands on the screen is looked at."""

import time
from collections.abc import Callable, Sequence
from pathlib import Path

import pexpect
import pyte
from pyte.screens import Char

from tests.limits import LIMIT

# So tall that nothing scrolls away.
LINES = 240


class Screen:
    """As a context manager, the program is killed at the end."""

    def __init__(self, command: Sequence[str], variables: dict[str, str], home: Path, columns: int = 120) -> None:
        self.received = ""  # all that the program wrote
        self._screen = pyte.Screen(columns, LINES)
        self._stream = pyte.Stream(self._screen)
        program, *arguments = command
        self._child = pexpect.spawn(
            program,
            arguments,
            env=variables,
            cwd=str(home),
            dimensions=(LINES, columns),
            encoding="utf-8",
            use_poll=True,  # select() refuses high numbers of files
        )
        self._child.delaybeforesend = None
        # Programs ask the terminal things, such as where its cursor is.
        self._screen.write_process_input = self.type  # type: ignore[method-assign,assignment]

    def __enter__(self) -> Screen:
        return self

    def __exit__(self, *_: object) -> None:
        self._child.close(force=True)

    @property
    def row(self) -> int:
        """The line of the cursor, from 0."""
        return int(self._screen.cursor.y)

    @property
    def lines(self) -> list[str]:
        """All lines down to that of the cursor, without the spaces at their ends."""
        return [self._line(row).rstrip() for row in range(self.row + 1)]

    @property
    def before_cursor(self) -> str:
        return self._line(self.row)[: self._screen.cursor.x]

    def cells(self, row: int) -> list[Char]:
        """The characters of a line with their colours, without the spaces at its end; -1 is the last one."""
        line = self._screen.buffer[row % self._screen.lines]
        return [line[column] for column in range(len(self._line(row % self._screen.lines).rstrip()))]

    def _line(self, row: int) -> str:
        line = self._screen.buffer[row]
        return "".join(line[column].data for column in range(self._screen.columns))

    def resize(self, lines: int, columns: int) -> None:
        self._child.setwinsize(lines, columns)
        self._screen.resize(lines, columns)

    def type(self, keys: str) -> None:
        self._child.send(keys)

    def wait_for(self, condition: Callable[[], bool], what: str, limit: float = LIMIT) -> None:
        """Wait until the condition holds, and the program has nothing to add at the moment."""
        deadline = time.monotonic() + limit
        while True:
            silent = not self._read(0.02)
            if silent and condition():
                return
            if time.monotonic() > deadline:
                raise TimeoutError(f"{what} did not appear; on the screen is:\n" + "\n".join(self.lines))

    def _read(self, limit: float) -> bool:
        """Whether there was something."""
        try:
            text = self._child.read_nonblocking(1 << 16, limit)
        except pexpect.TIMEOUT, pexpect.EOF:
            return False
        self.received += text
        self._stream.feed(text)
        return True
