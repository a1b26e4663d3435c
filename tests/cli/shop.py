"""A cluster with a database that dqshell has never seen. A bare client plays the application, and the referee."""

import json
import resource
import secrets
import shlex
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from dqshell.config.sandbox_file import SandboxNode
from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import BUSY, DESCRIBE, VOTER, Client, Failure, Row
from tests.cli.program import Finished, within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.driver.nodes import wait_until
from tests.screens.commands import command_in

BRIEFLY = "--wait", "2", "--timeout", "2"


def counting(rows: int) -> str:
    return f"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {rows})"


ENDLESS = f"{counting(10**15)} SELECT count(*) FROM c"


class Shop:
    """Nodes are named by their addresses. `leader` and `followers` are the voters as they were at the start."""

    def __init__(self, cluster: Sandbox) -> None:
        self.cluster = cluster
        self.servers = "-s", ",".join(cluster.addresses)
        self.write("CREATE TABLE t (v, filler)")
        self.leader = self.leader_now()
        voters = [address for address, role in self.roles().items() if role == VOTER]
        self.followers = [address for address in voters if address != self.leader]

    def run(self, *words: str, **variables: str) -> Finished:
        return within(*self.servers, *words, **variables)

    def follow(self, hint: str, containing: str, *more: str) -> Finished:
        """Type the command of a hint."""
        return within(*shlex.split(command_in(hint, containing))[1:], *more, DQSHELL_SERVERS=self.servers[1])

    def health(self, *words: str) -> dict[str, object]:
        [row] = json.loads(self.run("health", "-f", "json", *words).stdout)
        return dict(row)

    def number(self, address: str) -> int:
        return self.cluster.addresses.index(address) + 1

    def kill(self, address: str) -> None:
        self.cluster.kill(self.number(address))

    def start(self, address: str) -> None:
        """A voter is waited for until it knows a leader. The other roles may name none."""

        def knows_leader() -> bool:
            with Client(self.cluster, address) as client:
                return bool(client.leader()) or client.roles()[self.cluster.nodes[self.number(address) - 1].id] != VOTER

        self.cluster.start(self.number(address))
        wait_until(knows_leader, f"{address} finds no leader")

    def restart(self, address: str) -> None:
        self.kill(address)
        self.start(address)

    def fill_disk(self, address: str) -> None:
        """The node goes on answering, but stores nothing until its restart."""
        self._await_stored(address)  # libdqlite may not survive a failed write with others queued behind it
        pid = self.cluster.status()[self.number(address) - 1].pid
        assert pid is not None
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
        self.write("PRAGMA user_version = 1")

    def _await_stored(self, address: str) -> None:
        """Wait until the node has all earlier writes on its disk, which a new value in its log shows."""
        value = secrets.randbits(30) | 1 << 30
        self.write(f"PRAGMA user_version = {value}")
        home = Path(self.cluster.nodes[self.number(address) - 1].home)

        def has_value() -> bool:
            with suppress(FileNotFoundError):  # a segment is renamed when it is closed
                return any(value.to_bytes(4, "big") in file.read_bytes() for file in home.glob("*-*"))
            return False

        wait_until(has_value, f"{address} does not store the latest write")

    def leader_now(self) -> str:
        return check.leader(self.cluster).address

    def roles(self) -> dict[str, int]:
        """The leader's list. A member that is no node of the cluster has its id in place of an address."""
        addresses = {node.id: node.address for node in self.cluster.nodes}
        with Client(self.cluster, self.leader_now()) as client:
            return {addresses.get(id, str(id)): role for id, role in client.roles().items()}

    def is_marked(self, address: str) -> bool:
        """Whether the node is drained, or marked for a restart. Both markers are weights."""
        with Client(self.cluster, address) as client:
            answer = client.ask(DESCRIBE, 0)
        answer.number()  # the failure domain
        return answer.number() != 0

    def client(self) -> Client:
        return Client(self.cluster, self.leader_now(), "shop", timeout=120.0)

    def write(self, sql: str = "INSERT INTO t (v) VALUES (1)") -> None:
        wait_until(lambda: self._gets_lock(sql), "the database stays locked")

    @contextmanager
    def transaction(self) -> Iterator[Client]:
        """A client that holds the write lock, and has inserted the value 7."""
        with self.client() as client:
            client.execute("BEGIN IMMEDIATE")
            client.execute("INSERT INTO t (v) VALUES (7)")
            yield client

    def is_locked(self) -> bool:
        return not self._gets_lock("BEGIN IMMEDIATE; ROLLBACK")

    def _gets_lock(self, sql: str) -> bool:
        with self.client() as client:
            try:
                client.execute(sql)
            except Failure as error:
                if error.code != BUSY:
                    raise
                return False
        return True

    def agreed(self, query: str = "SELECT v FROM t ORDER BY v") -> list[Row]:
        """The result of a query, which each voter must give when it leads, the present leader first."""
        first, roles = self.leader_now(), self.roles()
        voters = [node for node in self.cluster.nodes if roles.get(node.address) == VOTER]
        results = {}
        for node in sorted(voters, key=lambda node: node.address != first):

            def ask(node: SandboxNode = node) -> list[Row]:
                check.transfer(self.cluster, node)
                with Client(self.cluster, node.address, "shop") as client:
                    for version in 2, 3:
                        client.execute(f"PRAGMA user_version = {version}")
                    return client.query(query)

            results[node.address] = check.persist(self.cluster, ask, f"let {node.address} lead")
        assert results == dict.fromkeys(results, results[first])
        return results[first]


@pytest.fixture
def shop(fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shop:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return Shop(fresh_cluster(latency_ms=STEADY_LATENCY_MS))
