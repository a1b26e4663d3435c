"""The soak on a network that loses packets: are the claims about statements, and about the cluster, true?

Nodes and client have a network namespace each (tests/partitions), so it needs root. Each round begins one or two
faults, and has an operator drain or remove a node, or compare the copies. A referee, whom no fault touches, checks:

    "can go down"     the node is killed while the faults last, and a write must succeed
    "unknown"         what a look shows after dqshell has ended is still so at the end, when the network has healed
    "differs"         is never said, since all copies are the same, however much they lag
    "no leader"       no restart is advised while only the client has a fault
    nothing hangs     a fault of the client lasts until every client has finished what it was doing

and all that the soak without partitions checks about writes, reads and backups.
"""

import json
import signal
import threading
import time
from collections import Counter, deque
from contextlib import suppress
from itertools import count
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from dqshell.config.sandbox_file import SandboxNode
from dqshell.driver import Limits, Network, Session
from dqshell.errors import Busy, Error, Outcome
from dqshell.errors.facts import ExitCode
from tests.aftermath.client import ADD, ASSIGN, VOTER, WEIGHT, Client, Failure
from tests.cli.program import Finished, Running
from tests.driver.workload import DATABASE
from tests.partitions.sites import Site, running_site

from .actors import LIMITS, Actor, Copier, Crew, Reader, Writer, create_tables
from .bare import ClusterLost, Deadlock, Seen, move_leadership, rows, settled
from .claims import Claims, Write
from .faults import AMONG_NODES, OF_THE_CLIENT, cause
from .trouble import Trouble

_SHAPES = ((3, 0), (3, 0), (3, 1), (5, 0))  # voters and spares
_EPISODE = 240.0  # seconds on one cluster
_LATENCY_MS = 150  # elections after 2.25 s
_HANGS = 150.0  # seconds; with the limits of actors.py, a run needs at most 40
_IN_FLIGHT = 2.0  # seconds that a packet may spend in the switch


class Feeder(Actor):
    """Feeds one long run of dqshell with writes, so that faults meet its connection, and ends it with any signal."""

    def __init__(self, site: Site, random: Random, claims: Claims, home: Path, doubts: deque[Write]) -> None:
        super().__init__(site, random, claims, home)
        self._numbers = count(30_000_000)
        self._doubts = doubts

    def step(self) -> None:
        end = self.random.choice([signal.SIGKILL, signal.SIGTERM, None])
        servers = ",".join(self.cluster.addresses)
        with Running("-s", servers, *LIMITS, "--errors", "json", DATABASE, XDG_STATE_HOME=str(self.home)) as run:
            until = time.monotonic() + self.random.uniform(3.0, 12.0)
            interrupt = threading.Timer(until - time.monotonic(), run.interrupt, [end])
            if end is not None:
                interrupt.start()
            pending = self._feed(run, until + (end is not None))
            interrupt.cancel()
            done = run.finish(_HANGS)
        self.claims.count("fed script", f"exit code {done.code}")
        if pending is not None:
            errors = [json.loads(line) for line in done.stderr.splitlines() if '"level": "error"' in line]
            is_of_write = bool(errors) and (errors[-1]["sql"] or "").startswith("INSERT")
            outcome = Outcome(errors[-1]["outcome"]) if is_of_write else Outcome.UNKNOWN
            write = Write([pending], [outcome], True, done)
            self.claims.wrote(write)
            if outcome is Outcome.UNKNOWN:
                self._doubts.append(write)

    def _feed(self, run: Running, until: float) -> int | None:
        """Returns the number that was not confirmed."""
        while time.monotonic() < until:
            number = next(self._numbers)
            try:
                run.say(f"INSERT INTO t VALUES ({number});\n.print {number}\n")
            except BrokenPipeError:
                return None
            if not run.stdout.readline():
                return number
            self.claims.wrote(Write([number], [Outcome.APPLIED], True, "a fed script"))
            time.sleep(0.2)
        return None


class Program(Actor):
    """Uses the library, with one session for all its life: transactions, and small and large requests and answers."""

    def __init__(self, site: Site, random: Random, claims: Claims, home: Path, doubts: deque[Write]) -> None:
        super().__init__(site, random, claims, home)
        self._numbers = count(40_000_000)
        self._doubts = doubts
        self._session = Session(site.addresses, DATABASE, limits=Limits(step=1.0), network=Network(1.0), create=True)

    def step(self) -> None:
        numbers = [next(self._numbers) for _ in range(self.random.choice([1, 1, 1, 2]))]
        padding = self.random.choice(["", "", f" /* {'.' * 3000} */"])
        inserts = [f"INSERT{padding} INTO t VALUES ({number})" for number in numbers]
        outcome, source = Outcome.APPLIED, "the library"
        try:
            for sql in ["BEGIN", *inserts, "COMMIT"] if inserts[1:] else inserts:
                self._session.run(sql)
        except Error as error:
            outcome, source = error.outcome, f"the library: {error!r}"
            self.claims.count("library", type(error).__name__)
            with suppress(Error):
                self._session.run("ROLLBACK")
        write = Write(numbers, [outcome] * len(numbers), True, source)
        self.claims.wrote(write)
        if outcome is Outcome.UNKNOWN:
            self._doubts.append(write)
        self.claims.count("library", outcome.value)
        with suppress(Error):
            if self._session.run("SELECT zeroblob(2000)").fetchall() != [(bytes(2000),)]:
                self.claims.lie("a large value came back changed", "the library")

    def finish(self) -> None:
        self._session.close()


