"""What all connections of a program have in common: how to reach nodes, how long to wait, and whom to tell."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ..errors import Refused
from ..wire.messages import ServerInfo
from .connection import Connection
from .lost_locks import LostLocks
from .remembered import Remembered
from .silence import Awaited
from .transport.dial import Dial, dial
from .transport.via import Via

if TYPE_CHECKING:
    from ..products import Product

SILENCE = 600.0  # seconds; no honest statement on a database in memory is known to take this long


class Network:
    """Connects to nodes through `dial`: plain TCP and unix sockets, or another `transport`. Each step with a node may
    take `timeout` seconds. `remembered`: where to look for other members if the named servers do not answer.
    `product`: what runs the nodes, if that is known. `lost_locks`: our own connections that nodes may still keep.
    `via`: the tunnels that `dial` uses, for hints."""

    __slots__ = ("dial", "lost_locks", "product", "remembered", "timeout", "transport", "via")

    def __init__(self, timeout: float = 5.0, dial_: Dial | None = None, transport: str = "") -> None:
        self.timeout = timeout
        self.dial = dial_ or dial
        self.transport = transport
        self.product: Product | None = None
        self.remembered: Remembered | None = None
        self.lost_locks = LostLocks()
        self.via = Via()

    def connect(self, address: str, timeout: float | None = None) -> Connection:
        """Connect to one node. Raises NodeUnreachable, ConfigurationError."""
        connection = Connection.connect(address, self.timeout if timeout is None else timeout, self.dial)
        connection.witness = self._find_loss
        return connection

    def _find_loss(self, address: str, awaited: Awaited) -> str:
        from .witness import find_loss  # seldom needed, and it loads what reads SQL

        return find_loss(self.dial, self.timeout, address, awaited)


@dataclass(eq=False, slots=True)
class Limits:
    """Time limits in seconds.

    step       each step with one node; and the silence of a statement after which other nodes are asked who leads
    wait       the search for a leader
    busy       retries while another writer holds the database
    statement  a hard limit for a statement; None for none
    silence    the longest silence of a statement, if there is no hard limit
    idle       how long an open transaction may be without a statement; 0 for ever, and None for the default of idle.py
    """

    step: float = 5.0
    wait: float = 15.0
    busy: float = 5.0
    statement: float | None = None
    silence: float | None = SILENCE
    idle: float | None = None


class Listener:
    """Receives messages other than results. This base class logs warnings, and ignores the rest."""

    def warning(self, message: str) -> None:
        """A node is in danger, and somebody must act. It may be called from another thread."""
        import logging  # seldom needed

        logging.getLogger("dqshell").warning("%s", message)

    def idle(self, message: str) -> None:
        """The open transaction will soon be rolled back for being idle, or was. It is called from another thread."""

    def notice(self, message: str) -> None:
        """Something that the user should know, in one line."""

    def detail(self, message: str) -> None:
        """A detail for `--verbose`: which nodes were asked, or what was retried."""

    def pausing(self) -> None:
        """An answer is taking longer. Flush what was written so far. Called a few times for each answer."""

    def waiting(self, message: str) -> None:
        """What we are waiting for, repeated while the wait lasts; "" at its end."""

    def stuck(self, message: str) -> None:
        """A node has not answered for a long time, but still leads. Called once for each statement."""

    def joined(self, members: Sequence[ServerInfo]) -> None:
        """A leader was found; these are the members of its cluster."""

    def creates(self, database: str, allowed: bool) -> None:
        """A statement is about to create something in a new database. Raises Refused if that is not allowed."""
        if not allowed:
            raise Refused(f"there is no database {database!r}: nothing was ever created in a database of that name")
