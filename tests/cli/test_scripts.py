"""Long scripts: one transaction of all, where to go on, parameters, and what is said to whom."""

import json
import re
import subprocess
import threading
from io import StringIO
from pathlib import Path

import pytest

from dqshell.cli.main import run
from dqshell.sandbox.local import Sandbox
from dqshell.system.environment import Environment
from tests.addresses import NOBODY
from tests.cli.program import COUNTING, Running, command, dqshell, surroundings, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, mend, transfer
from tests.facts import Facts
from tests.limits import LIMIT
from tests.memory import Answers, said
from tests.screen import Screen

pytestmark = pytest.mark.slow

DUMP = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nINSERT INTO t VALUES ({0});\nCOMMIT;\n"


@pytest.fixture
def table(servers: str, database: str) -> str:
    """The database, in which there is a table t (a UNIQUE)."""
    assert within("-s", servers, database, "CREATE TABLE t (a UNIQUE)").code == 0
    return database


def test_of_several_statements_the_one_that_failed_is_named(servers: str, table: str) -> None:
    insert = "INSERT INTO t VALUES (1)"
    done = within("-s", servers, table, insert, insert)
    error = "error: UNIQUE constraint failed: t.a (code 2067); not applied"
    assert done.stderr.splitlines() == [error, f"  {insert}", Facts("earlier statements stay applied")]
    assert within("-s", servers, table, insert).stderr == done.first + "\n", "there is only that one"


def test_a_script_may_choose_its_exit_code_and_read_what_a_command_says(servers: str, table: str) -> None:
    script = ".read '|echo \"SELECT 5;\"'\n.read '|exit 4'\n.exit 3\nSELECT 6;\n"
    done = within("-s", servers, "--keep-going", table, stdin=script.encode())
    assert (done.code, done.stdout, done.stderr) == (3, "5\n", "error: line 2: 'exit 4' ended with 4\n")
    assert within("-s", servers, table, ".exit 256").code == 1


def test_parameters_come_from_options(servers: str, table: str) -> None:
    options = ("--param", "id=7", "--param", "name=O'Neill", "--param=4:sql=x'00ff'")
    done = within("-s", servers, *options, table, "SELECT :id + 1, @name, $id, hex(?4), typeof(:id)")
    assert (done.stdout, done.stderr) == ("8|O'Neill|7|00FF|integer\n", "")
    script = b"INSERT INTO t VALUES (:id);\nDELETE FROM t WHERE a <> $id;\n.print :id\nSELECT a FROM t;\n"
    assert within("-s", servers, *options, table, stdin=script).stdout == ":id\n7\n"
    done = within("-s", servers, "--param", "id", table, "SELECT 1")
    assert done.code == 2
    assert "NAME=VALUE" in done.stderr
    done = within("-s", servers, "--param", "id:text=7", "--param", "no:null", table, "SELECT typeof(:id), typeof(:no)")
    assert done.stdout == "text|null\n"


def test_without_a_value_for_each_parameter_no_statement_is_sent(servers: str, table: str) -> None:
    statements = ("INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (:nme)")
    done = within("-s", servers, "--param", "name=Zoe", table, *statements)
    assert (done.code, done.stdout) == (2, "")
    assert "error: :nme has no value; not applied\n" in done.stderr
    assert within("-s", servers, table, "SELECT count(*) FROM t").stdout == "0\n"
    done = within("-s", servers, table, ".parameter set :nme 5", *statements, "SELECT sum(a) FROM t")
    assert (done.code, done.stdout) == (0, "6\n")


def test_one_transaction_of_several_dumps(servers: str, table: str, tmp_path: Path) -> None:
    files = []
    for number in (1, 2):
        files += ["--read", str(tmp_path / f"{number}.sql")]
        (tmp_path / f"{number}.sql").write_text(DUMP.format(number))
    done = within("-s", servers, "--transaction", *files, table)
    assert (done.code, done.stdout) == (0, "")
    assert done.stderr.splitlines() == [Facts("notice: BEGIN and COMMIT", "skipped", "--transaction")]
    (tmp_path / "2.sql").write_text(DUMP.format(4) + DUMP.format(1))
    (tmp_path / "1.sql").write_text(DUMP.format(3))
    done = within("-s", servers, "--transaction", "-q", *files, table)
    assert done.code == 1
    assert done.first.startswith(f"error: {tmp_path}/2.sql: line 7: UNIQUE constraint failed")
    done = within("-s", servers, "--transaction", *files, table)
    assert done.stderr.splitlines()[-1] == Facts("notice", "was rolled back", "nothing", "was applied")
    assert within("-s", servers, table, "SELECT a FROM t ORDER BY a").stdout == "1\n2\n"


