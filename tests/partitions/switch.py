"""A network that loses packets: machines on one switch, with nftables on the switch.

Each machine, and the switch, is a network namespace. None has a route out, or any link to the real machine. The
namespaces have no names: the kernel removes them with the last process in them, however the tests end.
"""

import ctypes
import os
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path

_CLONE_NEWNET = 0x40000000
_OWN = "/proc/thread-self/ns/net"
_PATH = f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"
_ESTABLISHED = "01"  # in /proc/net/tcp

SLOW = 20_000  # bytes a second on a slow link
DELAY = 0.35  # seconds for each packet on a congested link
LARGE = 600  # bytes; longer packets are large

_libc = ctypes.CDLL(None, use_errno=True)


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


class Namespace:
    """A new network namespace."""

    def __init__(self) -> None:
        with _returning():
            _check(_libc.unshare(_CLONE_NEWNET))
            self._file = os.open(_OWN, os.O_RDONLY)
        self.path = f"/proc/{os.getpid()}/fd/{self._file}"

    @contextmanager
    def entered(self) -> Iterator[None]:
        """Move this thread into it. Sockets, threads and processes that it makes meanwhile stay there."""
        with _returning():
            _check(_libc.setns(self._file, _CLONE_NEWNET))
            yield

    def run(self, *words: str, lines: Iterable[str]) -> None:
        """Run a program in it, with these lines as its input. Raises OSError."""
        with self.entered():
            done = subprocess.run(
                words, input="\n".join([*lines, ""]), capture_output=True, text=True, env={"PATH": _PATH}, check=False
            )
        if done.returncode:
            raise OSError(f"{words[0]}: {done.stderr.strip()}")

    def close(self) -> None:
        os.close(self._file)


@contextmanager
def _returning() -> Iterator[None]:
    """Move this thread back into its present namespace at the end."""
    before = os.open(_OWN, os.O_RDONLY)
    try:
        yield
    finally:
        try:
            if not os.path.samestat(os.fstat(before), os.stat(_OWN)):
                _check(_libc.setns(before, _CLONE_NEWNET))
        finally:
            os.close(before)


