"""Use new connections to find out whether an answer was lost, although the request's own connection looks healthy.

The kernel knows nothing of packets that never arrive. If a link loses only large ones, as one with a wrong MTU does,
the node's machine still answers every probe. Every conclusion here rests on an answer of the node both before and after
the suspicious time, so a node that is busy or frozen is never taken for a fault of the network.

When a connection has waited for long (see node/silence.py), we ask the same node for `SELECT 1`, then for 3,000 bytes,
and some seconds later for `SELECT 1` again. If only the small answers arrive, the network loses large packets. If all
arrive, and this node could not have answered while it was still working on our request, then our answer was lost.
"""

import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from ...errors import Error, NodeUnreachable
from ...errors.classes import NoAnswer
from ...sqltext.statement import Statement
from ...system import clock
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ...wire.messages import Open, QuerySql
from ..node.connection import Connection
from ..node.silence import Awaited
from ..quirks.releases import FORGETS_RESULTS, RUNS_ALONE, Releases, identify
from ..transport.dial import Dial

_log = ModuleLog(__name__)

_SMALL_QUERY = QuerySql(0, "SELECT 1")
_LARGE_QUERY = QuerySql(0, "SELECT zeroblob(3000)")  # two full packets, but one frame, which is safe to leave unread
_MIN_WATCH_SECONDS = 2.0  # seconds to watch; TCP repairs a few lost packets in less
_GRACE_SECONDS = 1.0  # seconds for the large answer after a later small one has arrived

_LOSES_LARGE = "the network loses large packets, perhaps because of a wrong MTU"
_LOST = "the node is idle, so the network has lost the answer"


def find_loss(dial: Dial, step: float, address: str, awaited: Awaited) -> str:
    """What the network has lost; "" if the node may still be working. `awaited` describes the missing answer.

    `step` is the time limit for one step, such as connecting. The test takes that long, or a few times that.
    """
    seconds = max(step, _MIN_WATCH_SECONDS)
    loss = _NetworkTest(partial(Connection.connect, address, seconds, dial), awaited, seconds).find_loss()
    _log.info("tested the network to %s on new connections: %s", address, loss or "no loss was found")
    return loss


@dataclass(frozen=True)
class _NetworkTest:
    """A test of the network to the node that `connect` reaches. It takes `seconds`, and uses only new connections."""

    connect: Callable[[], Connection]
    awaited: Awaited
    seconds: float

    def find_loss(self) -> str:
        try:
            return self._compare_answers()
        except NodeUnreachable as error:
            if _is_stalled_handshake(error) and self._loses_handshakes():
                return _LOSES_LARGE
            return ""
        except Error:
            return ""

    def _compare_answers(self) -> str:
        """Ask for a large answer between two small ones. If only the small ones arrive, large packets are lost."""
        with self.connect() as first:
            kind = identify(first)
            self._ask_small(first)
            first.foresee((_LARGE_QUERY, 0))  # sends it now; `ask` below only reads the answer
            clock.sleep(self.seconds)
            with self.connect() as second:
                self._ask_small(second)
            first.timeout = _GRACE_SECONDS
            try:
                first.ask(_LARGE_QUERY)
            except NoAnswer:
                return _LOSES_LARGE
        return self._conclusion_if_idle(kind)

    def _ask_small(self, connection: Connection) -> None:
        """Send the small query, in the database of the waiting connection. Even an error from the node is an answer."""
        if self.awaited.database is not None:
            connection.ask(Open(self.awaited.database))
        connection.ask(_SMALL_QUERY)

    def _conclusion_if_idle(self, kind: Releases) -> str:
        """Decide whether the awaited answer was lost, given that the node has answered all our test queries.

        Returns the loss in words, or "" if the node may still be working on the request. The answer was lost if the
        node would have finished it before answering the test queries. That is so in two cases:

        - The answer is a copy of a database, or the rest of a message that has begun to arrive (`awaited.is_made`).
          Every node finishes these before it answers anybody else.
        - The request is a read, and the node answers nothing else while it runs a statement (RUNS_ALONE).

        `kind` is the range of releases that the node may run, and `kind.may(FLAW)` tells whether one has that flaw.
        """
        if self.awaited.is_made:
            return _LOST
        # A write may be waiting for a lock, or for the voters.
        if not (kind.may(RUNS_ALONE) and Statement(self.awaited.query).reads):
            return ""
        # The first rows have arrived. Old releases never send the rest if they lose and regain the leadership.
        if self.awaited.has_begun and kind.may(FORGETS_RESULTS):
            return "the node is idle, so it has forgotten the rest, or the network has lost it"
        return _LOST

    def _loses_handshakes(self) -> bool:
        """Whether a second TLS handshake, whose certificates are large, stalls while the server is awake."""
        if not self._is_awake():
            return False
        try:
            self.connect().close()
        except Error as error:
            return _is_stalled_handshake(error) and self._is_awake()
        return False

    def _is_awake(self) -> bool:
        """Whether the server closes a connection that we have ended. A frozen one accepts it, and does nothing."""
        if self.awaited.endpoint is None:
            return False
        deadline = Deadline(_GRACE_SECONDS)
        with suppress(OSError), socket.create_connection(self.awaited.endpoint, _GRACE_SECONDS) as sock:
            sock.shutdown(socket.SHUT_WR)
            while not deadline.has_passed:
                if not sock.recv(256):
                    return True
        return False


def _is_stalled_handshake(error: Error) -> bool:
    """Whether the TLS handshake has timed out. After a timeout in TCP or HTTP, the cause has another class."""
    return isinstance(error.__cause__, TimeoutError)
