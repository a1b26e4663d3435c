"""Send and receive bytes on a connected socket, with time limits.

Every way to dial a node returns a `Stream`, on which node/exchange.py speaks dqlite's protocol. tls.py has a subclass.
The socket never blocks, so that Ctrl-C can end each wait.

The outcome of a write depends on whether its request has left. But a program's signal handler can raise at any moment,
even a TimeoutError just after a successful `send`. So our own time limit has its own class, `WaitExpired`;
`is_from_network` tells the kernel's errors from the program's; and `has_asked` records that bytes may have left.
"""

import socket
from collections.abc import Callable
from contextlib import suppress
from select import POLLIN, POLLOUT, poll

from ...errors.short_form import Mismatch
from ...system import clock
from ...system.interrupts import raise_if_interrupted
from .tcp import Stalled, Tcp
lazy from .certificate import Certificate

# Servers do not disable Nagle's algorithm. If an answer ends with a small frame, the kernel's delayed acknowledgement
# costs 40 ms, which this option prevents. The kernel resets the option, so we set it before each receive, except the
# first one after a request: an answer in one piece then costs no extra packet.
_QUICKACK = getattr(socket, "TCP_QUICKACK", None)

MAX_SEND_BYTES = 1 << 16  # per system call. This bounds what was sent if a signal hides the result of the call

# A node sends a long result in frames of 4 KiB, more slowly than we can take them. To wake up for each of them would
# double our work. So within a long answer, a short read is followed by a pause, in which more frames gather.
_LONG_ANSWER_BYTES = 1 << 20
_SHORT_READ_BYTES = 1 << 15
_GATHERING_SECONDS = 0.001

_PERHAPS_TLS = (
    "If the node expects TLS, name your certificate with --cert and --key (for LXD or Incus, add "
    "--transport lxd or incus)."
)
_CLOSES_WITHOUT_TLS = Mismatch(
    ("closes", "close"), "the connection at once, and no certificate was given", _PERHAPS_TLS, is_guess=True
)


class WaitExpired(TimeoutError):
    """One of our own waits has reached its limit. Only this proves that nothing was sent or received."""


def is_from_network(error: OSError, stream: Stream) -> bool:
    """Whether the kernel, TLS or one of our waits raised this, and not the program, for example in a signal handler.

    An OSError with an errno from a program's signal handler or listener may be mistaken for a failed connection, so
    programs should raise another class there.
    """
    if isinstance(error, (WaitExpired, Stalled)):
        return True
    # The kernel has not timed out a socket that still has its peer, so such a TimeoutError is the program's.
    if isinstance(error, TimeoutError) and getattr(stream, "has_peer", False):  # a custom stream may lack `has_peer`
        return False
    return error.errno is not None


