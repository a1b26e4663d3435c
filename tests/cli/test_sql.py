"""SQL reaches the cluster from arguments, from files and from a pipe, and results alone go to stdout."""

import os
import subprocess
from pathlib import Path
from typing import BinaryIO

import pytest

from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY, NOBODY_ELSE
from tests.cli.program import MANY, Running, command, dqshell, surroundings, within
from tests.facts import Facts
from tests.limits import LIMIT

pytestmark = pytest.mark.slow


def test_statements_come_from_arguments_and_then_from_options_and_files_in_their_order(
    servers: str, database: str, tmp_path: Path
) -> None:
    script = tmp_path / "script.sql"
    script.write_text("INSERT INTO t VALUES ('file');\nSELECT * FROM t")
    done = dqshell(
        *("-s", servers, "--read", str(script), "-e", "INSERT INTO t VALUES ('option')"),
        *(database, "CREATE TABLE t (a)", "INSERT INTO t VALUES ('argument'); SELECT 'one;two', 3"),
        *("-e", ".print halfway"),
    )
    assert done.stdout == "one;two|3\nargument\nfile\nhalfway\n"
    assert (done.code, done.stderr) == (0, "")
    again = dqshell("-s", servers, "-e", "--\nSELECT 1", "--read", str(script), "-e", "SELECT 2", database)
    assert again.stdout == "1\nargument\nfile\noption\nfile\n2\n", "in the order in which they were given"


def test_a_script_comes_through_a_pipe(servers: str, database: str) -> None:
    done = dqshell(
        *("-s", servers, database),
        stdin="CREATE TABLE t (a);\n"
        "BEGIN; INSERT INTO t VALUES (1),\n (2);\nCOMMIT;\n"
        ".mode csv\nSELECT a, 'x,y' FROM t;\n"
        "SELECT 'a\n.mode list\nb', x'', NULL -- the last one lacks its semicolon",
    )
    assert (done.code, done.stderr) == (0, "")
    assert done.bytes == b'1,"x,y"\r\n2,"x,y"\r\n"a\n.mode list\nb","",\r\n'


def test_nothing_at_all_is_fine(servers: str, database: str) -> None:
    assert within("-s", servers, database, "CREATE TABLE t (a)").code == 0
    for text in ("", ";;;\n", "-- only\n/* comments */ ;"):
        for done in (within("-s", servers, database, stdin=text.encode()), within("-s", servers, database, "-e", text)):
            assert (done.code, done.stdout, done.stderr) == (0, "", "")


def test_headers_are_off_unless_asked_for(servers: str, database: str) -> None:
    query = "SELECT 1 AS one, 2 AS two"
    assert within("-s", servers, database, query).stdout == "1|2\n"
    assert within("-s", servers, "-H", database, query).stdout == "one|two\n1|2\n"
    assert within("-s", servers, database, query, "--headers", "--format=csv").bytes == b"one,two\r\n1,2\r\n"


@pytest.mark.parametrize("name", ["nodes", "history", "leader", "transfer", "sql", "sandbox"])
def test_a_database_may_be_called_like_a_command(name: str, servers: str) -> None:
    done = within("-s", servers, "sql", name, "CREATE TABLE IF NOT EXISTS t (a)", "SELECT count(*) FROM t")
    assert (done.stdout, done.stderr, done.code) == ("0\n", "", 0)
    assert within("sql", "-s", servers, name, ".tables").stdout == "t\n"


def test_a_command_does_not_wait_for_an_open_pipe_although_a_database_has_its_name(cluster, tmp_path):
    variables = {"DQSHELL_SERVERS": cluster.addresses[0], "XDG_STATE_HOME": str(tmp_path)}
    for sql in "CREATE TABLE IF NOT EXISTS t (a)", "SELECT * FROM t":
        assert dqshell("sql", "report", sql, **variables).code == 0
    with Running("report", **variables) as run:
        assert run.stdout.readline().startswith(b"# dqshell report")


def test_a_strange_name_is_just_a_name(servers: str) -> None:
    for name in ("../up.db", "a/b", "-dash", "two words", "é", "'"):
        done = within("-s", servers, "--", name, "CREATE TABLE IF NOT EXISTS t (a)", ".tables")
        assert (done.stdout, done.stderr, done.code) == ("t\n", "", 0)


def test_servers_and_database_may_come_from_the_environment(servers: str, database: str, tmp_path: Path) -> None:
    variables = {"DQSHELL_SERVERS": servers, "DQSHELL_DATABASE": database}
    assert within("-e", "SELECT 'both'", **variables).stdout == "both\n"
    assert within("another", "SELECT 'one'", **variables).stdout == "one\n"
    assert within(stdin=b"SELECT 'script'", **variables).stdout == "script\n"
    assert within("leader", **variables).stdout.strip() in servers.split(",")
    variables["XDG_STATE_HOME"] = str(tmp_path)  # other tests may have found a cluster with this member
    assert within("-s", NOBODY, "-e", "SELECT 1", **variables).code == 3, "an option beats the environment"


