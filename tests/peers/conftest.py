"""Clusters that others have made: LXD's, and one of go-dqlite's own `app`. Their packages come with ./dev peers."""

import fcntl
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.certificates import Pair, make
from tests.conftest import reserved_ports

HERE = Path(__file__).parent
_REAL_HOME = os.path.expanduser("~")  # before the tests replace it; Go has its cache there
_BUILD_SECONDS = 200  # without that cache, on a busy machine
GO_DQLITE = Path("/usr/share/gocode/src/github.com/canonical/go-dqlite")
HOSTS = ("127.0.0.11", "127.0.0.12", "127.0.0.13")
# The first nodes of all clusters of go-dqlite have the same id, and name an abstract socket after it. This variable
# becomes a part of that name, so that tests in several processes do not collide.
OWN_SOCKETS = {"SNAP_INSTANCE_NAME": f"tests{os.getpid()}"}


class Member(NamedTuple):
    """A member of an LXD cluster: its LXD_DIR, its address, and its process."""

    home: Path
    address: str
    process: subprocess.Popen[bytes]

    @property
    def pair(self) -> list[str]:
        """The options by which dqshell appears as this member."""
        return ["--cert", str(self.home / "server.crt"), "--key", str(self.home / "server.key")]

    def lxc(self, *words: str, input: str = "") -> str:
        return self.run("lxc", *words, input=input)

    def run(self, *words: str, input: str = "") -> str:
        env = {**os.environ, "LXD_DIR": str(self.home), "HOME": str(self.home.parent)}
        return _succeed(words, env, input)


def _succeed(words: Sequence[str], env: dict[str, str], input: str = "", seconds: float = 60) -> str:
    """Run a program of others. What fails before dqshell comes into play is the machine's fault: nothing is tested."""
    try:
        done = subprocess.run(words, input=input, env=env, capture_output=True, text=True, timeout=seconds, check=False)
    except subprocess.TimeoutExpired:
        pytest.skip(f"this machine cannot do it: '{' '.join(words)}' took longer than {seconds:g} s")
    if done.returncode != 0:
        pytest.skip(f"this machine cannot do it: '{' '.join(words)}' failed: {_last_words(done.stderr)}")
    return done.stdout


def _last_words(text: str) -> str:
    return " ".join(text.split()[-40:]) or "(without a word)"


def lxd_release() -> str:
    """The release of the lxd on PATH, such as "5.0.2"; "" if there is none."""
    if shutil.which("lxd") is None:
        return ""
    return subprocess.run(["lxd", "--version"], capture_output=True, text=True, check=False).stdout.strip()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if config.getoption("markexpr") == "peers" and (release := lxd_release()):
        terminalreporter.line(f"LXD {release} ({shutil.which('lxd')})")


def demand_lxd() -> None:
    """Skip the test where LXD cannot run."""
    if shutil.which("lxd") is None or shutil.which("lxc") is None:
        pytest.skip("lxd is not installed (./dev peers)")
    if os.geteuid() != 0:
        pytest.skip("lxd runs as root only")
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("nothing can be mounted here, as lxd does")
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        pytest.skip("lxd looks up a public host, so it only runs where there is no network (./dev peers)")


@pytest.fixture(scope="module")
def lxd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Member]]:
    """Three members on one machine, each on a loopback address of its own."""
    demand_lxd()
    home = tmp_path_factory.mktemp("lxd")
    with ExitStack() as stack:
        port = stack.enter_context(reserved_ports())
        members = []
        for number, host in enumerate(HOSTS, 1):
            member = Member(home / f"m{number}", f"{host}:{port}", lxd_daemon(home, number))
            stack.callback(member.process.wait)
            stack.callback(member.process.kill)
            members.append(member)
        form_lxd_cluster(members)
        yield members


def form_lxd_cluster(members: list[Member]) -> Member:
    """Make one cluster of them. Returns its first member."""
    first = members[0]
    for member in members:
        member.run("lxd", "waitready", "--timeout", "50")
    first.lxc("config", "set", f"core.https_address={first.address}")
    first.lxc("cluster", "enable", "m1")
    for number, member in enumerate(members[1:], 2):
        member.run("lxd", "init", "--preseed", input=lxd_preseed(number, member, first))
    return first


