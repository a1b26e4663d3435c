"""`.import` does what sqlite3's does."""

import re
import subprocess
from pathlib import Path

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.errors import NoLeader
from tests.facts import Facts
from tests.memory import Shell, said
from tests.render.oracle import needs_sqlite3

FILES = {
    "people.csv": b'id,name,note\r\n1,Ada,"a ""quoted"" one"\r\n2,"two\r\nlines",\r\n3,,\r\n',
    "awkward.csv": b'1,2,3\n\n1\n1,2,3,\na"b,"c",3\n',
    "twice.csv": b"1,a\n2,b\n1,c\n3,d\n2,e\n",
    "tabs.tsv": b'1\tx y\t"q"\n2\t\t\\N\n',
    "list.txt": b"1|x|y\n2|z\n",
    "unit.txt": b"a\x1fb\x1e1\x1f2\x1e3\x1f\x1e",
    "nul.csv": b"a\0b,c\0d\n1,2\n",
    "bytes.csv": b"\xff\xfe,x\n",
    "types.csv": b"1,1.5,01,1e3,abc,9223372036854775808\n",
    "empty.csv": b"",
    "one.csv": b"only\n\nx\n",
    "same.csv": b"a,b,A,,\n1,2,3,4,5\n",
}

SCRIPTS = [
    ".import --csv people.csv people\nSELECT * FROM people;\n.schema\n",
    ".mode csv\n.import -v people.csv people\nSELECT * FROM people;\n",
    '.import --csv --skip 1 people.csv people\n.schema\nSELECT quote(a."1") FROM people AS a;\n',
    "CREATE TABLE t (a, b, c);\n.import --csv -v awkward.csv t\nSELECT quote(a), quote(b), quote(c) FROM t;\n",
    "CREATE TABLE t (a UNIQUE, b);\n.import --csv -v twice.csv t\nSELECT * FROM t;\n",
    "CREATE TABLE t (a, b, c);\n.mode tabs\n.import tabs.tsv t\n.mode list\nSELECT a, b, quote(c) FROM t;\n",
    "CREATE TABLE t (a, b, c);\n.import -v list.txt t\nSELECT a, b, quote(c) FROM t;\n",
    "CREATE TABLE t (a, b, c); CREATE TEMP TABLE t (a, b, c);\n.import list.txt t\nSELECT 1 FROM main.t;\n",
    ".import --ascii -v unit.txt t\nSELECT * FROM t;\n.schema\n",
    ".mode ascii\n.import unit.txt t\n.mode list\nSELECT * FROM t;\n",
    ".import --csv nul.csv t\n.schema\nSELECT * FROM t;\n",
    "CREATE TABLE t (a, b);\n.import --csv bytes.csv t\nSELECT hex(a), b FROM t;\n",
    "CREATE TABLE t (a INTEGER, b REAL, c NUMERIC, d, e INT, f INT);\n.import --csv types.csv t\n"
    "SELECT typeof(a), typeof(b), typeof(c), typeof(d), typeof(e), typeof(f), c, round(f / 1e18) FROM t;\n",
    ".import --csv empty.csv t\n.schema\n",
    ".import --csv one.csv t\nSELECT quote(only) FROM t;\n",
    ".import --csv -v same.csv t\n.schema\n",
    'CREATE TABLE "odd \'name" (a, b);\n.import --csv twice.csv "odd \'name"\nSELECT count(*) FROM "odd \'name";\n',
    "CREATE TABLE t (a, b);\n.import --csv \"|printf '1,2\\\\n3,4\\\\n'\" t\nSELECT * FROM t;\n",
    "CREATE TABLE t (a, b);\nCREATE VIEW v AS SELECT a, b FROM t;\nCREATE TRIGGER i INSTEAD OF INSERT ON v BEGIN "
    "INSERT INTO t VALUES (new.a, new.b); END;\n.import --csv twice.csv v\nSELECT * FROM t;\n",
    "CREATE TABLE t (a, b);\nBEGIN;\n.import --csv twice.csv t\nROLLBACK;\nSELECT count(*) FROM t;\n",
    ".separator ; \\n\n.import list.txt t\n.schema\n",
    "CREATE TABLE t (a, b DEFAULT 7, c AS (a || b));\n.import --csv twice.csv t\nSELECT * FROM t;\n",
]


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name, data in FILES.items():
        (tmp_path / name).write_bytes(data)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def complaints(text: str) -> list[str]:
    """What is wrong with the records of a file, without what only one of the two programs says about it."""
    return sorted(
        line for line in text.replace("warning: ", "").splitlines() if re.match(r"(\S+\.\w+|<pipe>):\d", line)
    )


@needs_sqlite3
@pytest.mark.parametrize("script", SCRIPTS)
def test_it_does_what_sqlite3_does(script: str, shell: Shell, here: Path) -> None:
    expected = subprocess.run(["sqlite3", "-batch"], input=script.encode(), capture_output=True, check=False, cwd=here)
    shell.interpreter.options.keeps_going = True
    out = shell.run(script).encode("utf-8", "surrogateescape")
    assert out == expected.stdout, shell.errors
    assert complaints(shell.errors) == complaints(expected.stderr.decode())


def test_rows_that_are_left_out_are_counted_and_fail_the_command(shell: Shell, here: Path) -> None:
    shell.run("CREATE TABLE t (a UNIQUE, b);\n.import --csv twice.csv t\nSELECT 'not reached';\n")
    errors, _, notice = shell.errors.partition("notice: ")
    assert notice == Facts("earlier statements stay")
    assert errors == (
        "warning: twice.csv:3: INSERT failed: UNIQUE constraint failed: t.a\n"
        "warning: twice.csv:5: INSERT failed: UNIQUE constraint failed: t.a\n"
        "error: line 2: 2 rows of twice.csv could not be inserted, as the warnings above explain. "
        "The import inserted 3 rows\n"
    )


