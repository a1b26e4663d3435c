"""Read an archive (see tools/archive) as if it were a data directory. Its files are packed: see packed_file.py.

An archive has all segments and several snapshots of a long time, each compressed as NAME.packed. PackedFolder shows
only the files that a node would have had for the wanted entries, under their usual names, and unpacks them when they
are opened. So the code that reads data directories works on it unchanged.

A "run" is a series of segments without a gap. Its "bases" are the snapshots from which its entries can be applied. If
an archive has the entries 1 to 900, and snapshots at 300 and 600, then `during(650, 700)` shows the snapshot at 600,
and the segments from there to entry 700.

Entries have no time, so an archive notes when it has seen which entry (TimeMark). `entry_before` and `entry_after` turn
a time into an index with these notes.
"""

import os
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import BinaryIO

from ...data_directory.damage import entries
from ...data_directory.folders import Folder
from ...data_directory.names import (
    META,
    ClosedSegment,
    SnapshotName,
    closed_segments,
    complete_snapshots,
    runs,
    snapshot_names,
)
from ...data_directory.source import ByteSource
from ...errors import Error
from ...errors.classes import reason_of
from ...shell_command import shell_command
from .file_times import plausible
from .packed_file import FileHeader, TimeMark, read_head, unpack, unpack_as_needed

SUFFIX = ".packed"
MEMBER = "member.tar.gz"  # the files of the member that are no part of its log

END_INDEX = 1 << 63
"""An index that is greater than that of any entry."""


def is_packed(path: str) -> bool:
    """Whether this directory is an archive."""
    try:
        names = [name.removesuffix(SUFFIX) for name in os.listdir(path) if name.endswith(SUFFIX)]
    except OSError:
        return False
    return bool(closed_segments(names) or snapshot_names(names))


