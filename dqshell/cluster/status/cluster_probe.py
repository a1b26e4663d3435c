"""Ask all nodes of a cluster at the same time, and combine their answers.

This is called a probe, and its result is a View (see cluster_view.py). Each node is asked, in a thread of its own, who
leads, who the members are, and what its weight is. Any member that an answer names is asked, too, so one address is
enough:

    10.0.0.1:9001 is asked          it lists .1, .2 and .3, and names .2 as the leader
    .2 and .3 are asked at once     .2 says that it leads; .3 refuses the connection
    the View has three nodes        their roles come from the list of .2, and .3 has an error

A "stranger" is a node that lists the members of another cluster. The nodes that it names are not asked.

Commands call `probe`. To wait until something has happened, they repeat it with a ClusterPoller (poller.py).
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cache, partial
from time import time

from ...driver import Connection, Listener, Network
from ...driver.quirks.releases import QUESTIONS, identify
from ...driver.quirks.restart_marker import split_weight
from ...driver.routing.advice.absent import NotAwaited, Replaced
from ...driver.routing.cluster_identity import about_stranger
from ...driver.routing.known_cluster import Census, KnownCluster, believed
from ...driver.routing.probe import Probe
from ...driver.routing.remembered_members import remember, remembered_cluster, still_belong
from ...driver.transport.dial import is_same_endpoint
from ...errors import Error, NodeUnreachable
from ...system import clock
from ...system.deadline import Deadline
from ...temporary_spare import without_temporary_spare
from ...wire.messages import Cluster, Describe, ServerInfo
from .cluster_view import Node, View, has_own_majority, moved_leader, why_replaced
from .drain_marker import marker_in
from .target import Silence, Target
lazy from .application_members import ask, names_in

# Gets the nodes that have answered, and the addresses of the others. Once the answers suffice, it returns how many
# more seconds to wait for the rest. Later answers can only shorten that.
type WaitRule = Callable[[Sequence[Node], Sequence[str]], float | None]

_SLOW_FAILURE_SECONDS = 0.5  # a node that fails later than this has delayed us
_ASK_AGAIN_SECONDS = 1.0
_MARGIN_SECONDS = 0.1  # by which the wait for a silent node outlasts its timeout
_SHARE_OF_TIMEOUT = 0.4  # how long silent nodes are waited for after the leader is known


def probe(
    target: Target,
    listener: Listener | None = None,
    *,
    until: WaitRule | None = None,
    timeout: float | None = None,
    with_releases: bool = False,
    silence: Silence | None = None,
) -> View:
    """Ask the nodes of the cluster. Never fails: a node that does not answer is returned with an error.

    until          says when to stop waiting. By default, all nodes are waited for, but once the leader is known, they
                   get only a part of the default timeout, which is meant for a busy leader
    timeout        the seconds for each step with a node, in place of --timeout
    with_releases  also find out each node's release
    silence        the nodes that did not answer earlier, which are not waited for again. This call adds to it

    If no node answers, the members that are remembered from an earlier run are asked. If a majority confirms the
    leader, `target.cluster` is updated with its list of members. The listener hears the answers.
    """
    network, cluster, servers = target.network, target.cluster, target.cluster.servers
    # A --timeout that was given must end first, because only its error tells that the node has accepted the connection.
    grace = network.timeout + _MARGIN_SECONDS if network.is_timeout_given else _SHARE_OF_TIMEOUT * network.timeout
    until = until or once_led(grace)
    silence = {} if silence is None else silence

    def ask(addresses: Sequence[str], cluster: KnownCluster) -> tuple[View, Census]:
        new_round = partial(_Round, cluster, network, timeout, silence, until, with_releases)
        silent_before = set(silence)
        view, census = new_round().view(addresses)
        if view.leader is None and view.majority_answers and silence.keys() - silent_before:
            # They may have elected a leader while we waited for a silent node, which is not awaited again.
            return new_round().view(addresses)
        return view, census

    view, census = ask(target.addresses, cluster)
    if not any(node.is_online for node in view.nodes) and (remembered := remembered_cluster(network, cluster)):
        before = remembered.members
        wider, wider_census = ask(remembered.addresses, remembered)
        # Use these answers only if the servers that the user has named are still members of that cluster.
        if wider.authority is not None and still_belong(servers, before, wider.authority.members):
            view, census = wider, wider_census
            cluster.follow(remembered.members)
    if view.leader is not None:
        remember(network, servers, view.leader.address, view.leader.members, census)
    view.application = network.application
    view.via = network.via
    if network.application is not None:
        view.names = cache(partial(_names, view, network))
    if listener is not None:
        listener.detail(f"asked all nodes: {'; '.join(map(str, view.answers()))}")
    return view


def probe_nodes(
    addresses: Iterable[str],
    network: Network | None = None,
    timeout: float | None = None,
    until: WaitRule | None = None,
) -> View:
    """As `probe`, for addresses that need not be of the command's cluster, so nothing is remembered or looked up.

    Without `until`, each node gets the whole timeout.
    """
    cluster = KnownCluster(addresses)
    view, _ = _Round(cluster, network or Network(), timeout, {}, until or all_heard).view(cluster.servers)
    return view


def _ask_for_status(node: Node, connection: Connection, with_release: bool) -> None:
    """After the question for the leader, `foresee` sends the other requests together, so they take one round trip."""
    named = connection.leader()
    about_release = QUESTIONS if with_release and connection.release is None else ()
    node.probed_at, begun = time(), clock.monotonic()
    connection.foresee((Cluster(), 0), (Describe(), 0), *about_release)  # 0 is the version of a request's format
    servers = connection.all_servers()
    node.members = without_temporary_spare(servers)
    node.temporary_spare = next((one.id for one in servers if one not in node.members), None)
    node.latency = (clock.monotonic() - begun) * 1000
    metadata = connection.describe()
    node.named_leader, node.named_id = named.address, named.id
    node.failure_domain = metadata.failure_domain
    node.weight, node.restart_mark = split_weight(metadata.weight)
    node.drain_marker = marker_in(metadata.weight)
    if connection.certificate is not None:
        node.certificate_days = connection.certificate.days_left
    if with_release:
        with suppress(NodeUnreachable):  # it has answered all that decides whether it is online
            node.release = identify(connection)


def _names(view: View, network: Network) -> dict[str, str]:
    return names_in(view, ask(view, network))


class _Round:
    """One round of questions: to some nodes, and to all members that they name. See `probe` for the arguments.

    The `Census` sorts the nodes that answer into members of `cluster` (`own`) and strangers. If another cluster has
    taken its place, as after a rebuild, the census may move to that `successor`.
    """

    def __init__(
        self,
        cluster: KnownCluster,
        network: Network,
        timeout: float | None,
        silence: Silence,
        wait_rule: WaitRule,
        with_releases: bool = False,
    ) -> None:
        self._cluster = cluster
        self._census = Census(cluster)
        self._network = network
        self._new_probe = partial(Probe, Node, partial(_ask_for_status, with_release=with_releases), network, timeout)
        self._probe = self._new_probe()
        self._silence = silence
        self._wait_rule = wait_rule
        self._nodes: dict[str, Node | None] = {}  # in the order in which they were asked; None: no answer so far
        self._deadline: Deadline | None = None  # None until the wait rule is satisfied

    def view(self, addresses: Sequence[str]) -> tuple[View, Census]:
        """Ask these nodes, and all members that they name. Returns the view, and who belongs to the cluster.

        If none of these nodes is a member of the cluster, its known addresses are asked, too.
        """
        census = self._census
        self._ask_and_wait(addresses)
        if not census.own:
            self._ask_and_wait(self._cluster.addresses)
        if census.may_move and (successor := census.successor()):
            census.move_to(successor)
            self._follow_lists()
            self._ask_and_wait(())
        view = _merged(self._heard, census.members)
        # `agrees_with` is false if the user's servers are of two clusters. Then neither list of members is stored.
        if view.leader is not None and view.leader_is_confirmed and census.agrees_with(view.leader.members):
            census.tell_members(view.leader.members)
            # Leave out removed nodes that are down. Spares still list them, because leaders do not update spares.
            view.nodes = [
                node for node in view.nodes if node.role is not None or node.is_online or node.address in addresses
            ]
        return view, census

    @property
    def _heard(self) -> list[Node]:
        """The nodes that have answered or failed, in the order in which they were asked."""
        return [node for node in self._nodes.values() if node is not None]

    @property
    def _awaited(self) -> list[str]:
        """The nodes whose first answer is missing. A further answer of the others is welcome, but not awaited."""
        return [address for address, node in self._nodes.items() if node is None]

    def _ask_and_wait(self, addresses: Iterable[str]) -> None:
        for address in addresses:
            self._ask(address)
        while self._awaited and not self._is_over():
            node = self._next_answer()
            while node is not None:  # the wait rule is to see all answers that have arrived
                self._note_answer(node)
                node = self._probe.take()
        for address in self._awaited:
            self._give_up_on(self._probe.pending[address])

    def _next_answer(self) -> Node | None:
        """Wait for the next answer; None if none comes in time.

        A --timeout that the user has given may outlast an election, after which a silent node is not needed any more.
        So while the answers do not satisfy the wait rule, the nodes that have answered are asked again each second.
        """
        asks_again = self._network.is_timeout_given and self._deadline is None
        node = self._probe.take(_ASK_AGAIN_SECONDS if asks_again else self._time_left())
        if node is None and asks_again:
            for address in [one.address for one in self._heard if one.is_online]:
                self._probe.ask(address)
        return node

    def _ask(self, address: str) -> None:
        if address in self._nodes:
            return
        if error := self._still_silent(address):
            self._nodes[address] = Node(address, error=error)
        else:
            self._nodes[address] = None
            self._probe.ask(address)

    def _still_silent(self, address: str) -> Error | None:
        """The error of a node that has delayed us before, unless it has answered in the background since.

        Returns None if the node is to be asked as usual. If it has failed in the background, it is asked there again.
        """
        if address not in self._silence:
            return None
        error, reply = self._silence[address]
        if reply.seconds is None:
            return error
        if reply.error is None:
            del self._silence[address]
            return None
        self._silence[address] = reply.error, self._new_probe().ask(address)
        return reply.error

    def _note_answer(self, node: Node) -> None:
        self._nodes[node.address] = node
        if node.error is not None and (node.seconds or 0.0) > _SLOW_FAILURE_SECONDS:
            self._silence[node.address] = node.error, node
        self._census.add(node.address, node.members, has_leader=bool(node.named_leader))
        self._follow_lists()

    def _follow_lists(self) -> None:
        """Mark the strangers, and ask the nodes that the others name."""
        for node in self._heard:
            node.is_stranger = node.address in self._census.strangers
            if node.is_stranger:
                continue
            for member in node.members:
                self._ask(member.address)
            if node.named_leader:
                self._ask(node.named_leader)  # it may be listed with another address

    def _is_over(self) -> bool:
        """Whether the answers suffice, and the other nodes have had the time that the wait rule gives them."""
        more = self._wait_rule(self._heard, self._awaited)
        if more is not None and (self._deadline is None or more < self._deadline.left):
            self._deadline = Deadline(more)
        return self._time_left() <= 0

    def _time_left(self) -> float:
        if self._deadline is None:
            return 60.0  # any time will do, because each node's probe ends by its own timeout
        return self._deadline.left

    def _give_up_on(self, pending: Node) -> None:
        address = pending.address
        error = NotAwaited(f"no answer within {clock.monotonic() - pending.asked_at:.1f} s", node=address)
        self._silence[address] = error, pending
        self._nodes[address] = Node(address, error=error)  # a late answer changes only the `pending` Node


def all_heard(heard: Sequence[Node], waiting: Sequence[str]) -> None:
    """The rule that gives each node its whole timeout."""


def once_led(more: float = 0.0) -> WaitRule:
    """A rule that stops `more` seconds after a majority of the voters has named the leader.

    Nodes that have not answered by then count as silent. So with little time, use the View only to learn who leads.
    """

    def wait_rule(heard: Sequence[Node], waiting: Sequence[str]) -> float | None:
        leader = leader_of(heard)
        return more if leader is not None and has_own_majority(leader, heard) else None

    return wait_rule


def _merged(nodes: Sequence[Node], known: Sequence[ServerInfo]) -> View:
    """Combine the answers: who are the members, who leads, and who is not what its address says.

    `known`: the members from before, in case none of them answers.

    The "authority" is the node whose list of members counts: the leader, or without one, the node that `believed`
    chooses.
    """
    leader = leader_of(nodes)
    by_address = {node.address: node for node in nodes}
    authority = leader
    if authority is None:
        source = believed({node.address: node.members for node in nodes if node.members and not node.is_stranger})
        if source is None:
            return _without_members(nodes, known)
        authority = by_address[source]
    moved = moved_leader(leader) if leader else None
    merged = []
    for member in authority.members:
        node = by_address.pop(member.address)
        if leader is not None and member is moved and not node.claims_to_lead:
            # The leader runs at a new address. It stands for this member, whatever answers at the old one.
            del by_address[leader.address]
            leader.listed_as = member.address
            node = leader
        node.id, node.role = member.id, member.role
        node.is_leader = node is leader
        node.error = node.error or why_replaced(node, member, leader, nodes)
        merged.append(node)
    non_members = [node for node in by_address.values() if not _is_alias(node, merged)]
    return View(merged + non_members, authority)


def _without_members(nodes: Sequence[Node], known: Sequence[ServerInfo]) -> View:
    """The view if no node knows of the cluster. Strangers at the addresses of its members do not count as online."""
    for node in nodes:
        if node.is_stranger and any(member.address == node.address for member in known):
            why = about_stranger(node.members, has_leader=bool(node.named_leader))
            node.error = Replaced(f"it {why}", node=node.address)
    return View(nodes)


def leader_of(nodes: Sequence[Node]) -> Node | None:
    """The member that says it leads. If several do, because one was cut off, take the one named most often, preferably
    one that is listed with its address."""
    claims = [node for node in nodes if node.claims_to_lead and not node.is_stranger]
    named = [node.named_leader for node in nodes]
    return max(claims, key=lambda node: (named.count(node.address), moved_leader(node) is None), default=None)


def _is_alias(node: Node, members: Sequence[Node]) -> bool:
    """Whether this is another name for a member, such as localhost:9001 for 127.0.0.1:9001."""
    return any(is_same_endpoint(node.address, member.address) for member in members)
