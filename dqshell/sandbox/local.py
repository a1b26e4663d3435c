"""Run a cluster of dqlite nodes on this machine, each in its own process, with all files in one directory.

`Sandbox.create` makes a *detached* cluster, which outlives the program; `Sandbox.open` finds it again by its directory.
`Sandbox.private` makes one that ends with the program, however that ends.

The directory contains sandbox.json (the settings, and each node's id and address) and a directory for each node, with
its data and log. Which nodes run is read from /proc, never from a file.
"""

from __future__ import annotations

import os
import secrets
import shlex
import shutil
import signal
import tempfile
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from ..cluster.probe import look, once_led
from ..config.sandbox import STATE_FILE, SandboxNode, SandboxRecord, read, sandbox_command
from ..driver import Network
from ..driver.transport import Tls, dialer
from ..errors import SandboxError, reason_of
from ..system.interrupts import sleep, wait
from . import node as node_script
from . import processes
from .forming import HOST, PortTaken, check_ports, form, make_certificate

FIRST_PORT = 9001

# A node with this id makes a cluster of itself when its directory is empty (dqlite src/server.c,
# maybeBootstrap).
BOOTSTRAP_ID = 1

# The default launcher of sandboxes. The tests use it to run the nodes on another libdqlite.
LAUNCHER_VARIABLE = "DQSHELL_TEST_LAUNCHER"

# Seconds; a limit for a machine in trouble. A node starts in 0.1 s, and stops as quickly if it is idle.
START_LIMIT = 30.0
STOP_LIMIT = 30.0
_POLL = 0.003
_DYING = 2.0  # seconds


@dataclass(frozen=True)
class NodeStatus:
    """The present status of a node.

    `state` is "running", "paused", "stopped" (ended on request) or "killed" (ended in any other way). `role` is 0 for a
    voter, 1 for a stand-by, 2 for a spare, and None if unknown.
    """

    number: int
    id: int
    address: str
    pid: int | None
    state: str
    role: int | None
    is_leader: bool


