"""Use one connection for many requests to a node. Each new one costs round trips, more so with TLS.

    with closing(KeepingNetwork(network, lifetime=5.0)) as keeping:
        with borrow(keeping, "10.0.0.1:9001", Connection.leader) as (connection, leader):
            ...

Only `borrow` returns a connection that was used before; `Network.connect` always makes a new one. An old connection
must give the same result as a new one would. These are the ways in which it could differ, and what prevents each:

    it may have died unnoticed      each use begins with a question that changes nothing. If that gets no answer, it is
                                    asked again on a new connection, and only a failure there counts
    an answer may come late         only one thread uses it at a time, and it is not lent again if any answer is missing
    it may have opened a database   then it is closed: it can open no other, and may hold a lock
    a new one might fail, or reach  it is used only for its `lifetime`, and `forget_connections` ends that early. (A new
      another machine               one may fail because a firewall's new rule spares established connections.)
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from math import inf

from ...errors.classes import ConnectionLost, NodeUnreachable, NotSent
from ...system.deadline import Deadline
from ...system.threads import Inbox
from ..node.connection import Connection
from .network import Network

# How long to wait for a connection that another thread uses. A probe may end just before the last node has answered.
_RETURN_WAIT_SECONDS = 0.1


@contextmanager
def borrow[Answer](
    network: Network, address: str, question: Callable[[Connection], Answer], timeout: float | None = None
) -> Iterator[tuple[Connection, Answer]]:
    """A connection on which the node has just answered the `question`, and that answer. Raises DatabaseError.

    The question must send a request, and be safe to ask twice.
    """
    if not isinstance(network, KeepingNetwork):
        with network.connect(address, timeout) as connection:
            yield connection, question(connection)
        return
    step = network.timeout if timeout is None else timeout
    # Try a kept connection first. If the question fails on it, go on to a new connection below.
    if kept := network.take(address):
        try:
            kept.set_timeout(step / 2)  # half, because a frozen node will also keep the new connection waiting
            answer = question(kept)
        except NodeUnreachable, NotSent, ConnectionLost:
            kept.close()
        else:
            kept.set_timeout(step)
            yield kept, answer
            return
        finally:
            network.give_back(kept)
    connection = network.take_new(address, timeout)
    try:
        yield connection, question(connection)
    finally:
        network.give_back(connection)


def forget_connections(network: Network, but: Collection[str] = ()) -> None:
    """Use none of the present connections again, except those to some addresses."""
    if isinstance(network, KeepingNetwork):
        network.forget(but)


class KeepingNetwork(Network):
    """A Network that connects like the given one, and also keeps connections for `borrow`. Threads may share it."""

    def __init__(self, network: Network, lifetime: float = inf) -> None:
        vars(self).update(vars(network))  # its settings
        self._network = network
        self._lifetime = lifetime
        self._expiry: dict[Connection, Deadline] = {}  # for each connection that may be used again, idle or in use
        self._idle: dict[str, Inbox] = {}  # a queue of the connections that were given back, by address
        self._is_closed = False

    def connect(self, address: str, timeout: float | None = None) -> Connection:
        return self._network.connect(address, timeout)

    def take(self, address: str) -> Connection | None:
        """A connection that was given back, if there is one. It may be dead.

        If the node's connection is in use, this waits a moment for it to be given back.
        """
        if not any(one.address == address for one in self._expiry.copy()):
            return None
        connection: Connection | None = self._idle[address].take(_RETURN_WAIT_SECONDS)
        if connection is None or (
            self._may_stay(connection) and not connection.has_sent_ahead and connection.is_valid()
        ):
            return connection
        self._discard(connection)
        return None

    def take_new(self, address: str, timeout: float | None) -> Connection:
        connection = self.connect(address, timeout)
        self._idle.setdefault(address, Inbox())
        self._expiry[connection] = Deadline(self._lifetime)
        return connection

    def take_for_good(self, address: str) -> Connection:
        """The connection that was given back last, which the caller then owns. It may have unread answers."""
        connection: Connection = self._idle[address].take()
        del self._expiry[connection]
        return connection

    def give_back(self, connection: Connection) -> None:
        idle = self._idle[connection.address]
        if not self._may_stay(connection):
            connection.close()
        elif other := idle.take():  # one for each node is enough
            self._discard(other)
        idle.put(connection)  # even a closed one, because somebody may wait for it
        if self._is_closed:  # the connection came back after the command had ended
            self.forget()

    def _may_stay(self, connection: Connection) -> bool:
        """Whether the connection is still young, and has opened no database."""
        expiry = self._expiry.get(connection)
        return expiry is not None and not expiry.has_passed and connection.database is None

    def _discard(self, connection: Connection) -> None:
        self._expiry.pop(connection, None)
        connection.close()

    def forget(self, but: Collection[str] = ()) -> None:
        """See `forget_connections`. Connections that are in use are closed when they are given back."""
        for connection in self._expiry.copy():
            if connection.address not in but:
                self._expiry.pop(connection, None)
        for address, idle in self._idle.copy().items():
            while address not in but and (connection := idle.take()):
                connection.close()

    def close(self) -> None:
        self._is_closed = True
        self.forget()
