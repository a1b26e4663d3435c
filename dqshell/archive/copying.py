"""Copy the new entries and snapshots of a node to an archive. The node may run, and is not asked."""

from __future__ import annotations

from contextlib import closing
from dataclasses import dataclass, field, replace
from itertools import pairwise
from time import time as now

from ..datadir.data_places import DataPlace
from ..datadir.file_times import SLACK
from ..datadir.packed import LAST
from ..datadir.packed_file import Mark
from ..errors import Error
from ..past.log import elections, open_log
from ..storage.chain import Chain, chain
from ..storage.configuration import decode_snapshot_meta
from ..storage.contents import Fingerprint
from ..storage.damage import Damaged, Finding, entries
from ..storage.directory import read_directory
from ..storage.files import Folder, HeldFolder
from ..storage.log import LogReader
from ..storage.names import LOCK, META, SnapshotName, complete_snapshots
from ..storage.pages import Collector, read_snapshot
from ..storage.segments import Entry
from ..storage.source import ByteSource
from ..storage.start import FIRST_IDS
from ..system.atomic_file import explained
from .store import Store

_Entries = dict[int, Fingerprint]  # by index

_FIRST_FILES = "metadata1", "metadata2", "info.yaml", LOCK


class _Diverged(Exception):
    """The node has other entries than the archive."""


@dataclass
class ArchiveRun:
    """What a run has done: the number of `new` entries, and what the user should know: `lacks` of the archive, and
    `notes`. `gap`: the first entry of a gap that `lacks` explains."""

    new: int = 0
    gap: int = 0
    lacks: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def copy_new(directory: DataPlace, store: Store, copied: ArchiveRun, oldest: float = 0.0) -> None:
    """Copy what is new, and what the archive has lost. Describe it in `copied`. `oldest`: the time from which on the
    archive keeps everything. Raises Error; the archive is whole nevertheless."""
    try:
        with explained("copy", directory.shown, sudo=True), closing(HeldFolder(directory.path)) as files:
            try:
                _Copier(directory.shown, files, store, copied, oldest).run()
            except _Diverged:
                if _take_back(directory.shown, files, store, copied):
                    _Copier(directory.shown, files, store, copied, oldest, is_compared=True).run()
    except Damaged as error:
        raise Error(f"{store.path} is damaged: {error.what}", advice="Run archive with --verify.") from None


