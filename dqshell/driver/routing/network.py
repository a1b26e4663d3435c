"""What all connections of a program have in common: how to reach nodes, how long to wait, and whom to tell.

Code that talks to nodes gets a `Network`, and calls `connect(address)`. So it need not know whether the cluster is
reached by plain TCP, by TLS or through tunnels. from_settings.py makes one from the user's settings. `Limits` and
`Listener` are defined in node/, and only exported again here.
"""

from collections.abc import Sequence

from ...errors import NodeUnreachable
from ...wire.messages import Cluster, Leader, ServerInfo
from ..node.connection import Connection
from ..node.limits import SILENCE, Limits
from ..node.listener import Listener
from ..node.silence import Awaited
from ..quirks.lost_locks import LostLocks
from ..transport.dial import Dial, dial
from ..transport.via import Via
from .cluster_cache import Remembered
from .cluster_identity import about_stranger, same_cluster
lazy from ...applications import Application
lazy from .packet_loss import find_loss

__all__ = ["SILENCE", "Limits", "Listener", "Network"]

_MAX_UNSHOWN_SILENCE_SECONDS = 5.0


class Network:
    """The way to the nodes of a cluster. It connects through `dial`: plain TCP and unix sockets, or a `transport`."""

    def __init__(self, timeout: float = 5.0, dial_: Dial | None = None, transport: str = "") -> None:
        self.timeout = timeout  # seconds for each step with a node
        self.is_timeout_given = False  # by the user, as an option or a setting
        self.dial = dial_ or dial
        self.transport = transport
        self.is_file = False  # its only node is an SQLite file in this process, which opens under any name
        self.application: Application | None = None  # what runs the nodes, if that is known
        # The members that earlier commands have stored on disk. They are tried if the named servers do not answer.
        self.remembered: Remembered | None = None
        # The write locks that nodes may still hold for connections that we have lost.
        self.lost_locks = LostLocks()
        self.via = Via()  # the tunnels that `dial` uses, for hints

    def brief(self, seconds: float) -> float:
        """The timeout for a short step: at most `seconds`, unless the user has given a timeout, which then applies."""
        return self.timeout if self.is_timeout_given else min(self.timeout, seconds)

    def for_watching(self, seconds: float) -> float:
        """As `brief`, for a live display. It must show a silent node, however long the user would wait for one."""
        return min(self.brief(seconds), _MAX_UNSHOWN_SILENCE_SECONDS)

    def has_database_of_application(self, name: str) -> bool:
        """Whether this is the name of an application's database, and the nodes are certainly that application's.

        They are if their addresses come from its files on this machine, or if we come through its own server.
        """
        application = self.application
        if application is None or name != application.database:
            return False
        return bool(application.home) or self.transport == application.transport

    def connect(self, address: str, timeout: float | None = None) -> Connection:
        """Connect to one node. Raises NodeUnreachable, ConfigurationError."""
        if timeout is None:
            timeout = self.timeout
        connection = Connection.connect(address, timeout, self.dial)
        connection.find_loss = self._find_loss
        return connection

    def connect_to_member(
        self, address: str, members: Sequence[ServerInfo], timeout: float | None = None
    ) -> Connection:
        """Connect to an address from this list of members. Raises as `connect` does.

        It also raises NodeUnreachable if the node there has a leader, and lists the members of another cluster.
        """
        connection = self.connect(address, timeout)
        try:
            # Send both requests at once; the next line only reads the answers. 0 is the version of a request's format.
            connection.foresee((Leader(), 0), (Cluster(), 0))
            has_leader, listed = bool(connection.leader().address), connection.cluster()
            if has_leader and not same_cluster(members, listed):
                raise NodeUnreachable(f"it {about_stranger(listed, has_leader)}", node=address)
        except BaseException:
            connection.close()
            raise
        return connection

    def _find_loss(self, address: str, awaited: Awaited) -> str:
        """What the network has lost of an overdue answer, in words; "" if the node may still be working on it."""
        return find_loss(self.dial, self.timeout, address, awaited)
