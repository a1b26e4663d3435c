"""Copy a node's new entries and snapshots from its files to an archive. The node may be up, and gets no request.

This is one pass of `dqshell archive`. The danger is to append entries that do not continue the archived ones. So the
archive ends with a *mark* (`TimeMark`): its last entry, with the term and a checksum. If that is entry 500:

    the node has                                   what happens
    the same entry 500, and entries up to 620      501 to 620 are copied
    only entries from 700 on                       they are copied with a snapshot; 501 to 699 are reported as a gap
    the same entries, but only up to 480           nothing; a notice says that the node lags behind
    another entry 500, of a later term             the archive's entry is replaced, if it may have been uncommitted
    other entries in place of committed ones       an error: this is another cluster, or a restored one

store.py writes the files. A *run* is a sequence of the archive's segments without a gap: `store.files.runs()` lists
them, and `store.files.bases(run)` are the snapshots from which one can be rebuilt.

"Ours" means the archive's, and "theirs" the node's. `shown` is the name of the node's directory in messages. "Format 1"
is the older format of the archive's files (see node_data/places/packed_file.py).
"""

import os
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from itertools import pairwise
from time import time as now

from ...data_directory.chain import Chain, chain
from ...data_directory.configuration import decode_snapshot_meta
from ...data_directory.damage import Damaged, FileFinding, entries
from ...data_directory.directory import read_directory
from ...data_directory.file_entries import Fingerprint, fingerprint
from ...data_directory.folders import Folder, HeldFolder
from ...data_directory.log import LogReader
from ...data_directory.names import LOCK, META, METADATA, SnapshotName, complete_snapshots
from ...data_directory.pages import Collector, read_snapshot
from ...data_directory.segments import Entry
from ...data_directory.source import ByteSource
from ...driver.routing.cluster_identity import FIRST_IDS
from ...errors import Error
from ...node_data.places.data_places import DataPlace
from ...node_data.places.file_times import SLACK_SECONDS
from ...node_data.places.packed import END_INDEX
from ...node_data.places.packed_file import TimeMark
from ...node_data.replay.segment_outline import read_effect
from ...node_data.replay.timed_log import elections, open_log
from ...shell_command import shell_command
from ...system.atomic_file import explained
from ...system.module_log import ModuleLog
from ...system.progress import ByteProgress, ReportProgress, ignore
from .store import ArchiveStore

_log = ModuleLog(__name__)

type _Entries = dict[int, Fingerprint]  # by index

_EARLIEST_FILES = *METADATA, "info.yaml", LOCK  # a node writes them when it first starts


class _Diverged(Exception):
    """The node has other entries than the archive."""


@dataclass
class CopyReport:
    """What one pass of `dqshell archive` has done, and what the user should be told about it."""

    new: int = 0  # the number of entries that it has copied
    gap: int = 0  # the first entry of a new gap, which `lacks` explains
    lacks: list[str] = field(default_factory=list)  # warnings about entries that could not be copied
    notes: list[str] = field(default_factory=list)  # what else the user should know
    is_left_behind: bool = False  # the node gets no changes, for example as a spare; set by the caller

    @property
    def is_stalled(self) -> bool:
        """Whether nothing was new, although the cluster may have gone on."""
        return self.is_left_behind and not self.new


def copy_new(
    directory: DataPlace,
    store: ArchiveStore,
    copied: CopyReport,
    oldest: float = 0.0,
    progress: ReportProgress = ignore,
) -> None:
    """Copy what is new, and what the archive has lost, and describe it in `copied`.

    `oldest` is the time from which on the archive keeps everything. Raises Error; the archive is whole nevertheless.
    """
    with explained("copy", directory.shown, sudo=True), closing(HeldFolder(directory.path)) as files:
        try:
            _Copier(directory.shown, files, store, copied, oldest, progress).copy()
        except _Diverged:
            _log.info("the node's log does not continue the archive; comparing them entry by entry")
            if _remove_uncommitted(directory.shown, files, store, copied):
                _Copier(directory.shown, files, store, copied, oldest, progress, is_compared=True).copy()


