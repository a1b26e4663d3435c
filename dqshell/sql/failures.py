"""Report the errors of a run with advice, say where a script can be resumed, and keep the exit code.

The items of the input, which are statements and dot-commands, are numbered from 1 on. If a script stops because of the
cluster or of Ctrl-C, the error names the item at which `--resume-from` continues it. If item 7 fails:

    item 7                                        resume from
    was not applied                               7
    was in a transaction that began at item 4     4
    was applied before the error came             8
    has an unknown outcome                        8 if the user finds that it was applied; otherwise 7 or 4, as above

A number is offered only if the resumed run would have the same result as an uninterrupted one. A reason against that is
called an obstacle, such as a temporary table that the rest of the script needs (see resuming/). The interpreter in
commands/sql/ advances the `InputPosition`, and passes each error to `Failures`.
"""

from typing import Protocol

from ..driver.sessions.large_loads import LoadStopped
from ..errors import Abandoned, Error, Interrupted, Outcome
from ..errors.classes import reason_of
from ..errors.facts import Effect, ExitCode, Partial
from ..output.asking import Declined
from ..output.console import Console
from ..output.error_text import NOWHERE, WHAT_STAYS, InputPlace
from ..system.environment import OutputFailed
from ..system.interrupts import forget, note
from .executor import Executor
from .position import InputPosition
lazy from .input_advice import for_a_script, with_advice

# Exit codes after which running the rest of the input may help.
_RESUMABLE = (ExitCode.NO_LEADER, ExitCode.NOT_APPLIED, ExitCode.UNKNOWN, ExitCode.INTERRUPTED)

BY_HAND = (
    "To finish the work, put the statements that are left into a new script, with any settings, values and temporary "
    "tables that they need."
)


class ResumePoints(Protocol):
    """Knows where the input can be resumed exactly. commands/sql/resuming.py implements it.

    is_in_file  the current item comes from a file or from stdin
    obstacle    returns why a run that begins with the item `first` would not continue this one exactly, or ""
    caveat      returns what the user must know before resuming at `first`, or ""
    went_on     notes that the input goes on after an error, so that it cannot be resumed at the failed item
    failed      notes that an item has failed
    """

    @property
    def is_in_file(self) -> bool: ...

    def obstacle(self, first: int, is_done: bool = True) -> str: ...

    def caveat(self, first: int) -> str: ...

    def went_on(self) -> None: ...

    def failed(self) -> None: ...