class Referee:
    """Runs the rounds. Its thread stays on the client's machine, and moves to the referee's for each check."""

    def __init__(self, site: Site, random: Random, claims: Claims, home: Path, steps: Counter[str]) -> None:
        self.doubts: deque[Write] = deque()
        self._steps = steps  # that each client has finished
        self._site = site
        self._random = random
        self._claims = claims
        self._home = home
        self._trouble = Trouble(site, random)
        self._faults: list[str] = []
        self._before = self.repair()

    def step(self) -> None:
        random = self._random
        groups = random.choice(
            [[AMONG_NODES], [AMONG_NODES], [OF_THE_CLIENT], [AMONG_NODES] * 2, [AMONG_NODES, OF_THE_CLIENT]]
        )
        self._faults = sorted(map(random.choice, groups), key=lambda kind: kind != "lagging follower")
        for kind in self._faults:
            self._claims.count("fault", kind)
            cause(self._site, kind, self._before, random)
        steps = self._steps.copy()
        time.sleep(random.choice([0.0, 1.0, 4.0]))
        random.choice([self._drain, self._drain, self._drain, self._remove, self._compare, self._health])()
        if groups[-1] is OF_THE_CLIENT and "slow client" not in self._faults:
            self._wait_for_clients(steps)
        self._look()
        self._before = self.repair()

    def _run(self, *words: str) -> Finished:
        variables = {"XDG_STATE_HOME": str(self._home), "DQSHELL_DATABASE": DATABASE}
        with Running("-s", self._site.servers, *LIMITS, "--wait", "8", *words, **variables) as run:
            done = run.finish(2 * _HANGS)
        self._claims.count(words[0], f"exit code {done.code}")
        return done

    def _lie(self, what: str, source: object) -> None:
        self._claims.lie(f"{what}, with {' and '.join(self._faults)}", f"{self._before.leader} had led\n{source}")

    # Claims about the cluster.

    def _drain(self) -> None:
        options = ["--strict"] if self._escapes_a_roll_call else []
        for node in self._random.sample(self._site.nodes, 2):
            done = self._run("drain", "--yes", *options, node.address)
            if done.code == ExitCode.OK:
                self._take_down(node, done)
            if done.code != ExitCode.REFUSED:
                return

    def _remove(self) -> None:
        node = self._random.choice(self._site.nodes)
        done = self._run("remove", "--yes", node.address)
        if done.code == ExitCode.OK and not self._escapes_a_roll_call:
            self._take_down(node, done)

    @property
    def _escapes_a_roll_call(self) -> bool:
        """Only elections find a link that has begun to lose the answers of a follower that was up to date."""
        return "mute follower" in self._faults

    def _take_down(self, node: SandboxNode, claim: Finished) -> None:
        if self._has_crashed():
            return
        self._site.kill(node.number)
        if self._site.can_write(60.0):
            self._claims.count("can go down", "a write succeeded without it")
        elif not self._has_crashed(but=node):
            self._lie(f"no write succeeds without {node.address}", claim)

    def _has_crashed(self, but: SandboxNode | None = None) -> bool:
        """Whether a node has died by itself, as old ones do when the leadership moves while they send rows."""
        with self._site.as_referee():
            dead = [one for one in self._site.status() if one.state != "running"]
        if found := any(but is None or one.number != but.number for one in dead):
            self._claims.count("can go down", "not checked: a node crashed")
        return found

    def _compare(self) -> None:
        done = self._run("compare", DATABASE)
        if "DIFFERS" in done.stdout or "data directory" in done.stdout + done.stderr:
            self._lie("a sound copy is called different", done)

    def _health(self) -> None:
        done = self._run("health")
        if set(self._faults) <= set(OF_THE_CLIENT) and "restart" in (done.stdout + done.stderr).lower():
            self._lie("a restart is advised for a sound cluster", done)

    # Claims about statements.

    def _wait_for_clients(self, before: Counter[str]) -> None:
        end = time.monotonic() + _HANGS
        while waiting := [name for name in before if self._steps[name] == before[name]]:
            if time.monotonic() > end:
                self._lie(f"{' and '.join(waiting)} did not end within {_HANGS:g} s", "")
                return
            time.sleep(0.2)

    def _look(self) -> None:
        """Look for the writes of unknown outcome before the network heals, as a user would. That must be final."""
        doubts = [self.doubts.popleft() for _ in range(len(self.doubts))]
        if not doubts:
            return
        time.sleep(_IN_FLIGHT)
        limits = Limits(wait=8.0, busy=2.0, statement=8.0)
        try:
            with self._site.as_referee(), Session(self._site.addresses, DATABASE, limits=limits) as session:
                session.run("UPDATE marker SET at = at + 1")
                numbers = ", ".join(str(write.numbers[0]) for write in doubts)
                found = {number for (number,) in session.run(f"SELECT n FROM t WHERE n IN ({numbers})").fetchall()}
                session.confirm()
        except Error:
            self.doubts.extend(doubts)  # no other write succeeds yet
            return
        for write in doubts:
            outcome = Outcome.APPLIED if write.numbers[0] in found else Outcome.NOT_APPLIED
            self._claims.count("unknown, then seen", outcome.value)
            self._claims.wrote(Write(write.numbers, [outcome] * len(write.numbers), True, f"seen after {write.source}"))

    # Between rounds.

    def repair(self) -> Seen:
        """Heal the network, start all nodes, and give each its first role. Raises ClusterLost."""
        self._site.heal()
        with self._site.as_referee():
            for _ in range(20):
                self._trouble.mend()
                self._release_lock()
                try:
                    seen = settled(self._site)
                except Deadlock as deadlock:
                    self._claims.count("repair", "recover")
                    self._trouble.recover(deadlock.members)
                    continue
                except ClusterLost:
                    if all(node.state == "running" for node in self._site.status()):
                        raise
                    continue
                if not self._restore(seen):
                    return seen
        raise ClusterLost(f"the members cannot be restored: {seen.roles}")

    def _release_lock(self) -> None:
        """Do what the hint says if a lost connection holds the lock."""
        limits = Limits(wait=30.0, busy=3.0, statement=30.0)
        try:
            with Session(self._site.addresses, DATABASE, limits=limits) as session:
                session.run("UPDATE marker SET at = at + 1")
        except Busy:
            self._claims.count("repair", "a transfer for a lock")
            move_leadership(self._site)
        except Error:
            pass

    def _restore(self, seen: Seen) -> bool:
        """Take one step towards the first roles, without dqshell's commands. Returns whether one was needed."""
        site = self._site
        voters = len(site.nodes) - (len(site.nodes) % 2 == 0)
        with suppress(Failure, OSError):
            for node in site.nodes:
                if seen.weights.get(node.address):
                    with Client(site, node.address) as client:
                        client.ask(WEIGHT, 0)
        for record in self._home.rglob("*.json"):  # of drains
            record.unlink()
        missing = [node for node in site.nodes if node.address not in seen.roles]
        idle = [node for node in site.nodes if seen.roles.get(node.address, VOTER) != VOTER]
        lacks_voter = len(seen.roles) - len(idle) < voters
        with suppress(Failure, OSError), Client(site, seen.leader, timeout=60.0) as leader:
            if missing:
                leader.ask(ADD, missing[0].id, missing[0].address)
            elif lacks_voter:
                leader.ask(ASSIGN, idle[0].id, VOTER)
        return bool(missing) or lacks_voter


