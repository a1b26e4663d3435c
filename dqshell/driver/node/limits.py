"""How long a session waits."""

from __future__ import annotations

from dataclasses import dataclass

SILENCE = 600.0  # seconds; no honest statement on a database in memory is known to take this long


@dataclass(eq=False)  # without slots, so that an older pickle gets the defaults of newer fields
class Limits:
    """Time limits in seconds.

    step       each step with one node; and the silence of a statement after which other nodes are asked who leads
    wait       the search for a leader
    busy       retries while another writer holds the database
    statement  a hard limit for a statement; None for none
    silence    the longest silence of a statement, if there is no hard limit
    idle       how long an open transaction may be without a statement; 0 for ever, and None for the default
    """

    step: float = 5.0
    wait: float = 15.0
    busy: float = 5.0
    statement: float | None = None
    silence: float | None = SILENCE
    idle: float | None = None

    @property
    def discard(self) -> float:
        """For the rest of a result that nobody wants. It is generous, because to give up costs a node's restart."""
        return 10 * max(self.wait, 0.5)
