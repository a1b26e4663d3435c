"""Those who use the cluster, each as its own random numbers say, and the tables on which they work."""

import json
import re
import signal
import sqlite3
import subprocess
import threading
import traceback
from collections import Counter, deque
from collections.abc import Callable, Iterable
from contextlib import closing
from itertools import combinations, count
from pathlib import Path
from random import Random
from typing import Any

from dqshell.driver import Session
from dqshell.errors.facts import ExitCode, Outcome
from dqshell.sandbox.local import Sandbox
from dqshell.system.progress import FIRST_BYTE_WAIT_SECONDS
from dqshell.wire.messages import ROLE_NAMES
from tests.cli.program import command, surroundings
from tests.driver.workload import DATABASE

from .bare import ClusterLost, Deadlock, move_leadership, settled
from .claims import Claims, Copy, Write
from .trouble import Trouble

# Patient enough for an election, and quick to notice a node that is frozen.
LIMITS = ("--timeout", "1", "--wait", "15")
HANGS = FIRST_BYTE_WAIT_SECONDS + 60.0  # seconds after which a run is taken for one that never ends

_SIGNALS = (None, None, None, signal.SIGINT, signal.SIGTERM)


class Run:
    """One run of dqshell, which may be interrupted at a random moment, and what it says became of its work.

    `words` are the arguments. Waits for the end.
    """

    def __init__(self, random: Random, servers: list[str], *words: str, stdin: str = "", state: str = "") -> None:
        number, delay = random.choice(_SIGNALS), random.uniform(0.1, 1.5)
        self.words = words
        process = subprocess.Popen(
            command("-s", ",".join(servers), *LIMITS, "--errors", "json", *words),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=surroundings(XDG_STATE_HOME=state or "/nowhere", DQSHELL_DATABASE=DATABASE),
            start_new_session=True,
        )
        interrupt = threading.Timer(delay, process.send_signal, [number])
        if number is not None:
            interrupt.start()
        try:
            stdout, stderr = process.communicate(stdin.encode(), timeout=HANGS)
        except subprocess.TimeoutExpired:
            process.kill()
            stdout, stderr = process.communicate()
            stderr += b"Traceback: it did not end"
        finally:
            interrupt.cancel()
        self.code = process.returncode
        self.stdout = stdout.decode()
        self.stderr = stderr.decode()
        self.messages: list[dict[str, Any]] = []
        for line in self.stderr.splitlines():
            if line.startswith("{"):
                self.messages.append(json.loads(line))

    @property
    def error(self) -> dict[str, Any] | None:
        """What ended it."""
        return next((message for message in reversed(self.messages) if message["level"] == "error"), None)

    @property
    def notices(self) -> list[str]:
        return [message["message"] for message in self.messages if message["level"] in ("notice", "detail")]

    @property
    def problem(self) -> str:
        """What no run may do."""
        if "Traceback" in self.stderr and "KeyboardInterrupt" not in self.stderr:  # which ends Python as it starts
            return f"it broke: {self}"
        if "a bug in dqshell" in self.stderr:
            return f"it broke: {self}"
        return ""

    @property
    def way_out(self) -> str:
        """For the counts."""
        return f"exit code {self.code}"

    def outcomes(self, count: int) -> list[Outcome]:
        """What became of each of `count` statements that ran one after the other until an error."""
        if self.code == 0:
            return [Outcome.APPLIED] * count
        error = self.error
        failed = error["statement"] - 1 if error and error["statement"] else 0
        told = [Outcome.APPLIED] * failed + [Outcome.NOT_APPLIED] * (count - failed)
        if error and error["outcome"] and failed < count:
            told[failed] = Outcome(error["outcome"])
        return told

    def outcome(self) -> Outcome:
        """What became of the one transaction that it was to commit."""
        if self.code == 0:
            return Outcome.APPLIED
        error = self.error
        return Outcome(error["outcome"]) if error and error["outcome"] else Outcome.NOT_APPLIED

    def __str__(self) -> str:
        return f"dqshell {' '.join(self.words)[:300]}\n{self.way_out}\n{self.stdout[-300:]}\n{self.stderr[-2000:]}"


