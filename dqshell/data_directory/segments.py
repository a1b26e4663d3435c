"""Read and write segments, the files with the entries of the log.

This is the lowest layer of reading a log: it decodes the bytes of one file, and log.py joins the files. A segment
consists of batches, which are the entries that a node wrote at once. An entry is a command, a list of members
(configuration.py), or a barrier without content. The formats are those of dqlite's src/raft/uv_segment.c, uv_encoding.c
and src/command.c:

    file     u64 format, then batches without gaps
    batch    u32 CRC of the header (from the number of entries on), u32 CRC of the data,
             u64 number of entries; for each: u64 term, u8 type, 3 unused, u32 size of its data; then all data
    command  u8 format, u8 type, 6 unused; then for type 2: name of the database (text, padded), u64 transaction,
             u32 truncate, u8 commit, 3 unused, u32 number of pages, u16 size of a page, 2 unused, u64 number of each
             page, the pages

A closed segment has no free space. An open one was allocated in advance, so zeros follow its last batch. Only commands
of type 2 change anything: they have the pages of one transaction, which dqlite calls "frames". An INSERT that changes
the pages 1 and 5 of the database shop is read as Frames with `database` "shop" and `numbers` [1, 5].
"""

import sys
from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from struct import Struct

from .damage import CutOff, Damaged
from .header import HEADER_SIZE
from .source import PIECE_BYTES, ByteSource, checksum

FORMAT = 1
FIRST_BATCH_OFFSET = 8
"""The offset of a segment's first batch."""

COMMAND, BARRIER, CONFIGURATION = 1, 2, 3
"""The types of entries: pages for a database; nothing; the members."""

MAX_BATCH_ENTRIES = 262144
"""The most entries in a batch."""

_PREAMBLE = Struct("<IIQ")  # the start of a batch: both CRCs, and the number of entries
_HEADER = Struct("<QB3xI")  # of one entry: its term, type and size

_OPEN, _FRAMES, _CHECKPOINT = 1, 2, 4  # types of commands; they go from 1 to 4, and only _FRAMES has pages
_COMMAND_HEAD_BYTES = 1024  # bytes that are read first; the longest name fits into them
_FIELDS = Struct("<QIB3xIHxx")  # of a command: transaction, truncate, commit, number of pages, size of a page


@dataclass(frozen=True)
class Entry:
    """An entry of the log, and where its data is in a segment."""

    index: int
    term: int
    type: int  # COMMAND, BARRIER or CONFIGURATION
    at: int  # the offset of its data in the file
    size: int  # of its data, in bytes


class EntryBatch:
    """Entries that were written together, and share their checksums."""

    __slots__ = ("_headers", "at", "count", "crc", "end")

    def __init__(self, at: int, headers: bytes, end: int, crc: int) -> None:
        self.at = at  # its offset in the file
        self.crc = crc  # of the data of its entries
        self.count = len(headers) // _HEADER.size  # the number of its entries
        self.end = end  # the offset after it
        self._headers = headers

    def entries(self, first: int) -> Iterator[Entry]:
        """Yield the entries, numbered from `first` on."""
        offset = self.at + _PREAMBLE.size + len(self._headers)
        for index, (term, type, size) in enumerate(_HEADER.iter_unpack(self._headers), first):
            yield Entry(index, term, type, offset, size)
            offset += size


class DamagedBatch(Damaged):
    """The data of a `batch` is damaged; its header is not."""

    def __init__(self, what: str, batch: EntryBatch) -> None:
        super().__init__(what, batch.at)
        self.batch = batch


def read_format(source: ByteSource) -> None:
    """Check the beginning of a segment. Raises Damaged."""
    form = int.from_bytes(source.read(0, FIRST_BATCH_OFFSET), "little")
    if form != FORMAT:
        raise Damaged(f"the file has format {form} instead of {FORMAT}", 0, "format")