class Switch:
    """Machines with these IPv4 addresses, all of one /24 network. Faults add up until `heal`. A context manager."""

    def __init__(self, hosts: Iterable[str], slow_rate: int = SLOW) -> None:
        self._slow_rate = slow_rate
        self.machines: dict[str, Namespace] = {}
        self._own = Namespace()
        try:
            for host in hosts:
                self.machines[host] = Namespace()
            self._wire()
        except BaseException:
            self.close()
            raise

    def _wire(self) -> None:
        links = ["link add name switch type bridge", "link set switch up"]
        queues = []
        for number, machine in enumerate(self.machines.values()):
            port = f"port{number}"
            links += [
                f"link add name {port} type veth peer name eth0 netns {machine.path}",
                f"link set {port} master switch up",
            ]
            # Only packets that a rule puts into the class 1:1 are slow.
            queues += [
                f"qdisc add dev {port} root handle 1: htb",
                f"class add dev {port} parent 1: classid 1:1 htb rate {self._slow_rate}bps quantum 1514",
                f"qdisc add dev {port} parent 1:1 pfifo limit 10",
            ]
        self._own.run("ip", "-batch", "-", lines=links)
        self._own.run("tc", "-batch", "-", lines=queues)
        self._nft("add table bridge faults", "add chain bridge faults passing { type filter hook forward priority 0; }")
        for host, machine in self.machines.items():
            # Without gso_max_segs, the switch would see packets of 64 KB.
            setup = ["link set lo up", f"addr add {host}/24 dev eth0", "link set eth0 gso_max_segs 1 up"]
            # BBR, the default of some kernels, keeps the pace of a slow link for up to a minute after `heal`.
            setup.append(f"route replace {host.rpartition('.')[0]}.0/24 dev eth0 congctl reno")
            machine.run("ip", "-batch", "-", lines=setup)

    def __enter__(self) -> Switch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        for namespace in (self._own, *self.machines.values()):
            namespace.close()

    def cut(self, one: str, other: str) -> None:
        """Drop all packets between two machines."""
        self.rule(f"{_between(one, other)} drop", f"{_between(other, one)} drop")

    def block(self, source: str, target: str, port: int) -> None:
        """Drop what `source` sends to one port of `target`, as a firewall does."""
        self.rule(f"{_between(source, target)} tcp dport {port} drop")

    def slow(self, source: str, target: str) -> None:
        """Limit what `source` sends to `target` to `slow_rate` bytes a second."""
        self.rule(f"{_between(source, target)} meta priority set 1:1")

    @contextmanager
    def congested(self, source: str, target: str) -> Iterator[None]:
        """Delay what `source` sends to `target` by about DELAY seconds, and lose nothing. The link stays `slow`.

        Not every kernel has netem, so the link's queue is kept filled with a fixed number of other packets.
        """
        self.slow(source, target)
        with self.machines[source].entered():
            near = socket.socket(type=socket.SOCK_DGRAM)
        with self.machines[target].entered():
            far = socket.socket(type=socket.SOCK_DGRAM)
        packet, ended = bytes(1400), threading.Event()

        def refill() -> None:
            while not ended.is_set():
                with suppress(TimeoutError):
                    near.send(far.recv(len(packet)))

        with near, far:
            far.bind((target, 0))
            far.settimeout(DELAY)
            near.connect(far.getsockname())
            for _ in range(round(DELAY * self._slow_rate / len(packet))):
                near.send(packet)
            thread = threading.Thread(target=refill)
            thread.start()
            try:
                yield
            finally:
                ended.set()
                thread.join()

    def drop_large(self, source: str, target: str) -> None:
        """Drop the large packets that `source` sends to `target`, as a link with a wrong MTU does."""
        self.rule(f"{_between(source, target)} ip length > {LARGE} drop")

    def drop_connections(self, source: str, target: str) -> int:
        """Drop all packets of the present connections between two machines, as a NAT that forgot them does.

        New connections work. Returns how many were dropped.
        """
        with self.machines[source].entered():
            table = [line.split() for line in Path("/proc/thread-self/net/tcp").read_text("ascii").splitlines()[1:]]
        ends = [(_endpoint(row[1]), _endpoint(row[2])) for row in table if row[3] == _ESTABLISHED]
        ports = [(own, other) for (_, own), (host, other) in ends if host == target]
        for own, other in ports:
            self.rule(
                f"{_between(source, target)} tcp sport {own} tcp dport {other} drop",
                f"{_between(target, source)} tcp sport {other} tcp dport {own} drop",
            )
        return len(ports)

    def heal(self) -> None:
        """End all faults."""
        self._nft("flush chain bridge faults passing")

    def rule(self, *rules: str) -> None:
        """Add rules of nftables for all packets that cross the switch."""
        self._nft(*(f"add rule bridge faults passing {rule}" for rule in rules))

    def _nft(self, *lines: str) -> None:
        self._own.run("nft", "-f", "-", lines=lines)


def _between(source: str, target: str) -> str:
    return f"ip saddr {source} ip daddr {target}"


def _endpoint(text: str) -> tuple[str, int]:
    """Read a host and a port as /proc/net/tcp has them."""
    host, port = text.split(":")
    return socket.inet_ntoa(socket.ntohl(int(host, 16)).to_bytes(4, "big")), int(port, 16)


@cache
def obstacle() -> str:
    """Why this machine cannot have such a network; "" if it can."""
    if os.geteuid() != 0:
        return "network namespaces need root"
    for program, package in (("ip", "iproute2"), ("tc", "iproute2"), ("nft", "nftables")):
        if shutil.which(program, path=_PATH) is None:
            return f"{program} is missing (apt-get install {package})"
    try:
        with Switch(["198.18.0.1"]) as switch:
            switch.slow("198.18.0.1", "198.18.0.2")
    except OSError as error:
        return f"this kernel or container has no network namespaces with a bridge and nftables: {error}"
    return ""
