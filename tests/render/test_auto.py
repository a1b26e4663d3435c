"""auto: a table whose long cells wrap, and one column a line only if the columns do not fit."""

from collections.abc import Sequence
from itertools import product

import pytest
from hypothesis import given
from hypothesis import strategies as st
from wcwidth import wcswidth

from dqshell.render.cell_lines import wrapped
from dqshell.render.format_settings import Settings
from dqshell.render.value_text import cell_width
from tests.render.oracle import render


def rendered(names: Sequence[str], pages: Sequence[Sequence[tuple[int | str, ...]]], width: int | None) -> list[str]:
    return render("auto", names, *pages, wrap=0, max_width=width).splitlines()


def test_what_fits_is_a_table_to_the_last_cell() -> None:
    table = ["+----+-----+", "| id | xyz |", "+----+-----+", "| 1  | abc |", "+----+-----+"]
    assert rendered(["id", "xyz"], [[(1, "abc")]], 12) == table
    assert rendered(["id", "xyz"], [[(1, "abc")]], None) == table


@pytest.mark.parametrize(
    ("mode", "options", "for_terminal", "row"),
    [
        ("auto", {}, True, "|  1 | 7  |"),
        ("auto", {"numbers": "left"}, True, "| 1  | 7  |"),
        ("auto", {}, False, "| 1  | 7  |"),
        ("table", {}, True, "| 1  | 7  |"),
    ],
)
def test_only_the_default_table_of_a_terminal_aligns_numbers_to_the_right(
    mode: str, options: dict[str, str], for_terminal: bool, row: str
) -> None:
    settings = Settings()
    settings.set_mode(mode, options=options)
    settings.for_terminal, settings.max_width = for_terminal, 80
    assert row in render(settings, ["id", "no"], [(1, "7"), (None, "8")]).splitlines()


def test_what_is_wider_goes_down_the_page() -> None:
    lines = rendered(["id", "xyz"], [[(1, "abc")], [(2, "d")]], 11)
    assert lines[1:3] == [" id: 1", "xyz: abc"]
    assert lines[4:] == [" id: 2", "xyz: d"]


def column_text(lines: Sequence[str], place: int) -> str:
    """All that a column shows, with its name, and without blanks."""
    return "".join(line.split("|")[place + 1] for line in lines if line.startswith("|")).replace(" ", "")


def test_a_long_value_is_wrapped_between_words_and_the_table_stays() -> None:
    assert rendered(["id", "note"], [[(1, "one two three four five\nsix"), (2, "ok")]], 24) == [
        "+----+-----------------+",
        "| id |      note       |",
        "+----+-----------------+",
        "| 1  | one two three   |",
        "|    | four five       |",
        "|    | six             |",
        "+----+-----------------+",
        "| 2  | ok              |",
        "+----+-----------------+",
    ]


def test_numbers_and_short_texts_are_not_wrapped() -> None:
    lines = rendered(["n", "at", "text"], [[(2**62, "2026-01-31 12:00:00", "x" * 500)]], 80)
    assert lines[3].startswith(f"| {2**62} | 2026-01-31 12:00:00 | xxx")
    assert set(map(len, lines)) == {80}


def test_a_long_name_of_a_column_is_wrapped() -> None:
    lines = rendered(["a", "n" * 100], [[(1, 2)]], 40)
    assert column_text(lines, 1) == "n" * 100 + "2"


@pytest.mark.parametrize("late", ["x" * 200, "語" * 100, "a\nb"])
@pytest.mark.parametrize("early", ["x", "y" * 100])
def test_a_long_value_after_the_first_rows_is_shown_whole(early: str, late: str) -> None:
    rows: list[tuple[int | str, ...]] = [(1, early, "x")] * 1000
    lines = rendered(["a", "b", "c"], [rows, [(123456, "z", late)]], 40)
    assert column_text(lines, 2) == "c" + "x" * 1000 + late.replace("\n", "")
    assert any(line.startswith("| 123456 | z") for line in lines)
    assert max(map(wcswidth, lines)) <= 40


CELLS = st.lists(st.sampled_from(["a", "word ", " ", "\n", "\t", "語", "e\u0301", "😀", "❤\ufe0f", "x" * 30])).map(
    "".join
)


@given(st.lists(st.tuples(CELLS, CELLS), min_size=1, max_size=3), st.integers(27, 90))
def test_wrapping_loses_nothing_and_keeps_the_borders_in_line(rows: list[tuple[str, str]], width: int) -> None:
    lines = rendered(["a", "b"], [rows], width)
    [table_width] = set(map(wcswidth, lines))
    assert table_width <= width
    for place, name in enumerate("ab"):
        assert column_text(lines, place) == name + "".join("".join(row[place] for row in rows).split())


def test_no_rows_are_no_lines() -> None:
    assert rendered(["a"], [], 40) == []


EMOJI = {
    "flag": "\U0001f1e9\U0001f1ea",
    "family": "\U0001f468\u200d\U0001f469\u200d\U0001f467",
    "skin tone": "\U0001f44d\U0001f3fd",
    "profession": "\U0001f469\U0001f3fd\u200d\u2695\ufe0f",
    "keycap": "1\ufe0f\u20e3",
    "selector": "\u2764\ufe0f",
    "tags": "\U0001f3f4\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f",
}


@pytest.mark.parametrize("name", EMOJI)
def test_no_line_ends_within_an_emoji(name: str) -> None:
    for width, before in product(range(1, 14), ["", "x", "語x"]):
        text = before + EMOJI[name] * 12
        pieces = list(wrapped(text, width, cell_width))
        assert "".join(pieces) == text
        assert "".join(piece.replace(EMOJI[name], "") for piece in pieces) == before
        assert max(map(cell_width, pieces)) <= max(width, cell_width(EMOJI[name]), 2)
