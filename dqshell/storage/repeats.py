"""Recognise an open segment that repeats entries of the log.

The name of an open segment does not say which entries it has. If it comes from an older copy, or was copied once while
it was open and again when it was closed, a node applies its entries a second time.

But transactions may repeat each other, too, byte for byte. So equal entries count only if chance hardly explains them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice

from .contents import Fingerprint, read_contents
from .damage import Damaged
from .files import Folder
from .segments import Batch, read_batches
from .source import ByteSource

_PAGE = 512  # bytes; a smaller batch has no transaction
_TRIED = 8  # batches at the beginning of an open segment that are looked up
_ENOUGH = 4  # equal entries, each of which the log has only once


@dataclass(frozen=True)
class Repeat:
    """The first `count` entries of an open segment are in the log already, from the segment `file` on.

    `goes_on`: they are the last ones of the log, and the segment's other entries follow them.
    """

    file: str
    count: int
    goes_on: bool


class Repeats:
    """Remembers the batches of a log by their checksums. Only if one occurs again, entries are compared."""

    def __init__(self, files: Folder) -> None:
        self._files = files
        self._seen: dict[int, str] = {}  # the last file with each batch

    def add(self, file: str, batch: Batch) -> None:
        self._seen[batch.crc] = file

    def find(self, name: str, source: ByteSource, log: Sequence[str]) -> Repeat | None:
        """Compare an open segment with the `log`: the segments before it."""
        file = self._similar(source)
        if file not in log:
            return None
        own = self._fingerprints(name)
        known: list[Fingerprint] = []
        starts: dict[int, str] = {}
        end = 0  # of the similar file
        for other in log[max(log.index(file) - 1, 0) :]:
            if end and len(known) > end + len(own):
                break
            starts[len(known)] = other
            known += self._fingerprints(other)
            end = len(known) if other == file else end
        times = Counter(known)
        anchor = next((at for at, one in enumerate(own[:_TRIED]) if times[one] == 1), None)
        begin = -1 if anchor is None else known.index(own[anchor]) - anchor
        if begin < 0:
            return None
        pairs = list(zip(own, known[begin:], strict=False))
        count = next((at for at, (one, other) in enumerate(pairs) if one != other), len(pairs))
        unique = sum(times[one] == 1 for one in own[:count])
        if begin in starts and count == len(own):
            return Repeat(starts[begin], count, goes_on=False)
        # In a cycle of transactions, the same entry comes before both.
        if unique < _ENOUGH or (begin and known[begin - 1] == self._fingerprints(log[-1])[-1]):
            return None
        return Repeat(file, count, goes_on=count < len(own) and begin + count == len(known))

    def _similar(self, source: ByteSource) -> str:
        """The segment that has one of the first batches of this one, too; or ""."""
        with suppress(Damaged):
            for batch in islice(read_batches(source), _TRIED):
                if batch.end - batch.at > _PAGE and batch.crc in self._seen:
                    return self._seen[batch.crc]
        return ""

    def _fingerprints(self, name: str) -> list[Fingerprint]:
        """Those of a file's entries. Damaged ones get one that no entry has."""
        return [item.fingerprint if item else Fingerprint(0, 0) for item in read_contents(self._files, name).items]
