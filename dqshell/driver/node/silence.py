"""Decide whether a silent node is still working on a request, or the network has lost the request or its answer.

No time limit can do that: a statement may be silent for hours. So while exchange.py waits, it uses two sources of
evidence: the kernel's counters for the connection, and an "inquiry", which asks the same node on new connections.

    what is lost           evidence
    the connection         the node's machine acknowledges neither data nor probes (transport/tcp.py)
    large requests         the same
    large answers          on new connections, small answers arrive, and a large one does not (packet_loss.py)
    only this answer       the node answers others, which it could not if it were still working on ours (packet_loss.py)
"""

from collections.abc import Callable
from typing import NamedTuple

from ...errors.classes import ConnectionDropped
from ...system import clock
from ...system.threads import Inbox
from ..transport.tcp import Tcp

CHECK_INTERVAL_SECONDS = 1.0

# Asks the node on other connections, for some seconds. Returns what the network has lost, or "".
type Inquiry = Callable[[], str]


class Awaited(NamedTuple):
    """A description of the answer that a connection waits for, from which an inquiry judges whether it was lost."""

    # True if the answer is a dump, or the rest of a frame. A node finishes making those before it answers anybody else.
    is_made: bool
    query: str  # the SQL of the query whose rows are awaited, or ""
    has_begun: bool  # the first rows have arrived
    database: str | None  # the database that the connection has opened
    endpoint: tuple[str, int] | None  # the host and port at the other end of the connection


class Silence:
    """One period without progress on a connection. It has lasted `seconds`; an inquiry is due after `step` seconds."""

    def __init__(self, tcp: Tcp | None, step: float, seconds: float) -> None:
        self._tcp = tcp
        self._step = step
        self._begun = clock.monotonic() - seconds
        self._findings: Inbox | None = None  # receives the result of the running inquiry; None if none is running

    def has_moved(self) -> bool:
        """Whether data has moved since the last call, however slowly. Raises ConnectionDropped, OSError.

        The connection counts as lost if the node's machine acknowledges nothing for twice `step` seconds, or if an
        inquiry has found a loss.
        """
        if self._tcp is not None and self._tcp.watch(2 * self._step):
            self._begun, self._findings = clock.monotonic(), None
            return True
        finding = None if self._findings is None else self._findings.take()
        if finding:
            raise ConnectionDropped(f"no answer for {clock.monotonic() - self._begun:.0f} s: {finding}")
        if finding is not None:  # the inquiry has ended, and found no loss
            self._findings = None
        return False

    def is_time_to_inquire(self, delay: float) -> bool:
        """Whether the silence is suspicious, and no inquiry is under way. `delay`: more seconds to allow."""
        return self._findings is None and clock.monotonic() - self._begun >= self._step + delay - 0.1

    def inquire(self, inquiry: Inquiry) -> None:
        """Start an inquiry in a thread of its own, so that it does not delay the answer."""
        self._findings = Inbox()
        self._findings.ask(inquiry)

    def end(self) -> None:
        if self._tcp is not None:
            self._tcp.rest()
