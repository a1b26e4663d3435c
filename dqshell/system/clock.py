"""The program's one clock, for measuring time and for waiting.

Import the module, and call `clock.monotonic()`. Never import one of its functions: tests replace them here, to simulate
time for the whole program. The time of day comes from the standard library.
"""

import time

from . import interrupts

monotonic = time.monotonic

# For a file descriptor, with a time limit that was read from this clock.
wait = interrupts.wait


def sleep(seconds: float) -> None:
    """Let time pass. Raises Cancelled when an interrupt arrives."""
    interrupts.wait(None, 0, seconds)


def sleep_uninterrupted(seconds: float) -> None:
    """Let time pass, and leave interrupts to the next wait. For signal handlers, threads, and very short pauses."""
    time.sleep(seconds)
