"""`./dev bench --check` reads the figure that a benchmark has printed, however it is aligned."""

import pytest

from tests.bench.big import compared
from tests.bench.check import GOALS, check, is_met


@pytest.mark.parametrize(("figure", "met"), [(" 1.36", False), (" 1.35", True), ("10.57", False), ("  nan", False)])
def test_a_figure_is_held_against_its_goal(figure: str, met: bool) -> None:
    assert is_met(f"CPU time: {figure} times that of the bare client", GOALS["small_statements"][0]) is met


@pytest.mark.parametrize("baseline", [0.01, 1000])
@pytest.mark.parametrize(("factor", "met"), [(1.1, True), (1.3, False)])
def test_only_the_ratio_counts_however_fast_the_machine_is(baseline: float, factor: float, met: bool) -> None:
    line = f"from the kill: {compared([baseline * factor], [baseline], 'the election')}"
    assert is_met(line, GOALS["failover"][0]) is met


def test_a_benchmark_without_a_goal_shows_its_figures(tmp_path, monkeypatch, capsys):
    (tmp_path / "bench_new.py").write_text("print('3 rows a second')")
    monkeypatch.setattr("tests.bench.check.__file__", str(tmp_path / "check.py"))
    assert check("new")
    assert capsys.readouterr().out == "3 rows a second\nno goal: new\n"
