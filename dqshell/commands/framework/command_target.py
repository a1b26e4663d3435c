"""Choose the time limits for the statements that a command makes by itself, such as a test write or a restore.

The settings busy_timeout (how long to wait for another writer) and idle_timeout (how long an open transaction may be
idle) are meant for the user's statements. They may be very short, so that these statements never queue behind the
application, or hold it up. With such limits, a restore would fail whenever another client writes, or even between two
of its own statements. So the settings can only give a command more time. To make a command wait less for a writer,
--busy-timeout must be given to that very command:

    busy timeout comes from            the user's SQL waits   a restore waits
    the configuration, as 0.1          0.1 s                  5 s, the default
    the configuration, as 60           60 s                   60 s
    the command's --busy-timeout 0.1   0.1 s                  0.1 s

`Call.target` in call.py is such a CommandTarget.
"""

from dataclasses import replace

from ...cluster.status.target import Target
from ...driver import Limits

SHORTEST_WAIT_SECONDS = Limits().busy
_MIN_IDLE_SECONDS = 30.0


class CommandTarget(Target):
    """A Target whose sessions are for the command's own statements. `typed_busy_timeout`: the command's option."""

    typed_busy_timeout: float | None = None

    @property
    def limits(self) -> Limits:
        limits = self.limits_of_user
        if self.typed_busy_timeout is None:
            limits.busy = max(limits.busy, SHORTEST_WAIT_SECONDS)
        if limits.idle and limits.idle < _MIN_IDLE_SECONDS:
            limits.idle = None  # as if it were not set
        return limits

    @property
    def limits_of_user(self) -> Limits:
        """The time limits for a new session that runs the user's statements."""
        if self.typed_busy_timeout is None:
            return super().limits
        return replace(super().limits, busy=self.typed_busy_timeout)
