"""End the prompt by SIGTERM or SIGHUP, and leave the terminal and the nodes in order.

By default, these signals end the program at once. The terminal would stay in the editor's raw mode, and the user would
not learn the outcome of a running statement. So app.py runs the prompt inside `orderly_ends`.
"""

from __future__ import annotations

import os
import signal
import termios
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

from ..driver.sessions.background import finish_all
from ..system import clock
from ..system.interrupts import SAME_SIGNAL_SECONDS

# Turn off bracketed paste, wrap lines, and show the cursor.
_RESET_TERMINAL = b"\x1b[?2004l\x1b[?7h\x1b[?25h\x1b[0m\r\n"


@contextmanager
def orderly_ends(stop_work: Callable[[], bool], terminal: int = 0) -> Iterator[None]:
    """Restore the `terminal`, a file descriptor, before SIGTERM or SIGHUP ends the program as usual.

    `stop_work` interrupts the running statement or command, and returns whether there was one. If there was, the
    program ends only when this block is left, so that the statement's result is read and its outcome is reported.
    Otherwise, or after a second signal, the program ends at once.
    """
    try:
        modes = termios.tcgetattr(terminal)
    except termios.error:
        yield
        return
    received: list[int] = []

    def end(number: int) -> None:
        signal.signal(number, signal.SIG_DFL)
        try:
            termios.tcsetattr(terminal, termios.TCSANOW, modes)
            os.write(terminal, _RESET_TERMINAL)
        except (termios.error, OSError):
            pass  # the terminal is closed
        os.kill(os.getpid(), number)

    def on_signal(number: int, _frame: FrameType | None) -> None:
        if received:
            end(number)
        received.append(number)
        signal.signal(number, signal.SIG_IGN)
        clock.sleep_uninterrupted(SAME_SIGNAL_SECONDS)  # a terminal that is closed sends its signal twice
        signal.signal(number, on_signal)
        if not stop_work():
            finish_all()  # ends the work of other threads in order; one may be reading the schema
            end(number)

    earlier_handlers = {number: signal.signal(number, on_signal) for number in (signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        if received:
            finish_all()
            end(received[0])
        for number, handler in earlier_handlers.items():
            signal.signal(number, handler)
