"""The prompt's logic, with keys from a pipe and no terminal at all."""

import re
import threading
import time
from collections.abc import Callable, Iterator
from io import StringIO
from pathlib import Path
from select import select

import pytest
from prompt_toolkit.application import Application
from prompt_toolkit.input import create_pipe_input
from prompt_toolkit.output import DummyOutput

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Limits, Session
from dqshell.errors.facts import ExitCode
from dqshell.repl.app import Prompt
from dqshell.repl.editor import Editor
from dqshell.repl.prompt_console import PromptConsole
from dqshell.repl.runner import Runner
from dqshell.repl.schema_names import SchemaNames
from dqshell.repl.watchers import Background
from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from tests.addresses import NOBODY
from tests.facts import Facts
from tests.limits import LIMIT
from tests.memory import console, said

pytestmark = pytest.mark.slow

CTRL_C, CTRL_D = "\x03", "\x04"


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path


def type_keys(interpreter: Interpreter, keys: str, background: Background | None = None) -> str:
    """Have these keys typed at the prompt, each line when it is awaited, then Ctrl-D; what was written to stdout."""
    lines = re.split(r"(?<=\r)", keys + CTRL_D)
    if background is None:
        background = Background(interpreter)
        background.start()
    with create_pipe_input() as pipe:
        there = Prompt(background, pipe, DummyOutput())
        assert isinstance(there._editor, Editor)

        def type_next_line(app: Application[str]) -> None:
            is_read = not select([pipe], [], [], 0)[0]
            if lines and is_read and not app.is_done:
                pipe.send_text(lines.pop(0))

        there._editor.app.after_render += type_next_line
        there.run()
    return said(interpreter.console.environment.stdout)


@pytest.fixture
def shell(cluster: Sandbox, database: str) -> Iterator[Interpreter]:
    output = console(kind=PromptConsole)
    with Session(cluster.addresses, database, limits=Limits(wait=LIMIT), listener=output, create=True) as session:
        yield Interpreter(session, output)


def test_enter_runs_what_is_complete(shell: Interpreter) -> None:
    assert type_keys(shell, "SELECT 1;\rSELECT 2; SELECT 3;\r.print four\r\r  \r") == "1\n2\n3\nfour\n"


@pytest.mark.parametrize(
    ("keys", "rows"),
    [
        ("SELECT 1\r+\r2;\r", "3\n"),
        ("SELECT 'a;\rb';\r", "a;\nb\n"),
        ("SELECT 'a\r.help\r';\r", "a\n.help\n\n"),
        ("/* a comment;\r*/ SELECT 1;\r", "1\n"),
        ("SELECT 1; SELECT\r2;\r", "1\n2\n"),
        ("CREATE TRIGGER x INSERT ON t BEGIN\rSELECT 1;\rEND;\r", ""),
    ],
)
def test_enter_goes_on_while_a_statement_is_open(keys: str, rows: str, shell: Interpreter) -> None:
    assert type_keys(shell, "CREATE TABLE t (a);\r" + keys) == rows
    assert "error" not in said(shell.console.environment.stderr)


@pytest.mark.parametrize(
    ("word", "meant"),
    [
        ("status", ".health"),
        ("tables", ".tables"),
        ("SELEC", "SELECT"),
        ("clear", "Ctrl-L"),
        ("what", ".help"),
        (":wq", ".help"),
    ],
)
def test_a_word_that_cannot_begin_sql_is_answered_at_once(word: str, meant: str, shell: Interpreter) -> None:
    assert type_keys(shell, f"{word}\rSELECT 1;\r{word} 2;\r") == "1\n"
    errors = said(shell.console.environment.stderr)
    assert errors.count(f"error: unknown command '{word}'\nhint: ") == 2
    assert meant in errors


def test_phrases_of_mysql_need_no_semicolon(shell: Interpreter) -> None:
    assert type_keys(shell, "CREATE TABLE t (a);\rshow tables\r") == "t\n"


def test_commands_work_in_the_middle_of_a_statement(shell: Interpreter) -> None:
    keys = "CREATE TABLE t (a);\rSELECT\r.print dot\r1 +\r\\echo psql\r2;\rSELECT 3\r\\r\rSELECT 4;\r"
    assert type_keys(shell, keys) == "dot\npsql\n3\n4\n"
    assert type_keys(shell, "SELECT 1\r.quit\rSELECT 5;\r") == ""
    assert type_keys(shell, "SELECT 1\r\\q\rSELECT 5;\r") == ""
    assert said(shell.console.environment.stderr) == ""
    assert type_keys(shell, "SELECT 6;\rSELECT 7\r\\g -\r;\r") == "6\n7\n"
    assert "previous statement, not on the unfinished one" in said(shell.console.environment.stderr)


def test_what_ends_a_statement_in_psql_also_does_on_a_line_of_its_own(shell: Interpreter) -> None:
    assert type_keys(shell, "SELECT 0;\rSELECT 1\r\\g\r") == "0\n1\n"
    assert type_keys(shell, "SELECT 0;\rSELECT 2 AS a\r\\gx\r").endswith("\na: 2\n")


