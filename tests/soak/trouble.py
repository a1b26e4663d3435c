"""What happens to the nodes: they are killed, frozen, stopped, started again, and robbed of their leadership."""

from __future__ import annotations

import threading
import time
from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING

from dqshell.driver import VOTER, Connection
from dqshell.errors import Error
from dqshell.errors.classes import SandboxError
from tests.cli.program import dqshell
from tests.limits import LIMIT

from .bare import Seen

if TYPE_CHECKING:
    from random import Random

    from dqshell.sandbox.local import Sandbox

_KINDS = [
    *("transfer", "transfer", "kill leader", "kill follower", "kill all", "stop leader"),
    *("freeze leader", "freeze follower", "freeze followers", "freeze followers and kill them"),
]


class Trouble:
    """`number` grows with each event, at its beginning and at its end."""

    def __init__(self, cluster: Sandbox, random: Random) -> None:
        self.number = 0
        self.events: Counter[str] = Counter()
        self._cluster = cluster
        self._random = random
        self._lock = threading.Lock()  # held for an event

    def step(self) -> None:
        kind, which = self._random.choice(_KINDS), self._random.randrange(100)
        length, pause = self._random.uniform(0.0, 2.0), self._random.uniform(0.5, 4.0)
        time.sleep(pause)
        with self._lock:
            self._cause(kind, which, length)

    def recover(self, members: list[str]) -> None:
        """End a deadlock of these members, as docs/guides/recovery.md says."""
        with self._lock:
            self.events["recover"] += 1
            for address in self._cluster.addresses:
                self._do("kill", address)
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
        followers = sorted(address for address, role in seen.roles.items() if role == VOTER and address != seen.leader)
        if not followers and "leader" not in kind:
            kind = "kill leader"
        one = followers[which % len(followers)] if followers else ""
        self.number += 1
        self.events[kind] += 1
        if kind == "transfer":
            self._transfer(seen.leader, one)
        else:
            victims = {"leader": [seen.leader], "follower": [one], "all": [seen.leader, *followers]}
            for address in victims.get(kind.split()[1], followers):
                self._do(kind.split()[0], address)
            time.sleep(length)
            if kind.endswith("kill them"):
                for address in followers:
                    self._do("kill", address)
        self.mend()
        self.number += 1

    def mend(self) -> None:
        """Have all nodes run."""
        for node in self._cluster.status():
            if node.state == "paused":
                self._cluster.resume(node.number)
            elif node.state != "running":
                self._cluster.start(node.number)

    def _transfer(self, leader: str, target: str) -> None:
        id = next(node.id for node in self._cluster.nodes if node.address == target)
        try:
            with Connection.connect(leader, 2.0) as connection:
                connection.transfer(id)
        except Error:
            pass  # it leads no more, or has died of that

    def _do(self, what: str, address: str) -> None:
        number = self._cluster.addresses.index(address) + 1
        act = {"kill": self._cluster.kill, "freeze": self._cluster.pause, "stop": self._cluster.stop}[what]
        try:
            act(number)
        except SandboxError:
            # It has died by itself, as old servers do of some things. Or it hangs in its shutdown, as 1.18.2 may do for
            # minutes: then it neither votes nor can be started, so kill it, as systemd does.
            with suppress(SandboxError):
                self._cluster.kill(number)
