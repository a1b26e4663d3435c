"""Cells cannot break out of the markup around them."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.render.renderer import open_renderer
from dqshell.render.settings import Settings

if TYPE_CHECKING:
    from dqshell.render.values import Value

TABLES = ("markdown", "github", "pipe")


def lines(mode: str, name: str, value: Value, **settings: object) -> list[str]:
    chosen = Settings(mode)
    for key, setting in settings.items():
        setattr(chosen, key, setting)
    written: list[str] = []
    renderer = open_renderer(chosen, written.append)
    renderer.columns([name, "b"])
    renderer.rows([(value, 7)])
    renderer.finish()
    return "".join(written).removesuffix("\n").split("\n")


@pytest.mark.parametrize("mode", TABLES)
@pytest.mark.parametrize(
    ("text", "cell"),
    [
        ("a|b", "a\\|b"),
        ("a\\|b", "a\\\\\\|b"),
        ("\\", "\\"),
        ("one\ntwo\r\nthree\rfour", "one<br>two<br>three<br>four"),
        ("<script>1 < 2</script>", "\\<script>1 < 2\\</script>"),
        ("\\<script>", "\\\\\\<script>"),
        ("[x](javascript:alert(1)) ![y][z]", "\\[x](javascript:alert(1)) !\\[y]\\[z]"),
        ("<javascript:alert(1)>", "\\<javascript:alert(1)>"),
        ("&lt;b&gt; & &#91;x", "\\&lt;b\\&gt; & \\&#91;x"),
        ("a\tb", "a b"),
        ("\x0b", "\\x0b"),
        (b"a|b", "a\\|b"),
        ("long " * 40 + ".", "long " * 40 + "."),
    ],
)
def test_a_cell_of_markdown_is_one_cell(mode: str, text: Value, cell: str) -> None:
    *_, row = lines(mode, "a", text)
    assert row.startswith(f"| {cell} ")


@pytest.mark.sampled(1)
@pytest.mark.parametrize("mode", TABLES)
@given(
    name=st.text(max_size=9), text=st.text(st.characters(max_codepoint=0x7F) | st.sampled_from("|\\\n\r"), max_size=99)
)
def test_a_row_of_markdown_is_one_line_with_as_many_cells_as_columns(mode: str, name: str, text: str) -> None:
    found = lines(mode, name, text)
    assert len(found) == 3
    for line in found:
        # As GFM cuts it: a backslash takes the next character along.
        assert re.sub(r"\\[!-/:-@\[-`{-~]", "", line).count("|") == 3


def test_what_stands_for_null_is_a_cell_too() -> None:
    assert lines("markdown", "a", None, nullvalue="a|b")[-1].startswith("| a\\|b ")


@pytest.mark.parametrize("mode", ["csv", "tsv"])
@pytest.mark.parametrize(
    "text", ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", "\n=1", "=cmd|' /C calc'!A0", "\uff1d1"]
)
def test_a_spreadsheet_takes_no_text_for_a_formula(mode: str, text: str) -> None:
    usual = "\n".join(lines(mode, text, text, headers=True))
    safe = "\n".join(lines(mode, text, text, headers=True, formulas_as_text=True))
    assert len(re.findall("^\"?'", safe, re.MULTILINE)) == 2
    assert re.sub("^(\"?)'", r"\1", safe, flags=re.MULTILINE).replace('"', "") == usual.replace('"', "")


@pytest.mark.parametrize("separator", [",", "-"])
def test_numbers_stay_numbers(separator: str) -> None:
    chosen = Settings("csv")
    chosen.formulas_as_text, chosen.separator = True, separator
    written: list[str] = []
    renderer = open_renderer(chosen, written.append)
    renderer.columns(["a", "b", "c"])
    renderer.rows([(-5, -2.5, "plain")])
    assert "'" not in "".join(written)
