"""Open a database as it was at one moment, or any SQLite file, for a session of the driver."""

from __future__ import annotations

import os
import sqlite3
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from struct import Struct, pack
from typing import Any, BinaryIO

from ..datadir.packed import PackedFolder
from ..datadir.page_file import open_database, scratch_database
from ..driver import Limits, Listener, Network, Session, Value
from ..driver.transport.stream import Stream
from ..errors import Error, InterfaceError, ProgrammingError, RemoteProtocolError, reason_of
from ..storage.header import COUNTER, MAGIC, database_size
from ..storage.source import PIECE
from ..system.interrupts import forget, look, note
from ..wire import messages
from ..wire.framing import HANDSHAKE, Frame, encode_frame
from ..wire.rows import DONE, PART
from ..wire.values import BLOB, FLOAT, INTEGER, NULL, TEXT, encode_blob, encode_text
from .log import Log
from .moment import Moment
from .schema import ROOT

_HEADER = 8
_ROWS = 200  # in a response; the first has fewer, so that it arrives at once
_FIRST_ROWS = 20
_STEPS = 20_000  # of SQLite's machine between two looks for an interrupt
_NOT_RUNNING = messages.Failure(1005, "this is a file, not a running node")


def is_sqlite_file(path: str) -> bool:
    """Whether this is an SQLite database with any content."""
    try:
        if not os.path.isfile(path):
            return False
        with open(path, "rb") as file:
            return file.read(len(MAGIC)) == MAGIC
    except OSError:
        return False


def write_moment(log: Log, database: str, index: int, file: BinaryIO) -> None:
    """Write a database as it was after an entry to a file that SQLite can open. Raises Error."""
    with closing(Moment(log, index, database, file)) as moment:
        if not moment.is_complete:
            what = f"the state after entry {index} cannot be rebuilt"
            log.check_snapshots(what)
            if isinstance(log.files, PackedFolder):
                log.files.check_base()
            advice = f"Entries from {moment.known_from} on can be opened."
            raise InterfaceError(f"{what}: the node has removed what came before it", advice=advice)
        pages = moment.databases.get(database)
        first = pages.read(ROOT) if pages else None
        if pages is None or first is None or not database_size(first):
            known = ", ".join(log.databases()) or "none"
            raise ProgrammingError(f"there is no database {database!r} after entry {index}", advice=f"Known: {known}.")
        pages.finish()


@contextmanager
def open_moment(log: Log, database: str, index: int, address: str) -> Iterator[FileNode]:
    """A node that has the database as it was after an entry. Raises Error."""
    file, connection = scratch_database("mode=rw")
    with file, closing(connection):
        try:
            write_moment(log, database, index, file)
            connection.execute("PRAGMA journal_mode=MEMORY")
            connection.execute("PRAGMA foreign_keys=ON")  # as on a node
        except OSError as error:
            advice = "Set TMPDIR to a larger disk."
            raise Error(f"cannot write a temporary file: {reason_of(error)}", advice=advice) from None
        except sqlite3.Error as error:
            raise Error(f"SQLite cannot open {database}: {error}") from None
        yield FileNode(connection, address, file)


@contextmanager
def open_file(path: str, address: str) -> Iterator[FileNode]:
    """A node that has an SQLite file as it is. Raises Error."""
    with open(path, "rb", buffering=0) as file, closing(open_database(path)) as connection:
        try:
            connection.execute("SELECT 1 FROM sqlite_schema LIMIT 1")
        except sqlite3.Error as error:
            raise Error(f"SQLite cannot open {os.path.abspath(path)}: {error}") from None
        yield FileNode(connection, address, file)


def session_on(node: FileNode, database: str, listener: Listener, *, readonly: bool = True) -> Session:
    """A session that uses this node."""
    return Session(
        [node.address],
        database,
        limits=Limits(silence=None),
        network=Network(dial_=node.dial),
        listener=listener,
        readonly=readonly,
        unsafe=not readonly,
        create=True,
    )


