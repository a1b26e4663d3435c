"""Read a log from its segments the way a node does, but without changing anything.

chain.py chooses the segments. LogReader numbers their entries, checks them, and passes each to a callback, for
`read_directory`, `history` and `archive`. An entry builds on those before it, so the readable log ends at the first
damaged entry that is needed. Later ones are only counted, to tell the user what is lost. With a snapshot up to entry
100, and segments up to entry 200:

    entry 90 is damaged     the damage is reported, and reading goes on, because the snapshot "covers" that entry
    entry 130 is damaged    the log ends with entry 129, and `loss` returns the entries 130 to 200

Within a segment, entries are stored in batches, each of which has its own checksums (see segments.py).
"""

import sys
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from .chain import Chain
from .damage import CutOff, Damaged, FileFinding, LostEntries, entries, finding
from .file_entries import MAX_DAMAGED_BATCHES
from .folders import Folder
from .names import ClosedSegment
from .repeats import RepeatFinder
from .segments import (
    COMMAND,
    FIRST_BATCH_OFFSET,
    DamagedBatch,
    Entry,
    EntryBatch,
    find_batch,
    read_batch,
    read_batches,
    read_command,
    read_format,
)
from .source import ByteSource

type Take = Callable[[ByteSource, Entry], None]


@dataclass(frozen=True)
class Segment:
    """The readable part of a segment's file."""

    file: str
    closed: bool
    first: int  # the index of its first entry
    last: int  # the index of its last one; less than `first` if there is none
    end: int  # the offset in the file at which they end
    skipped: int = 0  # entries before them in the file, which an earlier segment has, too


