"""What the user is advised and told after a failure, and what the log says about it."""

from __future__ import annotations

import json
import logging
from contextlib import suppress

import pytest

from dqshell import errors
from dqshell.driver import SPARE, VOTER, ServerInfo
from dqshell.errors import Error
from dqshell.errors.classes import interrupted
from dqshell.output.report import explain_as_json
from dqshell.sql.advice import for_a_script
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
    BUG,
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


@pytest.mark.parametrize("fault", [STUCK, CTRL_C], ids=["time limit", "ctrl-c"])
@pytest.mark.parametrize("script", [[], ["BEGIN"]])
def test_that_an_old_node_answers_nothing_else_is_said_in_the_hint(sim, script, fault):
    sim.kind = OLDEST
    session = session_of(sim, *script)
    sim.fail(SELECT, fault)
    error = failure(session, SELECT)
    assert ("nothing else" in error.message, error.asks_for_rollback) == (False, bool(script))
    assert for_a_script(error, "").advice == Facts("answers nothing else", "restart")


@pytest.mark.parametrize(("second", "step"), [(SPARE, f"restart {N1}"), (VOTER, TRANSFER)])
def test_the_only_voter_must_be_restarted_because_it_cannot_hand_over(sim, second, step):
    sim.members = [ServerInfo(1, N1, VOTER), ServerInfo(2, N2, second), ServerInfo(3, N3, SPARE)]
    session = sim.session()
    sim.fail(INSERT, DROPPED)
    assert failure(session, INSERT).advice == Facts(step, TEST_WRITE)


def test_a_program_that_must_end_at_once_gets_the_same_advice_as_after_ctrl_c(sim):
    session = sim.session()
    seen = []
    sim.fail(INSERT, CTRL_C.but(then=lambda: seen.append(session.in_flight().advice)))
    assert [failure(session, INSERT).advice] == seen


@pytest.mark.parametrize(("fault", "advice"), [(DROPPED, "safe"), (FROZEN, "slow"), (CRASH, "stopped the node")])
def test_the_advice_for_a_read_says_whether_it_may_be_the_cause(sim, fault, advice):
    session = sim.session()
    sim.fail(SELECT, fault, fault)
    assert failure(session, SELECT).advice == Facts(advice)


# The notice about the next connection.


@pytest.mark.parametrize("fault", [CRASH, STUCK], ids=["crash", "time limit"])
def test_the_next_notice_does_not_repeat_the_cause_that_an_error_has_told(sim, fault):
    session = session_of(sim)
    sim.fail(SELECT, fault)
    error = failure(session, SELECT)
    session.connect()
    assert (sim.told.notices, error.reason in sim.told.notices[0]) == ([Facts(sim.leader)], False)


def test_the_next_notice_has_the_cause_of_a_loss_that_no_error_has_told(sim):
    session = sim.session("BEGIN")
    sim.fail("BEGIN", CRASH)  # our question whether the error has ended the transaction
    assert (type(failure(session, "SELEC")), session.transaction.is_lost) == (errors.ProgrammingError, True)
    session.run("ROLLBACK")
    session.connect()
    assert sim.told.notices == [Facts(N1, "closed", N2)]


@pytest.mark.parametrize("has_run", [False, True])
def test_the_cause_of_a_doubt_is_told_once_and_together_with_the_outcome(sim, has_run):
    session = sim.session(exactly_once=True)
    sim.fail(INSERT, CRASH.but(runs=has_run))
    session.run(INSERT)
    outcome = "applied" if has_run else "not applied"
    assert sim.told.notices == [Facts(N2), Facts(N1, "closed", "INSERT", outcome)]
    assert N1 not in sim.told.notices[0]


@pytest.mark.parametrize(("sql", "said"), [(SELECT, "query"), (INSERT, "not applied")])
def test_the_user_is_told_what_is_run_again(sim, sql, said):
    session = sim.session()
    sim.fail(sql, NOT_LEADER)
    session.run(sql)
    assert sim.told.notices == [Facts(N1, N2, said, "again")]


def test_the_user_is_told_that_an_error_in_a_late_row_has_ended_the_transaction(sim):
    session = sim.session("BEGIN", INSERT)
    full = Fault(Failure(13, "database or disk is full"), pages=1, then=sim.streams[0].database.rollback)
    sim.fail(MANY_ROWS, full)
    failure(session, MANY_ROWS)
    assert (sim.told.notices, session.transaction.is_lost) == ([Facts("rolled back")], True)


@pytest.mark.parametrize("voters", [1, 3])
@pytest.mark.parametrize("request_", ["INSERT INTO t", "OPEN"])
def test_a_commit_that_stays_in_doubt_names_a_node_only_if_it_is_the_only_voter(sim, voters, request_):
    sim.members = sim.members[:voters]
    session = sim.session(exactly_once=True)
    if request_ == "OPEN":
        sim.fail(INSERT, DROPPED)
    sim.fail(request_, CTRL_C)
    assert (N1 in failure(session, INSERT).advice) == (voters == 1)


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


@pytest.mark.parametrize("fault", [CRASH, CTRL_C, BUG], ids=["crash", "ctrl-c", "bug"])
@pytest.mark.parametrize(("script", "facts"), [([], ["unknown"]), (["BEGIN"], ["not applied", "transaction lost"])])
def test_the_log_has_the_outcome_of_a_failed_statement(sim, caplog, script, facts, fault):
    assert log_of(sim, caplog, INSERT, fault, *script)[-1] == Facts("write", "outcome", *facts)


@pytest.mark.parametrize("is_relayed", [False, True])
def test_only_a_tunnel_may_deliver_a_request_after_the_connection_has_ended(sim, is_relayed):
    session = sim.session()
    sim.streams[0].is_relayed = is_relayed
    sim.fail(INSERT, CRASH)
    error = failure(session, INSERT)
    assert (error.may_still_arrive, f"--away-from {N1}" in error.advice) == (is_relayed, is_relayed)
    assert json.loads(explain_as_json(error)).popitem() == ("may_still_arrive", is_relayed)


@pytest.mark.parametrize("error", [errors.TransactionLost("lost"), interrupted("lost")])
def test_a_script_is_not_asked_for_a_rollback_and_keeps_other_advice(error):
    assert ("ROLLBACK" in error.advice, "ROLLBACK" in for_a_script(error, "").advice) == (True, False)
    assert for_a_script(error.amended(advice="Wait."), "").advice == "Wait."
