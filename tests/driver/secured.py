"""Nodes behind TLS that are none: who they let in is real, what they say then is made up."""

import socket
import ssl
import time
from collections.abc import Callable

import pytest

from dqshell.driver import Network
from dqshell.driver.transport import Tls, dialer
from dqshell.errors import NodeUnreachable, Outcome
from tests.certificates import Pair
from tests.driver.strangers import LEADS, answers, stays_silent
from tests.limits import AT_ONCE, LIMIT

type Behaviour = Callable[[socket.socket], None]


def over_tls(
    pair: Pair,
    behave: Behaviour = answers(LEADS),  # noqa: B008
    *,
    trusts: str | None = "",
    at_most: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3,
) -> Behaviour:
    """A node that shows `pair`, and demands a certificate that `trusts` (by itself `pair`'s) has signed; None: none."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*pair)
    context.maximum_version = at_most
    if trusts is not None:
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        context.load_verify_locations(trusts or pair.cert)

    def serve(connection: socket.socket) -> None:
        with context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False) as secured:
            try:
                secured.do_handshake()
            except OSError:
                # As a node on another machine, whose reasons arrive before its end does.
                with socket.socket(fileno=secured.detach()) as bare:
                    bare.shutdown(socket.SHUT_WR)
                    stays_silent(bare)
            behave(secured)

    return serve


def leader_through(address: str, tls: Tls, transport: str = "tls", limit: float = LIMIT) -> int:
    with Network(limit, dialer(transport, tls)).connect(address) as connection:
        return connection.leader().id


def failure(address: str, tls: Tls, transport: str = "tls", limit: float = LIMIT) -> NodeUnreachable:
    """Why the node cannot be asked who leads; told in time, with its address, and nothing is unknown by it."""
    dial = dialer(transport, tls)
    begun = time.monotonic()
    with pytest.raises(NodeUnreachable) as caught, Network(limit, dial).connect(address) as connection:
        connection.leader()
    assert time.monotonic() - begun < 3 * limit + AT_ONCE
    assert caught.value.node == address
    assert caught.value.outcome is Outcome.NOT_APPLIED
    return caught.value
