"""Finish a session's open reads in the background, while its program does something else.

On dqlite 1.18.2 to 1.18.7, an open read makes the node crash once others have written enough (DIES_OF_READERS). From
1.18.2 on, a query also stays open for good if its program ends before the result does (HANGS_ON_CUT_RESULTS). A program
may leave a read open in these ways:

    it reads a result slowly      a thread reads the rest into a temporary file, and so the query ends
    its transaction is idle       a thread rolls it back when that is due; see idle_timeout.py
    it drops a result             the rest is read at once, because the process may end at any moment afterwards
    it ends with a result unread  `finish_all` in node/open_reads.py reads the rest
    it drops a transaction        the connection is closed when its session is freed

Each session has a `Keeper`, which does this work for it. One thread of the process polls the keepers that have an
unread result or a transaction that may expire, and ends when there are none. The program and the threads never use a
connection at the same time: each holds the keeper's lock. To "read on" means to store the rows that have arrived in the
temporary file, from which the program fetches them later.

A "snapshot" here is not that of Raft, but SQLite's: the state of the database that an open read transaction sees.
"""

import atexit
import os
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from threading import Lock, RLock
from weakref import WeakSet
lazy from multiprocessing import parent_process

from ...errors import Error, Interrupted
from ...errors.classes import Cancelled, reason_of
from ...system import clock
from ...system.deadline import Deadline
from ...system.interrupts import note
from ...system.module_log import ModuleLog
from ...system.threads import start_thread
from ...wire.rows import Page
from ..node import open_reads
from ..quirks.cut_results import may_never_end
from ..quirks.releases import DIES_OF_READERS
lazy from .idle_timeout import IdleTransaction
lazy from .state import State

_log = ModuleLog(__name__)

_TICK_SECONDS = 0.05  # seconds between two polls of the sessions
_HEAD_START_SECONDS = 0.1  # seconds without a wait for rows, after which a program counts as slower than the node
_MAX_ROUND_SECONDS = 2.0  # the longest time for which a thread that reads on holds the lock, on a busy machine
_PAUSE_SECONDS = 0.005  # seconds for which the program has the connection between two rounds of reading on


