"""Find out whether a node has really restarted.

Neither the command's exit code nor a silent node tells that: `ssh ... reboot` often fails although it has worked, a
machine may take minutes to shut down, and a node may merely be cut off. A node has restarted if our connection to it
has ended, and it answers on a new one without the drain marker. That marker is a special weight, which the rolling
restart has set before, and which a node keeps only in memory.

    the old connection  a new connection            the node
    answers                                         is still running
    has ended           fails                       does not answer
    has ended           shows our marker            is still running; only the connection was lost
    has ended           shows no marker             has restarted
"""

from __future__ import annotations

from enum import Enum

from ....driver import Connection, Listener, Network
from ....driver.node.restart_marker import set_weight
from ....errors import DatabaseError, Refused
from ....system import clock
from ....system.deadline import Deadline
from ...status.drain_marker import DrainMarker, read_marker

_POLL_SECONDS = 0.1  # seconds between two questions to a node that must stay up


class Sighting(Enum):
    """What one poll of the node shows."""

    UNCHANGED = "is still running"
    SILENT = "does not answer"
    RESTARTED = "has restarted"


class RestartWatch:
    """Watches one node that has the drain `marker`. Close it afterwards."""

    def __init__(self, address: str, marker: DrainMarker, network: Network, listener: Listener) -> None:
        self._address = address
        self._marker = marker
        self._network = network
        self._listener = listener
        self._connection: Connection | None = None  # to the process that had the marker
        self._has_warned = False

    def poll(self) -> Sighting:
        """Look at the node once, as in the table above. Raises Refused if somebody else has drained it since."""
        if self._connection is not None:
            try:
                self._keep_marker(self._connection)
                return Sighting.UNCHANGED
            except DatabaseError:
                self.close()
        try:
            self._connection = self._network.connect(self._address)
            found = read_marker(self._connection)
        except DatabaseError:
            self.close()
            return Sighting.SILENT
        if found == self._marker:
            return Sighting.UNCHANGED
        self.close()
        if found is not None:
            raise Refused(f"{self._address} was {found}", advice="Wait until that maintenance has ended.")
        return Sighting.RESTARTED

    def _keep_marker(self, connection: Connection) -> None:
        """The same process still answers. So if the marker is gone, a person or a program has set a weight."""
        if read_marker(connection) is not None:
            return
        set_weight(connection, self._marker.weight)
        if not self._has_warned:
            self._has_warned = True
            self._listener.warning(
                f"{self._address} was no longer marked as drained, although it has not restarted. A person or a "
                "program has set its weight. dqshell has marked the node again"
            )

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None


def why_unsteady(address: str, seconds: float, network: Network, listener: Listener) -> str:
    """Ask the node on one connection for this long, which a crash would end. Returns what has failed, or ""."""
    deadline = Deadline(seconds)
    try:
        with network.connect(address) as connection:
            while not deadline.has_passed:
                listener.waiting(f"{address} must stay up for another {deadline.left:.0f} s")
                clock.sleep(_POLL_SECONDS)
                connection.describe()
    except DatabaseError as error:
        return error.message
    finally:
        listener.waiting("")
    return ""
