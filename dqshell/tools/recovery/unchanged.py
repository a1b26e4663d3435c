"""Detect that a data directory has changed while dqshell waited for the user's confirmation.

`recover` reads the directories, shows its plan, and asks. If a node was started meanwhile, it may have committed
entries that the plan would drop. So the names, sizes and times of the files are compared before and after the question.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from ...errors import Refused
from .recovery import NodeDirectory


@contextmanager
def unchanged(homes: Sequence[NodeDirectory]) -> Iterator[None]:
    """Put this around a question. Raises Refused at its end if the files of one of these directories have changed."""
    before = [(home, _files_of(home.path)) for home in homes if home.path]
    yield
    for home, files in before:
        if _files_of(home.path) != files:
            raise Refused(
                f"not done: {home.shown} has changed in the meantime, so the plan no longer holds",
                advice="Make sure that the node of this directory is stopped, and run this command again.",
            )


def _files_of(path: str) -> dict[str, tuple[int, int]]:
    """The size of each file and the time of its last change, by name; none if they cannot be read."""
    try:
        with os.scandir(path) as entries:
            files = {entry.name: entry.stat() for entry in entries if entry.is_file()}
    except OSError:
        return {}
    return {name: (status.st_size, status.st_mtime_ns) for name, status in files.items()}
