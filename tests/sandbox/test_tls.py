"""A sandbox whose nodes speak TLS: with each other, with us, and with nobody else."""

import os
from pathlib import Path

import pytest

from dqshell.driver import Limits, Network, Session
from dqshell.driver.transport import Tls, dialer
from dqshell.errors.classes import NodeUnreachable
from dqshell.sandbox.local import Sandbox
from tests.certificates import make
from tests.conftest import UNHURRIED_MS
from tests.limits import LIMIT
from tests.sandbox.conftest import leader_of

pytestmark = pytest.mark.slow


def count(sandbox: Sandbox) -> object:
    with Session(sandbox.addresses, "demo", limits=Limits(wait=LIMIT), network=sandbox.network) as session:
        return next(iter(session.run("SELECT count(*) FROM t").pages))[0][0]


def test_a_cluster_lives_through_kill_pause_and_stop_over_tls(launcher: list[str], free_port: int) -> None:
    with Sandbox.private(3, port=free_port, latency_ms=UNHURRIED_MS, launcher=launcher, tls=True) as sandbox:
        with Session(
            sandbox.addresses, "demo", limits=Limits(wait=LIMIT), network=sandbox.network, create=True
        ) as session:
            session.run("CREATE TABLE t (a)")
            session.run("INSERT INTO t VALUES (zeroblob(1000000))")  # more than any buffer on the way holds
            leader = leader_of(sandbox)
            sandbox.kill(leader)
            session.run("INSERT INTO t VALUES (1)")
            sandbox.start(leader)
        sandbox.pause(leader)
        assert count(sandbox) == 2
        sandbox.resume(leader)
        sandbox.stop(leader)
        sandbox.start(leader)
        assert count(sandbox) == 2
        assert leader_of(Sandbox.open(sandbox.directory))  # it is found again with its certificate
        assert os.stat(sandbox.key).st_mode & 0o077 == 0
        assert [status.state for status in sandbox.status()] == ["running"] * 3


def test_nobody_else_is_let_in(tls_cluster: Sandbox, tmp_path: Path) -> None:
    stranger = make(tmp_path, "stranger", "DNS:dqshell-sandbox")
    ways = {
        "connection": None,
        "requires a certificate": dialer("tls", Tls(ca=tls_cluster.cert)),
        "rejected our certificate": dialer("tls", Tls(*stranger, ca=tls_cluster.cert)),
    }
    for words, dial in ways.items():
        with (
            pytest.raises(NodeUnreachable, match=words),
            Network(LIMIT, dial).connect(tls_cluster.addresses[0]) as connection,
        ):
            connection.leader()
    with tls_cluster.network.connect(tls_cluster.addresses[0]) as connection:
        assert connection.leader().id
