"""Workloads whose entries look like those of an older copy. A real node's directory has no damage after them."""

from __future__ import annotations

import pytest

from dqshell.driver import Connection
from dqshell.sandbox.local import Sandbox
from dqshell.tools.recovery.data_places import DataPlace
from dqshell.tools.recovery.inspect import inspect
from tests.conftest import reserved_ports
from tests.limits import LIMIT
from tests.snapshots import launcher as with_snapshots

GROW = "INSERT INTO t VALUES (zeroblob(50000))"
WORKLOADS = {
    "toggle": ["INSERT INTO t VALUES (0)", *["UPDATE t SET a = 1 - a"] * 70],
    "cycle": [*(f"INSERT INTO t VALUES ({number})" for number in range(11)), "DELETE FROM t"] * 6,
    "vacuum": [GROW, "DELETE FROM t", "VACUUM", "INSERT INTO t VALUES (1)", GROW, "DELETE FROM t", "VACUUM"],
}


@pytest.mark.slow
@pytest.mark.parametrize(
    "workload", ["toggle", "cycle", pytest.param("vacuum", marks=pytest.mark.servers(before="1.12", since="1.18.2"))]
)
def test_transactions_that_repeat_or_shrink_are_no_damage(launcher: list[str], workload: str) -> None:
    with reserved_ports() as port, Sandbox.private(1, port=port, launcher=with_snapshots(launcher, 20, 100)) as sandbox:
        [node] = sandbox.nodes
        with Connection.connect(node.address, LIMIT) as connection:
            connection.open("shop")
            connection.exec("CREATE TABLE t(a)")
            for number, statement in enumerate(WORKLOADS[workload]):
                connection.exec(statement)
                if number % 5 == 1:
                    assert inspect(DataPlace(node.home, "node")).damage == []
        sandbox.kill(1)
        assert inspect(DataPlace(node.home, "node")).damage == []
