"""What people look for in the history, what it keeps from a terminal, and an undo through the pipe on real nodes."""

import json
import os
import sqlite3
from contextlib import closing
from datetime import UTC, datetime
from io import BytesIO, StringIO
from itertools import count
from pathlib import Path
from time import time

import pytest

from dqshell.applications import by_name
from dqshell.cli.main import run
from dqshell.render.value_text import cell_width
from dqshell.sql.script import FAILED_UNDO
from dqshell.system.environment import Environment
from tests.cli.program import SETTLED, Finished, within
from tests.conftest import ClusterFactory
from tests.data_directory.build import SIZE, command
from tests.facts import Facts
from tests.memory import Shell
from tests.tools.archive.recorded_node import RecordedNode
from tests.tools.history.recorded import recorded_home

pytestmark = pytest.mark.slow

LXD = by_name("lxd")
TABLES = {
    "nodes": "id INTEGER PRIMARY KEY, name, heartbeat",
    "config": "id INTEGER PRIMARY KEY, key, value",
    "profiles": "id INTEGER PRIMARY KEY, name, data",
}
BEAT = "UPDATE nodes SET heartbeat = heartbeat + 1"
STATEMENTS = (
    "INSERT INTO nodes VALUES (1, 'one', 0)",  # entry 2
    "INSERT INTO config VALUES (1, 'core.trust_password', 'hunter2')",
    "UPDATE config SET value = 'hunter3'",
    f"""INSERT INTO profiles VALUES (1, 'Web', CAST('{{"a":1}}' AS BLOB)), (2, '{"漢" * 70}', '{"x" * 300}')""",
    "DELETE FROM profiles WHERE id = 1",  # entry 6
    BEAT,
    "DELETE FROM profiles",
    BEAT,
    BEAT,
)


@pytest.fixture
def home(tmp_path: Path) -> str:
    assert LXD
    tables = [f"CREATE TABLE {name}({TABLES.get(name, 'a')})" for name in sorted({*LXD.signs[0], *TABLES})]
    home, _ = recorded_home(tmp_path, tables, *STATEMENTS)
    return str(home)


def history(home: object, *words: str) -> Finished:
    return within("history", "library", "--directory", str(home), *words)


def on_terminal(home: str, *words: str) -> Finished:
    stdout, stderr = StringIO(), StringIO()
    environment = Environment(BytesIO(), stdout, stderr, SETTLED)
    environment.stdout_is_terminal = True
    code = run(["history", "library", "--directory", home, *words], environment)
    return Finished(stdout.getvalue().encode(), stderr.getvalue().encode(), int(code))


def entries(done: Finished) -> list[int]:
    return sorted({int(line.split()[0]) for line in done.stdout.splitlines()})


@pytest.mark.parametrize(
    ("words", "found"),
    [
        ("--grep WEB", [5, 6]),
        ('--grep "a":1', [5, 6]),
        ("--only delete", [6, 8]),
        ("--only delete --grep web --last 1", [6]),
        ("--only update --only schema --heartbeats", [1, 4, 7, 9, 10]),
        ("--without profiles --without CONFIG --since 2", [2]),
        ("--last 2", [6, 8]),
        ("--table nodes --since 3", [7, 9, 10]),
    ],
)
def test_changes_are_selected(home: str, words: str, found: list[int]) -> None:
    assert entries(history(home, *words.split())) == found


def test_heartbeats_are_left_out_with_a_notice_but_not_for_programs(home: str) -> None:
    assert history(home).stderr == Facts("heartbeat updates", 3, "--heartbeats")
    assert json.loads(history(home, "-f", "json").stdout)[-1]["entry"] == 10


