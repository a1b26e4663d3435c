"""Keep track of a time limit."""

from . import clock


class Deadline:
    """A time limit of `seconds` from now."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self._begun = clock.monotonic()

    @property
    def elapsed(self) -> float:
        """The seconds since it was set."""
        return clock.monotonic() - self._begun

    @property
    def left(self) -> float:
        """The seconds that remain; 0 once it has passed."""
        return max(self.seconds - self.elapsed, 0.0)

    @property
    def has_passed(self) -> bool:
        return self.elapsed >= self.seconds

    def pause(self, seconds: float) -> bool:
        """Sleep before another try, but not beyond the deadline. Returns False, at once, if no time is left for one.

        Raises Cancelled when an interrupt arrives.
        """
        if self.has_passed:
            return False
        clock.sleep(min(seconds, self.left))
        return True
