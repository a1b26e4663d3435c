"""Put TLS in front of a node that knows only plain sockets, as go-dqlite's `app` does (app/proxy.go).

The node listens on an abstract unix socket, which only its own process uses. The gate listens on the node's address,
completes the TLS handshake with each client, and passes bytes on. For outgoing connections, the node gets one end of a
socket pair, and the gate speaks TLS with the other node. This module uses the standard library only, because it runs
inside the node's process.
"""

import select
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial

# Time limits are needed because the kernel accepts connections for a frozen node, which then never answers.
_CONNECT_SECONDS = 1.0
_HANDSHAKE_SECONDS = 5.0
_PIECE_BYTES = 1 << 16
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Gate:
    """The TLS proxy of one node, for connections in both directions.

    All nodes and clients share the pair `cert` and `key`.
    """

    def __init__(self, inside: str, cert: str, key: str) -> None:
        self._inside = inside  # the name of the node's own abstract socket
        self._server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        # Newer OpenSSL rejects the resumed sessions of some Go programs, such as Debian 12's go-dqlite shell.
        self._server.num_tickets = 0
        self._client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._client.check_hostname = False  # all nodes have the same certificate
        for context in (self._server, self._client):
            context.load_cert_chain(cert, key)
            context.load_verify_locations(cert)
            context.verify_mode = ssl.CERT_REQUIRED

    def open(self, host: str, port: int) -> None:
        """Listen at this address, and admit each client that has the shared certificate and key. Raises OSError."""
        listener = socket.create_server((host, port))
        _start_thread(self._accept_forever, listener)

    def connect(self, address: str) -> int:
        """Connect to another node, and return the socket's descriptor. Raises OSError if nothing listens there."""
        host, port = address.rsplit(":", 1)
        wire = socket.create_connection((host, int(port)), _CONNECT_SECONDS)
        inner, outer = socket.socketpair()
        # The node must not wait for the handshake, because its few threads also write to its disk.
        _start_thread(_relay, wire, self._client.wrap_socket, outer)
        return inner.detach()

    def _accept_forever(self, listener: socket.socket) -> None:
        while True:
            wire, _ = listener.accept()
            inner = socket.socket(socket.AF_UNIX)
            _start_thread(_relay, wire, partial(self._admit, inner), inner)

    def _admit(self, inner: socket.socket, wire: socket.socket) -> ssl.SSLSocket:
        """Complete the handshake with a client, and only then connect `inner` to the node."""
        secured = self._server.wrap_socket(wire, server_side=True)
        inner.connect(f"\0{self._inside}")
        return secured


def _start_thread(work: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=work, args=arguments, daemon=True).start()


def _relay(wire: socket.socket, shake_hands: Callable[[socket.socket], ssl.SSLSocket], inner: socket.socket) -> None:
    """Pass bytes between a node and its peer until one of them ends.

    `wire` is the TCP connection to the peer, on which `shake_hands` starts TLS. `inner` is the plain socket to the
    node.
    """
    with inner, wire, suppress(OSError):  # when one side ends, so does the other
        wire.settimeout(_HANDSHAKE_SECONDS)
        wire.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with shake_hands(wire) as secured:
            _pass_on(secured, inner)


def _pass_on(secured: ssl.SSLSocket, inner: socket.socket) -> None:
    """Pass bytes in both directions without blocking. TLS may return nothing although its socket is readable."""
    waiting: dict[socket.socket, bytes] = {secured: b"", inner: b""}  # what came from each, for the other
    for end in waiting:
        end.setblocking(False)
    while True:
        moved = False
        for source, sink in ((secured, inner), (inner, secured)):
            with suppress(*_WOULD_BLOCK):
                if not waiting[source]:
                    waiting[source] = source.recv(_PIECE_BYTES)
                    if not waiting[source]:
                        return
                    moved = True
                sent = sink.send(waiting[source])
                waiting[source] = waiting[source][sent:]
                moved = moved or sent > 0
        if not moved:
            _wait_until_movable(secured, inner, waiting)


def _wait_until_movable(secured: socket.socket, inner: socket.socket, waiting: dict[socket.socket, bytes]) -> None:
    """Wait until a socket has bytes that we have room for, or has room for the bytes that are waiting."""
    poll = select.poll()
    for end, other in ((secured, inner), (inner, secured)):
        events = 0
        if not waiting[end]:
            events |= select.POLLIN
        if waiting[other]:
            events |= select.POLLOUT
        if events:  # without a wanted event, the end of this socket would be reported constantly
            poll.register(end, events)
    poll.poll()
