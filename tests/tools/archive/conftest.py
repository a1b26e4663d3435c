"""A recorded node, and the place of its archive."""

from pathlib import Path

import pytest

from tests.tools.archive.recorded_node import RecordedNode


@pytest.fixture
def node(tmp_path: Path) -> RecordedNode:
    return RecordedNode(tmp_path)


@pytest.fixture
def to(tmp_path: Path) -> Path:
    return tmp_path / "to"
