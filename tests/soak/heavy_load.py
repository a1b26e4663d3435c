"""Bare clients that make a handover dangerous: large writes in one or two databases, and long queries."""

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import count, pairwise
from random import Random

from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import BUSY, Client, Failure

type Step = Callable[[Random, Client], None]

DATABASES = FIRST, SECOND = "first", "second"

_PAGES = 1500  # in each large write, which is 6 MB
_OWN_PAGES = 200  # each large write also changes one of these, so that the next ones do not cover its traces
_SLOWEST_WRITE_SECONDS = 0.2
_LONGEST_QUERY_SECONDS = 1.2  # up to 1.18.2, a query that outlasts the election timeout deposes the leader by itself


def _numbers(last: int) -> str:
    return f"WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < {last})"


def create_tables(cluster: Sandbox) -> None:
    """The large table is that of `check.compare_voters`, and has one row in each page."""

    def create(client: Client) -> None:
        client.execute("CREATE TABLE IF NOT EXISTS small(id INTEGER PRIMARY KEY, n)")
        client.execute(f"CREATE TABLE IF NOT EXISTS {check.TABLE}(id INTEGER PRIMARY KEY, n, pad)")
        client.execute(f"{_numbers(_PAGES + _OWN_PAGES)} REPLACE INTO {check.TABLE} SELECT i, 2, zeroblob(4000) FROM c")

    for database in DATABASES:
        check.on_leader(cluster, database, create, "create the tables")


def write_a_row(client: Client) -> None:
    client.execute("REPLACE INTO small VALUES (1, random())")


class HeavyLoad:
    """The clients work during a `with` block. `large_commits` counts their large writes that have succeeded.

    Each of the `databases` gets large writes. The first one also gets long queries, and a small write every 0.1 s.
    """

    def __init__(self, cluster: Sandbox, databases: Sequence[str], random: Random) -> None:
        self.large_commits = 0
        self._cluster = cluster
        self._ended = threading.Event()
        self._commits: list[float] = []  # when the first database took a write
        self._steps_per_second = check.on_leader(cluster, FIRST, _counting_speed, "count")
        clients: list[tuple[str, Step]] = [(FIRST, self._write_small), (FIRST, self._query)]
        clients += [(database, partial(self._write_large, database, count(3))) for database in databases]
        self._threads = [
            threading.Thread(target=self._follow_the_leader, args=[*client, Random(random.random())])
            for client in clients
        ]

    def __enter__(self) -> HeavyLoad:
        self._commits.append(time.monotonic())
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._commits.append(time.monotonic())
        self._ended.set()
        for thread in self._threads:
            thread.join()

    @property
    def pauses(self) -> list[float]:
        """The seconds from each commit in the first database to the next."""
        return [after - before for before, after in pairwise(sorted(self._commits))]

    def _follow_the_leader(self, database: str, step: Step, random: Random) -> None:
        """Connections are often new, because a leader that steps down ends the older ones first."""
        while not self._ended.wait(0.02):
            for node in self._cluster.nodes:
                if check.leads(self._cluster, node, timeout=0.3):
                    with suppress(Failure, OSError), Client(self._cluster, node.address, database) as client:
                        step(random, client)
                        while random.random() < 0.5 and not self._ended.is_set():
                            step(random, client)

    def _write_small(self, _: Random, client: Client) -> None:
        self._when_unlocked(partial(write_a_row, client))
        self._commits.append(time.monotonic())
        self._ended.wait(0.1)

    def _write_large(self, database: str, numbers: Iterator[int], random: Random, client: Client) -> None:
        number = next(numbers)
        rows = f"id <= {_PAGES} OR id = {_PAGES + 1 + number % _OWN_PAGES}"
        sql = f"UPDATE {check.TABLE} SET n = {number} WHERE ({rows}) AND ({self._slow(random, _SLOWEST_WRITE_SECONDS)})"
        if random.random() < 0.5:  # from 1.18.2 on, a later statement waits in the node, as those of LXD and Juju do
            sql = f"PRAGMA foreign_keys = 0; {sql}"
        self._when_unlocked(partial(client.execute, sql))
        self.large_commits += 1
        if database == FIRST:
            self._commits.append(time.monotonic())
        self._ended.wait(random.uniform(0.0, 1.0))

    def _query(self, random: Random, client: Client) -> None:
        client.query(self._slow(random, _LONGEST_QUERY_SECONDS))
        self._ended.wait(random.uniform(0.0, 2.0))

    def _slow(self, random: Random, most_seconds: float) -> str:
        return f"{_numbers(int(random.uniform(0.0, most_seconds) * self._steps_per_second))} SELECT count(*) FROM c"

    def _when_unlocked(self, write: Callable[[], object]) -> None:
        while True:
            try:
                write()
                return
            except Failure as failure:
                if failure.code != BUSY or self._ended.wait(0.005):
                    raise


def _counting_speed(client: Client) -> float:
    steps, begun = 500_000, time.monotonic()
    client.query(f"{_numbers(steps)} SELECT count(*) FROM c")
    return steps / (time.monotonic() - begun)
