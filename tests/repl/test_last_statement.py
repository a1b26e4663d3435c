"""The last statement is the one that the user gave last, whether it ran, failed or was declined."""

import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.repl.input import EnterRule, how_to_leave_statement, is_complete
from dqshell.repl.prompt_console import PromptConsole
from dqshell.repl.runner import Runner
from dqshell.repl.watchers import Background
from dqshell.sandbox.local import Sandbox
from tests.facts import Facts
from tests.memory import console, said


class Typist:
    """Somebody at the prompt who answers every question with no."""

    def __init__(self, interpreter: Interpreter) -> None:
        self.environment = interpreter.console.environment
        self._runner = Runner(Background(interpreter))

    def enter(self, *inputs: str) -> str:
        """The results of these inputs."""
        for text in inputs:
            self._runner.run_typed(text)
        return said(self.environment.stdout)

    def edits_with(self, command: str) -> None:
        self.environment.variables = {**self.environment.variables, "VISUAL": command}


@pytest.fixture
def user(cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Typist]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    output = console("n\n" * 9, kind=PromptConsole)
    output.preferences.set("pager", "off")
    with Session(cluster.addresses, database, listener=output, create=True) as session:
        session.run("CREATE TABLE t (a)")
        session.run("INSERT INTO t VALUES (100)")
        yield Typist(Interpreter(session, output))


@pytest.mark.parametrize("sql", ["DELETE FROM t", "SELEC 1", "SELECT :missing", "SELECT x", "show tables"])
@pytest.mark.parametrize("end", [";", " \\G"])
def test_all_commands_agree_on_it(sql: str, end: str, user: Typist, tmp_path: Path) -> None:
    user.edits_with(f"cp -t {tmp_path}")
    user.enter("UPDATE t SET a = a - 10 WHERE a > 0;", sql + end, "\\g", "\\gx", ".save last", "\\e")
    assert user.enter(".last 1").endswith(f"|{sql}\n")
    assert [file.read_text() for file in tmp_path.rglob("*.sql")] == [f"{sql};\n"] * 2
    assert user.enter("SELECT a FROM t;") == "90\n"


@pytest.mark.parametrize("command", [".run two 1", ".run nope", ".watch 0 SELECT 1", ".edit SELECT 1"])
def test_a_command_that_does_not_get_to_its_statement_takes_its_place(command: str, user: Typist) -> None:
    user.edits_with("true")
    user.enter(".save two SELECT ?1, ?2", "INSERT INTO t VALUES (1);", command, "\\g")
    assert user.enter("SELECT count(*) FROM t;") == "2\n"


def test_a_no_break_space_behind_the_first_word_is_named(user: Typist) -> None:
    user.enter("INSERT\xa0INTO t VALUES (4);")
    assert said(user.environment.stderr) == Facts("invisible character", "NO-BREAK SPACE")


def test_a_declined_statement_is_not_run(user: Typist) -> None:
    assert user.enter("DELETE FROM t;", ".last 1") == Facts("not applied", "DELETE FROM t")
    assert said(user.environment.stderr) == Facts("the statement was not run")


@pytest.mark.slow
def test_it_keeps_the_values_that_were_given_with_it(user: Typist) -> None:
    user.enter(".parameter set ?1 7", ".save take UPDATE t SET a = a -?1 WHERE a BETWEEN 0 AND 200")
    user.edits_with("sed -i s/200/300/")
    user.enter(".run take -1", "\\g", "\\e")
    assert user.enter("SELECT a FROM t;") == "103\n"
    user.enter("CREATE TABLE few (a CHECK (rowid < 4));", ".save add INSERT INTO few VALUES (?1)")
    user.enter(".run add x", "\\watch 0.1")
    assert user.enter("SELECT a FROM few;") == "x\nx\nx\n"


@pytest.mark.parametrize(("editor", "command"), [("true", "\\e"), ("echo >>", ".edit INSERT INTO t VALUES (1)")])
def test_an_edit_that_changes_nothing_runs_nothing(editor: str, command: str, user: Typist) -> None:
    user.edits_with(editor)
    user.enter("INSERT INTO t VALUES ('a\r\nb');", command)
    assert user.enter("SELECT count(*) FROM t;") == "2\n"


def test_an_ending_concerns_only_its_own_statement(user: Typist) -> None:
    assert user.enter("INSERT INTO t VALUES (1); SELECT count(*) AS n FROM t \\G").endswith("n: 2\n")
    user.enter("SELECT x; DELETE FROM t WHERE a > 0 \\g")
    assert user.enter("SELECT count(*) FROM t;") == "2\n"


def test_a_command_above_does_not_complete_a_statement() -> None:
    assert not any(is_complete(f"{command}\nDELETE FROM t") for command in ("\\x", ".print it's", "help"))


@pytest.mark.slow
def test_no_character_ends_the_prompt(user: Typist) -> None:
    chance = random.Random(85)
    parts = [*"\xa0\u2003\u2028\ufeff\x85\x1c\x0b\x0c \n;.\\#'", "SELECT 1", "\\g", "help", "--", "use", "x"]
    for _ in range(300):
        text = "".join(chance.choices(parts, k=chance.randint(1, 4)))
        how_to_leave_statement(text)
        if EnterRule(bool).ends_input(text, is_pasted=False):
            user.enter(text)
            assert "bug" not in said(user.environment.stderr), repr(text)