def lxd_daemon(home: Path, number: int) -> subprocess.Popen[bytes]:
    """The process of a member, whose data may be there already."""
    (home / f"m{number}").mkdir(exist_ok=True)
    # What it mounts goes away with it.
    words = ["unshare", "--mount", "lxd", "--logfile", str(home / f"m{number}.log")]
    return start_process(words, home / f"m{number}.out", LXD_DIR=str(home / f"m{number}"))


def start_process(words: list[str], log: Path, **variables: str) -> subprocess.Popen[bytes]:
    """A process that does not outlive this one, however that ends."""
    with log.open("wb") as output:
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *words],
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,  # so that it gets its own share of a busy machine
        )


def lxd_preseed(number: int, member: Member, first: Member) -> str:
    """What lets a member join, with a new token from `first`."""
    token = first.lxc("cluster", "add", "--quiet", f"m{number}").split()[-1]
    return f"""\
cluster:
  enabled: true
  server_name: m{number}
  server_address: {member.address}
  cluster_address: {first.address}
  cluster_certificate_path: {first.home / "cluster.crt"}
  cluster_token: {token}
"""


class GoCluster(NamedTuple):
    """A cluster of go-dqlite's app: where its first node keeps its files, the addresses, and the pair of all."""

    home: Path
    addresses: list[str]
    pair: Pair


@pytest.fixture(scope="session")
def go_node(tmp_path_factory: pytest.TempPathFactory) -> GoNode:
    """What runs a node of go-dqlite's app."""
    home = tmp_path_factory.mktemp("go")
    return GoNode(build_go_node(home), make(home, "cluster", "DNS:cluster"))


class GoNode(NamedTuple):
    """The program, the pair that all nodes have, and the words that run it on another libdqlite."""

    program: str
    pair: Pair
    launcher: Sequence[str] = ()

    def start(self, home: Path, address: str, join: Sequence[str] = ()) -> subprocess.Popen[bytes]:
        """Start a node with its data in `home`, which may be new, and wait until it is ready."""
        home.mkdir(exist_ok=True)
        log = home.with_suffix(".log")
        words = [*self.launcher, self.program, str(home), address, *self.pair, *join]
        process = start_process(words, log, **OWN_SOCKETS)
        deadline = time.monotonic() + 60
        while "ready" not in log.read_text():
            if process.poll() is not None or time.monotonic() > deadline:
                process.kill()
                process.wait()
                pytest.skip(f"this machine cannot do it: go-dqlite's node is not ready: {_last_words(log.read_text())}")
            time.sleep(0.05)
        return process


@pytest.fixture(scope="module")
def go_cluster(go_node: GoNode, tmp_path_factory: pytest.TempPathFactory) -> Iterator[GoCluster]:
    """Three nodes whose TLS is that of Go, with the settings of go-dqlite.

    A process can only have one such cluster at a time; see OWN_SOCKETS.
    """
    home = tmp_path_factory.mktemp("cluster")
    with ExitStack() as stack:
        port = stack.enter_context(reserved_ports())
        addresses = [f"127.0.0.1:{port + number}" for number in range(3)]
        for number, address in enumerate(addresses):
            process = go_node.start(home / f"node{number}", address, addresses[:number][:1])
            stack.callback(process.wait)
            stack.callback(process.kill)
        yield GoCluster(home / "node0", addresses, go_node.pair)


def build_go_node(home: Path) -> str:
    if shutil.which("go") is None or not GO_DQLITE.is_dir():
        pytest.skip("golang-go and golang-github-canonical-go-dqlite-dev are not installed (./dev peers)")
    program = str(home / "node")
    env = {**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "CGO_LDFLAGS_ALLOW": "-Wl,-z,now"}
    with (HERE / "node.go").open() as source:
        fcntl.flock(source, fcntl.LOCK_EX)  # the first worker compiles SQLite, and the others find it in Go's cache
        _succeed(["go", "build", "-o", program, source.name], env | {"HOME": _REAL_HOME}, seconds=_BUILD_SECONDS)
    return program