def test_a_record_that_would_lose_something_is_left_out(shell: Shell, here: Path) -> None:
    (here / "lossy.csv").write_text('1,a\n2,b,extra\n3,"c"d\n4,e\n5,"open\n')
    shell.run("CREATE TABLE t (a, b);\n.import --csv lossy.csv t\n")
    assert shell.errors == Facts(*(f"{line}: INSERT failed" for line in (2, 3, 5)), "error", "3 rows")
    assert shell.run("SELECT * FROM t;\n") == "1|a\n4|e\n"


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("none.csv t", "cannot open none.csv: no such file or directory"),
        (". t", "cannot open .: is a directory"),
        ("--csv people.csv", "usage: .import FILE TABLE"),
        ("people.csv", "usage: .import FILE TABLE"),
        ("a b c", "usage: .import "),
        ("--nope a b", ".import has no option --nope"),
        ("--csv --skip x people.csv t", "--skip: expected a number"),
        ('--csv "|exit 3" t', "<pipe>: empty file"),
        ("--csv one.csv sqlite_schema", "may not be modified"),
    ],
)
def test_what_cannot_be_imported_is_an_error(arguments: str, message: str, shell: Shell, here: Path) -> None:
    shell.run(f".import {arguments}\n")
    assert message in shell.errors


def test_a_command_that_fails_is_an_error_though_its_rows_are_there(shell: Shell, here: Path) -> None:
    shell.run('CREATE TABLE t (a, b);\n.import --csv "|cat twice.csv; exit 3" t\n')
    assert shell.errors == Facts("error", "command", "ended with exit code 3")
    assert shell.run("SELECT count(*) FROM t;") == "5\n"


def test_a_separator_of_several_characters_is_refused(shell: Shell, here: Path) -> None:
    shell.run(".separator ab\n.import people.csv t\n")
    assert "the column separator must be one character" in shell.errors
    assert said(shell.interpreter.console.environment.stdout) == ""


@pytest.mark.parametrize(("setting", "what"), [("separator", "column"), ("row_separator", "row")])
def test_a_separator_that_is_not_utf_8_is_refused(setting: str, what: str, shell: Shell, here: Path) -> None:
    setattr(shell.interpreter.console.settings, setting, "\udcfe")  # as from an argument on the command line
    shell.run(".import people.csv t\n")
    assert f"the {what} separator must be one character" in shell.errors


@pytest.mark.parametrize("batches", [0, 2])
def test_what_is_there_is_not_made_again_by_the_advice(
    batches: int, shell: Shell, here: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (here / "long.csv").write_text("n\n" + "1\n" * 25_000)
    session = shell.interpreter.session
    run = session.run
    begun: list[object] = []

    def losing(sql: object, *more: object, **named: object) -> object:
        begun.extend([sql] * (sql == "BEGIN IMMEDIATE"))
        if len(begun) > batches:
            raise NoLeader("no leader")
        return run(sql, *more, **named)  # type: ignore[arg-type]

    shell.interpreter = Interpreter(session, shell.interpreter.console, in_script=True)
    with monkeypatch.context() as patch:
        patch.setattr(session, "run", losing)
        shell.run("SELECT 1;\n.import --csv long.csv t\n")
    assert shell.errors.splitlines() == [
        Facts("error: line 2: no leader", f"{10_000 * batches:,} rows", "were imported"),
        Facts("hint", f"--skip {10_000 * batches + 1}"),
        Facts("--resume-from 3"),
    ]
    shell.run(f".import --csv --skip {10_000 * batches + 1} long.csv t\n")
    assert shell.run("SELECT count(*) FROM t;\n") == "25000\n"


def test_texts_become_what_they_mean_in_a_boolean_or_a_date(shell: Shell, here: Path) -> None:
    """Unlike in sqlite3: what does not fit would end the node for the next client that selects it."""
    (here / "flags.csv").write_text("true,\nmaybe,5\n,2026-01-31\n0,1.5\n")
    shell.run("CREATE TABLE t (ok BOOLEAN, at DATE);\n.import --csv flags.csv t\n")
    errors = shell.errors
    assert "flags.csv:2: INSERT failed: 'maybe' in column 'ok': BOOLEAN takes true or false\n" in errors
    assert "flags.csv:4: INSERT failed: '1.5' in column 'at': DATE takes text or an integer\n" in errors
    assert shell.run(".mode quote\nSELECT * FROM t;\n") == "1,NULL\nNULL,'2026-01-31'\n"


def test_the_prompt_detects_what_a_file_is(shell: Shell, here: Path) -> None:
    (here / "machines.csv").write_text('name;ram_gb\nm1;64\nm2;"128"\n')

    def typed(line: str) -> str:
        shell.interpreter.run(line)
        return shell.errors

    assert "notice: 2 rows imported into machines" in typed(".import machines.csv machines")
    assert "notice: 1 row imported into machines" in typed(".import --skip 2 machines.csv machines")
    typed("BEGIN;")
    assert "notice: 2 rows imported into other" in typed(".import machines.csv other")
    typed("ROLLBACK;")
    assert shell.run("SELECT name FROM machines WHERE ram_gb > 64;\nSELECT name FROM sqlite_schema;\n").split() == [
        *("m2", "m2", "machines")
    ]
    shell.run(".import machines.csv script\n")  # as in sqlite3: the separator of the mode
    assert shell.errors == Facts("error", "a single column", ".import -H")
