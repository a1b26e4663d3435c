"""Exchange requests and answers with one node, and limit every wait.

This is the lowest layer of `Connection` (connection.py). It sends encoded requests, and reads frames: the messages of
the protocol, of which a long result has many. Its errors tell whether the node may have got a request:

    NotSent            it certainly has not
    ConnectionLost     it may have, and the connection has ended
    NoAnswer           it may have, and the time limit has passed
    ConnectionDropped  it may have, and the network loses the packets (see silence.py)

Requests can be sent in advance, before earlier ones are answered. If the caller then makes another request, their
answers are read and discarded first.

A `reply_timeout` is a function that decides, while the node is silent, how much longer to wait (see Patience). Without
one, the fixed `timeout` applies.
"""

import os
from collections import deque
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from typing import Any, ClassVar, Protocol, cast
from weakref import WeakSet

from ...errors import Error, InterfaceError
from ...errors.classes import ConnectionDropped, ConnectionLost, NoAnswer, NotSent, RemoteProtocolError, reason_of
from ...errors.facts import Contact
from ...system import clock
from ...system.deadline import Deadline
from ...system.interrupts import raise_if_interrupted
from ...system.module_log import ModuleLog
from ...wire.framing import HANDSHAKE, METADATA, FilesStart, Frame, FrameReader, encode_frame
from ...wire.messages import Describe, encode
from ...wording import plural
from ..transport.stream import MAX_SEND_BYTES, Stream, WaitExpired, is_from_network
from ..transport.tcp import GIVEN_UP
from .silence import CHECK_INTERVAL_SECONDS, Inquiry, Silence
from .spool import Spool, is_last
lazy from .trace import TracedStream, TraceFile, for_library

_log = ModuleLog(__name__)

TRACE_VARIABLE = "DQSHELL_TRACE"

# Called with the seconds of silence so far. Returns how many more to wait, or raises an error.
type Patience = Callable[[float], float]

_BUFFER_BYTES = 1 << 18
# A proxy may acknowledge a request at once, and pass it on slowly. So each page of a request delays an inquiry.
_PAGE_BYTES, _SECONDS_PER_PAGE = 4096, 2.0
_DROPPED = "the network loses the packets of this connection"
_ONE_PACKET_BYTES = 536  # every link passes a request up to this size in one packet
_MAX_READ_AHEAD_BYTES = 1 << 22  # bytes that `read_on` stores at most
# The header of the answer to DESCRIBE, and the length of the whole answer. `discard` uses that answer as an end marker.
_DESCRIBED, _DESCRIBED_LENGTH = encode_frame(METADATA, 0, bytes(16))[:8], 24

_all: WeakSet[Exchange] = WeakSet()


def _leave_all_to_parent() -> None:
    """Close a forked child's copies of the sockets.

    Otherwise, the child could read its parent's answers, and would keep the parent's transactions open after the parent
    has closed their connections.
    """
    for exchange in list(_all):
        exchange.leave_to_parent()


os.register_at_fork(after_in_child=_leave_all_to_parent)


def current_trace() -> TraceFile | None:
    """The file in which new connections are traced, if there is one."""
    if Exchange.trace_file is not None or not (path := os.environ.get(TRACE_VARIABLE)):
        return Exchange.trace_file
    return for_library(path)


def _traced(stream: Stream, address: str) -> Stream:
    file = current_trace()
    if file is None:
        return stream
    return cast(Stream, TracedStream(stream, address, file))


class Cleaner(Protocol):
    """Discards results that nobody reads, on servers that must send each to its end (see cut_results.py)."""

    overdue: int  # the number of a request whose result was already skipped for as long as is allowed

    def close(self, connection: Any, failure: Error | None) -> None:
        """The connection was closed with unread results. Call its `close_socket` when they are dealt with.

        `failure`: why nothing more can be read.
        """

    def patience(self, silent: float) -> float:
        """The Patience for a query that was sent in advance, and is skipped."""


