"""Classify a node that does not answer as down, busy, frozen or rejecting us, and give advice for each case.

The operating system accepts connections for a node even while the node is busy or frozen. Such a node still has its
data and its vote, so we must not advise starting it, or leaving it out of a recovery. The same holds for a node whose
answer we cannot use.

    what happened to our connection            presence  the node is
    it was refused, or closed                  down      down
    connecting timed out                       down      probably down; but a busy node queues only 128 connections
    the network lost the request or answer     down      out of reach, though it may be running
    it was accepted, and nothing came          silent    busy or frozen
    the same through a tunnel, or during TLS   silent    busy, frozen or out of reach: a tunnel accepts every
                                                         connection, and TLS needs large packets
    we stopped waiting before a step failed    silent    not known to be down
    403, or an alert about our certificate     unusable  running, and rejects us
    any other answer that we cannot use        unusable  not known to be down

`health` and the error "no leader" get their sentences about such nodes from here.
"""

from collections.abc import Collection, Mapping, Sequence
from enum import Enum
from errno import ECONNREFUSED

from ....errors import Error, NodeUnreachable
from ....errors.classes import ConnectionDropped, NoAnswer, RemoteProtocolError
from ....shell_command import remote_command, writer
from ....wire.framing import PeerSpeaksTls
from ....wording import MAX_LISTED_NODES, listed, plural
from ...transport.dial import Answered, NotAccepted, NotConnected, OtherProgram, Rejected
from ...transport.via import Via


class Presence(Enum):
    """Whether a member takes part in its cluster, or why not. The values are the states that `nodes` shows."""

    ONLINE = "online"  # it answers; a voter must also name the leader
    CUT_OFF = "CUT-OFF"  # a voter that answers, but names no leader, or another one
    DOWN = "DOWN"
    SILENT = "SILENT"  # it does not answer, but may be running: busy or frozen
    UNUSABLE = "UNUSABLE"  # it answers, but cannot be asked: it rejects our certificate, for example
    REPLACED = "REPLACED"  # another node answers at its address


class Replaced(NodeUnreachable):
    """The node that answers at a member's address is not that member."""


class NotAwaited(NodeUnreachable):
    """We have stopped waiting for a node, because the answers of the others were enough."""


def answer_in(error: Error | None) -> Answered | None:
    """The kind of answer that has led to this error; None if nothing has answered."""
    cause = None if error is None else error.__cause__
    if isinstance(cause, Answered):
        return cause
    if isinstance(cause, PeerSpeaksTls):
        return Answered()
    if isinstance(cause, RemoteProtocolError):
        return OtherProgram()
    if error is not None and error.code is not None:  # a failure response of dqlite
        return Answered()
    return None


def presence_after(error: Error) -> Presence:
    """What an error says about the node, by the table above. Its cause is the kind of failure (transport/dial.py)."""
    if isinstance(error, Replaced):
        return Presence.REPLACED
    if answer_in(error):
        return Presence.UNUSABLE
    if _is_unreached(error):
        return Presence.DOWN
    is_silent = isinstance(error, NotAwaited) or isinstance(error.__cause__, (NoAnswer, TimeoutError))
    return Presence.SILENT if is_silent else Presence.DOWN


def _is_unreached(error: Error) -> bool:
    """Whether connecting timed out, or the network lost the request or its answer."""
    return isinstance(error.__cause__, (NotAccepted, ConnectionDropped))


def health_elsewhere(application: str = "") -> str:
    """The command `health` for another member's machine. It names only the cluster, as paths may differ there."""
    name = application or writer().choices.options.get("cluster")
    return remote_command("dqshell", "health", *(["-C", name] if name else []))


def run_health_on(addresses: Sequence[str]) -> str:
    """The advice to look at these nodes from their own machines, without a capital and a full stop."""
    return f"run `{health_elsewhere()}` on the {plural(len(addresses), 'machine', 'machines')} of {_some(addresses)}"


def _some(addresses: Sequence[str]) -> str:
    """The addresses as text, cut short if there are many. The findings above the advice name every node."""
    return listed(addresses, MAX_LISTED_NODES)


