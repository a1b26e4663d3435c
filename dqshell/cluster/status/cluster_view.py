"""Describe a cluster as its nodes see it, and check whether each really is the member listed with its address.

A probe (see cluster_probe.py) asks each node who leads and who the members are. A Node holds one answer, and a View
holds all of them. Commands read the cluster's state from a View, and plans work on its `members()`.

An answer at a member's address need not come from that member. Suppose that the voter 10.0.0.3:9001 was reinstalled
with an empty disk: it answers, but must not count for the quorum. No request returns a node's own id. But voters and
stand-bys always list the members of their cluster, and a leader names itself with its id. `why_replaced` uses that.

    confirmed leader  a majority of the voters names it
    cut off           a voter that answers, but does not name the leader
    replaced          another node answers at the member's address; the member counts as offline
    stranger          a node whose list of members is that of another cluster
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from errno import ECONNREFUSED
from math import inf

from ...driver.quirks.releases import KEEPS_TRANSACTIONS, KINDS, Releases
from ...driver.quirks.restart_marker import KEEPS_A_QUERY, RestartMark
from ...driver.routing.advice.absent import Absent, Presence, Replaced, answer_in, presence_after
from ...driver.routing.cluster_identity import about_stranger
from ...driver.routing.probe import NodeReply
from ...driver.transport.dial import Rejected
from ...driver.transport.via import Via
from ...errors import InterfaceError, NoLeader
from ...errors.short_form import NodeAnswer
from ...wire.messages import ROLE_NAMES, SPARE, STANDBY, VOTER, ServerInfo, role_name
from ...wording import listed
from .drain_marker import DrainMarker
from .naming import SELF, id_text, is_ip_address, named_by
from .quorum import DRAINED_WEIGHT, Member, QuorumState, majority
lazy from ...applications import Application
lazy from ...applications.member_facts import MemberState
lazy from ...data_directory.configuration import StoredMember
lazy from ...driver.routing.advice.next_steps import no_leader_error
lazy from ...driver.routing.advice.outage import Outage
lazy from .this_machine import configured_address, is_clone, is_on_this_machine

BLANK = "a node without data runs at its address"
ALONE = "it lists itself as the only voter, so it has probably lost its data"


class LoneVoter(Replaced):
    """A member lists itself as the only voter while another node leads."""


type _MemberState = MemberState  # a field of that type would load the applications


@dataclass(eq=False)
class Node(NodeReply):
    """One node: what the cluster knows about it, and what it says itself (see NodeReply).

    id, role          None if it is in no list of members. Roles are 0 voter, 1 stand-by, 2 spare
    listed_as         its address in the list, if different from `address`
    latency           milliseconds of one round trip
    error             why it does not answer, or why it is not the listed member (`is_replaced`)
    temporary_spare   the id of a roll call's spare, which its list of members leaves out; None if the node lists none
    is_stranger       that list is not of the cluster that is meant (see driver/routing/known_cluster.py)
    certificate_days  how long its certificate is valid; None without one
    restart_mark      why it must be restarted, if a client has noted that on it (see driver/quirks/restart_marker.py)
    application_state
                      what the application's tables say about it; None if they were not read, or do not list it
    drain_marker      who has drained it and when; None if nobody has since its last start
    probed_at         when it was asked for that marker, in seconds since 1970
    """

    id: int | None = None
    role: int | None = None
    is_leader: bool = False
    is_stranger: bool = False
    latency: float | None = None
    failure_domain: int | None = None
    weight: int | None = None
    listed_as: str | None = None
    certificate_days: float | None = None
    restart_mark: RestartMark | None = None
    application_state: _MemberState | None = None
    drain_marker: DrainMarker | None = None
    temporary_spare: int | None = None
    probed_at: float = inf

    @property
    def presence(self) -> Presence:
        """As far as its own answer shows that. Only a View can tell that it is cut off."""
        return Presence.ONLINE if self.error is None else presence_after(self.error)

    @property
    def is_replaced(self) -> bool:
        return self.presence is Presence.REPLACED

    @property
    def is_drained(self) -> bool:
        """Whether it has a drain marker."""
        return self.weight == DRAINED_WEIGHT and not self.is_replaced

    @property
    def is_evacuated(self) -> bool:
        """Whether the application has moved its workloads away, usually because its machine is about to go down."""
        return self.application_state is not None and self.application_state.is_evacuated

    @property
    def domain(self) -> int | None:
        """The failure domain that counts: the application's, if it keeps one. LXD's nodes all answer 0 themselves."""
        if self.application_state is not None and self.application_state.failure_domain is not None:
            return self.application_state.failure_domain.id
        return self.failure_domain

    @property
    def domain_name(self) -> str:
        """That failure domain as users know it."""
        if self.application_state is not None and self.application_state.failure_domain is not None:
            return self.application_state.failure_domain.name
        return str(self.failure_domain)

    @property
    def restart_reason(self) -> str:
        """Why it must be restarted before it leads again; "" if nothing is known against it.

        Two values of `restart_mark` need care. COMMITTING is set during a large commit, so it is no reason while the
        node still leads. CUT_RESULT means that a client has left a query open on the node. On dqlite 1.18.2
        (KEEPS_TRANSACTIONS), it may also be a transaction, so the narrower text KEEPS_A_QUERY is used only if the node
        is known to run another release.
        """
        mark = self.restart_mark
        if mark is None or (mark is RestartMark.COMMITTING and self.claims_to_lead):
            return ""
        if mark is RestartMark.CUT_RESULT and self.release is not None and not self.release.may(KEEPS_TRANSACTIONS):
            return KEEPS_A_QUERY
        return mark.reason

    @property
    def absence(self) -> str:
        """The words after the address of a node that is not online, such as "does not answer".

        Such a node may still answer, for example to reject our certificate.
        """
        if self.is_replaced:
            return "is lost to this cluster"
        if isinstance(answer_in(self.error), Rejected):
            return "is running, but rejects this machine"
        return "answers, but cannot be asked" if self.presence is Presence.UNUSABLE else "does not answer"

    @property
    def refuses_connections(self) -> bool:
        """Whether its machine refuses our connection, so that nothing listens at its address.

        A node that accepts connections and closes them does not count, because it may still vote.
        """
        cause = None if self.error is None else self.error.__cause__
        return isinstance(cause, OSError) and cause.errno == ECONNREFUSED

    @property
    def awaits_data(self) -> bool:
        """Whether it is a stand-by without any data. Unlike a voter, it gets its role before it has caught up."""
        return self.is_online and self.role == STANDBY and not self.members

    @property
    def stands_alone(self) -> bool:
        """Whether it is the only voter by its own list of members, but is not the cluster's leader."""
        voters = [member.address for member in self.members if member.role == VOTER]
        return self.is_online and not self.is_leader and voters == [self.listed_as or self.address]

    @property
    def would_lead_alone(self) -> bool:
        """Whether it `stands_alone` while another node leads, and so would need no vote to lead after a failover."""
        return isinstance(self.error, LoneVoter)

    @property
    def role_name(self) -> str | None:
        return None if self.role is None else role_name(self.role)

    @property
    def has_unknown_role(self) -> bool:
        """Whether it has a role of a newer dqlite. Such a node never counts as a voter."""
        return self.role is not None and self.role >= len(ROLE_NAMES)


