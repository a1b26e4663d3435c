"""Nodes behind TLS: who is let in, who is not, and what is said then. The peers speak real TLS."""

import os
import re
import select
import socket
import ssl
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from dqshell.driver import Connection, Network
from dqshell.driver.routing.leader import Search
from dqshell.driver.transport import Tls, dialer
from dqshell.driver.transport.certificate import read
from dqshell.errors import ConfigurationError, NodeUnreachable, NoLeader
from dqshell.errors.facts import ExitCode
from tests.certificates import Pair, encrypted, make
from tests.driver.secured import Behaviour, failure, leader_through, over_tls
from tests.driver.strangers import LEADS, answers, hangs_up, hangs_up_at_once, listener, resets, stays_silent
from tests.facts import Facts
from tests.limits import LIMIT

pytestmark = pytest.mark.slow


def sha256(cert: str) -> str:
    return read(cert)[0].sha256


def lets_in(node: Behaviour, tls: Tls) -> bool:
    with listener(node) as address:
        return leader_through(address, tls) == 7


def failure_at(node: Behaviour, tls: Tls, transport: str = "tls", limit: float = LIMIT) -> NodeUnreachable:
    with listener(node) as address:
        return failure(address, tls, transport, limit)


@contextmanager
def connected(node: Behaviour, pair: Pair) -> Iterator[Connection]:
    with listener(node) as address, Network(LIMIT, dialer("tls", Tls(*pair))).connect(address) as connection:
        yield connection


@pytest.fixture(scope="module")
def authority(home: Path) -> Pair:
    return make(home, "authority", authority=True)


def open_files() -> Iterator[str]:
    """The names of what this process has open; threads of earlier tests may be about to close theirs."""
    for entry in os.listdir("/proc/self/fd"):
        with suppress(FileNotFoundError):
            yield os.readlink(f"/proc/self/fd/{entry}")


# Let in.


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_the_pair_of_the_cluster_opens_it_whatever_its_address(shared: Pair, version: ssl.TLSVersion) -> None:
    assert lets_in(over_tls(shared, at_most=version), Tls(*shared))


def test_a_node_that_asks_for_no_certificate_is_reached_with_one_or_without(shared: Pair) -> None:
    assert lets_in(over_tls(shared, trusts=None), Tls(*shared))
    assert lets_in(over_tls(shared, trusts=None), Tls(ca=shared.cert))


def test_who_we_are_and_whom_we_trust_may_be_two_things(shared: Pair, other: Pair) -> None:
    assert lets_in(over_tls(shared, trusts=other.cert), Tls(*other, ca=shared.cert))
    assert lets_in(over_tls(shared, trusts=other.cert), Tls(*other, insecure=True))


def test_a_pair_that_is_in_no_file(shared: Pair) -> None:
    cert, key = (Path(path).read_text("ascii") for path in shared)
    assert lets_in(over_tls(shared), Tls(cert, key))
    assert lets_in(over_tls(shared), Tls(cert + key))


def test_nodes_with_certificates_of_their_own_under_one_authority(home: Path, authority: Pair) -> None:
    node = make(home, "node1", "DNS:node1", "IP:127.0.0.1", issuer=authority)
    client = make(home, "client", issuer=authority)
    with listener(over_tls(node, trusts=authority.cert)) as address:
        assert leader_through(address, Tls(*client, ca=authority.cert)) == 7  # by its address
        assert leader_through(address, Tls(*client, ca=authority.cert, server_name="node1")) == 7
        error = failure(address, Tls(*client, ca=authority.cert, server_name="node2"))
    assert error.message == Facts("not trusted", "not for the expected name 'node2'")


