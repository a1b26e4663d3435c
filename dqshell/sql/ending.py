"""End the input: at Ctrl-C, or after its last item, where the last results, the commit and the exit code are due.

Ctrl-C must not make a script fail that has done all its work:

    INSERT INTO books VALUES (7);   -- Ctrl-C arrives just after this was applied
    .quit

So such an interrupt is held back. The interpreter reports it only if an item other than .quit follows.
"""

from ..driver.sessions.transaction import Stage
from ..errors import Error, Interrupted, Outcome
from ..errors.classes import Cancelled, interrupted, interrupted_behind, partly_done
from ..errors.facts import ExitCode, Partial
from ..output.console import Console
from ..output.error_text import InputPlace
from ..sqltext.statement import COMMIT
from ..system.environment import OutputFailed
from .executor import Executor, check_reads
from .failures import Failures
from .position import InputPosition
from .script import DotCommand, Item
lazy from .script_file import has_ended, has_writer


class InputEnd:
    """The end of the input that `executor` runs. What goes wrong here is added to the `failures`.

    held_interrupt  the error and the place of an interrupt that may have come too late to matter
    """

    def __init__(self, executor: Executor, console: Console, position: InputPosition, failures: Failures) -> None:
        self.held_interrupt: tuple[Error, InputPlace | None] | None = None
        self._executor = executor
        self._one_transaction = executor.one_transaction
        self._console = console
        self._position = position
        self._failures = failures

    # Interrupts.

    def interrupt_error(self) -> Interrupted:
        """The error for an interrupt outside of a statement, perhaps after the last one."""
        if self._position.if_interrupted is not None:
            return self._position.if_interrupted()
        if self._one_transaction is not None and self._one_transaction.is_committed:
            return interrupted_behind(COMMIT)
        ran, transaction = self._executor.ran, self._executor.session.transaction
        if ran is not None and ran.lasts:
            if transaction.is_lost:
                return interrupted(transaction.loss)
            if transaction.in_progress:
                return Interrupted(f"interrupted after {ran.verb} had run; the open transaction is not committed yet")
            return interrupted_behind(ran.sql)
        return Interrupted("interrupted")

    def holds_back(self, error: Error, place: InputPlace | None, has_more: bool) -> bool:
        """Hold the error back, and return True, if it is an interrupt after what seems to be a script's last statement.

        If nothing follows, it came too late to matter, and the script has succeeded. An interrupt is always reported if
        only a part of the work was done (`error.stays`), as when a write was applied, but its result was not shown.
        """
        position = self._position
        was_done = isinstance(error, Interrupted) and error.outcome is Outcome.APPLIED and not error.stays
        may_be_last = position.in_script and not has_more and position.depth < 2  # more may follow a nested script
        if was_done and may_be_last and has_ended(position.file):
            self.held_interrupt = error, place
            return True
        return False

    def stop_behind(self, item: Item, may_be_cut_off: bool) -> bool:
        """Stop the input after an item that Ctrl-C has ended without an error, such as a `.watch` or a pager.

        Returns whether to go on. `may_be_cut_off`: what the method of that name said before the item.

        In a script, the interrupt is usually only held back, and True is returned, so that a .quit can still follow.
        The interpreter stops at any other item.
        """
        if self._position.in_script and not isinstance(item, DotCommand):
            return True  # the Ctrl-C was meant for the program that got the result, such as a pager
        self._failures.interrupted = True
        if not self._position.reads_script:
            return False
        error = Interrupted("interrupted; the rest of the script was not run")
        if may_be_cut_off:
            advice = (
                "Ctrl-C may also have stopped the program that pipes the script in, so dqshell cannot tell whether the "
                "script is complete. To commit after a .watch, mark the script's end with .quit on the next line. Send "
                "both lines at once, for example with one printf, so that .quit arrives before you press Ctrl-C."
            )
            return self._failures.add(error.amended(advice=advice), None)
        self.held_interrupt = self.held_interrupt or (error, None)
        return True

    def may_be_cut_off(self) -> bool:
        """Whether --transaction is in use, and a program is still writing the input into our pipe.

        Ctrl-C also ends that program. A script that is cut off would then look complete, and be committed.
        """
        return self._one_transaction is not None and has_writer(self._position.file)

    # The end of all input.

    def finish(self, chosen_exit_code: int | None) -> int:
        """End the input, and return the exit code. The user may have given `chosen_exit_code` to .quit."""
        earlier_failures = self._failures.count
        transaction = self._one_transaction
        try:
            self._finish_output()
            self._end_one_transaction(chosen_exit_code)
        except Cancelled:
            came_too_late = transaction is not None and transaction.is_committed
            if self._failures.exit_code is ExitCode.OK and not came_too_late:
                place = None if transaction else self._position.place
                self._failures.add(self.interrupt_error(), place)
            self._end_one_transaction(chosen_exit_code)
        if self._position.in_script:
            self.check_reads()
        try:
            self._sum_up()
            self._executor.session.close()
        except Cancelled:
            pass  # everything is done
        # The code of .quit overrides the failures before it, but not one that has come to light in this method.
        if chosen_exit_code is not None and self._failures.count == earlier_failures:
            return chosen_exit_code
        return self._failures.exit_code

    def _finish_output(self) -> None:
        """Write the last results. If that fails, the transaction around all statements is not committed."""
        try:
            self._console.send_to(None)  # flushes stdout first
        except Error as error:  # a result could not be written to its file
            self._failures.add(error, None)
        except OutputFailed as error:
            self._failures.output_failed(error, at_end=True)

    def check_reads(self) -> None:
        """Report rows that may be out of date."""
        try:
            check_reads(self._executor.session, self._console)
        except Error as error:
            if self._position.in_script and (self._position.committed or self._executor.session.commit_count):
                advice = "Do not rely on these results. Repeat only the queries: the whole input would write twice."
                error = partly_done(error, Partial("the changes that the input has made"), advice)
                self._failures.has_told_what_stays = True
            self._failures.add(error, None)

    def _end_one_transaction(self, chosen_exit_code: int | None) -> None:
        transaction = self._one_transaction
        if transaction is None or transaction.is_committed:
            return
        try:
            transaction.finish(self._failures.exit_code is ExitCode.OK and not chosen_exit_code)
        except Error as error:
            if error.outcome is not Outcome.APPLIED:  # APPLIED: an interrupt came after the commit
                self._failures.add(error, transaction.failed_at)

    def _sum_up(self) -> None:
        """Report a transaction that was left open, the number of failures, and an input that ended too early.

        A transaction is EXPIRED if it was rolled back between two statements, and the user has not been told yet.
        """
        transaction = self._executor.session.transaction
        # A script may end before any statement has met the loss of its transaction.
        is_unreported = transaction.stage is Stage.EXPIRED or (self._position.in_script and not self._failures.count)
        is_left = transaction.is_open or (transaction.is_lost and is_unreported)
        if is_left and self._failures.has_stopped:
            self._console.caveat("the open transaction is rolled back: none of its statements was applied")
        elif is_left:
            self._failures.report(Error("the input ended inside a transaction, which is rolled back: not applied"))
        if self._position.in_script and self._executor.options.keeps_going and self._failures.count > 1:
            self._console.notice(
                f"{self._failures.count} of {self._position.number} statements failed; the exit code is that of the "
                "first failure"
            )
        if self._position.in_script and self._failures.count and self._position.committed and self._position.number > 1:
            self._failures.tell_what_stays()
        if self._position.number < self._position.first - 1 and self._failures.exit_code is ExitCode.OK:
            self._console.caveat(f"no statement was run: the input ends before statement {self._position.first}")
