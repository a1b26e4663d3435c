"""List the entries of one file, whatever its name is and whether or not it belongs to the log.

To decide which files form the log (chain.py), or what the log lacks (left_out.py), the entries of different files must
be compared. So each entry gets a Fingerprint. A node writes entries in batches that share a checksum (see segments.py).
If only the data of a batch is damaged, its entries become None, and the later ones keep their positions:

    batches in the file     [a]  [b, c: wrong checksum]  [d]
    SegmentContents.items    a    None, None              d
    SegmentContents.sound    a
"""

from contextlib import suppress
from dataclasses import dataclass, field
from itertools import takewhile
from typing import NamedTuple

from .damage import Damaged, is_about_this_process
from .folders import Folder
from .segments import COMMAND, FIRST_BATCH_OFFSET, DamagedBatch, Entry, read_batch, read_command, read_format
from .source import ByteSource

MAX_DAMAGED_BATCHES = 20
"""If a segment has more damaged batches than this, the rest of it is not read."""


class Fingerprint(NamedTuple):
    """Tells an entry from others: its term, and a checksum of its data."""

    term: int
    sum: int


@dataclass(frozen=True)
class ReadEntry:
    """A sound entry of a file, with what is needed to compare it with others."""

    entry: Entry
    fingerprint: Fingerprint
    database: str | None  # the one that it changes; None if it is no transaction
    header: bytes = b""  # the database's SQLite header, if the entry writes page 1


@dataclass
class SegmentContents:
    """What can be read of one file if it is taken for a segment."""

    items: list[ReadEntry | None] = field(default_factory=list)  # its entries in order; None for each damaged one
    error: Damaged | OSError | None = None  # the first error; the zeros at the end of an open segment cause one
    size: int = 0  # in bytes
    is_blank: bool = False  # the file has only zeros, or nothing

    @property
    def sound(self) -> list[ReadEntry]:
        """The entries before the first damaged one."""
        return [item for item in takewhile(bool, self.items) if item]


def fingerprint(source: ByteSource, entry: Entry) -> Fingerprint:
    """Compute the fingerprint of an entry in this file."""
    return Fingerprint(entry.term, source.quick_sum(entry.at, entry.at + entry.size))


def read_contents(files: Folder, name: str) -> SegmentContents:
    """Read a file as a segment. Raises OSError only if this process lacks the permission, descriptors or memory."""
    contents = SegmentContents()
    try:
        with files.source(name) as source:
            contents.size = source.size
            contents.is_blank = source.only_zeros(0)
            read_format(source)
            _read_batches(source, contents)
    except (Damaged, OSError) as error:
        if is_about_this_process(error):
            raise
        contents.error = contents.error or error
    return contents


def _read_batches(source: ByteSource, contents: SegmentContents) -> None:
    """Add the entries of all batches to `contents`. Their indexes are unknown, so each batch is numbered from 0."""
    offset = FIRST_BATCH_OFFSET
    damaged = 0
    while damaged <= MAX_DAMAGED_BATCHES:
        try:
            batch = read_batch(source, offset)
            contents.items += [_read_item(source, entry) for entry in batch.entries(0)]
        except DamagedBatch as error:
            # Its header is sound, and tells how many entries are lost and where the next batch begins.
            batch = error.batch
            contents.items += [None] * batch.count
            contents.error = contents.error or error
            damaged += 1
        offset = batch.end
        if offset == source.size:
            break


def _read_item(source: ByteSource, entry: Entry) -> ReadEntry:
    database, header = None, b""
    if entry.type == COMMAND:
        with suppress(Damaged):
            if frames := read_command(source, entry):
                database, header = frames.database, frames.header(source)
    return ReadEntry(entry, fingerprint(source, entry), database, header)