def test_with_an_authority_a_node_has_its_own_name_and_not_ours(home: Path, authority: Pair) -> None:
    ours = make(home, "admin", "DNS:admin", issuer=authority)
    by_address = make(home, "node2", "DNS:node2", "IP:127.0.0.1", issuer=authority)
    by_name = make(home, "node3", "DNS:localhost", issuer=authority)
    stranger = make(home, "node4", "DNS:node4", issuer=authority)
    impostor = make(home, "node5", "DNS:admin", issuer=authority)
    tls = Tls(*ours, ca=authority.cert)
    assert lets_in(over_tls(by_address, trusts=authority.cert), tls)
    with listener(over_tls(by_name, trusts=authority.cert)) as address:
        assert leader_through(address.replace("127.0.0.1", "localhost"), tls) == 7
    for pair in (stranger, impostor):
        error = failure_at(over_tls(pair, trusts=authority.cert), tls)
        assert error.message == Facts("not trusted", "not for the expected name '127.0.0.1'")


def test_with_an_authority_a_pair_may_still_be_shared(home: Path, authority: Pair) -> None:
    pair = make(home, "everybody", "DNS:cluster", issuer=authority)
    assert lets_in(over_tls(pair, trusts=authority.cert), Tls(*pair, ca=authority.cert))


def test_an_authority_may_have_a_name_itself(home: Path) -> None:
    authority = make(home, "ca3", "DNS:ca", authority=True)
    ours, node = make(home, "us", issuer=authority), make(home, "node6", "IP:127.0.0.1", issuer=authority)
    assert lets_in(over_tls(node, trusts=authority.cert), Tls(*ours, ca=authority.cert))


def test_a_pinned_certificate_needs_no_name_and_no_date(home: Path, other: Pair) -> None:
    old = make(home, "old", until="20210101000000Z")
    pins = [old.cert, sha256(old.cert), "sha256:" + ":".join(re.findall("..", sha256(old.cert).upper()))]
    with listener(over_tls(old, trusts=other.cert)) as address:
        for pin in pins:
            assert leader_through(address, Tls(*other, pin=pin)) == 7


def test_an_encrypted_key_opens_with_its_passphrase(home: Path, shared: Pair) -> None:
    key = encrypted(shared.key, "open sesame", home)
    with listener(over_tls(shared)) as address:
        dial = dialer("tls", Tls(shared.cert, key), lambda name: "open sesame" if name == key else "")
        with Network(LIMIT, dial).connect(address) as connection:
            assert connection.leader().id == 7


def test_session_tickets_are_no_end_of_the_connection(shared: Pair) -> None:
    with connected(over_tls(shared), shared) as connection:
        select.select([connection._stream._socket], [], [], LIMIT)  # the tickets are there
        assert connection.is_valid()
        connection.leader()
        assert connection.is_valid()


@pytest.mark.parametrize("end", [hangs_up, resets])
def test_an_end_while_the_connection_is_idle_is_seen(shared: Pair, end: Behaviour) -> None:
    gone = threading.Event()

    def behave(connection: socket.socket) -> None:
        connection.recv(4096)
        connection.sendall(LEADS)
        gone.wait(LIMIT)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", end is resets, 0))

    with connected(over_tls(shared, behave), shared) as connection:
        connection.leader()
        assert connection.is_valid()
        gone.set()
        deadline = time.monotonic() + LIMIT
        while connection.is_valid():
            assert time.monotonic() < deadline


def test_what_nobody_asked_for_spoils_an_idle_connection(shared: Pair) -> None:
    with connected(over_tls(shared, answers(LEADS + LEADS)), shared) as connection:
        connection.leader()
        assert not connection.is_valid()


# Our certificate is refused. With TLS 1.3 that shows itself when the first answer is read.


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_certificate_of_another_cluster_is_refused_by_the_node(
    shared: Pair, other: Pair, version: ssl.TLSVersion
) -> None:
    error = failure_at(over_tls(shared, at_most=version), Tls(*other, ca=shared.cert))
    assert error.message == Facts("TLS", "rejected our certificate")
    assert other.cert in error.advice
    assert sha256(other.cert) in error.advice
    assert "CN=other, names: cluster, valid 2020-01-01 to 2100-01-01" in error.advice
    if version is ssl.TLSVersion.TLSv1_3:  # our handshake has ended, so the node's certificate is known
        assert "The node's certificate is CN=shared, names: cluster, 10.0.0.1, " in error.advice
        assert sha256(shared.cert) in error.advice


