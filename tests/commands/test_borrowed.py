"""A command of psql, sqlite3 or go-dqlite does what it does there, or says that it does not."""

import shlex
from pathlib import Path

import pytest

from tests.cli.program import within
from tests.facts import Facts
from tests.memory import Shell

TABLE = "CREATE TABLE t (a INTEGER PRIMARY KEY, b TEXT); INSERT INTO t VALUES (1, NULL), (2, '');\n"
FILES = {
    "data.sql": "SELECT 'here';\n",
    "v2/all.sql": "\\ir deep/more.sql\n\\ir data.sql\n\\i data.sql\n",
    "v2/data.sql": "SELECT 'beside';\n",
    "v2/deep/more.sql": "\\include_relative ../data.sql\n",
    "quit.sql": "\\q\n",
    "good.csv": '3,\n4,""\n',
    "short.csv": "3,x\n4\n",
    "twice.csv": "3,x\n1,y\n",
}
# Scripts, with the output and the files of `psql -XqAt` 15.
AS_IN_PSQL = [
    ("\\ir v2/all.sql\n\\ir data.sql", "beside\nbeside\nhere\nhere\n", {}),
    ("\\copy public.t TO STDOUT", "1\t\\N\n2\t\n", {}),
    ("\\copy t TO STDOUT CSV HEADER;", 'a,b\n1,\n2,""\n', {}),
    ("\\copy (SELECT a FROM t LIMIT 0) to 'stdout' csv header", "", {"stdout": "a\n"}),
    ("\\o f\n\\copy (SELECT 1) to g\n\\copy (SELECT 2) to pstdout\nSELECT 3;", "2\n", {"f": "3\n", "g": "1\n"}),
    ("\\copy t from good.csv csv\nSELECT a FROM t WHERE b IS NULL;", "1\n3\n", {}),
    (
        "\\set ON_ERROR_STOP off\n\\copy t from short.csv csv\n\\copy t from twice.csv csv\nSELECT a FROM t;",
        "1\n2\n",
        {},
    ),
    ("\\unset ON_ERROR_STOP\nSELECT x;\n\\set ON_ERROR_STOP on\nSELECT 1;\nSELECT x;\nSELECT 2;", "1\n", {}),
    ("\\o ~/f\n\\echo a\n\\qecho b", "a\n", {"f": "b\n"}),
    ("\\echo -n 'it''s\\t\\x41'b\n\\echo \"c  d\"  e;", 'it\'s\tAb"c  d" e;\n', {}),
    ("SELECT 1;\n\\dv\n\\copy (SELECT 2) to stdout\n\\g f\n\\g", "1\n2\n1\n", {"f": "1\n"}),
    ("\\pset null 'no value'\n\\pset pager off\n\\x 0\n\\c -\n\\r\nSELECT min(b), NULL FROM t;", "|no value\n", {}),
    ("\\f ;\n\\pset format unaligned\n\\pset recordsep '\\n'\nSELECT 1, 2;", "1;2\n", {}),
    ("\\t off\nSELECT 1 AS a;\n\\pset tuples_only\nSELECT 2;\n\\encoding utf8\n\\warn hi", "a\n1\n2\n", {}),
]


@pytest.fixture(autouse=True)
def _surroundings(shell: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "work/v2/deep").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "work")
    monkeypatch.setenv("HOME", str(Path.cwd()))
    for name, text in FILES.items():
        Path(name).write_text(text)
    shell.run(TABLE)


def new_files() -> dict[str, str]:
    return {path.name: path.read_text() for path in Path().iterdir() if path.is_file() and path.name not in FILES}


@pytest.mark.parametrize(("script", "output", "files"), AS_IN_PSQL)
def test_it_does_what_psql_does(script: str, output: str, files: dict[str, str], shell: Shell) -> None:
    assert (shell.run(f"{script}\n\\o\n"), new_files()) == (output, files), shell.errors


