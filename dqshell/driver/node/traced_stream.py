"""Trace a connection: a line for each request and answer, and for its beginning and its end.

The trace reads the bytes that pass, and shares no state with the driver. So it shows what was really sent, and it also
sees requests that were sent in advance, and answers that were discarded.

    TIME 10.0.0.1:9001 4711.2 > #5 EXEC_SQL 56 B: DELETE FROM books WHERE id = <number>
    TIME 10.0.0.1:9001 4711.2 < #5 RESULT 24 B after 1.3 ms: changed=1

4711.2 is the second connection of process 4711, and #5 its fifth request. The sign > marks a request, < an answer, -
the beginning or end of the connection, and ! a problem.
"""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Callable
from typing import Any, NamedTuple

from ...errors.classes import RemoteProtocolError, reason_of
from ...system import clock
from ...wire.framing import HANDSHAKE, HEADER, FilesStart, Frame, FrameReader
from ..transport.stream import Stream
from .signals import is_from_program
from .spool import is_last
from .trace_file import TraceFile
from .trace_text import describe_answer, describe_request, name_of_answer, name_of_request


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
            line = f"> #{self._requests} {name_of_request(frame)} {size} B"
            self._write(_with_content(line, describe_request(frame, self._file.with_values)))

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
        what = f"{name_of_answer(frame)} {HEADER.size + len(frame.body) + self._files_left} B"
        if self._unanswered:
            asked = self._unanswered[0]
            line = f"< #{asked.number} {what} after {_since(asked)}"
        else:
            line = f"< unasked {what}"
        self._write(_with_content(line, describe_answer(frame, self._file.with_values)))
        if is_last(frame) and not self._files_left:
            self._end_answer()

    def _end_answer(self) -> None:
        if self._unanswered:
            self._unanswered.popleft()


def _since(asked: _Asked) -> str:
    return f"{(clock.monotonic() - asked.time) * 1000:.1f} ms"


def _with_content(line: str, content: str) -> str:
    return f"{line}: {content}" if content else line
