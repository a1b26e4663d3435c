"""Tell what an archive has and lacks, from the names and the first lines of its files.

`dqshell archive --status` shows this. An archive with the entries 1 to 811 and 991 to 3000 has two *parts*, and the gap
812 to 990. After a gap, the databases can be rebuilt only from a snapshot on, which is the *base* of that part.

If the node deleted the entries of a gap before they were copied, the archive lacks them for good. Each run of
`dqshell archive` then reports this gap as a failure. `--accept-gaps` writes the line "812-990" to a file in the
archive. From then on, only a gap that is not within such a line counts as a failure.
"""

import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import pairwise
from time import time as now

from ...data_directory.names import ClosedSegment
from ...node_data.places.packed import SUFFIX, PackedFolder
from ...system.atomic_file import AtomicFile, explained

type Gap = tuple[int, int]  # its first and its last entry

_ACCEPTED_GAPS_FILE = "accepted-gaps"  # a line like 812-990 for each
_SEGMENTS_AT_EACH_END = 8  # segments whose times are read; enough to outvote a wrong one


@dataclass(frozen=True)
class EntryRange:
    """A part of an archive: the entries from `first` to `last`, without a gap. Times are in seconds since 1970."""

    first: int
    last: int
    base: int | None  # the first entry after which the databases can be rebuilt; None if there is no snapshot
    begun: float  # the first known time of an entry
    since: float  # the time of `base`
    until: float  # the time of the last entry


@dataclass(frozen=True)
class ArchiveSummary:
    """A description of a whole archive."""

    parts: Sequence[EntryRange]  # the oldest first, with a gap between each two
    size: int  # in bytes
    checked: float  # when `dqshell archive` last wrote to it, or found it up to date
    accepted: Sequence[Gap] = ()  # the gaps that the user has accepted

    @property
    def gaps(self) -> list[Gap]:
        """The first and the last entry of each gap. If the first part has no base, all before it is a gap, too."""
        gaps = [(earlier.last + 1, later.first - 1) for earlier, later in pairwise(self.parts)]
        if self.parts[0].base is None:
            gaps.insert(0, (1, self.parts[0].first - 1))
        return gaps

    @property
    def span(self) -> float:
        """The seconds up to the last entry in which every moment can be rebuilt."""
        return self.parts[-1].until - self.parts[-1].since


def summarize_archive(files: PackedFolder) -> ArchiveSummary:
    """Describe an archive without unpacking it. Raises OSError."""
    size = 0
    with os.scandir(files.path) as entries:
        for entry in entries:
            if entry.name.endswith(SUFFIX):
                with suppress(FileNotFoundError):  # `dqshell archive` has just removed it
                    size += entry.stat().st_size
    result = ArchiveSummary([part_of(files, run) for run in files.runs()], size, os.stat(files.path).st_mtime)
    # Without a base for the last part, the present state cannot be rebuilt. No gap counts as accepted then.
    if result.parts[-1].base is None:
        return result
    return replace(result, accepted=accepted_among(files.path, result.gaps))


def part_of(files: PackedFolder, run: Sequence[ClosedSegment]) -> EntryRange:
    """Describe a `run`: the segments of one part. Raises OSError."""
    first, last = run[0].first, run[-1].last
    bases = files.bases(run)
    ends = sorted({*run[:_SEGMENTS_AT_EACH_END], *run[-_SEGMENTS_AT_EACH_END:]})
    times = list(files.times(segment for segment in ends if segment.file).values())
    if not times:  # the node had only a snapshot
        times = [min(files.modified(snapshot.file), now()) for snapshot in bases] or [0.0]
    begun, until = times[0], times[-1]
    if first == 1:  # a log from the very beginning needs no snapshot
        return EntryRange(first, last, 1, begun, begun, until)
    if not bases:
        return EntryRange(first, last, None, begun, until, until)
    since = min(files.modified(bases[0].file), until)
    return EntryRange(first, last, bases[0].index, min(begun, since), since, until)


def accepted_among(path: str, gaps: Iterable[Gap]) -> list[Gap]:
    """Return those of the gaps that were accepted, even if they have become smaller since. Raises OSError."""
    try:
        with open(os.path.join(path, _ACCEPTED_GAPS_FILE), "rb") as file:
            lines = re.findall(rb"(?m)^([0-9]{1,20})-([0-9]{1,20})$", file.read())
    except FileNotFoundError:
        return []
    accepted = [(int(low), int(high)) for low, high in lines]
    return [(first, last) for first, last in gaps if any(low <= first and last <= high for low, high in accepted)]


def accept(path: str, gaps: Iterable[Gap]) -> None:
    """Accept these gaps of the archive, and no others. Raises Error."""
    file = os.path.join(path, _ACCEPTED_GAPS_FILE)
    with explained("write", file):
        before = os.stat(path)
        with AtomicFile(file, replace=os.path.exists(file)) as atomic:
            atomic.file.write(b"".join(b"%d-%d\n" % gap for gap in gaps))
            atomic.publish()
    with suppress(OSError):  # a share may not allow it
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))  # the folder's time is that of the last run