class Failures:
    """The failures of the items that are run at `position`.

    exit_code     that of the first failure
    count         how many there were
    interrupted   one of them was Ctrl-C
    has_stopped   the last one has ended a script before its end
    is_on_a_copy  the changes will be thrown away, so nothing stays, and the input is never resumed

    Whoever corrects a failed input is apt to run all of it again. So if earlier items have committed changes, the user
    is told that once (`has_told_what_stays`): with the error that stops the input, or else at its end.
    """

    def __init__(self, executor: Executor, console: Console, position: InputPosition, resuming: ResumePoints) -> None:
        self.exit_code = ExitCode.OK
        self.count = 0
        self.interrupted = False
        self.has_stopped = False
        self.is_on_a_copy = False
        self.has_told_what_stays = False
        self._executor = executor
        self._console = console
        self._position = position
        self._resuming = resuming
        self._has_said_that_it_goes_on = False

    def add(self, error: Error, place: InputPlace | None) -> bool:
        """Report an error with advice. Returns whether to go on."""
        error = with_advice(error, self._executor.session, self._console, self._position.reads_script)
        if error.stays and self.is_on_a_copy:  # its advice would leave out the part that only the copy has
            error = error.amended(
                advice="That work was done only on the copy. Correct the cause, and rehearse the whole script again."
            )
        is_interrupt = isinstance(error, (Interrupted, Abandoned))
        if is_interrupt:
            self.interrupted = True
        goes_on = self._executor.options.keeps_going and not is_interrupt
        if self._position.in_script:
            self._executor.session.load.stopped_by(error)  # may warn of the likely cause, if a large load has failed
            self._resuming.failed()
            place, how_to_go_on = self._how_to_go_on(error, place, goes_on and not self._is_about_to_stop())
            error = for_a_script(error, how_to_go_on)
        return self.report(error, place, goes_on)

    def _is_about_to_stop(self) -> bool:
        """Whether an interrupt is waiting, which ends the input before its next item."""
        if forget():  # takes the interrupt, if there is one
            note()  # and puts it back
            return True
        return self._console.environment.is_ending

    def _how_to_go_on(self, error: Error, place: InputPlace | None, goes_on: bool) -> tuple[InputPlace | None, str]:
        """Return the place to report for any error of a script, and advice on running the rest of the input.

        There are three cases with advice:

        - The input continues after this error (`goes_on`). The advice, given only once, is that it cannot be resumed.
        - A dot-command has done a part of its work, which is not undone (`error.stays`). The input can be resumed only
          after that command.
        - The input stops at an error that may pass, such as a missing leader. `_resume_advice` finds the number.
        """
        if self.is_on_a_copy:
            return place, ""
        position = self._position
        is_resumable = error.exit_code in _RESUMABLE or isinstance(error, LoadStopped)
        if goes_on:
            if is_resumable:
                self._resuming.went_on()
            if self._has_said_that_it_goes_on or not (is_resumable and self._is_of_script(place)):
                return place, ""
            self._has_said_that_it_goes_on = True
            return (
                place,
                "dqshell goes on after errors, and now runs the later statements. So the input cannot be resumed "
                "here, or they would run twice.",
            )
        if error.stays and position.if_interrupted is not None:
            # An .import that is partly done must be finished first. Its error says how.
            if obstacle := self._resuming.obstacle(position.following):
                return place, f"The input cannot be resumed after this command: {obstacle}."
            return (
                place,
                "Once you have imported any missing rows that you need, continue the script: run the same input with "
                f"`--resume-from {position.following}`.",
            )
        if place is None or not is_resumable:
            return place, ""
        return self._resume_advice(error, place, position.is_done)

    def report(self, error: Error, place: InputPlace | None = None, goes_on: bool = False) -> bool:
        """Report an error as it is. Returns `goes_on`."""
        if (committed := self._position.committed) and not self.is_on_a_copy:
            tells = not (self.has_told_what_stays or (goes_on and self._position.in_script))
            place = (place or NOWHERE)._replace(committed=committed, tells_what_stays=tells)
            self.has_told_what_stays |= tells
        self._console.error(error, place)
        self.count += 1
        self._position.place = None  # a later interrupt must not name this item, or resume at it
        if self.exit_code is ExitCode.OK:
            self.exit_code = error.exit_code
        self.has_stopped = self._position.in_script and not goes_on
        return goes_on

    def tell_what_stays(self) -> None:
        """At the end of a script that has failed, and has committed changes: say so, unless an error has."""
        if not (self.has_told_what_stays or self.is_on_a_copy):
            self._console.caveat(f"the changes of the statements that have succeeded {WHAT_STAYS}")

    def forgive(self) -> None:
        """Reset the exit code, so that the failures so far do not count for it."""
        self.exit_code = ExitCode.OK

    def _is_of_script(self, place: InputPlace | None) -> bool:
        """Whether the item comes from a file or from stdin, rather than from an argument of the command line."""
        return place is not None and (place.file is not None or self._resuming.is_in_file)

    def _resume_advice(self, error: Error, place: InputPlace, is_done: bool) -> tuple[InputPlace, str]:
        """Return the place with the number for --resume-from if that is exact, and what else is to be said about it.

        `is_done` means that the item had ended before the error came. The number follows the table in the module's
        docstring. If the outcome is unknown and there is no obstacle, it is the number for the case that the statement
        was not applied. No number is offered with --transaction, where the whole input is one transaction.
        """
        position = self._position
        if not self._is_of_script(place) or self._executor.one_transaction is not None:
            return place, ""
        # Whether this item need not be run again, so that a resumed run begins with the next one.
        is_over = error.outcome is Outcome.APPLIED or (is_done and not self._executor.session.transaction.in_progress)
        if error.stays and not is_over:  # a part of this item would be applied twice
            return place, ""
        first = position.following if is_over else max(position.began, position.first)
        obstacle = self._resuming.obstacle(first, is_done)
        if error.outcome is Outcome.UNKNOWN:
            if_applied = self._resuming.obstacle(place.number + 1, is_done)
            if obstacle or if_applied:
                applied = _resume_clause(place.number + 1, if_applied)
                cases = f"If the statement was applied, {applied} If it was not, {_resume_clause(first, obstacle)}"
                return place, f"{cases} If you cannot resume, put the statements that are left into a new script."
        elif obstacle:
            return place, f"The input cannot be resumed: {obstacle}. {BY_HAND}"
        elif first == 1:  # that is simply to run the input again
            return place, ""
        return place._replace(resume=first), self._resuming.caveat(first)

    def output_failed(self, failure: OutputFailed, *, in_statement: bool = False, at_end: bool = False) -> bool:
        """Stop the input because its results cannot be written, and say how far it has come. Returns False.

        Output is buffered, so this may happen during any item, between two of them, or `at_end` of the input.
        `in_statement` means that the current item is a statement. Only the first such failure is reported.
        """
        environment = self._console.environment
        if environment.has_lost_output:
            return False
        environment.has_lost_output = True
        error = Error(f"cannot write {failure.filename}: {reason_of(failure)}")
        ran, place = self._executor.ran, self._position.place  # `ran`: the statement that has just been completed
        if ran is not None:
            error = self._executor.after_running(ran, error)
        elif in_statement and self._executor.one_transaction is None:
            error = error.amended(Effect.NOT_RUN)

        # If a dot-command was running, we do not know how much of its work is done.
        is_known = in_statement or ran is not None
        is_finished = at_end and error.outcome is Outcome.APPLIED
        how_to_go_on = ""
        self._resuming.failed()
        if place is not None and is_known and not is_finished:
            place, how_to_go_on = self._resume_advice(error, place, is_done=False)
        if done := self._done_before():
            self.has_told_what_stays = True
            error = error.amended(
                partial=done, advice="Even for the statements that were done, results may be missing from the output."
            )
        if how_to_go_on:
            error = error.amended(advice=f"{error.advice} {how_to_go_on}".lstrip())
        return self.report(error, place)

    def _done_before(self) -> Partial | None:
        """Say which items were completed: those before the current one, or before its transaction."""
        last = self._position.began - 1
        if last < 1 or self._executor.one_transaction is not None:
            return None
        done = "statement 1" if last == 1 else f"statements 1 to {last}"
        if self.count:
            done += ", except those that have failed"
        return Partial(done)


def not_run(error: Error) -> Error:
    """Reword the error of a statement that was stopped before it was sent, by a "no" or during a query of our own.

    After Ctrl-C during such a query, the error says that a result is incomplete, or that the node may go on running the
    statement. The user would take that for the outcome of their own statement. The new error says that this
    was not run, and keeps the other effects, such as a lost transaction. Other errors are returned unchanged.
    """
    if isinstance(error, Declined):
        return Declined("the statement was not run", statement=error.statement)
    if not (isinstance(error, Interrupted) or Effect.MAY_STILL_RUN in error.effects):
        return error
    advice = error.advice_after_caution  # drops the warning about a node that still runs our query
    plain = type(error)(error.reason, node=error.node, advice=advice or None)
    effects = [effect for effect in error.effects if effect not in (Effect.INCOMPLETE_RESULT, Effect.MAY_STILL_RUN)]
    return plain.amended(Effect.NOT_RUN, *effects, asks_for_rollback=error.asks_for_rollback)


def _resume_clause(first: int, obstacle: str) -> str:
    if obstacle:
        return f"the input cannot be resumed: {obstacle}."
    return f"run the same input with `--resume-from {first}`."
