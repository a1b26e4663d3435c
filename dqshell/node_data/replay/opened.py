"""Open a database as it was at one moment, or any SQLite file, for a session of the driver.

`--at` runs SQL on an earlier state of a database, and SQL can also be run on a backup. No node serves these, but the
rest of dqshell talks only to nodes. So `FileNode` imitates one within this process: it answers the requests of dqlite's
protocol from Python's sqlite3.

    with open_moment(log, "shop", 1030, "copy") as node:    # the database after entry 1030 of this log
        session = session_on(node, "shop", listener)        # an ordinary session
"""

import os
import sqlite3
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from itertools import islice
from struct import Struct, pack
from typing import Any, BinaryIO

from ...data_directory.header import (
    CHANGE_COUNTER_OFFSET,
    JOURNAL_MODE_OFFSET,
    database_size,
)
from ...data_directory.source import PIECE_BYTES
from ...driver import Limits, Listener, Network, Session
from ...driver.quirks.releases import MISSING_DATABASE
from ...driver.transport.stream import Stream
from ...errors import InterfaceError, ProgrammingError
from ...errors.classes import RemoteProtocolError, ServerFailed
from ...errors.server_codes import CORRUPT_VTAB, failure_class
from ...shell_command import shell_command
from ...sqltext.placeholders import parameter_names, with_numbers
from ...sqltext.schema import SchemaObject
from ...sqltext.statement import statements
from ...system.atomic_file import MachineError, explained
from ...system.interrupts import raise_if_interrupted
from ...system.progress import ReportProgress, ignore
from ...wire import messages
from ...wire.framing import HANDSHAKE, Frame, encode_frame
from ...wire.rows import DONE, PART
from ...wire.values import BLOB, FLOAT, INTEGER, NULL, TEXT, Value, encode_blob, encode_text
from ...wording import listed
from ..copying.backup import recorded_lacks
from ..places.packed import PackedFolder
from ..sqlite_files import soundness
from ..sqlite_files.companions import check_logs_are_readable, logs_of, reading_options
from ..sqlite_files.compressed import unpacked
from ..sqlite_files.page_file import is_cut_off, make_interruptible, open_database, scratch_database
from ..sqlite_files.unknown_schema import skip_unknown
from .moment import DatabasePages, Moment
from .page_schema import SCHEMA_ROOT_PAGE
from .timed_log import Log

_FRAME_HEADER_BYTES = 8
_DQLITE_PARSE = 1005  # the code with which a node answers a request that it does not know
_SQLITE_ERROR, _SQLITE_CONSTRAINT = 1, 19
_ROWS_PER_RESPONSE = 200  # in a response; the first has fewer, so that it arrives at once
_FIRST_RESPONSE_ROWS = 20
_NOT_RUNNING = messages.Failure(_DQLITE_PARSE, "this is a file, not a running node")


def write_moment(log: Log, database: str, index: int, file: BinaryIO) -> None:
    """Write a database as it was after an entry to a file that SQLite can open. Raises Error."""
    with closing(Moment(log, index, database, file)) as moment:
        if not moment.is_complete:
            context = f"the state after entry {index} cannot be rebuilt"
            log.check_snapshots(context)
            if isinstance(log.files, PackedFolder):
                log.files.check_base()
            advice = f"Choose entry {moment.known_from} or a later entry."
            raise InterfaceError(
                f"{context}: the node no longer has the older data that is needed to rebuild it", advice=advice
            )
        pages = moment.databases.get(database)
        if pages is None or not _has_content(pages):
            if log.loss and index == log.last:
                raise ProgrammingError(
                    f"the log in {log.place.shown} is damaged, and has no database {database!r} up to entry {index}",
                    advice=f"To see the damage, run:\n  {shell_command('dqshell', 'inspect', log.place.shown)}",
                )
            known = list(log.databases())
            if database in known:
                history = shell_command("dqshell", "history", "--directory", log.place.shown, "--", database)
                raise ProgrammingError(
                    f"the database {database!r} did not exist at the time of entry {index}",
                    advice=f"Choose another entry. To list the entries that changed this database, run:\n  {history}",
                )
            raise ProgrammingError(
                f"there is no database {database!r} at the time of entry {index}",
                advice=f"Known databases: {', '.join(known) or 'none'}.",
            )
        pages.finish()


