"""Predict whether a node starts with its directory, and with which log (dqlite src/raft/uv.c, uv_segment.c).

A node chooses its segments by their names, drops what follows damage, and may then start with less than the files hold.
node_data/inspection/diagnosis.py must tell the user what will happen, and whether a remedy such as moving a file away
would help. So this module imitates the node's steps, also where they lose data, and changes no file. libraft 0.15 and
dqlite 1.18.7 take the same steps.

For a log with the closed segments 1-100 and 101-200, and no snapshot:

    1-100 has a wrong checksum      the node does not start: `fails_at` names that file
    101-200 has a wrong checksum    the node renames that file, tries again, and starts: `last` is 100
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from .damage import CutOff
from .directory_content import DataDirectory
from .file_entries import Fingerprint, ReadEntry, SegmentContents, read_contents
from .names import METADATA, ClosedSegment, closed_name, closed_segments, open_segments
from .segments import CONFIGURATION, FIRST_BATCH_OFFSET

_OPEN = ClosedSegment(1 << 64, 1 << 64, "")  # stands for an open segment in a list of closed ones


@dataclass(frozen=True)
class PredictedStart:
    """The predicted outcome of a node's start."""

    fails_at: str = ""  # the file because of which it does not start, or ""
    last: int = 0  # the index of the last entry that it loads
    wrong: int = 0  # the first index at which the loaded entry differs from that of the directory's log, or 0

    def loads(self, last: int) -> bool:
        """Whether the node starts with the right entries, up to this one."""
        return not self.fails_at and not self.wrong and self.last == last


class _Fails(Exception):
    """The node fails to load its log because of a file. If it regards the file as `corrupt`, it tries once more."""

    def __init__(self, file: str, *, corrupt: bool) -> None:
        self.file = file
        self.corrupt = corrupt


def predict_start(
    directory: DataDirectory, without: Collection[str] = (), extended: Collection[str] = (), *, is_first_node: bool
) -> PredictedStart:
    """Predict the start of the directory's node. Raises OSError.

    `is_first_node`: it has the id of a cluster's first node. Without metadata, such a node founds a new cluster.

    Two arguments try out remedies: the files in `without` count as moved away, and the open segments in `extended`
    count as having zeros added at their end.

    Damaged metadata stops a node. A finding of the kind "behind" does not: it only says that the metadata has an older
    term than the log.
    """
    for finding in directory.damage:
        if finding.file in METADATA and finding.kind != "behind" and finding.file not in without:
            return PredictedStart(finding.file)
    names = [name for name in directory.files.names() if name not in without]
    if not directory.metadata and is_first_node and closed_name(1, 1) in names:
        return PredictedStart(METADATA[0])  # it begins a new cluster, whose first segment is in the way
    snapshots = [snapshot for snapshot in directory.snapshots if snapshot.file not in without and snapshot.has_meta]
    if snapshots and not snapshots[-1].sound:
        return PredictedStart(snapshots[-1].file)
    covered = snapshots[-1].index if snapshots else 0
    node = _Node(directory, covered, closed_segments(names), open_segments(names), extended)
    try:
        try:
            loaded = node.load()
        except _Fails as error:
            if not error.corrupt:
                raise
            loaded = node.load()  # the first attempt may have put the corrupt file aside
    except _Fails as error:
        return PredictedStart(error.file)
    return PredictedStart(last=max([node.snapshot, *loaded]), wrong=_first_wrong(loaded, node.snapshot, directory))


def _first_wrong(loaded: Mapping[int, Fingerprint], snapshot: int, directory: DataDirectory) -> int:
    """The first index at which the node has loaded another entry than the directory's log has, or 0.

    `snapshot` is the index of the snapshot that the node loads. A fingerprint identifies the content of an entry.
    Entries that a snapshot covers and the directory's log lacks cannot be compared, and count as right.
    """
    for index, fingerprint in loaded.items():
        is_only_in_snapshot = index <= directory.covered and index not in directory.entries
        if index <= snapshot or is_only_in_snapshot:
            continue
        if directory.entries.get(index) != fingerprint:
            return index
    return 0