@dataclass
class _Copier:
    """One attempt to copy what is new. Raises _Diverged.

    Nothing may be added to the archive until it is known that the node's log continues it. For that, `mark` has the
    term of the archive's last entry, and a checksum of its entries from `mark.since` on. While the node's log is read,
    `term` and `sum` are computed for the same entries of the node. `is_checked` says that this check is done.

    `chain` has the node's segments, and `chain.covered` is the index of its newest snapshot. `is_compared` says that
    the caller has already compared both logs entry by entry, so a checksum that differs is ignored.
    """

    shown: str
    files: Folder
    store: ArchiveStore
    copied: CopyReport
    oldest: float
    progress: ReportProgress
    is_compared: bool = False

    def __post_init__(self) -> None:
        self.snapshots = complete_snapshots(self.files.names())
        covered = self.snapshots[-1].index if self.snapshots else 0
        self.chain = chain(self.files, covered)
        self.mark = self.store.last  # the end of the archive before this pass; `store.last` moves on with each write
        self.is_checked = False
        self.has_noted_clock = False
        self.sum = self.term = 0
        self.damage: list[FileFinding] = []
        self.waiting: list[Entry] = []  # new entries of the segment that is being read, until `flush` copies them
        self.source: ByteSource | None = None  # that segment

    def copy(self) -> None:
        """Make the attempt: copy the new entries, fill gaps, and copy a snapshot if one is due.

        The new entries are copied while the node's log is read, because the reader passes each entry to `take`. That
        moves `store.last` to the last copied entry, and sets `is_checked` at the first new one. The reader also adds to
        `damage`. Afterwards, `last` is the node's last entry, and there are four cases:

            the node ends before the archive       `check_behind` tells whether it only lags, or has other entries
            it still goes beyond the archive       damage has stopped the copying, or else only a snapshot is new
            both end alike, and nothing was new    the logs have not been compared yet, so `check` does that
            both end alike after the copying       `take` has done all that is needed

        Damage is raised last, so that the entries before it are saved.
        """
        since = self.mark.since if self.mark else 0
        log = self.chain_from(since)
        self.log_progress = ByteProgress(self.progress, "copying the log", self.size_of(log))
        self.reader = LogReader(self.files, log, self.damage.append, self.take)
        self.reader.read()
        self.flush()
        last = max(self.reader.next - 1, self.chain.covered)
        _log.debug("the node ends with entry %d; the archive ended with %d", last, self.mark.entry if self.mark else 0)
        if not last:
            raise Error(
                f"there is nothing to archive: {self.shown} has no entries. The node is new, is a spare, or was wiped"
            )
        if self.mark and last < self.mark.entry:
            self.check_behind(last)
        elif self.store.last is None or last > self.store.last.entry:
            if not self.damage:  # the node has no new entries in segments, only a newer snapshot
                self.begin(self.chain.covered + 1)
                self.write_snapshot(self.snapshots[-1])
        elif not self.is_checked:  # nothing was new
            self.check()
        if self.mark and last >= self.mark.entry and not self.damage:
            self.fill_gaps()
        if self.store.last:
            self.copy_snapshot()
        if self.damage:
            first = self.damage[0]
            raise _damaged(self.shown, first.file, f"{first.what}. The entries before the damage were copied")

    def chain_from(self, first: int) -> Chain:
        """The node's log without the segments that end before this entry.

        A LogReader reads on after damage to the entries up to `covered`, because the snapshot has their result. But the
        archive needs the entries themselves. So `covered` is set to 0, which makes the reader stop at any damage. If
        there is no closed segment, `covered` keeps the snapshot's index, because the open segments then begin with the
        entry after it.
        """
        # Open segments have no numbers in their names, so the last closed one is always needed to place them.
        used = [segment for segment in self.chain.used if segment.last >= first] or self.chain.used[-1:]
        covered = 0 if used else self.chain.covered
        return replace(self.chain, covered=covered, used=used, older=())

    def size_of(self, log: Chain) -> int:
        """The bytes of these segments, including entries that the archive has already."""
        size = 0
        for name in [*(segment.file for segment in log.used), *log.opened]:
            with suppress(OSError), self.files.source(name) as source:  # reading the log reports such an error
                size += source.size
        return size

    def take(self, source: ByteSource, entry: Entry) -> None:
        """Receive the next entry of the node's log."""
        if self.mark and entry.index <= self.mark.entry:  # the archive has it, so it is only compared
            if entry.index >= self.mark.since:
                self.term = entry.term
                self.sum = source.quick_sum(entry.at, entry.at + entry.size, self.sum)
            return
        if not self.is_checked:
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
        name = next(segment.file for segment in self.reader.segments if segment.first <= first <= segment.last)
        time = self.files.modified(name)
        self.write_entries(name, self.waiting, time)
        has_run_backwards = self.mark and time < self.mark.time - SLACK_SECONDS
        if (time > now() + SLACK_SECONDS or has_run_backwards) and not self.has_noted_clock:
            self.has_noted_clock = True
            self.copied.notes.append(
                f"the archive's times around entry {first} are only estimates, because a clock is or was wrong"
            )
        self.copied.new += len(self.waiting)
        self.waiting = []

    def write_entries(self, name: str, new: list[Entry], time: float) -> None:
        """Copy entries of one of the node's segments, up to the first that cannot be parsed. Raises Error."""
        with self.files.source(name) as source:
            with suppress(Damaged):  # damage is rare, so the bad entry is searched only after a failure
                self.store.write_entries(source, new, time, self.first_mark(new, time), self.log_progress)
                _log.debug("copied entries %d to %d", new[0].index, new[-1].index)
                return
            for position, entry in enumerate(new):
                try:
                    read_effect(source, entry)
                except Damaged as error:
                    if position:
                        self.write_entries(name, new[:position], time)
                    raise Error(
                        f"cannot parse entry {entry.index} in {os.path.join(self.shown, name)}: {error.what}",
                        advice="The earlier entries were copied. This entry has a correct checksum, so you may need "
                        "a newer dqshell for this release of dqlite.",
                    ) from None
        raise Error(f"{os.path.join(self.shown, name)} has changed while it was read", advice="Try again.")

    def first_mark(self, new: list[Entry], time: float) -> list[TimeMark]:
        """Return a mark with the time of entry 1, if that is among these entries.

        The time of a segment's file is that of its last entry. So entry 1 is dated by the files that the node wrote at
        its first start.
        """
        if new[0].index > 1 or len(new) == 1:
            return []
        times = [self.files.modified(name) for name in self.files.names() if name in _EARLIEST_FILES]
        return [TimeMark(1, min([time, *times]), new[0].term, since=1, sum=0)]

    def fill_gaps(self) -> None:
        """Copy the entries that the archive lacks before its last one, as far as the node has them."""
        runs = self.store.files.runs()
        gaps = [(earlier[-1].last + 1, later[0].first - 1) for earlier, later in pairwise(runs)]
        # The node may also have entries from before the archive's first run. If that run has a snapshot, copy only
        # those that --keep would not remove again. If it has none, copy them all.
        young = [segment.first for segment in self.chain.used if self.is_young(segment.file)]
        begin = self.chain.first
        if self.store.files.bases(runs[0]):
            begin = min(young, default=END_INDEX)
        for first, last in [(begin, runs[0][0].first - 1), *gaps]:
            if max(first, self.chain.first) <= last:
                self.fill(max(first, self.chain.first), last)

    def is_young(self, name: str) -> bool:
        """Whether a file of the node is so recent that --keep would not remove its copy."""
        return self.files.modified(name) > self.oldest + SLACK_SECONDS

    def fill(self, first: int, last: int) -> None:
        """Copy those of the entries from `first` to `last` that the node has."""
        missing: dict[int, Entry] = {}

        def take(_: ByteSource, entry: Entry) -> None:
            if first <= entry.index <= last and not self.damage:
                missing[entry.index] = entry

        reader = LogReader(self.files, self.chain_from(first), self.damage.append, take)
        reader.read()
        # The times in the archive must stay in order, so none may be later than that of the segment after the gap.
        later = [segment for segment in self.store.files.segments() if segment.first > last]
        following = self.store.files.times(later[:1])
        for segment in reader.segments:
            if in_segment := [missing[index] for index in range(segment.first, segment.last + 1) if index in missing]:
                time = min([self.files.modified(segment.file), *following.values()])
                self.write_entries(segment.file, in_segment, time)
        if missing:
            self.copied.new += len(missing)
            self.copied.notes.append(f"copied what the archive lacked: {entries(min(missing), max(missing))}")

    def begin(self, index: int) -> None:
        """Prepare the archive for the first entry that is copied, which has this index.

        Check that the node's log continues the archive, report a gap if entries are missing in between, and store the
        node's latest term.
        """
        if self.mark is None or index == self.mark.entry + 1:
            self.check()
        else:
            self.is_checked = True
            self.check_cluster()
            first, last = self.mark.entry + 1, index - 1
            missing = entries(first, last)
            lack = f"the node has removed {missing} before this run. To avoid such gaps, archive more often"
            if any(snapshot.index == last for snapshot in self.snapshots):
                lack = f"{missing} never reached this node, which received a snapshot instead"
            _log.info("the archive gets a gap from entry %d to %d", first, last)
            self.copied.gap = first
            self.copied.lacks.append(lack)
        if terms := elections(self.files):
            self.store.write_term(max(terms), terms[max(terms)])

    def check(self) -> None:
        """Check that the node's log continues the archive. Raises _Diverged or Error if it does not.

        If the node still has the entries that the mark's checksum covers, their term and checksum must equal the
        mark's. A mark of a snapshot covers no entries, because its `since` is above its `entry`.
        """
        self.is_checked = True
        mark = self.mark
        if mark and self.chain.first <= mark.since <= mark.entry:
            if (self.term, self.sum) != (mark.term, mark.sum) and not self.is_compared:
                raise _Diverged
        elif mark:  # there are no entries to compare
            self.check_cluster()

    def check_behind(self, last: int) -> None:
        """Add a notice that a node with fewer entries than the archive lags. Raises _Diverged if its entries differ."""
        if _last_agreed(*_fingerprints(self.files, self.store)) < last:
            raise _Diverged
        self.copied.notes.append(
            f"{self.shown} lags behind the archive, and has no new entries to copy. The node's log ends with entry "
            f"{last}"
        )

    def check_cluster(self) -> None:
        """Raise Error if the node seems to belong to another cluster. This is for when no entries can be compared.

        The signs are a term that is older than the archive's, or a list of members that has none of the archive's.
        """
        assert self.mark
        ours, theirs = _members_of(self.store.files), _members_of(self.files)
        is_older = (self.reader.term or self.snapshots[-1].term) < self.mark.term
        # The first node of every cluster has the same id, so prefer the members that have joined later.
        joined = [{(id, address) for id, address in members if id not in FIRST_IDS} for members in (ours, theirs)]
        if all(joined):
            ours, theirs = joined
        has_other_members = ours and theirs and ours.isdisjoint(theirs)
        if is_older or has_other_members:
            raise _cannot_continue(self.shown, self.files, self.store)

    def copy_snapshot(self) -> None:
        """Copy those of the node's snapshots that the archive's last run needs. A snapshot is copied in three cases:

        - The run does not begin with entry 1, and has no snapshot yet. It gets the node's oldest one that fits.
        - Such a run has snapshots, but the node has an older one that --keep would not remove.
        - The segments after the last archived snapshot have become as large as the node's newest snapshot. So reading
          any moment takes little time, and snapshots take at most half of the space.
        """
        run = self.store.files.runs()[-1]
        # The snapshots from which this run can be rebuilt: those of the node, and the indexes of the archived ones.
        usable = [snapshot for snapshot in self.snapshots if run[0].first - 1 <= snapshot.index <= run[-1].last]
        archived = [snapshot.index for snapshot in self.store.files.snapshots() if snapshot.index >= run[0].first - 1]
        needs_base = run[0].first > 1  # without a snapshot, only a log from entry 1 on can be rebuilt
        # A snapshot that is older than all archived ones lets the user restore earlier moments.
        has_older_snapshot = needs_base and usable and archived and usable[0].index < min(archived)
        if has_older_snapshot and self.is_young(usable[0].file):
            self.write_snapshot(usable[0])
        if not usable or usable[-1].index <= max(archived, default=0):
            return
        if needs_base and not archived:
            self.write_snapshot(usable[0])  # the oldest, from which the most moments can be rebuilt
            return
        with self.files.source(usable[-1].file) as source:
            size = source.size
        later = [segment for segment in run if segment.last > max(archived, default=0)]
        if sum(self.store.size_of(segment.file) for segment in later) >= size:
            self.write_snapshot(usable[-1])

    def write_snapshot(self, snapshot: SnapshotName) -> None:
        """Check a snapshot, and copy it. A damaged one raises Error, because --keep would remove all before it."""
        time = min(self.files.modified(snapshot.file), now())
        # A snapshot has no entries, so its checksum covers none.
        mark = TimeMark(snapshot.index, time, snapshot.term, since=snapshot.index + 1, sum=0)
        self.progress("checking a snapshot")
        for name in (snapshot.file, snapshot.file + META):
            with self.files.source(name) as source:
                try:
                    if name == snapshot.file:
                        read_snapshot(source, Collector(), together=64)
                    else:
                        decode_snapshot_meta(source.read(0, source.size))
                except Damaged as error:
                    raise _damaged(self.shown, name, error.what) from None
                progress = ByteProgress(self.progress, "copying a snapshot", source.size)
                self.store.write(name, source.size, progress.passing(source.pieces(0, source.size)), [mark])
        _log.debug("copied the snapshot at entry %d", snapshot.index)
        if self.store.last is None or self.store.last.entry < mark.entry:
            self.store.last = mark


