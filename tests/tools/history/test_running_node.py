"""The past of a real node, read while it runs, held against what it answers itself."""

from collections.abc import Mapping
from random import Random
from typing import Any

import pytest

from dqshell.driver import Listener, Session
from dqshell.errors import Error
from dqshell.node_data.places.data_places import DataPlace
from dqshell.node_data.replay.opened import open_moment, session_on
from dqshell.node_data.replay.timed_log import Log, open_log
from dqshell.sandbox.local import Sandbox
from dqshell.tools.history.changes import UNKNOWN
from dqshell.tools.history.history import history
from tests.conftest import LATENCY_MS, reserved_ports
from tests.snapshots import launcher as with_snapshots
from tests.tools.history.recorded import SCHEMA, random_transaction

type Rows = dict[tuple[str, Any], Mapping[str, Any]]

pytestmark = pytest.mark.slow

TRANSACTIONS = 50
SNAPSHOTS_EVERY, KEPT = 15, 30

KEYS = {"books": ["id"], "pairs": ["a", "b"], "names": ["name"], "audit": ["id"], "lines": ["id"]}


def rows(session: Session) -> Rows:
    """All rows by table and key."""
    found: Rows = {}
    for table, keys in KEYS.items():
        result = session.run(f"SELECT * FROM {table}")
        for values in result.fetchall():
            row = dict(zip(result.columns or [], values, strict=True))
            found[table, tuple(row[key] for key in keys) if len(keys) > 1 else row[keys[0]]] = row
    return found


def until_nul(row: Mapping[str, Any] | None) -> Mapping[str, Any] | None:
    """As the protocol transfers it."""
    return row and {name: cell.partition("\0")[0] if isinstance(cell, str) else cell for name, cell in row.items()}


def check(log: Log, states: dict[int, Rows]) -> int:
    """Each change is as the node has answered. Returns how many are certain."""
    count = 0
    indexes = sorted(states)
    for step in history(log, log.first, log.last, "library"):
        if step.event.index not in indexes[1:]:
            continue
        before, after = states[indexes[indexes.index(step.event.index) - 1]], states[step.event.index]
        truth = {key for key in {**before, **after} if repr(before.get(key)) != repr(after.get(key))}
        unknown = {one.table for one in step.changes if one.change == UNKNOWN}
        assert not unknown or step.event.index <= log.snapshots[0].index
        for one in step.changes:
            key = one.table, one.key
            if one.table in KEYS and one.change != UNKNOWN:
                assert repr(until_nul(one.before)) == repr(before.get(key))
                assert repr(until_nul(one.after)) == repr(after.get(key))
                truth.remove(key)
                count += 1
        assert {table for table, _ in truth} <= unknown or "" in unknown
    return count


@pytest.mark.parametrize("seed", [1])
def test_the_past_of_a_running_node_is_as_it_answered(launcher: list[str], seed: int) -> None:
    chance = Random(seed)
    states: dict[int, Rows] = {}
    runner = with_snapshots(launcher, SNAPSHOTS_EVERY, KEPT)
    with (
        reserved_ports() as port,
        Sandbox.private(1, port=port, latency_ms=LATENCY_MS, launcher=runner) as sandbox,
        Session(sandbox.addresses, "library", unsafe=True, create=True) as session,
    ):
        place = DataPlace(sandbox.nodes[0].home, "node1")
        for statement in SCHEMA:
            session.run(statement)
        while len(states) < TRANSACTIONS:
            statements = [one for one in random_transaction(chance, len(states)) if not one.startswith("CREATE")]
            try:
                for statement in "BEGIN", *statements, "COMMIT":
                    session.run(statement)
            except Error:
                if session.transaction.is_open:
                    session.run("ROLLBACK")
                continue
            with open_log(place) as log:
                states[log.last] = rows(session)
        with open_log(place) as log:
            assert check(log, states) > TRANSACTIONS
            for index in chance.sample([one for one in states if one >= log.snapshots[0].index], 5):
                with (
                    open_moment(log, "library", index, "then") as node,
                    session_on(node, "library", Listener()) as past,
                ):
                    assert repr(rows(past)) == repr(states[index])