class Sandbox(SandboxRecord):
    """A throw-away cluster. As a context manager, it is removed at the end of the block."""

    _janitor: processes.Janitor | None = None  # of a private one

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
            latency_ms  expected network latency; a heartbeat follows every 1.5 times, an election after 15 times that.
                        0 keeps libdqlite's own timing, with elections after 3 s
            launcher    words before each node's interpreter, as `ld.so --library-path DIRECTORY` for another libdqlite
            tls         nodes speak TLS with each other and with clients; the certificate is in the directory

        Raises SandboxError, and then leaves nothing behind.
        """
        if launcher is None:
            launcher = shlex.split(os.environ.get(LAUNCHER_VARIABLE, ""))
        home = os.path.realpath(directory)
        if os.path.exists(os.path.join(home, STATE_FILE)):  # checked first, because its ports are taken, too
            raise _there_is_one(home)
        last = 65536 - nodes - spares
        if nodes < 1:
            raise SandboxError(f"a cluster has at least one node, not {nodes}")
        if port is not None and not 0 < port <= last:
            raise SandboxError(f"port {port} is not possible for {nodes} nodes", advice=f"Choose one from 1 to {last}.")
        for first in range(FIRST_PORT, last + 1) if port is None else [port]:
            try:
                check_ports(range(first, first + nodes + spares))
                return cls._create(home, first, nodes + spares, latency_ms, launcher, spares, tls)
            except PortTaken:
                if port is not None:
                    raise
        raise SandboxError(f"no {nodes + spares} consecutive ports of {HOST} are free")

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
        found = read(directory)
        return cls(found.directory, found.nodes, found.latency_ms, found.launcher, found.tls)

    @classmethod
    def _create(
        cls, directory: str, port: int, count: int, latency_ms: int, launcher: Sequence[str], spares: int, tls: bool
    ) -> Sandbox:
        nodes = [
            SandboxNode(
                number=number,
                # Real ids are 64 random bits. New ids each time distinguish one sandbox from the next.
                id=BOOTSTRAP_ID if number == 1 else secrets.randbelow(2**64 - 2) + 2,
                address=f"{HOST}:{port + number - 1}",
                home=os.path.join(directory, f"node{number}"),
            )
            for number in range(1, count + 1)
        ]
        sandbox = cls(directory, nodes, latency_ms, launcher, tls)
        sandbox._claim()
        try:
            if tls:
                make_certificate(sandbox)
            for node in nodes:
                os.mkdir(node.home)
            sandbox._start(nodes)
            members = {node.id: node.address for node in nodes}
            form(members, sandbox.network, [*members][count - spares :])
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
        states = {node.number: _state(node, pids.get(node.home)) for node in self.nodes}
        running = [node.address for node in self.nodes if states[node.number] == "running"]
        view = look(running, self.network, timeout, wait_rule=once_led())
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

    def kill(self, number: int) -> None:
        """Kill a node with SIGKILL, like a crash or a power cut. Also works on a paused node."""
        self._end(number, signal.SIGKILL)

    def stop(self, number: int) -> None:
        """Ask a node to end with SIGTERM, and wait. It finishes its current statement first.

        A paused node is resumed before.
        """
        self._end(number, signal.SIGTERM, signal.SIGCONT)

    def pause(self, number: int) -> None:
        """Freeze a node with SIGSTOP. It never answers, although the kernel still accepts connections."""
        node, pid = self._running(number)
        processes.send(pid, node.home, signal.SIGSTOP)
        _wait(lambda: processes.is_paused(pid), f"node {number} could not be paused")

    def resume(self, number: int) -> None:
        """Resume a paused node with SIGCONT."""
        node, pid = self._running(number)
        if not processes.is_paused(pid):
            raise SandboxError(f"node {number} is not paused")
        processes.send(pid, node.home, signal.SIGCONT)
        _wait(lambda: not processes.is_paused(pid), f"node {number} could not be resumed")

    def wipe(self, number: int) -> None:
        """Kill a node and delete its data, as if its disk was lost.

        The node gets a new id. If it is started again, it belongs to no cluster until it is added to one. With its old
        id, node 1 would form a new cluster.
        """
        node = self._node(number)
        if node.home in processes.find(self.directory):
            self.kill(number)
        node.id = secrets.randbelow(2**64 - 2) + 2
        self.rewrite()
        try:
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
            paused = processes.is_paused(pid)
            raise SandboxError(
                f"node {number} is {'paused' if paused else 'running already'}",
                advice=f"`resume {number}` resumes it." if paused else None,
            )
        if address is not None:
            port = address.removeprefix(f"{HOST}:")
            if not (port.isdecimal() and port != address and 0 < int(port) < 1 << 16):
                raise SandboxError(f"a node of a sandbox has an address like {HOST}:{FIRST_PORT}, not {address!r}")
            node.address = address
            self.rewrite()
        _wait_for_port(int(node.address.rpartition(":")[2]))
        try:
            self._start([node])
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
                f"a part of the sandbox in {self.directory} is left",
                advice="Remove the directory manually.",
            )

    def _claim(self) -> None:
        """Reserve the directory. If two processes try at the same time, only one succeeds."""
        try:
            os.makedirs(self.directory, exist_ok=True)
            there = os.listdir(self.directory)
            if there and STATE_FILE not in there:
                raise SandboxError(
                    f"{self.directory} is not empty, and contains no sandbox",
                    advice="Name a new or empty directory, because `down` removes all of it.",
                )
            self.write(os.path.join(self.directory, STATE_FILE))
        except FileExistsError:
            if not os.path.isdir(self.directory):
                raise SandboxError(f"{self.directory} is not a directory") from None
            raise _there_is_one(self.directory) from None
        except OSError as error:
            raise _no_sandbox_in(self.directory, error) from error

    def _start(self, nodes: Iterable[SandboxNode]) -> None:
        """Start nodes in parallel, and wait until all accept connections."""
        for node, pid, offset in [(node, *self._spawn(node)) for node in nodes]:

            def is_ready(node: SandboxNode = node, pid: int = pid, offset: int = offset) -> bool:
                said = _said(node, offset)
                if "ready\n" not in said and (code := processes.exit_code(pid)) is not None:
                    raise _did_not_start(node, code, _said(node, offset))
                return "ready\n" in said

            _wait(is_ready, f"node {node.number} did not start within {START_LIMIT:g} s; its log is {node.log}")

    def _spawn(self, node: SandboxNode) -> tuple[int, int]:
        """Start a node's process. Returns its pid, and the offset in its log at which its output begins."""
        offset = node.log.stat().st_size if node.log.exists() else 0
        words = [
            *self.launcher,
            *processes.interpreter(processes.SCRIPT),
            str(node.id),
            node.address,
            node.home,
            str(self.latency_ms),
            str(node.number),
            *((self.cert, self.key) if self.tls else ()),
        ]
        return processes.spawn(words, str(node.log)), offset

    def _node(self, number: int) -> SandboxNode:
        if not 1 <= number <= len(self.nodes):
            raise SandboxError(f"there is no node {number}", advice=f"The nodes are 1 to {len(self.nodes)}.")
        return self.nodes[number - 1]

    def _running(self, number: int) -> tuple[SandboxNode, int]:
        node = self._node(number)
        pid = processes.find(self.directory).get(node.home)
        if pid is None:
            raise SandboxError(f"node {number} is not running", advice=f"`start {number}` starts it.")
        return node, pid

    def _end(self, number: int, *signals: signal.Signals) -> None:
        node, pid = self._running(number)
        if not processes.send(pid, node.home, *signals, wait=STOP_LIMIT, ready=wait):
            raise SandboxError(
                f"node {number} did not end within {STOP_LIMIT:g} s",
                advice=f"`kill {number}` does not wait.",
            )