def _remove_uncommitted(shown: str, files: Folder, store: ArchiveStore, copied: CopyReport) -> bool:
    """Remove entries that were never committed, if the node has later ones instead.

    Returns whether the node's log continues the archive now. Raises Error.

    An election replaces only uncommitted entries, but a recovery can also drop committed ones. So if the node was
    recovered after the last entry on which both logs agree, every archived transaction (an event with `frames`) counts
    as committed, and is not removed.
    """
    theirs, ours = _fingerprints(files, store)
    agreed = _last_agreed(theirs, ours)
    with open_log(DataPlace(store.path, store.path)) as log:
        last, committed = log.last, log.committed
        if read_directory(files).recovered_at > agreed:
            committed = max([committed, *(event.index for event in log.events if event.frames)])
    run = store.files.runs()[-1]
    if last < run[0].first - 1:  # the last run follows a gap, and `open_log` cannot read it without a snapshot
        last, committed = run[-1].last, run[0].first - 1
    if agreed == last:  # the logs agree, and only the mark was wrong; in format 1, it has no checksum
        return True
    their_term, our_term = _term_after(theirs, agreed), _term_after(ours, agreed)
    # Within one cluster, only a leader of a later term replaces entries, and never committed ones.
    if agreed < committed or their_term == our_term:
        raise _cannot_continue(shown, files, store)
    if their_term < our_term:
        copied.notes.append(
            f"nothing was copied, because {shown} lags behind the archive. Archive this node again when it has "
            "caught up, or archive another node"
        )
        return False
    try:
        with explained("write", store.path):
            store.remove_after(agreed)
    except Damaged as error:
        verify = shell_command("dqshell", "archive", "--verify", "--", store.path)
        raise Error(
            f"{store.path} is damaged: {error.what}", advice=f"To find all damaged files, run:\n  {verify}"
        ) from None
    _log.info("removed the uncommitted entries %d to %d from the archive", agreed + 1, last)
    copied.notes.append(
        f"removed {entries(agreed + 1, last)} from the archive. The cluster never committed those changes, so no data "
        "is lost"
    )
    return True


