"""Read the log of a data directory or an archive: what each entry did, and between which times it was written.

All of `history` begins with the `Log` that `open_log` returns. It is an index of the segments: for each transaction, it
has the database, the numbers of the written pages, and their place in the file. moment.py reads the pages when needed.

Entries have no time, so only the files bound it. If one segment ends with entry 100 and was last written at 12:00, and
the next ends with entry 180 at 12:10, then `bounds(150)` returns those two times.

A `DataPlace` is the directory that the user has named, and `place.shown` is its name in messages. A `PackedFolder` is
an archive, of which usually only the needed part is open. An archive may have gaps; a *run* is a list of its segments
without a gap between them. Two logs have *parted* if their nodes went on as separate clusters after a recovery
(node_data/inspection/parting.py).
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from functools import cached_property

from ...data_directory.chain import Chain, chain
from ...data_directory.configuration import (
    StoredMember,
    read_snapshot_meta,
)
from ...data_directory.damage import Damaged, FileFinding
from ...data_directory.directory import read_directory
from ...data_directory.directory_content import DataDirectory, last_committed
from ...data_directory.folders import Folder
from ...data_directory.log import LogReader, Segment
from ...data_directory.metadata import decode_metadata
from ...data_directory.names import (
    METADATA,
    ClosedSegment,
    complete_snapshots,
    is_read_by_nodes,
    segment_in,
    snapshot_in,
)
from ...data_directory.pages import SizeCollector, read_snapshot
from ...data_directory.segments import Entry, Frames
from ...data_directory.source import ByteSource
from ...data_directory.stale import StaleWatch
from ...driver import VOTER
from ...errors import ConfigurationError, InterfaceError
from ...shell_command import shell_command
from ...system.atomic_file import explained
from ...system.interrupts import raise_if_interrupted
from ..inspection.losses import lacks_of_a_backup
from ..inspection.parting import find_parting
from ..places.data_owner import owner_of
from ..places.data_places import DataPlace
from ..places.file_times import plausible
from ..places.packed import PackedFolder
from ..places.spares import caveats_if_left_behind, may_be_left_behind
from ..places.steady_reading import steady_reading
from .segment_outline import EntryEffect, read_effect, read_outline

_CATCH_UP_BATCHES = 3  # in which a node gets the entries that it has missed
COPY_SECONDS = 5.0  # files whose times are all this close together may have got them from being copied


@dataclass(slots=True)  # a log has one for each entry, and a frozen one takes much longer to make
class LogEvent:
    """An entry that has written pages, changed the members, or begun a term. A Log keeps no others."""

    index: int
    term: int
    frames: Frames | None = None  # the pages that a transaction has written
    members: tuple[StoredMember, ...] | None = None  # the members from this entry on
    elected: bool = False  # whether it is the first entry of its term
    version: int | None = None  # of the schema, if the transaction has written page 1
    previous_term: int = 0  # that of the entry before it


class _OutlineReader(LogReader):
    """Passes the outline of an archive's segment to `take_effect`, instead of unpacking it.

    The outline is a summary in the head of the archived file, which says what each entry did (see segment_outline.py).
    """

    take_effect: Callable[[int, int, EntryEffect], None]

    def read_closed(self, segment: ClosedSegment) -> None:
        outline = b""
        # While `ended` is true, entries are no part of the log, and the base class only checks them.
        if isinstance(self.files, PackedFolder) and not self.ended:
            with suppress(OSError):  # `super().read_closed` meets the same error, and reports it
                outline = self.files.head(segment.file).outline
        if not outline:
            super().read_closed(segment)
            return
        raise_if_interrupted()
        for index, self.term, effect in read_outline(outline, segment.first):
            self.take_effect(index, self.term, effect)
        self.segments.append(Segment(segment.file, closed=True, first=segment.first, last=segment.last, end=0))
        self.next = segment.last + 1


class Log:
    """The readable entries of a data directory, from `first` to `last`, without a gap.

        term       the term of the last entry
        events     the entries that did something
        snapshots  the names of the snapshots that have both of their files, the newest last
        members    the members before the first entry, if they are known
        damage     why the log ends early, or lacks older entries
        loss       the entries after its end that damage makes unreadable; None if there are none
        stale      open segments that are left from an older copy of the directory, and are no part of the log
        rivals     the other directories that were named, and may have parted from this one; set by `open_newest`

    `first`, `last`, `term`, `events` and `damage` are filled in by `_read`.

    `segments`, `ends` and `times` are parallel lists: the file of each segment, its last entry, and the time of that
    entry. A segment of an archive has a time for several entries, and is listed once for each.

    With `is_lazy`, a segment of an archive is unpacked only when its pages are needed, and damage is found only then.
    Raises OSError.
    """

    last: int
    _stale_watch: StaleWatch
    _reader: LogReader

    def __init__(self, place: DataPlace, files: Folder, is_lazy: bool = False) -> None:
        self.place = place
        self.files = files
        self.rivals: list[str] = []
        names = files.names()
        self.snapshots = complete_snapshots(names)
        covered = self.snapshots[-1].index if self.snapshots else 0  # the last entry that a snapshot contains
        chosen = chain(files, covered)  # the segments that form the log; `opened` has the open ones
        reader = self._read(chosen, is_lazy)
        self.stale = self._stale_watch.stale()
        if self.stale:  # stale segments are recognized only by reading them, so read the log again without them
            stale_files = {finding.file for finding in self.stale}
            opened = [name for name in chosen.opened if name not in stale_files]
            reader = self._read(replace(chosen, opened=opened), is_lazy)
        if self.last < chosen.covered:  # the last entries are damaged, but the snapshot has their result
            self.first, self.last = chosen.covered + 1, chosen.covered
            self.term = self.snapshots[-1].term
            self.events.clear()
        elif self.snapshots and not self.term:  # the node has received a snapshot, and no entry after it
            self.term = self.snapshots[-1].term
        self.segments: list[str] = []
        self.ends: list[int] = []
        self.times: list[float] = []
        for segment in reader.segments:
            for end, time in self._known_times(segment):
                self.segments.append(segment.file)
                self.ends.append(end)
                self.times.append(time)
        self.times = plausible(self.times)
        self.members = self._earlier_members()
        # `ended` says that damage has stopped the reader. With `end=0`, only the segments tell how far the log went.
        self.loss = reader.loss(self.last, end=0) if reader.ended else None

    def _known_times(self, segment: Segment) -> list[tuple[int, float]]:
        """The entries of a segment whose times are known, each with its time.

        The last entry has the time of the file. An archived file also has `marks`, which say up to which entry it had
        been written at earlier times.
        """
        if segment.last < segment.first:
            return []
        times = {}
        if isinstance(self.files, PackedFolder):
            marks = self.files.marks(segment.file)
            times = {mark.entry: mark.time for mark in marks if segment.first <= mark.entry < segment.last}
        return [*times.items(), (segment.last, self.files.modified(segment.file))]

    def _read(self, chosen: Chain, is_lazy: bool) -> LogReader:
        """Read these segments, and return the reader, which knows where each segment ends.

        This resets `first`, `last`, `term`, `events`, `damage` and `_stale_watch`. The reader then fills them in: it
        adds to `damage`, and passes each entry to `_take_entry`, or its outline to `_add_event`.
        """
        self.first, self.last, self.term = chosen.first, chosen.first - 1, 0
        self.events: list[LogEvent] = []
        self.damage: list[FileFinding] = []
        self._stale_watch = StaleWatch(self.files, self.snapshots)
        self._first_batches: dict[str, list[Entry]] = {}  # the last entry of each of them, by segment
        if is_lazy:
            self._reader = outlines = _OutlineReader(self.files, chosen, self.damage.append, self._take_entry)
            outlines.take_effect = self._add_event
        else:
            self._reader = LogReader(self.files, chosen, self.damage.append, self._take_entry)
        self._reader.read()
        return self._reader

    def _take_entry(self, source: ByteSource, entry: Entry) -> None:
        """Add an entry that the reader has found, unless it was just reported as damaged."""
        raise_if_interrupted()
        if self.damage and self.damage[-1].first <= entry.index <= self.damage[-1].last:
            return
        effect = read_effect(source, entry)  # (frames, version, members), as in a LogEvent
        self._stale_watch.see(self._reader.file, source, entry, effect[0])  # effect[0]: the frames
        batches = self._first_batches.setdefault(self._reader.file, [])
        if batches and entry.at == batches[-1].at + batches[-1].size:  # a header would lie between two batches
            batches[-1] = entry
        elif len(batches) < _CATCH_UP_BATCHES:
            batches.append(entry)
        self._add_event(entry.index, entry.term, effect)

    def _add_event(self, index: int, term: int, effect: EntryEffect) -> None:
        """Extend the log by one entry, and keep it as an event if it did something."""
        if index != self.last + 1:  # damage has left a gap. A Log has none, so it begins anew after the gap
            self.first, self.term = index, 0
            self.events.clear()
        frames, version, members = effect
        elected = 0 < self.term < term  # `self.term` is that of the previous entry, or 0 if there is none
        writes_pages = frames and frames.numbers
        if writes_pages or members is not None or elected:
            self.events.append(LogEvent(index, term, frames, members, elected, version, self.term))
        self.term = term
        self.last = index

    def _earlier_members(self) -> tuple[StoredMember, ...] | None:
        """The members before the first entry, from a snapshot whose list of members is that old; otherwise None."""
        for snapshot in self.snapshots:
            with suppress(Damaged, OSError):
                configuration = read_snapshot_meta(self.files, snapshot.file)
                if configuration.index < self.first:
                    return configuration.members
        return None

    def check_has_entries(self) -> None:
        """Raise InterfaceError if damage has left no entry, or if there is only a snapshot."""
        if self.first <= self.last:
            return
        if self.loss or self.follows_damage:
            inspect = shell_command("dqshell", "inspect", self.place.shown)
            raise InterfaceError(
                "no entry of the log can be used, because files are damaged or missing",
                advice=f"Try the data of another member. To see what is wrong with these files, run:\n  {inspect}",
            )
        if not isinstance(self.files, PackedFolder):  # an archive may have other runs
            raise InterfaceError("the log has no entries, only a snapshot")

    def check(self, index: int) -> int:
        """Return an entry's index. Raises InterfaceError if the log does not have it."""
        self.check_has_entries()
        if not self.first <= index <= self.last:
            raise InterfaceError(
                f"the log does not have entry {index}", advice=f"The log has the entries {self.extent()}."
            )
        return index

    def extent(self) -> str:
        """Say in words which entries there are. For an archive, this includes those that were not read.

        If a run is only a snapshot, its `first` is one above its `last`. Both ends are then the snapshot's entry.
        """
        if self.loss or self.follows_damage:
            return f"{self.first} to {self.last}. The other entries are lost because of damage"
        if isinstance(self.files, PackedFolder):
            return ", and ".join(f"{min(run[0].first, run[0].last)} to {run[-1].last}" for run in self.files.runs())
        return f"{self.first} to {self.last}"

    def lacks(self, database: str) -> list[str]:
        """What damage keeps out of the newest state of a database. Raises Error.

        That takes a second reading of all files, which is made only if one is damaged, or is named after a later entry.
        """
        names = [*self.files.names(), *self.files.names_below()]
        ends = [segment.last for segment in map(segment_in, names) if segment]
        ends += [snapshot.index for snapshot in map(snapshot_in, names) if snapshot]
        if not (self.damage or self.stale or max(ends, default=0) > self.last):
            return []
        return lacks_of_a_backup(self._examined, database)

    @cached_property
    def _examined(self) -> DataDirectory:
        with explained("read", self.place.shown, sudo=True):
            return read_directory(self.files)

    def left_out(self) -> list[str]:
        """Return notices for the user about transactions that may exist, but are missing from this log.

        There is a notice for each of these:

        - an open segment that does not continue the log (a finding of the kind "misplaced" or "behind");
        - a renamed or moved segment whose name shows newer entries than the log has;
        - each of the `rivals`;
        - a node that gets no changes, such as a spare, and so may be far behind its cluster.
        """
        reasons = {
            finding.file: finding.what
            for finding in (*self.stale, *self.damage)
            if finding.kind in ("misplaced", "behind")
        }
        if not isinstance(self.files, PackedFolder):
            for name in (*self.files.names(), *self.files.names_below()):
                segment = segment_in(name)
                if segment and segment.last > self.last and not is_read_by_nodes(name):
                    inspect = shell_command("dqshell", "inspect", self.place.shown)
                    reasons[name] = (
                        "dqlite ignores this file because of its name. But the file seems to have newer entries than "
                        f"the log. To examine the file, run `{inspect}`"
                    )
        reasons |= dict.fromkeys(
            self.rivals,
            f"dqshell reads only {self.place.shown}, because the two logs may have diverged at a recovery",
        )
        notices = [f"{name} is left out: {why}" for name, why in reasons.items()]
        return notices + caveats_if_left_behind(self.place, self.last_members)

    @property
    def last_members(self) -> tuple[StoredMember, ...]:
        """The members after the last entry; none if they are unknown."""
        return next((event.members for event in reversed(self.events) if event.members), self.members) or ()

    @property
    def certain_from(self) -> int:
        """The first entry whose old values are all known.

        That needs all pages as they were before the entry, so the log must begin with entry 1, or a snapshot must
        connect to it. Without either, the result is the entry after the last.
        """
        if self.first == 1:
            return 1
        bases = [snapshot.index for snapshot in self.snapshots if snapshot.index >= self.first - 1]
        return min(bases, default=self.last) + 1

    @property
    def follows_damage(self) -> bool:
        """Whether there are damaged entries before the first one. A finding whose `last` is 0 concerns no entry."""
        return any(0 < finding.last < self.first for finding in self.damage)

    def check_snapshots(self, context: str) -> None:
        """Raise InterfaceError, whose message begins with `context`, if a needed snapshot turned out to be damaged."""
        for finding in self.damage:
            if finding.file.startswith("snapshot"):
                advice = f"To see what can be done, run:\n  {shell_command('dqshell', 'inspect', self.place.shown)}"
                if isinstance(self.files, PackedFolder):
                    advice = (
                        "Move the damaged file out of the archive, and try again. dqshell then uses an older "
                        "snapshot, if there is one."
                    )
                raise InterfaceError(f"{context}, because {finding.file} is damaged", advice=advice)

    def segment_of(self, index: int) -> int:
        """Return the position in `segments`, `ends` and `times` of the segment with this entry."""
        return min(bisect_left(self.ends, index), len(self.ends) - 1)

    def bounds(self, index: int) -> tuple[float | None, float]:
        """Return the earliest and the latest time at which an entry was written. The earliest may be unknown."""
        segment = self.segment_of(index)
        if segment == 0 or not self.has_times:
            return None, self.times[segment]
        return self.times[segment - 1], self.times[segment]

    def may_have_come_late(self, index: int) -> bool:
        """Whether the cluster may have committed an entry before its `bounds`, which are about this node.

        A node that joins or returns begins a segment, and first gets the entries that it has missed.
        """
        batches = self._first_batches.get(self.segments[self.segment_of(index)])
        return batches is not None and index <= batches[-1].index and not isinstance(self.files, PackedFolder)

    @cached_property
    def has_times(self) -> bool:
        """Whether the files' times tell when the node wrote them. Copied files may all have the time of the copying."""
        return max(self.times) - min(self.times) > COPY_SECONDS

    @property
    def committed(self) -> int:
        """The last entry that was certainly committed."""
        transactions = ((event.index, event.frames.database) for event in self.events if event.frames)
        covered = max([snapshot.index for snapshot in self.snapshots], default=0)
        voters = sum(member.role == VOTER for member in self.last_members)
        return last_committed(transactions, covered, voters, self.last)

    def databases(self) -> Iterator[str]:
        """Yield the name of each database.

        Those that only the newest snapshot has come last, because it takes long to read it.
        """
        changed = dict.fromkeys(event.frames.database for event in self.events if event.frames)
        yield from changed
        sizes = SizeCollector()
        for snapshot in self.snapshots[-1:]:
            with suppress(Damaged, OSError), self.files.source(snapshot.file) as source:
                read_snapshot(source, sizes)
        yield from [name for name, size in sizes.bytes.items() if size and name not in changed]


