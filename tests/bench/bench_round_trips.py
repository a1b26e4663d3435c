"""How many round trips a command needs on a cluster that is far away, beside go-dqlite's shell.

Run it by `./dev bench round_trips`, as root: the clients are in a network namespace of their own, where proxies stand
for the nodes, and pass everything on 0.1 s later. Connecting costs a round trip, too. The nodes are near each other.

A drain of the leader is timed at 20 ms for a round trip, beside an earlier release. The proxies count its connections.
"""

import shutil
import socket
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import monotonic, sleep

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import Client
from tests.bench import big
from tests.cli.program import ROOT
from tests.conftest import reserved_ports
from tests.partitions.switch import Namespace

DELAY = 0.1  # seconds in each direction, so that a busy machine hardly matters
DRAIN_DELAY = 0.01
RELEASE = "ec9dea1"
RUNS = 5
FAR_AWAY = Namespace()


class Far:
    """A proxy in the other namespace, at the address of a node that is here."""

    delay = 0.0

    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self._node = host, int(port)
        self.accepted = 0
        with FAR_AWAY.entered():
            self._listener = socket.create_server(self._node)
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            client = self._listener.accept()[0]
            self.accepted += 1
            server = socket.create_connection(self._node)
            for sock in client, server:
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # The kernel here accepts at once. A distant one would have taken a round trip until the client could send.
            begun = monotonic() + 2 * Far.delay
            threading.Thread(target=self._pass_on, args=(client, server, begun), daemon=True).start()
            threading.Thread(target=self._pass_on, args=(server, client, begun), daemon=True).start()

    def _pass_on(self, source: socket.socket, target: socket.socket, begun: float) -> None:
        """Send on what comes from the source, when its time has come."""
        waiting: deque[tuple[float, bytes]] = deque()
        ready = threading.Semaphore(0)

        def send() -> None:
            while True:
                ready.acquire()
                due, data = waiting.popleft()
                sleep(max(due - monotonic(), 0.0))
                try:
                    if not data:
                        target.shutdown(socket.SHUT_WR)
                        return
                    target.sendall(data)
                except OSError:
                    return

        threading.Thread(target=send, daemon=True).start()
        data = b"-"
        while data:
            try:
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
                data = source.recv(1 << 16)
            except OSError:
                data = b""
            waiting.append((max(monotonic(), begun) + Far.delay, data))
            ready.release()


def seconds(command: Sequence[str]) -> float:
    """The time that a command takes there."""
    begun = monotonic()
    with FAR_AWAY.entered():
        done = subprocess.run(command, check=False, input="", capture_output=True, text=True)
    if done.returncode or "rror" in done.stdout + done.stderr:
        raise SystemExit(f"{command}: {done.stdout}{done.stderr}")
    return monotonic() - begun


def round_trips(command: Sequence[str]) -> float:
    times = {}
    for Far.delay in (0.0, DELAY):
        times[Far.delay] = min(seconds(command) for _ in range(RUNS))
    return (times[DELAY] - times[0.0]) / (2 * DELAY)


def commands(addresses: Sequence[str], more: Sequence[str]) -> Iterator[tuple[str, list[str]]]:
    every, one = ",".join(addresses), addresses[0]
    shell = [big.PROGRAM, *more, "-s"]
    yield "SELECT", [*shell, every, "demo", "SELECT n FROM t"]
    yield "SELECT, one server named", [*shell, one, "demo", "SELECT n FROM t"]
    yield "SELECT --fresh", [*shell, every, "--fresh", "demo", "SELECT n FROM t"]
    yield "INSERT", [*shell, every, "demo", "INSERT INTO t VALUES (1)"]
    yield "nodes", [*shell, every, "nodes"]
    if not more and shutil.which("dqlite"):
        yield "SELECT by go-dqlite's shell", ["dqlite", "-s", every, "demo", "SELECT n FROM t"]
        yield "INSERT by go-dqlite's shell", ["dqlite", "-s", every, "demo", "INSERT INTO t VALUES (1)"]


def drain(tree: Path, cluster: Sandbox, proxies: Sequence[Far], more: Sequence[str]) -> tuple[int, float]:
    """The connections and seconds of a drain by the dqshell in `tree`, which has yet to look for the database."""
    with Client(cluster, cluster.addresses[0]) as client:
        leader = client.leader()
    with TemporaryDirectory() as home:
        shell = ["env", "-C", str(tree), f"XDG_STATE_HOME={home}", f"XDG_CACHE_HOME={home}", "DQSHELL_DATABASE=demo"]
        shell += [sys.executable, "-m", "dqshell", *more, "-s", ",".join(cluster.addresses)]
        before = sum(proxy.accepted for proxy in proxies)
        took = seconds([*shell, "drain", "--yes", leader])
        connections = sum(proxy.accepted for proxy in proxies) - before
        seconds([*shell, "weight", leader, "0"])
    return connections, took


def compare_drains(release: Path, cluster: Sandbox, proxies: Sequence[Far], more: Sequence[str]) -> None:
    Far.delay = DRAIN_DELAY
    runs = [(*drain(ROOT, cluster, proxies, more), *drain(release, cluster, proxies, more)) for _ in range(RUNS)]
    count, took, old_count, old_took = map(median, zip(*runs, strict=True))
    what = "drain, TLS" if more else "drain"
    print(f"{what + ', connections':34} {count:5}, {RELEASE} {old_count}")
    print(
        f"{what + ', at 20 ms':34} {took:5.2f} s, {RELEASE} {old_took:.2f} s, ratio {took / old_took:.2f}", flush=True
    )


def main() -> None:
    with ExitStack() as stack:
        release = stack.enter_context(TemporaryDirectory())
        big.unpack_release(RELEASE, release)
        FAR_AWAY.run("ip", "-batch", "-", lines=["link set lo up"])
        for tls in (False, True):
            port = stack.enter_context(reserved_ports())
            cluster = stack.enter_context(Sandbox.private(3, port=port, latency_ms=300, tls=tls))
            with Session(cluster.addresses, "demo", network=cluster.network, create=True) as session:
                session.run("CREATE TABLE t (n)")
            proxies = [Far(address) for address in cluster.addresses]
            more = ("--cert", str(cluster.cert), "--key", str(cluster.key)) if tls else ()
            for what, command in commands(cluster.addresses, more):
                print(f"{what + ', TLS' * tls:34} {round_trips(command):5.1f} round trips", flush=True)
            compare_drains(Path(release), cluster, proxies, more)


if __name__ == "__main__":
    main()
