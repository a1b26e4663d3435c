"""Handle Ctrl-C, SIGTERM and SIGHUP in one place: the handler records the signal, and the next wait raises an error.

Python's KeyboardInterrupt can strike between any two lines, so nobody could tell whether a COMMIT had been sent. Our
signal handler never raises. It only notes the interrupt, and wakes a file descriptor. The program does all its waiting
in one function, `wait`: for a node, for input, for another thread, for a child process, or for time to pass. Only there
does the note become an exception, `Cancelled`. Long work that does not wait calls `raise_if_interrupted` once for each
page or batch. A session turns Cancelled into the error Interrupted, or into Abandoned if the outcome is unknown.

The effect of an interrupt depends on what the program is doing:

    before a statement is sent         Interrupted; not applied
    a statement that commits nothing   Interrupted; not applied. The connection is closed, and an open transaction lost
    a statement that commits           `wait` gives the answer COMMIT_GRACE_SECONDS more. If it comes: applied, and
                                       the next statement is Interrupted. If not: Abandoned; the outcome is unknown
    a result is being shown            Interrupted; the result is incomplete
    its rest is being discarded        the first interrupt waits for the end; the second names the node to restart
    a change of the cluster            an error that tells which steps were done
    an error is being reported         nothing: the error and its exit code stay. With --keep-going, the run ends
    a pager or another program runs    nothing: Ctrl-C belongs to it (`lend_terminal`). The rest of a paste is not run
    a command repeats until Ctrl-C     it ends. If a script goes on with anything but .quit: Interrupted
    everything is done                 nothing: the exit code stays 0
    the user types at the prompt       prompt_toolkit discards the line
    the program starts                 it ends with exit code 130
    the program neither waits          a second Ctrl-C, at least FORCED_EXIT_SECONDS after the first, ends the
      nor checks for one               program and reports what became of the running statement

Programs that use `dqshell.driver` have their own signal handlers. Python's raises KeyboardInterrupt. `Session.run` and
the pages of a result turn it into the same errors; other functions let it pass.
"""

import errno
import os
import select
import signal
from collections.abc import Callable
from threading import Thread, get_ident
from time import monotonic, sleep
from types import FrameType
lazy from subprocess import Popen

from ..errors.classes import Cancelled

COMMIT_GRACE_SECONDS = 0.5  # seconds for the answer to a statement that commits
FORCED_EXIT_SECONDS = 2.0  # seconds after which a second Ctrl-C ends the program
SAME_SIGNAL_SECONDS = 0.05  # a second signal within this time was forwarded by another program, and counts as the same

_MAX_POLL_SECONDS = 0.5  # seconds between two checks, in case another library replaced the descriptor that signals wake


class _Signals:
    """The noted interrupt, and the thread that handles it. There is one for the process."""

    def __init__(self) -> None:
        self.noted = 0.0  # time of the interrupt that is not handled yet; 0.0 for none
        self.pressed = 0.0  # time of the last Ctrl-C
        self.raised = 0  # how many interrupts have become an error, or were left to a child process
        self.owner: Popen[bytes] | None = None  # the child process to which Ctrl-C belongs
        self.thread = -1  # the thread that handles interrupts
        self.woken, self.waker = -1, -1  # the read and the write end of a pipe, to which each signal writes
        self.end: Callable[[], int] = lambda: 130  # reports a forced end, and returns the exit code


_signals = _Signals()


def listen(end: Callable[[], int] | None = None) -> None:
    """Let signals wake this thread, which must be the main one.

    Call this again if another library has replaced the descriptor that signals wake (`signal.set_wakeup_fd`).

    `end` is called if the program must end immediately. It reports the outcome of the running statement, and returns
    the exit code.
    """
    if _signals.woken < 0:
        _signals.woken, _signals.waker = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(_signals.waker, warn_on_full_buffer=False)
    _signals.thread = get_ident()
    _signals.end = end or _signals.end