def test_a_long_search_shows_its_progress_on_a_terminal(home: str, monkeypatch: pytest.MonkeyPatch) -> None:
    seconds = count()
    monkeypatch.setattr("dqshell.system.clock.monotonic", lambda: next(seconds))  # each entry takes one
    monkeypatch.setattr("dqshell.tools.history.history._MAX_HELD_STEPS", 0)

    def screen(*words: str, is_terminal: bool = True) -> str:
        both = StringIO()
        environment = Environment(BytesIO(), both, both, {**SETTLED, "TERM": "xterm"})
        environment.stdout_is_terminal = environment.stderr_is_terminal = is_terminal
        assert run(["history", "library", "--directory", home, "--grep", "web", *words], environment) == 0
        return both.getvalue()

    shown = screen()
    assert shown.index("entry 2 of 1 to 10: 10%") < shown.index("delete profiles 1") < shown.index("entry 7 of")
    assert not any("reading" in line.rpartition("\r\x1b[K")[2] for line in shown.split("\n"))  # each was cleared
    assert "reading" not in screen("-q") + screen(is_terminal=False)
    assert "reading" not in screen("-f", "json").partition("[{")[2]  # it would overwrite a row whose line is open


def test_a_mistyped_table_gives_a_warning(home: str) -> None:
    done = history(home, "--table", "profile")
    assert (done.code, done.stderr) == (0, Facts("warning", "no table 'profile'", "'profiles'"))
    done = history(home, "--table", "config", "--since", "9")
    assert (done.code, done.stderr) == (0, Facts("no changes"))


def test_the_summary_has_the_busiest_tables_and_rows_first(home: str) -> None:
    rows = json.loads(history(home, "--summary", "--since", "2", "-f", "json").stdout)
    assert rows[0] == {"table": "nodes", "key": None, "entries": 4, "changes": 4, "bytes": 4 * SIZE}
    assert next(one for one in rows if one["key"]) == {**rows[0], "key": "1"}


def test_lines_fit_a_terminal_and_show_json_as_text(home: str) -> None:
    shown = on_terminal(home).stdout
    assert max(map(cell_width, shown.splitlines())) <= 80
    assert """b'{"a":1}'""" in shown


@pytest.mark.parametrize("words", [(), ("-f", "json"), ("-f", "line"), ("--undo", "4")])
def test_secrets_reach_a_terminal_only_on_request(home: str, words: tuple[str, ...]) -> None:
    done = on_terminal(home, *words)
    assert ("hunter" in done.stdout, done.stderr) == (False, Facts("--show-secrets"))
    assert "hunter2" in on_terminal(home, *words, "--show-secrets").stdout


@pytest.mark.parametrize("words", [(), ("-f", "json"), ("-f", "csv"), ("--grep", "password")])
def test_secrets_reach_a_pipe_only_on_request(home: str, words: tuple[str, ...]) -> None:
    done = history(home, "-q", *words)
    assert ("hunter" in done.stdout, "(secret)" in done.stdout, done.stderr) == (False, True, Facts("--show-secrets"))
    assert "hunter2" in history(home, *words, "--show-secrets").stdout


def test_the_sql_of_an_undo_is_never_masked(home: str) -> None:
    script = history(home, "--undo", "4").stdout
    assert ("hunter2" in script, "(secret)" in script) == (True, False)


def test_a_masked_secret_is_seen_to_change(home: str) -> None:
    assert "value '(secret)' -> '(another secret)'" in on_terminal(home, "--since", "4", "--until", "4").stdout


def test_a_range_is_taken_back_without_its_heartbeats(home: str) -> None:
    done = history(home, "--undo", "6..9")
    assert (done.stdout.count("INTO profiles"), "nodes" in done.stdout, done.stderr) == (
        2,
        False,
        Facts("heartbeat updates"),
    )
    assert "UPDATE OR IGNORE nodes" in history(home, "--undo", "10").stdout
    for words in ("--undo", "6..x"), ("--undo", "6..99"), ("--partial",):
        assert history(home, *words).code == 2


