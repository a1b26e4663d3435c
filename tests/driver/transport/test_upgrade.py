"""Nodes behind an HTTPS server: the bytes that we send to it, and what is said of each answer.

The servers are made up after LXD's and microcluster's sources, but for LXD itself (see tests/peers).
"""

import re
import socket
import time

import pytest

from dqshell.driver.transport import Tls
from dqshell.errors import NodeUnreachable
from tests.certificates import Pair
from tests.driver.secured import Behaviour, failure, leader_through, over_tls
from tests.driver.strangers import LEADS, listener, stays_silent
from tests.facts import Facts
from tests.limits import AT_ONCE

pytestmark = pytest.mark.slow

# Byte for byte as LXD 5.0.2 answers.
SWITCHED = b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: dqlite\r\nConnection: Upgrade\r\n\r\n"
FIRST_REQUEST = bytes([1, *bytes(7), 1, *bytes(7)])  # the version of the protocol, and the header of LEADER


def answer(status: str, body: str = "", kind: str = "text/plain; charset=utf-8") -> bytes:
    return f"HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def server(*answers: bytes, requests: list[str] | None = None, then: bytes = LEADS) -> Behaviour:
    """An HTTPS server that gives these answers, a new connection each; after a 101 it speaks dqlite."""
    left = list(answers)

    def serve(connection: socket.socket) -> None:
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            received = connection.recv(1)
            if not received:
                return
            head += received
        if requests is not None:
            requests.append(head.decode())
        said = left.pop(0)
        connection.sendall(said)
        if said.startswith(SWITCHED):
            assert connection.recv(4096).startswith(FIRST_REQUEST)
            connection.sendall(then)
        stays_silent(connection)

    return serve


@pytest.mark.parametrize("transport", ["lxd", "incus"])
def test_lxd_and_incus_are_asked_for_the_upgrade_and_nothing_else(transport: str, shared: Pair) -> None:
    requests: list[str] = []
    with listener(over_tls(shared, server(SWITCHED, requests=requests))) as address:
        assert leader_through(address, Tls(*shared), transport) == 7
    assert requests == [
        "POST /internal/database HTTP/1.1\r\n"
        f"Host: {address}\r\n"
        "User-Agent: dqshell\r\n"
        "Content-Length: 0\r\n"
        "Upgrade: dqlite\r\n"
        "X-Dqlite-Version: 1\r\n\r\n"
    ]


def test_microcluster_is_asked_at_its_new_path_then_at_the_old_one(shared: Pair) -> None:
    requests: list[str] = []
    with listener(over_tls(shared, server(answer("404 Not Found"), SWITCHED, requests=requests))) as address:
        assert leader_through(address, Tls(*shared), "microcluster") == 7
    assert [request.split()[1] for request in requests] == ["/core/internal/database", "/cluster/internal/database"]
    assert all(f"\r\nHost: {address}\r\n" in request for request in requests)  # compared literally over there


def test_microcluster_gets_the_address_that_a_name_leads_to(shared: Pair) -> None:
    requests: list[str] = []
    with listener(over_tls(shared, server(SWITCHED, requests=requests))) as address:
        assert leader_through(address.replace("127.0.0.1", "localhost"), Tls(*shared), "microcluster") == 7
    assert f"\r\nHost: {address}\r\n" in requests[0]


def test_microcluster_does_not_say_that_it_has_another_address(shared: Pair) -> None:
    refusal = answer("403 Forbidden", '{"error": "not authorized"}')
    with listener(over_tls(shared, server(refusal))) as address, pytest.raises(NodeUnreachable) as caught:
        leader_through(address, Tls(*shared), "microcluster")
    assert f"--via OWN_ADDRESS={address}" in caught.value.advice.splitlines()[1]


def test_what_comes_right_behind_the_upgrade_is_not_lost(shared: Pair) -> None:
    eager = server(SWITCHED + LEADS, then=b"")
    with listener(over_tls(shared, eager)) as address:
        assert leader_through(address, Tls(*shared), "lxd") == 7


HTML = "<html><head><title>502 Bad Gateway</title></head><body>" + "x" * 5000 + "</body></html>"