def may_be_segment(head: bytes) -> bool:
    """Whether a file that begins with these bytes may be a segment with entries."""
    if len(head) < FIRST_BATCH_OFFSET + _PREAMBLE.size or int.from_bytes(head[:FIRST_BATCH_OFFSET], "little") != FORMAT:
        return False
    _, _, count = _PREAMBLE.unpack_from(head, FIRST_BATCH_OFFSET)
    return bool(0 < count <= MAX_BATCH_ENTRIES)


def read_batch(source: ByteSource, offset: int) -> EntryBatch:
    """Read the batch at this offset. Raises Damaged: CutOff if the file ends too early, DamagedBatch if only its data
    is damaged."""
    batch = read_batch_header(source, offset)
    if source.checksum(offset + _PREAMBLE.size + batch.count * _HEADER.size, batch.end) != batch.crc:
        raise DamagedBatch("the checksum of an entry's data is wrong", batch)
    return batch


def read_batch_header(source: ByteSource, offset: int) -> EntryBatch:
    """As `read_batch`, but the data is neither read nor checked."""
    header_crc, data_crc, count = _PREAMBLE.unpack(source.read(offset, _PREAMBLE.size))
    if not 0 < count <= MAX_BATCH_ENTRIES:
        raise Damaged(f"a header announces an impossible number of entries ({count})", offset)
    headers = source.read(offset + _PREAMBLE.size, count * _HEADER.size)
    if checksum(count.to_bytes(8, "little") + headers) != header_crc:
        raise Damaged("the checksum of an entry's header is wrong", offset)
    data_offset = offset + _PREAMBLE.size + len(headers)
    end = data_offset + sum(size for _, _, size in _HEADER.iter_unpack(headers))
    if end > source.size:
        missing = end - source.size
        raise CutOff(f"the file is cut off, and lacks at least {missing} bytes", offset, missing)
    return EntryBatch(offset, headers, end, data_crc)


def goes_on(source: ByteSource, offset: int) -> bool:
    """Whether an open segment has another batch at this byte, possibly damaged. Zeros follow the last one."""
    return offset < source.size and any(source.read(offset, min(_PREAMBLE.size, source.size - offset)))


def read_batches(source: ByteSource, offset: int = FIRST_BATCH_OFFSET) -> Iterator[EntryBatch]:
    """Yield the batches of a segment from this offset on. Raises Damaged."""
    while goes_on(source, offset):
        batch = read_batch(source, offset)
        yield batch
        offset = batch.end


def end_of_batches(source: ByteSource) -> int:
    """The offset after the last complete batch of an open segment that a node is filling; 0 if there is none.

    A damaged batch at the end is left out, because the node may be writing it now. If an undamaged batch follows it,
    the damaged one is read again. If it is still damaged then, the size of the file is returned, so that the caller
    meets the damage.
    """
    offset, term = FIRST_BATCH_OFFSET, 0
    with suppress(CutOff):  # the node has just closed the segment, and cut it to its length
        while goes_on(source, offset):
            try:
                batch = read_batch(source, offset)
            except Damaged as error:
                if isinstance(error, DamagedBatch):  # its header has the term, which may be a new one
                    term = next(error.batch.entries(0)).term
                if find_batch(source, offset + 8, term) == source.size:  # no undamaged batch follows
                    return offset
                source.forget()
                try:
                    batch = read_batch(source, offset)  # by now, the node may have written it, and others
                except Damaged:
                    return source.size
            offset = batch.end
            term = next(batch.entries(0)).term
    return offset if offset > FIRST_BATCH_OFFSET else 0


def find_batch(source: ByteSource, offset: int, term: int) -> int:
    """The offset of the next undamaged batch whose first entry has this term; the end of the file if there is none."""
    if not term:
        return source.size
    # The term of the first entry follows the preamble of a batch, and batches begin at multiples of 8.
    wanted = term.to_bytes(8, "little")
    while offset < source.size:
        piece = source.read(offset, min(PIECE_BYTES, source.size - offset))
        match = piece.find(wanted)
        while match >= 0:
            begin = offset + match - _PREAMBLE.size
            if begin % 8 == 0 and begin >= FIRST_BATCH_OFFSET:
                with suppress(Damaged):
                    return read_batch(source, begin).at
            match = piece.find(wanted, match + 1)
        offset += max(len(piece) - 7, 8)  # the pieces overlap, in case the term lies across their border
    return source.size


