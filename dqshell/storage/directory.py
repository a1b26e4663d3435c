"""Read a data directory the way a node does, but without changing anything."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field

from .configuration import MOST, Configuration, StoredMember, decode_configuration, decode_snapshot_meta
from .damage import CutOff, Damaged, Finding, Loss, finding
from .files import Folder
from .log import LogReader, Segment
from .metadata import RaftMetadata, decode_metadata
from .names import META, SnapshotName, chain, snapshot_names
from .pages import Collector, is_compressed, read_entry, read_snapshot
from .segments import CONFIGURATION, Entry
from .source import ByteSource


@dataclass(frozen=True, order=True)
class Position:
    """The position of an entry in the log. The log with the greater last position is the newer one."""

    term: int
    index: int


NOTHING = Position(0, 0)
"""The last entry of an empty log."""


@dataclass(frozen=True)
class Snapshot:
    """A snapshot. `file` contains the data, `file`.meta the `configuration`, which is None if it cannot be read.

    `compressed`: with LZ4. `wal`: a database in it has a WAL, as before dqlite 1.17. `sound`: nothing is damaged.
    """

    file: str
    size: int
    term: int
    index: int
    configuration: Configuration | None = None
    compressed: bool = False
    wal: bool = False
    sound: bool = False


@dataclass
class DataDirectory:
    """The readable content of a data directory. A damaged log ends before the damage.

    snapshots  those with both files, the newest last
    terms      the index at which each term begins
    entries    the term and a checksum of each entry, by its index
    lost       the entries that damage makes unreadable, and all after them
    damage     problems that lose data, keep the node from starting, or show that the disk fails
    notes      other facts
    is_whole   the log has everything from the first entry on, so that a damaged snapshot is not needed
    """

    files: Folder
    metadata: RaftMetadata | None = None
    snapshots: list[Snapshot] = field(default_factory=list)
    segments: list[Segment] = field(default_factory=list)
    terms: list[Position] = field(default_factory=list)
    entries: dict[int, tuple[int, int]] = field(default_factory=dict)
    configuration: Configuration | None = None
    last: Position = NOTHING
    lost: Loss | None = None
    damage: list[Finding] = field(default_factory=list)
    notes: list[Finding] = field(default_factory=list)
    is_whole: bool = False

    @property
    def path(self) -> str:
        """Where it is; "" if it is in an archive."""
        return self.files.path

    @property
    def members(self) -> tuple[StoredMember, ...]:
        """The members after the last entry; none if they are unknown."""
        return self.configuration.members if self.configuration else ()

    @property
    def snapshot(self) -> Snapshot | None:
        """The newest undamaged snapshot. If there is none: none if the log is whole, or else the newest one, because
        reading a part of it is better than nothing."""
        candidates = [one for one in self.snapshots if one.sound] or ([] if self.is_whole else self.snapshots)
        return candidates[-1] if candidates else None

    @property
    def has_all_pages(self) -> bool:
        """Whether a node could start from its snapshot, or needs none."""
        return self.snapshot is None or self.snapshot.sound

    @property
    def first(self) -> int:
        """The index of the first entry in a segment; if there is none, one more than the last index."""
        return next((one.first for one in self.segments if one.last >= one.first), self.last.index + 1)

    def term_at(self, index: int) -> int | None:
        """The term of an entry; None if neither a segment nor the snapshot's name has it."""
        if self.snapshot and index == self.snapshot.index:
            return self.snapshot.term
        if not self.first <= index <= self.last.index:
            return None
        return next((one.term for one in reversed(self.terms) if one.index <= index), None)


def read_directory(files: Folder | str, collector: Collector | None = None) -> DataDirectory:
    """Read and check everything. The `collector` gets the pages of all databases, up to the last entry.

    `files`: the path of a stopped node's directory, or see files.py. Uses little memory, whatever they contain. Raises
    OSError if the directory itself cannot be read.
    """
    return _DirectoryReader(Folder(files) if isinstance(files, str) else files, collector or Collector()).read()


class _DirectoryReader:
    def __init__(self, files: Folder, collector: Collector) -> None:
        self.files = files
        self.found = DataDirectory(files)
        self.collector = collector
        self.names = files.names()
        self.covered = 0  # the index up to which a snapshot contains everything

    def read(self) -> DataDirectory:
        self.read_metadata()
        self.read_snapshots()
        self.read_log()
        self.check_term()
        for name in self.names:
            if name.startswith("corrupt-"):
                self.note(name, "put-aside", "a node could not read this file, and renamed it")
            elif name.startswith("tmp-"):
                self.note(name, "unused", "it was never completed")
        return self.found

    def damaged(self, file: str, error: Damaged | OSError) -> None:
        self.found.damage.append(finding(file, error))

    def note(self, file: str, kind: str, what: str, at: int | None = None) -> None:
        self.found.notes.append(Finding(file, kind, what, at))

    def read_metadata(self) -> None:
        both = []
        for name in ("metadata1", "metadata2"):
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
        for name in reversed(snapshot_names(self.names)):
            if name.file + META not in self.names:
                self.note(name.file, "unused", f"without its {META}")
                continue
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
        chosen = chain([name for name in self.names if not name.startswith("open-")], 0)
        problems: list[Finding] = []
        LogReader(self.files, chosen, problems.append, lambda _source, _entry: None).read()
        return not problems and bool(chosen.used) and chosen.used[0].first == 1 and chosen.used[-1].last >= index

    def read_snapshot(self, name: SnapshotName, collector: Collector) -> Snapshot | None:
        configuration = None
        size, compressed, wal, sound = 0, False, False, True
        try:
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
        return Snapshot(name.file, size, name.term, name.index, configuration, compressed, wal, sound)

    def read_log(self) -> None:
        snapshot = self.found.snapshot
        if snapshot:
            self.covered = snapshot.index
            self.found.last = Position(snapshot.term, snapshot.index)
            self.found.configuration = snapshot.configuration
        chosen = chain(self.names, self.covered)
        for segment in chosen.shadowed:
            self.damaged(segment.file, Damaged("another segment begins with the same entry", 0, "overlap"))
        reader = LogReader(self.files, chosen, self.found.damage.append, self.take)
        reader.read()
        self.found.segments = reader.segments
        self.found.lost = reader.loss(
            self.found.last.index, max([one.index for one in self.found.snapshots], default=0)
        )

    def take(self, source: ByteSource, entry: Entry) -> None:
        found = self.found
        if entry.type == CONFIGURATION and (not found.configuration or entry.index > found.configuration.index):
            try:
                found.configuration = decode_configuration(source.read(entry.at, entry.size), entry.index)
            except Damaged as error:
                raise Damaged(error.what, entry.at + error.at, error.kind) from None
        if entry.index > self.covered:
            read_entry(source, entry, self.collector)
        found.entries[entry.index] = entry.term, source.quick_sum(entry.at, entry.at + entry.size)
        if not found.terms or found.terms[-1].term != entry.term:
            found.terms.append(Position(entry.term, entry.index))
        if entry.index >= self.covered:
            found.last = Position(entry.term, entry.index)
