"""A syntax error shows its place, which is the one that sqlite3's shell shows."""

import json
import re
import shutil
import sqlite3
import subprocess
from contextlib import closing

import pytest
from wcwidth import wcswidth

from dqshell.errors import ProgrammingError
from dqshell.output.error_text import InputPlace, explain, explain_as_json
from dqshell.sqltext.syntax_errors import error_offset
from tests.cli.program import within

TABLE = "CREATE TABLE t(a, b)"
MISTAKES = [
    "SELEC 1",
    "SELECT a, FROM t",
    "SELECT a, b, , a FROM t",
    "SELECT (SELECT a FROM t), FROM t",
    "SELECT 'FROM', /* FROM */ FROM t",
    "SELECT a FROM t WHERE a = 1 WHERE b",
    "SELECT a a a a FROM t",
    "SELECT max(a)), (b) FROM t",
    "SELECT a <= 1, <= 2, a <= 3 FROM t",
    "SELECT a != 1, a ! 1 FROM t",
    "SELECT x'00', 1 x'00', 1e+5",
    "SELECT 1e+5, 1 1e+5",
    "SELECT 12, 12ab, 12ab",
    "INSERT INTO t VALUES (1, 2) (3, 4)",
    "UPDATE t SET a = 1, b = = 2",
    "CREATE TABLE u(a, b,, c)",
    "ALTER TABLE t ADD c DEFAULT DEFAULT2 (",
    "PRAGMA cache_size = 1 1",
]


def error_of(sql: str) -> ProgrammingError:
    with closing(sqlite3.connect(":memory:")) as database, pytest.raises(sqlite3.Error) as raised:  # noqa: PT012
        database.execute(TABLE)
        database.execute(sql)
    return ProgrammingError(str(raised.value), statement=sql)


@pytest.mark.skipif(shutil.which("sqlite3") is None, reason="sqlite3 is not installed")
@pytest.mark.parametrize("sql", MISTAKES)
def test_the_place_is_the_one_that_sqlite3_shows(sql: str) -> None:
    shown = subprocess.run(["sqlite3", ":memory:", TABLE, sql], capture_output=True, text=True, check=False).stderr
    if "error here" not in shown:
        pytest.skip("this sqlite3 shows no places")
    assert error_offset(sql, error_of(sql).reason) == shown.splitlines()[2].index("^") - 2


@pytest.mark.parametrize(
    ("sql", "reason"),
    [
        ("SELECT (1)", 'near ")": syntax error'),  # the server got another text
        ("SELECT 1", 'near "x": syntax error'),
        ("SELECT group_concat(a ORDER BY b) FROM t ORDER ORDER", 'near "ORDER": syntax error'),
        ("CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1,, 2; END", 'near ",": syntax error'),
        ("SELECT '\udcff', 1,, 2", 'near ",": syntax error'),
        ("SELECT nope", "no such column: nope"),
    ],
)
def test_no_place_is_named_unless_it_is_certain(sql: str, reason: str) -> None:
    assert error_offset(sql, reason) is None


@pytest.mark.parametrize("end", ["", " x x", " -- x", " /* x"])
def test_the_search_runs_nothing(end: str, tmp_path) -> None:
    for sql in (f"VACUUM INTO '{tmp_path}/a'", f"ATTACH '{tmp_path}/b' AS b", "PRAGMA soft_heap_limit = 123456789"):
        error_offset(sql + end, 'near "x": syntax error')
    assert list(tmp_path.iterdir()) == []
    with closing(sqlite3.connect(":memory:")) as database:
        assert database.execute("PRAGMA soft_heap_limit").fetchall() == [(0,)]


def test_a_statement_of_several_lines_shows_the_line_of_the_script() -> None:
    lines = explain(error_of("SELECT a,\n\tb,\t'語',\tFROM t\nWHERE a"), InputPlace("x.sql", 10, 1), width=80)
    assert lines[2:] == [
        "  line 11: b, '語', FROM t",
        "                    ^",
    ]


def test_a_statement_that_ends_too_early_has_the_caret_at_its_end() -> None:
    assert explain(error_of("SELECT a FROM"), width=80)[1:] == ["  SELECT a FROM", "               ^"]


@pytest.mark.parametrize("filler", ["a", "'語語'", "'\x1b[2J'"])
@pytest.mark.parametrize("width", [40, 80])
def test_a_long_line_is_cut_around_the_place(filler: str, width: int) -> None:
    many = f"{filler}, " * 50
    _, line, caret = explain(error_of(f"SELECT {many}WHERE {many}1"), width=width)
    assert re.fullmatch(r"  \.\.\..*WHERE.*\.\.\.", line)
    assert 0 < wcswidth(line) < width
    assert caret == " " * wcswidth(line.partition("WHERE")[0]) + "^"


@pytest.mark.parametrize(
    "secret",
    ["x'" + "5ec2e7" * 9 + "'", "'MHcC" + "5ec2e7" * 30 + "'", "'-----BEGIN PRIVATE KEY-----\nabc\n5ec2e7\n5ec2e7'"],
)
def test_keys_and_long_blobs_stay_hidden(secret: str) -> None:
    _, line, caret = explain(error_of(f"SELECT {secret}, FROM t"), width=80)
    assert "5ec2e7" not in line
    assert caret.index("^") == line.index("FROM")


def test_json_has_no_caret() -> None:
    assert json.loads(explain_as_json(error_of("SELECT , 1")))["report"] == []


def test_the_error_of_a_real_node_gets_its_caret(cluster, database) -> None:
    script = f"{TABLE};\nBEGIN;\nINSERT INTO t VALUES (1, 2);\nINSERT INTO t VALUES (3,, 4);\nCOMMIT;\n"
    done = within("-s", cluster.addresses[0], database, stdin=script)
    assert done.stderr.splitlines()[1:3] == ["  INSERT INTO t VALUES (3,, 4)", "                          ^"]