class _Copier:
    """One attempt to copy what is new. Raises _Diverged.

    Nothing may be added to the archive until it is known that the node's log continues it. For that, the archive's last
    mark, `before`, has a term and a checksum of its last entries, from `before.since` on. The node's log is read from
    there: `term` and `sum` become the same values for the node, and `checked` says that they were compared.
    """

    def __init__(
        self, shown: str, files: Folder, store: Store, copied: ArchiveRun, oldest: float, is_compared: bool = False
    ) -> None:
        self.oldest = oldest
        self.is_compared = is_compared  # entry by entry, which is better than by the sum in a mark
        self.shown = shown
        self.files = files
        self.store = store
        self.copied = copied
        names = files.names()
        self.snapshots = complete_snapshots(names)
        self.chain = chain(files, self.snapshots[-1].index if self.snapshots else 0)
        self.before = store.last
        self.checked = False
        self.sum = self.term = 0
        self.damage: list[Finding] = []
        self.waiting: list[Entry] = []  # new entries of the segment that is being read
        self.source: ByteSource | None = None

    def run(self) -> None:
        since = self.before.since if self.before else 0
        self.reader = LogReader(self.files, self.chain_from(since), self.damage.append, self.take)
        self.reader.read()
        self.flush()
        last = max(self.reader.next - 1, self.chain.covered)
        if not last:
            raise Error(f"{self.shown} has no entries: the node is new, or was wiped")
        if self.before and last < self.before.entry:
            self.check_behind(last)
        elif self.store.last is None or last > self.store.last.entry:
            if not self.damage:  # there is only a snapshot
                self.begin(self.chain.covered + 1)
                self.write_snapshot(self.snapshots[-1])
        elif not self.checked:  # nothing was new
            self.check()
        if self.before and last >= self.before.entry and not self.damage:
            self.fill_gaps()
        if self.store.last:
            self.copy_snapshot()
        if self.damage:
            raise self.damaged(self.damage[0].file, f"{self.damage[0].what}; everything before was copied")

    def chain_from(self, first: int) -> Chain:
        """The node's log without the segments that end before this entry."""
        # Open segments have no numbers in their names, so the last closed one is always needed to place them.
        used = [one for one in self.chain.used if one.last >= first] or self.chain.used[-1:]
        covered = 0 if used else self.chain.covered
        return replace(self.chain, covered=covered, used=used, older=())

    def damaged(self, file: str, what: str) -> Error:
        return Error(f"{self.shown} is damaged: {file}: {what}", advice="Use the directory of another node.")

    def take(self, source: ByteSource, entry: Entry) -> None:
        if self.before and entry.index <= self.before.entry:
            if entry.index >= self.before.since:
                self.term = entry.term
                self.sum = source.quick_sum(entry.at, entry.at + entry.size, self.sum)
            return
        if not self.checked:
            self.begin(entry.index)
        if source is not self.source:
            self.flush()
            self.source = source
        self.waiting.append(entry)

    def flush(self) -> None:
        """Copy the waiting entries, all of which are in one segment."""
        if not self.waiting:
            return
        first = self.waiting[0].index
        name = next(one.file for one in self.reader.segments if one.first <= first <= one.last)
        with self.files.source(name) as source:
            time = self.files.modified(name)
            self.store.write_entries(source, self.waiting, time, self.first_mark(self.waiting, time))
        if time > now() + SLACK or (self.before and time < self.before.time - SLACK):
            self.copied.notes[:] = [f"a clock is or was wrong: the times around entry {first} are estimates"]
        self.copied.new += len(self.waiting)
        self.waiting = []

    def first_mark(self, new: list[Entry], time: float) -> list[Mark]:
        """The time of entry 1. A segment has only that of its last entry, but other files are from the start."""
        if new[0].index > 1 or len(new) == 1:
            return []
        times = [self.files.modified(name) for name in self.files.names() if name in _FIRST_FILES]
        return [Mark(1, min([time, *times]), new[0].term, 1, 0)]

    def fill_gaps(self) -> None:
        """Copy the entries that the archive lacks before its last one, as far as the node has them."""
        runs = self.store.files.runs()
        gaps = [(one[-1].last + 1, other[0].first - 1) for one, other in pairwise(runs)]
        # Before the archive's beginning, take only what --keep would not remove again, unless it lacks a snapshot.
        young = [one.first for one in self.chain.used if self.files.modified(one.file) > self.oldest + SLACK]
        begin = min(young, default=LAST) if self.store.files.bases(runs[0]) else self.chain.first
        for first, last in [(begin, runs[0][0].first - 1), *gaps]:
            if max(first, self.chain.first) <= last:
                self.fill(max(first, self.chain.first), last)

    def fill(self, first: int, last: int) -> None:
        found: dict[int, Entry] = {}

        def take(_: ByteSource, entry: Entry) -> None:
            if first <= entry.index <= last and not self.damage:
                found[entry.index] = entry

        reader = LogReader(self.files, self.chain_from(first), self.damage.append, take)
        reader.read()
        following = self.store.files.times([one for one in self.store.files.segments() if one.first > last][:1])
        for segment in reader.segments:
            if some := [found[index] for index in range(segment.first, segment.last + 1) if index in found]:
                time = min([self.files.modified(segment.file), *following.values()])
                with self.files.source(segment.file) as source:
                    self.store.write_entries(source, some, time, self.first_mark(some, time))
        if found:
            self.copied.new += len(found)
            self.copied.notes.append(f"copied what the archive lacked: {entries(min(found), max(found))}")

    def begin(self, index: int) -> None:
        """Prepare the archive for this entry, which is the next one that the node has."""
        if self.before is None or index == self.before.entry + 1:
            self.check()
        else:
            self.checked = True
            self.check_cluster()
            first, last = self.before.entry + 1, index - 1
            if any(one.index == last for one in self.snapshots):
                what = "never reached this node, which received a snapshot instead: archive another node, too"
            elif first == last:
                what = "was removed before it was copied: run it more often"
            else:
                what = "were removed before they were copied: run it more often"
            self.copied.gap = first
            self.copied.lacks.append(f"{entries(first, last)} {what}")
        if terms := elections(self.files):
            self.store.write_term(max(terms), terms[max(terms)])

    def check(self) -> None:
        """Check that the node's log continues the archive."""
        self.checked = True
        before = self.before
        if before and self.chain.first <= before.since <= before.entry:
            if (self.term, self.sum) != (before.term, before.sum) and not self.is_compared:
                raise _Diverged
        elif before:  # the node has removed what could be compared
            self.check_cluster()

    def check_behind(self, last: int) -> None:
        """Check a node with fewer entries than the archive."""
        if _agreement(*_entries(self.files, self.store)) < last:
            raise _Diverged
        self.copied.notes.append(f"{self.shown} ends with entry {last}, before the archive")

    def check_cluster(self) -> None:
        """Check that a node belongs to the same cluster, if no entry tells."""
        assert self.before
        ours, theirs = _members(self.store.files), _members(self.files)
        is_older = (self.reader.term or self.snapshots[-1].term) < self.before.term
        # The first node of every cluster has the same id, so prefer the members that have joined later.
        joined = [{one for one in members if one[0] not in FIRST_IDS} for members in (ours, theirs)]
        if all(joined):
            ours, theirs = joined
        if is_older or (ours and theirs and not ours & theirs):
            raise _other_cluster(self.shown, self.store)

    def copy_snapshot(self) -> None:
        """Copy a snapshot if the entries need one, or if the segments after the last one in the archive are larger.

        So reading any moment takes little time, and snapshots take at most half of the space.
        """
        run = self.store.files.runs()[-1]
        usable = [one for one in self.snapshots if run[0].first - 1 <= one.index <= run[-1].last]
        there = [one.index for one in self.store.files.snapshots() if one.index >= run[0].first - 1]
        is_lost = usable and there and usable[0].index < min(there) and run[0].first > 1
        if is_lost and self.files.modified(usable[0].file) > self.oldest + SLACK:
            self.write_snapshot(usable[0])
        if not usable or usable[-1].index <= max(there, default=0):
            return
        if not there and run[0].first > 1:
            self.write_snapshot(usable[0])
            return
        with self.files.source(usable[-1].file) as source:
            size = source.size
        later = [one for one in run if one.last > max(there, default=0)]
        if sum(self.store.size_of(one.file) for one in later) >= size:
            self.write_snapshot(usable[-1])

    def write_snapshot(self, snapshot: SnapshotName) -> None:
        """Copy a snapshot if it is sound, because --keep removes everything before it."""
        mark = Mark(
            snapshot.index, min(self.files.modified(snapshot.file), now()), snapshot.term, snapshot.index + 1, 0
        )
        for name in (snapshot.file, snapshot.file + META):
            with self.files.source(name) as source:
                try:
                    if name == snapshot.file:
                        read_snapshot(source, Collector(), together=64)
                    else:
                        decode_snapshot_meta(source.read(0, source.size))
                except Damaged as error:
                    raise self.damaged(name, error.what) from None
                self.store.write(name, source.size, source.pieces(0, source.size), [mark])
        if self.store.last is None or self.store.last.entry < mark.entry:
            self.store.last = mark


