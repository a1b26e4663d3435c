"""Run a cluster of dqlite nodes on this machine, each in its own process, with all files in one directory.

Such a sandbox lets users and the tests try out failures on real nodes. `dqshell sandbox` is its command. In Python:

    with Sandbox.private(3) as sandbox:   # three voters, on the first free ports from 9001 on
        sandbox.kill(1)                   # nodes are numbered from 1
        sandbox.start(1)

`Sandbox.private` makes a cluster that ends with the program, however that ends: a janitor process removes it even after
SIGKILL. `Sandbox.create` makes a *detached* one, which outlives the program; `Sandbox.open` finds it again by its
directory.

The directory contains sandbox.json (the settings, and each node's id and address) and a directory for each node, with
its data and log. Which nodes run is read from /proc, never from a file.
"""

import os
import secrets
import shlex
import shutil
import signal
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from ..cluster.status.cluster_probe import once_led, probe_nodes
from ..config.sandbox_file import STATE_FILE, SandboxNode, SandboxRecord, read, sandbox_command
from ..driver import Network
from ..driver.transport import Tls, dialer
from ..errors.classes import SandboxError, reason_of
from ..shell_command import writer
from ..system import clock
from ..system.directories import how_to_mend
from . import processes
from .forming import HOST, PortTaken, check_ports, form, make_certificate
from .processes import STOP_LIMIT_SECONDS
from .starting import log_of, start_nodes, wait_for_port, wait_until

FIRST_PORT = 9001

# A node with this id makes a cluster of itself when its directory is empty (dqlite src/server.c, maybeBootstrap).
_FOUNDER_ID = 1

# The default launcher of sandboxes. The tests use it to run the nodes on another libdqlite.
LAUNCHER_VARIABLE = "DQSHELL_TEST_LAUNCHER"


@dataclass(frozen=True)
class NodeStatus:
    """The present status of a node."""

    number: int
    id: int
    address: str
    pid: int | None
    state: str  # "running", "paused", "stopped" (ended on request) or "killed" (ended in any other way)
    role: int | None  # 0 voter, 1 stand-by, 2 spare; None if unknown
    is_leader: bool


