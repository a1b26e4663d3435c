"""Pass the pages of databases, from a snapshot and from entries of the log, to a collector.

dqlite stores no SQL, only pages. A database is rebuilt by taking its pages from the snapshot, and then overwriting them
with those of each later transaction. The databases may be larger than memory, so the pages are streamed to a Collector,
which says which ones it wants:

    sizes = SizeCollector()           # wants only page 1 of each database
    read_directory(path, sizes)
    sizes.bytes                       # {"shop": 8192}

The format of a snapshot is that of dqlite's src/fsm.c:

    snapshot  u64 format, u64 number of databases, then these; possibly compressed (see lz4.py)
    database  name (text, padded), u64 size of the main file, u64 size of the WAL, the main file, the WAL
    WAL       SQLite's own, with the newer pages: a header of 32 bytes; for each page u32 number, u32 number of pages
              after a commit, 16 bytes more, the page. Numbers are big-endian here, as in the main file.
"""

from collections.abc import Iterator
from io import BytesIO

from . import lz4
from .damage import CutOff, Damaged
from .header import HEADER_SIZE, MAGIC, database_size, is_blank, page_count, page_size
from .segments import Frames
from .source import PIECE_BYTES, ByteSource

FORMAT = 1
MAX_NAME_BYTES = 4096
"""The longest name of a database, in bytes. Real ones have at most about 510."""

_WAL_HEADER_BYTES, _FRAME_HEADER_BYTES = 32, 24


class Collector:
    """Receives pages in the order in which they were written. A later page replaces one with the same number.

    This base class wants no pages.
    """

    def restart(self) -> None:
        """Forget all pages, because a different snapshot follows."""

    def begin(self, _database: str) -> None:
        """The snapshot contains this database, possibly without pages."""

    def wants(self, _database: str, _number: int) -> bool:
        """Whether to read this page."""
        return False

    def take(self, _database: str, _number: int, _page: bytes) -> None:
        """Called for each page that it wants."""


class SizeCollector(Collector):
    """Records the size of each database in `bytes`, by name; 0 if it was deleted or always empty."""

    def __init__(self) -> None:
        self.bytes: dict[str, int] = {}

    def restart(self) -> None:
        self.bytes.clear()

    def begin(self, database: str) -> None:
        self.bytes[database] = 0

    def wants(self, _database: str, number: int) -> bool:
        return number == 1

    def take(self, database: str, number: int, page: bytes) -> None:
        if number == 1:
            self.bytes[database] = database_size(page)


class HeaderCollector(Collector):
    """Keeps the latest header of each database in `headers`, by name."""

    def __init__(self) -> None:
        self.headers: dict[str, bytes] = {}

    def wants(self, _database: str, number: int) -> bool:
        return number == 1

    def take(self, database: str, _number: int, page: bytes) -> None:
        self.headers[database] = page[:HEADER_SIZE]


def check_frames(source: ByteSource, frames: Frames, header: bytes) -> bool:
    """Check that the pages of a transaction (`frames`) fit their database. Raises Damaged if they do not.

    `header` is the database's header before the transaction, or b"" if none was seen. Checksums do not show what was
    wrong before they were computed. A node applies such pages, and aborts then or later.

    Returns False if the database lacks its first or its last page afterwards. A transaction writes all pages that it
    adds, so this means that earlier transactions are missing from the log.
    """
    if not frames.numbers:
        return True
    if header:
        _check_page_size(frames, header)
    lowest = min(frames.numbers)
    if lowest > 1:  # page 1 is not written, so an earlier transaction must have written it
        return bool(header)
    new_header = frames.header(source)
    if not lowest or not new_header.startswith(MAGIC):
        raise Damaged("a transaction writes a first page that is not SQLite's", frames.at, "unfit")
    _check_page_size(frames, new_header)
    count = page_count(new_header)
    # If the database has grown, its new last page must be among the written ones.
    return count <= page_count(header) or count in frames.numbers


