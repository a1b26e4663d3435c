"""Show the steps that are left to the user after a command has done its part."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from .console import Console
from .wrapping import between_words

_INDENT = "   "  # as wide as the number of a step

# A sentence that ends with a command in backticks, or with the place to run it.
_QUOTED_COMMAND = r"(?<=\b[Rr]un) `(?P<command>[^`]+)`(?P<place> here| on its machine|)(?:\. |\.?$)"
# A command of ours at the end of a text, behind a colon.
_FINAL_COMMAND = r": (?=(?:sudo |dqshell |\.[a-z])(?!.*\. [A-Z]).*[^.]$)"

# In a step, a colon leads to a command, unless plain words follow, up to a comma or a backtick. No list of programs
# decides that, because a command that was taken for a sentence would be broken into lines.
_STEP_WITH_COMMAND = r"""(?sx)
    (?P<before> (?:`[^`]*`|[^`])*? :) [ ] (?![a-z ]+(?:,[ ]|`))
    (?P<command> (?:'[^']*'|"[^"]*"|[^'"])+? | .+ )
    (?: \.[ ] (?P<after> [A-Z][a-z]+[ ,].* ) )?
"""


def show_steps(console: Console, done: str, steps: Sequence[str]) -> None:
    """Say what was done, and what the user has to do next."""
    for line in step_lines(done, steps, console):
        console.line(line)


def step_lines(done: str, steps: Sequence[str], console: Console | None = None) -> list[str]:
    """The numbered steps. Each has one line, unless the `console` is a terminal."""
    if console is not None and console.on_terminal:
        steps = [f"\n{_INDENT}".join(_fitted(step, console.environment.width - len(_INDENT))) for step in steps]
    return [f"{done}; now do this:", *(f"{number}. {step}" for number, step in enumerate(steps, 1))]


def _fitted(step: str, width: int) -> Iterator[str]:
    """The lines of a step. Its sentences are wrapped, and each command stands whole on a line of its own."""
    parts = re.fullmatch(_STEP_WITH_COMMAND, step)
    yield from map(str.lstrip, between_words(parts["before"] if parts else step, width).splitlines())
    if parts:
        yield f"  {parts['command']}"
        yield from _fitted(parts["after"] or "", width)


def with_commands_apart(advice: str) -> str:
    """The advice for a terminal: a command that ends a sentence gets a line of its own."""
    advice = re.sub(_FINAL_COMMAND, ":\n  ", advice, count=1)
    return re.sub(_QUOTED_COMMAND, r" this\g<place>:\n  \g<command>\n", advice).rstrip()