@contextmanager
def open_log(place: DataPlace, is_lazy: bool = False) -> Iterator[Log]:
    """Read the log of a directory, whether its node runs or not.

    Its files stay readable inside the block. Raises Error.
    """
    with ExitStack() as stack:
        with explained("read", place.shown, sudo=True):
            log, _ = stack.enter_context(steady_reading(place.files, lambda files, _: Log(place, files, is_lazy)))
        yield log


@contextmanager
def open_newest(places: Sequence[DataPlace], is_lazy: bool = False) -> Iterator[Log]:
    """Open the newest of the logs in these directories, as `open_log` does.

    Raises ConfigurationError if they have parted at a recovery, because neither side is newer then.
    """
    newest, rivals = places[0], []
    if len(places) > 1:  # to compare, each log must be read once more
        newest = max(places, key=_last_entry)
        rivals = list(_rivals_of(newest, places))
    with open_log(newest, is_lazy) as log:
        log.rivals = rivals
        yield log


def _rivals_of(newest: DataPlace, places: Sequence[DataPlace]) -> Iterator[str]:
    """Yield the directories that may have parted from the newest. Raises ConfigurationError if their entries differ."""
    chosen = _describe(newest)
    for place in places:
        if place is newest or not (parting := find_parting(chosen, _describe(place))):
            continue
        # `is_guess` says that the logs do not overlap, so that no entry is known to differ.
        if not parting.is_guess:
            inspect = shell_command("dqshell", "inspect", *(one.shown for one in places))
            raise ConfigurationError(
                f"cannot choose between {place.shown} and {newest.shown}: their logs {parting}, so each may have "
                "changes that the other lacks",
                advice=f"Name only one directory. To see which changes only one of them has, run:\n  {inspect}",
            )
        yield place.shown


