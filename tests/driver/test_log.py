"""The log alone explains a failover, and it can go into a public ticket."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

import pytest

from dqshell.driver import Session
from dqshell.errors import Error

from .nodes import leader_of

if TYPE_CHECKING:
    from dqshell.sandbox.local import Sandbox
    from tests.conftest import ClusterFactory


def assert_in_order(lines: list[str], *beginnings: str) -> None:
    rest = iter(lines)
    for beginning in beginnings:
        assert any(line.startswith(beginning) for line in rest), f"{beginning!r} is missing in {lines}"


def test_the_log_explains_a_failover(fresh_cluster: ClusterFactory, caplog: pytest.LogCaptureFixture) -> None:
    cluster = fresh_cluster()
    with Session(cluster.addresses, "db", create=True) as session:
        session.run("BEGIN")
        session.run("CREATE TABLE t (a)")
        old = session.node
        caplog.set_level(logging.DEBUG, "dqshell")
        cluster.kill(leader_of(cluster))
        with pytest.raises(Error):
            session.run("COMMIT")
        session.run("SELECT 1")
        new = session.node
    assert_in_order(
        caplog.messages,
        f"lost the connection to {old}",
        "the COMMIT failed with TransactionLost; outcome: not applied",
        "looking for the leader among",
        f"asking {new} who leads",
        f"{new} leads",
        f"connected to the leader {new}",
    )
    # Nodes are asked again and again during the election, but an answer is logged only when it changes.
    assert sum(line.startswith(f"{old} cannot be asked") for line in caplog.messages) == 1


def test_the_log_says_why_a_statement_is_retried_and_why_not(
    cluster: Sandbox, database: str, caplog: pytest.LogCaptureFixture
) -> None:
    with Session(cluster.addresses, database, create=True) as first, first.elsewhere(database) as second:
        first.run("CREATE TABLE t (a)")
        first.run("BEGIN IMMEDIATE")
        second.connect()
        second.limits.busy = 0.5
        caplog.set_level(logging.INFO, "dqshell")
        with pytest.raises(Error):
            second.run("INSERT INTO t VALUES (1)")
    assert_in_order(
        caplog.messages,
        f"retrying the write after Busy (code 5) from {cluster.addresses[leader_of(cluster) - 1]}, which is safe",
        "not retrying the write after Busy (code 5): the busy timeout is over",
    )


@pytest.mark.parametrize("exactly_once", [False, True])
def test_the_log_has_no_sql_and_no_text_of_the_server(
    cluster: Sandbox, database: str, caplog: pytest.LogCaptureFixture, exactly_once: bool
) -> None:
    caplog.set_level(logging.DEBUG, "dqshell")
    with Session(cluster.addresses, database, create=True, exactly_once=exactly_once) as session:
        session.run("CREATE TABLE secret (a UNIQUE)")
        session.run("INSERT INTO secret VALUES (?)", ["secret"])
        for sql in "INSERT INTO secret VALUES ('secret')", "secret", "SELECT json_extract('{}', 'secret')":
            with pytest.raises(Error, match="secret"):
                session.run(sql)
    assert "the write failed with IntegrityError (code 2067); outcome: not applied" in caplog.text
    assert "secret" not in caplog.text.lower()
