"""A laptop that reaches the cluster only through ssh on a jump host: the printed commands are followed for real."""

import os
import re
import shlex
import shutil
import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import pairwise
from pathlib import Path

import pytest

from dqshell.errors.facts import ExitCode
from tests.cli.program import dqshell
from tests.facts import Facts
from tests.partitions.sites import REFEREE, Site, until

SSHD = shutil.which("sshd", path=f"{os.environ.get('PATH', '')}:/usr/sbin")

pytestmark = [pytest.mark.slow, pytest.mark.skipif(SSHD is None, reason="no sshd (apt-get install openssh-server)")]

type Ssh = Callable[[list[str]], None]


@contextmanager
def running(*words: str) -> Iterator[None]:
    with subprocess.Popen(words, stdin=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.kill()


def listens(host: str, port: int) -> bool:
    with socket.socket() as sock:
        return sock.connect_ex((host, port)) == 0


@pytest.fixture
def ssh(site: Site, tmp_path: Path) -> Iterator[Ssh]:
    """Makes the referee's machine a jump host, and the only one that the client reaches. Runs an ssh command."""
    key = tmp_path / "key"  # of both sides
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    (tmp_path / "known").write_text(f"{REFEREE} {Path(f'{key}.pub').read_text()}")
    (tmp_path / "sshd").write_text(
        f"ListenAddress {REFEREE}\nHostKey {key}\nAuthorizedKeysFile {key}.pub\nStrictModes no\nPidFile none\n"
        "PasswordAuthentication no\nUsePAM yes\n"
    )
    (tmp_path / "ssh").write_text(
        f"Hostname {REFEREE}\nIdentityFile {key}\nIdentitiesOnly yes\nUserKnownHostsFile {tmp_path}/known\n"
        "BatchMode yes\nExitOnForwardFailure yes\n"
    )
    os.makedirs("/run/sshd", 0o755, exist_ok=True)  # sshd insists on it
    site.cut_client()
    with ExitStack() as stack:
        with site.as_referee():
            stack.enter_context(running(str(SSHD), "-D", "-e", "-f", str(tmp_path / "sshd")))
        until(lambda: listens(REFEREE, 22), "sshd")

        def start(words: list[str]) -> None:
            stack.enter_context(running(words[0], "-F", str(tmp_path / "ssh"), *words[1:]))
            last = [word for flag, word in pairwise(words) if flag == "-L"][-1]
            until(lambda: listens("127.0.0.1", int(last.partition(":")[0])), "the tunnel")

        yield start


def test_the_printed_ssh_and_via_administer_the_cluster(site: Site, ssh: Ssh, tmp_path: Path) -> None:
    leader, follower, _ = site.by_role()
    ssh(["ssh", "-N", "-L", f"19001:{follower.address}", "JUMP_HOST"])
    first = ("-s", "127.0.0.1:19001", "--timeout", "1", "--wait", "2")

    health = dqshell(*first, "health")
    assert health.stdout == Facts("ssh -L", "--via", leader.address)
    assert not re.search("NO QUORUM|start ", health.stdout, re.IGNORECASE), health
    done = dqshell(*first, "library", "SELECT 1")
    assert (done.code, done.first) == (ExitCode.NO_LEADER, Facts("127.0.0.1:19001", leader.address))
    tunnels, via = (shlex.split(line) for line in done.stderr.splitlines()[-2:])
    ssh(tunnels)

    state = {"XDG_STATE_HOME": str(tmp_path)}
    assert dqshell(*first[:2], *via, "library", "CREATE TABLE t (n); SELECT 7").stdout == "7\n"
    assert dqshell(*first[:2], *via, "health").code == ExitCode.OK
    drained = dqshell(*via, "drain", "--yes", "--database", "library", leader.address, **state)
    assert "can go down" in drained.stdout, drained
    site.kill(leader.number)
    assert dqshell(*via, "library", "INSERT INTO t VALUES (1)").code == ExitCode.OK
    assert dqshell(*via, "backup", "library", str(tmp_path / "copy.db")).code == ExitCode.OK
    assert dqshell(*via, "health").stdout == Facts(f"{leader.address} does not answer")
