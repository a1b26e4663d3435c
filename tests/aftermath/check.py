"""Find out whether something has harmed a cluster in a way that shows only later.

    with running_cluster() as cluster:
        ...                        # anything, in the database "shop"
        check(cluster, "shop")     # raises Damage

A reader that was left behind ends its node only after 8,200 written pages and a new connection. From 1.18.8 on, the
node lives, but its WAL never gets shorter. A commit that stayed in the copy of a former leader shows only when that
node leads again. So the check brings all of that about.

It avoids the servers' other flaws. It reads with SQL, because DUMP may crash a node. It uses no second database. It
does not write during a transfer, and each leader commits twice before the next one begins. Only a machine so busy that
the leader is lost during one of the check's own commits can make it cause the harm that it reports.
"""

import os
import shlex
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any

from dqshell.config.sandbox_file import SandboxNode
from dqshell.sandbox import processes
from dqshell.sandbox.local import LAUNCHER_VARIABLE, Sandbox
from tests import snapshots
from tests.conftest import UNHURRIED_MS, reserved_ports

from .client import ADD, ASSIGN, TRANSFER, VOTER, WEIGHT, Client, Failure

TABLE = "aftermath"  # the check's own, which stays in the database
STOPPED = "stopped"  # the last words of a node that has ended in an orderly way
PAGES = 10_000
_PAGES_AT_ONCE = 500
_CHECKPOINT_WAIT = 10.0  # seconds; a snapshot or a short query may hold a checkpoint up
_SNAPSHOT_AFTER = 128  # changes; as many stay in the log
_SNAPSHOT_OVERDUE = 2048  # changes; twice as many as libdqlite waits for by itself
_PATIENCE = 30.0  # seconds for each step, in which a busy machine may also cost an election
_MEMORY = "/dev/shm"


class Damage(AssertionError):
    """The cluster is not sound."""


def running_cluster(*, tls: bool = False, latency_ms: int = UNHURRIED_MS) -> AbstractContextManager[Sandbox]:
    """Three voters on which the check is quick, because they take snapshots often.

    The check also works on other sandboxes, but for those on 1.17.0 to 1.18.1, which postpone snapshots.
    """
    launcher = snapshots.launcher(shlex.split(os.environ.get(LAUNCHER_VARIABLE, "")), _SNAPSHOT_AFTER, _SNAPSHOT_AFTER)
    return cluster_in_memory(3, launcher, latency_ms=latency_ms, tls=tls)


def place_in_memory() -> str | None:
    """Where temporary directories are in memory, if there is room."""
    has_room = os.access(_MEMORY, os.W_OK) and shutil.disk_usage(_MEMORY).free > 2 << 30
    return _MEMORY if has_room else None


@contextmanager
def cluster_in_memory(voters: int, launcher: Sequence[str], **options: Any) -> Iterator[Sandbox]:
    """A sandbox that has its files in memory if there is room. The options are those of `Sandbox.create`."""
    directory = os.path.realpath(tempfile.mkdtemp(prefix="dqshell-sandbox-", dir=place_in_memory()))
    janitor = processes.Janitor(directory)
    try:
        with (
            reserved_ports() as port,
            Sandbox.create(directory, voters, port=port, launcher=launcher, **options) as cluster,
        ):
            yield cluster
    finally:
        janitor.dismiss()


def check(cluster: Sandbox, database: str) -> None:
    """Raise Damage unless all nodes stay alive, and all voters are writable, equal and sound. Nobody else may write."""
    write_pages(cluster, database)
    _take_snapshots(cluster, database)
    compare_voters(cluster, database)


def compare_voters(cluster: Sandbox, database: str) -> None:
    """The last step of `check`, which can be repeated after it: let each voter lead, read and write."""
    roles = on_leader(cluster, "", Client.roles, "list the members")
    first = leader(cluster)
    voters = sorted((node for node in cluster.nodes if roles.get(node.id) == VOTER), key=lambda node: node is not first)
    contents = {node.address: _examine(cluster, database, node) for node in voters}
    for address, tables in contents.items():
        if different := {name for name, _ in tables.items() ^ contents[first.address].items()}:
            raise Damage(f"{address} and {first.address} differ in {', '.join(sorted(different))}")
    demand_alive(cluster)


