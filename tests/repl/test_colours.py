"""Highlighting: each word has the colour of what it is, also where a text changes."""

from __future__ import annotations

import pytest
from prompt_toolkit.document import Document

from dqshell.repl.colours import InputLexer, style


def coloured(text: str) -> list[list[tuple[str, str]]]:
    """For each line, its parts: what kind it is, and the text."""
    line = InputLexer().lex_document(Document(text))
    return [
        [(part[0].removeprefix("class:").removeprefix("pygments."), part[1]) for part in line(number)]
        for number in range(text.count("\n") + 1)
    ]


def kinds(text: str) -> dict[str, str]:
    """The kind of each word in one line."""
    return {text: kind for kind, text in coloured(text)[0] if text.strip()}


def test_words_have_the_colours_of_what_they_are() -> None:
    found = kinds("select count(*), name, max FROM t1 WHERE a = 'x' AND \"b\" > 1.5e3 OR c = ?1 -- why")
    assert found["select"] == found["FROM"] == "keyword"
    assert found["count"] == "name.function"
    assert found["name"] == found["max"] == found["t1"] == ""
    assert found["'x'"] == "literal.string"
    assert found['"b"'] == "name.variable"
    assert found["1.5e3"] == "literal.number"
    assert found["?1"] == "name.builtin"
    assert found["-- why"] == "comment"


def test_characters_that_turn_the_order_of_others_are_shown_as_such() -> None:
    assert "".join(text for _, text in coloured("SELECT 'a\u202eb\u2066' -- \u202d")[0]) == "SELECT 'a�b�' -- �"
    for text in ("SELECT 'a\n\u202eb'", "SELECT 1;\n.print \u202eb"):
        assert "�b" in "".join(text for _, text in coloured(text)[1])


@pytest.mark.parametrize(
    ("opening", "kind"),
    [("'a''", "literal.string"), ("/* a", "comment"), ('"a', "name.variable"), ("[a", "name.variable")],
)
def test_what_is_open_goes_on_in_the_next_line(opening: str, kind: str) -> None:
    assert coloured(f"SELECT {opening}\nselect")[1] == [(kind, "select")]


def test_a_dot_command_is_no_sql_and_a_dot_in_a_statement_no_command() -> None:
    assert coloured(".print it's\nSELECT 1")[1][0] == ("keyword", "SELECT")
    assert coloured("SELECT 1;\n.help me")[1] == [("command", ".help me")]
    assert coloured("SELECT 1,\n.5")[1] == [("literal.number", ".5")]
    assert coloured("SELECT '\n.help")[1] == [("literal.string", ".help")]


def test_nothing_is_lost() -> None:
    text = "SELECT é, \x01 'ünï' ~ $x [a b]\n\t;;' \"`\n--"
    assert ["".join(part for _, part in line) for line in coloured(text)] == text.split("\n")


def test_a_theme_is_one_of_pygments_or_unknown() -> None:
    assert style("monokai").get_attrs_for_style_str("class:pygments.keyword").color
    assert style("monokai").get_attrs_for_style_str("class:prompt.mark").color == "d75f5f"
    with pytest.raises(ValueError, match="there is no theme 'nonsense'"):
        style("nonsense")
