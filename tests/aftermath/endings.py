"""The ways in which the campaign ends or disturbs what it runs."""

import signal
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass

from dqshell.config.sandbox_file import SandboxNode
from dqshell.sandbox.local import Sandbox
from tests.limits import LIMIT
from tests.soak.faults import OF_NODES

from . import check
from .client import BUSY, Client, Failure
from .process import Process
from .shop import DATABASE

TIMEOUT = 0.4  # seconds, for the ending "timeout"
_READING_ON = 1.0  # seconds in which dqshell is to notice that its reader stalls

# The check writes in a second what takes a real cluster minutes, so the limit for an idle transaction is shorter, too.
SETTINGS = {"timeout": f"?timeout={TIMEOUT}", "stall": "?idle_timeout=0.5"}


@dataclass
class Scene:
    """A process in the middle of its work. `leader` is the node that led when it began."""

    cluster: Sandbox
    process: Process
    leader: SandboxNode
    followers: list[SandboxNode]
    traffic: Callable[[], int]  # the bytes that the leader has read and written

    def fault(self, name: str) -> AbstractContextManager[None]:
        return OF_NODES[name](self.cluster, self.leader, self.followers)


def _normal(scene: Scene) -> None:
    pass


def _close_pipe(scene: Scene) -> None:
    scene.process.close_pipe()


def _signal(number: int) -> Callable[[Scene], None]:
    return lambda scene: scene.process.signal(number)


def _interrupt_twice(scene: Scene) -> None:
    scene.process.signal(signal.SIGINT)
    scene.process.wait(0.1)  # two at once would count as one
    scene.process.signal(signal.SIGINT)


def _lasting(fault: str, seconds: float) -> Callable[[Scene], None]:
    def cause(scene: Scene) -> None:
        with scene.fault(fault):
            scene.process.wait(seconds)

    return cause


def _stall(scene: Scene) -> None:
    """Nobody reads the output, while others write and connect."""
    scene.process.is_read = False
    scene.process.wait(5.0, scene.process.has_unread_output)  # on a busy machine, its query may not have begun yet
    deadline = time.monotonic() + LIMIT
    while time.monotonic() < deadline:  # until it no longer reads on, however slow the machine is
        before = scene.traffic()
        scene.process.wait(_READING_ON + 0.2)
        if scene.traffic() - before < 50_000 or scene.process.code is not None:
            break
    try:
        with Client(scene.cluster, check.leader(scene.cluster).address, DATABASE) as client:
            client.execute("BEGIN IMMEDIATE; ROLLBACK")
    except Failure as failure:
        if failure.code == BUSY:
            return  # its transaction has written, and so nobody else can
    check.write_pages(scene.cluster, DATABASE)


def _freeze_leader(scene: Scene) -> None:
    with scene.fault("leader-frozen"):
        _wait_for_election(scene)


def _kill_followers(scene: Scene) -> None:
    """What the leader commits from now on reaches no other log, and the next leader is one of the others."""
    scene.process.signal(signal.SIGSTOP)  # so that it is still at the same point afterwards
    with ExitStack() as until_the_election:
        with scene.fault("followers-killed"):
            scene.process.signal(signal.SIGCONT)
            scene.process.wait(6.0, lambda: not check.leads(scene.cluster, scene.leader), poll=0.1)
            scene.process.wait(0.1)
            until_the_election.enter_context(scene.fault("leader-frozen"))
        _wait_for_election(scene)


def _wait_for_election(scene: Scene) -> None:
    """Not for ever: after a change of the members, the followers may be no majority."""
    deadline = time.monotonic() + 8.0
    while time.monotonic() < deadline and not any(check.leads(scene.cluster, node) for node in scene.followers):
        scene.process.wait(0.1)
        time.sleep(0.1)


# Any client can end cleanly after these, if its result is finite. Nobody may be told to restart a node then.
CLEAN: dict[str, Callable[[Scene], None]] = {
    "normal": _normal,
    "closed-pipe": _close_pipe,
    "sigint": _signal(signal.SIGINT),
    "sigterm": _signal(signal.SIGTERM),
    "sighup": _signal(signal.SIGHUP),
    "stall": _stall,
}
LOST_LEADER = {
    "transfer": _lasting("transfer", 0.0),
    "slow-transfer": _lasting("slow-transfer", 1.0),
    "leader-killed": _lasting("leader-killed", 0.5),
    "leader-frozen": _freeze_leader,
    "followers-killed": _kill_followers,
}
ENDINGS = {
    **CLEAN,
    **LOST_LEADER,
    # The leader is silent for longer than the process waits, but not for so long that another one is elected.
    "timeout": _lasting("leader-frozen", 2 * TIMEOUT),
    "sigint-twice": _interrupt_twice,
    "sigkill": _signal(signal.SIGKILL),
}
END_THE_ENDLESS = ("closed-pipe", "sigint", "sigterm", "sighup", "sigint-twice", "sigkill")
