"""From an address to a connection, with real sockets: what can be at the other end, and what is said of it."""

import errno
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from dqshell.driver import Connection
from dqshell.driver.transport.dial import check_address, dial, split_address
from dqshell.errors import ConfigurationError, DatabaseError, Error, NodeUnreachable, Outcome
from dqshell.errors.classes import ConnectionLost, NoAnswer, RemoteProtocolError
from dqshell.errors.facts import ExitCode
from dqshell.wire.messages import Server
from tests.addresses import NOBODY
from tests.driver.strangers import LEADS, answers, hangs_up, hangs_up_at_once, listener, nobody, resets, stays_silent
from tests.facts import Facts
from tests.limits import AT_ONCE, LIMIT

SOON = 0.2  # seconds: for those who do not answer anyway


def leader_of(address: str, limit: float = LIMIT) -> Server:
    with Connection.connect(address, limit) as connection:
        return connection.leader()


def failure(address: str, limit: float = LIMIT) -> Error:
    """Why a node there cannot be asked who leads, told within the time that it may take; nothing is unknown by it."""
    begun = time.monotonic()
    with pytest.raises(Error) as caught:
        leader_of(address, limit)
    assert time.monotonic() - begun < limit + AT_ONCE
    error = caught.value
    assert error.outcome is Outcome.NOT_APPLIED
    return error.__cause__ if isinstance(error.__cause__, Error) else error


def unreachable(address: str, limit: float = LIMIT) -> str:
    """The message for an address to which no connection can be made."""
    error = failure(address, limit)
    assert (type(error), error.node) == (NodeUnreachable, address)
    return error.message


def has_ipv6() -> bool:
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError:
        return False
    return True


@pytest.mark.parametrize(
    ("family", "at"),
    [
        (socket.AF_INET, "127.0.0.1"),
        pytest.param(socket.AF_INET6, "::1", marks=pytest.mark.skipif(not has_ipv6(), reason="no IPv6 here")),
    ],
)
def test_a_node_is_reached_over_tcp(family: int, at: str) -> None:
    with listener(answers(LEADS), family, at) as address:
        assert leader_of(address) == Server(7, "peer.invalid:1")


def test_a_node_is_reached_over_a_unix_socket(tmp_path: Path) -> None:
    with listener(answers(LEADS), socket.AF_UNIX, str(tmp_path / "socket")) as address:
        assert leader_of(address).id == 7


def test_a_name_is_resolved_and_all_its_addresses_are_tried() -> None:
    with listener(answers(LEADS)) as address:  # localhost is ::1 as well on most machines, where nobody listens
        assert leader_of(address.replace("127.0.0.1", "localhost")).id == 7


def test_a_silent_address_of_a_name_leaves_time_for_the_next(monkeypatch: pytest.MonkeyPatch) -> None:
    with listener(answers(LEADS)) as address, full() as silent:
        endpoints = [(host, int(port)) for host, _, port in (silent.rpartition(":"), address.rpartition(":"))]
        answer = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", endpoint) for endpoint in endpoints]
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: answer)
        assert leader_of("two.invalid:1", 4.0).id == 7


@contextmanager
def full() -> Iterator[str]:
    """A listener whose backlog is full: a connection is never established, and never refused."""
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        server.listen(0)
        waiting = []
        for _ in range(4):
            sock = socket.socket()
            sock.setblocking(False)
            sock.connect_ex(server.getsockname())
            waiting.append(sock)
        yield "{}:{}".format(*server.getsockname())
        for sock in waiting:
            sock.close()


@pytest.mark.parametrize("host", ["no-such-host.invalid", "a" * 70 + ".invalid", "a..b", "x" * 300, "\udcff"])
def test_a_host_name_that_is_unknown_or_cannot_be_one(host: str) -> None:
    assert unreachable(f"{host}:9001", 10.0) == Facts("cannot resolve", repr(host))


def test_a_resolver_that_hangs(monkeypatch: pytest.MonkeyPatch) -> None:
    over = threading.Event()

    def hang(*arguments) -> list[object]:
        if not arguments[-1] & socket.AI_NUMERICHOST:
            over.wait(10.0)
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", hang)
    message = unreachable("name.invalid:9001", SOON)
    over.set()
    assert message == Facts("cannot resolve", "'name.invalid'", "timed out")


def test_an_address_where_nobody_listens(tmp_path: Path) -> None:
    with nobody() as address:
        assert unreachable(address) == "cannot connect: connection refused"
    (tmp_path / "file").write_text("no socket")
    assert unreachable(f"unix:{tmp_path}/file") == "cannot connect: connection refused"
    assert unreachable(f"unix:{tmp_path}/none") == "cannot connect: no such file or directory"
    assert unreachable("unix:/" + "x" * 200) == "cannot connect: af_unix path too long"


def test_a_connection_that_is_never_established() -> None:
    with full() as address:
        begun = time.monotonic()
        assert unreachable(address, SOON) == "cannot connect: timed out"
        assert time.monotonic() - begun >= SOON * 0.9


def test_a_network_that_cannot_be_reached(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket.socket, "connect_ex", lambda *_: errno.EHOSTUNREACH)
    assert unreachable(NOBODY) == "cannot connect: no route to host"


def test_a_machine_without_ipv6(monkeypatch: pytest.MonkeyPatch) -> None:
    real = socket.socket

    def no_ipv6(family: int, *more: int) -> socket.socket:
        if family == socket.AF_INET6:
            raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
        return real(family, *more)

    monkeypatch.setattr(socket, "socket", no_ipv6)
    assert unreachable("[::ffff:{}]:{}".format(*NOBODY.split(":")))