def _fingerprints(files: Folder, store: ArchiveStore) -> tuple[_Entries, _Entries]:
    """Return the fingerprints of a node's entries, and those of the archive from the same entry on."""
    theirs = read_directory(files).entries
    ours = read_directory(store.files.during(min(theirs, default=0), END_INDEX)).entries
    return theirs, ours or _entries_after_gap(store)


def _entries_after_gap(store: ArchiveStore) -> _Entries:
    """Return the fingerprints of the archive's last entries, which need no snapshot before them."""
    found: _Entries = {}

    def take(source: ByteSource, entry: Entry) -> None:
        found[entry.index] = fingerprint(source, entry)

    first = store.files.runs()[-1][0].first
    LogReader(store.files, chain(store.files, first - 1), lambda _: None, take).read()
    return found


def _term_after(log: _Entries, index: int) -> int:
    """The term of the first entry after this one, or 0."""
    return next((log[later].term for later in log if later > index), 0)


def _last_agreed(theirs: _Entries, ours: _Entries) -> int:
    """Return the last entry up to which both logs are the same, or 0."""
    agreed = 0
    for index in theirs:
        if index in ours:
            if ours[index] != theirs[index]:
                break
            agreed = index
    return agreed


def _members_of(files: Folder) -> set[tuple[int, str]]:
    """The ids and addresses of the last known members."""
    return {(member.id, member.address) for member in read_directory(files).members}


def _damaged(shown: str, file: str, problem: str) -> Error:
    return Error(f"{shown} is damaged: {file}: {problem}", advice="Use the directory of another node.")


def _cannot_continue(shown: str, files: Folder, store: ArchiveStore) -> Error:
    """The error for a log that does not continue the archive. A damaged log may only seem to be another cluster's."""
    directory = read_directory(files)
    segments = {segment.file for segment in directory.segments}
    if finding := next((finding for finding in directory.damage if finding.file in segments), None):
        return _damaged(shown, finding.file, finding.what)
    return Error(
        f"cannot continue the archive {store.path}, because it has entries that {shown} does not have. Either the "
        "cluster was restored or recovered, or this node belongs to another cluster",
        advice="Try the directory of another node that still has the same entries as this archive. If there is no "
        "such node, keep this archive, and start a new archive in another folder.",
    )
