"""Recognize the first node of a cluster when all other members have been removed.

A cluster is known only by the ids and addresses of its members, and the first node of every cluster has the same id.
Suppose that A and B are the members, and B is removed. A then lists only itself, exactly as it would if it had lost its
data and begun a new, empty cluster.

But a connection that was opened earlier can only lead to the same process. If that connection, the "witness", still
answers, A is the node that we knew (see `Census.add`). So `nodes --watch` keeps one open, and so does a session whose
leader is the only other member.
"""

import threading
from collections.abc import Sequence
from contextlib import suppress

from ...errors import DatabaseError, Error
from ...system.threads import start_question
from ...wire.messages import ServerInfo
from ..node.connection import Connection
from .network import Network

_ANSWER_SECONDS = 1.0


class Witness:
    """An idle connection to the member at `address`, kept to prove later that the same process still runs there.

    It is made in the background. Threads may share it.
    """

    def __init__(self, address: str, members: Sequence[ServerInfo], network: Network) -> None:
        self.address = address
        self._lock = threading.Lock()  # looked up only now, because gevent may have patched it since the import
        self._connection: Connection | None = None
        self._is_closed = False
        with suppress(Error):  # no thread is left
            start_question(self._connect, (members, network))

    def _connect(self, members: Sequence[ServerInfo], network: Network) -> None:
        try:
            connection = network.connect_to_member(self.address, members, _ANSWER_SECONDS)
        except Error:
            self._is_closed = True
            return
        with self._lock:
            self._connection = connection
        if self._is_closed:
            self.close()

    @property
    def is_lost(self) -> bool:
        """Whether the connection could not be made, or has ended."""
        with self._lock:
            return self._is_closed or (self._connection is not None and not self._connection.is_valid())

    def answers(self) -> bool:
        """Whether the process that was that member still runs."""
        with self._lock:
            if self._connection is None or not self._connection.is_valid():
                return False
            try:
                self._connection.leader()
            except DatabaseError:
                return False
            return True

    def close(self) -> None:
        self._is_closed = True
        with self._lock:
            if self._connection is not None:
                self._connection.close()
