"""Recognise an open segment that repeats entries of the log.

The name of an open segment does not say which entries it has. If it comes from an older copy, or was copied once while
it was open and again when it was closed, a node applies its entries a second time.

But a program may also write the same transaction again and again, byte for byte. So equal entries count as a repeat
only if chance hardly explains them. With a letter for each entry:

    closed segment    open segment    result
    A B C D E         A B C           a repeat: it begins where a segment begins, and has nothing else
    A B C D E         B C D E F       a repeat: B to E match, and each occurs only once in the log. F is new
    A B A B A         B A B           no repeat: the log has each of these entries several times

log.py reports a repeat as damage, and skips its entries.

A *batch* is a group of entries that a node has written at once, with one checksum.
"""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice

from .damage import Damaged
from .file_entries import Fingerprint, read_contents
from .folders import Folder
from .segments import EntryBatch, read_batches
from .source import ByteSource

_MIN_PAGE_BYTES = 512  # a smaller batch has no transaction
_MAX_TRIED_BATCHES = 8  # batches at the beginning of an open segment that are looked up
_MIN_EQUAL_ENTRIES = 4  # equal entries, each of which the log has only once


@dataclass(frozen=True)
class RepeatedPart:
    """The beginning of an open segment that is in the log already."""

    file: str  # the segment of the log from which on these entries are there
    count: int  # how many entries are repeated
    goes_on: bool  # they are the last ones of the log, and the other entries of the open segment follow them


class RepeatFinder:
    """Remembers the batches of a log by their checksums. Only if one occurs again, entries are compared."""

    def __init__(self, files: Folder) -> None:
        self._files = files
        self._seen: dict[int, str] = {}  # the last file with each batch

    def add(self, file: str, batch: EntryBatch) -> None:
        """Remember that this file of the log has this batch."""
        self._seen[batch.crc] = file

    def find(self, name: str, source: ByteSource, log: Sequence[str]) -> RepeatedPart | None:
        """The part of the open segment `name` that repeats entries of the `log`; None if there is none.

        `log` has the names of the segments before it. `own` are the open segment's entries, and `known` those of the
        log around the place that it seems to repeat. The match starts at `known[begin]`, and has `count` entries.
        """
        file = self._similar_segment(source)
        if file not in log:
            return None
        own = self._fingerprints(name)
        known, starts = self._entries_around(file, log, len(own))
        occurrences = Counter(known)

        # Align both lists at an entry that the log has only once.
        anchor = next((place for place, entry in enumerate(own[:_MAX_TRIED_BATCHES]) if occurrences[entry] == 1), None)
        if anchor is None:
            return None
        begin = known.index(own[anchor]) - anchor
        if begin < 0:
            return None
        pairs = list(zip(own, known[begin:], strict=False))
        count = next((place for place, (ours, theirs) in enumerate(pairs) if ours != theirs), len(pairs))

        # The first case in the table at the top: the open segment is an earlier copy of a segment of the log.
        if begin in starts and count == len(own):
            return RepeatedPart(starts[begin], count, goes_on=False)
        if sum(occurrences[entry] == 1 for entry in own[:count]) < _MIN_EQUAL_ENTRIES:
            return None
        # If the entry before the match equals the log's last entry, a program is only repeating a cycle of writes.
        if begin and known[begin - 1] == self._fingerprints(log[-1])[-1]:
            return None
        return RepeatedPart(file, count, goes_on=count < len(own) and begin + count == len(known))

    def _entries_around(self, file: str, log: Sequence[str], count: int) -> tuple[list[Fingerprint], dict[int, str]]:
        """The entries of the log from the segment before `file` on, until more than `count` follow that file.

        Also returns the names of these segments, by the place of their first entry in the list.
        """
        known: list[Fingerprint] = []
        starts: dict[int, str] = {}
        end = 0  # of `file` in the list
        for segment in log[max(log.index(file) - 1, 0) :]:
            if end and len(known) > end + count:
                break
            starts[len(known)] = segment
            known += self._fingerprints(segment)
            if segment == file:
                end = len(known)
        return known, starts

    def _similar_segment(self, source: ByteSource) -> str:
        """The name of a segment of the log that has one of the first batches of `source`, too; or ""."""
        with suppress(Damaged):
            for batch in islice(read_batches(source), _MAX_TRIED_BATCHES):
                if batch.end - batch.at > _MIN_PAGE_BYTES and batch.crc in self._seen:
                    return self._seen[batch.crc]
        return ""

    def _fingerprints(self, name: str) -> list[Fingerprint]:
        """The fingerprints of a file's entries. A damaged entry gets one that no sound entry has."""
        return [item.fingerprint if item else Fingerprint(0, 0) for item in read_contents(self._files, name).items]
