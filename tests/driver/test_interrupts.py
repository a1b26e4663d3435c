"""Ctrl-C comes before, during and after every wait, one after another: is what is said about the statements true?

Whoever typed them goes on with the next one, whatever was said about the one before.
"""

from contextlib import nullcontext
from itertools import count
from typing import NamedTuple

import pytest

from dqshell.driver import Session
from dqshell.errors import Error, Outcome
from tests.conftest import ClusterFactory
from tests.interrupt import Interrupt

pytestmark = [
    pytest.mark.usefixtures("trusting"),
]


class Step(NamedTuple):
    """A statement, and the number that it brings into the table, if any. `is_safe`: the interrupt comes behind it."""

    sql: str
    n: int = 0
    is_safe: bool = False


BEGIN, FIRST = Step("BEGIN", is_safe=True), Step("INSERT INTO t VALUES ({key}, 1)", 1, is_safe=True)
ENDING = Step("INSERT OR ROLLBACK INTO t VALUES (0, 0)")
STAYING = Step("INSERT OR FAIL INTO t VALUES ({key}, 1), (0, 0)", 1)
SECOND = Step("INSERT INTO t VALUES ({key}, 2)", 2)
SCRIPTS = {
    "a write": [SECOND],
    "a write with a token": [SECOND],
    "a transaction": [BEGIN, FIRST, Step("COMMIT")],
    "a transaction with a token": [BEGIN, FIRST, Step("COMMIT")],
    "an error that ends the transaction": [BEGIN, FIRST, ENDING, SECOND],
    "an error behind what stays": [STAYING],
}


def possible(steps: list[Step], said: list[tuple[Outcome, bool, bool]]) -> list[set[int]]:
    """What the table may hold after what was `said`: outcomes, and whether a transaction was open before and after."""
    lasting, pending = [set[int]()], set[int]()
    for (sql, n, _), (outcome, was_open, is_open) in zip(steps, said, strict=True):
        new = {n} - {0}
        if was_open or is_open:
            pending |= new if outcome is Outcome.APPLIED else set()
            new, pending = (set(), pending) if is_open else (pending if sql == "COMMIT" else set(), set())
        if outcome is Outcome.APPLIED:
            lasting = [held | new for held in lasting]
        elif outcome is Outcome.UNKNOWN:
            lasting += [held | new for held in lasting]
    return lasting


@pytest.mark.sampled(4)
@pytest.mark.parametrize("times", [1, 2])
@pytest.mark.parametrize("name", SCRIPTS)
def test_what_is_said_is_true_wherever_an_interrupt_comes(
    fresh_cluster: ClusterFactory, database: str, name: str, times: int
) -> None:
    steps = SCRIPTS[name]
    cluster = fresh_cluster(1)  # which is fast
    with Session(cluster.addresses, database, create=True) as other:
        other.run("CREATE TABLE t (key, n, PRIMARY KEY (key, n))")
        other.run("INSERT INTO t VALUES (0, 0)")
        for key in count(1):
            interrupt = Interrupt(key, times)
            said = []
            with Session(cluster.addresses, database, create=True, exactly_once=name.endswith("token")) as session:
                session.run("INSERT INTO t VALUES (?, 0)", [key])  # all that only a first write has to do
                for step in steps:
                    was_open = session.transaction.is_open
                    outcome = Outcome.APPLIED
                    try:
                        with interrupt if not step.is_safe else nullcontext():
                            session.run(step.sql.format(key=key))
                    except Error as error:
                        outcome = error.outcome
                    said.append((outcome, was_open, session.transaction.is_open))
            held = {row[0] for row in other.run("SELECT n FROM t WHERE key = ? AND n > 0", [key]).fetchall()}
            assert held in possible(steps, said), (key, said)
            if not interrupt.came:
                return
