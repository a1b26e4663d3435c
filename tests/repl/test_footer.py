"""The line under a result."""

import time

import pytest

from dqshell.driver.sessions.further_rows import MeasuredDelete
from dqshell.output.recent import RecentStatement
from dqshell.repl.prompt_console import footer
from dqshell.sqltext.statement import Statement


def done(sql: str, *, rows: int | None = None, changed: int | None = None, seconds: float = 0.0123) -> RecentStatement:
    made = RecentStatement(Statement(sql))
    made.rows, made.changed, made.seconds, made.node = rows, changed, seconds, "h.invalid:1"
    return made


@pytest.mark.parametrize(
    ("statement", "in_transaction", "text"),
    [
        (done("SELECT 1", rows=0), False, "no rows"),
        (done("SELECT 1", rows=1), False, "1 row"),
        (done("SELECT 1", rows=12345), False, "12,345 rows"),
        (done("INSERT INTO t VALUES (1)", changed=1), False, "applied, 1 row changed"),
        (done("INSERT INTO t VALUES (1)", changed=2), True, "2 rows changed, not committed yet"),
        (done("CREATE TABLE t (a)"), False, "applied"),
        (done("CREATE TABLE t (a)"), True, "done, not committed yet"),
        (done("BEGIN"), True, "transaction open"),
        (done("COMMIT"), False, "committed"),
        (done("ROLLBACK"), False, "rolled back"),
        (done("SAVEPOINT s"), True, "done"),
        (done("RELEASE s"), False, "committed"),
        (done("RELEASE s"), True, "done"),
    ],
)
def test_it_says_what_became_of_the_statement(statement: RecentStatement, in_transaction: bool, text: str) -> None:
    assert footer(statement, in_transaction, None) == f"{text} (12.3 ms, h.invalid:1)"


def test_the_share_of_the_network_is_said_where_there_is_one_to_speak_of() -> None:
    statement = done("SELECT 1", rows=1)
    assert footer(statement, False, 8.04) == "1 row (12.3 ms, 8.0 ms of it network, h.invalid:1)"
    assert footer(statement, False, 0.2) == footer(statement, False, 20.0) == "1 row (12.3 ms, h.invalid:1)"


def test_where_rows_went_on_coming_the_time_is_that_of_the_first() -> None:
    statement = done("SELECT 1", rows=2)
    statement.ended()
    assert "first" not in footer(statement, False, None)
    time.sleep(0.2)
    statement.ended()
    assert footer(statement, False, None) == "2 rows (the first after 12.3 ms, h.invalid:1)"


def test_the_write_lock_follows_on_the_same_line_if_it_fits() -> None:
    begin, text = done("BEGIN IMMEDIATE"), "transaction open (12.3 ms, h.invalid:1)"
    assert footer(begin, True, None, 80, "write lock held for 0 s") == f"{text}; write lock held for 0 s"
    assert footer(begin, True, None, 60, "write lock held for 0 s") == f"{text}\n  write lock held for 0 s"


def test_a_long_time_is_in_seconds() -> None:
    assert footer(done("SELECT 1", rows=1, seconds=2.5), False, 8.0) == "1 row (2.50 s, h.invalid:1)"


def test_a_rollback_that_no_node_has_got_names_none() -> None:
    rollback = done("ROLLBACK")
    rollback.node = None
    assert footer(rollback, False, None) == "rolled back (12.3 ms)"


def test_the_further_rows_of_a_delete_are_told() -> None:
    statement = done("DELETE FROM t", changed=1)
    statement.statement = delete = MeasuredDelete(statement.sql)
    assert footer(statement, False, None) == "applied, 1 row changed (12.3 ms, h.invalid:1)"
    delete.further_rows = 1200
    effect = "applied, 1 row changed, and 1,200 more by foreign keys or triggers"
    assert footer(statement, False, None, 100) == f"{effect} (12.3 ms, h.invalid:1)"
    assert footer(statement, False, None, 80) == f"{effect}\n  (12.3 ms, h.invalid:1)"
    delete.is_exact = False
    assert footer(statement, True, None).startswith(
        "1 row changed, and some more by foreign keys or triggers, not committed"
    )
    statement.changed = 0
    assert footer(statement, False, None).startswith("applied, 0 rows changed, and some more by")
