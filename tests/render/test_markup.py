"""Cells cannot break out of the markup around them."""

import html
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tabulate import tabulate_formats

from dqshell.render.formulas import marked, unmarked
from dqshell.render.value_text import Value
from tests.render.oracle import render

TABLES = ("markdown", "github", "pipe")


def lines(mode: str, name: str, value: Value, **settings: object) -> list[str]:
    return render(mode, [name, "b"], [(value, 7)], **settings).removesuffix("\n").split("\n")


@pytest.mark.parametrize("mode", TABLES)
@pytest.mark.parametrize(
    ("text", "cell"),
    [
        ("a|b", "a\\|b"),
        ("a\\|b", "a\\\\\\|b"),
        ("\\", "\\\\"),
        ("C:\\dir\\\nx", "C:\\dir\\\\<br>x"),
        ("*a* __b__ `c` ~d~ $e$", r"\*a\* \_\_b\_\_ \`c\` \~d\~ \$e\$"),
        ("created_at 2024-01-02 10:00", "created_at 2024-01-02 10:00"),
        ("http://a.b www.a.b", r"http\://a.b www\.a.b"),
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


MARKUP = "*a* _b_ -c- [d|e] {f} <g> ''h'' &amp; \\\n!! i"


@pytest.mark.parametrize("mode", ["asciidoc", "jira", "mediawiki", "moinmoin", "textile", "youtrack"])
def test_a_wiki_gets_no_sign_of_a_name_or_a_value(mode: str) -> None:
    if mode not in tabulate_formats:
        pytest.skip("this release of tabulate lacks the format")

    def signs(text: str) -> str:
        return re.sub(r"&#\d+;|[\w ]", "", text)

    written, plain = "\n".join(lines(mode, MARKUP, MARKUP)), "\n".join(lines(mode, "a", "a"))
    assert signs(written) == signs(plain)
    assert html.unescape(written).count(MARKUP.replace("\n", " ")) == 2


@pytest.mark.parametrize(
    ("mode", "text", "cell"),
    [
        ("rst", "*a* `b`_ |c|\n- d", r"\*a\* \`b\`\_ \|c\| \- d"),
        ("orgtbl", "a|b\n*c*", "a\\vert{}b \u200b*\u200bc\u200b*\u200b"),
        ("latex", "[1]\n\n50%", r"{}[1]  50\%"),
        ("jira", "2024-01-02 10:00, a.b", "2024-01-02 10:00, a.b"),
        ("unsafehtml", "<b>a</b>", "<b>a</b>"),
    ],
)
def test_other_markup_has_escapes_of_its_own(mode: str, text: str, cell: str) -> None:
    assert any(cell in line for line in lines(mode, "a", text))


@pytest.mark.parametrize("mode", ["csv", "tsv"])
@pytest.mark.parametrize(
    "text", ["=1+1", "+A1", "-2+3", " =1", "@SUM(A1)", "\t=1", "\r=1", "\n=1", "=cmd|' /C calc'!A0", "\uff1d1"]
)
def test_a_spreadsheet_takes_no_text_for_a_formula(mode: str, text: str) -> None:
    usual = "\n".join(lines(mode, text, text, headers=True))
    safe = "\n".join(lines(mode, text, text, headers=True, formulas="text"))
    assert len(re.findall("^\"?'", safe, re.MULTILINE)) == 2
    assert re.sub("^(\"?)'", r"\1", safe, flags=re.MULTILINE).replace('"', "") == usual.replace('"', "")


@pytest.mark.parametrize("separator", [",", "-"])
def test_numbers_stay_numbers(separator: str) -> None:
    assert "'" not in render("csv", ["a", "b", "c"], [(-5, -2.5, "plain")], formulas="text", separator=separator)


@pytest.mark.parametrize(
    "text", ["-5", "-1.5e-3", "-1.234,50", "+5%", "+49 (0)30/1234-56", "+1-555-123-4567 x89", "-", "'Ada'", "a=b", ""]
)
def test_numbers_telephone_numbers_and_other_texts_get_no_mark(text: str) -> None:
    assert (marked(text), unmarked(text), unmarked(f"'{text}")) == (text, text, f"'{text}")


@given(text=st.text("'\"=+-@ \t1a"))
def test_every_text_comes_back_from_its_mark(text: str) -> None:
    assert unmarked(marked(text)) == text
    piped = render("list", ["a"], [(text,)], formulas="pipe").removesuffix("\n")
    assert (unmarked(piped), piped == text) == (text, unmarked(text) == text)
    assert marked(text).lstrip('" \t')[:1] not in ("=", "@")
