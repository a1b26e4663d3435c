"""Ctrl-C is obeyed at once, whatever goes on, and what became of the statement is said."""

import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.frozen import TABLE, frozen_with
from tests.cli.program import COUNTING, MANY, Running, command, surroundings
from tests.conftest import ClusterFactory, server_version
from tests.driver.nodes import bytes_waiting_for, leader_of, leads, mend, wait_until
from tests.facts import Facts
from tests.limits import AT_ONCE, LIMIT

pytestmark = pytest.mark.slow


TRANSACTION = "CREATE TABLE IF NOT EXISTS t (a);\nBEGIN;\nINSERT INTO t VALUES (1);"


@pytest.mark.parametrize("pause", [0, 0.5], ids=["at once", "when the pipe is full"])
def test_while_rows_stream(cluster: Sandbox, database: str, pause: float) -> None:
    with Running("-s", cluster.addresses[0], database, MANY + "SELECT n FROM c") as running:
        assert running.stdout.readline() == b"1\n"
        time.sleep(pause)
        running.interrupt()
        seconds, done = running.seconds_to_finish()
    assert done.code == 130
    assert done.first.startswith("error: interrupted; the result is incomplete")
    assert seconds < AT_ONCE
    # Whole lines only, and in order.
    lines = done.stdout.splitlines()
    assert lines == [str(number) for number in range(2, len(lines) + 2)]


def test_while_rows_stream_in_a_transaction_which_is_lost_by_that(cluster: Sandbox, database: str) -> None:
    script = f"CREATE TABLE t (a); BEGIN; INSERT INTO t VALUES (1); {MANY} SELECT n FROM c"
    with Running("-s", cluster.addresses[0], database, script) as running:
        assert running.stdout.readline() == b"1\n"
        running.interrupt()
        _, done = running.seconds_to_finish()
    assert done.code == 130
    assert done.first == Facts("transaction", "lost", "nothing")


