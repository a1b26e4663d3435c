"""A person at the prompt is asked before a statement that may run for long."""

from contextlib import suppress
from itertools import groupby
from math import inf
from time import monotonic

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Connection, Session
from dqshell.driver.sessions import state
from dqshell.errors.classes import Cancelled, Interrupted, ProgrammingError, ReadCutOff, Refused
from dqshell.sql import long_statements
from dqshell.sqltext.statement import Statement
from tests.cli.program import within
from tests.driver.proxy import Cut, Wire, through
from tests.facts import Facts
from tests.memory import console, said

# Nothing shows that its first combination matches, so it counts as huge. But it ends at once.
LONG = "SELECT 6 * 7 FROM t a, t b, t c WHERE a.x + b.x + c.x > 0 LIMIT 1"
DEFER = "PRAGMA defer_foreign_keys = ON"


@pytest.fixture
def proxies(cluster):
    with through(cluster.addresses) as proxies:
        yield proxies


@pytest.fixture
def session(cluster, database, proxies):
    with Session(cluster.addresses, database, create=True) as session:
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


def another_client_inserts_2(session):
    with session.elsewhere(session.database) as other:
        other.run("INSERT INTO t VALUES (2)")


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

    monkeypatch.setattr("dqshell.system.clock.sleep", sleep)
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
    another_client_inserts_2(session)
    assert session.run(write).rows_affected == 1


@pytest.mark.parametrize(
    "declined", [LONG, f"INSERT INTO t {LONG}", "DELETE FROM t", "SELECT count(*) FROM t a, t b, t c, mine"]
)
@pytest.mark.parametrize(
    "before",
    [["BEGIN"], ["SAVEPOINT a", "SAVEPOINT b"], ["BEGIN", "INSERT INTO typo VALUES (1)"], ["BEGIN", DEFER]],
    ids=" ".join,
)
def test_a_no_leaves_no_snapshot(session, before, declined):
    for sql in "CREATE TEMP TABLE mine AS SELECT 1", *before:
        with suppress(ProgrammingError):
            session.run(sql)
    assert typed(session, declined) == ("", Facts("[y/N]"))
    another_client_inserts_2(session)
    assert session.run("INSERT INTO t VALUES (3)").rows_affected == 1
    assert session.run("PRAGMA defer_foreign_keys").fetchall() == [(DEFER in before,)]
    session.run("ROLLBACK TO b" if "SAVEPOINT b" in before else "ROLLBACK")
    assert session.run("SELECT x FROM t WHERE x > 1").fetchall() == [(2,)]


@pytest.mark.parametrize("then", [[], ["SAVEPOINT a"], ["INSERT INTO typo VALUES (1)"]], ids=" ".join)
def test_a_transaction_that_has_read_keeps_its_snapshot(session, then):
    typed(session, "BEGIN", "SELECT count(*) FROM t", *then)
    another_client_inserts_2(session)
    assert typed(session, LONG, "SELECT count(*) FROM t") == ("1000\n", Facts("[y/N]"))


def test_an_estimate_that_fails_leaves_the_transaction_open_and_no_snapshot(session):
    typed(session, "BEGIN")
    long_statements.ask_if_long(Statement("SELECT a.typo FROM t a, t b"), (), session, console(""))
    another_client_inserts_2(session)
    lines = ["INSERT INTO t VALUES (3)", "ROLLBACK", "SELECT x FROM t WHERE x > 1"]
    assert typed(session, *lines)[0] == "2\n"


@pytest.mark.slow
def test_it_asks_right_after_a_transfer(cluster, session):
    assert within("-s", cluster.addresses[0], "--yes", "transfer", "--database", session.database).code == 0
    session._state.link.connection.last_used = monotonic() + 60  # so that no check after a pause finds it out first
    assert typed(session, LONG) == ("", Facts("[y/N]"))


def test_a_connection_that_is_lost_during_the_estimate_takes_its_transaction_along(session, proxies):
    session.run("BEGIN")
    for wire in proxies[session.node].wires:
        wire.arm(Cut("server", 0, "rst"))
    assert typed(session, "INSERT INTO t SELECT 2 FROM t") == ("", Facts("transaction was lost"))
    assert typed(session, "ROLLBACK", "SELECT max(x) FROM t")[0] == "1\n"


@pytest.mark.parametrize("sql", [LONG, "DELETE FROM t", "UPDATE t SET x = (SELECT max(x) FROM t)"])
def test_the_loss_of_a_temporary_table_is_told_once_and_about_the_users_statement(session, sql):
    session.run("CREATE TEMP TABLE mine (x)")
    session.reconnect("a test")
    results, messages = typed(session, sql, answers="y\n")
    assert (results, messages.count("were lost"), "could not estimate" in messages) == ("", 1, False)
    assert sql in messages
    assert session.temporary.lost


