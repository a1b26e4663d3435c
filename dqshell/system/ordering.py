"""Sort items topologically. Unlike graphlib, this keeps their order where it can, and allows cycles.

Imports, undos and writes to Kubernetes need such an order, because one row or object may depend on another.
The graph maps each item to those that must come before it:

    {"pod": ["namespace"], "role": [], "namespace": []}   gives the order namespace, pod, role
    {"a": ["b"], "b": ["a"]}                              gives b, a, and reports that a cycle was broken at a
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TypeVar

_T = TypeVar("_T")


def sort_topologically(graph: Mapping[_T, Iterable[_T]]) -> tuple[list[_T], list[_T]]:
    """Sort the keys so that each follows those that it maps to. Also returns the keys at which a cycle was broken.

    The search is depth first, with a stack of its own, because a chain may be longer than Python's recursion allows.
    """
    # These dicts serve as sets that keep their order.
    order: dict[_T, None] = {}
    in_circles: dict[_T, None] = {}
    for start in graph:
        if start in order:
            continue
        path = {start: iter(graph[start])}
        while path:
            key = next(reversed(path))
            earlier = next(path[key], None)
            if earlier is None:
                order[path.popitem()[0]] = None
            elif earlier in path:  # this closes a circle
                in_circles[earlier] = None
            elif earlier not in order:
                path[earlier] = iter(graph[earlier])
    return list(order), list(in_circles)
