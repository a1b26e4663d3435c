"""The nodes of a mixed cluster run the releases that they are said to, and do not postpone their snapshots."""

import re
from pathlib import Path

import pytest

from dqshell.sandbox import processes
from dqshell.sandbox.local import Sandbox
from tests.aftermath import check

from .releases import mixed_cluster, upgrade

pytestmark = pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself


def loaded_releases(cluster: Sandbox) -> list[str]:
    pids = processes.find(cluster.directory)
    maps = [Path(f"/proc/{pids[node.home]}/maps").read_text() for node in cluster.nodes]
    return [re.findall(r"\.servers/(\w+)/\S+/libdqlite", text)[0] for text in maps]


@pytest.mark.slow
def test_each_node_keeps_its_release_and_takes_snapshots() -> None:
    with mixed_cluster("trixie", "trixie", "forky") as cluster:
        assert loaded_releases(cluster) == ["trixie", "trixie", "forky"]
        upgrade(cluster, 2, "forky")
        for number in 1, 2:
            cluster.kill(number)
            Sandbox.open(cluster.directory).start(number)
        assert loaded_releases(cluster) == ["trixie", "forky", "forky"]
        check.check(cluster, "app")
        assert 1024 <= check.newest_snapshot(cluster.nodes[0]) < 4096
