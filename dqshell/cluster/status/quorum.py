"""Calculate majorities, with pure functions over plain data.

A Member is what is known about one member, without any connection. So a plan can ask what would happen after a step, by
changing copies of the members and counting again. QuorumState does the counting:

    voters  online  quorum  tolerates
    3       3       2       1
    4       3       3       0
    3       1       2       -1         the majority is lost

A "drained" member was prepared for maintenance, and may go down at any time. `without_drained` counts it as offline.
"""

from collections.abc import Collection, Iterable
from dataclasses import KW_ONLY, dataclass, replace
from math import inf
from typing import Any

from ...driver import VOTER
from ...driver.quirks import restart_marker
from ...driver.routing.advice.absent import Presence
from ...wording import counted, listed, plural
from .drain_marker import DrainMarker

# The weight of a drained node. It tells every machine that the node may go down.
DRAINED_WEIGHT = restart_marker.DRAINED_WEIGHT

NOT_PREFERRED_RANK = 1 << 30  # the `preference` of a member that is not among the preferred leaders

# Why one member is not online, and why several are. Any other presence means that they do not answer.
_ABSENCES = {
    Presence.CUT_OFF: ("{} answers, but does not follow the leader", "{} answer, but do not follow the leader"),
    Presence.UNUSABLE: ("{} answers, but cannot be asked", "{} answer, but cannot be asked"),
    Presence.REPLACED: (
        "an empty or different node runs in place of the member {}",
        "empty or different nodes run in place of the members {}",
    ),
}
_HOW_TO_GET_BACK = {
    Presence.SILENT: "It may be busy or frozen. Wait until it is back, or restart it.",
    Presence.UNUSABLE: "Check the certificates and the transport with which this machine reaches it.",
    Presence.REPLACED: "Remove that member, and then add the node at its address as a new member.",
}


@dataclass(eq=False)
class Member:
    """One member of a cluster.

    role           0 voter, 1 stand-by, 2 spare
    latency        in milliseconds
    drained        it may go down at any time
    marker         who drained it and when; None if the node has no drain marker
    probed_at      when it was asked for that marker, in seconds since 1970
    drained_here   this user has drained it, on this machine
    needs_restart  it must not get the leadership before it was restarted
    avoided        why it should not get the leadership, such as "is evacuated"; "" if it may
    preference     its place among the preferred leaders, from 0
    is_managed     its application chooses the roles, as all that we know do
    keeps_role     its application would not learn of a role that we give it (see Application.keeps_role)
    """

    id: int
    address: str
    role: int
    _: KW_ONLY
    presence: Presence = Presence.ONLINE
    leads: bool = False
    domain: int | None = None
    weight: int | None = None
    latency: float | None = None
    drained: bool = False
    marker: DrainMarker | None = None
    probed_at: float = inf
    drained_here: bool = False
    needs_restart: bool = False
    avoided: str = ""
    preference: int = NOT_PREFERRED_RANK
    is_managed: bool = False
    keeps_role: bool = False

    @property
    def online(self) -> bool:
        return self.presence is Presence.ONLINE

    @property
    def answers(self) -> bool:
        return self.presence in (Presence.ONLINE, Presence.CUT_OFF)

    @property
    def absence(self) -> str:
        """A sentence that says why it is not online."""
        return absences([self])[0]

    @property
    def how_to_get_back(self) -> str:
        """The advice for a member that does not answer as itself."""
        return _HOW_TO_GET_BACK.get(self.presence, "Wait until it is back, or start it.")

    @property
    def drained_by_others(self) -> bool:
        """Whether somebody else works on it, who will also undrain it."""
        return self.marker is not None and not self.drained_here

    @property
    def maintenance(self) -> str:
        """A sentence about its drain marker.

        A node loses its marker when it restarts, so a marker normally shows that the node has not restarted. The marker
        of a rolling restart does not show that, because it is set again after the restart.
        """
        assert self.marker is not None
        since = "is not back in service yet" if self.marker.is_rolling else "has not restarted since"
        return f"{self.address} was {self.marker}, and {since}"

    def changed(self, **facts: Any) -> Member:
        """A copy with some attributes changed."""
        return replace(self, **facts)


class QuorumState:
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
    def numbers(self) -> dict[str, int]:
        """The numbers by the names that scripts know."""
        return {"voters": self.voters, "online": self.online, "quorum": self.quorum, "tolerates": self.tolerates}

    @property
    def counts(self) -> str:
        """Only the numbers."""
        return f"{counted(self.voters, 'voter')}, {self.online} online, quorum {self.quorum}"

    def __str__(self) -> str:
        if self.works:
            return f"{self.counts}: works, tolerates {counted(self.tolerates, 'more failure')}"
        if not self.voters:
            return f"{self.counts}: NO QUORUM, no member is a voter"
        return f"{self.counts}: NO QUORUM, {-self.tolerates} more must come back"


def absences(members: Iterable[Member]) -> list[str]:
    """Why these members are not online, with one sentence for all that have the same reason."""
    groups: dict[tuple[str, str], list[str]] = {}
    for member in members:
        forms = _ABSENCES.get(member.presence, ("{} does not answer", "{} do not answer"))
        groups.setdefault(forms, []).append(member.address)
    return [plural(len(names), *forms).format(listed(names)) for forms, names in groups.items()]


def without(members: Iterable[Member], addresses: Collection[str]) -> list[Member]:
    """A copy of the members in which those with these addresses count as offline."""
    return [one.changed(presence=Presence.DOWN) if one.address in addresses else one for one in members]


def without_drained(members: Iterable[Member], leaves: int | None = None) -> list[Member]:
    """A copy of the members in which the drained ones, and the one with the id `leaves`, count as offline."""
    return [one.changed(presence=Presence.DOWN) if one.drained or one.id == leaves else one for one in members]


def majority(voters: int) -> int:
    """The size of a majority of this many voters. For 0 it is 1, because that cluster is lost."""
    return voters // 2 + 1
