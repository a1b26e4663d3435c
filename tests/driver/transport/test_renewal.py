"""A program that keeps running outlasts the renewal of the certificates in its files."""

import shutil
import subprocess
import sys
from contextlib import suppress
from unittest.mock import Mock

import pytest

from dqshell.driver import Network
from dqshell.driver.transport import Tls, dialer
from dqshell.errors import NodeUnreachable
from tests.certificates import Pair, encrypted
from tests.driver.secured import over_tls
from tests.driver.strangers import listener
from tests.driver.transport.test_upgrade import SWITCHED, answer, server
from tests.limits import LIMIT


def install(pair):
    return Pair(shutil.copy(pair.cert, "our.crt"), shutil.copy(pair.key, "our.key"))


@pytest.fixture
def files(shared, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return install(shared)


def reaches(dial, node):
    with listener(node) as address, suppress(NodeUnreachable), Network(LIMIT, dial).connect(address) as connection:
        return connection.leader().id == 7
    return False


@pytest.mark.parametrize("trust", [{}, {"ca": "our.crt"}, {"pin": "our.crt"}])
def test_new_files_are_used_once_a_node_has_them(files, shared, other, trust, monkeypatch):
    dial = dialer("tls", Tls(*files, **trust))
    assert not reaches(dial, over_tls(other))
    install(other)
    monkeypatch.chdir("..")
    assert reaches(dial, over_tls(shared))
    assert reaches(dial, over_tls(other))
    assert not reaches(dial, over_tls(shared))


def test_a_rejection_after_the_handshake_counts_for_the_next_connection(files, shared, other):
    dial = dialer("tls", Tls(*files, ca=shared.cert))
    install(other)
    assert [reaches(dial, over_tls(shared, trusts=other.cert)) for _ in range(2)] == [False, True]


def test_a_rejection_by_https_counts(files, shared, other):
    dial = dialer("lxd", Tls(*files, ca=shared.cert))
    install(other)
    nodes = [over_tls(shared, server(answer("403 Forbidden"))), over_tls(shared, server(SWITCHED), trusts=other.cert)]

    def in_turn(connection):
        nodes.pop(0)(connection)

    assert reaches(dial, in_turn)


def test_half_a_renewal_leaves_the_old_pair_in_use(files, shared, other):
    dial = dialer("tls", Tls(*files))
    shutil.copy(other.cert, files.cert)
    with listener(over_tls(other)) as address, pytest.raises(NodeUnreachable) as caught:
        Network(LIMIT, dial).connect(address)
    assert "cannot be used" in caught.value.advice
    assert reaches(dial, over_tls(shared))
    install(other)
    assert reaches(dial, over_tls(other))


def test_the_passphrase_is_asked_for_only_once(files, shared, other, tmp_path):
    ask = Mock(return_value="sesame")
    dial = dialer("tls", Tls(files.cert, encrypted(shared.key, "sesame", tmp_path)), ask)
    encrypted(install(other).key, "sesame", tmp_path)
    assert reaches(dial, over_tls(other))
    ask.assert_called_once()


PATCHED_LATE = """
import sys
import gevent.monkey
from dqshell.driver import Network
from dqshell.driver.transport import Tls, dialer

dial = dialer("tls", Tls(*sys.argv[2:]))
gevent.monkey.patch_all()
print(Network(10, dial).connect(sys.argv[1]).leader().id)
"""


@pytest.mark.slow
def test_gevent_may_patch_ssl_after_the_certificates_were_read(shared):
    with listener(over_tls(shared)) as address:
        command = [sys.executable, "-c", PATCHED_LATE, address, *shared]
        assert subprocess.check_output(command, text=True, timeout=60) == "7\n"