def test_only_entries_whose_time_is_in_the_span_are_listed(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    begin = round(time()) - 9000
    times = [datetime.fromtimestamp(begin + 60 * minute, UTC) for minute in range(10)]
    statements = ["CREATE TABLE t AS SELECT '' at, 0 n", *(f"UPDATE t SET at = '{one}'" for one in times)]
    statements.insert(4, "UPDATE t SET n = 1")  # entry 5, between the minutes 2 and 3
    os.utime(home.write(1, [database.run(one) or b"" for one in statements]), (begin + 540, begin + 540))
    os.utime(home.path / "metadata1", (begin, begin))
    done = history(home, "--since", f"@{begin + 179}", "--until", f"@{begin + 300}")
    assert (entries(done), done.stderr) == ([6, 7, 8], Facts("entry 5", "estimates"))
    assert entries(history(home, "--until", f"@{begin + 300}", "--last", "1")) == [8]


def test_an_entry_that_cannot_be_read_hides_no_later_one(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    tables = database.run("CREATE TABLE t(a)", "CREATE TABLE u(a)") or b""
    home.write(1, [tables, command("library", [2], [bytes(SIZE)]), database.run("INSERT INTO u VALUES (7)") or b""])
    done = history(home, "-f", "json", "--since", "2")
    assert [(one["entry"], one["change"]) for one in json.loads(done.stdout)] == [(2, "unreadable"), (3, "insert")]
    assert (done.code, done.stderr) == (1, Facts("entry 2"))
    assert history(home, "--undo", "2..3").stdout == f"{FAILED_UNDO};\n"


@pytest.mark.parametrize("words", [("77",), ("1", "--table", "t"), ("1", "--directory", "/nowhere")])
def test_the_reader_of_a_refused_undo_fails_too(tmp_path: Path, shell: Shell, words: tuple[str, ...]) -> None:
    home, _ = recorded_home(tmp_path, "CREATE TABLE t(a)")
    sql = history(home, "--undo", *words).stdout
    shell.run(sql)
    assert (shell.interpreter.finish(), shell.errors) == (1, Facts("nothing was undone"))
    with closing(sqlite3.connect(":memory:")) as other, pytest.raises(sqlite3.Error, match="nothing was undone"):
        other.executescript(sql)
    assert history(home, "-f", "json", "--undo", *words).stdout == ""


def test_a_node_says_how_far_it_reaches_and_counts_what_it_cannot_tell(tmp_path: Path) -> None:
    node = RecordedNode(tmp_path)
    node.fill(40)
    node.save(11)
    done = history(node.path, "--table", "books", "--key", "999", "--last", "1")
    assert (done.stdout, done.stderr) == ("", Facts("may be missing", "complete from entry 31"))


@pytest.mark.slow
def test_an_undo_through_the_pipe_is_whole_or_nothing(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    [node] = cluster.nodes

    def sql(script: str, *options: str) -> Finished:
        return within("-q", "-s", node.address, "library", *options, stdin=script)

    def commit(script: str) -> str:
        assert sql(f"BEGIN; {script}; COMMIT;", "--yes").code == 0
        return str(entries(history(node.home, "--last", "1"))[0])

    state = "SELECT * FROM users; SELECT * FROM grants; SELECT name FROM sqlite_master ORDER BY 1;"
    commit(
        "CREATE TABLE users(id INTEGER PRIMARY KEY, name UNIQUE, n, at DATETIME); CREATE TABLE old AS SELECT 1 a;"
        "CREATE TABLE grants(id INTEGER PRIMARY KEY, user REFERENCES users ON DELETE CASCADE);"
        "CREATE TRIGGER g AFTER INSERT ON grants BEGIN UPDATE users SET n = n + 1 WHERE id = new.user; END;"
        "INSERT INTO users VALUES (1, 'ann', 0, NULL), (2, 'bob', 0, NULL); INSERT INTO grants VALUES (1, 1), (2, 2)"
    )
    before = sql(state).stdout
    first = commit("DELETE FROM users WHERE id = 2")
    last = commit("INSERT INTO users(name) VALUES ('guest'); DROP TABLE old; CREATE TABLE new AS SELECT 2 b")
    now = sql(state).stdout
    for options in (), ("--keep-going",):
        done = sql(history(node.home, "--undo", first).stdout, *options)
        assert (done.code, done.stdout, sql(state).stdout) == (1, Facts("users 2"), now)
    done = sql(history(node.home, "--undo", first, "--partial").stdout)
    assert (done.code, done.stdout, sql(state).stdout) == (1, Facts("users 2", "grants 2"), now)
    done = sql(history(node.home, "--undo", last, "--undo", first).stdout)
    assert (done.code, done.stdout, sql(state).stdout) == (0, "", before)
