"""Show the steps that are left to the user after a command has done its part."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from .console import Console
from .wrapping import between_words

_INDENT = "   "  # as wide as the number of a step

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


def step_lines(done: str, steps: Sequence[str], console: Console) -> list[str]:
    """The numbered steps. Each has one line, unless the `console` is a terminal."""
    if console.on_terminal:
        steps = [f"\n{_INDENT}".join(_fitted(step, console.environment.width - len(_INDENT))) for step in steps]
    return [f"{done}; now do this:", *(f"{number}. {step}" for number, step in enumerate(steps, 1))]


def _fitted(step: str, width: int) -> Iterator[str]:
    """The lines of a step. Its sentences are wrapped, and each command stands whole on a line of its own."""
    parts = re.fullmatch(_STEP_WITH_COMMAND, step)
    yield from map(str.lstrip, between_words(parts["before"] if parts else step, width).splitlines())
    if parts:
        yield f"  {parts['command']}"
        yield from _fitted(parts["after"] or "", width)
