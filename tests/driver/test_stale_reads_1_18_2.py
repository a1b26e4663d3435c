"""dqlite 1.18.2 keeps databases and transactions open when it loses the leadership, and is in no package: here, nodes
that are not there answer as it does. MicroK8s and Canonical Kubernetes run it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from dqshell.driver import Limits, Session
from dqshell.driver.quirks.releases import KEEPS_TRANSACTIONS, KINDS
from dqshell.errors import Outdated
from dqshell.wire.messages import Server
from tests.facts import Facts

from .pretender import Pretender, pretending

if TYPE_CHECKING:
    from collections.abc import Iterator

OF_1_18_2 = next(kind for kind in KINDS if kind.may(KEEPS_TRANSACTIONS))
NOBODY = Server(0, "")


@pytest.fixture
def nodes() -> Iterator[list[Pretender]]:
    nodes = [Pretender(OF_1_18_2) for _ in range(3)]
    with pretending(*nodes):
        nodes[0].answer_with("n", 1)
        yield nodes


@pytest.fixture
def session(nodes: list[Pretender]) -> Iterator[Session]:
    with Session([nodes[0].address], "d", limits=Limits(wait=0.2), create=True) as session:
        yield session


def follow(voters: list[Pretender], leader: Pretender | Server) -> None:
    for voter in voters:
        voter.names = leader


def test_what_a_leader_answers_is_confirmed(session: Session) -> None:
    for _ in range(2):
        assert session.run("SELECT n FROM t").fetchall() == [(1,)]
        assert session.doubt() == ""


def test_an_unconfirmed_answer_is_in_doubt_though_its_node_leads_again(
    session: Session, nodes: list[Pretender]
) -> None:
    session.run("SELECT n FROM t").fetchall()
    follow(nodes[1:], NOBODY)
    assert session.run("SELECT n FROM t").fetchall() == [(1,)]
    follow(nodes[1:], nodes[0])
    assert session.doubt() == f"only 1 of 3 voters confirms that {nodes[0].address} is the leader"
    assert session.run("SELECT n FROM t").fetchall() == [(1,)]
    assert session.doubt() == ""


def test_a_read_goes_to_the_leader_that_the_voters_name(session: Session, nodes: list[Pretender]) -> None:
    session.run("SELECT n FROM t").fetchall()
    follow(nodes[1:], nodes[1])
    nodes[1].answer_with("n", 2)
    assert session.run("SELECT n FROM t").fetchall() == [(2,)]
    assert session.node == nodes[1].address


@pytest.mark.slow
def test_a_transaction_that_may_hide_rows_leaves_them_in_doubt(session: Session, nodes: list[Pretender]) -> None:
    nodes[0].is_locked = True
    session.run("SELECT n FROM t").fetchall()
    assert session.doubt() == Facts("transaction", f"open on {nodes[0].address}", "may hide")
    session.run("SELECT n FROM t").fetchall()
    with pytest.raises(Outdated) as raised:
        session.confirm()
    assert raised.value.message == Facts("restart")
    assert "transfer" not in raised.value.message  # with the transaction open, that would crash the node
    nodes[0].is_locked = False
    session.run("SELECT n FROM t").fetchall()
    session.confirm()


def test_what_a_transaction_reads_is_confirmed_after_its_end(session: Session) -> None:
    session.run("BEGIN")
    session.run("SELECT n FROM t").fetchall()
    assert session.start_read_check() is None
    assert "before the transaction ends" in session.doubt()
    session.run("COMMIT")
    assert session.doubt() == ""
