"""Ctrl-C at any moment of the program, one after another."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from threading import get_ident
from time import monotonic

from dqshell.system import interrupts


@contextmanager
def listening() -> Iterator[None]:
    """This process notes Ctrl-C, as dqshell does, and forgets it in the end."""
    before = signal.signal(signal.SIGINT, interrupts.on_signal)
    interrupts.listen()
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)
        signal.set_wakeup_fd(-1)
        os.close(interrupts._signals.woken)
        os.close(interrupts._signals.waker)
        interrupts._signals = interrupts._Signals()


class Interrupt(interrupts._Signals):
    """Ctrl-C right before the program looks for one, the time with this number. Some looks later it comes again, if it
    does `times`.

    The program cannot tell one that came earlier, as during a wait: so these are all moments that there are. Looks are
    counted while it is entered. `came`: whether there were so many.
    """

    def __init__(self, number: int, times: int = 1) -> None:
        self._noted = 0.0
        self._left = number
        self._times = times
        super().__init__()
        self.came = False

    @property
    def noted(self) -> float:
        if get_ident() != self.thread:  # such as a late probe for the leader, which leaves interrupts alone
            return self._noted
        self._left -= 1
        if self._left == 0:
            self.came = True
            self._noted = monotonic()
            self._times -= 1
            self._left = 3 if self._times else 0
        return self._noted

    @noted.setter
    def noted(self, when: float) -> None:
        self._noted = when

    def __enter__(self) -> None:
        self._listening = listening()
        self._listening.__enter__()
        signals = interrupts._signals
        self.thread, self.woken, self.waker = signals.thread, signals.woken, signals.waker
        interrupts._signals = self

    def __exit__(self, *_: object) -> None:
        self._listening.__exit__(None, None, None)