def test_servers_may_come_from_a_cluster_yaml(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text("".join(f"- ID: {node.id}\n  Address: {node.address}\n  Role: 0\n" for node in cluster.nodes))
    assert within("-s", f"file://{path}", database, "SELECT 1").stdout == "1\n"
    assert within(f"--servers=file://{path}", "leader").stdout.strip() in cluster.addresses
    path.write_text(path.read_text() + f"- ID: 0\n  Address: {NOBODY}\n  Role: 0\n- ID: 9\n  Address: {NOBODY_ELSE}\n")
    done = within("-s", f"file://{path}", "nodes")
    assert done.stderr == Facts(f"notice: {path}: {NOBODY} has the id 0")
    assert done.stderr == Facts(f"node 9 at {NOBODY_ELSE}", "no member with both")
    path.write_text("- Adress: n1.invalid:9001\n")
    done = within("-s", f"file://{path}", database, "SELECT 1")
    assert (done.code, done.stderr) == (2, f"error: {path}: node 1 has no Address\n")
    done = within("-s", f"file://{tmp_path}/none.yaml", "nodes")
    assert (done.code, done.stderr) == (2, f"error: cannot read {tmp_path}/none.yaml: no such file or directory\n")


def test_neither_the_locale_nor_a_missing_buffer_makes_a_difference(servers: str, database: str) -> None:
    script = "SELECT 'Łódź', CAST(x'80ff' AS TEXT), CAST(x'c328' AS TEXT), '\N{GRINNING FACE}';\nSELECT 'é' AS \"ü\";"
    plain = dqshell("-s", servers, "-H", database, stdin=script)
    assert plain.code == 0
    assert plain.bytes.splitlines()[1] == "Łódź|".encode() + b"\x80\xff|\xc3(|" + "\N{GRINNING FACE}".encode()
    for variables in ({"LC_ALL": "C"}, {"LC_ALL": "POSIX", "PYTHONUTF8": "0"}, {"PYTHONUNBUFFERED": "1"}):
        assert dqshell("-s", servers, "-H", database, stdin=script, **variables).bytes == plain.bytes


def test_results_and_everything_else_never_mix(servers: str, database: str) -> None:
    done = dqshell("-s", servers, database, "--keep-going", stdin="SELECT 1;\nSELEC;\nSELECT 2;\n.nope\nSELECT 3;")
    assert done.stdout == "1\n2\n3\n"
    assert done.stderr.startswith(
        'error: line 2: near "SELEC": syntax error (code 1); not applied\n  SELEC\n  ^\nerror: line 4: '
    )
    assert done.code == 1


def writing_to(output: BinaryIO, *arguments: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(
        command(*arguments),
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=subprocess.PIPE,
        env=surroundings(),
        check=False,
        timeout=LIMIT,
    )


def test_an_output_that_nobody_reads_ends_it_silently(servers: str, database: str) -> None:
    for arguments in (["nodes"], ["sql", "--help"], [database, ".help"]):
        reader, writer = os.pipe()
        os.close(reader)  # before the program starts, so that its first write fails
        with open(writer, "wb") as output:
            done = writing_to(output, "-s", servers, *arguments)
        assert (done.returncode, done.stderr) == (-13, b""), arguments


def test_an_output_that_is_full_is_an_error_and_not_silence(servers: str, database: str) -> None:
    commands = [database, "SELECT 1"], [database, MANY + "SELECT n FROM c"], ["nodes"]
    for arguments in (*(["-s", servers, *words] for words in commands), ["--help"]):
        with open("/dev/full", "wb") as full:
            done = writing_to(full, *arguments)
        assert (done.returncode, done.stderr) == (1, b"error: cannot write standard output: no space left on device\n")


def test_closed_streams_are_no_obstacle(servers: str, database: str) -> None:
    def run(redirection: str, sql: str) -> subprocess.CompletedProcess[bytes]:
        words = command("-s", servers, database, sql)
        return subprocess.run(
            ["bash", "-c", f'"$@" {redirection}', "bash", *words],
            capture_output=True,
            env=surroundings(),
            check=False,
            timeout=LIMIT,
        )

    assert run("<&-", "CREATE TABLE t (a); SELECT 1").stdout == b"1\n"
    assert run(">&-", "INSERT INTO t VALUES (1)").returncode == 0
    assert run("2>&-", "INSERT INTO t VALUES (2); SELEC").returncode == 1
    assert run("<&- >&- 2>&-", "INSERT INTO t VALUES (3)").returncode == 0
    assert run("", "SELECT * FROM t").stdout == b"1\n2\n3\n"


def test_sql_alone_runs_on_the_usual_database(servers: str, database: str) -> None:
    known = {"DQSHELL_SERVERS": servers, "DQSHELL_DATABASE": database}
    assert dqshell("CREATE TABLE t (a)", ".tables", **known).stdout.split() == ["t"]
    done = dqshell("SELECT 1", DQSHELL_SERVERS=servers)
    assert (done.code, done.first) == (2, Facts("error: 'SELECT 1' is not", "a database"))


def test_the_first_word_may_be_a_server(servers: str, database: str) -> None:
    one = servers.partition(",")[0]
    within("-s", servers, database, "CREATE TABLE t (a)")
    for first in (one, servers, f"dqlite://{one}"):
        assert dqshell(first, database, "SELECT 7").stdout == "7\n"
    assert dqshell(one, database, "SELECT 7", DQSHELL_SERVERS=NOBODY).stdout == "7\n"
    assert dqshell(one, "SELECT 7", DQSHELL_DATABASE=database).stdout == "7\n"
    done = dqshell(one, "nodes")
    assert done.code == 2
    assert f"hint: Type:\n  dqshell -s {one} nodes\n" in done.stderr
    assert dqshell(one).first == "error: no database given"


def test_a_database_may_be_called_like_a_server(servers: str, database: str) -> None:
    name = f"{database}:9001"
    assert within("-s", servers, name, "CREATE TABLE t (a)").code == 0
    assert dqshell(name, "SELECT count(*) FROM t", DQSHELL_SERVERS=servers).stdout == "0\n"
    assert dqshell(name, DQSHELL_SERVERS=servers, stdin="SELECT count(*) FROM t;\n").stdout == "0\n"
