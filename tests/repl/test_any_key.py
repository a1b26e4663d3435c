"""No key, no size of the window and no fault of an ornament costs input."""

import random
from contextlib import contextmanager, suppress
from io import StringIO

import pytest
from prompt_toolkit.data_structures import Size
from prompt_toolkit.input import create_pipe_input
from prompt_toolkit.output.vt100 import Vt100_Output

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.repl.editor import Editor
from dqshell.repl.prompt_console import PromptConsole
from dqshell.repl.watchers import Background
from tests.memory import console

pytestmark = pytest.mark.slow

HISTORY = [
    "select 41\n+ 1;",
    "SELECT 'a\n\tb\n漢字';",
    "CREATE TRIGGER x INSERT ON t BEGIN\n/* one\ntwo */ SELECT (1,\n2);\nEND;",
    ".mode box",
]
CONTROL = [chr(code) for code in range(32) if chr(code) not in "\x1a\x1b"]  # Ctrl-Z would stop the tests
ARROWS = ["\x1b[A", "\x1b[B", "\x1b[C", "\x1b[D", "\x1b[H", "\x1b[F", "\x1b[3~", "\x1b[5~", "\x1b[6~", "\x1b[Z"]
TEXT = [*"selctSEL  ;;'\"`[(.,\\-*/?$0412jkhwbdyupPxioOaAvVGgnNrR~<>é漢\x7f", "sel", "\x1b[200~a\nb\tc\x1b[201~"]
META = [f"\x1b{key}" for key in "bfdycult.<>#/\\1-\r\x7fkjhv0$?"]
SEARCHES = ["\x12sel", "\x12E", "\x13", "\x1b?SEL", "\x1b/a"]


@contextmanager
def editing(cluster, home, monkeypatch, keys="emacs"):
    """An editor that draws into memory; its console; the pipe for its keys; and the size of its window."""
    monkeypatch.setenv("XDG_STATE_HOME", str(home))
    monkeypatch.setenv("VISUAL", "true")
    (home / "dqshell").mkdir()
    lines = [f"\n# then\n+{entry.replace(chr(10), chr(10) + '+')}\n" for entry in HISTORY]
    (home / "dqshell" / "history").write_text("".join(lines), "utf-8")
    output, size, screen = console(kind=PromptConsole), [Size(24, 80)], StringIO()
    output.preferences.set("keys", keys)
    with Session(cluster.addresses, "keys", listener=output) as session, create_pipe_input() as pipe:
        terminal = Vt100_Output(screen, lambda: size[0], enable_cpr=False)
        notices = []
        monkeypatch.setattr(output, "announce", notices.append)
        background = Background(Interpreter(session, output))
        editor = Editor(background, lambda _: [("", "keys> ")], lambda _: False, pipe, terminal)
        editor.apply_preferences()
        yield editor, notices, pipe, size, screen


def type_slowly(editor, pipe, keys, between=lambda: None):
    """Type one key after each drawing. Returns the inputs that were accepted."""
    waiting, accepted = list(reversed(keys)), []

    def after_drawing(app):
        if app.is_done:
            return
        if waiting:
            pipe.send_text(waiting.pop())
            between()
            app.invalidate()
        else:
            pipe.close()

    editor.app.after_render += after_drawing
    while True:
        try:
            with suppress(KeyboardInterrupt):
                accepted.append(editor.read())
        except EOFError:
            if editor.app.input.closed:
                return accepted


def test_a_search_shows_and_takes_a_statement_of_several_lines(cluster, tmp_path, monkeypatch):
    with editing(cluster, tmp_path, monkeypatch) as (editor, notices, pipe, _, screen):
        assert type_slowly(editor, pipe, ["", "", "\x12", "'", "a", "", "", "\r", "\r"]) == [HISTORY[1]]
    assert "string...>" in screen.getvalue()
    assert notices == []


@pytest.mark.parametrize("keys", ["emacs", "vi"])
def test_random_keys_in_a_window_that_changes_its_size(keys, cluster, tmp_path, monkeypatch):
    chance = random.Random(41)
    pressed = [chance.choice(chance.choice([CONTROL, ARROWS, TEXT, TEXT, TEXT, META, SEARCHES])) for _ in range(400)]
    with editing(cluster, tmp_path, monkeypatch, keys) as (editor, notices, pipe, size, _):

        def resize():
            if chance.random() < 0.1:
                size[0] = Size(chance.choice([1, 2, 4, 7, 24]), chance.choice([1, 5, 12, 40, 80]))

        accepted = type_slowly(editor, pipe, [*pressed, "\x07", "\x03", "\x03", "\x03", "BEGIN;\r"], resize)
    assert [notice for notice in notices if "failed" in notice] == []
    assert accepted[-1] == "BEGIN;"


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    "broken",
    [
        "dqshell.repl.highlighting._highlight_line",
        "dqshell.repl.highlighting.InputLexer.lex_document",
        "dqshell.repl.editor.Continuation.text",
        "dqshell.repl.input_history.InputHistory.rest_of",
        "prompt_toolkit.layout.processors.TabsProcessor.apply_transformation",
        "prompt_toolkit.document.Document.get_cursor_left_position",
    ],
)
def test_a_fault_costs_no_input_and_is_told_once(broken, cluster, tmp_path, monkeypatch):
    monkeypatch.setattr(broken, lambda *_, **__: 1 / 0)
    keys = ["S", "\r", "\x03", "SELECT\r", "", "1", "", ";\r", "\x1b[DBEGIN;\rUPDATE t\rSET a = 1;\r", "", ""]
    with editing(cluster, tmp_path, monkeypatch) as (editor, notices, pipe, _, _):
        assert type_slowly(editor, pipe, keys)[-3:] == ["SELECT\n1;", "BEGIN;", "UPDATE t\nSET a = 1;"]
    assert len(notices) == 1
    assert "ZeroDivisionError" in notices[0]


def test_a_fault_of_completion_leaves_it_out(cluster, tmp_path, monkeypatch):
    monkeypatch.setattr("dqshell.repl.completer.candidates", lambda *_: 1 / 0)
    with editing(cluster, tmp_path, monkeypatch) as (editor, notices, pipe, _, _):

        def after_drawing(app):
            if notices and not app.is_done and app.current_buffer.text == "SEL":
                pipe.send_text("ECT 1;\r")
            app.invalidate()

        editor.app.after_render += after_drawing
        pipe.send_text("SEL\t")
        assert editor.read() == "SELECT 1;"
    assert len(notices) == 1