def _has_content(pages: DatabasePages) -> bool:
    first_page = pages.read(SCHEMA_ROOT_PAGE)
    return first_page is not None and bool(database_size(first_page))


@contextmanager
def open_moment(log: Log, database: str, index: int, address: str) -> Iterator[FileNode]:
    """Yield a node that serves the database as it was after an entry. Raises Error."""
    name = f"the database {database!r} in {log.place.shown}"
    file, connection = scratch_database("mode=rw")
    with file, closing(connection):
        try:
            write_moment(log, database, index, file)
            unknown = skip_unknown(connection)
            connection.execute("PRAGMA journal_mode=MEMORY")
            connection.execute("PRAGMA foreign_keys=ON")  # as on a node
        except sqlite3.Error as error:
            raise soundness.cannot_open(name, error) from None
        with _explaining_surprises(FileNode(connection, address, file, name, unknown)) as node:
            yield node


@contextmanager
def open_file(path: str, address: str) -> Iterator[FileNode]:
    """Yield a node that serves an SQLite file as it is, which may be compressed. Raises Error.

    `plain` is the file itself, or an unpacked copy. The file itself is normally opened with "mode=ro", which is safe
    even while another program writes to it. But for a file in WAL mode, "mode=ro" works only in a writable folder.

    A file in WAL mode in any other folder gets the `reading_options` instead, and so does an unpacked copy. These
    options tell SQLite that nobody writes, unless a WAL or a journal lies beside the file.
    """
    with ExitStack() as stack:
        with unpacked(path, ignore) as plain:  # this unlinks an unpacked copy, so kill -9 leaves nothing behind
            with explained("read", path, sudo=True):
                file = stack.enter_context(open(plain, "rb", buffering=0))
            check_logs_are_readable(plain)
            # For a file in WAL mode, SQLite creates two more beside it, unless it is told that nobody writes.
            may_create = os.access(os.path.dirname(os.path.realpath(path)), os.W_OK)
            options = reading_options(plain)
            if plain == path and (may_create or os.pread(file.fileno(), 2, JOURNAL_MODE_OFFSET) != b"\2\2"):  # 2: WAL
                options = "mode=ro"
            connection = stack.enter_context(closing(open_database(plain, options)))
        try:
            if is_cut_off(file):  # only with this setting does SQLite read the pages that are left
                connection.execute("PRAGMA writable_schema=ON")
            unknown = skip_unknown(connection)
        except sqlite3.Error as error:
            raise soundness.cannot_open(os.path.abspath(path), error) from None
        node = FileNode(connection, address, file, path, unknown)
        node.lacks = recorded_lacks(path)
        yield stack.enter_context(_explaining_surprises(node))


@contextmanager
def _explaining_surprises(node: FileNode) -> Iterator[FileNode]:
    """Turn an unexpected exception into an Error if the database is damaged. Otherwise, raise it as it is.

    SQLite returns what a damaged page seems to say, such as NULL in a column that is NOT NULL.
    """
    try:
        yield node
    except AssertionError, AttributeError, LookupError, TypeError, ValueError:
        node.check(node.name, ignore).refuse_damage(node.name, "Use another backup or copy of the data.")
        raise


def session_on(node: FileNode, database: str, listener: Listener, *, readonly: bool = True) -> Session:
    """Make a session of the driver that talks to this node.

    One that may write is `unsafe`, which turns off the checks for statements that crash servers: there is no server.
    """
    network = Network(dial_=node.dial)
    network.is_file = True
    return Session(
        [node.address],
        database,
        limits=Limits(silence=None),
        network=network,
        listener=listener,
        readonly=readonly,
        unsafe=not readonly,
        create=True,
    )


