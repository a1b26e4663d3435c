"""A script runs statement by statement, and stops where something goes wrong."""

import math
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from io import BytesIO
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Result, Session
from dqshell.driver.transport.stream import Stream
from dqshell.errors.classes import Cancelled
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from dqshell.sql.executor import RunOptions
from dqshell.sqltext.statement import Statement
from dqshell.system.interrupts import note
from tests.driver.nodes import leader_of, transfer
from tests.facts import Facts
from tests.memory import Shell, console, said


def test_an_error_names_its_line_and_stops_the_script(shell: Shell) -> None:
    assert shell.run("SELECT 1;\n\nSELECT 2; SELECT x;\nSELECT 3;") == "1\n2\n"
    assert shell.errors == "error: line 3: no such column: x (code 1)\n  SELECT x\n"
    assert not shell.went_on
    assert shell.interpreter.exit_code is ExitCode.FAILED


def test_the_line_is_that_of_the_statements_first_word(shell: Shell) -> None:
    shell.run("-- a comment\n\n/* and\nanother */ SELECT\n1,\nx;\n")
    assert shell.errors.startswith("error: line 4: no such column: x")


def test_bail_chooses_between_the_two(shell: Shell) -> None:
    assert shell.run(".bail off\nSELEC;\nSELECT 1;\n.bail on\nSELEC;\nSELECT 2;\n") == "1\n"


def test_unreadable_input_ends_a_script_even_with_keep_going(shell: Shell) -> None:
    shell.interpreter.options.keeps_going = True
    assert shell.run(b"SELECT 1;\nSELECT '\xff';\nSELECT 2;\n") == "1\n"
    assert not shell.went_on
    assert "line 2: not valid UTF-8" in shell.errors


def test_a_statement_that_fails_after_its_first_rows_shows_them_and_says_that_they_are_not_all(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a);")
    rows = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000) "
    out = shell.run(f"{rows}SELECT CASE WHEN n < 1500 THEN n ELSE abs(-9223372036854775808) END AS n FROM c;")
    assert out.startswith("1\n2\n3\n")
    assert "1499\n" not in out or out.endswith("1499\n")
    errors = shell.errors
    assert "integer overflow" in errors
    assert "the result is incomplete" in errors
    assert shell.run("SELECT 'usable';") == "usable\n"


def test_what_a_failed_statement_leaves_of_a_transaction_is_known(shell: Shell) -> None:
    shell.interpreter.options.keeps_going = True
    out = shell.run(
        "CREATE TABLE t (a UNIQUE);\nINSERT INTO t VALUES (1);\nBEGIN;\nINSERT INTO t VALUES (2);\n"
        "INSERT INTO t VALUES (1);\nCOMMIT;\nSELECT * FROM t;\n"
        "BEGIN;\nINSERT INTO t VALUES (3);\nINSERT OR ROLLBACK INTO t VALUES (1);\nSELECT * FROM t;\nCOMMIT;\n"
    )
    assert out == "1\n2\n"
    assert shell.errors == Facts("ended the transaction", "rolled back")


def test_a_script_that_goes_on_does_not_run_the_rest_of_a_transaction_that_found_the_disk_full(shell: Shell) -> None:
    shell.interpreter.options.keeps_going = True
    rows = "".join(f"INSERT INTO t VALUES ({n}, zeroblob({200_000 if n == 5 else 1}));\n" for n in range(1, 40))
    out = shell.run(
        f"CREATE TABLE t (a, b);\nPRAGMA max_page_count=20;\nBEGIN;\n{rows}COMMIT;\nSELECT count(*) FROM t;\n"
    )
    assert out == "20\n0\n"
    assert shell.errors == Facts("full", "rolled back")


def test_read_runs_another_script_and_comes_back(shell: Shell, tmp_path: Path) -> None:
    (tmp_path / "inner.sql").write_text("SELECT 'inner';\n.mode csv\nSELECT 'last', 2")
    (tmp_path / "outer.sql").write_text(f"SELECT 'outer';\n.read '{tmp_path}/inner.sql'\nSELECT 'again', 3;\n")
    assert shell.run(f".read {tmp_path}/outer.sql\n.print done\n") == "outer\ninner\nlast,2\r\nagain,3\r\ndone\n"


def test_an_error_in_a_file_names_it_and_stops_the_script_that_reads_it(shell: Shell, tmp_path: Path) -> None:
    inner, outer = tmp_path / "inner.sql", tmp_path / "outer.sql"
    inner.write_text("\nSELEC;\nSELECT 'not reached';\n")
    outer.write_text(f".read {inner}\nSELECT 'not reached';\n")
    assert shell.run(f"SELECT 1;\n.read {outer}\nSELECT 'not reached';\n") == "1\n"
    assert shell.errors == f'error: {inner}: line 2: near "SELEC": syntax error (code 1); not applied\n  SELEC\n  ^\n'
    assert shell.interpreter.exit_code is ExitCode.FAILED


