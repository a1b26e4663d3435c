"""Ask the members of a cluster whether it still works, before its data is recovered.

A recovery beside a working cluster makes a second one, and both then accept writes. So `recover` first asks every
member, and refuses if one leads, or if a majority of the voters answers.

This machine's files and processes say nothing about the others. Only an answer proves that they have a leader, and only
a refused connection suggests that a node is stopped. A node that answers, but cannot be asked, counts as running:

    what answers                                          a recovery is refused
    a node that we trust, and that rejects us             always: it may lead a cluster that has left this member out
    something that may be a node with other certificates  if a majority of the voters runs, counting this one
    a program that is no node, such as a web server       never

Everything else is reported as not checked.

An application that answers with the status 503, or with an unknown certificate, counts as running even if its node does
not work. The user must then stop it, or give --force.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from ...cluster.status.cluster_probe import probe_nodes
from ...cluster.status.cluster_view import Node
from ...cluster.status.quorum import majority
from ...data_directory.configuration import StoredMember
from ...driver import VOTER, Network
from ...driver.routing.advice.absent import Absent, answer_in
from ...driver.transport import Tls, dialer
from ...driver.transport.dial import NotAccepted, NotConnected, OtherProgram, Rejected
from ...driver.transport.via import Via
from ...errors import ConfigurationError, Error
from ...system import clock
from ...wire.framing import PeerSpeaksTls
from ...wording import listed, plural

_HANDSHAKE_SECONDS = 2.0
_CANNOT_TELL = "dqshell cannot tell whether the cluster is still running"


@dataclass
class MemberAnswers:
    """What was found at the addresses of the members. The dictionaries have the reason for each address."""

    members: list[Node] = field(default_factory=list)  # they answer, and have data of this cluster
    foreign: list[str] = field(default_factory=list)  # they answer, and belong to another cluster
    stopped: list[str] = field(default_factory=list)  # the connection is refused
    unreached: dict[str, str] = field(default_factory=dict)  # not even their machines answer
    listening: dict[str, str] = field(default_factory=dict)  # a program accepts the connection, but does not talk to us
    unusable: list[str] = field(default_factory=list)  # those of `listening` that answer, and may be nodes
    rejecting: list[str] = field(default_factory=list)  # those of `unusable` that do not accept our certificate
    other_programs: list[str] = field(default_factory=list)  # those of `listening` that answer as no node does

    @property
    def answering(self) -> list[str]:
        return [node.address for node in self.members]

    @property
    def addresses_in_use(self) -> set[str]:
        """The addresses of the members that answer, and all addresses in their lists of members."""
        return {*self.answering, *(member.address for node in self.members for member in node.members)}

    @property
    def sign_of_life(self) -> str:
        """Why the cluster needs no recovery; "" if nothing shows that.

        There are three signs: a node leads, a voter names a leader that is not known to be stopped, or a majority of
        the voters answers.
        """
        for node in self.members:
            if node.claims_to_lead:
                return f"{node.address} leads"
        for node in self.members:
            voters = {member.address for member in node.members if member.role == VOTER}
            if node.address not in voters:  # only voters count, because the knowledge of other nodes may be old
                continue
            if node.named_leader and node.named_leader not in self.stopped:
                return f"{node.address} {node.said}"
            present = sorted(voters.intersection(self.answering))
            if len(present) >= majority(len(voters)):
                return f"a majority of its voters answers ({listed(present)}), and may elect a leader at any moment"
        return ""

    def objection(self, members: Iterable[StoredMember]) -> str:
        """Why the answers forbid a recovery of the cluster with these `members`; "" if they do not.

        Besides a `sign_of_life`, the first two rows of the table at the top of this module forbid it.
        """
        if self.sign_of_life:
            return f"the cluster is still running: {self.sign_of_life}"
        if self.rejecting:
            count = len(self.rejecting)
            reasons = "; ".join(dict.fromkeys(self.listening[address] for address in self.rejecting))
            return (
                f"{listed(self.rejecting)} {plural(count, 'is', 'are')} running, so the cluster may still be in use. "
                f"dqshell cannot check the cluster, because {plural(count, 'that node rejects', 'those nodes reject')} "
                f"this machine ({reasons})"
            )
        voters = {member.address for member in members if member.role == VOTER}
        running = sorted(voters.intersection([*self.answering, *self.unusable]))
        if voters.intersection(self.unusable) and len(running) >= majority(len(voters)):
            return (
                f"a majority of the voters accepts connections ({listed(running)}), so the cluster may still be in "
                "use. dqshell could not ask all of these voters whether they have a leader"
            )
        return ""

    def doubts(self, read: Collection[str]) -> Iterator[str]:
        """What speaks against a recovery, but proves nothing. `read`: the nodes whose directories we have.

        A `sign_of_life` and the `rejecting` nodes are left out, because `objection` reports them.
        """
        if self.sign_of_life:
            return
        if running := self.answering:
            yield (
                f"{listed(running)} {plural(len(running), 'is', 'are')} still running without a leader, and may have "
                "newer data than the directories that dqshell has read"
            )
        if self.foreign:
            yield f"another cluster, with other members, now uses {listed(self.foreign)}"
        if listening := {address: why for address, why in self.listening.items() if address not in self.rejecting}:
            yield (
                f"{_CANNOT_TELL}, because the program that listens at {_with_reasons(listening)} gave no usable "
                "answer. Check on the other machines, because a recovery splits a running cluster in two. If the nodes "
                "need certificates, make sure that -C names a cluster with the right certificates"
            )
        if unreached := {address: why for address, why in self.unreached.items() if address not in read}:
            they_are = plural(len(unreached), "this node is", "these nodes are")
            yield (
                f"{_CANNOT_TELL}, because it could not reach {_with_reasons(unreached)}. Make sure that {they_are} "
                "really down, and not just cut off from this machine. Otherwise, a recovery splits the cluster in two"
            )


def ask_members(members: Sequence[StoredMember], ways: Iterable[Network]) -> MemberAnswers:
    """Ask these members, and all that they name.

    `ways` are the settings to connect with, such as different certificates. Where a program accepts the connection but
    does not talk to us, the next one is tried.
    """
    known = {(member.id, member.address) for member in members}
    addresses = list(dict.fromkeys(member.address for member in members))
    nodes: dict[str, Node] = {}
    for network in ways:
        for node in probe_nodes(addresses, network).nodes:
            # The first way is the likeliest, so its error stays unless another one has found out more.
            if node.address not in nodes or _knowledge(node) > _knowledge(nodes[node.address]):
                nodes[node.address] = node
        answers = _classify(nodes.values(), known)
        addresses = list(answers.listening)
        if not addresses or answers.members:  # if a member has answered, this way is the right one
            break
    answers = _classify(nodes.values(), known)
    unknown = [address for address in answers.listening if address not in answers.unusable + answers.other_programs]
    answers.unusable += filter(_speaks_tls, unknown)
    return answers


def _speaks_tls(address: str) -> bool:
    """Whether the program at this address answers a TLS handshake, and so may be a node.

    To a client without TLS, such a node only closes the connection, as a proxy does whose node is gone. The handshake
    tells them apart. Nothing is sent after it, so any certificate will do.
    """
    try:
        dialer("tls", Tls(insecure=True))(address, clock.monotonic() + _HANDSHAKE_SECONDS).close()
    except Error as error:
        answer = answer_in(error)
        return answer is not None and not isinstance(answer, OtherProgram)
    return True


def _has_answered(node: Node) -> bool:
    """Whether the node has answered the question who leads. `named_leader` is "" if it knows no leader.

    Unlike `is_online`, this also holds for a node that leads a second cluster, or has no data.
    """
    return node.named_leader is not None


def _knowledge(node: Node) -> int:
    """A rank for how much an attempt has found out about a node. Higher is better.

    3: it has answered our questions. 2: it has rejected us. 1: something has answered in another way. 0: nothing has
    answered, or it wants TLS, which the attempt did not use.
    """
    if _has_answered(node):
        return 3
    answer = answer_in(node.error)
    if isinstance(answer, Rejected):
        return 2
    if answer is None or (node.error is not None and isinstance(node.error.__cause__, PeerSpeaksTls)):
        return 0  # an attempt with TLS may find out more
    return 1


def _classify(nodes: Collection[Node], known: Collection[tuple[int, str]]) -> MemberAnswers:
    """Sort the nodes by their answers. `known` has the id and the address of each member in our data.

    A node belongs to this cluster if it lists one of these members. A node that answers, but lists no members at all,
    is left out. `Absent` sorts the nodes that are `listening` by their errors.
    """
    answers = MemberAnswers()
    for node in nodes:
        if node.error is None or _has_answered(node):
            if any((member.id, member.address) in known for member in node.members):
                answers.members.append(node)
            elif node.members:
                answers.foreign.append(node.address)
            continue
        is_unreached = isinstance(node.error.__cause__, (NotConnected, NotAccepted))
        if node.refuses_connections:
            answers.stopped.append(node.address)
        elif is_unreached or isinstance(node.error, ConfigurationError):  # as for an address that we cannot dial
            answers.unreached[node.address] = node.error.message
        else:
            answers.listening[node.address] = node.error.message
    absent = Absent({node.address: node.error for node in nodes if node.address in answers.listening}, Via())
    answers.unusable = absent.possible_nodes
    answers.rejecting = absent.rejecting
    answers.other_programs = absent.other_programs
    return answers


def _with_reasons(reasons: dict[str, str]) -> str:
    by_reason: dict[str, list[str]] = {}
    for address, reason in reasons.items():
        by_reason.setdefault(reason, []).append(address)
    return ", ".join(f"{listed(addresses)} ({reason})" for reason, addresses in by_reason.items())