def test_a_temporary_table_that_is_lost_during_the_estimate_is_the_only_error(session, proxies, monkeypatch):
    monkeypatch.setattr(state, "_CHECK_AFTER_IDLE_SECONDS", inf)
    session.run("CREATE TEMP TABLE mine (x)")
    session.own_queries.schemas()
    for wire in proxies[session.node].wires:
        wire.arm(Cut("server", 0, "rst"))
    results, messages = typed(session, LONG)
    assert (results, messages.count("were lost"), "could not estimate" in messages) == ("", 1, False)


def test_a_lost_temporary_table_is_made_again_without_a_word_of_its_loss(session):
    create = "CREATE TEMP TABLE mine AS SELECT x FROM t"
    session.run(create)
    session.reconnect("a test")
    assert typed(session, create, "SELECT count(*) FROM mine") == ("1000\n", "")


def test_an_interrupt_of_the_estimate_says_that_the_transaction_is_lost(session, monkeypatch):
    def interrupt(*_):
        monkeypatch.undo()
        raise Cancelled

    session.run("BEGIN")
    monkeypatch.setattr(Connection, "_receive", interrupt)
    with pytest.raises(Interrupted, match="interrupted"):
        session.own_queries.run(["SELECT count(*) FROM t"])
    assert session.transaction.is_lost


@pytest.fixture
def turns(monkeypatch):
    """Who has spoken through the proxies, piece by piece."""
    sides = []
    pass_on = Wire._pass
    monkeypatch.setattr(Wire, "_pass", lambda wire, data, side: sides.append(side) or pass_on(wire, data, side))
    # The check after a pause belongs to the statement itself.
    monkeypatch.setattr(state, "_CHECK_AFTER_IDLE_SECONDS", inf)
    return sides


FIVE = "u a JOIN u b ON b.x = a.y JOIN u c ON c.y = b.x JOIN u d ON d.id = c.y JOIN t ON t.x = d.y"
ROUND_TRIPS = {
    "INSERT INTO t VALUES (1)": 0,
    "DELETE FROM u WHERE id = 1": 0,
    "SELECT * FROM u WHERE y LIKE '%1'": 1,
    "SELECT * FROM u JOIN t ON u.id = t.x": 3,
    "SELECT * FROM u a JOIN u b USING (x) WHERE a.x = 7 AND b.y LIKE '%1'": 4,
    f"SELECT * FROM {FIVE} WHERE a.x < 100 AND c.y LIKE '%1'": 4,
    "UPDATE u SET y = (SELECT count(*) FROM t WHERE t.x = u.y) WHERE x > 5": 4,
    "DELETE FROM u WHERE x IN (SELECT x FROM t)": 4,
    "SELECT * FROM outer_one, outer_two WHERE one = two": 6,
}


@pytest.mark.slow
@pytest.mark.parametrize("before", [[], ["CREATE TEMP TABLE mine (x)", "BEGIN"], ["BEGIN IMMEDIATE"]], ids=" ".join)
def test_round_trips(session, turns, before):
    for sql in (
        "CREATE TABLE u (id INTEGER PRIMARY KEY, x, y, seen DATETIME)",
        "CREATE INDEX by_x ON u (x)",
        "INSERT INTO u (x, y) SELECT a.rowid, b.rowid FROM t a, t b WHERE b.rowid <= 5",
        "CREATE VIEW inner_one AS SELECT u.y FROM u JOIN t USING (x)",
        "CREATE VIEW inner_two AS SELECT x FROM u WHERE x < 10",
        "CREATE VIEW outer_one AS SELECT y AS one FROM inner_one",
        "CREATE VIEW outer_two AS SELECT x AS two FROM inner_two",
        *before,
    ):
        session.run(sql)
    session.own_queries.schemas()  # after a change of the schema, any query reads it
    for sql, most in ROUND_TRIPS.items():
        turns.clear()
        with suppress(Refused):
            long_statements.ask_if_long(Statement(sql), (), session, console(""))
        round_trips = [side for side, _ in groupby(turns)].count("client")
        assert min(most, 1) <= round_trips <= most, sql


def test_a_mistake_is_reported_as_without_the_estimate(session):
    sql = "SELECT a.y FROM t a, t b"
    assert typed(session, sql) == typed(session, ".set warn_long off", sql)


@pytest.mark.parametrize(
    ("error", "result", "message"),
    [(ReadCutOff("gone"), "42\n", "could not estimate"), (Interrupted("gone"), "", "gone")],
)
def test_only_an_interrupt_of_the_estimate_stops_the_statement(session, monkeypatch, error, result, message):
    def fail(*_):
        raise error

    monkeypatch.setattr(long_statements, "huge_work", fail)
    assert typed(session, LONG) == (result, Facts(message))