class PackedFolder(Folder):
    """An archive, as if it were a node's data directory with the entries from `first` to `last`.

    It also has what is needed to know the databases then: a snapshot, and the entries after it. By default, it has the
    newest snapshot and everything after it.
    """

    def __init__(self, path: str, first: int = END_INDEX, last: int = END_INDEX) -> None:
        super().__init__(path)
        self._range = first, last  # the first and the last entry that are wanted

    def during(self, first: int, last: int) -> PackedFolder:
        """The same archive with other entries."""
        return PackedFolder(self.path, first, last)

    def missing(self) -> tuple[int, int] | None:
        """The first and the last entry of the gap before the wanted entries, if there is one."""
        runs = self.runs()
        position = self._choose_run(runs)
        if not position:
            return None
        return runs[position - 1][-1].last + 1, runs[position][0].first - 1

    def check_base(self, is_backup: bool = False) -> None:
        """Raise Error if the wanted entries follow a gap, and no snapshot lets them be applied.

        `is_backup` makes the advice name the command `backup` instead of `sql`.
        """
        runs = self.runs()
        run = runs[self._choose_run(runs)]
        if run[0].first > 1 and not self.bases(run):
            first, last = self.missing() or (1, run[0].first - 1)
            again = shell_command("dqshell", "archive", "DIR", self.path)
            advice = f"To copy the entries that the node still has, run this with its data directory as DIR:\n  {again}"
            if first > 1:
                before = ("--directory", self.path, "--at", str(first - 1))
                verb, command = "open", shell_command("dqshell", "sql", "DATABASE", *before)
                if is_backup:
                    verb, command = "back up", shell_command("dqshell", "backup", "DATABASE", "FILE", *before)
                advice += f"\nOr {verb} the data as it was before the gap:\n  {command}"
            raise Error(
                f"{self.path} has a gap: it lacks {entries(first, last)}, so the data after the gap cannot be restored",
                advice=advice,
            )

    def has_before(self, first: int) -> bool:
        """Whether the archive has the entry just before entry `first`."""
        return any(run[0].first < first <= run[-1].last + 1 for run in self.runs())

    def _choose_run(self, runs: list[list[ClosedSegment]]) -> int:
        """The position of the last run that begins at or before the last wanted entry; 0 if there is no such run.

        Entries cannot be applied across a gap. So if the wanted entries lie on both sides of a gap, only the later run
        is shown, and `missing` tells of the gap.
        """
        return max([position for position, run in enumerate(runs) if run[0].first <= self._range[1]], default=0)

    def names(self) -> list[str]:
        """The files that a node would have: the snapshot before the wanted entries, and the log up to their end.

        `base` is the index of that snapshot, or 0 if no snapshot is early enough. In that case, a later snapshot helps:
        a page that no entry writes between 100 and 300 is the same at entry 100 as in a snapshot at 300. So the run's
        first snapshot is shown, with all segments up to it, which tell which pages were written in between.
        """
        first, last = self._range
        runs = self.runs()
        run = runs[self._choose_run(runs)]
        snapshots = self.bases(run)
        # The databases are rebuilt from the newest snapshot before the first wanted entry.
        base = max([snapshot.index for snapshot in snapshots if snapshot.index <= first], default=0)
        if not base and snapshots:
            last = max(last, snapshots[0].index)
        begin = next((position for position, segment in enumerate(run) if segment.last >= base), len(run))
        begin = max(begin - 1, 0)  # the segment before, whose time tells when the wanted ones began
        chosen = [segment for segment in run[begin:] if segment.first <= last]
        end = max([base, *(segment.last for segment in chosen)])

        names = [segment.file for segment in chosen if segment.file]
        for snapshot in snapshots:
            if base <= snapshot.index <= end:
                names += [snapshot.file, snapshot.file + META]
        names += [name for name in super().names() if name.startswith("metadata")]
        return sorted(names)

    def open(self, name: str) -> BinaryIO:
        try:
            file = super().open(name + SUFFIX)
        except FileNotFoundError:  # not every file is packed
            return super().open(name)
        with file:
            return unpack(file)

    @contextmanager
    def source_as_needed(self, name: str) -> Iterator[ByteSource]:
        """Open a segment to read parts of it. Reading raises OSError if it is damaged."""
        with super().open(name + SUFFIX) as file, unpack_as_needed(file) as content:
            yield ByteSource(content)

    def modified(self, name: str) -> float:
        marks = self.marks(name)
        if not marks:
            return super().modified(name)
        return marks[-1].time  # the packed file was written later than the node's

    def marks(self, name: str) -> list[TimeMark]:
        """The archive's notes for this file, each with an entry and a time by which that entry was written."""
        try:
            return self.head(name).marks
        except FileNotFoundError:
            return []

    def size(self, name: str) -> int:
        """The bytes of a file's content."""
        return self.head(name).size

    def head(self, name: str) -> FileHeader:
        """Read the first lines of a packed file. Raises OSError, also if they are damaged."""
        with super().open(name + SUFFIX) as file:
            try:
                return read_head(file)
            except OSError as error:
                if error.errno:  # an error of the system; those for damage have no number
                    raise
                raise OSError(f"{name}{SUFFIX}: {reason_of(error)}") from None

    def segments(self) -> list[ClosedSegment]:
        """All segments in order, except those whose entries are all in a longer segment."""
        kept: list[ClosedSegment] = []
        segments = closed_segments(self._packed_names())
        for segment in sorted(segments, key=lambda segment: (segment.first, -segment.last)):
            if not kept or segment.last > kept[-1].last:
                kept.append(segment)
        return kept

    def runs(self) -> list[list[ClosedSegment]]:
        """The segments, without a gap between those of each run.

        If the newest snapshot is beyond all segments, a placeholder is added after it, so that this snapshot is the
        base of a run, too. The placeholder is a segment without entries, whose `file` is "".
        """
        segments = self.segments()
        snapshots = self.snapshots()
        last = segments[-1].last if segments else 0
        if snapshots and snapshots[-1].index > last:
            segments.append(ClosedSegment(snapshots[-1].index + 1, snapshots[-1].index, ""))
        return runs(segments)

    def snapshots(self) -> list[SnapshotName]:
        """All complete snapshots, by their entry."""
        return sorted(complete_snapshots(set(self._packed_names())), key=lambda snapshot: snapshot.index)

    def _packed_names(self) -> list[str]:
        return [name.removesuffix(SUFFIX) for name in super().names() if name.endswith(SUFFIX)]

    def entry_before(self, time: float) -> int:
        """The last entry that was certainly written by this time, or 0."""
        times = self.times(self.segments())
        position = bisect_right(list(times.values()), time)
        return list(times)[position - 1] if position else 0

    def entry_after(self, time: float) -> int:
        """The last entry whose noted time is this one, or else the first with a later time, or else END_INDEX."""
        times = self.times(self.segments())
        noted = list(times.values())
        position = max(bisect_left(noted, time), bisect_right(noted, time) - 1)
        return list(times)[position] if position < len(times) else END_INDEX

    def times(self, segments: Iterable[ClosedSegment]) -> dict[int, float]:
        """By entry, the time by which it was written, from the marks of these segments. Wrong times are corrected."""
        times = {}
        for segment in segments:
            with suppress(OSError):  # the damage is reported if the segment is needed
                times.update({mark.entry: mark.time for mark in self.marks(segment.file)})
        return dict(zip(times, plausible(list(times.values())), strict=True))

    def bases(self, run: Sequence[ClosedSegment]) -> list[SnapshotName]:
        """The snapshots from which the entries of this run can be applied: those within the run, or just before it."""
        return [snapshot for snapshot in self.snapshots() if run[0].first - 1 <= snapshot.index <= run[-1].last]
