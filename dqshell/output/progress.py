"""Show the progress of long work on one line of the terminal, updated a few times a second."""

from __future__ import annotations

import os
from stat import S_ISREG
from time import monotonic

from .console import Console

_FIRST = 1.0  # seconds; shorter work shows no progress
_AGAIN = 0.2


class ProgressLine:
    """`name`: the input or output. `unit`: what is counted. `total`: its size in bytes, 0 if unknown.

    `passed`: bytes to add to those of `update`.
    """

    def __init__(self, console: Console, name: str, unit: str, total: int = 0) -> None:
        self._console = console
        self._name = name
        self._unit = unit
        self._total = total
        self.passed = 0
        self._begun = monotonic()
        self._due = self._begun + _FIRST if console.shows_progress else float("inf")

    def update(self, size: int, count: int) -> None:
        size += self.passed
        now = monotonic()
        if now < self._due:
            return
        self._due = now + _AGAIN
        seconds = now - self._begun
        done = f"{size / 1e6:,.1f} MB"
        left = ""
        if self._total and size:
            done = f"{size * 100 // self._total}% of {self._total / 1e6:,.1f} MB"
            left = f", {clock(seconds * max(self._total - size, 0) / size)} left"
        self._console.progress(f"{self._name}: {done}, {count:,} {self._unit}, {count / seconds:,.0f}/s{left}")

    def finish(self) -> None:
        """End the progress, and clear its line."""
        self._console.progress("")


def size_of(file: object) -> int:
    """The size of an open regular file in bytes; 0 for anything else."""
    try:
        status = os.fstat(file.fileno())  # type: ignore[attr-defined]
    except (AttributeError, OSError, ValueError):
        return 0
    return status.st_size if S_ISREG(status.st_mode) else 0


def clock(seconds: float) -> str:
    """A duration for people: "7 s", "3:20", "1:02:03"."""
    whole = round(seconds)
    if whole < 60:
        return f"{whole} s"
    hours, rest = divmod(whole, 3600)
    return f"{hours}:{rest // 60:02}:{rest % 60:02}" if hours else f"{rest // 60}:{rest % 60:02}"
