"""A drain that cannot be recorded could not be undone here, so it changes nothing."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import dqshell
from tests.driver.nodes import leader_of
from tests.small_disk import small_disk


@pytest.fixture
def full_disk(tmp_path: Path) -> Iterator[Path]:
    """A file system with room for directories, and for nothing in a file."""
    with small_disk(tmp_path / "disk", 4096) as disk:
        (disk / "filling").write_bytes(bytes(4096))
        yield disk


@pytest.fixture
def no_directory(tmp_path: Path) -> Path:
    path = tmp_path / "file"
    path.touch()
    return path


@pytest.mark.sampled(1)
@pytest.mark.parametrize("place", ["full_disk", "no_directory"])
def test_the_node_keeps_its_role_and_gets_no_mark(place: str, cluster: Sandbox, request: pytest.FixtureRequest) -> None:
    state: Path = request.getfixturevalue(place)
    node = cluster.addresses[leader_of(cluster) % 3]

    def members() -> list[tuple[object, ...]]:
        rows = json.loads(dqshell("-s", node, "nodes", "-f", "json").stdout)
        return [(row["address"], row["role"], row["weight"]) for row in rows]

    before = members()
    for force in ([], ["--force"]):
        done = dqshell("-s", node, "drain", "--yes", *force, node, XDG_STATE_HOME=str(state))
        assert done.code != 0
        assert f"cannot write {state}/dqshell/drained/" in done.stderr
    assert members() == before
    assert not [path for path in state.rglob("drained/*") if path.is_file()]
