"""Set the marks that follow from what a test needs, so that `./dev test` and CI can choose among the tests.

nodes       it uses real nodes, so the release of libdqlite can change its result
slow        it starts nodes of its own, or tests the work behind a tool's commands, or is not among the few cases of a
            `sampled` test
exhaustive  it is not among three times as many cases of a `sampled` test, which CI runs
"""

from collections import defaultdict
from random import Random

import pytest

FOLDERS_WITH_NODES = {"aftermath", "partitions", "peers", "soak", "twin"}

_FIXTURES_FOR_NODES = {"launcher", "free_port"}  # all fixtures for clusters use one of these
_SHARED_CLUSTERS = {"cluster", "tls_cluster"}
_MARKS_FOR_NODES = {"peers", "servers"}
_EVERY_COMMAND = ("tests/cli/test_contract.py", "tests/test_readme.py")  # `./dev test` runs them, whatever they cost
_TIMES_AS_MANY_IN_CI = 3


@pytest.hookimpl(tryfirst=True)  # before -m chooses
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    for item in items:
        if needs_nodes(item):
            item.add_marker(pytest.mark.nodes)
        if (_starts_nodes(item) or _is_behind_a_tool(item)) and not item.nodeid.startswith(_EVERY_COMMAND):
            item.add_marker(pytest.mark.slow)
    _sample(items)


def needs_nodes(item: pytest.Function) -> bool:
    return (
        item.path.parent.name in FOLDERS_WITH_NODES
        or not _FIXTURES_FOR_NODES.isdisjoint(item.fixturenames)
        or any(mark.name in _MARKS_FOR_NODES for mark in item.iter_markers())
    )


def _is_behind_a_tool(item: pytest.Function) -> bool:
    return item.nodeid.startswith(("tests/tools/", "tests/node_data/")) and item.path.parent.name != "commands"


def _starts_nodes(item: pytest.Function) -> bool:
    return "fresh_cluster" in item.fixturenames or (
        needs_nodes(item) and _SHARED_CLUSTERS.isdisjoint(item.fixturenames)
    )


def _sample(items: list[pytest.Function]) -> None:
    """`sampled(3)` marks all but three cases as slow, and all but nine also as exhaustive."""
    matrices = defaultdict(list)
    for item in items:
        if mark := item.get_closest_marker("sampled"):
            matrices[item.nodeid.partition("[")[0], mark.args[0]].append(item)
    for (name, size), cases in matrices.items():
        Random(name).shuffle(cases)  # the same each time. Every n-th case could miss a whole column
        for case in cases[size:]:
            case.add_marker(pytest.mark.slow)
        for case in cases[size * _TIMES_AS_MANY_IN_CI :]:
            case.add_marker(pytest.mark.exhaustive)
