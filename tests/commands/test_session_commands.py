"""Dot-commands about the session: where it is, what it has done, what is kept."""

import re
import threading
import time
from io import StringIO
from pathlib import Path
from types import SimpleNamespace

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.errors.classes import Cancelled
from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from tests.addresses import NOBODY
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.interrupt import listening
from tests.limits import AT_ONCE, LIMIT
from tests.memory import Shell, console, said


@pytest.fixture(autouse=True)
def data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    return tmp_path


def test_show_tells_where_the_session_is(shell: Shell) -> None:
    text = shell.run("SELECT 1;\n.show\n")
    session = shell.interpreter.session
    assert f"    database: {session.database}\n" in text
    assert f"        node: {session.node}\n" in text
    assert " transaction: idle\n" in text
    assert '   separator: "|" "\\n"\n' in text


def test_last_tells_what_became_of_statements(shell: Shell) -> None:
    shell.interpreter.options.keeps_going = True
    shell.run("CREATE TABLE t (a); INSERT INTO t VALUES (1), (2); SELEC; BEGIN; DELETE FROM t;")
    shell.interpreter.options.keeps_going = False
    rows = [line.split("|") for line in shell.run(".last\n").splitlines()]
    assert [(row[1], row[4], row[5]) for row in rows] == [
        ("applied", "", "CREATE TABLE t (a)"),
        ("applied", "2", "INSERT INTO t VALUES (1), (2)"),
        ("not applied", "", "SELEC"),
        ("pending", "", "BEGIN"),
        ("pending", "2", "DELETE FROM t"),
    ]
    assert shell.run("ROLLBACK;\n.last 2\n").splitlines()[0].split("|")[1] == "not applied"


def test_use_goes_on_with_another_database(shell: Shell) -> None:
    before = shell.interpreter.session.database
    shell.run(f"CREATE TABLE here (a);\n.use {before}-other\n")
    assert shell.run(".tables\n") == ""
    assert shell.run(f".databases\n.use {before}\n.tables\n").split() == ["main:", f"{before}-other", "r/w", "here"]


def test_timeout_is_how_long_another_writer_is_waited_for(shell: Shell) -> None:
    with shell.interpreter.session.elsewhere(shell.interpreter.session.database) as other:
        shell.run("CREATE TABLE t (a);")
        other.run("BEGIN IMMEDIATE")
        shell.interpreter.session.limits.busy = LIMIT
        begun = time.monotonic()
        shell.run(".timeout 10\nINSERT INTO t VALUES (1);")
        assert time.monotonic() - begun < AT_ONCE
    assert "database is locked" in shell.errors


def test_a_transaction_is_not_left_behind(shell: Shell) -> None:
    shell.run("BEGIN;\n.use other\n")
    assert "not allowed inside a transaction" in shell.errors
    assert shell.interpreter.session.transaction.is_open


def test_connect_goes_to_the_servers_that_are_named(shell: Shell) -> None:
    addresses = shell.interpreter.session.addresses
    shell.run(f".connect {addresses[0]} elsewhere\n")
    assert shell.errors == ""
    assert shell.interpreter.session.database == "elsewhere"
    assert shell.interpreter.session.node in addresses
    shell.run(".connect not:an:address\n")
    assert "error: " in shell.errors
    shell.run(".connect sandbox\n")
    assert "with -C" in shell.errors


def test_connect_that_fails_leaves_a_person_where_they_were_and_a_script_nowhere(shell: Shell) -> None:
    addresses, missing = shell.interpreter.session.addresses, NOBODY
    shell.interpreter.run(f".connect {missing}")
    assert "no node answers" in shell.errors
    assert shell.interpreter.session.addresses == addresses
    shell.run(f".connect {missing}\n")
    assert shell.interpreter.session.addresses == [missing]


def test_a_script_that_is_read_at_the_prompt_does_not_go_on_where_it_was_not_to_be(
    shell: Shell, tmp_path: Path
) -> None:
    (tmp_path / "a.sql").write_text(f".bail off\n.connect {NOBODY}\nDELETE FROM t;\n")
    shell.run(f"CREATE TABLE t (a); INSERT INTO t VALUES (1);\n.read {tmp_path}/a.sql\n")
    assert shell.errors.count("no node answers") == 2
    assert "--resume-from" not in shell.errors