def write_pages(cluster: Sandbox, database: str) -> None:
    """Write PAGES pages, and then use a new connection. Raises Damage."""

    def prepare(client: Client) -> None:
        numbers = f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {_PAGES_AT_ONCE})"
        client.execute(f"CREATE TABLE IF NOT EXISTS {TABLE}(id INTEGER PRIMARY KEY, n, pad)")
        client.execute(f"{numbers} INSERT OR IGNORE INTO {TABLE} SELECT i, 2, zeroblob(4000) FROM s")  # a page each

    def write(client: Client) -> None:
        prepare(client)
        for _ in range(PAGES // _PAGES_AT_ONCE):
            client.execute(f"UPDATE {TABLE} SET n = n + 1")

    on_leader(cluster, database, write, "write")
    on_leader(cluster, database, _write_a_page, "write on a new connection")
    deadline = time.monotonic() + _CHECKPOINT_WAIT
    while wal_pages(cluster, node := leader(cluster)) >= PAGES:
        if time.monotonic() > deadline:
            raise Damage(f"{node.address} makes no checkpoint, so a reader is left on it")
        time.sleep(0.1)
        on_leader(cluster, database, _write_a_page, "write until a checkpoint")


def wal_pages(cluster: Sandbox, node: SandboxNode) -> int:
    """The length of a node's longest WAL; 0 for the releases that keep the WAL's index in ordinary memory.

    No request tells it. It is the number mxFrame in the header of that index, which is a file in memory.
    """
    lengths = [0]
    for descriptor in Path(f"/proc/{processes.find(cluster.directory).get(node.home)}/fd").glob("*"):
        with suppress(OSError):  # it was closed meanwhile
            if "memfd:dqlite-shm" in os.readlink(descriptor):
                with descriptor.open("rb") as index:
                    lengths.append(int.from_bytes(index.read(20)[16:], sys.byteorder))
    return max(lengths)


def _write_a_page(client: Client) -> None:
    client.execute(f"UPDATE {TABLE} SET n = n + 1 WHERE id = 1")


def _take_snapshots(cluster: Sandbox, database: str) -> None:
    def write(client: Client) -> None:
        roles = client.roles()
        waiting = {node: newest_snapshot(node) for node in cluster.nodes if roles.get(node.id) == VOTER}
        deadline = time.monotonic() + _PATIENCE
        written = 0
        while waiting := {node: index for node, index in waiting.items() if newest_snapshot(node) == index}:
            demand_alive(cluster)
            if time.monotonic() > deadline and written > _SNAPSHOT_OVERDUE:
                raise Damage(f"{' and '.join(node.address for node in waiting)} took no snapshot")
            for _ in range(32):
                _write_a_page(client)
                written += 1
            time.sleep(0.02)  # a snapshot is written in the background

    on_leader(cluster, database, write, "write until a snapshot")


def newest_snapshot(node: SandboxNode) -> int:
    """The last entry in a node's newest snapshot, whose name is snapshot-TERM-INDEX-TIME; or 0."""
    return max((int(path.name.split("-")[2]) for path in Path(node.home).glob("snapshot-*[0-9]")), default=0)


def _examine(cluster: Sandbox, database: str, node: SandboxNode) -> dict[str, int]:
    """Let a node lead, and demand that it is sound and writable. Returns a hash of each of its tables."""

    def examine() -> dict[str, int]:
        transfer(cluster, node)
        with Client(cluster, node.address, database) as client:
            if (found := client.query("PRAGMA integrity_check(3)")) != [("ok",)]:
                raise Damage(f"SQLite finds faults on {node.address}: {found}")
            names = [str(name) for (name,) in client.query("SELECT name FROM sqlite_master WHERE type = 'table'")]
            hashes = {name: _hash(client, name) for name in ["sqlite_master", *names]}
            # The second change takes the first one back, so that the next node is to have the same rows.
            client.execute(f"UPDATE {TABLE} SET n = -abs(n) WHERE id = 1")
            client.execute(f"UPDATE {TABLE} SET n = abs(n) WHERE id = 1")
            return hashes

    return persist(cluster, examine, f"let {node.address} lead, read and write")


def _hash(client: Client, table: str) -> int:
    # An expression has no declared type, on some of which servers crash.
    columns = [f"+{_quoted(str(row[1]))}" for row in client.query(f"PRAGMA table_info({_quoted(table)})")]
    if table == TABLE:
        columns = ["id", "abs(n)"]  # an election may come between the two changes of `_examine`
    return hash(tuple(client.query(f"SELECT {', '.join(columns)} FROM {_quoted(table)}")))


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def restart(cluster: Sandbox, node: SandboxNode) -> None:
    """Restart a node that may be stuck, or have ended."""
    if node.home in processes.find(cluster.directory):
        if leads(cluster, node):
            with suppress(Failure, OSError):  # it only saves the time of an election
                transfer(cluster, next(other for other in cluster.nodes if other is not node))
        cluster.kill(node.number)  # a node with a reader does not stop in an orderly way
    cluster.start(node.number)


def readmit(cluster: Sandbox) -> None:
    """Make all nodes voters, which takes back what commands such as `remove` and `drain` have done."""

    def assign(leader: Client) -> None:
        roles = leader.roles()
        for node in cluster.nodes:
            if node.id not in roles:
                leader.ask(ADD, node.id, node.address)
            if roles.get(node.id) != VOTER:
                leader.ask(ASSIGN, node.id, VOTER)
            with Client(cluster, node.address) as client:
                client.ask(WEIGHT, 0)

    on_leader(cluster, "", assign, "make all nodes voters again")


def transfer(cluster: Sandbox, node: SandboxNode) -> None:
    """Try once to make a node the leader. Raises Failure or OSError."""
    if (present := leader(cluster)) is not node:
        with Client(cluster, present.address) as client:
            client.ask(TRANSFER, node.id)


def leader(cluster: Sandbox, among: Sequence[SandboxNode] = ()) -> SandboxNode:
    """Wait for a node that says that it leads. Raises Damage."""
    deadline = time.monotonic() + _PATIENCE
    while time.monotonic() < deadline:
        for node in among or cluster.nodes:
            if leads(cluster, node):
                return node
        time.sleep(0.05)
    demand_alive(cluster)
    raise Damage(f"no node has led for {_PATIENCE:g} s")


def leads(cluster: Sandbox, node: SandboxNode, timeout: float = 2.0) -> bool:
    with suppress(OSError), Client(cluster, node.address, timeout=timeout) as client:
        return client.leader() == node.address
    return False


def on_leader[T](cluster: Sandbox, database: str, step: Callable[[Client], T], purpose: str) -> T:
    """Do something on a new connection to the leader, as `persist` does."""

    def connect_and_step() -> T:
        with Client(cluster, leader(cluster).address, database) as client:
            return step(client)

    return persist(cluster, connect_and_step, purpose)


def persist[T](cluster: Sandbox, step: Callable[[], T], purpose: str) -> T:
    """Try something until it works. Raises Damage if it does not, or if a node has ended."""
    deadline = time.monotonic() + _PATIENCE
    while True:
        demand_alive(cluster)
        try:
            return step()
        except (Failure, OSError) as error:
            if time.monotonic() > deadline:
                raise Damage(f"cannot {purpose}: {error}") from error
        time.sleep(0.05)


def demand_alive(cluster: Sandbox) -> None:
    """Raise Damage if a node has ended, unless it was stopped in an orderly way."""
    running = processes.find(cluster.directory)
    for node in cluster.nodes:
        if node.home not in running and last_words(node) != STOPPED:
            raise Damage(f"{node.address} has ended: {last_words(node)}")


def last_words(node: SandboxNode) -> str:
    """The last line that a node has logged since its start."""
    said = node.log.read_text(errors="replace").rpartition("ready\n")[2].strip().splitlines()
    return said[-1] if said else "its log gives no reason"
