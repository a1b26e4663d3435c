"""One frozen node costs nobody time: commands that do not need it do not wait for it, or only once."""

from pathlib import Path
from time import monotonic

import pytest

from tests.cli.program import Finished, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of
from tests.limits import AT_ONCE

SILENCE = 2 * AT_ONCE  # seconds for a step with one node: who waits for the frozen one is late


@pytest.mark.slow
def test_what_does_not_concern_the_frozen_node_does_not_wait_for_it(
    fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster = fresh_cluster(spares=1, latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster, [1, 2, 3])
    node = cluster.addresses[leader - 1]

    def run(*arguments: str) -> Finished:
        begun = monotonic()
        done = within("-s", ",".join(cluster.addresses), "--timeout", str(SILENCE), *arguments)
        assert monotonic() - begun < AT_ONCE, arguments
        assert done.code == 0, done
        return done

    cluster.pause(4)
    assert run("x", ".cluster").stdout.count("|voter\n") == 3
    run("x", f".describe {node}")
    run("leader", "--wait", "0")
    run("library", "CREATE TABLE t (x)")
    run("backup", "library", str(tmp_path / "backup.db"))
    run("backup", "library", str(tmp_path / "another.db"), "--node", node)
    run("x", f".weight {node} 3")
    run("transfer", "--yes")
    run("drain", "--yes", node)
    run("undrain", "--yes", node)
    cluster.resume(4)

    cluster.pause(leader_of(cluster, [1, 2, 3]) % 3 + 1)
    assert run("x", ".cluster").stdout.count("|voter\n") == 3
    run("transfer", "--yes")
