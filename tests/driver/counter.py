"""Writers that count in one row, exactly once each time, on a cluster that is being broken: is the sum right?

    python -m tests.driver.counter --seconds 600 --writers 3 --seed 1

Each writer increments the same counter, by a statement by itself or in a transaction. What was not applied, it repeats;
what stays unknown, it counts apart. Nodes are killed, frozen and restarted meanwhile, and leadership is transferred.
"""

from __future__ import annotations

import argparse
import os
import random
import shlex
import sys
import threading
import time
from collections import Counter
from typing import TYPE_CHECKING

from dqshell.driver import Limits, Session
from dqshell.errors import Error, Outcome
from tests.conftest import LATENCY_MS, running_sandbox

from .nodes import Notices, mend
from .workload import BUSY, STEP, WAIT, Chaos

if TYPE_CHECKING:
    from dqshell.sandbox.local import Sandbox

DATABASE = "counter"
WAYS: tuple[list[tuple[str, tuple[int, ...]]], ...] = (
    [("UPDATE counter SET n = n + 1", ())],
    [("UPDATE counter SET n = n + ?", (1,))],
    [("UPDATE counter SET n = n + (SELECT ?)", (1,))],
    [("UPDATE counter SET n = n + (SELECT ? ORDER BY ?)", (1, 1))],  # two requests
    [("UPDATE counter SET n = n + 1 /* no end", ())],  # three
    [("BEGIN", ()), ("UPDATE counter SET n = n + 1", ()), ("COMMIT", ())],
    [("BEGIN IMMEDIATE", ()), ("SELECT n FROM counter", ()), ("UPDATE counter SET n = n + 1", ()), ("COMMIT", ())],
    [("SAVEPOINT a", ()), ("UPDATE counter SET n = n + 1", ()), ("RELEASE a", ())],
)


class Writer(Notices):
    """Counts until it is stopped. `done`: increments that were applied; `told`: how attempts ended; `problem`: what
    must not happen."""

    def __init__(self, addresses: list[str], rng: random.Random, stop: threading.Event) -> None:
        super().__init__()
        self.done = 0
        self.told: Counter[str] = Counter()
        self.problem = ""
        self._addresses = addresses
        self._rng = rng
        self._stop = stop
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _run(self) -> None:
        limits = Limits(step=STEP, wait=WAIT, busy=BUSY)
        try:
            with Session(self._addresses, DATABASE, limits=limits, listener=self, exactly_once=True) as session:
                while not self._stop.is_set():
                    self._increment(session, self._rng.choice(WAYS))
        except Exception as error:  # for whoever reads the report
            self.problem = repr(error)

    def _increment(self, session: Session, way: list[tuple[str, tuple[int, ...]]]) -> None:
        """Until it is applied."""
        while True:
            try:
                for sql, params in way:
                    session.run(sql, params)
            except Error as error:
                self.told[error.outcome.value] += 1
                if session.transaction.is_open or session.transaction.is_lost:
                    session.run("ROLLBACK")
                if error.outcome is Outcome.UNKNOWN:
                    self.problem = error.message
                    return
            else:
                self.told["applied"] += 1
                self.done += 1
                return

    @property
    def settled(self) -> Counter[str]:
        """How doubts ended."""
        return Counter(
            notice.partition("settled: ")[2].partition(",")[0] for notice in self.heard if "settled: " in notice
        )


class Report:
    """What came of it."""

    def __init__(self, writers: list[Writer], chaos: Chaos, counter: int) -> None:
        self.counter = counter
        self.done = sum(writer.done for writer in writers)
        self.problems = [writer.problem for writer in writers if writer.problem]
        self.told = sum((writer.told for writer in writers), Counter[str]())
        self.settled = sum((writer.settled for writer in writers), Counter[str]())
        self.events = chaos.events

    def __str__(self) -> str:
        return (
            f"{self.done} increments, counter {self.counter}\n"
            f"attempts: {dict(self.told)}\nin doubt, and settled: {dict(self.settled)}\n"
            f"events: {dict(self.events)}\nproblems: {self.problems}\n"
        )


def run(cluster: Sandbox, seconds: float, writers: int, seed: int) -> Report:
    """Have so many writers count for so long, and break the cluster."""
    rng = random.Random(seed)
    with Session(cluster.addresses, DATABASE, create=True, exactly_once=True) as setup:
        setup.run("CREATE TABLE counter (n INTEGER)")
        setup.run("INSERT INTO counter VALUES (0)")
    stop = threading.Event()
    chaos = Chaos(cluster, rng)
    everyone = [Writer(cluster.addresses, random.Random(f"{seed} {number}"), stop) for number in range(writers)]
    for writer in everyone:
        writer.thread.start()
    try:
        _break(cluster, chaos, seconds)
    finally:
        stop.set()
    deadline = time.monotonic() + 2 * WAIT
    for writer in everyone:
        writer.thread.join(max(deadline - time.monotonic(), 0.0))
        if writer.thread.is_alive():
            writer.problem = "hangs"
    with Session(cluster.addresses, DATABASE) as session:
        session.run("CREATE TABLE IF NOT EXISTS marker (at)")  # so that the leader has applied all of its log
        session.run("INSERT INTO marker VALUES (1)")
        [(counter,)] = next(iter(session.run("SELECT n FROM counter").pages))
    assert isinstance(counter, int)
    return Report(everyone, chaos, counter)


def _break(cluster: Sandbox, chaos: Chaos, seconds: float) -> None:
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        try:
            chaos.run(left)
        except AssertionError as error:  # what was waited for did not come
            dead = {
                node.number: cluster.nodes[node.number - 1].log.read_text(errors="replace")[-300:]
                for node in cluster.status()
                if node.pid is None
            }
            chaos.events[f"{error}; dead, and their last words: {dead}"] += 1
            mend(cluster)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--writers", type=int, default=3)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}, {arguments.writers} writers, {arguments.seconds:g} s")
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    with running_sandbox(3, LATENCY_MS, launcher) as cluster:
        report = run(cluster, arguments.seconds, arguments.writers, arguments.seed)
    print(report, end="")
    return 0 if report.counter == report.done and not report.problems else 1


if __name__ == "__main__":
    sys.exit(main())
