"""Calculate majorities, with pure functions over plain data."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import KW_ONLY, dataclass, replace
from typing import Any

from ..driver import VOTER

# The weight of a drained node. It tells every machine that the node may go down. Applications prefer light nodes, so
# they promote others. A node forgets its weight when it restarts.
DRAINED_WEIGHT = (1 << 53) - 1  # the largest integer that all JSON readers preserve


@dataclass(eq=False)
class Member:
    """One member of a cluster.

    role      0 voter, 1 stand-by, 2 spare
    online    it answers; a voter must also name the leader
    latency   in milliseconds
    drained   it may go down at any time
    replaced  it is not online, and another node runs at its address
    cut_off   it is not online, although it answers: a voter that names no leader, or another one

    `needs_restart`: it must not get the leadership before it was restarted.
    """

    id: int
    address: str
    role: int
    _: KW_ONLY
    online: bool = True
    leads: bool = False
    domain: int | None = None
    weight: int | None = None
    latency: float | None = None
    drained: bool = False
    replaced: bool = False
    cut_off: bool = False
    needs_restart: bool = False

    @property
    def answers(self) -> bool:
        return self.online or self.cut_off

    @property
    def absence(self) -> str:
        """A sentence that says why it is not online."""
        return f"{self.address} {'answers, but does not follow the leader' if self.cut_off else 'does not answer'}"

    def changed(self, **facts: Any) -> Member:
        """A copy with some attributes changed."""
        return replace(self, **facts)


class Standing:
    """The state of the votes. `tolerates`: how many more voters may fail; negative if the majority is lost."""

    def __init__(self, members: Iterable[Member]) -> None:
        voters = [member for member in members if member.role == VOTER]
        self.voters = len(voters)
        self.online = sum(member.online for member in voters)
        self.quorum = majority(self.voters)
        self.tolerates = self.online - self.quorum

    @property
    def works(self) -> bool:
        """Whether there is a majority. Without one, nothing can be changed, and soon there is no leader."""
        return self.tolerates >= 0

    @property
    def counts(self) -> str:
        """Only the numbers."""
        return f"{self.voters} voter{'s' if self.voters != 1 else ''}, {self.online} online, quorum {self.quorum}"

    def __str__(self) -> str:
        if self.works:
            return f"{self.counts}: works, tolerates {self.tolerates} more failure{'s' if self.tolerates != 1 else ''}"
        return f"{self.counts}: NO QUORUM, {-self.tolerates} more must come back"


def majority(voters: int) -> int:
    """The size of a majority of this many voters. For 0 it is 1, because that cluster is lost."""
    return voters // 2 + 1