def test_reconnect_goes_on_without_what_belonged_to_the_connection(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a); INSERT INTO t VALUES (1); CREATE TEMP TABLE t (b, a);")
    assert "INSERT INTO t VALUES(1);" in shell.run(".dump t\n"), "a dump is of what lasts"
    shell.interpreter.session.reconnect("the leader left")
    shell.run(f".use {shell.interpreter.session.database}\nDELETE FROM t;")
    assert shell.errors == Facts("lost", "CREATE TEMP TABLE t (b, a)", "was not run")
    assert shell.run(".reconnect\nDELETE FROM t;\nSELECT count(*) FROM t;\n") == "0\n"


def test_connect_takes_a_dsn_too(shell: Shell) -> None:
    address = shell.interpreter.session.addresses[0]
    shell.run(f".connect dqlite://{address}/elsewhere\n")
    assert shell.interpreter.session.database == "elsewhere"
    shell.run(f".connect dqlite://{address}/elsewhere?cert=x\n")
    assert "the URL cannot set 'cert'" in shell.errors


def test_connect_by_name_takes_the_settings_of_that_cluster_and_stays_read_only(shell: Shell, tmp_path: Path) -> None:
    config, console = tmp_path / "config.toml", shell.interpreter.console
    place = f"servers = {list(shell.interpreter.session.addresses)}\ndatabase = 'elsewhere'"
    config.write_text(
        f"[clusters.prod]\n{place}\nread_only = true\n[clusters.lab]\n{place}\n"
        f"[clusters.down]\nservers = '{NOBODY}'\nfresh = true"
    )
    console.environment.variables = {"DQSHELL_CONFIG": str(config)}
    for typed, reached in ("prod", "prod"), ("lab", "lab"), ("down", "lab"):
        assert shell.interpreter.run(f".connect {typed}") == (typed == reached)
        session = shell.interpreter.session
        assert (console.cluster, session.database, session.readonly) == (reached, "elsewhere", True)
        assert (console.environment.choices.options["cluster"], console.must_be_fresh) == (reached, False)
    session.close()


def test_indexes_are_listed_of_one_table_or_all(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a UNIQUE); CREATE TABLE u (a); CREATE INDEX by_a ON u (a);")
    assert shell.run(".indexes\n").split() == ["by_a", "sqlite_autoindex_t_1"]
    assert shell.run(".indexes u\n").split() == ["by_a"]


def test_settings_are_shown_and_changed(shell: Shell) -> None:
    assert "     confirm: on\n" in shell.run(".set\n")
    assert shell.run(".set confirm off\n.set confirm\n") == "     confirm: off\n"
    assert shell.run(".set exactly_once on\n.set exactly_once\n") == "exactly_once: on\n"
    assert shell.interpreter.session.exactly_once
    assert shell.run(".set exactly_once off\n.set exactly_once\n") == "exactly_once: off\n"


def test_a_query_is_saved_and_run_with_arguments(shell: Shell, data: Path) -> None:
    shell.run("SELECT 'last';\n.save plain\n.save add SELECT ?1 + ?2, ?3;\n")
    assert shell.run(".run plain\n") == "last\n"
    assert shell.run(".run add 1 2 'some text'\n") == "3|some text\n"
    assert [line.split()[0] for line in shell.run(".run\n").splitlines()] == ["add", "plain"]
    kept = data / "dqshell" / "queries" / "add.sql"
    assert kept.read_text() == "SELECT ?1 + ?2, ?3;\n"
    assert kept.stat().st_mode & 0o777 == 0o600
    said(shell.interpreter.console.environment.stderr)
    shell.run(".run nothing\n")
    assert "there is no query 'nothing'. The saved queries are: 'add', 'plain'" in shell.errors


def test_an_argument_that_is_missing_is_not_null(shell: Shell, data: Path) -> None:
    shell.run("CREATE TABLE t (a); INSERT INTO t VALUES (1);\n.save set UPDATE t SET a = ?2 WHERE a = ?1;\n")
    for given in ("", "1", "1 2 3"):
        shell.run(f".run set {given}\n")
        assert shell.errors == Facts("set", "2 arguments", len(given.split()))
    assert shell.run("SELECT a FROM t;") == "1\n"
    assert shell.run(".parameter set ?2 5\n.parameter set ?1 1\n.run set\nSELECT a FROM t;") == "5\n"


