"""Views of clusters that do not exist, made of what their nodes could have said."""

from dqshell.cluster.status.cluster_view import Node, View
from dqshell.driver import VOTER, ServerInfo
from dqshell.driver.routing.advice.absent import Presence
from dqshell.errors import NodeUnreachable


class Cluster:
    """Members n1.invalid:1, ... with ids 1, ..., of which the first leads. All agree, until told otherwise."""

    def __init__(self, *roles: int) -> None:
        self.members = [ServerInfo(number, f"n{number}.invalid:1", role) for number, role in enumerate(roles, 1)]
        self.nodes: list[Node] = []
        for member in self.members:
            node = self.stranger(member.address)
            node.id, node.role = member.id, member.role
            node.members = list(self.members)
            node.named_leader = "n1.invalid:1"
            node.failure_domain, node.weight, node.latency = member.id, 0, 1.0
        self.nodes[0].is_leader = True

    def stranger(self, address: str) -> Node:
        """A node that answers, and is no member."""
        node = Node(address)
        node.named_leader = ""
        self.nodes.append(node)
        return node

    def kill(self, number: int) -> None:
        node = self.nodes[number - 1]
        node.error = NodeUnreachable("cannot connect: connection refused")
        node.named_leader, node.latency, node.members = None, None, []

    def recover_alone(self, number: int) -> None:
        """Make of a member a cluster of its own, of which the others do not know."""
        node = self.nodes[number - 1]
        node.named_leader, node.members = node.address, [self.members[number - 1]]

    @property
    def view(self) -> View:
        return View(self.nodes, next((node for node in self.nodes if node.is_leader), self.nodes[0]))


def voters(count: int) -> Cluster:
    return Cluster(*[VOTER] * count)


def up_if(is_online: bool) -> Presence:
    return Presence.ONLINE if is_online else Presence.DOWN


def leaderless(count: int, *dead: int) -> Cluster:
    """Voters that name no leader, of which those with these numbers do not answer."""
    cluster = voters(count)
    for node in cluster.nodes:
        node.named_leader, node.is_leader = "", False
    for number in dead:
        cluster.kill(number)
    return cluster
