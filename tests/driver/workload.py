"""Writers that number what they write, on a cluster that is being broken: was each told the truth in the end?

Each writer is a dqshell process that reads its statements from a pipe; others are threads of this process, which use a
Session or run_transaction, with and without exactly-once. They insert numbers, one by one and in transactions.
Meanwhile leadership is transferred, and nodes are killed, frozen and restarted at random. What a writer was told about
a number is then compared with what the cluster holds.
"""

import os
import random
import re
import shlex
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from itertools import count
from pathlib import Path
from typing import IO

from dqshell.driver import Limits, Session, connect, run_transaction
from dqshell.driver.pep249.connection import DatabaseConnection
from dqshell.errors import Error, Outcome
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.campaigns.table import parser_with_size
from tests.cli.program import command, surroundings
from tests.conftest import LATENCY_MS, running_sandbox

from .nodes import leader_of, leads, mend, rows_by_number, transfer

# One for all. On 1.18.1, a node with several that are small cannot be started again: it has a snapshot of a database
# that was never checkpointed, and does not accept it (dqlite src/vfs.c, vfsDatabaseRestore).
DATABASE = "workload"
STEP = 0.5  # seconds of silence after which the others are asked who leads
WAIT = 30.0  # for a leader, seconds
BUSY = 10.0  # for another writer, seconds
EVENT_LIMIT = 15.0  # for what is done to the cluster, seconds
PIPE = 4096  # bytes that a writer is ahead of its dqshell at the most

# Ways to insert the number {n}, which exactly-once handles differently. Each `?` is bound to the number.
WAYS = (
    ["INSERT INTO t VALUES ({n})"],
    ["INSERT INTO t VALUES (?)"],
    ["INSERT INTO t VALUES ((SELECT ?))"],
    ["INSERT INTO t VALUES ((SELECT ? ORDER BY ?))"],  # two requests
    ["INSERT INTO t VALUES ({n}) /* no end"],  # three
    ["BEGIN", "INSERT INTO t VALUES ({n})", "COMMIT"],
    ["BEGIN IMMEDIATE", "SELECT n FROM t LIMIT 1", "INSERT INTO t VALUES ({n})", "COMMIT"],
    ["SAVEPOINT a", "INSERT INTO t VALUES ({n})", "RELEASE a"],
)

_ERROR = re.compile(r"error: line (\d+): (.*)")


class Unit:
    """What is applied as one: an INSERT by itself, or a transaction, whose `end` is COMMIT or ROLLBACK."""

    def __init__(self, numbers: list[int], end: str | None) -> None:
        self.numbers = numbers
        self.end = end
        inserts = [f"INSERT INTO t VALUES ({number})" for number in numbers]
        self.statements = inserts if end is None else ["BEGIN", *inserts, end]

    def promises(self, told: list[Outcome], errors: list[str]) -> list[Outcome]:
        """What was said of each number, after what was said of each statement, with these errors."""
        if self.end is None:
            return told
        inserts, whole = told[1:-1], told[-1]
        assert Outcome.UNKNOWN not in inserts, f"unknown inside a transaction: {errors}"
        if self.end == "ROLLBACK" or told[0] is not Outcome.APPLIED:
            whole = Outcome.NOT_APPLIED
        return [whole if insert is Outcome.APPLIED else Outcome.NOT_APPLIED for insert in inserts]


def units(rng: random.Random, writer: int) -> Iterator[Unit]:
    """Without end; no two have a number in common."""
    numbers = count(writer * 1_000_000)
    while True:
        if rng.random() < 0.6:
            yield Unit([next(numbers)], None)
        else:
            end = "COMMIT" if rng.random() < 0.9 else "ROLLBACK"
            yield Unit([next(numbers) for _ in range(rng.randint(1, 4))], end)


class Writer:
    """One writer. `promises` are what it was told in the end, for each unit: its numbers and their outcomes."""

    def __init__(self, seed: int, number: int, addresses: list[str]) -> None:
        self.addresses = addresses
        self.units = units(random.Random(f"{seed} {number}"), number)
        self.promises: list[tuple[list[int], list[Outcome]]] = []
        self.problem = ""

    def start(self, stop: threading.Event) -> None:
        """Write until `stop` is set."""
        raise NotImplementedError

    def finish(self) -> None:
        """Wait for the end, when `stop` has been set."""
        raise NotImplementedError

    def abort(self) -> None:
        """Do not wait for anything."""


