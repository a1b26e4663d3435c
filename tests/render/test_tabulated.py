"""The formats of tabulate: all that it has, for small results only, and with nothing altered."""

import pytest
import tabulate

from dqshell.errors import InterfaceError
from dqshell.render import tabulated
from dqshell.render.format_settings import MODE_NAMES, TABULATE_MODES, Settings
from dqshell.render.renderer import open_renderer
from tests.render.oracle import render


def test_every_format_of_tabulate_has_its_name() -> None:
    assert set(tabulate.tabulate_formats) <= {*TABULATE_MODES, "html", "tsv"}
    assert set(TABULATE_MODES).isdisjoint(MODE_NAMES)


@pytest.mark.parametrize("mode", [mode for mode in TABULATE_MODES if mode in tabulate.tabulate_formats])
def test_every_format_shows_the_rows(mode: str) -> None:
    text = render(mode, ["id", "name"], [(1, "Ada")], [(22, "Grace")])
    for word in ("id", "name", "1", "Ada", "22", "Grace"):
        assert word in text
    assert text.endswith("\n")
    assert render(mode, ["id"]) == ""


def test_texts_that_look_like_numbers_stay_as_they_are() -> None:
    assert render("plain", ["t", "n"], [("1.50", 1), ("007", 22), (" 1e3", None)]) == (
        "t       n\n1.50    1\n007    22\n 1e3\n"
    )


def test_values_look_as_in_other_modes() -> None:
    row = (0.1 + 0.2, b"blob\0x", None, "a\0b", 2**63 - 1)
    assert render("pretty", list("abcde"), [row]).splitlines()[3].split("|")[1:-1] == [
        *(" 0.30000000000000004 ", " \\x626c6f620078 ", "   ", " a ", " 9223372036854775807 "),
    ]


def test_what_is_too_much_is_refused_and_nothing_of_it_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    written: list[str] = []
    renderer = open_renderer(Settings("grid"), written.append)
    renderer.columns(["a"])
    renderer.rows([(1,)] * tabulated.MAX_RESULT_ROWS)
    with pytest.raises(InterfaceError, match=r"10,000 rows.*not shown") as caught:
        renderer.rows([(1,)])
    assert "a mode for large results" in caught.value.advice
    renderer.finish()
    assert written == []
    monkeypatch.setattr(tabulated, "MAX_RESULT_CHARACTERS", 100)
    with pytest.raises(InterfaceError, match="100 characters"):
        render("grid", ["a"], [("x" * 101,)])
