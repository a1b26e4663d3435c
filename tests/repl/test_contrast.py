"""All text is readable in the common colour schemes of terminals."""

from __future__ import annotations

import re

import pytest
from prompt_toolkit.output.vt100 import _256_colors
from prompt_toolkit.styles import default_ui_style, merge_styles

from dqshell.config.schema import CLUSTER
from dqshell.errors import Error
from dqshell.output.recent import RecentStatement
from dqshell.repl.colours import style
from dqshell.repl.console import PromptConsole
from dqshell.sqltext.statement import Statement
from tests.memory import console, said
from tests.repl.palettes import SCHEMES, contrast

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