def _check_page_size(frames: Frames, header: bytes) -> None:
    if (size := page_size(header)) != frames.page_size:
        what = f"a transaction has pages of {frames.page_size} bytes, and its database pages of {size}"
        raise Damaged(what, frames.at, "unfit")


def read_frames(source: ByteSource, frames: Frames, collector: Collector) -> None:
    """Pass the pages of a transaction to the collector. Raises Damaged."""
    for position, number in enumerate(frames.numbers):
        if collector.wants(frames.database, number):
            collector.take(frames.database, number, frames.page(source, position))


def is_compressed(source: ByteSource) -> bool:
    """Whether a snapshot is an LZ4 frame."""
    return source.size >= len(lz4.MAGIC) and source.read(0, len(lz4.MAGIC)) == lz4.MAGIC


def read_snapshot(source: ByteSource, collector: Collector, together: int = 1) -> bool:
    """Read the data file of a snapshot. Returns whether one of its databases has a WAL. Raises Damaged.

    `together`: how many consecutive pages are passed to the collector in one call, under the number of the first. That
    is faster.
    """
    if not is_compressed(source):
        return read_content(source.pieces(0, source.size), collector, together)
    try:
        return read_content(lz4.decompress(source), collector, together)
    except Damaged as error:
        for _ in lz4.decompress(source):  # its checksums may show the real problem
            pass
        raise Damaged(f"{error.what} (at byte {error.at} of the decompressed content)", 0, error.kind) from None


def databases_in_snapshot(source: ByteSource) -> Iterator[str]:
    """Yield the names of the databases that were written to, and not deleted. Raises Damaged.

    The reading ends with the header of the last database. A WAL is not read, because the releases that put one into a
    snapshot cannot delete a database.
    """
    stream = _Stream(lz4.decompress(source) if is_compressed(source) else source.pieces(0, source.size))
    rest = 0  # the bytes of the previous database that were not read
    for _ in range(_count_databases(stream)):
        while rest:
            rest -= len(stream.take(min(rest, PIECE_BYTES)))
        database, main_size, wal_size = stream.text(), stream.number(), stream.number()
        header = stream.take(min(main_size, HEADER_SIZE))
        if wal_size > _WAL_HEADER_BYTES or (page_count(header) and not is_blank(header)):
            yield database
        rest = main_size + wal_size - len(header)


def _count_databases(stream: _Stream) -> int:
    """Read the beginning of a snapshot's content. Raises Damaged."""
    if (form := stream.number()) != FORMAT:
        raise Damaged(f"the snapshot has format {form} instead of {FORMAT}", 0, "format")
    return stream.number()


def read_content(pieces: Iterator[bytes], collector: Collector, together: int = 1) -> bool:
    """Read the uncompressed content of a snapshot, which comes in pieces. Returns and raises as `read_snapshot`."""
    stream = _Stream(pieces)
    has_wal = False
    for _ in range(_count_databases(stream)):
        offset = stream.position
        database = stream.text()
        main_size = stream.number()
        wal_size = stream.number()
        collector.begin(database)
        for number, page in _database_pages(stream, main_size, wal_size, offset, together):
            if collector.wants(database, number):
                collector.take(database, number, page)
        has_wal = has_wal or wal_size > 0
    if next(stream.pieces, b"") or stream.piece.read(1):
        raise Damaged("something follows the last database", stream.position)
    return has_wal


def read_wal(pieces: Iterator[bytes], size: int) -> Iterator[tuple[int, bytes]]:
    """Yield the number and content of each page in a WAL of this size. Raises Damaged."""
    if not size:
        return iter(())
    return _wal_pages(_Stream(pieces), size)


