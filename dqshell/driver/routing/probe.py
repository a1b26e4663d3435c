"""Ask several nodes at the same time. All code that asks more than one node does so with a Probe.

Each node is asked in a thread of its own, so one that hangs delays no other. A "question" gets a connection, and fills
in a NodeReply. A node that fails has a reply, too, which holds the error:

    for reply in ask_all(["10.0.0.1:9001", "10.0.0.2:9001"], network, seconds=0.3):
        ...  # the fastest node comes first; one that needs longer than 0.3 s is left out

The caller decides whom to ask next, and when it has heard enough. So leader.py asks again until a node leads,
stale_reads.py asks only as many voters as it needs, and cluster/status/cluster_probe.py asks all members that the nodes
name.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import KW_ONLY, dataclass, field
from functools import partial

from ...errors import Error
from ...system import clock
from ...system.deadline import Deadline
from ...system.threads import Inbox, start_question
from ...wire.messages import Cluster, Leader, ServerInfo
from ..node.connection import Connection
from ..quirks.releases import Releases
from .kept_connections import borrow
from .network import Network


@dataclass(eq=False)
class NodeReply:
    """What one node has answered. A question leaves out what it does not ask for.

    error         why the node does not answer
    named_leader  the address of the leader that it names; "" if it knows none
    named_id      that leader's id
    members       its own list of members
    release       the releases of dqlite that it may run
    asked_at      by the monotonic clock
    seconds       how long the answer or the failure took; None while the node is being asked
    """

    address: str
    _: KW_ONLY
    error: Error | None = None
    named_leader: str | None = None
    named_id: int | None = None
    members: list[ServerInfo] = field(default_factory=list)
    release: Releases | None = None
    asked_at: float = 0.0
    seconds: float | None = None

    @property
    def is_online(self) -> bool:
        return self.error is None

    @property
    def claims_to_lead(self) -> bool:
        return self.named_leader == self.address

    @property
    def said(self) -> str:
        """Its answer about the leader, or why there was none."""
        if self.error is not None:
            return self.error.message
        if self.claims_to_lead:
            return "leads"
        return f"says that {self.named_leader} leads" if self.named_leader else "knows no leader"


def ask_for_leader(reply: NodeReply, connection: Connection) -> None:
    named = connection.leader()
    reply.named_leader, reply.named_id = named.address, named.id


def ask_for_leader_and_members(reply: NodeReply, connection: Connection) -> None:
    connection.foresee((Leader(), 0), (Cluster(), 0))  # one round trip for both; 0 is the version of their format
    ask_for_leader(reply, connection)
    reply.members = connection.cluster()


class Probe[Reply: NodeReply]:
    """Puts one `question` to nodes, whose replies are of the class `kind`. Each step may take `timeout` seconds.

    pending  the replies that are still being filled in, by address
    replies  the latest reply of each node that `take` has returned, by address

    With an `earlier` probe, this one continues it: it has its replies, and also gets those that are still to come.
    """

    def __init__(
        self,
        kind: type[Reply],
        question: Callable[[Reply, Connection], None],
        network: Network,
        timeout: float | None = None,
        earlier: Probe[Reply] | None = None,
    ) -> None:
        self._kind = kind
        self._question = question
        self._network = network
        self._timeout = timeout
        self.pending: dict[str, Reply] = earlier.pending if earlier else {}
        self.replies: dict[str, Reply] = earlier.replies if earlier else {}
        self._done: Inbox = earlier._done if earlier else Inbox()

    def ask(self, address: str) -> Reply:
        """Begin to ask this node, unless it is being asked. Returns its pending reply. Raises OperationalError."""
        if address not in self.pending:
            reply = self.pending[address] = self._kind(address, asked_at=clock.monotonic())
            start_question(self._fill_in, (reply,))
        return self.pending[address]

    def take(self, seconds: float = 0.0) -> Reply | None:
        """The next reply; None if none comes within `seconds`. Raises Cancelled."""
        reply: Reply | None = self._done.take(seconds)
        if reply is not None:
            del self.pending[reply.address]
            self.replies[reply.address] = reply
        return reply

    def _fill_in(self, reply: Reply) -> None:
        try:
            with borrow(self._network, reply.address, partial(self._question, reply), self._timeout):
                pass
        except Error as error:
            reply.error = error
        finally:
            reply.seconds = clock.monotonic() - reply.asked_at
            self._done.put(reply)


def ask_all(
    addresses: Iterable[str],
    network: Network,
    seconds: float,
    question: Callable[[NodeReply, Connection], None] = ask_for_leader_and_members,
    grace: float | None = None,
) -> Iterator[NodeReply]:
    """Ask each of these nodes once, and yield the replies as they come, for at most `seconds`.

    With `grace`, the wait ends that long after the first answer, which has shown how slow the network is.
    """
    probe = Probe(NodeReply, question, network, seconds)
    for address in addresses:
        probe.ask(address)
    deadline = Deadline(seconds)
    while probe.pending and (reply := probe.take(deadline.left)):
        if grace and reply.is_online:
            deadline = Deadline(min(grace, deadline.left))
        yield reply