class ThreadWriter(Writer):
    """Writes in a thread of this process. With `exactly_once`, it must never be left in doubt.

    `longest_gap`: the longest time between two writes that were applied, in seconds.
    """

    def __init__(self, seed: int, number: int, addresses: list[str], exactly_once: bool = False) -> None:
        super().__init__(seed, number, addresses)
        self.exactly_once = exactly_once
        self.longest_gap = 0.0

    def start(self, stop: threading.Event) -> None:
        # Connect before the faults begin: to lose the leader while the database is opened is an error, on purpose.
        self._thread = threading.Thread(target=self._write_until, args=(stop, self._connect()), daemon=True)
        self._thread.start()

    def _connect(self) -> Session | DatabaseConnection:
        raise NotImplementedError

    def _write(self, unit: Unit) -> list[Outcome]:
        """Write the numbers of the unit. Returns what was said of each."""
        raise NotImplementedError

    def _write_until(self, stop: threading.Event, connection: Session | DatabaseConnection) -> None:
        last = time.monotonic()
        try:
            with closing(connection):
                while not stop.is_set():
                    unit = next(self.units)
                    outcomes = self._write(unit)
                    self.promises.append((unit.numbers, outcomes))
                    if self.exactly_once and Outcome.UNKNOWN in outcomes:
                        self.problem = f"{unit.numbers} stayed in doubt"
                    if Outcome.APPLIED in outcomes:
                        self.longest_gap = max(self.longest_gap, time.monotonic() - last)
                        last = time.monotonic()
        except Exception as error:  # for whoever reads the report
            self.problem = repr(error)

    def finish(self) -> None:
        self._thread.join(4 * WAIT)
        if self._thread.is_alive():
            self.problem = "a writer hangs"


class SessionWriter(ThreadWriter):
    """Uses a Session, and goes on after a statement that has failed."""

    def _connect(self) -> Session:
        limits = Limits(step=STEP, wait=WAIT, busy=BUSY)
        self._session = Session(self.addresses, DATABASE, limits=limits, exactly_once=self.exactly_once)
        return self._session

    def _write(self, unit: Unit) -> list[Outcome]:
        errors: list[str] = []
        return unit.promises([self._run(statement, errors) for statement in unit.statements], errors)

    def _run(self, statement: str, errors: list[str]) -> Outcome:
        try:
            self._session.run(statement)
        except Error as error:
            errors.append(f"{statement}: {error!r}")
            return error.outcome
        return Outcome.APPLIED


class EveryWayWriter(SessionWriter):
    """Writes each number by itself, in one of the WAYS."""

    def _write(self, unit: Unit) -> list[Outcome]:
        return [self._insert(number, WAYS[number % len(WAYS)]) for number in unit.numbers]

    def _insert(self, number: int, way: list[str]) -> Outcome:
        try:
            for sql in way:
                self._session.run(sql.format(n=number), [number] * sql.count("?"))
        except Error as error:
            if self._session.transaction.is_open or self._session.transaction.is_lost:
                self._session.run("ROLLBACK")
            return error.outcome
        return Outcome.APPLIED


class RerunWriter(ThreadWriter):
    """Uses run_transaction."""

    def _connect(self) -> DatabaseConnection:
        self._connection = connect(
            self.addresses, DATABASE, timeout=STEP, wait=WAIT, busy_timeout=BUSY, exactly_once=self.exactly_once
        )
        return self._connection

    def _write(self, unit: Unit) -> list[Outcome]:
        def insert(connection: DatabaseConnection) -> None:
            for number in unit.numbers:
                connection.execute("INSERT INTO t VALUES (?)", [number])

        try:
            run_transaction(self._connection, insert)
        except Error as error:
            return [error.outcome] * len(unit.numbers)
        return [Outcome.APPLIED] * len(unit.numbers)