@pytest.mark.parametrize(
    ("sql", "arguments", "shown"),
    [
        (":a, :b", "b=5 a=x", "'x',5"),
        (":a, @b, ?", "1 @b=NULL 3", "1,NULL,3"),
        (":a, $a", "a='5'", "'5','5'"),
        (":a, :b", 'a=app=web "b=two words"', "'app=web','two words'"),
        (":a, :b", "\"'b=5'\" http://x/?y=1", "'b=5','http://x/?y=1'"),
        (":a, :b", """a="New York" b='two words'""", "'New York','two words'"),
        (":a, :b", """a="5" b='5'""", "5,'5'"),
        ("?, ?2", "app=web c=", "'app=web','c='"),
    ],
)
def test_an_argument_may_name_its_parameter(sql: str, arguments: str, shown: str, shell: Shell, data: Path) -> None:
    assert shell.run(f".mode quote\n.save q SELECT {sql}\n.run q {arguments}\n") == f"{shown}\n", shell.errors


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [("1 bb=2", "no parameter 'bb'"), ("1 b:text=2", "'b:text'"), ("a=1 a=2", "two values"), ("b=1", "2 arguments")],
)
def test_a_name_that_does_not_fit_is_no_value(arguments: str, reason: str, shell: Shell, data: Path) -> None:
    assert (shell.run(f".save q SELECT :a, :b\n.run q {arguments}\n"), shell.errors) == ("", Facts(reason))


@pytest.mark.parametrize("line", [".backup x.db", ".restore x.db", f".dump {NOBODY}"])
def test_without_a_database_nothing_is_copied(line: str, cluster: Sandbox) -> None:
    with Session(cluster.addresses, None) as session:
        interpreter = Interpreter(session, console())
        interpreter.run(line)
        assert "no database was chosen" in said(interpreter.console.environment.stderr)


def test_shell_runs_a_command_and_tells_how_it_ended(shell: Shell, tmp_path: Path) -> None:
    shell.run(f".shell echo 'two  words' > {tmp_path}/out\n.system exit 3\n")
    assert (tmp_path / "out").read_text() == "two  words\n"
    assert "exit code 3" in shell.errors


def test_watch_goes_on_until_it_fails(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a);")
    addresses, database = shell.interpreter.session.addresses, shell.interpreter.session.database

    def drop_it() -> None:
        stdout = shell.interpreter.console.environment.stdout
        assert isinstance(stdout, StringIO)
        wait_until(lambda: stdout.getvalue().count("row|0") >= 2, "it has not looked twice")
        with Session(addresses, database) as another:
            another.run("DROP TABLE t")

    dropping = threading.Thread(target=drop_it)
    dropping.start()
    lines = shell.run(".watch 0.1 SELECT 'row', count(*) FROM t;\n").splitlines()
    dropping.join()
    assert (len(lines) >= 2, set(lines)) == (True, {"row|0"})
    assert "no such table" in shell.errors


@pytest.mark.parametrize("mode", ["list", "csv", "tsv", "json", "jsonl", "insert", "html"])
@pytest.mark.parametrize("watch", [".watch 1 SELECT 7 AS n", "\\watch 1"])
def test_watch_keeps_its_time_out_of_the_results(shell: Shell, monkeypatch, tmp_path, mode: str, watch: str) -> None:
    def press(_seconds):
        raise Cancelled

    monkeypatch.setattr("dqshell.commands.prompt.watching.clock", SimpleNamespace(sleep=press))
    once = shell.run(f".mode {mode}\nSELECT 7 AS n;\n")
    assert shell.run(f"{watch}\n") == once
    assert re.search(r"-- \d\d:\d\d:\d\d", shell.errors)
    assert shell.run(f".output {tmp_path}/seen\n{watch}\n") == ""
    shell.run(".output\n")
    assert (tmp_path / "seen").read_bytes().decode() == once


def test_a_command_that_ends_first_after_ctrl_c_is_only_interrupted(shell: Shell, monkeypatch) -> None:
    def end(process):
        code = process.wait()
        interrupts.note()
        return code

    monkeypatch.setattr("dqshell.commands.prompt.program_commands.wait_for_end", end)
    with listening():
        shell.run(".shell kill -KILL $$\n")
    errors = shell.errors
    assert "exit code" not in errors
    assert "interrupted" in errors