class FileNode:
    """Answers the driver from an SQLite file, as a node would that leads a cluster of its own, but within this process.

    So a session, all commands and all formats work on a file as they do on a cluster. Requests and responses are those
    of dqlite's protocol; no socket is involved, and `address` is only a name. All sessions share the `connection` to
    `file`, which messages call by its `name`. It ignores the `unknown` objects, whose definitions it cannot read.
    `lacks` describes the changes that the file should have, but that were lost with a damaged log.
    """

    def __init__(
        self,
        connection: sqlite3.Connection,
        address: str,
        file: BinaryIO,
        name: str,
        unknown: Sequence[SchemaObject] = (),
    ) -> None:
        self.connection = connection
        self.address = address
        self.file = file
        self.name = name
        self.unknown = unknown
        self.lacks: Sequence[str] = ()
        self._prepared: dict[int, str] = {}  # the SQL of each prepared statement, by its id
        self._first_counter = self._counter()
        # The fixed answers: this node has the id 1, is the leader and the only voter, has the failure domain 0 and the
        # weight 0, and gives its database the id 0.
        self._responses: dict[type, messages.Response] = {
            messages.Leader: messages.Server(1, address),
            messages.Cluster: messages.Servers([messages.ServerInfo(1, address, messages.VOTER)]),
            messages.Describe: messages.Metadata(0, 0),
            messages.Open: messages.Db(0),
        }
        make_interruptible(connection)

    def check(self, name: str, progress: ReportProgress, *, is_quick: bool = False) -> soundness.IntegrityResult:
        """Let SQLite check the database. Raises as `soundness.check` does."""
        if self.unknown:  # make SQLite reread the schema, or the check takes the pages of these for lost
            self.connection.execute("PRAGMA writable_schema=RESET")
        try:
            return soundness.check(self.connection, name, progress, is_quick=is_quick)
        finally:
            # The check has replaced our progress handler with its own.
            make_interruptible(self.connection)

    def damage(self, progress: ReportProgress) -> str:
        """Why results cannot be trusted; "" if the database is complete and undamaged. Raises Interrupted.

        A query notices only some damage. For example, it takes a zeroed sector in a page for rows of NULLs.

        A changed value goes unnoticed, because SQLite's pages have no checksums, and neither have the uncompressed
        snapshots of cowsql.
        """
        with suppress(MachineError):
            if self.check(self.name, progress, is_quick=True).flaws:
                return f"rows may be missing or wrong, because {self.name} is damaged"
        if self.lacks:
            return f"{self.name} lacks {listed(self.lacks)}, because the node's log is damaged"
        return ""

    def has_changed(self) -> bool:
        """Whether something was committed to the file since it was opened."""
        return self._counter() != self._first_counter

    def _counter(self) -> bytes:
        return os.pread(self.file.fileno(), 4, CHANGE_COUNTER_OFFSET)

    def dial(self, _address: str, _deadline: float) -> Stream:
        """Connect to the node (see driver.transport.dial)."""
        return _FileStream(self)

    def answer(self, frame: Frame) -> Iterator[bytes]:
        """Yield the response to a request, in pieces."""
        if frame.schema > 1:  # `schema` is the version of the request's format
            yield messages.encode(messages.Failure(_DQLITE_PARSE, "unknown schema"))
            return
        try:
            request = messages.decode_request(frame)
            if isinstance(request, messages.QuerySql):
                yield from self._query(request.sql, request.params)  # type: ignore[arg-type]  # decoded, so a tuple
            elif isinstance(request, messages.Dump):
                yield from self._dump(request.name)
            else:
                yield messages.encode(self._response_to(request))
        except RemoteProtocolError as error:
            yield messages.encode(messages.Failure(_DQLITE_PARSE, error.message))
        except sqlite3.Error as error:
            yield messages.encode(_failure(error, self.name))
        except UnicodeError:
            reason = (
                "the statement failed on text that is not UTF-8. Check your SQL for such text. If there is none, the "
                f"name of a table or column in {self.name} is damaged, and you need another copy of the database"
            )
            yield messages.encode(messages.Failure(_SQLITE_ERROR, reason))

    def _response_to(self, request: messages.Request) -> messages.Response:
        match request:
            case messages.ExecSql(sql=sql, params=params):
                return self._exec(sql, params)
            case messages.Exec(stmt=id, params=params):
                return self._exec(self._prepared[id], params)
            case messages.Prepare(sql=sql):
                nulls = [None] * len(parameter_names(sql))
                self.connection.execute(f"EXPLAIN {with_numbers(sql)}", nulls).close()  # which only compiles it
                id = max(self._prepared, default=0) + 1
                self._prepared[id] = sql
                return messages.Stmt(0, id, len(nulls))
            case messages.Finalize(stmt=id):
                del self._prepared[id]
                return messages.Empty()
        return self._responses.get(type(request), _NOT_RUNNING)

    def _exec(self, sql: str, params: Any) -> messages.Result:
        """Run the statements until one fails. Those with parameters get the values."""
        for part in [statement.sql for statement in statements(sql)] if ";" in sql else [sql]:
            self.connection.execute(with_numbers(part), params if parameter_names(part) else ()).fetchall()
        return messages.Result(*self.connection.execute("SELECT last_insert_rowid(), changes()").fetchone())

    def _query(self, sql: str, params: Sequence[Value]) -> Iterator[bytes]:
        cursor = self.connection.execute(with_numbers(sql), params)
        if cursor.description is None:  # libdqlite answers so if a statement without columns is sent as a query
            yield messages.encode(messages.Failure(_SQLITE_ERROR, "not an error"))
            return
        names = [column[0] for column in cursor.description]
        head = len(names).to_bytes(8, "little") + b"".join(map(_encode_text, names))
        rows: list[Sequence[Value]] = []  # those that are read and not sent; `extend` keeps them if it fails
        try:
            rows.extend(islice(cursor, _FIRST_RESPONSE_ROWS))
            while True:
                # Read ahead, because the end of each response says whether another one follows.
                count = len(rows)
                rows.extend(islice(cursor, _ROWS_PER_RESPONSE))
                if len(rows) == count:
                    break
                yield _encode_rows(head, rows[:count], PART)
                del rows[:count]
        except sqlite3.Error as error:
            if rows and soundness.is_damage(error):  # the user still gets the rows before the damage
                yield _encode_rows(head, rows, PART)
            raise
        yield _encode_rows(head, rows, DONE)

    def _dump(self, name: str) -> Iterator[bytes]:
        """Yield the response to a request for a dump: the whole database, and an empty WAL.

        MISSING_DATABASE is a name that dqshell asks for because no database has it, so its file is empty. `logs_of`
        returns the WAL or journal that lies beside a file.
        """
        if name == MISSING_DATABASE:
            yield from _encode_files(name, self.file, 0)
            return
        if self.lacks:  # the copy would pass for a complete one
            reason = "damage has left the database incomplete, so only the subcommand `backup` can copy it"
            yield messages.encode(messages.Failure(_SQLITE_ERROR, reason))
            return
        [(size,)] = self.connection.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
        if not logs_of(self.name):
            yield from _encode_files(name, self.file, size)
            return
        file, copy = scratch_database("mode=rw")  # the newest pages may be only in the WAL
        with file, closing(copy):
            copy.execute("PRAGMA journal_mode=OFF")
            self.connection.backup(copy)
            yield from _encode_files(name, file, size)