def test_a_file_that_ends_inside_a_string_does_not_swallow_the_script(shell: Shell, tmp_path: Path) -> None:
    file = tmp_path / "open.sql"
    file.write_text("SELECT 'open;\n")
    shell.interpreter.options.keeps_going = True
    assert shell.run(f".read {file}\nSELECT 1;\n") == "1\n"
    assert shell.errors == f"error: {file}: line 1: the input ends inside a string, which begins in line 1\n"


@pytest.mark.parametrize("name", ["none.sql", ""])
def test_a_file_that_cannot_be_read_is_an_error_in_its_line(name: str, shell: Shell, tmp_path: Path) -> None:
    assert shell.run(f"SELECT 1;\n.read {tmp_path}/{name}\nSELECT 2;\n") == "1\n"
    assert shell.errors.startswith(f"error: line 2: cannot read {tmp_path}/{name}: ")


def test_a_file_that_reads_itself_is_an_error_and_no_crash(shell: Shell, tmp_path: Path) -> None:
    file = tmp_path / "loop.sql"
    file.write_text(f".read {file}\n")
    shell.run(f".read {file}\n")
    assert not shell.went_on
    assert shell.errors == Facts(f"error: {file}: line 1: {file}", "nested more than 25")
    assert shell.run("SELECT 'fine';") == "fine\n"


def test_a_command_behind_a_statement_is_refused_and_not_sent(shell: Shell) -> None:
    assert shell.run("SELECT 1; .quit\n;SELECT 2;") == "1\n"
    assert shell.errors == Facts("error: line 1", "dot-command", "own line")


def test_text_given_as_a_whole_has_no_line_numbers(shell: Shell) -> None:
    assert not shell.interpreter.run("SELECT 1;\nSELEC")
    assert shell.errors == 'error: near "SELEC": syntax error (code 1); not applied\n  SELEC\n  ^\n'


def test_odd_line_separators_are_blanks_and_not_lines(shell: Shell) -> None:
    assert shell.interpreter.run("SELECT '\u2028.help', '\x0b.help',\n'\x85.help'")
    assert shell.errors == ""


