"""`./dev bench --check` reads the figure that a benchmark has printed, however it is aligned."""

from __future__ import annotations

import pytest

from tests.bench.check import GOALS, is_met


@pytest.mark.parametrize(("figure", "met"), [(" 4.99", False), (" 5.00", True), ("10.57", True), ("  nan", False)])
def test_a_figure_is_held_against_its_goal(figure: str, met: bool) -> None:
    assert is_met(f"dqshell: {figure} of the rate of the Go shell", GOALS["small_statements"][1]) is met
