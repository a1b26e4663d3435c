"""Settings and fixtures for the whole suite.

DQSHELL_TEST_LAUNCHER runs the nodes on another libdqlite: it is put before their interpreter, as in
"/other/ld-linux-x86-64.so.2 --library-path /other". A test that holds for some versions only has a mark:
@pytest.mark.servers(before="1.12", since="1.18.2").
"""

import gc
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import cache, wraps
from itertools import count
from pathlib import Path
from typing import Any, Protocol

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from dqshell.errors import Error
from dqshell.sandbox.local import Sandbox
from tests import marks, summary
from tests.addresses import NOBODY, NOBODY_ELSE
from tests.interrupt import listening
from tests.isolation import is_isolated
from tests.memory import Shell

ROOT = Path(__file__).parent.parent


# In the background, shells have us ignore Ctrl-C, and nohup the end of the terminal. Programs under test would inherit
# that, and are to be interrupted.
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGHUP, signal.SIG_DFL)

# A busy machine is not a failure: pytest's own timeout bounds each test. The examples are the same each time, so that
# who changes something sees what he has done; --hypothesis-profile=new tries others, and more.
settings.register_profile("new", deadline=None, derandomize=False, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("dqshell", settings.get_profile("new"), max_examples=50, derandomize=True, database=None)
settings.register_profile("quick", settings.get_profile("dqshell"), max_examples=10)
settings.load_profile("dqshell")

# All that is imported and collected is there to stay, and need not be looked through again and again.
gc.disable()


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(summary)
    config.pluginmanager.register(marks)
    # A deprecation in a later Python or library is work for the maintainers, and must not fail a newcomer's first run.
    if os.environ.get("DQSHELL_TEST_DEPRECATIONS") != "error":
        for category in "DeprecationWarning", "PendingDeprecationWarning", "FutureWarning":
            config.addinivalue_line("filterwarnings", f"ignore::{category}")
    # Keep hypothesis from drawing constants of our modules: which are imported depends on the order of the tests.
    if config.getoption("hypothesis_profile") != "new":
        providers.is_local_module_file = lambda path: False


def pytest_collection_finish() -> None:
    gc.freeze()
    gc.set_threshold(20_000)
    gc.enable()


# Elections take 0.6 s instead of 3 s. With a lower value, a busy machine would cause elections by itself.
LATENCY_MS = 40
# Elections take 4.5 s. No node is killed in the cluster that all tests share, so it needs no quick election.
STEADY_LATENCY_MS = 300
# Elections take 1.5 s, so the leader stays the same during a test. One that loses its followers steps down after 1.5 s.
UNHURRIED_MS = 100


@pytest.fixture(scope="session", autouse=True)
def _no_state_of_whoever_runs_the_tests(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOME", str(tmp_path_factory.mktemp("home")))  # for the programs that tests start
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        patch.setattr("dqshell.system.directories.home", lambda: "/nowhere")
        patch.setattr("dqshell.config.settings.SYSTEM_FILE", "/nowhere/etc/dqshell/config.toml")
        yield


# What Python shows of an object: Failure(code=2, ...), <Thing object at 0x7f...>, b'bytes'.
_OBJECT = re.compile(r"\b[A-Z]\w*\(\w+=|<[\w.]+ object at 0x|(?<![\w.'])b'")


@pytest.fixture(scope="session")
def _messages_with_objects() -> Iterator[list[str]]:
    found: list[str] = []
    make = Error.__init__

    @wraps(make)
    def check(self: Error, message: str, **facts: Any) -> None:
        make(self, message, **facts)
        if _OBJECT.search(message):
            found.append(message)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Error, "__init__", check)
        yield found


@pytest.fixture(autouse=True)
def _no_object_in_a_message(_messages_with_objects: list[str]) -> Iterator[None]:
    """Whatever the tests provoke, nobody is shown a Python object."""
    _messages_with_objects.clear()
    yield
    assert _messages_with_objects == []


@pytest.fixture(autouse=True)
def _no_query_of_an_earlier_test() -> None:
    """While a process discards the result of an interrupted query, its commands leave out the quorum check."""
    from dqshell.driver.node import open_reads

    open_reads.discarded.clear()


def _ports() -> range:
    """Those below the ones that the kernel gives to clients, if there are enough: no connection takes one meanwhile."""
    clients = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text("ascii").split()[0])
    end = clients if clients > 12_000 else 32_000
    return range(end - 10_000, end, 10)


PORTS = _ports()


@contextmanager
def reserved_ports() -> Iterator[int]:
    """The first of ten ports that no other test process uses, and that are free.

    The reservation is an abstract unix socket: it lives in the same network namespace as the
    ports, and ends with the process.
    """
    for first in PORTS:
        with socket.socket(socket.AF_UNIX) as reservation:
            try:
                reservation.bind(f"\0dqshell-test-ports-{first}")
                for port in range(first, first + PORTS.step):
                    with socket.socket() as probe:
                        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                        probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            yield first
            return
    raise RuntimeError("no ports are free")


@pytest.fixture
def free_port() -> Iterator[int]:
    """The first of ten consecutive ports that are this test's alone."""
    with reserved_ports() as port:
        yield port