def run(site: Site, seconds: float, seed: int, claims: Claims) -> None:
    """Have everybody at work on one cluster for so long, and compare what was claimed."""
    create_tables(site, padding=0)
    with TemporaryDirectory(prefix="dqshell-soak-") as directory:
        crew = Crew(seed, claims, directory)
        referee = Referee(site, *crew.equip("referee"), crew.steps)
        clients: dict[str, tuple[Actor, float]] = {  # with the seconds between two steps, for a light load
            "writer": (Writer(1, site, *crew.equip("writer")), 3.0),
            "reader": (Reader(site, *crew.equip("reader")), 5.0),
            "copier": (Copier(site, *crew.equip("copier")), 8.0),
            "feeder": (Feeder(site, *crew.equip("feeder"), referee.doubts), 0.5),
            "library": (Program(site, *crew.equip("library"), referee.doubts), 0.2),
        }
        end = time.monotonic() + seconds
        try:
            for name, (client, pause) in clients.items():
                crew.start(name, client.step, pause)
            while time.monotonic() < end and not crew.ended.is_set():
                referee.step()
        except ClusterLost as error:
            claims.lie(f"the cluster is lost: {error}", "the referee")
            return
        finally:
            crew.ended.set()
            site.heal()
            crew.stop()
        referee.repair()
        for client, _ in clients.values():
            client.finish()
    claims.compare(dict(rows(site, "SELECT n, count(*) FROM t GROUP BY n")))  # type: ignore[arg-type]


def episodes(seconds: float, seed: int) -> Claims:
    """Run on one new cluster after another, of different sizes. Returns the counts and lies of all."""
    total, end = Claims(), time.monotonic() + seconds
    for number in count():
        if (left := end - time.monotonic()) <= 0:
            break
        voters, spares = _SHAPES[(seed + number) % len(_SHAPES)]
        claims = Claims()
        with running_site(voters, spares=spares, latency_ms=_LATENCY_MS) as site:
            run(site, min(left, _EPISODE), seed + number, claims)
        total.counts += claims.counts
        total.lies += claims.lies
        faults = sum(times for (what, _), times in claims.counts.items() if what == "fault")
        print(
            f"seed {seed + number}: {voters} voters, {spares} spares, {faults} faults, {len(claims.lies)} lies",
            flush=True,
        )
    return total
