"""Ctrl-C anywhere in a script: whoever follows the hint has each statement applied once."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from dqshell.commands.framework.call import Quit
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.driver.bulk.insert import MAX_BATCH_ROWS
from dqshell.errors.classes import Cancelled, Interrupted
from dqshell.errors.facts import ExitCode
from dqshell.output.progress_line import ProgressLine
from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.interrupt import Interrupt, listening
from tests.memory import Shell, console


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as session:
        yield session


def test_a_script_that_was_interrupted_is_resumed_where_it_ended(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(1)  # which is fast
    file = tmp_path / "rows"
    with Session(cluster.addresses, "db", create=True) as other:
        other.run("CREATE TABLE t (key INTEGER, n INTEGER)")
        for key in count(1):
            file.write_text(f"{key}|3\n")
            with Session(cluster.addresses, "db") as session:
                shell = Shell(Interpreter(session, console(), in_script=True))
                shell.run("SELECT 1;")
                interrupt = Interrupt(key)
                with interrupt:
                    shell.run(f"INSERT INTO t VALUES ({key}, 2);\n.import {file} t\nSELECT 1;")
                    shell.interpreter.finish()
            held = other.run("SELECT n FROM t WHERE key = ?", [key]).fetchall()
            errors = shell.errors
            hints = [int(number) for number in re.findall(r"--resume-from (\d+)", errors)]
            hints += [3 + int(number) for number in re.findall(r"--skip (\d+)", errors)]
            ends = hints or [2, 4]  # it was not begun, or ran to its end
            assert held in [[(n,) for n in range(2, min(end, 4))] for end in ends], (key, hints, errors)
            if not interrupt.came:
                return


@pytest.mark.parametrize("times", [1, 2])
def test_of_one_transaction_the_exit_code_tells_what_became_of_it(fresh_cluster: ClusterFactory, times: int) -> None:
    cluster = fresh_cluster(1)  # which is fast
    with Session(cluster.addresses, "db", create=True) as other:
        other.run("CREATE TABLE t (key, n)")
        for key in count(1):
            interrupt = Interrupt(key, times)
            with Session(cluster.addresses, "db") as session:
                shell = Shell(Interpreter(session, console(), in_script=True, one_transaction=True))
                code = None
                with interrupt:
                    shell.run(f"INSERT INTO t VALUES ({key}, 1);\nINSERT INTO t VALUES ({key}, 2);\n")
                    code = shell.interpreter.finish()
            errors = shell.errors
            held = len(other.run("SELECT n FROM t WHERE key = ?", [key]).fetchall())
            if code == ExitCode.UNKNOWN:
                assert held in (0, 2), (key, errors)
            else:
                assert held == (2 if code == ExitCode.OK else 0), (key, code, errors)
            if not interrupt.came:
                return


def test_an_interrupt_among_what_is_passed_over_changes_nothing_about_where_to_go_on(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    shell = Shell(Interpreter(session, console(), in_script=True, first=4))
    monkeypatch.setattr(session, "run", Mock(side_effect=Interrupted("interrupted")))
    shell.run("SELECT 1;\nPRAGMA foreign_keys=OFF;\nINSERT INTO t VALUES (1);\nINSERT INTO t VALUES (2);\n")
    errors = shell.errors
    assert "line 2: interrupted" in errors
    assert "`--resume-from 4`" in errors


@pytest.mark.slow
def test_behind_an_import_that_was_interrupted_a_script_goes_on_after_the_rest_of_that(
    session: Session, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "f").write_text("1\n" * (MAX_BATCH_ROWS + 1))
    run, begun = session.run, count(1)

    def interrupted(statement: Any, *more: Any, **named: Any) -> object:
        if statement == "BEGIN IMMEDIATE" and next(begun) == 2:
            raise Interrupted("interrupted")
        return run(statement, *more, **named)

    monkeypatch.setattr(session, "run", interrupted)
    shell = Shell(Interpreter(session, console(), in_script=True))
    shell.run(f"CREATE TABLE t (n);\n.import {tmp_path}/f t\nINSERT INTO t VALUES ('behind');\n")
    assert shell.errors == Facts(f"--skip {MAX_BATCH_ROWS}", "--resume-from 3")


def test_an_interrupt_that_comes_too_late_makes_no_success_of_an_import_that_left_rows_out(
    session: Session, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "f").write_text("1\n1\n2\n")
    shell = Shell(Interpreter(session, console(), in_script=True))
    shell.run("CREATE TABLE t (n UNIQUE);\n")
    monkeypatch.setattr(ProgressLine, "finish", Mock(side_effect=Cancelled("interrupted")))
    shell.run(f".import {tmp_path}/f t\n")
    assert shell.interpreter.finish() == ExitCode.INTERRUPTED
    assert shell.errors == Facts("f:2: INSERT failed", "interrupted", "2 rows were imported", "--skip 3")


@pytest.mark.parametrize(
    "script",
    [
        pytest.param("BEGIN;\n" + "INSERT INTO t VALUES (1);\n" * 30 + "COMMIT;", id="a batch"),
        pytest.param("PRAGMA user_version = 1;\nPRAGMA auto_vacuum = 0;", id="a PRAGMA's effect"),
        pytest.param(".bail off\nSELECT nmber FROM t;", id="a mistyped name"),
    ],
)
def test_an_interrupt_of_our_own_queries_stops_the_script(cluster: Sandbox, database: str, script: str) -> None:
    """Other errors of such queries are ignored."""
    with Session(cluster.addresses, database, create=True) as other:
        other.run("CREATE TABLE t (number)")
    for moment in count(1):
        with Session(cluster.addresses, database, create=True) as session:
            shell = Shell(Interpreter(session, console(), in_script=True))
            shell.run("SELECT 1;")
            interrupt = Interrupt(moment)
            with interrupt:
                went_on = shell.interpreter.run(f"{script}\n.print end\n")  # in one piece, as a batch needs it
            if not interrupt.came:
                return
            errors = shell.errors
            assert shell.interpreter.failures.interrupted, (moment, errors)
            assert not went_on, (moment, errors)


@pytest.fixture
def _ctrl_c_between_rounds(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Ends each `.watch` in its first pause."""

    def press(_seconds: float) -> None:
        interrupts.note()
        interrupts.raise_if_interrupted()

    monkeypatch.setattr("dqshell.commands.prompt.watching.clock", SimpleNamespace(sleep=press))
    with listening():
        yield