class Sandbox(SandboxRecord):
    """A throw-away cluster. As a context manager, it is removed at the end of the block."""

    _janitor: processes.Janitor | None = None  # only a private sandbox has a janitor

    @classmethod
    def create(
        cls,
        directory: str | Path,
        nodes: int = 3,
        *,
        port: int | None = None,
        latency_ms: int = 0,
        launcher: Sequence[str] | None = None,
        spares: int = 0,
        tls: bool = False,
    ) -> Sandbox:
        """Start a cluster, and wait until all voters agree on a leader.

            directory   must be new or empty
            nodes       number of voters
            spares      number of spares, which come after the voters
            port        the first of consecutive ports; by default, the first free ones from 9001 on
            latency_ms  the expected network latency. The heartbeat interval is 1.5 times this, and the election timeout
                        15 times this. With 0, libdqlite keeps its own timing, with elections after 3 s
            launcher    a command through which each node's Python is started, such as `ld.so --library-path DIRECTORY`
                        to load another libdqlite
            tls         nodes speak TLS with each other and with clients; the certificate is in the directory

        Raises SandboxError, and then leaves nothing behind.
        """
        if launcher is None:
            launcher = shlex.split(os.environ.get(LAUNCHER_VARIABLE, ""))
        home = os.path.realpath(directory)
        # Check this first, or that sandbox's ports would be reported as taken.
        if os.path.exists(os.path.join(home, STATE_FILE)):
            raise _already_exists(home)
        count = nodes + spares
        last = 65536 - count  # the highest possible port for the first node
        if port is not None and not 0 < port <= last:
            raise SandboxError(
                f"port {port} is not possible for {nodes} nodes", advice=f"Choose a port from 1 to {last}."
            )
        for first in range(FIRST_PORT, last + 1) if port is None else [port]:
            try:
                check_ports(range(first, first + count))
                return cls._create(home, first, count, latency_ms, launcher, spares, tls)
            except PortTaken:  # also from a node, if another program has taken its port since the check
                if port is not None:
                    raise
        raise SandboxError(f"no {count} consecutive ports of {HOST} are free")

    @classmethod
    def private(cls, nodes: int = 3, **options: Any) -> Sandbox:
        """Start a cluster in a temporary directory. It ends with this process, and leaves nothing behind.

        The options are those of `create`.
        """
        directory = os.path.realpath(tempfile.mkdtemp(prefix="dqshell-sandbox-"))
        janitor = processes.Janitor(directory)
        try:
            sandbox = cls.create(directory, nodes, **options)
        except BaseException:
            janitor.dismiss()
            raise
        sandbox._janitor = janitor
        return sandbox

    @classmethod
    def open(cls, directory: str | Path) -> Sandbox:
        """Find the sandbox that `create` made in a directory. Raises SandboxError."""
        record = read(directory)
        return cls(record.directory, record.nodes, record.latency_ms, record.launcher, record.tls)

    @classmethod
    def _create(
        cls, directory: str, port: int, count: int, latency_ms: int, launcher: Sequence[str], spares: int, tls: bool
    ) -> Sandbox:
        nodes = [
            SandboxNode(
                number=number,
                id=_FOUNDER_ID if number == 1 else _random_id(),
                address=f"{HOST}:{port + number - 1}",
                home=os.path.join(directory, f"node{number}"),
            )
            for number in range(1, count + 1)
        ]
        sandbox = cls(directory, nodes, latency_ms, list(launcher), tls)
        sandbox._claim()
        try:
            if tls:
                make_certificate(sandbox)
            for node in nodes:
                os.mkdir(node.home)
            start_nodes(sandbox, nodes)
            members = {node.id: node.address for node in nodes}
            spare_ids = [node.id for node in nodes[count - spares :]]
            form(members, sandbox.network, spare_ids)
        except BaseException as error:
            processes.destroy(directory)
            if isinstance(error, OSError):
                raise _no_sandbox_in(directory, error) from error
            raise
        return sandbox

    def __enter__(self) -> Sandbox:
        return self

    def __exit__(self, *_: object) -> None:
        self.down()

    @cached_property
    def network(self) -> Network:
        """Connects to the nodes."""
        return Network(dial_=dialer("tls", Tls(self.cert, self.key)) if self.tls else None)

    def status(self, timeout: float = 0.5) -> list[NodeStatus]:
        """The present status of all nodes. Each running one has `timeout` seconds to answer."""
        pids = processes.find(self.directory)
        states = {node.number: _state_of(node, pids.get(node.home)) for node in self.nodes}
        running = [node.address for node in self.nodes if states[node.number] == "running"]
        # `once_led` stops the waiting as soon as a majority of the voters has named the leader.
        view = probe_nodes(running, self.network, timeout, until=once_led())
        roles = {node.id: node.role for node in view.nodes}
        return [
            NodeStatus(
                number=node.number,
                id=node.id,
                address=node.address,
                pid=pids.get(node.home),
                state=states[node.number],
                role=roles.get(node.id),
                is_leader=view.leader is not None and node.id == view.leader.id,
            )
            for node in self.nodes
        ]

    def states(self) -> dict[int, str]:
        """The state of each node's process, by the node's number. No node is asked."""
        pids = processes.find(self.directory)
        return {node.number: _state_of(node, pids.get(node.home)) for node in self.nodes}

    def kill(self, number: int) -> None:
        """Kill a node with SIGKILL, like a crash or a power cut. Also works on a paused node."""
        self._end(number, signal.SIGKILL)

    def stop(self, number: int) -> None:
        """Ask a node to end with SIGTERM, and wait. It finishes its current statement first.

        SIGCONT follows, so that a paused node can end, too.
        """
        self._end(number, signal.SIGTERM, signal.SIGCONT)

    def pause(self, number: int) -> None:
        """Freeze a node with SIGSTOP. It never answers, although the kernel still accepts connections."""
        node, pid = self._running_node(number)
        processes.send(pid, node.home, signal.SIGSTOP)
        wait_until(lambda: processes.is_paused(pid), f"node {number} could not be paused")

    def resume(self, number: int) -> None:
        """Resume a paused node with SIGCONT."""
        node, pid = self._running_node(number)
        if not processes.is_paused(pid):
            raise SandboxError(f"node {number} is not paused")
        processes.send(pid, node.home, signal.SIGCONT)
        wait_until(lambda: not processes.is_paused(pid), f"node {number} could not be resumed")

    def wipe(self, number: int) -> None:
        """Kill a node and delete its data, as if its disk was lost.

        The node gets a new id. If it is started again, it belongs to no cluster until it is added to one. With its old
        id, node 1 would form a new cluster.
        """
        node = self._node(number)
        if node.home in processes.find(self.directory):
            self.kill(number)
        node.id = _random_id()
        self.rewrite()
        try:
            if os.path.lexists(node.home):  # the user may have moved it aside
                shutil.rmtree(node.home)
            os.mkdir(node.home)
        except OSError as error:
            raise SandboxError(f"the data of node {number} cannot be deleted: {reason_of(error)}") from error

    def start(self, number: int, address: str | None = None) -> None:
        """Start a node that has ended, with its data, and wait until it accepts connections.

        `address`: the new address, if it was changed in the node's data (`dqshell recover --move`).
        """
        node = self._node(number)
        pid = processes.find(self.directory).get(node.home)
        if pid is not None:
            if processes.is_paused(pid):
                raise SandboxError(
                    f"node {number} is paused", advice=f"`{self._command('resume', number)}` resumes it."
                )
            raise SandboxError(f"node {number} is running already")
        if not os.path.lexists(node.home):
            raise SandboxError(
                f"node {number} has no data directory: {node.home} is missing",
                advice="Move the directory back. Or, to start the node without data and with a new id, first run:\n  "
                + sandbox_command("wipe", self.directory, str(number)),
            )
        if address is not None:
            port = address.removeprefix(f"{HOST}:")
            is_port = port.isdecimal() and 0 < int(port) < 1 << 16
            if not (address.startswith(f"{HOST}:") and is_port):
                raise SandboxError(f"a node of a sandbox has an address like {HOST}:{FIRST_PORT}, not {address!r}")
            node.address = address
            self.rewrite()
        wait_for_port(int(node.address.rpartition(":")[2]))
        try:
            start_nodes(self, [node])
        except OSError as error:
            raise SandboxError(f"node {number} cannot be started: {error}") from error

    def down(self) -> None:
        """Kill all nodes, even paused ones, and remove the directory."""
        gone = processes.destroy(self.directory)
        if self._janitor is not None:
            self._janitor.dismiss()
            self._janitor = None
        if not gone:
            raise SandboxError(
                f"a part of the sandbox in {self.directory} could not be removed",
                advice="Remove the directory manually.",
            )

    def _claim(self) -> None:
        """Reserve the directory. If two processes try at the same time, only one succeeds."""
        try:
            os.makedirs(self.directory, exist_ok=True)
            names = os.listdir(self.directory)
            if names and STATE_FILE not in names:
                raise SandboxError(
                    f"{self.directory} is not empty, and contains no sandbox",
                    advice="Name a new or empty directory, because `down` removes all of it.",
                )
            self.write(os.path.join(self.directory, STATE_FILE))
        except FileExistsError:
            if not os.path.isdir(self.directory):
                raise SandboxError(f"{self.directory} is not a directory") from None
            raise _already_exists(self.directory) from None
        except OSError as error:
            raise _no_sandbox_in(self.directory, error) from error

    def _command(self, name: str, number: int) -> str:
        """What the user must type to do this to a node."""
        return f".{name} {number}" if writer().at_prompt else sandbox_command(name, self.directory, str(number))

    def _node(self, number: int) -> SandboxNode:
        if not 1 <= number <= len(self.nodes):
            raise SandboxError(f"there is no node {number}", advice=f"The nodes are 1 to {len(self.nodes)}.")
        return self.nodes[number - 1]

    def _running_node(self, number: int) -> tuple[SandboxNode, int]:
        """The node with this number, and its pid. Raises SandboxError if it does not run."""
        node = self._node(number)
        pid = processes.find(self.directory).get(node.home)
        if pid is None:
            raise SandboxError(f"node {number} is not running", advice=f"`{self._command('start', number)}` starts it.")
        return node, pid

    def _end(self, number: int, *signals: signal.Signals) -> None:
        """Send these signals to a node, and wait for its end. Raises SandboxError."""
        node, pid = self._running_node(number)
        if not processes.send(pid, node.home, *signals, wait=STOP_LIMIT_SECONDS, sleep=clock.sleep):
            raise SandboxError(
                f"node {number} did not end within {STOP_LIMIT_SECONDS:g} s",
                advice=f"`{self._command('kill', number)}` ends the node at once.",
            )


def _random_id() -> int:
    """A new id for a node. It is random, as in real clusters, so the ids tell one sandbox from the next."""
    return secrets.randbits(64) | (1 << 60)  # always 16 hexadecimal digits, so that tables look the same each time


def _state_of(node: SandboxNode, pid: int | None) -> str:
    if pid is not None:
        return "paused" if processes.is_paused(pid) else "running"
    if log_of(node).endswith("stopped\n"):  # node.py prints this after a clean stop
        return "stopped"
    return "killed"


def _already_exists(directory: str) -> SandboxError:
    return SandboxError(
        f"there is a sandbox in {directory} already",
        advice=f"To see it:\n  {sandbox_command('status', directory)}\n"
        f"To remove it:\n  {sandbox_command('down', directory)}",
    )


def _no_sandbox_in(directory: str, error: OSError) -> SandboxError:
    return SandboxError(f"no sandbox can be made in {directory}: {reason_of(error)}", advice=how_to_mend(error))