def _encode_files(name: str, file: BinaryIO, size: int) -> Iterator[bytes]:
    main_name, wal_name = encode_text(name), encode_text(f"{name}-wal")
    # The body has the number of files, and the name, size and content of each. A frame counts words of 8 bytes.
    length = 8 + len(main_name) + 8 + size + len(wal_name) + 8
    yield pack("<IBBxx", length // 8, messages.Files.type, 0)
    yield pack("<Q", 2) + main_name + pack("<Q", size)
    for offset in range(0, size, PIECE_BYTES):
        raise_if_interrupted()
        count = min(PIECE_BYTES, size - offset)
        yield os.pread(file.fileno(), count, offset).ljust(count, b"\0")  # a damaged file may end within a page
    yield wal_name + bytes(8)


class _FileStream(Stream):
    """The stand-in for a socket to a FileNode. It passes a request on only when the answer is read."""

    def __init__(self, node: FileNode) -> None:
        self.if_ended = self.if_silent = ""
        self.mismatch_if_ended = None
        self._node = node
        self._unparsed = b""
        self._has_handshake = self._has_opened = False
        self._waiting: deque[Frame] = deque()  # requests that have no answer yet
        self._answers: Iterator[bytes] = iter(())
        self._unread = memoryview(b"")

    def send(self, data: memoryview, timeout: float) -> int:
        self._unparsed += data
        if not self._has_handshake and len(self._unparsed) >= len(HANDSHAKE):
            self._has_handshake = True
            self._unparsed = self._unparsed[len(HANDSHAKE) :]
        # A frame's header has the size of its body in words of 8 bytes (bytes 0 to 3), its type (4) and its schema (5).
        while len(self._unparsed) >= _FRAME_HEADER_BYTES:
            end = _FRAME_HEADER_BYTES + 8 * int.from_bytes(self._unparsed[:4], "little")
            if len(self._unparsed) < end:
                break
            self._waiting.append(Frame(self._unparsed[4], self._unparsed[5], self._unparsed[_FRAME_HEADER_BYTES:end]))
            self._has_opened |= self._unparsed[4] == messages.Open.type
            self._unparsed = self._unparsed[end:]
        return len(data)

    def receive_into(self, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        raise_if_interrupted()
        while not self._unread:
            piece = next(self._answers, None)
            if piece is not None:
                self._unread = memoryview(piece)
            elif self._waiting:
                self._answers = self._node.answer(self._waiting.popleft())
            else:
                raise TimeoutError
        count = min(len(buffer), len(self._unread))
        buffer[:count] = self._unread[:count]
        self._unread = self._unread[count:]
        return count

    def has_news(self) -> bool:
        return bool(self._unread or self._waiting)

    def close(self) -> None:
        self._answers = iter(())
        # A node rolls back when a connection closes. Our SQLite connection is shared and stays open, so we do it here.
        if self._has_opened and self._node.connection.in_transaction:
            self._node.connection.rollback()


def _encode_text(text: str) -> bytes:
    """Encode a text up to its first NUL, because the protocol has no text with one."""
    return encode_text(text.partition("\0")[0])


_CODES = {int: INTEGER, float: FLOAT, str: TEXT, bytes: BLOB, type(None): NULL}
_ENCODERS: dict[int, Callable[[Any], bytes]] = {
    INTEGER: Struct("<q").pack,
    FLOAT: Struct("<d").pack,
    TEXT: _encode_text,
    BLOB: encode_blob,
    NULL: lambda _: bytes(8),
}


def _encode_rows(head: bytes, rows: Sequence[Sequence[Value]], end_marker: bytes) -> bytes:
    return encode_frame(messages.Rows.type, 0, head + b"".join(map(_encode_row, rows)) + end_marker)


def _encode_row(row: Sequence[Value]) -> bytes:
    """Encode a row as wire/rows.py reads it."""
    types = [_CODES[type(value)] for value in row]
    values = [_ENCODERS[code](value) for code, value in zip(types, row, strict=True)]
    # Each type takes half a byte, and together they fill whole words of 8 bytes.
    types += [0] * (-len(types) % 16)
    return bytes([low | high << 4 for low, high in zip(types[::2], types[1::2], strict=True)]) + b"".join(values)


def _failure(error: sqlite3.Error, name: str) -> messages.Failure:
    """Return the failure for an error in the database `name`.

    After some codes (those of ServerFailed), a session would give up its connection, and tell the user that another
    attempt is safe. So these codes are replaced. CORRUPT_VTAB is the only code for damage that keeps the connection.
    """
    raise_if_interrupted()  # SQLite also reports an error when `make_interruptible` has aborted it
    if soundness.is_damage(error):
        return messages.Failure(CORRUPT_VTAB, f"{name} is damaged: {error}")
    code = getattr(error, "sqlite_errorcode", 0)  # an error of Python's own has none
    if not code or failure_class(code, str(error), "query") is ServerFailed:
        code = _SQLITE_CONSTRAINT if isinstance(error, sqlite3.IntegrityError) else _SQLITE_ERROR
    return messages.Failure(code, str(error))
