"""Track which cluster the user means, and sort the nodes that answer into its members and those of other clusters.

An address can go to another cluster, for example when its machine is reinstalled. Suppose that a session knows the
members A, B and C, and looks for a new leader. If the node at C's address lists only X, Y and itself, with a new id, it
is a "stranger", and must get none of the session's statements.

At first, the cluster is that of the servers which the user has named. Once a leader has told its members, they take
the place of those servers. The search for the leader and the probes of all nodes both sort by this table:

    a node                                            is
    that was named, if no members are known yet       one of ours, unless a cluster.yaml or another named server
                                                      means a different node at its address
    that lists the same cluster as one of ours does   one of ours; so an old list can lead to the present one
    with any other list                               a stranger. Nothing is sent to it, or to the members that it lists
    without a list                                    neither: it is new, or a spare that has never got any data

The "first node" is the one that has founded a cluster. It has the same id in every cluster, so a list with only that
node does not tell which cluster it is. The other nodes have random, "generated" ids. `keys` identifies each member by
its id together with its address.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from copy import copy

from ...errors import Refused
from ...shell_command import shell_command
from ...wire.messages import SPARE, VOTER, ServerInfo
from ..transport.dial import is_same_endpoint
from .cluster_identity import another_cluster, descends_from, keys, means_another_node, same_cluster, share_generated_id
lazy from .witness import Witness


class KnownCluster:
    """The cluster that the user means, as far as it is known: its named servers, and its last members.

    servers            the addresses that the user has named, without those that have left the cluster since
    members            as its leader listed them last; none before the first contact
    listed             the servers by their ids, as far as the user's cluster.yaml has them
    same_cluster_only  do not go on with a cluster that has taken its place (see Census.successor and may_move)
    has_lost_server    a named server has left
    witness            an old connection to the first node, which proves that it is still the same one; see witness.py

    Threads may share it, because its lists are replaced, and never changed.
    """

    def __init__(
        self,
        servers: Iterable[str],
        members: Iterable[ServerInfo] = (),
        *,
        listed: Mapping[int, str] | None = None,
        same_cluster_only: bool = False,
    ) -> None:
        self.servers = list(dict.fromkeys(servers))
        self.members = list(members)
        self.listed = listed or {}
        self.same_cluster_only = same_cluster_only
        self.has_lost_server = False
        self.witness: Witness | None = None

    @property
    def addresses(self) -> list[str]:
        """Those of the members, and then the other servers."""
        return list(dict.fromkeys([*(member.address for member in self.members), *self.servers]))

    @property
    def listed_members(self) -> list[ServerInfo]:
        """The servers that are `listed`. Their roles are not known."""
        return [ServerInfo(id, address, VOTER) for id, address in self.listed.items() if address in self.servers]

    def copy(self, *, same_cluster_only: bool) -> KnownCluster:
        other = copy(self)
        other.same_cluster_only = same_cluster_only
        return other

    def follow(self, members: Sequence[ServerInfo], strangers: Collection[str] = ()) -> None:
        """Take note of the members that the leader lists now.

        A member's address no longer names this cluster once that member has left, or one of the `strangers` has it.
        """
        staying = {member.address for member in members}.difference(strangers)
        given_up = {member.address for member in self.members} - staying
        self.has_lost_server |= not given_up.isdisjoint(self.servers)
        self.servers = [server for server in self.servers if server not in given_up]
        self.members = list(members)

    def forget(self, id: int) -> None:
        """Take note that we remove this member.

        Without this note, a first node that remains alone after the removal would look like a new cluster.
        """
        self.follow([member for member in self.members if member.id != id])


class Census:
    """Sorts the nodes that answer during one search or probe into members of `cluster`, and strangers.

    It goes by the list of members that each node gives. `_known` are the members from an earlier contact. Only while
    there are none does it rely on the named servers (`_trusted_servers`), and on the cluster.yaml (`_listed`).

    own        the lists that the members of `cluster` have given, by their addresses
    strangers  the lists of all other nodes
    has_moved  another cluster has taken the place of `cluster`, and is meant from now on; see `move_to`
    """

    def __init__(self, cluster: KnownCluster) -> None:
        self._cluster = cluster
        self._known = self._known_at_first = cluster.members  # `move_to` replaces `_known`
        self._trusted_servers = [] if self._known else cluster.servers
        self._listed = [] if self._known else cluster.listed_members
        self._lists: dict[str, list[ServerInfo]] = {}
        self._has_leader: dict[str, bool] = {}  # for each node whose last answer had a list
        self._witnessed = ""  # the address of a node that is the same process as one of our members
        self.own: dict[str, list[ServerInfo]] = {}
        self.strangers: dict[str, list[ServerInfo]] = {}
        self.has_moved = False

    def add(self, address: str, members: list[ServerInfo], has_leader: bool) -> None:
        """Take note of a node's answer. `has_leader`: the node leads, or names a leader.

        `members` is empty if the node has failed, or has no list. Its last list is then kept.
        """
        if not members:
            self._has_leader.pop(address, None)
            return
        self._has_leader[address] = has_leader
        if members != self._lists.get(address):
            self._lists[address] = members
            self._sort()
            witness = self._cluster.witness
            if address in self.strangers and witness is not None and witness.address == address and witness.answers():
                self._witnessed = address
                self._sort()

    def _sort(self) -> None:
        """Divide the nodes that have given a list into `own` and `strangers`, by the table at the top of this file."""
        own = {address for address in self._lists if address == self._witnessed or self._is_as_named(address)}
        trusted = [self._known, *(self._lists[address] for address in own)]
        while trusted:
            members = trusted.pop()
            for address, listed in self._lists.items():
                if address not in own and same_cluster(members, listed):
                    own.add(address)
                    trusted.append(listed)
        self.own = {address: listed for address, listed in self._lists.items() if address in own}
        self.strangers = {address: listed for address, listed in self._lists.items() if address not in own}

    def _is_as_named(self, address: str) -> bool:
        """Whether the user has named this address, and the node there is the one that is meant.

        If the cluster.yaml has the address, the node's list must fit that file. Otherwise no named server may list a
        different node at this address.

        The list fits the cluster.yaml if both have a member with the same generated id, or if `same_cluster` accepts
        it, which needs at least half of the file's members. If it does not fit, the user needs a current file.
        """
        if address not in self._trusted_servers:
            return False
        listed = self._lists[address]
        if any(member.address == address for member in self._listed):
            return share_generated_id(self._listed, listed) or same_cluster(self._listed, map(self._as_in_yaml, listed))
        others = (members for server, members in self._lists.items() if server in self._trusted_servers)
        return not any(means_another_node(members, address, listed) for members in others)

    def _as_in_yaml(self, member: ServerInfo) -> ServerInfo:
        """The member with the host name that the cluster.yaml has for its address, if it has one."""
        name = self._cluster.listed.get(member.id, member.address)
        if name != member.address and is_same_endpoint(name, member.address):
            return ServerInfo(member.id, name, member.role)
        return member

    @property
    def in_other_clusters(self) -> list[str]:
        """The strangers that have a leader. One without a leader may be our own spare, whose list nobody updates."""
        return [address for address in self.strangers if self._has_leader.get(address)]

    @property
    def answering(self) -> set[str]:
        """The nodes of our cluster that have answered the last question."""
        return self.own.keys() & self._has_leader.keys()

    def followers(self, members: Sequence[ServerInfo]) -> list[str]:
        """The nodes that name a leader, and have its list of `members`. A removed node keeps its old list."""
        return [address for address, listed in self.own.items() if self._has_leader.get(address) and listed == members]

    @property
    def members(self) -> list[ServerInfo]:
        """The members known before, or else those of the first server that has answered, or of the cluster.yaml."""
        return self._known or next(iter(self.own.values()), self._listed)

    def successor(self) -> str | None:
        """A node of the cluster that has taken the place of ours, if there is one. Ask once all nodes were heard.

        A cluster with a leader is a successor in three cases:

        - It lists all of our members that still answer. If none answers, its members must have belonged to our cluster.
        - It was rebuilt at a named address: none of our nodes answers, and each voter's address is in another cluster.
        - It is what has remained of our cluster at a named address (see `_has_remained`).
        """
        trusted = [self._known, *self.own.values()]
        known = keys(member for members in trusted for member in members)
        answering = self.answering.intersection(address for _, address in known)
        voters = {member.address for member in self.members if member.role == VOTER}
        for address in self.in_other_clusters:
            listed = self.strangers[address]
            kept = {at for _, at in known & keys(listed)}  # the addresses of our members that it lists, too
            # A node that the stranger lists, but that still answers with our old list, is a spare of the successor.
            if answering <= kept and (answering or any(descends_from(members, listed) for members in trusted)):
                return address
            addresses = {member.address for member in listed}
            # Each voter's address must be in another cluster. A voter that is only silent may come back.
            all_are_replaced = not self.answering and voters <= addresses.union(self.in_other_clusters)
            if (all_are_replaced and address in self._cluster.servers) or self._has_remained(address):
                return address
        return None

    def _has_remained(self, stranger: str) -> bool:
        """Whether the stranger is a named server that lists only known members, while none of our own nodes answers.

        A first node that remains alone cannot be told from a new cluster, so the user's choice of address decides.
        A session also demands that its database has tables there (see Link).
        """
        lists_only_ours = keys(self.strangers[stranger]) <= keys(self._known)
        return lists_only_ours and stranger in self._cluster.servers and not self.answering

    @property
    def may_move(self) -> bool:
        """Whether the search may go on with the `successor`."""
        if self.has_moved:
            return False
        if not (self._cluster.same_cluster_only and self._known):
            return True
        # Even with `same_cluster_only`, the remaining one of two members counts as the same cluster.
        # It is still half of the members, which is the least that `same_cluster` accepts.
        successor = self.successor()
        return len(self._known) == 2 and successor is not None and self._has_remained(successor)

    def move_to(self, address: str) -> None:
        """From now on, the cluster of this stranger is meant."""
        self._known, self._trusted_servers = self.strangers[address], []
        self.has_moved = True
        self._sort()

    def refusal(self, stranger: str) -> Refused:
        """The error for a search that has found only the cluster of this stranger."""
        advice = f"Nothing was sent to that cluster. {go_to(stranger)}"
        if self._listed:
            advice += " In that case, cluster.yaml is out of date, which is usual after a recovery."
        return Refused(another_cluster(stranger, self.members, self.strangers[stranger]), advice=advice)

    def agrees_with(self, members: Sequence[ServerInfo]) -> bool:
        """Whether the cluster with these members is the only one that can be meant. Named servers may be of several."""
        named = [listed for address, listed in self.own.items() if self._is_as_named(address)]
        return all(same_cluster(listed, members) for listed in named)

    def tell_members(self, members: Sequence[ServerInfo]) -> None:
        """Store the leader's list in the KnownCluster, unless another thread has updated that in the meantime.

        Known members are not replaced with those of a successor: only a session does that, and tells its user.
        """
        # `follow` replaces the list, so it is the same object only if no other thread has updated it.
        if self._cluster.members is self._known_at_first and not (self.has_moved and self._known_at_first):
            self._cluster.follow(members, self.in_other_clusters)


def go_to(stranger: str) -> str:
    """The advice for a user who may mean the cluster of this node."""
    option = shell_command("-s", stranger)
    return (
        f"If you mean that cluster, connect afresh: start a new command with `{option}`, or type "
        f"`.connect {stranger}` at the prompt."
    )


def believed(lists: Mapping[str, Sequence[ServerInfo]]) -> str | None:
    """The node whose list of members is the most credible: the one that most `lists` name as a voter; or None.

    Leaders do not update spares, so the list of a spare may be old. The order of the lists does not matter.
    """

    def credit(address: str) -> tuple[int, int]:
        roles = [member.role for members in lists.values() for member in members if member.address == address]
        return roles.count(VOTER), -roles.count(SPARE)

    return max(sorted(lists), key=credit, default=None)