def test_a_transaction_that_is_lost_says_so_until_it_is_ended(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        shell = Shell(Interpreter(session, console(assume_yes=True), keep_going=True))
        shell.run("CREATE TABLE t (a);\nBEGIN;\nINSERT INTO t VALUES (1);\n")
        leader = leader_of(cluster)
        transfer(cluster, leader, leader % len(cluster.nodes) + 1)
        out = shell.run("INSERT INTO t VALUES (2);\nCOMMIT;\nSELECT count(*) FROM t;\n")
    assert out.splitlines()[-1] == "0"
    errors = shell.errors
    for line in (1, 2):
        assert f"error: line {line}: " in errors
    assert "error: line 3" not in errors
    assert shell.interpreter.exit_code is ExitCode.NOT_APPLIED


# Queries are sent ahead.


class Recording(Session):
    """Remembers what was sent along with what."""

    def __init__(self, servers: Sequence[str], database: str, **options: Any) -> None:
        super().__init__(servers, database, **options)
        self.sent: list[list[str]] = []

    def run(self, sql: str | Statement, params: Any = (), behind: Sequence[Statement] = ()) -> Result:
        if behind:
            self.sent.append([sql if isinstance(sql, str) else sql.sql, *[statement.sql for statement in behind]])
        return super().run(sql, params, behind)


@pytest.fixture
def ahead(cluster: Sandbox, database: str) -> Iterator[tuple[Shell, Recording]]:
    """An interpreter that sends ahead, and the session, which has a table t (a)."""
    output = console()
    with closing(Recording(cluster.addresses, database, listener=output, create=True)) as session:
        session.run("CREATE TABLE t (a)")
        shell = Shell(Interpreter(session, output, in_script=True))
        shell.interpreter._executor._was_quick = True
        yield shell, session


def script(shell: Shell, text: str) -> str:
    """Run a script that is all there when it is read."""
    shell.went_on = shell.interpreter.run_lines(BytesIO(text.encode()))
    return said(shell.interpreter.console.environment.stdout)


def test_the_next_queries_of_a_script_are_sent_along(ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    assert script(
        shell, "SELECT 1; SELECT 1;\nVALUES (2);\nINSERT INTO t VALUES (3);\nSELECT a\nFROM t;\nSELECT 4"
    ) == ("1\n1\n2\n3\n4\n")
    assert session.sent == [["SELECT 1", "SELECT 1", "VALUES (2)"]]
    assert shell.errors == ""


@pytest.mark.parametrize(
    "other",
    [
        "INSERT INTO t VALUES (1);",
        ".print x",
        "PRAGMA user_version;",
        "EXPLAIN SELECT 1;",
        "SELECT optimize(a) FROM t;",
        "BEGIN;",
        "SELECT '\0';",
        f"SELECT '{'x' * 20_000}';",
    ],
)
def test_what_is_no_plain_query_is_not_sent_ahead(other: str, ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    script(shell, f"SELECT 1;\nSELECT 2;\n{other}\nSELECT 3;\nSELECT 4;\n")
    assert session.sent[0] == ["SELECT 1", "SELECT 2"]
    assert all(other.rstrip(";") not in behind for _, *behind in session.sent)


@pytest.mark.slow
def test_many_queries_are_sent_in_several_lots(ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    assert script(shell, "".join(f"SELECT {number};\n" for number in range(1000))) == "".join(
        f"{number}\n" for number in range(1000)
    )
    assert 1 < max(map(len, session.sent)) < 1000
    assert sum(map(len, session.sent)) > 900


@pytest.mark.slow
def test_a_script_does_not_pause_after_each_large_result(
    ahead: tuple[Shell, Recording], monkeypatch: pytest.MonkeyPatch
) -> None:
    shell, session = ahead
    row = "x" * 3000
    session.run(f"INSERT INTO t VALUES ('{row}'), ('{row}'), ('{row}')")
    pauses: list[float] = []

    def sleep(seconds: float) -> None:
        if threading.current_thread() is threading.main_thread():  # the session's watcher sleeps, too
            pauses.append(seconds)
        time.sleep(seconds)

    monkeypatch.setattr("dqshell.system.clock.sleep_uninterrupted", sleep)
    assert script(shell, "SELECT a FROM t;\n" * 200).splitlines() == [row] * 600
    assert 0 < len(pauses) <= len(session.sent) < 10


@pytest.mark.parametrize("why", ["keep_going", "timer", "parameters", "slow", "prompt"])
def test_nothing_is_sent_ahead(why: str, ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    interpreter = shell.interpreter
    if why == "keep_going":  # what was on its way to a node that died is not to be run again
        interpreter.options.keeps_going = True
    elif why == "timer":
        interpreter.options.timer = True
    elif why == "parameters":
        interpreter.parameters.give(":a", "1")
    elif why == "slow":
        interpreter._executor._was_quick = False
    else:
        interpreter.position.in_script = False
    text = "SELECT 1;\nSELECT 2;\n" if why != "slow" else "SELECT 1;\n"
    assert script(shell, text).startswith("1\n")
    assert session.sent == []


def test_after_a_query_that_fails_those_behind_it_are_not_run(ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    assert script(shell, "SELECT 1;\nSELECT x;\nSELECT 2;\nSELECT 3;\n") == "1\n"
    assert shell.errors == "error: line 2: no such column: x (code 1)\n  SELECT x\n"
    assert len(session.sent) == 1
    assert [done.statement.sql for done in shell.interpreter.recent.last(9, session.transaction)] == [
        "SELECT 1",
        "SELECT x",
    ]
    assert script(shell, "INSERT INTO t VALUES (1);\nSELECT a FROM t;\nSELECT 4;\n") == "1\n4\n"
    assert shell.errors == ""


def test_a_query_that_fails_behind_others_leaves_their_transaction_open(ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    script(shell, "BEGIN;\nINSERT INTO t VALUES (1);\nSELECT 1;\nSELECT 2;\nSELECT x;\nSELECT 3;\nSELECT 4;\n")
    assert "line 5: no such column: x" in shell.errors
    assert session.transaction.is_open
    assert script(shell, "COMMIT;\nSELECT a FROM t;\n") == "1\n"


def test_what_is_sent_ahead_has_its_nulls(ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    session.run("CREATE TABLE d (ok BOOLEAN)")
    session.run("INSERT INTO d VALUES (NULL)")
    assert script(shell, "SELECT 1;\nSELECT 2;\nSELECT ok FROM d;\nSELECT 3;\n") == "1\n2\n\n3\n"
    assert shell.errors == ""


@pytest.mark.servers(before="1.12", since="1.18.2")  # the others open no database that is missing
def test_in_a_new_database_the_advice_comes_all_the_same(
    cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.sql.executor._QUICK_ANSWER_SECONDS", math.inf)  # even on a busy machine
    output = console()
    with closing(Recording(cluster.addresses, database, listener=output)) as session:
        shell = Shell(Interpreter(session, output, in_script=True))
        assert script(shell, "SELECT 1;\nSELECT 2;\nSELECT * FROM t;\nSELECT 3;\nSELECT 4;\n") == "1\n2\n"
        assert len(session.sent) == 1
        assert shell.errors == Facts("no such table: t", "hint: Nothing", repr(database))


def test_ctrl_c_while_queries_are_under_way_ends_the_script(
    ahead: tuple[Shell, Recording], monkeypatch: pytest.MonkeyPatch
) -> None:
    shell, session = ahead
    receive_into = Stream.receive_into

    def interrupted(stream: Stream, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        if session.sent and threading.current_thread() is threading.main_thread():
            monkeypatch.setattr(Stream, "receive_into", receive_into)
            raise Cancelled("interrupted")
        return receive_into(stream, buffer, timeout, moment)

    session.run("SELECT 1")
    monkeypatch.setattr(Stream, "receive_into", interrupted)
    assert script(shell, "SELECT 1;\nSELECT 2;\nSELECT 3;\n") == ""
    assert "interrupted" in shell.errors
    assert script(shell, "SELECT 4;\nSELECT 5;\n") == "4\n5\n"


def test_what_was_sent_ahead_and_not_asked_for_answers_nothing_later(ahead: tuple[Shell, Recording]) -> None:
    shell, session = ahead
    count = "SELECT count(*) FROM t"
    assert script(shell, f"SELECT 1;\nSELECT x;\n{count};\n") == "1\n"
    assert session.sent == [["SELECT 1", "SELECT x", count]]
    with session.elsewhere(session.database) as another:
        another.run("INSERT INTO t VALUES (1)")
    assert script(shell, f"{count};\n") == "1\n"


def test_an_interrupt_behind_a_write_in_a_transaction_says_that_it_is_part_of_that(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    shell.run("CREATE TABLE t (a);\nBEGIN;\n")
    with monkeypatch.context() as patch:
        patch.setattr(RunOptions, "after", Mock(side_effect=Cancelled("interrupted")))
        shell.run("INSERT INTO t VALUES (1);\n")
    assert shell.errors == Facts("error: line 1: interrupted after INSERT", "open transaction")
    assert shell.run("SELECT * FROM t;\n") == "1\n"


def test_a_write_that_may_be_cut_off_is_not_run(shell: Shell) -> None:
    shell.run("CREATE TABLE w (a);\nINSERT INTO w VALUES (1), (2);\n")
    assert shell.run("SELECT count(*) FROM w;\nDELETE FROM w") == "2\n"
    assert shell.errors == Facts("error: line 2", "cut off", "not applied", "DELETE FROM w", "semicolon")
    assert shell.run("SELECT count(*) FROM w") == "2\n"
    assert shell.run("DELETE FROM w WHERE a = 1") == ""
    assert shell.run("SELECT count(*) FROM w") == "1\n"


def test_nothing_of_a_dump_of_mysql_is_run(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a, b); INSERT INTO t VALUES (1, 2);\n")
    shell.run("DELETE FROM t; INSERT INTO `t` VALUES (1,'first\\nsecond');\n")
    assert "line 1: this script is for MySQL, and was not run" in shell.errors
    assert shell.interpreter.exit_code == 1
    assert shell.run("SELECT * FROM t;\n") == "1|2\n"


@pytest.mark.usefixtures("hears")
def test_a_script_without_statements_can_be_interrupted(shell: Shell) -> None:
    def comments() -> Iterator[bytes]:
        for number in range(12):
            if number == 10:
                note()
            yield b"-- nothing\n"
        raise AssertionError("it was read to its end")

    shell.interpreter.run_lines(comments())
    assert shell.errors == "error: interrupted\n"
    assert shell.interpreter.exit_code == 130


def test_the_progress_of_a_script_does_not_count_the_bytes_of_a_nested_one(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    inner, outer = tmp_path / "inner", tmp_path / "outer"
    inner.write_text(".print a\n" * 100)
    outer.write_text(f".read {inner}\n")
    sizes: list[int] = []
    monkeypatch.setattr("dqshell.output.progress_line.ProgressLine.update", lambda _, size, count: sizes.append(size))
    with Session(cluster.addresses, database, create=True) as session:
        assert Interpreter(session, console(on_terminal=True), in_script=True).run_file(str(outer))
    assert len(sizes) > 100
    assert max(sizes) <= outer.stat().st_size
