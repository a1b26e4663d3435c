"""Results go where `.output` and `.once` say, and the habits of sqlite3's scripts are kept."""

import os
import re
import signal
import subprocess
import threading
from pathlib import Path

import pytest

from dqshell.output.output_file import OutputFile
from tests.memory import Shell
from tests.render.oracle import needs_sqlite3

SCRIPTS = [
    "SELECT 1;\n.output a\nSELECT 2;\n.print three\n.output\nSELECT 4;\n",
    ".once a\nSELECT 1;\nSELECT 2;\n",
    ".once a\n.print one\nSELECT 2;\n",
    ".once a\n.mode csv\nSELECT 'x y';\n",
    ".output a\nSELECT 1;\n.once b\nSELECT 2;\nSELECT 3;\n",
    ".output a\nSELECT 1;\n.output b\nSELECT 2;\n.output stdout\n.output a\nSELECT 4;\n.output off\n.print 5\n",
    ".output --bom a\nSELECT 'é';\n",
    ".mode csv\n.once a\nSELECT 'a\nb', 'x y';\n",
    ".once '|cat > a'\nSELECT 1;\n.output '|tr 1 2 > b'\nSELECT 1;\n.output\nSELECT 1;\n",
    ".once |tr 1 2 > a\nSELECT 1;\n.output |tr 1 3 > b\nSELECT 1;\n",
    ".echo on\nSELECT 1;\n.print two\n.echo off\nSELECT 3;\n",
    "CREATE TABLE t (a);\n.changes on\nINSERT INTO t VALUES (1), (2);\nSELECT * FROM t;\nDELETE FROM t;\n.changes off\n"
    "INSERT INTO t VALUES (1);\n.changes on\nSELECT 1;\n",
]

LONG = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 100000) SELECT n FROM c"


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def files(directory: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in sorted(directory.iterdir())}


@needs_sqlite3
@pytest.mark.parametrize("script", SCRIPTS)
def test_a_script_does_what_it_does_in_sqlite3(script: str, shell: Shell, here: Path) -> None:
    oracle = here / "oracle"
    oracle.mkdir()
    expected = subprocess.run(
        ["sqlite3", "-batch"], input=script, capture_output=True, check=False, text=True, cwd=oracle
    )
    theirs = files(oracle)
    for path in oracle.iterdir():
        path.unlink()
    oracle.rmdir()
    out = shell.run(script)
    shell.interpreter.finish()
    assert (out.splitlines(), shell.errors) == (expected.stdout.splitlines(), "")
    assert files(here) == theirs


def test_a_command_need_not_read_all_of_a_result(shell: Shell, here: Path) -> None:
    script = f".output '|head -1 > a'\n{LONG};\nSELECT 2;\n.output\nSELECT 3;\n.once '|head -1; exit 4'\n{LONG};\n"
    assert (shell.run(script), files(here)) == ("3\n", {"a": b"1\n"})
    assert shell.errors == "error: line 7: head -1; exit 4 ended with 4\n"


@pytest.mark.usefixtures("hears")
def test_ctrl_c_is_meant_for_the_command_that_shows_a_result(here: Path) -> None:
    output_file = OutputFile("|until [ -e go ]; do sleep 0.01; done; touch gone")

    def interrupt() -> None:
        os.kill(os.getpid(), signal.SIGINT)
        (here / "go").touch()

    threading.Timer(0.1, interrupt).start()
    output_file.close()
    assert (here / "gone").exists()


def test_the_time_that_a_statement_takes_is_said_beside_the_results(shell: Shell) -> None:
    assert shell.run(".timer on\nSELECT 1;\n.timer off\nSELECT 2;\n") == "1\n2\n"
    assert re.match(r"Run Time: real \d+\.", shell.errors)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (".output /nowhere/at/all", "cannot write /nowhere/at/all: no such file or directory"),
        (".once --nope a", ".once has no option --nope\nhint: Options: --bom."),
        (".once a b", "unexpected 'b' after a"),
        (".once", "usage: .once [--bom] FILE"),
        (".output stderr", "results cannot go to stderr"),
    ],
)
def test_what_cannot_be_is_an_error_and_results_stay_where_they_were(line: str, message: str, shell: Shell) -> None:
    shell.interpreter.options.keeps_going = True
    assert shell.run(f"{line}\nSELECT 1;\n") == "1\n"
    assert shell.errors.startswith(f"error: line 1: {message}")


def test_a_result_that_cannot_be_written_is_an_error(shell: Shell, here: Path) -> None:
    for query in ("SELECT 1", LONG):
        shell.run(f".once /dev/full\n{query};\nSELECT 'not reached';\n")
        assert shell.errors == "error: line 2: cannot write /dev/full: no space left on device\n"
    shell.run(".output '|exit 3'\n.output\nSELECT 'not reached';\n")
    assert shell.errors == "error: line 2: exit 3 ended with 3\n"
    assert shell.run("SELECT 1;\n") == "1\n"


def test_the_log_is_written_from_then_on(shell: Shell, here: Path) -> None:
    shell.interpreter.options.keeps_going = True
    shell.run(f"SELEC;\n.log {here}/log\nSELEC 1;\n.log off\nSELEC 2;\n")
    text = (here / "log").read_text()
    assert text.count("\n") == 2
    assert ' error: line 3: near "SELEC": syntax error (code 1); not applied\n      SELEC 1\n' in text
