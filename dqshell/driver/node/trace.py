"""Trace connections in a private file: a line for each request and answer, and for a connection's beginning and end.

The command line opens the file itself. A program that uses the library gets one by setting DQSHELL_TRACE. A failure to
write that file never makes a statement fail.

The trace reads the bytes that pass, and shares no state with the driver. So it shows what was really sent, and it also
sees requests that were sent in advance, and answers that were discarded.

    TIME 10.0.0.1:9001 4711.2 > #5 EXEC_SQL 56 B: DELETE FROM books WHERE id = <number>
    TIME 10.0.0.1:9001 4711.2 < #5 RESULT 24 B after 1.3 ms: changed=1

4711.2 is the second connection of process 4711, and #5 its fifth request. The sign > marks a request, < an answer, -
the beginning or end of the connection, and ! a problem.

Unless values are asked for, the user's data is masked, as the number in the first line is. Parameters and rows are then
only counted.
"""

import os
import re
import stat
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import cache
from itertools import count
from typing import Any, NamedTuple

from ... import __version__
from ...errors.classes import LocalProtocolError, RemoteProtocolError, reason_of
from ...errors.code_names import name_of
from ...sqltext.masking import TEXT, masked_failure, masked_sql
from ...system import clock
from ...wire import framing, messages
from ...wire.framing import HANDSHAKE, HEADER, FilesStart, Frame, FrameReader
from ...wire.rows import DONE, RowDecoder
from ...wording import counted
from ..transport.stream import Stream
from .listener import Listener
from .signals import is_from_program
from .spool import is_last

# The fields that say nothing: their values are always the same.
_CONSTANT = ("unused", "format", "flags", "vfs", "db")


class TraceFile:
    """The file at `path`. `with_values`: nothing is masked. `warn` is called once if it cannot be written.

    Threads and processes can share it without a lock, because each line is appended by one system call.
    """

    def __init__(self, path: str, with_values: bool, warn: Callable[[str], None]) -> None:
        self.with_values = with_values
        self.is_open = False
        self.connections = count(1)  # gives each traced connection its number
        self._path = path
        self._warn = warn
        self._descriptor = -1

    def __del__(self, close: Callable[[int], None] = os.close) -> None:  # `os` may be gone when Python ends
        if self._descriptor >= 0:  # it is closed only here, because another thread may be about to write
            close(self._descriptor)

    def open(self) -> None:
        """Raises OSError."""
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NONBLOCK  # a pipe without a reader is an error
        self._descriptor = os.open(self._path, flags, 0o600)
        os.set_blocking(self._descriptor, True)
        status = os.fstat(self._descriptor)
        if stat.S_ISREG(status.st_mode) and status.st_mode & (stat.S_IRWXG | stat.S_IRWXO):
            with suppress(PermissionError):  # it belongs to somebody else, who has chosen its readers
                os.fchmod(self._descriptor, 0o600)
        self.is_open = True
        values = "WITH VALUES" if self.with_values else "values are masked"
        self.write(f"dqshell {__version__}, process {os.getpid()}, {values}")

    def write(self, text: str) -> None:
        """Append one line, with the time."""
        if not self.is_open:
            return
        if not text.isprintable():
            text = text.translate({ord(char): ascii(char)[1:-1] for char in set(text) if not char.isprintable()})
        data = f"{datetime.now().astimezone().isoformat(timespec='microseconds')} {text}\n".encode()
        try:
            while data:
                data = data[os.write(self._descriptor, data) :]
        except OSError as error:
            if error.errno is None:  # not from the file, but from the program, such as a TimeoutError of its alarm
                raise
            self.give_up(error)

    def give_up(self, error: OSError) -> None:
        """Write nothing more, because a trace with a gap would mislead."""
        self.is_open = False
        self._warn(f"cannot write {self._path}: {reason_of(error)}; the work goes on, but is not traced")


@cache
def for_library(path: str) -> TraceFile:
    """The trace of a program that uses the library. It never has values."""
    file = TraceFile(path, with_values=False, warn=Listener().warning)
    try:
        file.open()
    except OSError as error:
        file.give_up(error)
    return file


class _Asked(NamedTuple):
    number: int
    time: float