class Keeper:
    """The lock on one session's connection, and the background work that ends that session's open reads.

    Whoever uses the connection does so inside `with keeper`. `when_free` is called once, when the outermost `with`
    ends. A session that `is_abandoned` is closed only by the end of the process, which still reads unread results.
    """

    def __init__(self, state: State, idle: IdleTransaction) -> None:
        self.idle = idle
        self._state = state
        self.when_free: Callable[[], None] | None = None
        self.is_abandoned = False
        self._lock = RLock()
        self._depth = 0  # how many nested `with keeper` blocks the owner of the lock has entered
        self._interrupt: BaseException | None = None  # was raised during `drop`, and is raised at the next `with`
        self._is_working = False  # whether a thread is running `_work`
        self._ran = 0.0  # when the last statement was answered
        self._is_stuck = False  # whether reading on has failed for that statement's result
        open_reads.keepers.add(self)

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        """Roll back the transaction of a session that was never closed, because nothing watches it any more.

        The connection is part of a reference cycle, so it would stay open until the next garbage collection.
        """
        if is_finalizing():  # modules may be gone, even `sys`, and the end of the process closes the socket
            return
        connection = self._state.link.connection
        if connection is not None and self._state.transaction.is_open and not self._has_unread_results:
            connection.close()

    def __enter__(self) -> None:
        if self._interrupt is not None and threading.current_thread() is threading.main_thread():
            interrupt, self._interrupt = self._interrupt, None
            raise interrupt
        self._lock.acquire()
        self._depth += 1

    def __exit__(self, *_: object) -> None:
        self._depth -= 1
        postponed = None
        if not self._depth:
            postponed, self.when_free = self.when_free, None
        self._lock.release()
        if postponed is not None:
            postponed()

    @property
    def is_reentered(self) -> bool:
        """Inside `with`: whether a signal handler or a finalizer has come in the middle of a use of the connection."""
        return self._depth > 1

    def between(self, pages: Iterator[Page]) -> Pages:
        """Wrap the pages of a result, so that each is read under the lock, and threads can work between them."""
        return Pages(self, pages)

    def skip(self, pages: Iterator[Page]) -> None:
        """Read and discard the remaining pages, if the node needs that. The connection and its transaction stay."""
        # The time limit prevents a deadlock: a finalizer may run in a thread that holds a lock which the session needs.
        if not (self._has_unread_results and self._lock.acquire(timeout=_MAX_ROUND_SECONDS)):
            return
        try:
            with self:
                if not self.is_reentered:
                    self._read_to_end(pages)
        except Error as error:  # the session has taken note of it, and nobody else is left to be told
            if isinstance(error, Interrupted):
                raise
        finally:
            self._lock.release()

    def _read_to_end(self, pages: Iterator[Page]) -> None:
        """Discard the pages. A query that may never end gets `limits.discard` seconds.

        If the time runs out, the last request is marked as `overdue`. Then the cleanup of the connection does not wait
        as long again for the same result (see quirks/cut_results.py).
        """
        connection = self._state.link.connection
        is_limited = connection is not None and may_never_end(connection)
        deadline = Deadline(self._state.link.limits.discard)
        for _ in pages:
            if is_limited and deadline.has_passed and connection is not None and connection.cleanup is not None:
                connection.cleanup.overdue = connection.requests
                return

    def drop(self, pages: Iterator[Page]) -> None:
        """`skip` for a finalizer, such as `__del__`.

        Python ignores exceptions in finalizers. So an exception that a signal handler raises meanwhile is kept, and
        raised later.
        """
        try:
            self.skip(pages)
        except BaseException as interrupt:
            if type(interrupt) in (Cancelled, Interrupted):  # from our own handler
                note()  # so the next wait raises the interrupt again
                return
            self._interrupt = interrupt
            self._state.link.listener.warning(
                f"{type(interrupt).__name__} came while a dropped result was read to its end. It will be raised at "
                "the next use of the connection. To get it at once, close the cursor"
            )

    @property
    def is_reading(self) -> bool:
        """Whether the session has an open read that endangers its node: an unread result, or a snapshot."""
        return self._has_unread_results or self.idle.holds_snapshot

    @property
    def blocks_writers(self) -> bool:
        transaction = self._state.transaction
        return transaction.is_open and transaction.blocks_others

    def store_result(self) -> bool:
        """Read on for a moment, inside `with`. Returns whether nothing more will arrive. Raises OSError, Cancelled."""
        connection = self._state.link.connection
        if connection is not None and self._has_unread_results:
            try:
                connection.read_on(_TICK_SECONDS)
            except Error:  # the program meets the same error when it gets there
                return True
        return not self._has_unread_results

    def release_snapshot(self, reason: str) -> bool:
        """Make a transaction that has only read give up its snapshot, inside `with`. Returns whether there was one."""
        if self._has_unread_results or not self.idle.holds_snapshot:
            return False
        self.idle.release(reason)
        return True

    def restart_clock(self) -> None:
        """Watch what is open now. Call it after each statement, and after a change of the limits."""
        self._ran, self._is_stuck = clock.monotonic(), False
        if self.idle.restart_clock() or self._has_unread_results:
            _watcher.add(self, is_reading=self._has_unread_results)

    @property
    def _has_unread_results(self) -> bool:
        """Whether the node may still have rows to send, and its release needs them read to the end.

        Only the connections to such releases have a `cleanup`.
        """
        connection = self._state.link.connection
        return connection is not None and connection.cleanup is not None and connection.has_unread_results

    @property
    def _is_behind(self) -> bool:
        """Whether the program is slower than the node, because it has not had to wait for rows for a while.

        While the program keeps up with the node, storing the rows in a file would only cost time.
        """
        connection = self._state.link.connection
        return connection is not None and clock.monotonic() - max(self._ran, connection.last_wait) > _HEAD_START_SECONDS

    def look(self) -> None:
        """Start the work that is due, or stop being watched if there will be none. The watcher calls this."""
        self.idle.watch_others()  # starts or stops watching what other clients write during our transaction
        if self._is_working or not self._lock.acquire(timeout=_PAUSE_SECONDS):
            return
        try:
            if self._has_unread_results:
                is_due = not self._is_stuck and self._is_behind
            else:
                is_due = self.idle.is_due()
            _watcher.remove(self)  # `add` alone would keep the strong reference after the result is read
            if self.idle.may_expire or self._has_unread_results:
                _watcher.add(self, is_reading=self._has_unread_results)
            else:
                self.idle.watch_others()  # the transaction may have ended since the call above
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
                clock.sleep_uninterrupted(_PAUSE_SECONDS)
            with self:
                if not self._has_unread_results:
                    self.idle.act()  # warns of the idle transaction, or rolls it back, if that is due
        finally:
            with self:
                self._is_working = False

    def _read_on(self) -> bool:
        """Store the rows that have arrived in the temporary file. Returns whether to call this again.

        It stops when the result has ended, when the program has caught up with the node, and after an error.
        """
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
        if not self._state.link.kind.may(DIES_OF_READERS):
            return False
        with suppress(OSError):
            self._state.link.listener.warning(
                f"the result is read slowly, and no more of it fits into a temporary file: {reason}. Nothing is lost. "
                f"But until the rest is read, {connection.address} may crash if others write more than 30 MB"
            )
        return False

    def finish(self) -> None:
        """The program ends: close a connection that has an unread result, so that its `cleanup` reads the rest.

        If another thread is reading that result, wait for it first, as long as it gets rows.
        """
        connection = self._state.link.connection
        if connection is None or not self._has_unread_results:
            return
        last_rows = connection.last_used
        while not self._lock.acquire(timeout=self._state.link.limits.discard):
            if connection.last_used == last_rows:
                return
            last_rows = connection.last_used
        try:
            if self._has_unread_results:
                self._state.drop("the program has ended", quietly=True)
        finally:
            self._lock.release()

    def leave_to_parent(self) -> None:
        """In a forked child, reset the lock and the state of the parent's threads, which do not exist here."""
        self._lock, self._is_working = RLock(), False
        self._depth, self._interrupt = 0, None