class LogReader:
    """Passes each entry to `take`, in order, until a needed entry cannot be read. Later entries are only checked.

    An entry is needed unless the snapshot covers it. Damage to covered entries goes to `report` all the same.
    """

    def __init__(self, files: Folder, chain: Chain, report: Callable[[FileFinding], None], take: Take) -> None:
        self.files = files
        self.chain = chain
        self.covered = chain.covered  # the index of the last entry that a snapshot covers
        self.report = report
        self.take = take
        self.next = 0  # the index of the next entry
        self.term = 0  # the term of the last entry that was read
        self.ended = False  # while True, entries do not go to `take`; it stays True once a needed entry is lost
        self.segments: list[Segment] = []  # the segments that were read, apart from `chain.older`
        self.before: list[Segment] = []  # the segments of `chain.older`
        self.file = ""  # the segment that is being read
        self.repeats = RepeatFinder(files)
        self.lost: Counter[str] = Counter()  # transactions after the end of the readable log, by database
        self.recognised = 0  # how many entries after the end of the readable log could be decoded
        self.may_go_on = False  # whether an open segment has an unknown number of further entries

    def loss(self, last: int, end: int) -> LostEntries | None:
        """The entries after `last`, the last readable one; None if there are none.

        `end` is the last index that is known from elsewhere, such as the name of a snapshot; 0 if there is none.
        """
        end = max(end, self.next - 1)
        if end <= last:
            return None
        return LostEntries(last + 1, end, self.lost, unknown=end - last - self.recognised, may_go_on=self.may_go_on)

    def read(self) -> None:
        """Read all segments of the chain in their order, and report their damage. The chain has these groups:

        older     closed segments before a gap that a snapshot covers; they are only checked
        used      the closed segments of the log
        cut_off   closed segments after a gap that no snapshot covers; their entries are lost
        opened    the open segments, which follow the closed ones
        unplaced  open segments that do not follow them, so that the indexes of their entries are unknown
        """
        chain = self.chain
        self.ended = True  # do not take older entries
        for segment in chain.older:
            self.read_closed(segment)
        self.ended = False
        self.before, self.segments = self.segments, []
        self.next = chain.first
        for segment in chain.used:
            self.read_closed(segment)
        if chain.cut_off:
            first, last = self.next, chain.cut_off[0].first - 1
            error = Damaged(f"{entries(first, last)} should come before this file, but cannot be found", 0, "gap")
            self.damaged(chain.cut_off[0].file, error, first, last)
        for segment in chain.cut_off:
            self.read_closed(segment)
        for file in chain.opened:
            self.read_open(file)
        for file in chain.unplaced:
            what = "a closed segment before this file is missing, or this file is from an older copy"
            self.report(FileFinding(file, "behind", what))

    def damaged(self, file: str, error: Damaged | OSError, first: int, last: int) -> None:
        """Report damage that makes the entries from `first` to `last` unreadable."""
        self.report(finding(file, error, first, last))
        if last > self.covered:
            self.ended = True

    def read_closed(self, segment: ClosedSegment) -> None:
        """Read a closed segment, and report its damage.

        Unlike an open segment, it has no zeros at its end. It is damaged if it has more or fewer entries than its name
        says.

        `segment` may be only a part of its file: `skipped` entries come before the part, and if it `is_cut`, more
        entries follow it.
        """
        self.file, self.next = segment.file, segment.first - segment.skipped
        # Surplus entries in the last closed segment are still taken, because the open segments continue after them.
        is_last_closed = segment in self.chain.used[-1:] and not self.chain.cut_off
        last = sys.maxsize if is_last_closed else segment.last
        offset = 0
        try:
            with self.files.source(segment.file) as source:
                size = source.size
                if not size:
                    raise Damaged("the file is empty", 0, "empty")
                read_format(source)
                offset = FIRST_BATCH_OFFSET
                damaged = 0
                while offset < size and not (segment.is_cut and self.next > segment.last):
                    try:
                        batch = read_batch(source, offset)
                    except DamagedBatch as error:
                        damaged += 1
                        if damaged > MAX_DAMAGED_BATCHES:
                            raise Damaged("so much is damaged that the rest was not read", offset) from None
                        batch = error.batch
                        if self.next + batch.count > segment.first:  # damage to skipped entries does not matter
                            self.damaged(segment.file, error, self.next, self.next + batch.count - 1)
                    self.take_all(source, batch, segment.first, last)
                    offset = batch.end
                if self.next != segment.last + 1 and not segment.is_cut:
                    first = segment.first - segment.skipped
                    raise Damaged(
                        f"the file has {self.next - first} entries instead of {segment.last - first + 1}", size
                    )
        except (Damaged, OSError) as error:
            if self.next > segment.last:  # all entries were read
                self.report(finding(segment.file, error))
            else:
                self.damaged(segment.file, error, max(self.next, segment.first), segment.last)
        last = min(self.next - 1, last)
        self.segments.append(Segment(segment.file, True, segment.first, last, offset, segment.skipped))
        self.next = max(last, segment.last) + 1

    def take_all(self, source: ByteSource, batch: EntryBatch, first: int = 0, last: int = sys.maxsize) -> None:
        """Pass on the entries of a batch, if they are between `first` and `last`."""
        self.repeats.add(self.file, batch)
        for entry in batch.entries(self.next):
            if not first <= entry.index <= last:
                continue
            if self.ended:
                self.lose(source, entry)
                continue
            self.term = entry.term
            try:
                self.take(source, entry)
            except Damaged as error:
                self.damaged(self.file, error, entry.index, entry.index)
        self.next += batch.count

    def lose(self, source: ByteSource, entry: Entry) -> None:
        """Count an entry that follows the end of the readable log."""
        if entry.index <= self.covered:
            return
        self.recognised += 1
        if entry.type == COMMAND:
            try:
                if frames := read_command(source, entry):
                    self.lost[frames.database] += 1
            except Damaged:
                self.recognised -= 1

    def read_open(self, file: str) -> None:
        """Read an open segment. It was allocated in advance, so zeros follow the last batch.

        A node drops everything from the first damaged batch on, whether that is only an incomplete last write, or
        undamaged batches follow it. So any damage is reported, and the entries from there on are counted as lost.
        """
        self.file = file
        first = self.next
        offset = 0
        skipped = 0
        try:
            with self.files.source(file) as source:
                is_unused = source.size >= FIRST_BATCH_OFFSET and source.only_zeros(0)
                if is_unused or not source.size:
                    return
                read_format(source)
                log = [segment.file for segment in (*self.before, *self.segments) if segment.last >= segment.first]
                if repeat := self.repeats.find(file, source, log):
                    what = f"it repeats {repeat.count} of the entries from {repeat.file} on"
                    self.report(FileFinding(file, "overlap", what, FIRST_BATCH_OFFSET))
                    if not repeat.goes_on:  # it has no entries that continue the log
                        return
                    skipped = repeat.count
                    self.next -= skipped
                offset = FIRST_BATCH_OFFSET
                for batch in read_batches(source):
                    self.take_all(source, batch, first)
                    offset = batch.end
                if not source.only_zeros(offset):
                    raise Damaged("something follows the last entry", offset)
        except (Damaged, OSError) as error:
            self.segments.append(Segment(file, False, first, self.next - 1, offset, skipped))
            begin = self.next
            has_ended = self.ended
            self.ended = True  # so that the remaining entries are counted, and not taken
            if isinstance(error, (OSError, CutOff)):  # the rest of the file is unreadable or missing
                self.next += 1  # count one lost entry, because their number is unknown
                self.may_go_on = True
            else:
                self.count_rest(file, error)
            self.ended = has_ended
            self.damaged(file, error, begin, self.next - 1)
            return
        self.segments.append(Segment(file, False, first, self.next - 1, offset, skipped))

    def count_rest(self, file: str, error: Damaged) -> None:
        """Count the entries of an open segment from the first damaged one on."""
        with suppress(Damaged, OSError), self.files.source(file) as source:
            if isinstance(error, DamagedBatch):
                self.take_all(source, error.batch)
                offset = error.batch.end
            else:
                self.next += 1  # the damaged batch counts as one entry
                # Without a sound header, the length of the batch is unknown. So search for the next one.
                offset = find_batch(source, error.at + 8, self.term)
            for batch in read_batches(source, offset):
                self.take_all(source, batch)
