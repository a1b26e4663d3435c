"""Real nodes and a client, each on a machine of its own, on a network that loses packets (see switch.py).

with running_site() as site:          # from here on, this thread and all that it starts run on the client's machine
    leader, b, c = site.by_role()
    site.mute(c)
    done = dqshell("-s", site.servers, "drain", "--strict", b.address, "--yes")
    site.stop(b.number)
    assert site.can_write()
"""

import os
import shlex
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager

from dqshell.config.sandbox_file import SandboxNode
from dqshell.driver import VOTER, Connection, Limits, Session
from dqshell.errors import Error
from dqshell.sandbox import processes
from dqshell.sandbox.forming import form, make_certificate
from dqshell.sandbox.local import LAUNCHER_VARIABLE, Sandbox
from tests.limits import LIMIT
from tests.partitions.switch import Switch

NETWORK = "198.18.0"  # reserved for tests (RFC 2544)
PORT = 9001
CLIENT = f"{NETWORK}.100"
REFEREE = f"{NETWORK}.101"  # a machine that no fault touches

LATENCY_MS = 100  # elections after 1.5 s
DEFAULT_TIMING = 0  # as `latency_ms`: heartbeats every 0.5 s, and elections after 3 s


def host(node: SandboxNode) -> str:
    return node.address.rpartition(":")[0]


class Site(Sandbox):
    """A sandbox on a switch: nodes can be killed, stopped and paused, and the network has faults until `heal`."""

    switch: Switch

    @property
    def servers(self) -> str:
        """All addresses, for --servers."""
        return ",".join(self.addresses)

    def start(self, number: int, address: str | None = None) -> None:
        with self.switch.machines[host(self.nodes[number - 1])].entered():
            super().start(number, address)

    # Faults between nodes.

    def deafen(self, node: SandboxNode, *others: SandboxNode) -> None:
        """Let nothing pass between a node and these others; by default, all others. It still answers the client."""
        for other in others or self._others(node):
            self.switch.cut(host(node), host(other))

    def mute(self, node: SandboxNode, *others: SandboxNode) -> None:
        """Let a node hear these others, but not connect to them; by default, all others."""
        for other in others or self._others(node):
            self.switch.block(host(node), host(other), PORT)

    def slow(self, node: SandboxNode) -> None:
        """Let a node receive 20 KB/s from the others. It lags after `fill`."""
        for other in self._others(node):
            self.switch.slow(host(other), host(node))

    # Faults between the client and nodes; by default, all nodes.

    def cut_client(self, *nodes: SandboxNode) -> None:
        """Let nothing pass."""
        for node in nodes or self.nodes:
            self.switch.cut(CLIENT, host(node))

    def slow_client(self, *nodes: SandboxNode) -> None:
        """Let 20 KB/s pass in each direction."""
        for node in nodes or self.nodes:
            self.switch.slow(CLIENT, host(node))
            self.switch.slow(host(node), CLIENT)

    def drop_connections(self, *nodes: SandboxNode) -> int:
        """Drop the client's present connections without a word. New ones work. Returns how many there were."""
        return sum(self.switch.drop_connections(CLIENT, host(node)) for node in nodes or self.nodes)

    def drop_large_requests(self, *nodes: SandboxNode) -> None:
        for node in nodes or self.nodes:
            self.switch.drop_large(CLIENT, host(node))

    def drop_large_answers(self, *nodes: SandboxNode) -> None:
        for node in nodes or self.nodes:
            self.switch.drop_large(host(node), CLIENT)

    def heal(self) -> None:
        """End all faults of the network."""
        self.switch.heal()

    def _others(self, node: SandboxNode) -> list[SandboxNode]:
        return [other for other in self.nodes if other is not node]

    # What is true, seen from the referee's machine.

    def as_referee(self) -> AbstractContextManager[None]:
        """Move this thread to the machine that reaches all nodes."""
        return self.switch.machines[REFEREE].entered()

    def named_leader(self, node: SandboxNode) -> str:
        """The address of the leader that a node names; "" if it names none, or does not answer."""
        try:
            with self.as_referee(), self._connect(node) as connection:
                return connection.leader().address
        except Error:
            return ""

    def by_role(self) -> list[SandboxNode]:
        """The nodes, the leader first. Waits until a majority of the voters names it."""
        found: list[SandboxNode] = []

        def is_led() -> bool:
            named = {node.address: self.named_leader(node) for node in self.nodes}
            for node in self.nodes:
                if named[node.address] == node.address:
                    with self.as_referee(), self._connect(node) as connection:
                        voters = [member.address for member in connection.cluster() if member.role == VOTER]
                    if 2 * sum(named.get(voter) == node.address for voter in voters) > len(voters):
                        found.append(node)
            return bool(found)

        until(is_led, "a leader")
        return [found[0], *self._others(found[0])]

    def fill(self, database: str, size: int = 2_000_000) -> None:
        """Write about `size` bytes to the table `filler`, in small transactions."""
        with self.as_referee(), self._session(database, LIMIT) as session:
            session.run("CREATE TABLE IF NOT EXISTS filler (data)")
            for _ in range(size // 12_000 + 1):  # each logs three pages
                session.run("INSERT INTO filler VALUES (randomblob(3000))")

    def can_write(self, seconds: float = 20.0) -> bool:
        """Whether the cluster commits a write within this time."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            try:
                with self.as_referee(), self._session("referee", left) as session:
                    session.run(f"CREATE TABLE written_{time.monotonic_ns()} (n)")
                return True
            except Error:
                time.sleep(0.05)
        return False

    def _connect(self, node: SandboxNode) -> Connection:
        return self.network.connect(node.address, 2.0)

    def _session(self, database: str, seconds: float) -> Session:
        limits = Limits(wait=seconds, statement=seconds)
        return Session(self.addresses, database, limits=limits, network=self.network, create=True)


def until(condition: Callable[[], object], what: str) -> None:
    """Wait for a condition. Raises TimeoutError."""
    end = time.monotonic() + LIMIT
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError(f"waited {LIMIT:g} s for {what}")
        time.sleep(0.02)


@contextmanager
def running_site(
    voters: int = 3, *, spares: int = 0, latency_ms: int = LATENCY_MS, tls: bool = False
) -> Iterator[Site]:
    """Start a cluster, and move this thread to the client's machine. Nothing is left at the end, even after SIGKILL.

    The nodes run on the libdqlite of DQSHELL_TEST_LAUNCHER. Check `switch.obstacle()` first.
    """
    directory = os.path.realpath(tempfile.mkdtemp(prefix="dqshell-site-"))
    with ExitStack() as stack:
        stack.callback(processes.Janitor(directory).dismiss)
        nodes = [
            SandboxNode(number, number, f"{NETWORK}.{number}:{PORT}", os.path.join(directory, f"node{number}"))
            for number in range(1, voters + spares + 1)
        ]
        site = Site(directory, nodes, latency_ms, shlex.split(os.environ.get(LAUNCHER_VARIABLE, "")), tls)
        stack.enter_context(site)
        site.switch = stack.enter_context(Switch([*map(host, nodes), CLIENT, REFEREE]))
        stack.enter_context(site.switch.machines[CLIENT].entered())
        if tls:
            make_certificate(site)
        for node in nodes:
            os.mkdir(node.home)
            site.start(node.number)
        form({node.id: node.address for node in nodes}, site.network, [node.id for node in nodes[voters:]])
        yield site