def test_what_contradicts_one_transaction_is_refused(servers: str, table: str) -> None:
    done = within("-s", servers, "--transaction", table, stdin=b"INSERT INTO t VALUES (1);\nROLLBACK;\n")
    assert (done.code, done.first) == (1, Facts("error: line 2: ROLLBACK is refused", "--transaction"))
    assert within("-s", servers, "--transaction", "--keep-going", table, "SELECT 1").code == 2
    assert within("-s", servers, table, "SELECT count(*) FROM t").stdout == "0\n"
    script = b"SAVEPOINT a; INSERT INTO t VALUES (1); ROLLBACK TO a; RELEASE a; INSERT INTO t VALUES (2);"
    assert within("-s", servers, "--transaction", table, stdin=script).code == 0
    assert within("-s", servers, table, "SELECT a FROM t").stdout == "2\n"


def test_the_one_transaction_is_in_the_database_that_the_script_uses(servers: str, table: str) -> None:
    elsewhere = f"{table}-other"
    script = f".use {elsewhere}\nCREATE TABLE there (a);\n"
    assert within("-s", servers, "--transaction", table, stdin=script).code == 0
    assert [within("-s", servers, name, ".tables").stdout for name in (table, elsewhere)] == ["t\n", "there\n"]


def test_a_script_that_leaves_with_an_exit_code_of_its_own_applies_nothing_of_its_transaction(
    servers: str, table: str
) -> None:
    done = within("-s", servers, "--transaction", table, stdin=b"INSERT INTO t VALUES (1);\n.exit 9\n")
    assert (done.code, done.first) == (9, Facts("notice", "was rolled back", "nothing", "was applied"))
    assert within("-s", servers, "--transaction", table, stdin=b"INSERT INTO t VALUES (2);\n.exit 0\n").code == 0
    assert within("-s", servers, table, "SELECT a FROM t").stdout == "2\n"


@pytest.mark.parametrize("option", [["--transaction"], ["--resume-from", "2"]])
def test_what_is_for_a_script_is_refused_at_a_prompt(option: list[str], servers: str, table: str) -> None:
    environment = Environment(Answers(b""), StringIO(), StringIO(), {})
    assert run(["-s", servers, *option, table], environment) == 2
    assert said(environment.stderr) == f"error: {option[0]} is only for scripts, not for the prompt\n"


def test_a_version_in_the_file_is_part_of_the_one_transaction(servers: str, table: str) -> None:
    script = ("PRAGMA user_version=5", "INSERT INTO t VALUES (1)", "INSERT INTO nowhere VALUES (1)")
    assert within("-s", servers, "--transaction", table, *script).code == 1
    assert within("-s", servers, table, "PRAGMA user_version").stdout == "0\n"
    assert within("-s", servers, "--transaction", table, *script[:2]).code == 0
    assert within("-s", servers, table, "PRAGMA user_version").stdout == "5\n"


def test_a_leader_that_dies_takes_the_one_transaction_along(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, "db", "CREATE TABLE t (a)").code == 0
    with Running("-s", servers, "--transaction", "db") as running:
        running.say("INSERT INTO t VALUES (1);\nSELECT 'inserted';\n")
        assert running.stdout.read(1) == b"i"
        cluster.kill(leader_of(cluster))
        running.say("INSERT INTO t VALUES (2);\n")
        done = running.finish()
    assert done.code == 4
    assert "nothing of it was applied" in done.stderr
    assert "--resume-from" not in done.stderr
    mend(cluster)
    assert within("-s", servers, "db", "SELECT count(*) FROM t").stdout == "0\n"


