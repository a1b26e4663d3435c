"""Nodes that can be cut off from each other, while we still reach all of them: each in a network namespace of its own.

That takes the rights of an administrator, and iproute2.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from dqshell.driver import Network
from dqshell.sandbox.forming import form

_NODE = Path(__file__).parents[2] / "dqshell/sandbox/node.py"
# One of the 512 networks for tests (RFC 2544), so that runs at the same time do not meet, nor one that was killed.
_NETWORK = f"198.{18 + os.getpid() % 2}.{os.getpid() // 2 % 256}"


def _ip(*words: str, check: bool = True) -> bool:
    done = subprocess.run(["ip", *words], check=False, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if check and done.returncode:
        raise OSError(f"ip {' '.join(words)}: {done.stderr}")
    return done.returncode == 0


class Islands:
    """Three voters. `addresses`: theirs, in order."""

    def __init__(self) -> None:
        self.names = [f"dqshell{os.getpid()}-{number}" for number in range(3)]
        self.hosts = [f"{_NETWORK}.{number + 1}" for number in range(3)]
        self.addresses = [f"{host}:9001" for host in self.hosts]

    def cut(self, address: str) -> None:
        """Nothing that this node says reaches the others any more."""
        self._route("add", address)

    def isolate(self, address: str) -> None:
        """As `cut`, and nothing that the others say reaches this node any more."""
        self.cut(address)
        own = self.addresses.index(address)
        for name in self.names:
            if name != self.names[own]:
                _ip("netns", "exec", name, "ip", "route", "add", "blackhole", f"{self.hosts[own]}/32")

    def join(self, address: str) -> None:
        """All is as it was."""
        self._route("del", address)

    def _route(self, change: str, address: str) -> None:
        own = self.addresses.index(address)
        for other in self.hosts:
            if other != self.hosts[own]:
                _ip("netns", "exec", self.names[own], "ip", "route", change, "blackhole", f"{other}/32")


def can_be_had() -> bool:
    """Whether this machine lets us have them."""
    if os.geteuid() != 0 or shutil.which("ip") is None:
        return False
    name = f"dqshell{os.getpid()}-try"
    if not _ip("netns", "add", name, check=False):
        return False
    try:
        return _ip("netns", "exec", name, "true", check=False)  # it mounts /sys anew, which fails in a chroot
    finally:
        _ip("netns", "del", name)


@contextmanager
def running(directory: Path, *latencies_ms: int) -> Iterator[Islands]:
    """Give one latency for all nodes, or one for each."""
    islands = Islands()
    bridge = f"dqs{os.getpid()}"
    with ExitStack() as stack:
        _ip("link", "add", "name", bridge, "type", "bridge")
        stack.callback(_ip, "link", "del", bridge, check=False)
        _ip("addr", "add", f"{_NETWORK}.254/24", "dev", bridge)
        _ip("link", "set", bridge, "up")
        for number, (name, host) in enumerate(zip(islands.names, islands.hosts, strict=True)):
            _ip("netns", "add", name)
            stack.callback(_ip, "netns", "del", name, check=False)
            outside, inside = f"{bridge}o{number}", f"{bridge}i{number}"
            _ip("link", "add", outside, "type", "veth", "peer", "name", inside)
            _ip("link", "set", outside, "master", bridge, "up")
            _ip("link", "set", inside, "netns", name)
            for words in ("link set lo up", f"addr add {host}/24 dev {inside}", f"link set {inside} up"):
                _ip("netns", "exec", name, "ip", *words.split())
            home = directory / str(number)
            home.mkdir()
            latency_ms = latencies_ms[number % len(latencies_ms)]
            node = [sys.executable, "-IS", str(_NODE), str(number + 1), f"{host}:9001", str(home), str(latency_ms), "1"]
            process = subprocess.Popen(
                ["ip", "netns", "exec", name, *node], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
            )
            stack.callback(_end, process)
            assert process.stdout is not None
            assert process.stdout.readline() == "ready\n"
        form({number + 1: address for number, address in enumerate(islands.addresses)}, Network(5.0))
        yield islands


def _end(process: subprocess.Popen[str]) -> None:
    process.kill()
    process.communicate()
