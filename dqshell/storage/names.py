"""Interpret the file names in a data directory, and choose the segments of the log (dqlite src/raft/uv.c, uv_list.c).

metadata1, metadata2      term and vote
FIRST-LAST                closed segment, 16 digits each
open-N                    open segment; its name does not say which entries it has, so only SQLite's check of the
                          database, or another node's directory, shows that a closed segment before it is missing
snapshot-TERM-INDEX-TIME  data of a snapshot; the same with .meta: its members
dqlite-lock               locked while a node runs, from dqlite 1.16.5 on
corrupt-TIME-NAME         renamed by a node that could not read it
tmp-NAME                  incomplete
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

LOCK = "dqlite-lock"
META = ".meta"

_CLOSED = re.compile(r"([0-9]{16})-([0-9]{16})", re.ASCII)
_OPEN = re.compile(r"open-([0-9]{1,19})", re.ASCII)
_SNAPSHOT = re.compile(r"snapshot-([0-9]{1,19})-([0-9]{1,19})-([0-9]{1,19})", re.ASCII)


@dataclass(frozen=True, order=True)
class Closed:
    """A closed segment with the entries from `first` to `last`, inclusive."""

    first: int
    last: int
    file: str


@dataclass(frozen=True, order=True)
class SnapshotName:
    """A snapshot of everything up to the entry `index`. `time` is not a date; it only distinguishes snapshots."""

    term: int
    index: int
    time: int
    file: str


def closed_segments(names: Iterable[str]) -> list[Closed]:
    """The closed segments, in the order of their entries."""
    found = [(match, name) for name in names if (match := _CLOSED.fullmatch(name))]
    return sorted(Closed(int(match[1]), int(match[2]), name) for match, name in found)


def open_segments(names: Iterable[str]) -> list[str]:
    """The open segments, in the order of their entries."""
    found = [(int(match[1]), name) for name in names if (match := _OPEN.fullmatch(name))]
    return [name for _, name in sorted(found)]


def snapshot_names(names: Iterable[str]) -> list[SnapshotName]:
    """The snapshots, oldest first."""
    found = [(match, name) for name in names if (match := _SNAPSHOT.fullmatch(name))]
    return sorted(SnapshotName(int(match[1]), int(match[2]), int(match[3]), name) for match, name in found)


def complete_snapshots(names: Collection[str]) -> list[SnapshotName]:
    """Those that have both files."""
    return [one for one in snapshot_names(names) if one.file + META in names]


def runs(segments: Iterable[Closed]) -> list[list[Closed]]:
    """The segments, without missing entries between those of each run."""
    found: list[list[Closed]] = []
    for segment in segments:
        if found and found[-1][-1].last + 1 == segment.first:
            found[-1].append(segment)
        else:
            found.append([segment])
    return found


@dataclass(frozen=True)
class Chain:
    """The segments of a log. The closed ones in `used` are read, in this order, and then those in `opened`.

    `older` segments come before a gap that does not matter, because a snapshot has their entries. `shadowed` ones begin
    with the same entry as a longer one. `cut_off` ones follow missing entries, so a node refuses to start.
    `covered`: the index up to which a snapshot contains everything, or 0.
    """

    covered: int
    used: Sequence[Closed] = ()
    older: Sequence[Closed] = ()
    shadowed: Sequence[Closed] = ()
    cut_off: Sequence[Closed] = ()
    opened: Sequence[str] = ()

    @property
    def first(self) -> int:
        """The index of the first entry."""
        return self.used[0].first if self.used else self.covered + 1


def chain(names: Collection[str], snapshot: int) -> Chain:
    """Choose the segments of the log among the files. `snapshot`: its index, or 0.

    If a node is killed while it truncates its log, it leaves the shorter segment, perhaps incomplete, beside the whole
    one. The whole one still contains the old log.
    """
    segments, opened = closed_segments(names), open_segments(names)
    longest = {segment.first: segment for segment in segments}
    shadowed = [segment for segment in segments if segment is not longest[segment.first]]
    older: list[Closed] = []
    used: list[Closed] = []
    cut_off: list[Closed] = []
    for run in runs(longest.values()):
        if run[0].first <= snapshot + 1:  # the last one of these connects to the snapshot
            older, used = older + used, run
        else:  # entries before it are missing
            cut_off += run
    if used and used[-1].last < snapshot and (cut_off or not opened):
        older, used = older + used, []
    return Chain(snapshot, used, older, shadowed, cut_off, opened)
