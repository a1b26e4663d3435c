"""Interpret the file names in a data directory (dqlite src/raft/uv.c, uv_list.c).

The names tell most of what a directory has, without any file being read. Somebody may have moved or renamed a file, so
`segment_in`, `snapshot_in` and `original_name` also recognise a name with additions, such as
0000000000000001-0000000000000020.bak.

    metadata1, metadata2      term and vote
    FIRST-LAST                closed segment; nodes write 16 digits each, and also read fewer
    open-N                    open segment; its name does not say which entries it has, so only SQLite's check of the
                              database, or another node's directory, shows that a closed segment before it is missing
    snapshot-TERM-INDEX-TIME  data of a snapshot; the same with .meta: its members
    dqlite-lock               locked while a node runs, from dqlite 1.16.5 on
    corrupt-TIME-NAME         renamed by a node that could not read it
    tmp-NAME                  incomplete
"""

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass

LOCK = "dqlite-lock"
META = ".meta"
METADATA = ("metadata1", "metadata2")
PUT_ASIDE, INCOMPLETE = "corrupt-", "tmp-"

_CLOSED = re.compile(r"([0-9]{1,16})-([0-9]{1,16})", re.ASCII)
_PADDED = re.compile(r"([0-9]{16})-([0-9]{16})", re.ASCII)
_OPEN = re.compile(r"open-([0-9]{1,19})", re.ASCII)
_SNAPSHOT = re.compile(r"snapshot-([0-9]{1,19})-([0-9]{1,19})-([0-9]{1,19})", re.ASCII)
_RECOVERY_SUFFIX = re.compile(r"\.(new|before|undone|damaged)-[0-9]{8}-[0-9]{6}", re.ASCII)


@dataclass(frozen=True, order=True)
class ClosedSegment:
    """A closed segment as its name describes it, or a part of one."""

    first: int  # the index of the first entry
    last: int  # the index of the last one
    file: str
    skipped: int = 0  # for a part: how many entries of the file come before it
    is_cut: bool = False  # for a part: other entries of the file follow it

    def part(self, first: int, last: int) -> ClosedSegment:
        """The part of this segment with the entries from `first` to `last`."""
        return ClosedSegment(first, last, self.file, first - self.first, last < self.last)


@dataclass(frozen=True, order=True)
class SnapshotName:
    """A snapshot of everything up to the entry `index`. `time` is not a date; it only distinguishes snapshots."""

    term: int
    index: int
    time: int
    file: str


def closed_name(first: int, last: int) -> str:
    """The name that a node gives to a closed segment."""
    return f"{first:016}-{last:016}"


def is_read_by_nodes(name: str) -> bool:
    """Whether a file is a segment, a part of a snapshot, or has the term."""
    patterns = (_CLOSED, name), (_OPEN, name), (_SNAPSHOT, name.removesuffix(META))
    return name in METADATA or any(pattern.fullmatch(text) for pattern, text in patterns)


def segment_in(name: str) -> ClosedSegment | None:
    """The closed segment that a file is, or was before it was moved, or something was added to its name.

    A moved or renamed file is recognised only by two numbers of 16 digits, so "notes-2024-05" is no segment.
    """
    original = name.rpartition("/")[2]
    if original.startswith(PUT_ASIDE):  # the time in corrupt-TIME-NAME could pass for an index
        original = original.split("-", 2)[-1]
    match = _CLOSED.fullmatch(name) or _PADDED.search(original)
    if not match:
        return None
    return ClosedSegment(int(match[1]), int(match[2]), name)


def snapshot_in(name: str) -> SnapshotName | None:
    """The snapshot that a file belongs to, also if something was added to its name."""
    match = _SNAPSHOT.match(name)
    if not match:
        return None
    return SnapshotName(int(match[1]), int(match[2]), int(match[3]), name)


def original_name(name: str) -> str | None:
    """The name of a closed segment or a snapshot's file before it was moved, or something was added to it."""
    if segment := segment_in(name):
        return closed_name(segment.first, segment.last)
    name = name.rpartition("/")[2]
    match = _SNAPSHOT.search(name)
    if not match:
        return None
    return match[0] + META if META in name else match[0]


def is_our_copy(name: str) -> bool:
    """Whether a directory has a suffix that dqshell adds when it replaces a log, such as .before-DATE-TIME."""
    return bool(_RECOVERY_SUFFIX.search(name))


def closed_segments(names: Iterable[str]) -> list[ClosedSegment]:
    """The closed segments, in the order of their entries."""
    matches = [(match, name) for name in names if (match := _CLOSED.fullmatch(name))]
    return sorted(ClosedSegment(int(match[1]), int(match[2]), name) for match, name in matches)


def open_segments(names: Iterable[str]) -> list[str]:
    """The open segments, in the order of their entries."""
    numbered = [(int(match[1]), name) for name in names if (match := _OPEN.fullmatch(name))]
    return [name for _, name in sorted(numbered)]


def snapshot_names(names: Iterable[str]) -> list[SnapshotName]:
    """The snapshots, oldest first."""
    matches = [(match, name) for name in names if (match := _SNAPSHOT.fullmatch(name))]
    return sorted(SnapshotName(int(match[1]), int(match[2]), int(match[3]), name) for match, name in matches)


def complete_snapshots(names: Collection[str]) -> list[SnapshotName]:
    """The snapshots that have both of their files, oldest first."""
    return [snapshot for snapshot in snapshot_names(names) if snapshot.file + META in names]


def runs(segments: Iterable[ClosedSegment]) -> list[list[ClosedSegment]]:
    """Split segments into runs, at each place where entries are missing between two of them."""
    groups: list[list[ClosedSegment]] = []
    for segment in segments:
        if groups and groups[-1][-1].last + 1 == segment.first:
            groups[-1].append(segment)
        else:
            groups.append([segment])
    return groups
