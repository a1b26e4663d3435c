"""A cluster as people run it, and what a bare client sees of it. Nothing here uses dqshell."""

import re
import signal
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from random import Random
from subprocess import Popen
from tempfile import TemporaryDirectory
from threading import Event
from uuid import uuid4

import pytest

from tests.aftermath.check import place_in_memory
from tests.aftermath.client import BUSY, VOTER, Client, Failure, Row
from tests.certificates import make
from tests.driver.nodes import wait_until
from tests.partitions.sites import CLIENT, NETWORK, PORT
from tests.partitions.switch import Switch
from tests.peers.conftest import GoNode, build_go_node
from tests.twin.application import in_background

DATABASE = "app"
STOCK_ROWS = 50_000  # of 1 KB each
HOSTS = {f"{NETWORK}.{number}:{PORT}": f"{NETWORK}.{number}" for number in (1, 2, 3)}  # by the address of their node
FIVE_HOSTS = {f"{NETWORK}.{number}:{PORT}": f"{NETWORK}.{number}" for number in (1, 2, 3, 4, 5)}
FAULTS = {"kill": signal.SIGKILL, "SIGTERM": signal.SIGTERM, "freeze": signal.SIGSTOP}
PATIENCE_SECONDS = 120.0

_SLOW_BYTES_A_SECOND = 1_500_000
_TORN_COMMIT = re.compile(
    r"open segment (?P<file>open-\d+): .* read data: short read: \d+ bytes instead of (?P<size>\d+)"
)


@contextmanager
def production_cluster(launcher: Sequence[str], hosts: Mapping[str, str] = HOSTS) -> Iterator[Cluster]:
    """A voter on each host, a database and three writers. The block runs on another machine of their own network."""
    with ExitStack() as stack:
        programs = Path(stack.enter_context(TemporaryDirectory()))  # a file system in memory may not run them
        home = Path(stack.enter_context(TemporaryDirectory(prefix="dqshell-production-", dir=place_in_memory())))
        pair = make(home, "cluster", "DNS:cluster", *(f"IP:{host}" for host in hosts.values()))
        switch = stack.enter_context(Switch([*hosts.values(), CLIENT], slow_rate=_SLOW_BYTES_A_SECOND))
        for machine in switch.machines.values():  # larger packets cost far less CPU
            machine.run("ip", "-batch", "-", lines=["link set eth0 gso_max_segs 20"])
        stack.enter_context(switch.machines[CLIENT].entered())
        node = GoNode(build_go_node(programs), pair, ["env", f"NODE_VOTERS={len(hosts)}", *launcher])
        cluster = Cluster(home, node, switch, hosts)
        stack.callback(cluster.kill_all)
        for address in hosts:
            cluster.start(address, join=list(cluster.processes)[:1])
        cluster.install()
        for _ in range(3):
            stack.enter_context(in_background(cluster.write_steadily))
        yield cluster


