"""Data never steers the terminal."""

import json
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.render.value_text import sanitize
from tests.render.oracle import MODES, render

DANGEROUS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("plain é 日本 e\u0301 👩\u200d👧", "plain é 日本 e\u0301 👩\u200d👧"),
        ("\x1b[2J\x07", "\\x1b[2J\\x07"),
        ("a\r\nb\tc\x00", "a\\x0d\\x0ab\\x09c\\x00"),
        ("\x7f\x9b", "\\x7f\\x9b"),
        ("abc\u202edef\u2066", "abc\\u202edef\\u2066"),
        ("a\u200eb\u200fc\u061cd\u2028e", "a\\u200eb\\u200fc\\u061cd\\u2028e"),
        ("\udcff\ud800", "\\xff\\ud800"),
        ("a\u00a0b", "a\u00a0b"),
    ],
)
def test_what_could_steer_the_terminal_is_shown(text: str, shown: str) -> None:
    assert sanitize(text) == shown


def test_line_breaks_and_tabs_can_be_kept() -> None:
    assert sanitize("a\n\tb\x1b", keep="\n\t") == "a\n\tb\\x1b"


@pytest.mark.parametrize("mode", sorted(set(MODES) - {"ascii"}))
@given(text=st.text(st.characters(max_codepoint=0x20FF) | st.sampled_from("\x1b\x9b\u202e\udcff\n\r")))
def test_no_mode_lets_it_through(mode: str, text: str) -> None:
    rows = [(text, text.encode("utf-8", "surrogatepass"))]
    assert not DANGEROUS.search(render(mode, [text, "b"], rows, headers=True, row_separator="\n", for_terminal=True))


def on_terminal(mode: str, value: str | bytes | None) -> str:
    return render(mode, ["a"], [(value,)], for_terminal=True, nullvalue="NULL")


@pytest.mark.parametrize("mode", ["list", "column", "table", "box", "line", "vertical"])
def test_the_text_null_differs_from_null(mode: str) -> None:
    assert "'NULL'" not in on_terminal(mode, None)
    assert "'NULL'" in on_terminal(mode, "NULL")
    assert "'" not in on_terminal(mode, "null")


def test_json_still_means_the_same() -> None:
    text = "\x1b[31m\x9b\u202e\x7f\n日本"
    assert json.loads(on_terminal("json", text)) == [{"a": text}]


def test_blobs_are_short_and_hex_where_the_mode_has_no_form_for_them() -> None:
    assert on_terminal("list", b"\x1b[2J") == "x'1b5b324a'\n"
    assert on_terminal("list", b"\0" * 100) == f"x'{'00' * 32}…' (100 bytes)\n"
    assert on_terminal("quote", b"\0" * 100) == f"X'{'00' * 100}'\n"


def test_line_breaks_of_windows_are_ordinary_ones() -> None:
    assert on_terminal("list", "a\r\nb\rc") == "a\nb\\x0dc\n"