FIXED = 20_000  # rows of the table `fixed`, which nobody changes

_UNSURE = (ExitCode.UNKNOWN, ExitCode.TIMED_OUT)  # the last step may still be done


class Crew:
    """Repeats the step of each actor in a thread of its own. An exception counts as a lie, and ends all of them.

    ended    tells them to end
    steps    how many each has finished
    is_lost  one of them has found that nobody leads, though the nodes run
    """

    def __init__(self, seed: int, claims: Claims, directory: str) -> None:
        self.ended = threading.Event()
        self.steps: Counter[str] = Counter()
        self.is_lost = False
        self._seed = seed
        self._claims = claims
        self._directory = directory
        self._threads: list[threading.Thread] = []

    def equip(self, name: str) -> tuple[Random, Claims, Path]:
        """The random numbers, the claims and the home of an actor."""
        home = Path(self._directory, name)
        home.mkdir()
        return Random(f"{self._seed} {name}"), self._claims, home

    def start(self, name: str, step: Callable[[], None], pause: float = 0.0) -> None:
        self.steps[name] = 0
        self._threads.append(threading.Thread(target=self._repeat, args=(name, step, pause), name=name))
        self._threads[-1].start()

    def _repeat(self, name: str, step: Callable[[], None], pause: float) -> None:
        try:
            while not self.ended.wait(pause):
                step()
                self.steps[name] += 1
        except ClusterLost as error:
            self._claims.lie(f"the cluster is lost: {error}", name)
            self.is_lost = True
        except Exception:
            self._claims.lie(f"{name} broke", traceback.format_exc())
        self.ended.set()

    def stop(self) -> None:
        self.ended.set()
        for thread in self._threads:
            thread.join()


class Actor:
    """`home` is a directory of its own."""

    def __init__(self, cluster: Sandbox, random: Random, claims: Claims, home: Path) -> None:
        self.cluster = cluster
        self.random = random
        self.claims = claims
        self.home = home

    def step(self) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        """When the cluster is whole again."""

    def run(self, what: str, *words: str, stdin: str = "", state: str = "") -> Run:
        run = Run(self.random, self.cluster.addresses, *words, stdin=stdin, state=state)
        self.claims.count(what, run.way_out)
        if run.problem:
            self.claims.lie(run.problem, what)
        return run


