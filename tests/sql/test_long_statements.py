"""A person at the prompt is asked before a statement that may run for long."""

from __future__ import annotations

import pytest

from dqshell.commands.prompt import watching
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.errors import Cancelled, Interrupted, ReadCutOff
from dqshell.sql import long_statements
from dqshell.sqltext.statement import Statement
from tests.facts import Facts
from tests.memory import console, said

# Nothing shows that its first combination matches, so it counts as huge. But it ends at once.
LONG = "SELECT 6 * 7 FROM t a, t b, t c WHERE a.x + b.x + c.x > 0 LIMIT 1"


@pytest.fixture
def session(cluster, database):
    with Session(cluster.addresses, database) as session:
        session.run("CREATE TABLE t (x)")
        session.run("INSERT INTO t VALUES " + ", ".join(["(1)"] * 1000))
        yield session


def typed(session, *lines, answers="n\n", in_script=False, assume_yes=False):
    """What these lines write to stdout and to stderr."""
    output = console(answers, assume_yes=assume_yes)
    interpreter = Interpreter(session, output, in_script=in_script)
    for line in lines:
        interpreter.run(line)
    output.flush()
    return said(output.environment.stdout), said(output.environment.stderr)


@pytest.mark.parametrize(("answers", "result"), [("y\n", "42\n"), ("n\n", ""), ("\n", ""), ("", "")])
def test_it_runs_only_after_a_yes(session, answers, result):
    assert typed(session, LONG, answers=answers) == (
        result,
        Facts("about 1 billion", "'t' (1,000 rows)", "cannot cancel", "[y/N]"),
    )


def test_yes_agrees_in_advance(session):
    assert typed(session, LONG, assume_yes=True) == ("42\n", "")


def test_nothing_is_estimated_for_scripts_or_if_it_is_turned_off(session, monkeypatch, tmp_path):
    monkeypatch.setattr(long_statements, "huge_work", lambda *_: pytest.fail("estimated"))
    (tmp_path / "long.sql").write_text(LONG, "utf-8")
    assert typed(session, LONG, in_script=True) == ("42\n", "")
    assert typed(session, LONG, answers=None) == ("42\n", "")
    assert typed(session, f".read {tmp_path}/long.sql") == ("42\n", "")
    assert typed(session, ".set warn_long off", LONG) == ("42\n", "")
    assert typed(session, ".set confirm off", LONG) == ("42\n", "")


def test_watch_asks_once(session, monkeypatch):
    rounds = []

    def sleep(seconds):
        rounds.append(seconds)
        if len(rounds) == 3:
            raise Cancelled

    monkeypatch.setattr(watching, "sleep", sleep)
    results, messages = typed(session, f".watch 1 {LONG}", answers="y\n")
    assert (results.splitlines().count("42"), messages.count("[y/N]")) == (3, 1)


def test_a_no_keeps_the_transaction_and_the_counters(session):
    lines = ["BEGIN", "INSERT INTO t VALUES (2), (3)", LONG, "SELECT changes(), last_insert_rowid()", "COMMIT"]
    assert typed(session, *lines) == ("2|1002\n", Facts("1,002 rows"))
    assert session.run("SELECT count(*) FROM t").fetchall() == [(1002,)]


def test_the_first_write_of_a_transaction_survives_a_commit_during_the_question(session):
    write = Statement(f"INSERT INTO t {LONG}")
    output = console("y\n")
    session.run("BEGIN")
    long_statements.ask_if_long(write, (), session, output)
    assert "[y/N]" in said(output.environment.stderr)
    with session.elsewhere(session.database) as other:
        other.run("INSERT INTO t VALUES (2)")
    assert session.run(write).rows_affected == 1


def test_a_mistake_is_reported_as_without_the_estimate(session):
    sql = "SELECT a.y FROM t a, t b"
    assert typed(session, sql) == typed(session, ".set warn_long off", sql)


@pytest.mark.parametrize(("error", "result"), [(ReadCutOff("gone"), "42\n"), (Interrupted("gone"), "")])
def test_only_an_interrupt_of_the_estimate_stops_the_statement(session, monkeypatch, error, result):
    def fail(*_):
        raise error

    monkeypatch.setattr(long_statements, "huge_work", fail)
    assert typed(session, LONG) == (result, Facts("gone"))
