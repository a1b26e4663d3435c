"""Compare two views of a cluster's members, with pure functions over plain data.

approval.py compares the members that a plan expects with the present ones, and decides which differences matter. This
module only lists them, by address. After a failover, `differences(then, now)` may give:

    LEADS  10.0.0.2:9001 leads now
    DOWN   10.0.0.1:9001 does not answer any more

CUT_OFF is a voter that answers, but has stopped following the leader. DRAINED is a member that somebody has prepared
for maintenance, so that it may go down.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from ...driver.routing.advice.absent import Presence
from ...driver.routing.cluster_identity import same_cluster
from ...wire.messages import VOTER, role_name
from ..status.naming import id_text
from ..status.quorum import Member


class DifferenceKind(Enum):
    """What has happened to a member."""

    JOINED = auto()
    LEFT = auto()
    REPLACED = auto()  # its address belongs to a member with another id
    ROLE = auto()
    DOWN = auto()
    CUT_OFF = auto()
    BACK = auto()
    DRAINED = auto()
    LEADS = auto()


MEMBERSHIP_CHANGES = (DifferenceKind.JOINED, DifferenceKind.LEFT, DifferenceKind.REPLACED, DifferenceKind.ROLE)
REACHABILITY_CHANGES = (DifferenceKind.DOWN, DifferenceKind.CUT_OFF, DifferenceKind.BACK)


@dataclass(frozen=True)
class MemberDifference:
    """One change at one address. `then` is None for a member that has joined, and `now` for one that has left."""

    change: DifferenceKind
    address: str
    then: Member | None
    now: Member | None

    @property
    def was_voter(self) -> bool:
        return self.then is not None and self.then.role == VOTER

    @property
    def is_voter(self) -> bool:
        return self.now is not None and self.now.role == VOTER

    @property
    def presence(self) -> Presence | None:
        return None if self.now is None else self.now.presence

    def __str__(self) -> str:
        if self.now is None:
            return f"{self.address} is no longer a member"
        if self.then is None:
            role = role_name(self.now.role)
            return f"{self.address} has joined as a {role}, with the id {id_text(self.now.id)}"
        if self.change is DifferenceKind.DOWN and self.presence is Presence.REPLACED:
            return f"{self.address} has lost its data, or a different node has taken its address"
        if self.change is DifferenceKind.DOWN and self.presence is Presence.UNUSABLE:
            return f"{self.now.absence} now"
        what = {
            DifferenceKind.REPLACED: (
                f"was replaced by another node (id {id_text(self.now.id)} instead of {id_text(self.then.id)})"
            ),
            DifferenceKind.ROLE: f"was changed from a {role_name(self.then.role)} to a {role_name(self.now.role)}",
            DifferenceKind.DOWN: "does not answer any more",
            DifferenceKind.CUT_OFF: "no longer follows the leader",
            DifferenceKind.BACK: "did not answer before, but answers again now",
            DifferenceKind.DRAINED: f"was {self.now.marker or 'drained by another command'}, and may go down",
            DifferenceKind.LEADS: "leads now",
        }
        return f"{self.address} {what[self.change]}"


def differences(then: Sequence[Member], now: Sequence[Member]) -> list[MemberDifference]:
    """All that has changed. A member that has moved to another address has left, and has joined again."""
    before = {member.address: member for member in then}
    after = {member.address: member for member in now}
    return [
        MemberDifference(change, address, before.get(address), after.get(address))
        for address in before | after
        for change in _changes(before.get(address), after.get(address))
    ]


def _changes(then: Member | None, now: Member | None) -> Iterator[DifferenceKind]:
    if then is None:
        yield DifferenceKind.JOINED
    elif now is None:
        yield DifferenceKind.LEFT
    elif now.id != then.id:
        yield DifferenceKind.REPLACED
    else:
        yield from _changes_of_state(then, now)


def _changes_of_state(then: Member, now: Member) -> Iterator[DifferenceKind]:
    """The changes of a member that has kept its id and its address.

    A member `answers` if it is `online`, or if it is cut off: a voter that does not follow the leader. Its `marker`
    tells who has drained it and when, so a different marker means that it was drained anew.
    """
    if now.role != then.role:
        yield DifferenceKind.ROLE
    if then.answers and not now.answers:
        yield DifferenceKind.DOWN
    if then.online and now.presence is Presence.CUT_OFF:
        yield DifferenceKind.CUT_OFF
    if now.answers and not then.answers:
        yield DifferenceKind.BACK
    has_other_marker = then.marker is not None and now.marker not in (None, then.marker)
    if now.drained and (not then.drained or has_other_marker):
        yield DifferenceKind.DRAINED
    if now.leads and not then.leads:
        yield DifferenceKind.LEADS


def signs_of_another_cluster(then: Sequence[Member], now: Sequence[Member]) -> list[MemberDifference]:
    """If `now` are the members of another cluster, the differences that show it; otherwise an empty list.

    These are the members whose address belongs to another id now, and the voters that have left. Stand-bys and spares
    that were merely removed do not count, because a script may remove many of them at once.
    """
    found = [one for one in differences(then, now) if one.change in (DifferenceKind.LEFT, DifferenceKind.REPLACED)]
    gone = [one for one in found if one.was_voter or one.change is DifferenceKind.REPLACED]
    only_removed = {one.address for one in found if one not in gone}
    before = [member for member in then if member.address not in only_removed]
    return [] if same_cluster(before, now) else gone
