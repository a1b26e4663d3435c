"""Show a live display on the whole terminal, and draw small graphs for it.

This is for `nodes --watch`. watch.py decides what the lines say. This module draws them, and handles the key q, Ctrl-Z
and a change of the window's size.
"""

import os
import signal
import termios
import tty
from collections.abc import Callable, Sequence
from select import POLLIN
from time import time

from ..output.console import Console
from ..system import clock
from ..system.deadline import Deadline

_BARS = "▁▂▃▄▅▆▇█"
_GAP = "×"
_MIN_GRAPH_SCALE_MS = 1.0  # a full bar stands for at least this latency, so that tiny ones look small
_RESIZE_POLL_SECONDS = 0.1  # seconds until the screen follows a change of its size


def sparkline(latencies: Sequence[float | None]) -> str:
    """A bar for each latency in milliseconds, relative to the highest, and a cross for a missing answer."""
    highest = max([latency for latency in latencies if latency is not None], default=0.0)
    scale = max(highest, _MIN_GRAPH_SCALE_MS) / (len(_BARS) - 1)
    return "".join(_GAP if latency is None else _BARS[round(latency / scale)] for latency in latencies)


class Screen:
    """Takes over the whole terminal. A context manager, which restores the terminal however we end.

    `lines` returns what to show, for a width, a height, and the time.
    """

    # These escape sequences switch to the alternate screen, hide the cursor and clear the screen, and back again.
    _ENTER = b"\x1b[?1049h\x1b[?25l\x1b[2J"
    _LEAVE = b"\x1b[?25h\x1b[?1049l"

    def __init__(self, console: Console, lines: Callable[[int, int, float], list[str]]) -> None:
        environment = console.environment
        self._environment = environment
        self._lines = lines
        self._output = environment.stdout.fileno()
        self._input = environment.stdin.fileno() if environment.stdin_is_terminal else None
        self._saved_modes: list[object] | None = None
        self._shown: list[str] = []
        self._is_left = False  # whether the user has pressed q before the screen appeared

    def __enter__(self) -> Screen:
        self._is_left = self._environment.keyboard.has_pressed(b"q")  # other waiting input is not for this screen
        self._earlier_handler = signal.signal(signal.SIGTSTP, self._suspend)
        self._take_over()
        return self

    def __exit__(self, *_: object) -> None:
        self._give_back()
        signal.signal(signal.SIGTSTP, self._earlier_handler)

    def show_until(self, end: Deadline) -> bool:
        """Show the picture until this time. Returns whether the user wants to leave before. Raises Cancelled."""
        while True:
            lines = self._lines(*self._environment.size, time())
            if lines != self._shown:
                self._shown = lines
                # Overwrite the old picture, and erase what is left of each line and of the screen.
                text = "\x1b[H" + "\r\n".join(f"{line}\x1b[K" for line in lines) + "\x1b[J"
                self._write(text.encode("utf-8", "replace"))
            if self._is_left:
                return True
            pause = min(end.left, _RESIZE_POLL_SECONDS)
            if clock.wait(self._input, POLLIN, pause) and self._input is not None:
                keys = os.read(self._input, 1024)
                if b"q" in keys.lower():
                    return True
                if not keys:  # the terminal is closed
                    self._input = None
            if end.has_passed:
                return False

    def _take_over(self) -> None:
        if self._input is not None:
            self._saved_modes = termios.tcgetattr(self._input)
            tty.setcbreak(self._input)  # so that q works without Enter
        self._write(self._ENTER)
        self._shown = []  # the screen is blank now, so everything is drawn again

    def _give_back(self) -> None:
        self._write(self._LEAVE)
        if self._input is not None and self._saved_modes is not None:
            termios.tcsetattr(self._input, termios.TCSADRAIN, self._saved_modes)  # type: ignore[arg-type]

    def _suspend(self, number: int, frame: object) -> None:
        """Handle Ctrl-Z: restore the terminal until we are resumed."""
        self._give_back()
        signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)  # returns when we are resumed
        signal.signal(number, self._suspend)
        self._take_over()

    def _write(self, data: bytes) -> None:
        while data:
            data = data[os.write(self._output, data) :]
