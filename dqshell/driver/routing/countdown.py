"""Wait until something has happened in a cluster, within a time limit, and show what we are waiting for.

    view = Countdown(15, listener).until(look, lambda view: "" if view.leader else "waiting for a leader")

A loop that must also act between its looks calls `keep_waiting` itself.
"""

from collections.abc import Callable

from ...system.deadline import Deadline
from ..node.listener import Listener

_FIRST_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.01, 0.5


class Countdown(Deadline):
    """A deadline that the listener shows, with pauses that grow."""

    def __init__(self, seconds: float, listener: Listener) -> None:
        super().__init__(seconds)
        self._listener = listener
        self._next_pause = _FIRST_PAUSE_SECONDS

    def until[Seen](self, look: Callable[[], Seen], obstacle: Callable[[Seen], str], seen: Seen | None = None) -> Seen:
        """Look again and again, until there is no obstacle, or the time is up. Returns what was seen last.

        `obstacle` says what we are still waiting for; "" if nothing. `seen` takes the place of the first look.
        """
        seen = look() if seen is None else seen
        while (what := obstacle(seen)) and self.keep_waiting(what):
            seen = look()
        self._listener.waiting("")
        return seen

    def keep_waiting(self, what: str) -> bool:
        """Pause before the next poll, and show what we are waiting for. Returns False when time is up."""
        if self.has_passed:
            self._listener.waiting("")
            return False
        self._listener.waiting(f"{what} ({self.elapsed:.0f} s of at most {round(self.seconds, 1):g} s)")
        self.pause(self._next_pause)
        self._next_pause = min(self._next_pause * 1.5, _MAX_PAUSE_SECONDS)
        return True
