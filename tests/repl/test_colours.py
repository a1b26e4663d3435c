"""Each word has the colour of what it is, and all text is readable in the common colour schemes of terminals."""

import re

import pytest
from prompt_toolkit.document import Document
from prompt_toolkit.output.vt100 import _256_colors
from prompt_toolkit.styles import default_ui_style, merge_styles

from dqshell.config.setting_keys import CLUSTER
from dqshell.errors import Error
from dqshell.output.recent import RecentStatement
from dqshell.repl.highlighting import InputLexer, style
from dqshell.repl.prompt_console import PromptConsole
from dqshell.sqltext.statement import Statement
from tests.memory import console, said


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


# Common colour schemes of terminals, with the foreground and the background of each.
SCHEMES = {
    "Solarized Dark": ("839496", "002b36"),
    "Solarized Light": ("657b83", "fdf6e3"),
    "Tango Dark": ("d3d7cf", "2e3436"),
    "Tango Light": ("2e3436", "eeeeec"),
    "GNOME Dark": ("d0cfcc", "171421"),
    "Ubuntu": ("ffffff", "300a24"),
    "xterm, macOS Terminal": ("000000", "ffffff"),
    "xterm in reverse": ("ffffff", "000000"),
    "macOS Terminal, dark": ("ffffff", "1e1e1e"),
    "Campbell": ("cccccc", "0c0c0c"),
    "Dracula": ("f8f8f2", "282a36"),
    "Gruvbox Dark": ("ebdbb2", "282828"),
    "Gruvbox Light": ("3c3836", "fbf1c7"),
    "One Half Dark": ("dcdfe4", "282c34"),
}


def contrast(one: str, other: str) -> float:
    """The ratio that WCAG defines, from 1 to 21, of two colours in hexadecimal."""
    darker, lighter = sorted(map(_luminance, (one, other)))
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(colour: str) -> float:
    parts = [byte / 255 for byte in bytes.fromhex(colour)]
    red, green, blue = (part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


# WCAG asks for 4.5, which no single colour has on both dark and light grounds, and Solarized Light's own text lacks.
LEAST, LEAST_ON_OWN_BACKGROUND = 3.0, 4.5
OF_PROMPT_TOOLKIT = ("aborting", "exiting", "search", "control-character", "nbsp")


def unreadable(front: str | None, back: str | None = None) -> list[str]:
    """The schemes in which these colours are too alike. One of the sixteen colours, which has a name, is an error."""
    least = LEAST_ON_OWN_BACKGROUND if back else LEAST
    return [name for name, (text, ground) in SCHEMES.items() if contrast(front or text, back or ground) < least]


@pytest.mark.parametrize("prompt_color", CLUSTER["prompt_color"].kind.choices)
def test_every_style_of_the_prompt_is_readable(prompt_color: str) -> None:
    ours = style(prompt_color=prompt_color)
    shown = merge_styles([default_ui_style(), ours])
    for name in [*(name for name, _ in ours.style_rules if not name.startswith("scrollbar")), *OF_PROMPT_TOOLKIT]:
        look = shown.get_attrs_for_style_str(f"class:{name}")
        assert unreadable(look.color, None if look.bgcolor == "default" else look.bgcolor) == [], name


def test_the_word_error_is_readable() -> None:
    output = console(on_terminal=True)
    output.error(Error("no"))
    [number] = re.findall(r"38;5;(\d+)merror:", said(output.environment.stderr))
    assert unreadable(bytes(_256_colors.colors[int(number)]).hex()) == []


def test_the_outcome_has_the_colour_of_ordinary_text() -> None:
    output = console(on_terminal=True, mode="table", kind=PromptConsole)
    output.summary(RecentStatement(Statement("CREATE TABLE t (a)")), in_transaction=False)
    assert said(output.environment.stdout).startswith("applied (")