class Absent:
    """The nodes that do not answer, sorted by cause. `errors` has the error of each; None if it is still being asked.

    Each address is in exactly one of the lists `down`, `silent` and `unusable`, by its Presence. Three more lists hold
    a part of these:

        accepting       silent nodes that have accepted the connection
        rejecting       unusable nodes that reject our certificate
        other_programs  unusable nodes whose answer is one that no dqlite node gives

    `via.routes` has the addresses that are reached through a tunnel. There, the tunnel may be what accepts or refuses a
    connection, so neither says anything about the node.
    """

    def __init__(self, errors: Mapping[str, Error | None], via: Via) -> None:
        self._via = via
        self._errors = {address: error or NotAwaited("no answer so far") for address, error in errors.items()}
        self.down, self.silent, self.unusable = (
            [address for address, error in self._errors.items() if presence_after(error) is presence]
            for presence in (Presence.DOWN, Presence.SILENT, Presence.UNUSABLE)
        )
        self.accepting = [address for address in self.silent if not isinstance(self._errors[address], NotAwaited)]
        self.rejecting = [address for address in self.unusable if isinstance(answer_in(errors[address]), Rejected)]
        self.other_programs = [one for one in self.unusable if isinstance(answer_in(errors[one]), OtherProgram)]

    @property
    def busy(self) -> list[str]:
        """The nodes whose silence neither a tunnel nor TLS can explain, so that they are busy or frozen."""
        direct = [address for address in self.accepting if address not in self._via.routes]
        return [address for address in direct if isinstance(self._errors[address].__cause__, NoAnswer)]

    def _has_refused_or_closed(self, address: str) -> bool:
        """Whether the node's own machine, and no tunnel, has refused or closed the connection."""
        error = self._errors[address]
        has_no_route = isinstance(error.__cause__, NotConnected) and error.__cause__.errno != ECONNREFUSED
        return address in self.down and not (has_no_route or _is_unreached(error) or address in self._via.routes)

    def __len__(self) -> int:
        return len(self.down) + len(self.silent) + len(self.unusable)

    def about_silence(self) -> str:
        """What the silent nodes are, and what helps, in whole sentences; "" if there is none."""
        if not self.silent:
            return ""
        count, names = len(self.silent), _some(self.silent)
        if self.busy == self.silent:
            verbs = plural(count, "accepts connections, but is", "accept connections, but are")
            state = f"{names} {verbs} busy or frozen."
            condition = "If you cannot wait"
        else:
            state = f"{names} may be busy, frozen or out of reach.{self._about_tunnels(self.silent)}"
            # A node that only this machine cannot reach may be needed for the quorum.
            condition = "If a node does not answer on its own machine either, and you cannot wait"
        return (
            f"{state} If some client has sent a long query, the node answers again when the query ends. That client "
            f"must not repeat the query. {condition}, "
            f"restart {plural(count, 'the node', 'these nodes')}, with `kill -9` if necessary."
        )

    @property
    def possible_nodes(self) -> list[str]:
        """The unusable ones that may be running nodes."""
        return [address for address in self.unusable if address not in self.other_programs]

    def about_answers(self) -> str:
        """What the unusable nodes are, and where to look, in whole sentences; "" if there is none."""
        sentences = []
        if rejecting := self.rejecting:
            verbs = plural(len(rejecting), "is running, but rejects", "are running, but reject")
            sentences.append(
                f"{_some(rejecting)} {verbs} this machine. The cluster itself may be working. If this "
                "machine is a member, check whether it was removed (for example by a recovery), and whether its "
                "certificate is still trusted."
            )
        if self.other_programs:
            sentences.append(f"A program that is not a dqlite node answers at {_some(self.other_programs)}.")
        if others := [address for address in self.possible_nodes if address not in self.rejecting]:
            sentences.append(
                f"Something answers at {_some(others)}, but cannot be asked. That may be a running node that needs "
                "other certificates or another transport, or it may be another program. If that program is not the "
                "member, stop the program, and check again."
            )
        if sentences:
            sentences.append(f"To see whether the cluster works, {run_health_on(self.unusable)}.")
        return " ".join(sentences)

    def about_those_not_down(self) -> str:
        """The advice for the unusable and the silent nodes, in whole sentences; "" if there is none."""
        return f"{self.about_answers()} {self.about_silence()}".strip()

    def about_leader(self, leader: str) -> tuple[str, str]:
        """Two texts for an absent node that others name as their leader: its state, to follow "but", and the advice."""
        if leader in self.unusable:
            return "rejects this machine" if leader in self.rejecting else "cannot be asked", self.about_answers()
        if leader in self.accepting:
            return "does not answer", self.about_silence()
        other_ways = "use a tunnel (--via), or run dqshell on one of the nodes"
        doubt = " It may also be busy or frozen." if leader in self.silent else ""
        advice = (
            f"Check the route and the firewall from here to {leader}, {other_ways}. If that node has only just "
            f"failed, the other nodes notice that within seconds.{doubt}"
        )
        if self._has_refused_or_closed(leader):
            return "takes no connections from dqshell", (
                f"If {leader} has just stopped, the other voters elect a new leader within seconds, so try again. "
                f"If the voters still name it as the leader, {other_ways}."
            )
        return "this machine cannot reach it", advice

    def how_to_get_back(self, faulty: Collection[str]) -> str:
        """The advice for all absent nodes, without a capital and a full stop.

        `faulty` has the nodes with a fault that must be mended before they can be started.
        """
        if self.rejecting:
            # A recovery may have left out this member and those that are down. They must not form a majority again.
            return f"change nothing yet. {self.about_those_not_down()}".removesuffix(".")
        steps = []
        if self.down:
            actions = [f"mend the fault of {address}" for address in self.down if address in faulty]
            if sound := [address for address in self.down if address not in faulty]:
                actions.append(f"start {listed(sound)}")
            steps.append(f"{', and '.join(actions)}.{self._about_tunnels(self.down)}")
        elif self.unusable:
            steps.append("change nothing yet.")
        else:
            steps.append(f"wait for the silent {plural(len(self.silent), 'voter', 'voters')}.")
        not_down = self.about_those_not_down()
        if not_down:
            # Without the added words, two addresses would follow each other.
            steps.append(f"In addition, {not_down}" if self.down and not self.unusable else not_down)
        if unreached := [address for address in self.down if _is_unreached(self._errors[address])]:
            steps.append(
                f"If {' or '.join(unreached)} is running already, it is cut off, or has long been busy or "
                "frozen. Then check the network, and restart the node only "
                "if it does not answer on its own machine either."
            )
        return " ".join(steps).removesuffix(".")

    def _about_tunnels(self, addresses: Sequence[str]) -> str:
        ends = [self._via.routes[address] for address in addresses if address in self._via.routes]
        if not ends:
            return ""
        return f" Check the {plural(len(ends), 'tunnel', 'tunnels')} at {' and '.join(ends)} first."
