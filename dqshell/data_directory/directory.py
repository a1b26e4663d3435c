"""Read a data directory the way a node does, but without changing anything.

A node that meets damage fails to start, or renames the file and goes on without it. `read_directory` instead collects
all damage in a DataDirectory, and reads as far as it can. It is the entry point of this package, and takes these steps:

    1. Read the term and the vote from metadata1 and metadata2.
    2. Check all snapshots, and take the databases from the newest undamaged one.
    3. Choose the segments of the log (chain.py), and apply their entries after that snapshot (log.py).
    4. Compare all other files with the log, to find transactions that it lacks (left_out.py, misplaced.py).

No database is kept here. A caller that needs pages passes a Collector (pages.py), which receives them in order.

An open segment is "stale" if it was left from an older copy of the directory. Its name does not show that, but its
entries do: if open-1 has entries of term 3 after the log has reached term 5, everything is read again without open-1.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from .chain import chain
from .configuration import decode_configuration, read_snapshot_meta
from .damage import DELETED, CutOff, Damaged, FileFinding, finding
from .directory_content import DataDirectory, LogPosition, Snapshot
from .file_entries import fingerprint
from .folders import Folder, HeldFolder
from .header import HEADER_SIZE, is_older, page_count
from .left_out import LogComparison
from .log import LogReader
from .metadata import TERM_STEP, decode_metadata
from .misnumbered import chain_without, find_misnumbered
from .misplaced import MisplacedFiles
from .names import (
    INCOMPLETE,
    LOCK,
    META,
    METADATA,
    PUT_ASIDE,
    ClosedSegment,
    SnapshotName,
    is_read_by_nodes,
    segment_in,
    snapshot_in,
    snapshot_names,
)
from .pages import Collector, check_frames, is_compressed, read_frames, read_snapshot
from .segments import BARRIER, COMMAND, CONFIGURATION, Entry, read_command
from .source import ByteSource


def read_directory(files: Folder | str, collector: Collector | None = None, *, to_start: bool = False) -> DataDirectory:
    """Read and check everything. The `collector` gets the pages of all databases, up to the last entry.

    `files`: the path of a stopped node's directory, or see folders.py. Uses little memory, whatever they contain.
    Raises OSError if the directory itself cannot be read, and PermissionError if one of dqlite's files may not be read.

    `to_start` says that a node is to start from these files. A snapshot then counts as damaged if no release of dqlite
    would load it, even if dqshell can read its data.
    """
    if isinstance(files, str):
        files = Folder(files)
    collector = collector or Collector()
    stale: list[str] = []
    # A stale segment is noticed only after some of its pages were passed on. So read everything again without it.
    while True:
        try:
            return _DirectoryReader(files, _FirstPages(collector), stale, to_start).read()
        except _Stale as error:
            stale.append(error.file)
            collector.restart()


class _Stale(Exception):
    """An open segment turns out to be older than the entries before it. Its pages must be taken back."""

    def __init__(self, file: str) -> None:
        self.file = file


class _FirstPages(Collector):
    """Passes pages on to another collector, and notices if a database goes back in time.

    The header in page 1 shows that, so it reads this page even if the other collector does not want it.
    """

    def __init__(self, collector: Collector) -> None:
        self.collector = collector
        self.pages: dict[str, bytes] = {}  # the latest header of each database
        self.longer: set[str] = set()  # the databases of which a page other than page 1 was seen
        self.is_watching = False  # set by the caller while the pages come from an open segment, which may be stale
        self.went_back = False  # while `is_watching`, a database got an older header than it had before
        self.is_wanted = False  # the other collector wants the page 1 that `take` gets next

    def deleted(self) -> list[str]:
        """The databases that are deleted by now."""
        return [database for database, header in self.pages.items() if not page_count(header)]

    def restart(self) -> None:
        self.longer.clear()
        self.pages.clear()
        self.collector.restart()

    def begin(self, database: str) -> None:
        self.collector.begin(database)

    def wants(self, database: str, number: int) -> bool:
        if number == 1:
            self.is_wanted = self.collector.wants(database, number)
            return True
        self.longer.add(database)
        return self.collector.wants(database, number)

    def take(self, database: str, number: int, page: bytes) -> None:
        if number == 1:
            if self.is_watching and database in self.pages:
                self.went_back |= is_older(page, self.pages[database])
            self.pages[database] = page[:HEADER_SIZE]
            if not self.is_wanted:
                return
        self.collector.take(database, number, page)


class _DirectoryReader:
    """One attempt to read a directory. Its steps fill in `directory`.

    The step `read_log` also sets `covered`, the index up to which a snapshot contains everything, and `reader`, which
    is the LogReader that later steps ask for the lost entries.
    """

    def __init__(self, files: Folder, collector: _FirstPages, stale: Sequence[str], to_start: bool) -> None:
        self.files = files
        self.directory = DataDirectory(files)
        self.collector = collector
        self.stale = stale  # the open segments to leave out
        self.to_start = to_start
        self.names = files.names()

    def read(self) -> DataDirectory:
        self.read_metadata()
        self.read_snapshots()
        strays = self.read_log()
        self.directory.deleted = self.collector.deleted()
        self.check_term()
        self.check_incomplete_snapshots()
        self.compare_other_files(strays)
        self.check_misplaced()
        return self.directory

    def damaged(self, file: str, error: Damaged | OSError) -> None:
        self.directory.damage.append(finding(file, error))

    def note(self, file: str, kind: str, what: str, at: int | None = None) -> None:
        self.directory.notes.append(FileFinding(file, kind, what, at))

    def read_metadata(self) -> None:
        copies = []
        for name in METADATA:
            if name not in self.names:
                continue
            try:
                with self.files.open(name) as file:
                    copies.append(decode_metadata(file.read(64)))  # more than its 32 bytes, to notice a longer file
            except CutOff as error:
                # This is no damage: a node removes such a file, and uses the other one.
                self.note(name, error.kind, error.what, error.at)
            except (Damaged, OSError) as error:
                self.damaged(name, error)
        if len(copies) == 2 and copies[0].version == copies[1].version:
            self.damaged("metadata2", Damaged(f"the file has version {copies[0].version}, the same as metadata1", at=8))
        self.directory.metadata = max(copies, key=lambda metadata: metadata.version, default=None)

    def check_term(self) -> None:
        """Report metadata with an older term than the log. A node records a term before it writes entries of it."""
        term, file = 0, "metadata1"
        if metadata := self.directory.metadata:
            term, file = metadata.term, metadata.file
        is_reported = any(damage.file.startswith("metadata") for damage in self.directory.damage)
        if term < self.directory.last.term and not is_reported:
            what = f"the file records term {term}, but the log has entries of term {self.directory.last.term}"
            self.damaged(file, Damaged(what, at=16, kind="behind"))

    def read_snapshots(self) -> None:
        """Read the snapshots, newest first, and take the pages of the first one that is `sound`, or undamaged.

        If all are damaged, the log can stand in for them if it has all entries from entry 1 up to the newest snapshot.
        `directory.is_whole` records whether it has them.
        """
        snapshots = self.directory.snapshots
        names = snapshot_names(self.names)
        complete = [name for name in names if name.file + META in self.names]
        # Every snapshot lacks its .meta file, and no undamaged log from entry 1 on can stand in for them.
        if names and not complete and not self.has_whole_log(0):
            complete = names[-1:]  # no node starts from a snapshot without its .meta file, but it has the data
        for name in reversed(names):
            if name not in complete:
                self.note(name.file, "unused", f"the snapshot lacks its {META} file")
                continue
            collector: Collector = self.collector
            if any(newer.sound for newer in snapshots):
                collector = Collector()  # an older snapshot is still checked, but nobody needs its pages
            collector.restart()
            if snapshot := self.read_snapshot(name, collector):
                snapshots.insert(0, snapshot)
        if not snapshots or any(snapshot.sound for snapshot in snapshots):
            return
        # All are damaged, and the collector has a part of the oldest one.
        self.collector.restart()
        self.directory.is_whole = self.has_whole_log(snapshots[-1].index)
        if not self.directory.is_whole:  # a part of the newest one is better than nothing
            with suppress(Damaged, OSError), self.files.source(snapshots[-1].file) as source:
                read_snapshot(source, self.collector)

    def has_whole_log(self, index: int) -> bool:
        """Whether undamaged segments have all entries from the first one up to `index`."""
        chosen = replace(chain(self.files, 0), opened=())  # only the closed segments
        problems: list[FileFinding] = []
        LogReader(self.files, chosen, problems.append, lambda _source, _entry: None).read()
        if problems or not chosen.used:
            return False
        return chosen.used[0].first == 1 and chosen.used[-1].last >= index

    def read_snapshot(self, name: SnapshotName, collector: Collector) -> Snapshot | None:
        """Read both files of a snapshot, and record their damage. Returns None if its data file is empty."""
        configuration = None
        size = 0
        compressed = wal = False
        sound = True
        has_meta = name.file + META in self.names
        try:
            if not has_meta:
                raise Damaged("the file is missing", 0, "missing")
            configuration = read_snapshot_meta(self.files, name.file)
        except (Damaged, OSError) as error:
            self.damaged(name.file + META, error)
            sound = False
        try:
            with self.files.source(name.file) as source:
                size = source.size
                if not size:
                    self.note(name.file, "empty", "the file is empty")
                    return None
                compressed = is_compressed(source)
                wal = read_snapshot(source, collector)
        except (Damaged, OSError) as error:
            self.damaged(name.file, error)
            sound = False
        snapshot = Snapshot(name.file, size, name.term, name.index, configuration, compressed, wal, sound, has_meta)
        if collector is self.collector:
            return self.with_databases(snapshot)
        return snapshot

    def with_databases(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot with the headers and the deleted databases that the collector has just seen in it.

        A database is deleted if its header says that it has no pages. It is *half deleted* if the snapshot has more of
        its pages all the same. Unless the snapshot has a WAL, no release of dqlite loads such a database:

        - Releases up to 1.18.2 load a deleted database only from a WAL (vfs.c, VfsRestore).
        - Later releases load it only if it has a single page, because SQLite's check finds any further pages unused
          (fsm.c, restoreDatabase).
        """
        deleted = self.collector.deleted()
        half_deleted = [database for database in deleted if database in self.collector.longer]
        sound = snapshot.sound
        if self.to_start and sound and half_deleted and not snapshot.wal:
            what = f"the snapshot still has pages of the deleted database {half_deleted[0]!r}, so no node can load it"
            self.directory.damage.append(FileFinding(snapshot.file, DELETED, what))
            sound = False
        headers = dict(self.collector.pages)
        return replace(snapshot, sound=sound, headers=headers, deleted=deleted, half_deleted=half_deleted)

    def read_log(self) -> Sequence[ClosedSegment]:
        """Read the log. Returns the *strays*: closed segments that overlap it, and are used in part or not at all."""
        snapshot = self.directory.snapshot
        self.covered = self.directory.covered
        if snapshot:
            self.directory.last = LogPosition(snapshot.term, snapshot.index)
            self.directory.configuration = snapshot.configuration
        chosen = chain(self.files, self.covered)
        if snapshot and (misnumbered := find_misnumbered(self.files, chosen, snapshot)):
            self.directory.damage += misnumbered
            chosen = chain_without(self.files, self.covered, misnumbered)
        chosen = replace(chosen, opened=[name for name in chosen.opened if name not in self.stale])
        self.reader = LogReader(self.files, chosen, self.directory.damage.append, self.take)
        self.reader.read()
        outdated = "it is an outdated file, whose changes are older than the end of the log"
        self.directory.damage += [FileFinding(name, "misplaced", outdated) for name in self.stale]
        self.directory.segments = self.reader.segments
        return chosen.strays

    def check_incomplete_snapshots(self) -> None:
        """Report an incomplete snapshot that goes beyond the log, and set `directory.lost`.

        Even the name of such a snapshot shows how far the log once went, so the entries up to its index count as lost.
        A HeldFolder has the files of a running node. `reader.next` is the index of the entry that would follow the log.
        """
        directory = self.directory
        end = max([snapshot.index for snapshot in directory.snapshots], default=0)
        newest = None
        if not isinstance(self.files, HeldFolder):  # a running node may be receiving a snapshot
            parts = [part for name in filter(is_read_by_nodes, self.names) if (part := snapshot_in(name))]
            newest = max(parts, key=lambda part: part.index, default=None)
        if newest and newest.index > max(end, self.reader.next - 1):
            what = f"the snapshot is incomplete, and the log does not reach its entry {newest.index}"
            directory.damage.append(FileFinding(newest.file, "missing", what))
            directory.notes = [note for note in directory.notes if note.file != newest.file]
            end = newest.index
        directory.lost = self.reader.loss(directory.last.index, end)

    def compare_other_files(self, strays: Sequence[ClosedSegment]) -> None:
        """Name the files that are no part of the log, and find the transactions that only they have.

        `suspects` are the segments that are damaged, or that a node has put aside. The name of a `misnumbered` segment
        has wrong indexes, so its first index is passed on as unknown.
        """
        directory = self.directory
        comparison = LogComparison(directory.entries, directory.snapshot)
        # Damage that names a range of entries is counted in `lost` already.
        suspects = [damage.file for damage in directory.damage if not damage.last and _is_segment(damage.file)]
        suspects += self.classify_names()
        misnumbered = {damage.file for damage in directory.damage if damage.kind == "misnumbered"}
        for name in dict.fromkeys([*suspects, *(stray.file for stray in strays)]):
            segment = None if name in misnumbered else segment_in(name)
            try:
                left_out = comparison.left_out(self.files, name, segment.first if segment else None)
            except PermissionError:
                if is_read_by_nodes(name) or segment:
                    raise
                continue
            if left_out:
                directory.left_out.append(left_out)
        differing = {left_out.file for left_out in directory.left_out}
        directory.damage += [_stray_finding(stray, directory, differs=stray.file in differing) for stray in strays]

    def check_misplaced(self) -> None:
        """Look for the end of the log in subfolders, and under other names.

        `misplaced.end` is the last entry that such files show. Entries up to there count as lost.
        """
        directory = self.directory
        misplaced = MisplacedFiles(directory, self.collector.pages, read_directory)
        misplaced.check()
        directory.lost = self.reader.loss(directory.last.index, max(misplaced.end, directory.end))

    def classify_names(self) -> list[str]:
        """Note the files that no node reads. Returns those that a node has put aside."""
        put_aside = []
        for name in self.names:
            if name.startswith(PUT_ASIDE):
                self.note(name, "put-aside", "a node could not read this file, and renamed it")
                put_aside.append(name)
            elif name.startswith(INCOMPLETE):
                self.note(name, "unused", "the node never finished writing this file")
            elif name != LOCK and not is_read_by_nodes(name):
                self.directory.foreign.append(name)
        return put_aside

    def take(self, source: ByteSource, entry: Entry) -> None:
        """Take in the next entry of the log: its members, its pages, and its position. Raises _Stale, Damaged.

        Only an open segment can count as stale. In a closed segment, a term that falls may be from dqlite's own
        recovery.
        """
        directory = self.directory
        is_open = self.reader.file.startswith("open-") and entry.index > self.covered
        # A term that falls shows a stale open segment. The exception is a node that has forgotten its term: its
        # metadata then have an older term than its log.
        if is_open and directory.metadata and entry.term < directory.last.term <= directory.metadata.term:
            raise _Stale(self.reader.file)
        if entry.type == CONFIGURATION:
            self.take_members(source, entry)
        # The pages of earlier entries are in the snapshot, or were replaced by newer ones there.
        if entry.index > self.covered:
            self.collector.is_watching = is_open
            self.take_pages(source, entry)
            if self.collector.went_back and directory.has_all_pages:  # there is no damaged snapshot to blame
                raise _Stale(self.reader.file)
        directory.entries[entry.index] = fingerprint(source, entry)
        if not directory.terms or directory.terms[-1].term != entry.term:
            directory.terms.append(LogPosition(entry.term, entry.index))
        if entry.index >= self.covered:
            directory.last = LogPosition(entry.term, entry.index)

    def take_members(self, source: ByteSource, entry: Entry) -> None:
        """Take in an entry with members, and note if a recovery seems to have written it. Raises Damaged.

        Each of these is a sign of a recovery:

        - The entry begins a term, and lists a single voter.
        - It changes several voters at once.
        - Its term falls, or jumps by at least TERM_STEP, which is what dqshell's recovery adds.
        """
        directory, old = self.directory, self.directory.configuration
        is_latest = not old or entry.index > old.index  # if False, the snapshot has a later list of members
        try:
            new = decode_configuration(source.read(entry.at, entry.size), entry.index)
        except Damaged as error:
            if not is_latest:
                return
            raise error.shifted(entry.at) from None
        # `step` is how far the term has risen since the previous entry.
        step = entry.term - (directory.terms[-1] if directory.terms else directory.last).term
        begins_term_alone = step > 0 and len(new.voters) == 1
        changes_several_voters = is_latest and old and len(old.voters ^ new.voters) > 1
        if begins_term_alone or changes_several_voters or not 0 <= step < TERM_STEP:
            directory.recovered_at = entry.index
        if is_latest:
            directory.configuration = new

    def take_pages(self, source: ByteSource, entry: Entry) -> None:
        """Check that a node can apply an entry, and pass its pages on. Raises Damaged."""
        if entry.type not in (COMMAND, BARRIER, CONFIGURATION):
            raise Damaged(f"an entry has the unknown type {entry.type}", entry.at, "unfit")
        if entry.type != COMMAND or not (frames := read_command(source, entry)):
            return
        if not check_frames(source, frames, self.collector.pages.get(frames.database, b"")):
            self.directory.incomplete.add(frames.database)  # some of its pages are missing from the log
        read_frames(source, frames, self.collector)
        self.directory.transactions[entry.index] = frames.database


def _stray_finding(segment: ClosedSegment, directory: DataDirectory, *, differs: bool) -> FileFinding:
    """The finding for a file that is named like a segment, but is no part of the log, or not as a whole."""
    others = (part for part in directory.segments if part.file != segment.file)
    other = next((part.file for part in others if part.first <= segment.last and segment.first <= part.last), "")
    if not other and not differs:
        return FileFinding(segment.file, "overlap", "it is named like a segment, but the log does not need it")
    which = f"the segment {other}" if other else "another segment"
    what = "other entries" if differs else "entries"
    return FileFinding(segment.file, "overlap", f"{which} has {what} with the same numbers")


def _is_segment(name: str) -> bool:
    return is_read_by_nodes(name) and name not in METADATA and not snapshot_in(name)