def _describe(place: DataPlace) -> DataDirectory:
    with (
        explained("read", place.shown, sudo=True),
        steady_reading(place.files, lambda files, _: read_directory(files)) as (directory, _),
    ):
        return directory


def caveats_about(place: DataPlace) -> list[str]:
    """The caveat that a directory may be far behind its cluster, if that applies. Reads its log. Raises Error."""
    if not may_be_left_behind(owner_of(place.files)):
        return []
    with open_log(place) as log:
        return caveats_if_left_behind(place, log.last_members)


def open_rest(log: Log, first: int | None = None) -> AbstractContextManager[Log]:
    """Open the same log again, up to its real end. `log` may stop earlier if it is only a part of an archive.

    A node's log is always read whole, so it is returned as it is. For an archive, the end is that of the run which
    `log` belongs to. The result has the entries from `first` on. Without `first`, it has only what is needed to rebuild
    the databases at that end.
    """
    files = log.files
    if not isinstance(files, PackedFolder):
        return nullcontext(log)
    end = next(run[-1].last for run in files.runs() if run[-1].last >= log.last)
    begin = end if first is None else first - 1  # the state before `first` has the old values of its rows
    rest = files.during(begin, end)
    return open_log(DataPlace(log.place.path, log.place.shown, rest), is_lazy=first is not None)


def _last_entry(place: DataPlace) -> tuple[int, int]:
    """Return the term and the index of a log's last entry. By these, Raft decides which log is newer."""
    with open_log(place) as log:
        return log.term, log.last


def elections(files: Folder, *, only_votes: bool = False) -> dict[int, float]:
    """The times at which this node has learned of the last elections, by term.

    That may be long afterwards, as when it joins or returns. With `only_votes`, it has voted in each.
    """
    times = {}
    # A node writes these two files in turn, so they tell of two elections at most.
    for name in METADATA:
        with suppress(OSError, Damaged), files.open(name) as file:
            metadata = decode_metadata(file.read(64))
            if metadata.vote or not only_votes:
                times[metadata.term] = files.modified(name)
    return times


def schema_changes(events: Sequence[LogEvent]) -> set[int]:
    """The entries that may have raised the version of a schema: by changing the schema, or by a VACUUM."""
    entries = set()
    versions: dict[str, int | None] = {}  # by database
    for event in events:
        if event.frames and event.version not in (None, versions.get(event.frames.database)):
            entries.add(event.index)
            versions[event.frames.database] = event.version
    return entries
