"""Tables appear while their rows still arrive."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from dqshell.errors import Cancelled
from dqshell.render.settings import Settings
from dqshell.render.table import SAMPLE_ROWS, BoxRenderer, ColumnRenderer, MarkdownRenderer, TableRenderer
from tests.interrupt import Interrupt
from tests.memory import console

if TYPE_CHECKING:
    from collections.abc import Sequence

    from dqshell.render.values import Value


class Screen:
    """A table under way, and a clock that stands still unless it is set."""

    def __init__(self, kind: type[ColumnRenderer], names: Sequence[str], **options: Any) -> None:
        self.now = 0.0
        self.written: list[str] = []
        settings = Settings()
        settings.headers = True
        for option, value in options.items():
            setattr(settings, option, value)
        self.renderer = kind(settings, self.written.append, clock=lambda: self.now)
        self.renderer.columns(names)

    def rows(self, *rows: tuple[Value, ...]) -> str:
        """What appears when these arrive."""
        self.written.clear()
        self.renderer.rows(rows)
        return "".join(self.written)

    def finish(self) -> str:
        self.written.clear()
        self.renderer.finish()
        return "".join(self.written)


def test_a_short_result_waits_for_its_end_and_fits_exactly() -> None:
    screen = Screen(TableRenderer, ["id", "name"])
    assert screen.rows((1, "a")) == ""
    assert screen.rows((20, "abc")) == ""
    assert screen.finish() == (
        "+----+------+\n| id | name |\n+----+------+\n| 1  | a    |\n| 20 | abc  |\n+----+------+\n"
    )


def test_the_first_rows_appear_after_a_tenth_of_a_second() -> None:
    screen = Screen(ColumnRenderer, ["a"])
    assert screen.rows((1,)) == ""
    screen.now = 0.099
    assert screen.rows((2,)) == ""
    screen.now = 0.1
    assert screen.rows() == "a\n-\n1\n2\n"
    assert screen.rows((3,)) == "3\n"
    assert screen.finish() == ""


def test_waiting_for_the_first_row_does_not_count() -> None:
    screen = Screen(ColumnRenderer, ["a"])
    screen.now = 60.0
    assert screen.rows() == ""
    assert screen.rows((1,)) == ""
    assert screen.finish() == "a\n-\n1\n"


def test_the_sample_is_a_thousand_rows_wherever_the_pages_end() -> None:
    rows = [("x" * (10 if number == SAMPLE_ROWS else 3),) for number in range(SAMPLE_ROWS + 1)]
    outputs = []
    for size in (1, 7, 999, 5000):
        screen = Screen(TableRenderer, ["a"])
        text = "".join(screen.rows(*rows[start : start + size]) for start in range(0, len(rows), size))
        outputs.append(text + screen.finish())
    assert len(set(outputs)) == 1
    assert outputs[0].splitlines()[-3:] == ["| xxx |", "| xxxxxxxxxx |", "+-----+"]


def test_memory_stays_flat() -> None:
    screen = Screen(BoxRenderer, ["a"])
    for _ in range(SAMPLE_ROWS // 100):
        screen.rows(*[("x",)] * 100)
    text = screen.rows(*[("x",)] * 100)
    assert text == "│ x │\n" * 100


def test_a_later_cell_that_is_wider_is_not_cut() -> None:
    screen = Screen(MarkdownRenderer, ["a", "b"])
    screen.rows((1, 2))
    screen.now = 1.0
    screen.rows()
    assert screen.rows(("wider", 3)) == "| wider | 3 |\n"


def test_a_later_row_of_several_lines_is_not_ruled_off() -> None:
    screen = Screen(TableRenderer, ["a"])
    screen.rows(("x",))
    screen.now = 1.0
    screen.rows()
    assert screen.rows(("1\n2",), ("3",)) == "| 1 |\n| 2 |\n| 3 |\n"


def test_rules_between_rows_of_several_lines_go_on_after_the_sample() -> None:
    screen = Screen(TableRenderer, ["a"])
    screen.rows(("1\n2",))
    screen.now = 1.0
    assert screen.rows().endswith("| 1 |\n| 2 |\n")
    assert screen.rows(("3",), ("4",)) == "+---+\n| 3 |\n+---+\n| 4 |\n"
    assert screen.finish() == "+---+\n"


def cells(text: str) -> int:
    """As a terminal counts them, roughly."""
    return sum(2 if char > "\u2e80" else 0 if "\u0300" <= char <= "\u036f" else 1 for char in text)


def test_wide_characters_line_up_when_asked_for() -> None:
    screen = Screen(BoxRenderer, ["名", "n"], cell_width=cells)
    screen.rows(("日本", 1), ("ab", 2), ("e\u0301", 3))
    assert screen.finish().splitlines() == [
        "┌──────┬───┐",
        "│  名  │ n │",
        "├──────┼───┤",
        "│ 日本 │ 1 │",
        "│ ab   │ 2 │",
        "│ e\u0301    │ 3 │",
        "└──────┴───┘",
    ]


@pytest.mark.parametrize("kind", [ColumnRenderer, TableRenderer, BoxRenderer, MarkdownRenderer])
@pytest.mark.parametrize("width", [30, 60, 61, 300])
def test_a_table_is_cut_to_the_width_of_the_screen(kind: type[ColumnRenderer], width: int) -> None:
    screen = Screen(kind, ["id", "a very long name of a column", "text"], max_width=width, cell_width=cells)
    screen.rows((1, "x" * 100, "日本" * 30), (2, "short", None))
    text = screen.finish()
    longest = max(map(cells, text.splitlines()))
    assert longest <= width
    assert longest > width - 4 or width == 300
    assert ("…" in text) == (width < 300)
    later = screen.rows((3, "y" * 300, "z" * 300))
    assert later
    assert max(map(cells, later.splitlines())) <= width


def test_a_later_cell_is_not_cut_where_the_screen_has_room_for_it() -> None:
    screen = Screen(TableRenderer, ["id", "x"], max_width=30, cell_width=cells)
    screen.rows(*[(1, 2)] * SAMPLE_ROWS)
    assert screen.rows((12000, "日本")) == "| 12000 | 日本 |\n"
    assert screen.rows((1, "y" * 30)) == f"| 1  | {'y' * 20}… |\n"


def test_rows_of_plain_text_are_not_measured_one_by_one() -> None:
    measured = []

    def width(text: str) -> int:
        measured.append(text)
        return cells(text)

    screen = Screen(TableRenderer, ["id", "x"], max_width=30, cell_width=width)
    screen.rows(*[(1, "x")] * SAMPLE_ROWS)
    measured.clear()
    assert screen.rows((12000, "y"), (1, "yy")) == "| 12000 | y |\n| 1  | yy |\n"
    assert not measured


@pytest.mark.thorough
@pytest.mark.timeout(30)  # it took minutes when each line looked at all that followed
def test_a_cell_of_megabytes_is_broken_into_lines() -> None:
    screen = Screen(TableRenderer, ["a"], wrap=60)
    screen.rows(("x" * 3_000_000,))
    assert screen.finish().count("x" * 60) == 50_000


def test_no_column_is_cut_to_nothing() -> None:
    screen = Screen(TableRenderer, ["abcdefgh"] * 10, max_width=20)
    screen.rows(("abcdefgh",) * 10)
    assert "| abc… | abc… |" in screen.finish()


def test_an_interrupt_ends_the_rows_that_have_waited_for_exact_widths() -> None:
    output = console()
    output.settings.set_mode("table", "table", {"exact_widths": 1})
    renderer = output.renderer()
    renderer.columns(["id"])
    for number in range(3):
        renderer.rows([(number,)])
    with Interrupt(3), pytest.raises(Cancelled):
        renderer.finish()


def test_exact_widths_wait_for_the_last_row() -> None:
    screen = Screen(TableRenderer, ["id", "name"], exact_widths=True)
    for number in range(3):
        assert screen.rows(*[(number, "x" * number)] * SAMPLE_ROWS) == ""
    screen.now = 60.0
    assert screen.rows((1000000, "wide enough")) == ""
    lines = screen.finish().splitlines()
    assert lines[:4] == [
        "+---------+-------------+",
        "|   id    |    name     |",
        "+---------+-------------+",
        "| 0       |             |",
    ]
    assert lines[-2:] == ["| 1000000 | wide enough |", "+---------+-------------+"]
    assert len(lines) == 3 * SAMPLE_ROWS + 5


@pytest.mark.parametrize("kind", [ColumnRenderer, TableRenderer, BoxRenderer, MarkdownRenderer])
def test_exact_widths_are_those_of_a_short_result(kind: type[ColumnRenderer]) -> None:
    rows: list[tuple[Value, ...]] = [(1, "two\nlines", None), (-22, "x" * 70, 1.5), (None, "", b"blob")]
    for options in ({"wrap": 9}, {"widths": [-8, 3]}, {"quote": True}, {"max_width": 40}, {}):
        short = Screen(kind, ["a", "b", "c"], **options)
        exact = Screen(kind, ["a", "b", "c"], exact_widths=True, **options)
        for row in rows:
            assert short.rows(row) == exact.rows(row) == ""
        assert short.finish() == exact.finish() != ""


def test_exact_widths_of_nothing_are_nothing() -> None:
    screen = Screen(TableRenderer, ["a"], exact_widths=True)
    assert screen.rows() == ""
    assert screen.finish() == ""