def on_signal(_number: int = 0, _frame: FrameType | None = None) -> None:
    """Handle SIGINT: note it for the next wait. If an earlier one is still noted, prepare to end the program."""
    now = monotonic()
    if now - _signals.pressed < SAME_SIGNAL_SECONDS:
        return
    _signals.pressed = now
    if _signals.owner is not None:
        _signals.raised += 1
    elif _signals.noted:  # the first one is still not handled, so the main thread may be stuck
        Thread(target=_end_if_ignored, args=(_signals.noted,), daemon=True).start()
    else:
        note()


def lend_terminal(process: Popen[bytes] | None) -> Popen[bytes] | None:
    """Leave Ctrl-C to a child process that may use the terminal, until it has ended. None takes Ctrl-C back earlier.

    The handler cannot ask whether the process still runs, because the same Ctrl-C may have ended it. So the waits do.
    Returns the process that had it before.
    """
    previous, _signals.owner = _signals.owner, process
    return previous


def _take_terminal_back() -> None:
    if _signals.owner is not None and _signals.owner.poll() is not None:
        _signals.owner = None


def note() -> None:
    """Note an interrupt, unless one is waiting to be handled."""
    _signals.noted = _signals.noted or monotonic()


def forget() -> bool:
    """Discard the noted interrupt. Returns whether there was one."""
    noted, _signals.noted = _signals.noted, 0.0
    return noted > 0.0


def raise_if_interrupted() -> None:
    """Raise Cancelled if an interrupt was noted."""
    if _signals.noted and get_ident() == _signals.thread and forget():
        _signals.raised += 1
        raise Cancelled("interrupted")


def times_interrupted() -> int:
    """How often Ctrl-C was left to a child process, or Cancelled was raised, even if `.watch` has caught it."""
    return _signals.raised


def wait(file: int | None, events: int, seconds: float | None = None, moment: float = 0.0) -> bool:
    """Wait until a file descriptor is ready for `events` (of select.poll), or until time runs out. Returns whether it
    is ready.

    Raises Cancelled when an interrupt arrives. `moment` delays that by so many seconds, in which the descriptor may
    still become ready, as with the answer to a COMMIT.
    """
    handles_signals = get_ident() == _signals.thread  # other threads leave interrupts alone
    poll = _poll_for(file, events, handles_signals)
    end = None if seconds is None else monotonic() + seconds
    while True:
        if handles_signals:
            _take_terminal_back()
        left = _MAX_POLL_SECONDS if end is None else min(end - monotonic(), _MAX_POLL_SECONDS)
        if handles_signals and _signals.noted:
            grace = _signals.noted + moment - monotonic()
            if grace <= 0:
                raise_if_interrupted()
            left = min(left, grace)
        ready_files = [ready for ready, _ in poll.poll(max(left, 0.0) * 1000)]
        if handles_signals and _signals.woken in ready_files:
            os.read(_signals.woken, 1024)  # empty the pipe; the next round checks whether the signal was an interrupt
        elif ready_files:
            if not moment:
                raise_if_interrupted()  # an interrupt may have come just as the file became ready
            return True
        elif end is not None and monotonic() >= end:
            return False


def _poll_for(file: int | None, events: int, with_signals: bool) -> select.poll:
    poll = select.poll()
    if file is not None:
        if file < 0:  # another thread has closed it
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        poll.register(file, events)
    if with_signals:
        poll.register(_signals.woken, select.POLLIN)
    return poll


def wait_for_end(process: Popen[bytes], has_terminal: bool = False) -> int:
    """Wait for a child process to end, and return its exit code. Raises Cancelled, unless the process has the terminal:
    then Ctrl-C is meant for it."""
    pause = 0.001
    while (code := process.poll()) is None:
        try:
            wait(None, 0, pause)
        except Cancelled:
            if not has_terminal:
                raise
        pause = min(pause * 2, 0.05)
    _take_terminal_back()
    return code


def _end_if_ignored(noted: float) -> None:
    """End the program if the interrupt that was noted at this time is still not handled after FORCED_EXIT_SECONDS."""
    sleep(max(noted + FORCED_EXIT_SECONDS - monotonic(), 0.0))
    if _signals.noted == noted:
        os._exit(_signals.end())
