"""The throw-away nodes of one provocation, its bare clients, and the ways to see harm."""

import os
import re
import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager

from dqshell.config.sandbox_file import SandboxNode
from dqshell.errors.classes import SandboxError
from dqshell.sandbox import processes
from dqshell.sandbox.local import LAUNCHER_VARIABLE, Sandbox
from tests import snapshots
from tests.aftermath import check
from tests.aftermath.client import Client, Failure
from tests.conftest import UNHURRIED_MS

DATABASE = "d"
WRITE = "INSERT INTO t(v) VALUES (1)"
ENDLESS = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s) SELECT count(*) FROM s"
SILENCE_SECONDS = 3.0  # an answer that takes milliseconds is taken never to come after this time

_DYING_SECONDS = 2.0  # a node's connections may end before its process does
_CAUSE = re.compile(r"Assertion|assert|free\(\)|alloc|corrupt")


class Seen(Exception):
    """The flaw has shown. The message is the evidence."""


def fill(pages: int, table: str = "t") -> str:
    """A statement that adds rows of a page each to a table with two columns."""
    numbers = f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {pages})"
    return f"{numbers} INSERT INTO {table} SELECT 2, zeroblob(4000) FROM s"


def refusal(request: Callable[[str], object], sql: str, *expected: str) -> str:
    """The message with which a statement fails, or "" if it works. A message without an `expected` text is raised."""
    try:
        request(sql)
    except Failure as failure:
        if not any(text in failure.message for text in expected):
            raise
        return failure.message
    return ""


def wait_for(condition: Callable[[], object], seconds: float = 30.0) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.02)
    return True


class Lab(ExitStack):
    """At the end of its block, the clients are closed, and the nodes are killed and removed."""

    cluster: Sandbox

    def __init__(self) -> None:
        super().__init__()
        self._killed: set[int] = set()

    def start(self, voters: int = 1, *, spares: int = 0, snapshot_after: int = 0) -> Sequence[SandboxNode]:
        """Start nodes, of which the first leads. By default, they take snapshots when libdqlite wants to."""
        words = snapshots.launcher(shlex.split(os.environ.get(LAUNCHER_VARIABLE, "")), snapshot_after, snapshot_after)
        self.cluster = self.enter_context(
            check.cluster_in_memory(voters, words, spares=spares, latency_ms=UNHURRIED_MS)
        )
        self.hand_over(self.cluster.nodes[0])
        return self.cluster.nodes

    def with_table(self, *statements: str, voters: int = 1, snapshot_after: int = 0) -> Client:
        """Start nodes, create the table t(v, b), and run the statements. Returns the connection that has done so."""
        self.start(voters, snapshot_after=snapshot_after)
        client = self.connect()
        for sql in "CREATE TABLE t(v, b)", *statements:
            client.execute(sql)
        return client

    def connect(self, database: str = DATABASE, *, node: SandboxNode | None = None, timeout: float = 20.0) -> Client:
        """A new connection, by default to the first node."""
        return self.enter_context(Client(self.cluster, (node or self.cluster.nodes[0]).address, database, timeout))

    def hand_over(self, node: SandboxNode) -> None:
        check.transfer(self.cluster, node)
        assert wait_for(lambda: check.leads(self.cluster, node)), f"node {node.number} does not lead"

    def kill(self, node: SandboxNode) -> None:
        self.cluster.kill(node.number)
        self._killed.add(node.number)

    def revive(self, node: SandboxNode) -> None:
        self.cluster.start(node.number)
        self._killed.remove(node.number)

    def problem_at_start(self) -> str:
        """Start the only node, which was killed. Returns why it does not start, or "" once it leads."""
        try:
            self.revive(self.cluster.nodes[0])
        except SandboxError as error:
            return error.message
        check.leader(self.cluster)
        return ""

    def answers(self) -> bool:
        """Whether the first node says in time who leads."""
        try:
            self.connect("", timeout=SILENCE_SECONDS).leader()
        except TimeoutError:
            return False
        return True

    @contextmanager
    def expecting_a_crash(self) -> Iterator[None]:
        """The crash of a node in this block is the flaw. Anywhere else, it means that the steps have failed."""
        self.demand_alive()
        try:
            yield
            self.connect("").leader()  # a node may crash just after its answer
        except OSError, check.Damage:
            if not wait_for(self._crash, _DYING_SECONDS):
                raise
        if crash := self._crash():
            raise Seen(crash)

    @contextmanager
    def expecting_harm(self) -> Iterator[None]:
        """As `expecting_a_crash`, but then the first node must also take writes, on an old and on a new connection."""
        other = self.connect(timeout=SILENCE_SECONDS)
        with self.expecting_a_crash():
            yield
            try:
                other.execute(WRITE)
                self.connect(timeout=SILENCE_SECONDS).execute(WRITE)
            except (Failure, TimeoutError) as error:
                raise Seen(f"another client's write fails: {error}") from error

    def demand_alive(self) -> None:
        crash = self._crash()
        assert not crash, crash

    def _crash(self) -> str:
        running = processes.find(self.cluster.directory)
        for node in self.cluster.nodes:
            if node.home not in running and node.number not in self._killed:
                return f"node {node.number} crashes{_cause(node)}"
        return ""


def _cause(node: SandboxNode) -> str:
    """A backtrace may follow the line that matters."""
    lines = node.log.read_text(errors="replace").rpartition("ready\n")[2].strip().splitlines()
    telling = [line for line in lines if _CAUSE.search(line)] or lines[-1:]
    return f": {telling[0].rpartition('src/')[2]}" if telling else " without a message"
