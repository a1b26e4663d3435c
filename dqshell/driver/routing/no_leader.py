"""Explain why no leader was found, from what each node has answered.

The search in leader.py keeps a `Verdict` for each node, such as "knows no leader", or the error of its connection. When
it fails, `failed_search` makes the error NoLeader from them. That has a line for each node, the advice from advice/,
and a headline like this:

    no leader within 15 s: 2 of 3 voters unreachable: no majority
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ...errors import Error, NoLeader
from ...errors.short_form import NodeAnswer
from ...wire.messages import SPARE, VOTER, Server, ServerInfo, role_name
from ..transport.via import Via
from .cluster_identity import about_stranger
from .known_cluster import Census


class Verdict:
    """The result of asking one node who leads: the leader that it named, or an error. `said` has it in words."""

    __slots__ = ("address", "error", "leader", "milliseconds", "said")

    def __init__(self, address: str, milliseconds: float, leader: Server | None, error: Error | None) -> None:
        self.address = address
        self.milliseconds = milliseconds
        self.leader = leader
        self.error = error
        if error is not None:
            self.said = error.message
        elif leader is None or not leader.address:
            self.said = "knows no leader"
        elif leader.address == address:
            self.said = "leads"
        else:
            self.said = f"says that {leader.address} leads"

    def mark_as_stranger(self, members: Sequence[ServerInfo]) -> None:
        """Record that the node lists these `members`, which are not ours. The leader that it names is ignored."""
        self.said = about_stranger(members, has_leader=bool(self.leader and self.leader.address))
        self.leader = None

    @property
    def answered(self) -> bool:
        return self.error is None

    @property
    def for_log(self) -> str:
        return self.said if self.error is None else f"cannot be asked: {self.error.for_log}"

    def __str__(self) -> str:
        return str(NodeAnswer(self.address, self.said, milliseconds=self.milliseconds))


def failed_search(
    headline: str,
    seconds: float,
    verdicts: Mapping[str, Verdict | None],
    census: Census,
    known: Sequence[ServerInfo],
    via: Via,
) -> NoLeader:
    """The error for a search. `headline` says how it has ended, and nobody has led for `seconds`.

    `verdicts`: the last one of each known node; None if it has not answered so far. `known`: the members from before.

    `census` has sorted the nodes by the lists of members that they gave. `census.own` has the lists of this cluster's
    members, and `census.strangers` those of other nodes, both by address. An Outage draws the conclusions: `present`
    are the voters that answer, and `out_of_reach` returns an error if the others name a leader that we cannot reach.
    """
    from .advice.next_steps import no_leader_error  # most searches succeed
    from .advice.outage import Outage

    source = believed(census.own)
    members = known if source is None else census.own[source]
    answers = {address: verdict for address, verdict in verdicts.items() if verdict and verdict.answered}
    errors = {address: one.error if one else None for address, one in verdicts.items() if address not in answers}
    # A real voter knows the members. So a node that gave no such list at a voter's address is not that voter.
    blank = {member.address for member in members if member.role == VOTER}.difference(census.own)
    lists = {address: census.own.get(address, []) for address in answers if address not in {*blank, *census.strangers}}
    leaders = {address: verdict.leader.address for address, verdict in answers.items() if verdict.leader}
    outage = Outage(
        members, lists, errors, leaders, census.strangers, led=census.in_other_clusters, seconds=seconds, via=via
    )

    roles = {member.address: role_name(member.role) for member in members}
    report = [_answer_of(address, roles.get(address), verdict) for address, verdict in verdicts.items()]
    if error := outage.out_of_reach(report):
        return error
    voters, present = len(outage.voters), len(outage.present)
    if not voters:
        tally = f"{len(answers)} of {len(verdicts)} known nodes answered"
    elif outage.is_majority(present):
        tally = f"{present} of {voters} voters answered: a majority, which has not elected a leader yet"
    else:
        # "Unreachable" would be wrong if something answers at a voter's address, but cannot be used as that voter.
        replaced = {*answers, *outage.strangers}.intersection(outage.voters).difference(lists)
        some_answer = replaced or outage.absent(outage.voters).unusable
        tally = f"{voters - present} of {voters} voters {'not online' if some_answer else 'unreachable'}: no majority"
    return no_leader_error(f"{headline}: {tally}", report, outage)


def _answer_of(address: str, role: str | None, verdict: Verdict | None) -> NodeAnswer:
    if verdict is None:
        return NodeAnswer(address, "has not answered so far", role)
    return NodeAnswer(address, verdict.said, role, verdict.milliseconds)


def believed(lists: Mapping[str, Sequence[ServerInfo]]) -> str | None:
    """The node whose list of members is the most credible: the one that most `lists` name as a voter; or None.

    Leaders do not update spares, so the list of a spare may be old. The order of the lists does not matter.
    """

    def credit(address: str) -> tuple[int, int]:
        roles = [member.role for members in lists.values() for member in members if member.address == address]
        return roles.count(VOTER), -roles.count(SPARE)

    return max(sorted(lists), key=credit, default=None)
