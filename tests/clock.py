"""A simulated clock, which takes the place of dqshell/system/clock.py for the whole program."""

import threading
import time

import pytest

from dqshell.system import clock, interrupts

_MAX_PAUSES = 20_000
_MAX_THREAD_WORK_SECONDS = 5.0  # real ones; a thread that takes longer is blocked, for example by a lock of the test
_POLL_SECONDS = 0.001
_STRIDE_SECONDS = 2.0


class Clock:
    """Time passes only while the program sleeps, or waits in vain. Work takes none, not even in other threads.

    elapsed     the seconds since it was made; a test may add to them
    pauses      the seconds of each `sleep`
    background  threads that `wait` does not wait for, because they do not end by themselves
    dull_until  nothing happens before so many seconds have elapsed, so a `wait` oversleeps, which saves many polls
    """

    def __init__(self) -> None:
        self.elapsed = self.dull_until = 0.0
        self.pauses: list[float] = []
        self._test = threading.current_thread()
        self._left_over = set(threading.enumerate()) - {self._test}  # from other tests; they must not move this clock
        self.background = {self._test, *self._left_over}

    def install(self, monkeypatch: pytest.MonkeyPatch) -> Clock:
        for name in "monotonic", "sleep", "sleep_uninterrupted", "wait":
            monkeypatch.setattr(clock, name, getattr(self, name))
        return self

    def monotonic(self) -> float:
        return 1024 + self.elapsed

    def sleep(self, seconds: float) -> None:
        if threading.current_thread() in self._left_over:
            time.sleep(seconds)
            return
        interrupts.raise_if_interrupted()
        assert seconds >= 0
        assert len(self.pauses) < _MAX_PAUSES, "it never gives up"
        self.pauses.append(seconds)
        self.elapsed += seconds

    def sleep_uninterrupted(self, seconds: float) -> None:
        """A thread that looks at something again and again really sleeps. Otherwise it would race the clock forward."""
        if threading.current_thread() is self._test:
            self.elapsed += seconds
        else:
            self.background.add(threading.current_thread())
            time.sleep(seconds)

    def finish_threads(self) -> None:
        """Let the other threads finish their work, which takes no time. Those of a search go on after it has ended."""
        self.wait(None, 0, 0.0)

    def wait(self, file: int | None, events: int, seconds: float | None = None, moment: float = 0.0) -> bool:
        """Let the other threads finish their work. If the file is not ready by then, the time runs out at once."""
        if seconds is None or threading.current_thread() is not self._test:
            return interrupts.wait(file, events, seconds, moment)
        end = time.monotonic() + _MAX_THREAD_WORK_SECONDS
        while working := set(threading.enumerate()) - self.background:
            if interrupts.wait(file, events, _POLL_SECONDS, moment):
                return True
            if time.monotonic() > end:
                self.background |= working
        if interrupts.wait(file, events, 0.0, moment):
            return True
        if seconds > 0:
            self.elapsed = max(self.elapsed + seconds, min(self.elapsed + _STRIDE_SECONDS, self.dull_until))
        return False
