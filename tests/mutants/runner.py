"""Run tests in forked copies of a pytest that has already imported and collected them.

One run without a mutant notes which lines each test reaches. After that, a mutant costs only a fork, and the tests that
reach its line, up to the first that fails. Programs that a test starts do not have the mutant.
"""

import os
import signal
import sys
import threading
import time
import traceback
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from enum import Enum
from importlib import import_module
from itertools import count
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from types import FrameType, ModuleType
from typing import Any

import pytest

from tests.mutants.injection import inject
from tests.mutants.operators import Mutant

SLOWDOWN = 5  # a test that takes this many times as long as without the mutant hangs
SPARE_SECONDS = 5
SECONDS_FOR_NODES = 30  # a test may have to start the cluster that another test had started for it


class Verdict(Enum):
    KILLED = "killed"
    HANGS = "hangs"  # which the suite notices, too
    EQUIVALENT = "equivalent"
    SURVIVED = "survived"
    NOT_REACHED = "not reached"
    NOT_RUN = "not run"  # the mutant could not be injected


@dataclass
class Baseline:
    """How a test has passed without a mutant. `index` is its place among the collected tests."""

    index: int
    needs_nodes: bool
    seconds: float
    lines: dict[str, frozenset[int]]  # of each file that it reaches
    kills: int = 0


def needs_nodes(item: pytest.Item) -> bool:
    return "launcher" in getattr(item, "fixturenames", ())


class Runner:
    def __init__(self, session: pytest.Session) -> None:
        self._session = session
        self._items = session.items
        self._baselines: list[Baseline] = []
        self._has_failed = False
        self._last_killer: Baseline | None = None
        session.config.pluginmanager.register(self)

    def measure(self, files: Collection[str]) -> list[str]:
        """Run all tests, and note which lines of these files they reach. Returns those that fail; they are not used."""
        items = self._items
        with _forked(lambda pipe: self._trace_all(files, pipe)) as pipe:
            results = [pipe.recv() for _ in items]
            for name in pipe.recv():  # or each fork would import them again
                import_module(name)
        self._baselines = [one for one in results if one is not None]
        return [item.nodeid for item, result in zip(items, results, strict=True) if result is None]

    def _trace_all(self, files: Collection[str], pipe: Connection) -> None:
        lines: defaultdict[str, set[int]] = defaultdict(set)

        def trace(frame: FrameType, event: str, argument: object) -> Any:
            if frame.f_code.co_filename not in files:
                return None
            lines[frame.f_code.co_filename].add(frame.f_lineno)
            return trace

        threading.settrace(trace)
        for index, item in enumerate(self._items):
            lines.clear()
            begun = time.monotonic()
            sys.settrace(trace)
            has_passed = self._passes(index)
            sys.settrace(None)
            reached = {file: frozenset(numbers) for file, numbers in lines.copy().items()}
            pipe.send(Baseline(index, needs_nodes(item), time.monotonic() - begun, reached) if has_passed else None)
        pipe.send([name for name in sys.modules if name.startswith("dqshell.")])

    def judge(self, mutant: Mutant, module: ModuleType) -> Verdict:
        tests = self._tests_for(mutant, str(module.__file__))
        if not tests:
            return Verdict.NOT_REACHED
        with _forked(lambda pipe: self._try(mutant, module, tests, pipe)) as pipe:
            if not _receive(pipe, SECONDS_FOR_NODES):
                return Verdict.NOT_RUN
            for test in tests:
                spare = SECONDS_FOR_NODES if test.needs_nodes else SPARE_SECONDS
                has_passed = _receive(pipe, SLOWDOWN * test.seconds + spare)
                if not has_passed:
                    self._last_killer = test
                    test.kills += 1
                    return Verdict.HANGS if has_passed is None else Verdict.KILLED
        return Verdict.SURVIVED

    def _tests_for(self, mutant: Mutant, file: str) -> list[Baseline]:
        """The tests that reach the mutant. Those come first that are quick, and have killed others.

        Tests that run the same lines of the file mostly notice the same, so such groups take turns.
        """
        lines = mutant.lines
        tests = [test for test in self._baselines if file in test.lines]
        if lines:
            tests = [test for test in tests if not test.lines[file].isdisjoint(lines)]
        tests.sort(key=lambda test: (test is not self._last_killer, test.seconds / (1 + test.kills) ** 2))
        groups: defaultdict[frozenset[int], Iterator[int]] = defaultdict(count)
        turns = {test.index: next(groups[test.lines[file]]) for test in tests}
        return sorted(tests, key=lambda test: (test.needs_nodes, turns[test.index]))

    def _try(self, mutant: Mutant, module: ModuleType, tests: list[Baseline], pipe: Connection) -> None:
        inject(mutant, module)
        pipe.send(True)
        self._items = [self._items[test.index] for test in tests]
        for index, test in enumerate(tests):
            # This timer counts CPU time, so it can end an endless loop early, even on a busy machine.
            signal.setitimer(signal.ITIMER_PROF, SLOWDOWN * test.seconds + 2)
            has_passed = self._passes(index)
            pipe.send(has_passed)
            if not has_passed:
                return

    def _passes(self, index: int) -> bool:
        item, *rest = self._items[index : index + 2]
        self._session.items = [item]  # or a fixture would start the nodes that a later test needs
        self._has_failed = False
        try:
            item.ihook.pytest_runtest_protocol(item=item, nextitem=rest[0] if rest else None)
        except KeyboardInterrupt:  # from a test of Ctrl-C; the user's does not reach this process group
            return False
        return not self._has_failed

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: Any) -> Any:
        item.repr_failure = lambda *_: "failed"  # to format a traceback takes longer than most tests
        report = yield
        self._has_failed |= report.failed
        return report


def _receive(pipe: Connection, seconds: float) -> bool | None:
    """None if the process has ended or does not answer."""
    with suppress(EOFError):
        if pipe.poll(seconds):
            return bool(pipe.recv())
    return None


@contextmanager
def _forked(work: Callable[[Connection], None]) -> Iterator[Connection]:
    """Run `work` in a copy of this process, which is killed in the end. Its sandboxes end with it."""
    ours, theirs = Pipe(duplex=False)
    sys.stdout.flush()
    pid = os.fork()
    if pid == 0:
        try:
            os.setsid()
            work(theirs)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(0)
    theirs.close()
    try:
        yield ours
    finally:
        ours.close()
        os.kill(pid, signal.SIGKILL)
        with suppress(ProcessLookupError):
            os.killpg(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