class View:
    """The cluster as its nodes describe it at one moment. Members come first, in the order of the leader's list.

    authority    the node whose list of members is used: the leader, or else the node that most lists have as a voter
    application  the program that runs the nodes, if it is known
    names        a function that returns the application's names for the nodes, by address, and may ask the leader for
                 them. By default, it returns no names
    via          the tunnels through which the nodes were asked
    """

    def __init__(self, nodes: Sequence[Node], authority: Node | None = None) -> None:
        self.nodes = list(nodes)
        self.authority = authority
        self.application: Application | None = None
        self.names: Callable[[], Mapping[str, str]] = dict
        self.via = Via()

    @property
    def leader(self) -> Node | None:
        return next((node for node in self.nodes if node.is_leader), None)

    @property
    def voters(self) -> list[Node]:
        return [node for node in self.nodes if node.role == VOTER]

    @property
    def quorum(self) -> int:
        """The number of voters in a majority."""
        return majority(len(self.voters))

    @property
    def leader_is_confirmed(self) -> bool:
        """Whether a majority of the voters names the leader. A leader that was cut off still claims to lead for some
        seconds."""
        return self.leader is not None and self.followers(self.leader) >= self.quorum

    @property
    def unreached_leader(self) -> Node | None:
        """The node that voters name as their leader, if it does not answer us and no other node claims to lead."""
        address = None if self.leader else self.outage().unreached_leader
        return next((node for node in self.nodes if node.address == address), None)

    @property
    def tunnels_needed(self) -> str:
        """Advice if only tunnels answer, and some members have none; otherwise ""."""
        members = [node.address for node in self.nodes if node.role is not None]
        return self.via.advice(members, [node.address for node in self.nodes if node.is_online])

    @property
    def majority_answers(self) -> bool:
        """Whether enough voters answer for an election, whichever leader they name."""
        return sum(node.is_online for node in self.voters) >= self.quorum

    @property
    def cut_off(self) -> list[Node]:
        """The voters that answer, but name no leader, or another one. They help to commit nothing."""
        leader = self.leader or self.unreached_leader
        named = [node for node in self.voters if node.is_online and node.named_leader is not None]
        return [node for node in named if leader is None or node.named_leader != leader.address]

    @property
    def releases(self) -> dict[Releases, list[str]]:
        """The addresses of the members that have told their release, by release; the oldest comes first."""
        members = [node for node in self._listed if node.is_online]
        found = {kind: [node.address for node in members if node.release is kind] for kind in KINDS}
        return {kind: addresses for kind, addresses in found.items() if addresses}

    def absent(self, nodes: Iterable[Node]) -> Absent:
        """Those of these nodes that do not answer, but may come back."""
        return Absent({node.address: node.error for node in nodes if node.error and not node.is_replaced}, self.via)

    @property
    def has_busy_leader(self) -> bool:
        """Whether the `unreached_leader` accepts connections."""
        leader = self.unreached_leader
        return leader is not None and bool(self.absent([leader]).busy)

    def outage(self, seconds: float = 0.0) -> Outage:
        """The answers, as the advice needs them if no leader is confirmed. `seconds`: for how long nobody has led."""
        strangers = [node for node in self.nodes if node.is_stranger or node.is_replaced]
        return Outage(
            members=[ServerInfo(node.id or 0, node.address, node.role) for node in self.nodes if node.role is not None],
            lists={node.address: node.members for node in self.nodes if node.is_online},
            errors={node.address: node.error for node in self.nodes if node.error and not node.is_replaced},
            leaders={node.address: node.named_leader for node in self.nodes if node.is_online},
            strangers={node.address: node.members for node in strangers},
            led=[node.address for node in strangers if node.named_leader],
            seconds=seconds,
            via=self.via,
        )

    def followers(self, leader: Node) -> int:
        """How many voters name this node as the leader, itself included."""
        return sum(node.named_leader == leader.address for node in self.voters)

    def out_of_reach(self) -> NoLeader | None:
        """The error to raise if there is an `unreached_leader`; otherwise None."""
        return None if self.leader else self.outage().out_of_reach(self.answers())

    def no_leader(self, message: str, lead: str = "") -> NoLeader:
        """The error if no leader is confirmed, with each node's answer. `lead`: the first words of its advice."""
        return self.out_of_reach() or no_leader_error(message, self.answers(), self.outage(), lead)

    @property
    def votes(self) -> QuorumState:
        """The votes for an election. Every voter that answers counts, because none names a leader before it."""
        return QuorumState(one.changed(presence=Presence.ONLINE) if one.answers else one for one in self.members())

    @property
    def no_members(self) -> str:
        """Why no node has a list of members."""
        if strangers := [node.address for node in self.nodes if node.is_stranger]:
            return f"no member answers; another cluster has taken over {listed(strangers)}"
        if any(node.is_online for node in self.nodes):
            return "only nodes without data answer, and they have no list of members"
        return "no node can be asked" if self.absent(self.nodes).unusable else "no node answers"

    def members(self) -> list[Member]:
        """The members, as plans need them."""
        cut_off = self.cut_off
        return [
            Member(
                node.id,
                node.address,
                node.role,
                presence=Presence.CUT_OFF if node in cut_off else node.presence,
                leads=node.is_leader,
                domain=node.domain,
                weight=node.weight,
                latency=node.latency,
                drained=node.is_drained,
                marker=node.drain_marker if node.is_drained else None,
                probed_at=node.probed_at,
                needs_restart=bool(node.restart_reason),
            )
            for node in self.nodes
            if node.id is not None and node.role is not None
        ]

    def answers(self) -> list[NodeAnswer]:
        return [NodeAnswer(node.address, node.said, node.role_name) for node in self.nodes]

    def find(self, wanted: str, *, lenient: bool = False) -> Node:
        """Find a node by one of its names (see naming.py). Raises InterfaceError.

        `lenient`: accept any beginning of an address or an id. Only for commands that change nothing.
        """
        found = named_by(wanted, self.nodes, self.names, lenient)
        if len(found) == 1:
            return found[0]
        if not found and wanted.lower() == SELF:
            return self._own_node()
        word = wanted.lower().removeprefix("0x")
        similar = found or named_by(wanted, self.nodes, self.names, lenient=True)
        if len(similar) > 1:
            raise InterfaceError(f"{word!r} matches more than one node: {self._described(similar)}")
        advice = None
        if similar:
            advice = (
                "A command that changes something accepts no abbreviation. Give the whole address, host, name or id."
            )
        known = self._described(self._listed)
        raise InterfaceError(f"{word!r} is not a node of this cluster, which has these nodes: {known}", advice=advice)

    def find_abbreviated(self, wanted: str) -> Node:
        """Find a node by a whole name, or else by a unique beginning that is no IP address. Raises InterfaceError."""
        is_whole = bool(named_by(wanted, self.nodes, self.names, lenient=False)) or is_ip_address(wanted)
        return self.find(wanted, lenient=not is_whole)

    def on_this_machine(self) -> list[Node]:
        """The member that the application's files here name. If they name none, those with an address of this
        machine."""
        if address := configured_address(self.application):
            return [node for node in self._listed_at(address) if not self._is_cloned_here(node)]
        # The address of a member behind a tunnel belongs to another network, even if this machine has it, too.
        direct = [node for node in self._listed if node.address not in self.via.routes]
        return [node for node in direct if is_on_this_machine(node.address)]

    def _listed_at(self, address: str) -> list[Node]:
        return [node for node in self._listed if address in (node.address, node.listed_as)]

    def _is_cloned_here(self, node: Node) -> bool:
        return self.application is not None and self.runs_elsewhere(
            node, self.application.data_directory(self.application.home)
        )

    def runs_elsewhere(self, node: Node, directory: str) -> bool:
        """Whether `directory` is only a copy of this node's. That cannot be told if it is down, or behind a tunnel."""
        return node.is_online and not self.via.routes and is_clone(directory, node.address, self.application)

    def _own_node(self) -> Node:
        """The node that `self` stands for. Raises InterfaceError."""
        found = self.on_this_machine()
        if len(found) == 1:
            return found[0]
        if found:
            problem = "matches more than one node, because these nodes are all on this machine"
        elif address := configured_address(self.application):
            problem = (
                f"means {address} according to the application's files, but that is not a node of this cluster, which "
                "has these nodes"
            )
            if self._listed_at(address):
                raise InterfaceError(
                    f"{SELF!r} means {address} according to the application's files, but that node runs on another "
                    "machine",
                    advice="This machine seems to be a clone of that node's machine, and is not a member. Nothing was "
                    "changed.",
                )
        else:
            problem = "is not a node of this cluster, because none of its nodes is on this machine"
        raise InterfaceError(
            f"{SELF!r} {problem}: {self._described(found or self._listed)}",
            advice="Name the node by its address, name or id.",
        )

    @property
    def _listed(self) -> list[Node]:
        """The members. If no node tells who they are, the given addresses stand for them."""
        return [node for node in self.nodes if node.id is not None] or self.nodes

    def _described(self, nodes: Sequence[Node]) -> str:
        """These nodes, each with its address, name and id."""
        names = self.names()
        described = []
        for node in nodes:
            if node.id is None:
                described.append(node.address)
            elif names.get(node.address):
                described.append(f"{node.address} ({names[node.address]}, id {id_text(node.id)})")
            else:
                described.append(f"{node.address} (id {id_text(node.id)})")
        return ", ".join(described)


