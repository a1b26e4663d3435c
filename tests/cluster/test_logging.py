"""The log tells what a command did to the cluster, in order, and has no value from a database."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

import pytest

from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS
from tests.driver.nodes import leader_of

if TYPE_CHECKING:
    from pathlib import Path

    from tests.conftest import ClusterFactory


def assert_logged(caplog: pytest.LogCaptureFixture, *beginnings: str) -> None:
    """Check that records begin with these texts, in this order. Then forget all records."""
    rest = iter(caplog.messages)
    for beginning in beginnings:
        assert any(message.startswith(beginning) for message in rest), f"{beginning!r} is not in:\n{caplog.text}"
    assert "Solaris" not in caplog.text
    caplog.clear()


def test_maintenance_and_recovery_log_their_steps(
    fresh_cluster: ClusterFactory, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    caplog.set_level(logging.DEBUG, "dqshell")

    def run(*arguments: str) -> int:
        return within(*arguments, DQSHELL_SERVERS=",".join(cluster.addresses), XDG_STATE_HOME=str(tmp_path)).code

    assert run("library", "CREATE TABLE books AS SELECT 'Solaris' AS title") == 0
    assert run("health", "--write", "library") == 0
    assert_logged(caplog, "the test write to 'library' has succeeded")

    number = leader_of(cluster, [1, 2, 3])
    node = cluster.addresses[number - 1]
    assert run("drain", "--yes", node) == 0
    assert_logged(
        caplog,
        f"draining {node}",
        f"setting the weight of {node}",
        "step 1 of 1",
        f"asking {node} to transfer the leadership",
        f"the quorum check without {node} has passed",
        f"{node} is drained",
    )

    assert run("undrain", "--yes", node, "library") == 0
    assert_logged(caplog, f"{node} has the test write", f"{node} is undrained")

    assert run("assign", "--yes", "--no-proof", node, "standby") == 0
    assert_logged(caplog, f"step 1 of 1: make {node} a", "asking", "step 1 is done")

    for each in 1, 2, 3:
        cluster.stop(each)
    directory = str(cluster.nodes[number - 1].home)
    assert run("recover", "--yes", directory, "--keep", node) == 0
    assert_logged(caplog, f"read {directory}", f"recovering {directory}", "wrote", "verified", "exchanged")
