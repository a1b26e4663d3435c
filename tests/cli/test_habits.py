"""A habit from psql, sqlite3 or MySQL works, or its hint does. None runs something else."""

import re
import shlex
import subprocess
from functools import partial
from pathlib import Path

import pytest

from tests.cli.program import command, surroundings, within
from tests.facts import Facts
from tests.limits import LIMIT

SCHEMA = """CREATE TABLE t (a INTEGER PRIMARY KEY, b UNIQUE); INSERT INTO t VALUES (1, 'one');
CREATE INDEX t_b ON t (b); CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 1; END; CREATE VIEW v AS SELECT 1;"""


@pytest.fixture
def run(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run = partial(within, DQSHELL_SERVERS=cluster.addresses[0], DQSHELL_DATABASE=database)
    assert run("-e", SCHEMA).code == 0
    return run


def test_an_index_and_a_trigger_are_described(run):
    assert run("-e", "\\d T_B").stdout == "index|t_b|t|CREATE INDEX t_b ON t (b)\n"
    assert run("-e", "\\d g").stdout.startswith("trigger|g|t|CREATE TRIGGER g AFTER")
    assert run("-e", "\\d sqlite_autoindex_t_1").stdout.endswith("|UNIQUE (b)\n")
    assert run("-e", "\\d t*").stdout == run("-e", "\\d t").stdout
    assert run("-e", "\\d t_*").stdout == run("-e", "\\d t_b").stdout


def test_a_suffix_adds_sizes_or_the_tables_of_sqlite(run):
    assert run("-e", "CREATE TABLE u (a INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO u VALUES (1), (2)").code == 0
    for typed, shown in (
        ("dt+", ["t|table|1|4.1 KB", "u|table|2|4.1 KB"]),
        ("dt+ u*;", ["u|table|2|4.1 KB"]),
        ("di+ t_b", ["t_b|index|1|4.1 KB"]),
        ("d+", ["t|table|1|4.1 KB", "u|table|2|4.1 KB", "v|view||"]),
        ("dv+", ["v"]),
        ("dtS sqlite_s*", ["sqlite_schema    sqlite_sequence"]),
        ("dt sqlite_s*", []),
    ):
        done = run("-e", f"\\{typed}")
        assert (done.code, done.stdout.splitlines()) == (0, shown), done
    assert run("-e", "\\d+ t").stdout == run("-e", "\\d t").stdout
    temporary = run("-e", "CREATE TEMP TABLE u (a)", "-e", "\\dt+ u")
    assert temporary.stdout == "u|table|2|4.1 KB\nu|table||\n"


@pytest.mark.parametrize(
    ("typed", "shown"),
    [
        ("sv v", "CREATE VIEW v AS SELECT 1;"),
        ("sv+ public.V", "CREATE VIEW v AS SELECT 1;"),
        ("dfS+ ab?", "abs"),
        ("dn m*", "main"),
        ("dx fts5", "fts5"),
        ("dy", "g|t"),
        ("dO no*", "NOCASE"),
        ("dconfig user_*", "user_version"),
        ("encoding", "UTF8"),
    ],
)
def test_a_word_of_psql_shows_what_sqlite_has_in_its_place(typed, shown, run):
    done = run("--readonly", "-e", f"\\{typed}")
    assert (done.code, done.stdout, done.stderr) == (0, f"{shown}\n", "")


def test_only_a_view_has_the_definition_of_a_view(run):
    for name, reason in ("t", "not a view"), ("nothing", "no such table"):
        done = run("-e", f"\\sv {name}")
        assert (done.code, done.stdout, done.stderr) == (1, "", Facts(reason))


@pytest.mark.parametrize("ending", [" \\gexec", " \\gset it's_", "\n\\gdesc", "\\G", " \\g f", " \\crosstabview a"])
def test_an_ending_of_psql_fails_its_own_statement_and_no_other(ending, run):
    done = run("--keep-going", stdin=f"DELETE FROM t WHERE a = 1{ending}\nSELECT b FROM t;\n")
    assert (done.code, done.stdout, done.stderr) == (1, "one\n", Facts("hint"))


def test_an_ending_in_quotes_or_in_a_comment_is_none(run):
    done = run(stdin="SELECT 'a \\gset\n' -- \\gexec\n|| 'b' /* \\g */ AS \"\\gx\", 2 AS [\\G];\n")
    assert (done.code, done.stdout, done.stderr) == (0, "a \\gset\nb|2\n", "")


def test_no_branch_of_a_condition_is_run(run):
    done = run("--keep-going", stdin="SELECT 1;\n\\if false\nSELECT 2;\n\\endif\n")
    assert (done.code, done.stdout, done.stderr) == (1, "1\n", Facts("line 2", "\\if"))


def test_hints_name_queries_and_commands_that_work(run):
    habits = [f"\\{name}" for name in "ev sf du dm n".split()]
    for habit in [*habits, "SHOW FULL PROCESSLIST"]:
        done = run("-e", habit)
        lines = re.findall("`(.*?)`", done.stderr)
        assert (done.code, bool(lines)) == (1, True), done
        for line in lines:
            if "NAME" not in line:
                assert run("-e", line.replace("TABLE", "t").replace("VIEW", "v")).code == 0, line


def test_a_read_only_session_has_the_hint_for_show_too(run):
    assert run("--readonly", "-e", "SHOW PROCESSLIST").stderr == Facts(".nodes")


def test_the_hint_for_a_series_works(run):
    said = run("-e", "SELECT * FROM generate_series(1, 10)").stderr
    assert said == Facts("replace generate_series(...) with the name series")
    [beginning] = re.findall("`(.*?)`", said)
    assert run("-e", f"{beginning} SELECT sum(value) FROM series").stdout == "55\n"
    assert run("-e", "SELECT sha3('a')").stderr == Facts(".backup FILE", "sqlite3")


@pytest.mark.slow
def test_the_hints_for_files_store_one_and_get_it_back(run, cluster):
    Path("in").write_bytes(bytes(range(256)) * 1000)
    for function, names in ("readfile('f')", {"FILE": "in"}), ("writefile('f', 1)", {"FILE": "out", "...": "a = 2"}):
        line = run("-e", f"SELECT {function}").stderr.splitlines()[-1]
        for name, value in {"TABLE": "t", "COLUMN": "b", **names}.items():
            line = line.replace(name, value)
        line = line.replace("dqshell ", f"{shlex.join(command())} ")
        subprocess.run(
            line, shell=True, env=surroundings(DQSHELL_SERVERS=cluster.addresses[0]), timeout=LIMIT, check=True
        )
    assert Path("out").read_bytes() == Path("in").read_bytes()


@pytest.mark.parametrize(
    ("option", "shown"),
    [
        ("-echo", "SELECT 1, 2;\n1|2\n"),
        ("--echo-all", "SELECT 1, 2;\n1|2\n"),
        ("-F;", "1X2\n"),
        ("-separator ;", "1X2\n"),
        ("-R ;", "1|2X"),
        ("-0", "1|2\0"),
        ("-z", "1\x002\n"),
    ],
)
def test_the_hint_for_an_option_does_what_that_would(option, shown, run):
    done = run(*option.split(), stdin="SELECT 1, 2;\n")
    assert (done.code, done.stdout) == (2, "")
    first_line, options = re.findall("`(.*?)`", done.stderr)
    assert run(stdin=f"{first_line}\nSELECT 1, 2;\n").stdout == shown
    assert run(*shlex.split(options.replace("SQL", "'SELECT 1, 2;'"))).stdout == shown


@pytest.mark.parametrize(
    "word", "-echo -eqp -escape -explain -headers -heap -safe -stats -verbose -version -vfs -yes -append".split()
)
def test_a_word_with_one_dash_is_not_split(word):
    done = within("shop", word)
    assert (done.code, done.stdout, done.stderr) == (2, "", Facts(f"no option {word}", "hint"))


def test_attached_values_and_joined_letters_still_work(run):
    for words in ["-eSELECT 1"], ["-qyeSELECT 1"], ["-flist", "-eanalyze", "-e", "SELECT 1"], ["-e", "-- x\nSELECT 1"]:
        done = run(*words)
        assert (done.code, done.stdout) == (0, "1\n"), done
    assert run("--log", "-echo", "-e", "SELECT 1").code == 0


def test_a_variable_of_psql_is_neither_run_nor_created(run, database):
    for words in ["-v", "n=1", database], [database, "-v", "n=1"], ["-vn=1"], ["-v", "n=1", "CREATE TABLE x (a)"]:
        done = run(*words, stdin="SELECT :n;\n")
        assert (done.code, done.stderr) == (2, Facts("--param n=1")), done
    assert run("-v", "ON_ERROR_STOP=1", database).stderr == Facts("--keep-going")


def test_a_database_may_be_named_like_a_variable(run, database):
    name = re.sub(r"\W", "_", database) + "=1"
    assert run("sql", "-v", name, "CREATE TABLE x (a)").code == 0
    assert run(name, "SELECT count(*) FROM x").stdout == "0\n"


def test_letters_that_mean_something_else_in_psql_are_explained():
    assert within("-e", "shop").stderr == Facts(".echo on")
    assert within("-e", "-f", "x.sql", "shop").stderr == Facts(".echo on")
    done = within("-h", "db.invalid", "shop")
    assert (done.code, done.stderr, within("-h", "shop").stderr) == (2, Facts("-s HOST:PORT"), "")
