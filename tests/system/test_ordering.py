"""Things follow those that they depend on."""

from dqshell.system.ordering import sort_topologically


def test_a_circle_is_broken_where_it_was_entered() -> None:
    assert sort_topologically({"a": "b", "b": "a", "c": "b"}) == (["b", "a", "c"], ["a"])


def test_shared_dependencies_do_not_take_exponential_time() -> None:
    assert sort_topologically({number: range(number) for number in range(50)}) == (list(range(50)), [])
