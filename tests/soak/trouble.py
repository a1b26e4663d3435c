"""One fault of the nodes after another, at random moments."""

import threading
import time
from collections import Counter
from contextlib import suppress
from random import Random

from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import VOTER
from tests.cli.program import dqshell
from tests.limits import LIMIT

from .bare import Seen
from .faults import OF_NODES


class Trouble:
    """`number` grows with each event, at its beginning and at its end."""

    def __init__(self, cluster: Sandbox, random: Random) -> None:
        self.number = 0
        self.events: Counter[str] = Counter()
        self._cluster = cluster
        self._random = random
        self._lock = threading.Lock()  # held for an event

    def step(self) -> None:
        kind, which = self._random.choice(list(OF_NODES)), self._random.randrange(100)
        length, pause = self._random.uniform(0.0, 2.0), self._random.uniform(0.5, 4.0)
        time.sleep(pause)
        with self._lock:
            self._cause(kind, which, length)

    def recover(self, members: list[str]) -> None:
        """End a deadlock of these members, as docs/guides/recovery.md says."""
        with self._lock:
            self.events["recover"] += 1
            for node in self._cluster.nodes:
                with suppress(SandboxError):  # it has ended by itself
                    self._cluster.kill(node.number)
            homes = [node.home for node in self._cluster.nodes if node.address in members]
            done = dqshell("recover", "--yes", *homes, "--keep", ",".join(members))
            self.mend()
            assert done.code == 0, done

    def _cause(self, kind: str, which: int, length: float) -> None:
        seen = Seen(self._cluster)
        end = time.monotonic() + LIMIT
        while not seen.leader and time.monotonic() < end:  # an election is under way
            self.mend()  # or a node has died by itself, as 1.11 does when the leadership moves while rows are sent
            time.sleep(0.1)
            seen = Seen(self._cluster)
        if not seen.leader:
            return
        voters = [node for node in self._cluster.nodes if seen.roles.get(node.address) == VOTER]
        leader = self._cluster.nodes[self._cluster.addresses.index(seen.leader)]
        followers = [node for node in voters if node is not leader]
        Random(which).shuffle(followers)
        if not followers and not kind.startswith("leader"):
            kind = "leader-killed"
        self.number += 1
        self.events[kind] += 1
        # Old servers die of some things by themselves.
        with suppress(SandboxError), OF_NODES[kind](self._cluster, leader, followers):
            time.sleep(length)
        self.mend()
        self.number += 1

    def mend(self) -> None:
        """Have all nodes run."""
        for node in self._cluster.status():
            if node.state == "paused":
                self._cluster.resume(node.number)
            elif node.state != "running":
                self._cluster.start(node.number)