class Pages:
    """The pages of a result that is still arriving."""

    def __init__(self, keeper: Keeper, pages: Iterator[Page]) -> None:
        self._keeper = keeper
        self._pages = pages
        self._is_over = False

    def __iter__(self) -> Pages:
        return self

    def __next__(self) -> Page:
        with self._keeper:
            page = next(self._pages, None)
        if page is None:
            self._is_over = True
            raise StopIteration
        return page

    def pass_through(self, generator: Callable[[Iterator[Page]], Iterator[Page]]) -> None:
        """Let the pages pass through this generator, also those that are read only to be discarded."""
        self._pages = generator(self._pages)

    def close(self, in_finalizer: bool = False) -> None:
        """Give up the remaining pages."""
        if not self._is_over:
            self._is_over = True
            skip = self._keeper.drop if in_finalizer else self._keeper.skip
            skip(self._pages)

    def __del__(self) -> None:
        self.close(in_finalizer=True)


class _Watcher:
    """The thread that polls the keepers.

    A session that its program has dropped may be collected as garbage, which closes its connection. That must not
    happen before its result is read. So until then, `_reading` holds a strong reference to its keeper.

    A worker of multiprocessing runs no `atexit` functions, but waits for its threads. So there, this thread is no
    daemon, and finishes the results when it is the last one.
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
            if self._is_running:
                return
            self._is_running = True
        # This is outside the lock: under gevent, a start lets other greenlets run, which would block on it for ever.
        try:
            start_thread(self._run, (), daemon=not _is_worker())
        except BaseException as error:
            self._is_running = False
            if not isinstance(error, Error):  # Error means that no thread can be started; the statement has succeeded
                raise

    def remove(self, keeper: Keeper) -> None:
        with self._lock:
            self._watched.discard(keeper)
            self._reading.discard(keeper)

    def _run(self) -> None:
        while self._look():
            clock.sleep_uninterrupted(_TICK_SECONDS)
            if _is_last_thread():
                open_reads.finish_all()
                self.reset()

    def _look(self) -> bool:
        """Poll each keeper once. Returns whether there was any."""
        with self._lock:
            keepers = list(self._watched)
            self._is_running = bool(keepers)
        for keeper in keepers:
            with suppress(Error):  # no thread can be started now; the next poll tries again
                keeper.look()
        return bool(keepers)


def _is_worker() -> bool:
    if "multiprocessing" not in sys.modules:  # it is slow to import
        return False
    return parent_process() is not None


def _is_last_thread() -> bool:
    """Whether the process waits only for this thread before it ends.

    The main thread is tested separately, because it counts as a daemon if a daemon thread has forked the process.
    """
    if threading.main_thread().is_alive():
        return False
    waited_for = [thread for thread in threading.enumerate() if thread.is_alive() and not thread.daemon]
    return waited_for == [threading.current_thread()]


_watcher = _Watcher()


def _leave_all_to_parent() -> None:
    _watcher.reset()
    for keeper in list(open_reads.keepers):
        keeper.leave_to_parent()


atexit.register(open_reads.finish_all)
os.register_at_fork(after_in_child=_leave_all_to_parent)