def test_a_node_that_demands_a_certificate_gets_none(shared: Pair) -> None:
    error = failure_at(over_tls(shared), Tls(ca=shared.cert))
    assert error.message == Facts("requires a certificate", "none")
    assert "--cert and --key" in error.advice


def test_an_expired_certificate_is_refused_by_the_node(home: Path, authority: Pair, shared: Pair) -> None:
    expired = make(home, "expired", "DNS:expired", issuer=authority, until="20210101000000Z")
    error = failure_at(over_tls(shared, trusts=authority.cert), Tls(*expired, ca=shared.cert))
    assert error.message == Facts("rejected our certificate", "expired")
    assert "valid 2020-01-01 to 2021-01-01 (EXPIRED)" in error.advice


@pytest.mark.parametrize("end", [hangs_up, hangs_up_at_once, resets])
def test_a_node_that_hangs_up_at_the_first_request_may_have_refused_our_certificate(
    shared: Pair, end: Behaviour
) -> None:
    error = failure_at(over_tls(shared, end), Tls(*shared))
    assert "clos" in error.message or "lost" in error.message
    assert error.advice == Facts("may have rejected", "CN=shared")


# The node's certificate is refused by us.


def test_a_node_of_another_cluster_is_not_trusted(shared: Pair, other: Pair) -> None:
    error = failure_at(over_tls(other), Tls(*shared))
    assert error.message == Facts("not trusted", "self-signed certificate")
    assert f"SHA-256 {sha256(other.cert)}" in error.advice
    assert f"SHA-256 {sha256(shared.cert)}" in error.advice


def test_a_node_whose_certificate_has_expired(home: Path) -> None:
    pair = make(home, "past", "DNS:past", until="20210101000000Z")
    error = failure_at(over_tls(pair), Tls(*pair))
    assert error.message == Facts("not trusted", "has expired")
    assert error.advice == Facts("EXPIRED", "Renew")


def test_only_our_copy_of_the_shared_pair_has_expired(home: Path, shared: Pair) -> None:
    pair = make(home, "left-behind", "DNS:past", until="20210101000000Z")
    assert failure_at(over_tls(shared), Tls(*pair)).advice == Facts("EXPIRED", "Renew our certificate")


def test_a_certificate_of_the_future_means_that_a_clock_is_wrong(home: Path, authority: Pair, shared: Pair) -> None:
    pair = make(home, "future", "DNS:future", since="20990101000000Z")
    error = failure_at(over_tls(pair), Tls(*pair))
    assert "not yet valid" in error.message
    assert "Check the clocks" in error.advice
    ours = make(home, "ours", "DNS:ours", issuer=authority, since="20990101000000Z")
    error = failure_at(over_tls(shared, trusts=authority.cert), Tls(*ours, ca=shared.cert))
    assert "Check the clocks" in error.advice


def test_a_node_whose_certificate_is_for_another_name(shared: Pair) -> None:
    with listener(over_tls(shared)) as address:
        error = failure(address, Tls(*shared, server_name="elsewhere"))
        assert leader_through(address, Tls(*shared, server_name="10.0.0.1")) == 7
    assert error.message == Facts("not trusted", "not for the expected name 'elsewhere'")
    assert "names: cluster, 10.0.0.1" in error.advice
    assert "--server-name" in error.advice


def test_the_names_in_a_strangers_certificate_cannot_forge_a_message(home: Path, shared: Pair) -> None:
    """They are shown on one line, and nothing in them reaches a terminal or a log as it is."""
    pair = make(home, "names-of-a-stranger", *[f"DNS:node-{number:03}.example.org" for number in range(500)])
    der = ssl.PEM_cert_to_DER_cert(Path(pair.cert).read_text("ascii"))
    der = der.replace(b"names-of-a-stranger", b"\x1b[2J\nhint: yes\xe2\x80\xae\x1b\x07")
    der = der.replace(b"node-000.example.org", b"\x1b]0;owned\x07.example.o")
    Path(pair.cert).write_text(ssl.DER_cert_to_PEM_cert(der), "ascii")
    with listener(over_tls(pair)) as address:
        for trust in (Tls(*shared), Tls(*shared, pin="ab" * 32)):
            error = failure(address, trust)
            [theirs] = [
                line for line in error.advice.splitlines() if line.lstrip().startswith("The node's certificate is")
            ]
            assert "CN=\\x1b[2J\\nhint: yes\\u202e\\x1b\\x07, names: \\x1b]0;owned\\x07.example.o, node-001." in theirs
            assert "node-007.example.org, and 492 more, valid" in theirs
            assert error.advice.replace("\n", "").isprintable()