def encode_segment(entries: Iterable[tuple[int, int, bytes]]) -> bytes:
    """Encode a closed segment with one batch. `entries`: term, type and data of each; the data is padded with zeros."""
    headers = []
    data = bytearray()
    for term, type, content in entries:
        padding = bytes(-len(content) % 8)
        headers.append((term, type, len(content) + len(padding)))
        data += content + padding
    return encode_head(headers, checksum(bytes(data))) + data


def encode_head(headers: Sequence[tuple[int, int, int]], crc: int) -> bytes:
    """Encode the start of a closed segment with one batch. The data of all entries follows; `crc` is its checksum.

    `headers`: term, type and size of each entry. Sizes are multiples of 8.
    """
    head = len(headers).to_bytes(8, "little") + b"".join([_HEADER.pack(*header) for header in headers])
    return FORMAT.to_bytes(8, "little") + checksum(head).to_bytes(4, "little") + crc.to_bytes(4, "little") + head


@dataclass(slots=True)  # a log has one for each entry, and a frozen one takes much longer to make
class Frames:
    """A transaction: whole pages, which replace the old ones.

    `numbers` count from 1. The first page is at byte `at` of the segment's file, and the others follow. If a number
    occurs twice, the later page is valid.
    """

    database: str
    page_size: int
    numbers: Sequence[int]
    at: int

    def page(self, source: ByteSource, place: int) -> bytes:
        """Read one of the pages from the segment. `place` is the position of its number in `numbers`."""
        return source.read(self.at + place * self.page_size, self.page_size)

    def header(self, source: ByteSource) -> bytes:
        """Read the header of the database; empty if the transaction does not write the first page."""
        if 1 not in self.numbers:
            return b""
        return source.read(self.at + self.numbers.index(1) * self.page_size, min(HEADER_SIZE, self.page_size))


def read_command(source: ByteSource, entry: Entry) -> Frames | None:
    """Read a command. Returns None if it changes nothing. Raises Damaged."""
    head = source.read(entry.at, min(entry.size, _COMMAND_HEAD_BYTES))
    if len(head) < 8 or head[0] != FORMAT or not _OPEN <= head[1] <= _CHECKPOINT:
        raise Damaged("an entry has an unknown command", entry.at, "format")
    if head[1] != _FRAMES:
        return None
    nul = head.find(0, 8)
    offset = (nul + 8) & -8  # the name is padded to a multiple of 8 bytes
    if nul < 0 or offset + _FIELDS.size > len(head):
        raise CutOff("a command is too short", entry.at)
    _, _, commit, count, size = _FIELDS.unpack_from(head, offset)
    if not commit:
        raise Damaged("an entry has only a part of a transaction, as only dqlite 0.x wrote it", entry.at, "format")
    size = size or 1 << 16  # 65536 does not fit into the field, and is written as 0
    offset += _FIELDS.size
    if offset + count * (8 + size) != entry.size:
        raise Damaged("a command does not have the size that it says", entry.at)
    numbers = array("Q", source.read(entry.at + offset, 8 * count))
    if sys.byteorder == "big":
        numbers.byteswap()
    return Frames(head[8:nul].decode("utf-8", "surrogateescape"), size, numbers, entry.at + offset + 8 * count)


def encode_frames(database: str, pages: Mapping[int, bytes]) -> bytes:
    """The command of a transaction that writes these pages, by number."""
    name = database.encode("utf-8", "surrogateescape") + b"\0"
    size = len(next(iter(pages.values())))
    head = bytes([FORMAT, _FRAMES]) + bytes(6) + name + bytes(-len(name) % 8)
    head += _FIELDS.pack(0, 0, 1, len(pages), size % (1 << 16))
    return b"".join([head, *[number.to_bytes(8, "little") for number in pages], *pages.values()])