# Somebody else answers.

HTTP = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n400 Bad Request"
TLS_ALERT = bytes.fromhex("15030300020246")


@pytest.mark.parametrize(
    ("said", "kind", "message"),
    [
        (HTTP, RemoteProtocolError, "the peer speaks HTTP"),
        (HTTP[:5], RemoteProtocolError, "the peer speaks HTTP"),
        (TLS_ALERT, RemoteProtocolError, "the peer speaks TLS"),
        (TLS_ALERT[:5], RemoteProtocolError, "the peer speaks TLS"),
        (b"SSH-2.0-OpenSSH_9.2\r\n", RemoteProtocolError, "not a dqlite response: 'SSH-2.0-'"),
        (b"\xff" * 64, RemoteProtocolError, "not a dqlite response: "),
        (
            b"\0" * 64,
            RemoteProtocolError,
            "something replies, but not as a dqlite node does (a message of type 0 without a body)",
        ),
        (
            b"\xff\xff\xff\x7f\1\0\0\0",
            RemoteProtocolError,
            "a response of type 1 that claims to have 17179869176 bytes",
        ),
        (struct.pack("<IBBxxQ", 1, 8, 0, 0), RemoteProtocolError, "answered with Empty where Server was expected"),
        (struct.pack("<IBBxxQ", 1, 1, 0, 7), RemoteProtocolError, "malformed Server: "),
        (struct.pack("<IBBxxQ8s", 2, 0, 0, 1005, b"no such\0"), DatabaseError, "no such"),
        (LEADS[:-1], NoAnswer, "no answer within 0.2 s"),
        (LEADS[:3], NoAnswer, "no answer within 0.2 s"),
    ],
)
def test_a_port_where_somebody_else_answers(said: bytes, kind: type[Error], message: str) -> None:
    with listener(answers(said)) as address:
        error = failure(address, SOON if kind is NoAnswer else LIMIT)
    assert isinstance(error, kind)
    assert error.message.startswith(message)
    assert error.node == address


@pytest.mark.parametrize("behave", [hangs_up, hangs_up_at_once, resets])
def test_a_peer_that_hangs_up(behave: Callable[[socket.socket], None]) -> None:
    with listener(behave) as address:
        error = failure(address)
    assert isinstance(error, ConnectionLost)
    assert error.message in (Facts("closed the connection"), Facts("connection was lost", "reset by peer"))
    assert error.node == address


def test_a_peer_that_accepts_and_says_nothing() -> None:
    with listener(stays_silent) as address:
        begun = time.monotonic()
        error = failure(address, SOON)
        assert time.monotonic() - begun >= SOON * 0.9
    assert isinstance(error, NoAnswer)
    assert (error.message, error.node) == ("no answer within 0.2 s", address)


def test_a_peer_that_sends_one_byte_at_a_time_has_no_more_time_than_others() -> None:
    def trickle(connection: socket.socket) -> None:
        for byte in LEADS:
            time.sleep(SOON / 4)
            connection.sendall(bytes([byte]))

    with listener(trickle) as address:
        assert isinstance(failure(address, SOON), NoAnswer)


# Addresses.


@pytest.mark.parametrize(
    ("address", "host", "port"),
    [
        ("10.0.0.1:9001", "10.0.0.1", 9001),
        ("node.invalid:1", "node.invalid", 1),
        ("[::1]:65535", "::1", 65535),
        ("[fe80::1%eth0]:9001", "fe80::1%eth0", 9001),
    ],
)
def test_an_address_has_a_host_and_a_port(address: str, host: str, port: int) -> None:
    assert split_address(address) == (host, port)
    check_address(address)


@pytest.mark.parametrize(
    ("address", "hint"),
    [
        ("", "expected host:port"),
        ("node", "expected host:port"),
        (":9001", "expected host:port"),
        ("node:", "expected host:port"),
        ("node.invalid:0", "from 1 to 65535"),
        ("node.invalid:65536", "from 1 to 65535"),
        ("one.invalid:9001 two.invalid:9001", "separate addresses by commas"),
        ("one.invalid:9001;two.invalid:9001", "separate addresses by commas"),
        ("one.invalid:9001|two.invalid:9001", "separate addresses by commas"),
        ("one.invalid:9001\ntwo.invalid:9001", "separate addresses by commas"),
        ("[one.invalid]:9001;[two.invalid]:9001", "separate addresses by commas"),
        ("node:-1", "expected host:port"),
        ("node:9001x", "expected host:port"),
        ("node:\u0661", "expected host:port"),
        ("[]:9001", "expected host:port"),
        ("::1:9001", "in brackets"),
        ("@name", "abstract unix socket"),
        ("@", "abstract unix socket"),
        ("unix:", "names no path"),
    ],
)
def test_an_address_that_is_none_is_refused_before_anything_is_done(address: str, hint: str) -> None:
    with pytest.raises(ConfigurationError, match=hint) as caught:
        dial(address, time.monotonic() + LIMIT)
    assert repr(address) in caught.value.message
    assert caught.value.exit_code is ExitCode.USAGE


def test_nothing_is_left_open_by_a_failure() -> None:
    with full() as silent, nobody() as refused:
        for address in (silent, refused):
            with pytest.raises(NodeUnreachable):
                dial(address, time.monotonic() + 0.01)  # an open socket would be a ResourceWarning, and that an error
