"""What a keypress costs at the end, and in the middle, of a statement of 500 lines. From the key to the screen.

The baseline is a bare prompt of prompt-toolkit with the same text, without colours or completion.
"""

import os
import statistics
import tempfile
import threading
import time
from collections.abc import Iterator
from functools import partial
from io import BytesIO, StringIO

from prompt_toolkit import PromptSession
from prompt_toolkit.data_structures import Size
from prompt_toolkit.input import create_pipe_input
from prompt_toolkit.output.vt100 import Vt100_Output

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.render.format_settings import Settings
from dqshell.repl.app import Prompt
from dqshell.repl.prompt_console import PromptConsole
from dqshell.repl.watchers import Background
from dqshell.system.environment import Environment
from tests.addresses import NOBODY
from tests.bench import big

LINES, KEYS = 500, 140
STATEMENT = "SELECT\n" + ",\n".join(f"  t.column_{number} + 'text {number}' -- comment" for number in range(LINES - 2))
UP = "\x1b[A"


def places() -> Iterator[tuple[str, str, str]]:
    yield "at the end of one line", "SELECT 1 + ", ""
    yield f"at the end of {LINES} lines", STATEMENT + "\n", ""
    yield f"in the middle of {LINES} lines", STATEMENT + "\n", UP * (LINES // 2)


def measure(begun_with: str, moves: str, *, bare: bool = False) -> tuple[list[float], list[float]]:
    """Milliseconds from each key to the screen that shows it: by the clock, and of CPU time."""
    environment = Environment(BytesIO(), StringIO(), StringIO(), {})
    session = Session([NOBODY], "db")
    times: list[float] = []
    cpu: list[float] = []
    with create_pipe_input() as pipe:
        output = Vt100_Output(StringIO(), lambda: Size(rows=40, columns=100), term="xterm", enable_cpr=False)
        if bare:
            editor = PromptSession(multiline=True, input=pipe, output=output)
            read = partial(editor.prompt, default=begun_with)
        else:
            interpreter = Interpreter(session, PromptConsole(environment, Settings()))
            editor = Prompt(Background(interpreter), pipe, output)._editor
            read = partial(editor.read, begun_with)
        drawn = threading.Event()
        editor.app.after_render += lambda app: drawn.set()

        def type_keys() -> None:
            pipe.send_text(moves)
            for key in "select column_" * (KEYS // 14):
                time.sleep(0.02)
                drawn.clear()
                begun, used = time.perf_counter(), time.process_time()
                pipe.send_text(key)
                drawn.wait()
                times.append((time.perf_counter() - begun) * 1000)
                cpu.append((time.process_time() - used) * 1000)
            pipe.send_text("\x03")

        typist = threading.Thread(target=type_keys)
        typist.start()
        try:
            read()
        except KeyboardInterrupt:
            typist.join()
    return times, cpu


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        for what, text, moves in places():
            times, ours = measure(text, moves)
            _, theirs = measure(text, moves, bare=True)
            print(
                f"{what:28} median {statistics.median(times):.1f} ms, at most {max(times):.1f} ms; "
                f"CPU time {big.compared(ours, theirs, 'bare prompt', 'ms')}"
            )
