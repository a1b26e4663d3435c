"""A --wait that the user has typed also waits for nodes that do not answer yet. A configured one does not."""

from contextlib import ExitStack

import pytest

from tests.addresses import NOBODY
from tests.cli.program import Running, within
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.limits import LIMIT

# Each reaches the cluster in another way.
LINES = [
    "health",
    "health --write d",
    "leader --fresh",
    "nodes",
    "d .cluster",
    "d .nodes",
    "d .tables",
    "doctor",
    "report",
    "describe {node}",
    "transfer --dry-run",
    "compare d",
    "diff d d",
    "export d t",
    "dump {node} d",
    "backup d copy.db",
]


def test_commands_wait_for_a_node_that_starts_late(fresh_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = fresh_cluster(1)
    [node] = cluster.addresses
    assert within("-s", node, "d", "CREATE TABLE t (a)").code == 0
    cluster.kill(1)
    with ExitStack() as stack:
        runs = {}
        for number, line in enumerate(LINES):
            trace = tmp_path / f"trace{number}"
            options = "-s", node, "--wait", str(LIMIT), "--trace", str(trace)
            runs[line] = stack.enter_context(Running(*options, *line.format(node=node).split()))
            wait_until(lambda trace=trace: trace.exists() and node in trace.read_text(), f"{line} does not ask")
        cluster.start(1)
        done = {line: running.finish() for line, running in runs.items()}
    assert done.pop("transfer --dry-run").stderr == Facts("voter")  # it has seen that there is no other one
    assert {line: one for line, one in done.items() if one.code} == {}
    assert [done[line].stdout for line in ("health", "report", "doctor")] == [Facts("green")] * 3


@pytest.mark.parametrize("line", ["health", "nodes", "d .tables", "transfer"])
def test_a_typed_wait_ends_and_a_configured_one_is_not_spent_on_nodes_that_are_down(line):
    configured = within("-s", f"dqlite://{NOBODY}?wait={10 * LIMIT}", *line.split())
    typed = within("-s", NOBODY, "--wait", "0.2", *line.split())
    assert (configured.code, typed.code) == (3, 3)
