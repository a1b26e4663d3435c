"""Read a data directory the way a node does, but without changing anything."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from .chain import chain
from .configuration import MOST, decode_configuration, decode_snapshot_meta
from .contents import fingerprint
from .damage import CutOff, Damaged, Finding, entries, finding
from .description import DataDirectory, Position, Snapshot
from .files import Folder, HeldFolder
from .header import is_older
from .left_out import LogComparison
from .log import LogReader
from .metadata import decode_metadata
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
from .pages import Collector, is_compressed, read_entry, read_snapshot
from .segments import CONFIGURATION, Entry
from .source import ByteSource

_PACKED = (".gz", ".bz2", ".xz", ".zst", ".lz4", ".zip")


def read_directory(files: Folder | str, collector: Collector | None = None) -> DataDirectory:
    """Read and check everything. The `collector` gets the pages of all databases, up to the last entry.

    `files`: the path of a stopped node's directory, or see files.py. Uses little memory, whatever they contain. Raises
    OSError if the directory itself cannot be read, and PermissionError if one of dqlite's files may not be read.
    """
    files = Folder(files) if isinstance(files, str) else files
    collector = collector or Collector()
    stale: dict[str, str] = {}
    while True:
        try:
            return _DirectoryReader(files, _FirstPages(collector), stale).read()
        except _Stale as error:
            stale[error.file] = error.why
            collector.restart()


class _Stale(Exception):
    """An open segment turns out to be older than the entries before it. Its pages must be taken back."""

    def __init__(self, file: str, why: str) -> None:
        self.file = file
        self.why = why


class _FirstPages(Collector):
    """Passes pages on, and keeps the first page of each database.

    `went_back`: while it `is_watching`, one was older than the one before.
    """

    def __init__(self, collector: Collector) -> None:
        self.collector = collector
        self.pages: dict[str, bytes] = {}
        self.is_watching = self.went_back = False
        self.is_wanted = False  # by the collector: the first page that comes next

    def restart(self) -> None:
        self.pages.clear()
        self.collector.restart()

    def begin(self, database: str) -> None:
        self.collector.begin(database)

    def wants(self, database: str, number: int) -> bool:
        if number == 1:
            self.is_wanted = self.collector.wants(database, number)
            return True
        return self.collector.wants(database, number)

    def take(self, database: str, number: int, page: bytes) -> None:
        if number == 1:
            self.went_back |= self.is_watching and database in self.pages and is_older(page, self.pages[database])
            self.pages[database] = page[:100]
            if not self.is_wanted:
                return
        self.collector.take(database, number, page)


class _DirectoryReader:
    """`stale`: the open segments to leave out, and why."""

    def __init__(self, files: Folder, collector: _FirstPages, stale: dict[str, str]) -> None:
        self.files = files
        self.found = DataDirectory(files)
        self.collector = collector
        self.stale = stale
        self.names = files.names()
        self.covered = 0  # the index up to which a snapshot contains everything

    def read(self) -> DataDirectory:
        self.read_metadata()
        self.read_snapshots()
        strays = self.read_log()
        self.check_term()
        self.check_incomplete_snapshots()
        self.compare_other_files(strays)
        return self.found

    def damaged(self, file: str, error: Damaged | OSError) -> None:
        self.found.damage.append(finding(file, error))

    def note(self, file: str, kind: str, what: str, at: int | None = None) -> None:
        self.found.notes.append(Finding(file, kind, what, at))

    def read_metadata(self) -> None:
        both = []
        for name in METADATA:
            if name not in self.names:
                continue
            try:
                with self.files.open(name) as file:
                    both.append(decode_metadata(file.read(64)))
            except CutOff as error:
                self.note(name, error.kind, error.what, error.at)
            except (Damaged, OSError) as error:
                self.damaged(name, error)
        if len(both) == 2 and both[0].version == both[1].version:
            self.damaged("metadata2", Damaged(f"version {both[0].version}, as in metadata1", 8))
        self.found.metadata = max(both, key=lambda one: one.version, default=None)

    def check_term(self) -> None:
        """Check the term, which a node writes before the first entry of that term."""
        term = self.found.metadata.term if self.found.metadata else 0
        if term < self.found.last.term and not any(one.file.startswith("metadata") for one in self.found.damage):
            what = f"the term is {term}, but the log has entries of term {self.found.last.term}"
            self.damaged(self.found.metadata.file if self.found.metadata else "metadata1", Damaged(what, 16, "behind"))

    def read_snapshots(self) -> None:
        """Read the snapshots, newest first, and take the pages of the first undamaged one."""
        found = self.found.snapshots
        there = snapshot_names(self.names)
        complete = [name for name in there if name.file + META in self.names]
        if there and not complete and not self.has_whole_log(0):
            complete = there[-1:]  # no node starts from it, but it has the data
        for name in reversed(there):
            if name not in complete:
                self.note(name.file, "unused", f"without its {META}")
                continue
            # An older snapshot is still checked, but nobody needs its pages.
            collector = Collector() if any(one.sound for one in found) else self.collector
            collector.restart()
            if snapshot := self.read_snapshot(name, collector):
                found.insert(0, snapshot)
        if not found or any(one.sound for one in found):
            return
        self.collector.restart()
        self.found.is_whole = self.has_whole_log(found[-1].index)
        if not self.found.is_whole:  # a part of the newest one is better than nothing
            with suppress(Damaged, OSError), self.files.source(found[-1].file) as source:
                read_snapshot(source, self.collector)

    def has_whole_log(self, index: int) -> bool:
        """Whether undamaged segments have all entries from the first one up to `index`."""
        chosen = replace(chain(self.files, 0), opened=())
        problems: list[Finding] = []
        LogReader(self.files, chosen, problems.append, lambda _source, _entry: None).read()
        return not problems and bool(chosen.used) and chosen.used[0].first == 1 and chosen.used[-1].last >= index

    def read_snapshot(self, name: SnapshotName, collector: Collector) -> Snapshot | None:
        configuration = None
        size, compressed, wal, sound = 0, False, False, True
        has_meta = name.file + META in self.names
        try:
            if not has_meta:
                raise Damaged("the file is missing", 0, "missing")
            with self.files.open(name.file + META) as file:
                configuration = decode_snapshot_meta(file.read(MOST + 32))
        except (Damaged, OSError) as error:
            self.damaged(name.file + META, error)
            sound = False
        try:
            with self.files.source(name.file) as source:
                size = source.size
                if not size:
                    self.note(name.file, "empty", "nothing is in it")
                    return None
                compressed = is_compressed(source)
                wal = read_snapshot(source, collector)
        except (Damaged, OSError) as error:
            self.damaged(name.file, error)
            sound = False
        return Snapshot(name.file, size, name.term, name.index, configuration, compressed, wal, sound, has_meta)

    def read_log(self) -> Sequence[ClosedSegment]:
        """Read the log. Returns the segments that overlap it."""
        snapshot = self.found.snapshot
        if snapshot:
            self.covered = snapshot.index
            self.found.last = Position(snapshot.term, snapshot.index)
            self.found.configuration = snapshot.configuration
        chosen = chain(self.files, self.covered)
        chosen = replace(chosen, opened=[name for name in chosen.opened if name not in self.stale])
        self.reader = LogReader(self.files, chosen, self.found.damage.append, self.take)
        self.reader.read()
        self.found.damage += [Finding(name, "misplaced", why) for name, why in self.stale.items()]
        self.found.segments = self.reader.segments
        return chosen.strays

    def check_incomplete_snapshots(self) -> None:
        """Count what is lost. Even a part of a snapshot shows up to which entry the log once went."""
        found = self.found
        end = max([one.index for one in found.snapshots], default=0)
        newest = None
        if not isinstance(self.files, HeldFolder):  # a running node may be receiving a snapshot
            parts = [part for name in self.names if (part := snapshot_in(name))]
            newest = max(parts, key=lambda one: one.index, default=None)
        if newest and newest.index > max(end, self.reader.next - 1):
            what = f"the snapshot is incomplete, and the log does not reach its entry {newest.index}"
            found.damage.append(Finding(newest.file, "missing", what))
            found.notes = [one for one in found.notes if one.file != newest.file]
            end = newest.index
        found.lost = self.reader.loss(found.last.index, end)

    def compare_other_files(self, strays: Sequence[ClosedSegment]) -> None:
        """Name the files that are no part of the log, and find the transactions that only they have."""
        found = self.found
        comparison = LogComparison(found.entries, self.covered)
        suspects = [one.file for one in found.damage if not one.last and _is_segment(one.file)]
        suspects += self.classify_names()
        closed = max([self.covered, *(one.last for one in found.segments if one.closed)])
        for name in dict.fromkeys([*suspects, *(one.file for one in strays), *found.foreign]):
            segment = segment_in(name)
            try:
                left_out = comparison.left_out(self.files, name, segment.first if segment else None)
            except PermissionError:
                if is_read_by_nodes(name) or segment:
                    raise
                continue  # a key, for example
            if left_out:
                found.left_out.append(left_out)
                if segment and name in found.foreign and segment.first <= closed + 1 <= segment.last:  # the next one
                    what = f"it has {entries(segment.first, segment.last)}, but no node reads it under this name"
                    found.damage.append(Finding(name, "renamed", what))
            elif segment and name.endswith(_PACKED) and segment.last > found.last.index:
                self.lose_packed(segment)
        differing = {one.file for one in found.left_out}
        found.damage += [_stray(one, found, differs=one.file in differing) for one in strays]

    def classify_names(self) -> list[str]:
        """Note the files that no node reads. Returns those that a node has put aside."""
        put_aside = []
        for name in self.names:
            if name.startswith(PUT_ASIDE):
                self.note(name, "put-aside", "a node could not read this file, and renamed it")
                put_aside.append(name)
            elif name.startswith(INCOMPLETE):
                self.note(name, "unused", "it was never completed")
            elif name != LOCK and not is_read_by_nodes(name):
                self.found.foreign.append(name)
        return put_aside

    def lose_packed(self, segment: ClosedSegment) -> None:
        """Count the entries of a segment that was compressed, for example to make room on a full disk."""
        found = self.found
        what = f"it has {entries(segment.first, segment.last)}, but no node reads a compressed segment"
        found.damage.append(Finding(segment.file, "packed", what))
        found.lost = self.reader.loss(found.last.index, max(segment.last, found.end))

    def take(self, source: ByteSource, entry: Entry) -> None:
        found = self.found
        is_open = self.reader.file.startswith("open-") and entry.index > self.covered
        # Terms only go down if the node forgot its own, or in dqlite's own recovery, which writes a closed segment.
        if is_open and found.metadata and entry.term < found.last.term <= found.metadata.term:
            raise _Stale(self.reader.file, f"it has entries of term {entry.term}, after some of term {found.last.term}")
        if entry.type == CONFIGURATION and (not found.configuration or entry.index > found.configuration.index):
            try:
                found.configuration = decode_configuration(source.read(entry.at, entry.size), entry.index)
            except Damaged as error:
                raise Damaged(error.what, entry.at + error.at, error.kind) from None
        if entry.index > self.covered:
            self.collector.is_watching = is_open
            read_entry(source, entry, self.collector)
            if self.collector.went_back and found.has_all_pages:
                raise _Stale(self.reader.file, "it has older pages than the entries before it")
        found.entries[entry.index] = fingerprint(source, entry)
        if not found.terms or found.terms[-1].term != entry.term:
            found.terms.append(Position(entry.term, entry.index))
        if entry.index >= self.covered:
            found.last = Position(entry.term, entry.index)


def _stray(segment: ClosedSegment, found: DataDirectory, *, differs: bool) -> Finding:
    """The finding for a file that is named like a segment, but is no part of the log, or not as a whole."""
    others = (one for one in found.segments if one.file != segment.file)
    other = next((one.file for one in others if one.first <= segment.last and segment.first <= one.last), "")
    if not other and not differs:
        return Finding(segment.file, "overlap", "it is named like a segment, but the log does not need it")
    which = f"the segment {other}" if other else "another segment"
    what = "other entries" if differs else "entries"
    return Finding(segment.file, "overlap", f"{which} has {what} with the same numbers")


def _is_segment(name: str) -> bool:
    return is_read_by_nodes(name) and name not in METADATA and not snapshot_in(name)
