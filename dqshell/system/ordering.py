"""Sort items topologically. Unlike graphlib, this keeps their order where it can, and allows cycles.

Imports, undos and writes to Kubernetes need such an order, because one row or object may depend on another.
The graph maps each item to those that must come before it:

    {"pod": ["namespace"], "role": [], "namespace": []}   gives the order namespace, pod, role
    {"a": ["b"], "b": ["a"]}                              gives b, a, and reports that a cycle was broken at a
"""

from collections.abc import Iterable, Mapping


def sort_topologically[T](graph: Mapping[T, Iterable[T]]) -> tuple[list[T], list[T]]:
    """Sort the keys so that each follows those that it maps to. Also returns the keys at which a cycle was broken.

    The search is depth first, with a stack of its own, because a chain may be longer than Python's recursion allows.
    """
    # These dicts serve as sets that keep their order.
    order: dict[T, None] = {}
    in_circles: dict[T, None] = {}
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
