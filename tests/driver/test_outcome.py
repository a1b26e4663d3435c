"""The rules, over every error, every kind of statement and every state of a transaction."""

from itertools import product

import pytest

from dqshell.driver.sessions import outcome
from dqshell.driver.sessions.transaction import Transaction
from dqshell.errors.classes import (
    ConnectionLost,
    DatabaseError,
    LeadershipLost,
    NoAnswer,
    NotApplied,
    NotLeader,
    NotSent,
    OperationalError,
    ProgrammingError,
    ReadCutOff,
    RemoteProtocolError,
    RowsYielded,
    ServerFailed,
    TimedOut,
    TransactionLost,
)
from dqshell.errors.facts import ExitCode, Outcome
from dqshell.sqltext.statement import Statement
from tests.driver.test_transaction import opened
from tests.test_errors import CLASSES, FAILURES

# What a connection raises for a statement: the failures of servers, and what it finds out itself.
KINDS = [
    *sorted({row.kind for row in FAILURES if row.request in ("exec", "query", "prepare")}),
    *("ConnectionLost", "NoAnswer", "NotSent", "RemoteProtocolError", "TimedOut"),
]
STATEMENTS = [
    *("SELECT 1", "VALUES (1)", "EXPLAIN DELETE FROM t", "PRAGMA table_info(t)", "WITH x AS (SELECT 1) SELECT 1", ""),
    *("INSERT INTO t VALUES (1)", "UPDATE t SET a = 1", "DELETE FROM t", "INSERT INTO t VALUES (1) RETURNING a"),
    *("CREATE TABLE t (a)", "PRAGMA user_version = 1", "VACUUM", "WITH x AS (SELECT 1) DELETE FROM t", "SELEC"),
    *("BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT a", "RELEASE a", "RELEASE b", "ROLLBACK TO a"),
]
STATES = [(), ("BEGIN",), ("SAVEPOINT a",), ("SAVEPOINT a", "SAVEPOINT b"), ("BEGIN", "SAVEPOINT a")]
ALL = list(product(KINDS, STATEMENTS, STATES))


def judge(error: DatabaseError, statement: Statement, transaction: Transaction) -> DatabaseError:
    return outcome.judge(error, statement, transaction, transaction.would_commit(statement))


def may_run_again(error: DatabaseError, statement: Statement, transaction: Transaction) -> bool:
    return not outcome.danger_of_retry(error, statement, transaction, transaction.would_commit(statement))


def met(kind: str) -> DatabaseError:
    error = CLASSES[kind]("words", code=77, node="n.invalid:1")
    assert isinstance(error, DatabaseError)
    return error


def commits(sql: str, state: tuple[str, ...]) -> bool:
    """Whether the statement makes something permanent, worked out by hand."""
    if not state:
        return sql in STATEMENTS[6:15]
    return sql in ("COMMIT", "END") or (sql == "RELEASE a" and state[0] == "SAVEPOINT a")


def may_have_run(kind: str) -> bool:
    """Whether the server may have run it, for all that the connection knows."""
    return CLASSES[kind].outcome is Outcome.UNKNOWN or kind == "TimedOut"


def runs_away(kind: str, sql: str) -> bool:
    """A writing statement whose rows nobody read survives with its connection, and may be applied later."""
    return kind == "RowsYielded" and not Statement(sql).reads


def test_the_list_by_hand_is_what_the_machine_says() -> None:
    for sql, state in product(STATEMENTS, STATES):
        assert opened(*state).would_commit(Statement(sql)) == commits(sql, state), (sql, state)


@pytest.mark.slow
def test_each_verdict_says_what_may_have_happened_and_keeps_the_facts() -> None:
    for case in ALL:
        kind, sql, state = case
        error = met(kind)
        verdict = judge(error, Statement(sql), opened(*state))
        may_have_committed = may_have_run(kind) and commits(sql, state)
        unknown = may_have_committed or runs_away(kind, sql)
        assert (verdict.outcome is Outcome.UNKNOWN) == (verdict.exit_code is ExitCode.UNKNOWN) == unknown, case
        assert verdict.outcome is not Outcome.APPLIED
        assert (verdict.code, verdict.node) == (77, "n.invalid:1")
        assert verdict.message.startswith("words")
        assert verdict.advice or verdict.exit_code in (ExitCode.FAILED, ExitCode.TIMED_OUT)
        if state and (not error.survives or isinstance(error, TimedOut)):
            assert isinstance(verdict, TransactionLost) != may_have_committed, case
            assert "transaction" in verdict.message or "whether" in verdict.message
        if error.survives and not isinstance(error, (TimedOut, RowsYielded)):
            assert verdict is error, case


@pytest.mark.slow
def test_only_a_lone_statement_that_was_lost_and_not_applied_is_run_again() -> None:
    for kind, sql, state in ALL:
        if may_run_again(met(kind), Statement(sql), opened(*state)):
            assert not (may_have_run(kind) and commits(sql, state)), (kind, sql, state)
            assert (state, runs_away(kind, sql), met(kind).survives) == ((), False, False), (kind, sql, state)
            assert kind not in ("TimedOut", "ServerFailed", "RemoteProtocolError")


def test_a_read_whose_node_died_is_not_run_again() -> None:
    for sql in STATEMENTS[:5]:
        assert not may_run_again(ConnectionLost("end of file"), Statement(sql), opened())
        assert not may_run_again(RemoteProtocolError("garbage"), Statement(sql), opened())


def test_a_read_is_run_again_where_the_node_lives_or_never_saw_it() -> None:
    for kind in (NoAnswer, LeadershipLost, NotLeader, NotSent):
        assert may_run_again(kind("words"), Statement("SELECT 1"), opened())


def test_a_write_is_run_again_where_it_certainly_was_not_applied() -> None:
    for kind in CLASSES.values():
        if issubclass(kind, NotApplied) and kind.__name__ in KINDS:
            assert may_run_again(kind("words"), Statement("DELETE FROM t"), opened())


@pytest.mark.parametrize(
    ("kind", "sql", "state", "verdict"),
    [
        (ConnectionLost, "SELECT 1", (), ReadCutOff),
        (RemoteProtocolError, "SELECT 1", (), ReadCutOff),
        (ServerFailed, "SELECT 1", (), OperationalError),
        (ServerFailed, "BEGIN", (), OperationalError),
        (ServerFailed, "DELETE FROM t", (), ServerFailed),
        (RowsYielded, "SELECT 1", (), ProgrammingError),
        (RowsYielded, "DELETE FROM t RETURNING a", (), RowsYielded),
        (TimedOut, "SELECT 1", (), TimedOut),
        (TimedOut, "DELETE FROM t", (), NoAnswer),
        (TimedOut, "COMMIT", ("BEGIN",), NoAnswer),
        (TimedOut, "SELECT 1", ("BEGIN",), TransactionLost),
        (LeadershipLost, "COMMIT", ("BEGIN",), LeadershipLost),
        (LeadershipLost, "DELETE FROM t", ("BEGIN",), TransactionLost),
        (LeadershipLost, "ROLLBACK", ("BEGIN",), TransactionLost),
        (NotLeader, "COMMIT", ("BEGIN",), TransactionLost),
        (NotLeader, "DELETE FROM t", (), NotLeader),
    ],
)
def test_the_verdict_has_the_class_that_says_it(
    kind: type[DatabaseError], sql: str, state: tuple[str, ...], verdict: type[DatabaseError]
) -> None:
    assert type(judge(kind("words"), Statement(sql), opened(*state))) is verdict
