"""List what may keep a read open on a node, for the end of the program and for Ctrl-Z.

Every run asks these questions, some of them in a signal handler, which must not import anything. But most commands have
no session. So the lists are here, apart from the large modules that fill them and do the work.
"""

from contextlib import ExitStack
from typing import Any
from weakref import WeakSet

keepers: WeakSet[Any] = WeakSet()  # the `Keeper` of each session; see sessions/background.py
discarded: set[Any] = set()  # the results that are being discarded; see quirks/cut_results.py


def readers() -> list[Any]:
    """The keepers of all sessions in this process that have an open read which endangers their node."""
    return [keeper for keeper in list(keepers) if keeper.is_reading]


def blocks_writers() -> bool:
    """Whether the open transaction of some session keeps other connections from writing."""
    return any(keeper.blocks_writers for keeper in list(keepers))


def is_discarding() -> bool:
    """Whether a result is being discarded."""
    return bool(discarded)


def finish_all() -> None:
    """Read the rest of all results. Python calls this at exit; a program that ends in another way must do it."""
    with ExitStack() as stack:  # so that an interrupt does not skip the others
        stack.callback(_finish_discarding)  # this runs last, because callbacks run in reverse order
        for keeper in list(keepers):
            stack.callback(keeper.finish)


def _finish_discarding() -> None:
    """Wait for the results that threads are discarding, within the usual limits."""
    with ExitStack() as stack:  # so that an interrupt does not skip the others
        for rest in list(discarded):
            stack.callback(rest.recall)
