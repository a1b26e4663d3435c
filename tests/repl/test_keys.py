"""The keys that users know from readline."""

from pathlib import Path

import pytest
from prompt_toolkit.input import create_pipe_input
from prompt_toolkit.output import DummyOutput

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.repl.editor import Editor
from dqshell.repl.prompt_console import PromptConsole
from dqshell.repl.watchers import Background
from tests.addresses import NOBODY
from tests.memory import console
from tests.repl.terminal import CTRL_C, TAB, UP, Terminal

pytestmark = pytest.mark.slow

CTRL_A, CTRL_N, CTRL_O, CTRL_P, ESCAPE = "\x01", "\x0e", "\x0f", "\x10", "\x1b"
HISTORY = ["SELECT 1;", "SELECT\n2;", "VALUES (3);"]


@pytest.mark.sampled(5)
@pytest.mark.parametrize(
    ("mode", "keys", "entered"),
    [
        *[
            (mode, keys, entered)
            for mode in ("emacs", "vi")
            for keys, entered in [
                (CTRL_P, "VALUES (3);"),
                (f"other{CTRL_P}", "VALUES (3);"),
                (CTRL_P * 3, "SELECT 1;"),
                (CTRL_P * 3 + CTRL_N * 2, "VALUES (3);"),
                (f"SELECT 4{CTRL_P}{CTRL_N};", "SELECT 4;"),
                (f"SELECT 4\r+ 5 + 6 ;{CTRL_P}0", "SELECT 40\n+ 5 + 6 ;"),
            ]
        ],
        ("emacs", f"SELECT {UP}", "SELECT 1;"),
        ("emacs", f"{CTRL_P * 2}{CTRL_A}{CTRL_P}/**/", "/**/SELECT\n2;"),
        ("emacs", f"DELETE FROM t{CTRL_O} WHERE 0;", "DELETE FROM t WHERE 0;"),
        ("vi", f"SELECT 4;{ESCAPE}", "SELECT 4;"),
    ],
)
def test_keys_have_their_usual_effect_even_if_typed_ahead(
    mode: str, keys: str, entered: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    output = console(kind=PromptConsole)
    output.preferences.set("keys", mode)
    background = Background(Interpreter(Session([NOBODY], "db"), output))
    with create_pipe_input() as pipe:
        editor = Editor(background, lambda _: [], lambda _: False, pipe, DummyOutput())
        editor.apply_preferences()
        pipe.send_text("".join(f"{entry}\r" for entry in [*HISTORY, keys]).replace("\n", "\r"))
        pipe.close()
        assert [editor.read() for _ in range(4)] == [*HISTORY, entered]


def test_ctrl_p_moves_in_the_menu_only_after_tab(terminal: Terminal) -> None:
    def expect_input(text: str) -> None:
        terminal.wait_for(lambda: terminal.before_cursor.endswith(f"> {text}"), text)

    terminal.run("SELECT 'before';")
    terminal.type(".he")
    terminal.wait_for(lambda: "headers" in terminal.below, "the menu")
    terminal.type(CTRL_P)
    expect_input("SELECT 'before';")
    terminal.type(CTRL_C)
    terminal.prompt()
    terminal.type(".he")
    terminal.wait_for(lambda: "headers" in terminal.below, "the menu")
    terminal.type(TAB + CTRL_N + CTRL_N + CTRL_P)
    expect_input(".health")
    terminal.type(CTRL_C)
