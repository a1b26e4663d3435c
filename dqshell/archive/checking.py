"""Prove that every moment in an archive can be rebuilt."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from itertools import pairwise

from ..cluster.progress import Progress
from ..datadir.inspect import read_and_check
from ..datadir.packed import PackedFolder
from ..datadir.page_file import Copies
from ..storage.damage import entries


def check_archive(
    files: PackedFolder, problems: list[str], progress: Progress
) -> Iterator[tuple[int, int, float, float]]:
    """Read everything, and let SQLite check the databases at the end of each part.

    Yields the first and the last entry of each part that is sound, and their times in seconds since 1970. Adds gaps and
    damage to `problems`. Raises OSError.
    """
    before = 0
    for run in files.runs():
        first, last = run[0].first, run[-1].last
        if before:
            problems.append(f"{entries(before + 1, first - 1)} are missing")
        before = last
        bases = [one.index for one in files.snapshots() if first - 1 <= one.index <= last]
        if first == 1:
            bases = [0, *(one for one in bases if one)]
        if not bases:
            problems.append(f"{entries(first, last)} have no snapshot")
            continue
        known = len(problems)
        for base, end in pairwise([*bases, last]):
            progress(f"checking entries {base + 1} to {end}")
            with closing(Copies()) as copies:
                found = read_and_check(files.during(base, end), copies, progress)
            problems += [f"{one.file}: {one.what}" for one in found.damage if one.kind != "behind"]
        if len(problems) > known:
            continue
        times = [mark.time for one in run for mark in files.marks(one.file) if mark.entry >= bases[0]]
        times += [files.modified(one.file) for one in files.snapshots() if one.index == bases[0]]
        yield max(bases[0], 1), last, min(times), max(times)
