"""Writes that happen exactly once, on the command line: consent, the journal, `settle` and `sessions`."""

import json
import os
import socket
import sqlite3
import subprocess
import threading
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.commands.framework.call import Call
from dqshell.commands.framework.journal_location import way as way_to
from dqshell.driver import Session
from dqshell.driver.sessions.exactly_once.journal import Doubt, Journal
from dqshell.driver.sessions.exactly_once.token import TABLE, CommitToken
from dqshell.sandbox.local import Sandbox
from dqshell.system.environment import Environment
from tests.addresses import NOBODY, NOBODY_ELSE
from tests.conftest import UNHURRIED_MS, ClusterFactory, running_sandbox
from tests.driver.nodes import leader_of, leads, mend, wait_until
from tests.driver.test_leadership_lost import survive, vanish
from tests.facts import Facts
from tests.limits import LIMIT
from tests.repl.terminal import CTRL_C, ENTER, Terminal

from .program import Running, command, dqshell, surroundings, within

pytestmark = pytest.mark.slow


def test_the_table_is_made_when_somebody_says_yes(cluster: Sandbox, database: str) -> None:
    servers = ",".join(cluster.addresses)
    run = within("-s", servers, "--exactly-once", database, "CREATE TABLE t (n)")
    assert run.code == 7
    assert f"must first create its own table {TABLE}" in run.stderr
    assert within("-s", servers, database, ".tables").stdout == ""

    assert within("-s", servers, "--exactly-once", "--yes", database, "CREATE TABLE t (n)").code == 0
    assert within("-s", servers, "--exactly-once", database, "INSERT INTO t VALUES (1)").code == 0
    assert within("-s", servers, database, "SELECT n FROM t").stdout == "1\n"
    run = within("-s", servers, "--exactly-once", "--readonly", database, "BEGIN; SELECT n FROM t; COMMIT")
    assert (run.stdout, run.code) == ("1\n", 0)


