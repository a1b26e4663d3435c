"""Start the nodes of a sandbox, wait until they are ready, and explain why one is not."""

import os
from collections.abc import Callable, Iterable
from functools import partial

from ..config.sandbox_file import SandboxNode, SandboxRecord
from ..errors.classes import SandboxError
from ..system.deadline import Deadline
from . import node as node_script
from . import processes
from .forming import PortTaken, check_ports

START_LIMIT_SECONDS = 30.0  # a limit for a machine in trouble. A node starts in 0.1 s
_POLL_SECONDS = 0.003
_PORT_RELEASE_SECONDS = 2.0  # seconds for which a node that has ended may still hold its port


def start_nodes(sandbox: SandboxRecord, nodes: Iterable[SandboxNode]) -> None:
    """Start nodes in parallel, and wait until all accept connections. Raises SandboxError, OSError."""
    started = []
    for node in nodes:
        offset = node.log.stat().st_size if node.log.exists() else 0  # the log has the "ready" of earlier starts
        pid = processes.spawn(_command(sandbox, node), str(node.log))
        started.append((node, pid, offset))
    for node, pid, offset in started:
        problem = f"node {node.number} did not start within {START_LIMIT_SECONDS:g} s; its log is {node.log}"
        wait_until(partial(_is_ready, node, pid, offset), problem)


def _command(sandbox: SandboxRecord, node: SandboxNode) -> list[str]:
    """The command line that runs a node. Its number serves as its failure domain."""
    words = [*sandbox.launcher, *processes.interpreter(processes.SCRIPT)]
    words += [str(node.id), node.address, node.home, str(sandbox.latency_ms), str(node.number)]
    if sandbox.tls:
        words += [sandbox.cert, sandbox.key]
    return words


def _is_ready(node: SandboxNode, pid: int, offset: int) -> bool:
    """Whether the node has said that it accepts connections. Raises SandboxError if it has ended instead."""
    if "ready\n" in log_of(node, offset):
        return True
    code = processes.exit_code(pid)
    if code is not None:
        raise _did_not_start(node, code, log_of(node, offset))  # read again, because it may have written more
    return False


def wait_until(condition: Callable[[], object], problem: str) -> None:
    """Wait for a condition. Raises SandboxError with the text `problem` after START_LIMIT_SECONDS."""
    deadline = Deadline(START_LIMIT_SECONDS)
    while not condition():
        if not deadline.pause(_POLL_SECONDS):
            raise SandboxError(problem)


def wait_for_port(port: int) -> None:
    """Wait for a port that a node which just ended may still hold. Raises PortTaken."""
    deadline = Deadline(_PORT_RELEASE_SECONDS)
    while True:
        try:
            return check_ports([port])
        except PortTaken:
            if not deadline.pause(_POLL_SECONDS):
                raise


def log_of(node: SandboxNode, offset: int = 0) -> str:
    """What a node has written to its log since a byte offset."""
    try:
        with open(node.log, "rb") as file:
            file.seek(offset)
            return file.read().decode(errors="replace")
    except FileNotFoundError:
        return ""


def _did_not_start(node: SandboxNode, code: int, output: str) -> SandboxError:
    """The error for a node that ended with `code` before it was ready."""
    if code == node_script.EXIT_NO_LIBRARY:
        variable = node_script.LIBRARY_VARIABLE
        if named := os.environ.get(variable):
            return SandboxError(
                f"libdqlite cannot be loaded from {named}, which {variable} names",
                advice="Correct the variable, or unset it to use this machine's libdqlite.",
            )
        return SandboxError(
            "libdqlite is not installed", advice=f"Install it:\n  apt-get install {node_script.PACKAGE}"
        )
    if code == node_script.EXIT_OLD_LIBRARY:
        return SandboxError(
            f"libdqlite is too old: the sandbox needs {node_script.OLDEST_RELEASE} or later",
            advice=f"Only the sandbox needs a newer libdqlite. Install {node_script.OLDEST_RELEASE} or later, or set "
            f"{node_script.LIBRARY_VARIABLE} to the path of such a library.",
        )
    if code == node_script.EXIT_PORT_TAKEN:
        return PortTaken(int(node.address.rpartition(":")[2]))
    reason = f"its process ended with code {code}"
    if lines := output.strip().splitlines():
        reason = lines[-1]
    return SandboxError(f"node {node.number} did not start: {reason}")
