"""An application that writes during a scene, and the check with which the scenes on a sandbox end."""

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager, suppress
from itertools import count
from typing import Any

from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import Sandbox
from dqshell.sandbox.starting import start_nodes
from tests.aftermath import check
from tests.aftermath.client import BUSY, Client, Failure

DATABASE = "app"
_PAUSE = 0.03  # seconds between two writes


@contextmanager
def in_background(work: Callable[[threading.Event], None]) -> Iterator[None]:
    """Run a function during a block. The event tells it to end."""
    ended = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(work, ended)
        try:
            yield
        finally:
            ended.set()
        future.result()


def repeating(
    cluster: Sandbox,
    database: str,
    step: Callable[[Client], object],
    *,
    pause: float = _PAUSE,
    timeout: float = 2.0,
    reconnects: bool = False,
) -> AbstractContextManager[None]:
    """Repeat a step during a block, on whichever node leads. `reconnects`: each time on a new connection."""

    def repeat(ended: threading.Event) -> None:
        while not ended.wait(_PAUSE):
            for node in cluster.nodes:
                if not check.leads(cluster, node, timeout=0.5):
                    continue
                with suppress(Failure, OSError), Client(cluster, node.address, database, timeout) as client:
                    while not ended.wait(pause):
                        step(client)
                        if reconnects:
                            break

    return in_background(repeat)


class Application:
    """Adds rows to the table `events` with a bare client, and remembers those that the cluster has confirmed.

    Its table `stock` has `pages` rows of a page each. Like most databases, this one has had a migration.
    """

    def __init__(self, cluster: Sandbox, pages: int) -> None:
        self._cluster = cluster
        self._pages = pages
        self._numbers = count(1)
        self._confirmed: set[int] = set()
        self.loaded: dict[str, int] = {}  # tables whose load was confirmed, and their numbers of rows
        self.install()

    def install(self) -> None:
        """Begin with new tables."""
        script = f"""DROP TABLE IF EXISTS events; DROP TABLE IF EXISTS stock;
            CREATE TABLE events(id INTEGER PRIMARY KEY); ALTER TABLE events ADD note;
            CREATE TABLE stock(id INTEGER PRIMARY KEY, n, pad);
            WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {self._pages})
            INSERT INTO stock SELECT i, 2, hex(zeroblob(1990)) FROM s"""
        self._confirmed.clear()
        check.on_leader(self._cluster, DATABASE, lambda client: client.execute(script), "make the tables")

    @contextmanager
    def writing(self) -> Iterator[None]:
        check.on_leader(self._cluster, DATABASE, self.write, "write before the scene")
        with self.repeating(self.write, timeout=20.0):
            yield

    def repeating(self, step: Callable[[Client], object], **options: Any) -> AbstractContextManager[None]:
        return repeating(self._cluster, DATABASE, step, **options)

    def write(self, client: Client) -> None:
        number = next(self._numbers)
        try:
            client.execute(f"INSERT INTO events VALUES ({number}, 'written')")
        except Failure as failure:
            if failure.code != BUSY:
                raise
        else:
            self._confirmed.add(number)

    def check_aftermath(self) -> None:
        """Raise Damage unless all nodes are sound after their next snapshot, and again after a restart."""
        check.readmit(self._cluster)
        check.check(self._cluster, DATABASE)
        self.check_restart()

    def check_restart(self) -> None:
        """Raise Damage unless all nodes start again, and have all that was confirmed."""
        cluster = self._cluster
        try:
            for node in cluster.nodes:  # all at once, so that none can mend another
                cluster.stop(node.number)
            start_nodes(cluster, cluster.nodes)
        except SandboxError as error:
            raise check.Damage(error.message) from error
        check.compare_voters(cluster, DATABASE)
        check.on_leader(cluster, DATABASE, self.check_confirmed, "read")

    def check_confirmed(self, client: Client) -> None:
        """Raise Damage unless the leader has all that was confirmed."""
        for table, expected in self.loaded.items():
            [(found,)] = client.query(f"SELECT count(*) FROM {table}")
            if found != expected:
                raise check.Damage(f"{expected} rows were loaded, but {table} has {found}")
        rows = client.query("SELECT id FROM events")
        if lost := self._confirmed - {number for (number,) in rows}:
            raise check.Damage(f"{len(lost)} of {len(self._confirmed)} confirmed writes are lost")
