"""The real program on a real terminal."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.cli.program import command, surroundings
from tests.limits import LIMIT
from tests.screen import Screen

ENTER, TAB, BACKSPACE, UP = "\r", "\t", "\x7f", "\x1b[A"
CTRL_C, CTRL_D, CTRL_L, CTRL_R = "\x03", "\x04", "\x0c", "\x12"
_LATE = " has ended"  # the notice about a query that an earlier test has interrupted may come at any time


class Terminal(Screen):
    """dqshell with these arguments; its state (the history, for one) is in `home`. `program`: the words that run it."""

    def __init__(
        self, *arguments: str, home: Path, columns: int = 120, program: Sequence[str] = (), **variables: str
    ) -> None:
        variables = {"XDG_STATE_HOME": str(home), "XDG_DATA_HOME": str(home), "TERM": "xterm-256color", **variables}
        self.home = home
        super().__init__(
            [*program, *arguments] if program else command(*arguments), surroundings(**variables), home, columns
        )

    def __enter__(self) -> Terminal:
        return self

    def close(self) -> None:
        self._child.close(force=True)

    def clear(self) -> None:
        """Have nothing but an empty prompt on the screen."""
        self.prompt()
        self.type(CTRL_L)
        self.wait_for(lambda: self._at_prompt and (self.row == 0 or self.lines[0].endswith(_LATE)), "an empty screen")
        if self.row:
            self.clear()

    @property
    def pid(self) -> int:
        pid = self._child.pid
        assert pid is not None
        return pid

    @property
    def text(self) -> str:
        return "\n".join(self.lines)

    @property
    def below(self) -> str:
        """What is below the line of the cursor."""
        return "\n".join(self._line(row).rstrip() for row in range(self.row + 1, self._screen.lines))

    def colour_of(self, text: str) -> str:
        """The colour of a text on the line of the cursor."""
        line = self._screen.buffer[self.row]
        return str(line[self.lines[-1].index(text)].fg)

    def background_of(self, text: str) -> str:
        """The background of a text on the line of the cursor: its colour, or "reverse"."""
        cell = self._screen.buffer[self.row][self.lines[-1].index(text)]
        return "reverse" if cell.reverse else str(cell.bg)

    @property
    def toolbar(self) -> str:
        """The last line of the screen."""
        return self._line(self._screen.lines - 1).strip()

    @property
    def echoes(self) -> bool:
        """Whether the terminal itself shows what is typed, as it does where no program reads key by key."""
        return bool(self._child.getecho())

    @property
    def _at_prompt(self) -> bool:
        last = self._line(self.row).rstrip()
        return last.endswith(">") and not last.endswith("...>")

    def prompt(self, limit: float = LIMIT) -> str:
        """Wait until there is a prompt that says who leads, and nothing behind it; the prompt."""
        self.wait_for(lambda: self._at_prompt and "(connecting)" not in self.lines[-1], "a prompt", limit)
        return self.lines[-1]

    def expect(self, text: str, limit: float = LIMIT) -> None:
        """Wait until a text is on the screen."""
        self.wait_for(lambda: text in self.text, repr(text), limit)

    def read_until(self, text: str) -> None:
        """Take this from the program and no more, so that it has to wait with the rest."""
        self._child.expect_exact(text, timeout=LIMIT)

    def run(self, line: str, limit: float = LIMIT) -> list[str]:
        """Type a line, and wait for the next prompt; what stands in between.

        What the background has to say meanwhile stands above the line, and moves it down.
        """
        self.wait_for(lambda: self._at_prompt, "a prompt", limit)
        self.type(line)
        self.wait_for(lambda: self._typed.endswith(line), f"{line}, typed", limit)
        row, end = self.row, self.before_cursor[-len(line) :]
        self.type(ENTER)
        self.wait_for(lambda: self._at_prompt, f"a prompt after {line}", limit)
        lines = self.lines
        while not lines[row].endswith(end):
            row += 1
        return [one for one in lines[row + 1 : -1] if not (one.startswith("notice: the query") and one.endswith(_LATE))]

    @contextmanager
    def busy(self, then: str = "") -> Iterator[None]:
        """Keep a command running, so that what is typed meanwhile waits. `then`: lines that come with the command."""
        gate = self.home / "gate"
        self.type(f".system echo bu''sy; until rm gate 2>/dev/null; do sleep 0.01; done{ENTER}{then}")
        self.expect("busy")
        yield
        self.wait_for(lambda: True, "the echo")
        gate.touch()

    @property
    def _typed(self) -> str:
        """What stands before the cursor, also where that is more than one line."""
        return "".join(self._line(row) for row in range(self.row)) + self.before_cursor

    def wait_for_end(self, limit: float = LIMIT) -> int:
        """Wait until the program has ended; its exit code, negative for a signal."""
        deadline = time.monotonic() + limit
        while self._child.isalive():
            self._read(0.02)
            assert time.monotonic() < deadline, f"it did not end; on the screen is:\n{self.text}"
        while self._read(0.02):
            pass
        if self._child.signalstatus is not None:
            return -int(self._child.signalstatus)
        return int(self._child.exitstatus or 0)


type Start = Callable[..., Terminal]  # the fixture `start`
