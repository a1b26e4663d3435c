"""What docs/guides/recovery.md says about a full disk, on nodes whose disk is full."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import Sandbox
from dqshell.sandbox.starting import log_of
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS
from tests.sandbox.conftest import eventually
from tests.small_disk import small_disk

pytestmark = pytest.mark.slow

SIZE = 200 << 20  # each node allocates 24 MB in advance


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    with small_disk(tmp_path / "disk", SIZE) as path:
        yield path


def test_writes_fail_until_there_is_space_and_the_nodes_are_restarted(
    disk: Path, free_port: int, launcher: list[str]
) -> None:
    with Sandbox.create(disk / "sandbox", port=free_port, latency_ms=UNHURRIED_MS, launcher=launcher) as cluster:
        way = ["-s", ",".join(cluster.addresses), "--wait", "5"]
        assert within(*way, "library", "CREATE TABLE t (a)").code == 0
        ballast = disk / "ballast"
        with ballast.open("wb", buffering=0) as file, suppress(OSError):
            while True:
                file.write(bytes(4096))
        write = [*way, "--statement-timeout", "3", "library", "INSERT INTO t VALUES (zeroblob(3000000))"]
        health = [*way, "health", "--write", "library"]  # a small write may still fit where a large one does not
        assert any(within(*write).code != 0 and within(*health).code != 0 for _ in range(15))

        ballast.unlink()
        for node in cluster.nodes:
            try:
                cluster.stop(node.number)
            except SandboxError as error:  # a node may die of the full disk at any moment
                if "is not running" not in error.message:
                    raise
            cluster.start(node.number)
        try:
            assert eventually(lambda: within(*health).code == 0), within(*health)
            for node in cluster.nodes:
                cluster.stop(node.number)
        finally:  # pytest shows this after a failure; the logs themselves vanish with the disk
            for node in cluster.nodes:
                print(f"the log of node {node.number}:\n{log_of(node)}")
        done = within("inspect", *(node.home for node in cluster.nodes))
        # A leader whose disk is full can use the numbers of entries again, after another node has got them.
        assert done.code == 0 or "has different contents for entry" in " ".join(done.stdout.split()), done
