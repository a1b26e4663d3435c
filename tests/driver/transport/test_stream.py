"""A lost connection is a lost connection, also when TLS lies in between and has names of its own for it."""

import socket
import ssl
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from dqshell.driver import Connection, Network
from dqshell.driver.transport import Tls, dialer
from dqshell.errors import NodeUnreachable, Outcome
from dqshell.errors.classes import ConnectionLost
from dqshell.wire import messages
from tests.certificates import Pair
from tests.driver.secured import over_tls
from tests.driver.strangers import listener
from tests.limits import LIMIT

ANSWER = messages.encode(messages.Result(1, 1))


def closes_politely(peer: ssl.SSLSocket) -> None:
    peer.unwrap()


def hangs_up(peer: ssl.SSLSocket) -> None:
    """The end of the TCP stream, without TLS's own goodbye."""
    socket.socket(fileno=peer.detach()).close()


def resets(peer: ssl.SSLSocket) -> None:
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    hangs_up(peer)


def garbles(peer: ssl.SSLSocket) -> None:
    """Bytes that are no TLS, in the middle of it."""
    with socket.socket(fileno=peer.detach()) as bare:
        bare.sendall(bytes(64))


type End = Callable[[ssl.SSLSocket], None]
ENDS = [closes_politely, hangs_up, resets, garbles]


@contextmanager
def connected(pair: Pair, answer: bytes, end: End) -> Iterator[Connection]:
    """A connection through TLS to a peer that reads a request, answers it in part, and goes away."""

    def behave(peer: ssl.SSLSocket) -> None:
        peer.recv(65536)
        if answer:
            peer.sendall(answer)
        end(peer)

    network = Network(LIMIT, dialer("tls", Tls(*pair)))
    with listener(over_tls(pair, behave)) as address, network.connect(address) as connection:
        yield connection


@pytest.mark.parametrize("length", [0, 1, 8, len(ANSWER) - 1])
@pytest.mark.parametrize("end", ENDS)
def test_an_end_within_an_answer_leaves_a_write_unknown(shared: Pair, end: End, length: int) -> None:
    with connected(shared, ANSWER[:length], end) as connection:
        with pytest.raises(ConnectionLost) as lost:
            connection.exec("INSERT INTO t VALUES (1)")
        assert lost.value.outcome is Outcome.UNKNOWN
        assert connection.closed


@pytest.mark.parametrize("end", ENDS)
def test_a_question_that_is_not_answered_leaves_nothing_unknown(shared: Pair, end: End) -> None:
    with connected(shared, b"", end) as connection, pytest.raises(NodeUnreachable) as lost:
        connection.leader()
    assert lost.value.outcome is Outcome.NOT_APPLIED


def test_an_answer_that_is_complete_counts_whatever_comes_behind_it(shared: Pair) -> None:
    with connected(shared, ANSWER, hangs_up) as connection:
        assert connection.exec("INSERT INTO t VALUES (1)").rows_affected == 1
