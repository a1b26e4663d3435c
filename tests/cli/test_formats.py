"""Results of the whole program, from a real cluster, beside those of the sqlite3 program."""

import subprocess
from pathlib import Path

import pytest

from tests.cli.program import dqshell, within
from tests.render.oracle import needs_sqlite3

pytestmark = pytest.mark.slow


MODES = "list csv json line quote insert tabs column table box markdown html ascii tcl qbox".split()

NUMBERS = "NULL 0 -1 9223372036854775807 -9223372036854775808 0.5 3.0 -2.5".split()  # without rounded REALs
TEXTS = [
    *(
        "''",
        "' '",
        "'it''s'",
        "'say \"hi\"'",
        "'a,b|c'",
        "'a\tb'",
        "'a\nb'",
        "'a' || char(13, 10) || 'b'",
        "'\x01\x1b[31m'",
        "'\x7f'",
    ),
    *("'NULL'", "'a\\b'", "'%s {0}'", "'<b>&amp;</b>'", "'日本語 é e\u0301 👩\u200d👧'", "'" + "wide " * 30 + "'"),
]
BLOBS = ["x''", "x'00ff'", "x'74657874'", "CAST('é' AS BLOB)", "x'610a62'"]

TABLES = ("column", "table", "box", "qbox")
IS_WHOLE = "v IS NOT x'00ff'"  # which sqlite3 cuts off at its zero byte
IS_NARROW = "ifnull(v NOT LIKE '日本%', 1)"  # sqlite3 3.40 gives each character one cell

# What servers translate by the declared type, and send back as it was.
DECLARED = "CREATE TABLE declared(b BOOLEAN, d DATETIME, t TIMESTAMP);\n" + "".join(
    f"INSERT INTO declared VALUES ({row});\n"
    for row in ("1, '2026-11-25 10:00:00', 1764061200", "0, 'not a date', -1", "7, '', 0", "-1, 'a,b', 9e18")
).replace("9e18", "9000000000000000000")


def filled(values: list[str], rows: int = 1) -> str:
    """A table with every value beside a number and a text; `rows` of each."""
    script = ["CREATE TABLE t(id INTEGER PRIMARY KEY, v, note TEXT);", "BEGIN;"]
    script += [f"INSERT INTO t(v, note) VALUES ({value}, 'n');" for _ in range(rows) for value in values]
    return "\n".join([*script, "COMMIT;\n"])


def sqlite3(path: Path, script: str) -> bytes:
    done = subprocess.run(
        ["sqlite3", "-batch", "-init", "/dev/null", str(path)], input=script.encode(), capture_output=True, check=True
    )
    return done.stdout


@needs_sqlite3
def test_every_value_looks_as_in_sqlite3_in_every_mode(servers: str, database: str, tmp_path: Path) -> None:
    setup = filled(NUMBERS + TEXTS + BLOBS) + DECLARED
    script = ".nullvalue <null>\n" + "".join(
        f".headers {headers}\n.mode {mode}\n"
        f"SELECT * FROM t WHERE {1 if mode in ('quote', 'insert', 'qbox') else IS_WHOLE} "
        f"AND {IS_NARROW if mode in TABLES else 1};\n"
        f"SELECT v AS a, v AS {'b' if mode == 'json' else 'a'}, "  # sqlite3 would write a key twice
        '\'\' AS "", 1 AS "it\'s" FROM t WHERE id < 9;\n'
        "SELECT * FROM declared;\nSELECT 1 WHERE 0;\n"
        for mode in MODES
        if mode != "markdown"  # which escapes more than sqlite3
        for headers in ("on", "off")
    )
    sqlite3(tmp_path / "t.db", setup)
    assert within("-s", servers, database, stdin=setup).code == 0
    done = dqshell("-s", servers, database, stdin=script)
    assert (done.code, done.stderr) == (0, "")
    assert done.bytes == sqlite3(tmp_path / "t.db", script)