def test_while_the_first_row_is_awaited_for_which_the_node_may_go_on(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    with Running("-s", cluster.addresses[0], "db") as running:
        running.begin("")
        running.say(f"{COUNTING} SELECT count(*) FROM c;\n")
        time.sleep(0.5)
        running.interrupt()
        _, done = running.seconds_to_finish()
    assert done.code == 130
    assert "may go on running the statement" in done.stderr
    assert "goes on with" not in done.stderr, "that is not certain, and is said once"
    assert ("answers nothing else" in done.stderr) == (server_version() <= (1, 18, 2))


@pytest.mark.servers(since="1.18.2")
def test_while_the_rows_of_a_write_are_awaited_whose_commit_was_not_sent(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    with Running("-s", cluster.addresses[0], "--wait", "3", "db") as running:
        running.begin("CREATE TABLE t AS SELECT 1 AS a;")
        running.say(f"UPDATE t SET a = 2 RETURNING ({COUNTING} SELECT count(*) FROM c);\n")
        time.sleep(0.5)
        running.interrupt()
        done = running.finish()
    assert (done.code, "UNKNOWN" in done.stderr) == (130, False), done
    cluster.kill(1)  # the statement never ends
    cluster.start(1)
    with Session(cluster.addresses, "db") as session:
        assert session.run("SELECT a FROM t").fetchall() == [(1,)]


def test_while_a_script_is_awaited(cluster: Sandbox, database: str) -> None:
    with Running("-s", cluster.addresses[0], database) as running:
        running.begin("")
        running.interrupt()
        seconds, done = running.seconds_to_finish()
    assert (done.code, done.stdout) == (130, "")
    assert seconds < AT_ONCE


@pytest.mark.parametrize(
    ("before", "statement", "signals"),
    [
        (TABLE, "INSERT INTO t VALUES (1)", [signal.SIGINT]),
        (TABLE, "CREATE TABLE another (a)", [signal.SIGINT]),
        (TRANSACTION, "COMMIT", [signal.SIGINT]),
        (TABLE, "INSERT INTO t VALUES (1)", [signal.SIGTERM]),  # as systemd and timeout(1) send it
        (TABLE, "INSERT INTO t VALUES (1)", [signal.SIGINT] * 20),  # as where another program gets it, and hands it on
    ],
    ids=["insert", "create", "commit", "sigterm", "several at once"],
)
def test_during_a_write_the_outcome_is_unknown(
    before: str, statement: str, signals: list[signal.Signals], fresh_cluster: ClusterFactory
) -> None:
    with frozen_with(f"{statement};\nSELECT 'not reached';\n", fresh_cluster(1), before=before) as running:
        for number in signals:
            running.interrupt(number)
        seconds, done = running.seconds_to_finish()
    assert (done.code, done.stdout) == (5, "")
    assert seconds < AT_ONCE
    assert done.first.startswith(f"error: line {len(before.splitlines()) + 2}: interrupted while waiting")
    assert done.first.endswith("; outcome UNKNOWN")
    assert statement in done.stderr


@pytest.mark.parametrize(
    ("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, -signal.SIGTERM), (signal.SIGHUP, -signal.SIGHUP)]
)
def test_in_a_transaction_nothing_of_it_was_applied(
    number: signal.Signals, code: int, fresh_cluster: ClusterFactory
) -> None:
    cluster = fresh_cluster(1)
    with frozen_with("INSERT INTO t VALUES (2);\nCOMMIT;\n", cluster, before=TRANSACTION) as running:
        running.interrupt(number)
        _, done = running.seconds_to_finish()
    assert done.code == code
    assert "nothing of it was applied" in done.first
    mend(cluster)
    with Session(cluster.addresses, "db") as session:
        assert [row for page in session.run("SELECT * FROM t").pages for row in page] == []


def test_while_a_leader_is_looked_for(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(2)
    survivor = leader_of(cluster)
    cluster.kill(3 - survivor)
    wait_until(lambda: not leads(cluster.addresses[survivor - 1]), "it leads without a majority")
    for arguments in (["db", "SELECT 1"], ["db"], ["leader"]):
        with Running("-s", ",".join(cluster.addresses), "--wait", "100", *arguments) as running:
            running.say("SELECT 1;\n")
            wait_until(running.has_begun_to_ask, "it does not look for a leader")
            running.interrupt()
            seconds, done = running.seconds_to_finish()
        assert (done.code, done.stdout) == (130, "")
        assert seconds < AT_ONCE


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, -signal.SIGTERM)])
def test_a_write_is_known_to_be_applied_if_its_answer_comes_within_a_moment(
    number: signal.Signals, code: int, fresh_cluster: ClusterFactory
) -> None:
    cluster = fresh_cluster(1)
    script = "INSERT INTO t VALUES (1);\nINSERT INTO t VALUES (2);\n"
    with frozen_with(script, cluster, before=TABLE) as running:
        running.interrupt(number)
        time.sleep(0.1)
        cluster.resume(1)
        _, done = running.seconds_to_finish()
    with Session(cluster.addresses, "db") as session:
        assert session.run("SELECT a FROM t").fetchall() == [(1,)]
    assert done.code == code, done
    assert "interrupted after this statement" in done.first, done
    assert "--resume-from 6" in done.stderr, done


@pytest.mark.timing
@pytest.mark.parametrize("options", [(), ("--exactly-once", "-y")])
def test_an_interrupt_of_the_last_statement_that_is_applied_all_the_same_has_ended_nothing(
    options: tuple[str, ...], fresh_cluster: ClusterFactory
) -> None:
    """Whoever ran it again, because of an exit code, would have it twice."""
    cluster = fresh_cluster(1)
    with frozen_with("INSERT INTO t VALUES (1);\n", cluster, *options, before=TABLE) as running:
        running.stdin.close()
        running.process.stdin = None
        running.interrupt(signal.SIGTERM)
        time.sleep(0.1)
        cluster.resume(1)
        _, done = running.seconds_to_finish()
    with Session(cluster.addresses, "db") as session:
        assert session.run("SELECT a FROM t").fetchall() == [(1,)]
    assert (done.code, done.stderr) == (0, "")


def test_a_signal_that_comes_when_all_was_applied_does_not_look_as_if_it_had_ended_that(
    fresh_cluster: ClusterFactory,
) -> None:
    cluster = fresh_cluster(1)
    [address] = cluster.addresses
    with Running("-s", address, "--exactly-once", "-y", "db") as running:
        running.begin("CREATE TABLE t (a);\nINSERT INTO t VALUES (1);")
        cluster.pause(1)
        running.say(".quit\n")
        wait_until(lambda: bytes_waiting_for(address) > 16, "the session does not end")
        running.interrupt(signal.SIGTERM)
        _, done = running.seconds_to_finish()
    assert done.code == 0
    assert "error" not in done.stderr  # but a notice may name the rows that no majority has confirmed


def test_sigterm_in_the_background_of_a_shell_where_ctrl_c_is_ignored(cluster: Sandbox, database: str) -> None:
    words = command("-s", cluster.addresses[0], database, MANY + "SELECT n FROM c")
    with subprocess.Popen(
        ["sh", "-c", 'trap "" INT; exec "$@"', "sh", *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env=surroundings(),
    ) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"1\n"
        process.send_signal(signal.SIGINT)
        process.send_signal(signal.SIGTERM)
        _, stderr = process.communicate(timeout=LIMIT)
    assert process.returncode == -signal.SIGTERM
    assert stderr.startswith(b"error: interrupted"), stderr


@pytest.mark.sampled(4)
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.parametrize("watched", [".watch 0.1 SELECT 'begun'", ".nodes --watch 0.1"])
@pytest.mark.parametrize("options", [[], ["--transaction"], ["--keep-going"]])
def test_sigterm_ends_the_whole_script_in_a_watch_as_ctrl_c_does(
    number: signal.Signals, watched: str, options: list[str], cluster: Sandbox, database: str
) -> None:
    script = ["CREATE TABLE t (a);", "INSERT INTO t VALUES (1);", watched, "INSERT INTO t VALUES (2);"]
    with Running("-s", cluster.addresses[0], *options, database, *script) as running:
        assert running.stdout.readline()
        running.interrupt(number)
        _, done = running.seconds_to_finish()
    assert (done.code in (-number, 128 + number), "error: interrupted" in done.stderr) == (True, True), done
    with Session(cluster.addresses, database, create=True) as session:
        tables = session.run("SELECT name FROM sqlite_schema").fetchall()
        assert tables == ([] if options == ["--transaction"] else [("t",)])
        if tables:
            assert session.run("SELECT a FROM t").fetchall() == [(1,)]


WATCH = ".watch 100 SELECT 'begun'"


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ([WATCH], 0),
        ([f"{WATCH}\n.quit\n"], 0),
        ([f"{WATCH}\n\\q\nSELECT never;\n"], 0),
        ([f"{WATCH}\n.EX 9\n"], 9),
        ([WATCH, ".quit 0"], 0),
    ],
    ids=["nothing", "quit", "psql", "abbreviated", "next argument"],
)
def test_ctrl_c_is_the_usual_end_of_a_watch_that_nothing_follows(
    arguments: list[str], code: int, cluster: Sandbox, database: str
) -> None:
    with Running("-s", cluster.addresses[0], database, *arguments) as running:
        assert running.stdout.readline()
        running.interrupt(signal.SIGINT)
        _, done = running.seconds_to_finish()
    assert (done.code, re.sub(r"-- [\d:]{8}", "", done.stderr).strip()) == (code, ""), "it shows only the time"


