"""Keep a session from holding the server while its program does something else.

From dqlite 1.18.2 on, an open read makes the node crash once others have written enough (releases.DIES_OF_READERS). A
program may cause one in two ways, and a thread deals with both:

    it reads a result slowly      the rest is read on into a temporary file, and so the query ends
    its transaction is idle       see idle_timeout.py

One thread of the process watches all sessions that hold something, and ends when there are none. The program and the
threads never use a connection at the same time: each holds the keeper's lock.
"""

from __future__ import annotations

import atexit
import os
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from threading import Lock, RLock
from time import monotonic, sleep
from typing import TYPE_CHECKING
from weakref import WeakSet

from ...errors import Error, reason_of
from ...system.log import Logger
from ...system.threads import start_thread
from ...wire.rows import Page

if TYPE_CHECKING:  # every run of the program ends with `finish_all`, but many need no session
    from .idle_timeout import IdleTransaction
    from .state import State

_log = Logger(__name__)

_TICK = 0.05  # seconds between two looks at the sessions
_HEAD_START = 0.1  # seconds for which a program may be slower than the node
_PAUSE = 0.005  # seconds for which the program has the connection between two rounds of reading on


class Keeper:
    """Looks after the session with this `state`. Whoever uses the session's connection does so inside `with keeper`."""

    def __init__(self, state: State, idle: IdleTransaction) -> None:
        self.idle = idle
        self._state = state
        self._lock = RLock()
        self._is_working = False  # whether a thread was started for it
        self._ran = 0.0  # when the last statement was answered
        self._is_stuck = False  # whether no more of that statement's result can be read on
        _all.add(self)

    def __enter__(self) -> None:
        self._lock.acquire()

    def __exit__(self, *_: object) -> None:
        self._lock.release()

    def between(self, pages: Iterator[Page]) -> Iterator[Page]:
        """The same pages. Between them, the keeper may use the connection."""
        while True:
            with self:
                page = next(pages, None)
            if page is None:
                return
            yield page

    def restart_clock(self) -> None:
        """Watch what is open now. Call it after each statement, and after a change of the limits."""
        self._ran, self._is_stuck = monotonic(), False
        self.idle.restart_clock()
        if self._has_unread_results or self.idle.limit is not None:
            _watcher.add(self, is_reading=self._has_unread_results)

    @property
    def _has_unread_results(self) -> bool:
        connection = self._state.link.connection
        return connection is not None and connection.cleanup is not None and connection.has_unread_results

    @property
    def _is_behind(self) -> bool:
        """Whether the program is slower than the node. If it keeps waiting for rows, a file would only cost time."""
        connection = self._state.link.connection
        return connection is not None and monotonic() - max(self._ran, connection.last_wait) > _HEAD_START

    def look(self) -> None:
        """Start the work that is due, or stop being watched if there will be none. The watcher calls this."""
        if self._is_working or not self._lock.acquire(timeout=_PAUSE):
            return
        try:
            if self._has_unread_results:
                is_due = not self._is_stuck and self._is_behind
            else:
                is_due = self.idle.is_due()
            _watcher.remove(self)
            if self.idle.limit is not None or (self._has_unread_results and not self._is_stuck):
                _watcher.add(self, is_reading=self._has_unread_results and not self._is_stuck)
            if is_due:
                start_thread(self._work, ())
                self._is_working = True
        finally:
            self._lock.release()

    def _work(self) -> None:
        if self._has_unread_results:
            _log.debug("the result is fetched slowly; storing the rest, so that the query ends on the node")
        try:
            while self._read_on():
                sleep(_PAUSE)
            with self:
                if not self._has_unread_results:
                    self.idle.act()
        finally:
            with self:
                self._is_working = False

    def _read_on(self) -> bool:
        """Store what has arrived. Returns whether to go on."""
        with self:
            connection = self._state.link.connection
            if connection is None or not self._has_unread_results or not self._is_behind:
                return False
            try:
                connection.read_on()
                return True
            except Error:  # the program meets the same error when it gets there
                self._is_stuck = True
                return False
            except OSError as error:
                self._is_stuck, reason = True, reason_of(error)
        with suppress(OSError):
            self._state.link.listener.warning(
                f"the result is read slowly, and no more of it fits into a temporary file: {reason}. Nothing is lost. "
                f"But until the rest is read, {connection.address} may crash if others write more than 30 MB"
            )
        return False

    def finish(self) -> None:
        """The program ends: read the rest of a result. If another thread is reading it, wait for that."""
        if self._has_unread_results and self._lock.acquire(timeout=self._state.link.limits.wait):
            try:
                if self._has_unread_results:
                    self._state.drop("the program has ended", quietly=True)
            finally:
                self._lock.release()

    def leave_to_parent(self) -> None:
        """Forget the threads of the parent of a fork."""
        self._lock, self._is_working = RLock(), False


class _Watcher:
    """The thread that looks at the keepers.

    A session that its program has dropped may be collected as garbage, which closes its connection. But not before its
    result is read: that long, its keeper is also in `_reading`.
    """

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = Lock()
        self._watched: WeakSet[Keeper] = WeakSet()
        self._reading: set[Keeper] = set()
        self._is_running = False

    def add(self, keeper: Keeper, is_reading: bool) -> None:
        with self._lock:
            self._watched.add(keeper)
            if is_reading:
                self._reading.add(keeper)
            if not self._is_running:
                with suppress(Error):  # no thread is left; the statement has succeeded all the same
                    start_thread(self._run, ())
                    self._is_running = True

    def remove(self, keeper: Keeper) -> None:
        with self._lock:
            self._watched.discard(keeper)
            self._reading.discard(keeper)

    def _run(self) -> None:
        while self._look():
            sleep(_TICK)

    def _look(self) -> bool:
        """Returns whether there was a keeper to look at."""
        with self._lock:
            keepers = list(self._watched)
            self._is_running = bool(keepers)
        for keeper in keepers:
            with suppress(Error):  # no thread is left; try again
                keeper.look()
        return bool(keepers)


_all: WeakSet[Keeper] = WeakSet()
_watcher = _Watcher()


def finish_all() -> None:
    """Read the rest of all results. Python calls this at exit; a program that ends in another way must do it."""
    with ExitStack() as stack:  # so that an interrupt does not skip the others
        for keeper in list(_all):
            stack.callback(keeper.finish)


def _leave_all_to_parent() -> None:
    _watcher.reset()
    for keeper in list(_all):
        keeper.leave_to_parent()


atexit.register(finish_all)
os.register_at_fork(after_in_child=_leave_all_to_parent)