def find_member(
    members: Iterable[ServerInfo | StoredMember],
    wanted: str,
    names: Mapping[int, str] | None = None,
    *,
    lenient: bool = False,
) -> str:
    """The address of the member that `wanted` names (see View.find). `names`: the application's, by id. Raises
    InterfaceError."""
    view = View([Node(member.address, member.id) for member in members])
    view.names = lambda: {node.address: (names or {}).get(node.id or 0, "") for node in view.nodes}
    return view.find(wanted, lenient=lenient).address


def moved_leader(leader: Node) -> ServerInfo | None:
    """The leader's entry in its own list, if it has another address there: the node was started with a new one."""
    own = next((member for member in leader.members if member.id == leader.named_id), None)
    return own if own is not None and own.address != leader.address else None


def why_replaced(node: Node, member: ServerInfo, leader: Node | None, nodes: Sequence[Node]) -> Replaced | None:
    """Why `node`, one of `nodes`, is not the `member` at whose address it answers; None if it seems to be that member.

    A spare's own list may be very old. So a spare is not suspected if that list has another id for it, or has it as the
    only voter.
    """
    if node is leader:
        return None
    if not node.members:
        # Leaders do not update spares, and a new stand-by gets its data only after its role.
        return None if member.role in (SPARE, STANDBY) else Replaced(BLANK, node=node.address)
    other = next((own.id for own in node.members if own.address == node.address and own.id != member.id), None)
    if other is not None and member.role != SPARE:
        return Replaced(f"a different node runs at its address, with the id {id_text(other)}", node=node.address)
    if (leader is not None or node.is_stranger) and has_own_majority(node, nodes):
        return Replaced("it leads a cluster of its own", node=node.address)
    if node.stands_alone and member.role != SPARE and leader is not None and has_own_majority(leader, nodes):
        return LoneVoter(ALONE, node=node.address)  # it follows for now, but would lead without a vote
    if node.is_stranger and node.named_leader:  # without a leader, its list may only be old
        return Replaced(f"it {about_stranger(node.members, has_leader=True)}", node=node.address)
    return None


def has_own_majority(node: Node, nodes: Sequence[Node]) -> bool:
    """Whether a majority of the voters that `node` lists names it as the leader, by the answers of `nodes`."""
    if not node.claims_to_lead:
        return False
    voters = [member for member in node.members if member.role == VOTER]
    followers = {one.address for one in nodes if one.named_leader == node.address}
    # The leader itself counts by its id, because it may be listed with an old address.
    following = sum(member.id == node.named_id or member.address in followers for member in voters)
    return following >= majority(len(voters))
