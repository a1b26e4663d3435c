"""The scenes clients/SEED: one to four clients at once make large commits, read, and move the leadership.

Each is dqshell's command line or its library, and in the twin a bare client. A node is restarted if dqshell says so.
Besides the aftermath, the rows must agree with the outcomes that the clients were told.
"""

import shlex
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from random import Random

from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import BUSY, Client, Failure
from tests.aftermath.run import advised_nodes

from .application import DATABASE, Application
from .harm import counting_losses
from .releases import mixed_cluster
from .scene import Dqshell, Scene

_UPDATE = "UPDATE stock SET n = n + 1"
_ROWS = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 600) SELECT -i, random() FROM s"
_SCRIPTS = {
    "update": [_UPDATE],
    "transaction": ["BEGIN IMMEDIATE", _UPDATE, "SELECT sum(n) FROM stock", "COMMIT"],
    "small rows": [f"REPLACE INTO events {_ROWS}"],
    "read": ["SELECT * FROM stock"],
    "report": ["BEGIN", "SELECT sum(n) FROM stock", "SELECT * FROM stock LIMIT 500", "COMMIT"],
}
_WRITES = ["update", "update", "update", "transaction", "small rows"]
_MIXES = [_WRITES, [*_WRITES, "read", "report"], [*_WRITES, "read", "report", "transfer", "transfer"]]

_APPLIED, _UNKNOWN = 0, 5
_CODES = (0, 1, 3, 4, 5, 7, 124)  # clients get into each other's way
_LOCK_WAIT = 15.0  # seconds
_LATENCY_MS = 200  # so that a commit of 20 MB causes no election

_PROGRAM = f"""
import os, sys
from dqshell import driver, errors
try:
    with driver.Session(os.environ["DQSHELL_SERVERS"].split(","), "{DATABASE}") as session:
        for sql in sys.argv[1:]:
            list(session.run(sql).pages)
except errors.Error as error:
    print(f"error: {{error}}", error.advice, sep="\\n", file=sys.stderr)
    sys.exit(error.exit_code)
"""


@dataclass(frozen=True)
class Job:
    kind: str  # "transfer", or one of _SCRIPTS
    uses_library: bool


def scene(seed: int, release: str = "forky") -> Scene:
    chance = Random(seed)
    pages, kinds = chance.choice([300, 1200, 3000, 5000]), chance.choice(_MIXES)
    clients = [[Job(chance.choice(kinds), chance.random() < 0.3) for _ in range(3)] for _ in range(1 + seed % 4)]
    return Scene(f"clients/{seed}", partial(play, release, pages, clients), twins=3)


def play(release: str, pages: int, clients: list[list[Job]], dqshell: Dqshell | None) -> None:
    with mixed_cluster(release, release, release, latency_ms=_LATENCY_MS) as cluster, counting_losses(cluster):
        application = Application(cluster, pages)
        do = partial(_by_hand, cluster)
        if dqshell:
            dqshell.variables["DQSHELL_SERVERS"] = ",".join(cluster.addresses)
            dqshell.keeps_results = False
            do = partial(_with_dqshell, cluster, dqshell, threading.Lock())
        with application.writing(), ThreadPoolExecutor(len(clients)) as pool:
            done = list(pool.map(lambda jobs: [(job, do(job)) for job in jobs], clients))
        application.check_aftermath()
        _check_updates(cluster, [code for jobs in done for job, code in jobs if _UPDATE in _SCRIPTS.get(job.kind, ())])


def _with_dqshell(cluster: Sandbox, dqshell: Dqshell, restarting: threading.Lock, job: Job) -> int:
    if job.kind == "transfer":
        return dqshell.run(f"transfer --yes --database {DATABASE}", _CODES).code
    if job.uses_library:
        said = dqshell.python(["-c", _PROGRAM, *_SCRIPTS[job.kind]], _CODES)
    else:
        said = dqshell.run(shlex.join(["--yes", DATABASE, "; ".join(_SCRIPTS[job.kind])]), _CODES)
    for node in advised_nodes(cluster.nodes, said.text):
        with restarting:
            check.demand_alive(cluster)  # advice does not make up for a crash
            check.restart(cluster, node)
    return said.code


def _by_hand(cluster: Sandbox, job: Job) -> int:
    leader = check.leader(cluster)
    with suppress(Failure, OSError):
        if job.kind == "transfer":
            check.transfer(cluster, cluster.nodes[leader.number % len(cluster.nodes)])
        else:
            with Client(cluster, leader.address, DATABASE) as client:
                for sql in _SCRIPTS[job.kind]:
                    _run_when_unlocked(client, sql)
        return _APPLIED
    return _UNKNOWN


def _run_when_unlocked(client: Client, sql: str) -> object:
    deadline = time.monotonic() + _LOCK_WAIT
    while True:
        try:
            return client.query(sql) if sql.startswith("SELECT") else client.execute(sql)
        except Failure as failure:
            if failure.code != BUSY or time.monotonic() > deadline:
                raise
        time.sleep(0.02)


def _check_updates(cluster: Sandbox, codes: list[int]) -> None:
    """All rows must have had the same number of updates, and it must fit their outcomes."""
    rows = check.on_leader(cluster, DATABASE, lambda client: client.query("SELECT DISTINCT n - 2 FROM stock"), "read")
    counts = [count for (count,) in rows]
    applied, unknown = codes.count(_APPLIED), codes.count(_UNKNOWN)
    if len(counts) != 1 or counts[0] not in range(applied, applied + unknown + 1):
        raise check.Damage(f"{applied} updates were applied and {unknown} unknown, but the rows have had {counts}")
