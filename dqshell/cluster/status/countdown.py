"""Pause between the polls of a cluster, and show what a command is waiting for."""

from __future__ import annotations

from ...driver import Listener
from ...system.deadline import Deadline

_FIRST_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.01, 0.5


class Countdown(Deadline):
    """A deadline that the listener shows, with pauses that grow."""

    def __init__(self, seconds: float, listener: Listener) -> None:
        super().__init__(seconds)
        self._listener = listener
        self._next_pause = _FIRST_PAUSE_SECONDS

    def keep_waiting(self, what: str) -> bool:
        """Pause before the next poll, and show what we are waiting for. Returns False when time is up."""
        if self.has_passed:
            self._listener.waiting("")
            return False
        self._listener.waiting(f"{what} ({self.elapsed:.0f} s of at most {round(self.seconds, 1):g} s)")
        self.pause(self._next_pause)
        self._next_pause = min(self._next_pause * 1.5, _MAX_PAUSE_SECONDS)
        return True