@pytest.mark.usefixtures("_ctrl_c_between_rounds")
def test_at_the_prompt_only_quit_follows_a_watch_in_a_script(shell: Shell, tmp_path: Path) -> None:
    script = tmp_path / "script"
    script.write_text(".watch 1 SELECT 1\n.print ran\n")
    assert "ran" not in shell.run(f".read {script}\n")
    assert shell.errors == Facts("interrupted", "not run")
    script.write_text(".bail off\n.watch 1 SELECT 1\n.quit abc\n.print ran\n")
    assert "ran" not in shell.run(f".read {script}\n")
    assert shell.errors == Facts("not an exit code", "interrupted", "not run")
    script.write_text(".watch 1 SELECT 1\n")
    shell.run(f".read {script}\n")
    assert "error" not in shell.errors
    assert shell.run(".print typed\n") == "typed\n"
    script.write_text(".watch 1 SELECT 1\n.quit\n")
    with pytest.raises(Quit):
        shell.run(f".read {script}\n")


@pytest.mark.usefixtures("_ctrl_c_between_rounds")
@pytest.mark.parametrize("end", ["the pipe is closed", ".quit"])
def test_ctrl_c_in_a_watch_commits_a_transaction_whose_input_was_complete(end: str, session: Session) -> None:
    reading, writing = os.pipe()
    with open(reading, "rb") as pipe, open(writing, "wb", buffering=0) as writer:
        writer.write(b"CREATE TABLE t (a);\n.watch 1 SELECT 1\n")
        if end == ".quit":
            writer.write(b".quit\n")
        else:
            writer.close()
        interpreter = Interpreter(session, console(), in_script=True, one_transaction=True)
        with suppress(Quit):
            interpreter.run_lines(pipe)
        assert interpreter.finish() == ExitCode.OK
    with session.elsewhere(session.database) as other:
        assert other.run("SELECT name FROM sqlite_schema").fetchall() == [("t",)]


@pytest.mark.usefixtures("_ctrl_c_between_rounds")
@pytest.mark.parametrize(("text", "tables"), [("", [("t",)]), (".quit\n", [("t",)]), ("SELECT 2;\n", [])])
def test_after_a_watch_the_next_file_decides_about_the_transaction(
    text: str, tables: list[tuple[str]], session: Session, tmp_path: Path
) -> None:
    (tmp_path / "script").write_text(text)
    interpreter = Interpreter(session, console(), in_script=True, one_transaction=True)
    assert interpreter.run("CREATE TABLE t (a);\n.watch 1 SELECT 1")
    with suppress(Quit):
        interpreter.run_file(str(tmp_path / "script"))
    assert interpreter.finish() == (ExitCode.OK if tables else ExitCode.INTERRUPTED)
    with session.elsewhere(session.database) as other:
        assert other.run("SELECT name FROM sqlite_schema").fetchall() == tables
