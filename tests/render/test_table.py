"""Tables appear while their rows still arrive."""

from collections.abc import Sequence
from typing import Any

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.render.table import SAMPLE_BYTES, BoxRenderer, ColumnRenderer, MarkdownRenderer, TableRenderer
from dqshell.render.value_text import Value
from tests.clock import Clock
from tests.interrupt import Interrupt
from tests.memory import console
from tests.render.oracle import settings_of


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    return Clock().install(monkeypatch)


class Screen:
    """A table under way."""

    def __init__(self, kind: type[ColumnRenderer], names: Sequence[str], **options: Any) -> None:
        self.written: list[str] = []
        self.renderer = kind(settings_of("list", headers=True, **options), self.written.append)
        self.renderer.columns(names)

    def rows(self, *rows: tuple[Value, ...]) -> str:
        """What appears when these arrive."""
        self.written.clear()
        self.renderer.rows(rows)
        return "".join(self.written)

    def end_sample(self, clock: Clock, *rows: tuple[Value, ...]) -> str:
        """What appears if these are all the rows of the first second."""
        self.rows(*rows)
        clock.elapsed = 1.0
        return self.rows()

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


def test_the_first_rows_appear_after_a_second(clock: Clock) -> None:
    screen = Screen(ColumnRenderer, ["a"])
    assert screen.rows((1,)) == ""
    clock.elapsed = 0.99
    assert screen.rows((2,)) == ""
    clock.elapsed = 1.0
    assert screen.rows() == "a\n-\n1\n2\n"
    assert screen.rows((3,)) == "3\n"
    assert screen.finish() == ""


def test_waiting_for_the_first_row_does_not_count(clock: Clock) -> None:
    screen = Screen(ColumnRenderer, ["a"])
    clock.elapsed = 60.0
    assert screen.rows() == ""
    assert screen.rows((1,)) == ""
    assert screen.finish() == "a\n-\n1\n"


@pytest.mark.slow
def test_memory_stays_flat() -> None:
    screen = Screen(BoxRenderer, ["a"])
    screen.rows(*[(f"{number:01024}",) for number in range(SAMPLE_BYTES // 1024)])
    assert max(map(len, screen.written)) < SAMPLE_BYTES / 2
    assert screen.rows(("x",)) == f"│ {'x':1024} │\n"


def test_a_later_cell_that_is_wider_is_not_cut(clock: Clock) -> None:
    screen = Screen(MarkdownRenderer, ["a", "b"])
    screen.end_sample(clock, (1, 2))
    assert screen.rows(("wider", 3)) == "| wider | 3 |\n"


def test_a_later_row_of_several_lines_is_not_ruled_off(clock: Clock) -> None:
    screen = Screen(TableRenderer, ["a"])
    screen.end_sample(clock, ("x",))
    assert screen.rows(("1\n2",), ("3",)) == "| 1 |\n| 2 |\n| 3 |\n"


def test_rules_between_rows_of_several_lines_go_on_after_the_sample(clock: Clock) -> None:
    screen = Screen(TableRenderer, ["a"])
    assert screen.end_sample(clock, ("1\n2",)).endswith("| 1 |\n| 2 |\n")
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


@pytest.mark.slow
@pytest.mark.parametrize("kind", [ColumnRenderer, TableRenderer, BoxRenderer, MarkdownRenderer])
@pytest.mark.parametrize("for_terminal", [False, True])
def test_a_wide_row_after_thousands_is_whole_and_aligned(kind: type[ColumnRenderer], for_terminal: bool) -> None:
    screen = Screen(kind, ["id", "text"], max_width=30, for_terminal=for_terminal)
    text = screen.rows(*[(1, "x")] * 3000) + screen.rows((2**62, "日本" * 30)) + screen.finish()
    assert len(set(map(cells, text.splitlines()))) == 1
    assert str(2**62) in text
    assert "日本" * 30 in text


def test_a_terminal_gets_a_new_table_for_wider_rows_after_the_sample(clock: Clock) -> None:
    screen = Screen(TableRenderer, ["a"], for_terminal=True)
    screen.end_sample(clock, (1,))
    assert screen.rows((123,)) == "+---+\n\n+-----+\n|  a  |\n+-----+\n| 123 |\n"
    assert screen.rows((4,)) + screen.finish() == "| 4   |\n+-----+\n"


def test_rows_of_plain_text_are_not_measured_one_by_one(clock: Clock) -> None:
    measured = []

    def width(text: str) -> int:
        measured.append(text)
        return cells(text)

    screen = Screen(TableRenderer, ["id", "x"], max_width=30, cell_width=width)
    screen.end_sample(clock, (1, "x"))
    measured.clear()
    assert screen.rows((12000, "y"), (1, "yy")) == "| 12000 | y |\n| 1  | yy |\n"
    assert not measured


@pytest.mark.slow
@pytest.mark.timeout(30)  # it took minutes when each line looked at all that followed
def test_a_cell_of_megabytes_is_broken_into_lines() -> None:
    screen = Screen(TableRenderer, ["a"], wrap=60)
    screen.rows(("x" * 3_000_000,))
    assert screen.finish().count("x" * 60) == 50_000


def test_an_interrupt_ends_the_rows_that_have_waited_for_exact_widths() -> None:
    output = console()
    output.settings.set_mode("table", "table", {"exact_widths": 1})
    renderer = output.renderer()
    renderer.columns(["id"])
    for number in range(3):
        renderer.rows([(number,)])
    with Interrupt(3), pytest.raises(Cancelled):
        renderer.finish()


def test_exact_widths_wait_for_the_last_row(clock: Clock) -> None:
    screen = Screen(TableRenderer, ["id", "name"], exact_widths=True)
    for number in range(3):
        assert screen.rows(*[(number, "x" * number)] * 1000) == ""
    clock.elapsed = 60.0
    assert screen.rows((1000000, "wide enough")) == ""
    lines = screen.finish().splitlines()
    assert lines[:4] == [
        "+---------+-------------+",
        "|   id    |    name     |",
        "+---------+-------------+",
        "| 0       |             |",
    ]
    assert lines[-2:] == ["| 1000000 | wide enough |", "+---------+-------------+"]
    assert len(lines) == 3000 + 5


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