class Writer(Actor):
    """Inserts numbers that nobody else inserts, in all ways that there are."""

    def __init__(self, number: int, cluster: Sandbox, random: Random, claims: Claims, home: Path) -> None:
        super().__init__(cluster, random, claims, home)
        self._numbers = count(number * 10_000_000)
        self._doubts: list[tuple[str, list[int], Run]] = []  # with the directory where a run has kept it

    def step(self) -> None:
        way = self.random.choice(["statement", "script", "transaction", "block", "once", "once in one", "import"])
        numbers = [next(self._numbers) for _ in range(self.random.randint(1, 30))]
        inserts = [f"INSERT INTO t VALUES ({number})" for number in numbers]
        script = "".join(f"{insert};\n" for insert in inserts)
        if way == "statement":
            run = self.run(way, DATABASE, f"INSERT INTO t VALUES {', '.join(f'({number})' for number in numbers)}")
        elif way == "script":
            run = self.run(way, DATABASE, stdin=script)
            self.claims.wrote(Write(numbers, run.outcomes(len(numbers)), False, run))
            return
        elif way == "transaction":
            run = self.run(way, "--transaction", DATABASE, stdin=script)
        elif way == "block":
            run = self.run(way, DATABASE, stdin=f"BEGIN;\n{script}COMMIT;\n")
        elif way == "import":
            self._import(numbers)
            return
        else:
            state = str(self.home / str(numbers[0]))
            options = ["--transaction"] if way == "once in one" else []
            if not options:
                script = f"BEGIN;\n{script}COMMIT;\n"
            run = self.run(way, "--exactly-once", "-y", *options, DATABASE, stdin=script, state=state)
            if run.outcome() is Outcome.UNKNOWN:
                self._doubts.append((state, numbers, run))
                return
        self.claims.wrote(Write(numbers, [run.outcome()] * len(numbers), True, run))

    def _import(self, numbers: list[int]) -> None:
        batch = self.random.randint(1, 10)
        records = "".join(f"{number}\n" for number in numbers)
        run = self.run("import", "import", DATABASE, "-", "--table", "t", "--batch", str(batch), stdin=records)
        # A signal may end the program after the import was complete and reported.
        done = len(numbers) if run.code == 0 or re.search(" rows? imported into t ", run.stderr) else 0
        if skips := re.findall(r"--skip (\d+)", run.stderr):  # two where nobody knows about the last batch
            done = min(map(int, skips))
        told = [Outcome.APPLIED] * done + [Outcome.NOT_APPLIED] * (len(numbers) - done)
        if run.code == ExitCode.UNKNOWN:
            told[done : done + batch] = [Outcome.UNKNOWN] * len(told[done : done + batch])
        self.claims.wrote(Write(numbers, told, False, run))

    def finish(self) -> None:
        for state, numbers, run in self._doubts:
            while True:
                settling = self.run("settle", "settle", "-f", "json", state=state)
                if settling.code in (ExitCode.OK, ExitCode.NOT_APPLIED) and settling.stdout:
                    break
                if settling.code == ExitCode.OK:
                    self.claims.lie("what was in doubt is forgotten", f"{run}\n{settling}")
                    return
                if "ANOTHER cluster" in settling.stdout:  # all members were replaced since
                    break
            [row] = json.loads(settling.stdout)
            outcome = Outcome(row["outcome"])
            self.claims.count("settled", outcome.value)
            self.claims.wrote(Write(numbers, [outcome] * len(numbers), True, f"{run}\n{settling}"))


class Reader(Actor):
    """A result is complete, and current, or is said not to be; and shows nothing that was never committed."""

    def step(self) -> None:
        if self.random.random() < 0.5:
            run = self.run("read fixed", DATABASE, "SELECT i FROM fixed ORDER BY i")
            lines = run.stdout.splitlines()
            expected = [str(number) for number in range(1, FIXED + 1)]
            if lines != (expected if run.code == 0 else expected[: len(lines)]):
                self.claims.lie(f"{len(lines)} of {FIXED} rows, or others", run)
        else:
            must = self.claims.applied()
            run = self.run("read", DATABASE, "SELECT n FROM t")
            if run.code == 0:
                in_doubt = any("may be out of date" in notice for notice in run.notices)
                self.claims.count("read", "in doubt" if in_doubt else "confirmed")
                self.claims.copied(Copy(set(map(int, run.stdout.split())), () if in_doubt else must, run))


class Copier(Actor):
    """Makes backups."""

    def step(self) -> None:
        file = self.home / "copy.db"
        is_followers = self.random.random() < 0.3
        node = self.random.choice(self.cluster.addresses)
        must = self.claims.applied()
        options = ["--node", node] if is_followers else []
        run = self.run("backup of a node" if is_followers else "backup", "backup", DATABASE, str(file), *options)
        if file.exists():
            with closing(sqlite3.connect(file)) as copy:
                numbers = {row[0] for row in copy.execute("SELECT n FROM t")}
                [(sound,)] = copy.execute("PRAGMA integrity_check")
            if sound != "ok":
                self.claims.lie(f"the copy is damaged: {sound}", run)
            self.claims.copied(Copy(numbers, () if is_followers else must, run))
            file.unlink()
            Path(f"{file}.json").unlink(missing_ok=True)
        elif run.code == 0:
            self.claims.lie("there is no copy", run)


