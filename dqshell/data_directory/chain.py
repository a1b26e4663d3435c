"""Choose the segments that form the log.

In an undamaged directory, their names are enough. After an accident, closed segments may overlap: a node was killed
while it cut its log short, two nodes have used one directory, or files of an older copy or of another node were added.
Then their entries decide (see `_best_of`). A node goes by the names alone, and may choose worse (see node_start.py).

With a snapshot up to entry 100, `chain` sorts these files into the fields of a Chain, which log.py then reads:

    1-20            older     a gap follows it, but the snapshot has the missing entries
    61-120          used
    70-80           strays    61-120 has the same entries
    121-150         used
    171-200         cut_off   the entries 151 to 170 are nowhere
    open-1          opened

The snapshot "covers" the entries up to its index: their effect is in it, so the log does not need them.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from .damage import Damaged
from .file_entries import ReadEntry, read_contents
from .folders import Folder
from .header import HEADER_SIZE
from .names import ClosedSegment, closed_name, closed_segments, complete_snapshots, open_segments, runs
from .pages import Collector, read_snapshot
from .segments import read_command


@dataclass(frozen=True)
class Chain:
    """The segments that form a log, and those that were passed over.

    The closed segments in `used` are read in their order, and then the open ones in `opened`.
    """

    covered: int  # the index up to which a snapshot contains everything, or 0
    used: Sequence[ClosedSegment] = ()
    older: Sequence[ClosedSegment] = ()  # before a gap that does not matter: the snapshot has their entries
    cut_off: Sequence[ClosedSegment] = ()  # after a gap that no snapshot covers
    opened: Sequence[str] = ()
    strays: Sequence[ClosedSegment] = ()  # they overlap others, and are left out, or used only in part
    unplaced: Sequence[str] = ()  # open segments that do not follow the closed ones, so their indexes are unknown

    @property
    def first(self) -> int:
        """The index of the first entry."""
        return self.used[0].first if self.used else self.covered + 1


def chain(files: Folder, snapshot: int, without: Collection[str] = ()) -> Chain:
    """Choose the segments of the log among the files. Raises OSError.

    `snapshot` is the index of the snapshot's last entry, or 0. The files that are named in `without` are ignored.
    """
    names = [name for name in files.names() if name not in without]
    segments = closed_segments(names)
    chosen = _disjoint(files, [segment for segment in segments if _is_segment(files, segment)], snapshot)
    strays = sorted(set(segments) - set(chosen))
    older: list[ClosedSegment] = []
    used: list[ClosedSegment] = []
    cut_off: list[ClosedSegment] = []
    # A run is a series of segments without a gap. The log is the last run that leaves no gap after the snapshot.
    for run in runs(chosen):
        if run[0].first <= snapshot + 1:  # it replaces any earlier such run
            older, used = older + used, run
        else:  # entries before it are missing
            cut_off += run
    opened = open_segments(names)
    unplaced: list[str] = []
    # If `used` ends before the snapshot, it stays the log only if the open segments continue it up to the snapshot.
    # That is impossible if there are `cut_off` segments, because the open segments come after those.
    if used and used[-1].last < snapshot:
        if not cut_off and not _lead_to_snapshot(files, opened, used[-1].last, snapshot):
            unplaced, opened = [name for name in opened if read_contents(files, name).items], []
        if cut_off or not opened:
            older, used = older + used, []
    return Chain(snapshot, used, older, cut_off, opened, strays, unplaced)


def _is_segment(files: Folder, segment: ClosedSegment) -> bool:
    """Whether a file is a segment. A node would mistake any file with a name such as 2026-01 for one."""
    if not 0 < segment.first <= segment.last:
        return False
    return segment.file == closed_name(segment.first, segment.last) or bool(read_contents(files, segment.file).items)


def _disjoint(files: Folder, segments: Sequence[ClosedSegment], covered: int) -> list[ClosedSegment]:
    """Choose segments, or parts of them, so that none overlaps another."""
    groups: list[list[ClosedSegment]] = []  # segments overlap only within a group
    end = 0
    for segment in segments:
        if segment.first > end:
            groups.append([])
        groups[-1].append(segment)
        end = max(end, segment.last)
    chosen: list[ClosedSegment] = []
    for group in groups:
        if len(group) == 1:  # the usual case, in which no file need be read
            chosen += group
        else:
            chosen += _best_of(files, group, covered, goes_on=group is not groups[-1])
    return chosen


@dataclass(eq=False)
class _Path:
    """A series of segments whose entries agree where they overlap: one candidate for the log.

    It is a linked list that is read backwards. Each link adds consecutive undamaged entries from one segment.
    """

    segment: ClosedSegment  # the last segment of the series
    items: Sequence[ReadEntry | None]  # all entries of that segment; None for a damaged one
    is_sound: bool  # that segment has no damage
    first: int  # the index of the first entry of the whole series
    last: int  # the index of its last entry
    before: _Path | None = None  # the series without this segment

    def item(self, index: int) -> ReadEntry | None:
        """The entry with this index in the last segment; None if it is damaged, or not there."""
        position = index - self.segment.first
        if 0 <= position < len(self.items):
            return self.items[position]
        return None

    def agrees_with(self, other: _Path) -> bool:
        """Whether the last segments of both have the same entries where they overlap."""
        pairs = ((item, other.item(index)) for index, item in enumerate(self.items, self.segment.first))
        return all(ours.fingerprint == theirs.fingerprint for ours, theirs in pairs if ours and theirs)

    def steps(self) -> Iterator[_Path]:
        """Yield this path and those before it, backwards."""
        path: _Path | None = self
        while path:
            yield path
            path = path.before

    @property
    def own_first(self) -> int:
        """The first entry that the last segment adds."""
        return self.before.last + 1 if self.before else self.first

    def committed(self) -> int:
        """The index of the last transaction that was certainly committed, or 0.

        A leader writes the next transaction of a database only after the one before is committed. So this is the last
        transaction that is followed by another one of the same database.
        """
        changed = set()
        for path in self.steps():
            for index in range(path.last, path.own_first - 1, -1):
                if (item := path.item(index)) and item.database is not None:
                    if item.database in changed:
                        return index
                    changed.add(item.database)
        return 0


def _paths_in(files: Folder, segment: ClosedSegment, covered: int) -> Iterator[_Path]:
    """Yield a path for each stretch of undamaged entries in a segment. The first path may be empty.

    Damage to entries that the snapshot covers does not end a stretch, because nobody needs them.
    """
    contents = read_contents(files, segment.file)
    count = segment.last - segment.first + 1
    items = contents.items[:count]
    is_sound = not contents.error and len(contents.items) == count
    first = segment.first
    end = segment.first + len(items)
    # A damaged entry ends a stretch. The None that is added ends the last stretch.
    for index, item in enumerate([*items, None], segment.first):
        if item is None and (index > covered or index == end):
            if index > first or first == segment.first:
                yield _Path(segment, items, is_sound, first, index - 1)
            first = index + 1


def _link(paths: Sequence[_Path]) -> None:
    """Set `before` of each path, and extend its `first` to that of the whole series.

    The predecessor is a path that adjoins or overlaps this one, with equal entries. Of several, the one that begins
    earliest is taken.
    """
    # In this order, each possible predecessor has already been linked to its own.
    by_end = sorted((path for path in paths if path.last >= path.first), key=lambda path: path.last)
    ends = [path.last for path in by_end]
    for path in by_end:
        near = by_end[bisect_left(ends, path.first - 1) : bisect_left(ends, path.last)]
        earlier = [other for other in near if other.first < path.first]
        earlier.sort(key=lambda other: (other.first, not other.is_sound))
        path.before = next(filter(path.agrees_with, earlier), None)
        if path.before:
            path.first = path.before.first


def _best_of(files: Folder, group: Sequence[ClosedSegment], covered: int, *, goes_on: bool) -> list[ClosedSegment]:
    """The best log that overlapping segments form. `goes_on` says that other segments follow this group.

    A candidate is best if it leaves no gap before it (`joins_earlier`) or after it (`joins_later`). Next, the one with
    the most committed transactions wins, and then the one with the later term, as in an election. The rest of `rank`
    breaks ties. For example, a file `is_padded` if its name has the leading zeros that nodes write.
    """
    paths = [path for segment in group for path in _paths_in(files, segment, covered)]
    _link(paths)
    begin = max(group[0].first, covered + 1)
    end = max(segment.last for segment in group)

    def rank(path: _Path) -> tuple[int, ...]:
        item = path.item(path.last)
        term = item.entry.term if item else 0
        is_padded = path.segment.file == closed_name(path.segment.first, path.segment.last)
        joins_earlier = path.first <= begin
        joins_later = goes_on and path.last == end
        return joins_earlier, joins_later, path.committed(), term, path.last, path.is_sound, -path.first, is_padded

    best = max(paths, key=rank)
    chosen = [path.segment.part(path.own_first, path.last) for path in best.steps()][::-1]
    # Any entries of the group beyond the best path are damaged, or come after a gap. Include them, so that log.py
    # notices the problem before it reads the open segments.
    chosen[-1] = best.segment.part(best.own_first, best.segment.last)
    for path in paths:
        if path.segment.last > chosen[-1].last and best.agrees_with(path):
            chosen.append(path.segment.part(max(path.segment.first, chosen[-1].last + 1), path.segment.last))
    return chosen


def _lead_to_snapshot(files: Folder, opened: Sequence[str], last: int, snapshot: int) -> bool:
    """Whether the open segments have the entries after `last`, up to the snapshot.

    Open segments do not record the indexes of their entries. A node closes its segments before it writes a snapshot, so
    it is more likely that a closed segment is missing, and that these entries are later ones. To tell, assume that they
    follow `last`, and take the last transaction up to the snapshot's index. The snapshot must then have its pages.
    """
    items = [(name, item) for name in opened for item in read_contents(files, name).items][: snapshot - last]
    if len(items) < snapshot - last:
        return False
    for name, item in reversed(items):
        if item and item.database is not None:
            with files.source(name) as source:
                frames = read_command(source, item.entry)
                assert frames
                pages = {number: frames.page(source, position) for position, number in enumerate(frames.numbers)}
            return _has_pages(files, snapshot, item.database, pages)
    return True


def _has_pages(files: Folder, snapshot: int, database: str, pages: dict[int, bytes]) -> bool:
    """Whether the snapshot of this index has these pages, as far as it can be read."""
    collector = _SomePages(database, set(pages))
    for name in [complete.file for complete in complete_snapshots(files.names()) if complete.index == snapshot][-1:]:
        with suppress(Damaged, OSError), files.source(name) as source:
            read_snapshot(source, collector)
    # The header in page 1 has counters, which may differ between copies of the same database.
    ignored = {1: HEADER_SIZE}
    return all(pages[number].endswith(page[ignored.get(number, 0) :]) for number, page in collector.pages.items())


class _SomePages(Collector):
    """Collects the pages with these numbers of one database."""

    def __init__(self, database: str, numbers: set[int]) -> None:
        self.database = database
        self.numbers = numbers
        self.pages: dict[int, bytes] = {}

    def wants(self, database: str, number: int) -> bool:
        return database == self.database and number in self.numbers

    def take(self, _database: str, number: int, page: bytes) -> None:
        self.pages[number] = page