@pytest.mark.parametrize(
    ("script", "output"),
    [
        ("CREATE VIEW v AS SELECT 1; CREATE INDEX i ON t (b);\n\\dt ?\n\\dt _\n\\di i\n\\di t", "t\ni\n"),
        (".mode quote\n\\x on\n\\x off\nSELECT 'a';", "'a'\n"),
        (".mode auto\n\\x off\n.mode", "current output mode: table --wrap 60 --wordwrap off --noquote\n"),
        ("\\t\n\\pset fieldsep ,\n\\a\nSELECT 1, 2;", "1,2\n"),
        (".mode box\n\\a\n\\t\nSELECT 1, 2;", "1|2\n"),
        (".mode table\n\\t\nSELECT 1 AS a;\n\\t\nSELECT 1 AS a;", "1\n+---+\n| a |\n+---+\n| 1 |\n+---+\n"),
        ("\\t\n\\a\n\\a\nSELECT 1 AS a, 2 AS b;", "1  2\n"),
        (".mode csv\n\\a\nSELECT 1, 2;", "1|2\n"),
        ("\\H\nSELECT 1;", "<TR><TD>1</TD>\n</TR>\n"),
        ("SELECT 1;\n\\p", "1\nSELECT 1\n"),
        (".ddl t", "CREATE TABLE t (a INTEGER PRIMARY KEY, b TEXT);\n"),
        (".schema t;\n.tables;", "CREATE TABLE t (a INTEGER PRIMARY KEY, b TEXT);\nt\n"),
        (".mode list --null ;\n.separator ;\n.print a;\nSELECT 1, NULL;", "a;\n1;;\n"),
        (".once -\nSELECT 1;\n.output -\n\\o -\n\\g -\n\\copy (SELECT 2) to '-'\n.log stderr", "1\n1\n2\n"),
    ],
)
def test_it_does_what_is_meant(script: str, output: str, shell: Shell) -> None:
    assert (shell.run(f"{script}\n"), shell.errors, new_files()) == (output, "", {})


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        *((line, "standard input") for line in (".read -", ".import - t", "\\ir -", "\\copy t FROM STDIN csv")),
        (".excel -", "not standard output"),
        (".log -", "standard error"),
        ("\\o `date`", "backquotes"),
        ("\\echo a \\echo b", "one backslash command"),
        ("\\e data.sql", "takes no arguments in dqshell"),
        ("\\c dbname=x", "no connection string"),
        ("\\set AUTOCOMMIT off", "only ON_ERROR_STOP"),
        ("\\encoding latin1", "UTF-8"),
        ("\\dp", "no privileges"),
        ("\\copy new from good.csv csv", "creates the table"),
        ("\\copy t to /dev/full", "cannot write"),
        (".save copy.db", ".backup"),
    ],
)
def test_it_says_what_it_does_not_do(script: str, reason: str, shell: Shell) -> None:
    shell.run(f"{script}\n")
    assert (shell.errors, new_files()) == (Facts(reason), {})
    assert shell.run("SELECT 1;\n") == "1\n"


def test_quit_in_a_nested_script_says_that_it_ends_everything(shell: Shell) -> None:
    session = shell.interpreter.session
    done = within("-s", session.addresses[0], session.database, stdin="\\i quit.sql\nSELECT 1;\n")
    assert (done.stdout, done.stderr) == ("", Facts("quit command in", "quit.sql ends the whole run"))


def test_a_resumed_script_does_not_copy_again(shell: Shell) -> None:
    position = shell.interpreter.position
    position.first = position.number + 2
    assert shell.run("\\copy t from good.csv csv\nSELECT count(*) FROM t;\n") == "2\n"


def test_a_large_copy_says_how_far_it_came(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.tools.import_export.commands.psql_copy.MAX_BATCH_BYTES", 1)
    shell.run("\\copy t from short.csv csv\n")
    assert shell.errors == Facts("in batches", "1 row was imported")
    assert shell.run("SELECT count(*) FROM t;\n") == "3\n"


def test_reconfigure_leads_to_recover(shell: Shell) -> None:
    shell.run(".reconfigure dir cluster.yaml\n")
    done = within(*shlex.split(shell.errors.split("`")[1])[1:])
    assert (done.code, done.stdout) == (0, Facts("recover", "--keep"))
