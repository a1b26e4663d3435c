"""Choose the tests of `./dev test --quick`: those of `./dev test` that need no nodes."""

import os
import shlex
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from dqshell.sandbox import node
from dqshell.sandbox.local import LAUNCHER_VARIABLE, Sandbox
from tests.marks import FOLDERS_WITH_NODES, needs_nodes

_PROGRAMS_WITH_NODES = {"dqlite-demo", "lxd", "incusd", "k8s-dqlite"}
_LAUNCHER = 'case "$*" in *node.py*) : > "$0"; exit 1 ;; esac; exec "$@"'  # it still tells the version of libdqlite
_NO_NODES = "--quick starts no node. If the test needs one, give it the fixture `launcher` or `free_port`."


def pytest_ignore_collect(collection_path: Path) -> bool | None:
    return collection_path.name in FOLDERS_WITH_NODES or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    config.hook.pytest_deselected(items=[item for item in items if not _is_quick(item)])
    items[:] = filter(_is_quick, items)


def _is_quick(item: pytest.Function) -> bool:
    return not item.get_closest_marker("slow") and not needs_nodes(item)


@pytest.fixture(scope="session", autouse=True)
def _refused_nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Let no node start, here or in a program that a test runs. The file exists after an attempt."""
    attempts = tmp_path_factory.mktemp("quick") / "refused-nodes"

    def refuse(event: str, arguments: tuple[Any, ...]) -> None:
        if event in ("subprocess.Popen", "os.posix_spawn") and _starts_a_node(arguments[1]):
            attempts.touch()
            pytest.fail(_NO_NODES)

    sys.addaudithook(refuse)
    launcher = shlex.join(["/bin/sh", "-c", _LAUNCHER, str(attempts)])
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(LAUNCHER_VARIABLE, f"{launcher} {os.environ.get(LAUNCHER_VARIABLE, '')}")
        # Some fixtures make a sandbox only for some of their parameters.
        patch.setattr(Sandbox, "create", lambda *_, **__: pytest.skip("needs nodes"))
        yield attempts


def _starts_a_node(command: Sequence[object]) -> bool:
    words = list(map(str, command))
    return node.__file__ in words or Path(words[0]).name in _PROGRAMS_WITH_NODES


@pytest.fixture(autouse=True)
def _no_nodes(_refused_nodes: Path) -> Iterator[None]:
    """Fail a test that has tried to start a node, even if it has ignored the refusal."""
    yield
    if _refused_nodes.exists():
        _refused_nodes.unlink()
        pytest.fail(_NO_NODES)