class ShellWriter(Writer):
    """Uses a dqshell process, and learns from its messages, kept in `home`, what became of each line."""

    def __init__(self, seed: int, number: int, addresses: list[str], home: str) -> None:
        super().__init__(seed, number, addresses)
        self._written: list[tuple[int, Unit]] = []  # with the number of the first line
        self._out = Path(home, f"{number}.out")
        self._err = Path(home, f"{number}.err")
        self._process: subprocess.Popen[str] | None = None
        self._feeder: threading.Thread | None = None

    def start(self, stop: threading.Event) -> None:
        servers = ",".join(self.addresses)
        limits = ["--timeout", str(STEP), "--wait", str(WAIT), "--busy-timeout", str(BUSY)]
        with self._out.open("w") as out, self._err.open("w") as err:
            self._process = subprocess.Popen(
                command("-s", servers, *limits, "--keep-going", DATABASE),
                stdin=subprocess.PIPE,
                stdout=out,
                stderr=err,
                env=surroundings(),
                text=True,
                pipesize=PIPE,
            )
        self._feeder = threading.Thread(target=self._feed, args=(self._process.stdin, stop))
        self._feeder.start()

    def _feed(self, pipe: IO[str], stop: threading.Event) -> None:
        line = 1
        try:
            with pipe:
                while not stop.is_set():
                    unit = next(self.units)
                    self._written.append((line, unit))
                    pipe.write("".join(f"{statement};\n" for statement in unit.statements))
                    pipe.flush()
                    line += len(unit.statements)
                pipe.write(".print done\n")
        except BrokenPipeError:
            self.problem = "dqshell ended early"

    def finish(self) -> None:
        assert self._process is not None
        assert self._feeder is not None
        self._feeder.join()
        code = self._process.wait()
        said, complaints = self._out.read_text(), self._err.read_text()
        if said != "done\n" or "Traceback" in complaints:
            self.problem = f"dqshell ended with {code}, and said {said[-200:]!r}, {complaints[-2000:]!r}"
        errors = {int(line): text for line, text in _ERROR.findall(complaints)}
        if (code == ExitCode.OK) != (not errors):
            self.problem = self.problem or f"{len(errors)} errors, and exit code {code}"
        for first, unit in self._written:
            lines = range(first, first + len(unit.statements))
            told = [_outcome(errors[line]) if line in errors else Outcome.APPLIED for line in lines]
            self.promises.append(
                (unit.numbers, unit.promises(told, [errors[line] for line in lines if line in errors]))
            )

    def abort(self) -> None:
        assert self._process is not None
        assert self._feeder is not None
        self._process.kill()
        self._process.wait()
        self._feeder.join()


def _outcome(text: str) -> Outcome:
    if "outcome UNKNOWN" in text:
        return Outcome.UNKNOWN
    assert "not applied" in text or "nothing of it was applied" in text, text
    return Outcome.NOT_APPLIED


class Chaos:
    """Breaks the cluster and mends it, again and again."""

    def __init__(self, cluster: Sandbox, rng: random.Random) -> None:
        self.cluster = cluster
        self.events: Counter[str] = Counter()
        self.failovers = 0
        self._rng = rng
        self._numbers = [node.number for node in cluster.nodes]

    def run(self, seconds: float) -> None:
        events = [
            *(self.transfer, self.transfer, self.transfer_and_back, self.freeze_followers),
            *(self.kill_leader, self.kill_leader, self.kill_follower, self.kill_all),
            *(self.stop_leader, self.freeze_leader, self.freeze_leader),
        ]
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self.do(self._rng.choice(events))

    def do(self, event: Callable[[int], None]) -> None:
        """Let this happen to the leader, and mend the cluster."""
        leader = leader_of(self.cluster)
        event(leader)
        mend(self.cluster)
        self.events[event.__name__] += 1
        self.failovers += not leads(self.cluster.addresses[leader - 1])
        self._wait(0.8)

    def _others(self, leader: int) -> list[int]:
        return self._rng.sample([number for number in self._numbers if number != leader], len(self._numbers) - 1)

    def _wait(self, most: float) -> None:
        time.sleep(self._rng.uniform(0.0, most))

    def transfer(self, leader: int) -> None:
        with suppress(AssertionError):  # servers do not always do what they are told
            transfer(self.cluster, leader, self._others(leader)[0], EVENT_LIMIT)

    def transfer_and_back(self, leader: int) -> None:
        other = self._others(leader)[0]
        with suppress(AssertionError):
            transfer(self.cluster, leader, other, EVENT_LIMIT)
            transfer(self.cluster, other, leader, EVENT_LIMIT)

    def kill_leader(self, leader: int) -> None:
        self.cluster.kill(leader)
        self._wait(1.0)

    def stop_leader(self, leader: int) -> None:
        self.cluster.stop(leader)
        self._wait(1.0)

    def kill_follower(self, leader: int) -> None:
        self.cluster.kill(self._others(leader)[0])
        self._wait(0.5)

    def kill_all(self, leader: int) -> None:
        for number in self._rng.sample(self._numbers, len(self._numbers)):
            self.cluster.kill(number)
            self._wait(0.05)

    def freeze_leader(self, leader: int) -> None:
        self.cluster.pause(leader)
        self._wait(1.5)

    def freeze_followers(self, leader: int) -> None:
        """The leader steps down with entries in its log that nobody has confirmed."""
        for number in self._others(leader):
            self.cluster.pause(number)
        self._wait(1.0)
        if self._rng.random() < 0.5:  # they lose what they have not read
            for number in self._others(leader):
                self.cluster.kill(number)


