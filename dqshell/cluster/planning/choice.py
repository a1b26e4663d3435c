"""Choose the member that becomes the leader or a voter, with pure functions over plain data.

Before the leader is removed or drained (prepared for going down), another voter must take over. Before a voter is
drained, a stand-by or spare may get its vote. Each choice sorts the candidates by the tuple in its `rank`, where the
first difference decides. For example, of two followers that are otherwise equal, the one in another failure domain than
the leader takes over.

A member is `avoided` if it should not lead, such as one in the setting never_lead. Its `preference` is its place in the
setting preferred_leaders. policy.py fills in both.
"""

from collections.abc import Collection, Sequence

from ...driver import STANDBY, VOTER
from ..status.quorum import Member

# Milliseconds of a round trip from this machine.
_LATENCY_NOISE_MS = 5.0  # a smaller difference is noise
_OTHER_SITE_LATENCY_MS = 20.0  # a node that is this much further away than the nearest voter is at another site


def best_leader(
    members: Sequence[Member], excluded: Collection[int] = (), later: Collection[int] = ()
) -> Member | None:
    """The first of the `possible_leaders` whose id is not `excluded`; None if there is none."""
    return next((member for member in possible_leaders(members, later) if member.id not in excluded), None)


def possible_leaders(members: Sequence[Member], later: Collection[int] = ()) -> list[Member]:
    """The voters that can take the leadership over, the best one first: they answer, and need no restart.

    Those that should not lead come last. They are chosen only if the leader must go and nobody else is left; an
    election would then choose one of them, too. `later`: the ids of nodes that will soon be drained.
    """
    leader_domain = next((member.domain for member in members if member.leads), None)

    def rank(member: Member) -> tuple[object, ...]:
        return (
            member.drained,
            bool(member.avoided),
            member.id in later,
            leader_class(member, members),
            member.domain == leader_domain,  # whatever takes the leader down may take its neighbours, too
            _distance(member),
        )

    followers = [member for member in members if member.role == VOTER and member.online and not member.leads]
    return sorted((member for member in followers if not member.needs_restart), key=rank)


def leader_class(member: Member, members: Sequence[Member]) -> tuple[bool, int, bool]:
    """A rank for how well a member suits as the leader; less is better.

    It is decided first by whether the member is `avoided`, then by its `preference`, and then by whether it is at a
    distant site. Moving the leadership is worth an election only if the next leader has a better rank.
    """
    latencies = [one.latency for one in members if one.role == VOTER and one.latency is not None]
    is_distant = (member.latency or 0.0) > min(latencies, default=0.0) + _OTHER_SITE_LATENCY_MS
    return bool(member.avoided), member.preference, is_distant


def substitute(members: Sequence[Member], leaving: Member) -> Member | None:
    """The best node to take the vote of `leaving`, among those that answer and are not drained."""
    others = [member for member in members if member.id != leaving.id]
    domains_of_voters = [member.domain for member in others if member.role == VOTER]

    def rank(member: Member) -> tuple[object, ...]:
        return (
            domains_of_voters.count(member.domain),
            bool(member.avoided),  # any voter may be elected
            member.role != STANDBY,  # a stand-by has the data already
            member.weight or 0,
            _distance(member),
        )

    able = [member for member in others if member.role != VOTER and member.online and not member.drained]
    return min(able, key=rank, default=None)


def _distance(member: Member) -> tuple[float, int]:
    """Nodes at almost the same distance keep a fixed order, so that the next plan chooses the same one."""
    return (member.latency or 0.0) // _LATENCY_NOISE_MS, member.id
