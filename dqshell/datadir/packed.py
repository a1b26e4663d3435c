"""Read an archive (see dqshell/archive) as if it were a data directory. Its files are packed: see packed_file.py."""

from __future__ import annotations

import os
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import BinaryIO

from ..errors import Error, reason_of
from ..storage.damage import entries
from ..storage.files import Folder
from ..storage.names import META, ClosedSegment, SnapshotName, closed_segments, complete_snapshots, runs, snapshot_names
from ..storage.source import ByteSource
from ..system.shell_command import shell_command
from .file_times import plausible
from .packed_file import FileHeader, Mark, read_head, unpack, unpack_as_needed

SUFFIX = ".packed"

LAST = 1 << 63
"""After all entries."""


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

    def __init__(self, path: str, first: int = LAST, last: int = LAST) -> None:
        super().__init__(path)
        self._range = first, last

    def during(self, first: int, last: int) -> PackedFolder:
        """The same archive with other entries."""
        return PackedFolder(self.path, first, last)

    def missing(self) -> tuple[int, int] | None:
        """The first and the last entry of the gap before these, if there is one."""
        runs = self.runs()
        at = self._choose(runs)
        return (runs[at - 1][-1].last + 1, runs[at][0].first - 1) if at else None

    def check_base(self) -> None:
        """Raise Error if these entries follow a gap, and have no snapshot."""
        runs = self.runs()
        run = runs[self._choose(runs)]
        if run[0].first > 1 and not self.bases(run):
            first, last = self.missing() or (1, run[0].first - 1)
            opening = shell_command("dqshell", "sql", "--at", str(first - 1))
            before = f" {opening} has what was before the gap." if first > 1 else ""
            raise Error(
                f"{self.path} has a gap: without {entries(first, last)}, no later moment can be rebuilt",
                advice=f"Run dqshell archive again: it copies what the node still has.{before}",
            )

    def has_before(self, first: int) -> bool:
        """Whether there are entries before this one, without a gap between them."""
        return any(run[0].first < first <= run[-1].last + 1 for run in self.runs())

    def _choose(self, runs: list[list[ClosedSegment]]) -> int:
        """Which run has the entries."""
        return max([at for at, run in enumerate(runs) if run[0].first <= self._range[1]], default=0)

    def names(self) -> list[str]:
        first, last = self._range
        runs = self.runs()
        run = runs[self._choose(runs)]
        snapshots = self.bases(run)
        base = max([one.index for one in snapshots if one.index <= first], default=0)
        if not base and snapshots:
            last = max(last, snapshots[0].index)  # which tells what older pages contained
        begin = next((at for at, one in enumerate(run) if one.last >= base), len(run))
        chosen = [one for one in run[max(begin - 1, 0) :] if one.first <= last]  # one more, for its time
        end = max([base, *(one.last for one in chosen)])
        names = [one.file for one in chosen if one.file]
        names += [name for one in snapshots if base <= one.index <= end for name in (one.file, one.file + META)]
        return sorted([*names, *(name for name in super().names() if name.startswith("metadata"))])

    def open(self, name: str) -> BinaryIO:
        try:
            file = super().open(name + SUFFIX)
        except FileNotFoundError:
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
        return marks[-1].time if marks else super().modified(name)

    def marks(self, name: str) -> list[Mark]:
        """Up to which entries a file was written, and when."""
        try:
            return self.head(name).marks
        except FileNotFoundError:
            return []

    def size(self, name: str) -> int:
        """The bytes of a file's content."""
        return self.head(name).size

    def head(self, name: str) -> FileHeader:
        """Raises OSError, also if it is damaged."""
        with super().open(name + SUFFIX) as file:
            try:
                return read_head(file)
            except OSError as error:
                raise OSError(f"{name}{SUFFIX}: {reason_of(error)}") from None

    def segments(self) -> list[ClosedSegment]:
        """All segments, without those whose entries a longer one has, too."""
        found: list[ClosedSegment] = []
        for one in sorted(closed_segments(self._packed()), key=lambda one: (one.first, -one.last)):
            if not found or one.last > found[-1].last:
                found.append(one)
        return found

    def runs(self) -> list[list[ClosedSegment]]:
        """The segments, without a gap between those of each run.

        If a node had only a snapshot, the last run is a segment without entries and without a file.
        """
        segments, snapshots = self.segments(), self.snapshots()
        if snapshots and snapshots[-1].index > (segments[-1].last if segments else 0):
            segments.append(ClosedSegment(snapshots[-1].index + 1, snapshots[-1].index, ""))
        return runs(segments)

    def snapshots(self) -> list[SnapshotName]:
        """All complete snapshots, by their entry."""
        return sorted(complete_snapshots(set(self._packed())), key=lambda one: one.index)

    def _packed(self) -> list[str]:
        return [name.removesuffix(SUFFIX) for name in super().names() if name.endswith(SUFFIX)]

    def entry_before(self, time: float) -> int:
        """The last entry that was certainly written by this time, or 0."""
        times = self.times(self.segments())
        at = bisect_right(list(times.values()), time)
        return list(times)[at - 1] if at else 0

    def entry_after(self, time: float) -> int:
        """The first entry that may be the last one by this time, or one after all."""
        times = self.times(self.segments())
        at = bisect_left(list(times.values()), time)
        return list(times)[at] if at < len(times) else LAST

    def times(self, segments: Iterable[ClosedSegment]) -> dict[int, float]:
        """The times by which some entries of these segments were written, without those of a wrong clock."""
        found = {}
        for segment in segments:
            with suppress(OSError):  # the damage is reported if the segment is needed
                found.update({mark.entry: mark.time for mark in self.marks(segment.file)})
        return dict(zip(found, plausible(list(found.values())), strict=True))

    def bases(self, run: Sequence[ClosedSegment]) -> list[SnapshotName]:
        """The snapshots that this run continues."""
        return [one for one in self.snapshots() if run[0].first - 1 <= one.index <= run[-1].last]
