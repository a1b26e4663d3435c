"""Keep a connection to each node open between two looks at the cluster."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import closing, contextmanager
from copy import copy

from ...driver import Connection, Network
from ...driver.transport.dial import Dial
from .target import Target


@contextmanager
def reusing_connections(target: Target) -> Iterator[Target]:
    """The same cluster, where connections stay open after a look, so that a further question needs no new one."""
    network = KeptConnections(target.network.timeout, target.network.dial)
    for setting in Network.__slots__:
        setattr(network, setting, getattr(target.network, setting))
    reusing = copy(target)
    reusing.network = network
    with closing(network):
        yield reusing


class KeptConnections(Network):
    """A network that reuses its connections, each for one thread at a time: a late answer may still be on its way."""

    def __init__(self, timeout: float, dial: Dial) -> None:
        super().__init__(timeout, dial)
        self._idle: dict[str, Connection] = {}
        self._is_closed = False

    def connect(self, address: str, timeout: float | None = None) -> Connection:
        """Return an existing connection, or a new one. Raises as Network.connect does."""
        kept = self._idle.pop(address, None)
        if kept is not None and kept.is_valid():
            return kept
        if kept is not None:
            kept.close()
        connection = _Kept.connect(address, timeout or self.timeout, self.dial)
        assert isinstance(connection, _Kept)
        connection.take_back = self._take_back
        return connection

    def _take_back(self, connection: Connection) -> None:
        # Another thread may give back a connection to the same node at the same time, so setdefault decides.
        is_kept = connection.is_valid() and self._idle.setdefault(connection.address, connection) is connection
        if not is_kept:
            connection.close()
        if self._is_closed:  # the answer came after the command had ended
            self.close()

    def close(self, but: Collection[str] = ()) -> None:
        """Close the connections to all nodes, or to all except some."""
        self._is_closed = not but
        for address in list(self._idle):
            if address not in but and (connection := self._idle.pop(address, None)):
                connection.close()


class _Kept(Connection):
    """A connection that is given back at the end of a `with`."""

    take_back: Callable[[Connection], None]

    def __exit__(self, *_: object) -> None:
        self.take_back(self)
