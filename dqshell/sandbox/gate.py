"""Put TLS in front of a node that knows only plain sockets, as go-dqlite's `app` does (app/proxy.go).

The node listens on an abstract unix socket, which only its own process uses. The gate listens on the node's address,
completes the TLS handshake with each client, and passes bytes on. For outgoing connections, the node gets one end of a
socket pair, and the gate speaks TLS with the other node. This module uses the standard library only, because it runs
inside the node's process.
"""

from __future__ import annotations

import select
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial

# Seconds. The kernel accepts connections for a frozen node, which then never answers.
_CONNECT = 1.0
_HANDSHAKE = 5.0
_PIECE = 1 << 16
_LATER = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Gate:
    """The gate of one node. `inside` is the node's own socket. All nodes and clients share the pair `cert` and
    `key`."""

    def __init__(self, inside: str, cert: str, key: str) -> None:
        self._inside = inside
        self._server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._client.check_hostname = False  # all nodes have the same certificate
        for context in (self._server, self._client):
            context.load_cert_chain(cert, key)
            context.load_verify_locations(cert)
            context.verify_mode = ssl.CERT_REQUIRED

    def open(self, host: str, port: int) -> None:
        """Accept everyone who connects to this address and has the pair. Raises OSError."""
        listener = socket.create_server((host, port))
        _begin(self._let_in, listener)

    def connect(self, address: str) -> int:
        """Connect to another node, and return the socket's descriptor. Raises OSError if nothing listens there."""
        host, port = address.rsplit(":", 1)
        wire = socket.create_connection((host, int(port)), _CONNECT)
        inner, outer = socket.socketpair()
        # The node must not wait for the handshake, because its few threads also write to its disk.
        _begin(_join, wire, self._client.wrap_socket, outer)
        return inner.detach()

    def _let_in(self, listener: socket.socket) -> None:
        while True:
            wire, _ = listener.accept()
            inner = socket.socket(socket.AF_UNIX)
            _begin(_join, wire, partial(self._enter, inner), inner)

    def _enter(self, inner: socket.socket, wire: socket.socket) -> ssl.SSLSocket:
        secured = self._server.wrap_socket(wire, server_side=True)
        inner.connect(f"\0{self._inside}")
        return secured


def _begin(work: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=work, args=arguments, daemon=True).start()


def _join(wire: socket.socket, shake_hands: Callable[[socket.socket], ssl.SSLSocket], inner: socket.socket) -> None:
    """Pass bytes between a node and its peer until one of them ends."""
    with inner, wire, suppress(OSError):  # when one side ends, so does the other
        wire.settimeout(_HANDSHAKE)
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
            with suppress(*_LATER):
                if not waiting[source]:
                    waiting[source] = source.recv(_PIECE)
                    if not waiting[source]:
                        return
                    moved = True
                sent = sink.send(waiting[source])
                waiting[source] = waiting[source][sent:]
                moved = moved or sent > 0
        if not moved:
            _wait_until_movable(secured, inner, waiting)


def _wait_until_movable(one: socket.socket, two: socket.socket, waiting: dict[socket.socket, bytes]) -> None:
    poll = select.poll()
    for end, other in ((one, two), (two, one)):
        events = 0
        if not waiting[end]:
            events |= select.POLLIN
        if waiting[other]:
            events |= select.POLLOUT
        if events:  # without a wanted event, the end of this socket would be reported constantly
            poll.register(end, events)
    poll.poll()
