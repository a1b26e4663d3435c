"""Choose the tests of `./dev test --quick`: those that need no nodes, and are marked neither slow nor thorough."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox

_FOLDERS_WITH_NODES = {"aftermath", "partitions", "peers", "soak", "twin"}
_FIXTURES_FOR_NODES = {"launcher", "free_port"}  # all fixtures for clusters use one of these
_MARKS = {"slow", "thorough", "peers", "servers", "mixed"}


def pytest_ignore_collect(collection_path: Path) -> bool | None:
    return collection_path.name in _FOLDERS_WITH_NODES or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    config.hook.pytest_deselected(items=[item for item in items if not _is_quick(item)])
    items[:] = filter(_is_quick, items)


def _is_quick(item: pytest.Function) -> bool:
    marks = {mark.name for mark in item.iter_markers()}
    return _MARKS.isdisjoint(marks) and _FIXTURES_FOR_NODES.isdisjoint(item.fixturenames)


@pytest.fixture(scope="session", autouse=True)
def _no_nodes() -> Iterator[None]:
    """Skip the few tests that start nodes without a fixture."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Sandbox, "create", lambda *_, **__: pytest.skip("needs nodes"))
        yield
