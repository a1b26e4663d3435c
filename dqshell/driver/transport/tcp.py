"""Set a TCP socket up for a network that loses packets, and read what the kernel knows about its packets.

A machine acknowledges packets even while its node is busy or frozen. So the kernel can tell a slow statement from a
dead connection, which no timeout can. TCP_USER_TIMEOUT is not used: it also ends a connection whose peer only does not
read, as a node does during somebody's long statement.

Each TCP `Stream` has a `Tcp`. While an answer is overdue, node/silence.py calls `watch` about once a second, which
turns on frequent keepalive probes. If the peer's machine acknowledges them, the wait goes on. If it acknowledges
nothing for some seconds, the connection counts as dead.
"""

import errno
import os
import socket
import struct
from select import POLLOUT
from typing import NamedTuple

from ...system import clock
from ...system.interrupts import wait

# The errors with which the kernel gives up on a silent peer.
GIVEN_UP = frozenset((errno.ETIMEDOUT, errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EHOSTDOWN))

# Keepalive: seconds of silence before the first probe, seconds between probes, and how many may be lost.
_IDLE_KEEPALIVE = (10, 5, 3)  # a machine that loses power does not close its connections
_MAX_KEEPALIVE_PROBES = 127  # the most that the kernel allows, so that `Tcp.watch` gives up before the kernel does

_RESET, _ORDERLY = struct.pack("ii", 1, 0), struct.pack("ii", 0, 0)  # struct linger

# The fields of Linux's struct tcp_info that `TcpCounters` has. Older kernels send fewer, and those count as 0.
_INFO = struct.Struct("=2x B B 20x I 28x I 8x I 48x Q 16x I 4x I")


class Stalled(TimeoutError):
    """We have given up on a silent peer, earlier than the kernel would."""


class TcpCounters(NamedTuple):
    """What the kernel has counted for one connection."""

    retransmits: int  # of the oldest packet that is not acknowledged
    probes: int  # probes in a row that had no answer
    unacknowledged: int  # packets
    since_acknowledgement: int  # milliseconds
    round_trip: int  # microseconds
    acknowledged: int  # bytes
    unsent: int  # bytes
    arrived: int  # packets with data that we have received, also those behind a lost one

    @property
    def is_stuck(self) -> bool:
        """Whether the peer's machine has failed to acknowledge something."""
        return bool(self.retransmits or self.probes > 1)


class Tcp:
    """The kernel's side of one connection.

    While a write request is on its way, closing the socket resets the connection, which discards what the peer has not
    got. This is arranged before the request is sent, so it holds even if the process is killed. Otherwise, the kernel
    could deliver the write minutes after we have reported its outcome as unknown, when the user has already checked
    and repeated it. At other times the socket closes in the orderly way, because go-dqlite logs each reset as an error.
    """

    def __init__(self, sock: socket.socket) -> None:
        self._socket = sock
        self._process = os.getpid()
        self._discards = False  # whether closing the socket resets the connection; see `discard_at_end`
        self._seen: TcpCounters | None = None  # the counters at the last `watch`; None unless a watch is going on
        # When the present watch began, and when it last saw the peer acknowledge more bytes.
        self._silent_since = self._acknowledged_at = 0.0
        self._is_probing = False  # whether the watch has turned on frequent keepalive probes
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        self._keep_alive(*_IDLE_KEEPALIVE)

    def _keep_alive(self, idle: int, interval: int, count: int) -> None:
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, idle)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, interval)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, count)

    @property
    def endpoint(self) -> tuple[str, int]:
        """The host and port at the other end. Raises OSError."""
        host, port, *_ = self._socket.getpeername()
        return host, port

    def is_peer_reachable(self) -> bool:
        """Whether the peer's machine accepts another connection within a second. Raises OSError."""
        with socket.socket(self._socket.family) as another:
            another.setblocking(False)
            is_begun = another.connect_ex(self._socket.getpeername()) in (0, errno.EINPROGRESS)
            is_done = is_begun and wait(another.fileno(), POLLOUT, 1.0)
            return is_done and not another.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)

    def counters(self) -> TcpCounters:
        info = self._socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _INFO.size)
        return TcpCounters(*_INFO.unpack(info.ljust(_INFO.size, b"\0")))

    def discard_at_end(self, on: bool) -> None:
        """Choose whether closing the socket discards the data that was not delivered yet.

        Discarding resets the connection with a single packet, which may be lost, too. An orderly end is repeated until
        it arrives, so a node that holds a lock for us learns of it when the network has healed.
        """
        if on != self._discards:
            self._discards = on
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET if on else _ORDERLY)

    def prepare_end(self) -> bool:
        """Choose an orderly end if there is nothing to discard. Call this before closing the socket.

        Returns True if the peer's machine is not acknowledging our packets, so that it may not learn of the end.
        """
        if self._process != os.getpid():  # this is the child of a fork, whose parent still uses the connection
            return False
        now = self.counters()
        if not (now.unacknowledged or now.unsent):
            self.discard_at_end(False)
        return now.is_stuck

    def watch(self, patience: float) -> bool:
        """Check the connection during a silence; call it about once a second, and `rest` when the silence is over.

        Returns whether data has moved since the last call, as it does on a slow link. Raises TimeoutError, as the
        kernel would much later, if the peer's machine has acknowledged nothing for `patience` seconds.

        One lost packet proves nothing. So the silence counts only once a packet was retransmitted twice, or three
        probes in a row had no answer. Four round trips are added to `patience`, for a distant peer.
        """
        before, now, time = self._seen, self.counters(), clock.monotonic()
        self._seen = now
        if before is None:  # the watch begins
            self._silent_since = self._acknowledged_at = time
            return False
        if now.acknowledged != before.acknowledged:
            self._acknowledged_at = time
        if not self._is_probing and time - self._silent_since > 0.4:
            self._is_probing = True  # a connection with nothing to send shows its state only by probes
            # Probe each second, or more slowly if the kernel would use up its probes before `patience` has passed.
            self._keep_alive(1, 1 + int(patience) // _MAX_KEEPALIVE_PROBES, _MAX_KEEPALIVE_PROBES)
        stalled = time - self._acknowledged_at
        # Without two retransmissions, only unanswered probes can prove a stall. The answer to a probe acknowledges no
        # bytes, so the time since the last such answer must come from the kernel's `since_acknowledgement`.
        if now.retransmits < 2:
            stalled = min(stalled, now.since_acknowledgement / 1e3) if now.probes > 2 else 0.0
        if stalled >= patience + 4 * now.round_trip / 1e6:
            raise Stalled(errno.ETIMEDOUT, os.strerror(errno.ETIMEDOUT))
        return (now.acknowledged, now.arrived) != (before.acknowledged, before.arrived)

    def rest(self) -> None:
        """End the watch."""
        self._seen = None
        if self._is_probing:
            self._is_probing = False
            self._keep_alive(*_IDLE_KEEPALIVE)