@dataclass
class _Node:
    """A node that loads its segments. `closed` and `opened` list the closed and the open ones that it sees.

    The node renames files, so both lists change. It closes each open segment that it has loaded, and it puts a corrupt
    segment aside under a name that it ignores from then on.
    """

    directory: DataDirectory
    snapshot: int  # the index of the snapshot that it has loaded, or 0
    closed: list[ClosedSegment]
    opened: list[str]
    extended: Collection[str]  # the open segments that get zeros at their end
    renamed: dict[str, list[ReadEntry]] = field(default_factory=dict)  # by new name: the segments that it has closed

    def load(self) -> dict[int, Fingerprint]:
        """Load the segments once. Returns the entries by their index. Raises _Fails."""
        closed = self.select(sort_as_a_node(self.closed, len(self.opened)))
        first = closed[0].first if closed and self.snapshot else self.snapshot + 1
        items: list[ReadEntry] = []
        file = ""
        for segment in closed:
            file = segment.file
            if segment.first != first + len(items) or segment.last < segment.first:
                raise _Fails(file, corrupt=True)
            items += self.load_closed(segment, is_last=segment is closed[-1])
        for file in list(self.opened):
            more = self.load_open(file, first + len(items))
            begins_log = not items and not self.snapshot  # then the first entry must have the members
            if more and begins_log and more[0].entry.type != CONFIGURATION:
                raise _Fails(file, corrupt=False)
            items += more
        if first + len(items) <= self.snapshot:  # the log ends before the snapshot
            raise _Fails(file, corrupt=True)
        return {index: item.fingerprint for index, item in enumerate(items, first)}

    def select(self, closed: list[ClosedSegment]) -> list[ClosedSegment]:
        """Choose the closed segments to load. With a snapshot, only those after the last gap count."""
        if not self.snapshot or not closed:
            return closed
        if closed[-1].last < self.snapshot and not self.opened:
            return []
        begin = len(closed) - 1
        while begin and closed[begin - 1].last + 1 == closed[begin].first:
            begin -= 1
        if closed[begin].first > self.snapshot + 1:
            raise _Fails(closed[begin].file, corrupt=True)
        return closed[begin:]

    def load_closed(self, segment: ClosedSegment, *, is_last: bool) -> list[ReadEntry]:
        """Load the entries of a closed segment. Raises _Fails."""
        if segment.file in self.renamed:
            return self.renamed[segment.file]
        contents = read_contents(self.directory.files, segment.file)
        if _is_short(contents):
            raise _Fails(segment.file, corrupt=False)
        if contents.error or len(contents.items) != segment.last - segment.first + 1:
            if is_last:  # it is put aside, with all open ones
                self.closed.remove(segment)
                self.opened.clear()
            raise _Fails(segment.file, corrupt=True)
        return contents.sound

    def load_open(self, file: str, first: int) -> list[ReadEntry]:
        """Load the entries of an open segment, the first of which gets this index, and close it. Raises _Fails.

        `contents.is_blank` means that the file has only zeros. `contents.sound` has the entries before the first
        damage.
        """
        contents = read_contents(self.directory.files, file)
        is_unused = contents.is_blank and contents.size >= FIRST_BATCH_OFFSET
        if _is_short(contents) and not is_unused and file not in self.extended:
            raise _Fails(file, corrupt=False)
        if not contents.is_blank and getattr(contents.error, "kind", "") == "format":
            self.opened.clear()  # it is put aside, with all later ones
            raise _Fails(file, corrupt=True)
        self.opened.remove(file)
        if items := contents.sound:
            last = first + len(items) - 1
            name = closed_name(first, last)
            self.closed = [segment for segment in self.closed if segment.file != name]
            self.closed.append(ClosedSegment(first, last, name))
            self.renamed[name] = items
        return items


def _is_short(contents: SegmentContents) -> bool:
    """Whether the file is unreadable or ends too early. A node then gives up without a second attempt."""
    return isinstance(contents.error, OSError) or (isinstance(contents.error, CutOff) and contents.size > 0)


def sort_as_a_node(closed: Collection[ClosedSegment], opened: int) -> list[ClosedSegment]:
    """Sort closed segments as a node does. `opened` is the number of open segments, which it sorts with them.

    A node sorts A before B only if B begins after the end of A. If segments overlap, their order then depends on the
    algorithm, and even on the number of open ones. So this imitates the merge sort of glibc.
    """
    listed = [*sorted(closed, key=lambda segment: segment.file), *[_OPEN] * opened]
    return _merge_sort(listed)[: len(closed)]


def _merge_sort(segments: list[ClosedSegment]) -> list[ClosedSegment]:
    if len(segments) < 2:
        return segments
    middle = len(segments) // 2
    # Both halves are reversed, so that `pop` takes the first segment.
    left = _merge_sort(segments[:middle])[::-1]
    right = _merge_sort(segments[middle:])[::-1]
    merged = []
    while left and right:
        earlier = left if right[-1].first > left[-1].last else right
        merged.append(earlier.pop())
    return merged + left[::-1] + right[::-1]
