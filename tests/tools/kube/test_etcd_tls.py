"""Every Python accepts the same certificates of etcd."""

from __future__ import annotations

import socket
import ssl
from contextlib import closing, nullcontext, suppress
from threading import Thread

import pytest

from dqshell.tools.kube.etcd import Etcd
from tests.certificates import make
from tests.limits import LIMIT


@pytest.mark.parametrize("trusted", ["root", "intermediate", "other"])
def test_an_authority_needs_no_key_usage_and_need_not_be_a_root(tmp_path, trusted):
    root = make(tmp_path, "root", authority=True)
    authority = root
    if trusted != "root":
        authority = make(tmp_path, trusted, issuer=root, authority=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*make(tmp_path, "etcd", "IP:127.0.0.1", issuer=root if trusted == "other" else authority))

    def serve():
        with suppress(OSError), context.wrap_socket(server.accept()[0], server_side=True) as connection:
            connection.recv(1)

    with socket.create_server(("127.0.0.1", 0)) as server:
        thread = Thread(target=serve, daemon=True)
        thread.start()
        outcome = pytest.raises(ssl.SSLCertVerificationError) if trusted == "other" else nullcontext()
        with closing(Etcd(f"https://127.0.0.1:{server.getsockname()[1]}", authority.cert, None, None)) as etcd, outcome:
            etcd._connection.connect()
        thread.join(LIMIT)
