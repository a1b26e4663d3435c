"""Tell what an archive has and lacks, from the names and the first lines of its files."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import pairwise
from time import time as now

from ..datadir.packed import SUFFIX, PackedFolder
from ..storage.names import ClosedSegment
from .accepted_gaps import accepted_among

_AT_EACH_END = 8  # segments whose times are read; enough to outvote a wrong one


@dataclass(frozen=True)
class EntryRange:
    """The entries from `first` to `last`, without a gap. Times are in seconds since 1970.

    base   the first entry after which the databases can be rebuilt; None if there is no snapshot to begin with
    begun  the first known time of an entry
    since  the time of `base`
    until  the time of the last entry
    """

    first: int
    last: int
    base: int | None
    begun: float
    since: float
    until: float


@dataclass(frozen=True)
class Survey:
    """An archive: its `parts`, the oldest first, its `size` in bytes, and when a run last wrote or `checked` it.

    `accepted`: those of its gaps that the user has accepted.
    """

    parts: Sequence[EntryRange]
    size: int
    checked: float
    accepted: Sequence[tuple[int, int]] = ()

    @property
    def gaps(self) -> list[tuple[int, int]]:
        """The first and the last entry of each gap. What comes before a part without a snapshot is one."""
        found = [(one.last + 1, other.first - 1) for one, other in pairwise(self.parts)]
        return found if self.parts[0].base is not None else [(1, self.parts[0].first - 1), *found]

    @property
    def span(self) -> float:
        """The seconds up to the last entry in which every moment can be rebuilt."""
        return self.parts[-1].until - self.parts[-1].since


def survey(files: PackedFolder) -> Survey:
    """Raises OSError."""
    size = 0
    with os.scandir(files.path) as entries:
        for entry in entries:
            with suppress(FileNotFoundError):  # a run has just removed it
                size += entry.stat().st_size if entry.name.endswith(SUFFIX) else 0
    found = Survey([part_of(files, run) for run in files.runs()], size, os.stat(files.path).st_mtime)
    if found.parts[-1].base is None:  # the present cannot be rebuilt, which nobody has accepted
        return found
    return replace(found, accepted=accepted_among(files.path, found.gaps))


def part_of(files: PackedFolder, run: Sequence[ClosedSegment]) -> EntryRange:
    """Describe a run of segments. Raises OSError."""
    first, last = run[0].first, run[-1].last
    bases = files.bases(run)
    ends = sorted({*run[:_AT_EACH_END], *run[-_AT_EACH_END:]})
    times = list(files.times(one for one in ends if one.file).values())
    times = times or [min(files.modified(one.file), now()) for one in bases] or [0.0]
    begun, until = times[0], times[-1]
    if first == 1:
        return EntryRange(first, last, 1, begun, begun, until)
    if not bases:
        return EntryRange(first, last, None, begun, until, until)
    since = min(files.modified(bases[0].file), until)
    return EntryRange(first, last, bases[0].index, min(begun, since), since, until)