@needs_sqlite3
def test_settings_have_the_effect_that_they_have_in_sqlite3(servers: str, database: str, tmp_path: Path) -> None:
    query = "SELECT 'some text' AS a, NULL AS b, 0.5 AS c UNION ALL SELECT 'x', 2, NULL;\n"
    script = "".join(
        line + "\n" + query
        for line in (
            *(".mode csv\n.separator ;", ".separator | \\n", ".mode insert\n", ".mode insert people", ".headers on"),
            *(".mode box --wrap 4", ".width 6 -4", ".mode column", ".width -12 0 3", ".mode table --ww --wrap 5"),
            *(".width", ".mode markdown --quote", ".mode list\n.separator , \\r\\n", ".mode tabs", ".separator -"),
            *(
                ".mode line",
                ".mode ascii",
                ".mode box --quote",
                ".nullvalue nil",
                ".mode list",
                ".mode q",
            ),
        )
    )
    done = dqshell("-s", servers, database, stdin=script)
    assert (done.code, done.stderr) == (0, "")
    assert done.bytes == sqlite3(tmp_path / "t.db", script)


@needs_sqlite3
@pytest.mark.parametrize("mode", ["list", "csv", "json", "ascii", "tabs", "box"])
def test_long_results_look_as_in_sqlite3_too(mode: str, servers: str, database: str, tmp_path: Path) -> None:
    texts = filled(TEXTS, rows=60).replace(" t(", " u(")
    setup = filled([*NUMBERS, "'plain'"], rows=60) + texts
    script = (
        f".mode {mode}\n.headers on\nSELECT * FROM t ORDER BY id;\nSELECT * FROM u;\n"
        "SELECT u.*, t.id AS a, t.v AS b, t.note AS c FROM u, t LIMIT 5000;\n"
    )
    sqlite3(tmp_path / "t.db", setup)
    assert within("-s", servers, database, stdin=setup).code == 0
    done = within("-s", servers, database, stdin=script)
    assert (done.code, done.stderr) == (0, "")
    ours, theirs = done.bytes, sqlite3(tmp_path / "t.db", script)
    if mode == "box":  # widths are those of the first rows
        ours, theirs = ours[:20_000], theirs[:20_000]
    assert ours == theirs


def test_lines_of_csv_can_end_as_those_of_unix(servers: str, database: str) -> None:
    done = within("-s", servers, "-f", "csv --lf", "-H", database, "SELECT 1 AS a, 'x' AS b")
    assert done.bytes == b"a,b\n1,x\n"


def test_tables_can_align_numbers_to_the_right(servers: str, database: str) -> None:
    query = "SELECT 1 AS n, 'a' AS t, 5 AS mixed UNION ALL SELECT 200, 'bc', 'x'"
    done = within("-s", servers, "-f", "table --numbers right", database, query)
    assert done.stdout.splitlines()[3:5] == ["|   1 | a  | 5     |", "| 200 | bc | x     |"]


def test_wide_characters_line_up_in_a_pipe_too(servers: str, database: str) -> None:
    done = within("-s", servers, "-f", "box", database, "SELECT '日本' AS a UNION ALL SELECT 'é'")
    assert done.stdout.splitlines()[3:5] == ["│ 日本 │", "│ é    │"]


def test_the_options_of_a_mode_go_with_f(servers: str, database: str) -> None:
    query = "SELECT NULL AS n, 9007199254740993 AS i, x'00ff' AS b"
    outputs = [
        within("-s", servers, "-f", mode, database, query).stdout
        for mode in ("json --big-ints text --blobs base64", "csv --null 'no value'", "insert --null x people", "github")
    ]
    assert outputs == [
        '[{"n":null,"i":"9007199254740993","b":"AP8="}]\n',
        "no value,9007199254740993,\\x00ff\r\n",
        "INSERT INTO people VALUES(NULL,9007199254740993,X'00ff');\n",
        "| n   |                i | b      |\n|-----|------------------|--------|\n"
        "|     | 9007199254740993 | \\x00ff |\n",
    ]


def test_a_mistake_in_the_options_of_a_mode_is_bad_usage(servers: str, database: str) -> None:
    done = within("-s", servers, "-f", "csv --nul x", database, "SELECT 1")
    assert (done.code, done.stdout) == (2, "")
    assert ".mode has no option --nul" in done.stderr


def test_a_large_result_is_refused_by_the_formats_of_tabulate_with_a_way_out(servers: str, database: str) -> None:
    count = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) SELECT i FROM n"
    done = within("-s", servers, "-f", "grid", database, count)
    assert (done.code, done.stdout) == (1, "")
    assert "at most 10,000 rows" in done.stderr
    assert "LIMIT" in done.stderr
