"""Whoever may be at the other end of an address: real sockets, and what they do with a connection."""

import socket
import struct
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

# A node's answer to LEADER.
LEADS = struct.pack("<IBBxxQ16s", 3, 1, 0, 7, b"peer.invalid:1\0\0")


@contextmanager
def listener(
    behave: Callable[[socket.socket], None], family: int = socket.AF_INET, at: str = "127.0.0.1"
) -> Iterator[str]:
    """A server that does `behave` to each connection; its address."""
    with socket.socket(family) as server:
        server.bind(at if family == socket.AF_UNIX else (at, 0))
        server.listen()
        threading.Thread(target=_serve, args=(server, behave), daemon=True).start()
        name = server.getsockname()
        yield f"unix:{name}" if family == socket.AF_UNIX else f"{f'[{at}]' if ':' in at else at}:{name[1]}"
        server.shutdown(socket.SHUT_RDWR)


def _serve(server: socket.socket, behave: Callable[[socket.socket], None]) -> None:
    while True:
        try:
            connection = server.accept()[0]
        except OSError:
            return
        with connection:
            try:
                behave(connection)
            except OSError:
                pass


@contextmanager
def nobody() -> Iterator[str]:
    """An address where nothing listens, and nothing will meanwhile: the port is taken."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield "{}:{}".format(*bound.getsockname())


def answers(data: bytes) -> Callable[[socket.socket], None]:
    """Read something, answer with `data`, and wait for the end."""

    def behave(connection: socket.socket) -> None:
        connection.recv(4096)
        connection.sendall(data)
        while connection.recv(4096):
            pass

    return behave


def hangs_up(connection: socket.socket) -> None:
    connection.recv(4096)


def hangs_up_at_once(_: socket.socket) -> None:
    pass


def resets(connection: socket.socket) -> None:
    connection.recv(4096)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def stays_silent(connection: socket.socket) -> None:
    while connection.recv(4096):
        pass
