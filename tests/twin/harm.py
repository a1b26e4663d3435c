"""How much harm a scene has done. The referees are a bare client and the nodes' processes."""

import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial

from dqshell.config.sandbox_file import SandboxNode
from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.aftermath.client import BUSY, Client, Failure

from .application import DATABASE, Application

_SILENCE = 3.0  # seconds without an answer, or without the write lock. That is twice the election timeout
_ELECTIONS = 20.0  # seconds
_PAUSE = 0.1  # seconds


@dataclass(frozen=True)
class Harm:
    """The state of a cluster after a scene. It is false if all is sound."""

    text: str = ""
    lost_voters: int = 0
    refuses_writes: bool = False
    is_damaged: bool = False  # confirmed writes are missing, or a check has failed although no voter is lost

    def __bool__(self) -> bool:
        return self.exceeds(Harm())

    def exceeds(self, other: Harm) -> bool:
        """Whether it is greater in any respect. Harm of one kind does not excuse that of another."""
        return (
            self.lost_voters > other.lost_voters
            or self.refuses_writes > other.refuses_writes
            or self.is_damaged > other.is_damaged
        )

    def __str__(self) -> str:
        return f"{self.text} (voters lost: {self.lost_voters})" if self else "sound"


class Harmed(check.Damage):
    """Damage that has been measured."""

    def __init__(self, harm: Harm) -> None:
        super().__init__(str(harm))
        self.harm = harm


def absent(cluster: Sandbox, nodes: Sequence[SandboxNode]) -> dict[SandboxNode, str]:
    """Those of the nodes that do not answer, each with what has become of it."""
    with ThreadPoolExecutor() as pool:
        fates = pool.map(partial(_fate, cluster), nodes)
        return {node: fate for node, fate in zip(nodes, fates, strict=True) if fate}


def _fate(cluster: Sandbox, node: SandboxNode) -> str:
    try:
        with Client(cluster, node.address, timeout=_SILENCE) as client:
            client.leader()
    except TimeoutError:
        return f"{node.address} is silent"
    except OSError:
        return f"{node.address} has ended: {check.last_words(node)}"
    return ""


@contextmanager
def counting_losses(cluster: Sandbox, spares: int = 0) -> Iterator[None]:
    """If a block finds damage, count the lost voters. Those that were stopped in an orderly way are not lost."""
    try:
        yield
    except Harmed:
        raise
    except (check.Damage, SandboxError) as error:
        voters = cluster.nodes[: len(cluster.nodes) - spares]
        lost = absent(cluster, [node for node in voters if check.last_words(node) != check.STOPPED])
        raise Harmed(Harm(str(error), len(lost), is_damaged=not lost)) from error


def measure(cluster: Sandbox, application: Application, excused: SandboxNode | None = None) -> Harm:
    """Judge a cluster of voters whose clients have all ended. `excused` was to go down, and so is never lost."""
    gone: dict[SandboxNode, str] = {}
    accepts_writes = False
    while True:  # until no more nodes fall, since a write can end one
        news = absent(cluster, [node for node in cluster.nodes if node not in gone])
        if accepts_writes and not news:
            break
        gone |= news
        _kill(cluster, list(news))  # a silent one would keep a core busy
        rest = [node for node in cluster.nodes if node not in gone]
        accepts_writes = len(rest) > len(gone) and _accepts_writes(cluster, rest)
        if not accepts_writes:
            gone |= absent(cluster, rest)
            break

    findings = [fate for node, fate in gone.items() if node is not excused]
    lost_voters = len(findings)
    if not accepts_writes:
        findings.append("the cluster accepts no writes")
    damage = []
    try:
        if not accepts_writes:
            _kill(cluster, cluster.nodes)
            for node in cluster.nodes:
                cluster.start(node.number)
        _check_rows(cluster, application)
    except (check.Damage, SandboxError) as error:
        damage.append(str(error))
    return Harm("; ".join(findings + damage), lost_voters, not accepts_writes, bool(damage))


def _kill(cluster: Sandbox, nodes: Sequence[SandboxNode]) -> None:
    for node in nodes:
        with suppress(SandboxError):  # it has ended by itself
            cluster.kill(node.number)


def _accepts_writes(cluster: Sandbox, nodes: Sequence[SandboxNode]) -> bool:
    """An election or a slow commit gets more time than a write lock, which no client can still need."""
    deadline = time.monotonic() + _ELECTIONS
    refusals = 0
    while time.monotonic() < deadline and refusals * _PAUSE < _SILENCE:
        for node in filter(partial(check.leads, cluster), nodes):
            try:
                with Client(cluster, node.address, DATABASE, _SILENCE) as client:
                    client.execute("REPLACE INTO events VALUES (0, random())")
                return True
            except (Failure, OSError) as error:
                refusals += isinstance(error, Failure) and error.code == BUSY
        time.sleep(_PAUSE)
    return False


def _check_rows(cluster: Sandbox, application: Application) -> None:
    deadline = time.monotonic() + _ELECTIONS
    while True:
        try:
            with Client(cluster, check.leader(cluster).address, DATABASE) as client:
                return application.check_confirmed(client)
        except (Failure, OSError) as error:
            if time.monotonic() > deadline:
                raise check.Damage(f"cannot read: {error}") from error
        time.sleep(_PAUSE)
