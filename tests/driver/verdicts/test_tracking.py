"""What a transaction knows about itself after these statements. The docstring of Transaction explains each flag."""

from __future__ import annotations

import pytest

from dqshell.driver.sessions.transaction import Lock, Transaction, TransactionState
from dqshell.errors.facts import Effect
from dqshell.sqltext.statement import Statement

FLAGS = ("may_have_written", "may_hold_lock", "blocks_others", "only_reads")
WRITER = {"may_have_written", "may_hold_lock", "blocks_others"}


def after(script):
    """A statement with a question mark was sent, and has not succeeded."""
    transaction = Transaction()
    transaction.connected()
    for sql in script.split("; "):
        statement = Statement(sql.removesuffix("?"))
        transaction.sent(statement)
        if not sql.endswith("?"):
            transaction.succeeded(statement)
    return transaction


def flags(transaction):
    return {flag for flag in FLAGS if getattr(transaction, flag)}


@pytest.mark.parametrize("earlier", ["", "BEGIN IMMEDIATE; SELECT 1; REINDEX; COMMIT; ", "DELETE FROM t; "])
@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("BEGIN", {"only_reads"}),
        ("SAVEPOINT a; SAVEPOINT b; ROLLBACK TO a", {"only_reads"}),
        ("BEGIN; SELECT 1", {"only_reads"}),
        ("BEGIN IMMEDIATE", WRITER),
        ("BEGIN EXCLUSIVE; SELECT 1", WRITER),
        ("BEGIN; DELETE FROM t?", WRITER),
        ("BEGIN; PRAGMA foreign_keys=ON", {"only_reads"}),
        ("BEGIN; PRAGMA defer_foreign_keys=ON", set()),
        ("BEGIN; DELETE FROM t", WRITER),
        ("BEGIN; CREATE TEMP TABLE u (a)", set()),
        ("BEGIN; DELETE FROM t; CREATE TEMP TABLE u (a)", WRITER),
        ("BEGIN; REINDEX; SELECT 1", WRITER),
        ("BEGIN; ALTER TABLE t DROP a; DELETE FROM t", WRITER),
    ],
)
def test_the_flags_describe_only_the_open_transaction(earlier, script, expected):
    assert flags(after(earlier + script)) == expected


def test_a_new_session_has_done_nothing_and_has_no_lost_transaction():
    transaction = Transaction()
    assert (flags(transaction), transaction.is_inherited, transaction.loss) == ({"only_reads"}, False, "")


@pytest.mark.parametrize(
    ("script", "may_hold_lock"),
    [
        ("BEGIN?", False),
        ("DELETE FROM t?", False),
        ("BEGIN IMMEDIATE?", True),
        ("BEGIN IMMEDIATE; COMMIT", False),
        ("BEGIN IMMEDIATE; ROLLBACK", False),
    ],
)
def test_the_lock_may_be_held_from_the_request_for_it_until_the_end(script, may_hold_lock):
    assert after(script).may_hold_lock == may_hold_lock


@pytest.mark.parametrize("succeeds", [False, True])
def test_a_single_statement_leaves_no_lock_although_a_transaction_was_begun_for_it(succeeds):
    transaction = after("DELETE FROM t?")
    transaction.sent(Statement("DELETE FROM t"), is_wrapped=True)
    assert transaction.may_hold_lock
    if succeeds:
        transaction.succeeded(Statement("DELETE FROM t"))
    else:
        transaction.disconnected()
    assert not transaction.may_hold_lock


def test_the_next_transaction_has_its_own_beginning(sim):
    transaction = after("BEGIN")
    sim.clock.sleep(5)
    for statement in map(Statement, ["COMMIT", "BEGIN"]):
        transaction.sent(statement)
        transaction.succeeded(statement)
    sim.clock.sleep(2)
    transaction.succeeded(Statement("SAVEPOINT a"))
    assert sim.clock.monotonic() - transaction.began == 2


@pytest.mark.parametrize(
    ("script", "openers"),
    [
        ("BEGIN; SAVEPOINT a", ["BEGIN", 'SAVEPOINT "a"']),
        ("SAVEPOINT a; SAVEPOINT b; SAVEPOINT c; ROLLBACK TO b", ['SAVEPOINT "a"', 'SAVEPOINT "b"']),
        ("SAVEPOINT a; SAVEPOINT b; SAVEPOINT a; SAVEPOINT c; RELEASE a", ['SAVEPOINT "a"', 'SAVEPOINT "b"']),
        ("SAVEPOINT a; SAVEPOINT b; RELEASE a", []),
        ("SAVEPOINT a; ROLLBACK TO a", ['SAVEPOINT "a"']),
        ("SAVEPOINT a; COMMIT; BEGIN", ["BEGIN"]),
        ("SAVEPOINT a; RELEASE unknown", ['SAVEPOINT "a"']),
        ('SAVEPOINT ""; DELETE FROM t', ['SAVEPOINT ""']),
    ],
)
def test_the_open_savepoints_are_known(script, openers):
    transaction = after(script)
    assert (transaction.openers, transaction.is_open) == (openers, bool(openers))


@pytest.mark.parametrize("lose", ["disconnected", "was_undone"])
def test_a_loss_is_not_overwritten_and_is_forgotten_when_the_user_knows(lose):
    transaction = after("SAVEPOINT a; DELETE FROM t")
    getattr(transaction, lose)(*["disk"] * (lose == "was_undone"))
    transaction.did_not_begin(Statement("BEGIN"), "busy")
    transaction.disconnected() if lose == "disconnected" else transaction.connected()
    assert (transaction.is_lost, transaction.unbegun, transaction.openers) == (True, "", [])
    assert transaction.loss == Effect.TRANSACTION_LOST.value
    transaction.connected()
    transaction.ended()
    assert (transaction.state, transaction.undone) == (TransactionState.IDLE, "")


def test_a_forked_child_does_not_say_what_becomes_of_the_transaction_of_its_parent():
    transaction = after("BEGIN")
    transaction.forked()
    transaction.disconnected()
    assert Effect.NOTHING_OF_IT_APPLIED not in transaction.refuse(Statement("COMMIT"), "").effects
    assert not transaction.is_inherited


@pytest.mark.parametrize(
    ("script", "lock"),
    [
        ("BEGIN; SAVEPOINT a", Lock.NONE),
        ("BEGIN; SELECT 1", Lock.SNAPSHOT),
        ("BEGIN; DROP TABLE IF EXISTS u; SELECT 1", Lock.PERHAPS_WRITE),
        ("BEGIN; DELETE FROM t?", Lock.PERHAPS_WRITE),
        ("BEGIN; DELETE FROM t; SAVEPOINT a; SELEC?", Lock.WRITE),
    ],
)
def test_the_write_lock_is_certain_only_after_a_change_of_rows(script, lock):
    assert after(script).lock is lock