class Cluster:
    """Nodes of go-dqlite's app, with TLS and its defaults.

    down        the nodes that were stopped or frozen on purpose
    confirmed   the tags of the writers' rows in `events`, in the order of their commits
    waits       for each of these, when its writer began to try, and when the commit ended
    """

    tls = True

    def __init__(self, home: Path, node: GoNode, switch: Switch, hosts: Mapping[str, str]) -> None:
        self.hosts = hosts
        self.home = home
        self.switch = switch
        self.cert, self.key = node.pair
        self.processes: dict[str, Popen[bytes]] = {}
        self.directories = {address: home / f"node{number}" for number, address in enumerate(self.hosts, 1)}
        self.down: set[str] = set()
        self.confirmed: list[str] = []
        self.waits: list[tuple[float, float]] = []
        self._node = node

    def start(self, address: str, join: Sequence[str] = ()) -> None:
        with self.switch.machines[self.hosts[address]].entered():
            self.processes[address] = self._node.start(self.directories[address], address, join)
        self.down.discard(address)

    def stop(self, address: str, fault: str) -> None:
        self.down.add(address)
        self.processes[address].send_signal(FAULTS[fault])
        if fault != "freeze":
            self.processes[address].wait(PATIENCE_SECONDS)

    def kill_all(self) -> None:
        for address in self.processes:
            self.stop(address, "kill")

    def last_words(self, address: str) -> str:
        log = self.directories[address].with_suffix(".log").read_text()
        return f"{address} has ended with the code {self.processes[address].returncode}:\n{log[:3000]}"

    def mend(self) -> None:
        """End all faults, and wait until all nodes are voters and have caught up."""
        self.switch.heal()
        for process in self.processes.values():
            process.send_signal(signal.SIGCONT)
        self.down = {address for address in self.down if self.processes[address].poll() is not None}
        try:
            wait_until(self._is_mended, "the nodes do not catch up", PATIENCE_SECONDS)
        except AssertionError:
            self._show_state()
            raise

    def _show_state(self) -> None:
        """Print what tells why the cluster is not mended, because its files are deleted when the campaign ends."""
        with self._connect_to_leader() as client:
            print(f"{client.leader()} leads; roles: {client.roles()}")
        for address, directory in self.directories.items():
            files = sorted(file.name for file in directory.iterdir())
            print(address, *files, directory.with_suffix(".log").read_text()[-1500:], flush=True)

    def _is_mended(self) -> bool:
        for address, process in self.processes.items():
            if process.poll() is not None:
                if address not in self.down:  # as a frozen leader may when it wakes
                    print(self.last_words(address))
                self._restart(address)
        # No request tells how far a follower is, so look for a new value in its log.
        mark = uuid4().hex
        self.execute(f"REPLACE INTO marker VALUES (1, '{mark}')")
        time.sleep(0.3)
        with suppress(Failure, OSError), self._connect_to_leader() as client:
            return set(client.roles().values()) == {VOTER} and all(
                any(mark.encode() in segment.read_bytes() for segment in directory.glob("open-*"))
                for directory in self.directories.values()
            )
        return False

    def _restart(self, address: str) -> None:
        """No release starts after a kill in the write of a commit of more than 8 MB, until its segment gets zeros."""
        directory = self.directories[address]
        try:
            self.start(address)
        except pytest.skip.Exception:
            torn = _TORN_COMMIT.search(directory.with_suffix(".log").read_text())
            if not torn:
                raise
            print(f"{address} was killed while it wrote a large commit: {torn[0]}", flush=True)
            with (directory / torn["file"]).open("ab") as segment:
                segment.write(bytes(int(torn["size"])))
            self.start(address)

    def leader(self) -> str:
        """Wait for a node that says that it leads."""
        end = time.monotonic() + PATIENCE_SECONDS
        while time.monotonic() < end:
            for address in self.hosts.keys() - self.down:
                with suppress(Failure, OSError), Client(self, address, timeout=2.0) as client:
                    if client.leader() == address:
                        return address
            time.sleep(0.2)
        raise TimeoutError("no node leads")

    def _connect_to_leader(self, timeout: float = 20.0) -> Client:
        return Client(self, self.leader(), DATABASE, timeout)

    def _persist(self, step: Callable[[Client], list[Row] | None]) -> list[Row]:
        end = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                with self._connect_to_leader() as client:
                    return step(client) or []
            except Failure, OSError:
                if time.monotonic() > end:
                    raise
                time.sleep(0.03)

    def execute(self, sql: str) -> None:
        """Repeat SQL until it succeeds. It must be harmless to apply it twice."""
        self._persist(lambda client: client.execute(sql))

    def query(self, sql: str) -> list[Row]:
        return self._persist(lambda client: client.query(sql))

    def tags(self) -> list[str]:
        """The tags in `events`. After a commit, no earlier write can still arrive."""
        self.execute("REPLACE INTO marker VALUES (1, random())")
        return [str(tag) for (tag,) in self.query("SELECT tag FROM events")]

    def install(self) -> None:
        """`events` has no unique key, so that a repeated write shows."""
        self.execute("""CREATE TABLE IF NOT EXISTS marker (id INTEGER PRIMARY KEY, mark);
            CREATE TABLE IF NOT EXISTS stock (id INTEGER PRIMARY KEY, content BLOB);
            DROP TABLE IF EXISTS events;
            CREATE TABLE events (tag TEXT, created_at DATETIME DEFAULT CURRENT_TIMESTAMP);
            ALTER TABLE events ADD is_done BOOLEAN""")
        self.write_stock(STOCK_ROWS)
        self.execute("ANALYZE")

    def write_stock(self, rows: int) -> None:
        for first in range(0, rows, 1000):
            self.execute(f"""WITH RECURSIVE s(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < 999)
                REPLACE INTO stock SELECT {first} + i, randomblob(1000) FROM s""")

    def write_steadily(self, ended: Event) -> None:
        """Commit about six transactions a second, each of which holds the write lock for 20 ms."""
        random, since = Random(), time.monotonic()
        while not ended.wait(0.05):
            with suppress(Failure, OSError), self._connect_to_leader(timeout=3.0) as client:
                while not ended.wait(0.02):
                    try:
                        client.execute("BEGIN IMMEDIATE")
                    except Failure as failure:
                        if failure.code == BUSY:
                            continue
                        raise
                    tag = uuid4().hex
                    client.execute(f"INSERT INTO events (tag) VALUES ('{tag}')")
                    time.sleep(0.02)
                    client.execute("COMMIT")
                    self.confirmed.append(tag)
                    self.waits.append((since, time.monotonic()))
                    ended.wait(random.uniform(0.0, 0.24))
                    since = time.monotonic()
