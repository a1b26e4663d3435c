"""Check that the named servers belong to one cluster. If not, statements would go to whichever leader answers first.

Suppose that the user gives `-s 10.0.0.1:9001,10.0.9.1:9001`, and the leader that was found does not list the second
address. That may be harmless: a tunnel, a second address of a member, or a node that was removed. So that server is
asked before a database is opened or copied. It belongs to another cluster if it shares no member with ours, or if its
side has another leader, or a majority to elect one. A server that does not answer is no obstacle, but a session asks it
again before its first write.
"""

from collections.abc import Mapping, Sequence

from ...errors import Refused
from ...shell_command import shell_command
from ...wire.messages import VOTER, ServerInfo
from .cluster_identity import keys, same_cluster
from .known_cluster import KnownCluster
from .network import Network
from .probe import NodeReply, ask_all


def unlisted(cluster: KnownCluster, node: str, members: Sequence[ServerInfo]) -> list[str]:
    """The named servers that are neither the connected `node` nor among its `members`."""
    known = {node, *(member.address for member in members)}
    if same_cluster(cluster.listed_members, members):  # the user's cluster.yaml describes this cluster
        known.update(cluster.listed.values())
    return [server for server in cluster.servers if server not in known]


def check_servers(
    servers: Sequence[str], leader: str, members: Sequence[ServerInfo], network: Network, seconds: float = 1.0
) -> list[str]:
    """Raise Refused if one of these servers, which the `leader` does not list, belongs to another cluster.

    Returns those that have answered that they follow this leader.
    """
    answers = {reply.address: reply for reply in ask_all(servers, network, seconds)}
    for answer in answers.values():
        if _is_of_another_cluster(answer, leader, members, answers):
            raise Refused(
                f"{leader} and {answer.address} belong to two clusters, but both are in your list of servers",
                advice="Name servers of one cluster only: "
                f"`{shell_command('-s', leader)}` or `{shell_command('-s', answer.address)}`.",
            )
    return [answer.address for answer in answers.values() if answer.named_leader == leader]


def _is_of_another_cluster(
    answer: NodeReply, leader: str, members: Sequence[ServerInfo], answers: Mapping[str, NodeReply]
) -> bool:
    """Whether the server that gave this `answer` belongs to another cluster than our `leader` with its `members`.

    A different list alone proves nothing: a removed node keeps its old list, but cannot elect a leader with it. So the
    server belongs to another cluster only in these cases:

    - Its list shares no member with ours.
    - It names another leader, and either still lists itself, or has a list that is not of our cluster.
    - It names no leader, but a majority of its voters is among the `answers`, and has the same list.
    """
    if not answer.members:
        return False
    if keys(answer.members).isdisjoint(keys(members)):
        return True
    if answer.named_leader == leader:
        return False
    if answer.named_leader:
        # After a recovery, `leader` may be alone while the others still list it.
        is_listed = any(member.address == answer.address for member in answer.members)
        return is_listed or not same_cluster(answer.members, members)
    voters = [member.address for member in answer.members if member.role == VOTER]
    agreeing = [address for address in voters if address in answers and answers[address].members == answer.members]
    return 2 * len(agreeing) > len(voters)  # they are about to elect a leader