class Stream:
    """Bytes to and from one peer.

    Raises OSError as the kernel reports it, and WaitExpired. If `receive_into` returns 0, the stream has ended. The
    socket never blocks: `wait` does all the waiting, and raises Cancelled.

    `if_ended` and `if_silent` are hints for the user if the peer closes the connection, or stays silent, before it has
    answered anything.
    """

    tcp: Tcp | None = None  # None for a unix socket, and after `close`
    is_relayed = False  # the stream goes through a tunnel, which may deliver our data even after the stream has ended
    is_orphaned = False  # we have closed the stream, but the peer may not learn of that
    has_asked = False  # the last attempt to send may have succeeded, and nothing was received since
    last_wait = 0.0  # the monotonic time at which we last finished waiting for the peer

    # If true, the first read after a request waits before it tries, because the answer cannot have arrived yet.
    _answers_later = True
    _reads_all = True  # whether one read takes all that has arrived

    def __init__(self, sock: socket.socket) -> None:
        self.if_ended = f"Check that the port is that of a dqlite node. {_PERHAPS_TLS}"
        self.if_silent = ""
        self.mismatch_if_ended: Mismatch | None = _CLOSES_WITHOUT_TLS  # the short form of `if_ended`
        self._socket = sock
        self._poll: poll | None = None
        self._quickack = False
        self._answer_bytes = 0  # received since the last request
        self._last_read_bytes = 0
        sock.setblocking(False)
        if sock.family != socket.AF_UNIX:
            self.tcp = Tcp(sock)
            self._quickack = _QUICKACK is not None

    @property
    def peer(self) -> Certificate | None:
        """The peer's certificate; None without TLS."""
        return None

    @property
    def has_peer(self) -> bool:
        """False once the kernel has given the connection up. That never happens to a unix socket."""
        return self._socket.family == socket.AF_UNIX or bool(self.peer_address)

    @property
    def peer_address(self) -> str:
        """The IP address and port that the socket is connected to; "" if it has none."""
        try:
            host, port, *_ = self._socket.getpeername()
        except OSError, ValueError:
            return ""
        if self._socket.family == socket.AF_UNIX:
            return ""
        return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"

    def send(self, data: memoryview, timeout: float) -> int:
        """Send some of `data` within `timeout` seconds. Returns how many bytes the kernel took."""
        return self._when_ready(self._try_to_send, data[:MAX_SEND_BYTES], POLLOUT, timeout)

    def _try_to_send(self, data: memoryview) -> int:
        """Send once. `has_asked` is set before, and taken back only if the error proves that nothing was sent."""
        try:
            self.has_asked = True
            return self._socket.send(data)
        except OSError as error:
            # Nothing was sent if the call would have blocked, or if the socket has failed and so has lost its peer.
            # Any other error may come from a signal handler that ran just after a successful send.
            if self._awaited(error, POLLOUT) or (is_from_network(error, self) and not self.peer_address):
                self.has_asked = False
            raise

    def receive_into(self, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        """Receive into `buffer` within `timeout` seconds. Returns the number of bytes, 0 at the end of the stream.

        After Ctrl-C, the wait goes on for `moment` more seconds, in which the answer to a COMMIT may still arrive.
        """
        if self.has_asked:  # this is the first read after a request
            self.has_asked, self._answer_bytes = False, 0
            if self._answers_later and not clock.wait(self._socket.fileno(), POLLIN, timeout, moment):
                raise WaitExpired
        else:
            if self._quickack:
                self._socket.setsockopt(socket.IPPROTO_TCP, _QUICKACK, 1)  # type: ignore[arg-type]
            if not moment:
                raise_if_interrupted()
            if timeout and self._answer_bytes > _LONG_ANSWER_BYTES:
                self._let_more_arrive()
        self._last_read_bytes = self._when_ready(self._socket.recv_into, buffer, POLLIN, timeout, moment)
        self._answer_bytes += self._last_read_bytes
        return self._last_read_bytes

    def _let_more_arrive(self) -> None:
        if self._reads_all and self._last_read_bytes < _SHORT_READ_BYTES:
            clock.sleep_uninterrupted(_GATHERING_SECONDS)
            self.last_wait = clock.monotonic()

    def _when_ready[A, R](
        self, do: Callable[[A], R], argument: A, events: int, timeout: float, moment: float = 0.0
    ) -> R:
        """Call `do(argument)`, and again after waiting for the socket if it would block."""
        end = 0.0
        while True:
            try:
                return do(argument)
            except OSError as error:
                events = self._awaited(error, events)
                if not events:
                    raise
            end = end or clock.monotonic() + timeout
            if not clock.wait(self._socket.fileno(), events, end - clock.monotonic(), moment):
                raise WaitExpired
            if timeout:  # with a timeout of 0, we have only looked, and not waited
                self.last_wait = clock.monotonic()

    def _awaited(self, error: OSError, events: int) -> int:
        """The socket events to wait for after this error; 0 if it is a real error."""
        return events if isinstance(error, BlockingIOError) else 0

    def is_quiet(self) -> bool:
        """Whether there is nothing to read: no data, no end, no error. Costs one poll.

        Here this is the opposite of `has_news`. TlsStream overrides it, to ignore the messages of TLS itself.
        """
        return not self.has_news()

    def has_news(self) -> bool:
        """Whether the kernel has data, an end or an error for us. Reads nothing."""
        if self._poll is None:
            self._poll = poll()
            self._poll.register(self._socket, POLLIN)
        return bool(self._poll.poll(0))

    def close(self) -> None:
        tcp, self.tcp = self.tcp, None
        if tcp is not None:
            with suppress(OSError):
                self.is_orphaned = tcp.prepare_end()
        self._socket.close()
        self._poll = None  # another file may soon get this descriptor's number