@pytest.mark.parametrize(
    ("said", "message", "advice"),
    [
        (
            answer("403 Forbidden", "403 invalid client certificate"),
            "HTTP: 403 Forbidden: invalid client certificate",
            "server.crt and server.key",
        ),
        (answer("404 Not Found", "not found\n"), "HTTP: 404 Not Found: not found", "belongs to no cluster"),
        (
            answer("426 Upgrade Required", "426 dqlite version too old "),
            "HTTP: 426 Upgrade Required: dqlite version too old",
            "newer version of the protocol",
        ),
        (
            answer("503 Service Unavailable", "503 unsupported dqlite version"),
            "HTTP: 503 Service Unavailable: unsupported dqlite version",
            "not ready",
        ),
        (answer("503 Service Unavailable"), "HTTP: 503 Service Unavailable", "not ready"),
        (answer("502 Bad Gateway", HTML), "HTTP: 502 Bad Gateway: a web page", "A proxy"),
        (answer("200 OK", HTML, "text/html"), "HTTP: 200 OK: a web page", "A proxy"),
        (b"HTTP/1.0 500\r\n\r\n", "HTTP: 500", ""),
        (answer("500 Oh", "\x1b[2J" + "long " * 100), "HTTP: 500 Oh: \\x1b[2Jlong long", ""),
        (answer("500 \x1b]0;owned\x07" + "x" * 9000), "HTTP: 500 \\x1b]0;owned\\x07xxx", ""),
        (answer("500 Oh", '{"error": "a\x1b[1mb"}'), r"HTTP: 500 Oh: a\x1b[1mb", ""),
        (answer("500 Oh", r'{"error": "not \"yours\" yet"}'), 'HTTP: 500 Oh: not "yours" yet', ""),
        (answer("403 Forbidden", "Invalid request address"), "HTTP: 403 Forbidden: Invalid request", "http_host"),
        (
            b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n",
            "another protocol than dqlite",
            "",
        ),
        (b"220 mail.example.org ESMTP\r\n\r\n", "the answer is not HTTP: '220 mail.example.org ESMTP", ""),
        (b"x" * 20000, "the answer is not HTTP: 'xxxx", ""),
    ],
)
def test_an_answer_that_is_no_upgrade(said: bytes, message: str, advice: str, shared: Pair) -> None:
    with listener(over_tls(shared, server(said))) as address:
        error = failure(address, Tls(*shared), "lxd")
    assert message in error.message
    assert len(error.message) < 350
    assert error.message.isprintable()
    assert re.search(advice, error.advice)


def drips(connection: socket.socket) -> None:
    connection.sendall(b"HTTP/1.1 200 OK\r\n")
    while True:
        connection.sendall(b"X")
        time.sleep(0.0005)


def endless_body(connection: socket.socket) -> None:
    connection.sendall(b"HTTP/1.1 500 Oh\r\n\r\n")
    while True:
        connection.sendall(b"x" * 65536)


@pytest.mark.parametrize(
    ("behave", "message"),
    [(stays_silent, "HTTP: no answer"), (drips, "HTTP: no answer"), (endless_body, "HTTP: 500 Oh: xxx")],
)
def test_a_server_that_never_ends_its_answer(behave: Behaviour, message: str, shared: Pair) -> None:
    with listener(over_tls(shared, behave)) as address:
        begun = time.monotonic()
        error = failure(address, Tls(*shared), "lxd", limit=1.0)
    assert error.message.startswith(message)
    assert time.monotonic() - begun < AT_ONCE


def test_a_server_that_closes_instead_of_answering(shared: Pair) -> None:
    with listener(over_tls(shared, lambda connection: connection.recv(4096))) as address:  # type: ignore[arg-type]
        error = failure(address, Tls(*shared), "lxd")
    assert error.message in (Facts("HTTP", "closed the connection"), Facts("HTTP", "connection was lost"))
    assert error.advice == Facts("may have rejected", "--transport tls")


def test_a_server_that_refuses_our_certificate_says_so_behind_the_upgrade(shared: Pair, other: Pair) -> None:
    with listener(over_tls(shared)) as address:
        error = failure(address, Tls(*other, ca=shared.cert), "lxd")
    assert error.message == Facts("TLS", "rejected our certificate")
