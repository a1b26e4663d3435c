"""The maintenance that goes on during a mistake, with dqshell or by hand.

By hand, the administrator changes nothing unless all nodes answer, and moves the leadership only if that is the task
or if the leader is to go down.
"""

from __future__ import annotations

import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from dqshell.errors.classes import SandboxError
from tests.aftermath import check
from tests.aftermath.client import TRANSFER, Client, Failure

from .harm import absent

if TYPE_CHECKING:
    from dqshell.config.sandbox import SandboxNode
    from dqshell.sandbox.local import Sandbox

    from .scene import Dqshell

_CODES = (0, 1, 3, 4, 5, 7, 124)  # it may refuse or fail; only the harm counts
_OPTIONS = "--yes --timeout 1 --wait 6"
_STABLE = 0.5  # seconds between two restarts
_TRANSFER = 4.0  # seconds; a node gives up after one election timeout


@dataclass
class Administrator:
    cluster: Sandbox
    dqshell: Dqshell | None
    leader: SandboxNode  # when the scene began
    follower: SandboxNode
    is_strict: bool
    drained: SandboxNode | None = None  # it was to go down and stay so, whether or not it came to that
    stopped: set[SandboxNode] = field(default_factory=set)  # on purpose, and not yet started again

    def drain_leader(self) -> None:
        self._drain(self.leader)

    def drain_follower(self) -> None:
        self._drain(self.follower)

    def transfer(self) -> None:
        if self.dqshell:
            self.dqshell.run(f"transfer {_OPTIONS} --away-from {self.leader.address}", _CODES)
        else:
            self._relieve(self.leader)

    def rolling_restart(self) -> None:
        if self.dqshell:
            self.dqshell.run(f"rolling-restart {_OPTIONS} --stable {_STABLE}", _CODES, self._restart)
            return
        for node in sorted(self.cluster.nodes, key=lambda node: node is self.leader):
            if not self._relieve(node):
                return
            self._restart(node.address)
            time.sleep(_STABLE)

    def _drain(self, node: SandboxNode) -> None:
        self.drained = node
        if self.dqshell:
            line = f"drain {_OPTIONS} {node.address} {'--strict' if self.is_strict else ''}"
            can_go_down = self.dqshell.run(line, _CODES).code == 0
        else:
            can_go_down = self._relieve(node)
        if can_go_down:
            self._stop(node)

    def _relieve(self, node: SandboxNode) -> bool:
        """Take the leadership from a node if it has it. Returns whether the node may go down."""
        if absent(self.cluster, self.cluster.nodes):
            return False
        if not check.leads(self.cluster, node):
            return True
        successor = self.follower if node is self.leader else self.leader
        deadline = time.monotonic() + _TRANSFER
        with suppress(Failure, OSError), Client(self.cluster, node.address, timeout=_TRANSFER) as client:
            client.ask(TRANSFER, successor.id)
        while not check.leads(self.cluster, successor):
            if time.monotonic() > deadline:
                return False
            time.sleep(0.05)
        return True

    def _stop(self, node: SandboxNode) -> None:
        self.stopped.add(node)
        with suppress(SandboxError):  # it has ended by itself
            self.cluster.kill(node.number)  # a node with a query does not stop in an orderly way

    def _restart(self, address: str) -> None:
        node = self.cluster.nodes[self.cluster.addresses.index(address)]
        self._stop(node)
        self.cluster.start(node.number)
        self.stopped.remove(node)


MAINTENANCE = {
    "none": lambda _: None,
    "drain-leader": Administrator.drain_leader,
    "drain-follower": Administrator.drain_follower,
    "transfer": Administrator.transfer,
    "rolling-restart": Administrator.rolling_restart,
}
