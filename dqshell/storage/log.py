"""Read a log from its segments the way a node does, but without changing anything."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from .damage import CutOff, Damaged, Finding, Loss, entries, finding
from .files import Folder
from .names import Chain, Closed
from .segments import (
    COMMAND,
    FIRST_BATCH,
    Batch,
    DamagedBatch,
    Entry,
    find_batch,
    read_batch,
    read_batches,
    read_command,
    read_format,
)
from .source import ByteSource

Take = Callable[[ByteSource, Entry], None]


_BEGIN = 16
"""Bytes of a batch, with two checksums, that hardly two batches have in common."""

_MOST_DAMAGED = 20
"""After this many damaged batches, the rest of a closed segment is not read."""


@dataclass(frozen=True)
class Segment:
    """A segment whose entries from `first` to `last` (inclusive) are readable. If `last` is less than `first`, there
    are none.

    They end at byte `end` of the file.
    """

    file: str
    closed: bool
    first: int
    last: int
    end: int


class LogReader:
    """Passes each entry to `take`, in order, until a required one cannot be read. The rest is only checked.

    Damage to entries that a snapshot covers does not end the log.
    """

    def __init__(self, files: Folder, chain: Chain, report: Callable[[Finding], None], take: Take) -> None:
        self.files = files
        self.chain = chain
        self.covered = chain.covered
        self.report = report
        self.take = take
        self.next = 0  # the index of the next entry
        self.term = 0  # the term of the last entry that was read
        self.ended = False  # whether a required entry could not be read
        self.segments: list[Segment] = []
        self.begins: dict[bytes, list[Segment]] = {}  # closed segments by the start of their first batch
        self.lost: Counter[str] = Counter()  # transactions after the end of the readable log, by database
        self.recognised = 0  # entries there of which we know what they are

    def loss(self, last: int, end: int) -> Loss | None:
        """What follows the entry `last`, up to which all can be read. `end`: the last one known from elsewhere."""
        end = max(end, self.next - 1)
        return Loss(last + 1, end, self.lost, end - last - self.recognised) if end > last else None

    def read(self) -> None:
        chain = self.chain
        self.ended = True  # do not take older entries
        for segment in chain.older:
            self.read_closed(segment)
        self.ended = False
        self.segments.clear()
        self.next = chain.first
        for segment in chain.used:
            self.read_closed(segment)
        if chain.cut_off:
            first, last = self.next, chain.cut_off[0].first - 1
            error = Damaged(f"{entries(first, last)} should come before it", 0, "gap")
            self.damaged(chain.cut_off[0].file, error, first, last)
        for segment in chain.cut_off:
            self.read_closed(segment)
        for file in chain.opened:
            self.read_open(file)
        if not self.ended and self.next <= self.covered:
            last_one = self.segments[-1]
            what = f"the log ends with entry {self.next - 1}, before the snapshot's {self.covered}"
            self.damaged(last_one.file, Damaged(what, last_one.end, "behind"), self.next, self.covered)

    def damaged(self, file: str, error: Damaged | OSError, first: int, last: int) -> None:
        """Report damage that makes the entries from `first` to `last` unreadable."""
        self.report(finding(file, error, first, last))
        if last > self.covered:
            self.ended = True

    def read_closed(self, segment: Closed) -> None:
        """Read a closed segment. It has no free space, and as many entries as its name says."""
        self.next = segment.first
        at = 0
        begin = b""
        try:
            with self.files.source(segment.file) as source:
                size = source.size
                if not size:
                    raise Damaged("the file is empty", 0, "empty")
                read_format(source)
                at = FIRST_BATCH
                begin = source.read(at, _BEGIN)
                damaged = 0
                while at < size:
                    try:
                        batch = read_batch(source, at)
                    except DamagedBatch as error:
                        damaged += 1
                        if damaged > _MOST_DAMAGED:
                            raise Damaged("so much is damaged that the rest was not read", at) from None
                        batch = error.batch
                        self.damaged(segment.file, error, self.next, self.next + batch.count - 1)
                    self.take_all(segment.file, source, batch)
                    at = batch.end
                if self.next != segment.last + 1:
                    count = self.next - segment.first
                    raise Damaged(f"{count} entries instead of {segment.last - segment.first + 1}", size)
        except (Damaged, OSError) as error:
            self.damaged(segment.file, error, min(self.next, segment.last), segment.last)
        self.segments.append(Segment(segment.file, True, segment.first, self.next - 1, at))
        self.next = segment.last + 1
        if begin:
            self.begins.setdefault(begin, []).append(self.segments[-1])

    def take_all(self, file: str, source: ByteSource, batch: Batch) -> None:
        for entry in batch.entries(self.next):
            if self.ended:
                self.lose(source, entry)
                continue
            self.term = entry.term
            try:
                self.take(source, entry)
            except Damaged as error:
                self.damaged(file, error, entry.index, entry.index)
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

        A node drops everything from the first damaged batch on: an incomplete write, but also undamaged batches after
        it. A node that was merely killed leaves neither.
        """
        first, at = self.next, 0
        try:
            with self.files.source(file) as source:
                if not source.size or (source.size >= FIRST_BATCH and source.only_zeros(0)):
                    return
                read_format(source)
                if twin := self.closed_copy_of(source):
                    self.report(finding(file, Damaged(f"{twin} has the same entries", FIRST_BATCH, "overlap")))
                    return
                at = FIRST_BATCH
                for batch in read_batches(source):
                    self.take_all(file, source, batch)
                    at = batch.end
                if not source.only_zeros(at):
                    raise Damaged("something follows the last entry", at)
        except (Damaged, OSError) as error:
            self.segments.append(Segment(file, False, first, self.next - 1, at))
            begin, has_ended, self.ended = self.next, self.ended, True
            if isinstance(error, (OSError, CutOff)):
                self.next += 1
            else:
                self.count_rest(file, error)
            self.ended = has_ended
            self.damaged(file, error, begin, self.next - 1)
            return
        self.segments.append(Segment(file, False, first, self.next - 1, at))

    def count_rest(self, file: str, error: Damaged) -> None:
        """Count the entries of an open segment from the first damaged one on."""
        with suppress(Damaged, OSError), self.files.source(file) as source:
            if isinstance(error, DamagedBatch):
                self.take_all(file, source, error.batch)
                at = error.batch.end
            else:
                self.next += 1
                at = find_batch(source, error.at + 8, self.term)
            for batch in read_batches(source, at):
                self.take_all(file, source, batch)

    def closed_copy_of(self, source: ByteSource) -> str:
        """The closed segment that contains the entries of an open one, or "".

        If the files of a running node are copied, a segment may be copied twice: while it was open, and after it was
        closed.
        """
        for segment in self.begins.get(source.read(FIRST_BATCH, _BEGIN), ()):
            with self.files.source(segment.file) as closed:
                here, there = _begins(source), _begins(closed)
                # Transactions may repeat each other. But not all do.
                if here == there[: len(here)] and 1 in map(Counter(there).__getitem__, here):
                    return segment.file
        return ""


def _begins(source: ByteSource) -> list[bytes]:
    """What tells the batches of a segment apart, up to a damaged one."""
    found: list[bytes] = []
    with suppress(Damaged):
        found.extend(source.read(batch.at, _BEGIN) for batch in read_batches(source))
    return found
