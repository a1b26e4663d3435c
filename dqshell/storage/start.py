"""Predict what a node makes of its directory when it starts (dqlite src/raft/uv.c, uv_segment.c).

This follows the node's steps, also where they lose data, and changes no file. libraft 0.15 and dqlite 1.18.7 agree.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from .contents import Contents, Fingerprint, Item, read_contents
from .damage import CutOff
from .description import DataDirectory
from .names import METADATA, ClosedSegment, closed_name, closed_segments, open_segments
from .segments import CONFIGURATION, FIRST_BATCH

BOOTSTRAP_ID = 0x2DC171858C3155BE
FIRST_IDS = 1, BOOTSTRAP_ID
"""The first node of every cluster has one of these. Without metadata, it takes itself for new."""

_OPEN = ClosedSegment(1 << 64, 1 << 64, "")  # stands for an open segment in a list of closed ones


@dataclass(frozen=True)
class Start:
    """What becomes of a node's start.

    fails_at  the file because of which it does not start, or ""
    last      the last entry that it loads
    wrong     the first of its entries that the directory's log does not have at that index, or 0
    """

    fails_at: str = ""
    last: int = 0
    wrong: int = 0

    def loads(self, last: int) -> bool:
        """Whether the node starts with the right entries, up to this one."""
        return not self.fails_at and not self.wrong and self.last == last


class _Fails(Exception):
    """The node gives up because of a file. If it calls that `corrupt`, it tries once more."""

    def __init__(self, file: str, *, corrupt: bool) -> None:
        self.file = file
        self.corrupt = corrupt


def predict_start(
    found: DataDirectory, id: int, without: Collection[str] = (), extended: Collection[str] = ()
) -> Start:
    """Predict the start of the node `id`, which is 0 if unknown. Raises OSError.

    `without`: files that are moved away before. `extended`: open segments that get zeros at their end.
    """
    for finding in found.damage:
        if finding.file in METADATA and finding.kind != "behind" and finding.file not in without:
            return Start(finding.file)
    names = [name for name in found.files.names() if name not in without]
    if not found.metadata and id in FIRST_IDS and closed_name(1, 1) in names:
        return Start(METADATA[0])  # it begins a new cluster, whose first segment is in the way
    snapshots = [one for one in found.snapshots if one.file not in without and one.has_meta]
    if snapshots and not snapshots[-1].sound:
        return Start(snapshots[-1].file)
    node = _Node(found, snapshots[-1].index if snapshots else 0, closed_segments(names), open_segments(names), extended)
    try:
        try:
            loaded = node.load()
        except _Fails as error:
            if not error.corrupt:
                raise
            loaded = node.load()
    except _Fails as error:
        return Start(error.file)
    return Start("", max([node.snapshot, *loaded]), _first_wrong(loaded, node.snapshot, found))


def _first_wrong(loaded: Mapping[int, Fingerprint], snapshot: int, found: DataDirectory) -> int:
    known = found.snapshot.index if found.snapshot else 0  # up to there, the log need not have the entries
    for index, one in loaded.items():
        if index <= snapshot or (index <= known and index not in found.entries):
            continue
        if found.entries.get(index) != one:
            return index
    return 0


@dataclass
class _Node:
    """A node that loads its segments. It renames files, so `closed` and `opened` change."""

    found: DataDirectory
    snapshot: int
    closed: list[ClosedSegment]
    opened: list[str]
    extended: Collection[str]
    renamed: dict[str, list[Item]] = field(default_factory=dict)  # the open segments that it has closed

    def load(self) -> dict[int, Fingerprint]:
        """The entries by their index. Raises _Fails."""
        closed = self.select(sort_as_a_node(self.closed, len(self.opened)))
        first = closed[0].first if closed and self.snapshot else self.snapshot + 1
        items: list[Item] = []
        file = ""
        for segment in closed:
            file = segment.file
            if segment.first != first + len(items) or segment.last < segment.first:
                raise _Fails(file, corrupt=True)
            items += self.load_closed(segment, is_last=segment is closed[-1])
        for file in list(self.opened):
            more = self.load_open(file, first + len(items))
            if more and not items and not self.snapshot and more[0].entry.type != CONFIGURATION:
                raise _Fails(file, corrupt=False)
            items += more
        if first + len(items) <= self.snapshot:
            raise _Fails(file, corrupt=True)
        return {index: item.fingerprint for index, item in enumerate(items, first)}

    def select(self, closed: list[ClosedSegment]) -> list[ClosedSegment]:
        """With a snapshot, only the segments after the last gap count."""
        if not self.snapshot or not closed:
            return closed
        if closed[-1].last < self.snapshot and not self.opened:
            return []
        at = len(closed) - 1
        while at and closed[at - 1].last + 1 == closed[at].first:
            at -= 1
        if closed[at].first > self.snapshot + 1:
            raise _Fails(closed[at].file, corrupt=True)
        return closed[at:]

    def load_closed(self, segment: ClosedSegment, *, is_last: bool) -> list[Item]:
        if segment.file in self.renamed:
            return self.renamed[segment.file]
        contents = read_contents(self.found.files, segment.file)
        if _is_short(contents):
            raise _Fails(segment.file, corrupt=False)
        if contents.error or len(contents.items) != segment.last - segment.first + 1:
            if is_last:  # it is put aside, with all open ones
                self.closed.remove(segment)
                self.opened.clear()
            raise _Fails(segment.file, corrupt=True)
        return contents.sound

    def load_open(self, file: str, first: int) -> list[Item]:
        contents = read_contents(self.found.files, file)
        is_unused = contents.is_blank and contents.size >= FIRST_BATCH
        if _is_short(contents) and not is_unused and file not in self.extended:
            raise _Fails(file, corrupt=False)
        if not contents.is_blank and getattr(contents.error, "kind", "") == "format":
            self.opened.clear()  # it is put aside, with all later ones
            raise _Fails(file, corrupt=True)
        self.opened.remove(file)
        if items := contents.sound:
            last = first + len(items) - 1
            name = closed_name(first, last)
            self.closed = [*(one for one in self.closed if one.file != name), ClosedSegment(first, last, name)]
            self.renamed[name] = items
        return items


def _is_short(contents: Contents) -> bool:
    """Whether reading fails, which a node does not call corrupt."""
    return isinstance(contents.error, OSError) or (isinstance(contents.error, CutOff) and contents.size > 0)


def sort_as_a_node(closed: Collection[ClosedSegment], opened: int) -> list[ClosedSegment]:
    """Sort closed segments as a node does, together with so many open ones.

    It takes a segment for the later one unless the other begins after its end. If segments overlap, their order then
    depends on the algorithm, and even on the number of open ones. This is the merge sort of glibc.
    """
    listed = [*sorted(closed, key=lambda one: one.file), *[_OPEN] * opened]
    return _sort(listed)[: len(closed)]


def _sort(segments: list[ClosedSegment]) -> list[ClosedSegment]:
    if len(segments) < 2:
        return segments
    middle = len(segments) // 2
    # Both halves are reversed, so that `pop` takes the first segment.
    left = _sort(segments[:middle])[::-1]
    right = _sort(segments[middle:])[::-1]
    merged = []
    while left and right:
        earlier = left if right[-1].first > left[-1].last else right
        merged.append(earlier.pop())
    return merged + left[::-1] + right[::-1]