class Exchange:
    """The connection to the node at `address`, at the level of bytes and frames.

    It is closed and never used again once the node has failed, fallen silent or broken the protocol. So a late answer
    is never mistaken for the answer to a later request.

        timeout    seconds for each step, unless a `reply_timeout` is given for the request
        last_used  when the last answer came; `last_sent`: when the last request was sent
        requests   how many were sent, at least in part; `bytes_sent` is their size
        cleanup    discards results that nobody reads, if the server needs that
        discarded  how many bytes of those have arrived

    `is_awaiting`: the last request has no complete answer yet. One that was only sent in advance does not count.
    `is_streaming`: the first rows of a result have arrived, and more are to come.
    `was_unacknowledged` is set when the connection closes during a request. It is true if the node's machine had not
    received the whole request, or was gone.
    """

    trace_file: ClassVar[TraceFile | None] = None  # the program's; without it, TRACE_VARIABLE may name one

    def __init__(self, stream: Stream, address: str, timeout: float) -> None:
        self.address = address
        self.timeout = timeout
        self.last_used = self.last_sent = clock.monotonic()
        self.requests = self.bytes_sent = self.discarded = 0
        self.cleanup: Cleaner | None = None
        self.recursive_views: Collection[str] = ()  # for `cleanup`; quirks/declared_types.py sets them
        self.is_streaming = self.was_unacknowledged = False
        self._stream = _traced(stream, address)
        self._step = timeout  # the lasting value of `timeout`, which callers change for single requests
        self._silence: Silence | None = None
        self._request_size = 0
        self._reader = FrameReader()
        self._buffer = memoryview(bytearray(_BUFFER_BYTES))
        self._greeting = HANDSHAKE  # goes out with the first request
        self.is_awaiting = False
        self._has_queries = False  # whether what was sent last asks for rows
        self.may_be_incomplete = False  # whether the node may lack the end of the last request
        self._spool: Spool | None = None  # frames that `read_on` has stored
        self._tail: bytes | None = None  # the last bytes that `discard` has read; None before it begins
        self._heard = False  # whether the node has ever answered
        self._discards = True  # see `discard_at_end`
        self.closed = False
        # Requests that were sent in advance, and whose answers were not read yet: as bytes, or queries as their SQL.
        self._ahead: deque[bytes | str] = deque()
        self._skipped: bytes | str = b""  # the request from `_ahead` whose answer `skip_ahead` is discarding
        _all.add(self)

    def set_timeout(self, seconds: float) -> None:
        """Go on as if the connection had been made with this `timeout`."""
        self.timeout = self._step = seconds

    @contextmanager
    def with_timeout(self, seconds: float) -> Iterator[None]:
        """Use another `timeout` for the requests in this block."""
        usual, self.timeout = self.timeout, seconds
        try:
            yield
        finally:
            self.timeout = usual

    def is_valid(self) -> bool:
        """Whether the connection looks usable: open, no answer pending, and neither an end nor an error on the wire.

        If requests were sent in advance, the wire is not checked, because their answers may be waiting there.
        """
        if self.closed or self.is_awaiting:
            return False
        return bool(self._ahead) or (self._reader.at_boundary and self._stream.is_quiet())

    def close(self) -> None:
        """Close the connection. The server rolls an open transaction back, but finishes the statement that it is
        running."""
        self._close(None)

    def _close(self, failure: Error | None) -> None:
        """Close the connection. If results are unread and there is a `cleanup`, closing the socket is left to that.

        `failure` says why nothing more can be read. It is None if the rest of the results can still be discarded.
        """
        if self.closed:
            return
        self.was_unacknowledged = self.is_awaiting and self._lacks_acknowledgement()
        cleanup = self.cleanup if self.has_unread_results else None
        if cleanup is None:
            self.close_socket()
        self.closed = True
        self.cleanup = self._spool = None
        self._reader = FrameReader()  # frees the buffer, which may be very large
        if cleanup is not None:
            cleanup.close(self, failure)

    def _lacks_acknowledgement(self) -> bool:
        """Whether TCP shows that the node's machine has not received all of the request, or is gone.

        A machine acknowledges packets even while its node is busy, until the node's buffer is full.
        """
        tcp = self._stream.tcp
        with suppress(OSError):
            if tcp is not None:
                counters = tcp.counters()
                # Unsent bytes prove nothing if requests were sent in advance, because they may belong to those.
                return counters.is_stuck or (counters.unsent > 0 and not self._ahead)
        return False

    def close_socket(self) -> None:
        self._stream.close()
        self._buffer = memoryview(bytearray(1))  # an error may refer to this object until the garbage collector runs

    def leave_to_parent(self) -> None:
        """Close the connection in a forked child, without reading or sending anything."""
        self.cleanup = None
        self.close()
        self.close_socket()  # a thread of the parent may have been discarding

    @property
    def is_orphaned(self) -> bool:
        """Whether we have closed the connection while its packets were being lost, so the node may think it open."""
        return self._stream.is_orphaned

    @property
    def is_relayed(self) -> bool:
        """Whether it goes through a tunnel, so that it may end although the node lives."""
        return self._stream.is_relayed

    @property
    def last_wait(self) -> float:
        """When we had last read all that the node had sent, and had waited for more."""
        return self._stream.last_wait

    @property
    def has_unread_results(self) -> bool:
        """Whether the node may still have rows to send.

        The caller has yet to read one answer if `is_awaiting` is true, and one for each request in `_ahead`. If
        `read_on` has stored all of those answers already, the node has nothing left to send.
        """
        stored = 0 if self._spool is None else self._spool.answers
        return self._has_queries and not self.closed and self.is_awaiting + len(self._ahead) > stored

    def discard_at_end(self, on: bool) -> None:
        """Choose whether the kernel drops undelivered write requests when the connection or the process ends.

        By default it does, so that a write cannot arrive long after it was reported as unknown. If they are not
        dropped, the node is more likely to learn of the end, and to release its locks. This method only notes the
        choice. `_send` applies it to the socket for each request, with `_reset_at_end`.
        """
        self._discards = on

    def _reset_at_end(self, on: bool) -> None:
        if self._stream.tcp is not None:
            self._stream.tcp.discard_at_end(on)

    def _broken(self, error: Error) -> Error:
        """Close a connection on which nothing more can be read. Returns the error, with the node."""
        _log.info("gave up the connection to %s: %s", self.address, type(error).__name__)
        self.cleanup = None
        self.close()
        return error.amended(node=self.address)

    def _send(
        self, request: bytes, reply_timeout: Patience | None, has_queries: bool = False, only_asks: bool = False
    ) -> None:
        """Send a request, unless that was done in advance. Raises NotSent, ConnectionLost, and as `reply_timeout`.

        `has_queries` means that the request asks for rows. `only_asks` means that it cannot change anything. Such a
        request does no harm if it arrives late, so the kernel need not drop it when the connection ends.
        """
        if self.closed:
            raise NotSent("the connection is closed", node=self.address)
        if self.is_awaiting:
            raise InterfaceError("the answer to the previous request has not been read to its end")
        if self._ahead and self._ahead[0] == request:
            self._ahead.popleft()
            self.is_awaiting = True
            return
        self.skip_ahead()
        if not self._reader.at_boundary:
            raise self._broken(NotSent("the node has sent more than it was asked for"))
        data = memoryview(self._greeting + request if self._greeting else request)
        self._reset_at_end(self._discards and not only_asks)
        self.is_awaiting = True
        self._has_queries = has_queries
        self.is_streaming = False
        self.requests += 1
        self.bytes_sent += len(data)
        self._request_size = len(data)
        self.last_sent = clock.monotonic()
        self._write(data, reply_timeout)
        self._greeting = b""

    def _write(self, data: memoryview, reply_timeout: Patience | None) -> None:
        """Send all of the data, or close the connection.

        `_stream.has_asked` means that the last attempt to send may have succeeded, although `sent` does not count it.
        """
        sent = 0
        silent = 0.0
        try:
            while sent < len(data):
                wait = self._wait(reply_timeout, silent)
                try:
                    sent += self._stream.send(data[sent:], wait)
                    silent = 0.0
                    if self._silence is not None:
                        self._end_silence()
                except WaitExpired:
                    silent = self._watch(reply_timeout, silent + wait, is_sent=False)
        except BaseException as error:
            if isinstance(error, OSError) and is_from_network(error, self._stream):
                lost = self._lost(error)
                # From the first byte on, the node may have got the whole request.
                raise self._broken(lost if sent or self._stream.has_asked else NotSent(lost.message)) from None
            # A signal handler often raises just after a send, so that `sent` misses the bytes of that send. If those
            # may have completed the request, an answer may come, and `cleanup` stays in charge of it.
            if not isinstance(error, Error) and self._stream.has_asked and len(data) - sent <= MAX_SEND_BYTES:
                self.may_be_incomplete = True
            else:
                self.cleanup = None  # half a request has no answer
            self.close()
            raise

    def _frame(self, reply_timeout: Patience | None) -> Frame:
        """Read the next frame.

        Without `reply_timeout`, all of it must arrive within `timeout` seconds. With one, only silence counts, so the
        time begins at 0 again whenever a piece arrives.
        """
        begun = 0.0
        was_late = False  # whether the one extra wait after the time limit has been granted
        try:
            if self._spool is not None and self._spool.frames:
                raise_if_interrupted()  # these frames need no wait, which would notice an interrupt
                return self._spool.take()
            while (frame := self._reader.next_frame()) is None:
                begun = begun or clock.monotonic()
                silent = 0.0 if reply_timeout else clock.monotonic() - begun
                if silent > self.timeout and not was_late and self._stream.has_news():
                    # This process was stopped (Ctrl-Z, a frozen machine), and the answer arrived in the meantime.
                    was_late, silent = True, self.timeout - 0.01  # allows one more, short wait
                self._receive(reply_timeout, silent)
            if not self._ahead:  # the node has got all our requests, so a reset would have nothing to discard
                self._reset_at_end(False)
        except RemoteProtocolError as error:
            raise self._broken(error) from None
        except BaseException as error:
            _log.info("no answer from %s: %s", self.address, type(error).__name__)
            reads = sum(isinstance(one, str) for one in self._ahead)
            self._close(error if isinstance(error, (ConnectionLost, NoAnswer)) else None)
            if isinstance(error, ConnectionLost) and reads:  # any of them may have crashed the node
                raise error.amended(
                    detail="the node may have crashed on this statement or on a later one (dqshell had also sent "
                    f"{reads} later {plural(reads, 'query', 'queries')} in advance)"
                ) from None
            raise
        self._heard = True
        self.last_used = clock.monotonic()
        return frame

    def _only_frame(self, reply_timeout: Patience | None) -> Frame:
        """Read an answer that consists of one frame."""
        frame = self._frame(reply_timeout)
        self.is_awaiting = False
        return frame

    def _receive(self, reply_timeout: Patience | None, silent: float) -> None:
        """Wait for the next bytes, and feed them to `_reader`. The node has been silent for `silent` seconds so far."""
        # The `reply_timeout` of routing/reply.py has a `moment`: the seconds to go on waiting after an interrupt.
        moment = getattr(reply_timeout, "moment", 0.0)
        while True:
            wait = self._wait(reply_timeout, silent)
            if data := self._arrived(wait, moment):
                break
            silent = self._watch(reply_timeout, silent + wait, is_sent=True)
        if self._silence is not None:
            self._end_silence()
        self._reader.feed(data)

    def _wait(self, reply_timeout: Patience | None, silent: float) -> float:
        """How many seconds to wait now, after `silent` seconds without data. Raises NoAnswer."""
        if reply_timeout is not None:
            return min(reply_timeout(silent), CHECK_INTERVAL_SECONDS)
        left = self.timeout - silent
        if left < 0.001:
            tcp = self._stream.tcp
            if tcp is not None and tcp.counters().is_stuck:
                raise ConnectionDropped(f"no answer within {self.timeout:g} s: {_DROPPED}", node=self.address)
            raise NoAnswer(f"no answer within {self.timeout:g} s", node=self.address)
        return min(left, CHECK_INTERVAL_SECONDS)

    # Silence.

    def _watch(self, reply_timeout: Patience | None, silent: float, is_sent: bool) -> float:
        """Check the network after `silent` seconds without data. Raises ConnectionDropped.

        Returns the seconds of silence to go on with. If packets still move, the link is only slow, so for a
        `reply_timeout` the count starts at 0 again.

        If the silence lasts, an inquiry tests on other connections whether the answer was lost (see silence.py). An
        inquiry begins only if the whole request has been sent (`is_sent`), and the wait `goes_on` beyond the next
        check, at which its result is read.
        """
        silence = self._silence = self._silence or Silence(
            self._stream.tcp, step=self._step, seconds=min(silent, CHECK_INTERVAL_SECONDS)
        )
        try:
            if silence.has_moved():
                return silent if reply_timeout is None else 0.0
            goes_on = is_sent and (reply_timeout is not None or self.timeout - silent > CHECK_INTERVAL_SECONDS)
            delay = self._request_size // _PAGE_BYTES * _SECONDS_PER_PAGE
            if goes_on and silence.is_time_to_inquire(delay) and (inquiry := self._inquiry()):
                silence.inquire(inquiry)
        except OSError as error:
            if not is_from_network(error, self._stream):
                raise
            raise self._given_up(error) from None
        except ConnectionDropped as error:
            raise error.amended(node=self.address) from None
        return silent

    def _given_up(self, error: OSError) -> Error:
        """The error for a connection that acknowledges nothing any more.

        If a large request is being retransmitted although new connections work, the network drops large packets. An
        orderly end of the connection would wait behind those packets for ever. So the connection is reset instead,
        which takes one small packet, and makes the node release our locks.
        """
        lost, tcp = self._lost(error), self._stream.tcp
        with suppress(OSError):
            if (
                tcp
                and self._request_size > _ONE_PACKET_BYTES
                and tcp.counters().retransmits
                and tcp.is_peer_reachable()
            ):
                tcp.discard_at_end(True)
                return lost.amended(reason=f"{lost.reason}, or all large ones (check the MTU)")
        return lost

    def _inquiry(self) -> Inquiry | None:
        """How to find out whether the awaited answer was lost; None if there is no way. `Connection` overrides this."""
        return None

    def _end_silence(self) -> None:
        if self._silence is not None:
            self._silence.end()
        self._silence = None

    def _lost(self, error: OSError | None) -> Error:
        """The error for a connection that has failed like this, or has ended."""
        if error is not None and error.errno in GIVEN_UP:
            return ConnectionDropped(f"{reason_of(error)}: {_DROPPED}", node=self.address)
        is_relayed = self._stream.is_relayed
        if error is not None:
            what = f"the connection was lost: {reason_of(error)}"
        elif is_relayed:
            what = "the node or the tunnel closed the connection"
        else:
            what = "the node closed the connection"
        lost = ConnectionLost(what, node=self.address)
        return lost.amended(contact=Contact.TUNNEL_ENDED) if is_relayed else lost

    # Answers that nobody reads.

    def read_on(self, seconds: float = 0.0) -> None:
        """Store the frames of results that have arrived in a temporary file. Wait `seconds` for the first ones.

        Raises OSError if there is no room, and Error if the connection has failed. Neither closes it, or loses a frame.
        """
        spool = self._spool = self._spool or Spool()
        left = _MAX_READ_AHEAD_BYTES
        while self.has_unread_results and left > 0:
            frame = self._reader.next_frame()
            if frame is None:
                if not (data := self._arrived(seconds)):
                    return
                seconds = 0.0
                self._reader.feed(data)
                continue
            try:
                spool.put(frame)
            except OSError:
                self._reader.put_back(frame)
                raise
            left -= len(frame.body)

    def discard(self, seconds: float) -> bool:
        """Discard what the node sends, for about this long. Returns whether it has sent everything. Afterwards, the
        connection can only be closed. Raises ConnectionLost.

        An exception may have come at any point of reading, so the frames cannot be counted. But requests are answered
        in order. So a DESCRIBE request is sent, and everything has arrived when the data ends with its answer.
        """
        deadline = Deadline(seconds)
        if self.may_be_incomplete:  # a new request could be read as the rest of the last one, so await an answer
            if not (data := self._arrived_to_discard(seconds)):
                return False
            self.may_be_incomplete = False
            self._count_discarded(data)
        if self._tail is None:
            self._tail = b""
            try:
                self._stream.send(memoryview(encode(Describe())), self.timeout)
            except OSError as error:
                raise self._lost(error) from None
        while not self._tail.startswith(_DESCRIBED):
            if deadline.has_passed or not (data := self._arrived_to_discard(deadline.left)):
                return False
            self._tail = (self._tail + data[-_DESCRIBED_LENGTH:])[-_DESCRIBED_LENGTH:]
            self._count_discarded(data)
        return True

    def _arrived_to_discard(self, seconds: float) -> memoryview:
        """As `_arrived`, but check the network, because the end of a result never comes if that loses our packets."""
        data = self._arrived(seconds)
        if data:
            self._end_silence()
        else:
            self._watch(lambda _: seconds, seconds, is_sent=not self.may_be_incomplete)
        return data

    def _count_discarded(self, data: memoryview) -> None:
        self.discarded += len(data)
        # Discarded data is not parsed, so a whole page of it is taken as the sign that rows are arriving.
        self.is_streaming = self.is_streaming or self.discarded >= _PAGE_BYTES
        self.last_used = clock.monotonic()

    def _arrived(self, seconds: float, moment: float = 0.0) -> memoryview:
        """The data that arrives within this time, if any. Raises ConnectionLost."""
        try:
            received = self._stream.receive_into(self._buffer, seconds, moment)
        except WaitExpired:
            return self._buffer[:0]
        except OSError as error:
            if not is_from_network(error, self._stream):
                raise
            raise self._lost(error) from None
        if not received:
            raise self._lost(None)
        return self._buffer[:received]

    def skip_ahead(self) -> None:
        """Read and discard the answers to requests that were sent in advance. Raises NotSent if that fails."""
        while self._ahead:
            self._skipped = self._ahead.popleft()
            is_query = isinstance(self._skipped, str)
            self.is_awaiting = True
            patience = self.cleanup.patience if is_query and self.cleanup is not None else None
            try:
                while not is_last(frame := self._frame(patience)):
                    self.is_streaming = True
                if isinstance(frame, FilesStart):
                    self._discard_files(frame)
            except (ConnectionLost, NoAnswer, RemoteProtocolError) as error:
                raise NotSent(error.message, node=self.address) from None
            self.is_awaiting = self.is_streaming = False
            self._skipped = b""

    def _discard_files(self, start: FilesStart) -> None:
        left = start.length - len(self._reader.take_body())
        try:
            while left:
                self._receive(None, 0.0)
                left -= len(self._reader.take_body())
        except BaseException:
            self.close()
            raise