def _wait(condition: Callable[[], object], problem: str) -> None:
    deadline = time.monotonic() + START_LIMIT
    while not condition():
        if time.monotonic() > deadline:
            raise SandboxError(problem)
        sleep(_POLL)


def _wait_for_port(port: int) -> None:
    """Wait for a port that a node which just ended may still hold. Raises PortTaken."""
    deadline = time.monotonic() + _DYING
    while True:
        try:
            return check_ports([port])
        except PortTaken:
            if time.monotonic() > deadline:
                raise
            sleep(_POLL)


def _state(node: SandboxNode, pid: int | None) -> str:
    if pid is None:
        return "stopped" if _said(node).endswith("stopped\n") else "killed"
    return "paused" if processes.is_paused(pid) else "running"


def _said(node: SandboxNode, offset: int = 0) -> str:
    """What a node has written to its log since a byte offset."""
    try:
        with open(node.log, "rb") as file:
            file.seek(offset)
            return file.read().decode(errors="replace")
    except FileNotFoundError:
        return ""


def _did_not_start(node: SandboxNode, code: int, said: str) -> SandboxError:
    """The error for a node that ended with `code` before it was ready."""
    if code == node_script.NO_LIBRARY:
        variable = node_script.LIBRARY_VARIABLE
        if named := os.environ.get(variable):
            return SandboxError(
                f"libdqlite cannot be loaded from {named}, which {variable} names",
                advice=f"Correct the variable, or unset it to use {node_script.LIBRARY}.",
            )
        return SandboxError("libdqlite is not installed", advice="Install it: apt-get install libdqlite0")
    if code == node_script.PORT_TAKEN:
        return PortTaken(int(node.address.rpartition(":")[2]))
    lines = said.strip().splitlines()
    reason = lines[-1].removeprefix("error: ") if lines else f"it ended with code {code}"
    return SandboxError(f"node {node.number} did not start: {reason}")


def _there_is_one(directory: str) -> SandboxError:
    return SandboxError(
        f"there is a sandbox in {directory} already",
        advice=f"To see it: {sandbox_command('status', directory)}\nTo remove it: {sandbox_command('down', directory)}",
    )


def _no_sandbox_in(directory: str, error: OSError) -> SandboxError:
    return SandboxError(f"no sandbox can be made in {directory}: {reason_of(error)}")
