"""A signal handler takes a note, and whoever waits hears of it."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from select import POLLIN

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.system import clock, interrupts
from dqshell.system.threads import Inbox
from tests.cli.program import surroundings
from tests.limits import AT_ONCE, LIMIT

pytestmark = pytest.mark.usefixtures("hears")


@pytest.fixture
def pipe() -> Iterator[tuple[int, int]]:
    ends = os.pipe()
    yield ends
    for end in ends:
        os.close(end)


def on_signal(seconds: float = 0.0) -> None:
    """Ctrl-C, so many seconds from now."""
    threading.Timer(seconds, os.kill, [os.getpid(), signal.SIGINT]).start()


def test_who_looks_hears_of_it_once() -> None:
    interrupts.raise_if_interrupted()
    os.kill(os.getpid(), signal.SIGINT)
    with pytest.raises(Cancelled):
        interrupts.raise_if_interrupted()
    interrupts.raise_if_interrupted()


@pytest.mark.parametrize("seconds", [None, LIMIT])
@pytest.mark.parametrize("after", [0.0, 0.1])
def test_every_wait_ends_within_a_tenth_of_a_second(pipe: tuple[int, int], seconds: float | None, after: float) -> None:
    waits: list[Callable[[], object]] = [
        lambda: interrupts.wait(pipe[0], POLLIN, seconds),
        lambda: clock.sleep(LIMIT),
        lambda: Inbox().take(LIMIT),
        lambda: interrupts.wait_for_end(child),
    ]
    with subprocess.Popen(["sleep", str(LIMIT)]) as child:
        for wait in waits:
            on_signal(after)
            begun = time.monotonic()
            with pytest.raises(Cancelled):
                wait()
            assert time.monotonic() - begun - after < AT_ONCE
            time.sleep(0.06)  # or else the next one is the same
        child.kill()


def test_a_wait_for_what_is_there_ends_with_it(pipe: tuple[int, int]) -> None:
    assert not interrupts.wait(pipe[0], POLLIN, 0.0)
    os.write(pipe[1], b"!")
    assert interrupts.wait(pipe[0], POLLIN, LIMIT)
    assert interrupts.wait(pipe[0], POLLIN)


def test_it_can_be_put_off_for_a_moment_in_which_the_answer_comes(pipe: tuple[int, int]) -> None:
    interrupts.note()
    threading.Timer(0.1, os.write, [pipe[1], b"!"]).start()
    assert interrupts.wait(pipe[0], POLLIN, LIMIT, moment=LIMIT)
    with pytest.raises(Cancelled):
        interrupts.raise_if_interrupted()


def test_it_is_put_off_for_no_longer(pipe: tuple[int, int]) -> None:
    on_signal(0.05)
    begun = time.monotonic()
    with pytest.raises(Cancelled):
        interrupts.wait(pipe[0], POLLIN, LIMIT, moment=0.2)
    assert time.monotonic() - begun >= 0.2


def test_other_threads_hear_of_none(pipe: tuple[int, int]) -> None:
    answers: list[object] = []

    def ask() -> None:
        interrupts.raise_if_interrupted()
        answers.append(interrupts.wait(pipe[0], POLLIN, LIMIT))

    interrupts.note()
    thread = threading.Thread(target=ask)
    thread.start()
    os.write(pipe[1], b"!")
    thread.join()
    assert answers == [True]
    assert interrupts.forget()


def test_another_signal_does_not_end_a_wait() -> None:
    before = signal.signal(signal.SIGUSR1, lambda *_: None)
    try:
        threading.Timer(0.05, os.kill, [os.getpid(), signal.SIGUSR1]).start()
        begun = time.monotonic()
        clock.sleep(0.2)
        assert time.monotonic() - begun >= 0.2
    finally:
        signal.signal(signal.SIGUSR1, before)


def test_an_interrupt_is_noted_where_python_drops_exceptions() -> None:
    class Deleted:
        def __del__(self) -> None:
            os.kill(os.getpid(), signal.SIGINT)
            time.sleep(0.01)

    Deleted()
    assert interrupts.forget()


BUSY = """
import signal, sys, time
from dqshell.system import clock, interrupts

def end():
    print("the truth", flush=True)
    return 5

interrupts.listen(end)
signal.signal(signal.SIGINT, interrupts.on_signal)
print("begun", flush=True)
while True:
    time.sleep(0.01)  # and hears nothing
"""


@pytest.mark.slow
@pytest.mark.parametrize("pause", [0.1, 2.1])
def test_a_second_ctrl_c_ends_a_program_that_does_not_hear_the_first(pause: float) -> None:
    with subprocess.Popen([sys.executable, "-c", BUSY], env=surroundings(), stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"begun\n"
        begun = time.monotonic()
        process.send_signal(signal.SIGINT)
        time.sleep(pause)
        assert process.poll() is None
        process.send_signal(signal.SIGINT)
        assert process.wait(LIMIT) == 5
        assert time.monotonic() - begun >= 2.0
        assert process.stdout.read() == b"the truth\n"
