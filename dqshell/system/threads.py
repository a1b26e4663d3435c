"""Ask several nodes at the same time, each in a thread, and wait for the answers in a way that Ctrl-C can end.

A node that hangs must not delay the answers of the others. A "question" is a function that asks one node (see
driver/routing/probe.py).

The threads put their answers into an `Inbox`. Unlike queue.Queue, it waits through interrupts.py, which notices Ctrl-C.
"""

import atexit
import os
import sys
import threading
from collections import deque
from collections.abc import Callable
from select import POLLIN
from threading import Thread
from typing import Any

from ..errors import OperationalError
from . import clock

_QUESTION = "dqshell question"  # the name of a thread that asks a node
_LAST_ANSWERS_SECONDS = 0.05


def start_thread(
    function: Callable[..., object], arguments: tuple[Any, ...], daemon: bool = True, name: str | None = None
) -> None:
    """Run the function in a new thread. Raises OperationalError if the system has no threads left."""
    earlier = sys.exc_info()[1]
    try:
        Thread(target=function, args=arguments, daemon=daemon, name=name).start()
    except (RuntimeError, KeyError) as error:
        # If a signal handler raises during start(), threading's cleanup can fail. Raise the handler's exception then.
        if error.__context__ is not None and error.__context__ is not earlier:
            raise error.__context__ from None
        if isinstance(error, KeyError):
            raise
        raise OperationalError(
            "the system allows no more threads",
            advice="Raise the limit of processes (ulimit -u), or end some processes.",
        ) from None


def start_question(function: Callable[..., object], arguments: tuple[Any, ...]) -> None:
    """Like `start_thread`, for a question whose answer nobody may wait for. `finish_questions` finds it by its name."""
    start_thread(function, arguments, name=_QUESTION)


@atexit.register
def finish_questions() -> None:
    """Give the open questions a moment before the process ends.

    The kernel resets a connection whose answer nobody reads, and go-dqlite logs that as an error.
    """
    end = clock.monotonic() + _LAST_ANSWERS_SECONDS
    for thread in threading.enumerate():
        if thread.name == _QUESTION and thread.is_alive():
            thread.join(end - clock.monotonic())


class _Bell:
    """An eventfd that wakes one waiting thread. It stays open as long as any thread has a reference to it."""

    descriptor = -1  # for `__del__`, if `__init__` has failed

    def __init__(self) -> None:
        self.descriptor = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)

    def __del__(self) -> None:
        if self.descriptor >= 0:
            os.close(self.descriptor)


class Inbox:
    """A queue for what other threads find out, such as the answers of nodes that are asked at the same time.

    With `most`, it keeps only that many items, the newest.

    A wait uses a file descriptor, so that interrupts end it. Each wait opens its own, because errors can keep hundreds
    of inboxes alive until the garbage collector runs, and those must not hold a descriptor each.
    """

    def __init__(self, most: int | None = None) -> None:
        self._items: deque[Any] = deque(maxlen=most)
        self._bells: list[_Bell] = []  # one for each thread that waits now

    def put(self, item: object) -> None:
        self._items.append(item)
        for bell in self._bells[:]:  # a copy, because waiting threads change the list
            os.eventfd_write(bell.descriptor, 1)

    def ask(self, question: Callable[..., object], *arguments: object) -> None:
        """Run the function in a new thread, and `put` its result, which must not be None. Raises OperationalError."""
        start_question(lambda: self.put(question(*arguments)), ())

    def take(self, seconds: float = 0.0) -> Any:
        """The next item; None if none comes within `seconds`. Raises Cancelled."""
        end = clock.monotonic() + seconds
        while True:
            try:
                return self._items.popleft()
            except IndexError:
                left = end - clock.monotonic()
            if left <= 0:
                return None
            bell = _Bell()
            self._bells.append(bell)  # before looking at the items again, so that no `put` is missed
            try:
                if not self._items:
                    clock.wait(bell.descriptor, POLLIN, left)
            finally:
                self._bells.remove(bell)