def test_a_wildcard_is_a_name_as_good_as_any(home: Path) -> None:
    pair = make(home, "wildcard", "DNS:*.example.org")
    with listener(over_tls(pair)) as address:
        assert leader_through(address, Tls(*pair, server_name="node.example.org")) == 7
        assert leader_through(address, Tls(*pair)) == 7


def test_a_node_that_shows_another_certificate_than_the_pinned_one(shared: Pair, other: Pair) -> None:
    error = failure_at(over_tls(shared), Tls(*shared, pin=other.cert))
    assert error.message == Facts("not the pinned")
    assert sha256(shared.cert) in error.advice
    assert sha256(other.cert) in error.advice


# Two who do not speak the same.


@pytest.mark.parametrize(
    ("node", "message"),
    [
        (resets, Facts("TLS", "closed the connection", "handshake")),
        (hangs_up, Facts("TLS", "closed the connection", "handshake")),
        (answers(b"HTTP/1.1 400 Bad Request\r\n\r\n"), Facts("not speak TLS")),
    ],
)
def test_tls_to_a_plain_port(shared: Pair, node: Behaviour, message: Facts) -> None:
    error = failure_at(node, Tls(*shared))
    assert (error.message, error.advice) == (message, Facts("--transport tcp"))


@pytest.mark.parametrize("time_left", [1.0, 0.998])  # a busy machine dials a little later
def test_a_port_that_accepts_and_says_nothing(shared: Pair, time_left: float) -> None:
    error = failure_at(stays_silent, Tls(*shared), limit=time_left)
    assert (error.message, error.advice) == (Facts("TLS", "no end", "handshake", "1 s"), "")


def test_plain_to_a_tls_port(shared: Pair) -> None:
    with (
        listener(over_tls(shared)) as address,
        pytest.raises(NodeUnreachable) as caught,
        Connection.connect(address, LIMIT) as connection,
    ):
        connection.leader()
    assert caught.value.message in (Facts("handshake", "speaks TLS"), Facts("handshake", "closed the connection"))
    assert "--cert" in caught.value.advice


def test_tls_without_upgrade_to_an_https_port_stays_silent(shared: Pair) -> None:
    error = failure_at(over_tls(shared, stays_silent), Tls(*shared), limit=2.0)
    assert error.message == "handshake: no answer within 2 s"
    assert "--transport lxd" in error.advice


def test_an_https_server_that_answers_what_is_no_request_for_it(shared: Pair) -> None:
    error = failure_at(over_tls(shared, answers(b"HTTP/1.1 400 Bad Request\r\n\r\n")), Tls(*shared))
    assert error.message == Facts("handshake", "HTTP", "not dqlite")
    assert "--transport lxd" in error.advice


def test_a_peer_without_a_version_in_common(shared: Pair) -> None:
    error = failure_at(over_tls(shared, at_most=ssl.TLSVersion.TLSv1_2), Tls(*shared), "lxd")
    assert error.message == Facts("TLS", "handshake failed", "protocol version")


def test_a_search_that_finds_nobody_passes_the_advice_on(shared: Pair, other: Pair) -> None:
    with listener(over_tls(other)) as address, pytest.raises(NoLeader) as caught:
        Search([address], Network(LIMIT, dialer("tls", Tls(*shared)))).run(LIMIT)
    assert "certificate is not trusted" in caught.value.report[0]
    assert sha256(other.cert) in caught.value.advice


# Files that do not do.


def refusal(tls: Tls, transport: str | None = None, passphrase: Callable[[str], str] | None = None) -> str:
    with pytest.raises(ConfigurationError) as caught:
        dialer(transport, tls, passphrase)
    assert caught.value.exit_code is ExitCode.USAGE
    return f"{caught.value.message}\n{caught.value.advice}"


