"""Find the nodes, one of them, or the leader, without waiting for more than a command needs.

A probe asks all nodes at the same time who leads and who the members are, and returns their answers as a View. A frozen
node would hold it up for the whole timeout, although `dqshell leader` has its answer once two of three voters agree.
So a command chooses the probe by what it needs:

    to show the state of nodes              probe_all_nodes
    to notice that a cluster is rebuilt     probe_answering_nodes
    to learn who leads, or who is a member  probe_majority
    to work with one node                   find_node, connect_to_leader
    to plan a change                        wait_for_confirmed_leader, in waiting.py
    to wait until something has happened    ClusterPoller, in poller.py

A probe that stops early has no answer from some healthy nodes yet, and its View lists them as offline. So the functions
that stop early return only a Leadership or a single Node, and never that View.

A `WaitRule` says when a probe stops: `once_led(N)` stops it N seconds after a majority has named the leader, and
`once_heard` as soon as the wanted node has answered. `network.brief(N)` is a timeout of N seconds, unless the user has
given one.

A View's `authority` is the node whose list of members is used: the leader, or else the node that most lists have as a
voter.
"""

from __future__ import annotations

from ...driver import Connection, Listener, ServerInfo
from ...driver.routing.advice.next_steps import no_leader_error
from ...driver.routing.known_cluster import KnownCluster
from ...driver.routing.leader import Search
from ...driver.routing.remembered_members import remembered_cluster, search_with_others
from ...errors import ConfigurationError, InterfaceError, NoLeader
from ...shell_command import shell_command
from .node import Node, View
from .probe import WaitRule, once_heard, once_led, probe_nodes
from .target import Target

_BRIEF_STEP_SECONDS = 2.0  # for one step with a node; MicroK8s gives a whole command only 4 seconds
_SHARE_OF_TIMEOUT = 0.4  # how long silent nodes are waited for after the leader is known


class Leadership:
    """Who leads, and who the members are. It does not tell which of them are online: `probe_all_nodes` does."""

    def __init__(self, view: View) -> None:
        self.leader = view.leader
        self.leader_is_confirmed = view.leader_is_confirmed
        self.has_members = view.authority is not None
        self._view = view

    def members(self) -> list[ServerInfo]:
        """The leader's list of members, or else that of another node. Raises NoLeader if no node has one."""
        if self._view.authority is None:
            raise NoLeader(self._view.no_members)
        return self._view.authority.members

    def leads(self, wanted: str) -> bool:
        """Whether the member with this whole name leads. Raises ConfigurationError, so that a typo is not a "no"."""
        try:
            node = self._view.find(wanted)
        except InterfaceError as error:
            raise ConfigurationError(error.message, advice="Give a member's whole address, host, name or id.") from None
        if node.role is None:
            raise ConfigurationError(f"{node.address} is not a member of this cluster")
        return node.is_leader

    def no_leader(self) -> NoLeader:
        """The error to raise if there is no `leader`. In that case, every node was awaited."""
        view = self._view
        return view.out_of_reach() or no_leader_error(why_no_leader(view), view.answers(), view.outage())


def probe_all_nodes(listener: Listener, target: Target, *, needs_members: bool = True) -> View:
    """The cluster, with the status and the release of each node.

    Once the leader is known, silent nodes get only a part of the default timeout, which is meant for a busy leader.

    Raises NoLeader if no node tells who the members are. A caller that reports this itself turns `needs_members` off.
    """
    wait_rule = once_led(target.network.brief(_SHARE_OF_TIMEOUT * target.network.timeout))
    view = _probe(target, listener, wait_rule, with_releases=True)
    if needs_members and view.authority is None:
        raise no_leader_error(view.no_members, view.answers(), view.outage())
    return view


def probe_answering_nodes(target: Target) -> View:
    """The cluster, for a caller that needs no silent node. Those get only a moment once the leader is known."""
    return _probe(target, Listener(), once_led(_BRIEF_STEP_SECONDS))


def probe_majority(listener: Listener, target: Target) -> Leadership:
    """The leader and the members, without waiting for the other nodes once a majority has named the leader.

    If the user has given a longer timeout, and members are remembered from an earlier run, a quick probe comes first.
    The whole timeout is used only if that finds no confirmed leader.
    """
    timeout = target.network.brief(_BRIEF_STEP_SECONDS)
    if timeout > _BRIEF_STEP_SECONDS and remembered_cluster(target.network, target.cluster):
        # The remembered members are asked only after the named servers have failed, so let those fail quickly.
        view = _probe(target, listener, once_led(), _BRIEF_STEP_SECONDS)
        if view.leader_is_confirmed:
            return Leadership(view)
        target = target.reached_through(target.cluster.addresses)  # with the remembered members, if they were used
    return Leadership(_probe(target, listener, once_led(), timeout))


def _probe(
    target: Target, listener: Listener, wait_rule: WaitRule, timeout: float | None = None, with_releases: bool = False
) -> View:
    addresses, network, cluster = target.addresses, target.network, target.cluster
    return probe_nodes(
        addresses, network, timeout, listener, wait_rule=wait_rule, with_releases=with_releases, cluster=cluster
    )


def why_no_leader(view: View) -> str:
    """Say whether a majority of the voters is missing, or only has not elected a leader yet."""
    if view.authority is None:
        return view.no_members
    voters = len(view.voters)
    answering = sum(node.is_online for node in view.voters)
    if answering < view.quorum:
        some_answer = any(node.is_replaced for node in view.voters) or view.absent(view.voters).unusable
        state = "not online" if some_answer else "unreachable"
        return f"no leader: {voters - answering} of {voters} voters {state}, no majority"
    health = shell_command("dqshell", "health")
    return f"no leader now, though {answering} of {voters} voters answer. To wait for an election, run `{health}`"


def unconfirmed(leader: Node) -> str:
    health = shell_command("dqshell", "health")
    return (
        f"{leader.address} says that it leads, but no majority of the voters agrees, so the cluster may be unable to "
        f"commit. For a diagnosis, run `{health}`"
    )


def find_node(listener: Listener, target: Target, wanted: str, *, lenient: bool = False) -> Node:
    """The node with this name, without waiting for others. See View.find for `lenient`, and for what is raised."""
    view = _probe(target, listener, once_heard(wanted, lenient))
    return view.find(wanted, lenient=lenient)


def connect_to_leader(listener: Listener, target: Target, patient: bool = False) -> Connection:
    """Connect to the leader. Raises NoLeader. `patient`: also wait if no node answers.

    `search_with_others` comes first, and also asks the members that are remembered from an earlier run. If there are
    none, or it has found no leader yet, the ordinary search follows.
    """

    def search(cluster: KnownCluster) -> Search:
        return Search(cluster.addresses, target.network, cluster=cluster)

    try:
        if found := search_with_others(search, target.cluster, target.network, target.wait, listener.notice):
            return found
    except NoLeader:
        if not patient:
            raise
    nodes = search(target.cluster)
    try:
        connection = nodes.run(target.wait, patient)
        nodes.census.tell_members(nodes.members)  # for the next search, if only this leader was named
        return connection
    finally:
        listener.detail(f"looked for the leader: {'; '.join(map(str, nodes.verdicts))}")