@pytest.mark.parametrize(("later", "code"), [("", 0), (".quit\n", 0), (".print ran\n", 130), (".qiut\n", 130)])
def test_after_a_watch_the_input_that_arrives_later_decides(
    later: str, code: int, cluster: Sandbox, database: str
) -> None:
    with Running("-s", cluster.addresses[0], database) as running:
        running.say(f"{WATCH}\n")
        assert running.stdout.readline()
        running.interrupt(signal.SIGINT)
        with pytest.raises(subprocess.TimeoutExpired):
            running.process.wait(0.3)
        running.say(later)
        done = running.finish()
    assert (done.code, "ran" in done.stdout) == (code, False), done


@pytest.mark.parametrize("way", ["piped", "nested", "piped after a nested script", "before the pipe"])
def test_ctrl_c_in_a_watch_commits_no_transaction_whose_input_it_may_have_cut_off(
    way: str, cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    """The same Ctrl-C ends the program that writes to the pipe."""
    script = f"CREATE TABLE t (a);\n{WATCH}\n"
    (tmp_path / "script").write_text(script)
    arguments, piped = {
        "piped": ([], script),
        "nested": ([], f".read {tmp_path}/script\n"),
        "piped after a nested script": ([], f".read /dev/null\n{script}"),
        "before the pipe": (["-e", script, "--read", "-"], ""),
    }[way]
    with Running("-s", cluster.addresses[0], database, "--transaction", *arguments) as running:
        running.say(piped)
        assert running.stdout.readline()
        running.interrupt(signal.SIGINT)
        done = running.finish()
    assert (done.code, done.stderr) == (130, Facts("interrupted")), done
    assert ("one printf" in done.stderr) == (way != "before the pipe"), done
    with Session(cluster.addresses, database, create=True) as session:
        assert session.run("SELECT name FROM sqlite_schema").fetchall() == []


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupt_ends_a_script_that_keeps_going_though_something_is_unknown(
    number: signal.Signals, fresh_cluster: ClusterFactory
) -> None:
    script = "INSERT INTO t VALUES (1);\nINSERT INTO t VALUES (2);\n.print afterwards\n"
    with frozen_with(script, fresh_cluster(1), "--keep-going", before=TABLE) as running:
        running.interrupt(number)
        seconds, done = running.seconds_to_finish()
    assert (done.code, done.stdout) == (5, ""), done
    assert done.stderr.count("error:") == 1, done
    assert seconds < AT_ONCE


def test_an_import_says_where_to_go_on_when_it_is_ended(cluster: Sandbox, database: str) -> None:
    options = ("--table", "t", "-H", "--batch", "1000")
    with Session(cluster.addresses, database) as session:
        session.run("CREATE TABLE t (a, b)")  # a pipe for a new table is read to its end first
    with Running("import", "-s", cluster.addresses[0], *options, database, "-") as running:
        running.say("a,b\n" + "1,2\n" * 50_000)
        with Session(cluster.addresses, database, create=True) as session:
            # It must wait for input. On a busy machine, a signal during a commit makes the outcome unknown.
            wait_until(lambda: _stays_partly_filled(session), "the import does not come to rest")
        running.interrupt(signal.SIGTERM)
        _, done = running.seconds_to_finish()
    assert done.code == -signal.SIGTERM
    assert "error: interrupted. Work done before" in done.stderr
    assert "hint: To resume" in done.stderr
    assert "--skip " in done.stderr


def _stays_partly_filled(session: Session) -> bool:
    try:
        before = session.run("SELECT count(*) FROM t").fetchall()
        time.sleep(1)
        return before != [(0,)] and session.run("SELECT count(*) FROM t").fetchall() == before
    except Error:
        return False


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    "words",
    [
        ["transfer", "-y"],
        ["drain", "{follower}", "-y"],
        ["assign", "{follower}", "standby", "-y"],
        ["weight", "{follower}", "1"],
        ["describe", "{leader}"],
        ["health"],
        ["nodes"],
        ["backup", "db", "copy.db"],
        ["leader"],
    ],
    ids=lambda words: str(words[0]),
)
def test_while_an_administration_command_waits_for_a_frozen_cluster(
    words: list[str], fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster(3)
    leader = leader_of(cluster)
    follower = leader % 3 + 1
    names = {"leader": cluster.addresses[leader - 1], "follower": cluster.addresses[follower - 1]}
    for number in (1, 2, 3):
        cluster.pause(number)
    arguments = [word.format(**names) for word in words]
    with Running(*arguments[:1], "-s", ",".join(cluster.addresses), "--timeout", "100", *arguments[1:]) as running:
        wait_until(running.has_begun_to_ask, "it does not ask")
        time.sleep(0.3)
        begun = time.monotonic()
        running.interrupt()
        running.process.wait(LIMIT)
        assert time.monotonic() - begun < AT_ONCE
        done = running.finish()
    assert (done.code, done.stdout) == (130, "")


STARTING = """
import _signal as signal, dqshell.start

def handle(number, handler, real=signal.signal):
    before = real(number, handler)
    print("begun", flush=True)
    return before

signal.signal = handle
dqshell.start.main()
"""


@pytest.mark.sampled(3)
@pytest.mark.parametrize("milliseconds", range(0, 200, 20))
def test_while_the_program_starts(milliseconds: int) -> None:
    """From its first line on: before, it is Python that starts."""
    with subprocess.Popen(
        [sys.executable, "-c", STARTING, "-s", NOBODY, "db"],
        env=surroundings(),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as process:
        assert process.stdout is not None
        process.stdout.readline()
        time.sleep(milliseconds / 1000)
        process.send_signal(signal.SIGINT)
        process.wait(LIMIT)
        _, stderr = process.communicate()
    assert (process.returncode, b"Traceback" in stderr) == (130, False), stderr