@pytest.fixture(autouse=True)
def _no_records_about_reused_ports(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[None]:
    """Earlier tests had the same ports, and dqshell remembers their nodes by address, such as one that was drained."""
    with pytest.MonkeyPatch.context() as patch:
        if "free_port" in request.fixturenames:
            patch.setenv("HOME", str(tmp_path_factory.mktemp("home")))
            patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture
def no_route_out() -> Iterator[None]:
    """Run the test in a network namespace with nothing but loopback. The shared clusters are out of its reach."""
    from tests.partitions.switch import Namespace

    with ExitStack() as stack:
        if not is_isolated():
            try:
                namespace = stack.enter_context(closing(Namespace()))
                namespace.run("ip", "link", "set", "lo", "up", lines=[])
            except OSError:
                pytest.skip("network namespaces need root and iproute2")
            stack.enter_context(namespace.entered())
        yield


@pytest.fixture(scope="session")
def launcher() -> list[str]:
    """What is put before the interpreter of every node."""
    return shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))


type Version = tuple[int, ...]


def _version(text: str) -> Version:
    return tuple(map(int, text.split(".")))


@cache
def server_version() -> Version:
    """What the nodes' libdqlite calls itself: 1.11.1 says 1.10.0, and 1.18.1 says 1.18.0."""
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    code = "from dqshell.sandbox.node import library_version; print(library_version())"
    done = subprocess.run([*launcher, sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    return _version(done.stdout)


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test that is marked for other servers than this one: those `before` a version, or `since` one, or both."""
    for mark in item.iter_markers("servers"):
        before, since = mark.kwargs.get("before"), mark.kwargs.get("since")
        if (before and server_version() < _version(before)) or (since and server_version() >= _version(since)):
            continue
        said = " and ".join(f"{word} {version}" for word, version in mark.kwargs.items())
        pytest.skip(f"{summary.FOR_OTHER_SERVERS} {said}")


@contextmanager
def running_sandbox(
    nodes: int, latency_ms: int, launcher: list[str] | None = None, spares: int = 0, tls: bool = False
) -> Iterator[Sandbox]:
    # Imported late: most tests need no cluster.
    from dqshell.sandbox.local import Sandbox

    with (
        reserved_ports() as port,
        Sandbox.private(nodes, port=port, latency_ms=latency_ms, launcher=launcher, spares=spares, tls=tls) as sandbox,
    ):
        yield sandbox


@pytest.fixture(scope="session")
def cluster(launcher: list[str]) -> Iterator[Sandbox]:
    """Three voters for all tests that leave them as they were; leadership may move."""
    with running_sandbox(3, STEADY_LATENCY_MS, launcher) as sandbox:
        yield sandbox


@pytest.fixture(autouse=True, scope="module")
def _shared_cluster_is_as_it_was(request: pytest.FixtureRequest) -> Iterator[None]:
    """Fail the file that changes it, and not whichever file happens to run later."""
    from dqshell.driver import VOTER, Connection

    file = f"{request.node.nodeid}::"
    is_used = any(item.nodeid.startswith(file) and "cluster" in item.fixturenames for item in request.session.items)
    addresses = request.getfixturevalue("cluster").addresses if is_used else []
    yield
    for address in addresses:
        with Connection.connect(address) as connection:
            assert connection.describe().weight == 0
            assert {one.address: one.role for one in connection.cluster()} == dict.fromkeys(addresses, VOTER)


@pytest.fixture(scope="session")
def tls_cluster(launcher: list[str]) -> Iterator[Sandbox]:
    """As `cluster`, but its nodes speak TLS."""
    with running_sandbox(3, STEADY_LATENCY_MS, launcher, tls=True) as sandbox:
        yield sandbox


class ClusterFactory(Protocol):
    """Makes clusters for one test, which may do to them what it likes."""

    def __call__(self, nodes: int = 3, latency_ms: int = LATENCY_MS, spares: int = 0) -> Sandbox: ...


@pytest.fixture
def fresh_cluster(launcher: list[str]) -> Iterator[ClusterFactory]:
    with ExitStack() as stack:

        def make(nodes: int = 3, latency_ms: int = LATENCY_MS, spares: int = 0) -> Sandbox:
            return stack.enter_context(running_sandbox(nodes, latency_ms, launcher, spares))

        yield make


_numbers = count(1)


@pytest.fixture
def database() -> str:
    """The name of a database that no other test of this run uses.

    No other name begins with it, and what a test adds to it (a digit, too) makes no name of another test.
    """
    return f"test{next(_numbers)}x"


@pytest.fixture
def hears() -> Iterator[None]:
    """This process notes interrupts, as dqshell does."""
    with listening():
        yield


@pytest.fixture
def shell(cluster: Sandbox, database: str) -> Iterator[Shell]:
    """An interpreter on the real cluster, whose input and output are in memory."""
    from dqshell.commands.sql.interpreter import Interpreter
    from dqshell.driver import Session
    from tests.memory import Shell, console

    output = console()
    with Session(cluster.addresses, database, listener=output, create=True) as session:
        shell = Shell(Interpreter(session, output))
        yield shell
        shell.interpreter.session.close()


def pytest_make_parametrize_id(val: object) -> str | None:
    """Keep the reserved ports out of the names of tests: each process has others."""
    if isinstance(val, str) and (NOBODY in val or NOBODY_ELSE in val):
        return ascii(val.replace(NOBODY, "NOBODY").replace(NOBODY_ELSE, "NOBODY_ELSE"))[1:-1]
    return None