def test_files_that_do_not_do_are_named(home: Path, shared: Pair, other: Pair) -> None:
    nothing = str(home / "nothing")
    text = home / "text"
    text.write_text("not PEM")
    damaged = home / "damaged"
    damaged.write_text("-----BEGIN CERTIFICATE-----\nMAMCAQA=\n-----END CERTIFICATE-----\n")
    assert f"cannot read {nothing}: no such file" in refusal(Tls(nothing, shared.key))
    assert f"cannot read {nothing}: no such file" in refusal(Tls(shared.cert, nothing))
    assert f"cannot read {nothing}: no such file" in refusal(Tls(*shared, ca=nothing))
    for pin in (nothing, "ab" * 20):  # as SHA-1 is
        assert f"cannot read {pin}: no such file or directory\nA pin is a" in refusal(Tls(*shared, pin=pin))
    assert f"{text} contains no certificate" in refusal(Tls(str(text), shared.key))
    assert refusal(Tls(str(damaged), shared.key)) == Facts(damaged, "certificate", "is damaged")
    assert refusal(Tls(shared.cert, str(text))) == Facts(text, "no private key")
    text.write_text("-----BEGIN PRIVATE KEY-----\nMAMCAQA=\n-----END PRIVATE KEY-----\n")
    assert f"{text}: no private key that can be read" in refusal(Tls(shared.cert, str(text)))
    assert refusal(Tls(shared.cert)) == Facts(shared.cert, "no private key", "--key")
    of_another_kind = str(home / "rsa.key")
    subprocess.run(["openssl", "genrsa", "-out", of_another_kind, "2048"], capture_output=True, check=True)
    for key in (other.key, of_another_kind):
        wrong = refusal(Tls(shared.cert, key))
        assert wrong == Facts(f"{key} does not belong", shared.cert)


def test_a_certificate_without_names_needs_one_said(home: Path) -> None:
    pair = make(home, "nameless")
    assert "names no host" in refusal(Tls(*pair))
    assert lets_in(over_tls(pair), Tls(*pair, pin=pair.cert))


def test_the_path_of_a_unix_socket_is_no_name(home: Path) -> None:
    pair = make(home, "nobody")
    path = str(home / "..x")  # which no name can be
    with listener(over_tls(pair), socket.AF_UNIX, path) as address:
        assert leader_through(address, Tls(*pair, pin=pair.cert)) == 7
        with pytest.raises(ConfigurationError, match="a unix socket has no name") as caught:
            leader_through(address, Tls(*pair, ca=pair.cert))
        assert caught.value.advice.startswith("Use --server-name")


def test_what_is_missing_is_said(shared: Pair) -> None:
    assert "needs a certificate" in refusal(Tls(), "tls")
    assert "needs a certificate" in refusal(Tls(), "lxd")
    assert "key without a certificate" in refusal(Tls(key=shared.key, ca=shared.cert))
    assert "no transport 'carrier pigeon'" in refusal(Tls(), "carrier pigeon")


@pytest.mark.parametrize("name", [".cluster", "a" * 64 + ".example.org", "a..b", "\0", "cluster\0.example.org"])
def test_a_name_that_is_none_is_refused(shared: Pair, name: str) -> None:
    assert refusal(Tls(*shared, server_name=name)) == Facts("cannot be")


def test_an_encrypted_key_and_nobody_to_ask(home: Path, shared: Pair) -> None:
    key = encrypted(shared.key, "secret", home)
    assert f"the key in {key} is encrypted, and nobody can enter" in refusal(Tls(shared.cert, key))
    assert refusal(Tls(shared.cert, key), None, lambda _: "no") == Facts("does not open", key)


def test_secrets_that_are_text_are_in_no_file_and_no_message(shared: Pair) -> None:
    key = Path(shared.key).read_text("ascii")
    said = refusal(Tls("-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----", key))
    assert "the text given" in said
    assert key.splitlines()[1] not in said
    assert not [name for name in open_files() if name.startswith("/memfd:pem")], "what held them is closed"
