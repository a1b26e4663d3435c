"""Let `./dev test` run a few cases of a large matrix, CI some more, and a release all.

`@pytest.mark.sampled(3)` marks all but three cases as slow, and all but nine also as exhaustive.
"""

from __future__ import annotations

from collections import defaultdict
from random import Random

import pytest

_TIMES_AS_MANY_IN_CI = 3


@pytest.hookimpl(tryfirst=True)  # before -m chooses
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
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