def _take_back(shown: str, files: Folder, store: Store, copied: ArchiveRun) -> bool:
    """Remove entries that were never committed, if the node has later ones instead. Returns whether its log
    continues the archive now. Raises Error."""
    theirs, ours = _entries(files, store)
    agreed = _agreement(theirs, ours)
    with open_log(DataPlace(store.path, store.path)) as log:
        last, committed = log.last, log.committed
    if agreed == last:  # only the mark was wrong, which has no checksum in format 1
        return True
    their_term, our_term = _term_after(theirs, agreed), _term_after(ours, agreed)
    # Within one cluster, only a leader of a later term replaces entries, and never committed ones.
    if agreed < committed or their_term == our_term:
        raise _other_cluster(shown, store)
    if their_term < our_term:
        copied.notes.append(f"{shown} lags behind: it has entries that no majority has confirmed")
        return False
    store.remove_after(agreed)
    copied.notes.append(f"taken back, because no majority had confirmed it: {entries(agreed + 1, last)}")
    return True


def _entries(files: Folder, store: Store) -> tuple[_Entries, _Entries]:
    """The entries of a node, and those with the same numbers in the archive."""
    theirs = read_directory(files).entries
    return theirs, read_directory(store.files.during(min(theirs, default=0), LAST)).entries


def _term_after(log: _Entries, index: int) -> int:
    """The term of the first entry after this one, or 0."""
    return next((log[at][0] for at in log if at > index), 0)


def _agreement(theirs: _Entries, ours: _Entries) -> int:
    """The last entry up to which both are the same, or 0."""
    agreed = 0
    for index in theirs:
        if index in ours:
            if ours[index] != theirs[index]:
                break
            agreed = index
    return agreed


def _members(files: Folder) -> set[tuple[int, str]]:
    """The ids and addresses of the last known members."""
    return {(one.id, one.address) for one in read_directory(files).members}


def _other_cluster(shown: str, store: Store) -> Error:
    return Error(
        f"{shown} lacks entries that {store.path} has: the cluster was restored, or it is another one",
        advice="Keep this archive, and name a new folder. If other nodes have more, use the directory of one of them.",
    )