class Operator(Actor):
    """Changes who is a member and as what, and moves the leadership. Nobody else does the former."""

    def __init__(self, cluster: Sandbox, random: Random, claims: Claims, home: Path, trouble: Trouble) -> None:
        super().__init__(cluster, random, claims, home)
        self._trouble = trouble
        self._runs: deque[Run] = deque(maxlen=6)
        self._late: deque[str] = deque(maxlen=4)  # steps of unknown outcome: a leader may wait a minute with one

    def step(self) -> None:
        try:
            self._change()
        except Deadlock as deadlock:
            self._trouble.recover(deadlock.members)

    def _change(self) -> None:
        # Often enough, a vote is given: with a single voter, little can go wrong.
        name = self.random.choice("drain undrain undrain assign assign assign add add remove transfer transfer".split())
        node = self.random.choice(self.cluster.nodes)
        role = self.random.choice(["voter", "voter", "voter", "voter", "standby", "spare"])
        words = {"assign": [role], "add": ["--id", str(node.id), "--role", role]}.get(name, [])
        before = settled(self.cluster)
        events = self._trouble.number
        run = self.run(name, name, "-v", "--yes", node.address, *words, state=str(self.home))
        done, planned = _steps(run)
        if run.code in _UNSURE:
            self._late.extend(planned[len(done) :][:1])
            move_leadership(self.cluster)
        after = settled(self.cluster)
        expected = _after(before.roles, done)
        some = (chosen for number in range(len(self._late) + 1) for chosen in combinations(self._late, number))
        if all(after.roles != _after(expected, chosen) for chosen in some):
            what = f"the members should be {expected}, and are {after.roles}; they were {before.roles}"
            self.claims.lie(what, "\n".join(map(str, [run, "Before that:", *reversed(self._runs)])))
        self._runs.append(run)
        if run.code != 0:
            return
        found = after.roles.get(node.address)
        if name == "remove" and found is not None:
            self.claims.lie(f"{node.address} is a member", run)
        if name in ("add", "assign") and found != ["voter", "standby", "spare"].index(role):
            self.claims.lie(f"{node.address} has the role {found}", run)
        is_quiet = events == self._trouble.number and not after.was_moved
        if name == "transfer" and is_quiet and after.leader != node.address:
            self.claims.lie(f"{after.leader} leads, though nothing has happened", run)


def _steps(run: Run) -> tuple[list[str], list[str]]:
    """The steps that are said to be done, and those that were planned."""
    done = [match[1] for notice in run.notices if (match := re.match(r"done after \S+ s: (.*)", notice))]
    planned = [match[1] for notice in run.notices if (match := re.match(r"\d+\. (.*)", notice))]
    return done, planned


def _after(roles: dict[str, int], steps: Iterable[str]) -> dict[str, int]:
    """Who is a member, and as what, when the steps are done."""
    roles = dict(roles)
    for step in steps:
        if made := re.match(r"make (\S+) a (voter|stand-by|spare)", step):
            roles[made[1]] = ROLE_NAMES.index(made[2])
        elif removed := re.match(r"remove (\S+) from the cluster", step):
            roles.pop(removed[1], None)
        elif added := re.match(r"add (\S+)", step):
            roles[added[1]] = ROLE_NAMES.index("spare")
    return roles


def create_tables(cluster: Sandbox, padding: int) -> None:
    """`padding`: random bytes in each row of the table `fixed`."""
    with Session(cluster.addresses, DATABASE, create=True) as session:
        session.run("CREATE TABLE t (n INTEGER)")
        session.run("CREATE TABLE marker (at)")
        session.run("INSERT INTO marker VALUES (0)")
        session.run("CREATE TABLE fixed (i INTEGER PRIMARY KEY, data TEXT)")
        many = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {FIXED})"
        session.run(f"{many} INSERT INTO fixed SELECT i, hex(randomblob({padding})) FROM n")
