"""Tell how far back a directory knows the past. Only the names and times of its files are read."""

from __future__ import annotations

from dataclasses import dataclass
from time import localtime, strftime, time

from ..datadir.packed import LAST, PackedFolder
from ..storage.chain import chain
from ..storage.files import Folder
from ..storage.names import complete_snapshots, open_segments
from ..wording import plural

_OPEN = 3  # open segments, of which some are only allocated
_UNITS = (86400, "day"), (3600, "hour"), (60, "minute"), (1, "second")


@dataclass(frozen=True)
class Reach:
    """The log begins with the entry `first`. All old values are known from the entry `certain` on.

    `begun`, `since`, `until`: about when these two and the last entry were written.
    """

    first: int
    certain: int
    begun: float
    since: float
    until: float

    def __str__(self) -> str:
        span = f"~{shown_time(self.since)}, {duration(self.until - self.since)} before the last entry"
        return f"old values are certain from entry {self.certain} on ({span})"


def reach_of(files: Folder) -> Reach | None:
    """None if no moment can be rebuilt, or the files cannot be read. Of an archive, the part after its last gap."""
    try:
        if isinstance(files, PackedFolder):
            files = files.during(0, LAST)
        names = files.names()
        snapshots = complete_snapshots(names)
        log = chain(files, snapshots[-1].index if snapshots else 0)
        bases = []  # the snapshots that the log continues; a log that has entry 1 needs none
        if log.first > 1:
            bases = [one for one in snapshots if one.index >= log.first - 1]
            if not bases:
                return None
        written = [one.file for one in log.used] + open_segments(names)
        if not written:
            written = [one.file for one in bases]
        if not written or log.cut_off:
            return None
        begun = _first_time(files, written[0])
        certain, since = 1, begun
        if bases:
            certain, since = bases[0].index + 1, files.modified(bases[0].file)
        newest = [*written[-_OPEN - 1 :], *(one.file for one in bases[-1:])]
        until = min(max(map(files.modified, newest)), time())
    except OSError:
        return None
    # Whatever a clock has done, the three times must be in order.
    return Reach(log.first, certain, min(begun, since, until), min(since, until), until)


def _first_time(files: Folder, name: str) -> float:
    """The earliest time that a file tells. That of an archive has one for each run that added to it."""
    if isinstance(files, PackedFolder) and (marks := files.marks(name)):
        return marks[0].time
    return files.modified(name)


def shown_time(when: float) -> str:
    return strftime("%Y-%m-%d %H:%M:%S", localtime(when))


def duration(seconds: float) -> str:
    """A duration in words, rounded down."""
    size, unit = next((one for one in _UNITS if seconds >= 2 * one[0]), _UNITS[-1])
    count = int(max(seconds, 0) // size)
    return f"{count} {plural(count, unit)}"