def test_sql_that_looks_like_a_command_stays(shell: Interpreter) -> None:
    shell.run("CREATE TABLE t (quit, mode); INSERT INTO t VALUES (1, 2);")
    background = Background(shell)
    background.catalog = SchemaNames([("table", "t", None), (None, "t", "quit"), (None, "t", "mode")])
    keys = "SELECT\rquit\rFROM t;\rSELECT t\r.mode\rFROM t;\rSELECT '\r\\dt\r';\r"
    assert type_keys(shell, keys, background) == "1\n2\n\n\\dt\n\n"


def test_ctrl_c_abandons_what_was_typed(shell: Interpreter) -> None:
    assert type_keys(shell, f"SELECT 'aban\rdoned{CTRL_C}SELECT 'kept';\r") == "kept\n"


@pytest.mark.usefixtures("hears")
def test_ctrl_c_just_behind_a_statement_does_not_end_the_session(
    shell: Interpreter, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Background, "read_names", lambda *_, **__: interrupts.note())
    assert type_keys(shell, "SELECT 1;\rSELECT 2;\r") == "1\n2\n"


@pytest.mark.parametrize(
    ("keys", "is_read_again"),
    [("/* new */ create TABLE t (a);", True), (".read /dev/null", True), ("SELECT 'drop' /* alter */;", False)],
)
def test_names_are_read_again_only_after_what_may_change_them(
    keys: str, is_read_again: bool, shell: Interpreter, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls = []
    monkeypatch.setattr(Background, "read_names", lambda _, anew=False: calls.append(anew))
    type_keys(shell, f"{keys}\r")
    assert any(calls) == is_read_again


@pytest.mark.parametrize(("keys", "names_line"), [("SELECT ';', x;", False), ("SELECT 1; SELECT x;", True)])
def test_an_error_names_its_line_only_among_several_statements(keys: str, names_line: bool, shell: Interpreter) -> None:
    type_keys(shell, f"{keys}\r")
    errors = said(shell.console.environment.stderr)
    assert "no such column: x" in errors
    assert ("line 1" in errors) == names_line


def test_ctrl_d_leaves_only_where_nothing_is_typed(shell: Interpreter) -> None:
    assert type_keys(shell, f"SELECT 1{CTRL_D};\r") == "1\n"


def test_quit_leaves_and_runs_nothing_more(shell: Interpreter) -> None:
    assert type_keys(shell, "SELECT 1; \r.quit\rSELECT 2;\r") == "1\n"


def test_help_needs_no_dot(shell: Interpreter) -> None:
    assert type_keys(shell, "help\r") == type_keys(shell, "?;\r") == type_keys(shell, ".help\r") != ""
    assert type_keys(shell, "help mode\r") == type_keys(shell, ".help mode\r") != ""


def test_an_error_ends_its_line_and_no_more(shell: Interpreter) -> None:
    assert type_keys(shell, "SELECT 1; SELEC; SELECT 2;\rSELECT 3;\r.nope\rSELECT 4;\r") == "1\n3\n4\n"
    errors = said(shell.console.environment.stderr).splitlines()
    assert errors[:5] == [
        'error: line 1: near "SELEC": syntax error (code 1); not applied',
        "  SELEC",
        "  ^",
        Facts("notice: 1 later statement", "not run"),
        "error: .nope is not a command",
    ]
    assert shell.exit_code is ExitCode.OK, "what went wrong at a prompt is no failure of the program"


def test_without_a_place_for_the_history_there_is_still_a_prompt(shell: Interpreter, state: Path) -> None:
    (state / "dqshell").write_text("a file where the directory should be")
    assert type_keys(shell, "SELECT 1;\r") == "1\n"
    assert said(shell.console.environment.stderr).startswith("notice: no history is kept, because ")


def test_what_is_unknown_stays_so_until_another_statement_is_run(shell: Interpreter) -> None:
    runner = Runner(Background(shell))
    runner.is_outcome_unknown = True
    for text in ("", ".print x", "-- nothing", "SELEC 1;"):
        runner.run_typed(text)
        assert runner.is_outcome_unknown
    runner.run_typed("SELECT 1;")
    assert not runner.is_outcome_unknown


def leave_when(condition: Callable[[], object], interpreter: Interpreter) -> None:
    """Be at the prompt, and type nothing until the condition holds."""
    with create_pipe_input() as pipe:

        def wait_and_leave() -> None:
            deadline = time.monotonic() + LIMIT
            while not condition() and time.monotonic() < deadline:
                time.sleep(0.01)
            pipe.send_text(CTRL_D)

        threading.Thread(target=wait_and_leave).start()
        background = Background(interpreter)
        background.start()
        Prompt(background, pipe, DummyOutput()).run()


def test_there_is_a_connection_before_anything_is_typed(shell: Interpreter) -> None:
    leave_when(lambda: shell.session.node, shell)
    assert shell.session.node is not None


def test_nobody_there_is_said_and_there_is_still_a_prompt() -> None:
    output = console(kind=PromptConsole)
    stderr = output.environment.stderr
    assert isinstance(stderr, StringIO)
    with Session([NOBODY], "db", listener=output) as session:
        interpreter = Interpreter(session, output)
        leave_when(lambda: "no node answers" in stderr.getvalue(), interpreter)
        assert stderr.getvalue() == (
            "notice: no node answers\nhint: dqshell keeps trying to connect. For a diagnosis, run .health\n"
        )
        assert type_keys(interpreter, ".print still here\r") == "still here\n"
