"""Show the steps that are left to the user after a command has done its part."""

from __future__ import annotations

from collections.abc import Sequence

from .console import Console


def show_steps(console: Console, done: str, steps: Sequence[str]) -> None:
    """Say what was done, and what the user has to do next."""
    for line in step_lines(done, steps):
        console.line(line)


def step_lines(done: str, steps: Sequence[str]) -> list[str]:
    return [f"{done}; now do this:", *(f"{number}. {step}" for number, step in enumerate(steps, 1))]
