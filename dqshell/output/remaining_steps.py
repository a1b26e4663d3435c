"""Show the steps that are left to the user after a command such as `recover` has done its part.

    Recovered; now do this:
    1. Start the node:
         snap start lxd

That is the form for a terminal. In a pipe or a file, each step has one line: "1. Start the node: snap start lxd".
"""

from collections.abc import Iterator, Sequence

from ..system.next_step import NextStep
from .console import Console
from .wrapping import wrapped


def step_lines(done: str, steps: Sequence[NextStep], console: Console) -> Iterator[str]:
    """Say what was done, and number the steps. Each has one line, unless the `console` is a terminal."""
    heading, width = f"{done}; now do this:", console.environment.width
    yield from wrapped(heading, width, further="  ") if console.on_terminal else [heading]
    for number, step in enumerate(steps, 1):
        label = f"{number}. "
        indent = " " * len(label)
        if not console.on_terminal:
            yield f"{label}{step}"
        elif step.command:
            yield from wrapped(f"{step.text or 'Run'}:", width, label, indent)
            yield f"{indent}  {step.command}"
            yield from wrapped(step.after, width, indent, indent)
        else:
            yield from wrapped(str(step), width, label, indent)
