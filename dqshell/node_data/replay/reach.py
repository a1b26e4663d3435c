"""Tell how far back the history in a data directory goes. Only the names and times of its files are read.

A node deletes old segments, and the old values of rows are known for certain only after a snapshot. If the log begins
with entry 900, and the oldest snapshot is that of entry 1024, then the history is complete from entry 1025 on.
`history` and `inspect` show this, and `archive` concludes from it how often it must run.
"""

from dataclasses import dataclass
from time import localtime, strftime, time

from ...data_directory.chain import chain
from ...data_directory.folders import Folder
from ...data_directory.names import complete_snapshots, open_segments
from ...wording import duration
from ..places.packed import END_INDEX, PackedFolder

_OPEN_SEGMENTS = 3  # of a node; some are only allocated, so the last entry need not be in the last file


@dataclass(frozen=True)
class LogReach:
    """How far back the log of a directory goes. Times are in seconds since 1970."""

    first: int  # the entry with which the log begins
    certain: int  # the entry from which on all old values are known
    begun: float  # `first` was written by then
    since: float  # the entries from `certain` on have all changes since then
    until: float  # about when the last entry was written

    def __str__(self) -> str:
        text = f"the history is complete from entry {self.certain} on"
        if self.until - self.since < 1:  # a single file does not tell how old its first entry is
            return text
        span = f"{shown_time(self.since)}, {duration(self.until - self.since)} before the last entry"
        return f"{text}, and so at least since {span}"


def reach_of(files: Folder) -> LogReach | None:
    """Return how far back these files go; for an archive, the part after its last gap.

    Returns None if no moment can be rebuilt, or the files cannot be read.
    """
    try:
        if isinstance(files, PackedFolder):
            files = files.during(0, END_INDEX)
        names = files.names()
        snapshots = complete_snapshots(names)
        covered = snapshots[-1].index if snapshots else 0
        log = chain(files, covered)
        bases = []  # the snapshots that the log continues; a log that has entry 1 needs none
        if log.first > 1:
            bases = [snapshot for snapshot in snapshots if snapshot.index >= log.first - 1]
            if not bases:
                return None
        written = [segment.file for segment in log.used] + open_segments(names)
        if not written:
            written = [snapshot.file for snapshot in bases]
        if not written or log.cut_off:  # `cut_off`: segments follow a gap that no snapshot covers
            return None
        begun = _first_time(files, written[0])
        certain, since = 1, begun
        if bases:
            certain, since = bases[0].index + 1, files.modified(bases[0].file)
        newest = [*written[-_OPEN_SEGMENTS - 1 :], *(snapshot.file for snapshot in bases[-1:])]
        until = min(max(map(files.modified, newest)), time())
    except OSError:
        return None
    # Whatever a clock has done, the three times must be in order.
    return LogReach(log.first, certain, min(begun, since, until), min(since, until), until)


def _first_time(files: Folder, name: str) -> float:
    """The earliest time that a file tells. An archived segment has one for each run of `archive` that added to it."""
    if isinstance(files, PackedFolder) and (marks := files.marks(name)):
        return marks[0].time
    return files.modified(name)


def shown_time(when: float) -> str:
    return strftime("%Y-%m-%d %H:%M:%S", localtime(when))
