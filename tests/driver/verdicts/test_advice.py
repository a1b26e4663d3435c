"""What the user is advised and told after a failure, and what the log says about it."""

import json
import logging
from contextlib import suppress

import pytest

from dqshell import errors
from dqshell.driver import SPARE, VOTER, ServerInfo
from dqshell.driver.quirks.releases import identify
from dqshell.driver.quirks.write_lock import take_write_lock
from dqshell.errors import Busy, Error
from dqshell.errors.classes import interrupted
from dqshell.output.error_text import explain_as_json
from dqshell.sql.input_advice import for_a_script
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
    BUSY,
    CRASH,
    CTRL_C,
    DROPPED,
    FROZEN,
    IO_ERROR,
    LEADERSHIP_LOST,
    N1,
    N2,
    N3,
    NEWEST,
    NOT_LEADER,
    OLDEST,
    STUCK,
    SYNTAX,
    V1_18_1,
    V1_18_2,
    Fault,
)
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure, session_of
from tests.facts import Facts

TEST_WRITE = "dqshell health --write db"
TRANSFER = f"dqshell transfer --away-from {N1}"
TRANSFER_DESPITE_LOCK = f"dqshell transfer --unsafe --away-from {N1}"


@pytest.mark.parametrize(("script", "sql"), [([], INSERT), (["BEGIN", INSERT], "COMMIT")])
@pytest.mark.parametrize(
    ("fault", "may_still_arrive"),
    [(LEADERSHIP_LOST, False), (CRASH, False), (FROZEN, False), (DROPPED, True), (STUCK, True), (CTRL_C, True)],
)
def test_a_write_that_may_still_arrive_needs_a_transfer_before_the_test_write(
    sim, script, sql, fault, may_still_arrive
):
    session = session_of(sim, *script)
    sim.fail(sql, fault)
    advice = failure(session, sql).advice
    assert (advice, TRANSFER in advice) == (Facts(TEST_WRITE), may_still_arrive)


@pytest.mark.parametrize("fault", [STUCK, CTRL_C, DROPPED], ids=["time limit", "ctrl-c", "dropped"])
@pytest.mark.parametrize(
    ("kind", "script", "sql", "steps"),
    [
        (NEWEST, [], INSERT, [TEST_WRITE, TRANSFER, TEST_WRITE]),
        (NEWEST, ["BEGIN", INSERT], "COMMIT", [TRANSFER_DESPITE_LOCK, TEST_WRITE]),
        (V1_18_2, [], INSERT, [TEST_WRITE]),
        (V1_18_1, [], INSERT, [TRANSFER, TEST_WRITE]),
    ],
)
def test_a_transfer_that_would_block_the_node_comes_after_the_end_of_the_write(sim, fault, kind, script, sql, steps):
    sim.kind = kind
    session = session_of(sim, *script)
    sim.fail(sql, fault)
    assert [line.strip() for line in failure(session, sql).advice.splitlines() if line.startswith("  ")] == steps


@pytest.mark.parametrize(("second", "step"), [(SPARE, f"restart {N1}"), (VOTER, TRANSFER)])
def test_the_only_voter_must_be_restarted_because_it_cannot_hand_over(sim, second, step):
    sim.members = [ServerInfo(1, N1, VOTER), ServerInfo(2, N2, second), ServerInfo(3, N3, SPARE)]
    session = sim.session()
    sim.fail(INSERT, DROPPED)
    assert failure(session, INSERT).advice == Facts(step, TEST_WRITE)


def test_the_user_is_told_that_an_error_in_a_late_row_has_ended_the_transaction(sim):
    session = sim.session("BEGIN", INSERT)
    full = Fault(Failure(13, "database or disk is full"), pages=1, then=sim.streams[0].database.rollback)
    sim.fail(MANY_ROWS, full)
    failure(session, MANY_ROWS)
    assert (sim.told.notices, session.transaction.is_lost) == ([Facts("rolled back")], True)


# The log.


def log_of(sim, caplog, sql, fault, *script):
    session = session_of(sim, *script)
    session.limits.busy = 1
    sim.fail(sql, fault)
    with caplog.at_level(logging.INFO, "dqshell.driver.sessions"), suppress(Error):
        session.run(sql)
    return caplog.messages


@pytest.mark.parametrize(
    ("sql", "fault", "facts"),
    [
        (INSERT, BUSY, ["write", "Busy (code 5)", "refused"]),
        (INSERT, NOT_LEADER, ["write", "NotLeader (code 10250)", "refused"]),
        (SELECT, DROPPED, ["read", "ConnectionDropped from", "cannot have committed"]),
        ("BEGIN", CRASH, ["BEGIN", "ConnectionLost from", "cannot have committed"]),
    ],
)
def test_the_log_says_why_a_retry_is_safe(sim, caplog, sql, fault, facts):
    assert Facts("retrying", N1, *facts) in log_of(sim, caplog, sql, fault)


@pytest.mark.parametrize(
    ("script", "sql", "fault", "why"),
    [
        ([], INSERT, LEADERSHIP_LOST, "may have been applied"),
        ([], INSERT, STUCK, "may have been applied"),
        ([], INSERT, SYNTAX, "would not help"),
        ([], SELECT, IO_ERROR, "would not help"),
        ([], SELECT, CRASH, "may have crashed"),
        (["BEGIN"], INSERT, NOT_LEADER, "transaction"),
    ],
)
def test_the_log_says_why_there_is_no_retry(sim, caplog, script, sql, fault, why):
    assert Facts("not retrying", why) in log_of(sim, caplog, sql, fault, *script)


@pytest.mark.parametrize("is_relayed", [False, True])
def test_only_a_tunnel_may_deliver_a_request_after_the_connection_has_ended(sim, is_relayed):
    session = sim.session()
    sim.streams[0].is_relayed = is_relayed
    sim.fail(INSERT, CRASH)
    error = failure(session, INSERT)
    assert (error.may_still_arrive, f"--away-from {N1}" in error.advice) == (is_relayed, is_relayed)
    assert json.loads(explain_as_json(error))["may_still_arrive"] == is_relayed


@pytest.mark.parametrize("error", [errors.TransactionLost("lost"), interrupted("lost")])
def test_a_script_is_not_asked_for_a_rollback_and_keeps_other_advice(error):
    assert ("ROLLBACK" in error.advice, "ROLLBACK" in for_a_script(error, "").advice) == (True, False)
    assert for_a_script(error.amended(advice="Wait."), "").advice == "Wait."


# If the release of a node is known, a message says only what holds for it.


@pytest.mark.parametrize("fault", [STUCK, CTRL_C], ids=["time limit", "interrupt"])
@pytest.mark.parametrize(("kind", "is_blocked"), [(OLDEST, True), (V1_18_2, True), (NEWEST, False)], ids=str)
def test_only_a_node_that_runs_statements_alone_is_said_to_answer_nothing(sim, fault, kind, is_blocked):
    sim.kind = kind
    session = sim.session()
    session.limits.statement = 1
    sim.fail(SELECT, fault)
    error = failure(session, SELECT)
    message = f"{error.message}\n{error.advice}"
    assert (message, "answers nothing" in message, "1.18" in message) == (Facts("go on running"), is_blocked, False)


def test_the_lock_of_a_plain_connection_has_the_advice_for_its_database(sim):
    sim.fail("BEGIN IMMEDIATE", BUSY)
    with sim.network.connect(N1) as leader:
        identify(leader)
        leader.open("db")
        with pytest.raises(Busy) as caught:
            take_write_lock(leader, 0)
    assert caught.value.advice == Facts("--busy-timeout", "health --write db")