class _Stream:
    """Reads fields of a given size from bytes that come in pieces of any size."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self.pieces = pieces
        self.piece = BytesIO()
        self.position = 0  # the offset of the next byte in the whole stream

    def take(self, size: int) -> bytes:
        """Exactly `size` bytes, which must be few. Raises CutOff."""
        parts = [self.piece.read(size)]
        have = len(parts[0])
        while have < size:
            self.piece = BytesIO(next(self.pieces, b""))
            part = self.piece.read(size - have)
            if not part:
                raise CutOff("the snapshot ends too early", self.position + have)
            parts.append(part)
            have += len(part)
        self.position += size
        return b"".join(parts)

    def number(self) -> int:
        return int.from_bytes(self.take(8), "little")

    def text(self) -> str:
        """Read a text that ends with a NUL, and is padded to a multiple of 8 bytes."""
        data = b""
        while 0 not in data:
            if len(data) > MAX_NAME_BYTES:
                raise Damaged("the name of a database has no end", self.position)
            data += self.take(8)
        return data[: data.index(0)].decode("utf-8", "surrogateescape")


def _database_pages(
    stream: _Stream, main_size: int, wal_size: int, offset: int, together: int
) -> Iterator[tuple[int, bytes]]:
    """Yield the pages of a database in order. A later page replaces one with the same number.

    `main_size` and `wal_size` are in bytes, and `size` is the page size. `offset` is where the database begins, for
    errors.
    """
    size = 0
    if main_size:
        # The size of the pages is in the first one. No page has less than 512 bytes, and each size is a power of two.
        head = stream.take(512)
        size = page_size(head)
        if not head.startswith(MAGIC) or size < 512 or size & (size - 1):
            raise Damaged("a part of the snapshot is not an SQLite database", offset)
        if main_size % size:
            raise Damaged(f"a database has {main_size} bytes, which does not fit its page size of {size}", offset)
        yield 1, head + stream.take(size - 512)
        end = main_size // size + 1
        for number in range(2, end, together):
            yield number, stream.take(size * min(together, end - number))
    if wal_size:
        yield from _checked_wal_pages(stream, main_size, wal_size, size)


def _checked_wal_pages(stream: _Stream, main_size: int, wal_size: int, size: int) -> Iterator[tuple[int, bytes]]:
    """Yield the pages of a snapshot's WAL, if they fit a main file with pages of this size (0 if it has none).

    The checksum of a snapshot comes at its end, if it has one. So the page numbers are still unchecked, and a collector
    that believed a damaged one would make room for terabytes.
    """
    for number, page in _wal_pages(stream, wal_size):
        offset = stream.position - len(page) - _FRAME_HEADER_BYTES
        if size and len(page) != size:
            raise Damaged(f"the WAL has pages of {len(page)} bytes, and its database pages of {size}", offset)
        # Each page beyond the main file is in the WAL, except for the one that SQLite reserves for locks.
        if not 1 <= number <= (main_size + wal_size) // len(page) + 1:
            raise Damaged(f"a stored page has the invalid page number {number}", offset)
        if number == 1 and not page.startswith(MAGIC):
            raise Damaged("the WAL has a first page that is not SQLite's", offset)
        yield number, page


def _wal_pages(stream: _Stream, length: int) -> Iterator[tuple[int, bytes]]:
    """Yield the number and content of each page in a WAL of `length` bytes."""
    offset = stream.position
    if length < _WAL_HEADER_BYTES:
        raise Damaged(f"a WAL has only {length} bytes", offset)
    size = int.from_bytes(stream.take(_WAL_HEADER_BYTES)[8:12], "big")
    if length == _WAL_HEADER_BYTES:
        return
    if not 512 <= size <= 1 << 16 or (length - _WAL_HEADER_BYTES) % (_FRAME_HEADER_BYTES + size):
        raise Damaged(f"a WAL has {length} bytes, which does not fit its page size of {size}", offset)
    for _ in range((length - _WAL_HEADER_BYTES) // (_FRAME_HEADER_BYTES + size)):
        frame = stream.take(_FRAME_HEADER_BYTES + size)
        yield int.from_bytes(frame[:4], "big"), frame[_FRAME_HEADER_BYTES:]