def test_the_question_is_asked_at_a_terminal(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    servers = ",".join(cluster.addresses)
    words = ("-s", servers, "--exactly-once", database)
    question = f"{TABLE} in the database {database!r}"
    with Terminal(*words, "CREATE TABLE t (n)", home=tmp_path) as terminal:
        terminal.expect(question)
        terminal.type("n" + ENTER)
        assert terminal.wait_for_end() == 7
    assert within("-s", servers, database, ".tables").stdout == ""
    with Terminal(*words, home=tmp_path) as terminal:
        terminal.prompt()
        terminal.type("CREATE TABLE t (n);" + ENTER)
        terminal.expect(question)
        terminal.type(CTRL_C)
        terminal.prompt()
        terminal.type("CREATE TABLE t (n);" + ENTER)
        terminal.wait_for(lambda: terminal.text.count(question) == 2, "the question again")
        terminal.type("y" + ENTER)
        assert any("42" in line for line in terminal.run("SELECT count(*) + 42 FROM t;")[1:])
    assert within("-s", servers, database, ".tables").stdout.split() == [TABLE, "t"]


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.parametrize("fate", [survive, vanish], ids=["applied", "not applied"])
def test_one_transaction_of_a_script_settles_its_commit_and_is_run_again(
    fresh_cluster: ClusterFactory, fate: Callable[[Sandbox, int, list[int]], None]
) -> None:
    cluster = fresh_cluster(latency_ms=200)  # the leader leads on for 3 s, in which the COMMIT must arrive
    servers = ",".join(cluster.addresses)
    schema = "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE t (a REFERENCES p)"
    assert within("-s", servers, "db", schema).code == 0
    leader = leader_of(cluster)
    followers = sorted({1, 2, 3} - {leader})

    def decide() -> None:
        wait_until(lambda: not leads(cluster.addresses[leader - 1]), "the leader has not stepped down")
        fate(cluster, leader, followers)

    with Running("-s", servers, "--transaction", "--exactly-once", "--yes", "db") as running:
        running.say("PRAGMA foreign_keys = OFF;\nINSERT INTO t VALUES (1);\n.print made\n")
        assert running.stdout.readline() == b"made\n"
        for number in followers:
            cluster.pause(number)
        deciding = threading.Thread(target=decide)
        deciding.start()
        run = running.finish()
        deciding.join()
    assert run.code == 0, run
    assert ("was not applied, and never will be" in run.stderr) == (fate is vanish)
    assert within("-s", servers, "db", "SELECT a FROM t").stdout == "1\n"


@pytest.mark.slow
def test_a_script_is_not_run_again_when_it_has_shown_rows(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, "db", "CREATE TABLE t (a)").code == 0
    for asks, code in (("", 0), ("SELECT max(a) FROM t;\n", 4)):
        with Running("-s", servers, "--transaction", "--exactly-once", "--yes", "db") as running:
            running.say(f"INSERT INTO t VALUES (1);\n{asks}.print made\n")
            while running.stdout.readline() != b"made\n":
                pass
            cluster.kill(leader_of(cluster))
            running.say("INSERT INTO t VALUES (2);\n")
            run = running.finish()
        assert run.code == code, run
        mend(cluster)
    assert within("-s", servers, "db", "SELECT a FROM t").stdout == "1\n2\n"


def test_a_statement_that_fails_when_all_is_run_again_is_named_with_its_own_line(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, "db", "CREATE TABLE t (a UNIQUE)").code == 0
    with Running("-s", servers, "--transaction", "--exactly-once", "--yes", "db") as running:
        running.say("INSERT INTO t VALUES (1);\n.print made\n")
        assert running.stdout.readline() == b"made\n"
        cluster.kill(leader_of(cluster))
        assert within("-s", servers, "db", "INSERT INTO t VALUES (1)").code == 0
        running.say("INSERT INTO t VALUES (2);\n")
        run = running.finish()
    assert run.code == 1, run
    assert "error: line 1: UNIQUE constraint failed: t.a (code 2067)" in run.stderr
    assert "INSERT INTO t VALUES (1)" in run.stderr


def test_restore_has_the_option_too(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    servers = ",".join(cluster.addresses)
    with closing(sqlite3.connect(tmp_path / "file.db")) as file:
        file.executescript("CREATE TABLE t (n); INSERT INTO t VALUES (1)")
    words = ("-s", servers, "restore", str(tmp_path / "file.db"), database, "--exactly-once")
    run = within(*words)
    assert (run.code, f"must first create its own table {TABLE}" in run.stderr) == (7, True)
    assert within(*words, "--yes").code == 0
    assert within("-s", servers, database, "SELECT n FROM t").stdout == "1\n"
    assert within("-s", servers, "sessions", database).stdout == ""


def test_sessions_are_listed_and_removed(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, "sessions", database).stdout == ""
    with Session(cluster.addresses, database, exactly_once=True, create=True) as one:
        one.run("CREATE TABLE t (n)")
        with Session(cluster.addresses, database, exactly_once=True) as two:
            two.run("INSERT INTO t VALUES (1)")
            rows = json.loads(within("-s", servers, "sessions", "-f", "json", database).stdout)
            first, second = sorted(rows, key=lambda row: str(row["begun"]))
            assert first.keys() == {"id", "client", "sequence", "applied", "begun", "used"}
            assert (second["sequence"], second["applied"]) == (1, True)

            assert "0 sessions removed" in within("-s", servers, "sessions", database, "--expire", "1").stdout
            run = within("-s", servers, "sessions", database, "--remove", first["id"][:8])
            assert (run.code, run.stderr) == (7, Facts("1 session", "in-doubt"))
            config = tmp_path / "config.toml"
            config.write_text(f'[clusters.safe]\nservers = "{servers}"\nread_only = true\n')
            remove = ("--remove", first["id"][:8], "--yes")
            run = within("-C", "safe", "sessions", database, *remove, DQSHELL_CONFIG=str(config))
            assert (run.code, "this session is read-only" in run.stderr) == (7, True)
            assert within("-s", servers, "sessions", database, *remove, "--expire", "1").code == 2
            run = within("-s", servers, "sessions", database, *remove)
            assert run.stdout == "1 session removed\n"
            assert within("-s", servers, "sessions", database, "--remove", first["id"]).code == 2
            assert within("-s", servers, "sessions", database, "--remove", "' OR '").code == 2
    assert within("-s", servers, "sessions", database).stdout == ""


def left_in_doubt(cluster: Sandbox, words: tuple[str, ...], state: dict[str, str]) -> tuple[int, list[int]]:
    """Have the leader lose its followers while it writes: the numbers of the leader, and of those, which are paused.

    On a slow machine, the leader may notice before it writes. Then no transaction is in doubt, and we try again.
    """
    *way, _ = words
    options = (*words, "--exactly-once", "--yes", "--wait", "2", "--timeout", "1")
    for _ in range(10):
        assert dqshell(*way, "leader", "--wait", "25", **state).code == 0
        with Running(*options, **state) as running:
            running.say("CREATE TABLE IF NOT EXISTS t (n);\n.leader\n")
            leader = 1 + cluster.addresses.index(running.stdout.readline().decode().strip())
            followers = sorted({1, 2, 3} - {leader})
            for number in followers:
                cluster.pause(number)
            running.say("INSERT INTO t VALUES (1);\n")
            run = running.finish()
        if run.code not in (3, 4):
            break
        survive(cluster, leader, followers)
    assert run.code == 5, run
    assert "could not settle the transaction yet" in run.stderr
    assert "outcome UNKNOWN" in run.stderr
    assert "dqshell settle" in run.stderr
    return leader, followers


@pytest.mark.timing
def test_what_stays_in_doubt_is_settled_by_a_command(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    words = ("-s", ",".join(cluster.addresses))
    state = {"XDG_STATE_HOME": str(tmp_path)}
    assert dqshell("settle", **state).stderr == Facts("notice: no transaction")
    leader, followers = left_in_doubt(cluster, (*words, "db"), state)

    run = dqshell("settle", "--wait", "0.3", "--timeout", "0.3", "-f", "json", **state)
    assert run.code == 5
    (row,) = json.loads(run.stdout)
    assert (row["outcome"], row["database"], row["statement"]) == ("unknown", "db", "INSERT INTO t VALUES (1)")
    assert row["error"]

    vanish(cluster, leader, followers)
    run = dqshell(*words, "settle", "-f", "json", **state)
    assert run.code == 4
    assert [row["outcome"] for row in json.loads(run.stdout)] == ["not applied"]
    assert dqshell("settle", **state).stderr == Facts("notice: no transaction")
    assert dqshell(*words, "db", "SELECT n FROM t", **state).stdout == ""


def test_what_settle_has_found_out_is_told_when_it_is_interrupted(tmp_path: Path) -> None:
    state = {"XDG_STATE_HOME": str(tmp_path)}
    with socket.create_server(("127.0.0.1", 0)) as silent:
        journal = Journal(str(tmp_path / "dqshell" / "doubts"))
        for number, port in enumerate([1, silent.getsockname()[1]]):
            journal.add(Doubt(CommitToken("ab", number), "COMMIT", "db", [f"127.0.0.1:{port}"], [], at=float(number)))
        with Running("settle", "--timeout", "30", **state) as running:
            silent.settimeout(LIMIT)
            with silent.accept()[0]:
                running.interrupt()
                run = running.finish()
    assert run.code == 130
    assert run.stdout.startswith("ab|0|db|")


def test_a_file_that_cannot_be_read_hides_no_other_transaction_in_doubt(cluster: Sandbox, tmp_path: Path) -> None:
    database = "garbled"
    state = {"XDG_STATE_HOME": str(tmp_path)}
    journal = Journal(str(tmp_path / "dqshell" / "doubts"))
    with Session(cluster.addresses, database, exactly_once=True, create=True) as session:
        session.run("CREATE TABLE t (n)")
        for number in (8, 9):
            members = [(member.id, member.address) for member in session.members]
            journal.add(Doubt(CommitToken(f"{number}" * 32, number), "COMMIT", database, cluster.addresses, members))
        garbled = tmp_path / "dqshell" / "doubts" / "00-1.json"
        garbled.write_text("{")
        journal.add(Doubt(CommitToken("00", 2), "COMMIT", database, [], [], at=1e99))
        (garbled.parent / "00-3.json").mkdir()

        run = dqshell("settle", "-f", "json", **state)
        assert run.code == 5
        assert [row["outcome"] for row in json.loads(run.stdout)] == ["unknown for good"] * 2
        assert run.stderr.count("error: cannot read ") == 3
        assert (
            f"error: cannot read {garbled}: the file is damaged, or is not a record of a transaction in doubt"
            in run.stderr
        )
        assert "hint: To see whether its transaction was applied, use a SELECT" in run.stderr
        assert "no transaction" not in run.stderr
        assert "00-3.json: is a directory" in run.stderr
        run = dqshell(
            "-s", ",".join(cluster.addresses), "--exactly-once", database, "INSERT INTO t VALUES (1)", **state
        )
        assert (run.code, run.stderr.count("notice: cannot read")) == (0, 3)


def test_what_is_not_kept_of_the_way_to_a_cluster_has_to_be_typed(tmp_path: Path) -> None:
    pem = "-----BEGIN PRIVATE KEY-----"
    values = {"servers": NOBODY, "insecure": True, "cert": str(tmp_path), "key": pem}
    way = way_to(Call(Environment(variables={}), values).chosen)
    assert way == {"cert": str(tmp_path), "left_out": "key insecure"}
    state = {"XDG_STATE_HOME": str(tmp_path)}
    journal = Journal(str(tmp_path / "dqshell" / "doubts"), way)
    journal.add(Doubt(CommitToken("ab", 1), "COMMIT", "db", [NOBODY, NOBODY_ELSE], []))
    run = dqshell("settle", "-f", "json", **state)
    (row,) = json.loads(run.stdout)
    typed = f"dqshell -s {NOBODY},{NOBODY_ELSE} --cert {tmp_path} --key FILE --insecure settle"
    assert (run.code, row["outcome"]) == (5, "unknown")
    assert row["error"] == Facts("has not stored", f"Give them again: {typed}")
    (row,) = json.loads(dqshell("settle", "-f", "json", DQSHELL_KEY=pem, DQSHELL_INSECURE="on", **state).stdout)
    assert "Give them again:" in row["error"]


@pytest.mark.timing
@pytest.mark.slow
def test_each_cluster_is_reached_as_it_was_when_the_doubt_arose(launcher: list[str], tmp_path: Path) -> None:
    with running_sandbox(3, UNHURRIED_MS, launcher, tls=True) as cluster:
        pair = f"cert = '{cluster.cert}'\nkey = '{cluster.key}'"
        (tmp_path / "config.toml").write_text(f"[clusters.prod]\nservers = {cluster.addresses[:1]}\n{pair}\n")
        state = {"XDG_STATE_HOME": str(tmp_path), "DQSHELL_CONFIG": str(tmp_path / "config.toml")}
        by_files = ("-s", ",".join(cluster.addresses), "-c", os.path.relpath(cluster.cert), "-k", cluster.key)
        databases = ["one", "two"]  # in the same, the second session would settle what the first has left
        for database, words in zip(databases, [by_files, ("-C", "prod")], strict=True):
            survive(cluster, *left_in_doubt(cluster, (*words, database), state))
        kept = [file.read_text() for file in (tmp_path / "dqshell" / "doubts").iterdir()]
        assert not any("PRIVATE" in text for text in kept)
        ways = [json.loads(text)["way"] for text in kept]
        assert sorted(ways, key=len) == [{"cluster": "prod"}, {"cert": cluster.cert, "key": cluster.key}]

        run = dqshell("settle", "-f", "json", **state)
        assert run.code == 0
        assert [row["outcome"] for row in json.loads(run.stdout)] == ["applied", "applied"]
        assert dqshell("settle", **state).stderr == Facts("notice: no transaction")
        for database in databases:
            assert dqshell("-C", "prod", database, "SELECT n FROM t", **state).stdout == "1\n"


def test_where_results_find_no_room_the_session_leaves_no_row(cluster: Sandbox, database: str) -> None:
    words = [*command("-s", cluster.addresses[0], "--exactly-once", "-y", database), "CREATE TABLE t (a); SELECT 1"]
    with open("/dev/full", "wb") as full:
        done = subprocess.run(words, stdout=full, stderr=subprocess.PIPE, env=surroundings(), check=False)
    assert (done.returncode, b"no space left" in done.stderr) == (1, True)
    assert within("-s", cluster.addresses[0], database, f"SELECT count(*) FROM {TABLE}").stdout == "0\n"
