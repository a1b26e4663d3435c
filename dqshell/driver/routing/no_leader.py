"""Explain why no leader was found, from what each node has answered.

When the search in leader.py fails, `failed_search` makes the error NoLeader from the last reply of each node, such as
"knows no leader", or the error of its connection. That error has a line for each node, the advice from advice/,
and a headline like this:

    no leader within 15 s: 2 of 3 voters unreachable: no majority
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ...errors import NoLeader
from ...errors.short_form import NodeAnswer
from ...wire.messages import VOTER, ServerInfo
from ..transport.via import Via
from .advice.next_steps import no_leader_error
from .advice.outage import Outage
from .known_cluster import Census, believed
from .probe import NodeReply


def outage_of(
    replies: Mapping[str, NodeReply | None], census: Census, known: Sequence[ServerInfo], seconds: float, via: Via
) -> Outage:
    """What a search has found, in which nobody has led for `seconds`.

    `replies`: the last one of each known node; None if it has not answered so far. `known`: the members from before.
    `census.own` has the lists of members that this cluster's nodes gave, and `census.strangers` those of other nodes.
    """
    source = believed(census.own)
    members = known if source is None else census.own[source]
    answers = {address: reply for address, reply in replies.items() if reply and reply.is_online}
    errors = {address: one.error if one else None for address, one in replies.items() if address not in answers}
    # A real voter knows the members. So a node that gave no such list at a voter's address is not that voter.
    blank = {member.address for member in members if member.role == VOTER}.difference(census.own)
    lists = {address: census.own.get(address, []) for address in answers if address not in {*blank, *census.strangers}}
    leaders = {address: reply.named_leader for address, reply in answers.items() if address not in census.strangers}
    return Outage(members, lists, errors, leaders, census.strangers, census.in_other_clusters, seconds, via)


def failed_search(headline: str, outage: Outage, report: Sequence[NodeAnswer]) -> NoLeader:
    """The error for a search. `headline` says how it has ended, and `report` has a line for each known node."""
    if error := outage.out_of_reach(report):
        return error
    voters, present = len(outage.voters), len(outage.present)
    if not voters:
        tally = f"{len(report) - len(outage.errors)} of {len(report)} known nodes answered"
    elif outage.is_majority(present):
        tally = f"{present} of {voters} voters answered: a majority, which has not elected a leader yet"
    else:
        # "Unreachable" would be wrong if something answers at a voter's address, but cannot be used as that voter.
        replaced = {*outage.leaders, *outage.strangers}.intersection(outage.voters).difference(outage.lists)
        some_answer = replaced or outage.absent(outage.voters).unusable
        tally = f"{voters - present} of {voters} voters {'not online' if some_answer else 'unreachable'}: no majority"
    return no_leader_error(f"{headline}: {tally}", report, outage)
