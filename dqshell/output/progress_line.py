"""Show the progress of long work on one line of the terminal, updated a few times a second.

Scripts and imports show it once they have run for a second:

    dump.sql: 25% of 80.0 MB, 12,000 statements, 1,200/s, 30 s left

Results that go to a file show its size, because nobody knows how much will follow:

    writing books.csv: 48.2 MB so far
"""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ..system.progress import Throttle
from ..wording import duration, readable_size
from .console import Console
from .output_file import is_regular_file

_PROGRESS_AFTER_SECONDS = 1.0  # shorter work shows no progress


class ProgressLine:
    """A line that shows how much of an input or output is done, how fast it goes, and how long the rest will take."""

    def __init__(self, console: Console, name: str, unit: str, total: int = 0) -> None:
        self._console = console
        self._name = name  # of the input or output
        self._unit = unit  # what is counted, such as "statements"
        self._total = total  # the size in bytes; 0 if it is unknown
        self.passed = 0  # bytes that a caller counts in this attribute; `update` adds them to its argument `size`
        self._throttle = Throttle(first=_PROGRESS_AFTER_SECONDS)

    def update(self, size: int, count: int) -> None:
        """Show that `size` bytes and `count` units are done, unless the line was updated a moment ago."""
        if not (self._throttle.is_due() and self._console.shows_progress):
            return
        size += self.passed
        seconds = self._throttle.elapsed
        done = f"{size / 1e6:,.1f} MB"
        left = ""
        if self._total and size:
            done = f"{size * 100 // self._total}% of {self._total / 1e6:,.1f} MB"
            left = f", {short_duration(seconds * max(self._total - size, 0) / size)} left"
        self._console.progress(f"{self._name}: {done}, {count:,} {self._unit}, {count / seconds:,.0f}/s{left}")

    def finish(self) -> None:
        """End the progress, and clear its line."""
        self._console.progress("")


class FileProgress:
    """A line that shows by how much a file has grown."""

    def __init__(self, console: Console, file: object, name: str) -> None:
        self._console = console
        self._file = file
        self._name = name
        self._size_before = size_of(file)
        self._throttle = Throttle(first=_PROGRESS_AFTER_SECONDS)

    @classmethod
    def of(cls, console: Console, file: object, name: str) -> FileProgress | None:
        """The progress line for a file; None if the console shows no progress, or if the file is not a regular one.

        A pipe gets none, because its reader may use the terminal itself, as a pager does.
        """
        if not console.shows_progress or not is_regular_file(file):
            return None
        return cls(console, file, name)

    @classmethod
    def of_results(cls, console: Console) -> FileProgress | None:
        """The progress of the console's results from now on, if they go to a regular file."""
        if console.output_file is None:
            return cls.of(console, console.environment.stdout, "the output")
        return cls.of(console, console.output_file, console.output_file.path)

    def begin(self) -> None:
        """Show the line at once, for work that may read for a long time before it writes."""
        self._console.writing(f"writing {self._name}")

    def update(self) -> None:
        if self._throttle.is_due():
            size = size_of(self._file) - self._size_before
            self._console.writing(f"writing {self._name}: {readable_size(size)} so far")

    def finish(self) -> None:
        self._console.writing("")


@contextmanager
def with_progress(write: Callable[[str], object], progress: FileProgress | None) -> Iterator[Callable[[str], object]]:
    """Show the progress during the block. Yields a function like `write` that also updates it."""
    if progress is None:
        yield write
        return

    def write_and_update(text: str) -> None:
        write(text)
        progress.update()

    progress.begin()
    try:
        yield write_and_update
    finally:
        progress.finish()


def size_of(file: Any) -> int:
    """The size of an open regular file in bytes; 0 for anything else."""
    return os.fstat(file.fileno()).st_size if is_regular_file(file) else 0


def short_duration(seconds: float) -> str:
    """A duration for a line that is updated while it passes: "7 s", "3 minutes"."""
    return f"{int(seconds)} s" if seconds < 120 else duration(seconds)
