"""Makes data directories, snapshots and commands, as a node would write them."""

import ctypes
import sqlite3
from contextlib import closing
from io import BytesIO
from pathlib import Path
from struct import pack

from dqshell.data_directory import lz4
from dqshell.data_directory.configuration import RaftConfiguration, StoredMember, encode_configuration
from dqshell.data_directory.metadata import RaftMetadata, encode_metadata
from dqshell.data_directory.segments import COMMAND, encode_segment
from dqshell.data_directory.source import ByteSource, checksum

SIZE = 4096

ONE = RaftConfiguration((StoredMember(1, "n1.invalid:9001", 0),), 1)


class Preferences(ctypes.Structure):
    """LZ4F_preferences_t."""

    _fields_ = (
        *(("block_size", ctypes.c_int), ("independent", ctypes.c_int), ("content_checksum", ctypes.c_int)),
        *(("type", ctypes.c_int), ("content_size", ctypes.c_ulonglong), ("dictionary", ctypes.c_uint)),
        *(("block_checksum", ctypes.c_int), ("level", ctypes.c_int), ("rest", ctypes.c_uint * 5)),
    )


def compress(data: bytes, block_size: int = 4, block_checksum: int = 0) -> bytes:
    """As a node does it."""
    library = ctypes.CDLL(lz4.LIBRARY)
    preferences = Preferences(
        block_size=block_size, content_checksum=1, content_size=len(data), block_checksum=block_checksum
    )
    size, text, reference = ctypes.c_size_t, ctypes.c_char_p, ctypes.byref(preferences)
    library.LZ4F_compressFrameBound.restype = library.LZ4F_compressFrame.restype = size
    most = library.LZ4F_compressFrameBound(size(len(data)), reference)
    buffer = ctypes.create_string_buffer(most)
    length = library.LZ4F_compressFrame(buffer, size(most), text(data), size(len(data)), reference)
    return ctypes.string_at(buffer, length)


def text(name: str) -> bytes:
    data = name.encode("utf-8", "surrogateescape") + b"\0"
    return data + bytes(-len(data) % 8)


def first_page(pages: int, size: int = SIZE) -> bytes:
    """That of a database in which all other pages are free. The second one lists them: see `free_list`."""
    free = (2, pages - 1) if pages > 1 else (0, 0)
    head = b"SQLite format 3\0" + pack(">H6B", size % 65536 or 1, 1, 1, 0, 64, 32, 32)
    head += pack(">4I", 1, pages, *free) + pack(">5I", 0, 4, 0, 0, 1) + bytes(32) + pack(">2I", 1, 3040000)
    head += pack(">BHHHB", 13, 0, 0, size % 65536, 0)
    return head + bytes(size - len(head))


def free_list(pages: int) -> bytes:
    """The second page of such a database."""
    numbers = range(3, pages + 1)
    return pack(f">{len(numbers) + 2}I", 0, len(numbers), *numbers).ljust(SIZE, b"\0")


def page(fill: int) -> bytes:
    return bytes([fill]) * SIZE


def wal(*frames: tuple[int, int, bytes]) -> bytes:
    """Number, size at a commit, and page of each."""
    header = pack(">8I", 0x377F0682, 3007000, SIZE, 0, 1, 2, 3, 4)
    return header + b"".join(pack(">6I", number, size, 1, 2, 3, 4) + data for number, size, data in frames)


def snapshot_data(**databases: tuple[bytes, bytes]) -> bytes:
    """Main file and WAL of each."""
    parts = [pack("<QQ", 1, len(databases))]
    for name, (main, log) in databases.items():
        parts += [text(name), pack("<QQ", len(main), len(log)), main, log]
    return b"".join(parts)


def command(name: str, numbers: list[int], pages: list[bytes], commit: int = 1) -> bytes:
    size = len(pages[0]) if pages else SIZE
    head = b"\1\2" + bytes(6) + text(name) + pack("<QIB3xIHxx", 0, 0, commit, len(numbers), size)
    return head + pack(f"<{len(numbers)}Q", *numbers) + b"".join(pages)


class Database:
    """A real database, and the pages that each statement changes."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.before: list[bytes] = []

    def run(self, *statements: str) -> bytes:
        """The command that a transaction with these statements becomes."""
        with closing(sqlite3.connect(self.path)) as connection, connection:
            for statement in statements:
                connection.execute(statement)
        data = self.path.read_bytes()
        pages = [data[at : at + SIZE] for at in range(0, len(data), SIZE)]
        changed = [number for number, page in enumerate(pages, 1) if self.before[number - 1 : number] != [page]]
        self.before = pages
        return command(self.path.stem, changed, [pages[number - 1] for number in changed])


class Home:
    """A data directory. The entry `index` writes the page `index` of the database "library"."""

    def __init__(self, path: Path, term: int = 9) -> None:
        self.path = path
        path.mkdir(parents=True, exist_ok=True)
        (path / "metadata1").write_bytes(encode_metadata(RaftMetadata(1, term, 0)))

    def __str__(self) -> str:
        return str(self.path)

    def closed(self, first: int, last: int, term: int = 1) -> Path:
        path = self.path / f"{first:016}-{last:016}"
        path.write_bytes(entries(first, last, term))
        return path

    def write(self, first: int, commands: list[bytes], term: int = 1) -> Path:
        """A closed segment with these commands."""
        path = self.path / f"{first:016}-{first + len(commands) - 1:016}"
        path.write_bytes(segment([(term, COMMAND, data) for data in commands]))
        return path

    def opened(self, counter: int, first: int, last: int, term: int = 1) -> Path:
        path = self.path / f"open-{counter}"
        path.write_bytes(entries(first, last, term) + bytes(4096))
        return path

    def snapshot(self, index: int, term: int = 1, members: RaftConfiguration = ONE) -> Path:
        path = self.path / f"snapshot-{term}-{index}-77"
        main = first_page(index) + free_list(index) + b"".join(page(number % 256) for number in range(3, index + 1))
        path.write_bytes(compress(snapshot_data(library=(main, b""))))
        (self.path / f"{path.name}.meta").write_bytes(encode_snapshot_meta(members))
        return path


def entries(first: int, last: int, term: int) -> bytes:
    """A segment that has each entry in a batch of its own."""
    pages = [first_page(1) if index == 1 else page(index % 256) for index in range(first, last + 1)]
    return segment([(term, COMMAND, command("library", [at], [data])) for at, data in enumerate(pages, first)])


def segment(contents: list[tuple[int, int, bytes]]) -> bytes:
    """Each entry in a batch of its own."""
    return b"".join([encode_segment([])[:8], *(encode_segment([one])[8:] for one in contents)])


def flip(path: Path, at: int) -> None:
    """Change a byte of a file."""
    data = bytearray(path.read_bytes())
    data[at] ^= 0xFF
    path.write_bytes(data)


def source_of(data: bytes) -> ByteSource:
    return ByteSource(BytesIO(data))


def encode_snapshot_meta(configuration: RaftConfiguration) -> bytes:
    """The file NAME.meta of a snapshot."""
    members = encode_configuration(configuration)
    rest = configuration.index.to_bytes(8, "little") + len(members).to_bytes(8, "little") + members
    return (1).to_bytes(8, "little") + checksum(rest).to_bytes(8, "little") + rest
