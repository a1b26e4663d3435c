"""Handle Ctrl-Z: finish open reads before the program is suspended.

On dqlite 1.18.2 to 1.18.7, the leader crashes if a read stays open while other clients write about 33 MB (see
DIES_OF_READERS in driver/quirks/releases.py). A user who presses Ctrl-Z in the middle of a long result would cause just
that. On later releases, too, the query stays open for good if the suspended program is then killed
(HANGS_ON_CUT_RESULTS). So main.py installs this handler:

    what is open                        before the program stops
    nothing, or an older server         nothing
    a result                            its rest is read into a temporary file, and is shown after `fg`
    a transaction that has only read    up to 1.18.7, it is rolled back, and begins again later if nobody has written
    a transaction that has written      a notice says that it blocks other writers
    a result that is being discarded    the program does not stop, and says so

Each session has a `Keeper`, which is the lock on its connection, and can end its reads. The handler may run in the
middle of anything. So if it has interrupted a use of a connection, it returns, and the Keeper calls it again when that
use has ended (`when_free`). For the same reason, the handler writes its messages without the console's buffers.
"""

import os
import signal
from collections.abc import Callable
from contextlib import ExitStack
lazy from subprocess import Popen

from ..driver.node.open_reads import blocks_writers, is_discarding, readers
from ..errors.classes import Cancelled, reason_of
from ..system import clock, interrupts
lazy from ..driver.sessions.background import Keeper

_NOTICE_AFTER_SECONDS = 0.5
_HARM = "a query that stays open can harm the node"


class SuspendHandler:
    """The handler of SIGTSTP. `notice` shows a message."""

    def __init__(self, notice: Callable[[str], object]) -> None:
        self._notice = notice
        self._asked = 0.0  # the time of the Ctrl-Z that is still to be obeyed; 0.0 for none
        self._is_explained = False  # whether the user was told why this Ctrl-Z is delayed
        self._pager: Popen[bytes] | None = None  # Ctrl-Z has stopped it, so Ctrl-C is ours for now

    def install(self) -> None:
        if signal.getsignal(signal.SIGTSTP) == signal.SIG_DFL:  # a signal that is ignored stays ignored
            signal.signal(signal.SIGTSTP, self._on_stop)
            signal.signal(signal.SIGCONT, self._on_continue)

    def _on_stop(self, *_: object) -> None:
        if not self._asked:
            self._asked, self._is_explained = clock.monotonic(), False
            self._pager = interrupts.lend_terminal(None)
            self._suspend()

    def _on_continue(self, *_: object) -> None:
        """Cancel a Ctrl-Z that is still waiting.

        If a script has started us, Ctrl-Z stops that script at once, so the user can type `fg` while we are still
        ending our reads. If we stopped after that, nobody would resume us.
        """
        self._asked = 0.0

    def _suspend(self) -> None:
        """End the open reads, and stop the process.

        `_asked` is tested again and again, because `_on_continue` may reset it at any moment.
        """
        with ExitStack() as locks:  # so that no other thread begins a read on these sessions
            keepers: list[Keeper] = readers()
            for keeper in keepers:
                locks.enter_context(keeper)
                if keeper.is_reentered:  # the signal has interrupted a use of this connection
                    keeper.when_free = self._suspend
                    self._explain_delay()
                    return
            obstacle = self._end_reads(keepers)
            if self._asked and obstacle:
                self._notice(f"dqshell was not suspended, because {obstacle}, and {_HARM}")
                os.killpg(0, signal.SIGCONT)  # resume a pager or the rest of a pipeline, which Ctrl-Z has stopped
            elif self._asked:
                if blocks_writers():
                    self._notice("the open transaction blocks other writers until you type fg, and COMMIT or ROLLBACK")
                signal.signal(signal.SIGTSTP, signal.SIG_DFL)
                signal.raise_signal(signal.SIGTSTP)  # returns when we are resumed
                signal.signal(signal.SIGTSTP, self._on_stop)
            self._asked = 0.0
            interrupts.lend_terminal(self._pager)

    def _end_reads(self, keepers: list[Keeper]) -> str:
        """Store the open results, and end the transactions that only read. Returns why that failed, or ""."""
        if is_discarding():
            return "the rest of a result is still being discarded"
        try:
            for keeper in keepers:
                while self._asked and not keeper.store_result():  # each call reads for a moment
                    if clock.monotonic() - self._asked > _NOTICE_AFTER_SECONDS:
                        self._explain_delay()
                if self._asked and keeper.release_snapshot("dqshell was suspended, as by Ctrl-Z"):
                    self._notice(
                        "the open transaction was rolled back, because a suspended reader can crash the node. It had "
                        "only read, so it begins again by itself if nobody writes in the meantime"
                    )
        except Cancelled:
            interrupts.note()  # record the interrupt again, so that it also ends the statement
            return "the wait for the result was interrupted"
        except OSError as error:
            return f"the result does not fit into a temporary file ({reason_of(error)})"
        return ""

    def _explain_delay(self) -> None:
        if not self._is_explained:
            self._is_explained = True
            self._notice(f"dqshell will be suspended when the whole result has arrived, because {_HARM}")