@pytest.mark.timing
@pytest.mark.slow
def test_where_nobody_confirms_the_one_commit_it_is_unknown(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=200)  # the leader leads on for 3 s, in which the COMMIT must arrive
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, "db", "CREATE TABLE t (a)").code == 0
    with Running("-s", servers, "--transaction", "db") as running:
        running.say("INSERT INTO t VALUES (1);\nSELECT 'inserted';\n")
        assert running.stdout.read(1) == b"i"
        for number in {1, 2, 3} - {leader_of(cluster)}:
            cluster.pause(number)
        done = running.finish()
    assert done.code == 5
    assert done.first.endswith("outcome UNKNOWN")


def test_queries_that_are_sent_ahead_are_not_run_again_when_their_node_dies(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    script = tmp_path / "script.sql"
    quick = "SELECT 0 WHERE 0;" * 20  # queries are sent ahead only after a quick answer, and the first one connects
    huge = "SELECT a.n, zeroblob(500) FROM t a, t b, t c"  # a recursive query would not be sent ahead
    script.write_text(f"{quick}SELECT 1;\n{huge};\nSELECT 'later';\nSELECT 'last';\n")
    assert within("-s", servers, "db", f"CREATE TABLE t AS {COUNTING} SELECT n FROM c LIMIT 1000").code == 0
    with Running("-s", servers, "--read", str(script), "db") as running:
        shown = b""
        while not shown.startswith(b"1\n1|"):
            shown += running.stdout.read(1 << 16)
        cluster.kill(leader_of(cluster))
        done = running.finish()
    assert (done.code, "later" in done.stdout) == (4, False)
    assert done.first == Facts("2 later queries")
    assert re.search(r"line 2: .*; the result is incomplete", done.first)


@pytest.mark.slow
def test_scripts_of_many_queries_do_not_notice_that_leadership_moves(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    servers = ",".join(cluster.addresses)
    numbers = range(20_000)
    with Running("-s", servers, "db") as running:
        feeder = threading.Thread(target=running.say, args=("".join(f"SELECT {n};\n" for n in numbers),))
        feeder.start()
        shown = b""
        for part in (1_000, 40_000, 80_000):
            while len(shown) < part:
                shown += running.stdout.read(1 << 16)
            leader = leader_of(cluster)
            transfer(cluster, leader, leader % 3 + 1)
        feeder.join()
        done = running.finish()
    assert done.code == 0, done
    assert shown.decode() + done.stdout == "".join(f"{n}\n" for n in numbers)


def test_after_a_lost_leader_the_input_goes_on_where_the_message_says(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    script = (
        ".mode csv\nCREATE TABLE t (a);\nINSERT INTO t VALUES (1);\nBEGIN;\nINSERT INTO t VALUES (2);\nSELECT 'x y';\n"
    )
    rest = "INSERT INTO t VALUES (3);\nCOMMIT;\nSELECT a, 'x y' FROM t ORDER BY a;\n"
    with Running("-s", servers, "db") as running:
        running.say(script)
        assert running.stdout.read(1) == b'"'
        cluster.kill(leader_of(cluster))
        running.say(rest)
        done = running.finish()
    assert done.code == 4
    found = re.search(r"--resume-from (\d+)", done.stderr)
    assert found is not None
    assert found[1] == "4", "the transaction's first statement is not the one to go on from"
    mend(cluster)
    again = within("-s", servers, "db", "--resume-from", found[1], stdin=(script + rest).encode())
    assert (again.code, again.stdout) == (0, '"x y"\r\n1,"x y"\r\n2,"x y"\r\n3,"x y"\r\n')


def test_where_the_input_goes_on_all_is_set_and_nothing_is_done_twice(servers: str, table: str, tmp_path: Path) -> None:
    results, once, shell = (tmp_path / name for name in ("results", "once", "shell"))
    results.write_text("before\n")
    once.write_text("whole\n")
    script = (
        f".parameter set :a 7\n.once {once}\nSELECT 1;\n.shell echo x >> {shell}\n.output {results}\n.print no\n"
        f".use {table}2\nCREATE TABLE t (a);\nINSERT INTO t VALUES (:a);\nSELECT a FROM t;\n"
    )
    done = within("-s", servers, table, "--resume-from", "8", stdin=script.encode())
    assert (done.code, done.stdout) == (0, ""), done
    assert (results.read_text(), once.read_text(), shell.exists()) == ("before\n7\n", "whole\n", False)
    assert within("-s", servers, f"{table}2", "SELECT a FROM t").stdout == "7\n"
    within("-s", servers, table, "--resume-from", "3", stdin=script[: script.index(".shell")].encode())
    assert once.read_text() == "1\n", "that was for this statement"


def test_foreign_keys_are_not_left_on_unawares_in_the_one_transaction(servers: str, table: str) -> None:
    schema = "CREATE TABLE p (a PRIMARY KEY); CREATE TABLE c (a REFERENCES p ON DELETE CASCADE);"
    rows = "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1);"
    assert within("-s", servers, table, schema + rows).code == 0
    off = "PRAGMA foreign_keys=OFF; DELETE FROM p; INSERT INTO p VALUES (1); PRAGMA foreign_keys=ON;"
    done = within("-s", servers, "--transaction", table, "SELECT 1 FROM t", off)
    assert (done.code, "has no effect inside the one transaction" in done.stderr) == (1, True), done
    assert within("-s", servers, "--transaction", table, off, off).code == 0, "it is off already"
    assert within("-s", servers, table, "SELECT * FROM c").stdout == "1\n"


def test_statements_are_counted_through_files_that_read_files(servers: str, table: str, tmp_path: Path) -> None:
    inner, outer = tmp_path / "inner.sql", tmp_path / "outer.sql"
    inner.write_text("INSERT INTO t VALUES (2);\nINSERT INTO t VALUES (3);\n")
    outer.write_text(f"INSERT INTO t VALUES (1);\n.read {inner}\nINSERT INTO t VALUES (4);\nSELEC;\n")
    done = within("-s", servers, "--errors", "json", "--read", str(outer), table)
    assert json.loads(done.stderr)["statement"] == 6
    assert within("-s", servers, table, "DELETE FROM t").code == 0
    assert within("-s", servers, "--resume-from", "4", "--read", str(outer), table).code == 1
    assert within("-s", servers, table, "SELECT a FROM t ORDER BY a").stdout == "3\n4\n"
    assert within("-s", servers, "--resume-from", "0", table, "SELECT 1").code == 2
    done = within("-s", servers, "--resume-from", "3", table, "SELECT 1")
    assert (done.code, done.stderr) == (0, Facts("notice: no statement", "statement 3"))


def test_errors_are_objects_for_a_program(servers: str, table: str, tmp_path: Path) -> None:
    script = b"SELECT 1;\nINSERT INTO t VALUES (1), (1);\n"
    done = within("-s", servers, "--errors=json", "--keep-going", table, stdin=script + b"SELEC;\n")
    first, second, notice = map(json.loads, done.stderr.splitlines())
    assert (first["line"], first["statement"], first["outcome"], first["code"]) == (2, 2, "not applied", 2067)
    assert (second["message"], second["sql"]) == ('near "SELEC": syntax error', "SELEC")
    assert notice == {"level": "notice", "message": Facts("2 of 3 statements failed")}
    for arguments in (["-s", NOBODY, "db", "SELECT 1"], ["db"], ["-s", "nonsense:", "nodes"]):
        done = within("--errors", "json", *arguments, XDG_STATE_HOME=str(tmp_path))  # where no cluster is remembered
        assert json.loads(done.stderr)["exit_code"] == done.code
    for script in (b".mode nonsense\n", b"SELECT '\0';\n", b"\xff\n", b"SELECT 'open"):
        done = within("--errors", "json", "-s", servers, table, stdin=script)
        assert (done.code, json.loads(done.stderr)["exit_code"], json.loads(done.stderr)["line"]) == (1, 1, 1)
    assert within("--errors", "xml", "-s", servers, table, "SELECT 1").code == 2
    done = within("--errors=json", "-s", servers, table, "SELECT 1", "NOPE")
    assert (json.loads(done.stderr)["statement"], json.loads(done.stderr)["line"]) == (2, None)
    done = within("import", "--errors", "json", "--nonsense")
    assert (json.loads(done.stderr)["exit_code"], json.loads(done.stderr)["outcome"]) == (2, None)


def test_what_cannot_be_written_is_not_committed_either(servers: str, table: str, tmp_path: Path) -> None:
    script = tmp_path / "s.sql"
    script.write_text("INSERT INTO t VALUES (77);\nSELECT 1;\n")
    line = [*command("-s", servers, "--transaction", table), "--read", str(script)]
    with open("/dev/full", "wb") as full:
        done = subprocess.run(line, stdout=full, stderr=subprocess.PIPE, env=surroundings(), check=False, timeout=LIMIT)
    assert done.returncode == 1
    assert done.stderr.decode() == Facts("line 2", "cannot write standard output: no space left", "rolled back")
    assert within("-s", servers, table, "SELECT count(*) FROM t WHERE a = 77").stdout == "0\n"


def test_quiet_says_errors_only_and_verbose_says_who_was_asked(servers: str, table: str) -> None:
    script = b"SELEC;\nSELEC;\n"
    quiet = within("-s", servers, "-q", "--keep-going", table, stdin=script)
    assert "notice" not in quiet.stderr
    assert quiet.stderr.count("error: ") == 2
    verbose = within("-s", servers, "-v", table, "SELECT 1")
    assert verbose.stdout == "1\n"
    assert verbose.stderr.startswith("detail: looked for the leader: 127.0.0.1:")
    assert "leads" in verbose.stderr


def test_the_log_holds_all_that_could_have_been_said(servers: str, table: str, tmp_path: Path) -> None:
    log = tmp_path / "log"
    for _ in range(2):
        done = within("-s", servers, "-q", "--log", str(log), table, f"INSERT INTO t VALUES (x'{'ab' * 99}', 1)")
        assert done.code == 1
    text = log.read_text()
    lines = text.splitlines()
    assert all(re.match(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d[+-]\d{4} (error|detail): |    ", line) for line in lines)
    assert text.count(" error: table t has 1 columns but 2 values were supplied") == 2
    assert text.count("looked for the leader") == 2
    assert "abab" not in text
    done = within("-s", servers, "--log", str(tmp_path / "no" / "log"), table, "SELECT 1")
    assert (done.code, done.stdout) == (2, "")


def test_the_log_holds_what_ended_a_command(servers: str, tmp_path: Path) -> None:
    log = tmp_path / "log"
    for words in (
        ["remove", "--yes", "nope", "--log", str(log)],
        [f"--log={log}", "backup", "nodb", str(tmp_path / "x")],
    ):
        log.unlink(missing_ok=True)
        done = within("-s", servers, *words)
        assert done.code != 0
        assert f" {done.first}\n" in log.read_text()
    done = within("-s", servers, "leader", "--log", str(tmp_path / "no" / "log"))
    assert (done.code, done.first) == (2, f"error: cannot write {tmp_path}/no/log: no such file or directory")


def test_the_editor_gets_every_character_whatever_the_locale(cluster: Sandbox, database: str) -> None:
    ascii = {"LC_ALL": "POSIX", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    words = "-s", cluster.addresses[0], database, "SELECT 'ü€';", ".edit"
    done = dqshell(*words, EDITOR="sed -i s/ü/ä/", **ascii)
    assert (done.code, done.stdout) == (0, "ü€\nSELECT 'ä€';\nä€\n"), done


def test_progress_is_shown_on_a_terminal_and_gone_at_the_end(servers: str, table: str, tmp_path: Path) -> None:
    seen = tmp_path / "seen"
    script = tmp_path / "long.sql"
    script.write_text(f".shell sleep 1.1\n.shell until [ -e {seen} ]; do sleep 0.05; done\nSELECT 'the end';")
    words = command("-s", servers, "-f", "list", "--read", str(script), table)
    with Screen(words, surroundings(TERM="xterm"), tmp_path) as screen:
        shown = re.compile(r"long\.sql: \d+% of 0\.0 MB, \d+ statements, \d+/s, \d+ s left$")
        screen.wait_for(lambda: bool(shown.search(screen.lines[-1])), "progress")
        seen.touch()
        screen.wait_for(lambda: screen.lines[:2] == ["the end", ""], "the end, and nothing else")
    done = dqshell("-s", servers, "--read", str(script), table)
    assert (done.code, done.stderr) == (0, "")


@pytest.mark.parametrize("size", [3 << 20, (1 << 20) - 1, 1 << 20, (1 << 20) + 1])
def test_a_very_long_line_is_a_line_like_others(size: int, servers: str, database: str) -> None:
    text = "é" + "\N{GRINNING FACE}" * (size // 4)
    script = f"SELECT length('{text}') AS n; SELECT 2;\nSELECT 3; SELEC;\n"
    done = within("-s", servers, database, stdin=script.encode())
    assert done.stdout == f"{len(text)}\n2\n3\n", done
    assert done.first.startswith('error: line 2: near "SELEC"')


@pytest.mark.slow
def test_very_many_statements_on_one_line_need_no_memory(servers: str, database: str) -> None:
    statements = "SELECT 1;" * 300_000
    done = dqshell("-s", servers, database, "--resume-from", "299999", stdin=statements)
    assert (done.code, done.stdout) == (0, "1\n1\n")


def test_a_dot_command_that_does_not_end_is_refused(servers: str, database: str) -> None:
    done = within("-s", servers, database, stdin=b"SELECT 1;\n.print " + b"x" * (2 << 20) + b"\nSELECT 2;\n")
    assert (done.code, done.stdout) == (1, "1\n")
    assert done.first == Facts("error: line 2", "dot-command", "longer than 1 MiB")


def test_bad_text_in_a_very_long_line_is_found(servers: str, database: str) -> None:
    done = within("-s", servers, database, stdin=b"SELECT 1;\nSELECT '" + b"x" * (2 << 20) + b"\xff';\n")
    assert done.code == 1
    assert done.first == Facts("error: line 2: not valid UTF-8", "0xff")


def to_a_full_disk(servers, database, script, *options):
    """Run a script whose results cannot be written. Returns the exit code, and the errors."""
    line = command("-s", servers, "--errors", "json", *options, database)
    with open("/dev/full", "wb") as full:
        done = subprocess.run(
            line, input=script.encode(), stdout=full, stderr=subprocess.PIPE, env=surroundings(), check=False
        )
    said = [json.loads(line) for line in done.stderr.splitlines()]
    return done.returncode, [message for message in said if message["level"] == "error"]


LONG_RESULT = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 50000) SELECT n FROM c;"


@pytest.mark.sampled(2)
@pytest.mark.parametrize("options", [(), ("--keep-going",)])
@pytest.mark.parametrize("query", ["SELECT 1;", LONG_RESULT, f"SELECT 1;\nSELECT 2;\n{LONG_RESULT}"])
@pytest.mark.parametrize("around", [("", ""), ("BEGIN; INSERT INTO t VALUES (500);", "COMMIT;")])
def test_a_script_whose_output_is_full_can_be_resumed_as_its_error_says(servers, table, around, query, options):
    within("-s", servers, table, "DELETE FROM t")
    script = "\n".join(["INSERT INTO t VALUES (1);", around[0], query, around[1], "INSERT INTO t VALUES (20);\n"])
    code, [error] = to_a_full_disk(servers, table, script, *options)
    assert code == 1
    # A short result may stay in the buffer, so it depends on the timing which statement notices the failure.
    assert error["message"] in [Facts("no space left", f"done before: {word}") for word in ("statement", "statements")]
    assert within("-s", servers, table, "--resume-from", str(error["resume_from"]), stdin=script.encode()).code == 0
    assert within("-s", servers, table, "SELECT sum(a) FROM t").stdout == ("521\n" if around[0] else "21\n")


def test_a_write_whose_echo_cannot_be_written_is_called_applied(servers, table):
    code, [error] = to_a_full_disk(servers, table, ".echo on\nINSERT INTO t VALUES (77);\n")
    assert (code, error["outcome"], error["line"]) == (1, "applied", 2)
    assert within("-s", servers, table, "SELECT count(*) FROM t WHERE a = 77").stdout == "1\n"


def test_a_full_output_does_not_replace_the_exit_code_of_an_earlier_failure(servers, table):
    code, errors = to_a_full_disk(servers, table, ".print text\nPRAGMA optimize;\n")
    assert code == 7
    assert [error["exit_code"] for error in errors] == [7, 1]
