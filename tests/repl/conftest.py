"""Prompts on a terminal. Tests that leave it as it was share one, because its start takes most of their time."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.repl.terminal import Terminal


@pytest.fixture(scope="module")
def _shared() -> Iterator[list[Terminal]]:
    """The terminal, as soon as a test wants it; one that failed leaves none."""
    terminals: list[Terminal] = []
    yield terminals
    for terminal in terminals:
        terminal.close()


@pytest.fixture
def terminal(
    _shared: list[Terminal], cluster: Sandbox, tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest
) -> Iterator[Terminal]:
    """At the prompt of the database `shared`, with an empty screen. Tests leave it at a prompt, and their tables."""
    if not _shared:
        home = tmp_path_factory.mktemp("shared")
        _shared.append(Terminal("-s", ",".join(cluster.addresses), "shared", "-f", "list", home=home))
    [terminal] = _shared
    failed = request.session.testsfailed
    terminal.clear()
    yield terminal
    if request.session.testsfailed != failed:
        _shared.clear()
        terminal.close()


@pytest.fixture
def start(cluster: Sandbox, database: str, tmp_path: Path) -> Callable[..., Terminal]:
    """Starts a prompt of the test's own on its `database`, with further arguments and variables."""
    return partial(Terminal, "-s", ",".join(cluster.addresses), database, home=tmp_path)