class Report:
    """What came of a run."""

    def __init__(self) -> None:
        self.told: Counter[Outcome] = Counter()
        self.unknown_but_applied = 0
        self.lies: list[str] = []
        self.events: Counter[str] = Counter()
        self.failovers = 0
        self.longest_gap = 0.0

    def __str__(self) -> str:
        told = ", ".join(f"{self.told[outcome]} {outcome.value}" for outcome in Outcome)
        events = ", ".join(f"{name} {times}" for name, times in sorted(self.events.items()))
        return (
            f"{self.told.total()} numbers: {told} ({self.unknown_but_applied} of those were applied)\n"
            f"events: {events}; {self.failovers} times another node led afterwards\n"
            f"longest time without a write: {self.longest_gap:.2f} s\n"
            f"lies: {len(self.lies)}\n" + "".join(f"  {lie}\n" for lie in self.lies)
        )

    def compare(self, writer: Writer, rows: dict[int, int]) -> None:
        """What a writer was told, with the rows that are there for each number."""
        if writer.problem:
            self.lies.append(writer.problem)
        for numbers, outcomes in writer.promises:
            found = [rows.get(number, 0) for number in numbers]
            for number, outcome, times in zip(numbers, outcomes, found, strict=True):
                self.told[outcome] += 1
                allowed = {Outcome.APPLIED: (1,), Outcome.NOT_APPLIED: (0,), Outcome.UNKNOWN: (0, 1)}[outcome]
                if times not in allowed:
                    self.lies.append(f"{number} was said to be {outcome.value}, and is there {times} times")
            unknown = [times for times, outcome in zip(found, outcomes, strict=True) if outcome is Outcome.UNKNOWN]
            self.unknown_but_applied += sum(unknown)
            if len(set(unknown)) > 1:
                self.lies.append(f"a transaction was applied in part: {numbers} are there {found} times")


def run(cluster: Sandbox, seconds: float, writers: int, seed: int) -> Report:
    """Have `writers` dqshell processes and one thread of each kind write, and break the cluster, for so long."""
    with Session(cluster.addresses, DATABASE, create=True, exactly_once=True) as setup:
        setup.run("CREATE TABLE t (n INTEGER)")
    chaos = Chaos(cluster, random.Random(seed))
    stop = threading.Event()
    with tempfile.TemporaryDirectory() as home:
        session = SessionWriter(seed, writers, cluster.addresses)
        rerunning = [RerunWriter(seed, writers + 1 + once, cluster.addresses, once) for once in (False, True)]
        shells = [ShellWriter(seed, number, cluster.addresses, home) for number in range(writers)]
        everyone = [
            *shells,
            session,
            *rerunning,
            EveryWayWriter(seed, writers + 3, cluster.addresses, exactly_once=True),
        ]
        for writer in everyone:
            writer.start(stop)
        try:
            for event in (chaos.kill_leader, chaos.freeze_leader, chaos.transfer):  # at least these
                chaos.do(event)
            chaos.run(seconds)
            stop.set()
            for writer in everyone:
                writer.finish()
        except BaseException:
            stop.set()
            for writer in everyone:
                writer.abort()
            raise
    report = Report()
    report.events, report.failovers, report.longest_gap = chaos.events, chaos.failovers, session.longest_gap
    rows = rows_by_number(cluster, DATABASE)
    for writer in everyone:
        if not any(Outcome.APPLIED in outcomes for _, outcomes in writer.promises):
            report.lies.append(f"a {type(writer).__name__} has written nothing")
        report.compare(writer, rows)
    return report


def main() -> int:
    parser = parser_with_size("writers", __doc__, float)
    parser.add_argument("--writers", type=int, default=4, help="dqshell processes")
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}, {arguments.writers} dqshell processes and four threads, {arguments.size:g} s")
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    with running_sandbox(3, LATENCY_MS, launcher) as cluster:
        report = run(cluster, arguments.size, arguments.writers, arguments.seed)
    print(report, end="")
    return 1 if report.lies else 0


if __name__ == "__main__":
    sys.exit(main())
