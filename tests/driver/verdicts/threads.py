"""Background threads that run only when a test lets time pass, one at a time, on the simulated clock."""

from contextlib import suppress
from threading import Semaphore, Thread, current_thread
from weakref import WeakSet

import pytest

from dqshell.driver.node import open_reads
from dqshell.driver.quirks import cut_results
from dqshell.driver.sessions import background
from dqshell.errors import OperationalError
from dqshell.system import clock


class _EndOfTest(BaseException):
    pass


class Threads:
    """`asleep` has each living thread, and when it wakes. `most`: the system allows no more than that."""

    def __init__(self, clock):
        self.asleep = {}
        self.most = 100
        self.started = 0
        self._clock = clock
        self._turns = {}
        self._tests_turn = Semaphore(0)
        self._is_over = False

    def start(self, function, arguments, daemon=True):
        if len(self.asleep) >= self.most:
            raise OperationalError("the system allows no more threads")
        self.started += 1
        thread = Thread(target=self._live, args=(function, arguments), daemon=True)
        self.asleep[thread], self._turns[thread] = self._clock.elapsed, Semaphore(0)
        self._clock.background.add(thread)
        thread.start()

    def sleep(self, seconds):
        if current_thread() not in self.asleep:
            self._clock.sleep_uninterrupted(seconds)
            return
        self.asleep[current_thread()] = self._clock.elapsed + seconds
        self._tests_turn.release()
        self._await_turn()

    def run_for(self, seconds):
        end = self._clock.elapsed + seconds
        while self.asleep and min(self.asleep.values()) <= end:
            self._wake(min(self.asleep, key=self.asleep.get))
        self._clock.elapsed = max(self._clock.elapsed, end)

    def end(self):
        self._is_over, self.most = True, 0
        for thread in list(self.asleep):
            self._wake(thread)

    def _wake(self, thread):
        self._clock.elapsed = max(self._clock.elapsed, self.asleep[thread])
        self._turns[thread].release()
        self._tests_turn.acquire()
        if thread not in self.asleep:
            thread.join()  # so that pytest sees its exception

    def _await_turn(self):
        self._turns[current_thread()].acquire()
        if self._is_over:
            raise _EndOfTest

    def _live(self, function, arguments):
        try:
            with suppress(_EndOfTest):
                self._await_turn()
                function(*arguments)
        finally:
            del self.asleep[current_thread()]
            self._tests_turn.release()


@pytest.fixture
def threads(sim, monkeypatch):
    threads = Threads(sim.clock)
    for module in background, cut_results:
        monkeypatch.setattr(module, "start_thread", threads.start)
    monkeypatch.setattr(clock, "sleep_uninterrupted", threads.sleep)
    # As in a new process:
    monkeypatch.setattr(background, "_watcher", background._Watcher())
    monkeypatch.setattr(open_reads, "keepers", WeakSet())
    monkeypatch.setattr(open_reads, "discarded", set())
    monkeypatch.setattr(cut_results, "_in_background", set())
    yield threads
    threads.end()
