"""What a keypress costs at the end, and in the middle, of a statement of 500 lines. From the key
to the screen, in milliseconds: median and worst."""

from __future__ import annotations

import sys
import tempfile
import threading
import time
from io import BytesIO, StringIO
from typing import TYPE_CHECKING

from prompt_toolkit.data_structures import Size
from prompt_toolkit.input import create_pipe_input
from prompt_toolkit.output.vt100 import Vt100_Output

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.render.settings import Settings
from dqshell.repl.app import Prompt
from dqshell.repl.background import Background
from dqshell.repl.console import PromptConsole
from dqshell.system.environment import Environment
from tests.addresses import NOBODY

if TYPE_CHECKING:
    from collections.abc import Iterator

LINES, KEYS = 500, 140
STATEMENT = "SELECT\n" + ",\n".join(f"  t.column_{number} + 'text {number}' -- comment" for number in range(LINES - 2))
UP = "\x1b[A"
LIMIT = 30.0


def places() -> Iterator[tuple[str, str, str]]:
    yield "at the end of one line", "SELECT 1 + ", ""
    yield f"at the end of {LINES} lines", STATEMENT + "\n", ""
    yield f"in the middle of {LINES} lines", STATEMENT + "\n", UP * (LINES // 2)


def measure(begun_with: str, moves: str) -> list[float]:
    """Seconds from each key to the screen that shows it, in order of size."""
    environment = Environment(BytesIO(), StringIO(), StringIO(), {})
    session = Session([NOBODY], "db")
    times: list[float] = []
    with create_pipe_input() as pipe:
        output = Vt100_Output(StringIO(), lambda: Size(rows=40, columns=100), term="xterm", enable_cpr=False)
        interpreter = Interpreter(session, PromptConsole(environment, Settings()))
        prompt = Prompt(Background(interpreter), pipe, output)
        drawn = threading.Event()
        prompt._editor.app.after_render += lambda app: drawn.set()

        def type_keys() -> None:
            pipe.send_text(moves)
            for key in "select column_" * (KEYS // 14):
                time.sleep(0.02)
                drawn.clear()
                begun = time.perf_counter()
                pipe.send_text(key)
                drawn.wait()
                times.append(time.perf_counter() - begun)
            pipe.send_text("\x03")

        typist = threading.Thread(target=type_keys)
        typist.start()
        try:
            prompt._editor.read(begun_with)
        except KeyboardInterrupt:
            typist.join()
    return sorted(times)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as state:
        import os

        os.environ["XDG_STATE_HOME"] = state
        worst = 0.0
        for what, text, moves in places():
            times = [seconds * 1000 for seconds in measure(text, moves)]
            median = times[len(times) // 2]
            print(f"{what:28} {median:8.2f} {times[-1]:8.2f}")
            worst = max(worst, median)
    sys.exit(worst > LIMIT)
