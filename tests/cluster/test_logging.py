"""The log of what a command did to the cluster has no value from a database."""

import logging
from pathlib import Path

import pytest

from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.driver.nodes import leader_of


@pytest.mark.slow
def test_maintenance_and_recovery_log_no_value(
    fresh_cluster: ClusterFactory, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    caplog.set_level(logging.DEBUG, "dqshell")

    def run(*arguments: str) -> int:
        return within(*arguments, DQSHELL_SERVERS=",".join(cluster.addresses), XDG_STATE_HOME=str(tmp_path)).code

    assert run("library", "CREATE TABLE books AS SELECT 'Solaris' AS title") == 0
    assert run("health", "--write", "library") == 0

    number = leader_of(cluster, [1, 2, 3])
    node = cluster.addresses[number - 1]
    assert run("drain", "--yes", node) == 0

    assert run("undrain", "--yes", node, "library") == 0

    assert run("assign", "--yes", "--no-proof", node, "standby") == 0

    for each in 1, 2, 3:
        cluster.stop(each)
    directory = str(cluster.nodes[number - 1].home)
    assert run("recover", "--yes", directory, "--keep", node) == 0
    assert (node in caplog.text, directory in caplog.text, "Solaris" in caplog.text) == (True, True, False)