class FileNode:
    """Answers the driver from an SQLite file, as a node would that leads a cluster of its own, but within this process.

    So a session, all commands and all formats work on a file as they do on a cluster. Requests and responses are those
    of dqlite's protocol; no socket is involved. `address`: its name. All sessions share the `connection` to `file`.
    """

    def __init__(self, connection: sqlite3.Connection, address: str, file: BinaryIO) -> None:
        self.connection = connection
        self.address = address
        self.file = file
        self._first_counter = self._counter()
        self._responses: dict[type, messages.Response] = {
            messages.Leader: messages.Server(1, address),
            messages.Cluster: messages.Servers([messages.ServerInfo(1, address, messages.VOTER)]),
            messages.Describe: messages.Metadata(0, 0),
            messages.Open: messages.Db(0),
        }
        connection.set_progress_handler(_is_interrupted, _STEPS)

    def has_changed(self) -> bool:
        """Whether something was committed to the file since it was opened."""
        return self._counter() != self._first_counter

    def _counter(self) -> bytes:
        return os.pread(self.file.fileno(), 4, COUNTER)

    def dial(self, _address: str, _deadline: float) -> Stream:
        """Connect to the node (see driver.transport.dial)."""
        return _FileStream(self)

    def answer(self, frame: Frame) -> Iterator[bytes]:
        """Yield the response to a request, in pieces."""
        if frame.schema > 1:
            yield messages.encode(messages.Failure(1005, "unknown schema"))
            return
        try:
            request = messages.decode_request(frame)
            if isinstance(request, messages.QuerySql):
                yield from self._query(request.sql, request.params)  # type: ignore[arg-type]  # decoded, so a tuple
            elif isinstance(request, messages.Dump):
                yield from self._dump(request.name)
            elif isinstance(request, messages.ExecSql):
                cursor = self.connection.execute(request.sql, request.params)  # type: ignore[arg-type]
                yield messages.encode(messages.Result(cursor.lastrowid or 0, max(cursor.rowcount, 0)))
            else:
                yield messages.encode(self._responses.get(type(request), _NOT_RUNNING))
        except RemoteProtocolError as error:
            yield messages.encode(messages.Failure(1005, error.message))
        except sqlite3.Error as error:
            yield messages.encode(_failure(error))

    def _query(self, sql: str, params: Sequence[Value]) -> Iterator[bytes]:
        cursor = self.connection.execute(sql, params)
        if cursor.description is None:
            yield messages.encode(messages.Failure(1, "not an error"))
            return
        names = [column[0] for column in cursor.description]
        head = len(names).to_bytes(8, "little") + b"".join(map(_text, names))
        rows = cursor.fetchmany(_FIRST_ROWS)
        while True:
            more = cursor.fetchmany(_ROWS)
            yield encode_frame(messages.Rows.type, 0, head + b"".join(map(_row, rows)) + (PART if more else DONE))
            if not more:
                return
            rows = more

    def _dump(self, name: str) -> Iterator[bytes]:
        """The whole file, and an empty WAL."""
        [(size,)] = self.connection.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
        names = encode_text(name), encode_text(f"{name}-wal")
        length = 8 + len(names[0]) + 8 + size + len(names[1]) + 8
        yield pack("<IBBxx", length // 8, messages.Files.type, 0)
        yield pack("<Q", 2) + names[0] + pack("<Q", size)
        for at in range(0, size, PIECE):
            look()
            yield os.pread(self.file.fileno(), min(PIECE, size - at), at)
        yield names[1] + bytes(8)


class _FileStream(Stream):
    """Passes requests to a FileNode when its answers are read."""

    def __init__(self, node: FileNode) -> None:
        self.if_ended = self.if_silent = ""
        self._node = node
        self._sent = b""
        self._has_begun = self._has_opened = False
        self._waiting: deque[Frame] = deque()
        self._answers: Iterator[bytes] = iter(())
        self._rest = memoryview(b"")

    def send(self, data: memoryview, timeout: float) -> int:
        self._sent += data
        if not self._has_begun and len(self._sent) >= len(HANDSHAKE):
            self._has_begun = True
            self._sent = self._sent[len(HANDSHAKE) :]
        while len(self._sent) >= _HEADER:
            end = _HEADER + 8 * int.from_bytes(self._sent[:4], "little")
            if len(self._sent) < end:
                break
            self._waiting.append(Frame(self._sent[4], self._sent[5], self._sent[_HEADER:end]))
            self._has_opened |= self._sent[4] == messages.Open.type
            self._sent = self._sent[end:]
        return len(data)

    def receive_into(self, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        look()
        while not self._rest:
            piece = next(self._answers, None)
            if piece is not None:
                self._rest = memoryview(piece)
            elif self._waiting:
                self._answers = self._node.answer(self._waiting.popleft())
            else:
                raise TimeoutError
        count = min(len(buffer), len(self._rest))
        buffer[:count] = self._rest[:count]
        self._rest = self._rest[count:]
        return count

    def has_news(self) -> bool:
        return bool(self._rest or self._waiting)

    def close(self) -> None:
        self._answers = iter(())
        if self._has_opened and self._node.connection.in_transaction:
            self._node.connection.rollback()


def _text(text: str) -> bytes:
    """Encode a text up to its first NUL, because the protocol has no text with one."""
    return encode_text(text.partition("\0")[0])


_CODES = {int: INTEGER, float: FLOAT, str: TEXT, bytes: BLOB, type(None): NULL}
_ENCODERS: dict[int, Callable[[Any], bytes]] = {
    INTEGER: Struct("<q").pack,
    FLOAT: Struct("<d").pack,
    TEXT: _text,
    BLOB: encode_blob,
    NULL: lambda _: bytes(8),
}


def _row(row: Sequence[Value]) -> bytes:
    """A row as in wire/rows.py."""
    types = [_CODES[type(value)] for value in row]
    values = [_ENCODERS[code](value) for code, value in zip(types, row, strict=True)]
    types += [0] * (-len(types) % 16)
    return bytes([low | high << 4 for low, high in zip(types[::2], types[1::2], strict=True)]) + b"".join(values)


def _is_interrupted() -> bool:
    if forget():
        note()
        return True
    return False


def _failure(error: sqlite3.Error) -> messages.Failure:
    """The failure that a node would answer."""
    look()  # if it was an interrupt
    code = getattr(error, "sqlite_errorcode", 0)  # since Python 3.11
    if not code:
        code = 19 if isinstance(error, sqlite3.IntegrityError) else 1
    return messages.Failure(code, str(error))