class TracedStream:
    """Wraps a Stream to the node at `address`, and writes the requests and answers that pass to `file`."""

    def __init__(self, stream: Stream, address: str, file: TraceFile) -> None:
        self._stream = stream
        self._file = file
        self._process = os.getpid()
        self._name = f"{address} {self._process}.{next(file.connections)}"
        self._has_greeted = False  # whether the handshake, which precedes the first request, was sent
        self._sent = bytearray()  # the beginning of the next request
        self._requests = 0
        self._unanswered: deque[_Asked] = deque()
        self._reader = FrameReader()
        self._files_left = 0  # the bytes of a database's copy (the answer FILES) that are still to come
        self._is_readable = True  # False once the bytes could not be parsed, which ends this connection's trace
        self._is_closed = False
        self._write("- connected")

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def send(self, data: memoryview, timeout: float) -> int:
        try:
            sent = self._stream.send(data, timeout)
        except OSError as error:
            self._note_failure(error)
            raise
        self._follow(self._note_requests, data[:sent])
        return sent

    def receive_into(self, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        try:
            received = self._stream.receive_into(buffer, timeout, moment)
        except OSError as error:
            self._note_failure(error)
            raise
        if received:
            self._follow(self._note_answers, buffer[:received])
        else:
            self._write("! lost: the other side has closed the connection")
        return received

    def is_quiet(self) -> bool:
        """Whether the connection is open, and has nothing to read. While no answer is due, False means it is lost."""
        is_quiet = self._stream.is_quiet()
        if not (is_quiet or self._unanswered):
            self._write("! lost while idle: it has ended, or has data that nobody asked for")
        return is_quiet

    def close(self) -> None:
        self._stream.close()
        if self._is_closed or os.getpid() != self._process:  # a forked child closes only its own copy
            return
        self._is_closed = True
        if self._is_readable:
            for asked in self._unanswered:
                self._write(f"! #{asked.number} has no complete answer after {_since(asked)}")
            if self._sent:
                self._write(f"! #{self._requests + 1} was sent only in part: {len(self._sent)} B")
        self._write("- closed")

    def _write(self, text: str) -> None:
        self._file.write(f"{self._name} {text}")

    def _note_failure(self, error: OSError) -> None:
        if error.errno is not None:  # otherwise, only a time limit has expired
            self._write(f"! lost: {reason_of(error)}")

    def _follow(self, note: Callable[[memoryview], None], data: memoryview) -> None:
        """Pass the data to `note`. If that fails, end the trace of this connection, but leave the connection alone.

        An exception that may belong to the program which uses the driver, as from its signal handler, is passed on.
        """
        if not (self._is_readable and self._file.is_open):
            return
        try:
            note(data)
        except Exception as error:
            if is_from_program(error):
                raise
            self._is_readable = False
            why = type(error).__name__
            if isinstance(error, RemoteProtocolError):
                why = "the answer is not in dqlite's protocol"
            self._write(f"! the rest of this connection is not traced: {why}")

    def _note_requests(self, data: memoryview) -> None:
        sent = self._sent
        sent += data
        if not self._has_greeted and len(sent) >= len(HANDSHAKE):
            self._has_greeted = True
            del sent[: len(HANDSHAKE)]
        while len(sent) >= HEADER.size:
            words, kind, schema = HEADER.unpack_from(sent)
            size = HEADER.size + words * 8  # the header counts the body in words of 8 bytes
            if len(sent) < size:
                return
            frame = Frame(kind, schema, bytes(sent[HEADER.size : size]))
            del sent[:size]
            self._requests += 1
            self._unanswered.append(_Asked(self._requests, clock.monotonic()))
            line = f"> #{self._requests} {_name_of_request(frame)} {size} B"
            self._write(_with_content(line, _describe_request(frame, self._file.with_values)))

    def _note_answers(self, data: memoryview) -> None:
        reader = self._reader
        reader.feed(data)
        while True:
            if self._files_left:
                self._files_left -= len(reader.take_body())
                if self._files_left:
                    return
                self._end_answer()
            frame = reader.next_frame()
            if frame is None:
                return
            self._note_answer(frame)

    def _note_answer(self, frame: Frame) -> None:
        """Write the line for one frame. A result may have several frames, and `is_last` tells which one ends it.

        A FilesStart is only the beginning of a database's copy. Its `length` bytes follow, and are skipped.
        """
        if isinstance(frame, FilesStart):
            self._files_left = frame.length
        what = f"{_name_of_answer(frame)} {HEADER.size + len(frame.body) + self._files_left} B"
        if self._unanswered:
            asked = self._unanswered[0]
            line = f"< #{asked.number} {what} after {_since(asked)}"
        else:
            line = f"< unasked {what}"
        self._write(_with_content(line, _describe_answer(frame, self._file.with_values)))
        if is_last(frame) and not self._files_left:
            self._end_answer()

    def _end_answer(self) -> None:
        if self._unanswered:
            self._unanswered.popleft()


def _since(asked: _Asked) -> str:
    return f"{(clock.monotonic() - asked.time) * 1000:.1f} ms"


def _with_content(line: str, content: str) -> str:
    return f"{line}: {content}" if content else line


# Frames (the messages of the protocol) in words.


def _name_of_request(frame: Frame) -> str:
    name = _name(messages.REQUESTS.get(frame.type), frame)
    return f"{name} (schema {frame.schema})" if frame.schema else name


def _name_of_answer(frame: Frame) -> str:
    return _name(messages.RESPONSES.get(frame.type), frame)


def _name(kind: type | None, frame: Frame) -> str:
    """The name that a message has in dqlite's protocol.h: EXEC_SQL for ExecSql."""
    if kind is None:
        return f"UNKNOWN (type {frame.type})"
    return re.sub(r"\B(?=[A-Z])", "_", kind.__name__).upper()


def _describe_request(frame: Frame, with_values: bool) -> str:
    """What a request asks for. Only SQL and parameters can have values."""
    try:
        fields = dict(vars(messages.decode_request(frame)))
    except RemoteProtocolError:
        return "it cannot be decoded"
    sql, params = fields.pop("sql", ""), fields.pop("params", ())
    parts = [_fields(fields), sql if with_values else masked_sql(sql)]
    if params and with_values:
        parts.append(f"with {list(params)!r}")
    elif params:
        parts.append(f"with {counted(len(params), 'parameter')}")
    return " ".join(filter(None, parts))


def _describe_answer(frame: Frame, with_values: bool) -> str:
    """What an answer says. The files of a dump are never shown."""
    if frame.type == framing.FILES:
        return ""
    try:
        if frame.type == framing.ROWS:
            return _rows(frame.body, with_values)
        return _response(messages.decode_response(frame), with_values)
    except LocalProtocolError, RemoteProtocolError:
        return "it cannot be decoded"


def _response(response: messages.Response, with_values: bool) -> str:
    match response:
        case messages.Failure():
            return _failure(response, with_values)
        case messages.Result() if with_values:
            return f"changed={response.rows_affected} last_insert_id={response.last_insert_id}"
        case messages.Result():  # the id of a row is one of its values
            return f"changed={response.rows_affected}"
        case messages.Servers():
            return ", ".join(f"{one.address} {messages.role_name(one.role)}" for one in response.servers)
        case messages.Server():
            return f"the leader is {response.address or 'unknown'}"
        case messages.Stmt():
            return f"stmt={response.id}"
    return _fields(vars(response))


def _failure(failure: messages.Failure, with_values: bool) -> str:
    if with_values:
        text = failure.message
    elif failure.tail:  # it is garbled, so its code does not tell what kind of text it has
        text = TEXT
    else:
        text = masked_failure(failure.code, failure.message)
    return f"code={failure.code} ({name_of(failure.code) or 'unknown'}) {text}"


def _rows(body: bytes, with_values: bool) -> str:
    """The number of rows in an answer. The names of the columns are shown only `with_values`, like the rows.

    Even a name can be a value, as in SELECT 'secret'.
    """
    decoder = RowDecoder()
    rows, _ = decoder.decode(body)
    text = counted(len(rows), "row")
    if with_values:
        text += f" of {decoder.columns!r}: {rows!r}"
    return text if body.endswith(DONE) else f"{text}, more follow"


def _fields(fields: dict[str, object]) -> str:
    """The fields of a message as NAME=VALUE. Ids of nodes are hexadecimal, and roles have names, as everywhere else."""
    shown = {name: value for name, value in fields.items() if name not in _CONSTANT}
    if isinstance(id := shown.get("id"), int):
        shown["id"] = f"{id:x}"
    if isinstance(role := shown.get("role"), int):
        shown["role"] = messages.role_name(role)
    return " ".join(f"{name}={value}" for name, value in shown.items())
