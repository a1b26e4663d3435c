"""If the release of a node is known, a message says only what holds for it."""

from __future__ import annotations

import pytest

from dqshell.cluster.status.node import Node
from dqshell.driver.node.restart_marker import RestartMark
from dqshell.driver.quirks.releases import identify
from dqshell.driver.quirks.write_lock import take_write_lock
from dqshell.errors import Busy
from dqshell.tools.kube.verdict import _how_to_shrink
from tests.driver.simulated import BUSY, CTRL_C, N1, NEWEST, OLDEST, STUCK, V1_18_2
from tests.driver.verdicts.test_failures import SELECT, failure
from tests.facts import Facts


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


@pytest.mark.parametrize(("kind", "transfers", "restarts"), [(OLDEST, 1, 1), (V1_18_2, 0, 1), (NEWEST, 1, 2)], ids=str)
def test_the_lock_of_a_plain_connection_has_the_advice_for_its_release(sim, kind, transfers, restarts):
    sim.kind = kind
    sim.fail("BEGIN IMMEDIATE", BUSY)
    with sim.network.connect(N1) as leader:
        identify(leader)
        leader.open("db")
        with pytest.raises(Busy) as caught:
            take_write_lock(leader, 0)
    advice = caught.value.advice
    assert (advice.count("dqshell transfer"), advice.count(f"restart {N1}")) == (transfers, restarts)
    assert ("--unsafe" in advice, "1.18" in advice) == (kind is NEWEST, False)


@pytest.mark.parametrize(("kind", "may_be_a_transaction"), [(NEWEST, False), (V1_18_2, True), (None, True)], ids=str)
def test_the_reason_for_a_restart_is_that_of_the_release(kind, may_be_a_transaction):
    reason = Node(N1, release=kind, restart_mark=RestartMark.CUT_RESULT).restart_reason
    assert (reason, "transaction" in reason, "1.18" in reason) == (Facts("query", "crash"), may_be_a_transaction, False)


def test_vacuum_is_advised_for_kubernetes_only_where_it_runs():
    assert _how_to_shrink(OLDEST) == Facts("refuses it on this server")
    assert "refuses" not in _how_to_shrink(NEWEST)
